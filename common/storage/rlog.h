/* rlog -- the log of one replica: raft log and Kafka log are the same thing. Ordered segments
 * (<first index, 20 digits>.log and .index) in one folder with partition.meta.
 * life    rlog_create (blocking: a new, durable, empty folder) -> rlog_open (job: recovery) ->
 *         append / cut / read / checkpoint -> rlog_close (clean: index complete) or _dispose
 * owner   struct replica; loop thread; blocking work in jobs, at most one writing job at a time
 * order   last >= durable >= stored >= indexed, always. A durable entry is synced in the journal or
 *         in its segment, a stored one in its segment. An index record exists only for stored
 *         bytes: the index is the seal (Alagappan et al., "Protocol-Aware Recovery", FAST 2018)
 * time    appends and cuts take effect in memory at once, and on disk in the order of the calls:
 *         bytes appended after a cut are written after the cut's own syncs.
 * memory  the last entries keep their pieces: until indexed, and released by the owner
 *         (rlog_release_to) or in the way of what peers send, after that as long as the shard's tail budget lasts. Runs of terms,
 *         segment facts and configurations are in memory; index records of old segments on disk. */
#ifndef FLOTILLA_STORAGE_RLOG_H
#define FLOTILLA_STORAGE_RLOG_H

#include "common/base/err.h"
#include "common/base/uuid.h"
#include "common/env/env.h"
#include "common/storage/aborted_txn.h"
#include "common/storage/entry.h"
#include "common/storage/group_commit.h"
#include "common/storage/hard_state.h"
#include "proto/replica_problem.h"

struct journal;
struct offset_set;
struct rlog;
struct tail_budget; /* one per shard: bytes that logs keep only to serve readers from memory */

struct rlog_id {
    struct uuid cluster_id;
    struct uuid topic_id; /* zero for the metadata group */
    int32_t partition;
    uint64_t raft_group;
    uint64_t replica_id;
};

/* A configuration of the raft group as its entry has it; bytes are raft's encoding. */
struct rlog_configuration {
    uint64_t index;
    struct buf *bytes;
};

/* Entries from first_index on have this term, until the next run. */
struct rlog_term_run {
    uint64_t first_index;
    uint64_t first_offset;
    uint32_t term;
};

/* State at or below the commit index up to which entries need not be applied again. */
struct rlog_checkpoint {
    uint64_t index;
    uint32_t term;
    uint64_t offset;           /* next offset after `index` */
    uint64_t log_start_offset; /* as of index */
    uint64_t configuration_index;
};

/* What a new folder starts from: no entry, base = (index, term) before the first. A founded group's
 * first voters: index B = 2, term 1, the founding configuration at B. A newcomer: all zero. */
struct rlog_birth {
    struct rlog_id id;
    uint64_t base_index;
    uint32_t base_term;
    struct slice configuration; /* at base_index; null for a newcomer */
};

/* Entries [from, end); both 0: none. */
struct rlog_range {
    uint64_t from, end;
};

struct rlog_events {
    /* Entries up to `index` are durable, and still those in the log. Rising between cuts. */
    void (*on_durable)(void *owner, uint64_t index);
    /* The disk is full, or a file cannot be opened (rlog_problem): entries from `first` on were not
     * written. The owner closes this log, waits, and opens it again (recovery cuts the unsynced tail). */
    void (*on_disk_full)(void *owner, uint64_t first);
    /* A reader met damage among these; it is told FAULTY next. See rlog_mending. May be NULL. */
    void (*on_damage)(void *owner, struct rlog_range where);
};

/* What a start may find in a log's folder, by metrics' name. The last four it cannot put right: that
 * replica is faulty. */
#define LOG_FINDS(X)                                                                               \
    X(WHOLE, "nothing_to_mend")                                                                    \
    X(UNSEALED_TAIL, "unsealed_tail") /* entries behind the seal: written anew and sealed */       \
    X(TORN_TAIL, "torn_tail")         /* bytes behind the last entry: cut off */                   \
    X(NO_INDEX, "no_index")           /* missing, or its header damaged: made anew */              \
    X(NO_RECORD, "no_record")         /* one below the seal: made from its batch */                \
    X(SEGMENT_BEGUN, "segment_begun") /* and empty: removed */                                     \
    X(SEGMENT_LEFT, "segment_left")   /* below the base: removed */                                \
    X(FILE_LEFT, "file_left")         /* of a checkpoint or a copy that came to nothing */         \
    X(COPY_ADOPTED, "copy_adopted")   /* a crash had come in between */                            \
    X(JOURNAL, "journal_replayed")    /* entries that only the journal had: appended */            \
    X(DAMAGE, "damage")                                                                            \
    X(LOST_END, "lost_end") /* shorter than was promised */                                        \
    X(LOST_VOTE, "lost_vote")

enum log_found {
#define X(name, text) LOG_FOUND_##name,
    LOG_FINDS(X)
#undef X
        LOG_FINDS_N
};

/* Which logs have their active segment open; see rlog_files.c. Zeroed at first. */
struct file_slots {
    struct list by_use;  /* logs that can be told to yield, least recently used first */
    struct list waiting; /* logs that need a slot, in order of arrival */
    size_t held_n, yielding_n, waiting_n;
    size_t shortage_max; /* the number of slots until shortage_ends_ms */
    uint64_t shortage_ends_ms;
};

struct rlog_shard { /* what the logs of one loop share */
    struct env *env;
    struct group_commit *group_commit;
    struct journal *journal; /* NULL: every append is synced in its segment */
    struct hard_state *hard_state;
    struct tail_budget *tail;
    struct account *account;     /* of bytes read from disk for readers; NULL = not counted */
    uint64_t segment_bytes;      /* of logs whose options say nothing */
    uint64_t finds[LOG_FINDS_N]; /* how many starts found it */
    uint64_t durable_entries, durable_bytes; /* counted once, however often they were written */
    size_t reads_n;                          /* read jobs of all logs that have not ended */
    struct file_slots file_slots;
};

/* How long the oldest running write of entries has been waiting for the disk; 0: none runs. */
uint64_t rlog_sync_age_us(const struct rlog_shard *shard);

/* How many logs may have their files open at once. It follows the descriptor limit. */
size_t rlog_open_logs_max(struct rlog_shard *shard);
/* Closes the files of idle logs if that limit has been lowered. */
void rlog_balance_files(struct rlog_shard *shard);

struct rlog_options {
    uint64_t segment_bytes; /* topic's segment.bytes; 0: as the shard says */
    /* The age at which a segment ends; 0: none. For copies alone: a living log is rolled by its
     * owner. */
    int64_t segment_ms;
    /* Retention deletes whole segments, so a compacted segment only combines records from one period
     * of this length. 0: no limit. */
    int64_t compacted_period_ms;
};

/* Blocking, for a job: writes partition.meta and the first segment into `folder` (made here), all
 * durable, the parent's entry too. Idempotent: a folder of the same id and birth is OK, another is
 * CONFLICT. DISK_FULL leaves nothing behind. */
enum status rlog_create(struct env *env, const char *folder, const struct rlog_birth *birth,
                        struct err *err);
/* Blocking: who a folder says it is; NOT_FOUND, FAULTY. */
enum status rlog_identify(struct env *env, const char *folder, struct rlog_id *out);
/* Blocking: the files of a log that is closed, then its folder. Who is interrupted calls it again. */
enum status rlog_remove(struct env *env, const char *folder);
/* So many of the files at most; BUSY: there are more. */
enum status rlog_remove_some(struct env *env, const char *folder, size_t files_max);

struct rlog_open {
    struct rlog_shard *shard;
    char folder[256];
    struct rlog_options options;
    /* For a forced recovery: also open a log whose last entries were lost with the journal. */
    bool accepts_lost_journal;
    const struct rlog_events *events;
    void *owner;
    /* The caller has synced the shard's file system since the folder last changed. */
    bool is_folder_synced;
    /* Not NULL: rlog_create_all has just created the folder with it, so recovery is skipped. */
    const struct rlog_birth *birth;
    /* OK: *log is the owner's. FAULTY: err names file and position. DISK_FULL: later again.
     * IO: the disk does not take what is to be put right; once more, all of that is written anew.
     * NOT_FOUND: no folder. DENIED: no permission or descriptor; err says which, later again. */
    void (*cb)(struct rlog_open *op, enum status result, struct rlog *take_log);
    struct err err;
    enum replica_fault fault; /* after a failure */
    struct rlog_range damage; /* FAULTY: where rlog_mending may help */
    uint64_t marked_index;    /* OK: as rlog_mark_damage has left it */
    /* private */
    struct env_job job;
    struct rlog *log;
    void *run;
    enum status result;
};

void rlog_open_start(struct rlog_open *op);
/* When the env has ended before cb: frees memory, no I/O. Fine after cb. */
void rlog_open_dispose(struct rlog_open *op);

struct rlog_close {
    void (*cb)(struct rlog_close *op);
    /* private */
    struct rlog *log;
    struct env_job job;
};
/* Refuses new work, waits for what runs, completes and syncs the index, calls back, frees. */
void rlog_close_start(struct rlog *l, struct rlog_close *op, void (*cb)(struct rlog_close *op));
/* When the env has ended: frees memory, no I/O. */
void rlog_dispose(struct rlog *l);

/* ---- facts, from memory ---- */

struct rlog_facts {
    struct rlog_id id;
    uint64_t base_index; /* entry before the first that is held */
    uint32_t base_term;
    uint64_t last_index; /* base_index when empty */
    uint32_t last_term;
    uint64_t durable_index;
    uint64_t offset_end;     /* next offset */
    uint64_t offset_base;    /* first offset that is held; >= what log start says after retention */
    uint64_t offset_at_base; /* next offset behind base_index: below it all was compacted */
    uint64_t first_number;   /* lowest that rlog_read.from_disk knows; base_index + 1 or below */
    uint64_t clean_offset;   /* below it each key stands once */
    uint64_t size_bytes;     /* of all segments */
    struct rlog_checkpoint checkpoint;
};
void rlog_facts(const struct rlog *l, struct rlog_facts *out);
/* After on_disk_full: the cause, naming the file, unless it is a full disk. Otherwise NULL. */
const char *rlog_problem(const struct rlog *l);
/* Two of them, for who asks after each message. */
uint64_t rlog_offset_end(const struct rlog *l);
uint64_t rlog_last_index(const struct rlog *l);
uint64_t rlog_durable_index(const struct rlog *l);
/* Of the entries between the two. */
uint64_t rlog_unwritten_bytes(const struct rlog *l);
/* Whether a segment is to have it: an entry, or what has this number since a compaction. */
bool rlog_has(const struct rlog *l, uint64_t index);
/* Term of the entry at index, base_index included; 0 if outside [base_index, last_index]. */
uint32_t rlog_term(const struct rlog *l, uint64_t index);
/* Runs of terms over everything held, rising; the first may have begun below. Borrowed until the next
 * append, cut or checkpoint. With them OffsetForLeaderEpoch is answered and the place is found where two
 * logs part. */
size_t rlog_term_runs(const struct rlog *l, const struct rlog_term_run **runs);
/* Configurations held, rising by index: the one in force at base first. Borrowed likewise. */
size_t rlog_configurations(const struct rlog *l, const struct rlog_configuration **out);

/* ---- writing ---- */

/* One entry at the end: index last + 1, term >= last term, offset == offset_end, as stamped in the
 * bytes. Takes a reference to piece.buf. Handed to the group commit at the end of the loop turn. */
void rlog_append(struct rlog *l, const struct entry *e);
/* Entries from `index` on leave the log (index > base; the owner knows that they are not committed).
 * In memory at once; on disk by the cut's own order of syncs, before anything appended later. */
void rlog_cut(struct rlog *l, uint64_t index);
/* A cold log is rarely read, as on a follower. Its large appends bypass the page cache. */
void rlog_set_cold(struct rlog *l, bool is_cold);
/* Entries up to index were applied: their pieces may leave memory. */
void rlog_release_to(struct rlog *l, uint64_t index);

/* ---- reading ---- */

/* From memory. OK: *out has a piece (borrowed until the next turn: take a reference).
 * BUSY: on disk only, use rlog_read. OUT_OF_RANGE: below base or beyond last. */
enum status rlog_entry(struct rlog *l, uint64_t index, struct entry *out);

struct rlog_read {
    /* where to begin: by index if != 0, else the entry that holds `offset` (the first with
     * entry_offset_end > offset) */
    uint64_t from_index;
    uint64_t from_offset;
    uint64_t to_index;   /* not beyond: commit index, or last */
    uint64_t end_offset; /* entries from this offset on are not read; 0: no limit */
    size_t bytes_max;   /* at least one entry comes, however big; skip_internal: one with records */
    bool skip_internal; /* Kafka readers: internal batches are left out */
    bool memory_only;   /* what is not there is not read: is_on_disk, and no entries */
    bool is_on_disk;
    bool sizes_only; /* only the index is read, so entries may lack their pieces */
    /* What is there, by from_index, whatever memory has, and behind other readers: to check it. Here
     * entries below base_index have numbers, too: as in their files, and only until the next
     * compaction. Where there is none, both indexes move up to the next one. */
    bool from_disk;
    bool uncaches; /* a segment that is read from its beginning leaves the kernel's cache first */
    /* OK (perhaps 0 entries), OUT_OF_RANGE, FAULTY (the first entry is damaged, from_disk any: file and
     * position in err), IO (no descriptor to look with: later again). */
    void (*cb)(struct rlog_read *op, enum status result);
    /* result, owned by the op until rlog_read_close: entries in order, each with its piece */
    struct entry *entries;
    size_t n;
    struct err err;
    /* private */
    struct rlog *log;
    struct env_job job;
    void *run;
};
/* If all of it is in memory the answer is complete at return: true, no callback. Else false, and the
 * callback comes. */
bool rlog_read_start(struct rlog *l, struct rlog_read *op);
void rlog_read_close(struct rlog_read *op);
/* The offset at which a read from `offset` with skip_internal ends if no limit stops it. A read from
 * disk ends with its segment, unless it reaches the entries in memory. */
uint64_t rlog_read_end_offset(const struct rlog *l, uint64_t offset);
/* How long the oldest read has been waiting for the disk; 0: none is. Those from_disk have time. */
uint64_t rlog_read_age_ms(const struct rlog *l);

/* The first entry whose largest timestamp is >= timestamp_ms, or the one with the largest timestamp
 * of all (timestamp_ms == INT64_MAX), among entries with records in [from_offset, to_index]. */
struct rlog_find {
    int64_t timestamp_ms;
    uint64_t from_offset;
    uint64_t to_index;
    void (*cb)(struct rlog_find *op, enum status result); /* OK, NOT_FOUND, FAULTY, IO */
    struct entry entry;                                   /* without piece */
    struct err err;
    /* private */
    struct rlog *log;
    struct env_job job;
    void *run;
};
void rlog_find_start(struct rlog *l, struct rlog_find *op);

/* ---- damage in sealed bytes: blocking, for jobs ---- */

/* An index record as an address: two replicas of a raft group that have the same have the same entry. */
struct rlog_address {
    uint64_t index;
    uint32_t term;
    uint32_t length_bytes;
    uint32_t batch_crc;
    uint64_t offset, offset_end;
    bool is_compacted; /* found by its offset: index is a number that only this log knows */
};
/* One damaged log: look, fetch what is wanted, take it, look again, until nothing is. Works on the
 * folder, of a closed log or, for committed entries, of an open one. */
struct rlog_mending {
    struct env *env;
    const char *folder;
    uint64_t raft_group;
    struct rlog_range where; /* still to be looked at: `from` rises */
    /* From here on entries may change meanwhile: an open log's end. UINT64_MAX: it is closed. */
    uint64_t open_end;
    struct rlog_address wanted;
    uint64_t entries_n, records_n; /* written anew so far */
    struct err err;
    /* private: for blocks that cannot be read, which are written whole, with all that lies in them */
    struct mending_held *held;
    size_t held_n;
    bool wanted_is_held;
};
/* OK: `wanted` is the first entry there whose record is whole and whose batch is not, or a neighbour of
 * it. NOT_FOUND: all is whole now; damaged records of a full segment whose batches are whole were
 * written anew. OUT_OF_RANGE: no file has it, as after retention. FAULTY: err says why it cannot be
 * mended. BUSY: only while the log is closed. IO: the disk does not take it; nobody should try again.
 * DISK_FULL, DENIED: later. */
enum status rlog_mend_look(struct rlog_mending *m);
/* The batch of the entry that is wanted. CORRUPT: it is another one. Else as above. */
enum status rlog_mend_take(struct rlog_mending *m, struct slice batch);
void rlog_mend_close(struct rlog_mending *m);
/* For the next start, which reads no old segment: this entry is damaged, and stays so; 0: none is. An empty file,
 * damaged-<index>, that is not synced: without it the scrub finds the damage again. */
enum status rlog_mark_damage(struct env *env, const char *folder, uint64_t index);
/* The entry's batch, checked; NOT_FOUND: it is not here, or not whole. */
enum status rlog_lend(struct env *env, const char *folder, uint64_t raft_group,
                      const struct rlog_address *entry, struct buf **out);
/* The newest configuration that partition.meta knows. NOT_FOUND, FAULTY. */
enum status rlog_last_configuration(struct env *env, const char *folder, struct buf **out);

/* ---- compaction: segments are written anew without the records that later ones replaced ---- */

/* The delete horizon of a segment whose only tombstone has expired, but is the log's last record.
 * The segment is due once the log has grown. */
#define DELETE_HORIZON_AT_NEXT_RECORD (INT64_MAX - 1)

/* In the order of their offsets, some segments at a time; each new file takes the place of what it was
 * made of at once, so a run may end anywhere. What is written anew leaves the raft log, whose base
 * moves behind it, and is found by offset only. */
struct rlog_compaction {
    uint64_t below_index; /* segments wholly below it are taken; the last one never is */
    int64_t now_ms, delete_retention_ms;
    /* Expired tombstones from this offset on stay for up to max_ms longer. A segment that keeps one
     * is due again after recheck_ms. All zeros: none is held. */
    struct tombstone_hold {
        uint64_t offset;
        int64_t max_ms, recheck_ms;
    } hold;
    /* Not 0: the run is a purge. It erases the records below this offset, which must not exceed the
     * log start offset, and keeps all others whatever their keys. */
    uint64_t purge_offset;
    /* Not NULL: the run erases the records at these offsets, and like a purge ignores keys. The set
     * must not change before the callback. */
    const struct offset_set *discarded;
    /* Where consumers reach the end of the log. An expired tombstone stays while it is the last
     * record before this offset. 0: no record is treated as the last. */
    uint64_t last_stable_offset;
    size_t keys_max;       /* that a run looks for; what comes behind is the next one's */
    uint64_t leaves_bytes; /* free on the disk, for others who write there; else DISK_FULL */
    /* Asks for the aborted transactions that have batches at or after the offset. The owner must
     * call rlog_compact_take_aborted once, possibly from inside. NULL: the log has none. */
    void (*find_aborted)(struct rlog_compaction *c, uint64_t from_offset);
    /* Asked before each file takes its place: false ends the run. Must not end it itself. */
    bool (*may_replace)(struct rlog_compaction *c);
    /* It has: the raft log may begin later now. */
    void (*on_replaced)(struct rlog_compaction *c);
    /* Once, never from inside the start. OK; CANCELED: ended on the way, or the log has changed;
     * DISK_FULL, FAULTY, TOO_BIG, NO_MEMORY: err says where. */
    void (*cb)(struct rlog_compaction *c, enum status result);
    struct err err;
    struct {
        uint64_t segments, bytes_before, bytes_after; /* of what was replaced */
        uint64_t records_before, records_after;
        uint64_t closed_batches; /* that could not be opened, or not be closed again, and stay */
    } tally;
    /* private */
    struct rlog *log;
};
/* One at a time. */
void rlog_compact_start(struct rlog *l, struct rlog_compaction *c);
/* The callback comes soon. */
void rlog_compact_stop(struct rlog_compaction *c);
/* The response to find_aborted: every aborted transaction with batches in [from_offset, end_offset).
 * The owner chooses the end, above from_offset, to bound the memory; the run asks again when it gets
 * there. The rows are from malloc. Any result but OK ends the run. */
void rlog_compact_take_aborted(struct rlog_compaction *c, enum status result,
                               struct aborted_txn *take_rows, size_t n, uint64_t end_offset);

/* ---- checkpoint, retention ---- */

/* State files are named so: what begins with it and is not what meta names goes at the next start. */
#define RLOG_STATE_PREFIX "state-"

/* Moves X: index complete and synced up to X, then the state file (already written and synced by the
 * owner as <folder>/<state_name>, or NULL), then meta, durable. Afterwards segments that lie wholly
 * below drop_below_index (<= X - W, see raft) are unlinked, oldest first, and older state files. The index
 * counts as segments are numbered at this call: what a compaction merges into them meanwhile stays. */
struct rlog_checkpoint_op {
    struct rlog_checkpoint to;
    uint64_t drop_below_index;                                     /* 0 = drop nothing */
    char state_name[64];                                           /* "" = none */
    void (*cb)(struct rlog_checkpoint_op *op, enum status result); /* OK, DISK_FULL, DENIED */
    /* private */
    struct compaction_run *compaction; /* X stays, and its file takes its place */
    struct rlog *log;
    struct env_job job;
    void *run;
};
void rlog_checkpoint_start(struct rlog *l, struct rlog_checkpoint_op *op);
/* Name of the state file of the checkpoint that recovery found; "" = none. */
const char *rlog_state_name(const struct rlog *l);

/* Segment facts for retention and compaction, oldest first; decided elsewhere, by values. */
struct rlog_segment_facts {
    uint64_t first_index, last_index; /* of a compacted one: its numbers, below base_index */
    bool is_compacted;
    uint64_t offset_base, offset_end;
    uint64_t size_bytes;
    uint64_t barrier_bytes;     /* the part of them that is Raft's padding */
    uint64_t state_bytes;       /* the part that is other entries without records */
    int64_t timestamp_max_ms;   /* of records without a timestamp: when the last was appended */
    int64_t timestamp_first_ms; /* as in struct segment */
    int64_t delete_horizon_ms;  /* likewise */
};
size_t rlog_segments(const struct rlog *l, struct rlog_segment_facts *out, size_t max);
struct rlog_segment_facts rlog_active_segment(const struct rlog *l);
/* All of them; the caller frees. */
struct rlog_segment_facts *rlog_all_segments(const struct rlog *l, size_t *n);

void rlog_set_options(struct rlog *l, struct rlog_options options);
/* Ends the last segment, if it holds anything, so that retention can drop it later. */
void rlog_roll(struct rlog *l);
/* ASSERTs what always holds of a log in memory. For tests; what is cheap of it is checked every turn. */
void rlog_check(const struct rlog *l);

/* ---- far behind: adopting a copied log (`adopt` in the folder is the point of no return) ---- */

/* incoming/ takes entries and files that come from another replica, checked as they come. */
struct rlog_incoming;
struct rlog_adoption {
    uint64_t base_index; /* of the copied part: entry before its first */
    uint32_t base_term;
    uint64_t base_offset;
    uint64_t keep_to; /* own entries up to here stay (0 = none): the common prefix */
    /* What compaction left of the entries before base, unless the own stay: its first offset
     * (base_offset: there is none), and up to where each key stands once. */
    uint64_t compacted_offset, clean_offset;
    struct rlog_checkpoint checkpoint; /* X of the leader */
    const struct rlog_configuration *configurations;
    size_t configurations_n;
    const struct rlog_term_run *runs;
    size_t runs_n;
    char state_name[64];
    struct rlog_options options; /* where its files end; segment_bytes 0: at 256 MiB */
};
/* Blocking, for a job. Begins anew: what incoming/ held is gone. */
enum status rlog_incoming_open(struct env *env, const char *folder, const struct rlog_id *id,
                               const struct rlog_adoption *facts, struct rlog_incoming **out,
                               struct err *err);
enum status rlog_incoming_append(struct rlog_incoming *in, const struct entry *entries, size_t n,
                                 struct err *err);
/* What compaction left, from facts.compacted_offset up to base_offset; indexes are not looked at. */
enum status rlog_incoming_compacted(struct rlog_incoming *in, const struct entry *entries, size_t n,
                                    struct err *err);
enum status rlog_incoming_state(struct rlog_incoming *in, struct slice chunk, uint64_t position,
                                struct err *err);
/* Everything synced; then `adopt` durable. After OK the next rlog_open finishes it, also after a
 * crash. The log of this folder must be closed before. */
enum status rlog_incoming_adopt(struct rlog_incoming *in, const struct rlog_adoption *facts,
                                struct err *err);
/* Memory alone: the files stay until the next start, or the next copy. */
void rlog_incoming_close(struct rlog_incoming *in);
/* Blocking: the files go, too. Not after OK from rlog_incoming_adopt. */
void rlog_incoming_forget(struct rlog_incoming *in);

struct tail_budget *tail_budget_new(size_t limit_bytes);
void tail_budget_free(struct tail_budget *t);

#endif
