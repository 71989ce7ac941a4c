#include "tests/lib/c/test.h"
#include "tests/unit/broker/partition/lone_catalog.h"

/* ---- starting ---- */

TEST(a_founder_runs_and_leads)
{
    struct fixture *x = *state;
    struct partition_facts f;
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 3000);
    assert_non_null(found(x));
    assert_ptr_equal(found(x), catalog_replica(x->c, 1001, 7));
    assert_ptr_equal(found(x), catalog_leader(x->c, 1001));
    partition_facts(found(x), &f);
    assert_int_equal(f.role, REPLICA_LEADER);
    assert_true(f.is_serving);
    assert_int_equal(catalog_count(x->c), 1);
}

TEST(what_was_started_is_there_after_a_power_loss)
{
    struct fixture *x = *state;
    lose_everything_unsynced(x);
    open_all(x);
    start_founder(x, 7);
    reboot(x, SIM_POWER_LOSS);
    name(x);
    open_all(x);
    sim_run_for(x->s.sim, 3000);
    assert_non_null(found(x));
    assert_non_null(catalog_leader(x->c, 1001));
}

TEST(the_same_start_again_says_that_it_runs)
{
    struct fixture *x = *state;
    struct start s, t;
    open_all(x);
    founder(&s, 7);
    founder(&t, 7);
    start_begin(x, &s);
    start_begin(x, &t); /* while the first is under way */
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(s.result, STATUS_OK);
    assert_int_equal(t.result, STATUS_OK);
    assert_int_equal(start(x, &s), STATUS_OK);
    assert_true(s.op.was_running);
    assert_int_equal(catalog_count(x->c), 1);
}

TEST(a_newcomer_is_made_empty_and_waits_for_its_leader)
{
    struct fixture *x = *state;
    struct start s;
    struct partition_facts f;
    open_all(x);
    founder(&s, 8);
    s.op.is_join = true;
    assert_int_equal(start(x, &s), STATUS_OK);
    sim_run_for(x->s.sim, 5000);
    partition_facts(catalog_replica(x->c, 1001, 8), &f);
    assert_int_equal(f.role, REPLICA_FOLLOWER);
}

TEST(before_the_folders_were_looked_at_nothing_is_started_or_stopped)
{
    struct fixture *x = *state;
    struct start s;
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_NOT_READY);
    assert_int_equal(stop(x, 7, false), STATUS_NOT_READY);
    assert_int_equal(stop(x, 7, true), STATUS_NOT_READY);
}

TEST(a_folder_of_another_birth_is_refused)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    founder(&s, 7);
    s.op.members[1] = (struct member){ 2, 9, MEMBER_VOTER };
    s.op.members_n = 2;
    assert_int_equal(start(x, &s), STATUS_CONFLICT);
    assert_true(s.op.err.text[0] != '\0');
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_OK);
}

TEST(a_replica_of_another_topic_is_refused)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    start_founder(x, 7);
    founder(&s, 7);
    s.op.spec.id.topic_id = other_topic;
    assert_int_equal(start(x, &s), STATUS_CONFLICT);
}

TEST(a_stopped_replica_whose_folder_is_gone_does_not_begin_empty)
{
    struct fixture *x = *state;
    struct start s;
    char path[256];
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    sim_disk_remove(x->s.disk, folder_of(7, "partitions", path));
    founder(&s, 7);
    s.op.is_join = true;
    assert_int_equal(start(x, &s), STATUS_FAULTY);
    assert_false(is_in(x, 7, "partitions"));
}

TEST(a_wiped_folder_of_one_that_voted_is_faulty_after_a_restart)
{
    struct fixture *x = *state;
    struct start s;
    char path[256];
    open_all(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    sim_process_crash(x->s.process, SIM_KILL);
    sim_disk_remove(x->s.disk, folder_of(7, "partitions", path));
    reboot(x, SIM_KILL);
    open_all(x);
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_FAULTY);
}

TEST(without_room_nothing_is_left_behind_and_it_works_later)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    for (uint32_t nth = 1; nth < 6; nth++) {
        sim_disk_fail_next(x->s.disk, SIM_OP_CREATE | SIM_OP_WRITE, "*partitions/*", nth,
                           SIM_FAULT_FULL, 0);
        founder(&s, 7);
        assert_int_equal(start(x, &s), STATUS_DISK_FULL);
        assert_false(is_in(x, 7, "partitions"));
        assert_int_equal(catalog_count(x->c), 0);
        sim_disk_heal(x->s.disk);
    }
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_OK);
}

/* Whatever the moment: what was said to run is there; and if not, the next start succeeds. */
TEST(a_crash_at_any_moment_of_a_start_can_be_repeated)
{
    struct fixture *x = *state;
    int said = 0, crashed = 0;
    open_all(x);
    for (uint64_t at = 1; at < 30; at++) {
        struct start s;
        uint64_t replica_id = 100 + at;
        founder(&s, replica_id);
        s.op.spec.id.raft_group = s.op.spec.id.replica_id;
        sim_disk_crash_at(x->s.disk, at, SIM_CRASH_LOSES_CACHE);
        start_begin(x, &s);
        sim_run_for(x->s.sim, 200);
        bool was_said = s.called == 1 && s.result == STATUS_OK;
        crashed += !sim_process_is_alive(x->s.process);
        sim_disk_crash_at(x->s.disk, 0, 0);
        reboot(x, SIM_CRASH_LOSES_CACHE);
        open_all(x);
        said += was_said;
        if (was_said) assert_non_null(catalog_replica(x->c, replica_id, replica_id));
        founder(&s, replica_id);
        s.op.spec.id.raft_group = s.op.spec.id.replica_id;
        assert_int_equal(start(x, &s), STATUS_OK);
    }
    assert_true(said > 0);
    assert_true(crashed > 8);
    const char *const *strangers;
    assert_int_equal(catalog_strangers(x->c, &strangers), 0);
}

/* ---- stopping ---- */

TEST(a_stop_keeps_the_folder_and_a_start_goes_on_from_it)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    uint32_t term = 0;
    struct partition_facts f;
    partition_facts(found(x), &f);
    term = f.term;
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    assert_int_equal(x->gone, 1);
    assert_null(found(x));
    assert_true(is_in(x, 7, "partitions"));
    assert_int_equal(stop(x, 7, false), STATUS_NOT_FOUND);

    founder(&s, 7);
    s.op.is_join = true;
    assert_int_equal(start(x, &s), STATUS_OK);
    sim_run_for(x->s.sim, 3000);
    partition_facts(found(x), &f);
    assert_true(f.term > term);
}

TEST(a_stopped_replica_is_still_hosted)
{
    struct fixture *x = *state;
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    assert_int_equal(hosted(x).n, 1);
    assert_int_equal(hosted(x).stopped, 1);
    assert_int_equal(stop(x, 7, true), STATUS_OK);
    assert_int_equal(hosted(x).n, 0);
}

/* ---- erasing ---- */

static size_t erased(struct fixture *x, uint64_t *replica_id)
{
    const struct catalog_erased *e;
    size_t n = catalog_erased(x->c, &e);
    if (n > 0) *replica_id = e[n - 1].replica_id;
    return n;
}

TEST(an_erased_folder_goes_to_trash_and_after_the_grace_away)
{
    struct fixture *x = *state;
    uint64_t replica_id = 0;
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, true), STATUS_OK); /* it is stopped first */
    assert_false(is_in(x, 7, "partitions"));
    assert_true(is_in(x, 7, "trash"));
    assert_int_equal(stop(x, 7, true), STATUS_OK); /* again: it is on its way */
    assert_int_equal(erased(x, &replica_id), 0);
    sim_run_for(x->s.sim, GRACE_MS + 1000);
    assert_false(is_in(x, 7, "trash"));
    assert_int_equal(erased(x, &replica_id), 1);
    assert_int_equal(replica_id, 7);
    catalog_erased_forget(x->c, 1);
    assert_int_equal(erased(x, &replica_id), 0);
    assert_int_equal(stop(x, 7, true),
                     STATUS_OK); /* once more: nothing is there, and that is said */
    assert_int_equal(erased(x, &replica_id), 1);
}

/* Somebody removed it, or a crash came right behind it. Its votes had a place for ever. */
TEST(who_is_erased_without_a_folder_leaves_no_votes_behind)
{
    struct fixture *x = *state;
    struct hard_state_value v;
    struct hard_state *votes = host_shard(x->host)->hard_state;
    char path[256];
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    assert_int_equal(hard_state_get(votes, 1001, 7, &v), STATUS_OK);
    sim_disk_remove(x->s.disk, folder_of(7, "partitions", path));
    assert_int_equal(stop(x, 7, true), STATUS_OK);
    assert_int_equal(hard_state_get(votes, 1001, 7, &v), STATUS_NOT_FOUND);
}

TEST(a_restart_goes_on_with_the_trash)
{
    struct fixture *x = *state;
    uint64_t replica_id = 0;
    lose_everything_unsynced(x);
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, true), STATUS_OK);
    reboot(x, SIM_POWER_LOSS);
    open_all(x);
    assert_int_equal(catalog_count(x->c), 0);
    assert_true(is_in(x, 7, "trash"));
    sim_run_for(x->s.sim, GRACE_MS + 1000);
    assert_false(is_in(x, 7, "trash"));
    assert_int_equal(erased(x, &replica_id), 1);
    assert_int_equal(replica_id, 7);
}

TEST(a_folder_of_another_raft_group_is_not_erased)
{
    struct fixture *x = *state;
    open_all(x);
    start_founder(x, 7);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    struct stop s = stop_of(7, true);
    s.op.raft_group = 1002;
    catalog_stop(x->c, &s.op);
    sim_run_for(x->s.sim, 1000);
    assert_int_equal(s.result, STATUS_CONFLICT);
    assert_true(is_in(x, 7, "partitions"));
}

TEST(a_crash_at_any_moment_of_an_erase_leaves_one_folder_and_can_be_repeated)
{
    struct fixture *x = *state;
    int crashed = 0;
    open_all(x);
    for (uint64_t at = 1; at < 12; at++) {
        uint64_t replica_id = 100 + at;
        start_founder(x, replica_id);
        assert_int_equal(stop(x, replica_id, false), STATUS_OK);
        struct stop s = stop_of(replica_id, true);
        sim_disk_crash_at(x->s.disk, at, SIM_CRASH_LOSES_CACHE);
        catalog_stop(x->c, &s.op);
        sim_run_for(x->s.sim, GRACE_MS + 2000);
        crashed += !sim_process_is_alive(x->s.process);
        sim_disk_crash_at(x->s.disk, 0, 0);
        reboot(x, SIM_CRASH_LOSES_CACHE);
        assert_false(is_in(x, replica_id, "partitions") && is_in(x, replica_id, "trash"));
        forbid(x, replica_id);
        open_all(x);
        assert_null(catalog_replica(x->c, 1001, replica_id));
        assert_int_equal(stop(x, replica_id, true), STATUS_OK);
        sim_run_for(x->s.sim, GRACE_MS + 2000);
        assert_false(is_in(x, replica_id, "partitions"));
        assert_false(is_in(x, replica_id, "trash"));
    }
    assert_true(crashed > 5);
}

/* ---- what is found at start ---- */

static size_t strangers(struct fixture *x)
{
    const char *const *names;
    return catalog_strangers(x->c, &names);
}

TEST(a_tombstoned_replica_is_kept_named_and_never_started)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    start_founder(x, 7);
    reboot(x, SIM_KILL);
    forbid(x, 7);
    open_all(x);
    assert_int_equal(catalog_count(x->c), 0);
    assert_int_equal(strangers(x), 1);
    assert_true(is_in(x, 7, "partitions"));
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_DELETED);
    assert_int_equal(stop(x, 7, true), STATUS_OK);
    assert_int_equal(strangers(x), 0);
    assert_true(is_in(x, 7, "trash"));
}

TEST(folders_that_are_not_ours_are_kept_and_named)
{
    struct fixture *x = *state;
    char path[256], file[300];
    struct rlog_id foreign = id_of(9);
    struct member m = { NODE, 9, MEMBER_VOTER };
    open_all(x);
    start_founder(x, 7);
    foreign.cluster_id = (struct uuid){ { 0xc2 } };
    assert_int_equal(replica_create_folder(x->s.env, folder_of(9, "partitions", path), &foreign, &m,
                                           1, &x->err),
                     STATUS_OK);
    foreign = id_of(10);
    assert_int_equal(replica_create_folder(x->s.env, folder_of(11, "partitions", path), &foreign,
                                           &m, 1, &x->err),
                     STATUS_OK);
    sim_disk_put(x->s.disk, "data/partitions/notes/readme", "x", 1);
    snprintf(file, sizeof file, "%s/left", folder_of(12, "partitions", path));
    sim_disk_put(x->s.disk, file, "x", 1);
    reboot(x, SIM_KILL);
    open_all(x);
    assert_int_equal(catalog_count(x->c), 1);
    assert_non_null(catalog_replica(x->c, 1001, 7));
    assert_int_equal(strangers(x), 4);
    assert_true(is_in(x, 9, "partitions"));
}

TEST(a_damaged_folder_is_named_and_not_started)
{
    struct fixture *x = *state;
    char path[256], file[300];
    struct start s;
    open_all(x);
    start_founder(x, 7);
    sim_process_crash(x->s.process, SIM_KILL);
    snprintf(file, sizeof file, "%s/partition.meta", folder_of(7, "partitions", path));
    sim_disk_flip(x->s.disk, file, 40, 3);
    reboot(x, SIM_KILL);
    open_all(x);
    assert_int_equal(hosted(x).damaged, 1);
    assert_int_equal(catalog_count(x->c), 0);
    founder(&s, 7);
    assert_int_equal(start(x, &s), STATUS_FAULTY);
    assert_non_null(strstr(s.op.err.text, "partition.meta"));
    assert_int_equal(stop(x, 7, true), STATUS_OK); /* a committed tombstone is enough */
    assert_int_equal(hosted(x).n, 0);
}

enum { MANY = 40 };

static void given_many_folders(struct fixture *x)
{
    static struct start s[MANY];
    open_all(x);
    for (uint64_t i = 0; i < MANY; i++) {
        founder(&s[i], 100 + i);
        s[i].op.spec.id.raft_group = 2000 + i;
        s[i].op.spec.id.partition = (int32_t)i;
        start_begin(x, &s[i]);
    }
    sim_run_for(x->s.sim, 5000);
    for (size_t i = 0; i < MANY; i++) assert_int_equal(s[i].result, STATUS_OK);
    reboot(x, SIM_POWER_LOSS);
    name(x);
}

static void then_all_of_them_run(struct fixture *x)
{
    sim_run_for(x->s.sim, 5000);
    assert_int_equal(catalog_count(x->c), MANY);
    for (int32_t i = 0; i < MANY; i++)
        assert_non_null(catalog_find(x->c, topic, i, CATALOG_ANY_RAFT_GROUP));
}

TEST(many_folders_are_all_started)
{
    given_many_folders(*state);
    open_all(*state);
    then_all_of_them_run(*state);
}

/* Else they would be replaced, whole as they are. */
TEST(folders_for_which_descriptors_do_not_last_are_not_called_damaged)
{
    struct fixture *x = *state;
    given_many_folders(x);
    sim_process_limit_files(x->s.process, sim_process_files(x->s.process) + 4);
    open_all(x);
    sim_process_limit_files(x->s.process, 0);
    then_all_of_them_run(x);
}

/* ---- who serves ---- */

TEST(a_topic_is_served_only_while_the_cluster_names_it)
{
    struct fixture *x = *state;
    open_all(x);
    start_founder(x, 7);
    assert_null(found(x));
    name(x);
    assert_non_null(found(x));
    catalog_forget_topic(x->c, topic);
    assert_null(found(x));
    assert_non_null(catalog_replica(x->c, 1001, 7)); /* it runs on */
}

TEST(of_two_replicas_of_one_raft_group_the_leader_serves_else_the_newer)
{
    struct fixture *x = *state;
    struct start s;
    open_all(x);
    name(x);
    start_founder(x, 7);
    founder(&s, 8);
    s.op.is_join = true;
    assert_int_equal(start(x, &s), STATUS_OK);
    sim_run_for(x->s.sim, 2000);
    assert_ptr_equal(found(x), catalog_replica(x->c, 1001, 7));
    assert_int_equal(catalog_count(x->c), 2);
    assert_int_equal(stop(x, 7, false), STATUS_OK);
    assert_ptr_equal(found(x), catalog_replica(x->c, 1001, 8));
    assert_non_null(found(x));
}

TEST(a_configuration_reaches_the_partitions_of_its_topic)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    open_all(x);
    name(x);
    start_founder(x, 7);
    assert_int_equal(replica_spec_of(partition_replica(found(x)))->options.segment_ms,
                     config.retention_ms / 4);
    config.retention_ms = 5;
    catalog_name_topic(x->c, topic, "t", &config);
    assert_int_equal(partition_spec(found(x))->config.retention_ms, 5);
}

/* As when a broker restarts before its cached metadata has the topic. */
TEST(a_partition_that_starts_before_its_topic_is_known_gets_the_name_later)
{
    struct fixture *x = *state;
    open_all(x);
    name(x);
    start_founder(x, 7);
    reboot(x, SIM_KILL);
    open_all(x);
    name(x);
    assert_string_equal(partition_spec(found(x))->topic, "t");
}

/* As when a topic is altered right after it was created. */
TEST(a_configuration_that_changes_while_its_partition_is_made_counts)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    struct start s;
    open_all(x);
    name(x);
    founder(&s, 7);
    start_begin(x, &s);
    config.retention_ms = 5;
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 2000);
    assert_int_equal(s.result, STATUS_OK);
    assert_int_equal(partition_spec(found(x))->config.retention_ms, 5);
    catalog_name_topic(x->c, topic, "t", &config); /* the next image says nothing new */
    assert_int_equal(partition_spec(found(x))->config.retention_ms, 5);
}

/* ---- the disk ---- */

TEST(room_on_a_low_disk_is_noticed_within_two_seconds)
{
    struct fixture *x = *state;
    open_all(x);
    leave_free(x, LOW_DISK - 1000);
    assert_true(catalog_disk_is_low(x->c));
    sim_disk_set_others(x->s.disk, 0);
    sim_run_for(x->s.sim, 2000);
    assert_false(catalog_disk_is_low(x->c));
}

TEST(a_disk_is_low_until_a_quarter_more_is_free)
{
    struct fixture *x = *state;
    uint64_t free_bytes, total_bytes;
    open_all(x);
    assert_false(catalog_disk_is_low(x->c));
    catalog_disk(x->c, &free_bytes, &total_bytes);
    assert_true(free_bytes > 0 && free_bytes <= total_bytes);
    leave_free(x, LOW_DISK - 1000);
    assert_true(catalog_disk_is_low(x->c));
    leave_free(x, LOW_DISK + LOW_DISK / 8);
    assert_true(catalog_disk_is_low(x->c));
    leave_free(x, LOW_DISK + LOW_DISK / 2);
    assert_false(catalog_disk_is_low(x->c));
    leave_free(x, LOW_DISK + LOW_DISK / 8);
    assert_false(catalog_disk_is_low(x->c));
}

TEST(a_low_disk_recovers_although_the_limit_is_most_of_the_disk)
{
    struct fixture *x = *state;
    x->low_disk_bytes = sim_disk_options(x->s.disk)->size_bytes / 10 * 9;
    reboot(x, SIM_KILL);
    open_all(x);
    leave_free(x, x->low_disk_bytes - 1000);
    assert_true(catalog_disk_is_low(x->c));
    leave_free(x, x->low_disk_bytes + MIB(1));
    assert_true(catalog_disk_is_low(x->c));
    leave_free(x, sim_disk_options(x->s.disk)->size_bytes / 20 * 19);
    assert_false(catalog_disk_is_low(x->c));
}

TEST(compaction_has_its_reserve_on_every_disk_that_is_not_low)
{
    struct fixture *x = *state;
    for (x->low_disk_bytes = MIB(1); x->low_disk_bytes <= MIB(256); x->low_disk_bytes *= 4) {
        sim_disk_set_others(x->s.disk, 0);
        reboot(x, SIM_KILL);
        open_all(x);
        leave_free(x, x->low_disk_bytes + KIB(100));
        assert_false(catalog_disk_is_low(x->c));
        assert_in_range(catalog_disk_to_leave(x->c), x->low_disk_bytes / 2, x->low_disk_bytes);
    }
}

/* ---- ages ---- */

/* The last file never goes: it must end before its records can. Both come with one look, which is minutes from
 * the next. */
TEST(records_that_are_too_old_go_also_from_the_last_file)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    sim_run_for(x->s.sim, 5000);
    assert_int_equal(facts(x, 7).log_start_offset, 0);
    config.retention_ms = 3000;
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, RETENTION_CHECK_MS + 100);
    assert_int_equal(facts(x, 7).log_start_offset, 5);
    assert_int_equal(facts(x, 7).high_watermark, 5);
}

/* Its image was damaged, and no controller answers: the broker's defaults are not the topic's. */
TEST(nothing_goes_of_a_topic_whose_settings_are_not_known)
{
    struct fixture *x = *state;
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    reboot(x, SIM_KILL);
    sim_wall_jump(x->s.sim, 2 * topic_config_default().retention_ms);
    open_all(x);
    sim_run_for(x->s.sim, 3 * RETENTION_CHECK_MS);
    assert_int_equal(facts(x, 7).log_start_offset, 0);
    name(x);
    sim_run_for(x->s.sim, 3 * RETENTION_CHECK_MS);
    assert_int_equal(facts(x, 7).log_start_offset, 5);
}

TEST(a_partition_is_not_served_from_another_raft_group_than_the_image_names)
{
    struct fixture *x = *state;
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    uint64_t raft_group =
        partition_spec(catalog_find(x->c, topic, 0, CATALOG_ANY_RAFT_GROUP))->id.raft_group;
    assert_non_null(catalog_find(x->c, topic, 0, raft_group));
    assert_null(catalog_find(x->c, topic, 0, raft_group + 1));
}

static size_t segments(struct fixture *x)
{
    struct rlog_segment_facts all[16];
    return rlog_segments(replica_log(partition_replica(found(x))), all, 16);
}

/* Of a terabyte: meanwhile logs that are written to need new files, by the same few threads, and a process
 * that is to end does not wait for it. */
TEST(a_large_folder_goes_away_in_portions)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    bool is_quiet = false;
    open_all(x);
    start_founder(x, 7);
    config.segment_bytes = 1;
    catalog_name_topic(x->c, topic, "t", &config);
    write_batches(x, 7, 300);
    assert_int_equal(stop(x, 7, true), STATUS_OK);
    struct sim_disk_opts *disk = sim_disk_options(x->s.disk), before = *disk;
    disk->entry_us = (struct sim_range){ 10000, 10000 };
    sim_run_for(x->s.sim, GRACE_MS);
    assert_true(is_in(x, 7, "trash"));
    catalog_quiet(x->c, set_flag, &is_quiet);
    sim_run_for(x->s.sim, 1000);
    assert_true(is_quiet);
    *disk = before;
    reboot(x, SIM_KILL);
    open_all(x);
    sim_run_for(x->s.sim, GRACE_MS + 5000);
    assert_false(is_in(x, 7, "trash"));
}

TEST(a_topics_segment_ms_ends_a_file_that_is_not_full)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    open_all(x);
    name(x);
    start_founder(x, 7);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    sim_run_for(x->s.sim, 5000);
    size_t before = segments(x);
    config.segment_ms = 3000;
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 10000);
    assert_int_equal(segments(x), before + 1);
    assert_int_equal(facts(x, 7).log_start_offset, 0);
}

TEST(a_segment_size_that_changes_while_a_log_is_opened_counts)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    open_all(x);
    name(x);
    start_founder(x, 7);
    reboot(x, SIM_KILL);
    name(x);
    catalog_open_all(x->c, on_opened, x);
    while (found(x) == NULL) sim_run_for(x->s.sim, 1);
    assert_null(replica_log(partition_replica(found(x))));
    config.segment_bytes = KIB(16);
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 1000);
    assert_true(segments(x) > 3);
}

/* One that nobody fills, on a broker that never runs for so long. */
TEST(a_file_grows_old_over_restarts)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    config.segment_ms = 60000;
    open_all(x);
    start_founder(x, 7);
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 2000);
    write_batches(x, 7, 5);
    size_t before = segments(x);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(segments(x), before);
        reboot(x, SIM_KILL);
        catalog_name_topic(x->c, topic, "t", &config);
        open_all(x);
        sim_run_for(x->s.sim, 20000);
    }
    assert_int_equal(segments(x), before + 1);
}

/* As of a topic that is copied from elsewhere; a wall clock that jumps makes such records, too. */
TEST(records_with_old_times_end_one_file_and_no_more)
{
    struct fixture *x = *state;
    struct topic_config config = topic_config_default();
    config.segment_ms = 60000;
    config.retention_ms = -1;
    x->records_age_ms = INT64_C(365) * 86400000;
    open_all(x);
    start_founder(x, 7);
    catalog_name_topic(x->c, topic, "t", &config);
    sim_run_for(x->s.sim, 2000);
    size_t before = segments(x);
    for (int i = 0; i < 10; i++) {
        write_batches(x, 7, 5);
        sim_run_for(x->s.sim, 2000);
    }
    assert_int_equal(segments(x), before + 1);
}

TEST_FIXTURE(setup, teardown)
