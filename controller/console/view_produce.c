/* Writes one record, whose key, value and headers may contain line breaks. It is sent once, with
 * acks=all: without a producer id, a retry could write it twice. */
#include "common/base/assert.h"
#include "common/base/base64.h"
#include "controller/cli/client/brokers.h"
#include "controller/cli/client/decoding.h"
#include "controller/cli/records/partitioner.h"
#include "controller/cli/records/record_view.h"
#include "controller/console/view_schemas.h"
#include "controller/console/views.h"
#include "controller/decode/encode.h"
#include "controller/decode/schema_choice.h"
#include "proto/gen/api.h"
#include "proto/gen/produce.h"
#include "proto/record.h"

enum { ACKS_ALL = -1, REQUEST_MS = 10000, LEADER_MS = 5000 };

static const struct exchange produce = EXCHANGE(API_PRODUCE, 13);

/* Reads the field `name` of a record or a header: the bytes in `name_base64`, or else the text in
 * `name`, in the format that `name_format` gives. Anything but a string is null. */
static int read_field(struct cli *cli, const json_t *holder, const char *name, const char *what,
                      struct slice *out)
{
    struct arena *a = &cli->arena;
    const json_t *text = json_object_get(holder, name);
    const json_t *base64 = json_object_get(holder, arena_printf(a, "%s_base64", name));
    const char *format_name =
        json_string_value(json_object_get(holder, arena_printf(a, "%s_format", name)));
    enum data_format format = FORMAT_TEXT;
    struct err err;
    if (json_is_string(base64)) {
        *out = base64_decode_in(a, show_string(base64));
        return !slice_is_null(*out) ? CLI_DONE
                                    : cli_fail(cli, CLI_USAGE, "%s is not valid base64", what);
    }
    if (format_name != NULL && !data_format_parse(format_name, &format))
        return cli_fail(cli, CLI_USAGE, "%s has the unknown format '%s'", what, format_name);
    if (!encode_typed(format, json_is_string(text) ? show_string(text) : SLICE_NULL, a, out, &err))
        return cli_fail(cli, CLI_USAGE, "cannot encode %s: %s", what, err.text);
    return CLI_DONE;
}

static void write_field(struct writer *w, struct slice bytes)
{
    write_varint(w, slice_is_null(bytes) ? -1 : (int32_t)bytes.n);
    write_raw(w, bytes);
}

static int read_headers(struct cli *cli, const json_t *headers, struct record *out)
{
    struct writer w;
    int failed = CLI_DONE;
    writer_init(&w, NULL);
    out->headers_n = (uint32_t)json_array_size(headers);
    for (uint32_t i = 0; failed == CLI_DONE && i < out->headers_n; i++) {
        const json_t *header = json_array_get(headers, i);
        const char *what = arena_printf(&cli->arena, "header %u", i + 1);
        struct slice key = SLICE_NULL, value = SLICE_NULL;
        failed = read_field(cli, header, "key", what, &key);
        if (failed == CLI_DONE) failed = read_field(cli, header, "value", what, &value);
        write_field(&w, slice_is_null(key) ? slice_of_text("") : key);
        write_field(&w, value);
    }
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(encoded != NULL);
    out->headers = arena_slice(&cli->arena, buf_slice(encoded));
    buf_unref(encoded);
    return failed;
}

/* The parameter key_NAME or value_NAME, or "". */
static const char *part_parameter(struct cli *cli, const json_t *parameters, enum record_part part,
                                  const char *name)
{
    const json_t *value = json_object_get(parameters, arena_printf(&cli->arena, "%s_%s",
                                                                   record_part_name(part), name));
    if (json_is_integer(value))
        return arena_printf(&cli->arena, "%" JSON_INTEGER_FORMAT, json_integer_value(value));
    return json_is_string(value) ? json_string_value(value) : "";
}

/* As read_field, but a key or a value can also have a schema. */
static int read_part(struct cli *cli, struct decoder *d, const json_t *parameters,
                     enum record_part part, struct record *out)
{
    const char *name = record_part_name(part), *topic = view_topic(cli, parameters);
    struct schema_choice schema =
        schema_choice_parse(part_parameter(cli, parameters, part, "schema"), topic, part,
                            &cli->arena);
    struct encode_input in = { .topic = topic,
                               .part = part,
                               .text = slice_of_text(
                                   json_string_value(json_object_get(parameters, name))),
                               .schema = schema.id,
                               .type = part_parameter(cli, parameters, part, "type") };
    struct err err;
    if (slice_is_null(in.text) ||
        !data_format_parse(part_parameter(cli, parameters, part, "format"), &in.format) ||
        !data_format_has_schema(in.format))
        return read_field(cli, parameters, name, arena_printf(&cli->arena, "the %s", name),
                          record_part_of(out, part));
    in.original =
        base64_decode_in(&cli->arena,
                         slice_of_text(part_parameter(cli, parameters, part, "original_base64")));
    int failed = view_schema_authorize_use(cli, topic, schema.subject);
    if (failed != CLI_DONE) return failed;
    if (schema_choice_resolve(&schema, decoder_registry(d), &err) == STATUS_OK &&
        decoder_encode(d, &in, out, &cli->arena, &err))
        return CLI_DONE;
    return cli_fail(cli, CLI_USAGE, "cannot encode the %s: %s", name, err.text);
}

/* The headers come first, because a schema's id may have to go into one of them. */
static int read_record(struct cli *cli, const json_t *parameters, struct record *out)
{
    struct decoder *d = cli_decoder(cli);
    *out = (struct record){ .timestamp_ms = env_wall_ms(cli->loop.env) };
    int failed = read_headers(cli, json_object_get(parameters, "headers"), out);
    if (failed == CLI_DONE) failed = read_part(cli, d, parameters, RECORD_KEY, out);
    if (failed == CLI_DONE) failed = read_part(cli, d, parameters, RECORD_VALUE, out);
    cli_decoder_free(cli, d);
    return failed;
}

static struct buf *batch_of(const struct record *record)
{
    int64_t timestamp_ms = record->timestamp_ms;
    struct record_batch origin = { .base_offset = 0 };
    struct writer w;
    writer_init(&w, NULL);
    bool is_written = record_write(&w, record, &origin, timestamp_ms);
    struct buf *encoded = writer_finish_buf(&w);
    ASSERT(is_written && encoded != NULL);
    struct buf *batch = record_batch_around(NULL, buf_slice(encoded), 1, timestamp_ms, timestamp_ms,
                                            RECORD_BATCH_PLAIN);
    buf_unref(encoded);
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
    struct record record;
    const char *topic = view_topic(cli, parameters);
    int failed = topic != NULL ? read_record(cli, parameters, &record) : CLI_USAGE;
    if (failed != CLI_DONE) return failed;
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    int32_t partition =
        (int32_t)view_number(parameters, "partition", -1, LIMIT_PARTITIONS_PER_TOPIC);
    failed = brokers_topic(b, topic, partition, loop_now_ms(&cli->loop) + LEADER_MS, &cli->arena,
                           &place);
    if (failed == CLI_DONE)
        failed = view_check_partition(cli, topic, partition, place.partitions_n);
    if (failed == CLI_TIMED_OUT) return CLI_FAILED; /* the outcome is known: nothing was sent */
    if (failed != CLI_DONE) return failed;
    if (partition < 0) partition = choose_partition(cli, record.key, place.partitions_n);
    struct buf *batch = batch_of(&record);
    failed = send_batch(cli, b, &place, partition, batch);
    buf_unref(batch);
    return failed;
}
