#include "controller/decode/helper/avro_logical.h"

#include "common/base/uuid.h"
#include "controller/decode/scalar.h"
#include "proto/wire.h"

enum { SECONDS_PER_DAY = 86400, DATE_CHARACTERS = 10 };
/* Conversion takes quadratic time. A byte holds less than three decimal digits. */
enum { DECIMAL_BYTES_MAX = 128, DECIMAL_DIGITS_MAX = 3 * DECIMAL_BYTES_MAX };

bool avro_logical_print_number(const struct avro_type *type, int64_t value, struct printer *out)
{
    char text[SCALAR_TEXT_SIZE + 1];
    int64_t per_second = 1;
    if (type->logical == AVRO_PLAIN) return false;
    for (int32_t i = 0; i < type->scale; i++) per_second *= 10;
    int64_t seconds = value / per_second, fraction = value % per_second;
    if (fraction < 0) {
        seconds--;
        fraction += per_second;
    }
    if (type->logical == AVRO_DATE) seconds *= SECONDS_PER_DAY; /* it is an int, so this fits */
    if (type->logical == AVRO_TIME && (seconds < 0 || seconds >= SECONDS_PER_DAY)) return false;
    if (!scalar_time_text(seconds, (uint32_t)fraction, type->scale, text)) return false;
    if (type->logical == AVRO_DATE) text[DATE_CHARACTERS] = '\0';
    if (type->logical == AVRO_TIMESTAMP) memcpy(text + strlen(text), "Z", 2);
    print_string(out, slice_of_text(text + (type->logical == AVRO_TIME ? DATE_CHARACTERS + 1 : 0)));
    return true;
}

/* These two work in place on a big-endian number. */
static void negate(uint8_t *bytes, size_t n)
{
    unsigned carry = 1;
    for (size_t i = n; i-- > 0; carry >>= 8) {
        carry += (uint8_t)~bytes[i];
        bytes[i] = (uint8_t)carry;
    }
}

static unsigned divide_by_ten(uint8_t *bytes, size_t n, bool *is_zero)
{
    unsigned rest = 0;
    *is_zero = true;
    for (size_t i = 0; i < n; i++) {
        rest = rest << 8 | bytes[i];
        bytes[i] = (uint8_t)(rest / 10);
        rest %= 10;
        *is_zero &= bytes[i] == 0;
    }
    return rest;
}

/* A decimal is printed as a string, because most readers of JSON would round a number. */
static bool print_decimal(struct slice unscaled, int32_t scale, struct printer *out)
{
    uint8_t magnitude[DECIMAL_BYTES_MAX];
    char text[DECIMAL_DIGITS_MAX + sizeof "-0."], *end = text + sizeof text, *at = end;
    if (unscaled.n == 0 || unscaled.n > DECIMAL_BYTES_MAX || scale > DECIMAL_DIGITS_MAX ||
        scale < -DECIMAL_DIGITS_MAX)
        return false;
    bool is_negative = unscaled.at[0] >= 0x80, is_zero = false;
    memcpy(magnitude, unscaled.at, unscaled.n);
    if (is_negative) negate(magnitude, unscaled.n);
    for (int32_t digits = 0; !is_zero || digits <= scale; digits++) {
        if (digits == scale && scale > 0) *--at = '.';
        *--at = (char)('0' + divide_by_ten(magnitude, unscaled.n, &is_zero));
    }
    if (is_negative) *--at = '-';
    print_open(out, '"');
    print_raw(out, slice_of(at, (size_t)(end - at)));
    for (; scale < 0; scale++) print_char(out, '0');
    print_char(out, '"');
    return true;
}

static bool print_big_decimal(struct slice bytes, struct printer *out)
{
    struct reader r = reader_of(bytes);
    struct slice unscaled = read_raw(&r, (size_t)read_varint(&r));
    int32_t scale = read_varint(&r);
    return reader_done(&r) == STATUS_OK && print_decimal(unscaled, scale, out);
}

static void print_duration(const uint8_t bytes[12], struct printer *out)
{
    static const char *const names[] = { "months", "days", "milliseconds" };
    print_open(out, '{');
    for (size_t i = 0; i < 3; i++) {
        const uint8_t *at = bytes + 4 * i;
        print_name(out, slice_of_text(names[i]));
        print_uint(out, at[0] | at[1] << 8 | at[2] << 16 | (uint64_t)at[3] << 24);
    }
    print_char(out, '}');
}

bool avro_logical_print_bytes(const struct avro_type *type, struct slice bytes, struct printer *out)
{
    char uuid[SCALAR_TEXT_SIZE];
    if (type->logical == AVRO_DECIMAL) return print_decimal(bytes, type->scale, out);
    if (type->logical == AVRO_BIG_DECIMAL) return print_big_decimal(bytes, out);
    if (type->logical == AVRO_DURATION && bytes.n == 12) {
        print_duration(bytes.at, out);
        return true;
    }
    if (type->logical != AVRO_UUID || bytes.n != 16) return false;
    uuid_to_hex(bytes.at, uuid);
    print_string(out, slice_of_text(uuid));
    return true;
}
