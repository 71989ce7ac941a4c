/* Takes a member of a streams group towards its target:
 *
 * 1. It revokes what it must give up, and keeps its epoch until it has confirmed that.
 * 2. It enters the target's epoch. It gets an active task once the previous owner has released it,
 *    and any copy once the other members of its process have released theirs.
 *
 * A task that only changes its role never leaves the member's assignment, so its state stays open. */
#include "broker/group/streams/streams_group_impl.h"

struct step {
    struct streams_group *g;
    struct streams_member *m;
    bool has_report;
    struct partition_set assigned[ROLES], revoking[ROLES];
    bool revokes, waits;
};

/* Whether the member may still use a task that it must give up, or keep only as a passive copy. */
static bool still_uses(const struct step *s, struct topic_partition task, bool keeps_copy)
{
    if (!s->has_report) return true;
    enum task_role role = streams_role(s->m, STAGE_REPORTED, task);
    return role == ROLE_ACTIVE || (role != ROLES && !keeps_copy);
}

static bool has_revoked(const struct step *s)
{
    for (enum task_role role = 0; role < ROLES; role++) {
        const struct partition_set *set = streams_tasks(s->m, STAGE_REVOKING, role);
        for (uint32_t i = 0; i < set->n; i++)
            if (still_uses(s, set->at[i], streams_role(s->m, STAGE_ASSIGNED, set->at[i]) != ROLES))
                return false;
    }
    return true;
}

/* A sibling has the same task only if this member has changed its process id. */
static void revoke_from(struct step *s, enum task_role role)
{
    const struct partition_set *set = streams_tasks(s->m, STAGE_ASSIGNED, role);
    for (uint32_t i = 0; i < set->n; i++) {
        struct topic_partition task = set->at[i];
        enum task_role next = streams_role(s->m, STAGE_TARGET, task);
        bool keeps_copy = next != ROLES && !streams_sibling_has(s->g, s->m, task);
        bool is_demoted = role == ROLE_ACTIVE && next != ROLE_ACTIVE;
        if ((keeps_copy && !is_demoted) || !still_uses(s, task, keeps_copy)) continue;
        partition_set_add(&s->revoking[role], task);
        s->revokes = true;
    }
}

/* The role in which the member can have a task of its target now, or ROLES. */
static enum task_role attainable_role(const struct step *s, struct topic_partition task,
                                      enum task_role wanted)
{
    enum task_role present = streams_role(s->m, STAGE_ASSIGNED, task);
    if (streams_sibling_has(s->g, s->m, task)) return ROLES;
    if (wanted != ROLE_ACTIVE) return s->revokes && present == ROLES ? ROLES : wanted;
    bool is_free = modern_holder(&s->g->base, task) == NULL;
    return is_free && !s->revokes ? ROLE_ACTIVE : present;
}

static void grant(struct step *s, enum task_role wanted)
{
    const struct partition_set *set = streams_tasks(s->m, STAGE_TARGET, wanted);
    for (uint32_t i = 0; i < set->n; i++) {
        struct topic_partition task = set->at[i];
        const struct topic_partition *held =
            streams_find_task(s->m, STAGE_ASSIGNED, ROLE_ACTIVE, task);
        enum task_role role = attainable_role(s, task, wanted);
        task.since = held != NULL ? held->since : s->g->base.target_epoch;
        if (role != ROLES) partition_set_add(&s->assigned[role], task);
        s->waits |= role != wanted;
    }
}

/* Returns whether the assigned tasks have changed. */
static bool take_step(struct step *s)
{
    bool is_changed = false;
    streams_member_untrack(s->g, s->m);
    modern_release(&s->g->base, &s->m->base);
    for (enum task_role role = 0; role < ROLES; role++) revoke_from(s, role);
    for (enum task_role role = 0; role < ROLES; role++) grant(s, role);
    for (enum task_role role = 0; role < ROLES; role++) {
        struct partition_set *assigned = streams_tasks(s->m, STAGE_ASSIGNED, role);
        partition_set_sort(&s->assigned[role]);
        is_changed |= !partition_set_equal(assigned, &s->assigned[role]);
        partition_set_move(assigned, &s->assigned[role]);
        partition_set_move(streams_tasks(s->m, STAGE_REVOKING, role), &s->revoking[role]);
    }
    modern_hold(&s->g->base, &s->m->base);
    streams_member_track(s->g, s->m);
    return is_changed;
}

static bool is_due(const struct step *s, const struct streams_progress *progress)
{
    const struct modern_member *m = &s->m->base;
    if (m->state == MODERN_UNREVOKED) return has_revoked(s);
    return progress->is_forced || m->epoch != s->g->base.target_epoch ||
           (m->state == MODERN_UNRELEASED && s->m->releases_seen != s->g->releases);
}

bool streams_reconcile(struct streams_group *g, struct streams_member *m,
                       const struct streams_progress *progress, uint64_t now_ms)
{
    struct step s = { .g = g, .m = m, .has_report = progress->has_report };
    if (!is_due(&s, progress)) return false;
    bool is_changed = take_step(&s);
    if (is_changed || m->base.state == MODERN_UNREVOKED) g->releases++;
    m->releases_seen = g->releases;

    enum modern_member_state state = s.waits ? MODERN_UNRELEASED : MODERN_STABLE;
    int32_t epoch = g->base.target_epoch;
    modern_forget_revocation(&g->base, &m->base);
    if (s.revokes) {
        state = MODERN_UNREVOKED;
        epoch = m->base.epoch;
        modern_expect_revocation(&g->base, &m->base, now_ms);
    }
    if (is_changed || state != m->base.state || epoch != m->base.epoch) {
        modern_enter(&g->base, &m->base, state, epoch);
        m->base.previous_epoch = progress->epoch; /* several responses in a row can be lost */
    }
    return is_changed;
}
