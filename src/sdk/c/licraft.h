// The licraft agent, interface 1. Later versions only add to it. Made by cbindgen: do not edit.
//
// - Texts are UTF-8 and end with a zero byte. The library keeps no pointer of yours, except the clock and its context.
// - `flags` is normally 0.
// - The library handles no signal, and only a checkout starts a thread.
// - Threads can share an agent from licraft_open: calls take turns,
//   and functions that only read never wait for the network. See licraft_last_action for the exception.
// - On Windows, a `folder` that is not UTF-8 is read in the ANSI code page. After the first checkout, FreeLibrary
//   leaves the library in memory. Do not start a checkout in DllMain or in a DLL's static constructor.

#ifndef LICRAFT_H
#define LICRAFT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// A flag: the request travels as a file. The call ends with LICRAFT_WRITE.
#define LICRAFT_BY_FILE 1

// A flag for licraft_register and licraft_renew_id: use a new key.
#define LICRAFT_NEW_KEY 2

// For licraft_failed: no connection, or no answer.
#define LICRAFT_NETWORK 0

// For licraft_failed: the TLS certificate is not valid at `tls_time_ms`.
#define LICRAFT_TLS_DATES 1

// For licraft_failed: the TLS certificate has a wrong name or an unknown issuer. Waiting does not help.
#define LICRAFT_TLS_MISMATCH 2

// Why a product gets too few licenses. Later versions can add values: treat those as LICRAFT_CAUSE_OTHER.
enum licraft_cause
#if defined(__cplusplus) || __STDC_VERSION__ >= 202311L
  : int32_t
#endif // defined(__cplusplus) || __STDC_VERSION__ >= 202311L
 {
  // There is no denial, its code says it all, or the server is older than release 0.6.0.
  LICRAFT_CAUSE_NONE = 0,
  LICRAFT_CAUSE_OTHER = 1,
  // The term has ended or was cancelled.
  LICRAFT_CAUSE_EXPIRED = 2,
  // The vendor has suspended the license.
  LICRAFT_CAUSE_SUSPENDED = 3,
  // The account never had a term of the license.
  LICRAFT_CAUSE_NOT_PURCHASED = 4,
  // The license is purchased, but all are in use, reserved, held back or awaited.
  LICRAFT_CAUSE_BUSY = 5,
};
#ifndef __cplusplus
#if __STDC_VERSION__ >= 202311L
typedef enum licraft_cause licraft_cause;
#else
typedef int32_t licraft_cause;
#endif // __STDC_VERSION__ >= 202311L
#endif // __cplusplus

// Only an agent from licraft_open_core returns the last three, and licraft_checkout_poll the last one.
enum licraft_result
#if defined(__cplusplus) || __STDC_VERSION__ >= 202311L
  : int32_t
#endif // defined(__cplusplus) || __STDC_VERSION__ >= 202311L
 {
  LICRAFT_OK = 0,
  // See licraft_error_code and licraft_error_text.
  LICRAFT_ERROR = -1,
  // The `data` of licraft_last_action is the request file.
  LICRAFT_WRITE = 1,
  // Replace the stored state with `data`, atomically and durably. It has the private key. Then: licraft_saved.
  LICRAFT_SAVE = 2,
  // POST `data` to `url` as application/jose+json, within `ms`. Then: licraft_answered or licraft_failed.
  LICRAFT_SEND = 3,
  // Wait for `ms`. Then: licraft_waited.
  LICRAFT_WAIT = 4,
};
#ifndef __cplusplus
#if __STDC_VERSION__ >= 202311L
typedef enum licraft_result licraft_result;
#else
typedef int32_t licraft_result;
#endif // __STDC_VERSION__ >= 202311L
#endif // __cplusplus

// The licensing state of a product.
typedef struct licraft_agent licraft_agent;

// The licenses that the customer owns, at one moment. It never changes, so threads can share it.
typedef struct licraft_inventory licraft_inventory;

typedef struct licraft_now {
  // Unix time. It can be wrong.
  uint64_t wall_ms;
  // From a clock that nobody can set, and that runs on in sleep, such as CLOCK_BOOTTIME.
  uint64_t uptime_ms;
  // Differs after each start of the machine. 0: unknown.
  uint64_t boot;
} licraft_now;

// Sets `now`. It runs in the thread of the call, and must not call this library.
typedef void (*licraft_clock)(void *context, struct licraft_now *now);

typedef struct licraft_license {
  const char *tag;
  uint64_t count;
} licraft_license;

// The details of a result. Later versions can add members at the end.
typedef struct licraft_action {
  const uint8_t *data;
  size_t size;
  const char *url;
  uint64_t ms;
  // The TLS certificate must be valid at this Unix time, whatever the clock of the product says.
  uint64_t tls_time_ms;
  // It may also start later. Then use the connection for nothing else.
  bool tls_or_later;
} licraft_action;

// A license that the customer owns. Later versions can add members at the end.
typedef struct licraft_availability {
  const char *tag;
  // The name for the user.
  const char *name;
  uint64_t owned;
  // How many a new checkout would get now, without waiting and without overage.
  uint64_t free;
} licraft_availability;

// Writes the proxy for `url` into `buffer`, as http://[NAME:PASSWORD@]HOST:PORT with a zero byte, or leaves it empty.
// It runs in the thread of the call or the checkout, and must not call this library.
typedef void (*licraft_proxy_lookup)(const char *url, char *buffer, size_t size);

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

// Opens an agent that keeps its state in `folder`, and speaks HTTPS. Returns NULL after an error.
// `settings` are texts of the form NAME=VALUE, with NULL after the last one.
// "root" is required: the text of your vendor-root.pem, or "any" to accept the licenses of every vendor.
// If `folder` is NULL, it uses the default directory of this product, user and host. With "ephemeral=true", it is a
// job, which has none.
// `clock` is normally NULL. In tests, it can change the real values that it finds in `now`.
// This function is not in liblicraft_core.
struct licraft_agent *licraft_open(const char *folder, const char *const *settings, licraft_clock clock, void *context);

// Opens an agent for which you do all input and output. `state` is the data of the last LICRAFT_SAVE, or NULL for a
// new product. `clock` is needed. Returns NULL after an error.
struct licraft_agent *licraft_open_core(const void *state,
                                        size_t size,
                                        const char *const *settings,
                                        licraft_clock clock,
                                        void *context);

// Frees the agent; NULL is allowed. No other call may be running. The licenses stay in use, except those of a checkout.
void licraft_close(struct licraft_agent *agent);

// The last error of this thread as a word for programs, such as "unreachable". It is valid until the next error.
const char *licraft_error_code(void);

// The same as a sentence for people.
const char *licraft_error_text(void);

// The cause of the last error of this thread, if a license was denied.
licraft_cause licraft_error_cause(void);

// Whether the last error of this thread is that the product has no connection string yet. Its code is "invalid".
bool licraft_error_needs_connection(void);

// Registers. A repeat with the same token gives the same instance. "" is the token of the connection string.
licraft_result licraft_register(const struct licraft_agent *agent, const char *token, uint32_t flags);

// Asks for exactly these licenses, and releases all others. The server can refuse single ones: see licraft_count.
licraft_result licraft_request(const struct licraft_agent *agent,
                               const struct licraft_license *licenses,
                               size_t length,
                               uint32_t flags);

// The same for use without a network. With 0 days, it only gives back.
licraft_result licraft_borrow(const struct licraft_agent *agent,
                              const struct licraft_license *licenses,
                              size_t length,
                              uint32_t days,
                              uint32_t flags);

// As licraft_request, but if too few seats are free, the product waits in the queue for up to `limit_ms`. It returns
// at once: call licraft_maintain after each licraft_due_ms while licraft_waiting is true. Another request ends the wait.
licraft_result licraft_queue(const struct licraft_agent *agent,
                             const struct licraft_license *licenses,
                             size_t length,
                             uint64_t limit_ms);

// Whether the wait of licraft_queue goes on. That is also so after "unreachable", until `limit_ms`.
bool licraft_waiting(const struct licraft_agent *agent);

// The place in the queue, from 1. It can grow, because users take turns. 0: the product does not wait.
uint64_t licraft_place(const struct licraft_agent *agent);

// Gives back all seats, because the product stops. After its next start, licraft_maintain takes them again.
licraft_result licraft_return_seats(const struct licraft_agent *agent);

// Renews the ID certificate. licraft_maintain does this in time.
licraft_result licraft_renew_id(const struct licraft_agent *agent, uint32_t flags);

// Ends the registration. Its licenses are free at once.
licraft_result licraft_deregister(const struct licraft_agent *agent, uint32_t flags);

// Stores an amount that the product has used in the last `seconds`.
licraft_result licraft_measure(const struct licraft_agent *agent, const char *tag, uint64_t amount, uint64_t seconds);

// Sends the usage records. `token` is NULL, except in the first report of a product that is not registered.
licraft_result licraft_report(const struct licraft_agent *agent, const char *token, uint32_t flags);

// Takes the answer to a request file.
licraft_result licraft_import(const struct licraft_agent *agent, const void *file, size_t size);

// Does the most urgent thing that is due, if there is one. Call it each second, or after licraft_due_ms.
licraft_result licraft_maintain(const struct licraft_agent *agent);

// The time until licraft_maintain has something to do; at most 15 minutes. Each call can change it.
uint64_t licraft_due_ms(const struct licraft_agent *agent);

// Whether the product is registered.
bool licraft_registered(const struct licraft_agent *agent);

// How many of a license the product may use now.
uint64_t licraft_count(const struct licraft_agent *agent, const char *tag);

// The cause with which the server has denied a license in its last response.
licraft_cause licraft_denial_cause(const struct licraft_agent *agent, const char *tag);

// Whether the authorization has expired, or the enforcement date has come.
bool licraft_may_restrict(const struct licraft_agent *agent);

// A value that the vendor has signed for a license, or an empty text. Writes and returns as snprintf does.
size_t licraft_attribute(const struct licraft_agent *agent,
                         const char *tag,
                         const char *name,
                         char *buffer,
                         size_t size);

// A member of the status, such as "state" or "authorization"; with NULL, the whole status as JSON. Writes and returns
// as snprintf does.
size_t licraft_status(const struct licraft_agent *agent, const char *member, char *buffer, size_t size);

// A member of the status of one license, such as "status", "paidUntil" or "validUntil", or an empty text; with NULL,
// all of them as JSON. Writes and returns as snprintf does.
size_t licraft_license_status(const struct licraft_agent *agent,
                              const char *tag,
                              const char *member,
                              char *buffer,
                              size_t size);

// The details of the last result that was not LICRAFT_OK or LICRAFT_ERROR. They are valid until the next such result.
// An agent has only one, so only one thread at a time may use LICRAFT_BY_FILE.
const struct licraft_action *licraft_last_action(const struct licraft_agent *agent);

// Continues after LICRAFT_SAVE. `error` is NULL, or says why the state was not saved.
licraft_result licraft_saved(const struct licraft_agent *agent, const char *error);

// Continues after LICRAFT_SEND, with any HTTP answer.
licraft_result licraft_answered(const struct licraft_agent *agent, uint16_t http_status, const void *body, size_t size);

// Continues after LICRAFT_SEND without an answer.
licraft_result licraft_failed(const struct licraft_agent *agent, uint32_t cause, const char *why);

// Continues after LICRAFT_WAIT.
licraft_result licraft_waited(const struct licraft_agent *agent);

// Finds what the customer owns and what is free, in the license files and at the server. It takes no seat, and records
// no denial. `folder` and `settings` are those of licraft_checkout. Returns NULL after an error. The functions of an
// inventory are not in liblicraft_core.
struct licraft_inventory *licraft_available(const char *folder, const char *const *settings);

// The same for a checkout, or for an agent from licraft_open, which reads no license files. A checkout's own seats
// count as free if another checkout would share them. It waits for the network.
struct licraft_inventory *licraft_agent_available(const struct licraft_agent *agent);

// How many of a license a new checkout would get. It is 0 if the customer does not own the license.
uint64_t licraft_inventory_free_count(const struct licraft_inventory *inventory, const char *tag);

// The license with this index, from 0, or NULL after the last one. It is valid until licraft_inventory_close.
const struct licraft_availability *licraft_inventory_entry(const struct licraft_inventory *inventory, size_t index);

// Frees the inventory; NULL is allowed.
void licraft_inventory_close(struct licraft_inventory *inventory);

// The code of this machine, for which a vendor issues a license file. It has 24 characters. Writes and returns as
// snprintf does. After an error, as on a machine without an ID, it returns 0. This function is not in liblicraft_core.
size_t licraft_machine_code(char *buffer, size_t size);

// Gets all of `licenses` from the license files of the machine, or else from the server. It registers, and waits up to
// `wait_ms` for seats and for the server. A thread renews them until licraft_close releases them.
// If `folder` is NULL, it uses the default directory. A job or run needs none. If a license is counted by run, each
// checkout holds its own seats, unless it starts while another one of its thread is open.
// Returns NULL after an error or a denial. The functions of a checkout are not in liblicraft_core.
struct licraft_agent *licraft_checkout(const char *folder,
                                       const char *const *settings,
                                       const struct licraft_license *licenses,
                                       size_t length,
                                       uint64_t wait_ms);

// As licraft_checkout, but returns at once. licraft_checkout_poll has the result, and licraft_close cancels the wait.
struct licraft_agent *licraft_checkout_start(const char *folder,
                                             const char *const *settings,
                                             const struct licraft_license *licenses,
                                             size_t length,
                                             uint64_t wait_ms);

// Waits up to `timeout_ms` for the licenses. Returns LICRAFT_WAIT if they may still come.
licraft_result licraft_checkout_poll(const struct licraft_agent *agent, uint64_t timeout_ms);

// Returns at once while a checkout has its licenses. It waits for a seat that is lost, as after a suspension.
licraft_result licraft_ensure(const struct licraft_agent *agent);

// Reports that the product does no licensed work until the next licraft_ensure or licraft_checkout_poll. After the
// administrator's idle timeout, its seats go to those who wait for them. Repeated calls keep the time of the first one.
licraft_result licraft_idle(const struct licraft_agent *agent);

// Borrows the licenses of a checkout for use without a network. With 0 days, it returns them, and the product goes on
// with a lease. It fails if borrowing is denied, or no server responds within a few seconds.
licraft_result licraft_checkout_borrow(const struct licraft_agent *agent, uint32_t days);

// Whether a checkout has all its licenses. While a seat is lost, the checkout waits for it again.
bool licraft_held(const struct licraft_agent *agent);

// What a product without a terminal should show its user, one message on each line: a trial, the last day of a grace
// period or of a borrowed license, and the result of LICRAFT_BORROW. While a license is missing, it also has the queue
// position, that no server can be reached, and why a license file does not help. Another thread can call it during a
// wait. The checkout also writes them to standard error. Writes and returns as snprintf does.
size_t licraft_notices(const struct licraft_agent *agent, char *buffer, size_t size);

// Releases the licenses of a checkout before licraft_close, which cannot report a failure.
licraft_result licraft_checkin(const struct licraft_agent *agent);

// Sets the function that all agents of this process ask when a public address cannot be reached directly, and
// HTTPS_PROXY is not set. NULL removes it. This function is not in liblicraft_core.
void licraft_set_proxy_lookup(licraft_proxy_lookup lookup);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* LICRAFT_H */

// With GCC and Clang, `LICRAFT_SCOPED licraft_agent *agent = ...;` closes the agent at the end of the block.
#if defined(__GNUC__) && !defined(LICRAFT_SCOPED)
static __inline__ void licraft_close_scoped(struct licraft_agent **agent) { licraft_close(*agent); }
#define LICRAFT_SCOPED __attribute__((cleanup(licraft_close_scoped)))
#endif
