/* What the scripted tests share in which an operator runs a primary and its standby with the real CLI.
 * Include it after cmocka.h. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_STANDBY_STORY_H
#define FLOTILLA_TESTS_SIM_CLUSTER_STANDBY_STORY_H

#include "tests/sim/cluster/mirror_offsets.h"
#include "tests/sim/cluster/schema_story.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/sim_operator.h"

#define PRIMARY SOURCE
#define STANDBY TARGET
#define CREATE_STANDBY                                                                             \
    "mirror create m " SOURCE_PREFIX "broker1:9092 --standby --wait --timeout 90s"
#define PROMOTE "mirror promote m --wait --yes --timeout 90s"
#define RETURN                                                                                     \
    "mirror return m --to " SOURCE_PREFIX "controller1:9190 --tails /tails --yes --timeout 90s"

static inline void require(struct served_cluster *c, const char *command)
{
    struct sim_operator op = { c->f, .admin = c->admin };
    if (operator_runs(&op, "%s", command) != 0) fail_msg("%s: %s", command, op.error);
}

/* Waits for that without any remedy. */
static inline void await_passed_check(void)
{
    struct sim_operator op = { STANDBY->f, .admin = STANDBY->admin };
    uint64_t deadline_ms = now_ms() + PATIENCE_MS;
    while (operator_runs(&op, "mirror status m --check --max-age 30s") != 0) {
        if (now_ms() > deadline_ms) fail_msg("the check keeps failing: %s", op.error);
        flotilla_run(STANDBY->f, 1000);
    }
}

/* Retries a server error as an SDK does, and requires success. `more` has further members of the
 * request, each after a comma. The caller releases the response. */
static inline json_t *sqs_ask(struct served_cluster *c, const char *operation, const char *queue,
                              const char *more)
{
    const char *key = strcmp(operation, "CreateQueue") == 0 ? "QueueName" : "QueueUrl";
    const struct sim_http_request q = { .broker = 1,
                                        .sqs_operation = operation,
                                        .body = slice_of_text(
                                            TEXT("{\"%s\":\"%s\"%s}", key, queue, more)) };
    for (int attempt = 1;; attempt++) {
        struct sim_http *h = sim_http_start(c->f, &q);
        int status = sim_http_wait(h);
        json_t *response = json_incref(sim_http_json(h));
        sim_http_free(h);
        if (status == 200) return response;
        if (status < 500 || attempt == 10)
            fail_msg("%s of %s: %s", operation, queue, json_dumps(response, 0));
        json_decref(response);
        flotilla_run(c->f, 1000);
    }
}

static inline void sqs_do(struct served_cluster *c, const char *operation, const char *queue)
{
    json_decref(sqs_ask(c, operation, queue, ""));
}

static inline void sqs_send(struct served_cluster *c, const char *queue, const char *body)
{
    json_decref(sqs_ask(c, "SendMessage", queue, TEXT(",\"MessageBody\":\"%s\"", body)));
}

enum sqs_outcome { SQS_FINISHED, SQS_STILL_RUNNING /* for twelve hours */ };

/* Receives one message, and returns its body. It is "" if none has come within two seconds. */
static inline const char *sqs_work(struct served_cluster *c, const char *queue,
                                   enum sqs_outcome outcome)
{
    json_t *response =
        sqs_ask(c, "ReceiveMessage", queue, ",\"WaitTimeSeconds\":2,\"VisibilityTimeout\":43200");
    const json_t *message = json_array_get(json_object_get(response, "Messages"), 0);
    const char *body =
        TEXT("%s", message != NULL ? json_string_value(json_object_get(message, "Body")) : "");
    if (message != NULL && outcome == SQS_FINISHED)
        json_decref(sqs_ask(c, "DeleteMessage", queue,
                            TEXT(",\"ReceiptHandle\":\"%s\"",
                                 json_string_value(json_object_get(message, "ReceiptHandle")))));
    json_decref(response);
    return body;
}

static inline bool has_topic(struct served_cluster *c, const char *name)
{
    return cluster_topic_by_name(flotilla_broker(c->f, 1)->cluster, slice_of_text(name)) != NULL;
}

#endif
