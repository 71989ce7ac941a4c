/* peers -- the other processes that replicas of this host talk to: whether their link is up, what is
 * ready to leave, which of their frames are of an older connection.
 * order   FIFO for each (process, replica, replica); one connection at a time: a frame of an older
 *         generation or boot is dropped, as a late reject would set a leader's progress back
 * bound   a link with LIMIT_PEER_OUT_BYTES / 2 unsent gets nothing more; appends stay descriptors
 * owner   struct host */
#ifndef FLOTILLA_RAFT_PEERS_H
#define FLOTILLA_RAFT_PEERS_H

#include "common/base/hash_table.h"
#include "common/base/list.h"
#include "common/base/process.h"
#include "common/raft/health.h"
#include "common/raft/lag.h"
#include "common/raft/peer_clock.h"
#include "common/raft/pulse.h"

struct host;

struct peer {
    struct process_id id;
    UT_hash_handle hh;
    bool is_up;
    bool is_blocked;     /* the link took no more; waits for writable or up */
    uint32_t generation; /* of our link, counted here */
    struct list ready;   /* lanes with something to send */
    struct list starved; /* lanes that wait for their turn at the disk */
    uint32_t readers;    /* lanes that have it */
    /* Raft groups of this host that it led at the last count, plus those handed to it since. */
    uint32_t leaderships;
    /* newest connection of theirs that was heard */
    uint64_t heard_boot;
    uint32_t heard_generation;
    uint64_t heard_ms; /* its last frame */
    struct pulse pulse;
    struct peer_lag lag;
    struct peer_health health;
    struct peer_clock clock;
};

/* Made when first met; stays until the host ends. */
struct peer *peers_get(struct host *h, int32_t node_id);
void peers_free(struct host *h);
/* Whether a frame of this connection may still be taken. */
bool peer_hears(struct peer *p, uint64_t boot, uint32_t generation);
/* Its process is dead: the next one may count its boots anew, in another folder. */
void peer_forget(struct peer *p);
void peer_up(struct host *h, struct peer *p);
void peer_down(struct host *h, struct peer *p);
/* Writes each link once, as long as it takes something. */
void peers_flush(struct host *h);

#endif
