#include "broker/handlers/backup_report.h"

#include "broker/context/context.h"
#include "broker/recovery_point/offsets_bucket.h"
#include "broker/tiering/tiering_backup.h"
#include "common/config/file_option.h"
#include "common/config/internal_topic.h"
#include "common/remote/backup_progress.h"

struct visit {
    const struct broker *broker;
    const struct remote_report_request *request;
    struct arena *arena;
    struct backup_report *report;
    struct backup_topic *topic; /* that is being visited */
};

static void name_partition(struct arena *arena, const struct partition *p, struct slice *text)
{
    const struct partition_spec *spec = partition_spec(p);
    if (text->n > 0)
        *text = slice_of_text(arena_printf(arena, "%s-%d: %.*s", spec->topic, spec->id.partition,
                                           (int)text->n, (const char *)text->at));
}

static void add_partition(void *visit, struct partition *p)
{
    struct visit *v = visit;
    struct int32_array *led = &v->topic->led_partitions;
    struct backup_progress progress;
    if (!tiering_backup_report(p, v->request->job, &progress)) return;
    name_partition(v->arena, p, &progress.delay);
    name_partition(v->arena, p, &progress.fault);
    backup_progress_add(&v->topic->progress, &progress);
    ASSERT(led->n < (uint32_t)v->topic->partition_count);
    led->at[led->n++] = partition_spec(p)->id.partition;
    if (tiering_manifest(p)->metadata_version > v->report->needed_version)
        v->report->needed_version = tiering_manifest(p)->metadata_version;
}

static bool is_untiered_by_omission(const struct cluster *c, const struct cluster_topic *t)
{
    for (size_t i = 0; i < t->configs_n; i++)
        if (strcmp(t->configs[i].name, TOPIC_TIERING) == 0 ||
            strcmp(t->configs[i].name, TOPIC_INHERITED_PREFIX TOPIC_TIERING) == 0)
            return false;
    return !t->config.is_tiered && !t->is_internal && !t->is_deleting &&
           t->staging_target == NULL &&
           cluster_topic_default_text(c, topic_option_find(slice_of_text(TOPIC_TIERING))) == NULL;
}

static void add_topic(void *visit, const struct cluster_topic *t)
{
    struct visit *v = visit;
    bool has_offsets = internal_topic_of(t->topic_id) == INTERNAL_TOPIC_CONSUMER_OFFSETS;
    v->report->untiered_topics += !t->config.is_tiered && !t->is_internal;
    if (is_untiered_by_omission(v->broker->cluster, t) && v->report->unstated_topics++ == 0)
        v->report->unstated_topic = slice_of_text(t->name);
    if (!t->config.is_tiered && !has_offsets) return;
    v->topic = &v->report->topics.at[v->report->topics.n++];
    *v->topic = (struct backup_topic){
        .topic_id = t->topic_id,
        .name = slice_of_text(t->name),
        .partition_count = (int32_t)t->partitions_n,
        .is_paused = t->config.is_tiered && t->config.is_upload_disabled,
        .led_partitions.at = arena_array(v->arena, t->partitions_n, sizeof(int32_t)),
        .progress = backup_progress_none(),
    };
    if (has_offsets)
        offsets_uploader_report(v->broker->offsets_uploader, v->request->job, v->topic);
    else
        catalog_each_of_topic(v->broker->catalog, t->topic_id, add_partition, v);
}

struct backup_report *backup_report_of(const struct broker *b,
                                       const struct remote_report_request *q, struct arena *arena)
{
    struct backup_report *report = arena_alloc(arena, sizeof *report);
    backup_report_init(report);
    offsets_uploader_note_job(b->offsets_uploader, q->job, q->backup_version);
    report->metadata_version = cluster_version(b->cluster);
    report->upload_every_ms = (uint64_t)b->config->remote.upload_every_ms;
    report->topics.at = arena_array(arena, cluster_topics(b->cluster), sizeof *report->topics.at);
    cluster_each_topic(b->cluster, add_topic,
                       &(struct visit){
                           .broker = b, .request = q, .arena = arena, .report = report });
    return report;
}

void serve_upload_progress(void *owner, struct partition *p, struct slice body,
                           struct leader_caller caller)
{
    const struct broker *b = owner;
    struct reader r = reader_of(body);
    struct upload_progress_call call;
    struct writer w;
    upload_progress_call_decode(&r, 0, NULL, &call);
    if (!reader_ok(&r)) {
        leader_reply(caller, KAFKA_INVALID_REQUEST, NULL);
        return;
    }
    const struct upload_progress progress =
        tiering_upload_progress(b->tiering, p, call.urgent_end_offset);
    writer_init(&w, NULL);
    upload_progress_encode(&w, 0, &progress);
    leader_reply(caller, KAFKA_NONE, writer_finish_buf(&w));
}
