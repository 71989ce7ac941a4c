/* partition_impl -- the inside of struct partition, for the files of this noun alone: partition.c
 * (machine, facts, reads), partition_append.c (appends, trims), partition_validate.c,
 * partition_insync.c, partition_producers.c, partition_state.c (state files). */
#ifndef FLOTILLA_BROKER_PARTITION_PARTITION_IMPL_H
#define FLOTILLA_BROKER_PARTITION_PARTITION_IMPL_H

#include "broker/partition/partition.h"
#include "broker/partition/retention.h"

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

struct partition {
    struct partition_shard *shard;
    struct partition_spec spec;
    struct replica *replica; /* NULL before it is started and after it is closed */
    struct producers *producers;
    const struct content_type *content_type; /* NULL: it has no content */
    void *content;
    uint64_t high_watermark;
    uint64_t log_start_offset;
    uint64_t log_start_checkpointed;
    bool is_serving;          /* own-term commit applied, still leader */
    uint64_t elected_ms;      /* when it last changed its role */
    uint64_t serves_since_ms; /* and since when nothing was refused for want of room or time */
    uint64_t serves_from;     /* first offset that it gave out in this term */
    bool is_closing_committed;
    bool is_ended;
    enum replica_role role;
    uint32_t term;
    struct list waiting;     /* appends until it serves, or has room; in order */
    struct list inflight;    /* struct inflight */
    struct list replicating; /* committed appends that wait for min.insync.replicas */
    struct env_timer insync_timer;
    uint64_t insync_poll_ms;
    struct proposal producer_expiry;
    bool is_expiring_producers;
    struct list watches;
    struct env_timer ready_timer, busy_timer;
    struct partition_trim retention; /* its own */
    bool is_retaining;
    struct cleaning_state cleaning;
    size_t holds; /* operations that will still look at it; freed with the last */
    bool is_freed;
    char stopped_why[256];
};

/* partition.c */
bool partition_answers(const struct partition *p); /* serving, and a majority was heard lately */
void partition_wake(struct partition *p);
void partition_hold(struct partition *p);
void partition_release(struct partition *p);
/* partition_append.c */
void appends_drain(struct partition *p);
void appends_fail_waiting(struct partition *p, enum status why);
void append_answer_later(struct partition_append *a, enum status result);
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
/* partition_clean.c: any replica has applied a new log start offset */
void partition_after_trim(struct partition *p);
/* partition_state.c: the machine's functions about state files */
void partition_checkpoint(void *machine, struct state_checkpoint *op);
void partition_export_state(void *machine, struct state_export *op);
void partition_import_state(void *machine, struct state_import *op);

#endif
