/* Operations on the whole cluster in a randomized run. Unlike the moves of storm_people.c, they also
 * move the replicas and leaders of the other workloads' topics and of the internal topics. The
 * invariants of those workloads, and convergence (I18), judge the result. */
#include "broker/broker.h"
#include "tests/sim/random/storm.h"

enum { ORDER_MS = 3000, REPLICAS = 3 };

static bool order(struct storm *s, const struct admin_command_request *q)
{
    char text[512];
    return sysadmin_command(s->admin, q, ORDER_MS, text) == 0;
}

static bool order_for_broker(struct storm *s, enum admin_command_kind kind, int32_t broker)
{
    struct admin_command_request q = sysadmin_request(kind);
    q.broker_id = broker;
    return order(s, &q);
}

static int32_t some_broker(const struct storm *s, int32_t number)
{
    return 1 + number % flotilla_brokers(s->f);
}

static bool rebalance(struct storm *s, const int32_t *a)
{
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_REBALANCE);
    return order(s, &q);
}

static bool maintenance(struct storm *s, const int32_t *a)
{
    int32_t broker = some_broker(s, a[0]);
    if (!order_for_broker(s, ADMIN_COMMAND_KIND_MAINTENANCE_BEGIN, broker)) return false;
    flotilla_run(s->f, (uint64_t)a[1]);
    order_for_broker(s, ADMIN_COMMAND_KIND_MAINTENANCE_END, broker);
    return true;
}

bool storm_move(struct storm *s, const char *topic, int32_t first_broker)
{
    int32_t brokers[REPLICAS];
    for (int32_t i = 0; i < REPLICAS; i++) brokers[i] = some_broker(s, first_broker - 1 + i);
    struct admin_command_request q = sysadmin_request(ADMIN_COMMAND_KIND_PARTITION_REASSIGN);
    q.topic = slice_of_text(topic);
    q.partition = 0;
    q.brokers.at = brokers;
    q.brokers.n = REPLICAS;
    return order(s, &q);
}

struct topic_choice {
    size_t skip;
    char name[LIMIT_TOPIC_NAME + 1];
};

static void consider_topic(void *arg, const struct cluster_topic *t)
{
    struct topic_choice *c = arg;
    if (c->skip-- == 0) snprintf(c->name, sizeof c->name, "%s", t->name);
}

static bool move_any(struct storm *s, const int32_t *a)
{
    const struct broker *b = flotilla_broker(s->f, some_broker(s, a[1]));
    if (b == NULL || cluster_topics(b->cluster) == 0) return false;
    struct topic_choice topic = { .skip = (size_t)a[0] % cluster_topics(b->cluster) };
    cluster_each_topic(b->cluster, consider_topic, &topic);
    return storm_move(s, topic.name, some_broker(s, a[1]));
}

/* An order whose response was lost may have left a broker in maintenance. */
static void calm(struct storm *s)
{
    for (int32_t broker = 1; broker <= flotilla_brokers(s->f); broker++)
        order_for_broker(s, ADMIN_COMMAND_KIND_MAINTENANCE_END, broker);
}

#define MS(least, most) { ARGUMENT_MS, (least), (most) }
#define NUMBER(least, most) { ARGUMENT_NUMBER, (least), (most) }

static const struct verb verbs[] = {
    { "rebalance", 2, { { ARGUMENT_NONE, 0, 0 } }, rebalance, true },
    { "maintenance", 2, { NUMBER(0, 4), MS(300, 3000) }, maintenance, true },
    { "move-any", 4, { NUMBER(0, 99), NUMBER(0, 4) }, move_any, true },
};

const struct storm_part operations_part = {
    .verbs = { .part = "operations", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .calm = calm,
};
