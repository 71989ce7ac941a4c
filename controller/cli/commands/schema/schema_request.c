#include "controller/cli/commands/schema/schema_request.h"

#include <stdlib.h>

#include "controller/cli/client/builtin_registry.h"
#include "controller/cli/client/scratch.h"

static int print_failure(struct cli *cli, int http_status, const json_t *reply)
{
    const char *message = tree_text(reply, "message");
    const json_t *problems = json_object_get(reply, "messages");
    enum cli_exit exit = http_status == 404 ? CLI_NOT_FOUND : CLI_FAILED;
    if (http_status >= 500) exit = CLI_TIMED_OUT;
    if (message == NULL)
        return cli_fail(cli, exit, "the schema registry sent an unexpected response with status %d",
                        http_status);
    if (json_array_size(problems) == 0) return cli_fail(cli, exit, "%s", message);
    cli_fail(cli, exit, "the schema is incompatible, and was not registered:");
    for (size_t i = 0; i < json_array_size(problems); i++)
        cli_fail(cli, exit, "  %s", json_string_value(json_array_get(problems, i)));
    return (int)exit;
}

static int exchange(struct cli *cli, struct schema_request *request)
{
    struct schema_registry_response response;
    struct err err;
    enum status status =
        builtin_registry_ask(cli, request->method, request->target, request->body, &response, &err);
    if (status != STATUS_OK) return cli_fail_unanswered(cli, status, &err);
    json_t *reply = json_loadb((const char *)response.body.at, response.body.n,
                               JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL);
    bool is_expected = response.http_status == 200 && reply != NULL;
    request->error_code = (int)tree_number(reply, "error_code");
    for (size_t i = 0; i < sizeof request->expected / sizeof *request->expected; i++)
        is_expected |= request->error_code != 0 && request->error_code == request->expected[i];
    if (is_expected) {
        request->reply = reply;
        return CLI_DONE;
    }
    int result = print_failure(cli, response.http_status, reply);
    json_decref(reply);
    return result;
}

/* The pages of a listing together can exceed the command's memory. */
int schema_request_send(struct cli *cli, struct schema_request *request)
{
    request->reply = NULL;
    if (cli_controllers(cli) == NULL) return CLI_USAGE;
    struct arena outer = scratch_begin(cli);
    int result = exchange(cli, request);
    scratch_end(cli, outer);
    return result;
}

const char *schema_target(struct cli *cli, const char *route, const char *subject, const char *rest)
{
    if (subject == NULL) return arena_printf(&cli->arena, "/%s%s", route, rest);
    return arena_printf(&cli->arena, "/%s/%s%s", route,
                        builtin_registry_escape(cli, slice_of_text(subject)), rest);
}

bool schema_is_version(const char *text)
{
    long long number = text[strspn(text, "0123456789")] == '\0' ? strtoll(text, NULL, 10) : 0;
    return (number > 0 && number <= INT32_MAX) || strcmp(text, "latest") == 0;
}

int schema_check_arguments(struct cli *cli, const char *subject, const char *version)
{
    if (subject != NULL && subject[0] == '\0')
        return cli_fail(cli, CLI_USAGE, "the subject is empty");
    if (version != NULL && !schema_is_version(version))
        return cli_fail(cli, CLI_USAGE, "invalid version '%s': expected a number from 1, or latest",
                        version);
    return CLI_DONE;
}

json_t *schema_version_row(const json_t *version)
{
    const char *type = tree_text(version, "schemaType");
    return json_pack("{s:O?, s:O?, s:O?, s:s, s:b}", "subject", json_object_get(version, "subject"),
                     "version", json_object_get(version, "version"), "id",
                     json_object_get(version, "id"), "type", type != NULL ? type : "AVRO",
                     "deleted", json_is_true(json_object_get(version, "deleted")));
}
