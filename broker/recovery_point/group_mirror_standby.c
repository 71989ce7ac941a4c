/* On a standby, what local clients do to a mirrored group is provisional.
 *
 * A commit is stored together with the source's safe offset, which the mirror keeps current. From the
 * switch on, readers get the lower of the two, until a client commits again.
 *
 * The state of a share group is in its partitions and has no room for a second offset. Such a group has
 * the mark `provisional` while it is used, and is reset to the safe offsets when its members are gone.
 *
 * Members hold positions too, so the switch evicts them. */
#include <stdlib.h>

#include "broker/group/consumer_group.h"
#include "broker/recovery_point/group_mirror_impl.h"
#include "common/base/assert.h"
#include "proto/mirror_selection.h"

struct share_undo {
    struct group_mirror *mirror;
    struct mirrored_group *group;
    struct arena arena;
    struct share_offsets_change change;
};

static bool has_moved(const struct stored_mirror *goal, struct slice id)
{
    return mirror_patterns_match(&goal->forced_groups, id);
}

/* ---- consumer groups ---- */

void group_mirror_stamp(const struct desk *d, const struct coordinator_key_offset_commit *key,
                        struct offset_commit_value *v)
{
    const struct cluster *c = d->coordinator->opts.cluster;
    const struct cluster_topic *t = cluster_topic_by_id(c, v->topic_id);
    const struct stored_mirror *goal = mirror_of_topic(c, t);
    if (goal == NULL || !goal->is_standby || t->mirror->phase >= MIRROR_PHASE_ENDING ||
        group_mirror_is_released(goal, key->group_id) ||
        desk_mark(d, goal->since_version, key->group_id) != MIRROR_MARK_COPYING)
        return;
    v->is_provisional = true;
    v->source_offset = copied_offset(desk_offset(d, key->group_id, t, key->partition));
    v->expire_timestamp_ms = -1; /* the record version with an expiry has no tagged fields */
}

/* On the way back, the groups still have the offsets at which they left. */
bool standby_is_commit(const struct stored_mirror *goal, const struct ledger_offset *o)
{
    return goal->is_standby && o != NULL && !o->is_copy &&
           (o->is_provisional || !goal->is_reverse || o->commit_ms >= goal->created_ms);
}

void standby_keep_commit(const struct stored_mirror *goal, const struct desk *d, struct slice id,
                         const struct ledger_offset *stored, struct offset_commit_value *v)
{
    if (!standby_is_commit(goal, stored)) return;
    int64_t source_offset = v->offset != BARRIER_DELETED ? v->offset : 0;
    /* A drill of long ago must not make the group repeat everything since. */
    bool is_overtaken = source_offset > stored->source_offset && source_offset >= stored->offset;
    if (is_overtaken && !group_has_local_members(d, id)) return;
    v->offset = stored->offset;
    v->leader_epoch = stored->leader_epoch;
    v->metadata = stored->metadata;
    v->is_copy = false;
    v->is_provisional = true;
    v->source_offset = source_offset;
}

/* Applications may move as soon as a promotion begins, so the drill ends there. */
struct ledger_offset standby_resolve(const struct cluster *c, struct slice id,
                                     struct ledger_offset o)
{
    if (!o.is_provisional) return o;
    const struct cluster_topic *t = cluster_topic_by_id(c, o.topic_id);
    const struct stored_mirror *goal = mirror_of_topic(c, t);
    if (goal != NULL && has_moved(goal, id)) {
        o.is_provisional = false;
    } else if (goal == NULL || t->mirror->phase != MIRROR_PHASE_MIRRORING) {
        o.is_copy = true;
        if (o.offset <= o.source_offset) return o;
        o.offset = o.source_offset;
        o.leader_epoch = -1;
        o.metadata = slice_of("", 0);
        o.is_provisional = false;
    }
    return o;
}

/* Stores what readers already get, so that it outlasts the mirror and shows in the lag metrics. */
static void settle_commits(struct desk *d, const struct ledger_group *g)
{
    const struct coordinator_opts *opts = &d->coordinator->opts;
    struct offset_batch batch;
    batch.n = 0;
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(g, t)) != NULL;) {
        for (uint32_t i = 0; i < t->offsets_n && batch.n < OFFSET_BATCH_MAX; i++) {
            struct ledger_offset o = standby_resolve(opts->cluster, g->id, t->offsets[i]);
            if (o.is_provisional == t->offsets[i].is_provisional) continue;
            struct offset_commit_value v = offset_copy(opts, o.topic_id, o.offset, o.metadata);
            v.is_copy = o.is_copy;
            offset_batch_add(&batch, g->id, t->name, o.partition, v);
        }
    }
    if (batch.n > 0) desk_write_unawaited(d, batch.records, batch.n);
}

/* ---- share groups ---- */

bool standby_is_drilling_share_group(struct group_mirror *m, struct desk *d,
                                     const struct mirrored_group *g)
{
    if (desk_mark(d, m->since_version, g->id) == MIRROR_MARK_PROVISIONAL) return true;
    if (!group_mirror_goal(m)->is_standby || g->offsets == NULL || share_group_size(d, g->id) == 0)
        return false;
    group_mirror_write_mark(m, d, g->id, MIRROR_MARK_PROVISIONAL);
    return true;
}

static bool needs_undo(const struct group_mirror *m, const struct desk *d, struct slice id)
{
    return desk_mark(d, m->since_version, id) == MIRROR_MARK_PROVISIONAL &&
           share_group_size(d, id) == 0 && !has_moved(group_mirror_goal(m), id);
}

static void on_undone(struct share_wait *w, enum kafka_error result)
{
    struct share_undo *u = CONTAINER_OF(w, struct share_undo, change.wait);
    struct mirrored_group *g = u->group;
    struct desk *d = mirror_desk(u->mirror, g->id);
    g->store_error = mirrored_group_note_reset(u->mirror, g, &u->change, result);
    if (g->store_error == KAFKA_NONE && d != NULL)
        group_mirror_write_mark(u->mirror, d, g->id, MIRROR_MARK_COPYING);
    g->is_storing = false;
    g->is_dirty = true;
    group_mirror_unref(u->mirror);
    arena_close(&u->arena);
    free(u);
}

/* A partition without a known safe offset starts over. A topic that was promoted alone is left out. */
static void plan_undo(struct share_undo *u, const struct share_topics *topics)
{
    const struct cluster *c = mirror_opts(u->mirror)->cluster;
    const struct stored_mirror *goal = group_mirror_goal(u->mirror);
    uint32_t n = 0;
    for (const struct share_topic *x = NULL; (x = share_topics_next(topics, x)) != NULL;)
        n += x->slots_n;
    u->change.items = arena_array(&u->arena, n, sizeof *u->change.items);
    for (const struct share_topic *x = NULL; (x = share_topics_next(topics, x)) != NULL;) {
        const struct cluster_topic *t = cluster_topic_by_id(c, x->topic_id);
        if (t == NULL || mirror_of_topic(c, t) != goal ||
            (goal != NULL && is_promoted_alone(goal, t)))
            continue;
        struct slice name = arena_slice(&u->arena, slice_of_text(t->name));
        for (int32_t p = 0; p < (int32_t)x->slots_n; p++) {
            const struct held_offset *h = mirrored_offset(u->group, t, p);
            int64_t offset = h != NULL && h->barrier.safe.offset > 0 ? h->barrier.safe.offset : 0;
            if (goal != NULL) offset = group_mirror_limit(t, p, offset);
            u->change.items[u->change.n++] =
                (struct share_offsets_item){ name, p, offset, KAFKA_NONE };
        }
    }
}

static void undo_drill(struct group_mirror *m, struct desk *d, struct mirrored_group *g)
{
    struct share_group *group = NULL;
    struct share_undo *u = malloc(sizeof *u);
    ASSERT(u != NULL);
    *u = (struct share_undo){ m, g, .change = { .wait.cb = on_undone, .group_id = g->id } };
    arena_init(&u->arena, SIZE_MAX); /* in proportion to the group's partitions */
    m->references++;
    g->is_storing = true;
    enum kafka_error error = share_group_open(d, g->id, &group);
    if (error == KAFKA_NONE) plan_undo(u, share_group_topics(group));
    if (error == KAFKA_NONE) error = share_group_reset_offsets(d, &u->change);
    if (error != KAFKA_NONE)
        on_undone(&u->change.wait, error != KAFKA_GROUP_ID_NOT_FOUND ? error : KAFKA_NONE);
}

/* ---- both ---- */

static bool has_standby_mark(const struct group_mirror *m, const struct desk *d, struct slice id)
{
    enum mirror_mark mark = desk_mark(d, m->since_version, id);
    return mark == MIRROR_MARK_COPYING || mark == MIRROR_MARK_PROVISIONAL;
}

/* The first client that is admitted after the switch changes the mark. */
static bool has_members_from_drill(const struct group_mirror *m, const struct desk *d,
                                   struct slice id)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    if (goal->phase < MIRROR_PHASE_ENDING) return false;
    return has_standby_mark(m, d, id) && group_has_local_members(d, id) && !has_moved(goal, id) &&
           mirror_selects_group(&goal->selection, id);
}

void standby_evict(struct desk *d, struct slice id)
{
    consumer_group_evict(d, id, "the standby has become writable");
    share_group_evict(d, id);
}

void standby_end_drills(struct group_mirror *m)
{
    for (struct mirrored_group *g = m->groups; g != NULL; g = g->hh.next) {
        struct desk *d = mirror_desk(m, g->id);
        if (d == NULL || desk_mark(d, m->since_version, g->id) != MIRROR_MARK_PROVISIONAL) continue;
        standby_evict(d, g->id);
        if (!g->is_storing) undo_drill(m, d, g);
    }
}

enum kafka_error group_mirror_admit_deletion(struct group_mirrors *all, const struct desk *d,
                                             struct slice group_id)
{
    group_mirrors_follow_metadata(all);
    for (const struct group_mirror *m = all->open; m != NULL; m = m->hh.next) {
        const struct stored_mirror *goal = group_mirror_goal(m);
        const struct mirrored_group *g = mirrored_group_find(m, group_id);
        if (goal->is_standby && goal->phase < MIRROR_PHASE_ENDING &&
            has_standby_mark(m, d, group_id) && !group_mirror_is_released(goal, group_id) &&
            (g == NULL || g->absent_listings == 0))
            return KAFKA_POLICY_VIOLATION;
    }
    return KAFKA_NONE;
}

bool standby_delays_clients(const struct group_mirror *m, const struct desk *d, struct slice id)
{
    const struct mirrored_group *g = mirrored_group_find(m, id);
    return has_members_from_drill(m, d, id) || needs_undo(m, d, id) ||
           (g != NULL && g->is_storing && (g->is_share || share_group_has_id(d, id)));
}

void standby_admit(struct group_mirror *m, struct desk *d, struct slice id)
{
    bool is_promoted = group_mirror_goal(m)->phase >= MIRROR_PHASE_ENDING;
    enum mirror_mark mark = desk_mark(d, m->since_version, id);
    if (mark != MIRROR_MARK_NONE && share_group_has_id(d, id))
        group_mirror_write_mark(m, d, id,
                                is_promoted ? MIRROR_MARK_TAKEN_OVER : MIRROR_MARK_PROVISIONAL);
    else if (mark == MIRROR_MARK_COPYING && is_promoted)
        group_mirror_write_mark(m, d, id, MIRROR_MARK_BY_PARTITION);
}

void standby_tick(struct group_mirror *m, struct desk *d, struct mirrored_group *g)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    const struct ledger_group *stored = ledger_group(d->ledger, g->id);
    if (g->is_storing) return;
    if (has_members_from_drill(m, d, g->id)) standby_evict(d, g->id);
    if (needs_undo(m, d, g->id))
        undo_drill(m, d, g);
    else if (desk_mark(d, m->since_version, g->id) == MIRROR_MARK_PROVISIONAL &&
             has_moved(goal, g->id))
        group_mirror_write_mark(m, d, g->id, MIRROR_MARK_TAKEN_OVER);
    else if (stored != NULL && stored->pending == NULL &&
             (goal->phase >= MIRROR_PHASE_ENDING || has_moved(goal, g->id)))
        settle_commits(d, stored);
}
