/* SetQueueAttributes, PurgeQueue and DeleteQueue. Each takes several calls. It checks the permissions
 * for all of them first, so that a denied request changes nothing, and it can be repeated after any
 * other failure. */
#include "broker/sqs/sqs_admin.h"

#include "broker/metadata/cluster_changes.h"
#include "broker/sqs/sqs_text.h"
#include "common/base/feature_level.h"
#include "common/config/sqs_queue.h"
#include "common/config/subscriptions.h"
#include "proto/gen/describe_share_group_offsets.h"
#include "proto/queue_cause.h"

enum { METADATA_POLL_MS = 10, METADATA_POLLS_MAX = SQS_METADATA_WAIT_MS / METADATA_POLL_MS };

bool sqs_admin_check_redrive(struct sqs_request *r, const struct sqs_redrive *redrive)
{
    const struct cluster_topic *target = NULL;
    struct slice name = slice_of_text(redrive->target);
    if (redrive->max_receives == 0) return true;
    if (slice_equal_text(name, r->name))
        return sqs_fail_value(&r->error, "RedrivePolicy", name,
                              "A queue cannot be its own dead-letter queue");
    if (!sqs_request_authorize(r, ACL_OP_WRITE, ACL_RESOURCE_TOPIC, redrive->target) ||
        !sqs_request_authorize(r, ACL_OP_READ, ACL_RESOURCE_TOPIC, r->name))
        return false;
    enum kafka_error error = exchange_find_topic(r->exchange, name, &target);
    if (error != KAFKA_NONE && error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return sqs_fail_kafka(&r->error, error, "look up the dead-letter queue", SLICE_NULL);
    /* An operator can have named a topic that is no queue. */
    bool is_unchanged =
        r->queue.is_queue && strcmp(redrive->target, r->queue.attributes.redrive.target) == 0;
    if (error != KAFKA_NONE || !(is_unchanged || sqs_topic_is_queue(target))) {
        sqs_fail_value(&r->error, "RedrivePolicy", name, "Dead letter target does not exist");
        r->error.cause = QUEUE_CAUSE_NO_DEAD_LETTER_QUEUE;
        return false;
    }
    bool is_fifo = r->queue.is_queue ? sqs_request_is_fifo(r)
                                     : topic_name_has_fifo_suffix(slice_of_text(r->name));
    return is_unchanged || target->config.role.is_fifo == is_fifo ||
           sqs_fail_value(&r->error, "RedrivePolicy", name,
                          "Dead-letter queue must be same type of queue as the source");
}

struct sqs_settings sqs_admin_reset_group(struct sqs_request *r, const struct sqs_redrive *redrive)
{
    const struct cluster_group *g =
        cluster_group(exchange_cluster(r->exchange), slice_of_text(r->queue.group));
    struct sqs_settings changes = { .n = 0 };
    for (size_t i = 0; g != NULL && i < g->configs_n; i++) {
        const struct group_option *option = group_option_find(slice_of_text(g->configs[i].name));
        if (option != NULL && !(redrive->max_receives > 0 && sqs_redrive_has_setting(option->name)))
            sqs_settings_add(&changes, option->name, NULL);
    }
    if (!sqs_redrive_equal(redrive, &r->queue.attributes.redrive))
        sqs_redrive_store(redrive, &r->arena, &changes);
    return changes;
}

bool sqs_admin_authorize(struct sqs_request *r, enum acl_operation operation, const char *topic)
{
    return exchange_may_quietly(r->exchange, operation, ACL_RESOURCE_CLUSTER,
                                slice_of_text(ACL_CLUSTER_NAME)) ||
           sqs_request_authorize(r, operation, ACL_RESOURCE_TOPIC, topic);
}

static bool is_group_shared(const struct sqs_request *r)
{
    struct topic_matches queues =
        cluster_queues_of_group(exchange_cluster(r->exchange), r->queue.group);
    return queues.n > 1 || (queues.n == 1 && strcmp(queues.at[0]->name, r->name) != 0);
}

bool sqs_admin_check_group_unshared(struct sqs_request *r)
{
    return !is_group_shared(r) ||
           sqs_fail(
               &r->error, SQS_UNSUPPORTED,
               "The share group '%s' holds the RedrivePolicy of another queue too. Give each queue its own " TOPIC_QUEUE_GROUP
               ", or use `flotilla group config`.",
               r->queue.group);
}

bool sqs_admin_parse_attributes(struct sqs_request *r, struct sqs_attributes *out)
{
    if (!sqs_attributes_parse(r->in, out, &r->error)) return false;
    out->arn_prefix = sqs_attributes_arn_prefix(r->in, &r->arena);
    /* An ARN that the setting cannot hold reads back in the usual form. */
    size_t n = out->arn_prefix != NULL ? strspn(out->arn_prefix, SQS_ARN_ALPHABET) : 0;
    if (n > SQS_ARN_PREFIX_BYTES_MAX || (n > 0 && out->arn_prefix[n] != '\0'))
        out->arn_prefix = NULL;
    out->is_arn_usual =
        out->arn_prefix != NULL && strcmp(out->arn_prefix, sqs_request_arn_prefix(r)) == 0;
    return true;
}

void sqs_admin_store_arn_prefix(struct sqs_request *r, const struct sqs_attributes *wanted,
                                struct sqs_settings *out)
{
    if (!wanted->has_redrive) return;
    /* The usual ARN needs no setting, so writing back what was read adds none. */
    const char *prefix =
        wanted->is_arn_usual && r->queue.redrive_arn_prefix == NULL ? NULL : wanted->arn_prefix;
    if (prefix != NULL || r->queue.is_queue) sqs_settings_add(out, SQS_SETTING_REDRIVE_ARN, prefix);
}

static bool check_not_mirrored(struct sqs_request *r)
{
    return !r->queue.is_mirrored ||
           sqs_fail(
               &r->error, SQS_UNSUPPORTED,
               "The queue is a mirror's copy. Change it at the source, or first promote the topics '%s' and '%s'.",
               r->name, r->staging_name);
}

static bool plan_observe(struct sqs_request *r, void *arg)
{
    return sqs_request_observe(r);
}

void sqs_admin_await(struct sqs_request *r,
                     bool (*shows)(const struct sqs_queue *q, const void *arg), const void *arg)
{
    for (int i = 0; i < METADATA_POLLS_MAX; i++)
        if (!sqs_call_run_unchecked(r, plan_observe, NULL) || shows(&r->queue, arg) ||
            !sqs_request_sleep(r, METADATA_POLL_MS))
            break;
    r->error.code = SQS_OK;
}

/* ---- SetQueueAttributes ---- */

static bool plan_topic_settings(struct sqs_request *r, void *arg)
{
    const struct sqs_attributes *wanted = arg;
    struct sqs_settings settings = { .n = 0 };
    const struct cluster_topic *topic =
        cluster_topic_by_id(exchange_cluster(r->exchange), r->queue.topic_id);
    if (!sqs_attributes_check_flags(wanted, r->queue.attributes.flags, &r->error)) return false;
    if (!check_not_mirrored(r)) return false;
    if (wanted->has_redrive &&
        (!sqs_request_authorize(r, ACL_OP_ALTER_CONFIGS, ACL_RESOURCE_GROUP, r->queue.group) ||
         !sqs_admin_check_redrive(r, &wanted->redrive) || !sqs_admin_check_group_unshared(r)))
        return false;
    sqs_attributes_store(wanted, topic, &r->arena, &settings);
    sqs_admin_store_arn_prefix(r, wanted, &settings);
    sqs_settings_add_number(&settings, SQS_SETTING_MODIFIED, exchange_wall_ms(r->exchange),
                            &r->arena);
    sqs_call_alter_topic(r, &settings);
    return true;
}

static bool plan_redrive(struct sqs_request *r, void *arg)
{
    struct sqs_settings settings = { .n = 0 };
    sqs_redrive_store(arg, &r->arena, &settings);
    sqs_call_alter_group(r, &settings);
    return true;
}

static bool shows_attributes(const struct sqs_queue *q, const void *arg)
{
    const struct sqs_attributes *wanted = arg;
    bool shows_arn =
        q->redrive_arn_prefix != NULL
            ? slice_equal_text(slice_of_text(wanted->arn_prefix), q->redrive_arn_prefix)
            : wanted->is_arn_usual;
    return sqs_attributes_difference(wanted, &q->attributes) == NULL &&
           (wanted->arn_prefix == NULL || shows_arn);
}

bool sqs_set_queue_attributes(struct sqs_request *r)
{
    struct sqs_attributes wanted;
    if (json_object_get(r->in, "Attributes") == NULL)
        return sqs_json_fail_missing(&r->error, "Attributes");
    if (!sqs_admin_parse_attributes(r, &wanted) || !sqs_call_run(r, plan_topic_settings, &wanted) ||
        !sqs_call_check_all(r))
        return false;
    if (wanted.has_redrive &&
        (!sqs_call_run(r, plan_redrive, &wanted.redrive) || !sqs_call_check_all(r)))
        return false;
    sqs_admin_await(r, shows_attributes, &wanted);
    return true;
}

/* ---- PurgeQueue: delayed messages go first, or one could move to the queue between the steps ---- */

static bool deduplicates(const struct sqs_request *r)
{
    return cluster_topic_by_id(exchange_cluster(r->exchange), r->queue.topic_id)
        ->config.role.deduplicates;
}

static bool plan_purge_delayed(struct sqs_request *r, void *arg)
{
    if (!sqs_request_authorize(r, ACL_OP_READ, ACL_RESOURCE_TOPIC, r->name) ||
        !sqs_request_authorize(r, ACL_OP_READ, ACL_RESOURCE_GROUP, r->queue.group) ||
        !check_not_mirrored(r))
        return false;
    bool *has_ids = arg;
    *has_ids = deduplicates(r);
    if (*has_ids && !sqs_request_authorize(r, ACL_OP_DELETE, ACL_RESOURCE_TOPIC, r->name))
        return false;
    for (int32_t i = 0; i < r->queue.staging_partitions; i++) sqs_call_purge_delayed(r, i);
    return r->calls == NULL ||
           sqs_request_authorize(r, ACL_OP_DELETE, ACL_RESOURCE_TOPIC, r->staging_name);
}

static bool plan_purge(struct sqs_request *r, void *arg)
{
    for (int32_t i = 0; i < r->queue.partitions; i++) sqs_call_purge(r, i);
    return true;
}

/* The log is the only record of the ids. It goes last, so that no purged message keeps its id. */
static bool plan_purge_ids(struct sqs_request *r, void *arg)
{
    for (int32_t i = 0; i < r->queue.partitions; i++) sqs_call_purge_ids(r, i);
    return true;
}

bool sqs_purge_queue(struct sqs_request *r)
{
    bool has_ids = false;
    return sqs_call_run(r, plan_purge_delayed, &has_ids) && sqs_call_check_all(r) &&
           sqs_call_run(r, plan_purge, NULL) && sqs_call_check_all(r) &&
           (!has_ids || (sqs_call_run(r, plan_purge_ids, NULL) && sqs_call_check_all(r)));
}

/* ---- DeleteQueue ---- */

/* An operator may have named a group that also reads other topics. */
static bool has_own_group(const struct sqs_request *r)
{
    struct slice group = slice_of_text(r->queue.group);
    return sqs_text_strip_suffix(&group, SQS_GROUP_SUFFIX) && slice_equal_text(group, r->name);
}

static bool has_own_settings(const struct sqs_request *r)
{
    return r->service != SERVICE_SNS && !uuid_is_zero(r->queue.topic_id) && has_own_group(r) &&
           !is_group_shared(r);
}

/* The controllers then keep them for a restore of the queue. */
static bool settings_go_with_topic(const struct sqs_request *r)
{
    return cluster_feature_level(exchange_cluster(r->exchange)) >= FEATURE_LEVEL_8;
}

/* The group's settings go while the name is still taken, because afterwards they could be those of a
 * new queue. What an interrupted creation or deletion has left can be deleted too. */
static bool plan_group_settings_removal(struct sqs_request *r, void *arg)
{
    const struct sqs_queue *q = &r->queue;
    if (!sqs_request_observe(r)) return false;
    bool has_topic = !uuid_is_zero(q->topic_id), has_staging = !uuid_is_zero(q->staging_id);
    if (has_topic ? !q->is_queue && q->creating == 0 : !has_staging)
        return sqs_fail_no_queue(&r->error);
    if (!sqs_admin_authorize(r, ACL_OP_DELETE, r->name) ||
        (has_staging && !sqs_admin_authorize(r, ACL_OP_DELETE, r->staging_name)))
        return false;
    if (!check_not_mirrored(r)) return false;
    if (!has_own_settings(r)) return true;
    struct sqs_settings changes =
        sqs_admin_reset_group(r, &(struct sqs_redrive){ .max_receives = 0 });
    if (changes.n == 0) return true;
    if (settings_go_with_topic(r))
        return sqs_request_authorize(r, ACL_OP_ALTER_CONFIGS, ACL_RESOURCE_GROUP, r->queue.group);
    sqs_call_alter_group(r, &changes);
    return true;
}

static bool plan_group_description(struct sqs_request *r, void *arg)
{
    if (has_own_group(r) && exchange_may_quietly(r->exchange, ACL_OP_DELETE, ACL_RESOURCE_GROUP,
                                                 slice_of_text(r->queue.group)))
        sqs_call_describe_group(r);
    return true;
}

/* The id alone proves nothing: it may be that of a consumer group, or of one that reads other topics. */
static bool has_state_only_in(const struct sqs_call *description, struct uuid topic_id)
{
    if (description == NULL || description->error != KAFKA_NONE) return false;
    const struct describe_share_group_offsets_response *a = description->sent.response;
    return a->groups.at->topics.n == 1 && uuid_equal(a->groups.at->topics.at->topic_id, topic_id);
}

static bool plan_topics_removal(struct sqs_request *r, void *arg)
{
    sqs_call_delete_topics(r,
                           has_own_settings(r) && settings_go_with_topic(r) ? r->queue.group : "");
    return true;
}

static bool shows_deletion(const struct sqs_queue *q, const void *deleted_id)
{
    return uuid_is_zero(q->topic_id) || !uuid_equal(q->topic_id, *(const struct uuid *)deleted_id);
}

bool sqs_admin_delete_topics(struct sqs_request *r)
{
    struct uuid deleted_id = r->queue.topic_id;
    if (!sqs_call_run_unchecked(r, plan_topics_removal, NULL) || !sqs_call_check_all(r))
        return false;
    sqs_admin_await(r, shows_deletion, &deleted_id);
    return true;
}

/* If this fails, the coordinator's next sweep deletes the group. Its state went with the topic. */
static bool plan_group_removal(struct sqs_request *r, void *arg)
{
    if (uuid_is_zero(r->queue.topic_id)) sqs_call_delete_group(r);
    return true;
}

bool sqs_delete_queue(struct sqs_request *r)
{
    if (!sqs_call_run_unchecked(r, plan_group_settings_removal, NULL) || !sqs_call_check_all(r) ||
        !sqs_call_run_unchecked(r, plan_group_description, NULL))
        return false;
    bool deletes_group = has_state_only_in(r->calls, r->queue.topic_id);
    if (!sqs_admin_delete_topics(r)) return false;
    return !deletes_group || sqs_call_run_unchecked(r, plan_group_removal, NULL);
}
