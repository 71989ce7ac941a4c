/* Serves the calls of the HTTP API at a partition's leader:
 *
 * 1. A call that is still being served is ignored, and one whose reply is remembered gets it again.
 * 2. Any other goes to its ordinary handler, as the user that it names (common/rpc/relayed.h).
 * 3. The response is the reply, and is remembered if the call may have changed something.
 *
 * A call's body is a struct relay_request. That of a take-back is followed by the uint64 id of the
 * receive's call, which must lease nothing from then on.
 *
 * After NOT_LEADER_OR_FOLLOWER, the call is forgotten and the channel sends it again. The replies are
 * not replicated, so a call whose leader dies may be executed again by the next one. Its
 * partition recognizes a repeated Produce (gateway_producers.h). */
#include "broker/gateway/gateway_impl.h"

#include <stdlib.h>

#include "broker/gateway/gateway_apis.h"
#include "common/base/assert.h"
#include "proto/gen/api.h"

enum {
    REMEMBER_MS = 30000, /* twice as long as a caller repeats a call */
    EXPIRY_STEP_MS = 250,
    FETCH_REPLY_BYTES_MAX = LIMIT_HTTP_API_BATCH_BYTES + KIB(64),
    /* One append can end many waiting fetches, whose replies share a link with Raft. The others
     * are repeated a little later. */
    UNSENT_FETCH_BYTES_ENOUGH = MIB(16),
};

struct call_key {
    uint64_t id;
    int64_t broker; /* wide, so that the key has no padding */
};

struct served_call {
    struct call_key key;
    struct gateway_leader *leader;
    struct leader_caller caller;
    int16_t api_key, api_version;
    bool is_read_only, is_canceled;
    struct relayed relayed;
    UT_hash_handle hh;
};

struct remembered_reply {
    struct call_key key;
    uint64_t until_ms;
    struct buf *body;
    UT_hash_handle hh;
};

struct gateway_leader {
    struct gateway *gateway;
    struct served_call *served;
    struct remembered_reply *replies; /* oldest first */
    size_t replies_bytes;
    struct account unsent_fetches;
    struct env_timer expiry;
    uint64_t *repeats;
};

/* ---- remembered replies ---- */

static void forget_oldest(struct gateway_leader *l)
{
    struct remembered_reply *r = l->replies;
    l->replies_bytes -= sizeof *r + r->body->size_bytes;
    HASH_DEL(l->replies, r);
    buf_unref(r->body);
    free(r);
}

static void on_expiry(struct env_timer *t)
{
    struct gateway_leader *l = CONTAINER_OF(t, struct gateway_leader, expiry);
    struct env *env = l->gateway->opts.env;
    while (l->replies != NULL && l->replies->until_ms <= env_now_ms(env)) forget_oldest(l);
    if (l->replies != NULL) env_timer_start(env, t, EXPIRY_STEP_MS, on_expiry);
}

static void remember(struct gateway_leader *l, struct call_key key, struct buf *body)
{
    struct env *env = l->gateway->opts.env;
    struct remembered_reply *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->key = key;
    r->until_ms = env_now_ms(env) + REMEMBER_MS;
    r->body = buf_ref(body);
    HASH_ADD(hh, l->replies, key, sizeof key, r);
    l->replies_bytes += sizeof *r + body->size_bytes;
    while (l->replies != NULL && l->replies_bytes > LIMIT_HTTP_API_REPLIES_BYTES) forget_oldest(l);
    if (!env_timer_is_running(&l->expiry)) env_timer_start(env, &l->expiry, REMEMBER_MS, on_expiry);
}

/* ---- serving ---- */

static enum kafka_error verdict_on(const struct served_call *c, enum status result,
                                   struct slice body)
{
    if (result != STATUS_OK) return gateway_delivery_error(result);
    if (gateway_response_redirects(c->api_key, c->api_version, body)) return LEADER_REPLY_RETRY;
    if (c->api_key != API_FETCH) return KAFKA_NONE;
    if (body.n > FETCH_REPLY_BYTES_MAX) return KAFKA_MESSAGE_TOO_LARGE;
    return account_is_full(&c->leader->unsent_fetches) ? LEADER_REPLY_RETRY : KAFKA_NONE;
}

static void reply(struct served_call *c, enum status result, struct slice response)
{
    struct gateway_leader *l = c->leader;
    enum kafka_error error = verdict_on(c, result, response);
    struct buf *body = NULL;
    if (error == KAFKA_NONE) {
        body = buf_copy(c->api_key == API_FETCH ? &l->unsent_fetches : NULL, response);
        if (!c->is_read_only) remember(l, c->key, body);
    }
    leader_reply(c->caller, error, body);
}

static void on_served(struct relayed *relayed, enum status result, struct piece body,
                      const char *text)
{
    struct served_call *c = CONTAINER_OF(relayed, struct served_call, relayed);
    struct gateway *g = c->leader->gateway;
    if (c->is_canceled)
        leader_skip_reply(c->caller);
    else
        reply(c, result, body.slice);
    HASH_DEL(c->leader->served, c);
    free(c);
    g->served_n--;
    gateway_check_closed(g);
}

static void execute(struct gateway_leader *l, const struct relay_request *q,
                    struct leader_caller caller)
{
    bool is_wait = q->timeout_ms > 0;
    if (l->gateway->served_n >= (is_wait ? LIMIT_HTTP_API_CALLS / 2 : LIMIT_HTTP_API_CALLS)) {
        leader_reply(caller, KAFKA_THROTTLING_QUOTA_EXCEEDED, NULL);
        return;
    }
    if (q->api_key == API_FETCH && account_is_full(&l->unsent_fetches)) {
        leader_reply(caller, LEADER_REPLY_RETRY, NULL);
        return;
    }
    struct served_call *c = malloc(sizeof *c);
    ASSERT(c != NULL);
    *c = (struct served_call){ .key = { caller.id, caller.broker },
                               .leader = l,
                               .caller = caller,
                               .api_key = q->api_key,
                               .api_version = q->api_version,
                               .is_read_only = is_wait || q->api_key == API_FETCH,
                               .relayed = gateway_relayed(l->gateway) };
    c->relayed.cb = on_served;
    HASH_ADD(hh, l->served, key, sizeof c->key, c);
    l->gateway->served_n++;
    relayed_start(&c->relayed, q);
}

static struct served_call *find_served(const struct gateway_leader *l, struct call_key key)
{
    struct served_call *c;
    HASH_FIND(hh, l->served, &key, sizeof key, c);
    return c;
}

static struct remembered_reply *find_reply(const struct gateway_leader *l, struct call_key key)
{
    struct remembered_reply *r;
    HASH_FIND(hh, l->replies, &key, sizeof key, r);
    return r;
}

static void cancel(struct served_call *c)
{
    c->is_canceled = true;
    relayed_abandon(&c->relayed);
}

/* Its caller has stopped waiting, so an empty reply does for a copy that is still on its way. */
static void stop_call(struct gateway_leader *l, struct call_key key)
{
    struct served_call *served = find_served(l, key);
    if (served != NULL) cancel(served);
    if (find_reply(l, key) != NULL) return;
    struct buf *empty = buf_copy(NULL, slice_of_text(""));
    remember(l, key, empty);
    buf_unref(empty);
}

/* Returns false if the call is new. */
static bool serve_repeat(struct gateway_leader *l, struct leader_caller caller)
{
    struct call_key key = { caller.id, caller.broker };
    const struct served_call *served = find_served(l, key);
    const struct remembered_reply *known = find_reply(l, key);
    if (served == NULL && known == NULL) return false;
    if (served == NULL || !served->is_read_only) ++*l->repeats;
    if (known != NULL)
        leader_reply(caller, KAFKA_NONE, buf_ref(known->body));
    else
        leader_skip_reply(caller);
    return true;
}

static void serve_call(void *owner, struct partition *p, struct slice body,
                       struct leader_caller caller)
{
    struct gateway_leader *l = owner;
    if (serve_repeat(l, caller)) return;
    if (p == NULL || l->gateway->state == GATEWAY_CLOSED) {
        leader_reply(caller, LEADER_REPLY_RETRY, NULL);
        return;
    }
    struct arena arena;
    struct relay_request q;
    struct reader reader = reader_of(body);
    arena_init(&arena, KIB(16));
    relay_request_decode(&reader, 0, &arena, &q);
    bool is_take_back = reader_left(&reader) == sizeof(uint64_t);
    if (is_take_back) stop_call(l, (struct call_key){ read_uint64(&reader), caller.broker });
    if (reader_done(&reader) == STATUS_OK)
        execute(l, &q, caller);
    else
        leader_reply(caller, KAFKA_INVALID_REQUEST, NULL);
    arena_close(&arena);
}

static void serve_cancel(void *owner, struct partition *p, struct slice body,
                         struct leader_caller caller)
{
    struct reader reader = reader_of(body);
    struct served_call *c =
        find_served(owner, (struct call_key){ read_uint64(&reader), caller.broker });
    if (c != NULL && c->is_read_only) cancel(c);
    leader_skip_reply(caller);
}

/* ---- lifetime ---- */

struct gateway_leader *gateway_leader_new(struct gateway *g)
{
    struct gateway_leader *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->gateway = g;
    account_init(&l->unsent_fetches, UNSENT_FETCH_BYTES_ENOUGH);
    struct metric_family *repeats =
        metrics_counters(g->opts.node->metrics, "http_api_repeated_calls_total",
                         "Calls of the HTTP API that reached this leader again, and were not "
                         "executed a second time.",
                         NULL, 0);
    l->repeats = metric_counter(repeats, NULL);
    leader_channel_serve(g->opts.channel, LEADER_CALL_GATEWAY, serve_call, l);
    leader_channel_serve(g->opts.channel, LEADER_CALL_GATEWAY_CANCEL, serve_cancel, l);
    return l;
}

void gateway_leader_abandon_all(struct gateway_leader *l)
{
    env_timer_stop(l->gateway->opts.env, &l->expiry);
    for (struct served_call *c = l->served; c != NULL; c = c->hh.next) cancel(c);
}

void gateway_leader_free(struct gateway_leader *l)
{
    ASSERT(l->served == NULL && l->unsent_fetches.used_bytes == 0);
    while (l->replies != NULL) forget_oldest(l);
    free(l);
}
