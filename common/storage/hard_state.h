/* hard_state -- (term, vote, durable end) of every replica of this process, in one preallocated file.
 * life    hard_state_open (blocking, at start: read, judge, write anew, sync, rename, sync folder)
 *         -> hard_state_put ... hard_state_forget -> hard_state_end -> hard_state_close
 * order   a put is called back when it is durable; a round writes all puts that wait, in one twin of
 *         each touched block, with one fdatasync in a job class of its own: a thousand elections
 *         cost one sync. The twins alternate, so a crash tears only the older.
 *         A second later the elder twin gets the same values, so that rot in one is no loss.
 * disk    a failed write or sync ends the process (env_fatal). A full copy-on-write file system is
 *         the exception: the puts wait, and the round is repeated every second. A block of which no twin is whole
 *         makes its replicas' state unknown: from then on hard_state_get answers FAULTY, not
 *         NOT_FOUND, for every replica that is in no other block (also after later starts). So who
 *         creates a replica puts its first value before the log is opened.
 * room    a file holds at least twice the replicas found at open; beyond it is written anew, larger
 *         (no room for that: those puts wait, the others go on).
 * age     the folder's stands here too, under raft group 0, and so does the journal's anchor:
 *         no replica may be put or forgotten there.
 * watch   the duration of its own fdatasync is the watchdog of a hung disk (hard_state_sync_age_us).
 * owner   struct host; loop thread, but hard_state_open which may run in a job */
#ifndef FLOTILLA_STORAGE_HARD_STATE_H
#define FLOTILLA_STORAGE_HARD_STATE_H

#include "common/base/err.h"
#include "common/env/env.h"

struct hard_state;

struct hard_state_value {
    uint32_t term;        /* 0 = never heard of any */
    uint64_t vote;        /* replica id voted for in `term`; 0 = nobody */
    uint64_t durable_end; /* last index known durable when this was written: a log that ends before
                             it has lost data (a cut lowers it first) */
};

/* The durable end of a replica that may have lost entries. No log reaches it. */
#define HARD_STATE_END_UNKNOWN UINT64_MAX

struct hard_state_put {
    void (*cb)(struct hard_state_put *put);
    /* private */
    struct list node;
    size_t slot_number;
    struct hard_state_value value;
};

/* `path` is the file. Creates it if there is none and `may_create`; NOT_FOUND otherwise. */
enum status hard_state_open(struct env *env, const char *path, bool may_create,
                            struct hard_state **out, struct err *err);
/* on_ended comes once, never from inside, when what was put before is durable (or finds no room) and
 * nothing else is being written either: the elder twin, the watchdog's pulse. A put that comes later is
 * not written, and not called back. Then hard_state_close. */
void hard_state_end(struct hard_state *hs, void (*on_ended)(void *owner), void *owner);
/* It has ended, or the env has. */
void hard_state_close(struct hard_state *hs);

/* `make_room` is called in a job, with the file's directory, when a put finds the disk full. It returns
 * whether it has freed any space. */
void hard_state_on_disk_full(struct hard_state *hs,
                             bool (*make_room)(struct env *env, const char *folder));

/* The raft group of the only replica with this id; 0 if there is none, or more than one. */
uint64_t hard_state_group_of(const struct hard_state *hs, uint64_t replica_id);
/* What the file said at open, or what was put since. NOT_FOUND: no such replica. FAULTY: its block
 * is damaged. */
enum status hard_state_get(struct hard_state *hs, uint64_t raft_group, uint64_t replica_id,
                           struct hard_state_value *out);
/* Writes the value; makes room for the replica if it has none. put->cb once, when durable. Puts of
 * one replica become durable in order. */
void hard_state_put(struct hard_state *hs, uint64_t raft_group, uint64_t replica_id,
                    struct hard_state_value value, struct hard_state_put *put,
                    void (*cb)(struct hard_state_put *put));
/* Forgets a replica that was erased; its room is used again after the next round. */
void hard_state_forget(struct hard_state *hs, uint64_t raft_group, uint64_t replica_id);
/* Blocking, before the first put. Sets every replica's durable end to HARD_STATE_END_UNKNOWN, and
 * slot `id` of raft group 0 to `value`, in one atomic write. */
enum status hard_state_forget_ends(struct hard_state *hs, uint64_t id,
                                   struct hard_state_value value, struct err *err);
/* Blocking, before the first put. Sets the age, and moves every replica `terms` terms ahead, in one
 * atomic write. */
enum status hard_state_advance(struct hard_state *hs, uint64_t age, uint32_t terms,
                               struct err *err);
/* A write and a sync for nothing but their duration, unless some run already: the watchdog's pulse. */
void hard_state_probe(struct hard_state *hs, bool ages);
/* A number that the file holds durably. It grows with each pulse that `ages`, and in no other way: a file that says
 * less than was heard of it is an old copy. 0: not known, a block was lost. */
uint64_t hard_state_age(const struct hard_state *hs);
/* How long the sync that runs now has been running; 0 = none runs. */
uint64_t hard_state_sync_age_us(const struct hard_state *hs);

#endif
