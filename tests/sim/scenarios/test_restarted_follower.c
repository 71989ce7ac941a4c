/* A follower restarts without entries that it has acknowledged, or without its commit index. */
#include "tests/lib/c/test.h"

#include "common/node/node.h"
#include "common/raft/replica_private.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"
#include "tests/sim/cluster/lost_tail.h"

enum { WRITES = 10, TIMEOUT_MS = 20000, STUCK_MS = 2000 };

/* Each node has one replica. */
struct scene {
    struct flotilla *f;
    struct kafka *k;
    struct sysadmin *admin;
    int leader, follower, other;
    uint32_t writes;
};

static struct scene scene_begin(uint64_t seed, enum process_role role)
{
    struct scene s = { .f = three_and_three(seed) };
    s.k = kafka_new(s.f, "client", (int[]){ 1, 2, 3, 0 });
    s.admin = sysadmin_new(s.f, "operator");
    create(s.k, "t", 1, 3);
    WANT(s.f, sysadmin_settle(s.admin, TIMEOUT_MS));
    int base = role == PROCESS_BROKER ? BROKER(0) : CONTROLLER(0);
    int n = role == PROCESS_BROKER ? flotilla_partition_leader(s.f, "t", 0) : flotilla_leader(s.f);
    s.leader = base + n;
    s.follower = base + (n % 3) + 1;
    s.other = base + ((n + 1) % 3) + 1;
    return s;
}

static void scene_end(struct scene *s)
{
    sysadmin_free(s->admin);
    end(s->f, s->k);
}

static struct replica *replica_on(const struct scene *s, int node)
{
    return flotilla_node(s->f, node)->host->replicas;
}

static void write_entries(struct scene *s)
{
    for (int i = 0; i < WRITES; i++) {
        char value[16];
        snprintf(value, sizeof value, "%u", ++s->writes);
        int error = s->leader >= BROKER(1)
                        ? blocking_produce_values(s->k, "t", 0, s->writes, 1)
                        : sysadmin_set(s->admin, SYSADMIN_TOPIC, "t", "flush.ms", value);
        assert_int_equal(error, 0);
    }
    flotilla_run(s->f, 500);
}

static bool follower_runs(void *arg)
{
    const struct scene *s = arg;
    return replica_on(s, s->follower) != NULL && replica_on(s, s->follower)->raft_is_up;
}

static bool leader_sleeps(void *arg)
{
    const struct scene *s = arg;
    return replica_is_asleep(replica_on(s, s->leader));
}

static bool is_healthy(void *arg)
{
    struct scene *s = arg;
    char why[512];
    return sysadmin_sees_all_settled(s->admin, why) && sysadmin_sees_all_vote(s->admin);
}

static void lose_tail(enum process_role role, enum lost_tail_extent extent)
{
    struct scene s = scene_begin(1, role);
    struct sim *sim = flotilla_sim(s.f);
    write_entries(&s);
    const struct sim_disk *mark = lost_tail_mark(s.f, s.follower);
    write_entries(&s);
    const struct replica *leader = replica_on(&s, s.leader);
    uint32_t term = leader->term;
    if (role == PROCESS_BROKER) WANT(s.f, flotilla_run_until(s.f, leader_sleeps, &s, TIMEOUT_MS));
    flotilla_kill(s.f, s.follower, SIM_KILL);
    lost_tail_roll_back(s.f, s.follower, mark, extent);
    flotilla_start(s.f, s.follower);
    WANT(s.f, sim_run_until(sim, follower_runs, &s, TIMEOUT_MS));
    const struct replica *follower = replica_on(&s, s.follower);
    assert_int_equal(rlog_last_index(follower->log) + WRITES, leader->commit_index);

    /* The repair waits for the follower's disk. */
    sim_disk_fail_always(flotilla_disk(s.f, s.follower), SIM_OP_SYNC | SIM_OP_SYNCFS, NULL,
                         SIM_FAULT_STUCK, sim_now_ms(sim) + STUCK_MS);
    flotilla_run(s.f, STUCK_MS * 3 / 4);
    assert_int_equal(replica_in_sync_count(leader), 2);
    assert_false(is_healthy(&s));
    WANT(s.f, flotilla_run_until(s.f, is_healthy, &s, TIMEOUT_MS));
    assert_int_equal(rlog_durable_index(follower->log), leader->commit_index);
    assert_int_equal(sim_process_trace_count(flotilla_process(s.f, s.leader), "lost acknowledged"),
                     1);

    flotilla_kill(s.f, s.other, SIM_KILL);
    write_entries(&s);
    assert_int_equal(leader->term, term);
    assert_true(flotilla_metadata_is_even(s.f));
    scene_end(&s);
}

TEST(a_sleeping_partitions_follower_is_out_of_sync_until_its_tail_is_repaired)
{
    lose_tail(PROCESS_BROKER, LOST_TAIL_DIRECTORY);
}

TEST(a_controller_is_out_of_sync_until_its_tail_is_repaired)
{
    lose_tail(PROCESS_CONTROLLER, LOST_TAIL_DIRECTORY);
}

TEST(a_controller_whose_database_is_ahead_of_its_log_is_repaired)
{
    lose_tail(PROCESS_CONTROLLER, LOST_TAIL_LOGS);
}

static bool follower_serves(void *arg)
{
    const struct scene *s = arg;
    return follower_runs(arg) && replica_keeps_up(replica_on(s, s->follower));
}

/* With even seeds the other replicas restart too, so the new leader does not know the commit index. */
static void restart_follower(void *arg, uint64_t seed)
{
    struct scene s = scene_begin(seed, PROCESS_BROKER);
    write_entries(&s);
    assert_true(follower_serves(&s));
    for (int node = BROKER(1); node <= BROKER(3); node++) {
        if (node != s.follower && seed % 2 != 0) continue;
        flotilla_kill(s.f, node, SIM_KILL);
        flotilla_start(s.f, node);
    }
    WANT(s.f, sim_run_until(flotilla_sim(s.f), follower_serves, &s, TIMEOUT_MS));
    assert_int_equal(replica_on(&s, s.follower)->applied_offset, WRITES);
    scene_end(&s);
}

TEST(a_restarted_follower_serves_no_lower_high_watermark)
{
    sim_for_seeds(1, 6, restart_follower, NULL);
}
