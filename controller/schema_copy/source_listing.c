#include "controller/schema_copy/source_listing.h"

#include "common/base/assert.h"
#include "controller/decode/limits.h"
#include "controller/registry/schema_json.h"

struct source_listing *source_listing_new(void)
{
    struct source_listing *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    arena_init(&l->arena, SIZE_MAX); /* the reader stops at LIMIT_SOURCE_LISTING_BYTES */
    source_listing_add_subject(l, slice_of_text(""));
    return l;
}

void source_listing_free(struct source_listing *l)
{
    if (l == NULL) return;
    for (struct listed_subject *s = l->subjects; s != NULL; s = s->hh.next)
        HASH_CLEAR(hh, s->versions);
    HASH_CLEAR(hh, l->subjects);
    HASH_CLEAR(hh, l->schemas);
    ARRAY_FREE(&l->order);
    arena_close(&l->arena);
    free(l);
}

struct listed_subject *source_listing_subject(const struct source_listing *l, struct slice name)
{
    struct listed_subject *s = NULL;
    if (l != NULL) HASH_FIND(hh, l->subjects, name.at, name.n, s);
    return s;
}

struct listed_version *source_listing_version(const struct source_listing *l, struct slice subject,
                                              int32_t version)
{
    const struct listed_subject *s = source_listing_subject(l, subject);
    struct listed_version *v = NULL;
    if (s != NULL) HASH_FIND(hh, s->versions, &version, sizeof version, v);
    return v;
}

static struct listed_schema *first_with_id(const struct source_listing *l, int32_t id)
{
    struct listed_schema *s = NULL;
    if (l != NULL) HASH_FIND(hh, l->schemas, &id, sizeof id, s);
    return s;
}

static struct listed_schema *find_schema(const struct source_listing *l,
                                         const struct stored_schema *row)
{
    struct listed_schema *s = first_with_id(l, row->id);
    while (s != NULL && !uuid_equal(s->row.text_hash, row->text_hash)) s = s->next;
    return s;
}

/* ---- adding ---- */

struct listed_subject *source_listing_add_subject(struct source_listing *l, struct slice name)
{
    struct listed_subject *s = source_listing_subject(l, name);
    if (s != NULL) return s;
    s = arena_alloc(&l->arena, sizeof *s);
    s->row.subject = arena_slice(&l->arena, name);
    HASH_ADD_KEYPTR(hh, l->subjects, s->row.subject.at, name.n, s);
    return s;
}

struct listed_version *source_listing_add_version(struct source_listing *l,
                                                  struct stored_version row)
{
    struct listed_subject *s = source_listing_add_subject(l, row.subject);
    struct listed_version *v = arena_alloc(&l->arena, sizeof *v);
    v->row = row;
    v->row.subject = s->row.subject;
    HASH_ADD(hh, s->versions, row.version, sizeof row.version, v);
    if (row.id > l->highest_id) l->highest_id = row.id;
    return v;
}

static void move_to_arena(struct listed_schema *s, struct arena *a)
{
    struct stored_reference *copies = arena_array(a, s->row.references.n, sizeof *copies);
    for (uint32_t i = 0; i < s->row.references.n; i++) {
        const struct stored_reference *r = &s->row.references.at[i];
        copies[i] = (struct stored_reference){ arena_slice(a, r->name), arena_slice(a, r->subject),
                                               r->version };
    }
    s->row.references.at = copies;
    s->row.metadata = arena_slice(a, s->row.metadata);
    s->row.packed_text = arena_slice(a, s->row.packed_text);
    s->why_unparsed = arena_text(a, slice_of_text(s->why_unparsed));
}

struct listed_schema *source_listing_add_schema(struct source_listing *l,
                                                const struct source_listing *previous,
                                                struct stored_schema row, struct slice text)
{
    schema_set_hashes(&row, text, NULL);
    struct listed_schema *s = find_schema(l, &row), *first = first_with_id(l, row.id);
    if (s != NULL) return s;
    const struct listed_schema *known = find_schema(previous, &row);
    struct arena scratch;
    arena_init(&scratch, SIZE_MAX);
    s = arena_alloc(&l->arena, sizeof *s);
    *s = (struct listed_schema){ .row = row, .has_guid = !uuid_is_zero(row.guid) };
    if (known != NULL && known->is_described) {
        s->row = known->row;
        s->is_described = true;
        s->why_unparsed = known->why_unparsed;
        if (s->has_guid) s->row.guid = row.guid;
    } else {
        s->row.packed_text = schemas_pack_text(&scratch, text);
    }
    move_to_arena(s, &l->arena);
    arena_close(&scratch);
    if (first == NULL) {
        HASH_ADD(hh, l->schemas, row.id, sizeof row.id, s);
    } else {
        s->next = first->next;
        first->next = s;
    }
    return s;
}

/* ---- the order ---- */

/* A longer chain of references cannot be parsed, so its order does not matter. */
/* NOLINTNEXTLINE(misc-no-recursion): the depth is bounded */
static void visit(struct source_listing *l, struct listed_version *v, int depth)
{
    if (v == NULL || v->is_visited || depth > SCHEMA_REFERENCES_MAX) return;
    v->is_visited = true;
    for (uint32_t i = 0; v->schema != NULL && i < v->schema->row.references.n; i++) {
        const struct stored_reference *r = &v->schema->row.references.at[i];
        struct listed_subject *target = source_listing_subject(l, r->subject);
        if (target != NULL) target->is_referenced = true;
        visit(l, source_listing_version(l, r->subject, r->version), depth + 1);
    }
    ARRAY_APPEND(&l->order, v);
}

/* ---- describing ---- */

struct bundling {
    const struct source_listing *listing;
    struct arena arena;
    struct bundle_file files[SCHEMA_REFERENCES_MAX];
    size_t files_n, entered_n, size_bytes;
    struct err problem;
    bool lacks_reference;
};

static bool has_file(const struct bundling *b, struct slice name)
{
    for (size_t i = 0; i < b->files_n; i++)
        if (slice_equal(b->files[i].name, name)) return true;
    return false;
}

/* NOLINTNEXTLINE(misc-no-recursion): entered_n bounds the depth */
static bool add_references(struct bundling *b, const struct stored_schema *schema)
{
    for (uint32_t i = 0; i < schema->references.n; i++) {
        const struct stored_reference *r = &schema->references.at[i];
        const struct listed_version *v = source_listing_version(b->listing, r->subject, r->version);
        if (v == NULL || v->schema == NULL) {
            b->lacks_reference = true;
            err_set(&b->problem, "it refers to version %d of subject %.*s, which is missing",
                    r->version, (int)r->subject.n, (const char *)r->subject.at);
            return false;
        }
        if (has_file(b, r->name)) continue;
        struct slice text = schemas_text(&b->arena, &v->schema->row);
        b->size_bytes += text.n;
        if (++b->entered_n > SCHEMA_REFERENCES_MAX || b->size_bytes > SCHEMA_BYTES_MAX) {
            err_set(&b->problem, "its references form a cycle, or exceed %d schemas or %d MiB",
                    SCHEMA_REFERENCES_MAX, SCHEMA_BYTES_MAX >> 20);
            return false;
        }
        if (!add_references(b, &v->schema->row)) return false;
        b->files[b->files_n++] = (struct bundle_file){ r->name, text };
    }
    return true;
}

static void describe(struct source_listing *l, struct listed_schema *s,
                     const struct schema_checker *checker, struct helper_process *helper,
                     struct err *error)
{
    struct bundling b = { .listing = l };
    struct schema_description description;
    arena_init(&b.arena, SIZE_MAX);
    struct slice packed = s->row.packed_text, text = schemas_text(&b.arena, &s->row);
    b.size_bytes = text.n;
    s->is_described = add_references(&b, &s->row);
    s->lacks_reference = b.lacks_reference;
    struct schema_bundle bundle = { (enum schema_language)s->row.type, text, b.files, b.files_n };
    enum helper_result result = s->is_described
                                    ? checker->describe(helper, &bundle, &description, &b.problem)
                                    : HELPER_CALL_REJECTED;
    if (result == HELPER_CALL_DIED) s->is_described = false; /* the text may not be the cause */
    if (result == HELPER_CALL_UNAVAILABLE) *error = b.problem;
    if (result != HELPER_CALL_OK)
        s->why_unparsed = arena_text(&l->arena, slice_of_text(b.problem.text));
    schema_set_hashes(&s->row, text, result == HELPER_CALL_OK ? &description : NULL);
    if (!s->has_guid) schema_pack(&s->row, text, &b.arena); /* derives one */
    s->row.packed_text = packed;
    arena_close(&b.arena);
}

/* Some registries serve the spelling with which each subject has registered a schema. */
static void check_single_meaning(const struct source_listing *l, struct listed_version *v,
                                 struct copy_report *report)
{
    struct listed_schema *first = first_with_id(l, v->row.id);
    if (v->schema == NULL || v->schema == first) return;
    if (v->schema->why_unparsed == NULL &&
        uuid_equal(v->schema->row.normalized_fingerprint, first->row.normalized_fingerprint)) {
        v->schema = first;
        return;
    }
    v->is_refused = true;
    copy_report_add(report, SCHEMA_FINDING_KIND_BLOCKER, v->row.subject, v->row.version,
                    "the source has two different schemas with id %d", v->row.id);
}

void source_listing_prepare(struct source_listing *l, const struct schema_checker *checker,
                            atomic_bool *is_canceled, struct copy_report *report)
{
    struct helper_process helper = { 0 };
    for (struct listed_schema *first = l->schemas; first != NULL; first = first->hh.next)
        for (struct listed_schema *s = first; s != NULL; s = s->next)
            if (!s->is_described && report->error.text[0] == '\0' && !atomic_load(is_canceled))
                describe(l, s, checker, &helper, &report->error);
    helper_process_close(&helper);
    for (struct listed_subject *s = l->subjects; s != NULL; s = s->hh.next) {
        report->subjects += s->versions != NULL;
        for (struct listed_version *v = s->versions; v != NULL; v = v->hh.next) {
            check_single_meaning(l, v, report);
            visit(l, v, 0);
        }
    }
    report->versions = (int32_t)l->order.n;
}
