/* The share workload (share_workload.h) in a randomized run. Its clients choose their own faults, and
 * it adds frequent jumps of the brokers' clocks to every second run. */
#include <string.h>

#include "common/config/internal_topic.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/share_admin.h"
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
    uint64_t length_ms = (uint64_t)scenario_setting(s->scenario, SETTING_length_ms);
    s->shares = share_workload_new(s->f, length_ms);
    for (int i = 0; i < JUMPS && s->scenario->world % 2 == 0; i++)
        sim_at(s->sim, storm_dice(s, length_ms), jump_a_clock, s);
}

static void count_if_of_jobs(void *count, const struct record *r)
{
    char topic[64];
    if (strcmp(share_admin_header(r, "__dlq.errors.topic", topic), SHARE_JOBS_TOPIC) == 0)
        ++*(size_t *)count;
}

/* It skips the earlier dead letters, which may come from the bucket no faster than new ones arrive. */
static void expect_dead_letters(struct storm *s)
{
    uint64_t end_ms = sim_now_ms(s->sim) + STORM_CALM_MS;
    int64_t offset = -1;
    for (size_t count = 0; count == 0; flotilla_run(s->f, 500)) {
        offset = offset < 0 ? blocking_log_end(s->k, SHARE_DEAD_TOPIC, 0)
                            : share_admin_read_from(s->k, SHARE_DEAD_TOPIC, 0, offset,
                                                    count_if_of_jobs, &count);
        if (sim_now_ms(s->sim) > end_ms)
            storm_fail(s, "no dead letter arrives while a link is lost");
    }
}

static void judge(struct storm *s)
{
    if (storm_lose_link(s, SHARE_JOBS_TOPIC, SHARE_DEAD_TOPIC)) {
        expect_dead_letters(s);
        storm_restore_link(s);
    }
    share_workload_judge(s->shares);
    struct share_tally tally = share_workload_tally(s->shares);
    tally_corner(s->tally, "share records accepted", tally.accepted);
    tally_corner(s->tally, "share records retried", tally.retried);
    tally_corner(s->tally, "dead letters", tally.dead_letters);
    tally_corner(s->tally, "share groups reset", tally.resets);
    tally_corner(s->tally, "share records expired", tally.expired);
    tally_corner(s->tally, "share records compacted", tally.compacted);
    tally_corner(s->tally, "finished jobs discarded", tally.discarded);
}

static void clear_away(struct storm *s)
{
    storm_drop(s, SHARE_JOBS_TOPIC);
    storm_drop(s, SHARE_STATES_TOPIC);
    storm_drop(s, SHARE_DEAD_TOPIC);
    storm_drop(s, CONSUMER_OFFSETS_TOPIC);
}

static void end(struct storm *s)
{
    share_workload_free(s->shares);
}

const struct storm_part shares_part = {
    .verbs = { .part = "shares" },
    .broker_sets = { "log.cleaner.backoff.ms=300ms", "offsets.topic.num.partitions=2",
                     "group.min.session.timeout.ms=1s", "group.consumer.session.timeout.ms=4s" },
    .begin = begin,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
