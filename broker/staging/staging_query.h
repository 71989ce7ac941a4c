/* Lists, commits or cancels the pending messages of a staging partition, for the StagedMessages API.
 *
 * The starter owns the struct, and keeps it until the callback. It is used only on the event loop. */
#ifndef FLOTILLA_BROKER_STAGING_STAGING_QUERY_H
#define FLOTILLA_BROKER_STAGING_STAGING_QUERY_H

#include "broker/partition/partition.h"
#include "proto/gen/staged_messages.h"

struct staged_query {
    /* Within the limits above. A command has at least one offset, and none is negative. */
    const struct staged_messages_request *request;
    struct staged_messages_response *response; /* gets the counts and messages */
    struct arena *arena;                       /* of the response */
    /* Exactly once, never from inside the start. The results are those of struct partition_append,
     * and NO_MEMORY if the arena is full. */
    void (*cb)(struct staged_query *q, enum status result);
    const char *reason; /* static; NULL unless the partition has rejected a command */
    bool was_appended;
};

/* `p` is a staging partition that this broker leads. */
void staged_query_start(struct partition *p, struct staged_query *q);
/* The delayed_count of a response; -1 unless this replica leads. */
int64_t staged_query_count_delayed(const struct partition *p);

#endif
