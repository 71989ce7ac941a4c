#include "broker/tiering/tiering_status.h"

#include "broker/tiering/tiering_impl.h"
#include "common/remote/bucket_node.h"

/* Nothing may ever read the offset again, so a failed read is reported only for this long. */
enum { READ_ERROR_SHOWN_MS = 60000 };

static const char *upload_error(const struct tiered_partition *tp, const struct topic_config *c)
{
    const struct manifest *m = &tp->manifest;
    if (tp->leader == NULL || !c->is_tiered || c->is_upload_disabled) return NULL;
    if (tp->service->opts.bucket == NULL) return "the leader's broker has no remote.bucket";
    if (m->chain.objects.n >= CHAIN_OBJECTS_MAX || m->rebuild.objects.n >= CHAIN_OBJECTS_MAX)
        return "uploads are paused, because the partition has reached its limit of 200,000 "
               "objects; shorten its retention or delete records";
    return tiering_leader_error(tp->leader);
}

/* Concurrent changes or a mirror's source can make a topic with remote records compacted. */
static const char *compaction_error(const struct tiered_partition *tp, const struct topic_config *c)
{
    struct partition_facts facts;
    partition_facts(tp->partition, &facts);
    if (tp->leader == NULL || !c->is_compacted ||
        tp->manifest.local_start_offset <= facts.log_start_offset)
        return NULL;
    return "compaction is paused, because some records are only in the bucket; delete those "
           "records, or set cleanup.policy=delete";
}

static const char *error_of(const struct tiered_partition *tp, const struct topic_config *c)
{
    const char *text = tp->restorer != NULL ? restorer_error(tp->restorer) : upload_error(tp, c);
    if (text == NULL) text = tp->damage_text;
    if (text == NULL && env_now_ms(tiered_env(tp)) < tp->read_error_ms + READ_ERROR_SHOWN_MS)
        text = tp->read_error;
    if (text == NULL && tp->janitor != NULL) text = janitor_error(tp->janitor);
    if (text == NULL) text = compaction_error(tp, c);
    if (text == NULL) text = tp->restore_loss;
    return text != NULL ? text : "";
}

struct tiering_status tiering_status(const struct partition *p)
{
    const struct tiered_partition *tp = partition_extension(p, EXTENSION_TIERING);
    const struct topic_config *config = &partition_spec(p)->config;
    struct rlog *log = partition_replica(p) != NULL ? replica_log(partition_replica(p)) : NULL;
    struct partition_facts facts;
    struct rlog_facts log_facts = { .size_bytes = 0 };
    partition_facts(p, &facts);
    if (log != NULL) rlog_facts(log, &log_facts);
    struct tiering_status s = { .is_tiered = config->is_tiered,
                                .local_bytes = log_facts.size_bytes,
                                .local_start_offset = partition_local_start_offset(p),
                                .uploaded_end_offset = facts.log_start_offset,
                                .upload_lag_ms = -1,
                                .error = "" };
    if (tp == NULL) return s;
    const struct manifest *m = &tp->manifest;
    bool uploads = config->is_tiered && !config->is_upload_disabled &&
                   !bucket_is_rehearsal(tp->service->opts.bucket);
    s.is_tiered |= m->chain.generation != 0;
    s.remote_bytes = m->chain.size_bytes + m->rebuild.size_bytes;
    s.objects_n = m->chain.objects.n;
    s.damaged_objects_n = HASH_COUNT(tp->damaged);
    s.lost_offsets = tp->restore_lost_offsets;
    if (m->chain.generation != 0) s.uploaded_end_offset = m->chain.end_offset;
    /* While uploads are off, a lag of 0 would claim that the bucket has every record. */
    if (tp->leader != NULL && uploads) s.upload_lag_ms = (int64_t)tiering_leader_lag_ms(tp->leader);
    s.error = error_of(tp, config);
    return s;
}

/* ---- metrics ---- */

struct topic_totals {
    bool is_hosted, is_led, has_lag;
    double lag_seconds, remote_bytes, damaged_objects;
};

enum metric { METRIC_LAG, METRIC_BYTES, METRIC_DAMAGED };

struct reading {
    const struct tiering_service *service;
    struct metrics_reading *into;
    enum metric metric;
};

static void add_partition(void *arg, struct partition *p)
{
    struct topic_totals *totals = arg;
    const struct tiered_partition *tp = partition_extension(p, EXTENSION_TIERING);
    if (tp == NULL) return;
    struct tiering_status s = tiering_status(p);
    if (!s.is_tiered) return;
    totals->is_hosted = true;
    totals->damaged_objects += (double)s.damaged_objects_n;
    if (tp->leader == NULL) return;
    double lag_seconds = (double)s.upload_lag_ms / 1000;
    totals->is_led = true;
    totals->has_lag |= s.upload_lag_ms >= 0;
    totals->remote_bytes += (double)s.remote_bytes;
    if (lag_seconds > totals->lag_seconds) totals->lag_seconds = lag_seconds;
}

static void read_topic(void *arg, const struct cluster_topic *t)
{
    const struct reading *r = arg;
    const char *labels[] = { t->name };
    struct topic_totals totals = { .is_hosted = false };
    catalog_each_of_topic(r->service->opts.catalog, t->topic_id, add_partition, &totals);
    if (r->metric == METRIC_DAMAGED && totals.is_hosted)
        metrics_emit(r->into, labels, totals.damaged_objects);
    else if (r->metric == METRIC_LAG ? totals.has_lag : totals.is_led)
        metrics_emit(r->into, labels,
                     r->metric == METRIC_LAG ? totals.lag_seconds : totals.remote_bytes);
}

static void emit(const struct tiering_service *s, struct metrics_reading *into, enum metric metric)
{
    struct reading r = { s, into, metric };
    if (s->opts.bucket != NULL || !list_is_empty(&s->leaders))
        cluster_each_topic(s->opts.cluster, read_topic, &r);
}

static void emit_lag(void *service, struct metrics_reading *into)
{
    emit(service, into, METRIC_LAG);
}

static void emit_bytes(void *service, struct metrics_reading *into)
{
    emit(service, into, METRIC_BYTES);
}

static void emit_damaged(void *service, struct metrics_reading *into)
{
    emit(service, into, METRIC_DAMAGED);
}

void tiering_metrics_open(struct tiering_service *s)
{
    static const char *const topic[] = { "topic" };
    metrics_read(s->opts.metrics, METRIC_GAUGE, "remote_upload_lag_seconds",
                 "How long the oldest record has been waiting for its upload, in the partitions "
                 "that this broker leads, by topic. It normally stays below remote.upload_every.",
                 topic, 1, emit_lag, s);
    metrics_read(s->opts.metrics, METRIC_GAUGE, "remote_size_bytes",
                 "Size of the objects of the partitions that this broker leads, by topic.", topic,
                 1, emit_bytes, s);
    metrics_read(s->opts.metrics, METRIC_GAUGE, "remote_objects_damaged",
                 "Objects that this broker has found missing or corrupt, by topic.", topic, 1,
                 emit_damaged, s);
}
