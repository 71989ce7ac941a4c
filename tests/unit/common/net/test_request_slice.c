#include "common/net/listener.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/net/net_fixture.h"

enum {
    CLIENTS = 3,
    REQUESTS_PER_CLIENT = 20,
    REQUEST_US = 2000,
    /* An iteration has two slices of 10 ms. A slower machine only fits fewer requests into them. */
    REQUESTS_PER_ITERATION_MAX = 2 * (10000 / REQUEST_US + 1),
};

struct server {
    struct env *env;
    uint64_t iteration_us;
    int requests, in_this_iteration, most_in_one_iteration;
    bool is_closed;
};

static void on_open(void *owner, struct connection *c)
{
}

static void on_frame(void *owner, struct connection *c, struct reply_slot *slot, struct piece frame)
{
    struct server *s = owner;
    if (s->iteration_us != env_now_us(s->env)) s->in_this_iteration = 0;
    s->iteration_us = env_now_us(s->env);
    s->requests++;
    if (++s->in_this_iteration > s->most_in_one_iteration)
        s->most_in_one_iteration = s->in_this_iteration;
    uint64_t end_us = env_clock_us(s->env) + REQUEST_US;
    while (env_clock_us(s->env) < end_us) continue;
    buf_unref(frame.buf);
    reply_slot_skip(slot);
}

static void on_closed(void *owner, struct connection *c, enum status why)
{
}

static void on_listener_closed(void *arg)
{
    ((struct server *)arg)->is_closed = true;
}

TEST(a_burst_of_costly_requests_is_spread_over_event_loop_iterations)
{
    static const struct listener_events events = {
        .on_open = on_open,
        .connection = { .on_frame = on_frame, .on_closed = on_closed },
    };
    struct fixture *f = *state;
    struct server s = { .env = f->env };
    const struct listener_opts opts = { .env = f->env,
                                        .name = "external",
                                        .at = { .host = "127.0.0.1" },
                                        .events = &events,
                                        .owner = &s };
    struct listener *listener;
    struct err err;
    int clients[CLIENTS];
    assert_int_equal(listener_open(&opts, &listener, &err), STATUS_OK);
    for (size_t i = 0; i < CLIENTS; i++) {
        clients[i] = plain_connect(listener_port(listener));
        RUN_UNTIL(f, listener_connections(listener) > i);
    }

    for (int i = 0; i < CLIENTS * REQUESTS_PER_CLIENT; i++)
        plain_send_text(clients[i % CLIENTS], "a request of some length");
    RUN_UNTIL(f, s.requests == CLIENTS * REQUESTS_PER_CLIENT);
    assert_in_range(s.most_in_one_iteration, 1, REQUESTS_PER_ITERATION_MAX);

    listener_close(listener, on_listener_closed, &s);
    RUN_UNTIL(f, s.is_closed);
    for (int i = 0; i < CLIENTS; i++) close(clients[i]);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
