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

/* What precedes the reason of a denial, or NULL. */
struct caveat {
    const char *text;
    bool allows; /* the request succeeds on a broker */
    bool is_locked_out;
};

static struct caveat find_caveat(struct cli *cli, struct slice principal)
{
    struct cluster_status_request q;
    struct cluster_status_response s;
    struct err err = { { 0 } };
    cluster_status_request_init(&q);
    q.topics = (struct string_array){ 0 };
    q.explained = principal;
    if (controllers_ask(cli_controllers(cli), &admin_status, &q, cli->timeout_ms, &cli->arena, &s,
                        &err) != STATUS_OK ||
        s.error_code != 0) {
        cli_warn(cli, "cannot tell whether the ACLs are enforced; see flotilla cluster status");
        return (struct caveat){ .text = NULL };
    }
    if (s.is_explained_locked_out) return (struct caveat){ .is_locked_out = true };
    if (s.is_explained_super_user)
        return (struct caveat){ "it is in super_users; the ACLs would deny it", .allows = true };
    const struct cluster_status_process_security *broker = laxest(&s, NODE_ROLE_BROKER),
                                                 *controller = laxest(&s, NODE_ROLE_CONTROLLER),
                                                 *decider = broker != NULL ? broker : controller;
    struct caveat caveat = { .allows =
                                 decider == NULL || decider->authorization < AUTHORIZER_ENFORCE };
    if (decider == NULL)
        caveat.text = "authorization is off; enforce would deny it";
    else if (caveat.allows)
        caveat.text =
            arena_printf(&cli->arena, "%s %d has authorization: %s; enforce would deny it",
                         process_role_name((enum process_role)decider->role), decider->node_id,
                         authorizer_mode_name(decider->authorization));
    else if (controller != NULL && controller->authorization < AUTHORIZER_ENFORCE)
        caveat.text = arena_printf(&cli->arena, "denied, except on the port of controller %d",
                                   controller->node_id);
    return caveat;
}

bool acl_mode_is_locked_out(struct cli *cli, struct slice principal)
{
    return find_caveat(cli, principal).is_locked_out;
}

bool acl_mode_is_exempt(struct cli *cli, struct slice principal)
{
    return find_caveat(cli, principal).allows;
}

void acl_mode_explain(struct cli *cli, struct slice principal, json_t *rows)
{
    struct caveat caveat = find_caveat(cli, principal);
    for (size_t i = 0; i < json_array_size(rows); i++) {
        json_t *row = json_array_get(rows, i);
        bool is_allowed = json_is_true(json_object_get(row, "is_allowed"));
        json_object_set_new(row, "is_allowed_by_acls", json_boolean(is_allowed));
        if (caveat.is_locked_out) {
            json_object_set_new(row, "is_allowed", json_false());
            json_object_set_new(row, "reason", json_string("it is in deny_principals"));
        }
        if (is_allowed || caveat.text == NULL) continue;
        json_object_set_new(row, "is_allowed", json_boolean(caveat.allows));
        json_object_set_new(row, "reason",
                            json_sprintf("%s: %s", caveat.text,
                                         json_string_value(json_object_get(row, "reason"))));
    }
}
