/* Users log in with tokens that list groups, while ACLs change and nodes crash. The invariants:
 *
 * A1  One token gets the same decision at every entrance, and it is that of a plain model.
 * A2  No login succeeds with only some of its groups.
 * A3  A user named Group:x gains nothing from that group's rules, also as an owner.
 * A4  Without oauth.groups_claim, the groups of a token change no decision, and count as unknown.
 * A5  No node grants anything through a token's groups once the token and the grace period are over.
 * A7  A copy path uses no topic that is denied to its caller, also if the Deny came later.
 *
 * Logins use the nodes' own verifiers. The requests then enter where the listeners would hand them over.
 * test_group_acls_mirror.c has A6. */
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/forwarding/forward_access.h"
#include "common/base/rng.h"
#include "common/rpc/http_login.h"
#include "common/security/copy_path.h"
#include "controller/api/registry_route.h"
#include "controller/controller.h"
#include "proto/config_resource.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/incremental_alter_configs.h"
#include "proto/gen/metadata.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/sim_operator.h"
#include "tests/sim/cluster/token_story.h"
#include "tests/sim/cluster/two_clusters.h"

enum { NODES = 3, GROUPS = 4, ROUNDS = 8, LOGINS_PER_ROUND = 4, HOUR_S = 3600, TIMEOUT_MS = 2000 };

enum entrance {
    AT_BROKER,         /* Metadata */
    FORWARDED,         /* CreateTopics, through a broker */
    REST,              /* a record, which the gateway relays to the partition's leader */
    REGISTRY,          /* at any controller */
    CONSOLE_TO_LEADER, /* CreateTopics */
    CONSOLE_TO_BROKER, /* Metadata */
    ENTRANCES
};

enum outcome { PENDING, ALLOWED, DENIED, NO_LOGIN, UNAVAILABLE, OUTCOMES };

static const struct env_ip IP = { { [10] = 0xff, 0xff, 10, 0, 0, 9 } };

static struct served_cluster cluster;
static struct sim_operator op;
static struct arena arena;

#define INVARIANT(name, fact)                                                                      \
    do {                                                                                           \
        if (!(fact)) fail_msg("%s: %s", name, #fact);                                              \
    } while (0)

static void story_begin(uint64_t seed, const char *claim_option)
{
    struct flotilla_opts opts = {
        .controllers = NODES,
        .brokers = NODES,
        .controller_sets = { "authorization=enforce", "super_users=User:ANONYMOUS", claim_option },
        .broker_sets = { ACCEPTS_TOKENS, claim_option },
        WITH_KEY_SET,
    };
    arena_init(&arena, SIZE_MAX);
    cluster = served_cluster_start(flotilla_new(seed, &opts));
    op = (struct sim_operator){ .f = cluster.f, .admin = cluster.admin };
    create(cluster.client, "t", 1, NODES);
    flotilla_run(cluster.f, 4000);
}

static void story_end(void)
{
    served_cluster_free(&cluster);
    arena_close(&arena);
}

#define RUN(...)                                                                                   \
    do {                                                                                           \
        if (operator_runs(&op, __VA_ARGS__) != 0) fail_msg("%s", op.error);                        \
    } while (0)

/* An Authorization header. `claims` are further members, each after a comma. */
static const char *bearer(const char *user, int lifetime_s, const char *claims)
{
    int64_t now_s = env_wall_ms(flotilla_node(cluster.f, CONTROLLER(1))->env) / 1000;
    char *token =
        sign("{\"alg\":\"ES256\"}",
             slice_of_text(arena_printf(
                 &arena, "{\"iss\":\"issuer\",\"aud\":\"kafka\",\"sub\":\"%s\",\"exp\":%lld%s}",
                 user, (long long)now_s + lifetime_s, claims)));
    const char *header = arena_printf(&arena, "Bearer %s", token);
    free(token);
    return header;
}

/* ---- one request ---- */

struct visit {
    const char *authorization;
    enum entrance entrance;
    int n;                         /* of the broker or controller that it enters */
    const char *dead_letter_topic; /* FORWARDED sets this for the group "workers" instead */
    enum outcome outcome;
    /* private */
    int16_t api_key;
    struct http_login login;
    struct relayed local;
    struct relay_route route;
    struct registry_route registry;
};

static int node_of_visit(const struct visit *a)
{
    return a->entrance <= REST ? BROKER(a->n) : CONTROLLER(a->n);
}

static void conclude(struct visit *a, enum status result, struct piece body)
{
    struct reader reader = reader_of(body.slice);
    int16_t code = KAFKA_REQUEST_TIMED_OUT;
    if (result == STATUS_OK && a->api_key == API_METADATA) {
        struct metadata_response r;
        metadata_response_decode(&reader, 1, &arena, &r);
        code = r.topics.at->error_code;
    } else if (result == STATUS_OK && a->api_key == API_CREATE_TOPICS) {
        struct create_topics_response r;
        create_topics_response_decode(&reader, 2, &arena, &r);
        code = r.topics.at->error_code;
    } else if (result == STATUS_OK) {
        struct incremental_alter_configs_response r;
        incremental_alter_configs_response_decode(&reader, 1, &arena, &r);
        code = r.responses.at->error_code;
    }
    a->outcome = code == KAFKA_NONE || code == KAFKA_TOPIC_ALREADY_EXISTS ? ALLOWED
                 : code == KAFKA_TOPIC_AUTHORIZATION_FAILED               ? DENIED
                                                                          : UNAVAILABLE;
}

static void on_local(struct relayed *r, enum status result, struct piece body, const char *text)
{
    conclude(CONTAINER_OF(r, struct visit, local), result, body);
}

static void on_routed(struct relay_route *r, enum status result, struct piece body,
                      const char *text)
{
    conclude(CONTAINER_OF(r, struct visit, route), result, body);
}

static enum outcome outcome_of_status(int status)
{
    if (status == 200 || status == 404) return ALLOWED;
    return status == 403 ? DENIED : status == 401 ? NO_LOGIN : UNAVAILABLE;
}

static void on_registry(struct registry_route *r, const struct rest_response *response)
{
    CONTAINER_OF(r, struct visit, registry)->outcome = outcome_of_status(response->status);
}

static struct buf *encode(const struct visit *a, struct relay_request *q)
{
    struct writer w;
    writer_init(&w, NULL);
    if (a->dead_letter_topic != NULL) {
        struct incremental_alter_configs_config config = {
            slice_of_text(copy_path_type(COPY_PATH_DEAD_LETTERS)->setting),
            .value = slice_of_text(a->dead_letter_topic)
        };
        struct incremental_alter_configs_resource group = { CONFIG_RESOURCE_GROUP,
                                                            slice_of_text("workers"),
                                                            { .at = &config, .n = 1 } };
        q->api_key = API_INCREMENTAL_ALTER_CONFIGS;
        incremental_alter_configs_request_encode(&w, q->api_version = 1,
                                                 &(struct incremental_alter_configs_request){
                                                     .resources = { .at = &group, .n = 1 } });
    } else if (a->entrance == AT_BROKER || a->entrance == CONSOLE_TO_BROKER) {
        struct metadata_topic topic = { .name = slice_of_text("t") };
        q->api_key = API_METADATA;
        q->target = RELAY_TARGET_ANY_BROKER;
        metadata_request_encode(&w, q->api_version = 1,
                                &(struct metadata_request){ .topics = { .at = &topic, .n = 1 },
                                                            .allow_auto_topic_creation = true });
    } else {
        struct create_topics_topic topic = { slice_of_text("t"), .num_partitions = 1,
                                             .replication_factor = 1 };
        q->api_key = API_CREATE_TOPICS;
        create_topics_request_encode(&w, q->api_version = 2,
                                     &(struct create_topics_request){
                                         .topics = { .at = &topic, .n = 1 },
                                         .timeout_ms = TIMEOUT_MS });
    }
    return writer_finish_buf(&w);
}

static void send_request(void *arg)
{
    struct visit *a = arg;
    struct controller *c = a->entrance > REST ? flotilla_controller(cluster.f, a->n) : NULL;
    if (a->entrance == REGISTRY) {
        a->registry = (struct registry_route){
            .request = { slice_of_text("GET"), slice_of_text("/subjects/t-value/versions"),
                         slice_of_text("") },
            .principal = a->login.principal,
            .ip = IP,
            .address = "10.0.0.9:1",
            .cb = on_registry,
        };
        registry_route_start(c->registry_router, &a->registry);
        return;
    }
    struct relay_request q = { .client_address = slice_of_text("10.0.0.9:1"),
                               .client_ip = slice_of(IP.bytes, sizeof IP.bytes),
                               .target = RELAY_TARGET_CONTROLLER_LEADER,
                               .timeout_ms = TIMEOUT_MS };
    struct buf *encoded = encode(a, &q);
    struct piece body = { encoded, buf_slice(encoded) };
    q.body = records_of(&body);
    a->api_key = q.api_key;
    relayed_set_user(&q, a->login.service, &a->login.principal);
    a->route.cb = on_routed;
    a->local =
        (struct relayed){ a->login.env, a->login.service, LISTENER_KAFKA, "kafka", .cb = on_local };
    if (c != NULL)
        relay_route_start(c, &a->route, &q);
    else
        relayed_start(&a->local, &q);
    buf_unref(encoded);
}

static void on_login(struct http_login *login, enum sasl_result result)
{
    struct visit *a = CONTAINER_OF(login, struct visit, login);
    if (result == SASL_SUCCESS)
        send_request(a);
    else
        a->outcome = result == SASL_FAILURE ? NO_LOGIN : UNAVAILABLE;
}

static bool always(struct http_login *login)
{
    return true;
}

static void log_in(void *arg)
{
    struct visit *a = arg;
    const struct node *node = flotilla_node(cluster.f, node_of_visit(a));
    a->login = (struct http_login){ node->env, node->service,  &IP,
                                    "test",    .cb = on_login, .may_delay = always };
    http_login_start(&a->login, a->authorization);
}

static bool has_ended(void *arg)
{
    return ((struct visit *)arg)->outcome != PENDING;
}

static enum outcome run_step(struct visit *a, void (*step)(void *arg))
{
    a->outcome = PENDING;
    assert_true(sim_process_call(flotilla_process(cluster.f, node_of_visit(a)), step, a));
    WANT(cluster.f, flotilla_run_until(cluster.f, has_ended, a, 60000));
    return a->outcome;
}

static enum outcome try_entrance(const char *authorization, enum entrance entrance, int n)
{
    struct visit a = { .authorization = authorization, .entrance = entrance, .n = n };
    if (!flotilla_is_alive(cluster.f, node_of_visit(&a))) return UNAVAILABLE;
    if (entrance != REST) return run_step(&a, log_in);
    struct sim_http *h =
        sim_http_start(cluster.f,
                       &(struct sim_http_request){
                           .broker = n,
                           .target = "/topics/t",
                           .headers = arena_printf(&arena, "Authorization: %s\n", authorization),
                           .body = slice_of_text("{\"records\":[{\"value\":\"v\"}]}") });
    enum outcome outcome = outcome_of_status(sim_http_wait(h));
    sim_http_free(h);
    return outcome;
}

static void expect_everywhere(const char *invariant, const char *authorization,
                              enum outcome expected)
{
    for (enum entrance e = 0; e < ENTRANCES; e++)
        for (int n = 1; n <= NODES; n++) {
            enum outcome outcome = try_entrance(authorization, e, n);
            if (outcome != expected)
                fail_msg("%s: entrance %d of node %d has the outcome %d instead of %d", invariant,
                         e, n, outcome, expected);
        }
}

/* ---- A1 and A4: random rules and memberships ---- */

/* Bit g stands for the group "g<g>", and the next two for the user and for every user. */
struct model {
    unsigned allowed, denied;
};
static const char *const PRINCIPALS[] = {
    "Group:g0", "Group:g1", "Group:g2", "Group:g3", "ann", "*"
};

static void toggle_rule(struct model *m, struct rng *rng)
{
    bool is_deny = rng_below(rng, 3) == 0;
    unsigned who = (unsigned)rng_below(rng, is_deny ? GROUPS : GROUPS + 2);
    unsigned *rules = is_deny ? &m->denied : &m->allowed;
    *rules ^= 1U << who;
    RUN("acl %s %s --operation all --topic t%s",
        *rules & 1U << who ? "add --force" : "delete --yes", PRINCIPALS[who],
        is_deny ? " --deny" : "");
}

static const char *token_of(unsigned groups)
{
    const char *names = "\"other\"";
    for (int g = 0; g < GROUPS; g++)
        if (groups & 1U << g) names = arena_printf(&arena, "\"g%d\",%s", g, names);
    return bearer("ann", HOUR_S, arena_printf(&arena, ",\"groups\":[%s]", names));
}

static void run_rounds(void *claim_option, uint64_t seed)
{
    struct rng rng = { seed };
    struct model m = { 0 };
    unsigned seen[ENTRANCES][OUTCOMES] = { { 0 } };
    story_begin(seed, claim_option);
    RUN("acl add --force Group:g0 --operation all --topic t");
    RUN("acl add --force Group:g1 --operation all --topic t --deny");
    m = (struct model){ .allowed = 1U << 0, .denied = 1U << 1 };
    for (int round = 0; round < ROUNDS; round++) {
        int victim = rng_below(&rng, 2) ? CONTROLLER(2 + (int)rng_below(&rng, 2))
                                        : BROKER(1 + (int)rng_below(&rng, NODES));
        if (round > 0) flotilla_kill(cluster.f, victim, SIM_CRASH_LOSES_CACHE);
        for (unsigned i = 0; i < LOGINS_PER_ROUND; i++) {
            unsigned groups = round == 0 ? i : (unsigned)rng_below(&rng, 1U << GROUPS);
            unsigned applies = (claim_option != NULL ? groups : 0) | 3U << GROUPS;
            bool is_presumed = claim_option == NULL && m.denied != 0 && !(m.allowed & 1U << GROUPS);
            enum outcome expected =
                (m.allowed & applies) && !(m.denied & applies) && !is_presumed ? ALLOWED : DENIED;
            const char *token = token_of(groups);
            for (enum entrance e = 0; e < ENTRANCES; e++) {
                enum outcome outcome = try_entrance(token, e, 1 + (int)rng_below(&rng, NODES));
                seen[e][outcome]++;
                INVARIANT(claim_option != NULL ? "A1" : "A4",
                          outcome == expected || (round > 0 && outcome == UNAVAILABLE));
            }
        }
        if (round > 0) flotilla_start(cluster.f, victim);
        flotilla_settle(cluster.f, 60000);
        flotilla_run(cluster.f, 4000);
        toggle_rule(&m, &rng);
        toggle_rule(&m, &rng);
        flotilla_run(cluster.f, 2000);
    }
    for (enum entrance e = 0; e < ENTRANCES; e++)
        assert_true(seen[e][DENIED] > 0 && (claim_option == NULL || seen[e][ALLOWED] > 0));
    story_end();
}

TEST(a_token_gets_the_decision_of_the_model_at_every_entrance)
{
    sim_for_seeds(1, 4, run_rounds, (char[]){ READS_GROUPS });
}

TEST(without_the_option_groups_change_no_decision)
{
    sim_for_seeds(1, 2, run_rounds, NULL);
}

/* ---- A2, A3 and A5 ---- */

TEST(a_token_whose_groups_cannot_all_be_read_does_not_log_in)
{
    story_begin(1, READS_GROUPS);
    RUN("acl add * --operation all --topic t");
    expect_everywhere("A2", bearer("ann", HOUR_S, ""), ALLOWED);
    expect_everywhere("A2", bearer("ann", HOUR_S, ",\"groups\":[\"staff\",[\"interns\"]]"),
                      NO_LOGIN);
    expect_everywhere("A2", bearer("ann", HOUR_S, ",\"_claim_names\":{\"groups\":\"src1\"}"),
                      NO_LOGIN);
    story_end();
}

TEST(a_deny_binds_a_token_that_may_be_in_its_group_at_every_entrance)
{
    story_begin(1, READS_GROUPS);
    RUN("acl add * --operation all --topic t");
    RUN("acl add service --operation all --topic t");
    RUN("acl add Group:/temps --deny --operation all --topic t");
    RUN("acl add CN=eve,O=corp --deny --operation all --topic t");
    expect_everywhere("A1", bearer("ann", HOUR_S, ",\"groups\":[\"/temps/eu\"]"), DENIED);
    expect_everywhere("A1", bearer("ann", HOUR_S, ",\"groups\":\"/staff /temps\""), DENIED);
    expect_everywhere("A1", bearer("ann", HOUR_S, ",\"groups\":\"/staff,/temps\""), DENIED);
    expect_everywhere("A1", bearer("ann", HOUR_S, ""), DENIED);
    expect_everywhere("A1", bearer("ann", HOUR_S, ",\"groups\":[\"interns\"]"), DENIED);
    expect_everywhere("A1", bearer("Eve", HOUR_S, ",\"groups\":[]"), DENIED);
    expect_everywhere("A1", bearer("ann", HOUR_S, ",\"groups\":[\"/staff\",\"role\"]"), ALLOWED);
    expect_everywhere("A1", bearer("ann", HOUR_S, ",\"groups\":\"/staff,/temps2\""), ALLOWED);
    expect_everywhere("A1", bearer("ann", HOUR_S, ",\"groups\":[]"), ALLOWED);
    expect_everywhere("A1", bearer("service", HOUR_S, ""), ALLOWED);
    story_end();
}

TEST(a_node_without_the_option_lets_no_token_past_a_deny_for_a_group)
{
    const char *claims = ",\"groups\":[\"temps\"]";
    story_begin(1, NULL);
    RUN("acl add * --operation all --topic t");
    RUN("acl add service --operation all --topic t");
    expect_everywhere("A4", bearer("ann", HOUR_S, claims), ALLOWED);
    RUN("acl add --force Group:temps --deny --operation all --topic t");
    expect_everywhere("A4", bearer("ann", HOUR_S, claims), DENIED);
    expect_everywhere("A4", bearer("service", HOUR_S, ""), ALLOWED);
    story_end();
}

TEST(a_part_of_a_string_gains_no_allow)
{
    story_begin(1, READS_GROUPS);
    RUN("acl add Group:Sales --operation all --topic t");
    expect_everywhere("A1", bearer("ann", HOUR_S, ",\"groups\":\"Sales, Europe\""), DENIED);
    story_end();
}

static enum outcome set_dead_letter_topic(const char *user, const char *claims, const char *topic)
{
    struct visit a = { bearer(user, HOUR_S, claims), FORWARDED, 1, topic, .outcome = PENDING };
    run_step(&a, log_in);
    flotilla_run(cluster.f, 2000);
    return a.outcome;
}

static const char *owner(void)
{
    const struct cluster_group *g =
        cluster_group(flotilla_broker(cluster.f, 1)->cluster, slice_of_text("workers"));
    for (size_t i = 0; i < g->configs_n; i++)
        if (strcmp(g->configs[i].name, copy_path_type(COPY_PATH_DEAD_LETTERS)->owner_entry) == 0)
            return g->configs[i].value;
    return "";
}

TEST(a_user_with_the_name_of_a_group_gains_nothing)
{
    story_begin(1, READS_GROUPS);
    RUN("acl add Group:staff --operation all --topic t --topic dlq.a");
    RUN("acl add * --operation all --group workers");
    RUN("acl add User:Group:staff --operation write --topic dlq.b");
    expect_everywhere("A3", bearer("Group:staff", HOUR_S, ""), DENIED);
    INVARIANT("A3", set_dead_letter_topic("Group:staff", "", "dlq.a") == DENIED);
    assert_int_equal(set_dead_letter_topic("Group:staff", ",\"groups\":[\"x\"]", "dlq.b"), ALLOWED);
    INVARIANT("A3", strcmp(owner(), "10.0.0.9 User:Group:staff\tGroup:x") == 0);
    assert_int_equal(set_dead_letter_topic("ann", ",\"groups\":[\"all\",\"staff\"]", "dlq.a"),
                     ALLOWED);
    assert_string_equal(owner(), "10.0.0.9 Group:staff\tUser:ann\tGroup:all\tGroup:staff");
    story_end();
}

static bool owner_may_read(const char *topic)
{
    flotilla_run(cluster.f, 2000);
    return forward_access_owner_may(flotilla_broker(cluster.f, 1)->forwarder,
                                    slice_of_text(owner()), ACL_OP_READ, ACL_RESOURCE_TOPIC,
                                    slice_of_text(topic));
}

TEST(an_owner_may_read_no_topic_that_its_caller_is_denied)
{
    static const char *const denied[] = { "Group:interns", "ann" };
    story_begin(1, READS_GROUPS);
    RUN("acl add * --operation all --group workers");
    RUN("acl add Group:staff --operation all --topic t --topic dlq. --prefixed");
    for (int i = 0; i < 2; i++) {
        const char *groups = ",\"groups\":[\"interns\",\"staff\"]";
        const char *topic = arena_printf(&arena, "dlq.%d", i);
        const char *cards = arena_printf(&arena, "cards.%d", i);
        flotilla_run(cluster.f, 2000);
        assert_int_equal(set_dead_letter_topic("ann", groups, topic), ALLOWED);
        RUN("acl add %s --deny --operation read --topic %s", denied[i], cards);
        RUN("acl add Group:staff --operation read --topic %s", cards);
        INVARIANT("A7", !owner_may_read(cards));
        assert_true(owner_may_read("t"));
        RUN("acl delete --yes %s --deny --operation read --topic %s", denied[i], cards);
        assert_true(owner_may_read(cards));
        RUN("acl add %s --operation read --topic own", denied[i]);
        assert_false(owner_may_read("own"));
        RUN("acl delete --yes %s --operation read --topic own", denied[i]);
    }
    story_end();
}

static void on_stored(struct command_op *stored, enum status result)
{
    assert_int_equal(result, STATUS_OK);
}

/* Makes the text the owner of the staging topic "later". */
static void store_owner(void *owner_text)
{
    static struct command_op stored;
    struct config_entry entry = { slice_of_text(copy_path_type(COPY_PATH_DELIVERY)->owner_entry),
                                  slice_of_text(owner_text) };
    struct metadata_command c = { .kind = METADATA_COMMAND_SET_TOPIC_CONFIGS };
    c.set_topic_configs.topic_id =
        cluster_topic_by_name(flotilla_broker(cluster.f, 1)->cluster, slice_of_text("later"))
            ->topic_id;
    c.set_topic_configs.configs = (struct config_entry_array){ .at = &entry, .n = 1 };
    stored = (struct command_op){ .cb = on_stored };
    command_start(flotilla_controller(cluster.f, flotilla_leader(cluster.f))->metadata, &stored,
                  &c);
}

static bool is_reported_with_owner(const char *owner_text)
{
    sim_process_call(flotilla_process(cluster.f, CONTROLLER(flotilla_leader(cluster.f))),
                     store_owner, (void *)owner_text);
    flotilla_run(cluster.f, 2000);
    return operator_sees(&op, PROBLEM_DENY_STOPS_STAGING);
}

TEST(a_deny_that_stops_an_empty_staging_topic_fails_the_check)
{
    story_begin(1, READS_GROUPS);
    RUN("topic create later --partitions 1 --config flotilla.deliver.to=t --wait");
    RUN("acl add Group:/pay --operation all --topic t --topic later");
    RUN("acl add Group:/ext --deny --operation read --topic later");
    assert_true(is_reported_with_owner("10.0.0.9 Group:/pay")); /* as 0.7.0 stored it */
    assert_int_equal(operator_runs(&op, "cluster status --check"), 1);
    assert_false(is_reported_with_owner("10.0.0.9 Group:/pay\tUser:pat\tGroup:/pay"));
    assert_true(is_reported_with_owner("10.0.0.9 Group:/pay\tUser:jo\tGroup:/ext/a\tGroup:/pay"));
    RUN("acl delete --yes Group:/ext --all --deny");
    assert_false(operator_sees(&op, PROBLEM_DENY_STOPS_STAGING));
    story_end();
}

/* Why the leader of "later" would reject a producer that may write to it; NULL if it would not. */
static const char *staging_refusal(void)
{
    int n = flotilla_partition_leader(cluster.f, "later", 0);
    struct request r = { .service = flotilla_node(cluster.f, BROKER(n))->service, .ip = IP };
    assert_true(principal_parse(&r.principal, slice_of_text("User:service")));
    return forward_access_refuse_staging(flotilla_broker(cluster.f, n)->forwarder, &r,
                                         slice_of_text("later"), (struct uuid){ 0 });
}

TEST(the_path_of_a_group_outlasts_a_leaver_and_that_of_a_user_names_the_lockout)
{
    story_begin(1, "deny_principals=User:lea,User:kim@partner.com");
    RUN("topic create later --partitions 1 --config flotilla.deliver.to=t --wait");
    RUN("acl add --force Group:/pay --operation all --topic t --topic later");
    RUN("acl add * --operation all --topic t --topic later");
    RUN("acl add pat --deny --operation all --topic *");
    static const char *const owners[] = { "10.0.0.9 Group:/pay\tUser:lea\tGroup:/pay",
                                          "10.0.0.9 Group:/pay\tUser:pat\tGroup:/pay",
                                          "10.0.0.9 User:kim" };
    for (size_t i = 0; i < sizeof owners / sizeof *owners; i++) {
        assert_false(is_reported_with_owner(owners[i]));
        assert_null(staging_refusal());
    }
    assert_true(is_reported_with_owner("10.0.0.9 User:lea"));
    assert_non_null(strstr(staging_refusal(), "deny_principals"));
    json_t *paths = operator_reads(&op, "acl paths -o json");
    assert_string_equal(json_string_value(json_object_get(json_array_get(paths, 0), "problem")),
                        "the owner User:lea is in deny_principals");
    json_decref(paths);
    story_end();
}

TEST(a_deny_that_would_not_bind_as_meant_needs_force_and_is_then_no_problem)
{
    static const char *const doubted[] = { "O=partner", "OU=ext,O=corp", "CN=billing,OU=staging" };
    story_begin(1, READS_GROUPS);
    RUN("acl add billing --operation all --topic t");
    for (size_t i = 0; i < sizeof doubted / sizeof *doubted; i++) {
        assert_int_not_equal(operator_runs(&op, "acl add %s --deny --operation read --topic t",
                                           doubted[i]),
                             0);
        assert_non_null(strstr(op.error, "would not bind as meant"));
        RUN("acl add %s --deny --operation read --topic t --force", doubted[i]);
    }
    RUN("acl add ann,bob --deny --operation read --topic t --force");
    RUN("acl add Group:*Contractors --deny --operation read --topic t");
    RUN("acl add billing@staging.example --deny --operation read --topic t");
    assert_false(operator_sees(&op, PROBLEM_DENY_NEVER_MATCHES));
    story_end();
}

/* The listeners end a session with its token. This is the defence against one that forgets to. */
TEST(a_principal_that_outlives_its_token_is_denied_at_every_node)
{
    static const enum entrance entrances[] = { AT_BROKER, FORWARDED, REGISTRY, CONSOLE_TO_LEADER,
                                               CONSOLE_TO_BROKER };
    enum { COUNT = sizeof entrances / sizeof *entrances };
    static struct visit visits[COUNT];
    story_begin(1, READS_GROUPS);
    RUN("acl add * --operation all --topic t");
    for (size_t i = 0; i < COUNT; i++) {
        visits[i] = (struct visit){ bearer("ann", 20, ",\"groups\":\"staff\""), entrances[i],
                                    .n = 1 + (int)i % NODES };
        assert_int_equal(run_step(&visits[i], log_in), ALLOWED);
    }
    for (int passed_s = 0; passed_s < 90; passed_s += 10) {
        flotilla_run(cluster.f, 10000);
        for (size_t i = 0; i < COUNT; i++) run_step(&visits[i], send_request);
    }
    for (size_t i = 0; i < COUNT; i++) {
        const struct http_login *login = &visits[i].login;
        struct authorizer_action read = { ACL_OP_READ, ACL_RESOURCE_TOPIC,
                                          .resource_name = slice_of_text("t") };
        struct authorizer_decision at_login =
            authorizer_decide(service_authorizer(login->service),
                              &(struct authorizer_client){ &login->principal, .ip = &IP }, &read);
        INVARIANT("A5", visits[i].outcome == DENIED && at_login.verdict == AUTHORIZER_DENIED);
    }
    story_end();
}
