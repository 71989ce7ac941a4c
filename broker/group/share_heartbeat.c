/* How members join a share group, get their assignments, leave and expire. */
#include <stdlib.h>

#include "broker/group/core/subscription.h"
#include "broker/group/share_group_impl.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "proto/gen/share_calls.h"

enum {
    JOIN_EPOCH = 0,
    LEAVE_EPOCH = -1,
    /* How long a heartbeat that brings new topics waits for their partitions. It is also the longest
     * heartbeat interval of a member whose assignment is known to be incomplete. */
    PARTITIONS_WAIT_MS = 500,
    /* A group with more members computes at most one assignment in each pause. */
    SMALL_GROUP_MEMBERS = 32,
    ASSIGNMENT_PAUSE_MS = 1000,
    SILENT_CALL_MS = 30000,
};

static const struct group_config *config_of(const struct share_group *g)
{
    return cluster_group_config(share_coordinator(g)->opts.cluster, g->id);
}

static void raise_epoch(struct share_group *g, enum modern_reason reason, struct slice member_id)
{
    struct coordinator *c = share_coordinator(g);
    char group[TRACE_ESCAPED_SIZE], member[TRACE_ESCAPED_SIZE];
    share_members_raise_epoch(&g->members);
    c->share_rebalances[reason]++;
    TRACE_INFO(c->opts.env->trace,
               "share group rebalance started share_group=%s epoch=%d reason=%s%s%s",
               trace_escape(g->id, group), g->members.epoch, modern_reason_word(reason),
               member_id.n > 0 ? " member=" : "", trace_escape(member_id, member));
}

/* ---- sessions ---- */

static void extend_session(struct share_group *g, struct share_member *m)
{
    uint64_t until_ms = share_now_ms(g) + (uint64_t)config_of(g)->session_timeout_ms;
    share_members_extend(&g->members, m, until_ms);
}

void share_group_renew_sessions(struct share_group *g)
{
    for (struct share_member *m = NULL; (m = share_members_next(&g->members, m)) != NULL;)
        extend_session(g, m);
}

static void remove_member(struct share_group *g, struct share_member *m, enum modern_reason reason)
{
    raise_epoch(g, reason, m->id);
    if (g->members.n == 1) {
        g->empty_since_ms = env_wall_ms(share_coordinator(g)->opts.env);
        share_group_refresh(g); /* the operator may just have moved the group to this standby */
        share_topics_undo_drill(&g->topics);
    }
    share_group_write(g, SHARE_WRITE_REMOVAL, m);
    share_members_remove(&g->members, m);
}

static void on_silence_reported(struct leader_call *take_call, enum kafka_error error,
                                struct slice reply)
{
    free(take_call);
}

static void start_silent_call(const struct share_group *g, const struct share_member *m,
                              struct uuid topic_id, int32_t partition)
{
    struct leader_call *call = malloc(sizeof *call);
    ASSERT(call != NULL);
    *call = (struct leader_call){ .kind = LEADER_CALL_SHARE_SILENT,
                                  .topic_id = topic_id,
                                  .partition = partition,
                                  .timeout_ms = SILENT_CALL_MS,
                                  .cb = on_silence_reported };
    struct writer w;
    writer_init(&w, NULL);
    share_silent_call_encode(&w, 0, &(struct share_silent_call){ g->id, m->id });
    leader_call_start(share_coordinator(g)->opts.channel, call, writer_finish_buf(&w));
}

/* Calls each broker that leads a partition of the group once. If a call is lost, the member's locks
 * there last as long as those of a live member. */
static void report_silence(const struct share_group *g, const struct share_member *m)
{
    ARRAY_OF(int32_t) called = { 0 };
    for (const struct share_topic *used = NULL; (used = share_topics_next(&g->topics, used));) {
        const struct cluster_topic *t =
            cluster_topic_by_id(share_coordinator(g)->opts.cluster, used->topic_id);
        for (size_t i = 0; t != NULL && i < t->partitions_n; i++) {
            size_t at = 0;
            while (at < called.n && called.at[at] != t->partitions[i].leader_broker) at++;
            if (at < called.n) continue;
            ARRAY_APPEND(&called, t->partitions[i].leader_broker);
            start_silent_call(g, m, t->topic_id, (int32_t)i);
        }
    }
    ARRAY_FREE(&called);
}

/* A member that leaves is not reported: clients also do that when a poll takes long, and work on. */
void share_group_expire(struct share_group *g)
{
    struct share_member *m;
    while ((m = share_members_first_to_expire(&g->members)) != NULL &&
           m->session.at <= share_now_ms(g)) {
        report_silence(g, m);
        remove_member(g, m, MODERN_MEMBER_SILENT);
    }
}

void share_group_evict(struct desk *d, struct slice group_id)
{
    struct share_group *g = NULL;
    if (share_group_size(d, group_id) == 0 || share_group_open(d, group_id, &g) != KAFKA_NONE)
        return;
    while (g->members.n > 0)
        remove_member(g, share_members_next(&g->members, NULL), MODERN_MEMBER_LEFT);
}

/* ---- the response ---- */

static bool are_targets_outdated(const struct share_group *g)
{
    return g->members.target_epoch != g->members.epoch ||
           g->assigned_topics != g->topics.ready_version;
}

static void update_targets(struct share_group *g)
{
    struct share_members *members = &g->members;
    if (!are_targets_outdated(g)) return;
    if (members->n > SMALL_GROUP_MEMBERS && share_now_ms(g) < g->no_assignment_until_ms) return;
    if (share_members_assign(members, &g->topics) && members->target_epoch == members->epoch)
        raise_epoch(g, MODERN_TOPICS_CHANGED, slice_of("", 0));
    members->target_epoch = members->epoch;
    g->assigned_topics = g->topics.ready_version;
    g->no_assignment_until_ms = share_now_ms(g) + ASSIGNMENT_PAUSE_MS;
}

static bool awaits_partitions(const struct share_group *g, const struct share_member *m)
{
    for (uint32_t i = 0; g->topics.pending_n > 0 && i < m->topics_n; i++) {
        const struct share_topic *t = share_topics_find(&g->topics, m->topics[i]->name);
        if (t != NULL && t->pending_n > t->refused_n) return true;
    }
    return false;
}

static bool subscribes_to_full_partition(const struct share_group *g, const struct share_member *m)
{
    for (uint32_t i = 0; g->topics.pending_n > 0 && i < m->topics_n; i++) {
        const struct share_topic *t = share_topics_find(&g->topics, m->topics[i]->name);
        if (t != NULL && t->refused_n > 0) return true;
    }
    return false;
}

static bool put_assignment(struct share_heartbeat *h, const struct share_member *m)
{
    struct share_assignment_value value;
    struct share_group_heartbeat_assignment *out = arena_alloc(h->arena, sizeof *out);
    if (out == NULL || !share_member_assignment(m, h->arena, &value) ||
        !share_group_heartbeat_topic_partitions_array_init(&out->topic_partitions, h->arena,
                                                           value.assigned_partitions.n))
        return false;
    for (uint32_t i = 0; i < value.assigned_partitions.n; i++) {
        out->topic_partitions.at[i].topic_id = value.assigned_partitions.at[i].topic_id;
        out->topic_partitions.at[i].partitions = value.assigned_partitions.at[i].partitions;
    }
    h->a.assignment = out;
    return true;
}

static bool is_ready(const struct share_group *g, const struct share_wait *w)
{
    const struct share_heartbeat *h = CONTAINER_OF(w, const struct share_heartbeat, wait);
    const struct share_member *m = share_members_find(&g->members, h->q->member_id);
    return m == NULL || !awaits_partitions(g, m);
}

static enum kafka_error respond(struct share_group *g, struct share_wait *w)
{
    struct share_heartbeat *h = CONTAINER_OF(w, struct share_heartbeat, wait);
    struct share_member *m = share_members_find(&g->members, h->q->member_id);
    h->a.member_id = h->q->member_id;
    h->a.member_epoch = h->q->member_epoch;
    if (h->q->member_epoch == LEAVE_EPOCH) return KAFKA_NONE;
    if (m == NULL) return KAFKA_UNKNOWN_MEMBER_ID;
    /* The group would never get that partition's records. Clients do not retry this error. */
    if (subscribes_to_full_partition(g, m)) {
        remove_member(g, m, MODERN_MEMBER_LEFT);
        return KAFKA_GROUP_MAX_SIZE_REACHED;
    }

    update_targets(g);
    bool knows_assignment = h->q->member_epoch == m->epoch &&
                            h->q->subscribed_topic_names.is_null &&
                            partition_set_equal(&m->assigned, &m->target);
    if (share_members_advance(&g->members, m, h->q->member_epoch))
        share_group_write(g, SHARE_WRITE_ASSIGNMENT, m);
    extend_session(g, m);
    int64_t interval_ms = config_of(g)->heartbeat_interval_ms;
    if (interval_ms > PARTITIONS_WAIT_MS && (are_targets_outdated(g) || awaits_partitions(g, m)))
        interval_ms = PARTITIONS_WAIT_MS;
    h->a.member_epoch = m->epoch;
    h->a.heartbeat_interval_ms = (int32_t)interval_ms;
    return knows_assignment || put_assignment(h, m) ? KAFKA_NONE : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

/* ---- the request ---- */

static enum kafka_error check_member(const struct share_group *g, const struct share_member *m,
                                     const struct share_group_heartbeat_request *q)
{
    const struct coordinator *c = share_coordinator(g);
    if (m == NULL && q->member_epoch != JOIN_EPOCH) return KAFKA_UNKNOWN_MEMBER_ID;
    if (g->deletions > 0) return KAFKA_COORDINATOR_LOAD_IN_PROGRESS;
    if (m == NULL)
        return g->members.n >= (uint32_t)c->opts.members_max || account_is_full(&c->members)
                   ? KAFKA_GROUP_MAX_SIZE_REACHED
                   : KAFKA_NONE;
    if (q->member_epoch == LEAVE_EPOCH) return KAFKA_NONE;
    if (q->member_epoch != JOIN_EPOCH && q->member_epoch != m->epoch &&
        q->member_epoch != m->previous_epoch)
        return KAFKA_FENCED_MEMBER_EPOCH;
    bool may_grow = !q->subscribed_topic_names.is_null || !slice_is_null(q->rack_id);
    return may_grow && account_is_flooded(&c->members) ? KAFKA_COORDINATOR_NOT_AVAILABLE
                                                       : KAFKA_NONE;
}

static enum share_member_update update_metadata(struct share_group *g, struct share_member *m,
                                                const struct share_heartbeat *h)
{
    const struct share_group_heartbeat_request *q = h->q;
    struct share_member_value metadata = { .rack_id = SLICE_NULL };
    struct arena a;
    if (q->subscribed_topic_names.is_null && slice_is_null(q->rack_id)) return SHARE_MEMBER_SAME;
    arena_init(&a, SIZE_MAX); /* for at most LIMIT_SHARE_SUBSCRIPTION names */
    if (m->metadata != NULL) ASSERT(share_member_metadata(m, &a, &metadata));
    if (!slice_is_null(q->rack_id)) metadata.rack_id = q->rack_id;
    if (!q->subscribed_topic_names.is_null)
        metadata.subscribed_topic_names = subscription_in_order(q->subscribed_topic_names);
    metadata.client_id = slice_is_null(h->client_id) ? slice_of("", 0) : h->client_id;
    metadata.client_host = h->client_host;
    enum share_member_update update = share_members_update(&g->members, m, &metadata);
    arena_close(&a);
    return update;
}

/* Returns whether the member has subscribed to other topics. */
static bool join_or_update(struct share_group *g, struct share_member *m, struct share_heartbeat *h)
{
    bool is_new = m == NULL;
    if (is_new) m = share_members_add(&g->members, h->q->member_id);
    g->empty_since_ms = -1;
    extend_session(g, m);
    enum share_member_update update = update_metadata(g, m, h);
    if (update == SHARE_MEMBER_SAME) return false;
    if (update == SHARE_MEMBER_NEW_TOPICS)
        raise_epoch(g, is_new ? MODERN_MEMBER_JOINED : MODERN_MEMBER_CHANGED, m->id);
    share_group_refresh(g);
    share_group_write(g, SHARE_WRITE_METADATA, m);
    h->wait.own_write = g->writes_started;
    return update == SHARE_MEMBER_NEW_TOPICS;
}

enum kafka_error share_group_heartbeat(struct desk *d, struct share_heartbeat *h)
{
    const struct share_group_heartbeat_request *q = h->q;
    struct share_group *g = NULL;
    ASSERT(q->member_epoch != JOIN_EPOCH || q->subscribed_topic_names.n > 0);
    enum kafka_error error = q->member_epoch == JOIN_EPOCH
                                 ? share_group_open_or_make(d, q->group_id, &g)
                                 : share_group_open(d, q->group_id, &g);
    if (error != KAFKA_NONE) return error;
    struct share_member *m = share_members_find(&g->members, q->member_id);
    error = check_member(g, m, q);
    if (error != KAFKA_NONE) return error;

    bool has_new_topics = false;
    if (q->member_epoch == LEAVE_EPOCH)
        remove_member(g, m, MODERN_MEMBER_LEFT);
    else
        has_new_topics = join_or_update(g, m, h);
    share_group_heartbeat_response_init(&h->a);
    h->wait.is_ready = is_ready;
    h->wait.proceed = respond;
    share_group_await(g, &h->wait, has_new_topics ? PARTITIONS_WAIT_MS : 0);
    return KAFKA_NONE;
}
