#include "broker/handlers/share_request.h"

#include <stdlib.h>

#include "broker/handlers/advertised.h"
#include "broker/share/share_limits.h"
#include "broker/share/share_service.h"
#include "common/config/group.h"
#include "proto/share_member.h"

/* ---- the group and the session ---- */

static const char *session_error_text(enum kafka_error error)
{
    if (error == KAFKA_SHARE_SESSION_LIMIT_REACHED)
        return "The broker has 2000 share sessions. Close idle share consumers.";
    if (error == KAFKA_SHARE_SESSION_NOT_FOUND)
        return "The member has no share session on this broker. Open one with epoch 0.";
    return error != KAFKA_NONE ? "The share session expects another epoch." : NULL;
}

struct share_error share_request_check(const struct share_request *sr)
{
    if (sr->group_id.n == 0)
        return (struct share_error){ KAFKA_INVALID_REQUEST, "The group id must not be empty." };
    if (!request_may_group(sr->request, ACL_OP_READ, sr->group_id))
        return (struct share_error){ KAFKA_GROUP_AUTHORIZATION_FAILED, NULL };
    if (sr->member_id.n == 0 || sr->member_id.n > SHARE_MEMBER_ID_MAX)
        return (struct share_error){ KAFKA_INVALID_REQUEST,
                                     "The member id must have 1 to 255 bytes." };
    return (struct share_error){ KAFKA_NONE, NULL };
}

struct share_error share_request_enter(struct share_request *sr, struct share_session **session)
{
    /* Nothing would ever end a session whose connection is already gone. */
    const struct caller *caller = sr->request->caller;
    enum kafka_error error = KAFKA_SHARE_SESSION_NOT_FOUND;
    if (caller != NULL) {
        const struct group_config *config = cluster_group_config(sr->broker->cluster, sr->group_id);
        struct share_session_request request = { .group_id = sr->group_id,
                                                 .member_id = sr->member_id,
                                                 .epoch = sr->epoch,
                                                 .connection = caller->serial,
                                                 .has_durable_locks = config->has_durable_locks,
                                                 .is_acknowledging = sr->has_acks };
        error = share_sessions_enter(share_service_sessions(sr->broker->shares), &request, session);
    }
    return (struct share_error){ error, session_error_text(error) };
}

int32_t share_request_lock_timeout_ms(const struct share_request *sr)
{
    return (int32_t)cluster_group_config(sr->broker->cluster, sr->group_id)
        ->record_lock_duration_ms;
}

/* ---- the table of partitions ---- */

bool share_request_reserve_parts(struct share_request *sr, size_t n)
{
    sr->parts = arena_array(&sr->request->arena, n, sizeof *sr->parts);
    return sr->parts != NULL;
}

struct share_part *share_request_add_part(struct share_request *sr, struct uuid topic_id,
                                          int32_t index)
{
    struct share_part *part = &sr->parts[sr->parts_n++];
    part->key = (struct share_topic_partition){ .topic_id = topic_id, .index = index };
    part->owner = sr;
    part->leader_id = part->leader_epoch = -1;
    return part;
}

static void merge(struct share_part *into, const struct share_part *from)
{
    into->is_named |= from->is_named;
    into->is_fetched |= from->is_fetched;
    if (from->acks.n == 0) return;
    if (into->acks.n > 0)
        into->ack_error = (struct share_error){
            KAFKA_INVALID_REQUEST,
            "The request has two lists of acknowledgements for the partition."
        };
    into->acks = from->acks;
}

void share_request_sort_parts(struct share_request *sr)
{
    qsort(sr->parts, sr->parts_n, sizeof *sr->parts, share_topic_partition_compare);
    size_t kept = 0;
    for (size_t i = 0; i < sr->parts_n; i++) {
        if (kept > 0 && share_topic_partition_compare(&sr->parts[kept - 1], &sr->parts[i]) == 0)
            merge(&sr->parts[kept - 1], &sr->parts[i]);
        else
            sr->parts[kept++] = sr->parts[i];
    }
    sr->parts_n = kept;
}

struct share_delivery *share_part_find(struct share_part *part, struct target *t,
                                       struct share_error *error)
{
    struct share_request *sr = part->owner;
    *t = (struct target){ .error = target_authorize(sr->request, ACL_OP_READ, SLICE_NULL,
                                                    part->key.topic_id) };
    if (t->error == KAFKA_NONE)
        target_find(sr->broker, SLICE_NULL, part->key.topic_id, part->key.index, -1, t);
    if (t->error == KAFKA_NOT_LEADER_OR_FOLLOWER)
        target_leader(t, -1, &part->leader_id, &part->leader_epoch);
    *error = (struct share_error){ t->error, NULL };
    if (t->error != KAFKA_NONE) return NULL;
    struct share_delivery *d = share_delivery_find(t->hosted, sr->group_id);
    if (d == NULL)
        *error = (struct share_error){ KAFKA_UNKNOWN_TOPIC_OR_PARTITION,
                                       "The share group has no state in this partition. Join the "
                                       "group, or reset its offsets." };
    return d;
}

uint32_t share_request_endpoints(struct share_request *sr, struct share_endpoint **out)
{
    const struct caller *caller = sr->request->caller;
    uint32_t n = 0;
    *out = NULL;
    for (size_t i = 0; caller != NULL && i < sr->parts_n; i++) {
        const struct cluster_broker *b =
            cluster_broker(sr->broker->cluster, sr->parts[i].leader_id);
        const struct cluster_listener *l = b != NULL ? cluster_listener(b, caller->listener) : NULL;
        uint32_t known = 0;
        while (l != NULL && known < n && (*out)[known].node_id != b->node_id) known++;
        if (l == NULL || known < n) continue;
        if (*out == NULL) *out = arena_array(&sr->request->arena, sr->parts_n, sizeof **out);
        if (*out == NULL) break;
        l = advertised_listener(sr->request, b->node_id, l);
        (*out)[n++] = (struct share_endpoint){
            .node_id = b->node_id,
            .port = l->port,
            .host = slice_of_text(l->host),
            .rack = b->rack[0] != '\0' ? slice_of_text(b->rack) : SLICE_NULL,
        };
    }
    return n;
}

/* ---- acknowledgements ---- */

static void on_commit_ended(struct share_commit *commit, enum status result)
{
    struct share_part *part = CONTAINER_OF(commit, struct share_part, commit);
    struct share_request *sr = part->owner;
    part->is_committing = false;
    if (result != STATUS_OK && part->is_confirmed_by_commit)
        part->fetch_error = (struct share_error){ KAFKA_NOT_LEADER_OR_FOLLOWER, NULL };
    if (result != STATUS_OK)
        part->ack_error = (struct share_error){
            KAFKA_NOT_LEADER_OR_FOLLOWER,
            "The broker lost the partition's leadership. The records may be delivered again."
        };
    if (--sr->commits_running == 0) env_defer(sr->broker->env, &sr->resume, sr->on_committed);
}

static void add_to_sum(struct share_acks acks, struct share_pace_acks *sum)
{
    sum->accepted += share_acks_count(acks, SHARE_ACK_ACCEPT);
    sum->released += share_acks_count(acks, SHARE_ACK_RELEASE);
    sum->failed +=
        share_acks_count(acks, SHARE_ACK_RELEASE) + share_acks_count(acks, SHARE_ACK_REJECT);
    sum->has_renewed |= share_acks_count(acks, SHARE_ACK_RENEW) > 0;
}

static void acknowledge(struct share_part *part, uint64_t holder_id, struct share_pace_acks *sum)
{
    struct target t;
    struct share_delivery *d = share_part_find(part, &t, &part->ack_error);
    const char *fault = share_acks_fault(part->acks, part->owner->may_renew);
    if (fault != NULL && t.error != KAFKA_TOPIC_AUTHORIZATION_FAILED)
        part->ack_error = (struct share_error){ KAFKA_INVALID_REQUEST, fault };
    if (fault == NULL) add_to_sum(part->acks, sum);
    if (part->ack_error.code != KAFKA_NONE) return;
    part->commit.cb = on_commit_ended;
    struct share_ack_result result = share_acknowledge(d, holder_id, part->acks, &part->commit);
    part->ack_error = (struct share_error){ result.error, result.message };
    part->is_committing = result.is_committing;
    part->owner->commits_running += result.is_committing;
    sum->is_late |= result.error != KAFKA_NONE;
}

void share_request_acknowledge(struct share_request *sr, struct share_session *session)
{
    struct share_pace_acks sum = { 0 };
    for (size_t i = 0; i < sr->parts_n; i++) {
        struct share_part *part = &sr->parts[i];
        part->acks.is_from_cli = slice_has_prefix(session->member_id, CLI_MEMBER_PREFIX);
        if (part->acks.n > 0 && part->ack_error.code == KAFKA_NONE)
            acknowledge(part, session->holder_id, &sum);
    }
    share_suspicion_acknowledge(&session->suspicion, sum.accepted, sum.released);
    if (sr->has_acks)
        share_pace_acknowledge(&session->pace,
                               cluster_group_config(sr->broker->cluster, sr->group_id), sum,
                               env_now_ms(sr->broker->env));
    if (sr->epoch == SHARE_EPOCH_CLOSE)
        share_sessions_end(share_service_sessions(sr->broker->shares), session,
                           SHARE_SESSION_CLOSED);
}
