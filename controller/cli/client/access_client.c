#include "controller/cli/client/access_client.h"

#include "common/base/assert.h"
#include "controller/cli/client/admin.h"
#include "proto/kafka_error.h"

enum { STATUS_TIMEOUT_MS = 3000 };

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

void access_client_forget_group_rules(struct cli *cli)
{
    cli->group_rules = NULL;
}

static const struct cluster_status_group_rules *ask_for_group_rules(struct cli *cli)
{
    struct cluster_status_response status;
    struct err err = { "their addresses are invalid" };
    struct controllers *controllers = cli_controllers(cli);
    bool has_status =
        controllers != NULL &&
        admin_cluster_status(controllers, &(struct string_array){ 0 }, cli->timeout_ms, &cli->arena,
                             &status, &err) == STATUS_OK;
    if (has_status && status.error_code != 0) {
        slice_to_text(status.error_message, err.text, sizeof err.text);
        has_status = false;
    }
    if (has_status && status.group_rules != NULL) return status.group_rules;
    struct cluster_status_group_rules *rules = arena_alloc(&cli->arena, sizeof *rules);
    ASSERT(rules != NULL);
    *rules = (struct cluster_status_group_rules){
        .state = CLUSTER_STATUS_GROUP_RULES_STATE_UNKNOWN,
        .reason = slice_of_text(
            arena_printf(&cli->arena, "cannot ask the controllers whether nodes read groups: %s",
                         err.text)),
    };
    return rules;
}

const char *access_client_why_group_is_dead(struct cli *cli, enum acl_permission permission)
{
    if (cli->group_rules == NULL) cli->group_rules = ask_for_group_rules(cli);
    const struct cluster_status_group_rules *rules = cli->group_rules;
    if (rules->state == CLUSTER_STATUS_GROUP_RULES_STATE_ARMED ||
        (rules->state == CLUSTER_STATUS_GROUP_RULES_STATE_PARTIAL &&
         permission == ACL_PERMISSION_ALLOW))
        return NULL;
    return arena_text(&cli->arena, rules->reason);
}
