/* The structs that the files of broker/tiering share. Everything is used only on the event loop. */
#ifndef FLOTILLA_BROKER_TIERING_TIERING_IMPL_H
#define FLOTILLA_BROKER_TIERING_TIERING_IMPL_H

#include "broker/partition/partition_extension.h"
#include "broker/tiering/tiering_plan.h"
#include "broker/tiering/tiering_service.h"
#include "common/base/hash_table.h"
#include "common/remote/backup_progress.h"
#include "common/remote/object_format.h"

struct janitor;
struct partition_verifier;
struct restorer;
struct tiering_leader;
struct upload;

/* The broker's uploads fail. A partition that waits for its turn cannot find that out by itself. */
struct upload_outage {
    struct err error; /* of the latest failure */
    int64_t since_wall_ms;
    uint64_t end_ms;                /* it is forgotten then, unless another upload fails */
    uint64_t rests_until_ms;        /* no object is built before it */
    uint64_t retries_rest_until_ms; /* the same for the partitions whose last upload has failed */
};

struct tiering_service {
    struct tiering_service_opts opts;
    size_t object_bytes, block_bytes, cache_bytes_max;
    struct list leaders; /* struct tiered_partition */
    struct env_timer disk_timer, metadata_timer;
    uint64_t quiet_until_ms; /* no failure is logged before it */
    /* upload.c */
    struct list uploads_waiting, retries_waiting;
    size_t uploads_n, uploads_running, upload_bytes, upload_bytes_max;
    size_t retries_running, retry_bytes; /* the part of those for partitions that have failed */
    struct env_deferred upload_turn;
    struct env_timer upload_timer;
    struct upload_outage outage;
    /* janitor.c */
    struct list janitors_waiting;
    struct list
        janitors_held; /* whose log start offsets wait for the uploads of other partitions */
    size_t janitors_running;
    uint64_t next_listing_ms;
    int64_t trimmed_ms; /* see tiering_trimmed_ms */
    /* tiering_backup.c and partition_verifier.c */
    struct backup_jobs jobs;
    struct list verifiers_waiting;
    size_t verifiers_running;
    struct env_deferred verifier_turn;
    /* download.c */
    struct list downloads_waiting, cache; /* the cache begins with what is evicted first */
    size_t downloads_waiting_n, downloads_running, cache_bytes;
    struct env_timer cache_timer;
    /* object_copy.c */
    size_t copy_bytes;
    /* closing */
    size_t operations_n; /* uploads and downloads, which may outlive their partitions */
    struct env_deferred closing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

struct damaged_object {
    struct remote_object object;
    bool is_missing; /* otherwise it is corrupt */
    uint64_t offset; /* of a corrupt object: reading this offset has failed */
    UT_hash_handle hh;
};

/* The extension's state. */
struct tiered_partition {
    struct tiering_service *service;
    struct partition *partition;
    struct manifest manifest;
    /* The rest is this replica's own. */
    struct tiering_leader *leader; /* NULL unless it leads; likewise the janitor */
    struct janitor *janitor;
    uint64_t gap_end_offset;   /* the last log start offset that passed the uploaded end */
    struct restorer *restorer; /* NULL unless it leads during a restore */
    struct partition_verifier *list_verifier,
        *read_verifier; /* a leader's, once a job needs them */
    struct list leader_node;
    struct list downloads;
    struct damaged_object *damaged; /* by nonce; all are objects of the manifest's chain */
    char *damage_text;              /* of the first one, or NULL */
    char *read_error;               /* NULL if there is none */
    uint64_t read_error_ms;
    struct remote_object archived; /* the newest that a listing has shown so; zero if none */
    char *archived_text;
    bool is_read_rejected; /* the store has rejected the latest download that failed */
    char *restore_loss;    /* what the manifest says was lost in a restore, or NULL */
    uint64_t restore_lost_offsets;
    uint64_t sealed_until_ms; /* see tiering_seal */
};

/* Exponential backoff after a failed request, with the reason. All zeros means no failure. */
struct failure {
    uint64_t pause_ms, until_ms;
    char *text;
};

static inline struct env *tiered_env(const struct tiered_partition *tp)
{
    return tp->service->opts.env;
}

static inline struct remote_partition tiered_id(const struct tiered_partition *tp)
{
    const struct rlog_id *id = &partition_spec(tp->partition)->id;
    return (struct remote_partition){ id->topic_id, id->partition };
}

/* tiering_service.c */
/* NULL unless the metadata names this replica's Raft group, and allows it to use the bucket. */
const struct cluster_topic *tiered_topic(const struct tiered_partition *tp);
/* The results are those of partition_propose. */
enum status tiered_propose(struct tiered_partition *tp, const struct tiering_entry *entry,
                           struct proposal *proposal);
void tiering_service_end_operation(struct tiering_service *s);

/* tiering_leader.c */
void tiering_leader_start(struct tiered_partition *tp);
void tiering_leader_stop(struct tiered_partition *tp);
/* The leader plans again at the end of the event-loop iteration. */
void tiering_leader_wake(struct tiering_leader *l);
void tiering_leader_on_batch(struct tiering_leader *l, size_t size_bytes);
/* Call it for every tiering entry, after it was applied. */
void tiering_leader_on_entry(struct tiering_leader *l, bool had_effect);
void tiering_leader_on_applied(struct tiering_leader *l);
void tiering_leader_release_fences(struct tiering_leader *l);
/* Uploads the records below the offset without waiting for remote.upload_every. */
void tiering_leader_hurry(struct tiering_leader *l, uint64_t end_offset);
/* The same for an upload job. Returns the high watermark at which this leader first saw it. */
uint64_t tiering_leader_upload_now(struct tiering_leader *l, uint64_t serial);
/* Whether the object is on its way into the manifest. */
bool tiering_leader_is_adding(const struct tiering_leader *l, uint64_t nonce);
/* See lost_uploads_include. */
bool tiering_leader_has_lost(const struct tiering_leader *l, const struct remote_key *key);
uint64_t tiering_leader_lag_ms(const struct tiering_leader *l);
/* Whether records wait that this leader has not seen arrive, so that they may be older than its lag. */
bool tiering_leader_has_backlog(const struct tiering_leader *l);
/* NULL unless an open transaction prevents an upload that was due after a lag of `due_ms`. */
const char *tiering_leader_transaction_delay(const struct tiering_leader *l, uint64_t due_ms);
/* NULL if uploads are not failing. */
const char *tiering_leader_error(const struct tiering_leader *l);

/* upload.c */
enum { UPLOADS_RUNNING_MAX = 6 };
struct upload_result {
    /* OK. IO: the bucket has failed with `outcome`. Otherwise the log could not be read. */
    enum status status;
    enum bucket_outcome outcome;
    const char *message;
    const struct remote_object *object; /* NULL if nothing was sent */
};
/* The callback runs once unless the upload is canceled, and never from inside this function. */
struct upload *upload_start(struct tiered_partition *tp, const struct upload_plan *plan,
                            uint32_t term, void (*cb)(void *arg, const struct upload_result *r),
                            void *arg);
void upload_cancel(struct upload *take_u);
/* It has not begun to read the log, so canceling it wastes no work. */
bool upload_is_queued(const struct upload *u);
uint64_t upload_nonce(const struct upload *u);
/* Of the object's first batch; -1 while that is not known. */
int64_t upload_first_timestamp_ms(const struct upload *u);
/* The message of the latest failed attempt, or "". */
const char *upload_failure(const struct upload *u);

/* janitor.c */
void janitor_start(struct tiered_partition *tp);
void janitor_stop(struct tiered_partition *tp);
void janitor_wake(struct janitor *j);
/* Deletes the key after remote.delete_after. */
void janitor_discard(struct janitor *j, const struct remote_key *key);
/* The chain has other objects from this offset on than when a running listing began. */
void janitor_on_chain_changed(struct janitor *j, uint64_t offset);
void janitor_list_soon(struct janitor *j);
bool janitor_has_listed(const struct janitor *j);
const char *janitor_error(const struct janitor *j);
/* Whether this leader knows that the chain has a marker, without which a restore ignores it. */
bool janitor_has_marked(const struct janitor *j);
/* How long it has been trying to write that marker; 0 if it has. */
uint64_t janitor_unmarked_ms(const struct janitor *j);
/* Works on an upload job. Returns whether the marker has the log start offset of the job's beginning. */
bool janitor_mark_now(struct janitor *j, uint64_t serial);

/* partition_verifier.c */
/* The fault of the last job of the kind `read` if the store has refused an object, or NULL. */
const char *partition_verifier_refusal(const struct tiered_partition *tp);
/* Works on a job of the kind `list` or `read`, and puts its findings into `p`. */
void partition_verifier_report(struct tiered_partition *tp, enum backup_job_kind kind,
                               uint64_t serial, struct backup_progress *p);
void partition_verifiers_stop(struct tiered_partition *tp);

/* restorer.c */
bool tiering_is_restoring(void *service, const struct partition *p);
/* Starts the leader's restorer if the partition is to be restored. */
void restorer_follow(struct tiered_partition *tp);
int32_t earlier_restores(const struct cluster *cluster, const struct rlog_id *id);
void restorer_stop(struct tiered_partition *tp);
const char *restorer_error(const struct restorer *r);

/* restored_partition.c */
/* Call it when the manifest's `restore` or its holes may have changed. */
void restore_loss_update(struct tiered_partition *tp);
/* The first offset for the marker of the chain's generation. */
uint64_t restored_marker_offset(const struct tiered_partition *tp);
uint64_t restored_end_offset(const void *state, uint32_t epoch);

/* download.c. The results are OK, NOT_READY (the partition will be woken) and IO. What they fill
 * is valid until the next call. */
enum download_need { DOWNLOAD_DEMAND, DOWNLOAD_PREFETCH };
struct downloaded_range {
    const struct remote_footer *footer;
    struct slice batches; /* from the start of the block that holds the offset */
    uint64_t end_offset;
    bool was_prefetched;
    struct download *download;
};
enum status download_footer(struct tiered_partition *tp, const struct remote_object *o,
                            const struct remote_footer **out);
enum status download_range(struct tiered_partition *tp, const struct remote_object *o,
                           uint64_t offset, enum download_need need, struct downloaded_range *out);
/* A reader is done with the range, so it may be evicted first. */
void download_mark_spent(struct download *d);
void downloads_forget(struct tiered_partition *tp);

/* remote_read.c: the functions of struct remote_log */
enum status remote_read(void *state, struct partition_read *rd);
enum status remote_find(void *state, struct remote_search search, struct rlog_read *out);

/* tiering_failures.c */
void failure_note(struct tiered_partition *tp, struct failure *f, enum bucket_outcome outcome,
                  const char *what, const char *message);
void failure_clear(struct failure *f);
/* Call it after failure_note for an upload. */
void outage_note(struct tiering_service *s, enum bucket_outcome outcome, const struct failure *f);
void outage_clear(struct tiering_service *s);
/* NULL unless the broker's latest upload has failed, and that is recent. */
const struct upload_outage *outage_find(const struct tiering_service *s);
void archived_note(struct tiered_partition *tp, const struct bucket_result *page);
/* NULL unless the latest listing has shown that an object of the manifest is archived. */
const char *archived_fault(const struct tiered_partition *tp);
void read_error_note(struct tiered_partition *tp, const char *message);
/* Returns whether the damage is news. */
bool damage_note(struct tiered_partition *tp, struct damaged_object damage);
void damage_clear(struct tiered_partition *tp, uint64_t nonce);
void damage_clear_all(struct tiered_partition *tp);
/* NULL if the object is not known to be damaged. */
const struct damaged_object *damage_find(const struct tiered_partition *tp, uint64_t nonce);
void damage_describe(const struct tiered_partition *tp, const struct damaged_object *damage,
                     struct err *out);

/* tiering_status.c */
void tiering_metrics_open(struct tiering_service *s);

#endif
