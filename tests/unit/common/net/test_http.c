#include <netdb.h>
#include <poll.h>

#include "common/net/http.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/net/net_fixture.h"

struct server {
    struct fixture *f;
    struct http *http;
    struct metrics *metrics;
    bool is_ready;
    int asked;
};

static bool is_ready(void *owner, char reason[256])
{
    struct server *s = owner;
    s->asked++;
    if (!s->is_ready) snprintf(reason, 256, "waiting for controller2");
    return s->is_ready;
}

static void server_open(struct server *s, struct fixture *f, uint64_t stall_ms)
{
    struct err err;
    *s = (struct server){ .f = f, .metrics = metrics_new(), .is_ready = true };
    struct http_opts opts = {
        .env = f->env,
        .at = { .host = "localhost" },
        .is_ready = is_ready,
        .metrics = s->metrics,
        .owner = s,
        .stall_ms = stall_ms,
    };
    assert_int_equal(http_open(&opts, &s->http, &err), STATUS_OK);
}

static void server_close(struct server *s)
{
    http_close(s->http);
    metrics_free(s->metrics);
}

static char answer[65536];

/* Everything the server says until it closes, while the loop runs. */
static const char *ask(struct server *s, const char *request)
{
    int fd = plain_connect(http_port(s->http));
    size_t n = 0;
    plain_send(fd, request, strlen(request));
    for (int turns = 0;; turns++) {
        ssize_t got = plain_recv(fd, answer + n, sizeof answer - 1 - n);
        if (got == 0 || (got < 0 && errno == ECONNRESET)) break;
        if (got > 0)
            n += (size_t)got;
        else
            fixture_run_ms(s->f, 2);
        assert_true(turns < 5000);
    }
    answer[n] = '\0';
    close(fd);
    return answer;
}

#define REQUEST(head) head " HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"

static void expect(struct server *s, const char *request, const char *status, const char *text)
{
    const char *got = ask(s, request);
    if (strncmp(got, status, strlen(status)) != 0 || strstr(got, text) == NULL)
        fail_msg("asked: %s\ngot: %s", request, got);
}

TEST(the_three_pages_answer)
{
    struct server s;
    server_open(&s, *state, 0);
    *metric_counter(metrics_counters(s.metrics, "records_total", "Records.", NULL, 0), NULL) = 42;
    expect(&s, REQUEST("GET /healthz"), "HTTP/1.1 200", "\r\n\r\nok\n");
    expect(&s, REQUEST("GET /readyz"), "HTTP/1.1 200", "\r\n\r\nready\n");
    expect(&s, REQUEST("GET /metrics"), "HTTP/1.1 200", "\nrecords_total 42\n");
    assert_non_null(strstr(answer, "Content-Type: text/plain; version=0.0.4; charset=utf-8"));
    server_close(&s);
}

TEST(who_is_not_ready_says_why)
{
    struct server s;
    server_open(&s, *state, 0);
    s.is_ready = false;
    expect(&s, REQUEST("GET /readyz"), "HTTP/1.1 503", "not ready: waiting for controller2\n");
    expect(&s, REQUEST("GET /healthz"), "HTTP/1.1 200", "ok\n");
    server_close(&s);
}

TEST(head_has_no_body_and_other_methods_and_pages_are_refused)
{
    struct server s;
    server_open(&s, *state, 0);
    expect(&s, REQUEST("HEAD /healthz"), "HTTP/1.1 200", "Content-Length: 3\r\n");
    assert_string_equal(strstr(answer, "\r\n\r\n"), "\r\n\r\n");
    expect(&s, REQUEST("GET /"), "HTTP/1.1 404", "use /healthz, /readyz or /metrics");
    expect(&s, REQUEST("GET /metrics/../x"), "HTTP/1.1 404", "not found");
    expect(&s, REQUEST("DELETE /metrics"), "HTTP/1.1 405", "Allow: GET, HEAD\r\n");
    expect(&s, "POST /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000000\r\n\r\n",
           "HTTP/1.1 405", "only GET and HEAD");
    expect(&s, "GET /metrics HTTP/1.1\r\nHost: x\r\nContent-Length: 1000000000\r\n\r\n",
           "HTTP/1.1 413", "body is not allowed");
    server_close(&s);
}

/* HAProxy's checks say so since 2.2. */
TEST(a_request_that_says_it_has_no_body_is_answered)
{
    struct server s;
    server_open(&s, *state, 0);
    expect(&s, "GET /readyz HTTP/1.1\r\nHost: x\r\nConnection: close\r\ncontent-length: 0\r\n\r\n",
           "HTTP/1.1 200", "ready\n");
    server_close(&s);
}

TEST(bad_requests_are_refused_or_closed_and_hurt_nobody)
{
    struct server s;
    server_open(&s, *state, 0);
    static char long_head[60000] = "GET /healthz HTTP/1.1\r\nX: ";
    memset(long_head + strlen(long_head), 'x', sizeof long_head - 5 - strlen(long_head));
    memcpy(long_head + sizeof long_head - 5, "\r\n\r\n", 5);
    assert_memory_equal(ask(&s, long_head), "HTTP/1.1 4", 10);
    ask(&s, "\x16\x03\x01\x02\x01\x01\xfc\x03\x03\r\n\r\n");
    ask(&s, "nonsense\r\n\r\n");
    expect(&s, REQUEST("GET /healthz"), "HTTP/1.1 200", "ok\n");
    server_close(&s);
}

/* Nothing is rendered while nobody asks. */
TEST(the_loop_publishes_only_when_asked)
{
    struct server s;
    server_open(&s, *state, 0);
    fixture_run_ms(s.f, 300);
    assert_int_equal(s.asked, 0);
    expect(&s, REQUEST("GET /healthz"), "HTTP/1.1 200", "ok\n");
    expect(&s, REQUEST("GET /healthz"), "HTTP/1.1 200", "ok\n");
    assert_in_range(s.asked, 1, 2);
    server_close(&s);
}

TEST(a_loop_that_hangs_is_not_healthy)
{
    struct server s;
    server_open(&s, *state, 50);
    int fd = plain_connect(http_port(s.http));
    const char *request = REQUEST("GET /healthz");
    plain_send(fd, request, strlen(request));
    struct pollfd readable = { .fd = fd, .events = POLLIN };
    assert_int_equal(poll(&readable, 1, 5000), 1); /* the loop does not run meanwhile */
    usleep(10000);
    ssize_t n = plain_recv(fd, answer, sizeof answer - 1);
    assert_true(n > 0);
    answer[n] = '\0';
    assert_memory_equal(answer, "HTTP/1.1 503", 12);
    assert_non_null(strstr(answer, "the event loop is not responding"));
    close(fd);
    server_close(&s);
}

TEST(metrics_wait_for_a_loop_that_is_too_slow_to_be_healthy)
{
    struct server s;
    server_open(&s, *state, 1000);
    struct pollfd metrics = { .fd = plain_connect(http_port(s.http)), .events = POLLIN };
    struct pollfd health = { .fd = plain_connect(http_port(s.http)), .events = POLLIN };
    const char *requests[] = { REQUEST("GET /metrics"), REQUEST("GET /healthz") };
    plain_send(metrics.fd, requests[0], strlen(requests[0]));
    usleep(100000);
    plain_send(health.fd, requests[1], strlen(requests[1]));
    assert_int_equal(poll(&health, 1, 5000), 1); /* the loop does not run meanwhile */
    while (poll(&metrics, 1, 0) == 0) fixture_run_ms(s.f, 2);
    assert_true(plain_recv(metrics.fd, answer, sizeof answer - 1) >= 12);
    assert_memory_equal(answer, "HTTP/1.1 200", 12);
    close(metrics.fd);
    close(health.fd);
    server_close(&s);
}

TEST(closing_does_not_wait_for_who_waits)
{
    struct server s;
    server_open(&s, *state, 60000);
    int fd = plain_connect(http_port(s.http));
    const char *request = REQUEST("GET /metrics");
    plain_send(fd, request, strlen(request));
    usleep(50000);
    uint64_t begin_us = env_clock_us(s.f->env);
    server_close(&s);
    assert_true(env_clock_us(s.f->env) - begin_us < 3000000);
    close(fd);
}

TEST(a_port_in_use_is_said)
{
    struct server s;
    struct err err;
    struct http *other;
    server_open(&s, *state, 0);
    struct http_opts opts = { .env = s.f->env,
                              .at = { .host = "127.0.0.1", .port = http_port(s.http) } };
    assert_int_equal(http_open(&opts, &other, &err), STATUS_EXISTS);
    assert_null(other);
    assert_non_null(strstr(err.text, "http: cannot listen on 127.0.0.1:"));
    opts.at = (struct env_address){ .host = "not-an-address" };
    assert_int_equal(http_open(&opts, &other, &err), STATUS_INVALID);
    server_close(&s);
}

TEST(a_name_of_this_machine_is_an_address_as_good_as_any)
{
    struct fixture *f = *state;
    struct http *h;
    struct err err;
    struct addrinfo *found;
    struct http_opts opts = { .env = f->env };
    gethostname(opts.at.host, sizeof opts.at.host);
    if (getaddrinfo(opts.at.host, NULL, NULL, &found) != 0)
        SKIP("the machine cannot resolve its own name");
    freeaddrinfo(found);
    assert_int_equal(http_open(&opts, &h, &err), STATUS_OK);
    http_close(h);
}

/* As the listeners beside it: a probe comes by whichever family it knows. */
TEST(all_addresses_are_those_of_both_families)
{
    struct fixture *f = *state;
    struct http *h;
    struct err err;
    struct http_opts opts = { .env = f->env, .at = { .host = "::" } };
    if (!test_machine_has_ipv6()) SKIP("the machine has no IPv6");
    assert_int_equal(http_open(&opts, &h, &err), STATUS_OK);
    int fd = plain_connect(http_port(h)); /* to 127.0.0.1 */
    close(fd);
    http_close(h);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
