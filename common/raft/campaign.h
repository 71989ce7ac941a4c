/* Decides when a replica whose election timer has expired may campaign. campaign.c has the steps.
 *
 * Nothing here touches a term, a vote or a log, so it can only delay an election. The queue is owned
 * by struct host and used only on the event loop. */
#ifndef FLOTILLA_RAFT_CAMPAIGN_H
#define FLOTILLA_RAFT_CAMPAIGN_H

#include <raft.h>

#include "common/base/list.h"
#include "common/env/env.h"

struct host;
struct replica;

enum campaign_state {
    CAMPAIGN_NONE,
    CAMPAIGN_QUEUED,   /* in campaign_queue.waiting */
    CAMPAIGN_ADMITTED, /* in campaign_queue.running; it begins at its next timeout step */
    CAMPAIGN_RUNNING,  /* in campaign_queue.running */
};

/* Of one replica. */
struct campaign {
    enum campaign_state state;
    uint8_t attempts; /* since it last had a leader */
    bool is_urgent;   /* no other replica is expected to lead, so it waits for no grace */
    bool has_yielded; /* to another candidate, since it last had a leader */
    struct list node;
    uint64_t admitted_ms;
    uint64_t dead_leader; /* replica id; set until the replica has reacted to its death */
};

struct campaign_queue {
    struct list waiting, running; /* oldest first */
    size_t waiting_n, running_n;
    size_t running_max;
    struct env_timer timer; /* runs while replicas wait */
};

void campaign_queue_init(struct campaign_queue *q);
/* Removes all replicas without using the env, which may have ended. */
void campaign_queue_clear(struct campaign_queue *q);

/* When the replica may campaign, if it hears nothing until then. `timeout_ms` is the time at which
 * its election timer expires. The result moves with the lag of the processes. */
uint64_t campaign_at_ms(const struct replica *r, uint64_t timeout_ms);
/* Its timeout is due. False: libraft must not get it yet, and the replica is woken again. */
bool campaign_may_begin(struct replica *r);
/* Before libraft gets a message. */
void campaign_on_message(struct replica *r, const struct raft_message *m);
/* After a step in which the replica has responded to a request for its vote. */
void campaign_on_vote(struct replica *r, const struct raft_request_vote_result *vote);
/* The replica has just started, and need not wait for its election timer. */
void campaign_at_once(struct replica *r);
/* The replica has just started, with the empty log and the first term of a new group. */
void campaign_bootstrap(struct replica *r);
/* The process of its leader is proven dead. campaign_step_dead_leader reacts in the replica's turn. */
void campaign_leader_died(struct replica *r);
bool campaign_step_dead_leader(struct replica *r);
/* After each run: leaves the queue if the election is over. */
void campaign_poll(struct replica *r);
void campaign_end(struct replica *r);

#endif
