/* Predicts from the source's timestamps, and a Flotilla's arrival times, which topics would lose records to retention.ms at the
 * promotion. The controllers make the binding check, on the copy. */
#include <inttypes.h>

#include "controller/cli/commands/mirror/preflight_impl.h"

static void report(struct inspection *x, const struct topic_settings *t, int64_t partitions)
{
    bool is_allowed = args_has(x->cli->args, "allow-expiry");
    bool stops = !is_allowed && !args_has(x->cli->args, "no-promote");
    findings_add(
        x->findings, stops ? FINDING_BLOCKER : FINDING_WARNING, "retention", text_of(x, t->topic),
        "in %" PRId64
        " partition%s, the source keeps records whose timestamps are older than retention.ms=%" PRId64
        ", and they expire here at the promotion%s",
        partitions, partitions == 1 ? "" : "s", inventory_config(t).retention_ms,
        is_allowed ? "" : "; raise retention.ms at the source, or accept that with --allow-expiry");
}

/* A log can begin with offsets that have no record, so its start is not compared. */
static void compare(struct inspection *x, const struct topic_settings *t,
                    const struct partition_offset *first, const struct partition_offset *kept,
                    size_t n)
{
    int64_t expiring = 0;
    int16_t error_code = 0;
    for (size_t i = 0; i < n; i++) {
        if (first[i].error_code != 0 || kept[i].error_code != 0)
            error_code = (first[i].error_code != 0 ? first : kept)[i].error_code;
        else if (first[i].offset >= 0 && (kept[i].offset < 0 || kept[i].offset > first[i].offset))
            expiring++;
    }
    if (expiring > 0) report(x, t, expiring);
    if (error_code != 0)
        findings_add(
            x->findings, FINDING_WARNING, "retention", text_of(x, t->topic),
            "cannot tell whether records expire at the promotion, which checks that again: %s",
            failure_of_kafka(error_code).text);
}

/* Fills `items`, in which those of topic i end at ends[i + 1]. */
static void list_partitions(struct inspection *x, struct partition_offset *items, size_t *ends)
{
    for (size_t i = 0, n = 0; i < x->topics_n; ends[++i] = n) {
        const struct topic_settings *t = &x->topics[i];
        const struct metadata_topic_result *there = remote_topic(x->source, t->topic);
        if (there == NULL || t->failure != NULL ||
            mirror_tolerated_retention(inventory_config(t), 0).retention_ms < 0)
            continue;
        for (uint32_t p = 0; p < there->partitions.n && (int64_t)n < x->out->partitions; p++)
            if (there->partitions.at[p].leader_id >= 0)
                items[n++] =
                    (struct partition_offset){ .topic = t->topic, .partition = (int32_t)p };
    }
}

void preflight_check_expiry(struct inspection *x)
{
    struct partition_offset *kept =
        arena_array(&x->arena, (size_t)x->out->partitions, sizeof *kept);
    struct partition_offset *first =
        arena_array(&x->arena, (size_t)x->out->partitions, sizeof *first);
    size_t *ends = arena_array(&x->arena, x->topics_n + 1, sizeof *ends);
    list_partitions(x, kept, ends);
    size_t n = ends[x->topics_n];
    inventory_offsets(x->source, OFFSET_START, kept, n);
    int64_t now_ms = env_wall_ms(x->cli->opts->env);
    for (size_t i = 0; i < x->topics_n; i++) {
        const struct topic_config config = inventory_config(&x->topics[i]);
        for (size_t p = ends[i]; p < ends[i + 1]; p++) {
            uint64_t start_offset = kept[p].offset > 0 ? (uint64_t)kept[p].offset : 0;
            int64_t limit_ms = mirror_tolerated_retention(config, start_offset).retention_ms;
            first[p] = kept[p];
            kept[p].since_ms = limit_ms >= 0 && limit_ms < now_ms ? now_ms - limit_ms : 0;
        }
    }
    /* The first records are read before and after. Otherwise a new record in an empty log, or a
     * purge, would look like an expiry. */
    inventory_offsets_since(x->source, 0, first, n);
    inventory_offsets_retained(x->source, kept, n);
    for (size_t p = 0; p < n; p++)
        if (first[p].offset < 0) kept[p].offset = 0;
    inventory_offsets_since(x->source, 0, first, n);
    for (size_t i = 0; i < x->topics_n; i++)
        compare(x, &x->topics[i], first + ends[i], kept + ends[i], ends[i + 1] - ends[i]);
}
