/* Asks all brokers at once for their recent clients. */
#ifndef FLOTILLA_CLI_ACTIVITY_CLIENT_H
#define FLOTILLA_CLI_ACTIVITY_CLIENT_H

#include "controller/cli/client/cli.h"
#include "controller/cli/views/activity_view.h"

enum { ACTIVITY_BUSIEST_CLIENTS = 1000, ACTIVITY_BRIEF_ROWS = 20 };

struct activity_query {
    const char *topic; /* NULL: all */
    /* Of that topic, if the caller has it. It also names the brokers that are offline. */
    const struct cluster_status_response *status;
    int32_t only_broker;  /* -1: all */
    uint32_t clients_max; /* of each broker */
    uint64_t timeout_ms;
    const char *search; /* in the clients' principals, addresses and ids; NULL: all */
};

/* Returns the tree of activity_view.h, or NULL with the reason if the user may not see it or no broker
 * is known. It prints nothing and does not retry, so that it cannot fail the command that it adds to.
 * Without a status, cli_brokers must have succeeded. */
json_t *activity_ask(struct cli *cli, const struct activity_query *query, struct err *err);

struct cluster_status_broker;
/* Keeps the broker's address for requests. False if it is offline. */
bool brokers_learn_from_status(struct brokers *brokers, const struct cluster_status_broker *b);

#endif
