/* The --source-* options, which say how to reach a mirror's source and log in to it. */
#ifndef FLOTILLA_CLI_MIRROR_SOURCE_OPTIONS_H
#define FLOTILLA_CLI_MIRROR_SOURCE_OPTIONS_H

#include "common/kafka_client/source.h"
#include "controller/cli/client/cli.h"

bool source_options_are_given(const struct args *args);

/* Reads the options and their files. `address` overrides the properties file, which overrides
 * `default_address`; either may be NULL. Returns NULL after reporting a usage error. Free the result
 * with kafka_source_free. */
struct kafka_source *source_options_read(struct cli *cli, const char *address,
                                         const char *default_address);

#endif
