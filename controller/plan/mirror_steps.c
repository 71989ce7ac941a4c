#include "controller/plan/mirror_steps.h"

#include "proto/mirror_selection.h"

static enum mirror_phase phase_after(enum mirror_phase phase, enum command_mirror_step step)
{
    if (!mirror_phase_is_copying(phase)) return phase;
    switch (step) {
    case COMMAND_MIRROR_STEP_PAUSE:
    case COMMAND_MIRROR_STEP_RESUME: break;
    case COMMAND_MIRROR_STEP_HOLD:
        return phase == MIRROR_PHASE_MIRRORING ? MIRROR_PHASE_HOLDING : phase;
    case COMMAND_MIRROR_STEP_WITHDRAW:
        return phase == MIRROR_PHASE_PROMOTING ? MIRROR_PHASE_HOLDING : phase;
    case COMMAND_MIRROR_STEP_PROMOTE: return MIRROR_PHASE_PROMOTING;
    case COMMAND_MIRROR_STEP_CANCEL: return MIRROR_PHASE_MIRRORING;
    case COMMAND_MIRROR_STEP_FAILOVER: return MIRROR_PHASE_ENDING;
    }
    return phase;
}

bool mirror_steer(struct stored_mirror *m, const struct metadata_command_steer_mirror *x)
{
    const struct stored_mirror before = *m;
    bool is_whole = x->topics.n == 0;
    if (x->is_emptied && !mirror_phase_is_copying(m->phase)) return false;
    /* The mirror as a whole cannot be promoted once one of its topics is not. */
    if (is_whole || x->step == COMMAND_MIRROR_STEP_CANCEL ||
        x->step == COMMAND_MIRROR_STEP_WITHDRAW)
        m->phase = phase_after(m->phase, x->step);
    if (is_whole && x->step == COMMAND_MIRROR_STEP_PAUSE) m->is_paused = true;
    if (is_whole && x->step == COMMAND_MIRROR_STEP_RESUME) m->is_paused = false;
    if (is_whole && x->step == COMMAND_MIRROR_STEP_FAILOVER) {
        m->are_groups_released = true;
        m->is_paused = false;
    }
    m->is_emptied = m->is_paused && (m->is_emptied || x->is_emptied);
    return m->phase != before.phase || m->is_paused != before.is_paused ||
           m->is_emptied != before.is_emptied ||
           m->are_groups_released != before.are_groups_released;
}

bool mirror_steer_topic(struct stored_mirror_topic *t, struct slice name,
                        const struct metadata_command_steer_mirror *x)
{
    bool is_whole = x->topics.n == 0;
    if (!mirror_phase_is_copying(t->phase) ||
        (!is_whole && !mirror_patterns_match(&x->topics, name)))
        return false;
    const struct stored_mirror_topic before = *t;
    t->phase = phase_after(t->phase, x->step);
    t->is_failover = x->step == COMMAND_MIRROR_STEP_FAILOVER;
    if (x->step == COMMAND_MIRROR_STEP_PAUSE && !is_whole) t->is_paused = true;
    if (x->step == COMMAND_MIRROR_STEP_RESUME || t->is_failover) t->is_paused = false;
    t->allows_expiry = (t->allows_expiry || x->allows_expiry) && t->phase != MIRROR_PHASE_MIRRORING;
    return t->phase != before.phase || t->allows_expiry != before.allows_expiry ||
           t->is_paused != before.is_paused;
}
