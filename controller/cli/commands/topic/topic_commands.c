/* flotilla topic ...: each asks one of Kafka's admin APIs, or shows the cluster's status. */
#include <stdlib.h>
#include <string.h>

#include "common/config/staging_topic.h"
#include "common/config/text.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/await.h"
#include "controller/cli/client/cli.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/order.h"
#include "controller/cli/client/topic_set.h"
#include "controller/cli/client/topic_status.h"
#include "controller/cli/client/undo.h"
#include "controller/cli/commands/operations/operation_commands.h"
#include "controller/cli/commands/topic/streams_readers.h"
#include "controller/cli/commands/topic/topic_adopt.h"
#include "controller/cli/commands/topic/topic_config.h"
#include "controller/cli/commands/topic/topic_dependents.h"
#include "controller/cli/commands/topic/topic_discard.h"
#include "controller/cli/commands/topic/topic_offsets.h"
#include "controller/cli/commands/topic/topic_restore.h"
#include "controller/cli/commands/topic/topic_show.h"
#include "controller/cli/commands/topic/topic_trim.h"
#include "controller/cli/views/status_view.h"
#include "proto/kafka_error.h"
#include "proto/status_code.h"

/* ---- create ---- */

static const struct option create_options[] = {
    { .name = "partitions",
      .letter = 'p',
      .kind = OPTION_NUMBER,
      .value = "N",
      .min = 1,
      .max = LIMIT_PARTITIONS_PER_TOPIC,
      .help = "number of partitions. Default: the controllers' num.partitions, which is 1 "
              "unless set" },
    { .name = "replication",
      .letter = 'r',
      .kind = OPTION_NUMBER,
      .value = "N",
      .min = -1,
      .max = LIMIT_REPLICATION,
      .help = "replicas per partition, 1 to 5. -1 means 3, or 1 while there are fewer than 3 "
              "brokers; such a topic gains replicas as brokers join. "
              "Use an odd number: 2 replicas tolerate no "
              "broker failure, and 4 tolerate only one, as 3 do. Default: the controllers' "
              "default.replication.factor, which is -1 unless set" },
    { .name = "config",
      .kind = OPTION_TEXT,
      .value = "NAME=VALUE",
      .is_repeatable = 1,
      .help = "a topic setting, by its Kafka name. Can be repeated" },
    { .name = "place",
      .kind = OPTION_TEXT,
      .value = "BROKERS",
      .is_repeatable = 1,
      .help = "brokers for the replicas of one partition, as in 1,2,3; the first is the "
              "preferred leader. Repeat it for each partition, starting with partition 0" },
    { .name = "deliver-to",
      .kind = OPTION_TEXT,
      .value = "TARGET",
      .help =
          "create a staging topic, which holds delayed and half messages and delivers them to "
          "the topic TARGET. It gets TARGET's partition count, and by default its replication" },
    { .name = "check-topic",
      .kind = OPTION_TEXT,
      .value = "TOPIC",
      .help = "with --deliver-to: allow half messages, and send their check requests to TOPIC" },
    { .name = "if-not-exists", .kind = OPTION_FLAG, .help = "succeed if the topic already exists" },
    AWAIT_OPTION("wait until every replica is running, and not only until every partition has a "
                 "leader"),
    { 0 },
};

/* Adds the setting that an option stands for. */
static void add_config(const struct args *args, const char *option, const char *setting,
                       struct create_topics_config_array *configs)
{
    if (!args_has(args, option)) return;
    configs->at[configs->n].name = slice_of_text(setting);
    configs->at[configs->n++].value = slice_of_text(args_text(args, option, NULL));
}

static bool configs_parse(struct cli *cli, struct create_topics_topic *t)
{
    const char *text;
    uint32_t n = 0;
    while (args_repeated(cli->args, "config", n) != NULL) n++;
    create_topics_config_array_init(&t->configs, &cli->arena, n + 2);
    t->configs.n = n;
    add_config(cli->args, "deliver-to", STAGING_DELIVER_TO, &t->configs);
    add_config(cli->args, "check-topic", STAGING_CHECK_TOPIC, &t->configs);
    for (uint32_t i = 0; (text = args_repeated(cli->args, "config", i)) != NULL; i++) {
        struct create_topics_config *c = &t->configs.at[i];
        if (!topic_config_split(text, &c->name, &c->value)) {
            cli_fail(cli, CLI_USAGE, "invalid --config '%s': expected NAME=VALUE", text);
            return false;
        }
        c->value = topic_config_without_unit(&cli->arena, c->name, c->value);
    }
    return true;
}

static bool places_parse(struct cli *cli, struct create_topics_topic *t)
{
    uint32_t n = 0;
    while (args_repeated(cli->args, "place", n) != NULL) n++;
    create_topics_assignment_array_init(&t->assignments, &cli->arena, n);
    for (uint32_t i = 0; i < n; i++) {
        t->assignments.at[i].partition = (int32_t)i;
        if (!order_parse_brokers(cli, "place", args_repeated(cli->args, "place", i),
                                 &t->assignments.at[i].broker_ids))
            return false;
    }
    if (n > 0 && (args_has(cli->args, "partitions") || args_has(cli->args, "replication"))) {
        cli_fail(cli, CLI_USAGE,
                 "--place sets the number of partitions and replicas; remove --partitions and "
                 "--replication");
        return false;
    }
    return true;
}

static int created(struct cli *cli, const char *name, const struct create_topics_topic_result *r)
{
    char id[UUID_TEXT_SIZE];
    uuid_to_text(r->topic_id, id);
    if (args_has(cli->args, "wait")) {
        struct await a = AWAIT_ALL;
        a.topic = name;
        int waited = await_cluster(cli, &a);
        if (waited != CLI_DONE) return waited;
    }
    return cli_done(cli,
                    json_pack("{s:o, s:o, s:i, s:i}", "topic", show_text(r->name), "topic_id",
                              show_uuid(r->topic_id), "partitions", r->num_partitions,
                              "replication", r->replication_factor),
                    "topic %.*s created: %d partition%s, %d replica%s each, id %s\n",
                    (int)r->name.n, (const char *)r->name.at, r->num_partitions,
                    r->num_partitions == 1 ? "" : "s", r->replication_factor,
                    r->replication_factor == 1 ? "" : "s", id);
}

static int create_topic(struct cli *cli, const char *name)
{
    const struct args *args = cli->args;
    struct create_topics_request q;
    struct create_topics_response r;
    struct err err;
    struct controllers *controllers = cli_controllers(cli);
    if (controllers == NULL) return CLI_USAGE;
    create_topics_request_init(&q);
    create_topics_topic_array_init(&q.topics, &cli->arena, 1);
    env_random(cli->loop.env, &q.request_id, sizeof q.request_id);
    struct create_topics_topic *t = &q.topics.at[0];
    t->name = slice_of_text(name);
    t->num_partitions = (int32_t)args_number(args, "partitions", -1);
    t->replication_factor = (int16_t)args_number(args, "replication", -1);
    if (!configs_parse(cli, t) || !places_parse(cli, t)) return CLI_USAGE;
    q.timeout_ms = (int32_t)cli->timeout_ms;
    enum status s =
        admin_create_topics(controllers, &q, cli_patience_ms(cli), &cli->arena, &r, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    if (r.topics.n != 1)
        return cli_fail(cli, CLI_FAILED, "the server's response does not match the request");
    int16_t code = r.topics.at[0].error_code;
    if (code == KAFKA_TOPIC_ALREADY_EXISTS && args_has(args, "if-not-exists"))
        return cli_done(cli, json_pack("{s:s, s:b}", "topic", name, "existed", 1),
                        "topic %s already exists\n", name);
    if (code != 0)
        return cli_fail_with(cli, failure_of_kafka(code), name, r.topics.at[0].error_message);
    return created(cli, name, &r.topics.at[0]);
}

static int run_create(struct cli *cli, const struct args *args)
{
    struct topic_set topics = topic_set_of_arguments(cli);
    /* "create orders 12" is more likely a misplaced number of partitions than two topics. */
    for (size_t i = 1; i < topics.n; i++)
        if (topics.names[i][strspn(topics.names[i], "0123456789")] == '\0')
            return cli_fail(cli, CLI_USAGE,
                            "unexpected argument '%s'; use --partitions, or create a topic of that "
                            "name on its own",
                            topics.names[i]);
    return topic_set_each(cli, &topics, create_topic);
}

/* ---- delete ---- */

static const struct option delete_options[] = {
    { .name = "force",
      .kind = OPTION_FLAG,
      .help = "free the name immediately, without waiting for a majority of each partition's "
              "replicas to close. Brokers that are unreachable now may still accept records for "
              "the old topic, and those records are lost. It needs Alter on the cluster" },
    { .name = "if-exists", .kind = OPTION_FLAG, .help = "succeed if the topic does not exist" },
    AWAIT_OPTION("wait until the name can be used again"),
    TOPIC_SET_REGEX_OPTION,
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    { 0 },
};

/* topic_id zero: whichever topic of that name is being deleted. *was_taken: there was one. */
static int free_name(struct cli *cli, const char *name, struct uuid topic_id, bool *was_taken)
{
    struct admin_command_request q;
    struct admin_command_response r;
    struct err err;
    admin_command_request_init(&q);
    q.kind = ADMIN_COMMAND_KIND_TOPIC_FREE_NAME;
    q.topic = slice_of_text(name);
    q.topic_id = topic_id;
    q.is_forced = true;
    q.is_dry_run = args_is_dry_run(cli->args);
    q.timeout_ms = (int32_t)cli->timeout_ms;
    enum status s =
        admin_command(cli_controllers(cli), &q, cli_patience_ms(cli), &cli->arena, &r, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    *was_taken = status_of_code(r.error_code) != STATUS_NOT_FOUND;
    if (r.error_code == 0 || !*was_taken) return CLI_DONE;
    return cli_fail_with(cli, failure_of_code(r.error_code), name, r.error_message);
}

/* --force takes a second request, which needs more permission than the deletion. This asks for it
 * beforehand, in a form that cannot change anything. */
static int check_may_force(struct cli *cli)
{
    struct admin_command_request q;
    struct admin_command_response r;
    struct err err;
    admin_command_request_init(&q);
    q.kind = ADMIN_COMMAND_KIND_TOPIC_FREE_NAME;
    q.is_dry_run = true;
    q.timeout_ms = (int32_t)cli->timeout_ms;
    enum status s =
        admin_command(cli_controllers(cli), &q, cli_patience_ms(cli), &cli->arena, &r, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    if (status_of_code(r.error_code) != STATUS_DENIED) return CLI_DONE;
    return cli_fail_with(cli, failure_of_code(r.error_code),
                         "nothing was deleted, because --force is not allowed", r.error_message);
}

static int deleted(struct cli *cli, const char *name, struct uuid topic_id)
{
    if (args_is_dry_run(cli->args))
        return dry_run_done(cli,
                            json_pack("{s:s, s:o}", "topic", name, "topic_id", show_uuid(topic_id)),
                            "delete topic %s with all records", name);
    int failed = CLI_DONE;
    if (args_has(cli->args, "wait")) {
        struct await a = AWAIT_ALL;
        a.topic = name;
        a.until_gone = true;
        failed = await_cluster(cli, &a);
    }
    if (failed != CLI_DONE) return failed;
    return cli_done(cli, json_pack("{s:s, s:o}", "topic", name, "topic_id", show_uuid(topic_id)),
                    "topic %s deleted\n", name);
}

static int delete_topic(struct cli *cli, const char *name)
{
    const struct args *args = cli->args;
    struct delete_topics_request q;
    struct delete_topics_response r;
    struct err err;
    struct controllers *controllers = cli_controllers(cli);
    if (controllers == NULL) return CLI_USAGE;
    delete_topics_request_init(&q);
    struct delete_topics_topic topic = { .name = slice_of_text(name) };
    bool is_dry_run = args_is_dry_run(args);
    if (is_dry_run)
        q.preview_names = (struct string_array){ .at = &topic.name, .n = 1 };
    else
        q.topics = (struct delete_topics_topic_array){ .at = &topic, .n = 1 };
    q.timeout_ms = (int32_t)cli->timeout_ms;
    enum status s =
        admin_delete_topics(controllers, &q, cli_patience_ms(cli), &cli->arena, &r, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    if (r.topics.n != 1)
        return cli_fail(cli, CLI_FAILED,
                        is_dry_run
                            ? "this dry run needs a controller leader of version 0.5.0 or later"
                            : "the server's response does not match the request");
    int16_t code = r.topics.at[0].error_code;
    struct uuid topic_id = code == 0 ? r.topics.at[0].topic_id : (struct uuid){ { 0 } };
    if (args_has(args, "force") &&
        ((code == 0 && !is_dry_run) || code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION)) {
        bool was_taken = false;
        int failed = free_name(cli, name, topic_id, &was_taken);
        if (failed != CLI_DONE) return failed;
        if (was_taken) code = 0; /* it may have been deleted before, and its name was not free */
    }
    if (code == KAFKA_UNKNOWN_TOPIC_OR_PARTITION && args_has(args, "if-exists"))
        return cli_done(cli,
                        json_pack("{s:o, s:b}", "topic", show_text(slice_of_text(name)), "existed",
                                  0),
                        "topic %s does not exist\n", cli_name(cli, name));
    if (code != 0)
        return cli_fail_with(cli, failure_of_kafka(code), name, r.topics.at[0].error_message);
    return deleted(cli, name, topic_id);
}

static void note_tiering(const struct describe_configs_config_array *configs, const char *setting,
                         bool *is_tiered)
{
    for (uint32_t i = 0; i < configs->n; i++)
        if (slice_equal_text(configs->at[i].name, setting))
            *is_tiered = slice_equal_text(configs->at[i].value, "true");
}

/* The id tells the deleted topic from one that a running producer creates under its name. */
static int note_restore(struct undo *restore, struct slice topic, struct uuid topic_id,
                        const struct describe_configs_config_array *configs)
{
    struct describe_configs_config_array defaults;
    char id[UUID_TEXT_SIZE];
    bool is_tiered = false;
    int failed = topic_config_own(restore->cli, NULL, &defaults);
    note_tiering(&defaults, "log.remote.storage.enable", &is_tiered);
    note_tiering(configs, "remote.storage.enable", &is_tiered);
    if (!is_tiered) return failed;
    uuid_to_text(topic_id, id);
    undo_command(restore, "topic restore");
    undo_option(restore, "topic-id", slice_of_text(id));
    undo_word(restore, topic);
    return failed;
}

/* Notes nothing for a topic that the user may delete but not describe. */
static int note_recreation(struct cli *cli, const char *name, struct undo *undo,
                           struct undo *restore)
{
    struct slice topic = slice_of_text(name);
    struct cluster_status_response s;
    struct describe_configs_config_array configs;
    struct err err;
    enum status status = STATUS_OK;
    bool is_denied = topic_status_is_restricted(cli);
    if (!is_denied) {
        status = admin_cluster_status(cli_controllers(cli),
                                      &(struct string_array){ .at = &topic, .n = 1 },
                                      cli->timeout_ms, &cli->arena, &s, &err);
        is_denied = status == STATUS_OK && status_of_code(s.error_code) == STATUS_DENIED;
    }
    if (is_denied &&
        topic_status_of_broker(cli, name, cli->timeout_ms, &cli->arena, &s, &err) != STATUS_OK)
        return CLI_DONE;
    if (status != STATUS_OK) return cli_fail_unanswered(cli, status, &err);
    if (s.error_code != 0 || s.partitions.n == 0 || topic_set_is_internal(name)) return CLI_DONE;
    struct uuid id = s.partitions.at[s.partitions.n - 1].topic_id;
    uint32_t partitions = 0;
    for (uint32_t i = 0; i < s.partitions.n; i++) {
        if (s.partitions.at[i].is_deleting) continue;
        id = s.partitions.at[i].topic_id;
        partitions++;
    }
    if (partitions == 0) return CLI_DONE;
    int failed = topic_config_own(cli, name, &configs);
    if (failed != CLI_DONE) return failed;
    undo_command(undo, "topic create");
    undo_format(undo, "partitions", "%u", partitions);
    undo_format(undo, "replication", "%d", status_replication(&s, &id).max);
    for (uint32_t i = 0; i < configs.n; i++)
        undo_format(undo, "config", "%s=%s", arena_text(&cli->arena, configs.at[i].name),
                    configs.at[i].value.n > 0 ? arena_text(&cli->arena, configs.at[i].value) : "");
    undo_word(undo, topic);
    return is_denied ? CLI_DONE : note_restore(restore, topic, id, &configs);
}

static int delete_undoably(struct cli *cli, const char *name)
{
    struct undo undo = { .cli = cli }, restore = { .cli = cli };
    int result = note_recreation(cli, name, &undo, &restore);
    if (result == CLI_DONE) result = delete_topic(cli, name);
    result = undo_finish(
        &restore, result,
        "To restore its uploaded records, within remote.delete_after and from feature level 4:");
    return undo_finish(&undo, result, "To create the topic again, without its records:");
}

static int run_delete(struct cli *cli, const struct args *args)
{
    struct topic_set topics;
    bool has_internal = false;
    if (cli_controllers(cli) == NULL) return CLI_USAGE;
    int failed = topic_set_of_controllers(cli, &topics);
    if (failed == CLI_DONE && args_has(args, "force")) failed = check_may_force(cli);
    if (failed == CLI_DONE) failed = topic_dependents_warn(cli, &topics);
    if (failed != CLI_DONE) return failed;
    if (args_is_dry_run(cli->args)) return topic_set_each(cli, &topics, delete_topic);
    for (size_t i = 0; i < topics.n; i++) has_internal |= topic_set_is_internal(topics.names[i]);
    if (!confirm(cli, "%sDelete %s with all records?",
                 has_internal ? "Internal topics hold the offsets of all consumer groups and the "
                                "state of all transactions. "
                              : "",
                 topic_set_text(cli, &topics)))
        return CLI_FAILED;
    return topic_set_each(cli, &topics, delete_undoably);
}

/* ---- grow ---- */

static const struct option grow_options[] = {
    AWAIT_OPTION("wait until every replica of the new partitions is running"),
    DRY_RUN_OPTION,
    CONFIRM_OPTION,
    { 0 },
};

static int create_partitions(struct cli *cli, const char *name,
                             const struct create_partitions_request *q)
{
    struct create_partitions_response r;
    struct err err;
    enum status s = admin_create_partitions(cli_controllers(cli), q, cli_patience_ms(cli),
                                            &cli->arena, &r, &err);
    if (s != STATUS_OK) return cli_fail_unanswered(cli, s, &err);
    if (r.results.n != 1)
        return cli_fail(cli, CLI_FAILED, "the server's response does not match the request");
    if (r.results.at[0].error_code != 0)
        return cli_fail_with(cli, failure_of_kafka(r.results.at[0].error_code), name,
                             r.results.at[0].error_message);
    return CLI_DONE;
}

static int run_grow(struct cli *cli, const struct args *args)
{
    const char *name = args_positional(args, 0), *count = args_positional(args, 1);
    struct create_partitions_request q;
    char *end;
    if (cli_controllers(cli) == NULL) return CLI_USAGE;
    create_partitions_request_init(&q);
    create_partitions_topic_array_init(&q.topics, &cli->arena, 1);
    struct create_partitions_topic *t = &q.topics.at[0];
    t->name = slice_of_text(name);
    t->assignments.is_null = true;
    long n = strtol(count, &end, 10);
    if (*end != '\0' || n < 1 || n > LIMIT_PARTITIONS_PER_TOPIC)
        return cli_fail(cli, CLI_USAGE, "invalid number of partitions '%s': expected 1 to %d",
                        count, LIMIT_PARTITIONS_PER_TOPIC);
    t->count = (int32_t)n;
    q.timeout_ms = (int32_t)cli->timeout_ms;
    q.validate_only = true;
    int failed = create_partitions(cli, name, &q);
    if (failed != CLI_DONE) return failed;
    json_t *groups = streams_readers_warn(cli, name, t->count);
    if (args_is_dry_run(args))
        return dry_run_done(cli,
                            json_pack("{s:s, s:i, s:o}", "topic", name, "partitions", t->count,
                                      "streams_groups", groups),
                            "grow topic %s to %d partitions", name, t->count);
    bool is_harmless = json_array_size(groups) == 0;
    json_decref(groups);
    if (!is_harmless && !confirm(cli, "Grow topic %s anyway?", name)) return CLI_FAILED;
    q.validate_only = false;
    failed = create_partitions(cli, name, &q);
    if (failed != CLI_DONE) return failed;
    struct await a = AWAIT_ALL;
    a.topic = name;
    a.partitions_min = (uint32_t)t->count;
    failed = args_has(args, "wait") ? await_cluster(cli, &a) : CLI_DONE;
    if (failed != CLI_DONE) return failed;
    return cli_done(cli, json_pack("{s:s, s:i}", "topic", name, "partitions", t->count),
                    "topic %s now has %d partitions\n", name, t->count);
}

/* ---- the table ---- */

const struct command topic_commands[] = {
    { .group = "topic",
      .name = "create",
      .positionals = "TOPIC...",
      .summary = "Create a topic",
      .help =
          "Returns when every partition has a leader and a majority of its replicas is running. The topic\n"
          "can then be written and read. Replicas are spread over machines and racks first, and then\n"
          "placed on the brokers that have the fewest.\n",
      .examples = "# Use the default number of partitions and replicas.\n"
                  "flotilla topic create orders\n"
                  "\n"
                  "# Keep records for a week, or up to 10 GiB per partition.\n"
                  "flotilla topic create orders --partitions 12 --replication 3 \\\n    --config "
                  "retention.ms=604800000 --config retention.bytes=10737418240\n"
                  "\n"
                  "# Hold delayed messages for the topic orders.\n"
                  "flotilla topic create orders.later --deliver-to orders\n"
                  "\n"
                  "# Place two partitions on chosen brokers.\n"
                  "flotilla topic create orders --place 1,2,3 --place 2,3,1\n"
                  "\n"
                  "# Create the topic from a script that may run twice.\n"
                  "flotilla topic create orders --if-not-exists --wait --timeout 1m\n",
      .options = create_options,
      .run = run_create },
    { .group = "topic",
      .name = "list",
      .is_read_only = true,
      .positionals = "[TOPIC...]",
      .summary = "List topics",
      .help =
          "Shows each topic with its number of partitions, and how many of them have no leader, are being\n"
          "worked on, or are degraded. A topic that is being deleted is listed until its last replica has\n"
          "stopped. Without Describe on the cluster, or while no controller responds, it lists what a\n"
          "broker reports to a Kafka client. KIND marks staging topics.\n",
      .examples = "flotilla topic list\n"
                  "flotilla topic list -o json | jq -r '.[].topic'\n",
      .options = topic_list_options,
      .run = topic_list_run },
    { .group = "topic",
      .name = "describe",
      .is_read_only = true,
      .positionals = "[TOPIC...]",
      .summary = "Show a topic's partitions, their replicas and any problems",
      .help =
          "STATE is healthy, working (the controllers are changing the partition), degraded (it serves,\n"
          "but lacks a replica) or unavailable. \"cause\" names the obstacle, and \"next\" says what the\n"
          "controllers will try next and when.\n\nRAFT GROUP and "
          "REPLICA are the ids used in log lines. A replica's directory is named\n"
          "TOPIC_ID-PARTITION-REPLICA.\n"
          "Offsets are as of each broker's last heartbeat. Without TOPIC, all topics are shown.\n",
      .examples = "flotilla topic describe orders\n"
                  "flotilla topic describe orders -o json | jq '.topics[0].partitions[].leader'\n",
      .options = topic_describe_options,
      .run = topic_describe_run },
    { .group = "topic",
      .name = "offsets",
      .is_read_only = true,
      .positionals = "TOPIC...",
      .summary = "Show the start and end offsets of a topic's partitions",
      .help =
          "START is the first offset that can be read, and END is the offset after the last committed\n"
          "record. The partitions' leaders report them, so Describe on the topic is enough. AT is - if\n"
          "every record is older than --at.\n",
      .examples = "flotilla topic offsets orders\n"
                  "flotilla topic offsets orders --at -1h\n",
      .options = topic_offsets_options,
      .run = topic_offsets_run },
    { .group = "topic",
      .name = "delete",
      .positionals = "TOPIC...",
      .summary = "Delete a topic and its records",
      .help =
          "Clients lose access to the topic immediately. Its name can be reused once a majority of each\n"
          "partition's replicas has closed its log, so that no unreachable broker can still accept "
          "records\n"
          "for it. The files are removed after the brokers' erase_grace.\n",
      .examples = "flotilla topic delete orders\n"
                  "flotilla topic delete orders --wait\n"
                  "flotilla topic delete --regex 'test-.*'\n"
                  "# Two of three brokers are permanently lost, and the name is needed now.\n"
                  "flotilla topic delete orders --force\n",
      .options = delete_options,
      .run = run_delete },
    { .group = "topic",
      .name = "trim",
      .positionals = "TOPIC",
      .summary = "Delete a topic's oldest records",
      .help =
          "Moves the start offset of each partition up. The records before it cannot be read again, and\n"
          "their disk space is freed one segment at a time. Later records keep their offsets.\n",
      .examples = "flotilla topic trim orders --to -24h --dry-run\n"
                  "flotilla topic trim orders --partition 3 --to 150000\n"
                  "flotilla topic trim orders --to end\n",
      .options = topic_trim_options,
      .run = topic_trim_run },
    { .group = "topic",
      .name = "grow",
      .positionals = "TOPIC PARTITIONS",
      .summary = "Add partitions to a topic",
      .help =
          "PARTITIONS is the new total. Existing records do not move, so new records with the same key "
          "may\n"
          "go to a different partition. The number of partitions cannot be reduced again.\n"
          "The command asks for confirmation if the change may stop a streams group.\n",
      .examples = "flotilla topic grow orders 24\n"
                  "flotilla topic grow orders 24 --wait\n",
      .options = grow_options,
      .run = run_grow },
    { .group = "topic",
      .name = "replication",
      .positionals = "TOPIC REPLICAS",
      .summary = "Change a topic's number of replicas",
      .help = topic_replication_help,
      .examples = topic_replication_examples,
      .options = topic_replication_options,
      .run = topic_replication_run },
    { .group = "topic",
      .name = "config",
      .is_read_only = true,
      .positionals = "TOPIC...",
      .summary = "Show or change a topic's configuration",
      .help = "Without --set and --unset, shows the effective value and the source of each "
              "setting.\n",
      .examples =
          "flotilla topic config orders\n"
          "flotilla topic config orders --set retention.ms=86400000\n"
          "flotilla topic config orders --unset retention.ms --set retention.bytes=1073741824\n",
      .options = topic_config_options,
      .run = topic_config_run },
    { .group = "topic",
      .name = "adopt",
      .positionals = "TOPIC",
      .summary = "Take back a topic that a recovery of the controllers has missed",
      .help = topic_adopt_help,
      .examples = "flotilla topic adopt orders --id q3Xk0T5uQmKc8m1bJr9d2A --wait\n",
      .options = topic_adopt_options,
      .run = topic_adopt_run },
    { .group = "topic",
      .name = "discard",
      .positionals = "TOPIC_ID",
      .summary = "Erase the leftover replicas of a topic that the metadata lacks",
      .help = topic_discard_help,
      .examples = "flotilla topic discard q3Xk0T5uQmKc8m1bJr9d2A --dry-run\n",
      .options = topic_discard_options,
      .run = topic_discard_run },
    { .group = "topic",
      .name = "restore",
      .positionals = "TOPIC",
      .summary = "Bring a deleted topic or a lost partition back from the bucket",
      .help = topic_restore_help,
      .examples = "flotilla topic restore orders --dry-run\n"
                  "flotilla topic restore orders --partition 3\n"
                  "flotilla topic restore orders --as orders-copy\n",
      .options = topic_restore_options,
      .run = topic_restore_run },
    { 0 },
};
