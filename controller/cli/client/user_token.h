/* The access token that a person gives the command with --token-file or --token-command.
 *
 * It is loaded at once, and again for a login after half of its remaining lifetime, so a command can
 * outlast it. Loading blocks the loop. The struct lives in the command's arena. */
#ifndef FLOTILLA_CLI_USER_TOKEN_H
#define FLOTILLA_CLI_USER_TOKEN_H

#include "common/cloud/token_login.h"
#include "controller/cli/client/cli.h"

/* Exactly one of `path` and `command` is set. Returns NULL after printing an error. */
struct token_source *user_token_open(struct cli *cli, const char *path, const char *command);

/* Finds the token in what a user has saved or a tool has printed: the token itself, in quotes or behind
 * "Bearer", or a provider's response in JSON. The result is in the arena. After a failure it is NULL,
 * and *why completes a sentence about the text, without quoting it. */
const char *user_token_parse(struct slice text, struct arena *arena, const char **why);

#endif
