/* The invariants of an application on a primary and its standby:
 *
 * S1  Every order has a result, unless a failover lost it while it was younger than the stated
 *     age and had never been seen on the standby.
 * S2  After a planned switch both clusters have the same results. Only a failover or a drill
 *     repeats one.
 * S3  A canceled order has no result. */
#include "tests/sim/cluster/order_pipeline.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/staging_client.h"

enum { PATIENCE_MS = 60000, DELAY_MAX_MS = 40000, DELIVERY_MS = 5000, TEXT_SIZE = 24 };

#define BROKEN(p, ...) kafka_fail((p)->at->client, __VA_ARGS__)

enum order_kind { ORDER_DIRECT, ORDER_DELAYED, ORDER_COMMITTED, ORDER_CANCELED, ORDER_KINDS };

/* Its number is the value of its records. */
struct order {
    enum order_kind kind;
    int64_t offset; /* of its first record */
    int64_t placed_ms;
    int64_t decided_ms; /* of a half message; 0: not yet */
    bool is_on_standby;
    bool may_be_lost, may_repeat;
    uint32_t results;
};

struct order_pipeline {
    struct served_cluster *at;
    ARRAY_OF(struct order) orders;
    int64_t promised_ms;
    bool has_drilled; /* since the last switch */
};

static const struct stage {
    const char *group, *from, *to;
    bool purges;
} stages[] = {
    { "first-stage", PIPELINE_INPUT, PIPELINE_SHUFFLE, .purges = false },
    { "second-stage", PIPELINE_SHUFFLE, PIPELINE_OUTPUT, .purges = true },
};
enum { STAGES = sizeof stages / sizeof *stages };

static uint64_t dice(const struct order_pipeline *p, uint64_t sides)
{
    return sim_random(p->at->client->sim, sides);
}

static int64_t now_ms(const struct order_pipeline *p)
{
    return (int64_t)sim_now_ms(p->at->client->sim);
}

static struct consumed_log read_log(struct served_cluster *c, const char *topic)
{
    return consumed_log_read(c->client, topic, 0, ISOLATION_COMMITTED);
}

static struct order *order_of(const struct order_pipeline *p, const struct consumed_record *r)
{
    size_t number = strtoul(r->value, NULL, 10);
    ASSERT(number < p->orders.n);
    return &p->orders.at[number];
}

/* ---- the application ---- */

static void place_order(struct order_pipeline *p)
{
    char value[TEXT_SIZE], delay_ms[TEXT_SIZE];
    struct order o = { .kind = (enum order_kind)dice(p, ORDER_KINDS) };
    struct staged_record record = { .value = value };
    snprintf(value, sizeof value, "%zu", p->orders.n);
    snprintf(delay_ms, sizeof delay_ms, "%" PRIu64, dice(p, DELAY_MAX_MS));
    if (o.kind != ORDER_DIRECT) {
        record.headers[0][0] = o.kind == ORDER_DELAYED ? HEADER_DELAY_MS : HEADER_HALF;
        record.headers[0][1] = o.kind == ORDER_DELAYED ? delay_ms : "shop";
    }
    o.offset = staged_send(p->at->client,
                           o.kind == ORDER_DIRECT ? PIPELINE_INPUT : PIPELINE_STAGING, record);
    o.placed_ms = now_ms(p);
    ARRAY_APPEND(&p->orders, o);
}

static void decide_one_in(struct order_pipeline *p, uint64_t sides)
{
    for (size_t i = 0; i < p->orders.n; i++) {
        struct order *o = &p->orders.at[i];
        char id[STAGED_ID_SIZE];
        if (o->kind < ORDER_COMMITTED || o->decided_ms != 0 || dice(p, sides) != 0) continue;
        const char *command = o->kind == ORDER_COMMITTED ? HEADER_COMMIT : HEADER_CANCEL;
        staged_id_text(0, (uint64_t)o->offset, id);
        staged_send(p->at->client, PIPELINE_STAGING,
                    (struct staged_record){ .headers = { { command, id } } });
        o->decided_ms = now_ms(p);
    }
}

/* Like a consumer with the default settings, it starts at the end unless it has a valid offset. */
static void run_stage(struct order_pipeline *p, const struct stage *s, uint64_t records_max)
{
    int64_t offset = mirror_offsets_read(p->at, s->group, s->from, 0);
    struct consumed_log log = read_log(p->at, s->from);
    TRACE_INFO(p->at->client->env->trace,
               "stage resumes group=%s offset=%" PRId64 " start=%" PRId64 " end=%" PRId64, s->group,
               offset, log.start_offset, log.position);
    if (offset < log.start_offset || offset > log.position) offset = log.position;
    for (size_t i = 0; i < log.records.n && records_max > 0; i++) {
        if (log.records.at[i].offset < offset) continue;
        staged_send(p->at->client, s->to,
                    (struct staged_record){ .value = log.records.at[i].value });
        offset = log.records.at[i].offset + 1;
        records_max--;
    }
    consumed_log_close(&log);
    mirror_offsets_commit(p->at, s->group, s->from, 0, offset);
    if (s->purges && dice(p, 3) == 0) blocking_delete_records(p->at->client, s->from, 0, offset);
}

void order_pipeline_step(struct order_pipeline *p)
{
    place_order(p);
    decide_one_in(p, 8);
    for (size_t i = 0; i < STAGES; i++)
        if (dice(p, 3) == 0) run_stage(p, &stages[i], dice(p, stages[i].purges ? 4 : 6));
}

void order_pipeline_drill(struct order_pipeline *p, struct served_cluster *standby)
{
    const struct stage *s = &stages[dice(p, STAGES)];
    struct consumed_log log = read_log(standby, s->from);
    mirror_offsets_commit(standby, s->group, s->from, 0,
                          dice(p, 3) == 0 ? log.start_offset : log.position);
    consumed_log_close(&log);
    p->has_drilled = true;
}

/* ---- switches ---- */

void order_pipeline_promise(struct order_pipeline *p, int64_t until_ms)
{
    if (until_ms > p->promised_ms) p->promised_ms = until_ms;
}

void order_pipeline_observe(struct order_pipeline *p, struct served_cluster *standby)
{
    static const char *const topics[] = { PIPELINE_STAGING, PIPELINE_INPUT, PIPELINE_SHUFFLE };
    for (size_t k = 0; k < sizeof topics / sizeof *topics; k++) {
        struct consumed_log log = read_log(standby, topics[k]);
        for (size_t i = 0; i < log.records.n; i++)
            if (log.records.at[i].value[0] != '\0')
                order_of(p, &log.records.at[i])->is_on_standby = true;
        consumed_log_close(&log);
    }
}

static void arrive(struct order_pipeline *p, struct served_cluster *to)
{
    for (size_t i = 0; i < p->orders.n; i++) {
        p->orders.at[i].may_repeat |= p->has_drilled;
        p->orders.at[i].is_on_standby = false;
    }
    p->at = to;
    p->has_drilled = false;
    p->promised_ms = 0;
}

void order_pipeline_move(struct order_pipeline *p, struct served_cluster *to)
{
    struct consumed_log before = read_log(p->at, PIPELINE_OUTPUT),
                        after = read_log(to, PIPELINE_OUTPUT);
    int64_t offset = consumed_log_difference(&before, &after, 0, INT64_MAX);
    if (offset >= 0)
        BROKEN(p, "S2: the clusters have different results at offset %" PRId64, offset);
    consumed_log_close(&before);
    consumed_log_close(&after);
    arrive(p, to);
}

void order_pipeline_fail_over(struct order_pipeline *p, struct served_cluster *to)
{
    order_pipeline_observe(p, to);
    for (size_t i = 0; i < p->orders.n; i++) {
        struct order *o = &p->orders.at[i];
        o->may_be_lost |= o->placed_ms >= p->promised_ms && !o->is_on_standby;
        o->may_repeat = true;
        if (o->decided_ms >= p->promised_ms)
            o->decided_ms = 0; /* a check request would ask for it */
    }
    arrive(p, to);
}

/* ---- the results ---- */

void order_pipeline_judge(struct order_pipeline *p)
{
    decide_one_in(p, 1);
    flotilla_run(p->at->f, DELAY_MAX_MS + DELIVERY_MS);
    for (size_t i = 0; i < STAGES; i++) run_stage(p, &stages[i], UINT64_MAX);
    struct consumed_log output = read_log(p->at, PIPELINE_OUTPUT);
    for (size_t i = 0; i < p->orders.n; i++) p->orders.at[i].results = 0;
    for (size_t i = 0; i < output.records.n; i++) order_of(p, &output.records.at[i])->results++;
    consumed_log_close(&output);
    for (size_t i = 0; i < p->orders.n; i++) {
        const struct order *o = &p->orders.at[i];
        if (o->kind == ORDER_CANCELED && o->results > 0)
            BROKEN(p, "S3: the canceled order %zu has a result", i);
        if (o->kind != ORDER_CANCELED && o->results == 0 && !o->may_be_lost)
            BROKEN(p, "S1: order %zu of kind %d, placed at %" PRId64 " ms, has no result", i,
                   o->kind, o->placed_ms);
        if (o->results > 1 && !o->may_repeat)
            BROKEN(p, "S2: order %zu has %u results", i, o->results);
    }
}

/* ---- lifetime ---- */

static void create_topic(struct order_pipeline *p, const char *topic, const char *const *settings)
{
    if (kafka_create_configured(p->at->client, topic, 1, settings, PATIENCE_MS, NULL) != 0)
        BROKEN(p, "topic %s cannot be created", topic);
}

struct order_pipeline *order_pipeline_new(struct served_cluster *at)
{
    static const char *const topics[] = { PIPELINE_INPUT, PIPELINE_SHUFFLE, PIPELINE_OUTPUT,
                                          "checks" };
    struct order_pipeline *p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->at = at;
    for (size_t i = 0; i < sizeof topics / sizeof *topics; i++)
        create_topic(p, topics[i], (const char *[]){ "retention.ms", "-1", NULL });
    create_topic(p, PIPELINE_STAGING,
                 (const char *[]){ STAGING_DELIVER_TO, PIPELINE_INPUT, STAGING_CHECK_TOPIC,
                                   "checks", STAGING_CHECK_MAX, "10000", NULL });
    for (size_t i = 0; i < STAGES; i++)
        mirror_offsets_commit(at, stages[i].group, stages[i].from, 0, 0);
    return p;
}

void order_pipeline_free(struct order_pipeline *p)
{
    ARRAY_FREE(&p->orders);
    free(p);
}
