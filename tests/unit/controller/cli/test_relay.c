/* How the console's relay carries the requests that a command starts together. */
#include "controller/cli/client/relay.h"
#include "tests/lib/c/test.h"

#include "controller/cli/client/leader_requests.h"
#include "proto/gen/api.h"
#include "proto/gen/list_offsets.h"

enum { DOWN_BROKER = 2, LEADERS = RELAY_CALLS_MAX + 1 };

static const struct exchange list_offsets = EXCHANGE(API_LIST_OFFSETS, 6);

struct console {
    struct cli_relay relay;
    size_t round_trips;
};

/* A response has its broker's id as the throttle time. */
static void respond(struct cli_relay *relay, struct relay_call *calls, size_t n)
{
    CONTAINER_OF(relay, struct console, relay)->round_trips++;
    assert_true(n <= RELAY_CALLS_MAX);
    for (struct relay_call *call = calls; call < calls + n; call++) {
        struct list_offsets_response r = { .throttle_time_ms = call->request.broker_id };
        struct writer w;
        writer_init(&w, NULL);
        list_offsets_response_encode(&w, list_offsets.version, &r);
        struct buf *body = writer_finish_buf(&w);
        call->response = arena_slice(call->arena, buf_slice(body));
        call->status = r.throttle_time_ms == DOWN_BROKER ? STATUS_UNREACHABLE : STATUS_OK;
        buf_unref(body);
    }
}

TEST(requests_to_different_leaders_share_a_round_trip_and_fail_singly)
{
    struct console console = { .relay.send = respond };
    struct cli cli = { .opts = &(struct cli_opts){ .relay = &console.relay } };
    enum cli_exit exit;
    struct leader_requests set = { .brokers = brokers_find(&cli, &exit) };
    const struct list_offsets_request q = { 0 };
    for (int32_t leader = 1; leader <= LEADERS; leader++)
        leader_requests_send(&set, leader_request_new(leader), &list_offsets, &q, 1000);
    for (int32_t leader = 1; leader <= LEADERS; leader++) {
        struct leader_request *r = leader_requests_next(&set);
        const struct list_offsets_response *response = r->call.response;
        assert_int_equal(r->call.status, leader == DOWN_BROKER ? STATUS_UNREACHABLE : STATUS_OK);
        assert_int_equal(response != NULL ? response->throttle_time_ms : DOWN_BROKER, leader);
        leader_request_free(r);
    }
    assert_null(leader_requests_next(&set));
    assert_int_equal(console.round_trips, 2);
    brokers_free(set.brokers);
}
