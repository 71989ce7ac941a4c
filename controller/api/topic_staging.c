#include "controller/api/topic_staging.h"

#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"
#include "controller/api/mirror_requests.h"
#include "controller/api/topic_checks.h"

/* The broker writes to the topic on the client's behalf. *out has no name if the topic is missing. */
static struct admin_outcome find_destination(struct admin_call *c, const char *setting,
                                             struct slice name, struct topic_row *out)
{
    if (!topic_name_is_valid(name))
        return admin_fail(c, KAFKA_INVALID_CONFIG, "The value of %s must be a topic name.",
                          setting);
    if (admin_authorize(c, ACL_OP_WRITE, ACL_RESOURCE_TOPIC, name).code != 0)
        return admin_fail(c, KAFKA_TOPIC_AUTHORIZATION_FAILED,
                          "Setting %s needs the Write permission on topic '%.*s'.", setting,
                          (int)name.n, (const char *)name.at);
    struct admin_outcome o = topic_find(c, name, (struct uuid){ { 0 } }, out);
    if (o.code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
        *out = (struct topic_row){ .name = NULL };
    else if (o.code != 0)
        return o;
    if (internal_topic_named(name) != INTERNAL_TOPIC_NONE || is_staging_topic(out->topic_id))
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "%s cannot name '%.*s', which is an internal or staging topic.", setting,
                          (int)name.n, (const char *)name.at);
    return mirror_check_topic(c, out->topic_id, "no staging topic can write to it");
}

struct admin_outcome topic_staging_find_target(struct admin_call *c, struct slice name,
                                               struct topic_row *out)
{
    struct admin_outcome o = find_destination(c, STAGING_DELIVER_TO, name, out);
    if (o.code != 0 || out->name != NULL) return o;
    return admin_fail(c, KAFKA_INVALID_CONFIG,
                      "Topic '%.*s' in " STAGING_DELIVER_TO " does not exist. Create it first.",
                      (int)name.n, (const char *)name.at);
}

struct admin_outcome topic_staging_check_topic(struct admin_call *c, struct slice name)
{
    struct topic_row row;
    return find_destination(c, STAGING_CHECK_TOPIC, name, &row);
}

/* ---- settings ---- */

/* NULL unless it is set for the topic itself. */
static const char *own_value(const struct topic_settings *s, const char *name)
{
    enum setting_source source;
    const char *value = topic_settings_value(s, topic_option_find(slice_of_text(name)), &source);
    return source == SETTING_SOURCE_TOPIC ? value : NULL;
}

static const char *stored_value(const struct config_rows *rows, const char *name)
{
    for (size_t i = 0; i < rows->n; i++)
        if (strcmp(rows->at[i].name, name) == 0) return rows->at[i].value;
    return NULL;
}

static bool is_same(const char *a, const char *b)
{
    return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0;
}

static struct admin_outcome check_ordinary_topic(const struct topic_settings *s)
{
    for (size_t i = topic_options_count(); i < topic_options_count_with_staging(); i++)
        if (s->topic[i] != NULL)
            return admin_fail(s->call, KAFKA_INVALID_CONFIG,
                              "%s applies only to a staging topic, which is created "
                              "with " STAGING_DELIVER_TO ".",
                              topic_option(i)->name);
    return admin_fine();
}

struct admin_outcome topic_staging_check_settings(const struct topic_settings *s)
{
    const char *target = own_value(s, STAGING_DELIVER_TO);
    const char *check_topic = own_value(s, STAGING_CHECK_TOPIC);
    if (s->is_stored && !is_same(target, stored_value(&s->stored, STAGING_DELIVER_TO)))
        return admin_fail(s->call, KAFKA_INVALID_CONFIG,
                          STAGING_DELIVER_TO " can be set only when a topic is created, and cannot "
                                             "be changed or removed.");
    if (target == NULL) return check_ordinary_topic(s);
    if (check_topic == NULL && stored_value(&s->stored, STAGING_CHECK_TOPIC) != NULL)
        return admin_fail(s->call, KAFKA_INVALID_CONFIG,
                          STAGING_CHECK_TOPIC " can be changed but not removed, because half "
                                              "messages may be pending.");
    if (is_same(check_topic, target))
        return admin_fail(s->call, KAFKA_INVALID_CONFIG,
                          STAGING_CHECK_TOPIC " must differ from " STAGING_DELIVER_TO
                                              ", or consumers would see undecided messages.");
    struct topic_config config = topic_settings_config(s);
    if (config.validates_keys || config.validates_values)
        return admin_fail(
            s->call, KAFKA_INVALID_CONFIG,
            "A staging topic validates schemas as its target does. Turn that on for '%s' instead.",
            target);
    if (config.has_queue_retention)
        return admin_fail(
            s->call, KAFKA_INVALID_CONFIG,
            "A staging topic always keeps its pending messages. Set " TOPIC_QUEUE_RETENTION
            " for '%s' instead.",
            target);
    const char *name, *fixed;
    for (size_t i = 0; staging_topic_fixed_setting(i, &name, &fixed); i++)
        if (own_value(s, name) != NULL && !is_same(own_value(s, name), fixed))
            return admin_fail(s->call, KAFKA_INVALID_CONFIG, "A staging topic must have %s=%s.",
                              name, fixed);
    return admin_fine();
}

bool topic_staging_is_uploaded(const struct topic_settings *s)
{
    struct admin_call *c = s->call;
    const char *name = own_value(s, STAGING_DELIVER_TO);
    struct topic_row target;
    if (name == NULL) return false;
    return topic_find(c, slice_of_text(name), (struct uuid){ { 0 } }, &target).code == 0 &&
           !is_staging_topic(target.topic_id) &&
           topic_settings_stored_config(c, target.topic_id).is_tiered;
}

struct admin_outcome topic_staging_check_growth(struct admin_call *c, const struct topic_row *topic,
                                                int32_t count)
{
    struct config_rows rows;
    struct topic_row target;
    if (!is_staging_topic(topic->topic_id)) return admin_fine();
    if (query_topic_configs(metadata_group_store(c->controller->metadata), c->arena,
                            topic->topic_id, &rows) != STATUS_OK)
        return admin_out_of_memory();
    const char *name = stored_value(&rows, STAGING_DELIVER_TO);
    if (name == NULL) name = "";
    if (topic_find(c, slice_of_text(name), (struct uuid){ { 0 } }, &target).code == 0 &&
        target.partitions == count)
        return admin_fine();
    return admin_fail(c, KAFKA_INVALID_PARTITIONS,
                      "A staging topic grows with its target. Add the partitions to '%s' instead.",
                      name);
}
