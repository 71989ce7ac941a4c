/* reconciler_private -- shared by the reconciler's files: the comparison (reconciler.c), requests to
 * brokers (reconciler_errand.c), commands to the metadata group (reconciler_record.c). */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_RECONCILER_PRIVATE_H
#define FLOTILLA_CONTROLLER_RECONCILE_RECONCILER_PRIVATE_H

#include "common/base/arena.h"
#include "common/base/hash_table.h"
#include "controller/reconcile/reconciler.h"
#include "controller/state/query.h"

enum {
    ACTIONS_MAX = 512,  /* of one comparison; the rest comes with the next */
    ERRANDS_MAX = 4096, /* requests in flight; beyond it nothing new is begun */
    RECORDS_MAX = 64,   /* commands in flight, likewise */
};

/* Somebody asked for the preferred leader of a raft group. */
struct election_wish {
    uint64_t raft_group;
    uint64_t until_ms;
    UT_hash_handle hh;
};

/* Where a topic's partitions begin in `wanted`. */
struct topic_place {
    struct uuid topic_id;
    size_t first, n;
    UT_hash_handle hh;
};

struct reconciler {
    struct reconciler_opts opts;
    bool leads;
    struct attempts attempts;
    struct ailments ailments;
    /* the tables, read again when their version moves */
    struct arena arena;
    uint64_t version;
    bool is_stale;
    struct wanted wanted;
    struct broker_rows brokers;
    struct topic_place *places;
    struct election_wish *wishes;
    struct action actions[ACTIONS_MAX];
    struct list errands;
    size_t errands_n;
    struct list records;
    size_t records_n;
    struct env_timer next;
    uint64_t next_at_ms; /* 0 = not planned */
    struct metric_family *durations, *totals;
    uint64_t *begun[ACTION_KINDS]; /* counters */
};

/* An attempt came to its end; error NULL = well. */
void reconciler_ended(struct reconciler *r, struct attempt_key key, const char *error);
const struct broker_row *reconciler_broker(const struct reconciler *r, int32_t node_id);

/* ---- reconciler_errand.c ---- */

/* Begins a request to a broker. */
void errand_start(struct reconciler *r, const struct action *action);
void errands_on_peer_up(struct reconciler *r, struct process_id p);
void errands_forget(struct reconciler *r);
/* Into the planner's copy of the brokers, which is ours. */
void errands_count(struct reconciler *r);

/* ---- reconciler_record.c ---- */

/* Proposes all of `actions` of one kind, in one command where the kind allows it. Returns how many
 * of them, from the first on, it took. */
size_t record_start(struct reconciler *r, const struct action *actions, size_t n);
bool record_is_command(enum action_kind kind);
void records_forget(struct reconciler *r);

#endif
