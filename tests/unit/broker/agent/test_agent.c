#include <string.h>

#include "proto/gen/announce_leaders.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/agent/agent_fixture.h"

static int setup(void **state)
{
    *state = world_new(1);
    return 0;
}

static int setup_two(void **state)
{
    *state = world_new(2);
    return 0;
}

static int setup_none(void **state)
{
    *state = world_new(0);
    return 0;
}

static int teardown(void **state)
{
    world_free(*state);
    return 0;
}

static size_t lines(const struct one_broker *b, const char *needle)
{
    return sim_process_trace_count(b->process, needle);
}

static const struct broker_heartbeat_replica *reported(const struct one_broker *b,
                                                       uint64_t replica_id)
{
    for (uint32_t i = 0; i < b->last.replicas.n; i++)
        if (b->last.replicas.at[i].replica_id == replica_id) return &b->last.replicas.at[i];
    return NULL;
}

static bool is_served(const struct one_broker *b)
{
    struct partition_facts f;
    struct partition *p = catalog_find(b->b->catalog, images_uuid(1), 0, CATALOG_ANY_RAFT_GROUP);
    if (p == NULL) return false;
    partition_facts(p, &f);
    return f.is_serving;
}

/* ---- the session ---- */

TEST(a_new_broker_registers_and_keeps_the_clusters_id)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    assert_int_equal(b->registrations, 1);
    assert_true(agent_is_registered(b->b->agent));
    assert_true(uuid_is_zero(b->claimed_cluster)); /* it knew none */
    assert_true(uuid_equal(b->b->node.identity.cluster_id, x->cluster));
    assert_true(b->heartbeats >= 3);
    assert_int_equal(b->full_heartbeats, 1);
    broker_restart(b, SIM_POWER_LOSS);
    assert_true(uuid_equal(b->claimed_cluster, x->cluster));
    assert_int_equal(b->heard_folder_boot, 2);
}

TEST(heartbeats_come_at_the_interval_that_was_told)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    int before = b->heartbeats;
    sim_run_for(x->sim, 20 * HEARTBEAT_MS);
    assert_in_range(b->heartbeats - before, 17, 21);
}

TEST(metadata_is_followed_and_known_after_a_restart_without_controllers)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    char reason[256] = "";
    assert_false(agent_is_ready(b->b->agent, reason));
    assert_non_null(strstr(reason, "metadata"));
    struct cluster_image image = image_with_topic(x, 10);
    image_set(x, &image);
    assert_true(agent_is_ready(b->b->agent, reason));
    assert_int_equal(cluster_version(b->b->cluster), 10);
    assert_true(start_replica(x, 1, 7).is_success);
    sim_run_for(x->sim, 5000);
    assert_true(is_served(b));

    controller_down(x);
    broker_restart(b, SIM_POWER_LOSS);
    assert_int_equal(cluster_version(b->b->cluster), 10);
    assert_true(agent_is_ready(b->b->agent, reason));
    assert_false(agent_is_registered(b->b->agent));
    assert_true(is_served(b));
    controller_up(x);
    sim_run_for(x->sim, 5000);
    assert_true(agent_is_registered(b->b->agent));
}

TEST(a_broker_waits_for_a_controller_and_says_so_once)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    controller_down(x);
    sim_run_for(x->sim, 60000);
    assert_int_equal(lines(b, "waiting for a controller"), 1);
    assert_non_null(sim_process_trace_find(b->process, "controller:9190"));
    controller_up(x);
    sim_run_for(x->sim, 5000);
    assert_true(b->registrations >= 1);
    int heartbeats = b->heartbeats;
    sim_run_for(x->sim, 2000);
    assert_true(b->heartbeats > heartbeats);
    controller_down(x);
    sim_run_for(x->sim, 60000);
    assert_int_equal(lines(b, "waiting for a controller"), 2);
    controller_up(x);
}

/* What a full report leaves out counts as lost. */
TEST(nothing_is_reported_before_all_folders_were_looked_at)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    assert_true(start_replica(x, 1, 7).is_success);
    broker_kill(b, SIM_KILL);
    sim_disk_fail_next(b->disk, SIM_OP_LIST, "*partitions*", 1, SIM_FAULT_HANG, 4000);
    int heartbeats = b->heartbeats, registrations = b->registrations;
    b->last.replicas.n = 0;
    broker_restart(b, SIM_KILL);
    assert_int_equal(b->registrations, registrations + 1);
    assert_int_equal(b->heartbeats, heartbeats);
    sim_run_for(x->sim, 3000);
    assert_non_null(reported(b, 7));
}

TEST(a_session_that_ended_is_begun_anew_with_a_full_report)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    assert_true(start_replica(x, 1, 7).is_success);
    sim_run_for(x->sim, 2000);
    int full = b->full_heartbeats;
    b->last.replicas.n = 0;
    x->refuse_heartbeat = STATUS_NOT_FOUND;
    sim_run_for(x->sim, 3000);
    assert_int_equal(b->registrations, 2);
    assert_int_equal(b->full_heartbeats, full + 1);
    assert_non_null(reported(b, 7));
}

TEST(another_clusters_controllers_are_refused_and_that_is_said)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    controller_down(x);
    x->cluster = images_uuid(0xc2);
    controller_up(x);
    broker_restart(b, SIM_KILL);
    sim_run_for(x->sim, 5000);
    assert_false(agent_is_registered(b->b->agent));
    assert_true(uuid_equal(b->b->node.identity.cluster_id, images_uuid(0xc1)));
    assert_true(lines(b, "cluster") > 0);
    controller_down(x);
    x->cluster = images_uuid(0xc1);
    controller_up(x);
}

TEST_WITH(a_refused_registration_is_said_once_and_tried_again, setup_none, teardown)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    x->refuse_registration = STATUS_CONFLICT;
    broker_start(b);
    sim_run_for(x->sim, 10000);
    assert_int_equal(lines(b, "registration refused reason=\"because the test says so"), 1);
    assert_true(b->registrations >= 3);
    assert_int_equal(b->heartbeats, 0);
    x->refuse_registration = STATUS_OK;
    sim_run_for(x->sim, 5000);
    assert_true(agent_is_registered(b->b->agent));
}

/* Else who upgrades one broker after the other goes on with the next. */
TEST(a_broker_that_the_controllers_refuse_is_not_ready)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    char reason[256];
    struct cluster_image image = image_with_topic(x, 10);
    image_set(x, &image);
    assert_true(agent_is_ready(b->b->agent, reason));

    x->refuse_registration = STATUS_DENIED;
    broker_restart(b, SIM_KILL);
    sim_run_for(x->sim, 3000);
    assert_false(agent_is_ready(b->b->agent, reason));
    assert_non_null(strstr(reason, "registration refused: because the test says so"));
    x->refuse_registration = STATUS_OK;
    sim_run_for(x->sim, 3000);
    assert_true(agent_is_ready(b->b->agent, reason));

    x->controller.refuses = "it was removed";
    broker_restart(b, SIM_KILL);
    sim_run_for(x->sim, 3000);
    assert_false(agent_is_ready(b->b->agent, reason));
    assert_non_null(strstr(reason, "it was removed"));
    x->controller.refuses = NULL;
    sim_run_for(x->sim, 3000);
    assert_true(agent_is_ready(b->b->agent, reason));
}

TEST_WITH(a_held_broker_says_so_until_its_folder_is_accepted, setup_none, teardown)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    char reason[256];
    x->is_held = true;
    broker_start(b);
    sim_run_for(x->sim, 3000);
    assert_int_equal(lines(b, "flotilla broker replace 1"), 1);
    assert_true(b->heartbeats > 0);
    struct cluster_image image = images_full(&x->arena, 10);
    image.brokers.at[0].state = CLUSTER_IMAGE_BROKER_STATE_HELD;
    image_set(x, &image);
    assert_false(agent_is_ready(b->b->agent, reason));
    assert_non_null(strstr(reason, "awaiting replacement"));

    controller_down(x);
    broker_restart(b, SIM_POWER_LOSS);
    assert_false(agent_is_ready(b->b->agent, reason)); /* not for a moment */
    assert_non_null(strstr(reason, "awaiting replacement"));
    controller_up(x);
    sim_run_for(x->sim, 5000);
    assert_false(agent_is_ready(b->b->agent, reason));

    image = images_full(&x->arena, 11);
    image_set(x, &image);
    assert_int_equal(lines(b, "broker was replaced"), 1);
    assert_true(agent_is_ready(b->b->agent, reason));
}

TEST(a_removed_broker_is_not_ready_even_after_a_restart_without_controllers)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    char reason[256];
    struct cluster_image image = images_full(&x->arena, 10);
    image.brokers.at[0].state = CLUSTER_IMAGE_BROKER_STATE_REMOVED;
    image_set(x, &image);
    assert_false(agent_is_ready(b->b->agent, reason));
    assert_non_null(strstr(reason, "broker 1 was removed"));
    controller_down(x);
    broker_restart(b, SIM_POWER_LOSS);
    assert_false(agent_is_ready(b->b->agent, reason));
    assert_non_null(strstr(reason, "broker 1 was removed"));
}

TEST(a_broker_is_not_ready_until_the_logs_on_its_disk_are_open)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    char reason[256];
    struct cluster_image image = image_with_topic(x, 10);
    image_set(x, &image);
    assert_true(start_replica(x, 1, 7).is_success);
    controller_down(x);
    broker_kill(b, SIM_KILL);
    sim_disk_fail_next(b->disk, SIM_OP_LIST, "*-0-7", 1, SIM_FAULT_HANG, 4000);
    broker_restart(b, SIM_KILL);
    assert_false(agent_is_ready(b->b->agent, reason));
    assert_string_equal(reason, "loading replicas from disk: 1 remaining");
    sim_run_for(x->sim, 3000);
    assert_true(agent_is_ready(b->b->agent, reason));
    assert_true(is_served(b));
}

TEST(a_clean_stop_says_farewell)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    broker_end(b);
    assert_int_equal(b->farewells, 1);
}

TEST(a_stop_without_controllers_takes_no_time)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    controller_down(x);
    uint64_t before = sim_now_ms(x->sim);
    broker_end(b);
    assert_true(sim_now_ms(x->sim) - before < 5000);
    assert_int_equal(b->farewells, 0);
}

TEST(an_image_that_contradicts_itself_is_said_and_asked_for_anew)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    struct cluster_image bad = image_with_topic(x, 10), good = image_with_topic(x, 11);
    bad.topics.at[0].partitions.at[0].raft_group = 0;
    image_set(x, &bad);
    assert_int_equal(cluster_version(b->b->cluster), 0);
    assert_true(lines(b, "rejected invalid metadata") > 0);
    x->image = good;
    sim_run_for(x->sim, 10000);
    assert_int_equal(cluster_version(b->b->cluster), 11);
}

/* ---- Start ---- */

TEST(a_started_raft_group_is_said_durable_running_and_reported)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    struct answer a = start_replica(x, 1, 7);
    assert_true(a.is_success);
    assert_string_equal(a.text, "Raft group 1001 started successfully");
    assert_int_equal(lines(b, "Handling inter-broker request from controller:9190"), 1);
    assert_int_equal(lines(b, "Received StartPartitionRaftGroup request: GroupID=1001, Topic=t, "
                              "Partition=0, Join=false"),
                     1);
    assert_int_equal(lines(b,
                           "Successfully started Raft group 1001 for partition t-0 (join=false)"),
                     1);
    sim_run_for(x->sim, 100); /* not at the interval: at once */
    assert_non_null(reported(b, 7));
    sim_run_for(x->sim, 3000);
    const struct broker_heartbeat_replica *r = reported(b, 7);
    assert_int_equal(r->state, BROKER_HEARTBEAT_REPLICA_STATE_RUNNING);
    assert_true(r->is_serving);
    assert_int_equal(r->leader_broker_id, 1);
    assert_int_equal(r->members.n, 1);
    assert_true(is_served(b));
    broker_restart(b, SIM_POWER_LOSS);
    assert_non_null(catalog_replica(b->b->catalog, 1001, 7));
}

TEST(a_repeated_start_succeeds_and_another_founding_does_not)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    assert_true(start_replica(x, 1, 7).is_success);
    struct answer a = start_replica(x, 1, 7);
    assert_true(a.is_success);
    assert_string_equal(a.text, "Raft group 1001 already running with the same members");
    assert_int_equal(lines(b, "Successfully started"), 1);

    struct start_partition_raft_group_request q = start_request(x, 1, 7);
    node_member_array_init(&q.members, &x->arena, 2);
    q.members.at[0] = (struct node_member){ .broker_id = 1, .replica_id = 7, .role = 1 };
    q.members.at[1] = (struct node_member){ .broker_id = 2, .replica_id = 9, .role = 1 };
    a = send_start(x, 1, &q);
    assert_false(a.is_success);
    assert_string_equal(a.text, "Raft group already running");
    assert_int_equal(a.error_code, STATUS_EXISTS);
    a = start_replica(x, 1, 8); /* founded once more, under another id */
    assert_string_equal(a.text, "Raft group already running");
}

TEST(a_replica_that_joins_may_stand_beside_the_one_it_replaces)
{
    struct world *x = *state;
    assert_true(start_replica(x, 1, 7).is_success);
    struct start_partition_raft_group_request q = start_request(x, 1, 8);
    q.is_join = true;
    assert_true(send_start(x, 1, &q).is_success);
    assert_int_equal(catalog_count(x->brokers[0].b->catalog), 2);
}

TEST(what_makes_no_sense_is_refused_by_name)
{
    struct world *x = *state;
    struct start_partition_raft_group_request q = start_request(x, 1, 7);
    q.raft_group = 0;
    struct answer a = send_start(x, 1, &q);
    assert_false(a.is_success);
    assert_string_equal(a.text, "invalid raft group ID");
    q = start_request(x, 1, 7);
    q.raft_group = 1; /* the controllers' own */
    assert_string_equal(send_start(x, 1, &q).text, "invalid raft group ID");
    q = start_request(x, 2, 7); /* members without this broker */
    assert_int_equal(send_start(x, 1, &q).error_code, STATUS_INVALID);
    q = start_request(x, 1, 7);
    q.members.n = 0;
    assert_int_equal(send_start(x, 1, &q).error_code, STATUS_INVALID);
    q = start_request(x, 1, 7);
    q.folder_id.bytes[0] ^= 1; /* of the folder that was here before */
    assert_int_equal(send_start(x, 1, &q).error_code, STATUS_CONFLICT);
    q = start_request(x, 1, 7);
    q.topic_name = slice_of_text("../x");
    assert_int_equal(send_start(x, 1, &q).error_code, STATUS_INVALID);
    q = start_request(x, 1, 7);
    q.members.at[0].role = GROUP_ROLE_STANDBY; /* founding members vote */
    assert_int_equal(send_start(x, 1, &q).error_code, STATUS_INVALID);
    q = start_request(x, 1, 8);
    q.refound_from_replica_id = 8;
    assert_int_equal(send_start(x, 1, &q).error_code, STATUS_INVALID);
    q.refound_from_replica_id = 7; /* which is not here */
    q.fence = fence_next(x);
    assert_int_equal(send_start(x, 1, &q).error_code, STATUS_NOT_FOUND);
    struct stop_partition_raft_group_request s = stop_request(x, 7, false);
    s.raft_group = 0;
    assert_string_equal(send_stop(x, 1, &s).text, "invalid raft group ID");
    assert_int_equal(catalog_count(x->brokers[0].b->catalog), 0);
}

/* Answers of a connection come in order: one that takes long must not cost the link its life. */
TEST(a_start_that_takes_long_is_answered_in_time_and_done_all_the_same)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    struct link *k = mesh_link(x->mesh, (struct process_id){ 1, PROCESS_BROKER });
    uint64_t generation = link_generation(k);
    sim_disk_fail_next(b->disk, SIM_OP_CREATE, "*partitions/*", 1, SIM_FAULT_HANG, 6000);
    struct answer a = start_replica(x, 1, 7);
    assert_false(a.is_success);
    assert_int_equal(a.error_code, STATUS_TIMED_OUT);
    sim_run_for(x->sim, 8000);
    assert_int_equal(link_generation(k), generation);
    assert_int_equal(lines(b, "Successfully started Raft group 1001"), 1);
    a = start_replica(x, 1, 7);
    assert_true(a.is_success);
    assert_string_equal(a.text, "Raft group 1001 already running with the same members");
}

/* ---- the fence ---- */

TEST(a_stale_command_is_refused_also_after_a_restart)
{
    struct world *x = *state;
    struct start_partition_raft_group_request stale = start_request(x, 1, 7);
    assert_true(start_replica(x, 1, 7).is_success);
    struct answer a = send_start(x, 1, &stale);
    assert_false(a.is_success);
    assert_int_equal(a.error_code, STATUS_FENCED);
    broker_restart(&x->brokers[0], SIM_POWER_LOSS);
    assert_int_equal(send_start(x, 1, &stale).error_code, STATUS_FENCED);
    stale.fence.term = 2;
    stale.fence.applied_index = 1000000;
    assert_int_equal(send_start(x, 1, &stale).error_code, STATUS_FENCED);
    struct stop_partition_raft_group_request s = stop_request(x, 7, false);
    s.fence.applied_index = 1;
    assert_int_equal(send_stop(x, 1, &s).error_code, STATUS_FENCED);
    struct change_replica_request c = change_request(x, CHANGE_REPLICA_KIND_CLOSE, -1, 0);
    c.fence.applied_index = 1;
    assert_int_equal(send_change(x, 1, &c).error_code, STATUS_FENCED);
}

/* It stood still, and wakes up without having heard that another leads; nobody else has commanded yet. */
TEST(a_deposed_controller_commands_nobody_who_registered_with_the_next)
{
    struct world *x = *state;
    struct start_partition_raft_group_request stale = start_request(x, 1, 7);
    stale.fence.term = 2;
    assert_int_equal(send_start(x, 1, &stale).error_code, STATUS_FENCED);
    assert_true(start_replica(x, 1, 8).is_success);
}

TEST(another_clusters_command_is_refused)
{
    struct world *x = *state;
    struct start_partition_raft_group_request q = start_request(x, 1, 7);
    q.fence.cluster_id = images_uuid(0xc2);
    assert_int_equal(send_start(x, 1, &q).error_code, STATUS_CONFLICT);
}

TEST(without_room_for_the_fence_a_command_is_not_obeyed)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    sim_disk_fail_always(b->disk, SIM_OP_WRITE | SIM_OP_CREATE, "*/fence*", SIM_FAULT_FULL, 0);
    assert_int_equal(start_replica(x, 1, 7).error_code, STATUS_DISK_FULL);
    assert_int_equal(catalog_count(b->b->catalog), 0);
    sim_disk_heal(b->disk);
    assert_true(start_replica(x, 1, 7).is_success);
}

/* ---- Stop and erase ---- */

TEST(a_stop_keeps_the_folder_and_says_so_when_nothing_runs)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    assert_true(start_replica(x, 1, 7).is_success);
    struct answer a = stop_replica(x, 1, 7, false);
    assert_true(a.is_success);
    assert_string_equal(a.text, "Raft group 1001 stopped successfully");
    assert_int_equal(lines(b, "Received StopPartitionRaftGroup request: GroupID=1001, Topic=t, "
                              "Partition=0"),
                     1);
    assert_int_equal(lines(b, "Successfully stopped Raft group 1001 for partition t-0"), 1);
    sim_run_for(x->sim, 200);
    assert_int_equal(reported(b, 7)->state, BROKER_HEARTBEAT_REPLICA_STATE_STOPPED);

    a = stop_replica(x, 1, 7, false);
    assert_false(a.is_success);
    assert_string_equal(a.text, "raft group 1001 is not running");
    struct start_partition_raft_group_request q = start_request(x, 1, 7);
    q.is_join = true;
    assert_true(send_start(x, 1, &q).is_success);
}

TEST(an_erased_replica_is_reported_and_never_comes_back)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    assert_true(start_replica(x, 1, 7).is_success);
    assert_true(stop_replica(x, 1, 7, false).is_success);
    assert_true(stop_replica(x, 1, 7, true).is_success);
    assert_int_equal(lines(b, "Received StopPartitionRaftGroup request"), 1);
    sim_run_for(x->sim, 200);
    assert_int_equal(b->last.gone.n, 1);
    assert_int_equal(start_replica(x, 1, 7).error_code, STATUS_DELETED);
    broker_restart(b, SIM_POWER_LOSS);
    assert_int_equal(start_replica(x, 1, 7).error_code, STATUS_DELETED);
    assert_int_equal(b->erased_n, 0);
    sim_run_for(x->sim, 15000);
    assert_int_equal(b->erased_n, 1);
    assert_int_equal(b->erased[0], 7);
    assert_int_equal(start_replica(x, 1, 7).error_code, STATUS_DELETED);
    sim_run_for(x->sim, 5000);
    assert_int_equal(b->erased_n, 1); /* said once it was heard */
}

TEST(the_last_folder_that_nobody_knew_is_said_to_be_gone)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    char topic[UUID_TEXT_SIZE], path[128];
    uuid_to_text(images_uuid(1), topic);
    snprintf(path, sizeof path, "data/partitions/%s-0-7", topic);
    broker_kill(b, SIM_KILL);
    sim_process_restart(b->process);
    assert_int_equal(env_path_make_folder(sim_process_env(b->process), path), STATUS_OK);
    broker_start(b);
    sim_run_for(x->sim, 5000);
    assert_int_equal(b->strangers_n, 1);
    assert_true(stop_replica(x, 1, 7, true).is_success);
    sim_run_for(x->sim, 2000);
    assert_int_equal(b->strangers_n, 0);
}

/* A tombstone that was obeyed is durable before the folder moves, whatever the moment of the crash. */
TEST(a_crash_while_erasing_never_brings_the_replica_back)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    int crashed = 0;
    for (uint64_t at = 1; at < 9; at++) {
        uint64_t replica_id = 100 + at;
        assert_true(start_replica(x, 1, replica_id).is_success);
        struct stop_partition_raft_group_request q = stop_request(x, replica_id, true);
        struct sending s;
        struct writer w;
        sim_disk_crash_at(b->disk, at * 3, SIM_CRASH_LOSES_CACHE);
        send_begin(x, 1, &s, API_STOP_PARTITION_RAFT_GROUP, &w);
        stop_partition_raft_group_request_encode(&w, 0, &q);
        call_send(&s.call, &w, 2000, on_command_answer);
        sim_run_for(x->sim, 5000);
        assert_true(s.answer.came);
        bool was_obeyed = s.answer.result == STATUS_OK && s.answer.is_success;
        sim_disk_crash_at(b->disk, 0, 0);
        if (!sim_process_is_alive(b->process)) {
            crashed++;
            b->b = NULL;
        }
        broker_restart(b, SIM_CRASH_LOSES_CACHE);
        if (was_obeyed) assert_null(catalog_replica(b->b->catalog, 1001, replica_id));
        if (was_obeyed)
            assert_int_equal(start_replica(x, 1, replica_id).error_code, STATUS_DELETED);
        assert_true(stop_replica(x, 1, replica_id, true).is_success);
    }
    assert_true(crashed > 2);
}

/* ---- a raft group without its majority ---- */

TEST(a_survivor_goes_on_under_a_new_id_and_never_again_under_the_old)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    struct start_partition_raft_group_request q = start_request(x, 1, 7);
    struct cluster_image image = image_with_topic(x, 10);
    image_set(x, &image);
    node_member_array_init(&q.members, &x->arena, 2);
    q.members.at[0] = (struct node_member){ .broker_id = 1, .replica_id = 7, .role = 1 };
    q.members.at[1] = (struct node_member){ .broker_id = 2, .replica_id = 9, .role = 1 };
    assert_true(send_start(x, 1, &q).is_success);
    sim_run_for(x->sim, 10000);
    assert_false(is_served(b)); /* broker 2 is gone for good */

    q = start_request(x, 1, 20);
    q.refound_from_replica_id = 7;
    struct answer a = send_start(x, 1, &q);
    assert_true(a.is_success);
    sim_run_for(x->sim, 3000);
    assert_true(is_served(b));
    assert_true(reported(b, 20)->is_serving);
    q.fence = fence_next(x);
    assert_true(send_start(x, 1, &q).is_success); /* its answer was lost */

    struct start_partition_raft_group_request old = start_request(x, 1, 7);
    old.is_join = true;
    assert_int_equal(send_start(x, 1, &old).error_code, STATUS_DELETED);
    broker_restart(b, SIM_POWER_LOSS);
    sim_run_for(x->sim, 3000);
    assert_null(catalog_replica(b->b->catalog, 1001, 7));
    assert_true(is_served(b));
    assert_true(stop_replica(x, 1, 7, true).is_success);
}

/* Those that are gone had elected leaders while it was away; everybody has heard of them, in terms that it
 * does not know. */
TEST(a_survivor_that_missed_elections_is_known_to_lead_all_the_same)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    struct cluster_image image = image_with_topic(x, 10);
    image_set(x, &image);
    assert_true(start_replica(x, 1, 7).is_success);
    sim_run_for(x->sim, 3000);
    cluster_announce(b->b->cluster, 1001, reported(b, 7)->term + 100, 3);

    struct start_partition_raft_group_request q = start_request(x, 1, 20);
    q.refound_from_replica_id = 7;
    assert_true(send_start(x, 1, &q).is_success);
    sim_run_for(x->sim, 3000);
    assert_true(is_served(b));
    assert_int_equal(cluster_raft_group(b->b->cluster, 1001, NULL)->leader_broker, 1);
}

/* ---- ChangeReplica ---- */

TEST(a_change_is_obeyed_by_the_leader_alone_and_under_its_conditions)
{
    struct world *x = *state;
    struct change_replica_request q = change_request(x, CHANGE_REPLICA_KIND_ADD_STANDBY, 2, 9);
    assert_int_equal(send_change(x, 1, &q).error_code, STATUS_NOT_LEADER);
    assert_true(start_replica(x, 1, 7).is_success);
    sim_run_for(x->sim, 3000);

    q = change_request(x, CHANGE_REPLICA_KIND_ADD_STANDBY, 2, 9);
    q.term = 77;
    struct answer a = send_change(x, 1, &q);
    assert_int_equal(a.error_code, STATUS_CONFLICT);
    assert_int_equal(a.leader, 1);
    q = change_request(x, CHANGE_REPLICA_KIND_ADD_STANDBY, 2, 9);
    q.term = a.term;
    q.configuration_index = a.configuration_index + 1;
    assert_int_equal(send_change(x, 1, &q).error_code, STATUS_CONFLICT);
    q = change_request(x, CHANGE_REPLICA_KIND_ADD_STANDBY, 2, 9);
    q.term = a.term;
    q.configuration_index = a.configuration_index;
    struct answer added = send_change(x, 1, &q);
    assert_true(added.is_success);
    assert_true(added.configuration_index > a.configuration_index);
    sim_run_for(x->sim, 1000);
    assert_int_equal(reported(&x->brokers[0], 7)->members.n, 2);

    q = change_request(x, CHANGE_REPLICA_KIND_ADD_STANDBY, 2, 9); /* its answer was lost */
    assert_true(send_change(x, 1, &q).is_success);
    q = change_request(x, CHANGE_REPLICA_KIND_REMOVE, 2, 9);
    assert_true(send_change(x, 1, &q).is_success);
    q = change_request(x, CHANGE_REPLICA_KIND_REMOVE, 2, 9);
    assert_true(send_change(x, 1, &q).is_success);
    q = change_request(x, CHANGE_REPLICA_KIND_REMOVE, 1, 7);
    assert_int_equal(send_change(x, 1, &q).error_code, STATUS_INVALID);
    q = change_request(x, CHANGE_REPLICA_KIND_TRANSFER, 1, 7);
    assert_true(send_change(x, 1, &q).is_success); /* it leads already */
    q = change_request(x, CHANGE_REPLICA_KIND_TRANSFER, 2, 9);
    assert_int_equal(send_change(x, 1, &q).error_code, STATUS_INVALID);
    q = change_request(x, CHANGE_REPLICA_KIND_CLOSE, -1, 0);
    q.topic_id = images_uuid(9);
    assert_int_equal(send_change(x, 1, &q).error_code, STATUS_CONFLICT);
}

TEST(a_closed_topic_is_reported_as_closed_and_closing_again_is_fine)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    assert_true(start_replica(x, 1, 7).is_success);
    sim_run_for(x->sim, 3000);
    struct change_replica_request q = change_request(x, CHANGE_REPLICA_KIND_CLOSE, -1, 0);
    assert_true(send_change(x, 1, &q).is_success);
    sim_run_for(x->sim, 300);
    assert_true(reported(b, 7)->is_closing_committed);
    q = change_request(x, CHANGE_REPLICA_KIND_CLOSE, -1, 0);
    assert_true(send_change(x, 1, &q).is_success);
    assert_true(stop_replica(x, 1, 7, false).is_success);
    sim_run_for(x->sim, 300);
    assert_true(reported(b, 7)->is_closing_committed); /* still known when it is stopped */
}

/* ---- leaders, broker to broker ---- */

/* Raft group 1001 with voters on brokers 1 and 2. */
static void start_pair(struct world *x)
{
    for (int32_t i = 1; i <= 2; i++) {
        struct start_partition_raft_group_request q = start_request(x, i, 10 + (uint64_t)i);
        node_member_array_init(&q.members, &x->arena, 2);
        q.members.at[0] = (struct node_member){ .broker_id = 1, .replica_id = 11, .role = 1 };
        q.members.at[1] = (struct node_member){ .broker_id = 2, .replica_id = 12, .role = 1 };
        assert_true(send_start(x, i, &q).is_success);
    }
}

static const struct cluster_partition *seen_by(struct one_broker *b)
{
    return cluster_raft_group(b->b->cluster, 1001, NULL);
}

TEST_WITH(a_leader_is_announced_to_the_other_brokers_without_controllers, setup_two, teardown)
{
    struct world *x = *state;
    struct cluster_image image = image_with_topic(x, 10);
    image_set(x, &image);
    sim_run_for(x->sim, 2000);
    assert_true(start_replica(x, 1, 7).is_success);
    sim_run_for(x->sim, 3000);
    assert_int_equal(seen_by(&x->brokers[0])->leader_broker, 1);
    assert_int_equal(seen_by(&x->brokers[1])->leader_broker, 1);
    uint32_t term = seen_by(&x->brokers[1])->leader_term;
    assert_true(term >= 1);

    controller_down(x);
    broker_restart(&x->brokers[0], SIM_KILL); /* leads again, in a higher term */
    sim_run_for(x->sim, 3000);
    assert_true(seen_by(&x->brokers[1])->leader_term > term);
    assert_int_equal(seen_by(&x->brokers[1])->leader_broker, 1);

    controller_up(x);
    sim_run_for(x->sim, 3000);
    broker_kill(&x->brokers[1], SIM_KILL); /* forgets, and hears on the new link what is led */
    sim_disk_remove(x->brokers[1].disk, "data/image");
    broker_restart(&x->brokers[1], SIM_KILL);
    sim_run_for(x->sim, 3000);
    assert_int_equal(seen_by(&x->brokers[1])->leader_broker, 1);
}

TEST_WITH(a_leadership_moves_as_told_and_everybody_hears, setup_two, teardown)
{
    struct world *x = *state;
    struct cluster_image image = image_with_topic(x, 10);
    cluster_image_replica_array_init(&image.topics.at[0].partitions.at[0].replicas, &x->arena, 2);
    for (uint32_t i = 0; i < 2; i++)
        image.topics.at[0].partitions.at[0].replicas.at[i] = (struct cluster_image_replica){
            .broker_id = (int32_t)i + 1, .replica_id = 11 + i, .role = GROUP_ROLE_VOTER
        };
    image_set(x, &image);
    sim_run_for(x->sim, 2000);
    start_pair(x);
    sim_run_for(x->sim, 5000);
    int32_t leader = seen_by(&x->brokers[0])->leader_broker, other = 3 - leader;
    assert_in_range(leader, 1, 2);
    assert_int_equal(seen_by(&x->brokers[1])->leader_broker, leader);

    struct change_replica_request q =
        change_request(x, CHANGE_REPLICA_KIND_TRANSFER, other, 10 + (uint64_t)other);
    struct answer a = send_change(x, other, &q);
    assert_int_equal(a.error_code, STATUS_NOT_LEADER);
    assert_int_equal(a.leader, leader);
    q.fence = fence_next(x);
    assert_true(send_change(x, leader, &q).is_success);
    sim_run_for(x->sim, 2000);
    assert_int_equal(seen_by(&x->brokers[0])->leader_broker, other);
    assert_int_equal(seen_by(&x->brokers[1])->leader_broker, other);
}

TEST_WITH(a_leader_that_stops_is_no_leader_for_the_others, setup_two, teardown)
{
    struct world *x = *state;
    struct cluster_image image = image_with_topic(x, 10);
    image_set(x, &image);
    assert_true(start_replica(x, 1, 7).is_success);
    sim_run_for(x->sim, 3000);
    assert_int_equal(seen_by(&x->brokers[1])->leader_broker, 1);
    assert_true(stop_replica(x, 1, 7, false).is_success);
    sim_run_for(x->sim, 500);
    assert_int_equal(seen_by(&x->brokers[0])->leader_broker, -1);
    assert_int_equal(seen_by(&x->brokers[1])->leader_broker, -1);
}

static uint64_t announcements_heard(const struct one_broker *b)
{
    static const char *const label = "api";
    struct metric_family *requests =
        metrics_counters(b->b->node.metrics, "requests_total", "", &label, 1);
    return *metric_counter(requests, (const char *const[]){ "AnnounceLeaders" });
}

TEST_WITH(a_newcomer_is_not_told_without_end_of_leaderships_that_are_forgotten, setup_two, teardown)
{
    struct world *x = *state;
    struct cluster_image image = image_with_topic(x, 10);
    image_set(x, &image);
    assert_true(start_replica(x, 1, 7).is_success);
    sim_run_for(x->sim, 3000);
    assert_true(announcements_heard(&x->brokers[1]) > 0);
    assert_true(stop_replica(x, 1, 7, false).is_success);
    sim_run_for(x->sim, 500);
    broker_restart(&x->brokers[1], SIM_KILL);
    sim_run_for(x->sim, 3000);
    assert_int_equal(announcements_heard(&x->brokers[1]), 1); /* a link's first: no rows */
}

TEST_WITH(brokers_that_left_the_image_are_not_dialed_any_more, setup_two, teardown)
{
    struct world *x = *state;
    struct process_id two = { 2, PROCESS_BROKER };
    struct cluster_image image = images_full(&x->arena, 10);
    image_set(x, &image);
    sim_run_for(x->sim, 2000);
    assert_true(mesh_is_up(x->brokers[0].b->node.mesh, two));
    image = images_full(&x->arena, 11);
    image.brokers.n = 1;
    image_set(x, &image);
    sim_run_for(x->sim, 1000);
    assert_null(mesh_link(x->brokers[0].b->node.mesh, two));
}

static void on_announced(struct call *c, enum status result, struct reader *body)
{
    struct sending *s = CONTAINER_OF(c, struct sending, call);
    s->answer.came = true;
    s->answer.result = result;
}

TEST_WITH(a_broker_speaks_for_itself_alone, setup_two, teardown)
{
    struct world *x = *state;
    struct cluster_image image = image_with_topic(x, 10);
    image_set(x, &image);
    sim_run_for(x->sim, 2000);
    assert_true(start_replica(x, 1, 7).is_success);
    sim_run_for(x->sim, 3000);
    uint32_t term = seen_by(&x->brokers[1])->leader_term;
    /* broker 2 claims that broker 3 leads, and that broker 1 does no longer */
    struct announce_leaders_leader lies[] = {
        { .raft_group = 1001, .term = term + 5, .broker_id = 3, .replica_id = 9 },
        { .raft_group = 1001, .term = term, .broker_id = -1, .replica_id = 7 },
    };
    struct announce_leaders_request q = { .leaders = { .at = lies, .n = 2 } };
    struct sending s = { .api_key = API_CHANGE_REPLICA };
    struct writer w;
    call_begin(&s.call,
               mesh_link(x->brokers[1].b->node.mesh, (struct process_id){ 1, PROCESS_BROKER }),
               API_ANNOUNCE_LEADERS, 0, &w);
    announce_leaders_request_encode(&w, 0, &q);
    call_send(&s.call, &w, 2000, on_announced);
    sim_run_for(x->sim, 1000);
    assert_true(s.answer.came);
    assert_int_equal(s.answer.result, STATUS_OK);
    assert_int_equal(seen_by(&x->brokers[0])->leader_broker, 1);
    assert_int_equal(seen_by(&x->brokers[0])->leader_term, term);
}

TEST_FIXTURE(setup, teardown)

static void assert_member_has_served_level(void *arg)
{
    const struct one_broker *b = arg;
    size_t n;
    uint8_t *file = sim_disk_read(b->disk, "data/identity", &n);
    if (file == NULL) return;
    struct reader r = reader_of((struct slice){ file, n });
    (void)read_uint32(&r);
    int32_t level = read_uint16(&r);
    if (memmem(file, n, &b->world->cluster, sizeof b->world->cluster) != NULL)
        assert_int_equal(level, FEATURE_LEVEL_PREVIOUS);
    free(file);
}

/* --check-config reads the file of a running broker, and would report a mistaken rolling upgrade. */
TEST_WITH(a_new_directory_never_has_its_cluster_without_its_level, setup_none, teardown)
{
    struct world *x = *state;
    struct one_broker *b = &x->brokers[0];
    sim_disk_watch(b->disk, assert_member_has_served_level, b);
    broker_start(b);
    sim_run_for(x->sim, 2000);
    assert_true(uuid_equal(b->b->node.identity.cluster_id, x->cluster));
}
