/* The operations that create, describe, change, tag, list and delete SNS topics. Each change is one command
 * of the controllers, so none can leave a topic half made. */
#include <ctype.h>

#include "broker/metadata/cluster_subscriptions.h"
#include "broker/sqs/sns.h"
#include "broker/sqs/sqs_admin.h"
#include "broker/sqs/sqs_policy.h"
#include "broker/sqs/sqs_tags.h"
#include "broker/sqs/sqs_text.h"
#include "common/base/utf8.h"
#include "common/config/sqs_queue.h"

#define FIFO_TOPIC "FifoTopic"
#define CONTENT_IDS "ContentBasedDeduplication"
#define SCOPE "FifoThroughputScope"
#define DISPLAY_NAME "DisplayName"
/* OpenTofu fails on a topic without a policy. */
#define NO_POLICY "{\"Version\":\"2008-10-17\",\"Id\":\"__default_policy_ID\",\"Statement\":[]}"

enum { DISPLAY_NAME_CHARACTERS_MAX = 100 };

/* ---- attributes ---- */

/* clang-format off */
static const struct flag {
    const char *name, *off, *on;
    const char *setting, *stored_off, *stored_on;
} flags[] = {
    [SQS_IS_FIFO]         = { FIFO_TOPIC,  "false", "true",         TOPIC_QUEUE_DEDUPLICATE,   "false", "true" },
    [SQS_HAS_CONTENT_IDS] = { CONTENT_IDS, "false", "true",         SQS_SETTING_CONTENT_DEDUP, "false", "true" },
    [SQS_HAS_GROUP_SCOPE] = { SCOPE,       "Topic", "MessageGroup", SQS_SETTING_DEDUP_SCOPE,   SQS_SCOPE_QUEUE, SQS_SCOPE_GROUP },
};

#define NO_STATUS_LOGS(protocol)                                                                   \
    { protocol "FailureFeedbackRoleArn", "", "delivery status logs" },                             \
    { protocol "SuccessFeedbackRoleArn", "", "delivery status logs" },                             \
    { protocol "SuccessFeedbackSampleRate", "0", "delivery status logs" }

/* Tools send the values that turn a feature off, and expect to read them back. An empty one is accepted too. */
static const struct unsupported {
    const char *name, *off, *feature;
} unsupported[] = {
    NO_STATUS_LOGS("Application"), NO_STATUS_LOGS("Firehose"), NO_STATUS_LOGS("HTTP"),
    NO_STATUS_LOGS("Lambda"), NO_STATUS_LOGS("SQS"),
    { "ArchivePolicy", "", "message archives" },
    { "DeliveryPolicy", "", "delivery policies" },
    { "KmsMasterKeyId", "", "server-side encryption" },
    { "SignatureVersion", "", "signed messages" },
    { "TracingConfig", "PassThrough", "active tracing" },
};
/* clang-format on */

enum { FLAGS = sizeof flags / sizeof *flags };

/* What a request names. Of `common`, only the flags and the policy are used. */
struct wanted {
    struct sqs_attributes common;
    const char *display_name; /* NULL if it is not named */
    const char *tags;
};

static bool parse_attribute(struct sqs_request *r, const char *name, struct slice text,
                            struct wanted *out)
{
    for (size_t i = 0; i < FLAGS; i++) {
        if (strcmp(name, flags[i].name) != 0) continue;
        out->common.has_flag[i] = text.n > 0;
        out->common.flags[i] = slice_equal_any_case(text, flags[i].on);
        return text.n == 0 || out->common.flags[i] || slice_equal_any_case(text, flags[i].off) ||
               sns_fail(&r->error, "Attributes Reason: %s: Invalid value [%.*s]. Must be %s or %s.",
                        name, SQS_QUOTE(text), flags[i].on, flags[i].off);
    }
    for (size_t i = 0; i < sizeof unsupported / sizeof *unsupported; i++) {
        const struct unsupported *u = &unsupported[i];
        if (strcmp(name, u->name) != 0) continue;
        return text.n == 0 || slice_equal_text(text, u->off) || slice_equal_text(text, "{}") ||
               sns_fail_unsupported(&r->error, u->feature, name);
    }
    if (strcmp(name, SQS_POLICY) == 0) {
        out->common.has_policy = true;
        if (!sqs_policy_parse(text, SERVICE_SNS, &out->common.policy, &r->error)) return false;
        if (sqs_json_texts_equal(out->common.policy, NO_POLICY)) out->common.policy = NULL;
        return true;
    }
    if (strcmp(name, DISPLAY_NAME) != 0) return sns_fail(&r->error, "AttributeName");
    out->display_name = text.n > 0 ? (const char *)text.at : "";
    return (utf8_is_printable(text) && utf8_length(text) <= DISPLAY_NAME_CHARACTERS_MAX) ||
           sns_fail(&r->error, DISPLAY_NAME " Reason: It can have at most %d printable characters",
                    DISPLAY_NAME_CHARACTERS_MAX);
}

static bool check_flags(struct sqs_request *r, const struct wanted *w, bool is_fifo)
{
    for (size_t i = SQS_IS_FIFO + 1; i < FLAGS && !is_fifo; i++)
        if (w->common.flags[i])
            return sns_fail(&r->error, "Attributes Reason: %s is only valid for FIFO topics",
                            flags[i].name);
    return true;
}

/* An attribute that is named as empty deletes its setting. */
static void store(const struct wanted *w, bool is_fifo, struct sqs_settings *out)
{
    for (size_t i = 0; i < FLAGS && is_fifo; i++)
        if (w->common.has_flag[i])
            sqs_settings_add(out, flags[i].setting,
                             w->common.flags[i] ? flags[i].stored_on : flags[i].stored_off);
    if (w->common.has_policy) sqs_settings_add(out, SQS_SETTING_POLICY, w->common.policy);
    if (w->display_name != NULL)
        sqs_settings_add(out, SNS_SETTING_DISPLAY_NAME,
                         w->display_name[0] != '\0' ? w->display_name : NULL);
}

static bool shows_attributes(const struct sqs_queue *topic, const void *wanted)
{
    const struct wanted *w = wanted;
    return sqs_attributes_difference(&w->common, &topic->attributes) == NULL &&
           (w->display_name == NULL ||
            slice_equal_text(slice_of_text(topic->display_name), w->display_name));
}

static bool plan_change(struct sqs_request *r, void *wanted)
{
    struct sqs_settings settings = { .n = 0 };
    if (!check_flags(r, wanted, sqs_request_is_fifo(r))) return false;
    store(wanted, sqs_request_is_fifo(r), &settings);
    if (settings.n > 0) sqs_call_alter_topic(r, &settings);
    return true;
}

bool sns_set_topic_attributes(struct sqs_request *r)
{
    struct wanted w = { 0 };
    struct slice name = sns_parameter(r->in, "AttributeName");
    if (name.n == 0 || slice_equal_text(name, FIFO_TOPIC))
        return sns_fail(&r->error, "AttributeName");
    if (!parse_attribute(r, (const char *)name.at, sns_parameter(r->in, "AttributeValue"), &w) ||
        !sqs_call_run(r, plan_change, &w) || !sqs_call_check_all(r))
        return false;
    sqs_admin_await(r, shows_attributes, &w);
    return true;
}

/* One that has ended stays in the metadata until its backlog is forwarded. */
static int64_t count_subscribers(const struct sqs_request *r)
{
    struct topic_matches queues = cluster_subscribers_of(exchange_cluster(r->exchange), r->name);
    int64_t n = 0;
    for (size_t i = 0; i < queues.n; i++) {
        struct arena scratch;
        arena_init(&scratch, SIZE_MAX); /* in proportion to the setting */
        const struct subscription *s = cluster_subscription(queues.at[i], r->name, &scratch);
        n += s != NULL && s->until.n == 0;
        arena_close(&scratch);
    }
    return n;
}

/* Publishers ask whether a topic exists and is a FIFO topic, so the other attributes are left out for a user
 * who may not read settings. */
static bool plan_description(struct sqs_request *r, void *arg)
{
    json_t *out = arg;
    const struct sqs_queue *topic = &r->queue;
    sqs_json_set_number(out, "SubscriptionsConfirmed", count_subscribers(r));
    for (size_t i = 0; i < FLAGS && sqs_request_is_fifo(r); i++)
        sqs_json_set_text(out, flags[i].name,
                          slice_of_text(topic->attributes.flags[i] ? flags[i].on : flags[i].off));
    if (!exchange_may_quietly(r->exchange, ACL_OP_DESCRIBE_CONFIGS, ACL_RESOURCE_TOPIC,
                              slice_of_text(r->name)))
        return true;
    const char *policy = topic->attributes.policy, *name = topic->display_name;
    sqs_json_set_text(out, SQS_POLICY, slice_of_text(policy != NULL ? policy : NO_POLICY));
    sqs_json_set_text(out, DISPLAY_NAME, slice_of_text(name != NULL ? name : ""));
    return true;
}

bool sns_get_topic_attributes(struct sqs_request *r)
{
    json_t *out =
        json_pack("{s:O,s:s,s:s,s:s}", "TopicArn", json_object_get(r->in, "TopicArn"), "Owner",
                  SQS_ACCOUNT, "SubscriptionsPending", "0", "SubscriptionsDeleted", "0");
    json_object_set_new(r->out, "Attributes", out);
    for (size_t i = 0; i < sizeof unsupported / sizeof *unsupported; i++)
        if (unsupported[i].off[0] != '\0')
            sqs_json_set_text(out, unsupported[i].name, slice_of_text(unsupported[i].off));
    return sqs_call_run(r, plan_description, out);
}

/* ---- tags ---- */

/* Turns SNS's list into the map that SQS has. */
static bool convert_tags(struct sqs_request *r)
{
    json_t *list = json_object_get(r->in, "Tags"), *map = json_object();
    size_t n = json_array_size(list);
    for (size_t i = 0; i < n; i++) {
        struct slice key = sns_parameter(json_array_get(list, i), "Key");
        json_t *value = json_object_get(json_array_get(list, i), "Value");
        /* The check of the tag refuses an empty key. */
        json_object_set_new(map,
                            key.n > 0 && !slice_contains(key, '\0') ? (const char *)key.at : "",
                            value != NULL ? json_incref(value) : json_string(""));
    }
    json_object_set_new(r->in, "Tags", map);
    return json_object_size(map) == n || sns_fail(&r->error, "Duplicated keys are not allowed.");
}

/* These operations have another error for a missing topic. */
static bool finish_tagging(struct sqs_request *r, bool has_succeeded)
{
    if (r->error.code == SQS_NO_QUEUE)
        return sqs_fail(&r->error, SQS_NO_RESOURCE, "Resource does not exist");
    return has_succeeded;
}

bool sns_tag(struct sqs_request *r)
{
    return convert_tags(r) && finish_tagging(r, sqs_tag_queue(r));
}

bool sns_untag(struct sqs_request *r)
{
    return finish_tagging(r, sqs_untag_queue(r));
}

bool sns_list_tags(struct sqs_request *r)
{
    if (!finish_tagging(r, sqs_list_queue_tags(r))) return false;
    json_t *map = json_object_get(r->out, "Tags"), *list = json_array(), *value;
    const char *key;
    json_object_foreach(map, key, value)
    {
        json_array_append_new(list, json_pack("{s:s,s:O}", "Key", key, "Value", value));
    }
    json_object_set_new(r->out, "Tags", list);
    return true;
}

/* ---- CreateTopic ---- */

static bool is_topic_name(struct slice name, bool is_fifo)
{
    if (is_fifo && !sqs_text_strip_suffix(&name, ".fifo")) return false;
    for (size_t i = 0; i < name.n; i++)
        if (!isalnum(name.at[i]) && name.at[i] != '-' && name.at[i] != '_') return false;
    return name.n > 0;
}

static bool parse_creation(struct sqs_request *r, struct wanted *w)
{
    json_t *all = json_object_get(r->in, "Attributes"), *value;
    const char *attribute;
    json_object_foreach(all, attribute, value)
    {
        if (!parse_attribute(r, attribute, sqs_json_slice(value), w)) return false;
    }
    if (sns_parameter(r->in, "DataProtectionPolicy").n > 0)
        return sns_fail_unsupported(&r->error, "data protection policies", "DataProtectionPolicy");
    struct slice name = sns_parameter(r->in, "Name");
    bool is_fifo = w->common.flags[SQS_IS_FIFO];
    if (!is_topic_name(name, is_fifo) || !sns_set_topic(r, name))
        return sns_fail(&r->error, "Topic Name");
    if (slice_has_prefix(name, "__"))
        return sns_fail(&r->error, "Topic Name Reason: Names that begin with two underscores are "
                                   "reserved for internal topics");
    return check_flags(r, w, is_fifo) && convert_tags(r) && sqs_tags_parse(r, &w->tags);
}

static bool plan_creation(struct sqs_request *r, void *wanted)
{
    const struct wanted *w = wanted;
    struct sqs_settings named = { .n = 0 }, s = { .n = 0 };
    if (!sqs_request_observe(r)) return false;
    if (!uuid_is_zero(r->queue.topic_id)) return true;
    if (!sqs_admin_authorize(r, ACL_OP_CREATE, r->name)) return false;
    store(w, w->common.flags[SQS_IS_FIFO], &named);
    for (uint32_t i = 0; i < named.n; i++)
        if (!slice_is_null(named.at[i].value)) s.at[s.n++] = named.at[i];
    if (w->tags[0] != '\0') sqs_settings_add(&s, SQS_SETTING_TAGS, w->tags);
    /* The cluster's defaults for logs must not cost the topic its messages. */
    sqs_settings_add(&s, "cleanup.policy", "delete");
    sqs_settings_add(&s, "retention.bytes", "-1");
    sqs_settings_add_number(&s, "retention.ms", SNS_RETENTION_MS, &r->arena);
    sqs_settings_add_number(&s, "segment.ms", SNS_RETENTION_MS, &r->arena);
    sqs_settings_add_number(&s, "max.message.bytes", 2 * LIMIT_SNS_MESSAGE_BYTES, &r->arena);
    sqs_settings_add_number(&s, SNS_SETTING_CREATED, exchange_wall_ms(r->exchange), &r->arena);
    sqs_call_create_topic(r, r->name, 1, &s);
    return true;
}

static bool shows_topic(const struct sqs_queue *topic, const void *unused)
{
    return !uuid_is_zero(topic->topic_id);
}

/* MassTransit looks for "exists" in these errors. */
static bool plan_comparison(struct sqs_request *r, void *wanted)
{
    const struct wanted *w = wanted;
    if (uuid_is_zero(r->queue.topic_id))
        return sqs_fail(&r->error, SQS_UNAVAILABLE,
                        "Another request is creating or deleting the topic. Try again.");
    if (!r->queue.is_queue)
        return sns_fail(&r->error, "Topic Name Reason: The topic '%s' exists, and is no SNS topic",
                        r->name);
    /* The result reveals these settings. */
    if ((w->common.has_policy || w->display_name != NULL || w->tags[0] != '\0') &&
        !sqs_request_authorize(r, ACL_OP_DESCRIBE_CONFIGS, ACL_RESOURCE_TOPIC, r->name))
        return false;
    if (!shows_attributes(&r->queue, w))
        return sns_fail(&r->error,
                        "Attributes Reason: Topic already exists with different attributes");
    return sqs_tags_are_shown(&r->queue, w->tags) ||
           sns_fail(&r->error, "Tags Reason: Topic already exists with different tags");
}

bool sns_create_topic(struct sqs_request *r)
{
    struct wanted w = { 0 };
    if (!parse_creation(r, &w) || !sqs_call_run_unchecked(r, plan_creation, &w)) return false;
    const struct sqs_call *creation = r->calls;
    if (creation != NULL && creation->error != KAFKA_TOPIC_ALREADY_EXISTS && !sqs_call_check_all(r))
        return false;
    if (creation != NULL) sqs_admin_await(r, shows_topic, NULL);
    sqs_json_set_text(r->out, "TopicArn", slice_of_text(sns_topic_arn(r, slice_of_text(r->name))));
    return (creation != NULL && creation->error == KAFKA_NONE) ||
           sqs_call_run_unchecked(r, plan_comparison, &w);
}

/* ---- DeleteTopic and ListTopics ---- */

static bool plan_catching_up(struct sqs_request *r, void *arg)
{
    sqs_call_catch_up(r);
    return true;
}

bool sns_catch_up(struct sqs_request *r)
{
    return sqs_call_run_unchecked(r, plan_catching_up, NULL) && sqs_call_check_all(r);
}

bool sns_delete_topic(struct sqs_request *r)
{
    if (!sns_catch_up(r)) return false;
    if (sqs_call_run(r, NULL, NULL)) return sqs_admin_delete_topics(r);
    if (r->error.code == SQS_NO_QUEUE) r->error.code = SQS_OK;
    return r->error.code == SQS_OK;
}

struct listing {
    struct sqs_request *request;
    struct sns_page page;
};

static void list_topic(void *arg, const struct cluster_topic *t)
{
    struct listing *l = arg;
    struct sqs_request *r = l->request;
    struct slice name = slice_of_text(t->name);
    if (l->page.has_more || !sns_is_topic(t) ||
        !exchange_may_quietly(r->exchange, ACL_OP_DESCRIBE, ACL_RESOURCE_TOPIC, name))
        return;
    if (sns_page_admit(r, &l->page, name))
        json_array_append_new(l->page.items,
                              json_pack("{s:s}", "TopicArn", sns_topic_arn(r, name)));
}

static bool plan_listing(struct sqs_request *r, void *listing)
{
    if (!sns_check_metadata(r)) return false;
    cluster_each_topic(exchange_cluster(r->exchange), list_topic, listing);
    return true;
}

bool sns_list_topics(struct sqs_request *r)
{
    struct listing l = { .request = r };
    if (!sns_page_open(r, "Topics", &l.page) || !sqs_call_run_unchecked(r, plan_listing, &l))
        return false;
    sns_page_close(r, &l.page);
    return true;
}
