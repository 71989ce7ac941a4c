/* The workload of subscriptions (feed_workload.h) in a randomized run. */
#include "common/config/internal_topic.h"
#include "tests/sim/cluster/feed_workload.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

static void begin(struct storm *s)
{
    s->feeds = feed_workload_new(s->f, "");
}

static void judge(struct storm *s)
{
    tally_corner(s->tally, "messages of subscriptions", feed_workload_judge(s->feeds));
}

static void clear_away(struct storm *s)
{
    for (size_t i = 0; i < FEED_QUEUES; i++) storm_drop(s, feed_queue_names[i]);
    storm_drop(s, FEED_EVENTS);
    storm_drop(s, FEED_NEWS);
    storm_drop(s, CONSUMER_OFFSETS_TOPIC);
}

static void end(struct storm *s)
{
    feed_workload_free(s->feeds);
}

const struct storm_part feeds_part = {
    .verbs = { .part = "feeds" },
    .broker_sets = { "offsets.topic.num.partitions=2" },
    .begin = begin,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
