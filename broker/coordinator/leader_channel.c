/* 1. A call is queued as a row in the outbox of the broker that leads its partition.
 * 2. At the end of the loop iteration each outbox is sent. This broker's own is delivered directly.
 *    If the link to a broker is down, a random other broker relays the message. A relay keeps no
 *    state and uses only its direct link, so a message takes at most two hops.
 * 3. The receiver passes the call to the handler of its kind, whose reply returns in the same way.
 *
 * Any row can be lost. Each call therefore has a timer, and is sent again when the leader, its term
 * or the link has changed, when the reply asks for it, and after RESEND_MS without a reply. */
#include "broker/coordinator/leader_channel.h"

#include <stdlib.h>

#include "broker/metadata/abandoned_replica.h"
#include "common/base/assert.h"
#include "common/base/rng.h"
#include "common/rpc/call.h"
#include "proto/gen/api.h"
#include "proto/gen/leader_calls.h"

enum {
    RESEND_MS = 1000,
    /* The timer waits for a quarter of the call's age, within these bounds. Failover is then quick,
     * and many calls to an unavailable partition cost little. */
    CHECK_MIN_MS = 5,
    CHECK_MAX_MS = 250,
    OLD_LEADER_GRACE_MS = 3000,
    LONG_POLL_CHECK_MS = 1000,
    LONG_POLL_RESEND_MS = 5000,
    MESSAGE_ROWS_MAX = 1024,
    MESSAGE_BYTES_ENOUGH = 1 << 20,
};

static const struct leader_route no_route = { .broker = -1 };

struct row {
    struct list node;
    struct buf *body; /* NULL: empty */
    bool is_reply;
    union {
        struct leader_calls_call call;
        struct leader_calls_reply reply;
    };
};

struct outbox {
    int32_t broker;
    struct list rows;
    UT_hash_handle hh;
};

/* A received call that waits until a quorum has confirmed this broker's leadership. */
struct confirming_call {
    struct list node;
    struct partition_confirm confirm;
    enum leader_call_kind kind;
    struct leader_caller caller;
    struct buf *body;
};

struct leader_channel {
    struct leader_channel_opts opts;
    struct {
        leader_handler *handler;
        void *owner;
    } served[LEADER_CALL_KINDS];
    struct leader_call *calls; /* by id */
    uint64_t next_id;
    size_t unanswered;      /* calls that handlers hold */
    struct list confirming; /* of struct confirming_call */
    struct outbox *outboxes;
    struct env_deferred flush;
    struct env_timer reroute; /* gathers the changes of leaders */
    bool is_ended;
    /* The message that is being encoded. */
    struct leader_calls_call message_calls[MESSAGE_ROWS_MAX];
    struct leader_calls_reply message_replies[MESSAGE_ROWS_MAX];
};

static void on_flush(struct env_deferred *d);
static void on_check(struct env_timer *t);

struct leader_channel *leader_channel_new(const struct leader_channel_opts *opts)
{
    struct leader_channel *ch = calloc(1, sizeof *ch);
    ASSERT(ch != NULL);
    ch->opts = *opts;
    list_init(&ch->confirming);
    /* A reply to an earlier run of this broker must match no call. */
    env_random(opts->env, &ch->next_id, sizeof ch->next_id);
    return ch;
}

void leader_channel_free(struct leader_channel *ch)
{
    if (ch == NULL) return;
    ASSERT(ch->calls == NULL && ch->outboxes == NULL && ch->unanswered == 0);
    free(ch);
}

void leader_channel_serve(struct leader_channel *ch, enum leader_call_kind kind,
                          leader_handler *handler, void *owner)
{
    ch->served[kind].handler = handler;
    ch->served[kind].owner = owner;
}

/* ---- outboxes ---- */

static void row_free(struct row *row)
{
    buf_unref(row->body);
    free(row);
}

static void rows_free(struct list *rows)
{
    for (struct list *node; (node = list_pop_front(rows)) != NULL;)
        row_free(LIST_ENTRY(node, struct row, node));
}

static struct row *row_queue(struct leader_channel *ch, int32_t broker, struct buf *take_body)
{
    struct outbox *box;
    HASH_FIND(hh, ch->outboxes, &broker, sizeof broker, box);
    if (box == NULL) {
        box = calloc(1, sizeof *box);
        ASSERT(box != NULL);
        box->broker = broker;
        list_init(&box->rows);
        HASH_ADD(hh, ch->outboxes, broker, sizeof broker, box);
    }
    struct row *row = calloc(1, sizeof *row);
    ASSERT(row != NULL);
    row->body = take_body;
    list_init(&row->node);
    list_push_back(&box->rows, &row->node);
    env_defer(ch->opts.env, &ch->flush, on_flush);
    return row;
}

/* Removes the oldest outbox, moves its rows to `rows` and returns its broker. */
static int32_t outbox_take(struct leader_channel *ch, struct list *rows)
{
    struct outbox *box = ch->outboxes;
    int32_t broker = box->broker;
    list_init(rows);
    list_splice_back(rows, &box->rows);
    HASH_DEL(ch->outboxes, box);
    free(box);
    return broker;
}

static void queue_reply(struct leader_caller to, enum kafka_error error, struct buf *take_body)
{
    if (to.channel->is_ended) {
        buf_unref(take_body);
        return;
    }
    struct row *row = row_queue(to.channel, to.broker, take_body);
    row->is_reply = true;
    row->reply = (struct leader_calls_reply){
        .id = to.id,
        .error_code = (int16_t)error,
        .body = take_body != NULL ? buf_slice(take_body) : slice_of("", 0),
    };
}

void leader_skip_reply(struct leader_caller caller)
{
    ASSERT(caller.channel->unanswered > 0);
    caller.channel->unanswered--;
}

void leader_reply(struct leader_caller caller, enum kafka_error error, struct buf *take_body)
{
    leader_skip_reply(caller);
    queue_reply(caller, error, take_body);
}

/* ---- calls ---- */

static struct link *link_to(const struct leader_channel *ch, int32_t broker)
{
    struct link *link = mesh_link(ch->opts.mesh, (struct process_id){ broker, PROCESS_BROKER });
    return link != NULL && link_is_up(link) ? link : NULL;
}

/* This broker's replica, if it is the leader. */
static struct partition *led_here(const struct leader_channel *ch,
                                  const struct cluster_partition *p)
{
    struct partition *led = p != NULL ? catalog_leader(ch->opts.catalog, p->raft_group) : NULL;
    return led != NULL && !replica_is_abandoned(p, partition_spec(led)->id.replica_id) ? led : NULL;
}

static const struct cluster_partition *known_partition(const struct leader_channel *ch,
                                                       struct uuid topic_id, int32_t partition)
{
    const struct cluster_topic *t = cluster_topic_by_id(ch->opts.cluster, topic_id);
    return t != NULL ? cluster_partition(t, partition) : NULL;
}

/* A leader announces itself only over its own links, but its followers name it too. */
static struct leader_route announced_leader(const struct cluster_partition *p)
{
    const struct cluster_hearsay *h = &p->hearsay;
    bool is_newer = h->term > p->leader_term || (h->term == p->leader_term && p->leader_broker < 0);
    if (h->witnesses_n > 0 && is_newer)
        return (struct leader_route){ .broker = h->leader, .term = h->term };
    return (struct leader_route){ .broker = p->leader_broker, .term = p->leader_term };
}

static struct leader_route find_route(const struct leader_call *call)
{
    const struct leader_channel *ch = call->channel;
    const struct cluster_partition *p = known_partition(ch, call->topic_id, call->partition);
    const struct partition *here = led_here(ch, p);
    if (here != NULL) {
        struct partition_facts f;
        partition_facts(here, &f);
        if (f.term >= p->leader_term) return (struct leader_route){ ch->opts.self, f.term, 0 };
    }
    if (p == NULL) return no_route;
    struct leader_route route = announced_leader(p);
    if (route.broker < 0 || route.broker == ch->opts.self) return no_route;
    struct link *link = link_to(ch, route.broker);
    if (link != NULL) route.link_generation = link_generation(link);
    return route;
}

/* A leader that hands over cleanly still replies, but its successor's announcement can come first. */
static bool awaits_old_leader(const struct leader_call *call, uint64_t now_ms)
{
    const struct leader_channel *ch = call->channel;
    if (call->pace != LEADER_CALL_CAUTIOUS || call->route.broker < 0) return false;
    return now_ms - call->sent_ms < OLD_LEADER_GRACE_MS &&
           (call->route.broker == ch->opts.self || link_to(ch, call->route.broker) != NULL);
}

static void schedule_check(struct leader_call *call)
{
    struct env *env = call->channel->opts.env;
    uint64_t pause_ms = (env_now_ms(env) - call->started_ms) / 4;
    if (pause_ms < CHECK_MIN_MS) pause_ms = CHECK_MIN_MS;
    if (pause_ms > CHECK_MAX_MS) pause_ms = CHECK_MAX_MS;
    /* All long polls are checked at the same time, so that they wake an idle loop only once. */
    if (call->pace == LEADER_CALL_LONG_POLL && call->route.broker >= 0)
        pause_ms = LONG_POLL_CHECK_MS - env_now_ms(env) % LONG_POLL_CHECK_MS;
    env_timer_start(env, &call->timer, call->channel->is_ended ? 0 : pause_ms, on_check);
}

static bool is_same_route(struct leader_route a, struct leader_route b)
{
    return a.broker == b.broker && a.term == b.term && a.link_generation == b.link_generation;
}

static bool is_due(const struct leader_call *call, struct leader_route route)
{
    uint64_t now_ms = env_now_ms(call->channel->opts.env);
    bool is_same = is_same_route(route, call->route);
    uint64_t resend_ms = call->pace == LEADER_CALL_LONG_POLL ? LONG_POLL_RESEND_MS : RESEND_MS;
    if (route.broker < 0 || (is_same && now_ms - call->sent_ms < resend_ms)) return false;
    return route.broker == call->route.broker || !awaits_old_leader(call, now_ms);
}

static void send_if_due(struct leader_call *call)
{
    struct leader_channel *ch = call->channel;
    struct leader_route route = find_route(call);
    if (!is_due(call, route)) return;
    call->has_unanswered_attempt |= call->route.broker >= 0 && !is_same_route(route, call->route);
    call->route = route;
    call->sent_ms = env_now_ms(ch->opts.env);
    call->sent_n++;
    row_queue(ch, route.broker, buf_ref(call->body))->call = (struct leader_calls_call){
        .id = call->id,
        .kind = (int16_t)call->kind,
        .topic_id = call->topic_id,
        .partition = call->partition,
        .body = buf_slice(call->body),
    };
}

void leader_call_start(struct leader_channel *ch, struct leader_call *call, struct buf *take_body)
{
    call->channel = ch;
    call->id = ch->next_id++;
    call->body = take_body;
    call->sent_n = 0;
    call->has_unanswered_attempt = false;
    call->started_ms = call->sent_ms = env_now_ms(ch->opts.env);
    call->route = no_route;
    call->timer = (struct env_timer){ 0 };
    HASH_ADD(hh, ch->calls, id, sizeof call->id, call);
    if (!ch->is_ended) send_if_due(call);
    schedule_check(call);
}

void leader_call_cancel(struct leader_call *call)
{
    env_timer_stop(call->channel->opts.env, &call->timer);
    HASH_DEL(call->channel->calls, call);
    buf_unref(call->body);
    call->body = NULL;
}

void leader_call_follow_up(const struct leader_call *call, enum leader_call_kind kind,
                           struct buf *take_body)
{
    struct leader_channel *ch = call->channel;
    if (ch->is_ended || call->route.broker < 0) {
        buf_unref(take_body);
        return;
    }
    row_queue(ch, call->route.broker, take_body)->call = (struct leader_calls_call){
        .id = ch->next_id++,
        .kind = (int16_t)kind,
        .topic_id = call->topic_id,
        .partition = call->partition,
        .body = buf_slice(take_body),
    };
}

static void call_finish(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    leader_call_cancel(call);
    call->cb(call, error, reply);
}

/* A deletion cannot be undone once it has begun, and no client can read the topic from then on. */
static bool is_topic_deleted(const struct cluster *c, const struct leader_call *call)
{
    const struct cluster_topic *t = cluster_topic_by_id(c, call->topic_id);
    if (t != NULL) return t->is_deleting;
    if (call->created_by_version != 0 && cluster_version(c) >= call->created_by_version)
        return true;
    return cluster_is_deleted(c, call->topic_id);
}

static bool is_abandoned(struct leader_call *call, uint64_t age_ms)
{
    return call->is_abandoned != NULL && (age_ms >= RESEND_MS || is_due(call, find_route(call))) &&
           call->is_abandoned(call);
}

static void on_check(struct env_timer *t)
{
    struct leader_call *call = CONTAINER_OF(t, struct leader_call, timer);
    struct leader_channel *ch = call->channel;
    uint64_t age_ms = env_now_ms(ch->opts.env) - call->started_ms;
    if (ch->is_ended || (call->timeout_ms > 0 && age_ms >= call->timeout_ms) ||
        is_abandoned(call, age_ms)) {
        call_finish(call, KAFKA_REQUEST_TIMED_OUT, SLICE_NULL);
        return;
    }
    if (is_topic_deleted(ch->opts.cluster, call)) {
        call_finish(call, KAFKA_UNKNOWN_TOPIC_ID, SLICE_NULL);
        return;
    }
    send_if_due(call);
    schedule_check(call);
}

/* A long poll would find its new leader only at its next check. One whose old leader is still
 * connected is left alone, because that broker replies. */
static void on_reroute(struct env_timer *t)
{
    struct leader_channel *ch = CONTAINER_OF(t, struct leader_channel, reroute);
    for (struct leader_call *call = ch->calls; call != NULL; call = call->hh.next)
        if (call->pace == LEADER_CALL_LONG_POLL && call->route.broker != ch->opts.self &&
            link_to(ch, call->route.broker) == NULL)
            send_if_due(call);
}

void leader_channel_on_leaders(struct leader_channel *ch)
{
    if (!ch->is_ended && ch->calls != NULL && !env_timer_is_running(&ch->reroute))
        env_timer_start(ch->opts.env, &ch->reroute, CHECK_MIN_MS, on_reroute);
}

/* ---- receiving ---- */

/* The other kinds wait for a commit, confirm the leadership themselves, or only feed metrics. */
static bool needs_confirmed_leader(enum leader_call_kind kind)
{
    if (kind == LEADER_CALL_UPLOAD_PROGRESS) return true;
    return kind == LEADER_CALL_SHARE;
}

static void on_confirmed(struct partition_confirm *confirm, enum status result)
{
    struct confirming_call *c = CONTAINER_OF(confirm, struct confirming_call, confirm);
    struct leader_channel *ch = c->caller.channel;
    list_remove(&c->node);
    if (result == STATUS_OK)
        ch->served[c->kind].handler(ch->served[c->kind].owner, confirm->partition,
                                    buf_slice(c->body), c->caller);
    else
        leader_reply(c->caller, LEADER_REPLY_RETRY, NULL);
    buf_unref(c->body);
    free(c);
}

static void serve_when_confirmed(struct partition *p, const struct leader_calls_call *call,
                                 struct leader_caller caller)
{
    struct confirming_call *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->kind = (enum leader_call_kind)call->kind;
    c->caller = caller;
    c->body = buf_copy(NULL, call->body);
    c->confirm.cb = on_confirmed;
    list_init(&c->node);
    list_push_back(&caller.channel->confirming, &c->node);
    partition_confirm_start(p, &c->confirm);
}

static void deliver_call(struct leader_channel *ch, int32_t from,
                         const struct leader_calls_call *call)
{
    struct leader_caller caller = { .channel = ch, .broker = from, .id = call->id };
    if (ch->is_ended || ch->unanswered >= LIMIT_LEADER_CALLS) return;
    bool is_served =
        call->kind >= 0 && call->kind < LEADER_CALL_KINDS && ch->served[call->kind].handler != NULL;
    struct partition *p = led_here(ch, known_partition(ch, call->topic_id, call->partition));
    if ((p == NULL && call->kind != LEADER_CALL_GATEWAY) || !is_served) {
        queue_reply(caller, LEADER_REPLY_RETRY, NULL);
        return;
    }
    ch->unanswered++;
    if (needs_confirmed_leader((enum leader_call_kind)call->kind))
        serve_when_confirmed(p, call, caller);
    else
        ch->served[call->kind].handler(ch->served[call->kind].owner, p, call->body, caller);
}

static void deliver_reply(struct leader_channel *ch, const struct leader_calls_reply *reply)
{
    struct leader_call *call;
    HASH_FIND(hh, ch->calls, &reply->id, sizeof reply->id, call);
    if (call == NULL) return;
    if (reply->error_code == LEADER_REPLY_RETRY) {
        call->route = no_route;
        if (call->pace == LEADER_CALL_LONG_POLL) schedule_check(call);
    } else {
        call_finish(call, (enum kafka_error)reply->error_code, reply->body);
    }
}

static void send_on(struct link *link, const struct leader_calls_request *q)
{
    struct writer w;
    call_one_way_begin(link, API_LEADER_CALLS, 0, &w);
    leader_calls_request_encode(&w, 0, q);
    (void)call_one_way_send(link, &w); /* a full link loses the rows */
}

static void relay(const struct leader_channel *ch, int32_t from, struct leader_calls_request q)
{
    struct link *link = ch->is_ended ? NULL : link_to(ch, q.relay_to);
    q.relay_to = -1;
    q.relayed_from = from;
    if (link != NULL) send_on(link, &q);
}

static void deliver_message(struct leader_channel *ch, int32_t from,
                            const struct leader_calls_request *q)
{
    for (uint32_t i = 0; i < q->replies.n; i++) deliver_reply(ch, &q->replies.at[i]);
    for (uint32_t i = 0; i < q->calls.n; i++) deliver_call(ch, from, &q->calls.at[i]);
}

void leader_channel_receive(struct leader_channel *ch, struct request *take_r)
{
    struct leader_calls_request q;
    leader_calls_request_decode(&take_r->body, request_version(take_r), &take_r->arena, &q);
    if (take_r->body.status == STATUS_TOO_BIG) { /* memory is short; the senders will retry */
        request_drop(take_r);
        return;
    }
    if (!reader_ok(&take_r->body) || take_r->caller == NULL) {
        request_hang_up(take_r, "malformed LeaderCalls request");
        return;
    }
    int32_t from = take_r->caller->greeting.process.node_id;
    if (q.relay_to >= 0)
        relay(ch, from, q);
    else
        deliver_message(ch, q.relayed_from >= 0 ? q.relayed_from : from, &q);
    request_drop(take_r);
}

/* ---- sending ---- */

static void deliver_here(struct leader_channel *ch, struct list *rows)
{
    LIST_FOR_EACH(node, rows)
    {
        const struct row *row = LIST_ENTRY(node, struct row, node);
        if (row->is_reply)
            deliver_reply(ch, &row->reply);
        else
            deliver_call(ch, ch->opts.self, &row->call);
    }
}

/* Sends one message that begins with `first`, and returns the first row that it leaves. */
static const struct list *send_message(struct leader_channel *ch, struct link *link,
                                       int32_t relay_to, const struct list *first,
                                       const struct list *end)
{
    struct leader_calls_request q = { .calls.at = ch->message_calls,
                                      .replies.at = ch->message_replies,
                                      .relay_to = relay_to,
                                      .relayed_from = -1 };
    const struct list *node = first;
    size_t bytes = 0;
    for (; node != end && q.calls.n + q.replies.n < MESSAGE_ROWS_MAX; node = node->next) {
        const struct row *row = LIST_ENTRY(node, const struct row, node);
        if (bytes >= MESSAGE_BYTES_ENOUGH) break;
        if (row->body != NULL) bytes += row->body->size_bytes;
        if (row->is_reply)
            q.replies.at[q.replies.n++] = row->reply;
        else
            q.calls.at[q.calls.n++] = row->call;
    }
    send_on(link, &q);
    return node;
}

struct relay_choice {
    struct rng rng;
    uint64_t candidates;
    struct link *link;
};

static void consider_relay(void *arg, struct process_id peer, struct link *link)
{
    struct relay_choice *c = arg;
    if (peer.role != PROCESS_BROKER || link == NULL || !link_is_up(link)) return;
    if (rng_below(&c->rng, ++c->candidates) == 0) c->link = link;
}

/* NULL if no broker is connected. The choice is random so that a retry gets past a relay that cannot
 * reach the receiver either. */
static struct link *link_to_relay(const struct leader_channel *ch)
{
    struct relay_choice c = { .link = NULL };
    env_random(ch->opts.env, &c.rng, sizeof c.rng);
    mesh_each(ch->opts.mesh, consider_relay, &c);
    return c.link;
}

static void send_rows(struct leader_channel *ch, int32_t broker, const struct list *rows)
{
    struct link *link = link_to(ch, broker);
    int32_t relay_to = link != NULL ? -1 : broker;
    if (link == NULL) link = link_to_relay(ch);
    for (const struct list *node = rows->next; link != NULL && node != rows;)
        node = send_message(ch, link, relay_to, node, rows);
}

static void on_flush(struct env_deferred *d)
{
    struct leader_channel *ch = CONTAINER_OF(d, struct leader_channel, flush);
    while (ch->outboxes != NULL) {
        struct list rows;
        int32_t broker = outbox_take(ch, &rows);
        if (broker == ch->opts.self)
            deliver_here(ch, &rows);
        else
            send_rows(ch, broker, &rows);
        rows_free(&rows);
    }
}

void leader_channel_end(struct leader_channel *ch)
{
    ch->is_ended = true;
    env_defer_cancel(&ch->flush);
    env_timer_stop(ch->opts.env, &ch->reroute);
    while (!list_is_empty(&ch->confirming)) {
        struct confirming_call *c = LIST_ENTRY(ch->confirming.next, struct confirming_call, node);
        partition_confirm_forget(&c->confirm);
        on_confirmed(&c->confirm, STATUS_CLOSED);
    }
    while (ch->outboxes != NULL) {
        struct list rows;
        outbox_take(ch, &rows);
        rows_free(&rows);
    }
    while (ch->calls != NULL) call_finish(ch->calls, KAFKA_REQUEST_TIMED_OUT, SLICE_NULL);
}
