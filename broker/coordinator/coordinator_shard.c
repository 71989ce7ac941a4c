#include "broker/coordinator/coordinator_shard.h"

#include "broker/coordinator/coordinator_write.h"
#include "broker/metadata/abandoned_replica.h"
#include "common/base/assert.h"
#include "common/base/java_hash.h"

int32_t coordinator_partition(struct slice key, int32_t partitions)
{
    return java_hash_partition(key, partitions);
}

const struct cluster_topic *coordinator_topic_metadata(const struct coordinator_topic *t)
{
    const struct cluster_topic *known =
        cluster_topic_by_name(t->cluster, slice_of_text(internal_topic_name(t->kind)));
    if (known == NULL || known->partitions_n == 0) return NULL;
    return internal_topic_of(known->topic_id) == t->kind ? known : NULL;
}

static struct coordinator_shard *shard_at(const struct coordinator_topic *t, int32_t number)
{
    struct coordinator_shard *s;
    HASH_FIND(hh, t->shards, &number, sizeof number, s);
    return s;
}

void coordinator_shard_add(struct coordinator_topic *t, struct coordinator_shard *s,
                           struct partition *p)
{
    *s = (struct coordinator_shard){ .topic = t,
                                     .partition = p,
                                     .number = partition_spec(p)->id.partition };
    list_init(&s->sent);
    HASH_ADD(hh, t->shards, number, sizeof s->number, s);
}

void coordinator_shard_remove(struct coordinator_shard *s)
{
    coordinator_writes_end(s);
    HASH_DEL(s->topic->shards, s);
}

/* A leader keeps its shard even while it may not answer for a moment. */
static bool has_lost(const struct partition *p, const struct partition_facts *f)
{
    return f->role != REPLICA_LEADER || f->stopped_why != NULL || partition_replica(p) == NULL;
}

void coordinator_topic_on_change(struct coordinator_topic *t, struct partition *p)
{
    const struct rlog_id *id = &partition_spec(p)->id;
    if (partition_content(p) == NULL || internal_topic_of(id->topic_id) != t->kind || t->is_ended)
        return;
    struct partition_facts f;
    partition_facts(p, &f);
    struct coordinator_shard *s = shard_at(t, id->partition);
    if (s != NULL && (s->partition == p ? has_lost(p, &f) : f.is_serving)) {
        t->close(s);
        s = NULL;
    }
    if (s == NULL && f.is_serving) t->open(t, p);
}

void coordinator_topic_end(struct coordinator_topic *t)
{
    t->is_ended = true;
    while (t->shards != NULL) t->close(t->shards);
}

static struct partition *hosted_at(const struct coordinator_topic *t,
                                   const struct cluster_topic *known, int32_t number)
{
    const struct cluster_partition *listed = &known->partitions[number];
    struct partition *p = catalog_find(t->catalog, known->topic_id, number, listed->raft_group);
    return p != NULL && !replica_is_abandoned(listed, partition_spec(p)->id.replica_id) ? p : NULL;
}

bool coordinator_topic_is_loading(const struct coordinator_topic *t)
{
    const struct cluster_topic *known = coordinator_topic_metadata(t);
    for (size_t i = 0; known != NULL && i < known->partitions_n; i++) {
        const struct partition *p = hosted_at(t, known, (int32_t)i);
        if (p != NULL && partition_is_about_to_serve(p)) return true;
    }
    return false;
}

enum kafka_error coordinator_shard_find(struct coordinator_topic *t, struct slice key,
                                        struct coordinator_shard **out)
{
    const struct cluster_topic *known = coordinator_topic_metadata(t);
    if (known == NULL) return KAFKA_COORDINATOR_NOT_AVAILABLE;
    int32_t number = coordinator_partition(key, (int32_t)known->partitions_n);
    struct partition *p = hosted_at(t, known, number);
    if (p == NULL || partition_content(p) == NULL || t->is_ended) return KAFKA_NOT_COORDINATOR;
    struct partition_facts f;
    partition_facts(p, &f);
    if (partition_is_about_to_serve(p)) return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (!f.is_serving) return KAFKA_NOT_COORDINATOR;
    coordinator_topic_on_change(t, p); /* it may have been unable to answer when it began to lead */
    *out = shard_at(t, number);
    ASSERT(*out != NULL);
    return KAFKA_NONE;
}

struct coordinator_shard *coordinator_shard_next(const struct coordinator_topic *t,
                                                 const struct coordinator_shard *after)
{
    return after == NULL ? t->shards : after->hh.next;
}
