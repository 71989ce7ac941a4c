#include "common/net/listener.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/net/net_fixture.h"

enum { CLIENTS = 100, FRAME_BYTES = 1 << 20 };

struct server {
    struct listener *listener;
    int frames;
    bool is_closed;
    int clients[CLIENTS];
    size_t sent[CLIENTS];
};

static void on_open(void *owner, struct connection *c)
{
}

static void on_frame(void *owner, struct connection *c, struct reply_slot *slot, struct piece frame)
{
    ((struct server *)owner)->frames++;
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

/* Each client sends as much of its one frame as its socket takes. */
static void send_more(struct server *s)
{
    static const uint8_t frame[4 + FRAME_BYTES] = { 0, FRAME_BYTES >> 16, 0, 0 };
    for (int i = 0; i < CLIENTS; i++) {
        ssize_t n =
            send(s->clients[i], frame + s->sent[i], sizeof frame - s->sent[i], MSG_DONTWAIT);
        if (n > 0) s->sent[i] += (size_t)n;
    }
}

/* How often reading paused until all frames had arrived. Memory is not limited. */
static uint64_t pauses_in_a_burst(struct fixture *f, struct connection_limits limits)
{
    static const struct listener_events events = {
        .on_open = on_open,
        .connection = { .on_frame = on_frame, .on_closed = on_closed },
    };
    struct server s = { .frames = 0 };
    struct err err;
    struct listener_opts opts = { .env = f->env,
                                  .name = "external",
                                  .at = { .host = "127.0.0.1" },
                                  .limits = limits,
                                  .events = &events,
                                  .owner = &s };
    assert_int_equal(listener_open(&opts, &s.listener, &err), STATUS_OK);
    for (size_t i = 0; i < CLIENTS; i++) {
        s.clients[i] = plain_connect(listener_port(s.listener));
        RUN_UNTIL(f, listener_connections(s.listener) > i);
    }
    for (int i = 0; i < 60000 && s.frames < CLIENTS; i++) {
        send_more(&s);
        fixture_run_ms(f, 1);
    }
    assert_int_equal(s.frames, CLIENTS);
    uint64_t pauses = listener_stats(s.listener)->paused;
    listener_close(s.listener, on_listener_closed, &s);
    RUN_UNTIL(f, s.is_closed);
    for (int i = 0; i < CLIENTS; i++) close(s.clients[i]);
    return pauses;
}

TEST(a_burst_of_large_client_frames_is_read_over_several_turns)
{
    assert_true(pauses_in_a_burst(*state, (struct connection_limits){ .never_waits = false }) > 0);
}

TEST(frames_of_the_clusters_own_nodes_are_not_delayed)
{
    assert_true(pauses_in_a_burst(*state, (struct connection_limits){ .never_waits = true }) == 0);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
