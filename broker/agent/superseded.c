/* The decision to accept a copy lists the broker's replicas, each with the voters that run
 * elsewhere. Before the broker stores the decision, it renames every replica that is not listed,
 * or whose running voters its cached metadata lacks. The controllers then rebuild such a replica
 * like any missing one. */
#include "broker/agent/superseded.h"

#include <stdlib.h>

#include "broker/metadata/cluster.h"
#include "broker/partition/catalog.h"
#include "common/base/assert.h"
#include "proto/gen/hello.h"

struct kept {
    uint64_t *replica_ids; /* sorted */
    size_t n;
};

static bool has_voter(const struct cluster_partition *p, uint64_t replica_id)
{
    for (size_t i = 0; p != NULL && i < p->replicas_n; i++)
        if (p->replicas[i].replica_id == replica_id) return p->replicas[i].is_voter;
    return false;
}

/* A new voter that does not run is lost or outdated too, so the copy may be the best that is left. */
static bool knows_running_voters(const struct cluster *cached,
                                 const struct hello_assigned_replica *r)
{
    const struct cluster_partition *p = cluster_raft_group(cached, r->raft_group, NULL);
    for (uint32_t i = 0; i < r->running_voters.n; i++)
        if (!has_voter(p, r->running_voters.at[i])) return false;
    return true;
}

static int compare_ids(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

static bool is_superseded(void *arg, uint64_t replica_id)
{
    const struct kept *kept = arg;
    return bsearch(&replica_id, kept->replica_ids, kept->n, sizeof replica_id, compare_ids) == NULL;
}

enum status superseded_set_aside(struct catalog *catalog, const struct cluster *cached,
                                 const struct hello_assigned_replica_array *assigned)
{
    struct kept kept = { .replica_ids = calloc((size_t)assigned->n + 1, sizeof(uint64_t)) };
    ASSERT(kept.replica_ids != NULL);
    for (uint32_t i = 0; i < assigned->n; i++)
        if (knows_running_voters(cached, &assigned->at[i]))
            kept.replica_ids[kept.n++] = assigned->at[i].replica_id;
    qsort(kept.replica_ids, kept.n, sizeof(uint64_t), compare_ids);
    enum status s = catalog_set_aside(catalog, is_superseded, &kept);
    free(kept.replica_ids);
    return s;
}
