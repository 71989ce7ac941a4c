/* `flotilla remote claim`. */
#ifndef FLOTILLA_CLI_REMOTE_CLAIM_H
#define FLOTILLA_CLI_REMOTE_CLAIM_H

#include "controller/cli/client/cli.h"

extern const char remote_claim_help[];
extern const struct option remote_claim_options[];
int remote_claim_run(struct cli *cli, const struct args *args);

#endif
