/* The format strings of produce and consume: literal text, backslash escapes, and fields such as %k
 * and %v. The letters are those of rpk, and kcat's %s and %T are accepted too. */
#ifndef FLOTILLA_CLI_RECORD_FORMAT_H
#define FLOTILLA_CLI_RECORD_FORMAT_H

#include <stdio.h>

#include "common/base/arena.h"
#include "common/base/err.h"
#include "proto/record.h"

/* Literal text, then a field. */
struct record_format_part {
    struct slice literal;
    char field; /* its letter; NUL in the last part, and only there */
};

struct record_format {
    struct record_format_part *parts; /* NULL: there is no format */
};

bool record_format_for_output(const char *text, struct arena *a, struct record_format *out,
                              struct err *err);
void record_format_print(const struct record_format *f, const char *topic, int32_t partition,
                         const struct record *record, FILE *out);

/* A format for input describes one line, and has text between its fields. */
bool record_format_for_input(const char *text, struct arena *a, struct record_format *out,
                             struct err *err);
/* Sets only what the format has a field for. The record points into the line. */
bool record_format_scan(const struct record_format *f, struct slice line, struct record *record,
                        int32_t *partition, struct err *err);

#endif
