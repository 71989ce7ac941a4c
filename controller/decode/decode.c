#include "controller/decode/decode.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/utf8.h"
#include "common/config/internal_topic.h"
#include "controller/decode/encode.h"
#include "controller/decode/internal_records.h"
#include "controller/decode/limits.h"
#include "controller/decode/plain.h"
#include "controller/decode/schema_decoder.h"

/* The memory behind the last result for keys, or for values. */
struct result {
    struct printer text;
    struct schema_type type;
    struct err reason;
};

struct decoder {
    struct registry *registry;
    struct schema_decoder *schemas;
    /* By enum record_part: */
    const struct schema_file *files[2]; /* may be NULL */
    struct result results[2];
};

struct decoder *decoder_new(struct registry *registry)
{
    struct decoder *d = calloc(1, sizeof *d);
    ASSERT(d != NULL);
    d->registry = registry;
    d->schemas = schema_decoder_new(registry);
    return d;
}

void decoder_free(struct decoder *d)
{
    if (d == NULL) return;
    schema_decoder_free(d->schemas);
    printer_close(&d->results[RECORD_KEY].text);
    printer_close(&d->results[RECORD_VALUE].text);
    free(d);
}

struct registry *decoder_registry(const struct decoder *d)
{
    return d->registry;
}

void decoder_look_ahead(struct decoder *d, look_ahead_cb source, void *arg)
{
    schema_decoder_look_ahead(d->schemas, source, arg);
}

static enum data_format format_of_topic(const char *topic)
{
    switch (topic != NULL ? internal_topic_named(slice_of_text(topic)) : INTERNAL_TOPIC_NONE) {
    case INTERNAL_TOPIC_CONSUMER_OFFSETS: return FORMAT_CONSUMER_OFFSETS;
    case INTERNAL_TOPIC_TRANSACTION_STATE: return FORMAT_TRANSACTION_STATE;
    default: return FORMAT_AUTO;
    }
}

static bool decode_internal(enum data_format format, const struct decode_input *in,
                            struct result *r, struct decoded *out)
{
    printer_reset(&r->text, DECODE_TEXT_BYTES_MAX);
    if (!internal_record_to_json(format, in->record, in->part, &r->text, &r->reason)) return false;
    *out = (struct decoded){ .format = format, .text = printer_text(&r->text), .is_json = true };
    return true;
}

/* A reason or a name comes from a schema, and may have been cut in the middle of a character. */
static const char *printable(char *text)
{
    for (struct slice rest = slice_of_text(text); rest.n > 0;) {
        size_t n = rest.at[0] < ' ' ? 0 : utf8_char_bytes(rest);
        if (n == 0) *(char *)rest.at = '?';
        rest = slice_of(rest.at + n, rest.n - n);
    }
    return text;
}

static bool check_format(enum data_format wanted, enum data_format found, struct err *err)
{
    if (wanted <= FORMAT_REGISTRY || wanted == found) return true;
    err_set(err, "its type is %s, not %s", data_format_name(found), data_format_name(wanted));
    return false;
}

static void name_schema(const struct schema_use *use, struct err *err)
{
    err_wrap(err, "schema %.200s", use->file != NULL ? use->file->path : use->id);
}

static enum status decode_framed(struct decoder *d, const struct decode_input *in,
                                 const struct schema_frame *frame, struct decoded *out)
{
    struct result *r = &d->results[in->part];
    struct schema_use use = { .in = in, .id = frame->id, .file = d->files[in->part] };
    snprintf(out->schema, sizeof out->schema, "%s", frame->id);
    enum status s = schema_decoder_decode(d->schemas, &use, frame, &r->type, &r->text, &r->reason);
    out->format = r->type.format;
    if (s == STATUS_OK && !check_format(in->format, out->format, &r->reason)) s = STATUS_INVALID;
    if (s != STATUS_OK) name_schema(&use, &r->reason);
    if (s == STATUS_OK && r->type.name[0] != '\0') out->type = printable(r->type.name);
    out->text = printer_text(&r->text);
    out->is_json = true;
    return s;
}

static bool decode_by_file(struct decoder *d, const struct decode_input *in, struct slice bytes,
                           struct decoded *out)
{
    struct schema_frame frame = { .payload = bytes };
    if (decode_framed(d, in, &frame, out) == STATUS_OK) return true;
    if (schema_frame_find(in->record, in->part, &frame) == SCHEMA_FRAME_FOUND &&
        !frame.is_in_header)
        err_wrap(&d->results[in->part].reason,
                 "it may begin with the schema id %s, which needs the registry instead of a file",
                 frame.id);
    return false;
}

/* For FORMAT_AUTO and the formats that need a registry. */
static bool decode_by_schema(struct decoder *d, const struct decode_input *in, struct slice bytes,
                             struct decoded *out)
{
    struct result *r = &d->results[in->part];
    struct schema_frame frame;
    switch (schema_frame_find(in->record, in->part, &frame)) {
    case SCHEMA_FRAME_BAD_HEADER:
        err_set(&r->reason, "the schema id in the record's header is malformed");
        return false;
    case SCHEMA_FRAME_NONE:
        if (in->format == FORMAT_AUTO)
            plain_detect(bytes, &r->text, out);
        else
            err_set(&r->reason, "there is no schema id before the payload or in a header");
        return in->format == FORMAT_AUTO;
    case SCHEMA_FRAME_FOUND: break;
    }
    enum status s = decode_framed(d, in, &frame, out);
    if (s == STATUS_OK) return true;
    if (in->format != FORMAT_AUTO) return false;
    plain_detect(bytes, &r->text, out);
    if (frame.is_in_header) return out->format == FORMAT_JSON; /* readable without its schema */
    /* Many 64-bit integers and some UUIDs begin with a zero byte too. A second one is rare in a UUID,
     * and usual in a schema id. */
    if (out->format == FORMAT_HEX || (out->format == FORMAT_UUID && bytes.at[1] == 0) ||
        s == STATUS_UNREACHABLE)
        return false;
    out->schema[0] = '\0';
    return true;
}

void decoder_decode(struct decoder *d, const struct decode_input *in, struct decoded *out)
{
    struct result *r = &d->results[in->part];
    struct slice bytes = in->part == RECORD_KEY ? in->record->key : in->record->value;
    enum data_format format = in->format == FORMAT_AUTO ? format_of_topic(in->topic) : in->format;
    bool is_decoded;
    *out = (struct decoded){ .format = FORMAT_TEXT };
    if (slice_is_null(bytes)) return;
    if (data_format_is_plain(format)) {
        is_decoded = plain_decode(format, bytes, &r->text, out, &r->reason);
    } else if (format == FORMAT_CONSUMER_OFFSETS || format == FORMAT_TRANSACTION_STATE) {
        is_decoded = decode_internal(format, in, r, out);
    } else if (d->files[in->part] != NULL) {
        is_decoded = decode_by_file(d, in, bytes, out);
    } else {
        is_decoded = decode_by_schema(d, in, bytes, out);
    }
    if (is_decoded) return;
    plain_decode(FORMAT_HEX, bytes, &r->text, out, NULL);
    out->reason = printable(r->reason.text);
}

bool decoder_use_file(struct decoder *d, enum record_part part, const struct schema_file *file,
                      struct err *err)
{
    struct schema_use use = { .in = &(struct decode_input){ .part = part }, .file = file };
    d->files[part] = file;
    if (schema_decoder_load(d->schemas, &use, err) == STATUS_OK) return true;
    name_schema(&use, err);
    return false;
}

static bool put_payload(const struct schema_use *use, const struct schema_payload *payload,
                        struct record *record, struct arena *a, struct err *err)
{
    struct slice *bytes = record_part_of(record, use->in->part);
    if (use->file != NULL) *bytes = arena_slice(a, payload->bytes);
    bool fits = use->file != NULL
                    ? !slice_is_null(*bytes)
                    : schema_framing_apply(record, use->in->part, use->id, payload, a);
    if (!fits) err_set(err, "the encoded record is too large");
    return fits;
}

bool decoder_encode(struct decoder *d, const struct encode_input *in, struct record *record,
                    struct arena *a, struct err *err)
{
    struct decode_input place = { .topic = in->topic, .record = record, .part = in->part };
    struct schema_use use = { .in = &place, .id = in->schema, .file = d->files[in->part] };
    struct slice *bytes = record_part_of(record, in->part);
    struct schema_payload payload;
    if (!data_format_has_schema(in->format))
        return encode_typed(in->format, in->text, a, bytes, err);
    *bytes = SLICE_NULL;
    if (slice_is_null(in->text)) return true;
    if (schema_decoder_encode(d->schemas, &use, in, &payload, err) == STATUS_OK &&
        check_format(in->format, payload.format, err) &&
        put_payload(&use, &payload, record, a, err))
        return true;
    name_schema(&use, err);
    printable(err->text);
    return false;
}
