/* Lets a command run another command's code on its own connections, and keeps what that prints.
 *
 * Between begin and end, the struct cli has other arguments, streams and memory. Its connections must be
 * open before, because they would otherwise live in that memory. */
#ifndef FLOTILLA_CLI_INNER_CALL_H
#define FLOTILLA_CLI_INNER_CALL_H

#include "controller/cli/client/cli.h"

struct inner_call {
    struct cli *cli;
    /* Results of inner_call_end. */
    char *output; /* JSON */
    /* private */
    char *errors, *next_error;
    size_t output_bytes, errors_bytes;
    struct cli_opts opts;
    const struct cli_opts *outer_opts;
    const struct args *outer_args;
    struct arena outer_arena;
    bool was_json, was_progressing;
};

/* `step` may be NULL. */
void inner_call_begin(struct inner_call *call, struct cli *cli, const struct args *args,
                      struct cli_step *step);
void inner_call_end(struct inner_call *call);
/* After the end: each error and warning in turn, without the program's name, and then NULL. */
const char *inner_call_next_message(struct inner_call *call);
void inner_call_close(struct inner_call *call);

#endif
