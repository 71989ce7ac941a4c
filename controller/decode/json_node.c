#include "controller/decode/json_node.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/utf8.h"
#include "controller/decode/decimal.h"
#include "controller/decode/json_tree.h"
#include "controller/decode/printer.h"

enum { NAME_BYTES_SHOWN = 80, PATH_BYTES_SHOWN = 200, VALUE_BYTES_SHOWN = 48 };

const struct json_node *json_node_member(const struct json_node *object, const char *name)
{
    return json_tree_member(object, slice_of_text(name));
}

/* ---- errors ---- */

static struct slice shortened(struct slice text, size_t bytes_max)
{
    if (text.n > bytes_max) text.n = bytes_max;
    return slice_of(text.at, utf8_valid_bytes(text));
}

static void print_path(const struct json_node *node, struct printer *out)
{
    if (node->parent == NULL) return;
    print_path(node->parent, out);
    if (node->name == NULL) {
        print_char(out, '[');
        print_uint(out, node->index);
        print_char(out, ']');
        return;
    }
    if (node->parent->parent != NULL) print_char(out, '.');
    print_raw(out, shortened(json_tree_name(node), NAME_BYTES_SHOWN));
}

bool json_node_fail(const struct json_node *node, struct err *err, const char *format, ...)
{
    struct printer printed = { 0 };
    va_list arguments;
    if (err == NULL) return false;
    va_start(arguments, format);
    vsnprintf(err->text, sizeof err->text, format, arguments);
    va_end(arguments);
    if (node->parent == NULL) return false;
    printer_reset(&printed, SIZE_MAX);
    print_path(node, &printed);
    struct slice path = printer_text(&printed);
    size_t skipped = path.n > PATH_BYTES_SHOWN ? path.n - PATH_BYTES_SHOWN : 0;
    err_wrap(err, "field %s%.*s", skipped > 0 ? "..." : "", (int)(path.n - skipped),
             (const char *)path.at + skipped);
    printer_close(&printed);
    return false;
}

bool json_node_fail_expected(const struct json_node *node, const char *wanted, struct err *err)
{
    struct slice found = shortened(json_tree_source(node), VALUE_BYTES_SHOWN);
    return json_node_fail(node, err, "expected %.200s, but found %.*s%s", wanted, (int)found.n,
                          (const char *)found.at, found.n < node->source_bytes ? "..." : "");
}

bool json_node_fail_missing(const struct json_node *object, const char *name, struct err *err)
{
    struct json_node absent = { .parent = object,
                                .name = name,
                                .name_bytes = (uint32_t)strlen(name) };
    return json_node_fail(&absent, err, "it is missing, and the schema requires it");
}

/* ---- numbers ---- */

static bool read_integer(const struct json_node *node, uint64_t negative_max, uint64_t max,
                         uint64_t *bits, struct err *err)
{
    char wanted[80];
    struct decimal d;
    if (decimal_parse(json_tree_text(node), &d) && decimal_magnitude(&d, bits) &&
        *bits <= (d.sign < 0 ? negative_max : max)) {
        if (d.sign < 0) *bits = 0 - *bits;
        return true;
    }
    snprintf(wanted, sizeof wanted, "a whole number from %s%" PRIu64 " to %" PRIu64,
             negative_max > 0 ? "-" : "", negative_max, max);
    return json_node_fail_expected(node, wanted, err);
}

bool json_node_signed(const struct json_node *node, size_t width, int64_t *out, struct err *err)
{
    uint64_t max = width == 4 ? INT32_MAX : INT64_MAX, bits = 0;
    bool is_read = read_integer(node, max + 1, max, &bits, err);
    *out = (int64_t)bits;
    return is_read;
}

bool json_node_unsigned(const struct json_node *node, size_t width, uint64_t *out, struct err *err)
{
    return read_integer(node, 0, width == 4 ? UINT32_MAX : UINT64_MAX, out, err);
}

bool json_node_float(const struct json_node *node, size_t width, double *out, struct err *err)
{
    struct slice text = json_tree_text(node);
    struct decimal d;
    bool is_word = slice_equal_text(text, "NaN") || slice_equal_text(text, "Infinity") ||
                   slice_equal_text(text, "-Infinity");
    if (!is_word && !decimal_parse(text, &d)) return json_node_fail_expected(node, "a number", err);
    char *terminated = strndup(node->text, text.n);
    ASSERT(terminated != NULL);
    *out = width == 4 ? strtof(terminated, NULL) : strtod(terminated, NULL);
    free(terminated);
    if (is_word || isfinite(*out)) return true;
    return json_node_fail_expected(node,
                                   width == 4 ? "a number that fits a float"
                                              : "a number that fits a double",
                                   err);
}
