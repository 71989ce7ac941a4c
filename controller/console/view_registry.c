#include "controller/console/view_registry.h"

#include "controller/cli/client/builtin_registry.h"
#include "controller/cli/client/relay.h"
#include "controller/console/views.h"

enum { HTTP_OK = 200, HTTP_NOT_FOUND = 404 };

struct call {
    const char *method, *target;
    const json_t *body;
    bool may_be_missing;
};

static int ask(struct cli *cli, struct call call, struct registry_reply *out)
{
    struct schema_registry_response r;
    struct err err;
    *out = (struct registry_reply){ 0 };
    if (cli->opts->relay->registry != NULL)
        return cli_fail(
            cli, CLI_FAILED,
            "schema_registry.url names an outside registry, which the console only reads");
    enum status s = builtin_registry_ask(cli, call.method, call.target, call.body, &r, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    out->is_in_use = r.is_in_use;
    if (r.http_status == HTTP_NOT_FOUND && call.may_be_missing) return CLI_DONE;
    json_t *body =
        json_loadb((const char *)r.body.at, r.body.n, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    if (r.http_status == HTTP_OK && body != NULL) {
        out->body = body;
        return CLI_DONE;
    }
    const char *message = json_string_value(json_object_get(body, "message"));
    int failed =
        cli_fail(cli, r.http_status == HTTP_NOT_FOUND ? CLI_NOT_FOUND : CLI_FAILED, "%s",
                 message != NULL ? message : "the schema registry's response is malformed");
    json_decref(body);
    return failed;
}

static int ask_and_print(struct cli *cli, struct call call)
{
    struct registry_reply reply;
    int failed = ask(cli, call, &reply);
    if (failed != CLI_DONE) return failed;
    return view_print(cli, json_pack("{s:o?}", "response", reply.body));
}

int view_registry_get(struct cli *cli, const char *target, struct registry_reply *out)
{
    return ask(cli, (struct call){ "GET", target, .may_be_missing = true }, out);
}

const char *view_registry_target(struct cli *cli, struct slice subject, const char *rest)
{
    return arena_printf(&cli->arena, "/subjects/%s%s", builtin_registry_escape(cli, subject), rest);
}

/* An empty name would address the whole registry. */
static bool read_subject(struct cli *cli, const json_t *parameters, struct slice *out)
{
    *out = slice_of_text(json_string_value(json_object_get(parameters, "subject")));
    if (out->n == 0) cli_fail(cli, CLI_USAGE, "the subject must be a name that is not empty");
    return out->n > 0;
}

/* ---- versions ---- */

static json_t *submission_of(const json_t *parameters)
{
    return json_pack("{s:O*, s:O*, s:O*}", "schemaType", json_object_get(parameters, "type"),
                     "schema", json_object_get(parameters, "schema"), "references",
                     json_object_get(parameters, "references"));
}

int view_schema_check(struct cli *cli, const json_t *parameters)
{
    struct registry_reply verdict, known = { 0 };
    struct slice subject;
    if (!read_subject(cli, parameters, &subject)) return CLI_USAGE;
    json_t *body = submission_of(parameters);
    const char *lookup = view_registry_target(cli, subject, "");
    const char *test = arena_printf(&cli->arena, "/compatibility%s/versions?verbose=true", lookup);
    int result = ask(cli, (struct call){ "POST", test, .body = body }, &verdict);
    if (result == CLI_DONE)
        result = ask(cli, (struct call){ "POST", lookup, body, .may_be_missing = true }, &known);
    if (result == CLI_DONE)
        result = view_print(cli, json_pack("{s:O?, s:O?, s:O?}", "version",
                                           json_object_get(known.body, "version"), "is_compatible",
                                           json_object_get(verdict.body, "is_compatible"),
                                           "problems", json_object_get(verdict.body, "messages")));
    json_decref(known.body);
    json_decref(verdict.body);
    json_decref(body);
    return result;
}

int view_schema_register(struct cli *cli, const json_t *parameters)
{
    struct slice subject;
    if (!read_subject(cli, parameters, &subject)) return CLI_USAGE;
    json_t *body = submission_of(parameters);
    int result =
        ask_and_print(cli, (struct call){ "POST", view_registry_target(cli, subject, "/versions"),
                                          .body = body });
    json_decref(body);
    return result;
}

int view_schema_delete(struct cli *cli, const json_t *parameters)
{
    const json_t *version = json_object_get(parameters, "version");
    const char *rest =
        json_is_true(json_object_get(parameters, "is_permanent")) ? "?permanent=true" : "";
    struct slice subject;
    if (!read_subject(cli, parameters, &subject)) return CLI_USAGE;
    if (version != NULL && json_integer_value(version) <= 0)
        return cli_fail(cli, CLI_USAGE, "the version must be a positive number");
    if (version != NULL)
        rest = arena_printf(&cli->arena, "/versions/%" JSON_INTEGER_FORMAT "%s",
                            json_integer_value(version), rest);
    return ask_and_print(cli, (struct call){ "DELETE",
                                             .target = view_registry_target(cli, subject, rest) });
}

/* ---- settings ---- */

static const struct setting {
    const char *name, *path, *name_in_response;
} settings[] = { { "compatibility", "/config", "compatibilityLevel" },
                 { "mode", "/mode", "mode" } };

/* NULL after reporting a mistake. */
static const char *target_of(struct cli *cli, const struct setting *s, const json_t *parameters)
{
    struct slice subject;
    if (json_object_get(parameters, "subject") == NULL) return s->path;
    if (!read_subject(cli, parameters, &subject)) return NULL;
    return arena_printf(&cli->arena, "%s/%s", s->path, builtin_registry_escape(cli, subject));
}

static int add_setting(struct cli *cli, const struct setting *s, const json_t *parameters,
                       json_t *tree)
{
    struct registry_reply own, effective = { 0 };
    const char *target = target_of(cli, s, parameters);
    if (target == NULL) return CLI_USAGE;
    int result = view_registry_get(cli, target, &own);
    if (result == CLI_DONE)
        result =
            view_registry_get(cli, arena_printf(&cli->arena, "%s?defaultToGlobal=true", target),
                              &effective);
    json_object_set_new(tree, s->name,
                        json_pack("{s:O?, s:O?}", "own",
                                  json_object_get(own.body, s->name_in_response), "effective",
                                  json_object_get(effective.body, s->name_in_response)));
    json_decref(own.body);
    json_decref(effective.body);
    return result;
}

int view_schema_settings(struct cli *cli, const json_t *parameters)
{
    json_t *tree = json_object();
    int result = CLI_DONE;
    for (size_t i = 0; result == CLI_DONE && i < sizeof settings / sizeof *settings; i++)
        result = add_setting(cli, &settings[i], parameters, tree);
    if (result == CLI_DONE) return view_print(cli, tree);
    json_decref(tree);
    return result;
}

int view_schema_configure(struct cli *cli, const json_t *parameters)
{
    struct slice name = slice_of_text(json_string_value(json_object_get(parameters, "setting")));
    const char *value = json_string_value(json_object_get(parameters, "value"));
    const struct setting *s = NULL;
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++)
        if (slice_equal_text(name, settings[i].name)) s = &settings[i];
    if (s == NULL || value == NULL)
        return cli_fail(cli, CLI_USAGE,
                        "the setting must be compatibility or mode, and its value a string");
    const char *target = target_of(cli, s, parameters);
    if (target == NULL) return CLI_USAGE;
    if (value[0] == '\0')
        return ask_and_print(cli, (struct call){ "DELETE", target, .may_be_missing = true });
    json_t *body = json_pack("{s:s}", s->name, value);
    int result = ask_and_print(cli, (struct call){ "PUT", target, .body = body });
    json_decref(body);
    return result;
}
