/* A cluster of many brokers and partitions elects, serves, and survives the loss of a broker and of
 * the controller leader. By default it is small, repeats from its seed, and counts the controller's
 * work. tests/bench/run runs it at any size, with these variables:
 *
 *   SIM_BROKERS, SIM_PARTITIONS  the size
 *   SIM_UNREPLICATED             how many of the topics have one replica, which saves memory
 *   SIM_CHARGE_CPU               event-loop iterations take the CPU time that they really use, so
 *                                that a controller that is busy for too long loses its leadership */
#include <stdlib.h>
#include <sys/resource.h>
#include <time.h>

#include "broker/broker.h"
#include "common/raft/host_private.h"
#include "controller/controller.h"
#include "controller/reconcile/reconciler_private.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { CONTROLLERS = 3, REPLICATION = 3, TOPICS = 20, WRITERS = 4, DEADLINE_MS = 300000 };

struct scene {
    struct flotilla *f;
    struct kafka *k;
    int brokers, partitions, unreplicated_topics;
    int stopped_brokers; /* have a simulated machine, but do not start with the cluster */
    int offline;         /* partitions whose only replica is on the lost broker */
    int restarted;       /* the broker that led partition 0 of the first topic before it was lost */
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
           longest_turn_ms(s, BROKER(1), flotilla_brokers(s->f)),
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

/* The simulated disks would hold two copies of the whole cluster's metadata for each broker. The
 * brokers still encode and write the file, and one that restarts fetches everything instead. */
static void discard_metadata_cache(void *disk)
{
    sim_disk_remove(disk, "data/image");
}

static void start_cluster(struct scene *s)
{
    struct sim_opts sim = sim_opts_default();
    sim.trace_level = TRACE_WARN;
    s->f = flotilla_new(1, &(struct flotilla_opts){ .controllers = CONTROLLERS,
                                                    .brokers = s->brokers + s->stopped_brokers,
                                                    .controller_sets = { "memory=256MiB" },
                                                    .broker_sets = { "memory=256MiB" },
                                                    .sim = &sim });
    for (int n = 1; n <= CONTROLLERS; n++) flotilla_start(s->f, CONTROLLER(n));
    for (int n = 1; n <= s->brokers; n++) flotilla_start(s->f, BROKER(n));
    flotilla_settle(s->f, DEADLINE_MS);
    AWAIT(s, has_leader);
    AWAIT(s, all_are_steady);
    s->k = kafka_new(s->f, "client", (const int[]){ 1, 2, 3, 0 });
    if (!s->charges_cpu) return;
    for (int n = 1; n <= CONTROLLERS; n++) sim_process_charge_cpu(flotilla_process(s->f, n));
    for (int n = 1; n <= s->brokers; n++) {
        struct sim_disk *disk = flotilla_disk(s->f, BROKER(n));
        sim_disk_watch(disk, discard_metadata_cache, disk);
        sim_process_charge_cpu(flotilla_process(s->f, BROKER(n)));
    }
}

static void create_topics(struct scene *s)
{
    char name[32];
    for (int i = 0; i < TOPICS; i++) {
        int16_t replication = i < TOPICS - s->unreplicated_topics ? REPLICATION : 1;
        create(s->k, topic_name(i, name), s->partitions / TOPICS, replication);
        step_done(s, name);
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

static bool restarted_broker_leads(void *arg)
{
    const struct scene *s = arg;
    return flotilla_partition_leader(s->f, "topic-0", 0) == s->restarted;
}

static void restart_broker(struct scene *s, int broker)
{
    uint64_t reads = wanted_cache_reads(leader_of(s)->reconciler->cache);
    flotilla_start(s->f, BROKER(broker));
    s->offline = 0;
    s->restarted = broker;
    AWAIT(s, all_are_steady);
    AWAIT(s, brokers_have_the_metadata); /* which names the topics of its partitions */
    /* With CPU time charged, the controller's view can be out of date for a moment. */
    if (s->charges_cpu) AWAIT(s, all_serve);
    if (s->charges_cpu) AWAIT(s, restarted_broker_leads);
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

TEST(a_large_cluster_serves_and_survives_the_loss_of_a_broker)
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

/* ---- the controllers alone ---- */

/* Here no broker runs, which takes a fraction of the memory and CPU time: the test registers
 * them and hands their heartbeats to the controller leader, spread over each second. */
struct stand_ins {
    struct scene *scene;
    uint64_t sequence;
    int lost; /* broker; 0: none */
    struct metadata_command command;
    struct command_op op;
    bool is_applied, are_elected;
    struct broker_heartbeat_request heartbeat;
};

/* Topics `first` up to `end`. */
struct topic_range {
    int first, end;
};

static struct uuid numbered_uuid(int n)
{
    return (struct uuid){ { 1, (uint8_t)n } };
}

static void call_leader(struct stand_ins *x, void (*fn)(void *arg))
{
    struct flotilla *f = x->scene->f;
    leader_of(x->scene);
    struct sim_process *process = flotilla_process(f, CONTROLLER(flotilla_leader(f)));
    while (sim_process_stalled_ms(process) > 0) flotilla_run(f, 1);
    leader_of(x->scene);
    sim_process_call(process, fn, x);
}

static void on_applied(struct command_op *op, enum status result)
{
    assert_int_equal(result, STATUS_OK);
    assert_int_equal(op->applied.status, STATUS_OK);
    CONTAINER_OF(op, struct stand_ins, op)->is_applied = true;
}

static void start_command(void *arg)
{
    struct stand_ins *x = arg;
    x->op = (struct command_op){ .cb = on_applied };
    command_start(leader_of(x->scene)->metadata, &x->op, &x->command);
}

static void commit(struct stand_ins *x)
{
    x->is_applied = false;
    call_leader(x, start_command);
    while (!x->is_applied) flotilla_run(x->scene->f, 1);
}

static void register_stand_in(struct stand_ins *x, int broker)
{
    struct listener_address listener = { slice_of_text("kafka"), slice_of_text("host"), 9092 };
    x->command = (struct metadata_command){ .kind = METADATA_COMMAND_REGISTER_BROKER };
    x->command.register_broker = (struct metadata_command_register_broker){
        .node_id = broker,
        .folder_id = numbered_uuid(broker),
        .boot = 1,
        .rack = slice_of_text(""),
        .software_version = slice_of_text("test"),
        .listeners = { .at = &listener, .n = 1 },
        .feature_level_max = FEATURE_LEVEL_NEWEST,
    };
    commit(x);
}

static void create_on_stand_ins(struct stand_ins *x, int topic)
{
    char name[32];
    struct arena arena;
    int brokers = x->scene->brokers, n = x->scene->partitions / TOPICS;
    struct metadata_command_create_topic *c = &x->command.create_topic;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    x->command.kind = METADATA_COMMAND_CREATE_TOPIC;
    *c = (struct metadata_command_create_topic){ .topic_id = numbered_uuid(topic),
                                                 .name = slice_of_text(topic_name(topic, name)),
                                                 .replication_wish = REPLICATION };
    assert_true(command_placement_array_init(&c->partitions, &arena, (uint32_t)n));
    for (int i = 0; i < n; i++) {
        int32_t *ids = arena_array(&arena, REPLICATION, sizeof *ids);
        int first = topic * n + i, step = first / brokers % (brokers - REPLICATION);
        for (int j = 0; j < REPLICATION; j++) ids[j] = (first + j + (j > 0) * step) % brokers + 1;
        c->partitions.at[i].brokers = (struct int32_array){ .at = ids, .n = REPLICATION };
    }
    commit(x);
    arena_close(&arena);
}

static void report_replica(const struct stand_ins *x, const struct wanted_partition *p, size_t at,
                           struct arena *arena, struct broker_heartbeat_replica *out)
{
    size_t leader = p->replicas[0].broker == x->lost;
    broker_heartbeat_replica_init(out);
    out->raft_group = p->raft_group;
    out->replica_id = p->replicas[at].replica_id;
    out->state = BROKER_HEARTBEAT_REPLICA_STATE_RUNNING;
    out->is_leader = out->is_serving = x->are_elected && at == leader;
    out->is_configuration_committed = true;
    out->term = 2 + (uint32_t)leader;
    out->last_index = 3;
    assert_true(broker_heartbeat_member_array_init(&out->members, arena, REPLICATION));
    for (size_t i = 0; i < REPLICATION; i++)
        out->members.at[i] = (struct broker_heartbeat_member){
            .replica_id = p->replicas[i].replica_id,
            .broker_id = p->replicas[i].broker,
            .role = GROUP_ROLE_VOTER,
            .sync = BROKER_HEARTBEAT_MEMBER_SYNC_CAUGHT_UP,
        };
}

static void report_topics(struct stand_ins *x, struct topic_range topics, struct arena *arena)
{
    struct broker_heartbeat_replica_array *out = &x->heartbeat.replicas;
    const struct scene *s = x->scene;
    size_t max = (size_t)(s->partitions / s->brokers) * 2 * REPLICATION;
    out->at = arena_array(arena, topics.end > 0 ? max : 0, sizeof *out->at);
    for (int topic = topics.first; topic < topics.end; topic++) {
        const struct cached_topic *t =
            wanted_cache_topic(leader_of(s)->reconciler->cache, numbered_uuid(topic));
        for (size_t i = 0; i < t->partitions_n * REPLICATION; i++) {
            const struct wanted_partition *p = &t->partitions[i / REPLICATION];
            if (p->replicas[i % REPLICATION].broker != x->heartbeat.node_id) continue;
            assert_true(out->n < max);
            report_replica(x, p, i % REPLICATION, arena, &out->at[out->n++]);
        }
    }
}

static void take_heartbeat(void *arg)
{
    struct stand_ins *x = arg;
    struct sessions *sessions = leader_of(x->scene)->sessions;
    struct greeting greeting = { .process = { x->heartbeat.node_id, PROCESS_BROKER },
                                 .folder_id = numbered_uuid(x->heartbeat.node_id),
                                 .boot = 1 };
    bool wants_full;
    if (x->heartbeat.is_full) sessions_register(sessions, &greeting, FEATURE_LEVEL_NEWEST);
    assert_int_equal(sessions_heartbeat(sessions, &x->heartbeat, &wants_full), STATUS_OK);
    assert_false(wants_full);
}

/* One heartbeat of each broker. The first since `sequence` was reset begins a session. */
static void send_heartbeats(struct stand_ins *x, struct topic_range topics)
{
    x->sequence++;
    for (int broker = 1; broker <= x->scene->brokers; broker++) {
        struct arena arena;
        if (broker == x->lost) continue;
        arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
        broker_heartbeat_request_init(&x->heartbeat);
        x->heartbeat.node_id = broker;
        x->heartbeat.boot = 1;
        x->heartbeat.sequence = x->sequence;
        x->heartbeat.is_full = x->sequence == 1;
        report_topics(x, topics, &arena);
        call_leader(x, take_heartbeat);
        arena_close(&arena);
        flotilla_run(x->scene->f, 1000 / (uint64_t)x->scene->brokers);
    }
}

static void await_unsteady(struct stand_ins *x, size_t count)
{
    for (int seconds = 0;; seconds++) {
        assert_true(seconds < DEADLINE_MS / 1000);
        send_heartbeats(x, (struct topic_range){ 0, 0 });
        const struct worklist *l = &leader_of(x->scene)->reconciler->worklist;
        if (group_set_is_empty(&l->pending.groups) &&
            group_set_count(&l->unsteady) + group_set_count(&l->due) == count)
            return;
    }
}

static void end_lost_session(void *arg)
{
    struct stand_ins *x = arg;
    sessions_end(leader_of(x->scene)->sessions, x->lost);
}

/* A real broker joins, and gets the metadata of all partitions in one response. */
static void add_broker(struct stand_ins *x)
{
    char name[32];
    struct scene *s = x->scene;
    int broker = s->brokers + 1;
    if (s->charges_cpu) sim_process_charge_cpu(flotilla_process(s->f, BROKER(broker)));
    flotilla_start(s->f, BROKER(broker));
    const struct cluster *cluster = flotilla_broker(s->f, broker)->cluster;
    for (int seconds = 0; cluster_version(cluster) == 0; seconds++) {
        assert_true(seconds < 30);
        send_heartbeats(x, (struct topic_range){ 0, 0 });
    }
    for (int topic = 0; topic < TOPICS; topic++)
        assert_non_null(cluster_topic_by_name(cluster, slice_of_text(topic_name(topic, name))));
    await_unsteady(x, 0);
}

TEST(controllers_survive_the_loss_of_a_broker_and_of_their_leader)
{
    const struct topic_range all = { 0, TOPICS };
    struct scene s = { .stopped_brokers = setting("SIM_BROKERS", 20) + 1,
                       .partitions = setting("SIM_PARTITIONS", 400) / TOPICS * TOPICS,
                       .charges_cpu = getenv("SIM_CHARGE_CPU") != NULL };
    struct stand_ins x = { .scene = &s };
    start_cluster(&s);
    s.brokers = s.stopped_brokers - 1;
    for (int broker = 1; broker <= s.brokers; broker++) register_stand_in(&x, broker);
    await_unsteady(&x, 0);
    step_done(&s, "start");
    for (int topic = 0; topic < TOPICS; topic++) {
        create_on_stand_ins(&x, topic);
        while (wanted_cache_topic(leader_of(&s)->reconciler->cache, numbered_uuid(topic)) == NULL)
            flotilla_run(s.f, 1); /* the leader refreshes its cache with its next comparison */
        x.are_elected = false;
        send_heartbeats(&x, (struct topic_range){ topic, topic + 1 });
        x.are_elected = true;
        send_heartbeats(&x, (struct topic_range){ topic, topic + 1 });
        step_done(&s, "create a topic");
    }
    await_unsteady(&x, 0);
    step_done(&s, "create");

    x.lost = 1;
    const struct wanted w = wanted_cache_brokers(leader_of(&s)->reconciler->cache);
    size_t hosted = w.brokers[0].place.replicas;
    call_leader(&x, end_lost_session);
    send_heartbeats(&x, all);
    await_unsteady(&x, hosted);
    assert_int_equal(reconciler_leaderless(leader_of(&s)->reconciler), 0);
    step_done(&s, "lose a broker");

    x.lost = 0;
    x.sequence = 0;
    flotilla_kill(s.f, CONTROLLER(flotilla_leader(s.f)), SIM_KILL);
    AWAIT(&s, has_leader);
    flotilla_run(s.f, 20);
    send_heartbeats(&x, all);
    await_unsteady(&x, 0);
    step_done(&s, "lose the controller leader");
    request_status(&s);
    await_unsteady(&x, 0);
    step_done(&s, "cluster status");
    plan_rebalance(&s);
    await_unsteady(&x, 0);
    step_done(&s, "plan a rebalance");
    add_broker(&x);
    step_done(&s, "add a broker");
    end(s.f, s.k);
}
