/* The simulated world itself: what it promises to the tests that live in it. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "tests/lib/c/test.h"
#include "tests/sim/env/env_sim.h"

/* ---- a small echo service and its client ---- */

struct peer {
    struct env *env;
    struct env_listener *listener;
    struct env_stream *stream, *accepted[4];
    size_t accepted_n;
    struct env_dial dial;
    enum status dialed;
    bool has_dialed, has_ended;
    enum status why;
    uint8_t in[512];
    uint8_t got[1 << 18];
    size_t got_n;
    struct env_write writes[64];
    size_t writes_called;
    enum status write_result;
};

static struct env_room peer_room(void *owner)
{
    struct peer *p = owner;
    return (struct env_room){ p->in, sizeof p->in };
}

static void peer_read(void *owner, size_t n)
{
    struct peer *p = owner;
    assert_true(p->got_n + n <= sizeof p->got);
    memcpy(p->got + p->got_n, p->in, n);
    p->got_n += n;
}

static void peer_end(void *owner, enum status why)
{
    struct peer *p = owner;
    assert_false(p->has_ended);
    p->has_ended = true;
    p->why = why;
}

static const struct env_stream_events peer_events = { peer_room, peer_read, peer_end };

static void peer_on_accept(void *owner, struct env_stream *take_stream)
{
    struct peer *p = owner;
    p->accepted[p->accepted_n++] = take_stream;
    env_stream_own(take_stream, &peer_events, p);
    env_stream_read_start(take_stream);
}

static void peer_on_dialed(struct env_dial *d, enum status result, struct env_stream *take_stream)
{
    struct peer *p = CONTAINER_OF(d, struct peer, dial);
    p->has_dialed = true;
    p->dialed = result;
    p->stream = take_stream;
    if (result != STATUS_OK) return;
    env_stream_own(take_stream, &peer_events, p);
    env_stream_read_start(take_stream);
}

static void peer_on_written(struct env_write *w, enum status result)
{
    (void)w;
    (void)result;
}

static void peer_dispose(void *root)
{
    struct peer *p = root;
    env_listener_close(p->listener);
    env_stream_close(p->stream);
    for (size_t i = 0; i < p->accepted_n; i++) env_stream_close(p->accepted[i]);
    free(p);
}

static struct peer *peer_new(struct sim_process *process)
{
    struct peer *p = calloc(1, sizeof *p);
    p->env = sim_process_env(process);
    sim_process_set_root(process, p, peer_dispose);
    return p;
}

static struct peer *server_new(struct sim_process *process, uint16_t port)
{
    struct peer *p = peer_new(process);
    struct env_address at = { .host = "0.0.0.0", .port = port };
    struct env_listen_op op = { .on_accept = peer_on_accept, .owner = p };
    assert_int_equal(env_listen(p->env, &at, op, &p->listener), STATUS_OK);
    return p;
}

static void dial(struct peer *p, const char *host, uint16_t port, uint64_t timeout_ms)
{
    snprintf(p->dial.to.host, sizeof p->dial.to.host, "%s", host);
    p->dial.to.port = port;
    p->dial.timeout_ms = timeout_ms;
    p->dial.cb = peer_on_dialed;
    p->has_dialed = false;
    env_dial_start(p->env, &p->dial);
}

static void say(struct peer *p, struct env_stream *to, size_t slot, const char *text)
{
    struct slice piece = slice_of_text(text);
    env_stream_write(to, &p->writes[slot], &piece, 1, peer_on_written);
}

static bool heard(const struct peer *p, const char *text)
{
    return p->got_n == strlen(text) && memcmp(p->got, text, p->got_n) == 0;
}

struct pair {
    struct sim *sim;
    struct sim_process *client_process, *server_process;
    struct peer *client, *server;
};

static struct pair pair_new(uint64_t seed, const struct sim_opts *opts)
{
    struct pair w = { .sim = sim_new(seed, opts) };
    w.client_process = sim_process_new(w.sim, "client", sim_disk_new(w.sim, NULL));
    w.server_process = sim_process_new(w.sim, "server", sim_disk_new(w.sim, NULL));
    w.client = peer_new(w.client_process);
    w.server = server_new(w.server_process, 9092);
    return w;
}

static struct pair pair_connected(uint64_t seed)
{
    struct pair w = pair_new(seed, NULL);
    dial(w.client, "server", 9092, 1000);
    assert_true(sim_run_until_idle(w.sim, 1000));
    assert_int_equal(w.client->dialed, STATUS_OK);
    assert_int_equal(w.server->accepted_n, 1);
    return w;
}

/* ---- time ---- */

struct ticker {
    struct env_timer timer;
    struct env_deferred deferred;
    struct env *env;
    char log[64];
    size_t n;
    uint64_t at_us[8];
};

static void tick_note(struct ticker *t, char what)
{
    t->at_us[t->n] = env_now_us(t->env);
    t->log[t->n++] = what;
}

static void ticker_deferred(struct env_deferred *d)
{
    tick_note(CONTAINER_OF(d, struct ticker, deferred), 'd');
}

static void ticker_cb(struct env_timer *timer)
{
    struct ticker *t = CONTAINER_OF(timer, struct ticker, timer);
    tick_note(t, 't');
    env_defer(t->env, &t->deferred, ticker_deferred);
    env_defer(t->env, &t->deferred, ticker_deferred);
    if (t->n < 3) env_timer_start(t->env, timer, 10, ticker_cb);
}

TEST(timers_come_in_time_and_deferred_work_ends_the_turn)
{
    (void)state;
    struct sim_single s = sim_single_new(1, NULL, NULL);
    struct ticker t = { .env = s.env };
    env_timer_start(s.env, &t.timer, 10, ticker_cb);
    sim_run_for(s.sim, 9);
    assert_int_equal(t.n, 0);
    sim_run_for(s.sim, 30);
    assert_string_equal(t.log, "tdtd");
    assert_in_range(t.at_us[0], 10000, 10100);
    assert_int_equal(t.at_us[1], t.at_us[0]);
    assert_in_range(t.at_us[2], t.at_us[0] + 10000, t.at_us[0] + 10100);
    assert_false(env_timer_is_running(&t.timer));
    assert_int_equal(sim_now_ms(s.sim), 39);
    sim_single_free(&s);
}

TEST(a_stopped_timer_is_not_called)
{
    (void)state;
    struct sim_single s = sim_single_new(1, NULL, NULL);
    struct ticker t = { .env = s.env };
    env_timer_start(s.env, &t.timer, 10, ticker_cb);
    env_timer_stop(s.env, &t.timer);
    sim_run_for(s.sim, 100);
    assert_int_equal(t.n, 0);
    sim_single_free(&s);
}

TEST(wall_clock_jumps_and_the_monotonic_one_does_not)
{
    (void)state;
    struct sim_single s = sim_single_new(1, NULL, NULL);
    int64_t wall_ms = env_wall_ms(s.env);
    sim_run_for(s.sim, 500);
    assert_int_equal(env_wall_ms(s.env), wall_ms + 500);
    sim_wall_jump(s.sim, -3600000);
    sim_process_wall_jump(s.process, 1000);
    assert_int_equal(env_wall_ms(s.env), wall_ms + 500 - 3600000 + 1000);
    assert_int_equal(env_now_ms(s.env), 500);
    sim_single_free(&s);
}

/* ---- jobs ---- */

struct work {
    struct env_job job;
    struct env *env;
    int id;
    int *order;
    size_t *order_n;
    uint64_t done_us, clock_us;
    bool worked;
};

static void work_do(struct env_job *job)
{
    struct work *w = CONTAINER_OF(job, struct work, job);
    w->worked = true;
    w->order[(*w->order_n)++] = w->id;
}

static void work_done(struct env_job *job)
{
    struct work *w = CONTAINER_OF(job, struct work, job);
    assert_true(w->worked);
    w->done_us = env_now_us(w->env);
}

TEST(the_hard_state_jobs_run_one_at_a_time_in_order)
{
    (void)state;
    struct sim_single s = sim_single_new(7, NULL, NULL);
    int order[20];
    size_t order_n = 0;
    struct work w[20] = { 0 };
    for (int i = 0; i < 20; i++) {
        w[i] = (struct work){ .env = s.env, .id = i, .order = order, .order_n = &order_n };
        env_spawn(s.env, &w[i].job, ENV_JOB_HARD_STATE, work_do, work_done);
        assert_false(w[i].worked);
    }
    sim_single_settle(&s);
    for (int i = 0; i < 20; i++) {
        assert_int_equal(order[i], i);
        assert_true(i == 0 || w[i].done_us >= w[i - 1].done_us);
    }
    sim_single_free(&s);
}

TEST(jobs_of_a_wide_class_may_overtake_each_other)
{
    (void)state;
    struct sim_single s = sim_single_new(7, NULL, NULL);
    int order[40];
    size_t order_n = 0, overtaken = 0;
    struct work w[40] = { 0 };
    for (int i = 0; i < 40; i++) {
        w[i] = (struct work){ .env = s.env, .id = i, .order = order, .order_n = &order_n };
        env_spawn(s.env, &w[i].job, ENV_JOB_SYNC, work_do, work_done);
    }
    sim_single_settle(&s);
    assert_int_equal(order_n, 40);
    for (int i = 1; i < 40; i++) overtaken += order[i] < order[i - 1];
    assert_true(overtaken > 0);
    sim_single_free(&s);
}

struct sync_work {
    struct env_job job;
    struct env *env;
    struct env_file *file;
    enum status result;
    uint64_t took_us, done_us;
};

static void sync_work_do(struct env_job *job)
{
    struct sync_work *w = CONTAINER_OF(job, struct sync_work, job);
    uint64_t begun_us = env_clock_us(w->env);
    w->result = env_file_datasync(w->file);
    w->took_us = env_clock_us(w->env) - begun_us;
}

static void sync_work_done(struct env_job *job)
{
    struct sync_work *w = CONTAINER_OF(job, struct sync_work, job);
    w->done_us = env_now_us(w->env);
}

static struct env_file *file_made(struct env *env, const char *path)
{
    struct env_file *f;
    assert_int_equal(env_file_open(env, path, ENV_OPEN_WRITE | ENV_OPEN_CREATE_OR_OPEN, &f),
                     STATUS_OK);
    return f;
}

TEST(a_hanging_disk_holds_the_job_and_is_seen_by_the_clock)
{
    (void)state;
    struct sim_single s = sim_single_new(3, NULL, NULL);
    struct sync_work w = { .env = s.env, .file = file_made(s.env, "votes") };
    sim_disk_fail_next(s.disk, SIM_OP_SYNC, "votes", 1, SIM_FAULT_HANG, 5000);
    env_spawn(s.env, &w.job, ENV_JOB_HARD_STATE, sync_work_do, sync_work_done);
    sim_run_for(s.sim, 4900);
    assert_int_equal(w.done_us, 0);
    sim_single_settle(&s);
    assert_int_equal(w.result, STATUS_OK);
    assert_in_range(w.took_us, 5000000, 5010000);
    assert_true(w.done_us >= 5000000);
    env_file_close(w.file);
    assert_int_equal(sim_disk_faults_met(s.disk), 1);
    sim_single_free(&s);
}

/* ---- determinism ---- */

struct noise {
    struct env *env;
    struct env_timer timer;
    struct peer *peer;
    int rounds;
};

static void noise_tick(struct env_timer *t)
{
    struct noise *n = CONTAINER_OF(t, struct noise, timer);
    uint8_t random;
    env_random(n->env, &random, 1);
    TRACE_INFO(n->env->trace, "round=%d random=%u", n->rounds, random);
    if (n->peer->stream != NULL && n->rounds < 60)
        say(n->peer, n->peer->stream, (size_t)n->rounds, "tick");
    if (++n->rounds < 60) env_timer_start(n->env, t, random % 16, noise_tick);
}

static uint64_t noisy_run(uint64_t seed, struct noise *n)
{
    struct pair w = pair_connected(seed);
    *n = (struct noise){ .env = w.client->env, .peer = w.client };
    env_timer_start(n->env, &n->timer, 1, noise_tick);
    sim_run_for(w.sim, 20);
    sim_cut(w.client_process, w.server_process, SIM_ONE_WAY);
    sim_run_for(w.sim, 100);
    sim_heal_all(w.sim);
    sim_run_for(w.sim, 5000);
    assert_int_equal(w.server->got_n, 60 * 4);
    assert_non_null(sim_process_trace_find(w.client_process, "round=59"));
    assert_int_equal(sim_process_trace_count(w.client_process, "round="), 60);
    uint64_t hash = sim_hash(w.sim);
    sim_free(w.sim);
    return hash;
}

TEST(the_same_seed_gives_the_same_run_and_another_seed_another)
{
    (void)state;
    struct noise n;
    for (uint64_t seed = 1; seed <= 5; seed++)
        assert_true(noisy_run(seed, &n) == noisy_run(seed, &n));
    assert_true(noisy_run(1, &n) != noisy_run(2, &n));
}

/* ---- streams ---- */

TEST(bytes_arrive_in_order_whatever_their_pieces)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct pair w = pair_connected(seed);
        static uint8_t bytes[200000];
        for (size_t i = 0; i < sizeof bytes; i++) bytes[i] = (uint8_t)(i * 7 + i / 251);
        size_t at = 0;
        for (size_t i = 0; i < 40; i++) {
            struct slice pieces[2] = { slice_of(bytes + at, 1000 + i * 50),
                                       slice_of(bytes + at + 1000 + i * 50, 2500) };
            env_stream_write(w.client->stream, &w.client->writes[i], pieces, 2, peer_on_written);
            at += 3500 + i * 50;
        }
        assert_true(sim_run_until_idle(w.sim, 10000));
        assert_int_equal(w.server->got_n, at);
        assert_memory_equal(w.server->got, bytes, at);
        sim_free(w.sim);
    }
}

static void count_written(struct env_write *w, enum status result)
{
    struct peer *p = w->backend;
    p->writes_called++;
    p->write_result = result;
}

static void write_counted(struct peer *p, size_t slot, struct slice piece)
{
    p->writes[slot].backend = p;
    env_stream_write(p->stream, &p->writes[slot], &piece, 1, count_written);
}

TEST(a_reader_that_stops_holds_the_writer_back)
{
    (void)state;
    struct pair w = pair_connected(4);
    static uint8_t bytes[100000];
    env_stream_read_stop(w.server->accepted[0]);
    for (size_t i = 0; i < 5; i++) write_counted(w.client, i, slice_of(bytes, sizeof bytes));
    assert_int_equal(w.client->writes_called, 0); /* never from inside */
    assert_true(sim_run_until_idle(w.sim, 10000));
    assert_int_equal(w.client->writes_called, 2);
    assert_int_equal(w.server->got_n, 0);
    w.server->got_n = 0;
    env_stream_read_start(w.server->accepted[0]);
    while (w.client->writes_called < 5 && sim_step(w.sim)) w.server->got_n = 0;
    assert_int_equal(w.client->write_result, STATUS_OK);
    sim_free(w.sim);
}

TEST(a_close_calls_running_writes_back_and_the_other_side_hears_the_end)
{
    (void)state;
    struct pair w = pair_connected(4);
    static uint8_t bytes[300000];
    env_stream_read_stop(w.server->accepted[0]);
    write_counted(w.client, 0, slice_of(bytes, sizeof bytes));
    env_stream_close(w.client->stream);
    w.client->stream = NULL;
    assert_int_equal(w.client->writes_called, 0);
    sim_run_for(w.sim, 100);
    assert_int_equal(w.client->writes_called, 1);
    assert_int_equal(w.client->write_result, STATUS_CLOSED);
    assert_int_equal(sim_process_streams(w.client_process), 0);
    assert_false(w.client->has_ended);
    assert_false(w.server->has_ended);
    env_stream_read_start(w.server->accepted[0]);
    sim_run_for(w.sim, 100);
    assert_true(w.server->has_ended);
    assert_int_equal(w.server->why, STATUS_CLOSED);
    assert_true(w.server->got_n >= 256 * 1024); /* what the kernel had taken arrives */
    sim_free(w.sim);
}

TEST(peers_know_each_other_s_address)
{
    (void)state;
    struct pair w = pair_connected(4);
    char text[ENV_PEER_TEXT_SIZE];
    struct env_ip ip;
    env_stream_peer(w.client->stream, text, &ip);
    assert_string_equal(text, "10.0.0.2:9092");
    assert_int_equal(ip.bytes[15], 2);
    env_stream_peer(w.server->accepted[0], text, &ip);
    assert_memory_equal(text, "10.0.0.1:", 9);
    assert_int_equal(ip.bytes[10], 0xff);
    assert_string_equal(sim_process_ip(w.server_process), "10.0.0.2");
    sim_free(w.sim);
}

TEST(a_dial_is_refused_where_nobody_listens_and_finds_no_unknown_name)
{
    (void)state;
    struct pair w = pair_new(5, NULL);
    dial(w.client, "server", 9999, 1000);
    assert_false(w.client->has_dialed);
    assert_true(sim_run_until_idle(w.sim, 1000));
    assert_int_equal(w.client->dialed, STATUS_REFUSED);
    dial(w.client, "nowhere", 9092, 1000);
    assert_true(sim_run_until_idle(w.sim, 1000));
    assert_int_equal(w.client->dialed, STATUS_NOT_FOUND);
    dial(w.client, "localhost", 9092, 1000);
    assert_true(sim_run_until_idle(w.sim, 1000));
    assert_int_equal(w.client->dialed, STATUS_REFUSED);
    sim_name_set(w.sim, "nowhere", w.server_process);
    dial(w.client, "nowhere", 9092, 1000);
    assert_true(sim_run_until_idle(w.sim, 1000));
    assert_int_equal(w.client->dialed, STATUS_OK);
    sim_free(w.sim);
}

TEST(a_dial_over_a_cut_times_out_and_a_canceled_one_says_so)
{
    (void)state;
    struct pair w = pair_new(5, NULL);
    sim_cut(w.server_process, w.client_process, SIM_ONE_WAY);
    dial(w.client, "server", 9092, 800);
    sim_run_for(w.sim, 790);
    assert_false(w.client->has_dialed);
    sim_run_for(w.sim, 20);
    assert_true(w.client->has_dialed);
    assert_int_equal(w.client->dialed, STATUS_TIMED_OUT);
    dial(w.client, "server", 9092, 800);
    env_dial_cancel(w.client->env, &w.client->dial);
    assert_false(w.client->has_dialed);
    sim_run_for(w.sim, 1);
    assert_int_equal(w.client->dialed, STATUS_CANCELED);
    sim_free(w.sim);
}

TEST(a_cut_stalls_a_stream_and_the_heal_delivers_what_was_said)
{
    (void)state;
    struct pair w = pair_connected(6);
    sim_cut(w.client_process, w.server_process, SIM_ONE_WAY);
    assert_true(sim_is_cut(w.client_process, w.server_process));
    say(w.client, w.client->stream, 0, "hello ");
    say(w.client, w.client->stream, 1, "again");
    say(w.server, w.server->accepted[0], 0, "other way");
    sim_run_for(w.sim, 10000);
    assert_int_equal(w.server->got_n, 0);
    assert_true(heard(w.client, "other way"));
    sim_heal(w.client_process, w.server_process, SIM_ONE_WAY);
    sim_run_for(w.sim, 1000);
    assert_true(heard(w.server, "hello again"));
    assert_false(w.server->has_ended);
    sim_run_for(w.sim, 100000);
    assert_false(w.client->has_ended);
    sim_free(w.sim);
}

TEST(a_stream_over_a_cut_that_stays_is_given_up)
{
    (void)state;
    struct pair w = pair_connected(6);
    sim_cut(w.client_process, w.server_process, SIM_BOTH_WAYS);
    say(w.client, w.client->stream, 0, "hello");
    sim_run_for(w.sim, 29000);
    assert_false(w.client->has_ended);
    sim_run_for(w.sim, 20000);
    assert_true(w.client->has_ended);
    assert_int_equal(w.client->why, STATUS_UNREACHABLE);
    assert_true(w.server->has_ended);
    assert_int_equal(w.server->got_n, 0);
    sim_free(w.sim);
}

TEST(a_reset_ends_both_sides_and_a_lost_stream_neither)
{
    (void)state;
    struct pair w = pair_connected(6);
    sim_lose_streams(w.client_process, w.server_process);
    say(w.client, w.client->stream, 0, "hello");
    sim_run_for(w.sim, 10000);
    assert_false(w.client->has_ended);
    assert_int_equal(w.server->got_n, 0);
    sim_reset_streams(w.client_process, w.server_process);
    sim_run_for(w.sim, 10);
    assert_true(w.client->has_ended);
    assert_int_equal(w.client->why, STATUS_CLOSED);
    assert_true(w.server->has_ended);
    sim_free(w.sim);
}

TEST(a_link_that_resets_ends_its_streams_alone)
{
    (void)state;
    struct pair w = pair_connected(6);
    sim_link_delay(w.client_process, w.server_process, SIM_ONE_WAY,
                   (struct sim_range){ 50000, 50000 });
    say(w.client, w.client->stream, 0, "slow");
    sim_run_for(w.sim, 49);
    assert_int_equal(w.server->got_n, 0);
    sim_run_for(w.sim, 2);
    assert_true(heard(w.server, "slow"));
    sim_link_resets(w.client_process, w.server_process, SIM_ONE_WAY, 1000000);
    say(w.server, w.server->accepted[0], 0, "fine");
    sim_run_for(w.sim, 100);
    assert_true(heard(w.client, "fine"));
    assert_false(w.client->has_ended);
    say(w.client, w.client->stream, 1, "never");
    sim_run_for(w.sim, 100);
    assert_true(w.client->has_ended);
    assert_true(w.server->has_ended);
    assert_true(heard(w.server, "slow"));
    sim_free(w.sim);
}

TEST(a_listener_that_closes_takes_nobody_any_more)
{
    (void)state;
    struct pair w = pair_new(8, NULL);
    struct env_listener *second;
    struct env_address at = { .host = "server", .port = 9092 };
    struct env_listen_op op = { .on_accept = peer_on_accept, .owner = w.server };
    assert_int_equal(env_listen(w.server->env, &at, op, &second), STATUS_EXISTS);
    strcpy(at.host, "client");
    assert_int_equal(env_listen(w.server->env, &at, op, &second), STATUS_INVALID);
    strcpy(at.host, "::1");
    at.port = 0;
    assert_int_equal(env_listen(w.server->env, &at, op, &second), STATUS_OK);
    dial(w.client, "server", env_listener_port(second), 1000);
    sim_run_for(w.sim, 10);
    assert_int_equal(w.client->dialed, STATUS_REFUSED); /* it is on loopback */
    env_listener_close(second);
    dial(w.client, "server", 9092, 1000);
    while (!w.client->has_dialed) assert_true(sim_step(w.sim));
    assert_int_equal(w.client->dialed, STATUS_OK);
    env_listener_close(w.server->listener);
    w.server->listener = NULL;
    sim_run_for(w.sim, 100);
    assert_int_equal(w.server->accepted_n, 0);
    assert_true(w.client->has_ended);
    sim_free(w.sim);
}

struct lookup {
    struct env_resolve resolve;
    enum status result;
    struct env_ip ip;
};

static void on_resolved(struct env_resolve *r, enum status result, const struct env_ip *ips,
                        size_t n)
{
    struct lookup *l = CONTAINER_OF(r, struct lookup, resolve);
    l->result = result;
    if (n > 0) l->ip = ips[0];
}

TEST(names_resolve_to_addresses_that_may_change)
{
    (void)state;
    struct pair w = pair_new(8, NULL);
    struct lookup l = { .resolve = { .host = "server", .cb = on_resolved } };
    env_resolve_start(w.client->env, &l.resolve);
    sim_run_for(w.sim, 10);
    assert_int_equal(l.result, STATUS_OK);
    assert_int_equal(l.ip.bytes[15], 2);
    sim_name_set(w.sim, "server", NULL);
    env_resolve_start(w.client->env, &l.resolve);
    sim_run_for(w.sim, 10);
    assert_int_equal(l.result, STATUS_NOT_FOUND);
    env_resolve_start(w.client->env, &l.resolve);
    env_resolve_cancel(w.client->env, &l.resolve);
    sim_run_for(w.sim, 10);
    assert_int_equal(l.result, STATUS_CANCELED);
    sim_free(w.sim);
}

/* ---- the end of a process ---- */

TEST(a_killed_process_ends_its_streams_and_refuses)
{
    (void)state;
    struct pair w = pair_connected(9);
    sim_process_crash(w.server_process, SIM_KILL);
    assert_false(sim_process_is_alive(w.server_process));
    sim_run_for(w.sim, 100);
    assert_true(w.client->has_ended);
    assert_int_equal(w.client->why, STATUS_CLOSED);
    env_stream_close(w.client->stream);
    w.client->stream = NULL;
    dial(w.client, "server", 9092, 1000);
    sim_run_for(w.sim, 100);
    assert_int_equal(w.client->dialed, STATUS_REFUSED);
    sim_process_restart(w.server_process);
    assert_int_equal(sim_process_incarnation(w.server_process), 2);
    w.server = server_new(w.server_process, 9092);
    dial(w.client, "server", 9092, 1000);
    sim_run_for(w.sim, 100);
    assert_int_equal(w.client->dialed, STATUS_OK);
    sim_free(w.sim);
}

TEST(a_host_without_power_is_silent_until_it_is_back)
{
    (void)state;
    struct pair w = pair_connected(9);
    sim_process_crash(w.server_process, SIM_POWER_LOSS);
    say(w.client, w.client->stream, 0, "anybody?");
    sim_run_for(w.sim, 20000);
    assert_false(w.client->has_ended);
    struct env_stream *old = w.client->stream;
    dial(w.client, "server", 9092, 1000);
    sim_run_for(w.sim, 2000);
    assert_int_equal(w.client->dialed, STATUS_TIMED_OUT);
    w.client->stream = old;
    sim_process_restart(w.server_process);
    sim_run_for(w.sim, 1000);
    assert_true(w.client->has_ended);
    assert_int_equal(w.client->why, STATUS_CLOSED);
    sim_free(w.sim);
}

TEST(a_paused_process_does_nothing_while_its_kernel_takes_bytes)
{
    (void)state;
    struct pair w = pair_connected(9);
    struct ticker t = { .env = w.server->env };
    sim_process_pause(w.server_process);
    env_timer_start(w.server->env, &t.timer, 10, ticker_cb);
    say(w.client, w.client->stream, 0, "hello");
    struct env_stream *first = w.client->stream;
    dial(w.client, "server", 9092, 1000);
    sim_run_for(w.sim, 5000);
    assert_int_equal(w.client->dialed, STATUS_OK);
    assert_int_equal(w.server->got_n, 0);
    assert_int_equal(w.server->accepted_n, 1);
    assert_int_equal(t.n, 0);
    sim_process_resume(w.server_process);
    sim_run_for(w.sim, 1);
    assert_true(heard(w.server, "hello"));
    assert_int_equal(w.server->accepted_n, 2);
    assert_int_equal(t.n, 2);
    env_stream_close(first);
    sim_free(w.sim);
}

TEST(nothing_is_called_back_after_a_crash)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct pair w = pair_connected(seed);
        struct peer *server = w.server;
        sim_process_set_root(w.server_process, NULL, NULL);
        struct ticker t = { .env = server->env };
        int order[4];
        size_t order_n = 0;
        struct work job = { .env = server->env, .order = order, .order_n = &order_n };
        env_timer_start(server->env, &t.timer, 1, ticker_cb);
        env_spawn(server->env, &job.job, ENV_JOB_OTHER, work_do, work_done);
        write_counted(w.client, 0, slice_of("x", 1));
        sim_run_for(w.sim, seed % 2);
        bool had_worked = job.worked;
        size_t ticks = t.n, got_n = server->got_n;
        sim_process_crash(w.server_process, SIM_KILL);
        assert_false(env_timer_is_running(&t.timer));
        struct env *dead = server->env;
        env_timer_start(dead, &t.timer, 0, ticker_cb);
        assert_false(env_timer_is_running(&t.timer));
        env_defer(dead, &t.deferred, ticker_deferred);
        env_spawn(dead, &job.job, ENV_JOB_OTHER, work_do, work_done);
        dial(server, "client", 1, 10);
        env_dial_cancel(dead, &server->dial);
        struct env_file *f;
        assert_int_equal(env_file_open(dead, "x", ENV_OPEN_READ, &f), STATUS_IO);
        sim_run_for(w.sim, 1000);
        assert_int_equal(t.n, ticks);
        assert_int_equal(server->got_n, got_n);
        assert_false(server->has_dialed);
        assert_true(had_worked || job.done_us == 0);
        free(server); /* its handles were the simulator's */
        sim_free(w.sim);
    }
}

static void fails(void *arg)
{
    struct peer *p = arg;
    if (malloc(100) == NULL) return; /* nobody can free it any more, and it is no leak */
    env_fatal(p->env, "disk %s lies", "sda");
}

TEST(a_fatal_ends_the_process_and_never_returns)
{
    (void)state;
    struct pair w = pair_connected(9);
    assert_null(sim_process_fatal(w.server_process));
    assert_false(sim_process_call(w.server_process, fails, w.server));
    assert_false(sim_process_is_alive(w.server_process));
    assert_string_equal(sim_process_fatal(w.server_process), "disk sda lies");
    assert_non_null(sim_process_trace_find(w.server_process, "fatal: disk sda lies"));
    sim_run_for(w.sim, 100);
    assert_true(w.client->has_ended);
    sim_free(w.sim);
}

struct deaths {
    size_t n;
    struct sim_process *last;
};

static void note_death(void *arg, struct sim_process *p)
{
    struct deaths *d = arg;
    d->n++;
    d->last = p;
    sim_process_restart(p);
}

static void fatal_timer(struct env_timer *t)
{
    env_fatal(CONTAINER_OF(t, struct ticker, timer)->env, "enough");
}

TEST(a_process_that_ends_itself_is_reported_once)
{
    (void)state;
    struct deaths deaths = { 0 };
    struct sim_opts opts = sim_opts_default();
    opts.on_death = note_death;
    opts.on_death_arg = &deaths;
    struct sim_single s = sim_single_new(1, &opts, NULL);
    struct ticker t = { .env = s.env }, other = { .env = s.env };
    env_timer_start(s.env, &t.timer, 1, fatal_timer);
    env_timer_start(s.env, &other.timer, 1, ticker_cb);
    sim_run_for(s.sim, 100);
    assert_int_equal(deaths.n, 1);
    assert_ptr_equal(deaths.last, s.process);
    assert_int_equal(other.n, 0);
    assert_int_equal(sim_process_incarnation(s.process), 2);
    assert_true(sim_process_is_alive(s.process));
    assert_ptr_not_equal(sim_process_env(s.process), s.env);
    sim_single_free(&s);
}

TEST(an_exit_counts_what_was_left_behind)
{
    (void)state;
    struct pair w = pair_connected(9);
    struct peer *p = w.client;
    struct ticker t = { .env = p->env };
    env_timer_start(p->env, &t.timer, 1000, ticker_cb);
    assert_int_equal(sim_process_exit(w.client_process), 2); /* a stream, a timer */
    free(p);
    p = w.server;
    env_listener_close(p->listener);
    env_stream_close(p->accepted[0]);
    sim_run_for(w.sim, 100);
    assert_int_equal(sim_process_exit(w.server_process), 0);
    free(p);
    sim_free(w.sim);
}
