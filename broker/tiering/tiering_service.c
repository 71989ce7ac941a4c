/* The tiering extension. Every replica applies its entries to a manifest and serves remote reads.
 * The leader also runs a struct tiering_leader and a struct janitor. */
#include <string.h>

#include "broker/metadata/cluster_changes.h"
#include "broker/metadata/cluster_restore.h"
#include "broker/partition/partition_gap.h"
#include "broker/partition/partition_import.h"
#include "broker/tiering/tiering_backup.h"
#include "broker/tiering/tiering_impl.h"
#include "common/base/order.h"
#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"
#include "common/remote/bucket_node.h"

enum {
    DISK_CHECK_MS = 2000,
    METADATA_DELAY_MS = 100, /* global changes share one pass over the partitions */
    BLOCK_BYTES = 1 << 20,
    BLOCKS_PER_OBJECT_MIN = 8,
    /* Retention sees this many objects one by one. Its next check sees the next ones. */
    RETENTION_OBJECTS_MAX = 4096,
};

const struct cluster_topic *tiered_topic(const struct tiered_partition *tp)
{
    const struct cluster *cluster = tp->service->opts.cluster;
    const struct rlog_id *id = &partition_spec(tp->partition)->id;
    const struct cluster_topic *t = cluster_topic_by_id(cluster, id->topic_id);
    const struct cluster_partition *cp = t != NULL ? cluster_partition(t, id->partition) : NULL;
    bool is_current = cp != NULL && cp->raft_group == id->raft_group && !t->is_deleting &&
                      !tiering_is_restoring(tp->service, tp->partition) &&
                      !bucket_is_rehearsal(tp->service->opts.bucket);
    return is_current ? t : NULL;
}

enum status tiered_propose(struct tiered_partition *tp, const struct tiering_entry *entry,
                           struct proposal *proposal)
{
    struct writer w;
    writer_init(&w, NULL);
    tiering_entry_encode(&w, 0, entry);
    struct buf *payload = writer_finish_buf(&w);
    enum status s =
        partition_propose(tp->partition, EXTENSION_TIERING, buf_slice(payload), proposal);
    buf_unref(payload);
    return s;
}

/* ---- every replica ---- */

static void *create(void *owner, struct partition *p)
{
    struct tiered_partition *tp = calloc(1, sizeof *tp);
    ASSERT(tp != NULL);
    tp->service = owner;
    tp->partition = p;
    list_init(&tp->leader_node);
    list_init(&tp->downloads);
    return tp;
}

static void destroy(void *state)
{
    struct tiered_partition *tp = state;
    ASSERT(tp->leader == NULL);
    downloads_forget(tp);
    manifest_close(&tp->manifest);
    damage_clear_all(tp);
    free(tp->read_error);
    free(tp->archived_text);
    free(tp->restore_loss);
    free(tp);
}

static void on_dropped(void *arg, const struct remote_object *object)
{
    struct tiered_partition *tp = arg;
    damage_clear(tp, object->nonce);
    if (tp->janitor != NULL)
        janitor_discard(tp->janitor,
                        &(struct remote_key){ .kind = REMOTE_KEY_OBJECT, .object = *object });
}

static void tell_janitor(struct janitor *j, const struct tiering_entry *e)
{
    if (e->kind == TIERING_ENTRY_OBJECT)
        janitor_on_chain_changed(j, e->object.object.first_offset);
    else if (e->kind == TIERING_ENTRY_REPAIR)
        janitor_on_chain_changed(j, e->repair.object.first_offset);
    else if (e->kind == TIERING_ENTRY_RELEASE)
        janitor_list_soon(j);
    else if (e->kind != TIERING_ENTRY_LOCAL_START)
        janitor_on_chain_changed(j, 0);
    /* The earlier listing could not judge the orphans, and the damage that it found is forgotten. */
    if (e->kind == TIERING_ENTRY_RECOVER) janitor_list_soon(j);
    janitor_wake(j);
}

static void apply_decoded(struct tiered_partition *tp, const struct tiering_entry *entry,
                          const struct internal_batch *b)
{
    struct partition_facts facts;
    partition_facts(tp->partition, &facts);
    bool had_effect = manifest_apply(&tp->manifest, entry,
                                     &(struct manifest_context){
                                         .term = b->term,
                                         .entry_offset = (uint64_t)b->offset,
                                         .log_start_offset = facts.log_start_offset,
                                         .on_dropped = on_dropped,
                                         .arg = tp,
                                     });
    if (entry->kind == TIERING_ENTRY_RECOVER || entry->kind == TIERING_ENTRY_RESTORED)
        damage_clear_all(tp);
    if (entry->kind == TIERING_ENTRY_RESTORED) { /* the import's error would hide the whole loss */
        free(tp->read_error);
        tp->read_error = NULL;
    }
    restore_loss_update(tp);
    if (tp->leader == NULL) return;
    tiering_leader_on_entry(tp->leader, had_effect);
    tell_janitor(tp->janitor, entry);
}

static enum status apply_entry(void *state, const struct internal_batch *b, uint64_t index)
{
    struct tiering_entry entry;
    struct arena arena;
    struct reader r = reader_of(b->payload);
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    tiering_entry_decode(&r, 0, &arena, &entry);
    if (reader_done(&r) == STATUS_OK) apply_decoded(state, &entry, b);
    arena_close(&arena);
    return reader_done(&r);
}

static bool is_importing(const void *state)
{
    return ((const struct tiered_partition *)state)->manifest.restore.phase ==
           RESTORE_PHASE_IMPORTING;
}

/* A restore brings an untiered partition back empty, and a partition that is added to a restored topic
 * may have existed after the backup. Nothing tells where they had ended. */
static bool needs_gap(const struct tiering_service *s, const struct partition *p)
{
    const struct cluster *cluster = s->opts.cluster;
    if (!partition_is_blank(p)) return false;
    if (cluster_restore_id(cluster) != 0) return !partition_spec(p)->config.is_tiered;
    const struct cluster_topic *t = cluster_topic_by_id(cluster, partition_spec(p)->id.topic_id);
    return t != NULL && t->partitions_n > 0 &&
           t->partitions[0].raft_group <= cluster_restore_plan(cluster)->cluster.last_raft_group &&
           t->mirror == NULL;
}

static void follow_settings_soon(struct tiering_service *s);

static enum status check_writable(void *service, const struct partition *p)
{
    const struct tiered_partition *tp = partition_extension(p, EXTENSION_TIERING);
    if (tp != NULL && tp->sealed_until_ms != 0 && env_now_ms(tiered_env(tp)) < tp->sealed_until_ms)
        return STATUS_UNAVAILABLE;
    if (!needs_gap(service, p))
        return tiering_is_restoring(service, p) ? STATUS_UNAVAILABLE : STATUS_OK;
    follow_settings_soon(service); /* in case the proposal of the gap has failed */
    return STATUS_UNAVAILABLE;
}

static enum status apply_batch(void *state, const struct record_batch *b)
{
    struct tiered_partition *tp = state;
    if (tp->leader != NULL) tiering_leader_on_batch(tp->leader, b->bytes.n);
    if (tp->janitor != NULL && (uint64_t)b->base_offset == tp->manifest.restore.end_offset)
        janitor_wake(tp->janitor); /* see restored_marker_offset */
    return STATUS_OK;
}

static void apply_log_start(void *state, uint64_t offset)
{
    struct tiered_partition *tp = state;
    if (offset > tp->manifest.chain.end_offset) tp->gap_end_offset = offset;
    manifest_apply_log_start(&tp->manifest, &(struct manifest_context){ .log_start_offset = offset,
                                                                        .on_dropped = on_dropped,
                                                                        .arg = tp });
    restore_loss_update(tp);
    if (tp->leader == NULL) return;
    tiering_leader_wake(tp->leader);
    janitor_wake(tp->janitor);
}

static void *freeze(const void *state)
{
    struct manifest *copy = malloc(sizeof *copy);
    ASSERT(copy != NULL);
    *copy = manifest_copy(&((const struct tiered_partition *)state)->manifest);
    return copy;
}

static struct buf *save_frozen(void *take_frozen)
{
    struct buf *bytes = manifest_save(take_frozen);
    manifest_close(take_frozen);
    free(take_frozen);
    return bytes;
}

static enum status load(void *state, struct slice bytes)
{
    struct tiered_partition *tp = state;
    enum status s = manifest_load(&tp->manifest, bytes);
    restore_loss_update(tp);
    return s;
}

/* ---- retention and compaction ---- */

static uint64_t local_start_offset(const void *state)
{
    return ((const struct tiered_partition *)state)->manifest.local_start_offset;
}

static uint64_t uploaded_end_offset(const void *state)
{
    const struct manifest *m = &((const struct tiered_partition *)state)->manifest;
    return m->chain.generation == 0 || m->is_closed ? UINT64_MAX : m->chain.end_offset;
}

static uint64_t compaction_end_offset(const void *state)
{
    const struct tiered_partition *tp = state;
    const struct manifest *m = &tp->manifest;
    struct partition_facts facts;
    partition_facts(tp->partition, &facts);
    /* Compaction would remove tombstones whose values stay readable in the bucket. */
    if (m->rebuild.generation != 0 || m->local_start_offset > facts.log_start_offset) return 0;
    return uploaded_end_offset(state);
}

/* The part of a segment from the offset on, with its size in proportion. */
static struct rlog_segment_facts segment_from(struct rlog_segment_facts s, uint64_t offset)
{
    if (s.offset_base >= offset) return s;
    double share = s.offset_end <= offset
                       ? 0
                       : (double)(s.offset_end - offset) / (double)(s.offset_end - s.offset_base);
    s.size_bytes = (uint64_t)(share * (double)s.size_bytes);
    s.barrier_bytes = (uint64_t)(share * (double)s.barrier_bytes);
    return s;
}

/* A backup's retention time may be outdated, and the bucket has the only copy. The operator gets time
 * to correct it. A restore begins a generation, whose number is the wall time. */
static bool is_just_restored(const struct tiered_partition *tp, const struct remote_object *o)
{
    enum { DELETION_DELAYS = 6 }; /* an hour by default */
    const struct manifest *m = &tp->manifest;
    return o->first_offset < m->restore.end_offset && o->generation < m->chain.generation &&
           env_wall_ms(tiered_env(tp)) - (int64_t)m->chain.generation <
               DELETION_DELAYS * tp->service->opts.config->delete_after_ms;
}

static void add_objects(const void *state, struct rlog_segment_facts **segments, size_t *n)
{
    const struct object_chain *chain = &((const struct tiered_partition *)state)->manifest.chain;
    if (chain->objects.n == 0) return;
    ARRAY_OF(struct rlog_segment_facts) all = { 0 };
    uint64_t rest_bytes = chain->size_bytes;
    for (size_t i = 0; i < chain->objects.n && i < RETENTION_OBJECTS_MAX; i++) {
        const struct remote_object *o = &chain->objects.at[i];
        int64_t newest_ms = is_just_restored(state, o) ? INT64_MAX : o->max_timestamp_ms;
        ARRAY_APPEND(&all, (struct rlog_segment_facts){ .offset_end = chain_object_end(chain, i),
                                                        .size_bytes = o->size_bytes,
                                                        .timestamp_max_ms = newest_ms });
        rest_bytes -= o->size_bytes;
    }
    if (chain->objects.n > RETENTION_OBJECTS_MAX)
        ARRAY_APPEND(&all, (struct rlog_segment_facts){ .offset_end = chain->end_offset,
                                                        .size_bytes = rest_bytes,
                                                        .timestamp_max_ms = INT64_MAX });
    for (size_t i = 0; i < *n; i++)
        if ((*segments)[i].offset_end > chain->end_offset || i + 1 == *n)
            ARRAY_APPEND(&all, segment_from((*segments)[i], chain->end_offset));
    free(*segments);
    *segments = all.at;
    *n = all.n;
}

static void on_retention_check(void *state)
{
    struct tiered_partition *tp = state;
    if (tp->leader != NULL) tiering_leader_wake(tp->leader);
}

/* ---- the leader ---- */

static void on_disk_timer(struct env_timer *t)
{
    struct tiering_service *s = CONTAINER_OF(t, struct tiering_service, disk_timer);
    LIST_FOR_EACH(node, &s->leaders)
    {
        struct tiered_partition *tp = LIST_ENTRY(node, struct tiered_partition, leader_node);
        if (replica_has_low_voter(partition_replica(tp->partition)))
            tiering_leader_wake(tp->leader);
    }
    env_timer_start_coarse(s->opts.env, t, DISK_CHECK_MS, on_disk_timer);
}

static void lead(void *state)
{
    struct tiered_partition *tp = state;
    struct tiering_service *s = tp->service;
    if (list_is_empty(&s->leaders))
        env_timer_start_coarse(s->opts.env, &s->disk_timer, DISK_CHECK_MS, on_disk_timer);
    list_push_back(&s->leaders, &tp->leader_node);
    janitor_start(tp);
    tiering_leader_start(tp);
    restorer_follow(tp);
}

static void resign(void *state)
{
    struct tiered_partition *tp = state;
    struct tiering_service *s = tp->service;
    restorer_stop(tp);
    partition_verifiers_stop(tp);
    tiering_leader_stop(tp);
    janitor_stop(tp);
    list_remove(&tp->leader_node);
    if (list_is_empty(&s->leaders)) env_timer_stop(s->opts.env, &s->disk_timer);
}

static void applied(void *state)
{
    tiering_leader_on_applied(((struct tiered_partition *)state)->leader);
}

static const struct remote_log remote_log = {
    .local_start_offset = local_start_offset,
    .read = remote_read,
    .find = remote_find,
    .add_objects = add_objects,
    .uploaded_end_offset = uploaded_end_offset,
    .compaction_end_offset = compaction_end_offset,
    .hurry_before_trim = tiering_hurry_before_trim,
    .on_retention_check = on_retention_check,
    .restored_end_offset = restored_end_offset,
    .is_restoring = tiering_is_restoring,
};

static const struct extension_type tiering_extension = {
    .entry_type = ENTRY_TIERING,
    .section = SECTION_TIERING,
    .create = create,
    .destroy = destroy,
    .apply_entry = apply_entry,
    .apply_batch = apply_batch,
    .apply_log_start = apply_log_start,
    .freeze = freeze,
    .save_frozen = save_frozen,
    .load = load,
    .lead = lead,
    .resign = resign,
    .applied = applied,
    .is_importing = is_importing,
    .check_writable = check_writable,
    .remote_log = &remote_log,
};

const struct manifest *tiering_manifest(const struct partition *p)
{
    const struct tiered_partition *tp = partition_extension(p, EXTENSION_TIERING);
    return tp != NULL ? &tp->manifest : NULL;
}

enum status tiering_purge_preserved(struct tiering_service *s, struct partition *p)
{
    struct uuid topic_id = partition_spec(p)->id.topic_id;
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (s->opts.bucket == NULL || (is_staging_topic(topic_id) && tiering_manifest(p) == NULL) ||
        internal_topic_of(topic_id) != INTERNAL_TOPIC_NONE)
        return STATUS_NOT_FOUND;
    if (tiering_is_restoring(s, p)) return STATUS_BUSY;
    if (facts.role != REPLICA_LEADER) return STATUS_NOT_LEADER;
    const struct tiered_partition *tp = partition_extension_attach(p, EXTENSION_TIERING);
    if (tp->leader == NULL) return STATUS_NOT_LEADER;
    tiering_leader_release_fences(tp->leader);
    return STATUS_OK;
}

/* ---- events ---- */

static void plan_missing_gap(const struct tiering_service *s, struct partition *p)
{
    const struct partition_spec *spec = partition_spec(p);
    if (!needs_gap(s, p)) return;
    int64_t offsets = spec->config.is_tiered ? GAP_BURST_OFFSETS : GAP_ESTIMATE_OFFSETS_MAX;
    (void)partition_copy_gap(p, (1 + earlier_restores(s->opts.cluster, &spec->id)) * offsets);
}

void tiering_service_on_leadership(struct tiering_service *s, struct partition *p)
{
    plan_missing_gap(s, p);
    if (!partition_spec(p)->config.is_tiered) return;
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (facts.role == REPLICA_LEADER) partition_extension_attach(p, EXTENSION_TIERING);
}

static void follow_settings(void *service, struct partition *p)
{
    tiering_service_on_leadership(service, p);
    struct tiered_partition *tp = partition_extension(p, EXTENSION_TIERING);
    if (tp == NULL || tp->leader == NULL) return;
    restorer_follow(tp);
    tiering_leader_wake(tp->leader);
    janitor_wake(tp->janitor);
}

static void on_metadata_timer(struct env_timer *t)
{
    struct tiering_service *s = CONTAINER_OF(t, struct tiering_service, metadata_timer);
    catalog_each(s->opts.catalog, follow_settings, s);
}

static void follow_settings_soon(struct tiering_service *s)
{
    if (s->on_closed == NULL && !env_timer_is_running(&s->metadata_timer))
        env_timer_start(s->opts.env, &s->metadata_timer, METADATA_DELAY_MS, on_metadata_timer);
}

void tiering_service_on_metadata(struct tiering_service *s)
{
    bool is_in_use = s->opts.bucket != NULL || !list_is_empty(&s->leaders);
    if (!is_in_use || s->on_closed != NULL) return;
    const struct cluster_changes *changes = cluster_changes(s->opts.cluster);
    for (size_t i = 0; i < changes->topics.n; i++)
        catalog_each_of_topic(s->opts.catalog, changes->topics.at[i], follow_settings, s);
    if (changes->is_global) follow_settings_soon(s);
}

/* ---- lifetime ---- */

struct tiering_service *tiering_service_new(const struct tiering_service_opts *opts)
{
    struct tiering_service *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->opts = *opts;
    size_t memory_bytes = (size_t)opts->config->memory_bytes;
    s->object_bytes = min_u64((size_t)opts->config->object_bytes, memory_bytes / 4);
    s->block_bytes = min_u64(BLOCK_BYTES, s->object_bytes / BLOCKS_PER_OBJECT_MIN);
    s->upload_bytes_max = min_u64(UPLOADS_RUNNING_MAX * s->object_bytes, memory_bytes / 2);
    s->cache_bytes_max = memory_bytes - s->upload_bytes_max;
    list_init(&s->leaders);
    list_init(&s->uploads_waiting);
    list_init(&s->retries_waiting);
    list_init(&s->verifiers_waiting);
    list_init(&s->janitors_waiting);
    list_init(&s->janitors_held);
    list_init(&s->downloads_waiting);
    list_init(&s->cache);
    partition_shard_extend(catalog_shard(opts->catalog), EXTENSION_TIERING, &tiering_extension, s);
    tiering_metrics_open(s);
    return s;
}

static void on_closing(struct env_deferred *d)
{
    struct tiering_service *s = CONTAINER_OF(d, struct tiering_service, closing);
    s->on_closed(s->on_closed_arg);
}

void tiering_service_end_operation(struct tiering_service *s)
{
    ASSERT(s->operations_n > 0);
    if (--s->operations_n == 0 && s->on_closed != NULL)
        env_defer(s->opts.env, &s->closing, on_closing);
}

static void forget_downloads(void *arg, struct partition *p)
{
    struct tiered_partition *tp = partition_extension(p, EXTENSION_TIERING);
    if (tp != NULL) downloads_forget(tp);
}

void tiering_service_close(struct tiering_service *s, void (*on_closed)(void *arg), void *arg)
{
    ASSERT(list_is_empty(&s->leaders));
    s->operations_n++;
    s->on_closed = on_closed;
    s->on_closed_arg = arg;
    catalog_each(s->opts.catalog, forget_downloads, NULL);
    env_timer_stop(s->opts.env, &s->metadata_timer);
    tiering_service_end_operation(s);
}

void tiering_service_free(struct tiering_service *s)
{
    if (s == NULL) return;
    env_timer_stop(s->opts.env, &s->metadata_timer);
    env_timer_stop(s->opts.env, &s->cache_timer);
    env_timer_stop(s->opts.env, &s->upload_timer);
    env_defer_cancel(&s->upload_turn);
    env_defer_cancel(&s->verifier_turn);
    free(s);
}
