/* Queue serves the HTTP clients of a queue at the leader of one partition:
 *
 * 1. Check the request, the ACLs and the leadership.
 * 2. Unless the group's state is known to be final, ask its coordinator to open the queue.
 * 3. Carry out the action. Whenever that has to wait, the request starts again at step 1.
 * 4. Wait until what was written has committed. If nothing was, confirm the leadership instead.
 * 5. Respond.
 *
 * If leadership is lost, the response is NOT_LEADER_OR_FOLLOWER, and the caller repeats the request
 * at the next leader. If the caller has gone by step 5, its new leases end at once. */
#include <inttypes.h>

#include "broker/coordinator/leader_channel.h"
#include "broker/handlers/fetch_budget.h"
#include "broker/handlers/handlers.h"
#include "broker/handlers/queue_open.h"
#include "broker/handlers/target.h"
#include "broker/handlers/transfers.h"
#include "broker/share/share_counts.h"
#include "broker/share/share_delay.h"
#include "broker/share/share_delete.h"
#include "broker/share/share_limits.h"
#include "broker/share/share_service.h"
#include "broker/share/share_survey.h"
#include "broker/share/share_trim.h"
#include "common/rpc/throttle.h"

enum {
    RESPONSE_BYTES_MAX = 2 << 20, /* the first batch may be larger */
    TRIM_BYTES_MIN = 16 << 10,    /* sending less is cheaper than a job that trims it */
    OPEN_TIMEOUT_MS = 5000,
    OPEN_RETRY_MS = 50,
    READ_TIMEOUT_MS = 5000,
    BUSY_RETRY_MS = 5,
};

struct queue_call {
    struct request *request;
    struct broker *broker;
    struct queue_request q;
    struct queue_response response;
    uint64_t started_ms;
    struct env_deferred resume;
    struct env_timer timer;
    size_t running;  /* operations below whose callbacks are outstanding */
    bool is_decided; /* step 3 is over */
    struct leader_call open;
    bool is_opened, has_surveyed;
    struct share_poll poll; /* a receive or a count uses its watch while the log is read */
    struct share_acquired leased;
    struct share_trim trim;
    struct share_commit commit;
    struct partition_confirm confirm;
    int64_t purge_end_offset; /* -1 until the purge begins */
};

static void on_resume(struct env_deferred *d);

static void resume_soon(struct queue_call *c)
{
    env_defer(c->broker->env, &c->resume, on_resume);
}

static void on_timer(struct env_timer *t)
{
    resume_soon(CONTAINER_OF(t, struct queue_call, timer));
}

static void on_woken(struct partition_watch *w)
{
    resume_soon(CONTAINER_OF(w, struct queue_call, poll.watch));
}

static void on_gone(struct request *r)
{
    resume_soon(r->user);
}

static void resume_after(struct queue_call *c, uint64_t delay_ms)
{
    env_timer_start(c->broker->env, &c->timer, delay_ms, on_timer);
}

static uint64_t time_left_ms(const struct queue_call *c, uint64_t timeout_ms)
{
    uint64_t age_ms = env_now_ms(c->broker->env) - c->started_ms;
    return age_ms < timeout_ms ? timeout_ms - age_ms : 0;
}

static void decide(struct queue_call *c, enum kafka_error error)
{
    c->is_decided = true;
    c->response.error_code = (int16_t)error;
}

static bool names_group(const struct queue_call *c)
{
    return c->q.action == QUEUE_ACTION_PURGE_GROUP ||
           (c->q.action == QUEUE_ACTION_DELETE_MESSAGE && c->q.group_id.n > 0);
}

static struct slice group_of(const struct queue_call *c, const struct target *t)
{
    return names_group(c) ? c->q.group_id : slice_of_text(t->topic->config.queue_group);
}

/* ---- step 5 ---- */

static const char *text_of(int16_t error)
{
    static const struct {
        enum kafka_error error;
        const char *text;
    } texts[] = {
        { KAFKA_INVALID_REQUEST, "A request can name 1 to 1000 records, hide them for at most 12 "
                                 "hours, and wait for at most a minute." },
        { KAFKA_INVALID_TOPIC,
          "The topic is not a queue, because it lacks " TOPIC_QUEUE_GROUP "." },
        { KAFKA_POLICY_VIOLATION,
          "The queue is a mirror's copy, or fenced by a switch. Promote or unfence it first." },
        { KAFKA_COORDINATOR_NOT_AVAILABLE, "The queue's share group is not ready. Try again." },
        { KAFKA_GROUP_ID_NOT_FOUND, TOPIC_QUEUE_GROUP " names a group that is not a share group." },
        { KAFKA_GROUP_MAX_SIZE_REACHED, "The partition or the coordinator has no room for the "
                                        "queue's share group. Delete unused groups." },
    };
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        if ((int16_t)texts[i].error == error) return texts[i].text;
    return NULL;
}

static void take_back_leases(struct queue_call *c)
{
    struct target t;
    target_find(c->broker, SLICE_NULL, c->q.topic_id, c->q.partition, -1, &t);
    struct share_delivery *d =
        t.error == KAFKA_NONE ? share_delivery_find(t.hosted, group_of(c, &t)) : NULL;
    if (d != NULL) share_queue_take_back(d, c->q.attempt_id, &c->response.messages);
    decide(c, KAFKA_NOT_LEADER_OR_FOLLOWER);
}

static struct records batches_of(const struct queue_call *c)
{
    return (struct records){ .at = c->leased.batches, .n = (uint32_t)c->leased.batches_n };
}

static void respond(struct queue_call *take_c)
{
    struct queue_response *a = &take_c->response;
    struct request *r = take_c->request;
    if (a->error_code == KAFKA_NONE && a->messages.n > 0 && r->caller == NULL &&
        !take_c->leased.is_repeated)
        take_back_leases(take_c);
    if (a->error_code != KAFKA_NONE) a->messages.n = a->results.n = 0;
    if (a->messages.n > 0) {
        a->batches = batches_of(take_c);
        transfer_count(take_c->broker, r, SLICE_NULL,
                       &(struct activity_transfer){ ACTIVITY_READ, take_c->q.topic_id,
                                                    take_c->q.partition,
                                                    .size_bytes = records_size_bytes(&a->batches) },
                       0);
    }
    a->error_message = slice_of_text(text_of(a->error_code));
    struct writer w;
    request_encode_response(r, &w, a);
    share_acquired_close(&take_c->leased);
    env_defer_cancel(&take_c->resume);
    request_answer(r, &w);
}

/* ---- step 4 ---- */

static void end_operation(struct queue_call *c, enum status result)
{
    if (result != STATUS_OK) decide(c, KAFKA_NOT_LEADER_OR_FOLLOWER);
    c->running--;
    resume_soon(c);
}

static void on_committed(struct share_commit *commit, enum status result)
{
    end_operation(CONTAINER_OF(commit, struct queue_call, commit), result);
}

static void on_confirmed(struct partition_confirm *confirm, enum status result)
{
    end_operation(CONTAINER_OF(confirm, struct queue_call, confirm), result);
}

static void on_trimmed(struct share_trim *trim)
{
    end_operation(CONTAINER_OF(trim, struct queue_call, trim), STATUS_OK);
}

static void proceed(struct queue_call *c, const struct target *t, struct share_delivery *d,
                    enum share_queue_progress progress)
{
    if (progress == SHARE_QUEUE_BUSY) {
        resume_after(c, BUSY_RETRY_MS);
        return;
    }
    decide(c, KAFKA_NONE);
    c->running++;
    if (progress == SHARE_QUEUE_WRITTEN)
        share_delivery_await(d, &c->commit);
    else
        partition_confirm_start(t->hosted, &c->confirm);
}

static void trim_batches(struct queue_call *c)
{
    struct records batches = batches_of(c);
    if (records_size_bytes(&batches) < TRIM_BYTES_MIN || !share_trim_is_useful(&c->leased)) return;
    c->trim = (struct share_trim){ .acquired = &c->leased,
                                   .account = &c->broker->node.account,
                                   .cb = on_trimmed };
    c->running++;
    share_trim_start(share_service_jobs(c->broker->shares), &c->trim);
}

/* ---- step 3 ---- */

static struct share_budget budget_of(const struct queue_call *c)
{
    const struct account *account = &c->broker->node.account;
    struct fetch_budget memory = { .limit_bytes = account->limit_bytes,
                                   .used_bytes = account->used_bytes };
    int64_t quota_bytes = request_fetch_bytes_max(c->request);
    int64_t bytes = (int64_t)fetch_budget_share(&memory);
    if (bytes > RESPONSE_BYTES_MAX) bytes = RESPONSE_BYTES_MAX;
    bool has_room = fetch_budget_admits(&memory, MIB(1));
    return (struct share_budget){ .records = quota_bytes > 0 ? c->q.max_records : 0,
                                  .bytes = bytes < quota_bytes ? bytes : quota_bytes,
                                  .may_read_disk = has_room,
                                  .may_download = has_room };
}

static void receive(struct queue_call *c, const struct target *t, struct share_delivery *d)
{
    struct share_budget budget = budget_of(c);
    enum status s = share_queue_receive(d, &c->q, &budget, &c->leased);
    uint64_t left_ms = time_left_ms(c, READ_TIMEOUT_MS);
    if (budget.has_records) {
        share_queue_list(d, &c->leased, &c->response.messages);
        proceed(c, t, d, SHARE_QUEUE_WRITTEN);
        trim_batches(c);
    } else if (s == STATUS_OK) {
        c->response.is_full = share_queue_has_too_many_in_flight(d);
        decide(c, KAFKA_NONE);
    } else if (s != STATUS_NOT_READY && s != STATUS_BUSY) {
        decide(c, kafka_error_of(s, false));
    } else if (left_ms == 0) {
        decide(c, KAFKA_NONE);
    } else {
        if (s == STATUS_NOT_READY) share_delivery_watch(d, &c->poll.watch);
        resume_after(c, s == STATUS_BUSY ? BUSY_RETRY_MS : left_ms);
    }
}

static void wait_for_work(struct queue_call *c, struct share_delivery *d)
{
    uint64_t left_ms = time_left_ms(c, (uint64_t)c->q.max_wait_ms);
    if (!c->poll.has_work) share_poll_start(d, &c->poll);
    if (!c->poll.has_work && left_ms > 0) {
        resume_after(c, left_ms);
        return;
    }
    partition_unwatch(&c->poll.watch);
    c->response.has_work = c->poll.has_work;
    decide(c, KAFKA_NONE);
}

/* SQS has no state for a failed message. It cannot be received, so it counts as in flight. */
static void count(struct queue_call *c, const struct target *t, struct share_delivery *d)
{
    if (d != NULL && !c->has_surveyed) {
        c->has_surveyed = true;
        if (!share_survey_start(d, SHARE_SURVEY_REQUEST_BYTES, &c->poll.watch)) {
            resume_after(c, SHARE_SURVEY_WAIT_MS);
            return;
        }
    }
    if (d != NULL && share_delay_is_searching(d) && time_left_ms(c, SHARE_SURVEY_WAIT_MS) > 0) {
        resume_after(c, BUSY_RETRY_MS);
        return;
    }
    struct share_counts counts =
        d != NULL ? share_counts_of(d) : share_counts_without_state(t->hosted);
    c->response.available = counts.waiting;
    c->response.delayed = counts.delayed;
    c->response.in_flight = counts.in_flight + counts.failed;
    proceed(c, t, d, SHARE_QUEUE_UNCHANGED);
}

/* A change is audited when it begins, because it may take effect even if the response is an error. */
static void audit(struct queue_call *c, const struct target *t, const char *what)
{
    const char *detail =
        arena_printf(&c->request->arena, "%s %s-%d", what, t->topic->name, c->q.partition);
    request_audit_resource(c->request, (struct acl_resource){ ACL_RESOURCE_GROUP, group_of(c, t) },
                           (struct audit_event){ .detail = detail,
                                                 .topic = slice_of_text(t->topic->name) });
}

static void purge(struct queue_call *c, const struct target *t, struct share_delivery *d)
{
    if (c->purge_end_offset < 0) {
        c->purge_end_offset = (int64_t)t->facts.high_watermark;
        if (c->q.items.n > 0 && c->q.items.at->lease.offset < c->purge_end_offset)
            c->purge_end_offset = c->q.items.at->lease.offset;
        audit(c, t, "purge");
    }
    proceed(c, t, d, share_queue_purge(d, c->purge_end_offset));
}

static void delete_message(struct queue_call *c, const struct target *t, struct share_delivery *d)
{
    int64_t offset = c->q.items.at->lease.offset;
    enum share_queue_progress progress = share_delete(d, offset, &c->response.results.at->outcome);
    bool has_deleted = progress == SHARE_QUEUE_WRITTEN;
    if (has_deleted)
        audit(c, t, arena_printf(&c->request->arena, "delete offset %" PRId64 " of", offset));
    proceed(c, t, d, progress);
}

static void act(struct queue_call *c, const struct target *t, struct share_delivery *d)
{
    switch (c->q.action) {
    case QUEUE_ACTION_RECEIVE: receive(c, t, d); break;
    case QUEUE_ACTION_DELETE:
    case QUEUE_ACTION_CHANGE_VISIBILITY:
        proceed(c, t, d, share_queue_change(d, &c->q, c->response.results.at));
        break;
    case QUEUE_ACTION_TAKE_BACK: proceed(c, t, d, share_queue_take_back_attempt(d, &c->q)); break;
    case QUEUE_ACTION_WAIT: wait_for_work(c, d); break;
    case QUEUE_ACTION_COUNT: count(c, t, d); break;
    case QUEUE_ACTION_PURGE:
    case QUEUE_ACTION_PURGE_GROUP: purge(c, t, d); break;
    case QUEUE_ACTION_DELETE_MESSAGE: delete_message(c, t, d); break;
    }
}

/* ---- step 2 ---- */

static void on_opened(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct queue_call *c = CONTAINER_OF(call, struct queue_call, open);
    bool is_lasting = error == KAFKA_GROUP_ID_NOT_FOUND || error == KAFKA_GROUP_MAX_SIZE_REACHED;
    c->is_opened = error == KAFKA_NONE;
    if (!c->is_opened) decide(c, is_lasting ? error : KAFKA_COORDINATOR_NOT_AVAILABLE);
    end_operation(c, STATUS_OK);
}

static void open_queue(struct queue_call *c, const struct target *t)
{
    struct queue_open_call body = { group_of(c, t), c->q.topic_id, c->q.partition };
    c->open =
        (struct leader_call){ .timeout_ms = time_left_ms(c, OPEN_TIMEOUT_MS), .cb = on_opened };
    if (c->open.timeout_ms == 0)
        decide(c, KAFKA_COORDINATOR_NOT_AVAILABLE);
    else if (queue_open_start(c->request, &c->open, &body))
        c->running++;
    else
        resume_after(c, OPEN_RETRY_MS);
}

/* A count creates missing state for a user who could receive, so that a new queue is then
 * independent of the controllers. */
static bool needs_opening(const struct queue_call *c, const struct target *t,
                          const struct share_delivery *d)
{
    if (names_group(c)) return false;
    if (c->q.action != QUEUE_ACTION_COUNT) return d == NULL || !share_queue_is_open(d);
    return d == NULL && partition_check_writable(t->hosted) == STATUS_OK &&
           request_may_quietly(c->request, ACL_OP_READ, ACL_RESOURCE_GROUP, group_of(c, t)) &&
           request_may_quietly(c->request, ACL_OP_READ, ACL_RESOURCE_TOPIC,
                               slice_of_text(t->topic->name));
}

/* ---- step 1 ---- */

/* Frameworks and autoscalers count with the permissions of a sender, which has none on the group. */
static bool counts_as_sender(const struct queue_call *c, const struct target *t)
{
    return c->q.action == QUEUE_ACTION_COUNT &&
           !request_may_quietly(c->request, ACL_OP_DESCRIBE, ACL_RESOURCE_GROUP, group_of(c, t)) &&
           request_may_quietly(c->request, ACL_OP_WRITE, ACL_RESOURCE_TOPIC,
                               slice_of_text(t->topic->name));
}

static enum kafka_error check(const struct queue_call *c, struct target *t)
{
    enum acl_operation operation =
        c->q.action == QUEUE_ACTION_COUNT ? ACL_OP_DESCRIBE : ACL_OP_READ;
    if (c->request->caller == NULL) return KAFKA_NOT_LEADER_OR_FOLLOWER;
    enum kafka_error error = target_authorize(c->request, operation, SLICE_NULL, c->q.topic_id);
    if (error != KAFKA_NONE) return error;
    target_find(c->broker, SLICE_NULL, c->q.topic_id, c->q.partition, -1, t);
    if (t->error != KAFKA_NONE) return t->error;
    if (group_of(c, t).n == 0 || t->topic->is_internal) return KAFKA_INVALID_TOPIC;
    if (!counts_as_sender(c, t) && !request_may_group(c->request, operation, group_of(c, t)))
        return KAFKA_GROUP_AUTHORIZATION_FAILED;
    /* A mirror keeps resetting the group to the source's offsets. */
    enum status writable = partition_check_writable(t->hosted);
    if (writable == STATUS_OK || c->q.action == QUEUE_ACTION_COUNT) return KAFKA_NONE;
    return writable == STATUS_DENIED ? KAFKA_POLICY_VIOLATION : KAFKA_COORDINATOR_NOT_AVAILABLE;
}

static void attempt(struct queue_call *c)
{
    struct target t = { 0 };
    enum kafka_error error = check(c, &t);
    if (error != KAFKA_NONE) {
        decide(c, error);
        return;
    }
    struct share_delivery *d = share_delivery_find(t.hosted, group_of(c, &t));
    if (d != NULL && c->is_opened) share_queue_open(d);
    c->is_opened = false;
    if (d == NULL && names_group(c)) {
        decide(c, KAFKA_COORDINATOR_NOT_AVAILABLE);
    } else if (!needs_opening(c, &t, d)) {
        act(c, &t, d);
    } else if (c->q.action == QUEUE_ACTION_WAIT) { /* the receive that follows opens the queue */
        c->response.has_work = true;
        decide(c, KAFKA_NONE);
    } else {
        open_queue(c, &t);
    }
}

static void on_resume(struct env_deferred *d)
{
    struct queue_call *c = CONTAINER_OF(d, struct queue_call, resume);
    env_timer_stop(c->broker->env, &c->timer);
    partition_unwatch(&c->poll.watch);
    if (!c->is_decided && c->running == 0) attempt(c);
    if (c->is_decided && c->running == 0) respond(c);
}

static bool is_within(int32_t value, int32_t min, int32_t max)
{
    return value >= min && value <= max;
}

static bool is_valid(const struct queue_request *q)
{
    bool wants_records = q->action == QUEUE_ACTION_RECEIVE || q->action == QUEUE_ACTION_WAIT;
    for (uint32_t i = 0; i < q->items.n; i++)
        if (!is_within(q->items.at[i].visibility_ms, 0, SHARE_LEASE_MS_MAX)) return false;
    if (q->action == QUEUE_ACTION_DELETE_MESSAGE && q->items.n != 1) return false;
    bool purges = q->action == QUEUE_ACTION_PURGE || q->action == QUEUE_ACTION_PURGE_GROUP;
    if (purges && q->items.n > 0 && q->items.at->lease.offset < 0) return false;
    return q->items.n <= SHARE_QUEUE_RECORDS_MAX &&
           is_within(q->max_records, wants_records ? 1 : 0, SHARE_QUEUE_RECORDS_MAX) &&
           is_within(q->visibility_ms, 0, SHARE_LEASE_MS_MAX) &&
           is_within(q->max_wait_ms, 0, SHARE_POLL_MS_MAX);
}

static bool reserve_response(struct queue_call *c)
{
    struct queue_response *a = &c->response;
    struct arena *arena = &c->request->arena;
    a->messages.at = arena_array(arena, (size_t)c->q.max_records + 1, sizeof *a->messages.at);
    return a->messages.at != NULL && queue_result_array_init(&a->results, arena, c->q.items.n);
}

void handle_queue(struct request *take_r)
{
    struct queue_call *c = arena_alloc(&take_r->arena, sizeof *c);
    const struct queue_request *q = REQUEST_DECODED(take_r, queue);
    *c = (struct queue_call){ .request = take_r,
                              .broker = broker_of(take_r),
                              .q = *q,
                              .started_ms = env_now_ms(broker_of(take_r)->env),
                              .poll = { .watch.cb = on_woken, .max_records = q->max_records },
                              .commit.cb = on_committed,
                              .confirm.cb = on_confirmed,
                              .purge_end_offset = -1 };
    queue_response_init(&c->response);
    if (!is_valid(q)) {
        decide(c, KAFKA_INVALID_REQUEST);
    } else if (!reserve_response(c)) {
        request_hang_up(take_r, "Queue request exceeds the memory limit of one request");
        return;
    }
    take_r->user = c;
    take_r->on_gone = on_gone;
    on_resume(&c->resume);
}
