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
              "$FLOTILLA_REGISTRY, or the cluster's own" },                                        \
        { .name = "registry-credentials",                                                          \
          .kind = OPTION_TEXT,                                                                     \
          .value = "FILE",                                                                         \
          .help = "a file with USER:PASSWORD or 'Bearer TOKEN' for the schema registry" },         \
        { .name = "registry-ca",                                                                   \
          .kind = OPTION_TEXT,                                                                     \
          .value = "FILE",                                                                         \
          .help =                                                                                  \
              "the CAs that verify the schema registry, in PEM format. Default: the system's" }

/* The options that cli_decoder_use_files reads. */
#define SCHEMA_FILE_OPTIONS                                                                        \
    { .name = "value-schema-file",                                                                 \
      .kind = OPTION_TEXT,                                                                         \
      .value = "FILE",                                                                             \
      .is_repeatable = 1,                                                                          \
      .help = "an .avsc, .proto or .json file for values that have no schema id. If it is "        \
              "repeated, the earlier files define types for the last" },                           \
        { .name = "key-schema-file",                                                               \
          .kind = OPTION_TEXT,                                                                     \
          .value = "FILE",                                                                         \
          .is_repeatable = 1,                                                                      \
          .help = "the same for keys" },                                                           \
        { .name = "value-type",                                                                    \
          .kind = OPTION_TEXT,                                                                     \
          .value = "NAME",                                                                         \
          .help =                                                                                  \
              "the Protobuf message or Avro type of the values, if their schema has several" },    \
        { .name = "key-type", .kind = OPTION_TEXT, .value = "NAME", .help = "the same for keys" }, \
        { .name = "schema-path",                                                                   \
          .kind = OPTION_TEXT,                                                                     \
          .value = "DIR",                                                                          \
          .is_repeatable = 1,                                                                      \
          .help = "look here for the imports of a .proto file, before its own directory and the "  \
                  "working directory. Can be repeated" }

/* In the console the decoder uses the controller's schema registry, and otherwise the one that
 * REGISTRY_OPTIONS name; by default the built-in one. Returns NULL after reporting a mistake in
 * them (CLI_USAGE). Release it with cli_decoder_free, which accepts NULL. */
struct decoder *cli_decoder(struct cli *cli);
void cli_decoder_free(struct cli *cli, struct decoder *d);
/* Gives the decoder the files that SCHEMA_FILE_OPTIONS name. Returns an enum cli_exit. */
int cli_decoder_use_files(struct cli *cli, struct decoder *d);

/* The value of --key-NAME or --value-NAME, or NULL. */
const char *cli_part_option(struct cli *cli, enum record_part part, const char *name);

#endif
