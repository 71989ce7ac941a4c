/* Looks into every broker every few milliseconds, and checks the invariants of the replicated share
 * state: Q4 for committed delivery counts, Q9, Q11 and Q13. It also checks N1. */
#include <inttypes.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/partition/partition_queue.h"
#include "common/base/crc32c.h"
#include "tests/sim/cluster/share_workload_private.h"

/* A job and its share of a batch header have at least 20 bytes. The rest is room for the last batch. */
enum { LOOK_MS = 20, BACKLOG_JOBS_MAX = SHARE_BACKLOG_BYTES / 16 };

/* The checksum of the state that a partition had at a Raft index. */
struct seen_state {
    uint64_t key[2];
    uint32_t checksum;
    UT_hash_handle hh;
};

struct share_inspector {
    struct share_workload *w;
    struct env_timer timer;
    struct seen_state *states;
};

static void note_clock(struct share_workload *w, struct env *broker_env)
{
    w->clocks_differ |= env_wall_ms(broker_env) != env_wall_ms(w->client->env);
}

struct share_view share_view_of(struct share_queue *q, int broker)
{
    struct share_workload *w = q->workload;
    const struct broker *b = flotilla_broker(w->f, broker);
    struct share_view view = { 0 };
    if (b == NULL) return view;
    note_clock(w, b->env);
    const struct partition *p = catalog_find(b->catalog, q->topic_id, 0, CATALOG_ANY_RAFT_GROUP);
    if (p == NULL || partition_replica(p) == NULL) return view;
    const struct share_partition *sp = partition_extension(p, EXTENSION_SHARE);
    struct partition_facts facts;
    partition_facts(p, &facts);
    view.partition = p;
    view.incarnation = 1 + sim_process_incarnation(flotilla_process(w->f, BROKER(broker)));
    view.term = facts.term;
    view.state = sp != NULL ? share_state_find(&sp->state, slice_of_text(q->group)) : NULL;
    share_reset_observe(q, &view);
    return view;
}

/* Q9 */
static void check_equal_state(struct share_inspector *in, const struct share_queue *q,
                              const struct partition *p, const struct replica_facts *facts)
{
    const struct share_partition *sp = partition_extension(p, EXTENSION_SHARE);
    struct seen_state now = { .key = { facts->id.raft_group, facts->applied_index } }, *before;
    if (sp != NULL && sp->state.groups != NULL) {
        struct buf *bytes = share_state_save(&sp->state);
        now.checksum = crc32c(0, bytes->bytes, bytes->size_bytes);
        buf_unref(bytes);
    }
    HASH_FIND(hh, in->states, now.key, sizeof now.key, before);
    if (before == NULL) {
        before = malloc(sizeof *before);
        ASSERT(before != NULL);
        *before = now;
        HASH_ADD(hh, in->states, key, sizeof before->key, before);
    }
    if (before->checksum != now.checksum)
        SHARE_FAIL(in->w, "Q9: the share states of %s differ at index %" PRIu64, q->topic,
                   facts->applied_index);
}

static void check_count(struct share_queue *q, int64_t offset, const struct share_range *range,
                        uint64_t index)
{
    struct share_fate *fate = share_fate_of(q, offset);
    int limit = SHARE_DELIVERY_LIMIT - !share_outcome_is_archiving(range->outcome);
    bool has_fallen = index >= fate->committed_index && !fate->may_be_replayed &&
                      range->delivery_count < fate->committed_count;
    if (range->delivery_count > limit || has_fallen)
        SHARE_FAIL(q->workload,
                   "Q4: the committed delivery count is %d after %d group=%s topic=%s "
                   "offset=%" PRId64,
                   range->delivery_count, fate->committed_count, q->group, q->topic, offset);
    if (index < fate->committed_index) return;
    fate->committed_count = range->delivery_count;
    fate->committed_index = index;
}

static void check_ranges(struct share_queue *q, const struct share_group_state *g, uint64_t index)
{
    int64_t unfinished = 0;
    for (size_t i = 0; i < g->ranges.n; i++) {
        const struct share_range *range = &g->ranges.at[i];
        unfinished += range->end_offset - range->first_offset;
        if (unfinished > SHARE_UNFINISHED_MAX)
            SHARE_FAIL(q->workload, "Q9: %s has too many unfinished records", q->group);
        for (int64_t offset = range->first_offset; offset < range->end_offset; offset++)
            check_count(q, offset, range, index);
    }
}

/* Q11. The leader finishes an expired record within one commit, so its counter is checked too. */
static void check_jobs_are_kept(const struct share_queue *q, const struct share_view *view)
{
    const struct share_group_state *g = view->state;
    const struct share_delivery *d = share_delivery_find(view->partition, g->group_id);
    const uint64_t *expired = d != NULL ? d->counters[SHARE_COUNT_EXPIRED] : NULL;
    int64_t unfinished = g->ranges.n > 0 ? g->ranges.at[0].first_offset : g->frontier;
    struct partition_facts facts;
    partition_facts(view->partition, &facts);
    if (unfinished < (int64_t)facts.log_start_offset || (expired != NULL && *expired > 0))
        SHARE_FAIL(q->workload,
                   "Q11: %s lost a record below offset %" PRIu64 " that %s had not finished",
                   q->topic, facts.log_start_offset, q->group);
}

/* Q11 for the records above the log start offset */
static void check_discarded(struct share_queue *q, const struct share_view *view)
{
    const struct offset_set *discarded = partition_discarded(view->partition);
    for (int64_t offset = q->log_start_offset; offset < (int64_t)offset_set_end(discarded);
         offset++) {
        if (!offset_set_has(discarded, (uint64_t)offset)) continue;
        if (offset >= view->state->frontier || share_group_range_at(view->state, offset) != NULL)
            SHARE_FAIL(q->workload,
                       "Q11: %s has discarded offset %" PRId64 ", which %s has not finished",
                       q->topic, offset, q->group);
        q->workload->tally.discarded += !share_fate_of(q, offset)->was_discarded;
        share_fate_of(q, offset)->was_discarded = true;
    }
}

/* N1. The leader is ahead of the replicated set by the transitions that it is writing. It may also
 * have passed offsets whose records are gone, and a reset can put those before it again. */
static void check_counts(const struct share_queue *q, const struct share_view *view)
{
    const struct share_group_state *g = view->state;
    const struct share_delivery *d = share_delivery_find(view->partition, g->group_id);
    if (d == NULL) return;
    int64_t unfinished = (int64_t)partition_high_watermark(view->partition) - g->frontier,
            failed = 0;
    for (size_t i = 0; i < g->ranges.n; i++) {
        const struct share_range *r = &g->ranges.at[i];
        unfinished += r->end_offset - r->first_offset;
        if (share_outcome_is_archiving(r->outcome)) failed += r->end_offset - r->first_offset;
    }
    struct share_counts c = share_counts_of(d);
    bool may_have_gaps =
        q->is_compacted || q->reset.offset >= 0 || q->log_start_offset > g->frontier;
    if (c.failed != failed || (c.unfinished < unfinished && !may_have_gaps) ||
        c.unfinished > unfinished + (int64_t)d->window.counts[SHARE_WRITING])
        SHARE_FAIL(q->workload,
                   "N1: %s counts %" PRId64 " unfinished and %" PRId64 " failed messages in %s, "
                   "but has %" PRId64 " and %" PRId64,
                   q->group, c.unfinished, c.failed, q->topic, unfinished, failed);
}

/* For Q3 */
static void note_finished(struct share_queue *q, const struct share_group_state *g)
{
    for (int64_t offset = q->finished_offset; offset < g->frontier; offset++) {
        if (share_group_range_at(g, offset) != NULL) continue;
        share_fate_of(q, offset)->was_finished_in_log |= offset >= q->log_start_offset;
        q->finished_offset += offset == q->finished_offset;
    }
}

static int64_t count_never_finished(struct share_queue *q, int64_t end_offset)
{
    int64_t n = 0;
    for (int64_t offset = q->finished_offset; offset < end_offset; offset++)
        n += offset >= q->log_start_offset && !share_fate_of(q, offset)->was_finished_in_log;
    return n;
}

/* Q13. A reset or a replay can enlarge the backlog, so it counts only the jobs that a group has never
 * finished. Q11 checks that a full queue drops nothing. */
static void check_size_limit(struct share_workload *w, int broker)
{
    const struct broker *b = flotilla_broker(w->f, broker);
    if (b == NULL) return;
    struct partition *p = catalog_find(b->catalog, w->queues->topic_id, 0, CATALOG_ANY_RAFT_GROUP);
    const struct share_partition *sp = p != NULL ? partition_extension(p, EXTENSION_SHARE) : NULL;
    if (sp == NULL || !share_partition_leads(sp)) return;
    int64_t end = (int64_t)partition_high_watermark(p);
    bool is_drained = forwarder_first_open_offset(p) == UINT64_MAX;
    for (struct share_queue *q = w->queues; q < w->queues + SHARE_QUEUES; q++) {
        const struct share_group_state *g = share_state_find(&sp->state, slice_of_text(q->group));
        if (!q->keeps_jobs) continue;
        int64_t unfinished = count_never_finished(q, end);
        if (unfinished > BACKLOG_JOBS_MAX)
            SHARE_FAIL(w, "Q13: %s has taken %" PRId64 " jobs that %s has not finished", q->topic,
                       unfinished, q->group);
        is_drained &= g != NULL && g->ranges.n == 0 && g->frontier == end;
    }
    if (!partition_queue_is_full(p)) return;
    if (is_drained) SHARE_FAIL(w, "Q13: a queue without unfinished jobs is full");
    w->tally.seen_full++;
}

static void look_at(struct share_inspector *in, struct share_queue *q, int broker)
{
    struct share_view view = share_view_of(q, broker);
    struct replica_facts facts;
    if (view.partition == NULL) return;
    replica_facts(partition_replica(view.partition), &facts);
    if (facts.state != REPLICA_RUNNING) return;
    share_queue_note_log_start(q, view.partition);
    check_equal_state(in, q, view.partition, &facts);
    if (view.state == NULL) return;
    check_ranges(q, view.state, facts.applied_index);
    if (q->keeps_jobs) check_jobs_are_kept(q, &view);
    check_discarded(q, &view);
    check_counts(q, &view);
    note_finished(q, view.state);
}

void share_queue_note_log_start(struct share_queue *q, const struct partition *p)
{
    struct partition_facts facts;
    partition_facts(p, &facts);
    if ((int64_t)facts.log_start_offset > q->log_start_offset)
        q->log_start_offset = (int64_t)facts.log_start_offset;
}

static void on_look(struct env_timer *t)
{
    struct share_inspector *in = CONTAINER_OF(t, struct share_inspector, timer);
    for (int i = 0; i < SHARE_QUEUES; i++) {
        for (int broker = 1; broker <= flotilla_brokers(in->w->f); broker++)
            look_at(in, &in->w->queues[i], broker);
    }
    for (int n = 1; in->w->queues->keeps_jobs && n <= flotilla_brokers(in->w->f); n++)
        check_size_limit(in->w, n);
    env_timer_start(in->w->client->env, t, LOOK_MS, on_look);
}

struct share_inspector *share_inspector_new(struct share_workload *w)
{
    struct share_inspector *in = calloc(1, sizeof *in);
    ASSERT(in != NULL);
    in->w = w;
    env_timer_start(w->client->env, &in->timer, 0, on_look);
    return in;
}

void share_inspector_free(struct share_inspector *in)
{
    env_timer_stop(in->w->client->env, &in->timer);
    struct seen_state *state = in->states;
    HASH_CLEAR(hh, in->states);
    while (state != NULL) {
        struct seen_state *next = state->hh.next;
        free(state);
        state = next;
    }
    free(in);
}
