/* Notices groups that go on at the source although they should not: one that a local client has taken
 * over, as in a drill, and one whose topics are promoted. Rounds therefore fetch the offsets of all
 * selected groups, also of those that they do not copy.
 *
 * Differing offsets are group_diverged if the source's group has members, has moved, or is ahead
 * of a group without local members. ListGroups shows the members only from Kafka 2.6 on. A group
 * that is ahead here and idle at the source looks like one that was moved on purpose, so `mirror
 * verify`, `promote` and `failover` only warn of it. consumer_left_behind needs offsets on a
 * promoted topic, unless all topics are promoted.
 *
 * The group's mark keeps group_diverged and a digest of the source's offsets. The finding
 * therefore outlasts a change of the coordinator and the loss of the source. */
#include "broker/recovery_point/group_mirror_impl.h"
#include "proto/mirror_selection.h"

enum {
    LISTING_COUNTS_MS = 30000, /* a source that is switched off has no members */
    MOVE_COUNTS_MS = 60000,    /* or until the next local commit, if that is later */
};

bool group_mirror_partition_is_local(const struct group_mirror *m, struct desk *d, struct slice id,
                                     const struct cluster_topic *t, int32_t partition)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    if (desk_mark(d, m->since_version, id) != MIRROR_MARK_BY_PARTITION &&
        (!goal->is_standby || t->mirror->phase < MIRROR_PHASE_ENDING))
        return false;
    if (share_group_has_id(d, id)) {
        struct share_presence state = share_group_presence(d, id, t, partition);
        return state.exists && state.source_offset < 0;
    }
    const struct ledger_offset *stored = desk_offset(d, id, t, partition);
    return (stored != NULL && !stored->is_copy && !stored->is_provisional) ||
           ledger_is_pending(ledger_group(d->ledger, id), slice_of_text(t->name), partition);
}

static void compare(struct source_usage *u, const struct source_offset *o,
                    const struct ledger_offset *local)
{
    u->is_ahead |= local == NULL || local->offset < o->offset;
    u->differs |= local == NULL || local->offset != o->offset;
    if (local != NULL && local->commit_ms > u->local_commit_wall_ms)
        u->local_commit_wall_ms = local->commit_ms;
}

static struct source_usage last_usage(const struct group_mirror *m, const struct desk *d,
                                      struct slice id)
{
    const struct mirrored_group *g = mirrored_group_find(m, id);
    if (g != NULL && g->usage.is_observed) return g->usage;
    const struct mirror_mark_value saved = desk_mark_value(d, m->since_version, id);
    return (struct source_usage){ .uncopied_n = saved.source_offsets,
                                  .digest = saved.source_digest,
                                  .moved_wall_ms = saved.source_moved_ms };
}

void source_usage_update(struct job_item *item)
{
    const struct mirror_job *j = item->job;
    const struct stored_mirror *goal = group_mirror_goal(j->mirror);
    struct mirrored_group *g = item->group;
    struct desk *d = mirror_desk(j->mirror, g->id);
    if (goal == NULL || d == NULL) return;
    const struct ledger_group *stored = ledger_group(d->ledger, g->id);
    bool is_copied = group_mirror_copy_desk(j->mirror, g->id) != NULL;
    /* The write may be a resumption, after which the comparison would be void. */
    if (!is_copied && coordinator_writes_concern(&d->shard, g->id) &&
        !group_has_local_members(d, g->id))
        return;
    const struct source_usage last = last_usage(j->mirror, d, g->id);
    struct source_usage u = { .is_observed = true, .moved_wall_ms = last.moved_wall_ms };
    for (uint32_t i = 0; i < item->offsets.n; i++) {
        const struct source_offset *o = &item->offsets.at[i];
        const struct cluster_topic *t =
            cluster_topic_by_name(mirror_opts(j->mirror)->cluster, o->topic);
        if (t == NULL || t->mirror == NULL || !slice_equal(t->mirror->mirror, goal->name) ||
            o->offset == BARRIER_DELETED || !source_offset_is_of(o, t))
            continue;
        u.reads_promoted_topic |= t->mirror->phase == MIRROR_PHASE_ENDED;
        bool is_local =
            !is_copied || group_mirror_partition_is_local(j->mirror, d, g->id, t, o->partition);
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
    else if (u.uncopied_n == last.uncopied_n && u.digest != last.digest)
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
    bool is_recent = g->listed_ms > (int64_t)env_now_ms(env) - LISTING_COUNTS_MS;
    bool has_members = g->presence == SOURCE_ACTIVE && is_recent;
    if (has_members && (u->reads_promoted_topic || has_promoted_everything(goal)))
        return MIRROR_GROUP_CONFLICT_CONSUMER_LEFT_BEHIND;
    if (goal->phase >= MIRROR_PHASE_ENDING) return MIRROR_GROUP_CONFLICT_NONE;
    /* The finding matters most when the source is lost. */
    if ((!u->is_observed || !is_recent) && desk_mark_value(d, m->since_version, g->id).has_diverged)
        return MIRROR_GROUP_CONFLICT_GROUP_DIVERGED;
    if (!u->differs) return MIRROR_GROUP_CONFLICT_NONE;
    /* These members may be left over from before a crash, so they do not show that the group runs here. */
    if (goal->is_reverse && group_mirror_finds_local(d, goal, g->id))
        return MIRROR_GROUP_CONFLICT_GROUP_DIVERGED;
    bool has_moved =
        u->moved_wall_ms != 0 && (u->moved_wall_ms > u->local_commit_wall_ms ||
                                  env_wall_ms(env) - u->moved_wall_ms < MOVE_COUNTS_MS);
    /* Local members may have been rewound on purpose. */
    return has_members || has_moved || (u->is_ahead && !group_has_local_members(d, g->id))
               ? MIRROR_GROUP_CONFLICT_GROUP_DIVERGED
               : MIRROR_GROUP_CONFLICT_NONE;
}

void source_usage_save(const struct group_mirror *m, const struct desk *d, struct slice id,
                       struct mirror_mark_value *value)
{
    const struct mirrored_group *g = mirrored_group_find(m, id);
    const struct source_usage u = last_usage(m, d, id);
    value->source_offsets = u.uncopied_n;
    value->source_digest = u.digest;
    value->source_moved_ms = u.moved_wall_ms;
    value->has_diverged =
        g != NULL ? source_usage_conflict(m, d, g) == MIRROR_GROUP_CONFLICT_GROUP_DIVERGED
                  : desk_mark_value(d, m->since_version, id).has_diverged;
}

/* The further moves of a diverged group are not written. The next coordinator sees them as one. */
bool source_usage_is_unsaved(const struct group_mirror *m, const struct desk *d,
                             const struct marked_group *x)
{
    struct mirror_mark_value now = x->value;
    if (now.mark == MIRROR_MARK_COPYING) return false;
    source_usage_save(m, d, x->id, &now);
    return now.has_diverged != x->value.has_diverged ||
           now.source_offsets != x->value.source_offsets ||
           (!now.has_diverged && now.source_digest != x->value.source_digest);
}
