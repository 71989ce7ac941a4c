#include "broker/handlers/queue_staging.h"

#include "broker/context/context.h"
#include "broker/metadata/cluster_queues.h"
#include "broker/staging/staging_headers.h"
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"
#include "common/rpc/authorize.h"
#include "common/rpc/service.h"

/* The records are read on the event loop, so a batch may have only as many as one of SQS. */
enum { RECORDS_MAX = 10, BATCH_BYTES_MAX = 2 * 1024 * 1024 };

static bool is_covered(const struct request *r, const struct cluster_topic *staging,
                       enum acl_operation operation)
{
    const struct cluster_topic *queue = cluster_queue_of_staging(broker_of(r)->cluster, staging);
    if (queue == NULL) return false;
    struct authorizer *authorizer = service_authorizer(r->service);
    struct authorizer_client client = request_client(r);
    struct authorizer_action action = { .operation = operation,
                                        .resource_type = ACL_RESOURCE_TOPIC,
                                        .resource_name = slice_of_text(queue->name) };
    if (authorizer_denies_onward(authorizer, &client, operation, action.resource_name,
                                 slice_of_text(staging->name)))
        return false;
    return authorizer_decide(authorizer, &client, &action).verdict == AUTHORIZER_GRANTED;
}

static bool has_only_delays(struct slice bytes)
{
    struct record_batch batch;
    struct record_iterator records;
    struct directive directive;
    if (bytes.n > BATCH_BYTES_MAX || record_batch_check(bytes, &batch) != BATCH_FINE ||
        batch.attributes != 0 || batch.count > RECORDS_MAX)
        return false;
    record_iterator_init(&records, &batch, batch.records);
    for (struct record record; record_next(&records, &record);)
        if (directive_parse(&record, 0, &directive) != NULL || directive.kind != DIRECTIVE_DELAY)
            return false;
    return records.status == STATUS_OK;
}

bool queue_staging_may_produce(const struct request *r, const struct produce_topic *topic)
{
    const struct cluster *cluster = broker_of(r)->cluster;
    const struct cluster_topic *staging = NULL;
    /* Every Produce passes here, so other topics are ruled out without a lookup. */
    if (slice_is_null(topic->name)) {
        if (is_staging_topic(topic->topic_id))
            staging = cluster_topic_by_id(cluster, topic->topic_id);
    } else {
        size_t n = strlen(SQS_STAGING_SUFFIX);
        if (topic->name.n > n &&
            memcmp(topic->name.at + topic->name.n - n, SQS_STAGING_SUFFIX, n) == 0)
            staging = cluster_topic_by_name(cluster, topic->name);
    }
    return staging != NULL && topic->partitions.n == 1 && is_covered(r, staging, ACL_OP_WRITE) &&
           has_only_delays(records_piece(&topic->partitions.at->records).slice);
}

bool queue_staging_may_count(const struct request *r, const struct staged_messages_request *q)
{
    return q->action == STAGED_MESSAGES_STAGED_ACTION_LIST && q->max_messages == 0 &&
           q->offsets.n == 0 &&
           is_covered(r, cluster_topic_by_name(broker_of(r)->cluster, q->topic), ACL_OP_DESCRIBE);
}

int64_t queue_staging_limit_bytes(const struct cluster *cluster,
                                  const struct cluster_topic *staging)
{
    const struct cluster_topic *queue = cluster_queue_of_staging(cluster, staging);
    return queue != NULL && queue->config.has_queue_retention ? queue->config.retention_bytes : -1;
}
