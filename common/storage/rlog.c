#include "common/base/array.h"
#include "common/storage/rlog_inside.h"

#include <stdio.h>
#include <stdlib.h>

#include "proto/internal_batch.h"
#include "proto/record_batch.h"

/* ---- making ---- */

struct rlog *rlog_new(const struct rlog_open *op)
{
    struct rlog *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->shard = op->shard;
    l->env = op->shard->env;
    l->options = op->options;
    l->events = op->events;
    l->owner = op->owner;
    l->folder = strdup(op->folder);
    ASSERT(l->folder != NULL);
    list_init(&l->checkpoints);
    list_init(&l->reads);
    return l;
}

static bool drop_one(struct tail_member *m);
static void check_state(const struct rlog *l);

void rlog_begin(struct rlog *l)
{
    tail_member_init(&l->tail_member, drop_one);
    rlog_write_init(l);
    rlog_journal_begin(l);
    rlog_files_begin(l);
    rlog_count_size(l);
    rlog_tail_changed(l);
    rlog_check(l);
    rlog_dirty(l);
}

static void segments_free(struct segment **at, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        at[i]->pins = 0;
        segment_free(at[i]);
    }
    free(at);
}

void rlog_free(struct rlog *l)
{
    env_defer_cancel(&l->turn);
    env_timer_stop(l->env, &l->index_timer);
    rlog_journal_close(l);
    rlog_write_close(l);
    rlog_cut_close(l);
    rlog_seal_close(l);
    rlog_compact_close(l);
    rlog_checkpoint_close(l);
    rlog_reads_close(l);
    if (l->tail_member.drop != NULL) tail_member_close(&l->tail_member);
    tail_close(&l->tail);
    segments_free(l->compacted, l->compacted_n);
    segments_free(l->segments, l->segments_n);
    segments_free(l->doomed, l->doomed_n);
    segments_free(l->dropped, l->dropped_n);
    replica_meta_close(&l->meta);
    rlog_files_close(l);
    free(l->problem);
    free(l->folder);
    free(l);
}

void rlog_dispose(struct rlog *l)
{
    if (l != NULL) rlog_free(l);
}

/* ---- the turn ---- */

static void rlog_turn(struct env_deferred *d)
{
    struct rlog *l = CONTAINER_OF(d, struct rlog, turn);
    rlog_files_next(l);
    rlog_cut_next(l);
    rlog_write_next(l);
    rlog_checkpoint_next(l);
    rlog_seal_next(l);
    rlog_trim_next(l);
    check_state(l);
    rlog_close_next(l); /* starts what ends in free */
    rlog_files_used(l);
}

void rlog_dirty(struct rlog *l)
{
    env_defer(l->env, &l->turn, rlog_turn);
}

/* ---- segments ---- */

void segments_push(struct segment ***at, size_t *n, size_t *capacity, struct segment *take)
{
    ARRAY_GROW(*at, *capacity, *n + 1);
    (*at)[(*n)++] = take;
}

void rlog_segment_push(struct rlog *l, struct segment *take)
{
    segments_push(&l->segments, &l->segments_n, &l->segments_capacity, take);
}

struct segment *rlog_segment_at(const struct rlog *l, uint64_t index)
{
    size_t low = 0, high = l->segments_n; /* segments below low begin at or before index */
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (segment_first(l->segments[middle]) <= index)
            low = middle + 1;
        else
            high = middle;
    }
    return low == 0 ? NULL : l->segments[low - 1];
}

struct segment_view rlog_view(const struct rlog *l, const struct segment *s)
{
    struct segment_view v = { .env = l->env, .head = s->head, .generation = s->generation };
    snprintf(v.folder, sizeof v.folder, "%s", l->folder);
    return v;
}

/* ---- facts ---- */

void rlog_facts(const struct rlog *l, struct rlog_facts *out)
{
    const struct segment *first = l->compacted_n > 0 ? l->compacted[0] : l->segments[0];
    *out = (struct rlog_facts){
        .id = l->meta.id,
        .base_index = l->meta.base_index,
        .base_term = l->meta.base_term,
        .last_index = l->last_index,
        .last_term = l->last_term,
        .durable_index = l->durable_index,
        .offset_end = l->offset_end,
        .offset_base = first->head.base_offset,
        .offset_at_base = l->segments[0]->head.base_offset,
        .first_number = segment_first(first),
        .clean_offset = l->clean_offset,
        .size_bytes = l->size_bytes,
        .checkpoint = l->meta.checkpoint,
    };
}

uint64_t rlog_last_index(const struct rlog *l)
{
    return l->last_index;
}

uint64_t rlog_offset_end(const struct rlog *l)
{
    return l->offset_end;
}

uint64_t rlog_durable_index(const struct rlog *l)
{
    return l->durable_index;
}

void rlog_count_size(struct rlog *l)
{
    l->size_bytes = 0;
    for (size_t i = 0; i < l->compacted_n; i++) l->size_bytes += l->compacted[i]->size_bytes;
    for (size_t i = 0; i < l->segments_n; i++) l->size_bytes += l->segments[i]->size_bytes;
}

bool rlog_has(const struct rlog *l, uint64_t index)
{
    const struct segment *s = rlog_segment_from(l, index);
    return index >= segment_first(s) && index < segment_end(s);
}

uint32_t rlog_term(const struct rlog *l, uint64_t index)
{
    if (index < l->meta.base_index || index > l->last_index) return 0;
    return index == l->meta.base_index ? l->meta.base_term : annals_term(&l->meta.annals, index);
}

size_t rlog_term_runs(const struct rlog *l, const struct rlog_term_run **runs)
{
    *runs = l->meta.annals.runs;
    return l->meta.annals.runs_n;
}

size_t rlog_configurations(const struct rlog *l, const struct rlog_configuration **out)
{
    *out = l->meta.annals.configurations;
    return l->meta.annals.configurations_n;
}

static struct rlog_segment_facts facts_of(const struct segment *s)
{
    bool is_untimed = s->timestamp_max_ms < 0 && s->untimed_append_ms > 0;
    return (struct rlog_segment_facts){
        .first_index = segment_first(s),
        .last_index = segment_end(s) - 1,
        .is_compacted = s->generation > 0,
        .offset_base = s->head.base_offset,
        .offset_end = s->offset_end,
        .size_bytes = s->size_bytes,
        .barrier_bytes = s->barrier_bytes,
        .state_bytes = s->state_bytes,
        .timestamp_max_ms = is_untimed ? s->untimed_append_ms : s->timestamp_max_ms,
        .timestamp_first_ms = s->timestamp_first_ms,
        .delete_horizon_ms = s->delete_horizon_ms,
    };
}

size_t rlog_segments(const struct rlog *l, struct rlog_segment_facts *out, size_t max)
{
    size_t n = 0;
    for (size_t i = 0; i < l->compacted_n && n < max; i++) out[n++] = facts_of(l->compacted[i]);
    for (size_t i = 0; i < l->segments_n && n < max; i++) out[n++] = facts_of(l->segments[i]);
    return n;
}

struct rlog_segment_facts rlog_active_segment(const struct rlog *l)
{
    return facts_of(rlog_segment_last(l));
}

struct rlog_segment_facts *rlog_all_segments(const struct rlog *l, size_t *n)
{
    struct rlog_segment_facts *out = calloc(l->compacted_n + l->segments_n, sizeof *out);
    ASSERT(out != NULL);
    *n = rlog_segments(l, out, l->compacted_n + l->segments_n);
    return out;
}

const char *rlog_state_name(const struct rlog *l)
{
    return l->meta.state.name;
}

void rlog_set_options(struct rlog *l, struct rlog_options options)
{
    l->options = options;
}

/* ---- writing, in memory ---- */

/* Our bug, never the peer's: what stands in the bytes is what raft was told. */
static void check_stamped(const struct entry *e)
{
    struct record_batch b;
    struct entry said;
    ASSERT(record_batch_view(e->piece.slice, &b) == STATUS_OK);
    ASSERT(b.bytes.n == e->piece.slice.n);
    ASSERT(entry_of_batch(&b, e->index, &said) == STATUS_OK);
    ASSERT(said.term == e->term);
    ASSERT(said.offset == e->offset);
    ASSERT(said.type == e->type);
    ASSERT(said.count == e->count);
    ASSERT(said.length_bytes == e->length_bytes);
    ASSERT(said.timestamp_max_ms == e->timestamp_max_ms);
    ASSERT(said.batch_crc == e->batch_crc);
}

static struct slice configuration_of(struct slice batch)
{
    struct internal_batch internal;
    ASSERT(internal_batch_parse(batch, &internal) == STATUS_OK);
    ASSERT(internal.type == INTERNAL_CONFIGURATION);
    return internal.payload;
}

void rlog_append(struct rlog *l, const struct entry *e)
{
    ASSERT(l->closing == NULL);
    ASSERT(e->index == l->last_index + 1);
    ASSERT(e->offset == l->offset_end);
    ASSERT(e->term >= l->last_term);
    check_stamped(e);

    rlog_roll_if_full(l, e->length_bytes);
    struct segment *s = rlog_segment_last(l);
    tail_push(&l->tail, e, (uint32_t)s->size_bytes);
    if (e->piece.buf->account != l->shard->account) l->peers_account = e->piece.buf->account;
    segment_add(s, e);
    if (e->count > 0 && e->timestamp_max_ms < 0) s->untimed_append_ms = env_wall_ms(l->env);
    l->size_bytes += e->length_bytes;
    annals_add_entry(&l->meta.annals, e->index, e->offset, e->term);
    if (e->type == ENTRY_CONFIGURATION)
        annals_add_configuration(&l->meta.annals, e->index, configuration_of(e->piece.slice));
    l->last_index = e->index;
    l->last_term = e->term;
    l->offset_end = entry_offset_end(e);
    rlog_journal_time_append(l);
    rlog_roll_if_full(l, 0);
    rlog_tail_changed(l);
    rlog_dirty(l);
}

const char *rlog_problem(const struct rlog *l)
{
    return l->problem;
}

void rlog_stop_writing(struct rlog *l, uint64_t first, enum status why)
{
    struct err cause;
    if (l->is_full) return;
    l->is_full = true;
    env_failure_explain(l->env, why, l->folder, &cause);
    if (why != STATUS_DISK_FULL) l->problem = strdup(cause.text);
    TRACE_WARN(l->env->trace, "log stopped writing directory=%s index=%llu error=\"%s\"", l->folder,
               (unsigned long long)first, cause.text);
    rlog_dirty(l);
    if (l->closing == NULL) l->events->on_disk_full(l->owner, first);
}

/* ---- the tail in memory ---- */

uint64_t rlog_unwritten_bytes(const struct rlog *l)
{
    const struct tail_slot *first = tail_at(&l->tail, l->durable_index + 1);
    uint64_t bytes = 0;
    if (first == NULL) return 0;
    for (size_t i = l->segments_n; i > 0 && segment_end(l->segments[i - 1]) > first->entry.index;
         i--)
        bytes += l->segments[i - 1]->size_bytes;
    return bytes - first->position;
}

/* A large entry keeps the frame that it came in. With their memory full of such, connections to peers are not
 * read, and the commit that would release them never comes. */
static bool crowds_out_peers(const struct rlog *l)
{
    const struct account *a = l->peers_account;
    return a != NULL && a->used_bytes > a->limit_bytes / 2;
}

static bool can_drop(const struct rlog *l)
{
    uint64_t index = l->tail.first_index;
    return l->tail.n > 0 && index <= l->indexed_index &&
           (index <= l->released_index || crowds_out_peers(l));
}

static bool drop_one(struct tail_member *m)
{
    struct rlog *l = CONTAINER_OF(m, struct rlog, tail_member);
    if (!can_drop(l)) return false;
    tail_drop_first(&l->tail);
    return true;
}

/* Something was appended, released, indexed or cut. */
void rlog_tail_changed(struct rlog *l)
{
    struct tail_budget *budget = l->shard->tail;
    while (can_drop(l) && (budget == NULL || l->tail.piece_first > l->tail.first_index))
        tail_drop_first(&l->tail);
    if (budget == NULL) return;
    if (can_drop(l)) tail_budget_offer(budget, &l->tail_member);
    tail_budget_enforce(budget);
    if (!tail_budget_is_exceeded(budget) || l->indexed_index >= l->durable_index) return;
    l->index_pressed = true;
    rlog_dirty(l);
}

void rlog_release_to(struct rlog *l, uint64_t index)
{
    if (index > l->last_index) index = l->last_index;
    if (index <= l->released_index) return;
    l->released_index = index;
    rlog_tail_changed(l);
}

enum status rlog_entry(struct rlog *l, uint64_t index, struct entry *out)
{
    if (index <= l->meta.base_index || index > l->last_index) return STATUS_OUT_OF_RANGE;
    if (index < l->tail.piece_first) return STATUS_BUSY;
    *out = tail_at(&l->tail, index)->entry;
    return STATUS_OK;
}

/* ---- what always holds ---- */

static void check_neighbours(const struct segment *before, const struct segment *s)
{
    ASSERT(segment_first(s) == segment_end(before));
    ASSERT(s->head.base_offset == before->offset_end);
    ASSERT(before->n > 0);
}

static void check_ends(const struct rlog *l)
{
    ASSERT(l->segments_n > 0);
    ASSERT(segment_first(l->segments[0]) == l->meta.base_index + 1);
    ASSERT(segment_end(rlog_segment_last(l)) == l->last_index + 1);
    ASSERT(rlog_segment_last(l)->offset_end == l->offset_end);
}

/* What a turn can afford: not the segments one by one. */
static void check_state(const struct rlog *l)
{
    check_ends(l);
    ASSERT(l->last_index >= l->durable_index);
    ASSERT(l->durable_index >= l->stored_index);
    ASSERT(l->stored_index >= l->indexed_index);
    ASSERT(l->indexed_index >= l->sealed_index);
    ASSERT(l->handed_index >= l->durable_index);
    ASSERT(l->last_index >= l->released_index);
    ASSERT(l->meta.checkpoint.index >= l->meta.base_index);
    ASSERT(l->stored_index >= l->meta.checkpoint.index);
    ASSERT(tail_end(&l->tail) == l->last_index + 1);
    ASSERT(l->tail.first_index <= l->indexed_index + 1); /* what is on disk only has its record */
    ASSERT(l->tail.piece_first <= l->stored_index + 1);  /* what is not stored has its bytes */
    ASSERT(rlog_term(l, l->last_index) == l->last_term);
    ASSERT(l->writing != NULL || l->cut_index != 0 || l->data == DATA_CUT || l->data == DATA_CLOSE);
}

/* Numbers rise and stay below the raft log; offsets go on without a gap. */
static uint64_t check_compacted(const struct rlog *l)
{
    uint64_t size_bytes = 0;
    for (size_t i = 0; i < l->compacted_n; i++) {
        const struct segment *s = l->compacted[i];
        const struct segment *next = i + 1 < l->compacted_n ? l->compacted[i + 1] : l->segments[0];
        ASSERT(s->generation > 0 && s->n > 0 && !s->is_dropped);
        ASSERT(segment_end(s) <= segment_first(next));
        ASSERT(s->offset_end == next->head.base_offset);
        size_bytes += s->size_bytes;
    }
    return size_bytes;
}

void rlog_check(const struct rlog *l)
{
    uint64_t size_bytes = check_compacted(l) + l->segments[0]->size_bytes;
    check_state(l);
    for (size_t i = 1; i < l->segments_n; i++) {
        check_neighbours(l->segments[i - 1], l->segments[i]);
        size_bytes += l->segments[i]->size_bytes;
    }
    ASSERT(size_bytes == l->size_bytes);
    for (uint64_t i = l->tail.first_index; i < tail_end(&l->tail); i++)
        ASSERT(tail_at(&l->tail, i)->entry.term == rlog_term(l, i));
}
