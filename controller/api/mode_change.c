#include "controller/api/mode_change.h"

#include "common/base/feature_level.h"
#include "controller/api/access_change.h"
#include "controller/reconcile/mode_agreement.h"
#include "controller/state/stored_mode.h"

enum { CHANGE_SET = 0, CHANGE_DELETE = 1 };

static bool may_change(const struct admin_call *c, enum authorizer_mode from,
                       enum authorizer_mode to)
{
    const struct request *r = c->request;
    if (authorizer_is_super_user(service_authorizer(r->service), &r->principal)) return true;
    return c->controller->config->authentication == 0 && from != AUTHORIZER_ENFORCE &&
           to != AUTHORIZER_ENFORCE;
}

struct admin_outcome mode_change_check(struct admin_call *c,
                                       const struct incremental_alter_configs_config *change,
                                       struct config_entry *out)
{
    enum authorizer_mode from = access_mode(access_of_call(c)), to = AUTHORIZER_OFF;
    int32_t level = store_feature_level(metadata_group_store(c->controller->metadata));
    struct err err;
    if (feature_level_require(level, FEATURE_LEVEL_8, "The cluster's authorization mode", &err) !=
        STATUS_OK)
        return admin_fail(c, KAFKA_INVALID_CONFIG, "%s", err.text);
    if (change->operation != CHANGE_DELETE &&
        (change->operation != CHANGE_SET || !authorizer_mode_parse(change->value, &to)))
        return admin_fail(c, KAFKA_INVALID_CONFIG, "Set authorization to off, audit or enforce.");
    if (!may_change(c, from, to))
        return admin_fail(c, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
                          "%s has no permission to change the authorization mode. Log in with an "
                          "administrator's certificate, or as one of the controllers' super_users.",
                          principal_text(&c->request->principal));
    struct stated_mode strictest = mode_agreement_census(c->controller->modes).strictest;
    if (to < from && to < strictest.mode)
        return admin_fail(c, KAFKA_INVALID_CONFIG,
                          "The mode %s would remain on %s %d, because of its file. Set "
                          "authorization: %s in the nodes' files and send SIGHUP first.",
                          authorizer_mode_name(strictest.mode),
                          process_role_name(strictest.process.role), strictest.process.node_id,
                          authorizer_mode_name(to));
    out->name = slice_of_text(STORED_MODE_ROW);
    out->value = to == AUTHORIZER_OFF ? SLICE_NULL : slice_of_text(authorizer_mode_name(to));
    return admin_fine();
}

/* A recorded gap shows that some node enforces ACLs, even while that node is down. */
struct admin_outcome mode_admit_acls(struct admin_call *c)
{
    struct store *store = metadata_group_store(c->controller->metadata);
    struct mode_census census = mode_agreement_census(c->controller->modes);
    if (store_feature_level(store) < FEATURE_LEVEL_8 || c->controller->config->is_development ||
        access_mode(access_of_call(c)) != AUTHORIZER_OFF ||
        census.strictest.mode != AUTHORIZER_OFF || census.awaits_broker ||
        stored_mode_gap_since_ms(store) != 0)
        return admin_fine();
    return admin_fail(
        c, KAFKA_SECURITY_DISABLED,
        "Authorization is off, so the ACLs would have no effect. To prepare them, run "
        "flotilla cluster config set authorization audit.");
}
