/* Loads the offsets of a coordinator partition during a restore, once all topics have their records:
 *
 * 1. Download the lost cluster's backup of that partition. If its __consumer_offsets had another number
 *    of partitions, take this partition's groups from each backup in turn.
 * 2. Ask the leaders where the restored partitions begin and end. No client can produce yet.
 * 3. Write the offsets, clamped to those ranges, and reset the share groups.
 * 4. Mark the partition as restored.
 *
 * After a failure or a change of leader, the steps are repeated. Step 3 leaves alone what is stored
 * already, so even a leader with outdated metadata cannot undo a client's commit.
 *
 * Restores of single topics take steps 1 to 3 in turn, with this cluster's own backup. Step 2 then
 * fails until the topic has its records. Each further restore withdraws the marks of step 4. Share
 * groups get no records of the topic meanwhile, so they can be reset although they have members.
 *
 * Step 1 also reads every backup if __consumer_offsets is newer than the backup of the metadata,
 * and known only from the listing. */
#include <stdlib.h>

#include "broker/group/coordinator_impl.h"
#include "broker/group/log_ranges.h"
#include "broker/group/share_group.h"
#include "broker/metadata/cluster_restore.h"
#include "broker/partition/catalog.h"
#include "broker/partition/partition_restored.h"
#include "broker/recovery_point/held_offsets.h"
#include "broker/recovery_point/offset_batch.h"
#include "broker/recovery_point/offsets_bucket.h"
#include "common/base/assert.h"
#include "common/base/offset_set.h"
#include "common/base/queue_names.h"
#include "common/remote/backup_keys.h"
#include "common/remote/bucket_node.h"
#include "common/remote/offsets_backup_file.h"

enum { LOOK_MS = 500, CALL_TIMEOUT_MS = 5000 };

struct offsets_write {
    struct offsets_loader *loader;
    struct coordinator_write committed;
    struct share_offsets_change share;
};

struct offsets_loader {
    struct coordinator *coordinator;
    struct env_timer timer;
    bool is_ended;
    uint64_t restore_nonce; /* of the newest restore of a topic with its progress */
    /* The running load. */
    int32_t number;              /* of the coordinator partition */
    uint32_t plan_index;         /* among the restores of topics */
    int32_t source, sources_end; /* the backups that are still to be read */
    struct bucket_request get;
    struct buf *file;
    struct arena arena;
    struct offsets_backup backup;
    struct log_ranges ranges;
    size_t waiting; /* writes */
    bool has_failed;
};

static void on_look(struct env_timer *t);
static void download(struct offsets_loader *l);
static bool find_source(struct offsets_loader *l);

static const struct coordinator_opts *opts_of(const struct offsets_loader *l)
{
    return &l->coordinator->opts;
}

struct offsets_loader *offsets_loader_new(struct coordinator *c)
{
    struct offsets_loader *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->coordinator = c;
    arena_init(&l->arena, SIZE_MAX); /* in proportion to one backup */
    env_timer_start_coarse(c->opts.env, &l->timer, LOOK_MS, on_look);
    return l;
}

static void forget_backup(struct offsets_loader *l)
{
    log_ranges_close(&l->ranges);
    arena_close(&l->arena);
    buf_unref(l->file);
    l->file = NULL;
}

void offsets_loader_end(struct offsets_loader *l)
{
    if (l == NULL) return;
    l->is_ended = true;
    log_ranges_close(&l->ranges);
    bucket_cancel(&l->get);
    env_timer_stop(opts_of(l)->env, &l->timer);
}

void offsets_loader_free(struct offsets_loader *l)
{
    if (l == NULL) return;
    forget_backup(l);
    free(l);
}

/* ---- 4 ---- */

static void next_backup(struct offsets_loader *l)
{
    if (l->is_ended) return;
    struct desk *d = coordinator_desk_numbered(l->coordinator, l->number);
    forget_backup(l);
    l->source++;
    if (d == NULL || l->has_failed) {
        env_timer_start(opts_of(l)->env, &l->timer, LOOK_MS, on_look);
    } else if (find_source(l)) {
        download(l);
    } else {
        partition_mark_restored(d->shard.partition);
        env_timer_start(opts_of(l)->env, &l->timer, 0, on_look);
    }
}

/* ---- 3 ---- */

/* What the operator has chosen for the running restore of the cluster. Empty if there is none. */
static const struct cluster_restore_plan *cluster_plan(const struct offsets_loader *l)
{
    static const struct cluster_restore_plan none = { .backup_ms = 0 };
    const struct cluster *c = opts_of(l)->cluster;
    return cluster_restore_id(c) != 0 ? &cluster_restore_plan(c)->cluster : &none;
}

/* The restore of a topic that the running load is for. NULL if it has ended, or needs no progress. */
static const struct topic_restore_plan *topic_plan(const struct offsets_loader *l)
{
    const struct cluster *c = opts_of(l)->cluster;
    const struct topic_restore_plan_array *all = &cluster_restore_plan(c)->topics;
    if (cluster_restore_id(c) != 0 || l->plan_index >= all->n) return NULL;
    const struct topic_restore_plan *plan = &all->at[l->plan_index];
    return !plan->is_done && plan->progress_since_ms != 0 ? plan : NULL;
}

/* The topic that is being restored from the offset's topic. */
static const struct cluster_topic *successor_of(const struct offsets_loader *l,
                                                const struct offsets_backup_offset *o)
{
    const struct cluster *c = opts_of(l)->cluster;
    const struct topic_restore_plan *plan = topic_plan(l);
    bool is_covered = plan != NULL && uuid_equal(plan->source_topic_id, o->topic_id) &&
                      (o->deleted_ms == 0 || o->deleted_ms >= plan->progress_since_ms) &&
                      cluster_restore_of_partition(c, plan->topic_id, o->partition) == plan;
    return is_covered ? cluster_topic_by_id(c, plan->topic_id) : NULL;
}

/* NULL unless the offset is valid and its partition has been restored. An older backup of the metadata
 * also brings back the offsets that were deleted after it. */
static const struct cluster_topic *topic_of(const struct offsets_loader *l,
                                            const struct offsets_backup_offset *o)
{
    const struct cluster *c = opts_of(l)->cluster;
    const struct cluster_topic *t = NULL;
    int64_t backup_ms = cluster_plan(l)->backup_ms;
    if (cluster_restore_id(c) == 0)
        t = successor_of(l, o);
    else if (o->deleted_ms == 0 || (backup_ms != 0 && o->deleted_ms >= backup_ms))
        t = cluster_topic_by_id(c, o->topic_id);
    return t != NULL && !t->is_deleting && o->offset >= 0 &&
                   cluster_partition(t, o->partition) != NULL
               ? t
               : NULL;
}

static struct offset_key key_of(const struct offsets_loader *l,
                                const struct offsets_backup_offset *o)
{
    return (struct offset_key){ topic_of(l, o)->topic_id, o->partition };
}

static int64_t clamped(const struct offsets_loader *l, const struct offsets_backup_offset *o)
{
    struct log_range range = log_ranges_get(&l->ranges, key_of(l, o));
    int64_t end = range.end_offset > 0 ? range.end_offset : 0;
    bool uses_latest = cluster_plan(l)->uses_latest_offsets;
    int64_t offset = uses_latest && o->latest_offset >= 0 ? o->latest_offset : o->offset;
    /* Below the log start, a consumer would reset its position, by default to the end. */
    if (offset < range.start_offset) return range.start_offset;
    return offset < end ? offset : end;
}

/* New jobs will get the offsets from the restored end on, and must not count as finished. */
static struct slice clamped_finished(struct offsets_loader *l,
                                     const struct offsets_backup_offset *o, size_t bytes_max)
{
    int64_t end = log_ranges_get(&l->ranges, key_of(l, o)).end_offset;
    if (end <= 0) return SLICE_NULL;
    struct offset_set all = offset_set_decode(o->finished);
    struct buf *bytes = offset_set_encode(&all, (uint64_t)end, bytes_max);
    struct slice finished = bytes != NULL ? arena_slice(&l->arena, buf_slice(bytes)) : SLICE_NULL;
    buf_unref(bytes);
    offset_set_close(&all);
    return finished;
}

static void write_done(struct offsets_loader *l, enum kafka_error result)
{
    l->has_failed |= result != KAFKA_NONE;
    if (--l->waiting == 0) next_backup(l);
}

static void on_committed(struct coordinator_write *w, enum kafka_error result)
{
    write_done(CONTAINER_OF(w, struct offsets_write, committed)->loader, result);
}

static void on_share_reset(struct share_wait *w, enum kafka_error result)
{
    write_done(CONTAINER_OF(w, struct offsets_write, share.wait)->loader, result);
}

static struct offsets_write *begin_write(struct offsets_loader *l)
{
    struct offsets_write *w = arena_alloc(&l->arena, sizeof *w);
    *w = (struct offsets_write){ .loader = l,
                                 .committed.cb = on_committed,
                                 .share.wait.cb = on_share_reset };
    l->waiting++;
    return w;
}

static void write_committed(struct offsets_loader *l, struct desk *d,
                            const struct offsets_backup_group *g)
{
    struct offset_batch batch = { .n = 0 };
    for (size_t i = 0; i < g->offsets.n; i++) {
        const struct offsets_backup_offset *o = &g->offsets.at[i];
        const struct cluster_topic *t = topic_of(l, o);
        if (t == NULL) continue;
        struct slice topic = slice_of_text(t->name);
        const struct ledger_offset *stored =
            ledger_offset(ledger_group(d->ledger, g->group_id), topic, o->partition);
        /* An offset in the deleted topic of this name may not have been removed yet. */
        if (stored != NULL && !cluster_is_deleted(opts_of(l)->cluster, stored->topic_id)) continue;
        offset_batch_add(&batch, g->group_id, topic, o->partition,
                         offset_copy(opts_of(l), key_of(l, o), clamped(l, o), o->metadata));
        if (batch.n < OFFSET_BATCH_MAX) continue;
        coordinator_write_start(d, &begin_write(l)->committed, batch.records, batch.n);
        batch.n = 0;
    }
    if (batch.n > 0) coordinator_write_start(d, &begin_write(l)->committed, batch.records, batch.n);
}

static void reset_share_group(struct offsets_loader *l, struct desk *d,
                              const struct offsets_backup_group *g)
{
    struct share_offsets_change *change = &begin_write(l)->share;
    size_t finished_bytes_left = GROUP_FINISHED_BYTES_MAX;
    change->group_id = g->group_id;
    change->items = arena_array(&l->arena, g->offsets.n, sizeof *change->items);
    for (size_t i = 0; i < g->offsets.n; i++) {
        const struct offsets_backup_offset *o = &g->offsets.at[i];
        const struct cluster_topic *t = topic_of(l, o);
        if (t == NULL) continue;
        struct slice finished = clamped_finished(l, o, finished_bytes_left);
        finished_bytes_left -= finished.n;
        change->items[change->n++] =
            (struct share_offsets_item){ .topic = arena_slice(&l->arena, slice_of_text(t->name)),
                                         .partition = o->partition,
                                         .start_offset = clamped(l, o),
                                         .finished = finished };
    }
    enum kafka_error error = change->n > 0 ? share_group_copy_offsets(d, change) : KAFKA_NONE;
    if (change->n == 0 || error != KAFKA_NONE) write_done(l, error);
}

/* A share group outlives the deletion of one topic, and may have other topics. */
static bool may_reset(const struct offsets_loader *l, struct desk *d, struct slice group_id)
{
    if (cluster_restore_id(opts_of(l)->cluster) == 0 && share_group_has_id(d, group_id))
        return true;
    const struct topic_restore_plan *plan = topic_plan(l);
    if (plan != NULL && uuid_equal(plan->source_topic_id, plan->topic_id)) return false;
    return ledger_group(d->ledger, group_id) == NULL &&
           !coordinator_writes_concern(&d->shard, group_id);
}

/* A group of the other type may have taken the id before the restore began, and then keeps it. */
static void write_groups(struct log_ranges *ranges)
{
    struct offsets_loader *l = CONTAINER_OF(ranges, struct offsets_loader, ranges);
    struct desk *d = coordinator_desk_numbered(l->coordinator, l->number);
    l->has_failed |= ranges->failures > 0 || d == NULL || coordinator_writes_in_doubt(&d->shard);
    l->waiting = 1; /* this function */
    for (uint32_t i = 0; !l->has_failed && i < l->backup.groups.n; i++) {
        const struct offsets_backup_group *g = &l->backup.groups.at[i];
        if (g->is_share && may_reset(l, d, g->group_id))
            reset_share_group(l, d, g);
        else if (!g->is_share && !share_group_has_id(d, g->group_id))
            write_committed(l, d, g);
    }
    write_done(l, KAFKA_NONE);
}

/* ---- 2 ---- */

static void ask_end(struct offsets_loader *l, const struct offsets_backup_offset *o)
{
    const struct cluster_topic *t = topic_of(l, o);
    if (t != NULL && t->config.is_tiered) log_ranges_ask(&l->ranges, key_of(l, o));
}

static int32_t local_partitions(const struct offsets_loader *l)
{
    return (int32_t)coordinator_topic_metadata(&l->coordinator->topic)->partitions_n;
}

/* The groups that are named after a topic follow it to a new name. */
static const char *const own_group_suffixes[] = { SQS_GROUP_SUFFIX, REDRIVE_GROUP_SUFFIX };
enum { OWN_GROUPS = sizeof own_group_suffixes / sizeof *own_group_suffixes };

static struct slice own_group(struct offsets_loader *l, struct slice topic, size_t i)
{
    return slice_of_text(
        arena_printf(&l->arena, "%s%s", arena_text(&l->arena, topic), own_group_suffixes[i]));
}

/* Gives the group its name here, and returns whether this coordinator partition restores it. A consumer
 * group has kept its offsets in a source that still exists, and does not move to a copy. */
static bool adopt_group(struct offsets_loader *l, struct offsets_backup_group *g)
{
    const struct topic_restore_plan *plan = topic_plan(l);
    if (plan != NULL) {
        const struct cluster *c = opts_of(l)->cluster;
        const struct cluster_topic *source = cluster_topic_by_id(c, plan->source_topic_id);
        const struct cluster_topic *target = cluster_topic_by_id(c, plan->topic_id);
        if (target == NULL || (!g->is_share && source != NULL && !source->is_deleting))
            return false;
        if (g->is_share && source != target &&
            queue_name_before(g->group_id, FEED_GROUP_SUFFIX).n > 0)
            return false; /* a new topic has no subscribers */
        for (size_t i = 0; g->is_share && i < OWN_GROUPS; i++)
            if (slice_equal(queue_name_before(g->group_id, own_group_suffixes[i]),
                            plan->source_name))
                g->group_id = own_group(l, slice_of_text(target->name), i);
    }
    return coordinator_partition(g->group_id, local_partitions(l)) == l->number;
}

static void ask_ends(struct offsets_loader *l)
{
    struct offsets_backup_group_array *groups = &l->backup.groups;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < groups->n; i++)
        if (adopt_group(l, &groups->at[i])) groups->at[kept++] = groups->at[i];
    groups->n = kept;
    l->ranges = (struct log_ranges){ opts_of(l)->channel, opts_of(l)->cluster, &l->arena,
                                     CALL_TIMEOUT_MS, .cb = write_groups };
    for (const struct offsets_backup_group *g = groups->at; g < groups->at + kept; g++)
        for (uint32_t i = 0; i < g->offsets.n; i++) ask_end(l, &g->offsets.at[i]);
    if (l->ranges.waiting == 0) write_groups(&l->ranges);
}

/* ---- 1 ---- */

static bool decode(struct bucket_request *request, struct buf *file)
{
    struct offsets_loader *l = CONTAINER_OF(request, struct offsets_loader, get);
    if (!offsets_backup_file_decode(buf_slice(file), &l->arena, &l->backup)) return false;
    l->file = buf_ref(file);
    return true;
}

/* The operator has been told that this backup cannot be read, so the restore does not wait for it. */
static bool is_known_as_lost(const struct offsets_loader *l)
{
    const struct int32_array *lost = &cluster_plan(l)->lost_offsets_backups;
    for (uint32_t i = 0; i < lost->n; i++)
        if (lost->at[i] == l->source) return true;
    return false;
}

/* A partition that never had offsets has no backup. */
static void on_downloaded(struct bucket_request *request, const struct bucket_result *result)
{
    struct offsets_loader *l = CONTAINER_OF(request, struct offsets_loader, get);
    char key[BUCKET_KEY_SIZE];
    if (result->outcome == BUCKET_OK) {
        ask_ends(l);
        return;
    }
    l->has_failed |= !bucket_is_damage(result->outcome) && !is_known_as_lost(l);
    if (result->outcome == BUCKET_CORRUPT)
        TRACE_ERROR(opts_of(l)->env->trace,
                    "backup of offsets is corrupt, so its groups start without offsets key=%s",
                    backup_offsets_key(l->source, key));
    next_backup(l);
}

static void download(struct offsets_loader *l)
{
    char key[BUCKET_KEY_SIZE];
    l->get = (struct bucket_request){ .cb = on_downloaded,
                                      .retry_ms = is_known_as_lost(l) ? 0 : BUCKET_RETRY_FOREVER };
    bucket_get(opts_of(l)->bucket, &l->get,
               &(struct bucket_get){ .key = backup_offsets_key(l->source, key),
                                     .size_bytes = OFFSETS_BACKUP_BYTES_MAX,
                                     .is_whole = true,
                                     .is_intact = decode });
}

static bool needs_source(struct offsets_loader *l)
{
    const struct topic_restore_plan *plan = topic_plan(l);
    if (cluster_restore_id(opts_of(l)->cluster) != 0)
        return l->source == l->number || l->sources_end != local_partitions(l);
    if (plan == NULL) return false;
    const struct cluster_topic *target = cluster_topic_by_id(opts_of(l)->cluster, plan->topic_id);
    for (size_t i = 0; target != NULL && i < OWN_GROUPS; i++)
        if (coordinator_partition(own_group(l, slice_of_text(target->name), i), l->sources_end) ==
                l->number &&
            coordinator_partition(own_group(l, plan->source_name, i), l->sources_end) == l->source)
            return true;
    return l->source == l->number;
}

/* Skips the backups that have none of this partition's groups. False if none is left. */
static bool find_source(struct offsets_loader *l)
{
    do {
        for (; l->source < l->sources_end; l->source++)
            if (needs_source(l)) return true;
        l->source = 0;
    } while (cluster_restore_id(opts_of(l)->cluster) == 0 &&
             ++l->plan_index < cluster_restore_plan(opts_of(l)->cluster)->topics.n);
    return false;
}

/* The number of backups that a running restore needs, or 0. */
static int32_t backups_to_load(const struct offsets_loader *l)
{
    const struct cluster *c = opts_of(l)->cluster;
    const struct topic_restore_plan_array *all = &cluster_restore_plan(c)->topics;
    if (cluster_restore_id(c) != 0) return cluster_restore_offsets_partitions(c);
    for (uint32_t i = 0; i < all->n; i++)
        if (cluster_restores_progress(c, all->at[i].topic_id) &&
            coordinator_topic_metadata(&l->coordinator->topic) != NULL)
            return local_partitions(l);
    return 0;
}

static void withdraw_mark(void *arg, struct partition *p)
{
    partition_unmark_restored(p);
}

void offsets_loader_on_metadata(struct offsets_loader *l)
{
    if (l == NULL) return;
    const struct topic_restore_plan_array *all = &cluster_restore_plan(opts_of(l)->cluster)->topics;
    const struct cluster_topic *offsets = coordinator_topic_metadata(&l->coordinator->topic);
    uint32_t n = all->n;
    while (n > 0 && all->at[n - 1].progress_since_ms == 0) n--;
    if (n == 0 || all->at[n - 1].nonce == l->restore_nonce || offsets == NULL) return;
    l->restore_nonce = all->at[n - 1].nonce;
    l->has_failed = true; /* a running load has not covered that topic */
    catalog_each_of_topic(opts_of(l)->catalog, offsets->topic_id, withdraw_mark, NULL);
}

static void on_look(struct env_timer *t)
{
    struct offsets_loader *l = CONTAINER_OF(t, struct offsets_loader, timer);
    int32_t backups = backups_to_load(l);
    bool is_wanted = backups > 0 || cluster_restore_id(opts_of(l)->cluster) != 0;
    bool may_load = is_wanted && bucket_confirm_ownership(opts_of(l)->bucket) && backups > 0;
    for (struct desk *d = NULL;
         may_load && (d = coordinator_next_desk(l->coordinator, d)) != NULL;) {
        if (partition_is_restored(d->shard.partition)) continue;
        l->number = d->shard.number;
        l->plan_index = 0;
        l->source = 0;
        l->sources_end = backups;
        l->has_failed = false;
        bool has_source = find_source(l);
        ASSERT(has_source);
        download(l);
        return;
    }
    env_timer_start_coarse(opts_of(l)->env, t, LOOK_MS, on_look);
}
