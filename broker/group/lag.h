/* lag -- how many records the consumer groups that are coordinated here have still to read, by topic: for
 * the metrics. Counted again and again, a desk at a time, so that nobody waits for it; what is shown is
 * some ten seconds old.
 * bound   names are clients' words: a thousand consumer groups and a thousand topics have their own line,
 *         the rest is counted as "other"
 * owner   struct broker; loop thread */
#ifndef FLOTILLA_BROKER_GROUP_LAG_H
#define FLOTILLA_BROKER_GROUP_LAG_H

#include "broker/group/coordinator.h"
#include "common/rpc/mesh.h"

enum { LAG_NAMES_MAX = 1000 };

struct lag;

struct lag_opts {
    struct env *env;
    const struct coordinator *coordinator;
    const struct catalog *catalog;
    const struct cluster *cluster;
    struct mesh *mesh;
    struct leader_channel *channel;
};

struct lag *lag_new(const struct lag_opts *opts);
void lag_end(struct lag *l);
/* After the mesh is closed. */
void lag_free(struct lag *l);

/* Of the last count that was finished. */
void lag_each(const struct lag *l,
              void (*each)(void *arg, const char *group, const char *topic, int64_t records),
              void *arg);

#endif
