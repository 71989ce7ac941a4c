#include "controller/api/topic_tiering.h"

#include <inttypes.h>
#include <string.h>

#include "common/config/file_option.h"
#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"
#include "controller/api/backup_monitor.h"
#include "controller/api/remote_agreement.h"

static bool sets_itself(const struct topic_settings *s, const char *name)
{
    enum setting_source source;
    topic_settings_value(s, topic_option_find(slice_of_text(name)), &source);
    return source == SETTING_SOURCE_TOPIC;
}

/* Whether the topic or the cluster sets remote.storage.enable. */
static bool states_tiering(const struct topic_settings *s)
{
    enum setting_source source;
    topic_settings_value(s, topic_option_find(slice_of_text(TOPIC_TIERING)), &source);
    return source != SETTING_SOURCE_DEFAULT;
}

static struct admin_outcome check_local_limit(struct admin_call *c, const char *unit, int64_t local,
                                              int64_t total)
{
    if (total < 0 || local == -2 || (local >= 0 && local <= total)) return admin_fine();
    return admin_fail(c, KAFKA_INVALID_CONFIG,
                      "local.retention.%s (%" PRId64 ") must not exceed retention.%s (%" PRId64
                      ").",
                      unit, local, unit, total);
}

static struct admin_outcome check_local_limits(struct admin_call *c, const struct topic_config *t)
{
    struct admin_outcome o = check_local_limit(c, "ms", t->local_retention_ms, t->retention_ms);
    if (o.code == 0)
        o = check_local_limit(c, "bytes", t->local_retention_bytes, t->retention_bytes);
    bool has_local_limit =
        (t->local_retention_ms != -2 && t->local_retention_ms != t->retention_ms) ||
        (t->local_retention_bytes != -2 && t->local_retention_bytes != t->retention_bytes);
    if (o.code != 0 || !t->is_upload_disabled || !has_local_limit) return o;
    return admin_fail(
        c, KAFKA_INVALID_CONFIG,
        "With remote.log.copy.disable=true, records stay on the disks for their whole "
        "retention. Set local.retention.ms and local.retention.bytes to -2.");
}

/* Whether the brokers have reported records that are only in the bucket. If they move some there just
 * now, those stay readable, and compaction pauses. */
static bool has_offloaded(const struct controller *c, struct slice name)
{
    const struct backup_health *h = backup_monitor_health(c->backups);
    for (uint32_t i = 0; h != NULL && i < h->topics.n; i++)
        if (slice_equal(h->topics.at[i].name, name)) return true;
    return false;
}

/* A program that has never asked for tiering must not be refused a change because of it. */
static struct admin_outcome check_change(struct admin_call *c, struct slice name, bool was_stated,
                                         const struct topic_config *before,
                                         const struct topic_config *after)
{
    bool has_local_limit = before->local_retention_ms >= 0 || before->local_retention_bytes >= 0;
    if (!was_stated && !has_local_limit && !has_offloaded(c->controller, name)) return admin_fine();
    if (before->is_tiered && !after->is_tiered && !after->deletes_on_disable)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "Turning remote.storage.enable off deletes the records that are only in "
                          "the bucket, so it needs remote.log.delete.on.disable=true. To keep them "
                          "and stop the uploads, set remote.log.copy.disable=true instead.");
    /* A low disk moves records to the bucket whatever the local limits are, and can do so at any
     * moment, so no report of the brokers could show that there are none. */
    if (before->is_tiered && after->is_tiered && !before->is_compacted && after->is_compacted)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "A tiered topic cannot become compacted, because some of its records may "
                          "be only in the bucket. Turn remote.storage.enable off first, which "
                          "deletes those records.");
    return admin_fine();
}

static bool is_never_tiered(const struct topic_settings *s, struct slice name)
{
    return internal_topic_named(name) != INTERNAL_TOPIC_NONE || sets_itself(s, STAGING_DELIVER_TO);
}

/* Replaces the topic's own settings. They point into `rows`. An inherited default counts as one, unless
 * the change replaces it. */
static void use_topic_rows(struct topic_settings *s, const struct config_rows *rows,
                           const struct topic_settings *changed)
{
    for (size_t i = 0; i < topic_options_count_with_staging(); i++) {
        const char *before = s->cluster[i], *after = changed->cluster[i];
        bool is_replaced = after != NULL && (before == NULL || strcmp(before, after) != 0);
        s->topic[i] = NULL;
        for (size_t j = 0; j < rows->n; j++)
            if (strcmp(rows->at[j].name, topic_option(i)->name) == 0 ||
                (!is_replaced &&
                 topic_option_of_inherited(slice_of_text(rows->at[j].name)) == topic_option(i)))
                s->topic[i] = rows->at[j].value;
    }
}

/* `stored` has the topic's settings and the defaults in force, and `changed` the new defaults. */
static struct admin_outcome check_inheritor(const struct topic_settings *stored,
                                            const struct topic_settings *changed, struct slice name)
{
    struct admin_call *c = stored->call;
    struct topic_settings next = *stored;
    next.cluster = changed->cluster;
    struct topic_config before = topic_settings_config(stored);
    struct topic_config after = topic_settings_config(&next);
    struct admin_outcome o = check_change(c, name, states_tiering(stored), &before, &after);
    if (o.code != 0 || !after.is_tiered) return o;
    /* Limits that already contradict each other do not block a change of the defaults. */
    if (before.is_tiered && check_local_limits(c, &before).code != 0) return admin_fine();
    return check_local_limits(c, &after);
}

/* A change of the defaults is a change of every topic that inherits them. */
static struct admin_outcome check_inheritors(const struct topic_settings *changed)
{
    struct admin_call *c = changed->call;
    struct store *store = metadata_group_store(c->controller->metadata);
    struct topic_settings stored;
    struct topic_rows topics = { 0 };
    struct arena arena; /* the topics of a large cluster would exceed the request's budget */
    arena_init(&arena, SIZE_MAX);
    struct admin_outcome o = topic_settings_load(&stored, c, NULL);
    if (o.code == 0 && query_topics(store, &arena, &topics) != STATUS_OK) o = admin_out_of_memory();
    for (size_t i = 0; o.code == 0 && i < topics.n; i++) {
        const struct topic_row *t = &topics.at[i];
        struct config_rows rows;
        if (t->state != TOPIC_ACTIVE) continue;
        if (query_topic_configs(store, &arena, t->topic_id, &rows) != STATUS_OK) {
            o = admin_out_of_memory();
            break;
        }
        use_topic_rows(&stored, &rows, changed);
        if (is_never_tiered(&stored, slice_of_text(t->name))) continue;
        o = check_inheritor(&stored, changed, slice_of_text(t->name));
        if (o.code != 0)
            o = admin_fail(c, o.code, "Topic '%s' inherits this default. %.*s", t->name,
                           (int)o.text.n, (const char *)o.text.at);
    }
    arena_close(&arena);
    return o;
}

static bool differ_for_tiering(const struct topic_config *a, const struct topic_config *b)
{
    return a->is_tiered != b->is_tiered || a->is_compacted != b->is_compacted ||
           a->retention_ms != b->retention_ms || a->retention_bytes != b->retention_bytes ||
           a->local_retention_ms != b->local_retention_ms ||
           a->local_retention_bytes != b->local_retention_bytes;
}

/* Concurrent changes of a topic and of the default are checked without each other, so a topic that
 * inherits remote.storage.enable=false may still have records that are only in the bucket. */
static struct admin_outcome check_consent(const struct topic_settings *s,
                                          const struct topic_config *before,
                                          const struct topic_config *after)
{
    if (before->is_tiered || after->is_tiered || before->deletes_on_disable ||
        !after->deletes_on_disable || sets_itself(s, "remote.storage.enable") ||
        s->call->controller->node.bucket == NULL)
        return admin_fine();
    return admin_fail(s->call, KAFKA_INVALID_CONFIG,
                      "The topic is not tiered, so remote.log.delete.on.disable=true would at once "
                      "delete any records that it has only in the bucket. To do that, also set "
                      "remote.storage.enable=false.");
}

struct admin_outcome topic_tiering_check(const struct topic_settings *s,
                                         const struct topic_config *before, struct slice name)
{
    struct topic_config after = topic_settings_config(s);
    bool is_topic = !slice_is_null(name);
    if (is_topic && is_never_tiered(s, name)) {
        if (!after.is_tiered || !sets_itself(s, "remote.storage.enable")) return admin_fine();
        return admin_fail(
            s->call, KAFKA_INVALID_CONFIG,
            "remote.storage.enable cannot be set for internal and staging topics. A staging topic is backed up if its target is tiered.");
    }
    struct topic_settings stored;
    struct admin_outcome o = topic_settings_load(&stored, s->call, &s->stored);
    if (o.code != 0) return o;
    bool was_stated = states_tiering(&stored);
    if (before != NULL && is_topic) {
        o = check_change(s->call, name, was_stated, before, &after);
        if (o.code == 0) o = check_consent(s, before, &after);
    } else if (before != NULL && differ_for_tiering(before, &after)) {
        o = check_inheritors(s);
    }
    if (o.code != 0 || !after.is_tiered) return o;
    struct err err;
    if ((before == NULL || !before->is_tiered || !was_stated) && states_tiering(s) &&
        !remote_buckets_agree(s->call->controller, &err))
        return admin_fail(s->call, KAFKA_INVALID_CONFIG, "%s", err.text);
    return check_local_limits(s->call, &after);
}
