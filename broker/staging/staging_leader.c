/* The leader of a staging partition. For deliveries and for check requests alike, it repeats:
 *
 * 1. If the buffer of timers is large, spill part of it into the log.
 * 2. Otherwise wait until a timer is due on the wall clock, and read the window of its run if needed.
 * 3. Submit the due messages to the forwarder, or skip the timers if all of them are dead.
 * 4. Unless more timers were due, pause briefly, so that the next entry takes many of them.
 *
 * Each queue has one such entry in flight at a time, so every decision rests on applied state. A new
 * leader therefore has nothing to recover.
 *
 * A partition that is paused, mirrored or being restored submits nothing, but still spills and skips. */
#include <stdlib.h>

#include "broker/metadata/cluster_restore.h"
#include "broker/partition/partition_queue.h"
#include "broker/staging/receipt_gate.h"
#include "broker/staging/receipts.h"
#include "broker/staging/staging_impl.h"
#include "common/base/assert.h"
#include "common/base/feature_level.h"
#include "proto/gen/mirror_tables.h"
#include "proto/txn_marker.h"

enum {
    SLEEP_MAX_MS = 1000, /* the wall clock may jump meanwhile */
    RETRY_MS = 50,
    /* An intent costs three Raft commits, however few messages it has. */
    INTENT_INTERVAL_MS = 10,
    /* While deliveries are held, only timers of this age are looked at. A mirror has their receipts. */
    HELD_TIMER_AGE_MS = 60000,
    RUN_TIMERS_MIN = 8,
    SEGMENT_BYTES_PER_TIMER = 1024, /* keeps an entry small beside the topic's segments */
};

struct window_read {
    struct run_read read;
    struct queue_leader *queue; /* NULL once the leader has resigned */
};

struct queue_leader {
    struct staging_leader *leader;
    struct timer_queue *timers;
    uint64_t steps_proposed; /* above staging_state.steps while an entry is in flight */
    uint64_t paused_until_ms;
    bool awaits_target;
    uint64_t expiry_step; /* the steps_proposed of the newest intent that may expire a message */
    struct window_read *reading;
};

struct staging_leader {
    struct staging_partition *x;
    struct env *env;
    struct staging_config config;
    uint64_t config_version;                       /* of the cluster's metadata */
    int64_t check_after_ms;                        /* as of the newest entry, committed or not */
    struct staging_rules rules;                    /* likewise */
    bool has_baseline, has_endings;                /* likewise */
    uint64_t baseline_offset, baseline_end_offset; /* what is left of it; 0 before it begins */
    uint64_t cancel_end_offsets[STAGING_MESSAGE_BITS]; /* of the newest batch with that bit */
    struct receipt_gate *gate;
    struct queue_leader queues[QUEUE_KINDS];
    struct env_deferred step;
    struct env_timer timer;
};

static void on_step(struct env_deferred *d);
static void on_timer(struct env_timer *t);

/* Returns false if the broker does not know the topic, or it is being deleted. */
static bool refresh_config(struct staging_leader *l)
{
    const struct cluster *cluster = l->x->staging->opts.cluster;
    const struct cluster_topic *t =
        cluster_topic_by_id(cluster, partition_spec(l->x->partition)->id.topic_id);
    if (t == NULL || t->is_deleting) return false;
    if (l->config_version != cluster_version(cluster)) {
        l->config_version = cluster_version(cluster);
        l->config = staging_config_default();
        for (size_t i = 0; i < t->configs_n; i++)
            staging_config_apply(&l->config, t->configs[i].name, t->configs[i].value);
        /* Any fence holds deliveries back, also one that still lets their receipts be written. */
        for (size_t i = 0; i < t->configs_n; i++)
            l->config.is_paused |=
                strcmp(t->configs[i].name, TOPIC_FENCED_BY) == 0 && t->configs[i].value[0] != '\0';
        /* The partition is writable a moment before the metadata lets the forwarder use its target. */
        l->config.is_paused |= t->mirror != NULL && t->mirror->phase != MIRROR_PHASE_ENDED;
    }
    return l->config.target[0] != '\0';
}

static enum status propose(struct staging_leader *l, const struct staging_entry *entry)
{
    struct proposal proposal = { .cb = NULL };
    struct writer w;
    writer_init(&w, NULL);
    staging_entry_encode(&w, 0, entry);
    struct buf *payload = writer_finish_buf(&w);
    ASSERT(payload != NULL);
    enum status s =
        partition_propose(l->x->partition, EXTENSION_STAGING, buf_slice(payload), &proposal);
    proposal_forget(&proposal);
    buf_unref(payload);
    return s;
}

static bool is_held(const struct staging_leader *l)
{
    return l->config.is_paused || partition_check_writable(l->x->partition) != STATUS_OK ||
           cluster_restore_id(l->x->staging->opts.cluster) != 0;
}

/* ---- receipts ---- */

static enum status append_receipt(struct staging_leader *l, struct buf *take_payload)
{
    if (take_payload == NULL) return STATUS_OK;
    struct buf *batch = txn_marker_receipt_batch(l->x->staging->opts.account,
                                                 buf_slice(take_payload), env_wall_ms(l->env));
    buf_unref(take_payload);
    return partition_propose_control(l->x->partition, batch);
}

bool staging_leader_write_receipt(struct staging_partition *x, const struct forward_intent *intent,
                                  uint64_t target_end_offset)
{
    if (x->leader == NULL) return false;
    enum status s = append_receipt(x->leader, receipt_of_intent(intent, target_end_offset));
    return s == STATUS_OK || s == STATUS_DENIED; /* a reverse mirror has taken the log over */
}

/* Writes the next part of the baseline, if any. Returns how long it may sleep, like step_queue. */
static uint64_t step_baseline(struct staging_leader *l)
{
    if (l->has_baseline) return UINT64_MAX;
    struct partition_facts facts;
    partition_facts(l->x->partition, &facts);
    if (l->baseline_end_offset == 0) {
        l->baseline_offset = facts.log_start_offset;
        l->baseline_end_offset = facts.high_watermark;
    }
    /* The messages of an open intent have finished, but may not have reached their target. */
    uint64_t offset = l->baseline_offset, end_offset = forwarder_first_open_offset(l->x->partition);
    if (end_offset > l->baseline_end_offset) end_offset = l->baseline_end_offset;
    if (append_receipt(l, receipt_of_baseline(&l->x->state.messages, &offset, end_offset)) !=
        STATUS_OK)
        return SLEEP_MAX_MS;
    l->baseline_offset = offset;
    struct staging_entry entry = { .kind = STAGING_ENTRY_BASELINE, .baseline.end_offset = offset };
    l->has_baseline = offset == l->baseline_end_offset && propose(l, &entry) == STATUS_OK;
    return l->has_baseline ? UINT64_MAX : RETRY_MS;
}

/* ---- one queue ---- */

static void propose_step(struct queue_leader *q, const struct staging_entry *entry)
{
    if (propose(q->leader, entry) == STATUS_OK) q->steps_proposed++;
}

static size_t timers_per_run(const struct staging_leader *l)
{
    int64_t n = partition_spec(l->x->partition)->config.segment_bytes / SEGMENT_BYTES_PER_TIMER;
    if (n < RUN_TIMERS_MIN) return RUN_TIMERS_MIN;
    return n > RUN_TIMERS_MAX ? RUN_TIMERS_MAX : (size_t)n;
}

static void spill(struct queue_leader *q)
{
    struct staging_entry entry = { .kind = STAGING_ENTRY_SPILL };
    entry.spill.queue = (int8_t)q->timers->kind;
    entry.spill.timers = timer_queue_plan_spill(q->timers, timers_per_run(q->leader));
    propose_step(q, &entry);
    free(entry.spill.timers.at);
}

static void on_window_read(struct run_read *read, const struct staging_timer_array *timers)
{
    struct window_read *op = CONTAINER_OF(read, struct window_read, read);
    struct queue_leader *q = op->queue;
    uint64_t index = read->index;
    free(op);
    if (q == NULL) return;
    struct staging_leader *l = q->leader;
    struct timer_run *run = timer_queue_run_from(q->timers, index);
    q->reading = NULL;
    if (run == NULL || run->summary.index != index ||
        (timers != NULL && timer_queue_load_window(q->timers, run, timers)))
        env_defer(l->env, &l->step, on_step);
    else
        env_timer_start(l->env, &l->timer, RETRY_MS, on_timer);
}

static void read_window(struct queue_leader *q, uint64_t index)
{
    q->reading = calloc(1, sizeof *q->reading);
    ASSERT(q->reading != NULL);
    q->reading->queue = q;
    q->reading->read.cb = on_window_read;
    run_read_start(&q->reading->read, q->leader->x, index);
}

static struct forward_item item_of(const struct queue_leader *q, const struct staging_timer *t)
{
    if (q->timers->kind == QUEUE_DELIVERY)
        return (struct forward_item){ t->offset, (uint32_t)t->due_ms, COPY_DELIVERY };
    if (t->checks == NOTICE_CHECKS) return (struct forward_item){ t->offset, 0, COPY_NOTICE };
    int64_t check_max = q->leader->config.check_max;
    if (check_max >= 0 && t->checks >= check_max)
        return (struct forward_item){ t->offset, t->checks, COPY_EXPIRY };
    /* A timer has 16 bits for the count, which therefore stops below NOTICE_CHECKS. */
    return (struct forward_item){ t->offset, t->checks + (t->checks < NOTICE_CHECKS - 1 ? 1u : 0u),
                                  COPY_CHECK };
}

static bool submit(struct queue_leader *q, struct slice target, const struct timer_pick *pick)
{
    struct staging_intent context = {
        .queue = (int8_t)q->timers->kind,
        .check_interval_max_ms = q->leader->config.check_interval_max_ms,
        .progress = pick->progress,
    };
    struct writer w;
    writer_init(&w, NULL);
    staging_intent_encode(&w, 0, &context);
    struct buf *bytes = writer_finish_buf(&w);
    struct forward_item *items = calloc(pick->n, sizeof *items);
    ASSERT(bytes != NULL && items != NULL);
    for (uint32_t i = 0; i < pick->n; i++) items[i] = item_of(q, &pick->timers[i]);
    struct forward_intent intent = { .source = EXTENSION_STAGING,
                                     .target = target,
                                     .context = buf_slice(bytes),
                                     .items = items,
                                     .n = pick->n };
    bool is_submitted = forwarder_submit(q->leader->x->partition, &intent);
    q->steps_proposed += is_submitted;
    for (uint32_t i = 0; is_submitted && i < pick->n; i++)
        if (items[i].kind == COPY_EXPIRY) q->expiry_step = q->steps_proposed;
    free(items);
    buf_unref(bytes);
    return is_submitted;
}

static void pause_unless_behind(struct queue_leader *q, const struct timer_pick *pick)
{
    if (!pick->leaves_due) q->paused_until_ms = env_now_ms(q->leader->env) + INTENT_INTERVAL_MS;
}

static void forward_due(struct queue_leader *q, int64_t now_ms)
{
    const struct staging_leader *l = q->leader;
    struct slice target =
        slice_of_text(q->timers->kind == QUEUE_DELIVERY ? l->config.target : l->config.check_topic);
    q->awaits_target = !forwarder_is_ready(l->x->partition, EXTENSION_STAGING, target);
    if (q->awaits_target && q->timers->kind == QUEUE_CHECK &&
        cluster_topic_by_name(l->x->staging->opts.cluster, target) == NULL)
        forwarder_report_wait(l->x->partition, target, FORWARD_WAIT_CHECK_TOPIC_MISSING);
    if (q->awaits_target) return;
    struct timer_pick pick;
    timer_queue_pick(q->timers, now_ms, FORWARD_ITEMS_MAX, &pick);
    if (pick.can_extend)
        read_window(q, pick.unloaded_index);
    else if (submit(q, target, &pick))
        pause_unless_behind(q, &pick);
    else
        q->awaits_target = true;
    timer_pick_close(&pick);
}

static void serve_due(struct queue_leader *q, int64_t now_ms)
{
    struct timer_pick first;
    timer_queue_pick(q->timers, now_ms, 1, &first);
    if (first.n > 0 && is_held(q->leader)) {
        q->paused_until_ms = env_now_ms(q->leader->env) + SLEEP_MAX_MS;
    } else if (first.n > 0) {
        forward_due(q, now_ms);
    } else if (first.progress.buffered.n > 0 || first.progress.cursors.n > 0) {
        struct staging_entry entry = { .kind = STAGING_ENTRY_SKIP };
        entry.skip = (struct staging_entry_skip){ (int8_t)q->timers->kind, first.progress };
        propose_step(q, &entry);
    } else if (first.unloaded_index != 0) {
        read_window(q, first.unloaded_index);
    }
    timer_pick_close(&first);
}

static bool is_in_flight(const struct queue_leader *q)
{
    return q->steps_proposed > q->leader->x->state.steps[q->timers->kind];
}

/* Returns how long the queue may sleep; UINT64_MAX if an event will wake it. */
static uint64_t step_queue(struct queue_leader *q)
{
    if (is_in_flight(q)) return UINT64_MAX;
    int64_t now_ms = env_wall_ms(q->leader->env) - (is_held(q->leader) ? HELD_TIMER_AGE_MS : 0);
    if (q->timers->buffer_n >= timers_per_run(q->leader)) {
        spill(q);
    } else if (q->reading == NULL && !q->awaits_target) {
        int64_t due_ms = timer_queue_next_due_ms(q->timers);
        if (due_ms == INT64_MAX) return UINT64_MAX;
        if (due_ms > now_ms) return (uint64_t)(due_ms - now_ms);
        uint64_t monotonic_ms = env_now_ms(q->leader->env);
        if (q->paused_until_ms > monotonic_ms) return q->paused_until_ms - monotonic_ms;
        serve_due(q, now_ms);
    } else {
        return UINT64_MAX;
    }
    return is_in_flight(q) ? UINT64_MAX : RETRY_MS;
}

/* An operator should learn of a deleted target before the pending messages are due. */
static void report_missing_target(const struct staging_leader *l)
{
    struct slice target = slice_of_text(l->config.target);
    if (cluster_topic_by_name(l->x->staging->opts.cluster, target) == NULL &&
        message_states_first_pending(&l->x->state.messages) != UINT64_MAX)
        forwarder_report_wait(l->x->partition, target, FORWARD_WAIT_TARGET_MISSING);
}

static enum status replicate_endings(struct staging_leader *l)
{
    if (l->has_endings || cluster_feature_level(l->x->staging->opts.cluster) < FEATURE_LEVEL_8)
        return STATUS_OK;
    struct staging_entry entry = { .kind = STAGING_ENTRY_ENDINGS };
    entry.endings.pages_max = ENDING_PAGES_MAX;
    enum status s = propose(l, &entry);
    l->has_endings = s == STATUS_OK;
    return s;
}

static void step(struct staging_leader *l)
{
    /* An expiry needs no batch. If this fails, the next step repeats it. */
    if (l->x->state.messages.counts[MESSAGE_HALF] > 0) (void)replicate_endings(l);
    bool is_known = refresh_config(l);
    if (is_known && !is_held(l)) report_missing_target(l);
    uint64_t sleep_ms = is_known ? step_baseline(l) : RETRY_MS;
    for (size_t queue = 0; queue < QUEUE_KINDS && is_known; queue++) {
        uint64_t queue_ms = step_queue(&l->queues[queue]);
        if (queue_ms < sleep_ms) sleep_ms = queue_ms;
    }
    if (sleep_ms == UINT64_MAX)
        env_timer_stop(l->env, &l->timer);
    else
        env_timer_start(l->env, &l->timer, sleep_ms < SLEEP_MAX_MS ? sleep_ms : SLEEP_MAX_MS,
                        on_timer);
}

static void on_step(struct env_deferred *d)
{
    step(CONTAINER_OF(d, struct staging_leader, step));
}

static void on_timer(struct env_timer *t)
{
    step(CONTAINER_OF(t, struct staging_leader, timer));
}

/* ---- events ---- */

void staging_leader_start(struct staging_partition *x)
{
    struct staging_leader *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->x = x;
    l->env = x->staging->opts.env;
    l->check_after_ms = x->state.check_after_ms;
    l->rules = x->state.rules;
    l->has_baseline = x->state.copying.has_baseline;
    l->has_endings = x->state.ending_pages_max > 0;
    l->gate = receipt_gate_new(&x->staging->opts, x->partition);
    for (size_t queue = 0; queue < QUEUE_KINDS; queue++)
        l->queues[queue] = (struct queue_leader){ .leader = l,
                                                  .timers = &x->state.queues[queue],
                                                  .steps_proposed = x->state.steps[queue] };
    x->leader = l;
    env_defer(l->env, &l->step, on_step);
}

void staging_leader_stop(struct staging_partition *x)
{
    struct staging_leader *l = x->leader;
    for (size_t queue = 0; queue < QUEUE_KINDS; queue++)
        if (l->queues[queue].reading != NULL) l->queues[queue].reading->queue = NULL;
    env_defer_cancel(&l->step);
    env_timer_stop(l->env, &l->timer);
    receipt_gate_free(l->gate);
    free(l);
    x->leader = NULL;
}

void staging_leader_applied(struct staging_partition *x)
{
    env_defer(x->leader->env, &x->leader->step, on_step);
}

void staging_leader_retry(struct staging_partition *x)
{
    if (x->leader == NULL) return;
    for (size_t queue = 0; queue < QUEUE_KINDS; queue++)
        x->leader->queues[queue].awaits_target = false;
    staging_leader_applied(x);
}

/* What replicas need to know before they apply a half message. */
static enum status replicate_settings(struct staging_leader *l)
{
    enum status s = replicate_endings(l);
    if (s != STATUS_OK || l->check_after_ms == l->config.check_after_ms) return s;
    struct staging_entry entry = { .kind = STAGING_ENTRY_SETTINGS };
    entry.settings.check_after_ms = l->config.check_after_ms;
    s = propose(l, &entry);
    if (s == STATUS_OK) l->check_after_ms = l->config.check_after_ms;
    return s;
}

/* Replicas learn the feature level at different times, so the log says where a new rule begins.
 *
 * Replicas of 0.2.0 ignore a commit that precedes the marker of its half message. The leader
 * therefore appends the `rules` entry before its first batch. */
static enum status replicate_rules(struct staging_leader *l)
{
    if (l->rules.keeps_early_commits) return STATUS_OK;
    struct staging_entry entry = { .kind = STAGING_ENTRY_RULES };
    entry.rules.in_force.keeps_early_commits = true;
    enum status s = propose(l, &entry);
    if (s == STATUS_OK) l->rules = entry.rules.in_force;
    return s;
}

/* Producers still hold the ids of messages that a failover or restore has lost. If new messages got
 * those offsets, a late commit or cancellation would decide the wrong one. */
static enum status skip_lost_ids(const struct staging_partition *x)
{
    if (partition_high_watermark(x->partition) >= x->state.copying.unused_offset) return STATUS_OK;
    const struct cluster_topic *t =
        cluster_topic_by_id(x->staging->opts.cluster, partition_spec(x->partition)->id.topic_id);
    if (t->mirror != NULL && !t->mirror->is_failover) return STATUS_OK;
    enum status s = partition_import_fill(x->partition, x->state.copying.unused_offset);
    return s == STATUS_OK ? STATUS_BUSY : s;
}

/* Markers are not admitted here, so any uncommitted record may execute a transaction's cancellations. */
static uint64_t endangered_bits(const struct staging_leader *l, const struct partition_facts *facts)
{
    const struct staging_state *s = &l->x->state;
    if (l->queues[QUEUE_CHECK].expiry_step > s->steps[QUEUE_CHECK]) return UINT64_MAX;
    if (facts->offset_end == facts->high_watermark) return 0;
    if (s->open_cancellations > 0) return UINT64_MAX;
    uint64_t bits = 0;
    for (size_t i = 0; i < STAGING_MESSAGE_BITS; i++)
        if (l->cancel_end_offsets[i] > facts->high_watermark) bits |= UINT64_C(1) << i;
    return bits;
}

enum status staging_leader_admit(struct staging_partition *x, struct partition_append *a,
                                 const struct record_batch *b)
{
    struct staging_leader *l = x->leader;
    if (l == NULL || !refresh_config(l)) return STATUS_NOT_LEADER;
    enum status s = skip_lost_ids(x);
    if (s != STATUS_OK) return s;
    struct partition_facts facts;
    partition_facts(x->partition, &facts);
    const struct cluster_topic *target =
        cluster_topic_by_name(x->staging->opts.cluster, slice_of_text(l->config.target));
    struct admission admission = { .state = &x->state,
                                   .config = &l->config,
                                   .target = target != NULL ? &target->config : NULL,
                                   .partition = partition_spec(x->partition)->id.partition,
                                   .now_ms = env_wall_ms(l->env),
                                   .uncommitted_records = facts.offset_end - facts.high_watermark,
                                   .reports_each_command = !a->needs_validation,
                                   .endangered_bits = endangered_bits(l, &facts) };
    struct admission_verdict v = staging_admit(&admission, b);
    a->reason = v.reason;
    a->faults = v.faults;
    a->faults_n = v.faults_n;
    if (v.result == STATUS_OK && v.has_message) v.result = partition_admit_staged(x->partition, a);
    if (v.result != STATUS_OK) return v.result;
    for (size_t i = 0; i < STAGING_MESSAGE_BITS; i++)
        if ((v.canceled_bits >> i & 1) != 0)
            l->cancel_end_offsets[i] = facts.offset_end + (uint64_t)b->count;
    staged_query_note_offset(x, a, facts.offset_end);
    s = replicate_rules(l);
    return s == STATUS_OK && v.has_half ? replicate_settings(l) : s;
}

enum import_verdict staging_leader_check_import(struct staging_partition *x,
                                                const struct record_batch *b, uint64_t read_ms)
{
    struct staging_leader *l = x->leader;
    if (!refresh_config(l) || replicate_rules(l) != STATUS_OK || replicate_settings(l) != STATUS_OK)
        return IMPORT_BUSY;
    if (batch_is_receipt(b)) return receipt_gate_check(l->gate, b, read_ms);
    return staging_admit_import(
        &x->state, partition_import_end(x->partition) - partition_high_watermark(x->partition), b);
}
