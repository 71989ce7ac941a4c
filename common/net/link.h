/* link -- our connection to one peer address: kept up, asked and told things through.
 *
 * life    link_new -> (dial, hello, up, down, back-off)* -> link_close -> on_closed, then freed
 * owner   whoever talks to that peer; requests in flight belong to who started them
 * thread  loop thread
 * order   frames leave in the order in which they were given, one write a turn; a frame given in
 *         generation g never leaves in generation g+1
 * bounds  out_bytes_max queued, requests_max pending: beyond BUSY
 * TLS     If env->secure says so, DIALING includes a TLS handshake and the check of the peer's
 *         certificate against link_opts.peer. A link never falls back to plaintext.
 *
 *                 link_new, back-off over, link_redial_now
 *        +------+ ---------------------------------------> +---------+
 *        | DOWN |                                          | DIALING | on_dialed
 *        +------+ <--------------------------------------- +---------+
 *          ^  ^     refused, unreachable, timed out, closed     | connected: generation + 1
 *          |  |                                                 v
 *          |  |     hello refused, timed out, stream ended  +-------+
 *          |  +-------------------------------------------- | HELLO | on_connected says hello
 *          |                                                +-------+
 *          |        stream ended, silent, bad bytes             | link_accept
 *          |                                                    v
 *          |                                                +------+
 *          +----------------------------------------------- |  UP  | on_up ... on_down
 *                                                           +------+
 */
#ifndef FLOTILLA_NET_LINK_H
#define FLOTILLA_NET_LINK_H

#include "common/base/buf.h"
#include "common/env/env.h"
#include "common/net/secure.h"
#include "proto/wire.h"

struct link;

enum link_state { LINK_DOWN, LINK_DIALING, LINK_HELLO, LINK_UP };

/* Every event comes from the loop, never from inside a function of this header; NULL = not
 * interested. From each of them everything of this header may be called. */
struct link_events {
    /* Connected, nothing said yet: start the hello (link_hello_start), and when it was answered
     * well, link_accept; else link_reject. NULL: up at once. */
    void (*on_connected)(void *owner, struct link *k);
    void (*on_up)(void *owner, struct link *k);
    /* Once for each on_up, after its requests were called back: CLOSED by the other side, TIMED_OUT (silent), MALFORMED, TOO_BIG, IO, or
     * CANCELED (we cut it: link_cut, link_move, link_close). */
    void (*on_down)(void *owner, struct link *k, enum status why);
    /* A dial or hello came to nothing: REFUSED, UNREACHABLE, NOT_FOUND (no such name), TIMED_OUT,
     * or what link_reject said. The next try comes after the back-off. */
    void (*on_failed)(void *owner, struct link *k, enum status why);
    /* The process is gone: the other side ended a link that was up, and a redial at once was
     * refused. Comes in place of on_failed. A link that we cut proves nothing. */
    void (*on_proven_dead)(void *owner, struct link *k);
    /* A frame that answers no request of ours (one-way from the other side). Borrowed: ref the buf
     * to keep it. NULL: such a frame ends the link as MALFORMED. */
    void (*on_frame)(void *owner, struct link *k, struct piece frame);
};

enum link_mode {
    LINK_KEEP_UP,   /* redials by itself, with back-off */
    LINK_ON_DEMAND, /* dials when a request is started or link_redial_now is called */
};

enum link_frames {
    LINK_ANSWERS,     /* frames from the other side begin with the correlation id of a request */
    LINK_FRAMES_ONLY, /* after the hello frames are one-way: all go to on_frame */
};

/* What the peer's certificate must prove if the link uses TLS. */
enum link_peer {
    LINK_TO_CONTROLLER,     /* any controller of the cluster */
    LINK_TO_PROCESS,        /* link_opts.process */
    LINK_TO_KAFKA_LISTENER, /* the host name that was dialed */
    LINK_TO_OTHER_CLUSTER,  /* likewise; only link_opts.profile decides whether TLS is used */
};

struct link_opts {
    struct env *env;
    struct account *account; /* may be NULL */
    const char *name;        /* of the peer, for traces: "broker2"; copied */
    struct env_address to;
    const struct link_events *events; /* outlive the link */
    void *owner;
    enum link_mode mode;
    enum link_frames frames;
    enum link_peer peer;
    struct process_id process;
    const struct secure_profile *profile; /* outlives the link; needs env->secure */
    /* 0 = the default in brackets */
    uint64_t dial_ms;        /* [3000] look-up and connect */
    uint64_t hello_ms;       /* [5000] from connected to link_accept */
    uint64_t backoff_min_ms; /* [100] doubles up to the max, each time between half and whole */
    uint64_t backoff_max_ms; /* [5000] */
    /* [10000] Cut when the socket takes none of the bytes given for so long, or when a request
     * times out and nothing was heard for so long since something was asked. */
    uint64_t silence_ms;
    size_t frame_bytes_max; /* [LIMIT_PEER_FRAME_BYTES] of the other side's frames */
    size_t out_bytes_max;   /* [LIMIT_PEER_OUT_BYTES] */
    size_t requests_max;    /* [1024] */
};

/* The first dial starts in the next turn (LINK_KEEP_UP). */
struct link *link_new(const struct link_opts *opts);
/* Pending requests end with CANCELED. on_closed comes after every callback. NULL: nothing, not even
 * on_closed. */
void link_close(struct link *k, void (*on_closed)(void *arg), void *arg);

enum link_state link_state(const struct link *k);
static inline bool link_is_up(const struct link *k)
{
    return link_state(k) == LINK_UP;
}
/* Counts connections made: 0 before the first, the same from on_connected until the next one. */
uint64_t link_generation(const struct link *k);
const char *link_name(const struct link *k);
const struct env_address *link_address(const struct link *k);
enum status link_last_failure(const struct link *k); /* OK = none since it was last up */
/* Explains the last failure if TLS, or the lack of it, was the cause. Otherwise NULL. */
const char *link_tls_problem(const struct link *k);
/* That problem is a peer which has answered plaintext with a TLS alert. */
bool link_needs_tls(const struct link *k);
/* Of the current connection, or else of the last one. */
const struct secure_peer *link_secure_peer(const struct link *k);
uint64_t link_next_dial_us(const struct link *k); /* env time; 0 = none planned */
uint64_t link_heard_us(const struct link *k);     /* env time of the last bytes from there */
/* Env time when the socket last took some of what stands before the newest question: until then it was not
 * even asked. 0: nothing stood there. */
uint64_t link_behind_us(const struct link *k);
size_t link_queued_bytes(const struct link *k); /* given and not taken by the socket */
size_t link_requests(const struct link *k);     /* pending */

/* Ends the back-off; nothing unless DOWN. */
void link_redial_now(struct link *k);
/* Cuts what is there (on_down CANCELED) and redials after the back-off. */
void link_cut(struct link *k);
/* The peer has another address from now on: cuts and dials it. Nothing if it is the same. */
void link_move(struct link *k, const struct env_address *to);
/* Takes effect when the link next goes down or is moved. */
void link_set_mode(struct link *k, enum link_mode mode);

/* In HELLO: the peer is who it should be -> UP, on_up comes in this turn. */
void link_accept(struct link *k);
/* In HELLO: it is not -> DOWN, on_failed(why), back-off. */
void link_reject(struct link *k, enum status why);

/* One-way frame, without its length. Takes the message, also when refused: CLOSED unless UP, BUSY
 * when out_bytes_max are queued. */
enum status link_send(struct link *k, struct message *take_frame);

/* A request in flight, embedded in its starter's operation. */
struct link_request {
    /* Exactly once, never from inside link_request_start. OK: the whole answer frame, from its
     * correlation id on, borrowed. Else why there is none: TIMED_OUT (outcome unknown), CLOSED or
     * the link's end (outcome unknown if it was sent), BUSY, CANCELED, or the dial's failure
     * (never sent). */
    void (*cb)(struct link_request *r, enum status result, struct piece answer);
    /* private */
    struct link *link;
    struct list node;
    struct env_timer deadline;
    struct env_deferred failed;
    struct message body; /* waiting for the link to come up */
    enum status failure;
    int32_t correlation_id;
    uint64_t sent_us;
};

/* The id to encode into the next request's header; each may be used once. */
int32_t link_correlation_id(struct link *k);
/* Takes the message: a whole request frame without its length. While DIALING or in HELLO it waits
 * for UP; in DOWN it fails with the last failure, unless the link is LINK_ON_DEMAND: then it dials.
 * The deadline counts from now. r is zeroed or was called back. */
void link_request_start(struct link *k, struct link_request *r, int32_t correlation_id,
                        struct message *take_body, uint64_t timeout_ms,
                        void (*cb)(struct link_request *r, enum status result,
                                   struct piece answer));
/* The same in HELLO, ahead of everything that waits. Its deadline is the hello's. */
void link_hello_start(struct link *k, struct link_request *r, int32_t correlation_id,
                      struct message *take_body,
                      void (*cb)(struct link_request *r, enum status result, struct piece answer));
/* cb comes with CANCELED unless another result is on its way already. */
void link_request_cancel(struct link_request *r);
/* Whether bytes of it may have reached the peer: then a failure says nothing about the outcome. */
static inline bool link_request_was_sent(const struct link_request *r)
{
    return r->sent_us != 0;
}
/* Nothing came from there since it was sent. */
static inline bool link_request_is_unheard(const struct link_request *r, const struct link *k)
{
    return r->sent_us != 0 && link_heard_us(k) <= r->sent_us;
}

#endif
