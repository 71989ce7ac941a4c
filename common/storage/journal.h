/* The journal makes the small appends of all logs durable with one write and one sync. The logs
 * write the same entries to their segments later. docs/internals/storage.md has the design and the
 * argument for its safety.
 *
 * An entry stays in the journal until its log reports that the segment has it. The entries of a log
 * that is not open are its backlog, which stays until the log has been opened or erased.
 *
 * One journal per shard, owned by struct node and used only on the event loop. It keeps its position
 * in the hard state, so journal_end must precede hard_state_end. */
#ifndef FLOTILLA_STORAGE_JOURNAL_H
#define FLOTILLA_STORAGE_JOURNAL_H

#include "common/base/err.h"
#include "common/env/env.h"
#include "common/storage/hard_state.h"

struct journal;
struct writer;

struct journal_options {
    struct env *env;
    struct hard_state *hard_state;
    const char *folder;
    /* The next file starts when the current one has this size, or holds this many bytes of entries.
     * Logs keep those entries in memory. A file that many logs share holds up to four times as many.
     * A size of 0 disables writing. */
    uint64_t file_bytes, entries_bytes;
};

/* Blocking. Reads what a crash has left into backlogs. If acknowledged entries may be missing, it
 * marks every replica in the hard state (HARD_STATE_END_UNKNOWN) and still returns OK. */
enum status journal_open(const struct journal_options *options, struct journal **out,
                         struct err *err);
/* Call it when all logs are closed. Removes the files unless there is a backlog. */
void journal_end(struct journal *j, void (*on_ended)(void *owner), void *owner);
/* The journal has ended, or the env has. NULL is fine. */
void journal_free(struct journal *j);

/* A log that writes to the journal. Zeroed except for its callbacks and group at first. */
struct journal_member {
    /* Adds the records of the next frame (journal_record_encode). Returns the index of the last
     * one, or 0 if there is none. */
    uint64_t (*take)(struct journal_member *m, struct writer *records);
    /* The frame is durable (OK), or the entries must be written to the segment instead. */
    void (*done)(struct journal_member *m, enum status result);
    /* Asks the log to write and sync its segment up to this index. */
    void (*flush)(struct journal_member *m, uint64_t index);
    uint64_t raft_group; /* orders the flushes */
    bool is_in_frame;    /* between take and done */
    /* private */
    struct list queued, holding;
    uint64_t last_index;    /* of its newest entry in the journal */
    uint64_t retired_index; /* of its newest entry in a retired file; 0 = none */
    uint64_t held_bytes;    /* journaled since its last release */
    uint64_t file_serial;   /* of the file that has its newest entry */
    uint64_t policy_epoch;
};

/* Whether it takes appends now. If it is stopped, asking makes it start when it can. */
bool journal_is_ready(struct journal *j);
/* An append above this size is large, and is never journaled. `j` may be NULL. */
uint64_t journal_large_bytes(const struct journal *j);
/* The largest append that the journal takes now. It is lower on a disk that lacks bandwidth. */
uint64_t journal_append_bytes_max(const struct journal *j);
/* Reports an append that has become durable, here or in its segment; see journal_policy.h. */
void journal_count_append(struct journal *j, struct journal_member *m, uint64_t bytes,
                          uint64_t wait_us);
/* Whether a small or medium append has waited long in the last seconds. `j` may be NULL. */
bool journal_has_slow_appends(const struct journal *j);
/* Queues the member for the next frame. Idempotent. */
void journal_add(struct journal *j, struct journal_member *m);
/* The segment is synced up to `stored_index`, and the log has durably lost what followed
 * `last_index`. Pass UINT64_MAX for that if it has lost nothing. */
void journal_release(struct journal *j, struct journal_member *m, uint64_t stored_index,
                     uint64_t last_index);
/* The log is closed. `take_backlog` has the records that its segment lacks, or is NULL. */
void journal_leave(struct journal *j, struct journal_member *m, struct buf *take_backlog);

/* The records of a closed log in index order, or NULL. Borrowed until the next turn. */
struct buf *journal_backlog(const struct journal *j, uint64_t raft_group, uint64_t replica_id);
/* The log has been recovered, and its segment is synced. */
void journal_drop_backlog(struct journal *j, uint64_t raft_group, uint64_t replica_id);

struct journal_stats {
    uint64_t frames, frames_bytes, members;
    uint64_t backlog_bytes;
    uint64_t last_us, duration_last_us; /* when the latest frame began, and how long it took */
    uint64_t frame_age_us; /* how long the current write has been running; 0 = none is */
};
struct journal_stats journal_stats(const struct journal *j);

#endif
