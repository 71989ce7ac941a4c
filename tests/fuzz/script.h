/* script -- an input as lines, for targets in which one execution is a whole life and too dear to be spent
 * on bytes that a decoder refuses:
 *
 *     JoinGroup 5f3a
 *     wait 0c11
 *
 * The first word says what is done, the whole line seeds the dice for all the rest. Any bytes are a script: a
 * word that is no verb stands for some verb. Under libFuzzer whole lines come, go and are drawn anew. */
#ifndef FLOTILLA_TESTS_FUZZ_SCRIPT_H
#define FLOTILLA_TESTS_FUZZ_SCRIPT_H

#include <stdint.h>

#include "common/base/slice.h"

enum { SCRIPT_LINES_MAX = 200 };

struct script {
    struct script_line {
        size_t verb;
        uint64_t seed;
        struct slice text; /* of the input */
    } lines[SCRIPT_LINES_MAX];
    size_t n;
};

/* The target's: its verbs from 0 on; NULL behind the last. */
const char *script_verb(size_t i);

/* Lines beyond SCRIPT_LINES_MAX are left out. */
void script_read(struct script *out, struct slice input);

#endif
