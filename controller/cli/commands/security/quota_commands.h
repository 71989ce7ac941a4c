/* What the command line of `flotilla quota set` means, for a plan that compares it. */
#ifndef FLOTILLA_CLI_QUOTA_COMMANDS_H
#define FLOTILLA_CLI_QUOTA_COMMANDS_H

#include "common/security/quota.h"
#include "controller/cli/client/cli.h"
#include "proto/gen/alter_client_quotas.h"

enum { QUOTA_ENTITY_PARTS = 3 };

/* In the order user, client id, IP address. A null name stands for the default. */
struct quota_clients {
    struct alter_client_quotas_entity at[QUOTA_ENTITY_PARTS];
    uint32_t n;
};

struct quota_change {
    struct quota_clients clients;
    struct alter_client_quotas_op limits[QUOTA_KINDS];
    uint32_t n;
};

/* Returns an enum cli_exit, and has reported a failure. It sends no request. */
int quota_change_parse(struct cli *cli, struct quota_change *out);

#endif
