/* The operations on subscriptions, which are settings of their queues. Subscribe takes these steps:
 *
 * 1. Ask the controllers whether the subscription exists. This broker's metadata may still show one that has
 *    ended, and a client that trusted it would lose messages. If it exists, compare the attributes and respond.
 *    This request changes nothing, except that the caller replaces an owner who has lost its permissions.
 * 2. Otherwise store it.
 *
 * The controllers choose the offset from which a change applies (controller/api/subscription_bounds.h). */
#include <stdio.h>

#include "broker/metadata/cluster_subscriptions.h"
#include "broker/sqs/sns.h"
#include "broker/sqs/sqs_admin.h"
#include "broker/sqs/sqs_text.h"
#include "common/config/subscriptions.h"
#include "common/filter/message_filter.h"

#define RAW "RawMessageDelivery"
#define FILTER "FilterPolicy"
#define SCOPE "FilterPolicyScope"
#define REDRIVE "RedrivePolicy"

/* The request names the topic. */
struct subject {
    const char *queue;
    struct slice id; /* from a SubscriptionArn, until the queue is known */
    /* What this broker's metadata had in the latest look. */
    bool is_shown;
    struct subscription shown;

    struct subscription_change change;
    enum sqs_change_mode mode; /* of plan_probe */
    bool is_topic_crowded; /* it is near its limit, of which the metadata may lack the latest few */
    const char *reason_prefix; /* of an error in an attribute */
};

/* ---- the metadata ---- */

static bool has_id(const char *queue, struct slice topic, struct slice id)
{
    char text[UUID_HEX_SIZE];
    return slice_equal_text(id,
                            uuid_to_hex(subscription_id(slice_of_text(queue), topic).bytes, text));
}

/* NULL if the queue, which may be NULL, has none. It outlasts the step. */
static const struct subscription *
subscription_of(struct sqs_request *r, const struct cluster_topic *queue, struct slice topic)
{
    struct subscriptions all;
    struct slice list = cluster_subscriptions_text(queue);
    if (!subscriptions_have(list, topic)) return NULL;
    subscriptions_parse(arena_slice(&r->arena, list), &r->arena, &all, NULL);
    return subscriptions_find(&all, topic);
}

static bool plan_look(struct sqs_request *r, void *arg)
{
    struct subject *x = arg;
    const struct cluster *cluster = exchange_cluster(r->exchange);
    struct slice topic = slice_of_text(r->name);
    struct topic_matches queues = cluster_subscribers_of(cluster, r->name);
    for (size_t i = 0; x->queue == NULL && i < queues.n; i++)
        if (has_id(queues.at[i]->name, topic, x->id))
            x->queue = arena_text(&r->arena, slice_of_text(queues.at[i]->name));
    const struct subscription *s =
        x->queue != NULL
            ? subscription_of(r, cluster_topic_by_name(cluster, slice_of_text(x->queue)), topic)
            : NULL;
    x->is_shown = s != NULL;
    if (s != NULL) x->shown = *s;
    return x->is_shown || sns_check_metadata(r);
}

/* Looks until the metadata is as expected, or for about that long. */
static bool look(struct sqs_request *r, struct subject *x,
                 bool (*is_expected)(const struct subject *x), uint32_t timeout_ms)
{
    enum { POLL_MS = 25 };
    for (uint32_t waited_ms = 0;; waited_ms += POLL_MS) {
        if (!sqs_call_run_unchecked(r, plan_look, x)) return false;
        if (is_expected(x) || waited_ms >= timeout_ms) return true;
        if (!sqs_request_sleep(r, POLL_MS)) return false;
    }
}

static bool shows_subscription(const struct subject *x)
{
    return x->is_shown;
}

static bool shows_none(const struct subject *x)
{
    return !x->is_shown;
}

static bool shows_change(const struct subject *x)
{
    return x->is_shown &&
           (subscription_differences(&x->shown, &x->change.to) & x->change.named) == 0;
}

/* Lets the client read its own change from this broker, like sqs_admin_await. */
static void await(struct sqs_request *r, struct subject *x, bool (*shows)(const struct subject *x))
{
    look(r, x, shows, SQS_METADATA_WAIT_MS);
    r->error.code = SQS_OK;
}

/* Finds the subscription of the parameter SubscriptionArn, if there is one. */
static bool find(struct sqs_request *r, struct subject *x)
{
    struct slice topic;
    if (!sns_parse_arn(r, "SubscriptionArn", &topic)) return false;
    x->id = sqs_text_last_part(topic, ':');
    if (x->id.n == topic.n) return sns_fail(&r->error, "SubscriptionId");
    topic.n -= x->id.n + 1;
    if (!sns_set_topic(r, topic)) return sns_fail(&r->error, "SubscriptionArn");
    /* The check of the topic comes first, so that a denied user cannot tell what exists. */
    if (sqs_call_run(r, NULL, NULL)) return look(r, x, shows_subscription, SQS_METADATA_LAG_MS);
    if (r->error.code == SQS_NO_QUEUE) r->error.code = SQS_OK;
    return r->error.code == SQS_OK;
}

static bool fail_missing(struct sqs_request *r)
{
    return sqs_fail(&r->error, SQS_NO_QUEUE, "Subscription does not exist");
}

/* ---- attributes ---- */

static bool parse_redrive(struct sqs_request *r, struct subject *x, struct slice text)
{
    x->change.named |= SUBSCRIPTION_REDRIVE_POLICY;
    x->change.to.redrive_policy = text;
    if (text.n == 0) return true;
    json_error_t why;
    json_t *policy = json_loadb((const char *)text.at, text.n, 0, &why);
    struct slice queue = sns_arn_resource(sns_parameter(policy, "deadLetterTargetArn"), "sqs");
    bool needs_fifo = sqs_request_is_fifo(r) && topic_name_has_fifo_suffix(slice_of_text(x->queue));
    const char *fault =
        policy == NULL ? arena_printf(&r->arena, "failed to parse JSON. %s", why.text)
        : queue.n == 0 ? "deadLetterTargetArn is an invalid arn"
        : needs_fifo && !topic_name_has_fifo_suffix(queue)
            ? "must use a FIFO queue as DLQ for a FIFO Subscription to a FIFO Topic."
            : NULL;
    json_decref(policy);
    return fault == NULL || sns_fail(&r->error, "%s" REDRIVE ": %s", x->reason_prefix, fault);
}

/* The controllers check it again with the subscription's scope, which this request need not name. */
static bool parse_filter(struct sqs_request *r, struct subject *x, struct slice text)
{
    struct err why;
    const struct message_filter *f = message_filter_compile(text, FILTER_ON_BODY, &r->arena, &why);
    if (f == NULL) return sns_fail(&r->error, "%s%s", x->reason_prefix, why.text);
    x->change.named |= SUBSCRIPTION_FILTER;
    x->change.to.filter = message_filter_is_empty(f) ? SLICE_NULL : text;
    return true;
}

static bool parse_attribute(struct sqs_request *r, struct subject *x, const char *name,
                            struct slice text)
{
    static const char *const unsupported[][2] = { { "DeliveryPolicy", "delivery policies" },
                                                  { "ReplayPolicy", "message archives" },
                                                  { "SubscriptionRoleArn", "Firehose streams" } };
    if (strcmp(name, FILTER) == 0) return parse_filter(r, x, text);
    if (strcmp(name, REDRIVE) == 0) return parse_redrive(r, x, text);
    if (strcmp(name, RAW) == 0) {
        x->change.named |= SUBSCRIPTION_ENVELOPE;
        x->change.to.has_envelope = slice_equal_any_case(text, "false");
        return x->change.to.has_envelope || slice_equal_any_case(text, "true") ||
               sns_fail(&r->error, "%s" RAW ": Invalid value [%.*s]. Must be true or false.",
                        x->reason_prefix, SQS_QUOTE(text));
    }
    if (strcmp(name, SCOPE) == 0) {
        x->change.named |= SUBSCRIPTION_SCOPE;
        x->change.to.filters_body = slice_equal_text(text, "MessageBody");
        return x->change.to.filters_body || slice_equal_text(text, "MessageAttributes") ||
               sns_fail(&r->error,
                        "%s" SCOPE ": Invalid value [%.*s]. Please use either MessageBody or "
                        "MessageAttributes",
                        x->reason_prefix, SQS_QUOTE(text));
    }
    for (size_t i = 0; i < sizeof unsupported / sizeof *unsupported; i++)
        if (strcmp(name, unsupported[i][0]) == 0)
            return text.n == 0 || slice_equal_text(text, "{}") ||
                   sns_fail_unsupported(&r->error, unsupported[i][1], name);
    return sns_fail(&r->error, "AttributeName");
}

/* ---- changes ---- */

static bool plan_change(struct sqs_request *r, void *arg)
{
    struct subject *x = arg;
    x->change.to.topic = slice_of_text(r->name);
    x->is_topic_crowded =
        !r->queue.is_mirrored && cluster_subscribers_of(exchange_cluster(r->exchange), r->name).n >
                                     LIMIT_SUBSCRIPTIONS_PER_TOPIC / 2;
    const char *item = subscription_change_text(&x->change, &r->arena);
    if (strlen(item) > LIMIT_LONG_SETTING_BYTES)
        return sns_fail(&r->error, "%sThe subscriptions of a queue can have at most %d bytes",
                        x->reason_prefix, LIMIT_LONG_SETTING_BYTES);
    sqs_call_change_subscriptions(r, x->queue, TOPIC_LIST_APPEND, item, SQS_CHANGE_FOR_REAL);
    return true;
}

static bool fail_no_queue(struct sqs_request *r, const struct subject *x)
{
    return sns_fail(&r->error, "Endpoint Reason: The queue '%s' does not exist. Create it first",
                    x->queue);
}

/* Follows a run of plan_change. */
static bool check_change(struct sqs_request *r, const struct subject *x)
{
    const struct sqs_call *call = r->calls;
    switch (call->error) {
    case KAFKA_RESOURCE_NOT_FOUND:
        return x->change.must_exist ? fail_missing(r) : sqs_request_fail_missing(r);
    case KAFKA_UNKNOWN_TOPIC_OR_PARTITION:
        return x->change.must_exist ? fail_missing(r) : fail_no_queue(r, x);
    case KAFKA_INVALID_CONFIG:
        return sns_fail(&r->error, "%s%.*s", x->reason_prefix, SQS_QUOTE(call->detail));
    default:
        if (sqs_call_check(call, &r->error)) return true;
        /* A mirror's refusal has the same code as the limit of the topic's subscriptions. */
        if (call->error == KAFKA_POLICY_VIOLATION && x->is_topic_crowded)
            r->error.code = SQS_OVER_LIMIT;
        return false;
    }
}

static bool change(struct sqs_request *r, struct subject *x)
{
    if (!sqs_call_run(r, plan_change, x) || !check_change(r, x)) return false;
    await(r, x, shows_change);
    return true;
}

bool sns_set_subscription_attributes(struct sqs_request *r)
{
    struct subject x = { .change.must_exist = true, .reason_prefix = "" };
    struct slice name = sns_parameter(r->in, "AttributeName");
    if (!find(r, &x)) return false;
    if (!x.is_shown) return fail_missing(r);
    return parse_attribute(r, &x, name.n > 0 ? (const char *)name.at : "",
                           sns_parameter(r->in, "AttributeValue")) &&
           change(r, &x);
}

/* Asks the controllers whether the subscription exists. They check the permissions on the two topics. */
static bool plan_probe(struct sqs_request *r, void *arg)
{
    const struct subject *x = arg;
    const struct subscription_change nothing = { .to.topic = slice_of_text(r->name),
                                                 .must_exist = true };
    sqs_call_change_subscriptions(r, x->queue, TOPIC_LIST_APPEND,
                                  subscription_change_text(&nothing, &r->arena), x->mode);
    return true;
}

struct queue_search {
    struct sqs_request *request;
    struct subject *subject;
};

static void match_queue(void *arg, const struct cluster_topic *t)
{
    const struct queue_search *s = arg;
    if (t->config.role.kind == TOPIC_QUEUE &&
        has_id(t->name, slice_of_text(s->request->name), s->subject->id))
        s->subject->queue = arena_text(&s->request->arena, slice_of_text(t->name));
}

static bool plan_probe_by_id(struct sqs_request *r, void *arg)
{
    struct subject *x = arg;
    cluster_each_topic(exchange_cluster(r->exchange), match_queue, &(struct queue_search){ r, x });
    return x->queue == NULL || plan_probe(r, x);
}

static bool fail_changing(struct sqs_request *r)
{
    return sqs_fail(&r->error, SQS_UNAVAILABLE,
                    "Another request is changing the subscription. Try again.");
}

/* This broker's metadata may lack a new subscription, so only the controllers can say that none exists. */
static bool find_unshown(struct sqs_request *r, struct subject *x)
{
    x->mode = SQS_CHANGE_TRIAL;
    if (!sqs_call_run_unchecked(r, plan_probe_by_id, x)) return false;
    if (x->queue == NULL || r->calls->error == KAFKA_RESOURCE_NOT_FOUND ||
        r->calls->error == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        return true;
    return sqs_call_check_all(r) && look(r, x, shows_subscription, SQS_METADATA_WAIT_MS) &&
           (x->is_shown || fail_changing(r));
}

static bool plan_removal(struct sqs_request *r, void *arg)
{
    const struct subject *x = arg;
    sqs_call_change_subscriptions(r, x->queue, TOPIC_LIST_SUBTRACT, r->name, SQS_CHANGE_FOR_REAL);
    return true;
}

bool sns_unsubscribe(struct sqs_request *r)
{
    struct subject x = { 0 };
    if (!find(r, &x) || (!x.is_shown && (!sns_catch_up(r) || !find_unshown(r, &x)))) return false;
    if (!x.is_shown) return true;
    if (!sqs_call_run_unchecked(r, plan_removal, &x) ||
        (r->calls->error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION && !sqs_call_check_all(r)))
        return false;
    await(r, &x, shows_none);
    return true;
}

/* ---- Subscribe ---- */

static bool parse_protocol(struct sqs_request *r)
{
    static const char *const others[] = { "application", "email", "email-json", "firehose",
                                          "http",        "https", "lambda",     "sms" };
    struct slice protocol = sns_parameter(r->in, "Protocol");
    if (slice_equal_any_case(protocol, "sqs")) return true;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++)
        if (slice_equal_any_case(protocol, others[i]))
            return sns_fail(&r->error,
                            "Flotilla does not support the protocol %s. Only sqs is supported.",
                            others[i]);
    return sns_fail(&r->error, "Amazon SNS does not support this protocol string: %.*s",
                    SQS_QUOTE(protocol));
}

static bool parse_subscription(struct sqs_request *r, struct subject *x)
{
    struct subscription *to = &x->change.to;
    *to = (struct subscription){ .has_envelope = true,
                                 .topic_arn = sns_parameter(r->in, "TopicArn"),
                                 .queue_arn = sns_parameter(r->in, "Endpoint") };
    struct slice queue = sns_arn_resource(to->queue_arn, "sqs");
    if (!parse_protocol(r)) return false;
    if (!topic_name_is_valid(queue)) return sns_fail(&r->error, "SQS endpoint ARN");
    x->queue = arena_text(&r->arena, queue);
    if (topic_name_has_fifo_suffix(queue) && !sqs_request_is_fifo(r))
        return sns_fail(&r->error, "Invalid parameter: Endpoint Reason: FIFO SQS Queues can not be "
                                   "subscribed to standard SNS topics");
    json_t *all = json_object_get(r->in, "Attributes"), *value;
    const char *name;
    json_object_foreach(all, name, value)
    {
        if (!parse_attribute(r, x, name, sqs_json_slice(value))) return false;
    }
    return true;
}

/* Clients format the same JSON differently. */
static bool is_same_json(struct sqs_request *r, struct slice a, struct slice b)
{
    return sqs_json_texts_equal(a.n > 0 ? arena_text(&r->arena, a) : NULL,
                                b.n > 0 ? arena_text(&r->arena, b) : NULL);
}

/* MassTransit looks for "exists" in this error. */
static bool compare(struct sqs_request *r, struct subject *x)
{
    if (!look(r, x, shows_subscription, SQS_METADATA_WAIT_MS)) return false;
    if (!x->is_shown) return fail_changing(r);
    unsigned different = subscription_differences(&x->shown, &x->change.to) & x->change.named;
    if (is_same_json(r, x->shown.filter, x->change.to.filter))
        different &= ~(unsigned)SUBSCRIPTION_FILTER;
    if (is_same_json(r, x->shown.redrive_policy, x->change.to.redrive_policy))
        different &= ~(unsigned)SUBSCRIPTION_REDRIVE_POLICY;
    return different == 0 ||
           sns_fail(&r->error,
                    "Attributes Reason: Subscription already exists with different attributes");
}

static bool create(struct sqs_request *r, struct subject *x)
{
    x->change.named |= SUBSCRIPTION_ENVELOPE | SUBSCRIPTION_TOPIC_ARN | SUBSCRIPTION_QUEUE_ARN;
    return change(r, x);
}

static struct slice topic_arn_of(struct sqs_request *r, const struct subscription *s)
{
    return s->topic_arn.n > 0 && sqs_text_is_valid(s->topic_arn)
               ? s->topic_arn
               : slice_of_text(sns_topic_arn(r, s->topic));
}

static void print_arn(struct sqs_request *r, const char *queue, const struct subscription *s,
                      json_t *out)
{
    struct slice topic = topic_arn_of(r, s);
    struct slice id = sqs_text_of_uuid(&r->arena, subscription_id(slice_of_text(queue), s->topic));
    json_object_set_new(out, "SubscriptionArn",
                        json_sprintf("%.*s:%.*s", (int)topic.n, (const char *)topic.at,
                                     SQS_QUOTE(id)));
}

bool sns_subscribe(struct sqs_request *r)
{
    struct subject x = { .reason_prefix = "Attributes Reason: " };
    x.mode = SQS_CHANGE_FOR_REAL;
    if (!sqs_call_run(r, NULL, NULL) || !parse_subscription(r, &x) ||
        !sqs_call_run(r, plan_probe, &x))
        return false;
    bool is_new = r->calls->error == KAFKA_RESOURCE_NOT_FOUND;
    if (!(is_new ? create(r, &x) : check_change(r, &x) && compare(r, &x))) return false;
    print_arn(r, x.queue, is_new ? &x.change.to : &x.shown, r->out);
    return true;
}

/* ---- descriptions ---- */

static json_t *print_summary(struct sqs_request *r, const char *queue, const struct subscription *s)
{
    json_t *out = json_pack("{s:s,s:s}", "Owner", SQS_ACCOUNT, "Protocol", "sqs");
    print_arn(r, queue, s, out);
    sqs_json_set_text(out, "TopicArn", topic_arn_of(r, s));
    if (s->queue_arn.n > 0)
        sqs_json_set_text(out, "Endpoint", s->queue_arn);
    else
        json_object_set_new(out, "Endpoint",
                            json_sprintf("%s%s", sqs_request_arn_prefix(r), queue));
    return out;
}

static bool plan_description(struct sqs_request *r, void *arg)
{
    const struct subject *x = arg;
    return sqs_request_authorize(r, ACL_OP_DESCRIBE_CONFIGS, ACL_RESOURCE_TOPIC, x->queue);
}

bool sns_get_subscription_attributes(struct sqs_request *r)
{
    struct subject x = { 0 };
    if (!find(r, &x)) return false;
    if (!x.is_shown) return fail_missing(r);
    if (!sqs_call_run_unchecked(r, plan_description, &x)) return false;
    const struct subscription *s = &x.shown;
    json_t *out = print_summary(r, x.queue, s);
    json_object_update_new(out, json_pack("{s:s,s:s,s:s}", "PendingConfirmation", "false",
                                          "ConfirmationWasAuthenticated", "true", RAW,
                                          s->has_envelope ? "false" : "true"));
    sqs_json_set_text(out, REDRIVE, s->redrive_policy);
    sqs_json_set_text(out, FILTER, s->filter);
    if (s->filter.n > 0)
        sqs_json_set_text(out, SCOPE,
                          slice_of_text(s->filters_body ? "MessageBody" : "MessageAttributes"));
    json_object_set_new(r->out, "Attributes", out);
    return true;
}

struct listing {
    struct sqs_request *request; /* if it names a topic, only that one's are listed */
    struct sns_page page;
};

static bool may_describe(struct sqs_request *r, struct slice topic)
{
    return exchange_may_quietly(r->exchange, ACL_OP_DESCRIBE, ACL_RESOURCE_TOPIC, topic);
}

static bool is_listed(struct sqs_request *r, struct slice name)
{
    if (r->name != NULL) return slice_equal_text(name, r->name);
    const struct cluster_topic *topic = cluster_topic_by_name(exchange_cluster(r->exchange), name);
    return sns_is_topic(topic) && may_describe(r, name);
}

/* A space precedes every character of a name, so the keys are in the order of queues and then topics. */
static void list_queue(void *arg, const struct cluster_topic *t)
{
    struct listing *l = arg;
    struct sqs_request *r = l->request;
    if (l->page.has_more) return;
    struct subscriptions all = { 0 };
    struct slice rest = cluster_subscriptions_text(t);
    for (struct slice topic; !l->page.has_more && subscriptions_next_topic(&rest, &topic);) {
        char key[2 * LIMIT_TOPIC_NAME + 2];
        snprintf(key, sizeof key, "%s %.*s", t->name, (int)topic.n, (const char *)topic.at);
        if (!is_listed(r, topic) || !may_describe(r, slice_of_text(t->name)) ||
            !sns_page_admit(r, &l->page, slice_of_text(key)))
            continue;
        if (all.n == 0) subscriptions_parse(cluster_subscriptions_text(t), &r->arena, &all, NULL);
        const struct subscription *s = subscriptions_find(&all, topic);
        if (s != NULL) json_array_append_new(l->page.items, print_summary(r, t->name, s));
    }
}

static bool plan_listing(struct sqs_request *r, void *listing)
{
    if (!sns_check_metadata(r)) return false;
    cluster_each_topic(exchange_cluster(r->exchange), list_queue, listing);
    return true;
}

bool sns_list_subscriptions(struct sqs_request *r)
{
    struct listing l = { .request = r };
    if (!sns_page_open(r, "Subscriptions", &l.page) ||
        !(r->name != NULL ? sqs_call_run : sqs_call_run_unchecked)(r, plan_listing, &l))
        return false;
    sns_page_close(r, &l.page);
    return true;
}
