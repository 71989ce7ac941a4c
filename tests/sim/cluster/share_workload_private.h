/* What the files of the share workload have in common. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SHARE_WORKLOAD_PRIVATE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SHARE_WORKLOAD_PRIVATE_H

#include "broker/share/share_impl.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/share_workload.h"

enum {
    SHARE_QUEUES = 3,
    SHARE_WORKERS_PER_QUEUE = 2,
    SHARE_KEYS = 7,
    SHARE_DELIVERY_LIMIT = 4,
    SHARE_BACKOFF_MS = 80, /* it doubles */
    SHARE_LOCK_MS = 1000,
    SHARE_BACKLOG_BYTES = 4096, /* with queue retention */
};

#define SHARE_FAIL(w, ...) kafka_fail((w)->client, __VA_ARGS__)

/* What the workers know about one record. Terms are 0 where they are not known. */
struct share_fate {
    struct {
        uint32_t term;     /* of the last such delivery */
        bool was_returned; /* its session may have been closed without counting it */
        uint64_t first_received_ms;
        uint64_t released_ms;               /* when a release was sent that then succeeded */
    } deliveries[SHARE_DELIVERY_LIMIT + 1]; /* by delivery count */
    uint32_t delivered_term;                /* some delivery was made in this term or a later one */
    uint32_t finished_term; /* an accept or a reject succeeded in this term or an earlier one */
    uint64_t finished_ms;
    /* When the last durable lock was received, and its earliest end. 0 once its holder decides. */
    uint64_t locked_ms, locked_until_ms;
    bool may_be_accepted, is_accepted, is_rejected;
    bool may_be_replayed;     /* by a reset; only Q3 applies to it then */
    bool may_be_reset;        /* which drops a dead letter that has no intent yet */
    bool awaits_redelivery;   /* it was accepted before a reset to its offset or an earlier one */
    bool was_finished_in_log; /* so retention is not the reason */
    bool was_discarded;       /* so no reset brings it back */
    int dead_letters;
    /* The highest committed count that the inspector has seen, and at which Raft index. */
    int16_t committed_count;
    uint64_t committed_index;
};

/* The reset of one queue. Its request may be repeated, so it may take effect more than once. */
struct share_reset {
    struct kafka *k;
    struct kafka_request request;
    struct env_timer timer;
    size_t coordinator; /* the broker to try next */
    int64_t offset;     /* -1 until the first request is sent */
    int64_t first_affected_offset;
    int64_t generation; /* the highest that a replica has shown */
    bool is_acknowledged;
};

/* One group in one partition. A single idempotent producer writes the partition, so the value at
 * offset n ends in n, and its key is n modulo SHARE_KEYS. */
struct share_queue {
    struct share_workload *workload;
    const char *group, *topic;
    bool is_ordered, is_compacted, has_durable_locks;
    bool keeps_jobs;             /* flotilla.queue.retention */
    bool gets_dead_letters_late; /* its failed jobs must wait until the run ends */
    bool avoids_rejections;      /* its group names no dead-letter topic */
    bool exempts_closing;        /* share.delivery.count.on.close is false */
    struct uuid topic_id;
    struct share_fate *fates; /* by offset */
    size_t fates_n;
    int64_t log_start_offset; /* the highest that was seen */
    int64_t finished_offset;  /* the inspector has seen every record below it finished */
    struct share_worker *workers[SHARE_WORKERS_PER_QUEUE];
    struct share_reset reset;
};

struct share_workload {
    struct flotilla *f;
    struct sim *sim;
    struct kafka *client; /* of the producers and the operator */
    struct kafka_writer *writers[2];
    struct share_queue queues[SHARE_QUEUES];
    struct share_inspector *inspector;
    bool is_ending;     /* the workers have stopped misbehaving */
    bool clocks_differ; /* some wall clock has jumped */
    struct share_tally tally;
};

struct kafka *share_client_new(struct share_workload *w, const char *host);
/* The n of a value "name/n"; -1 if it has none. */
int64_t share_number_of_value(const char *value);

/* ---- share_inspector.c ---- */

/* A broker's replica of the queue's partition, at this moment. */
struct share_view {
    uint32_t incarnation, term; /* 0 if the broker has no replica */
    const struct partition *partition;
    const struct share_group_state *state; /* may be NULL */
};
struct share_view share_view_of(struct share_queue *q, int broker);
void share_queue_note_log_start(struct share_queue *q, const struct partition *p);

struct share_inspector *share_inspector_new(struct share_workload *w);
void share_inspector_free(struct share_inspector *in);

/* ---- share_history.c ---- */

/* What a worker saw of the broker around one request. The request was served in a term from
 * `before.term` to `after.term`. */
struct share_exchange {
    uint64_t sent_ms;
    struct share_view before, after; /* only the pointers of `after` are still valid */
};

struct share_held {
    int64_t offset;
    int16_t count;
    enum share_ack_type decision;
    bool was_superseded; /* when its acknowledgement was sent */
};

struct share_fate *share_fate_of(struct share_queue *q, int64_t offset);
void share_history_delivered(struct share_queue *q, const struct share_exchange *x,
                             const struct share_held *record);
void share_history_sending(struct share_queue *q, const struct share_view *view,
                           struct share_held *record);
void share_history_acknowledged(struct share_queue *q, const struct share_exchange *x,
                                const struct share_held *record);
void share_history_closing(struct share_queue *q, const struct share_held *record);
/* Everything is finished, and the log of the queue ends at end_offset. */
void share_history_judge(struct share_queue *q, int64_t end_offset);

/* ---- share_reset.c ---- */

void share_reset_start(struct share_queue *q, const char *host, uint64_t delay_ms);
/* Marks the records that the reset may have affected, as far as this view shows. */
void share_reset_observe(struct share_queue *q, const struct share_view *view);
/* Gives up, and runs the world until its request has ended. */
void share_reset_stop(struct share_queue *q);

/* ---- share_worker.c ---- */

struct share_worker *share_worker_new(struct share_queue *q, const char *host);
/* Runs the world until its request has ended. */
void share_worker_free(struct share_worker *worker);

#endif
