#include "controller/state/stopped_paths.h"

#include "common/base/kept_name.h"
#include "common/base/queue_names.h"
#include "common/security/copy_path.h"
#include "controller/state/applying.h"

#define SHOWN(slice) (int)(slice).n, (const char *)(slice).at

static bool is_stopped(const struct path_rules *rules, struct slice source, struct slice target,
                       struct slice owner_text, struct err *why)
{
    struct copy_owner owner;
    /* A queue's delayed messages need no owner. */
    if (slice_equal(queue_name_before(source, SQS_STAGING_SUFFIX), target) ||
        !copy_owner_parse(owner_text, &owner))
        return false;
    struct slice principal = slice_of_text(principal_text(&owner.principal));
    if (rules->is_locked_out(rules->arg, principal)) {
        err_set(
            why,
            "staging topic %.*s cannot deliver, and rejects its producers: its owner %.*s is in deny_principals",
            SHOWN(source), SHOWN(principal));
        return true;
    }
    if (owner.restrictions.names.n == 0 && !owner.restrictions.are_groups_unknown) return false;
    struct acl_decision decision = { .is_allowed = true };
    for (enum acl_operation op = ACL_OP_READ; decision.is_allowed && op <= ACL_OP_WRITE; op++) {
        struct acl_query query = { principal,
                                   owner.ip,
                                   op,
                                   ACL_RESOURCE_TOPIC,
                                   op == ACL_OP_READ ? source : target,
                                   .restrictions = copy_owner_restrictions(&owner, rules->acls,
                                                                           COPY_PATH_DELIVERY, op,
                                                                           source, target) };
        decision = acl_set_decide(rules->acls, &query);
    }
    if (decision.is_allowed || decision.rule == NULL) return false;
    char rule[ACL_BINDING_TEXT_SIZE];
    acl_binding_text(decision.rule, rule);
    err_set(
        why,
        "staging topic %.*s cannot deliver, and rejects its producers: '%s' %s the user who set its path",
        SHOWN(source), rule, decision.is_presumed ? "may name" : "binds");
    return true;
}

bool stopped_paths_find(struct store *s, const struct path_rules *rules, struct err *why)
{
    const struct copy_path_type *type = copy_path_type(COPY_PATH_DELIVERY);
    if (acl_set_count(rules->acls) == 0) return false;
    struct sql q =
        SQL_QUERY(s,
                  "SELECT t.name, target.value, owner.value FROM topic_configs owner"
                  " JOIN topics t USING (topic_id) JOIN topic_configs target USING (topic_id)"
                  " WHERE owner.name = ?1 AND target.name = ?2"
                  " AND t.name NOT GLOB '" KEPT_NAME_PREFIX "*'",
                  slice_of_text(type->owner_entry), slice_of_text(type->setting));
    bool is_found = false;
    while (!is_found && sql_row(&q)) {
        struct slice source = sql_text(&q), target = sql_text(&q), owner = sql_text(&q);
        is_found = is_stopped(rules, source, target, owner, why);
    }
    sql_end(&q);
    return is_found;
}
