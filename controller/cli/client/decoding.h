/* Gives a command or a console view its decoder. */
#ifndef FLOTILLA_CLI_DECODING_H
#define FLOTILLA_CLI_DECODING_H

#include "controller/cli/client/cli.h"
#include "controller/decode/decode.h"

/* The options that cli_decoder reads. */
#define REGISTRY_OPTIONS                                                                           \
    { .name = "registry",                                                                          \
      .kind = OPTION_TEXT,                                                                         \
      .value = "URL",                                                                              \
      .help = "the schema registry for Avro, Protobuf and JSON Schema records, as in "             \
              "http://localhost:8081. Default: that of the profile or of --command-config, "       \
              "or $FLOTILLA_REGISTRY" },                                                           \
        { .name = "registry-credentials",                                                          \
          .kind = OPTION_TEXT,                                                                     \
          .value = "FILE",                                                                         \
          .help = "a file with USER:PASSWORD or 'Bearer TOKEN' for the schema registry" },         \
        { .name = "registry-ca",                                                                   \
          .kind = OPTION_TEXT,                                                                     \
          .value = "FILE",                                                                         \
          .help =                                                                                  \
              "the CAs that verify the schema registry, in PEM format. Default: the system's" }

/* In the console the decoder uses the controller's schema registry, and otherwise the one that
 * REGISTRY_OPTIONS name, if any. Returns NULL after reporting a mistake in them (CLI_USAGE).
 * Release it with cli_decoder_free, which accepts NULL. */
struct decoder *cli_decoder(struct cli *cli);
void cli_decoder_free(struct cli *cli, struct decoder *d);

#endif
