/* Users and ACLs change while processes crash and the network is partitioned.
 *
 * Once a change is acknowledged and a broker has reported it, that broker allows nothing that the
 * change forbids, also after a power loss. It still allows what was granted and never revoked. The
 * checker asks each broker's own authorizer and authenticator after every millisecond of a request
 * and every tenth of a pause.
 *
 * A change that a broker has missed binds it too, as soon as it can reach a peer that has the change:
 * from the first moment of a restart, and without any controller. */
#include <stdlib.h>

#include "broker/broker.h"
#include "common/rpc/gate.h"
#include "common/security/access_key.h"
#include "common/security/access_responses.h"
#include "common/security/authenticator.h"
#include "common/security/authorizer.h"
#include "controller/controller.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_node.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/sim_secure.h"

enum { CONTROLLERS = 3, BROKERS = 3, GRANTS_MAX = 64, STEPS = 40, REQUEST_MS = 4000 };

/* A right of the user "u<index>". It is granted once and revoked at most once, so a request that
 * takes effect long after its timeout cannot undo a later one. */
enum grant_kind {
    GRANT_PASSWORD,         /* revoked by deleting the credential */
    GRANT_ACL,              /* Read on a topic, revoked by deleting the ACL */
    GRANT_ACL_UNTIL_DENIED, /* the same, revoked by adding a Deny */
    GRANT_KEY,              /* an access key, revoked by deleting it */
    GRANT_KEY_OF_USER,      /* the same, revoked by deleting its user */
    GRANT_KINDS
};

struct grant {
    enum grant_kind kind;
    char principal[16];
    struct access_key key;
    /* Versions of the tables that include the acknowledged change; 0 without an acknowledgement. */
    uint64_t granted, revoked;
    bool is_revoking; /* a revocation was sent, whatever became of it */
};

struct story {
    struct flotilla *f;
    struct kafka *k;
    struct grant grants[GRANTS_MAX];
    size_t grants_n;
    uint64_t reported[BROKERS + 1]; /* the highest version that a controller has heard from each */
    uint64_t peers_know[BROKERS + 1]; /* a version that each could get from another broker */
    size_t revocations_checked;
    struct kafka_request request;
    struct buf *response;
};

static struct sim_secure tls[FLOTILLA_NODES + 1];

static void install_tls(int node, struct env *env)
{
    sim_secure_install(&tls[node], env);
}

static void story_begin(struct story *s, uint64_t seed, enum secure_mode mode,
                        const char *super_users)
{
    struct flotilla_opts opts = { .controllers = CONTROLLERS,
                                  .brokers = BROKERS,
                                  .broker_sets = { "authorization=enforce", super_users },
                                  .before_open = install_tls };
    for (int node = 1; node <= FLOTILLA_NODES; node++) {
        struct process_id process = { .node_id = node, .role = PROCESS_CONTROLLER };
        if (node >= BROKER(1))
            process = (struct process_id){ .node_id = node - BROKER(0), .role = PROCESS_BROKER };
        tls[node] = (struct sim_secure){ .secure.mode = mode,
                                         .certificate.identity = secure_peer_of_process(process) };
    }
    *s = (struct story){ .f = flotilla_new(seed, &opts) };
    flotilla_start_all(s->f);
    flotilla_settle(s->f, 20000);
    s->k = kafka_new(s->f, "admin", (int[]){ 1, 2, 3, 0 });
}

static void begin_secured(struct story *s, uint64_t seed)
{
    story_begin(s, seed, SECURE_REQUIRE, "super_users=User:ANONYMOUS");
}

static struct slice user_of(const struct grant *g)
{
    return slice_of_text(g->principal + strlen("User:"));
}

/* ---- the checker ---- */

static bool allows(const struct broker *b, const struct grant *g)
{
    if (g->kind == GRANT_PASSWORD)
        return authenticator_credential(gate_authenticator(service_gate(b->node.service)),
                                        user_of(g), AUTH_SCRAM_SHA_256) != NULL;
    if (g->kind >= GRANT_KEY)
        return authenticator_access_key(gate_authenticator(service_gate(b->node.service)),
                                        slice_of_text(g->key.id)) != NULL;
    struct principal principal;
    assert_true(principal_init(&principal, PRINCIPAL_USER, user_of(g)));
    struct authorizer_client client = { .principal = &principal, .ip = &(struct env_ip){ { 0 } } };
    struct authorizer_action read = { .operation = ACL_OP_READ,
                                      .resource_type = ACL_RESOURCE_TOPIC,
                                      .resource_name = slice_of_text("orders") };
    return authorizer_decide(service_authorizer(b->node.service), &client, &read).verdict !=
           AUTHORIZER_DENIED;
}

static uint64_t latest_version(struct story *s)
{
    uint64_t latest = 0;
    for (int n = 1; n <= CONTROLLERS; n++) {
        const struct controller *c = flotilla_controller(s->f, n);
        uint64_t version = c != NULL ? access_version(c->access) : 0;
        if (version > latest) latest = version;
    }
    return latest;
}

static void note_reports(struct story *s, int broker)
{
    for (int n = 1; n <= CONTROLLERS; n++) {
        const struct controller *c = flotilla_controller(s->f, n);
        struct session_facts facts;
        if (c != NULL && sessions_find(c->sessions, broker, &facts) &&
            facts.access_version > s->reported[broker])
            s->reported[broker] = facts.access_version;
    }
}

static void check_grant(struct story *s, int broker, const struct grant *g)
{
    const struct broker *b = flotilla_broker(s->f, broker);
    bool has_tables = cluster_access(b->cluster) != NULL && !agent_withholds_access(b->agent);
    bool is_revoked = g->revoked != 0 &&
                      (s->reported[broker] >= g->revoked || s->peers_know[broker] >= g->revoked);
    bool is_granted = g->granted != 0 && s->reported[broker] >= g->granted && !g->is_revoking;
    s->revocations_checked += is_revoked;
    if ((is_revoked || !has_tables) && allows(b, g))
        fail_msg("broker %d allows %s, whose right is revoked or unknown", broker, g->principal);
    if (is_granted && has_tables && !allows(b, g))
        fail_msg("broker %d has lost the right of %s", broker, g->principal);
}

static void check(struct story *s)
{
    for (int broker = 1; broker <= BROKERS; broker++) {
        note_reports(s, broker);
        for (size_t i = 0; i < s->grants_n && flotilla_is_alive(s->f, BROKER(broker)); i++)
            check_grant(s, broker, &s->grants[i]);
    }
}

static void run_checked(struct story *s, uint64_t ms)
{
    for (uint64_t passed = 0; passed < ms; passed += 10) {
        flotilla_run(s->f, 10);
        check(s);
    }
}

static bool all_have_reported(void *arg)
{
    struct story *s = arg;
    check(s);
    for (int broker = 1; broker <= BROKERS; broker++)
        if (s->reported[broker] < latest_version(s)) return false;
    return true;
}

/* ---- requests ---- */

static void on_response(struct kafka_request *r, enum status result, struct reader *body)
{
    struct story *s = CONTAINER_OF(r, struct story, request);
    if (result == STATUS_OK) s->response = buf_copy(NULL, read_rest(body));
}

/* Returns the response, or NULL. The caller releases it. */
static struct buf *send_and_wait(struct story *s, struct writer *take_w)
{
    s->response = NULL;
    kafka_send(&s->request, take_w, REQUEST_MS, on_response);
    while (s->request.is_running) {
        flotilla_run(s->f, 1);
        check(s);
    }
    return s->response;
}

/* The three responses start alike: the throttle time, then one result. */
static bool is_acknowledged(struct story *s, struct writer *take_w, struct slice user)
{
    struct buf *response = send_and_wait(s, take_w);
    if (response == NULL) return false;
    struct reader r = reader_of(buf_slice(response));
    (void)read_int32(&r);
    assert_int_equal(read_uvarint(&r), 1 + 1);
    if (!slice_is_null(user)) assert_true(slice_equal(read_string(&r, WIRE_COMPACT), user));
    int16_t error_code = read_int16(&r);
    assert_true(reader_ok(&r));
    buf_unref(response);
    return error_code == 0;
}

static bool create_acl(struct story *s, int via, const struct grant *g,
                       enum acl_permission permission)
{
    struct create_acls_creation acl = { .resource_type = ACL_RESOURCE_TOPIC,
                                        .resource_name = slice_of_text("orders"),
                                        .pattern_type = ACL_PATTERN_LITERAL,
                                        .principal = slice_of_text(g->principal),
                                        .host = slice_of_text(ACL_WILDCARD),
                                        .operation = ACL_OP_READ,
                                        .permission = (int8_t)permission };
    struct create_acls_request q = { .creations = { .at = &acl, .n = 1 } };
    struct writer w;
    kafka_begin(s->k, &s->request, (size_t)via - 1, API_CREATE_ACLS, &w);
    create_acls_request_encode(&w, s->request.version, &q);
    return is_acknowledged(s, &w, SLICE_NULL);
}

static bool delete_acls(struct story *s, int via, const struct grant *g)
{
    struct delete_acls_filter filter = { .resource_type = ACL_RESOURCE_ANY,
                                         .pattern_type = ACL_PATTERN_ANY,
                                         .principal = slice_of_text(g->principal),
                                         .operation = ACL_OP_ANY,
                                         .permission = ACL_PERMISSION_ANY };
    struct delete_acls_request q = { .filters = { .at = &filter, .n = 1 } };
    struct writer w;
    kafka_begin(s->k, &s->request, (size_t)via - 1, API_DELETE_ACLS, &w);
    delete_acls_request_encode(&w, s->request.version, &q);
    return is_acknowledged(s, &w, SLICE_NULL);
}

/* Deletes the credential of a grant that is being revoked, and otherwise sets it. */
static bool alter_user(struct story *s, int via, const struct grant *g)
{
    static const uint8_t salted_password[32];
    struct alter_user_scram_credentials_deletion deletion = { user_of(g), SCRAM_SHA_256 };
    struct alter_user_scram_credentials_upsertion upsertion = {
        .name = user_of(g),
        .mechanism = SCRAM_SHA_256,
        .iterations = SCRAM_ITERATIONS_MIN,
        .salt = slice_of_text("salt"),
        .salted_password = slice_of(salted_password, sizeof salted_password),
    };
    struct alter_user_scram_credentials_request q = {
        .deletions = { .at = &deletion, .n = g->is_revoking },
        .upsertions = { .at = &upsertion, .n = !g->is_revoking },
    };
    struct writer w;
    kafka_begin(s->k, &s->request, (size_t)via - 1, API_ALTER_USER_SCRAM_CREDENTIALS, &w);
    alter_user_scram_credentials_request_encode(&w, s->request.version, &q);
    return is_acknowledged(s, &w, user_of(g));
}

struct key_change {
    struct command_op op;
    struct metadata_group *group;
    struct metadata_command command;
    bool is_done, is_applied;
};

static void on_key_changed(struct command_op *op, enum status result)
{
    struct key_change *x = CONTAINER_OF(op, struct key_change, op);
    x->is_done = true;
    x->is_applied = result == STATUS_OK && op->applied.status == STATUS_OK;
}

static void start_key_change(void *arg)
{
    struct key_change *x = arg;
    command_start(x->group, &x->op, &x->command);
}

/* Like alter_user. Brokers do not forward AccessKeys, so the leader proposes the command itself. */
static bool alter_key(struct story *s, const struct grant *g)
{
    int leader = flotilla_leader(s->f);
    if (leader == 0) return false;
    struct stored_access_key row = { .key_id = slice_of_text(g->key.id),
                                     .user = user_of(g),
                                     .secret = slice_of_text(g->key.secret) };
    struct key_change x = { .op.cb = on_key_changed,
                            .group = flotilla_controller(s->f, leader)->metadata,
                            .command.kind = METADATA_COMMAND_ALTER_CREDENTIALS };
    struct metadata_command_alter_credentials *body = &x.command.alter_credentials;
    metadata_command_alter_credentials_init(body);
    body->key_deletions = (struct string_array){ .at = &row.key_id, .n = g->is_revoking };
    body->key_creations = (struct stored_access_key_array){ .at = &row, .n = !g->is_revoking };
    assert_true(sim_process_call(flotilla_process(s->f, CONTROLLER(leader)), start_key_change, &x));
    while (!x.is_done) run_checked(s, 10);
    return x.is_applied;
}

static bool apply_grant(struct story *s, int via, const struct grant *g)
{
    switch (g->kind) {
    case GRANT_PASSWORD: return alter_user(s, via, g);
    case GRANT_KEY: return (g->is_revoking || alter_user(s, via, g)) && alter_key(s, g);
    case GRANT_KEY_OF_USER: return alter_user(s, via, g) && (g->is_revoking || alter_key(s, g));
    case GRANT_ACL:
        return g->is_revoking ? delete_acls(s, via, g)
                              : create_acl(s, via, g, ACL_PERMISSION_ALLOW);
    default:
        return create_acl(s, via, g, g->is_revoking ? ACL_PERMISSION_DENY : ACL_PERMISSION_ALLOW);
    }
}

/* No process ends during a request, so the controller that acknowledged it still has the change. */
static struct grant *grant(struct story *s, int via, enum grant_kind kind)
{
    assert_true(s->grants_n < GRANTS_MAX);
    struct grant *g = &s->grants[s->grants_n];
    g->kind = kind;
    (void)snprintf(g->principal, sizeof g->principal, "User:u%u", (unsigned)s->grants_n++);
    access_key_generate((const uint8_t[ACCESS_KEY_SECRET_LENGTH]){ s->grants_n % 32,
                                                                   s->grants_n / 32 },
                        &g->key);
    if (apply_grant(s, via, g)) g->granted = latest_version(s);
    return g;
}

static void revoke_grant(struct story *s, int via, struct grant *g)
{
    g->is_revoking = true;
    if (apply_grant(s, via, g)) g->revoked = latest_version(s);
}

/* ---- faults ---- */

static void restart(struct story *s, int node)
{
    if (flotilla_is_alive(s->f, node)) flotilla_kill(s->f, node, SIM_POWER_LOSS);
    flotilla_start(s->f, node);
    check(s);
}

static void isolate_from_controllers(struct story *s, int node)
{
    for (int n = 1; n <= CONTROLLERS; n++)
        if (CONTROLLER(n) != node)
            sim_cut(flotilla_process(s->f, node), flotilla_process(s->f, CONTROLLER(n)),
                    SIM_BOTH_WAYS);
}

static void stop_controllers(struct story *s)
{
    for (int n = 1; n <= CONTROLLERS; n++)
        if (flotilla_is_alive(s->f, CONTROLLER(n)))
            flotilla_kill(s->f, CONTROLLER(n), SIM_POWER_LOSS);
}

static void corrupt_image(struct story *s, int broker)
{
    flotilla_kill(s->f, BROKER(broker), SIM_POWER_LOSS);
    sim_disk_flip(flotilla_disk(s->f, BROKER(broker)), "data/image", 40, 0);
    restart(s, BROKER(broker));
}

static int pick(struct story *s, int n)
{
    return 1 + (int)sim_random(flotilla_sim(s->f), (uint64_t)n);
}

static struct grant *find_revocable(struct story *s)
{
    for (size_t i = s->grants_n; i-- > 0;)
        if (s->grants[i].granted != 0 && !s->grants[i].is_revoking) return &s->grants[i];
    return grant(s, 1, GRANT_PASSWORD);
}

static uint64_t version_at(struct story *s, int broker)
{
    const struct access *access = cluster_access(flotilla_broker(s->f, broker)->cluster);
    return access != NULL ? access_version(access) : 0;
}

static void await_serving(struct story *s, int broker, uint64_t version)
{
    for (int i = 0;
         !flotilla_node_is_ready(s->f, BROKER(broker)) || version_at(s, broker) < version; i++) {
        WANT(s->f, i < 2000);
        run_checked(s, 10);
    }
}

/* The broker is down during a revocation, and returns when the controllers are gone. */
static void miss_a_revocation(struct story *s, int broker)
{
    int peer = broker % BROKERS + 1;
    sim_heal_all(flotilla_sim(s->f));
    flotilla_settle(s->f, 60000);
    struct grant *g = find_revocable(s);
    WANT(s->f, flotilla_run_until(s->f, all_have_reported, s, 60000));
    flotilla_kill(s->f, BROKER(broker), SIM_POWER_LOSS);
    revoke_grant(s, peer, g);
    stop_controllers(s);
    s->peers_know[broker] = version_at(s, peer);
    restart(s, BROKER(broker));
    await_serving(s, broker, s->peers_know[broker]);
    s->peers_know[broker] = 0; /* a power loss may undo what it has not reported */
    flotilla_start_all(s->f);
}

static void inject_fault(struct story *s)
{
    int broker = pick(s, BROKERS), leader = flotilla_leader(s->f);
    switch (pick(s, 12)) {
    case 1: restart(s, BROKER(broker)); break;
    case 2: restart(s, CONTROLLER(leader != 0 ? leader : 1)); break;
    case 3:
        isolate_from_controllers(s, BROKER(broker));
        restart(s, BROKER(broker));
        break;
    case 4: isolate_from_controllers(s, CONTROLLER(leader != 0 ? leader : 1)); break;
    case 5:
        stop_controllers(s);
        restart(s, BROKER(broker));
        run_checked(s, 200);
        flotilla_start_all(s->f);
        break;
    case 6:
        if (s->reported[broker] != 0) corrupt_image(s, broker);
        break;
    case 7: miss_a_revocation(s, broker); break;
    default: sim_heal_all(flotilla_sim(s->f)); break;
    }
}

/* ---- tests ---- */

static void change_under_faults(void *arg, uint64_t seed)
{
    struct story s;
    begin_secured(&s, seed);
    for (enum grant_kind kind = 0; kind < GRANT_KINDS; kind++)
        revoke_grant(&s, 1, grant(&s, 1, kind));
    for (int step = 0; step < STEPS; step++) {
        struct grant *g = &s.grants[pick(&s, (int)s.grants_n) - 1];
        if (g->granted != 0 && !g->is_revoking)
            revoke_grant(&s, pick(&s, BROKERS), g);
        else
            grant(&s, pick(&s, BROKERS), (enum grant_kind)(pick(&s, GRANT_KINDS) - 1));
        inject_fault(&s);
        run_checked(&s, (uint64_t)pick(&s, 500));
    }
    sim_heal_all(flotilla_sim(s.f));
    flotilla_settle(s.f, 60000);
    WANT(s.f, flotilla_run_until(s.f, all_have_reported, &s, 60000));
    assert_true(s.revocations_checked > 0);
    end(s.f, s.k);
}

TEST(no_broker_allows_what_a_reported_change_forbids)
{
    sim_for_seeds(1, 3, change_under_faults, NULL);
}

TEST(a_broker_that_restarts_without_controllers_serves_only_by_the_rules_of_its_peers)
{
    struct story s;
    begin_secured(&s, 1);
    for (enum grant_kind kind = 0; kind < GRANT_KINDS; kind++) {
        struct grant *g = grant(&s, 1, kind);
        miss_a_revocation(&s, 3);
        assert_true(g->revoked != 0);
        assert_int_equal(sim_process_trace_count(flotilla_process(s.f, BROKER(3)),
                                                 "rejected invalid"),
                         0);
    }
    end(s.f, s.k);
}

TEST(a_running_broker_that_lacks_the_controllers_takes_a_revocation_from_its_peers)
{
    struct story s;
    begin_secured(&s, 1);
    struct grant *g = grant(&s, 1, GRANT_PASSWORD);
    isolate_from_controllers(&s, BROKER(3));
    revoke_grant(&s, 1, g);
    await_serving(&s, 3, g->revoked);
    assert_false(allows(flotilla_broker(s.f, 3), g));
    sim_heal_all(flotilla_sim(s.f));
    grant(&s, 1, GRANT_ACL);
    WANT(s.f, flotilla_run_until(s.f, all_have_reported, &s, 60000));
    assert_int_equal(sim_process_trace_count(flotilla_process(s.f, BROKER(3)), "rejected invalid"),
                     0);
    end(s.f, s.k);
}

TEST(a_stopped_cluster_serves_again_without_controllers_when_the_outdated_broker_starts_first)
{
    struct story s;
    begin_secured(&s, 1);
    struct grant *kept = grant(&s, 1, GRANT_PASSWORD), *ended = grant(&s, 1, GRANT_PASSWORD);
    flotilla_kill(s.f, BROKER(3), SIM_POWER_LOSS);
    revoke_grant(&s, 1, ended);
    stop_controllers(&s);
    for (int broker = 1; broker <= 2; broker++) flotilla_kill(s.f, BROKER(broker), SIM_POWER_LOSS);
    for (int broker = BROKERS; broker >= 1; broker--) {
        restart(&s, BROKER(broker));
        await_serving(&s, broker, 0);
        assert_true(allows(flotilla_broker(s.f, broker), kept));
    }
    await_serving(&s, 3, ended->revoked);
    assert_false(allows(flotilla_broker(s.f, 3), ended));
    end(s.f, s.k);
}

static bool controller_allows(struct story *s, int n, const struct grant *g)
{
    const struct service *service = flotilla_controller(s->f, n)->node.service;
    return authenticator_credential(gate_authenticator(service_gate(service)), user_of(g),
                                    AUTH_PLAIN) != NULL;
}

TEST(a_controller_that_restarts_alone_accepts_no_password_while_the_brokers_have_newer_users)
{
    struct story s;
    begin_secured(&s, 1);
    struct grant *kept = grant(&s, 1, GRANT_PASSWORD), *ended = grant(&s, 1, GRANT_PASSWORD);
    int n = flotilla_leader(s.f) % CONTROLLERS + 1;
    run_checked(&s, 5000);
    flotilla_kill(s.f, CONTROLLER(n), SIM_KILL);
    revoke_grant(&s, 1, ended);
    stop_controllers(&s);
    flotilla_start(s.f, CONTROLLER(n));
    for (int i = 0; i < 500; i++) {
        assert_false(controller_allows(&s, n, ended));
        flotilla_run(s.f, 10);
    }
    flotilla_start_all(s.f);
    flotilla_settle(s.f, 20000);
    run_checked(&s, 1000);
    assert_true(controller_allows(&s, n, kept) && !controller_allows(&s, n, ended));
    end(s.f, s.k);
}

TEST(a_running_controller_accepts_no_password_only_while_its_peers_have_newer_users)
{
    struct story s;
    begin_secured(&s, 1);
    struct grant *kept = grant(&s, 1, GRANT_PASSWORD), *ended = grant(&s, 1, GRANT_PASSWORD);
    int n = flotilla_leader(s.f) % CONTROLLERS + 1;
    run_checked(&s, 5000);
    isolate_from_controllers(&s, CONTROLLER(n));
    run_checked(&s, 10000);
    assert_true(controller_allows(&s, n, ended));
    revoke_grant(&s, 1, ended);
    run_checked(&s, 3000);
    assert_false(controller_allows(&s, n, ended));
    sim_heal_all(flotilla_sim(s.f));
    flotilla_settle(s.f, 20000);
    run_checked(&s, 5000);
    assert_true(controller_allows(&s, n, kept) && !controller_allows(&s, n, ended));
    end(s.f, s.k);
}

TEST(a_change_is_acknowledged_when_all_live_brokers_have_reported_it)
{
    struct story s;
    begin_secured(&s, 1);
    sim_link_delay(flotilla_process(s.f, BROKER(3)),
                   flotilla_process(s.f, CONTROLLER(flotilla_leader(s.f))), SIM_BOTH_WAYS,
                   (struct sim_range){ 100000, 100000 });
    uint64_t started_ms = sim_now_ms(flotilla_sim(s.f));
    assert_true(grant(&s, 1, GRANT_ACL)->granted != 0);
    assert_true(all_have_reported(&s));
    assert_true(sim_now_ms(flotilla_sim(s.f)) - started_ms < 1000);
    end(s.f, s.k);
}

TEST(a_broker_with_a_full_disk_enforces_a_change_but_does_not_report_it)
{
    struct story s;
    begin_secured(&s, 1);
    struct grant *g = grant(&s, 1, GRANT_ACL);
    struct sim_disk *disk = flotilla_disk(s.f, BROKER(3));
    sim_disk_set_others(disk, sim_disk_options(disk)->size_bytes - sim_disk_used(disk));
    revoke_grant(&s, 1, g);
    assert_true(g->revoked != 0);
    assert_false(allows(flotilla_broker(s.f, 3), g));
    assert_true(s.reported[3] < g->revoked);
    WANT(s.f,
         sim_process_trace_count(flotilla_process(s.f, CONTROLLER(flotilla_leader(s.f))),
                                 "has not confirmed a change of users, ACLs or quotas broker=3") ==
             1);
    sim_disk_set_others(disk, 0);
    WANT(s.f, flotilla_run_until(s.f, all_have_reported, &s, 20000));
    end(s.f, s.k);
}

static bool answers_metadata(struct story *s, int broker)
{
    struct writer w;
    kafka_begin(s->k, &s->request, (size_t)broker - 1, API_METADATA, &w);
    kafka_metadata_encode(&w, s->request.version, "orders");
    struct buf *response = send_and_wait(s, &w);
    buf_unref(response);
    return response != NULL;
}

/* This request needs no metadata, so only the missing ACLs keep a broker from answering it. */
static bool answers_describe_node(struct story *s, int broker)
{
    struct writer w;
    struct describe_node_request q = { .part = DESCRIBE_NODE_PART_CONNECTIONS };
    kafka_begin(s->k, &s->request, (size_t)broker - 1, API_DESCRIBE_NODE, &w);
    describe_node_request_encode(&w, s->request.version, &q);
    struct buf *response = send_and_wait(s, &w);
    buf_unref(response);
    return response != NULL;
}

TEST(a_broker_without_a_readable_image_closes_connections_until_it_has_one)
{
    struct story s;
    story_begin(&s, 1, SECURE_REQUIRE, NULL);
    flotilla_run(s.f, 1000);
    stop_controllers(&s);
    corrupt_image(&s, 1);
    flotilla_kill(s.f, BROKER(2), SIM_POWER_LOSS);
    sim_disk_remove(flotilla_disk(s.f, BROKER(2)), "data/image");
    restart(&s, BROKER(2));
    restart(&s, BROKER(3));
    flotilla_run(s.f, 3000); /* a starting broker waits two seconds for silent peers */
    for (int broker = 1; broker <= BROKERS; broker++) {
        assert_int_equal(flotilla_node_is_ready(s.f, BROKER(broker)), broker == 3);
        assert_int_equal(answers_metadata(&s, broker), broker == 3);
        assert_int_equal(answers_describe_node(&s, broker), broker == 3);
    }
    flotilla_start_all(s.f);
    flotilla_settle(s.f, 20000);
    assert_true(answers_metadata(&s, 1) && answers_metadata(&s, 2));
    end(s.f, s.k);
}

static bool knows_users(void *broker)
{
    return !access_lacks_credentials(cluster_access(((struct broker *)broker)->cluster));
}

TEST(credentials_cross_a_network_only_with_tls)
{
    struct story s;
    story_begin(&s, 1, SECURE_ACCEPT, "super_users=User:ANONYMOUS");
    struct grant *acl = grant(&s, 1, GRANT_ACL);
    struct grant user = { .kind = GRANT_PASSWORD, .principal = "User:alice" };
    assert_true(alter_user(&s, 1, &user));
    struct broker *b = flotilla_broker(s.f, 1);
    assert_true(allows(b, acl));
    assert_false(allows(b, &user));
    assert_true(slice_is_null(access_secret(cluster_access(b->cluster))));
    assert_int_equal(sim_process_trace_count(flotilla_process(s.f, BROKER(1)),
                                             "users cannot log in"),
                     1);

    tls[BROKER(1)].secure.mode = SECURE_DIAL;
    WANT(s.f, flotilla_run_until(s.f, knows_users, b, 60000));
    assert_true(allows(b, &user));
    end(s.f, s.k);
}

TEST(a_broker_without_tls_receives_no_access_key)
{
    struct story s;
    story_begin(&s, 1, SECURE_ACCEPT, "super_users=User:ANONYMOUS");
    struct grant key = { .kind = GRANT_KEY, .principal = "User:alice" };
    access_key_generate((const uint8_t[ACCESS_KEY_SECRET_LENGTH]){ 0 }, &key.key);
    assert_true(apply_grant(&s, 1, &key));
    WANT(s.f, flotilla_run_until(s.f, all_have_reported, &s, 20000));
    struct broker *b = flotilla_broker(s.f, 1);
    assert_false(allows(b, &key));

    tls[BROKER(1)].secure.mode = SECURE_DIAL;
    WANT(s.f, flotilla_run_until(s.f, knows_users, b, 60000));
    assert_true(allows(b, &key));
    end(s.f, s.k);
}

static bool controller_1_leads(void *f)
{
    return flotilla_leader(f) == 1;
}

TEST(recovery_from_one_controller_keeps_every_grant_and_revocation)
{
    struct story s;
    char text[2048];
    begin_secured(&s, 1);
    for (enum grant_kind kind = 0; kind < GRANT_KINDS; kind++) {
        grant(&s, 1, kind);
        revoke_grant(&s, 2, grant(&s, 3, kind));
    }
    run_checked(&s, 1000);
    stop_controllers(&s);
    WANT(s.f, flotilla_recover(s.f, CONTROLLER(1), text));
    flotilla_start(s.f, CONTROLLER(1));
    WANT(s.f, flotilla_run_until(s.f, controller_1_leads, s.f, 20000));
    run_checked(&s, 15000);
    assert_true(grant(&s, 1, GRANT_ACL)->granted != 0); /* now brokers have the recovered tables */
    WANT(s.f, flotilla_run_until(s.f, all_have_reported, &s, 20000));
    for (size_t i = 0; i < s.grants_n; i++)
        assert_int_equal(allows(flotilla_broker(s.f, 2), &s.grants[i]), !s.grants[i].is_revoking);
    end(s.f, s.k);
}
