/* Faults that are never healed. A storm asks for progress when all is whole again, and so cannot see what only
 * the heal put right. Here one broker, the outcast, and any of the controllers fail for good, longer than every
 * timeout; the other brokers reach each other. All may restart meanwhile, and a consumer group may live through it.
 * Through each of the others a new client must then be served (P10); clients reach every broker.
 * The idea is TigerBeetle's "liveness mode". */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/broker.h"
#include "broker/handlers/topic_view.h"
#include "common/base/rng.h"
#include "common/config/internal_topic.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_crew.h"
#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/silence_check.h"

#define TOPIC "orders"
enum { CONTROLLERS = 3, FAULTS_MAX = 7, BETWEEN_MS = 12000, LASTS_MS = 15000, SERVED_MS = 8000 };

struct siege {
    struct flotilla *f;
    struct rng rng;
    int brokers, outcast;
    uint32_t cut_from_controllers; /* Bit n stands for broker n. */
    char story[1024];
};

static int one_of(struct siege *s, int n)
{
    return 1 + (int)rng_below(&s->rng, (uint64_t)n);
}

static int sound_broker(struct siege *s)
{
    return (s->outcast + one_of(s, s->brokers - 1) - 1) % s->brokers + 1;
}

static void tell(struct siege *s, const char *what, int node)
{
    char name[32];
    size_t n = strlen(s->story);
    snprintf(s->story + n, sizeof s->story - n, "%s %s", what, flotilla_name(node, name));
}

static void want(struct siege *s, bool holds, int broker, const char *what)
{
    if (holds) return;
    flotilla_print(s->f);
    fprintf(stderr, "through broker%d %s: %s\n", broker, what, s->story);
    abort();
}

/* ---- what happens ---- */

static void cut(struct siege *s, int a, int b)
{
    static const char *const words[] = { " to", " from", " and" };
    int ways = one_of(s, 3);
    if (ways & 1) sim_cut(flotilla_process(s->f, a), flotilla_process(s->f, b), SIM_ONE_WAY);
    if (ways & 2) sim_cut(flotilla_process(s->f, b), flotilla_process(s->f, a), SIM_ONE_WAY);
    tell(s, ", cut", a);
    tell(s, words[ways - 1], b);
}

static void end(struct siege *s, int node)
{
    if (!flotilla_is_alive(s->f, node)) return;
    flotilla_kill(s->f, node, one_of(s, 2) == 1 ? SIM_KILL : SIM_POWER_LOSS);
    tell(s, ", end of", node);
}

static void a_broker_loses_the_controllers(struct siege *s)
{
    int broker = one_of(s, s->brokers);
    s->cut_from_controllers |= 1u << broker;
    for (int i = 1; i <= CONTROLLERS; i++) cut(s, BROKER(broker), CONTROLLER(i));
}

static void controllers_end(struct siege *s)
{
    for (int i = 1; i <= CONTROLLERS; i++)
        if (one_of(s, 3) > 1) end(s, CONTROLLER(i));
}

static void the_outcast_loses_a_broker(struct siege *s)
{
    cut(s, BROKER(s->outcast), BROKER(sound_broker(s)));
}

static void the_outcast_runs_out_of_room(struct siege *s)
{
    struct sim_disk *d = flotilla_disk(s->f, BROKER(s->outcast));
    sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d) - KIB(900));
    tell(s, ", low disk at", BROKER(s->outcast));
}

static void a_broker_ends(struct siege *s)
{
    end(s, BROKER(one_of(s, s->brokers)));
}

static void the_sound_ones_come_back(struct siege *s)
{
    for (int i = 1; i <= s->brokers; i++) {
        if (i == s->outcast || flotilla_is_alive(s->f, BROKER(i))) continue;
        flotilla_start(s->f, BROKER(i));
        tell(s, ", start of", BROKER(i));
    }
}

/* The outcast, too: behind whatever cuts there are. */
static void a_broker_starts_anew(struct siege *s)
{
    int broker = BROKER(one_of(s, 2) == 1 ? s->outcast : sound_broker(s));
    end(s, broker);
    flotilla_run(s->f, rng_below(&s->rng, 2000));
    flotilla_start(s->f, broker);
    tell(s, ", start of", broker);
}

static void (*const deeds[])(struct siege *s) = {
    a_broker_loses_the_controllers, controllers_end, the_outcast_loses_a_broker,
    the_outcast_runs_out_of_room,   a_broker_ends,   the_sound_ones_come_back,
    a_broker_starts_anew,
};

/* ---- what must hold ---- */

/* Real clients ask one broker again and again; ours would go on to the next. */
static bool names_the_leader(struct siege *s, int broker, const char *topic, int32_t partition)
{
    const struct broker *b = flotilla_broker(s->f, broker);
    const struct cluster_topic *t = cluster_topic_by_name(b->cluster, slice_of_text(topic));
    struct partition_view view;
    struct arena a;
    arena_init(&a, KIB(64));
    assert_true(partition_view(b, t, cluster_partition(t, partition), &a, &view));
    arena_close(&a);
    return view.leader_id == flotilla_partition_leader(s->f, topic, partition) &&
           broker_is_listed(b, cluster_broker(b->cluster, view.leader_id));
}

static void find_leader(struct siege *s, int broker, const char *topic, int32_t partition)
{
    for (int i = 0; i < 50 && !names_the_leader(s, broker, topic, partition); i++)
        flotilla_run(s->f, 100);
    want(s, names_the_leader(s, broker, topic, partition), broker, "a leader is not found");
}

static void serve_through(struct siege *s, int broker)
{
    char host[32];
    snprintf(host, sizeof host, "client%d", broker);
    struct kafka *k = kafka_new(s->f, host, (int[]){ broker, 0 });
    for (int32_t p = 0; p < CREW_PARTITIONS; p++) {
        find_leader(s, broker, TOPIC, p);
        struct kafka_writer *w = kafka_writer_new(k, host, TOPIC, p, (struct sim_range){ 5, 40 });
        want(s, kafka_writer_run(w, 5, SERVED_MS), broker, "nothing is written");
        int64_t written = kafka_writer_end(w);
        kafka_writer_stop(w);
        struct kafka_log *log = kafka_read(k, TOPIC, p, SERVED_MS);
        want(s, log != NULL && (int64_t)kafka_log_end(log) >= written, broker, "it is not read");
        kafka_log_free(log);
    }
    for (int32_t p = 0; p < CREW_OFFSETS_PARTITIONS; p++)
        find_leader(s, broker, CONSUMER_OFFSETS_TOPIC, p);
    kafka_free(k);
}

/* Without a broker that reports the leaders, the controllers cannot tell a network partition from
 * the death of all brokers. The outcast may not hear the leaders itself. */
static bool has_witness(const struct siege *s)
{
    for (int i = 1; i <= s->brokers; i++)
        if (i != s->outcast && (s->cut_from_controllers & 1u << i) == 0) return true;
    return false;
}

/* I21 and I22. A running outcast may be listed or not. */
static void check_silence(struct siege *s, struct kafka *k)
{
    struct kafka_writer *writers[CREW_PARTITIONS];
    if (!flotilla_is_alive(s->f, BROKER(s->outcast))) silence_check_listed_brokers(s->f);
    if (flotilla_leader(s->f) == 0 || !has_witness(s)) return;
    struct sysadmin *admin = sysadmin_new(s->f, "operator");
    for (int32_t p = 0; p < CREW_PARTITIONS; p++)
        writers[p] = kafka_writer_new(k, "late", TOPIC, p, (struct sim_range){ 100, 200 });
    silence_check_availability(s->f, admin, TOPIC, writers, CREW_PARTITIONS,
                               2 * FALSELY_UNAVAILABLE_MAX_MS);
    sysadmin_free(admin);
}

static bool is_at_work(void *crew)
{
    return crew_is_at_work(crew);
}

static void siege(void *arg, uint64_t seed)
{
    struct siege s = { .rng = { seed }, .brokers = 3 + (int)(seed % 2) };
    struct flotilla_opts o = { .controllers = CONTROLLERS,
                               .brokers = s.brokers,
                               .broker_sets = { "offsets.topic.num.partitions=2",
                                                "group.min.session.timeout.ms=1s" } };
    s.f = flotilla_new(seed, &o);
    s.outcast = one_of(&s, s.brokers);
    tell(&s, "outcast", BROKER(s.outcast));
    flotilla_start_all(s.f);
    flotilla_settle(s.f, 20000);
    struct kafka *admin = kafka_new(s.f, "admin", (int[]){ 1, 0 });
    assert_int_equal(kafka_create_topic(admin, TOPIC, CREW_PARTITIONS, 3, 20000, NULL), 0);
    struct crew *crew = crew_new(s.f, TOPIC, CREW_CLASSIC);
    crew_start(crew, 0);
    flotilla_run(s.f, 3000);
    if (one_of(&s, 2) == 1) crew_crash(crew, 0);

    for (int n = one_of(&s, FAULTS_MAX); n > 0; n--) {
        deeds[rng_below(&s.rng, sizeof deeds / sizeof *deeds)](&s);
        flotilla_run(s.f, rng_below(&s.rng, BETWEEN_MS));
    }
    the_sound_ones_come_back(&s);
    flotilla_run(s.f, LASTS_MS);

    for (int i = 1; i <= s.brokers; i++)
        if (i != s.outcast) serve_through(&s, i);
    crew_start(crew, 1);
    want(&s, flotilla_run_until(s.f, is_at_work, crew, 3 * SERVED_MS), 1,
         "no consumer group works");
    crew_free(crew);
    struct kafka *late = kafka_new(s.f, "late", (int[]){ sound_broker(&s), 0 });
    check_silence(&s, late);
    kafka_free(late);
    kafka_free(admin);
    flotilla_free(s.f);
}

TEST(a_majority_of_brokers_serves_though_nothing_is_healed)
{
    sim_for_seeds(1, 4, siege, NULL);
}
