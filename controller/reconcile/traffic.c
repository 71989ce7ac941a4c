#include "controller/reconcile/traffic.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"

enum {
    BUCKET_MS = 20000,
    MINUTE_BUCKETS = 60000 / BUCKET_MS,
    LASTING_BUCKETS = 5 * MINUTE_BUCKETS,
    /* Brokers report every five seconds, so a bucket is complete only a while after its end. */
    REPORT_DELAY_MS = 8000,
    RING_BUCKETS = LASTING_BUCKETS + 2,
};

struct bucket {
    float written_bytes, read_bytes;
};

/* Buckets are numbered from started_ms. The ring holds those that end with `newest`. */
struct partition_history {
    uint64_t raft_group, newest;
    struct bucket ring[RING_BUCKETS];
    UT_hash_handle hh;
};

static struct partition_history *find(const struct traffic_history *h, uint64_t raft_group)
{
    struct partition_history *p;
    HASH_FIND(hh, h->by_raft_group, &raft_group, sizeof raft_group, p);
    return p;
}

static struct partition_history *find_or_add(struct traffic_history *h, uint64_t raft_group)
{
    struct partition_history *p = find(h, raft_group);
    if (p != NULL) return p;
    p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->raft_group = raft_group;
    HASH_ADD(hh, h->by_raft_group, raft_group, sizeof p->raft_group, p);
    return p;
}

static void drop_older_than(struct traffic_history *h, uint64_t bucket)
{
    struct partition_history *p = h->by_raft_group;
    HASH_CLEAR(hh, h->by_raft_group);
    while (p != NULL) {
        struct partition_history *next = p->hh.next;
        if (p->newest < bucket)
            free(p);
        else
            HASH_ADD(hh, h->by_raft_group, raft_group, sizeof p->raft_group, p);
        p = next;
    }
}

void traffic_history_restart(struct traffic_history *h, uint64_t now_ms)
{
    drop_older_than(h, UINT64_MAX);
    *h = (struct traffic_history){ .started_ms = now_ms };
}

void traffic_history_prune(struct traffic_history *h, uint64_t now_ms)
{
    uint64_t bucket = (now_ms - h->started_ms) / BUCKET_MS;
    if (bucket < h->pruned_bucket + RING_BUCKETS) return;
    h->pruned_bucket = bucket;
    drop_older_than(h, bucket - RING_BUCKETS);
}

static void advance(struct partition_history *p, uint64_t newest)
{
    for (uint64_t i = 0; i < newest - p->newest && i < RING_BUCKETS; i++)
        p->ring[(newest - i) % RING_BUCKETS] = (struct bucket){ 0 };
    p->newest = newest;
}

void traffic_history_add(struct traffic_history *h, uint64_t now_ms, uint32_t interval_ms,
                         const struct broker_heartbeat_traffic *traffic)
{
    if (interval_ms == 0) return;
    struct partition_history *p = find_or_add(h, traffic->raft_group);
    uint64_t end_ms = now_ms - h->started_ms;
    uint64_t start_ms = end_ms > interval_ms ? end_ms - interval_ms : 0;
    advance(p, end_ms / BUCKET_MS);
    for (uint64_t i = 0; i < RING_BUCKETS && end_ms > start_ms; i++) {
        uint64_t number = p->newest - i, from_ms = number * BUCKET_MS;
        if (from_ms < start_ms) from_ms = start_ms;
        float share = (float)(end_ms - from_ms) / (float)interval_ms;
        p->ring[number % RING_BUCKETS].written_bytes += share * (float)traffic->written_bytes;
        p->ring[number % RING_BUCKETS].read_bytes += share * (float)traffic->read_bytes;
        end_ms = from_ms;
    }
}

static uint64_t complete_buckets(const struct traffic_history *h, uint64_t now_ms)
{
    uint64_t elapsed_ms = now_ms - h->started_ms;
    return elapsed_ms < REPORT_DELAY_MS ? 0 : (elapsed_ms - REPORT_DELAY_MS) / BUCKET_MS;
}

bool traffic_history_is_known(const struct traffic_history *h, uint64_t now_ms)
{
    return complete_buckets(h, now_ms) > 0;
}

struct rates {
    uint64_t served, written; /* in bytes per second */
};

/* Over the minute that ends where bucket `end` begins, or as much of it as was observed. */
static struct rates minute_rates(const struct partition_history *p, uint64_t end)
{
    uint64_t first = end > MINUTE_BUCKETS ? end - MINUTE_BUCKETS : 0;
    double written = 0, read = 0, seconds = (double)(end - first) * BUCKET_MS / 1000;
    for (uint64_t number = first; number < end && number <= p->newest; number++) {
        written += p->ring[number % RING_BUCKETS].written_bytes;
        read += p->ring[number % RING_BUCKETS].read_bytes;
    }
    return (struct rates){ .served = (uint64_t)((written + read) / seconds),
                           .written = (uint64_t)(written / seconds) };
}

void traffic_history_rates(const struct traffic_history *h, uint64_t now_ms, uint64_t raft_group,
                           uint64_t bytes_per_second[BALANCE_MEASURES])
{
    const struct partition_history *p = find(h, raft_group);
    uint64_t end = complete_buckets(h, now_ms);
    for (size_t i = 0; i < BALANCE_MEASURES; i++) bytes_per_second[i] = 0;
    if (p == NULL || end == 0) return;
    struct rates lowest = minute_rates(p, end);
    bytes_per_second[BALANCE_SERVED_RECENTLY] = lowest.served;
    if (end < LASTING_BUCKETS) return;
    for (uint64_t back = MINUTE_BUCKETS; back < LASTING_BUCKETS; back += MINUTE_BUCKETS) {
        struct rates minute = minute_rates(p, end - back);
        if (minute.served < lowest.served) lowest.served = minute.served;
        if (minute.written < lowest.written) lowest.written = minute.written;
    }
    bytes_per_second[BALANCE_SERVED_LASTINGLY] = lowest.served;
    bytes_per_second[BALANCE_WRITTEN_LASTINGLY] = lowest.written;
}

struct write_rates traffic_history_writes(const struct traffic_history *h, uint64_t now_ms,
                                          uint64_t raft_group)
{
    const struct partition_history *p = find(h, raft_group);
    uint64_t end = complete_buckets(h, now_ms);
    struct write_rates rates = { .is_early = end < MINUTE_BUCKETS };
    if (p == NULL) return rates;
    if (rates.is_early) {
        for (size_t i = 0; i < RING_BUCKETS; i++) rates.mean += p->ring[i].written_bytes;
        rates.mean *= 1000 / (double)(now_ms - h->started_ms + 1);
        rates.lowest = rates.mean;
        return rates;
    }
    rates.lowest = rates.mean = (double)minute_rates(p, end).written;
    for (uint64_t number = end - MINUTE_BUCKETS; number < end; number++) {
        double bytes = number <= p->newest ? p->ring[number % RING_BUCKETS].written_bytes : 0;
        if (bytes * 1000 / BUCKET_MS < rates.lowest) rates.lowest = bytes * 1000 / BUCKET_MS;
    }
    return rates;
}
