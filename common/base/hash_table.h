/* uthash with a keyed hash function. Include this header instead of <uthash.h>; tests/lint/06-seams
 * enforces that.
 *
 * Clients choose many of our keys: group ids, topic names, partition numbers, producer ids. With a
 * public hash function they could put all keys into one bucket and stall the event loop.
 *
 * The secret is the one variable outside a struct. It cannot change behaviour, because uthash
 * iterates in insertion order, so simulations stay deterministic. Never store or send a hash value,
 * and never order anything by it. */
#ifndef FLOTILLA_BASE_HASH_TABLE_H
#define FLOTILLA_BASE_HASH_TABLE_H

#include <uthash.h>

#include "common/base/siphash.h"

#undef HASH_FUNCTION
#define HASH_FUNCTION(key, key_bytes, out) ((out) = hash_table_hash(key, key_bytes))

/* Any thread. */
unsigned hash_table_hash(const void *key, size_t key_bytes);
/* The real environment calls this before main; the simulator leaves the secret zero. No table may
 * hold entries at that time. */
void hash_table_set_secret(struct siphash_secret secret);

#endif
