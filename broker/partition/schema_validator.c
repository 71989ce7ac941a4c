#include "broker/partition/schema_validator.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/staging_topic.h"
#include "proto/allowed_schemas.h"

enum { REASONS_MAX = 16 }; /* different ones in a batch; further ones name no id */

/* One allocation, so that freeing a verdict's faults also frees their texts. */
struct rejections {
    struct record_fault faults[RECORD_FAULTS_MAX];
    struct err reasons[REASONS_MAX];
    size_t reasons_n;
};

static void explain(const struct allowed_schemas *allowed, const struct record *r,
                    enum record_part part, struct err *out)
{
    const char *name = part == RECORD_KEY ? "key" : "value";
    struct schema_frame frame;
    struct err subjects;
    allowed_schemas_name_subjects(allowed, part, &subjects);
    switch (schema_frame_find(r, part, &frame)) {
    case SCHEMA_FRAME_FOUND:
        err_set(out,
                "A record's %s has schema id %s, which is not a version of %s. Register "
                "the schema under that subject in this cluster's registry.",
                name, frame.id, subjects.text);
        return;
    case SCHEMA_FRAME_NONE:
        err_set(out,
                "A record's %s has no schema id, but must name a schema of %s. Write it "
                "with a serializer that uses the schema registry.",
                name, subjects.text);
        return;
    case SCHEMA_FRAME_BAD_HEADER:
        err_set(out, "A record's header __%s_schema_id is malformed. It must name a schema of %s.",
                name, subjects.text);
        return;
    }
}

static const char *keep_reason(struct rejections *all, const struct err *reason)
{
    for (size_t i = 0; i < all->reasons_n; i++)
        if (strcmp(all->reasons[i].text, reason->text) == 0) return all->reasons[i].text;
    if (all->reasons_n == REASONS_MAX) return "A record names no schema of the topic's subject.";
    all->reasons[all->reasons_n] = *reason;
    return all->reasons[all->reasons_n++].text;
}

static void add_fault(struct batch_verdict *v, int32_t index, const struct err *reason)
{
    struct rejections *all = v->faults != NULL ? (void *)v->faults : calloc(1, sizeof *all);
    ASSERT(all != NULL && v->faults_n < RECORD_FAULTS_MAX);
    v->faults = all->faults;
    v->faults[v->faults_n++] = (struct record_fault){ index, keep_reason(all, reason) };
    v->result = STATUS_INVALID;
    v->reason = v->faults[0].reason;
}

static bool check_part(const struct allowed_schemas *allowed, const struct record *r,
                       enum record_part part, int32_t index, struct batch_verdict *v)
{
    struct schema_frame frame;
    struct err reason;
    if (!allowed_schemas_validates(allowed, part) ||
        slice_is_null(part == RECORD_KEY ? r->key : r->value))
        return true;
    bool has_id = schema_frame_parse(r, part, &frame) == SCHEMA_FRAME_FOUND;
    if (has_id && allowed_schemas_has(allowed, part, &frame)) return true;
    v->has_unknown_schema |= has_id;
    explain(allowed, r, part, &reason);
    add_fault(v, index, &reason);
    return false;
}

static bool is_staging_command(const struct record *r)
{
    return !slice_is_null(schema_frame_header(r, HEADER_COMMIT)) ||
           !slice_is_null(schema_frame_header(r, HEADER_CANCEL));
}

void schema_validate(const struct record_batch *batch, struct slice plain, struct schema_rule rule,
                     struct batch_verdict *v)
{
    struct record_iterator it;
    struct record r;
    ASSERT(v->result == STATUS_OK && v->faults == NULL);
    record_iterator_init(&it, batch, plain);
    for (int32_t index = 0; v->faults_n < RECORD_FAULTS_MAX && record_next(&it, &r); index++) {
        if (rule.is_staging && is_staging_command(&r)) continue;
        if (check_part(rule.allowed, &r, RECORD_KEY, index, v))
            check_part(rule.allowed, &r, RECORD_VALUE, index, v);
    }
    ASSERT(it.status == STATUS_OK);
}
