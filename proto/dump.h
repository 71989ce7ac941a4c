/* dump -- a decoded message as one line of text, for traces, tests and people:
 *   {acks=-1 topics=[{name="t" partitions=[{index=0 records=61 bytes}]}]}
 * Text of clients is escaped. Bytes are hexadecimal. With `is_bare` the names are left out, so that
 * values can be compared with those of somebody who calls the fields otherwise. */
#ifndef FLOTILLA_PROTO_DUMP_H
#define FLOTILLA_PROTO_DUMP_H

#include <stdbool.h>

#include "proto/wire.h"

struct dump {
    char *text; /* NUL-terminated once anything was dumped */
    size_t n;
    bool is_bare;
    bool shows_secrets; /* otherwise a field marked `secret` in its schema is <secret> */
    /* private */
    size_t capacity;
};

void dump_init(struct dump *d);
void dump_close_text(struct dump *d);

void dump_name(struct dump *d, const char *name);
void dump_open(struct dump *d, char bracket);
void dump_close(struct dump *d, char bracket);
void dump_open_array(struct dump *d, bool is_null);
void dump_close_array(struct dump *d, bool is_null);
void dump_word(struct dump *d, const char *word);
/* Writes the placeholder for a secret and returns true, unless the dump shows secrets. */
bool dump_hides_secret(struct dump *d);
void dump_bool(struct dump *d, bool value);
void dump_int(struct dump *d, int64_t value);
void dump_uint(struct dump *d, uint64_t value);
void dump_float64(struct dump *d, double value);
void dump_uuid(struct dump *d, struct uuid value);
void dump_string(struct dump *d, struct slice value);
void dump_bytes(struct dump *d, struct slice value);
void dump_records(struct dump *d, const struct records *value);

void dump_int8_array(struct dump *d, const struct int8_array *value, bool is_null);
void dump_int16_array(struct dump *d, const struct int16_array *value, bool is_null);
void dump_int32_array(struct dump *d, const struct int32_array *value, bool is_null);
void dump_int64_array(struct dump *d, const struct int64_array *value, bool is_null);
void dump_uint64_array(struct dump *d, const struct uint64_array *value, bool is_null);
void dump_uuid_array(struct dump *d, const struct uuid_array *value, bool is_null);
void dump_string_array(struct dump *d, const struct string_array *value, bool is_null);

#endif
