/* A payload is decoded or encoded in these steps:
 *
 * 1. Unless the schema is loaded already, take its text from the cache or download it.
 * 2. Have the helper process parse it, and keep it there in a slot.
 * 3. Unless the last batch has its result, send the payload or the JSON to the helper, in one batch with
 *    those of the upcoming records whose schemas are loaded.
 * 4. Check the form of the result.
 *
 * A local file replaces step 1. Decoding with a JSON Schema needs only step 1, because its payload is
 * JSON.
 *
 * A failure of step 1 or 2 goes into the
 * cache, so the next records do not repeat it. If the helper dies, its slots are lost, and the next
 * record starts at step 1 again. If it held other schemas, they may have taken its memory, so the
 * record is tried once more; if that succeeds, later helpers get half as many schemas.
 *
 * If the helper dies in a batch of several calls, any of them may be the cause. None is blamed, and the
 * calls of the next minute are sent alone. */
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
enum { OFFERS_PER_CALL_MAX = 16 }; /* ends a look-ahead through records that need no call */

struct failures {
    unsigned n;
    int64_t last_ms;
};

/* The work on one key or value. */
struct job {
    const struct schema_use *use;
    enum schema_purpose purpose;
    struct slice body[2];    /* message indexes and a payload, or a type's name and JSON */
    enum data_format format; /* of the schema, once it is loaded */
    struct slice edit_head;  /* the original payload and the type's name, if an edit is encoded */
    bool has_choices;        /* of the schema that was just parsed */
    struct slice response;
    char subject[SCHEMA_SUBJECT_SIZE];
    char key[SCHEMA_KEY_SIZE];
    uint32_t crowd; /* how many other schemas the helper held, if it died */
    bool died_in_batch;
    struct err *err;
};

struct schema_decoder {
    struct registry *registry;
    struct helper_process helper;
    struct schema_slots slots;
    struct failures failed_loads[2]; /* by part, so that binary keys cannot pause the values */
    struct failures deaths, deaths_in_batches;
    struct helper_batch batches[2][2]; /* by purpose and part */
    look_ahead_cb upcoming;            /* may be NULL */
    void *upcoming_arg;
};

/* A batch that is being filled, and the job and the call that have begun it. */
struct look_ahead {
    struct schema_decoder *decoder;
    struct helper_batch *batch;
    const struct job *job;
    const struct helper_call *call;
    size_t offers_n;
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
    for (size_t i = 0; i < 4; i++) helper_batch_close(&d->batches[i / 2][i % 2]);
    free(d);
}

void schema_decoder_look_ahead(struct schema_decoder *d, look_ahead_cb source, void *arg)
{
    d->upcoming = source;
    d->upcoming_arg = arg;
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
                                      const struct helper_call *call,
                                      const struct helper_batching *batching, struct slice *text)
{
    if (recent(&d->deaths) >= DEATHS_MAX) {
        err_set(j->err, "not tried, because " HELPER_PROGRAM " failed on %d earlier records",
                DEATHS_MAX);
        return HELPER_CALL_UNAVAILABLE;
    }
    enum helper_result result = helper_process_call(&d->helper, call, batching, text, j->err);
    j->died_in_batch =
        result == HELPER_CALL_DIED && batching != NULL && batching->batch->calls_n > 1;
    if (j->died_in_batch) {
        count(&d->deaths_in_batches);
    } else if (result == HELPER_CALL_DIED) {
        j->crowd = schema_slots_used(&d->slots) - (schema_slots_find(&d->slots, j->key) != NULL);
        if (j->crowd == 0) count(&d->deaths);
    }
    if (result == HELPER_CALL_DIED || result == HELPER_CALL_UNAVAILABLE)
        schema_slots_clear(&d->slots);
    return result;
}

/* Parses the source into an empty slot. */
static enum status parse(struct schema_decoder *d, struct job *j, enum data_format format,
                         struct slice files)
{
    static const enum helper_request requests[] = { [FORMAT_AVRO] = HELPER_LOAD_AVRO,
                                                    [FORMAT_PROTOBUF] = HELPER_LOAD_PROTOBUF,
                                                    [FORMAT_JSON_SCHEMA] = HELPER_LOAD_JSON };
    struct slice response;
    struct helper_call call = {
        .request = requests[format],
        .slot = schema_slots_vacate(&d->slots),
        .body = { files },
    };
    for (size_t i = 0; i < 4; i++) helper_batch_drop_results(&d->batches[i / 2][i % 2]);
    enum helper_result result = call_helper(d, j, &call, NULL, &response);
    j->has_choices = result == HELPER_CALL_OK && slice_equal_text(response, HELPER_HAS_CHOICES);
    if (result == HELPER_CALL_OK) return STATUS_OK;
    if (result == HELPER_CALL_UNAVAILABLE || j->crowd > 0) return STATUS_UNREACHABLE;
    err_wrap(j->err, "cannot be parsed");
    return STATUS_INVALID;
}

static enum status fetch(struct schema_decoder *d, const struct job *j, struct schema_source *out)
{
    if (d->registry == NULL) {
        err_set(j->err, "no schema registry is configured");
        return STATUS_NOT_FOUND;
    }
    struct schema_cache *cache = registry_cache(d->registry);
    struct failures *failed = &d->failed_loads[j->use->in->part];
    if (!schema_cache_get(cache, j->key, monotonic_ms(), out)) {
        if (recent(failed) >= FAILED_REQUESTS_MAX) {
            err_set(j->err, "not looked up, because %d requests for other ids failed just before",
                    FAILED_REQUESTS_MAX);
            return STATUS_NOT_FOUND;
        }
        schema_source_download(d->registry, j->use->id, j->subject, j->purpose, out);
        schema_cache_put(cache, j->key, monotonic_ms(), out);
        if (out->status != STATUS_OK) count(failed);
        /* The registry was asked both with the subject and without it. */
        if (out->status == STATUS_NOT_FOUND && j->subject[0] != '\0') count(failed);
    }
    if (out->status != STATUS_OK) err_set(j->err, "%s", (const char *)out->bytes);
    return out->status;
}

static bool needs_helper(const struct job *j, enum data_format format)
{
    return format != FORMAT_JSON_SCHEMA || j->purpose == SCHEMA_FOR_ENCODING;
}

static struct schema_slot *fill_slot(struct schema_decoder *d, const struct job *j,
                                     enum data_format format)
{
    struct schema_slot *slot = schema_slots_fill(&d->slots, j->key, format);
    slot->has_choices = j->has_choices;
    return slot;
}

static enum status load_file(struct schema_decoder *d, struct job *j, struct schema_slot **out)
{
    const struct schema_file *file = j->use->file;
    enum status s = parse(d, j, file->format, file->files);
    if (s != STATUS_OK) return s;
    struct helper_call call = { .request = HELPER_SELECT_UNFRAMED,
                                .slot = schema_slots_vacate(&d->slots),
                                .body = { slice_of_text(file->type) } };
    if (call_helper(d, j, &call, NULL, &j->response) != HELPER_CALL_OK) return STATUS_INVALID;
    *out = fill_slot(d, j, file->format);
    return STATUS_OK;
}

static enum status load(struct schema_decoder *d, struct job *j, struct schema_slot **out)
{
    struct schema_source source = { 0 };
    *out = schema_slots_find(&d->slots, j->key);
    if (*out != NULL) return STATUS_OK;
    if (j->use->file != NULL) return load_file(d, j, out);
    enum status s = fetch(d, j, &source);
    if (s == STATUS_OK && needs_helper(j, source.format)) {
        s = parse(d, j, source.format, slice_of(source.bytes, source.size_bytes));
        if (s == STATUS_INVALID) {
            free(source.bytes);
            source = schema_source_failure(s, j->err->text);
            schema_cache_put(registry_cache(d->registry), j->key, monotonic_ms(), &source);
        }
    }
    if (s == STATUS_OK) *out = fill_slot(d, j, source.format);
    free(source.bytes);
    return s;
}

static void job_init(struct job *j, const struct schema_use *use, enum schema_purpose purpose,
                     struct err *err)
{
    *j = (struct job){ .use = use, .purpose = purpose, .err = err };
    if (use->file != NULL) {
        snprintf(j->key, sizeof j->key, "file %s", record_part_name(use->in->part));
        return;
    }
    bool is_guid = strchr(use->id, '-') != NULL; /* it is unique in all contexts */
    if (!is_guid) default_subject(use->in, j->subject);
    snprintf(j->key, sizeof j->key, "%s%c%s", use->id, purpose == SCHEMA_FOR_DECODING ? '<' : '>',
             j->subject);
}

static struct helper_call call_of(const struct job *j, const struct schema_slot *slot)
{
    bool is_encoding = j->purpose == SCHEMA_FOR_ENCODING;
    return (struct helper_call){
        .request = is_encoding ? HELPER_ENCODE : HELPER_DECODE,
        .slot = slot->number,
        .body = { is_encoding || slot->format == FORMAT_PROTOBUF ? j->body[0] : SLICE_NULL,
                  j->body[1] },
    };
}

static void offer_payload(struct look_ahead *ahead, const struct record *record)
{
    struct decode_input in = *ahead->job->use->in;
    struct schema_frame frame = { .payload = in.part == RECORD_KEY ? record->key : record->value };
    struct schema_use use = { .in = &in, .id = frame.id, .file = ahead->job->use->file };
    struct job j;
    in.record = record;
    if (slice_is_null(frame.payload) ||
        (use.file == NULL && schema_frame_find(record, in.part, &frame) != SCHEMA_FRAME_FOUND))
        return;
    job_init(&j, &use, SCHEMA_FOR_DECODING, NULL);
    const struct schema_slot *slot = schema_slots_find(&ahead->decoder->slots, j.key);
    if (slot == NULL || !needs_helper(&j, slot->format)) return;
    j.body[0] = frame.header_rest;
    j.body[1] = frame.payload;
    struct helper_call call = call_of(&j, slot);
    helper_batch_add(ahead->batch, &call);
}

bool look_ahead_offer(struct look_ahead *ahead, const struct record *record,
                      const struct slice *json)
{
    if (ahead->job->purpose == SCHEMA_FOR_DECODING) {
        offer_payload(ahead, record);
    } else if (json != NULL) {
        struct helper_call call = *ahead->call; /* the schema and the type probably stay */
        call.body[1] = json[ahead->job->use->in->part];
        if (call.body[1].n > 0) helper_batch_add(ahead->batch, &call);
    }
    return helper_batch_has_room(ahead->batch) &&
           ++ahead->offers_n < OFFERS_PER_CALL_MAX * ahead->batch->calls_n;
}

static void add_upcoming_calls(void *arg)
{
    struct look_ahead *ahead = arg;
    struct schema_decoder *d = ahead->decoder;
    if (d->upcoming != NULL && recent(&d->deaths_in_batches) == 0)
        d->upcoming(d->upcoming_arg, ahead);
}

static enum status attempt(struct schema_decoder *d, struct job *j)
{
    struct schema_slot *slot;
    j->crowd = 0;
    enum status s = load(d, j, &slot);
    if (s != STATUS_OK) return s;
    j->format = slot->format;
    j->response = j->body[1];
    if (!needs_helper(j, slot->format)) return STATUS_OK;
    struct helper_call call = call_of(j, slot);
    struct look_ahead ahead = {
        .decoder = d, .batch = &d->batches[j->purpose][j->use->in->part], .job = j, .call = &call
    };
    struct helper_batching batching = { ahead.batch, add_upcoming_calls, &ahead };
    /* An edit cannot be batched, because the look-ahead lacks the originals of later lines. */
    bool is_edit = slot->has_choices && j->edit_head.n > 0;
    if (is_edit) {
        call.request = HELPER_ENCODE_EDIT;
        call.body[0] = j->edit_head;
    }
    enum helper_result result = call_helper(d, j, &call, is_edit ? NULL : &batching, &j->response);
    if (result == HELPER_CALL_OK) return STATUS_OK;
    return result == HELPER_CALL_REJECTED ? STATUS_MALFORMED : STATUS_UNREACHABLE;
}

static enum status run(struct schema_decoder *d, struct job *j, struct slice head,
                       struct slice rest)
{
    j->body[0] = head;
    j->body[1] = rest;
    enum status s = attempt(d, j);
    if (j->died_in_batch) s = attempt(d, j);
    uint32_t crowd = j->crowd;
    if (crowd > 0) s = attempt(d, j);
    if (s == STATUS_OK && crowd / 2 >= SLOTS_MIN) d->slots.capacity = crowd / 2;
    return s;
}

enum status schema_decoder_load(struct schema_decoder *d, const struct schema_use *use,
                                struct err *err)
{
    struct schema_slot *slot;
    struct job j;
    job_init(&j, use, SCHEMA_FOR_DECODING, err);
    return load(d, &j, &slot);
}

enum status schema_decoder_decode(struct schema_decoder *d, const struct schema_use *use,
                                  const struct schema_frame *frame, struct schema_type *type,
                                  struct printer *out, struct err *err)
{
    struct job j;
    job_init(&j, use, SCHEMA_FOR_DECODING, err);
    enum status s = run(d, &j, frame->header_rest, frame->payload);
    if (s != STATUS_OK) return s;
    struct slice json = j.response;
    const uint8_t *line_feed = needs_helper(&j, j.format) ? memchr(json.at, '\n', json.n) : NULL;
    *type = (struct schema_type){ .format = j.format };
    if (line_feed != NULL) {
        json.n = (size_t)(line_feed - json.at);
        slice_to_text(slice_of(line_feed + 1, j.response.n - json.n - 1), type->name,
                      sizeof type->name);
    }
    printer_reset(out, SIZE_MAX);
    return json_text_compact(json, out, err) ? STATUS_OK : STATUS_MALFORMED;
}

static struct slice original_payload(const struct schema_use *use, const struct encode_input *in)
{
    struct record record = *use->in->record;
    struct schema_frame frame;
    if (in->original.n == 0 || use->file != NULL) return in->original;
    *record_part_of(&record, in->part) = in->original;
    return schema_frame_find(&record, in->part, &frame) == SCHEMA_FRAME_FOUND ? frame.payload
                                                                              : in->original;
}

enum status schema_decoder_encode(struct schema_decoder *d, const struct schema_use *use,
                                  const struct encode_input *in, struct schema_payload *out,
                                  struct err *err)
{
    struct printer head = { 0 };
    struct job j;
    job_init(&j, use, SCHEMA_FOR_ENCODING, err);
    printer_reset(&head, SIZE_MAX);
    print_field(&head, original_payload(use, in));
    size_t original_bytes = printer_text(&head).n;
    print_field(&head, slice_of_text(in->type));
    if (in->original.n > 0) j.edit_head = printer_text(&head);
    enum status s = run(d, &j, slice_after(printer_text(&head), original_bytes), in->text);
    printer_close(&head);
    if (s != STATUS_OK) return s;
    struct reader r = reader_of(j.response);
    out->format = j.format;
    out->indexes = read_bytes(&r, WIRE_CLASSIC);
    out->bytes = read_rest(&r);
    if (!reader_ok(&r)) err_set(err, "the response of " HELPER_PROGRAM " is malformed");
    return reader_done(&r);
}
