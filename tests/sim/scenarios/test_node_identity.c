/* The three checks between nodes, and the migration to TLS, with simulated certificates. */
#include <stdlib.h>

#include "broker/broker.h"
#include "common/rpc/hello_race.h"
#include "controller/controller.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/sim_secure.h"

enum { OUR_CA = 1, OTHER_CA = 2 };

static const int all_nodes[] = { CONTROLLER(1), CONTROLLER(2), CONTROLLER(3),
                                 BROKER(1),     BROKER(2),     BROKER(3) };
enum { NODES = sizeof all_nodes / sizeof *all_nodes };

static struct sim_secure tls[FLOTILLA_NODES + 1];

static struct sim_certificate certificate_of(int node)
{
    bool is_broker = node > FLOTILLA_CONTROLLERS;
    struct process_id process = { is_broker ? node - FLOTILLA_CONTROLLERS : node,
                                  is_broker ? PROCESS_BROKER : PROCESS_CONTROLLER };
    return (struct sim_certificate){ .identity = secure_peer_of_process(process), .ca = OUR_CA };
}

static void install(int node, struct env *env)
{
    sim_secure_install(&tls[node], env);
}

static struct flotilla *start(uint64_t seed, enum secure_mode mode)
{
    struct flotilla_opts opts = {
        .controllers = 3, .brokers = 3, .broker_sets = { "allow=192.0.2.1" }, .before_open = install
    };
    for (size_t i = 0; i < NODES; i++)
        tls[all_nodes[i]] =
            (struct sim_secure){ .secure.mode = mode, .certificate = certificate_of(all_nodes[i]) };
    struct flotilla *f = flotilla_new(seed, &opts);
    flotilla_start_all(f);
    flotilla_settle(f, 20000);
    flotilla_run(f, 2000);
    return f;
}

static size_t lines(struct flotilla *f, int node, const char *text)
{
    return sim_process_trace_count(flotilla_process(f, node), text);
}

static bool has_metric(struct flotilla *f, int node, const char *check, int value)
{
    struct text text = { 0 };
    char line[96];
    metrics_render_family(flotilla_node(f, node)->metrics, "node_check_failures_total", &text);
    snprintf(line, sizeof line, "{check=\"%s\"} %d\n", check, value);
    bool has = strstr(text.at, line) != NULL;
    text_close(&text);
    return has;
}

/* ---- a process that claims to be broker 2 ---- */

struct claim {
    struct sim_secure tls;
    struct identity identity;
    struct hello hello;
    enum status result;
};

static void on_hello(struct hello *h, enum status result, const struct greeting *theirs,
                     enum greeting_news news)
{
    CONTAINER_OF(h, struct claim, hello)->result = result;
}

static void on_connected(void *owner, struct link *k)
{
    hello_start(&((struct claim *)owner)->hello, k);
}

/* Sends `node` the Hello of broker 2's next start, from `host`, and returns whether it passed the
 * checks. Only the call back to broker 2's address is then missing. */
static bool claim_to_be_broker2(struct flotilla *f, struct sim_process *host, int node,
                                struct sim_secure with)
{
    static const struct link_events events = { .on_connected = on_connected };
    struct sim_process *p =
        sim_process_new_beside(host, "claimant", sim_disk_new(flotilla_sim(f), NULL));
    struct env *env = sim_process_env(p);
    struct claim c = { .tls = with,
                       .identity = flotilla_node(f, BROKER(2))->identity,
                       .result = STATUS_CLOSED };
    struct link_opts opts = { .env = env,
                              .name = "target",
                              .events = &events,
                              .owner = &c,
                              .mode = LINK_ON_DEMAND,
                              .peer = node == BROKER(1) ? LINK_TO_PROCESS : LINK_TO_CONTROLLER,
                              .process = { 1, PROCESS_BROKER } };
    flotilla_name(node, opts.to.host);
    opts.to.port = node == BROKER(1) ? BROKER_PORT : CONTROLLER_PORT;
    c.identity.boot++;
    c.hello =
        (struct hello){ .self = &c.identity, .known = acquaintances_new(env), .cb = on_hello };
    sim_secure_install(&c.tls, env);
    struct link *k = link_new(&opts);
    link_redial_now(k);
    flotilla_run(f, 200);
    link_close(k, NULL, NULL);
    flotilla_run(f, 200);
    acquaintances_free(c.hello.known);
    assert_int_equal(sim_process_exit(p), 0);
    return strcmp(c.hello.err.text, HELLO_UNCONFIRMED) == 0;
}

static struct sim_secure tls_with(struct sim_certificate certificate)
{
    return (struct sim_secure){ .secure.mode = SECURE_REQUIRE, .certificate = certificate };
}

static void assert_rejected(struct flotilla *f, struct sim_process *host, int node,
                            struct sim_secure with, const char *line)
{
    const struct node *target = flotilla_node(f, node);
    struct process_id broker2 = { 2, PROCESS_BROKER };
    assert_false(claim_to_be_broker2(f, host, node, with));
    WANT(f, lines(f, node, line) == 1);
    assert_int_equal(acquaintances_find(target->known, broker2)->boot,
                     flotilla_node(f, BROKER(2))->identity.boot);
}

TEST(hello_that_passes_all_three_checks_awaits_the_call_back)
{
    struct flotilla *f = start(1, SECURE_REQUIRE);
    assert_true(claim_to_be_broker2(f, flotilla_process(f, BROKER(2)), BROKER(1),
                                    tls_with(certificate_of(BROKER(2)))));
    flotilla_free(f);
}

TEST(hello_from_another_address_is_rejected_despite_its_certificate)
{
    struct flotilla *f = start(1, SECURE_REQUIRE);
    int before = (int)flotilla_node(f, BROKER(1))->failed_checks[NODE_CHECK_ADDRESS];
    struct sim_process *outsider =
        sim_process_new(flotilla_sim(f), "outsider", sim_disk_new(flotilla_sim(f), NULL));
    char line[128];
    snprintf(line, sizeof line, "from %s: the address is neither", sim_process_ip(outsider));
    assert_rejected(f, outsider, BROKER(1), tls_with(certificate_of(BROKER(2))), line);
    assert_true(has_metric(f, BROKER(1), "address", before + 1));
    assert_true(has_metric(f, BROKER(1), "certificate", 0));
    flotilla_free(f);
}

TEST(hello_without_a_node_certificate_of_the_cluster_is_rejected)
{
    static const int targets[] = { BROKER(1), CONTROLLER(1) };
    struct flotilla *f = start(1, SECURE_REQUIRE);
    struct sim_process *host = flotilla_process(f, BROKER(2));
    struct sim_certificate foreign = certificate_of(BROKER(2));
    struct sim_certificate admin = { .identity = { .kind = SECURE_PEER_ADMIN, .name = "root" },
                                     .ca = OUR_CA };
    foreign.ca = OTHER_CA;
    for (size_t i = 0; i < 2; i++) {
        assert_rejected(f, host, targets[i], tls_with(foreign), "not issued by a trusted CA");
        assert_rejected(f, host, targets[i], tls_with(admin), "has no node certificate");
        assert_rejected(f, host, targets[i], (struct sim_secure){ 0 }, "speaks plaintext");
        assert_true(has_metric(f, targets[i], "certificate", 3));
    }
    flotilla_free(f);
}

TEST(hello_with_the_certificate_of_another_node_is_rejected)
{
    static const int targets[] = { BROKER(1), CONTROLLER(1) };
    struct flotilla *f = start(1, SECURE_REQUIRE);
    struct sim_process *host = flotilla_process(f, BROKER(2));
    for (size_t i = 0; i < 2; i++) {
        int before = (int)flotilla_node(f, targets[i])->failed_checks[NODE_CHECK_ID];
        assert_rejected(f, host, targets[i], tls_with(certificate_of(BROKER(3))),
                        "its certificate is that of broker 3");
        assert_rejected(f, host, targets[i], tls_with(certificate_of(CONTROLLER(2))),
                        "its certificate is that of controller 2");
        assert_true(has_metric(f, targets[i], "id", before + 2));
    }
    flotilla_free(f);
}

TEST(dialer_sends_nothing_to_another_nodes_certificate_and_proves_no_death)
{
    struct flotilla *f = start(1, SECURE_REQUIRE);
    struct process_id broker2 = { 2, PROCESS_BROKER };
    tls[BROKER(2)].certificate = certificate_of(BROKER(3));
    sim_reset_streams(flotilla_process(f, BROKER(1)), flotilla_process(f, BROKER(2)));
    flotilla_run(f, 5000);
    assert_false(mesh_is_up(flotilla_node(f, BROKER(1))->mesh, broker2));
    WANT(f, lines(f, BROKER(1), "is that of broker 3, not of broker 2") == 1);
    assert_int_equal(lines(f, BROKER(1), "peer is down"), 0);

    tls[BROKER(2)].certificate = certificate_of(BROKER(2));
    flotilla_run(f, 5000);
    assert_true(mesh_is_up(flotilla_node(f, BROKER(1))->mesh, broker2));
    flotilla_free(f);
}

/* ---- whole clusters ---- */

static void reload_broker(void *b)
{
    broker_reload(b);
}

static void reload_controller(void *c)
{
    controller_reload(c);
}

static void set_mode(struct flotilla *f, int node, enum secure_mode mode)
{
    tls[node].secure.mode = mode;
    if (node > FLOTILLA_CONTROLLERS)
        sim_process_call(flotilla_process(f, node), reload_broker,
                         flotilla_broker(f, node - FLOTILLA_CONTROLLERS));
    else
        sim_process_call(flotilla_process(f, node), reload_controller,
                         flotilla_controller(f, node));
}

static void add_plaintext(void *sum, struct listener *l)
{
    if (listener_is_internal(l)) *(size_t *)sum += listener_plaintext_connections(l);
}

static size_t plaintext_links_to(struct flotilla *f, int node)
{
    size_t sum = 0;
    if (flotilla_is_alive(f, node))
        service_each_listener(flotilla_node(f, node)->service, add_plaintext, &sum);
    return sum;
}

static void migrate(void *arg, uint64_t seed)
{
    struct flotilla *f = start(seed, SECURE_OFF);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 50, 20000));
    uint64_t repeats = kafka_writer_repeats(w);
    for (enum secure_mode mode = SECURE_ACCEPT; mode <= SECURE_REQUIRE; mode++) {
        for (size_t i = 0; i < NODES; i++) {
            if (mode == SECURE_REQUIRE) WANT(f, plaintext_links_to(f, all_nodes[i]) == 0);
            set_mode(f, all_nodes[i], mode);
            flotilla_run(f, sim_random(flotilla_sim(f), 500));
        }
        flotilla_run(f, 6000);
    }
    assert_int_equal(kafka_writer_repeats(w), repeats);
    read_and_check(f, k, "orders", w, NULL);
    end(f, k);
}

TEST(migration_to_tls_repeats_no_produce_and_leaves_no_plaintext_link)
{
    sim_for_seeds(1, 2, migrate, NULL);
}

TEST(reload_with_require_closes_the_plaintext_links)
{
    struct flotilla *f = start(1, SECURE_ACCEPT);
    assert_true(plaintext_links_to(f, BROKER(1)) > 0);
    set_mode(f, BROKER(1), SECURE_REQUIRE);
    flotilla_run(f, 100);
    assert_int_equal(plaintext_links_to(f, BROKER(1)), 0);
    flotilla_free(f);
}

/* Restarts and resets land in the middle of handshakes. flotilla_stop asserts that nothing is left. */
static void suffer_faults(void *arg, uint64_t seed)
{
    struct flotilla *f = start(seed, SECURE_REQUIRE);
    struct sim *sim = flotilla_sim(f);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    for (int round = 0; round < 20; round++) {
        int node = all_nodes[sim_random(sim, NODES)], other = all_nodes[sim_random(sim, NODES)];
        if (node != other) sim_reset_streams(flotilla_process(f, node), flotilla_process(f, other));
        flotilla_run(f, sim_random(sim, 4));
        if (sim_random(sim, 2) == 0)
            flotilla_stop(f, node);
        else
            flotilla_kill(f, node, sim_random(sim, 2) == 0 ? SIM_KILL : SIM_POWER_LOSS);
        flotilla_start(f, node);
        flotilla_run(f, sim_random(sim, 2) == 0 ? sim_random(sim, 10) : 1000);
        for (size_t i = 0; i < NODES; i++) assert_int_equal(plaintext_links_to(f, all_nodes[i]), 0);
    }
    flotilla_settle(f, 60000);
    WANT(f, kafka_writer_run(w, 50, 30000));
    read_and_check(f, k, "orders", w, NULL);
    end(f, k);
}

TEST(cluster_with_tls_keeps_its_records_under_faults)
{
    sim_for_seeds(1, 2, suffer_faults, NULL);
}
