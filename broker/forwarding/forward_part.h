/* Builds one batch for the target from a stretch of an intent's items and the batches that hold their
 * originals. It has no effects, and runs in a job because it may decompress and compress. */
#ifndef FLOTILLA_BROKER_FORWARDING_FORWARD_PART_H
#define FLOTILLA_BROKER_FORWARDING_FORWARD_PART_H

#include "broker/forwarding/forward_state.h"

#define FORWARD_NO_BATCH UINT32_MAX

struct forward_part {
    const struct open_intent *open;
    bool (*compose)(struct forward_copy *copy);
    char topic[LIMIT_TOPIC_NAME + 1]; /* of the originals */
    int32_t partition;
    struct topic_config target_config;
    int64_t time_ms;
    uint32_t from, to; /* the items to choose from; from < to */
    const struct entry *batches;
    size_t batches_n;
    const uint32_t *batch_of; /* by item: a position in `batches`, or FORWARD_NO_BATCH */

    /* The result covers the items [from, end), and at least one. Its records are those of the items
     * [first, first + n); the others had nothing to send. */
    uint32_t first, n, end;
    struct buf *batch; /* NULL if n is 0; it has no account, and the caller owns it */
};

/* Returns OK, or NO_MEMORY without a result. */
enum status forward_part_build(struct forward_part *part);

#endif
