/* Turns the options of the acl commands into ACL bindings. */
#ifndef FLOTILLA_CLI_ACL_OPTIONS_H
#define FLOTILLA_CLI_ACL_OPTIONS_H

#include "common/security/acl.h"
#include "controller/cli/client/cli.h"

/* In cli->arena. */
struct acl_list {
    struct acl_binding *at;
    uint32_t n;
};

/* The option that names a resource of this type, or NULL if there is none. */
const char *acl_options_resource_option(enum acl_resource_type type);
/* As --operation takes it, such as "describe-configs". */
const char *acl_options_operation_word(enum acl_operation operation, struct arena *a);

/* The first argument, with "User:" added unless it names its type. Null if there is no argument. */
struct slice acl_options_principal(struct cli *cli);
/* The principal of the client that the first argument names. It differs from the above for a user
 * whose name has a colon. */
struct slice acl_options_client(struct cli *cli);
/* One binding for each --topic, --group, --transactional-id and --cluster. Only the resource type
 * and name are set. */
struct acl_list acl_options_resources(struct cli *cli);
/* One copy of `model` for each resource and each operation that --operation, --producer and
 * --consumer name for it. Returns an enum cli_exit, and has printed the reason for a failure. */
int acl_options_bindings(struct cli *cli, const struct acl_binding *model, struct acl_list *out);

#endif
