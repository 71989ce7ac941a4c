/* Brings a restored backup up to date with the newer metadata that a broker has cached, or fills an
 * empty database with that metadata.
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
    bool lacks_schemas;     /* the registry has used ids that the tables do not know */
};

/* What a merge does with a table. A test fails for a table of the schema that has no row here, and
 * for one that is TABLE_FROM_IMAGE but does not get its rows back. */
enum table_merge {
    TABLE_FROM_IMAGE, /* brokers have its rows, and theirs replace those of the backup */
    TABLE_DERIVED,    /* the merge or the recovery after it computes the rows */
    TABLE_FROM_BACKUP /* brokers do not have it, and the cluster is correct with outdated rows */
};

struct merged_table {
    const char *name;
    enum table_merge merge;
};
extern const struct merged_table merged_tables[];
extern const size_t merged_tables_n;

/* One transaction. `image` is full and newer than the store, which is empty or of the same cluster.
 * DISK_FULL, UNSUPPORTED_VERSION, CORRUPT: nothing has changed. */
enum status merge_image(struct store *s, const struct cluster_image *image,
                        struct merge_summary *out, struct err *err);

/* For a backup without credentials: adds those of the image, whatever its version. */
enum status merge_credentials(struct store *s, const struct cluster_image *image, bool *are_merged,
                              struct err *err);
/* For a backup without access keys, once it has its users: adds the keys of the image. It adds none if
 * the image's tables are older than the backup's, which have `backup_version`,
 * because they may have deleted keys. */
enum status merge_access_keys(struct store *s, const struct cluster_image *image,
                              uint64_t backup_version, bool *are_merged, struct err *err);

#endif
