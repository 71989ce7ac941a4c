#include "broker/sqs/sqs_record.h"

#include <inttypes.h>

#include "broker/sqs/sqs_text.h"
#include "common/config/staging_topic.h"

#define ID_HEADER "sqs:id"
#define SENDER_HEADER "sqs:sender"
#define TRACE_HEADER "sqs:trace"
#define GROUP_HEADER "sqs:group"
#define DEAD_LETTER_PREFIX SQS_DEAD_LETTER_PREFIX

#define ENCODING_ATTRIBUTE "flotilla.encoding"
enum { HEADERS_READ_MAX = 1024 };

/* ---- writing ---- */

static void write_header(struct writer *w, const char *key, struct slice value)
{
    if (!slice_is_null(value)) record_header_encode(w, slice_of_text(key), value);
}

static struct slice number_text(struct arena *a, int64_t number)
{
    return slice_of_text(arena_printf(a, "%" PRId64, number));
}

static void write_attribute(struct writer *w, const struct sqs_attribute *x, struct arena *a)
{
    const char *name = arena_text(a, x->name);
    if (strcasestr(name, "flotilla") != NULL || strstr(name, DEAD_LETTER_PREFIX) == name)
        name = arena_printf(a, SQS_HEADER_ESCAPE_PREFIX "%s", name);
    write_header(w, name, x->value);
    if (!slice_equal_text(x->type, "String")) write_header(w, SQS_HEADER_TYPE, x->type);
}

static struct slice scoped_id(const struct sqs_message *m, struct arena *a)
{
    if (!m->has_group_scope) return m->deduplication_id;
    return slice_of_text(
        arena_printf(a, "%.*s %.*s", SQS_QUOTE(m->group_id), SQS_QUOTE(m->deduplication_id)));
}

struct record sqs_record_of_message(const struct sqs_message *m, struct arena *a)
{
    struct writer w;
    writer_init(&w, NULL);
    write_header(&w, ID_HEADER, m->id);
    if (m->sent_ms > 0) write_header(&w, SQS_HEADER_SENT, number_text(a, m->sent_ms));
    write_header(&w, SENDER_HEADER, m->sender);
    write_header(&w, TRACE_HEADER, m->trace_header);
    write_header(&w, SQS_HEADER_SUBJECT, m->subject);
    if (m->is_fifo)
        write_header(&w, HEADER_DEDUP_ID, scoped_id(m, a));
    else
        write_header(&w, GROUP_HEADER, m->group_id);
    if (m->delay_ms > 0) write_header(&w, HEADER_DELAY_MS, number_text(a, m->delay_ms));
    for (size_t i = 0; i < m->attributes_n; i++) write_attribute(&w, &m->attributes[i], a);

    struct buf *encoded = writer_finish_buf(&w);
    struct record r = { .timestamp_ms = m->sent_ms,
                        .key = m->is_fifo ? m->group_id : SLICE_NULL,
                        .value = m->body,
                        .headers = arena_slice(a, buf_slice(encoded)) };
    buf_unref(encoded);
    writer_close(&w);
    struct reader headers = reader_of(r.headers);
    for (struct record_header h; record_header_next(&headers, &h);) r.headers_n++;
    return r;
}

/* ---- reading: a Kafka producer can write any header, so none is trusted ---- */

/* Replaces an attribute of the same name. Returns NULL if SQS cannot express this one, or if the
 * message already has `limit` others. */
static struct sqs_attribute *add_attribute(struct sqs_message *m, struct slice name,
                                           struct slice value, size_t limit)
{
    struct sqs_attribute x = { name, slice_of_text(sqs_text_is_valid(value) ? "String" : "Binary"),
                               value };
    struct sqs_error ignored;
    size_t i = 0;
    while (i < m->attributes_n && !slice_equal(m->attributes[i].name, name)) i++;
    if (i == limit || !sqs_attribute_check(&x, &ignored)) return NULL;
    if (i == m->attributes_n) m->attributes_n++;
    m->attributes[i] = x;
    return &m->attributes[i];
}

static void set_type(struct sqs_attribute *x, struct slice type)
{
    struct sqs_attribute typed = { x->name, type, x->value };
    struct sqs_error ignored;
    if (sqs_attribute_check(&typed, &ignored)) *x = typed;
}

static void read_system_header(struct sqs_message *m, struct record_header h)
{
    int64_t number;
    if (h.value.n == 0 || !sqs_text_is_valid(h.value)) return;
    if (slice_equal_text(h.key, ID_HEADER) && sqs_text_is_name(h.value)) m->id = h.value;
    if (slice_equal_text(h.key, SENDER_HEADER)) m->sender = h.value;
    if (slice_equal_text(h.key, TRACE_HEADER)) m->trace_header = h.value;
    if (slice_equal_text(h.key, SQS_HEADER_SUBJECT)) m->subject = h.value;
    if (slice_equal_text(h.key, GROUP_HEADER) && !m->is_fifo) m->group_id = h.value;
    if (slice_equal_text(h.key, HEADER_DEDUP_ID))
        m->deduplication_id = sqs_text_last_part(h.value, ' ');
    if (slice_equal_text(h.key, DEAD_LETTER_PREFIX "topic") && topic_name_is_valid(h.value))
        m->source_queue = h.value;
    if (!staging_number_parse(h.value, &number)) return;
    if (slice_equal_text(h.key, SQS_HEADER_SENT)) m->sent_ms = number;
    if (slice_equal_text(h.key, DEAD_LETTER_PREFIX "delivery.count")) m->source_receives = number;
}

static bool is_system_header(const struct sqs_message *m, struct slice key)
{
    return sqs_text_strip_prefix(&key, SQS_HEADER_PREFIX) ||
           sqs_text_strip_prefix(&key, DEAD_LETTER_PREFIX) || slice_equal_text(key, HEADER_ID) ||
           (m->is_fifo && slice_equal_text(key, HEADER_DEDUP_ID));
}

static void read_headers(struct sqs_message *m, const struct record *r)
{
    struct reader headers = reader_of(r->headers);
    struct sqs_attribute *last = NULL;
    struct record_header h;
    for (size_t i = 0; i < HEADERS_READ_MAX && record_header_next(&headers, &h); i++) {
        if (last != NULL && slice_equal_text(h.key, SQS_HEADER_TYPE)) set_type(last, h.value);
        last = NULL;
        if (sqs_text_strip_prefix(&h.key, SQS_HEADER_ESCAPE_PREFIX) || !is_system_header(m, h.key))
            last = add_attribute(m, h.key, h.value, SQS_OWN_ATTRIBUTES_MAX);
        else
            read_system_header(m, h);
    }
}

static void set_encoded_body(struct sqs_message *m, const char *encoding, struct slice body)
{
    m->body = body;
    add_attribute(m, slice_of_text(ENCODING_ATTRIBUTE), slice_of_text(encoding),
                  SQS_DELIVERED_ATTRIBUTES_MAX);
}

static void read_record(struct sqs_message *m, const struct record *r, struct arena *a)
{
    read_headers(m, r);
    if (r->key.n > 0 && !(m->is_fifo && slice_equal(r->key, m->group_id)))
        add_attribute(m, slice_of_text(SQS_KEY_ATTRIBUTE), r->key, SQS_DELIVERED_ATTRIBUTES_MAX);
    if (slice_is_null(r->value))
        set_encoded_body(m, "null", slice_of_text(""));
    else if (!sqs_text_is_valid(r->value))
        set_encoded_body(m, "base64", sqs_text_to_base64(a, r->value));
    else
        m->body = r->value;
    sqs_message_sort_attributes(m);
}

void sqs_record_omit(struct sqs_message *m, struct sqs_record_place place, const char *reason,
                     struct arena *a)
{
    const char *notice = arena_printf(a, "The record %s: topic=%s partition=%d offset=%" PRId64,
                                      reason, place.topic, place.partition, place.offset);
    m->attributes_n = 0;
    set_encoded_body(m, "omitted", slice_of_text(notice));
}

/* A mirror's copy of the record gets the same id. The timestamp tells it from the record at that
 * offset of an earlier topic with the same name. */
static struct slice derived_id(struct sqs_record_place place, int64_t timestamp_ms, struct arena *a)
{
    const char *identity = arena_printf(a, "%s %d %" PRId64 " %" PRId64, place.topic,
                                        place.partition, place.offset, timestamp_ms);
    struct uuid sum = sqs_text_md5(slice_of_text(identity));
    return sqs_text_of_uuid(a, uuid_from_random(sum.bytes));
}

/* Workers expect every message of a FIFO queue to have a group, but a Kafka producer can write any key. */
static struct slice group_of_key(struct slice key, struct arena *a)
{
    return slice_is_null(key) || sqs_text_is_id(key) ? key : sqs_text_md5_hex(a, key);
}

struct sqs_message sqs_record_to_message(const struct record *r, struct sqs_record_place place,
                                         struct arena *a)
{
    struct sqs_message m = {
        .attributes = arena_array(a, SQS_DELIVERED_ATTRIBUTES_MAX, sizeof *m.attributes),
        .sent_ms = r != NULL && r->timestamp_ms > 0 ? r->timestamp_ms : 0,
        .is_fifo = place.is_fifo,
        .offset = place.offset,
    };
    if (m.is_fifo && r != NULL) m.group_id = group_of_key(r->key, a);
    if (r == NULL)
        sqs_record_omit(&m, place, "cannot be decoded", a);
    else if (r->key.n + r->value.n + r->headers.n > SQS_DELIVERED_BYTES_MAX)
        sqs_record_omit(&m, place, "is too large for SQS", a);
    else
        read_record(&m, r, a);
    if (slice_is_null(m.id)) m.id = derived_id(place, m.sent_ms, a);
    if (m.is_fifo && slice_is_null(m.group_id)) m.group_id = m.id;
    /* As at Amazon, a dead letter has its MessageId there. */
    if (m.is_fifo && (m.source_queue.n > 0 || !sqs_text_is_id(m.deduplication_id)))
        m.deduplication_id = m.id;
    return m;
}
