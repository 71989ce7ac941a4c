/* Attaches staging to partitions and to the forwarder, and keeps its metrics. */
#include <stdlib.h>

#include "broker/metadata/cluster_changes.h"
#include "broker/staging/receipt_gate.h"
#include "broker/staging/staging_impl.h"
#include "common/base/assert.h"
#include "common/base/metrics_drop.h"

/* ---- metrics, which only leaders report ---- */

static const char *const outcome_names[OUTCOMES] = {
    [OUTCOME_DELIVERED] = "delivered", [OUTCOME_CANCELED] = "canceled",
    [OUTCOME_EXPIRED] = "expired",     [OUTCOME_ABORTED] = "aborted",
    [OUTCOME_PURGED] = "purged",
};

static void reset_counts(struct staging_state *s)
{
    memset(s->finished, 0, sizeof s->finished);
    s->checks = 0;
}

/* An alert on this counter would miss the first increase of a series that did not exist before. */
static void start_expiry_count(const struct staging_partition *x)
{
    const char *topic = partition_spec(x->partition)->topic;
    if (topic[0] == '\0') return;
    (void)metric_counter(x->staging->finished,
                         (const char *[]){ topic, outcome_names[OUTCOME_EXPIRED] });
}

static void report_counts(struct staging_partition *x)
{
    const char *topic = partition_spec(x->partition)->topic;
    if (partition_check_writable(x->partition) != STATUS_OK)
        reset_counts(&x->state); /* the source has counted them */
    for (size_t i = 0; i < OUTCOMES; i++)
        if (x->state.finished[i] > 0)
            *metric_counter(x->staging->finished, (const char *[]){ topic, outcome_names[i] }) +=
                x->state.finished[i];
    if (x->state.checks > 0) *metric_counter(x->staging->checks, &topic) += x->state.checks;
    reset_counts(&x->state);
}

static void report_lateness(void *state, const struct forward_intent *intent)
{
    const struct staging_partition *x = state;
    if (x->leader == NULL || intent->items[0].kind != COPY_DELIVERY) return;
    const char *topic = partition_spec(x->partition)->topic;
    struct histogram *lateness = metric_histogram(x->staging->lateness, &topic);
    uint32_t now_ms = (uint32_t)env_wall_ms(x->staging->opts.env);
    for (uint32_t i = 0; i < intent->n; i++) {
        uint32_t late_ms = now_ms - intent->items[i].count;
        histogram_add(lateness, late_ms <= INT32_MAX ? (uint64_t)late_ms * 1000 : 0);
    }
}

struct pending_reading {
    const struct staging *staging;
    struct metrics_reading *into;
    bool is_led_here;
    uint64_t delayed, half;
};

static void count_partition(void *arg, struct partition *p)
{
    struct pending_reading *reading = arg;
    const struct staging_partition *x = partition_extension(p, EXTENSION_STAGING);
    if (x == NULL || x->leader == NULL) return;
    const uint64_t *counts = x->state.messages.counts;
    reading->is_led_here = true;
    reading->delayed += counts[MESSAGE_DELAYED] + counts[MESSAGE_COMMITTED];
    reading->half += counts[MESSAGE_HALF];
}

static void count_topic(void *arg, const struct cluster_topic *t)
{
    struct pending_reading reading = *(const struct pending_reading *)arg;
    if (!is_staging_topic(t->topic_id)) return;
    catalog_each_of_topic(reading.staging->opts.catalog, t->topic_id, count_partition, &reading);
    if (!reading.is_led_here) return;
    metrics_emit(reading.into, (const char *[]){ t->name, "delayed" }, (double)reading.delayed);
    metrics_emit(reading.into, (const char *[]){ t->name, "half" }, (double)reading.half);
}

static bool is_of_deleted_topic(void *staging, const char *const *labels)
{
    const struct staging *s = staging;
    return cluster_topic_by_name(s->opts.cluster, slice_of_text(labels[0])) == NULL;
}

/* Temporary queues would otherwise use up the series of each family. */
static void end_series_of_deleted_topics(struct staging *s)
{
    if (cluster_is_incomplete(s->opts.cluster)) return;
    metrics_drop(s->finished, is_of_deleted_topic, s);
    metrics_drop(s->checks, is_of_deleted_topic, s);
    metrics_drop(s->lateness, is_of_deleted_topic, s);
}

static void read_pending(void *arg, struct metrics_reading *into)
{
    end_series_of_deleted_topics(arg);
    struct pending_reading reading = { .staging = arg, .into = into };
    cluster_each_topic(reading.staging->opts.cluster, count_topic, &reading);
}

static void open_metrics(struct staging *s)
{
    struct metrics *m = s->opts.metrics;
    s->finished = metrics_counters(
        m, "staged_finished_total",
        "Staged messages that were delivered, canceled, expired, aborted or purged.",
        (const char *[]){ "topic", "outcome" }, 2);
    s->checks = metrics_counters(m, "staged_checks_total", "Check requests for half messages.",
                                 (const char *[]){ "topic" }, 1);
    s->lateness = metrics_histograms(
        m, "staged_lateness_seconds",
        "Time from a message's due time until the staging partition has recorded its delivery.",
        (const char *[]){ "topic" }, 1, &histogram_latency_us);
    /* It comes last, so that a scrape has the final values of the series that it ends. */
    metrics_read(m, METRIC_GAUGE, "staged_pending",
                 "Delayed and half messages that wait in the partitions that this broker leads.",
                 (const char *[]){ "topic", "kind" }, 2, read_pending, s);
}

/* ---- the extension ---- */

static struct staging_state *state_of(void *extension)
{
    return &((struct staging_partition *)extension)->state;
}

static void *create(void *owner, struct partition *p)
{
    struct staging_partition *x = calloc(1, sizeof *x);
    ASSERT(x != NULL);
    x->staging = owner;
    x->partition = p;
    staging_state_init(&x->state);
    x->state.on_command = staged_query_on_command;
    list_init(&x->commands);
    list_init(&x->led_node);
    return x;
}

static void destroy(void *extension)
{
    staging_state_close(state_of(extension));
    free(extension);
}

static enum status apply_entry(void *extension, const struct internal_batch *b, uint64_t index)
{
    return staging_state_apply_entry(state_of(extension), index, b->payload);
}

static enum status apply_batch(void *extension, const struct record_batch *b)
{
    return staging_state_apply_batch(state_of(extension), b);
}

static void apply_log_start(void *extension, uint64_t offset)
{
    staging_state_apply_log_start(state_of(extension), offset);
}

static struct buf *save(const void *extension)
{
    return staging_state_save(&((const struct staging_partition *)extension)->state);
}

static enum status load(void *extension, struct slice bytes)
{
    return staging_state_load(state_of(extension), bytes);
}

static void lead(void *extension)
{
    struct staging_partition *x = extension;
    reset_counts(&x->state);
    start_expiry_count(x);
    list_push_back(&x->staging->led, &x->led_node);
    staging_leader_start(x);
}

static void resign(void *extension)
{
    struct staging_partition *x = extension;
    while (!list_is_empty(&x->commands)) list_remove(x->commands.next);
    list_remove(&x->led_node);
    staging_leader_stop(x);
}

static void applied(void *extension)
{
    report_counts(extension);
    staging_leader_applied(extension);
}

static enum status admit(void *extension, struct partition_append *a, const struct record_batch *b)
{
    return staging_leader_admit(extension, a, b);
}

static enum import_verdict check_import(void *extension, const struct record_batch *b,
                                        uint64_t read_ms)
{
    return staging_leader_check_import(extension, b, read_ms);
}

static void apply_import_end(void *extension, int64_t time_ms)
{
    struct staging_partition *x = extension;
    staging_state_apply_import_end(&x->state, partition_high_watermark(x->partition), time_ms);
}

static uint64_t first_needed_offset(const void *extension)
{
    const struct staging_partition *x = extension;
    return message_states_first_pending(&x->state.messages);
}

static uint64_t count_needed_offsets(const void *extension, uint64_t from, uint64_t end)
{
    const struct staging_partition *x = extension;
    return message_states_count_pending(&x->state.messages, from, end);
}

static const struct extension_type extension_type = {
    .entry_type = ENTRY_TIMERS,
    .section = SECTION_STAGING,
    .is_always_attached = is_staging_topic,
    .create = create,
    .destroy = destroy,
    .apply_entry = apply_entry,
    .apply_batch = apply_batch,
    .apply_log_start = apply_log_start,
    .save = save,
    .load = load,
    .lead = lead,
    .resign = resign,
    .applied = applied,
    .admit = admit,
    .check_import = check_import,
    .apply_import_end = apply_import_end,
    .first_needed_offset = first_needed_offset,
    .count_needed_offsets = count_needed_offsets,
    .replaces_retention = true,
};

/* ---- the source of forwarded records ---- */

static enum status take(void *extension, struct forward_intent *intent, int64_t time_ms)
{
    return staging_state_apply_intent(state_of(extension), intent, time_ms);
}

static bool on_sent(void *extension, const struct forward_intent *intent,
                    uint64_t target_end_offset)
{
    return staging_leader_write_receipt(extension, intent, target_end_offset);
}

static void on_ready(void *extension)
{
    staging_leader_retry(extension);
}

static const struct forward_source source = {
    .take = take,
    .on_sent = on_sent,
    .done = report_lateness,
    .compose = staging_compose,
    .on_ready = on_ready,
    .pins_log = true,
};

struct staging *staging_new(const struct staging_opts *opts)
{
    struct staging *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->opts = *opts;
    list_init(&s->led);
    receipt_gate_serve(opts->channel);
    partition_shard_extend(catalog_shard(opts->catalog), EXTENSION_STAGING, &extension_type, s);
    forwarder_add_source(opts->forwarder, EXTENSION_STAGING, &source);
    open_metrics(s);
    return s;
}

void staging_free(struct staging *s)
{
    free(s);
}

static void wake_leader(void *arg, struct partition *p)
{
    struct staging_partition *x = partition_extension(p, EXTENSION_STAGING);
    if (x != NULL && x->leader != NULL) staging_leader_applied(x);
}

void staging_on_metadata(struct staging *s)
{
    const struct cluster_changes *changes = cluster_changes(s->opts.cluster);
    if (changes->is_global) catalog_each(s->opts.catalog, wake_leader, NULL);
    for (size_t i = 0; i < changes->topics.n; i++)
        catalog_each_of_topic(s->opts.catalog, changes->topics.at[i], wake_leader, NULL);
}
