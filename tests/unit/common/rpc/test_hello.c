#include "common/rpc/hello.h"
#include "proto/gen/hello.h"
#include "proto/status_code.h"
#include "tests/lib/c/test.h"
#include "tests/unit/common/rpc/party.h"

/* One hello from a party that calls another over a link of its own. */
struct call_out {
    struct party *from;
    struct link *link;
    struct hello hello;
    struct greeting theirs;
    enum greeting_news news;
    enum status result;
    size_t calls;
    bool is_closed;
};

static void on_hello(struct hello *h, enum status result, const struct greeting *theirs,
                     enum greeting_news news)
{
    struct call_out *c = CONTAINER_OF(h, struct call_out, hello);
    c->calls++;
    c->result = result;
    c->theirs = *theirs;
    c->news = news;
    if (link_state(c->link) != LINK_HELLO) return;
    if (result == STATUS_OK)
        link_accept(c->link);
    else
        link_reject(c->link, result);
}

static void on_connected(void *owner, struct link *k)
{
    hello_start(&((struct call_out *)owner)->hello, k);
}

static const struct link_events link_events = { .on_connected = on_connected };

static void call_out(struct call_out *c, struct world *w, int from, int to)
{
    *c = (struct call_out){ .from = w->party[from] };
    c->hello =
        (struct hello){ .self = &c->from->identity, .known = c->from->known, .cb = on_hello };
    struct link_opts o = { .env = c->from->env,
                           .name = "theirs",
                           .to = { .port = PARTY_PORT },
                           .events = &link_events,
                           .owner = c,
                           .backoff_min_ms = 60000,
                           .backoff_max_ms = 60000 };
    snprintf(o.to.host, sizeof o.to.host, "p%d", to);
    c->link = link_new(&o);
    world_run(w, 20);
    assert_int_equal(c->calls, 1);
}

static void on_link_closed(void *arg)
{
    ((struct call_out *)arg)->is_closed = true;
}

static void hang_up(struct call_out *c, struct world *w)
{
    link_close(c->link, on_link_closed, c);
    world_run(w, 20);
    assert_true(c->is_closed);
}

static const struct uuid one_cluster = { { 1 } }, another_cluster = { { 2 } };

static void joins(struct party *p, struct uuid cluster)
{
    assert_int_equal(identity_set_cluster(&p->identity, cluster, &p->err), STATUS_OK);
}

static int setup(void **state)
{
    *state = world_new(2);
    return 0;
}

static int teardown(void **state)
{
    world_free(*state);
    return 0;
}

/* ---- stories ---- */

TEST(two_processes_tell_each_other_who_they_are)
{
    struct world *w = *state;
    struct call_out c;
    struct party *a = w->party[1], *b = w->party[2];
    joins(a, one_cluster);
    joins(b, one_cluster);
    call_out(&c, w, 1, 2);
    assert_int_equal(c.result, STATUS_OK);
    assert_int_equal(c.news, GREETING_FIRST);
    assert_int_equal(c.theirs.process.node_id, 2);
    assert_int_equal(c.theirs.boot, 1);
    assert_true(c.theirs.draw == b->identity.draw);
    assert_true(uuid_equal(c.theirs.folder_id, b->identity.folder_id));
    assert_true(uuid_equal(c.theirs.cluster_id, one_cluster));
    assert_int_equal(b->greetings, 1);
    assert_int_equal(b->greeted.process.node_id, 1);
    assert_true(b->greeted.draw == a->identity.draw);
    assert_non_null(acquaintances_find(a->known, party_id(w, 2)));
    assert_non_null(acquaintances_find(b->known, party_id(w, 1)));
    hang_up(&c, w);
}

TEST(one_without_a_cluster_may_greet_one_that_has_one)
{
    struct world *w = *state;
    struct call_out c;
    joins(w->party[2], one_cluster);
    call_out(&c, w, 1, 2);
    assert_int_equal(c.result, STATUS_OK);
    assert_true(uuid_equal(c.theirs.cluster_id, one_cluster));
    hang_up(&c, w);
}

TEST(a_foreign_cluster_is_refused_by_name)
{
    struct world *w = *state;
    struct call_out c;
    joins(w->party[1], one_cluster);
    joins(w->party[2], another_cluster);
    call_out(&c, w, 1, 2);
    assert_int_equal(c.result, STATUS_DENIED);
    assert_non_null(strstr(c.hello.err.text, "broker 1 belongs to cluster"));
    assert_int_equal(w->party[2]->greetings, 0);
    assert_null(acquaintances_find(w->party[2]->known, party_id(w, 1)));
    assert_int_equal(sim_process_trace_count(w->process[2], "refused: broker 1 belongs to"), 1);
    hang_up(&c, w);
}

TEST(a_restarted_process_is_news_and_still_the_same_folder)
{
    struct world *w = *state;
    struct call_out c;
    call_out(&c, w, 1, 2);
    party_kill(w, 1);
    world_run(w, 20);
    party_start(w, 1);
    call_out(&c, w, 1, 2);
    assert_int_equal(c.result, STATUS_OK);
    assert_int_equal(w->party[2]->news, GREETING_REBOOTED);
    assert_int_equal(w->party[2]->greeted.boot, 2);
    hang_up(&c, w);
}

/* A folder restored from a copy: it has counted less. */
TEST(a_lower_boot_is_refused)
{
    struct world *w = *state;
    struct call_out c;
    struct sim_disk *copy = sim_disk_clone(w->sim, w->disk[1]); /* says boot 1 */
    party_kill(w, 1);
    party_start(w, 1);
    party_kill(w, 1);
    party_start(w, 1);
    call_out(&c, w, 1, 2);
    assert_int_equal(c.result, STATUS_OK);
    party_kill(w, 1);
    sim_disk_copy(w->disk[1], "data/identity", copy, "data/identity");
    party_start(w, 1);
    assert_int_equal(w->party[1]->identity.boot, 2);
    call_out(&c, w, 1, 2);
    assert_int_equal(c.result, STATUS_DENIED);
    assert_non_null(strstr(c.hello.err.text, "start counter 2, but 3 was already seen"));
    assert_int_equal(w->party[2]->greeted.boot, 3);
    hang_up(&c, w);
}

static enum status comes_again(struct world *w, uint64_t age_at_start, struct err *err)
{
    struct call_out c;
    party_kill(w, 1);
    world_run(w, 20);
    struct identity *id = &party_start(w, 1)->identity;
    id->age = id->age_at_start = age_at_start;
    call_out(&c, w, 1, 2);
    *err = c.hello.err;
    hang_up(&c, w);
    return c.result;
}

/* A folder restored from a copy that is as old as its last run: it has counted as much, and promised less. */
TEST(a_younger_folder_is_refused_and_does_not_grow_out_of_it)
{
    struct world *w = *state;
    struct err err;
    assert_int_equal(comes_again(w, 10, &err), STATUS_OK);
    party_want(w, 1, 2);
    world_run(w, 100);
    w->party[1]->identity.age = 30;
    mesh_greet(w->party[1]->mesh);
    world_run(w, 20);
    assert_int_equal(w->party[2]->greeted.age, 30);
    assert_int_equal(comes_again(w, 31, &err), STATUS_OK);
    assert_int_equal(comes_again(w, 30, &err), STATUS_DENIED);
    assert_non_null(strstr(err.text, "outdated copy"));
    assert_false(acquaintances_have_taken_us(w->party[1]->known)); /* so it does not age */
}

/* Two processes from copies of one folder, or a restored one that has caught up: same boot. */
TEST(an_equal_boot_with_another_draw_is_refused)
{
    struct world *w = *state;
    struct call_out c;
    call_out(&c, w, 1, 2);
    party_add(w, 3, 1);
    party_kill(w, 3);
    sim_disk_remove(w->disk[3], "data");
    struct sim_disk *copy = sim_disk_clone(w->sim, w->disk[1]);
    party_kill(w, 1); /* boot 1 was seen; the copy is started once too: boot 2 and boot 2 */
    party_start(w, 1);
    struct call_out again, twin;
    call_out(&again, w, 1, 2);
    sim_disk_copy(w->disk[3], "data", copy, "data");
    party_start(w, 3);
    assert_int_equal(w->party[3]->identity.boot, w->party[1]->identity.boot);
    call_out(&twin, w, 3, 2);
    assert_int_equal(twin.result, STATUS_DENIED);
    assert_int_equal(twin.hello.cause, HELLO_CAUSE_COPY);
    assert_non_null(strstr(twin.hello.err.text, "broker 1 runs twice from copies"));
    assert_int_equal(w->party[2]->greetings, 2);
    hang_up(&twin, w);
    hang_up(&again, w);
}

TEST(a_second_folder_is_refused_while_the_first_is_alive)
{
    struct world *w = *state;
    struct call_out first, second;
    call_out(&first, w, 1, 2);
    party_add(w, 3, 1); /* node 1 again, with an empty folder */
    call_out(&second, w, 3, 2);
    assert_int_equal(second.result, STATUS_DENIED);
    assert_non_null(
        strstr(second.hello.err.text, "broker 1 is already running with another data directory"));
    hang_up(&second, w);
    hang_up(&first, w);
    call_out(&second, w, 3, 2);
    assert_int_equal(second.result, STATUS_OK);
    assert_int_equal(w->party[2]->news, GREETING_OTHER_FOLDER);
    hang_up(&second, w);
}

TEST(the_program_has_a_word_too_and_then_nothing_is_remembered)
{
    struct world *w = *state;
    struct call_out c;
    w->party[2]->refuses = "no broker of this cluster";
    call_out(&c, w, 1, 2);
    assert_int_equal(c.result, STATUS_DENIED);
    char expected[128];
    snprintf(expected, sizeof expected,
             "unauthorized inter-broker request from %s: no broker of this cluster",
             sim_process_ip(w->process[1]));
    assert_string_equal(c.hello.err.text, expected); /* at every try the same */
    assert_null(acquaintances_find(w->party[2]->known, party_id(w, 1)));
    hang_up(&c, w);
}

static void count_fencing(void *count)
{
    ++*(int *)count;
}

TEST(the_cause_of_a_rejection_fences_the_caller_and_its_wording_does_not)
{
    struct world *w = *state;
    struct call_out c;
    int fenced = 0;
    acquaintances_watch_fencing(w->party[1]->known, count_fencing, &fenced);
    w->party[2]->refuses = "a host named outdated copy is not in `allow`";
    call_out(&c, w, 1, 2);
    assert_int_equal(c.result, STATUS_DENIED);
    assert_int_equal(fenced, 0);
    hang_up(&c, w);
    w->party[2]->refuses = HELLO_OTHER_COPY;
    call_out(&c, w, 1, 2);
    assert_int_equal(c.hello.cause, HELLO_CAUSE_COPY);
    assert_int_equal(fenced, 1);
    hang_up(&c, w);
    acquaintances_watch_fencing(w->party[1]->known, NULL, NULL);
}

TEST(rejections_of_the_previous_release_are_known_by_their_wording)
{
    static const struct {
        const char *message;
        enum hello_cause cause;
    } rows[] = {
        { "it has not responded at the address that this cluster has for it",
          HELLO_CAUSE_UNCONFIRMED },
        { "from 10.0.0.1: the broker is not registered yet, or is awaiting replacement",
          HELLO_CAUSE_NOT_REGISTERED },
        { "its age has fallen, so it was reverted to an outdated copy, or its handshake was delayed",
          HELLO_CAUSE_AGE_FELL },
        { "broker 1 rejected: its data directory is an outdated copy", HELLO_CAUSE_COPY },
        { "broker 1 is already running with another data directory: two", HELLO_CAUSE_COPY },
        { "broker 1 runs twice from copies of one data directory (start", HELLO_CAUSE_COPY },
        { "from ::1: another process runs from a copy of its data directory", HELLO_CAUSE_COPY },
        { "broker 1 belongs to cluster a, this is b", HELLO_CAUSE_OTHER },
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        assert_int_equal(hello_cause_of_previous_release(rows[i].message), rows[i].cause);
}

TEST(the_caller_judges_the_answer_as_strictly)
{
    struct world *w = *state;
    struct call_out c;
    struct sim_disk *copy = sim_disk_clone(w->sim, w->disk[2]);
    for (int i = 0; i < 2; i++) {
        party_kill(w, 2);
        party_start(w, 2);
    }
    call_out(&c, w, 1, 2);
    assert_int_equal(c.result, STATUS_OK);
    hang_up(&c, w);
    party_kill(w, 2);
    sim_disk_copy(w->disk[2], "data/identity", copy, "data/identity");
    party_start(w, 2); /* boot 2, boot 3 was seen; and it has forgotten 1 */
    call_out(&c, w, 1, 2);
    assert_int_equal(c.result, STATUS_FENCED);
    assert_non_null(strstr(c.hello.err.text, "its data directory is an outdated copy"));
    hang_up(&c, w);
}

/* Whoever asks again must not hear that it is done: the next start would belong to no cluster. */
TEST(a_cluster_that_found_no_room_on_the_disk_is_written_with_the_next_try)
{
    struct world *w = *state;
    struct party *p = w->party[1];
    sim_disk_fail_next(w->disk[1], SIM_OP_WRITE, "*identity.new", 1, SIM_FAULT_FULL, 0);
    assert_int_equal(identity_set_cluster(&p->identity, one_cluster, &p->err), STATUS_DISK_FULL);
    joins(p, one_cluster);
    party_kill(w, 1);
    p = party_start(w, 1);
    assert_true(uuid_equal(p->identity.cluster_id, one_cluster));
}

/* A sector of it is not worth a data folder. */
TEST(a_damaged_identity_is_taken_from_its_twin)
{
    struct world *w = *state;
    joins(w->party[1], one_cluster);
    struct uuid folder_id = w->party[1]->identity.folder_id;
    static const char *const twins[] = { "data/identity", "data/identity.twin", "data/identity" };
    for (uint64_t i = 0; i < 3; i++) {
        party_kill(w, 1);
        sim_disk_flip(w->disk[1], twins[i], 20, 3);
        const struct identity *id = &party_start(w, 1)->identity;
        assert_int_equal(id->boot, i + 2);
        assert_true(uuid_equal(id->folder_id, folder_id));
        assert_true(uuid_equal(id->cluster_id, one_cluster));
    }
    party_kill(w, 1);
    sim_disk_remove(w->disk[1], "data/identity"); /* fsck does that, too */
    assert_int_equal(party_start(w, 1)->identity.boot, 5);
}

TEST(a_file_in_the_place_of_the_data_folder_is_named_as_such)
{
    struct world *w = *state;
    struct identity id;
    struct err err;
    assert_int_equal(identity_open(w->party[1]->env, "data/identity", party_id(w, 1), &id, &err),
                     STATUS_EXISTS);
    assert_string_equal(
        err.text,
        "data/identity is a file, but `data` must name a directory; change `data` or move the file");
}

/* ---- by hand ---- */

static struct hello_request by_hand(struct world *w, int32_t node_id)
{
    struct hello_request q;
    hello_request_init(&q);
    q.me.node_id = node_id;
    q.me.role = NODE_ROLE_BROKER;
    q.me.folder_id.bytes[0] = (uint8_t)node_id;
    q.me.boot = q.me.draw = 1;
    q.me.version_min = HELLO_VERSION_MIN;
    q.me.version_max = HELLO_VERSION_MAX;
    return q;
}

static void say(struct raw *r, const struct hello_request *q)
{
    struct request_header h = { .api_key = API_HELLO, .correlation_id = r->correlation_next++ };
    struct writer wr;
    writer_init(&wr, NULL);
    struct writer_mark mark = request_begin(&wr, &h);
    hello_request_encode(&wr, 0, q);
    frame_end(&wr, &mark);
    struct buf *frame = writer_finish_buf(&wr);
    raw_send_bytes(r, frame->bytes, frame->size_bytes);
    buf_unref(frame);
}

static int16_t answered(struct raw *r)
{
    struct reader rd = reader_of(raw_frame(r));
    struct hello_response a;
    struct arena arena;
    arena_init(&arena, KIB(4));
    response_header_decode(&rd, API_HELLO, 0);
    hello_response_decode(&rd, 0, &arena, &a);
    assert_int_equal(reader_done(&rd), STATUS_OK);
    arena_close(&arena);
    return a.error_code;
}

TEST(versions_that_do_not_meet_are_refused_by_both_numbers)
{
    struct world *w = *state;
    struct raw r;
    struct hello_request q = by_hand(w, 7);
    raw_open(&r, w->outside, "p2", PARTY_PORT);
    q.me.version_min = 5;
    q.me.version_max = 6;
    say(&r, &q);
    world_run(w, 20);
    assert_int_equal(answered(&r), status_code(STATUS_UNSUPPORTED_VERSION));
    assert_int_equal(sim_process_trace_count(w->process[2], "supports protocol versions 5..6"), 1);
    raw_close(&r);
}

TEST(a_hello_that_does_not_decode_ends_the_connection)
{
    struct world *w = *state;
    struct raw r;
    raw_open(&r, w->outside, "p2", PARTY_PORT);
    raw_send(&r, API_HELLO, 0, "hello?");
    world_run(w, 20);
    assert_true(r.has_ended);
    raw_close(&r);
}

/* A connection belongs to who greeted on it first: otherwise who is alive would be counted wrong, and
 * a frame's sender could change between two frames. */
TEST(a_connection_cannot_change_its_process)
{
    struct world *w = *state;
    struct raw r;
    struct hello_request seven = by_hand(w, 7), eight = by_hand(w, 8);
    raw_open(&r, w->outside, "p2", PARTY_PORT);
    say(&r, &seven);
    say(&r, &seven); /* the sign of life */
    world_run(w, 20);
    assert_int_equal(answered(&r), 0);
    assert_int_equal(answered(&r), 0);
    say(&r, &eight);
    world_run(w, 20);
    assert_true(r.has_ended);
    assert_null(acquaintances_find(w->party[2]->known, (struct process_id){ 8, PROCESS_BROKER }));
    raw_close(&r);
}

TEST_FIXTURE(setup, teardown)
