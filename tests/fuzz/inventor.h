/* inventor -- messages that are well formed and mostly make sense, from dice. Changed bytes end in a decoder;
 * these come to what stands behind it: they name topics that exist and members that an answer has named, and
 * here and there a value at a border.
 * life    inventor_new -> (inventor_begin, inventor_make, inventor_hear)* -> inventor_free
 * owner   what is made lives until the next inventor_begin */
#ifndef FLOTILLA_TESTS_FUZZ_INVENTOR_H
#define FLOTILLA_TESTS_FUZZ_INVENTOR_H

#include "proto/message_type.h"

struct inventor;

struct inventor *inventor_new(void);
void inventor_free(struct inventor *v);
/* All that follows comes from this seed and from what was heard. Records are of about wall_ms. */
void inventor_begin(struct inventor *v, uint64_t seed, int64_t wall_ms);
uint64_t inventor_dice(struct inventor *v, uint64_t below);
/* The struct of that type. Of a union: the member `kind`, or any for 0. */
void *inventor_make(struct inventor *v, const struct message_type *type, int16_t version, int kind);
/* Remembers ids, epochs and offsets that stand in it. */
void inventor_hear(struct inventor *v, const struct message_type *type, const void *x);
/* To stderr, if SIM_PRINT is set. */
void inventor_print(const struct message_type *type, int16_t version, const void *x);

#endif
