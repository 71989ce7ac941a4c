/* librdkafka ignores a leader whose epoch is below the highest that it has seen for that topic name
 * and partition, so a topic that is created again must continue above the old epochs. */
#include "broker/context/context.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"

static const struct cluster_partition *partition_of(struct flotilla *f, int32_t index)
{
    const struct cluster *known = flotilla_broker(f, 1)->cluster;
    const struct cluster_topic *t = cluster_topic_by_name(known, slice_of_text("t"));
    WANT(f, t != NULL && cluster_partition(t, index) != NULL);
    return cluster_partition(t, index);
}

static void restart(struct flotilla *f, int first_node, int count)
{
    for (int i = 0; i < count; i++) flotilla_kill(f, first_node + i, SIM_KILL);
    for (int i = 0; i < count; i++) flotilla_start(f, first_node + i);
    flotilla_settle(f, 20000);
    flotilla_run(f, 10000);
}

static void recreate(int16_t replication)
{
    struct flotilla *f = begin(1, 1, 3);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "t", 2, replication);
    for (int i = 0; i < 3; i++) restart(f, BROKER(1), 3);
    uint32_t old_epochs[] = { partition_of(f, 0)->leader_term, partition_of(f, 1)->leader_term };
    assert_true(old_epochs[0] >= 5 && old_epochs[1] >= 5);
    assert_int_equal(kafka_delete_topic(k, "t", 20000, NULL), 0);

    flotilla_run(f, 5000);
    restart(f, BROKER(1), 3); /* no process remembers the old terms */
    restart(f, CONTROLLER(1), 1);
    create(k, "t", 1, replication);
    assert_int_equal(kafka_grow_topic(k, "t", 2, 20000, NULL), 0);
    flotilla_run(f, 500); /* less than an election timeout: the preferred replica stands at once */
    for (int32_t i = 0; i < 2; i++) {
        assert_true(partition_of(f, i)->leader_term > old_epochs[i]);
        assert_int_equal(partition_of(f, i)->leader_broker, partition_of(f, i)->preferred_broker);
    }
    end(f, k);
}

TEST(replicated_partition_starts_above_the_epochs_of_its_namesake)
{
    recreate(3);
}

TEST(single_replica_starts_above_the_epochs_of_its_namesake)
{
    recreate(1);
}
