#include "controller/cli/client/nodes.h"

#include "common/base/assert.h"
#include "controller/cli/client/admin.h"
#include "proto/gen/api.h"
#include "proto/gen/describe_node.h"

enum { NODE_MS = 10000 };

const struct exchange nodes_describe = {
    .api_key = API_DESCRIBE_NODE,
    .is_idempotent = true,
};

struct nodes_outcome nodes_describe_outcome(const void *response)
{
    const struct describe_node_response *r = response;
    return (struct nodes_outcome){ r->error_code, r->error_message, r->node_id };
}

struct round {
    struct cli *cli;
    const struct nodes_question *question;
    uint64_t node_ms;
    int result;
};

static void fail(struct round *r, enum cli_exit exit, const char *text)
{
    r->result = exit;
    if (r->question->on_failure != NULL)
        r->question->on_failure(r->question->arg, text);
    else
        cli_fail(r->cli, exit, "%s", text);
}

static void take_response(struct round *r, const char *role, const void *response)
{
    struct nodes_outcome outcome = r->question->outcome_of(response);
    struct err err;
    if (outcome.error_code == 0) {
        r->question->on_response(r->question->arg, role, response);
        return;
    }
    err_set(&err, "%s %d: %.*s", role, outcome.node_id, (int)outcome.error_message.n,
            outcome.error_message.n > 0 ? (const char *)outcome.error_message.at : "");
    fail(r, CLI_FAILED, err.text);
}

static void ask_broker(struct round *r, struct brokers *b, int32_t node_id)
{
    const struct nodes_question *q = r->question;
    struct arena a;
    struct err err;
    arena_init(&a, LIMIT_FRAME_BYTES + LIMIT_REQUEST_ARENA_BYTES);
    void *response = arena_alloc(&a, exchange_response_bytes(q->exchange));
    ASSERT(response != NULL);
    if (brokers_ask(b, node_id, q->exchange, q->request, r->node_ms, &a, response, &err) ==
        STATUS_OK) {
        take_response(r, "broker", response);
    } else {
        err_wrap(&err, "no response from broker %d", node_id);
        fail(r, CLI_TIMED_OUT, err.text);
    }
    arena_close(&a);
}

static void ask_brokers(struct round *r)
{
    struct cli *cli = r->cli;
    enum cli_exit exit;
    struct int32_array ids;
    int32_t only = r->question->only_broker;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b != NULL)
        exit = (enum cli_exit)brokers_all(b, loop_now_ms(&cli->loop) + cli->timeout_ms, &cli->arena,
                                          &ids);
    if (b == NULL || exit != CLI_DONE) {
        fail(r, exit, "no broker was asked");
        return;
    }
    if (only >= 0) ids = (struct int32_array){ .at = &only, .n = 1 };
    for (uint32_t i = 0; i < ids.n; i++) ask_broker(r, b, ids.at[i]);
}

/* Without a quorum, each controller that runs still names the members. */
static void learn_members(struct round *r, struct controllers *controllers, struct arena *a)
{
    struct controllers_answer answers[CONTROLLERS_ADDRESSES_MAX];
    struct controller_discover_request q = { .node_id = -1 };
    size_t n = controllers_ask_each(controllers, &admin_discover, &q, r->node_ms, a, answers);
    for (size_t i = 0; i < n; i++) {
        const struct controller_discover_response *d = answers[i].response;
        for (uint32_t m = 0; answers[i].status == STATUS_OK && m < d->controllers.n; m++)
            controllers_learn(controllers, d->controllers.at[m].host, d->controllers.at[m].port);
    }
}

/* A controller can be known under two addresses. */
static bool is_repeated(const struct nodes_question *q, const struct controllers_answer *answers,
                        size_t i)
{
    for (size_t j = 0; j < i; j++)
        if (answers[j].status == STATUS_OK && q->outcome_of(answers[j].response).node_id ==
                                                  q->outcome_of(answers[i].response).node_id)
            return true;
    return false;
}

static void ask_controllers(struct round *r)
{
    const struct nodes_question *q = r->question;
    struct controllers_answer answers[CONTROLLERS_ADDRESSES_MAX];
    struct arena a;
    struct controllers *controllers = cli_controllers(r->cli);
    if (controllers == NULL) {
        fail(r, CLI_USAGE, "no controller was asked");
        return;
    }
    arena_init(&a, LIMIT_FRAME_BYTES + LIMIT_REQUEST_ARENA_BYTES);
    learn_members(r, controllers, &a);
    size_t n = controllers_ask_each(controllers, q->exchange, q->request, r->node_ms, &a, answers);
    for (size_t i = 0; i < n; i++) {
        if (answers[i].status != STATUS_OK) {
            err_wrap(&answers[i].err, "no response from the controller at %s", answers[i].address);
            fail(r, CLI_TIMED_OUT, answers[i].err.text);
        } else if (!is_repeated(q, answers, i)) {
            take_response(r, "controller", answers[i].response);
        }
    }
    arena_close(&a);
}

int nodes_ask(struct cli *cli, const struct nodes_question *q)
{
    struct round r = { .cli = cli,
                       .question = q,
                       .node_ms = cli->timeout_ms < NODE_MS ? cli->timeout_ms : NODE_MS };
    if (!q->skips_controllers) ask_controllers(&r);
    if (!q->skips_brokers && r.result != CLI_USAGE) ask_brokers(&r);
    return r.result;
}
