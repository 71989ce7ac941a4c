#include "controller/decode/encode.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <math.h>

#include "common/base/hex.h"
#include "common/base/uuid.h"
#include "controller/decode/json_text.h"
#include "controller/decode/msgpack.h"
#include "controller/decode/scalar.h"

enum { NUMBER_TEXT_SIZE = 400 }; /* enough for the largest double without an exponent */

static bool encode_hex(struct slice text, struct printer *p, struct err *err)
{
    int high = -1;
    bool has_prefix = text.n >= 2 && text.at[0] == '0' && tolower(text.at[1]) == 'x';
    for (size_t i = has_prefix ? 2 : 0; i < text.n; i++) {
        int digit = hex_digit(text.at[i]);
        if (high < 0 && isspace(text.at[i])) continue;
        if (digit < 0) {
            err_set(err, "not hex: character %zu must be one of 0-9 and a-f", i + 1);
            return false;
        }
        if (high >= 0) print_char(p, (char)(high << 4 | digit));
        high = high < 0 ? digit : -1;
    }
    if (high >= 0) err_set(err, "not hex: each byte needs two digits");
    return high < 0 && printer_check(p, err);
}

static bool parse_integer(enum data_format format, const char *text, uint64_t *bits,
                          struct err *err)
{
    bool is_signed = data_format_is_signed(format), is_negative = text[0] == '-';
    uint64_t max = UINT64_MAX >> (64 - 8 * data_format_width(format) + is_signed);
    uint64_t negative_max = is_signed ? max + 1 : 0;
    const char *digits = text + (is_negative || text[0] == '+');
    char *end;
    errno = 0;
    uint64_t magnitude = strtoull(digits, &end, 10);
    *bits = is_negative ? 0 - magnitude : magnitude;
    if (isdigit((uint8_t)digits[0]) && *end == '\0' && errno == 0 &&
        magnitude <= (is_negative ? negative_max : max))
        return true;
    err_set(err, "%s needs a whole number from %s%" PRIu64 " to %" PRIu64, data_format_name(format),
            is_signed ? "-" : "", negative_max, max);
    return false;
}

static bool parse_float(enum data_format format, const char *text, uint64_t *bits, struct err *err)
{
    char *end;
    bool is_infinite;
    errno = 0;
    if (format == FORMAT_FLOAT32) {
        float value = strtof(text, &end);
        uint32_t narrow;
        memcpy(&narrow, &value, sizeof narrow);
        *bits = narrow;
        is_infinite = isinf(value);
    } else {
        double value = strtod(text, &end);
        memcpy(bits, &value, sizeof *bits);
        is_infinite = isinf(value);
    }
    if (end > text && *end == '\0' && !(is_infinite && errno == ERANGE)) return true;
    err_set(err, "%s needs a number within its range, such as 1.5 or -2e10",
            data_format_name(format));
    return false;
}

static bool encode_number(enum data_format format, struct slice typed, struct printer *p,
                          struct err *err)
{
    char text[NUMBER_TEXT_SIZE];
    uint8_t bytes[8];
    uint64_t bits;
    if (!slice_to_text(typed, text, sizeof text) || strlen(text) < typed.n) text[0] = '\0';
    bool is_float = format == FORMAT_FLOAT32 || format == FORMAT_FLOAT64;
    if (!(is_float ? parse_float : parse_integer)(format, text, &bits, err)) return false;
    scalar_store(bits, bytes, data_format_width(format));
    print_raw(p, slice_of(bytes, data_format_width(format)));
    return true;
}

static bool encode_uuid(struct slice typed, struct printer *p, struct err *err)
{
    uint8_t bytes[16];
    if (!uuid_from_hex(typed, bytes)) {
        err_set(err, "uuid needs the form 123e4567-e89b-12d3-a456-426614174000");
        return false;
    }
    print_raw(p, slice_of(bytes, sizeof bytes));
    return true;
}

static bool encode(enum data_format format, struct slice typed, struct printer *p, struct err *err)
{
    switch (format) {
    case FORMAT_JSON: return json_text_compact(typed, p, err);
    case FORMAT_HEX: return encode_hex(slice_trim(typed), p, err);
    case FORMAT_UUID: return encode_uuid(slice_trim(typed), p, err);
    case FORMAT_MSGPACK: return msgpack_from_json(typed, p, err);
    default: return encode_number(format, slice_trim(typed), p, err);
    }
}

bool encode_typed(enum data_format format, struct slice typed, struct arena *a, struct slice *out,
                  struct err *err)
{
    if (!data_format_is_plain(format)) {
        err_set(err, "the format %s can only be read, not written", data_format_name(format));
        return false;
    }
    *out = typed;
    if (slice_is_null(typed) || format == FORMAT_TEXT) return true;
    struct printer p = { 0 };
    printer_reset(&p, SIZE_MAX); /* the result is at most a few times the size of the input */
    bool is_encoded = encode(format, typed, &p, err);
    if (is_encoded && format != FORMAT_JSON) *out = arena_slice(a, printer_text(&p));
    printer_close(&p);
    if (slice_is_null(*out)) err_set(err, "the value is too large");
    return is_encoded && !slice_is_null(*out);
}
