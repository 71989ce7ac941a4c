/* Times and durations as text for people. The functions are pure. */
#ifndef FLOTILLA_BASE_TIME_TEXT_H
#define FLOTILLA_BASE_TIME_TEXT_H

#include <stdint.h>

/* Returned by value, so `text` lives until the end of the caller's full expression. */
struct time_text {
    char text[40];
};

struct time_text time_text_of(int64_t wall_ms);      /* 2026-01-31T12:00:00Z */
struct time_text time_text_with_ms(int64_t wall_ms); /* 2026-01-31T12:00:00.250Z */

enum duration_style {
    DURATION_ROUGH,     /* 45 s, 12 min, 3 h, 6 days */
    DURATION_FINE,      /* 45 s, 12 min, 3 h 20 min */
    DURATION_SHORT,     /* 45s, 12m, 3h */
    DURATION_TWO_UNITS, /* 45s, 12m5s, 3h20m, 6d2h */
};

/* A negative duration counts as zero. */
struct time_text duration_text(int64_t ms, enum duration_style style);

static inline struct time_text duration_of(int64_t ms)
{
    return duration_text(ms, DURATION_ROUGH);
}

#endif
