/* Serves LEADER_CALL_REDRIVE. A call that starts or cancels a task proposes the entry, and is told to
 * come again until it finds that entry applied. An offer or a deletion may have to wait for a scan of
 * the log, or for a check of the leadership, and is then served again from the beginning. */
#include "proto/gen/redrive_calls.h"

#include <stdlib.h>

#include "broker/forwarding/forward_state.h"
#include "broker/forwarding/forward_target.h"
#include "broker/partition/partition_queue.h"
#include "broker/share/redrive.h"
#include "broker/share/share_counts.h"
#include "broker/share/share_impl.h"

enum { FINISHED_BITMAP_BYTES = 2048 };

struct served_redrive {
    const struct share_service *service;
    struct partition *partition;
    struct leader_caller caller;
    struct buf *body;
    struct redrive_call call;
    struct slice choice;
    struct offset_set originals; /* that an offer names */
    struct redrive_scan *scan;
    struct partition_confirm confirm;
    bool is_confirmed;
    struct share_commit commit;
};

static void serve(void *served);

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

static void finish(struct served_redrive *take_c, enum kafka_error error, struct buf *take_reply)
{
    leader_reply(take_c->caller, error, take_reply);
    redrive_scan_free(take_c->scan);
    offset_set_close(&take_c->originals);
    buf_unref(take_c->body);
    partition_release(take_c->partition);
    free(take_c);
}

static void finish_with_tasks(struct served_redrive *take_c, enum kafka_error error)
{
    struct partition_facts facts;
    partition_facts(take_c->partition, &facts);
    finish(take_c, error,
           error == KAFKA_NONE ? encode_reply(take_c->partition, &facts, &take_c->call) : NULL);
}

/* False if the call waits for the scan, or has ended. */
static bool has_scanned(struct served_redrive *c, int64_t offset, const struct offset_set *wanted)
{
    if (c->scan == NULL)
        c->scan = redrive_scan_start(partition_extension_attach(c->partition, EXTENSION_SHARE),
                                     offset, wanted, serve, c);
    if (c->scan->is_loading) return false;
    if (c->scan->end_offset > offset) return true;
    finish(c, LEADER_REPLY_RETRY, NULL);
    return false;
}

/* ---- offers ---- */

static enum kafka_error check_offer(const struct served_redrive *c)
{
    struct partition *p = c->partition;
    struct slice group_id = share_reader_group_of(p, c->call.task.group_id);
    if (c->call.task.group_id.n > 0 && !share_is_queue_group(p, group_id) &&
        share_delivery_find(p, group_id) == NULL)
        return KAFKA_GROUP_ID_NOT_FOUND;
    bool has_room = partition_check_writable(p) == STATUS_OK && partition_queue_takes_new_work(p) &&
                    !forward_target_is_disk_nearly_full(c->service->opts.forwarder);
    return has_room ? KAFKA_NONE : KAFKA_STORAGE_ERROR;
}

/* A record stays archiving until its dead letter has arrived, so any other state came later. */
static struct offset_set unfinished_originals(const struct served_redrive *c)
{
    const struct share_delivery *d =
        share_delivery_find(c->partition,
                            share_reader_group_of(c->partition, c->call.task.group_id));
    struct offset_set unfinished = { 0 };
    for (size_t i = 0; d != NULL && i < c->originals.n; i++) {
        for (uint64_t offset = c->originals.at[i].first; offset < c->originals.at[i].end;
             offset++) {
            const struct share_range *range = share_group_range_at(d->state, (int64_t)offset);
            if (range != NULL && !share_outcome_is_archiving(range->outcome))
                offset_set_append(&unfinished, offset, offset + 1);
        }
    }
    return unfinished;
}

static struct slice bytes_of(const struct buf *b)
{
    return b != NULL ? buf_slice(b) : slice_of_text("");
}

static struct buf *encode_offer_reply(const struct served_redrive *c)
{
    struct offset_set offsets = unfinished_originals(c);
    struct buf *unfinished = offset_set_encode(&offsets, UINT64_MAX, SIZE_MAX);
    struct buf *looked_up =
        offset_set_encode(&c->originals,
                          c->scan != NULL ? (uint64_t)c->scan->end_offset : UINT64_MAX, SIZE_MAX);
    struct buf *originals = c->scan != NULL ? writer_finish_buf(&c->scan->originals) : NULL;
    struct redrive_offer_reply reply = { .forwarder_id = forwarder_producer_id(c->partition),
                                         .unfinished = bytes_of(unfinished),
                                         .looked_up = bytes_of(looked_up),
                                         .originals = bytes_of(originals) };
    struct writer w;
    writer_init(&w, NULL);
    redrive_offer_reply_encode(&w, 0, &reply);
    buf_unref(originals);
    buf_unref(looked_up);
    buf_unref(unfinished);
    offset_set_close(&offsets);
    return writer_finish_buf(&w);
}

static void on_confirmed(struct partition_confirm *confirm, enum status result)
{
    struct served_redrive *c = CONTAINER_OF(confirm, struct served_redrive, confirm);
    c->is_confirmed = result == STATUS_OK;
    if (c->is_confirmed)
        serve(c);
    else
        finish(c, LEADER_REPLY_RETRY, NULL);
}

/* The lowest of the wanted originals that the log can have; UINT64_MAX if there is none. */
static uint64_t first_to_read(const struct served_redrive *c, const struct partition_facts *facts)
{
    if (c->call.action != REDRIVE_ACTION_OFFER_WITHOUT_COPIES) return UINT64_MAX;
    for (size_t i = 0; i < c->originals.n; i++) {
        uint64_t first = c->originals.at[i].first;
        if (first < facts->log_start_offset) first = facts->log_start_offset;
        if (first < c->originals.at[i].end && first < facts->last_stable_offset) return first;
    }
    return UINT64_MAX;
}

static void serve_offer(struct served_redrive *c, const struct partition_facts *facts)
{
    enum kafka_error error = check_offer(c);
    if (error != KAFKA_NONE || c->originals.n == 0) {
        finish(c, error, NULL);
    } else if (c->is_confirmed) {
        finish(c, KAFKA_NONE, encode_offer_reply(c));
    } else {
        uint64_t first = first_to_read(c, facts);
        /* A deposed leader would call a job unfinished that has failed since. */
        if (first == UINT64_MAX || has_scanned(c, (int64_t)first, &c->originals))
            partition_confirm_start(c->partition, &c->confirm);
    }
}

/* ---- deleting a dead letter ---- */

static bool is_moving(const struct partition *p, int64_t offset)
{
    for (const struct open_intent *o = NULL; (o = forwarder_next_open(p, o)) != NULL;)
        for (uint32_t i = 0; i < o->intent.n; i++)
            if (o->intent.items[i].offset == (uint64_t)offset &&
                o->intent.source == EXTENSION_SHARE && redrive_has_format(o->intent.context))
                return true;
    return false;
}

/* Other groups may share the topic, and the caller's permission is only for the named one. */
static bool has_named_letter(const struct served_redrive *c)
{
    const struct redrive_task *task = &c->call.task;
    if (c->scan->n == 0 || c->scan->letters->offset != c->call.from_offset) return false;
    const struct dead_letter_origin *o = &c->scan->letters->origin;
    if (task->source.n > 0 && !slice_equal(task->source, o->topic)) return false;
    return task->group_id.n == 0 || slice_equal(task->group_id, o->group_id) ||
           (task->source.n > 0 && o->is_of_queue);
}

static enum kafka_error check_deletion(const struct served_redrive *c,
                                       const struct share_partition *sp,
                                       const struct partition_facts *facts)
{
    int64_t offset = c->call.from_offset;
    if (partition_check_writable(c->partition) == STATUS_DENIED) return KAFKA_POLICY_VIOLATION;
    enum redrive_letter_state state = redrive_letter_state(sp, offset);
    if (partition_check_writable(c->partition) != STATUS_OK || state == REDRIVE_LETTER_IN_DOUBT ||
        redrive_is_finishing(sp) || redrive_is_submitting(sp->redrive))
        return LEADER_REPLY_RETRY;
    if (offset >= (int64_t)facts->last_stable_offset || state == REDRIVE_LETTER_FINISHED ||
        is_moving(c->partition, offset))
        return KAFKA_INVALID_RECORD_STATE;
    return redrive_can_reach(sp, offset) ? KAFKA_NONE : KAFKA_OFFSET_OUT_OF_RANGE;
}

static void on_deleted(struct share_commit *commit, enum status result)
{
    finish_with_tasks(CONTAINER_OF(commit, struct served_redrive, commit),
                      result == STATUS_OK ? KAFKA_NONE : LEADER_REPLY_RETRY);
}

static void serve_deletion(struct served_redrive *c, const struct partition_facts *facts)
{
    struct share_partition *sp = partition_extension_attach(c->partition, EXTENSION_SHARE);
    enum kafka_error error = check_deletion(c, sp, facts);
    if (error == KAFKA_NONE && !has_scanned(c, c->call.from_offset, NULL)) return;
    if (error == KAFKA_NONE && !has_named_letter(c)) error = KAFKA_INVALID_RECORD_STATE;
    if (error != KAFKA_NONE) {
        finish(c, error, NULL);
        return;
    }
    struct offset_set letter = { 0 };
    offset_set_append(&letter, (uint64_t)c->call.from_offset, (uint64_t)c->call.from_offset + 1);
    redrive_finish(sp, &letter);
    offset_set_close(&letter);
    share_writer_wait(&sp->writer, &c->commit);
}

/* ---- dispatch ---- */

static bool is_offer(enum redrive_action action)
{
    return action == REDRIVE_ACTION_OFFER || action == REDRIVE_ACTION_OFFER_WITHOUT_COPIES;
}

static void serve(void *served)
{
    struct served_redrive *c = served;
    struct partition *p = c->partition;
    struct partition_facts facts;
    partition_facts(p, &facts);
    if (!facts.is_serving || facts.is_closing_committed)
        finish(c, LEADER_REPLY_RETRY, NULL);
    else if (is_offer(c->call.action))
        serve_offer(c, &facts);
    else if (c->call.action == REDRIVE_ACTION_DELETE)
        serve_deletion(c, &facts);
    else if (c->call.action == REDRIVE_ACTION_START)
        finish_with_tasks(c, start(p, &c->call.task, c->choice));
    else if (c->call.action == REDRIVE_ACTION_CANCEL)
        finish_with_tasks(c, cancel(partition_extension(p, EXTENSION_SHARE), c->call.task.id));
    else
        finish_with_tasks(c, KAFKA_NONE);
}

void redrive_serve_call(void *service, struct partition *p, struct slice body,
                        struct leader_caller caller)
{
    struct served_redrive *c = malloc(sizeof *c);
    ASSERT(c != NULL);
    *c = (struct served_redrive){ .service = service,
                                  .partition = p,
                                  .caller = caller,
                                  .body = buf_copy(NULL, body),
                                  .confirm.cb = on_confirmed,
                                  .commit.cb = on_deleted };
    partition_hold(p);
    struct reader r = reader_of(buf_slice(c->body));
    redrive_call_decode(&r, 0, NULL, &c->call);
    c->choice = redrive_read_choice(&r);
    if (reader_ok(&r) && is_offer(c->call.action) && c->choice.n > 0)
        c->originals = offset_set_decode(c->choice);
    if (!reader_ok(&r) || c->call.from_offset < 0 || c->call.from_offset > INT64_MAX / 2 ||
        offset_set_count(&c->originals, 0, UINT64_MAX) > REDRIVE_ITEMS_MAX)
        finish(c, KAFKA_INVALID_REQUEST, NULL);
    else
        serve(c);
}
