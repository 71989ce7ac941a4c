#include "broker/metadata/cluster_announcements.h"

#include <stdlib.h>

#include "broker/metadata/cluster_impl.h"
#include "common/base/array.h"
#include "common/base/assert.h"

void cluster_set_stopping(struct cluster *c, int32_t node_id, bool is_stopping)
{
    struct cluster_broker *b;
    HASH_FIND(hh, c->brokers, &node_id, sizeof node_id, b);
    if (b != NULL) b->is_stopping = is_stopping;
}

void cluster_watch_replacements(struct cluster *c, void (*cb)(void *arg, int32_t former_leader),
                                void *arg)
{
    c->on_replaced = cb;
    c->on_replaced_arg = arg;
}

void cluster_keep_stopping(const struct cluster *c, struct cluster_broker *fresh)
{
    for (struct cluster_broker *b = fresh; b != NULL; b = b->hh.next) {
        const struct cluster_broker *old = cluster_broker(c, b->node_id);
        b->is_stopping =
            old != NULL && old->is_stopping && old->boot == b->boot && old->draw == b->draw;
    }
}

void cluster_announce_partition(struct cluster *c, struct uuid topic_id, int32_t count,
                                int32_t partition, uint64_t raft_group)
{
    if (c->freshness == CLUSTER_CURRENT || partition < 0 || partition >= count ||
        count > LIMIT_PARTITIONS_PER_TOPIC)
        return;
    struct cluster_topic *t;
    HASH_FIND(by_id, c->topics_by_id, &topic_id, sizeof topic_id, t);
    if (t == NULL || (size_t)count <= t->partitions_n) return;
    size_t missed_n = (size_t)count - t->partitions_n;
    if (missed_n > t->missed_n) {
        ARRAY_RESIZE(t->missed_groups, missed_n);
        while (t->missed_n < missed_n) t->missed_groups[t->missed_n++] = 0;
    }
    if ((size_t)partition >= t->partitions_n)
        t->missed_groups[(size_t)partition - t->partitions_n] = raft_group;
}

size_t cluster_announced_partitions(const struct cluster *c, const struct cluster_topic *t)
{
    return t->partitions_n + (c->freshness == CLUSTER_CURRENT ? 0 : t->missed_n);
}

bool cluster_announced_leader(const struct cluster *c, const struct cluster_topic *t,
                              size_t partition, int32_t *broker, uint32_t *term)
{
    ASSERT(partition >= t->partitions_n && partition < t->partitions_n + t->missed_n);
    uint64_t raft_group = t->missed_groups[partition - t->partitions_n];
    const struct early_leader *leader;
    HASH_FIND(hh, c->early, &raft_group, sizeof raft_group, leader);
    if (leader == NULL || leader->broker < 0) return false;
    *broker = leader->broker;
    *term = leader->term;
    return true;
}

bool cluster_awaits_catch_up(struct cluster *c, uint64_t now_ms, uint64_t wait_ms)
{
    if (c->freshness != CLUSTER_BEHIND) return false;
    if (c->catch_up_until_ms == 0) c->catch_up_until_ms = now_ms + wait_ms;
    return now_ms < c->catch_up_until_ms;
}
