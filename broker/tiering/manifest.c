#include "broker/tiering/manifest.h"

#include <string.h>

#include "common/base/limits.h"
#include "common/raft/host.h"

/* ---- chains ---- */

uint64_t chain_object_end(const struct object_chain *chain, size_t i)
{
    return i + 1 < chain->objects.n ? chain->objects.at[i + 1].first_offset : chain->end_offset;
}

size_t chain_find(const struct object_chain *chain, uint64_t offset)
{
    size_t low = 0, high = chain->objects.n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (chain_object_end(chain, middle) <= offset)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* The object that ends where this one does, or objects.n. */
static size_t find_counterpart(const struct object_chain *chain, const struct remote_object *o)
{
    size_t i = chain_find(chain, o->end_offset - 1);
    bool is_same = i < chain->objects.n && chain->objects.at[i].generation == o->generation &&
                   chain_object_end(chain, i) == o->end_offset;
    return is_same ? i : chain->objects.n;
}

const struct remote_object *chain_lookup(const struct object_chain *chain,
                                         const struct remote_object *key)
{
    size_t i = chain_find(chain, key->first_offset);
    if (i == chain->objects.n) return NULL;
    const struct remote_object *o = &chain->objects.at[i];
    bool is_same = o->nonce == key->nonce && o->generation == key->generation &&
                   o->first_offset == key->first_offset && o->term == key->term;
    return is_same ? o : NULL;
}

/* Removes the objects [from, end). With a NULL context they stay in the bucket. */
static void chain_drop(struct object_chain *chain, size_t from, size_t end,
                       const struct manifest_context *c)
{
    struct remote_object *at = chain->objects.at;
    if (from == end) return;
    for (size_t i = from; i < end; i++) {
        chain->size_bytes -= at[i].size_bytes;
        if (c != NULL && c->on_dropped != NULL) c->on_dropped(c->arg, &at[i]);
    }
    memmove(at + from, at + end, (chain->objects.n - end) * sizeof *at);
    chain->objects.n -= end - from;
}

static void chain_clear(struct object_chain *chain, const struct manifest_context *c)
{
    chain_drop(chain, 0, chain->objects.n, c);
    ARRAY_FREE(&chain->objects);
    *chain = (struct object_chain){ .generation = 0 };
}

static void chain_append(struct object_chain *chain, const struct remote_object *o)
{
    ARRAY_APPEND(&chain->objects, *o);
    chain->size_bytes += o->size_bytes;
}

static void chain_follow_log_start(struct object_chain *chain, const struct manifest_context *c)
{
    if (chain->generation == 0) return;
    chain_drop(chain, 0, chain_find(chain, c->log_start_offset), c);
    if (chain->end_offset < c->log_start_offset) chain->end_offset = c->log_start_offset;
}

/* The object continues the chain, replaces its trailing objects, or covers all that is retained. */
static bool chain_extend(struct object_chain *chain, const struct remote_object *o,
                         const struct manifest_context *c)
{
    if (o->end_offset < chain->end_offset || o->end_offset <= c->log_start_offset) return false;
    size_t kept = o->first_offset <= c->log_start_offset ? 0 : chain_find(chain, o->first_offset);
    uint64_t joint =
        kept < chain->objects.n ? chain->objects.at[kept].first_offset : chain->end_offset;
    if (o->first_offset > c->log_start_offset && o->first_offset != joint) return false;
    if (kept >= CHAIN_OBJECTS_MAX) return false;
    chain_drop(chain, kept, chain->objects.n, c);
    chain_append(chain, o);
    chain->end_offset = o->end_offset;
    return true;
}

/* ---- fences ---- */

static void add_fence(struct manifest *m, struct tiering_fence fence)
{
    if (m->fences_n == MANIFEST_FENCES_MAX) {
        if (m->fences[0].offset < m->fences[1].offset) m->fences[1].offset = m->fences[0].offset;
        memmove(m->fences, m->fences + 1, --m->fences_n * sizeof *m->fences);
    }
    m->fences[m->fences_n++] = fence;
}

bool manifest_needs_recovery(const struct manifest *m, uint32_t term)
{
    bool is_restoring =
        m->restore.phase == RESTORE_PHASE_ADOPTING || m->restore.phase == RESTORE_PHASE_IMPORTING;
    return m->newest_generation != 0 && !is_restoring && term > m->term &&
           term - m->term > REFOUND_TERMS_MISSED_MAX;
}

bool manifest_is_orphan(const struct manifest *m, const struct remote_object *key, uint32_t term)
{
    if (key->generation > m->newest_generation || manifest_needs_recovery(m, term)) return false;
    if (chain_lookup(&m->chain, key) != NULL || chain_lookup(&m->rebuild, key) != NULL)
        return false;
    for (size_t i = 0; i < m->fences_n; i++) {
        const struct tiering_fence *f = &m->fences[i];
        if ((key->generation < f->generation || key->term < f->term) && key->end_offset > f->offset)
            return false;
    }
    if (key->term <= term) return true;
    /* Another cluster's terms say nothing. A later leader writes to such a generation only when it
     * repairs an object. */
    return key->generation < m->fences[m->fences_n - 1].generation &&
           find_counterpart(&m->chain, key) == m->chain.objects.n;
}

/* ---- entries ---- */

static bool has_remote_records(const struct manifest *m, const struct manifest_context *c)
{
    return m->local_start_offset > c->log_start_offset;
}

static bool begin_chain(struct manifest *m, struct object_chain *chain, uint64_t generation,
                        uint64_t metadata_version, const struct manifest_context *c)
{
    if (chain->generation != 0 || m->rebuild.generation != 0 || generation <= m->newest_generation)
        return false;
    /* A forced recovery can lose every tiering entry, and so all knowledge of earlier objects. */
    if (m->newest_generation == 0)
        add_fence(m, (struct tiering_fence){ .generation = generation, .term = c->term });
    chain->generation = m->newest_generation = generation;
    chain->first_offset = chain->end_offset = c->log_start_offset;
    m->metadata_version = metadata_version;
    return true;
}

static bool is_own_upload(const struct remote_object *o, const struct manifest_context *c)
{
    return o->term == c->term && o->generation != 0 && o->first_offset < o->end_offset;
}

static bool apply_object(struct manifest *m, const struct remote_object *o,
                         const struct manifest_context *c)
{
    if (!is_own_upload(o, c) || o->end_offset > c->entry_offset) return false;
    if (o->generation == m->rebuild.generation)
        return m->rebuild_term == c->term && chain_extend(&m->rebuild, o, c);
    return o->generation == m->chain.generation && !m->is_closed && chain_extend(&m->chain, o, c);
}

/* The old object stays for its records that have left the disks. */
static bool split_object(struct object_chain *chain, size_t i, const struct remote_object *rest)
{
    if (chain->objects.n == CHAIN_OBJECTS_MAX) return false;
    chain_append(chain, rest);
    struct remote_object *at = chain->objects.at;
    memmove(at + i + 2, at + i + 1, (chain->objects.n - i - 2) * sizeof *at);
    at[i + 1] = *rest;
    return true;
}

static bool apply_repair(struct object_chain *chain, const struct remote_object *o,
                         const struct manifest_context *c)
{
    size_t i = is_own_upload(o, c) ? find_counterpart(chain, o) : chain->objects.n;
    if (i == chain->objects.n) return false;
    struct remote_object *old = &chain->objects.at[i];
    if (o->first_offset > c->log_start_offset && o->first_offset != old->first_offset)
        return o->first_offset > old->first_offset && split_object(chain, i, o);
    if (i > 0 && o->first_offset != old->first_offset) return false;
    if (c->on_dropped != NULL) c->on_dropped(c->arg, old);
    chain->size_bytes = chain->size_bytes - old->size_bytes + o->size_bytes;
    *old = *o;
    return true;
}

static bool apply_local_start(struct manifest *m, uint64_t offset)
{
    if (m->chain.generation == 0 || m->is_closed || m->rebuild.generation != 0) return false;
    if (offset <= m->local_start_offset || offset > m->chain.end_offset) return false;
    m->local_start_offset = offset;
    return true;
}

/* No replica has compacted beyond this entry, and none compacts until the rebuild has ended. */
static bool apply_rebuild(struct manifest *m, const struct tiering_entry_rebuild *e,
                          const struct manifest_context *c)
{
    if (has_remote_records(m, c) ||
        !begin_chain(m, &m->rebuild, e->generation, e->metadata_version, c))
        return false;
    m->rebuild_term = c->term;
    m->rebuild_end_offset = c->entry_offset;
    return true;
}

static bool apply_complete(struct manifest *m, uint64_t generation,
                           const struct manifest_context *c)
{
    if (generation == 0 || generation != m->rebuild.generation || m->rebuild_term != c->term ||
        m->rebuild.end_offset < m->rebuild_end_offset ||
        m->rebuild.end_offset < m->chain.end_offset)
        return false;
    chain_clear(&m->chain, c);
    m->chain = m->rebuild;
    m->rebuild = (struct object_chain){ .generation = 0 };
    m->rebuild_end_offset = m->chain.end_offset;
    m->is_closed = false;
    return true;
}

static bool apply_abandon(struct manifest *m, bool closes_chain, const struct manifest_context *c)
{
    if (closes_chain && (m->chain.generation == 0 || has_remote_records(m, c))) return false;
    chain_clear(&m->rebuild, c);
    m->rebuild_end_offset = 0;
    m->is_closed |= closes_chain;
    return true;
}

/* The leader has moved the log start to the local start with the entry before this one. */
static bool apply_disable(struct manifest *m, uint64_t metadata_version,
                          const struct manifest_context *c)
{
    if (m->newest_generation == 0 || has_remote_records(m, c)) return false;
    chain_clear(&m->chain, c);
    chain_clear(&m->rebuild, c);
    m->local_start_offset = 0;
    m->is_closed = false;
    m->metadata_version = metadata_version;
    return true;
}

/* A partition that a restore has brought back untiered knows none of its earlier generations. */
static bool apply_release(struct manifest *m, uint64_t generation, const struct manifest_context *c)
{
    if (m->newest_generation == 0 && generation != 0) {
        m->newest_generation = generation;
        add_fence(m, (struct tiering_fence){ .generation = generation, .term = c->term });
    }
    for (size_t i = 0; i < m->fences_n; i++)
        if (m->fences[i].generation <= generation) m->fences[i].offset = UINT64_MAX;
    m->restore.lost_end_offset = 0;
    return m->fences_n > 0;
}

static bool apply_recover(struct manifest *m, const struct tiering_entry_recover *e,
                          const struct manifest_context *c)
{
    struct object_chain *chain = &m->chain;
    if (e->generation <= m->newest_generation) return false;
    if (chain->generation != 0) {
        if (e->first_offset < m->local_start_offset || e->first_offset < c->log_start_offset ||
            e->first_offset > chain->end_offset)
            return false;
        size_t kept = chain_find(chain, e->first_offset);
        if (kept < chain->objects.n && e->first_offset > c->log_start_offset &&
            chain->objects.at[kept].first_offset != e->first_offset)
            return false;
        chain_drop(chain, kept, chain->objects.n, NULL);
        chain->generation = e->generation;
        chain->first_offset = chain->end_offset = e->first_offset;
    }
    chain_clear(&m->rebuild, NULL);
    m->newest_generation = e->generation;
    add_fence(m, (struct tiering_fence){
                     .generation = e->generation, .term = c->term, .offset = chain->end_offset });
    return true;
}

/* ---- entries of a restore ---- */

static bool apply_restore(struct manifest *m, const struct tiering_entry_restore *e,
                          const struct manifest_context *c)
{
    bool is_fresh = m->newest_generation == 0 || m->restore.phase == RESTORE_PHASE_ADOPTING;
    if (!is_fresh || c->entry_offset != 0 || e->generation == 0) return false;
    manifest_close(m);
    *m = (struct manifest){ .restore = { .phase = RESTORE_PHASE_ADOPTING,
                                         .first_offset = e->first_offset,
                                         .lost_end_offset = e->lost_end_offset } };
    (void)begin_chain(m, &m->chain, e->generation, e->metadata_version, c);
    m->chain.end_offset = e->first_offset;
    return true;
}

static bool is_valid_chain(const struct tiering_chain *chain);

static bool apply_adopt(struct manifest *m, const struct tiering_entry_adopt *e)
{
    struct object_chain *chain = &m->chain;
    struct tiering_chain part = { .generation = chain->generation,
                                  .end_offset = e->end_offset,
                                  .objects = e->objects };
    uint64_t first_offset = e->objects.n > 0 ? e->objects.at[0].first_offset : e->end_offset;
    bool continues = first_offset == chain->end_offset ||
                     (chain->objects.n == 0 && first_offset < chain->end_offset);
    if (m->restore.phase != RESTORE_PHASE_ADOPTING || !continues || !is_valid_chain(&part) ||
        e->end_offset < chain->end_offset || chain->objects.n + e->objects.n > CHAIN_OBJECTS_MAX)
        return false;
    for (uint32_t i = 0; i < e->objects.n; i++) chain_append(chain, &e->objects.at[i]);
    chain->end_offset = e->end_offset;
    if (e->is_last) m->restore.phase = RESTORE_PHASE_IMPORTING;
    return true;
}

static bool apply_skip(struct manifest *m, uint64_t offset)
{
    struct object_chain *chain = &m->chain;
    size_t i = chain_find(chain, offset);
    if (m->restore.phase != RESTORE_PHASE_IMPORTING || i == chain->objects.n) return false;
    struct remote_object *o = &chain->objects.at[i];
    struct remote_object hole = restore_hole(o->generation, offset, chain_object_end(chain, i));
    hole.max_timestamp_ms = o->max_timestamp_ms;
    if (offset > o->first_offset && offset > m->restore.first_offset)
        return split_object(chain, i, &hole);
    chain->size_bytes -= o->size_bytes;
    *o = hole;
    return true;
}

/* An object that becomes readable again must not be taken for an orphan. */
static void note_holes(struct manifest *m)
{
    for (size_t i = m->chain.objects.n; i-- > 0;) {
        if (!restore_is_hole(&m->chain.objects.at[i])) continue;
        m->fences[0].offset = m->chain.objects.at[i].first_offset;
        if (m->restore.lost_end_offset == 0) m->restore.lost_end_offset = m->chain.end_offset;
    }
}

/* An import that a damaged object has ended leaves the rest of the chain in the bucket. */
static bool apply_restored(struct manifest *m, bool is_remote, const struct manifest_context *c)
{
    struct object_chain *chain = &m->chain;
    uint64_t end_offset = c->entry_offset;
    if (m->restore.phase != RESTORE_PHASE_IMPORTING || end_offset > chain->end_offset) return false;
    if (end_offset < chain->end_offset) {
        size_t kept = chain_find(chain, end_offset);
        kept += kept < chain->objects.n && chain->objects.at[kept].first_offset < end_offset;
        if (m->restore.lost_end_offset == 0) m->restore.lost_end_offset = chain->end_offset;
        chain_drop(chain, kept, chain->objects.n, NULL);
        chain->end_offset = end_offset;
    }
    chain->first_offset = m->fences[0].offset = m->rebuild_end_offset = end_offset;
    note_holes(m);
    if (is_remote) m->local_start_offset = end_offset;
    m->restore.phase = RESTORE_PHASE_DONE;
    m->restore.end_offset = end_offset;
    m->restore.term = c->term;
    return true;
}

/* ---- any entry ---- */

static bool apply_kind(struct manifest *m, const struct tiering_entry *e,
                       const struct manifest_context *c)
{
    switch (e->kind) {
    case TIERING_ENTRY_BEGIN:
        return begin_chain(m, &m->chain, e->begin.generation, e->begin.metadata_version, c);
    case TIERING_ENTRY_OBJECT: return apply_object(m, &e->object.object, c);
    case TIERING_ENTRY_REPAIR: return apply_repair(&m->chain, &e->repair.object, c);
    case TIERING_ENTRY_LOCAL_START: return apply_local_start(m, e->local_start.offset);
    case TIERING_ENTRY_REBUILD: return apply_rebuild(m, &e->rebuild, c);
    case TIERING_ENTRY_COMPLETE: return apply_complete(m, e->complete.generation, c);
    case TIERING_ENTRY_ABANDON: return apply_abandon(m, e->abandon.closes_chain, c);
    case TIERING_ENTRY_DISABLE: return apply_disable(m, e->disable.metadata_version, c);
    case TIERING_ENTRY_RELEASE: return apply_release(m, e->release.generation, c);
    case TIERING_ENTRY_RESTORE: return apply_restore(m, &e->restore, c);
    case TIERING_ENTRY_ADOPT: return apply_adopt(m, &e->adopt);
    case TIERING_ENTRY_SKIP: return apply_skip(m, e->skip.offset);
    case TIERING_ENTRY_RESTORED: return apply_restored(m, e->restored.is_remote, c);
    case TIERING_ENTRY_RECOVER: return apply_recover(m, &e->recover, c);
    }
    UNREACHABLE();
}

bool manifest_apply(struct manifest *m, const struct tiering_entry *e,
                    const struct manifest_context *c)
{
    bool recovers = e->kind == TIERING_ENTRY_RECOVER;
    if (manifest_needs_recovery(m, c->term) != recovers &&
        !(recovers && e->recover.has_lost_uploads))
        return false;
    if (!apply_kind(m, e, c)) return false;
    if (m->newest_generation != 0) m->term = c->term;
    ASSERT(m->local_start_offset <= m->chain.end_offset);
    return true;
}

void manifest_apply_log_start(struct manifest *m, const struct manifest_context *c)
{
    chain_follow_log_start(&m->chain, c);
    chain_follow_log_start(&m->rebuild, c);
}

/* ---- the state file ---- */

static struct tiering_chain stored_chain(const struct object_chain *chain)
{
    return (struct tiering_chain){
        .generation = chain->generation,
        .first_offset = chain->first_offset,
        .end_offset = chain->end_offset,
        .objects = { .at = chain->objects.at, .n = (uint32_t)chain->objects.n },
    };
}

static struct object_chain chain_of(struct tiering_chain stored)
{
    struct object_chain chain = { .generation = stored.generation,
                                  .first_offset = stored.first_offset,
                                  .end_offset = stored.end_offset };
    if (stored.objects.n > 0) ARRAY_RESERVE(&chain.objects, stored.objects.n);
    for (uint32_t i = 0; i < stored.objects.n; i++) chain_append(&chain, &stored.objects.at[i]);
    return chain;
}

struct manifest manifest_copy(const struct manifest *m)
{
    struct manifest copy = *m;
    copy.chain = chain_of(stored_chain(&m->chain));
    copy.rebuild = chain_of(stored_chain(&m->rebuild));
    return copy;
}

void manifest_close(struct manifest *m)
{
    ARRAY_FREE(&m->chain.objects);
    ARRAY_FREE(&m->rebuild.objects);
}

struct buf *manifest_save(const struct manifest *m)
{
    if (m->newest_generation == 0) return NULL;
    struct tiering_fence fences[MANIFEST_FENCES_MAX];
    memcpy(fences, m->fences, sizeof fences);
    struct writer w;
    writer_init(&w, NULL);
    tiering_snapshot_encode(&w, 0,
                            &(struct tiering_snapshot){
                                .chain = stored_chain(&m->chain),
                                .rebuild = stored_chain(&m->rebuild),
                                .local_start_offset = m->local_start_offset,
                                .newest_generation = m->newest_generation,
                                .metadata_version = m->metadata_version,
                                .term = m->term,
                                .is_closed = m->is_closed,
                                .rebuild_term = m->rebuild_term,
                                .rebuild_end_offset = m->rebuild_end_offset,
                                .fences = { .at = fences, .n = (uint32_t)m->fences_n },
                                .restore = m->restore,
                            });
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    return bytes;
}

static bool is_valid_chain(const struct tiering_chain *chain)
{
    uint64_t end_offset = chain->end_offset;
    for (uint32_t i = chain->objects.n; i-- > 0;) {
        const struct remote_object *o = &chain->objects.at[i];
        if (o->first_offset >= end_offset || o->end_offset < end_offset) return false;
        end_offset = o->first_offset;
    }
    return chain->objects.n <= CHAIN_OBJECTS_MAX &&
           (chain->generation != 0 || chain->end_offset == 0);
}

enum status manifest_load(struct manifest *m, struct slice bytes)
{
    struct tiering_snapshot s;
    struct reader r = reader_of(bytes);
    struct arena arena;
    arena_init(&arena, 2 * LIMIT_REQUEST_ARENA_BYTES);
    tiering_snapshot_decode(&r, 0, &arena, &s);
    bool is_valid = reader_done(&r) == STATUS_OK && is_valid_chain(&s.chain) &&
                    is_valid_chain(&s.rebuild) && s.local_start_offset <= s.chain.end_offset &&
                    s.newest_generation != 0 && s.fences.n > 0 && s.fences.n <= MANIFEST_FENCES_MAX;
    if (is_valid) {
        *m = (struct manifest){ .chain = chain_of(s.chain),
                                .rebuild = chain_of(s.rebuild),
                                .local_start_offset = s.local_start_offset,
                                .newest_generation = s.newest_generation,
                                .metadata_version = s.metadata_version,
                                .term = s.term,
                                .is_closed = s.is_closed,
                                .rebuild_term = s.rebuild_term,
                                .rebuild_end_offset = s.rebuild_end_offset,
                                .fences_n = s.fences.n,
                                .restore = s.restore };
        memcpy(m->fences, s.fences.at, s.fences.n * sizeof *m->fences);
    }
    arena_close(&arena);
    return is_valid ? STATUS_OK : STATUS_MALFORMED;
}
