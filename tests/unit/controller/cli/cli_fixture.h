/* What the tests of this folder share: the flotilla command run inside the test, against servers in the
 * same loop that answer as a test tells them. */
#ifndef FLOTILLA_TESTS_CLI_FIXTURE_H
#define FLOTILLA_TESTS_CLI_FIXTURE_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/env/env_uv.h"
#include "common/net/listener.h"
#include "controller/cli/cli_main.h"
#include "controller/cli/client/cli.h"
#include "proto/gen/api.h"
#include "proto/header.h"

enum { SERVERS = 2, ASKED_MAX = 64 };

struct fake;

struct server {
    struct fake *fake;
    struct listener *listener;
    int index;
};

/* Writes the answer's body; the request's is behind its header. False: the connection ends instead. */
typedef bool (*answer_fn)(struct fake *f, int server, int16_t api_key, int16_t version,
                          struct reader *body, struct writer *w);

struct fake {
    struct env_uv *uv;
    struct account account;
    struct server servers[SERVERS];
    answer_fn answer;
    void *user;
    struct arena arena; /* for decoding, for the test's whole life */
    struct {
        int server;
        int16_t api_key;
    } asked[ASKED_MAX];
    size_t asked_n;
    char *out, *err; /* of the last run */
    FILE *to;        /* instead of `out`; NULL: none */
    int closing;
};

static inline void fake_on_frame(void *owner, struct connection *c, struct reply_slot *take_slot,
                                 struct piece take_frame)
{
    struct server *s = owner;
    struct fake *f = s->fake;
    struct reader r =
        reader_of(arena_slice(&f->arena, take_frame.slice)); /* tests keep slices of it */
    struct request_header h;
    struct writer w;
    struct message m;
    assert_int_equal(request_header_decode(&r, &h), STATUS_OK);
    assert_true(f->asked_n < ASKED_MAX);
    f->asked[f->asked_n].server = s->index;
    f->asked[f->asked_n++].api_key = h.api_key;
    writer_init(&w, NULL);
    response_header_encode(&w, h.api_key, h.api_version, h.correlation_id);
    if (f->answer(f, s->index, h.api_key, h.api_version, &r, &w)) {
        assert_int_equal(writer_finish(&w, &m), STATUS_OK);
        reply_slot_send(take_slot, &m);
    } else {
        writer_close(&w);
        reply_slot_skip(take_slot);
        connection_close(c);
    }
    buf_unref(take_frame.buf);
}

static inline void fake_on_connection_closed(void *owner, struct connection *c, enum status why)
{
}

static inline void fake_open(struct fake *f, answer_fn answer)
{
    static const struct listener_events events = {
        .connection = { .on_frame = fake_on_frame, .on_closed = fake_on_connection_closed }
    };
    *f = (struct fake){ .answer = answer };
    alarm(
        50); /* a failed assertion inside a callback leaves the loop as it was: do not hang on it */
    f->uv = env_uv_new(&(struct env_uv_opts){ .trace_level_min = TRACE_ERROR });
    account_init(&f->account, MIB(64));
    arena_init(&f->arena, MIB(64));
    for (int i = 0; i < SERVERS; i++) {
        struct err err;
        struct listener_opts opts = { .env = env_uv_env(f->uv),
                                      .name = "fake",
                                      .at = { .host = "127.0.0.1" },
                                      .account = &f->account,
                                      .events = &events,
                                      .owner = &f->servers[i] };
        f->servers[i] = (struct server){ .fake = f, .index = i };
        assert_int_equal(listener_open(&opts, &f->servers[i].listener, &err), STATUS_OK);
    }
}

static inline void fake_on_closed(void *arg)
{
    struct fake *f = arg;
    if (--f->closing == 0) env_uv_stop(f->uv);
}

static inline void fake_close(struct fake *f)
{
    f->closing = SERVERS;
    for (int i = 0; i < SERVERS; i++) listener_close(f->servers[i].listener, fake_on_closed, f);
    while (f->closing > 0) env_uv_run(f->uv);
    env_uv_free(f->uv);
    arena_close(&f->arena);
    free(f->out);
    free(f->err);
}

static inline uint16_t fake_port(const struct fake *f, int server)
{
    return listener_port(f->servers[server].listener);
}

static inline void fake_run(void *arg)
{
    env_uv_run(arg);
}

static inline void fake_stop(void *arg)
{
    env_uv_stop(arg);
}

/* Runs `flotilla WORDS`, split at spaces, with both servers as controllers; `in` is its standard
 * input. The exit status; what it said is in f->out and f->err. */
static inline int flotilla_with(struct fake *f, const char *words, const char *in)
{
    char line[1024], controllers[128], *argv[64] = { (char *)"flotilla" };
    char *environment[] = { controllers, NULL };
    int argc = 1, pipe_ends[2];
    size_t out_n, err_n;
    snprintf(line, sizeof line, "%s", words);
    snprintf(controllers, sizeof controllers, "FLOTILLA_CONTROLLERS=127.0.0.1:%u,127.0.0.1:%u",
             fake_port(f, 0), fake_port(f, 1));
    for (char *w = strtok(line, " "); w != NULL; w = strtok(NULL, " ")) argv[argc++] = w;
    free(f->out);
    free(f->err);
    f->asked_n = 0;
    FILE *out = open_memstream(&f->out, &out_n), *err = open_memstream(&f->err, &err_n);
    assert_int_equal(pipe(pipe_ends), 0);
    assert_int_equal(write(pipe_ends[1], in, strlen(in)), strlen(in));
    close(pipe_ends[1]);
    int result = cli_main(&(struct cli_opts){ .env = env_uv_env(f->uv),
                                              .run = fake_run,
                                              .stop = fake_stop,
                                              .arg = f->uv,
                                              .out = f->to != NULL ? f->to : out,
                                              .err = err,
                                              .in = pipe_ends[0],
                                              .environment = environment },
                          argc, argv);
    fclose(out);
    fclose(err);
    close(pipe_ends[0]);
    return result;
}

static inline int flotilla(struct fake *f, const char *words)
{
    return flotilla_with(f, words, "");
}

/* How often an API was asked, at one server or at all (-1). */
static inline size_t asked(const struct fake *f, int server, int16_t api_key)
{
    size_t n = 0;
    for (size_t i = 0; i < f->asked_n; i++)
        n += f->asked[i].api_key == api_key && (server < 0 || f->asked[i].server == server);
    return n;
}

#define assert_says(text, part)                                                                    \
    do {                                                                                           \
        if (strstr(text, part) == NULL) fail_msg("'%s' does not say '%s'", text, part);            \
    } while (0)

#endif
