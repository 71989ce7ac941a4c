/* The problems of topics that share groups read. */
#include <inttypes.h>

#include "common/base/queue_names.h"
#include "common/health/health.h"
#include "proto/queue_finding.h"

/* A finding with its names as text. */
struct queue {
    const struct queue_finding *finding;
    const char *topic, *group;
    const char *sqs_name; /* the SQS queue whose group it is, or NULL */
};

/* The group of an SQS queue is no name that its users know. */
static const char *reader_text(struct problems *ps, const struct queue *q)
{
    return q->sqs_name != NULL ? problems_text(ps, "queue %s", q->sqs_name)
                               : problems_text(ps, "share group %s", q->group);
}

static const char *backlog_text(struct problems *ps, const struct queue *q)
{
    if (q->group[0] == '\0')
        return problems_text(ps, "no share group finishes its %" PRId64 " record%s",
                             q->finding->records, q->finding->records == 1 ? "" : "s");
    if (q->sqs_name != NULL)
        return problems_text(ps, "%" PRId64 " message%s unfinished", q->finding->records,
                             q->finding->records == 1 ? " is" : "s are");
    return problems_text(ps, "share group %s holds back %" PRId64 " record%s", q->group,
                         q->finding->records, q->finding->records == 1 ? "" : "s");
}

static void remedy_workers(struct problems *ps, const struct queue *q)
{
    if (q->group[0] == '\0')
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
                   "start workers. Dead letters stay until you redrive or trim them, or set "
                   "flotilla.queue.group to the share group that works them off");
    else
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
                   "start workers, or look for a stuck record with flotilla queue peek %s --state "
                   "in-flight",
                   q->sqs_name != NULL ? q->sqs_name : q->group);
}

static void remedy_give_up(struct problems *ps, const struct queue *q)
{
    if (q->finding->is_group_removable)
        remedy_run(ps, &(struct remedy_command){
                           "if the group is no longer used, remove it from the topic",
                           "group delete-offsets", .operands = { q->group, q->topic },
                           .is_lossy = true });
    else if (q->sqs_name != NULL)
        remedy_run(ps, &(struct remedy_command){
                           "if the messages are not needed, let them expire after a week",
                           "queue config", .operands = { q->topic },
                           .options = { "--sqs", "--retention", "7d" }, .is_lossy = true });
    else
        remedy_run(ps, &(struct remedy_command){
                           "if the records are not needed, let them expire after a week",
                           "topic config", .operands = { q->topic },
                           .options = { "--set", "flotilla.queue.retention=false", "--set",
                                        "retention.ms=7d", "--set", "retention.bytes=-1" },
                           .is_lossy = true });
}

static void add_full(struct problems *ps, const struct queue *q)
{
    int64_t limit_bytes = q->finding->limit_bytes;
    if (!problems_add(ps, PROBLEM_QUEUE_FULL, q->topic,
                      "queue %s has reached retention.bytes=%" PRId64
                      " and rejects new records: %s",
                      q->topic, limit_bytes, backlog_text(ps, q)))
        return;
    int64_t raised = limit_bytes > 0 && limit_bytes < INT64_MAX / 2 ? 2 * limit_bytes : -1;
    remedy_workers(ps, q);
    remedy_run(ps, &(struct remedy_command){
                       "raise the limit", "topic config", .operands = { q->topic },
                       .options = { "--set", problems_text(ps, "retention.bytes=%" PRId64 "%s",
                                                           raised, raised < 1000 ? "B" : "") } });
    remedy_give_up(ps, q);
}

static void add_abandoned(struct problems *ps, const struct queue *q)
{
    if (!problems_add(ps, PROBLEM_QUEUE_ABANDONED, q->topic, "queue %s makes no progress: %s",
                      q->topic, backlog_text(ps, q)))
        return;
    remedy_workers(ps, q);
    remedy_give_up(ps, q);
}

static void add_overdue(struct problems *ps, const struct queue *q)
{
    struct slice name = queue_name_before(q->finding->group_id, FEED_GROUP_SUFFIX);
    const char *subscriber = name.n > 0 ? problems_copy(ps, name) : NULL;
    if (!problems_add(ps, PROBLEM_QUEUE_ABANDONED, q->topic,
                      "topic %s grows beyond the default retention.ms: %s", q->topic,
                      subscriber != NULL
                          ? problems_text(ps, "its subscriber, queue %s, lacks old records",
                                          subscriber)
                          : backlog_text(ps, q)))
        return;
    if (subscriber != NULL) {
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
                   "end what holds the subscription back, such as a full queue or a denied owner");
    } else {
        remedy_workers(ps, q);
        if (q->finding->is_group_removable) remedy_give_up(ps, q);
    }
    remedy_run(ps, &(struct remedy_command){
                       "if unfinished records may expire, give the topic a retention of its own",
                       "topic config", .operands = { q->topic },
                       .options = { "--set", "retention.ms=7d" }, .is_lossy = true });
}

/* A subscription has no workers, and its topic cannot become a queue. */
static void add_overtaken_subscription(struct problems *ps, const struct queue *q,
                                       const char *subscriber)
{
    if (!problems_add(ps, PROBLEM_QUEUE_RECORDS_EXPIRED, q->topic,
                      "topic %s deleted %" PRId64
                      " record%s that it had not forwarded to its subscriber, queue %s",
                      q->topic, q->finding->records, q->finding->records == 1 ? "" : "s",
                      subscriber))
        return;
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
               "end what holds the subscription back, such as a full queue or a denied owner");
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
               "raise the topic's retention, or trim it later, so that it outlasts such a wait");
}

static void add_deleted_feed(struct problems *ps, const struct queue *q)
{
    int64_t records = q->finding->records;
    const char *lost = records < 0 ? "an unknown number of records"
                                   : problems_text(ps, "up to %" PRId64 " record%s", records,
                                                   records == 1 ? "" : "s");
    if (problems_add(ps, PROBLEM_QUEUE_RECORDS_EXPIRED, q->topic,
                     "topic %s was deleted before it had forwarded %s to its subscriber, queue %s",
                     q->topic, lost,
                     problems_copy(ps, queue_name_before(q->finding->group_id, FEED_GROUP_SUFFIX))))
        remedy_act(
            ps, REMEDY_REPAIR, REMEDY_NO_NODE,
            "the subscription was stalled; if the queue needs those records, send them again");
}

/* Queue retention counts as lossy, because it deletes finished records that other readers may need. */
static void add_expired(struct problems *ps, const struct queue *q)
{
    struct slice subscriber = queue_name_before(q->finding->group_id, FEED_GROUP_SUFFIX);
    if (subscriber.n > 0) {
        add_overtaken_subscription(ps, q, problems_copy(ps, subscriber));
        return;
    }
    if (!problems_add(ps, PROBLEM_QUEUE_RECORDS_EXPIRED, q->topic,
                      "retention deleted %" PRId64 " record%s of topic %s that %s had not finished",
                      q->finding->records, q->finding->records == 1 ? "" : "s", q->topic,
                      reader_text(ps, q)))
        return;
    if (q->sqs_name != NULL) {
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE, "add workers");
        remedy_run(ps, &(struct remedy_command){ "keep each message until it is deleted",
                                                 "queue config", .operands = { q->sqs_name },
                                                 .options = { "--sqs", "--retention", "never" } });
        return;
    }
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE, "add workers, or raise the topic's retention");
    if (!q->finding->is_compacted)
        remedy_run(
            ps,
            &(struct remedy_command){
                "if only share groups read the topic, keep each record just until they have finished it",
                "topic config", .operands = { q->topic },
                .options = { "--set", "flotilla.queue.retention=true", "--unset",
                             "flotilla.queue.period.ms" },
                .is_lossy = true });
}

static void add_exhausted(struct problems *ps, const struct queue *q)
{
    if (!problems_add(ps, PROBLEM_QUEUE_RECORDS_EXHAUSTED, q->topic,
                      "queue %s keeps %" PRId64 " record%s that failed every attempt%s", q->topic,
                      q->finding->records, q->finding->records == 1 ? "" : "s",
                      q->sqs_name != NULL ? "" : problems_text(ps, " in share group %s", q->group)))
        return;
    remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
               "give it a dead-letter queue with flotilla queue config --dead-letters");
    if (q->sqs_name != NULL)
        remedy_run(ps, &(struct remedy_command){
                           "retry without a limit", "queue config", .operands = { q->sqs_name },
                           .options = { "--sqs", "--set", "share.delivery.count.limit=-1" } });
    else if (q->finding->is_group_removable)
        remedy_run(ps, &(struct remedy_command){
                           "retry without a limit", "group config", .operands = { q->group },
                           .options = { "--set", "share.delivery.count.limit=-1" } });
}

static void add_full_window(struct problems *ps, const struct queue *q, const char *cause,
                            const char *remedy)
{
    if (problems_add(ps, PROBLEM_QUEUE_WINDOW_FULL, q->topic,
                     "%s gets no new records from a partition of %s, because %s",
                     reader_text(ps, q), q->topic, cause))
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE, "%s", remedy);
}

static void add_unprotected(struct problems *ps, const struct queue *q)
{
    if (!problems_add(ps, PROBLEM_DEAD_LETTERS_UNPROTECTED, q->topic,
                      "%s writes no failed job to %s, whose retention would "
                      "delete its only copy",
                      reader_text(ps, q), q->topic))
        return;
    remedy_run(ps, &(struct remedy_command){
                       "keep the dead letters", "topic config", .operands = { q->topic },
                       .options = { "--set", "flotilla.queue.retention=true",
                                    q->finding->is_compacted ? "--set" : NULL,
                                    q->finding->is_compacted ? "cleanup.policy=delete" : NULL } });
    remedy_run(ps,
               &(struct remedy_command){
                   "let them expire", "topic config", .operands = { q->topic },
                   .options = { "--set", "flotilla.queue.retention=false" }, .is_lossy = true });
}

static void add_untiered(struct problems *ps, const struct queue *q)
{
    if (problems_add(ps, PROBLEM_DEAD_LETTERS_UNTIERED, q->topic,
                     "%s reads a tiered topic, but a restore would lose its dead letters in %s",
                     reader_text(ps, q), q->topic))
        remedy_run(ps, &(struct remedy_command){
                           "copy them to the bucket", "topic config", .operands = { q->topic },
                           .options = { "--set", "remote.storage.enable=true" } });
}

void health_of_queues(struct problems *ps, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->queue_findings.n; i++) {
        const struct queue_finding *f = &s->queue_findings.at[i];
        struct slice own = queue_name_before(f->group_id, SQS_GROUP_SUFFIX);
        struct queue q = { f, problems_copy(ps, f->topic), problems_copy(ps, f->group_id),
                           own.n > 0 ? problems_copy(ps, own) : NULL };
        if (f->kind == QUEUE_FINDING_FULL) add_full(ps, &q);
        if (f->kind == QUEUE_FINDING_ABANDONED) add_abandoned(ps, &q);
        if (f->kind == QUEUE_FINDING_OVERDUE) add_overdue(ps, &q);
        if (f->kind == QUEUE_FINDING_EXPIRED) add_expired(ps, &q);
        if (f->kind == QUEUE_FINDING_FEED_DELETED) add_deleted_feed(ps, &q);
        if (f->kind == QUEUE_FINDING_EXHAUSTED) add_exhausted(ps, &q);
        if (f->kind == QUEUE_FINDING_UNPROTECTED) add_unprotected(ps, &q);
        if (f->kind == QUEUE_FINDING_UNTIERED) add_untiered(ps, &q);
        if (f->kind == QUEUE_FINDING_FULL_IN_FLIGHT)
            add_full_window(ps, &q, "too many are in flight",
                            "make the workers finish the records that they have received");
        if (f->kind == QUEUE_FINDING_FULL_BEHIND_KEYS)
            add_full_window(
                ps, &q, "too many wait behind an earlier record with their key",
                "look for a stuck record with flotilla queue peek --state in-flight, or use more keys");
        if (f->kind == QUEUE_FINDING_FULL_OF_RETRIES)
            add_full_window(
                ps, &q, "too many wait for another attempt",
                "fix what makes them fail, or move them aside with a dead-letter queue and "
                "a limit on attempts: flotilla queue config --dead-letters");
        if (f->kind == QUEUE_FINDING_FULL_OF_OTHER_GROUPS)
            add_full_window(ps, &q, "its share groups together hold too many",
                            "find the groups that hold them with flotilla queue list");
    }
}
