/* show -- one tree of values, two forms: JSON for programs, tables for people. A command builds the
 * tree; which of its keys become columns, and in which order, is said here in one line each. */
#ifndef FLOTILLA_CLI_SHOW_H
#define FLOTILLA_CLI_SHOW_H

#include <jansson.h>
#include <stddef.h>

#include "common/base/slice.h"
#include "common/base/uuid.h"

enum column_form {
    COLUMN_TEXT,
    COLUMN_NUMBER, /* to the right */
    COLUMN_PROSE,  /* words for people: the last columns */
};

struct column {
    const char *heading; /* NULL ends a table's columns */
    const char *key;
    enum column_form form;
};

/* `rows` is an array of objects. Text from malloc. Lists are joined with commas, null and missing
 * keys are "-". A column of prose is empty where a row has nothing to say, and left out where none
 * has. Nothing is cut or wrapped: a long line is better than half a word. Unprintable
 * characters are escaped. */
char *show_table(const json_t *rows, const struct column *columns);
/* Indented JSON with a newline, from malloc. */
char *show_json(const json_t *tree);

/* Values of a tree. show_text keeps UTF-8 as it is. Other bytes, and text that looks like their
 * replacement, become $'a\xff' (escape_quote), so different names always give different values. */
json_t *show_text(struct slice text);     /* a null slice becomes null */
json_t *show_nonempty(struct slice text); /* an empty one becomes null too */
json_t *show_positive(int64_t number);    /* or null */
json_t *show_uuid(struct uuid id);        /* a zero one becomes null */
json_t *show_id(int64_t id);              /* negative becomes null */
json_t *show_time(int64_t time_ms);       /* as 2026-01-31T12:00:00Z; null unless it is positive */
/* The bytes of a JSON string, which may contain NUL. */
struct slice show_string(const json_t *string);
/* The rows in the byte order of their strings under `key`. */
json_t *show_sorted(json_t *take_rows, const char *key);
/* "1.5 GiB", for tables. Returns out. */
const char *show_bytes(uint64_t bytes, char out[16]);

/* Members of an object. One that is missing or has another type reads as NULL or 0. */
static inline const char *tree_text(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

static inline json_int_t tree_number(const json_t *object, const char *key)
{
    return json_integer_value(json_object_get(object, key));
}

void tree_put(json_t *object, const char *key, json_t *take_value);
void tree_put_number(json_t *object, const char *key, uint64_t number);

#endif
