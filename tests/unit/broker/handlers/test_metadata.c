/* What clients, and operators, are told when a cluster is born and when a broker dies. */
#include <string.h>

#include "proto/gen/metadata.h"
#include "proto/kafka_error_map.h"
#include "tests/lib/c/test.h"
#include "tests/unit/broker/agent/agent_fixture.h"

/* A client on the controller's host. */
struct asker {
    struct world *world;
    struct link *link;
    struct call call;
    bool is_answered, is_closed;
    struct arena arena;
    struct buf *bytes;
    struct metadata_response answer;
};

static void on_answer(struct call *c, enum status result, struct reader *body)
{
    struct asker *k = CONTAINER_OF(c, struct asker, call);
    assert_int_equal(result, STATUS_OK);
    k->bytes = buf_copy(NULL, read_rest(body));
    struct reader copy = reader_of(buf_slice(k->bytes));
    metadata_response_decode(&copy, 12, &k->arena, &k->answer);
    assert_int_equal(reader_done(&copy), STATUS_OK);
    k->is_answered = true;
}

static void on_closed(void *arg)
{
    ((struct asker *)arg)->is_closed = true;
}

static void asker_open(struct asker *k, struct world *x, int32_t broker)
{
    static const struct link_events events = { 0 };
    struct link_opts o = { .env = x->controller.env,
                           .name = "a broker",
                           .to = { .port = 9092 },
                           .events = &events,
                           .owner = k,
                           .mode = LINK_ON_DEMAND,
                           .frames = LINK_ANSWERS };
    snprintf(o.to.host, sizeof o.to.host, "broker%d", broker);
    *k = (struct asker){ .world = x, .link = link_new(&o) };
    arena_init(&k->arena, MIB(1));
}

static const struct metadata_response *asker_send(struct asker *k, struct writer *w)
{
    call_send(&k->call, w, 1000, on_answer);
    while (!k->is_answered) sim_run_for(k->world->sim, 1);
    return &k->answer;
}

/* Metadata of topic "t", as that broker has it now. */
static const struct metadata_response *asker_ask(struct asker *k, struct world *x, int32_t broker)
{
    struct metadata_topic t;
    struct metadata_request q;
    struct writer w;
    asker_open(k, x, broker);
    metadata_topic_init(&t);
    t.name = slice_of_text("t");
    metadata_request_init(&q);
    q.topics = (struct metadata_topic_array){ .at = &t, .n = 1 };
    q.allow_auto_topic_creation = false;
    call_begin(&k->call, k->link, API_METADATA, 12, &w);
    metadata_request_encode(&w, 12, &q);
    return asker_send(k, &w);
}

static void asker_close(struct asker *k)
{
    link_close(k->link, on_closed, k);
    while (!k->is_closed) sim_run_for(k->world->sim, 1);
    buf_unref(k->bytes);
    arena_close(&k->arena);
}

TEST(broker_that_is_missing_from_its_metadata_lists_itself)
{
    struct world *x = world_new(1);
    struct asker k;
    struct cluster_image image = image_with_topic(x, 5);
    image.brokers.n = 0;
    image_set(x, &image);
    const struct metadata_response *a = asker_ask(&k, x, 1);
    assert_int_equal(a->controller_id, 1);
    assert_int_equal(a->brokers.n, 1);
    assert_int_equal(a->brokers.at[0].node_id, 1);
    assert_true(slice_equal_text(a->brokers.at[0].host, "broker1"));
    assert_int_equal(a->brokers.at[0].port, 9092);
    asker_close(&k);
    world_free(x);
}

static bool is_listed(struct world *x, int32_t at, int32_t broker)
{
    struct asker k;
    const struct metadata_response *a = asker_ask(&k, x, at);
    bool is = false;
    for (uint32_t i = 0; i < a->brokers.n; i++) is |= a->brokers.at[i].node_id == broker;
    asker_close(&k);
    return is;
}

TEST(a_dead_broker_is_listed_until_clients_have_tried_it)
{
    struct world *x = world_new(2);
    struct cluster_image image = image_with_topic(x, 5);
    image_set(x, &image);
    broker_kill(&x->brokers[1], SIM_KILL);
    image = image_with_topic(x, 6);
    image.brokers.at[1].state = CLUSTER_IMAGE_BROKER_STATE_SILENT;
    image_set(x, &image);
    sim_run_for(x->sim, 7000);
    assert_true(is_listed(x, 1, 2));
    sim_run_for(x->sim, 2000);
    assert_false(is_listed(x, 1, 2));
    world_free(x);
}

/* librdkafka 2.16 asks for all topics with 7 bytes, of which 4 mean something: Kafka does not look at the rest.
 * So do list_topics() and consumers that subscribe to a pattern. */
TEST(what_stands_behind_a_request_is_left_aside)
{
    static const uint8_t all_topics[] = { 0, 0, 0, 0, 1, 0, 0 };
    struct world *x = world_new(1);
    struct cluster_image image = image_with_topic(x, 10);
    struct writer w;
    struct asker k;
    image_set(x, &image);
    sim_run_for(x->sim, 2000);
    asker_open(&k, x, 1);
    call_begin(&k.call, k.link, API_METADATA, 12, &w);
    write_raw(&w, slice_of(all_topics, sizeof all_topics));
    const struct metadata_response *a = asker_send(&k, &w);
    assert_int_equal(a->topics.n, 1);
    assert_true(slice_equal_text(a->topics.at[0].name, "t"));
    asker_close(&k);
    world_free(x);
}

static uint32_t count_all_topics(struct world *x)
{
    struct metadata_request q = { .topics = { .is_null = true } };
    struct writer w;
    struct asker k;
    asker_open(&k, x, 1);
    call_begin(&k.call, k.link, API_METADATA, 12, &w);
    metadata_request_encode(&w, 12, &q);
    uint32_t n = asker_send(&k, &w)->topics.n;
    asker_close(&k);
    return n;
}

TEST(new_topic_is_left_out_of_the_list_until_it_has_leaders)
{
    struct world *x = world_new(1);
    struct asker k;
    struct cluster_image image = image_with_topic(x, 10);
    image.topics.at[0].partitions.at[0].is_founded = false;
    image_set(x, &image);
    assert_int_equal(count_all_topics(x), 0);
    assert_int_equal(asker_ask(&k, x, 1)->topics.at[0].error_code, KAFKA_LEADER_NOT_AVAILABLE);
    asker_close(&k);

    assert_true(start_replica(x, 1, 7).is_success);
    sim_run_for(x->sim, 3000);
    assert_int_equal(count_all_topics(x), 1);
    world_free(x);
}

TEST(a_leader_that_has_just_died_is_not_named)
{
    struct world *x = world_new(2);
    struct asker k;
    struct cluster_image image = image_with_topic(x, 10);
    image_set(x, &image);
    sim_run_for(x->sim, 2000);
    assert_true(start_replica(x, 1, 7).is_success);
    sim_run_for(x->sim, 3000);
    const struct metadata_response *a = asker_ask(&k, x, 2);
    assert_int_equal(a->topics.at[0].partitions.at[0].leader_id, 1);
    asker_close(&k);

    broker_kill(&x->brokers[0], SIM_KILL);
    sim_run_for(x->sim, 10);
    a = asker_ask(&k, x, 2);
    assert_int_equal(a->topics.at[0].partitions.at[0].error_code, KAFKA_LEADER_NOT_AVAILABLE);
    assert_int_equal(a->topics.at[0].partitions.at[0].leader_id, -1);
    asker_close(&k);

    broker_restart(&x->brokers[0], SIM_KILL);
    sim_run_for(x->sim, 3000);
    a = asker_ask(&k, x, 2);
    assert_int_equal(a->topics.at[0].partitions.at[0].leader_id, 1);
    asker_close(&k);
    world_free(x);
}

static bool measures(const struct one_broker *b, const char *line)
{
    struct text t = { 0 };
    metrics_render(b->b->node.metrics, &t);
    bool found = strstr(t.at, line) != NULL;
    text_close(&t);
    return found;
}

TEST(a_partition_whose_follower_is_away_is_under_replicated_at_once)
{
    struct world *x = world_new(2);
    struct cluster_image image = image_with_topic(x, 10);
    image.topics.at[0].partitions.at[0].replicas.n = 2; /* of 1 and 2 */
    image.topics.at[0].partitions.at[0].replicas.at[1].replica_id = 8;
    image_set(x, &image);
    sim_run_for(x->sim, 2000);
    for (int32_t broker = 1; broker <= 2; broker++) {
        struct start_partition_raft_group_request q = start_request(x, broker, 6 + broker);
        struct node_member first = q.members.at[0];
        node_member_array_init(&q.members, &x->arena, 2);
        for (int32_t i = 0; i < 2; i++) {
            q.members.at[i] = first;
            q.members.at[i].broker_id = 1 + i;
            q.members.at[i].replica_id = 7 + i;
        }
        assert_true(send_start(x, broker, &q).is_success);
    }
    sim_run_for(x->sim, 3000);
    assert_true(measures(&x->brokers[0], "\npartitions_serving 1\n"));
    assert_true(measures(&x->brokers[0], "\npartitions_under_replicated 0\n"));
    broker_kill(&x->brokers[1], SIM_KILL);
    sim_run_for(x->sim, 10);
    assert_true(measures(&x->brokers[0], "\npartitions_under_replicated 1\n"));
    world_free(x);
}

TEST(a_replica_that_is_too_damaged_to_begin_is_counted)
{
    struct world *x = world_new(1);
    struct cluster_image image = image_with_topic(x, 10);
    char topic[UUID_TEXT_SIZE], meta[128];
    image_set(x, &image);
    sim_run_for(x->sim, 2000);
    assert_true(start_replica(x, 1, 7).is_success);
    assert_true(measures(&x->brokers[0], "\npartitions_stopped 0\n"));
    broker_kill(&x->brokers[0], SIM_KILL);
    uuid_to_text(images_uuid(1), topic);
    snprintf(meta, sizeof meta, "data/partitions/%s-0-7/partition.meta", topic);
    sim_disk_flip(x->brokers[0].disk, meta, 40, 3);
    broker_restart(&x->brokers[0], SIM_KILL);
    assert_true(measures(&x->brokers[0], "\npartitions_stopped 1\n"));
    world_free(x);
}
