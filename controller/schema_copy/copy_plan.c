#include "controller/schema_copy/copy_plan.h"

#include "common/base/assert.h"
#include "common/security/subject_topic.h"
#include "controller/registry/schema_json.h"
#include "controller/registry/similar_schemas.h"
#include "controller/state/schema_aliases.h"

enum { ROW_BYTES = 1024 }; /* stands for the work of applying a row */

void copy_plan_reset(struct copy_plan *p)
{
    ARRAY_FREE(&p->deletions);
    ARRAY_FREE(&p->schemas);
    ARRAY_FREE(&p->versions);
    ARRAY_FREE(&p->subjects);
    ARRAY_FREE(&p->aliases);
    p->registration = REGISTRATION_CHANGE_UNCHANGED;
    arena_close(&p->arena);
    arena_init(&p->arena, SIZE_MAX);
    p->change_bytes = 0;
}

static size_t size_of(const struct stored_schema *schema)
{
    size_t size_bytes = schema->packed_text.n + schema->metadata.n;
    for (uint32_t i = 0; i < schema->references.n; i++)
        size_bytes += schema->references.at[i].name.n + schema->references.at[i].subject.n;
    return size_bytes;
}

static void put_schema(struct copy_plan *p, const struct stored_schema *schema)
{
    ARRAY_APPEND(&p->schemas, *schema);
    p->change_bytes += ROW_BYTES + size_of(schema);
}

static void put_version(struct copy_plan *p, struct stored_version row)
{
    row.subject = arena_slice(&p->arena, row.subject);
    ARRAY_APPEND(&p->versions, row);
    p->change_bytes += ROW_BYTES + row.subject.n;
}

/* Returns whether the plan is to remove the difference. */
static bool note_difference(const struct copy_plan *p, const struct stored_version *v,
                            const char *what)
{
    if (p->purpose == COPY_TO_COMPARE)
        copy_report_add(p->report, SCHEMA_FINDING_KIND_DIFFERENCE, v->subject, v->version,
                        "id %d %s", v->id, what);
    return p->purpose == COPY_TO_STORE;
}

/* ---- the source's versions ---- */

static bool has_id(const struct copy_plan *p, int32_t id)
{
    return schemas_next_id(p->store, id - 1) == id;
}

/* A schema that refers to another version here than at the source would mean something else. */
static const struct stored_reference *find_unusable_reference(const struct copy_plan *p,
                                                              const struct stored_schema *schema)
{
    for (uint32_t i = 0; i < schema->references.n; i++) {
        const struct stored_reference *r = &schema->references.at[i];
        const struct listed_subject *s = source_listing_subject(p->source, r->subject);
        const struct listed_version *v = source_listing_version(p->source, r->subject, r->version);
        if ((s != NULL && s->is_incomplete) || (v != NULL && v->is_refused)) return r;
        struct stored_version local;
        if (v == NULL && !has_id(p, schema->id) &&
            schemas_version(p->store, r->subject, r->version, &local) &&
            local.id < p->first_copied_id)
            return r;
    }
    return NULL;
}

/* `rival` is the version of that number here if it has another id, and otherwise NULL. */
static bool is_blocked(const struct copy_plan *p, const struct listed_version *v,
                       const struct stored_version *rival, struct err *why)
{
    const struct stored_schema *schema = &v->schema->row;
    const struct stored_reference *reference = find_unusable_reference(p, schema);
    int32_t id = schema->id;
    int32_t referrer = rival != NULL ? schemas_next_referrer(p->store, rival, VERSIONS_ALL, 0) : 0;
    if (schemas_id_conflicts(p->store, schema))
        err_set(why, "id %d means another schema here, and an id never changes its meaning", id);
    else if (v->schema->has_guid && has_id(p, id) &&
             schemas_find(p->store, SCHEMA_KEY_GUID, schema->guid, id - 1) != id)
        err_set(why, "id %d has another GUID here", id);
    else if (rival != NULL && rival->id < p->first_copied_id)
        err_set(
            why,
            "it has id %d at the source, but %d here; delete it here permanently. While a mirror copies the registry, that needs mirror update --no-source-registry first, and --source-registry again afterwards",
            id, rival->id);
    else if (referrer != 0 && !schemas_has_content(p->store, rival->id, *schema))
        err_set(why, "it has id %d at the source, but %d here, where schema %d refers to it", id,
                rival->id, referrer);
    else if (reference != NULL)
        err_set(why, "it refers to version %d of subject %.*s, which cannot be copied",
                reference->version, (int)reference->subject.n, (const char *)reference->subject.at);
    else
        return false;
    return true;
}

/* Records may still name the id, so its schema moves to a soft-deleted version of another subject. */
static void displace(struct copy_plan *p, const struct stored_version *rival)
{
    /* The part before the last hyphen names the topic whose ACLs apply, and must not change. */
    bool has_hyphen = memchr(rival->subject.at + 1, '-', rival->subject.n - 1) != NULL;
    const char *subject = arena_printf(&p->arena, "%.*s%s" DISPLACED_SUFFIX, (int)rival->subject.n,
                                       (const char *)rival->subject.at, has_hyphen ? "" : "-");
    ARRAY_APPEND(&p->deletions,
                 (struct version_deletion){ rival->subject, rival->version, .is_permanent = true });
    put_version(p, (struct stored_version){ .subject = slice_of_text(subject),
                                            .version = rival->id,
                                            .id = rival->id,
                                            .is_deleted = true });
}

static void add_missing(struct copy_plan *p, const struct listed_version *v,
                        const struct stored_version *rival)
{
    bool is_new = !has_id(p, v->row.id);
    p->missing_versions++;
    if (is_new && !v->schema->is_counted) p->missing_bytes += (int64_t)size_of(&v->schema->row);
    v->schema->is_counted = true;
    if (!note_difference(p, &v->row, "is not copied")) return;
    if (rival != NULL) displace(p, rival);
    if (is_new) put_schema(p, &v->schema->row);
    put_version(p, v->row);
}

static bool has_had_id(const struct copy_plan *p, int32_t id)
{
    struct retired_schema retired = { .id = id - 1 };
    return has_id(p, id) || (schemas_next_retired(p->store, &retired) && retired.id == id);
}

/* For a version that this registry lacks. */
static bool was_deleted_here(const struct copy_plan *p, const struct stored_version *v)
{
    return v->version <= schemas_subject(p->store, v->subject).highest_version &&
           has_had_id(p, v->id);
}

/* A standby keeps what its source has deleted permanently as a soft-deleted version. That does not
 * return, unless another schema may need it. */
static bool stays_deleted(const struct copy_plan *p, const struct listed_version *v)
{
    return p->is_reverse && v->row.is_deleted && was_deleted_here(p, &v->row) &&
           !source_listing_subject(p->source, v->row.subject)->is_referenced;
}

/* A version that was copied may have been deleted here since. */
static void watch_version(const struct copy_plan *p, const struct listed_version *v)
{
    struct stored_version local;
    bool was_copied = schemas_version(p->store, v->row.subject, v->row.version, &local)
                          ? local.id == v->row.id
                          : was_deleted_here(p, &v->row);
    if (v->row.id == 0) return; /* the source has not shown it, which is a blocker already */
    if (!was_copied || (v->schema != NULL && schemas_id_conflicts(p->store, &v->schema->row)))
        copy_report_add(
            p->report, SCHEMA_FINDING_KIND_SOURCE_WRITTEN, v->row.subject, v->row.version,
            "id %d is registered at the source, but was not copied before the promotion",
            v->row.id);
}

/* A text may become parsable later, such as when its reference appears. Without its fingerprints,
 * a producer would find it only in the source's spelling. */
static void add_fingerprints(struct copy_plan *p, const struct stored_schema *schema)
{
    struct stored_schema stored;
    if (!uuid_is_zero(schema->fingerprint) &&
        schemas_find(p->store, SCHEMA_KEY_FINGERPRINT, schema->fingerprint, schema->id - 1) !=
            schema->id &&
        schemas_get(p->store, &p->arena, schema->id, &stored) && uuid_is_zero(stored.fingerprint))
        put_schema(p, schema);
}

void copy_plan_version(struct copy_plan *p, struct listed_version *v)
{
    struct stored_version local;
    struct err why;
    if (p->purpose == COPY_TO_WATCH) watch_version(p, v);
    if (p->purpose == COPY_TO_WATCH || v->is_refused) return;
    bool exists = schemas_version(p->store, v->row.subject, v->row.version, &local);
    if (!exists && stays_deleted(p, v)) return;
    const struct stored_version *rival = exists && local.id != v->row.id ? &local : NULL;
    v->is_refused = is_blocked(p, v, rival, &why);
    if (!v->is_refused && p->purpose == COPY_TO_STORE) add_fingerprints(p, &v->schema->row);
    if (v->is_refused)
        copy_report_add(p->report, SCHEMA_FINDING_KIND_BLOCKER, v->row.subject, v->row.version,
                        "%s", why.text);
    else if (!exists || rival != NULL)
        add_missing(p, v, rival);
    else if (local.is_deleted != v->row.is_deleted &&
             note_difference(p, &v->row,
                             local.is_deleted ? "is deleted only here"
                                              : "is deleted only at the source"))
        put_version(p, v->row);
}

/* ---- settings ---- */

/* For a differing setting. Returns whether the plan is to change it. */
static bool note_setting(struct copy_plan *p, struct slice subject, const char *name)
{
    if (p->purpose == COPY_TO_STORE)
        p->change_bytes += ROW_BYTES + subject.n;
    else
        copy_report_add(p->report, SCHEMA_FINDING_KIND_DIFFERENCE, subject, 0,
                        "the setting %s differs from the source's", name);
    return p->purpose == COPY_TO_STORE;
}

static void plan_alias(struct copy_plan *p, const struct listed_subject *s)
{
    struct stored_version own;
    struct slice name = s->row.subject;
    if (slice_equal(s->alias_target, schema_alias_target(p->store, &p->arena, name))) return;
    if (schemas_version_at_most(p->store, name, INT32_MAX, VERSIONS_LIVE, &own) &&
        own.id < p->first_copied_id && source_listing_version(p->source, name, own.version) == NULL)
        copy_report_add(
            p->report, SCHEMA_FINDING_KIND_BLOCKER, name, 0,
            "it is an alias at the source, which would hide its versions here; delete it here");
    else if (note_setting(p, name, "alias"))
        ARRAY_APPEND(&p->aliases, (struct stored_alias){ name, s->alias_target });
}

/* An alias would hide the source's subject of that name. Any other is removed only if the source
 * shows its target without it. */
void copy_plan_local_alias(struct copy_plan *p, struct stored_alias local)
{
    const struct listed_subject *s = source_listing_subject(p->source, local.subject);
    const struct listed_subject *target = source_listing_subject(p->source, local.target);
    bool is_gone = s != NULL ? s->has_config && s->alias_target.n == 0
                             : target != NULL && target->has_alias_list;
    if (is_gone && p->purpose != COPY_TO_WATCH && note_setting(p, local.subject, "alias"))
        ARRAY_APPEND(&p->aliases, (struct stored_alias){ arena_slice(&p->arena, local.subject),
                                                         slice_of_text("") });
}

/* A migration from another product keeps what the operator has chosen here. */
static void plan_restriction(struct copy_plan *p)
{
    bool is_wanted = p->source->restricts_registration;
    if (p->source->is_flotilla && is_wanted != schemas_registration_is_restricted(p->store) &&
        note_setting(p, SLICE_NULL, SETTING_RESTRICTION))
        p->registration = is_wanted ? REGISTRATION_CHANGE_RESTRICTED : REGISTRATION_CHANGE_OPEN;
}

void copy_plan_settings(struct copy_plan *p, const struct listed_subject *s)
{
    if (p->purpose == COPY_TO_WATCH) return;
    if (s->alias_target.n > 0) plan_alias(p, s);
    if (s->row.subject.n == 0 && s->has_config) plan_restriction(p);
    const struct stored_subject local = schemas_subject(p->store, s->row.subject);
    struct stored_subject wanted = local;
    wanted.subject = s->row.subject;
    if (s->has_config) {
        wanted.compatibility = s->row.compatibility;
        wanted.normalization = s->row.normalization;
    }
    /* Operators freeze the source with the global mode before they leave it, and IMPORT belongs to
     * the source's own migration. Neither should lock this registry after the promotion. */
    if (s->has_mode && s->row.subject.n > 0 && s->row.mode != REGISTRY_MODE_IMPORT)
        wanted.mode = s->row.mode;
    if (wanted.compatibility == local.compatibility &&
        wanted.normalization == local.normalization && wanted.mode == local.mode)
        return;
    if (p->purpose == COPY_TO_COMPARE)
        copy_report_add(p->report, SCHEMA_FINDING_KIND_DIFFERENCE, s->row.subject, 0,
                        "the %s differs from the source's",
                        wanted.compatibility != local.compatibility ? "compatibility level"
                        : wanted.mode != local.mode                 ? "mode"
                                                                    : "setting normalize");
    if (p->purpose != COPY_TO_STORE) return;
    ARRAY_APPEND(&p->subjects, wanted);
    p->change_bytes += ROW_BYTES + wanted.subject.n;
}

/* ---- versions that only this registry has ---- */

static bool is_displaced(struct slice subject)
{
    size_t n = strlen(DISPLACED_SUFFIX);
    return subject.n > n && memcmp(subject.at + subject.n - n, DISPLACED_SUFFIX, n) == 0;
}

/* The global level is copied, and then also applies to the subjects that only this registry has. */
static void note_inherited_level(const struct copy_plan *p, const struct stored_version *local)
{
    const struct listed_subject *global = p->source->subjects;
    enum compatibility_level copied = global->row.compatibility;
    struct stored_version earlier;
    if (global->has_config && copied != schemas_global(p->store).compatibility &&
        schemas_subject(p->store, local->subject).compatibility == COMPATIBILITY_LEVEL_UNSET &&
        !schemas_version_at_most(p->store, local->subject, local->version - 1, VERSIONS_LIVE,
                                 &earlier))
        copy_report_add(p->report, SCHEMA_FINDING_KIND_NOTE, local->subject, 0,
                        "it gets the source's global compatibility level %s, unless it has its own",
                        compatibility_level_name(copied));
}

/* A subject that the source does not list may only be hidden, or lost in the very disaster against
 * which the mirror protects. It therefore stays, unless the source says that it has deleted it. The
 * deletion here is soft, because the records of a renamed copy still name the id. */
void copy_plan_local_version(struct copy_plan *p, struct stored_version local)
{
    const struct listed_subject *s = source_listing_subject(p->source, local.subject);
    if (p->purpose == COPY_TO_WATCH || (s != NULL && s->is_incomplete) ||
        source_listing_version(p->source, local.subject, local.version) != NULL)
        return;
    if (local.is_deleted && is_displaced(local.subject))
        copy_report_add(p->report, SCHEMA_FINDING_KIND_NOTE, local.subject, 0,
                        "it keeps id %d, whose version the source has given to another schema",
                        local.id);
    if (local.is_deleted) return;
    if (s == NULL && p->purpose == COPY_TO_COMPARE) note_inherited_level(p, &local);
    if (s == NULL || (s->versions == NULL && !s->is_deleted) || local.id < p->first_copied_id ||
        schemas_next_referrer(p->store, &local, VERSIONS_LIVE, 0) != 0) {
        copy_report_add(p->report, SCHEMA_FINDING_KIND_NOTE, local.subject, local.version,
                        "it stays here, although the source does not list it");
        return;
    }
    local.is_deleted = true;
    if (note_difference(p, &local, "is deleted only at the source")) put_version(p, local);
}

/* ---- the whole ---- */

/* Only a parsed Protobuf schema can be served as a descriptor, which some deserializers need. */
static void report_unparsed(const struct copy_plan *p, const struct listed_version *v)
{
    if (v->schema->row.type == SCHEMA_TYPE_PROTOBUF && !v->schema->lacks_reference &&
        !p->source->is_flotilla && p->purpose != COPY_TO_WATCH)
        copy_report_add(
            p->report, SCHEMA_FINDING_KIND_BLOCKER, v->row.subject, v->row.version,
            "consumers that ask for a descriptor, such as Python's, cannot read id %d, because it cannot be parsed here: %s",
            v->row.id, v->schema->why_unparsed);
    else
        copy_report_add(
            p->report, SCHEMA_FINDING_KIND_UNPARSED, v->row.subject, v->row.version,
            "id %d is kept for old records, but producers find it only by its exact text and metadata, because it cannot be parsed here: %s",
            v->row.id, v->schema->why_unparsed);
}

static void report_subject_limits(const struct copy_plan *p)
{
    size_t aliases = 0;
    for (const struct listed_subject *s = p->source->subjects; s != NULL; s = s->hh.next) {
        aliases += s->alias_target.n > 0;
        if (HASH_COUNT(s->versions) > LIMIT_SIMILAR_VERSIONS && !p->source->is_flotilla)
            copy_report_add(
                p->report, SCHEMA_FINDING_KIND_NOTE, s->row.subject, 0,
                "beyond its newest %d versions, producers find a schema only if they send it as the source has stored it",
                LIMIT_SIMILAR_VERSIONS);
    }
    if (aliases > LIMIT_SCHEMA_ALIASES)
        copy_report_add(p->report, SCHEMA_FINDING_KIND_BLOCKER, SLICE_NULL, 0,
                        "the aliases exceed this registry's limit of %d", LIMIT_SCHEMA_ALIASES);
}

static bool has_topic_suffix(struct slice subject)
{
    size_t n = subject_topic(subject).n;
    struct slice suffix = slice_of(subject.at + n, subject.n - n);
    return slice_equal_text(suffix, "-key") || slice_equal_text(suffix, "-value");
}

/* Clients may read a referenced version through its referrer, so it needs no ACL. */
static void report_record_subjects(const struct copy_plan *p)
{
    for (const struct listed_subject *s = p->source->subjects; s != NULL; s = s->hh.next)
        if (s->versions != NULL && !s->is_referenced && !has_topic_suffix(s->row.subject))
            copy_report_add_record_subject(p->report, s->row.subject);
}

void copy_plan_finish(const struct copy_plan *p)
{
    const struct schemas_state state = schemas_state(p->store);
    for (size_t i = 0; i < p->source->order.n; i++) {
        const struct listed_version *v = p->source->order.at[i];
        if (!v->is_refused && v->schema->why_unparsed != NULL) report_unparsed(p, v);
    }
    if (p->purpose == COPY_TO_COMPARE && !p->source->is_flotilla) report_record_subjects(p);
    report_subject_limits(p);
    bool had_schemas = p->purpose != COPY_TO_WATCH &&
                       schemas_next_id(p->store, (int32_t)(p->first_copied_id - 1)) != 0;
    if (p->source->order.n == 0 && !p->source->has_deleted_subjects)
        copy_report_add(
            p->report, had_schemas ? SCHEMA_FINDING_KIND_BLOCKER : SCHEMA_FINDING_KIND_NOTE,
            SLICE_NULL, 0,
            "the source's registry lists no schemas; check its address and this login's permissions");
    if (p->purpose == COPY_TO_COMPARE &&
        (state.versions + p->missing_versions > LIMIT_SCHEMA_VERSIONS ||
         state.size_bytes + p->missing_bytes > (int64_t)LIMIT_SCHEMAS_BYTES))
        copy_report_add(p->report, SCHEMA_FINDING_KIND_BLOCKER, SLICE_NULL, 0,
                        "the schemas exceed this registry's limit of %d versions or %d MiB",
                        LIMIT_SCHEMA_VERSIONS, (int)(LIMIT_SCHEMAS_BYTES >> 20));
}

struct metadata_command copy_plan_command(const struct copy_plan *p)
{
    ASSERT(p->purpose == COPY_TO_STORE);
    return (struct metadata_command){
        .kind = METADATA_COMMAND_CHANGE_SCHEMAS,
        .change_schemas = { .origin = SCHEMA_CHANGE_ORIGIN_MIRROR,
                            .deletions = { .at = p->deletions.at, .n = (uint32_t)p->deletions.n },
                            .schemas = { .at = p->schemas.at, .n = (uint32_t)p->schemas.n },
                            .versions = { .at = p->versions.at, .n = (uint32_t)p->versions.n },
                            .subjects = { .at = p->subjects.at, .n = (uint32_t)p->subjects.n },
                            .aliases = { .at = p->aliases.at, .n = (uint32_t)p->aliases.n },
                            .registration = p->registration,
                            .id_floor = (int64_t)p->source->highest_id + 1 },
    };
}
