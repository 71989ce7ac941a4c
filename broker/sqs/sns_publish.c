/* Publish and PublishBatch. They append to the topic as SendMessage does to a queue, and the topic's leader
 * forwards the records later. As at Amazon, one invalid entry fails its whole batch. */
#include <ctype.h>

#include "broker/sqs/sns.h"
#include "broker/sqs/sqs_record.h"
#include "broker/sqs/sqs_send.h"
#include "broker/sqs/sqs_text.h"
#include "common/base/utf8.h"

enum { SUBJECT_CHARACTERS_MAX = 100 };

/* ---- attributes ---- */

static bool check_name(struct slice name, struct sqs_error *e)
{
    if (name.n > SQS_ATTRIBUTE_NAME_MAX)
        return sqs_fail(e, SQS_INVALID_CONTENTS,
                        "Length of message attribute name must be less than 256 bytes.");
    for (size_t i = 0; i < name.n; i++) {
        uint8_t c = name.at[i];
        if (c < 0x80 && !isalnum(c) && c != '-' && c != '_' && c != '.')
            return sqs_fail(e, SQS_INVALID_CONTENTS,
                            "Invalid non-alphanumeric character '#x%X' was found in the message "
                            "attribute name. Can only include alphanumeric characters, hyphens, "
                            "underscores, or dots.",
                            c);
    }
    if (slice_has_prefix(name, ".") || slice_has_suffix(name, "."))
        return sqs_fail(e, SQS_INVALID_CONTENTS,
                        "Invalid message attribute name %s with character '.' was found.",
                        name.at[0] == '.' ? "starting" : "ending");
    return memmem(name.at, name.n, "..", 2) == NULL ||
           sqs_fail(e, SQS_INVALID_CONTENTS,
                    "Message attribute name can not have successive '.' character.");
}

static bool parse_value(const json_t *in, struct arena *a, struct sqs_attribute *x,
                        struct sqs_error *e)
{
    struct slice text = sns_parameter(in, "StringValue"), base64 = sns_parameter(in, "BinaryValue");
    bool is_binary = sqs_attribute_has_type(x, "Binary");
    bool has_empty_label = x->type.n == strlen("String.") && slice_has_suffix(x->type, ".");
    if (has_empty_label ||
        !(is_binary || sqs_attribute_has_type(x, "String") || sqs_attribute_has_type(x, "Number")))
        return sqs_fail(e, SQS_INVALID_CONTENTS,
                        "The message attribute '%.*s' has an invalid message attribute type, the "
                        "set of supported type prefixes is Binary, Number, and String.",
                        SQS_QUOTE(x->name));
    if (text.n == 0 && base64.n == 0)
        return sqs_fail(e, SQS_INVALID_CONTENTS,
                        "The message attribute '%.*s' must contain non-empty message attribute "
                        "value for message attribute type '%.*s'.",
                        SQS_QUOTE(x->name), SQS_QUOTE(x->type));
    if ((is_binary ? text : base64).n > 0)
        return sqs_fail(e, SQS_INVALID_CONTENTS,
                        "The message attribute '%.*s' with type '%.*s' must use field '%s'.",
                        SQS_QUOTE(x->name), SQS_QUOTE(x->type), is_binary ? "Binary" : "String");
    x->value = is_binary ? sqs_text_from_base64(a, base64) : text;
    if (slice_is_null(x->value))
        return sqs_fail(e, SQS_INVALID_CONTENTS,
                        "The message attribute '%.*s' must have its BinaryValue in base64.",
                        SQS_QUOTE(x->name));
    /* A queue must be able to deliver it. */
    if (sqs_attribute_check(x, e)) return true;
    e->code = SQS_INVALID_CONTENTS;
    return false;
}

static bool fail_no_type(struct sqs_request *r, size_t index, const char *name)
{
    const char *entry =
        r->is_batch ? arena_printf(&r->arena, "publishBatchRequestEntries.%zu.member.", index + 1)
                    : "";
    return sqs_fail(&r->error, SQS_MISSING_PARAMETER,
                    "1 validation error detected: Value null at '%smessageAttributes.%.256s.member."
                    "dataType' failed to satisfy constraint: Member must not be null",
                    entry, name);
}

static bool parse_attributes(struct sqs_request *r, const json_t *in, size_t index,
                             struct sqs_message *m)
{
    json_t *all = json_object_get(in, "MessageAttributes"), *value;
    const char *name;
    if (json_object_size(all) > SQS_OWN_ATTRIBUTES_MAX)
        return sqs_fail(&r->error, SQS_INVALID_CONTENTS,
                        "Number of message attributes [%zu] exceeds the allowed maximum [%d].",
                        json_object_size(all), SQS_OWN_ATTRIBUTES_MAX);
    m->attributes = arena_array(&r->arena, json_object_size(all), sizeof *m->attributes);
    json_object_foreach(all, name, value)
    {
        struct sqs_attribute *x = &m->attributes[m->attributes_n++];
        *x =
            (struct sqs_attribute){ slice_of_text(name), .type = sns_parameter(value, "DataType") };
        if (slice_is_null(x->type)) return fail_no_type(r, index, name);
        if (!check_name(x->name, &r->error) || !parse_value(value, &r->arena, x, &r->error))
            return false;
    }
    sqs_message_sort_attributes(m);
    return true;
}

/* ---- messages ---- */

/* Queues are the only subscribers, so only their variant is stored. */
static bool select_variant(struct sqs_request *r, struct slice structure, struct sqs_message *m)
{
    if (structure.n == 0) return true;
    if (!slice_equal_text(structure, "json")) return sns_fail(&r->error, "MessageStructure");
    json_t *variants = json_loadb((const char *)m->body.at, m->body.n, JSON_ALLOW_NUL, NULL);
    struct slice fallback = sns_parameter(variants, "default"),
                 own = sns_parameter(variants, "sqs");
    const char *fault = !json_is_object(variants) ? "JSON message body failed to parse"
                        : slice_is_null(fallback) ? "No default entry in JSON message body"
                                                  : NULL;
    m->body = arena_slice(&r->arena, own.n > 0 ? own : fallback);
    json_decref(variants);
    if (fault != NULL) return sns_fail(&r->error, "Message Structure - %s", fault);
    return m->body.n > 0 || sns_fail(&r->error, "Empty message");
}

static bool parse_id(const json_t *in, const char *name, struct slice *out, struct sqs_error *e)
{
    *out = sns_parameter(in, name);
    return slice_is_null(*out) || sqs_text_is_id(*out) ||
           sns_fail(e,
                    "%s Reason: %s can only include alphanumeric and punctuation characters. 1 to "
                    "128 in length",
                    name, name);
}

static bool is_subject(struct slice text)
{
    return text.n > 0 && utf8_is_printable(text) && sqs_text_is_valid(text) &&
           utf8_length(text) <= SUBJECT_CHARACTERS_MAX;
}

/* The envelope needs six bytes for a control character, and must still fit into a queue. */
static bool fits_into_envelope(struct slice body)
{
    enum { CONTROLS_MAX = (SQS_MESSAGE_BYTES_MAX - 2 * LIMIT_SNS_MESSAGE_BYTES) / 4 };
    if (body.n <= CONTROLS_MAX) return true;
    size_t controls = 0;
    for (size_t i = 0; i < body.n; i++)
        controls +=
            body.at[i] < ' ' && body.at[i] != '\n' && body.at[i] != '\r' && body.at[i] != '\t';
    return controls <= CONTROLS_MAX;
}

static bool parse_message(struct sqs_request *r, const json_t *in, size_t index,
                          struct sqs_message *m)
{
    m->body = sns_parameter(in, "Message");
    m->subject = sns_parameter(in, "Subject");
    if (!slice_is_null(m->subject) && !is_subject(m->subject))
        return sns_fail(&r->error, "Subject");
    if (m->body.n == 0) return sns_fail(&r->error, "Empty message");
    return parse_attributes(r, in, index, m) &&
           parse_id(in, "MessageGroupId", &m->group_id, &r->error) &&
           parse_id(in, "MessageDeduplicationId", &m->deduplication_id, &r->error);
}

static bool parse(struct sqs_request *r, struct sqs_batch *batch, struct sqs_message *messages)
{
    size_t total_bytes = 0;
    for (size_t i = 0; i < batch->n; i++) {
        if (!parse_message(r, batch->entries[i].in, i, &messages[i])) return false;
        total_bytes += sqs_message_bytes(&messages[i]);
    }
    if (total_bytes > LIMIT_SNS_MESSAGE_BYTES)
        return r->is_batch
                   ? sqs_fail(&r->error, SQS_BATCH_TOO_LONG,
                              "The length of all the messages put together is more than the limit.")
                   : sns_fail(&r->error, "Message too long");
    for (size_t i = 0; i < batch->n; i++) {
        if (!select_variant(r, sns_parameter(batch->entries[i].in, "MessageStructure"),
                            &messages[i]))
            return false;
        if (!fits_into_envelope(messages[i].body))
            return sns_fail(&r->error, "Message too long, with its control characters escaped");
    }
    return true;
}

static bool check_ids(struct sqs_request *r, const struct sqs_message *m)
{
    bool has_id = !slice_is_null(m->deduplication_id);
    if (!sqs_request_is_fifo(r))
        return !has_id ||
               sns_fail(
                   &r->error,
                   "MessageDeduplicationId Reason: The request includes MessageDeduplicationId "
                   "parameter that is not valid for this topic type");
    if (slice_is_null(m->group_id))
        return sns_fail(&r->error, "The MessageGroupId parameter is required for FIFO topics");
    return has_id || r->queue.attributes.flags[SQS_HAS_CONTENT_IDS] ||
           sns_fail(&r->error, "The topic should either have ContentBasedDeduplication enabled or "
                               "MessageDeduplicationId provided explicitly");
}

static bool check(struct sqs_request *r, const struct sqs_batch *batch,
                  const struct sqs_message *messages)
{
    for (size_t i = 0; i < batch->n; i++)
        if (!check_ids(r, &messages[i])) return false;
    return true;
}

static bool apply(struct sqs_request *r, struct sqs_message *m, struct sqs_error *e)
{
    if (sqs_request_is_fifo(r)) sqs_send_make_fifo(r, m);
    return true;
}

static void print(const struct sqs_message *m, struct arena *a, json_t *out)
{
    sqs_json_set_text(out, "MessageId", m->id);
    if (m->is_fifo)
        sqs_json_set_text(out, "SequenceNumber", sns_message_sequence_number(m->offset, a));
}

bool sns_publish(struct sqs_request *r)
{
    static const struct sqs_send_rules rules = { parse, check, apply, print };
    return sqs_send(r, &rules);
}
