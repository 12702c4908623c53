// A product that holds a license: LICRAFT_CONNECTION=... checkout FOLDER
#include <inttypes.h>
#include <licraft.h>
#include <stdio.h>

int main(int argc, char **argv) {
    const char *settings[] = {"pid=EXAMPLE-C", "software_version=1.0", NULL};
    licraft_license wanted[] = {{"ESSENTIAL", 1}};
    LICRAFT_SCOPED licraft_agent *agent = licraft_checkout(argc > 1 ? argv[1] : NULL, settings, wanted, 1, 60000);
    if (!agent) {
        fprintf(stderr, "%s\n", licraft_error_text());
        return 1;
    }
    printf("ESSENTIAL: %" PRIu64 "\n", licraft_count(agent, "ESSENTIAL"));
}
