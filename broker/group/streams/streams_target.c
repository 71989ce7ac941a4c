/* Decides when a streams group needs a new target assignment, and runs the assignor. Each step of a
 * warm-up is a stored target, so a new coordinator continues from it. */
#include <stdlib.h>

#include "broker/group/streams/streams_group_impl.h"
#include "broker/group/streams/task_assignor.h"
#include "common/base/array.h"

/* A large group pauses for a millisecond per so many tasks, states and members, whatever its settings. */
enum { ASSIGNED_PER_MS_OF_PAUSE = 50 };
/* Reports of state on disk are only hints. One run considers so many, in equal parts per member. */
enum { DISK_STATES_MAX = 2 * LIMIT_STREAMS_TASKS };

struct round {
    struct streams_group *g;
    const struct streams_config *settings;
    struct arena arena;
    struct streams_member **members; /* in the assignor's order */
    struct task_assignment a;
    ARRAY_OF(struct task_state) states;
    struct partition_set (*targets)[ROLES]; /* of each member */
};

static int by_process(const void *x, const void *y)
{
    const struct streams_member *a = *(struct streams_member *const *)x,
                                *b = *(struct streams_member *const *)y;
    if (a->process != b->process) return a->process < b->process ? -1 : 1;
    int order = slice_compare(a->base.instance_id, b->base.instance_id);
    return order != 0 ? order : slice_compare(a->base.id, b->base.id);
}

static uint64_t hash_tag(struct slice value)
{
    return slice_is_null(value) ? 0 : streams_hash(0, value);
}

static void put_members(struct round *r)
{
    struct slice tags[LIMIT_STREAMS_TAGS];
    size_t tags_n = streams_config_tags(r->settings, tags);
    struct task_member *all = modern_array(&r->arena, r->a.members_n, sizeof *all);
    for (uint32_t i = 0; i < r->a.members_n; i++) {
        const struct streams_member *m = r->members[i];
        if (i > 0) all[i].process = all[i - 1].process + (m->process != r->members[i - 1]->process);
        all[i].can_warm_up = m->metadata.reports_offsets;
        all[i].is_absent = m->base.epoch == MODERN_LEFT_FOR_A_WHILE;
        if (tags_n == 0) all[i].tags[0] = hash_tag(m->metadata.rack_id);
        for (size_t k = 0; k < tags_n; k++)
            all[i].tags[k] = hash_tag(streams_member_tag(m, tags[k]));
    }
    r->a.members = all;
}

static void put_tasks(struct round *r)
{
    const struct topology *t = r->g->topology;
    r->a.tasks = modern_array(&r->arena, r->g->layout.tasks, sizeof *r->a.tasks);
    for (uint32_t i = 0; i < t->subtopologies_n; i++)
        for (uint32_t partition = 0; partition < t->subtopologies[i].tasks; partition++)
            r->a.tasks[r->a.tasks_n++] = (struct task_placement){
                .partition = (int32_t)partition,
                .is_stateful = t->subtopologies[i].changelogs.n > 0,
                .previous = TASK_NO_MEMBER,
            };
}

/* NULL if the task does not exist. */
static struct task_placement *placement_of(const struct round *r, struct topic_partition task)
{
    const struct subtopology *s = &r->g->topology->subtopologies[task_subtopology(task)];
    return (uint32_t)task.partition < s->tasks
               ? &r->a.tasks[s->first_task + (uint32_t)task.partition]
               : NULL;
}

/* A member that has not reported to this coordinator yet is assumed to run its active tasks. */
static bool is_caught_up(const struct round *r, struct streams_member *m,
                         struct topic_partition task, enum task_state_kind kind)
{
    if (kind == TASK_STATE_ON_DISK) return false;
    if (kind == TASK_STATE_ACTIVE)
        return (m->tasks_hash == 0 || streams_role(m, STAGE_REPORTED, task) != ROLES) &&
               !streams_member_lags(m, task, r->settings->acceptable_lag);
    return m->base.epoch > 0 && streams_role(m, STAGE_ASSIGNED, task) != ROLES &&
           streams_member_is_caught_up(m, task, r->settings->acceptable_lag);
}

static void put_state(struct round *r, int32_t member, struct topic_partition task,
                      enum task_state_kind kind)
{
    struct streams_member *m = r->members[member];
    const struct task_placement *placement = placement_of(r, task);
    if (placement == NULL || (!placement->is_stateful && kind != TASK_STATE_ON_DISK)) return;
    int64_t offset = task_offsets_get(&m->offsets, task);
    ARRAY_APPEND(&r->states, (struct task_state){
                                 .task = (uint32_t)(placement - r->a.tasks),
                                 .member = member,
                                 .kind = kind,
                                 .offset = offset == TASK_OFFSET_UNKNOWN || offset < 0 ? 0 : offset,
                                 .is_caught_up = is_caught_up(r, m, task, kind) });
}

static void put_states(struct round *r, int32_t member)
{
    struct streams_member *m = r->members[member];
    const struct partition_set *sets[] = {
        [TASK_STATE_STANDBY] = streams_tasks(m, STAGE_TARGET, ROLE_STANDBY),
        [TASK_STATE_WARMUP] = streams_tasks(m, STAGE_TARGET, ROLE_WARMUP),
        [TASK_STATE_ACTIVE] = streams_tasks(m, STAGE_ASSIGNED, ROLE_ACTIVE),
    };
    for (enum task_state_kind kind = TASK_STATE_STANDBY; kind <= TASK_STATE_ACTIVE; kind++)
        for (uint32_t i = 0; i < sets[kind]->n; i++) put_state(r, member, sets[kind]->at[i], kind);
    for (uint32_t i = 0; i < m->offsets.n && i < DISK_STATES_MAX / r->a.members_n; i++)
        put_state(r, member, task_of(m->offsets.at[i].subtopology, m->offsets.at[i].partition),
                  TASK_STATE_ON_DISK);
    for (uint32_t i = 0; i < m->base.target.n; i++) {
        struct topic_partition task = m->base.target.at[i];
        struct task_placement *placement = placement_of(r, task);
        if (placement != NULL) placement->previous = member;
        enum task_role role = streams_role(m, STAGE_ASSIGNED, task);
        if (role == ROLE_STANDBY || role == ROLE_WARMUP) /* it is about to be promoted */
            put_state(r, member, task, TASK_STATE_STANDBY);
    }
}

static void take_placement(struct round *r, struct topic_partition task)
{
    const struct task_placement *p = placement_of(r, task);
    ASSERT(p != NULL && p->active != TASK_NO_MEMBER);
    partition_set_add(&r->targets[p->active][ROLE_ACTIVE], task);
    if (p->warmup != TASK_NO_MEMBER) partition_set_add(&r->targets[p->warmup][ROLE_WARMUP], task);
    r->g->has_warmups |= p->warmup != TASK_NO_MEMBER;
    for (size_t i = 0; i < LIMIT_STREAMS_STANDBYS; i++)
        if (p->standbys[i] != TASK_NO_MEMBER)
            partition_set_add(&r->targets[p->standbys[i]][ROLE_STANDBY], task);
}

/* The tasks are added in order, so the targets need no sorting. */
static void run_assignor(struct round *r)
{
    const struct topology *t = r->g->topology;
    qsort((void *)r->members, r->a.members_n, sizeof *r->members, by_process);
    put_members(r);
    put_tasks(r);
    for (uint32_t i = 0; i < r->a.members_n; i++) put_states(r, (int32_t)i);
    r->a.states = r->states.at;
    r->a.states_n = (uint32_t)r->states.n;
    r->a.standbys = (uint32_t)r->settings->standbys;
    r->a.warmups_max = (uint32_t)r->settings->warmups;
    r->a.acceptable_lag = r->settings->acceptable_lag;
    task_assignor_run(&r->a);
    for (uint32_t i = 0; i < t->subtopologies_n; i++)
        for (uint32_t partition = 0; partition < t->subtopologies[i].tasks; partition++)
            take_placement(r, task_of(i, (int32_t)partition));
    ARRAY_FREE(&r->states);
}

static void set_target(struct streams_group *g, struct streams_member *m,
                       struct partition_set target[ROLES])
{
    for (enum task_role role = 0; role < ROLES; role++) {
        struct partition_set *set = streams_tasks(m, STAGE_TARGET, role);
        if (!partition_set_equal(set, &target[role])) {
            m->base.is_target_changed = true;
            modern_changed(&g->base, &m->base);
        }
        partition_set_move(set, &target[role]);
    }
    streams_member_charge(m);
}

/* The target of a group that is not ready is empty. */
static void assign(struct streams_group *g, uint64_t now_ms)
{
    struct round r = { .g = g, .settings = streams_settings(g) };
    arena_init(&r.arena, SIZE_MAX); /* bounded by the limits on members and tasks */
    r.members = modern_array(&r.arena, HASH_COUNT(g->base.by_id), sizeof *r.members);
    r.targets = modern_array(&r.arena, HASH_COUNT(g->base.by_id), sizeof *r.targets);
    LIST_FOR_EACH(node, &g->base.members) r.members[r.a.members_n++] = streams_member_at(node);
    g->has_warmups = false;
    if (g->layout.status == STREAMS_READY) run_assignor(&r);
    for (uint32_t i = 0; i < r.a.members_n; i++) set_target(g, r.members[i], r.targets[i]);
    arena_close(&r.arena);
    g->base.target_epoch = g->base.epoch;
    g->base.is_target_changed = true;
    modern_want_store(&g->base);

    int64_t pause_ms = (r.a.tasks_n + r.a.states_n + r.a.members_n) / ASSIGNED_PER_MS_OF_PAUSE;
    if (g->layout.status == STREAMS_READY && pause_ms < r.settings->assignment_interval_ms)
        pause_ms = r.settings->assignment_interval_ms;
    g->base.rests_until_ms = now_ms + (uint64_t)pause_ms;
}

static uint64_t hash_settings(const struct streams_config *c)
{
    const int64_t numbers[] = { c->standbys, c->warmups, c->acceptable_lag };
    return streams_hash(streams_hash(0, slice_of(numbers, sizeof numbers)), slice_of_text(c->tags));
}

/* An epoch that has no target yet covers the change too. */
static void note_change(struct streams_group *g, enum modern_reason reason)
{
    if (g->base.epoch == g->base.target_epoch) modern_raise(&g->base, reason, SLICE_NULL);
    g->base.is_epoch_changed = true;
    modern_want_store(&g->base);
}

void streams_renew_target(struct streams_group *g, uint64_t now_ms)
{
    streams_refresh_layout(g);
    if (streams_awaits_metadata(g)) return;
    if (g->base.topics_hash != g->layout.hash) {
        g->base.topics_hash = g->layout.hash;
        g->metadata_version = g->base.topics_version;
        g->was_ready |= g->layout.status == STREAMS_READY;
        g->base.rests_until_ms = 0;
        note_change(g, MODERN_TOPICS_CHANGED);
    }
    uint64_t settings_hash = hash_settings(streams_settings(g));
    if (g->settings_hash != settings_hash) {
        g->settings_hash = settings_hash;
        note_change(g, MODERN_SETTINGS_CHANGED);
    }
    if (g->base.epoch != g->base.target_epoch && now_ms >= g->delayed_until_ms &&
        now_ms >= g->base.rests_until_ms)
        assign(g, now_ms);
}
