/* The mirrors in a broker's metadata. proto/schema/mirror_tables.schema defines their fields.
 *
 * A topic and its `mirror` field arrive in one image and are stored in one file, so a broker never
 * knows a new mirror topic as an ordinary one. Pointers are valid until the next cluster_apply. */
#ifndef FLOTILLA_BROKER_METADATA_CLUSTER_MIRRORS_H
#define FLOTILLA_BROKER_METADATA_CLUSTER_MIRRORS_H

#include "broker/metadata/cluster.h"
#include "proto/gen/mirror_tables.h"

/* Ordered by name; never NULL. */
const struct stored_mirror_array *cluster_mirrors(const struct cluster *c);
/* NULL if there is no such mirror. */
const struct stored_mirror *cluster_mirror(const struct cluster *c, struct slice name);
/* Changes whenever a mirror, a mirror topic or its `mirror` field may have changed. */
uint64_t cluster_mirrors_version(const struct cluster *c);
bool cluster_lacks_mirror_secrets(const struct cluster *c);

/* The standby that still copies the topic, or NULL. `t` may be NULL. */
const struct stored_mirror *cluster_standby_of(const struct cluster *c,
                                               const struct cluster_topic *t);
/* False if the operator has left the group out, or has moved it to this cluster. */
bool cluster_mirror_follows_group(const struct stored_mirror *m, struct slice group_id);

/* The directives for a partition of a topic whose `mirror` is not NULL. */
struct stored_mirror_partition cluster_mirror_partition(const struct cluster_topic *t,
                                                        int32_t partition);

#endif
