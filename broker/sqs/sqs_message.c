#include "broker/sqs/sqs_message.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#include "broker/sqs/sqs_json.h"
#include "broker/sqs/sqs_text.h"
#include "proto/wire.h"

#define TRACE_HEADER "AWSTraceHeader"
#define ALLOWED_CHARACTERS                                                                         \
    "#x9 | #xA | #xD | #x20 to #xD7FF | #xE000 to #xFFFD | #x10000 to #x10FFFF"

/* ---- attributes ---- */

/* A type may have a label of the application's, as in Number.float. */
bool sqs_attribute_has_type(const struct sqs_attribute *x, const char *base)
{
    struct slice label = x->type;
    return sqs_text_strip_prefix(&label, base) && (label.n == 0 || label.at[0] == '.');
}

/* Amazon accepts the letters of all scripts. Beyond ASCII, only the signs from U+0080 to U+00BF are
 * rejected here. */
static bool is_name_byte(uint8_t c)
{
    return c >= 0x80 ? c != 0xc2 : isalnum(c) || c == '-' || c == '_' || c == '.';
}

static bool is_attribute_name(struct slice name)
{
    if (name.n == 0 || name.n > SQS_ATTRIBUTE_NAME_MAX) return false;
    for (size_t i = 0; i < name.n; i++) {
        bool may_be_period = i > 0 && i + 1 < name.n && name.at[i - 1] != '.';
        if (!is_name_byte(name.at[i]) || (name.at[i] == '.' && !may_be_period)) return false;
    }
    return sqs_text_is_valid(name);
}

static bool fail_attribute(struct sqs_error *e, const struct sqs_attribute *x, const char *rule)
{
    return sqs_fail(e, SQS_INVALID_PARAMETER, "Message (user) attribute '%.*s' must %s.",
                    SQS_QUOTE(x->name), rule);
}

bool sqs_attribute_check(const struct sqs_attribute *x, struct sqs_error *e)
{
    if (!is_attribute_name(x->name))
        return fail_attribute(e, x,
                              "have a name of 1 to 256 letters, digits, hyphens and underscores, "
                              "with single periods only between them");
    if (slice_has_prefix_any_case(x->name, "aws.") || slice_has_prefix_any_case(x->name, "amazon."))
        return fail_attribute(e, x, "not begin with the reserved prefixes 'AWS.' and 'Amazon.'");
    if (!(sqs_attribute_has_type(x, "String") || sqs_attribute_has_type(x, "Number") ||
          sqs_attribute_has_type(x, "Binary")) ||
        x->type.n > SQS_ATTRIBUTE_NAME_MAX || !sqs_text_is_valid(x->type))
        return fail_attribute(e, x,
                              "have the type String, Number or Binary, with an optional label "
                              "after a period, in at most 256 bytes");
    if (x->value.n == 0)
        return sqs_fail(
            e, SQS_INVALID_PARAMETER,
            "Message (user) attribute '%.*s' must contain a non-empty value of type '%.6s'.",
            SQS_QUOTE(x->name), (const char *)x->type.at);
    if (sqs_attribute_has_type(x, "Number") && !sqs_text_is_number(x->value))
        return fail_attribute(e, x, "contain a decimal number");
    if (sqs_attribute_has_type(x, "String") && !sqs_text_is_valid(x->value))
        return fail_attribute(e, x, "contain only the characters " ALLOWED_CHARACTERS);
    return true;
}

static int compare_names(const void *a, const void *b)
{
    const struct sqs_attribute *x = a, *y = b;
    return slice_compare(x->name, y->name);
}

void sqs_message_sort_attributes(struct sqs_message *m)
{
    qsort(m->attributes, m->attributes_n, sizeof *m->attributes, compare_names);
}

/* The sum that the SDKs compute over sorted attributes. Null if there are none. */
static struct slice attributes_md5(const struct sqs_attribute *all, size_t n, struct arena *a)
{
    enum { TRANSPORT_STRING = 1, TRANSPORT_BINARY = 2 };
    struct writer w;
    if (n == 0) return SLICE_NULL;
    writer_init(&w, NULL);
    for (const struct sqs_attribute *x = all; x < all + n; x++) {
        write_bytes(&w, WIRE_CLASSIC, x->name);
        write_bytes(&w, WIRE_CLASSIC, x->type);
        write_uint8(&w, sqs_attribute_has_type(x, "Binary") ? TRANSPORT_BINARY : TRANSPORT_STRING);
        write_bytes(&w, WIRE_CLASSIC, x->value);
    }
    struct buf *encoded = writer_finish_buf(&w);
    struct slice sum = sqs_text_md5_hex(a, buf_slice(encoded));
    buf_unref(encoded);
    writer_close(&w);
    return sum;
}

/* ---- sending ---- */

static bool parse_attribute(const char *name, const json_t *in, struct arena *a,
                            struct sqs_attribute *x, struct sqs_error *e)
{
    struct slice text, base64;
    *x = (struct sqs_attribute){ .name = slice_of_text(name) };
    if (!sqs_json_text(in, "DataType", &x->type, e) ||
        !sqs_json_text(in, "StringValue", &text, e) ||
        !sqs_json_text(in, "BinaryValue", &base64, e))
        return false;
    if ((text.n > 0 && base64.n > 0) ||
        json_array_size(json_object_get(in, "StringListValues")) > 0 ||
        json_array_size(json_object_get(in, "BinaryListValues")) > 0)
        return fail_attribute(e, x, "have a single value");
    struct slice bytes = sqs_text_from_base64(a, base64);
    if (base64.n > 0 && slice_is_null(bytes))
        return fail_attribute(e, x, "have its BinaryValue in base64");
    x->value = sqs_attribute_has_type(x, "Binary") ? bytes : text;
    return sqs_attribute_check(x, e);
}

static bool parse_attributes(const json_t *in, struct arena *a, struct sqs_message *m,
                             struct sqs_error *e)
{
    json_t *all, *value;
    const char *name;
    if (!sqs_json_get(in, "MessageAttributes", JSON_OBJECT, &all, e)) return false;
    if (json_object_size(all) > SQS_ATTRIBUTES_MAX)
        return sqs_fail(e, SQS_INVALID_PARAMETER,
                        "Number of message attributes [%zu] exceeds the allowed maximum [%d].",
                        json_object_size(all), SQS_ATTRIBUTES_MAX);
    m->attributes = arena_array(a, json_object_size(all), sizeof *m->attributes);
    json_object_foreach(all, name, value)
    {
        if (!parse_attribute(name, value, a, &m->attributes[m->attributes_n++], e)) return false;
    }
    sqs_message_sort_attributes(m);
    return true;
}

static bool parse_system_attributes(const json_t *in, struct arena *a, struct sqs_message *m,
                                    struct sqs_error *e)
{
    json_t *all;
    struct sqs_attribute x;
    if (!sqs_json_get(in, "MessageSystemAttributes", JSON_OBJECT, &all, e)) return false;
    if (json_object_size(all) == 0) return true;
    if (json_object_size(all) > 1 ||
        !parse_attribute(TRACE_HEADER, json_object_get(all, TRACE_HEADER), a, &x, e) ||
        !slice_equal_text(x.type, "String") || x.value.n > SQS_TRACE_HEADER_MAX)
        return sqs_fail(e, SQS_INVALID_PARAMETER,
                        "The only message system attribute is " TRACE_HEADER
                        ", a String of 1 to %d bytes.",
                        SQS_TRACE_HEADER_MAX);
    m->trace_header = x.value;
    return true;
}

static bool parse_id(const json_t *in, const char *name, struct arena *a, struct slice *out,
                     struct sqs_error *e)
{
    if (!sqs_json_text(in, name, out, e)) return false;
    return slice_is_null(*out) || sqs_text_is_id(*out) ||
           sqs_fail_value(e, name, *out,
                          arena_printf(a,
                                       "%s can only include alphanumeric and punctuation "
                                       "characters. 1 to 128 in length",
                                       name));
}

bool sqs_message_parse(const json_t *in, struct arena *a, struct sqs_message *m,
                       struct sqs_error *e)
{
    if (!sqs_json_required_text(in, "MessageBody", &m->body, e) ||
        !sqs_json_duration(in, "DelaySeconds", SQS_DELAY_MAX_S, &m->delay_ms, e) ||
        !parse_id(in, "MessageGroupId", a, &m->group_id, e) ||
        !parse_id(in, "MessageDeduplicationId", a, &m->deduplication_id, e))
        return false;
    if (!sqs_text_is_valid(m->body))
        return sqs_fail(e, SQS_INVALID_CONTENTS,
                        "The message body has an invalid character at byte %zu. The allowed "
                        "characters are " ALLOWED_CHARACTERS ".",
                        sqs_text_valid_bytes(m->body));
    return parse_attributes(in, a, m, e) && parse_system_attributes(in, a, m, e);
}

size_t sqs_message_bytes(const struct sqs_message *m)
{
    size_t bytes = m->body.n;
    for (size_t i = 0; i < m->attributes_n; i++)
        bytes += m->attributes[i].name.n + m->attributes[i].type.n + m->attributes[i].value.n;
    return bytes;
}

/* All numbers have 20 digits, so they also sort as text. */
struct slice sns_message_sequence_number(int64_t offset, struct arena *a)
{
    return slice_of_text(arena_printf(a, "11%018" PRId64, offset));
}

static void print_sequence_number(const struct sqs_message *m, json_t *out)
{
    if (m->is_fifo)
        json_object_set_new(out, "SequenceNumber", json_sprintf("1%019" PRId64, m->offset));
}

void sqs_message_print_sent(const struct sqs_message *m, struct arena *a, json_t *out)
{
    struct sqs_attribute trace = { slice_of_text(TRACE_HEADER), slice_of_text("String"),
                                   m->trace_header };
    sqs_json_set_text(out, "MessageId", m->id);
    print_sequence_number(m, out);
    sqs_json_set_text(out, "MD5OfMessageBody", sqs_text_md5_hex(a, m->body));
    sqs_json_set_text(out, "MD5OfMessageAttributes",
                      attributes_md5(m->attributes, m->attributes_n, a));
    if (trace.value.n > 0)
        sqs_json_set_text(out, "MD5OfMessageSystemAttributes", attributes_md5(&trace, 1, a));
}

/* ---- receiving ---- */

/* At Amazon, the pattern "a.*" also matches "ab". */
static bool is_selected(const json_t *patterns, struct slice name)
{
    for (size_t i = 0; i < json_array_size(patterns); i++) {
        struct slice pattern = sqs_json_slice(json_array_get(patterns, i)), compared = name;
        if (slice_equal_text(pattern, "All") || slice_equal_text(pattern, "*")) return true;
        if (sqs_text_strip_suffix(&pattern, ".*") && name.n > pattern.n) compared.n = pattern.n;
        if (slice_equal(pattern, compared)) return true;
    }
    return false;
}

static void print_attributes(const struct sqs_message *m, const json_t *patterns, struct arena *a,
                             json_t *out)
{
    struct sqs_attribute selected[SQS_DELIVERED_ATTRIBUTES_MAX];
    size_t n = 0;
    for (size_t i = 0; i < m->attributes_n; i++)
        if (is_selected(patterns, m->attributes[i].name)) selected[n++] = m->attributes[i];
    if (n == 0) return;
    json_t *all = json_object();
    for (const struct sqs_attribute *x = selected; x < selected + n; x++) {
        json_t *value = json_object();
        sqs_json_set_text(value, "DataType", x->type);
        if (sqs_attribute_has_type(x, "Binary"))
            sqs_json_set_text(value, "BinaryValue", sqs_text_to_base64(a, x->value));
        else
            sqs_json_set_text(value, "StringValue", x->value);
        json_object_set_new(all, arena_text(a, x->name), value);
    }
    json_object_set_new(out, "MessageAttributes", all);
    sqs_json_set_text(out, "MD5OfMessageAttributes", attributes_md5(selected, n, a));
}

static json_t *system_attributes(const struct sqs_message *m, const struct sqs_delivery *d)
{
    json_t *all = json_object();
    int64_t receives = m->source_receives + d->receives;
    sqs_json_set_text(all, "SenderId", m->sender);
    sqs_json_set_number(all, "SentTimestamp", m->sent_ms);
    sqs_json_set_number(all, "ApproximateReceiveCount", receives);
    sqs_json_set_number(all, "ApproximateFirstReceiveTimestamp", d->first_received_ms);
    sqs_json_set_text(all, TRACE_HEADER, m->trace_header);
    sqs_json_set_text(all, "MessageGroupId", m->group_id);
    sqs_json_set_text(all, "MessageDeduplicationId", m->deduplication_id);
    print_sequence_number(m, all);
    if (m->source_queue.n > 0)
        json_object_set_new(all, "DeadLetterQueueSourceArn",
                            json_sprintf("%s%.*s", d->arn_prefix, SQS_QUOTE(m->source_queue)));
    return all;
}

static void print_system_attributes(const struct sqs_message *m, const struct sqs_delivery *d,
                                    const struct sqs_selection *wanted, json_t *out)
{
    if (wanted->system_attributes == NULL && wanted->legacy_system_attributes == NULL) return;
    json_t *all = system_attributes(m, d), *selected = json_object(), *value;
    const char *name;
    json_object_foreach(all, name, value)
    {
        if (is_selected(wanted->system_attributes, slice_of_text(name)) ||
            is_selected(wanted->legacy_system_attributes, slice_of_text(name)))
            json_object_set(selected, name, value);
    }
    json_decref(all);
    sqs_json_set_unless_empty(out, "Attributes", selected);
}

json_t *sqs_message_print_received(const struct sqs_message *m, const struct sqs_delivery *d,
                                   const struct sqs_selection *wanted, struct arena *a)
{
    json_t *out = json_object();
    sqs_json_set_text(out, "MessageId", m->id);
    sqs_json_set_text(out, "ReceiptHandle", d->receipt_handle);
    sqs_json_set_text(out, "MD5OfBody", sqs_text_md5_hex(a, m->body));
    sqs_json_set_text(out, "Body", m->body);
    print_system_attributes(m, d, wanted, out);
    print_attributes(m, wanted->attributes, a, out);
    return out;
}
