/* The wall clocks of the other processes, so that no decision depends on one wrong clock.
 *
 * About twice a second a process adds its wall clock to a frame that it sends anyway. The receiver
 * advances that reading with its own monotonic clock. A leader hears a majority of its voters, even
 * while the group sleeps, so it knows their clocks without a controller.
 *
 * Owned by struct peer, and used only on the event loop. */
#ifndef FLOTILLA_RAFT_PEER_CLOCK_H
#define FLOTILLA_RAFT_PEER_CLOCK_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct frame;
struct host;
struct peer;
struct peer_frame;
struct replica;

/* Clocks that differ by no more count as equally right. */
enum { CLOCK_TOLERANCE_MS = 60000 };

struct peer_clock {
    int64_t wall_ms;   /* the peer's last reading; 0: none */
    uint64_t heard_ms; /* when that was received */
    uint64_t due_ms;   /* when the peer is told this process's clock again */
};

/* A majority of the clocks has reached `earliest_ms`, and a majority has not passed `latest_ms`. While
 * only a minority is wrong, the true time lies between them. */
struct agreed_time {
    bool is_known;       /* enough clocks were heard */
    int64_t earliest_ms; /* 0 unless is_known, so that nothing counts as old */
    int64_t latest_ms;
};

/* ---- for the owner of a host ---- */

/* Programs below feature level 8 reject the message. */
void host_allow_clocks(struct host *h, bool is_allowed);
/* By the voters' clocks, of which `wall_ms` is this process's. A follower may hear only its leader, so
 * two clocks are enough for it. */
struct agreed_time replica_agreed_time(const struct replica *r, int64_t wall_ms);
/* The same for n readings, which it sorts. `quorum` is more than half of n, and at most n. */
struct agreed_time agreed_time_of(int64_t *clocks_ms, size_t n, size_t quorum);

/* ---- for the host ---- */

/* Adds this process's clock to a frame that is not empty, if that is due. */
void peer_clock_fill(struct host *h, struct peer *p, struct frame *f);
void peer_clock_receive(struct host *h, struct peer *p, const struct peer_frame *frame);

#endif
