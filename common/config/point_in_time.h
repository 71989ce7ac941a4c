/* A time as an operator types it. Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_CONFIG_POINT_IN_TIME_H
#define FLOTILLA_CONFIG_POINT_IN_TIME_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/status.h"

#define POINT_IN_TIME_FORMS "a time such as 2026-01-31T12:00:00Z, -2h or @MILLISECONDS"

struct point_in_time {
    int64_t wall_ms; /* negative before 1970 */
    bool lacks_zone; /* so it was read as UTC */
};

/* MALFORMED: the text has none of the forms. INVALID: it seems to be in another unit, as `err` explains. */
enum status point_in_time_parse(const char *text, int64_t now_ms, struct point_in_time *out,
                                struct err *err);
/* For "up to this time": a whole second includes its last millisecond. The result is positive, or 0
 * if the text is not a time. */
int64_t point_in_time_upper_bound(const char *text, int64_t now_ms);

#endif
