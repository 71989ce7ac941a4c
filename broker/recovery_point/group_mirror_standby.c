/* On a standby, what local clients do to a mirrored group is provisional.
 *
 * A commit is stored together with the source's safe offset, which the mirror keeps current. From the
 * switch on, readers get the lower of the two, until a client commits again.
 *
 * A share group stores the source's offsets too, and is reset to them (share_topics.h).
 *
 * Clients hold positions in memory. Each switch therefore evicts the members, and rejects the commits
 * of other consumers until they have fetched their offsets again.
 *
 * The special cases are these:
 *
 * - The source's offset counts as 0 where the source has none, or has deleted it. That includes
 *   groups that the source is not known to have, because it may have gained them just before it
 *   was lost.
 * - The stored offset is the only durable copy of the source's, so a client can delete it only
 *   if the source's last listing lacked the group.
 * - When the source's offset moves to or past a provisional one, and the group has no members
 *   here, the copy replaces it.
 * - While a share group has members here, the mirror changes only the source's offsets in its
 *   record, and a backup of the standby takes those. The group is reset to them when its last
 *   member leaves, and at each switch. A switched topic is then neither provisional nor copied.
 * - A group's mark has the metadata version of the last switch that was applied to it. If that
 *   is behind the mirror's, or the mirror is deleted, the coordinator evicts the members before
 *   it admits a join or a commit.
 * - A consumer that assigns its own partitions is identified only by its connection. On a new
 *   one, its commit looks like an operator's reset. */
#include <stdlib.h>

#include "broker/group/consumer_group.h"
#include "broker/recovery_point/group_mirror_impl.h"
#include "common/base/assert.h"
#include "common/base/crc32c.h"
#include "common/rpc/request.h"
#include "proto/mirror_selection.h"

/* caller->user: the client's position in this group is from a drill. */
struct client_drill {
    uint32_t group_crc;
    uint64_t mirror, switch_version; /* at that time */
};

static bool has_moved(const struct stored_mirror *goal, struct slice id)
{
    return mirror_patterns_match(&goal->forced_groups, id);
}

/* ---- consumers that are not members ---- */

static struct client_drill *drill_of(const struct caller *client, struct slice id)
{
    struct client_drill *drill = client != NULL ? client->user : NULL;
    return drill != NULL && drill->group_crc == crc32c(0, id.at, id.n) ? drill : NULL;
}

void group_mirror_forget_fetches(struct caller *client, struct slice group_id)
{
    if (drill_of(client, group_id) == NULL) return;
    free(client->user);
    client->user = NULL;
}

void group_mirror_note_fetch(const struct cluster *c, struct caller *client, struct slice group_id,
                             const struct cluster_topic *t)
{
    const struct stored_mirror *goal = cluster_standby_of(c, t);
    if (goal == NULL || t->mirror->phase != MIRROR_PHASE_MIRRORING ||
        group_mirror_is_released(goal, group_id) || client == NULL ||
        drill_of(client, group_id) != NULL)
        return;
    if (client->user == NULL) client->user = malloc(sizeof(struct client_drill));
    struct client_drill *drill = client->user;
    ASSERT(drill != NULL);
    *drill = (struct client_drill){ crc32c(0, group_id.at, group_id.n), goal->since_version,
                                    goal->switch_version };
}

static bool admits_final_commit(const struct cluster *c, struct caller *client, struct slice id,
                                const struct cluster_topic *t)
{
    const struct client_drill *drill = drill_of(client, id);
    if (drill == NULL) return true;
    const struct stored_mirror *goal = mirror_of_version(c, drill->mirror);
    if (goal == NULL) return false;
    if (cluster_mirror_follows_group(goal, id))
        return mirror_of_topic(c, t) != goal || goal->switch_version == drill->switch_version;
    group_mirror_forget_fetches(client, id);
    return true;
}

/* ---- commits ---- */

bool group_mirror_stamp(const struct desk *d, struct caller *outsider,
                        const struct coordinator_key_offset_commit *key,
                        struct offset_commit_value *v)
{
    const struct cluster *c = d->coordinator->opts.cluster;
    const struct cluster_topic *t = cluster_topic_by_id(c, v->topic_id);
    const struct stored_mirror *goal = cluster_standby_of(c, t);
    if (goal == NULL) return admits_final_commit(c, outsider, key->group_id, t);
    if (group_mirror_is_released(goal, key->group_id) ||
        is_settled(desk_mark(d, goal->since_version, key->group_id))) {
        group_mirror_forget_fetches(outsider, key->group_id);
        return true;
    }
    group_mirror_note_fetch(c, outsider, key->group_id, t); /* it may have reconnected */
    v->is_provisional = true;
    v->source_offset = copied_offset(desk_offset(d, key->group_id, t, key->partition));
    v->expire_timestamp_ms = -1; /* the record version with an expiry has no tagged fields */
    return true;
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

/* Stores what readers already get, so that it outlasts the mirror and shows in the lag metrics. */
void standby_settle_commits(struct desk *d, struct slice id)
{
    const struct coordinator_opts *opts = &d->coordinator->opts;
    struct offset_batch batch;
    const struct ledger_group *g = ledger_group(d->ledger, id);
    if (g == NULL || g->pending != NULL) return;
    batch.n = 0;
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(g, t)) != NULL;) {
        for (uint32_t i = 0; i < t->offsets_n && batch.n < OFFSET_BATCH_MAX; i++) {
            struct ledger_offset o = standby_resolve(opts->cluster, g->id, t->offsets[i]);
            if (o.is_provisional == t->offsets[i].is_provisional) continue;
            struct offset_commit_value v =
                offset_copy(opts, (struct offset_key){ o.topic_id, o.partition }, o.offset,
                            o.metadata);
            v.is_copy = o.is_copy;
            offset_batch_add(&batch, g->id, t->name, o.partition, v);
        }
    }
    if (batch.n > 0) desk_write_unawaited(d, batch.records, batch.n);
}

/* ---- switches ---- */

/* A share group's copying ends with its drill, so the last offsets of a promotion come first. */
static bool awaits_last_start_offsets(const struct group_mirror *m, struct slice id)
{
    struct mirrored_group *g = m != NULL ? mirrored_group_find(m, id) : NULL;
    if (g == NULL || !g->is_share || group_mirror_copy_desk(m, id) == NULL) return false;
    if (group_mirror_goal(m)->phase >= MIRROR_PHASE_ENDING)
        g->is_dirty |= held_offsets_open(g->offsets, INT64_MAX);
    return g->is_storing || (g->is_dirty && g->store_error == KAFKA_NONE);
}

bool standby_apply_switch(const struct group_mirrors *all, struct desk *d, uint64_t mirror,
                          struct slice id)
{
    const struct cluster *c = d->coordinator->opts.cluster;
    const struct stored_mirror *goal = mirror_of_version(c, mirror);
    struct mirror_mark_value value = desk_mark_value(d, mirror, id);
    if (value.mark != MIRROR_MARK_COPYING && value.mark != MIRROR_MARK_PROVISIONAL) return true;
    /* An earlier coordinator may have had newer metadata. */
    if (mirror > cluster_version(c) || value.switch_version > cluster_version(c)) return false;
    bool is_kept = goal != NULL && goal->is_standby && has_moved(goal, id);
    if (goal != NULL && !is_kept && value.switch_version >= goal->switch_version) return true;
    bool evicts = !is_kept && group_has_local_members(d, id);
    if (coordinator_writes_concern(&d->shard, id) ||
        awaits_last_start_offsets(group_mirror_find(all, mirror), id) ||
        !share_group_end_drill(d, id, is_kept ? DRILL_KEPT : DRILL_UNDONE))
        return false;
    if (evicts) consumer_group_evict(d, id, "the standby has become writable");
    if (is_kept) value.mark = MIRROR_MARK_TAKEN_OVER;
    if (goal != NULL) value.switch_version = goal->switch_version;
    desk_write_mark(d, mirror, id, goal != NULL ? &value : NULL);
    return !evicts;
}

enum kafka_error group_mirror_admit_deletion(struct group_mirrors *all, const struct desk *d,
                                             struct slice group_id)
{
    group_mirrors_follow_metadata(all);
    for (const struct group_mirror *m = all->open; m != NULL; m = m->hh.next) {
        const struct stored_mirror *goal = group_mirror_goal(m);
        const struct mirrored_group *g = mirrored_group_find(m, group_id);
        if (goal->is_standby && goal->phase < MIRROR_PHASE_ENDING &&
            desk_mark(d, m->since_version, group_id) == MIRROR_MARK_COPYING &&
            !group_mirror_is_released(goal, group_id) && (g == NULL || g->absent_listings == 0))
            return KAFKA_POLICY_VIOLATION;
    }
    /* After a switch, a deletion counts as a local use, or the next round would copy the group again. */
    for (struct group_mirror *m = all->open; m != NULL; m = m->hh.next) {
        const struct stored_mirror *goal = group_mirror_goal(m);
        struct desk *copy_desk = group_mirror_copy_desk(m, group_id);
        if (goal->is_standby && goal->phase >= MIRROR_PHASE_ENDING && copy_desk != NULL &&
            !share_group_has_id(copy_desk, group_id))
            standby_admit(m, copy_desk, group_id);
    }
    return KAFKA_NONE;
}

void standby_admit(struct group_mirror *m, struct desk *d, struct slice id)
{
    enum mirror_mark mark = desk_mark(d, m->since_version, id);
    if (group_mirror_goal(m)->phase < MIRROR_PHASE_ENDING) {
        if (mark == MIRROR_MARK_NONE) group_mirror_write_mark(m, d, id, MIRROR_MARK_PROVISIONAL);
    } else if (mark == MIRROR_MARK_COPYING || mark == MIRROR_MARK_PROVISIONAL) {
        group_mirror_write_mark(m, d, id,
                                share_group_has_id(d, id) ? MIRROR_MARK_TAKEN_OVER
                                                          : MIRROR_MARK_BY_PARTITION);
    }
}
