/* 1. List the history of the backups. Download one, decrypt it, and read its tables into memory.
 *    Before an older backup, read the access rules of the newest one that is intact.
 * 2. Download and decode each backup of the offsets.
 * 3. List the bucket. The keys of a partition are adjacent, so one partition is held at a time.
 *
 * A failure in step 1 or 3 ends the reading. In step 2, only a store that stays unavailable does,
 * because that says nothing about the backup. One topic needs only step 3. */
#include "controller/restore/restore_source.h"

#include <inttypes.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/file_option.h"
#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"
#include "common/config/topic.h"
#include "common/config/topic_role.h"
#include "common/remote/backup_keys.h"
#include "common/remote/offsets_backup_file.h"
#include "common/storage/durable.h"
#include "controller/plan/placement.h"
#include "controller/reconcile/file_agreement.h"
#include "controller/restore/restore_access.h"
#include "controller/state/backup_task.h"
#include "controller/state/group_configs.h"
#include "controller/state/kept_parts.h"
#include "controller/state/query_mirrors.h"
#include "controller/state/remote_purges.h"
#include "controller/state/restore_state.h"
#include "controller/state/schemas.h"
#include "controller/state/stored_mode.h"
#include "controller/state/topic_defaults.h"
#include "proto/config_entries.h"
#include "proto/gen/access_tables.h"

enum {
    RETRY_MS = 10000,
    OFFSETS_RETRY_MS = 30000, /* a backup that stays rejected counts as lost */
    UNKNOWN_TOPICS_LOGGED_MAX = 100,
    BACKUPS_SHOWN_MAX = 1000,
};

static void list_bucket(struct restore_source *s);
static void check_next_offsets(struct restore_source *s);

static struct restore_source *source_new(const struct restore_source_opts *opts)
{
    struct restore_source *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->opts = *opts;
    arena_init(&s->arena, SIZE_MAX); /* in proportion to LIMIT_BACKUP_BYTES */
    s->preview.unknown_topic_ids.at =
        arena_array(&s->arena, UNKNOWN_TOPICS_LOGGED_MAX, sizeof(struct uuid));
    return s;
}

static void backup_path(const struct restore_source *s, char path[STORAGE_PATH_SIZE])
{
    path_join(path, s->opts.config->data,
              s->opts.scratch_name != NULL ? s->opts.scratch_name : "lost-cluster.db");
}

static void close_backup(const struct restore_source *s, struct store *take_store)
{
    char path[STORAGE_PATH_SIZE];
    backup_path(s, path);
    store_close(take_store);
    backup_remove(s->opts.env, path);
}

void restore_source_free(struct restore_source *s)
{
    if (s == NULL) return;
    if (s->opts.store != NULL) backup_tasks_abandon(s->opts.store, s);
    if (s->schemas != NULL) close_backup(s, s->schemas);
    bucket_cancel(&s->request);
    bucket_cancel(&s->download.request);
    env_defer_cancel(&s->next_download);
    restore_listing_close(&s->listing);
    history_listing_close(&s->history);
    expected_ends_close(&s->expected);
    ARRAY_FREE(&s->deleted_topics);
    ARRAY_FREE(&s->revived_topics);
    access_unref(s->access);
    access_unref(s->newest_access);
    arena_close(&s->arena);
    free(s);
}

/* ---- 2 ---- */

/* False if the file is corrupt. */
static bool read_offsets(struct bucket_request *request, struct buf *file)
{
    struct restore_source *s = CONTAINER_OF(request, struct restore_source, request);
    struct arena arena;
    struct offsets_backup backup;
    arena_init(&arena, SIZE_MAX);
    bool is_valid = offsets_backup_file_decode(buf_slice(file), &arena, &backup);
    if (is_valid) expected_ends_add(&s->expected, backup.uploaded_ends);
    if (is_valid && backup.forgotten_ms > s->forgotten_ms) s->forgotten_ms = backup.forgotten_ms;
    arena_close(&arena);
    return is_valid;
}

/* Below feature level 4, a coordinator without offsets wrote no backup. */
static void on_offsets_read(struct bucket_request *request, const struct bucket_result *result)
{
    struct restore_source *s = CONTAINER_OF(request, struct restore_source, request);
    struct int32_array *lost = &s->preview.lost_offsets_backups;
    if (result->outcome == BUCKET_UNAVAILABLE) {
        char key[BUCKET_KEY_SIZE];
        err_set(
            &s->detail,
            "%s cannot be read: %s; try again, or delete that object to restore without its groups' offsets",
            backup_offsets_key(s->offsets_partition, key), result->message);
        s->state = SOURCE_FAILED;
        return;
    }
    bool is_usable = result->outcome == BUCKET_OK ||
                     (result->outcome == BUCKET_NOT_FOUND && s->feature_level < FEATURE_LEVEL_4);
    if (!is_usable) lost->at[lost->n++] = s->offsets_partition;
    s->offsets_partition++;
    check_next_offsets(s);
}

static void check_next_offsets(struct restore_source *s)
{
    char key[BUCKET_KEY_SIZE];
    if (!s->opts.checks_offsets || s->consumer_offsets == NULL ||
        s->offsets_partition == s->consumer_offsets->row.partitions) {
        list_bucket(s);
        return;
    }
    err_set(&s->detail, "reading the backups of the groups' offsets");
    s->request = (struct bucket_request){ .cb = on_offsets_read, .retry_ms = OFFSETS_RETRY_MS };
    bucket_get(s->opts.bucket, &s->request,
               &(struct bucket_get){ .key = backup_offsets_key(s->offsets_partition, key),
                                     .size_bytes = OFFSETS_BACKUP_BYTES_MAX,
                                     .is_whole = true,
                                     .is_intact = read_offsets });
}

/* ---- 3 ---- */

static int by_id(const void *a, const void *b)
{
    return memcmp(&((const struct source_topic *)a)->row.topic_id,
                  &((const struct source_topic *)b)->row.topic_id, sizeof(struct uuid));
}

struct source_topic *restore_source_topic(const struct restore_source *s, struct uuid topic_id)
{
    const struct source_topic key = { .row.topic_id = topic_id };
    return bsearch(&key, s->topics, s->topics_n, sizeof key, by_id);
}

static void add_chain(struct restore_cluster_topic *t, int32_t partition,
                      const struct restore_chain *chain)
{
    t->size_bytes += chain->size_bytes;
    t->offsets += chain->end_offset - chain->first_offset;
    if (chain->max_timestamp_ms > t->newest_ms) t->newest_ms = chain->max_timestamp_ms;
    const struct remote_object *hole = NULL; /* the first */
    for (size_t i = chain->objects.n; i-- > 0;) {
        if (!restore_is_hole(&chain->objects.at[i])) continue;
        hole = &chain->objects.at[i];
        t->offsets -= hole->end_offset - hole->first_offset;
    }
    bool stops = chain->missing_end_offset != 0;
    if (!stops && hole == NULL) return;
    /* A gap that leaves the operator a choice is the better example. */
    if (t->gaps++ > 0 && (!stops || t->missing_end_offset < t->gap_end_offset)) return;
    t->gap_partition = partition;
    t->gap_first_offset = stops ? chain->end_offset : hole->first_offset;
    t->gap_end_offset = stops ? chain->lost_end_offset : hole->end_offset;
    t->missing_end_offset = stops ? chain->missing_end_offset : hole->end_offset;
}

static uint64_t expired_offsets(const struct restore_chain *chain, int64_t older_than_ms)
{
    size_t n = 0;
    while (n < chain->objects.n && remote_object_newest_ms(&chain->objects.at[n]) < older_than_ms)
        n++;
    uint64_t offset = n < chain->objects.n ? chain->objects.at[n].first_offset : chain->end_offset;
    return offset > chain->first_offset ? offset - chain->first_offset : 0;
}

static bool is_selected(const struct restore_source *s, int32_t partition)
{
    for (uint32_t i = 0; i < s->partitions.n; i++)
        if (s->partitions.at[i] == partition) return true;
    return s->partitions.n == 0;
}

static void finish_partition(struct restore_source *s)
{
    struct source_topic *t = restore_source_topic(s, s->listed.topic_id);
    if (t != NULL && t->summary.kind == RESTORE_CLUSTER_TOPIC_KIND_UNTIERED)
        t->summary.has_unused_objects |= s->listing.objects.n > 0;
    if (t != NULL && t->summary.kind == RESTORE_CLUSTER_TOPIC_KIND_TIERED &&
        is_selected(s, s->listed.partition)) {
        /* Partitions that were added after the backup return with their records. */
        if (s->listed.partition >= t->row.partitions && s->listing.markers.n > 0)
            t->summary.partitions = t->row.partitions = s->listed.partition + 1;
        struct restore_chain chain = restore_chain_bridge(&s->listing, s->opts.gaps);
        expected_ends_apply(&s->expected, s->listed, &chain);
        t->has_new_gap |= chain.has_new_hole || chain.missing_end_offset != 0;
        add_chain(&t->summary, s->listed.partition, &chain);
        if (s->opts.verifier != NULL) chain_verifier_add(s->opts.verifier, s->listed, &chain);
        for (uint32_t i = 0; i < s->partitions.n; i++)
            if (s->partitions.at[i] == s->listed.partition)
                s->preview.restored_end_offsets.at[i] = (int64_t)chain.end_offset;
        if (t->retention_ms >= 0)
            t->summary.expired_offsets +=
                expired_offsets(&chain, env_wall_ms(s->opts.env) - t->retention_ms);
        restore_chain_close(&chain);
    }
    restore_listing_close(&s->listing);
}

static void finish_vanished_partitions(struct restore_source *s)
{
    for (size_t i = 0; i < s->expected.rows.n; i++) {
        const struct uploaded_end *row = &s->expected.rows.at[i];
        s->listed = (struct remote_partition){ row->topic_id, row->partition };
        if (row->end_offset != 0) finish_partition(s);
    }
}

static void note_unknown_topic(struct restore_source *s, struct uuid topic_id, const char *text)
{
    struct uuid_array *ids = &s->preview.unknown_topic_ids;
    if (uuid_equal(s->last_unknown, topic_id)) return;
    s->last_unknown = topic_id;
    s->preview.unknown_topics++;
    if (ids->n == UNKNOWN_TOPICS_LOGGED_MAX) return;
    ids->at[ids->n++] = topic_id;
    TRACE_INFO(s->opts.env->trace, "bucket has a topic that the backup lacks topic_id=%s", text);
}

static bool is_unfinished_copy(const struct topic_restore_plan *plan)
{
    return !plan->is_done && !uuid_equal(plan->source_topic_id, plan->topic_id);
}

/* The objects of such a topic may be the only ones with its records, so they are not purged. */
static bool was_being_copied(const struct restore_source *s, struct uuid topic_id)
{
    for (uint32_t i = 0; i < s->topic_restores.n; i++)
        if (is_unfinished_copy(&s->topic_restores.at[i]) &&
            uuid_equal(s->topic_restores.at[i].source_topic_id, topic_id))
            return true;
    return false;
}

static bool has_tiered_target(const struct restore_source *s, const struct source_topic *staging)
{
    struct slice target = config_entries_value(&staging->configs, STAGING_DELIVER_TO);
    for (const struct source_topic *t = s->topics; t < s->topics + s->topics_n; t++)
        if (slice_equal_text(target, t->row.name))
            return t->summary.kind == RESTORE_CLUSTER_TOPIC_KIND_TIERED &&
                   !is_staging_topic(t->row.topic_id);
    return false;
}

/* Brokers back a staging topic up, and restore it, only together with its target. */
static void classify_staging_topics(struct restore_source *s)
{
    if (s->feature_level < FEATURE_LEVEL_5) return;
    for (struct source_topic *t = s->topics; t < s->topics + s->topics_n; t++) {
        if (!is_staging_topic(t->row.topic_id) ||
            t->summary.kind == RESTORE_CLUSTER_TOPIC_KIND_DELETED)
            continue;
        t->retention_ms = -1;
        t->summary.kind = has_tiered_target(s, t) ? RESTORE_CLUSTER_TOPIC_KIND_TIERED
                                                  : RESTORE_CLUSTER_TOPIC_KIND_STAGING;
    }
}

/* Whether offsets that were deleted after the chosen backup may have left the bucket. */
static bool may_lack_deleted_offsets(const struct restore_source *s)
{
    return s->chosen_backup_ms != 0 && s->consumer_offsets != NULL &&
           (s->feature_level < FEATURE_LEVEL_5 || s->forgotten_ms >= s->chosen_backup_ms);
}

/* `definition` may be NULL. A deletion whose time is unknown counts from now. */
static void add_deleted(struct restore_source *s, struct uuid topic_id, const char *name,
                        const struct topic_definition *definition)
{
    struct kept_topic *kept = NULL;
    if (definition != NULL) {
        kept = arena_alloc(&s->arena, sizeof *kept);
        *kept = (struct kept_topic){ .name = arena_slice(&s->arena, slice_of_text(name)),
                                     .definition = *definition };
        if (definition->deleted_ms == 0) kept->definition.deleted_ms = env_wall_ms(s->opts.env);
    }
    ARRAY_APPEND(&s->deleted_topics, (struct deleted_source_topic){ topic_id, kept });
}

/* The backup is older than the deletion, which has noted the topic's staging topics (kept_parts.h). */
static struct config_entry_array with_staging_notes(struct restore_source *s,
                                                    const struct source_topic *target)
{
    ARRAY_OF(struct config_entry) all = { 0 };
    for (uint32_t i = 0; i < target->configs.n; i++) ARRAY_APPEND(&all, target->configs.at[i]);
    for (const struct source_topic *t = s->topics; t < s->topics + s->topics_n; t++)
        if (is_staging_topic(t->row.topic_id) &&
            slice_equal_text(config_entries_value(&t->configs, STAGING_DELIVER_TO),
                             target->row.name))
            ARRAY_APPEND(&all, kept_parts_staging_note(&s->arena, (uint32_t)(t - s->topics),
                                                       t->row.topic_id));
    struct config_entry_array out = { .at = arena_array(&s->arena, all.n, sizeof *out.at) };
    for (; out.n < all.n; out.n++) out.at[out.n] = all.at[out.n];
    ARRAY_FREE(&all);
    return out;
}

/* The marker is the topic's last key. Undoing a deletion is a reason to choose an older backup. */
static void note_deletion(struct restore_source *s, struct uuid topic_id)
{
    struct source_topic *t = restore_source_topic(s, topic_id);
    struct uuid_array *ids = &s->preview.unknown_topic_ids;
    if (was_being_copied(s, topic_id) ||
        (t != NULL && (s->chosen_backup_ms != 0 || s->prefix[0] != '\0'))) {
        ARRAY_APPEND(&s->revived_topics, topic_id);
        if (t == NULL) return;
        t->summary.may_lack_offsets = may_lack_deleted_offsets(s);
        t->summary.was_deleted |= s->chosen_backup_ms != 0;
        return;
    }
    if (t != NULL) {
        t->summary = (struct restore_cluster_topic){ .name = t->summary.name,
                                                     .topic_id = topic_id,
                                                     .kind = RESTORE_CLUSTER_TOPIC_KIND_DELETED,
                                                     .partitions = t->row.partitions,
                                                     .newest_ms = -1 };
        add_deleted(s, topic_id, t->row.name,
                    &(struct topic_definition){ .partitions = t->row.partitions,
                                                .replication_wish = t->row.replication_wish,
                                                .configs = with_staging_notes(s, t) });
    } else {
        add_deleted(s, topic_id, NULL, NULL);
    }
    s->preview.unknown_topics -= uuid_equal(s->last_unknown, topic_id);
    ids->n -= ids->n > 0 && uuid_equal(ids->at[ids->n - 1], topic_id);
}

/* A key begins with "<topic id>/", and goes on with "<partition>/" or is the topic's deletion marker. */
static void take_key(struct restore_source *s, const struct bucket_object *object)
{
    const char *slash = strchr(object->key, '/');
    struct remote_partition p = { .partition = 0 };
    char id[UUID_TEXT_SIZE], *end = NULL;
    if (strncmp(object->key, BACKUP_OFFSETS_PREFIX, strlen(BACKUP_OFFSETS_PREFIX)) == 0)
        s->preview.lacks_offsets = s->preview.lost_offsets_backups.n > 0;
    if (slash == NULL || (size_t)(slash - object->key) != sizeof id - 1) return;
    slice_to_text(slice_of(object->key, sizeof id - 1), id, sizeof id);
    if (!uuid_from_text(id, &p.topic_id)) return;
    struct source_topic *t = restore_source_topic(s, p.topic_id);
    if (strcmp(slash + 1, REMOTE_DELETION_MARKER) == 0) {
        note_deletion(s, p.topic_id);
        return;
    }
    long partition = strtol(slash + 1, &end, 10);
    if (*end != '/' || partition < 0 || partition >= LIMIT_PARTITIONS_PER_TOPIC) return;
    p.partition = (int32_t)partition;
    if (t == NULL) {
        note_unknown_topic(s, p.topic_id, id);
        return;
    }
    if (!uuid_equal(p.topic_id, s->listed.topic_id) || p.partition != s->listed.partition)
        finish_partition(s);
    s->listed = p;
    t->summary.archived_objects += object->is_archived && object->size_bytes > 0;
    /* The partition's leader reports a listing that is too long. */
    (void)restore_listing_add(&s->listing, p, object);
}

static void on_listed(struct bucket_request *request, const struct bucket_result *result)
{
    struct restore_source *s = CONTAINER_OF(request, struct restore_source, request);
    if (result->outcome != BUCKET_OK) {
        err_set(&s->detail, "the bucket cannot be listed: %s", result->message);
        s->state = SOURCE_FAILED;
        return;
    }
    for (size_t i = 0; i < result->objects_n; i++) take_key(s, &result->objects[i]);
    s->keys += result->objects_n;
    err_set(&s->detail, "listing the bucket: %zu objects so far", s->keys);
    if (result->has_more) return;
    finish_partition(s);
    classify_staging_topics(s); /* the listing may have shown that a target is deleted */
    finish_vanished_partitions(s);
    s->state = SOURCE_READY;
}

static void list_bucket(struct restore_source *s)
{
    err_set(&s->detail, "listing the bucket");
    s->request = (struct bucket_request){ .cb = on_listed, .retry_ms = RETRY_MS };
    bucket_list(s->opts.bucket, &s->request,
                &(struct bucket_list){ s->prefix, .wants_all_pages = true });
}

/* ---- 1 ---- */

static struct config_entry_array entries_of(struct restore_source *s,
                                            const struct config_rows *rows)
{
    struct config_entry_array entries;
    bool fits = config_entry_array_init(&entries, &s->arena, (uint32_t)rows->n + 1);
    ASSERT(fits);
    entries.n = 0;
    for (size_t i = 0; i < rows->n; i++) {
        /* The backup's mode could open the new cluster, or lock out its administrator. */
        if (stored_mode_owns_row(rows->at[i].name)) continue;
        /* A restored cluster has its own brokers. See read_defaults. */
        if (file_option_is_row(rows->at[i].name)) continue;
        entries.at[entries.n].name = slice_of_text(rows->at[i].name);
        entries.at[entries.n++].value = slice_of_text(rows->at[i].value);
    }
    return entries;
}

static void add_cluster_config(struct restore_source *s, const char *name, const char *value)
{
    s->cluster_configs.at[s->cluster_configs.n++] =
        (struct config_entry){ .name = slice_of_text(name), .value = slice_of_text(value) };
}

/* Where the files of `store` have kept records for longer than this cluster's would, their value
 * becomes a setting of the cluster. A backup that 0.7.0 has written does not have those values. */
static void read_defaults(struct restore_source *s, struct store *store)
{
    struct config_rows theirs, ours = { 0 };
    bool fits = query_cluster_configs(store, &s->arena, &theirs) == STATUS_OK &&
                (s->opts.store == NULL ||
                 query_cluster_configs(s->opts.store, &s->arena, &ours) == STATUS_OK);
    ASSERT(fits);
    s->cluster_configs = entries_of(s, &theirs);
    s->tiers_by_default = tiering_default_of(store) == TIERING_DEFAULT_ON;
    for (enum file_option i = FILE_RETENTION_MS; i <= FILE_RETENTION_BYTES; i++) {
        int64_t original, local;
        if (!file_agreement_stored(&theirs, i, &original) ||
            !slice_is_null(config_entries_value(&s->cluster_configs, file_option_name(i))))
            continue;
        if (!file_agreement_stored(&ours, i, &local) || file_option_is_safer(i, original, local))
            add_cluster_config(s, file_option_name(i),
                               arena_printf(&s->arena, "%" PRId64, original));
    }
    if (s->opts.store != NULL && store_feature_level(s->opts.store) >= FEATURE_LEVEL_8)
        add_cluster_config(s, FILE_TIERING_ROW, s->tiers_by_default ? "true" : "false");
}

static void apply_configs(struct topic_config *config, const struct config_entry_array *entries)
{
    for (uint32_t i = 0; i < entries->n; i++) {
        const struct topic_option *of_broker = topic_option_of_broker(entries->at[i].name);
        topic_config_apply(config,
                           of_broker != NULL ? slice_of_text(of_broker->name) : entries->at[i].name,
                           entries->at[i].value);
    }
}

static void summarize(struct restore_source *s, struct source_topic *t)
{
    struct topic_config config = topic_config_default();
    config.retention_ms = INT64_MIN; /* the default is in the brokers' configuration files */
    config.is_tiered = s->tiers_by_default;
    apply_configs(&config, &s->cluster_configs);
    apply_configs(&config, &t->configs);
    bool has_default_retention =
        config.is_deleted && !config.has_queue_retention && config.retention_ms == INT64_MIN;
    if (config.retention_ms == INT64_MIN) config.retention_ms = s->opts.default_retention_ms;
    topic_role_resolve(&config, t->row.topic_id, SLICE_NULL, t->row.is_internal);
    t->follows_share_groups =
        config.has_queue_retention && config.is_tiered && config.queue_group[0] == '\0';
    t->retention_ms = topic_config_expiry_ms(&config);
    t->summary =
        (struct restore_cluster_topic){ .name = arena_slice(&s->arena, slice_of_text(t->row.name)),
                                        .kind = RESTORE_CLUSTER_TOPIC_KIND_UNTIERED,
                                        .topic_id = t->row.topic_id,
                                        .partitions = t->row.partitions,
                                        .newest_ms = -1 };
    for (uint32_t i = 0; i < s->topic_restores.n; i++)
        if (uuid_equal(s->topic_restores.at[i].topic_id, t->row.topic_id))
            t->summary.is_unfinished_copy = is_unfinished_copy(&s->topic_restores.at[i]);
    if (is_staging_topic(t->row.topic_id)) {
        t->summary.kind = RESTORE_CLUSTER_TOPIC_KIND_STAGING;
    } else if (config.is_tiered && !t->row.is_internal) {
        t->summary.kind = RESTORE_CLUSTER_TOPIC_KIND_TIERED;
        s->preview.default_retention_topics += has_default_retention;
    }
}

static void read_deleted(struct restore_source *s, struct store *store, struct uuid topic_id,
                         const char *name)
{
    struct topic_definition definition;
    if (was_being_copied(s, topic_id)) return;
    bool is_defined = query_topic_definition(store, &s->arena, topic_id, &definition);
    add_deleted(s, topic_id, name, is_defined ? &definition : NULL);
}

static int by_time_of_deletion(const void *a, const void *b)
{
    const struct deleted_source_topic *x = a, *y = b;
    int64_t x_ms = x->kept != NULL ? x->kept->definition.deleted_ms : INT64_MAX,
            y_ms = y->kept != NULL ? y->kept->definition.deleted_ms : INT64_MAX;
    if (x_ms != y_ms) return x_ms < y_ms ? -1 : 1;
    return memcmp(&x->topic_id, &y->topic_id, sizeof x->topic_id);
}

static bool read_topics(struct restore_source *s, struct store *store)
{
    struct topic_rows rows;
    struct config_rows configs;
    if (query_topics(store, &s->arena, &rows) != STATUS_OK) return false;
    /* There is room for assume_consumer_offsets. */
    s->topics = arena_array(&s->arena, rows.n + 1, sizeof *s->topics);
    for (size_t j = 0; j < rows.n; j++) {
        const struct topic_row *row = &rows.at[j];
        if (row->state != TOPIC_ACTIVE && !row->is_internal)
            read_deleted(s, store, row->topic_id, row->name);
        if (row->state != TOPIC_ACTIVE || (row->is_internal && internal_topic_of(row->topic_id) !=
                                                                   INTERNAL_TOPIC_CONSUMER_OFFSETS))
            continue;
        if (query_topic_configs(store, &s->arena, row->topic_id, &configs) != STATUS_OK)
            return false;
        struct source_topic *t = &s->topics[s->topics_n++];
        *t = (struct source_topic){ .row = *row, .configs = entries_of(s, &configs) };
        summarize(s, t);
    }
    qsort(s->topics, s->topics_n, sizeof *s->topics, by_id);
    for (size_t i = 0; i < s->topics_n; i++)
        if (s->topics[i].row.is_internal) s->consumer_offsets = &s->topics[i];
    return true;
}

/* A purge ends with the deletion marker, after which only the newest backup shows the deletion. */
static void note_later_deletions(struct restore_source *s)
{
    for (size_t i = 0; i < s->topics_n; i++) s->topics[i].summary.was_deleted = true;
    for (size_t i = 0; i < s->newest_topics.n; i++) {
        const struct topic_row *row = &s->newest_topics.at[i];
        struct source_topic *t = restore_source_topic(s, row->topic_id);
        if (t != NULL) t->summary.was_deleted = row->state != TOPIC_ACTIVE;
    }
}

static void read_tables(struct restore_source *s, struct store *store)
{
    struct mirror_rows mirrors;
    read_defaults(s, store);
    s->topic_restores = restore_plan_of(store, &s->arena).topics;
    bool fits = read_topics(s, store) &&
                group_configs_all(store, &s->arena, &s->group_configs) == STATUS_OK &&
                query_mirrors(store, &s->arena, &mirrors) == STATUS_OK;
    ASSERT(fits);
    struct remote_purge_row purge;
    for (bool is_found = query_next_remote_purge(store, NULL, &purge); is_found;
         is_found = query_next_remote_purge(store, &purge, &purge))
        read_deleted(s, store, purge.topic_id, purge.name);
    /* `flotilla topic restore` lists the topics of one name in the order of their rows. */
    if (s->deleted_topics.n > 0)
        qsort(s->deleted_topics.at, s->deleted_topics.n, sizeof *s->deleted_topics.at,
              by_time_of_deletion);
    s->preview.lacks_offsets = s->consumer_offsets != NULL;
    s->feature_level = store_feature_level(store);
    classify_staging_topics(s);
    s->next_producer_id = restore_next_producer_id(store);
    s->access_options = copy_guard_read_backup(store, &s->arena);
    if (s->newest_access != NULL) {
        note_later_deletions(s);
        s->access =
            restore_access_narrow(store_access(store), s->newest_access, &s->arena, &s->preview);
    } else {
        s->access = access_ref(store_access(store));
        s->newest_access_options = s->access_options;
    }
    const struct access_tables *tables = access_rows(s->access);
    const struct stored_credential *credentials = tables->credentials.at;
    for (uint32_t i = 0; i < tables->credentials.n; i++)
        s->preview.users += i == 0 || !slice_equal(credentials[i].user, credentials[i - 1].user);
    s->preview.acls = (int32_t)tables->acls.n;
    s->preview.quotas = (int32_t)tables->quotas.n;
    s->preview.mirrors = (int32_t)mirrors.n;
}

/* Reading a full registry at once would stall the event loop. */
static void keep_schemas(struct restore_source *s, struct store *store)
{
    const struct schemas_state state = schemas_state(store);
    uint64_t chance;
    env_random(s->opts.env, &chance, sizeof chance);
    s->next_schema_id = schemas_id_after_loss(state.next_id, chance);
    s->registry_settings = schemas_global(store);
    if (state.revision != 0) s->schemas = store;
}

static void note_offsets_backup(struct restore_source *s, const char *number)
{
    char *end = NULL;
    long partition = strtol(number, &end, 10);
    if (*end == '\0' && partition >= s->offsets_backups &&
        partition < LIMIT_PARTITIONS_PER_TOPIC - 1)
        s->offsets_backups = (int32_t)partition + 1;
}

/* The first group can be newer than the backup of the metadata. The listing shows only the least
 * number of partitions that __consumer_offsets had. With a different number of backups, each
 * coordinator searches all of them for its groups. */
static void assume_consumer_offsets(struct restore_source *s)
{
    const struct uuid id =
        internal_topic_id(slice_of_text(CONSUMER_OFFSETS_TOPIC), s->preview.cluster_id);
    struct source_topic *t = &s->topics[s->topics_n++];
    const char *name, *value;
    *t = (struct source_topic){ .row = { .topic_id = id,
                                         .name = CONSUMER_OFFSETS_TOPIC,
                                         .replication_wish = REPLICATION_WISH,
                                         .partitions = s->offsets_backups,
                                         .is_internal = true } };
    while (internal_topic_setting(INTERNAL_TOPIC_CONSUMER_OFFSETS, t->configs.n, &name, &value))
        t->configs.n++;
    t->configs.at = arena_array(&s->arena, t->configs.n, sizeof *t->configs.at);
    for (size_t i = 0; internal_topic_setting(INTERNAL_TOPIC_CONSUMER_OFFSETS, i, &name, &value);
         i++)
        t->configs.at[i] =
            (struct config_entry){ .name = slice_of_text(name), .value = slice_of_text(value) };
    summarize(s, t);
    qsort(s->topics, s->topics_n, sizeof *s->topics, by_id);
    s->consumer_offsets = restore_source_topic(s, id);
    s->offsets_backups++;
}

static void begin_checking_offsets(struct restore_source *s)
{
    s->preview.lost_offsets_backups.at =
        arena_array(&s->arena, (size_t)s->offsets_backups, sizeof(int32_t));
    check_next_offsets(s);
}

static void on_offsets_listed(struct bucket_request *request, const struct bucket_result *result)
{
    struct restore_source *s = CONTAINER_OF(request, struct restore_source, request);
    for (size_t i = 0; i < result->objects_n; i++)
        note_offsets_backup(s, result->objects[i].key + strlen(BACKUP_OFFSETS_PREFIX));
    if (result->outcome != BUCKET_OK) {
        err_set(&s->detail, "the bucket cannot be listed: %s", result->message);
        s->state = SOURCE_FAILED;
    } else if (!result->has_more) {
        if (s->offsets_backups > 0) assume_consumer_offsets(s);
        begin_checking_offsets(s);
    }
}

static void after_reading(struct restore_source *s, enum status status, const struct err *err)
{
    char location[CONFIG_REMOTE_LOCATION_SIZE];
    if (status == STATUS_OK && s->consumer_offsets == NULL) {
        s->request = (struct bucket_request){ .cb = on_offsets_listed, .retry_ms = RETRY_MS };
        bucket_list(s->opts.bucket, &s->request,
                    &(struct bucket_list){ BACKUP_OFFSETS_PREFIX, .wants_all_pages = true });
    } else if (status == STATUS_OK) {
        s->offsets_backups = s->consumer_offsets->row.partitions;
        begin_checking_offsets(s);
    } else {
        config_remote_location(&s->opts.config->remote, location);
        err_set(&s->detail, "%s/%s: %s%s", location, s->download.key, err->text,
                s->is_reading_newest
                    ? ". That backup tells which access has ended; --revive-access does without it"
                    : "");
        s->state = SOURCE_FAILED;
    }
}

/* Until an intact backup has told its access, this goes back through the history. */
static void on_next_download(struct env_deferred *d)
{
    struct restore_source *s = CONTAINER_OF(d, struct restore_source, next_download);
    int64_t created_ms = s->newest_access != NULL ? s->chosen_backup_ms
                                                  : s->history.times_ms.at[--s->untried_backups];
    s->is_reading_newest = created_ms != s->chosen_backup_ms;
    metadata_download_start(&s->download, created_ms);
}

static void on_loaded(void *arg, enum status status, struct store *take_backup,
                      const struct err *err)
{
    struct restore_source *s = arg;
    if (s->is_reading_newest && status == STATUS_OK) {
        s->newest_access = access_ref(store_access(take_backup));
        s->newest_access_options = copy_guard_read_backup(take_backup, &s->arena);
        bool fits = query_topics(take_backup, &s->arena, &s->newest_topics) == STATUS_OK;
        ASSERT(fits);
        close_backup(s, take_backup);
        env_defer(s->opts.env, &s->next_download, on_next_download);
        return;
    }
    if (status == STATUS_OK) {
        read_tables(s, take_backup);
        keep_schemas(s, take_backup);
    }
    if (s->schemas == NULL) close_backup(s, take_backup);
    after_reading(s, status, err);
}

static void load_backup(struct restore_source *s, struct buf *file, const struct backup_body *body)
{
    struct store *backup = NULL;
    struct err err = { "" };
    char path[STORAGE_PATH_SIZE];
    backup_path(s, path);
    s->preview.cluster_id = body->cluster_id;
    s->preview.backup_ms = body->created_ms;
    s->preview.lacks_secrets = body->lacks_secrets;
    if (s->opts.store != NULL && backup_task_is_running(s->opts.store, BACKUP_LOADING)) {
        after_reading(s, STATUS_BUSY,
                      &(struct err){ "an earlier reading has not ended yet; try again" });
    } else if (s->opts.store != NULL && body->database.n > BACKUP_INLINE_BYTES_MAX) {
        backup_task_load(s->opts.store, file, body, path, on_loaded, s);
    } else {
        enum status status = backup_load(s->opts.env, body, path, &backup, &err);
        on_loaded(s, status, backup, &err);
    }
}

static void on_downloaded(struct metadata_download *d, const struct bucket_result *result)
{
    struct restore_source *s = CONTAINER_OF(d, struct restore_source, download);
    if (result->outcome == BUCKET_OK)
        load_backup(s, d->file, &d->body);
    else if (s->is_reading_newest && bucket_is_damage(result->outcome))
        env_defer(s->opts.env, &s->next_download, on_next_download);
    else
        after_reading(s, STATUS_IO, &d->why);
}

static void on_history_listed(struct history_listing *history)
{
    struct restore_source *s = CONTAINER_OF(history, struct restore_source, history);
    size_t n = history->times_ms.n, shown = n < BACKUPS_SHOWN_MAX ? n : BACKUPS_SHOWN_MAX;
    if (shown > 0)
        s->backups_ms =
            (struct int64_array){ .at = history->times_ms.at + (n - shown), .n = (uint32_t)shown };
    if (s->opts.backup_ms != 0)
        s->chosen_backup_ms = history_listing_choose(history, s->opts.backup_ms, &s->detail);
    s->is_reading_newest = s->opts.narrows_access && s->chosen_backup_ms != 0;
    s->untried_backups = n;
    if (s->opts.backup_ms == 0 || s->chosen_backup_ms != 0)
        metadata_download_start(&s->download, s->is_reading_newest ? 0 : s->chosen_backup_ms);
    else
        s->state = SOURCE_FAILED;
}

struct restore_source *restore_source_new(const struct restore_source_opts *opts)
{
    struct restore_source *s = source_new(opts);
    err_set(&s->detail, "reading the backup of the metadata");
    s->download =
        (struct metadata_download){ opts->env, opts->bucket, opts->config->remote.backup_key_file,
                                    on_downloaded, .request.retry_ms = RETRY_MS };
    history_listing_start(&s->history, s->opts.bucket, on_history_listed);
    return s;
}

struct restore_source *restore_source_of_topic(const struct restore_source_opts *opts,
                                               struct store *store,
                                               const struct source_topic *topic,
                                               struct int32_array partitions)
{
    struct restore_source *s = source_new(opts);
    char id[UUID_TEXT_SIZE];
    read_defaults(s, store);
    s->partitions.at = arena_array(&s->arena, partitions.n, sizeof *partitions.at);
    for (; s->partitions.n < partitions.n; s->partitions.n++)
        s->partitions.at[s->partitions.n] = partitions.at[s->partitions.n];
    s->preview.restored_end_offsets =
        (struct int64_array){ .at = arena_array(&s->arena, partitions.n, sizeof(int64_t)),
                              .n = partitions.n };
    s->topics = arena_alloc(&s->arena, sizeof *s->topics);
    s->topics[s->topics_n++] = *topic;
    summarize(s, s->topics);
    if (topic->is_deleted_staging) {
        s->topics->summary.kind = RESTORE_CLUSTER_TOPIC_KIND_TIERED;
        s->topics->retention_ms = -1;
    }
    s->topics->row.name = arena_text(&s->arena, s->topics->summary.name);
    s->topics->configs = (struct config_entry_array){ 0 };
    uuid_to_text(topic->row.topic_id, id);
    snprintf(s->prefix, sizeof s->prefix, "%s/", id);
    list_bucket(s);
    return s;
}
