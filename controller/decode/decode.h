/* Turns the key or the value of a record into text that a person can read, and back.
 *
 * A decoder serves one command or one console request, on one thread. Decoding a record that names
 * a schema blocks while the schema is downloaded and while the helper process works, so it must
 * never run on a server's event loop. The other formats are pure. */
#ifndef FLOTILLA_DECODE_DECODE_H
#define FLOTILLA_DECODE_DECODE_H

#include "common/base/arena.h"
#include "common/base/err.h"
#include "controller/decode/format.h"
#include "controller/decode/look_ahead.h"
#include "proto/schema_frame.h"

struct decoder;
struct registry;

struct decode_input {
    /* It gives the registry's subject, and FORMAT_AUTO recognizes the internal topics by it. May be
     * NULL. */
    const char *topic;
    /* The whole record, because a header may name the schema, and because in an internal topic the
     * key determines the layout of the value. */
    const struct record *record;
    enum record_part part;
    enum data_format format;
};

/* Valid until the decoder decodes the same part of another record, and while the record is valid. */
struct decoded {
    enum data_format format; /* of `text`; never FORMAT_AUTO or FORMAT_REGISTRY */
    /* Valid UTF-8 without a terminating NUL, or a null slice if the part is null. It may contain
     * control characters. FORMAT_HEX is lowercase digits without separators. */
    struct slice text;
    /* `text` is one JSON value on one line. Its integers may need all 64 bits, or more. */
    bool is_json;
    /* The id or GUID of the schema that the record names, or "". */
    char schema[40];
    /* The full name of its Avro type or Protobuf message, or NULL. It is valid UTF-8. */
    const char *type;
    /* Why the bytes are not what was asked for, or what they appear to be; otherwise NULL. With a
     * reason, `format` is FORMAT_HEX. It is valid UTF-8, and never names the registry's address. */
    const char *reason;
};

/* `registry` may be NULL, and otherwise must outlive the decoder. Commands and console views call
 * cli_decoder (controller/cli/client/decoding.h) instead. */
struct decoder *decoder_new(struct registry *registry);
/* Accepts NULL. */
void decoder_free(struct decoder *d);
/* As given to decoder_new. */
struct registry *decoder_registry(const struct decoder *d);
/* Without a source of upcoming records, each key and value takes a round trip to the helper. */
void decoder_look_ahead(struct decoder *d, look_ahead_cb source, void *arg);

/* Always gives a result: what cannot be decoded is returned as hex, with the reason. */
void decoder_decode(struct decoder *d, const struct decode_input *in, struct decoded *out);

struct schema_file;

/* From now on this part has no schema id, and is decoded and encoded with the file, which must
 * outlive the decoder. Returns false if `err` says why the file cannot be used. */
bool decoder_use_file(struct decoder *d, enum record_part part, const struct schema_file *file,
                      struct err *err);

struct encode_input {
    const char *topic;
    enum record_part part;
    enum data_format format;
    struct slice text; /* as decoder_decode gives it; a null slice stays null */
    /* For a format with a schema, unless the part has a file: */
    const char *schema; /* an id that schema_choice.h has found */
    const char *type;   /* a Protobuf message or a branch of an Avro union; may be NULL */
    /* The part's bytes before `text` was edited, or null. Avro's unions then keep their branches. */
    struct slice original;
};

/* Sets the part of the record, and the header with its schema id if it has one. The bytes are in
 * the arena, or are the text itself. An error is valid UTF-8, and names the field. */
bool decoder_encode(struct decoder *d, const struct encode_input *in, struct record *record,
                    struct arena *a, struct err *err);

static inline const char *record_part_name(enum record_part part)
{
    return part == RECORD_KEY ? "key" : "value";
}

static inline struct slice *record_part_of(struct record *record, enum record_part part)
{
    return part == RECORD_KEY ? &record->key : &record->value;
}

#endif
