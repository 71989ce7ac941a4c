/* There is one secret for the whole process. With a seed per table, one forgotten table would
 * reopen the hole that hash_table.h describes. */
#include "common/base/hash_table.h"

static struct siphash_secret hash_table_secret;

unsigned hash_table_hash(const void *key, size_t key_bytes)
{
    return (unsigned)siphash13(&hash_table_secret, slice_of(key, key_bytes));
}

void hash_table_set_secret(struct siphash_secret secret)
{
    hash_table_secret = secret;
}
