#include "proto/allowed_schemas.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/limits.h"
#include "common/base/order.h"
#include "proto/bytes.h"
#include "proto/gen/cluster_image.h"

enum { PARTS = 2, ID_BYTES = 5, GUID_BYTES = 17 };

struct allowed_schemas {
    uint32_t refs;
    bool validates[PARTS];
    struct subject_schemas parts[PARTS]; /* both arrays are sorted */
    struct allowed_schemas *shared; /* has the lists of SUBJECT_SCOPE_RECORD_NAME as its values */
    char topic[LIMIT_TOPIC_NAME + 1];
};

static int compare_ids(const void *left, const void *right)
{
    int32_t a = *(const int32_t *)left, b = *(const int32_t *)right;
    return (a > b) - (a < b);
}

static void *sorted_copy(const void *from, size_t n, size_t element_bytes,
                         int (*compare)(const void *, const void *))
{
    void *copy = calloc(n + 1, element_bytes);
    ASSERT(copy != NULL);
    if (n > 0) memcpy(copy, from, n * element_bytes);
    qsort(copy, n, element_bytes, compare);
    return copy;
}

static void copy_part(struct allowed_schemas *s, enum record_part part,
                      const struct subject_schemas *from)
{
    if (from == NULL) return;
    struct subject_schemas *to = &s->parts[part];
    s->validates[part] = true;
    *to = *from;
    to->ids.at = sorted_copy(from->ids.at, from->ids.n, sizeof(int32_t), compare_ids);
    to->guids.at = sorted_copy(from->guids.at, from->guids.n, sizeof(struct uuid), order_uuids);
}

struct allowed_schemas *allowed_schemas_new(const struct cluster_image_topic *topic,
                                            struct allowed_schemas *shared)
{
    if (topic->key_schemas == NULL && topic->value_schemas == NULL) return NULL;
    struct allowed_schemas *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->refs = 1;
    slice_to_text(topic->name, s->topic, sizeof s->topic);
    copy_part(s, RECORD_KEY, topic->key_schemas);
    copy_part(s, RECORD_VALUE, topic->value_schemas);
    if (s->parts[RECORD_KEY].scope == SUBJECT_SCOPE_RECORD_NAME ||
        s->parts[RECORD_VALUE].scope == SUBJECT_SCOPE_RECORD_NAME)
        s->shared = allowed_schemas_ref(shared);
    return s;
}

struct allowed_schemas *allowed_schemas_new_shared(const struct cluster_image *image)
{
    return allowed_schemas_new(&(struct cluster_image_topic){ .name = slice_of_text(""),
                                                              .value_schemas =
                                                                  image->record_name_schemas },
                               NULL);
}

struct allowed_schemas *allowed_schemas_ref(struct allowed_schemas *s)
{
    if (s != NULL) s->refs++;
    return s;
}

/* NOLINTNEXTLINE(misc-no-recursion): a shared set has no shared set */
void allowed_schemas_unref(struct allowed_schemas *s)
{
    if (s == NULL || --s->refs > 0) return;
    for (size_t i = 0; i < PARTS; i++) {
        free(s->parts[i].ids.at);
        free(s->parts[i].guids.at);
    }
    allowed_schemas_unref(s->shared);
    free(s);
}

void allowed_schemas_export(struct allowed_schemas *s, struct cluster_image *image,
                            struct cluster_image_topic *out)
{
    if (s != NULL && s->shared != NULL)
        image->record_name_schemas = &s->shared->parts[RECORD_VALUE];
    out->key_schemas = s != NULL && s->validates[RECORD_KEY] ? &s->parts[RECORD_KEY] : NULL;
    out->value_schemas = s != NULL && s->validates[RECORD_VALUE] ? &s->parts[RECORD_VALUE] : NULL;
}

void allowed_schemas_name_subjects(const struct allowed_schemas *s, enum record_part part,
                                   struct err *out)
{
    if (s->parts[part].scope == SUBJECT_SCOPE_RECORD_NAME)
        err_set(out, "a subject that has its record's name (RecordNameStrategy)");
    else if (s->parts[part].scope == SUBJECT_SCOPE_TOPIC_RECORD_NAME)
        err_set(out, "a subject %s-RECORD (TopicRecordNameStrategy)", s->topic);
    else
        err_set(out, "subject %s-%s", s->topic, part == RECORD_KEY ? "key" : "value");
}

bool allowed_schemas_validates(const struct allowed_schemas *s, enum record_part part)
{
    return s->validates[part];
}

static const struct subject_schemas *lists_of(const struct allowed_schemas *s,
                                              enum record_part part)
{
    bool is_shared = s->parts[part].scope == SUBJECT_SCOPE_RECORD_NAME && s->shared != NULL;
    return is_shared ? &s->shared->parts[RECORD_VALUE] : &s->parts[part];
}

static bool has_id(const struct subject_schemas *s, int32_t id)
{
    return id > 0 && bsearch(&id, s->ids.at, s->ids.n, sizeof id, compare_ids) != NULL;
}

static bool has_guid(const struct subject_schemas *s, const uint8_t *guid)
{
    return bsearch(guid, s->guids.at, s->guids.n, sizeof(struct uuid), order_uuids) != NULL;
}

bool allowed_schemas_has(const struct allowed_schemas *s, enum record_part part,
                         const struct schema_frame *frame)
{
    ASSERT(s->validates[part]);
    return frame->number > 0 ? has_id(lists_of(s, part), frame->number)
                             : has_guid(lists_of(s, part), frame->guid.bytes);
}

/* ---- the quick walk ----
 *
 * It runs for every record of a validated topic. Unlike struct reader, its cursor stays in
 * registers. */

#define STEP static inline __attribute__((always_inline))

struct cursor {
    const uint8_t *at, *end;
};

/* Gives up on the longest encodings, whose last byte could overflow. */
enum { VARINT_BITS = 28, VARLONG_BITS = 56 };

STEP bool take_number(struct cursor *c, unsigned bits, int64_t *out)
{
    uint64_t zigzag = 0;
#pragma GCC unroll 8
    for (unsigned shift = 0; shift < bits; shift += 7) {
        if (c->at == c->end) return false;
        uint8_t byte = *c->at++;
        zigzag |= (uint64_t)(byte & 0x7f) << shift;
        if (byte >= 0x80) continue;
        *out = (int64_t)(zigzag >> 1 ^ (UINT64_C(0) - (zigzag & 1)));
        return true;
    }
    return false;
}

STEP bool take_bytes(struct cursor *c, struct slice *out)
{
    int64_t n;
    if (!take_number(c, VARINT_BITS, &n) || n < -1 || n > c->end - c->at) return false;
    *out = n < 0 ? SLICE_NULL : (struct slice){ c->at, (size_t)n };
    c->at += out->n;
    return true;
}

STEP bool take_headers(struct cursor *c, struct slice ids[PARTS])
{
    int64_t n;
    if (!take_number(c, VARINT_BITS, &n) || n < 0) return false;
    for (struct slice name, value; n > 0; n--) {
        if (!take_bytes(c, &name) || slice_is_null(name) || !take_bytes(c, &value)) return false;
        if (slice_equal_text(name, SCHEMA_KEY_HEADER)) ids[RECORD_KEY] = value;
        if (slice_equal_text(name, SCHEMA_VALUE_HEADER)) ids[RECORD_VALUE] = value;
    }
    return c->at == c->end;
}

struct walk {
    const struct allowed_schemas *allowed;
    int64_t base_timestamp_ms;
    int64_t last_id[PARTS]; /* that was accepted, or -1; most batches have only one */
};

STEP bool accepts_part(struct walk *w, enum record_part part, struct slice bytes,
                       struct slice header)
{
    if (!w->allowed->validates[part] || slice_is_null(bytes)) return true;
    if (header.n >= GUID_BYTES && header.at[0] == SCHEMA_MAGIC_GUID)
        return has_guid(lists_of(w->allowed, part), header.at + 1);
    if (!slice_is_null(header)) bytes = header;
    if (bytes.n < ID_BYTES || bytes.at[0] != SCHEMA_MAGIC_ID) return false;
    uint32_t id = bytes_get_u32(bytes.at + 1);
    if (id != w->last_id[part] && !has_id(lists_of(w->allowed, part), (int32_t)id)) return false;
    w->last_id[part] = id;
    return true;
}

STEP bool accepts_record(struct walk *w, struct slice record, int32_t index)
{
    if (record.n == 0) return false;
    struct cursor c = { record.at + 1 /* after the attributes */, record.at + record.n };
    struct slice key, value, ids[PARTS] = { SLICE_NULL, SLICE_NULL };
    int64_t time_ms, offset_delta;
    return take_number(&c, VARLONG_BITS, &time_ms) &&
           !__builtin_add_overflow(w->base_timestamp_ms, time_ms, &time_ms) &&
           take_number(&c, VARINT_BITS, &offset_delta) && offset_delta == index &&
           take_bytes(&c, &key) && take_bytes(&c, &value) && take_headers(&c, ids) &&
           accepts_part(w, RECORD_KEY, key, ids[RECORD_KEY]) &&
           accepts_part(w, RECORD_VALUE, value, ids[RECORD_VALUE]);
}

bool allowed_schemas_accept_all(const struct allowed_schemas *s, const struct record_batch *batch,
                                struct slice plain)
{
    if (plain.n == 0) return false;
    struct walk w = { s, batch->base_timestamp_ms, { -1, -1 } };
    struct cursor c = { plain.at, plain.at + plain.n };
    struct slice record;
    for (int32_t index = 0; index < batch->count; index++)
        if (!take_bytes(&c, &record) || !accepts_record(&w, record, index)) return false;
    return c.at == c.end;
}
