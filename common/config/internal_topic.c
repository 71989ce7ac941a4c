#include "common/config/internal_topic.h"

enum { MARK_BYTES = 6, SETTINGS = 4 };

static const struct row {
    const char *name;
    uint8_t mark[MARK_BYTES];
    const char *settings[SETTINGS][2];
} rows[] = {
    [INTERNAL_TOPIC_NONE] = { 0 },
    [INTERNAL_TOPIC_CONSUMER_OFFSETS] = { .name = CONSUMER_OFFSETS_TOPIC,
                                          .mark = { 0, 0, 0, 0, 0, 1 },
                                          .settings = { { "cleanup.policy", "compact" },
                                                        { "compression.type", "producer" },
                                                        { "segment.bytes", "104857600" },
                                                        /* a consumer group's members are one batch */
                                                        { "max.message.bytes", "16777216" } } },
    [INTERNAL_TOPIC_TRANSACTION_STATE] = { .name = TRANSACTION_STATE_TOPIC,
                                           .mark = { 0, 0, 0, 0, 0, 2 },
                                           .settings = { { "cleanup.policy", "compact" },
                                                         { "compression.type", "producer" },
                                                         { "segment.bytes", "104857600" },
                                                         /* one record lists all partitions */
                                                         { "max.message.bytes", "16777216" } } },
};

enum { ROWS = sizeof rows / sizeof *rows };

const char *internal_topic_name(enum internal_topic topic)
{
    return rows[topic].name;
}

enum internal_topic internal_topic_named(struct slice name)
{
    for (size_t i = 1; i < ROWS; i++)
        if (slice_equal_text(name, rows[i].name)) return (enum internal_topic)i;
    return INTERNAL_TOPIC_NONE;
}

enum internal_topic internal_topic_of(struct uuid topic_id)
{
    for (size_t i = 1; i < ROWS; i++)
        if (memcmp(topic_id.bytes, rows[i].mark, MARK_BYTES) == 0) return (enum internal_topic)i;
    return INTERNAL_TOPIC_NONE;
}

struct uuid internal_topic_id(struct slice name, struct uuid id)
{
    enum internal_topic topic = internal_topic_named(name);
    if (topic != INTERNAL_TOPIC_NONE) memcpy(id.bytes, rows[topic].mark, MARK_BYTES);
    return id;
}

bool internal_topic_setting(enum internal_topic topic, size_t i, const char **name,
                            const char **value)
{
    if (i >= SETTINGS || rows[topic].settings[i][0] == NULL) return false;
    *name = rows[topic].settings[i][0];
    *value = rows[topic].settings[i][1];
    return true;
}
