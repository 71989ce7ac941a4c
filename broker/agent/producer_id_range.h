/* Keeps a cluster's producer ids apart from those of other clusters and of its own earlier life.
 *
 * A producer keeps its id when it follows a failover, a migration or a restore. If a local producer
 * had the same id, the batches of one would be acknowledged as duplicates of the other's, and
 * dropped. The other cluster may be lost and the controllers' counter rolled back, so nothing can
 * be agreed on. Instead, a broker turns each number of its block into an id of two parts:
 *
 *   bits 0 to 31   The number plus a constant from the cluster id. This part alone tells any 2^32
 *                  consecutive numbers of one cluster apart.
 *   bits 32 to 52  Random for each start of the broker.
 *
 * Pure. Nothing of this is stored, so it applies at every feature level. */
#ifndef FLOTILLA_BROKER_AGENT_PRODUCER_ID_RANGE_H
#define FLOTILLA_BROKER_AGENT_PRODUCER_ID_RANGE_H

#include "common/identity/identity.h"

/* Kafka, Redpanda and Flotilla up to 0.3.0 count from zero, and never get this far. */
#define PRODUCER_ID_RANGE_FIRST (INT64_C(1) << 40)
/* JavaScript and jq would round larger ids. */
#define PRODUCER_ID_RANGE_END (INT64_C(1) << 53)

int64_t producer_id_range_map(const struct identity *broker, int64_t number);

#endif
