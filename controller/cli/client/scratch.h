/* Gives a command a temporary arena in place of its own, so that a step that repeats without bound
 * does not use up the command's memory. Nothing allocated in between may be kept. */
#ifndef FLOTILLA_CLI_SCRATCH_H
#define FLOTILLA_CLI_SCRATCH_H

#include "controller/cli/client/cli.h"

static inline struct arena scratch_begin(struct cli *cli)
{
    struct arena outer = cli->arena;
    arena_init(&cli->arena, outer.limit_bytes);
    return outer;
}

static inline void scratch_end(struct cli *cli, struct arena outer)
{
    arena_close(&cli->arena);
    cli->arena = outer;
}

#endif
