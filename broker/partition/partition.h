/* partition -- Kafka's meaning of one replica's log: high watermark, log start, epochs, idempotence,
 * appends that wait for their commit, readers that wait for more.
 *
 * life    partition_new -> its replica is started by the catalog with partition_machine -> ... ->
 *         replica closed -> partition_free
 * owner   struct catalog; loop thread
 * P1      an append is answered with success only when its entry is committed, which is when it is
 *         durable on a majority, and stands where it was put.
 * P2      the high watermark is the end of what was applied; it never falls while the process lives.
 * P3      a leader answers reads and appends only with a committed entry of its own term. */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_H

#include "broker/partition/batch_validator.h"
#include "broker/partition/cleaning.h"
#include "broker/partition/producers.h"
#include "broker/partition/schema_directory.h"
#include "broker/partition/txn_verifier.h"
#include "common/config/topic.h"
#include "common/raft/host.h"
#include "proto/forward_wait.h"
#include "proto/record_batch.h"

struct partition;
struct arrivals;
struct append_validation;
struct verification_queue;
struct aborted_search;
struct extension_type;
struct partition_dedup;

/* See partition_extension.h. The order is that of their entry types and state-file sections. */
enum extension_kind {
    EXTENSION_SHARE,
    EXTENSION_FORWARD,
    EXTENSION_STAGING,
    EXTENSION_MIRROR,
    EXTENSION_TIERING,
    EXTENSION_GROUPS,
    EXTENSION_TRANSACTIONS,
    EXTENSION_KINDS
};

/* An internal entry that was read from a partition's log. */
struct cached_entry {
    const struct partition *partition; /* NULL: the slot is free */
    uint64_t index;
    struct piece batch;
};
enum { CACHED_ENTRIES_MAX = 64 };

/* What partitions of one broker share. */
struct partition_shard {
    struct env *env;
    struct account *account;
    /* The known leader changed, or it began to serve: announce, report. */
    void (*on_leadership)(void *owner, struct partition *p);
    /* The closing batch is committed here, or it stopped by itself: report. */
    void (*on_state)(void *owner, struct partition *p);
    void *owner;
    /* The cluster's feature level. May be NULL, which means level 7. */
    int32_t (*feature_level)(void *arg);
    void *feature_level_arg;
    bool is_disk_low; /* kept by the broker: Produce is refused before the disk is full */
    bool is_ended;    /* clean stop: nothing is appended any more */
    struct compactor *compactor;     /* may be NULL */
    const struct arrivals *arrivals; /* likewise */
    /* private to partition_find: how many run, and who waits for them; zero = nobody yet */
    uint32_t finds_running;
    struct list finds_waiting;
    struct free_list spare_inflight; /* of partition_append.c */
    /* private to partition_validate.c */
    uint32_t validations_running;
    struct list validations_waiting, large_validations_waiting;
    bool is_large_validation_running;
    size_t recompressed_bytes; /* of appends that have no result yet */
    /* private to partition_producers.c */
    struct producer_pool producers;
    uint64_t producers_added_at_round;
    struct env_deferred producers_round;
    /* private to partition_aborted.c */
    struct cached_entry aborted_cache[CACHED_ENTRIES_MAX];
    size_t aborted_cache_next;
    /* private to partition_dedup.c: the replicas that deduplicate, and all their ids */
    struct list dedup_replicas;
    size_t dedup_replicas_n, dedup_ids_n;
    uint64_t dedup_sweep_due_ms;
    /* private to partition_extension.c */
    struct {
        const struct extension_type *type;
        void *owner;
    } extensions[EXTENSION_KINDS];
};

struct partition_spec {
    struct rlog_id id;
    char topic[LIMIT_TOPIC_NAME + 1];
    struct topic_config config;
};

struct partition *partition_new(struct partition_shard *shard, const struct partition_spec *spec);
/* Its replica is closed. Waiting appends and readers were answered. */
void partition_free(struct partition *p);
extern const struct state_machine partition_machine; /* machine_arg = the partition */
void partition_set_replica(struct partition *p, struct replica *r);
/* Waiters are answered, nothing new is taken; the replica may be closed then. */
void partition_end(struct partition *p);
/* A replica that starts before the metadata has its topic is named by the topic's id until then. */
void partition_set_topic_name(struct partition *p, const char *name);
void partition_configure(struct partition *p, const struct topic_config *config);
/* What of it a replica's log needs. */
struct rlog_options partition_log_options(const struct topic_config *config);
/* Until now requests of clients were refused without it: they did not find it, or took it for no leader. */
void partition_found(struct partition *p);

/* ---- facts ---- */

const struct partition_spec *partition_spec(const struct partition *p);
struct replica *partition_replica(const struct partition *p);
/* The state of the coordinator whose internal topic this is, or NULL for any other topic. */
void *partition_content(const struct partition *p);
struct partition_facts {
    enum replica_role role;
    uint32_t term;         /* leader epoch */
    uint32_t deposed_term; /* in which it served until its latest change of role; else 0 */
    int32_t leader_node;   /* -1 = unknown */
    bool is_serving;       /* leader with an own-term commit, a majority was heard lately */
    bool is_following;     /* follower that hears its leader and is close behind it */
    uint64_t elected_ms;   /* when it last changed its role */
    uint64_t log_start_offset;
    uint64_t last_stable_offset; /* in [log_start_offset, high_watermark] */
    uint64_t high_watermark;
    uint64_t offset_end; /* uncommitted included */
    bool is_closing_committed;
    const char *stopped_why; /* NULL while it runs */
};
void partition_facts(const struct partition *p, struct partition_facts *out);
uint64_t partition_high_watermark(const struct partition *p);
/* The committed producer state, including open transactions. */
const struct producers *partition_producers(const struct partition *p);
/* How long the oldest open transaction has been open on this replica; 0 if there is none. */
uint64_t partition_oldest_transaction_ms(const struct partition *p);
/* Returns -1 if no transaction is open. */
int64_t partition_oldest_transaction_producer(const struct partition *p);
/* Why this leader cannot forward records to another topic. */
enum forward_wait partition_forward_wait(const struct partition *p);

/* ---- does it still lead? ---- */

/* A read that must not be old, however long the leader's process stood still or was cut off. */
struct partition_confirm {
    /* Exactly once, never from inside partition_confirm_start. OK: this replica leads still, and what
     * anybody was acknowledged before the call is applied here. NOT_LEADER, TIMED_OUT: it may be old. */
    void (*cb)(struct partition_confirm *c, enum status result);
    /* private */
    struct partition *partition;
    struct replica_confirm confirm;
    struct env_deferred answer;
};
void partition_confirm_start(struct partition *p, struct partition_confirm *c);
/* The reader has gone: no callback. */
void partition_confirm_forget(struct partition_confirm *c);

/* ---- append ---- */

/* What a transactional batch needs besides its bytes. Either `verifier` or `number` is set. */
struct append_txn {
    /* The partition asks the verifier unless the producer's transaction is already open here. */
    struct txn_verifier *verifier;
    struct slice transactional_id; /* valid until the append's callback */
    bool may_enrol;                /* as in struct txn_verification */
    /* The result of a verification that the caller started in the current term. */
    int64_t number;
    enum txn_verdict verdict; /* why the append failed with REFUSED */
};

/* A record whose id the partition has already stored. */
struct append_duplicate {
    int32_t index;          /* in its batch */
    uint64_t offset;        /* of the original */
    struct uuid message_id; /* the original's sqs:id, or zero */
};

struct partition_append {
    /* One checked batch (record_batch_check); the append takes the reference. Its bytes are stamped
     * in place and must be nobody else's to read. */
    struct piece batch;
    uint64_t timeout_ms;
    bool needs_validation; /* it comes from a client: see batch_validator.h */
    bool is_acks_all;      /* min.insync.replicas applies */
    bool deduplicates;     /* the sender reads `duplicates`, so its records may have ids */
    /* Only for a batch with BATCH_TRANSACTIONAL. The broker's own batches may have the base sequence
     * -1, which skips the sequence check. */
    struct append_txn txn;
    struct append_schemas schemas; /* only with needs_validation */
    /* Exactly once, never from inside partition_append_start.
     * OK: base_offset. Nothing was appended: NOT_LEADER, OUT_OF_ORDER, PRODUCER_FENCED, TOO_BIG,
     * DISK_FULL, QUEUE_FULL, BUSY, DELETED, CLOSED, and the results of batch_validate. Outcome unknown: TIMED_OUT
     * (was_appended), LEADERSHIP_LOST. UNAVAILABLE: the ISR is smaller than min.insync.replicas,
     * before or after the append (was_appended). For transactions, with nothing appended: REFUSED
     * (see txn.verdict), CONFLICT (a plain batch inside its producer's open transaction).
     * DENIED, and UNAVAILABLE with a reason: see partition_check_writable. EXISTS: nothing was
     * appended, because of `duplicates`. */
    void (*cb)(struct partition_append *a, enum status result);
    uint64_t base_offset;
    int64_t log_append_time_ms; /* -1 unless message.timestamp.type is LogAppendTime */
    bool was_appended;
    /* Why validation rejected the batch, as in struct batch_verdict. Valid only during cb. */
    const char *reason;
    struct record_fault *faults;
    uint32_t faults_n;
    const struct append_duplicate *duplicates; /* by index; valid only during cb */
    uint32_t duplicates_n;
    /* private */
    struct append_validation *validation; /* from the queue until its verdict is applied */
    bool is_validated;
    struct verification_queue *queue; /* while it waits for the transaction coordinator */
    size_t recompressed_bytes;
    struct partition *partition;
    struct record_batch view;
    struct list node; /* waiting, or at its entry in flight */
    struct env_timer timer;
    struct env_deferred answer;
    struct partition_confirm proof; /* before it is called out of order */
    enum status result;
};
void partition_append_start(struct partition *p, struct partition_append *a);
/* OK unless the log is a copy of another (partition_import.h), and then takes no append or trim.
 * DENIED: that lasts. UNAVAILABLE: it is about to end, so the writer should try again. */
enum status partition_check_writable(const struct partition *p);
/* A job is reading the batch, so the append cannot be forgotten now. */
bool partition_append_is_validating(const struct partition_append *a);
/* The asker has gone: no callback. What was appended stays. */
void partition_append_forget(struct partition_append *a);

/* ---- read ---- */

/* Finds the aborted transactions that have batches in [from_offset, end_offset). It omits those whose
 * marker compaction has passed, because their batches are gone. */
struct aborted_lookup {
    uint64_t from_offset, end_offset;
    /* OK; NOT_LEADER (the log is closed); FAULTY; IO. */
    void (*cb)(struct aborted_lookup *lookup, enum status result);
    struct aborted_txn *rows; /* ordered by marker offset; the starter frees them */
    size_t n;
};
/* True: complete at return, without a callback. A lookup cannot be canceled. */
bool partition_find_aborted(struct partition *p, struct aborted_lookup *lookup,
                            enum status *result);
/* An end offset for a lookup that bounds the number of its rows; UINT64_MAX if few are left. */
uint64_t partition_aborted_window_end(const struct partition *p, uint64_t from_offset);

/* Called once when something a reader may wait for changed: high watermark, role, log start. */
struct partition_watch {
    void (*cb)(struct partition_watch *w);
    /* private */
    struct list node;
};
void partition_watch(struct partition *p, struct partition_watch *w);
void partition_unwatch(struct partition_watch *w);

/* Private: a read or a search that waits for a download from the bucket. */
struct remote_wait {
    struct partition *partition;
    void (*cb)(struct remote_wait *w);
    struct partition_watch watch;
    struct env_timer timer;
};

struct partition_read {
    uint64_t offset;
    size_t bytes_max; /* at least one batch comes, however big */
    bool memory_only; /* as in struct rlog_read */
    bool sizes_only;  /* likewise; no aborted transactions are listed */
    /* Stop at the last stable offset, and list the aborted transactions among the entries. */
    bool is_read_committed;
    /* Do not wait for a download from the bucket. The read then has no entries, and the partition's
     * watches are called when the download ends. */
    bool skips_download;
    /* OK: pieces below the high watermark, in order, perhaps none; the offset lies in
     * [log start, high watermark]. OUT_OF_RANGE, NOT_LEADER (nor a follower that keeps up), FAULTY.
     * IO: the bucket has failed. */
    void (*cb)(struct partition_read *rd, enum status result);
    struct rlog_read entries;      /* entries.entries[0 .. entries.n) until partition_read_close */
    struct aborted_lookup aborted; /* likewise aborted.rows[0 .. aborted.n) */
    uint64_t high_watermark, last_stable_offset, log_start_offset;
    bool is_remote; /* the offset is below the local start offset (partition_remote.h) */
    /* private */
    struct partition *partition;
    uint64_t offset_at_base; /* when the read began */
};
/* True: complete at return, no callback. */
bool partition_read_start(struct partition *p, struct partition_read *rd, enum status *result);
void partition_read_close(struct partition_read *rd);
/* Whether one read of the local log can return all of [offset, end_offset), given enough room. */
bool partition_read_reaches(const struct partition *p, uint64_t offset, uint64_t end_offset);

/* ---- waiting until it serves ---- */

enum { PARTITION_READY_WAIT_MS = 500 };
/* A leader of the last 500 ms without its own-term commit: worth waiting for. After that it is none: its disk
 * hangs, or it was deposed and does not know. */
bool partition_is_about_to_serve(const struct partition *p);

/* ---- moving the log start ---- */

/* Leader: replicates the new start (DeleteRecords, retention). The callback comes when it is applied:
 * as for an append. Offsets at or below the current start answer OK at once (in a later turn). */
struct partition_trim {
    uint64_t offset; /* at most the high watermark: OUT_OF_RANGE else */
    void (*cb)(struct partition_trim *t, enum status result);
    /* private */
    struct partition *partition;
    struct proposal proposal;
    struct partition_confirm confirm;
    enum status result;
    bool is_proposed;
};
void partition_trim_start(struct partition *p, struct partition_trim *t);
/* Retention by time and bytes: a leader proposes a new start if one is due; any replica drops what an
 * earlier one had to leave. */
void partition_retain(struct partition *p, int64_t wall_ms);
/* How many offsets these limits would delete, once the active segment has been rolled. */
uint64_t partition_offsets_beyond_retention(const struct partition *p,
                                            const struct topic_config *limits, int64_t wall_ms);
/* The last file never goes and is never compacted: so one with records ends when it is old, or when all of
 * it is due. */
void partition_roll_if_due(struct partition *p, int64_t wall_ms);
/* Whether this replica's log is to be compacted now; below_index for replica_compact_start. */
struct cleaning partition_cleaning(const struct partition *p, int64_t wall_ms);
/* It failed: nothing is due for so long. */
void partition_rest_cleaning(struct partition *p, uint64_t ms);
/* Records the result of a run. Returns for how long runs have been failing. */
uint64_t partition_note_cleaning(struct partition *p, enum status result);
/* A purge has erased the records below this offset. */
void partition_purged(struct partition *p, uint64_t offset);

/* Leader: the topic is deleted: after this batch only barriers follow. */
struct partition_closing {
    void (*cb)(struct partition_closing *c, enum status result);
    /* private */
    struct proposal proposal;
};
enum status partition_close_topic(struct partition *p, struct partition_closing *c);

/* ---- epochs: what a follower or a consumer asks to find where two logs part (KIP-101, KIP-320) ---- */

/* The largest epoch <= `epoch` and the offset where the next one begins. False: none is known. */
bool partition_epoch_end(const struct partition *p, uint32_t epoch, uint32_t *found,
                         uint64_t *end_offset);
/* Leader epoch of the entry that holds the offset; 0 = unknown. */
uint32_t partition_epoch_at(const struct partition *p, uint64_t offset);

/* Leader: its replica there holds everything below the offset. */
bool partition_is_held_at(const struct partition *p, uint64_t replica_id, uint64_t offset);

#endif
