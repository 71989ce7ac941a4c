/* What a heartbeat examines when one topic comes or goes among many replicas. */
#include "broker/agent/report.h"
#include "broker/broker.h"
#include "tests/lib/c/test.h"
#include "tests/sim/cluster/flotilla_story.h"

enum { SETTLE_MS = 20000, REPLICAS = 600 };

struct told {
    uint64_t examined;
    uint32_t replicas, gone;
};

static struct told tell(struct report *r)
{
    struct arena arena;
    struct broker_heartbeat_request q;
    uint64_t before = report_examined(r);
    arena_init(&arena, MIB(16));
    broker_heartbeat_request_init(&q);
    report_fill(r, REPORT_ALL_REPLICAS, &arena, &q);
    report_told(r);
    arena_close(&arena);
    return (struct told){ report_examined(r) - before, q.replicas.n, q.gone.n };
}

TEST(a_created_or_deleted_topic_is_reported_without_a_scan)
{
    struct flotilla *f = begin(1, 1, 1);
    struct kafka *k = kafka_new(f, "client", (int[]){ 1, 0 });
    create(k, "many", REPLICAS, 1);
    flotilla_run(f, 30000);
    const struct broker *b = flotilla_broker(f, 1);
    struct report *r = report_new(b->env, b->catalog, b->cluster);
    assert_int_equal(tell(r).replicas, REPLICAS);
    create(k, "one", 1, 1);
    struct told told = tell(r);
    assert_int_equal(told.replicas, 1);
    assert_in_range(told.examined, 1, 10);
    assert_int_equal(kafka_delete_topic(k, "one", SETTLE_MS, NULL), 0);
    flotilla_run(f, 1000);
    told = tell(r);
    assert_int_equal(told.gone, 1);
    assert_in_range(told.examined, 1, 10);
    report_free(r);
    end(f, k);
}
