#include "controller/api/topic_settings.h"

#include "common/base/feature_level.h"
#include "common/config/file_option.h"
#include "common/config/long_setting.h"
#include "common/config/staging_topic.h"
#include "controller/api/topic_staging.h"
#include "controller/api/topic_tags.h"

static size_t index_of(const struct topic_option *option)
{
    size_t i = 0;
    while (topic_option(i) != option) i++;
    return i;
}

static const char **slot_of(const struct topic_settings *s, enum setting_source scope,
                            const struct topic_option *option)
{
    return &(scope == SETTING_SOURCE_TOPIC ? s->topic : s->cluster)[index_of(option)];
}

struct admin_outcome topic_settings_load(struct topic_settings *s, struct admin_call *c,
                                         const struct config_rows *topic_rows)
{
    struct config_rows cluster_rows;
    *s = (struct topic_settings){
        .call = c,
        .topic = arena_array(c->arena, topic_options_count_with_staging(), sizeof *s->topic),
        .cluster = arena_array(c->arena, topic_options_count_with_staging(), sizeof *s->cluster),
        .files = arena_array(c->arena, topic_options_count_with_staging(), sizeof *s->files),
    };
    s->is_stored = topic_rows != NULL;
    if (s->is_stored) s->stored = *topic_rows;
    if (s->topic == NULL || s->cluster == NULL || s->files == NULL ||
        query_cluster_configs(metadata_group_store(c->controller->metadata), c->arena,
                              &cluster_rows) != STATUS_OK)
        return admin_out_of_memory();
    for (size_t i = 0; i < cluster_rows.n; i++) {
        const struct config_row *row = &cluster_rows.at[i];
        const struct topic_option *option = topic_option_of_broker(slice_of_text(row->name));
        if (option != NULL) *slot_of(s, SETTING_SOURCE_CLUSTER, option) = row->value;
        if (strcmp(row->name, FILE_TIERING_ROW) == 0)
            s->tiers_by_default = strcmp(row->value, "true") == 0;
        option = file_option_topic_option_of_row(row->name);
        if (option != NULL && strcmp(row->value, option->preset) != 0)
            s->files[index_of(option)] = row->value;
    }
    for (size_t i = 0; topic_rows != NULL && i < topic_rows->n; i++) {
        const struct config_row *row = &topic_rows->at[i];
        const struct topic_option *option = topic_option_find(slice_of_text(row->name));
        if (option != NULL) *slot_of(s, SETTING_SOURCE_TOPIC, option) = row->value;
        option = topic_option_of_inherited(slice_of_text(row->name));
        if (option != NULL) *slot_of(s, SETTING_SOURCE_CLUSTER, option) = row->value;
    }
    return admin_fine();
}

const char *topic_settings_value(const struct topic_settings *s, const struct topic_option *option,
                                 enum setting_source *source)
{
    size_t i = index_of(option);
    if (s->topic[i] != NULL) {
        *source = SETTING_SOURCE_TOPIC;
        return s->topic[i];
    }
    *source = s->cluster[i] != NULL ? SETTING_SOURCE_CLUSTER : SETTING_SOURCE_DEFAULT;
    if (s->cluster[i] != NULL) return s->cluster[i];
    return s->tiers_by_default && strcmp(option->name, TOPIC_TIERING) == 0 ? "true"
                                                                           : option->preset;
}

const char *topic_settings_effective(const struct topic_settings *s,
                                     const struct topic_option *option, struct topic_traits topic,
                                     enum setting_source *source)
{
    struct topic_value effective;
    const char *value = topic_settings_value(s, option, source);
    if (*source == SETTING_SOURCE_DEFAULT && s->files[index_of(option)] != NULL) {
        *source = SETTING_SOURCE_FILES;
        return s->files[index_of(option)];
    }
    if (*source == SETTING_SOURCE_TOPIC || !topic_effective_value(option, value, topic, &effective))
        return value;
    *source = SETTING_SOURCE_DEFAULT;
    return arena_text(s->call->arena, slice_of_text(effective.text));
}

bool topic_settings_is_listed(const struct topic_settings *s, const struct topic_option *option)
{
    return !topic_option_is_unlisted(option) || s->topic[index_of(option)] != NULL;
}

struct topic_config topic_settings_config(const struct topic_settings *s)
{
    struct topic_config config = topic_config_default();
    config.is_tiered = s->tiers_by_default;
    for (size_t i = 0; i < topic_options_count(); i++) {
        const char *value = s->topic[i] != NULL ? s->topic[i] : s->cluster[i];
        if (value != NULL)
            topic_config_apply(&config, slice_of_text(topic_option(i)->name), slice_of_text(value));
    }
    return config;
}

struct topic_config topic_settings_stored_config(const struct admin_call *c, struct uuid topic_id)
{
    struct arena arena;
    struct admin_call scratch = { .controller = c->controller, .arena = &arena };
    struct config_rows rows;
    struct topic_settings s;
    arena_init(&arena, SIZE_MAX); /* in proportion to the stored settings */
    bool fits = query_topic_configs(metadata_group_store(c->controller->metadata), &arena, topic_id,
                                    &rows) == STATUS_OK &&
                topic_settings_load(&s, &scratch, &rows).code == 0;
    ASSERT(fits);
    struct topic_config config = topic_settings_config(&s);
    arena_close(&arena);
    return config;
}

struct admin_outcome topic_settings_set(struct topic_settings *s, enum setting_source scope,
                                        const struct topic_option *option, struct slice value,
                                        struct slice *stored)
{
    struct admin_call *c = s->call;
    struct topic_value parsed = { "" };
    struct err err = { { 0 } }, feature = { { 0 } };
    bool is_long = topic_option_is_long(option);
    if (!is_long && topic_value_parse(option, value, &parsed, &err) != STATUS_OK)
        return admin_fail(c, KAFKA_INVALID_CONFIG, "%s", err.text);
    err_set(&feature, "%s%s%.64s", option->name, is_long ? "" : "=", parsed.text);
    if (feature_level_require(store_feature_level(metadata_group_store(c->controller->metadata)),
                              topic_value_feature_level(option, parsed.text), feature.text,
                              &err) != STATUS_OK)
        return admin_fail(c, KAFKA_INVALID_CONFIG, "%s", err.text);
    if (is_long) return topic_tags_set(c, option, slot_of(s, scope, option), value, stored);
    if (topic_option_is_validation(option) && strcmp(parsed.text, "true") == 0 &&
        c->controller->config->schema_registry.url[0] != '\0')
        return admin_fail(
            c, KAFKA_INVALID_CONFIG,
            "%s needs the built-in schema registry, but schema_registry.url names an outside one.",
            option->name);
    const char *before = *slot_of(s, scope, option);
    if (strcmp(option->name, STAGING_CHECK_TOPIC) == 0 &&
        (before == NULL || strcmp(before, parsed.text) != 0)) {
        struct admin_outcome o = topic_staging_check_topic(c, slice_of_text(parsed.text));
        if (o.code != 0) return o;
    }
    const char *text = arena_text(c->arena, slice_of_text(parsed.text));
    if (text == NULL) return admin_out_of_memory();
    *slot_of(s, scope, option) = text;
    *stored = slice_of_text(text);
    return admin_fine();
}

void topic_settings_unset(struct topic_settings *s, enum setting_source scope,
                          const struct topic_option *option)
{
    *slot_of(s, scope, option) = NULL;
}

/* A setting of the topic that has no effect, because its synonym has another value; or NULL. */
static const struct topic_option *find_overridden(const struct topic_settings *s,
                                                  const struct topic_config *config)
{
    for (size_t i = 0; i < topic_options_count(); i++) {
        const struct topic_option *option = topic_option(i);
        if (s->topic[i] == NULL || topic_option_synonym(option) == NULL) continue;
        struct topic_config alone = topic_config_default();
        struct topic_value wanted, effective;
        topic_config_apply(&alone, slice_of_text(option->name), slice_of_text(s->topic[i]));
        topic_config_text(&alone, option, &wanted);
        topic_config_text(config, option, &effective);
        if (strcmp(wanted.text, effective.text) != 0) return option;
    }
    return NULL;
}

struct admin_outcome topic_settings_check(const struct topic_settings *s)
{
    struct topic_config config = topic_settings_config(s);
    struct err err = { { 0 } };
    const struct topic_option *overridden = find_overridden(s, &config);
    if (overridden != NULL)
        return admin_fail(
            s->call, KAFKA_INVALID_CONFIG,
            "%s and %s are one setting, but would have different values. Delete one of them.",
            overridden->name, topic_option_synonym(overridden)->name);
    if (topic_config_check(&config, &err) == STATUS_OK) return topic_staging_check_settings(s);
    return admin_fail(s->call, KAFKA_INVALID_CONFIG, "%s", err.text);
}

struct admin_outcome topic_settings_unknown(struct admin_call *c, struct slice name)
{
    /* Setting names have the same alphabet as topic names, so such a name is safe to quote. */
    if (!topic_name_is_valid(name))
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "Unknown topic config name: it is empty, too long, or has characters "
                          "other than letters, digits, '.', '_' and '-'.");
    return admin_fail(c, KAFKA_INVALID_CONFIG, "Unknown topic config name: %.*s", (int)name.n,
                      (const char *)name.at);
}
