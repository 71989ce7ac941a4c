/* The --source-* options, which say how to reach a mirror's source and log in to it. */
#ifndef FLOTILLA_CLI_MIRROR_SOURCE_OPTIONS_H
#define FLOTILLA_CLI_MIRROR_SOURCE_OPTIONS_H

#include "common/kafka_client/source.h"
#include "controller/cli/client/cli.h"

/* clang-format off */
#define SOURCE_OPTIONS                                                                             \
    { .name = "source-config", .kind = OPTION_TEXT, .value = "FILE",                               \
      .help = "take the source's address, TLS settings and login from a Java or librdkafka "       \
              "client's properties file. The other --source options override it" },                \
    { .name = "source-user", .kind = OPTION_TEXT, .value = "NAME",                                 \
      .help = "log in to the source as this user" },                                               \
    { .name = "source-password-file", .kind = OPTION_TEXT, .value = "FILE",                        \
      .help = "file whose first line is that user's password; it must not be world-readable" },    \
    { .name = "source-mechanism", .kind = OPTION_CHOICE, .value = "NAME",                          \
      .choices = "SCRAM-SHA-256|SCRAM-SHA-512|PLAIN|OAUTHBEARER|AWS_MSK_IAM",                      \
      .help = "SCRAM-SHA-256, SCRAM-SHA-512, PLAIN, OAUTHBEARER or AWS_MSK_IAM. Default: the "     \
              "SCRAM mechanism that accepts the password" },                                       \
    { .name = "source-oauth-url", .kind = OPTION_TEXT, .value = "URL",                             \
      .help = "log in to the source with a token from this endpoint; the user and the password "   \
              "are the client id and secret" },                                                    \
    { .name = "source-oauth-scope", .kind = OPTION_TEXT, .value = "SCOPE",                         \
      .help = "scope to request for that token" },                                                 \
    { .name = "source-oauth-ca", .kind = OPTION_TEXT, .value = "FILE",                             \
      .help = "CAs that verify that endpoint. Default: the system's" },                            \
    { .name = "source-tls", .kind = OPTION_FLAG,                                                   \
      .help = "use TLS to the source, and trust the system's CAs" },                               \
    { .name = "source-ca", .kind = OPTION_TEXT, .value = "FILE",                                   \
      .help = "use TLS to the source, and trust the CAs in FILE" },                                \
    { .name = "source-cert", .kind = OPTION_TEXT, .value = "FILE",                                 \
      .help = "client certificate for the source, in PEM" },                                       \
    { .name = "source-key", .kind = OPTION_TEXT, .value = "FILE",                                  \
      .help = "its private key. Default: the file of --source-cert" },                             \
    { .name = "source-insecure-cleartext-password", .kind = OPTION_FLAG,                           \
      .help = "allow PLAIN or OAuth without TLS, which sends the secret unencrypted" }
/* clang-format on */

bool source_options_are_given(const struct args *args);

/* Reads the options and their files. `address` overrides the properties file, which overrides
 * `default_address`; either may be NULL. Returns NULL after reporting a usage error. Free the result
 * with kafka_source_free. */
struct kafka_source *source_options_read(struct cli *cli, const char *address,
                                         const char *default_address);

#endif
