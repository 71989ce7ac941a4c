/* The keys of the backups in the bucket. Each is overwritten by the next backup. */
#ifndef FLOTILLA_COMMON_REMOTE_BACKUP_KEYS_H
#define FLOTILLA_COMMON_REMOTE_BACKUP_KEYS_H

#include <stdio.h>

#include "common/remote/bucket.h"

#define BACKUP_METADATA_KEY "backup/metadata"
#define BACKUP_OFFSETS_PREFIX "backup/offsets-"

#define BACKUP_IS_MISSING                                                                          \
    "there is no such object. Check that remote.bucket and remote.prefix are those of the lost cluster"

/* Of one partition of __consumer_offsets. Returns `out`. */
static inline const char *backup_offsets_key(int32_t partition, char out[BUCKET_KEY_SIZE])
{
    snprintf(out, BUCKET_KEY_SIZE, BACKUP_OFFSETS_PREFIX "%d", (int)partition);
    return out;
}

#endif
