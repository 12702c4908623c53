// Moves the wall clock of a program by CLOCK_SHIFT seconds. The feature test-clock is not enough for old data: TLS
// checks the certificates of nodes against the clock of the system.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <time.h>

int clock_gettime(clockid_t clock, struct timespec *time) {
    static _Thread_local int (*real)(clockid_t, struct timespec *);
    if (!real) real = dlsym(RTLD_NEXT, "clock_gettime");
    int result = real(clock, time);
    if (result == 0 && clock == CLOCK_REALTIME) time->tv_sec += atoll(getenv("CLOCK_SHIFT"));
    return result;
}
