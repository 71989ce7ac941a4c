/* The redrive workload (redrive_workload.h) in a randomized run. */
#include "common/config/internal_topic.h"
#include "common/config/sqs_queue.h"
#include "tests/sim/cluster/redrive_workload.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

static void begin(struct storm *s)
{
    s->redrives = redrive_workload_new(s->f);
}

static void judge(struct storm *s)
{
    tally_corner(s->tally, "dead letters redriven", redrive_workload_judge(s->redrives));
}

static void clear_away(struct storm *s)
{
    storm_drop(s, REDRIVE_JOBS SQS_STAGING_SUFFIX);
    storm_drop(s, REDRIVE_JOBS);
    storm_drop(s, REDRIVE_DEAD SQS_STAGING_SUFFIX);
    storm_drop(s, REDRIVE_DEAD);
    storm_drop(s, CONSUMER_OFFSETS_TOPIC);
}

static void end(struct storm *s)
{
    redrive_workload_free(s->redrives);
}

const struct storm_part redrives_part = {
    .verbs = { .part = "redrives" },
    .broker_sets = { "offsets.topic.num.partitions=2" },
    .begin = begin,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
