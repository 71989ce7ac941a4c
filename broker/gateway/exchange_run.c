/* One visit of a request to the event loop:
 *
 * 1. Check that this broker can serve.
 * 2. Authenticate the request, unless an earlier run has.
 * 3. Call the step, which may start calls or a pause.
 * 4. When those have ended, hand the exchange back to its thread. A run that has waited or read
 *    first checks the credentials again, so no record goes to a user that has been revoked.
 *
 * A rejection skips to step 4, and every later run of the request fails at once. */
#include "broker/gateway/gateway_impl.h"

#include "common/base/assert.h"
#include "common/rpc/gate.h"
#include "common/security/copy_path.h"

static const char STOPPING[] = "The broker is stopping. Try another one.";

bool exchange_run(struct exchange *x, void (*step)(struct exchange *x, void *arg), void *arg)
{
    struct exchange_state *s = exchange_state_of(x);
    if (s->is_rejected) return false;
    s->step = step;
    s->step_arg = arg;
    if (!s->transport->run(s->transport, x))
        return exchange_reject(s, EXCHANGE_UNAVAILABLE, STOPPING);
    exchange_calls_collect(s);
    return !s->is_rejected;
}

static void copy_status(struct exchange_state *s)
{
    s->now_ms = env_now_ms(s->gateway->opts.env);
    s->wall_ms = env_wall_ms(s->gateway->opts.env);
    s->is_draining = s->gateway->state != GATEWAY_OPEN;
}

void exchange_settle(struct exchange_state *s)
{
    struct gateway *g = s->gateway;
    if (s->pending_n > 0 || s->login_state == LOGIN_RUNNING || env_timer_is_running(&s->pause))
        return;
    if (s->is_waiting) g->waiting_n--;
    if (s->is_delayed) g->delayed_n--;
    if (s->is_waiting || s->is_reading) (void)exchange_login_review(s);
    s->is_waiting = s->is_delayed = s->is_reading = false;
    list_remove(&s->node);
    copy_status(s);
    s->transport->on_run_end(s->transport);
    gateway_check_closed(g);
}

static bool check_broker(struct exchange_state *s)
{
    const struct gateway *g = s->gateway;
    if (g->state == GATEWAY_CLOSED) return exchange_reject(s, EXCHANGE_UNAVAILABLE, STOPPING);
    if (cluster_access(g->opts.cluster) == NULL ||
        g->opts.node->identity.standing == STANDING_OUTDATED)
        return exchange_reject(s, EXCHANGE_UNAVAILABLE,
                               "The broker has no current metadata. Try another one.");
    return true;
}

/* Clients do not retry a denial, and incomplete metadata may lack a new user, key or ACL. */
static void doubt_denial(struct exchange_state *s)
{
    if (!cluster_is_incomplete(s->gateway->opts.cluster)) return;
    s->is_rejected = false;
    exchange_reject(
        s, EXCHANGE_UNAVAILABLE,
        "The broker does not accept the user, but its metadata is incomplete. Try again.");
}

void exchange_on_login(struct exchange_state *s)
{
    if (s->is_rejected && s->rejection != EXCHANGE_UNAVAILABLE) doubt_denial(s);
    s->login_state = LOGIN_DONE;
    copy_status(s);
    s->is_in_step = true;
    if (!s->is_rejected) s->step(&s->x, s->step_arg);
    s->is_in_step = false;
    if (s->is_rejected) exchange_calls_cancel(s, CANCEL_WAITS);
    exchange_settle(s);
}

void exchange_begin_run(struct exchange *x)
{
    struct exchange_state *s = exchange_state_of(x);
    if (s->error.is_recording) {
        if (s->gateway->state != GATEWAY_CLOSED) exchange_errors_record(s);
        s->transport->on_run_end(s->transport);
        return;
    }
    list_push_back(&s->gateway->running, &s->node);
    if (!check_broker(s))
        exchange_settle(s);
    else if (s->login_state == LOGIN_NEEDED)
        exchange_login_start(s);
    else
        exchange_on_login(s);
}

void exchange_interrupt(struct exchange_state *s)
{
    bool is_closed = s->gateway->state == GATEWAY_CLOSED;
    if (is_closed) {
        /* Calls in flight time out instead, because their outcome is unknown. */
        if (s->pending_n == 0) exchange_reject(s, EXCHANGE_UNAVAILABLE, STOPPING);
        env_timer_stop(s->gateway->opts.env, &s->pause);
        if (s->login_state == LOGIN_RUNNING) http_login_abandon(&s->login);
    }
    exchange_calls_cancel(s, is_closed ? CANCEL_ALL : CANCEL_WAITS);
    exchange_settle(s);
}

void exchange_abandon(struct exchange *x)
{
    struct exchange_state *s = exchange_state_of(x);
    s->is_abandoned = true;
    exchange_reject(s, EXCHANGE_UNAVAILABLE, "The client closed its connection while it waited.");
    if (list_is_linked(&s->node)) exchange_interrupt(s);
}

/* ---- pauses ---- */

static void on_pause_over(struct env_timer *t)
{
    exchange_settle(CONTAINER_OF(t, struct exchange_state, pause));
}

void exchange_pause(struct exchange_state *s, uint64_t duration_ms)
{
    env_timer_start(s->gateway->opts.env, &s->pause, duration_ms, on_pause_over);
}

static void start_pause(struct exchange *x, void *duration_ms)
{
    exchange_pause(exchange_state_of(x), *(uint32_t *)duration_ms);
}

bool exchange_sleep(struct exchange *x, uint32_t duration_ms)
{
    return exchange_run(x, start_pause, &duration_ms);
}

/* ---- what a step sees ---- */

uint64_t exchange_now_ms(const struct exchange *x)
{
    return exchange_state_of(x)->now_ms;
}

int64_t exchange_wall_ms(const struct exchange *x)
{
    return exchange_state_of(x)->wall_ms;
}

bool exchange_is_draining(const struct exchange *x)
{
    return exchange_state_of(x)->is_draining;
}

static const struct gateway_opts *opts_in_step(const struct exchange *x)
{
    ASSERT(exchange_state_of(x)->is_in_step);
    return &exchange_state_of(x)->gateway->opts;
}

struct env *exchange_env(const struct exchange *x)
{
    return opts_in_step(x)->env;
}

const struct cluster *exchange_cluster(const struct exchange *x)
{
    return opts_in_step(x)->cluster;
}

const struct principal *exchange_principal(const struct exchange *x)
{
    return &exchange_state_of(x)->principal;
}

static struct authorizer_client client_of(const struct exchange *x)
{
    struct gate *gate = service_gate(opts_in_step(x)->node->service);
    return (struct authorizer_client){
        .principal = exchange_principal(x),
        .ip = &x->request.ip,
        .is_locked_out = authenticator_denies(gate_authenticator(gate), exchange_principal(x)),
        .client_id = slice_of_text(GATEWAY_CLIENT_ID),
        .api = x->operation,
    };
}

bool exchange_may(struct exchange *x, enum acl_operation operation, enum acl_resource_type type,
                  struct slice name)
{
    struct authorizer_client client = client_of(x);
    struct authorizer_action action = { operation, type, name, .is_any_resource = false };
    if (authorizer_check(service_authorizer(opts_in_step(x)->node->service), &client, &action))
        return true;
    doubt_denial(exchange_state_of(x));
    return false;
}

bool exchange_may_quietly(struct exchange *x, enum acl_operation operation,
                          enum acl_resource_type type, struct slice name)
{
    struct authorizer_client client = client_of(x);
    struct authorizer_action action = { operation, type, name, .is_any_resource = false };
    const struct authorizer *authorizer = service_authorizer(opts_in_step(x)->node->service);
    return authorizer_decide(authorizer, &client, &action).verdict != AUTHORIZER_DENIED;
}

const char *exchange_refuse_dead_letters(struct exchange *x, struct slice group_id,
                                         struct slice destination, struct arena *arena)
{
    const struct authorizer *authorizer = service_authorizer(opts_in_step(x)->node->service);
    struct authorizer_client caller = client_of(x);
    struct copy_dead_letters path = { group_id, destination, .is_destination_missing = false };
    struct copy_needs needs = copy_needs_of_dead_letters(authorizer, &caller, &path);
    char owner[COPY_OWNER_TEXT_SIZE];
    struct copy_refusal why;
    if (copy_owner_choose(authorizer, &caller, &needs, cluster_feature_level(exchange_cluster(x)),
                          owner, &why))
        return NULL;
    return arena_printf(arena, "%s", why.text);
}

enum kafka_error exchange_find_topic(struct exchange *x, struct slice name,
                                     const struct cluster_topic **out)
{
    *out = NULL;
    if (!exchange_may(x, ACL_OP_DESCRIBE, ACL_RESOURCE_TOPIC, name))
        return KAFKA_TOPIC_AUTHORIZATION_FAILED;
    *out = cluster_topic_by_name(exchange_cluster(x), name);
    if (*out != NULL) return KAFKA_NONE;
    return cluster_is_incomplete(exchange_cluster(x)) ? KAFKA_LEADER_NOT_AVAILABLE
                                                      : KAFKA_UNKNOWN_TOPIC_OR_PARTITION;
}

/* The metadata keeps naming a dead leader until the partition has elected another. */
static bool has_live_leader(const struct cluster *cluster, const struct cluster_partition *p)
{
    const struct cluster_broker *leader = cluster_broker(cluster, p->leader_broker);
    return leader != NULL && !leader->is_silent;
}

int32_t exchange_pick_partition(const struct exchange *x, const struct cluster_topic *t)
{
    if (t->partitions_n <= 1) return 0;
    const struct cluster *cluster = exchange_cluster(x);
    uint32_t random;
    env_random(exchange_env(x), &random, sizeof random);
    size_t index = random % t->partitions_n;
    for (size_t i = 0; i < t->partitions_n && !has_live_leader(cluster, &t->partitions[index]); i++)
        index = (index + 1) % t->partitions_n;
    return (int32_t)index;
}
