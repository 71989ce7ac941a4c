/* The invariants of a failover:
 *
 * M6  No record that the standby has acknowledged is missing there.
 * M7  At no moment would a failover make a job skip a record whose result is missing.
 * M8  The standby has all records and offsets that are older than the ages in the status.
 * M9  A consumer that stores its own offsets gets each record that the standby has acknowledged, once. */
#include "tests/sim/cluster/failover_apps.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "proto/kafka_error.h"
#include "tests/sim/cluster/consumed_log.h"
#include "tests/sim/cluster/mirror_admin.h"
#include "tests/sim/cluster/mirror_offsets.h"

enum { PATIENCE_MS = 60000, RETRY_MS = 100, VALUE_SIZE = 20 };

#define BROKEN(a, ...) kafka_fail((a)->at->client, __VA_ARGS__)

struct failover_apps {
    struct served_cluster *at, *standby;
    struct record_batch_options writer, job;
    uint32_t values_n;
    uint32_t first_standby_value; /* this and the later ones were acknowledged by the standby */
    int64_t position;             /* of the job */
    struct consumed_log inbox;    /* what the consumer with its own offsets has got */
    /* When the source had acknowledged each step's two records and its commit. */
    ARRAY_OF(int64_t) steps_ms;
    int64_t claimed_records, claimed_offset; /* the most that any status has promised */
};

static int64_t now_ms(const struct failover_apps *a)
{
    return (int64_t)sim_now_ms(a->at->client->sim);
}

/* ---- the applications ---- */

static struct record_batch_options start_producer(struct failover_apps *a)
{
    int64_t id = kafka_init_producer(a->at->client, PATIENCE_MS);
    if (id < 0) BROKEN(a, "a producer gets no id");
    return (struct record_batch_options){ .producer_id = id };
}

static void send_value(struct failover_apps *a, struct record_batch_options *producer,
                       const char *topic, const char *value)
{
    struct record record = { .timestamp_ms = env_wall_ms(a->at->client->env),
                             .value = slice_of_text(value) };
    for (int64_t deadline_ms = now_ms(a) + PATIENCE_MS;; flotilla_run(a->at->f, RETRY_MS)) {
        int16_t error = blocking_produce(a->at->client, topic, 0,
                                         record_batch_new(NULL, &record, 1, *producer), NULL);
        if (error == KAFKA_NONE) break;
        if (now_ms(a) > deadline_ms) BROKEN(a, "a producer keeps getting error %d", error);
        if (error == KAFKA_OUT_OF_ORDER_SEQUENCE) { /* KIP-360 */
            producer->producer_epoch++;
            producer->base_sequence = 0;
        }
    }
    producer->base_sequence++;
}

static void write_input(struct failover_apps *a, struct record_batch_options *producer)
{
    char value[VALUE_SIZE];
    snprintf(value, sizeof value, "%u", a->values_n++);
    send_value(a, producer, FAILOVER_INPUT, value);
}

static struct consumed_log read_log(struct served_cluster *c, const char *topic)
{
    return consumed_log_read(c->client, topic, 0, ISOLATION_COMMITTED);
}

void failover_apps_step(struct failover_apps *a)
{
    write_input(a, &a->writer);
    struct consumed_log input = read_log(a->at, FAILOVER_INPUT);
    for (size_t i = 0; i < input.records.n; i++)
        if (input.records.at[i].offset >= a->position)
            send_value(a, &a->job, FAILOVER_OUTPUT, input.records.at[i].value);
    a->position = input.position;
    consumed_log_close(&input);
    mirror_offsets_commit(a->at, FAILOVER_GROUP, FAILOVER_INPUT, 0, a->position);
    consumed_log_resume(&a->inbox, a->at->client, FAILOVER_INPUT, 0);
    if (a->at != a->standby) ARRAY_APPEND(&a->steps_ms, now_ms(a));
}

/* ---- the checks ---- */

static void note_claim(const struct failover_apps *a, int64_t until_ms, int64_t *steps)
{
    while ((size_t)*steps < a->steps_ms.n && a->steps_ms.at[*steps] < until_ms) ++*steps;
}

static int64_t count_copied(struct failover_apps *a, const char *topic)
{
    struct consumed_log log = read_log(a->standby, topic);
    int64_t n = (int64_t)log.records.n;
    consumed_log_close(&log);
    if (n < a->claimed_records)
        BROKEN(a, "M8: the status claimed %" PRId64 " records of %s, but %" PRId64 " are here",
               a->claimed_records, topic, n);
    return n;
}

/* Returns the offset at which the job would resume. */
static int64_t check_standby(struct failover_apps *a)
{
    int64_t offset = mirror_offsets_read(a->standby, FAILOVER_GROUP, FAILOVER_INPUT, 0);
    if (a->claimed_offset > 0 && offset < a->claimed_offset)
        BROKEN(a, "M8: the status claimed offset %" PRId64 ", but the group is at %" PRId64,
               a->claimed_offset, offset);
    count_copied(a, FAILOVER_INPUT);
    int64_t results = count_copied(a, FAILOVER_OUTPUT);
    if (offset > results)
        BROKEN(a, "M7: the job would resume at offset %" PRId64 ", with only %" PRId64 " results",
               offset, results);
    return offset;
}

bool failover_apps_inspect(struct failover_apps *a)
{
    struct arena arena;
    int64_t asked_ms = now_ms(a);
    arena_init(&arena, SIZE_MAX);
    const struct describe_mirrors_mirror *m = mirror_admin_describe(a->standby, &arena);
    bool has_claim =
        m != NULL && m->group_problem.n == 0 && m->records_age_ms >= 0 && m->offsets_age_ms >= 0;
    if (has_claim) {
        note_claim(a, asked_ms - m->records_age_ms, &a->claimed_records);
        note_claim(a, asked_ms - m->offsets_age_ms, &a->claimed_offset);
    }
    arena_close(&arena);
    check_standby(a);
    return has_claim;
}

void failover_apps_follow(struct failover_apps *a)
{
    a->at = a->standby;
    a->position = check_standby(a);
    a->first_standby_value = a->values_n;
    if (sim_random(a->at->client->sim, 2) == 0) /* it may start before the producers */
        consumed_log_resume(&a->inbox, a->at->client, FAILOVER_INPUT, 0);
    /* With the same id, the running producer's next batch would look like this one's last. */
    struct record_batch_options restarted = start_producer(a);
    while (restarted.base_sequence <= a->writer.base_sequence) write_input(a, &restarted);
}

static size_t count_value(const struct consumed_log *log, const char *value)
{
    size_t n = 0;
    for (size_t i = 0; i < log->records.n; i++) n += strcmp(log->records.at[i].value, value) == 0;
    return n;
}

void failover_apps_judge(struct failover_apps *a)
{
    struct consumed_log input = read_log(a->standby, FAILOVER_INPUT);
    struct consumed_log output = read_log(a->standby, FAILOVER_OUTPUT);
    for (uint32_t n = a->first_standby_value; n < a->values_n; n++) {
        char value[VALUE_SIZE];
        snprintf(value, sizeof value, "%u", n);
        if (count_value(&input, value) == 0)
            BROKEN(a, "M6: the acknowledged record %s is missing", value);
        if (count_value(&a->inbox, value) != 1)
            BROKEN(a, "M9: the consumer with its own offsets got record %s %zu times", value,
                   count_value(&a->inbox, value));
    }
    for (size_t i = 0; i < input.records.n; i++)
        if (count_value(&output, input.records.at[i].value) == 0)
            BROKEN(a, "M7: the record %s has no result", input.records.at[i].value);
    consumed_log_close(&input);
    consumed_log_close(&output);
}

/* ---- lifetime ---- */

struct failover_apps *failover_apps_new(struct two_clusters *clusters)
{
    struct failover_apps *a = calloc(1, sizeof *a);
    ASSERT(a != NULL);
    a->at = &clusters->source;
    a->standby = &clusters->target;
    a->writer = start_producer(a);
    a->job = start_producer(a);
    return a;
}

void failover_apps_free(struct failover_apps *a)
{
    ARRAY_FREE(&a->steps_ms);
    consumed_log_close(&a->inbox);
    free(a);
}
