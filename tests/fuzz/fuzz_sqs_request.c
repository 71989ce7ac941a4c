/* links: cluster_harness */
/* runs: 100 */
/* A script of SQS requests for one simulated broker. Each line has an operation, a space and a body, in
 * which the first $ stands for the latest receipt handle. Every response must be a JSON object, which
 * names its error unless the status is 200. */
#include "common/base/assert.h"
#include "proto/queue_receipt.h"
#include "tests/sim/cluster/sim_http.h"

enum { LINES_MAX = 24, READY_MS = 20000 };

static void request(struct flotilla *f, char *line, char handle[QUEUE_RECEIPT_TEXT_SIZE],
                    struct arena *a)
{
    const char *operation = strsep(&line, " "), *body = strsep(&line, "$"), *received;
    if (operation[0] == '\0')
        return; /* that would be the Query protocol, which responds with XML */
    if (line != NULL) body = arena_printf(a, "%s%s%s", body, handle, line);
    struct sim_http *h =
        sim_http_start(f, &(struct sim_http_request){ .broker = 1,
                                                      .sqs_operation = operation,
                                                      .body = slice_of_text(body) });
    int status = sim_http_wait(h);
    json_t *response = sim_http_json(h);
    ASSERT(json_is_object(response));
    ASSERT((status == 200) == (json_object_get(response, "__type") == NULL));
    if (json_unpack(response, "{s:[{s:s}]}", "Messages", "ReceiptHandle", &received) == 0)
        slice_to_text(slice_of_text(received), handle, QUEUE_RECEIPT_TEXT_SIZE);
    sim_http_free(h);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct flotilla *f = flotilla_new(1, &(struct flotilla_opts){
                                             .controllers = 1,
                                             .brokers = 1,
                                             .controller_sets = { "default.replication.factor=1" },
                                             .broker_sets = { "offsets.topic.num.partitions=1" } });
    char handle[QUEUE_RECEIPT_TEXT_SIZE] = "";
    struct arena a;
    arena_init(&a, SIZE_MAX);
    flotilla_start_all(f);
    flotilla_settle(f, READY_MS);
    char *script = arena_text(&a, slice_of(data, size));
    for (int i = 0; i < LINES_MAX && script != NULL; i++)
        request(f, strsep(&script, "\n"), handle, &a);
    flotilla_stop(f, BROKER(1));
    flotilla_stop(f, CONTROLLER(1));
    flotilla_free(f);
    arena_close(&a);
    return 0;
}
