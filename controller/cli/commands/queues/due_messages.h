/* A delayed message that becomes due between a purge's preview and its confirmation is appended to the
 * queue behind the previewed end. This module finds those messages by the id that they had in the staging
 * topic, and finishes them. */
#ifndef FLOTILLA_CLI_DUE_MESSAGES_H
#define FLOTILLA_CLI_DUE_MESSAGES_H

#include "controller/cli/client/brokers.h"

/* Call it after the purge up to `ends` (previewed_ends.h), so that no further message becomes due. It warns
 * if later messages had to be purged with them. Returns an enum cli_exit. */
int due_messages_purge(struct cli *cli, struct brokers *b, const char *queue, const json_t *ends);

#endif
