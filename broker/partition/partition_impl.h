/* The inside of struct partition, for partition.c and the partition_*.c files alone. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_IMPL_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_IMPL_H

#include "broker/partition/aborted.h"
#include "broker/partition/partition_arrivals.h"
#include "broker/partition/partition_extension.h"
#include "broker/partition/partition_gap.h"
#include "broker/partition/retention.h"
#include "common/base/feature_level.h"
#include "proto/internal_batch.h"
#include "proto/txn_marker.h"

/* An internal entry of which at most one is in flight, and which nothing waits for. */
struct internal_proposal {
    struct proposal proposal;
    bool is_running;
};

/* One entry between append and commit, and who waits for it: its producer, and those who sent the
 * same batch again. */
struct inflight {
    struct proposal proposal;
    struct partition *partition;
    struct producer_batch producer;
    int64_t log_append_time_ms;
    struct list appends; /* struct partition_append */
    struct list node;    /* partition.inflight, by index */
};

/* When the records arrived; see partition_arrivals.c. */
struct arrival_log {
    struct arrival_series committed;
    /* The leader's series: the committed samples and its own. It is valid only in that term. */
    struct arrival_series draft;
    uint32_t draft_term;
    struct arrival_sample proposed; /* the draft's last sample that is in the log */
};

struct partition {
    struct partition_shard *shard;
    struct partition_spec spec;
    struct replica *replica; /* NULL before it is started and after it is closed */
    struct producers *producers;
    struct aborted_index *aborted;
    int32_t level;                     /* of the last ENTRY_LEVEL that was applied, else 1 */
    void *extensions[EXTENSION_KINDS]; /* NULL where it has none */
    uint8_t extensions_leading;        /* a bit per kind, between `lead` and `resign` */
    enum forward_wait forward_wait;
    bool is_restored;
    uint64_t high_watermark;
    uint64_t log_start_offset;
    uint64_t log_start_checkpointed; /* the local start offset, for a tiered partition */
    uint64_t state_loaded_ms;
    bool is_serving;          /* own-term commit applied, still leader */
    uint64_t elected_ms;      /* when it last changed its role */
    uint64_t serves_since_ms; /* and since when nothing was refused for want of room or time */
    uint64_t serves_from;     /* first offset that it gave out in this term */
    bool is_closing_committed;
    bool is_ended;
    enum replica_role role;
    uint32_t term;
    uint32_t deposed_term;   /* see struct partition_facts */
    struct list waiting;     /* appends until it serves, or has room; in order */
    struct list inflight;    /* struct inflight */
    struct list replicating; /* committed appends that wait for min.insync.replicas */
    struct env_timer insync_timer;
    uint64_t insync_poll_ms;
    struct verification_queue *verifications; /* a hash table by producer id */
    struct internal_proposal producer_expiry, level_entry, aborted_part;
    struct list watches;
    struct env_timer ready_timer, busy_timer;
    struct partition_trim retention; /* its own */
    bool is_retaining;
    struct cleaning_state cleaning;
    struct arrival_log arrivals;
    struct offset_gap gap;
    enum { GAP_NOT_OWED, GAP_OWED, GAP_PROPOSED } owed_gap; /* of a leader; see gap_on_serving */
    struct offset_set skipped;                              /* see partition_skipped_offsets */
    uint64_t staged_limit_bytes;   /* see partition_limit_staged; 0: none */
    struct backlog_meter *backlog; /* NULL unless the topic is a queue with a size limit */
    struct partition_dedup *dedup; /* NULL unless the topic deduplicates */
    size_t holds;                  /* operations that will still look at it; freed with the last */
    bool is_freed;
    char *stopped_why; /* NULL while it runs */
};

/* partition.c */
bool partition_answers(const struct partition *p); /* serving, and a majority was heard lately */
uint64_t partition_last_stable_offset(const struct partition *p);
/* What a batch means for the producer table; offset and index are left to the caller. */
struct producer_batch producer_batch_of(const struct record_batch *b);
/* partition_append.c */
/* OK if this replica serves as the leader and has disk space. */
enum status append_check_place(const struct partition *p);
void appends_drain(struct partition *p);
void appends_fail_waiting(struct partition *p, enum status why);
void append_answer_later(struct partition_append *a, enum status result);
/* The append at the head of the line becomes an entry, or waits for the entry at the index. */
enum status append_propose(struct partition *p, struct partition_append *a);
void append_join_inflight(struct partition_append *a, uint64_t index);
/* partition_marker.c. With OK the append has left the line. */
enum status marker_append(struct partition *p, struct partition_append *a);
/* partition_verify.c. True: the append waits behind a verification of its producer. */
bool verification_join(struct partition *p, struct partition_append *a);
/* Checks a new batch against its producer's transaction. With OK it may be appended, unless it now
 * waits in a->queue. */
enum status verification_admit(struct partition *p, struct partition_append *a);
void verification_leave(struct partition_append *a);
void verification_note_marker(struct partition *p, const struct txn_marker *marker);
/* REFUSED stands for the verdict TXN_UNAVAILABLE. */
void verification_fail(struct verification_queue *take_q, enum status why);
void verification_fail_all(struct partition *p, enum status why);
/* partition_internal.c. The results are those of replica_propose. */
enum status internal_propose(struct partition *p, struct internal_proposal *ip,
                             enum entry_type type, struct buf *take_batch);
/* With OK, the next entry may need feature level 2. */
enum status internal_require_level_2(struct partition *p);
int32_t shard_feature_level(const struct partition_shard *shard);
/* partition_extension.c. Most of these call the function of that name in every extension. */
void extensions_open(struct partition *p);
/* Destroys the states but the trailer's; extensions_free destroys all. */
void extensions_close(struct partition *p);
void extensions_free(struct partition *p);
const struct extension_type *extension_type_of(const struct partition *p, size_t kind);
/* The attached extension that uses SECTION_TRAILER, or EXTENSION_KINDS. */
size_t extension_of_trailer(const struct partition *p);
/* Calls `lead` or `resign` if the partition has begun or ceased to serve. */
void extensions_follow_role(struct partition *p);
void extensions_applied(struct partition *p);
enum status extensions_admit(struct partition *p, struct partition_append *a);
enum status extensions_apply_entry(struct partition *p, const struct entry *e,
                                   const struct internal_batch *b);
enum status extensions_apply_batch(struct partition *p, const struct record_batch *b);
void extensions_apply_log_start(struct partition *p);
uint64_t extensions_first_needed_offset(const struct partition *p);
uint64_t extensions_count_needed_offsets(const struct partition *p, uint64_t from, uint64_t end);
bool extensions_are_importing(const struct partition *p);
bool extensions_replace_retention(const struct partition *p);
/* NULL if the partition lacks the extension, or its state is empty. */
struct buf *extension_save(const struct partition *p, enum extension_kind kind);
enum status extension_load(struct partition *p, enum section_tag section, struct slice bytes);
/* partition_remote.c. NULL if the partition has no such extension. */
const struct remote_log *remote_log_of(const struct partition *p, void **state);
/* The callback runs once, when a download may have ended or the partition has changed. */
void remote_wait_start(struct partition *p, struct remote_wait *w,
                       void (*cb)(struct remote_wait *w));
/* partition_aborted.c */
void aborted_propose_if_due(struct partition *p);
void aborted_cache_forget(const struct partition *p);
/* partition_validate.c. BUSY: a job will call appends_drain. */
enum status append_validate(struct partition_append *a);
void append_validation_close(struct partition_append *a);
/* partition_insync.c */
bool insync_is_too_small(const struct partition *p);
/* For a committed append. True: it is answered later, when enough replicas have the batch. */
bool insync_hold(struct partition_append *a);
void insync_fail_all(struct partition *p, enum status why);
/* partition_producers.c: call it after a table has grown */
void producers_enforce_budget(struct partition_shard *shard);
/* partition_arrivals.c */
/* At a retention check: a leader proposes the arrival of its new records. */
void arrival_log_sample(struct partition *p, int64_t wall_ms);
enum status arrival_log_apply(struct partition *p, struct slice samples);
/* The section of the state file; NULL if it is empty. */
struct buf *arrival_log_save(const struct partition *p);
enum status arrival_log_load(struct partition *p, struct slice section);
void arrival_log_close(struct partition *p);
/* This replica's own samples (arrivals.h); never NULL. */
const struct arrival_series *partition_own_arrivals(const struct partition *p);
/* partition_gap.c */
/* Plans a gap if the log may have lost its end in a return to snapshots. */
void gap_on_serving(struct partition *p);
void gap_apply_entry(struct partition *p, struct offset_gap gap);
void gap_apply_batch(struct partition *p, const struct record_batch *b);
/* The section of the state file; NULL if it is empty. */
struct buf *gap_save(const struct partition *p);
enum status gap_load(struct partition *p, struct slice section);
/* Call it before a batch is appended. BUSY: the fillers of a gap have yet to commit. */
enum status gap_open(struct partition *p);
/* partition_clean.c: any replica has applied a new log start offset */
void partition_after_trim(struct partition *p);
/* The segments, after the objects that retention counts. The caller frees them. */
struct rlog_segment_facts *partition_retained_segments(const struct partition *p, size_t *n);
/* partition_queue.c */
/* Call it before the high watermark passes the batch. */
void queue_count_batch(struct partition *p, const struct entry *e);
/* QUEUE_FULL, with a reason, if the backlog has no room for the batch. */
enum status queue_admit(struct partition *p, struct partition_append *a);
/* These four call the functions of struct queue_readers. */
bool queue_has_missed_setting(const struct partition *p);
uint64_t queue_first_unfinished_offset(struct partition *p);
void queue_on_retention_check(struct partition *p, uint64_t deletable_offset);
void queue_on_enabled(struct partition *p);
/* partition_state.c: the machine's functions about state files */
void partition_checkpoint(void *machine, struct state_checkpoint *op);
void partition_export_state(void *machine, struct state_export *op);
void partition_import_state(void *machine, struct state_import *op);

#endif
