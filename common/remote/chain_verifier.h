/* Reads the objects of restore chains and verifies every checksum, for `remote verify` and
 * --verify-bucket.
 *
 * Embedded in its owner and used only on the event loop. Each read holds one range in memory. */
#ifndef FLOTILLA_REMOTE_CHAIN_VERIFIER_H
#define FLOTILLA_REMOTE_CHAIN_VERIFIER_H

#include "common/remote/object_format.h"
#include "common/remote/restore_chain.h"

enum { CHAIN_READS_MAX = 4 };

struct chained_object {
    struct remote_partition partition;
    struct remote_object object;
    uint64_t next_offset; /* where the chain continues, which may be inside this object */
};

struct chain_read {
    struct bucket_request request;
    struct chained_object of;
    uint64_t offset; /* the records below it are intact */
    /* private */
    struct chain_verifier *verifier;
    struct arena arena;
    struct remote_footer footer; /* has no blocks until it is verified */
    uint64_t position;           /* of the running GET */
};

struct chain_verifier {
    /* The owner sets these, and zeroes the rest. `on_object` gets the result of an object's last GET. */
    struct bucket *bucket;
    size_t range_bytes;
    bool (*is_wanted)(struct chain_verifier *v, const struct chained_object *o);
    void (*on_object)(struct chain_verifier *v, const struct chain_read *r,
                      const struct bucket_result *result);
    /* The owner may read these. */
    ARRAY_OF(struct chained_object) objects;
    size_t next_object, running;
    struct chain_read reads[CHAIN_READS_MAX];
};

void chain_verifier_add(struct chain_verifier *v, struct remote_partition p,
                        const struct restore_chain *chain);
/* Starts the next objects in the first `width` reads. Call it again after each object. */
void chain_verifier_run(struct chain_verifier *v, size_t width);
/* Cancels the reads and forgets the chains. `on_object` may call it. */
void chain_verifier_clear(struct chain_verifier *v);

#endif
