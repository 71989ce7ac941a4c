/* Whole controllers on virtual time: how they become a cluster, and remain one. */
#include "tests/lib/c/test.h"
#include "tests/unit/controller/council.h"
#include "tests/unit/controller/state/fixture.h"

/* ---- birth ---- */

TEST(one_alone_is_a_cluster_at_once)
{
    struct council c;
    council_new(&c, 1, 1);
    council_start(&c);
    council_settle(&c);
    assert_false(uuid_is_zero(seat_cluster(&c.seats[1])));
    seat_stop(&c.seats[1]);
    council_start(&c);
    council_settle(&c);
    council_free(&c);
}

TEST(three_become_one_cluster_whoever_starts_last)
{
    for (int last = 1; last <= 3; last++) {
        struct council c;
        council_new(&c, (uint64_t)last, 3);
        for (int i = 1; i <= 3; i++)
            if (i != last) assert_true(seat_start(&c.seats[i]));
        sim_run_for(c.sim, 3000);
        for (int i = 1; i <= 3; i++)
            if (i != last) assert_true(uuid_is_zero(seat_cluster(&c.seats[i])));
        assert_true(seat_start(&c.seats[last]));
        council_settle(&c);
        council_agrees(&c);
        assert_int_equal(council_voters(&c), 3);
        council_free(&c);
    }
}

TEST(a_missing_one_is_named_once_and_waited_for)
{
    struct council c;
    char why[256];
    council_new(&c, 1, 3);
    assert_true(seat_start(&c.seats[1]));
    assert_true(seat_start(&c.seats[2]));
    sim_run_for(c.sim, 60000);
    assert_false(seat_is_ready(&c.seats[1], why));
    assert_string_equal(why, "the cluster is not bootstrapped yet: controller "
                             "3@controller3:9190 does not respond");
    assert_true(sim_process_trace_count(c.seats[1].process, "does not respond") <= 2);
    assert_int_equal(council_leader(&c), 0);
    assert_true(seat_start(&c.seats[3]));
    council_settle(&c);
    council_agrees(&c);
    council_free(&c);
}

TEST(two_lists_that_differ_found_nothing)
{
    struct council c;
    char why[256];
    council_new(&c, 1, 4);
    seat_configure(&c.seats[2], "1@controller1:9190, 2@controller2:9190, 3@controller4:9190");
    for (int i = 1; i <= 3; i++) assert_true(seat_start(&c.seats[i]));
    sim_run_for(c.sim, 30000);
    for (int i = 1; i <= 3; i++) assert_true(uuid_is_zero(seat_cluster(&c.seats[i])));
    assert_false(seat_is_ready(&c.seats[1], why));
    assert_non_null(strstr(why,
                           "controller 2@controller2:9190 is configured with a different list of "
                           "controllers: 1@controller1:9190, 2@controller2:9190, "
                           "3@controller4:9190"));
    council_free(&c);
}

/* ---- crashes on the way ---- */

/* The power fails at one disk operation of one controller, which starts again a second later. */
static void crash_while_founding(uint64_t seed, int victim, uint64_t operation)
{
    struct council c;
    council_new(&c, seed, 3);
    sim_disk_crash_at(c.seats[victim].disk, operation, SIM_POWER_LOSS);
    for (int i = 1; i <= 3; i++) seat_start(&c.seats[i]);
    sim_run_for(c.sim, 3000);
    if (!sim_process_is_alive(c.seats[victim].process)) {
        c.seats[victim].controller = NULL;
        assert_true(seat_start(&c.seats[victim]));
    }
    sim_disk_crash_at(c.seats[victim].disk, 0, SIM_POWER_LOSS);
    council_settle(&c);
    council_agrees(&c);
    assert_int_equal(council_voters(&c), 3);
    council_free(&c);
}

TEST(a_power_loss_at_any_step_of_founding_is_resumed)
{
    for (int victim = 1; victim <= 3; victim++)
        for (uint64_t operation = 1; operation <= 60; operation += 1 + (uint64_t)victim)
            crash_while_founding(100 * (uint64_t)victim + operation, victim, operation);
}

TEST(all_lose_their_power_and_go_on)
{
    struct council c;
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    struct uuid cluster = seat_cluster(&c.seats[1]);
    for (int i = 1; i <= 3; i++) seat_kill(&c.seats[i], SIM_POWER_LOSS);
    council_start(&c);
    council_settle(&c);
    council_agrees(&c);
    assert_true(uuid_equal(cluster, seat_cluster(&c.seats[1])));
    council_free(&c);
}

TEST(the_leader_dies_and_another_leads)
{
    struct council c;
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    int first = council_leader(&c);
    seat_kill(&c.seats[first], SIM_KILL);
    assert_true(sim_run_until(c.sim, council_has_leader, &c, 3000));
    assert_int_not_equal(council_leader(&c), first);
    council_start(&c);
    council_settle(&c);
    council_agrees(&c);
    council_free(&c);
}

TEST(an_orderly_end_leaves_nothing_open_and_another_leads_at_once)
{
    struct council c;
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    sim_run_for(c.sim, 2000);
    int first = council_leader(&c);
    seat_stop(&c.seats[first]);
    assert_true(sim_run_until(c.sim, council_has_leader, &c, 500));
    council_start(&c);
    council_settle(&c);
    for (int i = 1; i <= 3; i++) seat_stop(&c.seats[i]);
    council_free(&c);
}

TEST(all_are_moved_and_find_each_other_where_their_files_say)
{
    struct council c;
    struct controller_rows rows;
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    for (int i = 1; i <= 3; i++) {
        seat_kill(&c.seats[i], SIM_KILL);
        c.seats[i].port = 1000 + i;
        seat_configure(&c.seats[i], "1@controller1:1001, 2@controller2:1002, 3@controller3:1003");
    }
    council_start(&c);
    council_settle(&c);
    sim_run_for(c.sim, 2000);
    council_agrees(&c);
    assert_int_equal(query_controllers(metadata_group_store(c.seats[2].controller->metadata),
                                       &c.arena, &rows),
                     STATUS_OK);
    assert_int_equal(rows.n, 3);
    for (size_t i = 0; i < rows.n; i++)
        assert_int_equal(rows.at[i].port, 1000 + rows.at[i].node_id);
    council_free(&c);
}

TEST(one_without_a_majority_says_whom_it_cannot_reach)
{
    struct council c;
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    seat_kill(&c.seats[1], SIM_KILL);
    seat_kill(&c.seats[3], SIM_KILL);
    sim_run_for(c.sim, 60000);
    assert_int_equal(sim_process_trace_count(c.seats[2].process,
                                             "unreachable=\"1 at controller1:9190"),
                     1);
    council_start(&c);
    council_settle(&c);
    council_free(&c);
}

TEST(one_whose_disk_was_full_is_ready_again_by_itself)
{
    struct council c;
    struct admin_command_request q;
    char why[256];
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    struct seat *s = &c.seats[council_leader(&c) % 3 + 1];
    sim_disk_fail_next(s->disk, SIM_OP_WRITE, "*metadata/*.log", 1, SIM_FAULT_FULL, 0);
    admin_command_request_init(&q);
    q.kind = ADMIN_COMMAND_KIND_FEATURE_LEVEL;
    q.level = FEATURE_LEVEL_NEWEST;
    assert_int_equal(council_command(&c, &q).error_code, 0);
    sim_run_for(c.sim, 300);
    assert_false(seat_is_ready(s, why));
    assert_non_null(strstr(why, "this controller cannot serve metadata: no space left"));
    sim_run_for(c.sim, 5000);
    assert_true(seat_is_ready(s, why));
    council_agrees(&c);
    council_free(&c);
}

/* Its log may have room for longer than its database: so nobody else would take over by himself. */
TEST(one_whose_database_has_no_room_lets_another_lead)
{
    struct council c;
    struct admin_command_request q;
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    int full = council_leader(&c);
    sim_disk_fail_always(c.seats[full].disk, SIM_OP_WRITE, "*metadata.db*", SIM_FAULT_FULL, 0);
    admin_command_request_init(&q);
    q.kind = ADMIN_COMMAND_KIND_FEATURE_LEVEL;
    q.level = FEATURE_LEVEL_NEWEST;
    assert_int_not_equal(council_command(&c, &q).error_code, 0);
    sim_run_for(c.sim, 5000);
    assert_int_not_equal(council_leader(&c), full);
    assert_int_equal(council_command(&c, &q).error_code, 0);

    int leader = council_leader(&c), other = 6 - full - leader;
    seat_kill(&c.seats[other], SIM_KILL);
    assert_int_equal(council_command(&c, &q).error_code, 0);
    seat_kill(&c.seats[leader], SIM_KILL); /* the one without room alone can be elected */
    assert_true(seat_start(&c.seats[other]));
    sim_run_for(c.sim, 10000);
    assert_int_equal(council_leader(&c), other);
    sim_disk_heal(c.seats[full].disk);
    council_start(&c);
    council_settle(&c);
    council_agrees(&c);
    council_free(&c);
}

/* ---- who lost its folder ---- */

TEST(a_wiped_one_waits_and_joins_under_a_new_id)
{
    struct council c;
    char why[256];
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    struct seat *wiped = &c.seats[council_leader(&c) % 3 + 1];
    uint64_t old_id = metadata_group_replica_id(wiped->controller->metadata);
    seat_kill(wiped, SIM_KILL);
    seat_wipe(wiped);
    assert_true(seat_start(wiped));
    sim_run_for(c.sim, 20000);
    assert_false(seat_is_ready(wiped, why));
    assert_false(metadata_group_is_started(wiped->controller->metadata));
    assert_non_null(strstr(why, "this data directory is not a member of it"));
    struct admin_command_response a = council_add(&c, wiped->n, wiped->n);
    assert_int_equal(a.error_code, 0);
    assert_true(sim_run_until(c.sim, council_has_three_voters, &c, 20000));
    council_settle(&c);
    council_agrees(&c);
    assert_true(metadata_group_replica_id(wiped->controller->metadata) > old_id);
    council_free(&c);
}

TEST(one_whose_metadata_alone_is_gone_does_not_begin)
{
    struct council c;
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    seat_kill(&c.seats[2], SIM_KILL);
    sim_disk_remove(c.seats[2].disk, "data/metadata");
    assert_false(seat_start(&c.seats[2]));
    assert_non_null(strstr(c.seats[2].err.text, "must not vote under its old replica id"));
    council_free(&c);
}

enum harm { HARM_GONE, HARM_ROT, HARM_UNREADABLE, HARMS };

TEST(one_that_forgot_how_it_was_founded_goes_on)
{
    for (int harm = 0; harm < HARMS; harm++) {
        struct council c;
        council_new(&c, 1, 3);
        council_start(&c);
        council_settle(&c);
        uint64_t id = metadata_group_replica_id(c.seats[2].controller->metadata);
        seat_kill(&c.seats[2], SIM_KILL);
        if (harm == HARM_GONE) sim_disk_remove(c.seats[2].disk, "data/founding");
        if (harm == HARM_ROT) sim_disk_flip(c.seats[2].disk, "data/founding", 9, 1);
        if (harm == HARM_UNREADABLE)
            sim_disk_fail_next(c.seats[2].disk, SIM_OP_READ, "*founding", 1, SIM_FAULT_IO, 0);
        assert_true(seat_start(&c.seats[2]));
        council_settle(&c);
        council_agrees(&c);
        assert_int_equal(metadata_group_replica_id(c.seats[2].controller->metadata), id);
        council_free(&c);
    }
}

/* As after an answer that was lost: whoever repeats the command has what he wanted. */
TEST(a_member_that_is_added_again_stays_what_it_is)
{
    struct council c;
    char text[512];
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    struct seat *other = &c.seats[council_leader(&c) % 3 + 1];
    uint64_t id = metadata_group_replica_id(other->controller->metadata);
    struct admin_command_response a = council_add(&c, other->n, other->n);
    assert_int_equal(a.error_code, 0);
    slice_to_text(a.message, text, sizeof text);
    assert_non_null(strstr(text, "Nothing was changed"));
    sim_run_for(c.sim, 3000);
    assert_int_equal(council_voters(&c), 3);
    assert_int_equal(metadata_group_replica_id(other->controller->metadata), id);
    council_free(&c);
}

TEST(a_folder_that_was_a_member_is_not_added_again)
{
    struct council c;
    struct admin_command_request q;
    char text[512];
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    int other = council_leader(&c) % 3 + 1;
    admin_command_request_init(&q);
    q.kind = ADMIN_COMMAND_KIND_CONTROLLER_REMOVE;
    q.node_id = other;
    assert_int_equal(council_command(&c, &q).error_code, 0);
    sim_run_for(c.sim, 5000);
    struct admin_command_response a = council_add(&c, other, -1);
    assert_int_not_equal(a.error_code, 0);
    slice_to_text(a.error_message, text, sizeof text);
    assert_non_null(strstr(text, "already belongs to a cluster"));
    council_free(&c);
}

/* Copied after its first run and restored after a later one: what it promised since is forgotten. */
static void restore_after(int runs)
{
    struct council c;
    char why[256];
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    struct seat *old = &c.seats[council_leader(&c) % 3 + 1];
    seat_kill(old, SIM_KILL);
    struct sim_disk *copy = sim_disk_clone(c.sim, old->disk);
    for (int i = 1; i < runs; i++) {
        assert_true(seat_start(old));
        council_settle(&c);
        seat_kill(old, SIM_KILL);
    }
    seat_wipe(old);
    sim_disk_copy(old->disk, "data", copy, "data");
    assert_true(seat_start(old));
    sim_run_for(c.sim, 10000);
    assert_false(seat_is_ready(old, why));
    assert_non_null(strstr(why, "is an outdated copy"));
    seat_kill(old, SIM_KILL);
    seat_wipe(old);
    assert_true(seat_start(old));
    sim_run_for(c.sim, 2000);
    assert_int_equal(council_add(&c, old->n, old->n).error_code, 0);
    assert_true(sim_run_until(c.sim, council_has_three_voters, &c, 20000));
    council_settle(&c);
    council_agrees(&c);
    council_free(&c);
}

TEST(an_old_copy_of_a_folder_does_not_vote)
{
    restore_after(2);
    restore_after(3);
}

TEST(nobody_can_be_added_who_does_not_answer)
{
    struct council c;
    council_new(&c, 1, 4);
    for (int i = 1; i <= 3; i++) assert_true(seat_start(&c.seats[i]));
    council_settle(&c);
    struct admin_command_response a = council_add(&c, 4, -1);
    char text[512];
    slice_to_text(a.error_message, text, sizeof text);
    assert_non_null(strstr(text, "Cannot connect to controller 4 at controller4:9190"));
    assert_int_equal(council_voters(&c), 3);
    council_free(&c);
}

TEST(whoever_answers_instead_of_a_newcomer_is_named)
{
    struct council c;
    struct admin_command_request q;
    char text[512];
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    admin_command_request_init(&q);
    q.kind = ADMIN_COMMAND_KIND_CONTROLLER_ADD;
    q.node_id = 4;
    q.host = slice_of_text(council_leader(&c) == 2 ? "controller3" : "controller2");
    q.port = COUNCIL_PORT;
    struct admin_command_response a = council_command(&c, &q);
    assert_int_not_equal(a.error_code, 0);
    slice_to_text(a.error_message, text, sizeof text);
    assert_non_null(strstr(text, council_leader(&c) == 2
                                     ? "controller3:9190: that address belongs to controller 3"
                                     : "controller2:9190: that address belongs to controller 2"));
    council_free(&c);
}

/* ---- growing ---- */

TEST(one_grows_to_three_though_the_newcomers_started_first)
{
    struct council c;
    council_new(&c, 1, 3);
    seat_configure(&c.seats[1], "1@controller1:9190");
    assert_true(seat_start(&c.seats[2]));
    assert_true(seat_start(&c.seats[3]));
    sim_run_for(c.sim, 5000);
    assert_true(seat_start(&c.seats[1]));
    assert_true(sim_run_until(c.sim, council_has_leader, &c, 10000));
    sim_run_for(c.sim, 5000);
    assert_int_equal(council_voters(&c), 1);
    assert_true(uuid_is_zero(seat_cluster(&c.seats[2])));
    assert_int_equal(council_add(&c, 2, -1).error_code, 0);
    assert_int_equal(council_add(&c, 3, -1).error_code, 0);
    assert_true(sim_run_until(c.sim, council_has_three_voters, &c, 20000));
    council_settle(&c);
    council_agrees(&c);
    seat_kill(&c.seats[1], SIM_KILL); /* the newcomers can lead */
    assert_true(sim_run_until(c.sim, council_has_leader, &c, 5000));
    council_free(&c);
}

TEST(one_that_is_removed_votes_no_more)
{
    struct council c;
    struct admin_command_request q;
    char why[256];
    council_new(&c, 1, 5);
    council_start(&c);
    council_settle(&c);
    int gone = council_leader(&c) % 5 + 1;
    admin_command_request_init(&q);
    q.kind = ADMIN_COMMAND_KIND_CONTROLLER_REMOVE;
    q.node_id = gone;
    assert_int_equal(council_command(&c, &q).error_code, 0);
    sim_run_for(c.sim, 5000);
    assert_int_equal(council_voters(&c), 4);
    int leader = council_leader(&c);
    struct replica_facts f;
    replica_facts(metadata_group_replica(c.seats[leader].controller->metadata), &f);
    assert_int_equal(f.members_n, 4);
    assert_false(seat_is_ready(&c.seats[gone], why));
    assert_non_null(strstr(why, "or this one was removed"));
    council_free(&c);
}

/* Its process says hello. With it as one of two voters nobody led ever again. */
TEST(nobody_is_removed_on_account_of_one_whose_replica_is_faulty)
{
    struct council c;
    struct admin_command_request q;
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    int faulty = council_leader(&c) % 3 + 1;
    seat_stop(&c.seats[faulty]);
    seat_lose_database(&c.seats[faulty]);
    assert_true(seat_start(&c.seats[faulty]));
    sim_run_for(c.sim, 3000);
    admin_command_request_init(&q);
    q.kind = ADMIN_COMMAND_KIND_CONTROLLER_REMOVE;
    q.node_id = faulty % 3 + 1;
    council_command(&c, &q);
    sim_run_for(c.sim, 5000);
    assert_int_not_equal(council_leader(&c), 0);
    council_free(&c);
}

/* Removed before it began, and added again, while one controller hears neither: what that one says of its
 * folder is of the past. */
TEST(a_newcomer_that_was_removed_and_added_again_joins_under_its_last_id)
{
    struct council c;
    struct admin_command_request q;
    council_new(&c, 1, 4);
    for (int i = 1; i <= 3; i++) assert_true(seat_start(&c.seats[i]));
    council_settle(&c);
    struct seat *newcomer = &c.seats[4], *late = &c.seats[council_leader(&c) % 3 + 1];
    assert_true(seat_start(newcomer));
    sim_run_for(c.sim, 1000);
    assert_int_equal(council_add(&c, 4, -1).error_code, 0);
    assert_false(metadata_group_is_started(newcomer->controller->metadata));
    seat_kill(newcomer, SIM_KILL);
    sim_run_for(c.sim, 1000); /* they all have heard of it */
    for (int i = 1; i <= 3; i++)
        if (i != late->n) sim_cut(late->process, c.seats[i].process, SIM_BOTH_WAYS);
    admin_command_request_init(&q);
    q.kind = ADMIN_COMMAND_KIND_CONTROLLER_REMOVE;
    q.node_id = 4;
    assert_int_equal(council_command(&c, &q).error_code, 0);
    sim_run_for(c.sim, 3000);
    assert_true(seat_start(newcomer));
    sim_run_for(c.sim, 3000);
    assert_int_equal(council_add(&c, 4, -1).error_code, 0);
    sim_heal_all(c.sim);
    sim_run_for(c.sim, 10000);
    council_settle(&c);
    assert_int_equal(council_voters(&c), 4);
    council_agrees(&c);
    council_free(&c);
}

/* ---- commands ---- */

enum { AT_ONCE = 4 };

struct burst {
    struct council *c;
    struct command_op op[AT_ONCE];
};

static void on_created(struct command_op *op, enum status result)
{
    assert_int_equal(result, STATUS_OK);
    assert_int_equal(op->applied.status, STATUS_OK);
}

static void propose_topics(void *arg)
{
    struct burst *b = arg;
    struct metadata_group *g = b->c->seats[council_leader(b->c)].controller->metadata;
    for (uint8_t i = 0; i < AT_ONCE; i++) {
        char *name = arena_text(&b->c->arena, slice_of_text("topic0"));
        name[5] = (char)('0' + i);
        struct metadata_command command =
            create_command(&b->c->arena, (uint8_t)(i + 1), name, "1, 1");
        b->op[i].cb = on_created;
        command_start(g, &b->op[i], &command);
    }
}

static void propose_a_broker(void *arg)
{
    struct burst *b = arg;
    struct metadata_command command = register_command(&b->c->arena, 1, 101, 1, 5);
    b->op[0].cb = on_created;
    command_start(b->c->seats[council_leader(b->c)].controller->metadata, &b->op[0], &command);
}

TEST(proposals_in_flight_together_never_take_the_same_id)
{
    struct council c;
    struct burst b = { .c = &c };
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    struct sim_process *leader = c.seats[council_leader(&c)].process;
    sim_process_call(leader, propose_a_broker, &b);
    sim_run_for(c.sim, 1000);
    sim_process_call(leader, propose_topics, &b);
    sim_run_for(c.sim, 1000);
    for (int i = 1; i < AT_ONCE; i++)
        assert_int_equal(b.op[i].applied.raft_group_first,
                         b.op[i - 1].applied.raft_group_first + 2);
    council_agrees(&c);
    council_free(&c);
}

/* ---- who leads ---- */

TEST(who_was_away_makes_a_majority_with_a_newcomer_that_its_file_names)
{
    struct council c;
    struct burst b = { .c = &c };
    char list[512];
    council_new(&c, 1, 4);
    for (int i = 1; i <= 3; i++) assert_true(seat_start(&c.seats[i]));
    council_settle(&c);
    int leader = council_leader(&c), old = leader % 3 + 1, away = old % 3 + 1;
    seat_kill(&c.seats[away], SIM_KILL);
    for (int i = 0; i < 3000; i++) { /* more than one message brings */
        sim_process_call(c.seats[leader].process, propose_a_broker, &b);
        sim_run_for(c.sim, 50);
    }
    assert_true(seat_start(&c.seats[4]));
    sim_run_for(c.sim, 1000);
    assert_int_equal(council_add(&c, 4, old).error_code, 0);
    sim_run_for(c.sim, 10000);
    assert_true(council_has_three_voters(&c));
    seat_kill(&c.seats[old], SIM_KILL);
    seat_kill(&c.seats[leader], SIM_KILL);

    council_list(1, 4, list);
    char *gone = strchr(list, '0' + old); /* "2@controller2:9190, " */
    while (gone[1] != '@') gone = strchr(gone + 1, '0' + old);
    memmove(gone, strchr(gone, ' ') + 1, strlen(strchr(gone, ' ')));
    seat_configure(&c.seats[away], list);
    assert_true(seat_start(&c.seats[away]));
    sim_run_for(c.sim, 3000);
    assert_int_equal(council_leader(&c), 4);
    assert_int_equal(sim_process_trace_count(c.seats[4].process, "became the metadata leader"), 1);
    council_free(&c);
}

TEST(a_majority_confirms_who_leads)
{
    struct council c;
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    int leader = council_leader(&c);
    for (int i = 1; i <= 3; i++) {
        struct controller_verify_response a = council_verify(&c, i);
        assert_int_equal(a.error_code, 0);
        assert_int_equal(a.is_leader, i == leader);
        assert_int_equal(a.leader_id, leader);
        assert_int_equal(a.node_id, i);
    }
    council_free(&c);
}

TEST(a_leader_that_is_cut_off_does_not_say_that_it_leads)
{
    struct council c;
    council_new(&c, 1, 3);
    council_start(&c);
    council_settle(&c);
    int old = council_leader(&c);
    for (int i = 1; i <= 3; i++)
        if (i != old) sim_cut(c.seats[old].process, c.seats[i].process, SIM_BOTH_WAYS);
    assert_false(council_verify(&c, old).is_leader); /* asked before it noticed */
    sim_run_for(c.sim, 5000);
    assert_false(council_verify(&c, old).is_leader);
    sim_heal_all(c.sim);
    council_settle(&c);
    council_agrees(&c);
    council_free(&c);
}

TEST(everybody_answers_who_the_controllers_are)
{
    struct council c;
    council_new(&c, 1, 3);
    assert_true(seat_start(&c.seats[2]));
    sim_run_for(c.sim, 100);
    struct controller_discover_response a = council_discover(&c, c.outside, 2);
    assert_int_equal(a.error_code, 0);
    assert_true(uuid_is_zero(a.cluster_id));
    assert_false(a.is_founded);
    assert_int_equal(a.controllers.n, 0);
    assert_int_equal(a.configured.n, 3);
    assert_true(slice_equal_text(a.configured.at[0], "1@controller1:9190"));
    council_start(&c);
    council_settle(&c);
    sim_run_for(c.sim, 1000);
    a = council_discover(&c, c.outside, 2);
    assert_true(uuid_equal(a.cluster_id, seat_cluster(&c.seats[1])));
    assert_true(a.is_founded);
    assert_int_equal(a.controllers.n, 3);
    assert_int_equal(a.leader_id, council_leader(&c));
    council_free(&c);
}
