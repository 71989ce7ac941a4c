/* The routes whose request carries a schema. All of them first identify it:
 *
 * 1. Check that its references exist, and that the client may read them.
 * 2. Look for its exact text in the subject. That is what a starting producer sends, and it needs
 *    neither the helper nor a quorum.
 * 3. Otherwise have the helper parse it, which gives its fingerprints.
 * 4. If no version has those, look for a similar one (similar_schemas.h).
 *
 * A registration of a new version then takes LOCK_CHANGE, compares the schema with the subject's
 * versions, newest first, and proposes it.
 *
 * Protobuf serializers look up or register every file that their schema imports. So finding a
 * version needs only the permission to read that version, which a reference can give. */
#include "controller/registry/bundle.h"
#include "controller/registry/handlers.h"
#include "controller/registry/permissions.h"
#include "controller/registry/similar_schemas.h"
#include "controller/state/schema_aliases.h"

/* ---- finding an equal schema ---- */

static bool find_by(struct rest_call *c, enum schema_key key, struct uuid value,
                    enum version_filter filter)
{
    struct stored_version v, best = { 0 };
    for (int32_t id = 0; (id = schemas_find(c->store, key, value, id)) != 0;)
        if (schemas_version_with_id(c->store, c->subject, id, &v) && v.version > best.version &&
            (filter == VERSIONS_ALL || !v.is_deleted))
            best = v;
    c->at.version = best;
    return best.version != 0;
}

static bool find_similar(struct rest_call *c, enum version_filter filter)
{
    return c->at.similar_id != 0 &&
           schemas_version_with_id(c->store, c->subject, c->at.similar_id, &c->at.version) &&
           (filter == VERSIONS_ALL || !c->at.version.is_deleted);
}

/* Sets at.version to the subject's version that equals the submitted schema. */
static bool find_in_subject(struct rest_call *c, enum version_filter filter)
{
    const struct stored_schema *s = &c->at.schema;
    return find_by(c, SCHEMA_KEY_TEXT_HASH, s->text_hash, filter) ||
           find_by(c, SCHEMA_KEY_FINGERPRINT, s->fingerprint, filter) ||
           (rest_normalizes(c) &&
            find_by(c, SCHEMA_KEY_NORMALIZED_FINGERPRINT, s->normalized_fingerprint, filter)) ||
           find_similar(c, filter);
}

/* ---- identifying the submitted schema ---- */

static void on_described(struct rest_call *c)
{
    schema_set_hashes(&c->at.schema, c->at.text, &c->at.description);
    if (c->at.schema.id != 0 || find_in_subject(c, rest_filter(c)))
        c->at.after_identifying(c);
    else
        rest_find_similar(c, c->at.after_identifying);
}

/* The next step runs at once, so that a version that was found is still there. */
static void identify_text(struct rest_call *c)
{
    schema_set_hashes(&c->at.schema, c->at.text, NULL);
    if (c->at.schema.id == 0 && find_in_subject(c, VERSIONS_LIVE))
        c->at.after_identifying(c);
    else
        rest_describe(c, on_described);
}

static bool resolve(struct rest_call *c, struct stored_reference *r, enum version_filter filter)
{
    struct stored_version target;
    struct err err;
    if (rest_find_version(c, r->subject, r->version, filter, &target)) {
        r->version = target.version;
        return true;
    }
    err_set(&err, "it refers to version %d of subject '%.*s', which does not exist or is deleted",
            r->version, (int)r->subject.n, (const char *)r->subject.at);
    rest_fail_schema(c, STATUS_NOT_FOUND, &err);
    return false;
}

static bool has_usable_references(struct rest_call *c)
{
    for (uint32_t i = 0; i < c->at.schema.references.n; i++) {
        struct stored_reference *r = &c->at.schema.references.at[i];
        if (!resolve(c, r, VERSIONS_LIVE)) return false;
        if (schema_alias_target(c->store, &c->arena, r->subject).n == 0) continue;
        rest_fail(c, REST_INVALID_SCHEMA,
                  "Invalid schema: it refers to the alias '%.*s'; refer to its target instead",
                  (int)r->subject.n, (const char *)r->subject.at);
        return false;
    }
    struct err err;
    if (bundle_is_unambiguous(c->store, &c->at.schema, &err)) return true;
    rest_fail_schema(c, STATUS_INVALID, &err);
    return false;
}

static void resolve_reference(struct rest_call *c);

static void authorize_reference(struct rest_call *c)
{
    if (c->at.references_checked == c->at.schema.references.n) {
        identify_text(c);
        return;
    }
    const struct stored_reference *r = &c->at.schema.references.at[c->at.references_checked];
    rest_authorize_version(c, r->subject, r->version, resolve_reference);
}

static void resolve_reference(struct rest_call *c)
{
    struct stored_reference *r = &c->at.schema.references.at[c->at.references_checked++];
    if (resolve(c, r, r->version == VERSION_LATEST ? VERSIONS_LIVE : VERSIONS_ALL))
        rest_continue(c, authorize_reference);
}

static bool read_schema(struct rest_call *c)
{
    struct err err;
    enum status s = schema_from_json(c->body, &c->arena, &c->at.schema, &c->at.text, &err);
    if (s != STATUS_OK) rest_fail_schema(c, s, &err);
    c->at.text = schema_without_bom(c->at.text);
    return s == STATUS_OK;
}

static void identify(struct rest_call *c, rest_step *next)
{
    c->at.after_identifying = next;
    rest_continue(c, authorize_reference);
}

/* ---- comparing it with the subject's versions ---- */

static bool is_transitive(enum compatibility_level level)
{
    return level == COMPATIBILITY_LEVEL_BACKWARD_TRANSITIVE ||
           level == COMPATIBILITY_LEVEL_FORWARD_TRANSITIVE ||
           level == COMPATIBILITY_LEVEL_FULL_TRANSITIVE;
}

static void on_compared(struct rest_call *c);

static void compare_with_at_most(struct rest_call *c, int32_t version)
{
    if (c->at.level != COMPATIBILITY_LEVEL_NONE &&
        schemas_version_at_most(c->store, c->subject, version, VERSIONS_LIVE, &c->at.version))
        rest_compare(c, on_compared);
    else
        rest_continue(c, c->at.after_comparing);
}

static void on_compared(struct rest_call *c)
{
    if (c->at.problems.n == 0 && is_transitive(c->at.level) && c->in.version == 0)
        compare_with_at_most(c, c->at.version.version - 1);
    else
        rest_continue(c, c->at.after_comparing);
}

/* Compares with the version in the path, or as the level demands. Stops at the first version that
 * is incompatible, and leaves it in at.version and at.problems. */
static void check_compatibility(struct rest_call *c, rest_step *next)
{
    c->at.level = rest_settings(c).compatibility;
    c->at.after_comparing = next;
    compare_with_at_most(c, c->in.version > 0 ? c->in.version : INT32_MAX);
}

/* ---- POST /subjects/{subject} ---- */

static void reply_without_match(struct rest_call *c)
{
    rest_fail(c, REST_NO_SCHEMA, "Schema not found");
}

static void reply_with_match(struct rest_call *c)
{
    if (find_in_subject(c, VERSIONS_LIVE) || (c->in.deleted && find_in_subject(c, VERSIONS_ALL)))
        rest_authorize_version(c, c->subject, c->at.version.version, rest_reply_with_schema);
    else /* only a client that may read the whole subject learns what it lacks */
        rest_authorize_version(c, c->subject, 0, reply_without_match);
}

static void look_up(struct rest_call *c)
{
    if (rest_need_subject(c, rest_filter(c)) && read_schema(c)) identify(c, reply_with_match);
}

void rest_look_up(struct rest_call *c)
{
    rest_authorize_any_version(c, look_up);
}

/* ---- POST /compatibility/subjects/{subject}/versions ---- */

static void reply_with_verdict(struct rest_call *c)
{
    print_open(&c->out, '{');
    print_name(&c->out, slice_of_text("is_compatible"));
    print_literal(&c->out, c->at.problems.n == 0 ? "true" : "false");
    if (c->in.verbose) rest_print_problems(c);
    print_char(&c->out, '}');
    c->status = 200;
}

static void test_compatibility(struct rest_call *c)
{
    if (!find_in_subject(c, VERSIONS_LIVE) && !has_usable_references(c)) return;
    if (c->in.version <= 0 || rest_need_version(c, VERSIONS_LIVE))
        check_compatibility(c, reply_with_verdict);
}

/* An outdated copy would pass a schema without having seen the version that it breaks. */
void rest_test_compatibility(struct rest_call *c)
{
    if (!rest_authorize_read(c, c->subject) || !read_schema(c)) return;
    if (c->op->authority == REST_AS_LEADER)
        identify(c, test_compatibility);
    else
        rest_fail(
            c, REST_NO_LEADER,
            "A compatibility check needs the controller leader, which has not responded. Try again.");
}

/* ---- POST /subjects/{subject}/versions ---- */

/* An id or a version in the request must match as well. */
static bool is_registered(struct rest_call *c)
{
    return find_in_subject(c, VERSIONS_LIVE) &&
           (c->at.schema.id == 0 || c->at.schema.id == c->at.version.id) &&
           (c->at.given_version <= 0 || c->at.given_version == c->at.version.version);
}

/* The descriptor in base64 that the request has in place of a .proto file, or the null slice. The
 * response repeats it, because Python's client caches that for a deserializer that reads no text. */
static struct slice submitted_descriptor(const struct rest_call *c)
{
    const char *text = json_string_value(json_object_get(c->body, "schema"));
    bool is_descriptor = c->at.schema.type == SCHEMA_TYPE_PROTOBUF && strpbrk(text, ";{") == NULL;
    return is_descriptor ? slice_of_text(text) : SLICE_NULL;
}

static void reply_as_registered(struct rest_call *c)
{
    struct slice descriptor = submitted_descriptor(c);
    if (descriptor.n > 0 && schemas_get(c->store, &c->arena, c->at.version.id, &c->at.schema))
        rest_reply(c, rest_version_json(&c->at.version, &c->at.schema, descriptor));
    else
        rest_reply_with_schema(c);
}

/* at.schema has its id. If that id is stored, applying checks that it means the same. */
static void propose_version(struct rest_call *c, int64_t version, struct slice text)
{
    struct stored_schema *schema = &c->at.schema, stored;
    if (version > INT32_MAX) {
        rest_fail(c, REST_NOT_PERMITTED, "Subject '%s' has used up its version numbers.",
                  c->in.subject);
        return;
    }
    if (text.n > SCHEMA_TEXT_BYTES_MAX) {
        rest_fail(c, REST_TOO_LARGE, "The schema is too large: as text, it exceeds 1 MiB.");
        return;
    }
    struct stored_version v = { .subject = c->subject,
                                .version = (int32_t)version,
                                .id = schema->id };
    if (schemas_get(c->store, &c->arena, schema->id, &stored)) schema->guid = stored.guid;
    schema_pack(schema, text, &c->arena);
    c->at.audit_detail =
        arena_printf(&c->arena, "%s version=%d id=%d", c->at.audit_detail, v.version, v.id);
    if (rest_formatted_text(c).n > 0) text = rest_formatted_text(c);
    if (submitted_descriptor(c).n > 0) text = submitted_descriptor(c);
    rest_propose(c,
                 (struct metadata_command_change_schemas){ .schemas = { .at = schema, .n = 1 },
                                                           .versions = { .at = &v, .n = 1 } },
                 rest_version_json(&v, schema, text));
}

/* A mirror may have copied a reference to a version that its source lacked. Only an import may
 * supply that version, because it decides what the referring schema means. */
static int64_t next_version(const struct rest_call *c)
{
    int64_t version = (int64_t)schemas_subject(c->store, c->subject).highest_version + 1;
    for (; version <= INT32_MAX; version++) {
        struct stored_version v = { .subject = c->subject, .version = (int32_t)version };
        if (schemas_next_referrer(c->store, &v, VERSIONS_ALL, 0) == 0) break;
    }
    return version;
}

static void fail_as_incompatible(struct rest_call *c)
{
    char *details = arena_text(&c->arena, slice_of(c->at.problems.at, c->at.problems.n - 1));
    for (char *at = details; (at = strchr(at, '\n')) != NULL;) *at = ';';
    rest_fail(c, REST_INCOMPATIBLE,
              "Schema being registered is incompatible with an earlier schema for subject \"%s\" "
              "(version %d, compatibility %s): %s",
              c->in.subject, c->at.version.version, compatibility_level_name(c->at.level), details);
}

static void add_if_compatible(struct rest_call *c)
{
    struct stored_schema *schema = &c->at.schema;
    struct schema_description *d = &c->at.description;
    if (c->at.problems.n > 0) {
        fail_as_incompatible(c);
        return;
    }
    if (rest_normalizes(c)) {
        d->text = d->normalized_text;
        memcpy(d->fingerprint, d->normalized_fingerprint, sizeof d->fingerprint);
        schema_set_hashes(schema, d->text, d);
    }
    int64_t id = schemas_find(c->store, SCHEMA_KEY_FINGERPRINT, schema->fingerprint, 0);
    if (id == 0) id = schemas_state(c->store).next_id;
    if (id > INT32_MAX) {
        rest_fail(
            c, REST_NOT_PERMITTED,
            "The schema registry has used up its ids. Only the mode IMPORT can use free lower ones.");
        return;
    }
    schema->id = (int32_t)id;
    schema->guid = (struct uuid){ { 0 } }; /* only an import may choose it */
    propose_version(c, next_version(c), d->text);
}

static bool authorize_addition(struct rest_call *c)
{
    if (c->at.schema.id != 0 || rest_authorize_registration(c)) return true;
    c->at.has_missed = c->op->authority != REST_AS_LEADER; /* the leader may have the version */
    return false;
}

static void add_version(struct rest_call *c)
{
    if (!authorize_addition(c)) return;
    if (is_registered(c)) { /* by a request that had the lock before this one */
        reply_as_registered(c);
        return;
    }
    bool is_import = c->at.schema.id != 0;
    int64_t version = c->at.given_version > 0 ? c->at.given_version : next_version(c);
    c->at.audit_detail = is_import ? "import" : "register";
    if (!rest_may_write(c) || !rest_may_grow(c)) return;
    if (c->op->has_outside_registry)
        rest_fail(
            c, REST_NOT_PERMITTED,
            "This cluster uses an outside registry (schema_registry.url), in which an id of the "
            "built-in one would mean another schema. Register the schema there.");
    else if (is_import != (rest_settings(c).mode == REGISTRY_MODE_IMPORT))
        rest_fail(c, REST_NOT_PERMITTED, "Subject '%s' is %s.", c->in.subject,
                  is_import ? "not in import mode, so the request cannot choose an id"
                            : "in import mode, so the request needs an id");
    else if (is_import)
        propose_version(c, version, c->at.description.text);
    else if (version != next_version(c))
        rest_fail(c, REST_INVALID_SCHEMA,
                  "Version is not one more than previous version: the next is %lld.",
                  (long long)next_version(c));
    else if (has_usable_references(c))
        check_compatibility(c, add_if_compatible);
}

/* A version that the client may not read gets the same denial as a new one. */
static void reply_if_may_register(struct rest_call *c)
{
    if (authorize_addition(c)) reply_as_registered(c);
}

static void register_identified(struct rest_call *c)
{
    if (is_registered(c)) {
        rest_authorize_version(c, c->subject, c->at.version.version, reply_as_registered);
        rest_if_denied(c, reply_if_may_register);
    } else if (uuid_is_zero(c->at.schema.fingerprint)) { /* a known text, but for another version */
        rest_describe(c, on_described);
    } else {
        rest_lock(c, LOCK_CHANGE, add_version);
    }
}

static void identify_registration(struct rest_call *c)
{
    identify(c, register_identified);
}

static void identify_if_may_register(struct rest_call *c)
{
    if (rest_authorize_registration(c)) identify_registration(c);
}

void rest_register(struct rest_call *c)
{
    if (!read_schema(c)) return;
    if (!schema_member_number(c->body, "version", &c->at.given_version)) {
        rest_fail(c, REST_INVALID_VERSION, "'version' must be a positive 32-bit integer.");
    } else if (c->at.schema.id == 0) {
        rest_authorize_any_version(c, identify_registration);
        rest_if_denied(c, identify_if_may_register);
    } else if (rest_authorize(c, ACL_OP_ALTER_CONFIGS, SLICE_NULL)) {
        identify_registration(c);
    }
}
