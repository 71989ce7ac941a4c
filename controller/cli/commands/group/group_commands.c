/* flotilla group ...: each asks the broker that coordinates the group, as any Kafka client does. A
 * group without committed offsets or consumers may be a share group, and is then asked about as one. */
#include <inttypes.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "common/config/text.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/client/groups.h"
#include "controller/cli/client/membership.h"
#include "controller/cli/client/offsets.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/client/share_groups.h"
#include "controller/cli/client/undo.h"
#include "controller/cli/commands/group/group_config.h"
#include "controller/cli/commands/group/group_pending.h"
#include "controller/cli/format/escape.h"
#include "controller/cli/format/group_view.h"
#include "proto/gen/api.h"
#include "proto/gen/consumer_group_describe.h"
#include "proto/gen/delete_groups.h"
#include "proto/gen/list_groups.h"
#include "proto/gen/offset_commit.h"
#include "proto/kafka_error.h"

enum { REQUEST_MS = 10000, PAUSE_MS = 100, ENDS_MS = 3000, OFFSETS_PER_COMMAND = 1000 };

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

static int16_t described_code(const void *response)
{
    const struct describe_groups_response *r = response;
    return r->groups.n == 1 ? r->groups.at[0].error_code : KAFKA_INVALID_REQUEST;
}

static int16_t modern_code(const void *response)
{
    const struct consumer_group_describe_response *r = response;
    if (r->groups.n != 1) return KAFKA_INVALID_REQUEST;
    if (r->groups.at[0].error_code == KAFKA_GROUP_ID_NOT_FOUND) return 0; /* see describe_modern */
    return r->groups.at[0].error_code;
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
    bool is_share;
};

static int too_large(struct cli *cli, const char *name)
{
    return cli_fail(cli, CLI_FAILED,
                    "consumer group %s is too large to describe within this "
                    "command's memory limit",
                    name);
}

static int describe_share(struct cli *cli, struct brokers *b, const char *name,
                          struct described *out)
{
    struct share_group_describe_group group;
    struct describe_share_group_offsets_topic_result_array offsets;
    int failed = share_groups_has(cli, b, name, &out->is_share);
    if (failed == CLI_DONE && !out->is_share)
        return cli_fail(cli, CLI_NOT_FOUND, "consumer group %s: %s", name,
                        failure_of_kafka(KAFKA_GROUP_ID_NOT_FOUND).text);
    if (failed == CLI_DONE) failed = share_groups_describe(cli, b, name, &group);
    if (failed == CLI_DONE) failed = share_groups_offsets(cli, b, name, &offsets);
    if (failed != CLI_DONE) return failed;
    return group_facts_of_share(&group, &cli->arena, &out->group) &&
                   group_lines_of_share(&out->group, &offsets, &cli->arena, &out->lines)
               ? CLI_DONE
               : too_large(cli, name);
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
    if (r.groups.at[0].error_code == KAFKA_GROUP_ID_NOT_FOUND)
        return describe_share(cli, b, name, out);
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

static int fetch_offsets(struct cli *cli, struct brokers *b, struct slice name,
                         int16_t (*code_of)(const void *response),
                         struct offset_fetch_topic_result_array *out)
{
    struct offset_fetch_request q;
    struct offset_fetch_response r;
    struct offset_fetch_group group;
    offset_fetch_request_init(&q);
    offset_fetch_group_init(&group);
    group.group_id = name;
    group.topics.is_null = true;
    q.groups = (struct offset_fetch_group_array){ .at = &group, .n = 1 };
    struct group_question ask = { arena_text(&cli->arena, name), &offset_fetch, &q, code_of };
    int failed = groups_ask(cli, b, &ask, &r, NULL);
    *out = (struct offset_fetch_topic_result_array){ 0 };
    if (failed == CLI_DONE && r.groups.n == 1) *out = r.groups.at[0].topics;
    return failed;
}

/* For commands that can do without the offsets, as when the user may not see them. */
static int16_t fetched_code_if_passing(const void *response)
{
    return failure_is_passing(fetched_code(response)) ? fetched_code(response) : 0;
}

/* A group's committed offsets, or the start offsets if it turns out to be a share group. */
static int fetch_positions(struct cli *cli, struct brokers *b, const char *name,
                           struct offset_fetch_topic_result_array *out, bool *is_share)
{
    int failed = fetch_offsets(cli, b, slice_of_text(name), fetched_code_if_passing, out);
    *is_share = false;
    if (failed == CLI_DONE && out->n == 0) failed = share_groups_has(cli, b, name, is_share);
    if (failed == CLI_DONE && *is_share) failed = share_groups_start_offsets(cli, b, name, out);
    return failed;
}

static const char *kind_of(bool is_share)
{
    return is_share ? "share group" : "consumer group";
}

static int describe(struct cli *cli, struct brokers *b, const char *name, struct described *out)
{
    struct offset_fetch_topic_result_array offsets;
    int failed = describe_members(cli, b, name, out);
    if (failed != CLI_DONE || out->is_share) return failed;
    failed = fetch_offsets(cli, b, slice_of_text(name), fetched_code, &offsets);
    if (failed != CLI_DONE) return failed;
    return group_lines_collect(&out->group, &offsets, &cli->arena, &out->lines)
               ? CLI_DONE
               : too_large(cli, name);
}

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
    bool is_known = fetch_offsets(cli, b, group, fetched_code_if_passing, &offsets) == CLI_DONE &&
                    offsets.n > 0;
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

static char *described_words(struct cli *cli, const char *name, const struct described *d)
{
    const struct group_facts *g = &d->group;
    struct config_text text = { 0 };
    config_text_add(&text,
                    "%s %s: %.*s, %u member%s, lag %" PRId64 "%s, coordinated by broker %d\n",
                    kind_of(d->is_share), cli_name(cli, name), (int)g->state.n,
                    (const char *)g->state.at, g->members_n, g->members_n == 1 ? "" : "s",
                    lag_of(&d->lines), knows_all(&d->lines) ? "" : " or more", d->coordinator);
    if (g->last_rebalance.n > 0) {
        char *reason = escape_line(g->last_rebalance);
        config_text_add(&text, "last rebalance: %s\n", reason);
        free(reason);
    }
    add_table(&text, group_member_rows(g), group_member_columns);
    add_table(&text, group_line_rows(&d->lines),
              d->is_share ? group_share_line_columns : group_line_columns);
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
                     group_member_rows(g), "partitions", group_line_rows(&d->lines));
}

static int run_describe(struct cli *cli, const struct args *args)
{
    const char *name = args_positional(args, 0);
    enum cli_exit exit;
    struct described d = { 0 };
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
    { .name = "offsets",
      .kind = OPTION_TEXT,
      .value = "LIST",
      .help = "exact offsets as PARTITION=OFFSET,..., instead of --to and --partition" },
    { .name = "share",
      .kind = OPTION_FLAG,
      .help = "if the group does not exist, create it as a share group" },
    CONFIRM_OPTION,
    BROKERS_OPTIONS,
    { 0 },
};

static const struct column reset_columns[] = {
    { "TOPIC", "topic", COLUMN_TEXT },
    { "PARTITION", "partition", COLUMN_NUMBER },
    { "OFFSET", "offset", COLUMN_NUMBER },
    { "END", "end", COLUMN_NUMBER },
    { "BEFORE", "previous_offset", COLUMN_NUMBER },
    { 0 },
};

/* Without a generation, as an admin: refused while the consumer group has members. */
static int commit(struct cli *cli, struct brokers *b, const char *group,
                  struct offset_commit_topic *topic)
{
    struct offset_commit_request q;
    struct offset_commit_response r;
    offset_commit_request_init(&q);
    q.group_id = slice_of_text(group);
    q.topics = (struct offset_commit_topic_array){ .at = topic, .n = 1 };
    struct group_question ask = { group, &offset_commit, &q, membership_commit_code };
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

static bool parse_listed_offset(struct slice item, int32_t *partition, int64_t *offset)
{
    char text[32], *end;
    if (!slice_to_text(item, text, sizeof text) || text[strspn(text, "0123456789=")] != '\0')
        return false;
    long long number = strtoll(text, &end, 10);
    if (end == text || *end != '=' || number > INT32_MAX) return false;
    const char *digits = end + 1;
    *partition = (int32_t)number;
    *offset = strtoll(digits, &end, 10);
    return end != digits && *end == '\0' && *offset < INT64_MAX;
}

/* The offsets are not checked against the log, so that any earlier commit can be restored. */
static int find_listed_offsets(struct offsets *o, struct offset_commit_topic *topic, json_t *rows)
{
    struct slice list = slice_of_text(args_text(o->cli->args, "offsets", NULL)), item;
    bool fits = offset_commit_partition_array_init(&topic->partitions, &o->cli->arena,
                                                   (uint32_t)list.n / 2 + 1);
    ASSERT(fits);
    for (topic->partitions.n = 0; config_list_next(&list, &item); topic->partitions.n++) {
        struct offset_commit_partition *p = &topic->partitions.at[topic->partitions.n];
        int64_t end = 0;
        if (!parse_listed_offset(item, &p->partition_index, &p->committed_offset))
            return cli_fail(o->cli, CLI_USAGE,
                            "invalid --offsets '%.*s': expected PARTITION=OFFSET", (int)item.n,
                            (const char *)item.at);
        if ((uint32_t)p->partition_index >= o->place.partitions_n)
            return cli_fail(o->cli, CLI_NOT_FOUND, "topic %s has no partition %d", o->topic,
                            p->partition_index);
        int failed = offsets_find(o, p->partition_index, TIMESTAMP_LATEST, &end);
        if (failed != CLI_DONE) return failed;
        json_array_append_new(rows,
                              json_pack("{s:s, s:i, s:I, s:I}", "topic", o->topic, "partition",
                                        p->partition_index, "offset",
                                        (json_int_t)p->committed_offset, "end", (json_int_t)end));
    }
    return topic->partitions.n > 0 ? CLI_DONE : cli_fail(o->cli, CLI_USAGE, "--offsets is empty");
}

/* Adds the commands that commit these offsets again, few enough in each to fit an argument. */
static void note_offsets(struct undo *undo, const char *group, bool is_share,
                         const struct offset_fetch_topic_result *t)
{
    for (uint32_t i = 0; i < t->partitions.n;) {
        struct config_text list = { 0 };
        size_t n = 0;
        for (; i < t->partitions.n && n < OFFSETS_PER_COMMAND; i++)
            if (t->partitions.at[i].committed_offset >= 0)
                config_text_add(&list, "%s%d=%" PRId64, n++ > 0 ? "," : "",
                                t->partitions.at[i].partition_index,
                                t->partitions.at[i].committed_offset);
        char *text = config_text_take(&list);
        if (n > 0) {
            undo_command(undo, is_share ? "group reset --share" : "group reset");
            undo_option(undo, "offsets", slice_of_text(text));
            undo_word(undo, slice_of_text(group));
            undo_word(undo, t->name);
        }
        free(text);
    }
}

/* Gives each row its previous offset, and returns those of the partitions that have a row. */
static struct offset_fetch_topic_result add_previous(struct offset_fetch_topic_result_array all,
                                                     const char *topic, json_t *rows)
{
    struct offset_fetch_topic_result t = { 0 };
    uint32_t kept = 0;
    size_t r;
    json_t *row;
    for (uint32_t i = 0; i < all.n; i++)
        if (slice_equal_text(all.at[i].name, topic)) t = all.at[i];
    json_array_foreach(rows, r, row)
    {
        json_int_t partition = json_integer_value(json_object_get(row, "partition"));
        uint32_t i = kept;
        while (i < t.partitions.n && t.partitions.at[i].partition_index != partition) i++;
        json_object_set_new(row, "previous_offset",
                            show_id(i < t.partitions.n ? t.partitions.at[i].committed_offset : -1));
        if (i == t.partitions.n) continue;
        struct offset_fetch_partition_result found = t.partitions.at[i];
        t.partitions.at[i] = t.partitions.at[kept];
        t.partitions.at[kept++] = found;
    }
    t.partitions.n = kept;
    return t;
}

static int reset(struct cli *cli, struct brokers *b, struct offset_commit_topic *topic,
                 json_t *rows)
{
    const char *group = args_positional(cli->args, 0), *name = args_positional(cli->args, 1);
    struct offset_fetch_topic_result_array all;
    struct undo undo = { .cli = cli };
    bool is_dry_run = args_has(cli->args, "dry-run"), is_share;
    int failed = fetch_positions(cli, b, group, &all, &is_share);
    if (failed != CLI_DONE) return failed;
    is_share |= args_has(cli->args, "share");
    if (!is_dry_run &&
        !confirm(cli, "Reset %u offset%s of %s %s in topic %s to %s?", topic->partitions.n,
                 topic->partitions.n == 1 ? "" : "s", kind_of(is_share), group, name,
                 args_text(cli->args, "offsets", args_text(cli->args, "to", "the beginning"))))
        return CLI_FAILED;
    struct offset_fetch_topic_result previous = add_previous(all, name, rows);
    if (is_dry_run) {
        cli_warn(cli, "dry run: no offsets were changed");
        return CLI_DONE;
    }
    note_offsets(&undo, group, is_share, &previous);
    failed = is_share ? share_groups_reset(cli, b, group, topic) : commit(cli, b, group, topic);
    return undo_finish(&undo, failed, "To restore the previous offsets:");
}

static int run_reset(struct cli *cli, const struct args *args)
{
    const char *name = args_positional(args, 1);
    bool is_listed = args_has(args, "offsets");
    enum cli_exit exit;
    struct start_at to;
    struct offsets o;
    struct offset_commit_topic topic;
    if (is_listed && (args_has(args, "to") || args_has(args, "partition")))
        return cli_fail(cli, CLI_USAGE, "--offsets cannot be combined with --to or --partition");
    if (offsets_option(cli, "to", &to) != CLI_DONE) return CLI_USAGE;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    json_t *rows = json_array();
    offset_commit_topic_init(&topic);
    topic.name = slice_of_text(name);
    int32_t only = (int32_t)args_number(args, "partition", -1);
    int failed = offsets_open(&o, cli, b, name, only);
    if (failed == CLI_DONE)
        failed = is_listed ? find_listed_offsets(&o, &topic, rows)
                           : find_offsets(&o, &to, only, &topic, rows);
    offsets_close(&o);
    if (failed == CLI_DONE) failed = reset(cli, b, &topic, rows);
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
    struct offset_fetch_topic_result_array offsets;
    struct undo undo = { .cli = cli };
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    bool is_share;
    int failed = fetch_positions(cli, b, name, &offsets, &is_share);
    if (failed != CLI_DONE) return failed;
    if (!confirm(cli, "Delete %s %s and its offsets?", kind_of(is_share), name)) return CLI_FAILED;
    for (uint32_t i = 0; i < offsets.n; i++) note_offsets(&undo, name, is_share, &offsets.at[i]);
    delete_groups_request_init(&q);
    q.groups_names = (struct string_array){ .at = &id, .n = 1 };
    struct group_question ask = { name, &delete_groups, &q, deleted_code };
    failed = undo_finish(&undo, groups_ask(cli, b, &ask, &r, NULL), "To restore the offsets:");
    if (failed != CLI_DONE) return failed;
    return cli_done(cli, json_pack("{s:o}", "group", show_text(id)),
                    "%s %s and its offsets deleted\n", kind_of(is_share), cli_name(cli, name));
}

/* ---- the table ---- */

static const struct option brokers_options[] = { BROKERS_OPTIONS, { 0 } };
static const struct option delete_options[] = { CONFIRM_OPTION, BROKERS_OPTIONS, { 0 } };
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
      .summary = "List consumer groups and share groups",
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
      .positionals = "GROUP TOPIC",
      .summary = "Reset a group's offsets for a topic",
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
                  "flotilla group reset billing orders --to -1h\n"
                  "flotilla group reset workers orders --share --to beginning\n"
                  "flotilla group reset billing orders --to 2026-01-01T00:00:00Z\n",
      .options = reset_options,
      .run = run_reset },
    { .group = "group",
      .name = "delete",
      .positionals = "GROUP",
      .summary = "Delete a group and its offsets",
      .help =
          "The group must have no members. Consumers that use its name afterwards start where their\n"
          "auto.offset.reset says, or for a share group its share.auto.offset.reset. The settings of\n"
          "flotilla group config stay.\n",
      .examples = "flotilla group delete billing\n",
      .options = delete_options,
      .run = run_delete },
    { .group = "group",
      .name = "config",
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
      .positionals = "GROUP [TOPIC]",
      .summary = "List the unfinished records of a share group",
      .help =
          "STATUS is acquired (MEMBER holds the record, and its lock expires in DUE-MS), backing_off (it is\n"
          "retried in DUE-MS), available, blocked (behind an unfinished record with the same key) or\n"
          "archiving (on its way to the dead-letter topic). ATTEMPTS includes a delivery in progress.\n"
          "Records that the group has not reached yet are not listed; flotilla group describe counts them.\n",
      .examples = "flotilla group pending workers\n"
                  "flotilla group pending workers orders --partition 0 -o json\n",
      .options = group_pending_options,
      .run = group_pending_run },
    { 0 },
};
