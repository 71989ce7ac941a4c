/* The table of SNS's operations, their ARNs, and the pages of their listings. */
#include "broker/sqs/sns.h"

#include "broker/sqs/sqs_text.h"
#include "common/base/queue_names.h"

/* clang-format off */
static const struct operation {
    const char *name;
    bool (*serve)(struct sqs_request *r);
    enum acl_operation permission; /* see struct sqs_request */
    const char *topic_parameter;   /* NULL, or the one that has the topic's ARN */
    bool is_batch;
} operations[] = {
    { "CreateTopic",               sns_create_topic,                ACL_OP_DESCRIBE,      .topic_parameter = NULL },
    { "DeleteTopic",               sns_delete_topic,                ACL_OP_DESCRIBE,      .topic_parameter = "TopicArn" },
    { "GetSubscriptionAttributes", sns_get_subscription_attributes, ACL_OP_DESCRIBE,      .topic_parameter = NULL },
    { "GetTopicAttributes",        sns_get_topic_attributes,        ACL_OP_DESCRIBE,      .topic_parameter = "TopicArn" },
    { "ListSubscriptions",         sns_list_subscriptions,          ACL_OP_DESCRIBE,      .topic_parameter = NULL },
    { "ListSubscriptionsByTopic",  sns_list_subscriptions,          ACL_OP_DESCRIBE,      .topic_parameter = "TopicArn" },
    { "ListTagsForResource",       sns_list_tags,                   ACL_OP_DESCRIBE,      .topic_parameter = "ResourceArn" },
    { "ListTopics",                sns_list_topics,                 ACL_OP_DESCRIBE,      .topic_parameter = NULL },
    { "Publish",                   sns_publish,                     ACL_OP_WRITE,         .topic_parameter = "TopicArn" },
    { "PublishBatch",              sns_publish,                     ACL_OP_WRITE,         .topic_parameter = "TopicArn", .is_batch = true },
    { "SetSubscriptionAttributes", sns_set_subscription_attributes, ACL_OP_READ,          .topic_parameter = NULL },
    { "SetTopicAttributes",        sns_set_topic_attributes,        ACL_OP_ALTER_CONFIGS, .topic_parameter = "TopicArn" },
    { "Subscribe",                 sns_subscribe,                   ACL_OP_READ,          .topic_parameter = "TopicArn" },
    { "TagResource",               sns_tag,                         ACL_OP_ALTER_CONFIGS, .topic_parameter = "ResourceArn" },
    { "Unsubscribe",               sns_unsubscribe,                 ACL_OP_READ,          .topic_parameter = NULL },
    { "UntagResource",             sns_untag,                       ACL_OP_ALTER_CONFIGS, .topic_parameter = "ResourceArn" },
};

/* The other operations, by a part of their names. */
static const struct unsupported {
    const char *part, *feature;
} unsupported[] = {
    { "Permission",          "granting access through policies. Use `flotilla acl add`" },
    { "ConfirmSubscription", "confirming subscriptions, because those of queues are in force at once" },
    { "DataProtection",      "data protection policies" },
    { "Platform",            "mobile push notifications" },
    { "Endpoint",            "mobile push notifications" },
    { "SMS",                 "text messages" },
    { "Number",              "text messages" },
};
/* clang-format on */

/* ---- parameters ---- */

struct slice sns_parameter(const json_t *in, const char *name)
{
    return sqs_json_slice(json_object_get(in, name));
}

enum { ARN_ELEMENTS = 6 };

/* Returns the number of elements. The last one may have colons. */
static size_t split_arn(struct slice arn, struct slice out[ARN_ELEMENTS])
{
    size_t n = 0;
    for (const uint8_t *colon;
         n + 1 < ARN_ELEMENTS && (colon = memchr(arn.at, ':', arn.n)) != NULL;) {
        out[n++] = slice_take(&arn, (size_t)(colon - arn.at));
        arn = slice_after(arn, 1);
    }
    out[n] = arn;
    return n + 1;
}

struct slice sns_arn_resource(struct slice arn, const char *service)
{
    enum { ARN_BYTES_MAX = 512 };
    struct slice elements[ARN_ELEMENTS];
    if (arn.n == 0 || arn.n > ARN_BYTES_MAX || !sqs_text_is_valid(arn)) return SLICE_NULL;
    return split_arn(arn, elements) == ARN_ELEMENTS && slice_equal_text(elements[0], "arn") &&
                   slice_equal_text(elements[2], service)
               ? elements[ARN_ELEMENTS - 1]
               : SLICE_NULL;
}

bool sns_parse_arn(struct sqs_request *r, const char *parameter, struct slice *resource)
{
    struct slice arn = sns_parameter(r->in, parameter), elements[ARN_ELEMENTS];
    *resource = sns_arn_resource(arn, "sns");
    if (!slice_is_null(*resource)) return true;
    if (slice_is_null(arn))
        return sns_fail(&r->error, "%s Reason: no value for required parameter", parameter);
    size_t n = split_arn(arn, elements);
    return n == ARN_ELEMENTS
               ? sns_fail(&r->error, "%s", parameter)
               : sns_fail(&r->error, "%s Reason: An ARN must have at least 6 elements, not %zu",
                          parameter, n);
}

bool sns_set_topic(struct sqs_request *r, struct slice name)
{
    if (name.n > LIMIT_SNS_TOPIC_NAME || !topic_name_is_valid(name)) return false;
    sqs_request_set_name(r, slice_of_text(
                                arena_printf(&r->arena, "%.*s" SNS_TOPIC_SUFFIX, SQS_QUOTE(name))));
    return true;
}

const char *sns_topic_arn(struct sqs_request *r, struct slice kafka_name)
{
    struct slice name = queue_name_before(kafka_name, SNS_TOPIC_SUFFIX);
    return arena_printf(&r->arena, "%s%.*s", sqs_request_arn_prefix_of(r, "sns"), SQS_QUOTE(name));
}

bool sns_fail_unsupported(struct sqs_error *e, const char *feature, const char *parameter)
{
    return sns_fail(e, "Flotilla does not support %s. Leave %s out.", feature, parameter);
}

/* ---- listings ---- */

bool sns_page_open(struct sqs_request *r, const char *name, struct sns_page *page)
{
    struct slice token = sns_parameter(r->in, "NextToken");
    *page =
        (struct sns_page){ .after = sqs_text_from_base64(&r->arena, token), .items = json_array() };
    json_object_set_new(r->out, name, page->items);
    return token.n == 0 || !slice_is_null(page->after) || sns_fail(&r->error, "NextToken");
}

bool sns_page_admit(struct sqs_request *r, struct sns_page *page, struct slice key)
{
    if (slice_compare(key, page->after) <= 0) return false;
    page->has_more = json_array_size(page->items) == SNS_PAGE_MAX;
    if (!page->has_more) page->last_key = arena_slice(&r->arena, key);
    return !page->has_more;
}

void sns_page_close(struct sqs_request *r, const struct sns_page *page)
{
    if (page->has_more)
        sqs_json_set_text(r->out, "NextToken", sqs_text_to_base64(&r->arena, page->last_key));
}

bool sns_is_topic(const struct cluster_topic *t)
{
    return t != NULL && t->config.role.kind == TOPIC_SNS &&
           slice_has_suffix(slice_of_text(t->name), SNS_TOPIC_SUFFIX);
}

bool sns_check_metadata(struct sqs_request *r)
{
    return !cluster_is_incomplete(exchange_cluster(r->exchange)) ||
           sqs_fail(&r->error, SQS_UNAVAILABLE, "The broker's metadata is incomplete. Try again.");
}

/* ---- dispatch ---- */

static bool fail_action(struct sqs_request *r, struct slice action)
{
    for (size_t i = 0; action.n > 0 && i < sizeof unsupported / sizeof *unsupported; i++)
        if (strstr((const char *)action.at, unsupported[i].part) != NULL)
            return sqs_fail(&r->error, SQS_INVALID_ACTION, "Flotilla does not support %s.",
                            unsupported[i].feature);
    return sqs_fail(&r->error, SQS_INVALID_ACTION,
                    "The action %.*s is not valid for this endpoint.", SQS_QUOTE(action));
}

/* As at Amazon, a client cannot name a topic in another region than the one it signs for. A subscription's
 * ARN is exempt, because it keeps the region of the client that subscribed first. */
static bool is_in_other_region(struct sqs_request *r, struct slice arn)
{
    struct slice region = sqs_request_signed_region(r), elements[ARN_ELEMENTS];
    return !slice_is_null(region) && split_arn(arn, elements) == ARN_ELEMENTS &&
           !slice_equal(elements[3], region);
}

/* Publish also takes the topic as its TargetArn. */
static bool parse_topic(struct sqs_request *r, const struct operation *operation)
{
    const char *parameter = operation->topic_parameter;
    struct slice name;
    if (operation->serve == sns_publish && json_object_get(r->in, parameter) == NULL) {
        if (json_object_get(r->in, "PhoneNumber") != NULL)
            return sns_fail_unsupported(&r->error, "text messages", "PhoneNumber");
        if (json_object_get(r->in, "TargetArn") != NULL) parameter = "TargetArn";
    }
    if (!sns_parse_arn(r, parameter, &name)) return false;
    if (slice_has_prefix(name, "endpoint/"))
        return sns_fail_unsupported(&r->error, "mobile push notifications", parameter);
    return (!is_in_other_region(r, sns_parameter(r->in, parameter)) && sns_set_topic(r, name)) ||
           sns_fail(&r->error, "%s", parameter);
}

bool sns_dispatch(struct sqs_request *r)
{
    struct slice action = sns_parameter(r->in, "Action");
    for (size_t i = 0; i < sizeof operations / sizeof *operations; i++) {
        const struct operation *operation = &operations[i];
        if (!slice_equal_text(action, operation->name)) continue;
        r->exchange->operation = operation->name;
        r->exchange->is_write = operation->serve == sns_publish;
        r->permission = operation->permission;
        r->is_batch = operation->is_batch;
        return (operation->topic_parameter == NULL || parse_topic(r, operation)) &&
               operation->serve(r);
    }
    return fail_action(r, action);
}
