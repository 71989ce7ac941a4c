/* One round of fetches for the partitions that are being compared, in both clusters at once.
 *
 * A broker returns no records and no error both while it reads from its bucket, and where its log ends
 * with offsets that compaction has emptied. Such a gap is believed only if all of these hold:
 *
 * 1. ListOffsets says that the offsets are on the broker's own disk, if the topic is tiered.
 * 2. ListOffsets names no record there.
 * 3. The other cluster has none there either, unless the topic is compacted.
 * 4. Several responses in a row are empty, although they have room and no quota applies.
 *
 * Otherwise the partition waits, and is reported as not compared when it has stalled for too long. */
#include <inttypes.h>

#include "controller/cli/commands/mirror/partition_fetch.h"
#include "controller/cli/commands/mirror/records_check.h"
#include "proto/kafka_error.h"

enum {
    PAUSE_MS = 200,
    PARTITION_BYTES_MIN = LIMIT_BATCH_BYTES_DEFAULT,
    PARTITION_BYTES_MAX = 4 << 20,
    EMPTY_RESPONSES_AT_GAP = 5,
};

/* A part of the window, in its order. */
struct subset {
    struct partition_check *at[RECORDS_WINDOW];
    size_t n;
};

static void list_offsets(struct remote *r, enum offset_kind kind, const struct subset *s,
                         struct partition_offset out[RECORDS_WINDOW])
{
    for (size_t i = 0; i < s->n; i++)
        out[i] = (struct partition_offset){ .topic = s->at[i]->topic->name,
                                            .partition = s->at[i]->partition };
    if (s->n > 0) inventory_offsets(r, kind, out, s->n);
}

static void follow_starts(struct records_check *c)
{
    struct partition_offset starts[SIDES][RECORDS_WINDOW];
    struct subset moved = { .n = 0 };
    for (size_t i = 0; i < c->window_n; i++)
        if (c->window[i]->is_out_of_range) moved.at[moved.n++] = c->window[i];
    list_offsets(c->v->remotes[SIDE_LOCAL], OFFSET_START, &moved, starts[SIDE_LOCAL]);
    list_offsets(c->v->remotes[SIDE_SOURCE], OFFSET_START, &moved, starts[SIDE_SOURCE]);
    for (size_t i = 0; i < moved.n; i++) {
        int64_t start[SIDES] = { starts[SIDE_SOURCE][i].offset, starts[SIDE_LOCAL][i].offset };
        if (moved.at[i]->promoted_at >= 0 && start[SIDE_LOCAL] > start[SIDE_SOURCE])
            start[SIDE_SOURCE] = start[SIDE_LOCAL];
        comparison_set_starts(moved.at[i]->comparison, start);
        moved.at[i]->is_out_of_range = false;
    }
}

/* ---- empty responses ---- */

/* NULL if the offsets from `offset` on may be a gap. */
static const char *why_no_gap(const struct partition_check *p, enum side side, int64_t offset,
                              const struct partition_offset *local_start,
                              const struct partition_offset *newest)
{
    if (p->may_be_tiered[side] && (local_start->offset < 0 || offset < local_start->offset))
        return "its reads from its bucket may be slow or failing";
    if (newest->error_code != 0) return "it does not say whether it has any";
    if (newest->offset >= offset) return "ListOffsets says that it has some";
    if (!p->is_compacted && !p->may_discard[side] && comparison_has_records(p->comparison, !side))
        return "the other cluster has some";
    return NULL;
}

static void explain_silences(struct records_check *c, enum side side)
{
    struct partition_offset local_starts[RECORDS_WINDOW], newest[RECORDS_WINDOW];
    struct remote *r = c->v->remotes[side];
    struct subset silent = { .n = 0 };
    for (size_t i = 0; i < c->window_n; i++)
        if (c->window[i]->silence[side].needs_explanation) silent.at[silent.n++] = c->window[i];
    list_offsets(r, OFFSET_LOCAL_START, &silent, local_starts);
    list_offsets(r, OFFSET_NEWEST_RECORD, &silent, newest);
    for (size_t i = 0; i < silent.n; i++) {
        struct partition_check *p = silent.at[i];
        struct silence *s = &p->silence[side];
        int64_t offset;
        s->needs_explanation = false;
        if (!comparison_wants(p->comparison, side, &offset)) continue;
        const char *why = why_no_gap(p, side, offset, &local_starts[i], &newest[i]);
        if (why != NULL) {
            *s = (struct silence){ .kind = SILENCE_HIDES_RECORDS };
            p->last_error = arena_printf(&c->v->arena,
                                         "%s keeps returning no records at offset %" PRId64 "; %s",
                                         r->name, offset, why);
        } else if (++s->responses < EMPTY_RESPONSES_AT_GAP) {
            s->kind = SILENCE_MAY_BE_GAP;
            p->progress_ms = now_of(c);
        } else {
            *s = (struct silence){ .kind = SILENCE_UNEXPLAINED };
            comparison_feed_end(p->comparison, side);
        }
    }
}

/* ---- the round ---- */

static int32_t wait_ms_of(const struct records_check *c, const struct partition_check *p,
                          enum side side)
{
    bool is_slow = p->silence[side].kind == SILENCE_HIDES_RECORDS ||
                   (p->silence[side].kind == SILENCE_UNEXPLAINED && p->may_be_tiered[side]);
    if (!is_slow || !comparison_expects_records(p->comparison, side)) return FETCH_WAIT_SHORT_MS;
    return c->stall_ms_max < FETCH_WAIT_REMOTE_MS ? (int32_t)c->stall_ms_max : FETCH_WAIT_REMOTE_MS;
}

/* The partitions take turns at being the first, which alone gets a large batch or a remote read. */
static size_t plan_fetches(struct records_check *c, enum side side, struct partition_fetch *out)
{
    size_t n = 0;
    for (size_t i = 0; i < c->window_n; i++) {
        struct partition_check *p = c->window[(c->rounds + i) % c->window_n];
        int64_t offset;
        if (comparison_wants(p->comparison, side, &offset))
            out[n++] = (struct partition_fetch){ p->topic->name, p->partition, offset,
                                                 wait_ms_of(c, p, side), .owner = p };
    }
    return n;
}

enum outcome { OUTCOME_PROGRESS = 1, OUTCOME_NOTHING = 2, OUTCOME_ERROR = 4 };

static enum outcome take_fetch(struct records_check *c, enum side side,
                               const struct partition_fetch *f)
{
    struct partition_check *p = f->owner;
    struct err err;
    int64_t offset;
    /* The other side's response may have begun another pass. */
    if (!comparison_wants(p->comparison, side, &offset) || offset != f->offset)
        return OUTCOME_PROGRESS;
    if (f->is_crowded_out && (f->result == NULL || f->result->error_code == 0))
        p->progress_ms = now_of(c);
    if (f->result == NULL) {
        p->last_error = arena_printf(&c->v->arena, "%s", f->failure);
        return f->is_crowded_out ? OUTCOME_NOTHING : OUTCOME_ERROR;
    }
    if (f->result->error_code != 0) {
        remote_explain(c->v->remotes[side], f->result->error_code, SLICE_NULL, &err);
        p->last_error = arena_printf(&c->v->arena, "%s", err.text);
        if (f->result->error_code == KAFKA_OFFSET_OUT_OF_RANGE)
            p->is_out_of_range = true;
        else if (!failure_is_passing(f->result->error_code))
            partition_check_fail(c, p, err.text);
        return OUTCOME_ERROR;
    }
    if (comparison_feed(p->comparison, side, f->result)) {
        p->progress_ms = now_of(c);
        p->silence[side] = (struct silence){ .kind = SILENCE_UNEXPLAINED };
        return OUTCOME_PROGRESS;
    }
    p->silence[side].needs_explanation = !f->is_crowded_out &&
                                         records_size_bytes(&f->result->records) == 0 &&
                                         f->result->last_stable_offset > offset;
    return OUTCOME_NOTHING;
}

static int32_t partition_bytes(size_t partitions)
{
    size_t share = FETCH_ROUND_BYTES / partitions;
    if (share > PARTITION_BYTES_MAX) return PARTITION_BYTES_MAX;
    return share < PARTITION_BYTES_MIN ? PARTITION_BYTES_MIN : (int32_t)share;
}

void records_check_fetch(struct records_check *c)
{
    struct partition_fetch fetches[SIDES][RECORDS_WINDOW];
    struct fetch_round *rounds[SIDES];
    unsigned outcomes[SIDES] = { 0, 0 };
    size_t n[SIDES];
    int32_t bytes = partition_bytes(c->window_n);
    struct arena arena;
    struct err ignored;
    arena_init(&arena, SIZE_MAX / 2);
    for (enum side side = 0; side < SIDES; side++) {
        n[side] = plan_fetches(c, side, fetches[side]);
        rounds[side] =
            fetch_round_start(c->v->remotes[side], fetches[side], n[side], bytes, &arena);
    }
    for (enum side side = 0; side < SIDES; side++) fetch_round_wait(rounds[side]);
    for (enum side side = 0; side < SIDES; side++)
        for (size_t i = 0; i < n[side]; i++)
            outcomes[side] |= take_fetch(c, side, &fetches[side][i]);
    arena_close(&arena);
    c->rounds++;
    for (enum side side = 0; side < SIDES; side++) explain_silences(c, side);
    follow_starts(c);
    unsigned both = outcomes[SIDE_SOURCE] | outcomes[SIDE_LOCAL];
    if (both == OUTCOME_NOTHING || (both & OUTCOME_ERROR) != 0)
        loop_pause(&c->v->cli->loop, PAUSE_MS);
    for (enum side side = 0; side < SIDES; side++)
        if ((outcomes[side] & OUTCOME_ERROR) != 0) remote_refresh(c->v->remotes[side], &ignored);
}
