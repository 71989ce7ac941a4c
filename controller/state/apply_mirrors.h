/* The commands that change mirrors, and what other commands do to them. Private to
 * controller/state. */
#ifndef FLOTILLA_CONTROLLER_STATE_APPLY_MIRRORS_H
#define FLOTILLA_CONTROLLER_STATE_APPLY_MIRRORS_H

#include "controller/state/applying.h"
#include "controller/state/query_mirrors.h"
#include "proto/gen/cluster_image.h"

void apply_create_mirror(struct applying *a, const struct metadata_command_create_mirror *x);
void apply_update_mirror(struct applying *a, const struct metadata_command_update_mirror *x);
void apply_steer_mirror(struct applying *a, const struct metadata_command_steer_mirror *x);
void apply_delete_mirror(struct applying *a, const struct metadata_command_delete_mirror *x);
void apply_change_mirror_topics(struct applying *a,
                                const struct metadata_command_change_mirror_topics *x);

/* For the commands about topics. The last two do nothing for an ordinary topic. */
void mirrors_add_topic(struct applying *a, const struct metadata_command_create_topic *x);
void mirrors_grow_topic(struct applying *a, struct uuid topic_id);
void mirrors_forget_topic(struct applying *a, struct uuid topic_id);

/* For the commands about ACLs and quotas. */
bool mirrors_exists(struct applying *a, struct slice name);
bool mirrors_adopts_rules(struct applying *a, struct slice name);
bool mirrors_is_copying(struct applying *a, struct slice name);

/* In access_apply.c. Deletes the rules of an abandoned copy, because nothing would revoke them when
 * the source does. If the mirror has topics that are in use here, only the ACLs on other topics go. */
void access_delete_copies(struct applying *a, struct slice mirror, bool has_topics);

/* For merge_image, after the topics. */
void mirrors_replace(struct applying *a, const struct cluster_image *image);

#endif
