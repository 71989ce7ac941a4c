/* Finds what a promotion would have to wait for at the source: producers and open transactions. */
#ifndef FLOTILLA_CLI_MIRROR_SOURCE_ACTIVITY_H
#define FLOTILLA_CLI_MIRROR_SOURCE_ACTIVITY_H

#include "controller/cli/commands/mirror/findings.h"
#include "controller/cli/commands/mirror/remote.h"
#include "proto/gen/mirror_tables.h"

/* Adds a note for each selected topic that has recent records, and for each that has an open
 * transaction. */
void source_activity_note(struct remote *source, const struct mirror_selection *selection,
                          struct findings *out);

/* Waits until the transactions that are open now have ended. Returns an enum cli_exit, and has
 * printed the cause and the remedy unless that is CLI_DONE. */
int source_activity_await_transactions(struct remote *source,
                                       const struct mirror_selection *selection);

#endif
