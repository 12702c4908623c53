// The driver for the conformance run; see src/sdk/conformance/README.md.
#include <inttypes.h>
#include <licraft.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#ifdef _WIN32
#include <windows.h>
#ifdef _MSC_VER
#pragma comment(lib, "shell32")
#endif

// The library takes UTF-8, and only the wide command line has all letters.
static void convert_arguments(int argc, char **argv) {
    static char texts[3 * 32768];
    char *next = texts;
    int count = 0;
    wchar_t **wide = CommandLineToArgvW(GetCommandLineW(), &count);
    for (int i = 1; i < argc && i < count; i++) {
        argv[i] = next;
        next += WideCharToMultiByte(CP_UTF8, 0, wide[i], -1, next, (int)(texts + sizeof texts - next), NULL, NULL);
    }
    LocalFree(wide);
}

static FILE *open_file(const char *path, const char *mode) {
    wchar_t wide_path[4096], wide_mode[] = {mode[0], L'b', 0};
    if (!MultiByteToWideChar(CP_UTF8, 0, path, -1, wide_path, ARRAYSIZE(wide_path))) return NULL;
    return _wfopen(wide_path, wide_mode);
}
#define sleep_ms(ms) Sleep((DWORD)(ms))
#else
#include <poll.h>
#define open_file fopen
#define sleep_ms(ms) poll(NULL, 0, (int)(ms))
#endif

static licraft_agent *agent, *checkout;
static const char *settings[64];
static char directory[4096], value[8192], answer[1 << 21];

static void shifted(void *path, licraft_now *now) {
    long long wall, uptime, boot;
    FILE *file = open_file(path, "r");
    if (!file || fscanf(file, "%lld %lld %lld", &wall, &uptime, &boot) != 3) abort();
    fclose(file);
    *now = (licraft_now){now->wall_ms + wall, now->uptime_ms + uptime, now->boot + boot};
}

static const char *const causes[] = {
    [LICRAFT_CAUSE_NONE] = "",
    [LICRAFT_CAUSE_OTHER] = "other",
    [LICRAFT_CAUSE_EXPIRED] = "expired",
    [LICRAFT_CAUSE_SUSPENDED] = "suspended",
    [LICRAFT_CAUSE_NOT_PURCHASED] = "not-purchased",
    [LICRAFT_CAUSE_BUSY] = "busy",
};

static const char *or_default(const char *folder) { return strcmp(folder, "-") ? folder : NULL; }

static licraft_agent *check_out(const licraft_license *counts, size_t length, uint64_t wait_ms) {
    return licraft_checkout(or_default(directory), settings, counts, length, wait_ms);
}

static licraft_result show_inventory(licraft_inventory *inventory) {
    if (!inventory) return LICRAFT_ERROR;
    const licraft_availability *entry;
    for (size_t i = 0; (entry = licraft_inventory_entry(inventory, i)); i++) {
        size_t used = strlen(value);
        snprintf(value + used, sizeof value - used, "%s%s=%" PRIu64 "/%" PRIu64, i ? " " : "", entry->tag,
                 licraft_inventory_free_count(inventory, entry->tag), entry->owned);
    }
    licraft_inventory_close(inventory);
    return LICRAFT_OK;
}

static void show_notices(void) {
    licraft_notices(checkout, answer, sizeof answer);
    for (char *line = strtok(answer, "\n"); line; line = strtok(NULL, "\n")) {
        size_t used = strlen(value);
        snprintf(value + used, sizeof value - used, "%s%.2000s", used ? " | " : "", line);
    }
}

static licraft_result run(char **words, const licraft_license *counts, size_t length, uint32_t flags) {
#define IS(name) (strcmp(words[0], name) == 0)
    if (IS("register")) return licraft_register(agent, words[1] ? words[1] : "", flags);
    if (IS("checkout")) {
        snprintf(directory, sizeof directory, "%s", words[1]);
        checkout = check_out(counts, length, strtoull(words[2], NULL, 10));
        return checkout ? LICRAFT_OK : LICRAFT_ERROR;
    }
    if (IS("checkout-start")) {
        snprintf(directory, sizeof directory, "%s", words[1]);
        uint64_t wait_ms = strtoull(words[2], NULL, 10);
        checkout = licraft_checkout_start(or_default(directory), settings, counts, length, wait_ms);
        return checkout ? LICRAFT_OK : LICRAFT_ERROR;
    }
    if (IS("machine-code")) return licraft_machine_code(value, sizeof value) ? LICRAFT_OK : LICRAFT_ERROR;
    if (IS("available")) return show_inventory(licraft_available(or_default(words[1]), settings));
    if (IS("checkout-available")) return show_inventory(licraft_agent_available(checkout));
    if (IS("nested")) {
        licraft_agent *nested = check_out(counts, length, 0);
        if (!nested) return LICRAFT_ERROR;
        licraft_close(nested);
    }
    if (IS("ensure")) return licraft_ensure(checkout);
    if (IS("checkout-borrow")) return licraft_checkout_borrow(checkout, atoi(words[1]));
    if (IS("idle")) return licraft_idle(checkout);
    if (IS("reclaimed")) {
        licraft_status(checkout, NULL, answer, sizeof answer);
        strcpy(value, strstr(answer, "\"seat-reclaimed\"") ? "true" : "false");
    }
    if (IS("notices")) show_notices();
    if (IS("held")) strcpy(value, licraft_held(checkout) ? "true" : "false");
    if (IS("checkin")) {
        licraft_close(checkout);
        checkout = NULL;
    }
    if (IS("request")) return licraft_request(agent, counts, length, flags);
    if (IS("borrow")) return licraft_borrow(agent, counts, length, atoi(words[1]), flags);
    if (IS("renew-key")) return licraft_renew_id(agent, LICRAFT_NEW_KEY);
    if (IS("renew-id")) return licraft_renew_id(agent, flags);
    if (IS("return-seats")) return licraft_return_seats(agent);
    if (IS("deregister")) return licraft_deregister(agent, flags);
    if (IS("measure")) return licraft_measure(agent, counts->tag, counts->count, words[2] ? atoi(words[2]) : 0);
    if (IS("report")) return licraft_report(agent, words[1], flags);
    if (IS("maintain")) return licraft_maintain(agent);
    if (IS("queue") || IS("wait")) {
        licraft_result last = licraft_queue(agent, counts, length, strtoull(words[1], NULL, 10));
        while (IS("wait") && licraft_waiting(agent)) {
            sleep_ms(licraft_due_ms(agent));
            last = licraft_maintain(agent);
        }
        return last;
    }
    if (IS("import")) {
        FILE *file = open_file(words[1], "r");
        size_t size = fread(answer, 1, sizeof answer, file);
        fclose(file);
        return licraft_import(agent, answer, size);
    }
    if (IS("export")) {
        if (run(words + 2, counts, length, LICRAFT_BY_FILE) != LICRAFT_WRITE) return LICRAFT_ERROR;
        FILE *file = open_file(words[1], "w");
        fwrite(licraft_last_action(agent)->data, 1, licraft_last_action(agent)->size, file);
        fclose(file);
    }
    if (IS("due")) sprintf(value, "%" PRIu64, licraft_due_ms(agent));
    if (IS("place")) sprintf(value, "%" PRIu64, licraft_place(agent));
    const licraft_agent *holder = checkout ? checkout : agent;
    if (IS("count")) sprintf(value, "%" PRIu64, licraft_count(holder, words[1]));
    if (IS("attribute")) licraft_attribute(holder, words[1], words[2], value, sizeof value);
    if (IS("license")) licraft_license_status(holder, words[1], words[2], value, sizeof value);
    if (IS("cause")) strcpy(value, causes[licraft_denial_cause(agent, words[1])]);
    if (IS("error-cause")) strcpy(value, causes[licraft_error_cause()]);
    if (IS("needs-connection")) strcpy(value, licraft_error_needs_connection() ? "true" : "false");
    if (IS("outage")) licraft_status(agent, "outage", value, sizeof value);
    if (IS("may-restrict")) strcpy(value, licraft_may_restrict(holder) ? "true" : "false");
    if (IS("reads-only")) licraft_status(agent, "readsOnly", value, sizeof value);
    if (IS("storage-failure")) licraft_status(agent, "storageFailure", value, sizeof value);
    if (IS("state")) licraft_status(holder, "state", value, sizeof value);
    return LICRAFT_OK;
}

int main(int argc, char **argv) {
#ifdef _WIN32
    convert_arguments(argc, argv);
#endif
    if (argc > 64) return 2;
    const char **next = settings;
    char *folder = NULL, *clock = NULL, line[4096];
    while (*++argv) {
        if (!strncmp(*argv, "folder=", 7)) folder = *argv + 7;
        else if (!strncmp(*argv, "clock=", 6)) clock = *argv + 6;
        else *next++ = *argv;
    }
    *next = NULL;
    if (!(agent = licraft_open(folder, settings, shifted, clock))) {
        fprintf(stderr, "%s\n", licraft_error_text());
        return 1;
    }
    while (fgets(line, sizeof line, stdin)) {
        char *words[65] = {NULL};
        licraft_license counts[64];
        size_t length = 0;
        for (int i = 0; i < 64 && (words[i] = strtok(i ? NULL : line, " \n")); i++) {
            char *sign = strchr(words[i], '=');
            if (!sign) continue;
            *sign = 0;
            counts[length++] = (licraft_license){words[i], strtoull(sign + 1, NULL, 10)};
        }
        *value = 0;
        if (run(words, counts, length, 0) == LICRAFT_OK) printf("ok %s\n", value);
        else printf("error %s %s\n", licraft_error_code(), licraft_error_text());
        fflush(stdout);
    }
    licraft_close(agent);
}
