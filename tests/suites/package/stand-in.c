/* What the packaging scripts ask of licraft. It compiles in a moment, so a test can build one for each commit. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

int main(int count, char **arguments) {
    if (count == 3 && strcmp(arguments[1], "man") == 0) {
        setenv("PAGES", arguments[2], 1);
        return system("mkdir -p \"$PAGES\" && echo .TH >\"$PAGES/licraft-ha.1\"") != 0;
    }
    puts("{\"version\": \"" VERSION "\", \"commit\": \"" COMMIT "\", \"profile\": \"dev\"}");
    return 0;
}
