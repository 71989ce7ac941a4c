#include "broker/sqs/sns_delivery.h"

#include "broker/sqs/sqs_record.h"
#include "broker/sqs/sqs_text.h"
#include "common/base/json_escape.h"
#include "common/base/siphash.h"
#include "common/base/text.h"
#include "common/base/time_text.h"
#include "common/base/utf8.h"
#include "common/config/topic.h"
#include "proto/feed_header.h"
#include "proto/schema_frame.h"

/* ---- the input of filters ---- */

/* A record can have millions of headers. Filters read the first ones, as ReceiveMessage does. */
enum { FILTERED_HEADERS_MAX = 1024 };

/* Returns false for a type that filters ignore. */
static bool set_type(struct filter_attribute *x, struct slice type)
{
    const struct sqs_attribute typed = { .type = type };
    x->type = sqs_attribute_has_type(&typed, "Number")         ? FILTER_ATTRIBUTE_NUMBER
              : sqs_attribute_has_type(&typed, "String.Array") ? FILTER_ATTRIBUTE_ARRAY
                                                               : FILTER_ATTRIBUTE_STRING;
    return !sqs_attribute_has_type(&typed, "Binary");
}

/* A schema registry's serializer may put the schema's id before the JSON. */
static struct slice payload_of(const struct record *r)
{
    struct schema_frame frame;
    bool is_framed = r->value.n > 0 && r->value.at[0] == SCHEMA_MAGIC_ID &&
                     schema_frame_parse(r, RECORD_VALUE, &frame) == SCHEMA_FRAME_FOUND;
    return is_framed ? frame.payload : r->value;
}

struct filter_input *sns_delivery_filter_input(const struct record *r, struct arena *a)
{
    size_t n = 0,
           headers_n = r->headers_n < FILTERED_HEADERS_MAX ? r->headers_n : FILTERED_HEADERS_MAX;
    struct filter_attribute *all = arena_array(a, headers_n + 1, sizeof *all);
    struct reader headers = reader_of(r->headers);
    struct record_header h;
    /* SQS's and SNS's calls write their id first, and give a type to everything but a String. */
    enum filter_attribute_type plain = FILTER_ATTRIBUTE_UNTYPED;
    bool follows_attribute = false;
    for (size_t i = 0; i < headers_n && record_header_next(&headers, &h); i++) {
        if (i == 0 && slice_equal_text(h.key, HEADER_SQS_ID)) plain = FILTER_ATTRIBUTE_STRING;
        if (follows_attribute && slice_equal_text(h.key, SQS_HEADER_TYPE) &&
            !set_type(&all[n - 1], h.value))
            n--;
        follows_attribute = slice_take_prefix(&h.key, SQS_HEADER_ESCAPE_PREFIX) ||
                            !slice_has_prefix(h.key, SQS_HEADER_PREFIX);
        if (follows_attribute) all[n++] = (struct filter_attribute){ h.key, h.value, plain };
    }
    if (!slice_is_null(r->key))
        all[n++] = (struct filter_attribute){ slice_of_text(SQS_KEY_ATTRIBUTE), r->key, plain };
    return filter_input_new(all, n, payload_of(r), a);
}

/* ---- raw delivery ---- */

/* As at Amazon, each queue's message has an id of its own. A delivery that a failover repeats has the
 * same one again. */
static struct slice id_in_queue(struct slice id, const struct sns_delivery *d, struct arena *a)
{
    struct fingerprint of_queue = siphash(&(struct siphash_secret){ 0, 0 }, d->queue);
    struct fingerprint sum = siphash(&(struct siphash_secret){ of_queue.low, of_queue.high }, id);
    uint8_t bytes[16];
    for (size_t i = 0; i < sizeof bytes; i++)
        bytes[i] = (uint8_t)((i < 8 ? sum.low : sum.high) >> (8 * (i % 8)));
    return sqs_text_of_uuid(a, uuid_from_random(bytes));
}

/* A redrive trusts the headers of a dead letter in a forwarder's batch, so a publisher's must not get
 * there. */
static bool is_copied(struct slice key, const struct sns_delivery *d)
{
    if (slice_equal_text(key, HEADER_DEDUP_ID)) return d->is_fifo_topic && d->is_fifo_queue;
    return !slice_has_prefix(key, SQS_DEAD_LETTER_PREFIX) &&
           !slice_equal_text(key, FEED_HEADER_TOPIC) && !slice_equal_text(key, SQS_HEADER_SENT) &&
           !slice_equal_text(key, SQS_HEADER_SUBJECT);
}

/* Gives the copy the headers in `take_w`, and then the name of its topic. */
static struct record finish_headers(struct record copy, struct writer *take_w,
                                    const struct sns_delivery *d, struct arena *a)
{
    record_header_encode(take_w, slice_of_text(FEED_HEADER_TOPIC), slice_of_text(d->topic));
    copy.headers_n++;
    struct buf *encoded = writer_finish_buf(take_w);
    copy.headers = arena_slice(a, buf_slice(encoded));
    buf_unref(encoded);
    writer_close(take_w);
    return copy;
}

static struct record raw_copy(const struct record *original, const struct sns_delivery *d,
                              struct arena *a)
{
    /* The key of a FIFO topic is the message's group, which Amazon gives to no standard queue. */
    bool has_key = d->is_fifo_queue || !d->is_fifo_topic;
    struct record copy = { .key = has_key ? original->key : SLICE_NULL, .value = original->value };
    struct reader headers = reader_of(original->headers);
    struct writer w;
    writer_init(&w, NULL);
    for (struct record_header h; record_header_next(&headers, &h);) {
        if (!is_copied(h.key, d)) continue;
        if (slice_equal_text(h.key, HEADER_SQS_ID)) h.value = id_in_queue(h.value, d, a);
        record_header_encode(&w, h.key, h.value);
        copy.headers_n++;
    }
    return finish_headers(copy, &w, d, a);
}

/* ---- the envelope ---- */

/* JSON allows U+FFFE and U+FFFF, but a queue would deliver a body with one of them in base64. */
static void put_bytes(void *t, const void *bytes, size_t n)
{
    struct slice rest = slice_of(bytes, n);
    for (size_t valid; (valid = sqs_text_valid_bytes(rest)) + 3 <= rest.n;) {
        text_append(t, rest.at, valid);
        text_put(t, rest.at[valid + 2] == 0xbe ? "\\ufffe" : "\\uffff");
        rest = slice_after(rest, valid + 3);
    }
    text_append(t, rest.at, rest.n);
}

/* `before` is JSON that precedes the string. A null value adds nothing. */
static void put_string(struct text *t, const char *before, struct slice value)
{
    if (slice_is_null(value)) return;
    text_put(t, before);
    text_append(t, "\"", 1);
    json_escape(value.at, value.n, JSON_ESCAPE_RECORD, put_bytes, t);
    text_append(t, "\"", 1);
}

static struct slice envelope_of(const struct sqs_message *m, const struct sns_delivery *d,
                                struct arena *a)
{
    struct text t = { 0 };
    put_string(&t, "{\"Type\":\"Notification\",\"MessageId\":", m->id);
    if (d->is_fifo_topic)
        put_string(&t, ",\"SequenceNumber\":", sns_message_sequence_number(d->offset, a));
    put_string(&t, ",\"TopicArn\":", d->topic_arn);
    put_string(&t, ",\"Subject\":", m->subject);
    put_string(&t, ",\"Message\":", m->body);
    put_string(&t, ",\"Timestamp\":", slice_of_text(time_text_with_ms(m->sent_ms).text));
    for (size_t i = 0; i < m->attributes_n; i++) {
        const struct sqs_attribute *x = &m->attributes[i];
        put_string(&t, i == 0 ? ",\"MessageAttributes\":{" : ",", x->name);
        put_string(&t, ":{\"Type\":", x->type);
        put_string(&t, ",\"Value\":",
                   sqs_attribute_has_type(x, "Binary") ? sqs_text_to_base64(a, x->value)
                                                       : x->value);
        text_put(&t, i + 1 == m->attributes_n ? "}}" : "}");
    }
    text_put(&t, "}");
    struct slice envelope = arena_slice(a, slice_of(t.at, t.n));
    text_close(&t);
    return envelope;
}

static struct sqs_record_place place_of(const struct sns_delivery *d)
{
    return (struct sqs_record_place){ d->topic, d->partition, d->offset, d->is_fifo_topic };
}

/* The envelope escapes control characters, so only a value that is not UTF-8 needs base64. */
static struct sqs_message message_of(const struct record *original, const struct sns_delivery *d,
                                     struct arena *a)
{
    struct record r = *original;
    bool is_text = !slice_is_null(r.value) && r.value.n <= SQS_DELIVERED_BYTES_MAX &&
                   utf8_valid_bytes(r.value) == r.value.n;
    if (is_text) r.value.n = 0;
    struct sqs_message m = sqs_record_to_message(&r, place_of(d), a);
    if (is_text && m.body.n == 0) m.body = original->value;
    return m;
}

/* The queue's record with the body and the attributes of `m`. */
static struct record record_of(struct sqs_message m, const struct sns_delivery *d, struct arena *a)
{
    m.id = id_in_queue(m.id, d, a);
    m.subject = SLICE_NULL;
    m.sent_ms = 0; /* the time of its delivery counts */
    if (m.is_fifo && !d->is_fifo_queue) m.group_id = SLICE_NULL;
    m.is_fifo &= d->is_fifo_queue;
    struct record copy = sqs_record_of_message(&m, a);
    struct writer w;
    writer_init(&w, NULL);
    write_raw(&w, copy.headers);
    return finish_headers(copy, &w, d, a);
}

static struct record enveloped_copy(const struct record *original, const struct sns_delivery *d,
                                    struct arena *a)
{
    struct sqs_message m = message_of(original, d, a);
    m.body = envelope_of(&m, d, a);
    m.attributes_n = 0;
    return record_of(m, d, a);
}

/* ---- records that cannot be delivered ---- */

static bool fits(const struct record *r)
{
    struct writer measure = writer_counting();
    record_encode(&measure, r, r->timestamp_ms, 0);
    return measure.size_bytes <= SNS_DELIVERY_BYTES_MAX;
}

/* In a FIFO queue it stays in the original's group, unless that is not known. */
static struct record notice_of(const struct record *original, const struct sns_delivery *d,
                               struct arena *a)
{
    struct sqs_record_place place = place_of(d);
    struct record outline = { .value = slice_of_text("") };
    if (original != NULL) outline.timestamp_ms = original->timestamp_ms;
    if (original != NULL && d->is_fifo_queue) outline.key = original->key;
    place.is_fifo = d->is_fifo_queue;
    struct sqs_message m = sqs_record_to_message(&outline, place, a);
    sqs_record_omit(&m, place, original != NULL ? "is too large for the queue" : "cannot be read",
                    a);
    return record_of(m, d, a);
}

struct record sns_delivery_compose(const struct record *original, const struct sns_delivery *d,
                                   struct arena *a)
{
    if (original == NULL) return notice_of(NULL, d, a);
    struct record copy = d->is_raw ? raw_copy(original, d, a) : enveloped_copy(original, d, a);
    return fits(&copy) ? copy : notice_of(original, d, a);
}
