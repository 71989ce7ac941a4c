/* Limits the rate of snapshot transfers to replicas that do not vote yet. Voters are never limited,
 * because a commit may be waiting for them.
 *
 * The receiver pulls a snapshot chunk by chunk, so both limits are enforced by making it pause: for
 * its own limit, and for the time that the sender names in its response. All transfers of a host share
 * one budget per side. Part of struct host, and used only on the event loop. */
#ifndef FLOTILLA_RAFT_THROTTLE_H
#define FLOTILLA_RAFT_THROTTLE_H

#include <stddef.h>
#include <stdint.h>

struct host;
struct read_entries_response;
struct replica;

enum throttle_side { THROTTLE_SEND, THROTTLE_RECEIVE, THROTTLE_SIDES };

/* A longer pause would let the sender's log pin expire, and the transfer would never finish. */
enum { THROTTLE_PAUSE_MAX_MS = 20000 };

/* The limit in bytes per second for the transfers of a Raft group; 0 means no limit. */
typedef uint64_t throttle_rate_fn(void *arg, uint64_t raft_group, enum throttle_side side);

struct throttle {
    throttle_rate_fn *rate; /* NULL: nothing is limited */
    void *arg;
    uint64_t resets;
    uint64_t
        paid_until_us[THROTTLE_SIDES]; /* when the bytes so far will have been within the limit */
};

void host_set_throttle(struct host *h, throttle_rate_fn *rate, void *arg);
/* The limits may have changed: ends the pauses that were computed from the old ones. */
void host_reset_throttle(struct host *h);

/* `receiver` is the id of the replica that receives the snapshot; `r` is the replica on this host. */

/* `bytes_max`, or less if one chunk of that size would be a long burst. */
size_t throttle_chunk_bytes(const struct replica *r, enum throttle_side side, uint64_t receiver,
                            size_t bytes_max);
/* Accounts for a chunk, and returns how long the receiver must wait before it requests the next. */
uint32_t throttle_charge(struct replica *r, enum throttle_side side, uint64_t receiver,
                         const struct read_entries_response *chunk);
size_t throttle_bytes_of(const struct read_entries_response *chunk);

#endif
