/* council -- controllers alone, each a process of the simulated world with a disk of its own, and
 * somebody outside who asks them things. Seat n is host "controller<n>" and node id n. */
#ifndef FLOTILLA_TESTS_UNIT_CONTROLLER_COUNCIL_H
#define FLOTILLA_TESTS_UNIT_CONTROLLER_COUNCIL_H

#include "common/rpc/hello.h"
#include "controller/controller.h"
#include "controller/recovery/refounder.h"
#include "controller/state/query.h"
#include "proto/gen/admin_command.h"
#include "proto/gen/api.h"
#include "proto/gen/controller_discover.h"
#include "proto/gen/controller_verify.h"
#include "tests/unit/common/rpc/raw.h"

enum { COUNCIL_MAX = 5, COUNCIL_PORT = 9190 };

struct council;

struct seat {
    struct council *council;
    int n, port;
    struct sim_process *process;
    struct sim_disk *disk;
    struct config *config;
    struct controller *controller;
    enum status opened;
    struct err err;
    bool has_run, is_stopped;
};

struct council {
    struct sim *sim;
    struct seat seats[COUNCIL_MAX + 1];
    int seats_n;
    struct sim_process *outside; /* a host whose address is in `allow` */
    struct raw raw;              /* its connection of the moment */
    struct arena arena;
};

/* ---- life ---- */

/* The list that everybody has, unless told otherwise: 1@controller1:9190, ... */
static inline void council_list(int from, int to, char out[512])
{
    size_t n = 0;
    for (int i = from; i <= to; i++)
        n += (size_t)snprintf(out + n, 512 - n, "%s%d@controller%d:%d", i > from ? ", " : "", i, i,
                              COUNCIL_PORT);
}

static inline void seat_configure(struct seat *s, const char *list)
{
    char text[1024];
    struct err err = { { 0 } };
    config_free(s->config);
    s->config = NULL;
    snprintf(text, sizeof text,
             "node_id: %d\ndata: data\nlisten: 0.0.0.0:%d\nadvertised: controller%d:%d\n"
             "insecure: true\nmemory: 32MiB\nallow: [10.0.0.200/32, 10.0.0.1/32]\n"
             "controllers: [%s]\n",
             s->n, s->port, s->n, s->port, list);
    struct config_sources from = { .program = CONFIG_CONTROLLER,
                                   .file_name = "controller.yaml",
                                   .file_text = slice_of_text(text) };
    if (config_load(&from, &s->config, &err) != STATUS_OK) fail_msg("%s\n%s", err.text, text);
}

/* Somebody outside first, so that its address is 10.0.0.1. A fourth or sixth seat is in nobody's list:
 * it is configured like the others. */
static inline void council_new(struct council *c, uint64_t seed, int seats)
{
    char list[512];
    memset(c, 0, sizeof *c);
    c->sim = sim_new(seed, NULL);
    c->seats_n = seats;
    c->outside = sim_process_new(c->sim, "outside", sim_disk_new(c->sim, NULL));
    assert_string_equal(sim_process_ip(c->outside), "10.0.0.1");
    arena_init(&c->arena, MIB(16));
    council_list(1, seats - (seats % 2 == 0), list);
    for (int i = 1; i <= seats; i++) {
        struct seat *s = &c->seats[i];
        char name[32];
        snprintf(name, sizeof name, "controller%d", i);
        s->council = c;
        s->n = i;
        s->port = COUNCIL_PORT;
        s->disk = sim_disk_new(c->sim, NULL);
        s->process = sim_process_new(c->sim, name, s->disk);
        seat_configure(s, list);
    }
}

static inline void council_free(struct council *c)
{
    raw_close(&c->raw);
    sim_free(c->sim); /* buries what lives */
    for (int i = 1; i <= c->seats_n; i++) config_free(c->seats[i].config);
    arena_close(&c->arena);
}

static inline bool seat_is_alive(const struct seat *s)
{
    return s->controller != NULL && sim_process_is_alive(s->process);
}

static inline void seat_open(void *arg)
{
    struct seat *s = arg;
    struct env *env = sim_process_env(s->process);
    s->opened = controller_open(env, config_controller(s->config), &s->controller, &s->err);
}

/* True: it began. */
static inline bool seat_start(struct seat *s)
{
    if (s->has_run) sim_process_restart(s->process);
    s->has_run = true;
    s->is_stopped = false;
    s->controller = NULL;
    sim_process_set_root(s->process, s, NULL);
    return sim_process_call(s->process, seat_open, s) && s->opened == STATUS_OK;
}

static inline void council_start(struct council *c)
{
    for (int i = 1; i <= c->seats_n; i++)
        if (!seat_is_alive(&c->seats[i])) assert_true(seat_start(&c->seats[i]));
}

static inline void seat_kill(struct seat *s, enum sim_crash how)
{
    if (sim_process_is_alive(s->process)) sim_process_crash(s->process, how);
    s->controller = NULL;
}

static inline void seat_wipe(struct seat *s)
{
    assert_false(seat_is_alive(s));
    sim_disk_remove(s->disk, "data");
}

static inline void seat_lose_database(struct seat *s)
{
    sim_disk_remove(s->disk, "data/metadata.db");
    sim_disk_remove(s->disk, "data/metadata.db-wal");
}

static inline void seat_on_stopped(void *arg)
{
    ((struct seat *)arg)->is_stopped = true;
}

static inline void seat_stop_call(void *arg)
{
    struct seat *s = arg;
    controller_stop(s->controller, seat_on_stopped, s);
}

static inline void seat_free_call(void *arg)
{
    controller_free(((struct seat *)arg)->controller);
}

static inline bool seat_has_stopped(void *arg)
{
    return ((struct seat *)arg)->is_stopped;
}

/* As SIGTERM does; nothing may be left behind. */
static inline void seat_stop(struct seat *s)
{
    sim_process_call(s->process, seat_stop_call, s);
    assert_true(sim_run_until(s->council->sim, seat_has_stopped, s, 20000));
    sim_run_for(s->council->sim, 50);
    sim_process_call(s->process, seat_free_call, s);
    s->controller = NULL;
    sim_process_set_root(s->process, NULL, NULL);
    assert_int_equal(sim_process_exit(s->process), 0);
}

/* ---- --recover ---- */

struct seat_recovery {
    struct seat *seat;
    struct refounder *refounder;
    bool has_ended, is_done;
    char text[2048];
};

static inline void recovery_on_done(void *owner, bool is_done, const char *text)
{
    struct seat_recovery *x = owner;
    x->has_ended = true;
    x->is_done = is_done;
    snprintf(x->text, sizeof x->text, "%s", text);
}

static inline void recovery_start_call(void *arg)
{
    struct seat_recovery *x = arg;
    x->refounder =
        refounder_start(&(struct refounder_opts){ .env = sim_process_env(x->seat->process),
                                                  .config = config_controller(x->seat->config),
                                                  .on_done = recovery_on_done,
                                                  .owner = x });
}

static inline void recovery_free_call(void *arg)
{
    refounder_free(((struct seat_recovery *)arg)->refounder);
}

static inline bool recovery_has_ended(void *arg)
{
    const struct seat_recovery *x = arg;
    return x->has_ended || !sim_process_is_alive(x->seat->process);
}

/* False: refused, or it died. Nothing may be left behind. */
static inline bool seat_recover(struct seat *s, char text[2048])
{
    struct seat_recovery x = { .seat = s };
    assert_false(seat_is_alive(s));
    if (sim_process_is_alive(s->process)) sim_process_crash(s->process, SIM_KILL);
    sim_process_restart(s->process);
    s->has_run = true;
    sim_process_call(s->process, recovery_start_call, &x);
    assert_true(sim_run_until(s->council->sim, recovery_has_ended, &x, 60000));
    sim_run_for(s->council->sim, 50);
    snprintf(text, 2048, "%s", x.text);
    if (!sim_process_is_alive(s->process)) return false;
    sim_process_call(s->process, recovery_free_call, &x);
    assert_int_equal(sim_process_exit(s->process), 0);
    return x.is_done;
}

/* ---- what is ---- */

static inline struct uuid seat_cluster(const struct seat *s)
{
    return s->controller->node.identity.cluster_id;
}

static inline bool seat_is_ready(const struct seat *s, char why[256])
{
    return seat_is_alive(s) && controller_is_ready(s->controller, why);
}

static inline int council_leader(const struct council *c)
{
    for (int i = 1; i <= c->seats_n; i++)
        if (seat_is_alive(&c->seats[i]) && controller_leads(c->seats[i].controller)) return i;
    return 0;
}

static inline bool council_has_leader(void *arg)
{
    return council_leader(arg) != 0;
}

static inline bool council_is_ready(void *arg)
{
    const struct council *c = arg;
    char why[256];
    for (int i = 1; i <= c->seats_n; i++)
        if (seat_is_alive(&c->seats[i]) && !seat_is_ready(&c->seats[i], why)) return false;
    return council_leader(c) != 0;
}

static inline void council_settle(struct council *c)
{
    char why[256] = "no leader";
    if (sim_run_until(c->sim, council_is_ready, c, 20000)) return;
    for (int i = 1; i <= c->seats_n; i++)
        if (seat_is_alive(&c->seats[i]) && !seat_is_ready(&c->seats[i], why)) break;
    sim_print_tail(c->sim, 60);
    fail_msg("not settled: %s", why);
}

/* All that live are of one cluster and hold the same metadata. */
static inline void council_agrees(struct council *c)
{
    const struct seat *first = NULL;
    sim_run_for(c->sim, 1000);
    for (int i = 1; i <= c->seats_n; i++) {
        const struct seat *s = &c->seats[i];
        if (!seat_is_alive(s)) continue;
        if (first == NULL) first = s;
        struct store *a = metadata_group_store(first->controller->metadata);
        struct store *b = metadata_group_store(s->controller->metadata);
        assert_true(uuid_equal(seat_cluster(first), seat_cluster(s)));
        assert_int_equal(store_facts(a)->applied_index, store_facts(b)->applied_index);
        assert_int_equal(store_hash(a), store_hash(b));
    }
}

/* ---- asking from outside ---- */

static inline void council_dial(struct council *c, struct sim_process *from, int seat)
{
    char host[32];
    snprintf(host, sizeof host, "controller%d", seat);
    raw_close(&c->raw);
    raw_open(&c->raw, from, host, COUNCIL_PORT);
}

/* On the connection of the moment. */
static inline void council_put(struct council *c, int16_t key, int16_t version,
                               struct writer *take_body)
{
    struct buf *body = writer_finish_buf(take_body);
    struct request_header h = { .api_key = key,
                                .api_version = version,
                                .correlation_id = 7,
                                .client_id = slice_of_text("council") };
    struct writer w;
    writer_init(&w, NULL);
    struct writer_mark mark = request_begin(&w, &h);
    write_raw(&w, buf_slice(body));
    frame_end(&w, &mark);
    struct buf *frame = writer_finish_buf(&w);
    raw_send_bytes(&c->raw, frame->bytes, frame->size_bytes);
    buf_unref(frame);
    buf_unref(body);
}

/* The answer's body, behind its header; valid until the next. It is empty if the connection ended
 * without one, or nothing came in time. */
static inline struct reader council_answer(struct council *c, int16_t key, int16_t version)
{
    struct slice answer = { NULL, 0 };
    for (int i = 0; i < 4000 && answer.n == 0 && !c->raw.has_ended; i++) {
        sim_run_for(c->sim, 10);
        answer = raw_frame(&c->raw);
    }
    struct reader r = reader_of(answer);
    if (answer.n > 0) response_header_decode(&r, key, version);
    return r;
}

static inline struct reader council_send(struct council *c, int16_t key, int16_t version,
                                         struct writer *take_body)
{
    council_put(c, key, version, take_body);
    return council_answer(c, key, version);
}

static inline struct reader council_ask(struct council *c, struct sim_process *from, int seat,
                                        int16_t key, int16_t version, struct writer *take_body)
{
    council_dial(c, from, seat);
    return council_send(c, key, version, take_body);
}

static inline struct controller_discover_response
council_discover(struct council *c, struct sim_process *from, int seat)
{
    struct controller_discover_request q;
    struct controller_discover_response a;
    struct writer w;
    writer_init(&w, NULL);
    controller_discover_request_init(&q);
    controller_discover_request_encode(&w, 0, &q);
    struct reader r = council_ask(c, from, seat, API_CONTROLLER_DISCOVER, 0, &w);
    controller_discover_response_decode(&r, 0, &c->arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    return a;
}

static inline struct controller_verify_response council_verify(struct council *c, int seat)
{
    struct controller_verify_request q;
    struct controller_verify_response a;
    struct writer w;
    writer_init(&w, NULL);
    controller_verify_request_init(&q);
    controller_verify_request_encode(&w, 0, &q);
    struct reader r = council_ask(c, c->outside, seat, API_CONTROLLER_VERIFY, 0, &w);
    controller_verify_response_decode(&r, 0, &c->arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    return a;
}

static inline struct admin_command_response council_command(struct council *c,
                                                            const struct admin_command_request *q)
{
    struct admin_command_response a;
    struct writer w;
    int leader = council_leader(c);
    assert_int_not_equal(leader, 0);
    writer_init(&w, NULL);
    admin_command_request_encode(&w, 0, q);
    struct reader r = council_ask(c, c->outside, leader, API_ADMIN_COMMAND, 0, &w);
    admin_command_response_decode(&r, 0, &c->arena, &a);
    assert_int_equal(reader_done(&r), STATUS_OK);
    return a;
}

/* `flotilla controller add N@controllerN:9190 --replaces R`; -1: replaces nobody. */
static inline struct admin_command_response council_add(struct council *c, int n, int replaces)
{
    struct admin_command_request q;
    char host[32];
    snprintf(host, sizeof host, "controller%d", n);
    admin_command_request_init(&q);
    q.kind = ADMIN_COMMAND_KIND_CONTROLLER_ADD;
    q.node_id = n;
    q.replaces = replaces;
    q.host = slice_of_text(host);
    q.port = COUNCIL_PORT;
    return council_command(c, &q);
}

/* Members that vote, as the leader's table says. */
static inline size_t council_voters(struct council *c)
{
    struct controller_rows rows;
    size_t voters = 0;
    int leader = council_leader(c);
    if (leader == 0) return 0;
    struct store *store = metadata_group_store(c->seats[leader].controller->metadata);
    assert_int_equal(query_controllers(store, &c->arena, &rows), STATUS_OK);
    for (size_t i = 0; i < rows.n; i++) voters += rows.at[i].voter && !rows.at[i].leaving;
    return voters;
}

static inline bool council_has_three_voters(void *arg)
{
    struct council *c = arg;
    struct controller_rows rows;
    int leader = council_leader(c);
    if (leader == 0 || council_voters(c) != 3) return false;
    struct store *store = metadata_group_store(c->seats[leader].controller->metadata);
    return query_controllers(store, &c->arena, &rows) == STATUS_OK && rows.n == 3;
}

#endif
