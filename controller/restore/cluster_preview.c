#include "controller/restore/cluster_preview.h"

#include <stdlib.h>

#include "common/config/config.h"
#include "common/remote/bucket_node.h"
#include "controller/state/plaintext_peers.h"
#include "controller/state/remote_purges.h"

enum {
    RECENT_UPLOAD_MS = 15 * 60 * 1000, /* three times the default of remote.upload_every */
    CALLER_GONE_MS = 2000,
};

void cluster_preview_init(struct cluster_preview *p, const struct cluster_restore_opts *opts)
{
    *p = (struct cluster_preview){ .opts = opts,
                                   .owner = { .env = opts->env, .bucket = opts->node->bucket } };
}

static void drop_source(struct cluster_preview *p)
{
    restore_source_free(p->source);
    p->source = NULL;
}

/* A new cluster begins to watch the owner before the operator asks. */
void cluster_preview_step(struct cluster_preview *p)
{
    if (env_now_ms(p->opts->env) >= p->asked_ms + RESTORE_PREVIEW_KEPT_MS) drop_source(p);
    if (p->owner.state == OWNER_UNWATCHED &&
        bucket_owner(p->owner.bucket).ownership == BUCKET_OWNER_OTHER)
        owner_watch_start(&p->owner);
}

void cluster_preview_stop(struct cluster_preview *p)
{
    drop_source(p);
    owner_watch_stop(&p->owner);
}

/* ---- obstacles; each function returns NULL if it finds none ---- */

static bool is_rehearsal(const struct restore_cluster_request *q)
{
    return q->is_rehearsal || q->action == RESTORE_CLUSTER_ACTION_REHEARSE;
}

/* A former owner would purge the very objects that it restores. */
static bool has_used_bucket(const struct cluster_preview *p, struct arena *arena)
{
    struct store *store = restore_store(p->opts);
    struct topic_row topic;
    struct remote_purge_row purge;
    for (size_t i = 0; i < p->source->topics_n; i++) {
        const struct topic_row *row = &p->source->topics[i].row;
        if (!row->is_internal &&
            (query_topic_by_id(store, arena, row->topic_id, &topic) == STATUS_OK ||
             query_remote_purge(store, row->topic_id, &purge)))
            return true;
    }
    return restore_plan_of(store, arena).has_used_bucket;
}

static const char *obstacle_in_cluster(const struct cluster_preview *p, struct restore_call *call)
{
    const struct restore_target target = restore_target_of(p->opts, &call->arena);
    size_t topics = restore_topics_in_the_way(target.store);
    struct err why;
    if (call->response.preview->is_own)
        return "the backup is this cluster's own, and a restore needs a new cluster";
    if (has_used_bucket(p, &call->arena))
        return "this cluster has used a bucket before, and a restore needs a new cluster";
    if (schemas_state(target.store).versions > 0)
        return "this cluster has schemas, whose ids the restored records may use for others. Stop the clients that have "
               "registered them, because they remember the ids. Then delete the subjects permanently with `flotilla schema delete`";
    if (p->source->schemas != NULL &&
        store_feature_level(target.store) < store_feature_level(p->source->schemas))
        return "the backup's schemas need a higher feature level; see `flotilla cluster upgrade`";
    bool has_keys = access_rows(p->source->access)->keys.n > 0;
    if (has_keys &&
        plaintext_peers_exist(p->opts->env, target.store, p->opts->config->node_id, &call->arena))
        return "the backup has access keys, which need TLS between the controllers";
    if (!call->request->allows_laxer_access &&
        (copy_guard_finds_laxer(p->opts->node, target.store, &p->source->access_options, &why) ||
         copy_guard_finds_laxer(p->opts->node, target.store, &p->source->newest_access_options,
                                &why)))
        return arena_printf(&call->arena,
                            "%s. To accept that this cluster allows more, add --no-acls", why.text);
    if (topics > 0 && !call->request->deletes_topics)
        return arena_printf(
            &call->arena,
            "this cluster has %zu topic%s, and a restore needs none. If this is the "
            "new cluster and clients have created them, --delete-topics deletes "
            "them with their records",
            topics, topics == 1 ? "" : "s");
    for (size_t i = 0; i < p->source->topics_n; i++)
        if (!restore_can_place(&p->source->topics[i], &target, &why))
            return arena_printf(&call->arena, "%s", why.text);
    if (is_rehearsal(call->request) &&
        bucket_owner(p->owner.bucket).ownership != BUCKET_OWNER_OTHER)
        return "a rehearsal needs a prefix that another cluster owns; see `flotilla remote status`";
    return NULL;
}

/* A time far in the future says nothing about the present. */
static bool is_recent(int64_t time_ms, int64_t now_ms)
{
    return time_ms > now_ms - RECENT_UPLOAD_MS && time_ms < now_ms + RECENT_UPLOAD_MS;
}

static bool has_uploaded_recently(const struct cluster_preview *p)
{
    int64_t now_ms = env_wall_ms(p->opts->env);
    for (size_t i = 0; i < p->source->topics_n; i++)
        if (is_recent(p->source->topics[i].summary.newest_ms, now_ms)) return true;
    return is_recent(p->source->preview.backup_ms, now_ms);
}

static const char *obstacle_of_owner(const struct cluster_preview *p, struct restore_call *call)
{
    char id[UUID_TEXT_SIZE];
    uuid_to_text(p->owner.seen.cluster_id, id);
    if (p->owner.state == OWNER_ALIVE)
        return arena_printf(
            &call->arena,
            "cluster %s, which owns the bucket, is still running. Use --rehearse to "
            "leave the bucket to it. Otherwise stop all its nodes, or take the "
            "bucket from it permanently with --force",
            id);
    if (p->owner.state == OWNER_UNREADABLE)
        return arena_printf(&call->arena,
                            OWNER_HEARTBEAT_KEY
                            " cannot be read (%s). If the bucket's owner has stopped, add --force",
                            p->owner.detail.text);
    if (p->owner.state != OWNER_WITHOUT_HEARTBEAT || !has_uploaded_recently(p)) return NULL;
    call->response.preview->needs_confirmation = true;
    if (call->request->is_confirmed || call->request->action == RESTORE_CLUSTER_ACTION_PREVIEW)
        return NULL;
    return "the bucket's owner has uploaded in the last 15 minutes, and may still be running. Use "
           "--rehearse to leave the bucket to it, or confirm with --yes that it has stopped";
}

/* ---- the response ---- */

static int by_name(const void *a, const void *b)
{
    return slice_compare(((const struct restore_cluster_topic *)a)->name,
                         ((const struct restore_cluster_topic *)b)->name);
}

static struct restore_cluster_preview *summarize(const struct cluster_preview *p,
                                                 struct arena *arena)
{
    const struct restore_source *s = p->source;
    struct restore_cluster_preview *out = arena_alloc(arena, sizeof *out);
    *out = s->preview;
    out->topics.at = arena_array(arena, s->topics_n, sizeof *out->topics.at);
    for (size_t i = 0; i < s->topics_n; i++)
        if (!s->topics[i].row.is_internal) out->topics.at[out->topics.n++] = s->topics[i].summary;
    qsort(out->topics.at, out->topics.n, sizeof *out->topics.at, by_name);
    out->is_own = uuid_equal(out->cluster_id, store_facts(restore_store(p->opts))->cluster_id);
    out->knows_options = true;
    return out;
}

static void set_command(const struct cluster_preview *p, struct restore_call *call)
{
    const struct restore_cluster_request *q = call->request;
    const struct bucket_owner owner = bucket_owner(p->owner.bucket);
    struct metadata_command_step_restore *x = &call->command.step_restore;
    call->command = (struct metadata_command){ .kind = METADATA_COMMAND_STEP_RESTORE };
    *x = (struct metadata_command_step_restore){
        .step = COMMAND_RESTORE_STEP_BEGIN,
        .at_ms = env_wall_ms(p->opts->env),
        .producer_ids = p->source->next_producer_id + RESTORE_PRODUCER_ID_MARGIN,
        .deletes_topics = q->deletes_topics,
    };
    x->plan = arena_alloc(&call->arena, sizeof *x->plan);
    *x->plan = (struct cluster_restore_plan){
        .backup_ms = p->source->chosen_backup_ms,
        .revives_access = q->revives_access,
        .skips_gaps = q->skips_gaps,
        .uses_latest_offsets = q->uses_latest_offsets,
        .owner_number =
            owner.number > p->owner.seen.owner_number ? owner.number : p->owner.seen.owner_number,
        .unknown_topics = p->source->preview.unknown_topics,
        .lost_offsets_backups = p->source->preview.lost_offsets_backups,
    };
    if (is_rehearsal(q)) x->plan->rehearsed_owner = owner.cluster_id;
}

/* False while the reading is another caller's. Two callers would otherwise restart each other's. */
static bool read_for(struct cluster_preview *p, const struct restore_cluster_request *q)
{
    struct restore_source_opts wanted = restore_source_opts_of(p->opts, q->skips_gaps);
    uint64_t now_ms = env_now_ms(p->opts->env);
    wanted.backup_ms = q->backup_ms;
    wanted.narrows_access = !q->revives_access;
    wanted.checks_offsets = true;
    if (p->source != NULL && (q->token != p->token || wanted.gaps != p->source->opts.gaps ||
                              wanted.backup_ms != p->source->opts.backup_ms ||
                              wanted.narrows_access != p->source->opts.narrows_access)) {
        if (p->is_awaited && now_ms < p->asked_ms + CALLER_GONE_MS) return false;
        drop_source(p);
    }
    if (p->source == NULL) {
        p->source = restore_source_new(&wanted);
        p->token = q->token;
        if (!bucket_confirm_ownership(wanted.bucket)) owner_watch_start(&p->owner);
    }
    p->asked_ms = now_ms;
    p->is_awaited = false;
    return true;
}

static enum status ask_again(struct cluster_preview *p, struct restore_call *call,
                             const char *detail)
{
    p->is_awaited = true;
    call->response.state = RESTORE_CLUSTER_STATE_READING;
    call->response.detail = slice_of_text(detail);
    call->response.preview = NULL;
    return STATUS_OK;
}

enum status cluster_preview_describe(struct cluster_preview *p, struct restore_call *call)
{
    const struct restore_cluster_request *q = call->request;
    if (!read_for(p, q)) return ask_again(p, call, "waiting for another reading of the bucket");
    if (p->source->state == SOURCE_READING) return ask_again(p, call, p->source->detail.text);
    call->err = p->source->detail;
    call->response.backups_ms = p->source->backups_ms;
    if (p->source->state == SOURCE_FAILED) return STATUS_IO;
    call->response.state = RESTORE_CLUSTER_STATE_READY;
    call->response.preview = summarize(p, &call->arena);
    const char *obstacle = obstacle_in_cluster(p, call);
    if (obstacle == NULL && !is_rehearsal(q) && !q->is_forced &&
        !bucket_confirm_ownership(p->owner.bucket)) {
        if (p->owner.state == OWNER_UNWATCHED) owner_watch_start(&p->owner);
        if (p->owner.state == OWNER_WATCHING) return ask_again(p, call, p->owner.detail.text);
        obstacle = obstacle_of_owner(p, call);
    }
    call->response.preview->obstacle = slice_of_text(obstacle);
    set_command(p, call);
    return STATUS_OK;
}
