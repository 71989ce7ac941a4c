/* The built-in registry applies the user's ACLs itself. An outside one sees only the controller's
 * credentials, so these views decide what is shown:
 *
 * - A user who may describe the cluster and its configuration sees every subject.
 * - Any other user sees the subjects of the topics that the user may read. A subject's topic is the
 *   part before its last hyphen, as in orders-value and orders-com.example.Order. */
#include "controller/console/view_schemas.h"

#include "common/security/acl.h"
#include "controller/cli/client/brokers.h"
#include "controller/cli/client/relay.h"
#include "controller/console/view_registry.h"
#include "controller/console/views.h"
#include "controller/decode/registry.h"
#include "proto/gen/api.h"
#include "proto/gen/metadata.h"

/* The last version that has the operations on the cluster. */
static const struct exchange metadata = EXCHANGE(API_METADATA, 10);

struct visibility {
    bool sees_all;
    bool is_builtin;
    json_t *topics; /* from the name of each topic to the operations on it */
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
    out->topics = json_object();
    for (uint32_t i = 0; i < r.topics.n; i++) {
        const struct metadata_topic_result *t = &r.topics.at[i];
        json_object_setn_new(out->topics, (const char *)t->name.at, t->name.n,
                             json_integer(t->topic_authorized_operations));
    }
    return CLI_DONE;
}

static bool may(const struct visibility *v, enum acl_operation operation, struct slice topic)
{
    const json_t *operations = json_object_getn(v->topics, (const char *)topic.at, topic.n);
    return allows((int32_t)json_integer_value(operations), operation);
}

struct slice view_subject_topic(struct slice subject)
{
    const uint8_t *hyphen = subject.n > 1 ? memrchr(subject.at + 1, '-', subject.n - 1) : NULL;
    return hyphen != NULL ? slice_of(subject.at, (size_t)(hyphen - subject.at)) : subject;
}

/* A null slice unless the subject is visible because of an existing topic. */
static struct slice topic_of(const struct visibility *v, struct slice subject)
{
    struct slice topic = view_subject_topic(subject);
    bool is_granted = v->is_builtin ? may(v, ACL_OP_READ, topic) || may(v, ACL_OP_WRITE, topic)
                                    : may(v, ACL_OP_READ, topic) && topic.n < subject.n;
    return is_granted ? topic : SLICE_NULL;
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

static void add_builtin_rows(const struct visibility *v, const json_t *names, json_t *is_deleted,
                             json_t *rows)
{
    for (size_t i = 0; i < json_array_size(names); i++) {
        json_t *name = json_array_get(names, i);
        json_array_append_new(rows, json_pack("{s:O, s:o, s:O}", "name", name, "topic",
                                              show_text(topic_of(v, show_string(name))),
                                              "is_deleted", is_deleted));
    }
}

static int list_builtin_subjects(struct cli *cli, struct visibility *v)
{
    struct registry_reply live, deleted = { 0 };
    int result = view_registry_get(cli, "/subjects", &live);
    if (result != CLI_DONE) return result;
    if (live.is_in_use) result = view_registry_get(cli, "/subjects?deletedOnly=true", &deleted);
    if (live.is_in_use && result == CLI_DONE) result = find_visibility(cli, v);
    if (!live.is_in_use) {
        result = view_print(cli, json_pack("{s:b}", "is_configured", false));
    } else if (result == CLI_DONE) {
        json_t *rows = json_array();
        add_builtin_rows(v, live.body, json_false(), rows);
        add_builtin_rows(v, deleted.body, json_true(), rows);
        result =
            view_print(cli, json_pack("{s:b, s:b, s:b, s:o}", "is_configured", true, "is_builtin",
                                      true, "sees_all", v->sees_all, "subjects", rows));
    }
    json_decref(live.body);
    json_decref(deleted.body);
    return result;
}

int view_schema_subjects(struct cli *cli, const json_t *parameters)
{
    struct registry *registry = cli->opts->relay->registry;
    struct visibility v = { .is_builtin = registry == NULL };
    int result = v.is_builtin ? list_builtin_subjects(cli, &v) : find_visibility(cli, &v);
    if (result == CLI_DONE && !v.is_builtin) result = list_subjects(cli, registry, &v);
    json_decref(v.topics);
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

/* `all` are the subject's versions with the deleted ones. The newest of those is shown if no other
 * is left, so that the subject can be deleted permanently. */
static int print_builtin_version(struct cli *cli, const struct visibility *v, struct slice subject,
                                 int32_t version, json_t *all)
{
    struct registry_reply live, schema = { 0 };
    int result = view_registry_get(cli, view_registry_target(cli, subject, "/versions"), &live);
    const json_t *numbers = json_array_size(live.body) > 0 ? live.body : all;
    if (version < 0)
        version =
            (int32_t)json_integer_value(json_array_get(numbers, json_array_size(numbers) - 1));
    const char *rest = arena_printf(&cli->arena, "/versions/%d?deleted=true", version);
    if (result == CLI_DONE)
        result = view_registry_get(cli, view_registry_target(cli, subject, rest), &schema);
    if (result == CLI_DONE && schema.body == NULL)
        result = cli_fail(cli, CLI_NOT_FOUND, "the subject has no version %d", version);
    if (result == CLI_DONE) {
        json_t *tree = version_tree(v, subject, schema.body, live.body);
        json_object_set(tree, "all_versions", all);
        json_object_set_new(tree, "is_builtin", json_true());
        result = view_print(cli, tree);
    }
    json_decref(schema.body);
    json_decref(live.body);
    return result;
}

static int show_builtin_version(struct cli *cli, struct visibility *v, struct slice subject,
                                int32_t version)
{
    struct registry_reply all;
    int result =
        view_registry_get(cli, view_registry_target(cli, subject, "/versions?deleted=true"), &all);
    if (result == CLI_DONE && all.body == NULL)
        result = cli_fail(cli, CLI_NOT_FOUND, "%s",
                          all.is_in_use ? "the schema registry has no such subject"
                                        : "no schema registry is configured");
    if (result == CLI_DONE) result = find_visibility(cli, v);
    if (result == CLI_DONE) result = print_builtin_version(cli, v, subject, version, all.body);
    json_decref(all.body);
    return result;
}

int view_schema_version(struct cli *cli, const json_t *parameters)
{
    struct registry *registry = cli->opts->relay->registry;
    struct slice subject = slice_of_text(json_string_value(json_object_get(parameters, "subject")));
    int32_t version = (int32_t)view_number(parameters, "version", -1, INT32_MAX);
    struct visibility v = { .is_builtin = registry == NULL };
    if (subject.n == 0)
        return cli_fail(cli, CLI_USAGE, "the subject must be a string that is not empty");
    int result =
        v.is_builtin ? show_builtin_version(cli, &v, subject, version) : find_visibility(cli, &v);
    if (result == CLI_DONE && !v.is_builtin)
        result = show_version(cli, registry, &v, subject, version);
    json_decref(v.topics);
    return result;
}

/* A user who may write and read a topic can have a record with any id decoded anyway. */
static bool may_use(const struct visibility *v, struct slice topic, struct slice subject)
{
    if (v->sees_all) return true;
    if (!may(v, ACL_OP_WRITE, topic)) return false;
    if (slice_is_null(subject)) return may(v, ACL_OP_READ, topic);
    return is_visible(v, subject) ||
           (subject.n > topic.n && slice_equal(view_subject_topic(subject), topic));
}

int view_schema_authorize_use(struct cli *cli, const char *topic, struct slice subject)
{
    struct visibility v = { 0 };
    if (cli->opts->relay->registry == NULL) return CLI_DONE;
    int result = find_visibility(cli, &v);
    if (result == CLI_DONE && !may_use(&v, slice_of_text(topic), subject))
        result =
            cli_fail(cli, CLI_FAILED,
                     "not authorized to use this schema: it needs Write on the topic, and also "
                     "Read for an id or for the subject of another topic");
    json_decref(v.topics);
    return result;
}
