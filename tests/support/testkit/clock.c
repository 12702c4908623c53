// Moves the wall clock of a program by CLOCK_SHIFT seconds, or by the 64-bit number in CLOCK_SHIFT_FILE, which can
// change while the program runs. The feature test-clock is not enough for this: TLS checks certificates against the
// clock of the system.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *shared;

__attribute__((constructor)) static void map_file(void) {
    const char *path = getenv("CLOCK_SHIFT_FILE");
    if (!path) return;
    int file = open(path, O_RDONLY);
    shared = mmap(NULL, sizeof *shared, PROT_READ, MAP_SHARED, file, 0);
    if (shared == MAP_FAILED) abort();
    close(file);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    static _Thread_local int (*real)(clockid_t, struct timespec *);
    if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, time);
    if (result == 0 && clock == CLOCK_REALTIME) time->tv_sec += shared ? *shared : atoll(getenv("CLOCK_SHIFT"));
    return result;
}
