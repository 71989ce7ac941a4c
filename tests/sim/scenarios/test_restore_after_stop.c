/* A restore that follows the stop of the bucket's owner within seconds. */
#include "tests/lib/c/test.h"

#include "common/remote/owner_heartbeat.h"
#include "tests/sim/cluster/restore_story.h"

TEST_FIXTURE(NULL, restore_story_end)

static size_t heartbeat_reads, heartbeat_writes;

static bool is_heartbeat(const struct sim_bucket_request *r, enum bucket_verb verb)
{
    return r->verb == verb && strcmp(r->key, OWNER_HEARTBEAT_KEY) == 0;
}

static enum sim_bucket_fault count_writes_of(void *process, const struct sim_bucket_request *r)
{
    heartbeat_writes += r->process == process && is_heartbeat(r, BUCKET_PUT);
    return SIM_BUCKET_NO_FAULT;
}

TEST(a_stopping_broker_writes_no_heartbeat)
{
    restore_story_begin(1, 1, 3);
    create_tiered("events", "delete");
    upload_objects("events", 1);
    int leader = flotilla_partition_leader(HERE->f, "events", 0);
    intercept(count_writes_of, flotilla_process(HERE->f, BROKER(leader)));
    /* No other broker takes the leadership, so the stop lasts for seconds. */
    for (int n = 1; n <= 3; n++)
        if (n != leader) flotilla_kill(HERE->f, BROKER(n), SIM_POWER_LOSS);
    flotilla_stop(HERE->f, BROKER(leader));
    assert_int_equal(heartbeat_writes, 0);
}

/* The restore reads the heartbeat twice a second. */
static enum sim_bucket_fault apply_after_three_seconds(void *late,
                                                       const struct sim_bucket_request *r)
{
    if (is_heartbeat(r, BUCKET_GET) && ++heartbeat_reads == 7)
        sim_bucket_store(bucket, OWNER_HEARTBEAT_KEY, buf_slice(late));
    return SIM_BUCKET_NO_FAULT;
}

TEST(a_heartbeat_that_the_store_applies_late_does_not_stop_a_restore)
{
    restore_story_begin(1, 1, 1);
    create_tiered("events", "delete");
    upload_objects("events", 1);
    struct buf *late = buf_ref(sim_bucket_find(bucket, OWNER_HEARTBEAT_KEY));
    flotilla_run(HERE->f, UPLOAD_MS);
    lose_all_disks();
    intercept(apply_after_three_seconds, late);
    struct restore_cluster_response first = restore_admin_send(HERE, REQUEST(START), &arena);
    assert_true(first.error_code == 0 && (first.preview == NULL || first.preview->obstacle.n == 0));
    restore_admin_await(HERE);
    assert_true(heartbeat_reads > 7);
    assert_string_equal(readable(HERE, "events"), "[0,10)");
    buf_unref(late);
}
