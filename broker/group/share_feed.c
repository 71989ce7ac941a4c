/* The coordinator's side of feed groups, which hold the progress of queues' subscriptions
 * (docs/internals/subscriptions.md). */
#include "broker/group/share_group_impl.h"

#include "broker/metadata/cluster_restore.h"
#include "broker/metadata/cluster_subscriptions.h"
#include "proto/gen/mirror_tables.h"

static const struct cluster *cluster_of(const struct share_group *g)
{
    return share_coordinator(g)->opts.cluster;
}

static bool is_copy(const struct cluster_topic *t)
{
    return t->mirror != NULL && t->mirror->phase != MIRROR_PHASE_ENDED;
}

bool share_feed_is_mirrored(const struct cluster *c, struct slice group_id)
{
    const struct cluster_topic *queue = cluster_queue_of_feed(c, group_id);
    return queue != NULL && cluster_queue_is_fed_elsewhere(queue);
}

static bool is_left_over(const struct share_group *g, const struct share_topic *t)
{
    const struct cluster *cluster = cluster_of(g);
    return cluster_freshness(cluster) == CLUSTER_CURRENT &&
           !cluster_has_feed(cluster, g->id, t->name);
}

void share_feed_sweep(struct share_group *g)
{
    const struct cluster *cluster = cluster_of(g);
    if (share_feed_is_mirrored(cluster, g->id)) return;
    for (const struct share_topic *t = NULL; (t = share_topics_next(&g->topics, t)) != NULL;) {
        const struct cluster_topic *topic = cluster_topic_by_id(cluster, t->topic_id);
        if (t->is_provisional || is_copy(topic) || cluster_restores_progress(cluster, t->topic_id))
            continue;
        if (is_left_over(g, t))
            share_topics_delete(&g->topics, t);
        else if (!t->is_deleting || cluster_has_feed(cluster, g->id, t->name))
            share_topics_open_feed(&g->topics, cluster, topic);
    }
}
