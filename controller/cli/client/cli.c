#include "controller/cli/client/cli.h"

#include <errno.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/base/trace.h"
#include "common/base/version.h"
#include "common/config/config.h"
#include "common/config/list.h"
#include "controller/cli/arguments/habits.h"
#include "controller/cli/arguments/help.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/brokers.h"
#include "controller/cli/client/certs.h"
#include "controller/cli/client/cluster_sources.h"
#include "controller/cli/client/command_config.h"
#include "controller/cli/client/credentials.h"
#include "controller/cli/client/same_cluster.h"
#include "controller/cli/format/escape.h"
#include "proto/api.h"

enum { TIMEOUT_MS = 30000, PATIENCE_MS = 1000 };

/* ---- words ---- */

const char *cli_name(struct cli *cli, const char *name)
{
    if (escape_is_printable(slice_of_text(name))) return name;
    char *quoted = escape_quote(slice_of_text(name));
    const char *copy = arena_text(&cli->arena, slice_of_text(quoted));
    free(quoted);
    return copy != NULL ? copy : "(name not shown)";
}

__attribute__((format(printf, 3, 0))) static void say(struct cli *cli, const char *prefix,
                                                      const char *format, va_list list)
{
    char *text = NULL;
    int n = vasprintf(&text, format, list);
    ASSERT(n >= 0);
    char *escaped = escape_line(slice_of_text(text));
    cli_progress(cli, NULL);
    fprintf(cli->opts->err, "flotilla: %s%s\n", prefix, escaped);
    free(escaped);
    free(text);
}

void cli_warn(struct cli *cli, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    say(cli, "warning: ", format, list);
    va_end(list);
}

int cli_fail(struct cli *cli, enum cli_exit exit, const char *format, ...)
{
    va_list list;
    va_start(list, format);
    say(cli, "", format, list);
    va_end(list);
    return exit;
}

int cli_fail_with(struct cli *cli, struct failure f, const char *what, struct slice text)
{
    if (cli->step != NULL) cli->step->is_denied |= f.is_denial;
    if (text.n > 0)
        return cli_fail(cli, f.exit, "%s: %.*s", what, (int)text.n, (const char *)text.at);
    return cli_fail(cli, f.exit, "%s: %s", what, f.text);
}

int cli_fail_unanswered(struct cli *cli, enum status status, const struct err *err)
{
    static const char *const advice[] = {
        [SILENCE_OF_CONTROLLERS] =
            "; run flotilla controller discover to see which controllers respond and which one leads",
        [SILENCE_OF_BROKER] =
            "; check that this is the address of a running broker's Kafka listener",
        [SILENCE_EXPLAINED] = "",
    };
    struct failure f = failure_of_status(status);
    if (cli->silence == SILENCE_WITHOUT_TLS)
        return cli_fail(cli, f.exit,
                        "%s; use --certs DIR, or --ca FILE with --user or --token-file", err->text);
    if (status == STATUS_LEADERSHIP_LOST)
        return cli_fail(cli, f.exit,
                        "the connection closed before the response arrived (%s). The request "
                        "may have taken effect; check before you repeat it",
                        err->text);
    if (status == STATUS_TIMED_OUT)
        return cli_fail(cli, f.exit, "no response within %g s; last error: %s%s",
                        (double)cli->timeout_ms / 1000, err->text, advice[cli->silence]);
    return cli_fail(cli, f.exit, "%s", err->text[0] != '\0' ? err->text : f.text);
}

int cli_flush(struct cli *cli)
{
    errno = 0;
    if (fflush(cli->opts->out) == 0 && !ferror(cli->opts->out)) return CLI_DONE;
    /* The exit status of --wait tells whether the change has finished, even if the reader has left
     * after the first line. */
    if (errno == EPIPE && args_has_option(cli->args, "wait") && args_has(cli->args, "wait")) {
        clearerr(cli->opts->out);
        return CLI_DONE;
    }
    if (errno == EPIPE) return CLI_FAILED; /* as `head`, when it has enough: no news to anybody */
    return cli_fail(cli, CLI_FAILED, "cannot write to standard output: %s",
                    errno != 0 ? strerror(errno) : "the output is incomplete");
}

static int write_out(struct cli *cli, char *take_text)
{
    fputs(take_text, cli->opts->out);
    free(take_text);
    return cli_flush(cli);
}

int cli_print(struct cli *cli, char *take_text)
{
    char *escaped = escape_lines(slice_of_text(take_text));
    free(take_text);
    return write_out(cli, escaped);
}

int cli_show(struct cli *cli, json_t *take_tree, const struct column *columns)
{
    char *text = cli->is_json ? show_json(take_tree) : show_table(take_tree, columns);
    json_decref(take_tree);
    return write_out(cli, text);
}

int cli_done(struct cli *cli, json_t *take_tree, const char *format, ...)
{
    va_list list;
    char *text = NULL;
    if (cli->is_json) return cli_show(cli, take_tree, NULL);
    json_decref(take_tree);
    va_start(list, format);
    int n = vasprintf(&text, format, list);
    va_end(list);
    ASSERT(n >= 0);
    return cli_print(cli, text);
}

void cli_progress(struct cli *cli, const char *line)
{
    FILE *err = cli->opts->err;
    size_t width = cli->opts->err_width;
    if (line == NULL && width > 0 && cli->is_progressing) fputs("\r\033[K", err);
    if (line != NULL) {
        char *escaped = escape_line(slice_of_text(line));
        if (width > 0) fprintf(err, "\r\033[K%.*s", (int)width - 1, escaped);
        if (width == 0) fprintf(err, "%s\n", escaped);
        free(escaped);
    }
    cli->is_progressing = line != NULL;
    fflush(err);
}

const char *cli_variable(const struct cli *cli, const char *name)
{
    size_t n = strlen(name);
    for (char *const *v = cli->opts->environment; v != NULL && *v != NULL; v++)
        if (strncmp(*v, name, n) == 0 && (*v)[n] == '=') return *v + n + 1;
    return NULL;
}

/* ---- the controllers ---- */

static bool addresses_parse(struct cli *cli, const char *text,
                            struct config_controller_address out[LIMIT_CONTROLLERS], size_t *n)
{
    struct slice list = slice_of_text(text), item;
    for (*n = 0; config_list_next(&list, &item); *n += 1) {
        const char *why = "exceeds the maximum number of entries";
        if (*n == LIMIT_CONTROLLERS || !config_controller_address_parse(item, &out[*n], &why)) {
            cli_fail(cli, CLI_USAGE,
                     "invalid controllers '%s': '%.*s' %s; expected HOST:PORT,HOST:PORT,...", text,
                     (int)item.n, (const char *)item.at, why);
            return false;
        }
    }
    if (*n == 0) cli_fail(cli, CLI_USAGE, "no controllers given; use --controllers HOST:PORT,...");
    return *n > 0;
}

static struct controllers *controllers_at(struct cli *cli, const char *addresses)
{
    struct config_controller_address controllers[LIMIT_CONTROLLERS];
    size_t n;
    if (!addresses_parse(cli, addresses, controllers, &n) || !certs_open(cli) ||
        !credentials_open(cli))
        return NULL;
    return controllers_new(&(struct controllers_opts){ .silence = &cli->silence,
                                                       .loop = &cli->loop,
                                                       .credentials = cli->credentials,
                                                       .controllers = controllers,
                                                       .controllers_n = n,
                                                       .relay = cli->opts->relay });
}

static struct controllers *controllers_of_brokers(struct cli *cli)
{
    enum cli_exit exit;
    if (cli_brokers(cli, &exit) == NULL) return NULL;
    return controllers_new(&(struct controllers_opts){ .silence = &cli->silence,
                                                       .loop = &cli->loop,
                                                       .credentials = cli->credentials,
                                                       .gateway = cli });
}

/* The check itself calls cli_controllers and cli_brokers, so it is marked as done first. */
static bool variables_conflict(struct cli *cli)
{
    if (!cli->has_checked_variables) {
        cli->has_checked_variables = true;
        cli->do_variables_conflict = !same_cluster_check_variables(cli);
    }
    return cli->do_variables_conflict;
}

struct controllers *cli_controllers(struct cli *cli)
{
    if (variables_conflict(cli)) return NULL;
    if (cli->controllers != NULL) return cli->controllers;
    if (cli->cluster.controllers == NULL) return cli->controllers = controllers_of_brokers(cli);
    return cli->controllers = controllers_at(cli, cli->cluster.controllers);
}

int cli_ask(struct cli *cli, const struct exchange *x, const void *request, void *response)
{
    struct err err = { { 0 } };
    if (cli_controllers(cli) == NULL) return CLI_USAGE;
    enum status s = controllers_ask(cli->controllers, x, request,
                                    x->is_awaited ? cli_patience_ms(cli) : cli->timeout_ms,
                                    &cli->arena, response, &err);
    return s == STATUS_OK ? CLI_DONE : cli_fail_unanswered(cli, s, &err);
}

int cli_require(struct cli *cli, const struct exchange *x, const void *request, void *response,
                const char *what)
{
    int failed = cli_ask(cli, x, request, response);
    if (failed != CLI_DONE) return failed;
    int16_t code = response_code(x->api_key, response, 1);
    if (code == 0) return CLI_DONE;
    return cli_fail_with(cli,
                         api_find(x->api_key)->has_kafka_codes ? failure_of_kafka(code)
                                                               : failure_of_code(code),
                         what, exchange_first_error(x, response).message);
}

int cli_status(struct cli *cli, const char *topic, struct cluster_status_response *out)
{
    struct err err = { { 0 } };
    struct slice name = slice_of_text(topic);
    struct string_array one = { .at = &name, .n = 1 };
    struct controllers *controllers = cli_controllers(cli);
    if (controllers == NULL) return CLI_USAGE;
    enum status status = admin_cluster_status(controllers, topic != NULL ? &one : NULL,
                                              cli->timeout_ms, &cli->arena, out, &err);
    if (status != STATUS_OK) return cli_fail_unanswered(cli, status, &err);
    if (out->error_code == 0) return CLI_DONE;
    return cli_fail_with(cli, failure_of_code(out->error_code),
                         topic != NULL ? topic : "cannot get the cluster status",
                         out->error_message);
}

uint64_t cli_patience_ms(const struct cli *cli)
{
    return cli->timeout_ms + PATIENCE_MS;
}

struct brokers *cli_brokers(struct cli *cli, enum cli_exit *exit)
{
    if (!certs_open(cli) || !credentials_open(cli) || variables_conflict(cli)) {
        *exit = CLI_USAGE;
        return NULL;
    }
    if (cli->brokers == NULL) cli->brokers = brokers_find(cli, exit);
    return cli->brokers;
}

/* ---- one command ---- */

static void begin(struct cli *cli, const struct cli_opts *opts, const struct args *args)
{
    *cli = (struct cli){
        .opts = opts,
        .loop = { .env = opts->env, .run = opts->run, .stop = opts->stop, .arg = opts->arg },
        .args = args,
        .is_json =
            args_has(args, "json") || strcmp(args_text(args, "output", "table"), "json") == 0,
        .timeout_ms = (uint64_t)args_number(args, "timeout", TIMEOUT_MS),
        .cluster = cluster_choose((struct cluster_source[CLUSTER_FROM_DEFAULT]){ { 0 } }),
    };
    /* A full arena can trip an assertion, which must not end the controller that hosts a relayed
     * command. The relay limits the size of the responses instead. */
    arena_init(&cli->arena, opts->relay != NULL ? SIZE_MAX / 2 : LIMIT_REQUEST_ARENA_BYTES);
    if (args_has(args, "verbose")) opts->env->trace->level_min = TRACE_DEBUG;
}

static void end(struct cli *cli)
{
    brokers_free(cli->brokers);
    controllers_free(cli->controllers);
    certs_close(cli);
    credentials_close(cli);
    command_config_close(cli);
    arena_close(&cli->arena);
}

int cli_run(const struct cli_opts *opts, const struct args *args)
{
    struct cli cli;
    begin(&cli, opts, args);
    int result = args->command->run(&cli, args);
    end(&cli);
    return result;
}

int cli_run_line(const struct cli_opts *opts, const struct command_group *groups, int argc,
                 char *const *argv)
{
    struct args args;
    struct err err;
    struct cli cli;
    struct arena words;
    arena_init(&words, SIZE_MAX / 2); /* the kernel limits the command line */
    struct translation t =
        habits_translate(groups, (struct line_words){ (char **)argv, argc }, &words);
    enum status parsed = args_parse(groups, t.words.n, t.words.at, &args, &err);
    int result = CLI_USAGE;
    begin(&cli, opts, &args);
    if (t.error != NULL || parsed != STATUS_OK) {
        cli_fail(&cli, CLI_USAGE, "%s", t.error != NULL ? t.error : err.text);
    } else {
        if (t.warning != NULL) cli_warn(&cli, "%s", t.warning);
        switch (args.action) {
        case ARGS_RUN:
            result = args.command->is_local ? CLI_DONE : cluster_sources_select(&cli, NULL);
            if (result == CLI_DONE) result = args.command->run(&cli, &args);
            break;
        case ARGS_HELP:
            result = cli_print(&cli, help_text(groups, args.group, args.command));
            break;
        case ARGS_VERSION:
            result = cli_print(&cli, strdup(arena_printf(&cli.arena, "flotilla %s (commit %s)\n",
                                                         FLOTILLA_VERSION, version_commit())));
            break;
        }
    }
    cli_progress(&cli, NULL);
    end(&cli);
    arena_close(&words);
    return result;
}
