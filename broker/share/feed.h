/* Forwards the records of a topic to the queues that subscribe to it. docs/internals/subscriptions.md
 * has the design. Private to broker/share, and used only on the event loop.
 *
 * The replicated progress of a subscription is the start offset of its feed group. */
#ifndef FLOTILLA_BROKER_SHARE_FEED_H
#define FLOTILLA_BROKER_SHARE_FEED_H

#include "broker/metadata/cluster_subscriptions.h"
#include "broker/share/share_impl.h"
#include "common/filter/message_filter.h"

enum { FEED_FORMAT = 160 }; /* the first byte of the context of its intents */

/* The `kind` of a forward_item. The numbers are stored. */
enum feed_item_kind {
    FEED_ITEM_RECORD = 0,
    FEED_ITEM_UNREADABLE = 1, /* too large, or in a malformed batch; the queue gets a notice */
};

static inline bool feed_has_format(struct slice context)
{
    return context.n > 0 && context.at[0] == FEED_FORMAT;
}

/* Every matching record below it is in the queue. */
static inline int64_t feed_start_offset(const struct share_group_state *g)
{
    return g->ranges.n > 0 ? g->ranges.at[0].first_offset : g->frontier;
}

/* ---- feed_plan.c ---- */

/* The subscriptions of one topic, compiled from the metadata. A plan never changes, so a job that
 * holds a reference may read it. The topic's partitions on a broker share one. */
struct feed_plan {
    struct uuid topic_id;
    struct feed_route {
        struct uuid queue_id;
        struct slice queue, group_id;
        struct slice target; /* the queue, or with a delay its staging topic */
        struct feed_period {
            struct subscription bounds; /* only `from`, `stable` and `until` */
            const struct message_filter *filter;
            struct slice topic_arn;
            bool is_raw;
        } *periods; /* in the order of time */
        size_t periods_n;
        enum forward_wait
            fault; /* unless it is NONE, nothing is forwarded and a filter may be NULL */
        bool is_fifo_queue;
        bool is_fed_elsewhere;
        int64_t delay_ms;
    } *routes; /* by queue_id */
    size_t n;
    /* private */
    struct share_service *service; /* NULL once it is outdated */
    uint32_t refs;
    struct arena arena;
    UT_hash_handle hh;
};

/* Returns a reference to the current plan, or NULL if the topic has no subscribers. */
struct feed_plan *feed_plan_get(struct share_service *s, struct uuid topic_id);
struct feed_plan *feed_plan_ref(struct feed_plan *plan);
void feed_plan_unref(struct feed_plan *plan);
/* Call it after each image. feed_plan_get no longer returns the plans that the image has outdated. */
void feed_plans_check(struct share_service *s);

/* ---- feed_scan.c ---- */

struct feed_match {
    int64_t offset;
    enum feed_item_kind kind;
};

/* Applies the filters of several subscriptions to the committed records of about 1 MiB of the log. */
struct feed_scan {
    struct feed_scan_row {
        const struct message_filter *filter; /* of `plan` */
        int64_t first_offset, limit_offset;  /* it wants the records between them */
        int64_t plain_offset;                /* below it, only those of transactions */
        size_t matches_max;
        void *owner; /* the job ignores it */
        /* The result: all matches in [first_offset, end_offset). That range is empty if the scan has
         * failed, or has ended before it. */
        int64_t end_offset;
        ARRAY_OF(struct feed_match) matches;
        uint64_t unreadable; /* records whose body the filter could not read */
        int64_t first_unreadable_offset;
    } *rows;
    size_t n;
    int64_t first_offset; /* the lowest of the rows */
    /* private */
    struct feed_plan *plan;
    void (*on_done)(struct feed_scan *scan, void *arg); /* NULL once it is canceled */
    void *arg;
    struct share_jobs *jobs;
    struct partition_read read;
    struct share_chunk *chunk;
    struct env_job job;
    struct env_deferred failure;
};

/* The caller fills at least one of the rows, sets `n` and first_offset, and starts the scan. */
struct feed_scan *feed_scan_new(struct feed_plan *plan);
/* Calls back, never from inside, and then frees the scan. */
void feed_scan_start(struct feed_scan *take_scan, struct share_partition *sp,
                     void (*on_done)(struct feed_scan *scan, void *arg), void *arg);
/* The callback will not run. */
void feed_scan_cancel(struct feed_scan *scan);

/* ---- feed_intent.c: on every replica ---- */

extern const struct forward_source feed_source;
/* The change that moves a feed group's start offset up to end_offset. */
static inline struct share_range feed_range_below(int64_t end_offset)
{
    return (struct share_range){ .end_offset = end_offset, .outcome = SHARE_OUTCOME_FINISHED };
}
/* Whether the queue has an open intent with another target, from before its delay was changed. */
bool feed_has_other_intent(const struct share_partition *sp, struct slice queue,
                           struct slice target);
/* As first_needed_offset in struct extension_type. */
uint64_t feed_first_needed_offset(const void *state);
/* As first_unforwarded_offset in struct queue_readers. */
uint64_t feed_first_unforwarded_offset(const void *state);

/* ---- feed_run.c: at the leader ---- */

/* Starts, updates or ends sp->feed, as the metadata says. */
void feed_follow_metadata(struct share_partition *sp);
/* These accept NULL. */
void feed_free(struct feed *take_feed);
/* Does what the subscriptions can do now. It may propose. */
void feed_step(struct feed *feed);
/* The same at the end of this loop iteration. */
void feed_step_soon(struct feed *feed);
/* Whether every later leader will apply the subscriptions that this one knows, or newer ones. */
bool feed_has_noted_plan(const struct feed *feed);
enum feed_intent_end {
    FEED_INTENT_SENT,
    FEED_INTENT_DROPPED, /* the subscription must read again from its start offset */
};
void feed_note_intent(struct feed *feed, struct uuid queue_id, enum feed_intent_end how);

#endif
