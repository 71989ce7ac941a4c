/* The workload of growing topics (growth_workload.h) in a randomized run. */
#include "common/config/internal_topic.h"
#include "tests/sim/cluster/growth_workload.h"
#include "tests/sim/random/storm.h"

static void begin(struct storm *s)
{
    s->growth = growth_workload_new(s->f);
}

static bool add_partition(struct storm *s, const int32_t *a)
{
    return growth_workload_add_partition(s->growth);
}

static bool add_topic(struct storm *s, const int32_t *a)
{
    return growth_workload_add_topic(s->growth);
}

static bool restart_consumer(struct storm *s, const int32_t *a)
{
    growth_workload_restart(s->growth, a[0], (uint64_t)a[1]);
    return true;
}

static void judge(struct storm *s)
{
    growth_workload_judge(s->growth);
}

static void clear_away(struct storm *s)
{
    for (int i = 0; i < GROWTH_TOPICS; i++) storm_drop(s, growth_topics[i]);
    storm_drop(s, CONSUMER_OFFSETS_TOPIC);
}

static void end(struct storm *s)
{
    growth_workload_free(s->growth);
}

static const struct verb verbs[] = {
    { "add-read-partition", 3, { { .kind = ARGUMENT_NONE } }, add_partition, true },
    { "add-matching-topic", 3, { { .kind = ARGUMENT_NONE } }, add_topic, true },
    { "restart-latest-consumer",
      3,
      { { ARGUMENT_NUMBER, 0, GROWTH_CONSUMERS - 1 }, { ARGUMENT_MS, 500, 9000 } },
      restart_consumer,
      false },
};

const struct storm_part growth_part = {
    .verbs = { .part = "growth", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .broker_sets = { "offsets.topic.num.partitions=2" },
    .begin = begin,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
