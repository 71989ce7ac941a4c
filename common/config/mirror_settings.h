/* Which settings of a source's topic carry over to its mirror topic. The controllers and the command
 * line decide with these pure functions. */
#ifndef FLOTILLA_CONFIG_MIRROR_SETTINGS_H
#define FLOTILLA_CONFIG_MIRROR_SETTINGS_H

#include "common/base/arena.h"
#include "common/config/topic.h"

/* An effective value, as the source's DescribeConfigs reports it. */
struct source_setting {
    struct slice name, value;
    bool is_default;   /* the source's built-in one: config source 5 */
    bool is_inherited; /* any default of the source, and not the topic's own setting */
    /* The default that an own setting hides, by the broker's name for it. Null if it is not known. */
    struct slice default_name, default_value;
};

/* `origin` is the config source of DescribeConfigs. A value of unknown origin is the topic's own. */
struct source_setting source_setting_of(struct slice name, struct slice value, int8_t origin);
/* Call it for each synonym, in the order of the response. */
void source_setting_add_synonym(struct source_setting *s, struct source_setting synonym);

struct mirror_setting {
    const struct topic_option *option;
    const char *value; /* in force; checked, and as it is stored */
    bool is_own;
    const char *inherited; /* the source's default; NULL if this cluster's will do */
};

enum { MIRROR_SETTINGS_SKIPPED_MAX = 32 };

/* Holds the source's remote.storage.enable as it was last copied, from feature level 8 on. A setting
 * that differs from it is the operator's. No client can set a setting of that name. */
#define COPIED_TIERING_ROW "_copied.tiering"

struct settings_source {
    bool is_flotilla;
    bool copies_schemas; /* without them, a validated topic would reject every record */
};

struct mirror_settings {
    struct mirror_setting *copied; /* what the mirror topic sets, in the order of topic_option */
    size_t copied_n;
    /* "name=value: why", for those that are left out or changed. Printable ASCII. */
    const char *skipped[MIRROR_SETTINGS_SKIPPED_MAX];
    size_t skipped_n;
    /* "true" or "false" if the topic of a Flotilla sets remote.storage.enable itself, or else NULL. */
    const char *tiering;
    bool
        is_untiered_by_cluster; /* a Flotilla's administrator has made false the default of this topic */
    bool copies_schemas;
    bool copies_min_insync; /* the source sets it; otherwise it is left to the operator */
};

/* A topic's own value is always copied, and a default if it differs from `local_defaults`. So are the
 * default cleanup policy, and defaults that a broker's own file can change. The results are in the
 * arena; returns false if that is full. */
bool mirror_settings_plan(const struct source_setting *source, size_t n,
                          const struct topic_config *local_defaults, struct settings_source from,
                          struct arena *a, struct mirror_settings *out);

/* Whether the source decides this setting of a mirror topic. The operator may change the others. */
bool mirror_setting_is_copied(const struct topic_option *option);
/* The same, but it includes schema validation and min.insync.replicas if the plan copies them. */
bool mirror_settings_decide(const struct mirror_settings *plan, const struct topic_option *option);

/* Retention is off while a topic is mirrored. Returns `config` with its limits widened by the delay
 * with which any cluster applies them. Records beyond the result are ones that the source keeps, and
 * that a promotion would delete. */
struct topic_config mirror_tolerated_retention(struct topic_config config,
                                               uint64_t log_start_offset);

#endif
