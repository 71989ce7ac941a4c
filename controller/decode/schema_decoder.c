/* A payload is decoded in these steps:
 *
 * 1. Unless the schema is loaded already, take its text from the cache or download it.
 * 2. Have the helper process parse it, and keep it there in a slot.
 * 3. Send the payload to the helper, and check that the response is JSON.
 *
 * JSON Schema needs only step 1, because its payload is JSON. A failure of step 1 or 2 goes into the
 * cache, so the next records do not repeat it. If the helper dies, its slots are lost, and the next
 * record starts at step 1 again. If it held other schemas, they may have taken its memory, so the
 * record is tried once more; if that succeeds, later helpers get half as many schemas. */
#include "controller/decode/schema_decoder.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "controller/decode/clock.h"
#include "controller/decode/helper_process.h"
#include "controller/decode/json_text.h"
#include "controller/decode/limits.h"
#include "controller/decode/schema_slots.h"

/* Any binary data can look like a schema id, and a producer can write many records that each kill
 * the helper. So these failures are counted, and too many of them pause what caused them. */
enum { FAILED_REQUESTS_MAX = 50, DEATHS_MAX = 3, PAUSE_MS = 60000 };
enum { SLOTS_MIN = 16 };

struct failures {
    unsigned n;
    int64_t last_ms;
};

/* The decoding of one key or value. */
struct job {
    enum record_part part;
    const struct schema_frame *frame;
    char subject[SCHEMA_SUBJECT_SIZE];
    char key[SCHEMA_KEY_SIZE];
    uint32_t crowd; /* how many other schemas the helper held, if it died */
    struct err *err;
};

struct schema_decoder {
    struct registry *registry;
    struct helper_process helper;
    struct schema_slots slots;
    struct failures failed_loads[2]; /* by part, so that binary keys cannot pause the values */
    struct failures deaths;
};

struct schema_decoder *schema_decoder_new(struct registry *registry)
{
    struct schema_decoder *d = calloc(1, sizeof *d);
    ASSERT(d != NULL);
    d->registry = registry;
    d->slots.capacity = HELPER_SCHEMAS_MAX;
    return d;
}

void schema_decoder_free(struct schema_decoder *d)
{
    if (d == NULL) return;
    helper_process_close(&d->helper);
    schema_slots_clear(&d->slots);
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

static enum helper_result call_helper(struct schema_decoder *d, struct job *j,
                                      const struct helper_call *call, struct slice *text)
{
    if (recent(&d->deaths) >= DEATHS_MAX) {
        err_set(j->err, "not tried, because " HELPER_PROGRAM " failed on %d earlier records",
                DEATHS_MAX);
        return HELPER_CALL_UNAVAILABLE;
    }
    enum helper_result result = helper_process_call(&d->helper, call, text, j->err);
    if (result == HELPER_CALL_DIED) {
        j->crowd = schema_slots_used(&d->slots) - (call->request == HELPER_DECODE);
        if (j->crowd == 0) count(&d->deaths);
    }
    if (result == HELPER_CALL_DIED || result == HELPER_CALL_UNAVAILABLE)
        schema_slots_clear(&d->slots);
    return result;
}

/* Parses the source into an empty slot. */
static enum status parse(struct schema_decoder *d, struct job *j,
                         const struct schema_source *source)
{
    struct slice ignored;
    struct helper_call call = {
        .request = source->format == FORMAT_AVRO ? HELPER_LOAD_AVRO : HELPER_LOAD_PROTOBUF,
        .slot = schema_slots_vacate(&d->slots),
        .body = { slice_of(source->bytes, source->size_bytes) },
    };
    enum helper_result result = call_helper(d, j, &call, &ignored);
    if (result == HELPER_CALL_OK) return STATUS_OK;
    if (result == HELPER_CALL_UNAVAILABLE || j->crowd > 0) return STATUS_UNREACHABLE;
    err_wrap(j->err, "cannot be parsed");
    return STATUS_INVALID;
}

static enum status fetch(struct schema_decoder *d, const struct job *j, struct schema_source *out)
{
    struct schema_cache *cache = registry_cache(d->registry);
    struct failures *failed = &d->failed_loads[j->part];
    if (!schema_cache_get(cache, j->key, monotonic_ms(), out)) {
        if (recent(failed) >= FAILED_REQUESTS_MAX) {
            err_set(j->err, "not looked up, because %d requests for other ids failed just before",
                    FAILED_REQUESTS_MAX);
            return STATUS_NOT_FOUND;
        }
        schema_source_download(d->registry, j->frame->id, j->subject, out);
        schema_cache_put(cache, j->key, monotonic_ms(), out);
        if (out->status != STATUS_OK) count(failed);
        /* The registry was asked both with the subject and without it. */
        if (out->status == STATUS_NOT_FOUND && j->subject[0] != '\0') count(failed);
    }
    if (out->status != STATUS_OK) err_set(j->err, "%s", (const char *)out->bytes);
    return out->status;
}

static enum status load(struct schema_decoder *d, struct job *j, struct schema_slot **out)
{
    struct schema_source source = { 0 };
    enum status s = fetch(d, j, &source);
    if (s == STATUS_OK && source.format != FORMAT_JSON_SCHEMA) {
        s = parse(d, j, &source);
        if (s == STATUS_INVALID) {
            free(source.bytes);
            source = schema_source_failure(s, j->err->text);
            schema_cache_put(registry_cache(d->registry), j->key, monotonic_ms(), &source);
        }
    }
    if (s == STATUS_OK) *out = schema_slots_fill(&d->slots, j->key, source.format);
    free(source.bytes);
    return s;
}

static enum status decode(struct schema_decoder *d, struct job *j, struct schema_type *type,
                          struct slice *json)
{
    struct schema_slot *slot = schema_slots_find(&d->slots, j->key);
    j->crowd = 0;
    enum status s = slot != NULL ? STATUS_OK : load(d, j, &slot);
    if (s != STATUS_OK) return s;
    *type = (struct schema_type){ .format = slot->format };
    *json = j->frame->payload;
    if (slot->format == FORMAT_JSON_SCHEMA) return STATUS_OK;
    struct helper_call call = {
        .request = HELPER_DECODE,
        .slot = slot->number,
        .body = { slot->format == FORMAT_PROTOBUF ? j->frame->header_rest : SLICE_NULL,
                  j->frame->payload },
    };
    enum helper_result result = call_helper(d, j, &call, json);
    if (result != HELPER_CALL_OK)
        return result == HELPER_CALL_REJECTED ? STATUS_MALFORMED : STATUS_UNREACHABLE;
    const uint8_t *line_feed = memchr(json->at, '\n', json->n);
    if (line_feed == NULL) return STATUS_OK;
    size_t json_bytes = (size_t)(line_feed - json->at);
    slice_to_text(slice_of(line_feed + 1, json->n - json_bytes - 1), type->name, sizeof type->name);
    json->n = json_bytes;
    return STATUS_OK;
}

enum status schema_decoder_decode(struct schema_decoder *d, const struct decode_input *in,
                                  const struct schema_frame *frame, struct schema_type *type,
                                  struct printer *out, struct err *err)
{
    struct job j = { .part = in->part, .frame = frame, .err = err };
    struct slice json = SLICE_NULL;
    bool is_guid = strchr(frame->id, '-') != NULL; /* it is unique in all contexts */
    if (!is_guid) schema_frame_subject(in, j.subject);
    snprintf(j.key, sizeof j.key, "%s %s", frame->id, j.subject);
    enum status s = decode(d, &j, type, &json);
    uint32_t crowd = j.crowd;
    if (crowd > 0) s = decode(d, &j, type, &json);
    if (s != STATUS_OK) return s;
    if (crowd / 2 >= SLOTS_MIN) d->slots.capacity = crowd / 2;
    printer_reset(out, SIZE_MAX);
    return json_text_compact(json, out, err) ? STATUS_OK : STATUS_MALFORMED;
}
