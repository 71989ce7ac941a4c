/* OffsetFetch names topics, but a name may belong to a new topic by now. And an offset that is absent
 * may have been deleted on purpose, or lost together with its topic. After fetching offsets, a job:
 *
 * 1. Drops those of topics that are not selected, and adds an entry for each copy that is absent.
 * 2. Asks the same broker for the ids of these topics. It has accepted the commits, so it cannot know
 *    an older topic than they refer to.
 * 3. Shows each offset to its barrier.
 *
 * If that request fails, the job changes nothing.
 *
 * A copied offset is deleted if the source lacks the offset but still has the topic, and the
 * topic is not promoted. A share group is deleted with its last topic.
 *
 * A new group is stored with the offset 0 in its first round, and readers get the log start for
 * that. A copied share group likewise starts at 0 in a partition for which the source has no
 * start offset, such as one that was added while the group was idle. */
#include <stdlib.h>

#include "broker/recovery_point/group_mirror_impl.h"
#include "proto/gen/api.h"
#include "proto/gen/metadata.h"
#include "proto/mirror_selection.h"

enum { WITHOUT_AUTO_CREATION_FROM_VERSION = 4 };

const struct cluster_topic *group_mirror_topic(const struct group_mirror *m, struct slice name)
{
    const struct cluster_topic *t = cluster_topic_by_name(mirror_opts(m)->cluster, name);
    if (t == NULL || t->mirror == NULL ||
        !slice_equal(t->mirror->mirror, group_mirror_goal(m)->name))
        return NULL;
    return t->mirror->is_failover || t->mirror->is_source_deleted ? NULL : t;
}

bool source_offset_is_of(const struct source_offset *o, const struct cluster_topic *t)
{
    struct uuid copied_id = t->mirror->source_topic_id;
    return o->has_topic && (uuid_is_zero(copied_id) || uuid_equal(copied_id, o->topic_id));
}

int64_t group_mirror_limit(const struct cluster_topic *t, int32_t partition, int64_t offset)
{
    if (t->mirror->phase < MIRROR_PHASE_ENDING || offset == BARRIER_DELETED) return offset;
    int64_t end_offset = cluster_mirror_partition(t, partition).end_offset;
    return end_offset >= 0 && end_offset < offset ? end_offset : offset;
}

/* ---- step 1 ---- */

/* After a promotion, the operator may clear the source out. */
static bool follows_deletions(const struct group_mirror *m, struct slice topic)
{
    const struct cluster_topic *t = group_mirror_topic(m, topic);
    return t != NULL && t->mirror->phase < MIRROR_PHASE_ENDING;
}

/* Appends a deletion for each copied offset that the source could delete. The names are borrowed. */
static void list_copies(const struct group_mirror *m, struct slice id, source_offsets *out)
{
    struct desk *d = group_mirror_copy_desk(m, id);
    const struct ledger_group *g = d != NULL ? ledger_group(d->ledger, id) : NULL;
    struct share_group *share = NULL;
    if (g == NULL || !is_being_copied(desk_mark(d, m->since_version, id))) return;
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(g, t)) != NULL;) {
        if (!follows_deletions(m, t->name)) continue;
        for (uint32_t i = 0; i < t->offsets_n; i++)
            ARRAY_APPEND(out, (struct source_offset){ t->name, t->offsets[i].partition,
                                                      .offset = BARRIER_DELETED });
    }
    if (share_group_open(d, id, &share) != KAFKA_NONE) return;
    const struct share_topics *topics = share_group_topics(share);
    for (const struct share_topic *t = NULL; (t = share_topics_next(topics, t)) != NULL;) {
        if (!follows_deletions(m, t->name)) continue;
        for (int32_t p = 0; p < (int32_t)t->slots_n; p++)
            ARRAY_APPEND(out, (struct source_offset){ t->name, p, .offset = BARRIER_DELETED });
    }
}

bool group_mirror_has_copies(const struct group_mirror *m, struct slice id)
{
    source_offsets copies = { 0 };
    list_copies(m, id, &copies);
    bool has_copies = copies.n > 0;
    ARRAY_FREE(&copies);
    return has_copies;
}

static int source_topics_compare(const void *left, const void *right)
{
    const struct source_offset *a = left, *b = right;
    return slice_compare(a->topic, b->topic);
}

static int source_offsets_compare(const void *left, const void *right)
{
    const struct source_offset *a = left, *b = right;
    int order = slice_compare(a->topic, b->topic);
    return order != 0 ? order : (a->partition > b->partition) - (a->partition < b->partition);
}

static void select_offsets(struct job_item *item, const struct stored_mirror *goal)
{
    struct mirror_job *j = item->job;
    bool is_complete = item->outcome == MIRROR_GROUP_STATE_COPYING &&
                       (item->group->presence != SOURCE_VANISHED || item->offsets.n > 0);
    source_offsets copies = { 0 };
    struct source_offset *fetched = item->offsets.at;
    size_t fetched_n = 0;
    for (size_t i = 0; i < item->offsets.n; i++)
        if (mirror_selects_topic(&goal->selection, fetched[i].topic) ||
            group_mirror_topic(j->mirror, fetched[i].topic) != NULL)
            fetched[fetched_n++] = fetched[i];
    if (fetched_n > 0) qsort(fetched, fetched_n, sizeof *fetched, source_offsets_compare);
    item->offsets.n = fetched_n;
    if (is_complete) list_copies(j->mirror, item->group->id, &copies);
    for (size_t i = 0; i < copies.n; i++) {
        struct source_offset o = copies.at[i];
        if (fetched_n > 0 &&
            bsearch(&o, item->offsets.at, fetched_n, sizeof o, source_offsets_compare) != NULL)
            continue;
        /* A share group's offsets are deleted by topic. A partition that it has not begun starts at 0. */
        if (fetched_n > 0 && j->is_share &&
            bsearch(&o, item->offsets.at, fetched_n, sizeof o, source_topics_compare) != NULL)
            o.offset = 0;
        o.topic = arena_slice(&j->arena, o.topic);
        ARRAY_APPEND(&item->offsets, o);
    }
    ARRAY_FREE(&copies);
}

/* ---- step 2 ---- */

static int compare_asked(const void *left, const void *right)
{
    return slice_compare(((const struct metadata_topic *)left)->name,
                         ((const struct metadata_topic *)right)->name);
}

static int compare_results(const void *left, const void *right)
{
    return slice_compare(((const struct metadata_topic_result *)left)->name,
                         ((const struct metadata_topic_result *)right)->name);
}

static struct metadata_topic_array topics_of(struct mirror_job *j)
{
    size_t n = 0;
    for (size_t i = 0; i < j->items.n; i++) n += j->items.at[i].offsets.n;
    struct metadata_topic_array topics = { .at = arena_array(&j->arena, n, sizeof *topics.at) };
    n = 0;
    for (size_t i = 0; i < j->items.n; i++)
        for (uint32_t k = 0; k < j->items.at[i].offsets.n; k++)
            topics.at[n++].name = j->items.at[i].offsets.at[k].topic;
    qsort(topics.at, n, sizeof *topics.at, compare_asked);
    for (size_t i = 0; i < n; i++)
        if (topics.n == 0 || compare_asked(&topics.at[topics.n - 1], &topics.at[i]) != 0)
            topics.at[topics.n++] = topics.at[i];
    return topics;
}

static void take_ids(struct mirror_job *j, struct metadata_topic_result_array *topics)
{
    if (topics->n == 0) return;
    qsort(topics->at, topics->n, sizeof *topics->at, compare_results);
    for (size_t i = 0; i < j->items.n; i++) {
        for (uint32_t k = 0; k < j->items.at[i].offsets.n; k++) {
            struct source_offset *o = &j->items.at[i].offsets.at[k];
            const struct metadata_topic_result key = { .name = o->topic };
            const struct metadata_topic_result *t =
                bsearch(&key, topics->at, topics->n, sizeof key, compare_results);
            o->has_topic = t != NULL && t->error_code == KAFKA_NONE;
            if (o->has_topic) o->topic_id = t->topic_id;
        }
    }
}

/* ---- step 3 ---- */

/* Whether the controllers have yet to create the partition. */
static bool is_still_to_come(const struct group_mirror *m, const struct source_offset *o)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    const struct cluster_topic *t = group_mirror_topic(m, o->topic);
    if (t != NULL) return o->partition >= 0 && t->mirror->phase < MIRROR_PHASE_ENDING;
    return o->has_topic && cluster_topic_by_name(mirror_opts(m)->cluster, o->topic) == NULL &&
           goal->phase < MIRROR_PHASE_ENDING && !mirror_topic_is_internal(o->topic, false) &&
           !mirror_leaves_provider_topic(&goal->selection, o->topic) &&
           !mirror_patterns_match(&goal->deleted_topics, o->topic);
}

/* What is safe until the barrier opens: the stored offset, or else 0, which readers get as the log
 * start. Except on a standby, only its partition knows a share group's offset, and -1 keeps that. */
static struct barrier_observation start_of(const struct job_item *item, struct desk *d,
                                           const struct cluster_topic *t, int32_t partition)
{
    const struct stored_mirror *goal = group_mirror_goal(item->job->mirror);
    const struct mirrored_group *g = item->group;
    const struct ledger_offset *o = desk_offset(d, g->id, t, partition);
    struct barrier_observation start = { .offset = copied_offset(o), .asked_ms = g->observed_ms };
    if (o != NULL && o->offset >= 0 && !o->is_provisional && !standby_is_commit(goal, o))
        start = (struct barrier_observation){ o->offset, o->metadata, .asked_ms = g->observed_ms };
    struct share_presence share = share_group_presence(d, g->id, t, partition);
    if (share.exists &&
        (goal->is_reverse || desk_mark(d, goal->since_version, g->id) != MIRROR_MARK_NONE))
        start.offset = share.source_offset;
    return start;
}

/* A purge or a trim moves a share group's start offset, and queue retention then deletes the records
 * below it. After a promotion the operator may clear the source out, so that offset stays where it was
 * last seen, or at `start`. A consumer group's offset moves only by a commit, and is still followed. */
static int64_t offset_to_follow(const struct job_item *item, const struct cluster_topic *t,
                                const struct source_offset *o, int64_t start)
{
    if (!item->job->is_share || t->mirror->phase < MIRROR_PHASE_ENDING) return o->offset;
    const struct held_offset *h = mirrored_offset(item->group, t, o->partition);
    return h != NULL ? h->barrier.latest.offset : start;
}

/* Like the start offset, it stays where it was once the topic is promoted. */
static void observe_finished(const struct job_item *item, struct desk *d,
                             const struct cluster_topic *t, const struct source_offset *o,
                             struct barrier_observation start)
{
    const struct group_mirror *m = item->job->mirror;
    struct held_offset *h = mirrored_offset(item->group, t, o->partition);
    if (!item->job->is_share) return;
    start.metadata = share_group_presence(d, item->group->id, t, o->partition).source_finished;
    struct barrier_observation seen = { o->offset, o->finished, item->job->asked_ms,
                                        mirror_now_ms(m) };
    if (o->offset == BARRIER_DELETED || t->mirror->phase >= MIRROR_PHASE_ENDING) {
        if (h->has_finished) return;
        seen = start;
    }
    held_offset_observe_finished(h, start, seen);
}

static void observe_offset(struct job_item *item, struct desk *d, const struct source_offset *o)
{
    const struct group_mirror *m = item->job->mirror;
    const struct cluster_topic *t = group_mirror_topic(m, o->topic);
    bool exists = t != NULL && cluster_partition(t, o->partition) != NULL;
    char topic[LIMIT_TOPIC_NAME + 1];
    if (exists && source_offset_is_of(o, t)) {
        if (group_mirror_partition_is_local(m, d, item->group->id, t, o->partition)) return;
        struct barrier_observation start = start_of(item, d, t, o->partition);
        struct barrier_observation seen = { offset_to_follow(item, t, o, start.offset), o->metadata,
                                            item->job->asked_ms, mirror_now_ms(m) };
        held_offsets_observe(&item->group->offsets,
                             (struct offset_key){ t->topic_id, o->partition }, start, seen);
        observe_finished(item, d, t, o, start);
    } else if (o->offset != BARRIER_DELETED && is_still_to_come(m, o)) {
        job_item_hold(item, MIRROR_GROUP_STATE_WAITING_FOR_RECORDS,
                      "the group is at offset %lld of %s-%d at the source, and %s",
                      (long long)o->offset, kafka_source_text(o->topic, topic, sizeof topic),
                      o->partition,
                      exists ? "the source no longer reports the topic that was copied"
                             : "the mirror has not created that partition");
    }
}

/* Whether another topic has the name here. The operator may yet replace it with a copy. */
static bool is_shadowed(const struct group_mirror *m, const struct source_offset *o)
{
    const struct cluster *c = mirror_opts(m)->cluster;
    const struct cluster_topic *t = cluster_topic_by_name(c, o->topic);
    if (t == NULL || t->is_internal || !o->has_topic || o->offset == BARRIER_DELETED) return false;
    return mirror_of_topic(c, t) != group_mirror_goal(m) || t->mirror->is_source_deleted ||
           !source_offset_is_of(o, t);
}

static void observe_group(struct job_item *item)
{
    const struct mirror_job *j = item->job;
    struct mirrored_group *g = item->group;
    struct desk *d = group_mirror_copy_desk(j->mirror, g->id);
    if (!item->has_offsets || j->ticket < g->ticket) return;
    source_usage_update(item);
    if (d == NULL) return;
    if (g->is_share != j->is_share || item->offsets.n == 0) held_offsets_clear(&g->offsets);
    g->is_share = j->is_share;
    g->ticket = j->ticket;
    g->is_dirty = true;
    bool is_complete = true;
    for (uint32_t i = 0; i < item->offsets.n; i++) {
        observe_offset(item, d, &item->offsets.at[i]);
        is_complete &= !is_shadowed(j->mirror, &item->offsets.at[i]);
    }
    if (is_complete && item->outcome == MIRROR_GROUP_STATE_COPYING) g->observed_ms = j->asked_ms;
}

static void observe_and_finish(struct mirror_job *j)
{
    for (size_t i = 0; i < j->items.n; i++) observe_group(&j->items.at[i]);
    mirror_job_finish(j, NULL);
}

static void on_metadata(struct kafka_call *call, enum status result, void *response)
{
    struct mirror_job *j = CONTAINER_OF(call, struct mirror_job, call);
    if (result != STATUS_OK) {
        mirror_job_finish(j, call->err.text);
        return;
    }
    take_ids(j, &((struct metadata_response *)response)->topics);
    observe_and_finish(j);
}

void mirror_job_identify_topics(struct mirror_job *j)
{
    const struct stored_mirror *goal = group_mirror_goal(j->mirror);
    if (goal == NULL) {
        mirror_job_finish(j, NULL);
        return;
    }
    for (size_t i = 0; i < j->items.n; i++) select_offsets(&j->items.at[i], goal);
    struct metadata_request *q = arena_alloc(&j->arena, sizeof *q);
    *q = (struct metadata_request){ .topics = topics_of(j), .allow_auto_topic_creation = false };
    if (q->topics.n == 0) {
        observe_and_finish(j);
        return;
    }
    int32_t coordinator = j->call.node_id;
    j->call = (struct kafka_call){ .api_key = API_METADATA,
                                   .version_min = WITHOUT_AUTO_CREATION_FROM_VERSION,
                                   .to = kafka_broker(coordinator),
                                   .timeout_ms = SOURCE_CALL_MS,
                                   .request = q,
                                   .cb = on_metadata };
    kafka_call_start(j->mirror->client, &j->call);
}
