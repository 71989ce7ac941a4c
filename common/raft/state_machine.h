/* state_machine -- what a replica feeds: the table of functions behind which a partition (broker) or
 * the metadata (controller) stands. All on the loop thread, none of them may call back into the
 * replica except where said. */
#ifndef FLOTILLA_RAFT_STATE_MACHINE_H
#define FLOTILLA_RAFT_STATE_MACHINE_H

#include "common/env/env.h"
#include "common/storage/entry.h"

struct replica;

enum replica_role { REPLICA_FOLLOWER, REPLICA_CANDIDATE, REPLICA_LEADER };

/* Makes what was applied up to `index` independent of the log at or below it. */
struct state_checkpoint {
    const char *folder; /* the replica's; the machine may write a state file there, synced */
    uint64_t index;     /* last applied when asked; the answer may be lower */
    /* The machine fills: */
    char state_name[64]; /* file it wrote in `folder`, "" = it keeps its state elsewhere */
    uint64_t size_bytes; /* of that file; may stay 0 */
    void (*cb)(struct state_checkpoint *op, enum status result);
    void *private_run;
};

/* A file with the whole state at `index`, for a replica that is far behind. One at a time. */
struct state_export {
    const char *path;
    uint64_t index; /* filled: exactly what the file holds */
    void (*cb)(struct state_export *op, enum status result);
    void *private_run;
};

struct state_import {
    const char *path; /* NULL: there is none, begin empty */
    uint64_t index;
    void (*cb)(struct state_import *op, enum status result);
    void *private_run;
};

struct state_machine {
    /* A committed entry, in index order, also internal ones. On a follower only what is durable here
     * too. After a restart entries from the checkpoint on come again; the machine skips what it
     * knows (metadata: its own applied index). e->piece is valid during the call: take a reference
     * to keep it. */
    void (*apply)(void *machine, const struct entry *e);
    /* The role, the term or the known leader changed. leader = replica id, 0 = unknown. */
    void (*role_changed)(void *machine, enum replica_role role, uint32_t term, uint64_t leader);
    /* Leader, and an entry of its own term is committed and applied: it may serve from now on, until
     * role_changed says otherwise. */
    void (*serving)(void *machine, uint32_t term);
    /* Serving leader: replica_facts.sync changed for some member. May be NULL. */
    void (*sync_changed)(void *machine);
    /* Committed entries up to `index` were applied: once per batch of apply calls. Wake readers. */
    void (*applied)(void *machine, uint64_t index);
    void (*checkpoint)(void *machine, struct state_checkpoint *op);
    void (*export_state)(void *machine, struct state_export *op);
    /* At start with the checkpoint's state file, and after an adoption. */
    void (*import_state)(void *machine, struct state_import *op);
    /* The replica stopped by itself: FAULTY, DISK_FULL (comes back by itself), CONFLICT. */
    void (*stopped)(void *machine, enum status why, const char *text);
    /* The last word: the replica is closed, and freed after this call. Whoever keeps it forgets it. */
    void (*closed)(void *machine);
};

#endif
