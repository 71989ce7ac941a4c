/* When a Fetch is answered, and with how much: a broker with its controller on virtual time. */
#include "broker/broker.h"
#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim_device.h"
#include "tests/unit/broker/handlers/fetch_fixture.h"

static int setup(void **state)
{
    struct scene *s = *state = scene_new(1);
    s->empty = create(s, "empty");
    s->unknown = (struct uuid){ { 7 } };
    return 0;
}

TEST(at_the_end_it_waits)
{
    want(*state, ((struct scene *)*state)->full, 3);
    assert_true(fetch(*state).has_waited);
}

TEST(more_than_the_answer_may_hold_is_not_waited_for)
{
    struct scene *s = *state;
    want(s, s->full, 0);
    s->q.max_bytes = 1500;
    s->q.min_bytes = 100000;
    struct seen seen = fetch(s);
    assert_false(seen.has_waited);
    assert_int_equal(seen.batches, 1);
}

/* fetch.min.bytes as large as a partition's share, and batches that do not fill it to the byte. */
TEST(a_share_that_the_next_batch_does_not_fit_into_is_full)
{
    struct scene *s = *state;
    want(s, s->full, 0)->max_bytes = 2500;
    s->q.min_bytes = 2500;
    struct seen seen = fetch(s);
    assert_false(seen.has_waited);
    assert_int_equal(seen.batches, 2);
}

/* There is no room for its records: all the more it must hear that it will never get any. */
TEST(an_offset_out_of_range_is_told_in_a_full_answer_too)
{
    struct scene *s = *state;
    want(s, s->full, 0);
    want(s, s->empty, 9);
    s->q.max_bytes = 1;
    struct seen seen = fetch(s);
    assert_int_equal(seen.batches, 1);
    assert_int_equal(seen.errors[1], KAFKA_OFFSET_OUT_OF_RANGE);
}

TEST(who_asks_for_nothing_is_answered_at_once)
{
    assert_false(fetch(*state).has_waited);
}

TEST(a_topic_that_is_gone_lets_the_others_wait)
{
    struct scene *s = *state;
    want(s, s->unknown, 0);
    struct seen seen = fetch(s);
    assert_false(seen.has_waited);
    assert_int_equal(seen.errors[0], KAFKA_UNKNOWN_TOPIC_ID);
    want(s, s->empty, 0);
    assert_true(fetch(s).has_waited);
    s->parts[1].fetch_offset = 9;
    seen = fetch(s);
    assert_false(seen.has_waited);
    assert_int_equal(seen.errors[1], KAFKA_OFFSET_OUT_OF_RANGE);
}

/* It names nothing any more, and waits for what it named before. */
TEST(a_session_waits_for_what_it_was_told_once)
{
    struct scene *s = *state;
    want(s, s->full, 3);
    s->q.session_epoch = 0;
    s->q.max_wait_ms = 0;
    struct seen seen = fetch(s);
    assert_int_not_equal(seen.session, 0);
    s->q.topics.n = 0;
    s->q.session_id = seen.session;
    s->q.session_epoch = 1;
    s->q.max_wait_ms = WAIT_MS;
    assert_true(fetch(s).has_waited);
    write_one(s, s->full);
    s->q.session_epoch = 2;
    seen = fetch(s);
    assert_false(seen.has_waited);
    assert_int_equal(seen.batches, 1);
    assert_int_equal(fetch(s).error, KAFKA_INVALID_FETCH_SESSION_EPOCH);
}

/* The older one has no field in which to say that a log has diverged. */
TEST(a_session_goes_on_in_an_older_version)
{
    struct scene *s = *state;
    want(s, s->full, 7)->last_fetched_epoch = 0;
    s->topics[0].name = slice_of_text("full");
    s->q.session_epoch = 0;
    s->version = 12;
    struct seen seen = fetch(s);
    assert_true(seen.has_diverged);
    s->q.topics.n = 0;
    s->q.session_id = seen.session;
    s->q.session_epoch = 1;
    s->version = 11;
    assert_int_equal(fetch(s).errors[0], KAFKA_OFFSET_OUT_OF_RANGE);
}

/* With each batch that comes it looks again at all that there are: that must not use up its memory. */
TEST(many_small_batches_are_there_when_the_wait_is_over)
{
    enum { BATCHES = 12000, MORE = 200 };
    struct scene *s = *state;
    struct question x;
    struct kafka *own = s->k, *other = kafka_new(s->f, "other", (int[]){ 1, 0 });
    for (int i = 0; i < 10; i++) write_batches(s, s->empty, BATCHES / 10, 1);
    want(s, s->empty, 0)->max_bytes = 50 << 20;
    s->q.max_bytes = s->q.min_bytes = 50 << 20;
    s->q.max_wait_ms = 10000;
    fetch_send(s, &x);
    s->k = other;
    for (int i = 0; i < MORE; i++) write_one(s, s->empty);
    s->k = own;
    assert_false(x.is_done);
    assert_int_equal(fetch_see(s, &x).batches, BATCHES + MORE);
    kafka_free(other);
}

/* ---- what happens while the disk is read ---- */

/* "full" is on disk alone, and that takes its time; "empty" is looked at before it. Someone else acts on a
 * connection of his own. */
static struct kafka *begin_on_disk(struct scene *s, struct question *x)
{
    flotilla_stop(s->f, BROKER(1));
    flotilla_start(s->f, BROKER(1));
    flotilla_settle(s->f, 20000);
    struct kafka *other = kafka_new(s->f, "other", (int[]){ 1, 0 });
    want(s, s->empty, 0);
    want(s, s->full, 0);
    s->q.min_bytes = 4000; /* a batch more than there is */
    assert_int_equal(fetch(s).batches, 3);
    sim_options(s->k->sim)->job_us[ENV_JOB_READ] = (struct sim_range){ 200000, 200000 };
    fetch_send(s, x);
    flotilla_run(s->f, 50);
    return other;
}

TEST(what_is_written_while_another_partition_is_read_ends_the_wait)
{
    struct scene *s = *state;
    struct question x;
    struct kafka *own = s->k;
    s->k = begin_on_disk(s, &x);
    write_one(s, s->empty);
    kafka_free(s->k);
    s->k = own;
    struct seen seen = fetch_see(s, &x);
    assert_int_equal(seen.batches, 4);
    assert_false(seen.has_waited);
}

TEST(a_topic_may_go_while_another_is_read)
{
    struct scene *s = *state;
    struct question x;
    struct kafka *other = begin_on_disk(s, &x);
    assert_int_equal(kafka_delete_topic(other, "empty", 20000, NULL), 0);
    flotilla_run(s->f, 100);
    assert_int_equal(fetch_see(s, &x).batches, 3);
    flotilla_run(s->f, 5000);
    assert_true(flotilla_is_alive(s->f, BROKER(1)));
    kafka_free(other);
}

/* ---- little memory ---- */

/* "full" and "empty" have records, and all of them are on disk alone, which takes its time. */
static void put_on_disk(struct scene *s)
{
    write_one(s, s->empty);
    flotilla_stop(s->f, BROKER(1));
    flotilla_start(s->f, BROKER(1));
    flotilla_settle(s->f, 20000);
    flotilla_run(s->f, 100); /* ready is not elected */
    sim_options(s->k->sim)->job_us[ENV_JOB_READ] = (struct sim_range){ 200000, 200000 };
}

/* Where the reserve begins. */
static size_t short_at(const struct account *a)
{
    return a->limit_bytes / 4 * 3;
}

/* Others take as much as is missing. */
static void use_memory(struct account *a, size_t bytes)
{
    if (a->used_bytes < bytes) account_add(a, bytes - a->used_bytes);
    account_subtract(a, a->used_bytes - bytes);
}

TEST(response_is_sized_to_the_free_memory)
{
    struct scene *s = *state;
    write_batches(s, s->full, 60, 10000);
    put_on_disk(s);
    use_memory(&flotilla_broker(s->f, 1)->node.account,
               short_at(&flotilla_broker(s->f, 1)->node.account) - MIB(4));
    want(s, s->full, 3);
    s->q.min_bytes = 500000;
    struct seen seen = fetch(s);
    assert_in_range(seen.batches, 20, 26); /* a sixteenth of 4 MiB */
    assert_false(seen.has_waited);
}

TEST(new_consumer_reads_from_disk_while_others_hold_the_unreserved_memory)
{
    struct scene *s = *state;
    put_on_disk(s);
    struct account *a = &flotilla_broker(s->f, 1)->node.account;
    use_memory(a, short_at(a) + 100000);
    want(s, s->full, 0);
    struct seen seen = fetch(s);
    assert_int_equal(seen.batches, 3);
    assert_false(seen.has_waited);
}

TEST(fetch_without_memory_waits_and_continues_when_memory_is_freed)
{
    struct scene *s = *state;
    struct question x;
    put_on_disk(s);
    struct account *a = &flotilla_broker(s->f, 1)->node.account;
    size_t held_bytes = a->limit_bytes / 16 * 15 - a->used_bytes;
    account_add(a, held_bytes);
    want(s, s->full, 0);
    fetch_send(s, &x);
    flotilla_run(s->f, 400);
    assert_false(x.is_done);
    account_subtract(a, held_bytes);
    struct seen seen = fetch_see(s, &x);
    assert_int_equal(seen.batches, 3);
    assert_false(seen.has_waited);
}

TEST(batch_that_does_not_fit_is_read_once_until_memory_is_freed)
{
    struct scene *s = *state;
    struct question x;
    write_batches(s, s->full, 1, 10000);
    put_on_disk(s);
    struct account *a = &flotilla_broker(s->f, 1)->node.account;
    size_t held_bytes = a->limit_bytes / 8 * 7 - 9000 - a->used_bytes;
    account_add(a, held_bytes);
    want(s, s->full, 3)->max_bytes = 100;
    s->q.max_wait_ms = 10000;
    fetch_send(s, &x);
    flotilla_run(s->f, 300);
    uint64_t reads = sim_disk_ops(flotilla_disk(s->f, BROKER(1)), SIM_OP_READ);
    flotilla_run(s->f, 1000);
    assert_false(x.is_done);
    assert_int_equal(sim_disk_ops(flotilla_disk(s->f, BROKER(1)), SIM_OP_READ), reads);
    account_subtract(a, held_bytes);
    assert_int_equal(fetch_see(s, &x).batches, 1);
}

/* fetch.min.bytes may be large, and fetch.max.wait.ms minutes. */
TEST(fetch_that_waits_for_more_records_holds_none)
{
    struct scene *s = *state;
    struct question x;
    write_batches(s, s->full, 100, 1000);
    put_on_disk(s);
    want(s, s->full, 0);
    s->q.min_bytes = 200000;
    s->q.max_wait_ms = 10000;
    const struct account *a = &flotilla_broker(s->f, 1)->node.account;
    size_t before_bytes = a->used_bytes;
    fetch_send(s, &x);
    flotilla_run(s->f, 500);
    assert_false(x.is_done);
    assert_true(a->used_bytes < before_bytes + 100000);
    assert_int_equal(fetch_see(s, &x).batches, 103);
}

/* ---- what a wait for min_bytes reads ---- */

enum { COLD_BATCHES = 20, COLD_BYTES = 10000 * COLD_BATCHES, WAKES = 20 };

static void want_cold_and_idle(struct scene *s)
{
    write_batches(s, s->full, COLD_BATCHES, COLD_BYTES / COLD_BATCHES);
    put_on_disk(s);
    sim_options(s->k->sim)->job_us[ENV_JOB_READ] = (struct sim_range){ 100, 100 };
    want(s, s->full, 3);
    want(s, s->empty, 1);
}

/* The last of the writes to "empty" completes min_bytes. */
static void assert_wakes_read_nothing(struct scene *s)
{
    struct scene producer = { .k = kafka_new(s->f, "producer", (int[]){ 1, 0 }) };
    const struct sim_disk *disk = flotilla_disk(s->f, BROKER(1));
    uint64_t before = sim_disk_read_bytes(disk);
    struct question x;
    s->q.min_bytes = COLD_BYTES + 10000;
    fetch_send(s, &x);
    flotilla_run(s->f, 50);
    uint64_t counted = sim_disk_read_bytes(disk);
    for (int i = 0; i < WAKES; i++) write_batches(&producer, s->empty, 1, 1);
    assert_false(x.is_done);
    assert_int_equal(sim_disk_read_bytes(disk), counted);
    write_batches(&producer, s->empty, 1, 10000);
    struct seen seen = fetch_see(s, &x);
    assert_false(seen.has_waited);
    assert_int_equal(seen.batches, COLD_BATCHES + WAKES + 1);
    assert_in_range(sim_disk_read_bytes(disk) - before, COLD_BYTES, COLD_BYTES * 21 / 20);
    kafka_free(producer.k);
}

TEST(waiting_fetch_reads_each_record_once)
{
    want_cold_and_idle(*state);
    assert_wakes_read_nothing(*state);
}

TEST(waiting_read_committed_fetch_reads_each_record_once)
{
    struct scene *s = *state;
    want_cold_and_idle(s);
    s->q.isolation_level = 1;
    assert_wakes_read_nothing(s);
}

TEST(waiting_session_keeps_its_counts_when_a_parked_partition_wakes)
{
    struct scene *s = *state;
    want_cold_and_idle(s);
    s->q.session_epoch = 0;
    s->q.session_id = fetch(s).session;
    s->q.topics.n = 0;
    s->q.session_epoch++;
    assert_int_equal(fetch(s).batches, COLD_BATCHES);
    s->q.session_epoch++;
    assert_wakes_read_nothing(s);
}

TEST(records_that_are_partly_on_disk_wait_for_min_bytes_and_come_together)
{
    struct scene *s = *state;
    want_cold_and_idle(s);
    write_one(s, s->full);
    s->q.min_bytes = 2 * COLD_BYTES;
    struct seen seen = fetch(s);
    assert_true(seen.has_waited);
    assert_int_equal(seen.batches, COLD_BATCHES + 1);
}

TEST(backlog_on_disk_above_the_partitions_limit_does_not_wait_for_min_bytes)
{
    struct scene *s = *state;
    want_cold_and_idle(s);
    s->parts[0].max_bytes = COLD_BYTES / 2;
    s->q.min_bytes = 2 * COLD_BYTES;
    struct seen seen = fetch(s);
    assert_false(seen.has_waited);
    assert_int_equal(seen.batches, COLD_BATCHES / 2 - 1);
}

TEST(consumer_in_an_older_segment_does_not_wait_for_min_bytes)
{
    struct scene *s = *state;
    static const char *const settings[] = { "segment.bytes", "1048576", NULL };
    assert_int_equal(kafka_create_configured(s->k, "rolled", 1, settings, 20000, NULL), 0);
    struct uuid rolled = find_topic(s, "rolled");
    for (int i = 0; i < 3; i++) write_batches(s, rolled, 50, 10000);
    put_on_disk(s);
    want(s, rolled, 0)->max_bytes = s->q.max_bytes = s->q.min_bytes = 2 << 20;
    struct seen seen = fetch(s);
    assert_false(seen.has_waited);
    assert_in_range(seen.batches, 1, 149);
}

TEST(offset_out_of_range_ends_the_wait_for_min_bytes)
{
    struct scene *s = *state;
    want(s, s->full, 0);
    want(s, s->empty, 5);
    s->q.min_bytes = 100000;
    struct seen seen = fetch(s);
    assert_false(seen.has_waited);
    assert_int_equal(seen.batches, 3);
    assert_int_equal(seen.errors[1], KAFKA_OFFSET_OUT_OF_RANGE);
}

/* Some room is always left, and a read brings one batch at least. */
TEST(a_full_answer_does_not_read_all_other_partitions_in_vain)
{
    struct scene *s = *state;
    struct fetch_partition many[50];
    put_on_disk(s);
    many[0] = *want(s, s->full, 0);
    for (size_t i = 1; i < 50; i++) many[i] = many[0];
    s->topics[0].partitions = (struct fetch_partition_array){ .at = many, .n = 50 };
    s->q.max_bytes = 1500;
    uint64_t before = sim_disk_ops(flotilla_disk(s->f, BROKER(1)), SIM_OP_READ);
    assert_int_equal(fetch(s).batches, 1);
    assert_in_range(sim_disk_ops(flotilla_disk(s->f, BROKER(1)), SIM_OP_READ) - before, 1, 49);
}

/* ---- a leader that does not serve yet ---- */

static int setup_three(void **state)
{
    *state = scene_new(3);
    return 0;
}

/* n of the broker that has won an election of "full" and has nothing committed yet. */
static int new_leader(struct scene *s)
{
    for (int ms = 0; ms < 5000; ms++, flotilla_run(s->f, 1)) {
        for (int n = 1; n <= 3; n++) {
            struct broker *b = flotilla_broker(s->f, n);
            if (b != NULL && partition_is_about_to_serve(
                                 catalog_find(b->catalog, s->full, 0, CATALOG_ANY_RAFT_GROUP)))
                return n;
        }
    }
    fail();
    return 0;
}

/* Another partition has records, so nobody waits for this one. */
TEST_WITH(new_leader_without_a_commit_reports_no_high_watermark, setup_three, teardown)
{
    struct scene *s = *state;
    struct uuid alone[4] = { { { 0 } } };
    int dies = flotilla_partition_leader(s->f, "full", 0);
    create_alone(s, alone);
    flotilla_kill(s->f, BROKER(dies), SIM_KILL);
    int n = new_leader(s);
    sim_cut(flotilla_process(s->f, BROKER(n)), flotilla_process(s->f, BROKER(6 - dies - n)),
            SIM_BOTH_WAYS);
    want(s, s->full, 0);
    want(s, alone[n], 0);
    s->at = kafka_at(s->k, n);
    struct seen seen = fetch(s);
    assert_int_equal(seen.errors[0], KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(seen.batches, 1);
    assert_int_equal(seen.high_watermark, -1);
    sim_heal_all(s->k->sim);
}

/* Its readers would ask again and again, and hear each time that there is nothing new (seed 73475). */
TEST_WITH(who_does_not_serve_in_time_is_no_leader, setup_three, teardown)
{
    struct scene *s = *state;
    int dies = flotilla_partition_leader(s->f, "full", 0);
    flotilla_kill(s->f, BROKER(dies), SIM_KILL);
    int n = new_leader(s);
    sim_cut(flotilla_process(s->f, BROKER(n)), flotilla_process(s->f, BROKER(6 - dies - n)),
            SIM_BOTH_WAYS);
    want(s, s->full, 3);
    s->at = kafka_at(s->k, n);
    struct question x;
    fetch_send(s, &x);
    flotilla_run(s->f, 200);
    assert_false(x.is_done); /* it waits for the leader's first commit */
    assert_int_equal(fetch_see(s, &x).errors[0], KAFKA_NOT_LEADER_OR_FOLLOWER);
    sim_heal_all(s->k->sim);
}

/* The brokers' addresses come anew whenever one of them starts, ends or moves: so just when leaders change. */
TEST_WITH(who_leads_elsewhere_is_told_though_brokers_change_meanwhile, setup_three, teardown)
{
    struct scene *s = *state;
    struct uuid alone[4] = { { { 0 } } };
    struct question x;
    create_alone(s, alone);
    flotilla_stop(s->f, BROKER(1));
    flotilla_start(s->f, BROKER(1));
    flotilla_settle(s->f, 20000);
    flotilla_run(s->f, 1000); /* until its partitions serve */
    sim_options(s->k->sim)->job_us[ENV_JOB_READ] = (struct sim_range){ 1500000, 1500000 };
    want(s, alone[2], 0);
    want(s, alone[1], 0);
    s->at = kafka_at(s->k, 1);
    fetch_send(s, &x);
    flotilla_run(s->f, 20);
    flotilla_kill(s->f, BROKER(3), SIM_KILL);
    flotilla_start(s->f, BROKER(3));
    struct seen seen = fetch_see(s, &x);
    assert_int_equal(seen.errors[0], KAFKA_NOT_LEADER_OR_FOLLOWER);
    assert_int_equal(seen.batches, 1);
    assert_int_equal(seen.endpoint, 2);
}

TEST_FIXTURE(setup, teardown)
