/* What Kafka's admin tools ask of a cluster, asked of a broker: three of them, with their controller, on
 * virtual time. */
#include <stdio.h>
#include <stdlib.h>

#include "proto/gen/alter_configs.h"
#include "proto/gen/alter_partition_reassignments.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_configs.h"
#include "proto/gen/describe_log_dirs.h"
#include "proto/gen/describe_quorum.h"
#include "proto/gen/elect_leaders.h"
#include "proto/gen/incremental_alter_configs.h"
#include "proto/gen/list_config_resources.h"
#include "proto/gen/list_partition_reassignments.h"
#include "proto/gen/metadata.h"
#include "proto/gen/unregister_broker.h"
#include "proto/kafka_error.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/handlers/question.h"

enum { BROKERS = 3, TYPE_TOPIC = 2, TYPE_BROKER = 4 };

struct scene {
    struct flotilla *f;
    struct kafka *k;
};

static int setup(void **state)
{
    struct scene *s = *state = calloc(1, sizeof *s);
    s->f = flotilla_new(1, &(struct flotilla_opts){
                               .controllers = 1,
                               .brokers = BROKERS,
                               .controller_sets = { "auto.leader.rebalance.enable=false" } });
    flotilla_start_all(s->f);
    flotilla_settle(s->f, 20000);
    s->k = kafka_new(s->f, "client", (int[]){ 1, 2, 3, 0 });
    return 0;
}

static int teardown(void **state)
{
    struct scene *s = *state;
    kafka_free(s->k);
    flotilla_free(s->f);
    free(s);
    return 0;
}

static void create(struct scene *s, const char *topic, int32_t partitions, int16_t replication)
{
    assert_int_equal(kafka_create_topic(s->k, topic, partitions, replication, 20000, NULL), 0);
    flotilla_run(s->f, 500);
}

/* One that lives, as its place among the client's bootstrap brokers. */
static size_t someone(struct scene *s)
{
    for (int n = BROKERS; n > 1; n--)
        if (flotilla_is_alive(s->f, BROKER(n))) return (size_t)n - 1;
    return 0;
}

/* ---- where replicas are ---- */

static int assign(struct scene *s, int32_t partition, const int32_t *brokers, uint32_t n,
                  bool may_change)
{
    struct question x;
    struct alter_partition_reassignments_request q;
    struct alter_partition_reassignments_response a;
    struct alter_partition_reassignments_partition p = { .index = partition };
    struct alter_partition_reassignments_topic t = { .name = slice_of_text("t") };
    question_begin(&x, s->k, someone(s), API_ALTER_PARTITION_REASSIGNMENTS, 1);
    alter_partition_reassignments_request_init(&q);
    p.replicas = (struct int32_array){ (int32_t *)brokers, n, brokers == NULL };
    t.partitions.at = &p;
    q.topics.at = &t;
    t.partitions.n = q.topics.n = 1;
    q.may_change_replication = may_change;
    alter_partition_reassignments_request_encode(&x.w, 1, &q);
    question_ask(&x);
    alter_partition_reassignments_response_decode(&x.body, 1, &x.arena, &a);
    assert_int_equal(a.error_code, 0);
    int error = a.topics.at[0].partitions.at[0].error_code;
    question_end(&x);
    return error;
}

struct moves {
    uint32_t partitions;
    struct reassigned {
        int32_t adding, removing; /* the first of each; -1: none */
        uint32_t replicas;
    } first;
};

static struct moves list_moves(struct scene *s)
{
    struct question x;
    struct list_partition_reassignments_request q;
    struct list_partition_reassignments_response a;
    struct moves m = { 0 };
    question_begin(&x, s->k, someone(s), API_LIST_PARTITION_REASSIGNMENTS, 0);
    list_partition_reassignments_request_init(&q);
    q.topics.is_null = true;
    list_partition_reassignments_request_encode(&x.w, 0, &q);
    question_ask(&x);
    list_partition_reassignments_response_decode(&x.body, 0, &x.arena, &a);
    assert_int_equal(a.error_code, 0);
    for (uint32_t i = 0; i < a.topics.n; i++) m.partitions += a.topics.at[i].partitions.n;
    if (m.partitions > 0) {
        const struct list_partition_reassignments_partition_result *p =
            &a.topics.at[0].partitions.at[0];
        m.first = (struct reassigned){ p->adding.n > 0 ? p->adding.at[0] : -1,
                                       p->removing.n > 0 ? p->removing.at[0] : -1, p->replicas.n };
    }
    question_end(&x);
    return m;
}

static bool nothing_moves(void *arg)
{
    return list_moves(arg).partitions == 0;
}

/* A broker that leads nothing of the one partition: replicas are on two of three. */
static int32_t other_than(struct scene *s, int32_t broker)
{
    for (int32_t n = 1; n <= BROKERS; n++)
        if (n != broker && flotilla_hosted(s->f, n) == 0) return n;
    return -1;
}

TEST(a_replica_moves_and_the_list_says_so_until_it_is_there)
{
    struct scene *s = *state;
    create(s, "t", 1, 1);
    int32_t from = flotilla_partition_leader(s->f, "t", 0), to = other_than(s, from);
    assert_int_equal(list_moves(s).partitions, 0);
    assert_int_equal(assign(s, 0, &to, 1, true), 0);
    struct moves m = list_moves(s);
    assert_int_equal(m.partitions, 1);
    assert_int_equal(m.first.adding, to);
    assert_int_equal(m.first.removing, from);
    assert_int_equal(m.first.replicas, 2);
    assert_true(flotilla_run_until(s->f, nothing_moves, s, 30000));
    assert_int_equal(flotilla_partition_leader(s->f, "t", 0), to);
}

TEST(a_move_that_waits_for_a_broker_can_be_stopped)
{
    struct scene *s = *state;
    create(s, "t", 1, 1);
    int32_t from = flotilla_partition_leader(s->f, "t", 0), to = other_than(s, from);
    assert_int_equal(assign(s, 0, NULL, 0, true), KAFKA_NO_REASSIGNMENT_IN_PROGRESS);
    flotilla_kill(s->f, BROKER(to), SIM_POWER_LOSS);
    assert_int_equal(assign(s, 0, &to, 1, true), 0);
    flotilla_run(s->f, 3000);
    assert_int_equal(list_moves(s).partitions, 1);
    assert_int_equal(flotilla_partition_leader(s->f, "t", 0), from);
    assert_int_equal(assign(s, 0, NULL, 0, true), 0);
    flotilla_start(s->f, BROKER(to));
    assert_true(flotilla_run_until(s->f, nothing_moves, s, 60000));
    assert_int_equal(flotilla_partition_leader(s->f, "t", 0), from);
}

TEST(a_move_that_is_cancelled_half_way_returns_to_the_original_replica)
{
    struct scene *s = *state;
    create(s, "t", 1, 1);
    int32_t from = flotilla_partition_leader(s->f, "t", 0), to = other_than(s, from);
    int32_t away = 1 + 2 + 3 - from - to;
    flotilla_kill(s->f, BROKER(away), SIM_POWER_LOSS);
    assert_int_equal(assign(s, 0, (int32_t[]){ to, away }, 2, true), 0);
    flotilla_run(s->f, 5000);
    assert_int_equal(assign(s, 0, NULL, 0, true), 0);
    flotilla_start(s->f, BROKER(away));
    assert_true(flotilla_run_until(s->f, nothing_moves, s, 60000));
    flotilla_run(s->f, 5000);
    assert_int_equal(flotilla_hosted(s->f, from), 1);
    assert_int_equal(flotilla_hosted(s->f, to), 0);
    assert_int_equal(flotilla_hosted(s->f, away), 0);
}

/* Clients were told of a leader that is no replica, and of nobody in sync. */
TEST(who_leaves_is_a_replica_and_in_sync_until_it_has_left)
{
    struct scene *s = *state;
    struct question x;
    struct metadata_request q;
    struct metadata_response a;
    create(s, "t", 1, 1);
    int32_t from = flotilla_partition_leader(s->f, "t", 0), to = other_than(s, from);
    flotilla_kill(s->f, BROKER(to), SIM_POWER_LOSS);
    assert_int_equal(assign(s, 0, &to, 1, true), 0);
    flotilla_run(s->f, 3000);
    question_begin(&x, s->k, someone(s), API_METADATA, 12);
    metadata_request_init(&q);
    q.topics.is_null = true;
    metadata_request_encode(&x.w, 12, &q);
    question_ask(&x);
    metadata_response_decode(&x.body, 12, &x.arena, &a);
    assert_int_equal(a.topics.at->partitions.at->replica_nodes.n, 2);
    assert_int_equal(a.topics.at->partitions.at->replica_nodes.at[0], to);
    assert_int_equal(a.topics.at->partitions.at->isr_nodes.n, 1);
    assert_int_equal(a.topics.at->partitions.at->isr_nodes.at[0], from);
    question_end(&x);
}

TEST(a_partition_that_was_moved_in_a_small_cluster_still_grows_with_it)
{
    struct scene s = { .f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 1,
                                                                     .brokers = BROKERS }) };
    flotilla_start(s.f, CONTROLLER(1));
    flotilla_start(s.f, BROKER(1));
    flotilla_start(s.f, BROKER(2));
    flotilla_settle(s.f, 20000);
    s.k = kafka_new(s.f, "client", (int[]){ 1, 2, 0 });
    create(&s, "t", 1, -1);
    int32_t to = 3 - flotilla_partition_leader(s.f, "t", 0);
    assert_int_equal(assign(&s, 0, &to, 1, true), 0);
    assert_true(flotilla_run_until(s.f, nothing_moves, &s, 30000));
    flotilla_start(s.f, BROKER(3));
    flotilla_run(s.f, 10000);
    assert_int_equal(flotilla_hosted(s.f, 3), 1);
    kafka_free(s.k);
    flotilla_free(s.f);
}

TEST(an_assignment_that_cannot_be_is_refused_with_kafkas_code)
{
    struct scene *s = *state;
    create(s, "t", 1, 1);
    assert_int_equal(assign(s, 1, (int32_t[]){ 1 }, 1, true), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
    assert_int_equal(assign(s, 0, (int32_t[]){ 1, 1 }, 2, true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(assign(s, 0, (int32_t[]){ 77 }, 1, true), KAFKA_INVALID_REPLICA_ASSIGNMENT);
    assert_int_equal(assign(s, 0, (int32_t[]){ 1, 2, 3 }, 3, false),
                     KAFKA_INVALID_REPLICATION_FACTOR);
}

/* What an array of n numbers takes of an arena: it is made larger step by step (proto/wire.h). */
static size_t bytes_of(uint32_t n)
{
    size_t numbers = 0;
    for (uint32_t room = ARRAY_ROOM_FIRST; room < n; room *= 2) numbers += room;
    return ((numbers + n) * sizeof(int32_t) + 15) / 16 * 16;
}

/* Decoded it fits into a request's memory to the last bytes, so that nothing is left to do it with. */
TEST(a_request_that_leaves_no_memory_ends_its_connection_alone)
{
    enum { TOPICS = 1000000 };
    struct scene *s = *state;
    struct question x;
    struct list_partition_reassignments_request q;
    struct list_partition_reassignments_topic *topics = calloc(TOPICS, sizeof *topics);
    int32_t *numbers = calloc(TOPICS, sizeof *numbers);
    list_partition_reassignments_request_init(&q);
    q.topics.is_null = false;
    q.topics.at = topics;
    q.topics.n = TOPICS;
    size_t left = LIMIT_REQUEST_ARENA_BYTES;
    for (size_t room = ARRAY_ROOM_FIRST; room < TOPICS; room *= 2) left -= room * sizeof *topics;
    left -= TOPICS * sizeof *topics;
    for (uint32_t i = 0, n; i < TOPICS && left >= 16; i++, left -= bytes_of(n)) {
        for (n = 0; bytes_of(n + 4) <= left; n += 4) continue;
        topics[i].partitions = (struct int32_array){ numbers, n, false };
    }
    question_begin(&x, s->k, someone(s), API_LIST_PARTITION_REASSIGNMENTS, 0);
    size_t header_bytes = x.w.size_bytes;
    list_partition_reassignments_request_encode(&x.w, 0, &q);
    assert_true(x.w.size_bytes - header_bytes < MIB(8));
    question_send(&x, 20000);
    question_wait(&x);
    assert_int_not_equal(x.result, STATUS_OK);
    question_end(&x);
    assert_true(flotilla_is_alive(s->f, BROKER((int)someone(s) + 1)));
    free(numbers);
    free(topics);
}

/* ---- who leads ---- */

static struct elect_leaders_partition_result elect(struct scene *s, struct question *x,
                                                   int8_t election_type, int32_t partition)
{
    struct elect_leaders_request q;
    struct elect_leaders_response a;
    struct elect_leaders_topic t = { .name = slice_of_text("t") };
    question_begin(x, s->k, someone(s), API_ELECT_LEADERS, 2);
    elect_leaders_request_init(&q);
    q.election_type = election_type;
    t.partitions = (struct int32_array){ &partition, 1, false };
    q.topics.at = &t;
    q.topics.n = 1;
    q.timeout_ms = 15000;
    elect_leaders_request_encode(&x->w, 2, &q);
    question_ask(x);
    elect_leaders_response_decode(&x->body, 2, &x->arena, &a);
    assert_int_equal(a.error_code, 0);
    return a.topics.at[0].partitions.at[0];
}

static int elected(struct scene *s, int8_t election_type, int32_t partition)
{
    struct question x;
    int error = elect(s, &x, election_type, partition).error_code;
    question_end(&x);
    return error;
}

TEST(the_preferred_replica_leads_when_the_answer_comes)
{
    struct scene *s = *state;
    create(s, "t", 1, 3);
    int32_t leader = flotilla_partition_leader(s->f, "t", 0);
    assert_int_equal(elected(s, 0, 0), KAFKA_ELECTION_NOT_NEEDED);
    int32_t order[BROKERS] = { leader % BROKERS + 1, leader, (leader + 1) % BROKERS + 1 };
    assert_int_equal(assign(s, 0, order, BROKERS, true), 0);
    assert_int_equal(elected(s, 0, 0), 0);
    assert_int_equal(flotilla_partition_leader(s->f, "t", 0), order[0]);
    flotilla_kill(s->f, BROKER(order[0]), SIM_POWER_LOSS);
    flotilla_run(s->f, 15000);
    assert_int_equal(elected(s, 0, 0), KAFKA_PREFERRED_LEADER_NOT_AVAILABLE);
    assert_int_equal(elected(s, 0, 5), KAFKA_UNKNOWN_TOPIC_OR_PARTITION);
}

TEST(a_preferred_replica_without_room_is_not_elected_until_it_has_some)
{
    struct scene *s = *state;
    struct question x;
    create(s, "t", 1, 3);
    int32_t leader = flotilla_partition_leader(s->f, "t", 0);
    int32_t order[BROKERS] = { leader % BROKERS + 1, leader, (leader + 1) % BROKERS + 1 };
    struct sim_disk *d = flotilla_disk(s->f, BROKER(order[0]));
    sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d) - KIB(900));
    flotilla_run(s->f, 7000);
    assert_int_equal(assign(s, 0, order, BROKERS, true), 0);
    struct elect_leaders_partition_result r = elect(s, &x, 0, 0);
    assert_int_equal(r.error_code, KAFKA_PREFERRED_LEADER_NOT_AVAILABLE);
    assert_non_null(memmem(r.error_message.at, r.error_message.n, "low on disk", 11));
    question_end(&x);
    assert_int_equal(flotilla_partition_leader(s->f, "t", 0), leader);

    sim_disk_set_others(d, 0);
    flotilla_run(s->f, 3000);
    assert_int_equal(elected(s, 0, 0), 0);
    assert_int_equal(flotilla_partition_leader(s->f, "t", 0), order[0]);
}

TEST(an_unclean_election_is_refused_and_says_what_there_is_instead)
{
    struct scene *s = *state;
    struct question x;
    create(s, "t", 1, 1);
    assert_int_equal(elected(s, 1, 0), KAFKA_ELECTION_NOT_NEEDED);
    flotilla_kill(s->f, BROKER(flotilla_partition_leader(s->f, "t", 0)), SIM_POWER_LOSS);
    flotilla_run(s->f, 15000);
    struct elect_leaders_partition_result r = elect(s, &x, 1, 0);
    assert_int_equal(r.error_code, KAFKA_ELIGIBLE_LEADERS_NOT_AVAILABLE);
    assert_non_null(memmem(r.error_message.at, r.error_message.n, "partition recover", 17));
    question_end(&x);
}

/* ---- who is there ---- */

TEST(the_quorum_has_its_voters_and_the_brokers_that_follow)
{
    struct scene *s = *state;
    struct question x;
    struct describe_quorum_request q;
    struct describe_quorum_response a;
    struct describe_quorum_partition p = { .index = 0 };
    struct describe_quorum_topic t = { .name = slice_of_text("__cluster_metadata") };
    flotilla_run(s->f, 5000);
    question_begin(&x, s->k, someone(s), API_DESCRIBE_QUORUM, 2);
    describe_quorum_request_init(&q);
    t.partitions.at = &p;
    q.topics.at = &t;
    t.partitions.n = q.topics.n = 1;
    describe_quorum_request_encode(&x.w, 2, &q);
    question_ask(&x);
    describe_quorum_response_decode(&x.body, 2, &x.arena, &a);
    const struct describe_quorum_partition_result *r = &a.topics.at[0].partitions.at[0];
    assert_int_equal(a.error_code, 0);
    assert_int_equal(r->leader_id, 1);
    assert_int_equal(r->voters.n, 1);
    assert_int_equal(r->voters.at[0].end_offset, r->high_watermark);
    assert_int_equal(r->observers.n, BROKERS);
    for (uint32_t i = 0; i < r->observers.n; i++)
        assert_int_equal(r->observers.at[i].end_offset, r->high_watermark);
    assert_int_equal(a.nodes.n, 1);
    assert_true(slice_equal_text(a.nodes.at[0].listeners.at[0].name, "CONTROL")); /* upper case */
    question_end(&x);
}

static int unregister(struct scene *s, int32_t broker)
{
    struct question x;
    struct unregister_broker_request q = { .broker_id = broker };
    struct unregister_broker_response a;
    question_begin(&x, s->k, someone(s), API_UNREGISTER_BROKER, 0);
    unregister_broker_request_encode(&x.w, 0, &q);
    question_ask(&x);
    unregister_broker_response_decode(&x.body, 0, &x.arena, &a);
    int error = a.error_code;
    question_end(&x);
    return error;
}

TEST(a_broker_without_replicas_is_forgotten)
{
    struct scene *s = *state;
    create(s, "t", 1, 3);
    flotilla_kill(s->f, BROKER(3), SIM_POWER_LOSS);
    assert_int_equal(unregister(s, 9), KAFKA_BROKER_ID_NOT_REGISTERED);
    assert_int_equal(unregister(s, 3), KAFKA_INVALID_REQUEST);
    assert_int_equal(assign(s, 0, (int32_t[]){ 1, 2 }, 2, true), 0);
    assert_true(flotilla_run_until(s->f, nothing_moves, s, 60000));
    assert_int_equal(unregister(s, 3), 0);
    assert_int_equal(unregister(s, 3), KAFKA_BROKER_ID_NOT_REGISTERED);
}

/* ---- the data folder ---- */

TEST(the_data_folder_says_what_lies_in_it)
{
    struct scene *s = *state;
    struct question x;
    struct describe_log_dirs_request q;
    struct describe_log_dirs_response a;
    create(s, "t", 2, 3);
    struct kafka_writer *w = kafka_writer_new(s->k, "w", "t", 1, (struct sim_range){ 1, 2 });
    assert_true(kafka_writer_run(w, 50, 20000));
    for (int16_t version = 1; version <= 5; version++) {
        question_begin(&x, s->k, someone(s), API_DESCRIBE_LOG_DIRS, version);
        describe_log_dirs_request_init(&q);
        q.topics.is_null = true;
        describe_log_dirs_request_encode(&x.w, version, &q);
        question_ask(&x);
        describe_log_dirs_response_decode(&x.body, version, &x.arena, &a);
        assert_int_equal(a.results.n, 1);
        const struct describe_log_dirs_result *r = &a.results.at[0];
        assert_int_equal(r->topics.n, 1);
        assert_int_equal(r->topics.at[0].partitions.n, 2);
        assert_true(r->topics.at[0].partitions.at[1].size_bytes >
                    r->topics.at[0].partitions.at[0].size_bytes);
        if (version >= 4) assert_in_range(r->usable_bytes, 1, r->total_bytes);
        question_end(&x);
    }
}

/* ---- configurations ---- */

struct value {
    int8_t source;
    char text[64];
};

static struct value value_of(struct scene *s, int8_t type, const char *resource, const char *name)
{
    struct question x;
    struct describe_configs_request q;
    struct describe_configs_response a;
    struct slice key = slice_of_text(name);
    struct describe_configs_resource r = { .type = type, .name = slice_of_text(resource) };
    struct value v = { .source = -1 };
    bool is_own = type == TYPE_BROKER && resource[0] != '\0'; /* a broker describes itself */
    question_begin(&x, s->k, is_own ? (size_t)(resource[0] - '1') : someone(s),
                   API_DESCRIBE_CONFIGS, 4);
    describe_configs_request_init(&q);
    r.keys = (struct string_array){ &key, 1, false };
    q.resources.at = &r;
    q.resources.n = 1;
    describe_configs_request_encode(&x.w, 4, &q);
    question_ask(&x);
    describe_configs_response_decode(&x.body, 4, &x.arena, &a);
    assert_int_equal(a.results.at[0].error_code, 0);
    if (a.results.at[0].configs.n == 1) {
        v.source = a.results.at[0].configs.at[0].source;
        slice_to_text(a.results.at[0].configs.at[0].value, v.text, sizeof v.text);
    }
    question_end(&x);
    return v;
}

static void assert_value(struct scene *s, int8_t type, const char *resource, const char *name,
                         const char *text, int8_t source)
{
    struct value v = value_of(s, type, resource, name);
    assert_string_equal(v.text, text);
    assert_int_equal(v.source, source);
}

static int alter_whole(struct scene *s, int8_t type, const char *resource, const char *name,
                       const char *value)
{
    struct question x;
    struct alter_configs_request q;
    struct alter_configs_response a;
    struct alter_configs_config c = { slice_of_text(name), slice_of_text(value) };
    struct alter_configs_resource r = { .type = type, .name = slice_of_text(resource) };
    question_begin(&x, s->k, someone(s), API_ALTER_CONFIGS, 2);
    alter_configs_request_init(&q);
    r.configs.at = &c;
    q.resources.at = &r;
    r.configs.n = q.resources.n = 1;
    alter_configs_request_encode(&x.w, 2, &q);
    question_ask(&x);
    alter_configs_response_decode(&x.body, 2, &x.arena, &a);
    assert_int_equal(a.responses.n, 1);
    assert_int_equal(a.responses.at[0].type, type);
    int error = a.responses.at[0].error_code;
    question_end(&x);
    flotilla_run(s->f, 500);
    return error;
}

TEST(what_the_old_request_does_not_name_goes_back_to_its_default)
{
    struct scene *s = *state;
    create(s, "t", 1, 1);
    assert_int_equal(alter_whole(s, TYPE_TOPIC, "t", "retention.ms", "1234567"), 0);
    assert_value(s, TYPE_TOPIC, "t", "retention.ms", "1234567", 1);
    assert_int_equal(alter_whole(s, TYPE_TOPIC, "t", "retention.bytes", "77777777"), 0);
    assert_value(s, TYPE_TOPIC, "t", "retention.ms", "604800000", 5);
    assert_value(s, TYPE_TOPIC, "t", "retention.bytes", "77777777", 1);
    assert_int_equal(alter_whole(s, TYPE_TOPIC, "t", "retention.bytes", "x"), KAFKA_INVALID_CONFIG);
    assert_value(s, TYPE_TOPIC, "t", "retention.bytes", "77777777", 1);
}

TEST(what_is_set_for_all_brokers_holds_for_topics_that_say_nothing)
{
    struct scene *s = *state;
    create(s, "t", 1, 1);
    assert_int_equal(alter_whole(s, TYPE_BROKER, "", "log.retention.ms", "1234567"), 0);
    assert_value(s, TYPE_TOPIC, "t", "retention.ms", "1234567", 3);
    assert_value(s, TYPE_BROKER, "", "log.retention.ms", "1234567", 3);
    assert_value(s, TYPE_BROKER, "1", "log.retention.ms", "1234567", 3);
    assert_int_equal(alter_whole(s, TYPE_TOPIC, "t", "retention.ms", "99"), 0);
    assert_value(s, TYPE_TOPIC, "t", "retention.ms", "99", 1);
    assert_int_equal(alter_whole(s, TYPE_BROKER, "", "num.io.threads", "8"), KAFKA_INVALID_CONFIG);
    assert_int_equal(alter_whole(s, TYPE_BROKER, "1", "log.retention.ms", "1"),
                     KAFKA_INVALID_REQUEST);
}

static int delete_config(struct scene *s, int8_t type, const char *resource, const char *name)
{
    struct question x;
    struct incremental_alter_configs_request q;
    struct incremental_alter_configs_response a;
    struct incremental_alter_configs_config c = { .name = slice_of_text(name), .operation = 1 };
    struct incremental_alter_configs_resource r = { .type = type, .name = slice_of_text(resource) };
    question_begin(&x, s->k, someone(s), API_INCREMENTAL_ALTER_CONFIGS, 1);
    incremental_alter_configs_request_init(&q);
    c.value = SLICE_NULL;
    r.configs.at = &c;
    q.resources.at = &r;
    r.configs.n = q.resources.n = 1;
    incremental_alter_configs_request_encode(&x.w, 1, &q);
    question_ask(&x);
    incremental_alter_configs_response_decode(&x.body, 1, &x.arena, &a);
    int error = a.responses.at[0].error_code;
    question_end(&x);
    return error;
}

/* As kafka-reassign-partitions does after each move. */
TEST(throttles_that_nobody_has_are_cleared)
{
    struct scene *s = *state;
    create(s, "t", 1, 1);
    assert_int_equal(alter_whole(s, TYPE_BROKER, "", "log.retention.ms", "1234567"), 0);
    assert_int_equal(delete_config(s, TYPE_TOPIC, "t", "leader.replication.throttled.replicas"), 0);
    assert_int_equal(delete_config(s, TYPE_BROKER, "1", "leader.replication.throttled.rate"), 0);
    assert_int_equal(delete_config(s, TYPE_BROKER, "1", "log.retention.ms"), 0);
    assert_value(s, TYPE_BROKER, "1", "log.retention.ms", "1234567",
                 3); /* that one is all brokers' */
}

static uint32_t resources(struct scene *s, int16_t version, int8_t type)
{
    struct question x;
    struct list_config_resources_request q;
    struct list_config_resources_response a;
    question_begin(&x, s->k, someone(s), API_LIST_CONFIG_RESOURCES, version);
    list_config_resources_request_init(&q);
    if (type != 0) q.types = (struct int8_array){ &type, 1, false };
    list_config_resources_request_encode(&x.w, version, &q);
    question_ask(&x);
    list_config_resources_response_decode(&x.body, version, &x.arena, &a);
    uint32_t n = a.error_code == 0 ? a.resources.n : UINT32_MAX;
    question_end(&x);
    return n;
}

TEST(what_can_be_configured_is_listed_by_kind)
{
    struct scene *s = *state;
    create(s, "t", 1, 1);
    assert_int_equal(resources(s, 1, 0), 1 + BROKERS);
    assert_int_equal(resources(s, 1, TYPE_TOPIC), 1);
    assert_int_equal(resources(s, 1, TYPE_BROKER), BROKERS);
    assert_int_equal(resources(s, 1, 16), 0);
    assert_int_equal(resources(s, 1, 3), UINT32_MAX); /* there is no such kind */
    assert_int_equal(resources(s, 0, 0), 0);          /* client metrics alone */
}

/* ---- orderly restarts ---- */

/* Somebody who changes a topic again and again, at one broker, until that hangs up or he is told to end. */
struct changer {
    struct kafka_request request;
    struct scene *scene;
    size_t at;
    int done;
    bool is_over, has_ended;
    char complaint[256]; /* the last one */
};

static void changer_on_answer(struct kafka_request *r, enum status result, struct reader *body);

static void changer_ask(struct changer *x)
{
    struct writer w;
    struct incremental_alter_configs_request q;
    struct incremental_alter_configs_config c = { .name = slice_of_text("retention.ms"),
                                                  .value = slice_of_text("3600000") };
    struct incremental_alter_configs_resource r = { .type = TYPE_TOPIC,
                                                    .name = slice_of_text("t") };
    kafka_begin_as(x->scene->k, &x->request, x->at, API_INCREMENTAL_ALTER_CONFIGS, 1, &w);
    incremental_alter_configs_request_init(&q);
    r.configs.at = &c;
    q.resources.at = &r;
    r.configs.n = q.resources.n = 1;
    incremental_alter_configs_request_encode(&w, 1, &q);
    kafka_send(&x->request, &w, 20000, changer_on_answer);
}

static void changer_on_answer(struct kafka_request *r, enum status result, struct reader *body)
{
    struct changer *x = CONTAINER_OF(r, struct changer, request);
    struct incremental_alter_configs_response a;
    struct arena arena;
    x->has_ended = x->is_over || result != STATUS_OK;
    if (result != STATUS_OK) return;
    arena_init(&arena, MIB(1));
    incremental_alter_configs_response_decode(body, 1, &arena, &a);
    if (a.responses.at[0].error_code != 0)
        slice_to_text(a.responses.at[0].error_message, x->complaint, sizeof x->complaint);
    arena_close(&arena);
    x->done++;
    if (!x->has_ended) changer_ask(x);
}

static bool changer_has_ended(void *arg)
{
    return ((struct changer *)arg)->has_ended;
}

static void while_it_stops(struct scene *s, int node, struct changer *x)
{
    x->scene = s;
    changer_ask(x);
    flotilla_run(s->f, 500);
    int before = x->done;
    assert_true(before > 0);
    flotilla_stop(s->f, node);
    x->is_over = true;
    assert_true(flotilla_run_until(s->f, changer_has_ended, x, 30000));
    assert_true(x->done > before);
}

TEST(a_broker_that_stops_passes_changes_on_for_as_long_as_it_is_there)
{
    struct scene *s = *state;
    struct changer x = { .at = 0 };
    create(s, "t", 1, 3);
    while_it_stops(s, BROKER(1), &x);
    assert_string_equal(x.complaint, "");
}

TEST_WITH(changes_go_on_while_the_leading_controller_stops, NULL, NULL)
{
    struct scene s = { .f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 3,
                                                                     .brokers = BROKERS }) };
    struct changer x = { .at = 0 };
    flotilla_start_all(s.f);
    flotilla_settle(s.f, 20000);
    s.k = kafka_new(s.f, "client", (int[]){ 1, 2, 3, 0 });
    create(&s, "t", 1, 3);
    while_it_stops(&s, CONTROLLER(flotilla_leader(s.f)), &x);
    assert_string_equal(x.complaint, "");
    kafka_free(s.k);
    flotilla_free(s.f);
}

/* Two brokers are asked at once, as by the first members of the first consumer group: one of them is later. */
TEST(who_makes_a_topic_that_another_has_just_made_does_not_complain)
{
    struct scene *s = *state;
    struct question x[2];
    struct metadata_topic t;
    struct metadata_request q;
    metadata_topic_init(&t);
    t.name = slice_of_text("new");
    metadata_request_init(&q);
    q.topics = (struct metadata_topic_array){ .at = &t, .n = 1 };
    for (size_t i = 0; i < 2; i++) link_redial_now(s->k->brokers[i].link);
    flotilla_run(s->f, 100); /* both are connected: a dial may take longer than a topic */
    for (size_t i = 0; i < 2; i++) {
        question_begin(&x[i], s->k, i, API_METADATA, 12);
        metadata_request_encode(&x[i].w, 12, &q);
        question_send(&x[i], 20000);
    }
    for (size_t i = 0; i < 2; i++) {
        struct metadata_response a;
        question_wait(&x[i]);
        metadata_response_decode(&x[i].body, 12, &x[i].arena, &a);
        assert_int_equal(a.topics.at[0].error_code, KAFKA_LEADER_NOT_AVAILABLE);
        question_end(&x[i]);
    }
    flotilla_run(s->f, 5000);
    assert_true(flotilla_partition_leader(s->f, "new", 0) > 0);
    for (int n = 1; n <= BROKERS; n++)
        assert_int_equal(sim_process_trace_count(flotilla_process(s->f, BROKER(n)),
                                                 "topic creation failed"),
                         0);
}

TEST_FIXTURE(setup, teardown)
