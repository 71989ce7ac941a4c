/* P11, from outside. A topic is deleted and its name given to another, while most brokers hear no controller.
 * A ghost, a client that never asks for metadata again, writes on to the old topic's id at every broker: of
 * what it sends once the new one exists, nothing may be acknowledged. */
#include <stdlib.h>

#include "broker/broker.h"
#include "common/base/assert.h"
#include "proto/gen/api.h"
#include "proto/gen/produce.h"
#include "proto/record.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/random/storm.h"
#include "tests/sim/random/storm_tally.h"

#define TOPIC "haunted"
enum { HEARS = 1 /* the broker through which people go */ };
enum { REPLICAS = 3 };
enum { ORDER_MS = 1000, BETWEEN_MS = 40, AFTER_MS = 200 };

struct ghost {
    struct kafka *k, *people; /* NULL: not this night */
    struct uuid topic_id;
    bool haunts, is_replaced;
};

/* Frees itself. */
struct knock {
    struct kafka_request request;
    struct storm *s;
    bool is_too_late;
};

static void on_answer(struct kafka_request *r, enum status result, struct reader *body)
{
    struct knock *x = CONTAINER_OF(r, struct knock, request);
    struct produce_response a;
    struct arena arena;
    arena_init(&arena, KIB(64));
    if (result == STATUS_OK && x->is_too_late) {
        produce_response_decode(body, r->version, &arena, &a);
        if (reader_done(body) != STATUS_OK || a.topics.at->partitions.at->error_code == 0)
            storm_fail(x->s, "a deleted topic takes records after its name was given to another");
        tally_corner(x->s->tally, "writes to a replaced topic", 1);
    }
    arena_close(&arena);
    free(x);
}

static void knock(struct storm *s, size_t at)
{
    struct ghost *g = s->ghost;
    struct record r = { .timestamp_ms = env_wall_ms(g->k->env), .value = slice_of_text("boo") };
    struct buf *b = record_batch_new(NULL, &r, 1, RECORD_BATCH_PLAIN);
    struct piece piece = { b, buf_slice(b) };
    struct produce_partition p = { .records = records_of(&piece) };
    struct produce_topic t = { .topic_id = g->topic_id, .partitions = { .at = &p, .n = 1 } };
    struct produce_request q = { .acks = -1,
                                 .timeout_ms = ORDER_MS,
                                 .topics = { .at = &t, .n = 1 } };
    struct knock *x = calloc(1, sizeof *x);
    struct writer w;
    ASSERT(x != NULL);
    x->s = s;
    x->is_too_late = g->is_replaced;
    kafka_begin(g->k, &x->request, at, API_PRODUCE, &w);
    produce_request_encode(&w, x->request.version, &q);
    buf_unref(b);
    kafka_send(&x->request, &w, KAFKA_ANSWER_MS, on_answer);
}

static void haunt(void *arg)
{
    struct storm *s = arg;
    if (!s->ghost->haunts) return;
    for (size_t at = 0; at < s->ghost->k->brokers_n; at++) knock(s, at);
    sim_at(s->sim, BETWEEN_MS, haunt, s);
}

/* As clients are told it there; zero: none. */
static struct uuid id_of_the_name(struct storm *s)
{
    const struct broker *b = flotilla_broker(s->f, HEARS);
    const struct cluster_topic *t =
        b != NULL ? cluster_topic_by_name(b->cluster, slice_of_text(TOPIC)) : NULL;
    return t != NULL ? t->topic_id : (struct uuid){ { 0 } };
}

/* The default would give the topic one replica while only one broker runs, and the faults may then
 * destroy that replica. */
static int16_t create_topic(struct storm *s, uint64_t timeout_ms)
{
    int16_t replication = flotilla_brokers(s->f) >= REPLICAS ? REPLICAS : 1;
    return kafka_create_topic(s->ghost->people, TOPIC, 1, replication, timeout_ms, NULL);
}

/* False: the weather is against it. */
static bool topic_comes(struct storm *s)
{
    struct ghost *g = s->ghost;
    int all[FLOTILLA_BROKERS + 1] = { 0 };
    for (int i = 0; i < flotilla_brokers(s->f); i++) all[i] = i + 1;
    g->k = kafka_new(s->f, "ghost", all);
    g->people = kafka_new(s->f, "people", (int[]){ HEARS, 0 });
    if (create_topic(s, ORDER_MS) != 0) return false;
    g->topic_id = id_of_the_name(s);
    return !uuid_is_zero(g->topic_id);
}

static void between_most_brokers_and_controllers(
    struct storm *s, void (*change)(struct sim_process *, struct sim_process *, enum sim_ways))
{
    for (int b = HEARS + 1; b <= flotilla_brokers(s->f); b++)
        for (int c = 1; c <= flotilla_controllers(s->f); c++)
            change(flotilla_process(s->f, BROKER(b)), flotilla_process(s->f, CONTROLLER(c)),
                   SIM_BOTH_WAYS);
}

static void replace_within(struct storm *s, uint64_t ms)
{
    struct ghost *g = s->ghost;
    for (uint64_t end_ms = sim_now_ms(s->sim) + ms;
         !g->is_replaced && sim_now_ms(s->sim) < end_ms;) {
        create_topic(s, AFTER_MS);
        struct uuid now = id_of_the_name(s);
        g->is_replaced = !uuid_is_zero(now) && !uuid_equal(now, g->topic_id);
        flotilla_run(s->f, AFTER_MS);
    }
}

/* Once a night. */
static bool reuse_name(struct storm *s, const int32_t *a)
{
    struct ghost *g = s->ghost;
    if (g->k != NULL || !topic_comes(s)) return false;
    g->haunts = true;
    haunt(s);
    between_most_brokers_and_controllers(s, sim_cut);
    kafka_delete_topic(g->people, TOPIC, ORDER_MS, NULL);
    replace_within(s, (uint64_t)a[0]);
    between_most_brokers_and_controllers(s, sim_heal);
    replace_within(s, ORDER_MS);
    g->haunts = false;
    return true;
}

/* ---- the part ---- */

static const struct verb verbs[] = {
    { "reuse-name", 2, { { ARGUMENT_MS, 100, 3000 } }, reuse_name, true },
};

static void begin(struct storm *s)
{
    s->ghost = calloc(1, sizeof *s->ghost);
    ASSERT(s->ghost != NULL);
}

static void clear_away(struct storm *s)
{
    if (s->ghost->k == NULL) return;
    kafka_free(s->ghost->k);
    kafka_free(s->ghost->people);
    storm_drop(s, TOPIC);
}

static void end(struct storm *s)
{
    free(s->ghost);
}

const struct storm_part ghost_part = {
    .verbs = { .part = "ghost", .at = verbs, .n = sizeof verbs / sizeof *verbs },
    .begin = begin,
    .clear_away = clear_away,
    .end = end,
};
