#include "controller/cli/client/operation.h"

#include <inttypes.h>
#include <string.h>

#include "common/base/text.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/views/operation_view.h"
#include "proto/status_code.h"

enum {
    POLL_MS = 300,
    LOG_LINE_MS = 5000, /* between two lines of progress that do not go to a terminal */
};

struct operation_order operation_order(enum admin_command_kind kind, const char *what)
{
    struct operation_order order = { .what = what };
    admin_command_request_init(&order.request);
    order.request.kind = kind;
    return order;
}

int operation_status(struct cli *cli, struct arena *a, struct cluster_status_response *out)
{
    struct err err = { { 0 } };
    struct controllers *controllers = cli_controllers(cli);
    if (controllers == NULL) return CLI_USAGE;
    enum status s = admin_cluster_status(controllers, &(struct string_array){ .n = 0 },
                                         cli->timeout_ms, a, out, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    if (out->error_code == 0) return CLI_DONE;
    return cli_fail_with(cli, failure_of_code(out->error_code), "cannot get the cluster status",
                         out->error_message);
}

/* ---- waiting ---- */

struct waiting {
    uint64_t operation_id;
    enum cluster_status_operation_state state;
    char line[OPERATION_LINE_SIZE];
    uint64_t shown_ms; /* 0: no line was shown in this state */
};

static int poll_once(struct cli *cli, struct waiting *w)
{
    struct arena arena;
    struct cluster_status_response s;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    int result = operation_status(cli, &arena, &s);
    const struct cluster_status_operation *o =
        result == CLI_DONE ? operation_find(&s, w->operation_id) : NULL;
    enum cluster_status_operation_state state =
        o != NULL ? o->state : CLUSTER_STATUS_OPERATION_STATE_DONE;
    if (state != w->state) w->shown_ms = 0;
    w->state = state;
    if (o != NULL) operation_progress_line(o, w->line);
    arena_close(&arena);
    return result;
}

static void show_progress(struct cli *cli, struct waiting *w)
{
    uint64_t now_ms = loop_now_ms(&cli->loop);
    bool is_due =
        cli->opts->err_width > 0 || w->shown_ms == 0 || now_ms - w->shown_ms >= LOG_LINE_MS;
    if (!is_due || w->line[0] == '\0') return;
    cli_progress(cli, w->line);
    w->shown_ms = now_ms;
}

int operation_wait(struct cli *cli, uint64_t operation_id)
{
    struct waiting w = { .operation_id = operation_id };
    uint64_t until_ms = loop_now_ms(&cli->loop) + cli->timeout_ms;
    do {
        loop_pause(&cli->loop, POLL_MS);
        int failed = poll_once(cli, &w);
        if (failed != CLI_DONE) return failed;
        if (w.state == CLUSTER_STATUS_OPERATION_STATE_CANCELLED)
            return cli_fail(cli, CLI_FAILED, "operation %" PRIu64 " was cancelled", operation_id);
        if (w.state == CLUSTER_STATUS_OPERATION_STATE_HOLDING && w.line[0] != '\0')
            cli_warn(cli, "%s", w.line);
        if (w.state == CLUSTER_STATUS_OPERATION_STATE_HOLDING ||
            w.state == CLUSTER_STATUS_OPERATION_STATE_DONE) {
            cli_progress(cli, NULL);
            return CLI_DONE;
        }
        show_progress(cli, &w);
    } while (loop_now_ms(&cli->loop) < until_ms);
    return cli_fail(cli, CLI_TIMED_OUT,
                    "stopped waiting after %g s, which cancels nothing: %s. To wait longer, run: "
                    "flotilla cluster operations --wait --timeout 24h",
                    (double)cli->timeout_ms / 1000, w.line[0] != '\0' ? w.line : "still running");
}

/* ---- sending ---- */

bool operation_confirm_replicas(struct cli *cli, const char *topic, const char *what, int before,
                                int after)
{
    if (after >= before) return true;
    cli_warn(cli, "%s goes from %d replicas to %d%s", what, before, after,
             after == 1   ? ", so one failed disk loses its records"
             : after == 2 ? ", so it is unavailable whenever one of its brokers is down"
                          : "");
    confirm_foresee(cli);
    return args_is_dry_run(cli->args) ||
           confirm_for_topics(cli, &topic, 1, "Delete the other replicas of %s?", what);
}

static bool is_repeatable(enum admin_command_kind kind)
{
    return kind != ADMIN_COMMAND_KIND_OPERATION_CANCEL &&
           kind != ADMIN_COMMAND_KIND_REASSIGNMENT_CANCEL;
}

/* A command whose outcome was lost with the controller leader is sent again, where that is harmless. */
int operation_ask(struct cli *cli, const struct operation_order *order,
                  struct admin_command_response *r)
{
    struct admin_command_request q = order->request;
    uint64_t until_ms = loop_now_ms(&cli->loop) + cli->timeout_ms;
    struct err err = { { 0 } };
    if (cli_controllers(cli) == NULL) return CLI_USAGE;
    q.timeout_ms = (int32_t)cli->timeout_ms;
    for (;; loop_pause(&cli->loop, POLL_MS)) {
        enum status s =
            admin_command(cli_controllers(cli), &q, cli_patience_ms(cli), &cli->arena, r, &err);
        bool is_lost =
            (s == STATUS_OK ? status_of_code(r->error_code) : s) == STATUS_LEADERSHIP_LOST;
        if (is_lost && is_repeatable(q.kind) && loop_now_ms(&cli->loop) < until_ms) continue;
        if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
        if (r->error_code == 0) return CLI_DONE;
        return cli_fail_with(cli, failure_of_code(r->error_code), order->what, r->error_message);
    }
}

static char *started_text(const struct operation_order *order,
                          const struct admin_command_response *r, const char *undo)
{
    struct text text = { 0 };
    text_add(&text, "%s: %.*s", order->what, (int)r->message.n,
             r->message.n > 0 ? (const char *)r->message.at : "");
    if (r->operation_id != 0) text_add(&text, " (operation %" PRIu64 ")", r->operation_id);
    text_add(&text, "\n");
    if (undo != NULL)
        text_add(&text, "To %s it, run: %s\n", undo == order->undo ? "undo" : "cancel", undo);
    return text_take(&text);
}

int operation_send(struct cli *cli, const struct operation_order *order)
{
    struct admin_command_response r;
    int failed = operation_ask(cli, order, &r);
    if (failed != CLI_DONE) return failed;
    if (r.plan != NULL)
        return cli->is_json ? cli_show(cli, plan_tree(r.plan, r.message), NULL)
                            : cli_print(cli, plan_text(r.plan, r.message));
    const char *undo = r.operation_id != 0 ? order->undo : NULL;
    if (undo != NULL && undo[0] == '\0')
        undo = arena_printf(&cli->arena, "flotilla cluster cancel %" PRIu64, r.operation_id);
    bool waits = args_has(cli->args, "wait");
    if (!cli->is_json) failed = cli_print(cli, started_text(order, &r, undo));
    if (failed == CLI_DONE && waits) failed = operation_wait(cli, r.operation_id);
    if (failed != CLI_DONE) return failed;
    return cli_done(cli,
                    json_pack("{s:o, s:o, s:o, s:s?}", "what",
                              show_text(slice_of_text(order->what)), "message",
                              show_text(r.message), "operation",
                              show_id(r.operation_id != 0 ? (int64_t)r.operation_id : -1), "undo",
                              undo),
                    "%s", waits ? "Finished.\n" : "");
}
