/* membership -- the next step that brings the members of one raft group to what they should be, one
 * change at a time, never through a set of voters that the living could not lead. For partitions and
 * for the controllers' own raft group alike. Pure.
 *
 *   grow      add stand-by -> it catches up -> promote; from 1 to 3 only when both have caught up,
 *             for two voters are worse than one
 *   replace   add stand-by -> promote -> remove the old one: never fewer living voters, and where
 *             old and new have one node the old one at once, or one disk had a majority (P1).
 *             Of three or five, one that does not run goes before the new one is promoted; a
 *             damaged one that is of no use goes first of all: the new one needs its room
 *   shrink    move the leadership away from what leaves -> remove it, unless all others are damaged
 *
 * A voter is removed and a stand-by promoted only if a majority of the voters after it is alive, has
 * caught up, and is on disks enough (P1). What no row knows (a change made by a deposed controller) is
 * removed likewise. */
#ifndef FLOTILLA_CONTROLLER_PLAN_MEMBERSHIP_H
#define FLOTILLA_CONTROLLER_PLAN_MEMBERSHIP_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/limits.h"

/* Rows of one raft group: those that stay, and those on their way out. */
enum { PLAN_REPLICAS_MAX = 2 * LIMIT_REPLICATION + 1 };

/* Who is this many entries behind what is committed has caught up. Not behind the leader's end: under load
 * that is always far ahead of everybody. */
#define PLAN_LAG_ENTRIES 64

enum replica_fate {
    FATE_STAYS,
    FATE_LEAVES, /* removed once the others are enough without it */
    FATE_LOST,   /* leaves, and its log is gone or given up: never started again */
};

struct membership_row {
    uint64_t replica_id;
    int32_t node_id;
    enum replica_fate fate;
    bool created; /* a process once had it */
    bool runs;    /* reported running by a process that is heard now */
    /* Its log is not whole (it may run all the same), or is closed for lack of room. */
    bool is_damaged;
    bool is_disk_low;
};

/* The leader's measure by time. Brokers of older versions and the controllers' own Raft group do not
 * report it. The values are those of BrokerHeartbeat. */
enum seen_sync {
    SEEN_SYNC_UNREPORTED,
    SEEN_SYNC_CAUGHT_UP,
    SEEN_SYNC_BEHIND,
    SEEN_SYNC_UNRESPONSIVE,
};

struct seen_member {
    uint64_t replica_id;
    int32_t node_id;
    bool voter;
    uint64_t match_index; /* as the leader knows it */
    enum seen_sync sync;
};

/* What the raft group's leader says about it. */
struct seen_leader {
    uint64_t replica_id;
    int32_t node_id;
    uint32_t term;
    bool serving;                 /* has a committed entry of its own term */
    bool configuration_committed; /* else a change is under way */
    uint64_t configuration_index;
    uint64_t commit_index;
    struct seen_member members[PLAN_REPLICAS_MAX];
    size_t members_n;
};

static inline uint64_t seen_entries_behind(const struct seen_leader *l, const struct seen_member *m)
{
    return l->commit_index > m->match_index ? l->commit_index - m->match_index : 0;
}

enum membership_kind {
    MEMBERSHIP_SETTLED,
    MEMBERSHIP_WAITS, /* why says for what */
    MEMBERSHIP_ADD_STANDBY,
    MEMBERSHIP_PROMOTE,
    MEMBERSHIP_REMOVE,
    MEMBERSHIP_TRANSFER, /* leadership to replica_id */
};

struct membership_step {
    enum membership_kind kind;
    uint64_t replica_id;
    int32_t node_id;
    bool is_stuck; /* WAITS: time alone will not end the wait */
    char why[160];
};

/* preferred = replica id that should lead if asked for (0 = nobody asked). */
void membership_next(const struct membership_row *rows, size_t n, const struct seen_leader *leader,
                     uint64_t preferred, struct membership_step *out);
/* The leader serves, no change is under way, and this replica has no vote, or of the voters a majority runs
 * and has caught up that it does not belong to, and one of those has no damage. */
bool membership_can_spare(const struct membership_row *rows, size_t n,
                          const struct seen_leader *leader, uint64_t replica_id);

#endif
