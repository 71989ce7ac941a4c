/* One broker of three is sick: it stalls, or has little CPU time, a slow disk or a slow link.
 *
 * SB1  From ten seconds on, nine in ten records reach a consumer within a second.
 * SB2  The status names that broker and the reason, and the broker leads nothing until it is well.
 * SB3  No broker is named if all are equally sick, after one long pause, or for one slow link.
 * SB4  A load that saturates any of three equal brokers causes at most one hand-over. */
#include "tests/lib/c/test.h"

#include "common/node/node.h"
#include "common/raft/replica_private.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/sim_operator.h"

enum { BROKERS = 3, PARTITIONS_MAX = 6, SICK = 1, TIMEOUT_MS = 60000 };
enum { ONSET_MS = 10000, WATCHED_S = 20 };

struct sickness {
    enum slow_reason reason;
    struct sim_range stall_ms, awake_ms;
    uint32_t core_ppm;
    uint64_t sync_ms, one_way_ms;
};

struct patient {
    struct sim_process *process;
    const struct sickness *sickness; /* NULL: it is well */
    uint64_t longest_stall_ms;
};

struct scene {
    struct flotilla *f;
    struct kafka *producer, *consumers[PARTITIONS_MAX];
    struct sysadmin *admin;
    int partitions;
    struct kafka_writer *writers[PARTITIONS_MAX];
    struct kafka_reader *readers[PARTITIONS_MAX];
    struct patient patients[BROKERS + 1];
};

static int led_by_sick(struct scene *s)
{
    int n = 0;
    for (int i = 0; i < s->partitions; i++) n += flotilla_partition_leader(s->f, "t", i) == SICK;
    return n;
}

static bool sick_leads(void *s)
{
    return led_by_sick(s) > 0;
}

static void scene_begin(struct scene *s, uint64_t seed, int partitions)
{
    static const int bootstrap[] = { 2, 3, 0 };
    *s = (struct scene){ .f = begin(seed, 1, BROKERS), .partitions = partitions };
    s->producer = kafka_new(s->f, "producer", bootstrap);
    s->admin = sysadmin_new(s->f, "operator");
    create(s->producer, "t", partitions, BROKERS);
    WANT(s->f, sysadmin_settle(s->admin, TIMEOUT_MS));
    for (int i = 0; i < partitions; i++) {
        char name[32];
        snprintf(name, sizeof name, "client%d", i);
        s->consumers[i] = kafka_new(s->f, name, bootstrap);
        s->writers[i] = kafka_writer_new(s->producer, name, "t", i, (struct sim_range){ 50, 150 });
        s->readers[i] = kafka_reader_new(s->consumers[i], "t", i);
        kafka_reader_avoid_followers(s->readers[i]);
    }
    flotilla_run(s->f, 2000);
    WANT(s->f, sick_leads(s));
}

static void scene_end(struct scene *s)
{
    for (int i = 0; i < s->partitions; i++) kafka_writer_stop(s->writers[i]);
    flotilla_run(s->f, 5000);
    for (int i = 0; i < s->partitions; i++) {
        kafka_check_so_far(s->readers[i], &s->writers[i], 1);
        kafka_free(s->consumers[i]);
    }
    sysadmin_free(s->admin);
    end(s->f, s->producer);
}

static uint64_t draw(struct sim *sim, struct sim_range r)
{
    return r.min + sim_random(sim, r.max - r.min + 1);
}

/* The stalls grow gradually, so that the grace for each covers the next. */
static void stutter(void *arg)
{
    struct patient *p = arg;
    struct sim *sim = sim_process_sim(p->process);
    if (sim_process_is_paused(p->process)) {
        sim_process_resume(p->process);
        if (p->sickness != NULL) sim_at(sim, draw(sim, p->sickness->awake_ms), stutter, p);
    } else if (p->sickness != NULL) {
        uint64_t ms = draw(sim, p->sickness->stall_ms);
        if (ms > p->longest_stall_ms) ms = p->longest_stall_ms;
        p->longest_stall_ms += ms / 2;
        sim_process_pause(p->process);
        sim_at(sim, ms, stutter, p);
    }
}

static void delay_link(struct scene *s, int a, int b, uint64_t one_way_ms)
{
    sim_link_delay(flotilla_process(s->f, BROKER(a)), flotilla_process(s->f, BROKER(b)),
                   SIM_BOTH_WAYS, (struct sim_range){ one_way_ms * 1000, one_way_ms * 1100 });
}

static void sicken(struct scene *s, int broker, const struct sickness *x)
{
    struct patient *p = &s->patients[broker];
    *p = (struct patient){ flotilla_process(s->f, BROKER(broker)), x, 200 };
    if (x->stall_ms.max > 0) stutter(p);
    sim_process_limit_cpu(p->process, x->core_ppm);
    if (x->sync_ms > 0)
        sim_disk_fail_always(sim_process_disk(p->process), SIM_OP_SYNC | SIM_OP_SYNCFS, NULL,
                             SIM_FAULT_HANG, x->sync_ms);
    for (int other = 1; other <= BROKERS && x->one_way_ms > 0; other++)
        if (other != broker) delay_link(s, broker, other, x->one_way_ms);
}

static void heal(struct scene *s, int broker)
{
    struct patient *p = &s->patients[broker];
    p->sickness = NULL;
    sim_process_limit_cpu(p->process, 0);
    sim_disk_heal(sim_process_disk(p->process));
    for (int other = 1; other <= BROKERS; other++)
        if (other != broker) delay_link(s, broker, other, 1);
}

static void expect_status(struct scene *s, enum slow_reason of_sick)
{
    struct arena arena;
    struct cluster_status_response status;
    arena_init(&arena, MIB(16));
    WANT(s->f, sysadmin_status(s->admin, &arena, &status));
    for (uint32_t i = 0; i < status.brokers.n; i++)
        assert_int_equal(status.brokers.at[i].slow_reason,
                         status.brokers.at[i].node_id == SICK ? of_sick : SLOW_NONE);
    arena_close(&arena);
}

static void expect_no_follower_reads(struct scene *s)
{
    const struct host *sick = flotilla_node(s->f, BROKER(SICK))->host;
    for (const struct replica *r = sick->replicas; r != NULL; r = r->hh.next)
        assert_false(replica_keeps_up(r));
    assert_true(host_peer_is_slow(flotilla_node(s->f, BROKER(2))->host, SICK));
}

/* Whether each partition took new records, and delivered all that were sent before this second. */
static bool reads_keep_up_for_a_second(struct scene *s)
{
    uint64_t sent[PARTITIONS_MAX] = { 0 };
    for (int i = 0; i < s->partitions; i++) sent[i] = kafka_writer_written(s->writers[i]);
    flotilla_run(s->f, 1000);
    for (int i = 0; i < s->partitions; i++)
        if (kafka_reader_offset(s->readers[i]) <= sent[i]) return false;
    return true;
}

/* With one partition, the healthy brokers exchange no Raft messages that could serve as a measure. */
static void one_is_sick(void *sickness, uint64_t seed)
{
    const struct sickness *x = sickness;
    struct scene s;
    int good_seconds = 0, led = 0;
    scene_begin(&s, seed, seed % 2 == 0 ? 1 : PARTITIONS_MAX);
    sicken(&s, SICK, x);
    flotilla_run(s.f, ONSET_MS);
    for (int second = 0; second < WATCHED_S; second++) {
        good_seconds += reads_keep_up_for_a_second(&s);
        led += led_by_sick(&s);
    }
    assert_in_range(good_seconds, WATCHED_S * 9 / 10, WATCHED_S);
    assert_int_equal(led, 0);
    expect_status(&s, x->reason);
    expect_no_follower_reads(&s);
    heal(&s, SICK);
    WANT(s.f, flotilla_run_until(s.f, sick_leads, &s, TIMEOUT_MS));
    expect_status(&s, SLOW_NONE);
    scene_end(&s);
}

static struct sickness long_stalls = { SLOW_CPU, .stall_ms = { 800, 3000 },
                                       .awake_ms = { 20, 300 } };
static struct sickness short_stalls = { SLOW_CPU, .stall_ms = { 500, 650 },
                                        .awake_ms = { 10, 30 } };
static struct sickness cpu_quota = { SLOW_CPU, .core_ppm = 600 };
static struct sickness slow_disk = { SLOW_DISK, .sync_ms = 500 };
static struct sickness slow_link = { SLOW_NETWORK, .one_way_ms = 300 };

TEST(a_broker_with_long_stalls_loses_its_leaderships_until_it_is_well)
{
    sim_for_seeds(1, 2, one_is_sick, &long_stalls);
}

TEST(a_broker_with_stalls_below_the_election_timeout_hands_over)
{
    sim_for_seeds(1, 2, one_is_sick, &short_stalls);
}

TEST(a_broker_under_a_cpu_quota_hands_over)
{
    sim_for_seeds(1, 2, one_is_sick, &cpu_quota);
}

TEST(a_broker_with_a_slow_disk_hands_over)
{
    sim_for_seeds(1, 2, one_is_sick, &slow_disk);
}

TEST(a_broker_with_a_slow_link_hands_over)
{
    sim_for_seeds(1, 2, one_is_sick, &slow_link);
}

TEST(a_broker_with_rare_long_stalls_is_named)
{
    struct scene s;
    scene_begin(&s, 1, BROKERS);
    for (int i = 0; i < 3; i++) {
        sim_process_stall(flotilla_process(s.f, BROKER(SICK)), 3000);
        flotilla_run(s.f, 15000);
    }
    expect_status(&s, SLOW_CPU);
    assert_false(sick_leads(&s));
    scene_end(&s);
}

TEST(a_link_that_queues_for_seconds_is_found_before_three_probes_have_returned)
{
    static const struct sickness saturated = { SLOW_NETWORK, .one_way_ms = 890 };
    struct scene s;
    scene_begin(&s, 1, BROKERS);
    sicken(&s, SICK, &saturated);
    flotilla_run(s.f, saturated.one_way_ms * 2 * 3);
    assert_true(host_peer_is_slow(flotilla_node(s.f, BROKER(2))->host, SICK));
    heal(&s, SICK);
    scene_end(&s);
}

TEST(a_slow_broker_that_hears_no_peer_any_more_does_not_count_as_well)
{
    struct scene s;
    scene_begin(&s, 1, BROKERS);
    sicken(&s, SICK, &slow_link);
    flotilla_run(s.f, ONSET_MS);
    for (int other = 2; other <= BROKERS; other++) delay_link(&s, SICK, other, 20000);
    flotilla_run(s.f, 18000);
    expect_status(&s, SLOW_NETWORK);
    heal(&s, SICK);
    WANT(s.f, flotilla_run_until(s.f, sick_leads, &s, TIMEOUT_MS));
    scene_end(&s);
}

static void expect_no_slow_broker(struct scene *s)
{
    for (int ms = 0; ms < WATCHED_S * 1000; ms += 100) {
        flotilla_run(s->f, 100);
        for (int n = 1; n <= BROKERS; n++)
            assert_int_equal(host_slow_reason(flotilla_node(s->f, BROKER(n))->host), SLOW_NONE);
    }
}

static void all_are_sick(void *sickness, uint64_t seed)
{
    struct scene s;
    scene_begin(&s, seed, BROKERS);
    for (int n = 1; n <= BROKERS; n++) sicken(&s, n, sickness);
    expect_no_slow_broker(&s);
    for (int n = 1; n <= BROKERS; n++) heal(&s, n);
    scene_end(&s);
}

TEST(no_broker_is_slow_if_all_are_equally_sick)
{
    struct sickness *all[] = { &long_stalls, &short_stalls, &cpu_quota, &slow_disk, &slow_link };
    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++)
        sim_for_seeds(1, 1, all_are_sick, all[i]);
}

TEST(one_long_pause_or_one_slow_link_makes_no_broker_slow)
{
    struct scene s;
    scene_begin(&s, 1, BROKERS);
    sim_process_stall(flotilla_process(s.f, BROKER(SICK)), 8000);
    expect_no_slow_broker(&s);
    delay_link(&s, 2, 3, slow_link.one_way_ms);
    expect_no_slow_broker(&s);
    scene_end(&s);
}

TEST(a_broker_whose_log_syncs_hang_is_named)
{
    struct scene s;
    scene_begin(&s, 1, BROKERS);
    sim_disk_fail_always(flotilla_disk(s.f, BROKER(SICK)), SIM_OP_SYNC | SIM_OP_SYNCFS,
                         "data/journal*", SIM_FAULT_STUCK, sim_now_ms(flotilla_sim(s.f)) + 20000);
    flotilla_run(s.f, 15000);
    expect_status(&s, SLOW_DISK);
    scene_end(&s);
}

/* ---- load ---- */

enum { UPLINK_BYTES_PER_S = 600 << 10, HOT_RECORDS = 10000 };

/* Fills the only partition as fast as it can. Returns how often a broker became slow. */
static int verdicts_under_load(struct scene *s, uint64_t ms)
{
    struct sim *sim = flotilla_sim(s->f);
    bool was_slow[BROKERS + 1] = { false };
    int verdicts = 0;
    for (uint64_t end_ms = sim_now_ms(sim) + ms; sim_now_ms(sim) < end_ms;) {
        blocking_produce_values(s->producer, "t", 0, 0, HOT_RECORDS);
        for (int n = 1; n <= BROKERS; n++) {
            bool is_slow = host_slow_reason(flotilla_node(s->f, BROKER(n))->host) != SLOW_NONE;
            verdicts += is_slow && !was_slow[n];
            was_slow[n] = is_slow;
        }
    }
    return verdicts;
}

static void load_begin(struct scene *s, uint64_t seed, int narrow_uplinks)
{
    *s = (struct scene){ .f = begin(seed, 1, BROKERS) };
    s->producer = kafka_new(s->f, "producer", (int[]){ 1, 2, 3, 0 });
    s->admin = sysadmin_new(s->f, "operator");
    create(s->producer, "t", 1, BROKERS);
    WANT(s->f, sysadmin_settle(s->admin, TIMEOUT_MS));
    assert_int_equal(flotilla_partition_leader(s->f, "t", 0), SICK);
    for (int n = 1; n <= BROKERS; n++)
        sim_limit_uplink(flotilla_process(s->f, BROKER(n)),
                         n <= narrow_uplinks ? UPLINK_BYTES_PER_S : 4 * UPLINK_BYTES_PER_S);
}

static void saturated_then_sick(void *sickness, uint64_t seed)
{
    struct scene s;
    load_begin(&s, seed, BROKERS);
    assert_int_equal(verdicts_under_load(&s, 90000), 1);
    expect_status(&s, SLOW_NONE);
    assert_int_equal(flotilla_partition_leader(s.f, "t", 0), SICK);
    assert_false(health_distrusts(peers_get(flotilla_node(s.f, BROKER(2))->host, SICK)));
    expect_no_slow_broker(&s); /* the accusations outlast the load */
    assert_int_equal(verdicts_under_load(&s, 15000), 0);

    sicken(&s, SICK, sickness);
    verdicts_under_load(&s, ONSET_MS);
    assert_int_not_equal(flotilla_partition_leader(s.f, "t", 0), SICK);
    heal(&s, SICK);
    scene_end(&s);
}

TEST(equal_brokers_with_full_uplinks_settle_and_a_sick_one_still_hands_over)
{
    sim_for_seeds(1, 1, saturated_then_sick, &slow_link);
    sim_for_seeds(2, 1, saturated_then_sick, &short_stalls);
}

TEST(a_broker_with_a_narrower_uplink_hands_over_whenever_the_load_returns)
{
    struct scene s;
    load_begin(&s, 1, 1);
    assert_true(verdicts_under_load(&s, 50000) >= 2);
    scene_end(&s);
}

/* Idle brokers have fast syncs, but the leadership could move only to an equally loaded replica. */
TEST(loaded_disks_are_not_slow_beside_idle_ones)
{
    enum { ALL_BROKERS = 6 };
    struct scene s = { .f = begin(1, 1, ALL_BROKERS) };
    s.producer = kafka_new(s.f, "producer", (int[]){ 1, 2, 3, 0 });
    s.admin = sysadmin_new(s.f, "operator");
    struct sim_operator o = { .f = s.f, .admin = s.admin };
    WANT(s.f, operator_runs(&o, "topic create t --place 1,2,3 --wait") == 0);
    for (int n = 1; n <= BROKERS; n++) sicken(&s, n, &slow_disk);
    for (int i = 0; i < 40; i++) {
        assert_int_equal(blocking_produce_values(s.producer, "t", 0, 0, 4 * HOT_RECORDS), 0);
        for (int n = 1; n <= BROKERS; n++)
            assert_int_equal(host_slow_reason(flotilla_node(s.f, BROKER(n))->host), SLOW_NONE);
    }
    scene_end(&s);
}
