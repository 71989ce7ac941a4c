/* A payload is decoded in these steps:
 *
 * 1. Unless the schema is loaded already, take its text from the cache or download it.
 * 2. Have the helper process parse it, and keep it there in a slot.
 * 3. Send the payload to the helper, and check that the response is JSON.
 *
 * JSON Schema needs only step 1, because its payload is JSON. A failure of step 1 or 2 goes into the
 * cache, so the next records do not repeat it. If the helper dies, its slots are lost, and the next
 * record starts at step 1 again. */
#include "controller/decode/schema_decoder.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "controller/decode/clock.h"
#include "controller/decode/helper_process.h"
#include "controller/decode/json_text.h"
#include "controller/decode/limits.h"

/* Any binary data can look like a schema id, and a producer can write many records that each kill
 * the helper. So these failures are counted, and too many of them pause what caused them. */
enum { FAILED_LOADS_MAX = 50, DEATHS_MAX = 3, PAUSE_MS = 60000 };

struct failures {
    unsigned n;
    int64_t last_ms;
};

struct slot {
    char id[SCHEMA_ID_SIZE];
    enum data_format format;
};

struct schema_decoder {
    struct registry *registry;
    struct helper_process helper;
    struct slot slots[HELPER_SCHEMAS_MAX];
    uint32_t slots_n;
    struct failures failed_loads[2]; /* by part, so that binary keys cannot pause the values */
    struct failures deaths;
};

struct schema_decoder *schema_decoder_new(struct registry *registry)
{
    struct schema_decoder *d = calloc(1, sizeof *d);
    ASSERT(d != NULL);
    d->registry = registry;
    return d;
}

void schema_decoder_free(struct schema_decoder *d)
{
    if (d == NULL) return;
    helper_process_close(&d->helper);
    free(d);
}

static unsigned recent(const struct failures *f)
{
    return f->n > 0 && monotonic_ms() - f->last_ms < PAUSE_MS ? f->n : 0;
}

static void count(struct failures *f)
{
    *f = (struct failures){ .n = recent(f) + 1, .last_ms = monotonic_ms() };
}

static enum helper_result call_helper(struct schema_decoder *d, const struct helper_call *call,
                                      struct slice *text, struct err *err)
{
    if (recent(&d->deaths) >= DEATHS_MAX) {
        err_set(err, "not tried, because " HELPER_PROGRAM " failed on %d earlier records",
                DEATHS_MAX);
        return HELPER_CALL_UNAVAILABLE;
    }
    enum helper_result result = helper_process_call(&d->helper, call, text, err);
    if (result == HELPER_CALL_DIED) count(&d->deaths);
    if (result == HELPER_CALL_DIED || result == HELPER_CALL_UNAVAILABLE) d->slots_n = 0;
    return result;
}

/* Parses the source into the next free slot. */
static enum status parse(struct schema_decoder *d, const struct schema_source *source,
                         struct err *err)
{
    struct slice ignored;
    struct helper_call call = {
        .request = source->format == FORMAT_AVRO ? HELPER_LOAD_AVRO : HELPER_LOAD_PROTOBUF,
        .slot = d->slots_n,
        .body = { slice_of(source->bytes, source->size_bytes) },
    };
    enum helper_result result = call_helper(d, &call, &ignored, err);
    if (result == HELPER_CALL_DIED && call.slot > 0) {
        call.slot = 0; /* the other schemas may have taken the memory */
        d->deaths.n--;
        result = call_helper(d, &call, &ignored, err);
    }
    if (result == HELPER_CALL_OK) return STATUS_OK;
    if (result == HELPER_CALL_UNAVAILABLE) return STATUS_UNREACHABLE;
    err_wrap(err, "cannot be parsed");
    return STATUS_INVALID;
}

static enum status fetch(struct schema_decoder *d, struct failures *failed, const char *id,
                         struct schema_source *out, struct err *err)
{
    struct schema_cache *cache = registry_cache(d->registry);
    if (!schema_cache_get(cache, id, monotonic_ms(), out)) {
        if (recent(failed) >= FAILED_LOADS_MAX) {
            err_set(err, "not looked up, because %d other ids failed just before",
                    FAILED_LOADS_MAX);
            return STATUS_NOT_FOUND;
        }
        schema_source_download(d->registry, id, out);
        schema_cache_put(cache, id, monotonic_ms(), out);
        if (out->status != STATUS_OK) count(failed);
    }
    if (out->status != STATUS_OK) err_set(err, "%s", (const char *)out->bytes);
    return out->status;
}

/* On success the schema is in the last slot. */
static enum status load(struct schema_decoder *d, enum record_part part, const char *id,
                        struct err *err)
{
    struct schema_source source = { 0 };
    enum status s = fetch(d, &d->failed_loads[part], id, &source, err);
    if (s == STATUS_OK && d->slots_n == HELPER_SCHEMAS_MAX) {
        helper_process_close(&d->helper);
        d->slots_n = 0;
    }
    if (s == STATUS_OK && source.format != FORMAT_JSON_SCHEMA) {
        s = parse(d, &source, err);
        if (s == STATUS_INVALID) {
            free(source.bytes);
            source = schema_source_failure(s, err->text);
            schema_cache_put(registry_cache(d->registry), id, monotonic_ms(), &source);
        }
    }
    if (s == STATUS_OK) {
        struct slot *slot = &d->slots[d->slots_n++];
        snprintf(slot->id, sizeof slot->id, "%s", id);
        slot->format = source.format;
    }
    free(source.bytes);
    return s;
}

enum status schema_decoder_decode(struct schema_decoder *d, enum record_part part,
                                  const struct schema_frame *frame, enum data_format *format,
                                  struct printer *out, struct err *err)
{
    uint32_t slot = 0;
    while (slot < d->slots_n && strcmp(d->slots[slot].id, frame->id) != 0) slot++;
    if (slot == d->slots_n) {
        enum status s = load(d, part, frame->id, err);
        if (s != STATUS_OK) return s;
        slot = d->slots_n - 1;
    }
    *format = d->slots[slot].format;
    struct slice json = frame->payload;
    if (*format != FORMAT_JSON_SCHEMA) {
        struct helper_call call = {
            .request = HELPER_DECODE,
            .slot = slot,
            .body = { *format == FORMAT_PROTOBUF ? frame->header_rest : SLICE_NULL,
                      frame->payload },
        };
        enum helper_result result = call_helper(d, &call, &json, err);
        if (result != HELPER_CALL_OK)
            return result == HELPER_CALL_REJECTED ? STATUS_MALFORMED : STATUS_UNREACHABLE;
    }
    printer_reset(out, SIZE_MAX);
    return json_text_compact(json, out, err) ? STATUS_OK : STATUS_MALFORMED;
}
