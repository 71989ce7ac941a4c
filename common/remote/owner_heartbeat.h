/* The object by which the owner of a prefix shows that it still runs. Its content changes at every
 * interval, so a reader needs no clock but its own. Feature level 4. */
#ifndef FLOTILLA_REMOTE_OWNER_HEARTBEAT_H
#define FLOTILLA_REMOTE_OWNER_HEARTBEAT_H

#include "common/remote/bucket.h"
#include "proto/gen/owner_heartbeat.h"

#define OWNER_HEARTBEAT_KEY "owner/heartbeat"

enum {
    OWNER_HEARTBEAT_MIN_MS = 1000, /* some stores allow one write a second to a key */
    OWNER_HEARTBEAT_MAX_MS = 15000,
};

void owner_heartbeat_get(struct bucket *b, struct bucket_request *request);
/* False if the object is corrupt. */
bool owner_heartbeat_parse(const struct buf *body, struct owner_heartbeat *out);

#endif
