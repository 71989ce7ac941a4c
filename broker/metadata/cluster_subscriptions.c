#include "broker/metadata/cluster_subscriptions.h"

#include "broker/metadata/cluster_impl.h"
#include "proto/gen/mirror_tables.h"
#include "proto/mirror_fence.h"

struct topic_matches cluster_subscribers_of(const struct cluster *c, const char *topic)
{
    return topic_index_find(&c->by_subscription, topic);
}

static struct slice setting_of(const struct cluster_topic *t, const char *name)
{
    for (size_t i = 0; t != NULL && i < t->configs_n; i++)
        if (strcmp(t->configs[i].name, name) == 0) return slice_of_text(t->configs[i].value);
    return SLICE_NULL;
}

struct slice cluster_subscriptions_text(const struct cluster_topic *queue)
{
    return setting_of(queue, TOPIC_QUEUE_SUBSCRIPTIONS);
}

bool cluster_queue_is_fed_elsewhere(const struct cluster_topic *queue)
{
    struct slice fence = setting_of(queue, TOPIC_FENCED_BY);
    return (queue->mirror != NULL && queue->mirror->phase != MIRROR_PHASE_ENDED) ||
           (fence.n > 0 && !mirror_fence_is_draining(fence));
}

const struct subscription *cluster_subscription(const struct cluster_topic *queue,
                                                const char *topic, struct arena *a)
{
    struct subscription_periods all =
        subscriptions_periods(cluster_subscriptions_text(queue), slice_of_text(topic), a);
    return all.n > 0 ? &all.at[all.n - 1] : NULL;
}

const struct cluster_topic *cluster_queue_of_feed(const struct cluster *c, struct slice group_id)
{
    struct slice queue = queue_name_before(group_id, FEED_GROUP_SUFFIX);
    return queue.n > 0 ? cluster_topic_by_name(c, queue) : NULL;
}

bool cluster_has_feed(const struct cluster *c, struct slice group_id, struct slice topic)
{
    return subscriptions_have(cluster_subscriptions_text(cluster_queue_of_feed(c, group_id)),
                              topic);
}
