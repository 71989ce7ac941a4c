/* A link's life                                          and when it fails
 * 1 start_dial      LINK_DIALING                          -
 * 2 on_dialed       with TLS: on_secured first; then      link_came_down: on_failed (or
 *                   generation + 1, LINK_HELLO,           on_proven_dead), back-off, 1
 *                   on_connected
 * 3 link_accept     LINK_UP, the turn tells on_up and     link_reject, hello_ms over: link_came_down
 *                   sends what waited
 * 4 on_read         answers to their requests, the rest   nobody asked: link_came_down MALFORMED
 *                   to on_frame
 * 5 on_end          link_came_down: on_down, then at once 1: a refusal now proves the process dead;
 *                   a connection that ends in 2 does not tell: 1 again
 *
 * link_request.c has the requests.
 *
 * What a call changes is told at the end of the turn (on_turn), in one order: down, dial, up, write. */
#include "common/net/link.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/net/link_private.h"
#include "common/net/link_progress.h"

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

static void on_turn(struct env_deferred *d);
static void on_dialed(struct env_dial *d, enum status result, struct env_stream *take_stream);

void link_mark_dirty(struct link *k)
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

/* ---- going down ---- */

static void on_backoff_over(struct env_timer *t)
{
    struct link *k = CONTAINER_OF(t, struct link, timer);
    k->is_dial_wanted = true;
    link_mark_dirty(k);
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
    link_mark_dirty(k);
}

/* From any state but DOWN. */
void link_came_down(struct link *k, enum status why)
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
    link_fail_requests(&k->pending, why);
    link_fail_requests(&k->waiting, why);
    plan_dial(k);
    link_mark_dirty(k);
}

/* A connection that was made and ended before a word was said. */
static void came_down_in_doubt(struct link *k, enum status why)
{
    link_came_down(k, why);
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
    link_came_down(k, why);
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
    k->needs_tls = false;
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
    link_came_down(CONTAINER_OF(t, struct link, timer), STATUS_TIMED_OUT);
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
    if (k->opts.env->secure != NULL && k->opts.peer != LINK_TO_OTHER_CLUSTER &&
        !secure_peer_is_encrypted(&k->secure_peer))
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
    case LINK_TO_KAFKA_LISTENER:
    case LINK_TO_OTHER_CLUSTER: return true; /* the handshake has checked the host name */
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
    link_came_down(k, STATUS_CONFLICT);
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
        link_came_down(k, h->failure == SECURE_FAILED_CLOSED ? STATUS_CLOSED : STATUS_DENIED);
    }
}

static bool dials_tls(const struct link *k)
{
    if (k->opts.peer == LINK_TO_OTHER_CLUSTER) return k->opts.profile != NULL;
    return secure_mode_of(k->opts.env) >= SECURE_DIAL;
}

static void start_handshake(struct link *k, struct env_stream *take_stream)
{
    struct secure *secure = k->opts.env->secure;
    bool is_node = k->opts.peer == LINK_TO_CONTROLLER || k->opts.peer == LINK_TO_PROCESS;
    k->is_securing = true;
    k->handshake = (struct secure_handshake){
        .account = k->opts.account,
        .host = is_node ? NULL : k->opts.to.host,
        .profile = k->opts.profile,
        .is_urgent = k->opts.peer != LINK_TO_OTHER_CLUSTER,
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
        link_mark_dirty(k);
        return;
    }
    if (result == STATUS_OK) {
        if (dials_tls(k))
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
    link_came_down(k, result);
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
    link_mark_dirty(k);
}

void link_reject(struct link *k, enum status why)
{
    ASSERT(k->state == LINK_HELLO);
    link_came_down(k, why);
}

/* ---- asking for another life ---- */

void link_dial_in_this_turn(struct link *k)
{
    k->is_dial_wanted = true;
    link_mark_dirty(k);
}

void link_redial_now(struct link *k)
{
    if (k->state == LINK_DOWN && !k->is_closing) link_dial_in_this_turn(k);
}

void link_cut(struct link *k)
{
    k->is_in_doubt = false;
    if (k->state == LINK_DIALING && k->is_dialing) env_dial_cancel(k->opts.env, &k->dial);
    if (k->state != LINK_DOWN) link_came_down(k, STATUS_CANCELED);
}

void link_move(struct link *k, const struct env_address *to)
{
    if (k->opts.to.port == to->port && strcmp(k->opts.to.host, to->host) == 0) return;
    k->opts.to = *to;
    k->backoff_ms = k->opts.backoff_min_ms;
    bool was_down = k->state == LINK_DOWN;
    link_cut(k);
    if (!k->is_closing && (k->opts.mode == LINK_KEEP_UP || !was_down)) link_dial_in_this_turn(k);
}

void link_set_mode(struct link *k, enum link_mode mode)
{
    k->opts.mode = mode;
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
        link_came_down(k, STATUS_TIMED_OUT);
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
    link_mark_dirty(k);
}

enum status link_send(struct link *k, struct message *take_frame)
{
    if (k->state != LINK_UP || framed_out_bytes(k->framed) >= k->opts.out_bytes_max) {
        message_close(take_frame);
        return k->state != LINK_UP ? STATUS_CLOSED : STATUS_BUSY;
    }
    framed_put(k->framed, take_frame);
    link_mark_dirty(k);
    return STATUS_OK;
}

/* ---- hearing ---- */

/* MALFORMED if nobody here can want this frame. */
static enum status dispatch(struct link *k, struct piece frame)
{
    bool is_answer = k->opts.frames == LINK_ANSWERS || k->state == LINK_HELLO;
    if (is_answer && link_take_answer(k, frame)) return STATUS_OK;
    if (k->opts.events->on_frame == NULL || k->state != LINK_UP) return STATUS_MALFORMED;
    k->opts.events->on_frame(k->opts.owner, k, frame);
    return STATUS_OK;
}

static void trace_malformed(struct link *k, struct slice bytes)
{
    char escaped[TRACE_ESCAPED_SIZE];
    if (bytes.n >= 2 && memcmp(bytes.at, "\x15\x03", 2) == 0) { /* a TLS alert */
        k->needs_tls = true;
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
            const struct inbox *in = framed_inbox(framed);
            /* Another cluster may hold a batch above our limit, which is not malformed. */
            bool is_too_big = k->opts.peer == LINK_TO_OTHER_CLUSTER && k->state == LINK_UP &&
                              inbox_announced(in) > (int64_t)k->opts.frame_bytes_max;
            if (!is_too_big) trace_malformed(k, inbox_first_bytes(in));
            link_came_down(k, is_too_big ? STATUS_TOO_BIG : STATUS_MALFORMED);
            break;
        }
        if (dispatch(k, frame) != STATUS_OK && k->framed == framed) {
            trace_malformed(k, frame.slice);
            link_came_down(k, STATUS_MALFORMED);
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
    link_send_waiting(k);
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
    if (opts->mode == LINK_KEEP_UP) link_dial_in_this_turn(k);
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
    link_fail_requests(&k->waiting, STATUS_CANCELED); /* in DOWN, for a dial that will not be */
    env_timer_stop(k->opts.env, &k->timer);
    link_mark_dirty(k);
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

bool link_needs_tls(const struct link *k)
{
    return k->needs_tls;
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

size_t link_unacknowledged_bytes(const struct link *k)
{
    if (k->framed == NULL) return 0;
    const struct env_stream *stream = framed_stream(k->framed);
    return stream->ops->untaken(stream);
}

size_t link_requests(const struct link *k)
{
    return k->request_count;
}
