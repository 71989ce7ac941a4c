/* Clusters whose nodes' files differ in `authorization`. The invariant:
 *
 * Mode  Once a node has learned that the cluster enforces ACLs, it grants nothing to a user without
 *       any, whatever its own file says, and whichever nodes have restarted or are down. */
#include "tests/lib/c/test.h"

#include "broker/broker.h"
#include "common/base/rng.h"
#include "common/security/access.h"
#include "controller/controller.h"
#include "controller/reconcile/mode_agreement.h"
#include "controller/state/stored_mode.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/sim_secure.h"

enum { NODES = 3, PATIENCE_MS = 60000, WATCH_MS = 5000, HOUR_MS = 3600 * 1000, RESTARTS = 12 };
#define OFF "authorization=off"
#define AUDIT "authorization=audit"
#define ENFORCE "authorization=enforce"
#define ADMIN "super_users=User:ANONYMOUS" /* makes the operator an administrator */
#define CHECK "cluster status --wait --check --timeout 30s"
#define ADD_ACL "acl add ann --operation read --topic orders"

static struct flotilla *f;
static struct sim_operator op;

static void begin_with(uint64_t seed, struct flotilla_opts opts, int32_t level)
{
    opts.controllers = opts.brokers = NODES;
    f = flotilla_new(seed, &opts);
    flotilla_start_all(f);
    flotilla_controller(f, NODES)->node.identity.feature_level_max = level;
    flotilla_settle(f, PATIENCE_MS);
    op = (struct sim_operator){ .f = f, .admin = sysadmin_new(f, "operator") };
}

static void end_scene(void)
{
    sysadmin_free(op.admin);
    flotilla_free(f);
}

static int node_at(int i)
{
    return i < NODES ? CONTROLLER(i + 1) : BROKER(i - NODES + 1);
}

static void kill_node(int node)
{
    if (flotilla_is_alive(f, node)) flotilla_kill(f, node, SIM_CRASH_LOSES_CACHE);
}

static void start_with(int node, const char *option)
{
    kill_node(node);
    flotilla_reconfigure(f, node, (const char *[]){ option, NULL });
    flotilla_start(f, node);
}

static void restart_with(int node, const char *option)
{
    start_with(node, option);
    flotilla_settle(f, PATIENCE_MS);
    flotilla_run(f, WATCH_MS);
}

static struct controller *leader(void)
{
    return flotilla_controller(f, flotilla_leader(f));
}

static enum authorizer_mode stored(void)
{
    return stored_mode(metadata_group_store(leader()->metadata));
}

static bool serves_stranger(int node)
{
    struct principal stranger;
    assert_true(principal_init(&stranger, PRINCIPAL_USER, slice_of_text("stranger")));
    struct authorizer_client client = { .principal = &stranger, .ip = &(struct env_ip){ { 0 } } };
    struct authorizer_action read = { ACL_OP_READ, ACL_RESOURCE_TOPIC,
                                      .resource_name = slice_of_text("orders") };
    const struct authorizer *a = service_authorizer(flotilla_node(f, node)->service);
    return authorizer_decide(a, &client, &read).verdict != AUTHORIZER_DENIED;
}

/* A power loss can take a controller's first transactions. It then has nothing to serve until it has
 * applied them again. */
static bool has_metadata(int node)
{
    if (!flotilla_is_alive(f, node)) return false;
    return node >= BROKER(1) ||
           store_facts(metadata_group_store(flotilla_controller(f, node)->metadata))->version != 0;
}

static bool check_closed(void *unused)
{
    char name[32];
    for (int i = 0; i < 2 * NODES; i++)
        if (has_metadata(node_at(i)) && serves_stranger(node_at(i)))
            fail_msg("Mode: the file of %s has opened it", flotilla_name(node_at(i), name));
    return false;
}

static void expect_closed(uint64_t ms)
{
    check_closed(NULL);
    flotilla_run_until(f, check_closed, NULL, ms);
}

static void restart_with_any_modes(void *arg, uint64_t seed)
{
    static const char *const modes[] = { OFF, AUDIT, ENFORCE };
    struct rng rng = { seed };
    begin_with(seed, (struct flotilla_opts){ .controller_sets = { ENFORCE } },
               FEATURE_LEVEL_NEWEST);
    flotilla_run(f, WATCH_MS);
    for (int step = 0; step < RESTARTS; step++) {
        for (int n = 1; step % 4 == 3 && n <= NODES; n++) kill_node(CONTROLLER(n));
        start_with(node_at((int)rng_below(&rng, 2 * (uint64_t)NODES)), modes[rng_below(&rng, 3)]);
        expect_closed(rng_below(&rng, 2000));
        for (int n = 1; n <= NODES; n++)
            if (!flotilla_is_alive(f, CONTROLLER(n))) start_with(CONTROLLER(n), OFF);
    }
    for (int i = 0; i < 2 * NODES; i++) start_with(node_at(i), OFF);
    expect_closed(2 * (uint64_t)WATCH_MS);
    end_scene();
}

TEST(no_restart_with_a_laxer_file_opens_a_node)
{
    sim_for_seeds(1, 10, restart_with_any_modes, NULL);
}

TEST(the_mode_rises_when_all_connected_nodes_and_most_brokers_state_it)
{
    begin_with(1, (struct flotilla_opts){ .controller_sets = { ADMIN } }, FEATURE_LEVEL_NEWEST);
    for (int i = 0; i < 2 * NODES; i++) {
        assert_int_equal(stored(), AUTHORIZER_OFF);
        restart_with(node_at(i), i <= NODES ? ENFORCE : AUDIT);
        assert_int_equal(operator_runs(&op, CHECK), 0);
    }
    assert_int_equal(stored(), AUTHORIZER_AUDIT);

    kill_node(BROKER(2));
    kill_node(BROKER(3));
    flotilla_run(f, 4 * (uint64_t)WATCH_MS);
    assert_int_equal(stored(), AUTHORIZER_AUDIT);
    restart_with(BROKER(2), ENFORCE);
    assert_int_equal(stored(), AUTHORIZER_ENFORCE);
    restart_with(BROKER(3), AUDIT);
    expect_closed(WATCH_MS);
    end_scene();
}

TEST(an_upgrade_demands_no_login_and_the_check_fails_a_day_later)
{
    begin_with(1, (struct flotilla_opts){ .broker_sets = { ENFORCE, ADMIN } }, FEATURE_LEVEL_7);
    assert_true(operator_awaits(&op, PROBLEM_AUTHORIZATION_INCOMPLETE));
    assert_int_equal(operator_runs(&op, "cluster config set authorization audit"), 1);
    restart_with(CONTROLLER(NODES), OFF);
    assert_int_equal(operator_runs(&op, "cluster upgrade --finalize"), 0);
    flotilla_run(f, WATCH_MS);
    assert_int_equal(operator_runs(&op, ADD_ACL), 0);

    sim_wall_jump(flotilla_sim(f), 23 * (int64_t)HOUR_MS);
    for (int i = 0; i < 2 * NODES; i++) restart_with(node_at(i), NULL);
    assert_int_equal(operator_runs(&op, CHECK), 0);
    sim_wall_jump(flotilla_sim(f), HOUR_MS);
    assert_true(operator_sees(&op, PROBLEM_AUTHORIZATION_UNENFORCED));
    assert_int_equal(operator_runs(&op, CHECK), 1);
    assert_non_null(strstr(op.error, "does not enforce the ACLs, although broker"));

    for (int n = 1; n <= NODES; n++) restart_with(BROKER(n), OFF);
    restart_with(BROKER(1), ENFORCE);
    assert_true(operator_sees(&op, PROBLEM_AUTHORIZATION_INCOMPLETE));
    end_scene();
}

TEST(an_upgrade_does_not_impose_the_controllers_mode_on_brokers)
{
    begin_with(1, (struct flotilla_opts){ .controller_sets = { ENFORCE, ADMIN } }, FEATURE_LEVEL_7);
    restart_with(CONTROLLER(NODES), NULL);
    assert_int_equal(operator_runs(&op, "cluster upgrade --finalize"), 0);
    for (int n = 1; n <= NODES; n++) kill_node(BROKER(n));
    flotilla_run(f, 4 * (uint64_t)WATCH_MS);
    for (int n = 1; n <= NODES; n++) restart_with(BROKER(n), NULL);
    for (int n = 1; n <= NODES; n++) assert_true(serves_stranger(BROKER(n)));
    end_scene();
}

static void expect_refusal(const char *line, const char *words)
{
    assert_int_equal(operator_runs(&op, "%s", line), 1);
    if (strstr(op.error, words) == NULL) fail_msg("'%s' is not in: %s", words, op.error);
}

TEST(only_an_administrator_raises_the_mode_to_enforce_or_lowers_it)
{
    begin_with(1, (struct flotilla_opts){ 0 }, FEATURE_LEVEL_NEWEST);
    expect_refusal("cluster config set authorization strict", "off, audit or enforce");
    expect_refusal("cluster config set authorization enforce", "no permission");
    for (int n = 1; n <= NODES; n++) restart_with(CONTROLLER(n), ADMIN);
    assert_int_equal(operator_runs(&op, "cluster config set authorization enforce"), 0);
    for (int n = 1; n <= NODES; n++) assert_false(serves_stranger(BROKER(n)));

    assert_int_equal(operator_runs(&op, "acl add * --operation all --cluster"), 0);
    for (int n = 1; n <= NODES; n++) restart_with(CONTROLLER(n), NULL);
    expect_refusal("cluster config set authorization audit", "no permission");
    expect_refusal("cluster config --unset authorization", "no permission");

    for (int n = 1; n <= NODES; n++) restart_with(CONTROLLER(n), ADMIN);
    restart_with(BROKER(2), ENFORCE);
    expect_refusal("cluster config set authorization audit", "would remain on broker 2");
    restart_with(BROKER(2), AUDIT);
    assert_int_equal(operator_runs(&op, "cluster config set authorization audit"), 0);
    for (int n = 1; n <= NODES; n++) assert_true(serves_stranger(BROKER(n)));
    end_scene();
}

TEST(a_broker_that_has_missed_the_rise_serves_nothing_once_a_peer_tells_it_so)
{
    begin_with(1, (struct flotilla_opts){ .controller_sets = { ADMIN } }, FEATURE_LEVEL_NEWEST);
    flotilla_run(f, WATCH_MS);
    kill_node(BROKER(1));
    flotilla_run(f, 3 * (uint64_t)WATCH_MS);
    assert_int_equal(operator_runs(&op, "cluster config set authorization enforce"), 0);
    for (int n = 1; n <= NODES; n++) kill_node(CONTROLLER(n));
    start_with(BROKER(1), OFF);
    for (int ms = 0; ms < WATCH_MS; ms++, flotilla_run(f, 1))
        if (flotilla_node(f, BROKER(1))->identity.standing == STANDING_MEMBER)
            assert_false(serves_stranger(BROKER(1)));
    assert_int_equal(access_mode(cluster_access(flotilla_broker(f, 1)->cluster)),
                     AUTHORIZER_ENFORCE);
    end_scene();
}

static void expect_explanation(bool is_allowed, const char *reason)
{
    json_t *rows = operator_reads(&op, "acl explain bob --operation read --topic orders -o json");
    const json_t *row = json_array_get(rows, 0);
    assert_int_equal(json_is_true(json_object_get(row, "is_allowed")), is_allowed);
    assert_true(json_is_false(json_object_get(row, "is_allowed_by_acls")));
    assert_non_null(strstr(json_string_value(json_object_get(row, "reason")), reason));
    json_decref(rows);
}

TEST(acls_are_refused_while_authorization_is_off_and_explain_names_the_mode)
{
    begin_with(1, (struct flotilla_opts){ .controller_sets = { ADMIN } }, FEATURE_LEVEL_NEWEST);
    flotilla_run(f, WATCH_MS);
    expect_refusal(ADD_ACL, "Authorization is off");
    expect_explanation(true, "authorization is off; enforce would deny it: no ACL allows it");
    assert_int_equal(operator_runs(&op, "cluster config set authorization audit"), 0);
    assert_int_equal(operator_runs(&op, ADD_ACL), 0);
    expect_explanation(true, "has authorization: audit");
    assert_int_equal(operator_runs(&op, "cluster config set authorization enforce"), 0);
    expect_explanation(false, "no ACL allows it");
    assert_int_equal(operator_runs(&op, "cluster config --unset authorization"), 0);
    assert_int_equal(operator_runs(&op, "acl delete ann --all --yes"), 0);
    for (int n = 1; n <= NODES; n++) restart_with(BROKER(n), ENFORCE);
    expect_explanation(false, "except on the port of controller");
    end_scene();
}

static struct sim_secure tls[FLOTILLA_NODES + 1];

static void install_tls(int node, struct env *env)
{
    sim_secure_install(&tls[node], env);
}

/* NULL expects no gap. */
static void expect_gap(const char *reason)
{
    struct cluster_status_authorization_gap gap;
    struct err why = { "" };
    assert_int_equal(mode_agreement_find_gap(leader()->modes, &gap, &why), reason != NULL);
    assert_int_equal(gap.since_ms != 0, reason != NULL);
    if (reason != NULL && strstr(why.text, reason) == NULL) fail_msg("%s", why.text);
}

TEST(a_node_without_required_tls_is_a_gap_but_one_with_other_principals_is_not)
{
    for (int i = 0; i < 2 * NODES; i++) {
        struct process_id id = { i % NODES + 1, i < NODES ? PROCESS_CONTROLLER : PROCESS_BROKER };
        tls[node_at(i)] = (struct sim_secure){ .secure.mode = SECURE_REQUIRE,
                                               .certificate.identity = secure_peer_of_process(id) };
    }
    begin_with(1,
               (struct flotilla_opts){ .controller_sets = { ENFORCE }, .before_open = install_tls },
               FEATURE_LEVEL_NEWEST);
    restart_with(BROKER(3), AUDIT);
    expect_gap(NULL);
    restart_with(BROKER(3), "super_users=User:intern");
    expect_gap(NULL);
    tls[BROKER(3)].secure.mode = SECURE_DIAL;
    restart_with(BROKER(3), NULL);
    expect_gap("broker 3 accepts nodes without TLS");
    tls[BROKER(3)].secure.mode = SECURE_REQUIRE;
    restart_with(BROKER(3), NULL);
    expect_gap(NULL);
    end_scene();
}
