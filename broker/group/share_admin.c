/* Resets and deletes the delivery state of share groups, and deletes and expires the groups. */
#include "broker/group/share_group_impl.h"

#include "broker/metadata/cluster_mirrors.h"
#include "broker/metadata/cluster_restore.h"
#include "broker/metadata/cluster_subscriptions.h"
#include "common/base/barrier.h"
#include "common/base/queue_names.h"
#include "proto/gen/mirror_tables.h"

/* How long a request waits for the partitions. It is below the request timeout of Kafka's clients. */
enum { CONFIRMATION_WAIT_MS = 10000 };

static const struct cluster *cluster_of(const struct share_group *g)
{
    return share_coordinator(g)->opts.cluster;
}

static enum kafka_error check_empty(const struct share_group *g)
{
    if (g->members.n > 0) return KAFKA_NON_EMPTY_GROUP;
    return g->deletions > 0 ? KAFKA_COORDINATOR_LOAD_IN_PROGRESS : KAFKA_NONE;
}

/* ---- offsets ---- */

static bool is_pending(const struct share_group *g, const struct share_offsets_item *item)
{
    const struct share_topic *t = share_topics_find(&g->topics, item->topic);
    if (item->error != KAFKA_NONE || t == NULL) return false;
    if (item->partition < 0) return t->is_deleting;
    return (uint32_t)item->partition < t->slots_n &&
           t->slots[item->partition].state == SHARE_SLOT_PENDING;
}

static bool is_refused(const struct share_group *g, const struct share_offsets_item *item)
{
    return item->partition >= 0 && is_pending(g, item) &&
           share_topics_find(&g->topics, item->topic)->slots[item->partition].is_refused;
}

static bool are_items_confirmed(const struct share_group *g, const struct share_wait *w)
{
    const struct share_offsets_change *c = CONTAINER_OF(w, const struct share_offsets_change, wait);
    for (uint32_t i = 0; i < c->n; i++)
        if (is_pending(g, &c->items[i]) && !is_refused(g, &c->items[i])) return false;
    return true;
}

/* The confirmations are written before the response. Otherwise a new coordinator could repeat a
 * change under a higher epoch, after its client has moved on. */
static enum kafka_error finish_items(struct share_group *g, struct share_wait *w)
{
    struct share_offsets_change *c = CONTAINER_OF(w, struct share_offsets_change, wait);
    for (uint32_t i = 0; i < c->n; i++) {
        if (!is_pending(g, &c->items[i])) continue;
        c->items[i].error =
            is_refused(g, &c->items[i]) ? KAFKA_GROUP_MAX_SIZE_REACHED : KAFKA_REQUEST_TIMED_OUT;
    }
    if (g->topics.is_dirty) share_group_write(g, SHARE_WRITE_GROUP, NULL);
    return KAFKA_NONE;
}

void share_group_store_and_await(struct share_group *g, struct share_wait *w)
{
    share_group_write(g, SHARE_WRITE_GROUP, NULL);
    w->own_write = g->writes_started;
    share_group_await(g, w, CONFIRMATION_WAIT_MS);
}

static void store_and_await(struct share_group *g, struct share_offsets_change *c)
{
    c->wait.is_ready = are_items_confirmed;
    c->wait.proceed = finish_items;
    share_group_store_and_await(g, &c->wait);
}

static bool names_deleting_topic(const struct share_group *g, const struct share_offsets_change *c)
{
    for (uint32_t i = 0; i < c->n; i++) {
        const struct share_topic *t = share_topics_find(&g->topics, c->items[i].topic);
        if (c->items[i].error == KAFKA_NONE && t != NULL && t->is_deleting) return true;
    }
    return false;
}

static enum kafka_error finish_copy(struct share_group *g, struct share_wait *w)
{
    finish_items(g, w);
    if (g->exists && g->members.n == 0 && share_topics_next(&g->topics, NULL) == NULL)
        share_group_erase(g);
    return KAFKA_NONE;
}

static enum kafka_error copy_item(struct share_group *g, const struct cluster_topic *t,
                                  const struct share_offsets_item *item)
{
    bool is_deletion = item->start_offset == BARRIER_DELETED;
    if (share_topics_find(&g->topics, item->topic) == NULL)
        for (int32_t p = 0; p < (int32_t)t->partitions_n; p++)
            share_topics_reset(&g->topics, cluster_of(g), t, p, 0);
    const struct share_topic *used = share_group_use_topic(g, t);
    if (used->is_deleting) return is_deletion ? KAFKA_NONE : KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (used->is_provisional)
        share_topics_set_source(&g->topics, used, item->partition,
                                is_deletion ? 0 : item->start_offset, item->finished);
    if (g->members.n > 0 && !cluster_restores_progress(cluster_of(g), t->topic_id))
        return used->is_provisional ? KAFKA_NONE : KAFKA_NON_EMPTY_GROUP;
    if (is_deletion) {
        share_topics_delete(&g->topics, used);
        return KAFKA_NONE;
    }
    share_topics_reset(&g->topics, cluster_of(g), t, item->partition, item->start_offset);
    share_topics_keep_finished(&g->topics, used, item->partition, item->finished);
    return KAFKA_NONE;
}

enum reset_origin { RESET_BY_CLIENT, RESET_BY_COPY };

static enum kafka_error reset_item(struct share_group *g, const struct share_offsets_item *item,
                                   enum reset_origin origin)
{
    const struct cluster_topic *t = cluster_topic_by_name(cluster_of(g), item->topic);
    bool is_known = t != NULL && cluster_partition(t, item->partition) != NULL;
    if (!is_known && cluster_is_incomplete(cluster_of(g)))
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (!is_known || t->is_internal) return KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
    if (origin == RESET_BY_COPY) return copy_item(g, t, item);
    share_group_use_topic(g, t);
    share_topics_reset(&g->topics, cluster_of(g), t, item->partition,
                       item->start_offset >= 0 ? item->start_offset : SHARE_START_DEFAULT);
    return KAFKA_NONE;
}

static enum kafka_error reset_offsets(struct desk *d, struct share_offsets_change *c,
                                      enum reset_origin origin)
{
    struct share_group *g = NULL;
    enum kafka_error error = share_group_open_or_make(d, c->group_id, &g);
    if (error == KAFKA_NONE && (origin == RESET_BY_CLIENT || g->members.n == 0))
        error = check_empty(g);
    if (error != KAFKA_NONE) return error;
    if (!share_topics_check(&g->topics, cluster_of(g)) || names_deleting_topic(g, c) ||
        account_is_flooded(&d->coordinator->members))
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    for (uint32_t i = 0; i < c->n; i++)
        if (c->items[i].error == KAFKA_NONE)
            c->items[i].error = reset_item(g, &c->items[i], origin);
    store_and_await(g, c);
    if (origin == RESET_BY_COPY) c->wait.proceed = finish_copy;
    return KAFKA_NONE;
}

enum kafka_error share_group_reset_offsets(struct desk *d, struct share_offsets_change *c)
{
    return reset_offsets(d, c, RESET_BY_CLIENT);
}

enum kafka_error share_group_copy_offsets(struct desk *d, struct share_offsets_change *c)
{
    return reset_offsets(d, c, RESET_BY_COPY);
}

bool share_group_end_drill(struct desk *d, struct slice group_id, enum drill_outcome outcome)
{
    struct share_group *g = NULL;
    enum kafka_error error = share_group_open(d, group_id, &g);
    if (error != KAFKA_NONE) return error == KAFKA_GROUP_ID_NOT_FOUND;
    if (!share_topics_check(&g->topics, cluster_of(g))) return false;
    if (outcome == DRILL_UNDONE) {
        share_group_evict(d, group_id);
        share_topics_undo_drill(&g->topics); /* a reset or an acknowledgement needs no member */
    }
    for (const struct share_topic *t = NULL; (t = share_topics_next(&g->topics, t)) != NULL;) {
        const struct stored_mirror *standby =
            cluster_standby_of(cluster_of(g), cluster_topic_by_id(cluster_of(g), t->topic_id));
        if (standby == NULL || !cluster_mirror_follows_group(standby, group_id))
            share_topics_set_provisional(&g->topics, t, false);
    }
    if (g->topics.is_dirty) share_group_write(g, SHARE_WRITE_GROUP, NULL);
    return true;
}

enum kafka_error share_group_open_queue(struct desk *d, struct share_offsets_change *c)
{
    struct share_group *g = NULL;
    enum kafka_error error = share_group_open_or_make(d, c->group_id, &g);
    if (error != KAFKA_NONE) return error;
    const struct cluster_topic *t = cluster_topic_by_name(cluster_of(g), c->items->topic);
    if (t == NULL || cluster_partition(t, c->items->partition) == NULL || g->deletions > 0 ||
        !share_topics_check(&g->topics, cluster_of(g)) ||
        (names_deleting_topic(g, c) && !is_feed_group(g->id)))
        return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    share_topics_open_queue(&g->topics, cluster_of(g), t, c->items->partition);
    share_group_use_topic(g, t);
    store_and_await(g, c);
    return KAFKA_NONE;
}

/* A queue's group looks unused, but without its state every deleted message would return. Without
 * the group of a topic's redrives, a mirror would not know which dead letters have moved. A subscription
 * would forward its records again. */
static bool is_own_queue(const struct share_group *g, const struct share_topic *t)
{
    const struct cluster_topic *topic =
        t != NULL ? cluster_topic_by_id(cluster_of(g), t->topic_id) : NULL;
    return topic != NULL && !topic->is_deleting &&
           (slice_equal_text(g->id, topic->config.queue_group) ||
            queue_name_is(g->id, topic->name, REDRIVE_GROUP_SUFFIX) ||
            cluster_has_feed(cluster_of(g), g->id, t->name));
}

enum kafka_error share_group_delete_offsets(struct desk *d, struct share_offsets_change *c)
{
    struct share_group *g = NULL;
    enum kafka_error error = share_group_open(d, c->group_id, &g);
    if (error == KAFKA_NONE) error = check_empty(g);
    if (error != KAFKA_NONE) return error;
    share_topics_check(&g->topics, cluster_of(g));
    for (uint32_t i = 0; i < c->n; i++) {
        struct share_offsets_item *item = &c->items[i];
        const struct share_topic *t = share_topics_find(&g->topics, item->topic);
        item->partition = -1;
        if (item->error == KAFKA_NONE && t == NULL) item->error = KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
        if (item->error == KAFKA_NONE && is_own_queue(g, t)) item->error = KAFKA_NON_EMPTY_GROUP;
        if (item->error == KAFKA_NONE) share_topics_delete(&g->topics, t);
    }
    store_and_await(g, c);
    return KAFKA_NONE;
}

struct share_presence share_group_presence(struct desk *d, struct slice group_id,
                                           const struct cluster_topic *t, int32_t partition)
{
    struct share_group *g = NULL;
    enum kafka_error error = share_group_open(d, group_id, &g);
    if (error != KAFKA_NONE)
        return (struct share_presence){ .exists = error != KAFKA_GROUP_ID_NOT_FOUND,
                                        .source_offset = -1 };
    const struct share_topic *known = share_topics_find(&g->topics, slice_of_text(t->name));
    if (known == NULL || known->is_deleting || !uuid_equal(known->topic_id, t->topic_id) ||
        (uint32_t)partition >= known->slots_n)
        return (struct share_presence){ .source_offset = -1 };
    const struct share_slot *slot = &known->slots[partition];
    return (struct share_presence){ true, known->is_provisional ? slot->source_offset : -1,
                                    slot->source_finished != NULL ? buf_slice(slot->source_finished)
                                                                  : SLICE_NULL };
}

/* ---- the group ---- */

static bool has_no_state(const struct share_group *g, const struct share_wait *w)
{
    return share_topics_next(&g->topics, NULL) == NULL;
}

static enum kafka_error finish_deletion(struct share_group *g, struct share_wait *w)
{
    g->deletions--;
    if (!has_no_state(g, w)) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    if (g->exists) share_group_erase(g);
    return KAFKA_NONE;
}

enum kafka_error share_group_delete(struct desk *d, struct slice group_id, struct share_wait *w)
{
    struct share_group *g = NULL;
    enum kafka_error error = share_group_open(d, group_id, &g);
    if (error != KAFKA_NONE) return error;
    if (g->members.n > 0) return KAFKA_NON_EMPTY_GROUP;
    for (const struct share_topic *t = NULL; (t = share_topics_next(&g->topics, t)) != NULL;)
        if (is_own_queue(g, t)) return KAFKA_NON_EMPTY_GROUP;
    for (const struct share_topic *t = NULL; (t = share_topics_next(&g->topics, t)) != NULL;)
        share_topics_delete(&g->topics, t);
    if (g->topics.needs_epoch) share_group_write(g, SHARE_WRITE_GROUP, NULL);
    g->deletions++;
    w->is_ready = has_no_state;
    w->proceed = finish_deletion;
    share_group_await(g, w, CONFIRMATION_WAIT_MS);
    return KAFKA_NONE;
}

/* Without state in an added partition, an idle group would have no lag there, and the jobs that expire
 * there would not be counted. A mirror gives its copies their state itself. */
static void initialize_added_partitions(struct share_group *g)
{
    for (const struct share_topic *t = NULL; (t = share_topics_next(&g->topics, t)) != NULL;) {
        const struct cluster_topic *topic = cluster_topic_by_id(cluster_of(g), t->topic_id);
        if (!t->is_provisional &&
            (topic->mirror == NULL || topic->mirror->phase == MIRROR_PHASE_ENDED))
            share_topics_initialize(&g->topics, cluster_of(g), topic);
    }
}

/* The deletion of a queue or a dead-letter topic has left the group behind. */
static bool has_lost_its_topic(const struct share_group *g)
{
    struct slice topic = queue_name_before(g->id, SQS_GROUP_SUFFIX);
    if (topic.n == 0) topic = queue_name_before(g->id, REDRIVE_GROUP_SUFFIX);
    return topic.n > 0 && cluster_topic_by_name(cluster_of(g), topic) == NULL;
}

void share_group_sweep(struct desk *d, struct slice group_id)
{
    const struct coordinator_opts *opts = &d->coordinator->opts;
    struct share_group *g = NULL;
    char name[TRACE_ESCAPED_SIZE];
    if (share_group_open(d, group_id, &g) != KAFKA_NONE || g->members.n > 0) return;
    if (share_topics_check(&g->topics, opts->cluster) && cluster_restore_id(opts->cluster) == 0) {
        if (is_feed_group(group_id))
            share_feed_sweep(g);
        else
            initialize_added_partitions(g);
    }
    if (has_no_state(g, NULL) && list_is_empty(&g->awaiting_topics) &&
        (has_lost_its_topic(g) || is_feed_group(group_id) ||
         g->empty_since_ms <= env_wall_ms(opts->env) - coordinator_offsets_retention(opts).ms)) {
        TRACE_INFO(opts->env->trace, "unused share group expired share_group=%s",
                   trace_escape(group_id, name));
        share_group_erase(g);
    } else if (g->topics.is_dirty) {
        share_group_write(g, SHARE_WRITE_GROUP, NULL);
    }
}
