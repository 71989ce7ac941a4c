/* Reads what a record of a staging topic asks for from its headers, and writes the headers of its
 * copies. Nothing here has effects, and any thread may call it. */
#ifndef FLOTILLA_BROKER_STAGING_STAGING_HEADERS_H
#define FLOTILLA_BROKER_STAGING_STAGING_HEADERS_H

#include "broker/forwarding/forwarder.h"

/* The state file has these numbers. */
enum directive_kind {
    DIRECTIVE_DELAY = 0,
    DIRECTIVE_HALF = 1,
    DIRECTIVE_COMMIT = 2,
    DIRECTIVE_CANCEL = 3,
};

struct directive {
    enum directive_kind kind;
    int64_t due_ms; /* never before the append time, which it is if the record names none */
    /* The message that the record is, or that its command is for. */
    uint64_t offset;
    int32_t partition; /* of a command's message */
};

static inline bool directive_is_command(enum directive_kind kind)
{
    return kind == DIRECTIVE_COMMIT || kind == DIRECTIVE_CANCEL;
}

/* Returns NULL, or a static sentence that says what is wrong with the headers. */
const char *directive_parse(const struct record *r, int64_t append_ms, struct directive *out);
/* For a record that directive_parse accepts: returns a static sentence if a header is probably not
 * what the producer meant, or else NULL. Only Produce checks this, because logs hold such records. */
const char *directive_find_mistake(const struct record *r);

/* False for a commit with HEADER_OUTCOME, whose sender learns the outcome in another way. */
bool commit_wants_notice(const struct record *r);

/* The kind of a forward_item. These numbers are stored. */
enum copy_kind {
    COPY_DELIVERY = 0, /* its count has the low 32 bits of the due time */
    COPY_CHECK = 1,    /* its count is the number of the check, from 1 */
    COPY_EXPIRY = 2,   /* its count is the number of checks that were sent */
    COPY_NOTICE = 3,   /* of a late commit, whose offset it has */
};

/* The `compose` of struct forward_source. A message that DeleteRecords has purged has no copy. */
bool staging_compose(struct forward_copy *copy);

#endif
