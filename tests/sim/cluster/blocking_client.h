/* Single Kafka requests for scripted tests. Each function runs the world until it has a response, and
 * does not retry, so that a test sees every error code. KAFKA_NO_ANSWER means that no broker responded. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_BLOCKING_CLIENT_H
#define FLOTILLA_TESTS_SIM_CLUSTER_BLOCKING_CLIENT_H

#include "proto/gen/api.h"
#include "proto/gen/fetch.h"
#include "proto/record.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"

/* Any request:
 *
 *     struct blocking_call call;
 *     x_request_encode(blocking_call_begin(&call, k, broker, API_X, version), version, &request);
 *     if (blocking_call_run(&call, &arena)) x_response_decode(&call.body, version, &arena, &response);
 */
struct blocking_call {
    struct reader body; /* of the response; its bytes are in the arena */
    /* private */
    struct kafka_request request;
    struct writer writer;
    struct arena *arena;
    bool has_response;
};

/* `broker` is n of BROKER(n), which the client must know. */
struct writer *blocking_call_begin(struct blocking_call *c, struct kafka *k, int broker,
                                   int16_t api_key, int16_t version);
/* Replaces the client id of a call that has just begun. The default is the CLI's and a mirror's. */
struct writer *blocking_call_as_consumer(struct blocking_call *c);
bool blocking_call_run(struct blocking_call *c, struct arena *arena);

/* The following wait up to ten seconds for the partition to have a leader, and then call it. */

/* Produces one batch with acks=all. base_offset may be NULL. */
int16_t blocking_produce(struct kafka *k, const char *topic, int32_t partition,
                         struct buf *take_batch, int64_t *base_offset);
int16_t blocking_produce_as(struct kafka *k, const char *transactional_id, const char *topic,
                            int32_t partition, struct buf *take_batch, int64_t *base_offset);
/* Produces one plain batch with the values "v/<first>" to "v/<first + n - 1>". */
int16_t blocking_produce_values(struct kafka *k, const char *topic, int32_t partition,
                                uint32_t first, uint32_t n);
/* One read_uncommitted Fetch that does not wait for records. *out is in the arena. */
int16_t blocking_fetch(struct kafka *k, const char *topic, int32_t partition, int64_t offset,
                       struct arena *arena, struct fetch_partition_result *out);
enum isolation { ISOLATION_UNCOMMITTED, ISOLATION_COMMITTED };
int16_t blocking_fetch_isolated(struct kafka *k, const char *topic, int32_t partition,
                                int64_t offset, enum isolation isolation, struct arena *arena,
                                struct fetch_partition_result *out);
/* The same as the first request of a fetch session, which an incremental request follows. */
int16_t blocking_fetch_in_session(struct kafka *k, const char *topic, int32_t partition,
                                  int64_t offset, struct arena *arena,
                                  struct fetch_partition_result *out);
/* The high watermark and the log start offset; -1 on any error. */
int64_t blocking_log_end(struct kafka *k, const char *topic, int32_t partition);
int64_t blocking_log_start(struct kafka *k, const char *topic, int32_t partition);
/* Repeats blocking_log_end until it returns `end`. False if that takes longer than max_ms. */
bool blocking_wait_for_end(struct kafka *k, const char *topic, int32_t partition, int64_t end,
                           uint64_t max_ms);
int16_t blocking_delete_records(struct kafka *k, const char *topic, int32_t partition,
                                int64_t before_offset);

#endif
