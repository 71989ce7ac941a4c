/* The replicas that a forced recovery has abandoned return, and are a majority of their old Raft group.
 * Clients that still know their brokers must get nothing from them. */
#include "tests/lib/c/test.h"

#include "proto/gen/produce.h"
#include "tests/sim/cluster/restore_story.h"
#include "tests/sim/cluster/standby_story.h"

enum { RETURN_MS = 8000, VERSION = 7 };

TEST_FIXTURE(NULL, restore_story_end)

/* Broker 1 has 10 records of "t". The dead brokers 2 and 3 have 40, and a group has read them. */
static void lose_the_majority(uint64_t seed)
{
    restore_story_begin(seed, 1, 3);
    require(HERE, "topic create t -p 1 --wait --config remote.storage.enable=false");
    EVENTUALLY(blocking_produce_values(HERE->client, "t", 0, 0, 10) == 0);
    mirror_offsets_commit(HERE, "g", "t", 0, 10);
    flotilla_run(HERE->f, 1000);
    flotilla_kill(HERE->f, BROKER(1), SIM_POWER_LOSS);
    EVENTUALLY(blocking_produce_values(HERE->client, "t", 0, 10, 30) == 0);
    mirror_offsets_commit(HERE, "g", "t", 0, 40);
    for (int n = 2; n <= 3; n++) flotilla_kill(HERE->f, BROKER(n), SIM_POWER_LOSS);
    flotilla_start(HERE->f, BROKER(1));
    flotilla_run(HERE->f, PATIENCE_MS);
}

static void recover(void)
{
    require(HERE, "partition recover t-0 --from 1 --force");
}

static bool acknowledges(int broker)
{
    struct record record = { .timestamp_ms = env_wall_ms(HERE->client->env) };
    struct buf *bytes = record_batch_new(NULL, &record, 1, RECORD_BATCH_PLAIN);
    struct piece batch = { bytes, buf_slice(bytes) };
    struct produce_partition p = { .records = records_of(&batch) };
    struct produce_topic topic = { .name = slice_of_text("t"), .partitions = { .at = &p, .n = 1 } };
    struct produce_request request = { .acks = -1,
                                       .topics = { .at = &topic, .n = 1 },
                                       .timeout_ms = 1000 };
    struct produce_response response;
    struct blocking_call call;
    produce_request_encode(blocking_call_begin(&call, HERE->client, broker, API_PRODUCE, VERSION),
                           VERSION, &request);
    bool has_response = blocking_call_run(&call, &arena);
    buf_unref(bytes);
    if (!has_response) return false;
    produce_response_decode(&call.body, VERSION, &arena, &response);
    return response.topics.at->partitions.at->error_code == 0;
}

static void expect_no_write(void)
{
    for (uint64_t end_ms = now_ms() + RETURN_MS; now_ms() < end_ms; flotilla_run(HERE->f, 10))
        for (int n = 2; n <= 3; n++)
            if (acknowledges(n)) fail_msg("broker %d has acknowledged a write", n);
}

static void start_lost_brokers(void)
{
    for (int n = 2; n <= 3; n++) flotilla_start(HERE->f, BROKER(n));
}

/* The other nodes may be in the middle of an attempt to connect, which delays the registration. */
static void recover_and_return(uint64_t seed)
{
    lose_the_majority(seed);
    recover();
    await_end(HERE, "t", 10);
    flotilla_run(HERE->f, seed % 8 * 500);
    start_lost_brokers();
}

static void write_after_the_return(void *arg, uint64_t seed)
{
    recover_and_return(seed);
    expect_no_write();
    restore_story_end(NULL);
}

TEST(abandoned_replicas_take_no_write_beside_a_controller)
{
    sim_for_seeds(1, 4, write_after_the_return, NULL);
}

static void fetch_offset_after_the_return(void *arg, uint64_t seed)
{
    recover_and_return(seed);
    assert_int_equal(mirror_offsets_read(HERE, "g", "t", 0), 10);
    restore_story_end(NULL);
}

TEST(returning_coordinator_limits_an_offset_to_the_recovered_end)
{
    sim_for_seeds(13, 3, fetch_offset_after_the_return, NULL);
}

TEST(abandoned_replicas_take_no_write_beside_the_new_leader_without_controllers)
{
    lose_the_majority(1);
    recover();
    await_end(HERE, "t", 10);
    flotilla_kill(HERE->f, CONTROLLER(1), SIM_KILL);
    start_lost_brokers();
    expect_no_write();
    assert_int_equal(mirror_offsets_read(HERE, "g", "t", 0), 10); /* They serve all else. */
}

TEST(abandoned_replicas_take_no_write_while_the_survivor_is_copied)
{
    lose_the_majority(1);
    sim_disk_fail_next(flotilla_disk(HERE->f, BROKER(1)), SIM_OP_WRITE, "*refound*", 1,
                       SIM_FAULT_HANG, 2 * RETURN_MS);
    recover();
    start_lost_brokers();
    expect_no_write();
    await_end(HERE, "t", 10);
}

TEST(isolated_majority_stops_writing_once_it_reaches_the_new_leader)
{
    lose_the_majority(1);
    start_lost_brokers();
    for (int n = 2; n <= 3; n++) {
        struct sim_process *lost = flotilla_process(HERE->f, BROKER(n));
        sim_cut(lost, flotilla_process(HERE->f, BROKER(1)), SIM_BOTH_WAYS);
        sim_cut(lost, flotilla_process(HERE->f, CONTROLLER(1)), SIM_BOTH_WAYS);
    }
    recover();
    flotilla_run(HERE->f, RETURN_MS);
    EVENTUALLY(acknowledges(2) || acknowledges(3)); /* Nothing can tell them. */
    flotilla_kill(HERE->f, CONTROLLER(1), SIM_KILL);
    sim_heal_all(flotilla_sim(HERE->f));
    flotilla_run(HERE->f, RETURN_MS);
    expect_no_write();
}
