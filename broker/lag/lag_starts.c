#include "broker/lag/lag_starts.h"

#include "broker/group/group_starts.h"
#include "broker/metadata/cluster.h"

enum { FIRST_FETCH_MS = 5000 }; /* after its assignment, a member has fetched by then */

/* A wrong start would skip the older records of a group whose policy is `earliest`. Such a member may
 * have prefetched them from an earlier leader, or may share its client id and host with a reader at
 * the log end. The leader must therefore have noted all fetches since the member joined, and none of
 * them may have had another offset. */
int64_t lag_starts_waiting_offset(const struct lag_group *g, const struct lag_partition *p)
{
    const struct lag_reading *r = &p->reading;
    if (p->owner == NULL || p->owner->joined_ms == 0 || p->committed_offset >= 0) return -1;
    bool is_all_noted = r->noted_ms >= g->now_ms - p->owner->joined_ms;
    bool has_had_time = g->wall_ms - p->history.owned_wall_ms >= FIRST_FETCH_MS;
    bool is_unmoved = r->fetches > 0 && !r->is_fetch_old && r->fetch_offset == r->lowest_offset;
    return is_all_noted && has_had_time && is_unmoved && r->lowest_offset > p->log->start_offset
               ? r->lowest_offset
               : -1;
}

/* A consumer that has read everything often commits the offset of a transaction's marker. Once that is
 * deleted, the commit is out of range, and the client's policy would skip the next records. */
static bool has_lost_only_markers(const struct lag_partition *p)
{
    const struct lag_partition_history *h = &p->history;
    return p->committed_offset >= 0 && p->committed_offset < p->log->start_offset && h->is_set &&
           h->position == p->committed_offset &&
           (h->next_offset >= p->log->start_offset ||
            (!h->has_record && start_rule_may_be_marker(h->position, p->log->start_offset)));
}

/* A member with the policy `none` does not go on, so its group keeps getting the error. */
bool lag_starts_has_skipped_retained(const struct lag_partition *p)
{
    const struct lag_reading *r = &p->reading;
    return p->owner != NULL && p->committed_offset >= 0 &&
           p->committed_offset < p->log->start_offset && r->skipped_from >= p->committed_offset &&
           r->first_offset >= 0 && r->skipped_to > p->log->start_offset;
}

/* OffsetFetch has noted most empty partitions. It misses one that had no leader then, or that
 * retention has emptied since. */
static void note_partition(struct group_starts *starts, const struct cluster_topic *t,
                           const struct lag_group *g, const struct lag_partition *p)
{
    if (has_lost_only_markers(p) || lag_starts_has_skipped_retained(p))
        group_starts_note_passed(starts, t, p->index, p->log->start_offset);
    if (p->owner == NULL || p->committed_offset >= 0 || p->log->end_offset < 0) return;
    int64_t waiting_offset = lag_starts_waiting_offset(g, p);
    if (p->log->start_offset == p->log->end_offset)
        group_starts_note_empty(starts, t, p->index, p->log->start_offset);
    else if (waiting_offset >= 0)
        group_starts_note_waiting(starts, t, p->index, waiting_offset);
    else if (p->reading.lowest_offset >= 0)
        group_starts_note_fetch(starts, t, p->index, p->reading.lowest_offset);
}

void lag_starts_note(struct coordinator *c, const struct cluster *cluster,
                     const struct lag_group *g)
{
    struct group_starts starts;
    struct desk *d;
    if (coordinator_desk(c, g->id, &d) != KAFKA_NONE) return;
    group_starts_open(&starts, d, g->id);
    for (const struct lag_topic *t = g->topics; t != NULL && t < g->topics + g->topics_n; t++) {
        const struct cluster_topic *known = cluster_topic_by_id(cluster, t->id);
        for (uint32_t i = 0; known != NULL && i < t->partitions_n; i++)
            note_partition(&starts, known, g, &t->partitions[i]);
    }
    group_starts_close(&starts, NULL);
}
