/* Decodes and detects the plain formats, which need nothing but the bytes. Pure. */
#ifndef FLOTILLA_DECODE_PLAIN_H
#define FLOTILLA_DECODE_PLAIN_H

#include "controller/decode/decode.h"
#include "controller/decode/printer.h"

/* Sets the format, text and is_json of `out`. The text is in `p`, or is `bytes` itself. */
bool plain_decode(enum data_format format, struct slice bytes, struct printer *p,
                  struct decoded *out, struct err *err);
/* The same with the likeliest format, which is FORMAT_HEX if no other fits. */
void plain_detect(struct slice bytes, struct printer *p, struct decoded *out);

#endif
