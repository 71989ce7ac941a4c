#include "broker/agent/traffic_report.h"

#include "common/base/assert.h"

enum { REPORT_EVERY_MS = 5000 };

static void put_partition(void *arg, uint64_t raft_group, struct partition_traffic traffic)
{
    struct broker_heartbeat_traffic_array *out = arg;
    out->at[out->n++] = (struct broker_heartbeat_traffic){ .raft_group = raft_group,
                                                           .written_bytes = traffic.produced_bytes,
                                                           .read_bytes = traffic.fetched_bytes };
}

void traffic_report_fill(struct traffic_report *r, uint64_t now_ms, struct arena *arena,
                         struct broker_heartbeat_request *out)
{
    uint64_t interval_ms = now_ms - r->filled_ms;
    size_t active = topic_traffic_active_partitions(r->counters);
    if (interval_ms < REPORT_EVERY_MS) return;
    r->filled_ms = now_ms;
    if (active == 0) return;
    out->traffic_interval_ms = interval_ms < UINT32_MAX ? (uint32_t)interval_ms : UINT32_MAX;
    out->traffic.at = arena_array(arena, active, sizeof *out->traffic.at);
    ASSERT(out->traffic.at != NULL);
    topic_traffic_take_partitions(r->counters, put_partition, &out->traffic);
}
