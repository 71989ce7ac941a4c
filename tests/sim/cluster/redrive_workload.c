/* The invariants of dead letters and redrives:
 *
 * R1  No dead letter and no redrive loses a message or its body.
 * R2  None duplicates a message.
 * R3  A redrive returns every waiting dead letter, and none that is held or deleted.
 * R4  A redrive ends, also after a kill, and returns no message a second time.
 * R5  Failed messages leave their queue on a low disk.
 * R6  After both queues get new groups, a redrive returns exactly the unfinished dead letters.
 * R7  A dead letter returns once, whichever commands choose it, and a deleted message never does. */
#include "tests/sim/cluster/redrive_workload.h"

#include <stdio.h>
#include <stdlib.h>

#include "tests/sim/cluster/flotilla_kafka_private.h"
#include "tests/sim/cluster/share_admin.h"
#include "tests/sim/cluster/sim_http.h"
#include "tests/sim/cluster/sim_operator.h"

#define FAIL(w, ...) kafka_fail((w)->admin, __VA_ARGS__)
#define DEAD_ARN "arn:aws:sqs:x:0:" REDRIVE_DEAD

enum {
    MESSAGES = 30,
    STEP_MS = 20,
    PATIENCE_MS = 180000,
    HOLD_S = 43200,
    LOW_DISK_FREE_BYTES = 900 << 10, /* a little less than low_disk */
};

enum role { FAILER, HOLDER, OPERATOR, ROLES };
enum queue { JOBS, DEAD, QUEUES };
static const char *const queue_names[QUEUES] = { REDRIVE_JOBS, REDRIVE_DEAD };

/* The model. A message's body is its index. */
struct modeled {
    enum { WAITING, HELD, DELETED } state; /* as a dead letter */
    bool is_chosen;                        /* by a command before the last redrive */
    int returns;                           /* in the last redrive */
    char handle[256];                      /* empty unless the judge has it in flight */
};

struct redrive_workload {
    struct flotilla *f;
    struct sim *sim;
    struct kafka *admin;
    struct sim_operator op;
    struct sim_http *requests[ROLES];
    char task_handle[128]; /* of the operator's last start */
    enum { RUNNING, STOPPING, STOPPED } phase;
    uint64_t failures;
    struct modeled messages[MESSAGES];
};

static int draw(const struct redrive_workload *w, int below)
{
    return (int)sim_random(w->sim, (uint64_t)below);
}

static struct sim_http *start(struct redrive_workload *w, const char *operation, json_t *take_body)
{
    char *body = json_dumps(take_body, 0);
    struct sim_http *h =
        sim_http_start(w->f,
                       &(struct sim_http_request){ .broker = 1 + draw(w, flotilla_brokers(w->f)),
                                                   .sqs_operation = operation,
                                                   .body = slice_of_text(body) });
    free(body);
    json_decref(take_body);
    return h;
}

/* Repeats the request while it gets no answer. The caller releases the result. */
static json_t *ask(struct redrive_workload *w, const char *operation, json_t *take_body)
{
    for (uint64_t end_ms = sim_now_ms(w->sim) + PATIENCE_MS;; flotilla_run(w->f, 100)) {
        struct sim_http *h = start(w, operation, json_incref(take_body));
        int status = sim_http_wait(h);
        json_t *body = status == 200 ? json_incref(sim_http_json(h)) : NULL;
        bool may_pass = status == SIM_HTTP_NO_RESPONSE || status == 503;
        if (body == NULL && (!may_pass || sim_now_ms(w->sim) > end_ms))
            FAIL(w, "%s fails with %d: %s", operation, status,
                 may_pass ? "" : json_dumps(sim_http_json(h), 0));
        sim_http_free(h);
        if (body == NULL) continue;
        json_decref(take_body);
        return body;
    }
}

static void tell(struct redrive_workload *w, const char *operation, json_t *take_body)
{
    json_decref(ask(w, operation, take_body));
}

static json_t *receive_of(enum queue queue, int max, int visibility_s)
{
    return json_pack("{s:s, s:i, s:i}", "QueueUrl", queue_names[queue], "MaxNumberOfMessages", max,
                     "VisibilityTimeout", visibility_s);
}

static const char *text_of(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

static struct modeled *message_of(struct redrive_workload *w, const json_t *received)
{
    char *end;
    long i = strtol(text_of(received, "Body"), &end, 10);
    if (end == text_of(received, "Body") || i < 0 || i >= MESSAGES)
        FAIL(w, "R1: a message arrives without its body");
    return &w->messages[i];
}

/* ---- during the faults ---- */

static struct sim_http *act(struct redrive_workload *w, enum role role)
{
    if (role == FAILER) return start(w, "ReceiveMessage", receive_of(JOBS, 1 + draw(w, 10), 0));
    if (role == HOLDER) return start(w, "ReceiveMessage", receive_of(DEAD, 2, draw(w, 3)));
    if (w->task_handle[0] != '\0' && draw(w, 4) == 0)
        return start(w, "CancelMessageMoveTask", json_pack("{s:s}", "TaskHandle", w->task_handle));
    json_t *body = json_pack("{s:s}", "SourceArn", DEAD_ARN);
    if (draw(w, 2) == 0)
        json_object_set_new(body, "MaxNumberOfMessagesPerSecond", json_integer(10 + draw(w, 40)));
    return start(w, "StartMessageMoveTask", body);
}

static void note_response(struct redrive_workload *w, enum role role, const json_t *body)
{
    const json_t *messages = json_object_get(body, "Messages");
    for (size_t i = 0; i < json_array_size(messages); i++)
        (void)message_of(w, json_array_get(messages, i));
    if (role == FAILER) w->failures += json_array_size(messages);
    if (json_object_get(body, "TaskHandle") != NULL)
        snprintf(w->task_handle, sizeof w->task_handle, "%s", text_of(body, "TaskHandle"));
}

static void step(void *arg)
{
    static const int mean_pause_steps[ROLES] = { [FAILER] = 5, [HOLDER] = 25, [OPERATOR] = 20 };
    struct redrive_workload *w = arg;
    bool is_busy = false;
    for (enum role role = 0; role < ROLES; role++) {
        struct sim_http **h = &w->requests[role];
        if (*h != NULL && sim_http_poll(*h) != 0) {
            if (sim_http_poll(*h) == 200) note_response(w, role, sim_http_json(*h));
            sim_http_free(*h);
            *h = NULL;
        }
        if (*h == NULL && w->phase == RUNNING && draw(w, mean_pause_steps[role]) == 0)
            *h = act(w, role);
        is_busy |= *h != NULL;
    }
    if (w->phase == STOPPING && !is_busy)
        w->phase = STOPPED;
    else
        sim_at(w->sim, STEP_MS, step, w);
}

struct redrive_workload *redrive_workload_new(struct flotilla *f)
{
    struct redrive_workload *w = calloc(1, sizeof *w);
    ASSERT(w != NULL);
    w->f = f;
    w->sim = flotilla_sim(f);
    w->admin = kafka_new(f, "redrive-admin", (int[]){ 1, 0 });
    tell(w, "CreateQueue", json_pack("{s:s}", "QueueName", REDRIVE_DEAD));
    flotilla_run(f, 1000);
    tell(w, "CreateQueue",
         json_pack("{s:s, s:{s:s}}", "QueueName", REDRIVE_JOBS, "Attributes", "RedrivePolicy",
                   "{\"maxReceiveCount\":1,\"deadLetterTargetArn\":\"" DEAD_ARN "\"}"));
    flotilla_run(f, 2000);
    for (int i = 0; i < MESSAGES; i++)
        tell(w, "SendMessage",
             json_pack("{s:s, s:o}", "QueueUrl", REDRIVE_JOBS, "MessageBody",
                       json_sprintf("%d", i)));
    step(w);
    return w;
}

void redrive_workload_free(struct redrive_workload *w)
{
    ASSERT(w->phase == STOPPED);
    kafka_free(w->admin);
    free(w);
}

/* ---- judging ---- */

static bool is_redriving(struct redrive_workload *w)
{
    json_t *body = ask(w, "ListMessageMoveTasks",
                       json_pack("{s:s, s:i}", "SourceArn", DEAD_ARN, "MaxResults", 10));
    const json_t *tasks = json_object_get(body, "Results");
    bool is_active = false;
    for (size_t i = 0; i < json_array_size(tasks); i++) {
        const char *status = text_of(json_array_get(tasks, i), "Status");
        is_active |= strcmp(status, "RUNNING") == 0 || strcmp(status, "CANCELLING") == 0;
    }
    json_decref(body);
    return is_active;
}

static long count_of(struct redrive_workload *w, enum queue queue)
{
    static const char *const names[] = { "ApproximateNumberOfMessages",
                                         "ApproximateNumberOfMessagesNotVisible" };
    json_t *body = ask(w, "GetQueueAttributes",
                       json_pack("{s:s, s:[s, s]}", "QueueUrl", queue_names[queue],
                                 "AttributeNames", names[0], names[1]));
    const json_t *counts = json_object_get(body, "Attributes");
    long n =
        strtol(text_of(counts, names[0]), NULL, 10) + strtol(text_of(counts, names[1]), NULL, 10);
    json_decref(body);
    return n;
}

/* Fails what it gets, and counts that. */
static void fail_jobs(struct redrive_workload *w)
{
    json_t *body = ask(w, "ReceiveMessage", receive_of(JOBS, 10, 0));
    const json_t *messages = json_object_get(body, "Messages");
    for (size_t i = 0; i < json_array_size(messages); i++)
        message_of(w, json_array_get(messages, i))->returns++;
    json_decref(body);
}

static void await_dead_letters(struct redrive_workload *w, const char *invariant)
{
    uint64_t end_ms = sim_now_ms(w->sim) + PATIENCE_MS;
    while (is_redriving(w) || count_of(w, JOBS) > 0) {
        if (sim_now_ms(w->sim) > end_ms) FAIL(w, "%s", invariant);
        fail_jobs(w);
        flotilla_run(w->f, 100);
    }
}

/* Takes every dead letter that the model has and that the judge does not hold, and expects no other. */
static void hold_dead_letters(struct redrive_workload *w)
{
    long expected = 0, missing = 0;
    for (const struct modeled *m = w->messages; m < w->messages + MESSAGES; m++) {
        expected += m->state != DELETED;
        missing += m->state == WAITING;
    }
    long n = count_of(w, DEAD);
    if (n != expected)
        FAIL(w, "%s: the queues have %ld messages instead of %ld", n < expected ? "R1" : "R2", n,
             expected);
    for (uint64_t end_ms = sim_now_ms(w->sim) + PATIENCE_MS; missing > 0; flotilla_run(w->f, 100)) {
        if (sim_now_ms(w->sim) > end_ms) FAIL(w, "R1: %ld dead letters never arrive", missing);
        json_t *body = ask(w, "ReceiveMessage", receive_of(DEAD, 10, HOLD_S));
        const json_t *messages = json_object_get(body, "Messages");
        for (size_t i = 0; i < json_array_size(messages); i++, missing--) {
            struct modeled *m = message_of(w, json_array_get(messages, i));
            if (m->state != WAITING) FAIL(w, "R2: message %td exists twice", m - w->messages);
            m->state = HELD;
            snprintf(m->handle, sizeof m->handle, "%s",
                     text_of(json_array_get(messages, i), "ReceiptHandle"));
        }
        json_decref(body);
    }
}

static void release_or_delete_some(struct redrive_workload *w)
{
    for (struct modeled *m = w->messages; m < w->messages + MESSAGES; m++) {
        int choice = draw(w, 4);
        m->returns = 0;
        if (choice == 0) continue;
        json_t *body =
            json_pack("{s:s, s:s}", "QueueUrl", REDRIVE_DEAD, "ReceiptHandle", m->handle);
        m->state = choice == 1 ? DELETED : WAITING;
        if (m->state == WAITING) json_object_set_new(body, "VisibilityTimeout", json_integer(0));
        tell(w, m->state == WAITING ? "ChangeMessageVisibility" : "DeleteMessage", body);
    }
}

/* The caller releases the result. */
static json_t *peek(struct redrive_workload *w, const char *state)
{
    char command[96];
    snprintf(command, sizeof command, "queue peek " REDRIVE_JOBS " --state %s --count %d -o json",
             state, MESSAGES);
    return operator_reads(&w->op, command);
}

static struct modeled *peeked_message(struct redrive_workload *w, const json_t *row)
{
    long i = strtol(text_of(row, "value"), NULL, 10);
    ASSERT(i >= 0 && i < MESSAGES);
    return &w->messages[i];
}

static void delete_message(struct redrive_workload *w, const json_t *row, const char *state)
{
    if (operator_runs(&w->op, "queue delete-message " REDRIVE_JOBS " %s --state %s --yes",
                      text_of(row, "id"), state) != 0)
        FAIL(w, "R7: a deletion fails: %s", w->op.error);
    peeked_message(w, row)->state = DELETED;
    peeked_message(w, row)->is_chosen = true;
}

/* Each command runs twice, like that of a second operator. Only the first must succeed. */
static void move_back(struct redrive_workload *w, const json_t *row)
{
    for (int run = 0; run < 2; run++) {
        int exit = draw(w, 2) == 0
                       ? operator_runs(&w->op, "queue redrive " REDRIVE_JOBS " --id %s --yes",
                                       text_of(row, "id"))
                       : operator_runs(&w->op, "dlq replay " REDRIVE_JOBS " --offset %lld --yes",
                                       json_integer_value(json_object_get(row, "offset")));
        if (exit != 0 && run == 0) FAIL(w, "R7: a chosen dead letter stays: %s", w->op.error);
    }
    peeked_message(w, row)->is_chosen = true;
}

/* Deletes and moves single dead letters, and then deletes some of the messages that have returned. */
static void choose_some(struct redrive_workload *w)
{
    w->op = (struct sim_operator){ .f = w->f, .admin = sysadmin_new(w->f, "redrive-operator") };
    json_t *dead = peek(w, "dead"), *row;
    size_t i;
    json_array_foreach(json_object_get(dead, "messages"), i, row)
    {
        int choice = draw(w, 6);
        if (choice == 0) delete_message(w, row, "dead");
        if (choice > 3 && peeked_message(w, row)->state == WAITING) move_back(w, row);
    }
    json_t *waiting = peek(w, "waiting");
    json_array_foreach(json_object_get(waiting, "messages"), i, row)
    {
        if (draw(w, 3) == 0) delete_message(w, row, "waiting");
    }
    json_decref(waiting);
    json_decref(dead);
    sysadmin_free(w->op.admin);
}

static void set_disks_low(struct redrive_workload *w, bool are_low)
{
    for (int i = 1; i <= flotilla_brokers(w->f); i++) {
        struct sim_disk *d = flotilla_disk(w->f, BROKER(i));
        sim_disk_set_others(d, 0);
        if (are_low)
            sim_disk_set_others(d, sim_disk_options(d)->size_bytes - sim_disk_used(d) -
                                       LOW_DISK_FREE_BYTES);
    }
}

static void await_redrive(struct redrive_workload *w)
{
    for (uint64_t end_ms = sim_now_ms(w->sim) + PATIENCE_MS; is_redriving(w);
         flotilla_run(w->f, 200))
        if (sim_now_ms(w->sim) > end_ms) FAIL(w, "R4: a redrive does not end");
}

/* No receive is in flight during the kill, so the worker sees every message that returns. */
static void redrive_through_a_kill(struct redrive_workload *w)
{
    tell(w, "StartMessageMoveTask",
         json_pack("{s:s, s:i}", "SourceArn", DEAD_ARN, "MaxNumberOfMessagesPerSecond", 10));
    flotilla_run(w->f, (uint64_t)draw(w, 400));
    fail_jobs(w);
    flotilla_run(w->f, 1 + (uint64_t)draw(w, 200));
    fail_jobs(w);
    int leader = flotilla_partition_leader(w->f, queue_names[draw(w, QUEUES)], 0);
    if (leader != 0) {
        flotilla_kill(w->f, BROKER(leader), SIM_POWER_LOSS);
        flotilla_start(w->f, BROKER(leader));
        flotilla_settle(w->f, PATIENCE_MS);
    }
    await_redrive(w);
}

static void rename_group(struct redrive_workload *w, enum queue queue, const char *group)
{
    share_admin_configure_topic(w->admin, queue_names[queue],
                                (const char *const[]){ TOPIC_QUEUE_GROUP, group, NULL });
    flotilla_run(w->f, 2000);
}

static void redrive_after_renames(struct redrive_workload *w)
{
    long expected = 0;
    for (const struct modeled *m = w->messages; m < w->messages + MESSAGES; m++) {
        if (m->state == DELETED) continue;
        tell(w, "ChangeMessageVisibility",
             json_pack("{s:s, s:s, s:i}", "QueueUrl", REDRIVE_DEAD, "ReceiptHandle", m->handle,
                       "VisibilityTimeout", 0));
        expected++;
    }
    rename_group(w, JOBS, "redrive-next-jobs");
    tell(w, "PurgeQueue", json_pack("{s:s}", "QueueUrl", REDRIVE_JOBS));
    rename_group(w, DEAD, "redrive-next-dead");
    tell(w, "StartMessageMoveTask", json_pack("{s:s}", "SourceArn", DEAD_ARN));
    await_redrive(w);
    long returned = count_of(w, JOBS), left = count_of(w, DEAD);
    if (returned != expected || left != 0)
        FAIL(w, "R6: with new groups, %ld of %ld messages return, and %ld stay", returned, expected,
             left);
}

static const char *invariant_of(const struct modeled *m)
{
    if (m->is_chosen) return "R7";
    return m->returns > 1 ? "R4" : "R3";
}

static bool has_stopped(void *arg)
{
    return ((const struct redrive_workload *)arg)->phase == STOPPED;
}

uint64_t redrive_workload_judge(struct redrive_workload *w)
{
    w->phase = STOPPING;
    if (!flotilla_run_until(w->f, has_stopped, w, PATIENCE_MS)) FAIL(w, "a request never ends");
    flotilla_run(w->f, 20000); /* a request that has timed out may still take effect */
    await_dead_letters(w, "R4: a redrive or a dead letter does not end");
    hold_dead_letters(w);
    release_or_delete_some(w);
    choose_some(w);
    redrive_through_a_kill(w);
    set_disks_low(w, true);
    flotilla_run(w->f, 6000);
    await_dead_letters(w, "R5: failed messages stay in their queue on a low disk");
    set_disks_low(w, false);
    for (const struct modeled *m = w->messages; m < w->messages + MESSAGES; m++)
        if (m->returns != (m->state == WAITING))
            FAIL(w, "%s: message %td in state %d returns %d times", invariant_of(m),
                 m - w->messages, m->state, m->returns);
    hold_dead_letters(w);
    flotilla_settle(w->f, PATIENCE_MS);
    redrive_after_renames(w);
    return w->failures > MESSAGES ? w->failures - MESSAGES : 0;
}
