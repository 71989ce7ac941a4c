/* flotilla queue list, describe, purge and delete. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/queue_names.h"
#include "common/base/time_text.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/queue_rows.h"
#include "controller/cli/client/share_groups.h"
#include "controller/cli/client/stakes.h"
#include "controller/cli/client/subscription_client.h"
#include "controller/cli/commands/group/group_share_report.h"
#include "controller/cli/commands/queues/due_messages.h"
#include "controller/cli/commands/queues/previewed_ends.h"
#include "controller/cli/commands/queues/queue_client.h"
#include "controller/cli/commands/queues/redrive_client.h"
#include "controller/cli/commands/records/record_commands.h"
#include "proto/gen/queue.h"
#include "proto/kafka_error.h"
#include "proto/redrive_failure.h"

/* ---- figures as text ---- */

static const char *count_text(struct cli *cli, const json_t *row, const char *key)
{
    const json_t *n = json_object_get(row, key);
    if (json_is_null(n)) return "unknown";
    if (json_is_real(n)) return arena_printf(&cli->arena, "%.1f", json_real_value(n));
    return arena_printf(&cli->arena, "%" JSON_INTEGER_FORMAT, json_integer_value(n));
}

static const char *age_text(struct cli *cli, const json_t *row)
{
    const json_t *age = json_object_get(row, "oldest_age_ms");
    if (json_is_null(age)) return "unknown";
    if (json_integer_value(age) == 0) return "-";
    return arena_printf(&cli->arena, "%s",
                        duration_text(json_integer_value(age), DURATION_TWO_UNITS).text);
}

static bool lacks_dead_letter_queue(const json_t *row)
{
    return tree_text(row, "dead_letter_queue") == NULL &&
           !json_is_null(json_object_get(row, "dead_letters"));
}

static const char *full_text(const json_t *row)
{
    const char *cause = tree_text(row, "full_of");
    if (cause == NULL) return NULL;
    if (strcmp(cause, "in_flight") == 0) return "full: too many messages are in flight";
    if (strcmp(cause, "key_order") == 0 && queue_is_fifo(row))
        return "full: too many messages wait behind an earlier one of their group";
    if (strcmp(cause, "key_order") == 0) return "full: too many messages wait behind their key";
    if (strcmp(cause, "retries") == 0) return "full: too many messages wait for another attempt";
    if (strcmp(cause, "failed") == 0) return "full: too many failed messages have not moved";
    return "full: other groups hold too many messages of a partition";
}

/* ---- list and describe ---- */

static const struct column columns[] = {
    { "QUEUE", "queue", COLUMN_TEXT },
    { "TYPE", "type", COLUMN_TEXT },
    { "WAITING", "waiting", COLUMN_NUMBER },
    { "IN-FLIGHT", "in_flight", COLUMN_NUMBER },
    { "DELAYED", "delayed", COLUMN_NUMBER },
    { "FAILED", "failed", COLUMN_NUMBER },
    { "OLDEST", "oldest_age_ms", COLUMN_NUMBER },
    { "IN/S", "sent_per_second", COLUMN_NUMBER },
    { "OUT/S", "finished_per_second", COLUMN_NUMBER },
    { "DEAD-LETTERS", "dead_letters", COLUMN_NUMBER },
    { "NOTE", "full_of", COLUMN_PROSE },
    { 0 },
};

static void mark_shared_dead_letter_queues(json_t *rows)
{
    json_t *first_users = json_object();
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        const char *target = tree_text(row, "dead_letter_queue");
        json_t *first = target != NULL ? json_object_get(first_users, target) : NULL;
        json_object_set_new(row, "shares_dead_letter_queue", json_boolean(first != NULL));
        if (first != NULL) json_object_set_new(first, "shares_dead_letter_queue", json_true());
        if (first == NULL && target != NULL) json_object_set(first_users, target, row);
    }
    json_decref(first_users);
}

static void spell_out(struct cli *cli, json_t *row)
{
    json_t *texts = json_object();
    for (const struct column *c = columns; c->heading != NULL; c++)
        if (c->form == COLUMN_NUMBER)
            json_object_set_new(texts, c->key, json_string(count_text(cli, row, c->key)));
    json_object_set_new(texts, "oldest_age_ms", json_string(age_text(cli, row)));
    if (queue_is_fifo(row)) json_object_set_new(texts, "type", json_string("sqs-fifo"));
    if (lacks_dead_letter_queue(row)) json_object_set_new(texts, "dead_letters", json_null());
    if (json_is_true(json_object_get(row, "shares_dead_letter_queue")))
        json_object_set_new(texts, "dead_letters",
                            json_sprintf("%s (shared)", count_text(cli, row, "dead_letters")));
    if (full_text(row) != NULL) json_object_set_new(texts, "full_of", json_string(full_text(row)));
    json_object_update_new(row, texts);
}

int run_queue_list(struct cli *cli, const struct args *args)
{
    enum cli_exit exit;
    json_t *rows;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    int failed = queue_rows_get(cli, b, NULL, &rows);
    if (failed != CLI_DONE) return failed;
    mark_shared_dead_letter_queues(rows);
    for (size_t i = 0; !cli->is_json && i < json_array_size(rows); i++)
        spell_out(cli, json_array_get(rows, i));
    return cli_show(cli, rows, columns);
}

static const char *with_part(struct cli *cli, const json_t *row, const char *key, const char *part,
                             const char *what)
{
    if (json_integer_value(json_object_get(row, part)) == 0) return count_text(cli, row, key);
    return arena_printf(&cli->arena, "%s (%s %s)", count_text(cli, row, key),
                        count_text(cli, row, part), what);
}

static const char *type_text(struct cli *cli, const json_t *row)
{
    if (queue_is_fifo(row)) return "SQS FIFO queue";
    const json_t *topics = json_object_get(row, "topics");
    const char *text = queue_is_sqs(row) ? "SQS queue" : "share group";
    for (size_t i = 0; !queue_is_sqs(row) && i < json_array_size(topics); i++)
        text = arena_printf(&cli->arena, "%s%s%s", text, i == 0 ? " that reads " : ", ",
                            json_string_value(json_array_get(topics, i)));
    return text;
}

static const char *dead_letters_text(struct cli *cli, const json_t *row)
{
    const char *target = tree_text(row, "dead_letter_queue");
    if (target == NULL) return lacks_dead_letter_queue(row) ? "no dead-letter queue" : "unknown";
    const char *text =
        arena_printf(&cli->arena, "%s in %s", count_text(cli, row, "dead_letters"), target);
    if (!json_is_null(json_object_get(row, "max_attempts")))
        text = arena_printf(&cli->arena, "%s, after attempt %s", text,
                            count_text(cli, row, "max_attempts"));
    if (json_integer_value(json_object_get(row, "dead_letters")) == 0) return text;
    return arena_printf(&cli->arena, "%s (from any queue; flotilla dlq list has its own)", text);
}

/* Sets "last_redrive" to the newest task that can have moved the queue's dead letters, or the messages of
 * a dead-letter queue. Returns it as text. */
static const char *add_last_redrive(struct cli *cli, struct brokers *b, json_t *row)
{
    struct redrive_request q = { .action = REDRIVE_ACTION_LIST,
                                 .name = slice_of_text(args_positional(cli->args, 0)),
                                 .name_kind = queue_is_sqs(row) ? REDRIVE_NAME_KIND_ANY
                                                                : REDRIVE_NAME_KIND_GROUP_OR_QUEUE,
                                 .destination = slice_of_text("") };
    struct redrive_response a;
    json_object_set_new(row, "last_redrive", json_null());
    if (!queue_is_sqs(row) && lacks_dead_letter_queue(row)) return "none";
    /* Without those counts a leader may be missing, for which the request would wait. */
    const char *count = lacks_dead_letter_queue(row) ? "waiting" : "dead_letters";
    if (json_is_null(json_object_get(row, count)) ||
        redrive_client_ask(cli, b, &q, &a) != KAFKA_NONE)
        return "unknown";
    for (uint32_t i = 0; i < a.tasks.n; i++) {
        const struct redrive_task *t = &a.tasks.at[i];
        if (a.group_id.n > 0 && t->group_id.n > 0 && !slice_equal(t->group_id, a.group_id))
            continue;
        bool has_failed = t->failure != REDRIVE_FAILURE_NONE;
        const char *status = redrive_status_text(t->status),
                   *failure = redrive_failure_explain(t->failure);
        json_object_set_new(row, "last_redrive",
                            json_pack("{s:s, s:I, s:I, s:I, s:s?}", "status", status, "started_ms",
                                      (json_int_t)t->started_ms, "moved", (json_int_t)t->moved,
                                      "left", (json_int_t)t->left, "failure",
                                      has_failed ? failure : NULL));
        const char *left =
            t->left > 0 ? arena_printf(&cli->arena, ", %" PRId64 " left", t->left) : "";
        return arena_printf(&cli->arena, "%s, %" PRId64 " moved%s%s%s", status, t->moved, left,
                            has_failed ? ". " : "", failure);
    }
    return "none";
}

static bool on_crowding_record(void *arg, struct consume_range *range, const struct record *record)
{
    json_object_set_new(arg, "message_group", show_text(record->key));
    return false;
}

/* The group is the key of its messages, so the user reads it from one of them. Returns a line of text. */
static const char *name_crowding_group(struct cli *cli, struct brokers *b, json_t *row)
{
    json_t *crowd = json_object_get(row, "longest_group");
    if (!json_is_object(crowd)) return "";
    int64_t offset = json_integer_value(json_object_get(crowd, "offset"));
    struct consume_range range = { 0, offset, offset + 1, .skips_trimmed = true };
    struct offsets topic;
    /* It is no error that the user may count the messages, but not read them. */
    const struct cli_opts *opts = cli->opts;
    struct cli_opts quiet = *opts;
    quiet.err = fmemopen(NULL, 1, "w+");
    if (quiet.err != NULL) cli->opts = &quiet;
    if (offsets_open(&topic, cli, b, tree_text(row, "queue"), -1) == CLI_DONE)
        (void)consume_ranges(&topic, &range, 1, on_crowding_record, crowd);
    offsets_close(&topic);
    cli->opts = opts;
    if (quiet.err != NULL) fclose(quiet.err);
    const char *group = tree_text(crowd, "message_group");
    return arena_printf(&cli->arena, "%-14smessage group %s, with at least %s messages\n",
                        json_is_object(json_object_get(row, "held_up_by")) ? "Held up by"
                                                                           : "Most blocked",
                        group != NULL ? cli_name(cli, group) : "(unknown)",
                        count_text(cli, crowd, "messages"));
}

/* Sets "subscriptions", which is null if they are unknown. Returns them as text. */
static const char *add_subscriptions(struct cli *cli, struct brokers *b, json_t *row)
{
    json_t *all = queue_is_sqs(row)
                      ? subscription_rows(cli, b, tree_text(row, "queue"), NULL, cli->timeout_ms)
                      : json_array();
    json_object_set_new(row, "subscriptions", all != NULL ? all : json_null());
    if (json_array_size(all) == 0) return "";
    const char *feed = arena_printf(&cli->arena, "%s" FEED_GROUP_SUFFIX, tree_text(row, "queue"));
    group_share_report_warn(cli, b, slice_of_text(feed));
    char *table = subscription_table(all);
    const char *text = arena_printf(&cli->arena, "\nSubscriptions\n%s", table);
    free(table);
    return text;
}

int run_queue_describe(struct cli *cli, const struct args *args)
{
    struct brokers *b;
    json_t *row;
    int failed = queue_client_find(cli, &b, &row);
    if (failed != CLI_DONE) return failed;
    if (full_text(row) != NULL) cli_warn(cli, "the queue is %s", full_text(row));
    const char *last_redrive = add_last_redrive(cli, b, row);
    const char *crowding = name_crowding_group(cli, b, row);
    const char *subscriptions = add_subscriptions(cli, b, row);
    return cli_done(cli, row,
                    "Queue         %s\nType          %s\nWaiting       %s\nIn flight     %s\n"
                    "Delayed       %s\nFailed        %s\nOldest        %s\n"
                    "Per second    %s in, %s out\nDead letters  %s\nLast redrive  %s\n%s%s",
                    cli_name(cli, args_positional(args, 0)), type_text(cli, row),
                    with_part(cli, row, "waiting", "blocked",
                              queue_is_fifo(row) ? "behind others of their group"
                                                 : "behind their key"),
                    with_part(cli, row, "in_flight", "backing_off", "until a retry"),
                    count_text(cli, row, "delayed"), count_text(cli, row, "failed"),
                    age_text(cli, row), count_text(cli, row, "sent_per_second"),
                    count_text(cli, row, "finished_per_second"), dead_letters_text(cli, row),
                    last_redrive, crowding, subscriptions);
}

/* ---- SQS's operations ---- */

static int run_on_queue(struct cli *cli, struct brokers *b, enum queue_admin_operation operation,
                        const char *name, json_t *ends)
{
    json_t *parameters = json_pack("{s:s, s:O*}", "QueueUrl", name, "FlotillaEnds", ends);
    struct sqs_outcome o = queue_client_run(cli, b, operation, parameters);
    json_decref(parameters);
    return o.exit == CLI_DONE ? CLI_DONE : cli_fail(cli, o.exit, "queue %s: %s", name, o.message);
}

static json_t *name_of(const char *name)
{
    return json_pack("{s:o}", "queue", show_text(slice_of_text(name)));
}

/* ---- purge and delete ---- */

static const char *messages_text(struct cli *cli, const json_t *row)
{
    static const char *const states[] = { "waiting", "in_flight", "failed", "delayed" };
    int64_t n = 0;
    for (size_t i = 0; i < (queue_is_sqs(row) ? 4U : 3U); i++) {
        if (json_is_null(json_object_get(row, states[i]))) return "an unknown number of messages";
        n += json_integer_value(json_object_get(row, states[i]));
    }
    return arena_printf(&cli->arena, "%" PRId64 " message%s", n, n == 1 ? "" : "s");
}

/* The brokers refuse too, but a dry run does not ask them. */
static int check_not_mirrored(struct cli *cli, const char *name, const json_t *row)
{
    if (!json_is_true(json_object_get(row, "is_mirrored"))) return CLI_DONE;
    return cli_fail(cli, CLI_FAILED,
                    "queue %s %s a mirror's copy. Change it at the source, or promote it first.",
                    cli_name(cli, name), queue_is_sqs(row) ? "is" : "reads");
}

static int purge_partition(struct offsets *topic, const char *group, int32_t partition,
                           const json_t *ends)
{
    struct share_reply state;
    if (share_groups_peek(topic->cli, topic->brokers, slice_of_text(group),
                          slice_of_text(topic->topic), partition,
                          &state) == KAFKA_GROUP_ID_NOT_FOUND)
        return cli_fail(topic->cli, CLI_FAILED,
                        "the group has not begun to read %s-%d; use flotilla group reset --to end",
                        topic->topic, partition);
    struct queue_item end = { .lease.offset = previewed_end(ends, topic->topic, partition) };
    struct queue_request q = { .action = QUEUE_ACTION_PURGE_GROUP,
                               .items = { &end, .n = ends != NULL },
                               .topic_id = topic->place.id,
                               .partition = partition,
                               .group_id = slice_of_text(group) };
    struct queue_response a;
    return queue_client_ask_leader(topic, &q, &a);
}

static int purge_group(struct cli *cli, struct brokers *b, const char *group, const json_t *row,
                       const json_t *ends)
{
    const json_t *topics = json_object_get(row, "topics");
    int failed = CLI_DONE;
    for (size_t i = 0; i < json_array_size(topics) && failed == CLI_DONE; i++) {
        struct offsets topic;
        failed = offsets_open(&topic, cli, b, json_string_value(json_array_get(topics, i)), -1);
        for (uint32_t j = 0; failed == CLI_DONE && j < topic.place.partitions_n; j++)
            failed = purge_partition(&topic, group, (int32_t)j, ends);
        offsets_close(&topic);
    }
    return failed;
}

static int check_purge(struct cli *cli, const char *name, const json_t *row)
{
    if (!queue_is_sqs(row) && json_is_null(json_object_get(row, "waiting")))
        return cli_fail(cli, CLI_FAILED,
                        "share group %s may read topics that are offline, or "
                        "hidden from you, so nothing was purged",
                        cli_name(cli, name));
    if (check_not_mirrored(cli, name, row) != CLI_DONE) return CLI_FAILED;
    if (queue_is_fifo(row))
        cli_warn(cli,
                 "purging a FIFO queue deletes all records of its topic, also those that other "
                 "consumer groups and share groups have not read");
    return CLI_DONE;
}

/* With the staging topic of an SQS queue. */
static const char **topics_of(struct cli *cli, const char *name, const json_t *row, size_t *n)
{
    const json_t *listed = json_object_get(row, "topics");
    const char **topics = arena_array(&cli->arena, json_array_size(listed) + 1, sizeof *topics);
    ASSERT(topics != NULL);
    for (*n = 0; *n < json_array_size(listed); ++*n)
        topics[*n] = arena_text(&cli->arena, show_string(json_array_get(listed, *n)));
    if (queue_is_sqs(row))
        topics[(*n)++] = arena_printf(&cli->arena, "%s" SQS_STAGING_SUFFIX, name);
    return topics;
}

static int pin_group(struct cli *cli, struct brokers *b, const char *name, const json_t *row,
                     json_t *ends)
{
    const char *group = queue_is_sqs(row) ? tree_text(row, "group") : name;
    const json_t *topics = json_object_get(row, "topics");
    int failed = CLI_DONE;
    if (ends == NULL || group == NULL) return CLI_DONE;
    for (size_t i = 0; failed == CLI_DONE && i < json_array_size(topics); i++)
        failed = previewed_ends_pin_group(cli, b, group,
                                          json_string_value(json_array_get(topics, i)), ends);
    return failed;
}

static int purge(struct cli *cli, struct brokers *b, const char *name, json_t *row, json_t *ends)
{
    const char *what =
        arena_printf(&cli->arena, "%s%s of %s %s",
                     args_has(cli->args, "ends") || confirm_will_ask(cli) ? "up to " : "",
                     messages_text(cli, row), queue_is_sqs(row) ? "queue" : "share group",
                     cli_name(cli, name));
    json_object_set(row, "ends", ends);
    if (args_is_dry_run(cli->args)) return dry_run_done(cli, json_deep_copy(row), "purge %s", what);
    size_t n = 0;
    const char **topics = topics_of(cli, name, row, &n);
    if (!confirm_for_topics(cli, topics, n, "Purge %s?", what)) return CLI_FAILED;
    if (confirm_will_ask(cli) && pin_group(cli, b, name, row, ends) != CLI_DONE) return CLI_FAILED;
    int failed = queue_is_sqs(row)
                     ? run_on_queue(cli, b, QUEUE_ADMIN_OPERATION_PURGE_QUEUE, name, ends)
                     : purge_group(cli, b, name, row, ends);
    if (failed == CLI_DONE && queue_is_sqs(row)) failed = due_messages_purge(cli, b, name, ends);
    return failed != CLI_DONE ? failed : cli_done(cli, name_of(name), "purged %s\n", what);
}

int run_queue_purge(struct cli *cli, const struct args *args)
{
    const char *name = args_positional(args, 0);
    struct brokers *b;
    json_t *row, *ends = NULL;
    int result = queue_client_find(cli, &b, &row);
    if (result == CLI_DONE) result = check_purge(cli, name, row);
    if (result == CLI_DONE) {
        size_t n = 0;
        const char **topics = topics_of(cli, name, row, &n);
        result = previewed_ends_get(cli, b, topics, n, &ends);
    }
    if (result == CLI_DONE) result = pin_group(cli, b, name, row, ends);
    if (result == CLI_DONE &&
        ends != NULL) { /* count again, to cover all messages below the ends */
        json_decref(row);
        result = queue_client_find(cli, &b, &row);
    }
    if (result == CLI_DONE) result = purge(cli, b, name, row, ends);
    json_decref(ends);
    json_decref(row);
    return result;
}

static int delete_queue(struct cli *cli, struct brokers *b, const char *name, json_t *row)
{
    const char *messages = messages_text(cli, row);
    const char *what = arena_printf(&cli->arena, "queue %s with %s", name, messages);
    json_t *all;
    if (strcmp(messages, "0 messages") != 0)
        stakes_note(cli, name, "queue %s had %s", name, messages);
    if (check_not_mirrored(cli, name, row) != CLI_DONE) return CLI_FAILED;
    int failed = queue_rows_get(cli, b, NULL, &all);
    if (failed != CLI_DONE) return failed;
    json_t *dependents = queue_rows_dependents(cli, all, name);
    json_decref(all);
    json_object_set_new(row, "dependents", dependents);
    if (args_is_dry_run(cli->args))
        return dry_run_done(cli, json_deep_copy(row), "delete %s", what);
    if (!confirm_for_topics(cli, &name, 1, "Delete %s?", what)) return CLI_FAILED;
    if (confirm_will_ask(cli)) { /* the count is as old as the question */
        json_t *present = NULL;
        failed = queue_client_find(cli, &b, &present);
        if (failed == CLI_DONE)
            what = arena_printf(&cli->arena, "queue %s with %s", name, messages_text(cli, present));
        json_decref(present);
        if (failed != CLI_DONE) return failed;
    }
    failed = run_on_queue(cli, b, QUEUE_ADMIN_OPERATION_DELETE_QUEUE, name, NULL);
    if (failed != CLI_DONE) return failed;
    json_t *tree = name_of(name);
    json_object_set(tree, "dependents", dependents);
    return cli_done(cli, tree, "deleted %s\n", what);
}

int run_queue_delete(struct cli *cli, const struct args *args)
{
    struct brokers *b;
    json_t *row;
    int result = queue_client_find(cli, &b, &row);
    if (result == CLI_DONE)
        result = queue_is_sqs(row) ? delete_queue(cli, b, args_positional(args, 0), row)
                                   : run_group_delete(cli, args);
    json_decref(row);
    return result;
}
