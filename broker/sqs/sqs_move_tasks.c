/* StartMessageMoveTask, ListMessageMoveTasks and CancelMessageMoveTask, which are redrives. A task's
 * handle is its id and the name of its dead-letter queue, in base64. */
#include "broker/sqs/sqs_call.h"
#include "broker/sqs/sqs_text.h"
#include "proto/gen/redrive.h"
#include "proto/redrive_failure.h"

enum { MOVES_PER_SECOND_MAX = 500, TASKS_LISTED_MAX = 10 };

static bool fail_no_resource(struct sqs_request *r, const char *parameter)
{
    return sqs_fail(&r->error, SQS_NO_RESOURCE,
                    "The resource that you specified for the %s parameter doesn't exist.",
                    parameter);
}

/* As in a redrive policy, only the last part counts. */
static bool parse_arn(struct sqs_request *r, const char *parameter, struct slice arn,
                      struct slice *name)
{
    *name = sqs_text_last_part(arn, ':');
    if (!sqs_text_strip_prefix(&(struct slice){ arn.at, arn.n }, "arn:"))
        return sqs_fail_value(&r->error, parameter, arn, "It must be the ARN of a queue");
    return topic_name_is_valid(*name) || fail_no_resource(r, parameter);
}

static bool parse_source(struct sqs_request *r, struct redrive_request *q)
{
    struct slice arn;
    return sqs_json_required_text(r->in, "SourceArn", &arn, &r->error) &&
           parse_arn(r, "SourceArn", arn, &q->name);
}

static bool plan_redrive(struct sqs_request *r, void *arg)
{
    struct redrive_request *q = arg;
    if (q->action == REDRIVE_ACTION_START) {
        uint8_t random[sizeof q->task_id.bytes];
        env_random(exchange_env(r->exchange), random, sizeof random);
        q->task_id = uuid_from_random(random);
    }
    if (q->destination.n > 0) {
        const struct cluster_topic *t = NULL;
        enum kafka_error error = exchange_find_topic(r->exchange, q->destination, &t);
        if (error != KAFKA_NONE && error != KAFKA_UNKNOWN_TOPIC_OR_PARTITION)
            return sqs_fail_kafka(&r->error, error, "look up the destination", SLICE_NULL);
        if (!sqs_topic_is_queue(t)) return fail_no_resource(r, "DestinationArn");
    }
    sqs_call_redrive(r, q);
    return true;
}

/* NULL with the error. `parameter` is what has named the queue. */
static const struct redrive_response *call(struct sqs_request *r, struct redrive_request *q,
                                           const char *parameter)
{
    q->name_kind = REDRIVE_NAME_KIND_DEAD_LETTER_TOPIC;
    if (q->destination.n == 0) q->destination = slice_of_text("");
    sqs_request_set_name(r, q->name);
    if (!sqs_call_run(r, plan_redrive, q)) {
        if (r->error.code == SQS_NO_QUEUE) fail_no_resource(r, parameter);
    } else if (r->calls->error == KAFKA_INVALID_TOPIC) {
        sqs_fail(&r->error, SQS_INVALID_PARAMETER,
                 "Source queue must be configured as a Dead Letter Queue.");
    } else if (r->calls->error == KAFKA_CONCURRENT_TRANSACTIONS) {
        sqs_fail(&r->error, SQS_INVALID_PARAMETER,
                 "There is already a task running. Only one active task is allowed for a source "
                 "queue arn at a given time.");
    } else if (sqs_call_check_all(r)) {
        return r->calls->sent.response;
    }
    return NULL;
}

static void print_handle(struct sqs_request *r, json_t *out, struct uuid id)
{
    size_t n = sizeof id.bytes + strlen(r->name);
    uint8_t *bytes = arena_alloc(&r->arena, n);
    memcpy(bytes, id.bytes, sizeof id.bytes);
    memcpy(bytes + sizeof id.bytes, r->name, n - sizeof id.bytes);
    sqs_json_set_text(out, "TaskHandle", sqs_text_to_base64(&r->arena, slice_of(bytes, n)));
}

bool sqs_start_move_task(struct sqs_request *r)
{
    struct redrive_request q = { .action = REDRIVE_ACTION_START };
    struct slice destination;
    int64_t rate = 0;
    if (!parse_source(r, &q) || !sqs_json_text(r->in, "DestinationArn", &destination, &r->error) ||
        (destination.n > 0 && !parse_arn(r, "DestinationArn", destination, &q.destination)) ||
        !sqs_json_count(r->in, "MaxNumberOfMessagesPerSecond", MOVES_PER_SECOND_MAX, &rate,
                        &r->error))
        return false;
    q.max_per_second = (int32_t)rate;
    if (call(r, &q, "SourceArn") == NULL) return false;
    print_handle(r, r->out, q.task_id);
    return true;
}

static json_t *print_task(struct sqs_request *r, const struct redrive_task *task)
{
    static const char *const statuses[] = { [REDRIVE_STATUS_RUNNING] = "RUNNING",
                                            [REDRIVE_STATUS_COMPLETED] = "COMPLETED",
                                            [REDRIVE_STATUS_CANCELLING] = "CANCELLING",
                                            [REDRIVE_STATUS_CANCELLED] = "CANCELLED",
                                            [REDRIVE_STATUS_FAILED] = "FAILED" };
    const char *prefix = sqs_request_arn_prefix(r);
    json_t *out =
        json_pack("{s:s, s:s+, s:I, s:I, s:I}", "Status", statuses[task->status], "SourceArn",
                  prefix, r->name, "ApproximateNumberOfMessagesMoved", (json_int_t)task->moved,
                  "ApproximateNumberOfMessagesToMove", (json_int_t)task->to_move,
                  "StartedTimestamp", (json_int_t)task->started_ms);
    if (task->status == REDRIVE_STATUS_RUNNING) print_handle(r, out, task->id);
    if (task->destination.n > 0)
        json_object_set_new(out, "DestinationArn",
                            json_sprintf("%s%.*s", prefix, SQS_QUOTE(task->destination)));
    if (task->max_per_second > 0)
        json_object_set_new(out, "MaxNumberOfMessagesPerSecond",
                            json_integer(task->max_per_second));
    if (task->status == REDRIVE_STATUS_FAILED)
        sqs_json_set_text(out, "FailureReason",
                          slice_of_text(redrive_failure_explain(task->failure)));
    return out;
}

bool sqs_list_move_tasks(struct sqs_request *r)
{
    struct redrive_request q = { .action = REDRIVE_ACTION_LIST };
    int64_t max = 1;
    if (!parse_source(r, &q) ||
        !sqs_json_count(r->in, "MaxResults", TASKS_LISTED_MAX, &max, &r->error))
        return false;
    const struct redrive_response *a = call(r, &q, "SourceArn");
    if (a == NULL) return false;
    json_t *results = json_array();
    for (uint32_t i = 0; i < a->tasks.n && i < max; i++)
        json_array_append_new(results, print_task(r, &a->tasks.at[i]));
    json_object_set_new(r->out, "Results", results);
    return true;
}

/* NULL if the response lacks it. */
static const struct redrive_task *find_task(const struct redrive_response *a, struct uuid id)
{
    for (uint32_t i = 0; i < a->tasks.n; i++)
        if (uuid_equal(a->tasks.at[i].id, id)) return &a->tasks.at[i];
    return NULL;
}

/* A task that is already cancelled counts as a success, because SDKs repeat a request without a response. */
bool sqs_cancel_move_task(struct sqs_request *r)
{
    struct redrive_request q = { .action = REDRIVE_ACTION_CANCEL };
    struct slice text;
    if (!sqs_json_required_text(r->in, "TaskHandle", &text, &r->error)) return false;
    struct slice handle = sqs_text_from_base64(&r->arena, text);
    size_t id_bytes = sizeof q.task_id.bytes;
    if (handle.n > id_bytes) q.name = slice_of(handle.at + id_bytes, handle.n - id_bytes);
    if (handle.n <= id_bytes || !topic_name_is_valid(q.name))
        return sqs_fail_value(&r->error, "TaskHandle", text, "No move task has returned it");
    memcpy(q.task_id.bytes, handle.at, id_bytes);
    const struct redrive_response *a = call(r, &q, "TaskHandle");
    if (a == NULL) return false;
    const struct redrive_task *task = find_task(a, q.task_id);
    if (task == NULL) return sqs_fail(&r->error, SQS_NO_RESOURCE, "Task does not exist.");
    if (task->status != REDRIVE_STATUS_CANCELLED && task->status != REDRIVE_STATUS_CANCELLING)
        return sqs_fail(&r->error, SQS_NO_RESOURCE, "Only a running task can be cancelled.");
    json_object_set_new(r->out, "ApproximateNumberOfMessagesMoved", json_integer(task->moved));
    return true;
}
