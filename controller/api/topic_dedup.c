#include "controller/api/topic_dedup.h"

#include "common/config/staging_topic.h"

/* A default that disagrees is overruled (topic_role.c), so only the topic's own settings count. */
static const char *own_value(const struct topic_settings *s, const char *name)
{
    enum setting_source source;
    const char *value = topic_settings_value(s, topic_option_find(slice_of_text(name)), &source);
    return source == SETTING_SOURCE_TOPIC ? value : NULL;
}

static bool is_other_than(const char *value, const char *wanted)
{
    return value != NULL && strcmp(value, wanted) != 0;
}

static struct admin_outcome needs(const struct topic_settings *s, const char *what)
{
    return admin_fail(s->call, KAFKA_INVALID_CONFIG, TOPIC_QUEUE_DEDUPLICATE "=true needs %s.",
                      what);
}

struct admin_outcome topic_dedup_check_settings(const struct topic_settings *s,
                                                const struct topic_config *before)
{
    struct topic_config after = topic_settings_config(s);
    if (before != NULL && before->has_deduplication != after.has_deduplication)
        return admin_fail(s->call, KAFKA_INVALID_CONFIG,
                          TOPIC_QUEUE_DEDUPLICATE " can be set only when a topic is created, and "
                                                  "cannot be changed or removed.");
    if (!after.has_deduplication) return admin_fine();
    if (own_value(s, STAGING_DELIVER_TO) != NULL)
        return needs(s, "a topic that is no staging topic");
    if (own_value(s, "cleanup.policy") != NULL && after.is_compacted)
        return needs(s, "cleanup.policy=delete, because compaction would remove ids");
    if (is_other_than(own_value(s, "message.timestamp.type"), "LogAppendTime"))
        return needs(s, "message.timestamp.type=LogAppendTime, by which ids expire");
    if (is_other_than(own_value(s, "compression.type"), "producer"))
        return needs(s,
                     "compression.type=producer, because leaders read ids without decompressing");
    return admin_fine();
}

/* A later setting can make the topic a queue, so it need not be one yet. */
bool topic_dedup_is_fifo(const struct topic_settings *s, struct slice name)
{
    return topic_name_has_fifo_suffix(name) && topic_settings_config(s).has_deduplication;
}

struct admin_outcome topic_dedup_refuse_partitions(struct admin_call *c)
{
    return admin_fail(c, KAFKA_INVALID_PARTITIONS,
                      "A FIFO queue has exactly one partition, which keeps its order and its "
                      "deduplication ids.");
}

struct admin_outcome topic_dedup_check_growth(struct admin_call *c, const struct topic_row *topic)
{
    struct store *store = metadata_group_store(c->controller->metadata);
    struct config_rows rows;
    struct topic_settings s;
    if (!topic_name_has_fifo_suffix(slice_of_text(topic->name))) return admin_fine();
    if (query_topic_configs(store, c->arena, topic->topic_id, &rows) != STATUS_OK ||
        topic_settings_load(&s, c, &rows).code != 0)
        return admin_out_of_memory();
    return topic_dedup_is_fifo(&s, slice_of_text(topic->name)) ? topic_dedup_refuse_partitions(c)
                                                               : admin_fine();
}
