/* A mirror's source whose log a test writes byte by byte, so that it can hold what no Flotilla would.
 * It is one broker with the API versions of Kafka 2.4, which has no topic ids. It has the single
 * partition t-0, and no groups, ACLs or fetch sessions. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SCRIPTED_SOURCE_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SCRIPTED_SOURCE_H

#include "common/base/array.h"
#include "common/base/buf.h"
#include "common/base/list.h"
#include "tests/sim/env/env_sim.h"

#define SCRIPTED_BOOTSTRAP "scripted:9092"

struct scripted_batch {
    struct buf *bytes;
    int64_t base_offset, end_offset;
    int32_t epoch;
};

/* A test may change the public fields at any time. */
struct scripted_source {
    const char *cluster_id, *cleanup_policy, *delete_retention_ms;
    const char *password; /* that a PLAIN login needs; a client need not log in */
    /* Requests with a token of sim_identity.h that had expired, or in its session. */
    uint32_t expired_requests;
    int32_t epoch; /* of the leader */
    int64_t start_offset, end_offset;
    int16_t fetch_error;
    /* As in a tiered Kafka 3.6, a Fetch that allows less time than this gets no records. */
    int32_t remote_read_ms;
    uint32_t interrupted_reads;
    int64_t oversized_offset; /* a Fetch at this offset gets the length of a huge frame; -1: none */
    struct {
        int16_t api_key;
        uint8_t position, mask; /* the next response of that API gets these bits flipped */
    } corruption;
    ARRAY_OF(struct scripted_batch) log;
    /* private */
    struct sim_process *process;
    struct env_listener *listener;
    struct list connections;
};

struct scripted_source *scripted_source_new(struct sim *sim);
void scripted_source_free(struct scripted_source *s);

/* Stamps the batch with that offset and the leader's epoch, and ends the log after it. The result is
 * borrowed, and may be corrupted. */
struct buf *scripted_source_append(struct scripted_source *s, int64_t offset,
                                   struct buf *take_batch);
/* Removes the batches that reach beyond the offset, and ends the log there. */
void scripted_source_truncate(struct scripted_source *s, int64_t end_offset);
/* Closes all connections, as a restart does. */
void scripted_source_disconnect(struct scripted_source *s);

#endif
