/* The leader's work on the running task of a partition:
 *
 * 1. Scan the next stretch of the log, up to the end that it had when the task began.
 * 2. Offer waiting dead letters that have one destination to its leader. If that can take them, submit
 *    them to the forwarder. An intent cannot be withdrawn, so a task waits for room without one.
 * 3. When that intent has closed, and the task's rate allows it, continue at step 2 or step 1.
 * 4. Propose the end of the task.
 *
 * An offer to the originals' own partition names their offsets. For dead letters without a copy, the
 * reply has those records, and the intent carries them, so they are sent once like any copy.
 *
 * A reset of the group, or `dlq replay` of 0.7.0, can have sent a job back without finishing its
 * dead letter. Such a dead letter is superseded, and finishes without a copy, if the reply says that
 * the job is unfinished, or if this leader has moved another dead letter of the job in this task.
 *
 * If a target keeps refusing, the scan passes over its dead letters, and is then repeated.
 *
 * A dead letter that cannot move stays, and the task then ends as failed. It blocks no other, except
 * for the later ones of its key in or for a FIFO queue. A new leader begins again at step 1, and
 * skips what is finished or moving.
 *
 * The batches of an intent pass the target's size limit, because the offer has checked its room
 * and the group. Only a failure or a change of settings between the offer and the append makes
 * an open intent wait. Each attempt leaves out the records that were purged meanwhile.
 *
 * The copies have the batch attribute 0x4000, and name their group in a header, or
 * flotilla.queue.group for the topic's queue group. Other share groups treat such a batch as a
 * hole. So does Fetch, except for the client id
 * `flotilla`, because mirrors must copy it. The attribute counts only with a forwarder's
 * producer id, so no client can set it. */
#include <stdlib.h>

#include "broker/forwarding/forward_access.h"
#include "broker/metadata/cluster_mirrors.h"
#include "broker/share/redrive.h"
#include "broker/share/share_delete.h"
#include "common/base/array.h"
#include "common/base/feature_level.h"
#include "common/base/order.h"
#include "proto/gen/redrive_calls.h"

enum {
    ORIGINALS_MAX = 200,    /* of one intent; each is searched among the others */
    MOVED_JOBS_MAX = 16384, /* that a task remembers */
    OFFER_TIMEOUT_MS = 2000,
    DOUBT_RETRY_MS = 5,
    RETRY_MS = 250,
    INTENTS_PER_SECOND = 5, /* of a task with a rate */
    /* Refused offers before a scan goes on. They double with each scan, which may read the whole log. */
    REFUSALS_MIN = 4,
    REFUSALS_MAX = 128,
};

struct redrive_target {
    struct uuid topic_id;
    int32_t partition;
};

struct redrive_run {
    struct redrive *owner;
    struct uuid task_id;
    int64_t offset; /* where `scan` begins, or the next one */
    struct redrive_scan *scan;
    size_t next;                  /* every earlier letter of the scan is decided */
    bool is_submitted;            /* an intent has yet to be applied */
    bool is_ending;               /* the end of the task is proposed */
    enum redrive_failure failure; /* the first */
    int64_t left;
    struct redrive_left left_keys;
    struct env_timer pause;
    struct leader_call offer;
    bool is_offering;
    int64_t offered_offset; /* of the first letter of the offer; -1 once its reply is used */
    enum kafka_error offer_error;
    struct buf *offer_reply;       /* NULL if it had none */
    ARRAY_OF(uint64_t) moved_jobs; /* their hashes, ascending */
    unsigned refusals, refusals_max;
    ARRAY_OF(struct redrive_target)
    postponed; /* until the next scan, so that their letters stay in order */
};

static const struct share_service_opts *opts_of(const struct redrive_run *run)
{
    return &run->owner->owner->service->opts;
}

static void on_pause_over(struct env_timer *t)
{
    redrive_step(CONTAINER_OF(t, struct redrive_run, pause)->owner);
}

static void pause_for(struct redrive_run *run, uint64_t delay_ms)
{
    env_timer_start(opts_of(run)->env, &run->pause, delay_ms, on_pause_over);
}

/* ---- the state of a dead letter ---- */

static struct slice queue_group_of(const struct share_partition *sp)
{
    return slice_of_text(partition_spec(sp->partition)->config.queue_group);
}

struct share_delivery *redrive_keeper(const struct share_partition *sp)
{
    return queue_group_of(sp).n > 0 ? share_partition_delivery(sp, queue_group_of(sp)) : NULL;
}

enum redrive_letter_state redrive_letter_state(const struct share_partition *sp, int64_t offset)
{
    if (offset < (int64_t)partition_next_log_start(sp->partition) ||
        offset_set_has(redrive_finished(sp), (uint64_t)offset))
        return REDRIVE_LETTER_FINISHED;
    const struct share_delivery *keeper = redrive_keeper(sp);
    bool is_held = false;
    for (const struct share_delivery *d = sp->deliveries; d != NULL; d = d->hh.next) {
        const struct share_record *r = share_window_find(&d->window, offset);
        bool is_unfinished = r != NULL || offset >= d->window.end_offset;
        is_held |= r != NULL && share_record_is_held(r);
        if (d != keeper) continue;
        if (!is_unfinished || (r != NULL && r->is_moving)) return REDRIVE_LETTER_FINISHED;
        if (r != NULL && r->phase == SHARE_WRITING) return REDRIVE_LETTER_IN_DOUBT;
        is_held |= r != NULL && r->phase == SHARE_ARCHIVING;
    }
    return is_held ? REDRIVE_LETTER_HELD : REDRIVE_LETTER_WAITING;
}

bool redrive_can_reach(const struct share_partition *sp, int64_t offset)
{
    const struct share_delivery *keeper = redrive_keeper(sp);
    return (keeper == NULL || offset < share_delete_reach(keeper)) &&
           redrive_finished(sp)->n < SHARE_UNFINISHED_MAX;
}

/* ---- step 4 ---- */

void redrive_propose(struct share_partition *sp, const struct redrive_task *task,
                     struct slice choice)
{
    struct writer w;
    writer_init(&w, NULL);
    redrive_entry_encode(&w, 0, &(struct redrive_entry){ .task = *task });
    if (!slice_is_null(choice)) redrive_choice_encode(&w, 0, &(struct redrive_choice){ choice });
    struct buf *payload = writer_finish_buf(&w);
    ASSERT(payload != NULL);
    struct proposal proposal = { .cb = NULL };
    enum status s =
        partition_propose(sp->partition, EXTENSION_SHARE, buf_slice(payload), &proposal);
    buf_unref(payload);
    if (s != STATUS_OK) return;
    proposal_forget(&proposal);
    struct redrive_run *run = sp->redrive != NULL ? sp->redrive->run : NULL;
    if (run != NULL && uuid_equal(run->task_id, task->id) && task->status != REDRIVE_STATUS_RUNNING)
        run->is_ending = true;
}

static void end_task(struct redrive_run *run, struct redrive_task task,
                     enum redrive_failure failure)
{
    task.status =
        failure == REDRIVE_FAILURE_NONE ? REDRIVE_STATUS_COMPLETED : REDRIVE_STATUS_FAILED;
    task.failure = failure;
    task.left = run->left;
    redrive_propose(run->owner->owner, &task, SLICE_NULL);
    pause_for(run, RETRY_MS);
}

/* ---- step 2 ---- */

/* A queue's dead letter belongs to the queue, whatever its group is called by now. */
static void resolve_group(const struct redrive_run *run, struct dead_letter_origin *o)
{
    const struct cluster_topic *t =
        o->is_of_queue ? cluster_topic_by_name(opts_of(run)->cluster, o->topic) : NULL;
    if (t != NULL && t->config.queue_group[0] != '\0' &&
        !slice_equal_text(o->group_id, t->config.queue_group))
        o->group_id = arena_slice(&run->scan->arena, slice_of_text(t->config.queue_group));
}

static bool is_chosen(const struct redrive *rd, int64_t offset)
{
    return !rd->has_choice || offset_set_has(&rd->chosen, (uint64_t)offset);
}

static bool is_selected(const struct redrive_task *task, const struct dead_letter_origin *o)
{
    return (task->group_id.n == 0 || slice_equal(task->group_id, o->group_id)) &&
           (task->source.n == 0 || slice_equal(task->source, o->topic));
}

static bool have_one_origin(const struct dead_letter_origin *a, const struct dead_letter_origin *b)
{
    return a->partition == b->partition && a->is_copy == b->is_copy &&
           a->is_genuine == b->is_genuine && slice_equal(a->topic, b->topic) &&
           slice_equal(a->group_id, b->group_id);
}

static struct slice target_of(const struct redrive_task *task, const struct dead_letter_origin *o)
{
    return task->destination.n > 0 ? task->destination : o->topic;
}

/* Headers that a client has written choose no target, or it could write with the owner's permissions. */
static enum redrive_failure check_target(const struct redrive_run *run,
                                         const struct redrive_task *task,
                                         const struct dead_letter_origin *o)
{
    const struct share_service_opts *opts = opts_of(run);
    struct slice name = target_of(task, o);
    bool has_original = o->is_genuine && o->offset >= 0 && task->destination.n == 0 &&
                        cluster_feature_level(opts->cluster) >= FEATURE_LEVEL_8;
    if (!o->is_copy && !has_original) return REDRIVE_FAILURE_NO_COPY;
    if (task->destination.n == 0 && !o->is_genuine) return REDRIVE_FAILURE_NO_ORIGIN;
    if (!forward_access_owner_may(opts->forwarder, task->owner, ACL_OP_WRITE, ACL_RESOURCE_TOPIC,
                                  name))
        return REDRIVE_FAILURE_DENIED;
    const struct cluster_topic *t = cluster_topic_by_name(opts->cluster, name);
    if (t == NULL || t->partitions_n == 0 || t->is_internal ||
        t->config.role.kind == TOPIC_STAGING || !redrive_source.accepts_target(t) ||
        (t->mirror != NULL && t->mirror->phase != MIRROR_PHASE_ENDED))
        return REDRIVE_FAILURE_TARGET_REFUSES;
    return REDRIVE_FAILURE_NONE;
}

/* Never NULL for letters that have passed check_target. */
static const struct cluster_topic *topic_of(const struct redrive_run *run,
                                            const struct redrive_task *task,
                                            const struct dead_letter_origin *o)
{
    return cluster_topic_by_name(opts_of(run)->cluster, target_of(task, o));
}

static struct slice addressee_of(const struct redrive_run *run, const struct redrive_task *task,
                                 const struct dead_letter_origin *o)
{
    if (task->destination.n > 0) return slice_of_text("");
    bool is_queue = slice_equal_text(o->group_id, topic_of(run, task, o)->config.queue_group);
    return is_queue ? slice_of_text(SHARE_ADDRESSEE_QUEUE) : o->group_id;
}

/* A record returns to its own partition, where the later records of its key are. */
static int32_t partition_of(const struct redrive_run *run, const struct redrive_task *task,
                            const struct dead_letter_origin *o)
{
    int32_t own = partition_spec(run->owner->owner->partition)->id.partition;
    return (o->topic.n > 0 ? o->partition : own) % (int32_t)topic_of(run, task, o)->partitions_n;
}

/* A group's settings can give a FIFO queue a standard dead-letter queue, so the target counts too. */
static bool is_ordered(const struct redrive_run *run, const struct redrive_task *task,
                       const struct redrive_letter *l)
{
    const struct cluster_topic *target = topic_of(run, task, &l->origin);
    return partition_spec(run->owner->owner->partition)->config.role.is_fifo ||
           (target != NULL && target->config.role.is_fifo);
}

static void leave(struct redrive_run *run, const struct redrive_task *task,
                  const struct redrive_letter *l)
{
    run->left++;
    if (is_ordered(run, task, l)) redrive_left_add(&run->left_keys, l);
}

/* The waiting letters of the scan that have the origin of the first. */
struct selection {
    const struct dead_letter_origin *origin; /* NULL if there are none */
    enum redrive_failure failure;            /* why they must stay */
    struct redrive_letter *letters[REDRIVE_ITEMS_MAX];
    uint32_t n;
    bool is_in_doubt; /* some letter could not be decided yet */
    struct offset_set superseded;
    struct writer originals; /* of the letters without a copy */
};

static void supersede(struct selection *s, struct redrive_letter *l)
{
    offset_set_append(&s->superseded, (uint64_t)l->offset, (uint64_t)l->offset + 1);
    l->is_decided = true;
}

/* Whether another dead letter of the job has moved, or is selected. */
static bool skip_twin(const struct redrive_run *run, struct selection *s, struct redrive_letter *l)
{
    if (l->job_hash == 0) return false;
    if (run->moved_jobs.n > 0 && redrive_can_reach(run->owner->owner, l->offset) &&
        bsearch(&l->job_hash, run->moved_jobs.at, run->moved_jobs.n, sizeof l->job_hash,
                order_u64) != NULL) {
        supersede(s, l);
        return true;
    }
    for (uint32_t i = 0; i < s->n; i++)
        if (s->letters[i]->job_hash == l->job_hash) return true;
    return false;
}

static void note_moved_jobs(struct redrive_run *run, const struct selection *s)
{
    if (run->moved_jobs.n >= MOVED_JOBS_MAX) return;
    for (uint32_t i = 0; i < s->n; i++) ARRAY_APPEND(&run->moved_jobs, s->letters[i]->job_hash);
    qsort(run->moved_jobs.at, run->moved_jobs.n, sizeof *run->moved_jobs.at, order_u64);
}

static void select_letters(struct redrive_run *run, const struct redrive_task *task, uint32_t max,
                           struct selection *out)
{
    const struct share_partition *sp = run->owner->owner;
    for (size_t i = run->next; i < run->scan->n && out->n < max; i++) {
        struct redrive_letter *l = &run->scan->letters[i];
        l->is_decided |= l->offset >= task->end_offset || !is_chosen(run->owner, l->offset);
        if (!l->is_decided) resolve_group(run, &l->origin);
        if (!l->is_decided && !is_selected(task, &l->origin)) {
            l->is_decided = true;
            run->left += l->origin.topic.n == 0 && /* it may be a job of the named queue */
                         redrive_letter_state(sp, l->offset) != REDRIVE_LETTER_FINISHED;
        }
        if (l->is_decided) continue;
        /* A letter in or for a FIFO queue overtakes no undecided one. */
        bool is_foreign = out->n > 0 && !have_one_origin(out->origin, &l->origin);
        if ((is_foreign || out->is_in_doubt) && is_ordered(run, task, l)) break;
        if (is_foreign) continue;
        enum redrive_letter_state state = redrive_letter_state(sp, l->offset);
        if (state == REDRIVE_LETTER_WAITING && redrive_left_precedes(&run->left_keys, l) &&
            is_ordered(run, task, l))
            state = REDRIVE_LETTER_HELD;
        out->is_in_doubt |= state == REDRIVE_LETTER_IN_DOUBT;
        l->is_decided = state == REDRIVE_LETTER_FINISHED || state == REDRIVE_LETTER_HELD;
        if (state == REDRIVE_LETTER_HELD) leave(run, task, l);
        if (state != REDRIVE_LETTER_WAITING || skip_twin(run, out, l)) continue;
        bool has_room = redrive_can_reach(sp, l->offset);
        if (out->n == 0) {
            out->origin = &l->origin;
            if (!l->origin.is_copy && max > ORIGINALS_MAX) max = ORIGINALS_MAX;
            out->failure =
                has_room ? check_target(run, task, &l->origin) : REDRIVE_FAILURE_TOO_MANY_LEFT;
        } else if (!has_room && out->failure == REDRIVE_FAILURE_NONE) {
            break;
        }
        out->letters[out->n++] = l;
    }
}

static struct share_record *row_of(struct share_delivery *keeper, int64_t offset)
{
    struct share_record *r = share_delete_row(keeper, offset);
    ASSERT(r != NULL && (r->phase == SHARE_AVAILABLE || r->phase == SHARE_BACKING_OFF));
    return r;
}

static struct buf *encode_context(const struct share_partition *sp, const struct redrive_task *task,
                                  struct selection *s)
{
    const struct dead_letter_origin *origin = s->origin;
    const struct share_delivery *keeper = redrive_keeper(sp);
    const struct redrive_run *run = sp->redrive->run;
    struct redrive_intent context = {
        .task_id = task->id,
        .owner = task->owner,
        .addressee = addressee_of(run, task, origin),
        .target_id = topic_of(run, task, origin)->topic_id,
        .metadata_version = cluster_version(opts_of(run)->cluster),
        .keeper = keeper != NULL ? keeper->state->group_id : slice_of_text(""),
        .generation = keeper != NULL ? keeper->state->generation : 0,
    };
    struct writer w;
    writer_init(&w, NULL);
    redrive_intent_encode(&w, 0, &context);
    struct buf *originals = origin->is_copy ? NULL : writer_finish_buf(&s->originals);
    if (originals != NULL) write_raw(&w, buf_slice(originals));
    buf_unref(originals);
    return writer_finish_buf(&w);
}

static bool submit(struct share_partition *sp, const struct redrive_task *task, struct selection *s)
{
    struct share_delivery *keeper = redrive_keeper(sp);
    struct forward_item items[REDRIVE_ITEMS_MAX];
    for (uint32_t i = 0; i < s->n; i++) {
        int64_t offset = s->letters[i]->offset;
        ASSERT(offset < task->end_offset && is_chosen(sp->redrive, offset) &&
               !offset_set_has(redrive_finished(sp), (uint64_t)offset));
        items[i] = (struct forward_item){ .offset = (uint64_t)offset };
        if (keeper != NULL) items[i].count = (uint32_t)row_of(keeper, offset)->failed_deliveries;
    }
    struct buf *context = encode_context(sp, task, s);
    struct forward_intent intent = { .source = EXTENSION_SHARE,
                                     .target = target_of(task, s->origin),
                                     .context = buf_slice(context),
                                     .items = items,
                                     .n = s->n };
    intent.partition = &sp->redrive->run->offer.partition;
    bool is_submitted = forwarder_submit(sp->partition, &intent);
    buf_unref(context);
    for (uint32_t i = 0; is_submitted && keeper != NULL && i < s->n; i++)
        share_window_move(&keeper->window, row_of(keeper, s->letters[i]->offset), SHARE_WRITING);
    return is_submitted;
}

static bool owner_may_take(const struct redrive_run *run, const struct redrive_task *task)
{
    const struct share_partition *sp = run->owner->owner;
    const struct share_delivery *keeper = redrive_keeper(sp);
    const struct forwarder *f = opts_of(run)->forwarder;
    return forward_access_owner_may(f, task->owner, ACL_OP_READ, ACL_RESOURCE_TOPIC,
                                    slice_of_text(partition_spec(sp->partition)->topic)) &&
           (keeper == NULL ||
            forward_access_owner_may(f, task->owner, ACL_OP_READ, ACL_RESOURCE_GROUP,
                                     keeper->state->group_id));
}

static void on_offered(struct leader_call *call, enum kafka_error error, struct slice reply)
{
    struct redrive_run *run = CONTAINER_OF(call, struct redrive_run, offer);
    run->is_offering = false;
    run->offer_error = error;
    buf_unref(run->offer_reply);
    run->offer_reply = reply.n > 0 ? buf_copy(NULL, reply) : NULL;
    redrive_step(run->owner);
}

static void name_originals(const struct selection *s, struct writer *w)
{
    uint64_t offsets[REDRIVE_ITEMS_MAX];
    size_t n = 0;
    for (uint32_t i = 0; i < s->n; i++)
        if (s->letters[i]->origin.offset >= 0)
            offsets[n++] = (uint64_t)s->letters[i]->origin.offset;
    qsort(offsets, n, sizeof *offsets, order_u64);
    struct offset_set set = { 0 };
    for (size_t i = 0; i < n; i++) offset_set_append(&set, offsets[i], offsets[i] + 1);
    struct buf *bytes = offset_set_encode(&set, UINT64_MAX, SIZE_MAX);
    if (bytes != NULL) redrive_choice_encode(w, 0, &(struct redrive_choice){ buf_slice(bytes) });
    buf_unref(bytes);
    offset_set_close(&set);
}

/* Returns true if the target has just replied to the offer of these letters, and else makes it. */
static bool offer(struct redrive_run *run, const struct redrive_task *task,
                  const struct selection *s)
{
    struct uuid topic_id = topic_of(run, task, s->origin)->topic_id;
    if (run->offered_offset == s->letters[0]->offset && uuid_equal(run->offer.topic_id, topic_id))
        return true;
    struct redrive_call body = { .action = REDRIVE_ACTION_OFFER, .task = *task };
    if (!s->origin->is_copy) body.action = REDRIVE_ACTION_OFFER_WITHOUT_COPIES;
    body.task.group_id = addressee_of(run, task, s->origin);
    struct writer w;
    writer_init(&w, NULL);
    redrive_call_encode(&w, 0, &body);
    if (task->destination.n == 0) name_originals(s, &w);
    run->offer = (struct leader_call){ .kind = LEADER_CALL_REDRIVE,
                                       .topic_id = topic_id,
                                       .partition = partition_of(run, task, s->origin),
                                       .timeout_ms = OFFER_TIMEOUT_MS,
                                       .cb = on_offered };
    run->is_offering = true;
    run->offered_offset = s->letters[0]->offset;
    leader_call_start(opts_of(run)->channel, &run->offer, writer_finish_buf(&w));
    return false;
}

/* Returns whether the intent carries the letter's original. In a topic that was created again, the
 * offset is that of a record which is newer than the letter. */
static bool take_original(struct redrive_run *run, const struct redrive_task *task,
                          const struct redrive_offer_reply *reply, struct selection *s,
                          struct redrive_letter *l)
{
    struct redrive_original o;
    if (!redrive_find_original(reply->originals, l->origin.offset, &o) ||
        (l->producer_id != reply->forwarder_id && o.timestamp_ms > l->timestamp_ms)) {
        l->is_decided = true;
        leave(run, task, l);
        if (run->failure == REDRIVE_FAILURE_NONE) run->failure = REDRIVE_FAILURE_NO_COPY;
        return false;
    }
    if (s->originals.size_bytes + o.key.n + o.value.n + o.headers.n > REDRIVE_ORIGINALS_BYTES_MAX)
        return false;
    o.offset = l->offset;
    redrive_original_encode(&s->originals, 0, &o);
    return true;
}

/* Keeps the letters that can move now. Those that it does not decide get another offer. */
static void use_reply(struct redrive_run *run, const struct redrive_task *task, struct selection *s)
{
    struct redrive_offer_reply reply = { .forwarder_id = 0 };
    if (run->offer_reply != NULL) {
        struct reader r = reader_of(buf_slice(run->offer_reply));
        redrive_offer_reply_decode(&r, 0, NULL, &reply);
    }
    struct offset_set unfinished = offset_set_decode(reply.unfinished);
    struct offset_set looked_up = offset_set_decode(reply.looked_up);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < s->n; i++) {
        struct redrive_letter *l = s->letters[i];
        uint64_t original = (uint64_t)l->origin.offset;
        if (l->producer_id == reply.forwarder_id && offset_set_has(&unfinished, original))
            supersede(s, l);
        else if (l->origin.is_copy ||
                 (offset_set_has(&looked_up, original) && take_original(run, task, &reply, s, l)))
            s->letters[kept++] = l;
    }
    s->n = kept;
    offset_set_close(&looked_up);
    offset_set_close(&unfinished);
}

/* The selected letters wait for the next round, which begins when that has committed. */
static void finish_superseded(struct redrive_run *run, struct selection *s)
{
    if (s->superseded.n == 0) return;
    redrive_finish(run->owner->owner, &s->superseded);
    offset_set_close(&s->superseded);
    s->n = 0;
}

static bool is_postponed(const struct redrive_run *run, const struct redrive_task *task,
                         const struct dead_letter_origin *o)
{
    for (size_t i = 0; i < run->postponed.n; i++)
        if (uuid_equal(run->postponed.at[i].topic_id, topic_of(run, task, o)->topic_id) &&
            run->postponed.at[i].partition == partition_of(run, task, o))
            return true;
    return false;
}

static void move_letters(struct redrive_run *run, const struct redrive_task *task)
{
    int64_t partitions = task->busy_partitions > 0 ? task->busy_partitions : 1;
    int64_t rate = task->max_per_second;
    int64_t max = rate > 0 ? 1 + rate / (partitions * INTENTS_PER_SECOND) : REDRIVE_ITEMS_MAX;
    struct selection s = { .origin = NULL };
    select_letters(run, task, (uint32_t)(max < REDRIVE_ITEMS_MAX ? max : REDRIVE_ITEMS_MAX), &s);
    finish_superseded(run, &s);
    uint64_t pause_ms = s.n == 0 && s.is_in_doubt ? DOUBT_RETRY_MS : 0;
    bool is_offered =
        s.n > 0 && s.failure == REDRIVE_FAILURE_NONE && !is_postponed(run, task, s.origin);
    if (is_offered) {
        if (!offer(run, task, &s)) return;
        if (run->offer_error == KAFKA_GROUP_ID_NOT_FOUND) s.failure = REDRIVE_FAILURE_NO_ORIGIN;
    }
    writer_init(&s.originals, NULL);
    if (is_offered && run->offer_error == KAFKA_NONE) use_reply(run, task, &s);
    finish_superseded(run, &s);
    run->offered_offset = -1;
    if (s.failure != REDRIVE_FAILURE_NONE) {
        for (uint32_t i = 0; i < s.n; i++) leave(run, task, s.letters[i]);
        if (run->failure == REDRIVE_FAILURE_NONE) run->failure = s.failure;
    } else if (is_offered && run->offer_error != KAFKA_NONE &&
               ++run->refusals > run->refusals_max) {
        struct redrive_target target = { run->offer.topic_id, run->offer.partition };
        ARRAY_APPEND(&run->postponed, target);
    } else if (is_offered && s.n > 0) {
        run->is_submitted = run->offer_error == KAFKA_NONE && submit(run->owner->owner, task, &s);
        if (run->is_submitted) note_moved_jobs(run, &s);
        if (!run->is_submitted) s.n = 0;
        if (!run->is_submitted) pause_ms = RETRY_MS;
        if (run->is_submitted && rate > 0) pause_ms = (uint64_t)(partitions * s.n * 1000 / rate);
    }
    writer_close(&s.originals);
    for (uint32_t i = 0; i < s.n; i++) s.letters[i]->is_decided = true;
    while (run->next < run->scan->n && run->scan->letters[run->next].is_decided) run->next++;
    pause_for(run, pause_ms);
}

/* ---- step 1 ---- */

static void on_scanned(void *rd)
{
    redrive_step(rd);
}

static void scan_next(struct redrive_run *run, const struct redrive_task *task)
{
    struct share_partition *sp = run->owner->owner;
    bool has_failed = run->scan != NULL && run->scan->end_offset == run->offset;
    if (run->scan != NULL) run->offset = run->scan->end_offset;
    redrive_scan_free(run->scan);
    run->scan = NULL;
    run->next = 0;
    int64_t first = redrive_first_unfinished(sp, (int64_t)partition_next_log_start(sp->partition));
    const struct share_delivery *keeper = redrive_keeper(sp);
    const struct offset_set *chosen = &run->owner->chosen;
    if (chosen->n > 0 && first < (int64_t)chosen->at->first) first = (int64_t)chosen->at->first;
    if (run->offset < first) run->offset = first;
    if (keeper != NULL && run->offset < keeper->window.end_offset) {
        const struct share_record *r = share_window_from(&keeper->window, run->offset);
        run->offset = r != NULL ? r->offset : keeper->window.end_offset;
    }
    if (run->offset >= task->end_offset && run->postponed.n > 0) {
        run->offset = run->left = 0;
        redrive_left_clear(&run->left_keys);
        run->postponed.n = run->refusals = 0;
        run->failure = REDRIVE_FAILURE_NONE;
        if (run->refusals_max < REFUSALS_MAX) run->refusals_max *= 2;
        pause_for(run, RETRY_MS);
        return;
    }
    if (run->offset >= task->end_offset) {
        end_task(run, *task, run->failure);
        return;
    }
    if (!has_failed) run->scan = redrive_scan_start(sp, run->offset, NULL, on_scanned, run->owner);
    if (has_failed || !run->scan->is_loading) pause_for(run, RETRY_MS);
}

/* ---- stepping ---- */

void redrive_note_taken(struct redrive *rd)
{
    if (rd->run != NULL) rd->run->is_submitted = false;
}

bool redrive_is_submitting(const struct redrive *rd)
{
    return rd != NULL && rd->run != NULL && rd->run->is_submitted;
}

void redrive_stop(struct redrive *rd)
{
    if (rd->run == NULL) return;
    env_timer_stop(opts_of(rd->run)->env, &rd->run->pause);
    if (rd->run->is_offering) leader_call_cancel(&rd->run->offer);
    redrive_scan_free(rd->run->scan);
    ARRAY_FREE(&rd->run->postponed);
    ARRAY_FREE(&rd->run->moved_jobs);
    buf_unref(rd->run->offer_reply);
    redrive_left_clear(&rd->run->left_keys);
    free(rd->run);
    rd->run = NULL;
}

/* A leader that has just restarted may know neither the topics nor the ACLs. */
static bool is_ready(const struct redrive_run *run)
{
    const struct share_partition *sp = run->owner->owner;
    const struct cluster *cluster = opts_of(run)->cluster;
    return !cluster_is_incomplete(cluster) &&
           cluster_version(cluster) >= sp->state.metadata_version &&
           partition_check_writable(sp->partition) == STATUS_OK &&
           (queue_group_of(sp).n == 0 || redrive_keeper(sp) != NULL);
}

void redrive_step(struct redrive *rd)
{
    struct share_partition *sp = rd->owner;
    const struct redrive_task *task = share_partition_leads(sp) ? redrive_running(rd) : NULL;
    if (rd->run != NULL && (task == NULL || !uuid_equal(task->id, rd->run->task_id)))
        redrive_stop(rd);
    if (task == NULL) return;
    if (rd->run == NULL) {
        rd->run = malloc(sizeof *rd->run);
        ASSERT(rd->run != NULL);
        *rd->run = (struct redrive_run){
            .owner = rd, .task_id = task->id, .offered_offset = -1, .refusals_max = REFUSALS_MIN
        };
    }
    struct redrive_run *run = rd->run;
    if (run->is_ending || run->is_submitted || run->is_offering ||
        env_timer_is_running(&run->pause) || (run->scan != NULL && run->scan->is_loading))
        return;
    if (redrive_keeper(sp) != NULL) share_delivery_expire(redrive_keeper(sp));
    if (partition_check_writable(sp->partition) == STATUS_DENIED)
        end_task(run, *task, REDRIVE_FAILURE_MIRRORED);
    else if (!is_ready(run))
        pause_for(run, RETRY_MS);
    else if (redrive_has_open_intent(rd, NULL))
        return;
    else if (run->scan == NULL || run->next == run->scan->n)
        scan_next(run, task);
    else if (!share_writer_is_flushed(&sp->writer) || redrive_is_finishing(sp))
        pause_for(run, 1); /* the writer's entry must precede the intent */
    else if (!owner_may_take(run, task))
        end_task(run, *task, REDRIVE_FAILURE_DENIED);
    else
        move_letters(run, task);
}
