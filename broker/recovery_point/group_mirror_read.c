/* What OffsetFetch returns for a copied offset. A refresh gives a consumer that moves here the source's
 * latest offsets from memory. The client may be a lag monitor, so the stored ones go on waiting.
 *
 * An OffsetFetch that names partitions first refreshes its group, and waits at most two seconds
 * for that. One that asks for all topics does not, because two clusters that mirror each other
 * would then ask each other endlessly. */
#include "broker/recovery_point/group_mirror_impl.h"

static bool is_reachable(const struct group_mirror *m)
{
    return m->client != NULL && (kafka_client_state(m->client) == KAFKA_CLIENT_CONNECTED ||
                                 kafka_client_state(m->client) == KAFKA_CLIENT_CONNECTING);
}

uint64_t group_mirror_refresh(struct group_mirrors *all, struct desk *d, struct slice group_id)
{
    uint64_t ticket = 0;
    group_mirrors_follow_metadata(all);
    for (struct group_mirror *m = all->open; m != NULL; m = m->hh.next) {
        const struct stored_mirror *goal = group_mirror_goal(m);
        if (goal->is_paused || !is_reachable(m) || group_mirror_copy_desk(m, group_id) != d)
            continue;
        if (goal->is_standby && goal->phase == MIRROR_PHASE_MIRRORING) continue;
        struct mirrored_group *g = mirrored_group_get(m, group_id);
        /* While the group runs only at the source, the caller is a monitor. */
        if (g == NULL || (g->presence == SOURCE_ACTIVE && !group_has_local_members(d, group_id)))
            continue;
        if (ticket == 0) ticket = ++all->tickets;
        if (g->wanted_ticket <= g->finished_ticket) mirror_job_queue(m, JOB_REFRESH, g);
        g->wanted_ticket = ticket;
        mirror_jobs_run(m);
    }
    return ticket;
}

bool group_mirror_is_refreshed(const struct group_mirrors *all, struct slice group_id,
                               uint64_t ticket)
{
    for (const struct group_mirror *m = all->open; m != NULL; m = m->hh.next) {
        const struct mirrored_group *g = mirrored_group_find(m, group_id);
        if (g != NULL && g->finished_ticket < ticket && g->finished_ticket < g->wanted_ticket)
            return false;
    }
    return true;
}

/* After a promotion the copy has all records, so the source's offset counts even before it is stored. */
static bool is_promoted(const struct group_mirrors *all, const struct offset_reading *r)
{
    const struct stored_mirror *goal = mirror_of_topic(all->coordinator->opts.cluster, r->topic);
    return goal != NULL && goal->phase >= MIRROR_PHASE_ENDING;
}

/* The source's latest offset, if it is known, still copied, and fetched after the ticket. */
static const struct barrier_position *latest_of(const struct group_mirrors *all,
                                                const struct offset_reading *r)
{
    const struct stored_mirror *goal = mirror_of_topic(all->coordinator->opts.cluster, r->topic);
    const struct group_mirror *m =
        goal != NULL ? group_mirror_find(all, goal->since_version) : NULL;
    const struct mirrored_group *g = m != NULL ? mirrored_group_find(m, r->group_id) : NULL;
    const struct held_offset *h = g != NULL ? mirrored_offset(g, r->topic, r->partition) : NULL;
    struct desk *d = h != NULL ? group_mirror_copy_desk(m, g->id) : NULL;
    if (d == NULL || g->is_share || (g->ticket < r->ticket && !is_promoted(all, r)) ||
        standby_is_commit(goal, r->stored) ||
        group_mirror_topic(m, slice_of_text(r->topic->name)) == NULL ||
        group_mirror_partition_is_local(m, d, g->id, r->topic, r->partition))
        return NULL;
    return &h->barrier.latest;
}

/* A copy that equals the source's offset is returned as it is, even if it is out of range. */
void group_mirror_prepare_read(const struct group_mirrors *all, const struct offset_reading *r,
                               struct log_ranges *ranges)
{
    const struct barrier_position *latest = latest_of(all, r);
    const struct ledger_offset *o = r->stored;
    if (r->topic == NULL || (latest != NULL && o != NULL && latest->offset == o->offset)) return;
    bool reads_latest = latest != NULL && (r->ticket != 0 || is_promoted(all, r));
    if (reads_latest || (o != NULL && (o->is_copy || o->is_provisional)))
        log_ranges_ask(ranges, (struct offset_key){ r->topic->topic_id, r->partition });
}

/* If the partition's leader does not name its range in five seconds, or two in a request for all
 * topics, the copy is returned as it is. */
struct ledger_offset group_mirror_read(const struct group_mirrors *all,
                                       const struct offset_reading *r,
                                       const struct log_ranges *ranges)
{
    const struct ledger_offset none = { .leader_epoch = -1,
                                        .offset = -1,
                                        .metadata = slice_of("", 0) };
    const struct cluster *c = all->coordinator->opts.cluster;
    struct ledger_offset o = r->stored != NULL ? standby_resolve(c, r->group_id, *r->stored) : none;
    if (r->topic == NULL) return o;
    struct log_range range =
        log_ranges_get(ranges, (struct offset_key){ r->topic->topic_id, r->partition });
    const struct barrier_position *latest =
        r->ticket != 0 || is_promoted(all, r) ? latest_of(all, r) : NULL;
    if (latest != NULL && latest->offset == BARRIER_DELETED) return none;
    if (latest != NULL && range.end_offset >= 0) {
        int64_t end_offset = log_ranges_copied_end(ranges, r->topic, r->partition);
        int64_t offset = latest->offset < end_offset ? latest->offset : end_offset;
        o = none;
        o.offset = group_mirror_limit(r->topic, r->partition, offset);
        o.metadata = barrier_metadata(latest);
    }
    /* Below the log start, a consumer would reset its position, by default to the end. */
    if (o.is_copy && o.offset < range.start_offset) o.offset = range.start_offset;
    return o;
}
