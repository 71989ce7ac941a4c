/* An incremental image updates the indexes topic by topic. A global change builds them again, because
 * it can change the settings of any topic. */
#include "broker/metadata/cluster_changes.h"

#include "broker/metadata/cluster_impl.h"
#include "broker/metadata/cluster_subscriptions.h"
#include "common/base/order.h"

/* ---- indexes ---- */

/* "" for any topic but a staging topic. */
static const char *target_of(const struct cluster_topic *t)
{
    return t->staging_target != NULL ? t->staging_target : "";
}

/* "" if the name is too long for a topic. */
static const char *plain_name(const char *name, char out[LIMIT_TOPIC_NAME + 1])
{
    size_t n = strlen(name);
    if (n > LIMIT_TOPIC_NAME) return "";
    memcpy(out, name, n + 1);
    for (char *dot = out; (dot = strchr(dot, '.')) != NULL;) *dot = '_';
    return out;
}

static void update_indexes(struct cluster *c, const struct cluster_topic *t,
                           void (*update)(struct topic_index *index, const char *key,
                                          const struct cluster_topic *t))
{
    char plain[LIMIT_TOPIC_NAME + 1];
    if (t->is_deleting) return;
    update(&c->by_target, target_of(t), t);
    update(&c->by_queue_group, t->config.queue_group, t);
    update(&c->by_plain_name, plain_name(t->name, plain), t);
    for (struct slice list = cluster_subscriptions_text(t), topic;
         subscriptions_next_topic(&list, &topic);) {
        if (topic.n > LIMIT_TOPIC_NAME) continue;
        slice_to_text(topic, plain, sizeof plain);
        update(&c->by_subscription, plain, t);
    }
}

struct topic_matches cluster_staging_topics_of(const struct cluster *c, const char *target)
{
    return topic_index_find(&c->by_target, target);
}

struct topic_matches cluster_queues_of_group(const struct cluster *c, const char *group_id)
{
    return topic_index_find(&c->by_queue_group, group_id);
}

bool cluster_is_name_taken(const struct cluster *c, const char *name)
{
    char plain[LIMIT_TOPIC_NAME + 1];
    return topic_index_find(&c->by_plain_name, plain_name(name, plain)).n > 0;
}

void cluster_changes_clear(struct cluster *c)
{
    topic_index_clear(&c->by_target);
    topic_index_clear(&c->by_queue_group);
    topic_index_clear(&c->by_plain_name);
    topic_index_clear(&c->by_subscription);
    ARRAY_FREE(&c->changes.topics);
}

/* ---- while an image is applied ---- */

void cluster_changes_begin(struct cluster *c, const struct cluster_image *image)
{
    c->changes.topics.n = 0;
    c->changes.is_global = image->is_full || image->are_brokers_full ||
                           image->feature_level != c->feature_level ||
                           image->restore_id != c->restore_id ||
                           slice_compare(image->restore_plan, cluster_restore_plan_encoded(c)) != 0;
    if (c->changes.is_global) {
        cluster_changes_clear(c);
        return;
    }
    /* A broker can host a replica of a topic that came and went between two of its images. */
    for (uint32_t i = 0; i < image->deleted_topics.n; i++)
        ARRAY_APPEND(&c->changes.topics, image->deleted_topics.at[i].topic_id);
}

static void note_topic(struct cluster *c, const struct cluster_topic *t)
{
    struct topic_matches staging = cluster_staging_topics_of(c, t->name);
    ARRAY_APPEND(&c->changes.topics, t->topic_id);
    for (size_t i = 0; i < staging.n; i++)
        ARRAY_APPEND(&c->changes.topics, staging.at[i]->topic_id);
}

void cluster_changes_add(struct cluster *c, const struct cluster_topic *t)
{
    if (c->changes.is_global) return;
    note_topic(c, t);
    update_indexes(c, t, topic_index_add);
}

void cluster_changes_remove(struct cluster *c, const struct cluster_topic *t)
{
    if (c->changes.is_global) return;
    note_topic(c, t);
    update_indexes(c, t, topic_index_remove);
}

/* A staging topic is backed up whenever its target is tiered. */
static void inherit_tiering(const struct cluster *c, struct cluster_topic *t)
{
    if (t->config.role.kind != TOPIC_STAGING) return;
    const struct cluster_topic *target = cluster_topic_by_name(c, slice_of_text(target_of(t)));
    if (target != NULL && target->config.role.kind == TOPIC_STAGING) target = NULL;
    t->config.is_tiered = target != NULL && target->config.is_tiered;
    t->config.is_upload_disabled = target != NULL && target->config.is_upload_disabled;
    t->config.deletes_on_disable = target != NULL && target->config.deletes_on_disable;
}

static void drop_repeated_topics(struct cluster_changes *changes)
{
    struct uuid *ids = changes->topics.at;
    size_t kept = 0;
    if (changes->topics.n > 1) qsort(ids, changes->topics.n, sizeof *ids, order_uuids);
    for (size_t i = 0; i < changes->topics.n; i++)
        if (kept == 0 || !uuid_equal(ids[kept - 1], ids[i])) ids[kept++] = ids[i];
    changes->topics.n = kept;
}

void cluster_changes_end(struct cluster *c)
{
    struct cluster_topic *t;
    if (c->changes.is_global) {
        for (t = c->topics_by_id; t != NULL; t = t->by_id.next, c->visits++) {
            update_indexes(c, t, topic_index_add);
            inherit_tiering(c, t);
        }
        return;
    }
    drop_repeated_topics(&c->changes);
    for (size_t i = 0; i < c->changes.topics.n; i++, c->visits++) {
        HASH_FIND(by_id, c->topics_by_id, &c->changes.topics.at[i], sizeof(struct uuid), t);
        if (t != NULL) inherit_tiering(c, t);
    }
}

const struct cluster_changes *cluster_changes(const struct cluster *c)
{
    return &c->changes;
}

uint64_t cluster_visits(const struct cluster *c)
{
    return c->visits;
}
