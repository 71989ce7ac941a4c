/* planning -- private to controller/plan: one comparison under way. What a rule finds goes into it as
 * an action that can be taken, or as a sentence about what is in the way; reconcile_plan keeps the
 * actions, reconcile_explain the sentences, the rules are the same. */
#ifndef FLOTILLA_CONTROLLER_PLAN_PLANNING_H
#define FLOTILLA_CONTROLLER_PLAN_PLANNING_H

#include "controller/plan/reconcile.h"

struct planning {
    const struct wanted *w;
    const struct seen *s;
    const struct attempts *a;
    uint64_t now_ms;
    /* actions: NULL when explaining */
    struct action *out;
    size_t out_max, n;
    uint16_t requests[LIMIT_BROKERS];   /* among them, by place in w->brokers */
    uint16_t hand_overs[LIMIT_BROKERS]; /* leaderships that plan_maintenance gives to each */
    /* sentences: NULL when planning */
    struct verdict *verdict;
    char waits_for[192]; /* the first planning_waits */
    /* brokers with what this comparison places on them, so that not all go to the same one */
    struct placement_broker places[LIMIT_BROKERS];
    size_t places_n; /* 0 = not looked at yet */
};

/* Takes the action if it is due, else says when it will be. */
void planning_take(struct planning *g, const struct action *action);
/* The same, not before then. */
void planning_take_at(struct planning *g, const struct action *action, uint64_t at_ms);
/* Names a later action of a partition that counts as settled until then. */
void planning_announce(struct planning *g, const struct action *action, uint64_t at_ms);
/* Nothing can be done about this now. */
__attribute__((format(printf, 2, 3))) void planning_blocked(struct planning *g, const char *format,
                                                            ...);
/* Normal progress that needs no action: the partition is working, not blocked. */
__attribute__((format(printf, 2, 3))) void planning_waits(struct planning *g, const char *format,
                                                          ...);
/* The last time this was done is not reported yet, but it was answered with success. */
bool planning_was_done(const struct planning *g, enum action_kind kind, uint64_t raft_group,
                       uint64_t replica_id, const struct seen_broker *since);
/* An action about a partition, not yet about one of its replicas. */
struct action planning_action(const struct wanted_partition *p, enum action_kind kind);

/* May a request be sent there? Says why not. */
bool planning_broker_takes(struct planning *g, int32_t broker);

/* ---- the rules ---- */

/* plan_replica.c: start, refound, record what was made. */
void plan_replica(struct planning *g, const struct wanted_partition *p,
                  const struct wanted_replica *r, const struct seen_leader *leader);
/* plan_partition.c: one partition of an active topic; of one that is being deleted (answers whether
 * a majority has closed). */
void plan_partition(struct planning *g, const struct wanted_partition *p);
bool plan_closing(struct planning *g, const struct wanted_partition *p);
void plan_tombstone(struct planning *g, const struct wanted_tombstone *t);
bool plan_has_leader(const struct planning *g, const struct wanted_partition *p);
/* Without this replica its raft group has a leader and a sound majority. */
bool plan_can_spare(const struct planning *g, const struct wanted_partition *p,
                    uint64_t replica_id);
/* plan_replace.c: what does not mend itself, after a while; and words about it. */
void plan_replace_replica(struct planning *g, const struct wanted_partition *p,
                          const struct wanted_replica *r, const char *why);
void plan_held_brokers(struct planning *g);
void plan_tell_held(struct planning *g, int32_t broker);
/* plan_sync.c: explains replicas that have not caught up, and returns leadership to the preferred
 * replica. */
void plan_catch_up(struct planning *g, const struct wanted_partition *p,
                   const struct seen_leader *leader);
void plan_rebalance(struct planning *g, const struct wanted_partition *p,
                    const struct seen_leader *leader);
/* plan_sync.c: explains that a slow broker is about to give up this leadership. */
void plan_slow_leader(struct planning *g, const struct wanted_partition *p,
                      const struct seen_leader *leader);
/* plan_sync.c: moves leadership away from a broker in maintenance. False if it has nothing to do. */
bool plan_maintenance(struct planning *g, const struct wanted_partition *p,
                      const struct seen_leader *leader);
/* plan_orphans.c: adopts or stops replicas that the tables lack. True if the tables are outdated, so
 * that no other rule may act on the partition. */
bool plan_orphans(struct planning *g, const struct wanted_partition *p);
/* plan_raise.c: the wish for -1 replicas can be fulfilled further. */
void plan_raise(struct planning *g, const struct wanted_partition *p);

#endif
