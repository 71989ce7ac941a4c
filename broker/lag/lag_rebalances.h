/* Finds the rebalances of a group that wait for one member, or that a member keeps causing.
 * It is part of lag_verdict, and has no effects. */
#ifndef FLOTILLA_BROKER_LAG_LAG_REBALANCES_H
#define FLOTILLA_BROKER_LAG_LAG_REBALANCES_H

#include "broker/group/core/rebalance_causes.h"

struct lag_group;

/* One observation. */
struct lag_rebalances {
    const struct lag_member *awaited;      /* by a rebalance; may be NULL */
    const char *awaited_action;            /* "rejoin" */
    uint64_t wait_id;                      /* differs for another member or rebalance */
    const struct rebalance_causes *causes; /* NULL if no member is remembered */
    uint32_t runs;                         /* how often the group has become empty */
    int64_t coordinated_ms;                /* when this broker became the coordinator */
};

struct lag_rebalance_history {
    /* Rebalances start again at a new coordinator, so it lists their findings until it can tell. */
    struct lag_carry {
        bool is_inherited;
        int64_t left_ms;
    } stall, repeating;
    uint64_t wait_id;
    int64_t waited_ms;
    int64_t leader_moved_ms;               /* of one of the group's partitions */
    uint32_t rebalances, repeats, crashes; /* as in struct rebalance_causes */
    uint32_t runs;
    struct lag_repeats {
        bool spans_runs;
        uint32_t rebalances, repeats, crashes;
        int64_t first_ms, last_ms;
    } recent;
};

/* After the group's lag has been measured. */
void lag_rebalances_judge(struct lag_group *g, int64_t step_ms);
/* Whether the group needs further observations even if the coordinator no longer has it. */
bool lag_rebalances_are_pending(const struct lag_group *g);

#endif
