/* Reads cluster files into declarations. docs/reference/cluster-file.md describes the format.
 *
 * After a successful read:
 * - The files are merged, and each quota's clients occur once.
 * - Every key is an option of one of the object's commands, and every number, duration and choice
 *   has passed the check of the command line. The names and values of settings are not checked.
 * - Paths are usable from the working directory.
 * - No password has been read. */
#ifndef FLOTILLA_CLI_FILE_READER_H
#define FLOTILLA_CLI_FILE_READER_H

#include "common/base/err.h"
#include "common/base/status.h"
#include "controller/cli/arguments/command.h"
#include "controller/cli/commands/cluster_file/declarations.h"

/* Further limits are in common/config/tree.h. */
enum { CLUSTER_FILE_SETTINGS_MAX = 200, CLUSTER_FILE_CLUSTER_IDS_MAX = 100 };

struct cluster_file {
    const char *path;
    struct slice bytes;
};

/* Fills `out`, which is initialized and empty. A later file overrides an earlier one. `groups` is
 * the table of all commands. INVALID: err begins with the file, and with the line if the file is
 * text. Pure. */
enum status cluster_files_parse(const struct command_group *groups,
                                const struct cluster_file *files, size_t files_n,
                                struct declarations *out, struct err *err);
/* The same for files on disk. The path "-" is standard input. */
enum status cluster_files_read(struct cli *cli, const struct command_group *groups,
                               const char *const *paths, size_t paths_n, struct declarations *out,
                               struct err *err);

/* The option that a key of this kind stands for, or NULL if a file may not have that key. That
 * excludes options that steer one run, such as --wait, and `config`. */
const struct option *cluster_file_option(const struct command_group *groups,
                                         enum declaration_kind kind, const char *key);

/* Reads the password from the user's password-env or password-file into `out`, which the caller
 * wipes. NOT_FOUND if the user has neither key; INVALID if the secret is missing, empty or too
 * long. */
enum status cluster_file_password(struct cli *cli, const struct declaration *user, char *out,
                                  size_t out_bytes, struct err *err);
/* The user's password-env or password-file, or NULL with the reason. */
const struct declared_value *cluster_file_password_source(const struct declaration *user,
                                                          struct err *err);

#endif
