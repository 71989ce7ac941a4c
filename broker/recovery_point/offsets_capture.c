#include "broker/recovery_point/offsets_capture.h"

#include <stdlib.h>

#include "broker/group/coordinator_impl.h"
#include "broker/group/group_starts.h"
#include "broker/group/share_calls.h"
#include "broker/group/share_group.h"
#include "common/base/assert.h"

enum { CALL_TIMEOUT_MS = 5000, PARTITION_FINISHED_BYTES_MAX = 64 << 10 };

struct start_lookup {
    struct leader_call call;
    struct offsets_capture *capture;
    struct backup_key key;
    struct list node;
};

struct offsets_capture {
    const struct coordinator_opts *opts;
    struct arena arena;
    struct backup_table *table;
    int64_t asked_ms;
    bool is_partial;
    struct list lookups;
    struct env_deferred done;
    void (*cb)(void *arg);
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
    c->table->is_partial = c->is_partial;
    backup_table_end_capture(c->table, c->asked_ms, (int64_t)env_now_ms(c->opts->env));
    c->cb(c->arg);
    offsets_capture_cancel(c);
}

static void observe(struct offsets_capture *c, struct backup_key key, int64_t offset,
                    struct slice metadata)
{
    int64_t now_ms = (int64_t)env_now_ms(c->opts->env);
    backup_table_observe(c->table, key,
                         (struct barrier_observation){ offset, metadata, c->asked_ms, now_ms });
}

static void on_start_offset(struct leader_call *call, enum kafka_error error, struct slice body)
{
    struct start_lookup *l = CONTAINER_OF(call, struct start_lookup, call);
    struct offsets_capture *c = l->capture;
    struct reader reader = reader_of(body);
    struct share_reply reply;
    if (error == KAFKA_NONE) share_reply_decode(&reader, 0, &c->arena, &reply);
    if (error == KAFKA_NONE && reader_ok(&reader)) {
        if (reply.start_offset >= 0) observe(c, l->key, reply.start_offset, reply.finished);
    } else if (error != KAFKA_UNKNOWN_TOPIC_ID) {
        c->is_partial = true;
        observe(c, l->key, -1, SLICE_NULL);
    }
    list_remove(&l->node);
    if (list_is_empty(&c->lookups)) env_defer(c->opts->env, &c->done, on_done);
}

static void ask_start_offset(struct offsets_capture *c, struct backup_key key)
{
    struct start_lookup *l = arena_alloc(&c->arena, sizeof *l);
    struct share_call call;
    share_call_init(&call);
    call.action = SHARE_ACTION_DESCRIBE;
    call.group_id = key.group_id;
    call.finished_bytes_max = PARTITION_FINISHED_BYTES_MAX;
    *l = (struct start_lookup){ .call = { .kind = LEADER_CALL_SHARE,
                                          .topic_id = key.partition.topic_id,
                                          .partition = key.partition.partition,
                                          .timeout_ms = CALL_TIMEOUT_MS,
                                          .cb = on_start_offset },
                                .capture = c,
                                .key = key };
    list_init(&l->node);
    list_push_back(&c->lookups, &l->node);
    leader_call_start(c->opts->channel, &l->call, share_calls_encode(&call));
}

static void observe_source(struct offsets_capture *c, struct backup_key key,
                           const struct share_slot *slot)
{
    observe(c, key, slot->source_offset,
            slot->source_finished != NULL ? buf_slice(slot->source_finished) : SLICE_NULL);
}

/* A topic that is not tiered returns empty, so the group starts at 0 there. */
static void add_start_offsets(struct offsets_capture *c, struct desk *d, struct slice id)
{
    struct share_group *g = NULL;
    c->is_partial |= share_group_open(d, id, &g) != KAFKA_NONE;
    if (g == NULL) return;
    const struct share_topics *topics = share_group_topics(g);
    c->table->groups_n += share_topics_next(topics, NULL) != NULL;
    for (const struct share_topic *t = NULL; (t = share_topics_next(topics, t)) != NULL;) {
        const struct cluster_topic *known = cluster_topic_by_id(c->opts->cluster, t->topic_id);
        for (uint32_t i = 0; known != NULL && !t->is_deleting && i < t->slots_n; i++) {
            const struct backup_key key = { id, .is_share = true, { t->topic_id, (int32_t)i } };
            if (!known->config.is_tiered)
                observe(c, key, 0, SLICE_NULL);
            else if (t->is_provisional)
                observe_source(c, key, &t->slots[i]);
            else
                ask_start_offset(c, key);
        }
    }
}

struct captured_group {
    struct offsets_capture *capture;
    struct slice id;
};

/* A restore makes it a copied offset, which OffsetFetch raises to the log start offset. */
static void add_start(void *arg, const struct cluster_topic *t, int32_t partition, int64_t offset)
{
    const struct captured_group *g = arg;
    observe(g->capture, (struct backup_key){ g->id, .partition = { t->topic_id, partition } },
            offset, slice_of_text(""));
}

static void add_committed(struct offsets_capture *c, struct desk *d, const struct ledger_group *g)
{
    struct group_starts starts;
    group_starts_open(&starts, d, g->id);
    group_starts_each(&starts, add_start, &(struct captured_group){ c, g->id });
    group_starts_close(&starts, NULL);
    c->table->groups_n += g->offsets_n > 0;
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(g, t)) != NULL;) {
        const struct cluster_topic *known = cluster_topic_by_name(c->opts->cluster, t->name);
        for (const struct ledger_offset *o = t->offsets; o < t->offsets + t->offsets_n; o++) {
            struct backup_key key = { g->id, .partition = { o->topic_id, o->partition } };
            bool is_drill = o->is_provisional && o->source_offset < o->offset;
            if (uuid_is_zero(o->topic_id) && known != NULL)
                key.partition.topic_id = known->topic_id;
            if (o->offset >= 0 && !uuid_is_zero(key.partition.topic_id))
                observe(c, key, is_drill ? o->source_offset : o->offset, o->metadata);
        }
    }
}

struct offsets_capture *offsets_capture_start(struct desk *d, struct backup_table *table,
                                              void (*cb)(void *arg), void *arg)
{
    struct offsets_capture *c = malloc(sizeof *c);
    ASSERT(c != NULL);
    *c = (struct offsets_capture){ &d->coordinator->opts, .table = table, .cb = cb, .arg = arg };
    c->asked_ms = (int64_t)env_now_ms(c->opts->env);
    arena_init(&c->arena, SIZE_MAX); /* in proportion to one partition's content */
    list_init(&c->lookups);
    table->groups_n = 0;
    for (const struct ledger_group *g = NULL; (g = ledger_next_group(d->ledger, g)) != NULL;) {
        if (share_group_has_id(d, g->id))
            add_start_offsets(c, d, arena_slice(&c->arena, g->id));
        else
            add_committed(c, d, g);
    }
    if (list_is_empty(&c->lookups)) env_defer(c->opts->env, &c->done, on_done);
    return c;
}
