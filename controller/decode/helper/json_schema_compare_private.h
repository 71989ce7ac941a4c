/* What the files of the JSON Schema checker share. Everywhere, a NULL schema accepts every document,
 * and `kinds` restricts a question to those kinds of values. */
#ifndef FLOTILLA_DECODE_HELPER_JSON_SCHEMA_COMPARE_PRIVATE_H
#define FLOTILLA_DECODE_HELPER_JSON_SCHEMA_COMPARE_PRIVATE_H

#include "controller/decode/helper/json_schema_compare.h"
#include "controller/decode/helper/json_schema_keywords.h"
#include "controller/decode/helper/schema_json.h"

/* The context of the comparison. */
struct json_schema_pair {
    struct json_schema reader, writer;
    bool has_equal_documents;
};

/* For i from 0 to n - 1, gives each index below n once: hint, hint - 1, hint + 1 and so on. */
static inline size_t index_near(size_t hint, size_t i, size_t n)
{
    return (i % 2 == 0 ? hint + i / 2 : hint + n - (i + 1) / 2) % n;
}

/* ---- json_schema_relations.c: these report nothing ---- */

/* The target of a schema's "$ref", or NULL. */
const json_t *json_schema_target(const struct comparison *c, const json_t *schema);
/* Follows references that stand alone. Never NULL. */
const json_t *json_schema_resolved(const struct comparison *c, const json_t *schema);
/* The kinds that "type", "enum" and "const" leave. */
unsigned json_schema_kinds(const json_t *schema);
/* The i-th value of "const" or else of "enum", or NULL behind the last. */
const json_t *json_schema_listed(const json_t *schema, size_t i);
/* Searches outward from index `hint`, so that comparing two similar lists takes linear time. */
bool json_list_contains(const json_t *list, const json_t *value, size_t hint);
/* Whether they differ at most in annotations, also behind their references. */
bool json_schema_same(struct comparison *c, const json_t *a, const json_t *b);
bool json_schema_same_keyword(struct comparison *c, const json_t *a, const json_t *b,
                              const char *name);
/* Whether it is certain that no document passes both. */
bool json_schema_disjoint(struct comparison *c, const json_t *a, const json_t *b, unsigned kinds);
/* A quick proof of the same for objects: `a` requires a property that `b` forbids, or for which it
 * lists other values. *hint remembers that property for the next call. */
bool json_schema_has_discriminator(const struct comparison *c, const json_t *a, const json_t *b,
                                   size_t *hint);

/* ---- whether the writer's documents pass the reader, or one group of its keywords ---- */

bool json_schema_accepts(struct comparison *c, const json_t *reader, const json_t *writer,
                         unsigned kinds);
bool json_schema_accepts_values(struct comparison *c, const json_t *reader, const json_t *writer,
                                unsigned kinds);
bool json_schema_accepts_items(struct comparison *c, const json_t *reader, const json_t *writer);
bool json_schema_accepts_properties(struct comparison *c, const json_t *reader,
                                    const json_t *writer);

#endif
