/* Controller 1 relays requests of console users while the other nodes crash and the network is cut.
 *
 * Every request must get exactly one result, within its timeout. A user without permissions must
 * never be served, whichever node leads and however many hops the request takes. */
#include <stdlib.h>

#include "common/base/feature_level.h"
#include "common/base/rng.h"
#include "controller/api/relay.h"
#include "controller/reconcile/sessions.h"
#include "proto/gen/api.h"
#include "proto/message_type.h"
#include "proto/status_code.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"

enum { NODES = 3, STEPS = 30, PER_STEP = 8, TIMEOUT_MS = 2000, SEEDS = 3 };

struct sent {
    struct relay_route route;
    struct controller *origin;
    const char *principal;
    enum relay_target target;
    int32_t broker_id;
    int16_t api_key;
    int32_t timeout_ms; /* 0: TIMEOUT_MS */
    unsigned results;
    enum status delivery;
    enum status verdict; /* of the handler; both APIs begin their response with it */
};

static void on_result(struct relay_route *route, enum status result, struct piece body,
                      const char *text)
{
    struct sent *a = CONTAINER_OF(route, struct sent, route);
    struct reader reader = reader_of(body.slice);
    a->results++;
    a->delivery = result;
    a->verdict = result == STATUS_OK ? status_of_code(read_int16(&reader)) : result;
}

static void start_in_process(void *arg)
{
    static const struct env_ip ip = { { [10] = 0xff, 0xff, 10, 0, 0, 9 } };
    struct sent *a = arg;
    bool is_for_leader = a->target == RELAY_TARGET_CONTROLLER_LEADER;
    const struct message_type *type =
        message_type_find(is_for_leader ? "cluster_status_request" : "topic_stats_request");
    void *request = calloc(1, type->size_bytes);
    struct writer w;
    type->init(request);
    writer_init(&w, NULL);
    type->encode(&w, 0, request);
    struct buf *encoded = writer_finish_buf(&w);
    struct piece body = { encoded, buf_slice(encoded) };
    if (a->api_key == 0) a->api_key = type->api_key;
    if (a->timeout_ms == 0) a->timeout_ms = TIMEOUT_MS;
    a->route.cb = on_result;
    relay_route_start(a->origin, &a->route,
                      &(struct relay_request){ .principal = slice_of_text(a->principal),
                                               .client_address = slice_of_text("10.0.0.9:1"),
                                               .client_ip = slice_of(ip.bytes, sizeof ip.bytes),
                                               .target = a->target,
                                               .broker_id = a->broker_id,
                                               .timeout_ms = a->timeout_ms,
                                               .api_key = a->api_key,
                                               .body = records_of(&body) });
    assert_int_equal(a->results, 0);
    buf_unref(encoded);
    free(request);
}

static void start(struct flotilla *f, struct sent *a)
{
    a->origin = flotilla_controller(f, 1);
    assert_true(sim_process_call(flotilla_process(f, CONTROLLER(1)), start_in_process, a));
}

static struct flotilla *begin_with_acls(uint64_t seed)
{
    struct flotilla_opts opts = {
        .controllers = NODES,
        .brokers = NODES,
        .controller_sets = { "authorization=enforce", "super_users=User:root" },
        .broker_sets = { "authorization=off" }, /* the controllers' stricter mode must win */
    };
    struct flotilla *f = flotilla_new(seed, &opts);
    flotilla_start_all(f);
    /* At a later level the brokers would take the controllers' mode. */
    flotilla_controller(f, NODES)->node.identity.feature_level_max = FEATURE_LEVEL_7;
    flotilla_settle(f, 20000);
    flotilla_run(f, 2000);
    return f;
}

/* Any node but controller 1. */
static int other_node(struct rng *rng)
{
    int n = 2 + (int)rng_below(rng, 2 * NODES - 1);
    return n <= NODES ? CONTROLLER(n) : BROKER(n - NODES);
}

static void disturb(struct flotilla *f, struct rng *rng)
{
    int node = other_node(rng);
    if (!flotilla_is_alive(f, node)) {
        flotilla_start(f, node);
        return;
    }
    switch (rng_below(rng, 4)) {
    case 0: flotilla_kill(f, node, SIM_CRASH_LOSES_CACHE); break;
    case 1: flotilla_stop(f, node); break;
    case 2:
        sim_cut(flotilla_process(f, CONTROLLER(1)), flotilla_process(f, node), SIM_BOTH_WAYS);
        break;
    default: sim_heal_all(flotilla_sim(f)); break;
    }
}

static void run_with_faults(void *arg, uint64_t seed)
{
    struct rng rng = { seed };
    struct flotilla *f = begin_with_acls(seed);
    struct sent *attempts = calloc(PER_STEP, sizeof *attempts);
    unsigned served = 0, denied = 0, undelivered = 0;
    for (int step = 0; step < STEPS; step++) {
        for (int i = 0; i < PER_STEP; i++) {
            attempts[i] = (struct sent){ .principal = i % 2 == 0 ? "User:root" : "User:guest",
                                         .target = (enum relay_target)(1 + rng_below(&rng, 3)),
                                         .broker_id = 1 + (int32_t)rng_below(&rng, NODES) };
            start(f, &attempts[i]);
        }
        if (step > 0) disturb(f, &rng);
        flotilla_run(f, TIMEOUT_MS + 100);
        for (int i = 0; i < PER_STEP; i++) {
            WANT(f, attempts[i].results == 1);
            WANT(f, attempts[i].verdict != (i % 2 == 0 ? STATUS_DENIED : STATUS_OK));
            served += attempts[i].verdict == STATUS_OK;
            denied += attempts[i].verdict == STATUS_DENIED;
            undelivered += attempts[i].delivery != STATUS_OK;
        }
    }
    WANT(f, served > 0 && denied > 0 && undelivered > 0);
    flotilla_free(f);
    free(attempts);
}

TEST(each_request_gets_one_result_and_only_its_users_permissions)
{
    sim_for_seeds(1, SEEDS, run_with_faults, NULL);
}

TEST(a_relayed_request_cannot_act_as_a_node)
{
    static struct sent attempts[] = {
        { .principal = "Node:broker/1", .target = RELAY_TARGET_ANY_BROKER },
        { .principal = "Admin:root", .target = RELAY_TARGET_CONTROLLER_LEADER },
        { .principal = "User:root", .target = RELAY_TARGET_ANY_BROKER, .api_key = API_RELAY },
        { .principal = "User:root",
          .target = RELAY_TARGET_CONTROLLER_LEADER,
          .api_key = API_BROKER_REGISTER },
    };
    struct flotilla *f = begin_with_acls(1);
    for (size_t i = 0; i < sizeof attempts / sizeof *attempts; i++) {
        start(f, &attempts[i]);
        flotilla_run(f, 500);
        WANT(f, attempts[i].results == 1);
        assert_int_equal(attempts[i].delivery, i < 2 ? STATUS_INVALID : STATUS_UNSUPPORTED_VERSION);
    }
    flotilla_free(f);
}

static bool controller_is_ready(void *arg)
{
    return flotilla_node_is_ready(arg, CONTROLLER(1));
}

static bool broker_has_become_ready(void *arg)
{
    return flotilla_node_is_ready(arg, BROKER(1));
}

static bool broker_has_session(void *arg)
{
    return sessions_is_alive(flotilla_controller(arg, 1)->sessions, 1);
}

static void abandon_in_process(void *arg)
{
    relay_route_abandon(arg);
}

/* Returns whether the requests had to wait. */
static bool assert_broker_is_reached(struct flotilla *f)
{
    struct sent any = { .principal = "User:root", .target = RELAY_TARGET_ANY_BROKER };
    struct sent named = { .principal = "User:root", .target = RELAY_TARGET_BROKER, .broker_id = 1 };
    struct sent abandoned = any;
    start(f, &any);
    start(f, &named);
    start(f, &abandoned);
    bool has_waited = abandoned.route.state == RELAY_ROUTE_WAITING;
    assert_true(
        sim_process_call(flotilla_process(f, CONTROLLER(1)), abandon_in_process, &abandoned.route));
    flotilla_run(f, TIMEOUT_MS + 100);
    WANT(f, any.results == 1 && any.delivery == STATUS_OK);
    WANT(f, named.results == 1 && named.delivery == STATUS_OK);
    WANT(f, abandoned.results == 1 && abandoned.delivery != STATUS_OK);
    return has_waited;
}

static void run_from_readiness(void *arg, uint64_t seed)
{
    struct flotilla *f =
        flotilla_new(seed, &(struct flotilla_opts){ .controllers = 1, .brokers = 1 });
    unsigned waits = 0;
    for (int round = 0; round < 3 || (waits == 0 && round < 50); round++) {
        /* As `flotilla dev` starts, first on empty data directories and then on used ones. */
        flotilla_start(f, CONTROLLER(1));
        WANT(f, flotilla_run_until(f, controller_is_ready, f, 20000));
        flotilla_start(f, BROKER(1));
        WANT(f, flotilla_run_until(f, broker_has_become_ready, f, 20000));
        waits += assert_broker_is_reached(f);

        /* A broker that is down causes no wait, and the pause between the dials grows. */
        struct sent unserved = { .principal = "User:root", .target = RELAY_TARGET_ANY_BROKER };
        flotilla_kill(f, BROKER(1), SIM_CRASH_LOSES_CACHE);
        flotilla_run(f, 10000);
        start(f, &unserved);
        flotilla_run(f, 1);
        WANT(f, unserved.results == 1 && unserved.delivery == STATUS_UNREACHABLE);

        flotilla_start(f, BROKER(1));
        WANT(f, flotilla_run_until(f, broker_has_session, f, 20000));
        waits += assert_broker_is_reached(f);
        flotilla_stop(f, BROKER(1));
        flotilla_stop(f, CONTROLLER(1));
    }
    WANT(f, waits > 0);
    flotilla_free(f);
}

TEST(a_broker_that_is_ready_gets_requests_before_the_controller_has_dialed_it)
{
    sim_for_seeds(1, SEEDS, run_from_readiness, NULL);
}

/* Returns false if the controller had already dialed the broker. */
static bool assert_wait_is_limited(uint64_t seed)
{
    struct flotilla *f =
        flotilla_new(seed, &(struct flotilla_opts){ .controllers = 1, .brokers = 1 });
    struct sent patient = { .principal = "User:root",
                            .target = RELAY_TARGET_ANY_BROKER,
                            .timeout_ms = 60000 };
    flotilla_start(f, CONTROLLER(1));
    WANT(f, flotilla_run_until(f, controller_is_ready, f, 20000));
    flotilla_start(f, BROKER(1));
    WANT(f, flotilla_run_until(f, broker_has_session, f, 20000));
    sim_cut(flotilla_process(f, CONTROLLER(1)), flotilla_process(f, BROKER(1)), SIM_BOTH_WAYS);
    start(f, &patient);
    bool waits = patient.route.state == RELAY_ROUTE_WAITING;
    flotilla_run(f, 1900);
    WANT(f, !waits || patient.results == 0);
    flotilla_run(f, waits ? 200 : patient.timeout_ms);
    WANT(f, patient.results == 1 && patient.delivery != STATUS_OK);
    flotilla_free(f);
    return waits;
}

TEST(a_request_fails_after_two_seconds_if_the_link_to_the_broker_stays_down)
{
    uint64_t seed = 1;
    while (!assert_wait_is_limited(seed)) assert_true(++seed <= 50);
}
