/* A cluster of many brokers and partitions elects, serves, and survives the loss of a broker and of
 * the controller leader. By default it is small, repeats from its seed, and counts the controller's
 * work. tests/bench/scale runs it at any size, with these variables:
 *
 *   SIM_BROKERS, SIM_PARTITIONS  the size
 *   SIM_UNREPLICATED             how many of the topics have one replica, which saves memory
 *   SIM_CHARGE_CPU               event-loop iterations take the CPU time that they really use, so
 *                                that a controller that is busy for too long loses its leadership */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>

#include <cmocka.h>

#include "broker/broker.h"
#include "common/raft/host_private.h"
#include "controller/controller.h"
#include "controller/reconcile/reconciler_private.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { CONTROLLERS = 3, REPLICATION = 3, TOPICS = 20, WRITERS = 4, DEADLINE_MS = 300000 };

struct scene {
    struct flotilla *f;
    struct kafka *k;
    int brokers, partitions, unreplicated_topics;
    int offline; /* partitions whose only replica is on the lost broker */
    bool charges_cpu;
    struct kafka_writer *writers[WRITERS];
    uint32_t term; /* of the controller leader, which must not change unless it is killed */
    uint64_t step_began_ms;
    clock_t step_began_cpu;
};

static int setting(const char *name, int preset)
{
    const char *text = getenv(name);
    return text != NULL ? (int)strtol(text, NULL, 10) : preset;
}

static const char *topic_name(int i, char out[32])
{
    snprintf(out, 32, "topic-%d", i);
    return out;
}

/* ---- the state of the cluster ---- */

/* Fails the test if the controller leader has changed. */
static struct controller *leader_of(const struct scene *s)
{
    int leader = flotilla_leader(s->f);
    if (leader == 0 ||
        metadata_group_term(flotilla_controller(s->f, leader)->metadata) != s->term) {
        sim_print_tail(flotilla_sim(s->f), 40);
        fail_msg("the controller of term %u has lost its leadership", s->term);
    }
    return flotilla_controller(s->f, leader);
}

static bool has_leader(void *arg)
{
    struct scene *s = arg;
    int leader = flotilla_leader(s->f);
    if (leader != 0) s->term = metadata_group_term(flotilla_controller(s->f, leader)->metadata);
    return leader != 0;
}

static bool all_are_steady(void *arg)
{
    const struct scene *s = arg;
    const struct controller *c = leader_of(s);
    const struct worklist *l = &c->reconciler->worklist;
    return sessions_connected(c->sessions) == (size_t)s->brokers && !worklist_has_work(l) &&
           group_set_is_empty(&l->unsteady) &&
           c->reconciler->next_at_ms > sim_now_ms(flotilla_sim(s->f)) + 10;
}

static bool others_lead_everything(void *arg)
{
    const struct scene *s = arg;
    const struct controller *c = leader_of(s);
    size_t led = 0;
    for (int n = 1; n <= s->brokers; n++) {
        struct session_facts facts;
        if (flotilla_is_alive(s->f, BROKER(n)) && sessions_find(c->sessions, n, &facts))
            led += facts.leaderships;
    }
    return led == (size_t)(s->partitions - s->offline) &&
           reconciler_leaderless(c->reconciler) == (size_t)s->offline;
}

static bool brokers_have_the_metadata(void *arg)
{
    const struct scene *s = arg;
    uint64_t version = store_facts(metadata_group_store(leader_of(s)->metadata))->version;
    for (int n = 1; n <= s->brokers; n++)
        if (cluster_version(flotilla_broker(s->f, n)->cluster) != version) return false;
    return true;
}

static bool all_sleep(void *arg)
{
    const struct scene *s = arg;
    for (int n = 1; n <= s->brokers; n++) {
        const struct host *h = flotilla_node(s->f, BROKER(n))->host;
        if (h->asleep_n != h->replicas_n) return false;
    }
    return true;
}

static void count_serving(void *arg, struct partition *p)
{
    *(int *)arg += partition_replica(p) != NULL && replica_may_answer(partition_replica(p));
}

static bool all_serve(void *arg)
{
    const struct scene *s = arg;
    int serving = 0;
    for (int n = 1; n <= s->brokers; n++)
        if (flotilla_is_alive(s->f, BROKER(n)))
            catalog_each(flotilla_broker(s->f, n)->catalog, count_serving, &serving);
    return serving == s->partitions - s->offline;
}

static void count_unreplicated(void *arg, struct partition *p)
{
    struct replica_facts facts;
    replica_facts(partition_replica(p), &facts);
    *(int *)arg += facts.members_n == 1;
}

/* Unlike WANT, it does not print every replica. */
#define AWAIT(s, condition) assert_true(flotilla_run_until((s)->f, condition, s, DEADLINE_MS))

/* ---- measuring ---- */

static unsigned longest_turn_ms(const struct scene *s, int first_node, int nodes)
{
    uint64_t longest_us = 0;
    for (int node = first_node; node < first_node + nodes; node++) {
        uint64_t us = sim_process_take_longest_turn_us(flotilla_process(s->f, node));
        if (us > longest_us) longest_us = us;
    }
    return (unsigned)(longest_us / 1000);
}

static void print_step(struct scene *s, const char *name)
{
    struct rusage usage;
    uint64_t now_ms = sim_now_ms(flotilla_sim(s->f));
    getrusage(RUSAGE_SELF, &usage);
    printf("%-32s %6.1f s, longest iteration %4u ms in a controller and %4u ms in a broker "
           "(simulator: %.0f CPU-s, %ld MiB)\n",
           name, (double)(now_ms - s->step_began_ms) / 1000,
           longest_turn_ms(s, CONTROLLER(1), CONTROLLERS),
           longest_turn_ms(s, BROKER(1), s->brokers),
           (double)(clock() - s->step_began_cpu) / CLOCKS_PER_SEC, usage.ru_maxrss / 1024);
    fflush(stdout);
    s->step_began_ms = now_ms;
    s->step_began_cpu = clock();
}

static void step_done(struct scene *s, const char *name)
{
    if (s->charges_cpu) print_step(s, name);
    assert_int_equal(leader_of(s)->reconciler->missed, 0);
}

static uint64_t replanned(const struct scene *s)
{
    const struct reconciler *r = leader_of(s)->reconciler;
    return r->examined - r->audited;
}

/* ---- the steps ---- */

static void start_cluster(struct scene *s)
{
    struct sim_opts sim = sim_opts_default();
    sim.trace_level = TRACE_WARN;
    s->f = flotilla_new(1, &(struct flotilla_opts){ .controllers = CONTROLLERS,
                                                    .brokers = s->brokers,
                                                    .controller_sets = { "memory=256MiB" },
                                                    .broker_sets = { "memory=256MiB" },
                                                    .sim = &sim });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, DEADLINE_MS);
    AWAIT(s, has_leader);
    AWAIT(s, all_are_steady);
    s->k = kafka_new(s->f, "client", (const int[]){ 1, 2, 3, 0 });
    if (!s->charges_cpu) return;
    for (int n = 1; n <= CONTROLLERS; n++) sim_process_charge_cpu(flotilla_process(s->f, n));
    for (int n = 1; n <= s->brokers; n++) sim_process_charge_cpu(flotilla_process(s->f, BROKER(n)));
}

static void create_topics(struct scene *s)
{
    char name[32];
    for (int i = 0; i < TOPICS; i++) {
        int16_t replication = i < TOPICS - s->unreplicated_topics ? REPLICATION : 1;
        create(s->k, topic_name(i, name), s->partitions / TOPICS, replication);
        leader_of(s);
    }
    AWAIT(s, all_are_steady);
    AWAIT(s, brokers_have_the_metadata);
    AWAIT(s, all_serve);
}

static void stay_idle(struct scene *s)
{
    AWAIT(s, all_sleep);
    flotilla_run(s->f, 1500);
    uint64_t before = replanned(s);
    flotilla_run(s->f, 2000);
    if (!s->charges_cpu) assert_int_equal(replanned(s), before);
}

static void request_status(struct scene *s)
{
    struct sysadmin *admin = sysadmin_new(s->f, "operator");
    struct cluster_status_response status;
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    assert_true(sysadmin_status(admin, &arena, &status));
    assert_int_equal(status.brokers.n, s->brokers);
    for (uint32_t i = 0; i < status.partitions.n; i++)
        assert_int_equal(status.partitions.at[i].verdict, CLUSTER_STATUS_VERDICT_SETTLED);
    arena_close(&arena);
    sysadmin_free(admin);
}

/* The controller surveys every partition for it. */
static void plan_rebalance(struct scene *s)
{
    char text[512];
    struct sysadmin *admin = sysadmin_new(s->f, "planner");
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_REBALANCE);
    q.is_dry_run = true;
    assert_int_equal(sysadmin_command(admin, &q, 20000, text), 0);
    sysadmin_free(admin);
}

static void write_to_all(struct scene *s)
{
    for (int i = 0; i < WRITERS; i++) assert_true(kafka_writer_run(s->writers[i], 5, DEADLINE_MS));
}

/* Returns the broker, which led the partition of the first writer. */
static int lose_broker(struct scene *s)
{
    int broker = flotilla_partition_leader(s->f, "topic-0", 0);
    uint64_t hosted = flotilla_hosted(s->f, broker), before = replanned(s);
    catalog_each(flotilla_broker(s->f, broker)->catalog, count_unreplicated, &s->offline);
    flotilla_kill(s->f, BROKER(broker), SIM_KILL);
    AWAIT(s, others_lead_everything);
    write_to_all(s);
    AWAIT(s, all_serve);
    const struct worklist *l = &leader_of(s)->reconciler->worklist;
    if (s->charges_cpu) return broker; /* a stalled broker may have changed other groups too */
    assert_int_equal(group_set_count(&l->unsteady) + group_set_count(&l->due), hosted);
    assert_in_range(replanned(s) - before, hosted, 8 * hosted);
    return broker;
}

static void restart_broker(struct scene *s, int broker)
{
    uint64_t reads = wanted_cache_reads(leader_of(s)->reconciler->cache);
    flotilla_start(s->f, BROKER(broker));
    s->offline = 0;
    AWAIT(s, all_are_steady);
    assert_int_equal(flotilla_partition_leader(s->f, "topic-0", 0), broker);
    assert_int_equal(wanted_cache_reads(leader_of(s)->reconciler->cache), reads);
}

/* The new leader has every partition in its cache already. */
static void lose_controller(struct scene *s)
{
    uint64_t reads[CONTROLLERS + 1];
    for (int n = 1; n <= CONTROLLERS; n++)
        reads[n] = wanted_cache_reads(flotilla_controller(s->f, n)->reconciler->cache);
    flotilla_kill(s->f, CONTROLLER(flotilla_leader(s->f)), SIM_KILL);
    AWAIT(s, has_leader);
    AWAIT(s, all_are_steady);
    assert_int_equal(wanted_cache_reads(leader_of(s)->reconciler->cache),
                     reads[flotilla_leader(s->f)]);
}

static void a_large_cluster_serves_and_survives_the_loss_of_a_broker(void **state)
{
    char name[32];
    struct scene s = { .brokers = setting("SIM_BROKERS", 20),
                       .partitions = setting("SIM_PARTITIONS", 400) / TOPICS * TOPICS,
                       .unreplicated_topics = setting("SIM_UNREPLICATED", 2),
                       .charges_cpu = getenv("SIM_CHARGE_CPU") != NULL };
    start_cluster(&s);
    step_done(&s, "start");
    create_topics(&s);
    step_done(&s, "create and elect");
    stay_idle(&s);
    step_done(&s, "sleep");
    request_status(&s);
    step_done(&s, "cluster status");
    for (int i = 0; i < WRITERS; i++)
        s.writers[i] = kafka_writer_new(s.k, "writer", topic_name(i, name), 0, brisk);
    write_to_all(&s);
    int broker = lose_broker(&s);
    step_done(&s, "lose a broker");
    restart_broker(&s, broker);
    step_done(&s, "restart it and return leaders");
    lose_controller(&s);
    step_done(&s, "lose the controller leader");
    for (int i = 0; i < WRITERS; i++)
        read_and_check(s.f, s.k, topic_name(i, name), s.writers[i], NULL);
    step_done(&s, "read the records back");
    plan_rebalance(&s);
    flotilla_run(s.f, 1000);
    step_done(&s, "plan a rebalance");
    end(s.f, s.k);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_large_cluster_serves_and_survives_the_loss_of_a_broker),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
