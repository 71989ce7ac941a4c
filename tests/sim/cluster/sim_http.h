/* Requests to the HTTP API of a simulated broker. Each runs the product's own protocol code as a
 * coroutine inside the broker's process, so any number can be in flight, and they die with the broker.
 *
 * Call these functions outside every process: from the test itself, or from sim_at. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SIM_HTTP_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SIM_HTTP_H

#include <jansson.h>

#include "broker/gateway/exchange.h"
#include "tests/sim/cluster/flotilla.h"

/* The status of a request whose broker was dead or has died. */
enum { SIM_HTTP_NO_RESPONSE = -1 };

struct sim_http;

/* Everything is copied. */
struct sim_http_request {
    int broker;                /* n of BROKER(n) */
    const char *sqs_operation; /* such as "SendMessage"; "" for a form; NULL for REST */
    const char *method;        /* NULL: POST if there is a body, otherwise GET */
    const char *target;        /* NULL: "/" */
    const char *headers;       /* lines of "Name: value"; may be NULL */
    const char *ip;            /* of the client; NULL: 10.1.0.1 */
    /* Counts as logged in at a broker without authentication; may be NULL. A real login would need
     * TLS between the nodes. */
    const char *user;
    struct slice body;
    bool has_left; /* the client has closed its socket when the broker reads the request */
};

struct sim_http *sim_http_start(struct flotilla *f, const struct sim_http_request *request);
/* The status, or 0 while the request is in flight. A broker that was paused or stalled at the start
 * gets the request during a later call. */
int sim_http_poll(struct sim_http *h);
/* Runs the world until there is a status. */
int sim_http_wait(struct sim_http *h);
/* The client closes its socket. The request must still be polled until it ends. */
void sim_http_disconnect(struct sim_http *h);
const struct exchange_response *sim_http_response(const struct sim_http *h);
/* The parsed body, which `h` owns. NULL if it is not JSON. */
json_t *sim_http_json(struct sim_http *h);
/* How often the request has visited the event loop. */
unsigned sim_http_runs(const struct sim_http *h);
/* The request has ended. Accepts NULL. */
void sim_http_free(struct sim_http *h);

#endif
