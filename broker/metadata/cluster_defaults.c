#include "broker/metadata/cluster_defaults.h"

#include <stdlib.h>

#include "broker/metadata/cluster_impl.h"
#include "common/base/feature_level.h"

const struct topic_config *cluster_file_defaults(const struct cluster *c)
{
    return &c->defaults_of_files;
}

/* For the whole cluster a default is set by the topic's name of it or by the broker's. */
const char *cluster_topic_default_text(const struct cluster *c, const struct topic_option *o)
{
    const char *value = NULL;
    for (size_t i = 0; i < c->configs.n; i++) {
        const char *name = c->configs.at[i].name;
        if (strcmp(name, o->name) == 0 ||
            (o->broker_option != NULL && strcmp(name, o->broker_option) == 0))
            value = c->configs.at[i].value;
    }
    return value;
}

int64_t cluster_option_in_force(const struct cluster *c, enum file_option which, int64_t stated)
{
    /* The stored value may be outdated: the files can change while the controllers are down, and
     * controllers before level 8 do not maintain it. It then applies only if it is the safer one. */
    bool may_be_outdated = c->is_loading_cache || c->feature_level < FEATURE_LEVEL_8;
    for (size_t i = 0; i < c->configs.n; i++) {
        if (strcmp(c->configs.at[i].name, file_option_row(which)) != 0) continue;
        int64_t stored = strtoll(c->configs.at[i].value, NULL, 10);
        return may_be_outdated && file_option_is_safer(which, stated, stored) ? stated : stored;
    }
    return stated;
}

const char *cluster_topic_preset(const struct cluster *c, const struct topic_option *o)
{
    for (size_t i = 0; strcmp(o->name, TOPIC_TIERING) == 0 && i < c->configs.n; i++)
        if (strcmp(c->configs.at[i].name, FILE_TIERING_ROW) == 0) return c->configs.at[i].value;
    return o->preset;
}

static void apply_retention(const struct cluster *c, enum file_option which, int64_t *limit)
{
    *limit = c->version == 0 ? -1 : cluster_option_in_force(c, which, *limit);
}

void cluster_defaults_update(struct cluster *c)
{
    c->defaults_of_files = c->defaults_local;
    apply_retention(c, FILE_RETENTION_MS, &c->defaults_of_files.retention_ms);
    apply_retention(c, FILE_RETENTION_BYTES, &c->defaults_of_files.retention_bytes);
    const struct topic_option *tiering = topic_option_find(slice_of_text(TOPIC_TIERING));
    c->defaults_of_files.is_tiered = strcmp(cluster_topic_preset(c, tiering), "true") == 0;
    c->defaults = c->defaults_of_files;
    for (size_t i = 0; i < c->configs.n; i++)
        c->defaults.is_retention_paused |= strcmp(c->configs.at[i].name, RETENTION_PAUSED_ROW) == 0;
    for (size_t i = 0; i < topic_options_count(); i++) {
        const struct topic_option *o = topic_option(i);
        const char *value = cluster_topic_default_text(c, o);
        if (value != NULL)
            topic_config_apply(&c->defaults, slice_of_text(o->name), slice_of_text(value));
    }
}
