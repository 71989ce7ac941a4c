/* Append                                          and when it fails
 * 1 partition_append_start  in line, deadline     ended: CLOSED
 * 2 appends_drain           head of the line      not leader: NOT_LEADER. Not serving yet: stays, at
 *                                                 most PARTITION_READY_WAIT_MS. Too much uncommitted,
 *                                                 or a transfer runs: stays, looked at again when
 *                                                 something commits and every BUSY_RETRY_MS
 * 3 append_one              size, ISR, records    refused with its reason, nothing was appended. It
 *                           (partition_validate), stays at the head while a job validates it
 *                           producer
 *                           transaction            it waits aside for the coordinator, then returns
 *                           (partition_verify)     to the head
 *                           a repeat of what is    joins its waiters, or is answered with the old
 *                           known                  offset
 *                           out of order           said only by who leads for certain (on_proven)
 * 4 replica_propose         stamped, appended     DISK_FULL, NOT_LEADER: nothing was appended
 * 5 on_committed            all waiters: offset   LEADERSHIP_LOST: unknown outcome
 *                           (partition_insync)     NOT_LEADER: the successor has replaced the entry
 * 6 on_deadline             waits no more         in line: nothing was appended; in flight: unknown
 *
 * A partition validates one batch at a time. Validating its batches in parallel would need more
 * memory, and would let one partition take all threads. */
#include "broker/partition/forwarded_batch.h"
#include "broker/partition/partition_dedup.h"
#include "broker/partition/partition_impl.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/internal_topic.h"
#include "common/config/staging_topic.h"
#include "proto/internal_batch.h"

/* A transfer that comes to nothing commits nothing: whoever it held up looks again by itself. */
enum { BUSY_RETRY_MS = 20 };
/* Batches that a client sent one after the other arrive within this time. */
enum { TOGETHER_MS = 1000 };
/* And so long a client waits for the answer of one that hangs: librdkafka's socket.timeout.ms. */
enum { CLIENT_PATIENCE_MS = 60000 };

static void on_answer(struct env_deferred *d);
static void on_ready_timeout(struct env_timer *t);
static void on_busy_retry(struct env_timer *t);
static void on_proven(struct partition_confirm *proof, enum status result);
static void on_committed(struct proposal *proposal, enum status result);
static void on_deadline(struct env_timer *t);

/* ---- answers ---- */

static void leave(struct partition_append *a)
{
    env_timer_stop(a->partition->shard->env, &a->timer);
    verification_leave(a);
    list_remove(&a->node);
    partition_confirm_forget(&a->proof);
    append_validation_close(a);
    buf_unref(a->batch.buf);
    a->batch.buf = NULL;
}

static void call_back(struct partition_append *a, enum status result)
{
    struct record_fault *faults = a->faults; /* the callback may free the append */
    const struct append_duplicate *duplicates = a->duplicates;
    a->cb(a, result);
    free(faults);
    free((void *)duplicates);
}

/* From a callback of ours or raft's. */
static void answer_now(struct partition_append *a, enum status result)
{
    leave(a);
    call_back(a, result);
}

/* From inside partition_append_start, or while lists are walked. */
void append_answer_later(struct partition_append *a, enum status result)
{
    a->result = result;
    if (partition_append_is_validating(a)) { /* the end of the job comes here again */
        env_timer_stop(a->partition->shard->env, &a->timer);
        list_remove(&a->node);
        return;
    }
    leave(a);
    env_defer(a->partition->shard->env, &a->answer, on_answer);
}

static void on_answer(struct env_deferred *d)
{
    struct partition_append *a = CONTAINER_OF(d, struct partition_append, answer);
    call_back(a, a->result);
}

void partition_append_forget(struct partition_append *a)
{
    leave(a);
    env_defer_cancel(&a->answer);
    free(a->faults);
    a->faults = NULL;
    free((void *)a->duplicates);
    a->duplicates = NULL;
}

void appends_fail_waiting(struct partition *p, enum status why)
{
    env_timer_stop(p->shard->env, &p->ready_timer);
    env_timer_stop(p->shard->env, &p->busy_timer);
    verification_fail_all(p, why);
    while (!list_is_empty(&p->waiting))
        append_answer_later(LIST_ENTRY(p->waiting.next, struct partition_append, node), why);
    insync_fail_all(p, why);
}

static void on_ready_timeout(struct env_timer *t)
{
    appends_fail_waiting(CONTAINER_OF(t, struct partition, ready_timer), STATUS_NOT_LEADER);
}

/* ---- one append ---- */

static enum status check_place(const struct partition *p)
{
    if (p->is_ended) return STATUS_CLOSED;
    if (p->is_closing_committed) return STATUS_DELETED;
    if (p->role != REPLICA_LEADER || p->replica == NULL) return STATUS_NOT_LEADER;
    if (!p->is_serving) return STATUS_NOT_READY;
    /* Open transactions and share groups hold back retention, so their coordinators must be able to
     * write on a low disk. The group coordinator rejects its other writes itself. */
    if (internal_topic_of(p->spec.id.topic_id) != INTERNAL_TOPIC_NONE) return STATUS_OK;
    if (p->shard->is_disk_low) return STATUS_DISK_FULL;
    return replica_needs_low_disks(p->replica) ? STATUS_DISK_FULL : STATUS_OK; /* P9 */
}

enum status append_check_place(const struct partition *p)
{
    return check_place(p);
}

static struct inflight *inflight_at(struct partition *p, uint64_t index)
{
    LIST_FOR_EACH(node, &p->inflight)
    {
        struct inflight *f = LIST_ENTRY(node, struct inflight, node);
        if (f->proposal.index == index) return f;
    }
    return NULL;
}

void append_join_inflight(struct partition_append *a, uint64_t index)
{
    struct inflight *f = inflight_at(a->partition, index);
    ASSERT(f != NULL);
    a->was_appended = true;
    list_remove(&a->node);
    list_push_back(&f->appends, &a->node);
}

/* What this batch follows is missing. If this replica takes everything since a moment only, it may have
 * refused that one itself, for not leading, not knowing its topic, or want of room or time, and it comes again:
 * so shall this one. To call it out of order ends an idempotent producer of librdkafka before 2.3, and to take it
 * ahead of the other changes the order, and ends Java's. */
static bool may_follow_a_refused_one(const struct partition *p)
{
    return env_now_ms(p->shard->env) - p->serves_since_ms < TOGETHER_MS;
}

/* Or it is on its way to the leader before, which hangs: until its client gives that up, or writes here. */
static bool may_follow_one_elsewhere(const struct partition *p, uint64_t last_offset)
{
    return last_offset < p->serves_from &&
           env_now_ms(p->shard->env) - p->serves_since_ms < CLIENT_PATIENCE_MS;
}

/* "Out of order" ends an idempotent producer for good. A leader that slept and was succeeded does not
 * know what others acknowledged since, and may believe for a while that it leads: it asks first. */
static void refuse_out_of_order(struct partition *p, struct partition_append *a)
{
    list_remove(&a->node);
    a->proof.cb = on_proven;
    partition_confirm_start(p, &a->proof);
}

static void on_proven(struct partition_confirm *proof, enum status result)
{
    answer_now(CONTAINER_OF(proof, struct partition_append, proof),
               result == STATUS_OK ? STATUS_OUT_OF_ORDER : STATUS_NOT_LEADER);
}

static void on_duplicates_proven(struct partition_confirm *proof, enum status result)
{
    answer_now(CONTAINER_OF(proof, struct partition_append, proof),
               result == STATUS_OK ? STATUS_EXISTS : STATUS_NOT_LEADER);
}

/* A successor may have purged the originals, so only a confirmed leader names duplicates. */
static enum status append_unless_duplicate(struct partition *p, struct partition_append *a)
{
    enum status s = dedup_append(p, a);
    if (s != STATUS_EXISTS) return s;
    list_remove(&a->node);
    a->proof.cb = on_duplicates_proven;
    partition_confirm_start(p, &a->proof);
    return STATUS_OK;
}

/* A repeat is never appended again. True: the append was dealt with. */
static bool joined_known(struct partition *p, struct partition_append *a, enum status *refused)
{
    uint64_t offset = 0, index = 0;
    struct producer_batch pb = producer_batch_of(&a->view);
    *refused = STATUS_OK;
    if (a->view.producer_id < 0) return false;
    if (verification_join(p, a)) return true;
    enum producers_verdict verdict = producers_check(p->producers, &pb, &offset, &index);
    bool is_after_gap = verdict == PRODUCERS_MIDDLE || verdict == PRODUCERS_OUT_OF_ORDER;
    /* This comes before the verification, which can take longer than TOGETHER_MS. */
    if (is_after_gap && may_follow_a_refused_one(p)) {
        *refused = STATUS_NOT_LEADER;
        return false;
    }
    if (verdict == PRODUCERS_APPEND || is_after_gap) {
        *refused = verification_admit(p, a);
        if (*refused != STATUS_OK || a->queue != NULL) return a->queue != NULL;
    }
    /* In transaction version 2 every transaction has a new epoch, which starts at sequence 0. */
    if (verdict == PRODUCERS_MIDDLE && a->txn.may_enrol) verdict = PRODUCERS_OUT_OF_ORDER;
    switch (verdict) {
    case PRODUCERS_APPEND:
    case PRODUCERS_MIDDLE: return false;
    case PRODUCERS_REPEAT:
        a->base_offset = offset;
        a->was_appended = true;
        if (p->spec.config.is_log_append_time)
            a->log_append_time_ms = producers_repeat_timestamp_ms(p->producers, &pb);
        if (!insync_hold(a)) append_answer_later(a, STATUS_OK);
        return true;
    case PRODUCERS_IN_FLIGHT: append_join_inflight(a, index); return true;
    case PRODUCERS_OUT_OF_ORDER:
        if (may_follow_one_elsewhere(p, offset)) {
            *refused = STATUS_NOT_LEADER;
            return false;
        }
        refuse_out_of_order(p, a);
        return true;
    case PRODUCERS_FENCED: *refused = STATUS_PRODUCER_FENCED; return false;
    }
    UNREACHABLE();
}

enum status append_propose(struct partition *p, struct partition_append *a)
{
    struct inflight *f = free_list_take(&p->shard->spare_inflight, sizeof *f);
    *f = (struct inflight){ .partition = p, .log_append_time_ms = -1 };
    list_init(&f->appends);
    list_init(&f->node);
    if (p->spec.config.is_log_append_time) {
        f->log_append_time_ms = env_wall_ms(p->shard->env);
        record_batch_stamp_append_time(a->batch.buf, a->batch.slice, f->log_append_time_ms);
    }
    f->proposal = (struct proposal){
        .type = ENTRY_BATCH,
        .piece = a->batch,
        .count = (uint32_t)a->view.count,
        /* A client without a producer id repeats a batch of unknown outcome, and may double it. */
        .awaits_outcome = a->needs_validation && a->view.producer_id < 0,
        .cb = on_committed,
    };
    enum status s = replica_propose(p->replica, &f->proposal);
    if (s != STATUS_OK) {
        free_list_give(&p->shard->spare_inflight, f);
        return s;
    }
    f->producer = producer_batch_of(&a->view);
    f->producer.offset = f->proposal.offset;
    f->producer.index = f->proposal.index;
    if (f->producer.kind == PRODUCER_TRANSACTIONAL) f->producer.txn_number = a->txn.number;
    if (f->producer.producer_id >= 0) producers_pend(p->producers, &f->producer);
    a->was_appended = true;
    list_push_back(&p->inflight, &f->node);
    list_remove(&a->node);
    list_push_back(&f->appends, &a->node);
    return STATUS_OK;
}

/* Another broker has acknowledged these records already, so no limit of size or time applies. */
static enum status append_forwarded(struct partition *p, struct partition_append *a)
{
    if (a->needs_validation) {
        a->reason = "Producer ids from 2^62 on are reserved for brokers.";
        return STATUS_INVALID;
    }
    if (insync_is_too_small(p)) return STATUS_UNAVAILABLE;
    enum status s;
    if (joined_known(p, a, &s)) return STATUS_OK;
    if (s == STATUS_OK) s = gap_open(p);
    if (s == STATUS_OK && is_staging_topic(p->spec.id.topic_id)) s = extensions_admit(p, a);
    return s != STATUS_OK ? s : append_propose(p, a);
}

/* A failed job keeps its queue's segments until its dead letter is written. A delayed job likewise keeps
 * those of its staging topic, and a dead letter those of its topic until it is redriven. */
static bool frees_its_source(const struct partition *p, const struct record_batch *b)
{
    bool is_job = p->spec.config.has_queue_retention && producer_id_is_forwarder(b->producer_id);
    return is_job || forwarded_batch_has_dead_letters(b);
}

/* NOT_READY, BUSY: it stays at the head of the line. */
static enum status append_one(struct partition *p, struct partition_append *a)
{
    enum status s = check_place(p);
    if (record_batch_is_marker(&a->view) && (s == STATUS_OK || s == STATUS_DISK_FULL))
        return marker_append(p, a); /* it lets retention and compaction make room */
    if (s == STATUS_DISK_FULL && !a->needs_validation && frees_its_source(p, &a->view))
        s = STATUS_OK;
    if (s != STATUS_OK) return s;
    s = partition_check_writable(p);
    if (s == STATUS_DENIED) return s;
    if (s != STATUS_OK) {
        a->reason = "The topic is being promoted, restored or deleted.";
        return STATUS_UNAVAILABLE;
    }
    s = queue_admit(p, a);
    if (s != STATUS_OK) return s;
    if (producer_id_is_forwarder(a->view.producer_id)) return append_forwarded(p, a);
    if (a->view.bytes.n > (uint64_t)p->spec.config.max_message_bytes) return STATUS_TOO_BIG;
    if (a->is_acks_all && insync_is_too_small(p)) return STATUS_UNAVAILABLE;
    s = append_validate(a);
    if (s != STATUS_OK) return s;
    if (joined_known(p, a, &s)) return STATUS_OK;
    if (s == STATUS_OK) s = gap_open(p);
    if (s == STATUS_OK) s = extensions_admit(p, a);
    if (s != STATUS_OK) return s;
    if (p->spec.config.role.deduplicates || a->deduplicates) return append_unless_duplicate(p, a);
    return append_propose(p, a);
}

void appends_drain(struct partition *p)
{
    while (!list_is_empty(&p->waiting)) {
        struct partition_append *a = LIST_ENTRY(p->waiting.next, struct partition_append, node);
        enum status s = append_one(p, a);
        if (s == STATUS_NOT_READY && !env_timer_is_running(&p->ready_timer))
            env_timer_start(p->shard->env, &p->ready_timer, PARTITION_READY_WAIT_MS,
                            on_ready_timeout);
        if (s == STATUS_BUSY && !env_timer_is_running(&p->busy_timer))
            env_timer_start(p->shard->env, &p->busy_timer, BUSY_RETRY_MS, on_busy_retry);
        if (s == STATUS_NOT_READY || s == STATUS_BUSY) return;
        if (s == STATUS_DISK_FULL || s == STATUS_QUEUE_FULL || s == STATUS_UNAVAILABLE)
            p->serves_since_ms = env_now_ms(p->shard->env);
        if (s != STATUS_OK) append_answer_later(a, s);
    }
}

static void on_busy_retry(struct env_timer *t)
{
    appends_drain(CONTAINER_OF(t, struct partition, busy_timer));
}

void partition_append_start(struct partition *p, struct partition_append *a)
{
    a->partition = p;
    a->was_appended = false;
    a->log_append_time_ms = -1;
    a->timer = (struct env_timer){ 0 };
    a->answer = (struct env_deferred){ 0 };
    a->proof = (struct partition_confirm){ 0 };
    a->reason = NULL;
    a->faults = NULL;
    a->faults_n = 0;
    a->duplicates = NULL;
    a->duplicates_n = 0;
    a->validation = NULL;
    a->queue = NULL;
    a->recompressed_bytes = 0;
    list_init(&a->node);
    enum status s = record_batch_view(a->batch.slice, &a->view);
    ASSERT(s == STATUS_OK); /* the caller checked it */
    list_push_back(&p->waiting, &a->node);
    env_timer_start(p->shard->env, &a->timer, a->timeout_ms, on_deadline);
    appends_drain(p);
}

static void on_committed(struct proposal *proposal, enum status result)
{
    struct inflight *f = CONTAINER_OF(proposal, struct inflight, proposal);
    struct partition_shard *shard = f->partition->shard;
    list_remove(&f->node);
    while (!list_is_empty(&f->appends)) {
        struct partition_append *a = LIST_ENTRY(f->appends.next, struct partition_append, node);
        a->base_offset = f->proposal.offset;
        a->log_append_time_ms = f->log_append_time_ms;
        if (result == STATUS_NOT_LEADER) a->was_appended = false;
        if (result == STATUS_OK && insync_hold(a)) continue;
        answer_now(a, result); /* P1 */
    }
    free_list_give(&shard->spare_inflight, f);
}

static void on_deadline(struct env_timer *t)
{
    struct partition_append *a = CONTAINER_OF(t, struct partition_append, timer);
    if (!a->was_appended) a->partition->serves_since_ms = env_now_ms(a->partition->shard->env);
    if (a->queue != NULL)
        verification_fail(a->queue, STATUS_REFUSED);
    else if (partition_append_is_validating(a))
        append_answer_later(a, STATUS_TIMED_OUT);
    else
        answer_now(a, STATUS_TIMED_OUT);
}

/* ---- moving the log start ---- */

/* "Nothing to delete" and "out of range" are true only if no successor has appended more. */
static void on_trim_confirmed(struct partition_confirm *confirm, enum status result)
{
    struct partition_trim *t = CONTAINER_OF(confirm, struct partition_trim, confirm);
    struct partition *p = t->partition;
    bool is_about_offsets = t->result == STATUS_OK || t->result == STATUS_OUT_OF_RANGE;
    t->cb(t, is_about_offsets && result != STATUS_OK ? STATUS_NOT_LEADER : t->result);
    partition_release(p);
}

static void on_trimmed(struct proposal *proposal, enum status result)
{
    struct partition_trim *t = CONTAINER_OF(proposal, struct partition_trim, proposal);
    t->cb(t, result);
}

static enum status trim_propose(struct partition *p, struct partition_trim *t)
{
    enum status s = check_place(p);
    if (s == STATUS_DISK_FULL) s = STATUS_OK; /* it makes room */
    if (s == STATUS_OK && partition_check_writable(p) != STATUS_OK) s = STATUS_DENIED;
    if (s != STATUS_OK || t->offset <= p->log_start_offset) return s;
    if (t->offset > p->high_watermark) return STATUS_OUT_OF_RANGE;
    int64_t now_ms = env_wall_ms(p->shard->env);
    struct buf *b = internal_batch_log_start(p->shard->account, (int64_t)t->offset, now_ms);
    t->proposal = (struct proposal){
        .type = ENTRY_LOG_START,
        .piece = { .buf = b, .slice = buf_slice(b) },
        .cb = on_trimmed,
    };
    s = replica_propose(p->replica, &t->proposal);
    t->is_proposed = s == STATUS_OK;
    buf_unref(b);
    return s;
}

void partition_trim_start(struct partition *p, struct partition_trim *t)
{
    t->partition = p;
    t->is_proposed = false;
    t->result = trim_propose(p, t);
    if (!t->is_proposed) {
        partition_hold(p);
        t->confirm.cb = on_trim_confirmed;
        partition_confirm_start(p, &t->confirm);
    }
}

/* ---- the end of a topic ---- */

static void on_closing_committed(struct proposal *proposal, enum status result)
{
    struct partition_closing *c = CONTAINER_OF(proposal, struct partition_closing, proposal);
    c->cb(c, result);
}

enum status partition_close_topic(struct partition *p, struct partition_closing *c)
{
    enum status s = check_place(p);
    if (s != STATUS_OK && s != STATUS_DISK_FULL) return s;
    struct buf *b =
        internal_batch_closing(p->shard->account, p->spec.id.topic_id, env_wall_ms(p->shard->env));
    c->proposal = (struct proposal){
        .type = ENTRY_CLOSING,
        .piece = { .buf = b, .slice = buf_slice(b) },
        .cb = on_closing_committed,
    };
    s = replica_propose(p->replica, &c->proposal);
    buf_unref(b);
    return s;
}
