/* The keys of the backups in the bucket. Those outside the history are overwritten by the next backup. */
#ifndef FLOTILLA_COMMON_REMOTE_BACKUP_KEYS_H
#define FLOTILLA_COMMON_REMOTE_BACKUP_KEYS_H

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/remote/bucket.h"

#define BACKUP_METADATA_KEY "backup/metadata"
#define BACKUP_OFFSETS_PREFIX "backup/offsets-"
#define BACKUP_HISTORY_PREFIX "backup/history/metadata-" /* feature level 4 */

#define BACKUP_IS_MISSING                                                                          \
    "there is no such object. Check that remote.bucket and remote.prefix are those of the lost cluster"

/* Of one partition of __consumer_offsets. Returns `out`. */
static inline const char *backup_offsets_key(int32_t partition, char out[BUCKET_KEY_SIZE])
{
    snprintf(out, BUCKET_KEY_SIZE, BACKUP_OFFSETS_PREFIX "%d", (int)partition);
    return out;
}

/* Of the copy of a metadata backup. A listing has the oldest first. Returns `out`. */
static inline const char *backup_history_key(int64_t created_ms, char out[BUCKET_KEY_SIZE])
{
    snprintf(out, BUCKET_KEY_SIZE, BACKUP_HISTORY_PREFIX "%016" PRId64, created_ms);
    return out;
}

/* False unless the key is exactly what backup_history_key writes. */
static inline bool backup_history_parse(const char *key, int64_t *created_ms)
{
    char again[BUCKET_KEY_SIZE];
    if (strncmp(key, BACKUP_HISTORY_PREFIX, strlen(BACKUP_HISTORY_PREFIX)) != 0) return false;
    *created_ms = strtoll(key + strlen(BACKUP_HISTORY_PREFIX), NULL, 10);
    return *created_ms >= 0 && strcmp(key, backup_history_key(*created_ms, again)) == 0;
}

#endif
