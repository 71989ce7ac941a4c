/* Sums the TopicStats of all brokers. The counters only grow while the same brokers respond and none
 * restarts, so the result names the brokers; the page computes rates from two such results. */
#include "controller/cli/client/brokers.h"
#include "controller/console/views.h"
#include "proto/gen/api.h"
#include "proto/gen/topic_stats.h"

enum { BROKER_TIMEOUT_MS = 2000, PAGE_MAX = 500 };

static const struct exchange topic_stats = EXCHANGE(API_TOPIC_STATS, 0);

struct sums {
    json_t *brokers, *missing, *topics, *partitions;
    int64_t first_partition, partitions_n;
};

static void add_number(json_t *object, const char *key, uint64_t n)
{
    uint64_t sum = (uint64_t)json_integer_value(json_object_get(object, key)) + n;
    json_object_set_new(object, key, json_integer((json_int_t)sum));
}

static void add_topic(json_t *sum, const struct topic_stats_topic *t)
{
    add_number(sum, "disk_bytes", t->disk_bytes);
    add_number(sum, "size_bytes", t->size_bytes);
    add_number(sum, "records", t->records);
    add_number(sum, "produced_bytes", t->produced_bytes);
    add_number(sum, "produced_records", t->produced_records);
    add_number(sum, "fetched_bytes", t->fetched_bytes);
}

static json_t *sum_of_topic(struct sums *sums, struct slice name)
{
    json_t *sum = json_object_getn(sums->topics, (const char *)name.at, name.n);
    if (sum != NULL) return sum;
    json_object_setn_new(sums->topics, (const char *)name.at, name.n, json_object());
    return json_object_getn(sums->topics, (const char *)name.at, name.n);
}

static void add_broker(struct sums *sums, int32_t node_id, const struct topic_stats_response *r)
{
    json_t *broker = json_pack("{s:i}", "node_id", node_id);
    add_topic(broker, &(struct topic_stats_topic){ 0 });
    for (uint32_t i = 0; i < r->topics.n; i++) {
        add_topic(broker, &r->topics.at[i]);
        add_topic(sum_of_topic(sums, r->topics.at[i].name), &r->topics.at[i]);
    }
    json_array_append_new(sums->brokers, broker);
    for (uint32_t i = 0; i < r->partitions.n; i++) {
        const struct topic_stats_partition *p = &r->partitions.at[i];
        if (p->index < sums->first_partition ||
            p->index >= sums->first_partition + sums->partitions_n)
            continue;
        json_array_append_new(sums->partitions,
                              json_pack("{s:i, s:I, s:I, s:I}", "partition", p->index, "size_bytes",
                                        (json_int_t)p->size_bytes, "start_offset",
                                        (json_int_t)p->start_offset, "end_offset",
                                        (json_int_t)p->end_offset));
    }
}

static int ask_broker(struct cli *cli, struct brokers *b, int32_t node_id, const char *topic,
                      struct sums *sums)
{
    struct topic_stats_request q = { .topic = slice_of_text(topic) };
    struct topic_stats_response r;
    struct err err;
    if (brokers_ask(b, node_id, &topic_stats, &q, BROKER_TIMEOUT_MS, &cli->arena, &r, &err) !=
        STATUS_OK) {
        json_array_append_new(sums->missing, json_integer(node_id));
        return CLI_DONE;
    }
    if (r.error_code != 0)
        return cli_fail_with(cli, failure_of_code(r.error_code), "cannot get sizes and traffic",
                             r.error_message);
    add_broker(sums, node_id, &r);
    return CLI_DONE;
}

int view_stats(struct cli *cli, const json_t *parameters)
{
    enum cli_exit exit;
    struct int32_array ids;
    bool has_topic = json_object_get(parameters, "topic") != NULL;
    const char *topic = has_topic ? view_topic(cli, parameters) : NULL;
    if (has_topic && topic == NULL) return CLI_USAGE;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    int failed = brokers_all(b, loop_now_ms(&cli->loop) + BROKER_TIMEOUT_MS, &cli->arena, &ids);
    if (failed != CLI_DONE) return failed;
    struct sums sums = {
        .brokers = json_array(),
        .missing = json_array(),
        .topics = json_object(),
        .partitions = json_array(),
        .first_partition = view_number(parameters, "first", 0, LIMIT_PARTITIONS_PER_TOPIC),
        .partitions_n = view_number(parameters, "count", 0, PAGE_MAX),
    };
    json_int_t clock_ms = (json_int_t)loop_now_ms(&cli->loop);
    json_t *tree =
        json_pack("{s:I, s:o, s:o, s:o, s:o}", "clock_ms", clock_ms, "brokers", sums.brokers,
                  "missing", sums.missing, "topics", sums.topics, "partitions", sums.partitions);
    for (uint32_t i = 0; failed == CLI_DONE && i < ids.n; i++)
        failed = ask_broker(cli, b, ids.at[i], topic, &sums);
    if (failed == CLI_DONE) return view_print(cli, tree);
    json_decref(tree);
    return failed;
}
