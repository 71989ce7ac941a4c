/* Brokers that are short of CPU time. Overload may slow a cluster down, but it must not add work.
 *
 * V1  A partition whose leader survives keeps that leader and its term.
 * V2  A partition that loses its leader costs at most three elections.
 * V3  The cluster becomes healthy while it is still short of CPU time.
 * V4  Offered three times what it can take, it keeps 90 % of its best throughput and holds no election.
 *
 * OVERLOAD_PARTITIONS and OVERLOAD_CORE_PPM run the loss of a broker at another size. */
#include <stdlib.h>

#include "broker/agent/agent_impl.h"
#include "broker/broker.h"
#include "common/raft/replica_private.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { BROKERS = 3, SETTLE_MS = 60000, RECOVERY_MS = 300000 };
enum { ELECTIONS_PER_LOSS_MAX = 3, TRANSFERS_MAX = 32 };

struct scene {
    struct flotilla *f;
    struct kafka *k;
    struct sysadmin *admin;
    size_t partitions;
};

static struct host *host_of(const struct scene *s, int broker)
{
    return flotilla_node(s->f, BROKER(broker))->host;
}

static bool all_sleep(void *arg)
{
    const struct scene *s = arg;
    for (int n = 1; n <= BROKERS; n++)
        if (host_of(s, n)->asleep_n < s->partitions) return false;
    return true;
}

static struct scene scene_new(uint64_t seed, size_t partitions)
{
    char why[256];
    struct sim_opts sim = sim_opts_default();
    sim.trace_level = TRACE_INFO;
    struct flotilla_opts opts = { .controllers = 1, .brokers = BROKERS, .sim = &sim };
    struct scene s = { .f = flotilla_new(seed, &opts), .partitions = partitions };
    flotilla_start_all(s.f);
    flotilla_settle(s.f, SETTLE_MS);
    s.k = kafka_new(s.f, "client", (const int[]){ 1, 2, 3, 0 });
    s.admin = sysadmin_new(s.f, "operator");
    (void)kafka_create_topic(s.k, "t", (int32_t)partitions, BROKERS, 1000, why);
    WANT(s.f, flotilla_run_until(s.f, all_sleep, &s, SETTLE_MS));
    WANT(s.f, sysadmin_settle(s.admin, SETTLE_MS));
    return s;
}

static void scene_end(struct scene *s)
{
    sysadmin_free(s->admin);
    end(s->f, s->k);
}

static void limit_cpu(struct scene *s, uint32_t core_ppm)
{
    for (int n = 1; n <= BROKERS; n++)
        sim_process_limit_cpu(flotilla_process(s->f, BROKER(n)), core_ppm);
}

static uint64_t elections_from(const struct scene *s, int first_broker)
{
    uint64_t sum = 0;
    for (int n = first_broker; n <= BROKERS; n++) sum += host_of(s, n)->elections;
    return sum;
}

static size_t leaders_since(const struct scene *s, int broker, uint64_t at_ms)
{
    size_t n = 0;
    for (const struct replica *r = host_of(s, broker)->replicas; r != NULL; r = r->hh.next)
        n += r->serving && r->leads_since_ms <= at_ms;
    return n;
}

static size_t transfers_at(const struct scene *s, int broker)
{
    size_t n = 0;
    for (const struct replica *r = host_of(s, broker)->replicas; r != NULL; r = r->hh.next)
        n += !list_is_empty(&r->transfers);
    return n;
}

static uint64_t setting(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text != NULL ? strtoull(text, NULL, 10) : otherwise;
}

static void lose_a_broker(void *arg, uint64_t seed)
{
    struct scene s = scene_new(seed, setting("OVERLOAD_PARTITIONS", 900));
    uint64_t began_ms = sim_now_ms(flotilla_sim(s.f)), elections = elections_from(&s, 2);
    size_t lost = leaders_since(&s, 1, began_ms), rounds_with_a_queue = 0;
    limit_cpu(&s, (uint32_t)setting("OVERLOAD_CORE_PPM", 5000));
    flotilla_kill(s.f, BROKER(1), SIM_KILL);
    for (int ms = 0; ms < 3000; ms += 10) {
        flotilla_run(s.f, 10);
        rounds_with_a_queue += host_of(&s, 2)->campaigns.waiting_n > 0;
    }
    assert_true(rounds_with_a_queue > 0);
    flotilla_start(s.f, BROKER(1));
    bool is_healthy = false;
    for (int ms = 0; ms < RECOVERY_MS && !is_healthy; ms += 1000) {
        char why[512];
        flotilla_run(s.f, 1000);
        assert_int_equal(leaders_since(&s, 2, began_ms) + leaders_since(&s, 3, began_ms),
                         s.partitions - lost);
        assert_in_range(elections_from(&s, 2) - elections, 0, ELECTIONS_PER_LOSS_MAX * lost);
        assert_in_range(transfers_at(&s, 2), 0, TRANSFERS_MAX);
        is_healthy = sysadmin_sees_all_settled(s.admin, why);
    }
    assert_true(is_healthy);
    scene_end(&s);
}

TEST(starved_brokers_replace_only_the_lost_leaders_and_become_healthy)
{
    sim_for_seeds(1, 1, lose_a_broker, NULL);
}

/* The loss of a broker wakes all groups, and a broker examines awake replicas for each heartbeat. */
TEST(a_starved_broker_rests_between_examinations_of_its_replicas)
{
    enum { PARTITIONS = 300, WATCHED_S = 15 };
    struct scene s = scene_new(1, PARTITIONS);
    const struct session *session = flotilla_broker(s.f, 3)->agent->session;
    flotilla_kill(s.f, BROKER(1), SIM_KILL);
    sim_process_limit_cpu(flotilla_process(s.f, BROKER(3)), 2000);
    flotilla_run(s.f, 3000);
    uint64_t before = session_examined(session);
    flotilla_run(s.f, (uint64_t)WATCHED_S * 1000);
    assert_in_range((session_examined(session) - before) / PARTITIONS, 1, WATCHED_S / 2 + 1);
    scene_end(&s);
}

enum { WRITERS = 300, CLIENTS = 30, MEASURED_S = 10 };

static uint64_t acknowledged(struct kafka_writer *const *writers)
{
    uint64_t sum = 0;
    for (size_t i = 0; i < WRITERS; i++) sum += kafka_writer_acked(writers[i]);
    return sum;
}

/* A writer's batches have 4.5 records on average. */
static uint64_t offered_per_s(uint64_t gap_ms)
{
    return (uint64_t)WRITERS * 4500 / gap_ms;
}

/* Each writer has a partition of its own, and sends a batch every `gap_ms` on average. */
static uint64_t records_per_s(uint64_t gap_ms)
{
    struct scene s = scene_new(1, WRITERS);
    struct kafka *clients[CLIENTS];
    struct kafka_writer *writers[WRITERS];
    char name[32];
    for (int i = 0; i < CLIENTS; i++) {
        snprintf(name, sizeof name, "producer%d", i);
        clients[i] = kafka_new(s.f, name, (const int[]){ 1, 2, 3, 0 });
    }
    for (int i = 0; i < WRITERS; i++) {
        snprintf(name, sizeof name, "w%d", i);
        writers[i] = kafka_writer_new(clients[i * CLIENTS / WRITERS], name, "t", i,
                                      (struct sim_range){ gap_ms / 2, gap_ms * 3 / 2 });
        kafka_writer_be_patient(writers[i]);
        flotilla_run(s.f, 1);
    }
    flotilla_run(s.f, 1000);
    uint64_t elections = elections_from(&s, 1);
    limit_cpu(&s, 10000);
    flotilla_run(s.f, 5000);
    uint64_t before = acknowledged(writers);
    flotilla_run(s.f, (uint64_t)MEASURED_S * 1000);
    uint64_t rate = (acknowledged(writers) - before) / MEASURED_S;
    assert_int_equal(elections_from(&s, 1), elections);

    for (int i = 0; i < WRITERS; i++) kafka_writer_give_up(writers[i]);
    limit_cpu(&s, 0);
    flotilla_run(s.f, 10000);
    for (int i = 0; i < CLIENTS; i++) kafka_free(clients[i]);
    scene_end(&s);
    return rate;
}

TEST(threefold_load_keeps_the_throughput_and_holds_no_election)
{
    /* The first two loads lie on either side of the cluster's capacity. */
    enum { BELOW_GAP_MS = 800, ABOVE_GAP_MS = 450, THREEFOLD_GAP_MS = 175 };
    uint64_t below = records_per_s(BELOW_GAP_MS), above = records_per_s(ABOVE_GAP_MS);
    uint64_t best = below > above ? below : above;
    assert_true(below >= offered_per_s(BELOW_GAP_MS) * 85 / 100);
    assert_true(above < offered_per_s(ABOVE_GAP_MS) * 85 / 100);
    assert_true(offered_per_s(THREEFOLD_GAP_MS) >= 3 * best);
    assert_in_range(records_per_s(THREEFOLD_GAP_MS), best * 9 / 10, UINT64_MAX);
}
