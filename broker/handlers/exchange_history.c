/* ExchangeHistory gives the controller leader this broker's events, traffic and backlogs. */
#include "broker/context/context.h"
#include "broker/handlers/handlers.h"
#include "broker/lag/lag.h"
#include "broker/metadata/topic_traffic.h"
#include "broker/share/share_backlogs.h"
#include "common/base/array.h"
#include "common/history/history.h"
#include "common/history/history_traffic.h"
#include "common/rpc/request_activity.h"

enum { DORMANT_MS = 3600000 };

struct report {
    struct history_sample sample;
    struct history_broker total;
    ARRAY_OF(struct history_topic) topics;
    ARRAY_OF(struct history_group) groups;
};

static void add_topic(void *arg, const char *name, struct traffic t)
{
    struct report *report = arg;
    struct history_traffic traffic = { t.produced_bytes, t.produced_records,
                                       .fetched_bytes = t.fetched_bytes };
    history_traffic_add(&report->total.traffic, traffic);
    if (name != NULL)
        ARRAY_APPEND(&report->topics, (struct history_topic){ slice_of_text(name), traffic });
}

static void add_group(void *arg, struct history_group row)
{
    struct report *report = arg;
    if (row.id.n <= HISTORY_GROUP_ID_BYTES_MAX) ARRAY_APPEND(&report->groups, row);
}

static bool is_dormant(const struct lag_group *g, const struct lag_topic *t)
{
    for (const struct lag_partition *p = t->partitions; p < t->partitions + t->partitions_n; p++)
        if (p->owner != NULL || p->history.moved_wall_ms > g->wall_ms - DORMANT_MS) return false;
    return !t->has[LAG_STUCK] && !t->has[LAG_BLOCKED];
}

static void add_lag(void *report, const struct lag_group *g)
{
    for (uint32_t i = 0; g->summary.is_complete && i < g->topics_n; i++) {
        const struct lag_topic *t = &g->topics[i];
        add_group(report, (struct history_group){ g->id,
                                                  slice_of_text(t->name),
                                                  { .lag = (double)t->summary.records },
                                                  is_dormant(g, t) });
    }
}

static void take_traffic(struct broker *b, struct report *report)
{
    uint64_t duration_ms = env_now_ms(b->env) - b->traffic_sampled_ms;
    b->traffic_sampled_ms += duration_ms;
    report->total.node_id = b->node.identity.process.node_id;
    report->total.traffic = activity_take_requests(service_activity(b->node.service));
    topic_traffic_take_topics(b->traffic, add_topic, report);
    lag_each(b->lag, add_lag, report);
    share_backlogs_each(b->shares, add_group, report);
    report->sample = (struct history_sample){
        .duration_ms = duration_ms < UINT32_MAX ? (uint32_t)duration_ms : UINT32_MAX,
        .brokers = { .at = &report->total, .n = 1 },
        .topics = { .at = report->topics.at, .n = (uint32_t)report->topics.n },
        .groups = { .at = report->groups.at, .n = (uint32_t)report->groups.n },
    };
    history_traffic_rank(&report->sample, HISTORY_REPORTED_TOPICS_MAX);
}

void handle_exchange_history(struct request *take_r)
{
    struct broker *b = broker_of(take_r);
    const struct exchange_history_request *q = REQUEST_DECODED(take_r, exchange_history);
    struct exchange_history_response r;
    struct report report = { 0 };
    struct buf *frames = history_exchange(b->history, q, &r);
    if (q->wants_traffic) {
        take_traffic(b, &report);
        r.traffic = &report.sample;
    }
    REQUEST_RESPOND(take_r, exchange_history, &r);
    ARRAY_FREE(&report.topics);
    ARRAY_FREE(&report.groups);
    buf_unref(frames);
}
