/* What the owner of a host needs to know after a stall, which is a time of over half an election
 * timeout in which the event loop did not run. Used only on the event loop. */
#ifndef FLOTILLA_RAFT_STALL_H
#define FLOTILLA_RAFT_STALL_H

#include <stdbool.h>
#include <stdint.h>

struct host;

/* Both are 0 if there has been none. */
struct stall {
    uint64_t began_ms, ended_ms;
};

/* Includes a stall that lasted until `now_ms`, and that no timer has noticed yet. */
struct stall stall_latest(const struct host *h, uint64_t now_ms);
/* Some leader has not heard a majority since the latest stall, but may do so in a moment. */
bool stall_awaits_followers(const struct host *h, uint64_t now_ms);
/* Some leader is its group's only voter, so no peer can tell it what happened during a stall. */
bool stall_has_sole_voter(const struct host *h);

#endif
