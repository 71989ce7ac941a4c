/* The routes that return one schema, and those that return a constant. */
#include "common/base/version.h"
#include "controller/registry/handlers.h"
#include "controller/registry/permissions.h"

void rest_get_root(struct rest_call *c)
{
    rest_reply(c, json_object());
}

void rest_get_types(struct rest_call *c)
{
    rest_reply(c, json_pack("[s, s, s]", "JSON", "PROTOBUF", "AVRO"));
}

void rest_get_contexts(struct rest_call *c)
{
    rest_reply(c, json_pack("[s]", "."));
}

void rest_get_cluster_id(struct rest_call *c)
{
    char id[UUID_TEXT_SIZE];
    uuid_to_text(store_facts(c->store)->cluster_id, id);
    rest_reply(c, json_pack("{s:s, s:{s:[], s:{s:s, s:s}}}", "id", "", "scope", "path", "clusters",
                            "kafka-cluster", id, "schema-registry-cluster", "schema-registry"));
}

void rest_get_release(struct rest_call *c)
{
    rest_reply(c,
               json_pack("{s:s, s:s}", "version", FLOTILLA_VERSION, "commitId", version_commit()));
}

json_t *rest_version_json(const struct stored_version *v, const struct stored_schema *schema,
                          struct slice text)
{
    json_t *tree = json_pack("{s:s%, s:i, s:i}", "subject", v->subject.at, v->subject.n, "version",
                             v->version, "id", v->id);
    json_object_update_new(tree, schema_to_json(schema, text));
    if (v->is_deleted) json_object_set_new(tree, "deleted", json_true());
    return tree;
}

static void reply_with_text(struct rest_call *c, struct slice text)
{
    if (c->route->returns_text) {
        print_raw(&c->out, text);
        c->is_plain_text = c->at.schema.type == SCHEMA_TYPE_PROTOBUF;
        c->status = 200;
    } else if (c->at.version.subject.n > 0) {
        rest_reply(c, rest_version_json(&c->at.version, &c->at.schema, text));
    } else {
        rest_reply(c, schema_to_json(&c->at.schema, text));
    }
}

struct slice rest_formatted_text(const struct rest_call *c)
{
    if (c->in.serialized && c->at.schema.type == SCHEMA_TYPE_PROTOBUF)
        return c->at.description.descriptor;
    return c->in.resolved ? c->at.description.resolved_text : SLICE_NULL;
}

static void reply_with_format(struct rest_call *c)
{
    if (rest_formatted_text(c).n > 0)
        reply_with_text(c, rest_formatted_text(c));
    else
        rest_fail(c, REST_TOO_LARGE, "The schema is too large for the requested format.");
}

/* Clients fetch each descriptor once, so it is made on demand instead of doubling what is stored. */
void rest_reply_with_schema(struct rest_call *c)
{
    if (!schemas_get(c->store, &c->arena, c->at.version.id, &c->at.schema)) {
        rest_fail(c, REST_NO_SCHEMA, "Schema not found");
        return;
    }
    c->at.text = schemas_text(&c->arena, &c->at.schema);
    if ((c->in.serialized && c->at.schema.type == SCHEMA_TYPE_PROTOBUF) ||
        (c->in.resolved && c->at.schema.type == SCHEMA_TYPE_AVRO && c->at.schema.references.n > 0))
        rest_describe(c, reply_with_format);
    else
        reply_with_text(c, c->at.text);
}

void rest_get_schema(struct rest_call *c)
{
    c->at.version.id =
        c->in.id != 0 ? c->in.id : schemas_find(c->store, SCHEMA_KEY_GUID, c->in.guid, 0);
    rest_authorize_id(c, rest_reply_with_schema);
}

static void reply_with_version(struct rest_call *c)
{
    if (rest_need_version(c, rest_filter(c))) rest_reply_with_schema(c);
}

static void reply_with_latest_readable(struct rest_call *c)
{
    if (rest_can_read(c, c->subject))
        reply_with_version(c);
    else
        rest_reply_with_schema(c);
}

/* With use.latest.version, a Protobuf serializer asks for the latest version of each import. It must
 * still start when the import has a newer version than the one that its own schema refers to. */
static void get_latest_by_reference(struct rest_call *c)
{
    struct stored_version latest;
    if (rest_find_version(c, c->subject, VERSION_LATEST, rest_filter(c), &latest) &&
        schemas_get(c->store, &c->arena, latest.id, &c->at.schema) &&
        c->at.schema.type == SCHEMA_TYPE_PROTOBUF) {
        rest_authorize_any_version(c, reply_with_latest_readable);
        return;
    }
    c->at.version = latest;
    rest_authorize_version(c, c->subject, latest.version, reply_with_latest_readable);
}

void rest_get_version(struct rest_call *c)
{
    if (c->in.version == VERSION_LATEST && !rest_is_granted_reading(c, c->subject))
        get_latest_by_reference(c);
    else
        rest_authorize_version(c, c->subject, c->in.version, reply_with_version);
}

/* ---- GET /subjects/{subject}/metadata ---- */

static bool has_properties(const struct rest_call *c, int32_t id)
{
    struct arena scratch;
    struct stored_schema schema;
    arena_init(&scratch, SIZE_MAX);
    bool has_all = schemas_get(c->store, &scratch, id, &schema) && schema.metadata.n > 0;
    json_t *metadata = schema_metadata_json(&schema);
    const json_t *properties = json_object_get(metadata, "properties");
    for (size_t i = 0; has_all && i < c->in.keys.n; i++) {
        const json_t *value = json_object_get(properties, c->in.keys.at[i]);
        char *printed =
            json_dumps(value, JSON_ENCODE_ANY); /* Confluent's registry reads 2 as "2" */
        has_all =
            printed != NULL && strcmp(json_is_string(value) ? json_string_value(value) : printed,
                                      c->in.values.at[i]) == 0;
        free(printed);
    }
    json_decref(metadata);
    arena_close(&scratch);
    return has_all;
}

static void search_metadata(struct rest_call *c)
{
    struct stored_version *v = &c->at.version;
    if (!schemas_version_at_most(c->store, c->subject, v->version, rest_filter(c), v)) {
        rest_fail(c, REST_NO_SCHEMA, "Schema not found");
    } else if (has_properties(c, v->id)) {
        rest_reply_with_schema(c);
    } else {
        v->version--;
        rest_continue(c, search_metadata);
    }
}

void rest_get_by_metadata(struct rest_call *c)
{
    c->at.version.version = INT32_MAX;
    if (c->in.keys.n != c->in.values.n || c->in.keys.n > METADATA_PAIRS_MAX)
        rest_fail(c, REST_BAD_REQUEST, "Give one 'value' for each 'key', and at most %d of them.",
                  METADATA_PAIRS_MAX);
    else if (rest_authorize_read(c, c->subject) && rest_need_subject(c, rest_filter(c)))
        rest_continue(c, search_metadata);
}
