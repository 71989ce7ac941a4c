/* The --source-registry options, and the comparisons of that registry with the built-in one. The
 * controller leader makes those, because it is the one that has to reach the source. A function that
 * returns an int returns an enum cli_exit, and has printed the reason unless that is CLI_DONE. */
#ifndef FLOTILLA_CLI_MIRROR_SOURCE_REGISTRY_H
#define FLOTILLA_CLI_MIRROR_SOURCE_REGISTRY_H

#include "controller/cli/commands/mirror/mirror_client.h"

struct inspection;
struct verification;

/* clang-format off */
#define SOURCE_REGISTRY_OPTIONS                                                                    \
    { .name = "source-registry", .kind = OPTION_TEXT, .value = "URL",                              \
      .help = "also copy this schema registry, with its ids, into the built-in one, which is "     \
              "read-only until the promotion" },                                                   \
    { .name = "source-registry-credentials", .kind = OPTION_TEXT, .value = "FILE",                 \
      .help = "a file with USER:PASSWORD or 'Bearer TOKEN' for it; it must not be world-readable" }, \
    { .name = "source-registry-ca", .kind = OPTION_TEXT, .value = "FILE",                          \
      .help = "trust the CAs in FILE for it. Default: the CAs of the controllers' system" }
/* clang-format on */

/* *out is NULL without the options, and otherwise in cli->arena. */
int source_registry_read(struct cli *cli, struct mirror_registry **out);
/* Before a request that may name a registry. Fails if that cannot be read, and warns of what cannot
 * be copied. `existing` is NULL for a new mirror. */
int source_registry_check(struct cli *cli, const struct alter_mirror_request *q,
                          const struct describe_mirrors_mirror *existing);

void preflight_check_schemas(struct inspection *x);
void verify_schemas(struct verification *v);

#endif
