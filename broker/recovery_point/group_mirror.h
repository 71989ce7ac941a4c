/* Copies the offsets of groups from the sources of mirrors, until local clients take the groups over.
 * docs/internals/mirror-groups.md has the design.
 *
 * Owned by struct broker and used only on the event loop. */
#ifndef FLOTILLA_BROKER_RECOVERY_POINT_GROUP_MIRROR_H
#define FLOTILLA_BROKER_RECOVERY_POINT_GROUP_MIRROR_H

#include "broker/group/coordinator.h"
#include "broker/group/log_ranges.h"
#include "proto/gen/mirror_report.h"

struct caller;
struct group_mirrors;

/* ---- for the broker ---- */

struct group_mirrors *group_mirrors_new(struct coordinator *c);
/* Cancels all work. Call it after coordinator_end. on_closed never runs from inside. */
void group_mirrors_close(struct group_mirrors *all, void (*on_closed)(void *arg), void *arg);
void group_mirrors_free(struct group_mirrors *all);
/* This broker no longer serves the coordinator partition. */
void group_mirrors_forget(struct group_mirrors *all, const struct desk *d);

/* ---- for requests ---- */

/* Unless a member has joined, a commit takes over only the partitions that it names. */
enum group_entrance { ENTRANCE_JOIN, ENTRANCE_COMMIT };
/* Every join, commit and share group reset calls this just before it changes the group. Until the group is
 * taken over from all mirrors, it starts an attempt to do so and returns COORDINATOR_LOAD_IN_PROGRESS. */
enum kafka_error group_mirror_admit(struct group_mirrors *all, struct desk *d,
                                    struct slice group_id, enum group_entrance entrance);
/* POLICY_VIOLATION while a standby needs the group's offsets for a switch. */
enum kafka_error group_mirror_admit_deletion(struct group_mirrors *all, const struct desk *d,
                                             struct slice group_id);
/* Makes an admitted commit provisional, if this cluster is a standby for it. Returns false if it would
 * make the position of a drill final. `outsider` is the client, or NULL if that is a member. */
bool group_mirror_stamp(const struct desk *d, struct caller *outsider,
                        const struct coordinator_key_offset_commit *key,
                        struct offset_commit_value *v);
/* An OffsetFetch calls the first for each group, and then the second for each named topic. That may
 * allocate client->user. `client` and `t` may be NULL. */
void group_mirror_forget_fetches(struct caller *client, struct slice group_id);
void group_mirror_note_fetch(const struct cluster *c, struct caller *client, struct slice group_id,
                             const struct cluster_topic *t);

/* Starts to fetch the group's current offsets, if it is mirrored. Returns a ticket, or 0 if there is
 * nothing to wait for. */
uint64_t group_mirror_refresh(struct group_mirrors *all, struct desk *d, struct slice group_id);
/* Whether the refreshes with tickets up to this one have ended for the group, even in failure. */
bool group_mirror_is_refreshed(const struct group_mirrors *all, struct slice group_id,
                               uint64_t ticket);

/* One partition of an OffsetFetch. `topic` and `stored` may be NULL. */
struct offset_reading {
    struct slice group_id;
    const struct cluster_topic *topic;
    int32_t partition;
    const struct ledger_offset *stored;
    uint64_t ticket; /* of the request's refresh, or 0 */
};
/* Asks for the partition's range, if group_mirror_read needs it. */
void group_mirror_prepare_read(const struct group_mirrors *all, const struct offset_reading *r,
                               struct log_ranges *ranges);
/* What the client is told, valid in this loop iteration. The offset is -1 if there is none. */
struct ledger_offset group_mirror_read(const struct group_mirrors *all,
                                       const struct offset_reading *r,
                                       const struct log_ranges *ranges);

/* Whether a mirror still copies the group, so that its offsets must not expire. */
bool group_mirror_retains(const struct group_mirrors *all, const struct desk *d,
                          struct slice group_id);
/* Stores the offsets that have waited for these records. */
void group_mirrors_note_copied(struct group_mirrors *all,
                               const struct mirror_report_copied *copied);
/* One row for each mirror, valid in this loop iteration. False if the arena is full. */
bool group_mirrors_report(struct group_mirrors *all, const struct mirror_report_request *q,
                          struct arena *a, struct mirror_report_coordinator_array *out);

#endif
