/* Groups with and without a fault share one cluster, in which the seed restarts brokers. The invariants:
 *
 * G1. No group ever has a finding other than that of its fault.
 * G2. Once the cluster is calm, every fault has its finding.
 * G3. A group is listed for its lag exactly when a plain record of the writes, commits and fetches
 *     says that its oldest unread record has waited beyond its limit. */
#include <stdio.h>

#include "broker/findings.h"
#include "broker/lag/lag.h"
#include "broker/partition/arrivals.h"
#include "common/history/history.h"
#include "common/raft/host_private.h"
#include "controller/api/history_collector.h"
#include "controller/api/status.h"
#include "controller/controller.h"
#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/offset_commit.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/sim/cluster/problem_tally.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/unit/broker/handlers/queue_fixture.h"

enum {
    TICK_MS = 5000,
    HOUR_MS = 3600000,
    MEMBERS = 6,
    NODES = 3,
    BACKLOG = 500,
    PER_TICK = 4,
    HARMLESS = PROBLEM_CODES
};

enum role {
    STUCK,
    UNCOMMITTED,
    SLOW,
    OVERTAKEN,
    HANGING,
    CRASHING,
    STEADY,
    NIGHTLY,
    LISTENER,
    DEPLOYED,
    MARKER,
    LONE,
    LONE_NEW,
    FREQUENT_JOB,
    IDLE_JOB,
    ROLES
};

static const struct {
    const char *group, *topic;
    int finding;
} roles[ROLES] = {
    [STUCK] = { "stuck", "busy", FINDING_GROUP_STUCK },
    [UNCOMMITTED] = { "uncommitted", "old", FINDING_GROUP_STUCK },
    [SLOW] = { "slow", "busy", FINDING_GROUP_FALLING_BEHIND },
    [OVERTAKEN] = { "overtaken", "old", FINDING_GROUP_OVERTAKEN },
    [HANGING] = { "hanging", "idle", FINDING_GROUP_REBALANCE_STALLED },
    [CRASHING] = { "crashing", "idle", FINDING_GROUP_REBALANCE_REPEATING },
    [STEADY] = { "steady", "busy", HARMLESS },
    [NIGHTLY] = { "nightly", "busy", HARMLESS },
    [LISTENER] = { "listener", "busy", HARMLESS },
    [DEPLOYED] = { "deployed", "idle", HARMLESS },
    [MARKER] = { "marker", "t", HARMLESS },
    [LONE] = { "lone", "busy", FINDING_GROUP_REBALANCE_REPEATING },
    [LONE_NEW] = { "lone-new", "busy", FINDING_GROUP_REBALANCE_REPEATING },
    [FREQUENT_JOB] = { "frequent-job", "busy", HARMLESS },
    [IDLE_JOB] = { "idle-job", "idle", HARMLESS },
};

struct world {
    struct scene *s;
    struct arena arena;
    struct app_member {
        char id[16]; /* empty: it does not run */
        int32_t epoch;
        struct consumer_group_heartbeat_topic_partitions_array owned;
    } members[ROLES][MEMBERS];
    int started, ticks;
    const char *other_topic; /* to which members subscribe instead; may be NULL */
};

static int coordinating_broker(struct world *w, enum role role)
{
    for (int tries = 0; tries < 1000; tries++) {
        struct broker *b = flotilla_broker(w->s->f, 1 + tries % NODES);
        struct desk *d;
        if (b != NULL &&
            coordinator_desk(b->coordinator, slice_of_text(roles[role].group), &d) == KAFKA_NONE)
            return 1 + tries % NODES;
        if (tries >= NODES) flotilla_run(w->s->f, 20);
    }
    fail_msg("group %s has no coordinator", roles[role].group);
    return 0;
}

static void beat(struct world *w, enum role role, struct app_member *m)
{
    struct slice topic = slice_of_text(w->other_topic != NULL ? w->other_topic : roles[role].topic);
    struct consumer_group_heartbeat_request q;
    struct consumer_group_heartbeat_response a;
    struct blocking_call c;
    consumer_group_heartbeat_request_init(&q);
    q.group_id = slice_of_text(roles[role].group);
    q.member_id = slice_of_text(m->id);
    q.member_epoch = m->epoch;
    q.rebalance_timeout_ms = HALF_HOUR_MS;
    q.subscribed_topic_names = (struct string_array){ .at = &topic, .n = 1 };
    q.topic_partitions = m->owned;
    consumer_group_heartbeat_request_encode(blocking_call_begin(&c, w->s->k,
                                                                coordinating_broker(w, role),
                                                                API_CONSUMER_GROUP_HEARTBEAT, 1),
                                            1, &q);
    if (!blocking_call_run(&c, &w->arena)) return;
    consumer_group_heartbeat_response_decode(&c.body, 1, &w->arena, &a);
    if (a.error_code != 0) return;
    m->epoch = a.member_epoch;
    if (a.assignment != NULL && (role != HANGING || m->owned.n == 0))
        m->owned = a.assignment->topic_partitions;
}

static void stop_member(struct world *w, enum role role, int index)
{
    struct app_member *m = &w->members[role][index];
    m->epoch = -1;
    if (m->id[0] != '\0') beat(w, role, m);
    *m = (struct app_member){ .epoch = 0 };
}

static void restart_member(struct world *w, enum role role, int index)
{
    struct app_member *m = &w->members[role][index];
    stop_member(w, role, index);
    snprintf(m->id, sizeof m->id, "m%d", ++w->started);
    beat(w, role, m);
}

static bool try_commit(struct world *w, enum role role, int64_t offset)
{
    const struct app_member *m = w->members[role];
    struct offset_commit_partition p = { .committed_offset = offset, .committed_leader_epoch = -1 };
    struct offset_commit_topic t = { slice_of_text(roles[role].topic),
                                     .partitions = { .at = &p, .n = 1 } };
    struct offset_commit_request q = { .group_id = slice_of_text(roles[role].group),
                                       .generation_id_or_member_epoch =
                                           m->epoch > 0 ? m->epoch : -1,
                                       .member_id = slice_of_text(m->id),
                                       .topics = { .at = &t, .n = 1 } };
    struct blocking_call c;
    struct writer *out =
        blocking_call_begin(&c, w->s->k, coordinating_broker(w, role), API_OFFSET_COMMIT, 9);
    blocking_call_as_consumer(&c);
    offset_commit_request_encode(out, 9, &q);
    struct offset_commit_response r;
    if (!blocking_call_run(&c, &w->arena)) return false;
    offset_commit_response_decode(&c.body, 9, &w->arena, &r);
    return r.topics.at[0].partitions.at[0].error_code == 0;
}

static void commit_at(struct world *w, enum role role, int64_t offset)
{
    (void)try_commit(w, role, offset);
}

static void set_limit(struct scene *s, const char *group, const char *limit)
{
    struct sim_operator op = { s->f, .admin = sysadmin_new(s->f, "operator") };
    if (operator_runs(&op, "group config %s --lag-limit %s", group, limit) != 0)
        fail_msg("%s", op.error);
    sysadmin_free(op.admin);
}

static void fetch_at(struct world *w, enum role role, int64_t offset)
{
    struct fetch_partition_result fetched;
    (void)blocking_fetch(w->s->k, roles[role].topic, 0, offset, &w->arena, &fetched);
}

/* Whether the object has the expected finding. Any other fails the test, except that a stuck group is
 * falling behind while it has only just begun to read, or has no member. */
static bool is_listed(struct scene *s, const char *object, int expected)
{
    bool is_found = false;
    struct arena a;
    arena_init(&a, SIZE_MAX);
    for (int n = 1; n <= NODES; n++) {
        struct broker_heartbeat_request q = { 0 };
        if (flotilla_broker(s->f, n) != NULL) findings_report(flotilla_broker(s->f, n), &a, &q);
        struct problem_array all = q.findings;
        for (uint32_t i = 0; i < all.n; i++) {
            int code = (int)problem_code_of(all.at[i].code);
            if (!slice_equal_text(all.at[i].object, object)) continue;
            if (code != expected &&
                (code != FINDING_GROUP_FALLING_BEHIND || expected != FINDING_GROUP_STUCK))
                fail_msg("false alarm: %s", arena_text(&a, all.at[i].message));
            is_found = true;
            problem_tally_note_code(s->f, all.at[i].code);
        }
    }
    arena_close(&a);
    return is_found;
}

static void tick(struct world *w)
{
    w->ticks++;
    (void)blocking_produce_values(w->s->k, "busy", 0, 0, PER_TICK);
    for (enum role role = 0; role < ROLES; role++) {
        for (int i = 0; i < MEMBERS && w->members[role][i].id[0] != '\0'; i++)
            beat(w, role, &w->members[role][i]);
        (void)is_listed(w->s, roles[role].group, roles[role].finding);
    }
    commit_at(w, SLOW, w->ticks);
    fetch_at(w, LISTENER, blocking_log_end(w->s->k, "busy", 0));
    if (sim_random(w->s->k->sim, 3) > 0) commit_at(w, STEADY, (int64_t)w->ticks * PER_TICK);
    if (w->ticks % 3 == 0) restart_member(w, CRASHING, 1);
    for (enum role role = LONE; role <= IDLE_JOB && w->ticks % 3 == 1; role++) {
        restart_member(w, role, 0);
        if (role == FREQUENT_JOB) commit_at(w, role, (int64_t)w->ticks * PER_TICK);
        stop_member(w, role, 0);
    }
    flotilla_run(w->s->f, TICK_MS);
}

static void open_world(struct world *w, struct scene *s)
{
    *w = (struct world){ .s = s };
    arena_init(&w->arena, SIZE_MAX);
    find_coordinator(s, 0, "stuck");
    assert_int_equal(kafka_create_topic(s->k, "busy", 1, 3, SETTLE_MS, NULL), 0);
    assert_int_equal(kafka_create_topic(s->k, "idle", 2, 3, SETTLE_MS, NULL), 0);
    assert_int_equal(kafka_create_topic(s->k, "old", 1, 1, SETTLE_MS, NULL), 0);
    flotilla_run(s->f, 2000);
    assert_int_equal(blocking_produce_values(s->k, "busy", 0, 0, BACKLOG), 0);
    assert_int_equal(blocking_produce_values(s->k, "old", 0, 0, 20), 0);
    assert_int_equal(blocking_delete_records(s->k, "old", 0, 10), 0);
    commit_at(w, OVERTAKEN, 3);
    commit_at(w, NIGHTLY, 0);
    const enum role impatient[] = { STUCK, UNCOMMITTED, SLOW, LISTENER, MARKER };
    for (size_t i = 0; i < sizeof impatient / sizeof *impatient; i++)
        set_limit(s, roles[impatient[i]].group, "60s");
}

/* The log gets a record, its marker, an aborted record and another marker. */
static void write_transactions(struct scene *s)
{
    find_coordinator(s, 1, "p");
    struct producer p = producer_new(s, "p", KIP890);
    for (int i = 0; i < 2; i++) {
        send_record(&p, 0, "value");
        assert_int_equal(end(&p, i == 0 ? COMMIT : ABORT), KAFKA_NONE);
    }
}

static bool has_series(struct scene *s, const char *prefix)
{
    bool is_found = false;
    for (int n = 1; n <= NODES; n++) {
        struct text text = { 0 };
        metrics_render(flotilla_broker(s->f, n)->node.metrics, &text);
        is_found |= strstr(text.at, prefix) != NULL;
        text_close(&text);
    }
    return is_found;
}

static void check_sample(void *arg, const struct history_entry *entry)
{
    for (uint32_t i = 0; i < entry->sample->groups.n; i++) {
        const struct history_group *g = &entry->sample->groups.at[i];
        if (slice_equal_text(g->id, "listener")) assert_true(g->backlog.lag < BACKLOG);
        if (slice_equal_text(g->id, "steady")) assert_false(g->is_dormant);
    }
}

static void run_groups(void *arg, uint64_t seed)
{
    struct fetch_partition_result fetched;
    struct world w;
    void *state;
    share_setup_with_seed(&state, seed);
    struct scene *s = state;
    open_world(&w, s);
    write_transactions(s);
    commit_at(&w, MARKER, 1);
    commit_at(&w, STUCK, 7);
    commit_at(&w, LONE, 7);
    commit_at(&w, IDLE_JOB, 0);
    for (enum role role = 0; role < ROLES; role++)
        if (role != NIGHTLY && role != OVERTAKEN && role != UNCOMMITTED)
            restart_member(&w, role, 0);
    for (int i = 1; i < MEMBERS; i++) restart_member(&w, DEPLOYED, i);
    restart_member(&w, HANGING, 1);
    for (int round = 0; round < 2; round++) {
        int node = BROKER(1 + (int)sim_random(s->k->sim, NODES));
        for (uint64_t n = 2 + sim_random(s->k->sim, 10); n > 0; n--) tick(&w);
        if (round == 0)
            flotilla_kill(s->f, node, SIM_KILL);
        else
            flotilla_stop(s->f, node);
        tick(&w);
        flotilla_start(s->f, node);
    }
    for (int i = 0; i < 4; i++) tick(&w);
    restart_member(&w, UNCOMMITTED, 0);
    assert_int_equal(blocking_fetch(s->k, "old", 0, 10, &w.arena, &fetched), 0);
    for (int i = 0; i < 36; i++) {
        if (i % 6 == 0) restart_member(&w, DEPLOYED, i / 6);
        tick(&w);
    }
    for (enum role role = 0; role < ROLES; role++)
        if (roles[role].finding != HARMLESS &&
            !is_listed(s, roles[role].group, roles[role].finding))
            fail_msg("group %s has no finding", roles[role].group);
    history_set_each(history_entries(flotilla_controller(s->f, 1)->history), HISTORY_CLASS_SAMPLE,
                     0, check_sample, NULL);
    assert_true(has_series(s, "consumer_group=\"stuck\",topic=\"busy\",code=\"group_stuck\""));
    assert_true(has_series(s, "consumer_group_lag{consumer_group=\"uncommitted\""));
    assert_true(has_series(s, "findings{consumer_group=\"slow\",topic=\"busy\""));
    arena_close(&w.arena);
    scene_teardown(&state);
}

TEST_WITH(each_fault_is_found_and_no_harmless_group_is_listed, NULL, NULL)
{
    sim_for_seeds(1, 3, run_groups, NULL);
}

static void add_summary(void *arg, const struct lag_group *g)
{
    lag_summary_add(arg, &g->summary);
}

static struct lag_summary total_lag(struct scene *s)
{
    struct lag_summary sum = LAG_SUMMARY_EMPTY;
    for (int n = 1; n <= NODES; n++)
        if (flotilla_broker(s->f, n) != NULL)
            lag_each(flotilla_broker(s->f, n)->lag, add_summary, &sum);
    return sum;
}

/* It rises whenever a Raft group goes to sleep again. */
static uint64_t sleep_rounds(struct scene *s)
{
    uint64_t sum = 0;
    for (int n = 1; n <= NODES; n++) sum += flotilla_broker(s->f, n)->node.host->sleep_round;
    return sum;
}

TEST(lag_is_measured_without_waking_a_raft_group_and_is_unknown_without_a_leader)
{
    struct scene *s = *state;
    struct world w;
    open_world(&w, s);
    flotilla_run(s->f, 60000);
    uint64_t rounds = sleep_rounds(s);
    assert_true(rounds > 0);
    flotilla_run(s->f, 40000);
    assert_int_equal(sleep_rounds(s), rounds);
    assert_true(total_lag(s).is_complete);
    assert_int_equal(total_lag(s).records, BACKLOG + 10);
    assert_int_equal(total_lag(s).missed_records, 7);
    flotilla_kill(s->f, BROKER(flotilla_partition_leader(s->f, "old", 0)), SIM_KILL);
    flotilla_run(s->f, 30000);
    assert_false(total_lag(s).is_complete);
    arena_close(&w.arena);
}

/* From level 8 a recovery leaves a gap, so no offset is used twice. */
static int set_up_at_level_7(void **state)
{
    struct scene *s = *state = calloc(1, sizeof *s);
    s->f = flotilla_new(1, &(struct flotilla_opts){
                               .controllers = 3,
                               .brokers = NODES,
                               .broker_sets = { "offsets.topic.num.partitions=1" } });
    flotilla_start_all(s->f);
    flotilla_controller(s->f, 1)->node.identity.feature_level_max = FEATURE_LEVEL_7;
    flotilla_settle(s->f, SETTLE_MS);
    assert_int_equal(cluster_feature_level(flotilla_broker(s->f, 1)->cluster), FEATURE_LEVEL_7);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 2, 3, 0 });
    return 0;
}

static void count_lag_after_a_recovery(struct scene *s)
{
    struct world w;
    open_world(&w, s);
    struct sim_operator o = { .f = s->f, .admin = sysadmin_new(s->f, "recoverer") };
    commit_at(&w, NIGHTLY, BACKLOG + 20); /* as if the lost replicas had had 20 more records */
    for (int n = 2; n <= NODES; n++) flotilla_kill(s->f, BROKER(n), SIM_KILL);
    flotilla_run(s->f, 30000);
    assert_int_equal(operator_runs(&o, "partition recover busy-0 --from 1 --force"), 0);
    flotilla_run(s->f, 10000);
    for (int n = 2; n <= NODES; n++) flotilla_start(s->f, BROKER(n));
    flotilla_run(s->f, 30000);
    assert_int_equal(blocking_produce_values(s->k, "busy", 0, 0, 40), 0);
    flotilla_run(s->f, 30000);
    assert_int_equal(total_lag(s).records, 40 + 10);
    sysadmin_free(o.admin);
    arena_close(&w.arena);
}

TEST_WITH(lag_counts_from_where_a_recovery_has_cut_the_log, set_up_at_level_7, scene_teardown)
{
    count_lag_after_a_recovery(*state);
}

TEST(lag_leaves_out_the_gap_of_a_recovery)
{
    count_lag_after_a_recovery(*state);
}

static struct cluster_status_response status_of(struct world *w)
{
    struct flotilla *f = w->s->f;
    struct cluster_status_response status;
    assert_true(
        status_page(flotilla_controller(f, flotilla_leader(f)), 0, 100, &w->arena, &status));
    return status;
}

/* Whether the status admits that the findings of a running broker are incomplete. */
static bool is_undecided(struct world *w)
{
    struct flotilla *f = w->s->f;
    struct cluster_status_response status = status_of(w);
    for (uint32_t i = 0; i < status.brokers_without_findings.n; i++)
        if (flotilla_broker(f, status.brokers_without_findings.at[i]) != NULL) return true;
    return false;
}

static void stay_stuck(struct world *w, int ticks)
{
    for (int i = 0; i < ticks; i++) {
        beat(w, STUCK, w->members[STUCK]);
        flotilla_run(w->s->f, TICK_MS);
    }
}

static void fail_if_ended(void *arg, const struct history_entry *entry)
{
    assert_false(slice_equal_text(entry->event->kind, "finding_ended"));
}

static void assert_no_finding_has_ended(struct flotilla *f)
{
    history_set_each(history_entries(flotilla_controller(f, flotilla_leader(f))->history),
                     HISTORY_CLASS_HEALTH, 0, fail_if_ended, NULL);
}

TEST(a_consumer_that_keeps_crashing_is_one_finding_that_becomes_due)
{
    struct scene *s = *state;
    struct world w;
    open_world(&w, s);
    commit_at(&w, STUCK, 7);
    restart_member(&w, STUCK, 0);
    stay_stuck(&w, 26);
    for (int i = 0; i < 3; i++) {
        stop_member(&w, STUCK, 0);
        flotilla_run(s->f, 30000);
        struct cluster_status_response status = status_of(&w);
        history_collector_date(flotilla_controller(s->f, flotilla_leader(s->f))->history_collector,
                               &status);
        const struct problem *p = status.findings.at;
        while (!slice_equal_text(p->group, "stuck")) p++;
        assert_true(slice_equal_text(p->code, "group_falling_behind"));
        assert_int_equal(p->due_urgency, PROBLEM_URGENCY_TICKET);
        restart_member(&w, STUCK, 0);
        stay_stuck(&w, 6);
    }
    assert_no_finding_has_ended(s->f);
    arena_close(&w.arena);
}

TEST(a_fault_is_listed_or_called_unknown_after_its_coordinator_moves)
{
    struct scene *s = *state;
    struct world w;
    open_world(&w, s);
    commit_at(&w, STUCK, 7);
    restart_member(&w, STUCK, 0);
    stay_stuck(&w, 4);
    assert_false(is_undecided(&w));
    stay_stuck(&w, 20);
    int node = BROKER(coordinating_broker(&w, STUCK));
    flotilla_stop(s->f, node);
    flotilla_start(s->f, node);
    for (int i = 0; i < 1000; i++) {
        flotilla_run(s->f, TICK_MS / 20);
        if (i % 20 == 19) beat(&w, STUCK, w.members[STUCK]);
        struct problem_array listed = status_of(&w).findings;
        assert_true(problems_count(&listed, slice_of_text("group_stuck")) > 0 || is_undecided(&w));
    }
    assert_false(is_undecided(&w));
    assert_no_finding_has_ended(s->f);
    arena_close(&w.arena);
}

static int64_t waits_since_ms(struct world *w, enum role role)
{
    struct problem_array listed = status_of(w).findings;
    for (uint32_t i = 0; i < listed.n; i++)
        if (listed.at[i].wait != NULL && slice_equal_text(listed.at[i].group, roles[role].group))
            return listed.at[i].wait->since_ms;
    fail_msg("group %s is not listed", roles[role].group);
    return 0;
}

static void tick_with_faults(struct world *w, int ticks)
{
    for (int i = 0; i < ticks; i++) {
        tick(w);
        bool is_known = status_of(w).brokers_without_findings.n == 0;
        for (enum role role = 0; is_known && role <= CRASHING; role++)
            if (!is_listed(w->s, roles[role].group, roles[role].finding))
                fail_msg("group %s has lost its finding", roles[role].group);
        if (w->members[STUCK][0].id[0] != '\0') assert_no_finding_has_ended(w->s->f);
    }
}

static void restart_some(struct world *w, uint64_t chosen)
{
    struct sim *sim = w->s->k->sim;
    int nodes[] = { CONTROLLER(1), BROKER(1), BROKER(2), BROKER(3) };
    for (int i = 0; i <= NODES; i++) {
        if ((chosen >> i & 1) == 0) continue;
        if (sim_random(sim, 2) == 0)
            flotilla_kill(w->s->f, nodes[i], SIM_KILL);
        else
            flotilla_stop(w->s->f, nodes[i]);
    }
    flotilla_run(w->s->f, sim_random(sim, TICK_MS));
    for (int i = 0; i <= NODES; i++)
        if (chosen >> i & 1) flotilla_start(w->s->f, nodes[i]);
    flotilla_settle(w->s->f, SETTLE_MS);
}

static void restart_at_random(struct world *w)
{
    restart_some(w, sim_random(w->s->k->sim, 16) | 1U << coordinating_broker(w, STUCK));
}

static void run_restarts(void *arg, uint64_t seed)
{
    struct fetch_partition_result fetched;
    struct world w;
    void *state;
    share_setup_with_seed(&state, seed);
    open_world(&w, state);
    commit_at(&w, STUCK, 7);
    commit_at(&w, IDLE_JOB, 0);
    for (enum role role = 0; role <= CRASHING; role++)
        if (role != OVERTAKEN) restart_member(&w, role, 0);
    restart_member(&w, HANGING, 1);
    assert_int_equal(blocking_fetch(w.s->k, "old", 0, 10, &w.arena, &fetched), 0);
    for (int i = 0; i < 32; i++) tick(&w);
    int64_t since_ms[] = { waits_since_ms(&w, STUCK), waits_since_ms(&w, UNCOMMITTED) };
    if (seed % 2 == 0) stop_member(&w, STUCK, 0);
    for (int round = 0; round < 4; round++) {
        restart_at_random(&w);
        tick_with_faults(&w, 1 + (int)sim_random(w.s->k->sim, 6));
    }
    tick_with_faults(&w, 30);
    assert_false(is_undecided(&w));
    assert_in_range(waits_since_ms(&w, STUCK), since_ms[0] - TICK_MS, since_ms[0]);
    assert_in_range(waits_since_ms(&w, UNCOMMITTED), since_ms[1] - TICK_MS, since_ms[1]);
    assert_true(has_series(w.s, "findings{consumer_group=\"uncommitted\""));
    commit_at(&w, STUCK, INT32_MAX);
    restart_at_random(&w);
    for (int i = 0; i < 5; i++) tick(&w);
    assert_false(is_listed(w.s, "stuck", FINDING_GROUP_STUCK));
    arena_close(&w.arena);
    scene_teardown(&state);
}

TEST_WITH(findings_survive_random_restarts_and_end_with_progress, NULL, NULL)
{
    sim_for_seeds(1, 2, run_restarts, NULL);
}

TEST(a_fault_is_called_unknown_while_its_group_has_no_coordinator)
{
    struct scene *s = *state;
    struct world w;
    open_world(&w, s);
    flotilla_run(s->f, 40000);
    assert_false(is_undecided(&w));
    for (int n = 1; n <= NODES; n++) flotilla_kill(s->f, BROKER(n), SIM_KILL);
    flotilla_start(s->f, BROKER(1));
    flotilla_run(s->f, 240000);
    assert_true(is_undecided(&w));
    assert_no_finding_has_ended(s->f);
    arena_close(&w.arena);
}

/* ---- G3 ---- */

enum {
    RULE_TICKS = 240,
    SURVEY_MS = 25000, /* two rounds of the coordinator, and a tick */
    UNSAMPLED_MS =
        55000 /* a kill loses the samples since the last save, and none is taken meanwhile */
};

struct reader_record {
    enum role role;
    int64_t limit_ms; /* -1: off */
    int64_t position;
    int paused_ticks;
    uint64_t over_ms, within_ms; /* when it was last over its limit; and last not clearly over it */
};

struct plain_record {
    uint64_t written_ms[BACKLOG + RULE_TICKS * PER_TICK];
    int64_t end_offset;
    uint64_t restarted_ms;
    int listed, unlisted; /* comparisons that were made */
};

static uint64_t now_ms_of(struct world *w)
{
    return sim_now_ms(w->s->k->sim);
}

static void record_writes(struct world *w, struct plain_record *r, uint64_t began_ms)
{
    int64_t end = blocking_log_end(w->s->k, "busy", 0);
    while (r->end_offset < end) r->written_ms[r->end_offset++] = began_ms;
}

/* A reader pauses, catches up, crawls or is reset to an earlier offset. */
static void move_reader(struct world *w, const struct plain_record *r, struct reader_record *x)
{
    struct sim *sim = w->s->k->sim;
    if (w->members[x->role][0].id[0] != '\0') beat(w, x->role, w->members[x->role]);
    if (x->paused_ticks-- > 0) return;
    uint64_t choice = sim_random(sim, 20);
    if (choice < 2) x->paused_ticks = (int)sim_random(sim, 60);
    if (choice == 0)
        x->position = (int64_t)sim_random(sim, (uint64_t)r->end_offset);
    else if (choice < 8 || x->position == r->end_offset)
        x->position = r->end_offset;
    else
        x->position++;
    if (x->role == LISTENER) fetch_at(w, x->role, x->position);
    for (int tries = 0; x->role != LISTENER && !try_commit(w, x->role, x->position); tries++) {
        assert_true(tries < 100);
        flotilla_run(w->s->f, 100);
    }
}

static void compare_with_rule(struct world *w, struct plain_record *r, struct reader_record *x)
{
    uint64_t now_ms = now_ms_of(w);
    int64_t waited_ms =
        x->position < r->end_offset ? (int64_t)(now_ms - r->written_ms[x->position]) : 0;
    if (x->limit_ms >= 0 && waited_ms > x->limit_ms) x->over_ms = now_ms;
    if (x->limit_ms < 0 || waited_ms <= x->limit_ms + UNSAMPLED_MS) x->within_ms = now_ms;
    bool is_found = is_listed(w->s, roles[x->role].group, FINDING_GROUP_STUCK);
    bool must_be = now_ms - x->within_ms > SURVEY_MS, must_not = now_ms - x->over_ms > SURVEY_MS;
    if (now_ms - r->restarted_ms <= SURVEY_MS) return;
    if (is_found ? must_not : must_be)
        fail_msg("G3: group %s has waited %lld ms with a limit of %lld ms, but is%s listed",
                 roles[x->role].group, (long long)waited_ms, (long long)x->limit_ms,
                 is_found ? "" : " not");
    r->listed += must_be;
    r->unlisted += must_not;
}

static void run_rule(void *arg, uint64_t seed)
{
    struct reader_record readers[] = {
        { STUCK, .limit_ms = 60000 },    { SLOW, .limit_ms = 60000 },
        { LISTENER, .limit_ms = 60000 }, { LONE, .limit_ms = 180000 },
        { STEADY, .limit_ms = 900000 },  { NIGHTLY, .limit_ms = -1 },
    };
    enum { READERS = sizeof readers / sizeof *readers };
    struct plain_record r = { .end_offset = 0 };
    struct world w;
    void *state;
    share_setup_with_seed(&state, seed);
    struct scene *s = state;
    uint64_t began_ms = sim_now_ms(s->k->sim);
    open_world(&w, s);
    record_writes(&w, &r, began_ms);
    set_limit(s, "lone", "3m");
    set_limit(s, "nightly", "off");
    for (int i = 0; i < READERS; i++) {
        enum role role = readers[i].role;
        if (role == STUCK || role == LISTENER) restart_member(&w, role, 0);
        if (role == LISTENER)
            fetch_at(&w, role, 0);
        else
            assert_true(try_commit(&w, role, 0));
    }
    for (int tick = 0; tick < RULE_TICKS; tick++) {
        began_ms = now_ms_of(&w);
        if (sim_random(s->k->sim, 3) > 0)
            (void)blocking_produce_values(s->k, "busy", 0, 0, PER_TICK);
        record_writes(&w, &r, began_ms);
        for (int i = 0; i < READERS; i++) move_reader(&w, &r, &readers[i]);
        flotilla_run(s->f, TICK_MS);
        for (int i = 0; i < READERS; i++) compare_with_rule(&w, &r, &readers[i]);
        if (tick % 40 != 39) continue;
        /* A fetch that no survey has seen is lost with its leader, so clients repeat it. */
        restart_some(&w, tick % 80 == 79 ? 15 : sim_random(s->k->sim, 16));
        fetch_at(&w, LISTENER, readers[2].position);
        r.restarted_ms = now_ms_of(&w);
    }
    assert_true(r.listed > 0 && r.unlisted > 0);
    arena_close(&w.arena);
    scene_teardown(&state);
}

TEST_WITH(the_listing_follows_the_rule_across_restarts, NULL, NULL)
{
    sim_for_seeds(1, 3, run_rule, NULL);
}

TEST(deleting_a_group_ends_its_finding_at_once)
{
    struct world w;
    open_world(&w, *state);
    commit_at(&w, SLOW, 0);
    flotilla_run(w.s->f, 90000);
    assert_true(is_listed(w.s, "slow", FINDING_GROUP_FALLING_BEHIND));
    struct sim_operator op = { w.s->f, .admin = sysadmin_new(w.s->f, "operator") };
    if (operator_runs(&op, "group delete slow --yes") != 0) fail_msg("%s", op.error);
    assert_false(is_listed(w.s, "slow", FINDING_GROUP_FALLING_BEHIND));
    sysadmin_free(op.admin);
    arena_close(&w.arena);
}

static void run_command(struct scene *s, const char *command)
{
    struct sim_operator op = { s->f, .admin = sysadmin_new(s->f, "operator") };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s", op.error);
    sysadmin_free(op.admin);
}

static struct problem assert_finding_says(struct world *w, const char *group, const char *words)
{
    struct problem_array listed = status_of(w).findings;
    for (uint32_t i = 0; i < listed.n; i++) {
        if (!slice_equal_text(listed.at[i].group, group)) continue;
        const char *message = arena_text(&w->arena, listed.at[i].message);
        if (strstr(message, words) == NULL) fail_msg("expected '%s' in: %s", words, message);
        return listed.at[i];
    }
    fail_msg("group %s is not listed", group);
    return (struct problem){ 0 };
}

TEST(a_reader_without_commits_and_without_its_own_limit_is_not_listed_once_it_has_left)
{
    struct world w;
    open_world(&w, *state);
    set_limit(w.s, "uncommitted", "default");
    restart_member(&w, UNCOMMITTED, 0);
    fetch_at(&w, UNCOMMITTED, 10);
    flotilla_run(w.s->f, 20000);
    stop_member(&w, UNCOMMITTED, 0);
    for (int i = 0; i < 20; i++) {
        flotilla_run(w.s->f, 60000);
        assert_false(is_listed(w.s, "uncommitted", HARMLESS));
    }
    arena_close(&w.arena);
}

TEST(a_reader_without_commits_that_has_its_own_limit_is_listed_after_its_group_has_expired)
{
    struct world w;
    open_world(&w, *state);
    restart_member(&w, UNCOMMITTED, 0);
    fetch_at(&w, UNCOMMITTED, 10);
    flotilla_run(w.s->f, 20000);
    stop_member(&w, UNCOMMITTED, 0);
    flotilla_run(w.s->f, 900000);
    restart_some(&w, 15);
    flotilla_run(w.s->f, 30000);
    assert_finding_says(&w, "uncommitted", "no member for 1");
    set_limit(w.s, "uncommitted", "default");
    flotilla_run(w.s->f, SURVEY_MS);
    assert_false(is_listed(w.s, "uncommitted", HARMLESS));
    arena_close(&w.arena);
}

TEST(a_topic_that_no_member_subscribes_to_is_listed_until_its_offsets_are_deleted)
{
    struct world w;
    open_world(&w, *state);
    commit_at(&w, SLOW, 0);
    w.other_topic = "idle";
    restart_member(&w, SLOW, 0);
    for (int i = 0; i < 18; i++) {
        beat(&w, SLOW, w.members[SLOW]);
        flotilla_run(w.s->f, TICK_MS);
    }
    struct problem p = assert_finding_says(&w, "slow", "no member subscribes to the topic");
    assert_int_equal(p.remedies.n, 3);
    run_command(w.s, "group delete-offsets slow busy --yes");
    flotilla_run(w.s->f, SURVEY_MS);
    assert_false(is_listed(w.s, "slow", HARMLESS));
    arena_close(&w.arena);
}

TEST(a_reset_of_the_offsets_is_no_reader)
{
    struct world w;
    open_world(&w, *state);
    flotilla_run(w.s->f, 90000);
    run_command(w.s, "group reset slow busy --yes");
    flotilla_run(w.s->f, SURVEY_MS);
    assert_finding_says(&w, "slow", "; no member");
    run_command(w.s, "group reset slow busy --shift-by 1 --yes");
    flotilla_run(w.s->f, SURVEY_MS);
    assert_finding_says(&w, "slow", "; no member");
    commit_at(&w, SLOW, 2);
    flotilla_run(w.s->f, 20000);
    assert_finding_says(&w, "slow", "; reads ");
    arena_close(&w.arena);
}

TEST(members_that_keep_dying_soon_after_they_join_are_listed_within_three_minutes)
{
    struct world w;
    open_world(&w, *state);
    restart_member(&w, CRASHING, 0);
    for (int i = 0; i < 30; i++) {
        if (i % 6 == 0) {
            w.members[CRASHING][1] = (struct app_member){ .epoch = 0 }; /* it does not leave */
            restart_member(&w, CRASHING, 1);
        }
        beat(&w, CRASHING, w.members[CRASHING]);
        flotilla_run(w.s->f, TICK_MS);
    }
    assert_true(is_listed(w.s, "crashing", FINDING_GROUP_REBALANCE_REPEATING));
    arena_close(&w.arena);
}

TEST(a_reader_at_an_open_transaction_is_blocked_also_after_a_restart)
{
    struct world w;
    open_world(&w, *state);
    find_coordinator(w.s, 1, "p");
    struct producer p = uninitialized(w.s, "p", KIP890);
    p.timeout_ms = 600000;
    assert_int_equal(init(&p, 5), KAFKA_NONE);
    send_record(&p, 0, "value");
    for (int i = 0; i < 16; i++) {
        commit_at(&w, MARKER, 0);
        flotilla_run(w.s->f, TICK_MS);
    }
    assert_true(is_listed(w.s, "marker", FINDING_GROUP_BLOCKED_BY_TRANSACTION));
    for (int n = 1; n <= NODES; n++) flotilla_stop(w.s->f, BROKER(n));
    for (int n = 1; n <= NODES; n++) flotilla_start(w.s->f, BROKER(n));
    commit_at(&w, MARKER, 0);
    flotilla_run(w.s->f, 25000);
    assert_true(is_listed(w.s, "marker", FINDING_GROUP_BLOCKED_BY_TRANSACTION));
    arena_close(&w.arena);
}

static int64_t limit_of(struct scene *s, const char *group)
{
    return cluster_group_config(flotilla_broker(s->f, 1)->cluster, slice_of_text(group))
        ->lag_limit_ms;
}

TEST(a_group_takes_each_setting_from_its_longest_prefix_that_has_it)
{
    struct scene *s = *state;
    run_command(s, "group config gateway-eu-1 --set share.session.timeout.ms=50000");
    run_command(s, "group config gateway-eu-* --set share.session.timeout.ms=55000");
    set_limit(s, "gateway-*", "2s");
    set_limit(s, "gateway-us*", "3s");
    set_limit(s, "gateway-us-1", "4s");
    set_limit(s, "*", "1s");
    for (int start = 0; start < 2; start++) {
        assert_int_equal(limit_of(s, "gateway"), 1000);
        assert_int_equal(limit_of(s, "gateway-"), 2000);
        assert_int_equal(limit_of(s, "gateway-eu-1"), 2000);
        assert_int_equal(limit_of(s, "gateway-eu-2"), 2000);
        assert_int_equal(limit_of(s, "gateway-us-1"), 4000);
        assert_int_equal(limit_of(s, "gateway-us-2"), 3000);
        assert_int_equal(limit_of(s, "gateway-jobs.sqs"), 0);
        restart_some(&(struct world){ .s = s }, 15);
        flotilla_run(s->f, TICK_MS);
    }
    set_limit(s, "gateway-*", "default");
    assert_int_equal(limit_of(s, "gateway-eu-1"), 1000);
    struct sim_operator op = { s->f, .admin = sysadmin_new(s->f, "operator") };
    assert_int_equal(operator_runs(&op, "group config gateway-* --dead-letters dlq.gateway"), 1);
    assert_non_null(strstr(op.error, "A prefix cannot have a dead-letter topic"));
    sysadmin_free(op.admin);
}

TEST(groups_of_departed_pods_hide_no_new_finding_and_the_suggested_prefix_silences_them)
{
    enum { PODS = FINDINGS_LISTED_PER_CODE + 4 };
    struct world w;
    char command[80];
    open_world(&w, *state);
    set_limit(w.s, "nightly", "off");
    set_limit(w.s, "*", "30s");
    for (int i = 0; i < PODS; i++) {
        snprintf(command, sizeof command, "group reset gateway-%04d busy --to beginning --yes", i);
        run_command(w.s, command);
    }
    flotilla_run(w.s->f, 120000);
    run_command(w.s, "group reset billing idle --to beginning --yes");
    assert_int_equal(blocking_produce_values(w.s->k, "idle", 0, 0, 1), 0);
    flotilla_run(w.s->f, 120000);
    assert_finding_says(&w, "billing", "no member");
    struct problem_array listed = status_of(&w).findings;
    struct slice code = slice_of_text("group_falling_behind");
    assert_true(problems_count(&listed, code) > PODS);
    const struct problem *pod = listed.at;
    while (!slice_has_prefix(pod->group, "gateway-")) pod++;
    assert_true(slice_equal_text(pod->remedies.at[2].command.at[3], "gateway-*"));
    set_limit(w.s, "gateway-*", "off");
    set_limit(w.s, "overtaken", "off");
    flotilla_run(w.s->f, 30000);
    listed = status_of(&w).findings;
    assert_int_equal(problems_count(&listed, code), 1);
    arena_close(&w.arena);
}

static void count_ends(void *arg, const struct history_entry *entry)
{
    *(int *)arg += slice_equal_text(entry->event->kind, "finding_ended");
}

TEST(a_partition_without_a_leader_keeps_only_its_own_findings_open)
{
    struct scene *s = *state;
    struct world w;
    int ends = 0;
    open_world(&w, s);
    commit_at(&w, STUCK, 7);
    restart_member(&w, STUCK, 0);
    stay_stuck(&w, 26);
    flotilla_kill(s->f, BROKER(flotilla_partition_leader(s->f, "old", 0)), SIM_KILL);
    stay_stuck(&w, 6);
    commit_at(&w, STUCK, BACKLOG);
    stay_stuck(&w, 8);
    assert_true(is_listed(s, "overtaken", FINDING_GROUP_OVERTAKEN));
    assert_true(is_undecided(&w));
    history_set_each(history_entries(flotilla_controller(s->f, 1)->history), HISTORY_CLASS_HEALTH,
                     0, count_ends, &ends);
    assert_int_equal(ends, 1);
    arena_close(&w.arena);
}

TEST(a_queue_is_listed_before_its_messages_expire)
{
    struct scene *s = *state;
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_GROUP, "g", "retention.ms", "400000"));
    append(s, "ab");
    flotilla_run(s->f, 310000);
    assert_false(is_listed(s, "t", FINDING_QUEUE_UNATTENDED));
    flotilla_run(s->f, 20000);
    assert_true(is_listed(s, "t", FINDING_QUEUE_UNATTENDED));
}

TEST(a_queue_follows_the_limit_of_its_group_also_after_a_restart)
{
    struct scene *s = *state;
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_GROUP, "g", TOPIC_QUEUE_RETENTION, "true"));
    append(s, "ab");
    flotilla_run(s->f, 90000);
    restart_some(&(struct world){ .s = s }, 15);
    assert_false(is_listed(s, "t", FINDING_QUEUE_UNATTENDED));
    set_limit(s, "g", "80s");
    flotilla_run(s->f, TICK_MS);
    assert_true(is_listed(s, "t", FINDING_QUEUE_UNATTENDED));
    set_limit(s, "g", "off");
    assert_false(is_listed(s, "t", FINDING_QUEUE_UNATTENDED));
}

TEST(a_worker_that_keeps_failing_is_a_worker_until_it_stops)
{
    struct world w = { .s = *state };
    arena_init(&w.arena, SIZE_MAX);
    share_admin_configure_topic(w.s->k, "t",
                                SETTINGS(TOPIC_QUEUE_GROUP, "g", TOPIC_QUEUE_RETENTION, "true"));
    set_limit(w.s, "g", "20s");
    append(w.s, "a");
    flotilla_run(w.s->f, 40000);
    assert_int_equal(queue_ask(w.s, receive_of(1, 1000)).response.messages.n, 1);
    flotilla_run(w.s->f, 20000);
    assert_finding_says(&w, "g", "workers take messages");
    flotilla_run(w.s->f, 100000);
    assert_finding_says(&w, "g", "no worker has taken a message for ");
    arena_close(&w.arena);
}

TEST(a_queue_is_listed_after_the_default_limit_even_with_a_worker_unless_it_holds_dead_letters)
{
    struct scene *s = *state;
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_GROUP, "g", TOPIC_QUEUE_RETENTION, "true"));
    append(s, "ab");
    assert_int_equal(queue_ask(s, receive_of(1, 1000)).response.messages.n, 1);
    flotilla_run(s->f, 10000);
    sim_wall_jump(s->k->sim, 13 * (int64_t)60000);
    flotilla_run(s->f, 20000);
    assert_false(is_listed(s, "t", FINDING_QUEUE_UNATTENDED));
    sim_wall_jump(s->k->sim, 2 * (int64_t)60000);
    flotilla_run(s->f, 20000);
    assert_true(is_listed(s, "t", FINDING_QUEUE_UNATTENDED));
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "t"));
    assert_true(is_listed(s, "t", FINDING_QUEUE_DEAD_LETTERS));
    configure(s, SETTINGS("errors.deadletterqueue.topic.name", "another"));
    assert_int_equal(queue_ask(s, receive_of(1, HALF_HOUR_MS)).response.messages.n, 1);
    assert_true(is_listed(s, "t", FINDING_QUEUE_UNATTENDED));
}

TEST(a_queue_is_not_listed_for_a_first_attempt_but_for_a_second_one)
{
    struct scene *s = *state;
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_GROUP, "g", TOPIC_QUEUE_RETENTION, "true"));
    set_limit(s, "g", "20s");
    append(s, "a");
    assert_int_equal(queue_ask(s, receive_of(1, 60000)).response.messages.n, 1);
    flotilla_run(s->f, 50000);
    assert_false(is_listed(s, "t", HARMLESS));
    flotilla_run(s->f, 20000);
    assert_int_equal(queue_ask(s, receive_of(1, 60000)).response.messages.n, 1);
    assert_true(is_listed(s, "t", FINDING_QUEUE_UNATTENDED));
}

TEST(a_queue_is_listed_for_a_first_attempt_whose_message_is_about_to_expire)
{
    struct scene *s = *state;
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_GROUP, "g", "retention.ms", "100000"));
    append(s, "a");
    assert_int_equal(queue_ask(s, receive_of(1, HALF_HOUR_MS)).response.messages.n, 1);
    flotilla_run(s->f, 90000);
    assert_true(is_listed(s, "t", FINDING_QUEUE_UNATTENDED));
}

TEST(a_queue_of_dead_letters_is_listed_while_it_has_unfinished_ones_from_the_last_day)
{
    struct scene *s = *state;
    share_admin_configure_topic(s->k, "t",
                                SETTINGS(TOPIC_QUEUE_GROUP, "g", TOPIC_QUEUE_RETENTION, "true",
                                         "errors.deadletterqueue.group.enable", "true"));
    assert_false(is_listed(s, "t", HARMLESS));
    append(s, "ab");
    flotilla_run(s->f, 10000);
    sim_wall_jump(s->k->sim, 23 * (int64_t)HOUR_MS);
    restart_some(&(struct world){ .s = s }, 15);
    flotilla_run(s->f, 10000);
    assert_true(is_listed(s, "t", FINDING_QUEUE_DEAD_LETTERS));
    sim_wall_jump(s->k->sim, 2 * (int64_t)HOUR_MS);
    assert_false(is_listed(s, "t", HARMLESS));
    append(s, "c");
    assert_true(is_listed(s, "t", FINDING_QUEUE_DEAD_LETTERS));
    set_limit(s, "g", "off");
    assert_false(is_listed(s, "t", HARMLESS));
    set_limit(s, "g", "default");
    assert_true(is_listed(s, "t", FINDING_QUEUE_DEAD_LETTERS));
    run_command(s, "group reset g t --share --to end --yes");
    assert_false(is_listed(s, "t", HARMLESS));
}

TEST(thinned_samples_never_overstate_a_wait_and_miss_at_most_30_seconds_of_15_minutes)
{
    enum { WRITES = 3 * ARRIVALS_SAMPLES_MAX };
    struct scene *s = *state;
    uint64_t written_ms[WRITES];
    for (int i = 0; i < WRITES; i++) {
        written_ms[i] = sim_now_ms(s->k->sim);
        append(s, "a");
        flotilla_run(s->f, TICK_MS);
    }
    struct broker *b = flotilla_broker(s->f, flotilla_partition_leader(s->f, "t", 0));
    const struct cluster_topic *t = cluster_topic_by_name(b->cluster, slice_of_text("t"));
    const struct partition *p = catalog_leader(b->catalog, t->partitions[0].raft_group);
    for (int i = 0; i < WRITES; i++) {
        int64_t waited_ms = (int64_t)(sim_now_ms(s->k->sim) - written_ms[i]);
        int64_t error_ms = waited_ms - arrivals_find(b->arrivals, p, i).waited_ms;
        assert_in_range(error_ms + 100, 0, waited_ms <= 900000 ? 30000 : waited_ms / 10);
    }
}

TEST_FIXTURE(share_setup, scene_teardown)
