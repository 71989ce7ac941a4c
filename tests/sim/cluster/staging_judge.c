/* The invariants of the staging workload. Q9 and Q10 look into the brokers; Q7 and Q8 compare what the
 * producers were told with what the target and the check topic hold in the end.
 *
 * Q7   An acknowledged delayed message is delivered exactly once and never early, unless it was
 *      canceled first or its transaction aborted.
 * Q8   A half message is delivered exactly once if its first decision was a commit, and never
 *      otherwise. An undecided one gets each check once, and then expires.
 *      A commit is refused only if its message is never delivered, and fails no other record. If a
 *      lone commit is acknowledged, its message is delivered. After any other acknowledged commit, it
 *      is delivered or gets one notice.
 * Q9   Replicas at one index have the same staging and forwarding state, and it stays small.
 * Q10  After the faults end, everything that is due is delivered, even without controllers.
 *
 * Q9 is the invariant of share_workload.c, applied to the state of a staging topic. Q8 lets a
 * decided half message expire, unless a replica was seen to have it pending after the decision. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "broker/partition/partition_impl.h"
#include "broker/staging/staging_impl.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "tests/sim/cluster/staging_workload_private.h"

enum {
    INSPECTION_MS = 100,
    DRAIN_MS = 60000,
    /* Not a valid segment.bytes. It makes the leader spill a run for every sixteen timers. */
    TINY_SEGMENT_BYTES = 16384,
};

struct visit {
    struct staging_workload *w;
    void (*each)(struct visit *v, struct partition *p);
    uint32_t drained; /* a bit for each partition */
};

static void visit_partition(void *arg, struct partition *p)
{
    if (p->replica != NULL && is_staging_topic(p->spec.id.topic_id))
        ((struct visit *)arg)->each(arg, p);
}

static void visit_replicas(struct visit *v)
{
    for (int n = 1; n <= flotilla_brokers(v->w->f); n++) {
        const struct broker *b = flotilla_broker(v->w->f, n);
        if (b != NULL) catalog_each(b->catalog, visit_partition, v);
    }
}

/* Other workloads have staging topics too. */
static bool is_of_this_workload(const struct partition *p)
{
    return strcmp(p->spec.topic, STAGING_TOPIC) == 0;
}

static const struct staging_state *state_of(const struct partition *p)
{
    return &((const struct staging_partition *)partition_extension(p, EXTENSION_STAGING))->state;
}

/* ---- Q9: replicas at one index have the same state, within its limits ---- */

struct state_memo {
    uint64_t key[2]; /* Raft group and index */
    uint32_t hash;
    UT_hash_handle hh;
};

static uint32_t add_section(uint32_t hash, const struct partition *p, enum extension_kind kind)
{
    struct buf *bytes = extension_save(p, kind);
    if (bytes != NULL) hash = crc32c(hash, bytes->bytes, bytes->size_bytes);
    buf_unref(bytes);
    return hash;
}

/* For Q8: a message that is pending after its decision did not expire before it. */
static void note_pending(struct staging_producer *producer, const struct partition *p)
{
    uint64_t applied_end = partition_high_watermark(p);
    if (producer->remembered_offset == 0 && state_of(p)->ending_pages_max > 0)
        producer->remembered_offset = applied_end;
    for (uint32_t i = 0; i < producer->messages_n; i++) {
        struct staged_message *m = &producer->messages[i];
        if (m->decided_below != 0 && m->decided_below <= applied_end &&
            message_states_get(&state_of(p)->messages, (uint64_t)m->offset) != MESSAGE_FINISHED)
            m->has_outlived_decision = true;
    }
}

static void inspect(struct visit *v, struct partition *p)
{
    struct staging_workload *w = v->w;
    struct replica_facts facts;
    replica_facts(p->replica, &facts);
    p->spec.config.segment_bytes = TINY_SEGMENT_BYTES;
    if (facts.state != REPLICA_RUNNING) return;
    const struct staging_state *s = state_of(p);
    w->tally.runs_seen += s->queues[QUEUE_DELIVERY].runs_n > 0;
    if (staging_state_bytes(s) > KIB(256))
        kafka_fail(w->k, "Q9: %zu bytes of state for a few thousand messages",
                   staging_state_bytes(s));
    struct state_memo *first, seen = {
        .key = { facts.id.raft_group, facts.applied_index },
        .hash = add_section(add_section(0, p, EXTENSION_STAGING), p, EXTENSION_FORWARD),
    };
    HASH_FIND(hh, w->memos, seen.key, sizeof seen.key, first);
    if (first != NULL && first->hash != seen.hash)
        kafka_fail(w->k, "Q9: the replicas of partition %d differ at index %" PRIu64,
                   p->spec.id.partition, facts.applied_index);
    if (first != NULL) return;
    if (is_of_this_workload(p)) note_pending(&w->producers[p->spec.id.partition], p);
    first = malloc(sizeof *first);
    ASSERT(first != NULL);
    *first = seen;
    HASH_ADD(hh, w->memos, key, sizeof first->key, first);
}

static void on_inspection(struct env_timer *t)
{
    struct staging_workload *w = CONTAINER_OF(t, struct staging_workload, inspection_timer);
    visit_replicas(&(struct visit){ .w = w, .each = inspect });
    env_timer_start(w->k->env, t, INSPECTION_MS, on_inspection);
}

void staging_inspection_start(struct staging_workload *w)
{
    env_timer_start(w->k->env, &w->inspection_timer, 0, on_inspection);
}

void staging_inspection_stop(struct staging_workload *w)
{
    struct state_memo *m = w->memos;
    env_timer_stop(w->k->env, &w->inspection_timer);
    HASH_CLEAR(hh, w->memos);
    while (m != NULL) {
        struct state_memo *next = m->hh.next;
        free(m);
        m = next;
    }
}

/* ---- Q10: everything that is due is delivered ---- */

/* The forwarder needs the log for as long as an intent is open. */
static void note_if_drained(struct visit *v, struct partition *p)
{
    if (is_of_this_workload(p) && partition_answers(p) &&
        extensions_first_needed_offset(p) == UINT64_MAX)
        v->drained |= 1u << p->spec.id.partition;
}

static bool is_drained(void *arg)
{
    struct visit v = { .w = arg, .each = note_if_drained };
    visit_replicas(&v);
    return v.drained == (1u << STAGING_PARTITIONS) - 1;
}

void staging_workload_expect_drained(struct staging_workload *w)
{
    sim_wall_jump(w->k->sim, 2 * (int64_t)STAGING_FAR_MS);
    /* A leader whose clock is behind that of its predecessor waits for the difference. */
    for (uint64_t waited_ms = 0; !flotilla_run_until(w->f, is_drained, w, 3000);
         waited_ms += 3000) {
        if (waited_ms > DRAIN_MS) kafka_fail(w->k, "Q10: messages that are due stay pending");
        sim_wall_jump(w->k->sim, STAGING_FAR_MS);
    }
}

/* ---- Q7 and Q8 ---- */

struct evidence {
    uint32_t deliveries, checks, expiries, notices;
};

static uint32_t number_of(const struct staging_workload *w, const struct staged_copy *c,
                          int32_t *partition)
{
    int64_t number;
    uint64_t offset;
    if (!staged_id_parse(slice_of_text(c->id), partition, &offset) ||
        *partition >= STAGING_PARTITIONS ||
        !staging_number_parse(slice_of_text(c->value), &number) ||
        number >= w->producers[*partition].messages_n ||
        w->producers[*partition].messages[number].offset != (int64_t)offset)
        kafka_fail(w->k, "Q7: the copy '%s' with id '%s' is of no message", c->value, c->id);
    return (uint32_t)number;
}

static void read_deliveries(struct staging_workload *w, int32_t partition,
                            struct evidence *evidence)
{
    size_t n;
    struct staged_copy *copies = staged_copies_read(w->k, STAGING_TARGET_TOPIC, partition, &n);
    for (size_t i = 0; i < n; i++) {
        int32_t source;
        uint32_t number = number_of(w, &copies[i], &source);
        int64_t early_ms = w->producers[source].messages[number].due_ms - copies[i].timestamp_ms;
        if (source != partition || copies[i].headers_n != 1)
            kafka_fail(w->k, "Q7: %s is in the wrong partition, or has other headers",
                       copies[i].id);
        if (early_ms > 0)
            kafka_fail(w->k, "Q7: %s is delivered %" PRId64 " ms early", copies[i].id, early_ms);
        evidence[number].deliveries++;
    }
    free(copies);
}

static void read_checks(struct staging_workload *w, int32_t partition, struct evidence *evidence)
{
    size_t n;
    struct staged_copy *copies = staged_copies_read(w->k, STAGING_CHECKS_TOPIC, 0, &n);
    for (size_t i = 0; i < n; i++) {
        int32_t source;
        struct evidence *e = &evidence[number_of(w, &copies[i], &source)];
        if (source != partition) continue;
        e->notices += copies[i].is_notice;
        if (copies[i].is_notice) continue;
        e->checks += !copies[i].is_expired;
        e->expiries += copies[i].is_expired;
        if (copies[i].check_count != e->checks || e->checks > STAGING_CHECKS_MAX ||
            (copies[i].is_expired && e->checks != STAGING_CHECKS_MAX))
            kafka_fail(w->k, "Q8: %s has check count %" PRId64 " after %" PRIu32 " checks",
                       copies[i].id, copies[i].check_count, e->checks);
    }
    free(copies);
}

static bool is_producer_told(const struct staged_message *m, const struct evidence *e)
{
    if (m->has_lone_commit) return e->deliveries == 1;
    return !m->has_acknowledged_commit || e->deliveries + e->notices == 1;
}

static bool is_right(const struct staged_message *m, const struct evidence *e)
{
    if (m->has_refused_commit && e->deliveries > 0) return false;
    if (e->deliveries + e->notices > 1) return false;
    if (m->fate == FATE_ABORTED) return e->deliveries + e->checks + e->expiries == 0;
    if (!m->is_half) {
        if (e->checks + e->expiries > 0) return false;
        return m->fate == FATE_UNKNOWN ? e->deliveries <= 1
                                       : e->deliveries == (m->fate != FATE_CANCELED);
    }
    /* An expiry in the log before the producer's decision is the first decision. */
    if (e->expiries > 0 && m->has_outlived_decision) return false;
    if (m->fate == FATE_UNDECIDED || e->expiries > 0) return e->expiries == 1 && e->deliveries == 0;
    return m->fate == FATE_UNKNOWN || e->deliveries == (m->fate == FATE_COMMITTED);
}

static void judge_partition(struct staging_workload *w, int32_t partition)
{
    const struct staging_producer *p = &w->producers[partition];
    struct evidence *evidence = calloc(STAGING_MESSAGES_MAX, sizeof *evidence);
    ASSERT(evidence != NULL);
    read_deliveries(w, partition, evidence);
    read_checks(w, partition, evidence);
    for (uint32_t i = 0; i < p->messages_n; i++) {
        const struct staged_message *m = &p->messages[i];
        const struct evidence *e = &evidence[i];
        if (!is_right(m, e))
            kafka_fail(w->k,
                       "%s message %d-%" PRId64 " with fate %d has %" PRIu32 " deliveries, %" PRIu32
                       " checks and %" PRIu32 " expiries",
                       m->is_half ? "Q8: half" : "Q7: delayed", partition, m->offset, (int)m->fate,
                       e->deliveries, e->checks, e->expiries);
        if (p->remembered_offset > 0 && (uint64_t)m->offset >= p->remembered_offset &&
            !is_producer_told(m, e))
            kafka_fail(w->k, "Q8: the commit of %d-%" PRId64 " is acknowledged and has no effect",
                       partition, m->offset);
        w->tally.notices += e->notices;
        w->tally.delivered += e->deliveries;
        w->tally.checks += e->checks;
        w->tally.expired += e->expiries;
        w->tally.canceled += m->fate == FATE_CANCELED;
        w->tally.aborted += m->fate == FATE_ABORTED;
        w->tally.late_cancellations += m->fate == FATE_TOO_LATE;
    }
    free(evidence);
}

struct staging_tally staging_workload_judge(struct staging_workload *w)
{
    for (int32_t partition = 0; partition < STAGING_PARTITIONS; partition++)
        judge_partition(w, partition);
    return w->tally;
}
