/* metadata_group -- this controller's member of the metadata raft group: the store, the state machine
 * over it, the replica; how commands are proposed and leadership is confirmed.
 *
 * life    metadata_group_open (blocking: the database) -> metadata_group_start, once the cluster is
 *         known (at start, or when it is founded or joined) -> replicas closed by the host
 *         -> metadata_group_free
 * owner   struct controller; loop thread
 * rule    every callback comes at the end of a turn, never from inside the raft host: from it
 *         everything may be called */
#ifndef FLOTILLA_CONTROLLER_STATE_METADATA_GROUP_H
#define FLOTILLA_CONTROLLER_STATE_METADATA_GROUP_H

#include "common/node/node.h"
#include "controller/state/metadata_machine.h"
#include "proto/gen/metadata_commands.h"

#define METADATA_RAFT_GROUP 1

struct metadata_group;

struct metadata_group_events {
    /* It leads, an entry of its own term is applied: commands may be proposed. */
    void (*on_leading)(void *owner, uint32_t term);
    void (*on_following)(void *owner); /* it leads no more */
    void (*on_changed)(void *owner); /* the store has another version, or another leader is known */
    void (*on_stopped)(void *owner, const char *why);
};

struct metadata_group_opts {
    struct env *env;
    struct node *node;
    const char *data_folder;
    const struct metadata_group_events *events;
    void *owner;
};

enum status metadata_group_open(const struct metadata_group_opts *opts, struct metadata_group **out,
                                struct err *err);
/* After node_close. */
void metadata_group_free(struct metadata_group *g);

/* What a replica begins from. */
struct metadata_birth {
    struct uuid cluster_id;
    uint64_t replica_id;                /* ours */
    struct member members[MEMBERS_MAX]; /* founding voters; of a newcomer: whom it may listen to */
    size_t members_n;
};
/* Blocking. The folder of a first voter, and the founding configuration counted as applied; or the
 * folder of a newcomer. Idempotent until the replica has run. */
enum status metadata_group_create(struct metadata_group *g, const struct metadata_birth *birth,
                                  bool is_newcomer, struct err *err);
/* NOT_FOUND: the folder is gone. */
enum status metadata_group_start(struct metadata_group *g, const struct metadata_birth *birth,
                                 struct err *err);

struct store *metadata_group_store(struct metadata_group *g);
bool metadata_group_is_started(const struct metadata_group *g);
/* NULL before it is started. */
struct replica *metadata_group_replica(struct metadata_group *g);
uint64_t metadata_group_replica_id(const struct metadata_group *g); /* 0 = not started */
/* The store's feature level is too low to serve at. The Raft leader then raises it by itself, and
 * counts as leading only afterwards. */
bool metadata_group_is_below_served(const struct metadata_group *g);
/* Leads, with an own-term entry applied. */
bool metadata_group_leads(const struct metadata_group *g);
/* Leads, and a majority was heard within the election timeout: what it answers is true. */
bool metadata_group_may_answer(const struct metadata_group *g);
/* It leads, or hears its leader and has applied what that one had committed. */
bool metadata_group_is_current(const struct metadata_group *g);
uint32_t metadata_group_term(const struct metadata_group *g);
int32_t metadata_group_leader(const struct metadata_group *g); /* node id, -1 = unknown */
/* Why it stands still; NULL = it does not. */
const char *metadata_group_problem(const struct metadata_group *g);

/* ---- commands ---- */

struct command_op {
    /* Exactly once. OK: it was applied, `applied` says to what effect (it may have been rejected).
     * NOT_LEADER, NOT_READY, BUSY, DISK_FULL, TOO_BIG: it was not proposed. LEADERSHIP_LOST: nobody
     * knows. */
    void (*cb)(struct command_op *op, enum status result);
    struct apply_result applied;
    /* private */
    struct metadata_group *group;
    struct buf *batch; /* until it is proposed */
    bool is_under_way; /* proposed, and not committed */
    struct proposal proposal;
    struct metadata_waiter waiter;
    enum status result;
    struct env_deferred done;
    struct list node;
};
/* Examines each command before it is proposed, for what only the leader knows. If it returns false,
 * the command counts as rejected with the text in `why`. */
typedef bool command_guard(void *arg, const struct metadata_command *command, struct err *why);
void metadata_group_guard(struct metadata_group *g, command_guard *guard, void *arg);
/* More than the log takes at once wait until others are committed. */
void command_start(struct metadata_group *g, struct command_op *op,
                   const struct metadata_command *command);
/* The same for a command that a client requested. The log entry records the principal. */
void command_start_as(struct metadata_group *g, struct command_op *op,
                      const struct metadata_command *command, struct slice principal);
/* A dry run: the callback gets the outcome that the command would have now. Nothing is proposed. */
void command_preview(struct metadata_group *g, struct command_op *op,
                     const struct metadata_command *command);
/* The callback does not come any more; what was proposed stays proposed. Idempotent. */
void command_forget(struct command_op *op);

/* ---- leadership, confirmed ---- */

struct confirm_op {
    /* OK: a majority followed this leader after the question came. */
    void (*cb)(struct confirm_op *op, enum status result);
    /* private */
    struct metadata_group *group;
    struct list node;
};
void confirm_start(struct metadata_group *g, struct confirm_op *op);
void confirm_forget(struct confirm_op *op);

#endif
