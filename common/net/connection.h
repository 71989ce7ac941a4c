/* connection -- one accepted stream of Kafka-framed requests: int32 length, then that many bytes.
 *
 * life    connection_open (by a listener) -> on_frame ... -> connection_close or the other side's
 *         end -> on_closed, after which it is gone. on_closed comes exactly once and never from
 *         inside a function of this header.
 * owner   struct listener; a request keeps its slot, not the connection
 * thread  loop thread
 * order   a frame is handed over when all earlier ones are answered, or when may_overlap allows it;
 *         answers leave in the order of the frames, whatever the order in which slots are answered,
 *         but for slots that let others pass; one write per connection and loop turn
 * bounds  struct connection_limits: at a limit reading stops, and goes on when there is room again */
#ifndef FLOTILLA_NET_CONNECTION_H
#define FLOTILLA_NET_CONNECTION_H

#include "common/base/buf.h"
#include "common/env/env.h"
#include "common/net/bad_input.h"
#include "proto/wire.h"

struct connection;

/* The place of one answer in its connection's order. Made for each frame, answered exactly once:
 * reply_slot_send or reply_slot_skip, at any time, also long after the connection has gone (then
 * the bytes are dropped). Answering frees it. */
struct reply_slot {
    /* Set by whoever holds the slot, NULL = not interested: the connection ended before the answer.
     * Called once; may answer the slot (into the void), may also do so later. */
    void (*on_gone)(struct reply_slot *slot);
    void *user;
    /* Set only in a slot that has no connection and is embedded in its owner's struct. It gets the
     * answer, which is empty if there is none. */
    void (*on_answer)(struct reply_slot *slot, struct message *take_answer);
    /* private */
    struct connection *connection;
    struct list node;
    struct message answer;
    bool is_answered, is_skipped, lets_pass;
};

/* Takes the message (*take_answer is empty then). Its length is put in front of it here. */
void reply_slot_send(struct reply_slot *take_slot, struct message *take_answer);
/* Those behind it are answered while it waits. Only for a caller that knows its answers by their
 * correlation ids, as a link does. */
void reply_slot_let_pass(struct reply_slot *slot);
/* No answer is due (acks=0, one-way frames). */
void reply_slot_skip(struct reply_slot *take_slot);
/* NULL once the connection has ended. */
struct connection *reply_slot_connection(const struct reply_slot *slot);

struct connection_events {
    /* A whole frame, without its length, contiguous. From here on the reference and the slot are
     * the owner's. Frames come one after another from the same turn; the connection may be closed
     * from inside. */
    void (*on_frame)(void *owner, struct connection *c, struct reply_slot *take_slot,
                     struct piece take_frame);
    /* Ended: CLOSED by the other side, CANCELED by connection_close, MALFORMED, TOO_BIG, TIMED_OUT
     * or whatever the stream said. Its slots were told (on_gone) before. Freed after it returns. */
    void (*on_closed)(void *owner, struct connection *c, enum status why);
    /* Whether the next frame may be handed over while earlier ones are unanswered. If not, reading
     * stops until they are answered. May be called repeatedly for one frame. NULL means always. */
    bool (*may_overlap)(void *owner, struct connection *c, int16_t api_key);
};

/* 0 = the default of limits.h. */
struct connection_limits {
    size_t frame_bytes_max; /* LIMIT_FRAME_BYTES: a larger frame closes the connection */
    size_t requests_max;    /* LIMIT_CONN_REQUESTS: unanswered; then reading stops */
    size_t out_bytes_max;   /* LIMIT_CONN_OUT_BYTES: answered, not taken; then reading stops */
    uint64_t progress_ms;   /* LIMIT_FRAME_PROGRESS_MS: a frame or an answer that stands still */
    uint64_t progress_short_ms; /* LIMIT_FRAME_PROGRESS_SHORT_MS: while the account is short */
    uint64_t idle_ms;           /* LIMIT_CONN_IDLE_MS: nothing in flight */
    /* The cluster's own: what is whole is taken, however little memory there is. */
    bool never_waits;
};

/* Counters, shared by all connections of a listener; plain, only ever grow. */
struct connection_stats {
    uint64_t frames_in, bytes_in, bytes_out, writes;
    uint64_t opened, closed;
    uint64_t bad_input; /* HTTP, TLS, giant lengths, frames their owner could not read */
    uint64_t timed_out; /* no progress */
    uint64_t paused;    /* reading stopped at a limit */
};

/* While `is_held` returns true, no connection starts a request, and further input stays in the
 * sockets. It is asked before each request, and every few milliseconds while any waits. */
struct request_hold {
    bool (*is_held)(void *arg); /* NULL: never */
    void *arg;
};

/* Bounds how much of large frames the connections of one listener read in one loop turn. Raft
 * traffic advances by one write per turn, so a turn that read from hundreds of producers would cost
 * this broker its leaderships. It also bounds the time for which they start requests of any size, so
 * that work which has begun ends before more is accepted. Connections over the budget take turns,
 * first come first served. */
struct read_budget {
    struct env *env;
    size_t used_bytes;
    uint64_t turn_us;      /* env_now_us of the turn that slice_end_us belongs to */
    uint64_t slice_end_us; /* on the clock */
    struct list waiting;
    struct env_timer next_turn;
    struct request_hold hold;
};

struct connection_opts {
    struct env *env;
    struct account *account; /* counts what is read; full = reading stops between frames */
    const struct connection_events *events;
    void *owner;
    struct connection_limits limits;
    const char *listener;           /* name for traces; outlives the connection */
    struct connection_stats *stats; /* outlives it, too */
    struct trace_ration *bad_input;
    struct read_budget *read_budget; /* NULL: unlimited */
    uint64_t accepted_us;            /* before any TLS handshake */
};

/* Reading begins at once (on_frame comes in a later turn). */
struct connection *connection_open(const struct connection_opts *opts,
                                   struct env_stream *take_stream);
/* Ends it at once: what was answered and has not left is dropped. Idempotent. */
void connection_close(struct connection *c);
/* Reads no more, answers what it has, closes when the last byte was taken (or stands still). */
void connection_drain(struct connection *c);
/* Ends it so that the client gets the response to every request that was started, and can safely repeat
 * the others. After the last response only the sending side closes, because a full close would answer
 * further requests with a reset, which can destroy responses that the client has yet to read. Those
 * requests are discarded until the client closes, or for progress_ms. */
void connection_finish(struct connection *c);
/* What the owner cannot decode: one trace line with the escaped first bytes, then closed. */
void connection_bad_input(struct connection *c, const char *what, struct slice bytes);

/* For a caller that has yet to authenticate: one request at a time, small frames and small buffers,
 * which count against `account`. Call it before the first frame. */
void connection_restrict(struct connection *c, struct account *account);
/* Returns to the limits of connection_opts. Idempotent. */
void connection_unrestrict(struct connection *c);
/* The input may hold passwords: none of it is logged, and none is left behind in a read buffer. */
void connection_hide_input(struct connection *c);
/* While true, frames are bare SASL tokens, which can be shorter than any request. */
void connection_expect_tokens(struct connection *c, bool expects_tokens);
/* Takes no request before `until_us`; responses still leave. Replaces an earlier time. */
void connection_mute(struct connection *c, uint64_t until_us);
/* NULL once the connection is closing. */
struct env_stream *connection_stream(const struct connection *c);
uint64_t connection_accepted_us(const struct connection *c);
/* When the last byte was read. */
uint64_t connection_received_us(const struct connection *c);
/* When the last byte was read or written. */
uint64_t connection_active_us(const struct connection *c);

/* Context of the owner, NULL at first: who speaks, what it said in its hello. */
void *connection_user(const struct connection *c);
void connection_set_user(struct connection *c, void *user);
const char *connection_peer(const struct connection *c); /* "127.0.0.1:40312" */
const struct env_ip *connection_ip(const struct connection *c);
const char *connection_listener(const struct connection *c);
size_t connection_requests(const struct connection *c);  /* unanswered slots */
size_t connection_out_bytes(const struct connection *c); /* answered, not taken by the socket */
/* How long the socket took to accept the last run of responses of 64 KiB or more. UINT64_MAX until
 * there has been one. */
uint64_t connection_drain_ms(const struct connection *c);

#endif
