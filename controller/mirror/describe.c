/* Builds the responses about mirrors from the rows, the comparisons and the brokers' reports. */
#include "controller/mirror/mirror_watch.h"

#include "common/security/access.h"
#include "controller/mirror/group_status.h"
#include "controller/mirror/promotion_plan.h"
#include "controller/mirror/recovery_point.h"
#include "controller/mirror/schema_sync.h"
#include "controller/mirror/source_items.h"
#include "controller/mirror/status_plan.h"
#include "proto/gen/api.h"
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
    if (out->reason == MIRROR_REASON_NONE && !out->is_disk_low)
        out->detail = describe_wait(w, &t, held_back, a);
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
    if (source != NULL) out->source_topic_id = source->id;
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
    out->may_have_flotilla_source =
        w->topics_listed_ms == 0 || kafka_client_version(w->client, API_DESCRIBE_MIRRORS) >= 0;
    out->skips_acls = m->skips_acls;
    out->skips_quotas = m->skips_quotas;
    out->phase = m->phase;
    out->are_groups_released = m->are_groups_released;
    out->forced_groups = m->forced_groups;
    out->deleted_ids = m->deleted_ids;
    out->reason = w->reason;
    if (w->reason != MIRROR_REASON_NONE) out->detail = slice_of_text(w->detail.text);
    if (m->is_paused && w->loss == SOURCE_LOSS_REPORTED) {
        out->reason = MIRROR_REASON_SOURCE_DELETED;
        out->detail = slice_of_text(
            "it has none of the copied topics left, so the mirror has paused. If they were lost, "
            "run `flotilla mirror failover`; to follow their deletion, run `flotilla mirror resume`");
    }
    out->topics_compared_ms_ago = mirror_watch_age_ms(w, w->topics_compared_ms);
    out->access_compared_ms_ago = mirror_watch_age_ms(w, w->access_compared_ms);
    count_marked_rows(w, out);
    if (mirror_phase_is_copying(m->phase)) describe_ages(w, out);
    struct group_problem problems[GROUP_PROBLEM_KINDS];
    if (group_status_problems(w, problems) > 0) {
        out->group_problem = arena_slice(a, slice_of_text(problems[0].detail.text));
        if (slice_is_null(out->group_problem)) return false;
    }
    return source_items_describe(w, a, out) &&
           schema_sync_describe(w->schema_sync, &source, a, out) &&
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

void mirror_watch_take_inventory(const struct mirror_watch *w, struct mirror_inventory *inv)
{
    const struct describe_mirrors_request q = { .wants_groups = true };
    struct describe_mirrors_mirror description;
    struct arena arena;
    arena_init(&arena, SIZE_MAX); /* the limits on topics and reports bound it */
    describe_mirrors_mirror_init(&description);
    bool fits = describe_mirror(w, &q, &arena, &description);
    ASSERT(fits);
    mirror_inventory_take(inv, &description);
    arena_close(&arena);
}
