/* Group settings, under Kafka's names: which exist, which values they take, and what is in force.
 *
 * Controllers check a value with group_value_parse before they store it. Brokers turn the stored
 * values into a struct group_config with group_config_apply. One table in group.c describes every
 * setting. Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_CONFIG_GROUP_H
#define FLOTILLA_CONFIG_GROUP_H

#include "common/base/limits.h"
#include "common/config/topic.h"

/* Where a share group starts in a partition that it has not read before. */
enum share_offset_reset {
    SHARE_RESET_LATEST,
    SHARE_RESET_EARLIEST,
    SHARE_RESET_BY_DURATION, /* at the first record that is at most offset_reset_duration_ms old */
};

/* The settings of a streams group (KIP-1071). */
struct streams_config {
    int64_t session_timeout_ms, heartbeat_interval_ms; /* 0: not set */
    int64_t initial_delay_ms, assignment_interval_ms, task_offset_interval_ms;
    int64_t standbys, warmups, acceptable_lag;
    char tags[LIMIT_TOPIC_NAME + 1]; /* see streams_config_tags */
};
enum { STREAMS_SESSION_TIMEOUT_MS = 45000, STREAMS_HEARTBEAT_INTERVAL_MS = 5000 };
#define STREAMS_ASSIGNOR "sticky"
#define GROUP_LAG_LIMIT "flotilla.lag.limit.ms"
/* The delivery limit of a group that has a dead-letter topic and sets no limit. */
enum { GROUP_DEAD_LETTER_ATTEMPTS = 5 };

/* Splits streams.rack.aware.assignment.tags into its names, and returns their number. */
size_t streams_config_tags(const struct streams_config *c, struct slice out[LIMIT_STREAMS_TAGS]);

struct group_config {
    int64_t lag_limit_ms; /* 0: not set. -1: none. See group_lag_limit_ms. */
    struct streams_config streams;
    /* Of a consumer protocol group (KIP-848). 0: the broker's own setting applies. */
    int64_t consumer_session_timeout_ms, consumer_heartbeat_interval_ms;
    /* The rest is of a share group. */
    int64_t session_timeout_ms;
    int64_t heartbeat_interval_ms;
    int64_t record_lock_duration_ms;
    int64_t delivery_count_limit; /* -1: none */
    int64_t max_record_locks;     /* acquired records of the group in one partition */
    int64_t retry_backoff_ms, retry_backoff_max_ms;
    double retry_backoff_multiplier;
    enum share_offset_reset offset_reset;
    int64_t offset_reset_duration_ms;
    bool is_read_committed;
    bool is_renew_enabled;
    bool has_durable_locks;
    bool is_delivery_limit_set, is_lock_duration_set, is_lock_limit_set;
    bool counts_delivery_on_close;
    bool is_ordered_by_key;
    bool copies_dead_letters; /* with the key, value and headers of the original */
    char dead_letter_topic[LIMIT_TOPIC_NAME + 1]; /* "": none */
    bool is_offset_reset_set, is_backoff_set, is_count_on_close_set;
};

struct group_option {
    const char *name;
    enum topic_option_type type;
    const char *preset;        /* the default */
    const char *broker_option; /* Kafka's name for the default of all groups; NULL if it has none */
    const char *help;
    int64_t min, max; /* of INT */
};

/* The settings of "gateway-*" apply to the groups whose ids begin with "gateway-". */
static inline bool group_id_is_prefix(struct slice id)
{
    return id.n > 0 && id.at[id.n - 1] == '*';
}

size_t group_options_count(void);
/* In ascending order of name. */
const struct group_option *group_option(size_t i);
/* NULL if there is no such setting. */
const struct group_option *group_option_find(struct slice name);

/* Gives the value as it is stored and reported. Returns INVALID with the reason in `err`. */
enum status group_value_parse(const struct group_option *option, struct slice input,
                              struct topic_value *out, struct err *err);

struct group_config group_config_default(void);
/* Applies a stored value. A name or value that this build does not know changes nothing. */
void group_config_apply(struct group_config *c, struct slice name, struct slice value);
/* Checks the settings against each other. Returns INVALID with the reason in `err`. */
enum status group_config_check(const struct group_config *c, struct err *err);
/* How long a record waits after its delivery number `attempt`, counted from 1, has failed. */
int64_t group_config_backoff_ms(const struct group_config *c, int32_t attempt);
/* How long a record of the topic may wait for the group. -1 means no limit, also as the default. */
int64_t group_lag_limit_ms(const struct group_config *c, int64_t default_ms,
                           const struct topic_config *topic);

#endif
