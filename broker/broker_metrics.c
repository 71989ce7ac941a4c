#include "broker/broker_metrics.h"

#include <stdio.h>

#include "broker/group/consumer/modern_group.h"
#include "broker/group/coordinator.h"
#include "broker/handlers/fetch_session.h"
#include "broker/handlers/topic_view.h"
#include "broker/lag/lag_metrics.h"
#include "broker/partition/compactor.h"
#include "broker/topic_metrics.h"

struct counts {
    uint64_t hosted, leading, serving, stopped;
};

static void count(void *arg, const struct catalog_hosted *h)
{
    struct counts *c = arg;
    struct partition_facts f;
    c->stopped += h->problem != NULL; /* so damaged that it was not even begun */
    if (h->partition == NULL) return;
    partition_facts(h->partition, &f);
    c->hosted++;
    c->stopped += f.stopped_why != NULL;
    c->leading += f.role == REPLICA_LEADER;
    c->serving += f.is_serving;
}

static struct counts counts_of(void *arg)
{
    struct counts c = { 0 };
    catalog_each_hosted(((struct broker *)arg)->catalog, count, &c);
    return c;
}

static double hosted(void *arg)
{
    return (double)counts_of(arg).hosted;
}

static double leading(void *arg)
{
    return (double)counts_of(arg).leading;
}

static double serving(void *arg)
{
    return (double)counts_of(arg).serving;
}

static double stopped(void *arg)
{
    return (double)counts_of(arg).stopped;
}

struct lacking {
    const struct broker *broker;
    uint64_t n;
};

static void count_lacking(void *arg, struct partition *p)
{
    struct lacking *l = arg;
    struct replica_facts leading;
    if (partition_replica(p) == NULL) return;
    replica_facts(partition_replica(p), &leading);
    if (leading.role != REPLICA_LEADER) return;
    const struct cluster_partition *known =
        cluster_raft_group(l->broker->cluster, leading.id.raft_group, NULL);
    l->n += known != NULL && partition_is_under_replicated(l->broker, known, &leading);
}

static double under_replicated(void *arg)
{
    struct lacking l = { .broker = arg };
    catalog_each(l.broker->catalog, count_lacking, &l);
    return (double)l.n;
}

static void emit_oldest_transaction(void *arg, struct partition *p)
{
    struct partition_facts f;
    partition_facts(p, &f);
    if (f.role != REPLICA_LEADER || producers_open_count(partition_producers(p)) == 0) return;
    char partition[16];
    snprintf(partition, sizeof partition, "%d", partition_spec(p)->id.partition);
    metrics_emit(arg, (const char *[]){ partition_spec(p)->topic, partition },
                 (double)partition_oldest_transaction_ms(p) / 1000);
}

static void oldest_transactions(void *arg, struct metrics_reading *into)
{
    catalog_each(((struct broker *)arg)->catalog, emit_oldest_transaction, into);
}

static double metadata_version(void *arg)
{
    return (double)cluster_version(((struct broker *)arg)->cluster);
}

static double registered(void *arg)
{
    return agent_is_registered(((struct broker *)arg)->agent) ? 1 : 0;
}

static double disk_low(void *arg)
{
    return catalog_disk_is_low(((struct broker *)arg)->catalog) ? 1 : 0;
}

static double fetch_sessions(void *arg)
{
    return (double)fetch_sessions_facts(((struct broker *)arg)->fetch_sessions).n;
}

static void fetch_sessions_driven_out(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL,
                 (double)fetch_sessions_facts(((struct broker *)arg)->fetch_sessions).driven_out);
}

static void fetch_partition_visits(void *arg, struct metrics_reading *into)
{
    const struct broker *b = arg;
    metrics_emit(into, NULL, (double)fetch_sessions_facts(b->fetch_sessions).partition_visits);
}

static void rebalances(void *arg, struct metrics_reading *into)
{
    const struct coordinator *c = ((struct broker *)arg)->coordinator;
    for (int i = 0; i < CLASSIC_REASONS; i++)
        metrics_emit(into,
                     (const char *[]){ "classic", classic_reason_word((enum classic_reason)i) },
                     (double)coordinator_classic_groups(c)->rebalances[i]);
    for (int i = 0; i < MODERN_COMMON_REASONS; i++)
        metrics_emit(into,
                     (const char *[]){ "consumer", modern_reason_word((enum modern_reason)i) },
                     (double)coordinator_modern_groups(c)->rebalances[i]);
    for (int i = 0; i < MODERN_COMMON_REASONS; i++)
        if (i != MODERN_PARTITIONS_NOT_REVOKED)
            metrics_emit(into,
                         (const char *[]){ "share", modern_reason_word((enum modern_reason)i) },
                         (double)coordinator_share_rebalances(c)[i]);
    for (int i = 0; i < MODERN_REASONS; i++)
        metrics_emit(into, (const char *[]){ "streams", modern_reason_word((enum modern_reason)i) },
                     (double)coordinator_streams_groups(c)->rebalances[i]);
}

static struct coordinator_facts coordinated(void *arg)
{
    struct coordinator_facts f;
    coordinator_facts(((struct broker *)arg)->coordinator, &f);
    return f;
}

static double consumer_groups(void *arg)
{
    return (double)coordinated(arg).groups;
}

static double committed_offsets(void *arg)
{
    return (double)coordinated(arg).offsets;
}

static void offsets_expired(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)coordinated(arg).offsets_expired);
}

static void coordinator_records(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)coordinated(arg).records);
}

static void coordinator_batches(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)coordinated(arg).batches);
}

static void consumer_group_metrics_open(struct broker *b)
{
    struct metrics *m = b->node.metrics;
    lag_metrics_open(b->lag, m);
    metrics_gauge(m, "consumer_groups",
                  "Consumer groups that this broker coordinates, including empty ones.",
                  consumer_groups, b);
    metrics_gauge(m, "consumer_group_offsets",
                  "Committed offsets held for the consumer groups that this broker "
                  "coordinates.",
                  committed_offsets, b);
    metrics_read(m, METRIC_COUNTER, "consumer_group_offsets_expired_total",
                 "Committed offsets deleted because their retention expired.", NULL, 0,
                 offsets_expired, b);
    metrics_read(m, METRIC_COUNTER, "consumer_group_records_total",
                 "Records that this broker wrote to __consumer_offsets.", NULL, 0,
                 coordinator_records, b);
    metrics_read(m, METRIC_COUNTER, "consumer_group_batches_total",
                 "Record batches that this broker wrote to __consumer_offsets.", NULL, 0,
                 coordinator_batches, b);
    metrics_read(
        m, METRIC_COUNTER, "consumer_group_rebalances_total",
        "Rebalances of the consumer groups that this broker coordinates, by protocol and reason. "
        "The reason member_silent is a session timeout, and leader_came_again is a rejoin "
        "by the group leader.",
        (const char *[]){ "protocol", "reason" }, 2, rebalances, b);
}

static struct compactor_facts compacted(void *arg)
{
    return compactor_facts(((struct broker *)arg)->compactor);
}

static void compactions(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)compacted(arg).runs);
}

static void compactions_failed(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)compacted(arg).failures);
}

static void compaction_bytes_before(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)compacted(arg).bytes_before);
}

static void compaction_bytes_after(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)compacted(arg).bytes_after);
}

static void compaction_records_gone(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)compacted(arg).records_gone);
}

static void compaction_metrics_open(struct broker *b)
{
    struct metrics *m = b->node.metrics;
    metrics_read(m, METRIC_COUNTER, "compactions_total", "Log compaction runs.", NULL, 0,
                 compactions, b);
    metrics_read(m, METRIC_COUNTER, "compactions_failed_total",
                 "Log compaction runs that failed, for example on a full disk or a "
                 "corrupt segment.",
                 NULL, 0, compactions_failed, b);
    metrics_read(m, METRIC_COUNTER, "compaction_bytes_before_total",
                 "Size of the segments that compaction rewrote, before compaction.", NULL, 0,
                 compaction_bytes_before, b);
    metrics_read(m, METRIC_COUNTER, "compaction_bytes_after_total",
                 "Size of the segments that compaction rewrote, after compaction.", NULL, 0,
                 compaction_bytes_after, b);
    metrics_read(m, METRIC_COUNTER, "compaction_records_gone_total",
                 "Records removed by compaction: superseded values and expired tombstones.", NULL,
                 0, compaction_records_gone, b);
}

void broker_metrics_open(struct broker *b)
{
    struct metrics *m = b->node.metrics;
    metrics_gauge(m, "partitions_hosted", "Partition replicas hosted by this broker.", hosted, b);
    metrics_gauge(m, "partitions_leading", "Partitions that this broker leads.", leading, b);
    metrics_gauge(m, "partitions_serving",
                  "Partitions that this broker leads and for which it is ready to serve "
                  "clients.",
                  serving, b);
    metrics_gauge(m, "partitions_stopped",
                  "Replicas on this broker that stopped because of a fault, such as "
                  "corruption or a full disk.",
                  stopped, b);
    metrics_gauge(m, "partitions_under_replicated",
                  "Partitions led by this broker that have an assigned replica outside the "
                  "in-sync replica set.",
                  under_replicated, b);
    metrics_read(m, METRIC_GAUGE, "partition_oldest_transaction_seconds",
                 "Age of the oldest open transaction, which holds back read_committed consumers. "
                 "Reported by the partition's leader while a transaction is open.",
                 (const char *[]){ "topic", "partition" }, 2, oldest_transactions, b);
    metrics_gauge(m, "metadata_version", "Version of the cluster metadata that this broker serves.",
                  metadata_version, b);
    metrics_gauge(m, "controllers_registered",
                  "1 while this broker is registered with the controllers, otherwise 0.",
                  registered, b);
    metrics_gauge(m, "disk_is_low",
                  "1 while free disk space on this broker is below low_disk, otherwise 0.",
                  disk_low, b);
    metrics_gauge(m, "fetch_sessions", "Open incremental fetch sessions (KIP-227).", fetch_sessions,
                  b);
    metrics_read(m, METRIC_COUNTER, "fetch_sessions_driven_out_total",
                 "Idle fetch sessions evicted to free memory for new ones.", NULL, 0,
                 fetch_sessions_driven_out, b);
    metrics_read(m, METRIC_COUNTER, "fetch_partition_visits_total",
                 "Partitions that Fetch requests examined. Fetch sessions skip idle partitions.",
                 NULL, 0, fetch_partition_visits, b);
    consumer_group_metrics_open(b);
    compaction_metrics_open(b);
    topic_metrics_open(b);
}
