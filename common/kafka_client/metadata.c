#include "common/kafka_client/metadata.h"

#include "common/base/assert.h"
#include "common/kafka_client/source.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"

enum { TOPIC_NAME_BYTES_MAX = 249 };

/* ---- lookups ---- */

static int compare_nodes(const void *a, const void *b)
{
    int32_t left = ((const struct kafka_node *)a)->node_id;
    int32_t right = ((const struct kafka_node *)b)->node_id;
    return (left > right) - (left < right);
}

static struct kafka_node *find_broker(const struct kafka_metadata *m, int32_t node_id)
{
    struct kafka_node key = { .node_id = node_id };
    if (m->brokers.n == 0) return NULL;
    return bsearch(&key, m->brokers.at, m->brokers.n, sizeof key, compare_nodes);
}

const struct kafka_node *kafka_metadata_broker(const struct kafka_metadata *m, int32_t node_id)
{
    return find_broker(m, node_id);
}

const struct kafka_topic *kafka_metadata_topic(const struct kafka_metadata *m, struct slice name)
{
    for (size_t low = 0, high = m->topics.n; low < high;) {
        size_t middle = low + (high - low) / 2;
        int order = slice_compare(slice_of_text(m->topics.at[middle]->name), name);
        if (order == 0) return m->topics.at[middle];
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return NULL;
}

const struct kafka_partition *kafka_metadata_partition(const struct kafka_metadata *m,
                                                       struct slice topic, int32_t index)
{
    const struct kafka_topic *t = kafka_metadata_topic(m, topic);
    if (t == NULL || index < 0 || (uint32_t)index >= t->partitions_n) return NULL;
    return &t->partitions[index];
}

/* ---- brokers ---- */

bool kafka_metadata_add_broker(struct kafka_metadata *m, int32_t node_id, struct slice host,
                               int32_t port)
{
    struct kafka_node node = { .node_id = node_id }, *known = find_broker(m, node_id);
    if (node_id < 0 || !kafka_address_init(&node.address, host, port)) return false;
    if (known != NULL) {
        *known = node;
        return true;
    }
    if (m->brokers.n == KAFKA_BROKERS_MAX) return false;
    ARRAY_APPEND(&m->brokers, node);
    size_t i = m->brokers.n - 1;
    for (; i > 0 && m->brokers.at[i - 1].node_id > node_id; i--)
        m->brokers.at[i] = m->brokers.at[i - 1];
    m->brokers.at[i] = node;
    return true;
}

static const char *read_brokers(struct kafka_metadata *fresh,
                                const struct metadata_broker_array *brokers)
{
    if (brokers->n > KAFKA_BROKERS_MAX) return "it lists more than 1024 brokers";
    for (const struct metadata_broker *b = brokers->at; fresh->brokers.n < brokers->n; b++) {
        if (find_broker(fresh, b->node_id) != NULL) return "it lists a broker twice";
        if (!kafka_metadata_add_broker(fresh, b->node_id, b->host, b->port))
            return "a broker has an invalid id or advertised address";
    }
    return NULL;
}

/* ---- topics ---- */

static bool is_topic_name(struct slice name)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                  "0123456789._-";
    char text[TOPIC_NAME_BYTES_MAX + 1];
    return name.n > 0 && slice_to_text(name, text, sizeof text) && strspn(text, allowed) == name.n;
}

/* One allocation holds the topic, its partitions and its name. Returns NULL unless the indexes of the
 * partitions are 0 to n - 1. */
static struct kafka_topic *topic_new(const struct metadata_topic_result *result, uint64_t sent_us)
{
    uint32_t n = result->partitions.n;
    struct kafka_topic *t = malloc(sizeof *t + n * sizeof *t->partitions + result->name.n + 1);
    ASSERT(t != NULL);
    struct kafka_partition *partitions = (struct kafka_partition *)(t + 1);
    char *name = (char *)(partitions + n);
    slice_to_text(result->name, name, result->name.n + 1);
    *t = (struct kafka_topic){ .name = name,
                               .id = result->topic_id,
                               .error_code = result->error_code,
                               .is_internal = result->is_internal,
                               .updated_us = sent_us,
                               .partitions_n = n,
                               .partitions = partitions };
    for (uint32_t i = 0; i < n; i++) partitions[i].replicas_n = -1;
    for (uint32_t i = 0; i < n; i++) {
        const struct metadata_partition_result *p = &result->partitions.at[i];
        if (p->index < 0 || (uint32_t)p->index >= n || partitions[p->index].replicas_n >= 0) {
            free(t);
            return NULL;
        }
        partitions[p->index] = (struct kafka_partition){
            .leader_id = p->leader_id < 0 ? -1 : p->leader_id,
            .leader_epoch = p->leader_epoch < 0 ? -1 : p->leader_epoch,
            .replicas_n = (int32_t)p->replica_nodes.n,
            .error_code = p->error_code,
        };
    }
    return t;
}

static int compare_topics(const void *a, const void *b)
{
    return strcmp((*(struct kafka_topic *const *)a)->name, (*(struct kafka_topic *const *)b)->name);
}

static const char *read_topics(struct kafka_metadata *fresh,
                               const struct metadata_topic_result_array *topics, uint64_t sent_us)
{
    for (uint32_t i = 0; i < topics->n; i++) {
        const struct metadata_topic_result *result = &topics->at[i];
        if (!is_topic_name(result->name)) {
            if (result->error_code != KAFKA_NONE) continue; /* the caller asked for that name */
            return "a topic has an invalid name";
        }
        struct kafka_topic *t = topic_new(result, sent_us);
        if (t == NULL) return "the partitions of a topic are not numbered from 0";
        ARRAY_APPEND(&fresh->topics, t);
    }
    if (fresh->topics.n > 1)
        qsort((void *)fresh->topics.at, fresh->topics.n, sizeof(void *), compare_topics);
    size_t kept = 0; /* a topic that was asked for twice may be listed twice */
    for (size_t i = 0; i < fresh->topics.n; i++) {
        if (kept > 0 && compare_topics(&fresh->topics.at[kept - 1], &fresh->topics.at[i]) == 0)
            free(fresh->topics.at[i]);
        else
            fresh->topics.at[kept++] = fresh->topics.at[i];
    }
    fresh->topics.n = kept;
    return NULL;
}

static bool fits(const struct kafka_metadata *m, const struct kafka_metadata *fresh,
                 enum kafka_metadata_scope scope)
{
    size_t total = 0;
    for (size_t i = 0; i < fresh->topics.n; i++) total += 1 + fresh->topics.at[i]->partitions_n;
    for (size_t i = 0; scope == KAFKA_METADATA_SOME_TOPICS && i < m->topics.n; i++)
        if (kafka_metadata_topic(fresh, slice_of_text(m->topics.at[i]->name)) == NULL)
            total += 1 + m->topics.at[i]->partitions_n;
    return total <= KAFKA_PARTITIONS_MAX;
}

/* Moves the topics of `fresh` into `m`. What a later request has found out stays. */
static void merge_topics(struct kafka_metadata *m, struct kafka_metadata *fresh,
                         enum kafka_metadata_scope scope, uint64_t sent_us)
{
    struct kafka_metadata merged = { 0 };
    for (size_t i = 0, k = 0; i < m->topics.n || k < fresh->topics.n;) {
        int order = k == fresh->topics.n ? -1
                    : i == m->topics.n   ? 1
                                         : compare_topics(&m->topics.at[i], &fresh->topics.at[k]);
        struct kafka_topic *known = order <= 0 ? m->topics.at[i++] : NULL;
        struct kafka_topic *listed = order >= 0 ? fresh->topics.at[k++] : NULL;
        bool stays = known != NULL && (known->updated_us > sent_us ||
                                       (listed == NULL && scope == KAFKA_METADATA_SOME_TOPICS));
        if (stays || listed != NULL) ARRAY_APPEND(&merged.topics, stays ? known : listed);
        free(stays ? listed : known);
    }
    ARRAY_FREE(&fresh->topics);
    ARRAY_FREE(&m->topics);
    m->topics = merged.topics;
}

enum status kafka_metadata_apply(struct kafka_metadata *m, const struct metadata_response *response,
                                 enum kafka_metadata_scope scope, uint64_t sent_us, struct err *err)
{
    struct kafka_metadata fresh = { 0 };
    kafka_source_text(response->cluster_id, fresh.cluster_id, sizeof fresh.cluster_id);
    if (response->error_code != KAFKA_NONE || response->cluster_id.n == 0 ||
        response->brokers.n == 0) {
        err_set(err, "the broker does not know its cluster yet");
        return STATUS_NOT_READY;
    }
    if (m->cluster_id[0] != '\0' && strcmp(m->cluster_id, fresh.cluster_id) != 0) {
        err_set(err, "the broker belongs to cluster %s, not to %s", fresh.cluster_id,
                m->cluster_id);
        return STATUS_CONFLICT;
    }
    const char *problem = read_brokers(&fresh, &response->brokers);
    if (problem == NULL) problem = read_topics(&fresh, &response->topics, sent_us);
    if (problem == NULL && fresh.topics.n > 0 && !fits(m, &fresh, scope))
        problem = "it has more than a million topics and partitions";
    if (problem != NULL) {
        err_set(err, "the broker's metadata is unusable: %s", problem);
        kafka_metadata_close(&fresh);
        return STATUS_MALFORMED;
    }
    memcpy(m->cluster_id, fresh.cluster_id, sizeof m->cluster_id);
    ARRAY_FREE(&m->brokers);
    m->brokers = fresh.brokers;
    merge_topics(m, &fresh, scope, sent_us);
    return STATUS_OK;
}

void kafka_metadata_close(struct kafka_metadata *m)
{
    for (size_t i = 0; i < m->topics.n; i++) free(m->topics.at[i]);
    ARRAY_FREE(&m->topics);
    ARRAY_FREE(&m->brokers);
}
