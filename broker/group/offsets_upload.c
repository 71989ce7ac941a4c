/* Backs up the offsets of a coordinator partition, every remote.upload_every:
 *
 * 1. Copy the committed offsets of its groups.
 * 2. Ask the partitions' leaders for the start offsets of its share groups.
 * 3. Upload the result, unless it equals the last upload.
 *
 * After a failure the partition has its next turn ten seconds later. A partition without offsets
 * uploads only to replace its own earlier upload, so a new cluster cannot erase a lost one's backup. */
#include <stdlib.h>

#include "broker/group/coordinator_impl.h"
#include "broker/group/offsets_bucket.h"
#include "broker/group/share_calls.h"
#include "broker/group/share_group.h"
#include "broker/metadata/cluster_restore.h"
#include "common/base/assert.h"
#include "common/base/siphash.h"
#include "common/remote/backup_keys.h"
#include "common/storage/durable.h"
#include "proto/gen/offsets_backup.h"

enum { LOOK_MS = 1000, RETRY_MS = 10000, CALL_TIMEOUT_MS = 5000 };

struct start_lookup {
    struct leader_call call;
    struct offsets_uploader *uploader;
    int64_t *out;
    struct list node;
};

struct offsets_uploader {
    struct coordinator *coordinator;
    struct env_timer timer;
    /* The running backup. */
    int32_t number; /* of the coordinator partition */
    struct arena arena;
    struct offsets_backup backup;
    struct list lookups;
    bool is_incomplete;
    uint64_t digest;
    struct bucket_request put;
};

static void on_look(struct env_timer *t);

static const struct coordinator_opts *opts_of(const struct offsets_uploader *u)
{
    return &u->coordinator->opts;
}

struct offsets_uploader *offsets_uploader_new(struct coordinator *c)
{
    struct offsets_uploader *u = calloc(1, sizeof *u);
    ASSERT(u != NULL);
    u->coordinator = c;
    arena_init(&u->arena, SIZE_MAX); /* in proportion to one partition's content */
    list_init(&u->lookups);
    env_timer_start_coarse(c->opts.env, &u->timer, LOOK_MS, on_look);
    return u;
}

void offsets_uploader_free(struct offsets_uploader *u)
{
    if (u == NULL) return;
    for (struct list *node; (node = list_pop_front(&u->lookups)) != NULL;)
        leader_call_cancel(&LIST_ENTRY(node, struct start_lookup, node)->call);
    bucket_cancel(&u->put);
    env_timer_stop(opts_of(u)->env, &u->timer);
    arena_close(&u->arena);
    free(u);
}

static void finish(struct offsets_uploader *u, bool is_stored)
{
    const struct coordinator_opts *opts = opts_of(u);
    struct desk *d = coordinator_desk_numbered(u->coordinator, u->number);
    uint64_t pause_ms = opts->backup_every_ms;
    if (!is_stored && pause_ms > RETRY_MS) pause_ms = RETRY_MS;
    if (d != NULL) {
        d->backup_due_ms = env_now_ms(opts->env) + pause_ms;
        d->backup_digest = is_stored ? u->digest : d->backup_digest;
    }
    arena_close(&u->arena);
    env_timer_start(opts->env, &u->timer, 0, on_look);
}

/* ---- 3 ---- */

static void on_put(struct bucket_request *request, const struct bucket_result *result)
{
    finish(CONTAINER_OF(request, struct offsets_uploader, put), result->outcome == BUCKET_OK);
}

static void upload(struct offsets_uploader *u)
{
    static const struct siphash_secret no_secret = { 0, 0 };
    struct desk *d = coordinator_desk_numbered(u->coordinator, u->number);
    struct writer w;
    char key[BUCKET_KEY_SIZE];
    if (d == NULL || u->is_incomplete) {
        finish(u, false);
        return;
    }
    writer_init(&w, NULL);
    offsets_backup_encode(&w, 0, &u->backup);
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(encoded != NULL);
    bool is_needless = u->backup.groups.n == 0 && d->backup_digest == 0;
    u->digest = is_needless ? 0 : siphash13(&no_secret, buf_slice(encoded)) | 2;
    if (u->digest == d->backup_digest) {
        finish(u, true);
    } else {
        struct buf *file =
            durable_seal(OFFSETS_BACKUP_MAGIC, OFFSETS_BACKUP_FORMAT, buf_slice(encoded));
        const struct piece piece = { .buf = file, .slice = buf_slice(file) };
        d->backup_digest = 1; /* unknown: a PUT that fails may still take effect */
        u->put = (struct bucket_request){ .cb = on_put };
        bucket_put(opts_of(u)->bucket, &u->put,
                   &(struct bucket_put){ .key = backup_offsets_key(u->number, key),
                                         .pieces = &piece,
                                         .pieces_n = 1 });
        buf_unref(file);
    }
    buf_unref(encoded);
}

/* ---- 2 ---- */

static void on_start_offset(struct leader_call *call, enum kafka_error error, struct slice body)
{
    struct start_lookup *l = CONTAINER_OF(call, struct start_lookup, call);
    struct offsets_uploader *u = l->uploader;
    struct reader reader = reader_of(body);
    struct share_reply reply;
    if (error == KAFKA_NONE) share_reply_decode(&reader, 0, &u->arena, &reply);
    if (error == KAFKA_NONE && reader_ok(&reader))
        *l->out = reply.start_offset;
    else if (error != KAFKA_UNKNOWN_TOPIC_ID)
        u->is_incomplete = true;
    list_remove(&l->node);
    if (list_is_empty(&u->lookups)) upload(u);
}

static void ask_start_offset(struct offsets_uploader *u, struct slice group_id,
                             struct offsets_backup_offset *offset)
{
    struct start_lookup *l = arena_alloc(&u->arena, sizeof *l);
    struct share_call call;
    share_call_init(&call);
    call.action = SHARE_ACTION_DESCRIBE;
    call.group_id = group_id;
    *l = (struct start_lookup){ .call = { .kind = LEADER_CALL_SHARE,
                                          .topic_id = offset->topic_id,
                                          .partition = offset->partition,
                                          .timeout_ms = CALL_TIMEOUT_MS,
                                          .cb = on_start_offset },
                                .uploader = u,
                                .out = &offset->offset };
    offset->offset = -1;
    list_init(&l->node);
    list_push_back(&u->lookups, &l->node);
    leader_call_start(opts_of(u)->channel, &l->call, share_calls_encode(&call));
}

/* A topic that is not tiered returns empty, so the group starts at 0 there. */
static void add_start_offsets(struct offsets_uploader *u, struct desk *d,
                              struct offsets_backup_group *out)
{
    struct share_group *g = NULL;
    uint32_t n = 0;
    if (share_group_open(d, out->group_id, &g) != KAFKA_NONE) {
        u->is_incomplete = true;
        return;
    }
    const struct share_topics *topics = share_group_topics(g);
    for (const struct share_topic *t = NULL; (t = share_topics_next(topics, t)) != NULL;)
        n += t->slots_n;
    out->offsets.at = arena_array(&u->arena, n, sizeof *out->offsets.at);
    for (const struct share_topic *t = NULL; (t = share_topics_next(topics, t)) != NULL;) {
        const struct cluster_topic *known = cluster_topic_by_id(opts_of(u)->cluster, t->topic_id);
        for (uint32_t i = 0; known != NULL && !t->is_deleting && i < t->slots_n; i++) {
            struct offsets_backup_offset *offset = &out->offsets.at[out->offsets.n++];
            *offset = (struct offsets_backup_offset){ .topic_id = t->topic_id,
                                                      .partition = (int32_t)i,
                                                      .latest_offset = -1,
                                                      .metadata = slice_of_text("") };
            if (known->config.is_tiered) ask_start_offset(u, out->group_id, offset);
        }
    }
}

/* ---- 1 ---- */

static void add_committed(struct offsets_uploader *u, const struct ledger_group *g,
                          struct offsets_backup_group *out)
{
    out->offsets.at = arena_array(&u->arena, g->offsets_n, sizeof *out->offsets.at);
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(g, t)) != NULL;) {
        const struct cluster_topic *known = cluster_topic_by_name(opts_of(u)->cluster, t->name);
        for (const struct ledger_offset *o = t->offsets; o < t->offsets + t->offsets_n; o++) {
            bool is_named_only = uuid_is_zero(o->topic_id);
            if (is_named_only && known == NULL) continue;
            out->offsets.at[out->offsets.n++] = (struct offsets_backup_offset){
                .topic_id = is_named_only ? known->topic_id : o->topic_id,
                .partition = o->partition,
                .offset = o->offset,
                .latest_offset = -1,
                .metadata =
                    o->metadata.n > 0 ? arena_slice(&u->arena, o->metadata) : slice_of_text(""),
            };
        }
    }
}

static void start(struct offsets_uploader *u, struct desk *d)
{
    struct offsets_backup_group_array *groups = &u->backup.groups;
    u->number = d->shard.number;
    u->is_incomplete = false;
    arena_init(&u->arena, SIZE_MAX);
    *groups =
        (struct offsets_backup_group_array){ .at = arena_array(&u->arena, ledger_groups(d->ledger),
                                                               sizeof *groups->at) };
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(d->ledger, g)) != NULL;) {
        struct offsets_backup_group *out = &groups->at[groups->n];
        *out = (struct offsets_backup_group){ .group_id = arena_slice(&u->arena, g->id),
                                              .is_share = share_group_has_id(d, g->id) };
        if (out->is_share)
            add_start_offsets(u, d, out);
        else
            add_committed(u, g, out);
        groups->n += out->offsets.n > 0;
    }
    if (list_is_empty(&u->lookups)) upload(u);
}

static void on_look(struct env_timer *t)
{
    struct offsets_uploader *u = CONTAINER_OF(t, struct offsets_uploader, timer);
    const struct coordinator_opts *opts = opts_of(u);
    bool may_upload = cluster_feature_level(opts->cluster) >= FEATURE_LEVEL_3 &&
                      cluster_restore_id(opts->cluster) == 0;
    struct desk *due = NULL;
    for (struct desk *d = NULL;
         may_upload && (d = coordinator_next_desk(u->coordinator, d)) != NULL;)
        if (d->backup_due_ms <= env_now_ms(opts->env) &&
            (due == NULL || d->backup_due_ms < due->backup_due_ms))
            due = d;
    if (due != NULL)
        start(u, due);
    else
        env_timer_start_coarse(opts->env, t, LOOK_MS, on_look);
}
