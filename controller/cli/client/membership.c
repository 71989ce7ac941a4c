#include "controller/cli/client/membership.h"

#include "common/base/assert.h"
#include "controller/cli/client/groups.h"
#include "controller/cli/client/scratch.h"
#include "proto/gen/api.h"
#include "proto/kafka_error.h"

enum { EPOCH_LEAVE = -1, REBALANCE_TIMEOUT_MS = 300000, HEARTBEAT_MS_MAX = 1000, LEAVE_MS = 3000 };

static const struct exchange heartbeat = EXCHANGE(API_CONSUMER_GROUP_HEARTBEAT, 1);
static const struct exchange offset_commit = EXCHANGE(API_OFFSET_COMMIT, 9);
static const struct exchange offset_fetch = EXCHANGE(API_OFFSET_FETCH, 7);

void membership_init(struct membership *m)
{
    struct uuid id;
    env_random(m->cli->opts->env, &id, sizeof id);
    uuid_to_text(id, m->id);
    arena_init(&m->arena, LIMIT_REQUEST_ARENA_BYTES);
}

static bool is_fenced(int16_t code)
{
    return code == KAFKA_UNKNOWN_MEMBER_ID || code == KAFKA_FENCED_MEMBER_EPOCH ||
           code == KAFKA_STALE_MEMBER_EPOCH;
}

/* ---- heartbeats ---- */

/* Errors that a retry does not cure are left to the caller, which has the broker's message. */
static int16_t heartbeat_code(const void *response)
{
    int16_t code = ((const struct consumer_group_heartbeat_response *)response)->error_code;
    return failure_is_passing(code) ? code : 0;
}

static int send_heartbeat(struct membership *m, struct consumer_group_heartbeat_response *r)
{
    struct consumer_group_heartbeat_request q;
    struct slice *names = arena_array(&m->cli->arena, m->topics.n, sizeof *names);
    ASSERT(names != NULL);
    for (size_t i = 0; i < m->topics.n; i++) names[i] = slice_of_text(m->topics.names[i]);
    consumer_group_heartbeat_request_init(&q);
    q.group_id = slice_of_text(m->group);
    q.member_id = slice_of_text(m->id);
    q.member_epoch = m->epoch;
    if (m->epoch != EPOCH_LEAVE) {
        q.rebalance_timeout_ms = REBALANCE_TIMEOUT_MS;
        q.subscribed_topic_names = (struct string_array){ .at = names, .n = (uint32_t)m->topics.n };
        q.topic_partitions = m->assignment;
    }
    struct group_question ask = { m->group, &heartbeat, &q, heartbeat_code };
    return groups_ask(m->cli, m->brokers, &ask, r, NULL);
}

static void set_assignment(struct membership *m,
                           struct consumer_group_heartbeat_topic_partitions_array given)
{
    arena_close(&m->arena);
    arena_init(&m->arena, LIMIT_REQUEST_ARENA_BYTES);
    m->assignment.at = arena_array(&m->arena, given.n, sizeof *given.at);
    m->assignment.n = given.n;
    ASSERT(m->assignment.at != NULL);
    for (uint32_t i = 0; i < given.n; i++) {
        struct int32_array from = given.at[i].partitions;
        int32_t *to = arena_array(&m->arena, from.n, sizeof *to);
        ASSERT(to != NULL);
        for (uint32_t j = 0; j < from.n; j++) to[j] = from.at[j];
        m->assignment.at[i] = given.at[i];
        m->assignment.at[i].partitions.at = to;
    }
}

static bool is_assigned(const struct membership *m,
                        struct consumer_group_heartbeat_topic_partitions_array given)
{
    for (uint32_t i = 0; i < given.n; i++) {
        struct int32_array ours = membership_partitions(m, given.at[i].topic_id);
        if (ours.n != given.at[i].partitions.n) return false;
        for (uint32_t j = 0; j < ours.n; j++)
            if (ours.at[j] != given.at[i].partitions.at[j]) return false;
    }
    return given.n == m->assignment.n;
}

static int take_response(struct membership *m, const struct consumer_group_heartbeat_response *r,
                         bool *has_changed)
{
    if (is_fenced(r->error_code) && m->epoch > 0) {
        cli_warn(m->cli, "consumer group %s dropped this member; joining again", m->group);
        set_assignment(m, (struct consumer_group_heartbeat_topic_partitions_array){ 0 });
        m->epoch = 0;
        *has_changed = true;
        return CLI_DONE;
    }
    if (r->error_code != 0)
        return cli_fail_with(m->cli, failure_of_kafka(r->error_code),
                             arena_printf(&m->cli->arena, "consumer group %s", m->group),
                             r->error_message);
    m->epoch = r->member_epoch;
    *has_changed = r->assignment != NULL && !is_assigned(m, r->assignment->topic_partitions);
    if (*has_changed) /* the next tick acknowledges it */
        set_assignment(m, r->assignment->topic_partitions);
    else
        m->heartbeat_due_ms =
            loop_now_ms(&m->cli->loop) + (r->heartbeat_interval_ms < HEARTBEAT_MS_MAX
                                              ? (uint64_t)r->heartbeat_interval_ms
                                              : HEARTBEAT_MS_MAX);
    return CLI_DONE;
}

int membership_tick(struct membership *m, bool *has_changed)
{
    struct consumer_group_heartbeat_response r;
    *has_changed = false;
    if (loop_now_ms(&m->cli->loop) < m->heartbeat_due_ms) return CLI_DONE;
    struct arena outer = scratch_begin(m->cli);
    int result = send_heartbeat(m, &r);
    if (result == CLI_DONE) result = take_response(m, &r, has_changed);
    scratch_end(m->cli, outer);
    return result;
}

int membership_keep_alive(struct membership *m, bool *is_reassigned)
{
    struct consumer_group_heartbeat_response r;
    struct arena outer = scratch_begin(m->cli);
    int result = send_heartbeat(m, &r);
    if (result == CLI_DONE) {
        if (r.error_code == 0) m->epoch = r.member_epoch;
        *is_reassigned |= r.error_code != 0 ||
                          (r.assignment != NULL && !is_assigned(m, r.assignment->topic_partitions));
        m->heartbeat_due_ms = 0;
    }
    scratch_end(m->cli, outer);
    return result;
}

struct int32_array membership_partitions(const struct membership *m, struct uuid topic_id)
{
    for (uint32_t i = 0; i < m->assignment.n; i++)
        if (uuid_equal(m->assignment.at[i].topic_id, topic_id))
            return m->assignment.at[i].partitions;
    return (struct int32_array){ 0 };
}

void membership_close(struct membership *m)
{
    struct consumer_group_heartbeat_response r;
    if (m->epoch > 0) {
        m->epoch = EPOCH_LEAVE;
        if (m->cli->timeout_ms > LEAVE_MS) m->cli->timeout_ms = LEAVE_MS;
        (void)send_heartbeat(m, &r); /* otherwise the session expires */
    }
    arena_close(&m->arena);
}

/* ---- offsets ---- */

static int16_t fetched_code(const void *response)
{
    return exchange_first_error(&offset_fetch, response).code;
}

int membership_committed(struct membership *m, struct offset_fetch_topic_array topics,
                         struct offset_fetch_topic_result_array *out)
{
    struct offset_fetch_request q = { .group_id = slice_of_text(m->group), .topics = topics };
    struct offset_fetch_response r = { 0 };
    struct group_question ask = { m->group, &offset_fetch, &q, fetched_code };
    int result = topics.n > 0 ? groups_ask(m->cli, m->brokers, &ask, &r, NULL) : CLI_DONE;
    *out = r.topics;
    bool matches = out->n == topics.n;
    for (uint32_t i = 0; result == CLI_DONE && matches && i < topics.n; i++)
        matches = slice_equal(out->at[i].name, topics.at[i].name);
    if (result != CLI_DONE || matches) return result;
    return cli_fail(m->cli, CLI_FAILED, "the broker's response does not match the request");
}

static int16_t code_unless_fenced(const void *response)
{
    int16_t code = groups_commit_code(response);
    return is_fenced(code) ? 0 : code;
}

int membership_commit(struct membership *m, struct offset_commit_topic_array topics)
{
    struct offset_commit_request q;
    struct offset_commit_response r;
    offset_commit_request_init(&q);
    q.group_id = slice_of_text(m->group);
    q.member_id = slice_of_text(m->id);
    q.generation_id_or_member_epoch = m->epoch;
    q.topics = topics;
    struct arena outer = scratch_begin(m->cli);
    struct group_question ask = { m->group, &offset_commit, &q, code_unless_fenced };
    int result = groups_ask(m->cli, m->brokers, &ask, &r, NULL);
    if (result == CLI_DONE && is_fenced(groups_commit_code(&r))) {
        cli_warn(m->cli,
                 "consumer group %s rejected a commit, so the last records will be repeated",
                 m->group);
        m->heartbeat_due_ms = 0;
    }
    scratch_end(m->cli, outer);
    return result;
}
