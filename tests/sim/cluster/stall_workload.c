#include "tests/sim/cluster/stall_workload.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/patient_producer.h"

enum {
    PRODUCERS = 2,
    PAUSE_MS = 25,
    PATIENCE_MS = 30000,
    STALL_MIN_MS = 1200, /* the others elect a leader */
    STALL_MAX_MS = 6000,
    /* A stopping leader has PROPOSAL_OUTCOME_WAIT_MS to connect again. */
    STOPPING_STALL_MAX_MS = 3300,
    DISK_STALL_MIN_MS = 4000,
    DISK_STALL_MAX_MS = 14000, /* outlasts the handover and the wait for an outcome */
    AFTERMATH_MS = 1500,
};

struct stall_workload {
    struct flotilla *f;
    struct kafka *k;
    struct sysadmin *admin;
    int16_t replication;
    struct patient_producer *producers[PRODUCERS];
    uint64_t calm_since_ms;
};

static _Noreturn void broken(const struct stall_workload *w, const char *what)
{
    fprintf(stderr, "broken: %s\n", what);
    flotilla_print(w->f);
    abort();
}

static uint64_t between(const struct stall_workload *w, uint64_t min, uint64_t max)
{
    return min + sim_random(flotilla_sim(w->f), max - min + 1);
}

static bool all_have_resumed(void *arg)
{
    const struct stall_workload *w = arg;
    for (size_t i = 0; i < PRODUCERS; i++)
        for (int32_t p = 0; p < PATIENT_PARTITIONS; p++)
            if (patient_producer_partition(w->producers[i], p)->acked_ms <= w->calm_since_ms)
                return false;
    return flotilla_partition_leader(w->f, STALL_TOPIC, 0) != 0;
}

static void recover(struct stall_workload *w)
{
    flotilla_run(w->f, AFTERMATH_MS);
    w->calm_since_ms = sim_now_ms(flotilla_sim(w->f));
    if (!flotilla_run_until(w->f, all_have_resumed, w, PATIENCE_MS))
        broken(w, "ST2: a producer does not resume after a stall");
}

struct stall_workload *stall_workload_new(struct kafka *k, struct sysadmin *admin,
                                          int16_t replication)
{
    struct stall_workload *w = malloc(sizeof *w);
    char why[256] = "";
    ASSERT(w != NULL);
    *w = (struct stall_workload){ .f = k->f, .k = k, .admin = admin, .replication = replication };
    if (kafka_create_topic(k, STALL_TOPIC, PATIENT_PARTITIONS, replication, PATIENCE_MS, why) != 0)
        broken(w, why);
    struct patient_producer_opts opts = { .topic = STALL_TOPIC,
                                          .software_name = "librdkafka",
                                          .software_version = "2.16.0",
                                          .pause_ms = PAUSE_MS };
    for (size_t i = 0; i < PRODUCERS; i++) w->producers[i] = patient_producer_new(k, &opts);
    recover(w);
    return w;
}

/* ---- the stalls ---- */

static bool has_write_in_flight(const struct stall_workload *w)
{
    for (size_t i = 0; i < PRODUCERS; i++)
        if (patient_producer_partition(w->producers[i], 0)->in_flight > 0) return true;
    return false;
}

/* Only a stall that meets a write can double it. */
static void aim_at_a_write(const struct stall_workload *w)
{
    for (int i = 0; i < PAUSE_MS && !has_write_in_flight(w); i++) flotilla_run(w->f, 1);
    flotilla_run(w->f, between(w, 0, 2));
}

typedef void link_change(struct sim_process *from, struct sim_process *to, enum sim_ways ways);

static void change_links(const struct stall_workload *w, int broker, enum stall_kind kind,
                         link_change *change)
{
    struct sim_process *victim = flotilla_process(w->f, BROKER(broker));
    enum sim_ways ways = kind == STALL_NETWORK ? SIM_BOTH_WAYS : SIM_ONE_WAY;
    for (int n = 1; n <= flotilla_brokers(w->f); n++)
        if (n != broker) change(flotilla_process(w->f, BROKER(n)), victim, ways);
    if (kind != STALL_NETWORK) return;
    for (int n = 1; n <= flotilla_controllers(w->f); n++)
        change(flotilla_process(w->f, CONTROLLER(n)), victim, ways);
    change(kafka_process(w->k), victim, ways);
}

/* With late responses from the followers, some write is always uncommitted at the handover. */
static void stall_disk(const struct stall_workload *w, int broker)
{
    struct sim_disk *disk = flotilla_disk(w->f, BROKER(broker));
    uint64_t end_ms =
        sim_now_ms(flotilla_sim(w->f)) + between(w, DISK_STALL_MIN_MS, DISK_STALL_MAX_MS);
    struct sim_process *follower =
        flotilla_process(w->f, BROKER(broker % flotilla_brokers(w->f) + 1));
    sim_disk_fail_always(disk, SIM_OP_SYNC | SIM_OP_SYNCFS, NULL, SIM_FAULT_STUCK, end_ms);
    while (sim_now_ms(flotilla_sim(w->f)) < end_ms) {
        sim_process_stall(follower, 190);
        flotilla_run(w->f, 200);
    }
    sim_disk_heal(disk);
}

static void heal(void *sim)
{
    sim_heal_all(sim);
}

/* Slow syncs keep writes in flight until the logs close. */
static void restart(const struct stall_workload *w, int broker)
{
    struct sim_disk *disk = flotilla_disk(w->f, BROKER(broker));
    sim_disk_fail_always(disk, SIM_OP_SYNC | SIM_OP_SYNCFS, NULL, SIM_FAULT_HANG,
                         between(w, 1, 60));
    flotilla_run(w->f, 100);
    flotilla_stop(w->f, BROKER(broker));
    sim_disk_heal(disk);
    flotilla_start(w->f, BROKER(broker));
    flotilla_settle(w->f, PATIENCE_MS);
}

static void move_away(const struct stall_workload *w, int leader)
{
    int32_t brokers[FLOTILLA_BROKERS];
    char text[512];
    for (int i = 0; i < w->replication; i++) brokers[i] = (leader + i) % flotilla_brokers(w->f) + 1;
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_REASSIGN);
    q.topic = slice_of_text(STALL_TOPIC);
    q.partition = 0;
    q.brokers = (struct int32_array){ .at = brokers, .n = (uint32_t)w->replication };
    if (sysadmin_command(w->admin, &q, PATIENCE_MS, text) != 0) broken(w, text);
    if (!sysadmin_settle(w->admin, PATIENCE_MS)) broken(w, "ST2: a move does not end");
    q.kind = ADMIN_COMMAND_KIND_PARTITION_ELECT;
    (void)sysadmin_command(w->admin, &q, PATIENCE_MS, text); /* it may lead already */
}

void stall_workload_stall(struct stall_workload *w, enum stall_kind kind)
{
    int leader = flotilla_partition_leader(w->f, STALL_TOPIC, 0);
    uint64_t stall_ms =
        between(w, STALL_MIN_MS,
                kind == STALL_RESPONSES_AND_RESTART ? STOPPING_STALL_MAX_MS : STALL_MAX_MS);
    aim_at_a_write(w);
    switch (kind) {
    case STALL_PROCESS:
        sim_process_stall(flotilla_process(w->f, BROKER(leader)), stall_ms);
        flotilla_run(w->f, stall_ms);
        break;
    case STALL_FOLLOWERS:
        for (int n = 1; n <= flotilla_brokers(w->f); n++)
            if (n != leader) sim_process_stall(flotilla_process(w->f, BROKER(n)), stall_ms);
        flotilla_run(w->f, stall_ms);
        break;
    case STALL_NETWORK:
    case STALL_RESPONSES:
        change_links(w, leader, kind, sim_cut);
        flotilla_run(w->f, stall_ms);
        change_links(w, leader, kind, sim_heal);
        break;
    case STALL_DISK: stall_disk(w, leader); break;
    case STALL_RESTART: restart(w, leader); break;
    case STALL_RESPONSES_AND_RESTART:
        change_links(w, leader, kind, sim_cut);
        sim_at(flotilla_sim(w->f), stall_ms, heal, flotilla_sim(w->f));
        restart(w, leader);
        flotilla_run(w->f, stall_ms);
        break;
    case STALL_MOVE: move_away(w, leader); break;
    case STALL_KINDS: UNREACHABLE();
    }
    recover(w);
}

/* ---- the check ---- */

static void check_partition(const struct stall_workload *w, int32_t partition)
{
    int64_t acked = 0, stored = -1;
    for (size_t i = 0; i < PRODUCERS; i++)
        acked += patient_producer_partition(w->producers[i], partition)->successes;
    for (int i = 0; i < PATIENCE_MS / 100 && stored < 0; i++, flotilla_run(w->f, 100))
        stored = blocking_log_end(w->k, STALL_TOPIC, partition);
    if (stored == acked) return;
    char text[128];
    snprintf(text, sizeof text,
             "ST1: partition %d has %" PRId64 " records, and %" PRId64 " were acknowledged",
             partition, stored, acked);
    broken(w, text);
}

static bool all_are_idle(void *arg)
{
    const struct stall_workload *w = arg;
    for (size_t i = 0; i < PRODUCERS; i++)
        for (int32_t p = 0; p < PATIENT_PARTITIONS; p++)
            if (patient_producer_partition(w->producers[i], p)->in_flight > 0) return false;
    return true;
}

void stall_workload_end(struct stall_workload *take_w)
{
    for (size_t i = 0; i < PRODUCERS; i++) patient_producer_stop(take_w->producers[i]);
    if (!flotilla_run_until(take_w->f, all_are_idle, take_w, PATIENCE_MS))
        broken(take_w, "ST2: a request is never answered");
    for (int32_t p = 0; p < PATIENT_PARTITIONS; p++) check_partition(take_w, p);
    for (size_t i = 0; i < PRODUCERS; i++) patient_producer_free(take_w->producers[i]);
    free(take_w);
}
