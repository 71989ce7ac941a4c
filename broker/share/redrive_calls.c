/* Serves LEADER_CALL_REDRIVE. A call that starts or cancels a task proposes the entry, and is told to
 * come again until it finds that entry applied. */
#include "proto/gen/redrive_calls.h"
#include "broker/share/redrive.h"

enum { FINISHED_BITMAP_BYTES = 2048 };

static int64_t count_unfinished(const struct share_partition *sp,
                                const struct partition_facts *facts)
{
    int64_t start = (int64_t)facts->log_start_offset, end = (int64_t)facts->last_stable_offset;
    const struct share_delivery *keeper = sp != NULL ? redrive_keeper(sp) : NULL;
    if (keeper != NULL) {
        const struct share_window *w = &keeper->window;
        if (start < w->end_offset) start = w->end_offset;
        return (int64_t)(share_window_unfinished(w) - w->moving_n) +
               (end > start ? end - start : 0);
    }
    int64_t n = end - start;
    for (size_t i = 0; sp != NULL && sp->redrive != NULL && i < sp->redrive->moved.ranges.n; i++) {
        const struct share_range *r = &sp->redrive->moved.ranges.at[i];
        n -= r->end_offset - (r->first_offset > start ? r->first_offset : start);
    }
    return n > 0 ? n : 0;
}

static enum kafka_error start(struct partition *p, const struct redrive_task *task)
{
    struct share_partition *sp = partition_extension_attach(p, EXTENSION_SHARE);
    enum status writable = partition_check_writable(p);
    if (redrive_find(sp->redrive, task->id) != NULL) return KAFKA_NONE;
    if (redrive_running(sp->redrive) != NULL) return KAFKA_CONCURRENT_TRANSACTIONS;
    if (writable == STATUS_DENIED) return KAFKA_POLICY_VIOLATION;
    if (writable == STATUS_OK) redrive_propose(sp, task);
    return LEADER_REPLY_RETRY;
}

static enum kafka_error cancel(struct share_partition *sp, struct uuid id)
{
    const struct redrive_task *running = sp != NULL ? redrive_running(sp->redrive) : NULL;
    if (running == NULL || !uuid_equal(running->id, id)) return KAFKA_NONE;
    struct redrive_task task = *running;
    task.status = REDRIVE_STATUS_CANCELLED;
    redrive_propose(sp, &task);
    return LEADER_REPLY_RETRY;
}

static struct buf *encode_reply(const struct share_partition *sp,
                                const struct partition_facts *facts,
                                const struct redrive_call *call)
{
    struct redrive_task tasks[REDRIVE_TASKS_MAX];
    uint8_t finished[FINISHED_BITMAP_BYTES] = { 0 };
    bool wants_finished = call->action == REDRIVE_ACTION_FIND_FINISHED;
    struct redrive_reply reply = { .tasks.at = tasks,
                                   .end_offset = (int64_t)facts->last_stable_offset,
                                   .unfinished = count_unfinished(sp, facts),
                                   .finished =
                                       slice_of(finished, wants_finished ? sizeof finished : 0) };
    const struct redrive *rd = sp != NULL ? sp->redrive : NULL;
    for (size_t i = 0; rd != NULL && i < rd->tasks_n; i++) {
        struct redrive_task *task = &tasks[reply.tasks.n++];
        *task = rd->tasks[i];
        task->owner = slice_of_text("");
        if (task->status == REDRIVE_STATUS_CANCELLED && redrive_has_open_intent(rd, task->id))
            task->status = REDRIVE_STATUS_CANCELLING;
    }
    for (size_t i = 0; sp != NULL && i < 8 * reply.finished.n; i++)
        if (redrive_letter_state(sp, call->from_offset + (int64_t)i) == REDRIVE_LETTER_FINISHED)
            finished[i / 8] |= (uint8_t)(1U << i % 8);
    struct writer w;
    writer_init(&w, NULL);
    redrive_reply_encode(&w, 0, &reply);
    return writer_finish_buf(&w);
}

void redrive_serve_call(void *service, struct partition *p, struct slice body,
                        struct leader_caller caller)
{
    struct redrive_call call;
    struct reader r = reader_of(body);
    redrive_call_decode(&r, 0, NULL, &call);
    struct partition_facts facts;
    partition_facts(p, &facts);
    enum kafka_error error = KAFKA_NONE;
    if (!reader_ok(&r) || call.from_offset < 0 || call.from_offset > INT64_MAX / 2)
        error = KAFKA_INVALID_REQUEST;
    else if (!facts.is_serving || facts.is_closing_committed)
        error = LEADER_REPLY_RETRY;
    else if (call.action == REDRIVE_ACTION_START)
        error = start(p, &call.task);
    else if (call.action == REDRIVE_ACTION_CANCEL)
        error = cancel(partition_extension(p, EXTENSION_SHARE), call.task.id);
    leader_reply(caller, error,
                 error == KAFKA_NONE
                     ? encode_reply(partition_extension(p, EXTENSION_SHARE), &facts, &call)
                     : NULL);
}
