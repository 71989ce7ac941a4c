/* Decodes and encodes payloads with the schemas of a registry, or of local files.
 *
 * Owned by struct decoder. The calls block. */
#ifndef FLOTILLA_DECODE_SCHEMA_DECODER_H
#define FLOTILLA_DECODE_SCHEMA_DECODER_H

#include "controller/decode/default_subject.h"
#include "controller/decode/printer.h"
#include "controller/decode/schema_file.h"
#include "controller/decode/schema_framing.h"

struct schema_decoder;

/* What a record turned out to be. */
struct schema_type {
    enum data_format format;
    char name[256]; /* as in struct decoded, or "" */
};

/* A schema, and the key or value for which it is wanted. */
struct schema_use {
    const struct decode_input *in;
    const char *id;
    const struct schema_file *file; /* instead of the id, or NULL; always the same one for a part */
};

/* `registry` may be NULL. */
struct schema_decoder *schema_decoder_new(struct registry *registry);
/* Accepts NULL. */
void schema_decoder_free(struct schema_decoder *d);
void schema_decoder_look_ahead(struct schema_decoder *d, look_ahead_cb source, void *arg);

/* Prints the payload as JSON. Returns STATUS_UNREACHABLE if it is not known whether the payload fits
 * the schema, and another status if it does not, or if there is no such schema. */
enum status schema_decoder_decode(struct schema_decoder *d, const struct schema_use *use,
                                  const struct schema_frame *frame, struct schema_type *type,
                                  struct printer *out, struct err *err);
/* Encodes the text and the type of `in`. The payload is valid until the next call. */
enum status schema_decoder_encode(struct schema_decoder *d, const struct schema_use *use,
                                  const struct encode_input *in, struct schema_payload *out,
                                  struct err *err);
/* Only loads the schema, to find its mistakes before the first record. */
enum status schema_decoder_load(struct schema_decoder *d, const struct schema_use *use,
                                struct err *err);

#endif
