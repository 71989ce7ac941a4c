/* Discards what a command prints during a step whose failure does not fail the command. */
#ifndef FLOTILLA_CLI_QUIET_H
#define FLOTILLA_CLI_QUIET_H

#include "controller/cli/client/cli.h"

struct quiet {
    /* private */
    const struct cli_opts *outer_opts;
    struct cli_opts opts;
    char *text;
    size_t size_bytes;
};

void quiet_begin(struct quiet *q, struct cli *cli);
void quiet_end(struct quiet *q, struct cli *cli);

/* The brokers and their ids, or NULL without a message. */
struct brokers *quiet_find_brokers(struct cli *cli, struct int32_array *ids);

#endif
