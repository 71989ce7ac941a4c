/* These rules complete the goals in task_assignor.h:
 *
 * - Tasks beyond an equal share per member go to the process with the fewest per member. A tie
 *   goes to the present owner.
 * - A standby takes over from a lost owner even above its quota. The balance returns through a
 *   warm-up, without a pause. */
#include "broker/group/streams/task_assignor.h"

#include <stdlib.h>

#include "common/base/arena.h"
#include "common/base/assert.h"

/* Comparing every process for every standby could take seconds. A large group shares this many
 * comparisons among its tasks. */
enum { STANDBY_COMPARISONS = 500000, STANDBY_CANDIDATES_MIN = 8 };

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

struct process {
    uint32_t first_member, members_n;
    uint32_t full_members; /* its first so many have reached their quota */
    uint32_t actives, standbys;
    uint32_t extras; /* so many more of its members get a task beyond the quota */
    bool is_tied;    /* and one more, if it takes one of the plan's tied extras */
};

struct plan {
    struct task_assignment *a;
    struct arena arena;
    struct process *processes;
    uint32_t processes_n, next_process;
    uint32_t *actives;               /* of each member */
    const struct task_state *states; /* by task, and then the most valuable first */
    uint32_t stateful_n;
    uint32_t tags_n; /* no member has a later one */
    uint32_t warmups_left;
    double lightest; /* no process would have fewer standbys per member if it got one more */
    /* The tasks that are being placed. Each member gets `quota`, and some get an extra one. */
    struct task_placement **batch;
    uint32_t batch_n, quota, tied_extras;
};

static struct process *process_of(const struct plan *p, int32_t member)
{
    return &p->processes[p->a->members[member].process];
}

/* Returns the indexes of small keys in a stable order. A counting sort, because it takes linear time. */
static const uint32_t *order_by_key(struct plan *p, const uint32_t *keys, uint32_t n)
{
    uint32_t key_max = 0;
    for (uint32_t i = 0; i < n; i++)
        if (keys[i] > key_max) key_max = keys[i];
    uint32_t *next = arena_array(&p->arena, (size_t)key_max + 2, sizeof *next);
    uint32_t *order = arena_array(&p->arena, n, sizeof *order);
    for (uint32_t i = 0; i < n; i++) next[keys[i] + 1]++;
    for (uint32_t key = 1; key <= key_max; key++) next[key] += next[key - 1];
    for (uint32_t i = 0; i < n; i++) order[next[keys[i]]++] = i;
    return order;
}

/* ---- active tasks ---- */

static bool take_extra(struct plan *p, struct process *process)
{
    if (process->extras > 0) {
        process->extras--;
        return true;
    }
    if (!process->is_tied || p->tied_extras == 0) return false;
    process->is_tied = false;
    p->tied_extras--;
    return true;
}

static bool try_activate(struct plan *p, struct task_placement *t, int32_t member)
{
    if (t->active != TASK_NO_MEMBER || member == TASK_NO_MEMBER) return false;
    if (p->actives[member] > p->quota) return false;
    if (p->actives[member] == p->quota && !take_extra(p, process_of(p, member))) return false;
    p->actives[member]++;
    process_of(p, member)->actives++;
    t->active = member;
    return true;
}

/* The members of a process share its state directory. */
static void try_process(struct plan *p, struct task_placement *t, struct process *process)
{
    while (t->active == TASK_NO_MEMBER && process->full_members < process->members_n)
        if (!try_activate(p, t, (int32_t)(process->first_member + process->full_members)))
            process->full_members++;
}

struct ranked {
    double rank;
    uint32_t index;
};

static int by_rank(const void *x, const void *y)
{
    const struct ranked *a = x, *b = y;
    int order = COMPARE(a->rank, b->rank);
    return order != 0 ? order : COMPARE(a->index, b->index);
}

/* Each extra task goes to the process with the fewest tasks per member. Among processes that are tied
 * for the last ones, the first to ask wins, so that a tie moves no task. */
static void share_extras(struct plan *p, uint32_t extras)
{
    struct ranked *seats = arena_array(&p->arena, p->a->members_n, sizeof *seats);
    for (uint32_t i = 0; i < p->processes_n; i++) {
        struct process *process = &p->processes[i];
        process->full_members = process->extras = 0;
        process->is_tied = false;
        for (uint32_t k = 0; k < process->members_n; k++)
            seats[process->first_member + k] = (struct ranked){ (double)k / process->members_n, i };
    }
    qsort(seats, p->a->members_n, sizeof *seats, by_rank);
    uint32_t i = 0;
    for (; seats[i].rank < seats[extras].rank; i++) p->processes[seats[i].index].extras++;
    p->tied_extras = extras - i;
    for (; i < p->a->members_n && seats[i].rank <= seats[extras].rank; i++)
        p->processes[seats[i].index].is_tied = true;
    for (uint32_t m = 0; m < p->a->members_n; m++) {
        bool fits = p->actives[m] <= p->quota || take_extra(p, process_of(p, (int32_t)m));
        ASSERT(fits); /* more tasks never shrink the share of a process */
    }
}

static bool has_room(const struct plan *p, int32_t member, const uint32_t *previous_n)
{
    const struct process *process = process_of(p, member);
    uint32_t share =
        process->members_n * p->quota + process->extras + (process->is_tied && p->tied_extras > 0);
    return previous_n[p->a->members[member].process] < share;
}

/* 0, or more the better the state that a process with room for the task has. */
static uint32_t ease_of_moving(const struct plan *p, const struct task_placement *t,
                               const uint32_t *previous_n)
{
    for (uint32_t i = 0; i < t->states_n; i++) {
        const struct task_state *s = &t->states[i];
        if (process_of(p, s->member) != process_of(p, t->previous) &&
            (s->kind == TASK_STATE_WARMUP || has_room(p, s->member, previous_n)))
            return 1 + s->kind;
    }
    return 0;
}

/* A member above its quota gives up the tasks that are easiest to move. Among equal ones it gives up
 * the highest partitions, so that it keeps a part of every subtopology. */
static void keep_previous(struct plan *p)
{
    uint32_t *ranks = arena_array(&p->arena, p->batch_n, sizeof *ranks);
    uint32_t *previous_n = arena_array(&p->arena, p->processes_n, sizeof *previous_n);
    for (uint32_t i = 0; i < p->batch_n; i++)
        if (p->batch[i]->previous != TASK_NO_MEMBER)
            previous_n[p->a->members[p->batch[i]->previous].process]++;
    for (uint32_t i = 0; i < p->batch_n; i++) {
        const struct task_placement *t = p->batch[i];
        ASSERT((uint32_t)t->partition < p->a->tasks_n);
        if (t->previous != TASK_NO_MEMBER)
            ranks[i] = ease_of_moving(p, t, previous_n) * p->a->tasks_n + (uint32_t)t->partition;
    }
    const uint32_t *order = order_by_key(p, ranks, p->batch_n);
    for (uint32_t i = 0; i < p->batch_n; i++)
        try_activate(p, p->batch[order[i]], p->batch[order[i]]->previous);
}

static void follow_state(struct plan *p, enum task_state_kind kind)
{
    for (uint32_t i = 0; i < p->batch_n; i++) {
        struct task_placement *t = p->batch[i];
        for (uint32_t k = 0; k < t->states_n && t->active == TASK_NO_MEMBER; k++)
            if (t->states[k].kind == kind && !try_activate(p, t, t->states[k].member))
                try_process(p, t, process_of(p, t->states[k].member));
    }
}

/* Deals the remaining tasks in turn to the members below `level`, the least loaded process first. */
static void deal(struct plan *p, uint32_t level)
{
    struct ranked *open = arena_array(&p->arena, p->a->members_n, sizeof *open);
    uint32_t n = 0, next = 0;
    for (uint32_t i = 0; i < p->processes_n; i++) {
        const struct process *process = &p->processes[i];
        double load = process->actives;
        for (uint32_t m = process->first_member; m < process->first_member + process->members_n;
             m++)
            if (p->actives[m] < level)
                open[n++] = (struct ranked){ load++ / process->members_n, m };
    }
    qsort(open, n, sizeof *open, by_rank);
    while (n > 0) {
        uint32_t still_open = 0;
        for (uint32_t i = 0; i < n; i++) {
            while (next < p->batch_n && p->batch[next]->active != TASK_NO_MEMBER) next++;
            if (next == p->batch_n) return;
            if (try_activate(p, p->batch[next], (int32_t)open[i].index) &&
                p->actives[open[i].index] < level)
                open[still_open++] = open[i];
        }
        n = still_open;
    }
}

enum batch { STATEFUL, STATELESS };

static void place_actives(struct plan *p, enum batch batch)
{
    uint32_t total = batch == STATEFUL ? p->stateful_n : p->a->tasks_n;
    p->batch_n = 0;
    for (uint32_t i = 0; i < p->a->tasks_n; i++)
        if (p->a->tasks[i].is_stateful == (batch == STATEFUL))
            p->batch[p->batch_n++] = &p->a->tasks[i];
    p->quota = total / p->a->members_n;
    share_extras(p, total % p->a->members_n);
    keep_previous(p);
    follow_state(p, TASK_STATE_WARMUP);
    follow_state(p, TASK_STATE_ACTIVE);
    follow_state(p, TASK_STATE_STANDBY);
    follow_state(p, TASK_STATE_ON_DISK);
    deal(p, p->quota);
    deal(p, p->quota + 1);
}

/* ---- warm-up tasks ---- */

/* The task has lost its owner. Any standby is better than a destination without state. */
static int32_t lagging_standby(const struct plan *p, const struct task_placement *t)
{
    int32_t standby = TASK_NO_MEMBER;
    for (uint32_t i = t->states_n; i-- > 0;) {
        if (process_of(p, t->states[i].member) == process_of(p, t->active)) return TASK_NO_MEMBER;
        if (t->states[i].kind == TASK_STATE_STANDBY &&
            !p->a->members[t->states[i].member].is_absent)
            standby = t->states[i].member;
    }
    return standby;
}

/* No member can run the task yet. An owner that still restores it keeps it only with a head start. */
static int32_t leading_owner(const struct plan *p, const struct task_placement *t)
{
    if (t->states_n == 0 || t->states[0].kind != TASK_STATE_ACTIVE) return TASK_NO_MEMBER;
    int64_t rival = 0;
    for (uint32_t i = 0; i < t->states_n; i++)
        if (process_of(p, t->states[i].member) == process_of(p, t->active) &&
            t->states[i].offset > rival)
            rival = t->states[i].offset;
    bool leads = t->states[0].offset - rival > p->a->acceptable_lag;
    return leads ? t->states[0].member : TASK_NO_MEMBER;
}

/* The member that should run the task until its destination has caught up, if one is needed. */
static int32_t interim_owner(const struct plan *p, const struct task_placement *t)
{
    int32_t owner = TASK_NO_MEMBER;
    if (!t->is_stateful || t->active == t->previous || !p->a->members[t->active].can_warm_up)
        return TASK_NO_MEMBER;
    for (uint32_t i = 0; i < t->states_n; i++) {
        const struct task_state *s = &t->states[i];
        if (!s->is_caught_up) continue;
        if (process_of(p, s->member) == process_of(p, t->active)) return TASK_NO_MEMBER;
        if (owner == TASK_NO_MEMBER) owner = s->member;
    }
    if (owner != TASK_NO_MEMBER) return owner;
    return t->previous == TASK_NO_MEMBER ? lagging_standby(p, t) : leading_owner(p, t);
}

static bool is_warming_up(const struct plan *p, const struct task_placement *t)
{
    for (uint32_t i = 0; i < t->states_n; i++)
        if (t->states[i].kind == TASK_STATE_WARMUP &&
            process_of(p, t->states[i].member) == process_of(p, t->active))
            return true;
    return false;
}

/* Running warm-up tasks continue before others begin. */
static void place_warmups(struct plan *p)
{
    p->warmups_left = p->a->warmups_max;
    if (p->warmups_left == 0) return;
    for (int pass = 0; pass < 2; pass++)
        for (uint32_t i = 0; i < p->a->tasks_n; i++) {
            struct task_placement *t = &p->a->tasks[i];
            int32_t owner = interim_owner(p, t);
            if (owner == TASK_NO_MEMBER || (pass == 0 && !is_warming_up(p, t))) continue;
            if (p->warmups_left > 0) {
                t->warmup = t->active;
                p->warmups_left--;
            }
            t->active = owner;
        }
}

/* ---- standby tasks ---- */

enum { SAME_PROCESS = 1000 }; /* more than any number of shared tags */

static uint32_t overlap_with(const struct plan *p, const struct process *process, int32_t member)
{
    if (member == TASK_NO_MEMBER) return 0;
    if (process_of(p, member) == process) return SAME_PROCESS;
    const uint64_t *own = p->a->members[process->first_member].tags,
                   *other = p->a->members[member].tags;
    uint32_t shared = 0;
    for (uint32_t i = 0; i < p->tags_n; i++) shared += own[i] != 0 && own[i] == other[i];
    return shared;
}

/* How much the process has in common with the task's other copies. */
static uint32_t overlap(const struct plan *p, const struct task_placement *t,
                        const struct process *process)
{
    if (t->warmup != TASK_NO_MEMBER && process_of(p, t->warmup) == process) return SAME_PROCESS;
    uint32_t sum = overlap_with(p, process, t->active);
    for (size_t i = 0; i < LIMIT_STREAMS_STANDBYS; i++)
        sum += overlap_with(p, process, t->standbys[i]);
    return sum;
}

static bool has_fewer_standbys(const struct process *a, const struct process *b)
{
    return (uint64_t)a->standbys * b->members_n < (uint64_t)b->standbys * a->members_n;
}

/* The least loaded of the processes that overlap least. NULL if all have a copy. */
static struct process *best_process(struct plan *p, const struct task_placement *t)
{
    uint32_t candidates = STANDBY_CANDIDATES_MIN + STANDBY_COMPARISONS / p->stateful_n;
    uint32_t least = SAME_PROCESS;
    struct process *best = NULL;
    for (uint32_t i = 0; i < candidates && i < p->processes_n; i++) {
        struct process *process = &p->processes[p->next_process++ % p->processes_n];
        bool wins_tie = best != NULL && has_fewer_standbys(process, best);
        if (least == 0 && !wins_tie) continue;
        uint32_t shared = overlap(p, t, process);
        if (shared < least || (shared == least && wins_tie)) {
            best = process;
            least = shared;
        }
    }
    return best;
}

static void add_standby(struct plan *p, struct task_placement *t, uint32_t slot,
                        struct process *process)
{
    t->standbys[slot] = (int32_t)(process->first_member + process->standbys++ % process->members_n);
    for (uint32_t i = t->states_n; i-- > 0;)
        if (t->states[i].kind != TASK_STATE_ON_DISK &&
            process_of(p, t->states[i].member) == process)
            t->standbys[slot] = t->states[i].member;
}

static bool is_established(const struct task_state *s)
{
    return s->kind == TASK_STATE_ACTIVE || s->kind == TASK_STATE_STANDBY;
}

/* The processes with the best state become the standbys, whatever their load. */
static void keep_standbys(struct plan *p, struct task_placement *t)
{
    for (uint32_t pass = 0, slot = 0; pass < 2; pass++)
        for (uint32_t i = 0; i < t->states_n && slot < p->a->standbys; i++) {
            struct process *process = process_of(p, t->states[i].member);
            if ((pass == 1 || is_established(&t->states[i])) &&
                overlap(p, t, process) < SAME_PROCESS)
                add_standby(p, t, slot++, process);
        }
}

/* A warm-up task counts as a standby, because the task's present owner will become one. */
static void complete_standbys(struct plan *p, struct task_placement *t)
{
    for (uint32_t slot = 0; slot + (t->warmup != TASK_NO_MEMBER) < p->a->standbys; slot++) {
        struct process *process = t->standbys[slot] == TASK_NO_MEMBER ? best_process(p, t) : NULL;
        if (process != NULL) add_standby(p, t, slot, process);
    }
}

/* The process's most valuable state of the task, or NULL. */
static const struct task_state *state_in(const struct plan *p, const struct task_placement *t,
                                         const struct process *process)
{
    for (uint32_t i = 0; i < t->states_n; i++)
        if (process_of(p, t->states[i].member) == process) return &t->states[i];
    return NULL;
}

/* Only a strict gain counts, so the moves come to an end. */
static bool is_gain(const struct plan *p, const struct task_placement *t,
                    const struct process *from, const struct process *to)
{
    uint32_t before = overlap(p, t, from), after = overlap(p, t, to);
    if (before != after) return after < before;
    return (uint64_t)(to->standbys + 1) * from->members_n <=
           (uint64_t)(from->standbys - 1) * to->members_n;
}

static void note_load(struct plan *p, const struct process *process)
{
    double load = (process->standbys + 1.0) / process->members_n;
    if (load < p->lightest) p->lightest = load;
}

/* Most standbys are well placed, and need no comparison with other processes. */
static bool may_gain(const struct plan *p, const struct task_placement *t,
                     const struct process *from)
{
    return (from->standbys - 1.0) / from->members_n >= p->lightest || overlap(p, t, from) > 0;
}

/* Moves a standby to `to`, or if that is NULL to the best process. One that has the state stays until
 * a warm-up task there has caught up. The loads already count it at its destination. */
static void move_standby(struct plan *p, struct task_placement *t, uint32_t slot,
                         struct process *to)
{
    int32_t member = t->standbys[slot];
    if (member == TASK_NO_MEMBER || t->warmup != TASK_NO_MEMBER) return;
    struct process *from = process_of(p, member);
    t->standbys[slot] = TASK_NO_MEMBER;
    if (to == NULL && may_gain(p, t, from)) to = best_process(p, t);
    bool moves = to != NULL && is_gain(p, t, from, to);
    t->standbys[slot] = member;
    if (!moves) return;

    const struct task_state *old = state_in(p, t, from), *next = state_in(p, t, to);
    bool waits = old != NULL && old->kind != TASK_STATE_ON_DISK &&
                 (next == NULL || !next->is_caught_up) && p->a->warmups_max > 0 &&
                 p->a->members[to->first_member].can_warm_up;
    if (waits && p->warmups_left == 0) return;
    from->standbys--;
    note_load(p, from);
    add_standby(p, t, slot, to);
    if (!waits) return;
    p->warmups_left--;
    t->warmup = t->standbys[slot];
    t->standbys[slot] = member;
}

/* Running warm-up tasks continue before others begin. */
static void spread_standbys(struct plan *p)
{
    p->lightest = UINT32_MAX;
    for (uint32_t i = 0; i < p->processes_n; i++) note_load(p, &p->processes[i]);
    for (uint32_t i = 0; i < p->a->states_n; i++) {
        const struct task_state *s = &p->states[i];
        for (uint32_t slot = 0; s->kind == TASK_STATE_WARMUP && slot < p->a->standbys; slot++)
            move_standby(p, &p->a->tasks[s->task], slot, process_of(p, s->member));
    }
    for (uint32_t i = 0; i < p->a->tasks_n; i++)
        for (uint32_t slot = 0; slot < p->a->standbys; slot++)
            move_standby(p, &p->a->tasks[i], slot, NULL);
}

/* ---- all steps ---- */

static int by_value(const void *x, const void *y)
{
    const struct task_state *a = x, *b = y;
    if (a->kind != b->kind) return COMPARE(b->kind, a->kind);
    if (a->offset != b->offset) return COMPARE(b->offset, a->offset);
    return COMPARE(a->member, b->member);
}

/* Only the few states of one task need to be compared. */
static void sort_states(struct plan *p)
{
    struct task_assignment *a = p->a;
    uint32_t *tasks = arena_array(&p->arena, a->states_n, sizeof *tasks);
    struct task_state *sorted = arena_array(&p->arena, a->states_n, sizeof *sorted);
    for (uint32_t i = 0; i < a->states_n; i++) tasks[i] = a->states[i].task;
    const uint32_t *order = order_by_key(p, tasks, a->states_n);
    for (uint32_t i = 0; i < a->states_n; i++) sorted[i] = a->states[order[i]];
    for (uint32_t i = 0, end = 0; i < a->states_n; i = end) {
        while (end < a->states_n && sorted[end].task == sorted[i].task) end++;
        qsort(&sorted[i], end - i, sizeof *sorted, by_value);
        a->tasks[sorted[i].task].states = &sorted[i];
        a->tasks[sorted[i].task].states_n = end - i;
    }
    p->states = sorted;
}

static void plan_init(struct plan *p, struct task_assignment *a)
{
    *p = (struct plan){ .a = a, .processes_n = a->members[a->members_n - 1].process + 1 };
    arena_init(&p->arena, SIZE_MAX); /* in proportion to the input */
    p->processes = arena_array(&p->arena, p->processes_n, sizeof *p->processes);
    p->actives = arena_array(&p->arena, a->members_n, sizeof *p->actives);
    p->batch = arena_array(&p->arena, a->tasks_n, sizeof *p->batch);
    for (uint32_t m = 0; m < a->members_n; m++) {
        struct process *process = process_of(p, (int32_t)m);
        if (process->members_n++ == 0) process->first_member = m;
        for (uint32_t i = p->tags_n; i < LIMIT_STREAMS_TAGS; i++)
            if (a->members[m].tags[i] != 0) p->tags_n = i + 1;
    }
    for (uint32_t i = 0; i < a->tasks_n; i++) {
        struct task_placement *t = &a->tasks[i];
        t->active = t->warmup = TASK_NO_MEMBER;
        for (size_t k = 0; k < LIMIT_STREAMS_STANDBYS; k++) t->standbys[k] = TASK_NO_MEMBER;
        t->states_n = 0;
        p->stateful_n += t->is_stateful;
    }
    sort_states(p);
}

void task_assignor_run(struct task_assignment *a)
{
    struct plan p;
    ASSERT(a->members_n > 0 && a->standbys <= LIMIT_STREAMS_STANDBYS);
    plan_init(&p, a);
    place_actives(&p, STATEFUL);
    place_actives(&p, STATELESS);
    place_warmups(&p);
    for (uint32_t i = 0; i < a->tasks_n; i++)
        if (a->tasks[i].is_stateful) keep_standbys(&p, &a->tasks[i]);
    for (uint32_t i = 0; i < a->tasks_n; i++)
        if (a->tasks[i].is_stateful) complete_standbys(&p, &a->tasks[i]);
    spread_standbys(&p);
    for (uint32_t i = 0; i < a->tasks_n; i++) {
        a->tasks[i].states = NULL; /* they were in the arena */
        a->tasks[i].states_n = 0;
    }
    arena_close(&p.arena);
}
