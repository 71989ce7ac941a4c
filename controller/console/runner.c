#include "controller/console/runner.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/api/relay.h"
#include "controller/cli/client/relay.h"
#include "controller/cli/client/stakes.h"
#include "controller/console/command_env.h"
#include "controller/console/pins.h"
#include "controller/console/remedies.h"
#include "controller/console/users.h"
#include "proto/gen/api.h"

enum { RUN_MS_MAX = 60000 };
#define RESPONSES_BYTES_MAX MIB(128)

static const char json_content_type[] = "application/json";

struct run {
    const struct runner_opts *opts;
    struct command_env env;
    struct cli_opts cli;
    struct cli_relay relay;
    uint64_t until_ms;
    size_t responses_bytes;
    const struct command *command;
    bool has_begun;     /* its checks have passed */
    bool is_stale;      /* an object is no longer the one that the user has confirmed */
    json_t *stakes;     /* of a dry run, or those that have stopped a change; may be NULL */
    struct err aborted; /* why no request of this run can succeed any more; empty until then */
};

/* ---- requests ---- */

/* The loop writes the results while the HTTP thread waits. */
struct sending {
    struct bridge_call call;
    const struct runner_opts *opts;
    struct sent_call {
        struct relay_route route;
        struct sending *sending; /* NULL once it has ended */
        struct relay_call *call;
        struct buf *response;
    } sent[RELAY_CALLS_MAX];
    size_t n, running;
};

static void on_routed(struct relay_route *route, enum status result, struct piece body,
                      const char *text)
{
    struct sent_call *sent = CONTAINER_OF(route, struct sent_call, route);
    struct sending *s = sent->sending;
    sent->sending = NULL;
    sent->call->status = result;
    if (result == STATUS_OK)
        sent->response = buf_copy(NULL, body.slice); /* a reference count is not for two threads */
    else
        err_set(sent->call->err, "%s", text);
    if (--s->running == 0) bridge_finish(&s->call);
}

static void start_sending(struct bridge_call *call)
{
    struct sending *s = CONTAINER_OF(call, struct sending, call);
    struct controller *controller = s->opts->controller;
    for (struct sent_call *sent = s->sent, *end = sent + s->n; sent < end; sent++) {
        relayed_set_user(&sent->call->request, controller->node.service, s->opts->user);
        relay_route_start(controller, &sent->route, &sent->call->request);
    }
}

static void abandon_sending(struct bridge_call *call)
{
    struct sending *s = CONTAINER_OF(call, struct sending, call);
    for (struct sent_call *sent = s->sent; sent < s->sent + s->n; sent++)
        if (sent->sending != NULL) relay_route_abandon(&sent->route);
}

static void take_response(struct run *run, struct relay_call *call, struct buf *take_body)
{
    /* A command releases the records of one round of Fetch requests before it sends the next. */
    if (call->request.api_key != API_FETCH) run->responses_bytes += take_body->size_bytes;
    call->response = arena_slice(call->arena, buf_slice(take_body));
    buf_unref(take_body);
    if (slice_is_null(call->response) || run->responses_bytes > RESPONSES_BYTES_MAX)
        err_set(&run->aborted, "the result is too large for the console; use the CLI");
}

static void send_requests(struct cli_relay *relay, struct relay_call *calls, size_t n)
{
    struct run *run = CONTAINER_OF(relay, struct run, relay);
    const struct runner_opts *o = run->opts;
    struct sending s = { .call = { .start = start_sending, .abandon = abandon_sending },
                         .opts = o,
                         .n = n,
                         .running = n };
    ASSERT(n > 0 && n <= RELAY_CALLS_MAX);
    for (size_t i = 0; i < n; i++) {
        s.sent[i] = (struct sent_call){ .route.cb = on_routed, .sending = &s, .call = &calls[i] };
        calls[i].request.client_address = slice_of_text(o->request->address);
        calls[i].request.client_ip = slice_of(o->request->ip.bytes, sizeof o->request->ip.bytes);
    }
    if (run->aborted.text[0] == '\0' && env_now_ms(&run->env.env) > run->until_ms)
        err_set(&run->aborted, "the action did not finish within %d s", RUN_MS_MAX / 1000);
    if (run->aborted.text[0] == '\0' && !bridge_run(o->bridge, &s.call))
        err_set(&run->aborted, "the controller is stopping");
    for (size_t i = 0; i < n; i++) {
        if (calls[i].status == STATUS_UNSUPPORTED_VERSION) run->aborted = *calls[i].err;
        if (s.sent[i].response != NULL) take_response(run, &calls[i], s.sent[i].response);
    }
    if (run->aborted.text[0] == '\0') return;
    command_env_expire(&run->env);
    for (size_t i = 0; i < n; i++) {
        *calls[i].err = run->aborted;
        calls[i].status = STATUS_CANCELED;
    }
}

/* ---- the response ---- */

void console_respond(struct http_response *response, enum http_code code, json_t *take_tree)
{
    char *text = json_dumps(take_tree, JSON_COMPACT);
    ASSERT(text != NULL);
    json_decref(take_tree);
    http_respond_owned(response, code, json_content_type, text, strlen(text));
}

void console_respond_error(struct http_response *response, enum http_code code, const char *text)
{
    console_respond(response, code, json_pack("{s:o}", "error", show_text(slice_of_text(text))));
}

static enum http_code code_of(int exit)
{
    switch (exit) {
    case CLI_USAGE: return HTTP_BAD_REQUEST;
    case CLI_TIMED_OUT: return HTTP_GATEWAY_TIMEOUT;
    case CLI_NOT_FOUND: return HTTP_NOT_FOUND;
    case CLI_EXISTS: return HTTP_CONFLICT;
    default: return HTTP_UNPROCESSABLE;
    }
}

/* Removes the program's name from the start of each line, and the last line feed. */
static const char *plain_messages(char *text)
{
    static const char prefix[] = "flotilla: ";
    char *to = text;
    for (const char *line = text; *line != '\0';) {
        if (strncmp(line, prefix, strlen(prefix)) == 0) line += strlen(prefix);
        size_t n = strcspn(line, "\n");
        if (to > text) *to++ = '\n';
        const char *next = line + n + (line[n] == '\n');
        memmove(to, line, n);
        to += n;
        line = next;
    }
    *to = '\0';
    return text;
}

/* `output` is JSON already, and may be large, so it is not parsed again. */
static void respond_with_output(struct http_response *response, const char *output,
                                const char *messages, const json_t *stakes)
{
    json_t *warning = show_text(slice_of_text(messages));
    char *quoted = json_dumps(warning, JSON_ENCODE_ANY), *body = NULL;
    char *noted = json_dumps(stakes, JSON_COMPACT);
    ASSERT(quoted != NULL);
    int n =
        asprintf(&body, "{\"result\":%s,\"warning\":%s%s%s}", output[0] != '\0' ? output : "null",
                 quoted, noted != NULL ? ",\"stakes\":" : "", noted != NULL ? noted : "");
    free(noted);
    ASSERT(n > 0);
    http_respond_owned(response, HTTP_OK, json_content_type, body, (size_t)n);
    free(quoted);
    json_decref(warning);
}

bool runner_is_final(const struct console_action *action, enum http_code code)
{
    return code != HTTP_UNAVAILABLE && (code != HTTP_GATEWAY_TIMEOUT || action->is_never_repeated);
}

/* HTTP_GATEWAY_TIMEOUT tells a page that the outcome of its change is unknown. */
static void respond_with_failure(struct http_response *response, const struct run *run, int exit,
                                 const char *output, const char *messages)
{
    const struct runner_opts *o = run->opts;
    bool is_change = console_action_changes(o->action, o->parameters);
    bool may_have_changed = is_change && run->has_begun;
    enum http_code code = code_of(exit);
    if (run->aborted.text[0] != '\0') {
        code = may_have_changed ? HTTP_GATEWAY_TIMEOUT : HTTP_UNAVAILABLE;
        if (!may_have_changed || strstr(messages, run->aborted.text) == NULL)
            messages = run->aborted.text;
    } else if (run->is_stale) {
        code = HTTP_CONFLICT;
    } else if (exit == CLI_TIMED_OUT && !run->has_begun) {
        code = HTTP_UNAVAILABLE;
    }
    json_t *tree = json_pack("{s:o, s:o*}", "error", show_text(slice_of_text(messages)), "result",
                             may_have_changed ? json_loads(output, 0, NULL) : NULL);
    if (run->is_stale) json_object_set_new(tree, "is_stale", json_true());
    if (run->is_stale && run->stakes != NULL) json_object_set(tree, "stakes", run->stakes);
    if (is_change && runner_is_final(o->action, code))
        json_object_set_new(tree, "is_final", json_true());
    console_respond(response, code, tree);
}

/* ---- the command ---- */

static int check_stakes(struct cli *cli, const struct args *args, struct run *run)
{
    const json_t *shown = json_object_get(run->opts->parameters, "stakes");
    if (console_action_option(run->opts->action, "dry-run") == NULL) return CLI_DONE;
    if (args_is_dry_run(args)) stakes_begin();
    if (args_is_dry_run(args) || !json_is_object(shown)) return CLI_DONE;
    struct args unchecked = *args;
    unchecked.command = run->command;
    int failed = stakes_check(cli, &unchecked, shown, &run->stakes);
    run->is_stale = run->stakes != NULL;
    return failed;
}

static int run_checked(struct cli *cli, const struct args *args)
{
    struct run *run = CONTAINER_OF(cli->opts->relay, struct run, relay);
    const struct runner_opts *o = run->opts;
    /* The user who deletes another one remains, so the console cannot lose its last administrator. */
    if (o->action->spares_own_user &&
        slice_equal_text(principal_name(o->user), args_positional(args, 0)))
        return cli_fail(cli, CLI_FAILED,
                        "you cannot delete your own user; sign in as another administrator");
    int failed = pins_check(cli, json_object_get(o->parameters, "pins"), &run->is_stale);
    if (failed == CLI_DONE) failed = check_stakes(cli, args, run);
    if (failed != CLI_DONE) return failed;
    run->has_begun = true;
    return o->action->view != NULL ? o->action->view(cli, o->parameters)
                                   : run->command->run(cli, args);
}

bool runner_user_may(struct cli *cli, enum authorizer_mode mode, struct authorizer_action action)
{
    const struct runner_opts *o = CONTAINER_OF(cli->opts->relay, struct run, relay)->opts;
    struct authorizer_client client = { .principal = o->user,
                                        .ip = &o->request->ip,
                                        .origin.mode = mode };
    return users_may((struct users){ o->controller, o->bridge }, &client, &action);
}

/* command_env_step returns by itself. */
static void ignore_stop(void *arg)
{
}

static void run_command(const struct runner_opts *opts, struct args *args,
                        struct http_response *response)
{
    struct command checked = *args->command;
    struct run run = { .opts = opts,
                       .command = args->command,
                       .relay = { .send = send_requests, .registry = opts->registry } };
    char *output = NULL, *messages = NULL;
    size_t output_bytes, messages_bytes;
    command_env_init(&run.env, opts->controller->env);
    run.until_ms = env_now_ms(&run.env.env) + RUN_MS_MAX;
    run.cli = (struct cli_opts){ .env = &run.env.env,
                                 .run = command_env_step,
                                 .stop = ignore_stop,
                                 .arg = &run.env,
                                 .out = open_memstream(&output, &output_bytes),
                                 .err = open_memstream(&messages, &messages_bytes),
                                 .in = -1,
                                 .relay = &run.relay };
    ASSERT(run.cli.out != NULL && run.cli.err != NULL);
    checked.run = run_checked;
    args->command = &checked;
    int exit = cli_run(&run.cli, args);
    args->command = run.command;
    fclose(run.cli.out);
    if (exit == CLI_DONE) stakes_note_result(run.command, output);
    if (run.stakes == NULL) run.stakes = stakes_take();
    if (opts->action->has_findings) output = remedies_add_requests(output);
    fclose(run.cli.err);
    command_env_close(&run.env);
    if (exit == CLI_DONE && run.aborted.text[0] == '\0')
        respond_with_output(response, output, plain_messages(messages), run.stakes);
    else
        respond_with_failure(response, &run, exit, output, plain_messages(messages));
    json_decref(run.stakes);
    free(output);
    free(messages);
}

void runner_run(const struct runner_opts *opts, struct http_response *response)
{
    struct arena arena;
    struct args args;
    struct err err;
    arena_init(&arena, MIB(4));
    if (console_action_args(opts->action, opts->parameters, &arena, &args, &err) != STATUS_OK)
        console_respond_error(response, HTTP_BAD_REQUEST, err.text);
    else
        run_command(opts, &args, response);
    arena_close(&arena);
}
