#include "common/rpc/mesh.h"
#include "proto/gen/controller_verify.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/rpc/party.h"

static int setup(void **state)
{
    *state = world_new(3);
    return 0;
}

static int teardown(void **state)
{
    world_free(*state);
    return 0;
}

static const char *told(struct world *w, int at)
{
    return w->party[at]->told;
}

static void forget(struct world *w)
{
    for (int i = 1; i <= PARTY_MAX; i++)
        if (w->party[i] != NULL) w->party[i]->told[0] = '\0';
}

/* 1 and 2 keep links to each other. */
static void meet(struct world *w)
{
    party_want(w, 1, 2);
    party_want(w, 2, 1);
    world_run(w, 100);
    assert_true(mesh_is_up(w->party[1]->mesh, party_id(w, 2)));
    assert_true(mesh_is_up(w->party[2]->mesh, party_id(w, 1)));
    forget(w);
}

static enum status send_frame(struct world *w, int from, int to, const char *text, size_t n)
{
    struct buf *b = buf_copy(&w->party[from]->account, slice_of(text, n));
    struct piece piece = { b, buf_slice(b) };
    return mesh_send_frame(w->party[from]->mesh, party_id(w, to), &piece, 1);
}

/* ---- stories ---- */

TEST(who_is_wanted_is_greeted_and_kept)
{
    struct world *w = *state;
    party_want(w, 1, 2);
    assert_non_null(mesh_link(w->party[1]->mesh, party_id(w, 2)));
    assert_null(mesh_link(w->party[1]->mesh, party_id(w, 3)));
    world_run(w, 100);
    assert_string_equal(told(w, 1), "up 2");
    assert_string_equal(told(w, 2), ""); /* it wants nobody */
    assert_int_equal(w->party[2]->greetings, 1);
    char name[LIMIT_ADDRESS];
    assert_string_equal(mesh_name(w->party[1]->mesh, party_id(w, 2), name), "p2:9093");
    assert_string_equal(mesh_name(w->party[1]->mesh, party_id(w, 3), name), "broker 3");
}

TEST(nobody_keeps_a_link_to_itself)
{
    struct world *w = *state;
    party_want(w, 1, 1);
    assert_null(mesh_link(w->party[1]->mesh, party_id(w, 1)));
}

TEST(one_that_is_not_there_yet_is_met_when_it_comes)
{
    struct world *w = *state;
    party_kill(w, 2);
    party_want(w, 1, 2);
    world_run(w, 5000);
    assert_string_equal(told(w, 1), "");
    party_start(w, 2);
    world_run(w, 1100); /* the back-off ends within a second */
    assert_string_equal(told(w, 1), "up 2");
}

TEST(a_killed_process_is_proven_dead)
{
    struct world *w = *state;
    meet(w);
    party_kill(w, 2);
    world_run(w, 20); /* no back-off before the proof */
    assert_string_equal(told(w, 1), "down 2 dead 2");
    assert_int_equal(sim_process_trace_count(w->process[1], "refuses a new one peer=p2:9093"), 1);
}

TEST(one_that_is_back_before_the_redial_is_known_by_its_boot)
{
    struct world *w = *state;
    meet(w);
    party_kill(w, 2);
    party_start(w, 2);
    world_run(w, 100);
    assert_string_equal(told(w, 1), "down 2 dead 2 up 2");
}

TEST(a_reset_alone_proves_nothing)
{
    struct world *w = *state;
    meet(w);
    sim_reset_streams(w->process[1], w->process[2]);
    world_run(w, 100);
    assert_string_equal(told(w, 1), "down 2 up 2");
    assert_string_equal(told(w, 2), "down 1 up 1");
}

TEST(a_host_that_vanishes_is_not_proven_dead)
{
    struct world *w = *state;
    meet(w);
    sim_process_crash(w->process[2], SIM_CRASH_SILENT);
    world_run(w, 10000);
    assert_string_equal(told(w, 1), "down 2");
}

TEST(the_dead_are_missed_until_they_are_back_and_the_silent_for_a_moment)
{
    struct world *w = *state;
    struct mesh *m = w->party[1]->mesh;
    meet(w);
    assert_false(mesh_is_missed(m, party_id(w, 2)));
    party_kill(w, 2);
    world_run(w, 5000);
    assert_true(mesh_is_missed(m, party_id(w, 2)));
    party_start(w, 2);
    world_run(w, 1100);
    assert_false(mesh_is_missed(m, party_id(w, 2)));

    sim_process_crash(w->process[2], SIM_CRASH_SILENT);
    bool was_missed = false;
    for (int i = 0; i < 50; i++) {
        world_run(w, 100);
        was_missed |= mesh_is_missed(m, party_id(w, 2));
    }
    assert_true(was_missed);
    world_run(w, 5000);
    assert_false(mesh_is_missed(m, party_id(w, 2)));
}

TEST(who_hangs_is_silent_and_the_dead_are_not)
{
    struct world *w = *state;
    struct mesh *m = w->party[1]->mesh;
    party_want(w, 1, 2);
    party_want(w, 1, 3);
    world_run(w, 100);
    assert_false(mesh_is_silent(m, party_id(w, 2)));
    sim_process_pause(w->process[2]);
    party_kill(w, 3);
    world_run(w, 2600); /* while it is still waited for */
    assert_true(mesh_is_up(m, party_id(w, 2)));
    assert_true(mesh_is_silent(m, party_id(w, 2)));
    assert_false(mesh_is_silent(m, party_id(w, 3)));
    world_run(w, 10000); /* and when the link was cut */
    assert_false(mesh_is_up(m, party_id(w, 2)));
    assert_true(mesh_is_silent(m, party_id(w, 2)));
    assert_false(mesh_is_silent(m, party_id(w, 3)));
    sim_process_resume(w->process[2]);
    world_run(w, 5000);
    assert_false(mesh_is_silent(m, party_id(w, 2)));
}

/* A firewall that forgot the stream: both sides think it is open. */
TEST(a_link_that_swallows_everything_is_cut_after_a_ping)
{
    struct world *w = *state;
    meet(w);
    sim_lose_streams(w->process[1], w->process[2]);
    world_run(w, 900);
    assert_string_equal(told(w, 1), "");
    world_run(w, 3200);
    assert_string_equal(told(w, 1), "down 2 up 2");
    assert_int_equal(sim_process_trace_count(w->process[1], "the peer is not responding"), 1);
}

TEST(a_silent_link_that_lives_is_left_alone)
{
    struct world *w = *state;
    meet(w);
    world_run(w, 60000);
    assert_string_equal(told(w, 1), "");
    assert_true(w->party[2]->greetings > 20); /* signs of life, nothing else */
}

/* A process whose disk is slow: the nth answer comes n times SLOW_MS after its question. */
enum { SLOW_MS = 1500, SLOW_QUESTIONS = 4 };

struct slow {
    struct request *request;
    struct env_timer timer;
};

static void on_slow(struct env_timer *t)
{
    struct slow *s = CONTAINER_OF(t, struct slow, timer);
    struct controller_verify_response a;
    struct writer w;
    controller_verify_response_init(&a);
    request_begin_answer(s->request, &w);
    controller_verify_response_encode(&w, 0, &a);
    request_answer(s->request, &w); /* s lies in its arena */
}

static void handle_slowly(struct request *take_r)
{
    struct party *p = service_owner(take_r->service);
    struct slow *s = arena_alloc(&take_r->arena, sizeof *s);
    size_t *n = p->world->user;
    s->request = take_r;
    env_timer_start(p->env, &s->timer, SLOW_MS * ++*n, on_slow);
}

static void on_answered(struct call *c, enum status result, struct reader *body)
{
    assert_int_equal(result, STATUS_OK);
}

TEST(one_that_answers_slowly_one_after_the_other_is_left_alone)
{
    const struct api_row rows[] = {
        { API_CONTROLLER_VERIFY, API_METADATA_READ, LISTENER_CONTROL, NULL, handle_slowly, NULL,
          "Nothing", .is_raw = true },
        party_rows[0],
        party_rows[1],
    };
    struct world *w = *state;
    struct call calls[SLOW_QUESTIONS];
    size_t asked = 0;
    party_kill(w, 2);
    w->rows = rows;
    w->rows_n = 3;
    w->user = &asked;
    party_start(w, 2);
    party_want(w, 1, 2);
    world_run(w, 1100);
    forget(w);
    for (size_t i = 0; i < SLOW_QUESTIONS; i++) {
        struct controller_verify_request q;
        struct writer body;
        controller_verify_request_init(&q);
        call_begin(&calls[i], mesh_link(w->party[1]->mesh, party_id(w, 2)), API_CONTROLLER_VERIFY,
                   0, &body);
        controller_verify_request_encode(&body, 0, &q);
        call_send(&calls[i], &body, 30000, on_answered);
    }
    world_run(w, SLOW_MS * SLOW_QUESTIONS + 3000);
    assert_int_equal(asked, SLOW_QUESTIONS);
    assert_string_equal(told(w, 1), "");
    party_end(w, 2); /* its rows are this function's */
}

static void handle_late(struct request *take_r)
{
    struct party *p = service_owner(take_r->service);
    struct slow *s = arena_alloc(&take_r->arena, sizeof *s);
    s->request = take_r;
    env_timer_start(p->env, &s->timer, 500, on_slow);
}

static size_t *calls_lost;

static void on_any_answer(struct call *c, enum status result, struct reader *body)
{
    if (result == STATUS_CANCELED) ++*calls_lost;
}

/* No more may wait on one link, and its sign of life comes every five seconds. */
TEST(as_many_questions_as_may_wait_leave_room_for_a_sign_of_life)
{
    enum { QUESTIONS = 1100 };
    const struct api_row rows[] = {
        { API_CONTROLLER_VERIFY, API_METADATA_READ, LISTENER_CONTROL, NULL, handle_late, NULL,
          "Nothing", .is_raw = true },
        party_rows[0],
        party_rows[1],
    };
    struct world *w = *state;
    struct call *calls = calloc(QUESTIONS, sizeof *calls);
    size_t lost = 0;
    calls_lost = &lost;
    party_kill(w, 2);
    w->rows = rows;
    w->rows_n = 3;
    party_start(w, 2);
    party_want(w, 1, 2);
    world_run(w, 1100);
    forget(w);
    for (size_t i = 0; i < QUESTIONS; i++) {
        struct controller_verify_request q;
        struct writer body;
        controller_verify_request_init(&q);
        call_begin(&calls[i], mesh_link(w->party[1]->mesh, party_id(w, 2)), API_CONTROLLER_VERIFY,
                   0, &body);
        controller_verify_request_encode(&body, 0, &q);
        call_send(&calls[i], &body, 30000, on_any_answer);
    }
    mesh_greet(w->party[1]->mesh);
    world_run(w, 10000);
    assert_string_equal(told(w, 1), "");
    assert_int_equal(lost, 0);
    party_end(w, 2); /* its rows are this function's */
    free(calls);
}

TEST(another_node_at_the_address_is_not_taken_for_it)
{
    struct world *w = *state;
    struct env_address three = { .host = "p3", .port = PARTY_PORT };
    mesh_want(w->party[1]->mesh, party_id(w, 2), &three);
    world_run(w, 1000);
    assert_string_equal(told(w, 1), "");
    assert_true(sim_process_trace_count(w->process[1],
                                        "peer=p3:9093 reason=\"that address belongs to broker 3"));
}

TEST(another_address_moves_the_link)
{
    struct world *w = *state;
    struct env_address three = { .host = "p3", .port = PARTY_PORT };
    mesh_want(w->party[1]->mesh, party_id(w, 2), &three);
    world_run(w, 300);
    party_want(w, 1, 2);
    world_run(w, 300);
    assert_string_equal(told(w, 1), "up 2");
    party_want(w, 1, 2); /* the same address: nothing */
    world_run(w, 300);
    assert_string_equal(told(w, 1), "up 2");
}

TEST(a_link_at_its_other_address_stays_until_it_is_wanted_somewhere_new)
{
    struct world *w = *state;
    struct env_address two = { .host = "p2", .port = PARTY_PORT },
                       three = { .host = "p3", .port = PARTY_PORT };
    struct env_address nowhere = { .host = "p2", .port = 1 };
    struct mesh *m = w->party[1]->mesh;
    mesh_want(m, party_id(w, 2), &nowhere);
    mesh_want_also(m, party_id(w, 2), &two);
    world_run(w, 4000);
    assert_true(mesh_is_up(m, party_id(w, 2)));
    mesh_want(m, party_id(w, 2), &nowhere); /* as before */
    assert_string_equal(link_address(mesh_link(m, party_id(w, 2)))->host, "p2");
    assert_true(mesh_is_up(m, party_id(w, 2)));
    mesh_want(m, party_id(w, 2), &three);
    assert_string_equal(link_address(mesh_link(m, party_id(w, 2)))->host, "p3");
}

TEST(who_is_not_wanted_any_more_is_hung_up_on_without_a_word)
{
    struct world *w = *state;
    meet(w);
    mesh_unwant(w->party[1]->mesh, party_id(w, 2));
    assert_null(mesh_link(w->party[1]->mesh, party_id(w, 2)));
    world_run(w, 100);
    assert_string_equal(told(w, 1), "");
    assert_false(mesh_is_up(w->party[1]->mesh, party_id(w, 2)));
    assert_int_equal(send_frame(w, 1, 2, "x", 1), STATUS_CLOSED);
}

TEST(one_that_refuses_us_is_tried_again_with_back_off)
{
    struct world *w = *state;
    w->party[2]->refuses = "I do not know you (yet)";
    party_want(w, 1, 2);
    world_run(w, 5000);
    assert_string_equal(told(w, 1), "");
    assert_in_range(sim_process_trace_count(w->process[2], "I do not know you"), 5, 30);
    assert_int_equal(sim_process_trace_count(w->process[1], "(yet)"), 1);
    w->party[2]->refuses = NULL;
    world_run(w, 1100);
    assert_string_equal(told(w, 1), "up 2");
}

/* ---- frames ---- */

TEST(frames_arrive_in_order_and_nothing_leaves_a_link_that_is_down)
{
    struct world *w = *state;
    party_want(w, 1, 2);
    assert_int_equal(send_frame(w, 1, 2, "too early", 9), STATUS_CLOSED);
    world_run(w, 100);
    assert_int_equal(send_frame(w, 1, 2, "one ", 4), STATUS_OK);
    assert_int_equal(send_frame(w, 1, 2, "two ", 4), STATUS_OK);
    assert_int_equal(send_frame(w, 1, 2, "three", 5), STATUS_OK);
    world_run(w, 100);
    assert_string_equal(w->party[2]->frames, "one two three");
}

TEST(one_that_does_not_read_makes_us_busy_and_later_writable)
{
    struct world *w = *state;
    char *bytes = calloc(1, MIB(1));
    enum status s = STATUS_OK;
    meet(w);
    sim_process_pause(w->process[2]);
    for (size_t i = 0; i < 64 && s == STATUS_OK; i++) {
        s = send_frame(w, 1, 2, bytes, MIB(1));
        world_run(w, 1);
    }
    assert_int_equal(s, STATUS_BUSY);
    assert_in_range(mesh_queued_bytes(w->party[1]->mesh, party_id(w, 2)), LIMIT_PEER_OUT_BYTES / 2,
                    LIMIT_PEER_OUT_BYTES + MIB(2));
    assert_string_equal(told(w, 1), "");
    sim_process_resume(w->process[2]);
    world_run(w, 500);
    assert_string_equal(told(w, 1), "writable 2");
    assert_int_equal(send_frame(w, 1, 2, "on it goes", 10), STATUS_OK);
    world_run(w, 100);
    free(bytes);
}

/* A sign of life waits for seconds behind what replicas are sent. */
TEST(a_slow_link_with_much_to_carry_is_left_alone)
{
    struct world *w = *state;
    struct mesh *m = w->party[1]->mesh;
    char *bytes = calloc(1, MIB(1));
    size_t before = 0;
    meet(w);
    for (uint64_t way_us = 12500; way_us <= 200000; way_us *= 2) { /* 10 MB a second to 0.6 */
        struct sim_range slow = { way_us, way_us };
        sim_link_delay(w->process[1], w->process[2], SIM_BOTH_WAYS, slow);
        for (int i = 0; i < 3000; i++) {
            if (mesh_queued_bytes(m, party_id(w, 2)) < LIMIT_PEER_OUT_BYTES / 2)
                (void)send_frame(w, 1, 2, bytes, MIB(1));
            world_run(w, 10);
        }
        assert_string_equal(told(w, 1), "");
        assert_true(w->party[2]->frame_bytes > before + MIB(10));
        before = w->party[2]->frame_bytes;
    }
    sim_process_pause(w->process[2]); /* one that takes no more is noticed as any other */
    world_run(w, 6000);
    assert_string_equal(told(w, 1), "down 2");
    sim_process_resume(w->process[2]);
    free(bytes);
}

/* ---- who is alive ---- */

TEST(alive_is_who_has_a_connection_and_nobody_else)
{
    struct world *w = *state;
    struct greeting wiped = { .process = party_id(w, 2), .folder_id = { { 9 } }, .boot = 1 };
    struct err err = { { 0 } };
    enum greeting_news news;
    meet(w);
    party_kill(w, 2);
    party_start(w, 2);
    party_want(w, 2, 1);
    world_run(w, 2000); /* both links are up again, in either order */
    struct acquaintances *known = w->party[1]->known;
    struct uuid none = { { 0 } };
    assert_int_equal(acquaintances_judge(known, none, &wiped, &news, &err), STATUS_CONFLICT);
    mesh_unwant(w->party[1]->mesh, party_id(w, 2));
    world_run(w, 100); /* its own link to us still says that it lives */
    assert_int_equal(acquaintances_judge(known, none, &wiped, &news, &err), STATUS_CONFLICT);
    mesh_unwant(w->party[2]->mesh, party_id(w, 1));
    world_run(w, 100);
    assert_int_equal(acquaintances_judge(known, none, &wiped, &news, &err), STATUS_OK);
    assert_int_equal(news, GREETING_OTHER_FOLDER);
}

/* ---- the end ---- */

static void on_closed(void *arg)
{
    ++*(int *)arg;
}

TEST(an_end_in_the_middle_of_everything_is_called_back_once)
{
    struct world *w = *state;
    int closed = 0;
    struct party *p = w->party[1];
    meet(w);
    party_kill(w, 3);
    party_want(w, 1, 3); /* one is up, one is being dialled */
    send_frame(w, 1, 2, "on its way", 10);
    mesh_close(p->mesh, on_closed, &closed);
    mesh_want(p->mesh, (struct process_id){ 9, PROCESS_BROKER },
              &(struct env_address){ .port = 1 });
    assert_int_equal(closed, 0);
    world_run(w, 100);
    assert_int_equal(closed, 1);
    mesh_free(p->mesh);
    p->mesh = mesh_new(&(struct mesh_opts){ .env = p->env,
                                            .account = &p->account,
                                            .self = &p->identity,
                                            .known = p->known,
                                            .events = &party_mesh_events,
                                            .owner = p });
}

TEST_FIXTURE(setup, teardown)
