/* The streams groups of this broker whose applications cannot start, or will lose state, for the
 * table of problems.
 *
 * An application that cannot start usually exits within seconds, and one with an invalid topology
 * never has a group. An entry therefore outlives the members. It ends when the group runs without a
 * risk, is deleted or moves to another coordinator, or five minutes after the last attempt. Owned by
 * struct coordinator. */
#ifndef FLOTILLA_BROKER_GROUP_FAILING_GROUPS_H
#define FLOTILLA_BROKER_GROUP_FAILING_GROUPS_H

#include "common/base/err.h"
#include "common/base/limits.h"
#include "proto/gen/control_common.h"

struct coordinator;

/* A rejected join says nothing about the running members, so only an accepted join ends it. */
enum group_failure { FAILURE_NOT_READY, FAILURE_REJECTED_JOIN };

struct failing_groups {
    struct failing_groups_entry {
        struct buf *group_id;
        struct err reason;
        uint64_t noted_ms;
        enum group_failure failure;
    } at[LIMIT_FAILING_GROUPS];
    uint32_t n;
};

void failing_groups_note(struct coordinator *c, struct slice group_id, enum group_failure failure,
                         const char *reason);
/* Ends a FAILURE_NOT_READY, unless the running group has a `risk` to report instead. */
void failing_groups_note_ready(struct coordinator *c, struct slice group_id, const char *risk);
void failing_groups_forget(struct coordinator *c, struct slice group_id);
/* Lists as many as fit into the arena. */
void failing_groups_report(struct coordinator *c, struct arena *a, struct failing_group_array *out);
void failing_groups_close(struct failing_groups *f);

#endif
