/* metadata_machine -- the state machine of the metadata group: struct state_machine over a store.
 *
 *   replica -> apply -> store (one transaction) -> the waiter's result -> proposal's callback
 *
 * life    metadata_machine_new -> given to the replica (metadata_machine_table, machine) -> _free
 *         after the replica has closed
 * owner   the controller program; loop thread
 * no room SQLite says so: entries wait here, referenced, and are applied when there is room again;
 *         more than METADATA_WAITING_MAX of them end the process (the log has no room either) */
#ifndef FLOTILLA_CONTROLLER_STATE_METADATA_MACHINE_H
#define FLOTILLA_CONTROLLER_STATE_METADATA_MACHINE_H

#include "common/raft/state_machine.h"
#include "controller/state/apply.h"

#define METADATA_WAITING_MAX 4096
#define METADATA_RETRY_MS 1000

struct metadata_machine;

struct metadata_events {
    void (*role_changed)(void *owner, enum replica_role role, uint32_t term, uint64_t leader);
    /* It leads, and all that was committed before is in the store. */
    void (*serving)(void *owner, uint32_t term);
    /* A batch of entries was applied: look at store_facts()->version. */
    void (*applied)(void *owner);
    /* The store's content was replaced by a snapshot: whatever was read before is stale. */
    void (*replaced)(void *owner);
    void (*stopped)(void *owner, enum status why, const char *text);
    /* The replica is gone after this call. */
    void (*closed)(void *owner);
    /* Entries wait for room, and have for a second; said each second. */
    void (*has_no_room)(void *owner);
};

/* What a proposer waits for. Zeroed, then metadata_wait right after replica_propose answered OK with
 * the proposal's index and term; read in the proposal's callback, which comes after apply. */
struct metadata_waiter {
    bool is_applied; /* false in a callback with OK: no room, it will be applied later */
    struct apply_result result;
    /* private */
    uint64_t index;
    uint32_t term;
    struct list node;
};

void metadata_machine_new(struct env *env, struct store *store,
                          const struct metadata_events *events, void *owner,
                          struct metadata_machine **out);
void metadata_machine_free(struct metadata_machine *m);
extern const struct state_machine metadata_machine_table; /* for replica_spec.machine */

void metadata_wait(struct metadata_machine *m, struct metadata_waiter *w, uint64_t index,
                   uint32_t term);
/* Idempotent; a waiter that was applied needs it no more. */
void metadata_forget(struct metadata_waiter *w);

#endif
