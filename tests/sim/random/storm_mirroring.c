/* The mirroring workload (mirror_workload.h) in a randomized run. The run's cluster is the target, so
 * it gets all the usual faults. The source is a second cluster, which chooses its own faults. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "tests/sim/cluster/gapless_recovery.h"
#include "tests/sim/cluster/mirror_admin.h"
#include "tests/sim/cluster/mirror_workload.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

enum { SOURCE_BROKERS = 3, FAULT_MS_MAX = 2500, PAUSE_MS_MAX = 2500, RECOVERY_MS = 60000 };

struct mirroring_run {
    struct served_cluster source, target;
    struct mirror_workload *workload;
    bool are_faults_wanted, are_faults_running;
    uint64_t faults;
};

static struct sim_process *source_broker(const struct storm *s, int n)
{
    return flotilla_process(s->mirroring->source.f, BROKER(n));
}

/* ---- faults of the source, one at a time ---- */

static void isolate(struct storm *s, int n)
{
    for (int other = 1; other <= SOURCE_BROKERS; other++)
        if (other != n) sim_cut(source_broker(s, n), source_broker(s, other), SIM_BOTH_WAYS);
}

static void heal(struct storm *s)
{
    struct flotilla *source = s->mirroring->source.f;
    clusters_heal(source, s->f);
    for (int a = 1; a <= SOURCE_BROKERS; a++)
        for (int b = 1; b < a; b++)
            sim_heal(source_broker(s, a), source_broker(s, b), SIM_BOTH_WAYS);
}

static void restart_dead(struct flotilla *f)
{
    if (!flotilla_is_alive(f, CONTROLLER(1))) flotilla_start(f, CONTROLLER(1));
    for (int n = 1; n <= SOURCE_BROKERS; n++)
        if (!flotilla_is_alive(f, BROKER(n))) flotilla_start(f, BROKER(n));
}

static void begin_fault(void *storm);

static void end_fault(void *storm)
{
    struct storm *s = storm;
    heal(s);
    restart_dead(s->mirroring->source.f);
    sim_at(s->sim, 1 + storm_dice(s, PAUSE_MS_MAX), begin_fault, s);
}

static void begin_fault(void *storm)
{
    struct storm *s = storm;
    struct mirroring_run *m = s->mirroring;
    m->are_faults_running = m->are_faults_wanted;
    if (!m->are_faults_running) return;
    int n = 1 + (int)storm_dice(s, SOURCE_BROKERS);
    switch (storm_dice(s, 7)) {
    case 0: flotilla_kill(m->source.f, BROKER(n), SIM_KILL); break;
    case 1: flotilla_kill(m->source.f, BROKER(n), SIM_POWER_LOSS); break;
    case 2: flotilla_kill(m->source.f, CONTROLLER(1), SIM_KILL); break;
    case 3: isolate(s, n); break;
    case 4: clusters_cut(m->source.f, s->f); break;
    default: /* one partition falls behind, while its groups' offsets may still arrive */
        for (int i = 1; i <= flotilla_brokers(s->f); i++)
            sim_cut(source_broker(s, n), flotilla_process(s->f, BROKER(i)), SIM_BOTH_WAYS);
    }
    m->faults++;
    sim_at(s->sim, 1 + storm_dice(s, FAULT_MS_MAX), end_fault, s);
}

static void start_faults(struct storm *s)
{
    s->mirroring->are_faults_wanted = true;
    begin_fault(s);
}

static void stop_faults(struct storm *s)
{
    s->mirroring->are_faults_wanted = false;
    while (s->mirroring->are_faults_running) flotilla_run(s->f, 50);
}

/* ---- verbs ---- */

static bool force_recovery(struct storm *s, int survivor)
{
    char text[512];
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_RECOVER);
    q.topic = slice_of_text(MIRROR_FRAGILE_TOPIC);
    q.partition = 0;
    q.broker_id = survivor;
    q.is_forced = true;
    uint64_t deadline_ms = sim_now_ms(s->sim) + RECOVERY_MS;
    while (sysadmin_command(s->mirroring->source.admin, &q, RECOVERY_MS, text) != 0) {
        if (sim_now_ms(s->sim) > deadline_ms) return false;
        flotilla_run(s->f, 250);
    }
    return true;
}

/* A replica falls behind for a[0] ms, and the partition is recovered from it. The mirror then cannot
 * reach the source for a[1] ms, in which the source's log may grow beyond the copy. It reuses the
 * lost offsets if a[0] is even. */
static bool recover(struct storm *s, const int32_t *a)
{
    struct mirroring_run *m = s->mirroring;
    stop_faults(s);
    int survivor =
        1 + flotilla_partition_leader(m->source.f, MIRROR_FRAGILE_TOPIC, 0) % SOURCE_BROKERS;
    isolate(s, survivor);
    flotilla_run(s->f, (uint64_t)a[0]);
    for (int n = 1; n <= SOURCE_BROKERS; n++)
        if (n != survivor) flotilla_kill(m->source.f, BROKER(n), SIM_KILL);
    mirror_workload_allow_divergence(m->workload);
    if (a[0] % 2 == 0) next_recovery_leaves_no_gap(m->source.f);
    bool is_recovered = force_recovery(s, survivor);
    heal(s);
    clusters_cut(m->source.f, s->f);
    restart_dead(m->source.f);
    flotilla_run(s->f, (uint64_t)a[1]);
    heal(s);
    start_faults(s);
    return is_recovered;
}

/* With a[0], a trim of everything can pass the mirror. */
static bool trim(struct storm *s, const int32_t *a)
{
    struct kafka *k = s->mirroring->source.client;
    int64_t end = blocking_log_end(k, MIRROR_FRAGILE_TOPIC, 0);
    return end > 0 &&
           blocking_delete_records(k, MIRROR_FRAGILE_TOPIC, 0, a[0] != 0 ? end : end / 2) == 0;
}

static bool act(struct storm *s, enum alter_mirror_action action)
{
    char text[512];
    struct alter_mirror_request q = mirror_admin_request(action);
    return mirror_admin_alter(&s->mirroring->target, &q, text) == 0;
}

static bool pause_mirror(struct storm *s, const int32_t *a)
{
    if (!act(s, ALTER_MIRROR_ACTION_PAUSE)) return false;
    flotilla_run(s->f, (uint64_t)a[0]);
    if (a[1] != 0) trim(s, &a[1]);
    return act(s, ALTER_MIRROR_ACTION_RESUME);
}

static bool move_group(struct storm *s, const int32_t *a)
{
    mirror_workload_move_group(s->mirroring->workload, a[0]);
    return true;
}

static bool promote(struct storm *s, const int32_t *a)
{
    return mirror_workload_promote(s->mirroring->workload);
}

static bool fail_over(struct storm *s, const int32_t *a)
{
    return mirror_workload_fail_over(s->mirroring->workload);
}

/* ---- the run ---- */

static void begin(struct storm *s)
{
    static const struct flotilla_opts source = {
        .controllers = 1,
        .brokers = SOURCE_BROKERS,
        .broker_sets = { "offsets.topic.num.partitions=2",
                         "transaction.state.log.num.partitions=1" },
    };
    struct mirroring_run *m = s->mirroring = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->source = served_cluster_start(flotilla_new_beside(s->f, SOURCE_PREFIX, &source));
    m->target = (struct served_cluster){ .f = s->f, .client = s->k, .admin = s->admin };
    m->workload = mirror_workload_new(&m->source, &m->target);
    start_faults(s);
}

/* The checks of delayed messages move the wall clock, which would abort an open transaction. */
static void calm(struct storm *s)
{
    stop_faults(s);
    if (scenario_setting(s->scenario, SETTING_staging) != 0)
        mirror_workload_stop_producers(s->mirroring->workload);
}

static void judge(struct storm *s)
{
    struct mirror_tally tally = mirror_workload_judge(s->mirroring->workload);
    tally_corner(s->tally, "faults of a mirror's source", s->mirroring->faults);
    tally_corner(s->tally, "records of mirror topics", tally.records);
    tally_corner(s->tally, "writes that a mirror refused", tally.refusals);
    tally_corner(s->tally, "mirror promotions", tally.promotions);
    tally_corner(s->tally, "mirror failovers", tally.failovers);
    tally_corner(s->tally, "diverged mirror topics", tally.divergences);
    tally_corner(s->tally, "offsets that a mirror lost", tally.lost_offsets);
}

static void clear_away(struct storm *s)
{
    mirror_workload_free(s->mirroring->workload);
    served_cluster_free(&s->mirroring->source);
    storm_drop(s, MIRROR_DURABLE_TOPIC);
    storm_drop(s, MIRROR_FRAGILE_TOPIC);
    storm_drop(s, CONSUMER_OFFSETS_TOPIC);
}

static void end(struct storm *s)
{
    free(s->mirroring);
}

#define MS(least, most) { ARGUMENT_MS, (least), (most) }
#define NUMBER(least, most) { ARGUMENT_NUMBER, (least), (most) }

static const struct verb verbs[] = {
    { "source-recover", 4, { MS(200, 2000), MS(0, 12000) }, recover, true },
    { "source-trim", 2, { NUMBER(0, 1) }, trim, true },
    { "mirror-pause", 2, { MS(100, 3000), NUMBER(0, 1) }, pause_mirror, true },
    { "mirror-move-group", 5, { NUMBER(0, MIRROR_GROUPS - 1) }, move_group, false },
    { "mirror-promote", 2, { { ARGUMENT_NONE, 0, 0 } }, promote, true },
    { "mirror-failover", 1, { { ARGUMENT_NONE, 0, 0 } }, fail_over, true },
};

const struct storm_part mirroring_part = {
    .verbs = { .part = "mirroring", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .broker_sets = { "offsets.topic.num.partitions=2", "group.min.session.timeout.ms=1s",
                     "group.consumer.session.timeout.ms=4s" },
    .begin = begin,
    .calm = calm,
    .judge = judge,
    .clear_away = clear_away,
    .end = end,
};
