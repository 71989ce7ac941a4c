/* Clusters in which one node's options, CAs and token keys differ. The invariant:
 *
 * Majority  A node that has the options in force admits no credential that the majority's files refuse,
 *           and gives every caller the majority's names, whichever nodes have restarted or are down. */
#include "tests/lib/c/test.h"

#include "broker/broker.h"
#include "common/base/rng.h"
#include "common/rpc/gate_private.h"
#include "common/security/access.h"
#include "controller/controller.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/sim_secure.h"
#include "tests/sim/cluster/token_story.h"

enum { BROKERS = 3, PATIENCE_MS = 60000, WATCH_MS = 5000, DAY_MS = 86400000, RESTARTS = 10 };
enum { CURRENT_CA = 11, OLD_CA = 13 };
#define CHECK "cluster status --wait --check --timeout 30s"
#define DENIES_MALLORY "deny_principals=User:mallory"
#define EVE_IS_SUPER "super_users=User:ANONYMOUS,User:eve"
/* The example key of RFC 7517, appendix A.2. */
#define OLD_POINT                                                                                  \
    "\"kty\":\"EC\",\"crv\":\"P-256\",\"x\":\"MKBCTNIcKUSDii11ySs3526iDZ8AiTo7Tu6KPAqv7D4\","      \
    "\"y\":\"4Etl6SRW2YiLUrN5vfvVHuhp7x8PxltmWWlbbM4IFyM\""
#define CLAIMS(rest)                                                                                   \
    "{\"exp\":99999999999,\"sub\":\"ivan\",\"email\":\"i@x\",\"groups\":\"a+b\",\"roles\":\"c\"," rest \
    "}"
#define USUAL_CLAIMS CLAIMS("\"iss\":\"issuer\",\"aud\":\"kafka\"")

enum { OLD_KEY = 1, OLD_CLIENT_CA = 2, OLD_CLUSTER_CA = 4, OLD_FILES = 7 };

static struct flotilla *f;
static struct sim_operator op;
static struct sim_secure tls[FLOTILLA_NODES + 1]; /* the first is the operator's */
static unsigned files[FLOTILLA_NODES + 1];

static void install_files(int node, struct env *env)
{
    static const uint64_t cas[] = { CURRENT_CA, OLD_CA };
    const char *keys = files[node] & OLD_KEY ? "{\"keys\":[{\"kid\":\"one\"," SIGNER_POINT
                                               "},{\"kid\":\"old\"," OLD_POINT "}]}"
                                             : SIGNER_JWKS("one");
    struct env_file *file;
    assert_int_equal(env_file_open(env, "keys.json", ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN,
                                   &file),
                     STATUS_OK);
    assert_int_equal(env_file_truncate(file, 0), STATUS_OK);
    assert_int_equal(env_file_write(file, keys, strlen(keys), 0), STATUS_OK);
    env_file_close(file);

    bool is_broker = node >= BROKER(1);
    struct process_id id = { is_broker ? node - BROKER(0) : node,
                             is_broker ? PROCESS_BROKER : PROCESS_CONTROLLER };
    tls[node] = (struct sim_secure){ .secure.mode = SECURE_REQUIRE,
                                     .certificate.identity = secure_peer_of_process(id) };
    sim_secure_install(&tls[node], env);
    tls[node].secure.cas = (struct secure_cas){ cas, files[node] & OLD_CLUSTER_CA ? 2 : 1 };
    if (is_broker)
        tls[node].secure.client_cas =
            (struct secure_cas){ cas, files[node] & OLD_CLIENT_CA ? 2 : 1 };
}

/* The check fails if two brokers advertise one address. */
static void configure(int node, const char *option)
{
    static const char *const addresses[BROKERS] = { "listeners.sasl.bind=127.0.0.1:9094",
                                                    "listeners.sasl.bind=127.0.0.1:9095",
                                                    "listeners.sasl.bind=127.0.0.1:9096" };
    const char *sets[] = { node >= BROKER(1) ? addresses[node - BROKER(1)] : NULL, option, NULL };
    flotilla_reconfigure(f, node, node >= BROKER(1) ? sets : sets + 1);
}

/* With the paths, the controllers accept certificates and tokens. */
static void make_cluster(uint64_t seed, int controllers)
{
    memset(files, 0, sizeof files);
    f = flotilla_new(seed,
                     &(struct flotilla_opts){
                         .controllers = controllers,
                         .brokers = BROKERS,
                         .controller_sets = { "authorization=enforce", "super_users=User:ANONYMOUS",
                                              "tls.ca=ca.pem", "tls.cert=cert.pem",
                                              "tls.key=key.pem", READS_GROUPS },
                         .broker_sets = { ACCEPTS_TOKENS, READS_GROUPS, DENIES_MALLORY },
                         .config_lines =
                             "oauth: {jwks: keys.json, issuer: issuer, audience: kafka}\n",
                         .before_open = install_files });
    for (int n = 1; n <= BROKERS; n++) configure(BROKER(n), NULL);
}

static void start_cluster(void)
{
    flotilla_start_all(f);
    flotilla_settle(f, PATIENCE_MS);
    flotilla_run(f, WATCH_MS);
    op = (struct sim_operator){ .f = f, .admin = sysadmin_new(f, "operator") };
    tls[0] = (struct sim_secure){ .secure.mode = SECURE_REQUIRE,
                                  .certificate.identity = { .kind = SECURE_PEER_ADMIN,
                                                            .name = "root" } };
    sim_secure_install(&tls[0], sim_process_env(sysadmin_process(op.admin)));
}

static void begin_with(uint64_t seed, int controllers)
{
    make_cluster(seed, controllers);
    start_cluster();
}

static void end_scene(void)
{
    sysadmin_free(op.admin);
    flotilla_free(f);
}

static void expect_success(const char *line)
{
    if (operator_runs(&op, "%s", line) != 0) fail_msg("%s: %s", line, op.error);
}

static int nodes(void)
{
    return flotilla_controllers(f) + BROKERS;
}

static int node_at(int i)
{
    return i < BROKERS ? BROKER(i + 1) : CONTROLLER(i - BROKERS + 1);
}

static void kill_node(int node)
{
    if (flotilla_is_alive(f, node)) flotilla_kill(f, node, SIM_CRASH_LOSES_CACHE);
}

static void start_with(int node, const char *option, unsigned old_files)
{
    kill_node(node);
    files[node] = old_files;
    configure(node, option);
    flotilla_start(f, node);
}

static void restart_with(int node, const char *option, unsigned old_files)
{
    start_with(node, option, old_files);
    flotilla_settle(f, PATIENCE_MS);
    flotilla_run(f, WATCH_MS);
}

/* ---- what a node makes of a credential ---- */

static struct gate *gate_of(int node)
{
    return service_gate(flotilla_node(f, node)->service);
}

static struct principal user(const char *name)
{
    struct principal p;
    assert_true(principal_init(&p, PRINCIPAL_USER, slice_of_text(name)));
    return p;
}

static bool is_super_user(int node, const char *name)
{
    struct principal p = user(name);
    return authorizer_is_super_user(service_authorizer(flotilla_node(f, node)->service), &p);
}

static bool locks_out(int node, const char *name)
{
    struct principal p = user(name);
    return authenticator_denies(gate_authenticator(gate_of(node)), &p);
}

/* For a node whose handshake has accepted the certificate. */
static bool trusts(int node, enum secure_peer_kind kind, uint64_t ca)
{
    const struct gate_settings *g = &gate_of(node)->settings;
    return g->has_ca_in_force(g->authenticator.owner,
                              &(struct secure_peer){ .kind = kind, .ca = ca, .root_ca = ca },
                              node >= BROKER(1) ? LISTENER_KAFKA : LISTENER_CONTROL);
}

struct login {
    int node;
    char *token;
    char names[64]; /* the user, and then the encoded groups; empty if it is not admitted */
};

static void log_in(void *arg)
{
    struct login *l = arg;
    struct token_verifier *v = authenticator_token_verifier(gate_authenticator(gate_of(l->node)));
    struct token_claims claims;
    if (v->verify(v, slice_of_text(l->token), &claims) != TOKEN_VALID) return;
    struct slice groups = claims.groups != NULL ? buf_slice(claims.groups) : slice_of_text("");
    size_t n =
        (size_t)snprintf(l->names, sizeof l->names, "%.20s ", principal_text(&claims.principal));
    for (size_t i = 0; i < groups.n && n + 1 < sizeof l->names; i++)
        l->names[n++] = (char)(groups.at[i] > ' ' ? groups.at[i] : '.');
    buf_unref(claims.groups);
}

static struct login login_at(int node, const char *claims, bool has_old_key)
{
    struct login l = { .node = node };
    l.token = has_old_key ? sign_with("{" OLD_POINT
                                      ",\"d\":\"870MB6gfuTJ4HtUnUvYMyJpr5eUZNP4Bk43bVdj3eAE\"}",
                                      "{\"alg\":\"ES256\",\"kid\":\"old\"}", slice_of_text(claims))
                          : sign("{\"alg\":\"ES256\",\"kid\":\"one\"}", slice_of_text(claims));
    assert_true(sim_process_call(flotilla_process(f, node), log_in, &l));
    free(l.token);
    return l;
}

static bool admits(int node, const char *claims)
{
    return login_at(node, claims, false).names[0] != '\0';
}

static bool admits_old_key(int node)
{
    return login_at(node, USUAL_CLAIMS, true).names[0] != '\0';
}

/* ---- the invariant ---- */

static const char *const LAXER[] = {
    EVE_IS_SUPER,
    "deny_principals=",
    "oauth.audience=kafka,other",
    "oauth.audience=other",
    "oauth.issuer=staging",
    "oauth.allow_missing_audience=true",
    "oauth.principal_claim=email",
    "oauth.groups_claim=roles",
    "oauth.groups_claim=",
    "oauth.groups_separator=+",
    "tls.principal=dn",
};
enum { LAXER_N = sizeof LAXER / sizeof *LAXER };

static struct login usual;

/* A power loss can take a controller's first transactions. */
static bool has_options_in_force(int node)
{
    if (!flotilla_is_alive(f, node)) return false;
    const struct access *access = node >= BROKER(1) ? NULL : flotilla_controller(f, node)->access;
    return node >= BROKER(1) || (access != NULL && access_options_in_force(access).n > 0);
}

#define INVARIANT(fact)                                                                            \
    do {                                                                                           \
        if (!(fact)) fail_msg("Majority: on %s: %s", flotilla_name(node, (char[32]){ 0 }), #fact); \
    } while (0)

static void check_majority(int node)
{
    if (!has_options_in_force(node)) return;
    INVARIANT(!is_super_user(node, "eve"));
    INVARIANT(locks_out(node, "mallory"));
    INVARIANT(!trusts(node, SECURE_PEER_ADMIN, OLD_CA) && !trusts(node, SECURE_PEER_USER, OLD_CA));
    INVARIANT(trusts(node, SECURE_PEER_ADMIN, CURRENT_CA) &&
              trusts(node, SECURE_PEER_USER, CURRENT_CA));
    INVARIANT(tls[node].secure.naming == SECURE_NAMING_CN);
    INVARIANT(!admits_old_key(node));
    INVARIANT(!admits(node, CLAIMS("\"iss\":\"staging\",\"aud\":\"kafka\"")));
    INVARIANT(!admits(node, CLAIMS("\"iss\":\"issuer\",\"aud\":\"other\"")));
    INVARIANT(!admits(node, CLAIMS("\"iss\":\"issuer\"")));
    INVARIANT(strcmp(login_at(node, USUAL_CLAIMS, false).names, usual.names) == 0);
}

static void vary_one_node(void *arg, uint64_t seed)
{
    struct rng rng = { seed };
    begin_with(seed, seed % 2 == 0 ? 1 : 3);
    usual = login_at(BROKER(1), USUAL_CLAIMS, false);
    assert_non_null(strstr(usual.names, "User:ivan"));
    for (int step = 0; step < RESTARTS; step++) {
        int lax = node_at((int)rng_below(&rng, (uint64_t)nodes()));
        for (int i = 0; i < nodes(); i++)
            if (i >= BROKERS ? step % 3 == 2 : step % 3 == 1) kill_node(node_at(i));
        start_with(lax, LAXER[rng_below(&rng, LAXER_N)], (unsigned)rng_below(&rng, OLD_FILES + 1));
        for (int look = 0; look < 3; look++, flotilla_run(f, rng_below(&rng, 8000)))
            check_majority(lax);
        for (int i = 0; i < nodes(); i++)
            if (!flotilla_is_alive(f, node_at(i))) start_with(node_at(i), NULL, 0);
        flotilla_run(f, rng_below(&rng, 4000));
        for (int i = 0; i < nodes(); i++) check_majority(node_at(i));
        start_with(lax, NULL, 0);
    }
    end_scene();
}

TEST(no_restart_with_other_options_or_files_opens_a_node)
{
    sim_for_seeds(1, 6, vary_one_node, NULL);
}

TEST(each_difference_of_one_broker_or_of_the_only_controller_opens_nothing_and_only_warns)
{
    begin_with(1, 1);
    usual = login_at(BROKER(1), USUAL_CLAIMS, false);
    assert_false(operator_sees(&op, PROBLEM_SECURITY_OPTIONS_DIFFER));
    for (int i = BROKERS - 1; i <= BROKERS; i++) {
        for (int row = 0; row < LAXER_N + 2; row++) {
            unsigned old_files = row < LAXER_N ? 0 : row == LAXER_N ? OLD_KEY : OLD_CLIENT_CA;
            /* A controller has no client CA, and may omit the lock-outs. */
            if (i == BROKERS && (old_files == OLD_CLIENT_CA || row == 1)) continue;
            restart_with(node_at(i), row < LAXER_N ? LAXER[row] : NULL, old_files);
            check_majority(node_at(i));
            assert_true(operator_sees(&op, PROBLEM_SECURITY_OPTIONS_DIFFER));
            assert_false(operator_sees(&op, PROBLEM_AUTHORIZATION_INCOMPLETE));
        }
        restart_with(node_at(i), NULL, 0);
    }
    restart_with(BROKER(3), EVE_IS_SUPER, 0);
    sim_wall_jump(flotilla_sim(f), DAY_MS);
    expect_success(CHECK);
    restart_with(CONTROLLER(1), "development=true", 0);
    assert_true(operator_sees(&op, PROBLEM_SECURITY_OPTIONS_DIFFER));
    end_scene();
}

TEST(an_old_cluster_ca_on_one_node_issues_no_administrator_and_fails_the_check_a_day_later)
{
    begin_with(1, 1);
    for (int i = BROKERS - 1; i <= BROKERS; i++) {
        restart_with(node_at(i), NULL, OLD_CLUSTER_CA);
        assert_false(trusts(node_at(i), SECURE_PEER_ADMIN, OLD_CA));
        expect_success(CHECK);
        sim_wall_jump(flotilla_sim(f), DAY_MS);
        assert_int_equal(operator_runs(&op, CHECK), 1);
        assert_non_null(strstr(op.error, "have different tls.ca entries"));
        restart_with(node_at(i), NULL, 0);
        expect_success(CHECK);
    }
    end_scene();
}

TEST(the_only_controller_keeps_its_super_user_of_the_first_vote_and_fails_the_check_a_day_later)
{
    make_cluster(1, 1);
    configure(CONTROLLER(1), EVE_IS_SUPER);
    start_cluster();
    assert_true(is_super_user(CONTROLLER(1), "eve"));
    expect_success(CHECK);
    sim_wall_jump(flotilla_sim(f), DAY_MS);
    assert_int_equal(operator_runs(&op, CHECK), 1);
    assert_non_null(strstr(op.error, "have different super_users"));
    end_scene();
}

/* ---- changes of all nodes ---- */

TEST(a_rolling_change_of_the_groups_claim_switches_all_nodes_at_once_and_passes_each_check)
{
    begin_with(1, 3);
    expect_success("acl add Group:c --deny --operation read --topic t");
    for (int i = 0; i < nodes(); i++) {
        restart_with(node_at(i), "oauth.groups_claim=roles", 0);
        expect_success("cluster status --check");
        for (int j = 0; j < nodes(); j++)
            assert_non_null(
                strstr(login_at(node_at(j), USUAL_CLAIMS, false).names, i > 0 ? "c" : "a+b"));
    }
    assert_false(operator_sees(&op, PROBLEM_SECURITY_OPTIONS_DIFFER));
    end_scene();
}

TEST(a_new_super_user_with_an_old_deny_is_only_a_warning)
{
    begin_with(1, 1);
    expect_success("acl add eve --deny --operation read --topic t");
    for (int n = 1; n <= BROKERS; n++) restart_with(BROKER(n), EVE_IS_SUPER, 0);
    flotilla_run(f, PATIENCE_MS);
    assert_true(is_super_user(BROKER(1), "eve"));
    assert_true(operator_sees(&op, PROBLEM_DENY_NAMES_SUPER_USER));
    expect_success(CHECK);
    end_scene();
}

TEST(a_stopped_cluster_starts_with_new_files_although_a_broker_stays_down)
{
    begin_with(1, 1);
    for (int i = 0; i < nodes(); i++) kill_node(node_at(i));
    for (int i = 1; i < nodes(); i++) start_with(node_at(i), EVE_IS_SUPER, OLD_FILES);
    flotilla_run(f, 2 * (uint64_t)WATCH_MS);
    for (int i = 1; i < nodes(); i++) {
        int node = node_at(i);
        assert_true(is_super_user(node, "eve") && admits_old_key(node));
        assert_true(trusts(node, SECURE_PEER_ADMIN, OLD_CA) &&
                    trusts(node, SECURE_PEER_USER, OLD_CA));
    }
    end_scene();
}

TEST(a_controller_without_a_quorum_keeps_the_brokers_lockouts_except_for_anonymous)
{
    begin_with(1, 3);
    for (int n = 1; n < BROKERS; n++)
        restart_with(BROKER(n), "deny_principals=User:eve,User:ANONYMOUS", 0);
    assert_true(locks_out(BROKER(3), "eve"));
    for (int i = 0; i < nodes(); i++)
        if (node_at(i) != CONTROLLER(1)) kill_node(node_at(i));
    flotilla_stop(f, CONTROLLER(1));
    start_with(CONTROLLER(1), NULL, 0);
    flotilla_run(f, WATCH_MS);
    assert_true(locks_out(CONTROLLER(1), "eve"));
    assert_false(locks_out(CONTROLLER(1), "mallory"));
    assert_false(
        authenticator_denies(gate_authenticator(gate_of(CONTROLLER(1))), &(struct principal){ 0 }));
    end_scene();
}
