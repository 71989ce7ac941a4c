#include "broker/topic_metrics.h"

#include "broker/handlers/topic_usage.h"
#include "broker/metadata/topic_traffic.h"

/* The label of the topics beyond TOPIC_TRAFFIC_SERIES_MAX. No topic can have this name. */
static const char *const others_label[] = { "(other)" };

struct reading {
    struct broker *broker;
    struct metrics_reading *into;
    uint64_t (*counter)(const struct traffic *traffic);
    bool has_others;
    uint64_t others_bytes;
};

static void read_size(void *arg, const struct cluster_topic *t)
{
    struct reading *r = arg;
    struct topic_usage usage = topic_usage_of(r->broker, t);
    if (usage.replicas == 0) return;
    if (topic_traffic_has_series(r->broker->traffic, t->topic_id)) {
        metrics_emit(r->into, (const char *[]){ t->name }, (double)usage.disk_bytes);
    } else {
        r->has_others = true;
        r->others_bytes += usage.disk_bytes;
    }
}

/* Rendered before the counters, so that every hosted topic has an entry and counters from 0. */
static void emit_sizes(void *arg, struct metrics_reading *into)
{
    struct reading r = { .broker = arg, .into = into };
    topic_traffic_prune(r.broker->traffic);
    cluster_each_topic(r.broker->cluster, read_size, &r);
    if (r.has_others) metrics_emit(into, others_label, (double)r.others_bytes);
}

static void read_counter(void *arg, const struct cluster_topic *t)
{
    struct reading *r = arg;
    const struct traffic *traffic = topic_traffic_of(r->broker->traffic, t->topic_id);
    if (traffic == NULL) return;
    if (topic_traffic_has_series(r->broker->traffic, t->topic_id))
        metrics_emit(r->into, (const char *[]){ t->name }, (double)r->counter(traffic));
    else
        r->has_others = true;
}

static void emit_counters(struct broker *b, struct metrics_reading *into,
                          uint64_t (*counter)(const struct traffic *traffic))
{
    struct reading r = { .broker = b, .into = into, .counter = counter };
    cluster_each_topic(b->cluster, read_counter, &r);
    if (r.has_others)
        metrics_emit(into, others_label, (double)counter(topic_traffic_of_others(b->traffic)));
}

static uint64_t produced_bytes(const struct traffic *traffic)
{
    return traffic->produced_bytes;
}

static uint64_t produced_records(const struct traffic *traffic)
{
    return traffic->produced_records;
}

static uint64_t fetched_bytes(const struct traffic *traffic)
{
    return traffic->fetched_bytes;
}

static void emit_produced_bytes(void *arg, struct metrics_reading *into)
{
    emit_counters(arg, into, produced_bytes);
}

static void emit_produced_records(void *arg, struct metrics_reading *into)
{
    emit_counters(arg, into, produced_records);
}

static void emit_fetched_bytes(void *arg, struct metrics_reading *into)
{
    emit_counters(arg, into, fetched_bytes);
}

void topic_metrics_open(struct broker *b)
{
    static const char *const topic[] = { "topic" };
    struct metrics *m = b->node.metrics;
    metrics_read(m, METRIC_GAUGE, "topic_size_bytes",
                 "Size of the replicas on this broker, by topic. In all metrics by topic, the "
                 "topics beyond the first 1,000 are summed as (other).",
                 topic, 1, emit_sizes, b);
    metrics_read(m, METRIC_COUNTER, "topic_produced_bytes_total",
                 "Bytes of record batches that this broker accepted from producers, by topic.",
                 topic, 1, emit_produced_bytes, b);
    metrics_read(m, METRIC_COUNTER, "topic_produced_records_total",
                 "Records that this broker accepted from producers, by topic.", topic, 1,
                 emit_produced_records, b);
    metrics_read(m, METRIC_COUNTER, "topic_fetched_bytes_total",
                 "Bytes of record batches that this broker sent to consumers, by topic.", topic, 1,
                 emit_fetched_bytes, b);
}
