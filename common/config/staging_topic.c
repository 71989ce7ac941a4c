#include "common/config/staging_topic.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

/* Internal topics have the marks 1 and 2. */
static const uint8_t mark[] = { 0, 0, 0, 0, 0, 3 };

/* Every replica reads the headers of every record on its event loop, so the leader decompresses a
 * batch once, in a job. Delays count from the append time. */
static const char *const fixed_settings[][2] = {
    { "cleanup.policy", "delete" },
    { "compression.type", "uncompressed" },
    { "message.timestamp.type", "LogAppendTime" },
};

bool staging_number_parse(struct slice text, int64_t *out)
{
    enum { DIGITS_MAX = 18 };
    *out = 0;
    if (text.n == 0 || text.n > DIGITS_MAX) return false;
    for (size_t i = 0; i < text.n; i++) {
        if (text.at[i] < '0' || text.at[i] > '9') return false;
        *out = *out * 10 + (text.at[i] - '0');
    }
    return true;
}

bool staged_id_parse(struct slice text, int32_t *partition, uint64_t *offset)
{
    const uint8_t *dash = text.n > 0 ? memchr(text.at, '-', text.n) : NULL;
    if (dash == NULL) return false;
    size_t n = (size_t)(dash - text.at);
    int64_t first, second;
    if (!staging_number_parse(slice_of(text.at, n), &first) || first > INT32_MAX ||
        !staging_number_parse(slice_of(dash + 1, text.n - n - 1), &second))
        return false;
    *partition = (int32_t)first;
    *offset = (uint64_t)second;
    return true;
}

const char *staged_id_text(int32_t partition, uint64_t offset, char out[STAGED_ID_SIZE])
{
    snprintf(out, STAGED_ID_SIZE, "%" PRId32 "-%" PRIu64, partition, offset);
    return out;
}

bool is_staging_topic(struct uuid topic_id)
{
    return memcmp(topic_id.bytes, mark, sizeof mark) == 0;
}

struct uuid staging_topic_id(struct uuid id)
{
    memcpy(id.bytes, mark, sizeof mark);
    return id;
}

size_t topic_options_count_of(struct uuid topic_id)
{
    return is_staging_topic(topic_id) ? topic_options_count_with_staging() : topic_options_count();
}

struct staging_config staging_config_default(void)
{
    struct staging_config c = { .target = "" };
    for (size_t i = topic_options_count(); i < topic_options_count_with_staging(); i++)
        staging_config_apply(&c, topic_option(i)->name, topic_option(i)->preset);
    return c;
}

void staging_config_apply(struct staging_config *c, const char *name, const char *value)
{
    const struct topic_option *option = topic_option_find(slice_of_text(name));
    struct topic_value parsed;
    if (option == NULL ||
        topic_value_parse(option, slice_of_text(value), &parsed, NULL) != STATUS_OK)
        return;
    int64_t number = strtoll(parsed.text, NULL, 10);
    if (strcmp(name, STAGING_DELIVER_TO) == 0)
        slice_to_text(slice_of_text(parsed.text), c->target, sizeof c->target);
    else if (strcmp(name, STAGING_CHECK_TOPIC) == 0)
        slice_to_text(slice_of_text(parsed.text), c->check_topic, sizeof c->check_topic);
    else if (strcmp(name, STAGING_DELIVER_PAUSED) == 0)
        c->is_paused = strcmp(parsed.text, "true") == 0;
    else if (strcmp(name, STAGING_DELAY_MAX_MS) == 0)
        c->delay_max_ms = number;
    else if (strcmp(name, STAGING_CHECK_AFTER_MS) == 0)
        c->check_after_ms = number;
    else if (strcmp(name, STAGING_CHECK_INTERVAL_MAX_MS) == 0)
        c->check_interval_max_ms = number;
    else if (strcmp(name, STAGING_CHECK_MAX) == 0)
        c->check_max = number;
}

bool staging_topic_fixed_setting(size_t i, const char **name, const char **value)
{
    if (i >= sizeof fixed_settings / sizeof *fixed_settings) return false;
    *name = fixed_settings[i][0];
    *value = fixed_settings[i][1];
    return true;
}

void staging_topic_force_config(struct topic_config *config)
{
    const char *name, *value;
    for (size_t i = 0; staging_topic_fixed_setting(i, &name, &value); i++)
        topic_config_apply(config, slice_of_text(name), slice_of_text(value));
}
