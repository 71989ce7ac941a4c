/* The response to a successful StreamsGroupHeartbeat. */
#include "broker/group/streams/streams_group_impl.h"

enum {
    STATUSES_MAX = 4,
    WAITING_INTERVAL_MS = 200, /* of a member that expects tasks; it adds to their pause */
    WARMUP_INTERVAL_MS = 1000, /* of all members while tasks warm up */
};

static bool add_status(struct streams_heartbeat *h, enum streams_status_code code,
                       const char *detail)
{
    struct slice copy = arena_slice(h->arena, slice_of_text(detail));
    ASSERT(h->a.status.n < STATUSES_MAX);
    h->a.status.at[h->a.status.n++] = (struct streams_status){ (int8_t)code, copy };
    return !slice_is_null(copy);
}

static const char *reason_for_delay(const struct streams_group *g, uint64_t now_ms)
{
    if (streams_awaits_metadata(g)) return "The coordinator is waiting for current metadata.";
    if (g->base.epoch == g->base.target_epoch) return NULL;
    return now_ms < g->delayed_until_ms
               ? "The assignment waits for streams.initial.rebalance.delay.ms."
               : "The assignment waits for streams.assignment.interval.ms.";
}

static bool add_missing_tags(const struct streams_group *g, const struct streams_member *m,
                             struct streams_heartbeat *h)
{
    struct slice tags[LIMIT_STREAMS_TAGS];
    char name[TRACE_ESCAPED_SIZE];
    size_t n = streams_config_tags(streams_settings(g), tags);
    for (size_t i = 0; i < n; i++)
        if (slice_is_null(streams_member_tag(m, tags[i])))
            return add_status(
                h, STREAMS_MISSING_CLIENT_TAGS,
                arena_printf(
                    h->arena,
                    "The member lacks client.tag.%s, which streams.rack.aware.assignment.tags names.",
                    trace_escape(tags[i], name)));
    return true;
}

static bool put_statuses(const struct streams_group *g, const struct streams_member *m,
                         struct streams_heartbeat *h, uint64_t now_ms)
{
    const char *delay = reason_for_delay(g, now_ms);
    struct err detail;
    bool fits = streams_status_array_init(&h->a.status, h->arena, STATUSES_MAX);
    h->a.status.n = 0;
    if (fits && delay != NULL) fits = add_status(h, STREAMS_ASSIGNMENT_DELAYED, delay);
    /* A client throws on wrong topics before it sees the shutdown, and starts another thread to
     * request the shutdown again. So a shutdown hides the status of the topics. */
    if (fits && g->members_to_stop > 0) {
        err_set(&detail, STREAMS_SHUTDOWN_DETAIL, g->shutdown_member);
        fits = add_status(h, STREAMS_SHUTDOWN_APPLICATION, detail.text);
    } else if (fits && g->layout.status != STREAMS_READY && !streams_awaits_metadata(g)) {
        streams_layout_detail(g, &detail);
        fits = add_status(h, g->layout.status, detail.text);
    }
    return fits && (h->version < 1 || add_missing_tags(g, m, h));
}

static int32_t at_most(int64_t a, int64_t b)
{
    return (int32_t)(a < b ? a : b);
}

/* A client gives up on a missing source after two intervals, so a blocked group never hurries. */
static int32_t heartbeat_interval_ms(const struct streams_group *g, const struct streams_member *m)
{
    int32_t usual_ms = modern_heartbeat_interval_ms(&g->base);
    int64_t members = HASH_COUNT(g->base.by_id); /* bounds the group's rate of hurried heartbeats */
    if (streams_group_is_blocked(g, NULL) || streams_awaits_metadata(g)) return usual_ms;
    if (g->layout.status != STREAMS_READY || g->base.epoch != g->base.target_epoch ||
        m->base.state != MODERN_STABLE)
        return at_most(usual_ms, WAITING_INTERVAL_MS + members);
    return g->has_warmups ? at_most(usual_ms, WARMUP_INTERVAL_MS + members) : usual_ms;
}

bool streams_respond(struct streams_group *g, struct streams_member *m, struct streams_heartbeat *h,
                     bool sends_tasks, uint64_t now_ms)
{
    const struct streams_config *settings = streams_settings(g);
    struct streams_group_heartbeat_response *a = &h->a;
    struct streams_task_ids_array *lists[ROLES] = { &a->active_tasks, &a->standby_tasks,
                                                    &a->warmup_tasks };
    /* The assignor must learn soon which owners still restore, and when they have finished. */
    bool reports_often =
        g->has_warmups || m->is_restoring || streams_tasks(m, STAGE_ASSIGNED, ROLE_WARMUP)->n > 0;
    a->member_epoch = m->base.epoch;
    a->heartbeat_interval_ms = heartbeat_interval_ms(g, m);
    a->task_offset_interval_ms =
        at_most(settings->task_offset_interval_ms, reports_often ? WARMUP_INTERVAL_MS : INT32_MAX);
    a->acceptable_recovery_lag = settings->acceptable_lag;
    for (enum task_role role = 0; sends_tasks && role < ROLES; role++)
        if (!task_set_write(streams_tasks(m, STAGE_ASSIGNED, role), g->topology, h->arena,
                            lists[role]))
            return false;
    /* Old metadata would give an incomplete table, so the member keeps the one that it has. */
    bool keeps_table = streams_awaits_metadata(g) || !streams_endpoints_are_due(g, now_ms);
    a->endpoint_information_epoch =
        keeps_table ? h->q->endpoint_information_epoch : streams_endpoints_epoch(g);
    if (a->endpoint_information_epoch != h->q->endpoint_information_epoch &&
        !streams_endpoints_write(g, now_ms, h->arena, &a->partitions_by_user_endpoint))
        return false;
    return put_statuses(g, m, h, now_ms);
}
