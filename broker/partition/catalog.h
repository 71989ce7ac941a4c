/* catalog -- the partitions that are hosted here: their folders, replicas and look-up.
 *
 * life    catalog_new -> catalog_set_cluster, catalog_name_topic: what is known from disk
 *         -> catalog_open_all (what is on disk, without waiting for anybody) ->
 *         catalog_start / catalog_stop as told -> catalog_quiet -> (the host closes its replicas)
 *         -> catalog_end -> catalog_free, before host_free
 * owner   struct broker; loop thread
 * folders <data>/partitions/<topic id>-<partition>-<replica id>; erased ones go to <data>/trash. A
 *         folder of another cluster, one that is no replica's, and one whose replica has a tombstone
 *         stay where they are, are not started, and are named as strangers: nothing here deletes
 *         what nobody told it to. */
#ifndef FLOTILLA_BROKER_PARTITION_CATALOG_H
#define FLOTILLA_BROKER_PARTITION_CATALOG_H

#include "broker/partition/partition.h"

struct catalog;

struct catalog_opts {
    struct env *env;
    struct host *host;
    struct account *account;
    const char *data_folder; /* partitions lie in <data>/partitions, trash in <data>/trash */
    uint64_t erase_grace_ms;
    uint64_t retention_check_ms;
    uint64_t low_disk_bytes;
    struct topic_config defaults; /* until the cluster says otherwise */
    void (*on_leadership)(void *owner, struct partition *p);
    /* Also: hosted, opened, gone (then catalog_replica does not find it any more). */
    void (*on_state)(void *owner, struct partition *p);
    /* It has a tombstone: never started here again. */
    bool (*is_tombstoned)(void *owner, uint64_t raft_group, uint64_t replica_id);
    int32_t (*feature_level)(void *owner); /* as in partition_shard */
    void *owner;
};

struct catalog *catalog_new(const struct catalog_opts *opts);
/* Folders of other clusters are strangers. Until it is called every folder is taken for ours. */
void catalog_set_cluster(struct catalog *c, struct uuid cluster_id);
/* Blocking, before catalog_open_all. Durably renames the directories of the selected replicas, so that
 * they are kept as orphans and never run. */
enum status catalog_set_aside(struct catalog *c, bool (*selects)(void *arg, uint64_t replica_id),
                              void *arg);
/* Starts every replica whose folder is there; `done` once all folders were looked at (not opened).
 * Once. */
void catalog_open_all(struct catalog *c, void (*done)(void *arg), void *arg);
/* All folders were looked at: from now on what is not hosted is not there. */
bool catalog_is_open(const struct catalog *c);
/* How many of the replicas that were found on disk are still loading: their logs are not open yet,
 * or they are sole voters that do not serve yet. It falls to 0 without any other process. */
size_t catalog_loading(const struct catalog *c);
/* Begins no more jobs (starts and stops answer CLOSED) and calls back when none runs. Replicas go
 * on. */
void catalog_quiet(struct catalog *c, void (*on_quiet)(void *arg), void *arg);
/* Every partition ends its waiting work; the replicas are closed by host_close_start. */
void catalog_end(struct catalog *c);
void catalog_free(struct catalog *c);

struct catalog_start {
    struct partition_spec spec;
    struct member members[MEMBERS_MAX]; /* founding voters, if !is_join; who may speak to it */
    size_t members_n;
    uint32_t term_floor; /* if !is_join: see replica_spec */
    bool is_join;
    bool is_refounded; /* with is_join: catalog_refound made it ready; its folder is put in place */
    /* OK: its folder is durable and it runs (was_running: it did before). CONFLICT, DELETED (it has a
     * tombstone), DISK_FULL, FAULTY, IO: err says why. NOT_READY: before catalog_open_all is done.
     * BUSY: it is being stopped. CLOSED. Never from inside catalog_start. */
    void (*cb)(struct catalog_start *op, enum status result);
    bool was_running;
    struct err err;
    /* private */
    struct catalog *catalog;
    struct list node;
    struct env_deferred answer;
    enum status result;
};
void catalog_start(struct catalog *c, struct catalog_start *op);

struct catalog_stop {
    uint64_t raft_group, replica_id;
    struct uuid topic_id; /* with is_erase: they name the folder, if it does not run */
    int32_t partition;
    bool
        is_erase; /* its tombstone is committed: the folder goes to trash, and after the grace away */
    /* OK, NOT_FOUND (it does not run; never with is_erase), BUSY (it is being started or stopped),
     * CONFLICT (the folder is another's), NOT_READY, IO, CLOSED. Never from inside catalog_stop. */
    void (*cb)(struct catalog_stop *op, enum status result);
    /* private */
    struct catalog *catalog;
    struct env_deferred answer;
    enum status result;
};
void catalog_stop(struct catalog *c, struct catalog_stop *op);

/* Makes a replica out of the log of another one here, whose raft group has lost its majority for good:
 * a person decided that this log shall be the raft group's. The other one is stopped. OK: ready for
 * catalog_start; before that the caller makes sure that the other one never starts again (its tombstone is
 * durable). BUSY, NOT_FOUND (no log), FAULTY, DISK_FULL, CLOSED: err says why,
 * nothing has changed but that the other one is stopped. */
struct catalog_refound {
    struct rlog_id id; /* the new one */
    uint64_t from_replica_id;
    int32_t node_id;     /* this broker's */
    uint32_t term;       /* the highest that the caller knows of; it becomes the new replica's */
    int64_t gap_offsets; /* that new records skip (partition_gap.h); may be 0 */
    void (*cb)(struct catalog_refound *op, enum status result); /* never from inside */
    struct err err;
    /* private */
    struct catalog *catalog;
    struct list node;
    struct catalog_stop stop;
    char folder[256], from_folder[256];
    struct rlog_open opening;
    struct rlog *log;
    struct rlog_read reading;
    struct rlog_close closing;
    struct rlog_adoption adoption;
    struct rlog_incoming *incoming;
    uint64_t next_index, last_index, offset_end, size_bytes;
    uint64_t compacted_offset; /* of what compaction left is copied so far */
    struct hard_state_put promise;
    struct env_job job;
    struct env_deferred answer;
    enum status result;
};
void catalog_refound(struct catalog *c, struct catalog_refound *op);

/* The one that serves clients: the topic is known by this id and the replica is the current one.
 * NULL: not hosted here. Of the raft group that the image names: controllers that were recovered may have made
 * a partition a second time, and the first one runs on. */
enum { CATALOG_ANY_RAFT_GROUP = 0 };
struct partition *catalog_find(const struct catalog *c, struct uuid topic_id, int32_t partition,
                               uint64_t raft_group);
struct partition *catalog_replica(const struct catalog *c, uint64_t raft_group,
                                  uint64_t replica_id);
/* The replica of the raft group that leads it, as far as this broker knows; NULL: none does. */
struct partition *catalog_leader(const struct catalog *c, uint64_t raft_group);
void catalog_each(const struct catalog *c, void (*each)(void *arg, struct partition *p), void *arg);
void catalog_each_of_topic(const struct catalog *c, struct uuid topic_id,
                           void (*each)(void *arg, struct partition *p), void *arg);
/* Whether a replica of the Raft group is starting, running or stopping here. */
bool catalog_runs_group(const struct catalog *c, uint64_t raft_group);
size_t catalog_count(const struct catalog *c);
/* For partition_shard_extend. */
struct partition_shard *catalog_shard(struct catalog *c);

/* Every replica whose folder is here, running or not. */
struct catalog_hosted {
    struct rlog_id id;           /* raft_group 0: its folder is so damaged that nobody can tell */
    struct partition *partition; /* NULL: stopped */
    const char *problem;         /* its folder is damaged: file; NULL otherwise */
    bool is_closing_committed;   /* of a stopped one: as it was */
};
void catalog_each_hosted(const struct catalog *c,
                         void (*each)(void *arg, const struct catalog_hosted *h), void *arg);
bool catalog_find_hosted(const struct catalog *c, uint64_t raft_group, uint64_t replica_id,
                         struct catalog_hosted *out);
/* Names of folders that are no replica of ours, or are tombstoned: kept, not started. */
size_t catalog_strangers(const struct catalog *c, const char *const **names);
/* Why a deleted replica's directory cannot be erased, or OK. */
enum status catalog_erase_failure(const struct catalog *c, struct err *why);
/* Replicas whose folders are gone as told, oldest first, until catalog_erased_forget. */
struct catalog_erased {
    uint64_t raft_group, replica_id;
};
size_t catalog_erased(const struct catalog *c, const struct catalog_erased **out);
void catalog_erased_forget(struct catalog *c, size_t n); /* the first n */

/* The cluster's word on a topic: its name, its configuration; from then on it is served. */
void catalog_name_topic(struct catalog *c, struct uuid topic_id, const char *name,
                        const struct topic_config *config);
/* The cluster's image has it now, which is where clients' requests look first. Idempotent. */
void catalog_list_topic(struct catalog *c, struct uuid topic_id);
/* It is deleted, or being deleted: no longer served. Its replicas run on. */
void catalog_forget_topic(struct catalog *c, struct uuid topic_id);
/* The same for every topic that is gone. */
void catalog_forget_topics(struct catalog *c, bool (*is_gone)(void *arg, struct uuid topic_id),
                           void *arg);
bool catalog_disk_is_low(const struct catalog *c);
void catalog_disk(const struct catalog *c, uint64_t *free_bytes, uint64_t *total_bytes);
/* What work that can wait leaves free there. */
uint64_t catalog_disk_to_leave(const struct catalog *c);

#endif
