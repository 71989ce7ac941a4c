/* What link.c, which keeps the connection, shares with link_request.c, which keeps the requests. */
#ifndef FLOTILLA_NET_LINK_PRIVATE_H
#define FLOTILLA_NET_LINK_PRIVATE_H

#include "common/base/rng.h"
#include "common/net/framed.h"
#include "common/net/link.h"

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
    bool needs_tls;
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

static inline uint64_t now_us(struct link *k)
{
    return env_now_us(k->opts.env);
}

/* ---- link.c ---- */

/* The link tells its changes and writes at the end of this loop iteration. */
void link_mark_dirty(struct link *k);
void link_came_down(struct link *k, enum status why);
void link_dial_in_this_turn(struct link *k);

/* ---- link_request.c ---- */

/* `requests` is a link's `pending` or `waiting`. */
void link_fail_requests(struct list *requests, enum status why);
void link_send_waiting(struct link *k);
/* Returns false if the frame answers no request of this link, not even one that was given up. */
bool link_take_answer(struct link *k, struct piece frame);

#endif
