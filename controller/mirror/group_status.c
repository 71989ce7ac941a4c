#include "controller/mirror/group_status.h"

#include "common/config/internal_topic.h"
#include "controller/state/query.h"

const struct mirror_report_coordinator *group_status_of_broker(const struct mirror_watch *w,
                                                               size_t i)
{
    const struct mirror_report_response *r = broker_reports_at(w->all->reports, i);
    for (uint32_t k = 0; r != NULL && k < r->coordinators.n; k++)
        if (slice_equal_text(r->coordinators.at[k].mirror, w->name)) return &r->coordinators.at[k];
    return NULL;
}

bool group_status_covers_all(const struct mirror_watch *w, int64_t partitions)
{
    struct arena arena;
    struct topic_row offsets;
    arena_init(&arena, SIZE_MAX);
    enum status status = query_topic_by_name(mirror_watch_store(w), &arena,
                                             slice_of_text(CONSUMER_OFFSETS_TOPIC), &offsets);
    arena_close(&arena);
    return status == STATUS_OK && partitions >= offsets.partitions;
}

/* A source that copies the topics back gets their new records, so consumers may run there. */
static bool is_copied_back(const struct mirror_watch *w)
{
    for (const struct watched_topic *t = w->watched; t != NULL; t = t->hh.next)
        if (t->is_returned) return true;
    return false;
}

static int compare_groups(const void *left, const void *right)
{
    return slice_compare(((const struct mirror_group_report *)left)->group_id,
                         ((const struct mirror_group_report *)right)->group_id);
}

static void collect_groups(const struct mirror_watch *w, struct mirror_group_report_array *out)
{
    bool may_run_at_source = is_copied_back(w);
    for (size_t i = 0, n = 0; i < broker_reports_count(w->all->reports); i++) {
        const struct mirror_report_coordinator *c = group_status_of_broker(w, i);
        for (uint32_t j = 0; c != NULL && j < c->groups.n; j++) {
            struct mirror_group_report *g = &out->at[n++];
            *g = c->groups.at[j];
            if (!may_run_at_source || g->conflict != MIRROR_GROUP_CONFLICT_CONSUMER_LEFT_BEHIND)
                continue;
            g->conflict = MIRROR_GROUP_CONFLICT_NONE;
            g->detail = SLICE_NULL;
        }
    }
    if (out->n > 0) qsort(out->at, out->n, sizeof *out->at, compare_groups);
}

bool group_status_describe(const struct mirror_watch *w, struct arena *a,
                           struct describe_mirrors_mirror *out)
{
    uint32_t groups = 0;
    int64_t covered = 0, uncopied = 0;
    for (size_t i = 0; i < broker_reports_count(w->all->reports); i++) {
        const struct mirror_report_coordinator *c = group_status_of_broker(w, i);
        if (c == NULL) continue;
        groups += c->groups.n;
        covered += c->has_only_problems ? 0 : c->partitions;
        uncopied += c->uncopied_groups;
        if (c->error.n > 0) out->groups_detail = c->error;
    }
    if (!mirror_group_report_array_init(&out->groups, a, groups)) return false;
    collect_groups(w, &out->groups);
    out->are_groups_complete = group_status_covers_all(w, covered);
    if (out->groups_detail.n > 0 || out->are_groups_released) return true;
    if (!out->are_groups_complete)
        out->groups_detail = slice_of_text("some coordinators have not listed the source's groups");
    else if (uncopied > 0 && mirror_phase_is_copying(out->phase))
        out->groups_detail =
            slice_of_text("the offsets of some groups wait until the records are copied");
    return true;
}

/* Without a conflict, this finds a group that has failed. */
static bool find_problem(const struct mirror_watch *w, enum mirror_group_conflict conflict,
                         struct group_problem *out)
{
    const struct mirror_group_report *first = NULL;
    bool is_failure = conflict == MIRROR_GROUP_CONFLICT_NONE;
    size_t found = 0;
    char id[128], detail[320];
    for (size_t i = 0; i < broker_reports_count(w->all->reports); i++) {
        const struct mirror_report_coordinator *c = group_status_of_broker(w, i);
        for (uint32_t j = 0; c != NULL && j < c->groups.n; j++) {
            const struct mirror_group_report *g = &c->groups.at[j];
            if (g->conflict != conflict || (is_failure && g->state != MIRROR_GROUP_STATE_FAILED))
                continue;
            if (found++ == 0) first = g;
        }
    }
    if (first == NULL) return false;
    out->kind = is_failure ? "group_not_copied" : mirror_group_conflict_text(conflict);
    err_set(&out->detail, "group %s%s: %s", kafka_source_text(first->group_id, id, sizeof id),
            found > 1 ? ", like others" : "",
            kafka_source_text(first->detail, detail, sizeof detail));
    return true;
}

size_t group_status_problems(const struct mirror_watch *w,
                             struct group_problem out[GROUP_PROBLEM_KINDS])
{
    size_t n = find_problem(w, MIRROR_GROUP_CONFLICT_GROUP_DIVERGED, out);
    if (!is_copied_back(w))
        n += find_problem(w, MIRROR_GROUP_CONFLICT_CONSUMER_LEFT_BEHIND, out + n);
    /* A source that cannot be read is a finding of its own. */
    if (w->reason == MIRROR_REASON_NONE && mirror_phase_is_copying(w->row.stored.phase))
        n += find_problem(w, MIRROR_GROUP_CONFLICT_NONE, out + n);
    return n;
}
