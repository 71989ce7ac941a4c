/* How far one mirrored partition is behind its source, as its leader has observed it. Plain data and
 * pure functions. Times are on the monotonic clock, and -1 means unknown. */
#ifndef FLOTILLA_BROKER_MIRROR_MIRROR_LAG_H
#define FLOTILLA_BROKER_MIRROR_MIRROR_LAG_H

#include <stdint.h>

struct source_ends {
    int64_t start_offset, stable_offset, end_offset;
};

struct mirror_lag {
    struct source_ends source;
    int64_t seen_ms;         /* when the source last had these ends */
    int64_t stable_since_ms; /* since when the stable offset has stood below the end */
    int64_t caught_up_ms;    /* the copy has everything that the source had at this time */
    /* An earlier end, so that caught_up_ms also advances for a copy that is always behind. */
    int64_t target_offset, target_ms;
};

void mirror_lag_init(struct mirror_lag *lag);
/* The source is no longer watched, so its ends are unknown. The time behind it keeps growing. */
void mirror_lag_forget_source(struct mirror_lag *lag);
void mirror_lag_observe(struct mirror_lag *lag, struct source_ends source, int64_t now_ms);
/* The source's ends were still the same at this time. */
void mirror_lag_confirm(struct mirror_lag *lag, int64_t seen_ms);
void mirror_lag_advance(struct mirror_lag *lag, int64_t committed_offset);

#endif
