/* The replicated state of a tiered partition: which objects hold its records, and from which offset
 * on the replicas hold them too.
 *
 * A chain is a sequence of objects without a gap, from the log start offset to `end_offset`. Each
 * object counts only below the first offset of the next one. A compacted topic now and then builds
 * a second chain from its compacted log, which then replaces the first.
 *
 * The manifest changes only when committed entries are applied, so it is equal on all replicas at
 * one index. An entry that does not fit the state changes nothing. Nothing here has effects. */
#ifndef FLOTILLA_BROKER_TIERING_MANIFEST_H
#define FLOTILLA_BROKER_TIERING_MANIFEST_H

#include "common/base/array.h"
#include "common/remote/restore_chain.h"
#include "proto/gen/tiering_log.h"

enum { MANIFEST_FENCES_MAX = 16 }; /* beyond that, the oldest two are combined */

struct object_chain {
    uint64_t generation;   /* of new objects; 0: there is no chain */
    uint64_t first_offset; /* where that generation begins */
    uint64_t end_offset;   /* at least the log start offset */
    uint64_t size_bytes;
    ARRAY_OF(struct remote_object) objects;
};

/* All zeros is the state of a partition that was never tiered. */
struct manifest {
    struct object_chain chain, rebuild;
    uint64_t local_start_offset; /* at most chain.end_offset; may be below the log start offset */
    uint64_t newest_generation;
    uint64_t metadata_version; /* whose topic settings the last change of mode followed */
    uint32_t term;             /* of the last entry */
    bool is_closed;            /* compaction may pass the chain's end, so it must not grow */
    uint32_t rebuild_term;
    /* What the rebuild must reach. Afterwards, where the chain ended when it was complete. */
    uint64_t rebuild_end_offset;
    struct tiering_fence fences[MANIFEST_FENCES_MAX]; /* oldest first */
    size_t fences_n;
    struct tiering_restore restore; /* from the bucket of a lost cluster */
};

struct manifest_context {
    uint32_t term;         /* of the entry */
    uint64_t entry_offset; /* of the next record */
    uint64_t log_start_offset;
    /* May be NULL. The object has left the manifest, and may be deleted. */
    void (*on_dropped)(void *arg, const struct remote_object *object);
    void *arg;
};

void manifest_close(struct manifest *m);
/* Returns false if the entry does not fit the state. */
bool manifest_apply(struct manifest *m, const struct tiering_entry *e,
                    const struct manifest_context *c);
/* Drops the objects that lie wholly below c->log_start_offset. */
void manifest_apply_log_start(struct manifest *m, const struct manifest_context *c);

/* Whether a leader of this term follows a forced recovery that the manifest has not seen. */
bool manifest_needs_recovery(const struct manifest *m, uint32_t term);

/* The first object that counts for an offset at or above this one, or objects.n. */
size_t chain_find(const struct object_chain *chain, uint64_t offset);
/* The offset below which object i counts. */
uint64_t chain_object_end(const struct object_chain *chain, size_t i);
/* The chain's entry for an object whose key was listed, or NULL. */
const struct remote_object *chain_lookup(const struct object_chain *chain,
                                         const struct remote_object *key);

/* Whether the leader of `term` may delete an object that it is not uploading. It holds even if
 * that leader has been deposed. */
bool manifest_is_orphan(const struct manifest *m, const struct remote_object *key, uint32_t term);

struct manifest manifest_copy(const struct manifest *m);
/* NULL for a partition that was never tiered. */
struct buf *manifest_save(const struct manifest *m);
/* Fills an empty manifest. Returns MALFORMED for bad bytes. */
enum status manifest_load(struct manifest *m, struct slice bytes);

#endif
