/* Turns text that a user typed into the bytes of a plain format. Pure. */
#ifndef FLOTILLA_DECODE_ENCODE_H
#define FLOTILLA_DECODE_ENCODE_H

#include "common/base/arena.h"
#include "common/base/err.h"
#include "controller/decode/format.h"

/* Accepts what the decoder prints for `format`. JSON is checked and kept as typed, MessagePack is
 * typed as JSON, and hex may contain white space and begin with 0x. A null slice stays null.
 *
 * The result is in the arena, or is `typed` itself. Returns false if `err` says what is wrong,
 * which includes a format that is not plain. */
bool encode_typed(enum data_format format, struct slice typed, struct arena *a, struct slice *out,
                  struct err *err);

#endif
