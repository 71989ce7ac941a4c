#include "broker/partition/partition_impl.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/partition/partition_dedup.h"
#include "common/base/assert.h"
#include "common/config/staging_topic.h"
#include "proto/internal_batch.h"

struct partition *partition_new(struct partition_shard *shard, const struct partition_spec *spec)
{
    struct partition *p = calloc(1, sizeof *p);
    ASSERT(p != NULL);
    p->shard = shard;
    p->spec = *spec;
    p->producers = producers_new(PRODUCER_EXPIRATION_MS);
    producers_join(p->producers, &shard->producers, p);
    p->aborted = aborted_index_new();
    p->level = FEATURE_LEVEL_1;
    list_init(&p->waiting);
    list_init(&p->inflight);
    list_init(&p->replicating);
    list_init(&p->watches);
    extensions_open(p);
    return p;
}

static void partition_end_of_life(struct partition *p)
{
    env_timer_stop(p->shard->env, &p->ready_timer);
    env_timer_stop(p->shard->env, &p->busy_timer);
    env_timer_stop(p->shard->env, &p->insync_timer);
    extensions_free(p);
    aborted_index_free(p->aborted);
    arrival_log_close(p);
    free(p->backlog);
    free(p->dedup);
    free(p->stopped_why);
    free(p);
}

void partition_free(struct partition *p)
{
    if (p == NULL) return;
    extensions_close(p);
    ASSERT(list_is_empty(&p->waiting));
    ASSERT(list_is_empty(&p->inflight));
    ASSERT(list_is_empty(&p->watches));
    ASSERT(list_is_empty(&p->replicating));
    ASSERT(p->verifications == NULL);
    aborted_cache_forget(p);
    dedup_forget(p);
    offset_set_close(&p->skipped);
    /* The shard may be freed after its last partition. The next new producer starts a round again. */
    env_defer_cancel(&p->shard->producers_round);
    producers_free(p->producers);
    p->producers = NULL;
    p->is_freed = true;
    p->replica = NULL; /* of a process that has ended; else it is forgotten already */
    if (p->holds == 0) partition_end_of_life(p);
}

/* An operation in flight keeps a closed partition alive with this reference. Otherwise closing
 * would have to find and cancel each such operation. */
void partition_hold(struct partition *p)
{
    p->holds++;
}

void partition_release(struct partition *p)
{
    ASSERT(p->holds > 0);
    if (--p->holds == 0 && p->is_freed) partition_end_of_life(p);
}

void partition_set_replica(struct partition *p, struct replica *r)
{
    p->replica = r;
}

void partition_end(struct partition *p)
{
    p->is_ended = true;
    extensions_follow_role(p);
    appends_fail_waiting(p, STATUS_CLOSED);
    partition_wake(p);
}

void partition_set_topic_name(struct partition *p, const char *name)
{
    slice_to_text(slice_of_text(name), p->spec.topic, sizeof p->spec.topic);
}

void partition_configure(struct partition *p, const struct topic_config *config)
{
    bool was_queue = p->spec.config.has_queue_retention;
    bool ends_expiry =
        p->spec.config.role.has_period &&
        (!config->role.has_period || config->role.period_ms > p->spec.config.role.period_ms);
    p->spec.config = *config;
    if (is_staging_topic(p->spec.id.topic_id)) staging_topic_force_config(&p->spec.config);
    if (p->replica != NULL) replica_set_options(p->replica, partition_log_options(config));
    if (p->spec.config.has_queue_retention && (!was_queue || ends_expiry)) queue_on_enabled(p);
}

void partition_found(struct partition *p)
{
    p->serves_since_ms = env_now_ms(p->shard->env);
}

/* ---- facts ---- */

const struct partition_spec *partition_spec(const struct partition *p)
{
    return &p->spec;
}

struct replica *partition_replica(const struct partition *p)
{
    return p->replica;
}

void *partition_content(const struct partition *p)
{
    size_t kind = extension_of_trailer(p);
    return kind < EXTENSION_KINDS ? p->extensions[kind] : NULL;
}

bool partition_answers(const struct partition *p)
{
    return p->is_serving && !p->is_ended && p->replica != NULL && replica_may_answer(p->replica);
}

static bool keeps_up(const struct partition *p)
{
    return p->role == REPLICA_FOLLOWER && !p->is_ended && p->replica != NULL &&
           replica_keeps_up(p->replica);
}

static bool oldest_open(const struct partition *p, struct producer_state *out)
{
    return !p->is_freed && producers_oldest_open(p->producers, out);
}

uint64_t partition_last_stable_offset(const struct partition *p)
{
    struct producer_state oldest;
    if (!oldest_open(p, &oldest)) return p->high_watermark;
    uint64_t offset = (uint64_t)oldest.txn_first_offset;
    ASSERT(offset < p->high_watermark);
    return offset > p->log_start_offset ? offset : p->log_start_offset;
}

uint64_t partition_oldest_transaction_ms(const struct partition *p)
{
    struct producer_state oldest;
    if (!oldest_open(p, &oldest)) return 0;
    /* Batch timestamps come from clients, and are often event times. */
    uint64_t since_ms = oldest.txn_since_ms != 0 ? oldest.txn_since_ms : p->state_loaded_ms;
    return env_now_ms(p->shard->env) - since_ms;
}

int64_t partition_oldest_transaction_producer(const struct partition *p)
{
    struct producer_state oldest;
    return oldest_open(p, &oldest) ? oldest.producer_id : -1;
}

const struct producers *partition_producers(const struct partition *p)
{
    return p->producers;
}

void partition_facts(const struct partition *p, struct partition_facts *out)
{
    *out = (struct partition_facts){
        .role = p->role,
        .term = p->term,
        .deposed_term = p->deposed_term,
        .elected_ms = p->elected_ms,
        .leader_node = -1,
        .is_serving = partition_answers(p),
        .is_following = keeps_up(p),
        .log_start_offset = p->log_start_offset,
        .last_stable_offset = partition_last_stable_offset(p),
        .high_watermark = p->high_watermark,
        .offset_end = p->high_watermark,
        .is_closing_committed = p->is_closing_committed,
        .stopped_why = p->stopped_why,
    };
    if (p->replica == NULL) return;
    uint64_t offset_end = replica_offset_end(p->replica);
    out->leader_node = replica_leader_node(p->replica);
    if (offset_end > out->offset_end) out->offset_end = offset_end;
}

uint64_t partition_high_watermark(const struct partition *p)
{
    return p->high_watermark;
}

bool partition_is_about_to_serve(const struct partition *p)
{
    return p->role == REPLICA_LEADER && !p->is_serving && !p->is_ended &&
           env_now_ms(p->shard->env) < p->elected_ms + PARTITION_READY_WAIT_MS;
}

/* ---- the state machine: what raft tells ---- */

static void apply_records(struct partition *p, const struct entry *e, const struct record_batch *b)
{
    enum status s = extensions_apply_batch(p, b);
    if (s != STATUS_OK)
        env_fatal(p->shard->env,
                  "cannot apply records topic=%s partition=%d index=%llu error=\"%s\"",
                  p->spec.topic, p->spec.id.partition, (unsigned long long)e->index,
                  status_text(s));
}

struct producer_batch producer_batch_of(const struct record_batch *b)
{
    struct producer_batch pb = {
        .producer_id = b->producer_id,
        .epoch = b->producer_epoch,
        .sequence_first = b->base_sequence,
        .count = (uint32_t)b->count,
        .timestamp_max_ms = b->max_timestamp_ms,
        .kind = record_batch_is_transactional(b) ? PRODUCER_TRANSACTIONAL : PRODUCER_PLAIN,
    };
    if (!record_batch_is_marker(b)) return pb;
    struct txn_marker marker;
    enum status s = txn_marker_parse(b, &marker);
    ASSERT(s == STATUS_OK); /* only brokers write control batches */
    pb.kind = PRODUCER_MARKER;
    pb.txn_number = marker.txn_number;
    pb.coordinator_epoch = marker.coordinator_epoch;
    return pb;
}

/* A marker can also reach a partition that was enrolled but never written to. */
static void index_if_aborted(struct partition *p, const struct entry *e,
                             const struct record_batch *b)
{
    struct txn_marker marker;
    struct producer_state state;
    if (txn_marker_parse(b, &marker) != STATUS_OK || marker.outcome != TXN_ABORT) return;
    if (!producers_state(p->producers, b->producer_id, &state) || state.txn_first_offset < 0)
        return;
    aborted_index_add(p->aborted,
                      (struct aborted_txn){ .producer_id = b->producer_id,
                                            .first_offset = (uint64_t)state.txn_first_offset,
                                            .marker_offset = e->offset });
}

static void apply_batch(struct partition *p, const struct entry *e)
{
    struct record_batch b;
    enum status s = record_batch_view(e->piece.slice, &b);
    ASSERT(s == STATUS_OK); /* it was checked when it was appended, and by its index record */
    if (b.producer_id >= 0 && !extensions_are_importing(p)) {
        struct producer_batch pb = producer_batch_of(&b);
        pb.offset = e->offset;
        pb.index = e->index;
        if (pb.kind == PRODUCER_TRANSACTIONAL) pb.applied_ms = env_now_ms(p->shard->env);
        if (pb.kind == PRODUCER_MARKER) index_if_aborted(p, e, &b);
        producers_commit(p->producers, &pb);
    }
    apply_records(p, e, &b);
    gap_apply_batch(p, &b);
    ASSERT(entry_offset_end(e) > p->high_watermark); /* P2 */
    queue_count_batch(p, e);
    p->high_watermark = entry_offset_end(e);
    if (p->spec.config.role.deduplicates) dedup_apply(p, &b);
}

static enum status apply_log_start(struct partition *p, const struct entry *e,
                                   const struct internal_batch *b)
{
    struct internal_log_start start;
    enum status s = internal_batch_parse_log_start(b, &start);
    if (s != STATUS_OK) return s;
    if (start.gap_end_offset > 0) {
        gap_apply_entry(p, (struct offset_gap){ b->offset, start.gap_end_offset });
        return STATUS_OK;
    }
    if (start.arrivals.n > 0) return arrival_log_apply(p, start.arrivals);
    if ((uint64_t)start.offset > p->log_start_offset) p->log_start_offset = (uint64_t)start.offset;
    producers_forget_below(p->producers, (uint64_t)start.producers_offset);
    aborted_index_forget_below(p->aborted, p->log_start_offset);
    extensions_apply_log_start(p);
    return STATUS_OK;
}

static enum status apply_level(struct partition *p, const struct entry *e,
                               const struct internal_batch *b)
{
    int32_t level;
    enum status s = internal_batch_parse_level(b, &level);
    if (s != STATUS_OK) return s;
    if (level > FEATURE_LEVEL_NEWEST) return STATUS_UNSUPPORTED_VERSION;
    if (level > p->level) p->level = level;
    return STATUS_OK;
}

static enum status apply_aborted(struct partition *p, const struct entry *e,
                                 const struct internal_batch *b)
{
    return aborted_index_apply_part(p->aborted, e->index, b->payload);
}

/* To skip an entry would let replicas differ, so one that cannot be applied ends the process. */
static void apply_internal(struct partition *p, const struct entry *e,
                           enum status (*apply)(struct partition *p, const struct entry *e,
                                                const struct internal_batch *b))
{
    struct internal_batch b;
    enum status s = internal_batch_parse(e->piece.slice, &b);
    if (s == STATUS_OK) s = apply(p, e, &b);
    if (s != STATUS_OK)
        env_fatal(p->shard->env,
                  "cannot apply an internal entry topic=%s partition=%d index=%llu type=%s "
                  "error=\"%s\"",
                  p->spec.topic, p->spec.id.partition, (unsigned long long)e->index,
                  internal_type_text((enum internal_type)e->type), status_text(s));
}

static void on_apply(void *machine, const struct entry *e)
{
    struct partition *p = machine;
    switch (e->type) {
    case ENTRY_BATCH: apply_batch(p, e); return;
    case ENTRY_LOG_START: apply_internal(p, e, apply_log_start); return;
    case ENTRY_LEVEL: apply_internal(p, e, apply_level); return;
    case ENTRY_ABORTED: apply_internal(p, e, apply_aborted); return;
    case ENTRY_SHARE:
    case ENTRY_FORWARD:
    case ENTRY_MIRROR:
    case ENTRY_TIMERS: apply_internal(p, e, extensions_apply_entry); return;
    case ENTRY_TIERING:
        apply_internal(p, e, extensions_apply_entry);
        aborted_index_forget_below(p->aborted, partition_local_start_offset(p));
        return;
    case ENTRY_CLOSING:
        p->is_closing_committed = true;
        p->shard->on_state(p->shard->owner, p);
        return;
    case ENTRY_CONFIGURATION:
    case ENTRY_BARRIER: return;
    case ENTRY_COMMAND: break;
    }
    env_fatal(p->shard->env,
              "unexpected entry type in a partition's log topic=%s partition=%d index=%llu type=%d",
              p->spec.topic, p->spec.id.partition, (unsigned long long)e->index, (int)e->type);
}

static void on_applied(void *machine, uint64_t index)
{
    struct partition *p = machine;
    if (partition_local_start_offset(p) > p->log_start_checkpointed) {
        p->log_start_checkpointed = partition_local_start_offset(p);
        partition_after_trim(p);
        replica_checkpoint(p->replica, p->log_start_checkpointed);
    }
    producers_enforce_budget(p->shard);
    aborted_propose_if_due(p);
    extensions_applied(p);
    appends_drain(p);
    partition_wake(p);
}

static void on_role_changed(void *machine, enum replica_role role, uint32_t term, uint64_t leader)
{
    struct partition *p = machine;
    bool was_leader = p->role == REPLICA_LEADER;
    free(p->stopped_why); /* it runs again: there was no room, and now there is */
    p->stopped_why = NULL;
    p->deposed_term = p->is_serving ? p->term : 0;
    p->role = role;
    p->term = term;
    p->is_serving = false;
    p->elected_ms = env_now_ms(p->shard->env);
    extensions_follow_role(p);
    if (role != REPLICA_LEADER) {
        if (was_leader) producers_drop_pending(p->producers);
        appends_fail_waiting(p, STATUS_NOT_LEADER);
    }
    p->shard->on_leadership(p->shard->owner, p);
    partition_wake(p);
}

static void on_serving(void *machine, uint32_t term)
{
    struct partition *p = machine;
    ASSERT(p->role == REPLICA_LEADER);
    p->term = term;
    p->is_serving = true; /* P3 */
    p->serves_since_ms = env_now_ms(p->shard->env);
    p->serves_from = p->high_watermark;
    env_timer_stop(p->shard->env, &p->ready_timer);
    extensions_follow_role(p);
    gap_on_serving(p);
    appends_drain(p);
    p->shard->on_leadership(p->shard->owner, p);
    partition_wake(p);
}

static void on_stopped(void *machine, enum status why, const char *text)
{
    struct partition *p = machine;
    free(p->stopped_why);
    p->stopped_why = strndup(text != NULL ? text : status_text(why), 255);
    ASSERT(p->stopped_why != NULL);
    TRACE_ERROR(p->shard->env->trace, "partition stopped topic=%s partition=%d error=\"%s\"",
                p->spec.topic, p->spec.id.partition, p->stopped_why);
    p->role = REPLICA_FOLLOWER;
    p->is_serving = false;
    extensions_follow_role(p);
    producers_drop_pending(p->producers);
    appends_fail_waiting(p, why == STATUS_DISK_FULL ? STATUS_DISK_FULL : STATUS_NOT_LEADER);
    p->shard->on_state(p->shard->owner, p);
    partition_wake(p);
}

/* The partition may be found for a while yet: by clients, while a broker that stops closes its other
 * replicas, and by its own operations. */
static void on_closed(void *machine)
{
    struct partition *p = machine;
    p->replica = NULL;
    extensions_follow_role(p);
}

static void on_sync_changed(void *machine)
{
    struct partition *p = machine;
    p->shard->on_leadership(p->shard->owner, p);
}

const struct state_machine partition_machine = {
    .apply = on_apply,
    .role_changed = on_role_changed,
    .serving = on_serving,
    .sync_changed = on_sync_changed,
    .applied = on_applied,
    .checkpoint = partition_checkpoint,
    .export_state = partition_export_state,
    .import_state = partition_import_state,
    .stopped = on_stopped,
    .closed = on_closed,
};

/* ---- watching and confirming ---- */

void partition_wake(struct partition *p)
{
    struct list woken; /* who watches again inside its call waits for the next time */
    list_init(&woken);
    list_splice_back(&woken, &p->watches);
    for (struct list *node; (node = list_pop_front(&woken)) != NULL;) {
        struct partition_watch *w = LIST_ENTRY(node, struct partition_watch, node);
        w->cb(w);
    }
}

void partition_watch(struct partition *p, struct partition_watch *w)
{
    if (w->node.next == NULL) list_init(&w->node);
    if (!list_is_linked(&w->node)) list_push_back(&p->watches, &w->node);
}

void partition_unwatch(struct partition_watch *w)
{
    if (w->node.next != NULL) list_remove(&w->node);
}

static void on_confirmed(struct replica_confirm *confirm, enum status result)
{
    struct partition_confirm *c = CONTAINER_OF(confirm, struct partition_confirm, confirm);
    c->cb(c, result);
}

static void on_not_confirmed(struct env_deferred *d)
{
    struct partition_confirm *c = CONTAINER_OF(d, struct partition_confirm, answer);
    c->cb(c, STATUS_NOT_LEADER);
}

void partition_confirm_start(struct partition *p, struct partition_confirm *c)
{
    c->partition = p;
    c->confirm = (struct replica_confirm){ .cb = on_confirmed };
    c->answer = (struct env_deferred){ 0 };
    if (p->replica != NULL)
        replica_confirm_start(p->replica, &c->confirm);
    else
        env_defer(p->shard->env, &c->answer, on_not_confirmed);
}

void partition_confirm_forget(struct partition_confirm *c)
{
    replica_confirm_forget(&c->confirm);
    env_defer_cancel(&c->answer);
}

/* ---- epochs ---- */

bool partition_epoch_end(const struct partition *p, uint32_t epoch, uint32_t *found,
                         uint64_t *end_offset)
{
    struct rlog *log = p->replica != NULL ? replica_log(p->replica) : NULL;
    const struct rlog_term_run *runs;
    size_t n = log != NULL ? rlog_term_runs(log, &runs) : 0;
    if (n == 0 || epoch > p->term) return false;
    /* Every Kafka partition starts at epoch 0, so clients that track no epochs commit offsets with
     * it. No leader has it here, so it is no evidence of a truncation. */
    if (epoch == 0) {
        *found = 0;
        *end_offset = p->high_watermark;
        return true;
    }
    size_t i = 0;
    while (i < n && runs[i].term <= epoch) i++;
    *found = i == 0 ? epoch : runs[i - 1].term;
    *end_offset = i == n || runs[i].first_offset > p->high_watermark ? p->high_watermark
                                                                     : runs[i].first_offset;
    /* The log does not know the epochs of lost replicas, but has their records up to this offset. */
    void *state;
    const struct remote_log *remote = remote_log_of(p, &state);
    uint64_t restored_offset = remote != NULL ? remote->restored_end_offset(state, epoch) : 0;
    if (restored_offset > *end_offset) {
        *found = epoch;
        *end_offset = restored_offset;
    }
    return true;
}

uint32_t partition_epoch_at(const struct partition *p, uint64_t offset)
{
    struct rlog *log = p->replica != NULL ? replica_log(p->replica) : NULL;
    const struct rlog_term_run *runs;
    size_t n = log != NULL ? rlog_term_runs(log, &runs) : 0;
    uint32_t epoch = 0;
    for (size_t i = 0; i < n && runs[i].first_offset <= offset; i++) epoch = runs[i].term;
    return epoch;
}

bool partition_is_held_at(const struct partition *p, uint64_t replica_id, uint64_t offset)
{
    struct replica_facts rf;
    struct rlog *log = p->replica != NULL ? replica_log(p->replica) : NULL;
    if (log == NULL) return false;
    replica_facts(p->replica, &rf);
    for (size_t i = 0; i < rf.members_n; i++) {
        struct entry missing;
        if (rf.members[i].replica_id != replica_id) continue;
        if (rf.match_index[i] >= rf.commit_index) return offset <= p->high_watermark;
        return rlog_entry(log, rf.match_index[i] + 1, &missing) == STATUS_OK &&
               offset <= missing.offset;
    }
    return false;
}
