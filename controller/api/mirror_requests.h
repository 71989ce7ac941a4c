/* The requests about mirrors, and what mirrors mean for the requests about topics. */
#ifndef FLOTILLA_CONTROLLER_API_MIRROR_REQUESTS_H
#define FLOTILLA_CONTROLLER_API_MIRROR_REQUESTS_H

#include "controller/api/admin.h"
#include "controller/mirror/mirroring.h"
#include "controller/state/query.h"

void serve_alter_mirror(struct request *take_r);
void refuse_alter_mirror(struct request *take_r, enum status why, const char *text);
void serve_describe_mirrors(struct request *take_r);
void refuse_describe_mirrors(struct request *take_r, enum status why, const char *text);

/* The status that a control API gives for the outcome of admin_admit or admin_authorize. */
enum status mirror_refusal_status(struct admin_outcome refusal);

/* POLICY_VIOLATION if the topic belongs to a mirror and has not been promoted. `refused` completes
 * the sentence "Until it is promoted, ...". */
struct admin_outcome mirror_check_topic(struct admin_call *c, struct uuid topic_id,
                                        const char *refused);
/* The same for a deletion, which is allowed once the source has deleted its topic. */
struct admin_outcome mirror_check_deletion(struct admin_call *c, struct uuid topic_id);
/* The same if `changes` would alter a setting that the mirror copies. */
struct admin_outcome mirror_check_settings(struct admin_call *c, struct uuid topic_id,
                                           const struct config_rows *stored,
                                           const struct config_entry_array *changes);
/* The same if a group's `changes` name a mirror topic for its dead letters. */
struct admin_outcome mirror_check_dead_letters(struct admin_call *c,
                                               const struct config_entry_array *changes);

/* Callbacks of struct mirroring_opts. The owner is the struct controller. */
void mirror_place_topics(void *owner, struct arena *a, struct topic_placement *topics, size_t n);
void mirror_on_created(void *owner, const struct apply_result *applied);

/* Whether a topic with this replication factor could be created now. */
bool mirror_check_replication(struct admin_call *c, int32_t replication, struct err *err);

#endif
