/* Writes one record, whose key, value and headers may contain line breaks. It is sent once, with
 * acks=all: without a producer id, a retry could write it twice. */
#include "common/base/assert.h"
#include "controller/cli/client/brokers.h"
#include "controller/cli/format/partitioner.h"
#include "controller/console/views.h"
#include "proto/gen/api.h"
#include "proto/gen/produce.h"
#include "proto/record.h"

enum { ACKS_ALL = -1, REQUEST_MS = 10000, LEADER_MS = 5000 };

static const struct exchange produce = {
    .api_key = API_PRODUCE,
    .version = 13,
    .request = "produce_request",
    .response = "produce_response",
};

/* Anything but a string is null. */
static struct slice bytes_of(const json_t *object, const char *key)
{
    const json_t *value = json_object_get(object, key);
    return json_is_string(value) ? show_string(value) : SLICE_NULL;
}

static void write_field(struct writer *w, struct slice bytes)
{
    write_varint(w, slice_is_null(bytes) ? -1 : (int32_t)bytes.n);
    write_raw(w, bytes);
}

static struct buf *batch_of(const json_t *parameters, int64_t timestamp_ms)
{
    const json_t *headers = json_object_get(parameters, "headers");
    struct record record = { .timestamp_ms = timestamp_ms,
                             .key = bytes_of(parameters, "key"),
                             .value = bytes_of(parameters, "value"),
                             .headers_n = (uint32_t)json_array_size(headers) };
    struct writer w;
    writer_init(&w, NULL);
    for (uint32_t i = 0; i < record.headers_n; i++) {
        struct slice key = bytes_of(json_array_get(headers, i), "key");
        write_field(&w, slice_is_null(key) ? slice_of_text("") : key);
        write_field(&w, bytes_of(json_array_get(headers, i), "value"));
    }
    struct buf *encoded_headers = writer_finish_buf(&w);
    ASSERT(encoded_headers != NULL);
    record.headers = buf_slice(encoded_headers);
    struct record_batch origin = { .base_offset = 0 };
    writer_init(&w, NULL);
    bool is_written = record_write(&w, &record, &origin, timestamp_ms);
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(is_written && encoded != NULL);
    struct buf *batch = record_batch_around(NULL, buf_slice(encoded), 1, timestamp_ms, timestamp_ms,
                                            RECORD_BATCH_PLAIN);
    buf_unref(encoded);
    buf_unref(encoded_headers);
    return batch;
}

static int32_t choose_partition(struct cli *cli, struct slice key, uint32_t partitions_n)
{
    uint32_t random;
    if (!slice_is_null(key)) return partition_of_key(key, partitions_n);
    env_random(cli->loop.env, &random, sizeof random);
    return (int32_t)(random % partitions_n);
}

static int send_batch(struct cli *cli, struct brokers *b, const struct topic_place *place,
                      int32_t partition, struct buf *batch)
{
    struct piece piece = { batch, buf_slice(batch) };
    struct produce_request q;
    struct produce_response r;
    struct err err;
    produce_request_init(&q);
    produce_topic_array_init(&q.topics, &cli->arena, 1);
    produce_partition_array_init(&q.topics.at[0].partitions, &cli->arena, 1);
    q.acks = ACKS_ALL;
    q.timeout_ms = REQUEST_MS;
    q.topics.at[0].topic_id = place->id;
    q.topics.at[0].partitions.at[0].index = partition;
    q.topics.at[0].partitions.at[0].records = records_of(&piece);
    enum status s = brokers_ask(b, place->partitions[partition].leader, &produce, &q,
                                cli->timeout_ms, &cli->arena, &r, &err);
    if (s == STATUS_UNREACHABLE)
        return cli_fail(cli, CLI_FAILED, "the record was not written: %s", err.text);
    if (s != STATUS_OK || r.topics.n != 1 || r.topics.at[0].partitions.n != 1)
        return cli_fail(cli, CLI_TIMED_OUT, "the record may or may not have been written: %s",
                        s != STATUS_OK ? err.text : "the response does not match the request");
    const struct produce_partition_result *result = &r.topics.at[0].partitions.at[0];
    if (result->error_code != 0)
        return cli_fail_with(cli, failure_of_kafka(result->error_code), "cannot produce",
                             result->error_message);
    return view_print(cli, json_pack("{s:i, s:I}", "partition", partition, "offset",
                                     (json_int_t)result->base_offset));
}

int view_produce(struct cli *cli, const json_t *parameters)
{
    enum cli_exit exit;
    struct topic_place place;
    const char *topic = view_topic(cli, parameters);
    if (topic == NULL) return CLI_USAGE;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    int32_t partition =
        (int32_t)view_number(parameters, "partition", -1, LIMIT_PARTITIONS_PER_TOPIC);
    int failed = brokers_topic(b, topic, partition, loop_now_ms(&cli->loop) + LEADER_MS,
                               &cli->arena, &place);
    if (failed == CLI_DONE)
        failed = view_check_partition(cli, topic, partition, place.partitions_n);
    if (failed != CLI_DONE) return failed;
    if (partition < 0)
        partition = choose_partition(cli, bytes_of(parameters, "key"), place.partitions_n);
    struct buf *batch = batch_of(parameters, env_wall_ms(cli->loop.env));
    failed = send_batch(cli, b, &place, partition, batch);
    buf_unref(batch);
    return failed;
}
