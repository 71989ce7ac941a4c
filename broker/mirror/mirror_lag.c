#include "broker/mirror/mirror_lag.h"

void mirror_lag_init(struct mirror_lag *lag)
{
    *lag = (struct mirror_lag){ .source = { -1, -1, -1 },
                                .seen_ms = -1,
                                .stable_since_ms = -1,
                                .caught_up_ms = -1,
                                .target_offset = -1 };
}

void mirror_lag_forget_source(struct mirror_lag *lag)
{
    int64_t caught_up_ms = lag->caught_up_ms;
    mirror_lag_init(lag);
    lag->caught_up_ms = caught_up_ms;
}

void mirror_lag_observe(struct mirror_lag *lag, struct source_ends source, int64_t now_ms)
{
    if (source.stable_offset >= source.end_offset)
        lag->stable_since_ms = -1;
    else if (lag->stable_since_ms < 0 || source.stable_offset != lag->source.stable_offset)
        lag->stable_since_ms = now_ms;
    lag->source = source;
    lag->seen_ms = now_ms;
}

void mirror_lag_confirm(struct mirror_lag *lag, int64_t seen_ms)
{
    if (lag->seen_ms >= 0 && seen_ms > lag->seen_ms) lag->seen_ms = seen_ms;
}

void mirror_lag_advance(struct mirror_lag *lag, int64_t committed_offset)
{
    if (lag->seen_ms < 0) return;
    if (committed_offset >= lag->source.end_offset) {
        lag->caught_up_ms = lag->seen_ms;
        lag->target_offset = -1;
        return;
    }
    if (lag->target_offset > committed_offset) return;
    if (lag->target_offset >= 0) lag->caught_up_ms = lag->target_ms;
    lag->target_offset = lag->source.end_offset;
    lag->target_ms = lag->seen_ms;
}
