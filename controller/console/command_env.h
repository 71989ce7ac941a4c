/* The environment of a CLI command that runs on an HTTP thread. It has clocks, timers and random
 * numbers, but no files, sockets or jobs: the command's requests go through a relay.
 *
 * Used by one thread. */
#ifndef FLOTILLA_CONTROLLER_CONSOLE_COMMAND_ENV_H
#define FLOTILLA_CONTROLLER_CONSOLE_COMMAND_ENV_H

#include "common/env/env.h"

struct command_env {
    struct env env;
    /* private */
    struct env *real;
    struct trace trace;
    uint64_t skipped_us;
};

/* Only the any-thread functions of `real` are used. */
void command_env_init(struct command_env *e, struct env *real);
void command_env_close(struct command_env *e);
/* Runs the deferred work, or else sleeps until the next timer and runs that. `arg` is the struct. */
void command_env_step(void *arg);
/* Moves the clock past every deadline, so that the command stops retrying. */
void command_env_expire(struct command_env *e);

#endif
