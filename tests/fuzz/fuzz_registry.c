/* links: cluster_harness */
/* runs: 100 */
/* Sends requests to the schema registry of a simulated controller. Each line of the input is
 * "METHOD TARGET BODY". Every request must get a response that is no server error, every error must
 * be JSON with a code, and the tables must stay consistent. */
#include "tests/sim/cluster/registry_client.h"
#include "tests/sim/cluster/registry_workload.h"

enum { REQUESTS_MAX = 64 };

static struct slice take_until(struct slice *rest, uint8_t separator)
{
    size_t n = 0;
    while (n < rest->n && rest->at[n] != separator) n++;
    struct slice head = slice_of(rest->at, n);
    n += n < rest->n;
    *rest = slice_of(rest->at + n, rest->n - n);
    return head;
}

static void ask(struct registry_client *client, struct slice line)
{
    struct rest_request request = { .body = line };
    request.method = take_until(&request.body, ' ');
    request.target = take_until(&request.body, ' ');
    const struct registry_exchange *x =
        registry_exchange_await(registry_client_send(client, 1, request));
    if (x->status == 200) {
        ASSERT(x->body != NULL ||
               memmem(request.target.at, request.target.n, "/schema", 7) != NULL);
        return;
    }
    int code = registry_exchange_number(x, "error_code");
    ASSERT(x->status / 100 == 4 && (code == x->status || code / 100 == x->status));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct slice input = slice_of(data, size);
    struct flotilla *f = flotilla_new(1, &(struct flotilla_opts){ .controllers = 1, .brokers = 1 });
    struct registry_client *client = registry_client_new(f);
    flotilla_start(f, CONTROLLER(1));
    flotilla_settle(f, 20000);
    for (int i = 0; i < REQUESTS_MAX && input.n > 0; i++) ask(client, take_until(&input, '\n'));
    ASSERT(registry_tables_violation(metadata_group_store(flotilla_controller(f, 1)->metadata)) ==
           NULL);
    flotilla_stop(f, CONTROLLER(1));
    registry_client_free(client);
    flotilla_free(f);
    return 0;
}
