/* Controllers alone, of which a majority has lost its data folders: --recover, and what it refuses. */
#include "tests/lib/c/test.h"
#include "tests/unit/controller/council.h"
#include "tests/unit/controller/state/fixture.h"

struct scene {
    struct council c;
    char text[2048];
};

/* Three that were a cluster; all are dead, the folders of the others gone. */
static void one_of_three_is_left(struct scene *s, int left)
{
    council_new(&s->c, 1, 3);
    council_start(&s->c);
    council_settle(&s->c);
    sim_run_for(s->c.sim, 2000);
    for (int i = 1; i <= 3; i++) seat_kill(&s->c.seats[i], SIM_KILL);
    for (int i = 1; i <= 3; i++)
        if (i != left) seat_wipe(&s->c.seats[i]);
}

static void start_alone(struct scene *s, int left)
{
    assert_true(seat_start(&s->c.seats[left]));
    assert_true(sim_run_until(s->c.sim, council_has_leader, &s->c, 5000));
    assert_int_equal(council_leader(&s->c), left);
    assert_int_equal(council_voters(&s->c), 1);
}

/* ---- what it does ---- */

TEST(the_one_that_is_left_leads_alone_and_grows)
{
    struct scene s;
    one_of_three_is_left(&s, 2);
    if (!seat_recover(&s.c.seats[2], s.text)) fail_msg("%s", s.text);
    assert_non_null(strstr(s.text, "Controller 2 is now the only controller of cluster "));
    start_alone(&s, 2);
    council_start(&s.c);
    for (int i = 1; i <= 3; i += 2) assert_int_equal(council_add(&s.c, i, -1).error_code, 0);
    assert_true(sim_run_until(s.c.sim, council_has_three_voters, &s.c, 20000));
    council_settle(&s.c);
    council_agrees(&s.c);
    council_free(&s.c);
}

TEST(a_second_time_changes_nothing)
{
    struct scene s;
    one_of_three_is_left(&s, 3);
    assert_true(seat_recover(&s.c.seats[3], s.text));
    size_t before_n, after_n;
    uint8_t *before = sim_disk_read(s.c.seats[3].disk, "data/metadata.db", &before_n);
    assert_true(seat_recover(&s.c.seats[3], s.text));
    assert_non_null(strstr(s.text, "nothing to recover"));
    uint8_t *after = sim_disk_read(s.c.seats[3].disk, "data/metadata.db", &after_n);
    assert_int_equal(before_n, after_n);
    assert_memory_equal(before, after, after_n);
    free(before);
    free(after);
    start_alone(&s, 3);
    council_free(&s.c);
}

/* What the log has and the tables do not, as after a crash, is kept: here the tables are those of a start
 * without an entry. */
TEST(a_power_loss_at_any_step_leaves_the_old_folder_or_a_recovery_that_goes_on)
{
    struct scene s;
    bool was_whole = false;
    size_t old = 0, begun = 0;
    one_of_three_is_left(&s, 1);
    struct seat *left = &s.c.seats[1];
    sim_disk_copy(left->disk, "before", left->disk, "data");
    for (uint64_t operation = 1; !was_whole; operation += 1 + operation / 16) {
        seat_wipe(left);
        sim_disk_copy(left->disk, "data", left->disk, "before");
        sim_disk_crash_at(left->disk, operation, SIM_POWER_LOSS);
        was_whole = seat_recover(left, s.text);
        sim_disk_crash_at(left->disk, 0, SIM_POWER_LOSS);
        if (!was_whole && seat_start(left)) { /* as if nothing had been asked for */
            sim_run_for(s.c.sim, 3000);
            old += council_leader(&s.c) == 0; /* else all was done, and not yet said */
        } else if (!was_whole) {
            begun++;
            assert_non_null(strstr(left->err.text, "--recover again"));
        }
        seat_kill(left, SIM_KILL);
        if (!seat_recover(left, s.text)) fail_msg("operation %d: %s", (int)operation, s.text);
        start_alone(&s, 1);
        seat_kill(left, SIM_KILL);
    }
    assert_true(old > 0);
    assert_true(begun > 0);
    council_free(&s.c);
}

TEST(a_log_that_cannot_be_read_costs_its_end_alone)
{
    struct scene s;
    one_of_three_is_left(&s, 1);
    sim_disk_remove(s.c.seats[1].disk, "data/metadata/partition.meta");
    assert_true(seat_recover(&s.c.seats[1], s.text));
    assert_non_null(strstr(s.text, "Not kept"));
    assert_non_null(sim_disk_peek_durable(s.c.seats[1].disk,
                                          "data/metadata.unread/00000000000000000003.log",
                                          &(size_t){ 0 }));
    start_alone(&s, 1);
    council_free(&s.c);
}

/* It founded an empty cluster, and removed the log that had everything. */
TEST(a_database_that_is_gone_is_made_anew_from_the_log)
{
    struct scene s;
    one_of_three_is_left(&s, 1);
    seat_lose_database(&s.c.seats[1]);
    assert_true(seat_recover(&s.c.seats[1], s.text));
    assert_null(strstr(s.text, "Not kept"));
    assert_non_null(strstr(s.text, "up to version"));
    start_alone(&s, 1);
    seat_kill(&s.c.seats[1], SIM_KILL);
    seat_lose_database(&s.c.seats[1]); /* the new log begins behind it */
    assert_false(seat_recover(&s.c.seats[1], s.text));
    assert_non_null(strstr(s.text, "has lost"));
    council_free(&s.c);
}

TEST(without_a_database_a_damaged_log_is_refused_and_stays)
{
    static const char log[] = "data/metadata/00000000000000000003.log";
    struct scene s;
    size_t n;
    one_of_three_is_left(&s, 1);
    seat_lose_database(&s.c.seats[1]);
    sim_disk_flip(s.c.seats[1].disk, log, 30, 0);
    assert_false(seat_recover(&s.c.seats[1], s.text));
    assert_non_null(strstr(s.text, "Nothing was changed"));
    assert_non_null(sim_disk_peek_durable(s.c.seats[1].disk, log, &n));
    council_free(&s.c);
}

/* Nobody can mend it, and it was told that there is nothing to recover. */
TEST(the_only_controller_is_recovered_from_what_damage_has_left)
{
    for (int what = 0; what < 3; what++) {
        struct scene s;
        council_new(&s.c, 1, 1);
        council_start(&s.c);
        council_settle(&s.c);
        sim_run_for(s.c.sim, 12000);
        struct seat *only = &s.c.seats[1];
        seat_kill(only, SIM_KILL);
        if (what == 0) seat_lose_database(only);
        if (what == 1) sim_disk_remove(only->disk, "data/metadata/partition.meta");
        if (what == 2) sim_disk_flip(only->disk, "data/metadata/00000000000000000003.log", 30, 0);
        assert_true(seat_recover(only, s.text));
        assert_non_null(strstr(s.text, "up to version"));
        start_alone(&s, 1);
        council_free(&s.c);
    }
}

/* ---- what it refuses ---- */

TEST(where_a_majority_can_be_reached_nothing_is_done)
{
    struct scene s;
    one_of_three_is_left(&s, 1);
    council_free(&s.c);
    council_new(&s.c, 1, 3);
    council_start(&s.c);
    council_settle(&s.c);
    seat_kill(&s.c.seats[1], SIM_KILL);
    assert_false(seat_recover(&s.c.seats[1], s.text));
    assert_non_null(strstr(s.text, "is the leader, so the cluster needs no recovery"));
    seat_kill(&s.c.seats[2], SIM_KILL);
    sim_run_for(s.c.sim, 3000);
    assert_false(seat_recover(&s.c.seats[1], s.text));
    assert_non_null(strstr(s.text, "Controller 3 at controller3:9190 responds"));
    council_start(&s.c);
    council_settle(&s.c);
    council_agrees(&s.c);
    assert_int_equal(council_voters(&s.c), 3);
    council_free(&s.c);
}

TEST(a_folder_of_no_cluster_is_refused_and_not_made)
{
    struct scene s;
    size_t n;
    one_of_three_is_left(&s, 1);
    assert_false(seat_recover(&s.c.seats[2], s.text));
    assert_non_null(strstr(s.text, "it is not the data directory of a controller"));
    assert_null(sim_disk_read(s.c.seats[2].disk, "data/identity", &n));
    council_free(&s.c);
}

TEST(a_folder_in_use_is_refused)
{
    struct scene s;
    council_new(&s.c, 1, 1);
    council_start(&s.c);
    council_settle(&s.c);
    struct seat *running = &s.c.seats[1];
    struct seat beside = { .council = &s.c, .config = running->config, .disk = running->disk };
    beside.process = sim_process_new_beside(running->process, "beside", running->disk);
    assert_false(seat_recover(&beside, s.text));
    assert_non_null(strstr(s.text, "another process uses this data directory"));
    council_free(&s.c);
}
