#include "controller/decode/scalar.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

size_t scalar_utf8_char_bytes(struct slice bytes)
{
    static const uint32_t smallest[] = { [2] = 0x80, [3] = 0x800, [4] = 0x10000 };
    uint8_t first = bytes.at[0];
    if (first < 0x80) return 1;
    size_t n = first >= 0xf0 ? 4 : first >= 0xe0 ? 3 : 2;
    if (first < 0xc0 || first > 0xf4 || bytes.n < n) return 0;
    uint32_t c = first & (0x7fU >> n);
    for (size_t i = 1; i < n; i++) {
        if ((bytes.at[i] & 0xc0) != 0x80) return 0;
        c = c << 6 | (bytes.at[i] & 0x3f);
    }
    return c < smallest[n] || c > 0x10ffff || (c >= 0xd800 && c <= 0xdfff) ? 0 : n;
}

size_t scalar_utf8_prefix_bytes(struct slice bytes)
{
    size_t i = 0;
    while (i < bytes.n) {
        size_t n =
            bytes.at[i] < 0x80 ? 1 : scalar_utf8_char_bytes(slice_of(bytes.at + i, bytes.n - i));
        if (n == 0) break;
        i += n;
    }
    return i;
}

uint64_t scalar_unsigned(struct slice bytes)
{
    uint64_t value = 0;
    for (size_t i = 0; i < bytes.n; i++) value = value << 8 | bytes.at[i];
    return value;
}

int64_t scalar_signed(struct slice bytes)
{
    uint64_t value = scalar_unsigned(bytes);
    if (bytes.n > 0 && bytes.n < 8 && bytes.at[0] >= 0x80) value |= UINT64_MAX << (8 * bytes.n);
    return (int64_t)value;
}

void scalar_store(uint64_t value, uint8_t *out, size_t width)
{
    for (size_t i = width; i-- > 0; value >>= 8) out[i] = (uint8_t)value;
}

double scalar_float(uint64_t bits, size_t width)
{
    uint32_t low = (uint32_t)bits;
    float narrow;
    double wide;
    memcpy(&narrow, &low, sizeof narrow);
    memcpy(&wide, &bits, sizeof wide);
    return width == 4 ? narrow : wide;
}

void scalar_float_text(double value, size_t width, char out[SCALAR_TEXT_SIZE])
{
    if (!isfinite(value)) {
        snprintf(out, SCALAR_TEXT_SIZE, "%s",
                 isnan(value) ? "NaN" : (value < 0 ? "-Infinity" : "Infinity"));
        return;
    }
    for (int digits = width == 4 ? FLT_DIG : DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
        snprintf(out, SCALAR_TEXT_SIZE, "%.*g", digits, value);
        if ((width == 4 ? strtof(out, NULL) : strtod(out, NULL)) == value) return;
    }
}

static bool has_hyphen_before(size_t byte)
{
    return byte == 4 || byte == 6 || byte == 8 || byte == 10;
}

void scalar_uuid_text(const uint8_t bytes[16], char out[SCALAR_TEXT_SIZE])
{
    for (size_t i = 0; i < 16; i++) {
        if (has_hyphen_before(i)) *out++ = '-';
        out += snprintf(out, 3, "%02x", bytes[i]);
    }
}

int scalar_hex_digit(uint8_t c)
{
    if (c >= '0' && c <= '9') return c - '0';
    c |= 0x20;
    return c >= 'a' && c <= 'f' ? c - 'a' + 10 : -1;
}

bool scalar_uuid_parse(struct slice text, uint8_t out[16])
{
    if (text.n != 32 && text.n != 36) return false;
    const uint8_t *at = text.at;
    for (size_t i = 0; i < 16; i++, at += 2) {
        if (text.n == 36 && has_hyphen_before(i) && *at++ != '-') return false;
        int high = scalar_hex_digit(at[0]), low = scalar_hex_digit(at[1]);
        if (high < 0 || low < 0) return false;
        out[i] = (uint8_t)(high << 4 | low);
    }
    return true;
}

bool scalar_time_text(int64_t seconds, uint32_t fraction, int digits, char out[SCALAR_TEXT_SIZE])
{
    const int64_t year_1 = -62135596800, year_10000 = 253402300800;
    time_t time = seconds;
    struct tm t;
    if (seconds < year_1 || seconds >= year_10000 || gmtime_r(&time, &t) == NULL) return false;
    int n = snprintf(out, SCALAR_TEXT_SIZE, "%04d-%02d-%02dT%02d:%02d:%02d", t.tm_year + 1900,
                     t.tm_mon + 1, t.tm_mday, t.tm_hour, t.tm_min, t.tm_sec);
    if (digits > 0) snprintf(out + n, SCALAR_TEXT_SIZE - (size_t)n, ".%0*u", digits, fraction);
    return true;
}
