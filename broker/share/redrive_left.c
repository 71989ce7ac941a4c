/* Keeps the dead letters of a FIFO queue in order: once a task leaves one behind, the later ones
 * of its key stay too. A new leader finds those keys again, because it begins at the first
 * unfinished dead letter. */
#include <stdlib.h>

#include "broker/share/redrive.h"

struct redrive_left_key {
    uint64_t hash;
    int64_t first_offset;
    UT_hash_handle hh;
};

static struct redrive_left_key *find(const struct redrive_left *left, uint64_t hash)
{
    struct redrive_left_key *key;
    HASH_FIND(hh, left->keys, &hash, sizeof hash, key);
    return key;
}

void redrive_left_add(struct redrive_left *left, const struct redrive_letter *l)
{
    if (l->key_hash == SHARE_NO_KEY) return;
    struct redrive_left_key *key = find(left, l->key_hash);
    if (key != NULL) {
        if (l->offset < key->first_offset) key->first_offset = l->offset;
    } else if (HASH_COUNT(left->keys) == SHARE_UNFINISHED_MAX) {
        left->is_full = true;
    } else {
        key = malloc(sizeof *key);
        ASSERT(key != NULL);
        *key = (struct redrive_left_key){ .hash = l->key_hash, .first_offset = l->offset };
        HASH_ADD(hh, left->keys, hash, sizeof key->hash, key);
    }
}

bool redrive_left_precedes(const struct redrive_left *left, const struct redrive_letter *l)
{
    const struct redrive_left_key *key = find(left, l->key_hash);
    return left->is_full || (key != NULL && key->first_offset < l->offset);
}

void redrive_left_clear(struct redrive_left *left)
{
    struct redrive_left_key *key = left->keys;
    HASH_CLEAR(hh, left->keys);
    while (key != NULL) {
        struct redrive_left_key *next = key->hh.next;
        free(key);
        key = next;
    }
    left->is_full = false;
}
