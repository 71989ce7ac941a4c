#include <stdlib.h>

#include "broker/metadata/cluster_changes.h"
#include "broker/mirror/mirror_impl.h"
#include "broker/mirror/mirror_partition.h"
#include "broker/partition/partition_extension.h"
#include "proto/gen/mirror_report.h"
#include "proto/mirror_fence.h"

static const struct cluster_topic *topic_of(const struct mirror_service *m,
                                            const struct partition *p)
{
    return cluster_topic_by_id(m->opts.cluster, partition_spec(p)->id.topic_id);
}

/* ---- the extension ---- */

static void *create(void *owner, struct partition *p)
{
    struct mirror_partition *mp = calloc(1, sizeof *mp);
    ASSERT(mp != NULL);
    mp->service = owner;
    mp->partition = p;
    mirror_state_init(&mp->state);
    return mp;
}

static enum status apply_entry(void *state, const struct internal_batch *b, uint64_t index)
{
    struct mirror_partition *mp = state;
    struct mirror_entry entry;
    struct reader r = reader_of(b->payload);
    mirror_entry_decode(&r, 0, NULL, &entry);
    enum status s = reader_done(&r);
    if (s == STATUS_OK) mirror_state_apply(&mp->state, &entry, (uint64_t)b->offset);
    return s;
}

static enum status apply_batch(void *state, const struct record_batch *b)
{
    mirror_state_apply_batch(&((struct mirror_partition *)state)->state, b);
    return STATUS_OK;
}

static struct buf *save(const void *state)
{
    const struct mirror_partition *mp = state;
    if (mp->state.since_version == 0) return NULL;
    struct writer w;
    writer_init(&w, NULL);
    mirror_state_encode(&w, 0, &mp->state);
    return writer_finish_buf(&w);
}

static enum status load(void *state, struct slice bytes)
{
    struct mirror_partition *mp = state;
    struct reader r = reader_of(bytes);
    mirror_state_decode(&r, 0, NULL, &mp->state);
    return reader_done(&r);
}

static void lead(void *state)
{
    struct mirror_partition *mp = state;
    mp->copier = copier_new(mp);
}

static void resign(void *state)
{
    struct mirror_partition *mp = state;
    copier_free(mp->copier);
    mp->copier = NULL;
}

static bool is_importing(const void *state)
{
    return mirror_state_is_mirroring(&((const struct mirror_partition *)state)->state);
}

static void applied(void *state)
{
    struct mirror_partition *mp = state;
    if (!mp->state.has_ended || mp->copier->state.since_version != mp->state.since_version ||
        mp->copier->uncommitted_bytes > 0 || env_timer_is_running(&mp->copier->repeat_timer))
        copier_wake(mp->copier);
}

/* NULL unless a planned switch has made the topic read-only. `topic` may be NULL. */
static const char *fenced_by(const struct cluster_topic *topic)
{
    for (size_t i = 0; topic != NULL && i < topic->configs_n; i++) {
        const char *value = topic->configs[i].value;
        if (strcmp(topic->configs[i].name, TOPIC_FENCED_BY) == 0 && value[0] != '\0' &&
            !mirror_fence_is_draining(slice_of_text(value)))
            return value;
    }
    return NULL;
}

bool mirror_is_fenced(const struct cluster_topic *topic)
{
    return fenced_by(topic) != NULL;
}

/* The log and the metadata can each be the first to know, so either of them refuses. */
static enum status check_writable(void *owner, const struct partition *p)
{
    const struct mirror_partition *mp = partition_extension(p, EXTENSION_MIRROR);
    const struct cluster_topic *topic = topic_of(owner, p);
    const struct stored_mirror_topic *goal = topic != NULL ? topic->mirror : NULL;
    bool is_in_log =
        mp != NULL &&
        (is_importing(mp) || (mp->copier != NULL && mirror_state_is_mirroring(&mp->copier->state)));
    bool will_begin = goal != NULL && goal->phase != MIRROR_PHASE_ENDED &&
                      (mp == NULL || mp->state.since_version < goal->since_version);
    if (mp != NULL && mp->copier != NULL && mirror_partition_needs_gap(p, goal)) {
        copier_wake(mp->copier); /* An upgrade or a new setting may have caused the need. */
        return STATUS_UNAVAILABLE;
    }
    if (!is_in_log && !will_begin) return fenced_by(topic) != NULL ? STATUS_DENIED : STATUS_OK;
    return goal != NULL && goal->phase == MIRROR_PHASE_MIRRORING ? STATUS_DENIED
                                                                 : STATUS_UNAVAILABLE;
}

/* A standby's promoted copy of a deleted topic, until a producer writes to the partition. */
static bool only_keeps_records(const struct mirror_partition *mp)
{
    const struct cluster_topic *topic = topic_of(mp->service, mp->partition);
    if (topic == NULL || topic->mirror == NULL || !topic->mirror->is_source_deleted) return false;
    const struct stored_mirror *m =
        cluster_mirror(mp->service->opts.cluster, topic->mirror->mirror);
    return m != NULL && m->is_standby &&
           partition_high_watermark(mp->partition) <= mp->state.end_offset;
}

/* Only the source moves the log start. Local retention could remove records that the source keeps,
 * and would empty the copy of a source that is lost. */
static uint64_t first_needed_offset(const void *state)
{
    return is_importing(state) || only_keeps_records(state) ? 0 : UINT64_MAX;
}

static const struct extension_type mirror_extension = {
    .entry_type = ENTRY_MIRROR,
    .section = SECTION_MIRROR,
    .create = create,
    .destroy = free,
    .apply_entry = apply_entry,
    .apply_batch = apply_batch,
    .save = save,
    .load = load,
    .lead = lead,
    .resign = resign,
    .applied = applied,
    .is_importing = is_importing,
    .check_writable = check_writable,
    .first_needed_offset = first_needed_offset,
};

struct mirror_facts mirror_partition_facts(const struct partition *p)
{
    const struct mirror_partition *mp = partition_extension(p, EXTENSION_MIRROR);
    if (mp == NULL) return (struct mirror_facts){ 0 };
    return (struct mirror_facts){ .since_version = mp->state.since_version,
                                  .has_ended = mp->state.has_ended,
                                  .end_offset = mp->state.end_offset };
}

int64_t mirror_partition_age_ms(const struct partition *p)
{
    const struct mirror_partition *mp = partition_extension(p, EXTENSION_MIRROR);
    if (mp == NULL || mp->copier == NULL) return -1;
    copier_update_lag(mp->copier);
    int64_t caught_up_ms = mp->copier->age.caught_up_ms;
    return caught_up_ms >= 0 ? mirror_now_ms(mp->service) - caught_up_ms : -1;
}

const char *mirror_refusal_text(const struct cluster_topic *topic, struct arena *a)
{
    const char *text = NULL;
    if (fenced_by(topic) != NULL) {
        struct slice owner = mirror_fence_owner(slice_of_text(fenced_by(topic)));
        text = arena_printf(a,
                            "The topic is read-only, because it was switched to the cluster %.*s. "
                            "Write to that, or run `flotilla mirror unfence`.",
                            (int)owner.n, (const char *)owner.at);
    } else if (topic != NULL && topic->mirror != NULL) {
        struct slice name = topic->mirror->mirror;
        text = arena_printf(a,
                            "The topic is read-only, because the mirror %.*s copies it. Write to "
                            "the source, or run `flotilla mirror promote %.*s`.",
                            (int)name.n, (const char *)name.at, (int)name.n, (const char *)name.at);
    }
    return text != NULL ? text : "The topic is read-only, because a mirror copies it.";
}

/* ---- events ---- */

struct mirror_partition *mirror_service_find(const struct mirror_service *m,
                                             const struct cluster_topic *topic, int32_t partition)
{
    const struct cluster_partition *cp = topic != NULL ? cluster_partition(topic, partition) : NULL;
    const struct partition *p =
        cp != NULL ? catalog_find(m->opts.catalog, topic->topic_id, partition, cp->raft_group)
                   : NULL;
    return p != NULL ? partition_extension(p, EXTENSION_MIRROR) : NULL;
}

static void attach_if_mirrored(void *service, struct partition *p)
{
    const struct cluster_topic *topic = topic_of(service, p);
    if (topic != NULL && topic->mirror != NULL) partition_extension_attach(p, EXTENSION_MIRROR);
}

/* A repetition only widens the gap. */
static void plan_gap_if_abandoned(void *service, struct partition *p)
{
    const char *fence = fenced_by(topic_of(service, p));
    if (fence == NULL || strcmp(fence, MIRROR_FENCE_ABANDONED) != 0) return;
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (facts.is_serving) (void)partition_plan_gap(p, (struct lost_tail){ 0 });
}

void mirror_service_on_leadership(struct mirror_service *m, struct partition *p)
{
    plan_gap_if_abandoned(m, p);
    attach_if_mirrored(m, p);
}

void mirror_service_note_copied(struct mirror_service *m, const struct mirror_report_copied *copied)
{
    LIST_FOR_EACH(node, &m->copiers)
    {
        struct copier *c = LIST_ENTRY(node, struct copier, service_node);
        if (c->link != NULL && c->link->since_version == copied->mirror)
            source_discards_open(c, copied->until_ms);
        if (c->link != NULL && c->link->since_version == copied->mirror &&
            barrier_open(&c->source_start, copied->until_ms))
            copier_wake(c);
    }
}

void mirror_service_on_metadata(struct mirror_service *m)
{
    const struct cluster_changes *changes = cluster_changes(m->opts.cluster);
    if (changes->is_global) catalog_each(m->opts.catalog, plan_gap_if_abandoned, m);
    for (size_t i = 0; i < changes->topics.n; i++)
        catalog_each_of_topic(m->opts.catalog, changes->topics.at[i], plan_gap_if_abandoned, m);
    uint64_t version = cluster_mirrors_version(m->opts.cluster);
    if (version == m->mirrors_version) return;
    m->mirrors_version = version;
    catalog_each(m->opts.catalog, attach_if_mirrored, m);
    LIST_FOR_EACH_SAFE(node, &m->links)
    {
        source_link_follow(LIST_ENTRY(node, struct source_link, node));
    }
    LIST_FOR_EACH(node, &m->copiers)
    {
        struct copier *c = LIST_ENTRY(node, struct copier, service_node);
        if (c->step == COPIER_BACKING_OFF)
            copier_stop(c); /* the operator may have removed the cause */
        copier_wake(c);
    }
}

static void on_work(struct env_deferred *d)
{
    struct mirror_service *m = CONTAINER_OF(d, struct mirror_service, work);
    for (struct list *node; (node = list_pop_front(&m->due)) != NULL;)
        copier_advance(LIST_ENTRY(node, struct copier, due_node));
    LIST_FOR_EACH(node, &m->links)
    {
        source_link_advance(LIST_ENTRY(node, struct source_link, node));
    }
    if (m->on_closed == NULL || m->operations_n > 0) return;
    void (*on_closed)(void *) = m->on_closed;
    m->on_closed = NULL;
    env_defer_cancel(&m->work);
    on_closed(m->on_closed_arg);
}

void mirror_service_wake(struct mirror_service *m)
{
    env_defer(m->opts.env, &m->work, on_work);
}

void mirror_service_end_operation(struct mirror_service *m)
{
    ASSERT(m->operations_n > 0);
    m->operations_n--;
    mirror_service_wake(m);
}

/* ---- lifetime ---- */

struct mirror_service *mirror_service_new(const struct mirror_service_opts *opts)
{
    struct mirror_service *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->opts = *opts;
    list_init(&m->copiers);
    list_init(&m->due);
    list_init(&m->links);
    partition_shard_extend(catalog_shard(opts->catalog), EXTENSION_MIRROR, &mirror_extension, m);
    mirror_metrics_open(m);
    return m;
}

void mirror_service_close(struct mirror_service *m, void (*on_closed)(void *arg), void *arg)
{
    ASSERT(list_is_empty(&m->copiers));
    while (!list_is_empty(&m->links))
        source_link_close(LIST_ENTRY(m->links.next, struct source_link, node));
    m->on_closed = on_closed;
    m->on_closed_arg = arg;
    mirror_service_wake(m);
}

void mirror_service_free(struct mirror_service *m)
{
    if (m == NULL) return;
    env_defer_cancel(&m->work);
    free(m);
}
