/* The compiled form of a filter, and the index of a message. Private to common/filter. */
#ifndef FLOTILLA_FILTER_FILTER_IMPL_H
#define FLOTILLA_FILTER_FILTER_IMPL_H

#include "common/filter/message_filter.h"

/* ---- values ---- */

/* In hundred-thousandths, which is Amazon's accuracy. Unlike a double, it tells all 64-bit ids apart. */
__extension__ typedef __int128 filter_number;
/* Every number lies strictly between this and its negation. */
#define FILTER_NUMBER_BOUND ((filter_number)1 << 120)

/* A scalar. It has exactly one of the three forms, except that a Kafka header is a string and may also
 * be a number or a word. */
struct filter_value {
    struct slice string; /* null if it is none */
    enum { FILTER_NO_WORD, FILTER_TRUE, FILTER_FALSE, FILTER_NULL } word;
    bool is_number;
    filter_number number;
};

/* `json` is a valid scalar. The result may point into it. */
struct filter_value filter_value_of_json(struct slice json, struct arena *a);
/* For qsort and bsearch, among values that have one form. */
int filter_value_compare(const void *a, const void *b);

/* ---- a message ---- */

/* Everything that a message has under one name, in whichever elements of whichever arrays. */
struct filter_field {
    struct slice name;
    struct filter_value *values;
    size_t values_n;
    /* private to filter_input.c */
    struct filter_member *members;
    size_t members_n;
    struct filter_field *children; /* in the order of their names */
    size_t children_n;
    bool is_indexed;
};

/* NULL for a body that is no JSON object. */
struct filter_field *filter_input_root(struct filter_input *input, enum filter_scope scope);
/* NULL if the message has nothing under that name, or if `parent` is NULL. */
struct filter_field *filter_input_find(struct filter_input *input, struct filter_field *parent,
                                       struct slice name);

/* ---- a filter ---- */

/* One element of a key's array. */
struct filter_test {
    enum {
        FILTER_TEST_ONE_OF,
        FILTER_TEST_PATTERN,
        FILTER_TEST_ANY_CASE,
        FILTER_TEST_RANGE,
        FILTER_TEST_NETWORK,
        FILTER_TEST_EXISTS,
    } kind;
    /* For FILTER_TEST_EXISTS, the key must have no value. Otherwise one of its values must fail. */
    bool is_negated;
    union {
        struct {
            const struct filter_value *at; /* sorted */
            size_t n;
        } one_of;
        struct {
            struct slice parts[FILTER_WILDCARDS_MAX + 1]; /* any text may lie between two of them */
            size_t n;
        } pattern;
        struct slice any_case;
        struct {
            filter_number min, max; /* inclusive */
        } range;
        struct filter_network {
            uint8_t address[16];
            size_t address_bytes, mask_bits;
        } network;
    };
};

/* Sets the address and its size. */
bool filter_address_parse(struct slice text, struct filter_network *out);

struct filter_node {
    enum { FILTER_NODE_ALL, FILTER_NODE_ANY, FILTER_NODE_KEY } kind;
    struct slice name; /* of the field that the node looks at; null for its parent's field */
    size_t n;
    union {
        struct filter_node *children;
        struct filter_test *tests; /* of a key; one of them must pass */
    };
    /* What Amazon's limits apply to. Of alternatives, the one with the most keys counts. */
    size_t keys, combinations, wildcard_points;
};

struct message_filter {
    enum filter_scope scope;
    struct filter_node root;
};

/* Compiles the element `json` of a key's array. Adds the points of its wildcards to *points. */
bool filter_test_compile(struct slice json, struct filter_test *out, size_t *points,
                         struct arena *a, struct err *err);
bool filter_is_operator(struct slice name);
/* Sets a reason that begins with "FilterPolicy: ", and returns false. */
__attribute__((format(printf, 2, 3))) bool filter_refuse(struct err *err, const char *format, ...);
/* The number of elements of a valid JSON array, or twice the number of an object's members. */
size_t filter_count_parts(struct slice json);

#define FILTER_QUOTE(s) (int)utf8_shorten(s, 200).n, (const char *)(s).at

#endif
