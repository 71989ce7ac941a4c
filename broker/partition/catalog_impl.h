/* catalog_impl -- the inside of struct catalog, for the files of this noun alone: catalog.c (what
 * there is, look-ups), catalog_run.c (starting, stopping), catalog_create.c (new directories),
 * catalog_starting.c (until a replica is open),
 * catalog_open.c (what is on disk at start), catalog_trash.c (erasing), catalog_refound.c (a log goes on under a new id),
 * catalog_watch.c (disk, retention, ages).
 *
 *            catalog_start             hosting_run             it opened, or failed to
 *   (none) ---------------> CREATING ------------> STARTING ------------------------> RUNNING
 *                            ^  | failed: as before   |                                   |
 *          catalog_start     |  v                     | catalog_stop                      |
 *   DAMAGED                 STOPPED <---------- STOPPING <--------------------------------+
 *   (at open: stays)            | erase               on_replica_closed
 *                               v
 *                              (none, a folder in trash) */
#ifndef FLOTILLA_BROKER_PARTITION_CATALOG_IMPL_H
#define FLOTILLA_BROKER_PARTITION_CATALOG_IMPL_H

#include "broker/partition/catalog.h"
#include "common/base/hash_table.h"
#include "common/storage/durable.h"

/* 22 characters of a uuid, two numbers. */
enum { FOLDER_NAME_SIZE = 22 + 1 + 10 + 1 + 20 + 1, FOLDER_PATH_SIZE = 256 };

/* Where the directory of a replica that is about to run comes from. */
enum folder_origin {
    FOLDER_FOUND,
    FOLDER_FOUND_AND_SYNCED, /* at startup; a syncfs has made its entries durable since */
    FOLDER_CREATED,
    FOLDER_CREATED_IN_BATCH,
};

enum hosting_state {
    HOSTING_CREATING, /* a job makes or looks at its folder */
    HOSTING_STARTING, /* the host opens it */
    HOSTING_RUNNING,  /* opened; it may have stopped by itself since: its replica says so */
    HOSTING_STOPPING,
    HOSTING_STOPPED,
    HOSTING_DAMAGED, /* its folder does not say whose it is */
};

struct hosting_key {
    uint64_t raft_group, replica_id;
};

struct place_key {
    struct uuid topic_id;
    int32_t partition;
};

struct topic_ref {
    struct uuid topic_id;
    char name[LIMIT_TOPIC_NAME + 1];
    struct topic_config config;
    bool is_named;
    bool is_listed;     /* in the cluster's image: clients' requests find it */
    struct list places; /* that point here */
    UT_hash_handle hh;
};

/* Where replicas of one partition are found; more than one while one is being replaced by another. */
struct place {
    struct place_key key;
    struct topic_ref *topic;
    struct list in_topic;
    struct list hostings;
    UT_hash_handle hh;
};

/* The replicas here of one Raft group; more than one while one replaces another. */
struct hosted_group {
    uint64_t raft_group;
    struct list hostings;
    UT_hash_handle hh;
};

struct hosting {
    struct hosting_key key;
    UT_hash_handle hh;
    struct catalog *catalog;
    struct rlog_id id;
    struct place *place;
    struct list in_place;
    struct hosted_group *group;
    struct list in_group;
    enum hosting_state state;
    struct partition *partition; /* while STARTING, RUNNING, STOPPING */
    char *problem;               /* DAMAGED */
    struct list starts;          /* struct catalog_start that wait */
    struct creation *creation;   /* CREATING */
    struct catalog_stop *stop;
    struct replica_close closing;
    struct list starting; /* catalog.starting */
    struct list woken;    /* catalog.woken */
    struct list settling; /* catalog.settling */
    uint64_t settles_by_ms;
    bool is_closing_committed; /* STOPPED */
    bool is_loading;           /* counted in catalog.loading_n */
    bool is_first;             /* never heard of before this start: gone again if it fails */
    bool had_folder;           /* so a missing one is not made anew */
};

/* A folder on its way out. */
struct trash {
    struct list node;
    UT_hash_handle hh; /* catalog.trash_by_name */
    struct catalog *catalog;
    char name[FOLDER_NAME_SIZE];
    struct rlog_id id;         /* raft_group 0: not known yet */
    struct catalog_stop *stop; /* who waits for the rename */
    bool is_in_trash;
    struct err
        problem; /* why it is not erased yet, as listed among the strangers; "" = no failure */
    enum status problem_result;
    struct list renaming; /* catalog.to_rename or catalog.renaming */
    char rename_error[64];
    struct env_job job;
    struct env_timer grace;
    enum status result;
};

struct opening;

enum { CHANGES_KEPT = 2048 };

struct catalog {
    struct catalog_opts opts;
    struct env *env;
    struct partition_shard shard;
    char data_folder[188], partitions_folder[200], trash_folder[200], refound_folder[200];
    struct uuid cluster_id;
    struct hosting *hostings;
    uint64_t generation;                      /* see catalog_generation */
    struct hosting_key changed[CHANGES_KEPT]; /* the replica that ended each recent generation */
    struct hosted_group *groups;
    struct place *places;
    struct topic_ref *topics;
    char **strangers;
    size_t strangers_n;
    struct list trash; /* struct trash */
    struct trash *trash_by_name;
    struct list to_rename, renaming; /* struct trash: waiting for rename_job, and in it */
    struct env_job rename_job;
    struct list refounds; /* struct catalog_refound: under way */
    struct catalog_erased *erased;
    size_t erased_n, erased_capacity;
    struct opening *opening;
    bool is_open, was_asked_to_open;
    bool may_syncfs;              /* syncfs is allowed and reaches partitions_folder */
    struct list creations;        /* struct creation: waiting for a batch */
    struct list creation_batches; /* running */
    struct list settling;         /* struct hosting: new, and not seen asleep yet */
    size_t creations_n, creation_batches_n, settling_n;
    struct env_timer settling_poll;
    struct env_deferred creation_turn;
    struct list starting; /* struct hosting: STARTING, or still loading */
    struct list woken;    /* those of `starting` that had an event since they were checked */
    struct env_timer starting_poll, woken_timer;
    size_t loading_n;
    uint64_t starting_checks; /* a measure of work */
    struct env_timer retention;
    size_t retention_round; /* counts its expiries */
    uint64_t queues_checked_ms;
    struct env_timer disk_timer;
    struct env_job disk_job;
    struct env_disk disk, disk_seen;
    enum status disk_result;
    size_t jobs; /* running */
    bool is_quiet, is_ended;
    struct env_deferred quiet;
    void (*on_quiet)(void *arg);
    void *on_quiet_arg;
};

/* catalog.c */
void catalog_on_leadership(void *owner, struct partition *p);
void catalog_on_state(void *owner, struct partition *p);
struct place *place_of(struct catalog *c, const struct rlog_id *id);
void place_drop_if_unused(struct catalog *c, struct place *p);
void hosted_group_join(struct hosting *h);
void hosted_group_leave(struct hosting *h);
/* Jobs are counted, so that there is an end. */
void catalog_spawn(struct catalog *c, struct env_job *job, void (*work)(struct env_job *job),
                   void (*done)(struct env_job *job));
void catalog_job_done(struct catalog *c);
/* The folder's name; back from it. */
void folder_name(const struct rlog_id *id, char out[FOLDER_NAME_SIZE]);
bool folder_name_parse(const char *name, struct rlog_id *out);

/* catalog_run.c */
struct hosting *hosting_find(const struct catalog *c, uint64_t raft_group, uint64_t replica_id);
struct hosting *hosting_new(struct catalog *c, const struct rlog_id *id);
void hosting_free(struct hosting *h);
void hosting_folder(const struct hosting *h, char out[FOLDER_PATH_SIZE]);
bool is_same_partition(const struct rlog_id *a, const struct rlog_id *b);
/* The end of creation_start: runs the replica, or answers the waiting starts with the error. */
void hosting_created(struct hosting *h, const struct catalog_start *op, enum status result,
                     enum folder_origin origin, const struct err *err);
/* Its folder is there and its own: the host opens it. `op` is NULL at startup. */
void hosting_run(struct hosting *h, const struct partition_spec *spec,
                 const struct catalog_start *op, enum folder_origin origin);
/* Its replica has opened, or failed to: the waiting starts get their response. */
void hosting_opened(struct hosting *h);
/* Kept, shown, never started: `what` is wrong. */
void hosting_damage(struct hosting *h, const struct err *what);
void stop_answer(struct catalog_stop *op, enum status result);

/* catalog_create.c */
/* Verifies or creates the replica's directory, and then calls hosting_created. */
void creation_start(struct hosting *h, const struct catalog_start *op);
/* The replica no longer holds back the creation of others. Idempotent. */
void creation_forget(struct hosting *h);
/* For catalog_quiet: the starts that are still queued get CLOSED. */
void creations_cancel(struct catalog *c);
/* When the env has ended: frees memory, no I/O. */
void creations_free(struct catalog *c);

/* catalog_starting.c */
void starting_begin(struct hosting *h);
/* Stops following the replica. Idempotent. */
void starting_end(struct hosting *h);
/* The partition had an event, so its replica may be open now. */
void starting_wake(struct catalog *c, const struct partition *p);
void starting_stop(struct catalog *c);

/* catalog_open.c */
void strangers_add(struct catalog *c, const char *name);
void strangers_remove(struct catalog *c, const char *name);
void opening_free(struct opening *o);

/* catalog_trash.c */
/* The hosting, if there is one, is stopped. stop may be NULL. */
void trash_start(struct catalog *c, const struct rlog_id *id, struct catalog_stop *stop);
/* Found in <data>/trash at start. */
void trash_found(struct catalog *c, const char *name);
void trash_free_all(struct catalog *c);

/* catalog_refound.c */
/* One of the two replicas of a re-founding that is under way. */
bool refound_holds(const struct catalog *c, uint64_t raft_group, uint64_t replica_id);
void refounds_free(struct catalog *c);

/* catalog_watch.c */
void watch_start(struct catalog *c);
void watch_stop(struct catalog *c);
/* Tells the Raft host what the cluster's feature level allows. */
void watch_feature_level(struct catalog *c);
/* The first look, in a job: blocking. */
void watch_first_look(struct catalog *c);

#endif
