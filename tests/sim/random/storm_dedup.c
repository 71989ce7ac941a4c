/* The workload of deduplication (dedup_workload.h) in a randomized run. Its verbs aim at the leader,
 * and at the tables of ids. */
#include "common/config/internal_topic.h"
#include "tests/sim/cluster/dedup_workload.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

/* A purge excuses repeated ids, so only every second run has them. */
static void begin(struct storm *s)
{
    bool purges = sim_random(flotilla_sim(s->f), 2) == 0;
    s->dedup =
        dedup_workload_new(s->f, (struct dedup_workload_opts){
                                     .pause_ms = 300, .purge_pause_ms = purges ? 15000 : 0 });
}

static bool stall_dedup_leader(struct storm *s, const int32_t *a)
{
    int leader = flotilla_partition_leader(s->f, DEDUP_QUEUE, 0);
    if (leader != 0) sim_process_stall(flotilla_process(s->f, BROKER(leader)), (uint64_t)a[0]);
    return leader != 0;
}

static bool lose_dedup_tables(struct storm *s, const int32_t *a)
{
    dedup_workload_lose_tables(s->dedup);
    return true;
}

static void judge(struct storm *s)
{
    struct dedup_tally tally = dedup_workload_judge(s->dedup);
    tally_corner(s->tally, "duplicates dropped", tally.duplicates);
    tally_corner(s->tally, "purged ids stored again", tally.stored_again);
}

static void clear_away(struct storm *s)
{
    storm_drop(s, DEDUP_QUEUE);
    storm_drop(s, CONSUMER_OFFSETS_TOPIC);
}

static void end(struct storm *s)
{
    dedup_workload_free(s->dedup);
}

static const struct verb verbs[] = {
    { "stall-dedup-leader", 3, { { ARGUMENT_MS, 500, 3000 } }, stall_dedup_leader, false },
    { "lose-dedup-tables", 1, { { 0 } }, lose_dedup_tables, false },
};

const struct storm_part dedup_part = {
    .verbs = { .part = "dedup", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .broker_sets = { "offsets.topic.num.partitions=2" },
    .begin = begin,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
