/* Tells a slow process from a failed one.
 *
 * Each process measures its *lag*: how late its event loop gets to Raft work. While it lags, it
 * reports that in every frame, and sends a frame at every tick. Timeouts between two processes are
 * extended by a *grace* in proportion to the sum of their lags. Without lag there is no grace.
 *
 * A grace only postpones elections, step-downs, wake-ups and changes of the ISR. It never extends
 * the time for which a leader answers reads. Owned by struct host and used only on the event loop. */
#ifndef FLOTILLA_RAFT_LAG_H
#define FLOTILLA_RAFT_LAG_H

#include <stdbool.h>
#include <stdint.h>

struct frame;
struct host;
struct peer;
struct peer_frame;
struct replica;

/* Both values decay with every sample. */
struct lag {
    uint32_t peak_ms;
    uint32_t sustained_ms; /* a single late sample does not raise it; 0 if it is negligible */
};

struct peer_lag {
    struct lag sending;   /* how long messages wait here for the link to that peer */
    uint32_t reported_ms; /* in its last frame */
    bool report_is_due;
};

void lag_sample(struct lag *lag, uint64_t late_ms);

/* ---- measuring and reporting ---- */

/* `due_us` is the time at which this tick should have run. Returns how late Raft work is, in ms. */
uint64_t lag_on_tick(struct host *h, uint64_t due_us);
/* Ends a frame for that peer with a report, if there is lag. */
void lag_report(struct host *h, struct peer *p, struct frame *f);
void lag_receive(struct host *h, struct peer *p, const struct peer_frame *frame);

/* ---- graces; a peer without a link gets none ---- */

/* Added to a timeout that waits for any sign of life from the peer. */
uint64_t lag_process_grace_ms(const struct host *h, const struct peer *p);
/* When the whole process counts as silent, unless it is heard again. */
uint64_t lag_process_silent_at_ms(const struct host *h, const struct peer *p);
/* Added to a timeout that waits for one Raft group's message from the peer. That may take much
 * longer, because it queues behind those of all other groups. 0 if the whole process is silent. */
uint64_t lag_group_grace_ms(const struct host *h, const struct peer *p);
/* The largest group grace of the replica's other voters. */
uint64_t lag_voters_grace_ms(const struct replica *r);
/* A leader that may not have heard a majority lately, but has a grace for that. It can accept writes,
 * which need a commit anyway. */
bool replica_leads_within_grace(const struct replica *r);
/* The group grace for this process's lag alone. */
uint64_t lag_own_grace_ms(const struct host *h);
/* The process grace for this process's lag alone. */
uint64_t lag_own_process_grace_ms(const struct host *h);

#endif
