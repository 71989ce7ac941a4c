#include "broker/tiering/future_records.h"

void future_records_backdate(struct future_records *mark, struct rlog_segment_facts *segments,
                             size_t n, uint64_t local_start_offset, int64_t wall_ms)
{
    bool may_move = mark->end_offset <= local_start_offset || mark->seen_ms > wall_ms;
    for (size_t i = 0; i + 1 < n; i++) {
        struct rlog_segment_facts *s = &segments[i];
        if (may_move && s->timestamp_max_ms > wall_ms)
            *mark = (struct future_records){ s->offset_end, wall_ms };
        if (s->offset_end <= mark->end_offset && s->timestamp_max_ms > mark->seen_ms)
            s->timestamp_max_ms = mark->seen_ms;
    }
}
