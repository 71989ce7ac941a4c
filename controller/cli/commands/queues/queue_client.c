#include "controller/cli/commands/queues/queue_client.h"

#include "common/base/assert.h"
#include "controller/cli/client/group_queues.h"
#include "controller/cli/client/leader_question.h"
#include "controller/cli/client/queue_rows.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"
#include "proto/queue_cause.h"

#define SQS_TYPE "com.amazonaws.sqs#"

enum { ADMIN_REQUEST_MS = 45000 };

static const struct exchange queue_admin = EXCHANGE(API_QUEUE_ADMIN, 0);
static const struct exchange queue_api = EXCHANGE(API_QUEUE, 0);

int queue_client_find(struct cli *cli, struct brokers **b, json_t **out)
{
    enum cli_exit exit;
    json_t *rows;
    const char *name = args_positional(cli->args, 0);
    bool wants_group = args_has(cli->args, "share-group");
    *out = NULL;
    *b = cli_brokers(cli, &exit);
    if (*b == NULL) return exit;
    int failed = queue_rows_get(cli, *b, name, &rows);
    if (failed != CLI_DONE) return failed;
    size_t found = 0;
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        if (queue_is_sqs(row) ? wants_group : args_has(cli->args, "sqs")) continue;
        *out = found++ == 0 ? row : NULL;
    }
    json_incref(*out);
    json_decref(rows);
    if (*out != NULL) return CLI_DONE;
    if (found > 1) {
        (void)cli_fail(
            cli, CLI_USAGE,
            "%s is the name of an SQS queue and of a share group; add --sqs or --share-group",
            cli_name(cli, name));
        return CLI_USAGE;
    }
    (void)cli_fail(cli, CLI_NOT_FOUND,
                   "there is no %s %s that you may see; see flotilla queue list",
                   wants_group ? "share group" : "queue", cli_name(cli, name));
    return CLI_NOT_FOUND;
}

int queue_client_group(struct cli *cli, struct brokers *b, const json_t *row, const char **out)
{
    const char *name = args_positional(cli->args, 0);
    const char *group = queue_is_sqs(row) ? tree_text(row, "group") : name;
    struct topic_config config;
    if (group == NULL) { /* no partition has a leader, or the user may not describe the group */
        config = group_queues_config(cli, b, slice_of_text(name));
        group = config.queue_group;
    }
    *out = arena_text(&cli->arena, slice_of_text(group));
    if (group[0] != '\0') return CLI_DONE;
    return cli_fail(cli, CLI_FAILED,
                    "queue %s has no leader, or you lack the Describe permission on its group",
                    name);
}

static struct slice message_of(const void *response)
{
    return ((const struct queue_response *)response)->error_message;
}

int queue_client_ask_leader(struct offsets *topic, struct queue_request *q,
                            struct queue_response *out)
{
    struct leader_question ask = { q->partition, &queue_api, q, .message_of = message_of };
    return leader_question_ask(topic, &ask, out);
}

static struct sqs_outcome outcome_of(struct cli *cli, const struct queue_admin_response *a)
{
    if (a->http_status == 200)
        return (struct sqs_outcome){ CLI_DONE, .message = arena_text(&cli->arena, a->body) };
    json_t *body = json_loadb((const char *)a->body.at, a->body.n, 0, NULL);
    const char *type = tree_text(body, "__type"), *message = tree_text(body, "message");
    const char *cause = tree_text(body, "cause");
    /* The command is upgraded before the brokers, and those of 0.7.0 name no cause. */
    if (cause == NULL && message != NULL &&
        strstr(message, "Dead letter target does not exist") != NULL)
        cause = QUEUE_CAUSE_NO_DEAD_LETTER_QUEUE;
    struct sqs_outcome o = { a->http_status >= 500 ? CLI_TIMED_OUT : CLI_FAILED,
                             arena_printf(&cli->arena, "%s",
                                          message != NULL ? message : "It failed."),
                             arena_slice(&cli->arena, slice_of_text(cause)) };
    if (slice_equal_text(slice_of_text(type), SQS_TYPE "QueueDoesNotExist")) o.exit = CLI_NOT_FOUND;
    if (slice_equal_text(slice_of_text(type), SQS_TYPE "QueueNameExists")) o.exit = CLI_EXISTS;
    json_decref(body);
    return o;
}

/* Each operation can be repeated at the next broker. */
struct sqs_outcome queue_client_run(struct cli *cli, struct brokers *b,
                                    enum queue_admin_operation operation, const json_t *parameters)
{
    struct int32_array all;
    if (brokers_all(b, loop_now_ms(&cli->loop) + cli->timeout_ms, &cli->arena, &all) != CLI_DONE)
        return (struct sqs_outcome){ CLI_TIMED_OUT, .message = "The request was not sent." };
    size_t size_bytes = json_dumpb(parameters, NULL, 0, 0);
    char *text = arena_alloc(&cli->arena, size_bytes + 1);
    ASSERT(text != NULL);
    json_dumpb(parameters, text, size_bytes, 0);
    struct queue_admin_request q = { operation, slice_of(text, size_bytes) };
    struct sqs_outcome o = { CLI_TIMED_OUT, .message = "No broker responds." };
    for (uint32_t i = 0; i < all.n && o.exit == CLI_TIMED_OUT; i++) {
        struct queue_admin_response a;
        struct err err;
        if (brokers_ask(b, all.at[i], &queue_admin, &q, ADMIN_REQUEST_MS, &cli->arena, &a, &err) !=
            STATUS_OK)
            continue;
        if (a.http_status != 0)
            o = outcome_of(cli, &a);
        else if (a.error_message.n > 0)
            o.message = arena_text(&cli->arena, a.error_message);
        if (a.error_code == KAFKA_INVALID_REQUEST) o.exit = CLI_FAILED;
    }
    return o;
}
