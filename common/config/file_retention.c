#include "common/config/file_retention.h"

#include <string.h>

static const struct {
    const char *option, *row;
    size_t position;
} rows[FILE_RETENTIONS] = {
    [FILE_RETENTION_MS] = { "retention.ms", "_files.log.retention.ms",
                            offsetof(struct topic_config, retention_ms) },
    [FILE_RETENTION_BYTES] = { "retention.bytes", "_files.log.retention.bytes",
                               offsetof(struct topic_config, retention_bytes) },
};

const struct topic_option *file_retention_option(enum file_retention which)
{
    return topic_option_find(slice_of_text(rows[which].option));
}

const char *file_retention_row(enum file_retention which)
{
    return rows[which].row;
}

const struct topic_option *file_retention_option_of_row(const char *name)
{
    for (enum file_retention i = 0; i < FILE_RETENTIONS; i++)
        if (strcmp(name, rows[i].row) == 0) return file_retention_option(i);
    return NULL;
}

int64_t *file_retention_field(struct topic_config *config, enum file_retention which)
{
    return (int64_t *)((char *)config + rows[which].position);
}

bool file_retention_is_longer(int64_t a, int64_t b)
{
    return b >= 0 && (a < 0 || a > b);
}
