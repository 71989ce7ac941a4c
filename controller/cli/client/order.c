#include "controller/cli/client/order.h"

#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/operation.h"
#include "proto/status_code.h"

/* What follows the id that text begins with; NULL: it begins with none. */
static const char *behind_id(const char *text, int32_t *out)
{
    char *end;
    long id = strtol(text, &end, 10);
    *out = (int32_t)id;
    return text[0] >= '0' && text[0] <= '9' && id <= INT32_MAX ? end : NULL;
}

bool order_parse_id(struct cli *cli, const char *what, const char *text, int32_t *out)
{
    const char *end = behind_id(text, out);
    if (end != NULL && *end == '\0') return true;
    cli_fail(cli, CLI_USAGE, "invalid node id '%s' for a %s; expected a number", text, what);
    return false;
}

static int identify_node(struct cli *cli, const struct pin *pin, json_t **id)
{
    struct cluster_status_response s;
    int32_t node_id = 0;
    behind_id(pin->name, &node_id);
    int failed = operation_status(cli, &cli->arena, &s);
    if (failed != CLI_DONE) return failed;
    for (uint32_t i = 0; pin->kind == &broker_pin_kind && i < s.brokers.n; i++)
        if (s.brokers.at[i].node_id == node_id) *id = show_uuid(s.brokers.at[i].folder_id);
    for (uint32_t i = 0; pin->kind == &controller_pin_kind && i < s.controllers.n; i++)
        if (s.controllers.at[i].node_id == node_id && *id == NULL)
            *id = json_integer((json_int_t)s.controllers.at[i].replica_id);
    return CLI_DONE;
}

const struct pin_kind broker_pin_kind = { "broker", "was replaced", identify_node };
const struct pin_kind controller_pin_kind = { "controller", "was replaced", identify_node };

bool order_parse_brokers(struct cli *cli, const char *option, const char *text,
                         struct int32_array *out)
{
    out->at = arena_array(&cli->arena, LIMIT_REPLICATION, sizeof *out->at);
    out->n = 0;
    for (const char *at = text; out->at != NULL && out->n < LIMIT_REPLICATION;) {
        at = behind_id(at, &out->at[out->n++]);
        if (at != NULL && *at == '\0') return true;
        if (at == NULL || *at != ',') break;
        at += 1 + strspn(at + 1, " ");
    }
    cli_fail(cli, CLI_USAGE,
             "invalid --%s '%s': expected the node ids of 1 to %d brokers, as "
             "in 1,2,3",
             option, text, LIMIT_REPLICATION);
    return false;
}

bool order_parse_partition(struct cli *cli, const char *text, struct slice *topic,
                           int32_t *partition)
{
    const char *dash = strrchr(text, '-');
    char *end = NULL;
    long n = dash != NULL && dash[1] >= '0' && dash[1] <= '9' ? strtol(dash + 1, &end, 10) : -1;
    if (n < 0 || n > INT32_MAX || *end != '\0' || dash == text) {
        cli_fail(cli, CLI_USAGE, "invalid partition '%s': expected TOPIC-NUMBER, as in orders-3",
                 text);
        return false;
    }
    *topic = slice_of(text, (size_t)(dash - text));
    *partition = (int32_t)n;
    return true;
}

int order_send(struct cli *cli, const struct admin_command_request *q, const char *what,
               const struct await *await)
{
    struct admin_command_request sent = *q;
    struct admin_command_response r;
    struct err err;
    struct controllers *controllers = cli_controllers(cli);
    ASSERT(q->is_dry_run || !args_is_dry_run(cli->args));
    if (controllers == NULL) return CLI_USAGE;
    sent.timeout_ms = (int32_t)cli->timeout_ms;
    enum status s = admin_command(controllers, &sent, cli_patience_ms(cli), &cli->arena, &r, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    if (r.error_code != 0)
        return cli_fail_with(cli, failure_of_code(r.error_code), what, r.error_message);
    bool waits = await != NULL && args_has(cli->args, "wait");
    struct slice said =
        r.message.n > 0 ? r.message : slice_of_text("the controllers accepted the request");
    /* The message describes work that has only begun, so it is printed before the wait. */
    int failed = CLI_DONE;
    if (!cli->is_json) {
        struct text text = { 0 };
        text_add(&text, "%s: %.*s\n", what, (int)said.n, (const char *)said.at);
        failed = cli_print(cli, text_take(&text));
    }
    if (failed == CLI_DONE && waits) failed = await_cluster(cli, await);
    if (failed != CLI_DONE) return failed;
    return cli_done(cli,
                    json_pack("{s:o, s:o, s:I}", "what", show_text(slice_of_text(what)), "message",
                              show_text(r.message), "version", (json_int_t)r.version),
                    "%s", waits ? "Finished.\n" : "");
}

int order_preview(struct cli *cli, const struct admin_command_request *q, const char *action,
                  const char *what)
{
    struct operation_order order = { .request = *q, .what = what };
    struct admin_command_response r;
    order.request.is_dry_run = true;
    int result = operation_ask(cli, &order, &r);
    if (result != CLI_DONE) return result;
    return dry_run_done(cli, json_pack("{s:o}", "what", show_text(slice_of_text(what))), "%s %s",
                        action, what);
}
