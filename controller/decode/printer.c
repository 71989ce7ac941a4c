#include "controller/decode/printer.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>

#include "common/base/json_escape.h"
#include "controller/decode/scalar.h"

void printer_reset(struct printer *p, size_t bytes_max)
{
    p->is_full = false;
    p->bytes.n = 0;
    p->bytes_max = bytes_max;
}

void printer_close(struct printer *p)
{
    ARRAY_FREE(&p->bytes);
}

struct slice printer_text(const struct printer *p)
{
    return p->bytes.n > 0 ? slice_of(p->bytes.at, p->bytes.n) : slice_of_text("");
}

bool printer_check(const struct printer *p, struct err *err)
{
    if (p->is_full) err_set(err, "the decoded text is larger than %zu MiB", p->bytes_max >> 20);
    return !p->is_full;
}

uint8_t *printer_extend(struct printer *p, size_t n)
{
    p->is_full |= n > p->bytes_max - p->bytes.n;
    if (p->is_full || n == 0) return NULL;
    ARRAY_RESERVE(&p->bytes, p->bytes.n + n);
    p->bytes.n += n;
    return p->bytes.at + p->bytes.n - n;
}

void print_raw(struct printer *p, struct slice bytes)
{
    uint8_t *to = printer_extend(p, bytes.n);
    if (to != NULL) memcpy(to, bytes.at, bytes.n);
}

void print_char(struct printer *p, char c)
{
    print_raw(p, slice_of(&c, 1));
}

void print_hex(struct printer *p, struct slice bytes)
{
    static const uint8_t digits[] = "0123456789abcdef";
    uint8_t *to = printer_extend(p, 2 * bytes.n);
    for (size_t i = 0; to != NULL && i < bytes.n; i++) {
        *to++ = digits[bytes.at[i] >> 4];
        *to++ = digits[bytes.at[i] & 15];
    }
}

void print_field(struct printer *p, struct slice bytes)
{
    uint8_t size[4];
    scalar_store(bytes.n, size, sizeof size);
    print_raw(p, slice_of(size, sizeof size));
    print_raw(p, bytes);
}

void print_varint(struct printer *p, int64_t value)
{
    uint64_t rest = (uint64_t)value << 1 ^ (value < 0 ? UINT64_MAX : 0);
    for (; rest >= 0x80; rest >>= 7) print_char(p, (char)(rest | 0x80));
    print_char(p, (char)rest);
}

void print_little_endian(struct printer *p, uint64_t value, size_t width)
{
    for (size_t i = 0; i < width; i++) print_char(p, (char)(value >> 8 * i));
}

static void separate(struct printer *p)
{
    uint8_t last = p->bytes.n > 0 ? p->bytes.at[p->bytes.n - 1] : '[';
    if (last != '[' && last != '{' && last != ':') print_char(p, ',');
}

void print_open(struct printer *p, char bracket)
{
    separate(p);
    print_char(p, bracket);
}

void print_literal(struct printer *p, const char *text)
{
    separate(p);
    print_raw(p, slice_of_text(text));
}

void print_int(struct printer *p, int64_t value)
{
    char text[SCALAR_TEXT_SIZE];
    snprintf(text, sizeof text, "%" PRId64, value);
    print_literal(p, text);
}

void print_uint(struct printer *p, uint64_t value)
{
    char text[SCALAR_TEXT_SIZE];
    snprintf(text, sizeof text, "%" PRIu64, value);
    print_literal(p, text);
}

void print_float(struct printer *p, double value, size_t width)
{
    char text[SCALAR_TEXT_SIZE];
    scalar_float_text(value, width, text);
    if (isfinite(value))
        print_literal(p, text);
    else
        print_string(p, slice_of_text(text));
}

static void put(void *p, const void *bytes, size_t n)
{
    print_raw(p, slice_of(bytes, n));
}

void print_string(struct printer *p, struct slice text)
{
    print_open(p, '"');
    json_escape(text.at, text.n, JSON_ESCAPE_RECORD, put, p);
    print_char(p, '"');
}

void print_bytes(struct printer *p, struct slice bytes)
{
    print_literal(p, "\"0x");
    print_hex(p, bytes);
    print_char(p, '"');
}

void print_name(struct printer *p, struct slice name)
{
    print_string(p, name);
    print_char(p, ':');
}
