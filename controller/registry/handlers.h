/* The first step of each route in routes.c. Private to controller/registry. */
#ifndef FLOTILLA_CONTROLLER_REGISTRY_HANDLERS_H
#define FLOTILLA_CONTROLLER_REGISTRY_HANDLERS_H

#include "controller/registry/call.h"

/* lookups.c */
rest_step rest_get_root, rest_get_types, rest_get_contexts, rest_get_schema, rest_get_version;
rest_step rest_get_cluster_id, rest_get_release, rest_get_by_metadata;
/* The text of at.description that the parameter `format` selects. Empty if there is none. */
struct slice rest_formatted_text(const struct rest_call *c);
/* Responds with the schema at.version.id, and with at.version itself if that has a subject. */
rest_step rest_reply_with_schema;
json_t *rest_version_json(const struct stored_version *v, const struct stored_schema *schema,
                          struct slice text);

/* listings.c */
rest_step rest_list_schemas, rest_list_subjects, rest_list_versions, rest_list_referrers;
rest_step rest_list_subjects_of_id, rest_list_versions_of_id, rest_get_next_id;
rest_step rest_list_deleted_subjects;

/* submissions.c */
rest_step rest_look_up, rest_register, rest_test_compatibility;

/* deletions.c */
rest_step rest_delete_subject, rest_delete_version;

/* settings.c */
rest_step rest_get_config, rest_put_config, rest_delete_config;
rest_step rest_get_mode, rest_put_mode, rest_delete_mode;

#endif
