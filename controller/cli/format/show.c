#include "controller/cli/format/show.h"

#include <inttypes.h>
#include <libsmartcols/libsmartcols.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/base/time_text.h"
#include "controller/cli/format/escape.h"

enum { COLUMNS_MAX = 32 };

/* ---- one cell ---- */

/* libsmartcols loops for ever on a cell whose width it cannot measure. */
static void add_string(struct text *t, enum column_form form, struct slice text)
{
    bool is_odd_name = form != COLUMN_PROSE && !escape_is_printable(text);
    char *escaped = is_odd_name ? escape_quote(text) : escape_line(text);
    text_put(t, escaped);
    free(escaped);
}

static void add_value(struct text *t, enum column_form form, const json_t *value)
{
    size_t i;
    const json_t *item;
    switch (value == NULL ? JSON_NULL : json_typeof(value)) {
    case JSON_NULL: text_add(t, "-"); break;
    case JSON_TRUE: text_add(t, "yes"); break;
    case JSON_FALSE: text_add(t, "no"); break;
    case JSON_STRING: add_string(t, form, show_string(value)); break;
    case JSON_INTEGER: text_add(t, "%" JSON_INTEGER_FORMAT, json_integer_value(value)); break;
    case JSON_REAL: text_add(t, "%g", json_real_value(value)); break;
    case JSON_ARRAY:
        if (json_array_size(value) == 0) text_add(t, "-");
        json_array_foreach(value, i, item)
        {
            if (i > 0) text_add(t, ",");
            add_value(t, form, item);
        }
        break;
    case JSON_OBJECT: text_add(t, "..."); break; /* has a table of its own */
    }
}

static bool is_nothing(const json_t *value)
{
    return value == NULL || json_is_null(value) ||
           (json_is_string(value) && json_string_length(value) == 0);
}

static void fill_cell(struct libscols_line *line, size_t column, enum column_form form,
                      const json_t *value, locale_t *previous)
{
    struct text t = { 0 };
    if (form != COLUMN_PROSE || !is_nothing(value)) add_value(&t, form, value);
    if (*previous == (locale_t)0) *previous = escape_utf8_begin(slice_of(t.at, t.n));
    char *text = text_take(&t);
    int failed = scols_line_refer_data(line, column, text); /* its own from here on */
    ASSERT(failed == 0);
}

/* ---- the table ---- */

static bool says_something(const json_t *rows, const struct column *c)
{
    size_t i;
    const json_t *row;
    if (c->form != COLUMN_PROSE) return true;
    json_array_foreach(rows, i, row)
    {
        if (!is_nothing(json_object_get(row, c->key))) return true;
    }
    return false;
}

/* Returns the argument of escape_utf8_end. */
static locale_t fill(struct libscols_table *table, const json_t *rows, const struct column *columns)
{
    locale_t previous = (locale_t)0;
    size_t i;
    const json_t *row;
    const struct column *shown[COLUMNS_MAX];
    size_t shown_count = 0;
    for (const struct column *c = columns; c->heading != NULL; c++) {
        if (!says_something(rows, c)) continue;
        ASSERT(shown_count < COLUMNS_MAX);
        shown[shown_count++] = c;
        scols_table_new_column(table, c->heading, 0, c->form == COLUMN_NUMBER ? SCOLS_FL_RIGHT : 0);
    }
    json_array_foreach(rows, i, row)
    {
        struct libscols_line *line = scols_table_new_line(table, NULL);
        ASSERT(line != NULL);
        for (size_t at = 0; at < shown_count; at++)
            fill_cell(line, at, shown[at]->form, json_object_get(row, shown[at]->key), &previous);
    }
    return previous;
}

char *show_table(const json_t *rows, const struct column *columns)
{
    char *text = NULL;
    struct libscols_table *table = scols_new_table();
    ASSERT(table != NULL);
    scols_table_enable_noencoding(table, 1); /* add_string has escaped the cells */
    scols_table_set_termforce(table, SCOLS_TERMFORCE_NEVER);
    locale_t previous = fill(table, rows, columns);
    int failed = scols_print_table_to_string(table, &text);
    ASSERT(failed == 0);
    scols_unref_table(table);
    escape_utf8_end(previous);
    struct text out = { 0 };
    if (text != NULL && text[0] != '\0')
        text_add(&out, "%s%s", text, text[strlen(text) - 1] == '\n' ? "" : "\n");
    free(text);
    return text_take(&out);
}

/* jansson escapes the controls below 0x20, but terminals also obey DEL and U+0080 to U+009F. */
static void add_json(struct text *out, const char *json)
{
    for (const char *at = json; *at != '\0'; at++) {
        uint8_t next = (uint8_t)at[1];
        bool is_c1 = (uint8_t)*at == 0xc2 && next < 0xa0;
        if (!is_c1 && *at != 0x7f) continue;
        text_add(out, "%.*s\\u%04X", (int)(at - json), json, is_c1 ? next : 0x7fu);
        at += is_c1;
        json = at + 1;
    }
    text_add(out, "%s\n", json);
}

char *show_json(const json_t *tree)
{
    char *dumped = json_dumps(tree, JSON_INDENT(2) | JSON_ENCODE_ANY);
    struct text out = { 0 };
    ASSERT(dumped != NULL);
    add_json(&out, dumped);
    free(dumped);
    return text_take(&out);
}

/* ---- values ---- */

json_t *show_text(struct slice text)
{
    if (slice_is_null(text)) return json_null();
    json_t *value = escape_looks_quoted(text) ? NULL : json_stringn((const char *)text.at, text.n);
    if (value != NULL) return value;
    char *quoted = escape_quote(text);
    value = json_string(quoted);
    free(quoted);
    return value;
}

struct slice show_string(const json_t *string)
{
    return slice_of(json_string_value(string), json_string_length(string));
}

json_t *show_uuid(struct uuid id)
{
    char text[UUID_TEXT_SIZE];
    if (uuid_is_zero(id)) return json_null();
    uuid_to_text(id, text);
    return json_string(text);
}

json_t *show_time(int64_t time_ms)
{
    return time_ms > 0 ? json_string(time_text_of(time_ms).text) : json_null();
}

json_t *show_nonempty(struct slice text)
{
    return text.n > 0 ? show_text(text) : json_null();
}

json_t *show_positive(int64_t number)
{
    return number > 0 ? json_integer(number) : json_null();
}

void tree_put(json_t *object, const char *key, json_t *take_value)
{
    json_object_set_new(object, key, take_value);
}

void tree_put_number(json_t *object, const char *key, uint64_t number)
{
    json_object_set_new(object, key, json_integer((json_int_t)number));
}

json_t *show_id(int64_t id)
{
    return id < 0 ? json_null() : json_integer(id);
}

struct sorted_row {
    struct slice key;
    json_t *row;
};

static int compare_rows(const void *a, const void *b)
{
    return slice_compare(((const struct sorted_row *)a)->key, ((const struct sorted_row *)b)->key);
}

json_t *show_sorted(json_t *take_rows, const char *key)
{
    size_t n = json_array_size(take_rows);
    struct sorted_row *rows = calloc(n + 1, sizeof *rows);
    ASSERT(rows != NULL);
    for (size_t i = 0; i < n; i++) {
        rows[i].row = json_array_get(take_rows, i);
        rows[i].key = show_string(json_object_get(rows[i].row, key));
    }
    qsort(rows, n, sizeof *rows, compare_rows);
    json_t *out = json_array();
    for (size_t i = 0; i < n; i++) json_array_append(out, rows[i].row);
    free(rows);
    json_decref(take_rows);
    return out;
}

const char *show_bytes(uint64_t bytes, char out[16])
{
    static const char *const units[] = { "B", "KiB", "MiB", "GiB", "TiB", "PiB" };
    size_t unit = 0;
    double n = (double)bytes;
    for (; n >= 1024 && unit + 1 < sizeof units / sizeof units[0]; unit++) n /= 1024;
    snprintf(out, 16, n < 10 && unit > 0 ? "%.1f %s" : "%.0f %s", n, units[unit]);
    return out;
}
