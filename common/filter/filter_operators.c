/* Compiles one element of a key's array: a value, or an object with an operator. The reasons for a
 * refusal are Amazon's, because applications and their tests compare them. */
#include <stdlib.h>

#include "common/base/decimal.h"
#include "common/base/json_scan.h"
#include "common/base/utf8.h"
#include "common/filter/filter_impl.h"

struct compiler {
    struct filter_test *out;
    size_t *points;
    struct arena *arena;
    struct err *err;
};

static bool is_scalar(struct slice json)
{
    return json.at[0] != '{' && json.at[0] != '[';
}

/* It has no form if `json` is null or no scalar. */
static struct filter_value value_of(const struct compiler *c, struct slice json)
{
    return json.n > 0 && is_scalar(json) ? filter_value_of_json(json, c->arena)
                                         : (struct filter_value){ 0 };
}

static bool read_operand_string(const struct compiler *c, const char *name, struct slice json,
                                struct slice *out)
{
    *out = value_of(c, json).string;
    return !slice_is_null(*out) || filter_refuse(c->err, "%s match pattern must be a string", name);
}

/* ---- strings ---- */

static bool compile_prefix(const struct compiler *c, struct slice json)
{
    *c->out = (struct filter_test){ FILTER_TEST_PATTERN, .pattern.n = 2 };
    return read_operand_string(c, "prefix", json, &c->out->pattern.parts[0]);
}

static bool compile_suffix(const struct compiler *c, struct slice json)
{
    *c->out = (struct filter_test){ FILTER_TEST_PATTERN, .pattern.n = 2 };
    return read_operand_string(c, "suffix", json, &c->out->pattern.parts[1]);
}

static bool compile_any_case(const struct compiler *c, struct slice json)
{
    *c->out = (struct filter_test){ .kind = FILTER_TEST_ANY_CASE };
    return read_operand_string(c, "equals-ignore-case", json, &c->out->any_case);
}

static bool compile_wildcard(const struct compiler *c, struct slice json)
{
    struct slice text;
    if (!read_operand_string(c, "wildcard", json, &text)) return false;
    *c->out = (struct filter_test){ .kind = FILTER_TEST_PATTERN };
    uint8_t *to = arena_alloc(c->arena, text.n);
    struct slice *parts = c->out->pattern.parts;
    size_t stars = 0;
    parts[0].at = to;
    for (size_t i = 0; i < text.n; i++) {
        if (text.at[i] == '*') {
            if (stars > 0 && parts[stars].n == 0)
                return filter_refuse(c->err, "Consecutive wildcard characters at pos %zu", i - 1);
            if (stars == FILTER_WILDCARDS_MAX)
                return filter_refuse(c->err, "A pattern can not have more than %d wildcards",
                                     FILTER_WILDCARDS_MAX);
            parts[++stars].at = to;
            continue;
        }
        bool is_escaped = text.at[i] == '\\';
        i += is_escaped;
        if (is_escaped && (i == text.n || (text.at[i] != '*' && text.at[i] != '\\')))
            return filter_refuse(c->err, "Invalid escape character at pos %zu", i - 1);
        *to++ = text.at[i];
        parts[stars].n++;
    }
    c->out->pattern.n = stars + 1;
    *c->points += stars > 1 ? 3 * stars : stars;
    return true;
}

static bool compile_cidr(const struct compiler *c, struct slice json)
{
    struct slice text;
    *c->out = (struct filter_test){ .kind = FILTER_TEST_NETWORK };
    if (!read_operand_string(c, "prefix", json, &text))
        return false; /* Amazon names that operator. */
    const uint8_t *slash = memchr(text.at, '/', text.n);
    struct slice address = slice_take(&text, slash != NULL ? (size_t)(slash - text.at) : text.n);
    if (!slice_take_prefix(&text, "/") || slice_contains(text, '/'))
        return filter_refuse(c->err, "Malformed CIDR, one '/' required");
    int64_t bits = slice_decimal(text, INT32_MAX);
    if (bits < 0) return filter_refuse(c->err, "Malformed CIDR, mask bits must be an integer");
    struct filter_network *network = &c->out->network;
    if (!filter_address_parse(address, network))
        return filter_refuse(c->err, "Nonstandard IP address: %.*s", FILTER_QUOTE(address));
    network->mask_bits = (size_t)bits;
    return network->mask_bits <= 8 * network->address_bytes ||
           filter_refuse(c->err, "Malformed CIDR, mask bits must be at most %zu",
                         8 * network->address_bytes);
}

/* ---- numbers ---- */

/* Narrows the range by the comparison, whose operand is next in the array. */
static bool take_bound(const struct compiler *c, struct slice comparison, struct slice *rest,
                       filter_number *operand)
{
    struct filter_value v = value_of(c, json_scan_next(rest));
    if (comparison.at[0] == '=') comparison = slice_of_text("equals");
    if (!v.is_number)
        return filter_refuse(c->err, "Value of %.*s must be numeric", FILTER_QUOTE(comparison));
    bool is_strict = comparison.n == 1;
    if (comparison.at[0] != '<') c->out->range.min = v.number + is_strict;
    if (comparison.at[0] != '>') c->out->range.max = v.number - is_strict;
    *operand = v.number;
    return true;
}

static bool is_upper_bound(struct slice comparison)
{
    return slice_equal_text(comparison, "<") || slice_equal_text(comparison, "<=");
}

static bool compile_numeric(const struct compiler *c, struct slice json)
{
    *c->out = (struct filter_test){ FILTER_TEST_RANGE,
                                    .range = { -FILTER_NUMBER_BOUND, FILTER_NUMBER_BOUND } };
    if (json.at[0] != '[') return filter_refuse(c->err, "Value of numeric must be an array.");
    filter_number bottom = 0, top = 0;
    struct slice part = json_scan_next(&json), comparison = value_of(c, part).string;
    if (slice_is_null(part)) part = slice_of_text("]");
    if (slice_is_null(comparison))
        return filter_refuse(c->err, "Invalid member in numeric match: %.*s", FILTER_QUOTE(part));
    bool has_bottom = slice_equal_text(comparison, ">") || slice_equal_text(comparison, ">=");
    if (!has_bottom && !is_upper_bound(comparison) && !slice_equal_text(comparison, "="))
        return filter_refuse(c->err, "Unrecognized numeric range operator: %.*s",
                             FILTER_QUOTE(comparison));
    if (!take_bound(c, comparison, &json, &bottom)) return false;

    part = json_scan_next(&json);
    if (slice_is_null(part)) return true;
    if (!has_bottom) return filter_refuse(c->err, "Too many elements in numeric expression");
    comparison = value_of(c, part).string;
    if (slice_is_null(comparison))
        return filter_refuse(c->err, "Bad value in numeric range: %.*s", FILTER_QUOTE(part));
    if (!is_upper_bound(comparison))
        return filter_refuse(c->err, "Bad numeric range operator: %.*s", FILTER_QUOTE(comparison));
    if (!take_bound(c, comparison, &json, &top)) return false;
    if (bottom >= top) return filter_refuse(c->err, "Bottom must be less than top");
    return slice_is_null(json_scan_next(&json)) ||
           filter_refuse(c->err, "Too many terms in numeric range expression");
}

/* ---- any type ---- */

static bool compile_exists(const struct compiler *c, struct slice json)
{
    *c->out = (struct filter_test){ FILTER_TEST_EXISTS, .is_negated = json.at[0] == 'f' };
    return json.at[0] == 't' || json.at[0] == 'f' ||
           filter_refuse(c->err, "exists match pattern must be either true or false.");
}

/* `json` is a scalar or an array. */
static void compile_one_of(const struct compiler *c, struct slice json)
{
    size_t n = is_scalar(json) ? 1 : filter_count_parts(json);
    struct filter_value *values = arena_array(c->arena, n, sizeof *values);
    bool is_list = !is_scalar(json);
    for (size_t i = 0; i < n; i++) values[i] = value_of(c, is_list ? json_scan_next(&json) : json);
    qsort(values, n, sizeof *values, filter_value_compare);
    *c->out = (struct filter_test){ FILTER_TEST_ONE_OF, .one_of = { values, n } };
}

static bool compile_excluded_values(const struct compiler *c, struct slice json)
{
    compile_one_of(c, json);
    const struct filter_value *values = c->out->one_of.at;
    if (c->out->one_of.n == 0) return filter_refuse(c->err, "Empty arrays are not allowed");
    for (const struct filter_value *v = values; v < values + c->out->one_of.n; v++) {
        if (!v->is_number && slice_is_null(v->string))
            return filter_refuse(
                c->err,
                is_scalar(json)
                    ? "Value of anything-but must be an array or single string/number value."
                    : "Inside anything but list, start|null|boolean is not supported.");
        if (v->is_number != values->is_number)
            return filter_refuse(c->err, "Inside anything but list, either all values are number "
                                         "or string, mixed type is not supported");
    }
    return true;
}

static bool compile_anything_but(const struct compiler *c, struct slice json);

static const struct match_type {
    const char *name;
    bool (*compile)(const struct compiler *c, struct slice json);
    bool can_be_negated;
} match_types[] = {
    { "anything-but", compile_anything_but, .can_be_negated = false },
    { "cidr", compile_cidr, .can_be_negated = false },
    { "equals-ignore-case", compile_any_case, .can_be_negated = false },
    { "exists", compile_exists, .can_be_negated = false },
    { "numeric", compile_numeric, .can_be_negated = false },
    { "prefix", compile_prefix, .can_be_negated = true },
    { "suffix", compile_suffix, .can_be_negated = true },
    { "wildcard", compile_wildcard, .can_be_negated = true },
};

static const struct match_type *find_match_type(struct slice name)
{
    for (size_t i = 0; i < sizeof match_types / sizeof *match_types; i++)
        if (slice_equal_text(name, match_types[i].name)) return &match_types[i];
    return NULL;
}

bool filter_is_operator(struct slice name)
{
    return find_match_type(name) != NULL;
}

enum position { AT_TOP, IN_ANYTHING_BUT };

static bool compile_expression(const struct compiler *c, struct slice json, enum position position)
{
    struct slice name = value_of(c, json_scan_next(&json)).string;
    if (slice_is_null(name)) return filter_refuse(c->err, "Empty objects are not allowed");
    const struct match_type *type = find_match_type(name);
    if (position == IN_ANYTHING_BUT && (type == NULL || !type->can_be_negated))
        return filter_refuse(c->err, "Unsupported anything-but pattern: %.*s", FILTER_QUOTE(name));
    if (type == NULL)
        return filter_refuse(c->err, "Unrecognized match type %.*s", FILTER_QUOTE(name));
    return type->compile(c, json_scan_next(&json)) &&
           (slice_is_null(json_scan_next(&json)) ||
            filter_refuse(c->err, "Only one key allowed in match expression"));
}

static bool compile_anything_but(const struct compiler *c, struct slice json)
{
    bool is_valid = json.at[0] == '{' ? compile_expression(c, json, IN_ANYTHING_BUT)
                                      : compile_excluded_values(c, json);
    c->out->is_negated = true;
    return is_valid;
}

bool filter_test_compile(struct slice json, struct filter_test *out, size_t *points,
                         struct arena *a, struct err *err)
{
    struct compiler c = { out, points, a, err };
    if (json.at[0] == '{') return compile_expression(&c, json, AT_TOP);
    if (json.at[0] == '[')
        return filter_refuse(err, "Match value must be String, number, true, false, or null");
    compile_one_of(&c, json);
    return true;
}
