/* raw -- the other side of a service as plain bytes on a simulated stream: what was sent, what came
 * back, frame by frame, and when it ended. It knows headers and nothing else of ours. */
#ifndef FLOTILLA_TESTS_UNIT_COMMON_RPC_RAW_H
#define FLOTILLA_TESTS_UNIT_COMMON_RPC_RAW_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "proto/header.h"
#include "tests/sim/env/env_sim.h"

enum { RAW_WRITES_MAX = 256 };

struct raw {
    struct env *env;
    struct env_dial dial;
    struct env_stream *stream;
    bool has_dialed, has_ended;
    enum status dialed, why;
    uint8_t room[4096], got[1 << 19];
    size_t got_n, taken;
    struct env_write writes[RAW_WRITES_MAX];
    struct buf *written[RAW_WRITES_MAX];
    size_t writes_n;
    int32_t correlation_next;
};

static inline struct env_room raw_room(void *owner)
{
    struct raw *r = owner;
    return (struct env_room){ r->room, sizeof r->room };
}

static inline void raw_read(void *owner, size_t n)
{
    struct raw *r = owner;
    assert_true(r->got_n + n <= sizeof r->got);
    memcpy(r->got + r->got_n, r->room, n);
    r->got_n += n;
}

static inline void raw_end(void *owner, enum status why)
{
    struct raw *r = owner;
    r->has_ended = true;
    r->why = why;
}

static inline void raw_on_dialed(struct env_dial *d, enum status result,
                                 struct env_stream *take_stream)
{
    static const struct env_stream_events events = { raw_room, raw_read, raw_end };
    struct raw *r = CONTAINER_OF(d, struct raw, dial);
    r->has_dialed = true;
    r->dialed = result;
    r->stream = take_stream;
    if (result != STATUS_OK) return;
    env_stream_own(take_stream, &events, r);
    env_stream_read_start(take_stream);
}

/* Connected when it returns. */
static inline void raw_open(struct raw *r, struct sim_process *from, const char *host,
                            uint16_t port)
{
    *r = (struct raw){ .env = sim_process_env(from), .correlation_next = 1 };
    r->dial = (struct env_dial){ .timeout_ms = 1000, .cb = raw_on_dialed };
    snprintf(r->dial.to.host, sizeof r->dial.to.host, "%s", host);
    r->dial.to.port = port;
    env_dial_start(r->env, &r->dial);
    for (int i = 0; i < 100 && !r->has_dialed; i++) sim_run_for(sim_process_sim(from), 1);
    assert_true(r->has_dialed);
    assert_int_equal(r->dialed, STATUS_OK);
}

static inline void raw_close(struct raw *r)
{
    if (r->stream != NULL) env_stream_close(r->stream);
    r->stream = NULL;
    for (size_t i = 0; i < r->writes_n; i++) buf_unref(r->written[i]);
    r->writes_n = 0;
}

static inline void raw_on_written(struct env_write *w, enum status result)
{
}

static inline void raw_send_bytes(struct raw *r, const void *at, size_t n)
{
    assert_true(r->writes_n < RAW_WRITES_MAX);
    size_t i = r->writes_n++;
    r->written[i] = buf_copy(NULL, slice_of(at, n));
    struct slice piece = buf_slice(r->written[i]);
    env_stream_write(r->stream, &r->writes[i], &piece, 1, raw_on_written);
}

/* One frame: header of this key and version, then the text as its body. Its correlation id. */
static inline int32_t raw_send(struct raw *r, int16_t key, int16_t version, const char *body)
{
    struct request_header h = { .api_key = key,
                                .api_version = version,
                                .correlation_id = r->correlation_next++,
                                .client_id = slice_of_text("raw") };
    struct writer w;
    writer_init(&w, NULL);
    struct writer_mark mark = request_begin(&w, &h);
    write_raw(&w, slice_of_text(body));
    frame_end(&w, &mark);
    struct buf *frame = writer_finish_buf(&w);
    raw_send_bytes(r, frame->bytes, frame->size_bytes);
    buf_unref(frame);
    return h.correlation_id;
}

/* The next answer's bytes behind its length, if it has arrived; n 0 = none. */
static inline struct slice raw_frame(struct raw *r)
{
    if (r->got_n - r->taken < 4) return slice_of(NULL, 0);
    size_t n = (size_t)frame_length(r->got + r->taken);
    if (r->got_n - r->taken - 4 < n) return slice_of(NULL, 0);
    struct slice frame = slice_of(r->got + r->taken + 4, n);
    r->taken += 4 + n;
    return frame;
}

/* The next answer as "correlation id:text", "" if there is none. Of an API with header 1 here and
 * no tags: the text may begin with the tags' zero, which is left out. */
static inline const char *raw_answer(struct raw *r, char out[512])
{
    struct slice frame = raw_frame(r);
    out[0] = '\0';
    if (frame.n < 4) return out;
    struct reader rd = reader_of(frame);
    int32_t id = read_int32(&rd);
    struct slice rest = read_rest(&rd);
    if (rest.n > 0 && rest.at[0] == 0) rest = slice_of(rest.at + 1, rest.n - 1);
    snprintf(out, 512, "%d:%.*s", id, (int)rest.n, (const char *)rest.at);
    return out;
}

#endif
