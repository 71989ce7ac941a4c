/* flotilla queue create and config. The settings of an SQS queue are SQS's attributes, and those of a
 * share group are group settings. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/sqs_name.h"
#include "common/base/time_text.h"
#include "common/config/group.h"
#include "common/config/sqs_queue.h"
#include "common/config/topic.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/group_queues.h"
#include "controller/cli/client/stakes.h"
#include "controller/cli/commands/group/group_config.h"
#include "controller/cli/commands/queues/queue_client.h"
#include "proto/kafka_error.h"
#include "proto/queue_cause.h"

enum { DEFAULT_ATTEMPTS = 5, REQUEST_MS = 3000 };

static const struct duration_attribute {
    const char *option, *attribute, *key, *label;
} durations[] = {
    { "visibility-timeout", "VisibilityTimeout", "visibility_timeout_ms", "Visibility timeout" },
    { "delay", "DelaySeconds", "delay_ms", "Delay" },
    { "retention", "MessageRetentionPeriod", "retention_ms", "Retention" },
};
enum { DURATIONS = sizeof durations / sizeof *durations };

/* Of FIFO queues. Each has two values, as the option and as SQS spell them. */
static const struct choice_attribute {
    const char *option, *attribute, *key, *label, *words[2], *values[2];
} choices[] = {
    { "deduplicate-by",
      "ContentBasedDeduplication",
      "deduplicate_by",
      "Deduplicate by",
      { "id", "content" },
      { "false", "true" } },
    { "deduplication-scope",
      "DeduplicationScope",
      "deduplication_scope",
      "Deduplication scope",
      { "queue", "group" },
      { SQS_SCOPE_QUEUE, SQS_SCOPE_GROUP } },
};
enum { CHOICES = sizeof choices / sizeof *choices };

/* ---- attributes ---- */

/* Tools such as Terraform compare the whole ARN, so a change keeps its region and account. */
static int read_arn_prefix(struct cli *cli, struct brokers *b, const char **prefix)
{
    const char *name = args_positional(cli->args, 0);
    json_t *parameters =
        json_pack("{s:s, s:[s]}", "QueueUrl", name, "AttributeNames", "RedrivePolicy");
    struct sqs_outcome o =
        queue_client_run(cli, b, QUEUE_ADMIN_OPERATION_GET_QUEUE_ATTRIBUTES, parameters);
    json_decref(parameters);
    if (o.exit != CLI_DONE) return cli_fail(cli, o.exit, "queue %s: %s", name, o.message);
    json_t *response = json_loads(o.message, 0, NULL);
    const char *text = tree_text(json_object_get(response, "Attributes"), "RedrivePolicy");
    json_t *policy = text != NULL ? json_loads(text, 0, NULL) : NULL;
    const char *arn = tree_text(policy, "deadLetterTargetArn");
    const char *colon = arn != NULL ? strrchr(arn, ':') : NULL;
    if (colon != NULL) *prefix = arena_printf(&cli->arena, "%.*s", (int)(colon + 1 - arn), arn);
    json_decref(policy);
    json_decref(response);
    return CLI_DONE;
}

static bool has_fifo_name(const char *name)
{
    return topic_name_has_fifo_suffix(slice_of_text(name));
}

static int add_choices(struct cli *cli, bool is_fifo, json_t *out)
{
    for (const struct choice_attribute *c = choices; c < choices + CHOICES; c++) {
        const char *word = args_text(cli->args, c->option, NULL);
        if (word == NULL) continue;
        if (!is_fifo)
            return cli_fail(cli, CLI_USAGE, "only a FIFO queue, whose name ends in .fifo, has --%s",
                            c->option);
        json_object_set_new(out, c->attribute,
                            json_string(c->values[strcmp(word, c->words[1]) == 0]));
    }
    /* SQS allows no other limit with this scope. */
    if (slice_equal_text(slice_of_text(tree_text(out, "DeduplicationScope")), SQS_SCOPE_QUEUE))
        json_object_set_new(out, "FifoThroughputLimit", json_string(SQS_LIMIT_PER_QUEUE));
    return CLI_DONE;
}

/* Adds the options' attributes. `b` and `row` are NULL for a new queue. */
static int add_attributes(struct cli *cli, struct brokers *b, const json_t *row, json_t *out)
{
    const struct args *args = cli->args;
    bool is_fifo = row != NULL ? queue_is_fifo(row) : has_fifo_name(args_positional(args, 0));
    if (row == NULL && is_fifo) json_object_set_new(out, "FifoQueue", json_string("true"));
    if (add_choices(cli, is_fifo, out) != CLI_DONE) return CLI_USAGE;
    for (const struct duration_attribute *d = durations; d < durations + DURATIONS; d++) {
        int64_t ms = args_number(args, d->option, -1);
        if (ms == INT64_MAX && row != NULL) json_object_set_new(out, d->attribute, json_string(""));
        if (ms < 0 || ms == INT64_MAX) continue;
        if (ms % 1000 != 0) return cli_fail(cli, CLI_USAGE, "--%s takes whole seconds", d->option);
        json_object_set_new(out, d->attribute, json_sprintf("%" PRId64, ms / 1000));
    }
    if (!args_has(args, "dead-letters") && !args_has(args, "max-attempts")) return CLI_DONE;
    const char *target = args_text(args, "dead-letters", tree_text(row, "dead_letter_queue"));
    if (target == NULL) return cli_fail(cli, CLI_USAGE, "--max-attempts needs --dead-letters");
    if (!topic_name_is_valid(slice_of_text(target)))
        return cli_fail(cli, CLI_USAGE, "--dead-letters takes the name of a queue");
    if (is_fifo && args_has(args, "dead-letters") && !has_fifo_name(target))
        return cli_fail(cli, CLI_USAGE,
                        "the dead-letter queue of a FIFO queue needs a name that ends in .fifo");
    int64_t attempts = tree_number(row, "max_attempts");
    attempts = args_number(args, "max-attempts", attempts > 0 ? attempts : DEFAULT_ATTEMPTS);
    const char *prefix = "arn:aws:sqs:us-east-1:000000000000:";
    int failed = row != NULL ? read_arn_prefix(cli, b, &prefix) : CLI_DONE;
    if (failed != CLI_DONE) return failed;
    json_object_set_new(out, "RedrivePolicy",
                        json_sprintf("{\"deadLetterTargetArn\":\"%s%s\","
                                     "\"maxReceiveCount\":%" PRId64 "}",
                                     prefix, target, attempts));
    return CLI_DONE;
}

static struct sqs_outcome send_attributes(struct cli *cli, struct brokers *b,
                                          enum queue_admin_operation operation, const char *name,
                                          json_t *attributes)
{
    const char *key = operation == QUEUE_ADMIN_OPERATION_CREATE_QUEUE ? "QueueName" : "QueueUrl";
    json_t *parameters =
        json_pack("{s:o, s:O*}", key, show_text(slice_of_text(name)), "Attributes", attributes);
    struct sqs_outcome o = queue_client_run(cli, b, operation, parameters);
    json_decref(parameters);
    return o;
}

/* Creating such a queue again completes it. */
static bool is_unfinished_queue(struct cli *cli, struct brokers *b, struct slice topic)
{
    struct configs_query query = { CONFIG_RESOURCE_TOPIC, topic, .key = SQS_SETTING_CREATING };
    struct describe_configs_result_array r;
    (void)configs_ask(b, BROKERS_ANY, query, REQUEST_MS, &cli->arena, &r, NULL);
    const struct describe_configs_config *mark = configs_find(r.at, SQS_SETTING_CREATING);
    return mark != NULL && mark->source == SOURCE_TOPIC;
}

/* This precedes the request, so that a dry run knows it too. SetQueueAttributes would also accept an
 * unchanged target that is no queue, which would repair nothing. */
static int check_target(struct cli *cli, struct brokers *b, bool is_fifo)
{
    const char *target = args_text(cli->args, "dead-letters", NULL);
    struct slice topic = slice_of_text(target);
    if (target == NULL) return CLI_DONE;
    if (group_queues_is_plain_topic(cli, b, topic) && !is_unfinished_queue(cli, b, topic))
        return cli_fail(cli, CLI_EXISTS,
                        "%s is a topic, and no queue. To make it one, run flotilla topic config %s "
                        "--set " TOPIC_QUEUE_GROUP "=%s" SQS_GROUP_SUFFIX
                        " --set " TOPIC_QUEUE_RETENTION "=true",
                        target, target, target);
    if (is_fifo || !has_fifo_name(target)) return CLI_DONE;
    struct topic_config config = group_queues_config(cli, b, topic);
    if (config.queue_group[0] != '\0' && !config.role.deduplicates) return CLI_DONE;
    return cli_fail(cli, CLI_USAGE, "only a FIFO queue can have a FIFO queue for its dead letters");
}

/* The dead-letter queue is created only once nothing else stops the operation. */
static int write_attributes(struct cli *cli, struct brokers *b,
                            enum queue_admin_operation operation, json_t *attributes)
{
    const char *name = args_positional(cli->args, 0), *subject = name;
    const char *target = args_text(cli->args, "dead-letters", NULL);
    struct sqs_outcome o = send_attributes(cli, b, operation, name, attributes);
    if (target != NULL && slice_equal_text(o.cause, QUEUE_CAUSE_NO_DEAD_LETTER_QUEUE)) {
        json_t *type = has_fifo_name(target) ? json_pack("{s:s}", "FifoQueue", "true") : NULL;
        o = send_attributes(cli, b, QUEUE_ADMIN_OPERATION_CREATE_QUEUE, target, type);
        json_decref(type);
        if (o.exit == CLI_DONE)
            o = send_attributes(cli, b, operation, name, attributes);
        else
            subject = target;
    }
    if (o.exit == CLI_DONE) return CLI_DONE;
    bool differs = slice_equal_text(o.cause, QUEUE_CAUSE_OTHER_ATTRIBUTES);
    return cli_fail(cli, o.exit, "queue %s: %s%s", cli_name(cli, subject), o.message,
                    differs ? ". Change it with flotilla queue config." : "");
}

/* CreateQueue has no dry run, but the controllers can check the creation of the queue's topic. */
static int check_creation(struct cli *cli, struct brokers *b, const char *name)
{
    struct create_topics_topic topic = { .name = slice_of_text(name),
                                         .num_partitions = -1,
                                         .replication_factor = -1 };
    struct create_topics_request q = { .topics = { .at = &topic, .n = 1 },
                                       .timeout_ms = (int32_t)cli->timeout_ms,
                                       .validate_only = true };
    struct create_topics_response r;
    const char *what = arena_printf(&cli->arena, "queue %s", cli_name(cli, name));
    if (group_queues_config(cli, b, topic.name).queue_group[0] != '\0') return CLI_DONE;
    struct slice stem = has_fifo_name(name) && topic.name.n <= SQS_NAME_BYTES_MAX
                            ? queue_name_before(topic.name, TOPIC_FIFO_SUFFIX)
                            : topic.name;
    if (!sqs_name_is_valid(stem))
        return cli_fail(cli, CLI_FAILED,
                        "%s: a name has 1 to %d letters, digits, hyphens and underscores, and may "
                        "end in " TOPIC_FIFO_SUFFIX,
                        what, SQS_NAME_BYTES_MAX);
    int failed = cli_ask(cli, &admin_create_topics_api, &q, &r);
    if (failed != CLI_DONE || r.topics.n != 1) return failed;
    /* That topic may be left from an interrupted creation, which the real run completes. */
    int16_t code = r.topics.at->error_code;
    if (code == KAFKA_NONE || code == KAFKA_TOPIC_ALREADY_EXISTS) return CLI_DONE;
    return cli_fail_with(cli, failure_of_kafka(code), what, r.topics.at->error_message);
}

static int create(struct cli *cli, struct brokers *b, json_t *attributes)
{
    const char *name = args_positional(cli->args, 0);
    const char *target = args_text(cli->args, "dead-letters", NULL);
    int failed = check_target(cli, b, has_fifo_name(name));
    if (failed != CLI_DONE) return failed;
    if (!args_is_dry_run(cli->args))
        return write_attributes(cli, b, QUEUE_ADMIN_OPERATION_CREATE_QUEUE, attributes);
    failed = check_creation(cli, b, name);
    return failed != CLI_DONE || target == NULL ? failed : check_creation(cli, b, target);
}

int run_queue_create(struct cli *cli, const struct args *args)
{
    enum cli_exit exit;
    const char *name = args_positional(args, 0), *target = args_text(args, "dead-letters", NULL);
    json_t *attributes = json_object();
    int failed = add_attributes(cli, NULL, NULL, attributes);
    if (failed == CLI_DONE) {
        struct brokers *b = cli_brokers(cli, &exit);
        failed = b != NULL ? create(cli, b, attributes) : (int)exit;
    }
    json_decref(attributes);
    if (failed != CLI_DONE) return failed;
    json_t *tree = json_pack("{s:o}", "queue", show_text(slice_of_text(name)));
    if (args_is_dry_run(args))
        return dry_run_done(cli, tree, "create queue %s, unless it exists", cli_name(cli, name));
    return cli_done(cli, tree, "queue %s is ready%s%s\n", name,
                    target != NULL ? ", with the dead-letter queue " : "",
                    target != NULL ? target : "");
}

/* ---- showing ---- */

/* SQS reports its longest period also for a queue that has a longer one, or none (-1). */
static int64_t longest_period_ms(struct cli *cli, struct brokers *b, const char *name)
{
    struct topic_config config = group_queues_config(cli, b, slice_of_text(name));
    return config.role.kind == TOPIC_QUEUE ? topic_config_expiry_ms(&config) : SQS_PERIOD_MAX_MS;
}

/* Sets the attributes in *tree, and adds their lines to *text. */
static int describe_attributes(struct cli *cli, struct brokers *b, json_t *tree, const char **text)
{
    const char *name = args_positional(cli->args, 0);
    json_t *parameters =
        json_pack("{s:s, s:[s, s, s, s, s]}", "QueueUrl", name, "AttributeNames",
                  durations[0].attribute, durations[1].attribute, durations[2].attribute,
                  choices[0].attribute, choices[1].attribute);
    struct sqs_outcome o =
        queue_client_run(cli, b, QUEUE_ADMIN_OPERATION_GET_QUEUE_ATTRIBUTES, parameters);
    json_decref(parameters);
    if (o.exit != CLI_DONE) return cli_fail(cli, o.exit, "queue %s: %s", name, o.message);
    json_t *response = json_loads(o.message, 0, NULL);
    for (const struct duration_attribute *d = durations; d < durations + DURATIONS; d++) {
        const char *seconds = tree_text(json_object_get(response, "Attributes"), d->attribute);
        int64_t ms = seconds != NULL ? 1000 * (int64_t)strtol(seconds, NULL, 10) : 0;
        if (ms == SQS_PERIOD_MAX_MS) ms = longest_period_ms(cli, b, name);
        json_object_set_new(tree, d->key, show_id(ms));
        *text = arena_printf(&cli->arena, "%s%-20s%s\n", *text, d->label,
                             ms < 0 ? "until finished" : duration_of(ms).text);
    }
    for (const struct choice_attribute *c = choices; c < choices + CHOICES; c++) {
        const char *value = tree_text(json_object_get(response, "Attributes"), c->attribute);
        if (value == NULL) continue;
        const char *word = c->words[strcmp(value, c->values[1]) == 0];
        json_object_set_new(tree, c->key, json_string(word));
        *text = arena_printf(&cli->arena, "%s%-20s%s\n", *text, c->label, word);
    }
    json_decref(response);
    return CLI_DONE;
}

static int show(struct cli *cli, struct brokers *b, const json_t *row, const char *group)
{
    const char *target = tree_text(row, "dead_letter_queue"), *text = "";
    json_t *attempts = json_object_get(row, "max_attempts"), *settings = NULL, *value;
    json_t *tree = json_pack("{s:O, s:O, s:s?, s:O}", "queue", json_object_get(row, "queue"),
                             "type", json_object_get(row, "type"), "dead_letter_queue", target,
                             "max_attempts", attempts);
    int failed = queue_is_sqs(row) ? describe_attributes(cli, b, tree, &text) : CLI_DONE;
    if (failed == CLI_DONE) failed = group_config_own_settings(cli, b, group, &settings);
    if (failed != CLI_DONE) {
        json_decref(tree);
        return failed;
    }
    text = arena_printf(&cli->arena, "%s%-20s%s\n", text, "Dead-letter queue",
                        target != NULL ? target : "none");
    if (json_is_integer(attempts)) {
        text = arena_printf(&cli->arena, "%s%-20s%" JSON_INTEGER_FORMAT "\n", text, "Attempts",
                            json_integer_value(attempts));
        json_object_del(settings, "share.delivery.count.limit");
    }
    json_object_del(settings, "errors.deadletterqueue.topic.name");
    const char *name;
    json_object_foreach(settings, name, value)
    {
        text = arena_printf(&cli->arena, "%s%s=%s\n", text, name, json_string_value(value));
    }
    json_object_set_new(tree, "settings", settings);
    return cli_done(cli, tree, "%s", text);
}

/* ---- changing ---- */

/* A queue whose settings cannot be read has none, so any period is shorter. */
static bool shortens_period(struct cli *cli, struct brokers *b, int64_t period_ms)
{
    struct topic_config config =
        group_queues_config(cli, b, slice_of_text(args_positional(cli->args, 0)));
    int64_t before_ms = config.queue_group[0] != '\0' ? topic_config_expiry_ms(&config) : -1;
    return before_ms < 0 || period_ms < before_ms;
}

/* A shorter period deletes the older messages at the next retention check. In a plan, their present age
 * does not count, so that a review and the later run agree. */
static bool confirm_expiry(struct cli *cli, struct brokers *b, const json_t *row)
{
    int64_t period_ms = args_number(cli->args, "retention", INT64_MAX);
    int64_t age_ms = tree_number(row, "oldest_age_ms");
    bool is_known = json_is_integer(json_object_get(row, "oldest_age_ms")) && age_ms >= 0;
    bool expires_none_now = is_known && age_ms <= period_ms;
    if (period_ms == INT64_MAX ||
        (cli->step != NULL ? !shortens_period(cli, b, period_ms) : expires_none_now))
        return true;
    const char *age =
        is_known ? arena_printf(&cli->arena, "%s", duration_of(age_ms).text) : "an unknown time";
    if (expires_none_now)
        cli_warn(cli, "messages expire sooner than before, after %s", duration_of(period_ms).text);
    else
        cli_warn(cli, "the oldest message has waited %s; all that are older than %s expire", age,
                 duration_of(period_ms).text);
    stakes_note(cli, "expiry", "the queue had messages that this retention expires");
    confirm_foresee(cli);
    return args_is_dry_run(cli->args) ||
           confirm_for_topics(cli, cli->args->positionals, 1, "Let them expire?");
}

static int check_group_settings(struct cli *cli, const json_t *row,
                                const struct group_change *change)
{
    for (uint32_t i = 0; i < change->configs.n; i++) {
        const struct topic_option *option = topic_option_find(change->configs.at[i].name);
        if (option != NULL && group_option_find(change->configs.at[i].name) == NULL)
            return cli_fail(cli, CLI_USAGE,
                            "%s is a setting of a topic; change it with flotilla topic config %s",
                            option->name, queue_is_sqs(row) ? tree_text(row, "queue") : "TOPIC");
    }
    return CLI_DONE;
}

static int change(struct cli *cli, struct brokers *b, const json_t *row, const char *group,
                  json_t *attributes)
{
    const struct args *args = cli->args;
    const char *name = cli_name(cli, args_positional(args, 0));
    bool removes_target = args_has(args, "no-dead-letters");
    struct group_change rest = { .removes_dead_letters = removes_target && !queue_is_sqs(row) };
    if (removes_target && (args_has(args, "dead-letters") || args_has(args, "max-attempts")))
        return cli_fail(cli, CLI_USAGE,
                        "--no-dead-letters excludes --dead-letters and --max-attempts");
    if (queue_is_sqs(row)) {
        int failed = add_attributes(cli, b, row, attributes);
        if (failed == CLI_DONE) failed = check_target(cli, b, queue_is_fifo(row));
        if (failed != CLI_DONE) return failed;
        rest.queue = args_positional(args, 0);
        rest.subject = arena_printf(&cli->arena, "queue %s", name);
        if (removes_target) json_object_set_new(attributes, "RedrivePolicy", json_string(""));
    } else if (add_choices(cli, false, attributes) != CLI_DONE) {
        return CLI_USAGE;
    } else if (args_has(args, "delay") || args_has(args, "retention")) {
        return cli_fail(
            cli, CLI_USAGE,
            "%s is a share group, and only an SQS queue has --delay and --retention; see flotilla topic config",
            name);
    } else {
        rest.dead_letters = args_text(args, "dead-letters", NULL);
        rest.attempts = args_number(args, "max-attempts", 0);
        if (rest.attempts > 0 && rest.dead_letters == NULL &&
            tree_text(row, "dead_letter_queue") == NULL)
            return cli_fail(cli, CLI_USAGE, "--max-attempts needs --dead-letters");
        if (args_number(args, "visibility-timeout", -1) == 0)
            return cli_fail(cli, CLI_USAGE,
                            "the --visibility-timeout of a share group cannot be 0");
        rest.lock_ms = args_number(args, "visibility-timeout", 0);
    }
    if (group_change_plan(cli, &rest) != CLI_DONE ||
        check_group_settings(cli, row, &rest) != CLI_DONE)
        return CLI_USAGE;
    if (!confirm_expiry(cli, b, row)) return CLI_FAILED;
    int failed = rest.configs.n > 0 ? group_change_apply(cli, b, group, &rest) : CLI_DONE;
    if (failed == CLI_DONE && args_is_dry_run(args))
        return dry_run_done(cli, json_deep_copy(row), "change queue %s", name);
    if (failed == CLI_DONE && json_object_size(attributes) > 0)
        failed = write_attributes(cli, b, QUEUE_ADMIN_OPERATION_SET_QUEUE_ATTRIBUTES, attributes);
    if (failed != CLI_DONE) return failed;
    return cli_done(cli, json_pack("{s:O}", "queue", json_object_get(row, "queue")),
                    "changed queue %s\n", name);
}

int run_queue_config(struct cli *cli, const struct args *args)
{
    static const char *const changes[] = {
        "dead-letters", "no-dead-letters", "max-attempts",       "visibility-timeout",
        "delay",        "retention",       "lag-limit",          "set",
        "unset",        "deduplicate-by",  "deduplication-scope"
    };
    struct brokers *b;
    json_t *row;
    const char *group;
    bool is_change = false;
    for (size_t i = 0; i < sizeof changes / sizeof *changes; i++)
        is_change |= args_has(args, changes[i]);
    int result = queue_client_find(cli, &b, &row);
    if (result == CLI_DONE) result = queue_client_group(cli, b, row, &group);
    json_t *attributes = json_object();
    if (result == CLI_DONE)
        result = is_change ? change(cli, b, row, group, attributes) : show(cli, b, row, group);
    json_decref(attributes);
    json_decref(row);
    return result;
}
