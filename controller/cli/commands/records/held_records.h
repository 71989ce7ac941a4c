/* A read_committed consumer stops at the first open transaction, although other producers may have
 * committed records behind it. This tells whether they have, so that flotilla consume does not pass a
 * part of the records for all of them. */
#ifndef FLOTILLA_CLI_HELD_RECORDS_H
#define FLOTILLA_CLI_HELD_RECORDS_H

#include "controller/cli/commands/records/record_commands.h"

/* Reads the range, which begins at the last stable offset. Sets *offset to its first record that is
 * not part of an open transaction, or to -1. That record may be an aborted one. Returns an enum
 * cli_exit. */
int held_records_find(struct offsets *topic, struct consume_range range, int64_t *offset);

#endif
