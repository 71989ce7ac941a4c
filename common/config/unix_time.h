/* Recognizes a Unix time that was given in another unit where milliseconds are expected. Nothing
 * here has effects, and any thread may call it. */
#ifndef FLOTILLA_CONFIG_UNIX_TIME_H
#define FLOTILLA_CONFIG_UNIX_TIME_H

#include <stdint.h>

enum unix_time_guess {
    UNIX_TIME_SMALL,        /* such as 0, or a duration */
    UNIX_TIME_SECONDS,      /* 2001 or later; as milliseconds it is before March 1973 */
    UNIX_TIME_MILLISECONDS, /* from March 1973 to the year 5138 */
    UNIX_TIME_FINER,        /* microseconds or nanoseconds */
};

static inline enum unix_time_guess unix_time_guess(int64_t number)
{
    if (number < INT64_C(1000000000)) return UNIX_TIME_SMALL;
    if (number < INT64_C(100000000000)) return UNIX_TIME_SECONDS;
    return number < INT64_C(100000000000000) ? UNIX_TIME_MILLISECONDS : UNIX_TIME_FINER;
}

#endif
