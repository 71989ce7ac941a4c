/* Names, with a name server that answers late: getaddrinfo is this file's. */
#include <netdb.h>
#include <netinet/in.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>

#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

enum { LATE_MS = 600 };

static atomic_bool is_server_gone;

static struct addrinfo *found_at(int family, struct addrinfo *next)
{
    struct found {
        struct addrinfo info;
        struct sockaddr_storage at;
    } *f = calloc(1, sizeof *f);
    f->info = (struct addrinfo){ .ai_family = family, .ai_next = next };
    f->info.ai_addr = (struct sockaddr *)&f->at;
    f->at.ss_family = (sa_family_t)family;
    if (family == AF_INET6)
        ((struct sockaddr_in6 *)&f->at)->sin6_addr = in6addr_loopback;
    else
        ((struct sockaddr_in *)&f->at)->sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    return &f->info;
}

/* "late...": as a resolver that waits for a server which is not there. All names are 127.0.0.1, and localhost
 * is ::1 before it, as on a Debian. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints,
                struct addrinfo **out)
{
    struct timespec late = { .tv_nsec = LATE_MS * 1000000L };
    if (strncmp(name, "late", 4) == 0) nanosleep(&late, NULL);
    for (int i = 0; i < 4 && is_server_gone && strcmp(name, "waiting") == 0; i++)
        nanosleep(&late, NULL);
    if (is_server_gone) return EAI_AGAIN;
    *out = found_at(AF_INET, NULL);
    if (strcmp(name, "localhost") == 0) *out = found_at(AF_INET6, *out);
    return 0;
}

void freeaddrinfo(struct addrinfo *found)
{
    while (found != NULL) {
        struct addrinfo *next = found->ai_next;
        free(found);
        found = next;
    }
}

struct lookup {
    struct fixture *f;
    struct env_resolve resolve;
    enum status result;
    size_t n;
    uint64_t began_us, took_us;
    bool is_last;
};

static void on_resolved(struct env_resolve *r, enum status result, const struct env_ip *ips,
                        size_t n)
{
    struct lookup *l = CONTAINER_OF(r, struct lookup, resolve);
    l->result = result;
    l->n = n;
    l->took_us = env_clock_us(l->f->env) - l->began_us;
    if (l->is_last) fixture_stop(l->f);
}

static void resolve(struct fixture *f, struct lookup *l, const char *host, bool is_last)
{
    *l = (struct lookup){ .f = f, .is_last = is_last, .began_us = env_clock_us(f->env) };
    snprintf(l->resolve.host, sizeof l->resolve.host, "%s", host);
    l->resolve.cb = on_resolved;
    env_resolve_start(f->env, &l->resolve);
}

/* A peer that is gone is dialed again and again, each time for less long than its name takes. */
TEST(a_name_that_nobody_answers_for_does_not_hold_up_others)
{
    struct fixture *f = *state;
    struct lookup late[4], other;
    for (size_t i = 0; i < 4; i++) {
        resolve(f, &late[i], "late", false);
        fixture_run_ms(f, 20);
        if (i < 3) env_resolve_cancel(f->env, &late[i].resolve);
    }
    resolve(f, &other, "other", true);
    fixture_run(f);
    assert_int_equal(other.result, STATUS_OK);
    assert_true(other.took_us < LATE_MS * 1000 / 2);
    late[3].is_last = true;
    fixture_run(f);
    assert_int_equal(late[3].result, STATUS_OK);
    assert_true(late[3].took_us < LATE_MS * 1500); /* what was asked first is for all */
}

/* As when the machines of some brokers and controllers are gone, and their names with them. */
TEST(nor_do_some_such_names)
{
    static const char *const names[] = { "late1", "late2", "late3", "late4" };
    struct fixture *f = *state;
    struct lookup late[4], other;
    for (size_t i = 0; i < 4; i++) resolve(f, &late[i], names[i], false);
    resolve(f, &other, "other", true);
    fixture_run(f);
    assert_int_equal(other.result, STATUS_OK);
    assert_true(other.took_us < LATE_MS * 1000 / 2);
    fixture_run_ms(f, 2 * LATE_MS);
    for (size_t i = 0; i < 4; i++) assert_int_equal(late[i].result, STATUS_OK);
}

/* Links that a network cut are made again, though the name server is behind it. */
TEST(what_a_name_meant_last_is_taken_while_no_server_answers)
{
    static const char *const names[] = { "failing", "waiting" };
    struct fixture *f = *state;
    struct lookup known;
    for (size_t i = 0; i < 2; i++) {
        resolve(f, &known, names[i], true);
        fixture_run(f);
        is_server_gone = true;
        resolve(f, &known, names[i], true);
        fixture_run(f);
        assert_int_equal(known.result, STATUS_OK);
        assert_int_equal(known.n, 1);
        assert_true(known.took_us < 2 * LATE_MS * 1000);
        resolve(f, &known, "never heard of", true);
        fixture_run(f);
        assert_int_equal(known.result, STATUS_UNREACHABLE);
        is_server_gone = false;
    }
}

TEST(a_process_does_not_wait_for_a_name_to_end)
{
    struct fixture *f = *state;
    int status;
    uint64_t begin_us = env_clock_us(f->env);
    pid_t child = fork();
    if (child == 0) {
        struct env_uv *u = env_uv_new(&(struct env_uv_opts){ .trace_fd = f->trace_pipe[1] });
        struct fixture mine = { .u = u, .env = env_uv_env(u) };
        struct lookup late;
        resolve(&mine, &late, "late", false);
        fixture_run_ms(&mine, 20);
        env_resolve_cancel(mine.env, &late.resolve);
        fixture_run_ms(&mine, 1);
        _exit(env_uv_end(u, 7));
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_int_equal(WEXITSTATUS(status), 7);
    assert_true(env_clock_us(f->env) - begin_us < LATE_MS * 1000 / 2);
}

struct caller {
    struct env_dial dial;
    struct fixture *f;
    enum status result;
};

static void on_dialed(struct env_dial *d, enum status result, struct env_stream *take_stream)
{
    struct caller *c = CONTAINER_OF(d, struct caller, dial);
    c->result = result;
    env_stream_close(take_stream);
    fixture_stop(c->f);
}

static void on_accept(void *owner, struct env_stream *take_stream)
{
    env_stream_close(take_stream);
}

/* Which is where everybody looks who was told nothing. */
TEST(who_listens_at_localhost_is_found_at_127_0_0_1)
{
    struct fixture *f = *state;
    struct env_listener *l;
    struct env_address at = { .host = "localhost" };
    assert_int_equal(env_listen(f->env, &at, (struct env_listen_op){ .on_accept = on_accept }, &l),
                     STATUS_OK);
    struct caller c = { .f = f };
    c.dial = (struct env_dial){
        .to = { .host = "127.0.0.1", .port = env_listener_port(l) },
        .timeout_ms = 1000,
        .cb = on_dialed,
    };
    env_dial_start(f->env, &c.dial);
    fixture_run(f);
    assert_int_equal(c.result, STATUS_OK);
    fixture_run_ms(f, 5);
    env_listener_close(l);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
