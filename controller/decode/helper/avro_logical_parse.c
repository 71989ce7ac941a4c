#include "controller/decode/helper/avro_logical_parse.h"

#include <ctype.h>
#include <time.h>

#include "common/base/hex.h"
#include "common/base/uuid.h"
#include "controller/decode/decimal.h"

enum { SECONDS_PER_DAY = 86400 };
/* More than avro_logical.c prints. A byte holds more than two digits. */
enum { DECIMAL_DIGITS_MAX = 800, DECIMAL_BYTES_MAX = DECIMAL_DIGITS_MAX / 2 };

/* ---- dates and times ---- */

/* It keeps its first error. */
struct scanner {
    const char *at, *end;
    bool is_malformed, is_too_precise;
};

static bool take(struct scanner *s, char c)
{
    bool is_next = s->at < s->end && toupper((uint8_t)*s->at) == c;
    s->at += is_next;
    return is_next;
}

static void expect(struct scanner *s, char c)
{
    s->is_malformed |= !take(s, c);
}

static bool is_at_digit(const struct scanner *s)
{
    return s->at < s->end && isdigit((uint8_t)*s->at);
}

static int scan_number(struct scanner *s, int digits, int max)
{
    int value = 0;
    for (; digits > 0 && is_at_digit(s); digits--) value = value * 10 + (*s->at++ - '0');
    s->is_malformed |= digits > 0 || value > max;
    return value;
}

/* These four return seconds. */
static int64_t scan_date(struct scanner *s)
{
    struct tm date = { .tm_year = scan_number(s, 4, 9999) - 1900 };
    expect(s, '-');
    int month = date.tm_mon = scan_number(s, 2, 12) - 1;
    expect(s, '-');
    date.tm_mday = scan_number(s, 2, 31);
    int64_t seconds = timegm(&date);
    s->is_malformed |= date.tm_mon != month; /* timegm moves 30 February to March */
    return seconds;
}

static int64_t scan_hour_and_minute(struct scanner *s)
{
    int64_t hours = scan_number(s, 2, 23);
    expect(s, ':');
    return (hours * 60 + scan_number(s, 2, 59)) * 60;
}

static int64_t scan_time(struct scanner *s)
{
    int64_t seconds = scan_hour_and_minute(s);
    expect(s, ':');
    return seconds + scan_number(s, 2, 59);
}

static int64_t scan_zone(struct scanner *s)
{
    if (take(s, 'Z')) return 0;
    if (take(s, '-')) return -scan_hour_and_minute(s);
    expect(s, '+');
    return scan_hour_and_minute(s);
}

static int64_t scan_fraction(struct scanner *s, int32_t digits)
{
    int64_t fraction = 0;
    if (!take(s, '.')) return 0;
    s->is_malformed |= !is_at_digit(s);
    for (; digits > 0; digits--) fraction = fraction * 10 + (is_at_digit(s) ? *s->at++ - '0' : 0);
    while (is_at_digit(s)) s->is_too_precise |= *s->at++ != '0';
    return fraction;
}

static __int128_t scan_temporal(struct scanner *s, const struct avro_type *type)
{
    __int128_t value = type->logical == AVRO_TIME ? 0 : scan_date(s);
    if (type->logical == AVRO_DATE) return value / SECONDS_PER_DAY;
    if (type->logical != AVRO_TIME && !take(s, ' ')) expect(s, 'T');
    value += scan_time(s);
    int64_t fraction = scan_fraction(s, type->scale);
    if (type->logical == AVRO_TIMESTAMP) value -= scan_zone(s);
    for (int32_t i = 0; i < type->scale; i++) value *= 10;
    return value + fraction;
}

bool avro_logical_parse_number(const struct avro_type *type, const struct json_node *node,
                               int64_t *out, struct err *err)
{
    static const char *const wanted[] = {
        [AVRO_DATE] = "a date such as \"2026-01-31\"",
        [AVRO_TIME] = "a time such as \"23:59:01.005\"",
        [AVRO_TIMESTAMP] = "a time with a zone, such as \"2026-01-31T12:00:00Z\"",
        [AVRO_LOCAL_TIMESTAMP] = "a time without a zone, such as \"2026-01-31T12:00:00\"",
    };
    if (type->logical == AVRO_PLAIN || node->kind == JSON_NODE_NUMBER)
        return json_node_signed(node, type->kind == AVRO_INT ? 4 : 8, out, err);
    struct scanner s = { .at = node->text, .end = node->text + node->text_bytes };
    __int128_t value = scan_temporal(&s, type);
    if (s.is_malformed || s.at < s.end)
        return json_node_fail_expected(node, wanted[type->logical], err);
    if (s.is_too_precise)
        return json_node_fail(node, err, "its seconds can have only %d decimal places",
                              type->scale);
    if (value < INT64_MIN || value > INT64_MAX)
        return json_node_fail_expected(node, "a time between the years 1678 and 2261", err);
    *out = (int64_t)value;
    return true;
}

/* ---- decimals ---- */

/* The first `digits` digits as a big-endian two's complement, in as few bytes as possible. */
static struct slice unscaled_bytes(const struct decimal *d, int64_t digits,
                                   uint8_t bytes[DECIMAL_BYTES_MAX + 1])
{
    size_t n = (size_t)digits / 2 + 1, position = 0, first = 0;
    memset(bytes, 0, n);
    for (; digits > 0; digits--) {
        int carry = d->sign * (int)decimal_next_digit(d, &position);
        for (size_t i = n; i-- > 0;) {
            carry += bytes[i] * 10;
            bytes[i] = (uint8_t)carry;
            carry = (carry - bytes[i]) / 256;
        }
    }
    while (first + 1 < n && bytes[first] == (bytes[first + 1] >= 0x80 ? 0xff : 0)) first++;
    return slice_of(bytes + first, n - first);
}

/* A big-decimal keeps the zeros at the end of 1.50. */
static int64_t written_scale(struct slice text, const struct decimal *d)
{
    const uint8_t *point = memchr(text.at, '.', text.n);
    if (!d->is_plain) return decimal_places(d) > 0 ? decimal_places(d) : 0;
    return point != NULL ? text.at + text.n - point - 1 : 0;
}

static bool parse_decimal(const struct avro_type *type, const struct json_node *node,
                          struct printer *out, struct err *err)
{
    uint8_t bytes[DECIMAL_BYTES_MAX + 1];
    struct decimal d;
    bool is_big = type->logical == AVRO_BIG_DECIMAL;
    if (!decimal_parse(json_tree_text(node), &d))
        return json_node_fail_expected(node, "a decimal number such as \"12.50\"", err);
    int64_t scale = is_big ? written_scale(json_tree_text(node), &d) : type->scale;
    int64_t digits = d.sign == 0 ? 0 : d.exponent + scale;
    bool has_precision = !is_big && type->precision > 0 && type->precision < DECIMAL_DIGITS_MAX;
    int32_t precision = has_precision ? type->precision : DECIMAL_DIGITS_MAX;
    if (decimal_places(&d) > scale || digits > precision)
        return json_node_fail(node, err, "it can have only %d digits, %d of them after the point",
                              precision, (int)scale);
    struct slice unscaled = unscaled_bytes(&d, digits, bytes);
    if (is_big) print_varint(out, (int64_t)unscaled.n);
    for (size_t n = unscaled.n; n < type->size_bytes && !out->is_full; n++)
        print_char(out, d.sign < 0 ? '\xff' : '\0');
    print_raw(out, unscaled);
    if (is_big) print_varint(out, scale);
    return true;
}

/* ---- other bytes ---- */

static bool parse_duration(const struct json_node *node, struct printer *out, struct err *err)
{
    static const char *const names[] = { "months", "days", "milliseconds" };
    for (size_t i = 0; i < 3; i++) {
        const struct json_node *member = json_node_member(node, names[i]);
        uint64_t value;
        if (member == NULL || node->children_n != 3)
            return json_node_fail_expected(node, "an object of months, days and milliseconds", err);
        if (!json_node_unsigned(member, 4, &value, err)) return false;
        print_little_endian(out, value, 4);
    }
    return true;
}

static bool parse_uuid(const struct json_node *node, struct printer *out, struct err *err)
{
    uint8_t bytes[16];
    if (!uuid_from_hex(json_tree_string(node), bytes))
        return json_node_fail_expected(node, "a UUID", err);
    print_raw(out, slice_of(bytes, sizeof bytes));
    return true;
}

static bool is_hex(struct slice text)
{
    if (text.n < 2 || text.n % 2 != 0 || memcmp(text.at, "0x", 2) != 0) return false;
    for (size_t i = 2; i < text.n; i++)
        if (hex_digit(text.at[i]) < 0) return false;
    return true;
}

bool avro_logical_parse_bytes(const struct avro_type *type, const struct json_node *node,
                              struct printer *out, struct err *err)
{
    struct slice text = json_tree_string(node);
    if (is_hex(text)) {
        for (const uint8_t *at = text.at + 2; at < text.at + text.n; at += 2)
            print_char(out, (char)hex_byte(at));
        return true;
    }
    switch (type->logical) {
    case AVRO_DECIMAL:
    case AVRO_BIG_DECIMAL: return parse_decimal(type, node, out, err);
    case AVRO_DURATION: return parse_duration(node, out, err);
    case AVRO_UUID: return parse_uuid(node, out, err);
    default: return json_node_fail_expected(node, "bytes in hex, such as \"0x00ff\"", err);
    }
}
