/* Authorizes changes of the settings that make a broker copy records, and records their owner
 * (common/security/copy_path.h). It also authorizes the choice of a queue's group, and a fence. */
#ifndef FLOTILLA_CONTROLLER_API_COPY_SETTINGS_H
#define FLOTILLA_CONTROLLER_API_COPY_SETTINGS_H

#include "controller/api/admin.h"
#include "proto/gen/metadata_commands.h"

struct copy_settings {
    struct acl_resource resource; /* a topic or a group */
    struct uuid topic_id;         /* zero for a group, and for a topic that is being created */
    /* The request names all settings, so it does not choose those that it leaves as they are. */
    bool is_whole;
};

/* `changes` are valid entries for a metadata command. They are replaced with those to propose. */
struct admin_outcome copy_settings_authorize(struct admin_call *c, const struct copy_settings *of,
                                             struct config_entry_array *changes);

/* For a path that keeps its owner elsewhere. *out is null if the caller cannot own one. */
struct admin_outcome copy_settings_choose_owner(struct admin_call *c, struct slice source,
                                                struct slice queue, struct slice *out);
/* Whether brokers would copy from the topic into the queue for this stored owner, which may be null. */
bool copy_settings_owner_may(struct admin_call *c, struct slice owner, struct slice source,
                             struct slice queue);

/* "flotilla.deliver.to=orders", for the audit log. NULL if no entry names a destination. */
const char *copy_settings_text(struct arena *arena, const struct config_entry_array *entries);

#endif
