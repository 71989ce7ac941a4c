#include "broker/recovery_point/offsets_capture.h"

#include <stdlib.h>

#include "broker/group/coordinator_impl.h"
#include "broker/group/share_calls.h"
#include "broker/group/share_group.h"
#include "common/base/assert.h"
#include "common/remote/offsets_backup_file.h"

enum { CALL_TIMEOUT_MS = 5000 };

struct start_lookup {
    struct leader_call call;
    struct offsets_capture *capture;
    int64_t *out;
    struct list node;
};

struct offsets_capture {
    const struct coordinator_opts *opts;
    struct arena arena;
    struct offsets_backup result;
    struct list lookups;
    struct env_deferred done;
    void (*cb)(void *arg, const struct offsets_backup *result);
    void *arg;
};

void offsets_capture_cancel(struct offsets_capture *take_c)
{
    for (struct list *node; (node = list_pop_front(&take_c->lookups)) != NULL;)
        leader_call_cancel(&LIST_ENTRY(node, struct start_lookup, node)->call);
    env_defer_cancel(&take_c->done);
    arena_close(&take_c->arena);
    free(take_c);
}

static void on_done(struct env_deferred *d)
{
    struct offsets_capture *c = CONTAINER_OF(d, struct offsets_capture, done);
    c->cb(c->arg, &c->result);
    offsets_capture_cancel(c);
}

static void finish_if_done(struct offsets_capture *c)
{
    if (list_is_empty(&c->lookups)) env_defer(c->opts->env, &c->done, on_done);
}

static void on_start_offset(struct leader_call *call, enum kafka_error error, struct slice body)
{
    struct start_lookup *l = CONTAINER_OF(call, struct start_lookup, call);
    struct offsets_capture *c = l->capture;
    struct reader reader = reader_of(body);
    struct share_reply reply;
    if (error == KAFKA_NONE) share_reply_decode(&reader, 0, &c->arena, &reply);
    if (error == KAFKA_NONE && reader_ok(&reader))
        *l->out = reply.start_offset;
    else if (error != KAFKA_UNKNOWN_TOPIC_ID)
        *l->out = OFFSETS_BACKUP_UNKNOWN;
    list_remove(&l->node);
    finish_if_done(c);
}

static void ask_start_offset(struct offsets_capture *c, struct slice group_id,
                             struct offsets_backup_offset *offset)
{
    struct start_lookup *l = arena_alloc(&c->arena, sizeof *l);
    struct share_call call;
    share_call_init(&call);
    call.action = SHARE_ACTION_DESCRIBE;
    call.group_id = group_id;
    *l = (struct start_lookup){ .call = { .kind = LEADER_CALL_SHARE,
                                          .topic_id = offset->topic_id,
                                          .partition = offset->partition,
                                          .timeout_ms = CALL_TIMEOUT_MS,
                                          .cb = on_start_offset },
                                .capture = c,
                                .out = &offset->offset };
    offset->offset = -1;
    list_init(&l->node);
    list_push_back(&c->lookups, &l->node);
    leader_call_start(c->opts->channel, &l->call, share_calls_encode(&call));
}

/* A topic that is not tiered returns empty, so the group starts at 0 there. */
static bool add_start_offsets(struct offsets_capture *c, struct desk *d,
                              struct offsets_backup_group *out)
{
    struct share_group *g = NULL;
    uint32_t n = 0;
    if (share_group_open(d, out->group_id, &g) != KAFKA_NONE) return false;
    const struct share_topics *topics = share_group_topics(g);
    for (const struct share_topic *t = NULL; (t = share_topics_next(topics, t)) != NULL;)
        n += t->slots_n;
    out->offsets.at = arena_array(&c->arena, n, sizeof *out->offsets.at);
    for (const struct share_topic *t = NULL; (t = share_topics_next(topics, t)) != NULL;) {
        const struct cluster_topic *known = cluster_topic_by_id(c->opts->cluster, t->topic_id);
        for (uint32_t i = 0; known != NULL && !t->is_deleting && i < t->slots_n; i++) {
            struct offsets_backup_offset *offset = &out->offsets.at[out->offsets.n++];
            *offset = (struct offsets_backup_offset){ .topic_id = t->topic_id,
                                                      .partition = (int32_t)i,
                                                      .metadata = slice_of_text("") };
            if (known->config.is_tiered) ask_start_offset(c, out->group_id, offset);
        }
    }
    return true;
}

static void add_committed(struct offsets_capture *c, const struct ledger_group *g,
                          struct offsets_backup_group *out)
{
    out->offsets.at = arena_array(&c->arena, g->offsets_n, sizeof *out->offsets.at);
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(g, t)) != NULL;) {
        const struct cluster_topic *known = cluster_topic_by_name(c->opts->cluster, t->name);
        for (const struct ledger_offset *o = t->offsets; o < t->offsets + t->offsets_n; o++) {
            bool is_named_only = uuid_is_zero(o->topic_id);
            if (is_named_only && known == NULL) continue;
            out->offsets.at[out->offsets.n++] = (struct offsets_backup_offset){
                .topic_id = is_named_only ? known->topic_id : o->topic_id,
                .partition = o->partition,
                .offset = o->is_provisional && o->source_offset < o->offset ? o->source_offset
                                                                            : o->offset,
                .metadata =
                    o->metadata.n > 0 ? arena_slice(&c->arena, o->metadata) : slice_of_text(""),
            };
        }
    }
}

struct offsets_capture *
offsets_capture_start(struct desk *d, void (*cb)(void *arg, const struct offsets_backup *result),
                      void *arg)
{
    struct offsets_capture *c = malloc(sizeof *c);
    ASSERT(c != NULL);
    *c = (struct offsets_capture){ .opts = &d->coordinator->opts, .cb = cb, .arg = arg };
    arena_init(&c->arena, SIZE_MAX); /* in proportion to one partition's content */
    list_init(&c->lookups);
    struct offsets_backup_group_array *groups = &c->result.groups;
    groups->at = arena_array(&c->arena, ledger_groups(d->ledger), sizeof *groups->at);
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(d->ledger, g)) != NULL;) {
        struct offsets_backup_group *out = &groups->at[groups->n];
        *out = (struct offsets_backup_group){ .group_id = arena_slice(&c->arena, g->id),
                                              .is_share = share_group_has_id(d, g->id) };
        if (!out->is_share) {
            add_committed(c, g, out);
        } else if (!add_start_offsets(c, d, out)) {
            offsets_capture_cancel(c);
            return NULL;
        }
        groups->n += out->offsets.n > 0;
    }
    finish_if_done(c);
    return c;
}
