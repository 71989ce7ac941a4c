/* A response is complete only on its request's thread, so it is counted there with atomics instead
 * of another visit to the event loop. */
#include "broker/gateway/gateway_impl.h"

#include <stdlib.h>

#include "common/base/assert.h"

enum { OPERATIONS_MAX = 64 };

enum outcome { SUCCESS, CLIENT_ERROR, SERVER_ERROR, OVER_LIMIT, ABANDONED, OUTCOMES };

static const char *const outcome_names[OUTCOMES] = { "success", "client_error", "server_error",
                                                     "over_limit", "abandoned" };

struct gateway_metrics {
    struct operation_counts {
        _Atomic(const char *) name; /* NULL: the row is free, like all after it */
        atomic_uint_least64_t requests[OUTCOMES];
    } operations[OPERATIONS_MAX];
};

static struct operation_counts *counts_of(struct gateway_metrics *m, const char *operation)
{
    for (size_t i = 0; operation != NULL && i < OPERATIONS_MAX; i++) {
        struct operation_counts *row = &m->operations[i];
        const char *name = atomic_load(&row->name);
        if (name == NULL && atomic_compare_exchange_strong(&row->name, &name, operation))
            return row;
        if (name != NULL && strcmp(name, operation) == 0) return row;
    }
    return &m->operations[0];
}

static enum outcome outcome_of(const struct exchange_state *s)
{
    if (s->is_abandoned) return ABANDONED;
    if (s->is_rejected && s->rejection == EXCHANGE_BUSY) return OVER_LIMIT;
    if (s->x.response.status >= 500) return SERVER_ERROR;
    return s->x.response.status >= 400 ? CLIENT_ERROR : SUCCESS;
}

void gateway_metrics_count(struct gateway_metrics *m, const struct exchange_state *s)
{
    atomic_fetch_add(&counts_of(m, s->x.operation)->requests[outcome_of(s)], 1);
}

static void read_requests(void *arg, struct metrics_reading *into)
{
    struct gateway_metrics *m = arg;
    for (size_t i = 0; i < OPERATIONS_MAX; i++) {
        const char *name = atomic_load(&m->operations[i].name);
        for (int outcome = 0; name != NULL && outcome < OUTCOMES; outcome++)
            metrics_emit(into, (const char *[]){ name, outcome_names[outcome] },
                         (double)atomic_load(&m->operations[i].requests[outcome]));
    }
}

static double waiting_polls(void *g)
{
    return (double)((struct gateway *)g)->waiting_n;
}

static double leader_calls(void *g)
{
    return (double)((struct gateway *)g)->served_n;
}

static double memory_bytes(void *g)
{
    return (double)atomic_load(&((struct gateway *)g)->memory_bytes);
}

struct gateway_metrics *gateway_metrics_new(struct gateway *g)
{
    static const char *const labels[] = { "operation", "outcome" };
    struct metrics *all = g->opts.node->metrics;
    struct gateway_metrics *m = calloc(1, sizeof *m);
    ASSERT(m != NULL);
    atomic_store(&m->operations[0].name, "other");
    metrics_read(all, METRIC_COUNTER, "http_api_requests_total",
                 "Requests to the HTTP API, by operation and outcome.", labels, 2, read_requests,
                 m);
    metrics_gauge(all, "http_api_waiting_polls", "Requests to the HTTP API that wait for records.",
                  waiting_polls, g);
    metrics_gauge(
        all, "http_api_leader_calls",
        "Calls of the HTTP API, including waits, that this broker is serving as a leader.",
        leader_calls, g);
    metrics_gauge(all, "http_api_memory_bytes",
                  "Memory that large requests to the HTTP API have reserved.", memory_bytes, g);
    return m;
}

void gateway_metrics_free(struct gateway_metrics *m)
{
    free(m);
}
