/* The routes that read many rows. Each step reads one row after the cursor at.version, so a listing
 * is not a snapshot. It has every row that exists from its start to its end. */
#include "controller/registry/handlers.h"
#include "controller/registry/permissions.h"
#include "controller/state/schema_aliases.h"

enum { SHORT_LISTING_BYTES = 128 << 10 };

static void begin_listing(struct rest_call *c, struct stored_version cursor, rest_step *next_row)
{
    c->at.version = cursor;
    print_open(&c->out, '[');
    rest_continue(c, next_row);
}

static void end_listing(struct rest_call *c)
{
    print_char(&c->out, ']');
    c->status = 200;
    if (c->out.is_full)
        rest_fail(c, REST_TOO_LARGE,
                  "The listing is larger than %d MiB. Fetch it in parts with 'offset' and 'limit'.",
                  (int)(LIMIT_REGISTRY_LISTING_BYTES >> 20));
}

static bool is_page_full(const struct rest_call *c)
{
    return c->in.limit >= 0 && c->at.rows >= c->in.offset + c->in.limit;
}

/* Counts a row, and returns whether it belongs to the requested page. */
static bool count_row(struct rest_call *c)
{
    return !is_page_full(c) && c->at.rows++ >= c->in.offset;
}

/* Long listings run one at a time, which bounds their memory. */
static void repeat_step(struct rest_call *c)
{
    if (printer_text(&c->out).n + c->arena.used_bytes > SHORT_LISTING_BYTES)
        rest_lock(c, LOCK_LONG_LISTING, c->step);
    else
        rest_continue(c, c->step);
}

static void go_on(struct rest_call *c, bool has_row)
{
    if (!has_row || c->out.is_full || is_page_full(c))
        end_listing(c);
    else
        repeat_step(c);
}

static bool passes_filter(const struct rest_call *c, bool is_deleted)
{
    return c->in.deleted_only ? is_deleted : c->in.deleted || !is_deleted;
}

static bool is_listed(const struct rest_call *c, const struct stored_version *v)
{
    return passes_filter(c, v->is_deleted) && rest_can_read(c, v->subject);
}

/* ---- all subjects ---- */

static bool next_with_prefix(struct rest_call *c)
{
    struct stored_version *v = &c->at.version;
    size_t n = strlen(c->in.subject_prefix);
    return schemas_next_version(c->store, &c->arena, v) && v->subject.n >= n &&
           memcmp(v->subject.at, c->in.subject_prefix, n) == 0;
}

static void next_subject(struct rest_call *c)
{
    struct stored_version *v = &c->at.version;
    bool has_row = next_with_prefix(c);
    if (has_row && v->is_deleted) v->is_deleted = !rest_has_versions(c, v->subject, VERSIONS_LIVE);
    if (has_row && is_listed(c, v) && count_row(c)) print_string(&c->out, v->subject);
    v->version = INT32_MAX;
    go_on(c, has_row);
}

void rest_list_subjects(struct rest_call *c)
{
    begin_listing(c, (struct stored_version){ .subject = slice_of_text(c->in.subject_prefix) },
                  next_subject);
}

static json_t *aliases_json(const struct rest_call *c, struct arena *a, struct slice subject)
{
    struct stored_alias alias = { .target = subject };
    json_t *names = json_array();
    while (schema_alias_next_of_target(c->store, a, &alias))
        if (rest_can_read(c, alias.subject))
            json_array_append_new(names,
                                  json_stringn((const char *)alias.subject.at, alias.subject.n));
    return names;
}

static void print_schema(struct rest_call *c, const struct stored_version *v)
{
    struct arena scratch;
    struct stored_schema schema;
    arena_init(&scratch, SIZE_MAX);
    bool exists = schemas_get(c->store, &scratch, v->id, &schema);
    ASSERT(exists);
    json_t *row = rest_version_json(v, &schema, schemas_text(&scratch, &schema));
    if (c->in.aliases) json_object_set_new(row, "aliases", aliases_json(c, &scratch, v->subject));
    rest_print(c, row);
    arena_close(&scratch);
}

static void next_schema(struct rest_call *c)
{
    struct stored_version *v = &c->at.version;
    bool has_row = next_with_prefix(c);
    bool is_wanted =
        has_row &&
        (!c->in.latest_only || rest_find_version(c, v->subject, VERSION_LATEST, rest_filter(c), v));
    if (is_wanted && is_listed(c, v) && count_row(c)) print_schema(c, v);
    if (c->in.latest_only) v->version = INT32_MAX;
    go_on(c, has_row);
}

void rest_list_schemas(struct rest_call *c)
{
    struct stored_version cursor = { .subject = slice_of_text(c->in.subject_prefix) };
    if (c->in.from_subject != NULL && strcmp(c->in.from_subject, c->in.subject_prefix) >= 0)
        cursor = (struct stored_version){ .subject = slice_of_text(c->in.from_subject),
                                          .version = (int32_t)c->in.from_version - 1 };
    begin_listing(c, cursor, next_schema);
}

/* ---- what a mirror cannot learn from the listings ---- */

static void reply_with_next_id(struct rest_call *c, bool has_hidden_subjects)
{
    char cluster_id[UUID_TEXT_SIZE];
    uuid_to_text(store_facts(c->store)->cluster_id, cluster_id);
    rest_reply(c,
               json_pack("{s:I, s:s, s:b}", "nextId", (json_int_t)schemas_state(c->store).next_id,
                         "clusterId", cluster_id, "hasHiddenSubjects", has_hidden_subjects));
}

static void find_hidden_alias(struct rest_call *c)
{
    struct stored_alias alias = { .subject = c->at.version.subject };
    bool has_row = schema_alias_next(c->store, &c->arena, &alias);
    c->at.version.subject = alias.subject;
    if (has_row && rest_can_read(c, alias.subject))
        repeat_step(c);
    else
        reply_with_next_id(c, has_row);
}

static void find_hidden_subject(struct rest_call *c)
{
    struct stored_version *v = &c->at.version;
    bool has_row = schemas_next_version(c->store, &c->arena, v);
    if (!has_row) {
        v->subject = SLICE_NULL;
        rest_continue(c, find_hidden_alias);
    } else if (rest_can_read(c, v->subject)) {
        v->version = INT32_MAX;
        repeat_step(c);
    } else {
        reply_with_next_id(c, has_row);
    }
}

void rest_get_next_id(struct rest_call *c)
{
    if (c->op->authority == REST_AS_LEADER)
        rest_continue(c, find_hidden_subject);
    else
        rest_fail(c, REST_NO_LEADER, "Only the controller leader knows the next id. Try again.");
}

/* A subject's row outlives its versions, because their numbers are not used again. */
static void next_deleted_subject(struct rest_call *c)
{
    struct stored_subject row = { .subject = c->at.version.subject };
    bool has_row = schemas_next_subject(c->store, &c->arena, &row);
    c->at.version.subject = row.subject;
    if (has_row && row.highest_version > 0 && !rest_has_versions(c, row.subject, VERSIONS_ALL) &&
        rest_can_read(c, row.subject) && count_row(c))
        print_string(&c->out, row.subject);
    go_on(c, has_row);
}

void rest_list_deleted_subjects(struct rest_call *c)
{
    begin_listing(c, (struct stored_version){ .subject = SLICE_NULL }, next_deleted_subject);
}

/* ---- one subject ---- */

static void next_version(struct rest_call *c)
{
    struct stored_version *v = &c->at.version;
    bool has_row =
        schemas_next_version(c->store, &c->arena, v) && slice_equal(v->subject, c->subject);
    if (has_row && passes_filter(c, v->is_deleted) && count_row(c)) print_int(&c->out, v->version);
    go_on(c, has_row);
}

void rest_list_versions(struct rest_call *c)
{
    if (rest_authorize_read(c, c->subject) && rest_need_subject(c, rest_filter(c)))
        begin_listing(c, (struct stored_version){ .subject = c->subject }, next_version);
}

static void next_referrer(struct rest_call *c)
{
    c->at.last_id = schemas_next_referrer(c->store, &c->at.version, rest_filter(c), c->at.last_id);
    if (c->at.last_id != 0 && count_row(c)) print_int(&c->out, c->at.last_id);
    go_on(c, c->at.last_id != 0);
}

void rest_list_referrers(struct rest_call *c)
{
    enum version_filter filter = c->in.version == VERSION_LATEST ? rest_filter(c) : VERSIONS_ALL;
    if (rest_authorize_read(c, c->subject) && rest_need_version(c, filter))
        begin_listing(c, c->at.version, next_referrer);
}

/* ---- one id ---- */

static void next_subject_of_id(struct rest_call *c)
{
    struct stored_version *v = &c->at.version;
    bool has_row = schemas_next_use(c->store, &c->arena, v);
    if (has_row && is_listed(c, v)) {
        if (count_row(c)) print_string(&c->out, v->subject);
        v->version = INT32_MAX;
    }
    go_on(c, has_row);
}

static void begin_subjects_of_id(struct rest_call *c)
{
    begin_listing(c, (struct stored_version){ .id = c->in.id }, next_subject_of_id);
}

void rest_list_subjects_of_id(struct rest_call *c)
{
    rest_authorize_id(c, begin_subjects_of_id);
}

static void next_version_of_id(struct rest_call *c)
{
    struct stored_version *v = &c->at.version;
    bool has_row = schemas_next_use(c->store, &c->arena, v);
    if (has_row && is_listed(c, v) && count_row(c))
        rest_print(c, json_pack("{s:s%, s:i}", "subject", v->subject.at, v->subject.n, "version",
                                v->version));
    go_on(c, has_row);
}

static void begin_versions_of_id(struct rest_call *c)
{
    begin_listing(c, (struct stored_version){ .id = c->in.id }, next_version_of_id);
}

void rest_list_versions_of_id(struct rest_call *c)
{
    rest_authorize_id(c, begin_versions_of_id);
}
