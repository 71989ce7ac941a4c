#include "controller/plan/orphans.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"

struct orphan_group {
    uint64_t raft_group;
    struct orphan *first; /* never NULL */
    UT_hash_handle hh;
};

static struct orphan_group *find(const struct orphans *all, uint64_t raft_group)
{
    struct orphan_group *group = NULL;
    if (all != NULL) HASH_FIND(hh, all->groups, &raft_group, sizeof raft_group, group);
    return group;
}

/* The link to that replica, or the NULL at the end of the list. */
static struct orphan **link_to(struct orphan_group *group, int32_t broker, uint64_t replica_id)
{
    struct orphan **link = &group->first;
    while (*link != NULL &&
           ((*link)->view.node_id != broker || (*link)->replica.replica_id != replica_id))
        link = &(*link)->next;
    return link;
}

void orphans_put(struct orphans *all, const struct orphan *orphan)
{
    struct orphan_group *group = find(all, orphan->replica.raft_group);
    if (group == NULL) {
        group = calloc(1, sizeof *group);
        ASSERT(group != NULL);
        group->raft_group = orphan->replica.raft_group;
        HASH_ADD(hh, all->groups, raft_group, sizeof group->raft_group, group);
    }
    struct orphan **link = link_to(group, orphan->view.node_id, orphan->replica.replica_id);
    if (*link == NULL) *link = calloc(1, sizeof **link);
    ASSERT(*link != NULL);
    struct orphan *next = (*link)->next;
    **link = *orphan;
    (*link)->replica.problem = "";
    (*link)->next = next;
}

void orphans_remove(struct orphans *all, int32_t broker, const struct seen_replica *replica)
{
    struct orphan_group *group = find(all, replica->raft_group);
    if (group == NULL) return;
    struct orphan **link = link_to(group, broker, replica->replica_id), *gone = *link;
    if (gone == NULL) return;
    *link = gone->next;
    free(gone);
    if (group->first != NULL) return;
    HASH_DEL(all->groups, group);
    free(group);
}

const struct orphan *orphans_of(const struct orphans *all, uint64_t raft_group)
{
    const struct orphan_group *group = find(all, raft_group);
    return group != NULL ? group->first : NULL;
}

const struct orphan *orphans_next(const struct orphans *all, const struct orphan *previous)
{
    if (all == NULL) return NULL;
    if (previous != NULL && previous->next != NULL) return previous->next;
    const struct orphan_group *group = all->groups;
    if (previous != NULL) {
        group = find(all, previous->replica.raft_group);
        ASSERT(group != NULL);
        group = group->hh.next;
    }
    return group != NULL ? group->first : NULL;
}
