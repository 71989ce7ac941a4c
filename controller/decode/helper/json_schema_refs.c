#include "controller/decode/helper/json_schema_refs.h"

#include <stdio.h>

#include "common/base/assert.h"
#include "common/base/hex.h"
#include "controller/decode/helper/json_schema_keywords.h"
#include "controller/decode/helper/schema_json.h"

enum { URI_SIZE = 2048 }; /* a longer one does not resolve */

struct subschema {
    json_t *schema;
    const json_t *document;
};

struct json_schema_refs {
    json_t *documents;
    json_t *by_uri; /* documents, and schemas that have an id or an anchor */
    json_t *scopes; /* from the address of a schema with "$ref" to [base URI, resource, document] */
    bool matches_paths;
    /* For json_schema_refs_apply_drafts: */
    ARRAY_OF(struct subschema) unapplied;
    json_t *targets; /* from the address of a schema with "$ref" to its target */
    json_t *removed; /* keeps the values of removed keywords alive */
};

struct scope {
    json_t *base;     /* the URI against which references resolve */
    json_t *resource; /* the nearest schema that has an id, which "#" names */
    json_t *document;
};

struct json_schema_refs *json_schema_refs_new(void)
{
    struct json_schema_refs *refs = malloc(sizeof *refs);
    ASSERT(refs != NULL);
    *refs = (struct json_schema_refs){ .documents = json_array(),
                                       .by_uri = json_object(),
                                       .scopes = json_object(),
                                       .targets = json_object(),
                                       .removed = json_array() };
    return refs;
}

void json_schema_refs_free(struct json_schema_refs *refs)
{
    ARRAY_FREE(&refs->unapplied);
    json_decref(refs->targets);
    json_decref(refs->removed);
    json_decref(refs->scopes);
    json_decref(refs->by_uri);
    json_decref(refs->documents);
    free(refs);
}

/* ---- URIs and pointers ---- */

/* The size of the first `n` bytes of `path` without their last segment, but at least `root`. */
static size_t directory_bytes(const char *path, size_t root, size_t n)
{
    while (n > root && path[n - 1] != '/') n--;
    return n;
}

/* Resolves a reference, without its fragment, against a base URI. */
static bool resolve(const char *base, const char *reference, char out[URI_SIZE])
{
    const char *host = strstr(base, "://"), *separator = "";
    size_t root = host != NULL ? (size_t)(host - base) + 3 + strcspn(host + 3, "/") : 0;
    size_t kept = strlen(base);
    if (reference[strcspn(reference, ":/#")] == ':') {
        kept = 0;
    } else if (reference[0] == '/') {
        kept = root;
    } else if (strcspn(reference, "#") > 0) {
        kept = directory_bytes(base, root, kept);
        if (strncmp(reference, "./", 2) == 0) reference += 2;
        for (; kept > root && strncmp(reference, "../", 3) == 0; reference += 3)
            kept = directory_bytes(base, root, kept - 1);
        if (host != NULL && kept == root) separator = "/";
    }
    return snprintf(out, URI_SIZE, "%.*s%s%.*s", (int)kept, base, separator,
                    (int)strcspn(reference, "#"), reference) < URI_SIZE;
}

/* Decodes one token of a JSON pointer in a URI. Returns the rest of the pointer. */
static const char *read_token(const char *at, char *out)
{
    for (; *at != '\0' && *at != '/'; at++) {
        int escaped = at[0] == '%' ? hex_byte(at + 1) : -1;
        if (escaped >= 0) {
            *out++ = (char)escaped;
            at += 2;
        } else if (at[0] == '~' && (at[1] == '0' || at[1] == '1')) {
            *out++ = *++at == '0' ? '~' : '/';
        } else {
            *out++ = *at;
        }
    }
    *out = '\0';
    return at;
}

static json_t *follow_pointer(json_t *json, const char *pointer)
{
    char token[URI_SIZE], *end;
    if (strlen(pointer) >= sizeof token) return NULL;
    while (json != NULL && *pointer == '/') {
        pointer = read_token(pointer + 1, token);
        size_t index = strtoul(token, &end, 10);
        bool is_index = json_is_array(json) && end > token && *end == '\0';
        json = is_index ? json_array_get(json, index) : json_object_get(json, token);
    }
    return json;
}

/* ---- indexing ---- */

static const char *text_at(const json_t *object, const char *key)
{
    return json_string_value(json_object_get(object, key));
}

static bool anchor_key(const json_t *resource, const char *anchor, char out[URI_SIZE])
{
    return snprintf(out, URI_SIZE, "%s#%s", address_key_of(resource).text, anchor) < URI_SIZE;
}

/* Registers the names that a schema gives itself. The base of the result is a new reference. */
static struct scope enter(struct json_schema_refs *refs, json_t *schema, struct scope scope)
{
    char uri[URI_SIZE];
    const char *id = text_at(schema, json_object_get(schema, "$id") != NULL ? "$id" : "id");
    const char *anchors[] = { id != NULL && id[0] == '#' ? id + 1 : NULL,
                              text_at(schema, "$anchor"), text_at(schema, "$dynamicAnchor") };
    if (id != NULL && strcspn(id, "#") > 0 && resolve(json_string_value(scope.base), id, uri)) {
        json_object_set_nocheck(refs->by_uri, uri, schema);
        scope.base = json_string_nocheck(uri);
        scope.resource = schema;
    } else {
        json_incref(scope.base);
    }
    for (size_t i = 0; i < sizeof anchors / sizeof *anchors; i++)
        if (anchors[i] != NULL && anchor_key(scope.resource, anchors[i], uri))
            json_object_set_nocheck(refs->by_uri, uri, schema);
    return scope;
}

static void index_schema(struct json_schema_refs *refs, json_t *schema, struct scope outer);

/* A pointer may lead below a member of any name, so only those that hold data are skipped. */
static void index_member(struct json_schema_refs *refs, const char *name, json_t *value,
                         struct scope scope)
{
    const struct json_schema_keyword *keyword = json_schema_keyword(name);
    bool is_data = keyword != NULL ? keyword->shape <= KEYWORD_ARRAY
                                   : strcmp(name, "default") == 0 || strcmp(name, "examples") == 0;
    bool is_map = keyword != NULL ? keyword->shape >= KEYWORD_SCHEMA_MAP
                                  : strcmp(name, "definitions") == 0 || strcmp(name, "$defs") == 0;
    if (is_map) {
        json_t *schema;
        json_object_foreach(value, name, schema)
        {
            index_schema(refs, schema, scope);
        }
    } else if (!is_data) {
        index_schema(refs, value, scope);
    }
}

static void index_schema(struct json_schema_refs *refs, json_t *schema, struct scope outer)
{
    for (size_t i = 0; i < json_array_size(schema); i++)
        index_schema(refs, json_array_get(schema, i), outer);
    if (!json_is_object(schema)) return;
    struct scope scope = enter(refs, schema, outer);
    ARRAY_APPEND(&refs->unapplied, ((struct subschema){ schema, scope.document }));
    if (text_at(schema, "$ref") != NULL)
        json_object_set_new(refs->scopes, address_key_of(schema).text,
                            json_pack("[OOO]", scope.base, scope.resource, scope.document));
    const char *name;
    json_t *value;
    json_object_foreach(schema, name, value)
    {
        index_member(refs, name, value, scope);
    }
    json_decref(scope.base);
}

json_t *json_schema_refs_add(struct json_schema_refs *refs, const char *name, struct slice text,
                             struct err *err)
{
    json_t *document = schema_json_parse(text, err);
    if (document == NULL) return NULL;
    json_t *base = json_stringn_nocheck(name, strcspn(name, "#"));
    json_array_append_new(refs->documents, document);
    json_object_set_nocheck(refs->by_uri, json_string_value(base), document);
    index_schema(refs, document, (struct scope){ base, document, document });
    json_decref(base);
    return document;
}

/* ---- targets ---- */

void json_schema_refs_match_paths(struct json_schema_refs *refs)
{
    refs->matches_paths = true;
}

static struct slice without_dot_segments(const char *path)
{
    while (strncmp(path, "./", 2) == 0 || strncmp(path, "../", 3) == 0)
        path += strcspn(path, "/") + 1;
    return slice_of(path, strcspn(path, "#"));
}

static bool path_ends_with(struct slice path, struct slice end)
{
    if (end.n == 0 || end.n > path.n) return false;
    size_t start = path.n - end.n;
    return (start == 0 || path.at[start - 1] == '/') && memcmp(path.at + start, end.at, end.n) == 0;
}

static json_t *find_file(const struct json_schema_refs *refs, const char *reference)
{
    struct slice wanted = without_dot_segments(reference);
    json_t *found = NULL, *document;
    const char *name;
    json_object_foreach(refs->by_uri, name, document)
    {
        struct slice path = without_dot_segments(name);
        if (!path_ends_with(path, wanted) && !path_ends_with(wanted, path)) continue;
        if (found != NULL && found != document) return NULL;
        found = document;
    }
    return found;
}

/* The name of a registry's reference is either the resolved URI or the text as it was written. */
static json_t *find_resource(const struct json_schema_refs *refs, const char *base,
                             const char *reference)
{
    char uri[URI_SIZE];
    json_t *found = resolve(base, reference, uri) ? json_object_get(refs->by_uri, uri) : NULL;
    if (found == NULL) found = json_object_getn(refs->by_uri, reference, strcspn(reference, "#"));
    return found == NULL && refs->matches_paths ? find_file(refs, reference) : found;
}

static json_t *find_target(const struct json_schema_refs *refs, const json_t *schema)
{
    const char *reference = text_at(schema, "$ref");
    struct scope scope;
    char key[URI_SIZE];
    if (reference == NULL ||
        json_unpack(json_object_get(refs->scopes, address_key_of(schema).text), "[ooo]",
                    &scope.base, &scope.resource, &scope.document) != 0)
        return NULL;
    const char *fragment = reference + strcspn(reference, "#");
    bool is_local = fragment == reference;
    json_t *resource =
        is_local ? scope.resource : find_resource(refs, json_string_value(scope.base), reference);
    if (*fragment == '#') fragment++;
    if (*fragment != '\0' && *fragment != '/')
        return anchor_key(resource, fragment, key) ? json_object_get(refs->by_uri, key) : NULL;
    json_t *target = follow_pointer(resource, fragment);
    /* Generators give every property an id, and still point from the top of the document. */
    return target == NULL && is_local ? follow_pointer(scope.document, fragment) : target;
}

json_t *json_schema_refs_target(const struct json_schema_refs *refs, const json_t *schema)
{
    if (text_at(schema, "$ref") == NULL) return NULL;
    json_t *known = json_object_get(refs->targets, address_key_of(schema).text);
    return known != NULL ? known : find_target(refs, schema);
}

/* ---- all documents ---- */

static void remove_ignored(struct json_schema_refs *refs, json_t *schema, int draft)
{
    const char *name;
    json_t *value;
    void *next;
    json_object_foreach_safe(schema, next, name, value)
    {
        if (!json_schema_draft_ignores(draft, schema, name)) continue;
        json_array_append(refs->removed, value);
        json_object_del(schema, name);
    }
}

bool json_schema_refs_apply_drafts(struct json_schema_refs *refs)
{
    const json_t *last = json_array_get(refs->documents, json_array_size(refs->documents) - 1);
    size_t removed_before = json_array_size(refs->removed);
    /* A pointer may lead through a keyword that is removed below. */
    for (size_t i = 0; i < refs->unapplied.n; i++) {
        json_t *schema = refs->unapplied.at[i].schema, *target = find_target(refs, schema);
        if (target != NULL) json_object_set(refs->targets, address_key_of(schema).text, target);
    }
    for (size_t i = 0; i < refs->unapplied.n; i++) {
        int draft = json_schema_draft(refs->unapplied.at[i].document);
        remove_ignored(refs, refs->unapplied.at[i].schema,
                       draft != 0 ? draft : json_schema_draft(last));
    }
    refs->unapplied.n = 0;
    return json_array_size(refs->removed) > removed_before;
}

bool json_schema_refs_equal(const struct json_schema_refs *a, const struct json_schema_refs *b)
{
    return schema_json_equal(a->documents, b->documents);
}
