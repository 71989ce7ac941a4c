/* The coordinator's side of feed groups, which hold the progress of queues' subscriptions
 * (docs/internals/subscriptions.md). They never have members, so empty_since_ms is free to record when
 * a client last subscribed. */
#include "broker/group/share_group_impl.h"

#include "broker/metadata/cluster_restore.h"
#include "broker/metadata/cluster_subscriptions.h"
#include "proto/gen/mirror_tables.h"

/* Far longer than a client needs between creating the state and adding the subscription. */
enum { UNSUBSCRIBED_STATE_KEPT_MS = 600000 };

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

/* ---- subscribing ---- */

static const struct share_topic *topic_of(const struct share_group *g, const struct share_wait *w)
{
    const struct share_offsets_change *c = CONTAINER_OF(w, const struct share_offsets_change, wait);
    return share_topics_find(&g->topics, c->items->topic);
}

static bool is_answered(const struct share_group *g, const struct share_wait *w)
{
    const struct share_topic *t = topic_of(g, w);
    return t == NULL || t->pending_n == t->refused_n;
}

static enum kafka_error finish_opening(struct share_group *g, struct share_wait *w)
{
    const struct share_topic *t = topic_of(g, w);
    struct share_offsets_item *item = CONTAINER_OF(w, struct share_offsets_change, wait)->items;
    if (t == NULL || t->is_deleting) return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (t->pending_n > 0)
        item->error = t->refused_n > 0 ? KAFKA_GROUP_MAX_SIZE_REACHED : KAFKA_REQUEST_TIMED_OUT;
    if (g->topics.is_dirty) share_group_write(g, SHARE_WRITE_GROUP, NULL);
    return KAFKA_NONE;
}

/* A queue must not inherit the progress of a deleted one with its name. Returns false until that is gone. */
static bool adopt(struct share_group *g, const struct cluster_topic *queue, struct slice topic)
{
    if (!uuid_equal(g->topics.queue_id, queue->topic_id)) {
        bool is_successor = !uuid_is_zero(g->topics.queue_id);
        for (const struct share_topic *t = NULL; (t = share_topics_next(&g->topics, t)) != NULL;)
            if (is_successor && !cluster_has_feed(cluster_of(g), g->id, t->name))
                share_topics_delete(&g->topics, t);
        g->topics.queue_id = queue->topic_id;
        g->topics.is_dirty = true;
        if (g->topics.needs_epoch) share_group_write(g, SHARE_WRITE_GROUP, NULL);
    }
    const struct share_topic *known = share_topics_find(&g->topics, topic);
    return known == NULL || !known->is_deleting;
}

/* A subscription that a Kafka client has written into the setting need not say where it began. */
static bool knows_its_start(const struct share_group *g, const struct cluster_topic *t)
{
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* in proportion to the setting */
    const struct subscription *s =
        cluster_subscription(cluster_queue_of_feed(cluster_of(g), g->id), t->name, &arena);
    bool knows = s != NULL && s->from.n > 0;
    arena_close(&arena);
    return knows;
}

void share_feed_add_topic(struct share_group *g, const struct cluster_topic *t)
{
    bool is_new =
        share_topics_find(&g->topics, slice_of_text(t->name)) == NULL && !knows_its_start(g, t);
    share_topics_open_feed(&g->topics, cluster_of(g), t,
                           is_new ? SHARE_START_FEED : SHARE_START_QUEUE);
}

enum kafka_error share_feed_open(struct desk *d, struct share_offsets_change *c)
{
    const struct cluster *cluster = d->coordinator->opts.cluster;
    const struct cluster_topic *queue = cluster_queue_of_feed(cluster, c->group_id);
    const struct cluster_topic *t = cluster_topic_by_name(cluster, c->items->topic);
    struct share_group *g = NULL;
    if (t == NULL || queue == NULL)
        return cluster_is_incomplete(cluster) ? KAFKA_COORDINATOR_LOAD_IN_PROGRESS
                                              : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (t->config.role.kind != TOPIC_ORDINARY && t->config.role.kind != TOPIC_SNS)
        return KAFKA_INVALID_REQUEST;
    enum kafka_error error = share_group_open_or_make(d, c->group_id, &g);
    if (error != KAFKA_NONE) return error;
    if (g->deletions > 0 || !share_topics_check(&g->topics, cluster) ||
        account_is_flooded(&d->coordinator->members) || !adopt(g, queue, c->items->topic))
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    share_feed_add_topic(g, t);
    g->empty_since_ms = env_wall_ms(d->coordinator->opts.env);
    c->wait.is_ready = is_answered;
    c->wait.proceed = finish_opening;
    share_group_store_and_await(g, &c->wait);
    return KAFKA_NONE;
}

/* ---- unsubscribing ---- */

static enum kafka_error finish_closing(struct share_group *g, struct share_wait *w)
{
    struct share_offsets_item *item = CONTAINER_OF(w, struct share_offsets_change, wait)->items;
    const struct share_topic *t = topic_of(g, w);
    if (t != NULL && t->is_deleting) item->error = KAFKA_REQUEST_TIMED_OUT;
    if (g->exists && share_topics_next(&g->topics, NULL) == NULL)
        share_group_erase(g);
    else if (g->exists && g->topics.is_dirty)
        share_group_write(g, SHARE_WRITE_GROUP, NULL);
    return KAFKA_NONE;
}

enum kafka_error share_feed_close(struct desk *d, struct share_offsets_change *c)
{
    const struct cluster *cluster = d->coordinator->opts.cluster;
    struct share_group *g = NULL;
    enum kafka_error error = share_group_open(d, c->group_id, &g);
    if (error != KAFKA_NONE) return error;
    if (cluster_is_incomplete(cluster) || !share_topics_check(&g->topics, cluster) ||
        cluster_has_feed(cluster, g->id, c->items->topic))
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    const struct share_topic *t = share_topics_find(&g->topics, c->items->topic);
    if (t != NULL) share_topics_delete(&g->topics, t);
    c->wait.is_ready = is_answered;
    c->wait.proceed = finish_closing;
    share_group_store_and_await(g, &c->wait);
    return KAFKA_NONE;
}

/* ---- sweeping ---- */

static bool is_left_over(const struct share_group *g, const struct share_topic *t)
{
    const struct cluster *cluster = cluster_of(g);
    if (cluster_freshness(cluster) != CLUSTER_CURRENT || cluster_has_feed(cluster, g->id, t->name))
        return false;
    int64_t age_ms = env_wall_ms(share_coordinator(g)->opts.env) - g->empty_since_ms;
    return age_ms > UNSUBSCRIBED_STATE_KEPT_MS || cluster_is_deleted(cluster, g->topics.queue_id);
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
        else if (!t->is_deleting)
            share_topics_open_feed(&g->topics, cluster, topic, SHARE_START_QUEUE);
    }
}
