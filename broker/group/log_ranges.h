/* Asks the leaders of some partitions where their logs start and end.
 *
 * Owned by one operation and used only on the event loop. The owner sets the public fields of a zeroed
 * struct, and calls log_ranges_ask for each partition. */
#ifndef FLOTILLA_BROKER_GROUP_LOG_RANGES_H
#define FLOTILLA_BROKER_GROUP_LOG_RANGES_H

#include "broker/coordinator/leader_channel.h"
#include "broker/group/core/offset_key.h"
#include "broker/group/log_cuts.h"

/* The body of the call. The second needs feature level 8. */
enum log_range_form { LOG_RANGE_PLAIN = 1, LOG_RANGE_WITH_GAP = 2 };

struct log_ranges {
    struct leader_channel *channel;
    const struct cluster *cluster;
    struct arena *arena;
    uint64_t timeout_ms;
    void (*cb)(struct log_ranges *s); /* when `waiting` returns to 0 */
    /* The owner may read these. */
    size_t waiting, failures;
    /* private */
    struct range_lookup *lookups;
};

/* -1 is unknown. */
struct log_range {
    int64_t start_offset, end_offset;
};

/* Replies to these calls for the partitions that this broker leads. */
void log_ranges_serve(struct leader_channel *channel);

/* If the arena is full, the range stays unknown. */
void log_ranges_ask(struct log_ranges *s, struct offset_key key);
struct log_range log_ranges_get(const struct log_ranges *s, struct offset_key key);
/* The end of the source's records in a mirror topic, or -1. The leader may already have accepted local
 * records after a failover that this broker's metadata does not show yet. */
int64_t log_ranges_copied_end(const struct log_ranges *s, const struct cluster_topic *t,
                              int32_t partition);
/* Moves a committed offset back if that log has lost its end since the commit. One in an open gap
 * becomes the gap's end, so that no tool counts the gap as lag. */
void log_ranges_limit(const struct log_ranges *s, struct offset_key key, struct ledger_offset *o);
/* Cancels the calls that still run. */
void log_ranges_close(struct log_ranges *s);

#endif
