/* Decodes payloads with the schemas of a registry.
 *
 * Owned by struct decoder. The calls block. */
#ifndef FLOTILLA_DECODE_SCHEMA_DECODER_H
#define FLOTILLA_DECODE_SCHEMA_DECODER_H

#include "controller/decode/printer.h"
#include "controller/decode/schema_frame.h"

struct schema_decoder;

/* What a record turned out to be. */
struct schema_type {
    enum data_format format;
    char name[256]; /* as in struct decoded, or "" */
};

struct schema_decoder *schema_decoder_new(struct registry *registry);
/* Accepts NULL. */
void schema_decoder_free(struct schema_decoder *d);

/* Prints the payload as JSON. Returns STATUS_UNREACHABLE if it is not known whether the payload fits
 * the schema, and another status if it does not, or if there is no such schema. */
enum status schema_decoder_decode(struct schema_decoder *d, const struct decode_input *in,
                                  const struct schema_frame *frame, struct schema_type *type,
                                  struct printer *out, struct err *err);

#endif
