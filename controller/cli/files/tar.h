/* Builds a gzip-compressed ustar archive in memory. Its files belong to root and have mode 0600. */
#ifndef FLOTILLA_CLI_TAR_H
#define FLOTILLA_CLI_TAR_H

#include "proto/wire.h"

struct tar {
    /* private */
    struct writer compressed;
    int64_t wall_ms;
    enum status status; /* the first failure */
};

void tar_init(struct tar *t, int64_t wall_ms);
/* `name` is shorter than 100 bytes. */
void tar_add(struct tar *t, const char *name, struct slice content);
/* Ends the archive's life. NULL if a file or the archive was too large. */
struct buf *tar_finish(struct tar *t);

#endif
