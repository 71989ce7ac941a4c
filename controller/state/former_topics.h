/* What a mirror remembers of topics that were deleted here: which topic of the source is not to be
 * copied again, and which settings a new copy inherits.
 *
 * The functions change a decoded row, with memory from an arena that has no limit. */
#ifndef FLOTILLA_CONTROLLER_STATE_FORMER_TOPICS_H
#define FLOTILLA_CONTROLLER_STATE_FORMER_TOPICS_H

#include "controller/state/query_mirrors.h"

void former_topics_add_deleted(struct stored_mirror *m, struct arena *a, struct slice name,
                               struct uuid source_topic_id);
/* Call it before the topic is deleted. */
void former_topics_add_recopied(struct stored_mirror *m, struct store *s, struct arena *a,
                                struct uuid topic_id);
/* Forgets the topic `name`, which may be null, and all that the mirror no longer selects. Returns
 * whether the row has changed. */
bool former_topics_forget(struct stored_mirror *m, struct slice name);

/* Zero if it is unknown. */
struct uuid former_topics_deleted_id(const struct stored_mirror *m, struct slice name);
/* The topic that is being copied again, or else the newest renamed copy. NULL if there is neither. */
const struct mirror_recopied_topic *former_topics_predecessor(const struct stored_mirror *m,
                                                              struct store *s, struct arena *a,
                                                              struct slice name);

#endif
