#include "broker/group/erasure.h"

#include <stdlib.h>

#include "common/base/assert.h"

struct erasure_part {
    struct erasure *erasure;
    struct coordinator_write write;
};

static void on_written(struct coordinator_write *w, enum kafka_error result)
{
    struct erasure *e = CONTAINER_OF(w, struct erasure_part, write)->erasure;
    if (result != KAFKA_NONE) e->result = result;
    if (--e->waiting > 0) return;
    free(e->parts);
    e->cb(e, e->result);
}

static void part_start(struct erasure_part *part, struct desk *d,
                       const struct coordinator_key *keys, uint32_t n)
{
    struct stored records[COORDINATOR_KEYS_PER_WRITE];
    for (uint32_t i = 0; i < n; i++) records[i] = (struct stored){ .key = keys[i] };
    part->write.cb = on_written;
    coordinator_write_start(d, &part->write, records, n);
}

void erasure_start(struct erasure *e, struct desk *d, const struct coordinator_key *keys,
                   uint32_t n)
{
    ASSERT(n > 0);
    uint32_t parts = (n + COORDINATOR_KEYS_PER_WRITE - 1) / COORDINATOR_KEYS_PER_WRITE;
    e->parts = calloc(parts, sizeof *e->parts);
    ASSERT(e->parts != NULL);
    e->waiting = parts;
    e->result = KAFKA_NONE;
    for (uint32_t i = 0; i < parts; i++) {
        uint32_t first = i * COORDINATOR_KEYS_PER_WRITE, left = n - first;
        e->parts[i].erasure = e;
        part_start(&e->parts[i], d, &keys[first],
                   left < COORDINATOR_KEYS_PER_WRITE ? left : COORDINATOR_KEYS_PER_WRITE);
    }
}

uint32_t ledger_keys(const struct ledger_group *g)
{
    return g->offsets_n + HASH_COUNT(g->pending) + HASH_COUNT(ledger_next_start(g, NULL)) +
           HASH_COUNT(ledger_next_record(g, NULL));
}

static void decode_key(struct slice bytes, struct coordinator_key *key)
{
    struct reader r = reader_of(bytes);
    coordinator_key_decode(&r, 0, NULL, key);
    ASSERT(reader_ok(&r)); /* it was read when it was applied */
}

void ledger_keys_fill(const struct ledger_group *g, struct coordinator_key *keys)
{
    uint32_t n = 0;
    for (const struct ledger_topic *t = NULL; (t = ledger_next_topic(g, t)) != NULL;)
        for (uint32_t i = t->offsets_n; i-- > 0;)
            keys[n++] = (struct coordinator_key){
                .kind = COORDINATOR_KEY_OFFSET_COMMIT,
                .offset_commit = { g->id, t->name, t->offsets[i].partition },
            };
    for (const struct pending_key *k = g->pending; k != NULL; k = k->hh.next)
        decode_key(k->key, &keys[n++]);
    for (const struct ledger_record *r = NULL; (r = ledger_next_start(g, r)) != NULL;)
        keys[n++] = ledger_record_key(r);
    for (const struct ledger_record *r = NULL; (r = ledger_next_record(g, r)) != NULL;)
        keys[n++] = ledger_record_key(r);
}
