/* A request and its answer                               and when it fails
 * 1 on_read          bytes into the inbox                 at a limit reading stops until turn
 * 2 take_frames      each whole frame: a slot, on_frame   refused length: bad_input, end
 * 3 reply_slot_send  the answer waits in its slot         connection gone: dropped
 * 4 on_turn          answers that are next in order go    -
 *                    to the outbox, one write
 * 5 on_written       room again: 1, 2                     end
 * end: the stream is closed; when it is gone, on_closed tells open slots and the owner. */
#include "common/net/connection.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/order.h"
#include "common/net/framed.h"
#include "common/net/secure.h"
#include "proto/header.h"

enum {
    /* What a frame must gain within progress_ms: more than who trickles to stay alive sends, less
     * than the slowest honest line. */
    PROGRESS_BYTES = 16 << 10,
    /* Answered to one connection in one turn; then it is the others'. Its next requests wait for the next
     * turn: a hundred that are dear would hold up everybody. */
    TURN_ANSWER_BYTES = 1 << 20,
    /* A connection that waits for an earlier request may keep this much input while memory is short. */
    BLOCKED_BYTES_MAX = 4 << 10,
    /* Any socket buffer takes less at once, so it says nothing about the client's speed. */
    DRAIN_MEASURED_BYTES = 64 << 10,
    /* See struct read_budget. The bytes of smaller frames are not counted. */
    BUDGET_FRAME_BYTES = 64 << 10,
    BUDGET_TURN_BYTES = 4 << 20,
    BUDGET_RESUMED_PER_TURN = 8,
    BUDGET_SLICE_US = 10000,
    HOLD_POLL_MS = 2,
    /* See connection_restrict. */
    RESTRICTED_FRAME_BYTES = 64 << 10,
    RESTRICTED_READ_BYTES = 4 << 10,
};

struct connection {
    struct connection_opts opts;
    struct { /* what connection_unrestrict restores */
        struct account *account;
        struct connection_limits limits;
        size_t read_bytes;
    } unrestricted;
    bool is_restricted, hides_input;
    struct env_timer unmute; /* runs while the connection is muted */
    struct framed *framed;
    struct list slots; /* in the order of their frames */
    size_t slot_count, unanswered_count;
    size_t held_bytes; /* of answers that wait for one before them */
    bool is_ending, is_draining, is_reading, is_taking;
    bool is_finishing; /* see connection_finish */
    uint64_t shut_us;  /* when the sending side was closed; 0 while it is open */
    bool was_blocked;  /* when take_frames last ran */
    enum status why;
    struct env_deferred turn;
    struct env_timer next_turn;
    struct account_waiter room;
    struct list budget_node; /* in read_budget.waiting */
    struct env_timer check;
    uint64_t check_at_us;  /* of the timer; UINT64_MAX = it does not run */
    uint64_t active_us;    /* bytes last went in or out */
    uint64_t received_us;  /* bytes last came in, or it was accepted */
    uint64_t progress_us;  /* the frame that has begun last made progress */
    size_t progress_bytes; /* and got so much since */
    uint64_t backlog_us;   /* when the unsent bytes last rose from zero */
    size_t drained_bytes;  /* written since then */
    uint64_t drain_ms;     /* see connection_drain_ms */
    void *user;
    char peer[ENV_PEER_TEXT_SIZE];
    struct env_ip ip;
};

static void on_turn(struct env_deferred *d);
static void on_budget_turn(struct env_timer *t);
static void watch(struct connection *c);

static void mark_dirty(struct connection *c)
{
    env_defer(c->opts.env, &c->turn, on_turn);
}

static uint64_t now_us(struct connection *c)
{
    return env_now_us(c->opts.env);
}

static bool is_muted(const struct connection *c)
{
    return env_timer_is_running(&c->unmute);
}

/* ---- end ---- */

static void slot_free(struct reply_slot *slot)
{
    message_close(&slot->answer);
    free(slot);
}

/* The holder of an unanswered slot learns that nobody waits; the slot stays its own. */
static void slot_orphan(struct reply_slot *slot)
{
    slot->connection = NULL;
    if (slot->is_answered)
        slot_free(slot);
    else if (slot->on_gone != NULL)
        slot->on_gone(slot);
}

static void on_closed(void *arg)
{
    struct connection *c = arg;
    for (struct list *node; (node = list_pop_front(&c->slots)) != NULL;)
        slot_orphan(LIST_ENTRY(node, struct reply_slot, node));
    c->opts.stats->closed++;
    c->opts.events->on_closed(c->opts.owner, c, c->why);
    env_defer_cancel(&c->turn);
    free(c);
}

static void end(struct connection *c, enum status why)
{
    if (c->is_ending) return;
    c->is_ending = true;
    c->why = why;
    account_forget(&c->room);
    list_remove(&c->budget_node);
    env_timer_stop(c->opts.env, &c->check);
    env_timer_stop(c->opts.env, &c->next_turn);
    env_timer_stop(c->opts.env, &c->unmute);
    framed_close(c->framed, on_closed, c);
}

void connection_close(struct connection *c)
{
    end(c, STATUS_CANCELED);
}

void connection_drain(struct connection *c)
{
    c->is_draining = true;
    c->is_finishing = false;
    mark_dirty(c);
}

void connection_finish(struct connection *c)
{
    if (c->is_draining || c->is_ending) return;
    connection_drain(c);
    c->is_finishing = true;
}

static void end_drained(struct connection *c)
{
    ASSERT(c->slot_count == 0 && connection_out_bytes(c) == 0);
    if (!c->is_finishing) {
        end(c, STATUS_CANCELED);
    } else if (c->shut_us == 0) {
        c->shut_us = now_us(c);
        env_stream_shutdown(framed_stream(c->framed));
        mark_dirty(c); /* resumes reading */
    }
}

static void bad_input(struct connection *c, enum status why, const char *what, struct slice bytes)
{
    if (c->is_ending) return;
    c->opts.stats->bad_input++;
    if (c->hides_input || bad_input_may_be_secret(bytes)) bytes = bad_input_harmless_part(bytes);
    bad_input_trace(c->opts.bad_input, c->opts.env, c->opts.listener, c->peer, what, bytes);
    end(c, why);
}

void connection_bad_input(struct connection *c, const char *what, struct slice bytes)
{
    bad_input(c, STATUS_MALFORMED, what, bytes);
}

/* ---- frames in ---- */

size_t connection_out_bytes(const struct connection *c)
{
    return c->held_bytes + (c->is_ending ? 0 : framed_out_bytes(c->framed));
}

/* Whether the next request must wait for the earlier ones. Its first bytes decide, so that the rest
 * stays in the socket. The end of the stream is not read either, so a client that closes its side
 * loses none of the requests it has sent. */
static bool is_blocked(struct connection *c)
{
    if (c->is_ending || c->unanswered_count == 0 || c->opts.events->may_overlap == NULL)
        return false;
    struct reader head = reader_of(inbox_first_bytes(framed_inbox(c->framed)));
    (void)read_int32(&head);
    int16_t api_key = read_int16(&head);
    return reader_ok(&head) && !c->opts.events->may_overlap(c->opts.owner, c, api_key);
}

uint64_t connection_drain_ms(const struct connection *c)
{
    return c->drain_ms;
}

/* Whether one more request may be taken in. */
static bool has_room(struct connection *c)
{
    return !c->is_ending && !c->is_draining && !is_muted(c) &&
           c->slot_count < c->opts.limits.requests_max &&
           connection_out_bytes(c) < c->opts.limits.out_bytes_max && !is_blocked(c);
}

static void hand_over(struct connection *c, struct piece frame)
{
    struct reply_slot *slot = calloc(1, sizeof *slot);
    ASSERT(slot != NULL);
    slot->connection = c;
    list_init(&slot->node);
    list_push_back(&c->slots, &slot->node);
    c->slot_count++;
    c->unanswered_count++;
    c->opts.stats->frames_in++;
    c->opts.events->on_frame(c->opts.owner, c, slot, frame);
}

static void refuse_length(struct connection *c)
{
    const struct inbox *in = framed_inbox(c->framed);
    struct slice bytes = inbox_first_bytes(in);
    int32_t announced = inbox_announced(in);
    bool is_too_big = announced > 0 && (size_t)announced > c->opts.limits.frame_bytes_max;
    char what[96];
    snprintf(what, sizeof what, "frame length %d is outside the range of %zu to %zu bytes",
             (int)announced, in->frame_bytes_min, c->opts.limits.frame_bytes_max);
    bool is_foreign = bad_input_looks_like(bytes) != NULL;
    bad_input(c, is_too_big && !is_foreign ? STATUS_TOO_BIG : STATUS_MALFORMED, what, bytes);
}

/* With far too little memory what is whole waits, too: its answer may be large. */
static bool may_take(struct connection *c)
{
    const struct account *a = c->opts.account;
    bool frees_much = inbox_is_paid_for(framed_inbox(c->framed)); /* once it is served */
    return has_room(c) &&
           (a == NULL || c->opts.limits.never_waits || frees_much || !account_is_flooded(a));
}

static void on_next_turn(struct env_timer *t)
{
    mark_dirty(CONTAINER_OF(t, struct connection, next_turn));
}

/* Hands over the next frame that is whole. */
static bool take_frame(struct connection *c)
{
    struct piece frame;
    enum inbox_found found = framed_take(c->framed, &frame);
    if (found == INBOX_BAD) refuse_length(c);
    if (found != INBOX_FRAME) return false;
    c->progress_us = now_us(c);
    c->progress_bytes = 0;
    hand_over(c, frame);
    return true;
}

static void begin_slice(struct read_budget *b)
{
    b->turn_us = env_now_us(b->env);
    b->slice_end_us = env_clock_us(b->env) + BUDGET_SLICE_US;
}

/* The first request of a turn begins its slice. */
static bool slice_is_over(struct read_budget *b)
{
    if (b->turn_us == env_now_us(b->env)) return env_clock_us(b->env) >= b->slice_end_us;
    begin_slice(b);
    return false;
}

static void await_next_turn(struct read_budget *b)
{
    if (!env_timer_is_running(&b->next_turn))
        env_timer_start(b->env, &b->next_turn, 0, on_budget_turn);
}

static bool is_held(const struct read_budget *b)
{
    return b != NULL && b->hold.is_held != NULL && b->hold.is_held(b->hold.arg);
}

static bool waits_for_slice(struct connection *c)
{
    struct read_budget *b = c->opts.read_budget;
    if (b == NULL || inbox_bytes(framed_inbox(c->framed)) == 0) return false;
    if (list_is_linked(&c->budget_node)) return true;
    if (!slice_is_over(b) && !is_held(b)) return false;
    list_push_back(&b->waiting, &c->budget_node);
    await_next_turn(b);
    return true;
}

static void discard_frames(struct connection *c)
{
    struct piece frame;
    enum inbox_found found;
    while ((found = framed_take(c->framed, &frame)) == INBOX_FRAME) buf_unref(frame.buf);
    if (found == INBOX_BAD) refuse_length(c);
}

static void take_frames(struct connection *c)
{
    if (c->shut_us != 0 && !c->is_ending) discard_frames(c);
    size_t out_bytes_max = connection_out_bytes(c) + TURN_ANSWER_BYTES;
    ASSERT(!c->is_taking); /* on_frame does not come from inside on_frame */
    c->is_taking = true;
    if (c->was_blocked && !is_blocked(c)) c->progress_us = now_us(c); /* the pause was ours */
    while (may_take(c)) {
        if (connection_out_bytes(c) > out_bytes_max) {
            env_timer_start(c->opts.env, &c->next_turn, 0, on_next_turn);
            break;
        }
        if (waits_for_slice(c) || !take_frame(c)) break;
    }
    c->was_blocked = is_blocked(c);
    if (c->was_blocked) framed_shrink_inbox(c->framed);
    c->is_taking = false;
}

/* What is whole and waits for memory stands still by our will. It goes in after as long as others may
 * stand still: they are gone by then, or it is whole frames that fill the memory, and nothing else frees it. */
static void take_late(struct connection *c)
{
    uint64_t late_us = c->progress_us + c->opts.limits.progress_short_ms * 1000;
    if (!has_room(c) || may_take(c) || now_us(c) < late_us) return;
    if (!is_held(c->opts.read_budget)) take_frame(c);
}

/* A frame that has begun may be finished with memory above the limit, else frames that are all
 * half there would wait for each other. */
static bool account_has_room(const struct connection *c)
{
    const struct account *a = c->opts.account;
    if (a == NULL || !account_is_full(a) || inbox_is_paid_for(framed_inbox(c->framed))) return true;
    const struct inbox *in = framed_inbox(c->framed);
    if (inbox_bytes(in) == 0) return false;
    /* A frame that is larger than the whole budget must not wait for its own buffer. */
    return !account_is_flooded(a) || a->used_bytes - in->buf->size_bytes < a->limit_bytes / 2;
}

static void on_account_room(struct account_waiter *w)
{
    mark_dirty(CONTAINER_OF(w, struct connection, room));
}

static bool uses_budget(const struct connection *c)
{
    return c->opts.read_budget != NULL &&
           inbox_announced(framed_inbox(c->framed)) > BUDGET_FRAME_BYTES;
}

static bool waits_for_budget(struct connection *c)
{
    struct read_budget *b = c->opts.read_budget;
    if (!list_is_linked(&c->budget_node) && uses_budget(c) && b->used_bytes >= BUDGET_TURN_BYTES)
        list_push_back(&b->waiting, &c->budget_node);
    return list_is_linked(&c->budget_node);
}

static void read_or_pause(struct connection *c)
{
    if (c->is_ending) return;
    bool may = (has_room(c) || c->shut_us != 0) && !waits_for_budget(c);
    if (may && !account_has_room(c)) {
        c->room.on_room = on_account_room;
        account_wait(c->opts.account, &c->room);
        may = false;
    }
    if (may == c->is_reading) return;
    c->is_reading = may;
    if (may) {
        c->progress_us = now_us(c); /* the pause was ours */
        framed_read_start(c->framed);
    } else {
        c->opts.stats->paused +=
            !c->is_draining && !c->was_blocked && !c->is_restricted && !is_muted(c);
        framed_read_stop(c->framed);
    }
}

static void on_budget_turn(struct env_timer *t)
{
    struct read_budget *b = CONTAINER_OF(t, struct read_budget, next_turn);
    b->used_bytes = 0;
    if (list_is_empty(&b->waiting)) return;
    if (is_held(b)) {
        env_timer_start(b->env, t, HOLD_POLL_MS, on_budget_turn);
        return;
    }
    begin_slice(b); /* or connections that have just been read would leave these no time */
    for (int large = 0; large < BUDGET_RESUMED_PER_TURN && !list_is_empty(&b->waiting);) {
        struct connection *c =
            LIST_ENTRY(list_pop_front(&b->waiting), struct connection, budget_node);
        take_frames(c);
        large += !c->is_ending && uses_budget(c);
        read_or_pause(c);
        watch(c);
        if (slice_is_over(b) || is_held(b)) break;
    }
    if (!list_is_empty(&b->waiting)) await_next_turn(b);
}

static void charge_budget(struct read_budget *b, size_t n)
{
    b->used_bytes += n;
    await_next_turn(b);
}

static void on_read(void *owner, size_t n)
{
    struct connection *c = owner;
    if (uses_budget(c)) charge_budget(c->opts.read_budget, n);
    c->opts.stats->bytes_in += n;
    c->active_us = c->received_us = now_us(c);
    if (inbox_bytes(framed_inbox(c->framed)) == n) { /* the first of a frame */
        c->progress_us = c->active_us;
        c->progress_bytes = 0;
    }
    c->progress_bytes += n;
    if (c->progress_bytes >= PROGRESS_BYTES) {
        c->progress_us = c->active_us;
        c->progress_bytes = 0;
    }
    take_frames(c);
    read_or_pause(c);
    watch(c);
}

static void on_end(void *owner, enum status why)
{
    struct connection *c = owner;
    struct slice rest = inbox_first_bytes(framed_inbox(c->framed));
    const struct secure *secure = c->opts.env->secure;
    const char *problem = why == STATUS_IO && secure != NULL
                              ? secure->ops->stream_problem(framed_stream(c->framed))
                              : "";
    if (problem[0] != '\0')
        bad_input(c, why, problem, slice_of("", 0));
    else if (rest.n > 0 && c->slot_count < c->opts.limits.requests_max && !c->was_blocked &&
             c->shut_us == 0)
        bad_input(c, why, "the peer disconnected in the middle of a frame", rest);
    end(c, why);
}

/* ---- answers out ---- */

static void slot_answer(struct reply_slot *slot, struct message *take_answer)
{
    struct connection *c = slot->connection;
    ASSERT(!slot->is_answered); /* exactly once */
    slot->is_answered = true;
    if (slot->on_answer != NULL) {
        slot->on_answer(slot, take_answer);
        return;
    }
    slot->answer = *take_answer;
    *take_answer = (struct message){ 0 };
    if (c == NULL) {
        slot_free(slot);
        return;
    }
    c->unanswered_count--;
    if (connection_out_bytes(c) == 0) {
        c->backlog_us = now_us(c);
        c->drained_bytes = 0;
    }
    c->held_bytes += slot->answer.size_bytes;
    if (!c->is_ending) /* else on_closed frees it */
        mark_dirty(c);
}

void reply_slot_send(struct reply_slot *take_slot, struct message *take_answer)
{
    slot_answer(take_slot, take_answer);
}

void reply_slot_let_pass(struct reply_slot *slot)
{
    ASSERT(!slot->is_answered);
    slot->lets_pass = true;
}

void reply_slot_skip(struct reply_slot *take_slot)
{
    struct message none = { 0 };
    take_slot->is_skipped = true;
    slot_answer(take_slot, &none);
}

struct connection *reply_slot_connection(const struct reply_slot *slot)
{
    return slot->connection == NULL || slot->connection->is_ending ? NULL : slot->connection;
}

/* Answers up to the first that is missing and waited for. */
static void release_answers(struct connection *c)
{
    LIST_FOR_EACH_SAFE(it, &c->slots)
    {
        struct reply_slot *slot = LIST_ENTRY(it, struct reply_slot, node);
        if (!slot->is_answered && slot->lets_pass) continue;
        if (!slot->is_answered) break;
        list_remove(&slot->node);
        c->slot_count--;
        c->held_bytes -= slot->answer.size_bytes;
        if (!slot->is_skipped) framed_put(c->framed, &slot->answer);
        slot_free(slot);
    }
}

static void on_turn(struct env_deferred *d)
{
    struct connection *c = CONTAINER_OF(d, struct connection, turn);
    if (c->is_ending) return;
    release_answers(c);
    framed_flush(c->framed);
    take_frames(c); /* that waited for an answer before them */
    read_or_pause(c);
    if (c->is_draining && c->slot_count == 0 && connection_out_bytes(c) == 0 && !c->is_ending)
        end_drained(c);
    watch(c);
}

static void on_written(void *owner, size_t n)
{
    struct connection *c = owner;
    c->opts.stats->bytes_out += n;
    c->opts.stats->writes++;
    c->drained_bytes += n;
    if (c->drained_bytes >= DRAIN_MEASURED_BYTES && connection_out_bytes(c) == 0)
        c->drain_ms = (now_us(c) - c->backlog_us) / 1000;
    c->active_us = now_us(c);
    mark_dirty(c);
}

/* ---- standing still ---- */

/* When this connection will have stood still for too long; UINT64_MAX = it waits for us. While memory is
 * short that is no excuse: frames that are half there, and not read on for want of room, would hold for
 * ever what each of them waits for. */
static uint64_t still_at_us(const struct connection *c, bool is_short)
{
    const struct connection_limits *limits = &c->opts.limits;
    uint64_t progress_ms = is_short ? limits->progress_short_ms : limits->progress_ms;
    if (c->shut_us != 0) return c->shut_us + progress_ms * 1000;
    size_t input_bytes = inbox_bytes(framed_inbox(c->framed));
    bool has_begun = input_bytes > 0;
    uint64_t writing_us = framed_writing_since_us(c->framed), at = UINT64_MAX;
    if (writing_us > 0) at = min_u64(at, writing_us + progress_ms * 1000);
    if (is_muted(c)) return at;
    if (c->was_blocked) {
        /* The wait is ours, so the short timeout does not apply. The socket is not read, so the
         * client may have left unnoticed. */
        bool holds_memory = is_short && input_bytes > BLOCKED_BYTES_MAX;
        uint64_t wait_ms = holds_memory ? limits->progress_ms : limits->idle_ms;
        return min_u64(at, c->progress_us + wait_ms * 1000);
    }
    if (has_begun && !list_is_linked(&c->budget_node) && (c->is_reading || is_short))
        at = min_u64(at, c->progress_us + progress_ms * 1000);
    if (!has_begun && c->slot_count == 0 && connection_out_bytes(c) == 0)
        at = min_u64(at, c->active_us + limits->idle_ms * 1000);
    return at;
}

static void end_still(struct connection *c)
{
    struct slice rest = inbox_first_bytes(framed_inbox(c->framed));
    if (framed_writing_since_us(c->framed) > 0 || rest.n > 0) c->opts.stats->timed_out++;
    if (framed_writing_since_us(c->framed) > 0)
        TRACE_INFO(
            c->opts.env->trace,
            "connection closed: the peer does not read its responses listener=%s peer=%s unsent_bytes=%zu",
            c->opts.listener, c->peer, connection_out_bytes(c));
    else if (c->was_blocked)
        TRACE_INFO(
            c->opts.env->trace,
            "connection closed: a request waited too long for earlier ones listener=%s peer=%s",
            c->opts.listener, c->peer);
    else if (rest.n > 0)
        bad_input(c, STATUS_TIMED_OUT, "timed out waiting for the rest of a frame", rest);
    end(c, STATUS_TIMED_OUT);
}

static void on_check(struct env_timer *t)
{
    struct connection *c = CONTAINER_OF(t, struct connection, check);
    bool is_short = c->opts.account != NULL && account_is_short(c->opts.account);
    c->check_at_us = UINT64_MAX;
    framed_look(c->framed);
    take_frames(c);
    take_late(c);
    read_or_pause(c);
    if (c->is_ending) return;
    if (still_at_us(c, is_short) > now_us(c))
        watch(c);
    else if (c->shut_us != 0)
        end(c, STATUS_CANCELED);
    else
        end_still(c);
}

/* The timer is moved only to ring earlier: at a busy connection it rings now and then for nothing,
 * which is cheaper than moving it with each frame. One that stands still is looked at again and again,
 * as memory may become short at any time; one that waits for memory more often,
 * for the account calls only when it is not short any more. */
static void watch(struct connection *c)
{
    if (c->is_ending) return;
    uint64_t now = now_us(c), again_us = c->opts.limits.progress_short_ms * 1000;
    uint64_t at_us = still_at_us(c, true);
    if (at_us <= now) at_us = min_u64(now + again_us, still_at_us(c, false));
    if (!c->is_reading && has_room(c)) at_us = min_u64(at_us, now + again_us / 10);
    if (at_us >= c->check_at_us) return;
    c->check_at_us = at_us;
    env_timer_start_us(c->opts.env, &c->check, at_us > now ? at_us - now : 0, on_check);
}

/* ---- authentication and quotas ---- */

static void apply_limits(struct connection *c, size_t read_bytes)
{
    struct inbox *in = framed_mutable_inbox(c->framed);
    in->account = c->opts.account;
    in->frame_bytes_max = c->opts.limits.frame_bytes_max;
    in->read_bytes = read_bytes;
    account_forget(&c->room);
    mark_dirty(c);
}

void connection_restrict(struct connection *c, struct account *account)
{
    ASSERT(!c->is_restricted && !c->is_ending);
    c->is_restricted = true;
    c->unrestricted.account = c->opts.account;
    c->unrestricted.limits = c->opts.limits;
    c->unrestricted.read_bytes = framed_inbox(c->framed)->read_bytes;
    c->opts.account = account;
    c->opts.limits.frame_bytes_max = RESTRICTED_FRAME_BYTES;
    c->opts.limits.requests_max = 1;
    apply_limits(c, RESTRICTED_READ_BYTES);
}

void connection_unrestrict(struct connection *c)
{
    if (!c->is_restricted || c->is_ending) return;
    c->is_restricted = false;
    c->opts.account = c->unrestricted.account;
    c->opts.limits = c->unrestricted.limits;
    apply_limits(c, c->unrestricted.read_bytes);
}

void connection_hide_input(struct connection *c)
{
    c->hides_input = framed_mutable_inbox(c->framed)->wipes_copied_frames = true;
}

void connection_expect_tokens(struct connection *c, bool expects_tokens)
{
    if (c->is_ending) return;
    framed_mutable_inbox(c->framed)->frame_bytes_min = expects_tokens ? 0 : FRAME_BYTES_MIN;
}

static void on_unmute(struct env_timer *t)
{
    struct connection *c = CONTAINER_OF(t, struct connection, unmute);
    c->active_us = c->progress_us = now_us(c); /* the pause was ours */
    mark_dirty(c);
}

void connection_mute(struct connection *c, uint64_t until_us)
{
    uint64_t now = now_us(c);
    if (c->is_ending || (until_us <= now && !is_muted(c))) return;
    env_timer_start_us(c->opts.env, &c->unmute, until_us > now ? until_us - now : 0, on_unmute);
    mark_dirty(c);
}

struct env_stream *connection_stream(const struct connection *c)
{
    return c->is_ending ? NULL : framed_stream(c->framed);
}

uint64_t connection_accepted_us(const struct connection *c)
{
    return c->opts.accepted_us;
}

uint64_t connection_received_us(const struct connection *c)
{
    return c->received_us;
}

uint64_t connection_active_us(const struct connection *c)
{
    return c->active_us;
}

/* ---- life ---- */

static void set_defaults(struct connection_limits *limits)
{
    if (limits->frame_bytes_max == 0) limits->frame_bytes_max = LIMIT_FRAME_BYTES;
    if (limits->requests_max == 0) limits->requests_max = LIMIT_CONN_REQUESTS;
    if (limits->out_bytes_max == 0) limits->out_bytes_max = LIMIT_CONN_OUT_BYTES;
    if (limits->progress_ms == 0) limits->progress_ms = LIMIT_FRAME_PROGRESS_MS;
    if (limits->progress_short_ms == 0) limits->progress_short_ms = LIMIT_FRAME_PROGRESS_SHORT_MS;
    if (limits->progress_short_ms > limits->progress_ms)
        limits->progress_short_ms = limits->progress_ms;
    if (limits->idle_ms == 0) limits->idle_ms = LIMIT_CONN_IDLE_MS;
}

struct connection *connection_open(const struct connection_opts *opts,
                                   struct env_stream *take_stream)
{
    static const struct framed_events events = {
        .on_read = on_read,
        .on_written = on_written,
        .on_end = on_end,
    };
    struct connection *c = calloc(1, sizeof *c);
    struct inbox in;
    ASSERT(c != NULL);
    c->opts = *opts;
    c->drain_ms = UINT64_MAX;
    set_defaults(&c->opts.limits);
    list_init(&c->slots);
    list_init(&c->budget_node);
    c->check_at_us = UINT64_MAX;
    c->active_us = c->received_us = now_us(c);
    env_stream_peer(take_stream, c->peer, &c->ip);
    inbox_init(&in, opts->account, FRAME_BYTES_MIN, c->opts.limits.frame_bytes_max);
    in.sums_large_frames = true; /* Nearly all of them are Produce requests or Raft appends. */
    c->framed = framed_new(opts->env, take_stream, &in, &events, c);
    opts->stats->opened++;
    mark_dirty(c); /* starts reading */
    return c;
}

void *connection_user(const struct connection *c)
{
    return c->user;
}

void connection_set_user(struct connection *c, void *user)
{
    c->user = user;
}

const char *connection_peer(const struct connection *c)
{
    return c->peer;
}

const struct env_ip *connection_ip(const struct connection *c)
{
    return &c->ip;
}

const char *connection_listener(const struct connection *c)
{
    return c->opts.listener;
}

size_t connection_requests(const struct connection *c)
{
    return c->slot_count;
}
