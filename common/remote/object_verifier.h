/* Reads one object of a chain and verifies every checksum, for `remote verify` and --verify-bucket.
 *
 * Embedded in its owner and used only on the event loop. It holds one range in memory at a time. */
#ifndef FLOTILLA_REMOTE_OBJECT_VERIFIER_H
#define FLOTILLA_REMOTE_OBJECT_VERIFIER_H

#include "common/remote/object_format.h"

struct object_verifier {
    /* The owner sets these, and zeroes the rest. The callback gets the result of the last GET. */
    struct bucket *bucket;
    size_t range_bytes;
    void (*cb)(struct object_verifier *v, const struct bucket_result *result);
    /* The owner may read these. */
    struct bucket_request request;
    struct remote_partition partition;
    struct remote_object object;
    uint64_t offset; /* the records below it are intact */
    /* private */
    struct arena arena;
    struct remote_footer footer; /* has no blocks until it is verified */
    uint64_t position;           /* of the running GET */
};

void object_verifier_start(struct object_verifier *v, struct remote_partition p,
                           const struct remote_object *object);
/* No callback comes. Accepts an idle verifier. */
void object_verifier_stop(struct object_verifier *v);

#endif
