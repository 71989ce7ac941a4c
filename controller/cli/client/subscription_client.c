#include "controller/cli/client/subscription_client.h"

#include <inttypes.h>

#include "common/base/assert.h"
#include "common/base/text.h"
#include "common/security/copy_path.h"
#include "controller/cli/client/activity_client.h"
#include "controller/cli/client/admin.h"
#include "controller/cli/client/configs.h"
#include "controller/cli/client/groups.h"
#include "controller/cli/client/offsets.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/client/share_groups.h"
#include "proto/feed_request.h"
#include "proto/gen/alter_share_group_offsets.h"
#include "proto/gen/api.h"
#include "proto/gen/cluster_status.h"
#include "proto/gen/metadata.h"
#include "proto/kafka_error.h"

enum { OPERATION_APPEND = 2, OPERATION_SUBTRACT = 3 };
enum { QUEUES_PER_REQUEST = 200, CLOSE_MS = 5000, PAUSE_MS = 20 };

static const struct exchange alter_offsets = EXCHANGE(API_ALTER_SHARE_GROUP_OFFSETS, 0);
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

static int alter(struct cli *cli, const char *queue, int8_t operation, struct slice item,
                 bool validate_only)
{
    struct incremental_alter_configs_config config = { slice_of_text(TOPIC_QUEUE_SUBSCRIPTIONS),
                                                       operation, item };
    struct incremental_alter_configs_resource resource = { CONFIG_RESOURCE_TOPIC,
                                                           slice_of_text(queue),
                                                           { .at = &config, .n = 1 } };
    return configs_alter(cli, &resource, validate_only, subject_of(cli, queue));
}

/* A name with a separator would be read as several subscriptions, or as attributes. */
static int check_topic_name(struct cli *cli, struct slice topic)
{
    if (topic_name_is_valid(topic)) return CLI_DONE;
    return cli_fail(cli, CLI_USAGE, "%s is not a valid topic name",
                    cli_name(cli, arena_text(&cli->arena, topic)));
}

static int append(struct cli *cli, const char *queue, const struct subscription_change *change,
                  bool validate_only)
{
    struct slice item = slice_of_text(subscription_change_text(change, &cli->arena));
    if (check_topic_name(cli, change->to.topic) != CLI_DONE) return CLI_USAGE;
    if (slice_is_null(item) || item.n > LIMIT_LONG_SETTING_BYTES)
        return cli_fail(cli, CLI_FAILED, "the subscriptions of a queue can have at most %d bytes",
                        LIMIT_LONG_SETTING_BYTES);
    return alter(cli, queue, OPERATION_APPEND, item, validate_only);
}

int subscription_check(struct cli *cli, const char *queue, const struct subscription_change *change)
{
    return append(cli, queue, change, true);
}

/* The ends of all partitions, as `from` and `until` have them. */
static int list_ends(struct offsets *o, struct slice *out)
{
    struct text t = { 0 };
    int failed = CLI_DONE;
    for (uint32_t i = 0, n = o->place.partitions_n; failed == CLI_DONE && i < n; i++) {
        int64_t offset = 0;
        failed = offsets_find(o, (int32_t)i, TIMESTAMP_LATEST, &offset);
        text_add(&t, "%s%" PRId64, i > 0 ? "," : "", offset);
    }
    *out = t.n > 0 ? arena_slice(&o->cli->arena, slice_of(t.at, t.n)) : SLICE_NULL;
    text_close(&t);
    return failed;
}

/* The feed's progress may be left over from an earlier subscription, so it does not say where this one
 * begins. An open transaction may commit after that. */
static int add_start(struct cli *cli, struct brokers *b, struct subscription_change *change)
{
    struct offsets o;
    int failed = offsets_open(&o, cli, b, arena_text(&cli->arena, change->to.topic), -1);
    o.is_read_committed = true;
    if (failed == CLI_DONE) failed = list_ends(&o, &change->to.from);
    change->named |= SUBSCRIPTION_FROM;
    offsets_close(&o);
    return failed;
}

/* How many records lie between the feed and those offsets. */
static int count_waiting(struct offsets *feed, struct slice ends, int64_t *out)
{
    int failed = offsets_look(feed);
    *out = 0;
    for (int32_t i = 0; failed == CLI_DONE && (uint32_t)i < feed->place.partitions_n; i++) {
        int64_t offset = 0, end = subscription_offset(ends, i);
        failed = offsets_find(feed, i, TIMESTAMP_LATEST, &offset);
        if (offset < end) *out += end - offset;
    }
    return failed;
}

/* Waits until the feed has passed the present ends of the topic, or is stalled before them. */
static int await_feed(struct offsets *o, const char *queue, struct slice *ends, int64_t *waiting)
{
    struct loop *loop = &o->cli->loop;
    uint64_t moved_ms = 0;
    int failed = list_ends(o, ends);
    o->feed_queue = queue;
    for (int64_t previous = -1; failed == CLI_DONE; previous = *waiting) {
        failed = count_waiting(o, *ends, waiting);
        if (*waiting != previous) moved_ms = loop_now_ms(loop);
        if (*waiting == 0 || loop_now_ms(loop) - moved_ms > FEED_STALLED_MS) break;
        loop_pause(loop, PAUSE_MS);
    }
    return failed;
}

static int fail_stalled(const struct offsets *feed, int64_t waiting)
{
    return cli_fail(
        feed->cli, CLI_FAILED,
        "nothing was changed, because the subscription is stalled %" PRId64
        " record%s behind; see flotilla cluster status, or give %s up with flotilla queue unsubscribe %s %s --drop-backlog",
        waiting, waiting == 1 ? "" : "s", waiting == 1 ? "it" : "them", feed->feed_queue,
        feed->topic);
}

int subscription_await(struct cli *cli, struct brokers *b, const char *queue, const char *topic)
{
    struct offsets o;
    struct slice ends;
    int64_t waiting = 0;
    int failed = CLI_DONE;
    offsets_see(&o, cli, b, topic, loop_now_ms(&cli->loop) + cli->timeout_ms);
    /* The owner of a queue may leave a topic that it can no longer describe. */
    if (o.place.partitions_n == 0)
        cli_warn(
            cli,
            "cannot describe topic %s, so the queue will not get the records that still wait there",
            cli_name(cli, topic));
    else
        failed = await_feed(&o, queue, &ends, &waiting);
    if (failed == CLI_DONE && waiting > 0) failed = fail_stalled(&o, waiting);
    offsets_close(&o);
    return failed;
}

/* The setting has room for only one earlier filter, and for no earlier envelope. */
int subscription_prepare(struct cli *cli, struct brokers *b, const char *queue,
                         const struct subscription *stored, struct subscription_change *change)
{
    struct offsets o;
    struct slice ends = SLICE_NULL;
    int64_t waiting = 0;
    int failed = offsets_open(&o, cli, b, arena_text(&cli->arena, stored->topic), -1);
    if (failed == CLI_DONE) failed = await_feed(&o, queue, &ends, &waiting);
    change->to.until = waiting > 0 ? ends : SLICE_NULL;
    change->named |= SUBSCRIPTION_UNTIL;
    if (failed == CLI_DONE && waiting > 0 && change->to.has_envelope == stored->has_envelope)
        failed = count_waiting(&o, stored->until, &waiting);
    if (failed == CLI_DONE && waiting > 0) failed = fail_stalled(&o, waiting);
    offsets_close(&o);
    return failed;
}

/* The records that are written afterwards get the new filter. A concurrent change makes it give up. */
static void await_leaders(struct cli *cli, struct brokers *b, const char *queue,
                          const struct subscription_change *change)
{
    struct offsets o;
    int64_t ignored;
    offsets_see(&o, cli, b, arena_text(&cli->arena, change->to.topic),
                loop_now_ms(&cli->loop) + FEED_STALLED_MS);
    o.feed_queue = queue;
    o.feed_change = subscription_change_text(change, &cli->arena);
    for (uint32_t i = 0; i < o.place.partitions_n && loop_now_ms(&cli->loop) < o.until_ms; i++)
        offsets_ask(&o, (int32_t)i, TIMESTAMP_LATEST, &ignored);
    offsets_close(&o);
}

int subscription_apply(struct cli *cli, struct brokers *b, const char *queue,
                       const struct subscription_change *change)
{
    struct offset_commit_partition open = { .committed_offset = FEED_OFFSET_OPEN };
    struct offset_commit_topic topic = { .name = change->to.topic,
                                         .partitions = { .at = &open, .n = 1 } };
    struct subscription_change whole = *change;
    int failed = subscription_check(cli, queue, change);
    if (failed == CLI_DONE && !change->must_exist)
        failed = share_groups_reset(cli, b, feed_group_of(cli, queue), &topic);
    if (failed == CLI_DONE && !change->must_exist) failed = add_start(cli, b, &whole);
    if (failed == CLI_DONE) failed = append(cli, queue, &whole, false);
    if (failed == CLI_DONE && change->must_exist && (change->named & SUBSCRIPTION_CONTENT) != 0)
        await_leaders(cli, b, queue, change);
    return failed;
}

/* The coordinator refuses until its metadata lacks the subscription. If this fails, it deletes the progress
 * later. */
static void close_feed(struct cli *cli, struct brokers *b, const char *queue, struct slice topic)
{
    const char *group = feed_group_of(cli, queue);
    struct alter_share_group_offsets_partition close = { .start_offset = FEED_OFFSET_CLOSE };
    struct alter_share_group_offsets_topic asked = { topic, { .at = &close, .n = 1 } };
    struct alter_share_group_offsets_request q = { slice_of_text(group), { .at = &asked, .n = 1 } };
    struct group_question ask = { group, &alter_offsets, .request = &q };
    for (uint64_t until_ms = loop_now_ms(&cli->loop) + CLOSE_MS; loop_now_ms(&cli->loop) < until_ms;
         loop_pause(&cli->loop, PAUSE_MS)) {
        struct alter_share_group_offsets_response r = { .error_code = KAFKA_REQUEST_TIMED_OUT };
        (void)groups_peek(cli, b, &ask, &r);
        if (!failure_is_passing(exchange_first_error(&alter_offsets, &r).code)) return;
    }
}

int subscription_remove(struct cli *cli, struct brokers *b, const char *queue, struct slice topic,
                        bool validate_only)
{
    int failed = check_topic_name(cli, topic);
    if (failed == CLI_DONE) failed = alter(cli, queue, OPERATION_SUBTRACT, topic, validate_only);
    if (failed == CLI_DONE && !validate_only) close_feed(cli, b, queue, topic);
    return failed;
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
    wanted = (struct subscriptions){ all.at, 0 };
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
