/* One member of a group dies, hangs or reconnects at each step of joining, syncing and committing. One
 * that dies or hangs is restarted more often than the session timeout, and fails again.
 * tests/clients/faulty-members runs these cases with real consumers, also on Kafka.
 *
 * Invariants:
 * - The healthy member never pauses for much more than one session timeout, and for much less if the
 *   other only reconnects.
 * - Soon after the last fault, each partition belongs to exactly one running member. */
#include "proto/gen/api.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/faulty_member.h"
#include "tests/sim/cluster/flotilla_story.h"

enum {
    STEP_MS = 20,
    LIVES = 8,
    RESTART_MS = 4000,
    REBALANCE_PAUSE_MS = 4 * MEMBER_HEARTBEAT_MS,
    RECOVERY_MS = 2 * MEMBER_SESSION_MS + REBALANCE_PAUSE_MS,
    ALL_PARTITIONS = (1 << MEMBER_PARTITIONS) - 1,
};

struct kind {
    enum member_protocol protocol;
    bool is_static;
};

struct step {
    const char *name;
    struct fault_point at;
    bool is_first; /* the faulty member starts the group, and fails when the healthy one joins */
    bool loses_id; /* as on Kafka, a rebalance then waits for the member id that was handed out */
};

static const struct step classic_steps[] = {
    { .name = "first-join", .at = { .api_key = API_JOIN_GROUP, .count = 1 }, .loses_id = true },
    { .name = "second-join", .at = { .api_key = API_JOIN_GROUP, .count = 2 } },
    { .name = "before-sync", .at = { .api_key = API_SYNC_GROUP, .count = 1, .is_unsent = true } },
    { .name = "sync", .at = { .api_key = API_SYNC_GROUP, .count = 1 } },
    { .name = "heartbeat", .at = { .api_key = API_HEARTBEAT, .count = 1 } },
    { .name = "commit", .at = { .api_key = API_OFFSET_COMMIT, .count = 1 } },
    { .name = "leader-before-rejoin",
      .at = { .api_key = API_JOIN_GROUP, .count = 1, .is_unsent = true },
      .is_first = true },
    { .name = "leader-rejoin", .at = { .api_key = API_JOIN_GROUP, .count = 1 }, .is_first = true },
    { .name = "leader-before-sync",
      .at = { .api_key = API_SYNC_GROUP, .count = 1, .is_unsent = true },
      .is_first = true },
    { .name = "leader-sync", .at = { .api_key = API_SYNC_GROUP, .count = 1 }, .is_first = true },
    { .name = NULL },
};

static const struct step consumer_steps[] = {
    { .name = "first-heartbeat", .at = { .api_key = API_CONSUMER_GROUP_HEARTBEAT, .count = 1 } },
    { .name = "second-heartbeat", .at = { .api_key = API_CONSUMER_GROUP_HEARTBEAT, .count = 2 } },
    { .name = "commit", .at = { .api_key = API_OFFSET_COMMIT, .count = 1 } },
    { .name = "revoke",
      .at = { .api_key = API_CONSUMER_GROUP_HEARTBEAT, .count = 1 },
      .is_first = true },
    { .name = "acknowledge",
      .at = { .api_key = API_CONSUMER_GROUP_HEARTBEAT, .count = 2 },
      .is_first = true },
    { .name = NULL },
};

struct run {
    struct flotilla *f;
    struct kind kind;
    enum member_fault fault;
    char group[64], hosts[LIVES + 1][80];
    struct faulty_member *members[LIVES + 1], *healthy;
    size_t members_n;
    int32_t generation; /* of the healthy member */
    uint64_t paused_ms, longest_pause_ms;
};

static struct faulty_member *add_member(struct run *r, const char *name, struct fault_point at)
{
    char *host = r->hosts[r->members_n];
    snprintf(host, sizeof r->hosts[0], "%s-%zu", r->group, r->members_n);
    struct faulty_member_opts opts = { .host = host,
                                       .group = r->group,
                                       .instance_id = r->kind.is_static ? name : NULL,
                                       .protocol = r->kind.protocol,
                                       .fault = r->fault,
                                       .at = at };
    return r->members[r->members_n++] = faulty_member_new(r->f, &opts);
}

/* A cooperative member reads on during a rebalance, so each rebalance is measured by itself. */
static bool is_paused(struct run *r)
{
    int32_t before = r->generation;
    r->generation = faulty_member_generation(r->healthy);
    if (r->kind.protocol == MEMBER_COOPERATIVE && r->generation != before) return false;
    return faulty_member_partitions(r->healthy) == 0;
}

static void run_for(struct run *r, uint64_t ms)
{
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += STEP_MS) {
        for (size_t i = 0; i < r->members_n; i++) faulty_member_step(r->members[i]);
        flotilla_run(r->f, STEP_MS);
        r->paused_ms = r->healthy != NULL && is_paused(r) ? r->paused_ms + STEP_MS : 0;
        if (r->paused_ms > r->longest_pause_ms) r->longest_pause_ms = r->paused_ms;
    }
}

static void inject(struct run *r, const struct step *step)
{
    const struct fault_point never = { 0 };
    struct faulty_member *first = add_member(r, step->is_first ? "faulty" : "healthy", never);
    run_for(r, MEMBER_HEARTBEAT_MS + sim_random(flotilla_sim(r->f), MEMBER_HEARTBEAT_MS));
    assert_int_equal(faulty_member_partitions(first), ALL_PARTITIONS);
    r->healthy = step->is_first ? add_member(r, "healthy", never) : first;
    if (step->is_first) {
        faulty_member_fail_at(first, step->at);
    } else if (r->fault == MEMBER_RECONNECTS) {
        add_member(r, "faulty", step->at);
    } else {
        for (int life = 0; life < LIVES; life++) {
            struct faulty_member *m = add_member(r, "faulty", step->at);
            run_for(r, RESTART_MS);
            faulty_member_fail(m);
        }
    }
}

static void check(const struct run *r, const struct step *step)
{
    bool has_reached_fault = false;
    uint8_t owned = 0;
    for (size_t i = 0; i < r->members_n; i++) {
        uint8_t partitions = faulty_member_partitions(r->members[i]);
        if ((owned & partitions) != 0) fail_msg("%s: a partition has two owners", r->group);
        if (partitions == 0 && r->fault == MEMBER_RECONNECTS)
            fail_msg("%s: a member has no partition", r->group);
        owned |= partitions;
        has_reached_fault |= faulty_member_has_reached_fault(r->members[i]);
    }
    bool waits_a_session = r->fault != MEMBER_RECONNECTS || (step->loses_id && !r->kind.is_static);
    uint64_t limit_ms = REBALANCE_PAUSE_MS + (waits_a_session ? MEMBER_SESSION_MS : 0);
    if (r->longest_pause_ms > limit_ms)
        fail_msg("%s: the healthy member paused for %d ms", r->group, (int)r->longest_pause_ms);
    if (owned != ALL_PARTITIONS) fail_msg("%s: a partition has no running owner", r->group);
    if (!has_reached_fault) fail_msg("%s: the step was not reached", r->group);
}

static void run_case(struct flotilla *f, struct kind kind, enum member_fault fault,
                     const struct step *step)
{
    static const char *const faults[MEMBER_FAULTS] = { "dies", "hangs", "reconnects" };
    struct run r = { .f = f, .kind = kind, .fault = fault };
    snprintf(r.group, sizeof r.group, "%s-%s", faults[fault], step->name);
    inject(&r, step);
    run_for(&r, RECOVERY_MS);
    check(&r, step);
    for (size_t i = 0; i < r.members_n; i++) faulty_member_free(r.members[i]);
}

static void run_step(struct kind kind, const struct step *step, uint64_t seed)
{
    struct flotilla_opts opts = { .controllers = 1,
                                  .brokers = 1,
                                  .broker_sets = { "offsets.topic.num.partitions=1",
                                                   "group.consumer.session.timeout.ms=6s" } };
    struct flotilla *f = flotilla_new(seed, &opts);
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    struct kafka *k = kafka_new(f, "admin", (const int[]){ 1, 0 });
    create(k, MEMBER_TOPIC, MEMBER_PARTITIONS, 1);
    faulty_member_await_coordinator(k);
    for (int fault = 0; fault < MEMBER_FAULTS; fault++) run_case(f, kind, fault, step);
    end(f, k);
}

static void run_cases(void *arg, uint64_t seed)
{
    const struct kind *kind = arg;
    const struct step *step = kind->protocol == MEMBER_CONSUMER ? consumer_steps : classic_steps;
    for (; step->name != NULL; step++) {
        if (kind->is_static && step->at.api_key == API_JOIN_GROUP && step->at.count == 2)
            continue; /* a static member does not first ask for its id */
        run_step(*kind, step, seed);
    }
}

TEST(a_faulty_classic_member_pauses_the_others_for_one_session_at_most)
{
    sim_for_seeds(1, 2, run_cases, &(struct kind){ .protocol = MEMBER_EAGER });
}

TEST(a_faulty_cooperative_member_delays_a_rebalance_for_one_session_at_most)
{
    sim_for_seeds(1, 2, run_cases, &(struct kind){ .protocol = MEMBER_COOPERATIVE });
}

TEST(a_faulty_static_member_pauses_the_others_for_one_session_at_most)
{
    sim_for_seeds(1, 2, run_cases, &(struct kind){ .protocol = MEMBER_EAGER, .is_static = true });
}

TEST(a_faulty_consumer_protocol_member_pauses_the_others_for_one_session_at_most)
{
    sim_for_seeds(1, 2, run_cases, &(struct kind){ .protocol = MEMBER_CONSUMER });
    sim_for_seeds(1, 2, run_cases,
                  &(struct kind){ .protocol = MEMBER_CONSUMER, .is_static = true });
}
