/* The staging extension of one partition, for the files of broker/staging alone. */
#ifndef FLOTILLA_BROKER_STAGING_STAGING_IMPL_H
#define FLOTILLA_BROKER_STAGING_STAGING_IMPL_H

#include "broker/staging/staging.h"
#include "broker/staging/staging_admit.h"
#include "common/base/metrics.h"

struct staging {
    struct staging_opts opts;
    struct metric_family *finished, *checks, *lateness;
    struct list led; /* of struct staging_partition */
};

struct staging_partition {
    struct staging *staging;
    struct partition *partition;
    struct staging_state state;
    struct staging_leader *leader; /* NULL unless it leads */
    struct list led_node;
    struct list commands; /* of staging_query.c, while their batches are appended */
};

/* staging_leader.c */
void staging_leader_start(struct staging_partition *x);
void staging_leader_stop(struct staging_partition *x);
/* The state has changed. */
void staging_leader_applied(struct staging_partition *x);
/* A target may be ready. */
void staging_leader_retry(struct staging_partition *x);
enum status staging_leader_admit(struct staging_partition *x, struct partition_append *a,
                                 const struct record_batch *b);
enum import_verdict staging_leader_check_import(struct staging_partition *x,
                                                const struct record_batch *b, uint64_t read_ms);
/* The `on_sent` of struct forward_source. */
bool staging_leader_write_receipt(struct staging_partition *x, const struct forward_intent *intent,
                                  uint64_t target_end_offset);

/* staging_query.c */
/* The append is about to get this offset. */
void staged_query_note_offset(struct staging_partition *x, const struct partition_append *a,
                              uint64_t base_offset);
void staged_query_on_command(struct staging_state *s, uint64_t command_offset,
                             enum message_state met, bool is_changed);

/* run_read.c: reads the entry of a run from the partition's log. */
struct run_read {
    /* Exactly once, never from inside the start. `timers` is valid during the call, and NULL if the
     * entry could not be read. The partition may have been closed meanwhile. */
    void (*cb)(struct run_read *op, const struct staging_timer_array *timers);
    uint64_t index;
    /* private */
    struct partition *partition;
    struct rlog_read read;
    struct env_deferred done;
};
void run_read_start(struct run_read *op, const struct staging_partition *x, uint64_t index);

#endif
