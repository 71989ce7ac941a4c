/* 1. Download the backup of the metadata, decrypt it, and read its tables into memory.
 * 2. List the bucket. The keys of a partition are adjacent, so one partition is held at a time.
 *
 * Any failure ends the reading. */
#include "controller/restore/restore_source.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"
#include "common/config/topic.h"
#include "common/remote/backup_keys.h"
#include "common/security/backup_cipher.h"
#include "common/storage/durable.h"
#include "controller/state/backup.h"
#include "controller/state/group_configs.h"
#include "controller/state/query_mirrors.h"
#include "controller/state/remote_purges.h"
#include "controller/state/restore_state.h"
#include "proto/gen/access_tables.h"

enum {
    RETRY_MS = 10000,
    READS_MAX = 3, /* of a backup that seems to be missing or corrupt */
    UNKNOWN_TOPICS_LOGGED_MAX = 100,
};

static void download(struct restore_source *s);
static void list_next(struct restore_source *s);

struct restore_source *restore_source_new(struct env *env, struct bucket *bucket,
                                          const struct config_controller *config,
                                          int64_t default_retention_ms)
{
    struct restore_source *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    *s = (struct restore_source){
        .env = env, .bucket = bucket, .config = config, .default_retention_ms = default_retention_ms
    };
    arena_init(&s->arena, SIZE_MAX); /* in proportion to LIMIT_BACKUP_BYTES */
    err_set(&s->detail, "reading the backup of the metadata");
    download(s);
    return s;
}

void restore_source_free(struct restore_source *s)
{
    if (s == NULL) return;
    bucket_cancel(&s->request);
    restore_listing_close(&s->listing);
    ARRAY_FREE(&s->deleted_topics);
    access_unref(s->access);
    arena_close(&s->arena);
    free(s);
}

/* ---- 2 ---- */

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
    if (chain->missing_end_offset == 0 || t->gaps++ > 0) return;
    t->gap_partition = partition;
    t->gap_first_offset = chain->end_offset;
    t->gap_end_offset = chain->lost_end_offset;
}

static uint64_t expired_offsets(const struct restore_chain *chain, int64_t older_than_ms)
{
    size_t n = 0;
    while (n < chain->objects.n && chain->objects.at[n].max_timestamp_ms < older_than_ms) n++;
    uint64_t offset = n < chain->objects.n ? chain->objects.at[n].first_offset : chain->end_offset;
    return offset > chain->first_offset ? offset - chain->first_offset : 0;
}

static void finish_partition(struct restore_source *s)
{
    struct source_topic *t = restore_source_topic(s, s->listed.topic_id);
    if (t != NULL && t->summary.kind == RESTORE_CLUSTER_TOPIC_KIND_TIERED) {
        /* Partitions that were added after the backup return with their records. */
        if (s->listed.partition >= t->row.partitions && s->listing.markers.n > 0)
            t->summary.partitions = t->row.partitions = s->listed.partition + 1;
        struct restore_chain chain = restore_chain_choose(&s->listing);
        add_chain(&t->summary, s->listed.partition, &chain);
        if (t->retention_ms >= 0)
            t->summary.expired_offsets +=
                expired_offsets(&chain, env_wall_ms(s->env) - t->retention_ms);
        restore_chain_close(&chain);
    }
    restore_listing_close(&s->listing);
}

/* `flotilla remote purge --topic-id` needs the id, and the preview has only a count. */
static void note_unknown_topic(struct restore_source *s, struct uuid topic_id, const char *text)
{
    if (uuid_equal(s->last_unknown, topic_id)) return;
    s->last_unknown = topic_id;
    if (s->preview.unknown_topics++ < UNKNOWN_TOPICS_LOGGED_MAX)
        TRACE_INFO(s->env->trace, "bucket has a topic that the backup lacks topic_id=%s", text);
}

/* A key begins with "<topic id>/", and goes on with "<partition>/" or is the topic's deletion marker. */
static void take_key(struct restore_source *s, const struct bucket_object *object)
{
    const char *slash = strchr(object->key, '/');
    struct remote_partition p = { .partition = 0 };
    char id[UUID_TEXT_SIZE], *end = NULL;
    if (strncmp(object->key, BACKUP_OFFSETS_PREFIX, strlen(BACKUP_OFFSETS_PREFIX)) == 0)
        s->preview.lacks_offsets = false;
    if (slash == NULL || (size_t)(slash - object->key) != sizeof id - 1) return;
    slice_to_text(slice_of(object->key, sizeof id - 1), id, sizeof id);
    if (!uuid_from_text(id, &p.topic_id)) return;
    struct source_topic *t = restore_source_topic(s, p.topic_id);
    if (strcmp(slash + 1, "deleted") == 0) {
        if (t != NULL)
            t->summary = (struct restore_cluster_topic){ .name = t->summary.name,
                                                         .kind = RESTORE_CLUSTER_TOPIC_KIND_DELETED,
                                                         .partitions = t->row.partitions,
                                                         .newest_ms = -1 };
        ARRAY_APPEND(&s->deleted_topics, p.topic_id);
        s->preview.unknown_topics -= uuid_equal(s->last_unknown, p.topic_id);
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
    if (!result->has_more) {
        finish_partition(s);
        s->state = SOURCE_READY;
        return;
    }
    snprintf(s->last_key, sizeof s->last_key, "%s", result->objects[result->objects_n - 1].key);
    list_next(s);
}

static void list_next(struct restore_source *s)
{
    err_set(&s->detail, "listing the bucket: %zu objects so far", s->keys);
    s->request = (struct bucket_request){ .cb = on_listed, .retry_ms = RETRY_MS };
    bucket_list(s->bucket, &s->request,
                &(struct bucket_list){ .prefix = "",
                                       .start_after = s->keys > 0 ? s->last_key : NULL });
}

/* ---- 1 ---- */

static struct config_entry_array entries_of(struct restore_source *s,
                                            const struct config_rows *rows)
{
    struct config_entry_array entries;
    bool fits = config_entry_array_init(&entries, &s->arena, (uint32_t)rows->n);
    ASSERT(fits);
    for (size_t i = 0; i < rows->n; i++) {
        entries.at[i].name = slice_of_text(rows->at[i].name);
        entries.at[i].value = slice_of_text(rows->at[i].value);
    }
    return entries;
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
    apply_configs(&config, &s->cluster_configs);
    apply_configs(&config, &t->configs);
    bool has_default_retention = config.is_deleted && config.retention_ms == INT64_MIN;
    if (has_default_retention) config.retention_ms = s->default_retention_ms;
    t->retention_ms = config.is_deleted ? config.retention_ms : -1;
    t->summary =
        (struct restore_cluster_topic){ .name = arena_slice(&s->arena, slice_of_text(t->row.name)),
                                        .kind = RESTORE_CLUSTER_TOPIC_KIND_UNTIERED,
                                        .partitions = t->row.partitions,
                                        .newest_ms = -1 };
    if (is_staging_topic(t->row.topic_id)) {
        t->summary.kind = RESTORE_CLUSTER_TOPIC_KIND_STAGING;
    } else if (config.is_tiered && !t->row.is_internal) {
        t->summary.kind = RESTORE_CLUSTER_TOPIC_KIND_TIERED;
        s->preview.default_retention_topics += has_default_retention;
    }
}

static bool read_topics(struct restore_source *s, struct store *store)
{
    struct topic_rows rows;
    struct config_rows configs;
    if (query_topics(store, &s->arena, &rows) != STATUS_OK) return false;
    s->topics = arena_array(&s->arena, rows.n, sizeof *s->topics);
    for (size_t j = 0; j < rows.n; j++) {
        const struct topic_row *row = &rows.at[j];
        if (row->state != TOPIC_ACTIVE && !row->is_internal)
            ARRAY_APPEND(&s->deleted_topics, row->topic_id);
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

static void read_tables(struct restore_source *s, struct store *store)
{
    struct config_rows configs;
    struct mirror_rows mirrors;
    bool fits = query_cluster_configs(store, &s->arena, &configs) == STATUS_OK;
    s->cluster_configs = entries_of(s, &configs);
    fits = fits && read_topics(s, store) &&
           group_configs_all(store, &s->arena, &s->group_configs) == STATUS_OK &&
           query_mirrors(store, &s->arena, &mirrors) == STATUS_OK;
    ASSERT(fits);
    struct remote_purge_row purge;
    for (bool is_found = query_next_remote_purge(store, NULL, &purge); is_found;
         is_found = query_next_remote_purge(store, &purge, &purge))
        ARRAY_APPEND(&s->deleted_topics, purge.topic_id);
    s->preview.lacks_offsets = s->consumer_offsets != NULL;
    s->next_producer_id = restore_next_producer_id(store);
    s->access = access_ref(store_access(store));
    const struct access_tables *tables = access_rows(s->access);
    const struct stored_credential *credentials = tables->credentials.at;
    for (uint32_t i = 0; i < tables->credentials.n; i++)
        s->preview.users += i == 0 || !slice_equal(credentials[i].user, credentials[i - 1].user);
    s->preview.acls = (int32_t)tables->acls.n;
    s->preview.quotas = (int32_t)tables->quotas.n;
    s->preview.mirrors = (int32_t)mirrors.n;
}

static enum status read_backup(struct restore_source *s, struct buf *object, struct err *err)
{
    struct buf *file = NULL;
    struct backup_body body;
    struct store *store = NULL;
    char path[STORAGE_PATH_SIZE];
    path_join(path, s->config->data, "lost-cluster.db");
    enum status status =
        backup_decrypt_object(s->env, s->config->remote.backup_key_file, object, &file, err);
    if (status == STATUS_OK) status = backup_file_decode(buf_slice(file), &body, err);
    if (status == STATUS_OK) status = backup_load(s->env, &body, path, &store, err);
    if (status == STATUS_OK) {
        s->preview.cluster_id = body.cluster_id;
        s->preview.backup_ms = body.created_ms;
        s->preview.lacks_secrets = body.lacks_secrets;
        read_tables(s, store);
    }
    store_close(store);
    backup_remove(s->env, path);
    buf_unref(file);
    return status;
}

static void on_downloaded(struct bucket_request *request, const struct bucket_result *result)
{
    struct restore_source *s = CONTAINER_OF(request, struct restore_source, request);
    char location[CONFIG_REMOTE_LOCATION_SIZE];
    struct err err;
    bool is_missing = result->outcome == BUCKET_NOT_FOUND;
    err_set(&err, "%s", is_missing ? BACKUP_IS_MISSING : result->message);
    enum status status =
        result->outcome == BUCKET_OK ? read_backup(s, result->body, &err) : STATUS_IO;
    if (status == STATUS_OK) {
        list_next(s);
    } else if ((is_missing || status == STATUS_CORRUPT) && ++s->reads < READS_MAX) {
        download(s);
    } else {
        config_remote_location(&s->config->remote, location);
        err_set(&s->detail, "%s/" BACKUP_METADATA_KEY ": %s", location, err.text);
        s->state = SOURCE_FAILED;
    }
}

static void download(struct restore_source *s)
{
    s->request = (struct bucket_request){ .cb = on_downloaded, .retry_ms = RETRY_MS };
    bucket_get(s->bucket, &s->request,
               &(struct bucket_get){ .key = BACKUP_METADATA_KEY,
                                     .size_bytes = LIMIT_BACKUP_BYTES + KIB(1),
                                     .is_whole = true });
}
