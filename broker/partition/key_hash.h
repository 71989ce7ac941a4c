/* The hash by which share groups order the records of one key. Logs and state files store it, so it
 * must never change. Any thread may call it. */
#ifndef FLOTILLA_BROKER_PARTITION_KEY_HASH_H
#define FLOTILLA_BROKER_PARTITION_KEY_HASH_H

#include "common/base/siphash.h"

/* 0 only for a null key. Two keys with one hash are merely ordered with each other, so the hash needs
 * no secret. */
static inline uint64_t key_hash_of(struct slice key)
{
    if (slice_is_null(key)) return 0;
    uint64_t hash = siphash13(&(struct siphash_secret){ 0 }, key);
    return hash != 0 ? hash : 1;
}

#endif
