/* Shared by txn_workload.c, txn_history.c (what the clients know), txn_worker.c, txn_reader.c and
 * txn_inspector.c (what the brokers hold). */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_TXN_WORKLOAD_PRIVATE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_TXN_WORKLOAD_PRIVATE_H

#include "proto/gen/transaction_value.h"
#include "proto/txn_marker.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/cluster/txn_workload.h"

enum {
    TXN_WORKERS = 3,
    TXN_OUTPUTS = 3, /* two partitions of the results, then the totals */
    TXN_OUTPUT_COMPACTED = 2,
    TXN_RECORDS_MAX = 4, /* of one transaction */
    TXN_KEYS = 5,
    TXNS_MAX = 16384,
    TXN_OFFSETS_MAX = 4 * TXNS_MAX, /* of one output */
    TXN_NONE = 0,                   /* serial numbers start at 1 */
};

#define TXN_GROUP "pipeline"

enum txn_fate { FATE_UNKNOWN, FATE_COMMITTED, FATE_ABORTED };

/* One attempt of a worker to process some inputs. */
struct txn_attempt {
    int worker;
    int16_t epoch;
    int64_t inputs_end;
    uint32_t predecessor; /* whose committed offset it started from */
    uint32_t successor;   /* the committed one that started from its offset */
    bool is_commit_sent;
    enum txn_fate fate;
    const char *evidence;             /* of the fate */
    int64_t offsets[TXN_RECORDS_MAX]; /* as acknowledged; -1: not yet */
};

struct txn_record_id {
    uint32_t serial, number;
};

struct txn_history {
    struct txn_attempt attempts[TXNS_MAX];
    uint32_t attempts_end;
    uint32_t first[TXN_WORKERS]; /* the committed attempt that started at input 0 */
    struct txn_record_id acknowledged[TXN_OUTPUTS][TXN_OFFSETS_MAX];
    int64_t acknowledged_end[TXN_OUTPUTS];
    /* Of the compacted output: its acknowledged end when a reader first missed the offset, or 0. */
    int64_t replaced_below[TXN_OFFSETS_MAX];
    uint32_t marker_ends[TXN_OUTPUTS][TXN_WORKERS]
                        [TXNS_MAX]; /* offset + 1, by transaction number */
};

struct txn_worker;
struct txn_reader;
struct txn_inspector;

struct txn_workload {
    struct flotilla *f;
    struct sim *sim;
    const char *input_topic;
    struct kafka *readers_client, *late_client;
    struct txn_history history;
    int64_t producer_ids[TXN_WORKERS]; /* -1: not known yet */
    struct txn_worker *workers[TXN_WORKERS];
    struct txn_reader *readers[TXN_OUTPUTS];
    struct txn_inspector *inspector;
    struct txn_tally tally;
};

#define TXN_FAIL(w, ...) kafka_fail((w)->readers_client, "broken: " __VA_ARGS__)

static inline bool txn_chance(struct txn_workload *w, uint64_t percent)
{
    return sim_random(w->sim, 100) < percent;
}

/* txn_workload.c */
const char *txn_output_topic(int output);
int32_t txn_output_partition(int output);
const char *txn_worker_id(int worker);
int32_t txn_worker_timeout_ms(int worker);
struct kafka *txn_client_new(struct txn_workload *w, const char *host);

/* txn_history.c */
uint32_t txn_history_key(struct txn_record_id id);
uint32_t txn_history_begin(struct txn_workload *w, int worker, int16_t epoch, uint32_t predecessor);
void txn_history_decide(struct txn_workload *w, uint32_t serial, enum txn_fate fate,
                        const char *evidence);
void txn_history_acknowledged(struct txn_workload *w, struct txn_record_id id, int output,
                              int64_t offset);
void txn_history_initialized(struct txn_workload *w, int worker, int16_t epoch);
void txn_history_delivered(struct txn_workload *w, struct txn_record_id id, int output,
                           int64_t offset);
/* A read_committed reader passed these offsets and got no record. */
void txn_history_skipped(struct txn_workload *w, int output, int64_t from, int64_t end);
void txn_history_marker(struct txn_workload *w, int output, const struct txn_marker *marker,
                        int64_t offset);
/* The worker's last committed attempt decides all of its others. */
void txn_history_close(struct txn_workload *w, int worker, uint32_t last);
/* Once every outcome is known: only a committed record may have replaced a committed one. */
void txn_history_check_compaction(struct txn_workload *w);

/* txn_worker.c */
struct txn_worker *txn_worker_new(struct txn_workload *w, int number);
void txn_worker_free(struct txn_worker *worker);
uint64_t txn_worker_commits(const struct txn_worker *worker);
void txn_worker_stop(struct txn_worker *worker);
/* Starts a session that only fetches the committed offset, and closes the worker's history. */
void txn_worker_finish(struct txn_worker *worker);
bool txn_worker_is_idle(const struct txn_worker *worker);

/* txn_reader.c */
struct txn_reader *txn_reader_new(struct txn_workload *w, int output);
void txn_reader_free(struct txn_reader *r);
/* It reads the whole output once more, and then stops. */
void txn_reader_finish(struct txn_reader *r);
bool txn_reader_is_finished(const struct txn_reader *r);

/* txn_inspector.c */
struct txn_inspector *txn_inspector_new(struct txn_workload *w);
void txn_inspector_free(struct txn_inspector *in);
/* What the current coordinator knows of a worker's transactional id. */
struct txn_view {
    const struct transaction_value *state; /* valid in this turn; NULL if no coordinator has it */
    uint32_t term;
    int64_t wall_ms;
};
struct txn_view txn_inspector_view(struct txn_inspector *in, int worker);
/* Whether some partition's leader has an open transaction of the worker. */
bool txn_inspector_is_open(struct txn_inspector *in, int worker);
int64_t txn_inspector_log_start(struct txn_inspector *in, int output);

#endif
