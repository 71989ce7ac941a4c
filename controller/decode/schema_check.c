#include "controller/decode/schema_check.h"

#include "common/base/assert.h"
#include "controller/decode/limits.h"
#include "proto/wire.h"

static bool is_within_limits(const struct schema_bundle *schema, struct err *err)
{
    size_t total_bytes = schema->text.n;
    for (size_t i = 0; i < schema->references_n; i++) total_bytes += schema->references[i].text.n;
    if (schema->references_n > SCHEMA_REFERENCES_MAX)
        err_set(err, "it has more than %d references", SCHEMA_REFERENCES_MAX);
    else if (total_bytes > SCHEMA_BYTES_MAX)
        err_set(err, "it is larger than %d MiB with its references", SCHEMA_BYTES_MAX >> 20);
    else
        return true;
    return false;
}

static_assert(SCHEMA_REFERENCES_MAX <= UINT8_MAX, "a bundle counts its references in one byte");

static void write_bundle(struct writer *w, const struct schema_bundle *schema)
{
    write_uint8(w, (uint8_t)schema->language);
    write_uint8(w, (uint8_t)schema->references_n);
    for (size_t i = 0; i < schema->references_n; i++) {
        write_bytes(w, WIRE_CLASSIC, schema->references[i].name);
        write_bytes(w, WIRE_CLASSIC, schema->references[i].text);
    }
    write_bytes(w, WIRE_CLASSIC, schema->text);
}

static enum helper_result call(struct helper_process *h, enum helper_request request,
                               struct writer *take_body, struct slice *response, struct err *err)
{
    struct buf *body = writer_finish_buf(take_body);
    ASSERT(body != NULL);
    const struct helper_call sent = { .request = request, .body = { buf_slice(body) } };
    helper_process_reap(h);
    enum helper_result result = helper_process_call(h, &sent, NULL, response, err);
    buf_unref(body);
    writer_close(take_body);
    return result == HELPER_CALL_DIED && h->was_interrupted ? HELPER_CALL_UNAVAILABLE : result;
}

static void read_fingerprint(struct reader *r, uint8_t out[SCHEMA_FINGERPRINT_BYTES])
{
    struct slice bytes = read_raw(r, SCHEMA_FINGERPRINT_BYTES);
    if (reader_ok(r)) memcpy(out, bytes.at, bytes.n);
}

bool schema_description_read(struct slice response, struct schema_description *out)
{
    struct reader r = reader_of(response);
    read_fingerprint(&r, out->fingerprint);
    read_fingerprint(&r, out->normalized_fingerprint);
    out->text = read_bytes(&r, WIRE_CLASSIC);
    out->normalized_text = read_bytes(&r, WIRE_CLASSIC);
    out->descriptor = read_bytes(&r, WIRE_CLASSIC);
    out->normalized_descriptor = read_bytes(&r, WIRE_CLASSIC);
    out->resolved_text = read_bytes(&r, WIRE_CLASSIC);
    read_fingerprint(&r, out->loose.plain);
    read_fingerprint(&r, out->loose.normalized);
    return reader_done(&r) == STATUS_OK;
}

enum helper_result schema_check_describe(struct helper_process *h,
                                         const struct schema_bundle *schema,
                                         struct schema_description *out, struct err *err)
{
    struct writer body;
    struct slice response;
    if (!is_within_limits(schema, err)) return HELPER_CALL_REJECTED;
    writer_init(&body, NULL);
    write_bundle(&body, schema);
    enum helper_result result = call(h, HELPER_DESCRIBE, &body, &response, err);
    if (result != HELPER_CALL_OK || schema_description_read(response, out)) return result;
    err_set(err, HELPER_PROGRAM " sent a malformed response");
    return HELPER_CALL_UNAVAILABLE;
}

enum helper_result schema_check_compare(struct helper_process *h,
                                        const struct schema_bundle *new_schema,
                                        const struct schema_bundle *old_schema,
                                        enum schema_direction direction, struct slice *problems,
                                        struct err *err)
{
    struct writer body;
    if (!is_within_limits(new_schema, err) || !is_within_limits(old_schema, err))
        return HELPER_CALL_REJECTED;
    writer_init(&body, NULL);
    write_bundle(&body, new_schema);
    write_bundle(&body, old_schema);
    write_uint8(&body, (uint8_t)direction);
    return call(h, HELPER_COMPARE, &body, problems, err);
}
