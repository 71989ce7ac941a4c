/* Builds one batch for the target from the next items of an intent. It runs in a job, because it
 * reads their originals and may compress. */
#ifndef FLOTILLA_BROKER_FORWARDING_FORWARD_PART_H
#define FLOTILLA_BROKER_FORWARDING_FORWARD_PART_H

#include "broker/forwarding/forward_state.h"

struct forward_part {
    const struct open_intent *open;
    bool (*compose)(struct forward_copy *copy);
    char topic[LIMIT_TOPIC_NAME + 1]; /* of the originals */
    int32_t partition;
    char queue_group[TOPIC_QUEUE_GROUP_BYTES_MAX + 1]; /* of that topic */
    /* The source deletes each original after its item, so those from kept_offset on need a copy. */
    bool is_move;
    uint64_t kept_offset;
    bool is_redrive;
    bool is_withdrawn[FORWARD_ITEMS_MAX]; /* by item */
    struct topic_config target_config;
    int64_t time_ms;
    uint32_t from; /* the first item to consider */
    /* Gets the item's distance from `from`. Its results are those of forward_originals_find. */
    enum status (*find_original)(struct forward_part *part, uint32_t item, struct record *out);
    bool is_original_forwarded; /* find_original sets it for the record that it has found */

    /* The result covers the items [from, end), and at least one. Its records are those of the items
     * [first, first + n); the others had nothing to send. */
    uint32_t first, n, end;
    struct buf *batch; /* NULL if n is 0; it has no account, and the caller owns it */
};

/* Fails, without a result, if the original of the first item cannot be read, or with DENIED if that
 * item needs a copy and can have none. */
enum status forward_part_build(struct forward_part *part);

#endif
