#include "controller/decode/decode.h"

#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "controller/decode/internal_records.h"
#include "controller/decode/limits.h"
#include "controller/decode/plain.h"

/* The memory behind the last result for keys, or for values. */
struct result {
    struct printer text;
    struct err reason;
};

struct decoder {
    struct result results[2]; /* by enum record_part */
};

struct decoder *decoder_new(struct registry *registry)
{
    struct decoder *d = calloc(1, sizeof *d);
    ASSERT(d != NULL);
    return d;
}

void decoder_free(struct decoder *d)
{
    if (d == NULL) return;
    printer_close(&d->results[RECORD_KEY].text);
    printer_close(&d->results[RECORD_VALUE].text);
    free(d);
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

void decoder_decode(struct decoder *d, const struct decode_input *in, struct decoded *out)
{
    struct result *r = &d->results[in->part];
    struct slice bytes = in->part == RECORD_KEY ? in->record->key : in->record->value;
    enum data_format format = in->format == FORMAT_AUTO ? format_of_topic(in->topic) : in->format;
    bool is_decoded = true;
    *out = (struct decoded){ .format = FORMAT_TEXT };
    if (slice_is_null(bytes)) return;
    if (data_format_is_plain(format)) {
        is_decoded = plain_decode(format, bytes, &r->text, out, &r->reason);
    } else if (format == FORMAT_CONSUMER_OFFSETS || format == FORMAT_TRANSACTION_STATE) {
        is_decoded = decode_internal(format, in, r, out);
    } else if (format == FORMAT_AUTO) {
        plain_detect(bytes, &r->text, out);
    } else {
        err_set(&r->reason, "no schema registry is configured");
        is_decoded = false;
    }
    if (is_decoded) return;
    plain_decode(FORMAT_HEX, bytes, &r->text, out, NULL);
    out->reason = r->reason.text;
}
