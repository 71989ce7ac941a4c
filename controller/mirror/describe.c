/* Builds the responses about mirrors from the rows, the comparisons and the brokers' reports. */
#include "controller/mirror/mirror_watch.h"

#include <inttypes.h>

#include "common/security/access.h"
#include "controller/mirror/group_status.h"
#include "controller/mirror/promotion_plan.h"
#include "controller/mirror/recovery_point.h"
#include "controller/mirror/schema_sync.h"
#include "controller/mirror/status_plan.h"
#include "proto/mirror_selection.h"

static bool add_texts(struct string_array *to, const struct text_list *from, struct arena *a)
{
    struct slice *texts = arena_array(a, to->n + from->texts.n, sizeof *texts);
    if (texts == NULL) return false;
    for (uint32_t i = 0; i < to->n; i++) texts[i] = to->at[i];
    for (size_t i = 0; i < from->texts.n; i++) texts[to->n++] = slice_of_text(from->texts.at[i]);
    to->at = texts;
    return true;
}

static int64_t ms_ago(const struct mirror_watch *w, uint64_t then_ms)
{
    return then_ms == 0 ? -1 : (int64_t)(env_now_ms(w->env) - then_ms);
}

/* ---- topics ---- */

static bool describe_partitions(const struct observed_topic *t, struct arena *a,
                                struct describe_mirrors_partition_array *out)
{
    uint32_t n = (uint32_t)t->row->partitions;
    struct mirror_partition_report *reports = arena_array(a, n, sizeof *reports);
    if (reports == NULL || !describe_mirrors_partition_array_init(out, a, n)) return false;
    for (uint32_t i = 0; i < n; i++) status_plan_partition(t, (int32_t)i, &reports[i], &out->at[i]);
    return true;
}

/* `held_back` is NULL unless the mirror as a whole delays its promotion. */
static struct slice describe_wait(const struct mirror_watch *w, const struct observed_topic *t,
                                  const char *held_back, struct arena *a)
{
    struct err why;
    enum mirror_phase phase = t->row->stored.phase;
    if (phase == MIRROR_PHASE_HOLDING) return slice_of_text("the promotion is not confirmed");
    if (phase == MIRROR_PHASE_ENDING) return slice_of_text("its leaders are ending the copy");
    if (phase != MIRROR_PHASE_PROMOTING) return SLICE_NULL;
    if (held_back != NULL) return slice_of_text(held_back);
    if (promotion_plan_is_ready(t, w->confirmed_ms, env_now_ms(w->env), &why))
        return slice_of_text(w->row.stored.first_copied_id != 0
                                 ? "it is ready, and waits for the other topics and the schemas"
                                 : "it is ready, and waits for the other topics");
    return arena_slice(a, slice_of_text(why.text));
}

static bool describe_copy(const struct mirror_watch *w, const struct mirror_topic_row *row,
                          const struct describe_mirrors_request *q, const char *held_back,
                          struct arena *a, struct describe_mirrors_topic *out)
{
    struct observed_topic t;
    struct err why;
    if (!mirror_watch_observe(w, row, a, &t) || !status_plan_topic(&w->row.stored, &t, a, out))
        return false;
    if (out->reason == MIRROR_REASON_NONE) out->detail = describe_wait(w, &t, held_back, a);
    if (out->reason == MIRROR_REASON_NONE && out->phase == MIRROR_PHASE_PROMOTING)
        out->obstacle = promotion_plan_obstacle(&t, w->confirmed_ms, &why);
    if (out->obstacle != DESCRIBE_MIRRORS_OBSTACLE_NONE)
        out->detail = arena_slice(a, slice_of_text(why.text));
    return add_texts(&out->skipped_settings, &mirror_watch_find(w, out->name)->skipped_settings,
                     a) &&
           (!q->wants_partitions || describe_partitions(&t, a, &out->partitions));
}

static void describe_uncreated(const struct mirror_watch *w, const struct watched_topic *t,
                               struct describe_mirrors_topic *out)
{
    out->name = slice_of_text(t->name);
    out->phase = w->row.stored.phase;
    out->reason = t->reason;
    out->detail = slice_of_text(t->detail);
    bool is_passing =
        t->reason == MIRROR_REASON_NONE || t->reason == MIRROR_REASON_SOURCE_UNREACHABLE;
    out->state = is_passing ? DESCRIBE_MIRRORS_STATE_UNKNOWN : DESCRIBE_MIRRORS_STATE_BLOCKED;
    const struct kafka_topic *source =
        kafka_metadata_topic(kafka_client_metadata(w->client), out->name);
    out->partition_count = out->unknown_partitions =
        source != NULL ? (int32_t)source->partitions_n : 0;
}

static int compare_topics(const void *left, const void *right)
{
    return slice_compare(((const struct describe_mirrors_topic *)left)->name,
                         ((const struct describe_mirrors_topic *)right)->name);
}

static bool describe_topics(const struct mirror_watch *w, const struct describe_mirrors_request *q,
                            struct arena *a, struct describe_mirrors_topic_array *out)
{
    struct err why;
    const char *held_back =
        promotion_is_held_back(w, &why) ? arena_text(a, slice_of_text(why.text)) : NULL;
    if (!describe_mirrors_topic_array_init(out, a, HASH_COUNT(w->watched))) return false;
    out->n = 0;
    for (size_t i = 0; i < w->topics.n; i++)
        if (!describe_copy(w, &w->topics.at[i], q, held_back, a, &out->at[out->n++])) return false;
    for (const struct watched_topic *t = w->watched; t != NULL; t = t->hh.next)
        if (mirror_watch_is_uncreated(w, t)) describe_uncreated(w, t, &out->at[out->n++]);
    if (out->n > 0) qsort(out->at, out->n, sizeof *out->at, compare_topics);
    return true;
}

/* ---- mirrors ---- */

static void describe_ages(const struct mirror_watch *w, struct describe_mirrors_mirror *out)
{
    struct records_age records = recovery_point_of_records(w);
    out->records_age_ms = records.all_ms;
    if (records.slowest_topic != NULL) out->slowest_topic = slice_of_text(records.slowest_topic);
    out->offsets_age_ms = recovery_point_of_offsets(w);
    out->metadata_age_ms = recovery_point_of_metadata(w);
}

static void count_marked_rows(const struct mirror_watch *w, struct describe_mirrors_mirror *out)
{
    const struct access_tables *tables = access_rows(store_access(mirror_watch_store(w)));
    for (uint32_t i = 0; i < tables->acls.n; i++)
        out->acls += slice_equal_text(tables->acls.at[i].mirror, w->name);
    for (uint32_t i = 0; i < tables->quotas.n; i++)
        out->quotas += slice_equal_text(tables->quotas.at[i].mirror, w->name);
}

static const char kept_rules_text[] =
    "the source has lost topics together with ACLs or quotas, which stay in force here; after a "
    "disaster, fail the whole mirror over; to let the deletions through, fail those topics over and "
    "exclude them";

static const char *access_problem_of(const struct mirror_watch *w)
{
    if (!mirror_phase_is_copying(w->row.stored.phase)) return NULL;
    if (w->are_acls_outdated) return "the source's ACLs cannot be copied";
    if (w->refused_denials > 0)
        return "a Deny ACL of the source cannot be copied, so this cluster allows more";
    if (w->has_kept_rules) return kept_rules_text;
    return w->are_quotas_outdated ? "the source's quotas cannot be copied" : NULL;
}

static bool describe_mirror(const struct mirror_watch *w, const struct describe_mirrors_request *q,
                            struct arena *a, struct describe_mirrors_mirror *out)
{
    const struct stored_mirror *m = &w->row.stored;
    struct mirror_source source;
    if (query_mirror_source(mirror_watch_store(w), a, m->name, &source) != STATUS_OK) return false;
    out->name = m->name;
    out->created_ms = m->created_ms;
    out->bootstrap = source.bootstrap;
    out->uses_tls = source.uses_tls;
    out->has_client_certificate = source.certificate_pem.n > 0;
    out->mechanism = source.mechanism;
    out->user = source.user;
    out->source_cluster_id = m->source_cluster_id;
    out->selection = m->selection;
    out->bytes_per_second = m->bytes_per_second;
    out->replication_factor = m->replication_factor;
    out->is_paused = m->is_paused;
    out->is_reverse = m->is_reverse;
    out->is_standby = m->is_standby;
    out->skips_acls = m->skips_acls;
    out->skips_quotas = m->skips_quotas;
    out->phase = m->phase;
    out->are_groups_released = m->are_groups_released;
    out->forced_groups = m->forced_groups;
    out->reason = w->reason;
    if (w->reason != MIRROR_REASON_NONE) out->detail = slice_of_text(w->detail.text);
    out->topics_compared_ms_ago = ms_ago(w, w->topics_compared_ms);
    out->access_compared_ms_ago = ms_ago(w, w->access_compared_ms);
    out->access_problem = slice_of_text(access_problem_of(w));
    count_marked_rows(w, out);
    if (mirror_phase_is_copying(m->phase)) describe_ages(w, out);
    struct group_problem problems[GROUP_PROBLEM_KINDS];
    if (group_status_problems(w, problems) > 0) {
        out->group_problem = arena_slice(a, slice_of_text(problems[0].detail.text));
        if (slice_is_null(out->group_problem)) return false;
    }
    return schema_sync_describe(w->schema_sync, &source, a, out) &&
           add_texts(&out->late_topics, &w->late_topics, a) &&
           add_texts(&out->notes, &w->topic_notes, a) &&
           add_texts(&out->notes, &w->access_notes, a) && describe_topics(w, q, a, &out->topics) &&
           (!q->wants_groups || group_status_describe(w, a, out));
}

bool mirroring_describe(struct mirroring *m, const struct describe_mirrors_request *q,
                        struct arena *a, struct describe_mirrors_mirror_array *out)
{
    mirroring_load(m);
    if (!describe_mirrors_mirror_array_init(out, a, (uint32_t)m->watches.n)) return false;
    out->n = 0;
    for (size_t i = 0; i < m->watches.n; i++) {
        const struct mirror_watch *w = m->watches.at[i];
        if ((slice_is_null(q->name) || slice_equal_text(q->name, w->name)) &&
            !describe_mirror(w, q, a, &out->at[out->n++]))
            return false;
    }
    return true;
}

/* ---- findings ---- */

enum { FINDINGS_PER_MIRROR = 20 };

struct findings {
    const struct mirror_watch *watch;
    struct arena *arena;
    struct cluster_status_mirror_finding_array *out;
    size_t count; /* of this mirror, also those that are not shown */
};

static bool is_shown(struct findings *f)
{
    return ++f->count <= FINDINGS_PER_MIRROR;
}

static void add_finding(struct findings *f, const char *topic, const char *kind,
                        struct slice detail)
{
    f->out->at[f->out->n++] = (struct cluster_status_mirror_finding){
        .mirror = slice_of_text(f->watch->name),
        .topic = slice_of_text(topic),
        .kind = slice_of_text(kind),
        .detail = arena_slice(f->arena, detail.n > 0 ? detail : slice_of_text("")),
    };
}

static void find_in_copy(struct findings *f, const struct mirror_topic_row *row,
                         struct arena *scratch)
{
    const struct mirror_watch *w = f->watch;
    struct observed_topic t;
    struct describe_mirrors_topic summary;
    struct err detail;
    char ranges[256];
    if (!mirror_watch_observe(w, row, scratch, &t) ||
        !status_plan_topic(&w->row.stored, &t, scratch, &summary))
        return;
    /* A source that cannot be read is one finding, and not one for each topic. */
    bool is_repeated = w->reason != MIRROR_REASON_NONE && !mirror_reason_blocks(summary.reason);
    if (summary.reason != MIRROR_REASON_NONE && !is_repeated && is_shown(f))
        add_finding(f, row->name, mirror_reason_text(summary.reason), summary.detail);
    if (status_plan_has_lost_records(&t) && is_shown(f)) {
        err_set(&detail,
                "the source's retention removed %" PRId64 " offsets before they were copied; "
                "`flotilla mirror resume %s %s --keep` accepts that",
                summary.lost_offsets, w->name, row->name);
        add_finding(f, row->name, "records_lost", slice_of_text(detail.text));
    }
    if (status_plan_uncopied(&t, ranges, sizeof ranges) > 0 && is_shown(f)) {
        err_set(&detail,
                "the source has %" PRId64 " offsets that were not copied (partition:offsets %s)",
                summary.uncopied_offsets, ranges);
        add_finding(f, row->name, "source_written", slice_of_text(detail.text));
    }
}

static void find_in_mirror(struct findings *f)
{
    const struct mirror_watch *w = f->watch;
    bool is_copying = mirror_phase_is_copying(w->row.stored.phase);
    struct err detail;
    /* After the promotion, the source is expected to go away. */
    if (w->reason != MIRROR_REASON_NONE && is_copying && !w->row.stored.is_paused && is_shown(f))
        add_finding(f, NULL, mirror_reason_text(w->reason), slice_of_text(w->detail.text));
    if (w->refused_denials > 0 && is_copying && is_shown(f)) {
        err_set(&detail,
                "%zu of the source's Deny ACLs cannot be copied, so this cluster allows more",
                w->refused_denials);
        add_finding(f, NULL, "acl_refused", slice_of_text(detail.text));
    }
    if (w->has_kept_rules && is_copying && is_shown(f))
        add_finding(f, NULL, "acls_kept", slice_of_text(kept_rules_text));
    if (w->are_acls_outdated && is_copying && is_shown(f))
        add_finding(f, NULL, "acls_not_copied",
                    slice_of_text("changes of the source's ACLs do not reach this cluster"));
    struct group_problem problems[GROUP_PROBLEM_KINDS];
    for (size_t i = 0, n = group_status_problems(w, problems); i < n && is_shown(f); i++)
        add_finding(f, NULL, problems[i].kind, slice_of_text(problems[i].detail.text));
    const char *of_schemas = schema_sync_finding(w->schema_sync, &detail);
    if (of_schemas != NULL && is_shown(f))
        add_finding(f, NULL, of_schemas, slice_of_text(detail.text));
    for (size_t i = 0; i < w->late_topics.texts.n; i++)
        if (is_shown(f))
            add_finding(f, w->late_topics.texts.at[i], "source_written",
                        slice_of_text("the source has this topic, but it was not copied before "
                                      "the promotion"));
    for (size_t i = 0; i < w->topics.n; i++) {
        struct arena scratch;
        arena_init(&scratch, SIZE_MAX);
        find_in_copy(f, &w->topics.at[i], &scratch);
        arena_close(&scratch);
    }
    for (const struct watched_topic *t = w->watched; t != NULL; t = t->hh.next)
        if (t->reason != MIRROR_REASON_NONE && mirror_watch_is_uncreated(w, t) && is_shown(f))
            add_finding(f, t->name, mirror_reason_text(t->reason), slice_of_text(t->detail));
    if (f->count <= FINDINGS_PER_MIRROR) return;
    err_set(&detail, "%zu further findings are not shown", f->count - FINDINGS_PER_MIRROR);
    add_finding(f, NULL, "more", slice_of_text(detail.text));
}

bool mirroring_findings(struct mirroring *m, struct arena *a,
                        struct cluster_status_mirror_finding_array *out)
{
    mirroring_load(m);
    if (!cluster_status_mirror_finding_array_init(out, a,
                                                  (uint32_t)m->watches.n *
                                                      (FINDINGS_PER_MIRROR + 1)))
        return false;
    out->n = 0;
    for (size_t i = 0; i < m->watches.n; i++)
        find_in_mirror(&(struct findings){ m->watches.at[i], a, out, 0 });
    for (uint32_t i = 0; i < out->n; i++)
        if (slice_is_null(out->at[i].detail)) return false;
    return true;
}
