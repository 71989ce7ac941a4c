/* Records leave the disk of every replica soon after their deadline, however quiet the topic is.
 * Each test writes a marked value, waits in virtual time, and searches all files for it.
 *
 * The deadline of a tombstone depends on its readers:
 *
 * TH1  No replica removes a tombstone that a consumer group has not read, within the limits of
 *      docs/guarantees.md. The value that it deletes is erased all the same. */
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/partition/compactor.h"
#include "proto/gen/api.h"
#include "proto/gen/create_topics.h"
#include "proto/record.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/sim_operator.h"

enum { BROKERS = 3, SOON_MS = 12000, JOURNAL_MS = 25000, CONFIGS_MAX = 6 };

#define TOPIC "people"
#define SECRET "card-number"

struct world {
    struct flotilla *f;
    struct kafka *k;
};

/* ---- the cluster ---- */

struct creation {
    struct kafka_request request;
    bool is_done;
};

static void on_created(struct kafka_request *request, enum status result, struct reader *body)
{
    CONTAINER_OF(request, struct creation, request)->is_done = true;
}

static int leader(struct world *w)
{
    for (int i = 0; i < 2000 && flotilla_partition_leader(w->f, TOPIC, 0) == 0; i++)
        flotilla_run(w->f, 10);
    WANT(w->f, flotilla_partition_leader(w->f, TOPIC, 0) != 0);
    return flotilla_partition_leader(w->f, TOPIC, 0);
}

/* `settings` alternates names and values, and ends with NULL. */
static void create_topic(struct world *w, const char *const *settings)
{
    struct create_topics_config configs[CONFIGS_MAX];
    struct create_topics_request request;
    struct create_topics_topic topic;
    struct creation creation = { .is_done = false };
    struct writer out;
    create_topics_request_init(&request);
    create_topics_topic_init(&topic);
    topic.name = slice_of_text(TOPIC);
    topic.num_partitions = 1;
    topic.replication_factor = BROKERS;
    topic.configs.at = configs;
    for (; *settings != NULL; settings += 2)
        configs[topic.configs.n++] =
            (struct create_topics_config){ slice_of_text(settings[0]), slice_of_text(settings[1]) };
    request.topics = (struct create_topics_topic_array){ .at = &topic, .n = 1 };
    request.timeout_ms = 20000;
    kafka_begin(w->k, &creation.request, 0, API_CREATE_TOPICS, &out);
    create_topics_request_encode(&out, creation.request.version, &request);
    kafka_send(&creation.request, &out, 22000, on_created);
    while (!creation.is_done) flotilla_run(w->f, 10);
    leader(w);
    flotilla_run(w->f, 1000);
}

static struct world world_new(const char *const *settings)
{
    struct flotilla_opts opts = {
        .controllers = 1,
        .brokers = BROKERS,
        .controller_sets = { "auto.leader.rebalance.enable=false" },
        .broker_sets = { "log.retention.check.interval.ms=500ms", "log.cleaner.backoff.ms=1s",
                         "offsets.topic.num.partitions=3", "offsets.topic.replication.factor=1" }
    };
    struct world w = { .f = flotilla_new(1, &opts) };
    flotilla_start_all(w.f);
    flotilla_settle(w.f, 20000);
    w.k = kafka_new(w.f, "client", (int[]){ 1, 2, 3, 0 });
    create_topic(&w, settings);
    return w;
}

#define WORLD(...) world_new((const char *const[]){ __VA_ARGS__, NULL })

static void restart_brokers(struct world *w)
{
    for (int i = 1; i <= BROKERS; i++) flotilla_kill(w->f, BROKER(i), SIM_POWER_LOSS);
    for (int i = 1; i <= BROKERS; i++) flotilla_start(w->f, BROKER(i));
    leader(w);
}

static void take_partition(void *arg, struct partition *p)
{
    if (strcmp(partition_spec(p)->topic, TOPIC) == 0) *(struct partition **)arg = p;
}

static struct partition *partition_at(struct world *w, int broker)
{
    struct partition *p = NULL;
    catalog_each(flotilla_broker(w->f, broker)->catalog, take_partition, (void *)&p);
    assert_non_null(p);
    return p;
}

/* ---- writing ---- */

struct write {
    struct partition_append append;
    struct partition_trim trim;
    enum status result;
};

static void on_appended(struct partition_append *append, enum status result)
{
    CONTAINER_OF(append, struct write, append)->result = result;
}

static void on_trimmed(struct partition_trim *trim, enum status result)
{
    CONTAINER_OF(trim, struct write, trim)->result = result;
}

static void await_write(struct world *w, const struct write *write)
{
    for (int i = 0; i < 1000 && write->result == STATUS_BUSY; i++) flotilla_run(w->f, 10);
    assert_int_equal(write->result, STATUS_OK);
}

static struct record record_of(struct world *w, const char *key, const char *value)
{
    struct env *env = sim_process_env(flotilla_process(w->f, CONTROLLER(1)));
    return (struct record){ .timestamp_ms = env_wall_ms(env),
                            .key = slice_of_text(key),
                            .value = value != NULL ? slice_of_text(value) : SLICE_NULL };
}

static void write_batch(struct world *w, const struct record *records, uint32_t n)
{
    struct partition *p = partition_at(w, leader(w));
    struct buf *batch = record_batch_new(NULL, records, n, RECORD_BATCH_PLAIN);
    struct write write = {
        .append = { .batch = { batch, buf_slice(batch) }, .timeout_ms = 5000, .cb = on_appended },
        .result = STATUS_BUSY,
    };
    partition_append_start(p, &write.append);
    await_write(w, &write);
}

static void put(struct world *w, const char *key, const char *value)
{
    struct record record = record_of(w, key, value);
    write_batch(w, &record, 1);
}

static void put_untimed(struct world *w, const char *key, const char *value)
{
    struct record record = record_of(w, key, value);
    record.timestamp_ms = -1;
    write_batch(w, &record, 1);
}

static void delete_records(struct world *w, uint64_t below_offset)
{
    struct write write = { .trim = { .offset = below_offset, .cb = on_trimmed },
                           .result = STATUS_BUSY };
    partition_trim_start(partition_at(w, leader(w)), &write.trim);
    await_write(w, &write);
}

/* ---- searching the disks ---- */

struct search {
    const struct sim_disk *disk;
    const char *text;
    bool skips_journal;
    bool is_found;
};

static void search_file(void *arg, const char *path, size_t size_bytes)
{
    struct search *s = arg;
    size_t n;
    if (s->skips_journal && strstr(path, "/journal.") != NULL) return;
    uint8_t *bytes = sim_disk_read(s->disk, path, &n);
    s->is_found |= memmem(bytes, n, s->text, strlen(s->text)) != NULL;
    free(bytes);
}

static int count_brokers(struct world *w, struct search wanted)
{
    int n = 0;
    for (int i = 1; i <= BROKERS; i++) {
        struct search s = wanted;
        s.disk = flotilla_disk(w->f, BROKER(i));
        if (flotilla_is_alive(w->f, BROKER(i))) sim_disk_walk(s.disk, search_file, &s);
        n += s.is_found;
    }
    return n;
}

/* The number of running brokers that have the text in some file. */
static int copies_of(struct world *w, const char *text)
{
    return count_brokers(w, (struct search){ .text = text });
}

/* The journal gets JOURNAL_MS longer, but by then no other file may have the text. */
static bool vanishes_within(struct world *w, const char *text, int ms)
{
    struct search in_replicas = { .text = text, .skips_journal = true };
    for (ms += JOURNAL_MS; ms > 0 && copies_of(w, text) > 0; ms -= 250) {
        if (ms <= JOURNAL_MS && count_brokers(w, in_replicas) > 0) return false;
        flotilla_run(w->f, 250);
    }
    return copies_of(w, text) == 0;
}

static uint64_t last_index(struct world *w)
{
    return rlog_last_index(replica_log(partition_replica(partition_at(w, leader(w)))));
}

/* Also checks that the padding has stopped. */
static void world_free(struct world *w)
{
    flotilla_run(w->f, 3000);
    uint64_t before = last_index(w);
    flotilla_run(w->f, 5000);
    assert_int_equal(last_index(w), before);
    end(w->f, w->k);
}

/* ---- retention ---- */

TEST(expired_records_of_a_quiet_topic_leave_every_disk)
{
    struct world w = WORLD("retention.ms", "5000");
    put(&w, "k", SECRET);
    flotilla_run(w.f, 4500);
    assert_int_equal(copies_of(&w, SECRET), BROKERS);
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    world_free(&w);
}

TEST(a_trickle_of_writes_does_not_keep_expired_records)
{
    struct world w = WORLD("retention.ms", "4000");
    put(&w, "k", SECRET);
    for (int i = 0; i < 12; i++) {
        flotilla_run(w.f, 1000);
        put(&w, "k", "recent");
    }
    assert_int_equal(copies_of(&w, SECRET), 0);
    end(w.f, w.k);
}

TEST(records_without_a_timestamp_expire_despite_restarts)
{
    struct world w = WORLD("retention.ms", "20000");
    put_untimed(&w, "k", SECRET);
    for (int i = 0; i < 6; i++) {
        flotilla_run(w.f, 4000);
        if (i < 3) assert_int_equal(copies_of(&w, SECRET), BROKERS);
        restart_brokers(&w);
    }
    assert_true(vanishes_within(&w, SECRET, 5000));
    world_free(&w);
}

TEST(compaction_keeps_the_age_of_records_without_a_timestamp)
{
    struct world w = WORLD("cleanup.policy", "compact,delete", "retention.ms", "20000");
    put_untimed(&w, "k", SECRET);
    flotilla_run(w.f, 15000);
    assert_int_equal(copies_of(&w, SECRET), BROKERS);
    restart_brokers(&w);
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    world_free(&w);
}

TEST(compaction_does_not_merge_expiring_records_with_new_ones)
{
    struct world w = WORLD("cleanup.policy", "compact,delete", "retention.ms", "12000",
                           "max.compaction.lag.ms", "1000");
    put(&w, "once", SECRET);
    for (int i = 0; i < 14; i++) {
        flotilla_run(w.f, 2000);
        put(&w, "often", "recent");
    }
    assert_int_equal(copies_of(&w, SECRET), 0);
    end(w.f, w.k);
}

/* ---- DeleteRecords ---- */

/* The leader's retention check runs first. The followers then roll their segments after its padding,
 * and have to ask for more. */
TEST(deleting_all_records_erases_them)
{
    struct world w = WORLD("retention.ms", "-1");
    put(&w, "k", SECRET);
    delete_records(&w, 1);
    partition_retain(partition_at(&w, leader(&w)), 0);
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    world_free(&w);
}

TEST(deleting_part_of_a_batch_erases_only_that_part)
{
    struct world w = WORLD("retention.ms", "-1");
    put(&w, "k", SECRET);
    write_batch(&w, (struct record[]){ record_of(&w, "k", SECRET), record_of(&w, "k", "third") },
                2);
    put(&w, "k", "fourth");
    delete_records(&w, 2);
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    restart_brokers(&w);
    flotilla_run(w.f, 5000);
    assert_int_equal(copies_of(&w, "third"), BROKERS);
    delete_records(&w, 3);
    assert_true(vanishes_within(&w, "third", SOON_MS));
    assert_int_equal(copies_of(&w, "fourth"), BROKERS);
    world_free(&w);
}

TEST(a_follower_that_was_down_erases_deleted_records)
{
    struct world w = WORLD("retention.ms", "-1");
    int follower = BROKER(leader(&w) % BROKERS + 1);
    put(&w, "k", SECRET);
    put(&w, "k", "kept");
    flotilla_run(w.f, 500);
    flotilla_kill(w.f, follower, SIM_POWER_LOSS);
    delete_records(&w, 1);
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    flotilla_start(w.f, follower);
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    assert_int_equal(copies_of(&w, "kept"), BROKERS);
    world_free(&w);
}

/* ---- compaction ---- */

TEST(a_deleted_value_is_erased_after_the_maximum_compaction_lag)
{
    struct world w = WORLD("cleanup.policy", "compact", "max.compaction.lag.ms", "1000");
    put(&w, "user", SECRET);
    put(&w, "other", "kept");
    put(&w, "user", NULL);
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    assert_int_equal(copies_of(&w, "kept"), BROKERS);
    world_free(&w);
}

TEST(the_maximum_compaction_lag_holds_without_timestamps)
{
    struct world w = WORLD("cleanup.policy", "compact", "max.compaction.lag.ms", "1000",
                           "min.cleanable.dirty.ratio", "1");
    put_untimed(&w, "user", SECRET);
    put_untimed(&w, "user", NULL);
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    world_free(&w);
}

TEST(segment_ms_lets_a_quiet_topic_be_compacted)
{
    struct world w = WORLD("cleanup.policy", "compact", "segment.ms", "1000");
    put(&w, "user", SECRET);
    put(&w, "user", "replacement");
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    world_free(&w);
}

TEST(an_offline_follower_does_not_postpone_compaction)
{
    struct world w = WORLD("cleanup.policy", "compact", "max.compaction.lag.ms", "1000");
    int follower = BROKER(leader(&w) % BROKERS + 1);
    put(&w, "user", SECRET);
    flotilla_run(w.f, 200);
    flotilla_kill(w.f, follower, SIM_KILL);
    put(&w, "user", NULL);
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    flotilla_start(w.f, follower);
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    /* The finished snapshot transfer must not hold the leader's log. */
    put(&w, "user", SECRET);
    put(&w, "user", NULL);
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    world_free(&w);
}

TEST(a_tombstone_is_erased_after_delete_retention_despite_a_restart)
{
    struct world w = WORLD("cleanup.policy", "compact", "max.compaction.lag.ms", "1000",
                           "delete.retention.ms", "20000");
    put(&w, SECRET, "value");
    put(&w, SECRET, NULL);
    put(&w, "later", "value");
    flotilla_run(w.f, 10000);
    restart_brokers(&w);
    flotilla_run(w.f, 7000);
    assert_int_equal(copies_of(&w, SECRET), BROKERS);
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    flotilla_run(w.f, 2000);
    const struct compactor *compactor = flotilla_broker(w.f, 1)->compactor;
    assert_int_equal(compactor_facts(compactor).runs, 1);
    world_free(&w);
}

TEST(an_expired_tombstone_stays_until_another_record_follows_it)
{
    struct world w =
        WORLD("cleanup.policy", "compact", "segment.ms", "1000", "delete.retention.ms", "1000");
    put(&w, "earlier-key", NULL);
    put(&w, SECRET, "deleted-value");
    put(&w, SECRET, NULL);
    assert_true(vanishes_within(&w, "deleted-value", SOON_MS));
    assert_true(vanishes_within(&w, "earlier-key", SOON_MS));
    restart_brokers(&w);
    flotilla_run(w.f, JOURNAL_MS);
    assert_int_equal(copies_of(&w, SECRET), BROKERS);
    assert_int_equal(compactor_facts(flotilla_broker(w.f, 1)->compactor).runs, 0);

    put(&w, "k", "v"); /* too little for min.cleanable.dirty.ratio */
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    world_free(&w);
}

/* ---- tombstones that a consumer group has not read ---- */

#define READ_KEY "key-whose-deletion-was-read"
#define UNREAD_KEY "key-whose-deletion-is-unread"

enum { UNREAD_OFFSET = 2, END_OFFSET = 4, DAY_MS = 24 * 3600 * 1000 };

static void commit(struct world *w, const char *group, int offset)
{
    struct sim_operator op = { .f = w->f, .admin = sysadmin_new(w->f, "operator") };
    if (operator_runs(&op, "group reset %s " TOPIC " --partition 0 --to %d --yes", group, offset))
        fail_msg("%s", op.error);
    sysadmin_free(op.admin);
}

/* NULL leaves delete.retention.ms unset. */
static struct world world_with_new_tombstones(const char *delete_retention_ms)
{
    struct world w =
        WORLD("cleanup.policy", "compact", "max.compaction.lag.ms", "1000",
              delete_retention_ms != NULL ? "delete.retention.ms" : NULL, delete_retention_ms);
    put(&w, READ_KEY, NULL);
    put(&w, UNREAD_KEY, SECRET);
    put(&w, UNREAD_KEY, NULL);
    put(&w, "later", "value");
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    return w;
}

/* The tombstones are six days old. The group "cache" has read a value, but not its tombstone. */
static struct world world_with_paused_group(const char *delete_retention_ms)
{
    struct world w = world_with_new_tombstones(delete_retention_ms);
    sim_wall_jump(flotilla_sim(w.f), (int64_t)6 * DAY_MS);
    flotilla_run(w.f, SOON_MS);
    commit(&w, "cache", UNREAD_OFFSET);
    commit(&w, "audit", END_OFFSET);
    return w;
}

static uint64_t runs_at(struct world *w, int broker)
{
    if (!flotilla_is_alive(w->f, BROKER(broker))) return 0;
    return compactor_facts(flotilla_broker(w->f, broker)->compactor).runs;
}

/* Each running replica compacts exactly once, so a held tombstone does not keep it busy. */
static void pass_days(struct world *w, int days)
{
    uint64_t before[BROKERS + 1];
    for (int i = 1; i <= BROKERS; i++) before[i] = runs_at(w, i);
    sim_wall_jump(flotilla_sim(w->f), (int64_t)days * DAY_MS + 60000);
    flotilla_run(w->f, 70000); /* longer than the pause after a failed call */
    for (int i = 1; i <= BROKERS; i++)
        assert_int_equal(runs_at(w, i) - before[i], flotilla_is_alive(w->f, BROKER(i)));
}

static void check_unread_tombstone(struct world *w, int replicas)
{
    int n = count_brokers(w, (struct search){ .text = UNREAD_KEY, .skips_journal = true });
    if (n != replicas) fail_msg("TH1: %d of %d replicas have the unread tombstone", n, replicas);
}

TEST(a_tombstone_stays_for_a_week_for_readers_that_commit_nothing)
{
    struct world w = world_with_new_tombstones(NULL);
    sim_wall_jump(flotilla_sim(w.f), (int64_t)6 * DAY_MS);
    flotilla_run(w.f, 70000);
    check_unread_tombstone(&w, BROKERS);
    pass_days(&w, 1);
    assert_int_equal(copies_of(&w, UNREAD_KEY), 0);
    world_free(&w);
}

TEST(an_expired_tombstone_stays_until_the_slowest_group_has_read_it)
{
    struct world w = world_with_paused_group(NULL);
    pass_days(&w, 1);
    check_unread_tombstone(&w, BROKERS);
    assert_int_equal(copies_of(&w, READ_KEY), 0);

    restart_brokers(&w);
    pass_days(&w, 1);
    check_unread_tombstone(&w, BROKERS);

    put(&w, "later", SECRET); /* a run for another reason keeps it too */
    put(&w, "later", "value");
    assert_true(vanishes_within(&w, SECRET, SOON_MS));
    check_unread_tombstone(&w, BROKERS);

    commit(&w, "cache", UNREAD_OFFSET + 1);
    pass_days(&w, 1);
    assert_int_equal(copies_of(&w, UNREAD_KEY), 0);
    world_free(&w);
}

/* Each broker has the only replica of one partition of __consumer_offsets. */
TEST(an_expired_tombstone_stays_while_a_coordinator_is_down)
{
    struct world w = world_with_paused_group(NULL);
    for (int i = 1; i <= BROKERS; i++) {
        flotilla_kill(w.f, BROKER(i), SIM_POWER_LOSS);
        leader(&w);
        pass_days(&w, 1);
        check_unread_tombstone(&w, BROKERS - 1);
        flotilla_start(w.f, BROKER(i));
        flotilla_run(w.f, SOON_MS);
        check_unread_tombstone(&w, BROKERS);
    }
    world_free(&w);
}

TEST(a_dormant_group_keeps_its_tombstones_for_30_more_days)
{
    struct world w = world_with_paused_group(NULL);
    sim_wall_jump(flotilla_sim(w.f), (int64_t)30 * DAY_MS); /* __consumer_offsets is compacted too */
    flotilla_run(w.f, 70000);
    check_unread_tombstone(&w, BROKERS);
    pass_days(&w, 1);
    assert_int_equal(copies_of(&w, UNREAD_KEY), 0);
    world_free(&w);
}

TEST(a_group_that_never_advances_keeps_a_tombstone_for_30_more_days)
{
    struct world w = world_with_paused_group(NULL);
    for (int i = 0; i < 6; i++) {
        pass_days(&w, 5);
        check_unread_tombstone(&w, BROKERS);
        commit(&w, "cache", 1 + i % 2);
    }
    pass_days(&w, 1);
    assert_int_equal(copies_of(&w, UNREAD_KEY), 0);
    world_free(&w);
}

TEST(a_longer_delete_retention_waits_for_groups_too)
{
    struct world w = world_with_paused_group("172800000");
    pass_days(&w, 2);
    check_unread_tombstone(&w, BROKERS);
    world_free(&w);
}

TEST(a_shorter_delete_retention_waits_for_no_group)
{
    struct world w = world_with_new_tombstones("86399999");
    commit(&w, "cache", UNREAD_OFFSET);
    pass_days(&w, 1);
    assert_int_equal(copies_of(&w, UNREAD_KEY), 0);
    world_free(&w);
}
