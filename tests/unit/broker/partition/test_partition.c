#include "tests/lib/c/test.h"
#include "tests/unit/broker/partition/trio.h"

static int setup_one(void **state)
{
    struct trio *t = *state = trio_new(1, NULL);
    trio_wait_leader(t);
    return 0;
}

static int setup_three(void **state)
{
    *state = trio_new(3, NULL);
    trio_wait_leader(*state);
    return 0;
}

static int teardown(void **state)
{
    trio_free(*state);
    return 0;
}

/* ---- append, commit, read ---- */

TEST(offsets_are_dense_from_zero_and_read_back)
{
    struct trio *t = *state;
    uint64_t offset;
    for (uint32_t i = 0, at = 0; i < 20; at += 1 + i % 5, i++) {
        assert_int_equal(trio_write(t, 1, 1 + i % 5, 30, &offset), STATUS_OK);
        assert_int_equal(offset, at);
    }
    struct partition_facts f = trio_facts(t, 1);
    assert_int_equal(f.high_watermark, 60);
    assert_int_equal(f.offset_end, 60);
    assert_int_equal(f.log_start_offset, 0);
    assert_int_equal(trio_read_all(t, 1, 0), 60);
    struct trio_read r;
    assert_int_equal(trio_read(t, 1, &r, 32, 1), STATUS_OK); /* the whole batch around it comes */
    assert_int_equal(r.read.entries.n, 1);
    assert_int_equal(r.read.entries.entries[0].offset, 31);
    partition_read_close(&r.read);
}

TEST(the_batch_comes_back_as_it_was_sent_but_for_offset_and_epoch)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    struct trio_read r;
    struct record_batch sent, read;
    struct piece batch = trio_batch(t, 1, 3, 100, 0, RECORD_BATCH_PLAIN);
    struct buf *copy = buf_copy(NULL, batch.slice);
    trio_write(t, 1, 7, 10, NULL);
    trio_append_piece(t, 1, a, batch, 1000);
    trio_run(t, 100);
    assert_int_equal(a->append.base_offset, 7);
    assert_int_equal(trio_read(t, 1, &r, 7, 1000), STATUS_OK);
    assert_int_equal(record_batch_view(buf_slice(copy), &sent), STATUS_OK);
    assert_int_equal(record_batch_view(r.read.entries.entries[0].piece.slice, &read), STATUS_OK);
    assert_int_equal(read.base_offset, 7);
    assert_int_equal(read.leader_epoch, trio_facts(t, 1).term);
    assert_int_equal(read.crc, sent.crc);
    assert_memory_equal(read.records.at, sent.records.at, sent.records.n);
    partition_read_close(&r.read);
    buf_unref(copy);
}

TEST(reading_outside_the_log_says_so_and_at_its_end_finds_nothing)
{
    struct trio *t = *state;
    struct trio_read r;
    trio_write(t, 1, 5, 10, NULL);
    assert_int_equal(trio_read(t, 1, &r, 5, 100), STATUS_OK);
    assert_int_equal(r.read.entries.n, 0);
    assert_int_equal(r.read.high_watermark, 5);
    assert_int_equal(trio_read(t, 1, &r, 6, 100), STATUS_OUT_OF_RANGE);
}

TEST_WITH(nothing_is_read_above_the_high_watermark, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    struct trio_read r;
    int leader = trio_leader(t);
    trio_write(t, leader, 2, 10, NULL);
    for (int i = 1; i <= 3; i++)
        if (i != leader) trio_kill(t, i, SIM_CRASH_SILENT);
    trio_append(t, leader, a, 3, 10);
    trio_run(t, 100); /* on our disk, and nowhere else; we may still answer */
    assert_int_equal(a->calls, 0);
    assert_int_equal(trio_facts(t, leader).offset_end, 5);
    assert_int_equal(trio_facts(t, leader).high_watermark, 2);
    assert_int_equal(trio_read(t, leader, &r, 0, 4096), STATUS_OK);
    assert_int_equal(r.read.entries.n, 1);
    partition_read_close(&r.read);
    assert_int_equal(trio_read(t, leader, &r, 3, 4096), STATUS_OK); /* in the log: no error */
    assert_int_equal(r.read.entries.n, 0);
    for (int i = 1; i <= 3; i++)
        if (i != leader) trio_start(t, i);
    for (int ms = 0; ms < 6000 && a->calls == 0; ms++) trio_run(t, 1);
    assert_int_equal(a->calls, 1);
}

static size_t woken;

static void on_watch(struct partition_watch *w)
{
    woken++;
}

TEST(a_watch_is_called_when_more_can_be_read)
{
    struct trio *t = *state;
    struct partition_watch w = { .cb = on_watch };
    woken = 0;
    partition_watch(t->node[1]->partition, &w);
    partition_watch(t->node[1]->partition, &w); /* twice is once */
    trio_run(t, 500);
    assert_int_equal(woken, 0);
    trio_write(t, 1, 1, 10, NULL);
    assert_int_equal(woken, 1);
    trio_write(t, 1, 1, 10, NULL); /* once for each watch */
    assert_int_equal(woken, 1);
    partition_watch(t->node[1]->partition, &w);
    partition_unwatch(&w);
    trio_write(t, 1, 1, 10, NULL);
    assert_int_equal(woken, 1);
}

/* ---- what is refused ---- */

TEST(a_batch_above_the_topics_limit_is_refused_and_nothing_is_appended)
{
    struct trio *t = *state;
    struct topic_config c = t->config;
    c.max_message_bytes = 500;
    partition_configure(t->node[1]->partition, &c);
    assert_int_equal(trio_write(t, 1, 1, 600, NULL), STATUS_TOO_BIG);
    assert_int_equal(trio_write(t, 1, 1, 300, NULL), STATUS_OK);
    assert_int_equal(trio_facts(t, 1).offset_end, 1);
}

TEST(times_too_far_from_now_are_refused)
{
    struct trio *t = *state;
    struct topic_config c = t->config;
    struct trio_append *a = t->append;
    int64_t now_ms = env_wall_ms(sim_process_env(t->process[1]));
    t->is_client = true;
    c.timestamp_after_max_ms = 1000;
    c.timestamp_before_max_ms = 5000;
    partition_configure(t->node[1]->partition, &c);
    int64_t times[4] = { now_ms + 2000, now_ms - 6000, now_ms + 500, now_ms - 4000 };
    for (int i = 0; i < 4; i++)
        trio_append_piece(t, 1, &a[i], trio_batch(t, 1, 1, 10, times[i], RECORD_BATCH_PLAIN), 1000);
    trio_run(t, 200);
    assert_int_equal(a[0].result, STATUS_BAD_TIMESTAMP);
    assert_int_equal(a[1].result, STATUS_BAD_TIMESTAMP);
    assert_int_equal(a[2].result, STATUS_OK);
    assert_int_equal(a[3].result, STATUS_OK);
    assert_false(a[0].append.was_appended);
    assert_int_equal(a[2].append.base_offset, 0);
}

/* Readers would take the batch's largest time for that of every record. */
TEST(a_clients_log_append_time_flag_is_cleared_in_a_create_time_topic)
{
    struct trio *t = *state;
    struct record_batch_options o = RECORD_BATCH_PLAIN;
    struct trio_read r;
    struct record_batch b;
    t->is_client = true;
    o.attributes = BATCH_LOG_APPEND_TIME;
    trio_append_piece(t, 1, &t->append[0], trio_batch(t, 1, 2, 10, 12345, o), 1000);
    trio_run(t, 100);
    assert_int_equal(trio_read(t, 1, &r, 0, 1000), STATUS_OK);
    assert_int_equal(r.read.entries.n, 1);
    assert_int_equal(record_batch_check(r.read.entries.entries[0].piece.slice, &b), BATCH_FINE);
    assert_int_equal(b.attributes, 0);
    assert_int_equal(b.max_timestamp_ms, 12345);
    partition_read_close(&r.read);
}

TEST(log_append_time_is_stamped_and_told)
{
    struct trio *t = *state;
    struct topic_config c = t->config;
    struct trio_append *a = &t->append[0];
    struct trio_read r;
    struct record_batch b;
    c.is_log_append_time = true;
    partition_configure(t->node[1]->partition, &c);
    trio_append_piece(t, 1, a, trio_batch(t, 1, 2, 10, 12345, RECORD_BATCH_PLAIN), 1000);
    int64_t now_ms = env_wall_ms(sim_process_env(t->process[1]));
    trio_run(t, 100);
    assert_int_equal(a->result, STATUS_OK);
    assert_int_equal(a->append.log_append_time_ms, now_ms);
    assert_int_equal(trio_read(t, 1, &r, 0, 1000), STATUS_OK);
    record_batch_view(r.read.entries.entries[0].piece.slice, &b);
    assert_true(b.attributes & BATCH_LOG_APPEND_TIME);
    assert_int_equal(b.max_timestamp_ms, now_ms);
    assert_true(record_batch_crc_holds(&b));
    partition_read_close(&r.read);
}

TEST(a_disk_that_is_low_takes_no_records_and_still_trims)
{
    struct trio *t = *state;
    trio_write(t, 1, 5, 10, NULL);
    t->node[1]->shard.is_disk_low = true;
    assert_int_equal(trio_write(t, 1, 1, 10, NULL), STATUS_DISK_FULL);
    t->node[1]->shard.is_disk_low = false;
    assert_int_equal(trio_write(t, 1, 1, 10, NULL), STATUS_OK);
}

TEST_WITH(one_that_follows_takes_nothing_and_reads_while_it_hears_its_leader, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_read r;
    int follower = trio_leader(t) == 1 ? 2 : 1;
    assert_int_equal(trio_write(t, follower, 1, 10, NULL), STATUS_NOT_LEADER);
    assert_int_equal(trio_write(t, trio_leader(t), 1, 10, NULL), STATUS_OK);
    trio_run(t, 200);
    assert_int_equal(trio_read_all(t, follower, 0), 1);
    struct partition_facts f = trio_facts(t, follower);
    assert_int_equal(f.leader_node, trio_leader(t));
    assert_int_equal(f.role, REPLICA_FOLLOWER);
    for (int i = 1; i <= 3; i++)
        if (i != follower) sim_cut(t->process[follower], t->process[i], SIM_BOTH_WAYS);
    trio_run(t, 900);
    assert_int_equal(trio_read(t, follower, &r, 0, 100), STATUS_NOT_LEADER);
    sim_heal_all(t->sim);
}

/* What was committed by the others, and found no room here, is known here and not there for a moment. A
 * reader that is told "out of range" begins anew somewhere else. */
TEST_WITH(a_full_disk_sends_no_reader_away_from_where_it_was, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_read r;
    int full = trio_leader(t);
    size_t served = 0;
    assert_int_equal(trio_write(t, full, 5, 10, NULL), STATUS_OK);
    trio_run(t, 200);
    sim_disk_options(t->disk[full])->write_us = (struct sim_range){ 50000, 50000 };
    sim_disk_fail_always(t->disk[full], SIM_OP_WRITE, "*.log", SIM_FAULT_FULL, 0);
    assert_int_equal(trio_write(t, full, 5, 10, NULL), STATUS_OK);
    assert_int_equal(trio_facts(t, full).high_watermark, 10);
    trio_run(t, 500);
    assert_non_null(trio_facts(t, full).stopped_why);
    sim_disk_heal(t->disk[full]);
    for (int ms = 0; ms < 5000 && served < 100; ms++) {
        enum status s = trio_read(t, full, &r, 7, 4096);
        assert_true(s == STATUS_OK || s == STATUS_NOT_LEADER);
        if (s == STATUS_OK) served += r.read.entries.n;
        partition_read_close(&r.read);
        trio_run(t, 1);
    }
    assert_int_equal(served, 100);
}

/* ---- idempotence ---- */

TEST(a_repeat_of_a_batch_in_flight_joins_it)
{
    struct trio *t = *state;
    struct trio_append *first = &t->append[0], *repeat = &t->append[1], *next = &t->append[2];
    trio_write(t, 1, 4, 10, NULL);
    trio_idempotent(t, 1, first, 77, 0, 0, 3);
    trio_idempotent(t, 1, repeat, 77, 0, 0, 3);
    trio_idempotent(t, 1, next, 77, 0, 3, 2);
    assert_int_equal(trio_facts(t, 1).offset_end, 9);
    trio_run(t, 100);
    assert_int_equal(first->calls + repeat->calls + next->calls, 3);
    assert_int_equal(first->result, STATUS_OK);
    assert_int_equal(repeat->result, STATUS_OK);
    assert_int_equal(first->append.base_offset, 4);
    assert_int_equal(repeat->append.base_offset, 4);
    assert_true(repeat->append.was_appended);
    assert_int_equal(next->append.base_offset, 7);
    assert_int_equal(trio_read_all(t, 1, 0), 9);
}

TEST(one_of_two_that_wait_for_the_same_entry_may_leave)
{
    struct trio *t = *state;
    struct trio_append *first = &t->append[0], *repeat = &t->append[1];
    trio_idempotent(t, 1, first, 77, 0, 0, 3);
    trio_idempotent(t, 1, repeat, 77, 0, 0, 3);
    partition_append_forget(&first->append);
    trio_run(t, 100);
    assert_int_equal(first->calls, 0);
    assert_int_equal(repeat->result, STATUS_OK);
    assert_int_equal(trio_facts(t, 1).high_watermark, 3);
}

/* A client sends its batches ahead: the first may come before this replica serves, the next after. */
TEST(what_was_sent_behind_a_refused_batch_is_refused_alike)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    trio_kill(t, 1, SIM_KILL);
    trio_start(t, 1);
    trio_wait_leader(t);
    trio_idempotent(t, 1, a, 77, 0, 3, 2); /* 0 to 2 were refused */
    trio_run(t, 50);
    assert_int_equal(a->result, STATUS_NOT_LEADER);
    trio_idempotent(t, 1, a, 77, 0, 0, 3);
    trio_run(t, 50);
    assert_int_equal(a->result, STATUS_OK);
    trio_idempotent(t, 1, a, 77, 0, 5, 2); /* 3 and 4 were */
    trio_run(t, 50);
    assert_int_equal(a->result, STATUS_NOT_LEADER);
    assert_int_equal(trio_facts(t, 1).offset_end, 3);
}

/* The same where its topic was not known to this broker when the first came. */
TEST(what_was_sent_before_its_topic_was_known_is_waited_for)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    trio_run(t, 2000);
    partition_found(t->node[1]->partition);
    trio_idempotent(t, 1, a, 77, 0, 3, 2); /* 0 to 2 were refused */
    trio_run(t, 50);
    assert_int_equal(a->result, STATUS_NOT_LEADER);
    assert_int_equal(trio_facts(t, 1).offset_end, 0);
}

/* And where there was no room for the first, and there is for the next. */
TEST(what_was_sent_behind_one_that_found_no_room_is_refused_alike)
{
    struct trio *t = *state;
    struct trio_append *first = &t->append[0], *next = &t->append[1];
    trio_run(t, 2000);
    t->node[1]->shard.is_disk_low = true;
    trio_idempotent(t, 1, first, 77, 0, 0, 3);
    trio_run(t, 1);
    t->node[1]->shard.is_disk_low = false;
    trio_idempotent(t, 1, next, 77, 0, 3, 2);
    trio_run(t, 50);
    assert_int_equal(first->result, STATUS_DISK_FULL);
    assert_int_equal(next->result, STATUS_NOT_LEADER);
    trio_idempotent(t, 1, first, 77, 0, 0, 3);
    trio_idempotent(t, 1, next, 77, 0, 3, 2);
    trio_run(t, 50);
    assert_int_equal(first->result, STATUS_OK);
    assert_int_equal(next->result, STATUS_OK);
}

TEST(a_gap_and_an_old_epoch_are_refused)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    trio_run(t, 1000);
    trio_idempotent(t, 1, a, 77, 1, 0, 3);
    trio_run(t, 50);
    trio_idempotent(t, 1, a, 77, 1, 4, 1);
    trio_run(t, 50);
    assert_int_equal(a->result, STATUS_OUT_OF_ORDER);
    assert_false(a->append.was_appended);
    trio_idempotent(t, 1, a, 77, 0, 3, 1);
    trio_run(t, 50);
    assert_int_equal(a->result, STATUS_PRODUCER_FENCED);
    assert_int_equal(trio_facts(t, 1).offset_end, 3);
}

TEST(a_repeat_after_a_kill_is_known_from_the_log)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    trio_write(t, 1, 4, 10, NULL);
    trio_idempotent(t, 1, a, 77, 0, 0, 3);
    trio_run(t, 50);
    assert_int_equal(a->result, STATUS_OK);
    trio_kill(t, 1, SIM_POWER_LOSS);
    trio_start(t, 1);
    trio_wait_leader(t);
    trio_idempotent(t, 1, a, 77, 0, 0, 3);
    trio_run(t, 50);
    assert_int_equal(a->result, STATUS_OK);
    assert_int_equal(a->append.base_offset, 4);
    assert_int_equal(trio_facts(t, 1).offset_end, 7);
}

/* The state file: what was applied below the checkpoint is not read from the log again. */
TEST(a_repeat_after_a_clean_restart_is_known_from_the_state_file)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    trio_idempotent(t, 1, a, 77, 0, 0, 3);
    trio_write(t, 1, 4, 10, NULL);
    trio_stop(t, 1);
    free(t->node[1]);
    t->node[1] = NULL;
    sim_process_restart(t->process[1]);
    trio_start(t, 1);
    trio_wait_leader(t);
    assert_int_equal(trio_facts(t, 1).high_watermark, 7);
    struct rlog_facts log;
    rlog_facts(replica_log(t->node[1]->replica), &log);
    assert_true(log.checkpoint.index > 3); /* the repeat lies below it */
    trio_idempotent(t, 1, a, 77, 0, 0, 3);
    trio_run(t, 50);
    assert_int_equal(a->result, STATUS_OK);
    assert_int_equal(a->append.base_offset, 0);
    trio_idempotent(t, 1, a, 77, 0, 3, 1);
    trio_run(t, 50);
    assert_int_equal(a->append.base_offset, 7);
}

struct found_state {
    char path[256];
};

static void find_state(void *arg, const char *path, size_t n)
{
    struct found_state *f = arg;
    if (strstr(path, "/state-") != NULL) snprintf(f->path, sizeof f->path, "%s", path);
}

TEST(a_damaged_state_file_makes_the_replica_faulty_and_is_named)
{
    struct trio *t = *state;
    struct found_state found = { { 0 } };
    struct trio_append *a = &t->append[0];
    trio_idempotent(t, 1, a, 77, 0, 0, 3);
    trio_write(t, 1, 4, 10, NULL);
    trio_stop(t, 1);
    sim_disk_walk(t->disk[1], find_state, &found);
    assert_string_not_equal(found.path, "");
    sim_disk_flip(t->disk[1], found.path, 40, 3);
    free(t->node[1]);
    t->node[1] = NULL;
    sim_process_restart(t->process[1]);
    trio_start(t, 1);
    trio_run(t, 3000);
    struct partition_facts f = trio_facts(t, 1);
    assert_false(f.is_serving);
    assert_non_null(f.stopped_why);
    assert_non_null(strstr(f.stopped_why, "state-"));
    assert_int_equal(trio_write(t, 1, 1, 10, NULL), STATUS_NOT_LEADER);
    assert_true(t->node[1]->states > 0);
}

/* What is in the page cache, and what is on the disk, nobody knows then: P8. */
TEST(a_state_file_that_cannot_be_written_ends_the_process)
{
    struct trio *t = *state;
    trio_write(t, 1, 4, 10, NULL);
    sim_disk_fail_next(t->disk[1], SIM_OP_WRITE, "*/state-*", 1, SIM_FAULT_IO, 0);
    replica_checkpoint(t->node[1]->replica, 0);
    trio_run(t, 500);
    assert_false(trio_lives(t, 1));
    assert_non_null(strstr(sim_process_fatal(t->process[1]), "write"));
}

TEST(a_state_file_that_finds_no_room_leaves_what_there_is_to_others)
{
    struct trio *t = *state;
    struct found_state found = { { 0 } };
    trio_write(t, 1, 4, 10, NULL);
    sim_disk_fail_always(t->disk[1], SIM_OP_WRITE, "*/state-*", SIM_FAULT_FULL, 0);
    replica_checkpoint(t->node[1]->replica, 0);
    trio_run(t, 500);
    sim_disk_walk(t->disk[1], find_state, &found);
    assert_string_equal(found.path, "");
    sim_disk_heal(t->disk[1]);
    trio_run(t, 2000);
    sim_disk_walk(t->disk[1], find_state, &found);
    assert_string_not_equal(found.path, "");
}

/* ---- leaders change ---- */

TEST_WITH(what_waits_when_leadership_is_lost_hears_that_its_outcome_is_unknown, setup_three,
          teardown)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    int leader = trio_leader(t);
    trio_write(t, leader, 2, 10, NULL);
    for (int i = 1; i <= 3; i++)
        if (i != leader) sim_cut(t->process[leader], t->process[i], SIM_BOTH_WAYS);
    trio_append_piece(t, leader, a, trio_batch(t, leader, 3, 10, 0, RECORD_BATCH_PLAIN), 60000);
    trio_run(t, 5000); /* check-quorum: it steps down by itself; the others elect */
    assert_int_equal(trio_facts(t, leader).is_serving, false);
    int next = trio_leader(t);
    assert_true(next != 0 && next != leader);
    assert_int_equal(trio_write(t, next, 5, 10, NULL), STATUS_OK);
    sim_heal_all(t->sim);
    trio_run(t, 5000);
    assert_int_equal(a->calls, 1);
    assert_int_equal(a->result, STATUS_LEADERSHIP_LOST);
    assert_true(a->append.was_appended);
    next = trio_wait_leader(t);
    assert_int_equal(trio_read_all(t, next, 0), 7); /* the three are gone, nothing has a hole */
}

TEST_WITH(a_repeat_at_the_new_leader_is_answered_with_the_first_offset, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    int leader = trio_leader(t);
    trio_write(t, leader, 4, 10, NULL);
    trio_idempotent(t, leader, a, 9, 0, 0, 3);
    trio_run(t, 500);
    assert_int_equal(a->result, STATUS_OK);
    for (int i = 1; i <= 3; i++) assert_int_equal(trio_facts(t, i).high_watermark, 7);
    trio_kill(t, leader, SIM_KILL);
    trio_run(t, 100);
    int next = trio_wait_leader(t);
    assert_true(next != leader);
    trio_idempotent(t, next, a, 9, 0, 0, 3);
    trio_run(t, 200);
    assert_int_equal(a->result, STATUS_OK);
    assert_int_equal(a->append.base_offset, 4);
    assert_int_equal(trio_facts(t, next).offset_end, 7);
}

/* The followers' last words wait in its sockets: it takes them for new, and itself for the leader. */
TEST_WITH(a_leader_that_slept_calls_nobody_out_of_order, setup_three, teardown)
{
    struct trio *t = *state;
    int32_t sequence = 0;
    for (uint64_t awake_ms = 0; awake_ms < 200; awake_ms += 5) {
        int old = trio_wait_leader(t);
        trio_idempotent(t, old, &t->append[0], 9, 0, sequence, 3);
        trio_run(t, 2000 + awake_ms);
        assert_int_equal(t->append[0].result, STATUS_OK);
        sim_process_pause(t->process[old]);
        trio_run(t, 1500);
        int next = trio_wait_leader(t);
        assert_int_not_equal(next, old);
        trio_idempotent(t, next, &t->append[1], 9, 0, sequence + 3, 3);
        trio_run(t, 500);
        assert_int_equal(t->append[1].result, STATUS_OK);
        sim_process_resume(t->process[old]);
        trio_run(t, awake_ms);
        trio_idempotent(t, old, &t->append[2], 9, 0, sequence + 6, 3);
        trio_run(t, 6000);
        assert_int_equal(t->append[2].calls, 1);
        assert_int_equal(t->append[2].result, STATUS_NOT_LEADER);
        sequence += 6;
    }
}

/* Its client sent one to the leader before, which hangs, and the next to this one: to call that out of order
 * ends an idempotent producer of librdkafka if it gave the first up in the meantime. */
TEST_WITH(what_was_sent_behind_a_batch_that_hangs_elsewhere_waits_for_it, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    int old = trio_leader(t);
    trio_idempotent(t, old, a, 77, 0, 0, 3);
    trio_run(t, 200);
    sim_process_pause(t->process[old]);
    trio_run(t, 5000);
    int next = trio_wait_leader(t);
    trio_idempotent(t, next, a, 77, 0, 5, 2);
    trio_run(t, 50);
    assert_int_equal(a->result, STATUS_NOT_LEADER);
    trio_idempotent(t, next, a, 77, 0, 3, 2);
    trio_run(t, 50);
    assert_int_equal(a->result, STATUS_OK);
    trio_idempotent(t, next, a, 77, 0, 7, 2); /* now it writes here, and this is a gap */
    trio_run(t, 50);
    assert_int_equal(a->result, STATUS_OUT_OF_ORDER);
    sim_process_resume(t->process[old]);
    trio_run(t, 2000);
}

TEST_WITH(a_batch_lost_with_its_leadership_is_taken_when_that_leader_leads_again, setup_three,
          teardown)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    int leader = trio_leader(t);
    for (int i = 1; i <= 3; i++)
        if (i != leader) sim_cut(t->process[leader], t->process[i], SIM_BOTH_WAYS);
    trio_idempotent(t, leader, a, 9, 0, 0, 3);
    trio_run(t, 5000);
    int next = trio_leader(t);
    assert_int_equal(trio_write(t, next, 5, 10, NULL), STATUS_OK);
    sim_heal_all(t->sim);
    trio_run(t, 5000);
    assert_int_equal(a->result, STATUS_LEADERSHIP_LOST);
    for (int i = 0; i < 20 && (next = trio_wait_leader(t)) != leader; i++) {
        trio_kill(t, next, SIM_KILL);
        trio_start(t, next);
        trio_run(t, 3000);
    }
    assert_int_equal(next, leader);
    trio_idempotent(t, leader, a, 9, 0, 0, 3);
    trio_run(t, 200);
    assert_int_equal(a->result, STATUS_OK);
    assert_int_equal(a->append.base_offset, 5);
}

TEST_WITH(terms_and_offsets_say_where_two_logs_part, setup_three, teardown)
{
    struct trio *t = *state;
    uint32_t found;
    uint64_t end;
    int leader = trio_leader(t);
    uint32_t first = trio_facts(t, leader).term;
    trio_write(t, leader, 4, 10, NULL);
    trio_kill(t, leader, SIM_KILL);
    trio_run(t, 100);
    int next = trio_wait_leader(t);
    uint32_t second = trio_facts(t, next).term;
    trio_write(t, next, 6, 10, NULL);
    struct partition *p = t->node[next]->partition;
    assert_true(second > first);
    assert_true(partition_epoch_end(p, first, &found, &end));
    assert_int_equal(found, first);
    assert_int_equal(end, 4);
    assert_true(partition_epoch_end(p, second, &found, &end));
    assert_int_equal(found, second);
    assert_int_equal(end, 10);
    assert_false(partition_epoch_end(p, second + 1, &found, &end));
    assert_int_equal(partition_epoch_at(p, 3), first);
    assert_int_equal(partition_epoch_at(p, 4), second);
}

/* A leader of this moment has no own-term commit yet while its followers are away. */
TEST_WITH(an_append_waits_for_serving_at_most_half_a_second, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    int leader = trio_leader(t);
    trio_kill(t, leader, SIM_KILL);
    int candidate = 0;
    for (int ms = 0; ms < 3000 && candidate == 0; ms++) {
        trio_run(t, 1);
        for (int i = 1; i <= 3; i++)
            if (i != leader && partition_is_about_to_serve(t->node[i]->partition)) candidate = i;
    }
    assert_true(candidate != 0);
    for (int i = 1; i <= 3; i++)
        if (i != leader && i != candidate) sim_process_pause(t->process[i]);
    uint64_t began_ms = sim_now_ms(t->sim);
    trio_append(t, candidate, a, 1, 10);
    trio_run(t, 400);
    assert_int_equal(a->calls, 0);
    trio_run(t, 200);
    assert_int_equal(a->calls, 1);
    assert_int_equal(a->result, STATUS_NOT_LEADER);
    assert_false(a->append.was_appended);
    assert_in_range(a->at_ms - began_ms, 499, 502);
    for (int i = 1; i <= 3; i++)
        if (i != leader && i != candidate) sim_process_resume(t->process[i]);
    trio_run(t, 2000);
}

/* What it holds may be more than it knows as committed: it says nothing, least of all "out of range". */
TEST_WITH(a_leader_without_a_commit_of_its_own_answers_no_read, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_read r;
    int leader = trio_leader(t);
    trio_write(t, leader, 5, 10, NULL);
    trio_kill(t, leader, SIM_KILL);
    int candidate = 0;
    for (int ms = 0; ms < 3000 && candidate == 0; ms++) {
        trio_run(t, 1);
        for (int i = 1; i <= 3; i++)
            if (i != leader && partition_is_about_to_serve(t->node[i]->partition)) candidate = i;
    }
    assert_true(candidate != 0);
    int other = 6 - leader - candidate;
    sim_process_pause(t->process[other]);
    for (uint64_t offset = 0; offset <= 5; offset++)
        assert_int_equal(trio_read(t, candidate, &r, offset, 1000), STATUS_NOT_LEADER);
    sim_process_resume(t->process[other]);
    int next = trio_wait_leader(t);
    assert_int_equal(trio_read_all(t, next, 0), 5);
}

TEST_WITH(an_append_that_waits_is_taken_when_the_leader_serves, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    int leader = trio_leader(t);
    trio_write(t, leader, 3, 10, NULL);
    trio_kill(t, leader, SIM_KILL);
    int candidate = 0;
    for (int ms = 0; ms < 3000 && candidate == 0; ms++) {
        sim_run_for(t->sim, 0);
        sim_step(t->sim);
        for (int i = 1; i <= 3; i++)
            if (i != leader && partition_is_about_to_serve(t->node[i]->partition)) candidate = i;
        if (candidate == 0) ms -= sim_now_ms(t->sim) < 60000;
    }
    assert_true(candidate != 0);
    trio_append(t, candidate, a, 1, 10);
    trio_run(t, 400);
    assert_int_equal(a->calls, 1);
    assert_int_equal(a->result, STATUS_OK);
    assert_int_equal(a->append.base_offset, 3);
}

TEST_WITH(a_deadline_in_flight_leaves_the_entry_where_it_is, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    int leader = trio_leader(t);
    for (int i = 1; i <= 3; i++)
        if (i != leader) sim_process_pause(t->process[i]);
    trio_append_piece(t, leader, a, trio_batch(t, leader, 2, 10, 0, RECORD_BATCH_PLAIN), 100);
    trio_run(t, 150);
    assert_int_equal(a->calls, 1);
    assert_int_equal(a->result, STATUS_TIMED_OUT);
    assert_true(a->append.was_appended);
    for (int i = 1; i <= 3; i++)
        if (i != leader) sim_process_resume(t->process[i]);
    trio_run(t, 1000);
    leader = trio_wait_leader(t);
    assert_int_equal(trio_facts(t, leader).high_watermark, 2);
}

/* Appends that a transfer holds up go on when it comes to nothing. */
struct transfer {
    struct replica_transfer op;
    size_t calls;
    enum status result;
};

static void on_transferred(struct replica_transfer *op, enum status result)
{
    struct transfer *x = CONTAINER_OF(op, struct transfer, op);
    x->calls++;
    x->result = result;
}

TEST_WITH(a_transfer_that_fails_lets_the_appends_go_on_that_it_held_up, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0];
    int leader = trio_leader(t), to = leader == 1 ? 2 : 1;
    struct transfer x = { .op = { .to = (uint64_t)to, .timeout_ms = 300, .cb = on_transferred } };
    trio_write(t, leader, 1, 10, NULL);
    trio_kill(t, to, SIM_CRASH_SILENT);
    replica_transfer_start(t->node[leader]->replica, &x.op);
    trio_run(t, 10);
    trio_append(t, leader, a, 1, 10);
    trio_run(t, 100);
    assert_int_equal(a->calls, 0);
    trio_run(t, 1000);
    assert_int_equal(x.calls, 1);
    assert_int_equal(x.result, STATUS_TIMED_OUT);
    assert_int_equal(a->calls, 1);
    assert_int_equal(a->result, STATUS_OK);
}

/* Its client sends it again, and what came behind it, too: in their order. */
TEST_WITH(what_was_sent_behind_one_that_waited_in_vain_is_refused_alike, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_append *first = &t->append[0], *next = &t->append[1];
    int leader = trio_leader(t), to = leader == 1 ? 2 : 1;
    struct transfer x = { .op = { .to = (uint64_t)to, .timeout_ms = 300, .cb = on_transferred } };
    struct record_batch_options o = { .producer_id = 77 };
    trio_run(t, 2000);
    trio_kill(t, to, SIM_CRASH_SILENT);
    replica_transfer_start(t->node[leader]->replica, &x.op);
    trio_run(t, 10);
    trio_append_piece(t, leader, first, trio_batch(t, leader, 3, 10, 0, o), 50);
    trio_idempotent(t, leader, next, 77, 0, 3, 2);
    trio_run(t, 600);
    assert_int_equal(first->result, STATUS_TIMED_OUT);
    assert_false(first->append.was_appended);
    assert_int_equal(next->result, STATUS_NOT_LEADER);
}

/* ---- the log's start ---- */

struct trim {
    struct partition_trim op;
    size_t calls;
    enum status result;
};

static void on_trim(struct partition_trim *op, enum status result)
{
    struct trim *x = CONTAINER_OF(op, struct trim, op);
    x->calls++;
    x->result = result;
}

static enum status trim(struct trio *t, int i, uint64_t offset)
{
    struct trim x = { .op = { .offset = offset, .cb = on_trim } };
    partition_trim_start(t->node[i]->partition, &x.op);
    assert_int_equal(x.calls, 0);
    trio_run(t, 300);
    assert_int_equal(x.calls, 1);
    return x.result;
}

TEST_WITH(the_log_start_moves_on_every_replica_and_survives_a_restart, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_read r;
    int leader = trio_leader(t);
    trio_write(t, leader, 10, 10, NULL);
    assert_int_equal(trim(t, leader, 4), STATUS_OK);
    assert_int_equal(trim(t, leader, 2), STATUS_OK); /* below: nothing to do */
    assert_int_equal(trim(t, leader, 11), STATUS_OUT_OF_RANGE);
    for (int i = 1; i <= 3; i++) assert_int_equal(trio_facts(t, i).log_start_offset, 4);
    assert_int_equal(trio_read(t, leader, &r, 3, 100), STATUS_OUT_OF_RANGE);
    assert_int_equal(trio_read(t, leader, &r, 4, 100), STATUS_OK);
    partition_read_close(&r.read);
    for (int i = 1; i <= 3; i++) trio_kill(t, i, SIM_POWER_LOSS);
    for (int i = 1; i <= 3; i++) trio_start(t, i);
    leader = trio_wait_leader(t);
    trio_run(t, 200);
    for (int i = 1; i <= 3; i++) {
        assert_int_equal(trio_facts(t, i).log_start_offset, 4);
        assert_int_equal(trio_facts(t, i).high_watermark, 10);
    }
}

TEST_WITH(the_log_start_stays_until_its_move_is_committed, setup_three, teardown)
{
    struct trio *t = *state;
    struct trim x = { .op = { .offset = 4, .cb = on_trim } };
    int leader = trio_leader(t);
    trio_write(t, leader, 10, 10, NULL);
    for (int i = 1; i <= 3; i++)
        if (i != leader) sim_cut(t->process[leader], t->process[i], SIM_BOTH_WAYS);
    partition_trim_start(t->node[leader]->partition, &x.op);
    trio_run(t, 200);
    assert_int_equal(x.calls, 0);
    assert_int_equal(trio_facts(t, leader).log_start_offset, 0);
    sim_heal_all(t->sim);
    trio_run(t, 5000);
    assert_int_equal(x.calls, 1);
}

/* It lay in the last file of each, and nobody writes any more. */
TEST_WITH(a_log_that_was_emptied_gives_its_room_back_on_every_replica, setup_three, teardown)
{
    struct trio *t = *state;
    int leader = trio_leader(t);
    for (int i = 0; i < 20; i++)
        assert_int_equal(trio_write(t, leader, 1, KIB(500), NULL), STATUS_OK);
    uint64_t before = sim_disk_used(t->disk[leader]);
    assert_int_equal(trim(t, leader, 20), STATUS_OK);
    for (int round = 0; round < 3; round++) {
        for (int i = 1; i <= 3; i++) partition_retain(t->node[i]->partition, 0);
        trio_run(t, 2000);
    }
    for (int i = 1; i <= 3; i++) assert_true(sim_disk_used(t->disk[i]) + MIB(9) < before);
}

static int setup_small_segments(void **state)
{
    struct topic_config c = topic_config_default();
    c.segment_bytes = 16 << 10;
    c.retention_bytes = 64 << 10;
    c.retention_ms = -1;
    *state = trio_new(1, &c);
    trio_wait_leader(*state);
    return 0;
}

TEST_WITH(retention_by_size_moves_the_start_and_drops_segments, setup_small_segments, teardown)
{
    struct trio *t = *state;
    for (int i = 0; i < 600; i++) assert_int_equal(trio_write(t, 1, 1, 500, NULL), STATUS_OK);
    struct partition *p = t->node[1]->partition;
    uint64_t before = sim_disk_used(t->disk[1]);
    partition_retain(p, env_wall_ms(sim_process_env(t->process[1])));
    trio_run(t, 500);
    struct partition_facts f = trio_facts(t, 1);
    assert_in_range(f.log_start_offset, 400, 520); /* 64 KiB of about 600 bytes each are kept */
    assert_int_equal(f.high_watermark, 600);
    assert_true(sim_disk_used(t->disk[1]) < before);
    assert_int_equal(trio_read_all(t, 1, f.log_start_offset), 600);
}

/* Followers may lack the newest entries of a log, so a checkpoint keeps some hundred, however large. */
TEST_WITH(what_is_deleted_gives_its_room_back_though_nobody_writes_any_more, setup_small_segments,
          teardown)
{
    struct trio *t = *state;
    struct trim x = { .op = { .offset = 39, .cb = on_trim } };
    for (int i = 0; i < 40; i++) assert_int_equal(trio_write(t, 1, 1, 500000, NULL), STATUS_OK);
    trio_run(t, 2000);
    assert_true(sim_disk_used(t->disk[1]) > 39 * 500000);
    partition_trim_start(t->node[1]->partition, &x.op);
    trio_run(t, 5000);
    assert_int_equal(x.calls, 1);
    assert_true(sim_disk_used(t->disk[1]) < 3 * 500000);
    assert_int_equal(trio_read_all(t, 1, 39), 40);
}

TEST_WITH(retention_by_time_asks_the_records, setup_small_segments, teardown)
{
    struct trio *t = *state;
    struct topic_config c = t->config;
    c.retention_bytes = -1;
    c.retention_ms = 10000;
    partition_configure(t->node[1]->partition, &c);
    for (int i = 0; i < 100; i++) trio_write(t, 1, 1, 500, NULL);
    trio_run(t, 60000);
    for (int i = 0; i < 100; i++) trio_write(t, 1, 1, 500, NULL);
    partition_retain(t->node[1]->partition, env_wall_ms(sim_process_env(t->process[1])));
    trio_run(t, 500);
    assert_in_range(trio_facts(t, 1).log_start_offset, 70, 100);
    assert_int_equal(trio_facts(t, 1).high_watermark, 200);
}

/* Where a file ended says how old they are at least; also to whoever starts later. */
TEST_WITH(records_without_a_time_go_when_their_file_is_old, setup_small_segments, teardown)
{
    struct trio *t = *state;
    struct topic_config c = t->config;
    c.retention_bytes = -1;
    c.retention_ms = 10000;
    partition_configure(t->node[1]->partition, &c);
    for (int i = 0; i < 100; i++) {
        trio_append_piece(t, 1, t->append, trio_batch(t, 1, 1, 500, -1, RECORD_BATCH_PLAIN), 1000);
        trio_run(t, 20);
        assert_int_equal(t->append[0].result, STATUS_OK);
    }
    partition_retain(t->node[1]->partition, env_wall_ms(sim_process_env(t->process[1])));
    trio_run(t, 500);
    assert_int_equal(trio_facts(t, 1).log_start_offset, 0);
    trio_kill(t, 1, SIM_POWER_LOSS);
    t->config = c;
    trio_start(t, 1);
    trio_wait_leader(t);
    trio_run(t, 20000);
    partition_retain(t->node[1]->partition, env_wall_ms(sim_process_env(t->process[1])));
    trio_run(t, 500);
    assert_in_range(trio_facts(t, 1).log_start_offset, 70, 100);
}

/* ---- the end of a topic ---- */

struct closing {
    struct partition_closing op;
    size_t calls;
    enum status result;
};

static void on_closing(struct partition_closing *op, enum status result)
{
    struct closing *x = CONTAINER_OF(op, struct closing, op);
    x->calls++;
    x->result = result;
}

TEST_WITH(after_the_closing_batch_nothing_is_appended_by_anybody_ever, setup_three, teardown)
{
    struct trio *t = *state;
    struct closing x = { .op = { .cb = on_closing } };
    int leader = trio_leader(t);
    trio_write(t, leader, 3, 10, NULL);
    assert_int_equal(partition_close_topic(t->node[leader]->partition, &x.op), STATUS_OK);
    trio_run(t, 300);
    assert_int_equal(x.calls, 1);
    assert_int_equal(x.result, STATUS_OK);
    for (int i = 1; i <= 3; i++) {
        assert_true(trio_facts(t, i).is_closing_committed);
        assert_true(t->node[i]->states > 0);
    }
    assert_int_equal(trio_write(t, leader, 1, 10, NULL), STATUS_DELETED);
    for (int i = 1; i <= 3; i++) trio_kill(t, i, SIM_POWER_LOSS);
    for (int i = 1; i <= 3; i++) trio_start(t, i);
    leader = trio_wait_leader(t);
    trio_run(t, 300);
    for (int i = 1; i <= 3; i++) assert_true(trio_facts(t, i).is_closing_committed);
    assert_int_equal(trio_write(t, leader, 1, 10, NULL), STATUS_DELETED);
}

/* ---- the end of the process ---- */

TEST_WITH(an_end_answers_what_waits_in_line, setup_three, teardown)
{
    struct trio *t = *state;
    struct trio_append *a = &t->append[0], *b = &t->append[1];
    int leader = trio_leader(t);
    trio_append(t, leader, a, 1, 10);
    partition_end(t->node[leader]->partition);
    trio_append(t, leader, b, 1, 10);
    trio_run(t, 200);
    assert_int_equal(a->result, STATUS_OK); /* it was on its way */
    assert_int_equal(b->calls, 1);
    assert_int_equal(b->result, STATUS_CLOSED);
    assert_false(trio_facts(t, leader).is_serving);
}

TEST_FIXTURE(setup_one, teardown)
