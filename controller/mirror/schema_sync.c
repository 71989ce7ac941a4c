#include "controller/mirror/schema_sync.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "controller/mirror/recovery_point.h"
#include "controller/registry/schema_registry.h"
#include "controller/schema_copy/copy_round.h"
#include "controller/state/mirrored_registry.h"

/* From the end of one round to the start of the next. */
enum { SCHEMAS_EVERY_MS = 30000, RETRY_MS = 5000, ON_DEMAND_MS = 2000 };

struct schema_sync {
    struct mirror_watch *watch;
    char principal[MIRROR_NAME_BYTES_MAX + 8];
    enum copy_purpose purpose;
    struct copy_round *round;       /* NULL between rounds */
    struct source_listing *listing; /* of the latest successful reading, between rounds */
    struct copy_report report;
    bool has_report, is_hurried;
    /* All are times of env_now_ms, or 0. */
    uint64_t began_ms, ended_ms, due_ms;
    uint64_t copied_ms; /* when the last successful round began */
    uint64_t ready_ms;  /* since when only the schemas delay a promotion */
};

static bool is_copying(const struct schema_sync *s)
{
    return mirror_copies_schemas(&s->watch->row.stored);
}

static bool has_failed(const struct schema_sync *s)
{
    return s->report.error.text[0] != '\0';
}

/* ---- rounds ---- */

static void log_result(const struct schema_sync *s, const struct copy_result *result)
{
    const struct mirror_watch *w = s->watch;
    const char *error = result->report.error.text;
    struct err detail;
    if (is_copying(s) && error[0] != '\0' && !has_failed(s))
        TRACE_WARN(w->env->trace, "cannot copy schemas mirror=%s error=\"%s\"", w->name, error);
    if (result->stored_changes == 0) return;
    TRACE_INFO(w->env->trace, "schemas copied mirror=%s changes=%zu", w->name,
               result->stored_changes);
    err_set(&detail, "copied %zu schema versions and settings", result->stored_changes);
    mirror_watch_audit(w, "SchemaRegistry", ACL_RESOURCE_CLUSTER, slice_of_text(ACL_CLUSTER_NAME),
                       detail.text);
}

static void on_round(void *arg, struct copy_result *result)
{
    struct schema_sync *s = arg;
    bool has_succeeded = result->report.error.text[0] == '\0';
    log_result(s, result);
    s->round = NULL;
    s->listing = result->listing;
    if (has_succeeded) s->copied_ms = s->began_ms;
    /* What the source was seen to have after the promotion stays true when it is shut down. */
    if (has_succeeded || s->report.counts[SCHEMA_FINDING_KIND_SOURCE_WRITTEN] == 0) {
        copy_report_clear(&s->report);
        s->report = result->report;
    }
    s->has_report = true;
    bool is_urgent =
        is_copying(s) && (!has_succeeded || s->watch->topics_in[MIRROR_PHASE_PROMOTING] > 0);
    s->ended_ms = env_now_ms(s->watch->env);
    s->due_ms = s->ended_ms + (is_urgent ? RETRY_MS : SCHEMAS_EVERY_MS);
    mirroring_step_soon(s->watch->all);
}

static void start_round(struct schema_sync *s)
{
    const struct stored_mirror *m = &s->watch->row.stored;
    struct mirror_source source;
    struct arena arena;
    arena_init(&arena, SIZE_MAX);
    ASSERT(query_mirror_source(mirror_watch_store(s->watch), &arena, m->name, &source) ==
           STATUS_OK);
    ASSERT(source.registry != NULL);
    if (s->is_hurried) source_listing_free(s->listing);
    struct copy_round_opts opts = { .purpose = s->purpose,
                                    .source = source.registry,
                                    .first_copied_id = m->first_copied_id,
                                    .is_reverse = m->is_reverse,
                                    .principal = s->principal,
                                    .source_version = m->source_version,
                                    .take_previous = s->is_hurried ? NULL : s->listing,
                                    .cb = on_round,
                                    .arg = s };
    s->round = copy_round_start(s->watch->all->copy_host, &opts);
    s->listing = NULL;
    s->is_hurried = false;
    s->began_ms = env_now_ms(s->watch->env);
    arena_close(&arena);
}

/* Whether a consumer waits for an id that the last round cannot have seen. */
static bool is_demanded(const struct schema_sync *s)
{
    const struct mirror_watch *w = s->watch;
    return is_copying(s) &&
           schema_registry_copy_wanted_ms(w->all->copy_host->registry) > s->began_ms &&
           env_now_ms(w->env) >= s->ended_ms + ON_DEMAND_MS;
}

void schema_sync_step(struct schema_sync *s)
{
    const struct mirror_watch *w = s->watch;
    enum copy_purpose purpose = is_copying(s) ? COPY_TO_STORE : COPY_TO_WATCH;
    if (w->row.stored.first_copied_id == 0) return;
    if (purpose != s->purpose || w->row.stored.is_paused) schema_sync_stop(s);
    s->purpose = purpose;
    if (s->round != NULL || w->row.stored.is_paused) return;
    if (s->is_hurried || is_demanded(s) || s->began_ms < s->ready_ms ||
        env_now_ms(w->env) >= s->due_ms)
        start_round(s);
}

void schema_sync_hurry(struct schema_sync *s)
{
    s->is_hurried = true;
    mirroring_step_soon(s->watch->all);
}

void schema_sync_stop(struct schema_sync *s)
{
    copy_round_cancel(s->round);
    s->round = NULL;
    s->due_ms = 0;
}

/* ---- promotion and status ---- */

bool schema_sync_finish(struct schema_sync *s, bool is_rest_ready)
{
    if (!is_copying(s)) return is_rest_ready;
    if (!is_rest_ready)
        s->ready_ms = 0;
    else if (s->ready_ms == 0 || s->ready_ms < s->watch->confirmed_ms)
        s->ready_ms = env_now_ms(s->watch->env);
    return is_rest_ready && s->copied_ms >= s->ready_ms;
}

bool schema_sync_holds_back(const struct schema_sync *s, struct err *why)
{
    const char *cause = has_failed(s) ? s->report.error.text : NULL;
    if (cause == NULL && s->watch->row.stored.phase == MIRROR_PHASE_PROMOTING)
        cause = copy_report_first(&s->report, SCHEMA_FINDING_KIND_BLOCKER);
    if (cause == NULL || !is_copying(s)) return false;
    err_set(
        why,
        "%.250s; to go on with the schemas that are here, run flotilla mirror update %s --no-source-registry",
        cause, s->watch->name);
    return true;
}

int64_t schema_sync_age_ms(const struct schema_sync *s)
{
    if (!is_copying(s)) return 0;
    if (s->copied_ms == 0 || s->report.counts[SCHEMA_FINDING_KIND_BLOCKER] > 0) return AGE_UNKNOWN;
    return (int64_t)(env_now_ms(s->watch->env) - s->copied_ms);
}

bool schema_sync_describe(const struct schema_sync *s, const struct mirror_source *source,
                          struct arena *a, struct describe_mirrors_mirror *out)
{
    if (source->registry == NULL) return true;
    out->registry_url = source->registry->url;
    out->has_registry_login = source->registry->credentials.n > 0;
    if (s->has_report) out->schemas = copy_report_describe(&s->report, a);
    return !s->has_report || out->schemas != NULL;
}

/* ---- life ---- */

struct schema_sync *schema_sync_new(struct mirror_watch *w)
{
    struct schema_sync *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->watch = w;
    snprintf(s->principal, sizeof s->principal, "Mirror:%s", w->name);
    return s;
}

void schema_sync_free(struct schema_sync *s)
{
    ASSERT(s->round == NULL);
    source_listing_free(s->listing);
    copy_report_clear(&s->report);
    free(s);
}
