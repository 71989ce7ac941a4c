/* state -- the inside of struct config, for the files of this folder: the values, and for each one
 * where it came from. */
#ifndef FLOTILLA_CONFIG_STATE_H
#define FLOTILLA_CONFIG_STATE_H

#include "common/config/config.h"
#include "common/config/document.h"
#include "common/config/kafka_names.h"
#include "common/config/option.h"

enum config_source {
    CONFIG_FROM_DEFAULT,
    CONFIG_FROM_FILE,
    CONFIG_FROM_ENVIRONMENT,
    CONFIG_FROM_SET
};

struct config_origin {
    enum config_source source;
    struct config_mark mark;          /* of FILE */
    const struct config_alias *alias; /* the name that was used, or NULL for the option's own */
};

enum { CONFIG_OPTIONS_MAX = 160, CONFIG_KEY_SIZE = 128, CONFIG_WHERE_SIZE = 256 };
enum { CONFIG_WARNINGS_MAX = 64 }; /* the last one says that more were left out */

struct config {
    enum config_program program;
    char *file_name;
    char variables[512]; /* that were taken, by name; cut at the end */
    char *warnings[CONFIG_WARNINGS_MAX];
    size_t warnings_count;
    struct config_controllers ignored_controllers; /* of FLOTILLA_CONTROLLERS, if it was ignored */
    union {
        struct config_broker broker;
        struct config_controller controller;
    } values;
    struct config_origin origin[CONFIG_OPTIONS_MAX];
    struct config_origin listeners_origin; /* FILE: the file's own ones replace the default ones */
    struct config_origin listener_origin[CONFIG_LISTENERS_MAX]; /* where its name stood first */
    struct config_origin listener_field_origin[CONFIG_LISTENERS_MAX][CONFIG_OPTIONS_MAX];
};

/* One option of one program, or one field of one listener. */
struct config_slot {
    const struct config_option *option;
    void *field;
    struct config_origin *origin;
    char key[CONFIG_KEY_SIZE];      /* without wildcard */
    struct config_origin assigning; /* of the new value; set by config_slot_find */
};

/* listener: an index, or -1 for options that are no listener's. */
struct config_slot config_slot_of(struct config *c, const struct config_option *o, int listener);
/* The slot of an option that this program certainly has. */
struct config_slot config_slot_named(struct config *c, const char *key);

/* The slot of a key or alias that the operator wrote at `origin`. */
bool config_slot_find(struct config *c, const char *key, struct config_origin origin,
                      struct config_slot *out, struct err *err);
/* Gives a slot from config_slot_find its whole value. On false the slot is unchanged. */
bool config_slot_assign(struct config *c, const struct config_slot *slot, struct slice text,
                        struct err *err);
/* Splits "key=value" and returns the value, or NULL if there is no equals sign. */
const char *config_set_split(const char *set, char key[CONFIG_KEY_SIZE]);

enum config_program config_other_program(enum config_program program);
__attribute__((format(printf, 2, 3))) void config_warn(struct config *c, const char *format, ...);

/* "broker.yaml:3:10", "environment FLOTILLA_RACK", "--set", "default" */
const char *config_where(const struct config *c, const struct config_origin *origin,
                         const char *key, char out[CONFIG_WHERE_SIZE]);
/* "<where>: <key>: '<value>' <why>"; false, so that it can be returned. */
__attribute__((format(printf, 5, 6))) bool config_refuse(const struct config *c,
                                                         const struct config_slot *slot,
                                                         struct slice value, struct err *err,
                                                         const char *why, ...);

/* environment.c */
bool config_load_environment(struct config *c, const struct config_sources *from, struct err *err);
/* environment.c: for a loaded configuration. */
bool config_check_kafka_variables(struct config *c, char *const *environment, struct err *err);
/* data_path.c: expands and checks `data` once all sources have been read. */
bool config_resolve_data_path(struct config *c, const struct config_sources *from, struct err *err);
/* check.c: fills in what is made from other values, then looks at what must fit together. */
bool config_complete(struct config *c, struct err *err);
/* check_security.c: the part of config_complete that concerns security. */
bool config_complete_security(struct config *c, struct err *err);
/* check_remote.c: the part of config_complete that concerns the bucket. */
bool config_complete_remote(struct config *c, struct err *err);
/* check_identity.c */
bool config_check_identities(struct config *c, struct err *err);
/* check_schema_registry.c */
bool config_check_schema_registry(struct config *c, struct err *err);
/* check_principals.c: after config_complete_security. */
bool config_check_principals(struct config *c, struct err *err);

#endif
