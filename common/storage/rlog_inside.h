/* rlog_inside -- the body of struct rlog, for the files rlog*.c alone. One noun a file:
 *   rlog            facts, append, release, the turn; what is true in memory
 *   rlog_write      the data lane: rounds of the group commit, and the roll
 *   rlog_journal    small appends become durable in the journal, beside the data lane
 *   rlog_cut        the data lane: the cut
 *   rlog_seal       the index lane: records written and synced behind the data
 *   rlog_checkpoint the index lane: X moves; segments are dropped and unlinked
 *   rlog_compact    segments written anew; they take their place by a checkpoint
 *   rlog_files      the files of the active segment, opened on demand
 *   rlog_read, rlog_find
 *   rlog_mend       damage in sealed bytes, undone in place with what another replica has
 *   rlog_mark       damage that stays, remembered for the next start
 *   rlog_recover    from a folder to a struct rlog; rlog_adopt, rlog_create, rlog_close, rlog_remove
 *
 * Two lanes, each with at most one operation at a time:
 *   data   COMMIT, CUT, ROLL: the log file of the segment that is written
 *   index  WRITE, SYNC, CHECKPOINT: its index file, partition.meta
 * A cut and a roll touch both files: they begin only when the index lane is idle, and it begins
 * nothing while they wait. Loop-side code changes state and marks the log dirty; at the end of the
 * turn rlog_turn starts what can start. */
#ifndef FLOTILLA_STORAGE_RLOG_INSIDE_H
#define FLOTILLA_STORAGE_RLOG_INSIDE_H

#include "common/storage/journal.h"
#include "common/storage/replica_meta.h"
#include "common/storage/rlog.h"
#include "common/storage/segment.h"
#include "common/storage/tail.h"

enum {
    INDEX_QUEUE_BYTES = 4096, /* records are written at this many, or after */
    INDEX_QUEUE_US = 1000 * 1000,
    INDEX_SYNC_BYTES = 8 << 20, /* of data whose records are not synced, or after */
    INDEX_SYNC_US = 10 * 1000 * 1000,
    /* Records kept in memory at open so that a cut finds its place: more than a leader ever has
     * uncommitted. A deeper cut reads one record from disk. */
    RECOVERED_RECORDS = LIMIT_UNCOMMITTED_ENTRIES + LIMIT_INFLIGHT_ENTRIES,
};

enum data_lane { DATA_IDLE, DATA_COMMIT, DATA_CUT, DATA_ROLL, DATA_CLOSE };
enum index_lane { INDEX_IDLE, INDEX_WRITE, INDEX_CHECKPOINT, INDEX_CLOSE };

enum slot_state {
    SLOT_NONE,     /* the files are closed */
    SLOT_WAITING,  /* in the shard's queue */
    SLOT_GRANTED,  /* the next turn opens the files */
    SLOT_OPENING,  /* a job runs, or the retry timer does */
    SLOT_OPEN,     /* the lanes may start operations */
    SLOT_YIELDING, /* running operations finish, and then the files are closed */
    SLOT_FAILED,   /* the files could not be opened, and the log has stopped */
};

struct file_slot {
    enum slot_state state;
    struct list node;     /* file_slots.waiting or .by_use */
    uint64_t first_index; /* of the segment that the job works on */
    struct env_job job;
    enum status result;
    struct env_timer retry;
    unsigned retries;
};

struct rlog_journal {
    struct journal_member member;
    uint64_t frame_last;    /* what the running frame makes durable; a cut lowers it */
    uint64_t flush_index;   /* the segment is wanted up to here */
    struct env_timer retry; /* runs after a flush that found the disk full */
    /* While the log opens, the records to replay. During a cut, those from before it. Else NULL. */
    struct buf *backlog;
    uint64_t recalled_replica_id; /* whose backlog was looked up */
    /* One entry at a time is timed from its append until it is durable. Index 0: none is. */
    uint64_t timed_index, timed_since_us;
};

struct cut_run;
struct roll_run;
struct seal_run;

struct rlog {
    struct rlog_shard *shard;
    struct env *env;
    char *folder;
    struct rlog_options options;
    const struct rlog_events *events;
    void *owner;

    /* what is true in memory */
    struct replica_meta meta; /* its annals go up to last_index */
    uint64_t last_index;
    uint32_t last_term;
    uint64_t offset_end;
    uint64_t size_bytes;       /* of all segments */
    struct segment **segments; /* oldest first, at least one; the last is appended to */
    size_t segments_n, segments_capacity;
    struct segment **compacted; /* what is left of those before, oldest first */
    size_t compacted_n;
    uint64_t clean_offset;
    struct tail tail;
    struct tail_member tail_member;
    const struct account
        *peers_account; /* what entries count against that are not the shard's; or NULL */
    uint64_t released_index;
    uint64_t cut_generation;
    bool is_elsewhere; /* a mount or a link leads its folder to a disk that syncfs does not reach */

    /* how far the disk is: last_index >= handed >= durable >= stored >= indexed >= sealed */
    uint64_t handed_index;  /* bytes up to here may be in the file or the journal */
    uint64_t durable_index; /* synced in the segment or the journal */
    uint64_t stored_index;  /* synced in the segment */
    uint64_t indexed_index; /* record written */
    uint64_t sealed_index;  /* record synced */

    bool is_full;  /* it has stopped writing */
    char *problem; /* why; NULL if the disk is full */
    struct rlog_close *closing;
    struct env_deferred turn;

    /* data lane */
    enum data_lane data;
    struct segment *writing;    /* that `files` belong to; NULL while a cut is looking for it */
    struct segment_files files; /* open only while the log has a slot */
    struct file_slot slot;
    struct commit_member member;
    struct rlog_journal journal;
    uint64_t round_last; /* what the running round stores; a cut lowers it */
    struct slice *pieces;
    struct buf **piece_bufs; /* references that the round holds */
    size_t pieces_n, pieces_capacity;
    uint64_t cut_index; /* the disk is to be cut here; 0 = no cut waits */
    uint64_t cut_position;
    uint64_t cut_segment_first;
    struct segment **doomed; /* cut off; their files, if made, go with the next cut */
    size_t doomed_n, doomed_capacity;
    struct cut_run *cut;
    struct roll_run *roll;

    /* index lane */
    enum index_lane index;
    struct env_timer index_timer;
    uint64_t queued_since_us;   /* the oldest record that is not written */
    uint64_t unsealed_since_us; /* the oldest record that is not synced */
    uint64_t durable_bytes;     /* counts up; a mark of it was taken when the index was synced */
    uint64_t sealed_bytes;
    uint64_t index_stamp;   /* of the group commit, after the last write of records */
    uint64_t index_suspect; /* records from here on were read at open, perhaps from a cache that the
                               disk never saw: rewritten before anything relies on them; 0 = none */
    bool index_pressed;     /* memory is short: write the queued records now */
    uint64_t index_rests_until_us; /* after a write that found no room */
    uint64_t seal_target;          /* what the running write covers; a cut lowers it */
    struct seal_run *seal;
    struct list checkpoints; /* waiting */
    struct checkpoint_run *checkpoint;

    /* dropped by retention, oldest first; unlinked when no reader holds them */
    struct segment **dropped;
    size_t dropped_n, dropped_capacity;
    char stale_state[64]; /* a state file that no meta names any more; "" = none */
    struct trim_run *trim;

    struct list reads; /* struct read_job: running on other threads */
    struct compaction_run *compaction;
};

/* ---- rlog.c ---- */
struct rlog *rlog_new(const struct rlog_open *op);
void rlog_free(struct rlog *l);
/* Ends the making: timers, members, budget. On the loop, once the facts are in place. */
void rlog_begin(struct rlog *l);
void rlog_dirty(struct rlog *l);
void rlog_count_size(struct rlog *l);
void rlog_tail_changed(struct rlog *l);
/* The segment that holds index, or that it would be appended to; NULL below the first. */
struct segment *rlog_segment_at(const struct rlog *l, uint64_t index);
static inline struct segment *rlog_segment_last(const struct rlog *l)
{
    return l->segments[l->segments_n - 1];
}
void rlog_segment_push(struct rlog *l, struct segment *take);
void segments_push(struct segment ***at, size_t *n, size_t *capacity, struct segment *take);
struct segment_view rlog_view(const struct rlog *l, const struct segment *s);
/* Tells the owner, once, that nothing more is written. Call it from the callback of the failed job. */
void rlog_stop_writing(struct rlog *l, uint64_t first, enum status why);

/* ---- rlog_files.c ---- */
/* Takes over the files that recovery has left open. */
void rlog_files_begin(struct rlog *l);
void rlog_files_close(struct rlog *l);
/* The first and the last step of a turn. */
void rlog_files_next(struct rlog *l);
void rlog_files_used(struct rlog *l);
/* Whether an operation on l->files may start now. If not, another turn follows when it may, or when
 * the slot's state has become SLOT_FAILED. */
bool rlog_files_ready(struct rlog *l);
/* Closes the files for good and stops the log. No job may be using them. */
void rlog_files_fail(struct rlog *l, enum status why);

/* ---- rlog_write.c ---- */
void rlog_write_init(struct rlog *l);
void rlog_write_next(struct rlog *l);
void rlog_write_close(struct rlog *l);
/* A new segment if the last one is full, or has no room for a batch of that size. */
void rlog_roll_if_full(struct rlog *l, uint32_t length_bytes);
bool rlog_roll_waits(const struct rlog *l);
/* Size at which the next segment begins. */
uint64_t rlog_segment_bytes(const struct rlog *l);
/* The running roll makes the segment that begins there. */
bool rlog_roll_makes(const struct rlog *l, uint64_t first_index);

/* Raises durable_index to `index`, unless it is there already, and tells the owner. */
void rlog_made_durable(struct rlog *l, uint64_t index);

/* ---- rlog_journal.c ---- */
/* Before recovery: takes the log's backlog along. */
void rlog_journal_recall(struct rlog *l, const struct rlog_id *id);
/* In recovery's job: the batches of that backlog that continue a log with this last entry. */
struct buf *rlog_journal_replay(const struct rlog *l, uint64_t last_index, uint32_t last_term);
void rlog_journal_begin(struct rlog *l);
void rlog_journal_close(struct rlog *l);
/* Offers the waiting entries to the journal. False: they must be written to the segment. */
bool rlog_journal_next(struct rlog *l);
bool rlog_journal_flush_is_due(const struct rlog *l);
/* OK: the segment has the entry. BUSY: it will, and a turn follows. DISK_FULL. */
enum status rlog_journal_flush_to(struct rlog *l, uint64_t index);
/* After a round that found the disk full. False: the log cannot go on without that round. */
bool rlog_journal_postpone_flush(struct rlog *l);
void rlog_journal_stored(struct rlog *l);
/* After an append, and when `bytes` of entries up to `index` have become durable. */
void rlog_journal_time_append(struct rlog *l);
void rlog_journal_time_durable(struct rlog *l, uint64_t index, uint64_t bytes);
/* Before the entries leave memory, and after they have left the disk. */
void rlog_journal_before_cut(struct rlog *l);
void rlog_journal_after_cut(struct rlog *l);
/* Whether a closing log has nothing more to wait for. */
bool rlog_journal_is_settled(const struct rlog *l);

/* ---- rlog_cut.c ---- */
void rlog_cut_next(struct rlog *l);
void rlog_cut_close(struct rlog *l);

/* ---- rlog_seal.c ---- */
void rlog_seal_next(struct rlog *l);
void rlog_seal_close(struct rlog *l);
/* After the stored end rose by entries of so many bytes. */
void rlog_seal_queue(struct rlog *l, uint64_t bytes);
/* Whether all records that were written are synced; and the note that a sync has made them so. */
bool rlog_seal_is_synced(struct rlog *l);
void rlog_seal_synced(struct rlog *l);
/* Records (indexed, to] as bytes, from memory. */
struct record_run rlog_seal_records(const struct rlog *l, uint64_t to);
/* For jobs that make the index of the writing segment complete: what to do, copied on the loop. */
struct seal_plan {
    struct env *env;
    struct env_file *index;
    char path[STORAGE_PATH_SIZE];
    struct index_head head;
    uint64_t suspect, suspect_end; /* records to rewrite in place */
    struct record_run run;
    bool sync;
};
struct seal_plan rlog_seal_plan(const struct rlog *l, uint64_t to, bool sync);
/* The last one of a log that closes. */
struct seal_run *rlog_seal_last(struct rlog *l);
void rlog_seal_last_work(struct rlog *l);
/* In a job. OK, DISK_FULL. */
enum status seal_plan_work(const struct seal_plan *plan);
/* On the loop, after OK; `target` is what a cut left of it. */
void rlog_sealed(struct rlog *l, uint64_t target, bool synced);

/* ---- rlog_checkpoint.c ---- */
void rlog_checkpoint_next(struct rlog *l);
void rlog_trim_next(struct rlog *l);
void rlog_checkpoint_close(struct rlog *l);

/* ---- rlog_compact.c ---- */
/* What l->compacted is once the run's file has taken its place: room for one more than there are now.
 * False: what it was made of is not there any more. */
bool compaction_list(const struct rlog *l, const struct compaction_run *run, struct segment **out,
                     size_t *n);
/* How many of l->segments go with it, and what is clean then. */
size_t compaction_takes(const struct compaction_run *run);
uint64_t compaction_clean_offset(const struct compaction_run *run);
void rlog_compact_close(struct rlog *l);

/* ---- rlog_read.c ---- */
/* A read on another thread: the segment is pinned, and a cut does not touch the disk before every
 * read that began before it has ended. */
struct read_job {
    struct list node; /* rlog.reads */
    struct segment *segment;
    uint64_t cut_generation;
    uint64_t awaited_ms; /* since when a reader waits for the segment; 0 = none does */
    uint64_t cut_low;    /* lowest index cut off meanwhile; UINT64_MAX = none */
    struct env_job job;
    struct env_deferred later; /* an answer that needed no job: never from inside the start */
    void (*free)(struct read_job *job);
};
void rlog_read_job_begin(struct rlog *l, struct read_job *job, void (*free)(struct read_job *job));
void rlog_read_job_pin(struct rlog *l, struct read_job *job, struct segment *s);
void rlog_read_job_unpin(struct rlog *l, struct read_job *job);
void rlog_read_job_end(struct rlog *l, struct read_job *job);
void rlog_reads_close(struct rlog *l);
void rlog_tell_damage(struct rlog *l, struct rlog_range where);
/* The first segment that holds an offset above `offset`, compacted or not; NULL if there is none. */
struct segment *rlog_segment_of_offset(const struct rlog *l, uint64_t offset);
/* The first segment, compacted or not, that ends behind this index or number. */
struct segment *rlog_segment_from(const struct rlog *l, uint64_t index);
void rlog_read_note_cut(struct rlog *l, uint64_t index);
bool rlog_reads_older_than_cut(const struct rlog *l);

/* ---- rlog_close.c ---- */
void rlog_close_next(struct rlog *l);

/* ---- rlog_recover.c, rlog_adopt.c: blocking ---- */

/* What a start knows besides the folder. */
struct recovery {
    struct rlog *log;      /* filled */
    bool is_folder_synced; /* as in struct rlog_open */
    enum status hard_state_status;
    struct hard_state_value hard_state;
    bool accepts_lost_journal;
    struct err *err;
    enum replica_fault fault;
    struct rlog_range damage; /* FAULTY: the entries whose bytes were read in vain */
    uint64_t marked_index;
    bool found[LOG_FINDS_N];
};
/* Of the file that rlog_mark_damage makes; 0: it is another. */
uint64_t damage_mark_index(const char *name);
/* OK, FAULTY, NOT_FOUND, DISK_FULL, DENIED. */
enum status rlog_recover(struct recovery *r);
/* Finishes an adoption up to its meta. OK: *index is what the log ends with at least now; 0 = there
 * was none. */
enum status rlog_adopt_finish(struct env *env, const char *folder, uint64_t *index,
                              struct err *err);
/* Removes `adopt` and incoming/. */
void rlog_adopt_forget(struct env *env, const char *folder);

#endif
