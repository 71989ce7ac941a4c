/* shape -- the structs that proto/ generates, as data: which field lies where, and what it is about.
 * The tables are written by shapes.py, into the build tree. */
#ifndef FLOTILLA_TESTS_FUZZ_SHAPE_H
#define FLOTILLA_TESTS_FUZZ_SHAPE_H

#include "proto/message_type.h"

enum { SUBJECTS_MAX = 64 };

/* What fields of different messages have in common: a topic's name, a member's epoch. */
struct subject {
    size_t number;            /* below SUBJECTS_MAX */
    bool is_heard;            /* answers tell what would fit now */
    const char *const *usual; /* values that make sense, numbers too as text; NULL is null */
    size_t usual_n;
};

enum field_type {
    FIELD_BOOL,
    FIELD_NUMBER,
    FIELD_ENUM, /* its subject's usual values, and no others */
    FIELD_UUID,
    FIELD_TEXT, /* string or bytes */
    FIELD_RECORDS,
    FIELD_STRUCT,
    FIELD_POINTER, /* a struct that may be null */
};

struct field {
    enum field_type type;
    size_t position, size_bytes; /* in its struct; of one element */
    int16_t version_min, version_max;
    int16_t null_from; /* the first version in which it may be null */
    bool is_array;
    int kind;                      /* of a union's member: it is there with this kind; else 0 */
    const struct subject *subject; /* NULL: nothing is known of it */
    const struct shape *shape;     /* of a struct */
};

struct shape {
    const char *name; /* as its message_type's, if it is a message */
    size_t size_bytes;
    void (*init)(void *x);
    const struct field *fields; /* a union's first is its kind */
    size_t fields_n;
};

extern const struct shape *const shapes[]; /* NULL at the end */

#endif
