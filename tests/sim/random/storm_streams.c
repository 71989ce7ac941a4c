/* The streams workload (streams_workload.h) in a randomized run. */
#include "common/config/internal_topic.h"
#include "tests/sim/cluster/streams_workload.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

static void begin(struct storm *s)
{
    s->streams = streams_workload_new(s->f);
    streams_workload_start(s->streams, (uint64_t)scenario_setting(s->scenario, SETTING_length_ms));
}

static void judge(struct storm *s)
{
    streams_workload_judge(s->streams);
    streams_workload_stop(s->streams);
    struct streams_tally tally = streams_workload_tally(s->streams);
    tally_corner(s->tally, "streams tasks warmed up", tally.warmups);
    tally_corner(s->tally, "streams responses lost", tally.lost_responses);
    tally_corner(s->tally, "stale commits of streams tasks", tally.stale_commits);
}

static void clear_away(struct storm *s)
{
    storm_drop(s, STREAMS_SOURCE);
    storm_drop(s, STREAMS_REPARTITION);
    storm_drop(s, STREAMS_CHANGELOG);
    storm_drop(s, CONSUMER_OFFSETS_TOPIC);
}

static void end(struct storm *s)
{
    streams_workload_free(s->streams);
}

const struct storm_part streams_part = {
    .verbs = { .part = "streams" },
    .broker_sets = { "log.cleaner.backoff.ms=300ms", "offsets.topic.num.partitions=2" },
    .begin = begin,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
