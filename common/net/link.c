/* A link's life                                          and when it fails
 * 1 start_dial      LINK_DIALING                          -
 * 2 on_dialed       with TLS: on_secured first; then      came_down: on_failed (or on_proven_dead),
 *                   generation + 1, LINK_HELLO,           back-off, 1
 *                   on_connected
 * 3 link_accept     LINK_UP, the turn tells on_up and     link_reject, hello_ms over: came_down
 *                   sends what waited
 * 4 on_read         answers to their requests, the rest   nobody asked: came_down MALFORMED
 *                   to on_frame
 * 5 on_end          came_down: on_down, then at once 1: a refusal now proves the process dead;
 *                   a connection that ends in 2 does not tell: 1 again
 *
 * A request                                              and when it fails
 * 1 link_request_start  sent when UP, else waits          BUSY, or the reason why the link is down
 * 2 on_read         cb OK                                 on_deadline: cb TIMED_OUT; if nothing was
 *                                                         heard for long, the link is cut, too
 * Whatever fails is told by on_request_failed in a turn of its own, never from inside.
 *
 * What a call changes is told at the end of the turn (on_turn), in one order: down, dial, up, write. */
#include "common/net/link.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/rng.h"
#include "common/net/framed.h"

enum {
    ANSWER_BYTES_MIN = 4, /* a correlation id */
    /* A link that comes up and goes down over and over is redialed at once so often only. */
    REDIAL_AT_ONCE_US = 1000000,
    /* A dying process closes its sockets one after the other: for some milliseconds its listener may
     * still take connections that nobody will ever answer, and the kernel drops what comes just when a
     * listener is closed: TCP itself would ask again after a second. */
    DYING_US = 200000,
    DYING_PAUSE_US = 5000,
    DYING_DIAL_MS = 50,
    /* After a change to SECURE_DIAL, the plaintext links of a process reconnect one at a time. Each
     * waits for a moment without pending requests, but not for ever: long polls leave none. */
    UPGRADE_CHECK_MS = 250,
    UPGRADE_SPACING_US = 100000,
    UPGRADE_POSTPONEMENTS_MAX = 8,
};

/* What on_turn has to tell about the last end. */
enum down { DOWN_TOLD, DOWN_WAS_UP, DOWN_NEVER_UP, DOWN_PROVEN_DEAD };

struct link {
    struct link_opts opts;
    char name[LIMIT_ADDRESS];
    struct rng rng;
    enum link_state state;
    uint64_t generation;

    struct env_dial dial;
    bool is_dialing;     /* dial's callback is due */
    bool is_in_doubt;    /* it ended just now: a refusal proves the process dead, a hello alive */
    bool is_dial_wanted; /* in the next turn, whatever the back-off says */
    uint64_t redialed_at_once_us;
    uint64_t backoff_ms, next_dial_us;
    struct env_timer timer; /* DOWN: back-off; HELLO: its deadline; UP: bytes that nobody takes */

    struct secure_handshake handshake;
    bool is_securing; /* DIALING: the TLS handshake runs */
    struct secure_peer secure_peer;
    char tls_problem[SECURE_REASON_SIZE], traced_problem[SECURE_REASON_SIZE];
    struct env_timer upgrade; /* of a plaintext connection */
    unsigned upgrade_postponements;

    struct framed *framed; /* in HELLO and UP */
    size_t framed_closing; /* earlier ones whose end is due */
    char peer[ENV_PEER_TEXT_SIZE];
    uint64_t up_us, heard_us;
    uint64_t
        unanswered_us;   /* when something was asked first since we last heard; 0 = nothing was */
    size_t question_end; /* so many bytes are to be written until the newest question has left */
    uint64_t behind_us;
    enum status last_failure;

    int32_t correlation_next; /* never starts anew: requests that wait have theirs already */
    bool has_wrapped;
    struct list pending;  /* sent, in that order */
    struct list waiting;  /* for UP */
    size_t request_count; /* in both */
    size_t callbacks_due; /* requests whose callback has not come */

    struct env_deferred turn;
    enum down down;
    enum status down_why;
    bool is_up_told;

    bool is_closing;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

static void on_turn(struct env_deferred *d);
static void on_dialed(struct env_dial *d, enum status result, struct env_stream *take_stream);

static uint64_t now_us(struct link *k)
{
    return env_now_us(k->opts.env);
}

static void mark_dirty(struct link *k)
{
    env_defer(k->opts.env, &k->turn, on_turn);
}

/* ---- states ---- */

static void check(const struct link *k)
{
    ASSERT((k->framed != NULL) == (k->state == LINK_HELLO || k->state == LINK_UP));
    ASSERT(k->state != LINK_DIALING || k->is_dialing || k->is_securing);
    ASSERT(k->state == LINK_UP || !k->is_up_told);
}

static void enter(struct link *k, enum link_state to)
{
    static const uint8_t to_allowed[] = {
        [LINK_DOWN] = 1u << LINK_DIALING,
        [LINK_DIALING] = 1u << LINK_HELLO | 1u << LINK_DOWN,
        [LINK_HELLO] = 1u << LINK_UP | 1u << LINK_DOWN,
        [LINK_UP] = 1u << LINK_DOWN,
    };
    ASSERT(to_allowed[k->state] >> to & 1u);
    k->state = to;
    check(k);
}

/* ---- requests: the end of each ---- */

static struct link_request *request_of(struct list *node)
{
    return LIST_ENTRY(node, struct link_request, node);
}

/* Takes it out of everything; its callback is what is left. */
static void request_detach(struct link_request *r)
{
    if (list_is_linked(&r->node)) {
        list_remove(&r->node);
        r->link->request_count--;
    }
    env_timer_stop(r->link->opts.env, &r->deadline);
    message_close(&r->body);
}

static void request_call(struct link_request *r, enum status result, struct piece answer)
{
    struct link *k = r->link;
    k->callbacks_due--;
    if (k->is_closing) mark_dirty(k);
    r->link = NULL;
    r->cb(r, result, answer); /* last: it may free the request */
}

static void on_request_failed(struct env_deferred *d)
{
    struct link_request *r = CONTAINER_OF(d, struct link_request, failed);
    request_call(r, r->failure, (struct piece){ NULL, SLICE_NULL });
}

static void request_fail(struct link_request *r, enum status why)
{
    ASSERT(why != STATUS_OK);
    request_detach(r);
    r->failure = why;
    env_defer(r->link->opts.env, &r->failed, on_request_failed);
}

static void fail_all(struct list *requests, enum status why)
{
    while (!list_is_empty(requests)) request_fail(request_of(requests->next), why);
}

void link_request_cancel(struct link_request *r)
{
    if (r->link != NULL && list_is_linked(&r->node)) request_fail(r, STATUS_CANCELED);
}

/* ---- going down ---- */

static void on_backoff_over(struct env_timer *t)
{
    struct link *k = CONTAINER_OF(t, struct link, timer);
    k->is_dial_wanted = true;
    mark_dirty(k);
}

static void dial_after(struct link *k, uint64_t delay_us)
{
    k->next_dial_us = now_us(k) + delay_us;
    env_timer_start_us(k->opts.env, &k->timer, delay_us, on_backoff_over);
}

static void plan_dial(struct link *k)
{
    if (k->is_closing || k->opts.mode == LINK_ON_DEMAND) return;
    uint64_t delay_us = k->backoff_ms * 1000;
    delay_us = delay_us / 2 + rng_below(&k->rng, delay_us / 2 + 1);
    k->backoff_ms =
        k->backoff_ms * 2 < k->opts.backoff_max_ms ? k->backoff_ms * 2 : k->opts.backoff_max_ms;
    dial_after(k, delay_us);
}

static void on_framed_closed(void *arg)
{
    struct link *k = arg;
    k->framed_closing--;
    mark_dirty(k);
}

/* From any state but DOWN. */
static void came_down(struct link *k, enum status why)
{
    bool was_up = k->state == LINK_UP;
    k->last_failure = why;
    env_timer_stop(k->opts.env, &k->timer);
    env_timer_stop(k->opts.env, &k->upgrade);
    if (k->is_securing) k->opts.env->secure->ops->cancel(k->opts.env->secure, &k->handshake);
    k->is_securing = false;
    if (k->framed != NULL) {
        k->framed_closing++;
        framed_close(k->framed, on_framed_closed, k);
        k->framed = NULL;
    }
    if (was_up && now_us(k) - k->up_us >= k->opts.backoff_max_ms * 1000)
        k->backoff_ms = k->opts.backoff_min_ms; /* it held: this end is a new story */
    k->down = was_up && k->is_up_told ? DOWN_WAS_UP : DOWN_NEVER_UP;
    k->down_why = why;
    k->is_up_told = false;
    k->is_in_doubt = false;
    k->unanswered_us = k->behind_us = 0;
    k->question_end = 0;
    k->peer[0] = '\0';
    enter(k, LINK_DOWN);
    fail_all(&k->pending, why);
    fail_all(&k->waiting, why);
    plan_dial(k);
    mark_dirty(k);
}

/* A connection that was made and ended before a word was said. */
static void came_down_in_doubt(struct link *k, enum status why)
{
    came_down(k, why);
    k->is_in_doubt = now_us(k) - k->redialed_at_once_us < DYING_US;
    if (k->is_in_doubt) dial_after(k, DYING_PAUSE_US);
}

/* The other side ended it. If it was up, the next dial shows whether the process lives. */
static void ended_by_peer(struct link *k, enum status why)
{
    if (k->is_in_doubt) {
        came_down_in_doubt(k, why);
        return;
    }
    bool was_up = k->state == LINK_UP;
    uint64_t now = now_us(k);
    came_down(k, why);
    if (!was_up || k->opts.mode == LINK_ON_DEMAND) return;
    if (k->redialed_at_once_us != 0 && now - k->redialed_at_once_us < REDIAL_AT_ONCE_US) return;
    k->redialed_at_once_us = now;
    k->is_dial_wanted = true;
    k->is_in_doubt = true;
}

/* ---- dialing ---- */

static void start_dial(struct link *k)
{
    ASSERT(!k->is_dialing);
    env_timer_stop(k->opts.env, &k->timer);
    k->next_dial_us = 0;
    k->is_dial_wanted = false;
    k->tls_problem[0] = '\0';
    k->is_dialing = true;
    k->dial = (struct env_dial){
        .to = k->opts.to,
        .timeout_ms = k->is_in_doubt ? DYING_DIAL_MS : k->opts.dial_ms,
        .cb = on_dialed,
    };
    env_dial_start(k->opts.env, &k->dial);
    enter(k, LINK_DIALING);
}

static void on_hello_late(struct env_timer *t)
{
    came_down(CONTAINER_OF(t, struct link, timer), STATUS_TIMED_OUT);
}

static void on_read(void *owner, size_t n);
static void on_written(void *owner, size_t n);
static void on_end(void *owner, enum status why);

static void on_upgrade_check(struct env_timer *t)
{
    struct link *k = CONTAINER_OF(t, struct link, upgrade);
    struct secure *secure = k->opts.env->secure;
    if (secure->mode < SECURE_DIAL || now_us(k) < secure->next_upgrade_us ||
        (k->request_count > 0 && k->upgrade_postponements++ < UPGRADE_POSTPONEMENTS_MAX)) {
        env_timer_start(k->opts.env, t, UPGRADE_CHECK_MS, on_upgrade_check);
        return;
    }
    TRACE_INFO(k->opts.env->trace, "reconnecting with TLS peer=%s", k->name);
    secure->next_upgrade_us = now_us(k) + UPGRADE_SPACING_US;
    link_cut(k);
    if (k->opts.mode == LINK_KEEP_UP) link_redial_now(k);
}

static void connected(struct link *k, struct env_stream *take_stream)
{
    static const struct framed_events events = {
        .on_read = on_read,
        .on_written = on_written,
        .on_end = on_end,
    };
    struct inbox in;
    struct env_ip ip;
    env_stream_peer(take_stream, k->peer, &ip);
    k->secure_peer = *secure_peer_of(take_stream);
    k->upgrade_postponements = 0;
    if (k->opts.env->secure != NULL && !secure_peer_is_encrypted(&k->secure_peer))
        env_timer_start(k->opts.env, &k->upgrade, UPGRADE_CHECK_MS, on_upgrade_check);
    inbox_init(&in, k->opts.account, ANSWER_BYTES_MIN, k->opts.frame_bytes_max);
    k->framed = framed_new(k->opts.env, take_stream, &in, &events, k);
    framed_read_start(k->framed);
    k->generation++;
    k->heard_us = now_us(k);
    enter(k, LINK_HELLO);
    env_timer_start(k->opts.env, &k->timer, k->opts.hello_ms, on_hello_late);
    if (k->opts.events->on_connected == NULL)
        link_accept(k);
    else
        k->opts.events->on_connected(k->opts.owner, k);
}

/* Logs a problem once, not at every attempt. */
static void note_tls_problem(struct link *k, const char *problem)
{
    snprintf(k->tls_problem, sizeof k->tls_problem, "%s", problem);
    if (strcmp(k->tls_problem, k->traced_problem) == 0) return;
    memcpy(k->traced_problem, k->tls_problem, sizeof k->traced_problem);
    TRACE_WARN(k->opts.env->trace, "TLS connection to peer failed peer=%s reason=\"%s\"", k->name,
               problem);
}

static bool is_wanted_peer(const struct link *k, const struct secure_peer *peer)
{
    switch (k->opts.peer) {
    case LINK_TO_CONTROLLER: return peer->kind == SECURE_PEER_CONTROLLER;
    case LINK_TO_PROCESS: return secure_peer_is(peer, k->opts.process);
    case LINK_TO_KAFKA_LISTENER: return true; /* the handshake has checked the host name */
    }
    UNREACHABLE();
}

static void reject_peer(struct link *k, struct env_stream *take_stream)
{
    char problem[SECURE_REASON_SIZE], found[SECURE_PEER_TEXT_SIZE], wanted[SECURE_PEER_TEXT_SIZE];
    struct secure_peer process = secure_peer_of_process(k->opts.process);
    snprintf(problem, sizeof problem,
             "the certificate at that address is that of %.40s, not of %.40s",
             secure_peer_text(secure_peer_of(take_stream), found),
             k->opts.peer == LINK_TO_PROCESS ? secure_peer_text(&process, wanted) : "a controller");
    env_stream_close(take_stream);
    note_tls_problem(k, problem);
    came_down(k, STATUS_CONFLICT);
}

/* A failed handshake shows that a process is there, so it never proves one dead. */
static void on_secured(struct secure_handshake *h, struct env_stream *take_stream)
{
    struct link *k = CONTAINER_OF(h, struct link, handshake);
    k->is_securing = false;
    if (take_stream != NULL && is_wanted_peer(k, secure_peer_of(take_stream))) {
        connected(k, take_stream);
    } else if (take_stream != NULL) {
        reject_peer(k, take_stream);
    } else if (h->failure == SECURE_FAILED_CLOSED && k->is_in_doubt) {
        came_down_in_doubt(k, STATUS_CLOSED);
    } else {
        note_tls_problem(k, h->reason);
        came_down(k, h->failure == SECURE_FAILED_CLOSED ? STATUS_CLOSED : STATUS_DENIED);
    }
}

static void start_handshake(struct link *k, struct env_stream *take_stream)
{
    struct secure *secure = k->opts.env->secure;
    k->is_securing = true;
    k->handshake = (struct secure_handshake){
        .account = k->opts.account,
        .host = k->opts.peer == LINK_TO_KAFKA_LISTENER ? k->opts.to.host : NULL,
        .is_urgent = true,
        .cb = on_secured,
    };
    env_timer_start(k->opts.env, &k->timer, k->opts.hello_ms, on_hello_late);
    secure->ops->connect(secure, &k->handshake, take_stream);
}

static void on_dialed(struct env_dial *d, enum status result, struct env_stream *take_stream)
{
    struct link *k = CONTAINER_OF(d, struct link, dial);
    k->is_dialing = false;
    if (k->state != LINK_DIALING) { /* cut, moved or closed meanwhile */
        env_stream_close(take_stream);
        mark_dirty(k);
        return;
    }
    if (result == STATUS_OK) {
        if (secure_mode_of(k->opts.env) >= SECURE_DIAL)
            start_handshake(k, take_stream);
        else
            connected(k, take_stream);
        return;
    }
    if (k->is_in_doubt && (result == STATUS_CLOSED || result == STATUS_TIMED_OUT)) {
        came_down_in_doubt(k, result);
        return;
    }
    bool is_dead = k->is_in_doubt && result == STATUS_REFUSED;
    came_down(k, result);
    if (is_dead) k->down = DOWN_PROVEN_DEAD;
}

void link_accept(struct link *k)
{
    ASSERT(k->state == LINK_HELLO);
    env_timer_stop(k->opts.env, &k->timer);
    k->is_in_doubt = false;
    k->up_us = now_us(k);
    k->last_failure = STATUS_OK;
    enter(k, LINK_UP);
    mark_dirty(k);
}

void link_reject(struct link *k, enum status why)
{
    ASSERT(k->state == LINK_HELLO);
    came_down(k, why);
}

/* ---- asking for another life ---- */

static void dial_in_this_turn(struct link *k)
{
    k->is_dial_wanted = true;
    mark_dirty(k);
}

void link_redial_now(struct link *k)
{
    if (k->state == LINK_DOWN && !k->is_closing) dial_in_this_turn(k);
}

void link_cut(struct link *k)
{
    k->is_in_doubt = false;
    if (k->state == LINK_DIALING && k->is_dialing) env_dial_cancel(k->opts.env, &k->dial);
    if (k->state != LINK_DOWN) came_down(k, STATUS_CANCELED);
}

void link_move(struct link *k, const struct env_address *to)
{
    if (k->opts.to.port == to->port && strcmp(k->opts.to.host, to->host) == 0) return;
    k->opts.to = *to;
    k->backoff_ms = k->opts.backoff_min_ms;
    bool was_down = k->state == LINK_DOWN;
    link_cut(k);
    if (!k->is_closing && (k->opts.mode == LINK_KEEP_UP || !was_down)) dial_in_this_turn(k);
}

/* ---- writing ---- */

static void on_stuck_check(struct env_timer *t)
{
    struct link *k = CONTAINER_OF(t, struct link, timer);
    framed_look(k->framed);
    uint64_t since_us = framed_writing_since_us(k->framed), limit_us = k->opts.silence_ms * 1000;
    if (since_us == 0) return; /* on_turn starts it with the next write */
    uint64_t stuck_us = now_us(k) - since_us;
    if (stuck_us >= limit_us)
        came_down(k, STATUS_TIMED_OUT);
    else
        env_timer_start_us(k->opts.env, &k->timer, limit_us - stuck_us, on_stuck_check);
}

static void flush(struct link *k)
{
    framed_flush(k->framed);
    if (k->state == LINK_UP && framed_writing_since_us(k->framed) != 0 &&
        !env_timer_is_running(&k->timer))
        env_timer_start(k->opts.env, &k->timer, k->opts.silence_ms, on_stuck_check);
}

static void on_written(void *owner, size_t n)
{
    struct link *k = owner;
    k->question_end = n < k->question_end ? k->question_end - n : 0;
    if (k->question_end > 0) k->behind_us = now_us(k);
    mark_dirty(k);
}

enum status link_send(struct link *k, struct message *take_frame)
{
    if (k->state != LINK_UP || framed_out_bytes(k->framed) >= k->opts.out_bytes_max) {
        message_close(take_frame);
        return k->state != LINK_UP ? STATUS_CLOSED : STATUS_BUSY;
    }
    framed_put(k->framed, take_frame);
    mark_dirty(k);
    return STATUS_OK;
}

/* ---- asking ---- */

int32_t link_correlation_id(struct link *k)
{
    int32_t id = k->correlation_next;
    k->correlation_next = id == INT32_MAX ? 1 : id + 1;
    k->has_wrapped = k->has_wrapped || id == INT32_MAX;
    return id;
}

static void request_send(struct link *k, struct link_request *r)
{
    if (list_is_linked(&r->node))
        list_remove(&r->node); /* of waiting */
    else
        k->request_count++;
    list_push_back(&k->pending, &r->node);
    r->sent_us = now_us(k);
    if (k->unanswered_us == 0) k->unanswered_us = now_us(k);
    framed_put(k->framed, &r->body);
    k->question_end = framed_out_bytes(k->framed);
    mark_dirty(k);
}

/* Not one slow request but the whole peer: nothing came from there for long, though it was asked. */
static bool is_silent(struct link *k)
{
    uint64_t since_us = k->unanswered_us > k->behind_us ? k->unanswered_us : k->behind_us;
    return k->state == LINK_UP && k->unanswered_us != 0 &&
           now_us(k) - since_us >= k->opts.silence_ms * 1000;
}

static void on_deadline(struct env_timer *t)
{
    struct link_request *r = CONTAINER_OF(t, struct link_request, deadline);
    struct link *k = r->link;
    request_fail(r, STATUS_TIMED_OUT);
    if (is_silent(k)) came_down(k, STATUS_TIMED_OUT);
}

static void request_init(struct link *k, struct link_request *r, int32_t correlation_id,
                         struct message *take_body,
                         void (*cb)(struct link_request *r, enum status result,
                                    struct piece answer))
{
    ASSERT(r->link == NULL); /* zeroed, or called back */
    *r = (struct link_request){ .cb = cb, .link = k, .correlation_id = correlation_id };
    r->body = *take_body;
    *take_body = (struct message){ 0 };
    list_init(&r->node);
    k->callbacks_due++;
}

/* OK, or why it cannot even wait. */
static enum status may_start(const struct link *k)
{
    if (k->is_closing) return STATUS_CANCELED;
    if (k->request_count >= k->opts.requests_max) return STATUS_BUSY;
    if (k->state == LINK_UP && framed_out_bytes(k->framed) >= k->opts.out_bytes_max)
        return STATUS_BUSY;
    if (k->state == LINK_DOWN && k->opts.mode == LINK_KEEP_UP && !k->is_dial_wanted)
        return k->last_failure == STATUS_OK ? STATUS_UNREACHABLE : k->last_failure;
    return STATUS_OK;
}

void link_request_start(struct link *k, struct link_request *r, int32_t correlation_id,
                        struct message *take_body, uint64_t timeout_ms,
                        void (*cb)(struct link_request *r, enum status result, struct piece answer))
{
    request_init(k, r, correlation_id, take_body, cb);
    enum status s = may_start(k);
    if (s != STATUS_OK) {
        request_fail(r, s);
        return;
    }
    env_timer_start(k->opts.env, &r->deadline, timeout_ms, on_deadline);
    if (k->state == LINK_UP && list_is_empty(&k->waiting)) {
        request_send(k, r);
        return;
    }
    list_push_back(&k->waiting, &r->node);
    k->request_count++;
    if (k->state == LINK_DOWN) dial_in_this_turn(k);
}

void link_hello_start(struct link *k, struct link_request *r, int32_t correlation_id,
                      struct message *take_body,
                      void (*cb)(struct link_request *r, enum status result, struct piece answer))
{
    ASSERT(k->state == LINK_HELLO);
    request_init(k, r, correlation_id, take_body, cb);
    request_send(k, r);
}

/* ---- hearing ---- */

/* Answers come mostly in the order in which was asked: the first pending one is the likely one. */
static struct link_request *find_pending(struct link *k, int32_t correlation_id)
{
    LIST_FOR_EACH(it, &k->pending)
    {
        if (request_of(it)->correlation_id == correlation_id) return request_of(it);
    }
    return NULL;
}

/* An answer to a request that was given up. */
static bool is_late_answer(const struct link *k, int32_t correlation_id)
{
    return correlation_id > 0 && (k->has_wrapped || correlation_id < k->correlation_next);
}

/* MALFORMED if nobody here can want this frame. */
static enum status dispatch(struct link *k, struct piece frame)
{
    bool is_answer = k->opts.frames == LINK_ANSWERS || k->state == LINK_HELLO;
    if (is_answer) {
        struct reader rd = reader_of_piece(frame);
        int32_t correlation_id = read_int32(&rd);
        struct link_request *r = find_pending(k, correlation_id);
        if (r != NULL) {
            request_detach(r);
            request_call(r, STATUS_OK, frame);
            return STATUS_OK;
        }
        if (is_late_answer(k, correlation_id)) return STATUS_OK;
    }
    if (k->opts.events->on_frame == NULL || k->state != LINK_UP) return STATUS_MALFORMED;
    k->opts.events->on_frame(k->opts.owner, k, frame);
    return STATUS_OK;
}

static void trace_malformed(struct link *k, struct slice bytes)
{
    char escaped[TRACE_ESCAPED_SIZE];
    if (bytes.n >= 2 && memcmp(bytes.at, "\x15\x03", 2) == 0) { /* a TLS alert */
        note_tls_problem(k, "the peer requires TLS, but this connection is plaintext");
        return;
    }
    TRACE_WARN(
        k->opts.env->trace,
        "connection closed: the peer sent an invalid frame peer=%s address=%s first_bytes=%s",
        k->name, k->peer, trace_escape(bytes, escaped));
}

/* Frames of one generation: a callback may end it, and then the rest is nobody's. */
static void on_read(void *owner, size_t n)
{
    struct link *k = owner;
    struct framed *framed = k->framed;
    k->heard_us = now_us(k);
    k->unanswered_us = 0;
    while (k->framed == framed) {
        struct piece frame;
        enum inbox_found found = framed_take(framed, &frame);
        if (found == INBOX_MORE) break;
        if (found == INBOX_BAD) {
            trace_malformed(k, inbox_first_bytes(framed_inbox(framed)));
            came_down(k, STATUS_MALFORMED);
            break;
        }
        if (dispatch(k, frame) != STATUS_OK && k->framed == framed) {
            trace_malformed(k, frame.slice);
            came_down(k, STATUS_MALFORMED);
        }
        buf_unref(frame.buf);
    }
    if (k->state == LINK_UP) k->traced_problem[0] = '\0';
    if (k->framed == framed && !list_is_empty(&k->pending))
        k->unanswered_us = k->heard_us; /* the others are still open */
}

static void on_end(void *owner, enum status why)
{
    struct link *k = owner;
    const struct secure *secure = k->opts.env->secure;
    /* With TLS 1.3, a server rejects our certificate only after our side of the handshake has ended. */
    const char *problem =
        secure != NULL ? secure->ops->stream_problem(framed_stream(k->framed)) : "";
    if (problem[0] != '\0') note_tls_problem(k, problem);
    ended_by_peer(k, why);
}

/* ---- the turn ---- */

static void tell_down(struct link *k)
{
    const struct link_events *events = k->opts.events;
    enum down down = k->down;
    k->down = DOWN_TOLD;
    switch (down) {
    case DOWN_TOLD: break;
    case DOWN_WAS_UP:
        if (events->on_down != NULL) events->on_down(k->opts.owner, k, k->down_why);
        break;
    case DOWN_PROVEN_DEAD:
        if (events->on_proven_dead != NULL) {
            events->on_proven_dead(k->opts.owner, k);
            break;
        }
        /* fall through */
    case DOWN_NEVER_UP:
        if (events->on_failed != NULL) events->on_failed(k->opts.owner, k, k->down_why);
        break;
    }
}

static void tell_up(struct link *k)
{
    if (k->state != LINK_UP || k->is_up_told) return;
    k->is_up_told = true;
    if (k->opts.events->on_up != NULL) k->opts.events->on_up(k->opts.owner, k);
    uint64_t generation = k->generation;
    while (k->state == LINK_UP && k->generation == generation && !list_is_empty(&k->waiting))
        request_send(k, request_of(k->waiting.next));
}

static bool is_quiet(const struct link *k)
{
    return !k->is_dialing && k->framed_closing == 0 && k->callbacks_due == 0 &&
           k->down == DOWN_TOLD;
}

static void finish_close(struct link *k)
{
    void (*cb)(void *arg) = k->on_closed;
    void *arg = k->on_closed_arg;
    ASSERT(k->state == LINK_DOWN);
    env_defer_cancel(&k->turn);
    free(k);
    if (cb != NULL) cb(arg);
}

static void on_turn(struct env_deferred *d)
{
    struct link *k = CONTAINER_OF(d, struct link, turn);
    tell_down(k);
    if (k->is_dial_wanted && k->state == LINK_DOWN && !k->is_dialing && !k->is_closing)
        start_dial(k);
    tell_up(k);
    if (k->framed != NULL) flush(k);
    if (k->is_closing && is_quiet(k)) finish_close(k);
}

/* ---- life ---- */

static void set_defaults(struct link_opts *o)
{
    if (o->dial_ms == 0) o->dial_ms = 3000;
    if (o->hello_ms == 0) o->hello_ms = 5000;
    if (o->backoff_min_ms == 0) o->backoff_min_ms = 100;
    if (o->backoff_max_ms == 0) o->backoff_max_ms = 5000;
    if (o->silence_ms == 0) o->silence_ms = 10000;
    if (o->frame_bytes_max == 0) o->frame_bytes_max = LIMIT_PEER_FRAME_BYTES;
    if (o->out_bytes_max == 0) o->out_bytes_max = LIMIT_PEER_OUT_BYTES;
    if (o->requests_max == 0) o->requests_max = 1024;
}

struct link *link_new(const struct link_opts *opts)
{
    struct link *k = calloc(1, sizeof *k);
    ASSERT(k != NULL);
    k->opts = *opts;
    set_defaults(&k->opts);
    snprintf(k->name, sizeof k->name, "%s", opts->name);
    env_random(opts->env, &k->rng, sizeof k->rng);
    k->backoff_ms = k->opts.backoff_min_ms;
    k->correlation_next = 1;
    list_init(&k->pending);
    list_init(&k->waiting);
    if (opts->mode == LINK_KEEP_UP) dial_in_this_turn(k);
    return k;
}

void link_close(struct link *k, void (*on_closed)(void *arg), void *arg)
{
    if (k == NULL) return;
    ASSERT(!k->is_closing);
    k->is_closing = true;
    k->on_closed = on_closed;
    k->on_closed_arg = arg;
    link_cut(k);
    fail_all(&k->waiting, STATUS_CANCELED); /* in DOWN, for a dial that will not be */
    env_timer_stop(k->opts.env, &k->timer);
    mark_dirty(k);
}

/* ---- asked about ---- */

enum link_state link_state(const struct link *k)
{
    return k->state;
}

uint64_t link_generation(const struct link *k)
{
    return k->generation;
}

const char *link_name(const struct link *k)
{
    return k->name;
}

const struct env_address *link_address(const struct link *k)
{
    return &k->opts.to;
}

enum status link_last_failure(const struct link *k)
{
    return k->last_failure;
}

const char *link_tls_problem(const struct link *k)
{
    return k->tls_problem[0] != '\0' ? k->tls_problem : NULL;
}

const struct secure_peer *link_secure_peer(const struct link *k)
{
    return &k->secure_peer;
}

uint64_t link_next_dial_us(const struct link *k)
{
    return k->next_dial_us;
}

uint64_t link_heard_us(const struct link *k)
{
    return k->heard_us;
}

uint64_t link_behind_us(const struct link *k)
{
    return k->behind_us;
}

size_t link_queued_bytes(const struct link *k)
{
    return k->framed == NULL ? 0 : framed_out_bytes(k->framed);
}

size_t link_requests(const struct link *k)
{
    return k->request_count;
}
