/* What belongs to a topic but is stored elsewhere: the settings of a queue's own group, and the staging
 * topics that deliver to it. A deletion notes both among the topic's hidden settings. They stay in its
 * definition for the grace period, so that `flotilla topic restore` brings the whole queue back.
 * A third note says how many offsets the bucket lacks. Feature level 8. */
#ifndef FLOTILLA_CONTROLLER_STATE_KEPT_PARTS_H
#define FLOTILLA_CONTROLLER_STATE_KEPT_PARTS_H

#include "controller/state/store.h"
#include "proto/gen/metadata_commands.h"

struct config_entry kept_parts_staging_note(struct arena *arena, uint32_t number,
                                            struct uuid staging_id);
/* Whether this setting of a deleted topic names one of its staging topics. */
bool kept_parts_staging_id(const struct config_entry *setting, struct uuid *out);

/* From the settings of a deleted topic; -1 if the deletion could not count them. */
int64_t kept_parts_unuploaded_offsets(const struct config_entry_array *settings);

/* ---- for controller/state ---- */

struct applying;

/* The group that the command names loses its settings. */
void kept_parts_note(struct applying *a, const struct metadata_command_delete_topic *x);
/* Removes the notes from a restored topic. `group` gets its settings back, unless it is empty or has
 * newer ones. */
void kept_parts_restore(struct applying *a, struct uuid topic_id, struct slice group);

#endif
