/* links: broker_group_streams */
/* The input is an encoded topology. It is rejected with a reason, or a member that joins with it gets
 * every task once the internal topics exist. */
#include "tests/unit/broker/group/streams/streams_fixture.h"

enum { TOPICS_MAX = 20, PARTITIONS_MAX = 50 };

static void create_missing(struct fixture *f)
{
    struct create_topics_topic_array topics;
    if (!streams_group_take_missing(streams_group_of(f->g), f->now_ms, &f->arena, &topics)) return;
    for (uint32_t i = 0; i < topics.n && i < TOPICS_MAX; i++) {
        ASSERT(topics.at[i].num_partitions > 0);
        if (topics.at[i].num_partitions <= PARTITIONS_MAX)
            fixture_topic(f, arena_text(&f->arena, topics.at[i].name), (uint8_t)(10 + i),
                          topics.at[i].num_partitions);
    }
}

static void join(struct fixture *f, struct streams_group_heartbeat_request *q, struct topology *t)
{
    struct topology_layout layout;
    uint64_t tasks = 0;
    if (fixture_beat(f, q).error_code != KAFKA_NONE) return;
    create_missing(f);
    fixture_fail_over(f);
    int16_t error = fixture_beat(f, q).error_code;
    topology_derive(t, f->cluster, &layout);
    for (uint32_t i = 0; i < q->active_tasks.n; i++) tasks += q->active_tasks.at[i].partitions.n;
    ASSERT(error == KAFKA_NONE && tasks == (layout.status == STREAMS_READY ? layout.tasks : 0));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct streams_endpoint endpoint = { slice_of_text("host"), 1 };
    struct reader r = reader_of(slice_of(data, size));
    struct err err = { "" };
    struct fixture f;
    fixture_init(&f, 4);
    fixture_topic(&f, "a", 3, 2);
    struct streams_group_heartbeat_request q = fixture_join(&f, "m");
    q.user_endpoint = &endpoint;
    streams_topology_decode(&r, 0, &f.arena, q.topology);
    if (reader_ok(&r)) {
        struct topology *t = topology_new(q.topology, &f.account, &err);
        ASSERT((t == NULL) == (err.text[0] != '\0'));
        if (t != NULL) join(&f, &q, t);
        topology_free(t);
    }
    fixture_close(&f);
    return 0;
}
