#include "broker/metadata/cluster_defaults.h"

#include "broker/metadata/cluster_impl.h"
#include "common/base/feature_level.h"
#include "common/config/file_retention.h"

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

static void apply_retention_in_force(struct cluster *c)
{
    for (size_t i = 0; i < c->configs.n; i++) {
        const struct topic_option *o = file_retention_option_of_row(c->configs.at[i].name);
        if (o != NULL)
            topic_config_apply(&c->defaults_of_files, slice_of_text(o->name),
                               slice_of_text(c->configs.at[i].value));
    }
    /* The stored value may be outdated: the files can change while the controllers are down, and
     * controllers before level 8 do not maintain it. It may then only lengthen the retention. */
    bool may_be_outdated = c->is_loading_cache || c->feature_level < FEATURE_LEVEL_8;
    for (enum file_retention i = 0; i < FILE_RETENTIONS; i++) {
        int64_t own = *file_retention_field(&c->defaults_local, i);
        int64_t *in_force = file_retention_field(&c->defaults_of_files, i);
        if (may_be_outdated && file_retention_is_longer(own, *in_force)) *in_force = own;
        if (c->version == 0) *in_force = -1;
    }
}

void cluster_defaults_update(struct cluster *c)
{
    c->defaults_of_files = c->defaults_local;
    apply_retention_in_force(c);
    c->defaults = c->defaults_of_files;
    for (size_t i = 0; i < topic_options_count(); i++) {
        const struct topic_option *o = topic_option(i);
        const char *value = cluster_topic_default_text(c, o);
        if (value != NULL)
            topic_config_apply(&c->defaults, slice_of_text(o->name), slice_of_text(value));
    }
}
