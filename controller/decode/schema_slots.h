/* Remembers which schema is in which slot of the helper process. When all slots are taken, a new
 * schema replaces a random one. Replacing the oldest would miss every time if records use slightly
 * more schemas in turn than there are slots.
 *
 * Owned by struct schema_decoder. Pure. */
#ifndef FLOTILLA_DECODE_SCHEMA_SLOTS_H
#define FLOTILLA_DECODE_SCHEMA_SLOTS_H

#include "common/base/array.h"
#include "common/base/hash_table.h"
#include "controller/decode/schema_cache.h"

struct schema_slot {
    uint32_t number;
    enum data_format format;
    bool has_choices; /* see HELPER_HAS_CHOICES; its user sets it */
    /* private */
    char key[SCHEMA_KEY_SIZE];
    UT_hash_handle hh;
};

struct schema_slots {
    uint32_t capacity; /* set it, and zero the others */
    /* private */
    ARRAY_OF(struct schema_slot *) by_number;
    struct schema_slot *by_key, *empty;
    uint32_t random;
};

/* NULL if the schema is in no slot. */
struct schema_slot *schema_slots_find(const struct schema_slots *s, const char *key);
uint32_t schema_slots_used(const struct schema_slots *s);
/* Returns the number of an empty slot, and makes one if needed. */
uint32_t schema_slots_vacate(struct schema_slots *s);
/* Fills the slot that schema_slots_vacate returns. */
struct schema_slot *schema_slots_fill(struct schema_slots *s, const char *key,
                                      enum data_format format);
/* Empties all slots, and frees their memory. */
void schema_slots_clear(struct schema_slots *s);

#endif
