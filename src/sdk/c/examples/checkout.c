// A product that holds a license: LICRAFT_CONNECTION=... VENDOR_ROOT=... checkout [FOLDER]
#include <inttypes.h>
#include <licraft.h>
#include <stdio.h>
#include <stdlib.h>

#ifdef _WIN32
#include <windows.h>
#ifdef _MSC_VER
#pragma comment(lib, "shell32")
#endif

// The library takes UTF-8, and only the wide functions of Windows know all letters.
static const char *state_directory(int argc, char **argv) {
    static char utf8[3 * 32768];
    wchar_t **arguments = CommandLineToArgvW(GetCommandLineW(), &argc);
    if (!arguments) return NULL;
    if (argc > 1) WideCharToMultiByte(CP_UTF8, 0, arguments[1], -1, utf8, sizeof utf8, NULL, NULL);
    LocalFree(arguments);
    return argc > 1 ? utf8 : NULL;
}
#else
static const char *state_directory(int argc, char **argv) { return argc > 1 ? argv[1] : NULL; }
#endif

int main(int argc, char **argv) {
    // A real product has its vendor root built in, so that no customer can replace it.
    char root[4096];
    snprintf(root, sizeof root, "root=%s", getenv("VENDOR_ROOT") ? getenv("VENDOR_ROOT") : "");
    const char *settings[] = {root, "pid=EXAMPLE-C", "software_version=1.0", "server_wait_ms=10000", NULL};
    licraft_license wanted[] = {{"ESSENTIAL", 1}};
    licraft_agent *agent = licraft_checkout(state_directory(argc, argv), settings, wanted, 1, UINT64_MAX);
    if (!agent) {
        fprintf(stderr, "%s\n", licraft_error_text());
        return 1;
    }
    printf("ESSENTIAL: %" PRIu64 "\n", licraft_count(agent, "ESSENTIAL"));
    licraft_close(agent);
}
