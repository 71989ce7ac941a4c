/* The routes that return one schema, and those that return a constant. */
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

static void reply_with_descriptor(struct rest_call *c)
{
    reply_with_text(c, c->at.description.descriptor);
}

/* Clients fetch each descriptor once, so it is made on demand instead of doubling what is stored. */
void rest_reply_with_schema(struct rest_call *c)
{
    if (!schemas_get(c->store, &c->arena, c->at.version.id, &c->at.schema)) {
        rest_fail(c, REST_NO_SCHEMA, "Schema not found");
        return;
    }
    c->at.text = schemas_text(&c->arena, &c->at.schema);
    if (c->in.serialized && c->at.schema.type == SCHEMA_TYPE_PROTOBUF)
        rest_describe(c, reply_with_descriptor);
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

void rest_get_version(struct rest_call *c)
{
    rest_authorize_version(c, c->subject, c->in.version, reply_with_version);
}
