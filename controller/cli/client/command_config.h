/* --command-config: the properties file of a Kafka client as the source of the command's addresses,
 * TLS settings and login. It replaces the environment's and a profile's; options override it. */
#ifndef FLOTILLA_CLI_COMMAND_CONFIG_H
#define FLOTILLA_CLI_COMMAND_CONFIG_H

#include "common/config/client_properties.h"
#include "common/tls/keystore.h"
#include "common/tls/tls.h"
#include "controller/cli/client/cli.h"

/* Reads the file, once. *out is NULL if there is none. Returns false after printing an error. */
bool command_config_get(struct cli *cli, const struct client_properties **out);
/* Gives the empty paths in `files` the file's stores. Returns false after printing an error. */
bool command_config_fill_tls(struct cli *cli, struct tls_files *files);
/* Those paths name converted copies in memory. This puts the stores' own names into an error. */
void command_config_name_stores(const struct cli *cli, struct err *err);
void command_config_close(struct cli *cli);

/* Reads any properties file, which --`option` names. A login that it lacks comes from a JAAS file,
 * unless --`user_option` is given. Returns false after printing an error. */
bool command_config_read(struct cli *cli, const char *option, const char *user_option,
                         const char *path, struct client_properties *out);
/* For a file with a secret that other tools write, and accept with any mode. */
void command_config_warn_if_exposed(struct cli *cli, const char *path);
/* Reads one of its stores, and converts it to PEM. */
bool command_config_read_store(struct cli *cli, const struct client_store *from,
                               enum keystore_part part, struct small_file *pem, struct err *err);

#endif
