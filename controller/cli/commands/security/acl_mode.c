#include "controller/cli/commands/security/acl_mode.h"

#include "common/security/authorizer.h"
#include "controller/cli/client/admin.h"

/* The laxest connected node of that role, or NULL if the status lists none. */
static const struct cluster_status_process_security *laxest(const struct cluster_status_response *s,
                                                            enum node_role role)
{
    const struct cluster_status_process_security *found = NULL;
    for (uint32_t i = 0; i < s->security.n; i++) {
        const struct cluster_status_process_security *p = &s->security.at[i];
        if (p->role == role && (found == NULL || p->authorization < found->authorization))
            found = p;
    }
    return found;
}

/* Returns why a denied request succeeds, or NULL if it fails or that is not known. */
static const char *why_unenforced(struct cli *cli)
{
    struct cluster_status_response s;
    struct err err = { { 0 } };
    if (admin_cluster_status(cli_controllers(cli), &(struct string_array){ 0 }, cli->timeout_ms,
                             &cli->arena, &s, &err) != STATUS_OK ||
        s.error_code != 0) {
        cli_warn(cli, "cannot tell whether the ACLs are enforced; see flotilla cluster status");
        return NULL;
    }
    const struct cluster_status_process_security *broker = laxest(&s, NODE_ROLE_BROKER),
                                                 *controller = laxest(&s, NODE_ROLE_CONTROLLER),
                                                 *decider = broker != NULL ? broker : controller;
    if (decider == NULL) return "authorization is off";
    if (decider->authorization < AUTHORIZER_ENFORCE)
        return arena_printf(&cli->arena, "%s %d has authorization: %s",
                            process_role_name((enum process_role)decider->role), decider->node_id,
                            authorizer_mode_name(decider->authorization));
    if (controller != NULL && controller->authorization < AUTHORIZER_ENFORCE)
        cli_warn(cli, "controller %d does not enforce the ACLs on its own port",
                 controller->node_id);
    return NULL;
}

void acl_mode_explain(struct cli *cli, json_t *rows)
{
    const char *why = why_unenforced(cli);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        bool is_allowed = json_is_true(json_object_get(row, "is_allowed"));
        json_object_set_new(row, "is_allowed_by_acls", json_boolean(is_allowed));
        if (is_allowed || why == NULL) continue;
        json_object_set_new(row, "is_allowed", json_true());
        json_object_set_new(row, "reason",
                            json_sprintf("%s; enforce would deny it: %s", why,
                                         json_string_value(json_object_get(row, "reason"))));
    }
}
