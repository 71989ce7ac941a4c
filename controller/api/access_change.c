/* A change of users, ACLs, quotas or revocations:
 *
 * 1. Commit the command. A request that changes nothing commits one too: that proves that this
 *    controller still leads, and so that its tables were current.
 * 2. Wait until every live broker reports that it enforces the resulting tables and has them on
 *    disk, but at most for PROPAGATION_MS.
 * 3. Respond.
 *
 * Once step 1 has succeeded, the request succeeds, also after a timeout or a loss of leadership.
 * ClusterStatus names the brokers that are behind. */
#include "controller/api/access_change.h"

#include "controller/state/plaintext_peers.h"

enum { PROPAGATION_MS = 2000 };

const struct access *access_of_call(const struct admin_call *c)
{
    return store_access(metadata_group_store(c->controller->metadata));
}

struct admin_outcome access_check_call(struct admin_call *c, enum acl_operation operation)
{
    struct admin_outcome refusal = admin_admit(c);
    return refusal.code != 0 ? refusal : admin_authorize_cluster(c, operation);
}

struct admin_outcome access_check_count(struct admin_call *c, struct admin_outcome refusal,
                                        uint64_t changes)
{
    if (refusal.code != 0 || changes <= LIMIT_ACCESS_CHANGES) return refusal;
    return admin_fail(c, KAFKA_INVALID_REQUEST,
                      "One request may make at most %d changes. Split it into smaller requests.",
                      LIMIT_ACCESS_CHANGES);
}

struct admin_outcome access_check_new_credential(struct admin_call *c, struct slice user)
{
    const struct authorizer *authorizer = service_authorizer(c->request->service);
    struct principal owner;
    if (authorizer_mode(authorizer) != AUTHORIZER_ENFORCE ||
        authorizer_is_super_user(authorizer, &c->request->principal) ||
        !principal_init(&owner, PRINCIPAL_USER, user) ||
        !authorizer_is_super_user(authorizer, &owner))
        return admin_fine();
    return admin_fail(
        c, KAFKA_CLUSTER_AUTHORIZATION_FAILED,
        "%s is a super user, so only a super user may set its credentials. Log in with an administrator's certificate.",
        principal_text(&owner));
}

bool access_replicates_in_plaintext(const struct admin_call *call)
{
    const struct controller *c = call->controller;
    return plaintext_peers_exist(c->env, metadata_group_store(c->metadata), c->config->node_id,
                                 call->arena);
}

static bool is_awaited(const struct access_change *change, const struct broker_row *broker)
{
    struct controller *c = change->call->controller;
    struct session_facts session;
    if (broker->state != BROKER_ACTIVE) return false;
    /* A new leader has not heard from every live broker yet. */
    if (!sessions_find(c->sessions, broker->node_id, &session) || session.heard_ms == 0)
        return env_now_ms(c->env) - c->leading_since_ms <
               (uint64_t)c->config->broker_session_timeout_ms;
    return session.is_alive && !session.is_shutting_down &&
           session.access_version < change->version;
}

static bool has_propagated(struct wait *w)
{
    const struct access_change *change = CONTAINER_OF(w, struct access_change, wait);
    for (size_t i = 0; i < change->brokers.n; i++)
        if (is_awaited(change, &change->brokers.at[i])) return false;
    return true;
}

static void on_propagated(struct wait *w, enum status result)
{
    struct access_change *change = CONTAINER_OF(w, struct access_change, wait);
    for (size_t i = 0; result == STATUS_TIMED_OUT && i < change->brokers.n; i++)
        if (is_awaited(change, &change->brokers.at[i]))
            TRACE_WARN(w->controller->env->trace,
                       "broker has not confirmed a change of users, ACLs or quotas broker=%d "
                       "version=%llu",
                       change->brokers.at[i].node_id, (unsigned long long)change->version);
    change->on_done(change, admin_fine());
}

static void on_applied(struct command_op *op, enum status result)
{
    struct access_change *change = CONTAINER_OF(op, struct access_change, op);
    struct admin_call *c = change->call;
    struct admin_outcome outcome = admin_outcome_of(c, result, &op->applied);
    if (outcome.code != 0 || c->controller->is_stopping) {
        change->on_done(change, outcome);
        return;
    }
    change->version = access_version(access_of_call(c));
    if (query_brokers(metadata_group_store(c->controller->metadata), c->arena, &change->brokers) !=
        STATUS_OK)
        change->brokers.n = 0;
    change->wait = (struct wait){ .is_over = has_propagated, .cb = on_propagated };
    wait_start(c->controller, &change->wait, PROPAGATION_MS);
}

void access_change_start(struct access_change *change, const struct metadata_command *command)
{
    change->op.cb = on_applied;
    admin_propose(change->call->request, &change->op, command);
}

void access_change_credentials(struct access_change *change, const struct metadata_command *command)
{
    struct controller *c = change->call->controller;
    struct metadata_command complete = *command;
    uint8_t secret[ACCESS_SECRET_BYTES];
    ASSERT(command->kind == METADATA_COMMAND_ALTER_CREDENTIALS);
    env_random(c->env, secret, sizeof secret);
    complete.alter_credentials.secret = slice_of(secret, sizeof secret);
    access_change_start(change, &complete);
}
