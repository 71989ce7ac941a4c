/* Staging topics hold delayed and half messages until the broker delivers them to another topic.
 * This module says how one is recognized, and what its settings mean.
 *
 * A replica must read every batch of a staging topic, and often starts before its topic is named, so
 * the topic id carries a mark. Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_CONFIG_STAGING_TOPIC_H
#define FLOTILLA_CONFIG_STAGING_TOPIC_H

#include "common/base/limits.h"
#include "common/base/uuid.h"
#include "common/config/topic.h"

#define STAGING_DELIVER_TO "flotilla.deliver.to"
#define STAGING_DELIVER_PAUSED "flotilla.deliver.paused"
#define STAGING_DELAY_MAX_MS "flotilla.delay.max.ms"
#define STAGING_CHECK_TOPIC "flotilla.check.topic"
#define STAGING_CHECK_AFTER_MS "flotilla.check.after.ms"
#define STAGING_CHECK_INTERVAL_MAX_MS "flotilla.check.interval.max.ms"
#define STAGING_CHECK_MAX "flotilla.check.max"
/* No setting. DescribeConfigs returns it on request if the log records deliveries, as a mirror needs. */
#define STAGING_HAS_RECEIPTS "flotilla.deliver.receipts"

/* The ceiling of every duration above: 100 years, so that no sum of times overflows. */
#define STAGING_TIME_MAX_MS (INT64_C(36500) * 24 * 3600 * 1000)
/* Offsets in one StagedMessages request, and messages in its response. */
enum { STAGED_QUERY_MAX = 10000 };

/* Record headers. The first five are the producer's, and the broker adds the others. */
#define HEADER_DELAY_MS "flotilla-delay-ms"
#define HEADER_DELIVER_AT "flotilla-deliver-at"
#define HEADER_HALF "flotilla-half"
#define HEADER_COMMIT "flotilla-commit"
#define HEADER_CANCEL "flotilla-cancel"
#define HEADER_ID "flotilla-id"
#define HEADER_CHECK_COUNT "flotilla-check-count"
#define HEADER_OUTCOME "flotilla-outcome"

/* A header's number: 1 to 18 decimal digits and nothing else. */
bool staging_number_parse(struct slice text, int64_t *out);

/* The id of a staged message is PARTITION-OFFSET. */
enum { STAGED_ID_SIZE = 40 };
bool staged_id_parse(struct slice text, int32_t *partition, uint64_t *offset);
const char *staged_id_text(int32_t partition, uint64_t offset, char out[STAGED_ID_SIZE]);

bool is_staging_topic(struct uuid topic_id);
/* The given id with the mark of a staging topic. */
struct uuid staging_topic_id(struct uuid id);
/* How many of the settings in topic_option this topic has. */
size_t topic_options_count_of(struct uuid topic_id);

struct staging_config {
    char target[LIMIT_TOPIC_NAME + 1];
    char check_topic[LIMIT_TOPIC_NAME + 1]; /* "": none */
    int64_t delay_max_ms;
    int64_t check_after_ms, check_interval_max_ms, check_max;
    bool is_paused;
};

struct staging_config staging_config_default(void);
/* Applies a stored setting. Other names and invalid values change nothing. */
void staging_config_apply(struct staging_config *c, const char *name, const char *value);

/* The i-th of Kafka's settings whose value is fixed in a staging topic; false behind the last. */
bool staging_topic_fixed_setting(size_t i, const char **name, const char **value);
void staging_topic_force_config(struct topic_config *config);

#endif
