/* links: cluster_harness */
/* runs: 100 */
/* A script of requests to the REST routes of one simulated broker, which has the topic t with two
 * partitions. A line has the method, the target, one header and the body, separated by tabs. Every
 * response must be JSON, a fault-free broker is never unavailable, and what was written is readable. */
#include "common/base/assert.h"
#include "tests/sim/cluster/flotilla_kafka.h"
#include "tests/sim/cluster/sim_http.h"

enum { LINES_MAX = 24, READY_MS = 20000 };

static struct slice cut_at(struct slice *rest, char separator)
{
    const uint8_t *end = rest->n > 0 ? memchr(rest->at, separator, rest->n) : NULL;
    struct slice part = slice_of(rest->at, end != NULL ? (size_t)(end - rest->at) : rest->n);
    *rest = end != NULL ? slice_of(end + 1, rest->n - part.n - 1) : SLICE_NULL;
    return part;
}

static int request(struct flotilla *f, struct slice line, struct arena *a)
{
    struct sim_http_request q = { .broker = 1 };
    q.method = arena_text(a, cut_at(&line, '\t'));
    q.target = arena_text(a, cut_at(&line, '\t'));
    q.headers = arena_text(a, cut_at(&line, '\t'));
    q.body = line;
    struct sim_http *h = sim_http_start(f, &q);
    int status = sim_http_wait(h);
    const struct exchange_response *r = sim_http_response(h);
    json_error_t error;
    json_t *body =
        json_loadb(r->body, r->body_bytes, JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, &error);
    /* A record may hold JSON that is valid, but beyond jansson. */
    ASSERT(body != NULL || strstr(r->content_type, "json") == NULL ||
           json_error_code(&error) == json_error_stack_overflow ||
           json_error_code(&error) == json_error_numeric_overflow ||
           json_error_code(&error) == json_error_null_byte_in_key ||
           strstr(error.text, "invalid Unicode") != NULL);
    ASSERT(status == 200 ||
           (int)json_number_value(json_object_get(body, "error_code")) / 100 == status);
    ASSERT(status != 503);
    json_decref(body);
    sim_http_free(h);
    return status;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct flotilla *f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 1, .brokers = 1 });
    flotilla_start_all(f);
    flotilla_settle(f, READY_MS);
    struct kafka *k = kafka_new(f, "client", (const int[]){ 1, 0 });
    char why[256];
    int16_t error = kafka_create_topic(k, "t", 2, 1, READY_MS, why);
    ASSERT(error == 0);
    struct arena a;
    arena_init(&a, SIZE_MAX);
    struct slice script = slice_of(data, size);
    for (int i = 0; i < LINES_MAX && script.n > 0; i++) request(f, cut_at(&script, '\n'), &a);
    for (int p = 0; p < 2; p++) {
        int status =
            request(f, slice_of_text(arena_printf(&a, "GET\t/topics/t/partitions/%d/records", p)),
                    &a);
        ASSERT(status == 200);
    }
    arena_close(&a);
    kafka_free(k);
    flotilla_stop(f, BROKER(1));
    flotilla_stop(f, CONTROLLER(1));
    flotilla_free(f);
    return 0;
}
