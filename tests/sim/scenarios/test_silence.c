/* What the cluster concludes when it does not hear a broker (I21 and I22 of silence_check.h). */
#include "common/base/rng.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/silence_check.h"

#define TOPIC "orders"
enum { CONTROLLERS = 3, BROKERS = 3, PATIENCE_MS = 30000, SESSION_OVER_MS = 20000 };

/* ---- dead brokers ---- */

static void kill_a_broker_with_controllers(void *controllers, uint64_t seed)
{
    struct rng rng = { seed };
    struct flotilla *f = begin(seed, CONTROLLERS, 3 + (int)(seed / 2 % 2));
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 0 });
    enum sim_crash how = seed % 2 == 0 ? SIM_KILL : SIM_POWER_LOSS;
    create(k, TOPIC, 4, 3);
    flotilla_run(f, 1000); /* until the brokers have stored metadata, with which they can restart */
    int leader = flotilla_leader(f);
    flotilla_kill(f, BROKER(1 + (int)rng_below(&rng, (uint64_t)flotilla_brokers(f))), how);
    for (int i = 0; i < *(const int *)controllers; i++)
        flotilla_kill(f, CONTROLLER(1 + (leader - 1 + i) % CONTROLLERS), how);
    silence_check_listed_brokers(f);
    for (int b = 1; b <= flotilla_brokers(f); b++)
        if (!flotilla_is_alive(f, BROKER(b))) flotilla_start(f, BROKER(b));
    silence_check_listed_brokers(f);
    end(f, k);
}

TEST(a_broker_that_dies_alone_leaves_metadata)
{
    sim_for_seeds(1, 2, kill_a_broker_with_controllers, &(int){ 0 });
}

TEST(a_broker_that_dies_with_the_controller_leader_leaves_metadata)
{
    sim_for_seeds(1, 4, kill_a_broker_with_controllers, &(int){ 1 });
}

TEST(a_broker_that_dies_with_the_controller_quorum_leaves_metadata)
{
    sim_for_seeds(1, 4, kill_a_broker_with_controllers, &(int){ 2 });
    sim_for_seeds(1, 2, kill_a_broker_with_controllers, &(int){ CONTROLLERS });
}

/* The unreachable brokers may lead, and the listing is how a client finds them. */
static void split_brokers_without_controllers(void *arg, uint64_t seed)
{
    struct flotilla *f = begin(seed, 1, 5);
    int minority = 1 + (int)(seed % 2);
    flotilla_run(f, 1000); /* until all brokers have the metadata of the last registration */
    flotilla_kill(f, CONTROLLER(1), SIM_KILL);
    for (int a = 1; a <= minority; a++)
        for (int b = minority + 1; b <= 5; b++)
            sim_cut(flotilla_process(f, BROKER(a)), flotilla_process(f, BROKER(b)), SIM_BOTH_WAYS);
    flotilla_run(f, DEAD_BROKER_LISTED_MAX_MS);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 5, 0 });
    assert_int_equal(silence_brokers_listed_by(k, 1), 0x3e);
    if (minority > 1) assert_int_equal(silence_brokers_listed_by(k, 5), 0x3e);
    end(f, k);
}

TEST(without_controllers_a_broker_goes_on_listing_several_unreachable_brokers)
{
    sim_for_seeds(1, 2, split_brokers_without_controllers, NULL);
}

/* ---- brokers that only the controllers do not hear ---- */

struct scene {
    struct flotilla *f;
    struct kafka *k;
    struct sysadmin *admin;
    int leader; /* of partition 0 */
};

static struct scene scene_begin(uint64_t seed, int16_t replication)
{
    struct scene s = { .f = begin(seed, CONTROLLERS, BROKERS) };
    s.k = kafka_new(s.f, "client", (const int[]){ 1, 2, 3, 0 });
    s.admin = sysadmin_new(s.f, "admin");
    create(s.k, TOPIC, BROKERS, replication);
    WANT(s.f, sysadmin_settle(s.admin, PATIENCE_MS));
    s.leader = flotilla_partition_leader(s.f, TOPIC, 0);
    return s;
}

static void scene_end(struct scene *s)
{
    sysadmin_free(s->admin);
    end(s->f, s->k);
}

static void cut_from_controllers(struct scene *s, int broker)
{
    for (int c = 1; c <= CONTROLLERS; c++)
        sim_cut(flotilla_process(s->f, CONTROLLER(c)), flotilla_process(s->f, BROKER(broker)),
                SIM_BOTH_WAYS);
}

static size_t leaderless_metric(const struct scene *s)
{
    return reconciler_leaderless(flotilla_controller(s->f, flotilla_leader(s->f))->reconciler);
}

/* Every second seed also replaces the controller leader, so that it has no report of those brokers. */
static void cut_brokers_off(void *arg, uint64_t seed)
{
    struct scene s = scene_begin(seed, *(const int16_t *)arg);
    struct kafka_writer *writers[BROKERS];
    for (int32_t p = 0; p < BROKERS; p++)
        writers[p] = kafka_writer_new(s.k, "w", TOPIC, p, (struct sim_range){ 100, 200 });
    cut_from_controllers(&s, s.leader);
    if (seed / 2 % 2 == 1) cut_from_controllers(&s, s.leader % BROKERS + 1);
    if (seed % 2 == 1) flotilla_kill(s.f, CONTROLLER(flotilla_leader(s.f)), SIM_KILL);
    silence_check_availability(s.f, s.admin, TOPIC, writers, BROKERS, SESSION_OVER_MS);
    for (int p = 0; p < BROKERS; p++) WANT(s.f, kafka_writer_run(writers[p], 1, PATIENCE_MS));
    assert_int_equal(leaderless_metric(&s), 0);
    scene_end(&s);
}

TEST(a_partition_whose_follower_names_an_unheard_leader_is_not_unavailable)
{
    sim_for_seeds(1, 4, cut_brokers_off, &(int16_t){ 3 });
}

TEST(a_partition_whose_replicas_are_all_on_unheard_brokers_is_not_unavailable)
{
    sim_for_seeds(1, 4, cut_brokers_off, &(int16_t){ 1 });
    sim_for_seeds(1, 4, cut_brokers_off, &(int16_t){ 2 });
}

static void recover_beside_an_unheard_leader(void *arg, uint64_t seed)
{
    struct scene s = scene_begin(seed, 3);
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_RECOVER);
    char text[512];
    q.topic = slice_of_text(TOPIC);
    q.partition = 0;
    q.broker_id = s.leader % BROKERS + 1;
    q.is_forced = true;
    cut_from_controllers(&s, s.leader);
    flotilla_kill(s.f, BROKER(q.broker_id % BROKERS + 1), SIM_POWER_LOSS);
    flotilla_run(s.f, SESSION_OVER_MS);
    assert_int_not_equal(sysadmin_command(s.admin, &q, PATIENCE_MS, text), 0);
    assert_non_null(strstr(text, "has a leader"));
    assert_int_equal(sysadmin_leader(s.admin, TOPIC, 0), s.leader);
    scene_end(&s);
}

TEST(a_partition_whose_follower_names_an_unheard_leader_cannot_be_recovered_by_force)
{
    sim_for_seeds(1, 2, recover_beside_an_unheard_leader, NULL);
}

static void kill_the_unheard_leader(void *arg, uint64_t seed)
{
    struct scene s = scene_begin(seed, *(const int16_t *)arg);
    cut_from_controllers(&s, s.leader);
    flotilla_run(s.f, SESSION_OVER_MS);
    for (int b = 1; b <= BROKERS && seed / 2 % 2 == 1; b++)
        if (b != s.leader) leave_little_room(s.f, b);
    flotilla_kill(s.f, BROKER(s.leader), seed % 2 == 0 ? SIM_KILL : SIM_POWER_LOSS);
    flotilla_run(s.f, SESSION_OVER_MS);
    WANT(s.f, silence_is_called_unavailable(s.admin, TOPIC, 0));
    assert_int_not_equal(leaderless_metric(&s), 0);
    scene_end(&s);
}

TEST(a_partition_is_unavailable_once_its_unheard_leader_has_died)
{
    sim_for_seeds(1, 2, kill_the_unheard_leader, &(int16_t){ 1 });
    sim_for_seeds(1, 4, kill_the_unheard_leader, &(int16_t){ 2 });
}
