/* Subscriptions in randomized runs, while their leaders die, and through switches and restores. For
 * more seeds:
 *
 *     SIM_SEEDS=500 build/release/tests/sim_storm_feeds */
#include "broker/metadata/cluster_subscriptions.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/feed_workload.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/standby_story.h"
#include "tests/sim/random/storm.h"

static const struct flotilla_opts three_brokers = {
    .controllers = 1,
    .brokers = 3,
    .broker_sets = { "offsets.topic.num.partitions=1", "log.retention.check.interval.ms=500ms" },
};

static void one_storm(void *arg, uint64_t seed)
{
    struct scenario s;
    size_t n;
    const struct verbs *verbs = storm_verbs(&n);
    scenario_draw_with(&s, seed, verbs, n, SETTING_feeds, 1);
    storm_run(&s);
    scenario_free(&s);
}

TEST(subscriptions_keep_their_guarantees_under_all_faults)
{
    sim_for_seeds(1, 2, one_storm, NULL);
}

/* The subscription is behind until the queue's staging topic has a new leader. */
static void shift_with_backlog(struct feed_workload *w, struct flotilla *f)
{
    flotilla_settle(f, PATIENCE_MS);
    int leader = flotilla_partition_leader(f, feed_queue_names[FEED_QUEUES - 1], 0);
    if (leader == 0) return;
    flotilla_kill(f, BROKER(leader), SIM_POWER_LOSS);
    flotilla_run(f, 500);
    feed_workload_shift(w);
    flotilla_start(f, BROKER(leader));
}

static void kill_some_leaders(struct feed_workload *w, struct flotilla *f, int rounds)
{
    const char *const topics[] = { FEED_NEWS, feed_queue_names[0], FEED_EVENTS };
    for (int round = 0; round < rounds; round++) {
        flotilla_run(f, 1500 + sim_random(flotilla_sim(f), 1000));
        int leader = flotilla_partition_leader(f, topics[round % 3], 0);
        if (leader == 0) continue;
        flotilla_kill(f, BROKER(leader), SIM_POWER_LOSS);
        flotilla_start(f, BROKER(leader));
        if (round % 2 == 1) shift_with_backlog(w, f);
    }
    flotilla_settle(f, PATIENCE_MS);
}

static void kill_leaders(void *arg, uint64_t seed)
{
    struct flotilla *f = flotilla_new(seed, &three_brokers);
    flotilla_start_all(f);
    flotilla_settle(f, PATIENCE_MS);
    struct feed_workload *w = feed_workload_new(f, "");
    kill_some_leaders(w, f, 12);
    assert_true(feed_workload_judge(w) > 500);
    feed_workload_judge_deletion(w);
    feed_workload_free(w);
    flotilla_free(f);
}

TEST(every_message_arrives_once_after_its_leaders_have_died)
{
    sim_for_seeds(1, 2, kill_leaders, NULL);
}

static bool is_copied(const char *topic, int32_t partition)
{
    int64_t end = blocking_log_end(PRIMARY->client, topic, partition);
    return end >= 0 && blocking_log_end(STANDBY->client, topic, partition) == end;
}

static bool are_subscriptions_copied(void)
{
    const struct cluster *source = flotilla_broker(PRIMARY->f, 1)->cluster;
    for (size_t i = 0; i < FEED_QUEUES; i++) {
        const char *queue = feed_queue_names[i];
        if (!slice_equal(cluster_subscriptions_text(
                             cluster_topic_by_name(source, slice_of_text(queue))),
                         cluster_subscriptions_text(local_topic(queue))))
            return false;
    }
    return true;
}

/* The full queue has a backlog in both topics during each switch. */
static void switch_clusters(void *with_failover, uint64_t seed)
{
    mirror_story_begin(seed, &three_brokers, &three_brokers);
    struct feed_workload *w = feed_workload_new(PRIMARY->f, "");
    require(STANDBY, CREATE_STANDBY);
    kill_some_leaders(w, PRIMARY->f, 2);
    feed_workload_pause(w);
    if (with_failover != NULL) {
        /* A failover loses what is not copied. */
        EVENTUALLY(is_copied(FEED_EVENTS, 0) && is_copied(FEED_EVENTS, 1) &&
                   is_copied(FEED_NEWS, 0) && are_subscriptions_copied());
        clusters_cut(PRIMARY->f, STANDBY->f);
        require(STANDBY, "mirror failover m --yes");
        feed_workload_resume(w, STANDBY->f, FEED_MOVE_MAY_REPEAT);
    } else {
        require(STANDBY, PROMOTE);
        feed_workload_resume(w, STANDBY->f, FEED_MOVE_PLANNED);
        kill_some_leaders(w, STANDBY->f, 2);
        feed_workload_pause(w);
        require(STANDBY, RETURN);
        feed_workload_resume(w, PRIMARY->f, FEED_MOVE_PLANNED);
    }
    assert_true(feed_workload_judge(w) > 100);
    feed_workload_free(w);
    mirror_story_end(NULL);
}

TEST(every_message_arrives_once_across_a_planned_switch_and_the_return)
{
    sim_for_seeds(1, 1, switch_clusters, NULL);
    /* Here a backlog still drains while the promotion looks for producers. */
    sim_for_seeds(10, 1, switch_clusters, NULL);
}

TEST(a_failover_loses_no_message_that_was_copied)
{
    sim_for_seeds(1, 1, switch_clusters, &(bool){ true });
}

static void restore_from_the_bucket(void *arg, uint64_t seed)
{
    OTHER->f = NULL; /* an earlier test has freed it */
    restore_story_begin(seed, 1, 1);
    struct feed_workload *w = feed_workload_new(HERE->f, " --config remote.storage.enable=true");
    flotilla_run(HERE->f, 3000 + draw(3000));
    feed_workload_pause(w);
    flotilla_run(HERE->f, 2 * UPLOAD_MS + draw(TWO_ROUNDS_MS));
    lose_all_disks();
    restore(HERE, REQUEST(START));
    feed_workload_resume(w, HERE->f, FEED_MOVE_MAY_REPEAT);
    assert_true(feed_workload_judge(w) > 100);
    feed_workload_free(w);
    restore_story_end(NULL);
}

TEST(a_restore_loses_no_message_that_was_uploaded)
{
    sim_for_seeds(1, 1, restore_from_the_bucket, NULL);
}
