/* Reads the claims of a token that the verifier uses, and no others.
 *
 * Providers put values into tokens that jansson rejects: integers beyond 63 bits, NUL characters, or
 * half of a surrogate pair in a truncated name. Those must not matter in a claim that is never used. */
#ifndef FLOTILLA_OAUTH_CLAIMS_H
#define FLOTILLA_OAUTH_CLAIMS_H

#include <jansson.h>

#include "common/base/slice.h"

/* Returns an object with the members of `payload` that are in `names`, which ends with NULL. All its
 * numbers are reals. Returns NULL if the payload is not an object, or if one of those members is
 * malformed or repeated, since parsers disagree about which repetition counts. */
json_t *claims_pick(struct slice payload, const char *const *names);

#endif
