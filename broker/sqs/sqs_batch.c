#include "broker/sqs/sqs_batch.h"

#include "broker/sqs/sqs_text.h"

/* The two services word these errors differently. */

static bool fail_id(struct sqs_request *r, struct slice id)
{
    if (r->service == SERVICE_SNS)
        return sqs_fail(&r->error, SQS_INVALID_BATCH_ID,
                        "The Id of a batch entry in the batch request %s: %.*s",
                        id.n > SQS_NAME_MAX ? "is too long" : "contains an impermissible character",
                        SQS_QUOTE(id));
    return sqs_fail(&r->error, SQS_INVALID_BATCH_ID,
                    "A batch entry id can only contain alphanumeric characters, hyphens and "
                    "underscores. It can be at most 80 letters long.");
}

static bool fail_repeated_id(struct sqs_request *r, struct slice id)
{
    if (r->service == SERVICE_SNS)
        return sqs_fail(&r->error, SQS_BATCH_IDS_NOT_DISTINCT,
                        "Two or more batch entries in the request have the same Id.");
    return sqs_fail(&r->error, SQS_BATCH_IDS_NOT_DISTINCT, "Id %.*s repeated.", SQS_QUOTE(id));
}

static bool fail_count(struct sqs_request *r, size_t n)
{
    if (r->service == SERVICE_SNS)
        return sqs_fail(&r->error, SQS_TOO_MANY_ENTRIES,
                        "The batch request contains more entries than permissible.");
    return sqs_fail(&r->error, SQS_TOO_MANY_ENTRIES,
                    "Maximum number of entries per request are %d. You have sent %zu.",
                    SQS_BATCH_MAX, n);
}

static bool add_entry(struct sqs_request *r, struct sqs_batch *batch, const json_t *in)
{
    struct slice id;
    if (!sqs_json_text(in, "Id", &id, &r->error)) return false;
    if (!sqs_text_is_name(id)) return fail_id(r, id);
    for (size_t i = 0; i < batch->n; i++)
        if (slice_equal(batch->entries[i].id, id)) return fail_repeated_id(r, id);
    batch->entries[batch->n++] = (struct sqs_entry){ .in = in, .id = id };
    return true;
}

bool sqs_batch_parse(struct sqs_request *r, struct sqs_batch *out)
{
    json_t *entries;
    out->n = 0;
    if (!r->is_batch) {
        out->entries[out->n++] = (struct sqs_entry){ .in = r->in };
        return true;
    }
    if (!sqs_json_get(r->in, "Entries", JSON_ARRAY, &entries, &r->error)) return false;
    size_t n = json_array_size(entries);
    if (n == 0)
        return sqs_fail(&r->error, SQS_EMPTY_BATCH,
                        "There should be at least one %sRequestEntry in the request.",
                        r->exchange->operation);
    if (n > SQS_BATCH_MAX) return fail_count(r, n);
    for (size_t i = 0; i < n; i++)
        if (!add_entry(r, out, json_array_get(entries, i))) return false;
    return true;
}

/* The SDKs retry a failed request, but not a failed entry, and applications often ignore those. So if
 * no entry has succeeded, an error that is not about one entry fails the request. */
static const struct sqs_error *error_of_request(const struct sqs_request *r,
                                                const struct sqs_batch *batch)
{
    const struct sqs_error *found = NULL;
    for (size_t i = 0; i < batch->n; i++) {
        const struct sqs_error *e = &batch->entries[i].error;
        if (e->code == SQS_OK) return NULL;
        if (!r->is_batch || e->code == SQS_UNAVAILABLE || e->code == SQS_THROTTLED ||
            e->code == SQS_ACCESS_DENIED || e->code == SQS_UNSUPPORTED)
            found = e;
    }
    return found;
}

static void print_failure(struct sqs_request *r, const struct sqs_error *e, json_t *out)
{
    struct sqs_error_type type = sqs_error_type(e->code, r->service);
    exchange_note_error(r->exchange, sqs_error_for_client(e, r->service), e->message.text);
    json_object_set_new(out, "Code", json_string(type.query_code));
    json_object_set_new(out, "Message", sqs_error_message(e));
    json_object_set_new(out, "SenderFault", json_boolean(sqs_error_is_senders(e)));
}

bool sqs_batch_respond(struct sqs_request *r, struct sqs_batch *batch,
                       void (*print)(void *arg, size_t index, json_t *out), void *arg)
{
    for (struct sqs_entry *x = batch->entries; x < batch->entries + batch->n; x++)
        if (x->error.code == SQS_OK) sqs_call_check(x->call, &x->error);
    const struct sqs_error *error = error_of_request(r, batch);
    if (error != NULL) {
        r->error = *error;
        return false;
    }
    if (!r->is_batch) {
        if (print != NULL) print(arg, 0, r->out);
        return true;
    }
    json_t *successful = json_array(), *failed = json_array();
    for (size_t i = 0; i < batch->n; i++) {
        const struct sqs_entry *x = &batch->entries[i];
        json_t *result = json_object();
        sqs_json_set_text(result, "Id", x->id);
        if (x->error.code != SQS_OK)
            print_failure(r, &x->error, result);
        else if (print != NULL)
            print(arg, i, result);
        json_array_append_new(x->error.code == SQS_OK ? successful : failed, result);
    }
    if (r->service == SERVICE_SNS) {
        json_object_set_new(r->out, "Successful", successful);
        json_object_set_new(r->out, "Failed", failed);
    } else {
        sqs_json_set_unless_empty(r->out, "Successful", successful);
        sqs_json_set_unless_empty(r->out, "Failed", failed);
    }
    return true;
}
