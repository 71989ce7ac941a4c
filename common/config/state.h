/* state -- the inside of struct config, for the files of this folder: the values, and for each one
 * where it came from. */
#ifndef FLOTILLA_CONFIG_STATE_H
#define FLOTILLA_CONFIG_STATE_H

#include "common/config/config.h"
#include "common/config/document.h"
#include "common/config/option.h"

enum config_source {
    CONFIG_FROM_DEFAULT,
    CONFIG_FROM_FILE,
    CONFIG_FROM_ENVIRONMENT,
    CONFIG_FROM_SET
};

struct config_origin {
    enum config_source source;
    struct config_mark mark; /* of FILE */
};

enum { CONFIG_OPTIONS_MAX = 64, CONFIG_KEY_SIZE = 128, CONFIG_WHERE_SIZE = 256 };

struct config {
    enum config_program program;
    char *file_name;
    char variables[512]; /* that were taken, by name; cut at the end */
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
    char key[CONFIG_KEY_SIZE]; /* without wildcard */
};

/* listener: an index, or -1 for options that are no listener's. */
struct config_slot config_slot_of(struct config *c, const struct config_option *o, int listener);
/* The slot of an option that this program certainly has. */
struct config_slot config_slot_named(struct config *c, const char *key);

/* "broker.yaml:3:10", "environment FLOTILLA_RACK", "--set", "default" */
const char *config_where(const struct config *c, const struct config_origin *origin,
                         const char *key, char out[CONFIG_WHERE_SIZE]);
/* "<where>: <key>: '<value>' <why>"; false, so that it can be returned. */
__attribute__((format(printf, 5, 6))) bool config_refuse(const struct config *c,
                                                         const struct config_slot *slot,
                                                         struct slice value, struct err *err,
                                                         const char *why, ...);

/* check.c: fills in what is made from other values, then looks at what must fit together. */
bool config_complete(struct config *c, struct err *err);

#endif
