/* Decides when a member's copy of a task has caught up with its changelogs. */
#include "broker/group/streams/streams_group_impl.h"

enum { MEASUREMENT_INTERVAL_MS = 900, CHANGELOGS_PER_MEASUREMENT = 200 };

static int64_t reported_end(const struct streams_member *m, struct topic_partition task)
{
    int64_t end = task_offsets_get(&m->end_offsets, task);
    return end < 0 ? TASK_OFFSET_UNKNOWN : end;
}

/* A task that has restored nothing reports no offset, or a negative one. */
bool streams_member_is_caught_up(const struct streams_member *m, struct topic_partition task,
                                 int64_t acceptable_lag)
{
    int64_t offset = task_offsets_get(&m->offsets, task), end = reported_end(m, task);
    if (end == TASK_OFFSET_UNKNOWN) end = task_offsets_get(&m->measured_ends, task);
    if (offset == TASK_OFFSET_UNKNOWN || offset < 0) offset = 0;
    return end != TASK_OFFSET_UNKNOWN && (end <= offset || end - offset <= acceptable_lag);
}

/* A member reports the end offset of an active task only while it restores that task. */
bool streams_member_lags(const struct streams_member *m, struct topic_partition task,
                         int64_t acceptable_lag)
{
    return reported_end(m, task) != TASK_OFFSET_UNKNOWN &&
           !streams_member_is_caught_up(m, task, acceptable_lag);
}

void streams_member_note_restores(struct streams_member *m)
{
    m->is_restoring = false;
    for (size_t i = 0; i < m->end_offsets.n && !m->is_restoring; i++) {
        struct topic_partition task =
            task_of(m->end_offsets.at[i].subtopology, m->end_offsets.at[i].partition);
        m->is_restoring = streams_role(m, STAGE_ASSIGNED, task) == ROLE_ACTIVE;
    }
}

bool streams_member_has_warmed_up(const struct streams_group *g, struct streams_member *m)
{
    const struct partition_set *set = streams_tasks(m, STAGE_TARGET, ROLE_WARMUP);
    for (uint32_t i = 0; i < set->n; i++)
        if (streams_role(m, STAGE_ASSIGNED, set->at[i]) != ROLES &&
            streams_member_is_caught_up(m, set->at[i], streams_settings(g)->acceptable_lag))
            return true;
    return false;
}

void streams_group_each_unmeasured(struct streams_group *g, struct slice member_id, uint64_t now_ms,
                                   void (*measure)(void *arg, struct topic_partition task,
                                                   const struct topology_edges *changelogs),
                                   void *arg)
{
    struct modern_member *member = modern_find(&g->base, member_id);
    if (member == NULL) return;
    struct streams_member *m = streams_member_of(member);
    const struct partition_set *set = streams_tasks(m, STAGE_ASSIGNED, ROLE_WARMUP);
    if (set->n == 0) task_offsets_clear(&m->measured_ends);
    if (now_ms < m->measurement_due_ms) return;
    for (uint32_t i = 0, n = 0; i < set->n && n < CHANGELOGS_PER_MEASUREMENT; i++) {
        struct topic_partition task = set->at[i];
        const struct subtopology *s = &g->topology->subtopologies[task_subtopology(task)];
        bool has_begun =
            task_offsets_has(&m->offsets, task) || task_offsets_has(&m->end_offsets, task);
        if (!has_begun || reported_end(m, task) != TASK_OFFSET_UNKNOWN) continue;
        measure(arg, task, &s->changelogs);
        n += s->changelogs.n;
        m->measurement_due_ms = now_ms + MEASUREMENT_INTERVAL_MS;
    }
}

void streams_group_measured(struct streams_group *g, struct slice member_id,
                            struct topic_partition task, int64_t end_offset)
{
    struct modern_member *member = modern_find(&g->base, member_id);
    if (member != NULL &&
        streams_role(streams_member_of(member), STAGE_ASSIGNED, task) == ROLE_WARMUP)
        task_offsets_set(&streams_member_of(member)->measured_ends, task, end_offset);
}
