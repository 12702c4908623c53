// The same product with liblicraft_core: it brings its own clock, storage and HTTPS, here libcurl with OpenSSL.
#include <curl/curl.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <licraft.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static int folder;
static const char *ca_file;
static char buffer[1 << 21];

static uint64_t ms(clockid_t clock) {
    struct timespec time;
    clock_gettime(clock, &time);
    return time.tv_sec * 1000ull + time.tv_nsec / 1000000;
}

static void clocks(void *context, licraft_now *now) {
    *now = (licraft_now){ms(CLOCK_REALTIME), ms(CLOCK_BOOTTIME), 0};
}

static licraft_result save(licraft_agent *agent, const licraft_action *action) {
    int file = openat(folder, "new", O_WRONLY | O_CREAT | O_TRUNC, 0600);
    bool ok = file >= 0 && write(file, action->data, action->size) == (ssize_t)action->size && !fsync(file) &&
              !renameat(folder, "new", folder, "state") && !fsync(folder);
    const char *error = ok ? NULL : strerror(errno);
    close(file);
    return licraft_saved(agent, error);
}

static int or_later(int ok, X509_STORE_CTX *store) {
    if (ok || X509_STORE_CTX_get_error(store) != X509_V_ERR_CERT_NOT_YET_VALID) return ok;
    X509_STORE_CTX_set_error(store, X509_V_OK);
    return 1;
}

static bool wrong_dates;

static int check(X509_STORE_CTX *store, void *data) {
    const licraft_action *action = data;
    X509_STORE_CTX_set_time(store, 0, action->tls_time_ms / 1000);
    if (action->tls_or_later) X509_STORE_CTX_set_verify_cb(store, or_later);
    int ok = X509_verify_cert(store) == 1, error = X509_STORE_CTX_get_error(store);
    wrong_dates = error == X509_V_ERR_CERT_NOT_YET_VALID || error == X509_V_ERR_CERT_HAS_EXPIRED;
    return ok;
}

static CURLcode set_check(CURL *curl, void *tls, void *action) {
    SSL_CTX_set_cert_verify_callback(tls, check, action);
    return CURLE_OK;
}

static licraft_result post(licraft_agent *agent, const licraft_action *action) {
    CURL *curl = curl_easy_init();
    FILE *answer = fmemopen(buffer, sizeof buffer, "w");
    struct curl_slist *headers = curl_slist_append(NULL, "Content-Type: application/jose+json");
    curl_easy_setopt(curl, CURLOPT_URL, action->url);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers);
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, action->data);
    curl_easy_setopt(curl, CURLOPT_POSTFIELDSIZE, (long)action->size);
    curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, 2L);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)action->ms);
    curl_easy_setopt(curl, CURLOPT_CAINFO, ca_file);
    curl_easy_setopt(curl, CURLOPT_CAPATH, NULL);
    curl_easy_setopt(curl, CURLOPT_SSL_CTX_FUNCTION, set_check);
    curl_easy_setopt(curl, CURLOPT_SSL_CTX_DATA, action);
    curl_easy_setopt(curl, CURLOPT_WRITEDATA, answer);
    CURLcode error = curl_easy_perform(curl);
    long status, size = ftell(answer);
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    curl_easy_cleanup(curl);
    curl_slist_free_all(headers);
    fclose(answer);
    if (!error) return licraft_answered(agent, status, buffer, size);
    int tls = wrong_dates ? LICRAFT_TLS_DATES : LICRAFT_TLS_MISMATCH;
    return licraft_failed(agent, error == CURLE_PEER_FAILED_VERIFICATION ? tls : LICRAFT_NETWORK, curl_easy_strerror(error));
}

// Does what the agent asks for, until the call ends.
static bool finish(licraft_agent *agent, licraft_result result) {
    for (;;) {
        const licraft_action *action = licraft_last_action(agent);
        switch (result) {
        case LICRAFT_SAVE: result = save(agent, action); break;
        case LICRAFT_SEND: result = post(agent, action); break;
        case LICRAFT_WAIT: poll(NULL, 0, action->ms); result = licraft_waited(agent); break;
        default: return result == LICRAFT_OK;
        }
    }
}

int main(int argc, char **argv) {
    if (argc != 5) {
        fputs("usage: VENDOR_ROOT=... own_transport FOLDER URL CA-FILE TOKEN\n", stderr);
        return 2;
    }
    mkdir(argv[1], 0700);
    folder = open(argv[1], O_DIRECTORY);
    int file = openat(folder, "state", O_RDONLY);
    ssize_t size = file < 0 && errno == ENOENT ? 0 : read(file, buffer, sizeof buffer);
    if (size < 0) {
        perror(argv[1]);
        return 1;
    }
    char url[1024];
    snprintf(url, sizeof url, "url=%s", argv[2]);
    ca_file = argv[3];
    // A real product has its vendor root built in, so that no customer can replace it.
    char root[4096];
    snprintf(root, sizeof root, "root=%s", getenv("VENDOR_ROOT") ? getenv("VENDOR_ROOT") : "");
    const char *settings[] = {
        root, url, "pid=EXAMPLE-CORE", "sn=1", "product_type=Example", "software_version=1.0", NULL,
    };
    licraft_license wanted[] = {{"ESSENTIAL", 1}};

    licraft_agent *agent = licraft_open_core(file < 0 ? NULL : buffer, size, settings, clocks, NULL);
    bool ok = agent && (licraft_registered(agent) || finish(agent, licraft_register(agent, argv[4], 0))) &&
              finish(agent, licraft_request(agent, wanted, 1, 0));
    if (ok)
        printf("ESSENTIAL: %" PRIu64 "\n", licraft_count(agent, "ESSENTIAL"));
    else
        fprintf(stderr, "%s\n", licraft_error_text());
    licraft_close(agent);
    return !ok;
}
