/* Looks into every broker every few milliseconds, and checks the invariants that no client can see.
 *
 * Replicas lag, so invariants between a partition and a coordinator compare only current leaders:
 * those that serve in the highest term that any replica of their Raft group has been seen in. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "broker/partition/partition_impl.h"
#include "broker/transactions/transaction_store.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/config/internal_topic.h"
#include "tests/sim/cluster/txn_workload_private.h"

enum {
    LOOK_MS = 10,
    LOOKS_PER_COMPARISON = 10,
    REPLICAS_MAX = 128,
    /* Not a valid segment.bytes. It makes the index write an entry for every eight aborts. */
    TINY_SEGMENT_BYTES = 8192,
};

/* The last value that was seen under a key. */
struct memo {
    uint64_t key[4];
    uint64_t value;
    UT_hash_handle hh;
};
enum memo_kind { MEMO_TERM, MEMO_STABLE_OFFSET, MEMO_STATE };

struct seen_replica {
    int broker;
    struct partition *partition;
    struct replica_facts facts;
};

struct txn_inspector {
    struct txn_workload *w;
    struct env_timer timer;
    uint64_t looks;
    struct memo *memos;
    struct seen_replica seen[REPLICAS_MAX];
    size_t seen_n;
    int broker; /* that is being visited */
    int64_t log_starts[TXN_OUTPUTS];
};

/* A new value is 0. */
static uint64_t *memo_at(struct txn_inspector *in, enum memo_kind kind, uint64_t a, uint64_t b,
                         uint64_t c)
{
    struct memo *m, wanted = { .key = { kind, a, b, c } };
    HASH_FIND(hh, in->memos, wanted.key, sizeof wanted.key, m);
    if (m != NULL) return &m->value;
    m = malloc(sizeof *m);
    ASSERT(m != NULL);
    *m = wanted;
    HASH_ADD(hh, in->memos, key, sizeof m->key, m);
    return &m->value;
}

/* ---- seeing ---- */

static int output_of(const struct partition *p)
{
    for (int output = 0; output < TXN_OUTPUTS; output++)
        if (p->spec.id.partition == txn_output_partition(output) &&
            strcmp(p->spec.topic, txn_output_topic(output)) == 0)
            return output;
    return -1;
}

static void see_partition(void *arg, struct partition *p)
{
    struct txn_inspector *in = arg;
    int output = output_of(p);
    if (p->replica == NULL || (output < 0 && partition_content(p) == NULL)) return;
    ASSERT(in->seen_n < REPLICAS_MAX);
    struct seen_replica *x = &in->seen[in->seen_n++];
    *x = (struct seen_replica){ .broker = in->broker, .partition = p };
    replica_facts(p->replica, &x->facts);
    uint64_t *term = memo_at(in, MEMO_TERM, x->facts.id.raft_group, 0, 0);
    if (x->facts.term > *term) *term = x->facts.term;
    if (output < 0) return;
    p->spec.config.segment_bytes = TINY_SEGMENT_BYTES;
    if ((int64_t)p->log_start_offset > in->log_starts[output])
        in->log_starts[output] = (int64_t)p->log_start_offset;
}

static void see_all(struct txn_inspector *in)
{
    in->seen_n = 0;
    for (in->broker = 1; in->broker <= flotilla_brokers(in->w->f); in->broker++) {
        const struct broker *b = flotilla_broker(in->w->f, in->broker);
        if (b != NULL) catalog_each(b->catalog, see_partition, in);
    }
}

static bool is_current_leader(struct txn_inspector *in, const struct seen_replica *x)
{
    return x->partition->is_serving && x->facts.state == REPLICA_RUNNING &&
           x->facts.term == *memo_at(in, MEMO_TERM, x->facts.id.raft_group, 0, 0);
}

static struct txn_view view_of(struct txn_inspector *in, int worker)
{
    for (const struct seen_replica *x = in->seen; x < in->seen + in->seen_n; x++) {
        if (x->partition->extensions[EXTENSION_TRANSACTIONS] == NULL || !is_current_leader(in, x))
            continue;
        const struct stored_transaction *t =
            transaction_store_find(partition_content(x->partition),
                                   slice_of_text(txn_worker_id(worker)));
        if (t == NULL) continue;
        return (struct txn_view){ .state = &t->value,
                                  .term = x->facts.term,
                                  .wall_ms =
                                      env_wall_ms(flotilla_broker(in->w->f, x->broker)->env) };
    }
    return (struct txn_view){ .state = NULL };
}

/* ---- invariants ---- */

/* T3 */
static void check_last_stable_offset(struct txn_inspector *in, const struct seen_replica *x)
{
    uint64_t incarnation = sim_process_incarnation(flotilla_process(in->w->f, BROKER(x->broker)));
    uint64_t *before = memo_at(in, MEMO_STABLE_OFFSET, x->facts.id.raft_group,
                               x->facts.id.replica_id, incarnation);
    uint64_t now = partition_last_stable_offset(x->partition);
    if (now < *before || now > x->partition->high_watermark)
        TXN_FAIL(in->w, "T3: the last stable offset of %s is %" PRIu64 " after %" PRIu64,
                 x->partition->spec.topic, now, *before);
    *before = now;
}

static bool is_enrolled(const struct transaction_value *v, const struct rlog_id *id)
{
    for (const struct transaction_topic *t = v->topics.at;
         t != NULL && t < v->topics.at + v->topics.n; t++)
        for (uint32_t i = 0; i < t->partitions.n; i++)
            if (uuid_equal(t->topic_id, id->topic_id) && t->partitions.at[i] == id->partition)
                return true;
    return false;
}

/* T4 and T5 */
static void check_against_coordinator(struct txn_inspector *in, const struct seen_replica *x,
                                      const struct transaction_value *v)
{
    const struct partition *p = x->partition;
    struct producer_state here;
    if (!producers_state(p->producers, v->producer_id, &here)) return;
    if (here.ended_number > v->number - (v->state == TRANSACTION_ONGOING))
        TXN_FAIL(in->w, "T5: %s has a marker for number %" PRId64 ", and %" PRId64 " is %s",
                 p->spec.topic, here.ended_number, v->number,
                 transaction_state_name((enum transaction_state)v->state));
    if (here.txn_first_offset < 0 || !is_current_leader(in, x)) return;
    if (!transaction_is_active(v) || !is_enrolled(v, &p->spec.id) || here.ended_number == v->number)
        TXN_FAIL(in->w, "T4: a transaction hangs at offset %" PRId64 " of %s-%d; its id is %s",
                 here.txn_first_offset, p->spec.topic, p->spec.id.partition,
                 transaction_state_name((enum transaction_state)v->state));
}

static uint32_t add_to_hash(uint32_t hash, struct buf *take_bytes)
{
    uint32_t sum = crc32c(hash, take_bytes->bytes, take_bytes->size_bytes);
    buf_unref(take_bytes);
    return sum;
}

/* T7 */
static void check_equal_state(struct txn_inspector *in, const struct seen_replica *x)
{
    const struct partition *p = x->partition;
    if (x->facts.state != REPLICA_RUNNING) return;
    uint32_t hash = add_to_hash((uint32_t)p->level, producers_save(p->producers));
    /* Each replica forgets the parts that it has compacted, so only the recent rows must agree. */
    size_t recent_n = aborted_index_recent_count(p->aborted);
    if (!p->spec.config.is_compacted)
        hash = add_to_hash(hash, aborted_index_save(p->aborted));
    else if (recent_n > 0)
        hash = add_to_hash(hash, aborted_index_encode_part(p->aborted, recent_n));
    if (partition_content(p) != NULL)
        hash = add_to_hash(hash, extension_save(p, (enum extension_kind)extension_of_trailer(p)));
    /* A replica that starts before its broker knows the topic has the default settings. */
    uint64_t *first = memo_at(in, MEMO_STATE, x->facts.id.raft_group, x->facts.applied_index,
                              p->spec.config.is_compacted);
    if (*first != 0 && *first != (uint64_t)hash + 1)
        TXN_FAIL(in->w, "T7: the replicas of %s-%d differ at index %" PRIu64 " (broker %d)",
                 p->spec.topic, p->spec.id.partition, x->facts.applied_index, x->broker);
    *first = (uint64_t)hash + 1;
    struct aborted_range all = { 0, UINT64_MAX };
    in->w->tally.index_entries += aborted_index_find_part(p->aborted, all) != NULL;
}

/* T10: the level entry precedes the first transaction. */
static void check_level(struct txn_inspector *in, const struct seen_replica *x)
{
    const struct partition *p = x->partition;
    if (p->level < FEATURE_LEVEL_2 && producers_open_count(p->producers) > 0)
        TXN_FAIL(in->w, "T10: %s has a transaction without a level entry", p->spec.topic);
}

static void on_look(struct env_timer *t)
{
    struct txn_inspector *in = CONTAINER_OF(t, struct txn_inspector, timer);
    const struct transaction_value *states[TXN_WORKERS];
    bool compares = in->looks++ % LOOKS_PER_COMPARISON == 0;
    see_all(in);
    for (int worker = 0; worker < TXN_WORKERS; worker++) states[worker] = view_of(in, worker).state;
    for (const struct seen_replica *x = in->seen; x < in->seen + in->seen_n; x++) {
        check_last_stable_offset(in, x);
        check_level(in, x);
        for (int worker = 0; worker < TXN_WORKERS; worker++)
            if (states[worker] != NULL) check_against_coordinator(in, x, states[worker]);
        if (compares) check_equal_state(in, x);
    }
    env_timer_start(in->w->readers_client->env, &in->timer, LOOK_MS, on_look);
}

/* ---- for the workload ---- */

struct txn_inspector *txn_inspector_new(struct txn_workload *w)
{
    struct txn_inspector *in = calloc(1, sizeof *in);
    ASSERT(in != NULL);
    in->w = w;
    env_timer_start(w->readers_client->env, &in->timer, 0, on_look);
    return in;
}

void txn_inspector_free(struct txn_inspector *in)
{
    env_timer_stop(in->w->readers_client->env, &in->timer);
    struct memo *m = in->memos;
    HASH_CLEAR(hh, in->memos);
    while (m != NULL) {
        struct memo *next = m->hh.next;
        free(m);
        m = next;
    }
    free(in);
}

struct txn_view txn_inspector_view(struct txn_inspector *in, int worker)
{
    see_all(in);
    return view_of(in, worker);
}

bool txn_inspector_is_open(struct txn_inspector *in, int worker)
{
    struct producer_state here;
    see_all(in);
    for (const struct seen_replica *x = in->seen; x < in->seen + in->seen_n; x++)
        if (is_current_leader(in, x) &&
            producers_state(x->partition->producers, in->w->producer_ids[worker], &here) &&
            here.txn_first_offset >= 0)
            return true;
    return false;
}

int64_t txn_inspector_log_start(struct txn_inspector *in, int output)
{
    return in->log_starts[output];
}
