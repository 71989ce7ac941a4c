/* Decides which settings of a source's staging topics and groups a mirror stores. The owner of a copy
 * path (common/security/copy_path.h) travels with its setting, so that the same ACLs limit it here.
 *
 * These functions are pure. Their arenas have no limit. */
#ifndef FLOTILLA_CONTROLLER_MIRROR_QUEUE_PLAN_H
#define FLOTILLA_CONTROLLER_MIRROR_QUEUE_PLAN_H

#include "common/security/acl.h"
#include "controller/state/query.h"
#include "proto/config_entries.h"
#include "proto/gen/describe_configs.h"
#include "proto/gen/mirror_tables.h"

/* What to ask a Flotilla for, about a staging topic or a group. */
struct string_array queue_plan_keys(enum acl_resource_type type, struct arena *a);

/* Adds to `changes` the settings that only staging topics have. Returns INVALID, with the reason, if
 * the topic cannot be copied. */
enum status queue_plan_staging(enum mirror_phase phase,
                               const struct describe_configs_config_array *source,
                               const struct config_rows *stored, struct arena *a,
                               struct config_entry_array *changes, struct err *err);

/* The mirror that has last copied these settings of a group, or null. */
struct slice queue_plan_group_mirror(const struct config_entry_array *stored);

struct group_settings_view {
    const char *mirror;
    uint64_t since_version; /* of the mirror */
    bool is_reverse;
    bool is_standby; /* its local settings are part of a drill, and are replaced */
    struct describe_configs_config_array source;
    struct config_entry_array stored;
};

struct group_settings_plan {
    struct config_entry_array changes;
    bool is_removal;  /* the source has no settings left */
    bool keeps_local; /* they differ, and an operator has set them here */
    struct err
        left_out; /* the first setting that Flotilla does not accept; empty if there is none */
};

/* Settings that an operator changes here stay until the source's change again. Those that a group had
 * before the mirror stay for good, unless it is a reverse mirror. */
struct group_settings_plan queue_plan_group(const struct group_settings_view *v, struct arena *a);

#endif
