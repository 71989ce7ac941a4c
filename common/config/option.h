/* option -- the table of everything that can be configured: one row an option, for both programs.
 * Parsing, messages, --print-config, --help and the reference files all come from it. */
#ifndef FLOTILLA_CONFIG_OPTION_H
#define FLOTILLA_CONFIG_OPTION_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/config/config.h"

enum config_type {
    CONFIG_BOOL,        /* bool */
    CONFIG_INT,         /* int32_t, min..max */
    CONFIG_BYTES,       /* int64_t, min..max, "64MiB" */
    CONFIG_DURATION,    /* int64_t milliseconds, min..max, "750ms" */
    CONFIG_ENUM,        /* an enum from 0, names[] */
    CONFIG_TEXT,        /* char[CONFIG_TEXT_SIZE], min..max bytes */
    CONFIG_ADDRESS,     /* struct config_address */
    CONFIG_CONTROLLERS, /* struct config_controllers */
    CONFIG_NETWORKS,    /* struct config_networks */
    CONFIG_FLAGS,       /* unsigned, a list of names[]; bit i stands for names[i] */
    CONFIG_PRINCIPALS,  /* struct config_principals */
};

#define CONFIG_ABSENT ((ptrdiff_t)-1)

struct config_option {
    const char *key; /* "log.segment.bytes"; "listeners.*.bind" is a field of every listener */
    enum config_type type;
    int64_t min, max;
    bool or_minus_one; /* -1 is allowed beside min..max */
    bool plain_ms;     /* a duration whose name ends in .ms: a plain number is milliseconds */
    bool with_node_id; /* controllers: "1@" is not optional */
    bool is_private;   /* config_print leaves its value out */
    const char *const *names; /* of an enum's values; NULL at the end */
    const char *preset;       /* the default, in the text form of --set; NULL: made from others */
    const char *preset_help;  /* what it is made from */
    const char *help;
    ptrdiff_t at[CONFIG_PROGRAMS]; /* offset in the program's struct (of a listener's field: in
                                      struct config_listener) or CONFIG_ABSENT */
    size_t size_bytes;             /* of the field: the test of the table compares it to the type */
};

extern const struct config_option config_options[];
extern const size_t config_options_count;

bool config_option_is_of(const struct config_option *o, enum config_program program);
bool config_option_is_list(const struct config_option *o);
/* "listeners.*.bind" */
bool config_option_is_of_listener(const struct config_option *o);

/* The row of a key of this program, NULL if there is none. */
const struct config_option *config_option_find(enum config_program program, const char *key);
/* The same, but `key` may also be one of Kafka's names for the option. */
const struct config_option *config_option_resolve(enum config_program program, const char *key);
/* Whether longer keys of this program begin with "<key>.". */
bool config_option_is_section(enum config_program program, const char *key);
/* The key that was probably meant; false when none comes near. */
bool config_option_suggest(enum config_program program, const char *key, char *out, size_t size);
/* Whether `key` differs from `option_key` only in case, punctuation and a slip of the keyboard. */
bool config_option_is_misspelled(const char *key, const char *option_key);

/* "log.segment.bytes" -> "FLOTILLA_LOG__SEGMENT__BYTES" */
void config_option_variable(const char *key, char *out, size_t size);

#endif
