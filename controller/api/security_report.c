#include "controller/api/security_report.h"

#include "common/node/node_checks.h"
#include "common/rpc/service.h"
#include "common/security/access.h"
#include "common/security/mirror_access.h"
#include "controller/reconcile/broker_rules.h"
#include "controller/reconcile/group_rules.h"
#include "controller/reconcile/mode_agreement.h"
#include "controller/state/stopped_paths.h"

static void add(struct controller *c, enum process_role role, int32_t node_id, struct arena *arena,
                struct cluster_status_response *a)
{
    bool is_self = role == PROCESS_CONTROLLER && node_id == c->config->node_id;
    const struct greeting *g =
        acquaintances_find(c->node.known, (struct process_id){ node_id, role });
    if (!is_self && g == NULL) return;
    const struct security_status *status = is_self ? &c->node.identity.security : &g->security;
    uint8_t mode = (uint8_t)access_mode(c->access);
    if (status->full_listener[0] != '\0')
        a->full_listeners.at[a->full_listeners.n++] = (struct cluster_status_full_listener){
            .role = (enum node_role)role,
            .node_id = node_id,
            .name = arena_slice(arena, slice_of_text(status->full_listener)),
        };
    if (status->is_config_invalid || status->restart_options[0] != '\0')
        a->unapplied_configs.at[a->unapplied_configs.n++] =
            (struct cluster_status_unapplied_config){
                .role = (enum node_role)role,
                .node_id = node_id,
                .is_invalid = status->is_config_invalid,
                .restart_options = arena_slice(arena, slice_of_text(status->restart_options)),
            };
    a->security.at[a->security.n++] = (struct cluster_status_process_security){
        .role = (enum node_role)role,
        .node_id = node_id,
        .is_configured = status->is_configured,
        .tls_mode = status->tls_mode,
        .authorization = status->authorization > mode ? status->authorization : mode,
        .has_reload_failed = status->has_reload_failed,
        .plaintext_node_connections = status->plaintext_node_connections,
        .plaintext_client_connections = status->plaintext_client_connections,
        .certificate_expires_ms = status->certificate_expires_ms,
        .certificate_file = arena_slice(arena, slice_of_text(status->certificate_file)),
    };
}

bool security_report_add_group_rules(struct controller *c, struct arena *arena,
                                     struct cluster_status_response *a)
{
    struct err why;
    struct cluster_status_group_rules *rules = arena_alloc(arena, sizeof *rules);
    if (rules == NULL) return false;
    *rules = group_rules_judge(&c->node, &why);
    rules->reason = slice_of_text(arena_text(arena, rules->reason));
    if (rules->state != CLUSTER_STATUS_GROUP_RULES_STATE_ARMED && c->access != NULL)
        rules->denials = stored_acls_count_group_denials(&access_rows(c->access)->acls);
    a->group_rules = rules;
    return !slice_is_null(rules->reason);
}

/* The controller of `flotilla dev` has no logins, and is meant to be open, also while its broker enforces ACLs. */
bool security_report_add_gap(struct controller *c, struct arena *arena,
                             struct cluster_status_response *a)
{
    struct cluster_status_authorization_gap *gap = arena_alloc(arena, sizeof *gap);
    struct err why;
    if (gap == NULL) return false;
    if (mode_agreement_find_difference(c->modes, &why)) {
        a->differing_options = arena_slice(arena, slice_of_text(why.text));
        if (slice_is_null(a->differing_options)) return false;
    }
    if ((c->config->is_development && c->config->authentication == 0) ||
        !mode_agreement_find_gap(c->modes, gap, &why))
        return true;
    gap->reason = arena_slice(arena, slice_of_text(why.text));
    a->authorization_gap = gap;
    return !slice_is_null(gap->reason);
}

static bool is_locked_out(void *arg, struct slice principal)
{
    struct controller *c = arg;
    return broker_rules_strictest(c->broker_rules, c->sessions, service_authorizer(c->node.service),
                                  principal)
               .denied_by >= 0;
}

bool security_report_add_stopped_path(struct controller *c, struct arena *arena,
                                      struct cluster_status_response *a)
{
    struct err why;
    if (c->access == NULL ||
        !stopped_paths_find(metadata_group_store(c->metadata),
                            &(struct path_rules){ access_acls(c->access), is_locked_out, c }, &why))
        return true;
    a->stopped_path = arena_slice(arena, slice_of_text(why.text));
    return !slice_is_null(a->stopped_path);
}

void security_report_explain(struct controller *c, struct slice principal,
                             struct cluster_status_response *a)
{
    struct broker_verdict verdict =
        broker_rules_strictest(c->broker_rules, c->sessions, service_authorizer(c->node.service),
                               principal);
    a->is_explained_super_user = verdict.origin.is_super_user;
    a->is_explained_locked_out = verdict.denied_by >= 0;
}

void security_report_add(struct controller *c, struct arena *arena,
                         struct cluster_status_response *a)
{
    bool is_used = access_mode(c->access) != AUTHORIZER_OFF;
    uint32_t n = a->controllers.n + a->brokers.n;
    bool has_room = cluster_status_process_security_array_init(&a->security, arena, n) &&
                    cluster_status_full_listener_array_init(&a->full_listeners, arena, n) &&
                    cluster_status_unapplied_config_array_init(&a->unapplied_configs, arena, n);
    a->security.n = a->full_listeners.n = a->unapplied_configs.n = 0;
    if (!has_room) return;
    node_checks_refresh(&c->node);
    for (uint32_t i = 0; i < a->controllers.n; i++)
        if (a->controllers.at[i].is_connected)
            add(c, PROCESS_CONTROLLER, a->controllers.at[i].node_id, arena, a);
    for (uint32_t i = 0; i < a->brokers.n; i++)
        if (a->brokers.at[i].is_connected)
            add(c, PROCESS_BROKER, a->brokers.at[i].node_id, arena, a);
    for (uint32_t i = 0; i < a->security.n; i++) is_used |= a->security.at[i].is_configured;
    if (!is_used) a->security.n = 0;
}
