/* One timer drives all watches. It runs only on a leader with mirrors or kept copies: every 100 ms while a
 * promotion is under way, and otherwise every second or when something has happened. */
#include "controller/mirror/mirroring.h"

#include "common/base/assert.h"
#include "controller/mirror/kept_copies.h"
#include "controller/mirror/mirror_watch.h"
#include "controller/mirror/needed_topics.h"
#include "controller/mirror/recovery_point.h"
#include "controller/mirror/registry_check.h"
#include "controller/mirror/schema_checks.h"
#include "controller/mirror/schema_sync.h"
#include "controller/mirror/staging_check.h"
#include "controller/mirror/user_check.h"
#include "controller/mirror/visibility_check.h"
#include "controller/schema_copy/copy_round.h"

enum {
    SOON_MS = 10, /* a burst of events causes one step */
    BUSY_STEP_MS = 100,
    IDLE_STEP_MS = 1000,
    IDLE_REPORTS_MS = 5000,
    COPYING_REPORTS_MS =
        900, /* with each idle step, because group offsets wait for these reports */
};

static void on_timer(struct env_timer *t);

/* ---- closing ---- */

static void on_close_done(struct env_deferred *d)
{
    struct mirroring *m = CONTAINER_OF(d, struct mirroring, closed);
    void (*on_closed)(void *arg) = m->on_closed;
    m->on_closed = NULL;
    on_closed(m->on_closed_arg);
}

static void close_if_idle(struct mirroring *m)
{
    if (m->on_closed != NULL && m->closing_watches == 0 && m->copy_host->jobs == 0 &&
        broker_reports_is_idle(m->reports))
        env_defer(m->opts.env, &m->closed, on_close_done);
}

static void on_copy_job_ended(void *owner)
{
    close_if_idle(owner);
}

static void on_watch_closed(void *watch)
{
    struct mirroring *m = ((struct mirror_watch *)watch)->all;
    mirror_watch_free(watch);
    m->closing_watches--;
    close_if_idle(m);
}

static void close_watch(struct mirroring *m, struct mirror_watch *w)
{
    m->closing_watches++;
    mirror_watch_close(w, on_watch_closed);
}

/* ---- the watches ---- */

struct mirror_watch *mirroring_find(struct mirroring *m, struct slice name)
{
    for (size_t i = 0; i < m->watches.n; i++)
        if (slice_equal_text(name, m->watches.at[i]->name)) return m->watches.at[i];
    return NULL;
}

static int compare_watches(const void *left, const void *right)
{
    return strcmp((*(struct mirror_watch *const *)left)->name,
                  (*(struct mirror_watch *const *)right)->name);
}

static void add_new_watches(struct mirroring *m)
{
    struct arena arena;
    struct mirror_rows rows;
    arena_init(&arena, SIZE_MAX);
    ASSERT(query_mirrors(metadata_group_store(m->opts.metadata), &arena, &rows) == STATUS_OK);
    for (size_t i = 0; i < rows.n; i++) {
        if (mirroring_find(m, rows.at[i].stored.name) != NULL) continue;
        struct mirror_watch *w = mirror_watch_new(m, &rows.at[i]);
        ARRAY_APPEND(&m->watches, w);
        qsort((void *)m->watches.at, m->watches.n, sizeof(struct mirror_watch *), compare_watches);
    }
    arena_close(&arena);
}

void mirroring_load(struct mirroring *m)
{
    uint64_t version = store_facts(metadata_group_store(m->opts.metadata))->version;
    if (!m->is_leading || version == m->loaded_version) return;
    m->loaded_version = version;
    size_t kept = 0;
    for (size_t i = 0; i < m->watches.n; i++) {
        if (mirror_watch_load(m->watches.at[i]))
            m->watches.at[kept++] = m->watches.at[i];
        else
            close_watch(m, m->watches.at[i]);
    }
    m->watches.n = kept;
    add_new_watches(m);
}

/* ---- steps ---- */

static void step_within(struct mirroring *m, uint64_t delay_ms)
{
    uint64_t due_ms = env_now_ms(m->opts.env) + delay_ms;
    if (!m->is_leading || (env_timer_is_running(&m->timer) && m->due_ms <= due_ms)) return;
    m->due_ms = due_ms;
    env_timer_start(m->opts.env, &m->timer, delay_ms, on_timer);
}

void mirroring_step_soon(struct mirroring *m)
{
    step_within(m, SOON_MS);
}

static void announce_copied_records(struct mirroring *m)
{
    struct mirror_report_copied copied[MIRRORS_MAX];
    uint32_t n = 0;
    uint64_t now_ms = env_now_ms(m->opts.env);
    if (now_ms - m->announced_ms < COPYING_REPORTS_MS / 2) return;
    m->announced_ms = now_ms;
    for (size_t i = 0; i < m->watches.n; i++) {
        struct mirror_watch *w = m->watches.at[i];
        struct records_age records = recovery_point_of_records(w);
        int64_t age_ms = records.awaited_ms;
        recovery_point_remember(w, records);
        if (age_ms >= 0 && mirror_phase_is_copying(w->row.stored.phase))
            copied[n++] = (struct mirror_report_copied){ w->row.stored.since_version,
                                                         (int64_t)now_ms - age_ms };
    }
    broker_reports_announce(m->reports, copied, n);
}

static void on_timer(struct env_timer *t)
{
    struct mirroring *m = CONTAINER_OF(t, struct mirroring, timer);
    bool is_busy = false;
    uint64_t reports_ms = IDLE_REPORTS_MS;
    mirroring_load(m);
    if (kept_copies_expire(m)) step_within(m, IDLE_STEP_MS);
    if (m->watches.n == 0) {
        broker_reports_clear(m->reports);
        return;
    }
    for (size_t i = 0; i < m->watches.n; i++) {
        struct mirror_watch *w = m->watches.at[i];
        topic_sync_step(w->topic_sync);
        access_sync_step(w->access_sync);
        staging_check_step(w->staging_check);
        needed_topics_step(w->needed_topics);
        user_check_step(w->user_check);
        visibility_check_step(w->visibility_check);
        registry_check_step(w->registry_check);
        source_ends_step(w->source_ends);
        promotion_step(w);
        schema_sync_step(w->schema_sync);
        is_busy |= w->topics_in[MIRROR_PHASE_PROMOTING] + w->topics_in[MIRROR_PHASE_ENDING] > 0;
        if (mirror_phase_is_copying(w->row.stored.phase)) reports_ms = COPYING_REPORTS_MS;
    }
    announce_copied_records(m);
    broker_reports_poll(m->reports, is_busy ? BUSY_STEP_MS : reports_ms);
    step_within(m, is_busy ? BUSY_STEP_MS : IDLE_STEP_MS);
}

static void on_report(void *owner)
{
    struct mirroring *m = owner;
    close_if_idle(m);
    if (!m->is_leading) return;
    mirroring_step_soon(m);
    m->opts.on_reported(m->opts.owner);
}

uint64_t mirroring_request_reports(struct mirroring *m, bool wants_groups)
{
    mirroring_load(m);
    return m->watches.n > 0 ? broker_reports_request(m->reports, wants_groups) : 0;
}

bool mirroring_has_reports(const struct mirroring *m, uint64_t ticket)
{
    return broker_reports_has(m->reports, ticket);
}

/* ---- life ---- */

struct mirroring *mirroring_new(const struct mirroring_opts *opts)
{
    struct mirroring *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    m->opts = *opts;
    m->reports = broker_reports_new(&(struct broker_reports_opts){
        .env = opts->env,
        .node = opts->node,
        .metadata = opts->metadata,
        .on_response = on_report,
        .owner = m,
    });
    m->copy_host = malloc(sizeof *m->copy_host);
    ASSERT(m->copy_host != NULL);
    *m->copy_host = (struct copy_host){ .env = opts->env,
                                        .metadata = opts->metadata,
                                        .registry = opts->registry,
                                        .transport = &source_transport_http,
                                        .on_job_ended = on_copy_job_ended,
                                        .owner = m };
    return m;
}

void mirroring_set_transport(struct mirroring *m, const struct source_transport *transport)
{
    m->copy_host->transport = transport;
}

void mirroring_lead(struct mirroring *m)
{
    m->is_leading = true;
    m->loaded_version = 0;
    mirroring_poke(m);
}

void mirroring_poke(struct mirroring *m)
{
    if (m->is_leading && query_mirrors_version(metadata_group_store(m->opts.metadata)) != 0)
        mirroring_step_soon(m);
}

void mirroring_follow(struct mirroring *m)
{
    m->is_leading = false;
    env_timer_stop(m->opts.env, &m->timer);
    command_forget(&m->expiry_op);
    m->expiry_due_ms = 0;
    for (size_t i = 0; i < m->watches.n; i++) close_watch(m, m->watches.at[i]);
    ARRAY_FREE(&m->watches);
    schema_checks_clear(m);
    broker_reports_clear(m->reports);
}

void mirroring_close(struct mirroring *m, void (*on_closed)(void *arg), void *arg)
{
    mirroring_follow(m);
    m->on_closed = on_closed;
    m->on_closed_arg = arg;
    close_if_idle(m);
}

void mirroring_free(struct mirroring *m)
{
    if (m == NULL) return;
    ASSERT(m->watches.n == 0 && m->closing_watches == 0);
    broker_reports_free(m->reports);
    free(m->copy_host);
    free(m);
}
