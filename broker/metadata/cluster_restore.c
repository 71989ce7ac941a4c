#include "broker/metadata/cluster_restore.h"

#include <stdlib.h>

#include "broker/metadata/cluster_impl.h"
#include "common/base/assert.h"

struct stored_restore_plan {
    struct arena arena;
    struct slice encoded;
    struct restore_plan plan;
};

uint64_t cluster_restore_id(const struct cluster *c)
{
    return c->restore_id;
}

int32_t cluster_restore_offsets_partitions(const struct cluster *c)
{
    return c->restore_offsets_partitions;
}

/* The caller closes the arena, also after a failure. */
static bool decode(struct slice encoded, struct stored_restore_plan *out)
{
    arena_init(&out->arena, LIMIT_REQUEST_ARENA_BYTES);
    out->encoded = arena_slice(&out->arena, encoded);
    struct reader r = reader_of(out->encoded);
    restore_plan_decode(&r, 0, &out->arena, &out->plan);
    return reader_done(&r) == STATUS_OK;
}

bool cluster_restore_plan_is_valid(struct slice encoded, struct err *err)
{
    struct stored_restore_plan scratch;
    if (encoded.n == 0) return true;
    bool is_valid = decode(encoded, &scratch);
    arena_close(&scratch.arena);
    if (!is_valid) err_set(err, "the restore plan is malformed");
    return is_valid;
}

void cluster_restore_plan_take(struct cluster *c, struct slice encoded)
{
    struct stored_restore_plan *old = c->restore_plan;
    c->restore_plan = NULL;
    if (encoded.n > 0) {
        c->restore_plan = malloc(sizeof *c->restore_plan);
        bool is_valid = c->restore_plan != NULL && decode(encoded, c->restore_plan);
        ASSERT(is_valid);
    }
    if (old != NULL) arena_close(&old->arena);
    free(old);
}

struct slice cluster_restore_plan_encoded(const struct cluster *c)
{
    return c->restore_plan != NULL ? c->restore_plan->encoded : SLICE_NULL;
}

const struct restore_plan *cluster_restore_plan(const struct cluster *c)
{
    static const struct restore_plan empty = { .was_restored = false };
    return c->restore_plan != NULL ? &c->restore_plan->plan : &empty;
}

const struct topic_restore_plan *
cluster_restore_of_partition(const struct cluster *c, struct uuid topic_id, int32_t partition)
{
    const struct topic_restore_plan_array *all = &cluster_restore_plan(c)->topics;
    for (uint32_t i = 0; i < all->n; i++) {
        const struct topic_restore_plan *t = &all->at[i];
        if (t->is_done || !uuid_equal(t->topic_id, topic_id)) continue;
        if (t->partitions.n == 0) return t;
        for (uint32_t j = 0; j < t->partitions.n; j++)
            if (t->partitions.at[j] == partition) return t;
    }
    return NULL;
}

bool cluster_restores_progress(const struct cluster *c, struct uuid topic_id)
{
    const struct topic_restore_plan_array *all = &cluster_restore_plan(c)->topics;
    for (uint32_t i = 0; i < all->n; i++)
        if (uuid_equal(all->at[i].topic_id, topic_id))
            return !all->at[i].is_done && all->at[i].progress_since_ms != 0;
    return c->restore_id != 0;
}

bool cluster_can_be_restored(const struct cluster *c)
{
    for (const struct cluster_topic *t = c->topics_by_id; t != NULL; t = t->by_id.next)
        if (!t->is_internal && !t->is_deleting) return false;
    return !cluster_restore_plan(c)->was_restored;
}
