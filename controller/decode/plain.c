#include "controller/decode/plain.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/base/utf8.h"
#include "common/base/uuid.h"
#include "controller/decode/json_text.h"
#include "controller/decode/limits.h"
#include "controller/decode/msgpack.h"
#include "controller/decode/scalar.h"

/* ---- decoding ---- */

static bool decode_fixed(enum data_format format, struct slice bytes, struct printer *p,
                         struct decoded *out, struct err *err)
{
    char text[SCALAR_TEXT_SIZE];
    uint8_t uuid[16];
    if (format == FORMAT_UUID && uuid_from_hex(bytes, uuid)) /* Kafka's UUIDSerializer */
        bytes = slice_of(uuid, sizeof uuid);
    if (bytes.n != data_format_width(format)) {
        err_set(err, "%s needs %u bytes, not %zu", data_format_name(format),
                data_format_width(format), bytes.n);
        return false;
    }
    if (format == FORMAT_UUID) {
        uuid_to_hex(bytes.at, text);
        print_raw(p, slice_of_text(text));
        out->is_json = false;
    } else if (format == FORMAT_FLOAT32 || format == FORMAT_FLOAT64) {
        double value = scalar_float(scalar_unsigned(bytes), bytes.n);
        scalar_float_text(value, bytes.n, text);
        print_raw(p, slice_of_text(text));
        out->is_json = isfinite(value);
    } else if (data_format_is_signed(format)) {
        print_int(p, scalar_signed(bytes));
    } else {
        print_uint(p, scalar_unsigned(bytes));
    }
    return true;
}

static bool check_utf8(struct slice bytes, struct err *err)
{
    size_t valid = utf8_valid_bytes(bytes);
    if (valid < bytes.n) err_set(err, "not UTF-8 text: byte %zu is invalid", valid);
    return valid == bytes.n;
}

bool plain_decode(enum data_format format, struct slice bytes, struct printer *p,
                  struct decoded *out, struct err *err)
{
    bool is_decoded = true;
    out->format = format;
    out->is_json = format != FORMAT_TEXT && format != FORMAT_HEX;
    /* Only MessagePack can grow to more than twice its size. */
    printer_reset(p, format == FORMAT_MSGPACK ? DECODE_TEXT_BYTES_MAX : SIZE_MAX);
    switch (format) {
    case FORMAT_TEXT: out->text = bytes; return check_utf8(bytes, err);
    case FORMAT_HEX: print_hex(p, bytes); break;
    case FORMAT_JSON: is_decoded = json_text_compact(bytes, p, err); break;
    case FORMAT_MSGPACK: is_decoded = msgpack_to_json(bytes, p, err); break;
    default: is_decoded = decode_fixed(format, bytes, p, out, err);
    }
    out->text = printer_text(p);
    return is_decoded;
}

/* ---- detection ---- */

/* A bare number or word is valid JSON too, but is better called text. */
static bool begins_like_json(struct slice bytes)
{
    size_t i = 0;
    while (i < bytes.n && bytes.at[i] <= ' ') i++;
    return i < bytes.n && (bytes.at[i] == '{' || bytes.at[i] == '[');
}

/* Small integers are valid UTF-8, so control characters decide. Longer text may have a few, such as
 * colour codes or field separators. */
static bool has_few_control_characters(struct slice bytes)
{
    size_t controls = 0;
    for (size_t i = 0; i < bytes.n; i++) {
        uint8_t c = bytes.at[i];
        if (c == '\0') return false;
        controls += (c < ' ' && c != '\t' && c != '\n' && c != '\r') || c == 0x7f;
    }
    return controls == 0 || (bytes.n > 8 && controls <= bytes.n / 5);
}

/* Almost any single byte is valid MessagePack, so only maps and arrays count. */
static bool begins_like_msgpack(struct slice bytes)
{
    return bytes.n > 1 && ((bytes.at[0] > 0x80 && bytes.at[0] <= 0x9f) ||
                           (bytes.at[0] >= 0xdc && bytes.at[0] <= 0xdf));
}

/* Checks the version and variant bits of RFC 9562. */
static bool looks_like_uuid(struct slice bytes)
{
    return bytes.n == 16 && bytes.at[6] >> 4 >= 1 && bytes.at[6] >> 4 <= 8 && bytes.at[8] >> 6 == 2;
}

/* As integers, doubles of everyday size would be beyond 4e18. Floats of everyday size overlap with
 * plausible integers around 1e9, so they must also have few digits. */
static bool looks_like_float(struct slice bytes)
{
    char text[SCALAR_TEXT_SIZE];
    double value = fabs(scalar_float(scalar_unsigned(bytes), bytes.n));
    if (bytes.n == 8) return value >= 1e-9 && value <= 1e15;
    if (!(value >= 1e-4 && value <= 1e7)) return false;
    snprintf(text, sizeof text, "%.5g", value);
    return strtof(text, NULL) == value;
}

static enum data_format format_by_size(struct slice bytes)
{
    switch (bytes.n) {
    case 2: return FORMAT_INT16;
    case 4: return looks_like_float(bytes) ? FORMAT_FLOAT32 : FORMAT_INT32;
    case 8: return looks_like_float(bytes) ? FORMAT_FLOAT64 : FORMAT_INT64;
    default: return looks_like_uuid(bytes) ? FORMAT_UUID : FORMAT_HEX;
    }
}

void plain_detect(struct slice bytes, struct printer *p, struct decoded *out)
{
    if (begins_like_json(bytes) && plain_decode(FORMAT_JSON, bytes, p, out, NULL)) return;
    if (has_few_control_characters(bytes) && plain_decode(FORMAT_TEXT, bytes, p, out, NULL)) return;
    if (begins_like_msgpack(bytes) && plain_decode(FORMAT_MSGPACK, bytes, p, out, NULL)) return;
    plain_decode(format_by_size(bytes), bytes, p, out, NULL);
}
