/* Assigns the tasks of a streams group. It is a pure function with these goals, in order:
 *
 * 1. No process has two copies of a task.
 * 2. The processes share the active tasks in proportion to their members, and none gets a second
 *    task while another has none. The members' numbers differ by at most one. The same holds for the
 *    stateful tasks alone.
 * 3. Active tasks stay where their state is.
 * 4. The copies of a task differ in their tags, and the processes share the standbys evenly.
 *
 * A stateful task that would have to restore its state stays where it can run, and its destination
 * gets a warm-up task. Goal 2 is then reached by later runs, once the warm-up tasks have caught up.
 * Standbys move in the same way. */
#ifndef FLOTILLA_BROKER_GROUP_STREAMS_TASK_ASSIGNOR_H
#define FLOTILLA_BROKER_GROUP_STREAMS_TASK_ASSIGNOR_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/limits.h"

enum { TASK_NO_MEMBER = -1 };

/* How a member has the state of a task, from the least to the most valuable. */
enum task_state_kind {
    TASK_STATE_ON_DISK,
    TASK_STATE_STANDBY,
    TASK_STATE_WARMUP,
    TASK_STATE_ACTIVE
};

struct task_state {
    uint32_t task;
    int32_t member;
    enum task_state_kind kind;
    int64_t offset;    /* not negative */
    bool is_caught_up; /* the member could run the task without a pause */
};

struct task_member {
    uint32_t process;
    bool can_warm_up;
    uint64_t tags[LIMIT_STREAMS_TAGS]; /* hashes of the values; 0: not set */
    bool is_absent;                    /* a static member that has left temporarily */
};

struct task_placement {
    int32_t partition;
    bool is_stateful;
    int32_t previous; /* the member of the last target, or TASK_NO_MEMBER */
    /* The result: members, or TASK_NO_MEMBER. */
    int32_t active, warmup, standbys[LIMIT_STREAMS_STANDBYS];
    /* private */
    const struct task_state *states;
    uint32_t states_n;
};

struct task_assignment {
    const struct task_member *members; /* ordered by process, and those are numbered from 0 */
    struct task_placement *tasks;
    const struct task_state *states; /* in any order */
    uint32_t members_n, tasks_n, states_n;
    uint32_t standbys, warmups_max;
    int64_t acceptable_lag;
};

/* There must be a member. */
void task_assignor_run(struct task_assignment *a);

#endif
