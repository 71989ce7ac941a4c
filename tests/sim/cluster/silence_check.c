/* The checkers of two invariants, which sim_silence and sim_lasting use:
 *
 * I21  A dead broker leaves the Metadata of every running broker within 25 s, whichever
 *      controllers die with it.
 * I22  A partition that takes writes is not reported as unavailable for more than 4 s. */
#include "tests/sim/cluster/silence_check.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "proto/gen/metadata.h"
#include "tests/sim/cluster/blocking_client.h"

enum { ROUND_MS = 500, PARTITIONS_MAX = 8, METADATA_VERSION = 9 };

uint32_t silence_brokers_listed_by(struct kafka *k, int broker)
{
    struct metadata_request q;
    struct metadata_response a;
    struct blocking_call call;
    struct arena arena;
    uint32_t listed = 0;
    metadata_request_init(&q);
    arena_init(&arena, MIB(16));
    metadata_request_encode(blocking_call_begin(&call, k, broker, API_METADATA, METADATA_VERSION),
                            METADATA_VERSION, &q);
    if (blocking_call_run(&call, &arena)) {
        metadata_response_decode(&call.body, METADATA_VERSION, &arena, &a);
        for (uint32_t i = 0; i < a.brokers.n; i++) listed |= 1u << a.brokers.at[i].node_id;
    }
    arena_close(&arena);
    return listed;
}

void silence_check_listed_brokers(struct flotilla *f)
{
    int running[FLOTILLA_BROKERS + 1] = { 0 }, n = 0;
    uint32_t expected = 0;
    for (int b = 1; b <= flotilla_brokers(f); b++) {
        if (!flotilla_is_alive(f, BROKER(b))) continue;
        running[n++] = b;
        expected |= 1u << b;
    }
    flotilla_run(f, DEAD_BROKER_LISTED_MAX_MS);
    struct kafka *k = kafka_new(f, "lister", running);
    for (int i = 0; i < n; i++) {
        uint32_t listed = silence_brokers_listed_by(k, running[i]);
        if (listed != expected)
            kafka_fail(k, "I21: broker %d lists the brokers %#x, and %#x run", running[i], listed,
                       expected);
    }
    kafka_free(k);
}

bool silence_is_called_unavailable(struct sysadmin *admin, const char *topic, int32_t partition)
{
    struct cluster_status_response status;
    struct arena arena;
    char name[LIMIT_TOPIC_NAME + 16];
    bool is_so = false;
    snprintf(name, sizeof name, "%s-%d", topic, partition);
    arena_init(&arena, MIB(16));
    bool has_status = sysadmin_status(admin, &arena, &status);
    for (uint32_t i = 0; has_status && i < status.problems.n; i++)
        is_so |= slice_equal_text(status.problems.at[i].code, "partition_unavailable") &&
                 slice_equal_text(status.problems.at[i].object, name);
    arena_close(&arena);
    return is_so;
}

void silence_check_availability(struct flotilla *f, struct sysadmin *admin, const char *topic,
                                struct kafka_writer *const *writers, size_t n, uint64_t ms)
{
    struct sim *sim = flotilla_sim(f);
    uint64_t acked[PARTITIONS_MAX], truthful_ms[PARTITIONS_MAX], end_ms = sim_now_ms(sim) + ms;
    ASSERT(n <= PARTITIONS_MAX);
    for (size_t p = 0; p < n; p++) truthful_ms[p] = sim_now_ms(sim);
    while (sim_now_ms(sim) < end_ms) {
        for (size_t p = 0; p < n; p++) acked[p] = kafka_writer_acked(writers[p]);
        flotilla_run(f, ROUND_MS);
        for (size_t p = 0; p < n; p++) {
            if (kafka_writer_acked(writers[p]) == acked[p] ||
                !silence_is_called_unavailable(admin, topic, (int32_t)p))
                truthful_ms[p] = sim_now_ms(sim);
            if (sim_now_ms(sim) - truthful_ms[p] > FALSELY_UNAVAILABLE_MAX_MS)
                kafka_fail(kafka_writer_client(writers[p]),
                           "I22: %s-%zu takes writes, and is reported as unavailable", topic, p);
        }
    }
}
