/* topic -- the configuration of one topic, by Kafka's names: what each means, which values it takes,
 * what is in force. Controllers check with it before anything is proposed, brokers act by it,
 * DescribeConfigs shows it. One table in topic.c.
 *
 * What cannot be honoured is refused with the reason; what a table row accepts does something.
 * effects none */
#ifndef FLOTILLA_CONFIG_TOPIC_H
#define FLOTILLA_CONFIG_TOPIC_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/slice.h"
#include "common/base/status.h"

struct topic_config {
    int64_t retention_ms;    /* -1 = for ever */
    int64_t retention_bytes; /* of one partition; -1 = no bound */
    int64_t segment_bytes;
    int64_t segment_ms;               /* age at which a log begins its next file */
    int64_t max_message_bytes;        /* of one record batch */
    int64_t timestamp_before_max_ms;  /* a record older than that is refused; INT64_MAX = never */
    int64_t timestamp_after_max_ms;   /* one further in the future is refused */
    int64_t min_insync_replicas;      /* at most the majority, which always has every record */
    int64_t min_compaction_lag_ms;    /* younger records stay, whatever replaced them */
    int64_t max_compaction_lag_ms;    /* older ones are compacted soon, however few they are */
    int64_t delete_retention_ms;      /* how long readers may still see a tombstone */
    double min_cleanable_dirty_ratio; /* of a log that was not compacted yet: from there on it is */
    bool is_log_append_time;          /* message.timestamp.type */
    bool is_deleted, is_compacted;    /* cleanup.policy */
};

enum topic_option_type { /* as DescribeConfigs numbers them */
                         TOPIC_OPTION_BOOLEAN = 1,
                         TOPIC_OPTION_STRING = 2,
                         TOPIC_OPTION_INT = 3,
                         TOPIC_OPTION_LONG = 5,
                         TOPIC_OPTION_DOUBLE = 6,
                         TOPIC_OPTION_LIST = 7,
};

struct topic_option {
    const char *name;
    enum topic_option_type type;
    const char *help;
    const char *broker_option; /* Kafka's option for the default of all topics; not all are ours */
};

/* Kafka's defaults. A broker puts its own configuration over them. */
struct topic_config topic_config_default(void);

/* OK: the value is in *c. INVALID: err says why, *c is unchanged. NOT_FOUND: no such option, or one
 * that means nothing here; err says which. replication bounds min.insync.replicas; 0 = not known. */
enum status topic_config_set(struct topic_config *c, struct slice name, struct slice value,
                             int32_t replication, struct err *err);

/* Words, between commas, that are added to or taken from a list; what it becomes is text, for
 * topic_config_set. False: it is no list. */
enum topic_list_change { TOPIC_LIST_ADD, TOPIC_LIST_TAKE };
bool topic_config_change_list(const struct topic_config *c, const struct topic_option *option,
                              enum topic_list_change change, struct slice words, char out[64]);

size_t topic_options_count(void);
const struct topic_option *topic_option(size_t i); /* by name, ascending */
/* The value in force as text. `name` is one of theirs. */
void topic_config_text(const struct topic_config *c, const char *name, char out[64]);

/* Kafka's rules for topic names: [a-zA-Z0-9._-]{1,249}, not "." nor "..". */
bool topic_name_is_valid(struct slice name);

#endif
