/* Compares bytes with text that a user typed: as a whole, as a part, or as an RE2 pattern. */
#ifndef FLOTILLA_CLI_TEXT_MATCHER_H
#define FLOTILLA_CLI_TEXT_MATCHER_H

#include "common/base/arena.h"
#include "common/base/err.h"

/* At worst, matching takes one step per byte and instruction. */
enum { TEXT_MATCHER_BYTES_MAX = 1024, TEXT_MATCHER_INSTRUCTIONS_MAX = 5000 };

enum text_match { TEXT_EQUALS, TEXT_CONTAINS, TEXT_PATTERN };

struct text_matcher {
    /* Set these before text_matcher_compile, and zero the others. The text is borrowed. */
    enum text_match how;
    struct slice text;
    bool ignores_case;
    /* private */
    struct re2_shim *re;
};

/* Returns false if `err` says what is wrong with the text. Close the matcher in any case. */
bool text_matcher_compile(struct text_matcher *m, struct arena *a, struct err *err);
void text_matcher_close(struct text_matcher *m);

/* A null slice never matches. */
bool text_matcher_matches(const struct text_matcher *m, struct slice bytes);

#endif
