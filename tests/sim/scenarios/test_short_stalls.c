/* Each kind of short stall and planned handover, several times in a row. stall_workload.h has the
 * invariants. */
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/patient_producer.h"
#include "tests/sim/cluster/stall_workload.h"

enum { SEEDS = 2, STALLS = 4 };

struct trial {
    enum stall_kind kind;
    int brokers;
    int16_t replication;
};

static struct kafka *connect_client(struct flotilla *f)
{
    int known[FLOTILLA_BROKERS + 1] = { 0 };
    for (int i = 0; i < flotilla_brokers(f); i++) known[i] = i + 1;
    return kafka_new(f, "client", known);
}

static void run_trial(struct flotilla *f, const struct trial *t)
{
    struct kafka *k = connect_client(f);
    struct sysadmin *admin = sysadmin_new(f, "admin");
    struct stall_workload *w = stall_workload_new(k, admin, t->replication);
    for (int i = 0; i < STALLS; i++) stall_workload_stall(w, t->kind);
    stall_workload_end(w);
    sysadmin_free(admin);
    end(f, k);
}

static void write_through_stalls(void *arg, uint64_t seed)
{
    const struct trial *t = arg;
    run_trial(begin(seed, 1, t->brokers), t);
}

TEST(a_stalled_process_doubles_no_record)
{
    sim_for_seeds(1, SEEDS, write_through_stalls, &(struct trial){ STALL_PROCESS, 3, 3 });
}

TEST(a_stalled_majority_doubles_no_record)
{
    sim_for_seeds(1, SEEDS, write_through_stalls, &(struct trial){ STALL_FOLLOWERS, 3, 3 });
}

TEST(a_stalled_network_doubles_no_record)
{
    sim_for_seeds(1, SEEDS, write_through_stalls, &(struct trial){ STALL_NETWORK, 3, 3 });
}

TEST(a_leader_that_hears_no_response_doubles_no_record)
{
    sim_for_seeds(1, SEEDS, write_through_stalls, &(struct trial){ STALL_RESPONSES, 3, 3 });
}

static void write_beside_retention(void *arg, uint64_t seed)
{
    struct flotilla_opts opts = { .controllers = 1,
                                  .brokers = 3,
                                  .broker_sets = { "log.retention.ms=100", "log.roll.ms=100",
                                                   "log.retention.check.interval.ms=100" } };
    struct flotilla *f = flotilla_new(seed, &opts);
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    run_trial(f, &(struct trial){ STALL_RESPONSES, 3, 3 });
}

TEST(retention_on_the_successor_of_a_stalled_leader_doubles_no_record)
{
    sim_for_seeds(1, 2 * SEEDS, write_beside_retention, NULL);
}

TEST(a_stalled_disk_doubles_no_record)
{
    sim_for_seeds(1, SEEDS, write_through_stalls, &(struct trial){ STALL_DISK, 3, 3 });
}

TEST(a_clean_restart_doubles_no_record)
{
    sim_for_seeds(1, SEEDS, write_through_stalls, &(struct trial){ STALL_RESTART, 3, 3 });
}

TEST(a_clean_restart_of_a_sole_replica_doubles_no_record)
{
    sim_for_seeds(1, SEEDS, write_through_stalls, &(struct trial){ STALL_RESTART, 1, 1 });
}

TEST(a_clean_restart_of_a_leader_that_hears_no_response_doubles_no_record)
{
    sim_for_seeds(1, SEEDS, write_through_stalls,
                  &(struct trial){ STALL_RESPONSES_AND_RESTART, 3, 3 });
}

TEST(a_move_doubles_no_record)
{
    sim_for_seeds(1, SEEDS, write_through_stalls, &(struct trial){ STALL_MOVE, 4, 3 });
    sim_for_seeds(1, 1, write_through_stalls, &(struct trial){ STALL_MOVE, 2, 1 });
}

/* A follower responds late, so the handover meets writes that only the successor has confirmed. */
static void write_beside_a_hung_disk(void *is_idempotent, uint64_t seed)
{
    enum { HANG_MS = 20000, GAP_MAX_MS = 3000 };
    struct flotilla *f = begin(seed, 1, 3);
    struct kafka *k = connect_client(f);
    create(k, "t", PATIENT_PARTITIONS, 3);
    flotilla_run(f, 3000);
    int leader = flotilla_partition_leader(f, "t", 0);
    int late = (leader + (int)(seed % 2)) % 3 + 1; /* in one of two seeds, the successor itself */
    sim_link_delay(flotilla_process(f, BROKER(late)), flotilla_process(f, BROKER(leader)),
                   SIM_ONE_WAY, (struct sim_range){ 100000, 100000 });
    struct patient_producer *p =
        patient_producer_new(k, &(struct patient_producer_opts){ .topic = "t",
                                                                 .software_name = "librdkafka",
                                                                 .software_version = "2.16.0",
                                                                 .is_idempotent =
                                                                     *(bool *)is_idempotent,
                                                                 .pause_ms = 20 });
    flotilla_run(f, 1000);
    sim_disk_fail_always(flotilla_disk(f, BROKER(leader)), SIM_OP_SYNC | SIM_OP_SYNCFS, NULL,
                         SIM_FAULT_STUCK, sim_now_ms(flotilla_sim(f)) + HANG_MS);
    flotilla_run(f, HANG_MS + 2000);
    assert_int_not_equal(flotilla_partition_leader(f, "t", 0), leader);
    assert_in_range(patient_producer_partition(p, 0)->longest_gap_ms, 0, GAP_MAX_MS);
    assert_int_equal(patient_producer_partition(p, 0)->misplaced, 0);
    patient_producer_free(p);
    end(f, k);
}

TEST(a_leader_whose_disk_hangs_releases_its_producers_at_the_handover)
{
    sim_for_seeds(1, SEEDS, write_beside_a_hung_disk, &(bool){ false });
    sim_for_seeds(1, SEEDS, write_beside_a_hung_disk, &(bool){ true });
}
