/* A bounded buffer into which the decoders print their results, mostly as JSON. They build no tree,
 * which would take many times the memory and could not hold every 64-bit integer. */
#ifndef FLOTILLA_DECODE_PRINTER_H
#define FLOTILLA_DECODE_PRINTER_H

#include "common/base/array.h"
#include "common/base/err.h"
#include "common/base/slice.h"

/* Zero it, and call printer_reset before each use. */
struct printer {
    bool is_full; /* something was dropped; later output is dropped too */
    /* private */
    ARRAY_OF(uint8_t) bytes;
    size_t bytes_max;
};

void printer_reset(struct printer *p, size_t bytes_max);
void printer_close(struct printer *p);
/* Never a null slice. */
struct slice printer_text(const struct printer *p);
/* Returns false, and says so in `err`, if the printer is full. */
bool printer_check(const struct printer *p, struct err *err);

/* Returns the place for `n` more bytes, or NULL if there is nothing to write. */
uint8_t *printer_extend(struct printer *p, size_t n);
void print_raw(struct printer *p, struct slice bytes);
void print_char(struct printer *p, char c);
void print_hex(struct printer *p, struct slice bytes);
/* An int32 size and the bytes, which is a `field` of helper_protocol.h. */
void print_field(struct printer *p, struct slice bytes);
/* A zigzag varint, as in Avro and in the message indexes of Protobuf. */
void print_varint(struct printer *p, int64_t value);
void print_little_endian(struct printer *p, uint64_t value, size_t width);

/* Each of these begins a JSON value, and prints the comma before it if one is needed. Close a
 * bracket with print_char. */
void print_open(struct printer *p, char bracket);
void print_literal(struct printer *p, const char *text);
void print_int(struct printer *p, int64_t value);
void print_uint(struct printer *p, uint64_t value);
/* NaN and the infinities become strings. `width` is 4 or 8. */
void print_float(struct printer *p, double value, size_t width);
/* Bytes that are not UTF-8 become U+FFFD. */
void print_string(struct printer *p, struct slice text);
/* A string of 0x and hexadecimal digits. */
void print_bytes(struct printer *p, struct slice bytes);
/* A member's name and the colon. */
void print_name(struct printer *p, struct slice name);

#endif
