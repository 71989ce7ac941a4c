#include "common/net/link.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/net/net_fixture.h"

/* Our end of a link and, as plain sockets, the peer's. What the link told is kept as words. */
struct world {
    struct fixture *f;
    struct link *k;
    uint16_t port;
    int listener, peer; /* -1 = none */
    char told[1024];
    enum status why;
    bool says_hello, is_closed;
    struct link_request hello;
    char frame[64];
};

static void tell(struct world *w, const char *word)
{
    if (w->told[0] != '\0') strcat(w->told, " ");
    strcat(w->told, word);
}

static void on_hello_answered(struct link_request *r, enum status result, struct piece answer)
{
    struct world *w = CONTAINER_OF(r, struct world, hello);
    if (result != STATUS_OK)
        tell(w, "hello-failed");
    else if (answer.slice.n == 6 && memcmp(answer.slice.at + 4, "ok", 2) == 0)
        link_accept(w->k);
    else
        link_reject(w->k, STATUS_DENIED);
}

/* A request or answer: correlation id, then text. */
static struct message framed_text(int32_t id, const char *text)
{
    struct writer writer;
    struct message m;
    writer_init(&writer, NULL);
    write_int32(&writer, id);
    write_raw(&writer, slice_of_text(text));
    assert_int_equal(writer_finish(&writer, &m), STATUS_OK);
    return m;
}

static void on_connected(void *owner, struct link *k)
{
    struct world *w = owner;
    tell(w, "connected");
    if (!w->says_hello) {
        link_accept(k);
        return;
    }
    int32_t id = link_correlation_id(k);
    struct message m = framed_text(id, "hello");
    link_hello_start(k, &w->hello, id, &m, on_hello_answered);
}

static void on_up(void *owner, struct link *k)
{
    tell(owner, "up");
}

static void on_down(void *owner, struct link *k, enum status why)
{
    struct world *w = owner;
    w->why = why;
    tell(w, "down");
}

static void on_failed(void *owner, struct link *k, enum status why)
{
    struct world *w = owner;
    w->why = why;
    tell(w, "failed");
}

static void on_proven_dead(void *owner, struct link *k)
{
    tell(owner, "dead");
}

static void on_frame(void *owner, struct link *k, struct piece frame)
{
    struct world *w = owner;
    tell(w, "frame");
    slice_to_text(frame.slice, w->frame, sizeof w->frame);
}

static const struct link_events events = {
    .on_connected = on_connected,
    .on_up = on_up,
    .on_down = on_down,
    .on_failed = on_failed,
    .on_proven_dead = on_proven_dead,
    .on_frame = on_frame,
};

/* Milliseconds small enough for a test. */
static struct link_opts opts_of(struct world *w)
{
    return (struct link_opts){
        .env = w->f->env,
        .name = "broker2",
        .to = { .host = "127.0.0.1", .port = w->port },
        .events = &events,
        .owner = w,
        .dial_ms = 500,
        .hello_ms = 80,
        .backoff_min_ms = 10,
        .backoff_max_ms = 40,
        .silence_ms = 400, /* a busy machine stands still for longer than one thinks */
    };
}

static void world_init(struct world *w, struct fixture *f)
{
    *w = (struct world){ .f = f, .peer = -1 };
    w->listener = plain_listen(&w->port);
}

static void world_open(struct world *w, struct fixture *f)
{
    world_init(w, f);
    struct link_opts opts = opts_of(w);
    w->k = link_new(&opts);
}

static void accept_peer(struct world *w)
{
    if (w->peer >= 0) close(w->peer);
    RUN_UNTIL(w->f, (w->peer = accept(w->listener, NULL, NULL)) >= 0);
}

static void on_closed(void *arg)
{
    ((struct world *)arg)->is_closed = true;
}

static void world_close(struct world *w)
{
    link_close(w->k, on_closed, w);
    assert_false(w->is_closed);
    RUN_UNTIL(w->f, w->is_closed);
    if (w->peer >= 0) close(w->peer);
    if (w->listener >= 0) close(w->listener);
}

static void open_and_come_up(struct world *w, struct fixture *f)
{
    world_open(w, f);
    accept_peer(w);
    RUN_UNTIL(f, link_is_up(w->k) && strstr(w->told, "up") != NULL);
    assert_string_equal(w->told, "connected up");
    w->told[0] = '\0';
}

/* ---- requests ---- */

struct ask {
    struct link_request request;
    int calls;
    enum status result;
    char answer[64];
    int32_t id;
};

static void on_answer(struct link_request *r, enum status result, struct piece answer)
{
    struct ask *a = CONTAINER_OF(r, struct ask, request);
    a->calls++;
    a->result = result;
    if (result == STATUS_OK)
        slice_to_text(slice_of(answer.slice.at + 4, answer.slice.n - 4), a->answer,
                      sizeof a->answer);
}

static void ask_start(struct world *w, struct ask *a, const char *text, uint64_t timeout_ms)
{
    *a = (struct ask){ .id = link_correlation_id(w->k) };
    struct message m = framed_text(a->id, text);
    link_request_start(w->k, &a->request, a->id, &m, timeout_ms, on_answer);
    assert_int_equal(a->calls, 0); /* never from inside */
}

static void peer_says(struct world *w, int32_t id, const char *text)
{
    char bytes[64];
    uint32_t wire = htonl((uint32_t)id);
    memcpy(bytes, &wire, 4);
    memcpy(bytes + 4, text, strlen(text));
    plain_send_frame(w->peer, bytes, 4 + strlen(text));
}

TEST(a_link_that_is_up_asks_and_hears_each_answer_once)
{
    struct world w;
    struct ask a, b;
    open_and_come_up(&w, *state);
    assert_int_equal(link_generation(w.k), 1);
    ask_start(&w, &a, "first", 1000);
    ask_start(&w, &b, "second", 1000);
    fixture_run_ms(w.f, 5);
    assert_string_equal(plain_frame(w.peer) + 4, "first");
    assert_string_equal(plain_frame(w.peer) + 4, "second");
    peer_says(&w, b.id, "two");
    peer_says(&w, a.id, "one");
    RUN_UNTIL(w.f, a.calls + b.calls == 2);
    assert_string_equal(a.answer, "one");
    assert_string_equal(b.answer, "two");
    assert_int_equal(link_requests(w.k), 0);
    assert_string_equal(w.told, "");
    world_close(&w);
    assert_string_equal(w.told, "down");
    assert_int_equal(w.why, STATUS_CANCELED);
}

TEST(a_late_answer_is_nobodys_and_harms_nobody)
{
    struct world w;
    struct ask a, b;
    open_and_come_up(&w, *state);
    ask_start(&w, &a, "slow", 20);
    RUN_UNTIL(w.f, a.calls == 1);
    assert_int_equal(a.result, STATUS_TIMED_OUT);
    assert_true(link_request_was_sent(&a.request));
    peer_says(&w, a.id, "sorry");
    ask_start(&w, &b, "again", 1000);
    peer_says(&w, b.id, "ok");
    RUN_UNTIL(w.f, b.calls == 1);
    assert_int_equal(b.result, STATUS_OK);
    assert_string_equal(w.told, "");
    world_close(&w);
}

TEST(a_canceled_request_is_called_back_once_with_canceled)
{
    struct world w;
    struct ask a;
    open_and_come_up(&w, *state);
    ask_start(&w, &a, "never mind", 1000);
    link_request_cancel(&a.request);
    link_request_cancel(&a.request);
    assert_int_equal(a.calls, 0);
    fixture_run_ms(w.f, 2);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.result, STATUS_CANCELED);
    world_close(&w);
    assert_int_equal(a.calls, 1);
}

TEST(requests_end_with_their_link)
{
    struct world w;
    struct ask a, b;
    open_and_come_up(&w, *state);
    ask_start(&w, &a, "request", 1000);
    fixture_run_ms(w.f, 2);
    close(w.peer);
    w.peer = -1;
    RUN_UNTIL(w.f, a.calls == 1);
    assert_int_equal(a.result, STATUS_CLOSED);
    accept_peer(&w);
    RUN_UNTIL(w.f, link_is_up(w.k));
    ask_start(&w, &b, "request", 1000);
    world_close(&w);
    assert_int_equal(b.calls, 1);
    assert_int_equal(b.result, STATUS_CANCELED);
}

TEST(what_is_asked_before_the_link_is_up_waits_for_it)
{
    struct world w;
    struct ask a;
    world_init(&w, *state);
    w.says_hello = true;
    struct link_opts opts = opts_of(&w);
    w.k = link_new(&opts);
    ask_start(&w, &a, "early", 1000);
    accept_peer(&w);
    RUN_UNTIL(w.f, link_state(w.k) == LINK_HELLO);
    fixture_run_ms(w.f, 5);
    const char *hello = plain_frame(w.peer);
    assert_string_equal(hello + 4, "hello");
    int32_t hello_id = w.hello.correlation_id;
    assert_string_equal(plain_frame(w.peer), ""); /* the hello is alone */
    peer_says(&w, hello_id, "ok");
    fixture_run_ms(w.f, 5);
    assert_string_equal(plain_frame(w.peer) + 4, "early");
    peer_says(&w, a.id, "answer");
    RUN_UNTIL(w.f, a.calls == 1);
    assert_string_equal(a.answer, "answer");
    assert_string_equal(w.told, "connected up");
    world_close(&w);
}

TEST(beyond_its_bounds_a_link_is_busy)
{
    struct world w;
    struct ask a, b;
    static char big[64 << 10];
    world_init(&w, *state);
    struct link_opts opts = opts_of(&w);
    opts.requests_max = 1;
    opts.out_bytes_max = sizeof big;
    opts.silence_ms = 100000;
    w.k = link_new(&opts);
    accept_peer(&w);
    RUN_UNTIL(w.f, link_is_up(w.k));
    ask_start(&w, &a, "one", 1000);
    ask_start(&w, &b, "one too many", 1000);
    RUN_UNTIL(w.f, b.calls == 1);
    assert_int_equal(b.result, STATUS_BUSY);
    assert_false(link_request_was_sent(&b.request));
    enum status s = STATUS_OK;
    for (int i = 0; i < 1000 && s == STATUS_OK; i++) {
        struct message m = message_of(big, sizeof big);
        s = link_send(w.k, &m);
        assert_true(link_queued_bytes(w.k) <= 2 * sizeof big + 100);
        if (i % 8 == 7) fixture_run_ms(w.f, 1);
    }
    assert_int_equal(s, STATUS_BUSY);
    world_close(&w);
}

/* ---- up and down ---- */

TEST(a_hello_that_is_refused_is_no_link)
{
    struct world w;
    world_init(&w, *state);
    w.says_hello = true;
    struct link_opts opts = opts_of(&w);
    w.k = link_new(&opts);
    accept_peer(&w);
    RUN_UNTIL(w.f, w.hello.link != NULL);
    peer_says(&w, w.hello.correlation_id, "no");
    RUN_UNTIL(w.f, strstr(w.told, "failed") != NULL);
    assert_string_equal(w.told, "connected failed");
    assert_int_equal(w.why, STATUS_DENIED);
    assert_int_equal(link_last_failure(w.k), STATUS_DENIED);
    accept_peer(&w); /* tries again */
    RUN_UNTIL(w.f, strstr(w.told, "failed connected") != NULL);
    world_close(&w);
}

TEST(a_hello_that_is_not_answered_ends_at_its_deadline)
{
    struct world w;
    world_init(&w, *state);
    w.says_hello = true;
    struct link_opts opts = opts_of(&w);
    w.k = link_new(&opts);
    accept_peer(&w);
    RUN_UNTIL(w.f, strstr(w.told, "failed") != NULL);
    assert_string_equal(w.told, "connected hello-failed failed");
    assert_int_equal(w.why, STATUS_TIMED_OUT);
    world_close(&w);
}

TEST(a_refused_dial_is_tried_again_later_and_proves_nothing)
{
    struct world w;
    struct ask a;
    world_init(&w, *state);
    close(w.listener);
    struct link_opts opts = opts_of(&w);
    w.k = link_new(&opts);
    RUN_UNTIL(w.f, strcmp(w.told, "failed failed failed") == 0);
    assert_int_equal(w.why, STATUS_REFUSED);
    assert_true(link_next_dial_us(w.k) > 0);
    ask_start(&w, &a, "anybody", 1000);
    RUN_UNTIL(w.f, a.calls == 1);
    assert_int_equal(a.result, STATUS_REFUSED);
    assert_false(link_request_was_sent(&a.request));
    w.told[0] = '\0';
    w.listener = plain_listen(&w.port);
    accept_peer(&w);
    RUN_UNTIL(w.f, link_is_up(w.k));
    world_close(&w);
}

TEST(an_end_and_a_refusal_at_once_prove_the_process_dead)
{
    struct world w;
    open_and_come_up(&w, *state);
    close(w.listener);
    w.listener = -1;
    close(w.peer);
    w.peer = -1;
    RUN_UNTIL(w.f, strstr(w.told, "dead") != NULL);
    assert_string_equal(w.told, "down dead");
    fixture_run_ms(w.f, 60);
    assert_null(strstr(strstr(w.told, "dead") + 1, "dead")); /* once */
    assert_non_null(strstr(w.told, "dead failed"));
    world_close(&w);
}

TEST(an_end_and_a_redial_that_succeeds_prove_nothing)
{
    struct world w;
    open_and_come_up(&w, *state);
    close(w.peer);
    w.peer = -1;
    accept_peer(&w);
    RUN_UNTIL(w.f, link_generation(w.k) == 2 && link_is_up(w.k));
    fixture_run_ms(w.f, 2);
    assert_string_equal(w.told, "down connected up");
    assert_int_equal(w.why, STATUS_CLOSED);
    world_close(&w);
}

/* The kernel takes connections for a dying process until its listener is closed. */
TEST(a_redial_that_nobody_answers_before_the_refusal_proves_it_too)
{
    struct world w;
    open_and_come_up(&w, *state);
    w.says_hello = true;
    close(w.peer);
    w.peer = -1;
    RUN_UNTIL(w.f, link_state(w.k) == LINK_HELLO);
    close(w.listener);
    w.listener = -1;
    RUN_UNTIL(w.f, strstr(w.told, "dead") != NULL);
    assert_memory_equal(w.told, "down connected ", 15);
    world_close(&w);
}

/* As if its listener were closed while the dial arrives: a full queue drops it, too. */
TEST(a_redial_that_the_kernel_drops_is_repeated_and_proves_it_too)
{
    struct world w;
    open_and_come_up(&w, *state);
    assert_int_equal(listen(w.listener, 0), 0);
    int other = plain_connect(w.port);
    close(w.peer);
    w.peer = -1;
    fixture_run_ms(w.f, 20);
    assert_int_equal(link_state(w.k), LINK_DIALING);
    close(w.listener);
    w.listener = -1;
    fixture_run_ms(w.f, 200);
    assert_non_null(strstr(w.told, "dead"));
    close(other);
    world_close(&w);
}

TEST(a_link_that_we_cut_proves_nothing)
{
    struct world w;
    open_and_come_up(&w, *state);
    close(w.listener);
    w.listener = -1;
    link_cut(w.k);
    assert_string_equal(w.told, ""); /* never from inside */
    RUN_UNTIL(w.f, strstr(w.told, "failed failed") != NULL);
    assert_memory_equal(w.told, "down failed", 11);
    assert_null(strstr(w.told, "dead"));
    world_close(&w);
}

TEST(a_peer_that_drops_each_link_is_not_redialed_without_pause)
{
    struct world w;
    open_and_come_up(&w, *state);
    uint64_t begin_us = env_clock_us(w.f->env);
    for (int i = 0; i < 8; i++) {
        accept_peer(&w); /* closes the one before */
        RUN_UNTIL(w.f, link_is_up(w.k));
    }
    assert_true(env_clock_us(w.f->env) - begin_us >= 7 * 10000 / 2);
    assert_in_range(link_generation(w.k), 8, 10);
    world_close(&w);
}

TEST(a_moved_peer_is_dialed_at_its_new_address)
{
    struct world w;
    open_and_come_up(&w, *state);
    struct env_address to = { .host = "127.0.0.1", .port = w.port };
    link_move(w.k, &to); /* the same: nothing */
    fixture_run_ms(w.f, 5);
    assert_string_equal(w.told, "");
    close(w.listener);
    w.port = 0;
    w.listener = plain_listen(&w.port);
    to.port = w.port;
    link_move(w.k, &to);
    accept_peer(&w);
    RUN_UNTIL(w.f, link_is_up(w.k));
    fixture_run_ms(w.f, 2);
    assert_string_equal(w.told, "down connected up");
    assert_int_equal(link_address(w.k)->port, w.port);
    struct env_address gone = { .host = "127.0.0.1", .port = 1 };
    link_move(w.k, &gone);
    link_move(w.k, &to); /* while the first is dialed, or before */
    accept_peer(&w);
    RUN_UNTIL(w.f, link_is_up(w.k));
    world_close(&w);
}

TEST(a_link_on_demand_dials_when_it_is_asked)
{
    struct world w;
    struct ask a, b;
    world_init(&w, *state);
    struct link_opts opts = opts_of(&w);
    opts.mode = LINK_ON_DEMAND;
    w.k = link_new(&opts);
    fixture_run_ms(w.f, 20);
    assert_int_equal(link_state(w.k), LINK_DOWN);
    ask_start(&w, &a, "now", 1000);
    accept_peer(&w);
    RUN_UNTIL(w.f, link_is_up(w.k));
    fixture_run_ms(w.f, 2);
    assert_string_equal(plain_frame(w.peer) + 4, "now");
    close(w.peer);
    w.peer = -1;
    RUN_UNTIL(w.f, a.calls == 1);
    close(w.listener);
    w.listener = -1;
    fixture_run_ms(w.f, 30);
    assert_int_equal(link_state(w.k), LINK_DOWN);
    assert_string_equal(w.told, "connected up down");
    ask_start(&w, &b, "again", 1000);
    RUN_UNTIL(w.f, b.calls == 1);
    assert_int_equal(b.result, STATUS_REFUSED);
    world_close(&w);
}

TEST(redial_now_does_not_wait_for_the_back_off)
{
    struct world w;
    world_init(&w, *state);
    close(w.listener);
    struct link_opts opts = opts_of(&w);
    opts.backoff_min_ms = opts.backoff_max_ms = 100000;
    w.k = link_new(&opts);
    RUN_UNTIL(w.f, strcmp(w.told, "failed") == 0);
    w.listener = plain_listen(&w.port);
    link_redial_now(w.k);
    link_redial_now(w.k);
    accept_peer(&w);
    RUN_UNTIL(w.f, link_is_up(w.k));
    world_close(&w);
}

/* ---- peers that misbehave ---- */

TEST(a_peer_that_says_nothing_for_long_is_cut)
{
    struct world w;
    struct ask a, b;
    open_and_come_up(&w, *state);
    ask_start(&w, &a, "one", 20); /* shorter than silence_ms: the link stays */
    RUN_UNTIL(w.f, a.calls == 1);
    fixture_run_ms(w.f, 2);
    assert_true(link_is_up(w.k));
    ask_start(&w, &b, "two", 450);
    RUN_UNTIL(w.f, b.calls == 1);
    fixture_run_ms(w.f, 2);
    assert_string_equal(w.told, "down");
    assert_int_equal(w.why, STATUS_TIMED_OUT);
    world_close(&w);
}

TEST(a_peer_that_answers_others_is_not_cut_for_one_slow_request)
{
    struct world w;
    struct ask slow, a;
    open_and_come_up(&w, *state);
    ask_start(&w, &slow, "slow", 600); /* longer than silence_ms */
    while (slow.calls == 0) {
        ask_start(&w, &a, "fast", 1000);
        peer_says(&w, a.id, "ok");
        RUN_UNTIL(w.f, a.calls == 1);
        fixture_run_ms(w.f, 15);
    }
    RUN_UNTIL(w.f, slow.calls == 1);
    assert_int_equal(slow.result, STATUS_TIMED_OUT);
    fixture_run_ms(w.f, 2);
    assert_string_equal(w.told, "");
    world_close(&w);
}

TEST(a_peer_that_takes_no_bytes_is_cut)
{
    struct world w;
    enum { BIG = 12 << 20 };
    char *big = calloc(1, BIG);
    open_and_come_up(&w, *state);
    struct message m = message_of(big, BIG);
    assert_int_equal(link_send(w.k, &m), STATUS_OK);
    RUN_UNTIL(w.f, w.told[0] != '\0');
    assert_memory_equal(w.told, "down", 4);
    assert_int_equal(w.why, STATUS_TIMED_OUT);
    world_close(&w);
    free(big);
}

TEST(bytes_that_are_no_frame_cut_the_link_with_one_line)
{
    struct world w;
    open_and_come_up(&w, *state);
    plain_send(w.peer, "HTTP/1.1 400 Bad Request\r\n", 26);
    RUN_UNTIL(w.f, w.told[0] != '\0');
    assert_int_equal(w.why, STATUS_MALFORMED);
    assert_non_null(
        strstr(fixture_lines(w.f), "sent an invalid frame peer=broker2 address=127.0.0.1:"));
    world_close(&w);
}

TEST(an_answer_to_nothing_is_a_frame_or_an_end)
{
    static const struct link_events deaf = { .on_down = on_down };
    struct world w;
    open_and_come_up(&w, *state);
    peer_says(&w, -7, "push");
    RUN_UNTIL(w.f, w.told[0] != '\0');
    assert_string_equal(w.told, "frame");
    world_close(&w);
    world_init(&w, *state);
    struct link_opts opts = opts_of(&w);
    opts.events = &deaf;
    w.k = link_new(&opts);
    accept_peer(&w);
    RUN_UNTIL(w.f, link_is_up(w.k)); /* no on_connected: up at once */
    fixture_run_ms(w.f, 2);
    peer_says(&w, 99, "what");
    RUN_UNTIL(w.f, w.told[0] != '\0');
    assert_int_equal(w.why, STATUS_MALFORMED);
    world_close(&w);
}

TEST(on_a_link_of_frames_only_every_frame_is_the_owners)
{
    struct world w;
    world_init(&w, *state);
    struct link_opts opts = opts_of(&w);
    opts.frames = LINK_FRAMES_ONLY;
    w.k = link_new(&opts);
    accept_peer(&w);
    RUN_UNTIL(w.f, link_is_up(w.k));
    plain_send_text(w.peer, "any bytes");
    RUN_UNTIL(w.f, strstr(w.told, "frame") != NULL);
    assert_string_equal(w.frame, "any bytes");
    world_close(&w);
}

TEST(frames_leave_in_order_and_only_while_up)
{
    struct world w;
    world_init(&w, *state);
    struct link_opts opts = opts_of(&w);
    w.k = link_new(&opts);
    struct message m = message_of_text("too early");
    assert_int_equal(link_send(w.k, &m), STATUS_CLOSED);
    accept_peer(&w);
    RUN_UNTIL(w.f, link_is_up(w.k));
    for (int i = 0; i < 3; i++) {
        char text[] = "frame0";
        text[5] = (char)('0' + i);
        m = message_of_text(text);
        assert_int_equal(link_send(w.k, &m), STATUS_OK);
    }
    assert_int_equal(link_queued_bytes(w.k), 30);
    fixture_run_ms(w.f, 5);
    assert_string_equal(plain_frame(w.peer), "frame0");
    assert_string_equal(plain_frame(w.peer), "frame1");
    assert_string_equal(plain_frame(w.peer), "frame2");
    assert_int_equal(link_queued_bytes(w.k), 0);
    world_close(&w);
}

TEST(closing_while_dialing_ends_well)
{
    struct world w;
    struct ask a;
    world_open(&w, *state);
    ask_start(&w, &a, "never", 1000);
    world_close(&w);
    assert_int_equal(a.calls, 1);
    assert_int_equal(a.result, STATUS_CANCELED);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
