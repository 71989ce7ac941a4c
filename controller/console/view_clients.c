#include "controller/cli/client/activity_client.h"
#include "controller/console/views.h"

enum { BROKER_TIMEOUT_MS = 2000 };

int view_clients(struct cli *cli, const json_t *parameters)
{
    enum cli_exit exit;
    struct err err;
    bool has_topic = json_object_get(parameters, "topic") != NULL;
    struct activity_query query = { .topic = has_topic ? view_topic(cli, parameters) : NULL,
                                    .only_broker = -1,
                                    .clients_max = ACTIVITY_BUSIEST_CLIENTS,
                                    .timeout_ms = BROKER_TIMEOUT_MS };
    if (has_topic && query.topic == NULL) return CLI_USAGE;
    query.search = view_name(cli, parameters, "search");
    if (query.search != NULL && strlen(query.search) > INT16_MAX)
        return cli_fail(cli, CLI_USAGE, "the search is longer than %d bytes", INT16_MAX);
    if (cli_brokers(cli, &exit) == NULL) return exit;
    json_t *tree = activity_ask(cli, &query, &err);
    if (tree == NULL) return cli_fail(cli, CLI_FAILED, "cannot list the clients: %s", err.text);
    return view_print(cli, tree);
}
