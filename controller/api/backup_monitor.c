/* Derives the ages of the backups from the nodes' reports.
 *
 * Each age counts from the latest moment before which everything is in the bucket. A partition
 * without exactly one reporting leader keeps aging from the last complete report. A partition's
 * new leader starts its age at zero, unless the records' timestamps or the offsets' backup show
 * a higher one. */
#include "controller/api/backup_monitor.h"

#include <stdlib.h>

#include "common/remote/backup_progress.h"
#include "common/remote/bucket_node.h"
#include "common/security/access.h"
#include "controller/remote/backup_summary.h"
#include "controller/restore/cluster_restore.h"
#include "controller/restore/metadata_uploader.h"
#include "controller/state/restore_state.h"

enum { SURVEY_EVERY_MS = 5000 }; /* or remote.upload_every, if that is shorter */

struct backup_monitor {
    struct controller *controller;
    struct env_timer timer;
    struct remote_survey survey;
    bool is_surveying;
    struct arena survey_arena, health_arena;
    struct backup_health *health;
    /* Monotonic. What the bucket was last known to have, for the age of partitions without a leader. */
    int64_t records_as_of_ms, offsets_as_of_ms;
};

static struct metadata_uploader *uploader_of(const struct backup_monitor *m)
{
    return cluster_restore_uploader(m->controller->restore);
}

static bool is_active(const struct backup_monitor *m)
{
    if (m == NULL || !env_timer_is_running(&m->timer) || !controller_leads(m->controller))
        return false;
    struct store *store = metadata_group_store(m->controller->metadata);
    return restore_state_of(store).restore_id == 0 &&
           !bucket_is_rehearsal(m->controller->node.bucket);
}

/* ---- one survey ---- */

bool backup_monitor_prepare(struct backup_monitor *m, struct backup_job *job,
                            struct remote_report_request *q)
{
    if (!is_active(m)) return false;
    q->job = job;
    q->backup_version = metadata_uploader_version(uploader_of(m));
    return true;
}

static void age_unreported(struct backup_progress *p, int64_t *as_of_ms, int64_t now_ms)
{
    int64_t reported_ms = now_ms - (int64_t)p->age_ms;
    if (p->unreported == 0 || reported_ms < *as_of_ms) *as_of_ms = reported_ms;
    p->age_ms = (uint64_t)(now_ms - *as_of_ms);
}

/* NULL if the arena is full. */
static struct backup_health *copy_of(const struct backup_health *h, struct arena *arena)
{
    struct backup_health *copy = arena_alloc(arena, sizeof *copy);
    struct writer w;
    if (copy == NULL) return NULL;
    writer_init(&w, NULL);
    backup_health_encode(&w, 0, h);
    struct buf *bytes = writer_finish_buf(&w);
    struct reader r = reader_of(arena_slice(arena, buf_slice(bytes)));
    buf_unref(bytes);
    backup_health_decode(&r, 0, arena, copy);
    return reader_done(&r) == STATUS_OK ? copy : NULL;
}

static bool backup_omits_users(const struct controller *c)
{
    if (c->config->remote.backup_key_file[0] != '\0' || c->access == NULL) return false;
    const struct access_tables *rows = access_rows(c->access);
    return rows->credentials.n > 0 || rows->keys.n > 0;
}

struct backup_health *backup_monitor_conclude(struct backup_monitor *m,
                                              const struct backup_job *job,
                                              const struct remote_survey *s)
{
    if (!is_active(m)) return NULL;
    const struct bucket_health bucket = bucket_health(m->controller->node.bucket);
    uint64_t job_version = metadata_uploader_note_job(uploader_of(m), job);
    const struct backup_reports reports = {
        .nodes = s->nodes,
        .responses = s->responses,
        .job = job->kind,
        .job_version = job->kind != BACKUP_JOB_KIND_NONE ? job_version : 1,
        .upload_every_ms = (uint64_t)m->controller->config->remote.upload_every_ms,
    };
    int64_t now_ms = (int64_t)env_now_ms(m->controller->env);
    struct backup_health h = { .topics.n = 0 };
    struct arena scratch;
    arena_init(&scratch, SIZE_MAX); /* in proportion to the reports */
    metadata_uploader_report(uploader_of(m), job, backup_reports_needed_version(&reports), &h);
    if (bucket.outcome == BUCKET_FENCED && h.metadata.partitions > 0) {
        h.metadata.faults = 1;
        h.metadata.fault = slice_of_text("the backups in the bucket are those of another cluster");
    }
    backup_summarize(&reports, &scratch, &h);
    h.omits_users = h.metadata.partitions > 0 && backup_omits_users(m->controller);
    age_unreported(&h.records, &m->records_as_of_ms, now_ms);
    age_unreported(&h.offsets, &m->offsets_as_of_ms, now_ms);
    struct backup_health *copy = copy_of(&h, s->arena);
    arena_close(&scratch);
    return copy;
}

/* ---- the periodic survey ---- */

static void forget_health(struct backup_monitor *m)
{
    arena_close(&m->health_arena);
    arena_init(&m->health_arena, SIZE_MAX);
    m->health = NULL;
}

static void on_surveyed(struct remote_survey *s)
{
    struct backup_monitor *m = CONTAINER_OF(s, struct backup_monitor, survey);
    struct backup_health *h =
        backup_monitor_conclude(m, &(struct backup_job){ .kind = BACKUP_JOB_KIND_NONE }, s);
    forget_health(m);
    if (h != NULL) {
        uint32_t n = 0;
        for (uint32_t i = 0; i < h->topics.n; i++)
            if (h->topics.at[i].progress.offloaded > 0) h->topics.at[n++] = h->topics.at[i];
        h->topics.n = n;
        m->health = copy_of(h, &m->health_arena);
    }
    arena_close(&m->survey_arena);
    m->is_surveying = false;
}

static void start_afresh(struct backup_monitor *m)
{
    forget_health(m);
    m->records_as_of_ms = m->offsets_as_of_ms = (int64_t)env_now_ms(m->controller->env);
}

static void on_timer(struct env_timer *t)
{
    struct backup_monitor *m = CONTAINER_OF(t, struct backup_monitor, timer);
    uint64_t every_ms = (uint64_t)m->controller->config->remote.upload_every_ms;
    struct backup_job job = { .kind = BACKUP_JOB_KIND_NONE };
    struct remote_report_request q = { .action = REMOTE_REPORT_ACTION_BACKUP };
    env_timer_start(m->controller->env, t, every_ms < SURVEY_EVERY_MS ? every_ms : SURVEY_EVERY_MS,
                    on_timer);
    if (!backup_monitor_prepare(m, &job, &q)) {
        start_afresh(m);
    } else if (!m->is_surveying) {
        arena_init(&m->survey_arena, SIZE_MAX); /* one frame from each node */
        m->survey = (struct remote_survey){ .controller = m->controller,
                                            .arena = &m->survey_arena,
                                            .on_done = on_surveyed };
        m->is_surveying = remote_survey_start(&m->survey, &q);
        if (!m->is_surveying) arena_close(&m->survey_arena);
    }
}

const struct backup_health *backup_monitor_health(const struct backup_monitor *m)
{
    return m != NULL ? m->health : NULL;
}

/* ---- lifetime ---- */

static void emit_ages(void *monitor, struct metrics_reading *into)
{
    const struct backup_health *h = backup_monitor_health(monitor);
    for (size_t i = 0; h != NULL && i < BACKUP_PARTS; i++) {
        const struct backup_part part = backup_health_part(h, i);
        metrics_emit(into, &part.name, (double)part.progress->age_ms / 1000);
    }
}

static double count_faults(void *monitor)
{
    const struct backup_health *h = backup_monitor_health(monitor);
    return h != NULL ? h->faults.n : 0;
}

struct backup_monitor *backup_monitor_new(struct controller *c)
{
    static const char *const part[] = { "part" };
    if (c->node.bucket == NULL) return NULL;
    struct backup_monitor *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->controller = c;
    metrics_read(
        c->node.metrics, METRIC_GAUGE, "remote_restore_age_seconds",
        "Age of the records, offsets and metadata that a restore would bring back now. Only "
        "the controller leader has it.",
        part, 1, emit_ages, m);
    metrics_gauge(c->node.metrics, "remote_restore_faults",
                  "Known reasons why a restore would fail or lose uploaded data, such as a missing "
                  "object or differing backup keys. Always 0 on a follower.",
                  count_faults, m);
    return m;
}

void backup_monitor_lead(struct backup_monitor *m)
{
    if (m == NULL) return;
    start_afresh(m);
    env_timer_start(m->controller->env, &m->timer, 0, on_timer);
}

void backup_monitor_follow(struct backup_monitor *m)
{
    if (m == NULL) return;
    env_timer_stop(m->controller->env, &m->timer);
    forget_health(m);
}

void backup_monitor_free(struct backup_monitor *m)
{
    if (m == NULL) return;
    remote_survey_forget(&m->survey);
    arena_close(&m->survey_arena);
    arena_close(&m->health_arena);
    free(m);
}
