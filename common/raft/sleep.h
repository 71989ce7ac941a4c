/* Idle Raft groups sleep: they exchange no heartbeats and have no timers. sleep.c has the protocol.
 *
 * This header is for the owner of a host. It is used only on the event loop. */
#ifndef FLOTILLA_RAFT_SLEEP_H
#define FLOTILLA_RAFT_SLEEP_H

#include <stdbool.h>
#include <stdint.h>

struct host;
struct replica;

/* Lets the leaders of this host put their groups to sleep. Followers need no permission. */
void host_allow_sleep(struct host *h);
bool replica_is_asleep(const struct replica *r);
/* For a change that the replica does not notice itself: host_each_active visits it, and it sleeps on. */
void replica_mark_active(struct replica *r);
/* Visits the replicas that are awake, and those that did anything since the last call or within
 * `recent_ms` before it. The cost does not grow with the number of other replicas. */
void host_each_active(struct host *h, uint64_t recent_ms,
                      void (*each)(void *arg, uint64_t raft_group, uint64_t replica_id), void *arg);

#endif
