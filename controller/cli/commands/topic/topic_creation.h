/* The two halves of `flotilla topic create`, for a plan that compares its options and creates topics with
 * different options in one request. Both return an enum cli_exit, and have reported a failure. */
#ifndef FLOTILLA_CLI_TOPIC_CREATION_H
#define FLOTILLA_CLI_TOPIC_CREATION_H

#include "controller/cli/client/cli.h"
#include "proto/gen/create_topics.h"

/* The first topic of the command line. It sends no request. */
int topic_creation_parse(struct cli *cli, struct create_topics_topic *out);
/* It takes only --dry-run, --wait and --if-not-exists from the command line. */
int topic_creation_run(struct cli *cli, struct create_topics_topic *wanted, size_t n);

#endif
