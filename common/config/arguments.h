/* arguments -- the command line of flotilla-broker and flotilla-controller. It has few words on
 * purpose: what can be configured is configured by key (--set), so there is one table of it. */
#ifndef FLOTILLA_CONFIG_ARGUMENTS_H
#define FLOTILLA_CONFIG_ARGUMENTS_H

#include <stdbool.h>
#include <stddef.h>

#include "common/base/err.h"
#include "common/base/status.h"
#include "common/config/config.h"

enum { ARGUMENTS_SETS_MAX = 256 };

enum arguments_action {
    ARGUMENTS_RUN,
    ARGUMENTS_RECOVER, /* of a controller */
    ARGUMENTS_CHECK_CONFIG,
    ARGUMENTS_PRINT_CONFIG,
    ARGUMENTS_VERSION,
    ARGUMENTS_HELP
};

struct arguments {
    enum arguments_action action;
    const char *config_file; /* NULL: none given. Points into argv, as do the sets. */
    const char *sets[ARGUMENTS_SETS_MAX];
    size_t sets_count;
    const char *backup_file; /* of --restore, whose action is RECOVER */
    /* Of --restore-from-brokers, whose action is also RECOVER; the address is not set without it. */
    struct config_controller_address restore_broker;
    bool is_backup_in_bucket; /* --restore-from-bucket */
    bool verifies_bucket;     /* --verify-bucket, whose action is also RECOVER */
    const char *backup_time;  /* of --backup, for those two; NULL: the newest */
    bool is_forced;
};

/* INVALID with one sentence. --help and --version win over everything else, --recover over nothing. */
enum status arguments_parse(int argc, char *const *argv, struct arguments *out, struct err *err);
/* --help: usage, the sources and their order, examples, every option. Free it. */
char *arguments_help(enum config_program program);

#endif
