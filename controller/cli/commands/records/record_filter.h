/* Decides whether a record is one that a user searches for. It serves `flotilla consume --grep` and
 * its relatives, and the console's search.
 *
 * A filter serves one command or console request, on one thread. It may block in its decoder. */
#ifndef FLOTILLA_CLI_RECORD_FILTER_H
#define FLOTILLA_CLI_RECORD_FILTER_H

#include "common/base/err.h"
#include "controller/decode/decode.h"

enum { RECORD_FILTER_CONDITIONS_MAX = 16 };

enum record_condition {
    RECORD_VALUE_CONTAINS,
    RECORD_VALUE_PATTERN,
    RECORD_KEY_EQUALS, /* as text, as an integer, as a UUID, as 0x and hex digits, or as decoded */
    RECORD_KEY_PATTERN,
    RECORD_HAS_HEADER,   /* NAME, NAME=VALUE or NAME~PATTERN */
    RECORD_HAS_FIELD,    /* PATH (json_field.h), or PATH, one of = != ~ < <= > >=, and an operand */
    RECORD_ANY_CONTAINS, /* in the key, the value or a header */
    RECORD_ANY_PATTERN,
    RECORD_CONDITIONS_N,
};

/* The options of consume, which are also the members of the console's `filter`. */
extern const char *const record_condition_names[RECORD_CONDITIONS_N];

/* How keys and values are read. */
struct record_decoding {
    struct decoder *decoder;
    enum data_format formats[2]; /* by enum record_part */
};

/* As decoder_decode, but a part that is too large to decode gets a reason and a null text. */
void record_decode(const struct record_decoding *d, const char *topic, const struct record *record,
                   enum record_part part, struct decoded *out);

struct record_filter_opts {
    struct record_decoding decoding;
    bool ignores_case;
};

/* The records that did not match and could not be decoded, so that they may have been missed. */
struct record_filter_doubts {
    int64_t n;
    struct err first_reason;
};

struct record_filter;

struct record_filter *record_filter_new(const struct record_filter_opts *opts);
/* Accepts NULL. */
void record_filter_free(struct record_filter *f);

/* A record must meet every condition. `text` is borrowed. Returns false if `err` says what is wrong
 * with it; the filter can then only be freed. */
bool record_filter_add(struct record_filter *f, enum record_condition kind, const char *text,
                       struct err *err);
bool record_filter_is_empty(const struct record_filter *f);

bool record_filter_matches(struct record_filter *f, const char *topic, const struct record *record);
const struct record_filter_doubts *record_filter_doubts(const struct record_filter *f);

#endif
