#include "controller/cli/client/activity_client.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "controller/cli/client/brokers.h"
#include "proto/gen/api.h"
#include "proto/gen/cluster_status.h"
#include "proto/gen/metadata.h"
#include "proto/status_code.h"

struct round {
    struct cli *cli;
    const struct activity_query *query;
    struct brokers *brokers;
    struct describe_node_request request;
    ARRAY_OF(struct broker_request) calls;
    uint32_t partitions_n;
    struct arena arena;
};

static void add_broker(struct round *r, int32_t node_id)
{
    if (r->query->only_broker >= 0 && node_id != r->query->only_broker) return;
    for (size_t i = 0; i < r->calls.n; i++)
        if (r->calls.at[i].node_id == node_id) return;
    struct broker_request call = { API_DESCRIBE_NODE, 0, node_id, .request = &r->request };
    ARRAY_APPEND(&r->calls, call);
}

/* Metadata omits an offline broker, except among the replicas of the topic. */
static void find_by_metadata(struct round *r, struct err *err)
{
    static const struct exchange metadata = EXCHANGE(API_METADATA, 12);
    struct metadata_topic topic = { .name = r->request.topic };
    struct metadata_request q = { .topics = { &topic, .n = r->query->topic != NULL } };
    struct metadata_response a;
    enum status s = STATUS_UNREACHABLE;
    for (size_t i = 0; i <= brokers_addresses(r->brokers) && s != STATUS_OK; i++)
        s = brokers_ask(r->brokers,
                        i > 0 || r->cli->opts->relay != NULL ? BROKERS_ANY : BROKERS_SAME,
                        &metadata, &q, r->query->timeout_ms, &r->arena, &a, err);
    if (s != STATUS_OK) return;
    for (uint32_t i = 0; i < a.brokers.n; i++) {
        brokers_learn(r->brokers, a.brokers.at[i].node_id, a.brokers.at[i].host,
                      a.brokers.at[i].port);
        add_broker(r, a.brokers.at[i].node_id);
    }
    r->partitions_n = a.topics.n > 0 ? a.topics.at[0].partitions.n : 0;
    for (uint32_t i = 0; i < r->partitions_n; i++) {
        const struct int32_array *replicas = &a.topics.at[0].partitions.at[i].replica_nodes;
        for (uint32_t j = 0; j < replicas->n; j++) add_broker(r, replicas->at[j]);
    }
}

bool brokers_learn_from_status(struct brokers *brokers, const struct cluster_status_broker *b)
{
    for (uint32_t i = 0; i < b->listeners.n && b->is_connected && !b->is_heartbeat_overdue; i++) {
        const struct listener_address *l = &b->listeners.at[i];
        if (slice_equal_text(l->name, "control")) continue;
        brokers_learn(brokers, b->node_id, l->host, l->port);
        return true;
    }
    return false;
}

/* An offline broker gets no address, so its request fails at once. */
static void find_by_status(struct round *r, const struct cluster_status_response *s)
{
    for (uint32_t i = 0; i < s->brokers.n; i++) {
        const struct cluster_status_broker *b = &s->brokers.at[i];
        if (slice_equal_text(b->state, "removed")) continue;
        add_broker(r, b->node_id);
        (void)brokers_learn_from_status(r->brokers, b);
    }
    for (uint32_t i = 0; i < s->partitions.n; i++)
        r->partitions_n += !s->partitions.at[i].is_deleting;
}

static json_t *sum_responses(const struct round *r, struct err *err)
{
    json_t *sum = activity_sum_new(r->partitions_n);
    for (size_t i = 0; i < r->calls.n; i++) {
        const struct describe_node_response *a = r->calls.at[i].response;
        if (a != NULL && status_of_code(a->error_code) == STATUS_DENIED) {
            slice_to_text(a->error_message, err->text, sizeof err->text);
            json_decref(sum);
            return NULL;
        }
        activity_sum_add(sum, r->calls.at[i].node_id, a != NULL ? a->activity : NULL);
    }
    activity_sum_finish(sum);
    return sum;
}

json_t *activity_ask(struct cli *cli, const struct activity_query *query, struct err *err)
{
    struct round r = { cli, query, cli->brokers,
                       .request = { .part = DESCRIBE_NODE_PART_CONNECTIONS,
                                    .clients_max = query->clients_max,
                                    .topic = slice_of_text(query->topic),
                                    .search = slice_of_text(query->search) } };
    arena_init(&r.arena, LIMIT_FRAME_BYTES + LIMIT_REQUEST_ARENA_BYTES);
    err_set(err, "no such broker is online");
    if (cli->brokers != NULL) {
        find_by_metadata(&r, err);
    } else {
        r.brokers = brokers_without_addresses(cli);
        find_by_status(&r, query->status);
    }
    for (size_t i = 0; i < r.calls.n; i++)
        brokers_start(r.brokers, &r.calls.at[i], query->timeout_ms, &r.arena);
    brokers_wait(r.brokers);
    json_t *tree = r.calls.n > 0 ? sum_responses(&r, err) : NULL;
    if (r.brokers != cli->brokers) brokers_free(r.brokers);
    free(r.calls.at);
    arena_close(&r.arena);
    return tree;
}
