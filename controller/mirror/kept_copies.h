/* A standby's copies of deleted topics. When the source creates such a name again, the copy leaves the
 * mirror under another name (common/base/kept_name.h), and is deleted later. Private to
 * controller/mirror. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_KEPT_COPIES_H
#define FLOTILLA_CONTROLLER_MIRROR_KEPT_COPIES_H

#include "controller/mirror/mirror_watch.h"

enum { KEPT_COPY_DAYS = 7, KEPT_COPIES_PER_NAME = 5 };

/* Whether the mirror frees the name of this copy without an operator. */
bool kept_copies_will_rename(const struct mirror_watch *w, const struct observed_topic *t);

/* The renamings and deletions that are due, after a listing of the source's topics. The arena must
 * have no limit. */
struct metadata_command_changed_topic_array kept_copies_plan(const struct mirror_watch *w,
                                                             struct arena *a);

/* Whether the source has promoted a copy of this local topic and then deleted it, so that a reverse
 * mirror renames the topic. `theirs` may be NULL. */
bool kept_copies_is_withdrawn(const struct mirror_watch *w,
                              const struct describe_mirrors_response *theirs,
                              const struct topic_row *local);
/* Those renamings. One command makes each topic a copy of a deleted one and renames it, so that no status
 * shows it as blocked. The arena must have no limit. */
struct metadata_command_changed_topic_array
kept_copies_plan_withdrawals(const struct mirror_watch *w,
                             const struct describe_mirrors_response *theirs, struct arena *a);

#endif
