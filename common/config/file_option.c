#include "common/config/file_option.h"

#include <string.h>

#include "common/config/config.h"

#define ROW_PREFIX "_files."

static const char *const rows[FILE_OPTIONS] = {
    [FILE_RETENTION_MS] = ROW_PREFIX "log.retention.ms",
    [FILE_RETENTION_BYTES] = ROW_PREFIX "log.retention.bytes",
    [FILE_OFFSETS_RETENTION_MINUTES] = ROW_PREFIX "offsets.retention.minutes",
    [FILE_REPLICATION] = ROW_PREFIX "default.replication.factor",
    [FILE_OFFSETS_REPLICATION] = ROW_PREFIX "offsets.topic.replication.factor",
    [FILE_TRANSACTION_REPLICATION] = ROW_PREFIX "transaction.state.log.replication.factor",
};

const char *file_option_name(enum file_option which)
{
    return rows[which] + strlen(ROW_PREFIX);
}

const char *file_option_row(enum file_option which)
{
    return rows[which];
}

bool file_option_is_row(const char *name)
{
    return strncmp(name, ROW_PREFIX, strlen(ROW_PREFIX)) == 0;
}

const struct topic_option *file_option_topic_option_of_row(const char *name)
{
    if (!file_option_is_row(name)) return NULL;
    return topic_option_of_broker(slice_of_text(name + strlen(ROW_PREFIX)));
}

int64_t file_option_stated(const struct config_broker *config, enum file_option which)
{
    const int64_t values[FILE_OPTIONS] = {
        [FILE_RETENTION_MS] = config->retention_ms,
        [FILE_RETENTION_BYTES] = config->retention_bytes,
        [FILE_OFFSETS_RETENTION_MINUTES] = config->offsets_retention_minutes,
        [FILE_REPLICATION] = config->default_replication,
        [FILE_OFFSETS_REPLICATION] = config->offsets_replication,
        [FILE_TRANSACTION_REPLICATION] = config->transaction_replication,
    };
    return values[which];
}

/* As a retention, -1 is no limit. As a replication factor it means up to three, so it ranks between
 * two and three. */
bool file_option_is_safer(enum file_option which, int64_t a, int64_t b)
{
    bool is_replication = which == FILE_REPLICATION || which == FILE_OFFSETS_REPLICATION ||
                          which == FILE_TRANSACTION_REPLICATION;
    if (a < 0) return b >= 0 && (!is_replication || b < 3);
    if (b < 0) return is_replication && a >= 3;
    return a > b;
}

void file_option_insert(enum file_option which, int64_t values[], size_t n, int64_t value)
{
    for (; n > 0 && file_option_is_safer(which, value, values[n - 1]); n--)
        values[n] = values[n - 1];
    values[n] = value;
}
