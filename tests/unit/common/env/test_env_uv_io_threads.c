/* Frames over real sockets, with and without I/O threads, and with and without a codec. */
#include <sys/socket.h>

#include "common/base/rng.h"
#include "common/env/env_uv_loop.h"
#include "common/net/framed.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/env/env_uv_fixture.h"

enum { FRAME_BYTES_MAX = 400 << 10, DEADLINE_MS = 120000, PAIRS_MAX = 24 };

/* ---- a codec whose records are a 16-bit length and the bytes ---- */

struct test_codec {
    struct env_codec codec; /* first */
    uint8_t record[2 + ENV_CODEC_RECORD_BYTES];
    size_t received, delivered;
};

static size_t record_size(const struct test_codec *c)
{
    return c->received < 2 ? 2 : 2 + (size_t)(c->record[0] << 8 | c->record[1]);
}

static bool has_decoded(const struct env_codec *codec)
{
    const struct test_codec *c = (const struct test_codec *)codec;
    return c->received == record_size(c);
}

static size_t decode(struct env_codec *codec, struct slice *input, struct env_room room,
                     enum status *end)
{
    struct test_codec *c = (struct test_codec *)codec;
    size_t filled = 0;
    while (filled < room.n && (input->n > 0 || has_decoded(codec))) {
        assert_true(record_size(c) <= sizeof c->record);
        struct env_room missing = { c->record + c->received, record_size(c) - c->received };
        c->received += env_codec_decode(NULL, input, missing, end);
        if (!has_decoded(codec)) continue;
        struct slice rest = slice_of(c->record + 2 + c->delivered, c->received - 2 - c->delivered);
        size_t n = env_codec_decode(NULL, &rest,
                                    (struct env_room){ room.at + filled, room.n - filled }, end);
        filled += n;
        c->delivered += n;
        if (rest.n == 0) c->received = c->delivered = 0;
    }
    return filled;
}

static size_t encode(struct env_codec *codec, struct slice record, uint8_t *out)
{
    out[0] = (uint8_t)(record.n >> 8);
    out[1] = (uint8_t)record.n;
    memcpy(out + 2, record.at, record.n);
    return 2 + record.n;
}

static size_t close_codec(struct env_codec *codec, uint8_t *out)
{
    free(codec);
    memset(out, 0, 2); /* an empty record */
    return 2;
}

/* ---- peers that exchange a known sequence of frames ---- */

struct peer {
    struct framed *framed;
    struct env_stream *stream;
    struct rng sent, expected; /* of frame sizes and contents */
    size_t to_send, received;
    enum status end;
    bool pauses, is_closed;
    struct env_timer resume;
};

static struct world {
    struct fixture *f;
    bool has_codec;
    struct account account;
    struct rng rng;
    struct peer peers[2 * PAIRS_MAX]; /* 2n talks to 2n + 1 */
    size_t peers_n, received;
    uint8_t noise[2 * FRAME_BYTES_MAX];
} w;

static struct slice next_frame(struct rng *rng)
{
    size_t size_max = rng_below(rng, 3) == 0 ? FRAME_BYTES_MAX : 2000;
    size_t size_bytes = 1 + rng_below(rng, size_max);
    return slice_of(w.noise + rng_below(rng, FRAME_BYTES_MAX), size_bytes);
}

static void send_more(struct peer *p)
{
    for (; p->to_send > 0 && framed_out_bytes(p->framed) < MIB(1); p->to_send--) {
        struct writer out;
        struct message frame;
        writer_init(&out, &w.account);
        write_raw(&out, next_frame(&p->sent));
        assert_int_equal(writer_finish(&out, &frame), STATUS_OK);
        framed_put(p->framed, &frame);
    }
    framed_flush(p->framed);
}

static bool take_frame(struct peer *p)
{
    struct piece frame;
    if (framed_take(p->framed, &frame) != INBOX_FRAME) return false;
    assert_true(slice_equal(frame.slice, next_frame(&p->expected)));
    buf_unref(frame.buf);
    p->received++;
    w.received++;
    return true;
}

static void on_resume(struct env_timer *t)
{
    framed_read_start(CONTAINER_OF(t, struct peer, resume)->framed);
}

static void on_read(void *owner, size_t n)
{
    while (take_frame(owner));
}

/* A connection does all of this between reads, and so while its room is lent. */
static void disturb(struct peer *p)
{
    (void)take_frame(p);
    framed_shrink_inbox(p->framed);
    framed_read_stop(p->framed);
    env_timer_start(w.f->env, &p->resume, rng_below(&w.rng, 2), on_resume);
}

static void on_written(void *owner, size_t n)
{
    struct peer *p = owner;
    if (p->pauses) disturb(p);
    send_more(p);
}

static void on_end(void *owner, enum status why)
{
    ((struct peer *)owner)->end = why;
}

static void peer_open(int take_fd)
{
    static const struct framed_events events = { on_read, on_written, on_end };
    static const struct env_codec_ops ops = { decode, has_decoded, encode, NULL, close_codec };
    struct peer *p = &w.peers[w.peers_n];
    struct inbox in;
    *p = (struct peer){ .stream = &env_uv_stream_new(w.f->u, take_fd)->stream };
    p->sent = (struct rng){ w.peers_n };
    p->expected = (struct rng){ w.peers_n ^ 1 };
    if (w.has_codec) {
        struct test_codec *c = calloc(1, sizeof *c);
        c->codec.ops = &ops;
        p->stream = env_stream_attach_codec(p->stream, &c->codec, SLICE_NULL, &w.account);
    }
    inbox_init(&in, &w.account, 1, FRAME_BYTES_MAX);
    p->framed = framed_new(w.f->env, p->stream, &in, &events, p);
    w.peers_n++;
}

/* The socket buffers are smaller than a large frame, so writes have to wait. */
static void open_pairs(size_t count)
{
    for (size_t i = 0; i < count; i++) {
        int fds[2], buffer_bytes = 64 << 10;
        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds), 0);
        for (size_t side = 0; side < 2; side++) {
            setsockopt(fds[side], SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof buffer_bytes);
            peer_open(fds[side]);
        }
    }
}

static void start(struct peer *p, size_t frames)
{
    p->to_send = frames;
    framed_read_start(p->framed);
    send_more(p);
}

static void on_closed(void *arg)
{
    ((struct peer *)arg)->is_closed = true;
}

static void peer_close(struct peer *p)
{
    if (p->framed == NULL) return;
    env_timer_stop(w.f->env, &p->resume);
    framed_close(p->framed, on_closed, p);
    p->framed = NULL;
}

static void on_turn_over(struct env_timer *t)
{
    env_uv_stop(w.f->u);
}

static void run_one_turn(uint64_t deadline_ms)
{
    struct env_timer over = { 0 };
    assert_true(env_clock_us(w.f->env) / 1000 < deadline_ms);
    env_timer_start(w.f->env, &over, 0, on_turn_over);
    env_uv_run(w.f->u);
}

#define RUN_UNTIL(condition)                                                                       \
    for (uint64_t end_ms = env_clock_us(w.f->env) / 1000 + DEADLINE_MS; !(condition);)             \
    run_one_turn(end_ms)

static void close_all(void)
{
    for (size_t i = 0; i < w.peers_n; i++) peer_close(&w.peers[i]);
    for (size_t i = 0; i < w.peers_n; i++) RUN_UNTIL(w.peers[i].is_closed);
    assert_int_equal(w.account.used_bytes, 0);
    w.peers_n = w.received = 0;
}

static uint64_t transfers(void)
{
    return env_uv_io_stats(w.f->u).transfers;
}

static const struct env_uv_stream *inside(const struct peer *p)
{
    return (const struct env_uv_stream *)p->stream;
}

/* ---- tests ---- */

static void frames_arrive_in_order_in_both_directions_despite_pauses(void **state)
{
    enum { FRAMES = 12 };
    open_pairs(PAIRS_MAX);
    for (size_t i = 0; i < w.peers_n; i++) {
        w.peers[i].pauses = i % 3 == 0;
        start(&w.peers[i], FRAMES);
    }
    RUN_UNTIL(w.received == FRAMES * w.peers_n);
    assert_int_equal(transfers() > 0, env_uv_io_stats(w.f->u).threads > 0);
}

static void stream_that_never_stops_writing_still_reads(void **state)
{
    open_pairs(1);
    start(&w.peers[0], SIZE_MAX);
    start(&w.peers[1], SIZE_MAX);
    RUN_UNTIL(w.peers[0].received >= 30 && w.peers[1].received >= 30);
}

static void stopped_reader_holds_the_writer_back_and_memory_stays_bounded(void **state)
{
    enum { FRAMES = 200 };
    open_pairs(1);
    start(&w.peers[0], FRAMES);
    start(&w.peers[1], 0);
    RUN_UNTIL(w.received >= 10);
    framed_read_stop(w.peers[1].framed);
    RUN_UNTIL(!inside(&w.peers[1])->is_transferring && inside(&w.peers[0])->awaits_writable);
    size_t received = w.received;
    fixture_run_ms(w.f, 20);
    assert_int_equal(w.received, received);
    assert_true(w.peers[0].to_send > 0 && w.account.used_bytes < MIB(6));
    framed_read_start(w.peers[1].framed);
    RUN_UNTIL(w.received == FRAMES);
}

static void closing_at_any_moment_frees_everything_and_ends_the_peer(void **state)
{
    for (int round = 0; round < 30; round++) {
        open_pairs(2);
        for (size_t i = 0; i < w.peers_n; i++) start(&w.peers[i], SIZE_MAX);
        uint64_t turns = rng_below(&w.rng, 20);
        RUN_UNTIL(turns-- == 0);
        peer_close(&w.peers[0]);
        RUN_UNTIL(w.peers[1].end != STATUS_OK);
        assert_int_equal(w.peers[1].end, STATUS_CLOSED);
        close_all();
    }
}

static void on_raw_written(struct env_write *write, enum status result)
{
    w.peers[0].end = result;
}

static void write_just_before_a_close_is_sent(void **state)
{
    static const uint8_t frame[4 + 0x6000] = { 0, 0, 0x60, 0 };
    struct env_write write;
    struct slice piece = slice_of(frame, sizeof frame);
    uint8_t received[2 * sizeof frame];
    open_pairs(1);
    w.peers[0].end = STATUS_BUSY;
    env_stream_write(w.peers[0].stream, &write, &piece, 1, on_raw_written);
    peer_close(&w.peers[0]);
    assert_int_equal(recv(inside(&w.peers[1])->socket.fd, received, sizeof received, 0),
                     sizeof frame + (w.has_codec ? 6 : 0));
    RUN_UNTIL(w.peers[0].end != STATUS_BUSY);
    assert_int_equal(w.peers[0].end, STATUS_OK);
}

static void aborted_stream_ends_while_it_is_busy_or_stopped(void **state)
{
    open_pairs(2);
    for (size_t i = 0; i < w.peers_n; i++) start(&w.peers[i], i < 2 ? SIZE_MAX : 0);
    RUN_UNTIL(w.received >= 10);
    framed_read_stop(w.peers[2].framed);
    env_stream_abort(w.peers[0].stream);
    env_stream_abort(w.peers[2].stream);
    assert_int_equal(w.peers[2].end, STATUS_OK);
    RUN_UNTIL(w.peers[0].end != STATUS_OK && w.peers[2].end == STATUS_CLOSED);
}

static void send_small_frame(struct peer *p)
{
    for (struct rng peek = p->sent; next_frame(&peek).n > 2000; peek = p->sent) {
        p->sent = peek;
        (void)next_frame(&p[1].expected);
    }
    start(&p[1], 0);
    start(p, 1);
}

static void small_frames_stay_on_the_event_loop_until_a_turn_has_many(void **state)
{
    open_pairs(PAIRS_MAX);
    for (size_t i = 1; i <= 20; i++) {
        send_small_frame(&w.peers[0]);
        RUN_UNTIL(w.received == i);
    }
    assert_int_equal(transfers(), 0);
    for (size_t i = 2; i < w.peers_n; i += 2) send_small_frame(&w.peers[i]);
    assert_true(transfers() > 0);
    RUN_UNTIL(w.received == 20 + PAIRS_MAX - 1);
}

struct variant {
    unsigned threads;
    bool has_codec;
};

static int set_up(void **state)
{
    const struct variant *v = *state;
    fixture_setup_with(state, (struct env_uv_opts){ .io_threads = v->threads });
    w.f = *state;
    w.has_codec = v->has_codec;
    account_init(&w.account, MIB(64));
    w.rng = (struct rng){ 1 };
    for (size_t i = 0; i < sizeof w.noise; i++) w.noise[i] = (uint8_t)(i ^ i >> 8 ^ i >> 16);
    return 0;
}

static int tear_down(void **state)
{
    close_all();
    return fixture_teardown(state);
}

int main(int argc, char **argv)
{
    static struct variant plain = { 0, false }, coded = { 0, true };
    static struct variant plain_threads = { 2, false }, coded_threads = { 2, true };
#define WITH(t, variant) { #t " (" #variant ")", t, set_up, tear_down, &(variant) }
#define ALL(t) WITH(t, plain), WITH(t, coded), WITH(t, plain_threads), WITH(t, coded_threads)
    const struct CMUnitTest tests[] = {
        ALL(frames_arrive_in_order_in_both_directions_despite_pauses),
        ALL(stream_that_never_stops_writing_still_reads),
        ALL(stopped_reader_holds_the_writer_back_and_memory_stays_bounded),
        ALL(closing_at_any_moment_frees_everything_and_ends_the_peer),
        ALL(write_just_before_a_close_is_sent),
        WITH(aborted_stream_ends_while_it_is_busy_or_stopped, coded),
        WITH(aborted_stream_ends_while_it_is_busy_or_stopped, coded_threads),
        WITH(small_frames_stay_on_the_event_loop_until_a_turn_has_many, coded_threads),
    };
    for (size_t i = 0; i < sizeof tests / sizeof *tests; i++) test_register(tests[i]);
    return test_main(argc, argv);
}
