// A product that registers and gets a license.
#include <inttypes.h>
#include <licraft.h>
#include <stdio.h>
#include <stdlib.h>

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
#endif

int main(int argc, char **argv) {
#ifdef _WIN32
    convert_arguments(argc, argv);
#endif
    if (argc != 5) {
        fputs("usage: VENDOR_ROOT=... product FOLDER URL CA TOKEN\n", stderr);
        return 2;
    }
    char url[1024], ca[1024];
    snprintf(url, sizeof url, "url=%s", argv[2]);
    snprintf(ca, sizeof ca, "ca=%s", argv[3]);
    // A real product has its vendor root built in, so that no customer can replace it.
    char root[4096];
    snprintf(root, sizeof root, "root=%s", getenv("VENDOR_ROOT") ? getenv("VENDOR_ROOT") : "");
    const char *settings[] = {
        root, url, ca, "pid=EXAMPLE-C", "sn=1", "product_type=Example", "software_version=1.0", NULL,
    };
    licraft_license wanted[] = {{"ESSENTIAL", 1}};

    licraft_agent *agent = licraft_open(argv[1], settings, NULL, NULL);
    bool ok = agent && (licraft_registered(agent) || licraft_register(agent, argv[4], 0) == LICRAFT_OK) &&
              licraft_request(agent, wanted, 1, 0) == LICRAFT_OK;
    if (ok)
        printf("ESSENTIAL: %" PRIu64 "\n", licraft_count(agent, "ESSENTIAL"));
    else
        fprintf(stderr, "%s\n", licraft_error_text());
    licraft_close(agent);
    return !ok;
}
