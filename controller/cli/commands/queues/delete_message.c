/* flotilla queue delete-message:
 *
 * 1. Read the message, so that the question shows it.
 * 2. Send its offset and the id of the topic that was read to the brokers, and report their result. */
#include "common/base/feature_level.h"
#include "common/base/queue_names.h"
#include "common/config/staging_topic.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/leader_question.h"
#include "controller/cli/client/share_groups.h"
#include "controller/cli/commands/queues/dead_letters.h"
#include "controller/cli/commands/queues/queue_client.h"
#include "controller/cli/commands/queues/redrive_client.h"
#include "controller/cli/commands/records/record_commands.h"
#include "proto/gen/api.h"
#include "proto/gen/queue.h"
#include "proto/kafka_error.h"

enum { IS_FOUND = -1 }; /* ends a read like a failure */

static const struct exchange queue_api = EXCHANGE(API_QUEUE, 0);

struct deletion {
    struct cli *cli;
    struct brokers *brokers;
    json_t *row;
    const char *name, *group;
    const char *what; /* such as "message 0-17 of jobs" */
    int32_t partition;
    int64_t offset;
    struct uuid topic_id;
    json_t *value; /* its beginning; NULL until the message is found */
};

/* ---- step 1 ---- */

static bool on_record(void *arg, struct consume_range *range, const struct record *record)
{
    struct deletion *x = arg;
    if (record->offset == x->offset &&
        args_number(x->cli->args, "timestamp", record->timestamp_ms) == record->timestamp_ms)
        x->value = dead_letters_preview(record->value);
    return false;
}

static int on_dead_letter(void *arg, const struct dead_letter *d)
{
    struct deletion *x = arg;
    x->topic_id = d->copy_topic_id;
    const char *topic = args_text(x->cli->args, "topic", NULL);
    if (topic == NULL || slice_equal_text(d->topic, topic)) (void)on_record(x, NULL, &d->copy);
    return IS_FOUND;
}

static int read_message(struct deletion *x, struct offsets *topic)
{
    int64_t end = 0;
    if ((uint32_t)x->partition >= topic->place.partitions_n) return CLI_DONE;
    x->topic_id = topic->place.id;
    struct consume_range range = { x->partition, x->offset, x->offset + 1, .skips_trimmed = true };
    int failed = offsets_find(topic, x->partition, TIMESTAMP_LATEST, &end);
    return failed == CLI_DONE && x->offset < end ? consume_ranges(topic, &range, 1, on_record, x)
                                                 : failed;
}

static const char *value_text(const struct deletion *x)
{
    return json_is_string(x->value) ? cli_name(x->cli, json_string_value(x->value)) : "";
}

/* False if the command ends here, with *result. */
static bool is_confirmed(const struct deletion *x, int *result)
{
    struct cli *cli = x->cli;
    const char *value = value_text(x);
    if (x->value == NULL)
        *result = cli_fail(cli, CLI_NOT_FOUND, "there is no %s; see flotilla queue peek", x->what);
    else if (redrive_client_lacks_level(cli, x->brokers, FEATURE_LEVEL_8))
        *result = cli_fail(cli, CLI_FAILED, "deleting a message needs brokers of 0.8.0 or later");
    else if (args_is_dry_run(cli->args))
        *result = dry_run_done(cli, json_pack("{s:O}", "value", x->value), "delete %s (%s)",
                               x->what, value);
    else if (!confirm(cli, "Delete %s (%s)?", x->what, value))
        *result = CLI_FAILED;
    else
        return true;
    return false;
}

/* ---- step 2 ---- */

static int report_deleted(const struct deletion *x)
{
    return cli_done(x->cli,
                    json_pack("{s:o, s:s, s:O}", "queue", show_text(slice_of_text(x->name)), "id",
                              args_positional(x->cli->args, 1), "value", x->value),
                    "deleted %s (%s)\n", x->what, value_text(x));
}

static int delete_dead_letter(struct deletion *x)
{
    const char *topic;
    bool is_sqs = queue_is_sqs(x->row);
    struct dead_letters_owner owner = { x->group, is_sqs ? x->name : NULL };
    struct message_place place = { NULL, x->partition, x->offset };
    int result = dead_letters_read(x->cli, x->brokers, owner, &place, on_dead_letter, x, &topic);
    if ((result != CLI_DONE && result != IS_FOUND) || !is_confirmed(x, &result)) return result;
    struct redrive_request q = { .action = REDRIVE_ACTION_DELETE,
                                 .name = slice_of_text(x->name),
                                 .name_kind = is_sqs ? REDRIVE_NAME_KIND_ANY
                                                     : REDRIVE_NAME_KIND_GROUP_OR_QUEUE,
                                 .task_id = x->topic_id,
                                 .destination = slice_of_text(""),
                                 .partition = x->partition,
                                 .from_offset = x->offset };
    struct redrive_response a;
    result = redrive_client_require(x->cli, x->brokers, &q, &a);
    return result == CLI_DONE ? report_deleted(x) : result;
}

static struct slice message_of(const void *response)
{
    return ((const struct queue_response *)response)->error_message;
}

static int ask_leader(struct deletion *x, struct offsets *topic)
{
    struct cli *cli = x->cli;
    struct queue_item item = { .lease.offset = x->offset };
    struct queue_request q = { .action = QUEUE_ACTION_DELETE_MESSAGE,
                               .topic_id = x->topic_id,
                               .partition = x->partition,
                               .items = { .at = &item, .n = 1 },
                               .group_id =
                                   queue_is_sqs(x->row) ? SLICE_NULL : slice_of_text(x->group) };
    struct queue_response a;
    struct leader_question ask = { x->partition, &queue_api, &q, .message_of = message_of };
    int failed = leader_question_ask(topic, &ask, &a);
    if (failed != CLI_DONE) return failed;
    enum queue_outcome outcome = a.results.n == 1 ? a.results.at->outcome : QUEUE_OUTCOME_INVALID;
    if (outcome == QUEUE_OUTCOME_WAS_MOVING)
        cli_warn(cli, "%s was on its way to another queue, where it may have arrived", x->what);
    if (outcome == QUEUE_OUTCOME_DONE || outcome == QUEUE_OUTCOME_WAS_MOVING)
        return report_deleted(x);
    if (outcome == QUEUE_OUTCOME_NOT_IN_FLIGHT)
        return cli_fail(cli, CLI_NOT_FOUND, "%s is already finished, or has become a dead letter%s",
                        x->what,
                        ask.may_have_run_twice ? "; an earlier attempt may have deleted it" : "");
    return cli_fail(cli, CLI_FAILED, "%s cannot be deleted yet, because it lies behind %s", x->what,
                    outcome == QUEUE_OUTCOME_OUT_OF_REACH ? "65,536 unfinished messages"
                                                          : "an open transaction");
}

static int delete_unfinished(struct deletion *x)
{
    const json_t *topics = json_object_get(x->row, "topics");
    const char *only =
        json_array_size(topics) == 1 ? json_string_value(json_array_get(topics, 0)) : NULL;
    const char *name = queue_is_sqs(x->row) ? x->name : args_text(x->cli->args, "topic", only);
    struct share_reply state;
    if (name == NULL)
        return cli_fail(x->cli, CLI_USAGE, "share group %s reads %zu topics; name one with --topic",
                        cli_name(x->cli, x->name), json_array_size(topics));
    if (!queue_is_sqs(x->row) &&
        share_groups_peek(x->cli, x->brokers, slice_of_text(x->group), slice_of_text(name),
                          x->partition, &state) == KAFKA_GROUP_ID_NOT_FOUND)
        return cli_fail(x->cli, CLI_NOT_FOUND, "the group has not begun to read %s-%d", name,
                        x->partition);
    struct offsets topic;
    int result = offsets_open(&topic, x->cli, x->brokers, name, -1);
    if (result == CLI_DONE) result = read_message(x, &topic);
    if (result == CLI_DONE && is_confirmed(x, &result)) result = ask_leader(x, &topic);
    offsets_close(&topic);
    return result;
}

static int delete_message(struct deletion *x)
{
    struct cli *cli = x->cli;
    const char *state = args_text(cli->args, "state", ""), *id = args_positional(cli->args, 1);
    bool is_dead = strcmp(state, "dead") == 0;
    x->what = arena_printf(&cli->arena, "%s %s of %s", is_dead ? "dead letter" : "message", id,
                           cli_name(cli, x->name));
    if (json_is_true(json_object_get(x->row, "is_mirrored")))
        return cli_fail(cli, CLI_FAILED, "%s is in a mirror's copy; delete it at the source",
                        x->what);
    if (strcmp(state, "delayed") == 0 && !queue_is_fifo(x->row))
        return cli_fail(cli, CLI_USAGE,
                        "a delayed message is in a staging topic; run flotilla staged cancel %s %s",
                        queue_is_sqs(x->row)
                            ? arena_printf(&cli->arena, "%s" SQS_STAGING_SUFFIX, x->name)
                            : "TOPIC",
                        id);
    return is_dead ? delete_dead_letter(x) : delete_unfinished(x);
}

int run_queue_delete_message(struct cli *cli, const struct args *args)
{
    struct deletion x = { .cli = cli, .name = args_positional(args, 0) };
    uint64_t offset;
    if (!staged_id_parse(slice_of_text(args_positional(args, 1)), &x.partition, &offset) ||
        offset >= INT64_MAX / 2)
        return cli_fail(
            cli, CLI_USAGE,
            "invalid ID '%s': expected one that flotilla queue peek has printed, such as 0-17",
            cli_name(cli, args_positional(args, 1)));
    /* Looking for the id in the other states would not do: that message may have just left. */
    if (!args_has(args, "state"))
        return cli_fail(
            cli, CLI_USAGE,
            "missing --state: dead letters and delayed messages have ids of their own, so "
            "give the state in which flotilla queue peek has listed the message");
    x.offset = (int64_t)offset;
    int result = queue_client_find(cli, &x.brokers, &x.row);
    if (result == CLI_DONE) result = queue_client_group(cli, x.brokers, x.row, &x.group);
    if (result == CLI_DONE) result = delete_message(&x);
    json_decref(x.value);
    json_decref(x.row);
    return result;
}
