/* 1. Send the Queue API's action `take_back` to the leader, with the id of the receive's call.
 * 2. The leader stops that call if it still runs, and will not execute it later (gateway_leader.c).
 * 3. It ends the leases of the attempt, and responds when that has committed.
 *
 * The channel repeats the call at each new leader, and a passing error starts it again. It is given up
 * when the leases must have expired.
 *
 * Those of an unavailable partition pile up. At the limit, the partition that has the most loses its
 * newest, because in an outage the oldest receives have leases and the later ones reach no leader. */
#include "broker/gateway/take_back.h"

#include <stdlib.h>

#include "broker/gateway/gateway_apis.h"
#include "broker/gateway/gateway_impl.h"
#include "common/base/assert.h"
#include "proto/gen/api.h"

enum {
    RETRY_MS = 500,
    LATE_START_MS = 5 * 60 * 1000, /* a stalled leader can begin a lease long after the receive */
};

struct take_back {
    struct list node;
    struct gateway *gateway;
    struct buf *body;
    uint64_t deadline_ms;
    size_t rank;             /* how many its partition had when it started */
    struct leader_call call; /* in flight unless `retry` is running */
    struct env_timer retry;
};

static void take_back_free(struct take_back *t)
{
    t->gateway->take_backs_n--;
    list_remove(&t->node);
    buf_unref(t->body);
    free(t);
}

static void cancel(struct take_back *take_t)
{
    if (env_timer_is_running(&take_t->retry))
        env_timer_stop(take_t->gateway->opts.env, &take_t->retry);
    else
        leader_call_cancel(&take_t->call);
    take_back_free(take_t);
}

static void send_call(struct take_back *t)
{
    leader_call_start(t->gateway->opts.channel, &t->call, buf_ref(t->body));
}

static void on_retry(struct env_timer *timer)
{
    send_call(CONTAINER_OF(timer, struct take_back, retry));
}

static bool is_passing(enum kafka_error delivery_error, struct slice reply)
{
    if (delivery_error != KAFKA_NONE) return delivery_error != KAFKA_UNKNOWN_TOPIC_ID;
    struct arena arena;
    arena_init(&arena, KIB(64));
    const struct queue_response *a = gateway_decode_response(API_QUEUE, 0, reply, &arena);
    bool is_unready = a != NULL && a->error_code == KAFKA_COORDINATOR_NOT_AVAILABLE;
    arena_close(&arena);
    return is_unready;
}

static void on_reply(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct take_back *t = CONTAINER_OF(call, struct take_back, call);
    struct env *env = t->gateway->opts.env;
    if (is_passing(error, reply) && env_now_ms(env) < t->deadline_ms)
        env_timer_start(env, &t->retry, RETRY_MS, on_retry);
    else
        take_back_free(t);
}

static struct buf *encode_request(const struct receive_attempt *attempt,
                                  struct queue_message_array kept)
{
    struct queue_item *items = calloc(kept.n + 1, sizeof *items);
    ASSERT(items != NULL);
    for (uint32_t i = 0; i < kept.n; i++) items[i].lease = kept.at[i].lease;
    struct writer w;
    writer_init(&w, NULL);
    queue_request_encode(&w, 0,
                         &(struct queue_request){ .action = QUEUE_ACTION_TAKE_BACK,
                                                  .topic_id = attempt->topic_id,
                                                  .partition = attempt->partition,
                                                  .attempt_id = attempt->attempt_id,
                                                  .items = { items, .n = kept.n } });
    free(items);
    return writer_finish_buf(&w);
}

static struct buf *encode_call(struct relay_request envelope, const struct receive_attempt *attempt,
                               struct queue_message_array kept)
{
    struct buf *request = encode_request(attempt, kept);
    struct piece piece = { request, buf_slice(request) };
    envelope.api_key = API_QUEUE;
    envelope.body = records_of(&piece);
    struct writer w;
    writer_init(&w, NULL);
    relay_request_encode(&w, 0, &envelope);
    write_uint64(&w, attempt->call_id);
    struct buf *call = writer_finish_buf(&w);
    buf_unref(request);
    return call;
}

static size_t rank_of(const struct gateway *g, const struct receive_attempt *attempt)
{
    size_t rank = 0;
    LIST_FOR_EACH(it, &g->take_backs)
    {
        const struct leader_call *call = &LIST_ENTRY(it, struct take_back, node)->call;
        rank +=
            call->partition == attempt->partition && uuid_equal(call->topic_id, attempt->topic_id);
    }
    return rank;
}

static bool make_room(struct gateway *g, size_t rank)
{
    struct take_back *highest = NULL;
    if (g->take_backs_n < TAKE_BACKS_MAX) return true;
    LIST_FOR_EACH(it, &g->take_backs)
    {
        struct take_back *t = LIST_ENTRY(it, struct take_back, node);
        if (t->rank > (highest != NULL ? highest->rank : rank)) highest = t;
    }
    if (highest == NULL) return false;
    cancel(highest);
    return true;
}

void take_back_start(struct gateway *g, struct relay_request user,
                     const struct receive_attempt *attempt, struct queue_message_array kept)
{
    size_t rank = rank_of(g, attempt);
    if (g->state == GATEWAY_CLOSED || !make_room(g, rank)) return;
    struct take_back *t = malloc(sizeof *t);
    ASSERT(t != NULL);
    *t = (struct take_back){
        .gateway = g,
        .rank = rank,
        .body = encode_call(user, attempt, kept),
        .deadline_ms = env_now_ms(g->opts.env) + (uint64_t)attempt->visibility_ms + LATE_START_MS,
        .call = { .kind = LEADER_CALL_GATEWAY,
                  .topic_id = attempt->topic_id,
                  .partition = attempt->partition,
                  .timeout_ms = LATE_START_MS,
                  .cb = on_reply },
    };
    list_init(&t->node);
    list_push_back(&g->take_backs, &t->node);
    g->take_backs_n++;
    send_call(t);
}

void take_back_cancel_all(struct gateway *g)
{
    LIST_FOR_EACH_SAFE(it, &g->take_backs)
    {
        cancel(LIST_ENTRY(it, struct take_back, node));
    }
}
