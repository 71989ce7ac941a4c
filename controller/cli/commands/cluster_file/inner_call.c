#include "controller/cli/commands/cluster_file/inner_call.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/cli/client/access_client.h"
#include "controller/cli/client/stakes.h"
#include "controller/cli/commands/mirror/mirror_client.h"

void inner_call_begin(struct inner_call *call, struct cli *cli, const struct args *args,
                      struct cli_step *step)
{
    *call = (struct inner_call){ .cli = cli,
                                 .opts = *cli->opts,
                                 .outer_opts = cli->opts,
                                 .outer_args = cli->args,
                                 .outer_arena = cli->arena,
                                 .was_json = cli->is_json };
    call->opts.out = open_memstream(&call->output, &call->output_bytes);
    call->opts.err = open_memstream(&call->errors, &call->errors_bytes);
    call->opts.out_width = call->opts.err_width = 0;
    ASSERT(call->opts.out != NULL && call->opts.err != NULL);
    call->was_progressing = cli->is_progressing;
    cli->opts = &call->opts;
    cli->args = args;
    cli->is_json = true;
    cli->step = step;
    arena_init(&cli->arena, MIRROR_ARENA_BYTES);
}

void inner_call_end(struct inner_call *call)
{
    struct cli *cli = call->cli;
    access_client_forget_group_rules(cli); /* they are in the arena */
    json_decref(stakes_take());
    arena_close(&cli->arena);
    cli->arena = call->outer_arena;
    cli->opts = call->outer_opts;
    cli->args = call->outer_args;
    cli->is_json = call->was_json;
    cli->step = NULL;
    cli->is_progressing = call->was_progressing;
    fclose(call->opts.out);
    fclose(call->opts.err);
    call->next_error = call->errors;
}

/* The other lines report progress. */
const char *inner_call_next_message(struct inner_call *call)
{
    static const char prefix[] = "flotilla: ";
    for (const char *line; (line = strsep(&call->next_error, "\n")) != NULL;)
        if (strncmp(line, prefix, sizeof prefix - 1) == 0) return line + sizeof prefix - 1;
    return NULL;
}

void inner_call_close(struct inner_call *call)
{
    free(call->output);
    free(call->errors);
}
