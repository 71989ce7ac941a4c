/* Which settings of a source's topic carry over to its mirror topic. The controllers and the command
 * line decide with these pure functions. */
#ifndef FLOTILLA_CONFIG_MIRROR_SETTINGS_H
#define FLOTILLA_CONFIG_MIRROR_SETTINGS_H

#include "common/base/arena.h"
#include "common/config/topic.h"

/* An effective value, as the source's DescribeConfigs reports it. */
struct source_setting {
    struct slice name, value;
    bool is_default; /* the source's built-in one: config source 5 */
};

struct mirror_setting {
    const struct topic_option *option;
    const char *value; /* checked, and as it is stored */
};

enum { MIRROR_SETTINGS_SKIPPED_MAX = 32 };

struct mirror_settings {
    struct mirror_setting *copied; /* what the mirror topic sets, in the order of topic_option */
    size_t copied_n;
    /* "name=value: why", for those that are left out or changed. Printable ASCII. */
    const char *skipped[MIRROR_SETTINGS_SKIPPED_MAX];
    size_t skipped_n;
    bool copies_schemas; /* without them, a validated topic would reject every record */
};

/* A value is copied if it differs from `local_defaults`. The cleanup policy, and settings whose
 * default a broker's own file can change, are always copied. The results are in the arena; returns
 * false if that is full. */
bool mirror_settings_plan(const struct source_setting *source, size_t n,
                          const struct topic_config *local_defaults, bool copies_schemas,
                          struct arena *a, struct mirror_settings *out);

/* Whether the source decides this setting of a mirror topic. The operator may change the others. */
bool mirror_setting_is_copied(const struct topic_option *option);
/* The same, but it includes schema validation if the mirror copies schemas. */
bool mirror_settings_decide(const struct mirror_settings *plan, const struct topic_option *option);

#endif
