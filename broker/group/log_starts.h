/* Asks the leaders of some partitions for their log start offsets. It needs feature level 4.
 *
 * Owned by one request and used only on the event loop. The owner sets the public fields of a zeroed
 * struct, calls log_starts_ask for each partition, and then log_starts_await. */
#ifndef FLOTILLA_BROKER_GROUP_LOG_STARTS_H
#define FLOTILLA_BROKER_GROUP_LOG_STARTS_H

#include "broker/coordinator/leader_channel.h"

struct log_starts {
    struct leader_channel *channel;
    struct arena *arena;
    uint64_t timeout_ms;
    void (*cb)(struct log_starts *s);
    /* private */
    struct log_start *partitions;
    size_t waiting;
};

/* If the arena is full, the offset stays unknown. */
void log_starts_ask(struct log_starts *s, struct uuid topic_id, int32_t partition);
/* Returns false if nothing was asked. Otherwise cb runs once, when every call has ended. */
bool log_starts_await(const struct log_starts *s);
/* -1 if it is unknown. */
int64_t log_starts_get(const struct log_starts *s, struct uuid topic_id, int32_t partition);
void log_starts_close(struct log_starts *s);

#endif
