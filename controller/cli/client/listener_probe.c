#include "controller/cli/client/listener_probe.h"

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/config/address.h"
#include "common/health/health.h"
#include "common/kafka_client/client.h"
#include "proto/gen/api.h"
#include "proto/gen/api_versions.h"
#include "proto/kafka_error.h"

enum { PROBE_MS = 5000, VERSION_WITH_NODE_ID = 5 };

enum outcome {
    OUTCOME_RESPONDED,
    OUTCOME_WRONG_BROKER,
    OUTCOME_CLOSED, /* it accepts connections, but may need other TLS settings than the command's */
    OUTCOME_NO_RESPONSE,
    OUTCOMES
};

struct probe {
    struct kafka_call call;
    struct api_versions_request request;
    struct env_address address;
    struct probed_listener *listener;
    enum outcome outcome;
};

/* The listeners of all brokers that have one name. */
struct probed_listener {
    struct slice name;
    struct loop *loop;
    struct probe *probes;
    size_t n, running, outcomes[OUTCOMES];
    size_t published; /* loopback addresses of brokers that are elsewhere, as in containers */
    struct probed_listener *next;
};

static bool is_loopback(const struct listener_address *l)
{
    struct config_address address = { .port = l->port };
    return slice_to_text(l->host, address.host, sizeof address.host) &&
           config_address_is_loopback(&address);
}

static bool is_published(const struct cluster_status_broker *b, const struct listener_address *l)
{
    for (uint32_t i = 0; i < b->listeners.n; i++)
        if (!health_listener_is_for_clients(&b->listeners.at[i]))
            return is_loopback(l) && !is_loopback(&b->listeners.at[i]);
    return false;
}

static struct probed_listener *find_or_add(struct probed_listener **link, struct slice name,
                                           uint32_t brokers_n, struct arena *arena)
{
    while (*link != NULL && !slice_equal((*link)->name, name)) link = &(*link)->next;
    if (*link != NULL) return *link;
    struct probe *probes = arena_array(arena, brokers_n, sizeof *probes);
    *link = arena_alloc(arena, sizeof **link);
    ASSERT(*link != NULL && probes != NULL);
    **link = (struct probed_listener){ .name = name, .probes = probes };
    return *link;
}

static struct probed_listener *collect(const struct cluster_status_response *s, const char *only,
                                       struct arena *arena)
{
    struct probed_listener *first = NULL;
    for (uint32_t i = 0; i < s->brokers.n; i++) {
        const struct cluster_status_broker *b = &s->brokers.at[i];
        if (!health_broker_serves(b) || b->is_heartbeat_overdue) continue;
        for (uint32_t j = 0; j < b->listeners.n; j++) {
            const struct listener_address *at = &b->listeners.at[j];
            if (!health_listener_is_for_clients(at) ||
                (only != NULL && !slice_equal_text(at->name, only)))
                continue;
            struct probed_listener *l = find_or_add(&first, at->name, s->brokers.n, arena);
            if (l->n == s->brokers.n) continue; /* a broker has listed the name twice */
            struct probe *p = &l->probes[l->n++];
            *p = (struct probe){ .listener = l,
                                 .request.node_id = b->node_id,
                                 .address.port = at->port };
            slice_to_text(at->host, p->address.host, sizeof p->address.host);
            l->published += is_published(b, at);
        }
    }
    return first;
}

static enum outcome outcome_of(enum status result, const struct api_versions_response *response)
{
    switch (result) {
    case STATUS_OK:
        return response->error_code == KAFKA_NONE ? OUTCOME_RESPONDED : OUTCOME_WRONG_BROKER;
    case STATUS_REFUSED:
    case STATUS_UNREACHABLE:
    case STATUS_NOT_FOUND:
    case STATUS_TIMED_OUT: return OUTCOME_NO_RESPONSE;
    default: return OUTCOME_CLOSED;
    }
}

static void on_response(struct kafka_call *call, enum status result, void *response)
{
    struct probe *p = CONTAINER_OF(call, struct probe, call);
    char address[LIMIT_ADDRESS];
    p->outcome = outcome_of(result, response);
    if (p->outcome == OUTCOME_WRONG_BROKER)
        err_set(&call->err, "%s: another broker responds there",
                host_port_text(p->address.host, p->address.port, address));
    p->listener->outcomes[p->outcome]++;
    if (--p->listener->running == 0) loop_over(p->listener->loop);
}

static void probe_listener(struct cli *cli, struct probed_listener *l, const char *cluster_id)
{
    struct kafka_client *client =
        kafka_client_new_direct(&(struct kafka_direct_opts){ .env = cli->opts->env });
    l->loop = &cli->loop;
    l->running = l->n;
    loop_turn(l->loop);
    for (struct probe *p = l->probes; p < l->probes + l->n; p++) {
        p->request.client_software_name = slice_of_text("flotilla");
        p->request.client_software_version = slice_of_text("status");
        p->request.cluster_id = slice_of_text(cluster_id);
        p->call = (struct kafka_call){
            .api_key = API_API_VERSIONS,
            .version_max = VERSION_WITH_NODE_ID,
            .to = { KAFKA_TO_ADDRESS, p->request.node_id, .address = &p->address },
            .timeout_ms = cli->timeout_ms < PROBE_MS ? cli->timeout_ms : PROBE_MS,
            .request = &p->request,
            .cb = on_response
        };
        kafka_call_start(client, &p->call);
    }
    loop_wait(l->loop);
    kafka_client_close(client, loop_over, l->loop);
    loop_wait(l->loop);
}

static size_t accepted(const struct probed_listener *l)
{
    return l->n - l->outcomes[OUTCOME_NO_RESPONSE];
}

/* Whether the other brokers show that this probe should have worked from here. Inside a broker's
 * container, that broker alone responds at a published port. */
static bool is_conclusive(const struct probe *p)
{
    const struct probed_listener *l = p->listener;
    size_t proofs = p->outcome == OUTCOME_CLOSED ? l->outcomes[OUTCOME_RESPONDED] : accepted(l);
    return proofs > (l->published == l->n ? 1 : 0);
}

/* Its message, or null. */
static struct slice expired_certificate(struct problems *ps, int32_t broker)
{
    const char *name = problems_text(ps, "broker-%d", broker);
    for (uint32_t i = 0; i < ps->list->n; i++)
        if (problem_code_of(ps->list->at[i].code) == PROBLEM_CERTIFICATE_EXPIRED &&
            slice_equal_text(ps->list->at[i].object, name))
            return ps->list->at[i].message;
    return SLICE_NULL;
}

static void add_unreachable(struct problems *ps, const struct probe *p, const char *name)
{
    int32_t broker = p->request.node_id;
    if (!problems_add(ps, PROBLEM_LISTENER_UNREACHABLE, problems_text(ps, "%d", broker),
                      "broker %d cannot be reached on listener %s: %s", broker, name,
                      p->call.err.text))
        return;
    /* The broker has accepted the connection, so the address and the firewall are not at fault. */
    struct slice cause = expired_certificate(ps, broker);
    if (p->outcome == OUTCOME_CLOSED && cause.n > 0) {
        struct problem_brief *brief = arena_alloc(ps->arena, sizeof *brief);
        ASSERT(brief != NULL);
        *brief = (struct problem_brief){ .cause = cause }; /* for cause_view.h */
        ps->list->at[ps->list->n - 1].brief = brief;
        remedy_act(ps, REMEDY_REPAIR, REMEDY_BROKER(broker),
                   "renew the certificate of broker %d that certificate_expired names", broker);
        return;
    }
    remedy_act(ps, REMEDY_REPAIR, REMEDY_BROKER(broker),
               "open the firewall or repair the proxy in front of broker %d", broker);
    remedy_act(ps, REMEDY_RECONFIGURE, REMEDY_BROKER(broker), "correct its listeners.%s.advertised",
               name);
    if (accepted(p->listener) == 0)
        remedy_act(ps, REMEDY_REPAIR, REMEDY_NO_NODE,
                   "if this machine is not meant to reach the brokers, add --no-probe");
}

static void report(struct problems *ps, const struct probed_listener *l, bool must_work)
{
    const char *name = problems_copy(ps, l->name);
    const struct probe *doubtful = NULL;
    for (const struct probe *p = l->probes; p < l->probes + l->n; p++) {
        if (p->outcome == OUTCOME_RESPONDED) continue;
        if (must_work || is_conclusive(p))
            add_unreachable(ps, p, name);
        else if (doubtful == NULL)
            doubtful = p;
    }
    if (doubtful != NULL &&
        problems_add(ps, PROBLEM_LISTENER_UNCHECKED, name,
                     "listener %s cannot be checked from here: %s", name, doubtful->call.err.text))
        remedy_run(ps, &(struct remedy_command){
                           "check it where its clients run, with their TLS settings",
                           "cluster status", .options = { "--check", "--listener", name } });
}

/* While a rolling restart adds or removes a listener, the brokers differ in that one alone. */
static void ignore_other_listeners(struct cluster_status_response *s, const char *only)
{
    const char *missing = problem_row(PROBLEM_LISTENER_MISSING)->code;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < s->brokers.n; i++)
        if (health_broker_serves(&s->brokers.at[i]) &&
            !health_broker_has_listener(&s->brokers.at[i], slice_of_text(only)))
            return;
    for (uint32_t i = 0; i < s->problems.n; i++)
        if (!slice_equal_text(s->problems.at[i].code, missing))
            s->problems.at[kept++] = s->problems.at[i];
    s->problems.n = kept;
}

void listener_probe(struct cli *cli, const char *only, struct cluster_status_response *s,
                    struct arena *arena)
{
    struct problems ps = { .arena = arena,
                           .list = &s->problems,
                           .feature_level = s->feature_level };
    struct probed_listener *all = collect(s, only, arena);
    char cluster_id[UUID_TEXT_SIZE];
    size_t accepted_n = 0;
    if (only != NULL) ignore_other_listeners(s, only);
    uuid_to_text(s->cluster_id, cluster_id);
    for (struct probed_listener *l = all; l != NULL; l = l->next) {
        probe_listener(cli, l, cluster_id);
        accepted_n += accepted(l);
    }
    for (const struct probed_listener *l = all; l != NULL; l = l->next)
        report(&ps, l, only != NULL || accepted_n == 0);
    if (only != NULL && all == NULL &&
        problems_add(&ps, PROBLEM_LISTENER_MISSING, "",
                     "no active broker has a client listener named %s", only))
        remedy_act(&ps, REMEDY_RECONFIGURE, REMEDY_BROKER(-1),
                   "correct --listener, or add that listener");
    ASSERT(!ps.is_incomplete);
}
