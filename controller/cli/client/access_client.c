#include "controller/cli/client/access_client.h"

#include "controller/cli/client/admin.h"
#include "proto/kafka_error.h"

enum { STATUS_TIMEOUT_MS = 3000 };

int access_client_ask(struct cli *cli, const struct exchange *exchange, const void *request,
                      void *response)
{
    struct err err = { { 0 } };
    struct controllers *controllers = cli_controllers(cli);
    if (controllers == NULL) return CLI_USAGE;
    enum status status = controllers_ask(controllers, exchange, request, cli_patience_ms(cli),
                                         &cli->arena, response, &err);
    return status == STATUS_OK ? CLI_DONE : cli_fail_unanswered(cli, status, &err);
}

int access_client_check(struct cli *cli, const char *what, int16_t error_code, struct slice message)
{
    if (error_code == 0) return CLI_DONE;
    struct failure failure = failure_of_kafka(error_code);
    if (error_code == KAFKA_RESOURCE_NOT_FOUND) failure.exit = CLI_NOT_FOUND;
    return cli_fail_with(cli, failure, what, message);
}

int access_client_check_count(struct cli *cli, uint32_t results, uint32_t expected)
{
    if (results == expected) return CLI_DONE;
    return cli_fail(cli, CLI_FAILED, "the controller returned %u results for %u items", results,
                    expected);
}

/* The change has succeeded, so a failure here is not worth reporting. */
void access_client_warn_if_stale(struct cli *cli)
{
    struct string_array no_topics = { 0 };
    struct cluster_status_response status;
    struct err err = { { 0 } };
    if (admin_cluster_status(cli_controllers(cli), &no_topics, STATUS_TIMEOUT_MS, &cli->arena,
                             &status, &err) != STATUS_OK)
        return;
    for (uint32_t i = 0; i < status.brokers.n; i++)
        if (status.brokers.at[i].is_access_stale)
            cli_warn(cli,
                     "broker %d has not confirmed the change, and may apply the old rules until it "
                     "reaches a controller; see flotilla broker list",
                     status.brokers.at[i].node_id);
}
