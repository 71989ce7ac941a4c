/* The invariants of transactions. This file checks T9, txn_inspector.c looks into the brokers,
 * and txn_history.c and txn_reader.c judge what the clients have seen.
 *
 * T1   All records and offsets of a transaction have one outcome, which equals any acknowledged
 *      EndTxn.
 * T2   A read_committed reader of any replica gets every retained committed record once, and no
 *      other.
 * T3   The last stable offset never exceeds the high watermark, and never falls while a process
 *      runs.
 * T4   A transaction that is open in a partition is active at its coordinator, and includes that
 *      partition.
 * T5   No marker precedes its decision, and a transaction has at most one marker per partition.
 * T6   After InitProducerId is answered, no older epoch adds committed data.
 * T7   Replicas at one index have the same transaction state.
 * T8   Each input of a consume-transform-produce loop is committed exactly once.
 * T9   After the faults end, a transaction ends within its timeout plus ten election timeouts,
 *      even without controllers and on low disks. That time starts again at a new coordinator by
 *      whose clock it has not passed.
 * T10  Nothing transactional is written before the partition's level entry.
 *
 * A worker also fails the run if it gets a fatal error without having been fenced. T2 excuses a
 * missing record of a compacted topic if its key has a later committed record. */
#include <stdlib.h>

#include "broker/transactions/transaction.h"
#include "common/base/assert.h"
#include "tests/sim/cluster/txn_workload_private.h"

enum { ELECTION_MS = 750, CREATE_MS = 20000, PATIENCE_MS = 120000 };

/* The last worker's timeout is longer than a broker takes to notice a low disk. */
static const struct {
    const char *id;
    int32_t timeout_ms;
} workers[TXN_WORKERS] = { { "classic", 2000 }, { "hasty", 1500 }, { "patient", 7000 } };

const char *txn_output_topic(int output)
{
    return output == TXN_OUTPUT_COMPACTED ? TXN_TOTALS_TOPIC : TXN_RESULTS_TOPIC;
}

int32_t txn_output_partition(int output)
{
    return output == TXN_OUTPUT_COMPACTED ? 0 : output;
}

const char *txn_worker_id(int worker)
{
    return workers[worker].id;
}

int32_t txn_worker_timeout_ms(int worker)
{
    return workers[worker].timeout_ms;
}

struct kafka *txn_client_new(struct txn_workload *w, const char *host)
{
    int brokers[FLOTILLA_BROKERS + 1] = { 0 };
    for (int i = 0; i < flotilla_brokers(w->f); i++) brokers[i] = i + 1;
    return kafka_new(w->f, host, brokers);
}

struct txn_workload *txn_workload_new(struct flotilla *f, struct kafka *admin,
                                      const char *input_topic)
{
    char why[256] = "";
    struct txn_workload *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->f = f;
    w->sim = flotilla_sim(f);
    w->input_topic = input_topic;
    w->history.attempts_end = TXN_NONE + 1;
    w->readers_client = txn_client_new(w, "txn-readers");
    w->late_client = txn_client_new(w, "txn-late");
    if (kafka_create_topic(admin, TXN_RESULTS_TOPIC, TXN_OUTPUT_COMPACTED, -1, CREATE_MS, why) !=
            0 ||
        kafka_create_compacted(admin, TXN_TOTALS_TOPIC, CREATE_MS, why) != 0)
        TXN_FAIL(w, "an output topic is not created: %s", why);
    w->inspector = txn_inspector_new(w);
    for (int i = 0; i < TXN_WORKERS; i++) {
        w->producer_ids[i] = -1;
        w->workers[i] = txn_worker_new(w, i);
    }
    for (int i = 0; i < TXN_OUTPUTS; i++) w->readers[i] = txn_reader_new(w, i);
    return w;
}

void txn_workload_free(struct txn_workload *w)
{
    ASSERT(w->inspector == NULL);
    for (int i = 0; i < TXN_WORKERS; i++) txn_worker_free(w->workers[i]);
    for (int i = 0; i < TXN_OUTPUTS; i++) txn_reader_free(w->readers[i]);
    kafka_free(w->late_client);
    kafka_free(w->readers_client);
    free(w);
}

struct txn_tally txn_workload_tally(const struct txn_workload *w)
{
    return w->tally;
}

/* ---- waiting ---- */

struct wait {
    struct txn_workload *w;
    int worker;
    int64_t number; /* of the transaction that must end; -1: not known yet */
    uint64_t commits;
};

static bool has_ended(void *arg)
{
    struct wait *x = arg;
    const struct transaction_value *v = txn_inspector_view(x->w->inspector, x->worker).state;
    if (v == NULL) return x->w->producer_ids[x->worker] < 0;
    if (x->number < 0) x->number = v->number;
    return v->number > x->number || !transaction_is_active(v);
}

static bool has_none_left(void *arg)
{
    struct wait *x = arg;
    const struct transaction_value *v = txn_inspector_view(x->w->inspector, x->worker).state;
    return v != NULL && !transaction_is_active(v) &&
           !txn_inspector_is_open(x->w->inspector, x->worker);
}

static int64_t time_allowed_ms(int worker)
{
    return workers[worker].timeout_ms + 10 * ELECTION_MS;
}

/* A new coordinator takes a transaction's age from its own clock, which may be behind. */
static bool ends_at_new_coordinator(struct wait *x, bool (*holds)(void *arg), uint32_t term)
{
    int64_t allowed_ms = time_allowed_ms(x->worker);
    do {
        struct txn_view view = txn_inspector_view(x->w->inspector, x->worker);
        if (view.state == NULL || view.term == term) return false;
        if (view.wall_ms - view.state->start_time_ms >= allowed_ms) return false;
        term = view.term;
    } while (!flotilla_run_until(x->w->f, holds, x, (uint64_t)allowed_ms));
    return true;
}

/* T9 */
static void expect_in_time(struct txn_workload *w, bool (*holds)(void *arg))
{
    uint64_t start_ms = sim_now_ms(w->sim);
    uint32_t terms[TXN_WORKERS];
    for (int i = 0; i < TXN_WORKERS; i++) terms[i] = txn_inspector_view(w->inspector, i).term;
    for (int i = 0; i < TXN_WORKERS; i++) {
        struct wait x = { .w = w, .worker = i, .number = -1 };
        uint64_t end_ms = start_ms + (uint64_t)time_allowed_ms(i);
        uint64_t now_ms = sim_now_ms(w->sim);
        if (holds(&x)) continue;
        if (now_ms < end_ms && flotilla_run_until(w->f, holds, &x, end_ms - now_ms)) continue;
        if (!ends_at_new_coordinator(&x, holds, terms[i]))
            TXN_FAIL(w, "T9: a transaction of %s does not end", workers[i].id);
    }
}

static bool has_committed(void *arg)
{
    const struct wait *x = arg;
    return txn_worker_commits(x->w->workers[x->worker]) > x->commits;
}

void txn_workload_expect_progress(struct txn_workload *w)
{
    expect_in_time(w, has_ended);
    for (int i = 0; i < TXN_WORKERS; i++) {
        struct wait x = { .w = w, .worker = i, .commits = txn_worker_commits(w->workers[i]) };
        if (!flotilla_run_until(w->f, has_committed, &x, PATIENCE_MS))
            TXN_FAIL(w, "%s commits nothing after the faults have ended", workers[i].id);
    }
}

static bool last_worker_is_open(void *arg)
{
    return txn_inspector_is_open(((struct txn_workload *)arg)->inspector, TXN_WORKERS - 1);
}

void txn_workload_abandon(struct txn_workload *w)
{
    if (!flotilla_run_until(w->f, last_worker_is_open, w, PATIENCE_MS))
        TXN_FAIL(w, "no transaction begins after the faults have ended");
    for (int i = 0; i < TXN_WORKERS; i++) txn_worker_stop(w->workers[i]);
}

void txn_workload_expect_all_ended(struct txn_workload *w)
{
    expect_in_time(w, has_none_left);
}

static bool workers_are_idle(void *arg)
{
    const struct txn_workload *w = arg;
    for (int i = 0; i < TXN_WORKERS; i++)
        if (!txn_worker_is_idle(w->workers[i])) return false;
    return true;
}

static bool readers_are_finished(void *arg)
{
    const struct txn_workload *w = arg;
    for (int i = 0; i < TXN_OUTPUTS; i++)
        if (!txn_reader_is_finished(w->readers[i])) return false;
    return true;
}

void txn_workload_judge(struct txn_workload *w)
{
    ASSERT(flotilla_run_until(w->f, workers_are_idle, w, PATIENCE_MS));
    for (int i = 0; i < TXN_WORKERS; i++) txn_worker_finish(w->workers[i]);
    if (!flotilla_run_until(w->f, workers_are_idle, w, PATIENCE_MS))
        TXN_FAIL(w, "T9: a new session gets no stable offset");
    for (int i = 0; i < TXN_OUTPUTS; i++) txn_reader_finish(w->readers[i]);
    if (!flotilla_run_until(w->f, readers_are_finished, w, PATIENCE_MS))
        TXN_FAIL(w, "T9: a read_committed reader does not reach the end");
    txn_history_check_compaction(w);
    txn_inspector_free(w->inspector);
    w->inspector = NULL;
}
