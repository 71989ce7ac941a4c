/* The names that Apache Kafka uses for settings that Flotilla names differently or does not have.
 *
 * An alias has the same meaning as an option, so it is accepted. For other well-known names there
 * is advice, which the error for an unknown key includes. The tables are constant. */
#ifndef FLOTILLA_CONFIG_KAFKA_NAMES_H
#define FLOTILLA_CONFIG_KAFKA_NAMES_H

#include <stddef.h>

#include "common/config/config.h"

struct config_alias {
    const char *key;
    const char *option_key;
    const char *unit; /* of a number that is written without one; NULL if it is not a duration */
};

/* Within one source, an option wins over its aliases and an earlier row over a later one. That is
 * Kafka's order for log.retention.ms, log.retention.minutes and log.retention.hours. */
extern const struct config_alias config_aliases[];
extern const size_t config_aliases_count;

/* NULL unless `key` is an alias of an option that `program` has. */
const struct config_alias *config_alias_find(enum config_program program, const char *key);

/* Whether `value` is a plain number, which is in the alias's unit. */
bool config_alias_adds_unit(const struct config_alias *alias, struct slice value);

/* Whether an option's key is also Kafka's name for it. Those are the keys with a dot, outside
 * Flotilla's own sections such as `tls`. DescribeConfigs reports their values to clients. */
bool config_is_kafka_name(const char *option_key);

struct config_kafka_advice {
    const char *replacement; /* the key to use instead, or NULL */
    const char *text;        /* why there is no such key, or a remark on it; may be NULL */
    bool is_essential;       /* it decides where or how long records stay, or who reaches them */
};

/* False if `key` is not a known Kafka setting. */
bool config_kafka_advice(enum config_program program, const char *key,
                         struct config_kafka_advice *out);

#endif
