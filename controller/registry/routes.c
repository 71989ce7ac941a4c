/* Finds the route of a request, and parses its path, query and body. */
#include <stdlib.h>
#include <strings.h>

#include "common/base/json_scan.h"
#include "common/base/percent.h"
#include "controller/registry/handlers.h"
#include "controller/state/schema_aliases.h"

enum {
    TARGET_BYTES_MAX = 8192,
    /* Each value of a body costs jansson up to 300 bytes, and time on the event loop. */
    BODY_VALUES_MAX = 5000,
    BODY_DEPTH_MAX = 32,
};

static const struct rest_route routes[] = {
    { "GET", "", REST_IMMUTABLE, .serve = rest_get_root },
    { "GET", "/contexts", REST_IMMUTABLE, .serve = rest_get_contexts },
    { "GET", "/flotilla/deleted-subjects", REST_READ, .serve = rest_list_deleted_subjects },
    { "GET", "/flotilla/next-id", REST_READ, .serve = rest_get_next_id },
    { "GET", "/flotilla/deletable/{subject}", REST_CHANGE, .serve = rest_delete_subject,
      .is_dry_run = true },
    { "GET", "/flotilla/deletable/{subject}/versions/{version}", REST_CHANGE,
      .serve = rest_delete_version, .is_dry_run = true },
    { "GET", "/v1/metadata/id", REST_IMMUTABLE, .serve = rest_get_cluster_id },
    { "GET", "/v1/metadata/version", REST_IMMUTABLE, .serve = rest_get_release },
    { "GET", "/schemas", REST_READ, .serve = rest_list_schemas },
    { "GET", "/schemas/types", REST_IMMUTABLE, .serve = rest_get_types },
    { "GET", "/schemas/guids/{guid}", REST_IMMUTABLE, .serve = rest_get_schema },
    { "GET", "/schemas/ids/{id}", REST_IMMUTABLE, .serve = rest_get_schema },
    { "GET", "/schemas/ids/{id}/schema", REST_IMMUTABLE, .serve = rest_get_schema,
      .returns_text = true },
    { "GET", "/schemas/ids/{id}/subjects", REST_READ, .serve = rest_list_subjects_of_id },
    { "GET", "/schemas/ids/{id}/versions", REST_READ, .serve = rest_list_versions_of_id },
    { "GET", "/subjects", REST_READ, .serve = rest_list_subjects },
    { "POST", "/subjects/{subject}", REST_READ, .serve = rest_look_up },
    { "DELETE", "/subjects/{subject}", REST_CHANGE, .serve = rest_delete_subject },
    { "GET", "/subjects/{subject}/metadata", REST_READ, .serve = rest_get_by_metadata },
    { "GET", "/subjects/{subject}/versions", REST_READ, .serve = rest_list_versions },
    { "POST", "/subjects/{subject}/versions", REST_CHANGE, .serve = rest_register },
    { "GET", "/subjects/{subject}/versions/{version}", REST_READ, .serve = rest_get_version },
    { "DELETE", "/subjects/{subject}/versions/{version}", REST_CHANGE,
      .serve = rest_delete_version },
    { "GET", "/subjects/{subject}/versions/{version}/schema", REST_READ, .serve = rest_get_version,
      .returns_text = true },
    { "GET", "/subjects/{subject}/versions/{version}/referencedby", REST_READ,
      .serve = rest_list_referrers },
    { "POST", "/compatibility/subjects/{subject}/versions", REST_CHANGE,
      .serve = rest_test_compatibility },
    { "POST", "/compatibility/subjects/{subject}/versions/{version}", REST_CHANGE,
      .serve = rest_test_compatibility },
    { "GET", "/config", REST_READ, .serve = rest_get_config },
    { "PUT", "/config", REST_CHANGE, .serve = rest_put_config },
    { "DELETE", "/config", REST_CHANGE, .serve = rest_delete_config },
    { "GET", "/config/{subject}", REST_READ, .serve = rest_get_config },
    { "PUT", "/config/{subject}", REST_CHANGE, .serve = rest_put_config },
    { "DELETE", "/config/{subject}", REST_CHANGE, .serve = rest_delete_config },
    { "GET", "/mode", REST_READ, .serve = rest_get_mode },
    { "PUT", "/mode", REST_CHANGE, .serve = rest_put_mode },
    { "DELETE", "/mode", REST_CHANGE, .serve = rest_delete_mode },
    { "GET", "/mode/{subject}", REST_READ, .serve = rest_get_mode },
    { "PUT", "/mode/{subject}", REST_CHANGE, .serve = rest_put_mode },
    { "DELETE", "/mode/{subject}", REST_CHANGE, .serve = rest_delete_mode },
};

/* ---- the route ---- */

/* The slices are still percent-encoded, and null if the path has no such part. */
struct match {
    const struct rest_route *route;
    bool is_path_known;
    struct slice subject, version, id, guid, query;
};

/* Returns what precedes the separator, and leaves what follows it. */
static struct slice split(struct slice *rest, char separator)
{
    if (rest->n == 0) return slice_of("", 0);
    const uint8_t *end = memchr(rest->at, separator, rest->n);
    struct slice head = slice_of(rest->at, end != NULL ? (size_t)(end - rest->at) : rest->n);
    size_t taken = head.n + (end != NULL);
    *rest = slice_of(rest->at + taken, rest->n - taken);
    return head;
}

/* A client doubles the first slash if its configured URL ends with one. */
static struct slice without_leading_slashes(struct slice path)
{
    while (path.n > 0 && path.at[0] == '/') path = slice_of(path.at + 1, path.n - 1);
    return path;
}

/* A client's configured URL may end in /contexts/ and the name of the default context. */
static struct slice without_context_path(struct slice path)
{
    struct slice rest = path;
    char context[sizeof "%3A.%3A"];
    if (!slice_equal_text(split(&rest, '/'), "contexts") ||
        !slice_to_text(split(&rest, '/'), context, sizeof context))
        return path;
    bool is_default = strcmp(context, ".") == 0 || strcmp(context, ":.:") == 0 ||
                      strcasecmp(context, "%3A.%3A") == 0;
    return is_default ? without_leading_slashes(rest) : path;
}

static bool match_path(const char *text, struct slice path, struct match *m)
{
    struct slice pattern = without_leading_slashes(slice_of_text(text));
    m->subject = m->version = m->id = m->guid = SLICE_NULL;
    while (pattern.n > 0 && path.n > 0) {
        struct slice wanted = split(&pattern, '/'), given = split(&path, '/');
        if (slice_equal_text(wanted, "{subject}"))
            m->subject = given;
        else if (slice_equal_text(wanted, "{version}"))
            m->version = given;
        else if (slice_equal_text(wanted, "{id}"))
            m->id = given;
        else if (slice_equal_text(wanted, "{guid}"))
            m->guid = given;
        else if (!slice_equal(wanted, given))
            return false;
    }
    return pattern.n == 0 && path.n == 0;
}

static struct match match_request(const struct rest_request *request)
{
    struct match m = { .query = request->target };
    if (request->target.n > TARGET_BYTES_MAX) return m;
    struct slice path = without_context_path(without_leading_slashes(split(&m.query, '?')));
    for (size_t i = 0; i < sizeof routes / sizeof *routes && m.route == NULL; i++) {
        if (!match_path(routes[i].path, path, &m)) continue;
        m.is_path_known = true;
        if (slice_equal_text(request->method, routes[i].method)) m.route = &routes[i];
    }
    return m;
}

enum rest_kind rest_kind_of(const struct rest_request *request)
{
    const struct rest_route *route = match_request(request).route;
    return route != NULL ? route->kind : REST_IMMUTABLE;
}

/* ---- parameters ---- */

/* A NUL follows the result. */
static struct slice decode(struct arena *a, struct slice text, enum percent_part part)
{
    return percent_decode(text, part, arena_alloc(a, text.n + 1));
}

static bool parse_number(const char *text, int64_t min, int64_t *out)
{
    char *end = NULL;
    *out = strtoll(text, &end, 10);
    return end != text && *end == '\0' && *out >= min && *out <= INT32_MAX;
}

static bool *flag_named(struct rest_parameters *in, struct slice name)
{
    const struct {
        const char *name;
        bool *flag;
    } flags[] = {
        { "normalize", &in->normalize },
        { "deleted", &in->deleted },
        { "deletedOnly", &in->deleted_only },
        { "latestOnly", &in->latest_only },
        { "permanent", &in->permanent },
        { "verbose", &in->verbose },
        { "aliases", &in->aliases },
        { "force", &in->force },
        { "defaultToGlobal", &in->default_to_global },
    };
    for (size_t i = 0; i < sizeof flags / sizeof *flags; i++)
        if (slice_equal_text(name, flags[i].name)) return flags[i].flag;
    return NULL;
}

/* The default context, and the wildcard for all contexts. */
static const char *without_context(const char *prefix)
{
    return strncmp(prefix, ":.:", 3) == 0 || strncmp(prefix, ":*:", 3) == 0 ? prefix + 3 : prefix;
}

static void add_value(struct repeated_parameter *p, const char *value)
{
    if (p->n < METADATA_PAIRS_MAX) p->at[p->n] = value;
    p->n++;
}

static void set_format(struct rest_parameters *in, const char *format)
{
    in->serialized = strcasecmp(format, "serialized") == 0;
    in->resolved = strcasecmp(format, "resolved") == 0;
}

static bool parse_query(struct rest_call *c, struct slice query)
{
    bool is_valid = true;
    while (query.n > 0 && is_valid) {
        struct slice pair = split(&query, '&'), name = split(&pair, '=');
        const char *value = (const char *)decode(&c->arena, pair, PERCENT_FORM).at;
        bool *flag = flag_named(&c->in, name);
        if (flag != NULL)
            *flag = strcasecmp(value, "true") == 0;
        else if (slice_equal_text(name, "format"))
            set_format(&c->in, value);
        else if (slice_equal_text(name, "key"))
            add_value(&c->in.keys, value);
        else if (slice_equal_text(name, "value"))
            add_value(&c->in.values, value);
        else if (slice_equal_text(name, "subjectPrefix"))
            c->in.subject_prefix = without_context(value);
        else if (slice_equal_text(name, "fromSubject"))
            c->in.from_subject = without_context(value);
        else if (slice_equal_text(name, "fromVersion"))
            is_valid = parse_number(value, 0, &c->in.from_version);
        else if (slice_equal_text(name, "offset"))
            is_valid = parse_number(value, 0, &c->in.offset);
        else if (slice_equal_text(name, "limit"))
            is_valid = parse_number(value, INT32_MIN, &c->in.limit);
    }
    if (!is_valid)
        rest_fail(c, REST_BAD_REQUEST,
                  "'offset', 'limit' and 'fromVersion' must be integers from 0 to 2^31-1.");
    return is_valid;
}

static bool is_below(const struct rest_call *c, const char *prefix)
{
    return strncmp(c->route->path, prefix, strlen(prefix)) == 0;
}

static bool parse_subject(struct rest_call *c, struct slice segment)
{
    struct slice name = subject_without_context(decode(&c->arena, segment, PERCENT_SEGMENT));
    /* The settings of the default context are the global ones. */
    bool is_global =
        name.n == 0 && segment.n > 0 && (is_below(c, "/config/") || is_below(c, "/mode/"));
    c->subject = c->named_subject = name;
    c->in.subject = (const char *)name.at;
    if (slice_is_null(segment) || is_global || subject_name_problem(name) == NULL) return true;
    rest_fail(c, REST_INVALID_SUBJECT, "The specified subject '%.100s' is not valid: %s.",
              c->in.subject, subject_name_problem(name));
    return false;
}

static bool parse_version(struct rest_call *c, struct slice segment)
{
    if (slice_is_null(segment)) return true;
    const char *text = arena_text(&c->arena, segment);
    int64_t version = VERSION_LATEST;
    if (strcasecmp(text, "latest") == 0 ||
        (parse_number(text, VERSION_LATEST, &version) && version != 0)) {
        c->in.version = (int32_t)version;
        return true;
    }
    rest_fail(
        c, REST_INVALID_VERSION,
        "The specified version '%.100s' is not a valid version id. Allowed values are between "
        "[1, 2^31-1] and the string \"latest\"",
        text);
    return false;
}

static int32_t id_of(const struct match *m)
{
    char text[16];
    int64_t id;
    return m->id.n > 0 && slice_to_text(m->id, text, sizeof text) && parse_number(text, 1, &id)
               ? (int32_t)id
               : 0;
}

int32_t rest_id_of(const struct rest_request *request)
{
    struct match m = match_request(request);
    return m.route != NULL ? id_of(&m) : 0;
}

struct uuid rest_guid_of(const struct rest_request *request)
{
    struct match m = match_request(request);
    struct uuid guid;
    return m.route != NULL && schema_guid_parse(m.guid, &guid) ? guid : (struct uuid){ { 0 } };
}

/* A malformed id or GUID stays zero, which no schema has. */
static void parse_identifiers(struct rest_call *c, const struct match *m)
{
    struct uuid guid;
    c->in.id = id_of(m);
    if (schema_guid_parse(m->guid, &guid)) c->in.guid = guid;
}

/* ---- the body ---- */

static bool parse_body(struct rest_call *c)
{
    struct slice body = schema_without_bom(c->op->request.body);
    json_error_t error = { .text = "it is empty" };
    if (strcmp(c->route->method, "POST") != 0 && strcmp(c->route->method, "PUT") != 0) return true;
    struct json_extent extent = json_scan_extent(body);
    if (body.n > LIMIT_REGISTRY_REQUEST_BYTES || extent.values - 1 > BODY_VALUES_MAX ||
        extent.depth > BODY_DEPTH_MAX) {
        rest_fail(c, REST_TOO_LARGE,
                  "The request is too large. Its schema must be a string of at most 1 MiB, and the "
                  "rest may have %d JSON values in %d levels.",
                  BODY_VALUES_MAX, BODY_DEPTH_MAX);
        return false;
    }
    if (body.n > 0) c->body = json_loadb((const char *)body.at, body.n, 0, &error);
    if (json_is_object(c->body)) return true;
    rest_fail(c, REST_BAD_REQUEST, "The body must be a JSON object: %s.",
              c->body == NULL ? error.text : "it is an array");
    return false;
}

static bool need_tables(struct rest_call *c)
{
    if (store_feature_level(c->store) < FEATURE_LEVEL_PREVIOUS)
        rest_fail(c, REST_NO_LEADER, "This controller has no metadata yet. Try again.");
    return c->status == 0;
}

/* A deletion does not follow an alias, so that removing an old name cannot remove the schemas. */
void rest_serve(struct rest_call *c)
{
    if (is_below(c, "/compatibility/") ||
        (is_below(c, "/subjects/") && strcmp(c->route->method, "DELETE") != 0)) {
        struct slice target = schema_alias_target(c->store, &c->arena, c->named_subject);
        c->subject = target.n > 0 ? target : c->named_subject;
        c->in.subject = arena_text(&c->arena, c->subject);
    }
    c->route->serve(c);
}

void rest_dispatch(struct rest_call *c)
{
    struct match m = match_request(&c->op->request);
    c->route = m.route;
    c->in = (struct rest_parameters){ .subject_prefix = "", .limit = -1 };
    if (m.route == NULL && m.is_path_known) {
        rest_fail(c, REST_WRONG_METHOD, "HTTP 405 Method Not Allowed");
    } else if (m.route == NULL) {
        rest_fail(c, REST_NO_ROUTE, "HTTP 404 Not Found");
    } else if (need_tables(c) && parse_subject(c, m.subject) && parse_version(c, m.version) &&
               parse_query(c, m.query) && parse_body(c)) {
        parse_identifiers(c, &m);
        rest_continue(c, rest_serve);
    }
}
