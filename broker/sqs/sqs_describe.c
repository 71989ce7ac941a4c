/* The operations that list and describe queues. They read this broker's metadata, and reveal only what
 * Metadata and DescribeConfigs would show to the same user. */
#include "broker/sqs/sqs_call.h"
#include "broker/sqs/sqs_text.h"
#include "proto/gen/api.h"
#include "proto/gen/staged_messages.h"

#define AVAILABLE "ApproximateNumberOfMessages"
#define IN_FLIGHT "ApproximateNumberOfMessagesNotVisible"
#define DELAYED "ApproximateNumberOfMessagesDelayed"

bool sqs_get_queue_url(struct sqs_request *r)
{
    struct slice name;
    if (!sqs_json_required_text(r->in, "QueueName", &name, &r->error)) return false;
    if (!topic_name_is_valid(name)) return sqs_fail_no_queue(&r->error);
    sqs_request_set_name(r, name);
    sqs_request_print_url(r);
    return sqs_call_run(r, NULL, NULL);
}

/* ---- GetQueueAttributes ---- */

/* The attributes that need the same permission. */
enum part {
    PART_PUBLIC,
    PART_VISIBILITY,
    PART_TOPIC_SETTINGS,
    PART_POLICY,
    PART_REDRIVE,
    PART_COUNTS,
    PART_DELAYED,
    PARTS
};

/* `All` leaves out the parts that the user may not read, but a part that is named must be permitted. */
struct description {
    json_t *names;
    bool is_named[PARTS], is_shown[PARTS];
};

static enum part part_of(struct slice name)
{
    if (slice_equal_text(name, "VisibilityTimeout")) return PART_VISIBILITY;
    if (sqs_attributes_is_topic_setting(name)) return PART_TOPIC_SETTINGS;
    if (slice_equal_text(name, "Policy")) return PART_POLICY;
    if (slice_equal_text(name, "RedrivePolicy")) return PART_REDRIVE;
    if (slice_equal_text(name, AVAILABLE) || slice_equal_text(name, IN_FLIGHT)) return PART_COUNTS;
    return slice_equal_text(name, DELAYED) ? PART_DELAYED : PART_PUBLIC;
}

static bool wants(const struct description *d, const char *name)
{
    return sqs_json_names_have(d->names, name) || sqs_json_names_have(d->names, "All");
}

static bool is_known(struct slice name)
{
    static const char *const computed[] = { "All", "QueueArn", AVAILABLE, IN_FLIGHT, DELAYED };
    for (size_t i = 0; i < sizeof computed / sizeof *computed; i++)
        if (slice_equal_text(name, computed[i])) return true;
    return sqs_attributes_is_known(name);
}

static bool parse_description(struct sqs_request *r, struct description *d)
{
    *d = (struct description){ .is_shown[PART_PUBLIC] = true };
    if (!sqs_json_names(r->in, "AttributeNames", &d->names, &r->error)) return false;
    for (size_t i = 0; i < json_array_size(d->names); i++) {
        struct slice name = sqs_json_slice(json_array_get(d->names, i));
        if (!is_known(name))
            return sqs_fail(&r->error, SQS_INVALID_ATTRIBUTE_NAME, "Unknown Attribute %.*s.",
                            SQS_QUOTE(name));
        d->is_named[part_of(name)] = true;
    }
    return true;
}

/* Workers plan their jobs by the visibility timeout, and each receive reveals it to them anyway. */
static bool may_receive(struct sqs_request *r)
{
    struct exchange *x = r->exchange;
    return exchange_may_quietly(x, ACL_OP_READ, ACL_RESOURCE_TOPIC, slice_of_text(r->name)) &&
           exchange_may_quietly(x, ACL_OP_READ, ACL_RESOURCE_GROUP, slice_of_text(r->queue.group));
}

static void choose_parts(struct sqs_request *r, struct description *d)
{
    struct exchange *x = r->exchange;
    struct slice topic = slice_of_text(r->name), group = slice_of_text(r->queue.group);
    bool *is_shown = d->is_shown;
    if (wants(d, "All")) {
        is_shown[PART_TOPIC_SETTINGS] =
            exchange_may_quietly(x, ACL_OP_DESCRIBE_CONFIGS, ACL_RESOURCE_TOPIC, topic);
        is_shown[PART_POLICY] = is_shown[PART_TOPIC_SETTINGS];
        is_shown[PART_VISIBILITY] = is_shown[PART_TOPIC_SETTINGS] || may_receive(r);
        is_shown[PART_REDRIVE] =
            exchange_may_quietly(x, ACL_OP_DESCRIBE_CONFIGS, ACL_RESOURCE_GROUP, group);
        is_shown[PART_COUNTS] =
            exchange_may_quietly(x, ACL_OP_DESCRIBE, ACL_RESOURCE_GROUP, group) ||
            exchange_may_quietly(x, ACL_OP_WRITE, ACL_RESOURCE_TOPIC, topic);
        is_shown[PART_DELAYED] = true;
    }
    for (size_t i = 0; i < PARTS; i++) is_shown[i] |= d->is_named[i];
}

static bool plan_counts(struct sqs_request *r, void *arg)
{
    struct description *d = arg;
    choose_parts(r, d);
    /* As with tags, Describe suffices to learn that there is none. */
    bool names_policy = d->is_named[PART_POLICY] && r->queue.attributes.policy != NULL;
    if ((d->is_named[PART_TOPIC_SETTINGS] || names_policy ||
         (d->is_named[PART_VISIBILITY] && !may_receive(r))) &&
        !sqs_request_authorize(r, ACL_OP_DESCRIBE_CONFIGS, ACL_RESOURCE_TOPIC, r->name))
        return false;
    if (d->is_named[PART_REDRIVE] &&
        !sqs_request_authorize(r, ACL_OP_DESCRIBE_CONFIGS, ACL_RESOURCE_GROUP, r->queue.group))
        return false;
    /* The leader of a FIFO queue counts the delayed messages too. */
    if (sqs_request_is_fifo(r) && !d->is_named[PART_DELAYED])
        d->is_shown[PART_DELAYED] = d->is_shown[PART_COUNTS];
    if (d->is_shown[PART_COUNTS] || (sqs_request_is_fifo(r) && d->is_shown[PART_DELAYED]))
        for (int32_t i = 0; i < r->queue.partitions; i++)
            sqs_call_queue(r,
                           (struct queue_request){ .action = QUEUE_ACTION_COUNT, .partition = i });
    if (d->is_shown[PART_DELAYED])
        for (int32_t i = 0; i < r->queue.staging_partitions; i++) sqs_call_count_delayed(r, i);
    return true;
}

/* An ACL of the staging topic can deny the count of delayed messages. */
static bool check_counts(struct sqs_request *r, struct description *d)
{
    for (const struct sqs_call *call = r->calls; call != NULL; call = call->next) {
        if (call->sent.api_key == API_STAGED_MESSAGES && !d->is_named[PART_DELAYED] &&
            call->error == KAFKA_TOPIC_AUTHORIZATION_FAILED)
            d->is_shown[PART_DELAYED] = false;
        else if (!sqs_call_check(call, &r->error))
            return false;
    }
    return true;
}

static void print_counts(const struct sqs_call *calls, json_t *out)
{
    int64_t available = 0, in_flight = 0, delayed = 0;
    for (const struct sqs_call *call = calls; call != NULL; call = call->next) {
        if (call->error != KAFKA_NONE) continue;
        if (call->sent.api_key == API_QUEUE) {
            const struct queue_response *counts = call->sent.response;
            available += counts->available;
            in_flight += counts->in_flight;
            delayed += counts->delayed;
        } else {
            const struct staged_messages_response *counts = call->sent.response;
            delayed += counts->delayed_count;
        }
    }
    sqs_json_set_number(out, AVAILABLE, available);
    sqs_json_set_number(out, IN_FLIGHT, in_flight);
    sqs_json_set_number(out, DELAYED, delayed);
}

bool sqs_get_queue_attributes(struct sqs_request *r)
{
    struct description d;
    if (!parse_description(r, &d) || !sqs_call_run(r, plan_counts, &d) || !check_counts(r, &d))
        return false;
    json_t *all = json_object(), *selected = json_object(), *value;
    const char *arn_prefix = sqs_request_arn_prefix(r), *name;
    json_object_set_new(all, "QueueArn", json_sprintf("%s%s", arn_prefix, r->name));
    print_counts(r->calls, all);
    if (r->queue.redrive_arn_prefix != NULL) arn_prefix = r->queue.redrive_arn_prefix;
    sqs_attributes_print(&r->queue.attributes, arn_prefix, all);
    json_object_foreach(all, name, value)
    {
        if (wants(&d, name) && d.is_shown[part_of(slice_of_text(name))])
            json_object_set(selected, name, value);
    }
    json_decref(all);
    sqs_json_set_unless_empty(r->out, "Attributes", selected);
    return true;
}

/* ---- ListQueues and ListDeadLetterSourceQueues ---- */

struct listing {
    struct sqs_request *request;
    const char *dead_letter_queue; /* if set, only its sources are listed */
    struct slice prefix, after;
    int64_t max_results; /* 0: the client does not page */
    const char **names;
    size_t n;
    bool has_more;
};

static bool parse_listing(struct sqs_request *r, struct listing *l)
{
    struct slice token;
    *l = (struct listing){ .request = r,
                           .dead_letter_queue = r->name,
                           .names = arena_array(&r->arena, SQS_LISTING_MAX, sizeof *l->names) };
    if (!sqs_json_text(r->in, "QueueNamePrefix", &l->prefix, &r->error) ||
        !sqs_json_count(r->in, "MaxResults", SQS_LISTING_MAX, &l->max_results, &r->error) ||
        !sqs_json_text(r->in, "NextToken", &token, &r->error))
        return false;
    l->after = sqs_text_from_base64(&r->arena, token);
    return token.n == 0 || topic_name_is_valid(l->after) ||
           sqs_fail_value(&r->error, "NextToken", token, "No listing has returned it");
}

static bool is_listed(const struct listing *l, const struct cluster_topic *t)
{
    struct exchange *x = l->request->exchange;
    struct slice name = slice_of_text(t->name), group = slice_of_text(t->config.queue_group);
    if (name.n < l->prefix.n || !slice_equal(slice_of(name.at, l->prefix.n), l->prefix) ||
        slice_compare(name, l->after) <= 0 ||
        !exchange_may_quietly(x, ACL_OP_DESCRIBE, ACL_RESOURCE_TOPIC, name))
        return false;
    if (l->dead_letter_queue == NULL) return true;
    return strcmp(cluster_group_config(exchange_cluster(x), group)->dead_letter_topic,
                  l->dead_letter_queue) == 0 &&
           exchange_may_quietly(x, ACL_OP_DESCRIBE_CONFIGS, ACL_RESOURCE_GROUP, group);
}

static void list_topic(void *arg, const struct cluster_topic *t)
{
    struct listing *l = arg;
    if (l->has_more || !sqs_topic_is_queue(t) || !is_listed(l, t)) return;
    l->has_more = (int64_t)l->n == (l->max_results > 0 ? l->max_results : SQS_LISTING_MAX);
    if (!l->has_more) l->names[l->n++] = arena_text(&l->request->arena, slice_of_text(t->name));
}

static bool plan_listing(struct sqs_request *r, void *arg)
{
    const struct cluster *cluster = exchange_cluster(r->exchange);
    if (cluster_is_incomplete(cluster))
        return sqs_fail(&r->error, SQS_UNAVAILABLE,
                        "The broker's metadata is incomplete. Try again.");
    cluster_each_topic(cluster, list_topic, arg);
    return true;
}

/* Adds the token of the next page to the response, and returns the URLs. */
static json_t *print_page(struct sqs_request *r, const struct listing *l)
{
    const char *prefix = sqs_request_url_prefix(r);
    json_t *urls = json_array();
    for (size_t i = 0; i < l->n; i++)
        json_array_append_new(urls, json_sprintf("%s%s", prefix, l->names[i]));
    if (l->has_more && l->max_results > 0)
        sqs_json_set_text(r->out, "NextToken",
                          sqs_text_to_base64(&r->arena, slice_of_text(l->names[l->n - 1])));
    return urls;
}

bool sqs_list_queues(struct sqs_request *r)
{
    struct listing l;
    if (!parse_listing(r, &l) || !sqs_call_run_unchecked(r, plan_listing, &l)) return false;
    sqs_json_set_unless_empty(r->out, "QueueUrls", print_page(r, &l));
    return true;
}

bool sqs_list_dead_letter_sources(struct sqs_request *r)
{
    struct listing l;
    if (!parse_listing(r, &l) || !sqs_call_run(r, plan_listing, &l)) return false;
    json_object_set_new(r->out, "queueUrls", print_page(r, &l));
    return true;
}
