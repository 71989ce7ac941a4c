/* The work of brokers and controllers grows with what changes, not with what exists. These tests
 * count the replicas and partitions that are examined, which is independent of the machine. They
 * also check when a restarted broker calls itself ready. */
#include <stdlib.h>

#include "broker/agent/agent_impl.h"
#include "broker/broker.h"
#include "broker/partition/catalog_impl.h"
#include "common/raft/host_private.h"
#include "controller/controller.h"
#include "controller/reconcile/reconciler_private.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { MANY = 600, FEW = 20, HEARTBEAT_MS = 1000 };

struct scene {
    struct flotilla *f;
    struct kafka *k;
};

struct work {
    uint64_t at_ms;
    uint64_t read;     /* partitions, from the controller's database */
    uint64_t compared; /* partitions, outside the audit */
    uint64_t rounds;
    uint64_t reported; /* replicas, examined by the broker for heartbeats */
};

static struct reconciler *reconciler_of(const struct scene *s)
{
    return flotilla_controller(s->f, 1)->reconciler;
}

static struct work work_now(const struct scene *s)
{
    const struct reconciler *r = reconciler_of(s);
    return (struct work){
        .at_ms = sim_now_ms(flotilla_sim(s->f)),
        .read = wanted_cache_reads(r->cache),
        .compared = r->examined - r->audited,
        .rounds = r->rounds,
        .reported = session_replicas_examined(flotilla_broker(s->f, 1)->agent->session),
    };
}

/* Since `before`, `changed` partitions were created or deleted, and at most `hosted` existed. */
static void assert_work_is_linear(const struct scene *s, struct work before, uint64_t changed,
                                  uint64_t hosted)
{
    struct work now = work_now(s);
    uint64_t periods = (now.at_ms - before.at_ms) / HEARTBEAT_MS + 1;
    assert_in_range(now.read - before.read, 0, 4 * changed);
    assert_in_range(now.compared - before.compared, 0, 30 * changed);
    /* An action that is due again brings a round forward. */
    assert_in_range(now.rounds - before.rounds, 0, periods + 1);
    assert_in_range(now.reported - before.reported, 0, periods * hosted + 6 * changed);
}

static struct scene scene_new(int brokers)
{
    struct flotilla *f = begin(1, 1, brokers);
    flotilla_run(f, 2000);
    return (struct scene){ f, kafka_new(f, "client", (int[]){ 1, 0 }) };
}

static const char *small_topic(int i, char out[32])
{
    snprintf(out, 32, "small-%d", i);
    return out;
}

static size_t partitions_left;

static bool is_erased(void *arg)
{
    const struct scene *s = arg;
    return flotilla_hosted(s->f, 1) == partitions_left;
}

static void delete_and_wait(struct scene *s, const char *topic, size_t left)
{
    char why[256] = "";
    assert_int_equal(kafka_delete_topic(s->k, topic, 20000, why), 0);
    partitions_left = left;
    WANT(s->f, flotilla_run_until(s->f, is_erased, s, 60000));
}

TEST(a_large_topic_is_created_and_deleted_with_linear_work)
{
    struct scene s = scene_new(1);
    struct work before = work_now(&s);
    create(s.k, "large", MANY, 1);
    flotilla_run(s.f, 200);
    assert_work_is_linear(&s, before, MANY, MANY);
    before = work_now(&s);
    delete_and_wait(&s, "large", 0);
    assert_work_is_linear(&s, before, MANY, MANY);
    end(s.f, s.k);
}

TEST(small_topics_cost_the_same_beside_a_large_one)
{
    char name[32];
    struct scene s = scene_new(1);
    create(s.k, "large", MANY, 1);
    flotilla_run(s.f, 2000);
    struct work before = work_now(&s);
    for (int i = 0; i < FEW; i++) create(s.k, small_topic(i, name), 1, 1);
    assert_work_is_linear(&s, before, FEW, MANY + FEW);
    /* No step waited for a round or for a regular heartbeat. */
    assert_in_range(work_now(&s).at_ms - before.at_ms, 0, FEW * HEARTBEAT_MS / 3);
    before = work_now(&s);
    for (int i = 0; i < FEW; i++) delete_and_wait(&s, small_topic(i, name), MANY + FEW - i - 1);
    assert_work_is_linear(&s, before, FEW, MANY + FEW);
    assert_in_range(work_now(&s).at_ms - before.at_ms, 0, FEW * HEARTBEAT_MS / 3);
    end(s.f, s.k);
}

TEST(the_cluster_status_visits_each_partition_a_few_times)
{
    struct scene s = scene_new(1);
    struct sysadmin *admin = sysadmin_new(s.f, "admin");
    char why[512];
    create(s.k, "large", MANY, 1);
    WANT(s.f, sysadmin_settle(admin, 60000));
    uint64_t before = reconciler_of(&s)->listed;
    assert_true(sysadmin_sees_all_settled(admin, why));
    assert_in_range(reconciler_of(&s)->listed - before, MANY, 8 * MANY);
    sysadmin_free(admin);
    end(s.f, s.k);
}

TEST(sleeping_replicas_are_rarely_examined)
{
    enum { IDLE = 1000, SECONDS = 30 };
    struct scene s = scene_new(1);
    create(s.k, "large", IDLE, 1);
    flotilla_run(s.f, 15000);
    assert_int_equal(flotilla_node(s.f, BROKER(1))->host->asleep_n, IDLE);
    struct work before = work_now(&s);
    flotilla_run(s.f, SECONDS * 1000);
    assert_in_range(work_now(&s).reported - before.reported, IDLE, (SECONDS / 10 + 1) * IDLE);
    end(s.f, s.k);
}

/* P16: a comparison of the changed partitions alone would find none that needs the broker. */
TEST(a_held_broker_with_the_only_replica_is_kept_while_other_topics_change)
{
    char name[32];
    struct flotilla_opts opts = { .controllers = 1,
                                  .brokers = 2,
                                  .controller_sets = { "replace_after=5s" } };
    struct flotilla *f = flotilla_new(1, &opts);
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    create(k, "unreplicated", 2, 1);
    assert_int_equal(flotilla_hosted(f, 2), 1);
    flotilla_kill(f, BROKER(2), SIM_KILL);
    flotilla_wipe(f, BROKER(2));
    flotilla_start(f, BROKER(2));
    flotilla_run(f, 30000);
    for (int i = 0; i < FEW; i++) create(k, small_topic(i, name), 1, 1);
    assert_true(a_node_says(f, "awaiting replacement"));
    end(f, k);
}

static bool broker_1_is_ready(void *arg)
{
    return flotilla_node_is_ready(arg, BROKER(1));
}

static void count_serving(void *arg, struct partition *p)
{
    struct partition_facts facts;
    partition_facts(p, &facts);
    *(size_t *)arg += facts.is_serving;
}

TEST(a_restarted_broker_is_ready_when_all_its_sole_voters_serve)
{
    size_t serving = 0;
    struct scene s = scene_new(1);
    create(s.k, "large", MANY, 1);
    flotilla_run(s.f, 6000);
    flotilla_kill(s.f, BROKER(1), SIM_KILL);
    flotilla_kill(s.f, CONTROLLER(1), SIM_KILL);
    flotilla_start(s.f, BROKER(1));
    WANT(s.f, flotilla_run_until(s.f, broker_1_is_ready, s.f, 60000));
    const struct catalog *catalog = flotilla_broker(s.f, 1)->catalog;
    catalog_each(catalog, count_serving, &serving);
    assert_int_equal(serving, MANY);
    assert_in_range(catalog->starting_checks, MANY, 30 * MANY);
    end(s.f, s.k);
}

TEST(a_broker_becomes_ready_while_all_other_processes_are_down)
{
    struct scene s = scene_new(3);
    create(s.k, "replicated", FEW, 3);
    flotilla_run(s.f, 2000);
    flotilla_kill(s.f, CONTROLLER(1), SIM_KILL);
    for (int n = 1; n <= 3; n++) flotilla_kill(s.f, BROKER(n), SIM_POWER_LOSS);
    flotilla_start(s.f, BROKER(1));
    WANT(s.f, flotilla_run_until(s.f, broker_1_is_ready, s.f, 10000));
    assert_int_equal(catalog_count(flotilla_broker(s.f, 1)->catalog), FEW);
    end(s.f, s.k);
}
