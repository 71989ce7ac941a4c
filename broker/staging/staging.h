/* Staging topics: partitions that hold delayed and half messages, and deliver them to another topic
 * through the forwarder. docs/internals/staging.md describes the design.
 *
 * Owned by struct broker and used only on the event loop. */
#ifndef FLOTILLA_BROKER_STAGING_STAGING_H
#define FLOTILLA_BROKER_STAGING_STAGING_H

#include "broker/forwarding/forwarder.h"

struct staging;

struct staging_opts {
    struct env *env;
    struct account *account;
    struct metrics *metrics;
    struct catalog *catalog;
    const struct cluster *cluster;
    struct forwarder *forwarder;
    struct leader_channel *channel;
};

/* Call it before the catalog opens a partition, and free it after the catalog. */
struct staging *staging_new(const struct staging_opts *opts);
void staging_free(struct staging *s);
/* A change of the metadata can end a pause or a restore, or raise the feature level. */
void staging_on_metadata(struct staging *s);

#endif
