#include <stdlib.h>

#include "broker/metadata/cluster_changes.h"
#include "broker/metadata/cluster_restore.h"
#include "broker/partition/partition_remote.h"
#include "broker/share/feed.h"
#include "broker/share/redrive.h"
#include "broker/share/share_impl.h"
#include "proto/gen/share_calls.h"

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

/* A silent member keeps its locks for one lock duration after it last got or acknowledged records here.
 * A late or repeated call therefore does little harm to a member that has come back. */
static void serve_silent_call(void *service, struct partition *p, struct slice body,
                              struct leader_caller caller)
{
    struct share_service *s = service;
    struct share_silent_call q;
    struct reader bytes = reader_of(body);
    share_silent_call_decode(&bytes, 0, NULL, &q);
    leader_reply(caller, reader_ok(&bytes) ? KAFKA_NONE : KAFKA_INVALID_REQUEST, NULL);
    if (!reader_ok(&bytes)) return;
    uint64_t holder_id = share_holder_id(q.member_id);
    const struct share_session *session = share_sessions_find_holder(s->sessions, holder_id);
    uint64_t active_ms = session != NULL ? session->pace.active_ms : env_now_ms(s->opts.env);
    LIST_FOR_EACH(node, &s->led)
    {
        struct share_partition *sp = LIST_ENTRY(node, struct share_partition, led_node);
        struct share_delivery *d = share_partition_delivery(sp, q.group_id);
        if (d != NULL) share_shorten_locks(d, holder_id, active_ms);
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
    list_init(&s->feeding);
    partition_shard_extend(catalog_shard(opts->catalog), EXTENSION_SHARE, &share_extension, s);
    forwarder_add_source(opts->forwarder, EXTENSION_SHARE, &share_dead_letter_source);
    leader_channel_serve(opts->channel, LEADER_CALL_SHARE, share_serve_call, s);
    leader_channel_serve(opts->channel, LEADER_CALL_SHARE_GROUPS, share_retention_serve_groups, s);
    leader_channel_serve(opts->channel, LEADER_CALL_REDRIVE, redrive_serve_call, s);
    leader_channel_serve(opts->channel, LEADER_CALL_SHARE_SILENT, serve_silent_call, s);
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

/* A subscription may have no state in the partition yet, which then lacks the extension. */
static void feed_if_subscribed(void *service, struct partition *p)
{
    const struct share_service *s = service;
    if (cluster_subscribers_of(s->opts.cluster, partition_spec(p)->topic).n == 0) return;
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (facts.role != REPLICA_LEADER) return;
    struct share_partition *sp = partition_extension_attach(p, EXTENSION_SHARE);
    if (share_partition_leads(sp)) feed_follow_metadata(sp);
}

void share_service_on_leadership(struct share_service *s, struct partition *p)
{
    feed_if_subscribed(s, p);
}

static void feed_topic(struct share_service *s, const struct cluster_topic *t)
{
    if (t != NULL && cluster_subscribers_of(s->opts.cluster, t->name).n > 0)
        catalog_each_of_topic(s->opts.catalog, t->topic_id, feed_if_subscribed, s);
}

void share_service_on_metadata(struct share_service *s)
{
    const struct cluster *cluster = s->opts.cluster;
    const struct cluster_changes *changes = cluster_changes(cluster);
    feed_plans_check(s);
    LIST_FOR_EACH_SAFE(node, &s->feeding)
    {
        feed_follow_metadata(LIST_ENTRY(node, struct share_partition, feeding_node));
    }
    if (changes->is_global) catalog_each(s->opts.catalog, feed_if_subscribed, s);
    for (size_t i = 0; i < changes->topics.n; i++) {
        const struct cluster_topic *t = cluster_topic_by_id(cluster, changes->topics.at[i]);
        feed_topic(s, t);
        for (struct slice list = cluster_subscriptions_text(t), topic;
             subscriptions_next_topic(&list, &topic);)
            feed_topic(s, cluster_topic_by_name(cluster, topic));
    }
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
