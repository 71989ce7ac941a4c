/* env_sim_conn -- the two ends of a connection (env_sim_conn.c) and the streams that processes hold
 * of them (env_sim_stream.c). Nobody else includes it. */
#ifndef FLOTILLA_TESTS_SIM_ENV_ENV_SIM_CONN_H
#define FLOTILLA_TESTS_SIM_ENV_ENV_SIM_CONN_H

#include "tests/sim/env/env_sim.h"
#include "tests/sim/env/env_sim_private.h"

struct sim_stream;

enum segment_kind { SEGMENT_FIRST, SEGMENT_DATA, SEGMENT_END, SEGMENT_RESET };

struct segment {
    struct list node;
    uint64_t arrive_us;
    enum segment_kind kind;
    size_t n, taken;
    uint8_t bytes[];
};

enum end_state { END_UNBORN, END_OPEN, END_CLOSED, END_GONE };

struct end {
    struct conn *conn;
    enum end_state state;
    struct sim_target at;
    uint16_t port;
    struct sim_stream *stream; /* NULL: nobody holds it */
    /* outgoing */
    struct list segments; /* under way from here, in order */
    struct sim_event arrival;
    bool is_stalled, sent_end, sent_reset;
    uint64_t last_arrive_us;
    size_t unacknowledged; /* under way or unread over there */
    struct sim_event give_up;
    /* incoming */
    struct list received;
    size_t unread;
    bool has_ended; /* nothing comes after what is unread */
    enum status why;
    struct sim_event ack; /* tells the other end what was read here */
    size_t read_since_ack;
    bool ack_is_stalled;
    bool was_knocked;      /* GONE: something was sent to it */
    bool keepalive_is_due; /* back: the reset under way answers the other side's next keepalive */
};

struct conn {
    struct list node; /* sim->conns */
    struct sim *sim;
    uint64_t number;
    struct end ends[2]; /* 0 dialed */
    bool is_hole;
};

/* n bytes leave: fill them in before anything else happens. */
uint8_t *sim_end_send(struct end *end, size_t n);
/* Moves unread bytes into the room; returns how many. */
size_t sim_end_take(struct end *end, struct env_room room);
/* The process lets go of its end; `kind` is what the other side gets to hear. The end may be gone
 * afterwards, as after sim_end_vanish. */
void sim_end_close(struct end *end, enum segment_kind kind);
/* The other side gets the end of the stream, and may go on sending. */
void sim_end_shutdown(struct end *end);
/* Its host has no power any more: the other side hears nothing. */
void sim_end_vanish(struct end *end);

struct sim_stream *sim_stream_new(struct sim_env *e, struct end *end, struct sim_target peer,
                                  uint16_t peer_port);
/* For the listener's owner, in its next turn. */
struct sim_stream *sim_stream_accepted(struct sim_listener *l, struct end *end,
                                       struct sim_target peer, uint16_t peer_port);
struct env_stream *sim_stream_base(struct sim_stream *s);
/* Bytes or the end can be read; NULL is fine here and below. */
void sim_stream_wants_attention(struct sim_stream *s);
/* More may be written. */
void sim_stream_has_room(struct sim_stream *s);
/* Nothing can be written any more. */
void sim_stream_failed(struct sim_stream *s, enum status why);

#endif
