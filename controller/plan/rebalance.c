#include "controller/plan/rebalance.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "controller/plan/seen.h"

/* A partition that its preferred replica does not lead, or has led only since a recent return. */
struct leader_return {
    uint64_t raft_group;
    uint64_t replica_id; /* the preferred one */
    uint32_t failures;   /* returns in a row that failed or did not last */
    uint64_t due_ms;     /* 0: the preferred replica cannot lead now */
    uint64_t tried_ms;   /* when the transfer became due; 0: none awaits its verdict */
    uint32_t tried_term; /* of the leader that was to hand over */
    bool has_returned;   /* the preferred replica led at the last update */
    UT_hash_handle hh;
};

static struct leader_return *find(const struct rebalance *b, uint64_t raft_group)
{
    struct leader_return *x;
    HASH_FIND(hh, b->by_raft_group, &raft_group, sizeof raft_group, x);
    return x;
}

static struct leader_return *add(struct rebalance *b, uint64_t raft_group, uint64_t replica_id)
{
    struct leader_return *x = calloc(1, sizeof *x);
    ASSERT(x != NULL);
    x->raft_group = raft_group;
    x->replica_id = replica_id;
    HASH_ADD(hh, b->by_raft_group, raft_group, sizeof x->raft_group, x);
    return x;
}

static void forget(struct rebalance *b, struct leader_return *x)
{
    HASH_DEL(b->by_raft_group, x);
    free(x);
}

void rebalance_clear(struct rebalance *b)
{
    struct leader_return *x, *next;
    HASH_ITER(hh, b->by_raft_group, x, next)
    {
        forget(b, x);
    }
    b->next_slot_ms = 0;
}

static uint64_t delay_ms(uint32_t failures)
{
    uint64_t delay = REBALANCE_DELAY_MS;
    for (uint32_t i = 0; i < failures && delay < REBALANCE_DELAY_MAX_MS; i++)
        delay *= REBALANCE_DELAY_FACTOR;
    return delay < REBALANCE_DELAY_MAX_MS ? delay : REBALANCE_DELAY_MAX_MS;
}

/* Another replica leads, and the preferred one could take over without delaying writes. */
static bool can_return(const struct wanted_partition *p, const struct seen *s,
                       const struct wanted_replica *preferred, const struct seen_group *group)
{
    if (group == NULL || !group->leader.serving ||
        group->leader.replica_id == preferred->replica_id)
        return false;
    const struct seen_member *m = seen_member_find(&group->leader, preferred->replica_id);
    return m != NULL && m->voter && seen_why_unfit(s, p, preferred) == NULL &&
           seen_progress(s, p, preferred, &group->leader) == PROGRESS_CAUGHT_UP;
}

/* Called while another replica leads. In a later term, the preferred one has lost the election or
 * its leadership since the transfer. */
static bool has_failed(const struct leader_return *x, const struct seen_leader *leader,
                       const struct attempts *a)
{
    const struct attempt *t =
        attempts_find(a, (struct attempt_key){ x->raft_group, 0, ACTION_ADD_STANDBY });
    if (x->tried_ms == 0) return false;
    return leader->term > x->tried_term ||
           (t != NULL && t->state == ATTEMPT_FAILED && t->started_ms >= x->tried_ms);
}

static uint64_t take_slot(struct rebalance *b, uint64_t now_ms)
{
    uint64_t slot_ms = b->next_slot_ms > now_ms ? b->next_slot_ms : now_ms;
    b->next_slot_ms = slot_ms + REBALANCE_SPACING_MS;
    return slot_ms;
}

static bool has_lasted(const struct leader_return *x, uint64_t now_ms)
{
    return x->has_returned && now_ms - x->tried_ms >= REBALANCE_DELAY_MAX_MS;
}

/* Returns whether the partition needs an entry. */
static bool update_partition(struct rebalance *b, const struct wanted_partition *p,
                             const struct seen *s, const struct attempts *a, uint64_t now_ms)
{
    const struct wanted_replica *preferred = wanted_preferred(p);
    if (preferred == NULL || p->deleting || !p->founded) return false;
    const struct seen_group *group = reconcile_leader(p, s);
    const struct seen_broker *broker = seen_broker_find(s, preferred->broker);
    struct leader_return *x = find(b, p->raft_group);
    if (x != NULL && x->replica_id != preferred->replica_id) return false;
    if (broker != NULL && broker->is_stopping) return false;
    if (group != NULL && group->leader.replica_id == preferred->replica_id) {
        if (x == NULL || x->tried_ms == 0) return false;
        x->due_ms = 0;
        x->has_returned = true;
        return !has_lasted(x, now_ms);
    }
    bool is_ready = can_return(p, s, preferred, group);
    if (x == NULL && !is_ready) return false;
    if (x == NULL) x = add(b, p->raft_group, preferred->replica_id);
    x->has_returned = false;
    if (group != NULL && has_failed(x, &group->leader, a)) {
        x->failures++;
        x->tried_ms = x->due_ms = 0;
    }
    if (!is_ready) {
        x->due_ms = 0;
        return true;
    }
    if (x->due_ms == 0) x->due_ms = take_slot(b, now_ms) + delay_ms(x->failures);
    if (now_ms >= x->due_ms && x->tried_ms == 0) {
        x->tried_ms = now_ms;
        x->tried_term = group->leader.term;
    }
    return true;
}

void rebalance_update(struct rebalance *b, const struct wanted *w, const struct seen *s,
                      const struct attempts *a, uint64_t now_ms)
{
    for (size_t i = 0; i < w->partitions_n; i++) {
        const struct wanted_partition *p = &w->partitions[i];
        if (update_partition(b, p, s, a, now_ms)) continue;
        struct leader_return *x = find(b, p->raft_group);
        if (x != NULL) forget(b, x);
    }
}

void rebalance_prune(struct rebalance *b, bool (*exists)(void *arg, uint64_t raft_group), void *arg,
                     uint64_t now_ms)
{
    struct leader_return *x, *next;
    HASH_ITER(hh, b->by_raft_group, x, next)
    {
        if (has_lasted(x, now_ms) || !exists(arg, x->raft_group)) forget(b, x);
    }
}

struct rebalance_schedule rebalance_schedule(const struct rebalance *b,
                                             const struct wanted_partition *p, const struct seen *s,
                                             uint64_t now_ms)
{
    const struct wanted_replica *preferred = wanted_preferred(p);
    if (preferred == NULL || !can_return(p, s, preferred, reconcile_leader(p, s)))
        return (struct rebalance_schedule){ .due_ms = 0 };
    const struct leader_return *x = find(b, p->raft_group);
    uint32_t failures = x != NULL ? x->failures : 0;
    /* The status may be requested before the next update has seen the replica catch up. */
    bool is_scheduled = x != NULL && x->due_ms != 0;
    return (struct rebalance_schedule){
        .due_ms = is_scheduled ? x->due_ms : now_ms + delay_ms(failures),
        .is_backing_off = failures > 1,
    };
}
