#include "controller/decode/scalar.h"

#include <float.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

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
