/* Reads and hashes a client's text as Java does. Kafka chooses coordinators by that hash, and some
 * tools repeat the computation. The text may contain any bytes. */
#ifndef FLOTILLA_BASE_JAVA_HASH_H
#define FLOTILLA_BASE_JAVA_HASH_H

#include "common/base/slice.h"

/* Decodes the UTF-8 character at *at, which must be below text.n, and advances *at. Each invalid
 * byte is one U+FFFD. */
uint32_t java_next_character(struct slice text, size_t *at);
/* String.hashCode of the text. */
uint32_t java_hash(struct slice text);
/* The partition of a coordinator's topic that holds the key. */
int32_t java_hash_partition(struct slice key, int32_t partitions);

#endif
