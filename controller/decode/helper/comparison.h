/* One comparison of a reader's schema with a writer's: where it is, the pairs of types that it has
 * decided, and the problems that it has found. The checkers of all three languages use it. Pure. */
#ifndef FLOTILLA_DECODE_HELPER_COMPARISON_H
#define FLOTILLA_DECODE_HELPER_COMPARISON_H

#include <jansson.h>

#include "controller/decode/printer.h"

/* Named types and references can chain further than a document nests. */
enum { COMPARISON_DEPTH_MAX = 1000 };

struct comparison;

/* Whether a relation holds between two types. */
struct comparison_question {
    bool (*decide)(struct comparison *c, const struct comparison_question *q);
    const void *reader, *writer;
    size_t detail; /* whatever else the result depends on */
};

/* Set the public members, and zero the others. */
struct comparison {
    const char *reader, *writer; /* "new" and "old", in either order */
    struct printer *problems;
    size_t problems_n;
    void *context; /* the checker's own */
    int muted;     /* above 0 while alternatives are tried, whose problems are not reported */
    /* private */
    char place[256];
    int depth;
    json_t *results;                           /* by the bytes of the question */
    ARRAY_OF(struct comparison_question) held; /* questions that hold, if those in progress do */
};

void comparison_close(struct comparison *c);

/* Decides a question and remembers the result. A question that is met again while it is being
 * decided holds, which ends the recursion of recursive types. */
bool comparison_ask(struct comparison *c, struct comparison_question q);

/* Extends the place that problems name. Returns what comparison_leave needs to restore it. */
size_t comparison_enter(struct comparison *c, const char *prefix, const char *name);
void comparison_leave(struct comparison *c, size_t mark);

/* Reports a problem at the current place. Always returns false. */
__attribute__((format(printf, 3, 4))) bool comparison_fail(struct comparison *c, const char *rule,
                                                           const char *format, ...);

/* Makes a message that quotes a schema, and may have been truncated, one line of valid UTF-8. */
void comparison_clean_message(char *text);

#endif
