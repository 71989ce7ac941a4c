/* Committed offsets, as clients ask for them: three brokers with their controller on virtual time. */
#include <stdio.h>
#include <stdlib.h>

#include "broker/broker.h"
#include "broker/group/consumer_group.h"
#include "broker/group/coordinator.h"
#include "broker/lag/lag_metrics.h"
#include "common/config/internal_topic.h"
#include "proto/gen/api.h"
#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/consumer_value.h"
#include "proto/gen/coordinator_value.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/find_coordinator.h"
#include "proto/gen/list_groups.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_delete.h"
#include "proto/gen/offset_fetch.h"
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/blocking_client.h"
#include "tests/unit/broker/group/core/records.h"
#include "tests/unit/broker/handlers/question.h"

enum { BROKERS = 3, NEWEST = 10, DAY_MS = 86400000, SWEEPS_MS = 45000 };

struct scene {
    struct flotilla *f;
    struct kafka *k;
    struct uuid topic_id; /* of "t", three partitions */
    int asked;            /* the broker that is asked for coordinators */
};

static struct uuid id_of(struct scene *s, const char *topic)
{
    const struct cluster_topic *t =
        cluster_topic_by_name(flotilla_broker(s->f, 1)->cluster, slice_of_text(topic));
    return t != NULL ? t->topic_id : (struct uuid){ { 0 } };
}

static int setup_with(void **state, const char *option)
{
    struct scene *s = *state = calloc(1, sizeof *s);
    s->f = flotilla_new(1, &(struct flotilla_opts){
                               .controllers = 1,
                               .brokers = BROKERS,
                               .broker_sets = { "offsets.topic.num.partitions=4", option } });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, 20000);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 2, 3, 0 });
    assert_int_equal(kafka_create_topic(s->k, "t", 3, 3, 20000, NULL), 0);
    flotilla_run(s->f, 500);
    s->topic_id = id_of(s, "t");
    s->asked = 1;
    return 0;
}

static int setup(void **state)
{
    return setup_with(state, NULL);
}

static int setup_small(void **state)
{
    return setup_with(state, "memory=16MiB");
}

static int setup_expiring(void **state)
{
    return setup_with(state, "offsets.retention.minutes=10080");
}

static int teardown(void **state)
{
    struct scene *s = *state;
    kafka_free(s->k);
    flotilla_free(s->f);
    free(s);
    return 0;
}

/* ---- FindCoordinator ---- */

/* n of the broker, or minus the error. */
static int find(struct scene *s, const char *group, int16_t version, int8_t key_type)
{
    struct question x;
    struct find_coordinator_request q;
    struct find_coordinator_response a;
    struct slice key = slice_of_text(group);
    question_begin(&x, s->k, (size_t)s->asked - 1, API_FIND_COORDINATOR, version);
    find_coordinator_request_init(&q);
    q.key_type = key_type;
    if (version < 4)
        q.key = key;
    else
        q.coordinator_keys = (struct string_array){ .at = &key, .n = 1 };
    find_coordinator_request_encode(&x.w, version, &q);
    question_ask(&x);
    find_coordinator_response_decode(&x.body, version, &x.arena, &a);
    int error = version < 4 ? a.error_code : a.coordinators.at[0].error_code;
    int node = version < 4 ? a.node_id : a.coordinators.at[0].node_id;
    struct slice host = version < 4 ? a.host : a.coordinators.at[0].host;
    char name[32];
    if (error == 0) assert_true(slice_equal_text(host, flotilla_name(BROKER(node), name)));
    question_end(&x);
    return error != 0 ? -error : node;
}

TEST(the_first_consumer_group_makes_the_topic_and_waits_for_its_coordinator)
{
    struct scene *s = *state;
    assert_true(uuid_is_zero(id_of(s, CONSUMER_OFFSETS_TOPIC)));
    uint64_t begun_ms = sim_now_ms(flotilla_sim(s->f));
    int node = find(s, "g", 4, 0);
    assert_in_range(node, 1, BROKERS);
    assert_in_range(sim_now_ms(flotilla_sim(s->f)) - begun_ms, 1, 1500);
    for (int16_t version = 0; version <= 6; version++)
        assert_int_equal(find(s, "g", version, 0), node);
    const struct cluster_topic *t = cluster_topic_by_name(flotilla_broker(s->f, 1)->cluster,
                                                          slice_of_text(CONSUMER_OFFSETS_TOPIC));
    assert_true(t->is_internal);
    assert_int_equal(t->partitions_n, 4);
    assert_int_equal(internal_topic_of(t->topic_id), INTERNAL_TOPIC_CONSUMER_OFFSETS);
}

/* So many keys, and nobody waits for the answer yet. */
static void find_many_send(struct question *x, struct kafka *k, size_t at, uint32_t keys)
{
    struct find_coordinator_request q;
    question_begin(x, k, at, API_FIND_COORDINATOR, 4);
    find_coordinator_request_init(&q);
    q.coordinator_keys.n = keys;
    q.coordinator_keys.at = arena_array(&x->arena, keys, sizeof(struct slice));
    for (uint32_t i = 0; i < keys; i++)
        q.coordinator_keys.at[i] = slice_of_text(arena_printf(&x->arena, "g%u", i));
    find_coordinator_request_encode(&x->w, 4, &q);
    question_send(x, 20000);
}

/* Each look took some of the memory that all requests share: of 64 consumer groups half a MiB until it was told,
 * and then whoever else asked for much was hung up on. */
TEST_WITH(who_waits_for_a_coordinator_takes_no_more_memory_the_longer_it_waits, setup_small,
          teardown)
{
    enum { WAITING = 75, KEYS = 64 };
    struct scene *s = *state;
    struct question *x = calloc(WAITING, sizeof *x), other;
    struct kafka *k[2] = { kafka_new(s->f, "one", (int[]){ 1, 2, 3, 0 }),
                           kafka_new(s->f, "two", (int[]){ 1, 2, 3, 0 }) };
    assert_in_range(find(s, "g", 4, 0), 1, BROKERS);
    flotilla_kill(s->f, BROKER(2), SIM_KILL);
    flotilla_kill(s->f, BROKER(3), SIM_KILL);
    flotilla_run(s->f, 3000);
    for (int i = 0; i < WAITING; i++) find_many_send(&x[i], k[i % 2], 0, KEYS);
    flotilla_run(s->f, 1800);
    assert_false(x[0].is_done);
    find_many_send(&other, s->k, 0, 4000);
    question_wait(&other);
    assert_int_equal(other.result, STATUS_OK);
    for (int i = 0; i < WAITING; i++) {
        question_wait(&x[i]);
        buf_unref(x[i].bytes);
        arena_close(&x[i].arena);
    }
    buf_unref(other.bytes);
    arena_close(&other.arena);
    kafka_free(k[0]);
    kafka_free(k[1]);
    free(x);
}

struct waiting {
    struct coordinator_wait wait;
    size_t *called;
};

static void on_called(struct coordinator_wait *w)
{
    ++*CONTAINER_OF(w, struct waiting, wait)->called;
}

TEST(very_many_who_wait_look_again_in_turns)
{
    enum { MANY = 10000 };
    struct scene *s = *state;
    struct waiting *x = calloc(MANY, sizeof *x);
    size_t called = 0;
    for (int i = 0; i < MANY; i++) {
        x[i] = (struct waiting){ .wait.cb = on_called, .called = &called };
        assert_true(coordinator_wait(flotilla_broker(s->f, 1)->coordinator, &x[i].wait));
    }
    while (called == 0) flotilla_run(s->f, 1);
    assert_in_range(called, 1, MANY / 10);
    flotilla_run(s->f, 500);
    assert_int_equal(called, MANY);
    free(x);
}

TEST(other_kinds_of_coordinators_are_refused)
{
    struct scene *s = *state;
    assert_int_equal(find(s, "a share group", 6, 2), -KAFKA_INVALID_REQUEST);
}

/* Numbers from Java: "...".hashCode(). */
TEST_WITH(consumer_groups_fall_where_kafka_puts_them, NULL, NULL)
{
    assert_int_equal(coordinator_partition(slice_of_text(""), 50), 0);
    assert_int_equal(coordinator_partition(slice_of_text("my-group"), 50), 12);
    assert_int_equal(coordinator_partition(slice_of_text("Gr\xc3\xbc\xc3\x9f"
                                                         "e"),
                                           50),
                     1);
    assert_int_equal(coordinator_partition(slice_of_text("\xf0\x9f\x9a\xa2-fleet"), 50), 42);
    /* Its hash is -2^31, which has no positive twin. */
    assert_int_equal(coordinator_partition(slice_of_text("polygenelubricants"), 50), 0);
    /* Bytes that are no UTF-8 fall somewhere, too. */
    assert_in_range(coordinator_partition(slice_of_text("\xff\xc0\xaf\xed\xa0\x80\xf0"), 50), 0,
                    49);
}

/* ---- OffsetCommit, OffsetFetch ---- */

struct commit {
    const char *group, *topic;
    struct uuid topic_id;
    int32_t partition, generation;
    int64_t offset, retention_ms; /* 0: not said */
    struct slice metadata;
};

static struct commit a_commit(struct scene *s, const char *group, int32_t partition, int64_t offset)
{
    return (struct commit){ .group = group,
                            .topic = "t",
                            .topic_id = s->topic_id,
                            .partition = partition,
                            .generation = -1,
                            .offset = offset,
                            .metadata = slice_of_text("note") };
}

static void commit_begin(struct scene *s, struct question *x, int broker, int16_t version,
                         const struct commit *c)
{
    struct offset_commit_request q;
    struct offset_commit_topic topic;
    struct offset_commit_partition part;
    question_begin(x, s->k, (size_t)broker - 1, API_OFFSET_COMMIT, version);
    offset_commit_request_init(&q);
    offset_commit_topic_init(&topic);
    offset_commit_partition_init(&part);
    q.group_id = slice_of_text(c->group);
    q.generation_id_or_member_epoch = c->generation;
    q.topics = (struct offset_commit_topic_array){ .at = &topic, .n = 1 };
    topic.name = slice_of_text(c->topic);
    topic.topic_id = c->topic_id;
    topic.partitions = (struct offset_commit_partition_array){ .at = &part, .n = 1 };
    part.partition_index = c->partition;
    part.committed_offset = c->offset;
    part.committed_leader_epoch = 1;
    part.committed_metadata = c->metadata;
    if (c->retention_ms != 0) q.retention_time_ms = c->retention_ms;
    offset_commit_request_encode(&x->w, version, &q);
}

static int commit_end(struct question *x)
{
    struct offset_commit_response a;
    offset_commit_response_decode(&x->body, x->version, &x->arena, &a);
    int error = a.topics.at[0].partitions.at[0].error_code;
    question_end(x);
    return error;
}

static int commit(struct scene *s, int broker, int16_t version, struct commit c)
{
    struct question x;
    commit_begin(s, &x, broker, version, &c);
    question_ask(&x);
    return commit_end(&x);
}

struct found {
    int error; /* of the partition, or of the whole */
    int64_t offset;
    int32_t epoch;
    char metadata[64];
    uint32_t topics, partitions;
};

/* topic NULL: all that are known; the first one counts. */
static struct found fetch(struct scene *s, int broker, int16_t version, const char *group,
                          const char *topic, struct uuid topic_id, int32_t partition)
{
    struct question x;
    struct offset_fetch_request q;
    struct offset_fetch_response a;
    struct offset_fetch_topic t;
    struct offset_fetch_group g;
    struct found out = { .offset = -2 };
    question_begin(&x, s->k, (size_t)broker - 1, API_OFFSET_FETCH, version);
    offset_fetch_request_init(&q);
    offset_fetch_topic_init(&t);
    offset_fetch_group_init(&g);
    t.name = slice_of_text(topic);
    t.topic_id = topic_id;
    t.partition_indexes = (struct int32_array){ .at = &partition, .n = 1 };
    struct offset_fetch_topic_array topics = { .at = &t,
                                               .n = topic != NULL,
                                               .is_null = topic == NULL };
    if (version < 8) {
        q.group_id = slice_of_text(group);
        q.topics = topics;
    } else {
        g.group_id = slice_of_text(group);
        g.topics = topics;
        q.groups = (struct offset_fetch_group_array){ .at = &g, .n = 1 };
    }
    offset_fetch_request_encode(&x.w, version, &q);
    question_ask(&x);
    offset_fetch_response_decode(&x.body, version, &x.arena, &a);
    const struct offset_fetch_topic_result_array *found =
        version < 8 ? &a.topics : &a.groups.at[0].topics;
    out.error = version < 8 ? a.error_code : a.groups.at[0].error_code;
    out.topics = found->n;
    if (found->n > 0 && found->at[0].partitions.n > 0) {
        const struct offset_fetch_partition_result *p = &found->at[0].partitions.at[0];
        if (out.error == 0) out.error = p->error_code;
        out.partitions = found->at[0].partitions.n;
        out.offset = p->committed_offset;
        out.epoch = p->committed_leader_epoch;
        slice_to_text(p->metadata, out.metadata, sizeof out.metadata);
    }
    question_end(&x);
    return out;
}

static struct found fetch_t(struct scene *s, int broker, const char *group, int32_t partition)
{
    return fetch(s, broker, NEWEST, group, "t", s->topic_id, partition);
}

TEST(a_committed_offset_is_found_in_every_version)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    for (int16_t version = 2; version <= NEWEST; version++)
        assert_int_equal(commit(s, at, version, a_commit(s, "g", version % 3, version)), 0);
    assert_int_equal(commit(s, at, NEWEST, a_commit(s, "g", 0, 77)), 0);
    for (int16_t version = 1; version <= NEWEST; version++) {
        struct found one = fetch(s, at, version, "g", "t", s->topic_id, 0);
        assert_int_equal(one.error, 0);
        assert_int_equal(one.offset, 77);
        assert_int_equal(one.epoch, version >= 5 ? 1 : -1);
        assert_string_equal(one.metadata, "note");
        struct found none = fetch(s, at, version, "h", "t", s->topic_id, 0);
        assert_int_equal(none.error, 0);
        assert_int_equal(none.offset, -1);
        assert_string_equal(none.metadata, "");
        if (version < 2) continue;
        struct found all = fetch(s, at, version, "g", NULL, s->topic_id, 0);
        assert_int_equal(all.topics, 1);
        assert_int_equal(all.partitions, 3);
        assert_int_equal(all.offset, 77);
        assert_int_equal(fetch(s, at, version, "h", NULL, s->topic_id, 0).topics, 0);
    }
}

TEST(what_cannot_be_committed_is_said_for_each_partition)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    static char long_text[5000];
    memset(long_text, 'x', sizeof long_text);
    struct commit c = a_commit(s, "g", 3, 1);
    assert_int_equal(commit(s, at, 9, c), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    c.partition = 0;
    c.topic = "nothing";
    assert_int_equal(commit(s, at, 9, c), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    c.topic_id = (struct uuid){ { 5 } };
    assert_int_equal(commit(s, at, 10, c), KAFKA_UNKNOWN_TOPIC_ID);
    c = a_commit(s, "g", 0, 1);
    c.metadata = slice_of(long_text, 4097);
    assert_int_equal(commit(s, at, 9, c), KAFKA_OFFSET_METADATA_TOO_LARGE);
    c.metadata = slice_of(long_text, 4096);
    assert_int_equal(commit(s, at, 9, c), 0);
    c.generation = 3; /* of a consumer group that nobody has joined */
    assert_int_equal(commit(s, at, 9, c), KAFKA_UNKNOWN_MEMBER_ID);
    c.metadata = slice_of(long_text, 4097); /* who it is comes first */
    assert_int_equal(commit(s, at, 9, c), KAFKA_UNKNOWN_MEMBER_ID);
    c.metadata = slice_of(long_text, 4096);
    c.group = "nobody";
    at = find(s, "nobody", 4, 0);
    assert_int_equal(commit(s, at, 8, c), KAFKA_ILLEGAL_GENERATION);
    assert_int_equal(commit(s, at, 9, c), KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(fetch(s, at, 10, "nobody", "t", (struct uuid){ { 5 } }, 0).error,
                     KAFKA_UNKNOWN_TOPIC_ID);
}

TEST(who_does_not_coordinate_says_so)
{
    struct scene *s = *state;
    assert_int_equal(commit(s, 1, 8, a_commit(s, "g", 0, 1)), KAFKA_COORDINATOR_NOT_AVAILABLE);
    int at = find(s, "g", 4, 0), other = at % BROKERS + 1;
    assert_int_equal(commit(s, other, 8, a_commit(s, "g", 0, 1)), KAFKA_NOT_COORDINATOR);
    struct commit unheard_of = a_commit(s, "g", 0, 1);
    unheard_of.topic = "made a moment ago";
    assert_int_equal(commit(s, other, 8, unheard_of), KAFKA_NOT_COORDINATOR);
    for (int16_t version = 1; version <= NEWEST; version++)
        assert_int_equal(fetch(s, other, version, "g", "t", s->topic_id, 0).error,
                         KAFKA_NOT_COORDINATOR);
}

/* Clients wait 100 ms and more when whom they were sent to refuses them. */
TEST(who_is_named_as_coordinator_serves_already)
{
    struct scene *s = *state;
    int at = find(s, "g0", 4, 0);
    flotilla_kill(s->f, BROKER(at), SIM_KILL);
    s->asked = at % BROKERS + 1;
    for (int i = 0; i < 12; i++) {
        char group[16];
        int next;
        snprintf(group, sizeof group, "g%d", i);
        while ((next = find(s, group, 4, 0)) < 0 || next == at) flotilla_run(s->f, 5);
        assert_int_equal(commit(s, next, 8, a_commit(s, group, 0, 1)), 0);
    }
}

TEST(a_new_coordinator_has_what_was_committed)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, 12)), 0);
    flotilla_kill(s->f, BROKER(at), SIM_POWER_LOSS);
    flotilla_run(s->f, 3000);
    s->asked = at % BROKERS + 1;
    int next = find(s, "g", 4, 0);
    assert_int_not_equal(next, at);
    struct found f = fetch_t(s, next, "g", 0);
    assert_int_equal(f.error, 0);
    assert_int_equal(f.offset, 12);
}

/* ---- consumer groups as a whole ---- */

/* How many ListGroups names, of all brokers. */
static uint32_t count_groups(struct scene *s)
{
    uint32_t n = 0;
    for (int i = 1; i <= BROKERS; i++) {
        struct question x;
        struct list_groups_request q;
        struct list_groups_response a;
        question_begin(&x, s->k, (size_t)i - 1, API_LIST_GROUPS, 5);
        list_groups_request_init(&q);
        list_groups_request_encode(&x.w, 5, &q);
        question_ask(&x);
        list_groups_response_decode(&x.body, 5, &x.arena, &a);
        assert_int_equal(a.error_code, 0);
        n += a.groups.n;
        question_end(&x);
    }
    return n;
}

static int delete_group(struct scene *s, int broker, const char *group)
{
    struct question x;
    struct delete_groups_request q;
    struct delete_groups_response a;
    struct slice name = slice_of_text(group);
    question_begin(&x, s->k, (size_t)broker - 1, API_DELETE_GROUPS, 3);
    delete_groups_request_init(&q);
    q.groups_names = (struct string_array){ .at = &name, .n = 1 };
    delete_groups_request_encode(&x.w, 3, &q);
    question_ask(&x);
    delete_groups_response_decode(&x.body, 3, &x.arena, &a);
    int error = a.results.at[0].error_code;
    question_end(&x);
    return error;
}

TEST(a_deleted_consumer_group_is_gone_for_all)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0), other = at % BROKERS + 1;
    for (int i = 0; i < 3; i++) assert_int_equal(commit(s, at, 8, a_commit(s, "g", i, 5)), 0);
    assert_int_equal(commit(s, find(s, "h", 4, 0), 8, a_commit(s, "h", 0, 5)), 0);
    assert_int_equal(count_groups(s), 2);
    assert_int_equal(delete_group(s, other, "g"), KAFKA_NOT_COORDINATOR);
    assert_int_equal(delete_group(s, at, "g"), 0);
    assert_int_equal(delete_group(s, at, "g"), KAFKA_GROUP_ID_NOT_FOUND);
    assert_int_equal(fetch_t(s, at, "g", 0).offset, -1);
    assert_int_equal(count_groups(s), 1);
}

/* Written past the handler, which knows no topic with so many partitions. */
struct many {
    struct coordinator_write write;
    struct scene *scene;
    int at;
    const struct stored *records;
    uint32_t n;
    enum kafka_error result;
    int fill_mib;
};

enum { MANY = 2500 };

static void on_many_written(struct coordinator_write *w, enum kafka_error result)
{
    CONTAINER_OF(w, struct many, write)->result = result;
}

static void write_them(void *arg)
{
    struct many *m = arg;
    struct desk *desk = NULL;
    struct coordinator *c = flotilla_broker(m->scene->f, m->at)->coordinator;
    assert_int_equal(coordinator_desk(c, m->records->key.offset_commit.group_id, &desk),
                     KAFKA_NONE);
    coordinator_write_start(desk, &m->write, m->records, m->n);
}

TEST(a_consumer_group_with_many_offsets_is_deleted_whole)
{
    static struct stored records[MANY];
    static const struct offset_commit_value value = { .expire_timestamp_ms = -1 };
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    struct many m = { .write.cb = on_many_written,
                      .scene = s,
                      .at = at,
                      .records = records,
                      .n = MANY,
                      .result = KAFKA_UNKNOWN_SERVER_ERROR };
    for (int i = 0; i < MANY; i++)
        records[i] = (struct stored){
            .key = { .kind = COORDINATOR_KEY_OFFSET_COMMIT,
                     .offset_commit = { slice_of_text("g"), slice_of_text("t"), i } },
            .value = &value,
        };
    assert_true(sim_process_call(flotilla_process(s->f, BROKER(at)), write_them, &m));
    flotilla_run(s->f, 500);
    assert_int_equal(m.result, KAFKA_NONE);
    assert_int_equal(fetch(s, at, 9, "g", NULL, s->topic_id, 0).partitions, MANY);
    assert_int_equal(delete_group(s, at, "g"), 0);
    assert_int_equal(fetch(s, at, 9, "g", NULL, s->topic_id, 0).topics, 0);
}

enum { NOTE_BYTES = 4096 };

/* As long as a client likes: its name stands in each record. */
TEST(a_consumer_group_with_a_long_name_is_deleted_too)
{
    enum { NAME = 30000, EACH = 300, ALL = 1200 };
    static struct stored records[EACH];
    static char name[NAME + 1];
    static const struct offset_commit_value value = { .expire_timestamp_ms = -1 };
    struct scene *s = *state;
    memset(name, 'g', NAME);
    int at = find(s, name, 4, 0);
    struct many m = {
        .write.cb = on_many_written, .scene = s, .at = at, .records = records, .n = EACH
    };
    for (int32_t first = 0; first < ALL; first += EACH) {
        for (int i = 0; i < EACH; i++)
            records[i] = (struct stored){ key_of_offset(name, "t", first + i), &value };
        m.result = KAFKA_UNKNOWN_SERVER_ERROR;
        assert_true(sim_process_call(flotilla_process(s->f, BROKER(at)), write_them, &m));
        flotilla_run(s->f, 500);
        assert_int_equal(m.result, KAFKA_NONE);
    }
    assert_int_equal(delete_group(s, at, name), 0);
    assert_int_equal(delete_group(s, at, name), KAFKA_GROUP_ID_NOT_FOUND);
}

/* So many MiB of notes, in the coordinator's memory alone: to write them takes long. */
static void fill_ledger(void *arg)
{
    enum { EACH = RECORDS_MAX };
    static struct stored records[EACH];
    static char note[NOTE_BYTES];
    struct many *m = arg;
    struct offset_commit_value value = { .expire_timestamp_ms = -1,
                                         .metadata = slice_of(note, sizeof note) };
    struct desk *desk = NULL;
    struct coordinator *c = flotilla_broker(m->scene->f, m->at)->coordinator;
    assert_int_equal(coordinator_desk(c, slice_of_text("g"), &desk), KAFKA_NONE);
    for (int32_t at = 0; at * NOTE_BYTES < m->fill_mib << 20; at += EACH) {
        struct record_batch b;
        for (int i = 0; i < EACH; i++)
            records[i] = (struct stored){ key_of_offset("g", "t", at + i), &value };
        struct buf *bytes = batch_of(NULL, records, EACH);
        assert_int_equal(record_batch_view(buf_slice(bytes), &b), STATUS_OK);
        assert_int_equal(ledger_apply((struct ledger *)desk->ledger, &b), STATUS_OK);
        buf_unref(bytes);
    }
}

/* As a newer Flotilla would have stored it. */
static void open_with_a_later_version(void *arg)
{
    static const char later[] = "\0\5\1\0\0\0\1\0\0\0\0\0\0\0\0\0\0\1";
    struct desk *desk = NULL;
    assert_int_equal(coordinator_desk(arg, slice_of_text("g"), &desk), KAFKA_NONE);
    put_into_ledger((struct ledger *)desk->ledger, key_of_group("g"),
                    slice_of(later, sizeof later));
    consumer_groups_open(desk);
}

TEST(a_consumer_group_that_cannot_be_read_is_said_and_keeps_its_offsets)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    struct sim_process *p = flotilla_process(s->f, BROKER(at));
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, 7)), 0);
    assert_true(
        sim_process_call(p, open_with_a_later_version, flotilla_broker(s->f, at)->coordinator));
    assert_int_equal(fetch_t(s, at, "g", 0).offset, 7);
    assert_int_equal(sim_process_trace_count(p, "unreadable group record"), 1);
}

/* Whoever has committed before goes on, whoever filled it. */
TEST(a_full_ledger_takes_only_what_makes_it_no_larger)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    struct many m = { .scene = s, .at = at, .fill_mib = 48 };
    struct commit new_one = a_commit(s, "g", 0, 1);
    new_one.topic = "u";
    assert_int_equal(kafka_create_topic(s->k, "u", 1, 3, 20000, NULL), 0);
    flotilla_run(s->f, 500);
    assert_true(sim_process_call(flotilla_process(s->f, BROKER(at)), fill_ledger, &m));
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, 7)), 0);
    assert_int_equal(fetch_t(s, at, "g", 0).offset, 7);
    assert_int_equal(commit(s, at, 8, new_one), KAFKA_INVALID_COMMIT_OFFSET_SIZE);
    assert_int_equal(delete_group(s, at, "g"), 0);
    assert_int_equal(commit(s, at, 8, new_one), 0);
}

/* Else its last member could not leave, and nobody could delete the group that filled it. */
TEST(a_full_ledger_takes_the_note_that_a_consumer_group_is_empty)
{
    struct scene *s = *state;
    struct consumer_group_value value;
    consumer_group_value_init(&value);
    struct stored record = {
        { .kind = COORDINATOR_KEY_CONSUMER_GROUP, .consumer_group = { slice_of_text("g") } }, &value
    };
    struct many m = { .write.cb = on_many_written,
                      .scene = s,
                      .at = find(s, "g", 4, 0),
                      .records = &record,
                      .n = 1,
                      .fill_mib = 48 };
    struct sim_process *broker = flotilla_process(s->f, BROKER(m.at));
    assert_true(sim_process_call(broker, write_them, &m));
    flotilla_run(s->f, 100);
    assert_true(sim_process_call(broker, fill_ledger, &m));
    value.empty_since_ms = 1000;
    assert_true(sim_process_call(broker, write_them, &m));
    flotilla_run(s->f, 100);
    assert_int_equal(m.result, KAFKA_NONE);
}

struct crowd {
    struct many each[40];
    struct many *fill;
};

/* As much each as one batch holds, all in one turn. */
static void write_much_more(void *arg)
{
    enum { NOTES = 240 };
    static struct stored records[NOTES];
    static char note[NOTE_BYTES];
    struct crowd *c = arg;
    struct offset_commit_value value = { .expire_timestamp_ms = -1,
                                         .metadata = slice_of(note, sizeof note) };
    for (int i = 0; i < 40; i++) {
        struct many *m = &c->each[i];
        for (int j = 0; j < NOTES; j++)
            records[j] = (struct stored){ key_of_offset("g", "u", i * NOTES + j), &value };
        *m = (struct many){ .write.cb = on_many_written,
                            .scene = c->fill->scene,
                            .at = c->fill->at,
                            .records = records,
                            .n = NOTES };
        write_them(m);
    }
}

TEST(what_is_on_its_way_into_a_ledger_counts)
{
    struct scene *s = *state;
    static struct crowd c;
    int at = find(s, "g", 4, 0), taken = 0;
    struct many fill = { .scene = s, .at = at, .fill_mib = 44 };
    struct desk *desk = NULL;
    c.fill = &fill;
    assert_true(sim_process_call(flotilla_process(s->f, BROKER(at)), fill_ledger, &fill));
    assert_true(sim_process_call(flotilla_process(s->f, BROKER(at)), write_much_more, &c));
    flotilla_run(s->f, 3000);
    for (int i = 0; i < 40; i++) taken += c.each[i].result == KAFKA_NONE;
    assert_in_range(taken, 1, 4);
    assert_int_equal(coordinator_desk(flotilla_broker(s->f, at)->coordinator, slice_of_text("g"),
                                      &desk),
                     KAFKA_NONE);
    assert_in_range(ledger_bytes(desk->ledger), MIB(44), MIB(48));
}

TEST_WITH(expiry_log_line_escapes_the_group_id, setup_expiring, teardown)
{
    static const char id[] = "g\n\x1b[2J";
    struct scene *s = *state;
    int at = find(s, id, 4, 0);
    assert_int_equal(commit(s, at, 8, a_commit(s, id, 0, 5)), 0);
    sim_wall_jump(flotilla_sim(s->f), 8 * (int64_t)86400000);
    flotilla_run(s->f, 45000);
    assert_int_equal(sim_process_trace_count(flotilla_process(s->f, BROKER(at)),
                                             "consumer_group=g\\x0a\\x1b[2J expired=1"),
                     1);
}

TEST_WITH(with_an_explicit_retention_offsets_expire_and_take_the_consumer_group_along,
          setup_expiring, teardown)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, 5)), 0);
    sim_wall_jump(flotilla_sim(s->f), 6 * (int64_t)DAY_MS);
    flotilla_run(s->f, 25000); /* each broker looks at one desk in ten seconds */
    assert_int_equal(fetch_t(s, at, "g", 0).offset, 5);
    sim_wall_jump(flotilla_sim(s->f), DAY_MS);
    flotilla_run(s->f, 25000);
    assert_int_equal(fetch_t(s, find(s, "g", 4, 0), "g", 0).offset, -1);
    assert_int_equal(count_groups(s), 0);
}

/* The one before has expired, and is looked at while the next is on its way to the others: half of the time. */
TEST(what_is_committed_while_offsets_expire_stays)
{
    enum { STAYS_MS = 150, FOR_MS = 60000 };
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    uint64_t begun_ms = sim_now_ms(flotilla_sim(s->f));
    for (int i = 1; i <= BROKERS; i++)
        if (i != at)
            sim_link_delay(flotilla_process(s->f, BROKER(at)), flotilla_process(s->f, BROKER(i)),
                           SIM_BOTH_WAYS, (struct sim_range){ 30000, 30000 });
    for (int64_t offset = 1; sim_now_ms(flotilla_sim(s->f)) < begun_ms + FOR_MS; offset++) {
        uint64_t until_ms = sim_now_ms(flotilla_sim(s->f)) + STAYS_MS;
        struct commit c = a_commit(s, "g", 0, offset);
        c.retention_ms = STAYS_MS;
        assert_int_equal(commit(s, at, 3, c), 0);
        assert_int_equal(fetch_t(s, at, "g", 0).offset, offset);
        while (sim_now_ms(flotilla_sim(s->f)) <= until_ms) flotilla_run(s->f, 1);
    }
}

TEST(so_does_what_was_committed_after_its_client_gave_up)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    struct commit old = a_commit(s, "g", 0, 1);
    old.retention_ms = 1000;
    assert_int_equal(commit(s, at, 3, old), 0);
    for (int i = 1; i <= BROKERS; i++) {
        struct sim_disk *disk = flotilla_disk(s->f, BROKER(i));
        uint64_t until_ms = sim_now_ms(flotilla_sim(s->f)) + 40000;
        sim_disk_fail_always(disk, SIM_OP_WRITE, "*.log", SIM_FAULT_STUCK, until_ms);
        sim_disk_fail_always(disk, SIM_OP_WRITE, "*journal.*", SIM_FAULT_STUCK, until_ms);
    }
    assert_int_not_equal(commit(s, at, 8, a_commit(s, "g", 0, 2)), 0);
    flotilla_run(s->f, 40000);
    assert_int_equal(fetch_t(s, find(s, "g", 4, 0), "g", 0).offset, 2);
}

TEST(an_offset_may_be_kept_for_ever)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    struct commit c = a_commit(s, "g", 0, 5);
    c.retention_ms = INT64_MAX;
    assert_int_equal(commit(s, at, 3, c), 0);
    sim_wall_jump(flotilla_sim(s->f), 1000 * INT64_C(86400000));
    flotilla_run(s->f, 25000);
    assert_int_equal(fetch_t(s, at, "g", 0).offset, 5);
}

TEST(a_topic_made_again_has_no_offsets)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, 5)), 0);
    assert_int_equal(kafka_delete_topic(s->k, "t", 20000, NULL), 0);
    assert_int_equal(kafka_create_topic(s->k, "t", 3, 3, 20000, NULL), 0);
    flotilla_run(s->f, 500);
    assert_int_equal(fetch(s, at, 9, "g", "t", id_of(s, "t"), 0).offset, -1);
    assert_int_equal(fetch(s, at, 9, "g", NULL, id_of(s, "t"), 0).topics, 0);
    assert_int_equal(fetch(s, at, 10, "g", "t", id_of(s, "t"), 0).offset, -1);
}

/* Committed where more was known of the cluster; the broker that coordinates now has not heard that "t" was
 * made again. */
TEST(a_topic_that_is_newer_than_the_coordinators_image_has_its_offsets)
{
    struct scene *s = *state;
    struct offset_commit_value value = { .offset = 7,
                                         .expire_timestamp_ms = -1,
                                         .topic_id = { { 9 } } };
    struct stored record = { key_of_offset("g", "t", 0), &value };
    struct desk *desk = NULL;
    int at = find(s, "g", 4, 0);
    struct many m = {
        .write.cb = on_many_written, .scene = s, .at = at, .records = &record, .n = 1
    };
    assert_true(sim_process_call(flotilla_process(s->f, BROKER(at)), write_them, &m));
    flotilla_run(s->f, 500);
    assert_int_equal(fetch_t(s, at, "g", 0).offset, 7);
    assert_int_equal(fetch(s, at, 9, "g", NULL, s->topic_id, 0).offset, 7);
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, 8)), 0);
    assert_int_equal(coordinator_desk(flotilla_broker(s->f, at)->coordinator, slice_of_text("g"),
                                      &desk),
                     KAFKA_NONE);
    const struct ledger_offset *o =
        ledger_offset(ledger_group(desk->ledger, slice_of_text("g")), slice_of_text("t"), 0);
    assert_int_equal(o->offset, 8);
    assert_true(uuid_equal(o->topic_id, value.topic_id));
}

/* ---- dormant groups ---- */

static void count_topics(void *arg, const struct lag_group *g)
{
    *(uint32_t *)arg += g->topics_n;
}

static uint32_t measured_topics(struct scene *s, int at)
{
    uint32_t n = 0;
    lag_each(flotilla_broker(s->f, at)->lag, count_topics, &n);
    return n;
}

TEST(a_paused_group_keeps_its_place_unmeasured_until_its_records_are_gone)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    assert_int_equal(blocking_produce_values(s->k, "t", 0, 0, 9), 0);
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, 5)), 0);
    flotilla_run(s->f, SWEEPS_MS);
    assert_int_equal(measured_topics(s, at), 1);
    assert_int_equal(blocking_delete_records(s->k, "t", 0, 5), 0);
    sim_wall_jump(flotilla_sim(s->f), 30 * (int64_t)DAY_MS);
    flotilla_run(s->f, SWEEPS_MS);
    assert_int_equal(fetch_t(s, at, "g", 0).offset, 5);
    assert_int_equal(measured_topics(s, at), 0);
    assert_int_equal(blocking_delete_records(s->k, "t", 0, 6), 0); /* perhaps only a marker */
    flotilla_run(s->f, 2 * (uint64_t)SWEEPS_MS);
    assert_int_equal(fetch_t(s, at, "g", 0).offset, 6);
    assert_int_equal(blocking_delete_records(s->k, "t", 0, 7), 0);
    flotilla_run(s->f, SWEEPS_MS);
    assert_int_equal(fetch_t(s, at, "g", 0).offset, -1);
    assert_int_equal(count_groups(s), 0);
}

TEST(a_commit_at_an_offset_that_is_deleted_before_any_survey_resumes_behind_it)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    assert_int_equal(blocking_produce_values(s->k, "t", 0, 0, 9), 0);
    assert_int_equal(blocking_delete_records(s->k, "t", 0, 6), 0);
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, 5)), 0);
    flotilla_run(s->f, SWEEPS_MS);
    assert_int_equal(fetch_t(s, at, "g", 0).offset, 6);
}

TEST(the_coordinators_fast_clock_makes_no_group_dormant)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, 0)), 0);
    sim_process_wall_jump(flotilla_process(s->f, BROKER(at)), 8 * (int64_t)DAY_MS);
    flotilla_run(s->f, SWEEPS_MS);
    assert_int_equal(measured_topics(s, at), 1);
}

/* Groups with the names "old-N" take 45 MiB. A lower N was used earlier. */
static void add_dormant_groups(void *arg)
{
    static char note[NOTE_BYTES];
    struct many *m = arg;
    struct desk *desk = NULL;
    assert_int_equal(coordinator_desk(flotilla_broker(m->scene->f, m->at)->coordinator,
                                      slice_of_text("g"), &desk),
                     KAFKA_NONE);
    for (int i = 0; ledger_bytes(desk->ledger) < MIB(45); i++) {
        char name[16];
        struct record_batch b;
        struct offset_commit_value value = { .commit_timestamp_ms = i,
                                             .expire_timestamp_ms = -1,
                                             .metadata = slice_of(note, sizeof note) };
        snprintf(name, sizeof name, "old-%d", i);
        struct buf *bytes =
            batch_of(NULL, &(struct stored){ key_of_offset(name, "t", 0), &value }, 1);
        assert_int_equal(record_batch_view(buf_slice(bytes), &b), STATUS_OK);
        assert_int_equal(ledger_apply((struct ledger *)desk->ledger, &b), STATUS_OK);
        buf_unref(bytes);
    }
}

TEST(a_nearly_full_ledger_drops_only_the_groups_that_are_dormant_longest)
{
    struct scene *s = *state;
    struct many m = { .scene = s, .at = find(s, "g", 4, 0) };
    struct desk *desk = NULL;
    assert_int_equal(commit(s, m.at, 8, a_commit(s, "g", 0, 5)), 0);
    assert_true(sim_process_call(flotilla_process(s->f, BROKER(m.at)), add_dormant_groups, &m));
    flotilla_run(s->f, SWEEPS_MS);
    assert_int_equal(fetch_t(s, m.at, "g", 0).offset, 5);
    assert_int_equal(coordinator_desk(flotilla_broker(s->f, m.at)->coordinator, slice_of_text("g"),
                                      &desk),
                     KAFKA_NONE);
    assert_in_range(ledger_bytes(desk->ledger), MIB(41), MIB(42));
    assert_null(ledger_group(desk->ledger, slice_of_text("old-0")));
    assert_non_null(ledger_group(desk->ledger, slice_of_text("old-2000")));
}

/* ---- partitions without a commit ---- */

enum { JOIN = 0, LEAVE = -1 };

/* The only member of "g" subscribes to "t", and to `other` unless that is NULL. */
static void member_beats(struct scene *s, int32_t epoch, const char *other)
{
    struct slice topics[] = { slice_of_text("t"), slice_of_text(other) };
    struct consumer_group_heartbeat_request q;
    struct consumer_group_heartbeat_response a;
    struct question x;
    question_begin(&x, s->k, (size_t)find(s, "g", 4, 0) - 1, API_CONSUMER_GROUP_HEARTBEAT, 1);
    consumer_group_heartbeat_request_init(&q);
    q.group_id = q.member_id = slice_of_text("g");
    q.member_epoch = epoch;
    q.rebalance_timeout_ms = 60000;
    q.subscribed_topic_names = (struct string_array){ .at = topics, .n = other != NULL ? 2 : 1 };
    q.topic_partitions.is_null = false;
    consumer_group_heartbeat_request_encode(&x.w, 1, &q);
    question_ask(&x);
    consumer_group_heartbeat_response_decode(&x.body, 1, &x.arena, &a);
    assert_int_equal(a.error_code, 0);
    question_end(&x);
}

static void run_with_member(struct scene *s)
{
    for (int i = 0; i < 3; i++) {
        member_beats(s, JOIN, NULL);
        flotilla_run(s->f, SWEEPS_MS / 3);
    }
}

static int64_t start_in(struct scene *s, const char *topic, int32_t partition)
{
    struct found found = fetch(s, find(s, "g", 4, 0), 9, "g", topic, id_of(s, topic), partition);
    assert_int_equal(found.error, 0);
    return found.offset;
}

static void create_with_records(struct scene *s, const char *topic)
{
    assert_int_equal(kafka_create_topic(s->k, topic, 1, 3, 20000, NULL), 0);
    flotilla_run(s->f, 1000);
    assert_int_equal(blocking_produce_values(s->k, topic, 0, 0, 3), 0);
}

static void grow_with_records(struct scene *s)
{
    assert_int_equal(kafka_grow_topic(s->k, "t", 4, 20000, NULL), 0);
    flotilla_run(s->f, 1000);
    assert_int_equal(blocking_produce_values(s->k, "t", 3, 0, 3), 0);
}

static void commit_from_outside(struct scene *s, int32_t partition)
{
    assert_int_equal(commit(s, find(s, "g", 4, 0), 8, a_commit(s, "g", partition, 1)), 0);
}

static void delete_offset(struct scene *s, int32_t partition)
{
    struct offset_delete_topic t = {
        slice_of_text("t"), { .at = &(struct offset_delete_partition){ partition }, .n = 1 }
    };
    struct offset_delete_response a;
    struct question x;
    question_begin(&x, s->k, (size_t)find(s, "g", 4, 0) - 1, API_OFFSET_DELETE, 0);
    offset_delete_request_encode(&x.w, 0,
                                 &(struct offset_delete_request){ slice_of_text("g"),
                                                                  { .at = &t, .n = 1 } });
    question_ask(&x);
    offset_delete_response_decode(&x.body, 0, &x.arena, &a);
    assert_int_equal(a.error_code, 0);
    assert_int_equal(a.topics.at->partitions.at->error_code, 0);
    question_end(&x);
}

TEST(an_added_partition_starts_at_its_log_start_which_is_not_listed_as_a_commit)
{
    struct scene *s = *state;
    assert_int_equal(blocking_produce_values(s->k, "t", 1, 0, 3), 0);
    commit_from_outside(s, 0);
    grow_with_records(s);
    assert_int_equal(start_in(s, "t", 3), 0);
    assert_int_equal(blocking_delete_records(s->k, "t", 3, 2), 0);
    assert_int_equal(start_in(s, "t", 3), 2);
    assert_int_equal(start_in(s, "t", 1), -1);
    assert_int_equal(start_in(s, "t", 4), -1);
    assert_int_equal(fetch(s, find(s, "g", 4, 0), 9, "g", NULL, s->topic_id, 0).partitions, 1);
}

TEST(a_group_that_is_deleted_right_after_its_first_commit_leaves_no_start_behind)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    commit_from_outside(s, 0);
    assert_int_equal(delete_group(s, at, "g"), 0);
    assert_int_equal(delete_group(s, at, "g"), KAFKA_GROUP_ID_NOT_FOUND);
}

TEST(a_partition_that_was_empty_at_its_assignment_keeps_its_start_across_restarts_of_all_brokers)
{
    struct scene *s = *state;
    assert_int_equal(blocking_produce_values(s->k, "t", 2, 0, 3), 0);
    member_beats(s, JOIN, NULL);
    for (int32_t p = 0; p < 3; p++) assert_int_equal(start_in(s, "t", p), -1);
    member_beats(s, LEAVE, NULL);
    commit_from_outside(s, 0);
    assert_int_equal(blocking_produce_values(s->k, "t", 1, 0, 3), 0);
    for (int n = 1; n <= BROKERS; n++) flotilla_stop(s->f, BROKER(n));
    for (int n = 1; n <= BROKERS; n++) flotilla_start(s->f, BROKER(n));
    flotilla_settle(s->f, 30000);
    flotilla_run(s->f, SWEEPS_MS);
    assert_int_equal(start_in(s, "t", 1), 0);
    assert_int_equal(start_in(s, "t", 2), -1);
}

TEST(a_partition_that_is_emptied_while_it_is_assigned_gets_a_start)
{
    struct scene *s = *state;
    assert_int_equal(blocking_produce_values(s->k, "t", 1, 0, 3), 0);
    commit_from_outside(s, 0);
    run_with_member(s);
    assert_int_equal(start_in(s, "t", 1), -1);
    assert_int_equal(blocking_delete_records(s->k, "t", 1, 3), 0);
    run_with_member(s);
    assert_int_equal(blocking_produce_values(s->k, "t", 1, 0, 3), 0);
    assert_int_equal(start_in(s, "t", 1), 3);
}

TEST(starts_alone_keep_no_group_alive)
{
    struct scene *s = *state;
    member_beats(s, JOIN, NULL);
    assert_int_equal(start_in(s, "t", 0), -1);
    member_beats(s, LEAVE, NULL);
    flotilla_run(s->f, 600000 + SWEEPS_MS);
    assert_int_equal(count_groups(s), 0);
}

TEST(after_its_offset_or_its_group_is_deleted_a_new_partition_follows_the_policy)
{
    struct scene *s = *state;
    commit_from_outside(s, 0);
    grow_with_records(s);
    commit_from_outside(s, 3);
    delete_offset(s, 3);
    assert_int_equal(start_in(s, "t", 3), -1);
    assert_int_equal(delete_group(s, find(s, "g", 4, 0), "g"), 0);
    assert_int_equal(count_groups(s), 0);
    commit_from_outside(s, 0);
    assert_int_equal(start_in(s, "t", 3), -1);
}

TEST(the_deletion_of_its_last_offset_in_a_topic_also_ends_the_starts_of_a_group_there)
{
    struct scene *s = *state;
    commit_from_outside(s, 0);
    grow_with_records(s);
    delete_offset(s, 0);
    commit_from_outside(s, 0);
    assert_int_equal(start_in(s, "t", 3), -1);
}

TEST(a_topic_is_new_only_until_the_members_have_had_time_to_subscribe_to_it)
{
    struct scene *s = *state;
    create_with_records(s, "older");
    commit_from_outside(s, 0);
    create_with_records(s, "passed-over");
    run_with_member(s);
    sim_wall_jump(flotilla_sim(s->f), 8 * (int64_t)DAY_MS);
    run_with_member(s);
    create_with_records(s, "newer"); /* the member resolves its pattern only when it starts */
    run_with_member(s);
    sim_wall_jump(flotilla_sim(s->f), 6 * (int64_t)DAY_MS);
    run_with_member(s);
    member_beats(s, LEAVE, NULL);
    sim_wall_jump(flotilla_sim(s->f), 2 * (int64_t)DAY_MS);
    flotilla_run(s->f, SWEEPS_MS);
    assert_int_equal(start_in(s, "newer", 0), -1);
    const char *const topics[] = { "older", "passed-over", "newer" };
    for (int i = 0; i < 3; i++) {
        member_beats(s, JOIN, topics[i]);
        assert_int_equal(start_in(s, topics[i], 0), i == 2 ? 0 : -1);
    }
}

TEST(a_recreated_topic_starts_at_its_log_start_under_a_running_group)
{
    struct scene *s = *state;
    commit_from_outside(s, 0);
    member_beats(s, JOIN, NULL);
    assert_int_equal(kafka_delete_topic(s->k, "t", 20000, NULL), 0);
    run_with_member(s);
    create_with_records(s, "t");
    assert_int_equal(start_in(s, "t", 0), 0);
}

TEST(a_recreated_topic_starts_at_its_log_start_for_a_group_that_was_down)
{
    struct scene *s = *state;
    commit_from_outside(s, 0);
    assert_int_equal(kafka_delete_topic(s->k, "t", 20000, NULL), 0);
    create_with_records(s, "t");
    sim_wall_jump(flotilla_sim(s->f), DAY_MS);
    flotilla_run(s->f, SWEEPS_MS);
    member_beats(s, JOIN, NULL);
    assert_int_equal(start_in(s, "t", 0), 0);
}

TEST(a_stopped_group_waits_a_week_for_its_deleted_topic_to_be_created_again)
{
    struct scene *s = *state;
    member_beats(s, JOIN, NULL);
    member_beats(s, LEAVE, NULL);
    commit_from_outside(s, 0);
    assert_int_equal(kafka_delete_topic(s->k, "t", 20000, NULL), 0);
    sim_wall_jump(flotilla_sim(s->f), DAY_MS);
    flotilla_run(s->f, 2 * (uint64_t)SWEEPS_MS);
    create_with_records(s, "t");
    member_beats(s, JOIN, NULL);
    assert_int_equal(start_in(s, "t", 0), 0);
    member_beats(s, LEAVE, NULL);
    sim_wall_jump(flotilla_sim(s->f), 8 * (int64_t)DAY_MS);
    flotilla_run(s->f, SWEEPS_MS);
    assert_int_equal(count_groups(s), 0);
}

TEST(a_subscribed_partition_that_the_coordinator_does_not_know_yet_starts_at_zero)
{
    struct scene *s = *state;
    commit_from_outside(s, 0);
    member_beats(s, JOIN, "soon");
    assert_int_equal(start_in(s, "t", 3), 0);
    assert_int_equal(start_in(s, "soon", 0), 0);
    assert_int_equal(start_in(s, "other", 0), -1);
}

/* ---- lag ---- */

static void sum_lag(void *arg, const struct lag_group *g)
{
    assert_true(slice_equal_text(g->id, "g"));
    assert_string_equal(g->topics->name, "scattered");
    *(int64_t *)arg += g->summary.records;
}

TEST(lag_is_counted_wherever_the_partitions_lie)
{
    enum { PARTITIONS = 6, WRITTEN = 20 };
    struct scene *s = *state;
    struct kafka_writer *w[PARTITIONS];
    int64_t written = 0, lag = 0;
    int at = find(s, "g", 4, 0);
    assert_int_equal(kafka_create_topic(s->k, "scattered", PARTITIONS, 1, 20000, NULL), 0);
    for (int i = 0; i < PARTITIONS; i++) {
        struct commit c = a_commit(s, "g", i, 5);
        w[i] = kafka_writer_new(s->k, "w", "scattered", i, (struct sim_range){ 1, 5 });
        assert_true(kafka_writer_run(w[i], WRITTEN, 20000));
        kafka_writer_stop(w[i]);
        c.topic = "scattered";
        assert_int_equal(commit(s, at, 8, c), 0);
    }
    flotilla_run(s->f, 30000); /* counted, their leaders asked, counted again */
    for (int i = 0; i < PARTITIONS; i++) written += (int64_t)kafka_writer_acked(w[i]);
    lag_each(flotilla_broker(s->f, at)->lag, sum_lag, &lag);
    assert_int_equal(lag, written - 5 * PARTITIONS);
}

/* Lines of consumer_group_lag with this label in what a scraper gets; *records: their sum. */
static int lag_lines(struct scene *s, int broker, const char *label, int64_t *records)
{
    struct text t = { 0 };
    char *rest = NULL;
    int n = 0;
    *records = 0;
    metrics_render(flotilla_broker(s->f, broker)->node.metrics, &t);
    for (char *line = strtok_r(t.at, "\n", &rest); line != NULL;
         line = strtok_r(NULL, "\n", &rest)) {
        if (strncmp(line, "consumer_group_lag{", 19) != 0 || strstr(line, label) == NULL) continue;
        n++;
        *records += strtoll(strrchr(line, ' '), NULL, 10);
    }
    text_close(&t);
    return n;
}

/* So many consumer groups, all with one coordinator, have read nothing of partition 0 of "t". One of them
 * has the name that stands for the rest. */
static void write_groups(struct scene *s, int at, uint32_t n)
{
    static struct stored records[MANY];
    static char names[MANY][16];
    static const struct offset_commit_value value = { .expire_timestamp_ms = INT64_MAX };
    struct many m = { .write.cb = on_many_written, .scene = s, .at = at, .records = records };
    int32_t partition = coordinator_partition(slice_of_text("other"), 4);
    for (int i = 0; m.n < n; i++) {
        char *name = names[m.n];
        snprintf(name, sizeof *names, "g%d", i);
        if (i == 0) snprintf(name, sizeof *names, "other");
        if (coordinator_partition(slice_of_text(name), 4) != partition) continue;
        records[m.n++] = (struct stored){ key_of_offset(name, "t", 0), &value };
    }
    assert_true(sim_process_call(flotilla_process(s->f, BROKER(at)), write_them, &m));
    flotilla_run(s->f, 500);
    assert_int_equal(m.result, KAFKA_NONE);
}

TEST(a_thousand_consumer_groups_have_their_own_lag_and_the_rest_is_other)
{
    enum { GROUPS = LAG_NAMES_MAX + 50 };
    struct scene *s = *state;
    int64_t each, rest, all;
    int at = find(s, "other", 4, 0);
    struct kafka_writer *w = kafka_writer_new(s->k, "w", "t", 0, (struct sim_range){ 1, 5 });
    assert_true(kafka_writer_run(w, 20, 20000));
    kafka_writer_stop(w);
    write_groups(s, at, GROUPS);
    flotilla_run(s->f, 30000);
    int64_t written = (int64_t)kafka_writer_acked(w);
    assert_int_equal(lag_lines(s, at, "{consumer_group=\"g", &each), LAG_NAMES_MAX);
    assert_int_equal(each, LAG_NAMES_MAX * written);
    assert_int_equal(lag_lines(s, at, "{consumer_group=\"other\",topic=\"t\"}", &rest), 1);
    assert_int_equal(rest, (GROUPS - LAG_NAMES_MAX) * written);
    assert_int_equal(lag_lines(s, at, "", &all), LAG_NAMES_MAX + 1);
}

TEST(groups_with_non_ascii_ids_have_their_own_lag_series)
{
    static const char *const ids[] = { "grüße", "größe", "gr\xff", "gr\xfe" };
    static const char *const labels[] = { "grüße", "größe", "gr\\\\xff", "gr\\\\xfe" };
    struct scene *s = *state;
    int at[4];
    int64_t lag;
    for (int i = 0; i < 4; i++) {
        at[i] = find(s, ids[i], 4, 0);
        assert_int_equal(commit(s, at[i], 8, a_commit(s, ids[i], 0, 0)), 0);
    }
    flotilla_run(s->f, 30000);
    for (int i = 0; i < 4; i++) assert_int_equal(lag_lines(s, at[i], labels[i], &lag), 1);
}

TEST(an_offset_below_zero_has_no_lag)
{
    struct scene *s = *state;
    int64_t lag;
    int at = find(s, "g", 4, 0);
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, INT64_MIN)), 0);
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 1, 0)), 0);
    flotilla_run(s->f, 30000);
    assert_int_equal(lag_lines(s, at, "", &lag), 1);
    assert_int_equal(lag, 0);
}

/* It may have been deposed, and somebody else have taken newer commits. */
TEST(a_coordinator_that_hears_nobody_hands_out_no_offset)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, 12)), 0);
    for (int i = 1; i <= BROKERS; i++)
        if (i != at)
            sim_cut(flotilla_process(s->f, BROKER(at)), flotilla_process(s->f, BROKER(i)),
                    SIM_BOTH_WAYS);
    assert_int_equal(fetch_t(s, at, "g", 0).error, KAFKA_NOT_COORDINATOR);
    sim_heal_all(flotilla_sim(s->f));
}

TEST(a_coordinator_that_is_deposed_survives_the_offset_fetch_of_a_client_that_has_gone)
{
    struct scene *s = *state;
    int at = find(s, "g", 4, 0);
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, 12)), 0);
    for (int i = 1; i <= BROKERS; i++)
        if (i != at)
            sim_cut(flotilla_process(s->f, BROKER(at)), flotilla_process(s->f, BROKER(i)),
                    SIM_BOTH_WAYS);
    struct question x;
    struct offset_fetch_request q;
    int32_t partition = 0;
    struct offset_fetch_topic t = { .name = slice_of_text("t"),
                                    .partition_indexes = { .at = &partition, .n = 1 } };
    question_begin(&x, s->k, (size_t)at - 1, API_OFFSET_FETCH, 7);
    offset_fetch_request_init(&q);
    q.group_id = slice_of_text("g");
    q.topics = (struct offset_fetch_topic_array){ .at = &t, .n = 1 };
    offset_fetch_request_encode(&x.w, 7, &q);
    question_send(&x, 20000);
    flotilla_run(s->f, 50);
    assert_false(x.is_done);
    link_cut(s->k->brokers[at - 1].link);
    question_wait(&x);
    assert_int_not_equal(x.result, STATUS_OK);
    question_end(&x);
    flotilla_run(s->f, 10000);
    assert_true(flotilla_is_alive(s->f, BROKER(at)));
    sim_heal_all(flotilla_sim(s->f));
    flotilla_run(s->f, 10000);
    assert_int_equal(fetch_t(s, find(s, "g", 4, 0), "g", 0).offset, 12);
}

/* What arrives in one turn of the coordinator's loop is one batch, one entry, one sync. */
TEST(commits_that_come_together_share_a_batch)
{
    enum { COMMITS = 100 };
    struct scene *s = *state;
    static struct question x[COMMITS];
    struct desk *desk = NULL;
    struct replica_facts before, after;
    int at = find(s, "g", 4, 0);
    flotilla_run(s->f, 100); /* it is named when it is elected, a moment before it serves */
    assert_int_equal(coordinator_desk(flotilla_broker(s->f, at)->coordinator, slice_of_text("g"),
                                      &desk),
                     KAFKA_NONE);
    assert_int_equal(commit(s, at, 8, a_commit(s, "g", 0, 0)), 0); /* it also stores the starts */
    replica_facts(partition_replica(desk->shard.partition), &before);
    for (int i = 0; i < COMMITS; i++) {
        struct commit c = a_commit(s, "g", 0, i);
        commit_begin(s, &x[i], at, 8, &c);
        question_send(&x[i], 20000);
    }
    for (int i = 0; i < COMMITS; i++) {
        question_wait(&x[i]);
        assert_int_equal(commit_end(&x[i]), 0);
    }
    replica_facts(partition_replica(desk->shard.partition), &after);
    assert_in_range(after.last_index - before.last_index, 1, COMMITS / 4);
    assert_int_equal(after.offset_end - before.offset_end, COMMITS);
    assert_int_equal(fetch_t(s, at, "g", 0).offset, COMMITS - 1);
}

TEST_FIXTURE(setup, teardown)
