#include "broker/metadata/topic_traffic.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/limits.h"

enum { PRUNE_AT_MIN = 64, CACHE_ENTRIES = 1024 };

struct entry {
    struct uuid topic_id;
    struct traffic traffic, taken;
    bool has_series;
    struct partition_traffic *partitions; /* by partition index; NULL while none is active */
    size_t partitions_n;
    UT_hash_handle hh;
};

struct topic_traffic {
    const struct cluster *cluster;
    struct entry *entries;
    struct entry *cache[CACHE_ENTRIES]; /* direct-mapped, to save the keyed hash */
    size_t series_n;                    /* entries with has_series */
    size_t prune_at;                    /* number of entries */
    size_t active_partitions;
    struct traffic others;
};

struct topic_traffic *topic_traffic_new(const struct cluster *cluster)
{
    struct topic_traffic *t = calloc(1, sizeof *t);
    ASSERT(t != NULL);
    t->cluster = cluster;
    t->prune_at = PRUNE_AT_MIN;
    return t;
}

void topic_traffic_free(struct topic_traffic *t)
{
    if (t == NULL) return;
    struct entry *e = t->entries;
    HASH_CLEAR(hh, t->entries);
    while (e != NULL) {
        struct entry *next = e->hh.next;
        free(e->partitions);
        free(e);
        e = next;
    }
    free(t);
}

static bool is_active(struct partition_traffic traffic)
{
    return traffic.produced_bytes > 0 || traffic.fetched_bytes > 0;
}

static void forget_partitions(struct topic_traffic *t, struct entry *e)
{
    for (size_t i = 0; i < e->partitions_n; i++)
        t->active_partitions -= is_active(e->partitions[i]);
    free(e->partitions);
    e->partitions = NULL;
    e->partitions_n = 0;
}

void topic_traffic_prune(struct topic_traffic *t)
{
    memset((void *)t->cache, 0, sizeof t->cache);
    struct entry *e, *next;
    HASH_ITER(hh, t->entries, e, next)
    {
        if (cluster_topic_by_id(t->cluster, e->topic_id) != NULL) continue;
        t->series_n -= e->has_series;
        forget_partitions(t, e);
        HASH_DELETE(hh, t->entries, e);
        free(e);
    }
    t->prune_at = 2 * (size_t)HASH_COUNT(t->entries) + PRUNE_AT_MIN;
}

static struct entry *find(const struct topic_traffic *t, struct uuid topic_id)
{
    struct entry *e;
    HASH_FIND(hh, t->entries, &topic_id, sizeof topic_id, e);
    return e;
}

static struct entry *find_or_add(struct topic_traffic *t, struct uuid topic_id)
{
    struct entry *e = find(t, topic_id);
    if (e != NULL) return e;
    if (HASH_COUNT(t->entries) >= t->prune_at) topic_traffic_prune(t);
    e = calloc(1, sizeof *e);
    ASSERT(e != NULL);
    e->topic_id = topic_id;
    e->has_series = t->series_n < TOPIC_TRAFFIC_SERIES_MAX;
    t->series_n += e->has_series;
    HASH_ADD(hh, t->entries, topic_id, sizeof e->topic_id, e);
    return e;
}

static void add(struct traffic *sum, struct traffic more)
{
    sum->produced_bytes += more.produced_bytes;
    sum->produced_records += more.produced_records;
    sum->fetched_bytes += more.fetched_bytes;
}

static void add_to_partition(struct topic_traffic *t, struct entry *e, int32_t partition,
                             struct traffic more)
{
    ASSERT(partition >= 0 && partition < LIMIT_PARTITIONS_PER_TOPIC);
    if ((size_t)partition >= e->partitions_n) {
        size_t n = 2 * (size_t)partition + 1;
        struct partition_traffic *grown = calloc(n, sizeof *grown);
        ASSERT(grown != NULL);
        for (size_t i = 0; i < e->partitions_n; i++) grown[i] = e->partitions[i];
        free(e->partitions);
        e->partitions = grown;
        e->partitions_n = n;
    }
    struct partition_traffic *sum = &e->partitions[partition];
    t->active_partitions += !is_active(*sum);
    sum->produced_bytes += more.produced_bytes;
    sum->fetched_bytes += more.fetched_bytes;
}

void topic_traffic_add(struct topic_traffic *t, struct slice name, struct uuid topic_id,
                       int32_t partition, struct traffic more)
{
    if (more.produced_bytes == 0 && more.fetched_bytes == 0) return;
    if (uuid_is_zero(topic_id)) {
        const struct cluster_topic *named = cluster_topic_by_name(t->cluster, name);
        if (named == NULL) return;
        topic_id = named->topic_id;
    }
    uint16_t random_bits;
    memcpy(&random_bits, &topic_id, sizeof random_bits);
    struct entry **cached = &t->cache[random_bits % CACHE_ENTRIES];
    if (*cached == NULL || !uuid_equal((*cached)->topic_id, topic_id))
        *cached = find_or_add(t, topic_id);
    struct entry *e = *cached;
    add(&e->traffic, more);
    if (!e->has_series) add(&t->others, more);
    add_to_partition(t, e, partition, more);
}

size_t topic_traffic_active_partitions(const struct topic_traffic *t)
{
    return t->active_partitions;
}

void topic_traffic_take_partitions(struct topic_traffic *t,
                                   void (*visit)(void *arg, uint64_t raft_group,
                                                 struct partition_traffic traffic),
                                   void *arg)
{
    for (struct entry *e = t->entries; e != NULL; e = e->hh.next) {
        if (e->partitions == NULL) continue;
        const struct cluster_topic *topic = cluster_topic_by_id(t->cluster, e->topic_id);
        for (size_t i = 0; topic != NULL && i < e->partitions_n; i++) {
            const struct cluster_partition *p = cluster_partition(topic, (int32_t)i);
            if (p != NULL && is_active(e->partitions[i]))
                visit(arg, p->raft_group, e->partitions[i]);
        }
        forget_partitions(t, e);
    }
}

void topic_traffic_take_topics(struct topic_traffic *t,
                               void (*visit)(void *arg, const char *name, struct traffic traffic),
                               void *arg)
{
    for (struct entry *e = t->entries; e != NULL; e = e->hh.next) {
        struct traffic more = { e->traffic.produced_bytes - e->taken.produced_bytes,
                                e->traffic.produced_records - e->taken.produced_records,
                                e->traffic.fetched_bytes - e->taken.fetched_bytes };
        if (more.produced_bytes == 0 && more.fetched_bytes == 0) continue;
        const struct cluster_topic *topic = cluster_topic_by_id(t->cluster, e->topic_id);
        e->taken = e->traffic;
        visit(arg, topic != NULL ? topic->name : NULL, more);
    }
}

const struct traffic *topic_traffic_of(const struct topic_traffic *t, struct uuid topic_id)
{
    const struct entry *e = find(t, topic_id);
    return e != NULL ? &e->traffic : NULL;
}

bool topic_traffic_has_series(struct topic_traffic *t, struct uuid topic_id)
{
    return find_or_add(t, topic_id)->has_series;
}

const struct traffic *topic_traffic_of_others(const struct topic_traffic *t)
{
    return &t->others;
}
