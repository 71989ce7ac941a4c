#include "broker/agent/producer_id_range.h"

#include "common/base/assert.h"
#include "proto/bytes.h"

enum { NUMBER_BITS = 32 };

int64_t producer_id_range_map(const struct identity *broker, int64_t number)
{
    const uint64_t ranges = (PRODUCER_ID_RANGE_END - PRODUCER_ID_RANGE_FIRST) >> NUMBER_BITS;
    uint32_t low = (uint32_t)number;
    for (size_t i = 0; i < sizeof broker->cluster_id.bytes; i += sizeof low)
        low += bytes_get_u32(broker->cluster_id.bytes + i);
    int64_t id = PRODUCER_ID_RANGE_FIRST + (int64_t)(broker->draw % ranges << NUMBER_BITS | low);
    ASSERT(id >= PRODUCER_ID_RANGE_FIRST && id < PRODUCER_ID_RANGE_END);
    return id;
}
