#include "controller/cli/client/subscription_client.h"

#include "common/base/assert.h"
#include "common/security/copy_path.h"
#include "controller/cli/client/activity_client.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/client/groups.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/client/share_groups.h"
#include "proto/gen/api.h"
#include "proto/gen/cluster_status.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"

enum { OPERATION_APPEND = 2, OPERATION_SUBTRACT = 3 };
enum { QUEUES_PER_REQUEST = 200 };

static const struct exchange describe_offsets = EXCHANGE(API_DESCRIBE_SHARE_GROUP_OFFSETS, 1);

static const char *subject_of(struct cli *cli, const char *queue)
{
    return arena_printf(&cli->arena, "queue %s", cli_name(cli, queue));
}

static const char *feed_group_of(struct cli *cli, const char *queue)
{
    return arena_printf(&cli->arena, "%s" FEED_GROUP_SUFFIX, queue);
}

int subscriptions_of_queue(struct cli *cli, const char *queue, struct subscriptions *out)
{
    struct configs_query query = { CONFIG_RESOURCE_TOPIC, slice_of_text(queue),
                                   .key = TOPIC_QUEUE_SUBSCRIPTIONS };
    struct describe_configs_response r;
    struct err err;
    *out = (struct subscriptions){ 0 };
    int failed = cli_require(cli, &admin_describe_configs_api, configs_request(query, &cli->arena),
                             &r, subject_of(cli, queue));
    if (failed != CLI_DONE) return failed;
    struct slice list = configs_value(r.results.at, TOPIC_QUEUE_SUBSCRIPTIONS);
    if (subscriptions_parse(list, &cli->arena, out, &err) == STATUS_OK) return CLI_DONE;
    return cli_fail(cli, CLI_FAILED, "%s has invalid subscriptions: %s", subject_of(cli, queue),
                    err.text);
}

static json_t *filter_tree(struct slice filter)
{
    return filter.n > 0 ? json_loadb((const char *)filter.at, filter.n, 0, NULL) : json_object();
}

bool subscription_filters_equal(struct slice a, struct slice b)
{
    json_t *left = filter_tree(a), *right = filter_tree(b);
    bool is_equal = slice_equal(a, b) || json_equal(left, right);
    json_decref(left);
    json_decref(right);
    return is_equal;
}

/* ---- changing ---- */

struct subscription_change subscription_change_of(const struct args *args,
                                                  const struct subscription *stored)
{
    struct subscription_change change = { .to.topic = slice_of_text(args_positional(args, 1)) };
    if (stored != NULL) change.to = *stored;
    if (args_has(args, "filter")) {
        struct slice filter = slice_trim(slice_of_text(args_text(args, "filter", "")));
        if (subscription_filters_equal(filter, SLICE_NULL)) filter = SLICE_NULL;
        if (!subscription_filters_equal(filter, change.to.filter)) change.to.filter = filter;
        change.named |= SUBSCRIPTION_FILTER;
    }
    if (args_has(args, "filter-on")) {
        change.to.filters_body = strcmp(args_text(args, "filter-on", ""), "body") == 0;
        change.named |= SUBSCRIPTION_SCOPE;
    }
    if (args_has(args, "delivery")) {
        change.to.has_envelope = strcmp(args_text(args, "delivery", ""), "envelope") == 0;
        change.named |= SUBSCRIPTION_ENVELOPE;
    }
    return change;
}

static int alter(struct cli *cli, const char *queue, int8_t operation,
                 const struct subscription_change *change, bool validate_only)
{
    /* A name with a separator would be read as several subscriptions, or as attributes. */
    if (!topic_name_is_valid(change->to.topic))
        return cli_fail(cli, CLI_USAGE, "%s is not a valid topic name",
                        cli_name(cli, arena_text(&cli->arena, change->to.topic)));
    struct slice item = slice_of_text(subscription_change_text(change, &cli->arena));
    if (slice_is_null(item) || item.n > LIMIT_LONG_SETTING_BYTES)
        return cli_fail(cli, CLI_FAILED, "the subscriptions of a queue can have at most %d bytes",
                        LIMIT_LONG_SETTING_BYTES);
    struct incremental_alter_configs_config config = { slice_of_text(TOPIC_QUEUE_SUBSCRIPTIONS),
                                                       operation, item };
    struct incremental_alter_configs_resource resource = { CONFIG_RESOURCE_TOPIC,
                                                           slice_of_text(queue),
                                                           { .at = &config, .n = 1 } };
    return configs_alter(cli, &resource, validate_only, subject_of(cli, queue));
}

int subscription_apply(struct cli *cli, const char *queue, const struct subscription_change *change,
                       bool validate_only)
{
    return alter(cli, queue, OPERATION_APPEND, change, validate_only);
}

int subscription_remove(struct cli *cli, const char *queue, const char *topic,
                        enum subscription_removal removal, bool validate_only)
{
    struct subscription_change change = { .to.topic = slice_of_text(topic), .removal = removal };
    return alter(cli, queue, OPERATION_SUBTRACT, &change, validate_only);
}

int subscription_prepare_replay(struct cli *cli, struct brokers *b, const char *group,
                                struct slice topic)
{
    struct slice queue = queue_name_before(slice_of_text(group), FEED_GROUP_SUFFIX);
    struct configs_query query = { CONFIG_RESOURCE_TOPIC, queue, .key = TOPIC_QUEUE_SUBSCRIPTIONS };
    struct describe_configs_result_array r;
    /* The reset itself reports a missing permission or broker. */
    if (queue.n == 0 ||
        configs_ask(b, BROKERS_IN_TURN, query, cli->timeout_ms, &cli->arena, &r, NULL) !=
            STATUS_OK ||
        r.n != 1 ||
        subscriptions_periods(configs_value(r.at, TOPIC_QUEUE_SUBSCRIPTIONS), topic, &cli->arena)
                .n < 2)
        return CLI_DONE;
    return subscription_remove(cli, arena_text(&cli->arena, queue), arena_text(&cli->arena, topic),
                               SUBSCRIPTION_REMOVE_HISTORY, false);
}

/* ---- showing ---- */

json_t *subscription_tree(struct slice queue, const struct subscription *s)
{
    struct copy_owner owner;
    const char *name = copy_owner_parse(s->owner, &owner) ? principal_text(&owner.principal) : NULL;
    return json_pack("{s:o, s:o, s:o, s:s, s:s, s:o}", "queue", show_text(queue), "topic",
                     show_text(s->topic), "filter", show_nonempty(s->filter), "filter_on",
                     s->filters_body ? "body" : "headers", "delivery",
                     s->has_envelope ? "envelope" : "raw", "owner", show_text(slice_of_text(name)));
}

struct search {
    struct cli *cli;
    struct brokers *brokers;
    const char *topic; /* NULL: any */
    uint64_t timeout_ms;
    json_t *rows;
    bool is_complete;
    bool is_either_end; /* the topic may also be the queue */
};

/* Null unless every partition is known. */
static json_t *lag_in(const struct describe_share_group_offsets_group_result *progress,
                      struct slice topic)
{
    for (uint32_t i = 0; progress != NULL && i < progress->topics.n; i++) {
        const struct describe_share_group_offsets_topic_result *t = &progress->topics.at[i];
        if (!slice_equal(t->name, topic)) continue;
        int64_t lag = 0;
        for (uint32_t p = 0; p < t->partitions.n; p++) {
            if (t->partitions.at[p].error_code != 0 || t->partitions.at[p].lag < 0)
                return json_null();
            lag += t->partitions.at[p].lag;
        }
        return json_integer(lag);
    }
    return json_null();
}

static struct subscriptions wanted_of(struct search *s, const struct describe_configs_result *queue)
{
    struct subscriptions all = { 0 }, wanted;
    (void)subscriptions_parse(configs_value(queue, TOPIC_QUEUE_SUBSCRIPTIONS), &s->cli->arena, &all,
                              NULL);
    wanted = (struct subscriptions){ .at = all.at };
    for (size_t i = 0; i < all.n; i++)
        if (s->topic == NULL || slice_equal_text(all.at[i].topic, s->topic) ||
            (s->is_either_end && slice_equal_text(queue->name, s->topic)))
            wanted.at[wanted.n++] = all.at[i];
    return wanted;
}

static void add_rows(struct search *s, struct slice queue, struct subscriptions all,
                     const struct describe_share_group_offsets_group_result *progress)
{
    for (size_t i = 0; i < all.n; i++) {
        json_t *row = subscription_tree(queue, &all.at[i]);
        json_object_set_new(row, "lag", lag_in(progress, all.at[i].topic));
        json_array_append_new(s->rows, row);
    }
}

static struct describe_configs_result_array settings_of(struct search *s, int32_t broker,
                                                        struct string_array queues)
{
    struct configs_query query = { CONFIG_RESOURCE_TOPIC, .names = queues,
                                   .key = TOPIC_QUEUE_SUBSCRIPTIONS };
    struct describe_configs_result_array results;
    s->is_complete &= configs_ask(s->brokers, broker, query, s->timeout_ms, &s->cli->arena,
                                  &results, NULL) == STATUS_OK;
    return results;
}

static void search_queue(struct search *s, const char *queue)
{
    struct slice name = slice_of_text(queue);
    struct describe_configs_result_array settings =
        settings_of(s, BROKERS_IN_TURN, (struct string_array){ .at = &name, .n = 1 });
    s->is_complete &= settings.n == 1 && settings.at->error_code == KAFKA_NONE;
    struct subscriptions all = wanted_of(s, s->is_complete ? settings.at : NULL);
    if (all.n == 0) return;
    const char *group = feed_group_of(s->cli, queue);
    struct describe_share_group_offsets_group asked = { slice_of_text(group), { .is_null = true } };
    struct describe_share_group_offsets_request q = { .groups = { .at = &asked, .n = 1 } };
    struct describe_share_group_offsets_response r;
    struct group_question ask = { group, &describe_offsets, .request = &q };
    bool is_known = groups_peek(s->cli, s->brokers, &ask, &r) && r.groups.n == 1;
    add_rows(s, name, all, is_known ? r.groups.at : NULL);
}

static void search_batch(struct search *s, int32_t coordinator, struct string_array queues)
{
    struct cli *cli = s->cli;
    struct describe_configs_result_array settings = settings_of(s, coordinator, queues);
    struct slice names[QUEUES_PER_REQUEST], groups[QUEUES_PER_REQUEST];
    struct subscriptions wanted[QUEUES_PER_REQUEST];
    uint32_t n = 0;
    for (uint32_t i = 0; i < settings.n && n < QUEUES_PER_REQUEST; i++) {
        wanted[n] = wanted_of(s, &settings.at[i]);
        if (wanted[n].n == 0) continue;
        names[n] = settings.at[i].name;
        groups[n] = slice_of_text(feed_group_of(cli, arena_text(&cli->arena, names[n])));
        n++;
    }
    struct describe_share_group_offsets_group_result_array progress =
        share_groups_offsets_at(cli, s->brokers, coordinator,
                                (struct string_array){ .at = groups, .n = n });
    for (uint32_t i = 0; i < n; i++)
        add_rows(s, names[i], wanted[i], i < progress.n ? &progress.at[i] : NULL);
}

/* Every subscribed queue has a feed group, so the cost follows their number and not that of the topics. */
static void search_coordinator(void *arg, int32_t coordinator,
                               const struct list_groups_group_array *groups)
{
    struct search *s = arg;
    struct slice names[QUEUES_PER_REQUEST];
    for (uint32_t next = 0; next < groups->n;) {
        struct string_array queues = { .at = names };
        for (; next < groups->n && queues.n < QUEUES_PER_REQUEST; next++) {
            names[queues.n] = queue_name_before(groups->at[next].group_id, FEED_GROUP_SUFFIX);
            queues.n += names[queues.n].n > 0;
        }
        if (queues.n == 0) break;
        struct arena outer = scratch_begin(s->cli);
        search_batch(s, coordinator, queues);
        scratch_end(s->cli, outer);
    }
}

static struct int32_array brokers_by_metadata(struct search *s)
{
    static const struct exchange metadata = EXCHANGE(API_METADATA, 12);
    struct metadata_response r;
    if (brokers_ask(s->brokers, BROKERS_IN_TURN, &metadata, &(struct metadata_request){ 0 },
                    s->timeout_ms, &s->cli->arena, &r, NULL) != STATUS_OK)
        return (struct int32_array){ 0 };
    struct int32_array all = { .at = arena_array(&s->cli->arena, r.brokers.n, sizeof *all.at) };
    for (; all.at != NULL && all.n < r.brokers.n; all.n++) {
        all.at[all.n] = r.brokers.at[all.n].node_id;
        brokers_learn(s->brokers, all.at[all.n], r.brokers.at[all.n].host,
                      r.brokers.at[all.n].port);
    }
    return all;
}

static struct int32_array brokers_by_status(struct search *s,
                                            const struct cluster_status_response *status)
{
    struct int32_array all = { .at =
                                   arena_array(&s->cli->arena, status->brokers.n, sizeof *all.at) };
    for (uint32_t i = 0; all.at != NULL && i < status->brokers.n; i++)
        if (brokers_learn_from_status(s->brokers, &status->brokers.at[i]))
            all.at[all.n++] = status->brokers.at[i].node_id;
    return all;
}

static void search_all(struct search *s, struct int32_array brokers)
{
    struct group_listing listing = { brokers, "share", s->timeout_ms, .visit = search_coordinator,
                                     .arg = s };
    if (brokers.n == 0 || !groups_each(s->cli, s->brokers, &listing, NULL)) s->is_complete = false;
    s->rows = show_sorted(s->rows, "queue");
}

static json_t *result_of(struct search *s)
{
    if (s->is_complete) return s->rows;
    json_decref(s->rows);
    return NULL;
}

json_t *subscription_rows(struct cli *cli, struct brokers *b, const char *queue, const char *topic,
                          uint64_t timeout_ms)
{
    struct search s = { cli, b, topic, timeout_ms, json_array(), .is_complete = true };
    if (queue != NULL)
        search_queue(&s, queue);
    else
        search_all(&s, brokers_by_metadata(&s));
    return result_of(&s);
}

json_t *subscription_rows_of_topic(struct cli *cli, const struct cluster_status_response *status,
                                   const char *topic, uint64_t timeout_ms)
{
    struct search s = { cli,
                        cli->brokers,
                        topic,
                        timeout_ms,
                        json_array(),
                        .is_complete = true,
                        .is_either_end = true };
    if (cli->brokers == NULL) s.brokers = brokers_without_addresses(cli);
    search_all(&s, cli->brokers == NULL ? brokers_by_status(&s, status) : brokers_by_metadata(&s));
    if (s.brokers != cli->brokers) brokers_free(s.brokers);
    return result_of(&s);
}

char *subscription_table(const json_t *rows)
{
    static const struct column columns[] = {
        { "QUEUE", "queue", COLUMN_TEXT },    { "TOPIC", "topic", COLUMN_TEXT },
        { "LAG", "lag", COLUMN_NUMBER },      { "DELIVERY", "delivery", COLUMN_TEXT },
        { "FILTER", "filter", COLUMN_PROSE }, { 0 },
    };
    json_t *shown = json_deep_copy(rows);
    for (size_t i = 0; i < json_array_size(shown); i++) {
        json_t *row = json_array_get(shown, i);
        if (json_is_null(json_object_get(row, "lag")))
            json_object_set_new(row, "lag", json_string("unknown"));
        if (tree_text(row, "filter") == NULL) continue;
        char *line = strdup(tree_text(row, "filter"));
        ASSERT(line != NULL);
        for (char *c = line; (c = strpbrk(c, "\t\r\n")) != NULL;) *c = ' ';
        json_object_set_new(row, "filter",
                            json_sprintf("%s: %s", tree_text(row, "filter_on"), line));
        free(line);
    }
    char *table = show_table(shown, columns);
    json_decref(shown);
    return table;
}
