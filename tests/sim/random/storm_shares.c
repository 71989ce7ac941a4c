/* The share workload (share_workload.h) in a randomized run. Its clients choose their own faults, and
 * it adds frequent jumps of the brokers' clocks to every second run. */
#include "common/config/internal_topic.h"
#include "tests/sim/cluster/share_workload.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

enum { JUMPS = 6, JUMP_MAX_MS = 20000 };

static void jump_a_clock(void *arg)
{
    struct storm *s = arg;
    int node = BROKER(1 + (int)storm_dice(s, (uint64_t)flotilla_brokers(s->f)));
    int64_t by_ms = (int64_t)storm_dice(s, 2 * (uint64_t)JUMP_MAX_MS) - JUMP_MAX_MS;
    sim_process_wall_jump(flotilla_process(s->f, node), by_ms);
}

static void begin(struct storm *s)
{
    if (scenario_setting(s->scenario, SETTING_shares) == 0) return;
    uint64_t length_ms = (uint64_t)scenario_setting(s->scenario, SETTING_length_ms);
    s->shares = share_workload_new(s->f, length_ms);
    share_workload_ignore_node(s->shares, &s->revenant);
    for (int i = 0; i < JUMPS && s->scenario->world % 2 == 0; i++)
        sim_at(s->sim, storm_dice(s, length_ms), jump_a_clock, s);
}

static void judge(struct storm *s)
{
    if (s->shares == NULL) return;
    share_workload_judge(s->shares);
    struct share_tally tally = share_workload_tally(s->shares);
    tally_corner(s->tally, "share records accepted", tally.accepted);
    tally_corner(s->tally, "share records retried", tally.retried);
    tally_corner(s->tally, "dead letters", tally.dead_letters);
    tally_corner(s->tally, "share records replayed", tally.replayed);
    tally_corner(s->tally, "share groups reset", tally.resets);
    tally_corner(s->tally, "share records expired", tally.expired);
    tally_corner(s->tally, "share records compacted", tally.compacted);
}

static void clear_away(struct storm *s)
{
    if (s->shares == NULL) return;
    storm_drop(s, SHARE_JOBS_TOPIC);
    storm_drop(s, SHARE_STATES_TOPIC);
    storm_drop(s, SHARE_DEAD_TOPIC);
    storm_drop(s, CONSUMER_OFFSETS_TOPIC);
}

static void end(struct storm *s)
{
    if (s->shares != NULL) share_workload_free(s->shares);
}

const struct storm_part shares_part = {
    .verbs = { .part = "shares" },
    .begin = begin,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
