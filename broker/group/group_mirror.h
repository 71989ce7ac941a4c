/* Copies the offsets of groups from the sources of mirrors, until local clients take the groups over.
 * docs/internals/mirror-groups.md has the design.
 *
 * Owned by the coordinator and used only on the event loop. */
#ifndef FLOTILLA_BROKER_GROUP_GROUP_MIRROR_H
#define FLOTILLA_BROKER_GROUP_GROUP_MIRROR_H

#include "broker/group/coordinator.h"
#include "proto/gen/mirror_report.h"

struct group_mirrors;

/* ---- for the coordinator and the broker ---- */

struct group_mirrors *group_mirrors_new(struct coordinator *c);
/* Cancels all work. Call it after coordinator_end. on_closed never runs from inside. */
void group_mirrors_close(struct coordinator *c, void (*on_closed)(void *arg), void *arg);
void group_mirrors_free(struct group_mirrors *all);

/* ---- for requests ---- */

/* Every join and share group reset calls this just before it changes the group. Until the group is taken
 * over from all mirrors, it starts an attempt to do so and returns COORDINATOR_LOAD_IN_PROGRESS. */
enum kafka_error group_mirror_admit(struct desk *d, struct slice group_id);
/* The same for a commit. Unless a member has joined, it takes over only the partitions that it names. */
enum kafka_error group_mirror_admit_commit(struct desk *d, struct slice group_id);

/* Starts to copy the group's current offsets, if it is mirrored. Returns a ticket, or 0 if there is
 * nothing to wait for. */
uint64_t group_mirror_refresh(struct desk *d, struct slice group_id);
/* Whether the refreshes with tickets up to this one have ended for the group, even in failure. */
bool group_mirror_is_refreshed(const struct coordinator *c, struct slice group_id, uint64_t ticket);
/* Returns whether that refresh has found a newer offset than the stored one. `out` is valid in this
 * loop iteration, and has the offset -1 if the source has deleted it. */
bool group_mirror_refreshed_offset(const struct coordinator *c, struct slice group_id,
                                   uint64_t ticket, struct slice topic, int32_t partition,
                                   struct ledger_offset *out);
/* Whether the group's copies in this topic may have stopped short of the source's last offsets. */
bool group_mirror_may_trail(const struct cluster *c, struct slice group_id,
                            const struct cluster_topic *t);

/* Whether a mirror still copies the group, so that its offsets must not expire. */
bool group_mirror_retains(const struct desk *d, struct slice group_id);

/* Stores the offsets that have waited for these records. */
void group_mirrors_note_copied(struct coordinator *c, const struct mirror_report_copied *copied);

/* One row for each mirror, valid in this loop iteration. False if the arena is full. */
bool group_mirrors_report(struct coordinator *c, struct arena *a,
                          struct mirror_report_coordinator_array *out);
/* The same, but with only a few groups: those that have failed or have a conflict. */
bool group_mirrors_report_problems(struct coordinator *c, struct arena *a,
                                   struct mirror_report_coordinator_array *out);

#endif
