/* partitioner -- lines to records: which part of a line is the key, and which partition a key goes to,
 * the same as with Kafka's own producers (murmur2), so that all write a key to one place. Pure. */
#ifndef FLOTILLA_CLI_PARTITIONER_H
#define FLOTILLA_CLI_PARTITIONER_H

#include <stddef.h>
#include <stdint.h>

#include "proto/key_partition.h"

/* Splits at the first separator; without one in the line, or with an empty separator, the key
 * is null. */
void line_split(struct slice line, struct slice separator, struct slice *key, struct slice *value);
/* Replaces \t, \n, \r, \0, \\ and \xNN; any other backslash is kept. `out` needs as many bytes as
 * `text` has. Returns the size of the result. */
size_t separator_unescape(const char *text, uint8_t *out);
/* The line without a UTF-8 byte order mark at its start and a carriage return at its end. */
struct slice line_strip(struct slice line);

#endif
