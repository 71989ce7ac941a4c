/* lanes -- messages of one replica that wait to leave: one FIFO for each (process, replica there).
 * Appends are descriptors until they leave: their entries come from the log's memory, or from its
 * disk when the follower is slow (appends of the lane wait for that read, the other lanes go on).
 *
 * what is merged, so that a queue does not grow while a link is full:
 *   an append that goes on where the last one ends becomes part of it; one that goes back replaces
 *   what it goes back over; the newest of results, votes and snapshot pointers stays
 * what is dropped: everything for a process without a link, and appends of a leader that is none
 * what is rare: entries that were sent to a replica that has said nothing new since. libraft sends all of them
 *   again at each tick; most of these appends go without them, or one hung disk takes all that a network gives
 * what overtakes: the newest question and answer of confirm.c, which need no order
 * bound   of the lanes to one process LANE_READERS hold what they read, LIMIT_APPEND_BYTES each at most, and
 *         take turns: one that comes back lacks something of every log, and all ask at one moment
 * owner   struct replica; a lane is linked in its peer's `ready` while it has something to send */
#ifndef FLOTILLA_RAFT_LANES_H
#define FLOTILLA_RAFT_LANES_H

#include <raft.h>

#include "common/storage/rlog.h"
#include "proto/gen/peer.h"

struct frame;
struct member;
struct peer;
struct replica;

enum {
    LANE_MESSAGES = 32,
    LANE_READERS = 8,
    LANE_STRANGERS =
        16, /* that are no members, and to whom something waits: others get no answer */
};

struct outgoing {
    struct list node;
    struct raft_message rpc;
};

struct lane {
    struct list of_replica; /* replica->lanes */
    struct list ready;      /* peer->ready */
    struct replica *replica;
    struct peer *peer;
    uint64_t to; /* replica id there */
    struct list queue;
    size_t n;
    struct peer_rpc_confirm question; /* round 0: there is none */
    struct peer_rpc_confirm_result answer;
    bool has_turn;       /* may read from disk; counts in peer->readers */
    struct list starved; /* peer->starved: waits for a turn */
    bool is_reading;
    bool awaits_response; /* nothing was heard since its last append */
    uint64_t ready_ms;    /* when it went to the end of peer->ready */
    uint64_t sent_ms;     /* its last append */
    /* The last entry that was sent, if nothing new was heard since; else 0. When it and those before may be sent
     * once more, and how long after that. */
    uint64_t unheard_index, repeat_at_ms, repeat_ms;
    uint64_t heard_index; /* up to which it said last that it has stored */
    /* For skip_sent_entries. Both start anew with each rejection and each term. */
    uint64_t sent_index; /* the last entry that was sent */
    bool is_accepting;   /* the follower has stored new entries */
    /* NULL unless entries are being read, or have been read and not all been sent. */
    struct lane_read *read;
};

/* Queues a copy of what libraft wants sent; the peer is marked for this turn's last phase. */
void lanes_post(struct replica *r, const struct raft_message *m);
/* A message of that replica came. */
void lanes_heard(struct replica *r, int32_t node_id, const struct peer_message *m);
/* In place of the one before, if that has not left yet. */
void lanes_ask(struct replica *r, const struct member *to, const struct peer_rpc_confirm *question);
void lanes_answer(struct replica *r, int32_t node_id, uint64_t to,
                  const struct peer_rpc_confirm_result *answer);
/* The replica leads no more: its log may be cut under what they describe. */
void lanes_drop_appends(struct replica *r);
/* Everything waits no more; lanes with a read under way stay until it ends. */
void lanes_clear(struct replica *r);
void lanes_dispose(struct replica *r);

/* ---- for peers.c ---- */

/* Moves messages into the frame, at least one if there is any, until the frame is full. True: there is
 * more to send right now. */
bool lane_take(struct lane *l, struct frame *f);
/* Puts the lane at the end of its peer's `ready`. */
void lane_join_ready(struct lane *l);
/* The link ended: what was queued was meant for it. */
void lane_drop_all(struct lane *l);

#endif
