#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <sys/resource.h>
#include <sys/socket.h>

#include "common/env/env_uv_loop.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

/* One side of a conversation: reads into `in` until `want`, then stops the loop. */
struct side {
    struct fixture *f;
    struct env_stream *stream;
    uint8_t *in;
    size_t got, want, capacity;
    int ends;
    enum status why;
    bool stops_at_end;
};

static struct env_room side_room(void *owner)
{
    struct side *s = owner;
    return (struct env_room){ s->in + s->got, s->capacity - s->got };
}

static void side_read(void *owner, size_t n)
{
    struct side *s = owner;
    s->got += n;
    assert_int_equal(s->ends, 0);
    if (s->got == s->want) fixture_stop(s->f);
}

static void side_end(void *owner, enum status why)
{
    struct side *s = owner;
    s->ends++;
    s->why = why;
    if (s->stops_at_end) fixture_stop(s->f);
}

static const struct env_stream_events side_events = { side_room, side_read, side_end };

static void side_init(struct fixture *f, struct side *s, size_t capacity)
{
    *s = (struct side){ .f = f, .capacity = capacity, .want = capacity };
    s->in = malloc(capacity + 1);
    s->capacity++; /* there is always room for a byte too many */
}

static void side_close(struct side *s)
{
    env_stream_close(s->stream);
    free(s->in);
}

struct pair {
    struct fixture *f;
    struct env_listener *listener;
    struct env_dial dial;
    struct side a, b; /* a dialed b */
    enum status dialed;
    bool is_dialed;
};

static void pair_check(struct pair *p)
{
    if (p->is_dialed && (p->dialed != STATUS_OK || p->b.stream != NULL)) fixture_stop(p->f);
}

static void on_accept(void *owner, struct env_stream *stream)
{
    struct pair *p = owner;
    p->b.stream = stream;
    env_stream_own(stream, &side_events, &p->b);
    pair_check(p);
}

static void on_dialed(struct env_dial *d, enum status result, struct env_stream *stream)
{
    struct pair *p = CONTAINER_OF(d, struct pair, dial);
    assert_false(p->is_dialed);
    p->is_dialed = true;
    p->dialed = result;
    p->a.stream = stream;
    if (stream != NULL) env_stream_own(stream, &side_events, &p->a);
    pair_check(p);
}

static struct env_address address(const char *host, uint16_t port)
{
    struct env_address a = { .port = port };
    snprintf(a.host, sizeof a.host, "%s", host);
    return a;
}

static void pair_dial(struct pair *p, const char *host, uint16_t port, uint64_t timeout_ms)
{
    p->is_dialed = false;
    p->dial =
        (struct env_dial){ .to = address(host, port), .timeout_ms = timeout_ms, .cb = on_dialed };
    env_dial_start(p->f->env, &p->dial);
    assert_false(p->is_dialed);
}

/* Listens at one host, dials another name of it. */
static void pair_open(struct fixture *f, struct pair *p, const char *at, const char *to,
                      size_t capacity)
{
    memset(p, 0, sizeof *p);
    p->f = f;
    side_init(f, &p->a, capacity);
    side_init(f, &p->b, capacity);
    struct env_address where = address(at, 0);
    struct env_listen_op op = { .on_accept = on_accept, .owner = p };
    assert_int_equal(env_listen(f->env, &where, op, &p->listener), STATUS_OK);
    assert_true(env_listener_port(p->listener) > 0);
    pair_dial(p, to, env_listener_port(p->listener), 3000);
    fixture_run(f);
    assert_int_equal(p->dialed, STATUS_OK);
}

static void pair_close(struct pair *p)
{
    side_close(&p->a);
    side_close(&p->b);
    env_listener_close(p->listener);
}

struct sent {
    struct env_write write;
    int calls;
    enum status result;
};

static void on_sent(struct env_write *w, enum status result)
{
    struct sent *s = CONTAINER_OF(w, struct sent, write);
    s->calls++;
    s->result = result;
}

static void send_text(struct env_stream *to, struct sent *s, const char *text)
{
    struct slice piece = slice_of_text(text);
    *s = (struct sent){ 0 };
    env_stream_write(to, &s->write, &piece, 1, on_sent);
    assert_int_equal(s->calls, 0); /* never from inside */
}

/* ---- conversations ---- */

TEST(both_sides_hear_each_other_and_know_their_peer)
{
    struct pair p;
    struct sent x, y;
    char text[ENV_PEER_TEXT_SIZE], want[ENV_PEER_TEXT_SIZE];
    struct env_ip ip;
    pair_open(*state, &p, "127.0.0.1", "localhost", 5);
    env_stream_read_start(p.a.stream);
    env_stream_read_start(p.b.stream);
    send_text(p.a.stream, &x, "hello");
    fixture_run(p.f);
    assert_memory_equal(p.b.in, "hello", 5);
    send_text(p.b.stream, &y, "world");
    fixture_run(p.f);
    assert_memory_equal(p.a.in, "world", 5);
    assert_int_equal(x.result, STATUS_OK);
    assert_int_equal(x.calls + y.calls, 2);
    env_stream_peer(p.a.stream, text, &ip);
    snprintf(want, sizeof want, "127.0.0.1:%u", env_listener_port(p.listener));
    assert_string_equal(text, want);
    assert_memory_equal(ip.bytes, "\0\0\0\0\0\0\0\0\0\0\xff\xff\x7f\0\0\1", 16);
    pair_close(&p);
}

TEST(ipv6_works_where_the_machine_has_it)
{
    struct fixture *f = *state;
    struct pair p = { .f = f };
    struct env_address at = address("::1", 0);
    struct env_listen_op op = { .on_accept = on_accept, .owner = &p };
    char text[ENV_PEER_TEXT_SIZE];
    struct env_ip ip;
    if (!test_machine_has_ipv6()) SKIP("the machine has no IPv6");
    assert_int_equal(env_listen(f->env, &at, op, &p.listener), STATUS_OK);
    env_listener_close(p.listener);
    pair_open(f, &p, "::1", "::1", 1);
    env_stream_peer(p.b.stream, text, &ip);
    assert_memory_equal(text, "[::1]:", 6);
    assert_memory_equal(ip.bytes, "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\1", 16);
    pair_close(&p);
}

enum { BIG = 12 << 20, PIECES = 300 };

TEST(a_large_message_of_many_pieces_arrives_whole_though_its_reader_pauses)
{
    struct pair p;
    struct sent x = { 0 }, y;
    static uint8_t bytes[BIG];
    struct slice pieces[PIECES];
    for (size_t i = 0; i < BIG; i++) bytes[i] = (uint8_t)(i ^ i >> 8 ^ i >> 16);
    for (size_t i = 0; i < PIECES; i++)
        pieces[i] = slice_of(bytes + BIG / PIECES * i, BIG / PIECES);
    pieces[PIECES - 1].n += BIG % PIECES;
    pair_open(*state, &p, "127.0.0.1", "127.0.0.1", BIG + 4);
    env_stream_write(p.a.stream, &x.write, pieces, PIECES, on_sent);
    send_text(p.a.stream, &y, "tail");
    fixture_run_ms(p.f, 20);
    assert_int_equal(x.calls, 0); /* nobody reads: the kernel does not take twelve megabytes */
    env_stream_read_start(p.b.stream);
    fixture_run_ms(p.f, 1);
    env_stream_read_stop(p.b.stream);
    size_t got = p.b.got;
    fixture_run_ms(p.f, 10);
    assert_int_equal(p.b.got, got);
    env_stream_read_start(p.b.stream);
    if (p.b.got < p.b.want) fixture_run(p.f);
    assert_memory_equal(p.b.in, bytes, BIG);
    assert_memory_equal(p.b.in + BIG, "tail", 4);
    fixture_run_ms(p.f, 5);
    assert_int_equal(x.calls, 1);
    assert_int_equal(y.calls, 1);
    pair_close(&p);
}

TEST(closing_calls_running_writes_back_with_a_failure)
{
    struct pair p;
    struct sent x = { 0 };
    static uint8_t bytes[BIG];
    struct slice piece = slice_of(bytes, BIG);
    pair_open(*state, &p, "127.0.0.1", "127.0.0.1", 1);
    env_stream_write(p.a.stream, &x.write, &piece, 1, on_sent);
    env_stream_close(p.a.stream);
    p.a.stream = NULL;
    assert_int_equal(x.calls, 0);
    fixture_run_ms(p.f, 5);
    assert_int_equal(x.calls, 1);
    assert_int_equal(x.result, STATUS_CLOSED);
    pair_close(&p);
}

TEST(the_end_of_the_other_side_is_told_once)
{
    struct pair p;
    pair_open(*state, &p, "127.0.0.1", "127.0.0.1", 8);
    p.b.stops_at_end = true;
    env_stream_read_start(p.b.stream);
    env_stream_close(p.a.stream);
    p.a.stream = NULL;
    fixture_run(p.f);
    assert_int_equal(p.b.why, STATUS_CLOSED);
    env_stream_read_start(p.b.stream); /* changes nothing */
    fixture_run_ms(p.f, 5);
    assert_int_equal(p.b.ends, 1);
    pair_close(&p);
}

TEST(a_write_to_a_peer_that_is_gone_fails_and_kills_nobody)
{
    struct pair p;
    struct sent x, y;
    pair_open(*state, &p, "127.0.0.1", "127.0.0.1", 8);
    env_stream_close(p.b.stream);
    p.b.stream = NULL;
    fixture_run_ms(p.f, 5);
    send_text(p.a.stream, &x, "answered by RST");
    fixture_run_ms(p.f, 5);
    send_text(p.a.stream, &y, "EPIPE");
    fixture_run_ms(p.f, 5);
    assert_int_equal(y.calls, 1);
    assert_int_equal(y.result, STATUS_CLOSED);
    pair_close(&p);
}

/* Last words survive a close although the other side had sent what we did not read. */
TEST(what_was_written_before_a_close_arrives)
{
    struct pair p;
    struct sent x, y;
    pair_open(*state, &p, "127.0.0.1", "127.0.0.1", 3);
    send_text(p.a.stream, &x, "never read by the other side");
    fixture_run_ms(p.f, 5);
    send_text(p.b.stream, &y, "bye");
    fixture_run_ms(p.f, 1);
    env_stream_close(p.b.stream);
    p.b.stream = NULL;
    fixture_run_ms(p.f, 5);
    p.a.stops_at_end = true;
    p.a.want = 0;
    env_stream_read_start(p.a.stream);
    fixture_run(p.f);
    assert_int_equal(p.a.got, 3);
    assert_int_equal(p.a.why, STATUS_CLOSED);
    pair_close(&p);
}

/* ---- dialing ---- */

static uint16_t port_nobody_has(struct fixture *f)
{
    struct env_listener *l;
    struct env_address at = address("127.0.0.1", 0);
    assert_int_equal(env_listen(f->env, &at, (struct env_listen_op){ 0 }, &l), STATUS_OK);
    uint16_t port = env_listener_port(l);
    env_listener_close(l);
    return port;
}

TEST(a_port_without_listener_refuses_by_address_and_by_name)
{
    struct fixture *f = *state;
    struct pair p = { .f = f };
    uint16_t port = port_nobody_has(f);
    pair_dial(&p, "127.0.0.1", port, 3000);
    fixture_run(f);
    assert_int_equal(p.dialed, STATUS_REFUSED);
    pair_dial(&p, "localhost", port, 3000);
    fixture_run(f);
    assert_int_equal(p.dialed, STATUS_REFUSED);
}

/* As of a process that dies: the kernel made the connection, and reset it before the loop looked. A link
 * goes on asking then, until a refusal proves the death; after UNREACHABLE it would not. */
TEST(a_dial_whose_listener_goes_meanwhile_is_closed)
{
    struct pair p = { .f = *state };
    struct env_listener *l;
    struct env_address at = address("127.0.0.1", 0);
    assert_int_equal(env_listen(p.f->env, &at, (struct env_listen_op){ 0 }, &l), STATUS_OK);
    pair_dial(&p, "127.0.0.1", env_listener_port(l), 3000);
    usleep(20000);
    env_listener_close(l);
    usleep(20000);
    fixture_run(p.f);
    assert_int_equal(p.dialed, STATUS_CLOSED);
}

TEST(a_name_that_does_not_exist_is_no_refusal)
{
    struct pair p = { .f = *state };
    pair_dial(&p, "no-such-host.invalid", 1, 4000);
    fixture_run(p.f);
    assert_true(p.dialed == STATUS_NOT_FOUND || p.dialed == STATUS_UNREACHABLE ||
                p.dialed == STATUS_TIMED_OUT); /* as this machine's resolver answers */
}

/* A listener whose queue is full does not answer. */
static int open_deaf_port(uint16_t *port, int callers[8])
{
    struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    socklen_t size = sizeof at;
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&at, sizeof at), 0);
    assert_int_equal(listen(fd, 0), 0);
    assert_int_equal(getsockname(fd, (struct sockaddr *)&at, &size), 0);
    *port = ntohs(at.sin_port);
    for (int i = 0; i < 8; i++) {
        callers[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
        (void)!connect(callers[i], (struct sockaddr *)&at, sizeof at);
    }
    return fd;
}

TEST(a_dial_ends_at_its_timeout_or_when_it_is_canceled)
{
    struct fixture *f = *state;
    struct pair p = { .f = f };
    uint16_t port;
    int callers[8], fd = open_deaf_port(&port, callers);
    uint64_t begin_us = env_clock_us(f->env);
    pair_dial(&p, "127.0.0.1", port, 60);
    fixture_run(f);
    assert_int_equal(p.dialed, STATUS_TIMED_OUT);
    assert_true(env_clock_us(f->env) - begin_us >= 59000);

    pair_dial(&p, "127.0.0.1", port, 60000);
    fixture_run_ms(f, 5);
    assert_false(p.is_dialed);
    env_dial_cancel(f->env, &p.dial);
    assert_false(p.is_dialed);
    fixture_run(f);
    assert_int_equal(p.dialed, STATUS_CANCELED);

    pair_dial(&p, "localhost", port, 60000); /* canceled while the name is looked up */
    env_dial_cancel(f->env, &p.dial);
    env_dial_cancel(f->env, &p.dial);
    fixture_run(f);
    assert_int_equal(p.dialed, STATUS_CANCELED);
    for (int i = 0; i < 8; i++) close(callers[i]);
    close(fd);
}

/* ---- listening ---- */

TEST(an_address_in_use_and_an_address_of_another_machine_are_told_apart)
{
    struct fixture *f = *state;
    struct env_listener *l, *other;
    struct env_listen_op op = { 0 };
    struct env_address at = address("127.0.0.1", 0), far = address("203.0.113.7", 0);
    assert_int_equal(env_listen(f->env, &at, op, &l), STATUS_OK);
    at.port = env_listener_port(l);
    assert_int_equal(env_listen(f->env, &at, op, &other), STATUS_EXISTS);
    assert_null(other);
    assert_int_equal(env_listen(f->env, &far, op, &other), STATUS_INVALID);
    env_listener_close(l);
    assert_int_equal(env_listen(f->env, &at, op, &l), STATUS_OK); /* free at once */
    env_listener_close(l);
}

TEST(at_the_descriptor_limit_callers_wait_and_one_line_says_so)
{
    struct pair p = { .f = *state };
    struct fixture *f = p.f;
    struct rlimit before, now;
    struct env_address at = address("127.0.0.1", 0);
    struct env_listen_op op = { .on_accept = on_accept, .owner = &p };
    assert_int_equal(env_listen(f->env, &at, op, &p.listener), STATUS_OK);
    struct sockaddr_in to = { .sin_family = AF_INET,
                              .sin_port = htons(env_listener_port(p.listener)),
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    int caller = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(caller, (struct sockaddr *)&to, sizeof to), 0);
    fixture_lines(f);
    getrlimit(RLIMIT_NOFILE, &before);
    now = (struct rlimit){ .rlim_cur = 0, .rlim_max = before.rlim_max };
    setrlimit(RLIMIT_NOFILE, &now);
    fixture_run_ms(f, 250);
    setrlimit(RLIMIT_NOFILE, &before);
    assert_null(p.b.stream);
    const char *line = strstr(fixture_lines(f), "[WARN] cannot accept connections");
    assert_non_null(line);
    assert_null(strstr(line + 8, "cannot accept"));
    fixture_run_ms(f, 150);
    assert_non_null(p.b.stream);
    env_stream_close(p.b.stream);
    env_listener_close(p.listener);
    close(caller);
}

TEST(callers_do_not_get_the_descriptors_that_files_need)
{
    struct pair p = { .f = *state };
    struct fixture *f = p.f;
    struct rlimit before, now;
    struct env_address at = address("127.0.0.1", 0);
    struct env_listen_op op = { .on_accept = on_accept, .owner = &p };
    assert_int_equal(env_listen(f->env, &at, op, &p.listener), STATUS_OK);
    struct sockaddr_in to = { .sin_family = AF_INET,
                              .sin_port = htons(env_listener_port(p.listener)),
                              .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
    int caller = socket(AF_INET, SOCK_STREAM, 0);
    assert_int_equal(connect(caller, (struct sockaddr *)&to, sizeof to), 0);
    getrlimit(RLIMIT_NOFILE, &before);
    now = (struct rlimit){ .rlim_cur = (rlim_t)caller + 4, .rlim_max = before.rlim_max };
    setrlimit(RLIMIT_NOFILE, &now);
    fixture_run_ms(f, 150);
    assert_null(p.b.stream); /* though some are free */
    assert_int_equal(env_path_sync_folder(f->env, "."), STATUS_OK);
    setrlimit(RLIMIT_NOFILE, &before);
    fixture_run_ms(f, 150);
    assert_non_null(p.b.stream);
    env_stream_close(p.b.stream);
    env_listener_close(p.listener);
    close(caller);
}

/* ---- names ---- */

struct lookup {
    struct env_resolve resolve;
    struct fixture *f;
    int calls;
    enum status result;
    size_t n;
    bool has_loopback;
};

static void on_resolved(struct env_resolve *r, enum status result, const struct env_ip *ips,
                        size_t n)
{
    static const uint8_t v4[16] = { [10] = 0xff, 0xff, 127, 0, 0, 1 }, v6[16] = { [15] = 1 };
    struct lookup *l = CONTAINER_OF(r, struct lookup, resolve);
    l->calls++;
    l->result = result;
    l->n = n;
    for (size_t i = 0; i < n; i++)
        l->has_loopback = l->has_loopback || memcmp(ips[i].bytes, v4, 16) == 0 ||
                          memcmp(ips[i].bytes, v6, 16) == 0;
    fixture_stop(l->f);
}

TEST(a_name_is_resolved_to_its_addresses_each_once)
{
    struct fixture *f = *state;
    struct lookup l[5];
    for (int i = 0; i < 5; i++) { /* more than run at once */
        l[i] = (struct lookup){ .f = f, .resolve = { .host = "localhost", .cb = on_resolved } };
        env_resolve_start(f->env, &l[i].resolve);
    }
    env_resolve_cancel(f->env, &l[1].resolve); /* runs */
    env_resolve_cancel(f->env, &l[4].resolve); /* waits */
    for (int i = 0; i < 200; i++) {
        if (l[0].calls + l[1].calls + l[2].calls + l[3].calls + l[4].calls == 5) break;
        fixture_run_ms(f, 5);
    }
    for (int i = 0; i < 5; i++) {
        assert_int_equal(l[i].calls, 1);
        assert_int_equal(l[i].result, i == 1 || i == 4 ? STATUS_CANCELED : STATUS_OK);
        assert_int_equal(l[i].has_loopback, i != 1 && i != 4);
        assert_in_range(l[i].n, i == 1 || i == 4 ? 0 : 1, 2);
    }
}

static int tcp_option(struct env_stream *stream, int option)
{
    int fd = ((struct env_uv_stream *)stream)->socket.fd, value;
    socklen_t size = sizeof value;
    assert_int_equal(getsockopt(fd, IPPROTO_TCP, option, &value, &size), 0);
    return value;
}

/* The kernel resets an idle connection when the user timeout has passed and a probe is unanswered. */
TEST(several_keepalive_probes_fit_into_the_user_timeout)
{
    struct pair p;
    pair_open(*state, &p, "127.0.0.1", "127.0.0.1", 1);
    struct env_stream *streams[] = { p.a.stream, p.b.stream };
    for (size_t i = 0; i < 2; i++) {
        int fourth_probe_s =
            tcp_option(streams[i], TCP_KEEPIDLE) + 3 * tcp_option(streams[i], TCP_KEEPINTVL);
        assert_true(fourth_probe_s * 1000 < tcp_option(streams[i], TCP_USER_TIMEOUT));
    }
    pair_close(&p);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
