/* flotilla group ...: each asks the broker that coordinates the group, as any Kafka client does. A
 * group without committed offsets or consumers may be a share group, and is then asked about as one. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/config/internal_topic.h"
#include "common/config/text.h"
#include "controller/cli/client/groups.h"
#include "controller/cli/client/offsets.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/client/share_groups.h"
#include "controller/cli/commands/group/group_config.h"
#include "controller/cli/commands/group/group_delete.h"
#include "controller/cli/commands/group/group_description.h"
#include "controller/cli/commands/group/group_pending.h"
#include "controller/cli/commands/group/group_positions.h"
#include "controller/cli/commands/group/group_reset.h"
#include "controller/cli/format/escape.h"
#include "controller/cli/views/group_view.h"
#include "proto/gen/api.h"
#include "proto/gen/list_groups.h"
#include "proto/kafka_error.h"

enum { REQUEST_MS = 10000, PAUSE_MS = 100, ENDS_MS = 3000 };

static const struct exchange list_groups = EXCHANGE(API_LIST_GROUPS, 5);

/* ---- list ---- */

static const struct column list_columns[] = {
    { "GROUP", "group", COLUMN_TEXT },
    { "STATE", "state", COLUMN_TEXT },
    { "TYPE", "type", COLUMN_TEXT },
    { "PROTOCOL", "protocol_type", COLUMN_TEXT },
    { "COORDINATOR", "coordinator", COLUMN_NUMBER },
    { "LAG", "lag", COLUMN_NUMBER },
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

static json_t *lag_for_list(struct cli *cli, struct brokers *b, struct slice group, json_t *ends);

static json_t *share_lag_for_list(struct cli *cli, struct brokers *b, struct slice group)
{
    struct describe_share_group_offsets_topic_result_array topics;
    struct arena outer = scratch_begin(cli);
    bool is_known =
        share_groups_offsets(cli, b, arena_text(&cli->arena, group), &topics) == CLI_DONE &&
        topics.n > 0;
    int64_t lag = 0;
    for (uint32_t t = 0; is_known && t < topics.n; t++) {
        for (uint32_t i = 0; is_known && i < topics.at[t].partitions.n; i++) {
            is_known = topics.at[t].partitions.at[i].lag >= 0;
            lag += topics.at[t].partitions.at[i].lag;
        }
    }
    scratch_end(cli, outer);
    return is_known ? json_integer(lag) : json_null();
}

static int list_of(struct cli *cli, struct brokers *b, int32_t broker, uint64_t until_ms,
                   json_t *ends, json_t *rows)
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
        if (!args_has(cli->args, "no-lag"))
            json_object_set_new(json_array_get(rows, json_array_size(rows) - 1), "lag",
                                slice_equal_text(g->group_type, "share")
                                    ? share_lag_for_list(cli, b, g->group_id)
                                    : lag_for_list(cli, b, g->group_id, ends));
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
    json_t *rows = json_array(), *ends = json_object();
    for (uint32_t i = 0; failed == CLI_DONE && i < brokers.n; i++)
        failed = list_of(cli, b, brokers.at[i], until_ms, ends, rows);
    json_decref(ends);
    if (failed == CLI_DONE) return cli_show(cli, show_sorted(rows, "group"), list_columns);
    json_decref(rows);
    return failed;
}

/* ---- describe ---- */

/* The end offsets by partition, -1 where unknown. `ends` keeps them for the next group. */
static const json_t *ends_of(struct cli *cli, struct brokers *b, const char *topic, json_t *ends)
{
    struct offsets o;
    json_t *known = json_object_get(ends, topic);
    if (known != NULL) return known;
    known = json_array();
    offsets_see(&o, cli, b, topic, loop_now_ms(&cli->loop) + ENDS_MS);
    for (uint32_t i = 0; i < o.place.partitions_n; i++) {
        int64_t end = -1;
        offsets_ask(&o, (int32_t)i, TIMESTAMP_LATEST, &end);
        json_array_append_new(known, json_integer(end));
    }
    offsets_close(&o);
    json_object_set_new_nocheck(ends, topic, known);
    return known;
}

/* Counts the partitions with a committed offset. Null if there is none, or if an end is unknown. */
static json_t *lag_for_list(struct cli *cli, struct brokers *b, struct slice group, json_t *ends)
{
    struct offset_fetch_topic_result_array offsets;
    struct arena outer = scratch_begin(cli);
    bool is_known =
        group_committed_if_allowed(cli, b, group, &offsets) == CLI_DONE && offsets.n > 0;
    int64_t lag = 0;
    for (uint32_t t = 0; is_known && t < offsets.n; t++) {
        const json_t *topic_ends =
            ends_of(cli, b, arena_text(&cli->arena, offsets.at[t].name), ends);
        for (uint32_t i = 0; is_known && i < offsets.at[t].partitions.n; i++) {
            const struct offset_fetch_partition_result *p = &offsets.at[t].partitions.at[i];
            const json_t *end = json_array_get(topic_ends, (size_t)p->partition_index);
            is_known = end != NULL && json_integer_value(end) >= 0;
            if (p->committed_offset >= 0 && p->committed_offset < json_integer_value(end))
                lag += json_integer_value(end) - p->committed_offset;
        }
    }
    scratch_end(cli, outer);
    return is_known ? json_integer(lag) : json_null();
}

/* Lines of one topic stand together. What nobody leads now, or was deleted, hides nothing of the others. */
static void find_ends(struct cli *cli, struct brokers *b, struct group_description *d)
{
    struct group_lines *lines = &d->lines;
    uint32_t kept = 0;
    uint64_t patience_ms = cli->timeout_ms < ENDS_MS ? cli->timeout_ms : ENDS_MS;
    uint64_t until_ms = loop_now_ms(&cli->loop) + patience_ms;
    for (uint32_t i = 0; i < lines->n;) {
        struct slice topic = lines->at[i].topic;
        struct offsets o;
        offsets_see(&o, cli, b, arena_text(&cli->arena, topic), until_ms);
        for (; i < lines->n && slice_equal(lines->at[i].topic, topic); i++) {
            if (d->streams != NULL && o.place.partitions_n > 0 &&
                (uint32_t)lines->at[i].partition >= o.place.partitions_n)
                continue; /* this input is narrower than its subtopology */
            struct group_line *l = &lines->at[kept++];
            *l = lines->at[i];
            if (l->committed < 0) offsets_ask(&o, l->partition, TIMESTAMP_EARLIEST, &l->first);
            offsets_ask(&o, l->partition, TIMESTAMP_LATEST, &l->end);
        }
        offsets_close(&o);
    }
    lines->n = kept;
}

static bool knows_all(const struct group_lines *lines)
{
    for (uint32_t i = 0; i < lines->n; i++)
        if (!group_knows_lag(&lines->at[i])) return false;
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

static void add_remark(struct config_text *text, const char *label, struct slice remark)
{
    if (remark.n == 0) return;
    char *escaped = escape_line(remark);
    config_text_add(text, "%s: %s\n", label, escaped);
    free(escaped);
}

static char *described_words(struct cli *cli, const char *name, const struct group_description *d,
                             int64_t leased)
{
    const struct group_facts *g = &d->group;
    struct config_text text = { 0 };
    config_text_add(&text,
                    "%s %s: %.*s, %u member%s, lag %" PRId64 "%s, coordinated by broker %d\n",
                    d->streams != NULL ? "streams group" : group_kind(d->is_share),
                    cli_name(cli, name), (int)g->state.n, (const char *)g->state.at, g->members_n,
                    g->members_n == 1 ? "" : "s", lag_of(&d->lines),
                    knows_all(&d->lines) ? "" : " or more", d->coordinator);
    if (d->streams != NULL) add_remark(&text, "status", d->streams->status);
    if (leased > 0) config_text_add(&text, "records leased to SQS clients: %" PRId64 "\n", leased);
    add_remark(&text, "last rebalance", g->last_rebalance);
    add_table(&text, group_member_rows(g), group_member_columns);
    if (d->streams != NULL)
        add_table(&text, streams_task_rows(d->streams, &d->lines), streams_task_columns);
    add_table(&text, group_line_rows(&d->lines),
              d->is_share ? group_share_line_columns : group_line_columns);
    return config_text_take(&text);
}

static json_t *described_tree(const char *name, const struct group_description *d, int64_t leased)
{
    const struct group_facts *g = &d->group;
    json_t *tree =
        json_pack("{s:o, s:s, s:o, s:o, s:o, s:o, s:i, s:I, s:o, s:o}", "group",
                  show_text(slice_of_text(name)), "type", g->type, "state", show_text(g->state),
                  "protocol_type", show_text(g->protocol_type), "protocol", show_text(g->protocol),
                  "last_rebalance", show_text(g->last_rebalance), "coordinator", d->coordinator,
                  "lag", (json_int_t)lag_of(&d->lines), "members", group_member_rows(g),
                  "partitions", group_line_rows(&d->lines));
    if (d->is_share) json_object_set_new(tree, "leased", show_id(leased));
    if (d->streams != NULL) {
        json_object_set_new(tree, "status", show_text(d->streams->status));
        json_object_set_new(tree, "tasks", streams_task_rows(d->streams, &d->lines));
    }
    return tree;
}

/* -1 if a partition does not respond. */
static int64_t count_leased(struct cli *cli, struct brokers *b, const char *name,
                            const struct group_lines *lines)
{
    int64_t sum = 0;
    for (uint32_t i = 0; i < lines->n; i++) {
        const struct group_line *l = &lines->at[i];
        if (l->lag == 0) continue;
        int32_t leased =
            l->lag > 0 ? share_groups_leased(cli, b, name, l->topic, l->partition) : -1;
        if (leased < 0) return -1;
        sum += leased;
    }
    return sum;
}

static int run_describe(struct cli *cli, const struct args *args)
{
    const char *name = args_positional(args, 0);
    enum cli_exit exit;
    struct group_description d = { 0 };
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    int failed = group_description_get(cli, b, name, &d);
    if (failed != CLI_DONE) return failed;
    find_ends(cli, b, &d);
    int64_t leased = d.is_share ? count_leased(cli, b, name, &d.lines) : 0;
    return cli->is_json ? cli_show(cli, described_tree(name, &d, leased), NULL)
                        : cli_print(cli, described_words(cli, name, &d, leased));
}

/* ---- the table ---- */

static const struct option brokers_options[] = { BROKERS_OPTIONS, { 0 } };
static const struct option list_options[] = {
    { .name = "no-lag",
      .kind = OPTION_FLAG,
      .help = "omit the lag, which takes a request for each group" },
    BROKERS_OPTIONS,
    { 0 },
};

const struct command group_commands[] = {
    { .group = "group",
      .name = "list",
      .is_read_only = true,
      .summary = "List consumer groups, share groups and streams groups",
      .help =
          "STATE is Stable (every member has its assignment), PreparingRebalance, CompletingRebalance or\n"
          "Reconciling (partitions are being assigned), or Empty (committed offsets but no members).\n"
          "TYPE is the group protocol: with classic a member assigns the partitions, and with consumer\n"
          "the coordinator does. With share, the members share the partitions and acknowledge each record.\n"
          "COORDINATOR is the broker that coordinates the group. LAG is the number of records after the\n"
          "committed offsets, or that a share group has not finished. It is - if it is not known.\n"
          "A name with unprintable characters is shown as $'a\\x0ab', which bash accepts as an argument.\n",
      .examples = "flotilla group list\n"
                  "flotilla group list -o json | jq -r '.[] | select(.state == \"Empty\").group'\n",
      .options = list_options,
      .run = run_list },
    { .group = "group",
      .name = "describe",
      .is_read_only = true,
      .positionals = "GROUP",
      .summary = "Show a group's members, offsets and lag",
      .help =
          "COMMITTED is the offset at which the group resumes, END is the partition's end offset, and LAG\n"
          "is their difference. MEMBER is the consumer to which the partition is assigned.\n"
          "For a share group, START is the offset of the first unfinished record, LAG counts the unfinished\n"
          "records, and MEMBERS the consumers that share the partition.\n",
      .examples = "flotilla group describe billing\n"
                  "flotilla group describe billing -o json | jq .lag\n",
      .options = brokers_options,
      .run = run_describe },
    { .group = "group",
      .name = "reset",
      .positionals = "GROUP [TOPIC...]",
      .summary = "Reset a group's offsets",
      .help =
          "Stop the group's consumers first: the reset is rejected while the group has members. A group\n"
          "that does not exist is created, and its consumers start at these offsets. Without --to, the\n"
          "group is reset to the beginning. The command that restores the old offsets is printed to\n"
          "standard error. A share group forgets which records it has finished, and how often it has tried\n"
          "the others; that command does not restore this.\n",
      .examples = "flotilla group reset billing orders --to beginning --dry-run\n"
                  "flotilla group reset billing orders --to end\n"
                  "# Read the last 100 records of one partition again.\n"
                  "flotilla group reset billing orders --partition 3 --to -100\n"
                  "flotilla group reset billing --all-topics --to -1h\n"
                  "flotilla group reset billing orders --shift-by -10\n"
                  "flotilla group reset workers orders --share --to beginning\n"
                  "flotilla group reset billing orders --to 2026-01-01T00:00:00Z\n",
      .options = group_reset_options,
      .run = group_reset_run },
    { .group = "group",
      .name = "delete",
      .positionals = "GROUP",
      .summary = "Delete a group and its offsets",
      .help =
          "The group must have no members. Consumers that use its name afterwards start where their\n"
          "auto.offset.reset says, or for a share group its share.auto.offset.reset. The settings of\n"
          "flotilla group config stay.\n",
      .examples = "flotilla group delete billing\n",
      .options = group_delete_options,
      .run = group_delete_run },
    { .group = "group",
      .name = "delete-offsets",
      .positionals = "GROUP TOPIC",
      .summary = "Delete a group's offsets for one topic",
      .help =
          "The group keeps its other offsets. No member of a consumer group may be subscribed to the topic,\n"
          "and a share group must have no members. The command that restores the offsets is printed to\n"
          "standard error.\n",
      .examples = "flotilla group delete-offsets billing old-orders\n",
      .options = group_delete_offsets_options,
      .run = group_delete_offsets_run },
    { .group = "group",
      .name = "config",
      .is_read_only = true,
      .positionals = "GROUP",
      .summary = "Show or change a group's settings",
      .help =
          "The group need not exist. Settings that begin with consumer. apply to a group of the consumer\n"
          "protocol (KIP-848), and all others to a share group. Running consumers follow a change.\n",
      .examples =
          "flotilla group config workers\n"
          "flotilla group config workers --set share.auto.offset.reset=earliest\n"
          "flotilla group config workers --set share.retry.backoff.ms=1s --dead-letters dlq.workers\n"
          "flotilla group config workers --unset share.ordering\n",
      .options = group_config_options,
      .run = group_config_run },
    { .group = "group",
      .name = "pending",
      .is_read_only = true,
      .positionals = "GROUP [TOPIC]",
      .summary = "List the unfinished records of a share group",
      .help =
          "STATUS is acquired (MEMBER holds the record, and its lock expires in DUE-MS), backing_off (it is\n"
          "retried in DUE-MS), available, blocked (behind an unfinished record with the same key) or\n"
          "archiving (on its way to the dead-letter topic). ATTEMPTS includes a delivery in progress.\n"
          "A leased record is hidden for DUE-MS, because an SQS client has received it.\n"
          "Records that the group has not reached yet are not listed; flotilla group describe counts them.\n",
      .examples = "flotilla group pending workers\n"
                  "flotilla group pending workers orders --partition 0 -o json\n",
      .options = group_pending_options,
      .run = group_pending_run },
    { 0 },
};
