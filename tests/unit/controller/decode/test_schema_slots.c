#include <stdio.h>

#include "controller/decode/schema_slots.h"
#include "tests/lib/c/test.h"

TEST(slightly_more_schemas_than_slots_in_turn_are_mostly_found_in_their_own_slots)
{
    enum { SLOTS = 250, SCHEMAS = 260, RECORDS = 10000 };
    struct schema_slots slots = { .capacity = SLOTS };
    int loaded[SLOTS] = { 0 }, loads = 0;
    for (int i = 0; i < RECORDS; i++) {
        char key[SCHEMA_KEY_SIZE];
        snprintf(key, sizeof key, "%d", i % SCHEMAS);
        if (schema_slots_find(&slots, key) == NULL) {
            loaded[schema_slots_vacate(&slots)] = i % SCHEMAS;
            schema_slots_fill(&slots, key, FORMAT_AVRO);
            loads++;
        }
        assert_int_equal(loaded[schema_slots_find(&slots, key)->number], i % SCHEMAS);
    }
    assert_int_equal(schema_slots_used(&slots), SLOTS);
    assert_in_range(loads, SCHEMAS, RECORDS / 8);
    schema_slots_clear(&slots);
}
