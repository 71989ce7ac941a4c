#include "broker/group/share_calls.h"

#include <stdlib.h>

#include "broker/metadata/cluster_subscriptions.h"
#include "common/base/assert.h"

enum { START_LATEST = -1, START_EARLIEST = -2 };
enum { TIMESTAMP_EARLIEST_IF_UNREAD = -2 };

struct partition_call {
    struct leader_call call;
    struct share_calls *all;
    bool is_running;
};

struct share_calls {
    void (*on_reply)(void *owner, const struct share_calls_reply *reply);
    void *owner;
    size_t n, bytes;
    struct partition_call at[];
};

struct buf *share_calls_encode(const struct share_call *call)
{
    struct writer w;
    writer_init(&w, NULL);
    share_call_encode(&w, 0, call);
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body != NULL);
    return body;
}

static void set_default_start(const struct share_calls_opts *opts, struct share_call *call)
{
    const struct group_config *config = opts->config;
    int64_t since_ms = opts->wall_ms - config->offset_reset_duration_ms;
    call->start_offset = config->offset_reset == SHARE_RESET_LATEST ? START_LATEST : START_EARLIEST;
    if (config->offset_reset == SHARE_RESET_BY_DURATION && since_ms > 0)
        call->start_timestamp_ms = since_ms;
    if (!config->is_offset_reset_set && call->action == SHARE_ACTION_INITIALIZE)
        call->start_timestamp_ms = TIMESTAMP_EARLIEST_IF_UNREAD;
}

static struct share_call call_of(const struct share_calls_opts *opts, const struct share_topic *t,
                                 const struct share_slot *slot)
{
    struct share_call call;
    share_call_init(&call);
    call.group_id = opts->group_id;
    call.state_epoch = opts->topics->state_epoch;
    if (t->is_deleting) {
        call.action = SHARE_ACTION_DELETE;
        /* The leader can then tell a later subscription from the one that has ended. */
        if (is_feed_group(opts->group_id)) call.metadata_version = opts->metadata_version;
        return call;
    }
    if (slot->start_offset == SHARE_START_QUEUE) {
        call.action = SHARE_ACTION_INITIALIZE;
        call.start_offset = START_EARLIEST;
        return call;
    }
    call.action = slot->start_offset == SHARE_START_UNLESS_KNOWN ? SHARE_ACTION_INITIALIZE
                                                                 : SHARE_ACTION_RESET;
    call.start_offset = slot->start_offset;
    if (slot->finished != NULL) call.finished = buf_slice(slot->finished);
    if (slot->start_offset < 0) set_default_start(opts, &call);
    return call;
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice body)
{
    struct partition_call *c = CONTAINER_OF(call, struct partition_call, call);
    struct share_calls_reply reply = { call->topic_id, call->partition, error, -1 };
    c->is_running = false;
    if (error == KAFKA_FENCED_STATE_EPOCH) {
        struct share_reply decoded;
        struct reader r = reader_of(body);
        struct arena a;
        arena_init(&a, LIMIT_REQUEST_ARENA_BYTES);
        share_reply_decode(&r, 0, &a, &decoded);
        if (reader_ok(&r)) reply.state_epoch = decoded.state_epoch;
        arena_close(&a);
    }
    c->all->on_reply(c->all->owner, &reply);
}

static void start_topic(struct share_calls *all, const struct share_calls_opts *opts,
                        const struct share_topic *t)
{
    for (uint32_t i = 0; t->pending_n > 0 && i < t->slots_n; i++) {
        if (t->slots[i].state != SHARE_SLOT_PENDING) continue;
        struct share_call call = call_of(opts, t, &t->slots[i]);
        struct buf *body = share_calls_encode(&call);
        struct partition_call *c = &all->at[all->n++];
        *c = (struct partition_call){ .call = { .kind = LEADER_CALL_SHARE,
                                                .topic_id = t->topic_id,
                                                .partition = (int32_t)i,
                                                .cb = on_reply },
                                      .all = all,
                                      .is_running = true };
        all->bytes += sizeof *c + body->size_bytes;
        leader_call_start(opts->channel, &c->call, body);
    }
}

struct share_calls *share_calls_start(const struct share_calls_opts *opts)
{
    struct share_calls *all = calloc(1, sizeof *all + opts->topics->pending_n * sizeof *all->at);
    ASSERT(all != NULL);
    all->on_reply = opts->on_reply;
    all->owner = opts->owner;
    for (const struct share_topic *t = NULL; (t = share_topics_next(opts->topics, t)) != NULL;)
        start_topic(all, opts, t);
    ASSERT(all->n == opts->topics->pending_n);
    return all;
}

void share_calls_free(struct share_calls *calls)
{
    for (size_t i = 0; calls != NULL && i < calls->n; i++)
        if (calls->at[i].is_running) leader_call_cancel(&calls->at[i].call);
    free(calls);
}

size_t share_calls_bytes(const struct share_calls *calls)
{
    return calls != NULL ? calls->bytes : 0;
}
