/* Serves LEADER_CALL_REDRIVE. A call that starts or cancels a task proposes the entry, and is told to
 * come again until it finds that entry applied. */
#include "proto/gen/redrive_calls.h"
#include "broker/forwarding/forward_target.h"
#include "broker/partition/partition_queue.h"
#include "broker/share/redrive.h"
#include "broker/share/share_counts.h"
#include "broker/share/share_impl.h"

enum { FINISHED_BITMAP_BYTES = 2048 };

static enum kafka_error start(struct partition *p, const struct redrive_task *task,
                              struct slice choice)
{
    struct share_partition *sp = partition_extension_attach(p, EXTENSION_SHARE);
    enum status writable = partition_check_writable(p);
    const struct redrive_task *running = redrive_running(sp->redrive);
    /* A redrive of all dead letters must not take a running one of chosen letters for its own. */
    if (running != NULL && sp->redrive->has_choice && slice_is_null(choice))
        return KAFKA_CONCURRENT_TRANSACTIONS;
    if (redrive_find(sp->redrive, task->id) != NULL) return KAFKA_NONE;
    if (running != NULL) return KAFKA_CONCURRENT_TRANSACTIONS;
    if (writable == STATUS_DENIED) return KAFKA_POLICY_VIOLATION;
    if (writable == STATUS_OK) redrive_propose(sp, task, choice);
    return LEADER_REPLY_RETRY;
}

static enum kafka_error cancel(struct share_partition *sp, struct uuid id)
{
    const struct redrive_task *running = sp != NULL ? redrive_running(sp->redrive) : NULL;
    if (running == NULL || !uuid_equal(running->id, id)) return KAFKA_NONE;
    struct redrive_task task = *running;
    task.status = REDRIVE_STATUS_CANCELLED;
    redrive_propose(sp, &task, SLICE_NULL);
    return LEADER_REPLY_RETRY;
}

static enum kafka_error consider_offer(const struct share_service *s, struct partition *p,
                                       struct slice addressee)
{
    if (addressee.n > 0 && !share_reader_has_addressee(p, addressee))
        return KAFKA_GROUP_ID_NOT_FOUND;
    bool has_room = partition_check_writable(p) == STATUS_OK && partition_queue_takes_new_work(p) &&
                    !forward_target_is_disk_nearly_full(s->opts.forwarder);
    return has_room ? KAFKA_NONE : KAFKA_STORAGE_ERROR;
}

static struct buf *encode_reply(const struct partition *p, const struct partition_facts *facts,
                                const struct redrive_call *call)
{
    const struct share_partition *sp = partition_extension(p, EXTENSION_SHARE);
    struct redrive_task tasks[REDRIVE_TASKS_MAX];
    uint8_t finished[FINISHED_BITMAP_BYTES] = { 0 };
    bool wants_finished = call->action == REDRIVE_ACTION_FIND_FINISHED;
    struct redrive_reply reply = { .tasks.at = tasks,
                                   .end_offset = (int64_t)facts->last_stable_offset,
                                   .unfinished = share_counts_dead_letters(p),
                                   .finished =
                                       slice_of(finished, wants_finished ? sizeof finished : 0) };
    const struct redrive *rd = sp != NULL ? sp->redrive : NULL;
    for (size_t i = 0; rd != NULL && i < rd->tasks_n; i++) {
        struct redrive_task *task = &tasks[reply.tasks.n++];
        *task = rd->tasks[i];
        task->owner = slice_of_text("");
        if (task->status == REDRIVE_STATUS_CANCELLED && redrive_has_open_intent(rd, &task->id))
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
    struct slice choice = redrive_read_choice(&r);
    struct partition_facts facts;
    partition_facts(p, &facts);
    enum kafka_error error = KAFKA_NONE;
    if (!reader_ok(&r) || call.from_offset < 0 || call.from_offset > INT64_MAX / 2)
        error = KAFKA_INVALID_REQUEST;
    else if (!facts.is_serving || facts.is_closing_committed)
        error = LEADER_REPLY_RETRY;
    else if (call.action == REDRIVE_ACTION_START)
        error = start(p, &call.task, choice);
    else if (call.action == REDRIVE_ACTION_CANCEL)
        error = cancel(partition_extension(p, EXTENSION_SHARE), call.task.id);
    else if (call.action == REDRIVE_ACTION_OFFER)
        error = consider_offer(service, p, call.task.group_id);
    bool has_body = error == KAFKA_NONE && call.action != REDRIVE_ACTION_OFFER;
    leader_reply(caller, error, has_body ? encode_reply(p, &facts, &call) : NULL);
}
