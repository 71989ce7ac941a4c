/* The calls of a run:
 *
 * 1. exchange_start encodes the request, and wraps it in a Relay request that names the user.
 * 2. A handler of this broker serves it, or the leader channel takes it to gateway_leader.c.
 * 3. The response is copied into the exchange's arena.
 * 4. After the run, the request's thread decodes it.
 *
 * A wait that ends without a reply is also canceled at its leader. If that message is lost, the wait
 * ends there when its time is up.
 *
 * A Produce is idempotent (gateway_producers.h). It therefore goes to a new leader at once, and is
 * repeated while a leader cannot tell its outcome. A leader can reject a batch that its predecessor
 * has stored, so a rejection after an attempt with an unknown outcome counts as a timeout.
 *
 * A call that changes a log is neither started nor repeated once its client has gone, because it
 * could take effect behind what that client has done since.
 *
 * A receive's reply lists all its leases only if the call was sent once. After a timeout or a
 * repetition, the leases that no reply has listed are taken back. */
#include "broker/gateway/gateway_impl.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/coordinator/coordinator_shard.h"
#include "broker/gateway/gateway_apis.h"
#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "common/config/internal_topic.h"
#include "proto/gen/api.h"
#include "proto/gen/produce.h"
#include "proto/message_type.h"

enum {
    CALL_TIMEOUT_MS = 15000,   /* enough for a few elections, and below the timeouts of proxies */
    CUT_OFF_TIMEOUT_MS = 5000, /* longer than a short stall, which must fail no write */
    WAIT_SLACK_MS = 2000,      /* for the way there and back, and a quota's delay */
    RESPONSE_COPIES = 3,       /* the reply, and the JSON that is made from it */
};

struct started_call {
    struct list node;
    struct exchange_state *exchange;
    struct exchange_call *call;
    enum { CALL_ENDED, CALL_LOCAL, CALL_REMOTE } state;
    union {
        struct relayed local;
        struct leader_call remote;
    };
    struct slice reply;
    uint64_t started_ms;
    bool changes_log;
    struct started_produce {
        struct gateway_producer *producer; /* NULL unless the call is an idempotent Produce */
        struct buf *envelope;              /* for a repetition; set together with `producer` */
        enum gateway_write_outcome outcome;
        bool may_be_stored; /* by an earlier attempt */
    } produce;
    bool is_receive;
    struct receive_attempt attempt; /* of a receive */
};

static struct relay_request envelope_of(const struct exchange_state *s)
{
    const struct authorizer *authorizer = service_authorizer(s->gateway->opts.node->service);
    struct relay_request q = {
        .client_address = slice_of_text(s->x.request.address),
        .client_software = slice_of_text(s->software),
        .client_ip = slice_of(s->x.request.ip.bytes, sizeof s->x.request.ip.bytes),
        .authorization_mode = (uint8_t)authorizer_mode(authorizer),
        .is_super_user = authorizer_is_super_user(authorizer, &s->principal),
        .target = RELAY_TARGET_ANY_BROKER,
    };
    relayed_set_user(&q, s->gateway->opts.node->service, &s->principal);
    return q;
}

static uint64_t age_ms(const struct started_call *c)
{
    return env_now_ms(c->exchange->gateway->opts.env) - c->started_ms;
}

static void release_producer(struct started_call *c)
{
    struct gateway *g = c->exchange->gateway;
    if (c->produce.producer == NULL) return;
    gateway_producer_release(&g->producers, g->opts.env, c->produce.producer, c->produce.outcome);
    buf_unref(c->produce.envelope);
}

static void end_call(struct started_call *c, enum kafka_error error)
{
    ASSERT(c->state != CALL_ENDED && c->exchange->pending_n > 0);
    release_producer(c);
    c->state = CALL_ENDED;
    c->call->error = error;
    c->exchange->pending_n--;
}

static void cancel_at_leader(const struct started_call *c)
{
    struct writer w;
    writer_init(&w, NULL);
    write_uint64(&w, c->remote.id);
    leader_call_follow_up(&c->remote, LEADER_CALL_GATEWAY_CANCEL, writer_finish_buf(&w));
}

void exchange_calls_cancel(struct exchange_state *s, enum exchange_cancel which)
{
    LIST_FOR_EACH(it, &s->calls)
    {
        struct started_call *c = LIST_ENTRY(it, struct started_call, node);
        bool is_wait = c->call->wait_ms > 0;
        if (c->state == CALL_ENDED || (which == CANCEL_WAITS && !is_wait)) continue;
        c->call->is_canceled = is_wait;
        if (c->state == CALL_LOCAL) {
            relayed_abandon(&c->local);
            continue;
        }
        if (is_wait) cancel_at_leader(c);
        leader_call_cancel(&c->remote);
        end_call(c, KAFKA_REQUEST_TIMED_OUT);
    }
}

/* Only a Fetch can be dropped without harm. Other replies report a change that has been made. */
static enum kafka_error keep_reply(struct started_call *c, struct slice reply)
{
    struct exchange_state *s = c->exchange;
    if (c->is_receive) /* the protocol reserves what it makes of the records */
        exchange_charge(s, reply.n);
    else if (c->call->api_key != API_FETCH)
        exchange_charge(s, RESPONSE_COPIES * reply.n);
    else if (!exchange_reserve(&s->x, reply.n))
        return KAFKA_THROTTLING_QUOTA_EXCEEDED;
    c->reply = arena_slice(&s->x.arena, reply);
    return slice_is_null(c->reply) ? KAFKA_MESSAGE_TOO_LARGE : KAFKA_NONE;
}

static void on_reply(struct started_call *c, enum kafka_error error, struct slice reply)
{
    if (error == KAFKA_NONE) exchange_quota_note_reply(c->exchange, c->call, reply);
    end_call(c, error == KAFKA_NONE ? keep_reply(c, reply) : error);
    if (c->call->wait_ms > 0) exchange_calls_cancel(c->exchange, CANCEL_WAITS);
    exchange_settle(c->exchange);
}

static void take_back_unlisted(const struct started_call *c, enum kafka_error error,
                               struct slice reply)
{
    struct exchange_state *s = c->exchange;
    bool is_outcome_known = error == KAFKA_NONE || error == KAFKA_THROTTLING_QUOTA_EXCEEDED;
    if (c->remote.sent_n == 0 || (c->remote.sent_n == 1 && is_outcome_known)) return;
    struct queue_message_array listed = { .n = 0 };
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* the records are not copied */
    const struct queue_response *a =
        error == KAFKA_NONE ? gateway_decode_response(API_QUEUE, 0, reply, &arena) : NULL;
    if (a != NULL) listed = a->messages;
    take_back_start(s->gateway, envelope_of(s), &c->attempt, listed);
    arena_close(&arena);
}

static void on_remote_reply(struct leader_call *remote, enum kafka_error error, struct slice reply)
{
    struct started_call *c = CONTAINER_OF(remote, struct started_call, remote);
    if (error == KAFKA_REQUEST_TIMED_OUT && c->call->wait_ms > 0) cancel_at_leader(c);
    if (c->is_receive) take_back_unlisted(c, error, reply);
    on_reply(c, error, reply);
}

static void on_produce_reply(struct leader_call *remote, enum kafka_error error, struct slice reply)
{
    struct started_call *c = CONTAINER_OF(remote, struct started_call, remote);
    struct started_produce *p = &c->produce;
    enum gateway_produce_result result = error == KAFKA_NONE
                                             ? gateway_produce_result(c->call->api_version, reply)
                                             : GATEWAY_PRODUCE_REJECTED;
    p->may_be_stored |= remote->has_unanswered_attempt || result == GATEWAY_PRODUCE_UNKNOWN;
    if (result == GATEWAY_PRODUCE_UNKNOWN && p->producer != NULL && age_ms(c) < CALL_TIMEOUT_MS &&
        !remote->is_abandoned(remote)) {
        /* It needs a new call id, because the leader remembers its reply to the old one. */
        remote->timeout_ms = CALL_TIMEOUT_MS - age_ms(c);
        leader_call_start(c->exchange->gateway->opts.channel, remote, buf_ref(p->envelope));
        return;
    }
    bool is_rejected = result == GATEWAY_PRODUCE_REJECTED && error != KAFKA_UNKNOWN_TOPIC_ID;
    if ((is_rejected && p->may_be_stored) || result == GATEWAY_PRODUCE_SEQUENCE_LOST)
        error = KAFKA_REQUEST_TIMED_OUT;
    if (result == GATEWAY_PRODUCE_STORED) p->outcome = GATEWAY_WRITE_STORED;
    on_reply(c, error, reply);
}

static void on_local_reply(struct relayed *local, enum status result, struct piece body,
                           const char *text)
{
    on_reply(CONTAINER_OF(local, struct started_call, local), gateway_delivery_error(result),
             body.slice);
}

/* ---- clients that have gone ---- */

/* Rejects the request if so. */
static bool has_lost_client(struct exchange_state *s)
{
    if (s->is_abandoned || s->transport->is_wanted(s->transport)) return s->is_abandoned;
    s->is_abandoned = true;
    exchange_reject(s, EXCHANGE_UNAVAILABLE,
                    "The client closed its connection before the response.");
    return true;
}

/* A broker that is cut off cannot see its client leave either, and must not write after its return. */
static bool is_call_abandoned(struct leader_call *remote)
{
    struct started_call *c = CONTAINER_OF(remote, struct started_call, remote);
    return has_lost_client(c->exchange) ||
           (age_ms(c) >= CUT_OFF_TIMEOUT_MS && gateway_is_cut_off(c->exchange->gateway));
}

/* A change of a queue that has begun is completed. The deletion of a message does no harm when it is
 * late, and a receive's leases are taken back. */
static bool needs_client(const struct exchange_state *s, const struct exchange_call *call)
{
    return gateway_call_changes_log(call->api_key, call->request) ||
           (call->target != EXCHANGE_LEADER && !s->has_started_call);
}

/* ---- starting ---- */

/* A quarter of the connections stays free for the requests that would end the waits. That also holds
 * for those of one address, which may be a load balancer's. Returns the option that stands in the way. */
static const char *limit_of_waits(const struct exchange_state *s)
{
    const struct gateway *g = s->gateway;
    size_t own_n = 0, own_max = (size_t)g->opts.config->security.max_connections_per_ip * 3 / 4;
    if (g->delayed_n >= g->connections_max * 3 / 4) return "http_api.max_connections";
    if (g->delayed_n < own_max || own_max == 0) return NULL;
    LIST_FOR_EACH(it, &g->running)
    {
        const struct exchange_state *other = LIST_ENTRY(it, struct exchange_state, node);
        own_n += other->is_delayed &&
                 memcmp(&other->x.request.ip, &s->x.request.ip, sizeof(struct env_ip)) == 0;
    }
    return own_n >= own_max ? "max.connections.per.ip" : NULL;
}

bool exchange_may_delay(struct exchange_state *s)
{
    if (s->is_delayed) return true;
    s->is_delayed = limit_of_waits(s) == NULL;
    s->gateway->delayed_n += s->is_delayed;
    if (!s->is_delayed)
        listener_limit_note(&s->gateway->opts.node->http_limit, s->gateway->opts.env,
                            GATEWAY_LISTENER);
    return s->is_delayed;
}

static bool refuse_wait(struct exchange_state *s, const char *option)
{
    struct gateway *g = s->gateway;
    char text[128], left_out[TRACE_LEFT_OUT_SIZE];
    listener_limit_note(&g->opts.node->http_limit, g->opts.env, GATEWAY_LISTENER);
    if (trace_ration_take(&g->log, env_now_us(g->opts.env), left_out))
        TRACE_WARN(g->opts.env->trace,
                   "long poll refused: too many wait listener=%s waiting=%zu option=%s%s",
                   GATEWAY_LISTENER, g->delayed_n, option, left_out);
    snprintf(text, sizeof text,
             "Too many long polls wait on this broker. Try again, or raise the broker's %s.",
             option);
    return exchange_reject(s, EXCHANGE_BUSY, text);
}

static bool admit_wait(struct exchange_state *s)
{
    struct gateway *g = s->gateway;
    if (g->state != GATEWAY_OPEN) return false;
    if (s->is_waiting) return true;
    if (s->is_rejected) return false;
    if (!exchange_may_delay(s)) return refuse_wait(s, limit_of_waits(s));
    if (!s->transport->on_wait(s->transport)) return refuse_wait(s, "limit of open files");
    s->is_waiting = true;
    g->waiting_n++;
    return true;
}

static bool find_coordinator(const struct cluster *cluster, struct exchange_call *call)
{
    const struct cluster_topic *t =
        cluster_topic_by_name(cluster, slice_of_text(CONSUMER_OFFSETS_TOPIC));
    if (t == NULL) return false;
    call->topic_id = t->topic_id;
    call->partition = coordinator_partition(call->group_id, (int32_t)t->partitions_n);
    return true;
}

static void start_local(struct started_call *c, const struct relay_request *envelope)
{
    c->state = CALL_LOCAL;
    c->local = gateway_relayed(c->exchange->gateway);
    c->local.cb = on_local_reply;
    relayed_start(&c->local, envelope);
}

static enum leader_call_pace pace_of(const struct started_call *c)
{
    if (c->call->wait_ms > 0) return LEADER_CALL_LONG_POLL;
    return c->produce.producer != NULL ? LEADER_CALL_EAGER : LEADER_CALL_CAUTIOUS;
}

static void start_remote(struct started_call *c, const struct relay_request *envelope)
{
    const struct exchange_call *call = c->call;
    struct writer w;
    writer_init(&w, NULL);
    relay_request_encode(&w, 0, envelope);
    c->state = CALL_REMOTE;
    c->remote = (struct leader_call){
        .kind = LEADER_CALL_GATEWAY,
        .pace = pace_of(c),
        .topic_id = call->topic_id,
        .partition = call->partition,
        .timeout_ms = call->wait_ms > 0 ? call->wait_ms + WAIT_SLACK_MS : CALL_TIMEOUT_MS,
        .cb = call->api_key == API_PRODUCE ? on_produce_reply : on_remote_reply,
        .is_abandoned = c->changes_log ? is_call_abandoned : NULL,
    };
    struct buf *body = writer_finish_buf(&w);
    if (c->produce.producer != NULL) c->produce.envelope = buf_ref(body);
    leader_call_start(c->exchange->gateway->opts.channel, &c->remote, body);
    c->attempt.call_id = c->remote.id;
}

/* A take-back may still be on its way when a protocol repeats a receive, so no id is used twice. */
static struct queue_request new_attempt(struct started_call *c)
{
    struct queue_request q = *(const struct queue_request *)c->call->request;
    ASSERT(c->call->target == EXCHANGE_LEADER && !c->exchange->has_leases);
    env_random(c->exchange->gateway->opts.env, &q.attempt_id, sizeof q.attempt_id);
    c->is_receive = true;
    c->attempt = (struct receive_attempt){ .topic_id = q.topic_id,
                                           .partition = q.partition,
                                           .visibility_ms = q.visibility_ms,
                                           .attempt_id = q.attempt_id };
    return q;
}

/* Below feature level 8, a leader ignores the deduplication ids of a batch with a producer id. */
static bool is_idempotent(const struct gateway *g, const struct produce_request *q)
{
    return !q->deduplicates || cluster_feature_level(g->opts.cluster) >= FEATURE_LEVEL_8;
}

static struct buf *encode_idempotent(struct started_call *c)
{
    struct gateway *g = c->exchange->gateway;
    const struct exchange_call *call = c->call;
    struct produce_request q = *(const struct produce_request *)call->request;
    ASSERT(call->target == EXCHANGE_LEADER && q.topics.n == 1 && q.topics.at->partitions.n == 1);
    struct produce_topic topic = *q.topics.at;
    struct produce_partition partition = *topic.partitions.at;
    struct gateway_producer *producer =
        gateway_producer_acquire(&g->producers, g->opts.env, call->topic_id, call->partition);
    c->produce = (struct started_produce){ producer, .outcome = GATEWAY_WRITE_UNCONFIRMED };
    struct buf *batch = gateway_producer_stamp(producer, records_piece(&partition.records).slice);
    struct piece piece = { batch, buf_slice(batch) };
    partition.records = records_of(&piece);
    topic.partitions.at = &partition;
    q.topics.at = &topic;
    struct writer w;
    writer_init(&w, NULL);
    produce_request_encode(&w, call->api_version, &q);
    struct buf *body = writer_finish_buf(&w);
    ASSERT(body != NULL);
    buf_unref(batch);
    return body;
}

static struct buf *encode_request(struct started_call *c)
{
    const struct exchange_call *call = c->call;
    if (call->api_key == API_PRODUCE && is_idempotent(c->exchange->gateway, call->request))
        return encode_idempotent(c);
    struct queue_request receive;
    if (gateway_call_is_receive(call->api_key, call->request)) receive = new_attempt(c);
    struct writer w;
    writer_init(&w, NULL);
    api_messages_of(call->api_key)
        .request->encode(&w, call->api_version, c->is_receive ? &receive : call->request);
    return writer_finish_buf(&w);
}

static enum kafka_error admit_call(struct exchange_state *s, struct exchange_call *call)
{
    bool reads =
        call->api_key == API_FETCH || gateway_call_is_receive(call->api_key, call->request);
    s->is_reading |= reads;
    if (needs_client(s, call) && has_lost_client(s)) return KAFKA_REQUEST_TIMED_OUT;
    if (!exchange_quota_admit(s, call->api_key, reads || call->wait_ms > 0))
        return KAFKA_THROTTLING_QUOTA_EXCEEDED;
    if (call->target == EXCHANGE_COORDINATOR && !find_coordinator(s->gateway->opts.cluster, call))
        return KAFKA_COORDINATOR_NOT_AVAILABLE;
    /* The reply to a receive is kept whatever its size, so none starts while memory is overdrawn. */
    if (reads && atomic_load(&s->gateway->memory_bytes) > LIMIT_HTTP_API_MEMORY_BYTES)
        return KAFKA_THROTTLING_QUOTA_EXCEEDED;
    call->is_canceled = call->wait_ms > 0 && !admit_wait(s);
    return call->is_canceled ? KAFKA_REQUEST_TIMED_OUT : KAFKA_NONE;
}

void exchange_start(struct exchange *x, struct exchange_call *call)
{
    struct exchange_state *s = exchange_state_of(x);
    ASSERT(s->is_in_step);
    call->response = NULL;
    call->is_canceled = false;
    call->error = admit_call(s, call);
    if (call->error != KAFKA_NONE) return;
    struct started_call *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->exchange = s;
    c->call = call;
    c->started_ms = env_now_ms(s->gateway->opts.env);
    c->changes_log = gateway_call_changes_log(call->api_key, call->request);
    struct buf *body = encode_request(c);
    if (body == NULL) { /* a text of the client is too long for its field */
        call->error = KAFKA_MESSAGE_TOO_LARGE;
        free(c);
        return;
    }
    list_init(&c->node);
    list_push_back(&s->calls, &c->node);
    s->pending_n++;
    s->has_started_call = true;
    struct piece piece = { body, buf_slice(body) };
    struct relay_request envelope = envelope_of(s);
    envelope.timeout_ms = (int32_t)call->wait_ms;
    envelope.api_key = call->api_key;
    envelope.api_version = call->api_version;
    envelope.body = records_of(&piece);
    if (call->target == EXCHANGE_THIS_BROKER)
        start_local(c, &envelope);
    else
        start_remote(c, &envelope);
    buf_unref(body);
}

/* ---- on the request's thread ---- */

static void note_leases(const struct started_call *c)
{
    struct exchange_state *s = c->exchange;
    const struct queue_response *a = c->call->response;
    bool is_reply_dropped = c->call->error == KAFKA_MESSAGE_TOO_LARGE;
    if (!is_reply_dropped && (a == NULL || a->messages.n == 0)) return;
    if (is_reply_dropped) exchange_reject(s, EXCHANGE_BUSY, "The messages do not fit in memory.");
    s->has_leases = true;
    s->leases = c->attempt;
}

void exchange_calls_collect(struct exchange_state *s)
{
    for (struct list *node; (node = list_pop_front(&s->calls)) != NULL;) {
        struct started_call *c = LIST_ENTRY(node, struct started_call, node);
        struct exchange_call *call = c->call;
        ASSERT(c->state == CALL_ENDED);
        if (call->error == KAFKA_NONE) {
            call->response =
                gateway_decode_response(call->api_key, call->api_version, c->reply, &s->x.arena);
            if (call->response == NULL) call->error = KAFKA_MESSAGE_TOO_LARGE;
        }
        if (c->is_receive) note_leases(c);
        free(c);
    }
}

static void start_take_back(struct exchange *x, void *kept)
{
    struct exchange_state *s = exchange_state_of(x);
    take_back_start(s->gateway, envelope_of(s), &s->leases, *(struct queue_message_array *)kept);
}

void exchange_take_back_except(struct exchange *x, struct queue_message_array kept)
{
    struct exchange_state *s = exchange_state_of(x);
    ASSERT(s->has_leases);
    bool was_rejected = s->is_rejected; /* which would skip the run */
    s->is_rejected = false;
    (void)exchange_run(x, start_take_back, &kept);
    s->is_rejected |= was_rejected;
}

static void start_one(struct exchange *x, void *call)
{
    exchange_start(x, call);
}

bool exchange_call(struct exchange *x, struct exchange_call *call)
{
    return exchange_run(x, start_one, call);
}
