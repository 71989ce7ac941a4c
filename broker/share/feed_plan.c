#include <stdlib.h>

#include "broker/metadata/cluster_changes.h"
#include "broker/share/feed.h"
#include "broker/sqs/sqs_limits.h"
#include "common/base/order.h"

static_assert(offsetof(struct feed_route, queue_id) == 0, "order_uuids compares routes");

/* The controllers check both ends only when a subscription changes. A queue that fed another could
 * close a cycle. */
static bool has_valid_ends(const struct cluster_topic *topic, const struct cluster_topic *queue)
{
    enum topic_kind kind = topic->config.role.kind;
    return (kind == TOPIC_ORDINARY || kind == TOPIC_SNS) && queue->config.role.kind == TOPIC_QUEUE;
}

static const struct message_filter *compile(struct slice filter, bool reads_body, struct arena *a)
{
    struct err ignored;
    return message_filter_compile(filter, reads_body ? FILTER_ON_BODY : FILTER_ON_ATTRIBUTES, a,
                                  &ignored);
}

/* Only an SNS client gives an ARN, but every envelope needs one. */
static struct slice topic_arn_of(const struct subscription *s, struct arena *a)
{
    struct slice name = queue_name_before(s->topic, SNS_TOPIC_SUFFIX);
    if (!s->has_envelope) return slice_of_text("");
    if (s->topic_arn.n > 0) return arena_slice(a, s->topic_arn);
    return slice_of_text(arena_printf(a, "arn:aws:sns:" SQS_DEFAULT_REGION ":" SQS_ACCOUNT ":%.*s",
                                      (int)name.n, (const char *)s->topic.at));
}

static struct feed_period period_of(const struct subscription *s, struct arena *a)
{
    struct feed_period period = { .filter = compile(s->filter, s->filters_body, a),
                                  .topic_arn = topic_arn_of(s, a),
                                  .is_raw = !s->has_envelope };
    if (s->from.n > 0) period.bounds.from = arena_slice(a, s->from);
    if (s->stable.n > 0) period.bounds.stable = arena_slice(a, s->stable);
    if (s->until.n > 0) period.bounds.until = arena_slice(a, s->until);
    return period;
}

static struct feed_route route_of(const struct cluster_topic *topic,
                                  const struct cluster_topic *queue, struct arena *a)
{
    const struct topic_config *config = &queue->config;
    struct feed_route route = {
        .queue_id = queue->topic_id,
        .queue = arena_slice(a, slice_of_text(queue->name)),
        .group_id = slice_of_text(arena_printf(a, "%s" FEED_GROUP_SUFFIX, queue->name)),
        .is_fifo_queue = config->role.is_fifo,
        .is_fed_elsewhere = cluster_queue_is_fed_elsewhere(queue),
        /* A FIFO queue delays whatever it stores. */
        .delay_ms = config->role.is_fifo ? 0 : config->sqs_delay_ms,
    };
    route.target = route.delay_ms > 0
                       ? slice_of_text(arena_printf(a, "%s" SQS_STAGING_SUFFIX, queue->name))
                       : route.queue;
    struct arena scratch;
    arena_init(&scratch, SIZE_MAX); /* in proportion to the setting */
    struct subscription_periods all = subscriptions_periods(cluster_subscriptions_text(queue),
                                                            slice_of_text(topic->name), &scratch);
    route.periods = arena_array(a, all.n, sizeof *route.periods);
    route.periods_n = all.n;
    if (all.n == 0) route.fault = FORWARD_WAIT_FILTER_INVALID;
    for (size_t i = 0; i < all.n; i++) {
        route.periods[i] = period_of(&all.at[i], a);
        if (route.periods[i].filter == NULL) route.fault = FORWARD_WAIT_FILTER_INVALID;
    }
    arena_close(&scratch);
    if (!has_valid_ends(topic, queue)) route.fault = FORWARD_WAIT_SUBSCRIPTION_INVALID;
    return route;
}

struct feed_plan *feed_plan_get(struct share_service *s, struct uuid topic_id)
{
    struct feed_plan *plan;
    HASH_FIND(hh, s->feed_plans, &topic_id, sizeof topic_id, plan);
    if (plan != NULL) return feed_plan_ref(plan);
    const struct cluster_topic *topic = cluster_topic_by_id(s->opts.cluster, topic_id);
    if (topic == NULL || topic->is_deleting) return NULL;
    struct topic_matches queues = cluster_subscribers_of(s->opts.cluster, topic->name);
    if (queues.n == 0) return NULL;
    plan = malloc(sizeof *plan);
    ASSERT(plan != NULL);
    *plan = (struct feed_plan){ .topic_id = topic_id, .n = queues.n, .service = s, .refs = 1 };
    arena_init(&plan->arena, SIZE_MAX); /* in proportion to the settings */
    plan->routes = arena_array(&plan->arena, plan->n, sizeof *plan->routes);
    for (size_t i = 0; i < plan->n; i++)
        plan->routes[i] = route_of(topic, queues.at[i], &plan->arena);
    qsort(plan->routes, plan->n, sizeof *plan->routes, order_uuids);
    HASH_ADD(hh, s->feed_plans, topic_id, sizeof plan->topic_id, plan);
    return plan;
}

struct feed_plan *feed_plan_ref(struct feed_plan *plan)
{
    plan->refs++;
    return plan;
}

static void forget(struct feed_plan *plan)
{
    if (plan->service != NULL) HASH_DEL(plan->service->feed_plans, plan);
    plan->service = NULL;
}

void feed_plan_unref(struct feed_plan *plan)
{
    if (plan == NULL || --plan->refs > 0) return;
    forget(plan);
    arena_close(&plan->arena);
    free(plan);
}

static bool is_outdated(const struct feed_plan *plan, const struct cluster *cluster)
{
    const struct cluster_changes *changes = cluster_changes(cluster);
    const struct cluster_topic *topic = cluster_topic_by_id(cluster, plan->topic_id);
    if (changes->is_global || topic == NULL) return true;
    for (size_t i = 0; i < changes->topics.n; i++) {
        struct uuid id = changes->topics.at[i];
        if (uuid_equal(id, plan->topic_id) ||
            bsearch(&id, plan->routes, plan->n, sizeof *plan->routes, order_uuids) != NULL)
            return true;
    }
    return cluster_subscribers_of(cluster, topic->name).n != plan->n;
}

void feed_plans_check(struct share_service *s)
{
    struct feed_plan *plan, *next;
    HASH_ITER(hh, s->feed_plans, plan, next)
    {
        if (is_outdated(plan, s->opts.cluster)) forget(plan);
    }
}
