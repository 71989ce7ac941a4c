/* The workload of delayed and half messages (staging_workload.h) in a randomized run. */
#include "common/config/internal_topic.h"
#include "tests/sim/cluster/staging_workload.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

static void begin(struct storm *s)
{
    s->staging = staging_workload_new(s->f);
}

/* Q10 holds without controllers, and without one link. */
static void judge(struct storm *s)
{
    bool has_lost_link = storm_lose_link(s, STAGING_TOPIC, STAGING_CHECKS_TOPIC);
    staging_workload_stop(s->staging);
    for (int i = 1; i <= flotilla_controllers(s->f); i++)
        if (flotilla_is_alive(s->f, CONTROLLER(i))) flotilla_kill(s->f, CONTROLLER(i), SIM_KILL);
    staging_workload_expect_drained(s->staging);
    flotilla_start_all(s->f);
    if (has_lost_link) storm_restore_link(s);
    flotilla_settle(s->f, STORM_CALM_MS);
    struct staging_tally tally = staging_workload_judge(s->staging);
    tally_corner(s->tally, "staged messages delivered", tally.delivered);
    tally_corner(s->tally, "staged messages canceled", tally.canceled);
    tally_corner(s->tally, "cancellations that came too late", tally.late_cancellations);
    tally_corner(s->tally, "late commits refused", tally.refused_commits);
    tally_corner(s->tally, "notices of late commits", tally.notices);
    tally_corner(s->tally, "half messages expired", tally.expired);
    tally_corner(s->tally, "staged transactions committed", tally.transactions_committed);
    tally_corner(s->tally, "staged messages aborted", tally.aborted);
    tally_corner(s->tally, "timer runs seen", tally.runs_seen);
}

static void clear_away(struct storm *s)
{
    storm_drop(s, STAGING_TARGET_TOPIC);
    storm_drop(s, STAGING_TOPIC);
    storm_drop(s, STAGING_CHECKS_TOPIC);
    storm_drop(s, TRANSACTION_STATE_TOPIC);
}

static void end(struct storm *s)
{
    staging_workload_free(s->staging);
}

const struct storm_part staging_part = {
    .verbs = { .part = "staging" },
    .broker_sets = { "transaction.state.log.num.partitions=2" },
    .begin = begin,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
