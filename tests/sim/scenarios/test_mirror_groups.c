/* Copying and taking over groups, between two simulated clusters. The tests stop the target's
 * controller and put the mirror into its brokers' metadata themselves. The records are written to both
 * clusters beforehand, so each test decides exactly where the local ends are. */
#include "broker/broker.h"
#include "broker/group/share_group.h"
#include "broker/recovery_point/group_mirror.h"
#include "proto/gen/alter_share_group_offsets.h"
#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/describe_share_group_offsets.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/join_group.h"
#include "proto/gen/mirror_tables.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_fetch.h"
#include "proto/gen/share_group_heartbeat.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"
#include "tests/sim/cluster/two_clusters.h"

enum {
    IMAGE_VERSION = 0,
    LOCAL_END = 10,
    TWO_ROUNDS_MS = 12000,
    WAITS = KAFKA_COORDINATOR_LOAD_IN_PROGRESS
};

static struct two_clusters t;
static struct stored_mirror mirror;
static struct stored_mirror_topic mirror_topic;
static struct arena arena;

#define SOURCE (&t.source)
#define TARGET (&t.target)
#define CALL(c, group, api, name, version, q, a)                                                   \
    do {                                                                                           \
        struct blocking_call call;                                                                 \
        name##_request_encode(blocking_call_begin(&call, (c)->client, coordinator_of(c, group),    \
                                                  api, version),                                   \
                              version, q);                                                         \
        assert_true(blocking_call_run(&call, &arena));                                             \
        name##_response_decode(&call.body, version, &arena, a);                                    \
    } while (0)

/* ---- clients ---- */

static int coordinator_of(struct served_cluster *c, const char *group)
{
    for (int attempt = 0; attempt < 200; attempt++) {
        for (int n = 1; n <= flotilla_brokers(c->f); n++) {
            struct broker *b = flotilla_broker(c->f, n);
            struct desk *d;
            if (b != NULL &&
                coordinator_desk(b->coordinator, slice_of_text(group), &d) == KAFKA_NONE)
                return n;
        }
        struct blocking_call call; /* creates __consumer_offsets */
        struct find_coordinator_request q = { .key = slice_of_text(group) };
        find_coordinator_request_encode(blocking_call_begin(&call, c->client, 1,
                                                            API_FIND_COORDINATOR, 3),
                                        3, &q);
        blocking_call_run(&call, &arena);
        flotilla_run(c->f, 100);
    }
    fail_msg("%s has no coordinator", group);
    return 0;
}

static int16_t commit(struct served_cluster *c, const char *group, const char *topic,
                      int64_t offset)
{
    struct offset_commit_partition p = { .committed_offset = offset, .committed_leader_epoch = 50 };
    struct offset_commit_topic row = { .name = slice_of_text(topic),
                                       .partitions = { .at = &p, .n = 1 } };
    struct offset_commit_request q;
    struct offset_commit_response a;
    offset_commit_request_init(&q);
    q.group_id = slice_of_text(group);
    q.topics = (struct offset_commit_topic_array){ .at = &row, .n = 1 };
    CALL(c, group, API_OFFSET_COMMIT, offset_commit, 8, &q, &a);
    return a.topics.at->partitions.at->error_code;
}

/* As a consumer does, which refreshes the group. */
static int64_t fetch_offset(const char *group)
{
    int32_t partition = 0;
    struct offset_fetch_topic row = { .name = slice_of_text("t"),
                                      .partition_indexes = { .at = &partition, .n = 1 } };
    struct offset_fetch_request q = { .group_id = slice_of_text(group),
                                      .topics = { .at = &row, .n = 1 } };
    struct offset_fetch_response a;
    CALL(TARGET, group, API_OFFSET_FETCH, offset_fetch, 7, &q, &a);
    assert_int_equal(a.error_code, 0);
    return a.topics.at->partitions.at->committed_offset;
}

static int16_t consumer_beat(struct served_cluster *c, const char *group, int32_t epoch)
{
    struct slice topic = slice_of_text("t");
    struct consumer_group_heartbeat_request q;
    struct consumer_group_heartbeat_response a;
    consumer_group_heartbeat_request_init(&q);
    q.group_id = slice_of_text(group);
    q.member_id = slice_of_text("m");
    q.member_epoch = epoch;
    q.rebalance_timeout_ms = 10000;
    q.subscribed_topic_names = (struct string_array){ .at = &topic, .n = 1 };
    q.topic_partitions.is_null = false;
    CALL(c, group, API_CONSUMER_GROUP_HEARTBEAT, consumer_group_heartbeat, 1, &q, &a);
    return a.error_code;
}

static int16_t share_beat(struct served_cluster *c, const char *group, int32_t epoch)
{
    struct slice topic = slice_of_text("t");
    struct share_group_heartbeat_request q = { .group_id = slice_of_text(group),
                                               .member_id = slice_of_text("m"),
                                               .member_epoch = epoch,
                                               .rack_id = SLICE_NULL,
                                               .subscribed_topic_names = { .at = &topic, .n = 1 } };
    struct share_group_heartbeat_response a;
    CALL(c, group, API_SHARE_GROUP_HEARTBEAT, share_group_heartbeat, 1, &q, &a);
    return a.error_code;
}

static int16_t share_reset(struct served_cluster *c, const char *group, int64_t offset)
{
    struct alter_share_group_offsets_partition p = { .start_offset = offset };
    struct alter_share_group_offsets_topic row = { .name = slice_of_text("t"),
                                                   .partitions = { .at = &p, .n = 1 } };
    struct alter_share_group_offsets_request q = { .group_id = slice_of_text(group),
                                                   .topics = { .at = &row, .n = 1 } };
    struct alter_share_group_offsets_response a;
    CALL(c, group, API_ALTER_SHARE_GROUP_OFFSETS, alter_share_group_offsets, 0, &q, &a);
    return a.error_code;
}

static int64_t share_start(const char *group)
{
    struct describe_share_group_offsets_group row = { .group_id = slice_of_text(group),
                                                      .topics.is_null = true };
    struct describe_share_group_offsets_request q = { .groups = { .at = &row, .n = 1 } };
    struct describe_share_group_offsets_response a;
    CALL(TARGET, group, API_DESCRIBE_SHARE_GROUP_OFFSETS, describe_share_group_offsets, 1, &q, &a);
    return a.groups.at->topics.n == 1 ? a.groups.at->topics.at->partitions.at->start_offset : -1;
}

static int16_t join_as_consumer(const char *group)
{
    return consumer_beat(TARGET, group, 0);
}

static int16_t join_as_sharer(const char *group)
{
    return share_beat(TARGET, group, 0);
}

static int16_t join_as_classic(const char *group)
{
    struct join_group_protocol protocol = { slice_of_text("range"), slice_of("", 0) };
    struct join_group_request q = { .group_id = slice_of_text(group),
                                    .session_timeout_ms = 10000,
                                    .rebalance_timeout_ms = 10000,
                                    .protocol_type = slice_of_text("consumer"),
                                    .protocols = { .at = &protocol, .n = 1 } };
    struct join_group_response a;
    CALL(TARGET, group, API_JOIN_GROUP, join_group, 3, &q, &a);
    return a.error_code;
}

static int16_t commit_one(const char *group)
{
    return commit(TARGET, group, "t", 1);
}

/* Retries for `ms`, as a client does, and returns the last error. */
static int16_t retry(int16_t (*request)(const char *group), const char *group, int ms)
{
    int16_t error;
    for (; (error = request(group)) == WAITS && ms > 0; ms -= 100) flotilla_run(t.target.f, 100);
    return error;
}

/* ---- the target ---- */

static struct desk *desk_of(const char *group)
{
    struct desk *d = NULL;
    coordinator_desk(flotilla_broker(t.target.f, coordinator_of(TARGET, group))->coordinator,
                     slice_of_text(group), &d);
    return d;
}

static const struct ledger_offset *stored(const char *group, const char *topic)
{
    return ledger_offset(ledger_group(desk_of(group)->ledger, slice_of_text(group)),
                         slice_of_text(topic), 0);
}

static int state_of(const char *group)
{
    struct mirror_report_coordinator_array rows;
    assert_true(group_mirrors_report(
        flotilla_broker(t.target.f, coordinator_of(TARGET, group))->group_mirrors,
        &(struct mirror_report_request){ .wants_groups = true }, &arena, &rows));
    for (uint32_t i = 0; i < rows.at->groups.n; i++)
        if (slice_equal_text(rows.at->groups.at[i].group_id, group))
            return (int)rows.at->groups.at[i].state;
    return -1;
}

static void apply_mirror(void *arg)
{
    struct cluster *c = ((struct broker *)arg)->cluster;
    struct cluster_image now, image;
    struct writer w;
    struct err err;
    assert_int_equal(cluster_image(c, &arena, &now), STATUS_OK);
    now.version++;
    now.mirrors = (struct stored_mirror_array){ .at = &mirror, .n = mirror.name.n > 0 };
    for (uint32_t i = 0; i < now.topics.n; i++)
        if (slice_equal_text(now.topics.at[i].name, "t"))
            now.topics.at[i].mirror = mirror.name.n > 0 ? &mirror_topic : NULL;
    /* The image must not point into the metadata that it replaces. */
    writer_init(&w, NULL);
    cluster_image_encode(&w, IMAGE_VERSION, &now);
    struct buf *bytes = writer_finish_buf(&w);
    struct reader r = reader_of(buf_slice(bytes));
    cluster_image_decode(&r, IMAGE_VERSION, &arena, &image);
    if (cluster_apply(c, &image, &err) != STATUS_OK) fail_msg("%s", err.text);
    buf_unref(bytes);
}

/* Gives `mirror` to all living brokers. Without a name it is deleted. */
static void publish(void)
{
    if (flotilla_is_alive(t.target.f, CONTROLLER(1)))
        flotilla_kill(t.target.f, CONTROLLER(1), SIM_KILL);
    flotilla_run(t.target.f, 10);
    for (int n = 1; n <= flotilla_brokers(t.target.f); n++)
        if (flotilla_is_alive(t.target.f, BROKER(n)))
            sim_process_call(flotilla_process(t.target.f, BROKER(n)), apply_mirror,
                             flotilla_broker(t.target.f, n));
}

static int set_up(void **state)
{
    struct flotilla_opts o = { .controllers = 1,
                               .brokers = 3,
                               .broker_sets = { "offsets.topic.num.partitions=3",
                                                "offsets.retention.minutes=1" } };
    struct flotilla_opts source = o;
    source.broker_sets[1] = NULL;
    arena_init(&arena, SIZE_MAX);
    t = two_clusters_start(1, &source, &o);
    for (int i = 0; i < 2; i++) {
        struct served_cluster *c = i == 0 ? SOURCE : TARGET;
        create(c->client, "t", 1, 3);
        create(c->client, "other", 1, 3);
        assert_int_equal(blocking_produce_values(c->client, "t", 0, 0, LOCAL_END), 0);
        coordinator_of(c, "g");
    }
    flotilla_run(t.target.f, 2000);
    stored_mirror_init(&mirror);
    stored_mirror_topic_init(&mirror_topic);
    mirror.name = mirror_topic.mirror = slice_of_text("m");
    mirror.since_version = mirror_topic.since_version = 1;
    mirror.source.bootstrap = slice_of_text(SOURCE_PREFIX "broker1:9092");
    return 0;
}

static int tear_down(void **state)
{
    two_clusters_free(&t);
    arena_close(&arena);
    return 0;
}

static void announce_copied_records(void *arg)
{
    struct broker *b = arg;
    group_mirrors_note_copied(b->group_mirrors,
                              &(struct mirror_report_copied){ mirror.since_version,
                                                              (int64_t)env_now_ms(b->env) });
}

static void publish_and_copy(void)
{
    publish();
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    for (int n = 1; n <= flotilla_brokers(t.target.f); n++)
        sim_process_call(flotilla_process(t.target.f, BROKER(n)), announce_copied_records,
                         flotilla_broker(t.target.f, n));
    flotilla_run(t.target.f, 1000);
}

/* ---- tests ---- */

TEST(selected_offsets_are_copied_clamped_and_without_epoch)
{
    struct slice excluded = slice_of_text("skip*");
    mirror.selection.excludes = (struct string_array){ .at = &excluded, .n = 1 };
    assert_int_equal(commit(SOURCE, "g", "t", 4), 0);
    assert_int_equal(commit(SOURCE, "g", "other", 4), 0);
    assert_int_equal(commit(SOURCE, "ahead", "t", 99), 0);
    assert_int_equal(commit(SOURCE, "skipped", "t", 4), 0);
    publish_and_copy();
    WANT(t.target.f, stored("g", "t") != NULL);
    assert_int_equal(stored("g", "t")->offset, 4);
    assert_int_equal(stored("g", "t")->leader_epoch, -1);
    assert_int_equal(stored("ahead", "t")->offset, LOCAL_END);
    assert_null(stored("g", "other"));
    assert_null(stored("skipped", "t"));
    assert_int_equal(state_of("g"), MIRROR_GROUP_STATE_COPYING);
    assert_int_equal(commit_one("skipped"), 0);

    struct coordinator_facts before, after;
    coordinator_facts(desk_of("g")->coordinator, &before);
    flotilla_run(t.target.f, 6000);
    coordinator_facts(desk_of("g")->coordinator, &after);
    assert_int_equal(after.records, before.records);

    assert_int_equal(commit(SOURCE, "g", "t", 6), 0);
    assert_int_equal(fetch_offset("g"), 6);
    flotilla_stop(t.target.f, BROKER(coordinator_of(TARGET, "g")));
}

TEST(every_entrance_waits_for_the_source_members_and_gets_their_last_offset)
{
    int16_t (*const entrances[])(const char *) = { join_as_classic, join_as_consumer, commit_one };
    const char *const groups[] = { "classic", "consumer", "committer" };
    publish();
    for (size_t i = 0; i < 3; i++) {
        const char *g = groups[i];
        assert_int_equal(consumer_beat(SOURCE, g, 0), 0);
        assert_int_equal(retry(entrances[i], g, 2000), WAITS);
        assert_int_equal(state_of(g), MIRROR_GROUP_STATE_WAITING_FOR_MEMBERS);
        assert_int_equal(consumer_beat(SOURCE, g, -1), 0);
        assert_int_equal(commit(SOURCE, g, "t", 7), 0);
        assert_int_equal(retry(entrances[i], g, 2000), 0);
        assert_int_equal(state_of(g), MIRROR_GROUP_STATE_TAKEN_OVER);
        assert_int_equal(commit(SOURCE, g, "t", 9), 0);
        flotilla_run(t.target.f, 6000);
        assert_int_equal(fetch_offset(g), entrances[i] == commit_one ? 1 : 7);
    }
}

TEST(takeover_outlives_the_coordinator_and_the_deletion_of_the_group)
{
    struct slice id = slice_of_text("g");
    struct delete_groups_request q = { .groups_names = { .at = &id, .n = 1 } };
    struct delete_groups_response a;
    assert_int_equal(commit(SOURCE, "g", "t", 4), 0);
    publish_and_copy();
    assert_int_equal(retry(commit_one, "g", 2000), 0);
    CALL(TARGET, "g", API_DELETE_GROUPS, delete_groups, 2, &q, &a);
    assert_int_equal(a.results.at->error_code, 0);

    struct ledger *loaded = ledger_new();
    struct buf *saved = ledger_content.save_frozen(ledger_content.freeze(desk_of("g")->ledger));
    assert_int_equal(ledger_content.load(loaded, buf_slice(saved)), STATUS_OK);
    assert_int_equal(mirror_marks_get(ledger_marks(loaded), 1, id), MIRROR_MARK_BY_PARTITION);
    buf_unref(saved);
    ledger_free(loaded);

    flotilla_kill(t.target.f, BROKER(coordinator_of(TARGET, "g")), SIM_KILL);
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
    assert_int_equal(fetch_offset("g"), -1);
}

/* KAFKA-12468. After the promotion, records beyond the end entry are not the source's. */
TEST(group_ahead_of_the_copy_waits_and_stops_at_the_end_entry)
{
    struct stored_mirror_partition p;
    assert_int_equal(commit(SOURCE, "g", "t", LOCAL_END + 5), 0);
    publish();
    assert_int_equal(retry(join_as_consumer, "g", 3000), WAITS);
    assert_int_equal(state_of("g"), MIRROR_GROUP_STATE_WAITING_FOR_RECORDS);
    stored_mirror_partition_init(&p);
    p.end_offset = LOCAL_END - 2;
    mirror_topic.phase = MIRROR_PHASE_ENDED;
    mirror_topic.partitions = (struct stored_mirror_partition_array){ .at = &p, .n = 1 };
    publish();
    assert_int_equal(retry(join_as_consumer, "g", 2000), 0);
    assert_int_equal(fetch_offset("g"), LOCAL_END - 2);
}

TEST(lost_source_holds_groups_until_they_are_forced_or_released)
{
    struct slice forced = slice_of_text("forced");
    assert_int_equal(commit(SOURCE, "forced", "t", 3), 0);
    assert_int_equal(commit(SOURCE, "released", "t", 4), 0);
    publish_and_copy();
    clusters_cut(t.source.f, t.target.f);
    assert_int_equal(retry(join_as_consumer, "unknown", 8000), WAITS);
    assert_int_equal(state_of("unknown"), MIRROR_GROUP_STATE_FAILED);
    flotilla_run(t.target.f, 100000); /* longer than the retention of offsets */
    assert_int_equal(fetch_offset("released"), 4);

    mirror.forced_groups = (struct string_array){ .at = &forced, .n = 1 };
    publish();
    assert_int_equal(join_as_consumer("forced"), 0);
    assert_int_equal(fetch_offset("forced"), 3);
    assert_int_equal(join_as_consumer("released"), WAITS);
    mirror.are_groups_released = true;
    publish();
    assert_int_equal(join_as_consumer("released"), 0);
    assert_int_equal(state_of("released"), MIRROR_GROUP_STATE_TAKEN_OVER);
}

/* Redpanda 28825 */
TEST(deleting_the_mirror_during_a_takeover_releases_the_group)
{
    assert_int_equal(commit(SOURCE, "g", "t", 3), 0);
    publish_and_copy();
    clusters_cut(t.source.f, t.target.f);
    assert_int_equal(join_as_consumer("g"), WAITS);
    mirror.name.n = 0;
    publish();
    assert_int_equal(join_as_consumer("g"), 0);
    flotilla_run(t.target.f, 2000);
    assert_int_equal(fetch_offset("g"), 3);
    assert_int_equal(ledger_marks(desk_of("g")->ledger)->bytes, 0);
}

TEST(local_and_new_groups_get_no_copies)
{
    assert_int_equal(commit(TARGET, "g", "other", 2), 0);
    assert_int_equal(commit(SOURCE, "g", "t", 3), 0);
    assert_int_equal(consumer_beat(SOURCE, "g", 0), 0);
    publish_and_copy();
    assert_null(stored("g", "t"));
    assert_int_equal(state_of("g"), MIRROR_GROUP_STATE_LOCAL);
    assert_int_equal(join_as_consumer("g"), 0);
    assert_int_equal(retry(join_as_consumer, "new", 1000), 0);
    assert_int_equal(state_of("new"), -1);
}

TEST(reverse_mirror_replaces_the_offsets_at_which_a_group_left)
{
    assert_int_equal(commit(TARGET, "g", "t", 2), 0);
    assert_int_equal(commit(SOURCE, "g", "t", 8), 0);
    mirror.is_reverse = true;
    publish_and_copy();
    assert_int_equal(stored("g", "t")->offset, 8);
}

TEST(share_group_gets_its_start_offset_and_waits_for_the_source_members)
{
    assert_int_equal(share_reset(SOURCE, "s", 3), 0);
    assert_int_equal(share_beat(SOURCE, "s", 0), 0);
    publish_and_copy();
    assert_int_equal(share_start("s"), 3);
    assert_int_equal(share_reset(TARGET, "s", 1), WAITS);
    assert_int_equal(retry(join_as_sharer, "s", 2000), WAITS);
    assert_int_equal(share_beat(SOURCE, "s", -1), 0);
    assert_int_equal(share_reset(SOURCE, "s", 6), 0);
    assert_int_equal(retry(join_as_sharer, "s", 2000), 0);
    assert_int_equal(share_start("s"), 6);
}

TEST(many_groups_are_copied_in_few_batches)
{
    enum { GROUPS = 1500 };
    char id[16];
    uint64_t offsets = 0, batches = 0;
    for (int i = 0; i < GROUPS; i++) {
        snprintf(id, sizeof id, "g%d", i);
        assert_int_equal(commit(SOURCE, id, "t", 5), 0);
    }
    publish_and_copy();
    for (int n = 1; n <= 3; n++) {
        struct coordinator_facts facts;
        coordinator_facts(flotilla_broker(t.target.f, n)->coordinator, &facts);
        offsets += facts.offsets;
        batches += facts.batches;
    }
    assert_int_equal(offsets, GROUPS);
    assert_in_range(batches, 1, GROUPS / 20);
}

TEST_FIXTURE(set_up, tear_down)
