/* Clients who ask for what makes no sense, in the middle of a storm: each gets an error, and nobody else
 * notices. They write to a topic of their own. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "broker/group/coordinator.h"
#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "proto/gen/alter_partition_reassignments.h"
#include "proto/gen/api.h"
#include "proto/gen/api_versions.h"
#include "proto/gen/consumer_group_heartbeat.h"
#include "proto/gen/create_topics.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/delete_records.h"
#include "proto/gen/delete_topics.h"
#include "proto/gen/describe_cluster.h"
#include "proto/gen/elect_leaders.h"
#include "proto/gen/fetch.h"
#include "proto/gen/init_producer_id.h"
#include "proto/gen/join_group.h"
#include "proto/gen/list_offsets.h"
#include "proto/gen/metadata.h"
#include "proto/gen/offset_commit.h"
#include "proto/gen/offset_delete.h"
#include "proto/gen/produce.h"
#include "proto/gen/unregister_broker.h"
#include "proto/record.h"
#include "tests/sim/cluster/flotilla_crew.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/random/storm.h"

#define TOPIC "strangers"
#define TOPIC_BY_ASKING "made-by-asking"
/* All groups that are named here have one coordinator. */
#define GROUP "strangers"
#define MEMBER "one-of-them"
enum { ANSWER_MS = 4000, HOUR_MS = 3600 * 1000, TOO_MANY_BYTES = 1200 << 10, MAKING_MS = 15000 };

struct strangers {
    struct kafka *controllers; /* a client that takes controllers for its brokers */
    int32_t session;           /* of fetches, that somebody has begun */
    size_t session_at;         /* the broker that knows it */
    uint64_t asked_ms;         /* when somebody asked for a topic that is made for that */
};

/* One question under way; frees itself. */
struct stranger {
    struct kafka_request request;
    struct storm *s;
    const struct oddity *about;
};

/* ---- Produce ---- */

struct odd_batch {
    int16_t acks;
    int16_t epoch; /* with it the batch is an idempotent producer's */
    int32_t sequence;
    uint16_t attributes;
    int64_t ahead_ms;
    size_t bytes;
    bool is_damaged;
};

static struct buf *batch_of(struct stranger *x, const struct odd_batch *o)
{
    size_t n = o->bytes > 0 ? o->bytes : 8;
    uint8_t *value = calloc(1, n);
    ASSERT(value != NULL);
    struct record r = { .timestamp_ms = env_wall_ms(x->s->k->env) + o->ahead_ms,
                        .key = SLICE_NULL,
                        .value = slice_of(value, n) };
    struct record_batch_options plain = RECORD_BATCH_PLAIN;
    if (o->epoch > 0)
        plain = (struct record_batch_options){ 77, o->epoch, o->sequence, o->attributes };
    plain.attributes = o->attributes;
    struct buf *b = record_batch_new(NULL, &r, 1, plain);
    free(value);
    if (o->is_damaged) b->bytes[b->size_bytes - 2] ^= 1;
    return b;
}

static void produce(struct stranger *x, struct writer *w, const struct odd_batch *o)
{
    struct buf *b = batch_of(x, o);
    struct piece piece = { b, buf_slice(b) };
    struct produce_request q;
    struct produce_topic t;
    struct produce_partition p;
    produce_request_init(&q);
    produce_topic_init(&t);
    produce_partition_init(&p);
    p.records = records_of(&piece);
    t.name = slice_of_text(TOPIC);
    t.partitions = (struct produce_partition_array){ .at = &p, .n = 1 };
    q.transactional_id = SLICE_NULL;
    q.acks = o->acks != 0 ? o->acks : -1;
    q.timeout_ms = ANSWER_MS;
    q.topics = (struct produce_topic_array){ .at = &t, .n = 1 };
    produce_request_encode(w, x->request.version, &q);
    buf_unref(b);
}

#define ODD_BATCH(name, ...)                                                                       \
    static void name(struct stranger *x, struct writer *w)                                         \
    {                                                                                              \
        produce(x, w, &(struct odd_batch){ __VA_ARGS__ });                                         \
    }
ODD_BATCH(damaged, .is_damaged = true)
ODD_BATCH(unknown_codec, .attributes = 7)
ODD_BATCH(control_batch, .attributes = BATCH_CONTROL)
ODD_BATCH(from_the_future, .ahead_ms = 20 * HOUR_MS)
ODD_BATCH(two_acks, .acks = 2)
ODD_BATCH(too_large, .bytes = TOO_MANY_BYTES)
ODD_BATCH(out_of_order, .epoch = 500, .sequence = 1 + (int32_t)storm_dice(x->s, 1000))
ODD_BATCH(any_epoch, .epoch = 1 + (int16_t)storm_dice(x->s, 400))

/* ---- reading ---- */

struct odd_fetch {
    int32_t replica, epoch, session, session_epoch;
    int64_t offset;
};

static void fetch(struct stranger *x, struct writer *w, const struct odd_fetch *o)
{
    struct fetch_request q;
    struct fetch_topic t;
    struct fetch_partition p;
    fetch_request_init(&q);
    fetch_topic_init(&t);
    fetch_partition_init(&p);
    p.current_leader_epoch = o->epoch != 0 ? o->epoch : -1;
    p.fetch_offset = o->offset;
    p.max_bytes = 1;
    t.name = slice_of_text(TOPIC);
    t.partitions = (struct fetch_partition_array){ .at = &p, .n = 1 };
    q.replica_id = o->replica != 0 ? o->replica : -1;
    q.session_id = o->session;
    q.session_epoch = o->session_epoch - 1;
    q.max_bytes = 1;
    q.topics = (struct fetch_topic_array){ .at = &t, .n = 1 };
    fetch_request_encode(w, x->request.version, &q);
}

#define ODD_FETCH(name, ...)                                                                       \
    static void name(struct stranger *x, struct writer *w)                                         \
    {                                                                                              \
        fetch(x, w, &(struct odd_fetch){ __VA_ARGS__ });                                           \
    }
ODD_FETCH(beyond_the_end, .offset = INT64_C(1) << 40)
ODD_FETCH(future_epoch, .epoch = 1 << 20)
ODD_FETCH(past_epoch, .epoch = 1)
ODD_FETCH(as_a_replica, .replica = 1)
ODD_FETCH(unknown_session, .session = 77, .session_epoch = 2)
ODD_FETCH(begins_session, .session_epoch = 1)
ODD_FETCH(skips_in_session, .session = x->s->strangers->session, .session_epoch = 78)

/* A session goes by names or by ids, not by both. */
static void by_id_in_session(struct stranger *x, struct writer *w)
{
    struct fetch_request q;
    fetch_request_init(&q);
    q.session_id = x->s->strangers->session;
    q.session_epoch = 1;
    fetch_request_encode(w, x->request.version, &q);
}

static void note_session(struct stranger *x, struct reader *body)
{
    struct fetch_response a;
    struct arena arena;
    arena_init(&arena, MIB(1));
    fetch_response_decode(body, x->request.version, &arena, &a);
    if (a.session_id != 0) {
        x->s->strangers->session = a.session_id;
        x->s->strangers->session_at = x->request.at;
    }
    arena_close(&arena);
}

static void offset_of_nothing(struct stranger *x, struct writer *w)
{
    struct list_offsets_request q;
    struct list_offsets_topic t;
    struct list_offsets_partition p;
    list_offsets_request_init(&q);
    list_offsets_topic_init(&t);
    list_offsets_partition_init(&p);
    p.timestamp = -77;
    t.name = slice_of_text(TOPIC);
    t.partitions = (struct list_offsets_partition_array){ .at = &p, .n = 1 };
    q.replica_id = -1;
    q.topics = (struct list_offsets_topic_array){ .at = &t, .n = 1 };
    list_offsets_request_encode(w, x->request.version, &q);
}

/* ---- admin ---- */

struct odd_topic {
    const char *name, *config;
    int32_t partitions, broker;
    int16_t replication;
};

static void create(struct stranger *x, struct writer *w, const struct odd_topic *o)
{
    struct create_topics_request q;
    struct create_topics_topic t;
    struct create_topics_assignment a;
    struct create_topics_config c;
    int32_t broker = o->broker;
    create_topics_request_init(&q);
    create_topics_topic_init(&t);
    create_topics_assignment_init(&a);
    create_topics_config_init(&c);
    t.name = slice_of_text(o->name != NULL ? o->name : "never");
    t.num_partitions = o->partitions != 0 ? o->partitions : 1;
    t.replication_factor = o->replication != 0 ? o->replication : 1;
    if (o->broker != 0) {
        t.num_partitions = -1;
        t.replication_factor = -1;
        a.broker_ids.at = &broker;
        a.broker_ids.n = 1;
        t.assignments = (struct create_topics_assignment_array){ .at = &a, .n = 1 };
    }
    if (o->config != NULL) {
        c.name = slice_of_text(o->config);
        c.value = slice_of_text("1");
        t.configs = (struct create_topics_config_array){ .at = &c, .n = 1 };
    }
    q.topics = (struct create_topics_topic_array){ .at = &t, .n = 1 };
    q.timeout_ms = ANSWER_MS;
    create_topics_request_encode(w, x->request.version, &q);
}

#define ODD_TOPIC(name, ...)                                                                       \
    static void name(struct stranger *x, struct writer *w)                                         \
    {                                                                                              \
        create(x, w, &(struct odd_topic){ __VA_ARGS__ });                                          \
    }
ODD_TOPIC(no_name, .name = "a/b")
ODD_TOPIC(known_name, .name = TOPIC)
ODD_TOPIC(no_partitions, .partitions = -7)
ODD_TOPIC(too_many_replicas, .replication = 99)
ODD_TOPIC(on_no_broker, .broker = 77)
ODD_TOPIC(unknown_config, .config = "no.such.thing")

static void cluster_of(struct stranger *x, struct writer *w, int8_t endpoint_type)
{
    struct describe_cluster_request q;
    describe_cluster_request_init(&q);
    q.endpoint_type = endpoint_type;
    describe_cluster_request_encode(w, x->request.version, &q);
}

static void of_controllers(struct stranger *x, struct writer *w)
{
    cluster_of(x, w, 2);
}

static void of_nobody(struct stranger *x, struct writer *w)
{
    cluster_of(x, w, 7);
}

static void unregister_nobody(struct stranger *x, struct writer *w)
{
    struct unregister_broker_request q;
    unregister_broker_request_init(&q);
    q.broker_id = 77;
    unregister_broker_request_encode(w, x->request.version, &q);
}

/* Kafka's tools may ask controllers themselves (KIP-919); most of these do not lead. */
static void delete_nothing(struct stranger *x, struct writer *w)
{
    struct delete_topics_request q;
    struct slice name = slice_of_text("never");
    delete_topics_request_init(&q);
    q.topic_names.at = &name;
    q.topic_names.n = 1;
    q.timeout_ms = ANSWER_MS;
    delete_topics_request_encode(w, x->request.version, &q);
}

/* Nobody is to lose records that are kept by key. */
static void delete_kept_records(struct stranger *x, struct writer *w)
{
    struct delete_records_request q;
    struct delete_records_topic t;
    struct delete_records_partition p;
    delete_records_request_init(&q);
    delete_records_topic_init(&t);
    delete_records_partition_init(&p);
    p.offset = -1;
    t.name = slice_of_text(STORM_KEYS_TOPIC);
    t.partitions = (struct delete_records_partition_array){ .at = &p, .n = 1 };
    q.topics = (struct delete_records_topic_array){ .at = &t, .n = 1 };
    q.timeout_ms = ANSWER_MS;
    delete_records_request_encode(w, x->request.version, &q);
}

static void elect(struct stranger *x, struct writer *w, int8_t election_type)
{
    struct elect_leaders_request q;
    struct elect_leaders_topic t;
    int32_t partition = 0;
    elect_leaders_request_init(&q);
    elect_leaders_topic_init(&t);
    t.name = slice_of_text(TOPIC);
    t.partitions = (struct int32_array){ .at = &partition, .n = 1 };
    q.election_type = election_type;
    q.topics = (struct elect_leaders_topic_array){ .at = &t, .n = 1 };
    q.timeout_ms = ANSWER_MS;
    elect_leaders_request_encode(w, x->request.version, &q);
}

static void elect_who_leads(struct stranger *x, struct writer *w)
{
    elect(x, w, 0);
}

/* Whoever is there, with all that it lacks. */
static void elect_anybody(struct stranger *x, struct writer *w)
{
    elect(x, w, 1);
}

static void stop_moving(struct stranger *x, struct writer *w)
{
    struct alter_partition_reassignments_request q;
    struct alter_partition_reassignments_topic t;
    struct alter_partition_reassignments_partition p;
    alter_partition_reassignments_request_init(&q);
    alter_partition_reassignments_topic_init(&t);
    alter_partition_reassignments_partition_init(&p);
    t.name = slice_of_text(TOPIC);
    t.partitions = (struct alter_partition_reassignments_partition_array){ .at = &p, .n = 1 };
    q.topics = (struct alter_partition_reassignments_topic_array){ .at = &t, .n = 1 };
    q.timeout_ms = ANSWER_MS;
    alter_partition_reassignments_request_encode(w, x->request.version, &q);
}

/* ---- consumer groups ---- */

struct odd_join {
    const char *group;
    int32_t session_ms;
    uint32_t protocols;
};

static void join(struct stranger *x, struct writer *w, const struct odd_join *o)
{
    struct join_group_request q;
    struct join_group_protocol p;
    join_group_request_init(&q);
    join_group_protocol_init(&p);
    p.name = slice_of_text("range");
    p.metadata = slice_of_text("");
    q.group_id = slice_of_text(o->group);
    q.session_timeout_ms = o->session_ms;
    q.member_id = slice_of_text("");
    q.protocol_type = slice_of_text("consumer");
    q.protocols = (struct join_group_protocol_array){ .at = &p, .n = o->protocols };
    join_group_request_encode(w, x->request.version, &q);
}

#define ODD_JOIN(name, ...)                                                                        \
    static void name(struct stranger *x, struct writer *w)                                         \
    {                                                                                              \
        join(x, w, &(struct odd_join){ __VA_ARGS__ });                                             \
    }
ODD_JOIN(no_group, .group = "", .session_ms = 6000, .protocols = 1)
ODD_JOIN(no_protocol, .group = "nobody", .session_ms = 6000)
ODD_JOIN(no_patience, .group = "nobody", .session_ms = 1, .protocols = 1)

struct odd_beat {
    int32_t epoch;
    const char *assignor, *regex;
};

/* Of the one member that the group has, if it has joined. */
static void beat(struct stranger *x, struct writer *w, const struct odd_beat *o)
{
    struct consumer_group_heartbeat_request q;
    struct slice topic = slice_of_text(TOPIC);
    consumer_group_heartbeat_request_init(&q);
    q.group_id = slice_of_text(GROUP);
    q.member_id = slice_of_text(MEMBER);
    q.member_epoch = o->epoch;
    q.rebalance_timeout_ms = ANSWER_MS;
    q.subscribed_topic_names = (struct string_array){ .at = &topic, .n = 1 };
    if (o->assignor != NULL) q.server_assignor = slice_of_text(o->assignor);
    if (o->regex != NULL) q.subscribed_topic_regex = slice_of_text(o->regex);
    q.topic_partitions.is_null = false;
    consumer_group_heartbeat_request_encode(w, x->request.version, &q);
}

#define ODD_BEAT(name, ...)                                                                        \
    static void name(struct stranger *x, struct writer *w)                                         \
    {                                                                                              \
        beat(x, w, &(struct odd_beat){ __VA_ARGS__ });                                             \
    }
ODD_BEAT(joins, .epoch = 0)
ODD_BEAT(from_another_epoch, .epoch = 7777)
ODD_BEAT(unknown_assignor, .assignor = "fair")
ODD_BEAT(no_regex, .regex = "(")

struct odd_commit {
    const char *group, *member;
    int32_t generation;
    size_t metadata_bytes;
};

static void commit(struct stranger *x, struct writer *w, const struct odd_commit *o)
{
    struct offset_commit_request q;
    struct offset_commit_topic t;
    struct offset_commit_partition p;
    char *metadata = calloc(1, o->metadata_bytes + 1);
    ASSERT(metadata != NULL);
    memset(metadata, 'x', o->metadata_bytes);
    offset_commit_request_init(&q);
    offset_commit_topic_init(&t);
    offset_commit_partition_init(&p);
    p.committed_metadata = slice_of(metadata, o->metadata_bytes);
    t.name = slice_of_text(TOPIC);
    t.partitions = (struct offset_commit_partition_array){ .at = &p, .n = 1 };
    q.group_id = slice_of_text(o->group);
    q.member_id = slice_of_text(o->member != NULL ? o->member : "");
    q.generation_id_or_member_epoch = o->generation;
    q.topics = (struct offset_commit_topic_array){ .at = &t, .n = 1 };
    offset_commit_request_encode(w, x->request.version, &q);
    free(metadata);
}

#define ODD_COMMIT(name, ...)                                                                      \
    static void name(struct stranger *x, struct writer *w)                                         \
    {                                                                                              \
        commit(x, w, &(struct odd_commit){ __VA_ARGS__ });                                         \
    }
ODD_COMMIT(of_another_epoch, .group = GROUP, .member = MEMBER, .generation = 7777)
ODD_COMMIT(of_no_generation, .group = "nobody", .member = MEMBER, .generation = 7)
ODD_COMMIT(much_to_say, .group = "alone", .generation = -1, .metadata_bytes = 5000)

static void delete_group(struct stranger *x, struct writer *w, const char *name)
{
    struct delete_groups_request q;
    struct slice group = slice_of_text(name);
    delete_groups_request_init(&q);
    q.groups_names = (struct string_array){ .at = &group, .n = 1 };
    delete_groups_request_encode(w, x->request.version, &q);
}

static void delete_no_group(struct stranger *x, struct writer *w)
{
    delete_group(x, w, "nobody");
}

static void delete_their_group(struct stranger *x, struct writer *w)
{
    delete_group(x, w, GROUP);
}

static void forget_what_is_read(struct stranger *x, struct writer *w)
{
    struct offset_delete_request q;
    struct offset_delete_topic t;
    struct offset_delete_partition p;
    offset_delete_request_init(&q);
    offset_delete_topic_init(&t);
    offset_delete_partition_init(&p);
    t.name = slice_of_text(TOPIC);
    t.partitions = (struct offset_delete_partition_array){ .at = &p, .n = 1 };
    q.group_id = slice_of_text(GROUP);
    q.topics = (struct offset_delete_topic_array){ .at = &t, .n = 1 };
    offset_delete_request_encode(w, x->request.version, &q);
}

/* ---- clients ---- */

static void of_another_cluster(struct stranger *x, struct writer *w)
{
    struct api_versions_request q;
    api_versions_request_init(&q);
    q.client_software_name = slice_of_text("stranger");
    q.client_software_version = slice_of_text("1");
    q.cluster_id = slice_of_text("another");
    q.node_id = 1;
    api_versions_request_encode(w, x->request.version, &q);
}

/* It is created because somebody asks where it is. */
static void where_is_a_new_topic(struct stranger *x, struct writer *w)
{
    struct metadata_request q;
    struct metadata_topic t;
    metadata_request_init(&q);
    metadata_topic_init(&t);
    x->s->strangers->asked_ms = sim_now_ms(x->s->sim);
    t.name = slice_of_text(TOPIC_BY_ASKING);
    q.topics = (struct metadata_topic_array){ .at = &t, .n = 1 };
    q.allow_auto_topic_creation = true;
    metadata_request_encode(w, x->request.version, &q);
}

static void half_a_producer(struct stranger *x, struct writer *w)
{
    struct init_producer_id_request q;
    init_producer_id_request_init(&q);
    q.transactional_id = SLICE_NULL;
    q.producer_id = 77;
    q.producer_epoch = -1;
    init_producer_id_request_encode(w, x->request.version, &q);
}

/* ---- asking ---- */

/* The last versions that name topics, not their ids. */
enum { PRODUCE_VERSION = 12, FETCH_VERSION = 12 };

enum whom {
    LEADER, /* of the strangers' topic */
    KEYS_LEADER,
    COORDINATOR,
    WHO_KNOWS_SESSION,
    CONTROLLER,
};

static const struct oddity {
    int16_t key, version;
    void (*encode)(struct stranger *x, struct writer *w);
    enum whom whom;
} oddities[] = {
    { API_PRODUCE, PRODUCE_VERSION, damaged, LEADER },
    { API_PRODUCE, PRODUCE_VERSION, unknown_codec, LEADER },
    { API_PRODUCE, PRODUCE_VERSION, control_batch, LEADER },
    { API_PRODUCE, PRODUCE_VERSION, from_the_future, LEADER },
    { API_PRODUCE, PRODUCE_VERSION, two_acks, LEADER },
    { API_PRODUCE, PRODUCE_VERSION, too_large, LEADER },
    { API_PRODUCE, PRODUCE_VERSION, out_of_order, LEADER },
    { API_PRODUCE, PRODUCE_VERSION, any_epoch, LEADER },
    { API_FETCH, FETCH_VERSION, beyond_the_end, LEADER },
    { API_FETCH, FETCH_VERSION, future_epoch, LEADER },
    { API_FETCH, FETCH_VERSION, past_epoch, LEADER },
    { API_FETCH, FETCH_VERSION, unknown_session, LEADER },
    { API_FETCH, FETCH_VERSION, as_a_replica, LEADER },
    { API_FETCH, FETCH_VERSION, begins_session, LEADER },
    { API_FETCH, FETCH_VERSION, skips_in_session, WHO_KNOWS_SESSION },
    { API_FETCH, FETCH_VERSION + 1, by_id_in_session, WHO_KNOWS_SESSION },
    { API_LIST_OFFSETS, 8, offset_of_nothing, LEADER },
    { API_CREATE_TOPICS, 7, no_name, LEADER },
    { API_CREATE_TOPICS, 7, known_name, LEADER },
    { API_CREATE_TOPICS, 7, no_partitions, LEADER },
    { API_CREATE_TOPICS, 7, too_many_replicas, LEADER },
    { API_CREATE_TOPICS, 7, on_no_broker, LEADER },
    { API_CREATE_TOPICS, 7, unknown_config, LEADER },
    { API_DESCRIBE_CLUSTER, 2, of_controllers, LEADER },
    { API_DESCRIBE_CLUSTER, 2, of_nobody, LEADER },
    { API_DELETE_RECORDS, 2, delete_kept_records, KEYS_LEADER },
    { API_ELECT_LEADERS, 2, elect_who_leads, LEADER },
    { API_ELECT_LEADERS, 2, elect_anybody, LEADER },
    { API_ALTER_PARTITION_REASSIGNMENTS, 1, stop_moving, LEADER },
    { API_UNREGISTER_BROKER, 0, unregister_nobody, LEADER },
    { API_DELETE_TOPICS, 5, delete_nothing, CONTROLLER },
    { API_METADATA, 12, where_is_a_new_topic, LEADER },
    { API_INIT_PRODUCER_ID, 4, half_a_producer, LEADER },
    { API_API_VERSIONS, 5, of_another_cluster, LEADER },
    { API_JOIN_GROUP, 3, no_group, COORDINATOR },
    { API_JOIN_GROUP, 3, no_protocol, COORDINATOR },
    { API_JOIN_GROUP, 3, no_patience, COORDINATOR },
    { API_CONSUMER_GROUP_HEARTBEAT, 1, joins, COORDINATOR },
    { API_CONSUMER_GROUP_HEARTBEAT, 1, from_another_epoch, COORDINATOR },
    { API_OFFSET_COMMIT, 9, of_another_epoch, COORDINATOR },
    { API_OFFSET_DELETE, 0, forget_what_is_read, COORDINATOR },
    { API_DELETE_GROUPS, 2, delete_their_group, COORDINATOR },
    { API_CONSUMER_GROUP_HEARTBEAT, 1, unknown_assignor, COORDINATOR },
    { API_CONSUMER_GROUP_HEARTBEAT, 1, no_regex, COORDINATOR },
    { API_OFFSET_COMMIT, 8, of_no_generation, COORDINATOR },
    { API_OFFSET_COMMIT, 9, much_to_say, COORDINATOR },
    { API_DELETE_GROUPS, 2, delete_no_group, COORDINATOR },
};
enum { ODDITIES = sizeof oddities / sizeof *oddities };

static const struct oddity once_joined = { API_OFFSET_DELETE, 0, forget_what_is_read, COORDINATOR };

static void ask_one(struct storm *s, const struct oddity *o);

/* What is wrong with a batch is seen before it is taken. An idempotent producer may be right by chance. */
static void judge_produced(struct stranger *x, struct reader *body)
{
    if (x->about->encode == any_epoch || x->about->encode == out_of_order) return;
    struct produce_response a;
    struct arena arena;
    arena_init(&arena, MIB(1));
    produce_response_decode(body, x->request.version, &arena, &a);
    if (reader_done(body) != STATUS_OK || a.topics.at->partitions.at->error_code == 0)
        storm_fail(x->s, "a batch was taken that makes no sense: oddity %td", x->about - oddities);
    arena_close(&arena);
}

static void on_answer(struct kafka_request *r, enum status result, struct reader *body)
{
    struct stranger *x = CONTAINER_OF(r, struct stranger, request);
    if (result == STATUS_OK && x->about->key == API_PRODUCE) judge_produced(x, body);
    if (result == STATUS_OK && x->about->encode == begins_session) note_session(x, body);
    if (result == STATUS_OK && x->about->encode == joins) ask_one(x->s, &once_joined);
    free(x);
}

/* A broker, or a controller; 0: nobody is it now. */
static int node_for(struct storm *s, enum whom whom)
{
    switch (whom) {
    case LEADER: return flotilla_partition_leader(s->f, TOPIC, 0);
    case KEYS_LEADER: return flotilla_partition_leader(s->f, STORM_KEYS_TOPIC, 0);
    case COORDINATOR:
        return flotilla_partition_leader(s->f, CONSUMER_OFFSETS_TOPIC,
                                         coordinator_partition(slice_of_text(GROUP),
                                                               CREW_OFFSETS_PARTITIONS));
    case WHO_KNOWS_SESSION: return 0;
    case CONTROLLER: return 1 + (int)storm_dice(s, (uint64_t)flotilla_controllers(s->f));
    }
    UNREACHABLE();
}

static void ask_one(struct storm *s, const struct oddity *o)
{
    struct stranger *x = calloc(1, sizeof *x);
    struct kafka *k = o->whom == CONTROLLER ? s->strangers->controllers : s->k;
    int node = node_for(s, o->whom);
    size_t at =
        o->whom == WHO_KNOWS_SESSION ? s->strangers->session_at : kafka_at(k, node != 0 ? node : 1);
    struct writer w;
    ASSERT(x != NULL);
    x->s = s;
    x->about = o;
    kafka_begin_as(k, &x->request, at != SIZE_MAX ? at : 0, o->key, o->version, &w);
    o->encode(x, &w);
    kafka_send(&x->request, &w, ANSWER_MS, on_answer);
}

/* A few at once, from one oddity on, each at whom it concerns. */
static bool ask(struct storm *s, const int32_t *a)
{
    for (int i = 0; i < a[1]; i++) ask_one(s, &oddities[(a[0] + i) % ODDITIES]);
    return true;
}

/* ---- the part ---- */

static const struct verb verbs[] = {
    { "ask-nonsense",
      8,
      { { ARGUMENT_NUMBER, 0, ODDITIES - 1 }, { ARGUMENT_NUMBER, 1, 8 } },
      ask,
      false },
};

static void begin(struct storm *s)
{
    char why[256] = "";
    s->strangers = calloc(1, sizeof *s->strangers);
    ASSERT(s->strangers != NULL);
    s->strangers->controllers = kafka_new(s->f, "stranger", (int[]){ 0 });
    for (int i = 1; i <= flotilla_controllers(s->f); i++) {
        char name[32];
        kafka_learn_broker(s->strangers->controllers, i,
                           slice_of_text(flotilla_name(CONTROLLER(i), name)), 9190);
    }
    if (kafka_create_topic(s->k, TOPIC, 1, -1, 20000, why) != 0)
        storm_fail(s, "in fine weather no topic is created: %s", why);
    for (size_t i = 0; i < ODDITIES; i++)
        if (oddities[i].encode == begins_session) ask_one(s, &oddities[i]);
}

/* A broker that was asked for a topic may still ask the controllers when nobody waits any more. */
static void clear_away(struct storm *s)
{
    uint64_t asked_ms = s->strangers->asked_ms, now_ms = sim_now_ms(s->sim);
    storm_drop(s, TOPIC);
    if (asked_ms != 0 && now_ms < asked_ms + MAKING_MS)
        flotilla_run(s->f, asked_ms + MAKING_MS - now_ms);
    storm_drop(s, TOPIC_BY_ASKING);
}

static void end(struct storm *s)
{
    kafka_free(s->strangers->controllers);
    free(s->strangers);
}

const struct storm_part strangers_part = {
    .verbs = { .part = "strangers", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .begin = begin,
    .clear_away = clear_away,
    .end = end,
};
