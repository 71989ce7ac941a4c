/* Keeps a timestamp in the future from stopping local retention. Such a segment, which the bucket has
 * anyway, counts as written when the leader first noticed it. Nothing here has effects. */
#ifndef FLOTILLA_BROKER_TIERING_FUTURE_RECORDS_H
#define FLOTILLA_BROKER_TIERING_FUTURE_RECORDS_H

#include "common/storage/rlog.h"

/* The records below `end_offset` existed at `seen_ms`. All zeros is the initial state. */
struct future_records {
    uint64_t end_offset;
    int64_t seen_ms;
};

/* Lowers the timestamps of the finished segments. The mark moves on only after the local start offset
 * has reached it, so a segment stays for at most twice local.retention.ms under one leader. */
void future_records_backdate(struct future_records *mark, struct rlog_segment_facts *segments,
                             size_t n, uint64_t local_start_offset, int64_t wall_ms);

#endif
