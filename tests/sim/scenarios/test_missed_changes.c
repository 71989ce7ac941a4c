/* The controllers are recovered from one that missed a move, added partitions, new topics and a
 * deletion. An operator then runs every command that the status advises.
 *
 * Invariant: no partition ever has two histories. All of its leaders belong to one Raft group, none
 * begins with less than what an earlier one committed, and none commits more than its
 * successor has. In the end every acknowledged record is readable. */
#include "tests/lib/c/test.h"

#include "broker/broker.h"
#include "controller/controller.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/flotilla_sysadmin.h"

enum { BROKERS = 6, TIMEOUT_MS = 60000, CHECK_MS = 20 };
enum { MOVED, GROWN, ORDERS, PAYMENTS, TOPICS };

static const struct {
    const char *name;
    int32_t partition;
} topics[TOPICS] = { { "moved", 0 }, { "grown", 1 }, { "orders", 0 }, { "payments", 0 } };

struct history {
    struct uuid topic_id;
    uint64_t raft_group, high_watermark;
    uint32_t term;
};

struct scene {
    struct flotilla *f;
    struct kafka *k;
    struct sysadmin *admin;
    struct kafka_writer *writers[TOPICS];
    struct history histories[TOPICS];
    bool is_checking;
    char text[2048];
};

static void check_replica(void *arg, struct partition *p)
{
    struct scene *s = arg;
    const struct partition_spec *spec = partition_spec(p);
    struct partition_facts facts;
    struct replica_facts raft;
    if (partition_replica(p) == NULL) return;
    replica_facts(partition_replica(p), &raft);
    partition_facts(p, &facts);
    for (size_t i = 0; i < TOPICS && raft.serving; i++) {
        struct history *h = &s->histories[i];
        if (strcmp(spec->topic, topics[i].name) != 0 || spec->id.partition != topics[i].partition)
            continue;
        if (h->raft_group != 0 && h->raft_group != spec->id.raft_group)
            fail_msg("two histories: %s has two Raft groups", spec->topic);
        if (raft.term < h->term ? facts.high_watermark > h->high_watermark
                                : facts.high_watermark < h->high_watermark)
            fail_msg("two histories: the leaders of %s in terms %u and %u disagree", spec->topic,
                     h->term, raft.term);
        if (raft.term >= h->term)
            *h = (struct history){ spec->id.topic_id, spec->id.raft_group, facts.high_watermark,
                                   raft.term };
    }
}

static void check_histories(void *arg)
{
    struct scene *s = arg;
    if (!s->is_checking) return;
    for (int n = 1; n <= BROKERS; n++)
        if (flotilla_broker(s->f, n) != NULL)
            catalog_each(flotilla_broker(s->f, n)->catalog, check_replica, s);
    sim_at(flotilla_sim(s->f), CHECK_MS, check_histories, s);
}

/* ---- the operator; a set of brokers is a string of digits ---- */

static void move(struct scene *s, const char *topic, int32_t partition, const char *to)
{
    int32_t brokers[LIMIT_REPLICATION];
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_REASSIGN);
    q.topic = slice_of_text(topic);
    q.partition = partition;
    for (q.brokers.at = brokers; *to != '\0'; to++) brokers[q.brokers.n++] = *to - '0';
    WANT(s->f, sysadmin_command(s->admin, &q, TIMEOUT_MS, s->text) == 0);
}

static int force_recovery(struct scene *s, struct slice topic, int32_t partition, int32_t from)
{
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_RECOVER);
    q.topic = topic;
    q.partition = partition;
    q.broker_id = from;
    q.is_forced = true;
    return sysadmin_command(s->admin, &q, TIMEOUT_MS, s->text);
}

static int adopt(struct scene *s, struct slice topic, struct uuid topic_id)
{
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_TOPIC_ADOPT);
    q.topic = topic;
    q.topic_id = topic_id;
    return sysadmin_command(s->admin, &q, TIMEOUT_MS, s->text);
}

static void follow_partition_advice(struct scene *s, const struct cluster_status_partition *p)
{
    char advice[1024], topic[64];
    slice_to_text(p->blocked_by, advice, sizeof advice);
    slice_to_text(p->topic, topic, sizeof topic);
    const char *from = strstr(advice, "--from ");
    if (from != NULL)
        (void)force_recovery(s, p->topic, p->partition, from[strlen("--from ")] - '0');
    if (strstr(advice, "flotilla topic delete") == NULL) return;
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_TOPIC_FREE_NAME);
    q.topic = p->topic;
    q.is_forced = true;
    (void)kafka_delete_topic(s->k, topic, 1000, NULL);
    (void)sysadmin_command(s->admin, &q, TIMEOUT_MS, s->text);
}

static void follow_advice(struct scene *s, int seconds)
{
    for (int second = 0; second < seconds; second++) {
        struct arena arena;
        struct cluster_status_response status;
        flotilla_run(s->f, 1000);
        arena_init(&arena, MIB(16));
        WANT(s->f, sysadmin_status(s->admin, &arena, &status));
        for (uint32_t i = 0; i < status.partitions.n; i++)
            follow_partition_advice(s, &status.partitions.at[i]);
        for (uint32_t i = 0; i < status.missed_topics.n; i++)
            (void)adopt(s, status.missed_topics.at[i].topic, status.missed_topics.at[i].topic_id);
        arena_close(&arena);
    }
}

static void start(struct scene *s, const char *brokers)
{
    for (; *brokers != '\0'; brokers++) flotilla_start(s->f, BROKER(*brokers - '0'));
}

static void write_to_all(struct scene *s)
{
    for (size_t i = 0; i < TOPICS; i++) {
        if (s->writers[i] == NULL)
            s->writers[i] =
                kafka_writer_new(s->k, topics[i].name, topics[i].name, topics[i].partition, brisk);
        kafka_writer_go_on(s->writers[i]);
        WANT(s->f, kafka_writer_run(s->writers[i], 20, TIMEOUT_MS));
        kafka_writer_stop(s->writers[i]);
    }
    flotilla_run(s->f, 2000);
}

/* Broker 3 is down during the move, and so keeps an outdated replica. */
static void miss_changes(struct scene *s, uint64_t seed, const char *moved_to)
{
    *s = (struct scene){ .f = begin(seed, 3, BROKERS), .is_checking = true };
    s->k = kafka_new(s->f, "client", (const int[]){ 1, 2, 3, 4, 5, 6, 0 });
    s->admin = sysadmin_new(s->f, "operator");
    check_histories(s);
    const char *const old_topics[] = { "moved", "grown", "deleted" };
    for (size_t i = 0; i < 3; i++) {
        create(s->k, old_topics[i], 1, 3);
        move(s, old_topics[i], 0, "123");
    }
    WANT(s->f, sysadmin_settle(s->admin, TIMEOUT_MS));
    flotilla_run(s->f, 1000);
    flotilla_kill(s->f, CONTROLLER(1), SIM_KILL);
    flotilla_run(s->f, 3000);

    assert_int_equal(kafka_delete_topic(s->k, "deleted", TIMEOUT_MS, NULL), 0);
    assert_int_equal(kafka_grow_topic(s->k, "grown", 2, TIMEOUT_MS, NULL), 0);
    move(s, "grown", 1, "456");
    create(s->k, "orders", 1, 3);
    create(s->k, "payments", 1, 3);
    move(s, "payments", 0, "345");
    write_to_all(s);
    flotilla_kill(s->f, BROKER(3), SIM_KILL);
    move(s, "moved", 0, moved_to);
    flotilla_run(s->f, 15000);
    write_to_all(s);
    for (int n = 2; n <= 3; n++) flotilla_kill(s->f, CONTROLLER(n), SIM_KILL);
}

static void recover(struct scene *s, const char *offline)
{
    bool needs_force = strlen(offline) >= BROKERS / 2;
    for (; *offline != '\0'; offline++) flotilla_kill(s->f, BROKER(*offline - '0'), SIM_POWER_LOSS);
    WANT(s->f,
         (needs_force ? flotilla_force_recover : flotilla_recover)(s->f, CONTROLLER(1), s->text));
    flotilla_start(s->f, CONTROLLER(1));
    flotilla_run(s->f, 1000);
}

static void expect_assignment(struct scene *s, const char *brokers)
{
    const struct wanted_partition *p =
        reconciler_partition(flotilla_controller(s->f, flotilla_leader(s->f))->reconciler,
                             s->histories[MOVED].raft_group);
    assert_non_null(p);
    assert_int_equal(p->n, strlen(brokers));
    for (size_t i = 0; i < p->n; i++) assert_non_null(strchr(brokers, '0' + p->replicas[i].broker));
}

static void finish(struct scene *s, const char *moved_to)
{
    follow_advice(s, 15);
    WANT(s->f, sysadmin_settle(s->admin, TIMEOUT_MS));
    expect_assignment(s, moved_to);
    assert_false(kafka_knows_topic(s->k, 1, "deleted"));
    write_to_all(s);
    for (size_t i = 0; i < TOPICS; i++) {
        struct kafka_log *log = kafka_read(s->k, topics[i].name, topics[i].partition, TIMEOUT_MS);
        WANT(s->f, log != NULL);
        kafka_check(log, &s->writers[i], 1, NULL);
        kafka_log_free(log);
    }
    s->is_checking = false;
    sysadmin_free(s->admin);
    end(s->f, s->k);
}

static const char *destination(uint64_t seed)
{
    static const char *const all[] = { "12456", "456", "145", "124", "6" };
    return all[seed % (sizeof all / sizeof *all)];
}

static void recover_beside_running_brokers(void *arg, uint64_t seed)
{
    struct scene s;
    miss_changes(&s, seed, destination(seed));
    recover(&s, "");
    assert_non_null(strstr(s.text, "Topics adopted with their records: 2. Topics deleted: 1."));
    assert_non_null(strstr(s.text, "Not reached: broker 3"));
    start(&s, "3");
    finish(&s, destination(seed));
}

TEST(a_recovery_takes_the_missed_changes_from_running_brokers)
{
    sim_for_seeds(1, 2, recover_beside_running_brokers, NULL);
}

TEST(a_recovery_is_refused_until_most_brokers_respond_and_changes_nothing_meanwhile)
{
    struct scene s;
    miss_changes(&s, 1, "456");
    for (const char *n = "12456"; *n != '\0'; n++) flotilla_kill(s.f, BROKER(*n - '0'), SIM_KILL);
    assert_false(flotilla_recover(s.f, CONTROLLER(1), s.text));
    assert_non_null(strstr(s.text, "only 0 of 6 brokers responded"));
    start(&s, "123");
    assert_false(flotilla_recover(s.f, CONTROLLER(1), s.text));
    assert_non_null(strstr(s.text, "only 3 of 6 brokers responded"));
    flotilla_start(s.f, CONTROLLER(1)); /* a recovery that had begun would prevent this */
    flotilla_run(s.f, 1000);
    assert_non_null(flotilla_controller(s.f, 1));
    flotilla_kill(s.f, CONTROLLER(1), SIM_KILL);
    start(&s, "456");
    recover(&s, "");
    assert_non_null(strstr(s.text, "Topics adopted with their records: 2."));
    finish(&s, "456");
}

static void recover_without_brokers(void *arg, uint64_t seed)
{
    struct scene s;
    miss_changes(&s, seed, destination(seed));
    recover(&s, "12456");
    start(&s, "123");
    follow_advice(&s, 12);
    assert_int_not_equal(force_recovery(&s, slice_of_text("moved"), 0, 3), 0);
    assert_int_not_equal(kafka_grow_topic(s.k, "grown", 2, 5000, NULL), 0);
    start(&s, "456");
    flotilla_run(s.f, 10000);

    assert_int_not_equal(kafka_grow_topic(s.k, "grown", 2, 5000, s.text), 0);
    assert_non_null(strstr(s.text, "flotilla topic adopt grown --id "));
    assert_int_not_equal(kafka_create_topic(s.k, "orders", 1, 3, 5000, s.text), 0);
    assert_non_null(strstr(s.text, "flotilla topic adopt orders --id "));
    assert_int_not_equal(adopt(&s, slice_of_text("orders"), s.histories[PAYMENTS].topic_id), 0);
    assert_non_null(strstr(s.text, "another missed topic"));
    assert_int_not_equal(adopt(&s, slice_of_text("payment"), s.histories[PAYMENTS].topic_id), 0);
    assert_non_null(strstr(s.text, "the id of topic 'payments'"));
    finish(&s, destination(seed));
}

TEST(changes_on_brokers_that_were_offline_win_and_no_command_covers_them)
{
    sim_for_seeds(1, 5, recover_without_brokers, NULL);
}

TEST(a_missed_topic_keeps_its_name_while_it_waits_for_its_majority)
{
    struct scene s;
    miss_changes(&s, 1, "456");
    recover(&s, "12456");
    start(&s, "3");
    flotilla_run(s.f, 10000);
    struct kafka *k = kafka_new(s.f, "creator", (const int[]){ 3, 0 });
    assert_int_not_equal(kafka_create_topic(k, "payments", 1, 1, 5000, s.text), 0);
    assert_non_null(strstr(s.text, "flotilla topic adopt payments"));
    kafka_free(k);
    start(&s, "12456");
    finish(&s, "456");
}

TEST(a_moved_partition_that_lost_its_majority_is_recovered_from_its_new_replica)
{
    struct scene s;
    miss_changes(&s, 1, "456");
    recover(&s, "12456");
    start(&s, "1234");
    follow_advice(&s, 20);
    assert_int_equal(flotilla_partition_leader(s.f, "moved", 0), 4);
    start(&s, "56");
    finish(&s, "456");
}

TEST(a_second_recovery_from_a_newer_controller_erases_nothing_that_the_first_missed)
{
    struct scene s;
    miss_changes(&s, 1, "456");
    recover(&s, "12456");
    start(&s, "123");
    flotilla_run(s.f, 10000);
    flotilla_kill(s.f, CONTROLLER(1), SIM_KILL);
    WANT(s.f, flotilla_force_recover(s.f, CONTROLLER(2), s.text));
    flotilla_start(s.f, CONTROLLER(2));
    start(&s, "456");
    flotilla_run(s.f, 10000);
    finish(&s, "456");
}

TEST(a_restore_from_the_brokers_keeps_the_machine_of_an_offline_broker)
{
    char text[2048];
    struct arena arena;
    struct cluster_status_response status;
    struct flotilla *f =
        flotilla_new(1,
                     &(struct flotilla_opts){ .controllers = 1, .brokers = 3, .machines = "aba" });
    flotilla_start_all(f);
    flotilla_settle(f, TIMEOUT_MS);
    flotilla_run(f, 2000);
    flotilla_kill(f, BROKER(3), SIM_KILL);
    flotilla_kill(f, CONTROLLER(1), SIM_KILL);
    flotilla_wipe(f, CONTROLLER(1));
    WANT(f, flotilla_restore_from_brokers(f, CONTROLLER(1), 1, text));
    flotilla_start(f, CONTROLLER(1));
    flotilla_settle(f, TIMEOUT_MS);
    struct sysadmin *admin = sysadmin_new(f, "operator");
    arena_init(&arena, MIB(16));
    WANT(f, sysadmin_status(admin, &arena, &status));
    assert_true(slice_equal_text(status.brokers.at[2].machine, "a"));
    arena_close(&arena);
    sysadmin_free(admin);
    flotilla_free(f);
}
