/* Serves LEADER_CALL_LAG at a partition's leader. It does not confirm the leadership, so a sleeping
 * Raft group stays asleep, and it downloads nothing from the bucket.
 *
 * Owned by struct lag and used only on the event loop. Its calls end when the replicas close. */
#ifndef FLOTILLA_BROKER_LAG_LAG_LEADER_H
#define FLOTILLA_BROKER_LAG_LAG_LEADER_H

#include "broker/coordinator/leader_channel.h"
#include "broker/lag/reader_notes.h"
#include "broker/partition/arrivals.h"

enum { LAG_READERS_PER_CALL = 1024 };

struct lag_leader {
    struct env *env;
    const struct catalog *catalog;
    const struct arrivals *arrivals;
    struct reader_notes notes;
    struct list searches; /* that wait for the disk; the first one is reading */
    size_t searches_n;
};

void lag_leader_init(struct lag_leader *l, struct env *env, const struct catalog *catalog,
                     const struct arrivals *arrivals, struct leader_channel *channel);
void lag_leader_close(struct lag_leader *l);

#endif
