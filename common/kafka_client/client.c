/* The client's state and its set of connections. */
#include <stdio.h>

#include "common/base/assert.h"
#include "common/cloud/token_login.h"
#include "common/kafka_client/client_private.h"
#include "common/security/principal.h"

enum {
    /* For so long, a broker that is down does not hide that another one rejects the login. It is
     * longer than the longest back-off. */
    EXPLANATION_US = 45000000,
    RESPONSIVE_US = 10000000,
    FLOTILLA_API_KEY_MIN = 1000,
};

/* ---- versions ---- */

int16_t kafka_versions_choose(const struct kafka_versions *theirs, int16_t api_key, int16_t min,
                              int16_t max)
{
    const struct api *ours = api_find(api_key);
    ASSERT(ours != NULL);
    /* Flotilla does not advertise its own APIs, and another server would close the connection. */
    if (api_key >= FLOTILLA_API_KEY_MIN) return theirs->is_flotilla ? ours->version_min : -1;
    size_t row = (size_t)(ours - api_table);
    int16_t version = ours->version_max;
    if (theirs->of[row].max < version) version = theirs->of[row].max;
    if (max != 0 && max < version) version = max;
    if (version < min || version < ours->version_min || version < theirs->of[row].min) return -1;
    return version;
}

int16_t kafka_client_version(const struct kafka_client *c, int16_t api_key)
{
    return kafka_versions_choose(&c->versions, api_key, 0, 0);
}

/* ---- state ---- */

enum kafka_client_state kafka_client_state(const struct kafka_client *c)
{
    return c->state;
}

const char *kafka_client_state_name(enum kafka_client_state state)
{
    static const char *const names[] = {
        [KAFKA_CLIENT_CONNECTING] = "connecting",
        [KAFKA_CLIENT_CONNECTED] = "connected",
        [KAFKA_CLIENT_UNREACHABLE] = "unreachable",
        [KAFKA_CLIENT_TLS_FAILED] = "tls_failed",
        [KAFKA_CLIENT_LOGIN_FAILED] = "login_failed",
        [KAFKA_CLIENT_OTHER_CLUSTER] = "other_cluster",
        [KAFKA_CLIENT_INCOMPATIBLE] = "incompatible",
    };
    return names[state];
}

const char *kafka_client_message(const struct kafka_client *c)
{
    return c->message.text;
}

const struct kafka_metadata *kafka_client_metadata(const struct kafka_client *c)
{
    return &c->metadata;
}

static void set_state(struct kafka_client *c, enum kafka_client_state state, const char *message)
{
    if (state != c->state && state == KAFKA_CLIENT_CONNECTED)
        TRACE_INFO(c->env->trace, "connected to source mirror=%s cluster=\"%s\"", c->name,
                   c->metadata.cluster_id);
    else if (state != c->state)
        TRACE_WARN(c->env->trace, "cannot use source mirror=%s state=%s reason=\"%s\"", c->name,
                   kafka_client_state_name(state), message);
    c->state = state;
    c->state_us = env_now_us(c->env);
    err_set(&c->message, "%s", message);
}

void kafka_client_note_response(struct kafka_client *c)
{
    if (!c->is_direct && c->state != KAFKA_CLIENT_CONNECTED)
        set_state(c, KAFKA_CLIENT_CONNECTED, "");
}

/* An idle connection proves nothing: it stays open when the network drops all packets. */
static bool has_responsive_broker(struct kafka_client *c)
{
    LIST_FOR_EACH(it, &c->connections)
    {
        const struct kafka_connection *k = LIST_ENTRY(it, struct kafka_connection, node);
        if (link_is_up(k->link) && !k->is_silent &&
            env_now_us(c->env) - link_heard_us(k->link) < RESPONSIVE_US)
            return true;
    }
    return false;
}

void kafka_client_note_failure(struct kafka_client *c, const struct kafka_failure *failure)
{
    if (c->is_closing || has_responsive_broker(c)) return;
    if (failure->state == KAFKA_CLIENT_UNREACHABLE && c->state > KAFKA_CLIENT_UNREACHABLE &&
        env_now_us(c->env) - c->state_us < EXPLANATION_US)
        return;
    set_state(c, failure->state, failure->err.text);
}

/* ---- connections ---- */

static struct kafka_connection *connection_of(struct list *node)
{
    return LIST_ENTRY(node, struct kafka_connection, node);
}

struct kafka_connection *kafka_client_connection(struct kafka_client *c,
                                                 const struct kafka_node *node,
                                                 bool is_for_long_polls)
{
    LIST_FOR_EACH(it, &c->connections)
    {
        struct kafka_connection *k = connection_of(it);
        if (k->node_id != node->node_id || k->is_for_long_polls != is_for_long_polls) continue;
        const struct env_address *at = link_address(k->link);
        if (at->port == node->address.port && strcmp(at->host, node->address.host) == 0) return k;
        if (node->node_id < 0) continue;
        k->retry_us = k->backoff_ms = 0;
        link_move(k->link, &node->address);
        return k;
    }
    return kafka_connection_new(c, node, is_for_long_polls);
}

struct kafka_connection *kafka_client_working_connection(struct kafka_client *c,
                                                         bool is_for_long_polls)
{
    LIST_FOR_EACH(it, &c->connections)
    {
        struct kafka_connection *k = connection_of(it);
        if (k->is_for_long_polls == is_for_long_polls && link_is_up(k->link) && !k->is_silent)
            return k;
    }
    return NULL;
}

static struct kafka_connection *take_turn(struct kafka_client *c, bool is_for_long_polls)
{
    size_t brokers_n = c->metadata.brokers.n, i = c->turn++ % (brokers_n + c->bootstrap_n);
    struct kafka_node node = i < brokers_n ? c->metadata.brokers.at[i]
                                           : (struct kafka_node){ -1, c->bootstrap[i - brokers_n] };
    return kafka_client_connection(c, &node, is_for_long_polls);
}

/* Some call has waited in vain for the broker at this address. */
static bool is_overdue(struct kafka_client *c, const struct env_address *at)
{
    LIST_FOR_EACH(it, &c->attempts)
    {
        const struct kafka_attempt *a = LIST_ENTRY(it, struct kafka_attempt, node);
        if (kafka_call_silent_ms(a->call) < KAFKA_OVERDUE_MS) continue;
        const struct env_address *other = link_address(a->connection->link);
        if (other->port == at->port && strcmp(other->host, at->host) == 0) return true;
    }
    return false;
}

struct kafka_connection *kafka_client_next_connection(struct kafka_client *c,
                                                      bool is_for_long_polls, bool may_back_off)
{
    struct kafka_connection *overdue = NULL;
    for (size_t i = 0; i < c->metadata.brokers.n + c->bootstrap_n; i++) {
        struct kafka_connection *k = take_turn(c, is_for_long_polls);
        if (k->retry_us > env_now_us(c->env)) continue;
        if (!is_overdue(c, link_address(k->link))) return k;
        overdue = k;
    }
    return overdue == NULL && may_back_off ? take_turn(c, is_for_long_polls) : overdue;
}

/* A broker that comes back therefore starts without its earlier back-off. */
void kafka_client_prune(struct kafka_client *c)
{
    LIST_FOR_EACH_SAFE(it, &c->connections)
    {
        struct kafka_connection *k = connection_of(it);
        if (k->node_id >= 0 && k->sent_n == 0 && list_is_empty(&k->waiting) &&
            kafka_metadata_broker(&c->metadata, k->node_id) == NULL)
            kafka_connection_close(k);
    }
}

/* ---- life ---- */

static struct kafka_client *allocate(struct env *env, const struct kafka_source *source)
{
    struct kafka_client *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->env = env;
    c->peer = source != NULL ? LINK_TO_OTHER_CLUSTER : LINK_TO_KAFKA_LISTENER;
    c->source = kafka_source_copy(source != NULL ? source : &(struct kafka_source){ 0 });
    c->profile = kafka_source_profile(c->source);
    for (size_t i = 0; i < API_COUNT; i++) c->versions.of[i].max = -1;
    list_init(&c->connections);
    list_init(&c->attempts);
    return c;
}

struct kafka_client *kafka_client_new_direct(const struct kafka_direct_opts *opts)
{
    struct kafka_client *c = allocate(opts->env, opts->source);
    c->is_direct = true;
    c->direct_credentials = opts->credentials;
    return c;
}

struct kafka_client *kafka_client_new(const struct kafka_client_opts *opts)
{
    struct kafka_client *c = allocate(opts->env, opts->source);
    const struct kafka_source *source = c->source;
    c->account = opts->account;
    snprintf(c->name, sizeof c->name, "%s", opts->name != NULL ? opts->name : "-");
    c->mechanism =
        auth_method_of(source->mechanism) == AUTH_SCRAM_SHA_256 ? SCRAM_SHA_256 : SCRAM_SHA_512;
    kafka_source_text(opts->cluster_id, c->metadata.cluster_id, sizeof c->metadata.cluster_id);
    c->bootstrap_n = kafka_source_addresses(source, c->bootstrap, NULL);
    if (kafka_source_check_form(source, &c->invalid) == STATUS_OK && source->uses_tls &&
        c->env->secure == NULL)
        err_set(&c->invalid, "TLS is not available in this process");
    if (c->invalid.text[0] == '\0' && mechanism_uses_token(source->mechanism)) {
        struct token_login_opts login = kafka_source_token_login(source);
        c->token = token_login_new(c->env, &login, &c->invalid);
    }
    if (c->invalid.text[0] != '\0') set_state(c, KAFKA_CLIENT_INCOMPATIBLE, c->invalid.text);
    return c;
}

static void on_closing(struct env_deferred *d)
{
    struct kafka_client *c = CONTAINER_OF(d, struct kafka_client, closed);
    if (!list_is_empty(&c->attempts)) return;
    while (!list_is_empty(&c->connections))
        kafka_connection_close(connection_of(c->connections.next));
    if (c->closing_connections > 0) return;
    void (*on_closed)(void *arg) = c->on_closed;
    void *arg = c->on_closed_arg;
    kafka_metadata_close(&c->metadata);
    token_login_free(c->token);
    kafka_source_free(c->source);
    free(c);
    if (on_closed != NULL) on_closed(arg);
}

void kafka_client_check_closed(struct kafka_client *c)
{
    if (c->is_closing) env_defer(c->env, &c->closed, on_closing);
}

void kafka_client_close(struct kafka_client *c, void (*on_closed)(void *arg), void *arg)
{
    ASSERT(!c->is_closing);
    c->is_closing = true;
    c->on_closed = on_closed;
    c->on_closed_arg = arg;
    LIST_FOR_EACH(it, &c->attempts)
    {
        kafka_call_cancel(LIST_ENTRY(it, struct kafka_attempt, node)->call);
    }
    kafka_client_check_closed(c);
}
