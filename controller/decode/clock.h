/* The clock for timeouts of blocking calls, which run outside any event loop. */
#ifndef FLOTILLA_DECODE_CLOCK_H
#define FLOTILLA_DECODE_CLOCK_H

#include <stdint.h>
#include <time.h>

static inline int64_t monotonic_ms(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

#endif
