#include "common/net/listener.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/net/net_fixture.h"

enum { SLOTS_MAX = 256 };

/* A server whose test decides when and how each request is answered. */
struct server {
    struct fixture *f;
    struct account account;
    struct listener *listener;
    struct connection *connection; /* the last one opened; NULL once it is closed */
    struct reply_slot *slots[SLOTS_MAX];
    char texts[SLOTS_MAX][64];
    size_t n, gone;
    bool keeps_frames, echoes, closes_in_frame, calls_bad_input;
    struct piece frames[SLOTS_MAX];
    int closed;
    size_t used_bytes_max; /* when one was closed */
    enum status why;
    bool is_listener_closed;
    struct slice big;       /* the answer to all, at once */
    struct env_timer *look; /* rings a turn after the first request */
};

static void on_look(struct env_timer *t);

static void on_gone(struct reply_slot *slot)
{
    struct server *s = slot->user;
    s->gone++;
    assert_null(reply_slot_connection(slot));
}

static void answer(struct server *s, size_t i, const char *text)
{
    struct message m = message_of_text(text);
    reply_slot_send(s->slots[i], &m);
    s->slots[i] = NULL;
}

static void on_open(void *owner, struct connection *c)
{
    ((struct server *)owner)->connection = c;
}

static void on_frame(void *owner, struct connection *c, struct reply_slot *slot, struct piece frame)
{
    struct server *s = owner;
    assert_true(s->n < SLOTS_MAX);
    size_t i = s->n++;
    s->slots[i] = slot;
    slot->user = s;
    slot->on_gone = on_gone;
    slice_to_text(frame.slice, s->texts[i], sizeof s->texts[i]);
    if (s->calls_bad_input) connection_bad_input(c, "no such request", frame.slice);
    if (s->keeps_frames)
        s->frames[i] = frame;
    else
        buf_unref(frame.buf);
    if (s->echoes) answer(s, i, s->texts[i]);
    if (s->look != NULL && i == 0) env_timer_start(s->f->env, s->look, 0, on_look);
    if (s->big.n > 0) {
        struct message m = message_of((const char *)s->big.at, s->big.n);
        reply_slot_send(s->slots[i], &m);
        s->slots[i] = NULL;
    }
    if (s->closes_in_frame) connection_close(c);
}

static void on_closed(void *owner, struct connection *c, enum status why)
{
    struct server *s = owner;
    if (s->connection == c) s->connection = NULL;
    s->closed++;
    if (s->account.used_bytes > s->used_bytes_max) s->used_bytes_max = s->account.used_bytes;
    s->why = why;
}

static const struct listener_events events = {
    .on_open = on_open,
    .connection = { .on_frame = on_frame, .on_closed = on_closed },
};

static void server_open(struct server *s, struct fixture *f, struct connection_limits limits)
{
    struct err err;
    memset(s, 0, sizeof *s);
    s->f = f;
    account_init(&s->account, 64 << 20);
    struct listener_opts opts = {
        .env = f->env,
        .name = "kafka",
        .at = { .host = "127.0.0.1" },
        .account = &s->account,
        .events = &events,
        .owner = s,
        .limits = limits,
    };
    assert_int_equal(listener_open(&opts, &s->listener, &err), STATUS_OK);
}

static int server_connect(struct server *s)
{
    s->connection = NULL;
    int fd = plain_connect(listener_port(s->listener));
    RUN_UNTIL(s->f, s->connection != NULL);
    return fd;
}

static void on_listener_closed(void *arg)
{
    ((struct server *)arg)->is_listener_closed = true;
}

/* Open slots are answered after their connection is gone, which must be harmless. */
static void server_close(struct server *s)
{
    listener_close(s->listener, on_listener_closed, s);
    assert_false(s->is_listener_closed);
    RUN_UNTIL(s->f, s->is_listener_closed);
    for (size_t i = 0; i < s->n; i++) {
        if (s->slots[i] != NULL) answer(s, i, "too late");
        buf_unref(s->frames[i].buf);
    }
    assert_int_equal(s->account.used_bytes, 0);
}

/* ---- order ---- */

TEST(answers_leave_in_the_order_of_the_requests)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ 0 });
    int fd = server_connect(&s);
    plain_send_text(fd, "request1");
    plain_send_text(fd, "request2");
    plain_send_text(fd, "request3");
    RUN_UNTIL(s.f, s.n == 3);
    assert_string_equal(s.texts[0], "request1");
    assert_string_equal(s.texts[2], "request3");
    answer(&s, 2, "three");
    answer(&s, 1, "two");
    fixture_run_ms(s.f, 5);
    assert_string_equal(plain_frame(fd), "");
    assert_int_equal(connection_requests(s.connection), 3);
    answer(&s, 0, "one");
    fixture_run_ms(s.f, 5);
    assert_string_equal(plain_frame(fd), "one");
    assert_string_equal(plain_frame(fd), "two");
    assert_string_equal(plain_frame(fd), "three");
    assert_int_equal(listener_stats(s.listener)->writes, 1); /* one write a turn */
    assert_int_equal(connection_requests(s.connection), 0);
    server_close(&s);
    close(fd);
}

TEST(a_request_that_wants_no_answer_holds_nobody_up)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ 0 });
    int fd = server_connect(&s);
    plain_send_text(fd, "request1");
    plain_send_text(fd, "acks=0..");
    plain_send_text(fd, "request3");
    RUN_UNTIL(s.f, s.n == 3);
    answer(&s, 2, "three");
    answer(&s, 0, "one");
    reply_slot_skip(s.slots[1]);
    s.slots[1] = NULL;
    fixture_run_ms(s.f, 5);
    assert_string_equal(plain_frame(fd), "one");
    assert_string_equal(plain_frame(fd), "three");
    assert_string_equal(plain_frame(fd), "");
    server_close(&s);
    close(fd);
}

TEST(a_request_that_lets_others_pass_is_answered_when_it_can_be)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ 0 });
    int fd = server_connect(&s);
    plain_send_text(fd, "request1");
    plain_send_text(fd, "request2");
    plain_send_text(fd, "request3");
    RUN_UNTIL(s.f, s.n == 3);
    reply_slot_let_pass(s.slots[0]);
    answer(&s, 2, "three");
    fixture_run_ms(s.f, 5);
    assert_string_equal(plain_frame(fd), ""); /* the second one lets nobody pass */
    answer(&s, 1, "two");
    fixture_run_ms(s.f, 5);
    assert_string_equal(plain_frame(fd), "two");
    assert_string_equal(plain_frame(fd), "three");
    assert_int_equal(connection_requests(s.connection), 1);
    answer(&s, 0, "one");
    fixture_run_ms(s.f, 5);
    assert_string_equal(plain_frame(fd), "one");
    server_close(&s);
    close(fd);
}

/* ---- ends ---- */

TEST(who_holds_a_slot_is_told_that_nobody_waits_any_more)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ 0 });
    int fd = server_connect(&s);
    plain_send_text(fd, "request1");
    plain_send_text(fd, "request2");
    RUN_UNTIL(s.f, s.n == 2);
    answer(&s, 1, "never seen");
    close(fd);
    RUN_UNTIL(s.f, s.closed == 1);
    assert_int_equal(s.why, STATUS_CLOSED);
    assert_int_equal(s.gone, 1); /* the answered one is nobody's business */
    server_close(&s);
}

TEST(a_connection_may_be_closed_from_inside_on_frame)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ 0 });
    s.closes_in_frame = true;
    int fd = server_connect(&s);
    plain_send(fd, "\0\0\0\10request1\0\0\0\10request2", 24);
    RUN_UNTIL(s.f, s.closed == 1);
    assert_int_equal(s.n, 1);
    assert_int_equal(s.why, STATUS_CANCELED);
    fixture_run_ms(s.f, 5);
    assert_true(plain_is_closed(fd));
    server_close(&s);
    close(fd);
}

TEST(a_drained_connection_answers_what_it_has_and_closes)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ 0 });
    int fd = server_connect(&s);
    plain_send_text(fd, "request1");
    RUN_UNTIL(s.f, s.n == 1);
    connection_drain(s.connection);
    plain_send_text(fd, "request2");
    fixture_run_ms(s.f, 10);
    assert_int_equal(s.n, 1);
    assert_int_equal(s.closed, 0);
    answer(&s, 0, "one");
    RUN_UNTIL(s.f, s.closed == 1);
    assert_string_equal(plain_frame(fd), "one");
    fixture_run_ms(s.f, 2);
    assert_true(plain_is_closed(fd));
    server_close(&s);
    close(fd);
}

static void finish_with_a_request_in_flight(struct server *s, int fd)
{
    plain_send_text(fd, "request1");
    RUN_UNTIL(s->f, s->n == 1);
    connection_finish(s->connection);
    plain_send_text(fd, "request2");
    answer(s, 0, "one");
}

TEST(a_finished_connection_discards_later_requests_until_its_client_closes)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ 0 });
    int fd = server_connect(&s);
    finish_with_a_request_in_flight(&s, fd);
    for (uint64_t i = 3; i < 6; i++) { /* a reset would make one of these sends fail */
        plain_send_text(fd, "request.");
        RUN_UNTIL(s.f, listener_stats(s.listener)->bytes_in == i * (4 + strlen("request.")));
    }
    assert_string_equal(plain_frame(fd), "one");
    assert_true(plain_is_closed(fd));
    assert_int_equal(s.closed, 0);
    close(fd);
    RUN_UNTIL(s.f, s.closed == 1);
    assert_int_equal(s.n, 1);
    server_close(&s);
}

TEST(a_finished_connection_ends_by_itself_if_its_client_never_closes)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ .progress_ms = 200 });
    int fd = server_connect(&s);
    finish_with_a_request_in_flight(&s, fd);
    RUN_UNTIL(s.f, s.closed == 1);
    assert_int_equal(s.n, 1);
    assert_int_equal(listener_stats(s.listener)->bad_input, 0);
    server_close(&s);
    close(fd);
}

/* ---- limits ---- */

TEST(at_the_limit_of_requests_reading_stops_until_one_is_answered)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ .requests_max = 3 });
    int fd = server_connect(&s);
    for (int i = 0; i < 10; i++) plain_send_text(fd, "request.");
    fixture_run_ms(s.f, 10);
    assert_int_equal(s.n, 3);
    assert_int_equal(listener_stats(s.listener)->paused, 1);
    answer(&s, 0, "one");
    fixture_run_ms(s.f, 5);
    assert_int_equal(s.n, 4);
    for (size_t i = 1; i < 10; i++) {
        RUN_UNTIL(s.f, s.n > i);
        answer(&s, i, "next");
    }
    fixture_run_ms(s.f, 5);
    assert_int_equal(s.n, 10);
    server_close(&s);
    close(fd);
}

TEST(who_takes_no_answers_is_not_read)
{
    struct server s;
    enum { ANSWER = 4 << 20 };
    static char big[ANSWER];
    server_open(&s, *state, (struct connection_limits){ .out_bytes_max = ANSWER });
    int fd = server_connect(&s);
    for (int i = 0; i < 20; i++) {
        plain_send_text(fd, "request.");
        fixture_run_ms(s.f, 2);
        if (s.n > 0 && s.slots[s.n - 1] != NULL) {
            struct message m = message_of(big, ANSWER);
            reply_slot_send(s.slots[s.n - 1], &m);
            s.slots[s.n - 1] = NULL;
        }
    }
    size_t stopped_at = s.n;
    assert_in_range(stopped_at, 1, 10);
    assert_true(connection_out_bytes(s.connection) <= 2 * ANSWER);
    s.echoes = true;
    static char away[1 << 16];
    RUN_UNTIL(s.f,
              (plain_recv(fd, away, sizeof away), plain_recv(fd, away, sizeof away), s.n == 20));
    server_close(&s);
    close(fd);
}

TEST(when_memory_is_short_reading_stops_between_frames_and_goes_on_by_itself)
{
    struct server s;
    static char frame[40000];
    server_open(&s, *state, (struct connection_limits){ 0 });
    s.account.limit_bytes = 100000;
    s.keeps_frames = true;
    int fd = server_connect(&s);
    for (int i = 0; i < 8; i++) plain_send_frame(fd, frame, sizeof frame);
    fixture_run_ms(s.f, 20);
    size_t before = s.n;
    assert_in_range(before, 1, 4);
    assert_true(s.account.used_bytes < 300000);
    for (size_t i = 0; i < before; i++) { /* the frames are done with */
        buf_unref(s.frames[i].buf);
        s.frames[i].buf = NULL;
    }
    s.keeps_frames = false;
    RUN_UNTIL(s.f, s.n == 8);
    server_close(&s);
    close(fd);
}

TEST(while_there_is_far_too_little_memory_whole_requests_wait_too)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ 0 });
    s.echoes = true;
    int fd = server_connect(&s);
    fixture_run_ms(s.f, 5); /* it reads */
    size_t flood = s.account.limit_bytes / 4 * 5;
    account_add(&s.account, flood);
    plain_send_text(fd, "request1");
    fixture_run_ms(s.f, 10);
    assert_int_equal(s.n, 0);
    account_subtract(&s.account, flood);
    RUN_UNTIL(s.f, s.n == 1);
    server_close(&s);
    close(fd);
}

/* Found by CI: who had sent all of it was cut, because strangers who had not held the memory. */
TEST(a_whole_request_is_served_in_the_end_though_the_memory_stays_full)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ .progress_short_ms = 60 });
    s.echoes = true;
    int fd = server_connect(&s);
    fixture_run_ms(s.f, 5); /* it reads */
    size_t flood = s.account.limit_bytes / 4 * 5;
    account_add(&s.account, flood);
    plain_send_text(fd, "request1");
    fixture_run_ms(s.f, 20);
    assert_int_equal(s.n, 0);
    RUN_UNTIL(s.f, s.n == 1 || s.closed > 0);
    assert_int_equal(s.closed, 0);
    char got[12];
    RUN_UNTIL(s.f, plain_recv(fd, got, sizeof got) == sizeof got);
    assert_memory_equal(got + 4, "request1", 8);
    account_subtract(&s.account, flood);
    server_close(&s);
    close(fd);
}

/* Who waits is woken below three quarters only, and others are served above that. */
TEST(who_was_paused_goes_on_though_the_memory_stays_short)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ .progress_short_ms = 500 });
    size_t limit = s.account.limit_bytes;
    int read = server_connect(&s);
    account_add(&s.account, 2 * limit);
    int unread = server_connect(&s);
    plain_send_text(read, "request1");
    plain_send_text(unread, "request2");
    fixture_run_ms(s.f, 20);
    account_subtract(&s.account, 2 * limit - limit / 5 * 4);
    RUN_UNTIL(s.f, s.n == 2 || s.closed > 0);
    assert_int_equal(s.closed, 0);
    account_subtract(&s.account, limit / 5 * 4);
    server_close(&s);
    close(read);
    close(unread);
}

/* Many producers of large requests flood the memory with nothing but room for them. */
TEST(a_large_frame_that_has_its_room_is_read_to_its_end_and_served)
{
    enum { PART = 20000, PARTS = 6 };
    static char part[PART];
    struct server s;
    server_open(&s, *state, (struct connection_limits){ .progress_short_ms = 2000 });
    int fd = server_connect(&s);
    uint32_t length = htonl(PARTS * PART);
    plain_send(fd, &length, 4);
    for (int i = 0; i < PARTS; i++) {
        RUN_UNTIL(s.f, i < 4 || s.account.used_bytes >= PARTS * PART);
        if (i == 4) account_add(&s.account, 2 * s.account.limit_bytes);
        plain_send(fd, part, PART);
        fixture_run_ms(s.f, 10);
    }
    RUN_UNTIL(s.f, s.n == 1 || s.closed > 0);
    assert_int_equal(s.closed, 0);
    account_subtract(&s.account, 2 * s.account.limit_bytes);
    assert_true(s.account.used_bytes < PART);
    server_close(&s);
    close(fd);
}

struct look {
    struct env_timer timer;
    struct server *server;
    size_t taken;
};

static void on_look(struct env_timer *t)
{
    struct look *l = CONTAINER_OF(t, struct look, timer);
    l->taken = l->server->n;
}

TEST(whose_answers_are_large_has_one_in_a_turn)
{
    enum { ANSWER = 2 << 20 };
    static char big[ANSWER];
    struct server s;
    server_open(&s, *state, (struct connection_limits){ 0 });
    struct look l = { .server = &s };
    int fd = server_connect(&s);
    fixture_run_ms(s.f, 5);
    s.big = slice_of(big, ANSWER);
    s.look = &l.timer;
    plain_send(fd, "\0\0\0\10request1\0\0\0\10request2\0\0\0\10request3", 36);
    RUN_UNTIL(s.f, s.n == 3);
    assert_int_equal(l.taken, 1); /* others had their turn */
    server_close(&s);
    close(fd);
}

TEST(a_frame_larger_than_the_limit_ends_the_connection)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ .frame_bytes_max = 1000 });
    int fd = server_connect(&s);
    plain_send(fd, "\0\0\3\351", 4);
    RUN_UNTIL(s.f, s.closed == 1);
    assert_int_equal(s.why, STATUS_TOO_BIG);
    assert_non_null(
        strstr(fixture_lines(s.f), "frame length 1001 is outside the range of 8 to 1000"));
    server_close(&s);
    close(fd);
}

/* The read that finds the end is given room like any other. */
TEST(many_that_hang_up_at_once_take_no_memory)
{
    enum { MANY = 100 };
    struct server s;
    int fds[MANY];
    server_open(&s, *state, (struct connection_limits){ 0 });
    for (int i = 0; i < MANY; i++) fds[i] = server_connect(&s);
    for (int i = 0; i < MANY; i++) close(fds[i]);
    RUN_UNTIL(s.f, s.closed == MANY);
    assert_int_equal(s.used_bytes_max, 0);
    server_close(&s);
}

/* ---- standing still ---- */

TEST(a_frame_that_does_not_go_on_ends_the_connection)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ .progress_ms = 60 });
    int fd = server_connect(&s);
    plain_send(fd, "\0\0\0\100half", 8);
    uint64_t begin_us = env_clock_us(s.f->env);
    while (s.closed == 0) { /* a byte now and then is no progress */
        fixture_run_ms(s.f, 10);
        assert_true(env_clock_us(s.f->env) - begin_us < 2000000);
        send(fd, "x", 1, MSG_NOSIGNAL);
    }
    assert_int_equal(s.why, STATUS_TIMED_OUT);
    assert_true(env_clock_us(s.f->env) - begin_us >= 55000);
    assert_non_null(strstr(fixture_lines(s.f), "first_bytes=\\x00\\x00\\x00@half"));
    assert_int_equal(listener_stats(s.listener)->timed_out, 1);
    server_close(&s);
    close(fd);
}

TEST(a_slow_frame_that_makes_progress_is_waited_for)
{
    struct server s;
    enum { STEP = 20 << 10, STEPS = 7 };
    static char bytes[STEP];
    server_open(&s, *state, (struct connection_limits){ .progress_ms = 1000 });
    int fd = server_connect(&s);
    uint32_t length = htonl(STEP * STEPS);
    plain_send(fd, &length, 4);
    for (int i = 0; i < STEPS; i++) {
        fixture_run_ms(s.f, 200);
        plain_send(fd, bytes, STEP);
    }
    RUN_UNTIL(s.f, s.n == 1);
    assert_int_equal(s.closed, 0);
    server_close(&s);
    close(fd);
}

TEST(a_connection_with_nothing_in_flight_ends_after_a_while)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ .idle_ms = 80 });
    int fd = server_connect(&s);
    for (int i = 0; i < 6; i++) { /* while it is used it stays */
        plain_send_text(fd, "request.");
        fixture_run_ms(s.f, 30);
        answer(&s, (size_t)i, "ok");
    }
    plain_send_text(fd, "patience");
    fixture_run_ms(s.f, 150);
    assert_int_equal(s.closed, 0); /* it waits for us, not we for it */
    answer(&s, 6, "ok");
    RUN_UNTIL(s.f, s.closed == 1);
    assert_int_equal(s.why, STATUS_TIMED_OUT);
    assert_string_equal(fixture_lines(s.f), ""); /* nothing worth a line */
    server_close(&s);
    close(fd);
}

TEST(who_takes_no_bytes_at_all_is_cut)
{
    struct server s;
    enum { ANSWER = 32 << 20 };
    char *big = calloc(1, ANSWER);
    server_open(&s, *state, (struct connection_limits){ .progress_ms = 80 });
    int fd = server_connect(&s);
    plain_send_text(fd, "request.");
    RUN_UNTIL(s.f, s.n == 1);
    struct message m = message_of(big, ANSWER);
    reply_slot_send(s.slots[0], &m);
    s.slots[0] = NULL;
    RUN_UNTIL(s.f, s.closed == 1);
    assert_int_equal(s.why, STATUS_TIMED_OUT);
    assert_non_null(strstr(fixture_lines(s.f), "does not read its responses"));
    server_close(&s);
    close(fd);
    free(big);
}

/* A consumer far away: its line takes an answer for as long as others are given to take something. */
TEST(who_takes_bytes_slowly_is_not_cut_though_memory_is_short)
{
    struct server s;
    enum { ANSWER = 32 << 20, LITTLE = 64 << 10 };
    static char taken[LITTLE];
    char *big = calloc(1, ANSWER);
    server_open(&s, *state, (struct connection_limits){ .progress_short_ms = 300 });
    int fd = server_connect(&s), size_bytes = LITTLE;
    assert_int_equal(setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size_bytes, sizeof size_bytes), 0);
    plain_send_text(fd, "request.");
    RUN_UNTIL(s.f, s.n == 1);
    struct message m = message_of(big, ANSWER);
    reply_slot_send(s.slots[0], &m);
    s.slots[0] = NULL;
    s.account.limit_bytes = 1;
    for (int i = 0; i < 60; i++) {
        fixture_run_ms(s.f, 25);
        plain_recv(fd, taken, sizeof taken);
    }
    assert_int_equal(s.closed, 0);
    RUN_UNTIL(s.f, s.closed == 1); /* it takes nothing any more */
    server_close(&s);
    close(fd);
    free(big);
}

TEST(while_memory_is_short_nobody_may_hold_any_and_stand_still)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ .progress_short_ms = 60 });
    int fd = server_connect(&s);
    plain_send(fd, "\0\0\0\100half", 8);
    fixture_run_ms(s.f, 200);
    assert_int_equal(s.closed, 0); /* there is enough for all */
    s.account.limit_bytes = 1;
    RUN_UNTIL(s.f, s.closed == 1);
    assert_int_equal(s.why, STATUS_TIMED_OUT);
    server_close(&s);
    close(fd);
}

TEST(frames_that_are_half_there_do_not_wait_for_each_other_for_ever)
{
    struct server s;
    enum { HALF = 100000 };
    static char half[HALF];
    int fd[8];
    server_open(&s, *state, (struct connection_limits){ .progress_short_ms = 60 });
    s.account.limit_bytes = 2 * HALF;
    uint32_t length = htonl(10 * HALF);
    for (int i = 0; i < 8; i++) {
        fd[i] = server_connect(&s);
        plain_send(fd[i], &length, 4);
        plain_send(fd[i], half, HALF);
    }
    RUN_UNTIL(s.f, s.closed > 0 && !account_is_full(&s.account));
    int honest = server_connect(&s);
    plain_send_text(honest, "request.");
    RUN_UNTIL(s.f, s.n == 1);
    server_close(&s);
    for (int i = 0; i < 8; i++) close(fd[i]);
    close(honest);
}

/* ---- strangers ---- */

TEST(foreign_bytes_get_one_line_and_a_clean_close)
{
    static const struct {
        const char *bytes;
        size_t n;
        const char *line;
    } strangers[] = {
        { "GET / HTTP/1.1\r\nHost: x\r\n\r\n", 27, "(this looks like HTTP)\" first_bytes=GET / H" },
        { "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", 24, "(this looks like HTTP/2)\" first_bytes=PRI *" },
        { "\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03", 11,
          "(this looks like a TLS hello)\" first_bytes=\\x16\\x03\\x01" },
        { "SSH-2.0-OpenSSH_9.2\r\n", 21, "(this looks like SSH)\" first_bytes=SSH-2.0" },
        { "\xff\xff\xff\xff", 4, "frame length -1 is outside" },
        { "\0\0\0\0", 4, "frame length 0 is outside" },
    };
    struct server s;
    server_open(&s, *state, (struct connection_limits){ 0 });
    for (size_t i = 0; i < sizeof strangers / sizeof strangers[0]; i++) {
        int fd = server_connect(&s), closed = s.closed;
        plain_send(fd, strangers[i].bytes, strangers[i].n);
        RUN_UNTIL(s.f, s.closed == closed + 1);
        assert_int_equal(s.why, STATUS_MALFORMED);
        const char *line = fixture_lines(s.f);
        assert_non_null(
            strstr(line,
                   "[WARN] connection closed after bad input listener=kafka peer=127.0.0.1:"));
        assert_non_null(strstr(line, strangers[i].line));
        assert_ptr_equal(strchr(line, '\n'), line + strlen(line) - 1);
        fixture_run_ms(s.f, 2);
        char byte;
        assert_int_equal(plain_recv(fd, &byte, 1), 0); /* an end, no reset */
        close(fd);
    }
    assert_int_equal(s.n, 0);
    assert_int_equal(listener_stats(s.listener)->bad_input, 6);
    server_close(&s);
}

TEST(a_frame_that_its_owner_cannot_read_and_one_cut_short_get_one_line_each)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ 0 });
    int fd = server_connect(&s);
    plain_send(fd, "\0\0\0\20only", 8);
    RUN_UNTIL(s.f, listener_stats(s.listener)->bytes_in == 8);
    close(fd);
    RUN_UNTIL(s.f, s.closed == 1);
    assert_non_null(
        strstr(fixture_lines(s.f), "disconnected in the middle of a frame\" first_bytes="));
    s.calls_bad_input = true;
    fd = server_connect(&s);
    plain_send_text(fd, "nonsense");
    RUN_UNTIL(s.f, s.closed == 2);
    assert_int_equal(s.why, STATUS_MALFORMED);
    assert_non_null(strstr(fixture_lines(s.f), "no such request\" first_bytes=nonsense\n"));
    server_close(&s);
    close(fd);
}

TEST(a_flood_of_strangers_is_no_flood_of_lines)
{
    struct server s;
    server_open(&s, *state, (struct connection_limits){ 0 });
    int lines = 0;
    for (int i = 0; i < 40; i++) {
        int fd = server_connect(&s);
        plain_send(fd, "GET /", 5);
        RUN_UNTIL(s.f, s.closed == i + 1);
        close(fd);
        lines += strstr(fixture_lines(s.f), "bad input") != NULL;
    }
    assert_in_range(lines, 20, 30);
    server_close(&s);
}

TEST_FIXTURE(fixture_setup, fixture_teardown)
