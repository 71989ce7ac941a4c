#include "common/node/node_activity.h"

#include <stdlib.h>

#include "common/activity/client_findings.h"
#include "common/node/node.h"
#include "common/rpc/authorize.h"
#include "common/rpc/request_activity.h"
#include "common/rpc/visibility.h"

struct listing {
    struct request *request;
    const struct describe_node_request *q;
    const struct activity *activity;
    uint64_t now_ms;
    struct describe_node_activity *out;
};

struct candidate {
    const struct activity_client *client;
    double byte_rate, request_rate;
};

static int order(double a, double b)
{
    return (a > b) - (a < b);
}

static int by_serial(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    return order((double)a->client->row.serial, (double)b->client->row.serial);
}

static int busiest_first(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    int result = order(b->byte_rate + ACTIVITY_BYTES_PER_REQUEST * b->request_rate,
                       a->byte_rate + ACTIVITY_BYTES_PER_REQUEST * a->request_rate);
    if (result == 0) result = order((double)b->client->row.used_ms, (double)a->client->row.used_ms);
    return result != 0 ? result : by_serial(a, b);
}

static const void *older(const struct listing *l, const struct recent_table *t, const void *row)
{
    return recent_table_older(t, row, l->now_ms, t->keep_ms);
}

static void *allocate(const struct listing *l, const struct recent_table *t, size_t row_bytes)
{
    return arena_array(&l->request->arena, recent_table_count(t), row_bytes);
}

static bool may_describe(const struct listing *l, enum acl_resource_type type, struct slice name)
{
    return request_may_quietly(l->request, ACL_OP_DESCRIBE, type, name);
}

/* A null slice if the topic is deleted, hidden, or not the requested one. */
static struct slice listed_name(const struct listing *l, struct uuid topic_id)
{
    struct slice name = slice_of_text(l->activity->topic_name(l->activity->owner, topic_id));
    if (slice_is_null(name)) return name;
    if (!slice_is_null(l->q->topic)) return slice_equal(name, l->q->topic) ? name : SLICE_NULL;
    return may_describe(l, ACL_RESOURCE_TOPIC, name) ? name : SLICE_NULL;
}

static struct describe_node_traffic traffic_of(const struct listing *l,
                                               const struct rate_meter bytes[ACTIVITY_DIRECTIONS])
{
    return (struct describe_node_traffic){
        .written_bytes = bytes[ACTIVITY_WRITE].total,
        .read_bytes = bytes[ACTIVITY_READ].total,
        .write_rate = rate_meter_per_second(&bytes[ACTIVITY_WRITE], l->now_ms),
        .read_rate = rate_meter_per_second(&bytes[ACTIVITY_READ], l->now_ms),
    };
}

static bool is_searched(const struct listing *l, const struct activity_client *c)
{
    char address[IP_TEXT_SIZE];
    struct slice part = l->q->search;
    if (part.n == 0) return true;
    const char *texts[] = { c->identity.principal, c->identity.client_id,
                            ip_text(&c->identity.ip, address) };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if (texts[i] != NULL && memmem(texts[i], strlen(texts[i]), part.at, part.n) != NULL)
            return true;
    return false;
}

static uint32_t find_candidates(const struct listing *l, struct candidate *out)
{
    const struct activity_client *c = NULL;
    const struct activity_use *use = NULL;
    uint32_t n = 0;
    if (slice_is_null(l->q->topic)) {
        while ((c = older(l, &l->activity->clients, c)) != NULL)
            if (is_searched(l, c))
                out[n++] = (struct candidate){ c, activity_byte_rate(c->load.bytes, l->now_ms),
                                               rate_meter_per_second(&c->requests, l->now_ms) };
        return n;
    }
    while ((use = older(l, &l->activity->uses, use)) != NULL) {
        c = recent_ref_get(use->client);
        if (c == NULL || slice_is_null(listed_name(l, use->topic_id)) || !is_searched(l, c))
            continue;
        ASSERT(n < recent_table_count(&l->activity->clients));
        out[n++] = (struct candidate){ c, .byte_rate = activity_byte_rate(use->bytes, l->now_ms) };
    }
    return n;
}

/* The client's index in the listing, or -1. */
static int64_t index_of(const struct listing *l, const struct candidate *listed,
                        struct recent_ref client)
{
    struct candidate key = { .client = recent_ref_get(client) };
    const struct candidate *c =
        key.client != NULL ? bsearch(&key, listed, l->out->clients.n, sizeof key, by_serial) : NULL;
    return c != NULL ? c - listed : -1;
}

static bool may_see(const struct listing *l, enum acl_resource_type type, const char *name)
{
    return name[0] == '\0' || may_describe(l, type, slice_of_text(name));
}

static bool add_groups(const struct listing *l, const struct candidate *listed)
{
    struct describe_node_group_array *out = &l->out->groups;
    const struct activity_group *g = NULL;
    out->at = allocate(l, &l->activity->groups, sizeof *out->at);
    while (out->at != NULL && (g = older(l, &l->activity->groups, g)) != NULL) {
        int64_t client = index_of(l, listed, g->client);
        if (client < 0 || !may_see(l, ACL_RESOURCE_GROUP, g->group)) continue;
        out->at[out->n++] = (struct describe_node_group){ (uint32_t)client, slice_of_text(g->group),
                                                          l->now_ms - g->row.used_ms };
    }
    return out->at != NULL;
}

static bool add_errors(const struct listing *l, const struct candidate *listed)
{
    struct describe_node_error_array *out = &l->out->errors;
    const struct activity_error *e = NULL;
    /* A message may name any other topic, group or transactional id. */
    bool sees_all = visibility_of(l->request).describes_all &&
                    may_see(l, ACL_RESOURCE_TRANSACTIONAL_ID, ACL_WILDCARD);
    out->at = allocate(l, &l->activity->errors, sizeof *out->at);
    while (out->at != NULL && (e = older(l, &l->activity->errors, e)) != NULL) {
        int64_t client = index_of(l, listed, e->client);
        if (client < 0 || !may_see(l, ACL_RESOURCE_TOPIC, e->topic) ||
            !may_see(l, ACL_RESOURCE_GROUP, e->group) ||
            (!slice_is_null(l->q->topic) && !slice_equal_text(l->q->topic, e->topic)))
            continue;
        out->at[out->n++] = (struct describe_node_error){
            .client = (uint32_t)client,
            .request = slice_of_text(e->request),
            .cause = slice_of_text(e->cause),
            .topic = slice_of_text(e->topic),
            .group = slice_of_text(e->group),
            .message = slice_of_text(sees_all ? e->message : ""),
            .is_rejection = e->is_rejection,
            .count = e->count,
            .idle_ms = l->now_ms - e->row.used_ms,
        };
    }
    return out->at != NULL;
}

static bool add_uses(const struct listing *l, const struct candidate *listed)
{
    struct describe_node_use_array *out = &l->out->uses;
    const struct activity_use *use = NULL;
    out->at = allocate(l, &l->activity->uses, sizeof *out->at);
    while (out->at != NULL && (use = older(l, &l->activity->uses, use)) != NULL) {
        int64_t client = index_of(l, listed, use->client);
        struct slice topic = client >= 0 ? listed_name(l, use->topic_id) : SLICE_NULL;
        if (slice_is_null(topic)) continue;
        out->at[out->n++] = (struct describe_node_use){
            .client = (uint32_t)client,
            .topic = topic,
            .is_writer = use->has_direction[ACTIVITY_WRITE],
            .is_reader = use->has_direction[ACTIVITY_READ],
            .idle_ms = l->now_ms - use->row.used_ms,
            .traffic = traffic_of(l, use->bytes),
        };
    }
    return out->at != NULL;
}

static bool add_clients(const struct listing *l)
{
    struct candidate *all = allocate(l, &l->activity->clients, sizeof *all);
    if (all == NULL) return false;
    uint32_t found = find_candidates(l, all);
    uint32_t n = found < l->q->clients_max ? found : l->q->clients_max;
    l->out->clients_omitted = found - n;
    if (n < found) qsort(all, found, sizeof *all, busiest_first);
    qsort(all, n, sizeof *all, by_serial);
    if (!describe_node_client_array_init(&l->out->clients, &l->request->arena, n)) return false;
    for (uint32_t i = 0; i < n; i++) {
        const struct activity_client *c = all[i].client;
        l->out->clients.at[i] = (struct describe_node_client){
            .principal = slice_of_text(c->identity.principal),
            .ip = slice_of(&c->identity.ip, sizeof c->identity.ip),
            .client_id = slice_of_text(c->identity.client_id),
            .software = slice_of_text(c->identity.software),
            .is_http = c->is_http,
            .connections = c->connections,
            .idle_ms = l->now_ms - c->row.used_ms,
            .request_rate = rate_meter_per_second(&c->requests, l->now_ms),
            .traffic = traffic_of(l, c->load.bytes),
        };
    }
    return add_uses(l, all) && add_groups(l, all) && add_errors(l, all);
}

static bool add_partitions(const struct listing *l)
{
    struct describe_node_partition_array *out = &l->out->partitions;
    const struct activity_partition *p = NULL;
    if (slice_is_null(l->q->topic)) return true;
    out->at = allocate(l, &l->activity->partitions, sizeof *out->at);
    while (out->at != NULL && (p = older(l, &l->activity->partitions, p)) != NULL) {
        if (slice_is_null(listed_name(l, p->topic_id))) continue;
        struct describe_node_traffic t = traffic_of(l, p->bytes);
        out->at[out->n++] = (struct describe_node_partition){ p->index, t.write_rate, t.read_rate };
    }
    return out->at != NULL;
}

static bool is_refusal_listed(const struct listing *l, const struct refusal *r)
{
    bool is_rejection = r->kind == REFUSAL_REJECTED;
    bool has_resource = is_rejection
                            ? r->name[0] != '\0'
                            : r->kind == REFUSAL_DENIED && !r->denial.action.is_any_resource;
    enum acl_resource_type type =
        is_rejection ? r->rejection.resource_type : r->denial.action.resource_type;
    if (slice_is_null(l->q->topic))
        return !has_resource || may_describe(l, type, slice_of_text(r->name));
    return has_resource && type == ACL_RESOURCE_TOPIC && slice_equal_text(l->q->topic, r->name);
}

static bool add_refusals(const struct listing *l)
{
    const struct refusals *all = service_refusals(l->request->service);
    struct describe_node_refusal_array *out = &l->out->refusals;
    const struct refusal *r = NULL;
    out->at = allocate(l, &all->table, sizeof *out->at);
    while (out->at != NULL && (r = older(l, &all->table, r)) != NULL) {
        if (!is_refusal_listed(l, r)) continue;
        struct problem_array one = { 0 };
        struct problems ps = { .arena = &l->request->arena, .list = &one };
        refusal_explain(all, r, &ps);
        if (ps.is_incomplete) return false;
        out->at[out->n++] = (struct describe_node_refusal){
            .principal = slice_of_text(principal_text(&r->principal)),
            .ip = slice_of(&r->ip, sizeof r->ip),
            .client_id = slice_of_text(r->client_id),
            .count = r->count,
            .idle_ms = l->now_ms - r->row.used_ms,
            .explanation = one.at[0],
        };
    }
    return out->at != NULL;
}

struct describe_node_activity *node_activity_describe(struct request *r,
                                                      const struct describe_node_request *q)
{
    const struct listing l = { .request = r,
                               .q = q,
                               .activity = service_activity(r->service),
                               .now_ms = env_now_ms(node_of(r)->env),
                               .out = arena_alloc(&r->arena, sizeof *l.out) };
    if (l.out == NULL) return NULL;
    l.out->known_for_ms = (int64_t)(l.now_ms - node_of(r)->opened_ms);
    return add_clients(&l) && add_partitions(&l) && add_refusals(&l) ? l.out : NULL;
}
