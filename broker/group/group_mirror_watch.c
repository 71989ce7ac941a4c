/* Notices groups that go on at the source although they should not: one that a local client has taken
 * over, as in a drill, and one whose topics are promoted. Rounds therefore fetch the offsets of all
 * selected groups, also of those that they do not copy. */
#include "broker/group/group_mirror_impl.h"
#include "proto/mirror_selection.h"

enum {
    LISTING_COUNTS_MS = 30000, /* a source that is switched off has no members */
    MOVE_COUNTS_MS = 60000,    /* or until the next local commit, if that is later */
};

bool group_mirror_partition_is_local(const struct job_item *item, const struct desk *d,
                                     const struct source_offset *o)
{
    if (desk_mark(d, item->job->mirror->since_version, item->group->id) != MIRROR_MARK_BY_PARTITION)
        return false;
    const struct ledger_group *g = ledger_group(d->ledger, item->group->id);
    const struct ledger_offset *stored = ledger_offset(g, o->topic, o->partition);
    return (stored != NULL && !stored->is_copy) || ledger_is_pending(g, o->topic, o->partition);
}

static void compare(struct source_usage *u, const struct source_offset *o,
                    const struct ledger_offset *local)
{
    u->is_ahead |= local == NULL || local->offset < o->offset;
    u->differs |= local == NULL || local->offset != o->offset;
    if (local != NULL && local->commit_ms > u->local_commit_wall_ms)
        u->local_commit_wall_ms = local->commit_ms;
}

void source_usage_update(struct job_item *item)
{
    const struct mirror_job *j = item->job;
    const struct stored_mirror *goal = group_mirror_goal(j->mirror);
    struct mirrored_group *g = item->group;
    struct desk *d = NULL;
    if (goal == NULL || !item->has_offsets || item->ticket < g->stored_ticket ||
        coordinator_desk(j->mirror->all->coordinator, g->id, &d) != KAFKA_NONE)
        return;
    const struct ledger_group *stored = ledger_group(d->ledger, g->id);
    bool is_copied = group_mirror_copy_desk(j->mirror, g->id) != NULL;
    struct source_usage u = { .moved_wall_ms = g->usage.moved_wall_ms };
    for (uint32_t i = 0; i < item->offsets_n; i++) {
        const struct source_offset *o = &item->offsets[i];
        const struct cluster_topic *t =
            cluster_topic_by_name(mirror_opts(j->mirror)->cluster, o->topic);
        if (t == NULL || t->mirror == NULL || !slice_equal(t->mirror->mirror, goal->name) ||
            o->offset == OFFSET_DELETED || !source_offset_is_of(o, t))
            continue;
        u.reads_promoted_topic |= t->mirror->phase == MIRROR_PHASE_ENDED;
        bool is_local = !is_copied || group_mirror_partition_is_local(item, d, o);
        /* A takeover records where the source stood, so that the next round sees any move. */
        if (t->mirror->phase >= MIRROR_PHASE_ENDING || (!is_local && j->kind != JOB_TAKEOVER))
            continue;
        u.uncopied_n++;
        u.digest = u.digest * UINT64_C(0x9e3779b97f4a7c15) + (uint64_t)o->offset;
        if (is_local && j->is_share)
            u.differs = true; /* only the partitions know the local start offsets */
        else if (is_local)
            compare(&u, o, ledger_offset(stored, o->topic, o->partition));
    }
    if (!u.differs)
        u.moved_wall_ms = 0;
    else if (u.uncopied_n == g->usage.uncopied_n && u.digest != g->usage.digest)
        u.moved_wall_ms = env_wall_ms(mirror_opts(j->mirror)->env);
    g->usage = u;
}

/* Then even a consumer that never commits can only be reading a promoted topic. */
static bool has_promoted_everything(const struct stored_mirror *goal)
{
    const struct mirror_selection *s = &goal->selection;
    return goal->phase == MIRROR_PHASE_ENDED &&
           s->topics.n + s->excludes.n + s->topic_excludes.n == 0;
}

enum mirror_group_conflict source_usage_conflict(const struct group_mirror *m, const struct desk *d,
                                                 const struct mirrored_group *g)
{
    struct env *env = mirror_opts(m)->env;
    const struct stored_mirror *goal = group_mirror_goal(m);
    const struct source_usage *u = &g->usage;
    if (g->absent_listings > 0 || !mirror_selects_group(&goal->selection, g->id))
        return MIRROR_GROUP_CONFLICT_NONE;
    bool has_members = g->is_active && env_now_ms(env) - g->listed_ms < LISTING_COUNTS_MS;
    if (has_members && (u->reads_promoted_topic || has_promoted_everything(goal)))
        return MIRROR_GROUP_CONFLICT_CONSUMER_LEFT_BEHIND;
    if (!u->differs || goal->phase >= MIRROR_PHASE_ENDING) return MIRROR_GROUP_CONFLICT_NONE;
    bool has_moved =
        u->moved_wall_ms != 0 && (u->moved_wall_ms > u->local_commit_wall_ms ||
                                  env_wall_ms(env) - u->moved_wall_ms < MOVE_COUNTS_MS);
    /* Local members may have been rewound on purpose. */
    return has_members || has_moved || (u->is_ahead && !group_has_local_members(d, g->id))
               ? MIRROR_GROUP_CONFLICT_GROUP_DIVERGED
               : MIRROR_GROUP_CONFLICT_NONE;
}
