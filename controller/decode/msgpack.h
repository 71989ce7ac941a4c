/* Converts between MessagePack and JSON. Pure. */
#ifndef FLOTILLA_DECODE_MSGPACK_H
#define FLOTILLA_DECODE_MSGPACK_H

#include "controller/decode/printer.h"

/* `bytes` must hold exactly one value. Binary data becomes "0x..", a timestamp becomes a string, and
 * another extension becomes {"ext":TYPE,"data":"0x.."}. A map's keys must be strings, binary data
 * or other scalars, which are printed as strings. */
bool msgpack_to_json(struct slice bytes, struct printer *out, struct err *err);
/* Uses the shortest encoding of each value, and 64 bits for floats. */
bool msgpack_from_json(struct slice text, struct printer *out, struct err *err);

#endif
