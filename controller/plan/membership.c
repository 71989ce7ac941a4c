/* Read from membership_next at the end upwards: it asks its questions in the order of urgency, and
 * the first that has something to do, or to wait for, answers. */
#include "controller/plan/membership.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/base/assert.h"

/* A move keeps at least so many voters until the new ones vote. */
enum { REDUNDANCY_VOTERS = 3 };

struct scene {
    const struct membership_row *rows;
    size_t n;
    const struct seen_leader *leader;
    struct membership_step *out;
};

/* ---- facts ---- */

static const struct membership_row *row_of(const struct scene *c, uint64_t replica_id)
{
    for (size_t i = 0; i < c->n; i++)
        if (c->rows[i].replica_id == replica_id) return &c->rows[i];
    return NULL;
}

static const struct seen_member *member_of(const struct scene *c, uint64_t replica_id)
{
    for (size_t i = 0; i < c->leader->members_n; i++)
        if (c->leader->members[i].replica_id == replica_id) return &c->leader->members[i];
    return NULL;
}

static bool stays(const struct scene *c, uint64_t replica_id)
{
    const struct membership_row *row = row_of(c, replica_id);
    return row != NULL && row->fate == FATE_STAYS;
}

static bool has_caught_up(const struct scene *c, const struct seen_member *m)
{
    if (m->replica_id == c->leader->replica_id) return true;
    return seen_entries_behind(c->leader, m) <= PLAN_LAG_ENTRIES &&
           (m->sync == SEEN_SYNC_UNREPORTED || m->sync == SEEN_SYNC_CAUGHT_UP);
}

/* Alive, and with nearly all of the log: it counts when a majority is needed at once, also if somebody has
 * given it up: it votes for as long as it runs. */
static bool is_sound(const struct scene *c, const struct seen_member *m)
{
    if (m->replica_id == c->leader->replica_id) return true;
    const struct membership_row *row = row_of(c, m->replica_id);
    return row != NULL && row->runs && has_caught_up(c, m);
}

static bool is_damaged(const struct scene *c, uint64_t replica_id)
{
    const struct membership_row *row = row_of(c, replica_id);
    return row != NULL && row->is_damaged;
}

/* It is never started again: so nobody else is given up on its account. */
static bool is_given_up(const struct scene *c, uint64_t replica_id)
{
    const struct membership_row *row = row_of(c, replica_id);
    return row != NULL && row->fate == FATE_LOST;
}

static size_t voters_wanted(const struct scene *c)
{
    size_t wanted = 0;
    for (size_t i = 0; i < c->n; i++) wanted += c->rows[i].fate == FATE_STAYS;
    return wanted;
}

struct voters {
    size_t n, sound;
    size_t whole; /* of the sound ones: without damage */
    size_t disks; /* that a majority of them is on, at least: two voters on one node are one copy */
};

static bool votes(const struct seen_member *m, uint64_t without, uint64_t with)
{
    return m->replica_id != without && (m->voter || m->replica_id == with);
}

/* Without `without` and with `with` (0 = nobody). */
static struct voters voters_of(const struct scene *c, uint64_t without, uint64_t with)
{
    const struct seen_member *members = c->leader->members;
    struct voters v = { 0 };
    size_t copies = 0;
    for (size_t i = 0; i < c->leader->members_n; i++) {
        if (!votes(&members[i], without, with)) continue;
        bool is_copy = true;
        for (size_t j = 0; j < i; j++)
            is_copy &=
                members[j].node_id != members[i].node_id || !votes(&members[j], without, with);
        copies += is_copy;
        v.n++;
        v.sound += is_sound(c, &members[i]);
        v.whole += is_sound(c, &members[i]) && !is_damaged(c, members[i].replica_id);
    }
    size_t majority = v.n / 2 + 1, doubles = v.n - copies;
    v.disks = majority > doubles ? majority - doubles : 0;
    return v;
}

/* Would a majority be sound then? P1: and on as many disks as it is now, or as it should be. */
static bool majority_is_sound(const struct scene *c, uint64_t without, uint64_t with)
{
    struct voters now = voters_of(c, 0, 0), then = voters_of(c, without, with);
    size_t disks = (voters_wanted(c) + 1) / 2;
    bool is_spread = then.disks >= disks || then.disks >= now.disks;
    return then.sound > then.n / 2 && is_spread;
}

/* ---- answers; each returns true once it has said what is next ---- */

__attribute__((format(printf, 5, 6))) static bool say(const struct scene *c,
                                                      enum membership_kind kind,
                                                      uint64_t replica_id, int32_t node_id,
                                                      const char *format, ...)
{
    struct membership_step *out = c->out;
    *out = (struct membership_step){ .kind = kind, .replica_id = replica_id, .node_id = node_id };
    va_list args;
    va_start(args, format);
    vsnprintf(out->why, sizeof out->why, format, args);
    va_end(args);
    return true;
}

static bool leader_must_be_ready(const struct scene *c)
{
    if (!c->leader->serving)
        return say(c, MEMBERSHIP_WAITS, 0, c->leader->node_id,
                   "wait for the leader on node %d to commit an entry in term %u",
                   (int)c->leader->node_id, c->leader->term);
    if (!c->leader->configuration_committed)
        return say(c, MEMBERSHIP_WAITS, 0, c->leader->node_id,
                   "wait for a membership change to commit");
    return false;
}

/* A stand-by that nobody wants costs nobody's vote: it goes first. */
static bool remove_unwanted_standby(const struct scene *c)
{
    for (size_t i = 0; i < c->leader->members_n; i++) {
        const struct seen_member *m = &c->leader->members[i];
        if (!m->voter && !stays(c, m->replica_id))
            return say(c, MEMBERSHIP_REMOVE, m->replica_id, m->node_id,
                       "standby replica %llu on node %d is no longer assigned",
                       (unsigned long long)m->replica_id, (int)m->node_id);
    }
    return false;
}

static bool add_missing(const struct scene *c)
{
    if (c->leader->members_n >= PLAN_REPLICAS_MAX) return false;
    for (size_t i = 0; i < c->n; i++) {
        const struct membership_row *row = &c->rows[i];
        if (row->fate == FATE_STAYS && row->created && row->runs &&
            member_of(c, row->replica_id) == NULL)
            return say(c, MEMBERSHIP_ADD_STANDBY, row->replica_id, row->node_id,
                       "replica %llu on node %d is running but is not a member yet",
                       (unsigned long long)row->replica_id, (int)row->node_id);
    }
    return false;
}

/* P1: two voters on one disk are one copy. */
static bool is_double(const struct scene *c, const struct seen_member *m)
{
    for (size_t i = 0; i < c->leader->members_n; i++) {
        const struct seen_member *o = &c->leader->members[i];
        if (o->voter && o != m && o->node_id == m->node_id)
            return majority_is_sound(c, m->replica_id, 0);
    }
    return false;
}

/* Who is double goes before anybody else does. Of the others a dead one first, the leader last. */
static int staying_power(const struct scene *c, const struct seen_member *m)
{
    int power = m->replica_id == c->leader->replica_id ? 2 : is_sound(c, m) ? 1 : 0;
    return is_double(c, m) ? power : power + 3;
}

/* The first to go of the voters that nobody wants. */
static const struct seen_member *unwanted_voter(const struct scene *c)
{
    const struct seen_member *first = NULL;
    for (size_t i = 0; i < c->leader->members_n; i++) {
        const struct seen_member *m = &c->leader->members[i];
        if (!m->voter || stays(c, m->replica_id)) continue;
        if (first == NULL || staying_power(c, m) < staying_power(c, first)) first = m;
    }
    return first;
}

/* Where the leadership may go: a sound voter without damage that stays; the preferred one, else the
 * first row, with room if there is one. */
static const struct seen_member *heir(const struct scene *c, uint64_t preferred)
{
    const struct seen_member *best = NULL;
    for (size_t i = 0; i < c->n; i++) {
        const struct membership_row *row = &c->rows[i];
        const struct seen_member *m = member_of(c, row->replica_id);
        if (row->fate != FATE_STAYS || m == NULL || !m->voter || !is_sound(c, m) ||
            row->is_damaged || m->replica_id == c->leader->replica_id)
            continue;
        if (m->replica_id == preferred) return m;
        if (best == NULL || (row_of(c, best->replica_id)->is_disk_low && !row->is_disk_low))
            best = m;
    }
    return best;
}

static size_t staying_voters(const struct scene *c)
{
    size_t staying = 0;
    for (size_t i = 0; i < c->leader->members_n; i++)
        staying += c->leader->members[i].voter && stays(c, c->leader->members[i].replica_id);
    return staying;
}

/* Its log takes the room that its successor needs, and has nothing for anybody: all others are whole, and
 * a majority is as many of them without it as with it. */
static bool is_dead_weight(const struct scene *c, const struct seen_member *m)
{
    struct voters others = voters_of(c, m->replica_id, 0);
    return is_given_up(c, m->replica_id) && is_damaged(c, m->replica_id) && !is_sound(c, m) &&
           others.n % 2 == 0 && others.whole == others.n;
}

/* It does not run, and a stand-by could vote in its place. Promoted beside it, that one would be needed for every
 * majority (three of four), and its hanging would stop the raft group: so the old one goes first, as in etcd.
 * P1: only where a majority is as many without it as with it. */
static bool makes_way(const struct scene *c, const struct seen_member *m)
{
    const struct membership_row *row = row_of(c, m->replica_id);
    if (row == NULL || row->runs || is_sound(c, m) || voters_of(c, 0, 0).n % 2 == 0) return false;
    for (size_t i = 0; i < c->leader->members_n; i++) {
        const struct seen_member *next = &c->leader->members[i];
        if (!next->voter && is_sound(c, next) &&
            majority_is_sound(c, m->replica_id, next->replica_id))
            return true;
    }
    return false;
}

/* While some that stay are still to become voters, old and new take turns, so that a move neither
 * thins the raft group out nor makes its majority large. */
static bool can_go(const struct scene *c, const struct seen_member *m)
{
    size_t wanted = voters_wanted(c);
    size_t floor = wanted > REDUNDANCY_VOTERS ? wanted : REDUNDANCY_VOTERS;
    return is_double(c, m) || is_dead_weight(c, m) || makes_way(c, m) ||
           voters_of(c, 0, 0).n > (staying_voters(c) == wanted ? wanted : floor);
}

/* Out with one voter, its leadership first. While it has to wait the others go on: whom it waits for may be
 * among those who are to come. */
static bool remove_unwanted_voter(const struct scene *c, uint64_t preferred)
{
    const struct seen_member *m = unwanted_voter(c);
    if (m == NULL || !can_go(c, m)) return false;
    if (m->replica_id == c->leader->replica_id) {
        const struct seen_member *to = heir(c, preferred);
        if (to != NULL)
            return say(c, MEMBERSHIP_TRANSFER, to->replica_id, to->node_id,
                       "the leader on node %d is being removed", (int)m->node_id);
        say(c, MEMBERSHIP_WAITS, m->replica_id, m->node_id,
            "the leader on node %d cannot be removed because no other voter is "
            "healthy and caught up",
            (int)m->node_id);
        c->out->is_stuck = true;
        return false;
    }
    if (voters_of(c, m->replica_id, 0).whole == 0) { /* P1: it may have the last copy of an entry */
        say(c, MEMBERSHIP_WAITS, m->replica_id, m->node_id,
            "replica %llu on node %d cannot be removed until another voter is free "
            "of corruption",
            (unsigned long long)m->replica_id, (int)m->node_id);
        c->out->is_stuck = true;
        return false;
    }
    if (majority_is_sound(c, m->replica_id, 0))
        return say(c, MEMBERSHIP_REMOVE, m->replica_id, m->node_id,
                   "replica %llu on node %d is being removed", (unsigned long long)m->replica_id,
                   (int)m->node_id);
    say(c, MEMBERSHIP_WAITS, m->replica_id, m->node_id,
        "remove replica %llu on node %d once a majority of the others has caught up",
        (unsigned long long)m->replica_id, (int)m->node_id);
    return false;
}

struct standbys {
    const struct seen_member *ready; /* the first, in order of preference, that has caught up */
    const struct seen_member *late;  /* one that has not */
    size_t ready_n;
};

static struct standbys standbys(const struct scene *c)
{
    struct standbys s = { 0 };
    for (size_t i = 0; i < c->n; i++) {
        const struct membership_row *row = &c->rows[i];
        const struct seen_member *m = member_of(c, row->replica_id);
        if (row->fate != FATE_STAYS || m == NULL || m->voter) continue;
        if (!is_sound(c, m)) {
            s.late = m;
            continue;
        }
        s.ready_n++;
        if (s.ready == NULL || !majority_is_sound(c, 0, s.ready->replica_id)) s.ready = m;
    }
    return s;
}

static bool wait_for_standby(const struct scene *c, const struct seen_member *late)
{
    const struct membership_row *row = row_of(c, late->replica_id);
    if (!row->runs)
        return say(c, MEMBERSHIP_WAITS, late->replica_id, late->node_id,
                   "wait for standby replica %llu on node %d to start",
                   (unsigned long long)late->replica_id, (int)late->node_id);
    uint64_t behind = seen_entries_behind(c->leader, late);
    return say(c, MEMBERSHIP_WAITS, late->replica_id, late->node_id,
               "wait for standby replica %llu on node %d to catch up (%llu entries behind)",
               (unsigned long long)late->replica_id, (int)late->node_id,
               (unsigned long long)behind);
}

/* Growing from one voter to three or more: with two, the loss of either would stop the raft group,
 * so the first is promoted only when the one that makes it three can follow at once. */
static bool must_grow_by_two(const struct scene *c)
{
    return voters_of(c, 0, 0).n == 1 && voters_wanted(c) >= 3 && unwanted_voter(c) == NULL;
}

static bool promote(const struct scene *c)
{
    struct standbys s = standbys(c);
    size_t needed = must_grow_by_two(c) ? 2 : 1;
    if (s.ready_n < needed) return s.late != NULL && wait_for_standby(c, s.late);
    if (!majority_is_sound(c, 0, s.ready->replica_id))
        return say(c, MEMBERSHIP_WAITS, s.ready->replica_id, s.ready->node_id,
                   "promote standby replica %llu on node %d once a majority has caught up",
                   (unsigned long long)s.ready->replica_id, (int)s.ready->node_id);
    return say(c, MEMBERSHIP_PROMOTE, s.ready->replica_id, s.ready->node_id,
               "standby replica %llu on node %d has caught up",
               (unsigned long long)s.ready->replica_id, (int)s.ready->node_id);
}

static bool wait_for_missing(const struct scene *c)
{
    for (size_t i = 0; i < c->n; i++) {
        const struct membership_row *row = &c->rows[i];
        if (row->fate == FATE_STAYS && member_of(c, row->replica_id) == NULL)
            return say(c, MEMBERSHIP_WAITS, row->replica_id, row->node_id,
                       "wait for replica %llu on node %d to start",
                       (unsigned long long)row->replica_id, (int)row->node_id);
    }
    return false;
}

/* Somebody asked for the preferred leader; only a sound voter is given it. */
static bool elect(const struct scene *c, uint64_t preferred)
{
    if (preferred == 0 || preferred == c->leader->replica_id) return false;
    const struct seen_member *m = member_of(c, preferred);
    if (m == NULL || !m->voter || !stays(c, preferred) || !is_sound(c, m)) return false;
    return say(c, MEMBERSHIP_TRANSFER, preferred, m->node_id, "node %d is the preferred leader",
               (int)m->node_id);
}

bool membership_can_spare(const struct membership_row *rows, size_t n,
                          const struct seen_leader *leader, uint64_t replica_id)
{
    const struct scene c = { .rows = rows, .n = n, .leader = leader };
    size_t voters = 0, sound = 0;
    for (size_t i = 0; i < leader->members_n; i++) {
        const struct seen_member *m = &leader->members[i];
        voters += m->voter;
        sound += m->voter && m->replica_id != replica_id && is_sound(&c, m) &&
                 !is_given_up(&c, m->replica_id);
    }
    const struct seen_member *m = member_of(&c, replica_id);
    bool votes = m != NULL && m->voter; /* else nobody needs it */
    bool others_do = sound > voters / 2 && voters_of(&c, replica_id, 0).whole > 0;
    return leader->serving && leader->configuration_committed && (!votes || others_do);
}

void membership_next(const struct membership_row *rows, size_t n, const struct seen_leader *leader,
                     uint64_t preferred, struct membership_step *out)
{
    ASSERT(n <= PLAN_REPLICAS_MAX);
    ASSERT(leader->members_n <= PLAN_REPLICAS_MAX);
    const struct scene c = { rows, n, leader, out };
    *out = (struct membership_step){ .kind = MEMBERSHIP_SETTLED };
    if (leader_must_be_ready(&c)) return;
    (void)(remove_unwanted_standby(&c) || remove_unwanted_voter(&c, preferred) || add_missing(&c) ||
           promote(&c) || elect(&c, preferred) || wait_for_missing(&c));
}
