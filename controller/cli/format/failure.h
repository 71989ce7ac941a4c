/* failure -- what went wrong, in words a person can act on, and the exit status that goes with it. */
#ifndef FLOTILLA_CLI_FAILURE_H
#define FLOTILLA_CLI_FAILURE_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/status.h"

/* Documented in --help and docs/reference/cli.md: scripts rely on them. */
enum cli_exit {
    CLI_DONE = 0,
    CLI_FAILED = 1,
    CLI_USAGE = 2,
    CLI_TIMED_OUT = 3, /* or nobody answered: it may still happen */
    CLI_NOT_FOUND = 4,
    CLI_EXISTS = 5,
    CLI_DONE_WITH_LOSS = 6,
};

struct failure {
    enum cli_exit exit;
    const char *text; /* static */
    bool is_denial;   /* the user lacks a permission */
};

/* Of an error code of Kafka's protocol; never CLI_DONE. */
struct failure failure_of_kafka(int16_t code);
/* Of an error code of our own protocols. */
struct failure failure_of_code(int16_t code);
/* Of a question that got no answer. */
struct failure failure_of_status(enum status status);
/* Whether a data request that failed with this code of Kafka's may be sent again as it is. */
bool failure_is_passing(int16_t kafka_code);

#endif
