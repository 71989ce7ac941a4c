#include "controller/decode/helper/schema_json.h"

#include <stdio.h>

#include "common/base/order.h"

static json_t *load(struct slice text, size_t flags, json_error_t *error)
{
    return json_loadb((const char *)text.at, text.n, JSON_DECODE_ANY | JSON_ALLOW_NUL | flags,
                      error);
}

json_t *schema_json_parse(struct slice text, struct err *err)
{
    json_error_t error;
    json_t *json = load(text, 0, &error);
    if (json == NULL && json_error_code(&error) == json_error_numeric_overflow)
        json = load(text, JSON_DECODE_INT_AS_REAL, &error);
    if (json == NULL) err_set(err, "it is not valid JSON: %s (line %d)", error.text, error.line);
    return json;
}

/* The size of the comment that begins the text, or 0. */
static size_t comment_bytes(struct slice text)
{
    if (text.n < 2 || text.at[0] != '/') return 0;
    if (text.at[1] == '/') {
        size_t n = 2;
        while (n < text.n && text.at[n] != '\n' && text.at[n] != '\r') n++;
        return n;
    }
    const uint8_t *end = text.at[1] == '*' ? memmem(text.at + 2, text.n - 2, "*/", 2) : NULL;
    return end != NULL ? (size_t)(end - text.at) + 2 : 0;
}

struct printer schema_json_without_comments(struct slice text)
{
    struct printer out = { 0 };
    bool is_in_string = false;
    size_t printed = 0;
    printer_reset(&out, SIZE_MAX);
    for (size_t i = 0; i < text.n;) {
        if (is_in_string || text.at[i] != '/') {
            is_in_string ^= text.at[i] == '"';
            i += text.at[i] == '\\' ? 2 : 1;
            continue;
        }
        size_t end = i + comment_bytes(slice_of(text.at + i, text.n - i));
        if (end == i) break; /* the parser reports it */
        print_raw(&out, slice_of(text.at + printed, i - printed));
        for (; i < end; i++) print_char(&out, text.at[i] == '\n' ? '\n' : ' ');
        printed = end;
    }
    if (printed < text.n) print_raw(&out, slice_of(text.at + printed, text.n - printed));
    return out;
}

bool schema_json_is_exact(struct slice text)
{
    json_t *json = load(text, 0, NULL);
    bool is_exact = json != NULL;
    json_decref(json);
    return is_exact;
}

json_t *schema_json_parse_unrounded(struct slice text)
{
    enum { SAFE_DIGITS = 18 };
    struct printer out = { 0 };
    bool is_in_string = false;
    printer_reset(&out, SIZE_MAX);
    for (size_t i = 0, n; i < text.n; i += n) {
        bool is_integer = true;
        for (n = 0;
             !is_in_string && i + n < text.n && strchr("-0123456789.eE+", text.at[i + n]) != NULL;
             n++)
            is_integer &= strchr(".eE", text.at[i + n]) == NULL;
        bool is_long = is_integer && n > SAFE_DIGITS;
        if (n == 0) n = text.at[i] == '\\' ? 2 : 1;
        is_in_string ^= text.at[i] == '"';
        if (is_long) print_raw(&out, slice_of_text("\"\\u0000"));
        print_raw(&out, slice_of(text.at + i, n));
        if (is_long) print_char(&out, '"');
    }
    json_t *json = load(printer_text(&out), 0, NULL);
    printer_close(&out);
    return json;
}

void schema_json_sort_names(const char **names, size_t n)
{
    if (n > 1) qsort((void *)names, n, sizeof *names, order_texts);
}

static void print_object(const json_t *object, enum member_order order, struct printer *out)
{
    ARRAY_OF(const char *) names = { 0 };
    const char *name;
    json_t *value;
    json_object_foreach((json_t *)object, name, value)
    {
        ARRAY_APPEND(&names, name);
    }
    if (order == MEMBERS_SORTED) schema_json_sort_names(names.at, names.n);
    print_open(out, '{');
    for (size_t i = 0; i < names.n; i++) {
        print_name(out, slice_of_text(names.at[i]));
        schema_json_print(json_object_get(object, names.at[i]), order, out);
    }
    print_char(out, '}');
    ARRAY_FREE(&names);
}

static void print_real(double value, struct printer *out)
{
    if (value > -0x1p63 && value < 0x1p63 && value == (double)(int64_t)value)
        print_int(out, (int64_t)value);
    else
        print_float(out, value, sizeof value);
}

void schema_json_print(const json_t *json, enum member_order order, struct printer *out)
{
    switch (json_typeof(json)) {
    case JSON_OBJECT: print_object(json, order, out); break;
    case JSON_ARRAY:
        print_open(out, '[');
        for (size_t i = 0; i < json_array_size(json); i++)
            schema_json_print(json_array_get(json, i), order, out);
        print_char(out, ']');
        break;
    case JSON_STRING:
        print_string(out, slice_of(json_string_value(json), json_string_length(json)));
        break;
    case JSON_INTEGER: print_int(out, json_integer_value(json)); break;
    case JSON_REAL: print_real(json_real_value(json), out); break;
    case JSON_TRUE: print_literal(out, "true"); break;
    case JSON_FALSE: print_literal(out, "false"); break;
    case JSON_NULL: print_literal(out, "null"); break;
    }
}

long double schema_json_number(const json_t *number)
{
    if (json_is_integer(number)) return (long double)json_integer_value(number);
    return json_real_value(number);
}

bool schema_json_equal(const json_t *a, const json_t *b)
{
    if (json_is_number(a) && json_is_number(b))
        return schema_json_number(a) == schema_json_number(b);
    if (json_is_array(a) && json_is_array(b)) {
        for (size_t i = 0; i < json_array_size(a); i++)
            if (!schema_json_equal(json_array_get(a, i), json_array_get(b, i))) return false;
        return json_array_size(a) == json_array_size(b);
    }
    if (json_is_object(a) && json_is_object(b)) {
        const char *name;
        json_t *value;
        json_object_foreach((json_t *)a, name, value)
        {
            if (!schema_json_equal(value, json_object_get(b, name))) return false;
        }
        return json_object_size(a) == json_object_size(b);
    }
    return a == b || json_equal(a, b);
}

struct address_key address_key_of(const void *address)
{
    struct address_key key;
    snprintf(key.text, sizeof key.text, "%p", address);
    return key;
}
