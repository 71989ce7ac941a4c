/* The preflight checks of what would block a topic while its records are copied. */
#include <inttypes.h>

#include "controller/cli/commands/mirror/partition_fetch.h"
#include "controller/cli/commands/mirror/preflight_impl.h"
#include "proto/kafka_error.h"
#include "proto/record_batch.h"

enum {
    SAMPLES_AT_ONCE = 256,
    SAMPLE_BYTES = 64 << 10,
    SAMPLING_MS_MAX = 60000,
    MAGIC_AT = 16, /* in every record format */
    ASSUMED_BYTES_PER_SECOND = 10 << 20,
    TOMBSTONE_GRACE_MS = 5000, /* a mirror may always be so far behind */
};

/* ---- record formats ---- */

/* The first batch of each partition, since a log has its oldest format there. The owner of a fetch is
 * the topic's settings. */
struct sampling {
    struct inspection *x;
    ARRAY_OF(struct partition_fetch) fetches;
    uint64_t until_ms;
};

static void add_fetches(struct sampling *s)
{
    struct inspection *x = s->x;
    ARRAY_OF(struct partition_offset) items = { 0 };
    for (struct topic_settings *t = x->topics; t < x->topics + x->topics_n; t++) {
        const struct metadata_topic_result *there = remote_topic(x->source, t->topic);
        int32_t wait_ms = inventory_is_tiered(t) ? FETCH_WAIT_REMOTE_MS : FETCH_WAIT_SHORT_MS;
        if (there == NULL || remote_denies(there->topic_authorized_operations, ACL_OP_READ) ||
            preflight_is_resumed(x, t->topic))
            continue;
        for (int32_t p = 0; (uint32_t)p < there->partitions.n; p++) {
            if (there->partitions.at[p].leader_id < 0) continue;
            ARRAY_APPEND(&items, (struct partition_offset){ .topic = t->topic, .partition = p });
            ARRAY_APPEND(&s->fetches,
                         (struct partition_fetch){ t->topic, p, .wait_ms = wait_ms, .owner = t });
        }
    }
    inventory_offsets(x->source, OFFSET_START, items.at, items.n);
    for (size_t i = 0; i < items.n; i++) s->fetches.at[i].offset = items.at[i].offset;
    inventory_offsets(x->source, OFFSET_STABLE, items.at, items.n);
    s->fetches.n = 0;
    for (size_t i = 0; i < items.n; i++)
        if (s->fetches.at[i].offset != items.at[i].offset || items.at[i].offset < 0)
            s->fetches.at[s->fetches.n++] = s->fetches.at[i];
    ARRAY_FREE(&items);
}

static const char *partition_name(struct inspection *x, const struct partition_fetch *f)
{
    return arena_printf(&x->arena, "%s/%d", text_of(x, f->topic), f->partition);
}

static void report_unread(struct inspection *x, const struct partition_fetch *f, const char *why)
{
    findings_add(x->findings, FINDING_WARNING, "records", partition_name(x, f),
                 "the oldest records were not checked: %s", why);
}

/* NULL if the batches can be copied. The last one may be incomplete. */
static const char *fault_of(struct slice bytes)
{
    for (struct record_batch batch; bytes.n > MAGIC_AT;
         bytes = slice_of(bytes.at + batch.bytes.n, bytes.n - batch.bytes.n)) {
        if (bytes.at[MAGIC_AT] < BATCH_MAGIC_KAFKA)
            return "in the record format of Kafka 0.10 or earlier";
        if (record_batch_view(bytes, &batch) != STATUS_OK) break;
        if (!record_batch_crc_holds(&batch)) return "corrupt";
    }
    return NULL;
}

static void judge_sample(struct inspection *x, const struct partition_fetch *f)
{
    if (f->result != NULL && f->result->error_code == KAFKA_TOPIC_AUTHORIZATION_FAILED) {
        findings_add(x->findings, FINDING_BLOCKER, "permissions", partition_name(x, f),
                     "the source's user needs Read on the topic");
        return;
    }
    if (f->result == NULL || f->result->error_code != 0) {
        report_unread(x, f,
                      f->result == NULL ? f->failure
                                        : failure_of_kafka(f->result->error_code).text);
        return;
    }
    struct slice bytes = records_piece(&f->result->records).slice;
    const char *fault = fault_of(bytes);
    if (fault != NULL)
        findings_add(
            x->findings, FINDING_BLOCKER, "records", partition_name(x, f),
            "the oldest records are %s, and cannot be copied; leave the topic out with --exclude-topic, or rewrite or delete those records at the source",
            fault);
    else if (bytes.n == 0 && !inventory_config(f->owner).is_compacted)
        report_unread(x, f, "the source returns none");
}

/* Those that were crowded out are fetched again, with room for a usual batch. */
static void sample(struct sampling *s, struct partition_fetch *fetches, size_t n)
{
    struct inspection *x = s->x;
    for (int32_t bytes = SAMPLE_BYTES; n > 0 && loop_now_ms(&x->cli->loop) < s->until_ms;
         bytes = LIMIT_BATCH_BYTES_DEFAULT) {
        struct arena arena;
        size_t kept = 0;
        arena_init(&arena, SIZE_MAX / 2);
        fetch_round_wait(fetch_round_start(x->source, fetches, n, bytes, &arena));
        for (size_t i = 0; i < n; i++) {
            if (fetches[i].is_crowded_out)
                fetches[kept++] = fetches[i];
            else
                judge_sample(x, &fetches[i]);
        }
        n = kept;
        arena_close(&arena);
    }
    for (size_t i = 0; i < n; i++) report_unread(x, &fetches[i], "the check ends after a minute");
}

/* Kafka ignores the setting since 3.0, and has no such setting since 4.0. */
static void check_format_setting(struct inspection *x, const struct topic_settings *t)
{
    const char *version = text_of(x, inventory_setting(t, "message.format.version"));
    if (version != NULL && strncmp(version, "0.", 2) == 0 && strncmp(version, "0.11", 4) != 0)
        findings_add(
            x->findings, FINDING_WARNING, "records", text_of(x, t->topic),
            "records that are written with message.format.version=%s cannot be copied; raise it at the source",
            version);
}

void preflight_check_formats(struct inspection *x)
{
    struct sampling s = { .x = x };
    for (size_t i = 0; i < x->topics_n; i++) check_format_setting(x, &x->topics[i]);
    add_fetches(&s);
    s.until_ms = loop_now_ms(&x->cli->loop) + SAMPLING_MS_MAX;
    for (size_t first = 0; first < s.fetches.n; first += SAMPLES_AT_ONCE)
        sample(&s, s.fetches.at + first,
               s.fetches.n - first < SAMPLES_AT_ONCE ? s.fetches.n - first : SAMPLES_AT_ONCE);
    ARRAY_FREE(&s.fetches);
}

/* ---- tombstones ---- */

/* All topics share the rate, so each may take as long as the whole copy. */
void preflight_check_tombstones(struct inspection *x)
{
    int64_t rate = x->creation->bytes_per_second > 0 ? x->creation->bytes_per_second
                                                     : ASSUMED_BYTES_PER_SECOND;
    int64_t copy_seconds = x->out->bytes / rate + 1;
    char text[16];
    for (size_t i = 0; i < x->topics_n && x->out->bytes < 0; i++)
        if (inventory_config(&x->topics[i]).is_compacted)
            findings_add(
                x->findings, FINDING_NOTE, "records", text_of(x, x->topics[i].topic),
                "the size of the copy is unknown; if it outlasts delete.retention.ms, the topic is blocked as tombstones_missed");
    if (copy_seconds <= TOMBSTONE_GRACE_MS / 1000) return;
    for (const struct topic_settings *t = x->topics; t < x->topics + x->topics_n; t++) {
        struct topic_config config = inventory_config(t);
        if (!config.is_compacted || config.delete_retention_ms / 1000 >= copy_seconds ||
            preflight_is_resumed(x, t->topic))
            continue;
        findings_add(
            x->findings, FINDING_WARNING, "records", text_of(x, t->topic),
            "at %s/s the copy takes %" PRId64 " s, which outlasts delete.retention.ms=%" PRId64
            " and would block the topic as tombstones_missed; raise that setting at the source first",
            show_bytes((uint64_t)rate, text), copy_seconds, config.delete_retention_ms);
    }
}
