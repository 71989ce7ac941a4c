#include "broker/partition/partition_extension.h"

#include "broker/partition/partition_dedup.h"
#include "broker/partition/partition_impl.h"
#include "broker/partition/partition_queue.h"
#include "common/base/assert.h"
#include "common/raft/sleep.h"
#include "proto/txn_marker.h"

static_assert((int)ENTRY_SHARE == (int)INTERNAL_SHARE, "one numbering on disk");
static_assert((int)ENTRY_FORWARD == (int)INTERNAL_FORWARD, "one numbering on disk");
static_assert((int)ENTRY_TIMERS == (int)INTERNAL_TIMERS, "one numbering on disk");
static_assert((int)ENTRY_MIRROR == (int)INTERNAL_MIRROR, "one numbering on disk");
static_assert((int)ENTRY_TIERING == (int)INTERNAL_TIERING, "one numbering on disk");

static const struct extension_type *type_of(const struct partition *p, size_t kind)
{
    return p->shard->extensions[kind].type;
}

const struct extension_type *extension_type_of(const struct partition *p, size_t kind)
{
    return type_of(p, kind);
}

static bool is_leading(const struct partition *p, size_t kind)
{
    return (p->extensions_leading >> kind & 1u) != 0;
}

/* ---- lifetime ---- */

void partition_shard_extend(struct partition_shard *shard, enum extension_kind kind,
                            const struct extension_type *type, void *owner)
{
    shard->extensions[kind].type = type;
    shard->extensions[kind].owner = owner;
}

void *partition_extension(const struct partition *p, enum extension_kind kind)
{
    return p->extensions[kind];
}

/* NULL if the broker does not have this kind. */
static void *create_if_missing(struct partition *p, size_t kind)
{
    if (p->extensions[kind] == NULL && type_of(p, kind) != NULL)
        p->extensions[kind] = type_of(p, kind)->create(p->shard->extensions[kind].owner, p);
    return p->extensions[kind];
}

void extensions_open(struct partition *p)
{
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++) {
        const struct extension_type *type = type_of(p, kind);
        if (type != NULL && type->is_always_attached != NULL &&
            type->is_always_attached(p->spec.id.topic_id))
            create_if_missing(p, kind);
    }
}

static void resign_all(struct partition *p)
{
    dedup_resign(p);
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++) {
        if (!is_leading(p, kind)) continue;
        p->extensions_leading &= (uint8_t)~(1u << kind);
        type_of(p, kind)->resign(p->extensions[kind]);
    }
}

static void destroy(struct partition *p, size_t kind)
{
    type_of(p, kind)->destroy(p->extensions[kind]);
    p->extensions[kind] = NULL;
}

void extensions_close(struct partition *p)
{
    resign_all(p);
    offset_set_close(&p->cleaning.erased); /* a snapshot brings other segments */
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++)
        if (p->extensions[kind] != NULL && type_of(p, kind)->section != SECTION_TRAILER)
            destroy(p, kind);
}

void extensions_free(struct partition *p)
{
    resign_all(p);
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++)
        if (p->extensions[kind] != NULL) destroy(p, kind);
}

/* ---- leadership ---- */

static bool may_lead(const struct partition *p)
{
    return p->is_serving && !p->is_ended && p->replica != NULL;
}

static void lead_if_due(struct partition *p, size_t kind)
{
    if (p->extensions[kind] == NULL || is_leading(p, kind) || !may_lead(p)) return;
    if (type_of(p, kind)->lead == NULL) return;
    p->extensions_leading |= (uint8_t)(1u << kind);
    type_of(p, kind)->lead(p->extensions[kind]);
}

void extensions_follow_role(struct partition *p)
{
    if (!may_lead(p)) resign_all(p);
    /* The share extension reports dead letters that are about to expire. */
    if (may_lead(p) && p->spec.config.is_dead_letter_topic) create_if_missing(p, EXTENSION_SHARE);
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++) lead_if_due(p, kind);
}

void *partition_extension_attach(struct partition *p, enum extension_kind kind)
{
    ASSERT(!p->is_freed);
    void *state = create_if_missing(p, kind);
    ASSERT(state != NULL);
    lead_if_due(p, kind);
    return state;
}

bool partition_hand_over(struct partition *p, enum handover_step step)
{
    return !is_leading(p, EXTENSION_SHARE) ||
           type_of(p, EXTENSION_SHARE)->hand_over(p->extensions[EXTENSION_SHARE], step);
}

void extensions_applied(struct partition *p)
{
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++) {
        lead_if_due(p, kind);
        if (is_leading(p, kind) && type_of(p, kind)->applied != NULL)
            type_of(p, kind)->applied(p->extensions[kind]);
    }
}

enum status extensions_admit(struct partition *p, struct partition_append *a)
{
    enum status s = STATUS_OK;
    for (size_t kind = 0; kind < EXTENSION_KINDS && s == STATUS_OK; kind++) {
        if (p->extensions[kind] == NULL || type_of(p, kind)->admit == NULL) continue;
        lead_if_due(p, kind);
        s = internal_require_level_2(p); /* the state file must have room for what it causes */
        if (s == STATUS_OK) s = type_of(p, kind)->admit(p->extensions[kind], a, &a->view);
    }
    return s;
}

enum status partition_propose(struct partition *p, enum extension_kind kind, struct slice payload,
                              struct proposal *proposal)
{
    if (!may_lead(p)) return STATUS_NOT_LEADER;
    enum status s = internal_require_level_2(p);
    if (s != STATUS_OK) return s;
    enum entry_type type = type_of(p, kind)->entry_type;
    struct buf *batch = internal_batch_new(p->shard->account, (enum internal_type)type, payload,
                                           env_wall_ms(p->shard->env));
    *proposal =
        (struct proposal){ .type = type, .piece = { batch, buf_slice(batch) }, .cb = proposal->cb };
    s = replica_propose(p->replica, proposal);
    buf_unref(batch);
    return s;
}

enum status partition_propose_control(struct partition *p, struct buf *take_batch)
{
    struct proposal proposal = { .type = ENTRY_BATCH,
                                 .piece = { take_batch, buf_slice(take_batch) },
                                 .count = 1 };
    enum status s = may_lead(p) ? STATUS_OK : STATUS_NOT_LEADER;
    if (s == STATUS_OK && partition_check_writable(p) != STATUS_OK) s = STATUS_DENIED;
    if (s == STATUS_OK) s = replica_propose(p->replica, &proposal);
    proposal_forget(&proposal);
    buf_unref(take_batch);
    return s;
}

enum import_verdict partition_import_check(struct partition *p, const struct record_batch *b,
                                           uint64_t read_ms)
{
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++)
        if (p->extensions[kind] != NULL && type_of(p, kind)->check_import != NULL)
            return is_leading(p, kind)
                       ? type_of(p, kind)->check_import(p->extensions[kind], b, read_ms)
                       : IMPORT_BUSY;
    return record_batch_is_marker(b) && b->producer_id < 0 ? IMPORT_OMIT : IMPORT_APPEND;
}

/* ---- the log ---- */

static enum status apply_own_entry(struct partition *p, const struct entry *e,
                                   const struct internal_batch *b)
{
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++) {
        const struct extension_type *type = type_of(p, kind);
        if (type != NULL && type->apply_entry != NULL && type->entry_type == e->type)
            return type->apply_entry(create_if_missing(p, kind), b, e->index);
    }
    return STATUS_UNSUPPORTED_VERSION;
}

enum status extensions_apply_entry(struct partition *p, const struct entry *e,
                                   const struct internal_batch *b)
{
    bool was_importing = extensions_are_importing(p);
    enum status s = apply_own_entry(p, e, b);
    if (!was_importing || extensions_are_importing(p)) return s;
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++)
        if (p->extensions[kind] != NULL && type_of(p, kind)->apply_import_end != NULL)
            type_of(p, kind)->apply_import_end(p->extensions[kind], b->timestamp_ms);
    return s;
}

enum status extensions_apply_batch(struct partition *p, const struct record_batch *b)
{
    enum status s = STATUS_OK;
    for (size_t kind = 0; kind < EXTENSION_KINDS && s == STATUS_OK; kind++)
        if (p->extensions[kind] != NULL && type_of(p, kind)->apply_batch != NULL)
            s = type_of(p, kind)->apply_batch(p->extensions[kind], b);
    return s;
}

void extensions_apply_log_start(struct partition *p)
{
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++)
        if (p->extensions[kind] != NULL && type_of(p, kind)->apply_log_start != NULL)
            type_of(p, kind)->apply_log_start(p->extensions[kind], p->log_start_offset);
}

uint64_t extensions_first_needed_offset(const struct partition *p)
{
    uint64_t first = UINT64_MAX;
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++) {
        if (p->extensions[kind] == NULL || type_of(p, kind)->first_needed_offset == NULL) continue;
        uint64_t offset = type_of(p, kind)->first_needed_offset(p->extensions[kind]);
        if (offset < first) first = offset;
    }
    return first;
}

void partition_queue_add_pinned(const struct partition *p, struct offset_set *out)
{
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++)
        if (p->extensions[kind] != NULL && type_of(p, kind)->add_needed_offsets != NULL)
            type_of(p, kind)->add_needed_offsets(p->extensions[kind], out);
}

uint64_t extensions_count_needed_offsets(const struct partition *p, uint64_t from, uint64_t end)
{
    uint64_t count = 0;
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++)
        if (p->extensions[kind] != NULL && type_of(p, kind)->count_needed_offsets != NULL)
            count += type_of(p, kind)->count_needed_offsets(p->extensions[kind], from, end);
    return count;
}

bool extensions_are_importing(const struct partition *p)
{
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++)
        if (p->extensions[kind] != NULL && type_of(p, kind)->is_importing != NULL &&
            type_of(p, kind)->is_importing(p->extensions[kind]))
            return true;
    return false;
}

enum status partition_check_writable(const struct partition *p)
{
    enum status s = STATUS_OK;
    for (size_t kind = 0; kind < EXTENSION_KINDS && s == STATUS_OK; kind++)
        if (type_of(p, kind) != NULL && type_of(p, kind)->check_writable != NULL)
            s = type_of(p, kind)->check_writable(p->shard->extensions[kind].owner, p);
    return s;
}

bool extensions_replace_retention(const struct partition *p)
{
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++)
        if (p->extensions[kind] != NULL && type_of(p, kind)->replaces_retention) return true;
    return false;
}

/* ---- the state file ---- */

size_t extension_of_trailer(const struct partition *p)
{
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++)
        if (p->extensions[kind] != NULL && type_of(p, kind)->section == SECTION_TRAILER)
            return kind;
    return EXTENSION_KINDS;
}

struct buf *extension_save(const struct partition *p, enum extension_kind kind)
{
    const struct extension_type *type = type_of(p, kind);
    const void *state = p->extensions[kind];
    if (state == NULL) return NULL;
    return type->freeze != NULL ? type->save_frozen(type->freeze(state)) : type->save(state);
}

enum status extension_load(struct partition *p, enum section_tag section, struct slice bytes)
{
    for (size_t kind = 0; kind < EXTENSION_KINDS; kind++) {
        const struct extension_type *type = type_of(p, kind);
        if (type != NULL && type->section == section)
            return type->load(create_if_missing(p, kind), bytes);
    }
    return STATUS_UNSUPPORTED_VERSION;
}

/* ---- forwarding ---- */

enum forward_wait partition_forward_wait(const struct partition *p)
{
    return p->forward_wait;
}

void partition_set_forward_wait(struct partition *p, enum forward_wait wait)
{
    if (p->forward_wait == wait) return;
    p->forward_wait = wait;
    /* The loss of leadership is reported anyway, and the replica may be gone by then. */
    if (is_leading(p, EXTENSION_FORWARD)) replica_mark_active(p->replica);
}
