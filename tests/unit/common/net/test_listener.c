#include "common/net/listener.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/net/net_fixture.h"

struct server {
    struct fixture *f;
    struct account account;
    struct listener *listener;
    int opened, closed;
    struct reply_slot *slot;
    bool is_closed;
};

static void on_open(void *owner, struct connection *c)
{
    ((struct server *)owner)->opened++;
    connection_set_user(c, owner);
}

static void on_frame(void *owner, struct connection *c, struct reply_slot *slot, struct piece frame)
{
    assert_ptr_equal(connection_user(c), owner);
    ((struct server *)owner)->slot = slot;
    buf_unref(frame.buf);
}

static void on_closed(void *owner, struct connection *c, enum status why)
{
    ((struct server *)owner)->closed++;
}

static const struct listener_events events = {
    .on_open = on_open,
    .connection = { .on_frame = on_frame, .on_closed = on_closed },
};

static struct listener_opts opts_of(struct server *s)
{
    account_init(&s->account, 1 << 20);
    return (struct listener_opts){
        .env = s->f->env,
        .name = "external",
        .at = { .host = "127.0.0.1" },
        .account = &s->account,
        .events = &events,
        .owner = s,
    };
}

static void server_open(struct server *s, struct fixture *f, size_t max, size_t per_ip_max)
{
    struct err err;
    *s = (struct server){ .f = f };
    struct listener_opts opts = opts_of(s);
    opts.connections_max = max;
    opts.connections_per_ip_max = per_ip_max;
    assert_int_equal(listener_open(&opts, &s->listener, &err), STATUS_OK);
}

static void on_listener_closed(void *arg)
{
    ((struct server *)arg)->is_closed = true;
}

static void server_close(struct server *s)
{
    listener_close(s->listener, on_listener_closed, s);
    assert_false(s->is_closed);
    RUN_UNTIL(s->f, s->is_closed);
    assert_int_equal(s->opened, s->closed);
}

static int connect_from(struct server *s, const char *ip)
{
    struct sockaddr_in from = { .sin_family = AF_INET },
                       to = { .sin_family = AF_INET,
                              .sin_port = htons(listener_port(s->listener)),
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    inet_pton(AF_INET, ip, &from.sin_addr);
    assert_int_equal(bind(fd, (struct sockaddr *)&from, sizeof from), 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&to, sizeof to), 0);
    fixture_run_ms(s->f, 5);
    return fd;
}

TEST(an_address_in_use_is_named_with_the_reason)
{
    struct server s, other = { .f = *state };
    struct err err;
    server_open(&s, *state, 0, 0);
    struct listener_opts opts = opts_of(&other);
    opts.at.port = listener_port(s.listener);
    assert_int_equal(listener_open(&opts, &other.listener, &err), STATUS_EXISTS);
    assert_null(other.listener);
    assert_non_null(strstr(err.text, "listener external: cannot listen on 127.0.0.1:"));
    assert_non_null(strstr(err.text, "the address is in use"));
    snprintf(opts.at.host, sizeof opts.at.host, "203.0.113.7");
    assert_int_equal(listener_open(&opts, &other.listener, &err), STATUS_INVALID);
    assert_non_null(strstr(err.text, "this machine has no such address"));
    server_close(&s);
}

TEST(closing_ends_every_connection_and_calls_back_after_the_last)
{
    struct server s;
    server_open(&s, *state, 0, 0);
    int a = connect_from(&s, "127.0.0.1"), b = connect_from(&s, "127.0.0.1");
    assert_int_equal(listener_connections(s.listener), 2);
    server_close(&s);
    assert_int_equal(s.closed, 2);
    assert_true(plain_is_closed(a));
    assert_true(plain_is_closed(b));
    close(a);
    close(b);
}

TEST(beyond_the_bounds_the_newest_is_turned_away)
{
    struct server s;
    server_open(&s, *state, 3, 2);
    int a = connect_from(&s, "127.0.0.1"), b = connect_from(&s, "127.0.0.1");
    int same = connect_from(&s, "127.0.0.1");
    assert_true(plain_is_closed(same));
    assert_non_null(strstr(fixture_lines(s.f), "limit=2 scope=address"));
    int c = connect_from(&s, "127.0.0.2");
    assert_false(plain_is_closed(c));
    int more = connect_from(&s, "127.0.0.3");
    assert_true(plain_is_closed(more));
    assert_int_equal(listener_turned_away(s.listener), 2);
    close(a); /* makes room */
    fixture_run_ms(s.f, 5);
    int again = connect_from(&s, "127.0.0.1");
    assert_false(plain_is_closed(again));
    assert_int_equal(listener_connections(s.listener), 3);
    server_close(&s);
    int all[] = { b, same, c, more, again };
    for (int i = 0; i < 5; i++) close(all[i]);
}

TEST(draining_refuses_newcomers_and_lets_requests_finish)
{
    struct server s;
    server_open(&s, *state, 0, 0);
    int busy = connect_from(&s, "127.0.0.1"), idle = connect_from(&s, "127.0.0.1");
    uint16_t port = listener_port(s.listener);
    plain_send_text(busy, "request1");
    RUN_UNTIL(s.f, s.slot != NULL);
    listener_drain(s.listener);
    fixture_run_ms(s.f, 5);
    assert_true(plain_is_closed(idle));
    assert_int_equal(listener_connections(s.listener), 1);
    struct sockaddr_in to = { .sin_family = AF_INET,
                              .sin_port = htons(port),
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    int late = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(late, (struct sockaddr *)&to, sizeof to), -1);
    struct message m = message_of_text("done");
    reply_slot_send(s.slot, &m);
    RUN_UNTIL(s.f, listener_connections(s.listener) == 0);
    assert_string_equal(plain_frame(busy), "done");
    server_close(&s);
    close(busy);
    close(idle);
    close(late);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
