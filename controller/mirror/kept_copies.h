/* What a mirror does with its copies of deleted topics. A standby renames them
 * (common/base/kept_name.h), and deletes them later. Private to controller/mirror.
 *
 * The arenas must have no limit. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_KEPT_COPIES_H
#define FLOTILLA_CONTROLLER_MIRROR_KEPT_COPIES_H

#include "controller/mirror/mirror_watch.h"

enum { KEPT_COPY_DAYS = 7, KEPT_COPIES_PER_NAME = 5 };

/* Whether the mirror has yet to rename this copy, or to mark it, if the source lacks its topic. */
bool kept_copies_follows_deletion(const struct mirror_watch *w, const struct mirror_topic_row *row);

/* Whether several topics, and all of them, are missing from the latest metadata of the source. */
bool kept_copies_source_is_emptied(const struct mirror_watch *w);

/* The changes for the topics that the source has lacked in so many consecutive listings. */
struct metadata_command_changed_topic_array
kept_copies_plan(struct mirror_watch *w, uint32_t missing_rounds, struct arena *a);

/* Whether the source has promoted a copy of this local topic and then deleted it, so that a reverse
 * mirror renames the topic. `theirs` may be NULL. */
bool kept_copies_is_withdrawn(const struct mirror_watch *w,
                              const struct describe_mirrors_response *theirs,
                              const struct topic_row *local);
/* Those renamings. One command makes each topic a copy of a deleted one and renames it, so that no status
 * shows it as blocked. */
struct metadata_command_changed_topic_array
kept_copies_plan_withdrawals(struct mirror_watch *w, const struct describe_mirrors_response *theirs,
                             struct arena *a);

/* Lists the newest copy of each selected name that the source has not used again. */
void kept_copies_list(const struct mirror_watch *w, struct mirror_inventory *inv);

/* Deletes a copy that has expired. Returns whether it must be called again. */
bool kept_copies_expire(struct mirroring *m);

#endif
