#include "broker/sqs/sqs_request.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/metadata/cluster_mirrors.h"
#include "broker/sqs/sqs_text.h"
#include "common/base/assert.h"
#include "common/config/sqs_queue.h"
#include "common/config/staging_topic.h"

void sqs_request_set_name(struct sqs_request *r, struct slice name)
{
    ASSERT(topic_name_is_valid(name));
    exchange_set_topic(r->exchange, name);
    r->name = arena_text(&r->arena, name);
    r->staging_name = arena_printf(&r->arena, "%s" SQS_STAGING_SUFFIX, r->name);
}

const char *sqs_request_url_prefix(struct sqs_request *r)
{
    struct slice host = slice_of_text(exchange_header(r->exchange, "Host"));
    struct slice forwarded = slice_of_text(exchange_header(r->exchange, "X-Forwarded-Proto"));
    bool is_tls = r->exchange->request.is_tls || slice_equal_text(forwarded, "https");
    if (host.n == 0 || host.n > LIMIT_ADDRESS || !sqs_text_is_valid(host))
        return "/" SQS_ACCOUNT "/";
    return arena_printf(&r->arena, "%s://%s/" SQS_ACCOUNT "/", is_tls ? "https" : "http",
                        (const char *)host.at);
}

struct slice sqs_request_signed_region(struct sqs_request *r)
{
    const char *signature = exchange_header(r->exchange, "Authorization");
    const char *scope_end = r->service == SERVICE_SNS ? "/sns/aws4_request" : "/sqs/aws4_request";
    const char *end = signature != NULL ? strstr(signature, scope_end) : NULL;
    struct slice region = SLICE_NULL;
    if (end != NULL)
        region = sqs_text_last_part(slice_of(signature, (size_t)(end - signature)), '/');
    return sqs_text_is_name(region) ? region : SLICE_NULL;
}

const char *sqs_request_arn_prefix_of(struct sqs_request *r, const char *service)
{
    struct slice region = sqs_request_signed_region(r);
    if (slice_is_null(region)) region = slice_of_text(SQS_DEFAULT_REGION);
    return arena_printf(&r->arena, "arn:aws:%s:%.*s:" SQS_ACCOUNT ":", service, SQS_QUOTE(region));
}

const char *sqs_request_arn_prefix(struct sqs_request *r)
{
    return sqs_request_arn_prefix_of(r, "sqs");
}

bool sqs_request_fail_missing(struct sqs_request *r)
{
    return r->service == SERVICE_SNS ? sqs_fail(&r->error, SQS_NO_QUEUE, "Topic does not exist")
                                     : sqs_fail_no_queue(&r->error);
}

const char *sqs_request_group_text(struct sqs_request *r)
{
    return arena_printf(&r->arena, "the queue's share group (by default '%s" SQS_GROUP_SUFFIX "')",
                        r->name);
}

void sqs_request_print_url(struct sqs_request *r)
{
    json_object_set_new(r->out, "QueueUrl",
                        json_sprintf("%s%s", sqs_request_url_prefix(r), r->name));
}

bool sqs_request_abandon(struct sqs_request *r)
{
    return sqs_fail(&r->error, SQS_UNAVAILABLE, "The request was interrupted. Send it again.");
}

bool sqs_request_sleep(struct sqs_request *r, uint32_t duration_ms)
{
    return (!exchange_is_draining(r->exchange) && exchange_sleep(r->exchange, duration_ms)) ||
           sqs_request_abandon(r);
}

static bool is_mirrored(const struct cluster_topic *t)
{
    return t->mirror != NULL && t->mirror->phase != MIRROR_PHASE_ENDED;
}

/* A topic that only has the name of the staging topic is not part of the queue. */
static void observe_staging_topic(struct sqs_request *r)
{
    const struct cluster_topic *t =
        cluster_topic_by_name(exchange_cluster(r->exchange), slice_of_text(r->staging_name));
    const char *target = t != NULL ? t->staging_target : NULL;
    if (target == NULL || strcmp(target, r->name) != 0) return;
    r->queue.is_mirrored = is_mirrored(t);
    r->queue.staging_id = t->topic_id;
    r->queue.staging_partitions = (int32_t)t->partitions_n;
}

/* A request may look many times, so it keeps an earlier copy that is still right. */
static const char *copy_setting(struct sqs_request *r, const struct cluster_topic *t,
                                const char *name, const char *earlier)
{
    const char *value = sqs_topic_setting(t, name);
    if (value == NULL || value[0] == '\0') return NULL;
    return earlier != NULL && strcmp(earlier, value) == 0
               ? earlier
               : arena_text(&r->arena, slice_of_text(value));
}

bool sqs_request_observe(struct sqs_request *r)
{
    const struct cluster_topic *t = NULL;
    bool is_sns = r->service == SERVICE_SNS;
    const char *action = is_sns ? "look up the topic" : "look up the queue";
    enum kafka_error error = exchange_find_topic(r->exchange, slice_of_text(r->name), &t);
    if (error != KAFKA_NONE && error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return sqs_fail_kafka(&r->error, error, action, SLICE_NULL);
    struct sqs_queue *q = &r->queue;
    const struct sqs_queue earlier = *q;
    *q = (struct sqs_queue){ .is_queue =
                                 error == KAFKA_NONE && (is_sns ? t->config.role.kind == TOPIC_SNS
                                                                : sqs_topic_is_queue(t)) };
    q->group = q->is_queue ? arena_text(&r->arena, slice_of_text(t->config.queue_group))
                           : arena_printf(&r->arena, "%s" SQS_GROUP_SUFFIX, r->name);
    if (!is_sns) observe_staging_topic(r);
    if (error != KAFKA_NONE) return true;

    const struct cluster *cluster = exchange_cluster(r->exchange);
    if (!q->is_queue && cluster_is_incomplete(cluster))
        return sqs_fail_kafka(&r->error, KAFKA_LEADER_NOT_AVAILABLE, action, SLICE_NULL);
    const char *creating = q->is_queue ? NULL : sqs_topic_setting(t, SQS_SETTING_CREATING);
    q->topic_id = t->topic_id;
    q->is_mirrored |= is_mirrored(t);
    q->partitions = (int32_t)t->partitions_n;
    q->creating = creating != NULL ? strtoll(creating, NULL, 10) : 0;
    q->attributes = sqs_attributes_load(t, cluster_group_config(cluster, slice_of_text(q->group)));
    if (r->permission == ACL_OP_READ || r->permission == ACL_OP_WRITE) return true;
    q->tags = copy_setting(r, t, SQS_SETTING_TAGS, earlier.tags);
    q->redrive_arn_prefix = copy_setting(r, t, SQS_SETTING_REDRIVE_ARN, earlier.redrive_arn_prefix);
    q->display_name = copy_setting(r, t, SNS_SETTING_DISPLAY_NAME, earlier.display_name);
    q->attributes.policy = copy_setting(r, t, SQS_SETTING_POLICY, earlier.attributes.policy);
    return true;
}

bool sqs_request_authorize(struct sqs_request *r, enum acl_operation operation,
                           enum acl_resource_type type, const char *name)
{
    return exchange_may(r->exchange, operation, type, slice_of_text(name)) ||
           sqs_fail(&r->error, SQS_ACCESS_DENIED, "%s needs the %s permission on %s.",
                    r->exchange->operation, acl_operation_name(operation),
                    type == ACL_RESOURCE_GROUP ? sqs_request_group_text(r)
                                               : arena_printf(&r->arena, "topic '%s'", name));
}

int32_t sqs_request_pick_partition(struct sqs_request *r, struct uuid topic_id)
{
    const struct cluster *cluster = exchange_cluster(r->exchange);
    const struct cluster_topic *t = cluster_topic_by_id(cluster, topic_id);
    ASSERT(t != NULL);
    return exchange_pick_partition(r->exchange, t);
}
