/* Shared by the reconciler's files: the comparison (reconciler.c), requests to brokers
 * (reconciler_errand.c), metadata commands (reconciler_record.c) and queries (reconciler_status.c). */
#ifndef FLOTILLA_CONTROLLER_RECONCILE_RECONCILER_PRIVATE_H
#define FLOTILLA_CONTROLLER_RECONCILE_RECONCILER_PRIVATE_H

#include "common/base/arena.h"
#include "common/base/hash_table.h"
#include "controller/reconcile/file_agreement.h"
#include "controller/reconcile/reconciler.h"
#include "controller/reconcile/wanted_cache.h"
#include "controller/reconcile/worklist.h"

#define RECONCILER_ARENA_BYTES MIB(1024)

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

struct reconciler {
    struct reconciler_opts opts;
    bool leads;
    uint64_t leading_since_ms;
    struct balancer *balancer;
    struct file_agreement files;
    struct attempts attempts;
    struct ailments ailments;
    struct rebalance rebalance;
    struct orphans *orphans; /* owned by the sessions */
    int32_t witness;         /* see missed_changes_witness */
    uint64_t witness_until_ms;
    struct wanted_cache *cache;
    struct wanted all; /* what reconciler_wanted returned last */
    struct worklist worklist;
    struct group_set leaderless; /* as of the last comparison of each */
    uint64_t rounds;             /* the number of the last one, from 1 */
    uint64_t round_due_ms;       /* the next round is wanted at this time, */
    uint64_t round_allowed_ms;   /* but does not begin before this one */
    uint64_t audit_due_ms;
    uint64_t rest_until_ms; /* no comparison runs before it */
    uint64_t examined;      /* partitions and tombstones: a measure of work */
    uint64_t audited;       /* of these, by the audit */
    uint64_t listed;        /* partitions, by reconciler_wanted: a measure of work */
    uint64_t missed;        /* groups that the audit found unsteady; any is a bug */
    struct election_wish *wishes;
    struct action actions[ACTIONS_MAX];
    struct list errands;
    size_t errands_n;
    struct broker_errands *errands_by_broker;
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

/* Brings the cache up to date. False if the metadata is too large, which is logged. */
bool reconciler_refresh(struct reconciler *r);
/* Whether `status` is OK. Otherwise it logs that the metadata is too large. */
bool reconciler_fits(const struct reconciler *r, enum status status);
bool reconciler_has_wish(const struct reconciler *r, uint64_t raft_group);
/* Adds what the reconciler remembers over time: ailments and returns of leadership. */
void reconciler_add_history(const struct reconciler *r, struct seen *seen);
/* Sets elect_preferred in a view of the cache. */
void reconciler_put_wishes(const struct reconciler *r, const struct wanted *w);

/* ---- reconciler_errand.c ---- */

/* Begins a request to a broker. errands_send must follow before the metadata can change. */
void errand_start(struct reconciler *r, const struct action *action);
void errands_send(struct reconciler *r);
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
