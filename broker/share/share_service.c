#include <stdlib.h>

#include "broker/metadata/cluster_restore.h"
#include "broker/partition/partition_remote.h"
#include "broker/share/redrive.h"
#include "broker/share/share_impl.h"

/* A member keeps its records in a partition that its session has forgotten, so all are visited. */
static void on_session_ended(void *owner, const struct share_session *session,
                             enum share_session_end how)
{
    struct share_service *s = owner;
    LIST_FOR_EACH(node, &s->led)
    {
        struct share_partition *sp = LIST_ENTRY(node, struct share_partition, led_node);
        struct share_delivery *d = share_partition_delivery(sp, session->group_id);
        if (d != NULL) share_delivery_release(d, session->holder_id, how);
    }
}

struct share_service *share_service_new(const struct share_service_opts *opts)
{
    struct share_service *s = calloc(1, sizeof *s);
    ASSERT(s != NULL);
    s->opts = *opts;
    s->jobs.env = opts->env;
    s->sessions = share_sessions_new(on_session_ended, s);
    list_init(&s->led);
    partition_shard_extend(catalog_shard(opts->catalog), EXTENSION_SHARE, &share_extension, s);
    forwarder_add_source(opts->forwarder, EXTENSION_SHARE, &share_dead_letter_source);
    leader_channel_serve(opts->channel, LEADER_CALL_SHARE, share_serve_call, s);
    leader_channel_serve(opts->channel, LEADER_CALL_SHARE_GROUPS, share_retention_serve_groups, s);
    leader_channel_serve(opts->channel, LEADER_CALL_REDRIVE, redrive_serve_call, s);
    share_metrics_open(s);
    return s;
}

static void on_idle(struct env_deferred *d)
{
    struct share_service *s = CONTAINER_OF(d, struct share_service, jobs.idle);
    s->jobs.on_idle = NULL;
    s->on_closed(s->on_closed_arg);
}

void share_service_close(struct share_service *s, void (*on_closed)(void *arg), void *arg)
{
    s->on_closed = on_closed;
    s->on_closed_arg = arg;
    s->jobs.on_idle = on_idle;
    if (s->jobs.running == 0) env_defer(s->opts.env, &s->jobs.idle, on_idle);
}

void share_service_free(struct share_service *s)
{
    if (s == NULL) return;
    ASSERT(list_is_empty(&s->led) && s->jobs.running == 0);
    share_sessions_free(s->sessions);
    arena_close(&s->scan.arena);
    ARRAY_FREE(&s->unattended.queues);
    free(s);
}

struct share_sessions *share_service_sessions(const struct share_service *s)
{
    return s->sessions;
}

struct share_jobs *share_service_jobs(struct share_service *s)
{
    return &s->jobs;
}

bool share_awaits_progress(const struct share_service *s, const struct partition *p)
{
    const struct rlog_id *id = &partition_spec(p)->id;
    const struct topic_restore_plan *plan =
        cluster_restore_of_partition(s->opts.cluster, id->topic_id, id->partition);
    return partition_is_restoring(p) || (plan != NULL && plan->progress_since_ms != 0);
}
