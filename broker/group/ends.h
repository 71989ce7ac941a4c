/* ends -- where partitions end, whoever leads them: of those that have a replica here it is known, the
 * others' leaders are asked, all partitions of one at once.
 *
 * round   ends_of ... ends_of -> ends_ask: the next round has their answers. What a round did not ask for
 *         is forgotten.
 * owner   struct lag; loop thread */
#ifndef FLOTILLA_BROKER_GROUP_ENDS_H
#define FLOTILLA_BROKER_GROUP_ENDS_H

#include "broker/coordinator/leader_channel.h"
#include "broker/metadata/cluster.h"
#include "broker/partition/catalog.h"
#include "common/rpc/mesh.h"

struct ends;

struct ends_opts {
    struct env *env;
    const struct catalog *catalog;
    const struct cluster *cluster;
    struct mesh *mesh;              /* to the other brokers */
    struct leader_channel *channel; /* for leaders to which the mesh has no link */
};

struct ends *ends_new(const struct ends_opts *opts);
/* After the mesh is closed and the channel has ended: every question was called back. */
void ends_free(struct ends *e);

/* -1: not known yet. */
int64_t ends_of(struct ends *e, const struct cluster_topic *t, int32_t partition);
void ends_ask(struct ends *e);

#endif
