/* bad_input -- what to say about bytes that are none of ours. One line per connection, but not one
 * per attempt of a flood. */
#ifndef FLOTILLA_NET_BAD_INPUT_H
#define FLOTILLA_NET_BAD_INPUT_H

#include "common/base/slice.h"
#include "common/env/env.h"

/* "this looks like HTTP", "this looks like a TLS hello", ...; NULL = like nothing known. */
const char *bad_input_looks_like(struct slice first_bytes);

/* WARN: listener=external peer=10.0.0.7:4431 bad input: <what> (this looks like HTTP), first bytes:
 * GET / HTTP/1.1\x0d\x0a */
void bad_input_trace(struct trace_ration *ration, struct env *env, const char *listener,
                     const char *peer, const char *what, struct slice first_bytes);

/* Whether the bytes begin a request that carries credentials, with or without its length. */
bool bad_input_may_be_secret(struct slice first_bytes);
/* What may be logged of input that can hold a secret: only the signature of a foreign protocol. */
struct slice bad_input_harmless_part(struct slice first_bytes);

#endif
