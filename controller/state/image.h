/* image -- the metadata as brokers see it: fills the answer of GetTopicMetadata. */
#ifndef FLOTILLA_CONTROLLER_STATE_IMAGE_H
#define FLOTILLA_CONTROLLER_STATE_IMAGE_H

#include "common/base/arena.h"
#include "controller/plan/reconcile.h"
#include "controller/state/store.h"
#include "proto/gen/cluster_image.h"

/* What the tables do not know, for it lives in broker sessions. */
struct image_live {
    void *owner;
    uint32_t term; /* of the controller that answers */
    /* false: no leader is known. NULL: of none. */
    bool (*leader_of)(void *owner, uint64_t raft_group, int32_t *broker, uint32_t *term);
    /* All partitions of a topic, from memory. If it is NULL or returns NULL, the tables are read. */
    const struct wanted_partition *(*partitions_of)(void *owner, struct uuid topic_id);
    /* NULL: all sessions are alive. */
    bool (*is_silent)(void *owner, int32_t node_id);
};

/* since < 0, or too long ago, or not of this history: everything (is_full). Else what changed after
 * version `since`: topics, deletions; nodes and cluster configs if any of them did.
 * topics: only those, or NULL for all; then nothing is said of other topics. In the arena.
 * NO_MEMORY: over its limit. */
enum status image_build(struct store *s, struct arena *a, int64_t since,
                        const struct string_array *topics, const struct image_live *live,
                        struct cluster_image *out);
/* The lists of nodes alone, as of now, into an image that was made. */
enum status image_add_nodes(struct store *s, struct arena *a, const struct image_live *live,
                            struct cluster_image *out);

#endif
