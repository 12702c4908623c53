//! The agent as a C library. `cbindgen` makes `licraft.h` from this crate, so the comments are for C programmers.

#![allow(unsafe_code, reason = "C passes pointers")]
#![allow(clippy::missing_safety_doc, reason = "the top of the header has the rules for all pointers")]
#![allow(non_camel_case_types)]

#[cfg(feature = "transport")]
mod available;
#[cfg(feature = "transport")]
mod checkout;
mod handle;
#[cfg(feature = "transport")]
mod proxy;

use agent::{AgentError, Call, DenialCause, Event, Failure, LicenseCount, Setup};
pub use handle::licraft_agent;
use handle::{
    Clock, ERROR, ERROR_CAUSE, Engine, NEEDS_CONNECTION, call, copy, guarded, list, look, reason, step, strings, text,
};
use std::ffi::{c_char, c_void};
use std::ptr::{null, null_mut};

/// A flag: the request travels as a file. The call ends with LICRAFT_WRITE.
pub const LICRAFT_BY_FILE: u32 = 1;
/// A flag for licraft_register and licraft_renew_id: use a new key.
pub const LICRAFT_NEW_KEY: u32 = 2;

/// For licraft_failed: no connection, or no answer.
pub const LICRAFT_NETWORK: u32 = 0;
/// For licraft_failed: the TLS certificate is not valid at `tls_time_ms`.
pub const LICRAFT_TLS_DATES: u32 = 1;
/// For licraft_failed: the TLS certificate has a wrong name or an unknown issuer. Waiting does not help.
pub const LICRAFT_TLS_MISMATCH: u32 = 2;

/// Only an agent from licraft_open_core returns the last three, and licraft_checkout_poll the last one.
#[repr(i32)]
pub enum licraft_result {
    LICRAFT_OK = 0,
    /// See licraft_error_code and licraft_error_text.
    LICRAFT_ERROR = -1,
    /// The `data` of licraft_last_action is the request file.
    LICRAFT_WRITE = 1,
    /// Replace the stored state with `data`, atomically and durably. It has the private key. Then: licraft_saved.
    LICRAFT_SAVE = 2,
    /// POST `data` to `url` as application/jose+json, within `ms`. Then: licraft_answered or licraft_failed.
    LICRAFT_SEND = 3,
    /// Wait for `ms`. Then: licraft_waited.
    LICRAFT_WAIT = 4,
}

/// Why a product gets too few licenses. Later versions can add values: treat those as LICRAFT_CAUSE_OTHER.
#[repr(i32)]
#[derive(Clone, Copy)]
pub enum licraft_cause {
    /// There is no denial, its code says it all, or the server is older than release 0.6.0.
    LICRAFT_CAUSE_NONE = 0,
    LICRAFT_CAUSE_OTHER = 1,
    /// The term has ended or was cancelled.
    LICRAFT_CAUSE_EXPIRED = 2,
    /// The vendor has suspended the license.
    LICRAFT_CAUSE_SUSPENDED = 3,
    /// The account never had a term of the license.
    LICRAFT_CAUSE_NOT_PURCHASED = 4,
    /// The license is purchased, but all are in use, reserved, held back or awaited.
    LICRAFT_CAUSE_BUSY = 5,
}

impl From<Option<DenialCause>> for licraft_cause {
    fn from(cause: Option<DenialCause>) -> Self {
        match cause {
            None => Self::LICRAFT_CAUSE_NONE,
            Some(DenialCause::Expired) => Self::LICRAFT_CAUSE_EXPIRED,
            Some(DenialCause::Suspended) => Self::LICRAFT_CAUSE_SUSPENDED,
            Some(DenialCause::NotPurchased) => Self::LICRAFT_CAUSE_NOT_PURCHASED,
            Some(DenialCause::Busy) => Self::LICRAFT_CAUSE_BUSY,
            Some(_) => Self::LICRAFT_CAUSE_OTHER,
        }
    }
}

/// The details of a result. Later versions can add members at the end.
#[repr(C)]
#[derive(Default)]
pub struct licraft_action {
    pub data: *const u8,
    pub size: usize,
    pub url: *const c_char,
    pub ms: u64,
    /// The TLS certificate must be valid at this Unix time, whatever the clock of the product says.
    pub tls_time_ms: u64,
    /// It may also start later. Then use the connection for nothing else.
    pub tls_or_later: bool,
}

#[repr(C)]
pub struct licraft_now {
    /// Unix time. It can be wrong.
    pub wall_ms: u64,
    /// From a clock that nobody can set, and that runs on in sleep, such as CLOCK_BOOTTIME.
    pub uptime_ms: u64,
    /// Differs after each start of the machine. 0: unknown.
    pub boot: u64,
}

/// Sets `now`. It runs in the thread of the call, and must not call this library.
pub type licraft_clock = Option<unsafe extern "C" fn(context: *mut c_void, now: *mut licraft_now)>;

#[repr(C)]
pub struct licraft_license {
    pub tag: *const c_char,
    pub count: u64,
}

/// Opens an agent that keeps its state in `folder`, and speaks HTTPS. Returns NULL after an error.
/// `settings` are texts of the form NAME=VALUE, with NULL after the last one.
/// "root" is required: the text of your vendor-root.pem, or "any" to accept the licenses of every vendor.
/// If `folder` is NULL, it uses the default directory of this product, user and host. With "ephemeral=true", it is a
/// job, which has none.
/// `clock` is normally NULL. In tests, it can change the real values that it finds in `now`.
/// This function is not in liblicraft_core.
#[cfg(feature = "transport")]
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_open(
    folder: *const c_char,
    settings: *const *const c_char,
    clock: licraft_clock,
    context: *mut c_void,
) -> *mut licraft_agent {
    guarded(null_mut(), || {
        let (setup, clock) = (Setup::parse(unsafe { strings(settings) }?)?, Clock(clock, context));
        let folder = if setup.ephemeral || folder.is_null() {
            std::path::PathBuf::new()
        } else {
            unsafe { handle::directory(folder) }?
        };
        let clock = Box::new(move || clock.change(client::now()));
        Ok(Engine::Client(client::Client::open_at(&folder, setup, clock)?).into_handle())
    })
}

/// Opens an agent for which you do all input and output. `state` is the data of the last LICRAFT_SAVE, or NULL for a
/// new product. `clock` is needed. Returns NULL after an error.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_open_core(
    state: *const c_void,
    size: usize,
    settings: *const *const c_char,
    clock: licraft_clock,
    context: *mut c_void,
) -> *mut licraft_agent {
    guarded(null_mut(), || {
        let clock = Clock(Some(clock.ok_or_else(|| AgentError::invalid("the clock", "it is NULL"))?), context);
        let bytes = unsafe { list("state", state.cast(), size) }?;
        let state = (!state.is_null()).then_some(bytes);
        let setup = Setup::parse(unsafe { strings(settings) }?)?;
        Ok(Engine::Core(agent::Core::open_with(state, setup, clock.read())?.into(), clock).into_handle())
    })
}

/// Frees the agent; NULL is allowed. No other call may be running. The licenses stay in use, except those of a checkout.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_close(agent: *mut licraft_agent) {
    if !agent.is_null() {
        drop(unsafe { Box::from_raw(agent) });
    }
}

/// The last error of this thread as a word for programs, such as "unreachable". It is valid until the next error.
#[unsafe(no_mangle)]
pub extern "C" fn licraft_error_code() -> *const c_char {
    ERROR.try_with(|error| error.borrow()[0].as_ptr()).unwrap_or(c"".as_ptr())
}

/// The same as a sentence for people.
#[unsafe(no_mangle)]
pub extern "C" fn licraft_error_text() -> *const c_char {
    ERROR.try_with(|error| error.borrow()[1].as_ptr()).unwrap_or(c"".as_ptr())
}

/// The cause of the last error of this thread, if a license was denied.
#[unsafe(no_mangle)]
pub extern "C" fn licraft_error_cause() -> licraft_cause {
    ERROR_CAUSE.get()
}

/// Whether the last error of this thread is that the product has no connection string yet. Its code is "invalid".
#[unsafe(no_mangle)]
pub extern "C" fn licraft_error_needs_connection() -> bool {
    NEEDS_CONNECTION.get()
}

unsafe fn counts(licenses: *const licraft_license, length: usize) -> Result<Vec<LicenseCount>, AgentError> {
    unsafe {
        list("licenses", licenses, length)?
            .iter()
            .map(|one| Ok(LicenseCount { tag: text("licenses[].tag", one.tag)?.into(), count: one.count }))
            .collect()
    }
}

/// Registers. A repeat with the same token gives the same instance. "" is the token of the connection string.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_register(
    agent: *const licraft_agent,
    token: *const c_char,
    flags: u32,
) -> licraft_result {
    unsafe {
        call(agent, flags, || {
            Ok(Call::Register { token: text("token", token)?.into(), new_key: flags & LICRAFT_NEW_KEY != 0 })
        })
    }
}

/// Asks for exactly these licenses, and releases all others. The server can refuse single ones: see licraft_count.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_request(
    agent: *const licraft_agent,
    licenses: *const licraft_license,
    length: usize,
    flags: u32,
) -> licraft_result {
    unsafe { call(agent, flags, || Ok(Call::Request(counts(licenses, length)?))) }
}

/// The same for use without a network. With 0 days, it only gives back.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_borrow(
    agent: *const licraft_agent,
    licenses: *const licraft_license,
    length: usize,
    days: u32,
    flags: u32,
) -> licraft_result {
    unsafe { call(agent, flags, || Ok(Call::Borrow { licenses: counts(licenses, length)?, days: days.into() })) }
}

/// As licraft_request, but if too few seats are free, the product waits in the queue for up to `limit_ms`. It returns
/// at once: call licraft_maintain after each licraft_due_ms while licraft_waiting is true. Another request ends the wait.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_queue(
    agent: *const licraft_agent,
    licenses: *const licraft_license,
    length: usize,
    limit_ms: u64,
) -> licraft_result {
    let request = || unsafe { counts(licenses, length) }.map(Call::Request).map(Event::Call);
    unsafe { look(agent, licraft_result::LICRAFT_ERROR, |agent| agent.step(request()?, Some(limit_ms))) }
}

/// Whether the wait of licraft_queue goes on. That is also so after "unreachable", until `limit_ms`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_waiting(agent: *const licraft_agent) -> bool {
    unsafe { look(agent, false, |agent| Ok(agent.is_waiting())) }
}

/// The place in the queue, from 1. It can grow, because users take turns. 0: the product does not wait.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_place(agent: *const licraft_agent) -> u64 {
    unsafe { look(agent, 0, |agent| Ok(agent.status().place.unwrap_or_default())) }
}

/// Gives back all seats, because the product stops. After its next start, licraft_maintain takes them again.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_return_seats(agent: *const licraft_agent) -> licraft_result {
    unsafe { call(agent, 0, || Ok(Call::ReturnSeats)) }
}

/// Renews the ID certificate. licraft_maintain does this in time.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_renew_id(agent: *const licraft_agent, flags: u32) -> licraft_result {
    unsafe { call(agent, flags, || Ok(Call::RenewId { new_key: flags & LICRAFT_NEW_KEY != 0 })) }
}

/// Ends the registration. Its licenses are free at once.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_deregister(agent: *const licraft_agent, flags: u32) -> licraft_result {
    unsafe { call(agent, flags, || Ok(Call::Deregister)) }
}

/// Stores an amount that the product has used in the last `seconds`.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_measure(
    agent: *const licraft_agent,
    tag: *const c_char,
    amount: u64,
    seconds: u64,
) -> licraft_result {
    unsafe { call(agent, 0, || Ok(Call::Measure { tag: text("tag", tag)?.into(), amount, seconds })) }
}

/// Sends the usage records. `token` is NULL, except in the first report of a product that is not registered.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_report(
    agent: *const licraft_agent,
    token: *const c_char,
    flags: u32,
) -> licraft_result {
    unsafe {
        call(agent, flags, || {
            Ok(Call::Report { token: if token.is_null() { None } else { Some(text("token", token)?.into()) } })
        })
    }
}

/// Takes the answer to a request file.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_import(
    agent: *const licraft_agent,
    file: *const c_void,
    size: usize,
) -> licraft_result {
    unsafe { call(agent, 0, || Ok(Call::Import(list("file", file.cast(), size)?.into()))) }
}

/// Does the most urgent thing that is due, if there is one. Call it each second, or after licraft_due_ms.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_maintain(agent: *const licraft_agent) -> licraft_result {
    unsafe { call(agent, 0, || Ok(Call::Maintain)) }
}

/// The time until licraft_maintain has something to do; at most 15 minutes. Each call can change it.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_due_ms(agent: *const licraft_agent) -> u64 {
    unsafe { look(agent, 0, |agent| Ok(agent.due_in())) }
}

/// Whether the product is registered.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_registered(agent: *const licraft_agent) -> bool {
    unsafe { look(agent, false, |agent| Ok(agent.status().instance.is_some())) }
}

/// How many of a license the product may use now.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_count(agent: *const licraft_agent, tag: *const c_char) -> u64 {
    unsafe { look(agent, 0, |agent| Ok(agent.status().count(text("tag", tag)?))) }
}

/// The cause with which the server has denied a license in its last response.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_denial_cause(agent: *const licraft_agent, tag: *const c_char) -> licraft_cause {
    unsafe { look(agent, None, |agent| Ok(agent.status().denial_cause(text("tag", tag)?))) }.into()
}

/// Whether the authorization has expired, or the enforcement date has come.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_may_restrict(agent: *const licraft_agent) -> bool {
    unsafe { look(agent, false, |agent| Ok(agent.status().may_restrict)) }
}

/// A value that the vendor has signed for a license, or an empty text. Writes and returns as snprintf does.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_attribute(
    agent: *const licraft_agent,
    tag: *const c_char,
    name: *const c_char,
    buffer: *mut c_char,
    size: usize,
) -> usize {
    unsafe {
        copy(agent, buffer, size, |status| {
            Ok(status.attribute(text("tag", tag)?, text("name", name)?).unwrap_or_default().into())
        })
    }
}

/// A member of the status, such as "state" or "authorization"; with NULL, the whole status as JSON. Writes and returns
/// as snprintf does.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_status(
    agent: *const licraft_agent,
    member: *const c_char,
    buffer: *mut c_char,
    size: usize,
) -> usize {
    unsafe { copy(agent, buffer, size, |status| member_of(&serde_json::json!(status), member)) }
}

/// A member of the status of one license, such as "status", "paidUntil" or "validUntil", or an empty text; with NULL,
/// all of them as JSON. Writes and returns as snprintf does.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_license_status(
    agent: *const licraft_agent,
    tag: *const c_char,
    member: *const c_char,
    buffer: *mut c_char,
    size: usize,
) -> usize {
    unsafe {
        copy(agent, buffer, size, |status| {
            let tag = text("tag", tag)?;
            member_of(&serde_json::json!(status.licenses.iter().find(|line| line.tag == tag)), member)
        })
    }
}

unsafe fn member_of(all: &serde_json::Value, member: *const c_char) -> Result<String, AgentError> {
    Ok(match if member.is_null() { all } else { &all[unsafe { text("member", member) }?] } {
        serde_json::Value::Null => String::new(),
        serde_json::Value::String(text) => text.clone(),
        other => other.to_string(),
    })
}

/// The details of the last result that was not LICRAFT_OK or LICRAFT_ERROR. They are valid until the next such result.
/// An agent has only one, so only one thread at a time may use LICRAFT_BY_FILE.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_last_action(agent: *const licraft_agent) -> *const licraft_action {
    unsafe { look(agent, null(), |agent| Ok(agent.action())) }
}

/// Continues after LICRAFT_SAVE. `error` is NULL, or says why the state was not saved.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_saved(agent: *const licraft_agent, error: *const c_char) -> licraft_result {
    unsafe { step(agent, || Ok(if error.is_null() { Event::Saved } else { Event::NotSaved(reason(error)) })) }
}

/// Continues after LICRAFT_SEND, with any HTTP answer.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_answered(
    agent: *const licraft_agent,
    http_status: u16,
    body: *const c_void,
    size: usize,
) -> licraft_result {
    unsafe { step(agent, || Ok(Event::Answer { status: http_status, body: list("body", body.cast(), size)?.into() })) }
}

/// Continues after LICRAFT_SEND without an answer.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_failed(agent: *const licraft_agent, cause: u32, why: *const c_char) -> licraft_result {
    unsafe {
        let cause = match cause {
            LICRAFT_TLS_DATES => Failure::Dates,
            LICRAFT_TLS_MISMATCH => Failure::Mismatch,
            _ => Failure::Network,
        };
        step(agent, || Ok(Event::Failed(cause, reason(why))))
    }
}

/// Continues after LICRAFT_WAIT.
#[unsafe(no_mangle)]
pub unsafe extern "C" fn licraft_waited(agent: *const licraft_agent) -> licraft_result {
    unsafe { step(agent, || Ok(Event::Waited)) }
}
