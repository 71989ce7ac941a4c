#include "controller/remote/backup_summary.h"

#include <stdlib.h>

#include "common/config/internal_topic.h"
#include "common/remote/backup_progress.h"

enum {
    /* Offsets wait one interval for their capture, and one for the records before them. */
    NORMAL_INTERVALS = 3,
    NORMAL_EXTRA_MS = 10000,
    FAULTS_MAX = 4, /* the keys, and one for each part */
};

#define TEXT(s) (int)(s).n, (const char *)(s).at

/* NULL unless node i has that role and has reported. */
static const struct backup_report *report_of(const struct backup_reports *reports, uint32_t i,
                                             enum node_role role)
{
    return reports->nodes.at[i].role == role ? reports->responses[i].backup : NULL;
}

uint64_t backup_reports_needed_version(const struct backup_reports *reports)
{
    uint64_t version = 0;
    for (uint32_t i = 0; i < reports->nodes.n; i++) {
        const struct backup_report *r = report_of(reports, i, NODE_ROLE_BROKER);
        if (r != NULL && r->needed_version > version) version = r->needed_version;
    }
    return version;
}

/* ---- topics ---- */

static int by_name(const void *a, const void *b)
{
    return slice_compare(((const struct backup_topic *)a)->name,
                         ((const struct backup_topic *)b)->name);
}

/* `r` may be NULL. */
static const struct backup_topic *find_topic(const struct backup_report *r,
                                             const struct backup_topic *topic)
{
    if (r == NULL || r->topics.n == 0) return NULL;
    const struct backup_topic *found =
        bsearch(topic, r->topics.at, r->topics.n, sizeof *topic, by_name);
    return found != NULL && uuid_equal(found->topic_id, topic->topic_id) ? found : NULL;
}

static void add_unreported(const struct backup_reports *reports, struct backup_progress *p)
{
    p->unreported++;
    p->pending += reports->job != BACKUP_JOB_KIND_NONE;
}

static struct backup_topic sum_topic(const struct backup_reports *reports,
                                     struct backup_topic topic, struct arena *arena)
{
    size_t n = topic.partition_count > 0 ? (size_t)topic.partition_count : 0;
    uint8_t *leaders = arena_array(arena, n, sizeof *leaders);
    struct backup_progress *sum = &topic.progress;
    *sum = backup_progress_none();
    topic.led_partitions.n = 0;
    for (uint32_t i = 0; i < reports->nodes.n; i++) {
        const struct backup_topic *part =
            find_topic(report_of(reports, i, NODE_ROLE_BROKER), &topic);
        if (part == NULL) continue;
        backup_progress_add(sum, &part->progress);
        for (uint32_t j = 0; j < part->led_partitions.n; j++)
            if ((size_t)part->led_partitions.at[j] < n) leaders[part->led_partitions.at[j]]++;
    }
    sum->partitions = (uint32_t)n;
    for (size_t i = 0; i < n; i++) {
        if (leaders[i] == 1) continue;
        if (sum->unreported == 0)
            sum->delay = slice_of_text(
                arena_printf(arena, "%.*s-%zu: no leader has reported", TEXT(topic.name), i));
        add_unreported(reports, sum);
    }
    return topic;
}

/* The broker with the newest metadata says which topics there are. */
static void sum_topics(const struct backup_reports *reports, struct arena *arena,
                       struct backup_health *h)
{
    const struct backup_report *newest = NULL;
    h->records = h->offsets = backup_progress_none();
    for (uint32_t i = 0; i < reports->nodes.n; i++) {
        const struct backup_report *r = report_of(reports, i, NODE_ROLE_BROKER);
        if (r != NULL && (newest == NULL || r->metadata_version > newest->metadata_version))
            newest = r;
    }
    if (newest == NULL || newest->metadata_version < reports->job_version) {
        add_unreported(reports, &h->records);
        h->records.delay = slice_of_text("no broker with the current metadata has reported");
        h->offsets = h->records;
        return;
    }
    h->untiered_topics = newest->untiered_topics;
    h->unstated_topics = newest->unstated_topics;
    h->unstated_topic = newest->unstated_topic;
    h->topics.at = arena_array(arena, newest->topics.n, sizeof *h->topics.at);
    for (uint32_t i = 0; i < newest->topics.n; i++) {
        const struct backup_topic topic = sum_topic(reports, newest->topics.at[i], arena);
        bool has_offsets = internal_topic_of(topic.topic_id) == INTERNAL_TOPIC_CONSUMER_OFFSETS;
        backup_progress_add(has_offsets ? &h->offsets : &h->records, &topic.progress);
        if (!has_offsets) h->topics.at[h->topics.n++] = topic;
    }
}

/* ---- faults ---- */

static struct slice key_name(const struct backup_report *r)
{
    return r->key_id.n > 0 ? r->key_id : slice_of_text("none");
}

/* Any controller may write the next backup, and the operator has put only one key away. */
static const char *key_fault(const struct backup_reports *reports, struct arena *arena)
{
    const struct backup_report *first = NULL;
    int32_t first_id = 0;
    for (uint32_t i = 0; i < reports->nodes.n; i++) {
        const struct backup_report *r = report_of(reports, i, NODE_ROLE_CONTROLLER);
        int32_t id = reports->nodes.at[i].node_id;
        if (r == NULL) continue;
        if (r->key_error.n > 0)
            return arena_printf(arena, "controller %d cannot use its remote.backup_key_file: %.*s",
                                id, TEXT(r->key_error));
        if (first != NULL && !slice_equal(first->key_id, r->key_id))
            return arena_printf(
                arena,
                "controllers %d and %d have different backup keys (%.*s and %.*s), so a "
                "saved key may restore nothing; give all the same remote.backup_key_file",
                first_id, id, TEXT(key_name(first)), TEXT(key_name(r)));
        first = r;
        first_id = id;
    }
    return NULL;
}

static void add_fault(struct backup_health *h, const struct backup_progress *p, struct arena *arena)
{
    if (p->faults == 1) h->faults.at[h->faults.n++] = p->fault;
    if (p->faults > 1)
        h->faults.at[h->faults.n++] = slice_of_text(
            arena_printf(arena, "%.*s (%u partitions have faults)", TEXT(p->fault), p->faults));
}

void backup_summarize(const struct backup_reports *reports, struct arena *arena,
                      struct backup_health *h)
{
    uint64_t every_ms = reports->upload_every_ms;
    for (uint32_t i = 0; i < reports->nodes.n; i++) {
        const struct backup_report *r = report_of(reports, i, NODE_ROLE_BROKER);
        if (r != NULL && r->upload_every_ms > every_ms) every_ms = r->upload_every_ms;
    }
    h->age_max_ms = NORMAL_INTERVALS * every_ms + NORMAL_EXTRA_MS;
    sum_topics(reports, arena, h);
    const char *keys = key_fault(reports, arena);
    h->faults.at = arena_array(arena, FAULTS_MAX, sizeof *h->faults.at);
    if (keys != NULL) h->faults.at[h->faults.n++] = slice_of_text(keys);
    add_fault(h, &h->metadata, arena);
    add_fault(h, &h->offsets, arena);
    add_fault(h, &h->records, arena);
}
