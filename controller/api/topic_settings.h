/* The settings of one topic, or the defaults of all topics, as a controller knows them: what is
 * stored for the topic, over what is stored for the cluster, over Kafka's defaults. Of the defaults in
 * the brokers' own configuration files, only the retention is known here.
 *
 * A struct topic_settings lives in the arena of one admin request. Changing it changes nothing in
 * the store; the caller proposes the entries that it gets back. */
#ifndef FLOTILLA_CONTROLLER_API_TOPIC_SETTINGS_H
#define FLOTILLA_CONTROLLER_API_TOPIC_SETTINGS_H

#include "common/config/topic_effective.h"
#include "controller/api/admin.h"
#include "controller/state/query.h"

/* The numbers are those of DescribeConfigs. */
enum setting_source {
    SETTING_SOURCE_TOPIC = 1,
    SETTING_SOURCE_CLUSTER = 3,
    SETTING_SOURCE_FILES = 4,
    SETTING_SOURCE_DEFAULT = 5
};

struct topic_settings {
    struct admin_call *call;
    /* Both have one element per topic_option, which is NULL where nothing is set. The
     * defaults that a copied topic has inherited replace those of the cluster. */
    const char **topic, **cluster;
    const char **files; /* likewise: the retention in force by the brokers' files; only reported */
    bool is_stored;     /* the topic exists */
    bool tiers_by_default;     /* FILE_TIERING_ROW */
    struct config_rows stored; /* its settings before this request */
};

/* Loads the cluster's defaults and `topic_rows`, which may be NULL. */
struct admin_outcome topic_settings_load(struct topic_settings *s, struct admin_call *c,
                                         const struct config_rows *topic_rows);
const char *topic_settings_value(const struct topic_settings *s, const struct topic_option *option,
                                 enum setting_source *source);
/* The same for a response, which reports the value that is in force for this topic. */
const char *topic_settings_effective(const struct topic_settings *s,
                                     const struct topic_option *option, struct topic_traits topic,
                                     enum setting_source *source);
/* Whether a description of all settings has this one. See topic_option_is_unlisted. */
bool topic_settings_is_listed(const struct topic_settings *s, const struct topic_option *option);
struct topic_config topic_settings_config(const struct topic_settings *s);
/* The same for a topic as it is stored. It takes nothing from the request's arena. */
struct topic_config topic_settings_stored_config(const struct admin_call *c, struct uuid topic_id);

/* Checks a value, including the feature level that it needs, and sets it for the topic or the
 * cluster. *stored is the text to propose. */
struct admin_outcome topic_settings_set(struct topic_settings *s, enum setting_source scope,
                                        const struct topic_option *option, struct slice value,
                                        struct slice *stored);
void topic_settings_unset(struct topic_settings *s, enum setting_source scope,
                          const struct topic_option *option);
/* Checks the settings against each other. */
struct admin_outcome topic_settings_check(const struct topic_settings *s);
/* The error for a name that is no topic setting. */
struct admin_outcome topic_settings_unknown(struct admin_call *c, struct slice name);

#endif
