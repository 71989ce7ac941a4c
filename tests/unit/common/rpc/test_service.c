#include "common/rpc/service.h"
#include "proto/gen/api.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/rpc/raw.h"

enum { KAFKA_PORT = 9092, CONTROL_PORT = 9093, KEPT_MAX = 16 };

/* A program with a few rows. What its handlers get is kept; a test answers when it likes. */
struct program {
    struct env *env;
    struct account account, peers_account;
    struct metrics *metrics;
    struct service *service;
    struct request *kept[KEPT_MAX];
    size_t kept_n;
    char seen[256]; /* of the newest request: "key v version from client on listener: body" */
    bool denies[API_INTER_BROKER + 1];
    bool answers_unsupported;
    size_t gone, callers_gone, handled;
    void *last_gone_user;
    bool is_closed;
};

static void on_request_gone(struct request *r)
{
    struct program *p = service_owner(r->service);
    assert_null(r->caller);
    p->gone++;
}

static void keep(struct request *take_r)
{
    struct program *p = service_owner(take_r->service);
    char client[32], body[64];
    slice_to_text(take_r->header.client_id, client, sizeof client);
    slice_to_text(read_rest(&take_r->body), body, sizeof body);
    snprintf(p->seen, sizeof p->seen, "%s v%d from %s on %s: %s", take_r->api->name,
             request_version(take_r), client, take_r->caller->listener, body);
    take_r->on_gone = on_request_gone;
    assert_true(p->kept_n < KEPT_MAX);
    p->kept[p->kept_n++] = take_r;
    p->handled++;
}

static void answer(struct request *r, const char *text)
{
    struct writer w;
    request_begin_answer(r, &w);
    write_raw(&w, slice_of_text(text));
    request_answer(r, &w);
}

static void refuse_in_words(struct request *take_r, enum status why, const char *text)
{
    assert_int_equal(why, STATUS_DENIED);
    request_count_error(take_r, 31);
    answer(take_r, text);
}

static const struct api_row rows[] = {
    { API_PRODUCE, API_DATA, LISTENER_CONTROL, NULL, keep, NULL, "Nothing", .is_raw = true },
    { API_METADATA, API_METADATA_READ, LISTENER_KAFKA, NULL, keep, NULL, "Nothing",
      .is_raw = true },
    { API_CONTROLLER_DISCOVER, API_METADATA_READ, LISTENER_CONTROL | LISTENER_KAFKA, NULL, keep,
      NULL, "Nothing", .is_raw = true },
    { API_START_PARTITION_RAFT_GROUP, API_CONTROLLER, LISTENER_CONTROL, "start_raft_group", keep,
      refuse_in_words, "Nothing", .is_raw = true },
    { API_HELLO, API_INTER_BROKER, LISTENER_CONTROL, "hello", keep, NULL, "Nothing",
      .is_raw = true },
};

static enum status authorize(void *owner, const struct request *r, struct err *err)
{
    struct program *p = owner;
    assert_int_equal(reader_left(&r->body),
                     r->frame.slice.n - 8 - 2 - 3 - (r->api->flexible_from <= request_version(r)));
    if (!p->denies[r->row->api_class]) return STATUS_OK;
    err_set(err, "unauthorized inter-broker request from %s", r->caller->address);
    return STATUS_DENIED;
}

static bool on_unsupported(void *owner, struct request *take_r)
{
    struct program *p = owner;
    if (!p->answers_unsupported) return false;
    answer(take_r, "not spoken here");
    return true;
}

static void on_caller_gone(void *owner, struct caller *c)
{
    struct program *p = owner;
    p->callers_gone++;
    p->last_gone_user = c->user;
}

struct world {
    struct sim *sim;
    struct sim_process *server, *client;
    struct program program;
    struct raw raw;
    char text[512];
};

static void listen_on(struct program *p, const char *name, enum listener_kind kind, uint16_t port)
{
    struct service_listener_opts o = { .name = name, .kind = kind };
    if (kind == LISTENER_CONTROL) o.account = &p->peers_account;
    struct err err = { { 0 } };
    snprintf(o.at.host, sizeof o.at.host, "0.0.0.0");
    o.at.port = port;
    assert_int_equal(service_listen(p->service, &o, NULL, &err), STATUS_OK);
}

static int setup(void **state)
{
    struct world *w = calloc(1, sizeof *w);
    w->sim = sim_new(1, NULL);
    w->server = sim_process_new(w->sim, "server", sim_disk_new(w->sim, NULL));
    w->client = sim_process_new(w->sim, "client", sim_disk_new(w->sim, NULL));
    struct program *p = &w->program;
    p->env = sim_process_env(w->server);
    account_init(&p->account, MIB(4));
    account_init(&p->peers_account, MIB(4));
    p->metrics = metrics_new();
    p->service = service_new(&(struct service_opts){ .env = p->env,
                                                     .account = &p->account,
                                                     .metrics = p->metrics,
                                                     .rows = rows,
                                                     .rows_n = sizeof rows / sizeof *rows,
                                                     .owner = p,
                                                     .authorize = authorize,
                                                     .on_caller_gone = on_caller_gone,
                                                     .on_unsupported = on_unsupported });
    listen_on(p, "external", LISTENER_KAFKA, KAFKA_PORT);
    listen_on(p, "control", LISTENER_CONTROL, CONTROL_PORT);
    raw_open(&w->raw, w->client, "server", CONTROL_PORT);
    *state = w;
    return 0;
}

static void on_service_closed(void *arg)
{
    ((struct program *)arg)->is_closed = true;
}

/* Everything ends; nothing is left open at either side. */
static int teardown(void **state)
{
    struct world *w = *state;
    struct program *p = &w->program;
    raw_close(&w->raw);
    if (!p->is_closed) service_close(p->service, on_service_closed, p);
    sim_run_for(w->sim, 50);
    assert_true(p->is_closed);
    for (size_t i = 0; i < p->kept_n; i++)
        if (p->kept[i] != NULL) request_drop(p->kept[i]);
    assert_int_equal(service_connections(p->service), 0);
    service_free(p->service);
    metrics_free(p->metrics);
    assert_int_equal(p->account.used_bytes, 0);
    assert_int_equal(p->peers_account.used_bytes, 0);
    assert_int_equal(sim_process_exit(w->server), 0);
    sim_free(w->sim);
    free(w);
    return 0;
}

static void run(struct world *w)
{
    sim_run_for(w->sim, 20);
}

static const char *next_answer(struct world *w)
{
    return raw_answer(&w->raw, w->text);
}

static bool metric_says(struct world *w, const char *line)
{
    struct text t = { 0 };
    metrics_render(w->program.metrics, &t);
    bool found = strstr(t.at, line) != NULL;
    text_close(&t);
    return found;
}

/* ---- what it promises ---- */

TEST(a_request_finds_the_row_of_its_key)
{
    struct world *w = *state;
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "who leads?");
    run(w);
    assert_string_equal(w->program.seen, "ControllerDiscover v0 from raw on control: who leads?");
    assert_int_equal(service_requests(w->program.service), 1);
    answer(w->program.kept[0], "I do");
    w->program.kept[0] = NULL;
    run(w);
    assert_string_equal(next_answer(w), "1:I do");
    assert_int_equal(service_requests(w->program.service), 0);
    assert_true(metric_says(w, "requests_total{api=\"ControllerDiscover\"} 1"));
    assert_true(metric_says(w, "request_duration_seconds_count{api=\"ControllerDiscover\"} 1"));
}

TEST(answers_leave_in_the_order_of_the_requests)
{
    struct world *w = *state;
    for (int i = 0; i < 3; i++) raw_send(&w->raw, API_PRODUCE, 3, "");
    run(w);
    assert_int_equal(w->program.kept_n, 3);
    answer(w->program.kept[2], "third");
    answer(w->program.kept[1], "second");
    run(w);
    assert_string_equal(next_answer(w), ""); /* the first is still owed */
    answer(w->program.kept[0], "first");
    w->program.kept_n = 0;
    run(w);
    assert_string_equal(next_answer(w), "1:first");
    assert_string_equal(next_answer(w), "2:second");
    assert_string_equal(next_answer(w), "3:third");
}

static void answer_kept(struct world *w, size_t i)
{
    answer(w->program.kept[i], "done");
    w->program.kept[i] = NULL;
    run(w);
}

TEST(request_starts_when_all_earlier_ones_are_answered)
{
    struct world *w = *state;
    raw_send(&w->raw, API_PRODUCE, 3, "");
    raw_send(&w->raw, API_PRODUCE, 3, "");
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "");
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "");
    raw_send(&w->raw, API_PRODUCE, 3, "");
    run(w);
    assert_int_equal(w->program.handled, 2);
    answer_kept(w, 1);
    assert_int_equal(w->program.handled, 2);
    answer_kept(w, 0);
    assert_int_equal(w->program.handled, 3);
    answer_kept(w, 2);
    assert_int_equal(w->program.handled, 4);
    answer_kept(w, 3);
    assert_int_equal(w->program.handled, 5);
}

TEST(requests_overlap_after_a_hello)
{
    struct world *w = *state;
    raw_send(&w->raw, API_HELLO, 0, "");
    run(w);
    w->program.kept[0]->caller->said_hello = true;
    answer_kept(w, 0);
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "");
    raw_send(&w->raw, API_START_PARTITION_RAFT_GROUP, 0, "");
    run(w);
    assert_int_equal(w->program.handled, 3);
}

/* A producer with acks=0 may close its connection as soon as it has sent everything. */
TEST(waiting_request_starts_although_the_client_has_closed)
{
    struct world *w = *state;
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "");
    raw_send(&w->raw, API_PRODUCE, 3, "");
    run(w);
    raw_close(&w->raw);
    run(w);
    answer_kept(w, 0);
    assert_int_equal(w->program.handled, 2);
}

TEST(waiting_request_holds_little_memory_and_survives_a_shortage)
{
    struct world *w = *state;
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "");
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "");
    run(w);
    assert_in_range(w->program.peers_account.used_bytes, 1, KIB(2));
    w->program.peers_account.limit_bytes = 0;
    sim_run_for(w->sim, 2 * LIMIT_FRAME_PROGRESS_MS);
    answer_kept(w, 0);
    assert_int_equal(w->program.handled, 2);
    assert_false(w->raw.has_ended);
}

TEST(connection_behind_an_endless_request_is_closed_at_the_idle_limit)
{
    struct world *w = *state;
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "");
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "");
    sim_run_for(w->sim, LIMIT_CONN_IDLE_MS - 1000);
    assert_int_equal(w->program.gone, 0);
    sim_run_for(w->sim, 2 * LIMIT_FRAME_PROGRESS_MS);
    assert_int_equal(w->program.gone, 1);
}

TEST(large_waiting_request_gets_the_long_timeout_while_memory_is_short)
{
    struct world *w = *state;
    char body[KIB(8)] = { 0 };
    memset(body, 'x', sizeof body - 1);
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "");
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, body);
    run(w);
    w->program.peers_account.limit_bytes = 0;
    sim_run_for(w->sim, 4 * LIMIT_FRAME_PROGRESS_SHORT_MS);
    assert_false(w->raw.has_ended);
    sim_run_for(w->sim, LIMIT_FRAME_PROGRESS_MS);
    assert_true(w->raw.has_ended);
}

TEST(a_listener_with_memory_of_its_own_is_read_when_there_is_no_other)
{
    struct world *w = *state;
    w->program.account.limit_bytes = 0;
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "still heard");
    run(w);
    assert_int_equal(w->program.handled, 1);
}

/* A name said again and again in a request may stand for much. */
TEST(an_answer_larger_than_any_frame_ends_the_connection)
{
    struct world *w = *state;
    struct writer out;
    static const uint8_t much[1 << 20];
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "tell me all");
    run(w);
    request_begin_answer(w->program.kept[0], &out);
    for (size_t n = 0; n <= LIMIT_FRAME_BYTES; n += sizeof much)
        write_raw(&out, slice_of(much, sizeof much));
    request_answer(w->program.kept[0], &out);
    w->program.kept_n = 0;
    run(w);
    assert_int_equal(w->raw.got_n, 0);
    assert_true(w->raw.has_ended);
}

TEST(while_requests_that_wait_hold_much_other_clients_get_little)
{
    struct world *w = *state;
    struct program *p = &w->program;
    struct raw external;
    raw_open(&external, w->client, "server", KAFKA_PORT);
    for (int i = 0; i < 2; i++) {
        raw_send(&external, API_CONTROLLER_DISCOVER, 0, "wait");
        run(w);
        p->kept[i]->caller->said_hello = true; /* so that its requests overlap */
        assert_non_null(arena_alloc(&p->kept[i]->arena, MIB(4)));
    }
    raw_send(&external, API_CONTROLLER_DISCOVER, 0, "me too");
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "one of us");
    run(w);
    for (int i = 2; i < 4; i++) {
        bool is_client = p->kept[i]->listener == LISTENER_KAFKA;
        assert_int_equal(arena_alloc(&p->kept[i]->arena, MIB(4)) == NULL, is_client);
        assert_non_null(arena_alloc(&p->kept[i]->arena, KIB(32)));
    }
    for (int i = 0; i < 4; i++) answer(p->kept[i], "now");
    raw_send(&external, API_CONTROLLER_DISCOVER, 0, "and now");
    run(w);
    assert_non_null(arena_alloc(&p->kept[4]->arena, MIB(4)));
    for (int i = 0; i < 4; i++) p->kept[i] = NULL;
    raw_close(&external);
}

TEST(a_request_without_an_answer_does_not_hold_up_the_next)
{
    struct world *w = *state;
    raw_send(&w->raw, API_PRODUCE, 3, "one way");
    raw_send(&w->raw, API_PRODUCE, 3, "");
    run(w);
    answer(w->program.kept[1], "second");
    request_drop(w->program.kept[0]);
    w->program.kept_n = 0;
    run(w);
    assert_string_equal(next_answer(w), "2:second");
}

TEST(the_class_decides_who_may_and_the_row_refuses_in_its_own_words)
{
    struct world *w = *state;
    w->program.denies[API_CONTROLLER] = true;
    raw_send(&w->raw, API_START_PARTITION_RAFT_GROUP, 0, "start it");
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "another class");
    run(w);
    assert_int_equal(w->program.handled, 1);
    char expected[128];
    snprintf(expected, sizeof expected,
             "1:unauthorized inter-broker request from %s:", sim_process_ip(w->client));
    assert_memory_equal(next_answer(w), expected, strlen(expected));
    assert_true(metric_says(w, "requests_refused_total{api=\"StartPartitionRaftGroup\"} 1"));
    assert_true(metric_says(w, "inter_broker_requests_total{type=\"start_raft_group\","
                               "status=\"error\"} 1"));
    assert_true(metric_says(w, "request_errors_total{api=\"StartPartitionRaftGroup\","
                               "code=\"31\"} 1"));
    assert_int_equal(sim_process_trace_count(w->server,
                                             " refused: unauthorized inter-broker request from "),
                     1);
}

TEST(a_flood_of_refusals_is_no_flood_of_lines)
{
    struct world *w = *state;
    w->program.denies[API_CONTROLLER] = true;
    enum { FLOOD = 64 };
    for (int i = 0; i < FLOOD; i++) {
        raw_send(&w->raw, API_START_PARTITION_RAFT_GROUP, 0, "start it");
        run(w);
    }
    assert_true(metric_says(w, "requests_refused_total{api=\"StartPartitionRaftGroup\"} 64"));
    assert_in_range(sim_process_trace_count(w->server, " refused: unauthorized"), 20, 30);
}

TEST(a_row_that_has_no_form_of_no_ends_the_connection)
{
    struct world *w = *state;
    w->program.denies[API_INTER_BROKER] = true;
    raw_send(&w->raw, API_HELLO, 0, "me");
    run(w);
    assert_int_equal(w->program.handled, 0);
    assert_true(w->raw.has_ended);
    assert_int_equal(w->raw.got_n, 0);
}

TEST(a_key_is_served_only_where_its_row_says)
{
    struct world *w = *state;
    struct raw external;
    raw_open(&external, w->client, "server", KAFKA_PORT);
    raw_send(&external, API_CONTROLLER_DISCOVER, 0, "here too");
    run(w);
    assert_int_equal(w->program.handled, 1);
    answer_kept(w, 0);
    raw_send(&external, API_START_PARTITION_RAFT_GROUP, 0, "from a client's port");
    run(w);
    assert_int_equal(w->program.handled, 1);
    assert_true(external.has_ended);
    raw_close(&external);
}

TEST(what_is_not_spoken_is_answered_if_the_program_can)
{
    struct world *w = *state;
    w->program.answers_unsupported = true;
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 77, ""); /* a version of the future */
    raw_send(&w->raw, API_METADATA, 9, "");             /* not on this listener */
    run(w);
    assert_int_equal(w->program.handled, 0);
    assert_string_equal(next_answer(w), "1:not spoken here");
    assert_string_equal(next_answer(w), "2:not spoken here");
    assert_false(w->raw.has_ended);
}

TEST(what_is_not_spoken_ends_the_connection_if_nobody_answers)
{
    struct world *w = *state;
    raw_send_bytes(&w->raw, "\0\0\0\12\0\143\0\0\0\0\0\7\377\377", 14); /* key 99 */
    run(w);
    assert_true(w->raw.has_ended);
    assert_int_equal(sim_process_trace_count(w->server, "API key 99 version 0 is not supported"),
                     1);
}

TEST(bytes_without_a_header_end_the_connection_with_one_line)
{
    struct world *w = *state;
    raw_send_bytes(&w->raw, "\0\0\0\3abc", 7);
    run(w);
    assert_true(w->raw.has_ended);
    assert_int_equal(w->program.handled, 0);
    assert_int_equal(service_requests(w->program.service), 0);
}

TEST(a_caller_that_leaves_is_told_to_who_still_works_for_it)
{
    struct world *w = *state;
    int of_the_connection;
    raw_send(&w->raw, API_PRODUCE, 3, "");
    raw_send(&w->raw, API_PRODUCE, 3, "");
    run(w);
    w->program.kept[0]->caller->user = &of_the_connection;
    raw_close(&w->raw);
    run(w);
    assert_int_equal(w->program.gone, 2);
    assert_int_equal(w->program.callers_gone, 1);
    assert_ptr_equal(w->program.last_gone_user, &of_the_connection);
    assert_int_equal(service_connections(w->program.service), 0);
    assert_int_equal(service_requests(w->program.service), 2); /* they still owe an answer */
    answer(w->program.kept[0], "into the void");
    request_drop(w->program.kept[1]);
    w->program.kept_n = 0;
    assert_int_equal(service_requests(w->program.service), 0);
}

TEST(an_answer_that_does_not_encode_ends_the_connection)
{
    struct world *w = *state;
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "");
    run(w);
    struct writer wr;
    request_begin_answer(w->program.kept[0], &wr);
    writer_fail(&wr, STATUS_UNSUPPORTED_VERSION);
    request_answer(w->program.kept[0], &wr);
    w->program.kept_n = 0;
    run(w);
    assert_true(w->raw.has_ended);
    assert_int_equal(w->raw.got_n, 0);
}

TEST(a_process_that_greets_anew_ends_the_connections_of_its_earlier_run)
{
    struct world *w = *state;
    struct raw other;
    struct greeting old = { .process = { 3, PROCESS_BROKER }, .boot = 5, .draw = 50 }, new = old;
    new.boot = 6;
    raw_open(&other, w->client, "server", CONTROL_PORT);
    raw_send(&w->raw, API_HELLO, 0, "");
    run(w);
    raw_send(&other, API_HELLO, 0, "");
    run(w);
    for (size_t i = 0; i < 2; i++) w->program.kept[i]->caller->said_hello = true;
    w->program.kept[0]->caller->greeting = old;
    w->program.kept[1]->caller->greeting = new;
    service_cut_callers(w->program.service, &new);
    run(w);
    assert_true(w->raw.has_ended);
    assert_false(other.has_ended);
    raw_close(&other);
    run(w);
}

TEST(draining_answers_what_came_and_takes_nothing_new)
{
    struct world *w = *state;
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "before");
    run(w);
    service_drain(w->program.service);
    run(w);
    assert_false(w->raw.has_ended);
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "after");
    run(w);
    assert_int_equal(w->program.handled, 1);
    answer(w->program.kept[0], "as promised");
    w->program.kept_n = 0;
    run(w);
    assert_string_equal(next_answer(w), "1:as promised");
    assert_true(w->raw.has_ended);
}

TEST(closing_comes_back_after_the_last_connection_has_gone)
{
    struct world *w = *state;
    raw_send(&w->raw, API_CONTROLLER_DISCOVER, 0, "");
    run(w);
    service_close(w->program.service, on_service_closed, &w->program);
    assert_false(w->program.is_closed);
    run(w);
    assert_true(w->program.is_closed);
    assert_int_equal(w->program.gone, 1);
    assert_int_equal(service_connections(w->program.service), 0);
    assert_true(w->raw.has_ended);
}

TEST(api_versions_are_told_from_the_table_by_listener)
{
    struct world *w = *state;
    const struct api *out[8];
    assert_int_equal(service_apis(w->program.service, LISTENER_KAFKA, out, 8), 2);
    assert_int_equal(out[0]->key, API_METADATA);
    assert_int_equal(out[1]->key, API_CONTROLLER_DISCOVER);
    assert_int_equal(service_apis(w->program.service, LISTENER_CONTROL, out, 8), 4);
}

TEST_WITH(a_request_that_fills_the_arena_leaves_room_for_its_handler, NULL, NULL)
{
    static const uint8_t two_empty_group_ids[] = { 0, 0, 0, 2, 0, 0, 0, 0 };
    struct reader body = reader_of(slice_of(two_empty_group_ids, sizeof two_empty_group_ids));
    size_t decoded_n = 0;
    for (size_t limit_bytes = 0; limit_bytes < 256; limit_bytes++) {
        struct arena arena;
        arena_init(&arena, limit_bytes);
        if (service_decode(api_find(API_DESCRIBE_GROUPS), 0, body, &arena) != NULL) {
            assert_non_null(arena_alloc(&arena, SERVICE_HANDLER_RESERVE_BYTES));
            decoded_n++;
        }
        arena_close(&arena);
    }
    assert_in_range(decoded_n, 1, 255);
}

TEST_FIXTURE(setup, teardown)
