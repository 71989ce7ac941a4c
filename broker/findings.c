#include "broker/findings.h"

#include "broker/broker.h"
#include "broker/lag/lag.h"
#include "broker/share/share_unattended.h"
#include "broker/share/subscription_findings.h"
#include "broker/staging/staging_findings.h"
#include "common/activity/client_findings.h"
#include "common/rpc/request_activity.h"

static void list_coordinated(const struct broker *b, struct arena *a, struct int32_array *out)
{
    const struct coordinator *c = b->coordinator;
    size_t n = 0;
    for (struct desk *d = NULL; (d = coordinator_next_desk(c, d)) != NULL;) n++;
    *out = (struct int32_array){ .at = arena_array(a, n, sizeof *out->at) };
    for (struct desk *d = NULL; out->at != NULL && (d = coordinator_next_desk(c, d)) != NULL;)
        if (lag_has_taken_over(b->lag, d)) out->at[out->n++] = d->shard.number;
}

void findings_report(const struct broker *b, struct arena *a, struct broker_heartbeat_request *q)
{
    struct problems ps = { .arena = a, .list = &q->findings };
    list_coordinated(b, a, &q->coordinated);
    bool knows_groups = lag_add_findings(b->lag, &ps);
    bool knows_queues = share_unattended_add_findings(b->shares, b->arrivals, &ps);
    subscription_findings_add(b->shares, &ps);
    staging_findings_add(b->staging, b->arrivals, b->config->group_lag_limit_ms, &ps);
    floods_add_findings(service_activity(b->node.service), (int32_t)b->config->node_id,
                        env_now_ms(b->env), &ps);
    refusals_add_findings(service_refusals(b->node.service), env_now_ms(b->env), &ps);
    q->has_all_findings = knows_groups && knows_queues && !ps.is_incomplete;
    if (ps.is_incomplete) q->findings.n = q->coordinated.n = 0;
}
