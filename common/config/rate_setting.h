/* The settings that limit the rate of replica transfers. They are the only ones that can be set for
 * a single broker at run time, as well as for all brokers.
 *
 * Both kinds are stored among the cluster's settings. A value for one broker has the key NAME@ID, as
 * in "replica.transfer.rate@3", and overrides the one without an id. All functions are pure. */
#ifndef FLOTILLA_CONFIG_RATE_SETTING_H
#define FLOTILLA_CONFIG_RATE_SETTING_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"
#include "common/base/slice.h"

enum rate_setting {
    RATE_SETTING_FOLLOWER, /* Kafka's: receiving, for the replicas that the topic lists */
    RATE_SETTING_LEADER,   /* Kafka's: sending, likewise */
    RATE_SETTING_TRANSFER, /* sending and receiving, for all topics */
    RATE_SETTINGS,
};

enum { RATE_SETTING_ALL_BROKERS = -1, RATE_SETTING_KEY_SIZE = 64 };

const char *rate_setting_name(enum rate_setting setting);
const char *rate_setting_help(enum rate_setting setting);
/* False if `name` is not one of them. */
bool rate_setting_find(struct slice name, enum rate_setting *out);
/* Returns `out`. */
const char *rate_setting_key(enum rate_setting setting, int32_t broker,
                             char out[RATE_SETTING_KEY_SIZE]);
/* Splits the key of any stored setting. Returns the broker, or RATE_SETTING_ALL_BROKERS. */
int32_t rate_setting_split(const char *key, struct slice *name);

/* Checks a new value, which is a number of bytes per second. */
bool rate_setting_parse(enum rate_setting setting, struct slice text, int64_t *out,
                        struct err *err);
/* A stored value in bytes per second. NULL gives 0, which means no limit. */
uint64_t rate_setting_value(const char *stored);

#endif
