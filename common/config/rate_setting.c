#include "common/config/rate_setting.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/config/quantity.h"

static const struct {
    const char *name, *help;
} rows[RATE_SETTINGS] = {
    [RATE_SETTING_FOLLOWER] = { "follower.replication.throttled.rate",
                                "Bytes per second that a broker receives for the new replicas in "
                                "a topic's follower.replication.throttled.replicas." },
    [RATE_SETTING_LEADER] = { "leader.replication.throttled.rate",
                              "Bytes per second that a broker sends to new replicas from the "
                              "leaders in a topic's leader.replication.throttled.replicas." },
    [RATE_SETTING_TRANSFER] = { "replica.transfer.rate",
                                "Bytes per second that a broker sends, and that it receives, to "
                                "fill new replicas of any topic." },
};

const char *rate_setting_name(enum rate_setting setting)
{
    return rows[setting].name;
}

const char *rate_setting_help(enum rate_setting setting)
{
    return rows[setting].help;
}

bool rate_setting_find(struct slice name, enum rate_setting *out)
{
    for (int i = 0; i < RATE_SETTINGS; i++) {
        if (!slice_equal_text(name, rows[i].name)) continue;
        *out = (enum rate_setting)i;
        return true;
    }
    return false;
}

const char *rate_setting_key(enum rate_setting setting, int32_t broker,
                             char out[RATE_SETTING_KEY_SIZE])
{
    if (broker == RATE_SETTING_ALL_BROKERS)
        snprintf(out, RATE_SETTING_KEY_SIZE, "%s", rows[setting].name);
    else
        snprintf(out, RATE_SETTING_KEY_SIZE, "%s@%d", rows[setting].name, (int)broker);
    return out;
}

int32_t rate_setting_split(const char *key, struct slice *name)
{
    *name = slice_of(key, strcspn(key, "@"));
    return key[name->n] == '@' ? (int32_t)strtol(key + name->n + 1, NULL, 10)
                               : RATE_SETTING_ALL_BROKERS;
}

bool rate_setting_parse(enum rate_setting setting, struct slice text, int64_t *out, struct err *err)
{
    const char *why = NULL;
    if (quantity_parse(QUANTITY_BYTES, text, out, &why) && *out > 0) return true;
    err_set(err,
            "Invalid value for %s: expected a positive number of bytes per second. To remove the "
            "limit, delete the setting.",
            rows[setting].name);
    return false;
}

uint64_t rate_setting_value(const char *stored)
{
    return stored != NULL ? strtoull(stored, NULL, 10) : 0;
}
