/* The file <data>/image.log: the incremental images that a broker has applied since it wrote `image`,
 * encoded one after the other. It makes a change of users or ACLs durable without rewriting them all.
 *
 * A sealed head names the `image` that the log continues, and has the length and checksum of the
 * content. An append syncs its bytes before it rewrites the head. Bytes beyond the head's length are
 * therefore a torn write, and any mismatch below it is corruption.
 *
 * Part of struct image_file. All functions block, and one runs at a time. */
#ifndef FLOTILLA_BROKER_METADATA_IMAGE_LOG_H
#define FLOTILLA_BROKER_METADATA_IMAGE_LOG_H

#include "common/storage/durable.h"

struct image_log {
    struct env *env;
    char path[STORAGE_PATH_SIZE];
    uint32_t length_bytes; /* of the content */
    /* private */
    uint32_t image_crc, crc;
};

/* Reads the content that continues these bytes of `image`; it is empty if there is none. The caller
 * releases out->buf, which may be NULL. CORRUPT, UNSUPPORTED_VERSION or DENIED. */
enum status image_log_read(struct image_log *log, struct slice image, size_t bytes_max,
                           struct piece *out);
/* OK, DISK_FULL or DENIED. After a failure, only image_log_restart may follow. */
enum status image_log_append(struct image_log *log, struct slice bytes);
/* Empties the log, once `image` has been replaced by these bytes. */
void image_log_restart(struct image_log *log, struct slice image);

#endif
