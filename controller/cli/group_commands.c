/* flotilla group ...: each asks the broker that coordinates the consumer group, as any Kafka client does. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "common/config/text.h"
#include "controller/cli/escape.h"
#include "controller/cli/group_view.h"
#include "controller/cli/groups.h"
#include "controller/cli/offsets.h"
#include "proto/gen/api.h"
#include "proto/gen/consumer_group_describe.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/list_groups.h"
#include "proto/gen/offset_commit.h"
#include "proto/kafka_error.h"

enum { REQUEST_MS = 10000, PAUSE_MS = 100, ENDS_MS = 3000 };

#define EXCHANGE(key, v, name)                                                                     \
    { .api_key = (key), .version = (v), .request = name "_request", .response = name "_response" }

static const struct exchange list_groups = EXCHANGE(API_LIST_GROUPS, 5, "list_groups");
static const struct exchange describe_groups = EXCHANGE(API_DESCRIBE_GROUPS, 5, "describe_groups");
static const struct exchange consumer_group_describe =
    EXCHANGE(API_CONSUMER_GROUP_DESCRIBE, 0, "consumer_group_describe");
static const struct exchange delete_groups = EXCHANGE(API_DELETE_GROUPS, 2, "delete_groups");
static const struct exchange offset_fetch = EXCHANGE(API_OFFSET_FETCH, 8, "offset_fetch");
static const struct exchange offset_commit = EXCHANGE(API_OFFSET_COMMIT, 8, "offset_commit");

/* ---- list ---- */

static const struct column list_columns[] = {
    { "GROUP", "group", COLUMN_TEXT },
    { "STATE", "state", COLUMN_TEXT },
    { "TYPE", "type", COLUMN_TEXT },
    { "PROTOCOL", "protocol_type", COLUMN_TEXT },
    { "COORDINATOR", "coordinator", COLUMN_NUMBER },
    { 0 },
};

/* Again while it is no coordinator yet, or no more, of some that it may have. */
static int ask_for_list(struct cli *cli, struct brokers *b, int32_t broker, uint64_t until_ms,
                        struct list_groups_response *r)
{
    struct list_groups_request q;
    struct err err;
    list_groups_request_init(&q);
    while (brokers_ask(b, broker, &list_groups, &q, REQUEST_MS, &cli->arena, r, &err) ==
           STATUS_OK) {
        if (r->error_code == 0) return CLI_DONE;
        err_set(&err, "broker %d: %s", broker, failure_of_kafka(r->error_code).text);
        if (!failure_is_passing(r->error_code) || loop_now_ms(&cli->loop) > until_ms) break;
        loop_sleep(&cli->loop, PAUSE_MS);
    }
    return cli_fail(cli, CLI_TIMED_OUT, "%s; cannot list the consumer groups of this broker",
                    err.text);
}

static int list_of(struct cli *cli, struct brokers *b, int32_t broker, uint64_t until_ms,
                   json_t *rows)
{
    struct list_groups_response r;
    int failed = ask_for_list(cli, b, broker, until_ms, &r);
    if (failed != CLI_DONE) return failed;
    for (uint32_t i = 0; i < r.groups.n; i++) {
        const struct list_groups_group *g = &r.groups.at[i];
        json_array_append_new(rows,
                              json_pack("{s:o, s:o, s:o, s:o, s:i}", "group",
                                        show_text(g->group_id), "state", show_text(g->group_state),
                                        "type", show_text(g->group_type), "protocol_type",
                                        g->protocol_type.n > 0 ? show_text(g->protocol_type)
                                                               : json_null(),
                                        "coordinator", broker));
    }
    return CLI_DONE;
}

static int run_list(struct cli *cli, const struct args *args)
{
    enum cli_exit exit;
    struct int32_array brokers;
    struct topic_place place;
    struct err err;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    uint64_t until_ms = loop_now_ms(&cli->loop) + cli->timeout_ms;
    if (!brokers_see(b, CONSUMER_OFFSETS_TOPIC, until_ms, &cli->arena, &place, &err))
        return cli_fail(cli, CLI_TIMED_OUT, "cannot list all consumer groups: %s: %s",
                        CONSUMER_OFFSETS_TOPIC, err.text);
    int failed = brokers_all(b, until_ms, &cli->arena, &brokers);
    json_t *rows = json_array();
    for (uint32_t i = 0; failed == CLI_DONE && i < brokers.n; i++)
        failed = list_of(cli, b, brokers.at[i], until_ms, rows);
    if (failed == CLI_DONE) return cli_show(cli, show_sorted(rows, "group"), list_columns);
    json_decref(rows);
    return failed;
}

/* ---- describe ---- */

static int16_t described_code(const void *response)
{
    const struct describe_groups_response *r = response;
    return r->groups.n == 1 ? r->groups.at[0].error_code : KAFKA_INVALID_REQUEST;
}

static int16_t modern_code(const void *response)
{
    const struct consumer_group_describe_response *r = response;
    return r->groups.n == 1 ? r->groups.at[0].error_code : KAFKA_INVALID_REQUEST;
}

static int16_t fetched_code(const void *response)
{
    const struct offset_fetch_response *r = response;
    return r->groups.n == 1 ? r->groups.at[0].error_code : KAFKA_INVALID_REQUEST;
}

/* The consumer group, what it has committed, and who coordinates it. */
struct described {
    struct group_facts group;
    struct group_lines lines;
    int32_t coordinator;
};

static int too_large(struct cli *cli, const char *name)
{
    return cli_fail(cli, CLI_FAILED,
                    "consumer group %s is too large to describe within this "
                    "command's memory limit",
                    name);
}

static int describe_modern(struct cli *cli, struct brokers *b, const char *name,
                           struct described *out)
{
    struct slice id = slice_of_text(name);
    struct consumer_group_describe_request q;
    struct consumer_group_describe_response r;
    consumer_group_describe_request_init(&q);
    q.group_ids = (struct string_array){ .at = &id, .n = 1 };
    struct group_question ask = { name, &consumer_group_describe, &q, modern_code };
    int failed = groups_ask(cli, b, &ask, &r, &out->coordinator);
    if (failed != CLI_DONE) return failed;
    return group_facts_of_modern(&r.groups.at[0], &cli->arena, &out->group) ? CLI_DONE
                                                                            : too_large(cli, name);
}

/* "Dead" is the answer about those that speak another protocol than the classic one, too. */
static int describe_members(struct cli *cli, struct brokers *b, const char *name,
                            struct described *out)
{
    struct slice id = slice_of_text(name);
    struct describe_groups_request q;
    struct describe_groups_response r;
    describe_groups_request_init(&q);
    q.groups = (struct string_array){ .at = &id, .n = 1 };
    struct group_question ask = { name, &describe_groups, &q, described_code };
    int failed = groups_ask(cli, b, &ask, &r, &out->coordinator);
    if (failed != CLI_DONE) return failed;
    if (slice_equal_text(r.groups.at[0].group_state, "Dead"))
        return describe_modern(cli, b, name, out);
    return group_facts_of_classic(&r.groups.at[0], &cli->arena, &out->group) ? CLI_DONE
                                                                             : too_large(cli, name);
}

static int describe(struct cli *cli, struct brokers *b, const char *name, struct described *out)
{
    struct offset_fetch_request q;
    struct offset_fetch_response r;
    struct offset_fetch_group group;
    int failed = describe_members(cli, b, name, out);
    if (failed != CLI_DONE) return failed;
    offset_fetch_request_init(&q);
    offset_fetch_group_init(&group);
    group.group_id = slice_of_text(name);
    group.topics.is_null = true;
    q.groups = (struct offset_fetch_group_array){ .at = &group, .n = 1 };
    struct group_question ask = { name, &offset_fetch, &q, fetched_code };
    failed = groups_ask(cli, b, &ask, &r, NULL);
    if (failed != CLI_DONE) return failed;
    return group_lines_collect(&out->group, &r.groups.at[0].topics, &cli->arena, &out->lines)
               ? CLI_DONE
               : too_large(cli, name);
}

/* Lines of one topic stand together. What nobody leads now, or was deleted, hides nothing of the others. */
static void find_ends(struct cli *cli, struct brokers *b, struct group_lines *lines)
{
    uint64_t patience_ms = cli->timeout_ms < ENDS_MS ? cli->timeout_ms : ENDS_MS;
    uint64_t until_ms = loop_now_ms(&cli->loop) + patience_ms;
    for (uint32_t i = 0; i < lines->n;) {
        struct slice topic = lines->at[i].topic;
        struct offsets o;
        offsets_see(&o, cli, b, arena_text(&cli->arena, topic), until_ms);
        for (; i < lines->n && slice_equal(lines->at[i].topic, topic); i++) {
            struct group_line *l = &lines->at[i];
            if (l->committed < 0) offsets_ask(&o, l->partition, TIMESTAMP_EARLIEST, &l->first);
            offsets_ask(&o, l->partition, TIMESTAMP_LATEST, &l->end);
        }
        offsets_close(&o);
    }
}

static bool knows_all(const struct group_lines *lines)
{
    for (uint32_t i = 0; i < lines->n; i++)
        if (lines->at[i].end < 0) return false;
    return true;
}

static int64_t lag_of(const struct group_lines *lines)
{
    int64_t lag = 0;
    for (uint32_t i = 0; i < lines->n; i++) lag += group_lag(&lines->at[i]);
    return lag;
}

static void add_table(struct config_text *text, json_t *take_rows, const struct column *columns)
{
    if (json_array_size(take_rows) > 0) {
        char *table = show_table(take_rows, columns);
        config_text_add(text, "\n%s", table);
        free(table);
    }
    json_decref(take_rows);
}

static char *described_words(struct cli *cli, const char *name, const struct described *d)
{
    const struct group_facts *g = &d->group;
    struct config_text text = { 0 };
    config_text_add(&text,
                    "consumer group %s: %.*s, %u member%s, lag %" PRId64
                    "%s, coordinated by broker %d\n",
                    cli_name(cli, name), (int)g->state.n, (const char *)g->state.at, g->members_n,
                    g->members_n == 1 ? "" : "s", lag_of(&d->lines),
                    knows_all(&d->lines) ? "" : " or more", d->coordinator);
    if (g->last_rebalance.n > 0) {
        char *reason = escape_line(g->last_rebalance);
        config_text_add(&text, "last rebalance: %s\n", reason);
        free(reason);
    }
    add_table(&text, group_member_rows(g, &d->lines), group_member_columns);
    add_table(&text, group_line_rows(&d->lines), group_line_columns);
    return config_text_take(&text);
}

static json_t *described_tree(const char *name, const struct described *d)
{
    const struct group_facts *g = &d->group;
    return json_pack("{s:o, s:s, s:o, s:o, s:o, s:o, s:i, s:I, s:o, s:o}", "group",
                     show_text(slice_of_text(name)), "type", g->type, "state", show_text(g->state),
                     "protocol_type", show_text(g->protocol_type), "protocol",
                     show_text(g->protocol), "last_rebalance", show_text(g->last_rebalance),
                     "coordinator", d->coordinator, "lag", (json_int_t)lag_of(&d->lines), "members",
                     group_member_rows(g, &d->lines), "partitions", group_line_rows(&d->lines));
}

static int run_describe(struct cli *cli, const struct args *args)
{
    const char *name = args_positional(args, 0);
    enum cli_exit exit;
    struct described d;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    int failed = describe(cli, b, name, &d);
    if (failed != CLI_DONE) return failed;
    find_ends(cli, b, &d.lines);
    return cli->is_json ? cli_show(cli, described_tree(name, &d), NULL)
                        : cli_print(cli, described_words(cli, name, &d));
}

/* ---- reset ---- */

static const struct option reset_options[] = {
    { .name = "to",
      .kind = OPTION_TEXT,
      .value = "WHERE",
      .help = "the new position: " START_AT_HELP },
    { .name = "partition",
      .letter = 'p',
      .kind = OPTION_NUMBER,
      .value = "N",
      .min = 0,
      .max = LIMIT_PARTITIONS_PER_TOPIC,
      .help = "reset only this partition. Default: all partitions" },
    { .name = "dry-run",
      .kind = OPTION_FLAG,
      .help = "show the new offsets without committing them" },
    BROKERS_OPTIONS,
    { 0 },
};

static const struct column reset_columns[] = {
    { "TOPIC", "topic", COLUMN_TEXT },
    { "PARTITION", "partition", COLUMN_NUMBER },
    { "OFFSET", "offset", COLUMN_NUMBER },
    { "END", "end", COLUMN_NUMBER },
    { 0 },
};

static int16_t committed_code(const void *response)
{
    const struct offset_commit_response *r = response;
    if (r->topics.n != 1) return KAFKA_INVALID_REQUEST;
    for (uint32_t i = 0; i < r->topics.at[0].partitions.n; i++)
        if (r->topics.at[0].partitions.at[i].error_code != 0)
            return r->topics.at[0].partitions.at[i].error_code;
    return 0;
}

/* Without a generation, as an admin: refused while the consumer group has members. */
static int commit(struct cli *cli, struct brokers *b, const char *group,
                  struct offset_commit_topic *topic)
{
    struct offset_commit_request q;
    struct offset_commit_response r;
    offset_commit_request_init(&q);
    q.group_id = slice_of_text(group);
    q.topics = (struct offset_commit_topic_array){ .at = topic, .n = 1 };
    struct group_question ask = { group, &offset_commit, &q, committed_code };
    return groups_ask(cli, b, &ask, &r, NULL);
}

static int find_offsets(struct offsets *o, const struct start_at *to, int32_t only,
                        struct offset_commit_topic *topic, json_t *rows)
{
    uint32_t n = o->place.partitions_n;
    int failed = CLI_DONE;
    if (only >= (int32_t)n)
        return cli_fail(o->cli, CLI_NOT_FOUND,
                        "no such partition: topic %s has %u partitions, numbered 0 to %u", o->topic,
                        n, n - 1);
    bool fits = offset_commit_partition_array_init(&topic->partitions, &o->cli->arena, n);
    ASSERT(fits);
    topic->partitions.n = 0;
    for (int32_t i = 0; failed == CLI_DONE && i < (int32_t)n; i++) {
        int64_t end = 0;
        struct offset_commit_partition *p = &topic->partitions.at[topic->partitions.n];
        if (only >= 0 && i != only) continue;
        failed = offsets_begin_at(o, i, to, &p->committed_offset, &end);
        p->partition_index = i;
        topic->partitions.n++;
        json_array_append_new(rows,
                              json_pack("{s:s, s:i, s:I, s:I}", "topic", o->topic, "partition", i,
                                        "offset", (json_int_t)p->committed_offset, "end",
                                        (json_int_t)end));
    }
    return failed;
}

static int run_reset(struct cli *cli, const struct args *args)
{
    const char *group = args_positional(args, 0), *name = args_positional(args, 1);
    enum cli_exit exit;
    struct start_at to;
    struct offsets o;
    struct offset_commit_topic topic;
    if (offsets_option(cli, "to", &to) != CLI_DONE) return CLI_USAGE;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    json_t *rows = json_array();
    offset_commit_topic_init(&topic);
    topic.name = slice_of_text(name);
    int32_t only = (int32_t)args_number(args, "partition", -1);
    int failed = offsets_open(&o, cli, b, name, only);
    if (failed == CLI_DONE) failed = find_offsets(&o, &to, only, &topic, rows);
    offsets_close(&o);
    if (failed == CLI_DONE && !args_has(args, "dry-run")) failed = commit(cli, b, group, &topic);
    if (failed == CLI_DONE && args_has(args, "dry-run"))
        cli_warn(cli, "dry run: no offsets were changed");
    if (failed == CLI_DONE) return cli_show(cli, rows, reset_columns);
    json_decref(rows);
    return failed;
}

/* ---- delete ---- */

static int16_t deleted_code(const void *response)
{
    const struct delete_groups_response *r = response;
    return r->results.n == 1 ? r->results.at[0].error_code : KAFKA_INVALID_REQUEST;
}

static int run_delete(struct cli *cli, const struct args *args)
{
    const char *name = args_positional(args, 0);
    struct slice id = slice_of_text(name);
    enum cli_exit exit;
    struct delete_groups_request q;
    struct delete_groups_response r;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    delete_groups_request_init(&q);
    q.groups_names = (struct string_array){ .at = &id, .n = 1 };
    struct group_question ask = { name, &delete_groups, &q, deleted_code };
    int failed = groups_ask(cli, b, &ask, &r, NULL);
    if (failed != CLI_DONE) return failed;
    return cli_done(cli, json_pack("{s:o}", "group", show_text(id)),
                    "consumer group %s and its offsets deleted\n", cli_name(cli, name));
}

/* ---- the table ---- */

static const struct option brokers_options[] = { BROKERS_OPTIONS, { 0 } };

const struct command group_commands[] = {
    { .group = "group",
      .name = "list",
      .summary = "List consumer groups",
      .help =
          "STATE is Stable (every member has its assignment), PreparingRebalance, CompletingRebalance or\n"
          "Reconciling (partitions are being assigned), or Empty (committed offsets but no members).\n"
          "TYPE is the group protocol: with classic a member assigns the partitions, and with consumer\n"
          "the coordinator does. COORDINATOR is the broker that coordinates the group.\n"
          "A name with unprintable characters is shown as $'a\\x0ab', which bash accepts as an argument.\n",
      .examples = "flotilla group list\n"
                  "flotilla group list -o json | jq -r '.[] | select(.state == \"Empty\").group'\n",
      .options = brokers_options,
      .run = run_list },
    { .group = "group",
      .name = "describe",
      .positionals = "GROUP",
      .summary = "Show a consumer group's members, offsets and lag",
      .help =
          "COMMITTED is the offset at which the group resumes, END is the partition's end offset, and LAG\n"
          "is their difference. MEMBER is the consumer to which the partition is assigned.\n",
      .examples = "flotilla group describe billing\n"
                  "flotilla group describe billing -o json | jq .lag\n",
      .options = brokers_options,
      .run = run_describe },
    { .group = "group",
      .name = "reset",
      .positionals = "GROUP TOPIC",
      .summary = "Reset a consumer group's offsets for a topic",
      .help =
          "Stop the group's consumers first: the reset is rejected while the group has members. A group\n"
          "that does not exist is created, and its consumers start at these offsets. The old offsets are\n"
          "overwritten, so check the result with --dry-run. Without --to, the group is reset to the\n"
          "beginning.\n",
      .examples = "flotilla group reset billing orders --to beginning --dry-run\n"
                  "flotilla group reset billing orders --to end\n"
                  "# Read the last 100 records of one partition again.\n"
                  "flotilla group reset billing orders --partition 3 --to -100\n"
                  "flotilla group reset billing orders --to -1h\n"
                  "flotilla group reset billing orders --to 2026-01-01T00:00:00Z\n",
      .options = reset_options,
      .run = run_reset },
    { .group = "group",
      .name = "delete",
      .positionals = "GROUP",
      .summary = "Delete a consumer group and its offsets",
      .help =
          "The group must have no members. Consumers that use its name afterwards start where their\n"
          "auto.offset.reset says.\n",
      .examples = "flotilla group delete billing\n",
      .options = brokers_options,
      .run = run_delete },
    { 0 },
};
