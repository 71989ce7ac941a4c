#include "common/node/old_release.h"

_Noreturn void old_release_exit(struct env *env, const struct identity *self, const char *peer)
{
    env_fatal(env,
              "%s runs an earlier release, and this node is below feature level "
              "%d. " FEATURE_LEVEL_ADVICE " Nothing was migrated, so the old program still starts "
              "on this data directory. Start it, because the quorum may need this node. If the "
              "cluster is already finalized, that also brings this node to its level.",
              peer, self->feature_level_min);
}

/* A broker's own level may be stale, so it relies on the leader's rejection of its registration. */
void old_release_check_peer(const struct node *n, const char *peer, int32_t peer_level_max)
{
    if (peer_level_max < n->identity.feature_level_max && n->program->feature_level != NULL &&
        identity_is_below_served(&n->identity, n->program->feature_level(n->owner)))
        old_release_exit(n->env, &n->identity, peer);
}

static void check_link(void *node, struct process_id peer, struct link *k)
{
    const struct node *n = node;
    const struct greeting *g = acquaintances_find(n->known, peer);
    if (g != NULL && link_is_up(k)) old_release_check_peer(n, link_name(k), g->feature_level_max);
}

void old_release_check_links(struct node *n)
{
    mesh_each(n->mesh, check_link, n);
}
