/* Replicas that start or stop together share messages and syncs, and lose no safety by it. */
#include <stdlib.h>

#include "broker/broker.h"
#include "common/raft/host_private.h"
#include "common/storage/durable.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"

enum { FEW = 20, MANY = 400, LAST_CHECKPOINTS = 64, AWAKE_MAX = 1024, SETTLING_MS = 3000 };
enum { SYNCS = SIM_OP_SYNC | SIM_OP_SYNCFS | SIM_OP_SYNC_FOLDER };

struct scene {
    struct flotilla *f;
    struct kafka *k;
    size_t partitions;
};

static struct scene scene_new(uint64_t seed, size_t partitions)
{
    struct sim_opts sim = sim_opts_default();
    sim.trace_lines = 20 * partitions;
    struct flotilla_opts opts = { .controllers = 1, .brokers = 1, .sim = &sim, .may_die = true };
    struct flotilla *f = flotilla_new(seed, &opts);
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    flotilla_run(f, 2000);
    return (struct scene){ f, kafka_new(f, "client", (int[]){ 1, 0 }), partitions };
}

static struct sim_disk *disk_of(const struct scene *s)
{
    return flotilla_disk(s->f, BROKER(1));
}

static size_t lines(const struct scene *s, int node, const char *text)
{
    return sim_process_trace_count(flotilla_process(s->f, node), text);
}

static long requests_of(const struct scene *s, const char *api)
{
    struct text text = { 0 };
    char series[96];
    snprintf(series, sizeof series, "requests_total{api=\"%s\"} ", api);
    metrics_render_family(flotilla_node(s->f, BROKER(1))->metrics, "requests_total", &text);
    const char *at = strstr(text.at, series);
    assert_non_null(at);
    long n = strtol(at + strlen(series), NULL, 10);
    text_close(&text);
    return n;
}

static void count_serving(void *arg, struct partition *p)
{
    struct partition_facts facts;
    partition_facts(p, &facts);
    *(size_t *)arg += facts.is_serving;
}

static bool all_serve(void *arg)
{
    const struct scene *s = arg;
    size_t n = 0;
    catalog_each(flotilla_broker(s->f, 1)->catalog, count_serving, &n);
    return n == s->partitions;
}

static bool has_no_replica(void *arg)
{
    return flotilla_hosted(((struct scene *)arg)->f, 1) == 0;
}

static void delete_all(struct scene *s)
{
    char why[256] = "";
    assert_int_equal(kafka_delete_topic(s->k, "t", 20000, why), 0);
    WANT(s->f, flotilla_run_until(s->f, has_no_replica, s, 60000));
}

TEST(many_replicas_share_messages_and_syncs_and_keep_their_log_lines)
{
    struct scene s = scene_new(1, MANY);
    uint64_t syncs = sim_disk_ops(disk_of(&s), SYNCS);
    create(s.k, "t", MANY, 1);
    assert_true(all_serve(&s));
    assert_in_range(sim_disk_ops(disk_of(&s), SYNCS) - syncs, 1, MANY / 4);
    assert_in_range(requests_of(&s, "StartPartitionRaftGroups"), 2, 4);
    assert_int_equal(requests_of(&s, "StartPartitionRaftGroup"), 0);
    assert_int_equal(lines(&s, BROKER(1), "Received StartPartitionRaftGroup request"), MANY);
    assert_int_equal(lines(&s, BROKER(1), "Successfully started Raft group"), MANY);
    assert_int_equal(lines(&s, CONTROLLER(1), "Successfully started Raft group"), MANY);

    delete_all(&s);
    assert_in_range(requests_of(&s, "StopPartitionRaftGroups"), 2, MANY / 4);
    assert_int_equal(lines(&s, BROKER(1), "replica directory moved to the trash"), MANY);
    assert_int_equal(lines(&s, BROKER(1), "Successfully stopped Raft group"), MANY);
    assert_int_equal(lines(&s, CONTROLLER(1), "Successfully stopped Raft group"), MANY);
    end(s.f, s.k);
}

static size_t awake_replicas(const struct scene *s)
{
    const struct host *h = flotilla_broker(s->f, 1)->node.host;
    return h->replicas_n - h->asleep_n;
}

static bool all_serve_with_few_awake(void *arg)
{
    assert_in_range(awake_replicas(arg), 0, AWAKE_MAX);
    return all_serve(arg);
}

TEST(a_huge_topic_starts_in_portions_and_a_stop_ends_the_wait)
{
    char why[256];
    struct scene s = scene_new(1, AWAKE_MAX + 300);
    (void)kafka_create_topic(s.k, "t", (int32_t)s.partitions, 1, 1, why);
    WANT(s.f, flotilla_run_until(s.f, all_serve_with_few_awake, &s, SETTLING_MS));

    (void)kafka_create_topic(s.k, "u", (int32_t)s.partitions, 1, 1, why);
    flotilla_run(s.f, 100);
    flotilla_stop(s.f, BROKER(1));
    assert_in_range(flotilla_folders(s.f, 1), s.partitions, 2 * s.partitions - 1);
    end(s.f, s.k);
}

static void assert_durable_if_open(void *arg, struct partition *p)
{
    char path[STORAGE_PATH_SIZE];
    size_t size_bytes;
    struct replica *r = partition_replica(p);
    if (r == NULL || replica_log(r) == NULL) return;
    path_join(path, replica_spec_of(r)->folder, "partition.meta");
    if (sim_disk_peek_durable(disk_of(arg), path, &size_bytes) == NULL)
        fail_msg("a replica runs although a power loss would remove %s", path);
}

static bool all_serve_durably(void *arg)
{
    struct scene *s = arg;
    catalog_each(flotilla_broker(s->f, 1)->catalog, assert_durable_if_open, s);
    return all_serve(s);
}

/* False: the creation had fewer disk operations than that. */
static bool crash_during_creation(uint64_t nth, enum sim_crash how)
{
    char why[256];
    struct scene s = scene_new(nth, FEW);
    sim_disk_crash_at(disk_of(&s), nth, how);
    (void)kafka_create_topic(s.k, "t", FEW, 1, 1000, why);
    sim_disk_crash_at(disk_of(&s), 0, SIM_KILL);
    bool has_crashed = !flotilla_is_alive(s.f, BROKER(1));
    if (has_crashed) flotilla_start(s.f, BROKER(1));
    WANT(s.f, sim_run_until(flotilla_sim(s.f), all_serve_durably, &s, 60000));
    assert_int_equal(lines(&s, BROKER(1), "cannot start replica"), 0);
    assert_int_equal(flotilla_folders(s.f, 1), FEW);
    const char *const *names;
    assert_int_equal(catalog_strangers(flotilla_broker(s.f, 1)->catalog, &names), 0);
    end(s.f, s.k);
    return has_crashed;
}

TEST(a_crash_during_a_batch_is_repaired_and_no_replica_runs_before_it_is_durable)
{
    uint64_t nth = 1;
    while (crash_during_creation(nth, SIM_KILL) && crash_during_creation(nth, SIM_POWER_LOSS))
        nth += 11;
    assert_true(nth > (uint64_t)FEW * 7);
}

static void count_state_file(void *arg, const char *path, size_t size_bytes)
{
    *(size_t *)arg += strstr(path, "/" RLOG_STATE_PREFIX) != NULL;
}

static uint64_t checkpoint_offset(const struct scene *s, int32_t partition)
{
    struct rlog_facts facts;
    struct broker *b = flotilla_broker(s->f, 1);
    const struct cluster_topic *t = cluster_topic_by_name(b->cluster, slice_of_text("t"));
    struct partition *p = catalog_find(b->catalog, t->topic_id, partition, CATALOG_ANY_RAFT_GROUP);
    rlog_facts(replica_log(partition_replica(p)), &facts);
    return facts.checkpoint.offset;
}

TEST(a_stop_checkpoints_busy_replicas_and_only_some_idle_ones)
{
    struct scene s = scene_new(1, MANY);
    create(s.k, "t", MANY, 1);
    struct kafka_writer *w = kafka_writer_new(s.k, "writer", "t", MANY - 1, brisk);
    WANT(s.f, kafka_writer_run(w, 200, 60000));
    kafka_writer_stop(w);
    flotilla_run(s.f, 15000);

    size_t state_files = 0;
    uint64_t syncs = sim_disk_ops(disk_of(&s), SYNCS);
    flotilla_stop(s.f, BROKER(1));
    assert_in_range(sim_disk_ops(disk_of(&s), SYNCS) - syncs, 1, 5 * LAST_CHECKPOINTS);
    sim_disk_walk(disk_of(&s), count_state_file, &state_files);
    assert_int_equal(state_files, LAST_CHECKPOINTS + 1);

    sim_disk_power_loss(disk_of(&s));
    syncs = sim_disk_ops(disk_of(&s), SIM_OP_SYNC_FOLDER);
    flotilla_start(s.f, BROKER(1));
    WANT(s.f, flotilla_run_until(s.f, all_serve, &s, 60000));
    assert_in_range(sim_disk_ops(disk_of(&s), SIM_OP_SYNC_FOLDER) - syncs, 1, MANY / 10);
    assert_int_equal(checkpoint_offset(&s, MANY - 1), kafka_writer_acked(w));
    end(s.f, s.k);
}
