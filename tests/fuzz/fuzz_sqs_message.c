/* links: broker_sqs */
/* The input as the parameters of SendMessage, whose message must survive its record; and as a Kafka
 * record, which must become valid JSON. */
#include <stdlib.h>

#include "broker/sqs/sqs_json.h"
#include "broker/sqs/sqs_record.h"
#include "common/base/assert.h"

static const struct sqs_record_place place = { .topic = "jobs" };

static json_t *print(const struct sqs_message *m, struct arena *a)
{
    json_t *all = json_pack("[s]", "All");
    struct sqs_selection wanted = { .attributes = all, .system_attributes = all };
    json_t *out =
        sqs_message_print_received(m, &(struct sqs_delivery){ .arn_prefix = "" }, &wanted, a);
    char *text = json_dumps(out, 0);
    ASSERT(text != NULL && json_object_get(out, "Body") != NULL);
    free(text);
    json_decref(all);
    return out;
}

static void check_round_trip(struct slice body, struct arena *a)
{
    struct sqs_error e = { .code = SQS_OK };
    struct sqs_message sent = { .id = slice_of_text("id") };
    json_t *in = sqs_json_parse(body, &e);
    if (in != NULL && sqs_message_parse(in, a, &sent, &e)) {
        sent.delay_ms = 0;
        struct record r = sqs_record_of_message(&sent, a);
        struct sqs_message received = sqs_record_to_message(&r, place, a);
        json_t *before = print(&sent, a), *after = print(&received, a);
        ASSERT(json_equal(before, after) || body.n > SQS_MESSAGE_BYTES_MAX);
        json_decref(before);
        json_decref(after);
    } else {
        json_t *message = sqs_error_message(&e);
        ASSERT(e.code != SQS_OK && message != NULL);
        json_decref(message);
    }
    json_decref(in);
}

static void check_parsers_agree(struct slice body)
{
    struct sqs_error e = { 0 };
    json_t *ours = sqs_json_parse(body, &e);
    json_t *theirs = json_loadb((const char *)body.at, body.n, JSON_ALLOW_NUL, NULL);
    ASSERT(ours == NULL || theirs == NULL || json_equal(ours, theirs));
    json_decref(ours);
    json_decref(theirs);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena a;
    struct slice input = slice_of(data, size);
    arena_init(&a, SIZE_MAX);
    check_parsers_agree(input);
    check_round_trip(input, &a);
    struct record r = { .key = input, .value = input, .headers = input };
    struct sqs_message m = sqs_record_to_message(&r, place, &a);
    json_decref(print(&m, &a));
    arena_close(&a);
    return 0;
}
