#include "common/rpc/client.h"
#include "common/rpc/hello_race.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/rpc/party.h"

/* Three controllers that answer "I lead" or "ask N" to BrokerRegister, in two numbers of this test, and
 * one that asks: a broker beside them. */
struct asker {
    struct world *w;
    struct env *env;
    struct client *client;
    struct identity self;
    struct acquaintances *known;
    struct account account;
    size_t greeted;
    int32_t refused; /* node id; 0 = none */
    bool is_closed, is_watched;
    bool is_misspelt; /* all controllers' names */
    /* the controllers, by party */
    int32_t leader[PARTY_MAX + 1]; /* who leads, as it says; its own number: it does */
    bool is_mute[PARTY_MAX + 1];   /* takes requests and never answers */
    bool hangs_up[PARTY_MAX + 1];  /* after it has read the request */
    size_t executed[PARTY_MAX + 1];
    struct request *kept[16];
    size_t kept_n;
};

static void handle_register(struct request *take_r)
{
    struct party *p = service_owner(take_r->service);
    struct asker *s = p->world->user;
    struct writer w;
    s->executed[p->at]++;
    if (s->hangs_up[p->at]) {
        request_hang_up(take_r, "as the test wants");
        return;
    }
    if (s->is_mute[p->at]) {
        s->kept[s->kept_n++] = take_r;
        return;
    }
    request_begin_answer(take_r, &w);
    write_int32(&w, s->leader[p->at]);
    write_int32(&w, p->at);
    request_answer(take_r, &w);
}

static const struct api_row rows[] = {
    { API_HELLO, API_INTER_BROKER, LISTENER_CONTROL, "hello", party_handle_hello, NULL, "Nothing",
      .is_raw = false },
    { API_BROKER_REGISTER, API_CONTROLLER, LISTENER_CONTROL, NULL, handle_register, NULL, "Nothing",
      .is_raw = true },
};

struct question {
    struct ask ask;
    size_t calls, encoded;
    enum status result;
    int32_t answered_by;
    uint64_t at_ms;
    struct asker *asker;
};

static void question_encode(struct ask *a, struct writer *w)
{
    CONTAINER_OF(a, struct question, ask)->encoded++;
    write_int32(w, 1);
}

static bool question_is_not_leading(struct ask *a, struct reader body, int32_t *leader_id)
{
    int32_t leader = read_int32(&body), self = read_int32(&body);
    *leader_id = leader;
    return leader != self;
}

static void question_cb(struct ask *a, enum status result, struct reader *body)
{
    struct question *q = CONTAINER_OF(a, struct question, ask);
    q->calls++;
    q->result = result;
    q->at_ms = sim_now_ms(q->asker->w->sim);
    assert_true((result == STATUS_OK) == (body != NULL));
    if (body == NULL) return;
    read_int32(body);
    q->answered_by = read_int32(body);
}

static void question_ask(struct question *q, struct asker *s, bool is_idempotent, bool is_for_any,
                         uint64_t timeout_ms)
{
    *q = (struct question){ .asker = s };
    q->ask = (struct ask){ .api_key = API_BROKER_REGISTER,
                           .is_idempotent = is_idempotent,
                           .is_for_any = is_for_any,
                           .timeout_ms = timeout_ms,
                           .try_ms = 1000,
                           .encode = question_encode,
                           .is_not_leading = question_is_not_leading,
                           .cb = question_cb };
    ask_start(s->client, &q->ask);
    assert_int_equal(q->calls, 0);
}

static const char *refuses(void *owner, const struct greeting *theirs)
{
    struct asker *s = owner;
    assert_int_equal(theirs->process.role, PROCESS_CONTROLLER);
    s->greeted++;
    return theirs->process.node_id == s->refused ? "it is none of ours" : NULL;
}

static void asker_open(struct asker *s, bool says_hello)
{
    struct err err;
    struct env_address at[3];
    s->env = sim_process_env(s->w->outside);
    account_init(&s->account, MIB(4));
    struct process_id self = { 10, PROCESS_BROKER };
    if (says_hello) {
        assert_int_equal(identity_open(s->env, "data", self, &s->self, &err), STATUS_OK);
        s->known = acquaintances_new(s->env);
    }
    for (int i = 0; i < 3; i++) {
        snprintf(at[i].host, sizeof at[i].host, s->is_misspelt ? "q%d" : "p%d", i + 1);
        at[i].port = PARTY_PORT;
    }
    s->client = client_new(&(struct client_opts){ .env = s->env,
                                                  .account = &s->account,
                                                  .controllers = at,
                                                  .controllers_n = 3,
                                                  .self = says_hello ? &s->self : NULL,
                                                  .known = s->known,
                                                  .is_watched = s->is_watched,
                                                  .refuses = refuses,
                                                  .owner = s });
}

static void on_client_closed(void *arg)
{
    ((struct asker *)arg)->is_closed = true;
}

static void asker_close(struct asker *s)
{
    if (s->client == NULL) return;
    if (!s->is_closed) {
        client_close(s->client, on_client_closed, s);
        assert_false(s->is_closed);
    }
    world_run(s->w, 100);
    assert_true(s->is_closed);
    client_free(s->client);
    s->client = NULL;
    acquaintances_free(s->known);
    identity_close(&s->self);
    assert_int_equal(s->account.used_bytes, 0);
    assert_int_equal(sim_process_exit(s->w->outside), 0);
}

static int setup(void **state)
{
    struct asker *s = calloc(1, sizeof *s);
    struct world *w = s->w = world_new(0);
    w->user = s;
    w->rows = rows;
    w->rows_n = sizeof rows / sizeof *rows;
    w->role = PROCESS_CONTROLLER;
    for (int i = 1; i <= 3; i++) party_add(w, i, i);
    *state = s;
    return 0;
}

static int teardown(void **state)
{
    struct asker *s = *state;
    asker_close(s);
    for (size_t i = 0; i < s->kept_n; i++) request_drop(s->kept[i]);
    world_free(s->w);
    free(s);
    return 0;
}

static void leads(struct asker *s, int32_t node_id)
{
    for (int i = 1; i <= 3; i++) s->leader[i] = node_id;
}

static size_t executed(const struct asker *s)
{
    return s->executed[1] + s->executed[2] + s->executed[3];
}

/* ---- stories ---- */

TEST(the_leader_is_found_by_the_hint_of_one_that_follows)
{
    struct asker *s = *state;
    struct question q, again;
    asker_open(s, true);
    leads(s, 3);
    world_run(s->w, 100);
    assert_int_equal(s->greeted, 3);
    question_ask(&q, s, false, false, 5000);
    world_run(s->w, 50);
    assert_int_equal(q.calls, 1);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 3);
    assert_int_equal(client_leader(s->client), 3);
    assert_int_equal(executed(s), 2); /* 1 said who */
    question_ask(&again, s, false, false, 5000);
    world_run(s->w, 50);
    assert_int_equal(again.answered_by, 3);
    assert_int_equal(executed(s), 3); /* asked at once */
}

/* As one that a recovery has left behind: its old members follow it, and it says that it leads. */
TEST(one_that_is_refused_is_not_asked_any_more)
{
    struct asker *s = *state;
    struct question q, again;
    asker_open(s, true);
    leads(s, 1);
    s->leader[2] = 2;
    world_run(s->w, 100);
    question_ask(&q, s, true, false, 5000);
    world_run(s->w, 50);
    assert_int_equal(q.answered_by, 1);
    s->refused = 1;
    client_learn(s->client, NULL, 0);
    world_run(s->w, 50);
    question_ask(&again, s, true, false, 20000);
    world_run(s->w, 20000);
    assert_int_equal(again.answered_by, 2);
    assert_int_equal(s->executed[1], 1);
}

TEST(a_rejection_that_may_be_a_race_is_logged_only_if_it_lasts)
{
    static const char line[] = "handshake with controller failed";
    struct asker *s = *state;
    struct question q;
    for (int i = 1; i <= 3; i++) s->w->party[i]->refuses = HELLO_AGE_FELL;
    asker_open(s, true);
    question_ask(&q, s, true, false, 3 * HELLO_RACE_MS);
    world_run(s->w, HELLO_RACE_MS - 1000);
    assert_non_null(strstr(client_refusal(s->client), HELLO_AGE_FELL));
    assert_int_equal(sim_process_trace_count(s->w->outside, line), 0);
    world_run(s->w, 3 * HELLO_RACE_MS);
    assert_int_equal(sim_process_trace_count(s->w->outside, line), 3);
}

TEST(one_that_says_no_hello_asks_around)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, false);
    leads(s, 3);
    question_ask(&q, s, false, false, 5000);
    world_run(s->w, 1000);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 3);
    assert_int_equal(s->w->party[1]->greetings, 0);
}

TEST(a_dead_leader_is_left_for_the_next)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, true);
    leads(s, 1);
    world_run(s->w, 100);
    party_kill(s->w, 1);
    world_run(s->w, 20); /* the link has heard of it: nothing is sent there any more */
    leads(s, 2);
    question_ask(&q, s, false, false, 5000);
    world_run(s->w, 1000);
    assert_int_equal(q.calls, 1);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 2);
}

/* It is none of those that were given, and seven others came and went before. */
TEST(a_leader_that_joined_later_is_found)
{
    struct asker *s = *state;
    struct question q;
    struct env_address member = { .port = PARTY_PORT };
    party_add(s->w, 4, 4);
    asker_open(s, true);
    leads(s, 4);
    s->leader[4] = 4;
    for (int i = 1; i <= 8; i++) {
        snprintf(member.host, sizeof member.host, i < 8 ? "gone%d" : "p4", i);
        client_learn(s->client, &member, 1);
        client_learn(s->client, &member, 1);
        world_run(s->w, 100);
    }
    question_ask(&q, s, false, false, 5000);
    world_run(s->w, 1000);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 4);
}

/* Others name it by its id, and two links have met a controller of that id. */
TEST(a_leader_that_was_moved_is_found_at_its_new_address)
{
    struct asker *s = *state;
    struct question q;
    struct env_address moved = { .host = "p4", .port = PARTY_PORT };
    asker_open(s, true);
    world_run(s->w, 100);
    party_kill(s->w, 1);
    party_add(s->w, 4, 1);
    leads(s, 1);
    s->leader[4] = 4;
    client_learn(s->client, &moved, 1);
    world_run(s->w, 100);
    question_ask(&q, s, false, false, 20000);
    world_run(s->w, 5000);
    assert_int_equal(q.calls, 1);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 4);
}

TEST(while_none_leads_it_backs_off_and_finds_the_new_one)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, true);
    leads(s, -1);
    question_ask(&q, s, false, false, 20000);
    world_run(s->w, 5000);
    assert_int_equal(q.calls, 0);
    assert_in_range(executed(s), 15, 30); /* 50 ms, doubling to 250 */
    leads(s, 2);
    world_run(s->w, 3100);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 2);
}

TEST(the_deadline_ends_it_and_says_what_was_tried)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, true);
    leads(s, -1);
    uint64_t began = sim_now_ms(s->w->sim);
    question_ask(&q, s, true, false, 2000);
    world_run(s->w, 5000);
    assert_int_equal(q.calls, 1);
    assert_int_equal(q.result, STATUS_TIMED_OUT);
    assert_in_range(q.at_ms - began, 2000, 2010);
    assert_non_null(strstr(q.ask.err.text, "is not the controller leader"));
}

TEST(with_all_away_the_deadline_names_one_of_them)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, true);
    for (int i = 1; i <= 3; i++) party_kill(s->w, i);
    question_ask(&q, s, true, false, 2000);
    world_run(s->w, 3000);
    assert_int_equal(q.result, STATUS_TIMED_OUT);
    assert_non_null(strstr(q.ask.err.text, ":9093: "));
}

TEST(a_misspelt_name_is_said_to_be_one)
{
    struct asker *s = *state;
    struct question q;
    s->is_misspelt = true;
    asker_open(s, true);
    question_ask(&q, s, true, false, 2000);
    world_run(s->w, 3000);
    assert_int_equal(q.result, STATUS_TIMED_OUT);
    assert_non_null(strstr(q.ask.err.text, "unknown host name"));
}

TEST(what_may_have_been_executed_is_not_repeated)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, true);
    leads(s, 1);
    s->hangs_up[1] = true;
    world_run(s->w, 100);
    question_ask(&q, s, false, false, 5000);
    world_run(s->w, 5000);
    assert_int_equal(q.calls, 1);
    assert_int_equal(q.result, STATUS_LEADERSHIP_LOST);
    assert_int_equal(executed(s), 1);
}

/* The leader lost its power and is back; our stream to its former life is open as far as we know. */
TEST(what_must_not_be_repeated_is_not_sent_on_a_stream_that_was_long_silent)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, true);
    leads(s, 1);
    world_run(s->w, 2000);
    sim_process_crash(s->w->process[1], SIM_POWER_LOSS);
    party_start(s->w, 1);
    world_run(s->w, 100);
    question_ask(&q, s, false, false, 5000);
    world_run(s->w, 1000);
    assert_int_equal(q.calls, 1);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 1);
    assert_int_equal(executed(s), 1);
}

TEST(what_may_be_repeated_goes_to_the_next)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, true);
    leads(s, 2);
    s->leader[1] = 1;
    s->hangs_up[1] = true;
    world_run(s->w, 100);
    question_ask(&q, s, true, false, 5000);
    world_run(s->w, 1000);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 2);
    assert_int_equal(q.encoded, 2);
}

TEST(one_that_never_answers_costs_one_try)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, true);
    leads(s, 2);
    s->is_mute[1] = true;
    world_run(s->w, 100);
    question_ask(&q, s, true, false, 5000);
    world_run(s->w, 1500);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 2);
}

/* As the command line asks: one try may take all the time there is. */
TEST(one_that_hangs_is_left_and_one_that_is_slow_is_not)
{
    struct asker *s = *state;
    struct question q;
    s->is_watched = true;
    asker_open(s, false);
    leads(s, 1);
    s->is_mute[1] = true;
    question_ask(&q, s, true, false, 60000);
    q.ask.try_ms = 60000;
    world_run(s->w, 10000);
    assert_int_equal(q.calls, 0);
    assert_int_equal(executed(s), 1);

    leads(s, 2);
    sim_process_pause(s->w->process[1]);
    world_run(s->w, 4000);
    assert_int_equal(q.calls, 1);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 2);
    sim_process_resume(s->w->process[1]);
}

/* A firewall that forgot the stream: the leader lives, and nothing that is sent to it arrives. */
TEST(a_link_that_swallows_everything_costs_one_try_too)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, true);
    leads(s, 1);
    world_run(s->w, 100);
    sim_lose_streams(s->w->outside, s->w->process[1]);
    question_ask(&q, s, true, false, 20000);
    world_run(s->w, 3000); /* one try, the next names the first, which is dialled anew */
    assert_int_equal(q.calls, 1);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 1);
}

/* The same a moment after the hello, with the question under way (seed 50197: a broker registered with
 * nobody for 15 s, and no client was sent to it). */
TEST(a_link_that_swallows_all_but_the_hello_costs_one_try_too)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, true);
    leads(s, 1);
    question_ask(&q, s, true, false, 20000);
    q.ask.try_ms = 2500;
    while (s->executed[1] == 0) world_run(s->w, 1);
    sim_lose_streams(s->w->outside, s->w->process[1]);
    world_run(s->w, 4000);
    assert_int_equal(q.calls, 1);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 1);
}

TEST(a_question_that_ends_before_its_try_leaves_no_dead_link_to_the_next)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, true);
    leads(s, 1);
    world_run(s->w, 100);
    sim_lose_streams(s->w->outside, s->w->process[1]);
    question_ask(&q, s, true, false, 2500);
    q.ask.try_ms = 60000;
    world_run(s->w, 3000);
    assert_int_equal(q.result, STATUS_TIMED_OUT);
    question_ask(&q, s, true, false, 2500);
    world_run(s->w, 1000);
    assert_int_equal(q.result, STATUS_OK);
}

TEST(a_question_for_any_is_answered_by_one_that_follows)
{
    struct asker *s = *state;
    struct question q;
    asker_open(s, true);
    leads(s, 3);
    world_run(s->w, 100);
    question_ask(&q, s, true, true, 5000);
    world_run(s->w, 100);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 1);
    assert_int_equal(client_leader(s->client), -1);
}

TEST(a_canceled_question_is_called_back_once)
{
    struct asker *s = *state;
    struct question in_flight, pausing;
    asker_open(s, true);
    leads(s, -1);
    s->is_mute[1] = true;
    world_run(s->w, 100);
    question_ask(&in_flight, s, true, false, 5000);
    world_run(s->w, 10);
    ask_cancel(&in_flight.ask);
    s->is_mute[1] = false;
    question_ask(&pausing, s, true, false, 5000);
    world_run(s->w, 25); /* 1 does not lead: it pauses */
    ask_cancel(&pausing.ask);
    ask_cancel(&pausing.ask);
    assert_int_equal(in_flight.calls + pausing.calls, 1);
    world_run(s->w, 10000);
    assert_int_equal(in_flight.calls, 1);
    assert_int_equal(in_flight.result, STATUS_CANCELED);
    assert_int_equal(pausing.calls, 1);
    assert_int_equal(pausing.result, STATUS_CANCELED);
}

TEST(closing_cancels_every_question_first)
{
    struct asker *s = *state;
    struct question q[2];
    asker_open(s, true);
    leads(s, -1);
    s->is_mute[1] = true;
    world_run(s->w, 100);
    for (int i = 0; i < 2; i++) question_ask(&q[i], s, true, false, 60000);
    world_run(s->w, 10);
    struct question late;
    client_close(s->client, on_client_closed, s);
    question_ask(&late, s, true, false, 60000); /* a request that comes during the end */
    world_run(s->w, 100);
    assert_int_equal(late.calls, 1);
    assert_int_equal(late.result, STATUS_CANCELED);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(q[i].calls, 1);
        assert_int_equal(q[i].result, STATUS_CANCELED);
    }
}

TEST(a_broker_where_a_controller_should_be_is_not_asked)
{
    struct asker *s = *state;
    struct question q;
    struct world *w = s->w;
    party_kill(w, 1);
    w->role = PROCESS_BROKER;
    sim_disk_remove(w->disk[1], "data");
    party_start(w, 1);
    leads(s, 1);
    s->leader[2] = s->leader[3] = 2;
    asker_open(s, true);
    question_ask(&q, s, true, false, 5000);
    world_run(w, 3000);
    assert_int_equal(q.result, STATUS_OK);
    assert_int_equal(q.answered_by, 2);
    assert_int_equal(s->executed[1], 0);
    assert_true(
        sim_process_trace_count(w->outside, "that address belongs to a broker, not a controller"));
}

TEST_FIXTURE(setup, teardown)

/* That address may belong to the cluster from which this one was copied. */
TEST(a_former_member_is_no_longer_greeted)
{
    struct asker *s = *state;
    struct env_address former = { .host = "p4", .port = PARTY_PORT };
    asker_open(s, true);
    client_learn(s->client, &former, 1);
    world_run(s->w, 100);
    client_learn(s->client, NULL, 0);
    party_add(s->w, 4, 4);
    world_run(s->w, 5000);
    assert_null(acquaintances_find(s->known, party_id(s->w, 4)));
    client_learn(s->client, &former, 1);
    world_run(s->w, 5000);
    assert_non_null(acquaintances_find(s->known, party_id(s->w, 4)));
}
