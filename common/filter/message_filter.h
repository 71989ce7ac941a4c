/* A filter policy in the language of Amazon SNS, compiled for matching. docs/reference/filters.md
 * describes the language.
 *
 * Nothing here has effects. A filter never changes, so any threads may share one. An input is used by
 * one thread at a time. */
#ifndef FLOTILLA_FILTER_MESSAGE_FILTER_H
#define FLOTILLA_FILTER_MESSAGE_FILTER_H

#include "common/base/arena.h"
#include "common/base/err.h"

/* These are Amazon's. */
enum {
    FILTER_BYTES_MAX = 256 * 1024,
    FILTER_KEYS_MAX = 5,
    FILTER_COMBINATIONS_MAX = 150,
    FILTER_WILDCARDS_MAX = 3, /* in one pattern */
    FILTER_WILDCARD_POINTS_MAX = 100,
};
/* A body that is nested more deeply matches no filter. */
enum { FILTER_DEPTH_MAX = 100 };

enum filter_scope { FILTER_ON_ATTRIBUTES, FILTER_ON_BODY };

struct message_filter;
struct filter_input;

/* The filter lives in `a`, which must have no limit, and keeps no pointer into `policy`. An empty
 * text and `{}` give a filter that matches every message.
 *
 * Returns NULL for a policy that Amazon refuses. `err` then has Amazon's reason, such as
 * "FilterPolicy: Empty arrays are not allowed". */
const struct message_filter *message_filter_compile(struct slice policy, enum filter_scope scope,
                                                    struct arena *a, struct err *err);
bool message_filter_is_empty(const struct message_filter *f);
bool message_filter_matches(const struct message_filter *f, struct filter_input *input);
/* False if the filter reads the body, and that is no JSON object. A null body is a tombstone, which
 * has nothing to read. */
bool message_filter_can_read(const struct message_filter *f, struct filter_input *input);

enum filter_attribute_type {
    FILTER_ATTRIBUTE_STRING,
    FILTER_ATTRIBUTE_NUMBER,
    FILTER_ATTRIBUTE_ARRAY,   /* String.Array: the value is a JSON array */
    FILTER_ATTRIBUTE_UNTYPED, /* a Kafka header: a string, and also the number or boolean it spells */
};

struct filter_attribute {
    struct slice name, value;
    enum filter_attribute_type type;
};

/* One message, for any number of filters. Its attributes and its body are each indexed once, when
 * the first filter needs them. The input lives in `a`, which must have no limit, and points into the
 * arguments. broker/sqs/sns_delivery.h makes one from a record. */
struct filter_input *filter_input_new(const struct filter_attribute *attributes, size_t n,
                                      struct slice body, struct arena *a);

#endif
