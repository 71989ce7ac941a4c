/* What the scripted tests of one mirrored consumer group, "g", share. Include it after cmocka.h. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_MIRRORED_GROUP_STORY_H
#define FLOTILLA_TESTS_SIM_CLUSTER_MIRRORED_GROUP_STORY_H

#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/offset_fetch.h"
#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/mirror_story.h"

enum { JOIN = 0, LEAVE = -1, THREE_ROUNDS_MS = 16000 };

static inline int64_t copied(const char *topic)
{
    return mirror_offsets_read(TARGET, "g", topic, 0);
}

/* What a consumer of "t" is told, or a lag monitor that names the partition. */
static inline int64_t position_at(int broker)
{
    struct offset_fetch_topic topic = { .name = slice_of_text("t"),
                                        .partition_indexes = { .at = &(int32_t){ 0 }, .n = 1 } };
    struct offset_fetch_request q = { .group_id = slice_of_text("g"),
                                      .topics = { .at = &topic, .n = 1 } };
    struct offset_fetch_response a;
    CALL(TARGET, broker, API_OFFSET_FETCH, offset_fetch, 7, &q, &a);
    assert_int_equal(a.error_code, 0);
    return a.topics.at->partitions.at->committed_offset;
}

static inline int64_t position(void)
{
    return position_at(1);
}

static inline void commit(struct served_cluster *c, const char *topic, int64_t offset)
{
    mirror_offsets_commit(c, "g", topic, 0, offset);
}

static int32_t consumer_epoch; /* of the last response */

static inline int16_t heartbeat_at(struct served_cluster *c, int broker, int32_t epoch)
{
    struct consumer_group_heartbeat_request q;
    struct consumer_group_heartbeat_response a;
    consumer_group_heartbeat_request_init(&q);
    q.group_id = q.member_id = slice_of_text("g");
    q.member_epoch = epoch;
    q.rebalance_timeout_ms = PATIENCE_MS;
    q.subscribed_topic_names = words_of("t");
    q.topic_partitions.is_null = false;
    CALL(c, broker, API_CONSUMER_GROUP_HEARTBEAT, consumer_group_heartbeat, 1, &q, &a);
    consumer_epoch = a.member_epoch;
    return a.error_code;
}

static inline int16_t heartbeat(struct served_cluster *c, int32_t epoch)
{
    return heartbeat_at(c, 1, epoch);
}

static inline void delete_source_group(void)
{
    struct delete_groups_request q = { .groups_names = words_of("g") };
    struct delete_groups_response a;
    CALL(SOURCE, 1, API_DELETE_GROUPS, delete_groups, 2, &q, &a);
    assert_int_equal(a.results.at->error_code, 0);
}

static inline void act_on_groups(enum alter_mirror_action action, const char *groups)
{
    struct alter_mirror_request q = mirror_admin_request(action);
    q.groups = words_of(groups);
    mirror_admin_require(TARGET, &q);
}

static inline void promote(void)
{
    steer(ALTER_MIRROR_ACTION_PROMOTE, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
}

static inline void promote_one_topic(void)
{
    steer(ALTER_MIRROR_ACTION_PROMOTE, "t");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
}

/* The group "g" is at offset 2 of the topics "t" and "u", in both clusters. */
static inline int set_up(void **state)
{
    struct flotilla_opts opts = { ONE_BROKER,
                                  .broker_sets = { "offsets.topic.num.partitions=1",
                                                   "transaction.state.log.num.partitions=1" } };
    mirror_story_begin(1, &opts, &opts);
    fill(SOURCE, "t", 1);
    fill(SOURCE, "u", 1);
    commit(SOURCE, "t", 2);
    commit(SOURCE, "u", 2);
    start_mirror("", "");
    EVENTUALLY(copied("t") == 2 && copied("u") == 2);
    return 0;
}

static inline void restart_standby(void)
{
    flotilla_kill(t.target.f, BROKER(1), SIM_POWER_LOSS);
    flotilla_start(t.target.f, BROKER(1));
    flotilla_run(t.target.f, TWO_ROUNDS_MS);
}

static inline void write_result_that_is_not_copied(void)
{
    steer(ALTER_MIRROR_ACTION_PAUSE, "u");
    EVENTUALLY(local_topic("u")->mirror->is_paused);
    assert_int_equal(produce_one(SOURCE, "u"), 0);
}

static inline void fail_over(void)
{
    steer(ALTER_MIRROR_ACTION_FAILOVER, "");
    await_state("t", DESCRIBE_MIRRORS_STATE_PROMOTED);
}

static inline void become_standby(void)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_UPDATE);
    q.is_standby = true;
    mirror_admin_require(TARGET, &q);
    flotilla_run(t.target.f, 1000);
}

static inline void delete_mirror_and_keep_topics(void)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_DELETE);
    q.unpromoted_topics = ALTER_MIRROR_UNPROMOTED_TOPICS_KEEP;
    mirror_admin_require(TARGET, &q);
    EVENTUALLY(local_topic("t")->mirror == NULL);
}

static inline void delete_mirror_while_the_coordinator_is_down(void)
{
    struct alter_mirror_request q = mirror_admin_request(ALTER_MIRROR_ACTION_DELETE);
    q.unpromoted_topics = ALTER_MIRROR_UNPROMOTED_TOPICS_KEEP;
    flotilla_kill(t.target.f, BROKER(1), SIM_POWER_LOSS);
    mirror_admin_require(TARGET, &q);
    flotilla_start(t.target.f, BROKER(1));
    flotilla_run(t.target.f, THREE_ROUNDS_MS);
    assert_null(local_topic("t")->mirror);
    assert_int_equal(copied("u"), 2); /* this also reconnects the client */
}

#endif
