/* flotilla notify test: has every controller open a test alert, and then close it. */
#include "controller/cli/client/nodes.h"
#include "proto/gen/api.h"
#include "proto/gen/test_notifications.h"

enum { DEFAULT_HOLD_MS = 10000 };

static const struct exchange test_notifications = {
    .api_key = API_TEST_NOTIFICATIONS,
    .is_idempotent = true,
    .is_awaited = true, /* a receiver may take eight seconds */
};

static const struct column columns[] = {
    { "CONTROLLER", "node_id", COLUMN_NUMBER },
    { "RECEIVER", "receiver", COLUMN_TEXT },
    { "ALERT", "state", COLUMN_TEXT },
    { "RESULT", "outcome", COLUMN_PROSE },
    { 0 },
};

struct test {
    struct test_notifications_request request;
    json_t *rows;
    size_t responses, undelivered;
    struct test_notifications_response first; /* without its arrays and texts */
    int32_t differing_id;                     /* -1: all files are like that of `first` */
};

static struct nodes_outcome outcome_of(const void *response)
{
    const struct test_notifications_response *r = response;
    return (struct nodes_outcome){ r->error_code, r->error_message, r->node_id };
}

static void add_rows(void *arg, const char *role, const void *response)
{
    struct test *t = arg;
    const struct test_notifications_response *r = response;
    if (t->responses++ == 0) t->first = *r;
    if (r->file_digest != t->first.file_digest) t->differing_id = r->node_id;
    for (uint32_t i = 0; i < r->results.n; i++) {
        const struct test_notifications_result *x = &r->results.at[i];
        t->undelivered += !x->is_delivered;
        json_array_append_new(t->rows,
                              json_pack("{s:i, s:o, s:s, s:b, s:o}", "node_id", r->node_id,
                                        "receiver", show_text(x->receiver), "state",
                                        t->request.closes ? "closed" : "open", "is_delivered",
                                        x->is_delivered, "outcome", show_text(x->outcome)));
    }
}

/* A controller that has failed to open its alert has been reported already. */
static void ignore_failure(void *arg, const char *text)
{
}

int run_notify_test(struct cli *cli, const struct args *args)
{
    struct test t = { .rows = json_array(), .differing_id = -1 };
    t.request.hold_ms = (uint32_t)args_number(args, "hold", DEFAULT_HOLD_MS);
    struct nodes_question question = { .exchange = &test_notifications,
                                       .request = &t.request,
                                       .outcome_of = outcome_of,
                                       .skips_brokers = true,
                                       .on_response = add_rows,
                                       .arg = &t };
    int failed = nodes_ask(cli, &question);
    if (t.responses == 0) {
        json_decref(t.rows);
        return failed;
    }
    cli_progress(cli, "the test alert is open");
    loop_sleep(&cli->loop, t.request.hold_ms);
    cli_progress(cli, NULL);
    t.request.closes = true;
    if (failed != CLI_DONE) question.on_failure = ignore_failure;
    int not_closed = nodes_ask(cli, &question), shown = cli_show(cli, t.rows, columns);
    if (failed == CLI_DONE) failed = not_closed != CLI_DONE ? not_closed : shown;
    if (!t.first.has_heartbeat)
        cli_warn(cli, "notify.file has no heartbeat, so nothing reports that the cluster is down");
    if (t.differing_id >= 0)
        failed = cli_fail(cli, CLI_FAILED, "notify.file differs between the controllers %d and %d",
                          t.first.node_id, t.differing_id);
    if (t.undelivered > 0)
        failed = cli_fail(cli, CLI_FAILED,
                          "%zu requests have failed; check the receiver's url and secret, and the "
                          "controller's network",
                          t.undelivered);
    return failed;
}
