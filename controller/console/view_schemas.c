/* The registry sees only the controller's credentials, so the user's ACLs decide what is shown:
 *
 * - A user who may describe the cluster and its configuration sees every subject.
 * - Any other user sees the subjects of the topics that the user may read. A subject's topic is the
 *   part before its last hyphen, as in orders-value and orders-com.example.Order. */
#include "controller/console/view_schemas.h"

#include "common/security/acl.h"
#include "controller/cli/client/brokers.h"
#include "controller/cli/client/relay.h"
#include "controller/console/views.h"
#include "controller/decode/registry.h"
#include "proto/gen/api.h"
#include "proto/gen/metadata.h"

/* The last version that has the operations on the cluster. */
static const struct exchange metadata = EXCHANGE(API_METADATA, 10);

struct visibility {
    bool sees_all;
    json_t *readable; /* the names of the topics, as keys */
};

/* INT32_MIN, which stands for "not known", has none of the operations' bits. */
static bool allows(int32_t operations, enum acl_operation operation)
{
    return ((uint32_t)operations & 1U << operation) != 0;
}

/* Asks about all topics, because naming one that is denied would be audited as an attempt. */
static int find_visibility(struct cli *cli, struct visibility *out)
{
    enum cli_exit exit;
    struct metadata_request q = { .topics.is_null = true,
                                  .include_cluster_authorized_operations = true,
                                  .include_topic_authorized_operations = true };
    struct metadata_response r;
    struct err err;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    enum status s =
        brokers_ask(b, BROKERS_ANY, &metadata, &q, cli->timeout_ms, &cli->arena, &r, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    out->sees_all = allows(r.cluster_authorized_operations, ACL_OP_DESCRIBE_CONFIGS);
    out->readable = json_object();
    for (uint32_t i = 0; i < r.topics.n; i++) {
        const struct metadata_topic_result *t = &r.topics.at[i];
        if (allows(t->topic_authorized_operations, ACL_OP_READ))
            json_object_setn_new(out->readable, (const char *)t->name.at, t->name.n, json_true());
    }
    return CLI_DONE;
}

/* A null slice unless the subject belongs to a topic that the user may read. */
static struct slice topic_of(const struct visibility *v, struct slice subject)
{
    const uint8_t *hyphen = subject.n > 0 ? memrchr(subject.at, '-', subject.n) : NULL;
    if (hyphen == NULL) return SLICE_NULL;
    struct slice topic = slice_of(subject.at, (size_t)(hyphen - subject.at));
    return json_object_getn(v->readable, (const char *)topic.at, topic.n) != NULL ? topic
                                                                                  : SLICE_NULL;
}

static bool is_visible(const struct visibility *v, struct slice subject)
{
    return v->sees_all || !slice_is_null(topic_of(v, subject));
}

static int fail_with(struct cli *cli, enum status status, const struct err *err)
{
    return cli_fail(cli, status == STATUS_NOT_FOUND ? CLI_NOT_FOUND : CLI_FAILED, "%s", err->text);
}

static int list_subjects(struct cli *cli, struct registry *registry, const struct visibility *v)
{
    json_t *names;
    struct err err;
    enum status s = registry_get_subjects(registry, &names, &err);
    if (s == STATUS_NOT_FOUND)
        err_set(&err, "the schema registry has no list of subjects; check its address");
    if (s != STATUS_OK) return fail_with(cli, s, &err);
    json_t *rows = json_array();
    for (size_t i = 0; i < json_array_size(names); i++) {
        json_t *name = json_array_get(names, i);
        if (json_is_string(name) && is_visible(v, show_string(name)))
            json_array_append_new(rows, json_pack("{s:O, s:o}", "name", name, "topic",
                                                  show_text(topic_of(v, show_string(name)))));
    }
    json_decref(names);
    return view_print(cli, json_pack("{s:b, s:b, s:o}", "is_configured", true, "sees_all",
                                     v->sees_all, "subjects", rows));
}

int view_schema_subjects(struct cli *cli, const json_t *parameters)
{
    struct registry *registry = cli->opts->relay->registry;
    struct visibility v = { 0 };
    if (registry == NULL) return view_print(cli, json_pack("{s:b}", "is_configured", false));
    int result = find_visibility(cli, &v);
    if (result == CLI_DONE) result = list_subjects(cli, registry, &v);
    json_decref(v.readable);
    return result;
}

/* Passes on only the known members of the responses, each with its expected type. */
static json_t *version_tree(const struct visibility *v, struct slice subject, const json_t *schema,
                            const json_t *versions)
{
    const json_t *all = json_object_get(schema, "references");
    const char *type = json_string_value(json_object_get(schema, "schemaType"));
    json_t *numbers = json_array(), *references = json_array();
    for (size_t i = 0; i < json_array_size(versions); i++)
        if (json_is_integer(json_array_get(versions, i)))
            json_array_append(numbers, json_array_get(versions, i));
    for (size_t i = 0; i < json_array_size(all); i++) {
        const char *name, *target;
        json_int_t version;
        if (json_unpack(json_array_get(all, i), "{s:s, s:s, s:I}", "name", &name, "subject",
                        &target, "version", &version) == 0)
            json_array_append_new(references,
                                  json_pack("{s:s, s:s, s:I, s:b}", "name", name, "subject", target,
                                            "version", version, "is_visible",
                                            is_visible(v, slice_of_text(target))));
    }
    return json_pack("{s:o, s:o, s:I, s:I, s:s, s:O, s:o}", "topic",
                     show_text(topic_of(v, subject)), "versions", numbers, "version",
                     json_integer_value(json_object_get(schema, "version")), "id",
                     json_integer_value(json_object_get(schema, "id")), "type",
                     type != NULL ? type : "AVRO", "schema", json_object_get(schema, "schema"),
                     "references", references);
}

static int show_version(struct cli *cli, struct registry *registry, const struct visibility *v,
                        struct slice subject, int32_t version)
{
    json_t *versions = NULL, *schema = NULL;
    struct err err;
    if (!is_visible(v, subject))
        return cli_fail(cli, CLI_FAILED,
                        "not authorized to see this subject: it needs Read on the subject's topic, "
                        "or Describe and DescribeConfigs on the cluster");
    enum status s = registry_get_version(registry, subject, version, &schema, &err);
    if (s == STATUS_OK) {
        s = registry_get_versions(registry, subject, &versions, &err);
        if (s == STATUS_NOT_FOUND) s = STATUS_OK; /* a soft-deleted subject that is referred to */
    }
    if (s == STATUS_NOT_FOUND)
        err_set(&err, "the schema registry has no such subject%s",
                version < 0 ? "" : " or version");
    int result = s == STATUS_OK ? view_print(cli, version_tree(v, subject, schema, versions))
                                : fail_with(cli, s, &err);
    json_decref(schema);
    json_decref(versions);
    return result;
}

int view_schema_version(struct cli *cli, const json_t *parameters)
{
    struct registry *registry = cli->opts->relay->registry;
    const json_t *subject = json_object_get(parameters, "subject");
    struct visibility v = { 0 };
    if (registry == NULL) return cli_fail(cli, CLI_FAILED, "no schema registry is configured");
    if (!json_is_string(subject)) return cli_fail(cli, CLI_USAGE, "the subject must be a string");
    int result = find_visibility(cli, &v);
    if (result == CLI_DONE)
        result = show_version(cli, registry, &v, show_string(subject),
                              (int32_t)view_number(parameters, "version", -1, INT32_MAX));
    json_decref(v.readable);
    return result;
}
