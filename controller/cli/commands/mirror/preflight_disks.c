/* The preflight check of whether the copy fits on this cluster's disks. */
#include "controller/cli/commands/mirror/preflight_impl.h"
#include "proto/kafka_error.h"

enum { REPLICATION_USUAL = 3, DISK_TIGHT_PERCENT = 80 };

static struct partition_offset *all_partitions(struct inspection *x)
{
    struct partition_offset *items =
        arena_array(&x->arena, (size_t)x->out->partitions, sizeof *items);
    size_t n = 0;
    for (const struct topic_settings *t = x->topics; t < x->topics + x->topics_n; t++)
        for (uint32_t i = 0; i < remote_topic(x->source, t->topic)->partitions.n; i++)
            items[n++] = (struct partition_offset){ .topic = t->topic, .partition = (int32_t)i };
    return items;
}

static void measure(struct inspection *x)
{
    struct partition_offset *sizes = all_partitions(x), *starts = all_partitions(x),
                            *ends = all_partitions(x);
    size_t n = (size_t)x->out->partitions;
    struct err err;
    if (!inventory_sizes(x->source, sizes, n, &err)) {
        findings_add(x->findings, FINDING_WARNING, "disks", NULL, "the sizes are unknown: %s",
                     err.text);
        return;
    }
    inventory_offsets(x->source, OFFSET_START, starts, n);
    inventory_offsets(x->source, OFFSET_END, ends, n);
    json_t *ratios = NULL;
    x->out->bytes = 0;
    for (size_t i = 0; i < n; i++) {
        int64_t bytes = sizes[i].offset < INT64_MAX >> 24 ? sizes[i].offset : INT64_MAX >> 24;
        bool has_offsets = starts[i].offset >= 0 && ends[i].offset > starts[i].offset;
        if (sizes[i].partition == 0) {
            ratios = json_array();
            json_object_set_new(x->out->bytes_per_offset, text_of(x, sizes[i].topic), ratios);
        }
        json_array_append_new(ratios, has_offsets
                                          ? json_real((double)bytes /
                                                      (double)(ends[i].offset - starts[i].offset))
                                          : json_null());
        x->out->bytes += bytes;
        if (bytes > x->largest_partition_bytes) x->largest_partition_bytes = bytes;
    }
}

/* A source reports only the bytes on its own disks. Returns whether any topic is tiered. */
static bool warn_of_tiered_topics(struct inspection *x)
{
    bool has_any = false;
    for (const struct topic_settings *t = x->topics; t < x->topics + x->topics_n; t++) {
        if (!inventory_is_tiered(t)) continue;
        has_any = true;
        findings_add(x->findings, FINDING_WARNING, "disks", text_of(x, t->topic),
                     "tiered records are copied too, but are missing from the size below");
    }
    return has_any;
}

/* The controllers tell their default when they validate a topic. */
static int32_t default_replication(struct inspection *x, int32_t brokers)
{
    struct create_topics_topic topic = { .name = slice_of_text("flotilla-migrate-dry-run"),
                                         .num_partitions = 1,
                                         .replication_factor = -1 };
    struct create_topics_request q = { .topics = { .at = &topic, .n = 1 },
                                       .timeout_ms = (int32_t)x->cli->timeout_ms,
                                       .validate_only = true };
    struct create_topics_response r;
    struct err err;
    bool has_result = admin_create_topics(cli_controllers(x->cli), &q, x->cli->timeout_ms,
                                          &x->arena, &r, &err) == STATUS_OK &&
                      r.topics.n == 1;
    if (has_result && r.topics.at[0].replication_factor > 0)
        return r.topics.at[0].replication_factor;
    if (has_result && r.topics.at[0].error_code == KAFKA_INVALID_REPLICATION_FACTOR)
        findings_add(x->findings, FINDING_BLOCKER, "topics", NULL,
                     "no topic can be created here: %s", text_of(x, r.topics.at[0].error_message));
    return brokers < REPLICATION_USUAL ? brokers : REPLICATION_USUAL;
}

void preflight_check_disks(struct inspection *x)
{
    struct preflight *p = x->out;
    int64_t copied_bytes = 0, free_bytes = 0, usable_bytes = 0;
    int32_t brokers = 0, roomy_brokers = 0;
    bool is_size_partial = warn_of_tiered_topics(x);
    measure(x);
    for (uint32_t i = 0; x->resumed != NULL && i < x->resumed->topics.n; i++)
        copied_bytes += (int64_t)x->resumed->topics.at[i].size_bytes;
    int64_t left_bytes = p->bytes > copied_bytes ? p->bytes - copied_bytes : 0;
    for (uint32_t i = 0; i < x->status.brokers.n; i++) {
        const struct cluster_status_broker *b = &x->status.brokers.at[i];
        int64_t bytes = (int64_t)b->disk_free_bytes;
        if (!slice_equal_text(b->state, "active") || b->mode.n > 0 || b->disk_total_bytes == 0)
            continue;
        brokers++;
        roomy_brokers += bytes >= x->largest_partition_bytes - copied_bytes;
        free_bytes += bytes;
        usable_bytes += bytes < left_bytes ? bytes : left_bytes; /* it holds one replica at most */
    }
    p->replication = x->creation->replication_factor > 0
                         ? x->creation->replication_factor
                         : default_replication(x, (int32_t)x->local->metadata.brokers.n);
    p->needed_bytes = p->bytes >= 0 ? left_bytes * p->replication : -1;
    p->free_bytes = brokers > 0 ? free_bytes : -1;
    if (brokers < p->replication) {
        findings_add(x->findings, FINDING_WARNING, "disks", NULL,
                     "too few brokers here report their free space; see flotilla cluster status");
    } else if (p->bytes >= 0) {
        bool fits = usable_bytes >= p->needed_bytes && roomy_brokers >= p->replication;
        if (!fits) p->disks = DISKS_TOO_SMALL;
        if (fits && !is_size_partial) p->disks = DISKS_LARGE_ENOUGH;
    }
    if (p->disks == DISKS_TOO_SMALL)
        findings_add(x->findings, FINDING_BLOCKER, "disks", NULL,
                     "the online brokers' disks are too small; add space or brokers, or leave "
                     "topics out with --exclude-topic");
    if (p->disks == DISKS_LARGE_ENOUGH && p->needed_bytes > free_bytes / 100 * DISK_TIGHT_PERCENT)
        findings_add(x->findings, FINDING_WARNING, "disks", NULL,
                     "the copy takes more than %d%% of the free space", DISK_TIGHT_PERCENT);
}
