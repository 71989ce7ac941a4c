/* Whole clusters in corners that storms do not come to, or not with all that it takes to do harm. Above each
 * story stands the mistake that it sees (tests/mutants/pairs); tests/mutants/run holds it to that. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <fnmatch.h>

#include "common/storage/index.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

struct search {
    const char *pattern;
    char path[256];
    size_t n;
};

static void note_match(void *arg, const char *path, size_t bytes)
{
    struct search *s = arg;
    if (fnmatch(s->pattern, path, 0) != 0) return;
    snprintf(s->path, sizeof s->path, "%s", path);
    s->n++;
}

static struct search the_file(const struct sim_disk *d, const char *pattern)
{
    struct search s = { .pattern = pattern };
    sim_disk_walk(d, note_match, &s);
    assert_int_equal(s.n, 1);
    return s;
}

static int next_of_three(int broker)
{
    return broker % 3 + 1;
}

/* ---- damage in the middle of what is sealed ---- */

/* The index record and the batch of the entry in the middle of its one log. */
static void rot_an_entry_twice(struct sim_disk *d)
{
    struct search file = the_file(d, "data/partitions/*.index");
    struct index_head head;
    struct index_record record;
    size_t n;
    const uint8_t *index = sim_disk_peek_durable(d, file.path, &n);
    assert_int_equal(index_head_decode(index, &head), STATUS_OK);
    uint64_t middle = head.first_index + (n - INDEX_HEAD_BYTES) / INDEX_RECORD_BYTES / 2;
    uint64_t position = index_position(head.first_index, middle);
    assert_true(index_record_decode(head.raft_group, middle, index + position, &record));
    sim_disk_flip(d, file.path, position + 9, 0);
    sim_disk_flip(d, the_file(d, "data/partitions/*.log").path,
                  record.position + record.length_bytes - 1, 0);
}

/* P1, P7. Two of three have the records. One of those is away, the other has rotted: if it took that for a torn
 * tail, it would be a majority with the third, who never had them. */
static void rotten_beside_one_who_lags(void *arg, uint64_t seed)
{
    struct flotilla *f = three_and_three(seed);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    create(k, "orders", 1, 3);
    flotilla_run(f, 2000);
    int whole = flotilla_partition_leader(f, "orders", 0);
    int rotten = next_of_three(whole), behind = next_of_three(rotten);
    flotilla_kill(f, BROKER(behind), SIM_KILL);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 100, 20000));
    kafka_writer_stop(w);
    flotilla_run(f, 60000); /* the journal is flushed, and then the index is synced */
    flotilla_kill(f, BROKER(whole), SIM_POWER_LOSS);
    flotilla_kill(f, BROKER(rotten), SIM_POWER_LOSS);

    rot_an_entry_twice(flotilla_disk(f, BROKER(rotten)));
    flotilla_start(f, BROKER(rotten));
    flotilla_start(f, BROKER(behind));
    flotilla_run(f, 10000);
    flotilla_start(f, BROKER(whole));

    read_and_check(f, k, "orders", w, NULL);
    end(f, k);
}

TEST(who_has_rotted_makes_no_majority_with_one_who_lags)
{
    sim_for_seeds(1, 3, rotten_beside_one_who_lags, NULL);
}

/* ---- two who say that they lead ---- */

/* The session of a leader that hangs lasts longer than the election of the next. Of three in a row some stands
 * behind its successor in the tables. */
static void leaders_hang(void *arg, uint64_t seed)
{
    struct flotilla *f = three_and_three(seed);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    struct sysadmin *o = sysadmin_new(f, "desk");
    create(k, "orders", 1, 3);
    for (int round = 0; round < 3; round++) {
        flotilla_run(f, 3000);
        int old = flotilla_partition_leader(f, "orders", 0), named = old;
        WANT(f, sysadmin_leader(o, "orders", 0) == old);
        sim_process_pause(flotilla_process(f, BROKER(old)));
        for (int i = 0; i < 20 && named == old; i++) {
            flotilla_run(f, 100);
            named = sysadmin_leader(o, "orders", 0);
        }
        WANT(f, named != old);
        sim_process_resume(flotilla_process(f, BROKER(old)));
    }
    sysadmin_free(o);
    end(f, k);
}

/* sees OLD_LEADER_BELIEVED */
TEST(the_controllers_believe_the_successor_of_a_leader_that_hangs)
{
    sim_for_seeds(1, 3, leaders_hang, NULL);
}

/* ---- a command that is refused half way ---- */

static int reassign(struct sysadmin *o, int32_t *brokers, uint32_t n, char text[512])
{
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_REASSIGN);
    q.topic = slice_of_text("orders");
    q.partition = 0;
    q.brokers.at = brokers;
    q.brokers.n = n;
    return sysadmin_command(o, &q, 5000, text);
}

/* A partition without a leader is sent to and fro, and nobody can leave. That there are too many replicas is
 * seen when they stand in the tables. */
/* sees REJECTED_HALF_DONE */
TEST(a_move_that_is_refused_does_not_happen)
{
    char text[512] = "";
    int32_t sides[2][3] = { { 1, 2, 3 }, { 4, 5, 6 } };
    struct flotilla *f = begin(1, 3, 6);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    struct sysadmin *o = sysadmin_new(f, "desk");
    create(k, "orders", 1, 3);
    WANT(f, reassign(o, sides[0], 3, text) == 0 && sysadmin_settle(o, 30000));
    for (int i = 1; i <= 6; i++) flotilla_kill(f, BROKER(i), SIM_KILL);

    int moves = 1;
    while (reassign(o, sides[moves % 2], 3, text) == 0) WANT(f, ++moves < 10);
    WANT(f, strstr(text, "Too many replicas") != NULL);

    for (int i = 1; i <= 6; i++) flotilla_start(f, BROKER(i));
    WANT(f, sysadmin_settle(o, 120000));
    flotilla_run(f, 10000);
    for (int i = 0; i < 3; i++) WANT(f, flotilla_hosted(f, sides[moves % 2][i]) == 0);
    sysadmin_free(o);
    end(f, k);
}

/* ---- a replica that is needed ---- */

/* P16. Of the two that are to stay one is down: with them alone there would be no majority, nor a way back. */
/* sees MOVED_TOO_EARLY */
TEST(a_replica_leaves_no_partition_that_would_stand_still_without_it)
{
    char text[512] = "";
    struct flotilla *f = three_and_three(1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    struct sysadmin *o = sysadmin_new(f, "desk");
    create(k, "orders", 1, 3);
    flotilla_run(f, 2000);
    int leader = flotilla_partition_leader(f, "orders", 0);
    int down = next_of_three(leader), leaving = next_of_three(down);
    flotilla_kill(f, BROKER(down), SIM_KILL);
    struct kafka_writer *w = kafka_writer_new(k, "w", "orders", 0, brisk);
    WANT(f, kafka_writer_run(w, 100, 20000));

    WANT(f, reassign(o, (int32_t[]){ leader, down }, 2, text) == 0);
    flotilla_run(f, 10000);
    WANT(f, kafka_writer_run(w, 100, 20000));

    flotilla_start(f, BROKER(down));
    WANT(f, sysadmin_settle(o, 30000));
    flotilla_run(f, 10000);
    WANT(f, flotilla_hosted(f, leaving) == 0);
    read_and_check(f, k, "orders", w, NULL);
    sysadmin_free(o);
    end(f, k);
}

/* ---- a folder under another's name ---- */

/* P11. Somebody has mixed up two folders while their broker was down, and then one's topic is deleted. */
/* sees FOREIGN_FOLDER_ERASED */
TEST(a_tombstone_takes_no_other_log_that_lies_under_its_name)
{
    struct flotilla *f = three_and_three(1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 2, 3, 0 });
    struct sim_disk *d = flotilla_disk(f, BROKER(3));
    create(k, "drafts", 1, 3);
    flotilla_run(f, 2000);
    struct search drafts = the_file(d, "data/partitions/*/partition.meta");
    create(k, "orders", 1, 3);
    flotilla_run(f, 2000);
    flotilla_stop(f, BROKER(3));

    *strrchr(drafts.path, '/') = '\0';
    sim_disk_remove(d, drafts.path);
    struct search orders = the_file(d, "data/partitions/*/partition.meta");
    *strrchr(orders.path, '/') = '\0';
    sim_disk_copy(d, drafts.path, d, orders.path);
    sim_disk_remove(d, orders.path);
    WANT(f, kafka_delete_topic(k, "drafts", 20000, NULL) == 0);
    flotilla_start(f, BROKER(3));
    flotilla_run(f, 10000);

    struct search left = the_file(d, "data/partitions/*/partition.meta");
    WANT(f, strncmp(left.path, drafts.path, strlen(drafts.path)) == 0);
    end(f, k);
}
