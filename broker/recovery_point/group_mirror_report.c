/* What a broker's coordinators tell the controller leader about mirrored groups. */
#include "broker/recovery_point/group_mirror_impl.h"

enum { PROBLEMS_OF_A_KIND_MAX = 4, PROBLEM_KINDS = MIRROR_GROUP_CONFLICT_CONSUMER_LEFT_BEHIND + 1 };

static const char *const conflict_details[PROBLEM_KINDS] = {
    [MIRROR_GROUP_CONFLICT_GROUP_DIVERGED] =
        "it was used here and is no longer copied, but it goes on at the source; stop its consumers "
        "here and run `flotilla mirror resume --group`, or leave it out with `flotilla mirror "
        "update --exclude-group`",
    [MIRROR_GROUP_CONFLICT_CONSUMER_LEFT_BEHIND] =
        "it still has members at the source, which get no new records; move them here, or leave "
        "the group out with `flotilla mirror update --exclude-group`",
};

static const char *store_failure(enum kafka_error error)
{
    if (error == KAFKA_MESSAGE_TOO_LARGE)
        return "the offsets cannot be stored: the group's partition of " CONSUMER_OFFSETS_TOPIC
               " is full";
    if (error == KAFKA_GROUP_ID_NOT_FOUND)
        return "the offsets cannot be stored: a local group of another type has this id";
    return "the offsets cannot be stored: the coordinator or a partition is unavailable";
}

/* Why the group's offsets may differ from the source's although nothing has failed, or NULL. */
static const char *find_difference(const struct group_mirror *m, const struct desk *d,
                                   const struct mirrored_group *g, enum mirror_group_state state)
{
    const struct ledger_group *stored = ledger_group(d->ledger, g->id);
    bool is_provisional = false;
    if (state == MIRROR_GROUP_STATE_TAKEN_OVER || state == MIRROR_GROUP_STATE_LOCAL)
        return g->usage.differs ? "it was used here, and its offsets differ from the source's"
                                : NULL;
    if (state != MIRROR_GROUP_STATE_COPYING || stored == NULL) return NULL;
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(stored, t)) != NULL;)
        for (uint32_t i = 0; i < t->offsets_n; i++) is_provisional |= t->offsets[i].is_provisional;
    bool is_uncopied = desk_mark(d, m->since_version, g->id) == MIRROR_MARK_PROVISIONAL;
    if (is_uncopied && (is_provisional || share_group_has_id(d, g->id)))
        return "the source has no offsets for it, so it starts over at a switch; `flotilla mirror promote --group` keeps its progress";
    if (is_provisional || share_group_size(d, g->id) > 0)
        return "its progress here is provisional, and a switch undoes it";
    return g->presence == SOURCE_VANISHED
               ? "it was deleted at the source; its copy stays until it is deleted here"
               : NULL;
}

/* Returns whether the group is worth a row. */
static bool describe_state(const struct group_mirror *m, const struct desk *d,
                           const struct mirrored_group *g, struct mirror_group_report *out)
{
    enum mirror_mark mark = desk_mark(d, m->since_version, g->id);
    const struct ledger_group *stored = ledger_group(d->ledger, g->id);
    bool is_waited_for = env_now_ms(mirror_opts(m)->env) < g->client_waits_until_ms;
    if (mark == MIRROR_MARK_LOCAL || group_mirror_finds_local(d, group_mirror_goal(m), g->id)) {
        out->state = MIRROR_GROUP_STATE_LOCAL;
        return is_listed(g); /* otherwise the source has no group of that name */
    }
    out->offsets =
        stored != NULL && mark != MIRROR_MARK_PROVISIONAL ? (int32_t)stored->offsets_n : 0;
    if (g->is_share) out->offsets = (int32_t)HASH_COUNT(g->offsets);
    if (mark == MIRROR_MARK_TAKEN_OVER || group_mirror_is_released(group_mirror_goal(m), g->id)) {
        out->state = MIRROR_GROUP_STATE_TAKEN_OVER;
        return mark != MIRROR_MARK_NONE;
    }
    if (mark == MIRROR_MARK_BY_PARTITION) {
        out->state = MIRROR_GROUP_STATE_TAKEN_OVER;
        out->detail = slice_of_text("partitions without a commit here are still copied");
    }
    if (g->state == MIRROR_GROUP_STATE_FAILED ||
        (is_waited_for && g->state != MIRROR_GROUP_STATE_COPYING)) {
        out->state = g->state;
        out->detail = slice_of_text(g->detail);
    } else if (g->store_error != KAFKA_NONE) {
        out->state = MIRROR_GROUP_STATE_FAILED;
        out->detail = slice_of_text(store_failure(g->store_error));
    }
    out->clamped_offsets = g->clamped_offsets;
    bool is_deleted = stored == NULL && g->absent_listings > 0;
    return (is_being_copied(mark) && !is_deleted) || out->state != MIRROR_GROUP_STATE_COPYING ||
           g->clamped_offsets > 0;
}

static bool describe(const struct group_mirror *m, const struct desk *d,
                     const struct mirrored_group *g, struct mirror_group_report *out)
{
    struct slice id = g->id;
    mirror_group_report_init(out);
    out->group_id = id;
    out->is_share = share_group_has_id(d, id) || g->is_share;
    out->has_local_members = group_has_local_members(d, id);
    out->detail = SLICE_NULL;
    bool is_shown = describe_state(m, d, g, out);
    const char *difference = find_difference(m, d, g, out->state);
    out->has_other_offsets = difference != NULL;
    if (difference != NULL && out->detail.n == 0) out->detail = slice_of_text(difference);
    out->source_members = g->source_members;
    out->conflict = source_usage_conflict(m, d, g);
    if (out->conflict == MIRROR_GROUP_CONFLICT_NONE) return is_shown || difference != NULL;
    out->detail = slice_of_text(conflict_details[out->conflict]);
    if (out->conflict == MIRROR_GROUP_CONFLICT_GROUP_DIVERGED && group_mirror_goal(m)->is_reverse &&
        group_mirror_finds_local(d, group_mirror_goal(m), id))
        out->detail = slice_of_text(
            "it is not copied while it has members here; stop them, or if they are from before a crash, wait until their sessions expire");
    return true;
}

static bool list_groups(const struct group_mirror *m, struct arena *a,
                        struct mirror_report_coordinator *row)
{
    struct mirror_group_report_array *out = &row->groups;
    uint32_t found[PROBLEM_KINDS] = { 0 };
    uint32_t most =
        row->has_only_problems ? PROBLEM_KINDS * PROBLEMS_OF_A_KIND_MAX : HASH_COUNT(m->groups);
    if (!mirror_group_report_array_init(out, a, most)) return false;
    out->n = 0;
    for (const struct mirrored_group *g = m->groups; g != NULL; g = g->hh.next) {
        const struct desk *d = mirror_desk(m, g->id);
        struct mirror_group_report r;
        if (d == NULL || !describe(m, d, g, &r)) continue;
        bool is_problem =
            r.conflict != MIRROR_GROUP_CONFLICT_NONE || r.state == MIRROR_GROUP_STATE_FAILED;
        if (!row->has_only_problems || (is_problem && found[r.conflict]++ < PROBLEMS_OF_A_KIND_MAX))
            out->at[out->n++] = r;
    }
    return true;
}

/* A group that has moved here does not count, unless it also goes on at the source. */
static void measure_age(const struct group_mirror *m, struct mirror_report_coordinator *row)
{
    int64_t oldest_ms = m->covered_start_ms;
    for (const struct mirrored_group *g = m->groups; g != NULL; g = g->hh.next) {
        const struct desk *d = mirror_desk(m, g->id);
        if (d == NULL || (g->current_ms >= 0 && g->current_ms >= oldest_ms)) continue;
        bool is_at_source =
            is_listed(g) && (g->absent_listings == 0 || g->state == MIRROR_GROUP_STATE_FAILED);
        bool is_copied = is_at_source && group_mirror_copy_desk(m, g->id) != NULL;
        if (is_copied || source_usage_conflict(m, d, g) == MIRROR_GROUP_CONFLICT_GROUP_DIVERGED)
            oldest_ms = g->current_ms;
        row->uncopied_groups += is_copied && g->current_ms < 0 && !g->usage.is_ahead &&
                                g->state != MIRROR_GROUP_STATE_FAILED &&
                                g->store_error == KAFKA_NONE;
    }
    if (oldest_ms >= 0) row->offsets_age_ms = mirror_now_ms(m) - oldest_ms;
}

static void summarize(const struct group_mirror *m, struct mirror_report_coordinator *row)
{
    const struct stored_mirror *goal = group_mirror_goal(m);
    bool has_error = m->last_error.text[0] != '\0' && !goal->are_groups_released;
    row->mirror = goal->name;
    /* After a failover, the marks are all there is to know. */
    for (struct desk *d = NULL; (d = coordinator_next_desk(m->all->coordinator, d)) != NULL;)
        row->partitions += goal->are_groups_released || mirror_round_has_covered(m, d);
    row->round_ms_ago = m->covered_ms < 0 ? -1 : mirror_now_ms(m) - m->covered_ms;
    row->error = has_error ? slice_of_text(m->last_error.text) : SLICE_NULL;
    measure_age(m, row);
}

bool group_mirrors_report(struct group_mirrors *all, const struct mirror_report_request *q,
                          struct arena *a, struct mirror_report_coordinator_array *out)
{
    group_mirrors_follow_metadata(all);
    if (!mirror_report_coordinator_array_init(out, a,
                                              cluster_mirrors(all->coordinator->opts.cluster)->n))
        return false;
    out->n = 0;
    for (const struct group_mirror *m = all->open; m != NULL; m = m->hh.next) {
        struct mirror_report_coordinator *row = &out->at[out->n++];
        summarize(m, row);
        row->has_only_problems = !q->wants_groups;
        if (!list_groups(m, a, row)) return false;
    }
    return true;
}
