/* Brings a restored backup up to date with the newer metadata that a broker has cached.
 *
 * Without this, a restore would undo every change since the backup: new topics would vanish, moved
 * replicas would count as lost, a shorter retention would return and delete records, and deleted
 * users could log in again. It runs before the database is part of any Raft group. */
#ifndef FLOTILLA_CONTROLLER_STATE_MERGE_IMAGE_H
#define FLOTILLA_CONTROLLER_STATE_MERGE_IMAGE_H

#include "controller/state/store.h"
#include "proto/gen/cluster_image.h"

struct merge_summary {
    uint32_t topics_adopted, topics_deleted, operations_cancelled;
    bool lacks_credentials; /* the broker withheld them, so the users are those of the backup */
};

/* One transaction. `image` is full, of the same cluster, and newer than the store's version.
 * DISK_FULL, UNSUPPORTED_VERSION, CORRUPT: nothing has changed. */
enum status merge_image(struct store *s, const struct cluster_image *image,
                        struct merge_summary *out, struct err *err);

#endif
