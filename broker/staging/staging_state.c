#include "broker/staging/staging_state.h"

#include <stdlib.h>

#include "broker/staging/receipts.h"
#include "common/base/array.h"
#include "common/base/assert.h"
#include "common/base/hash_table.h"
#include "common/config/staging_topic.h"
#include "proto/txn_marker.h"

struct staged_transaction {
    int64_t producer_id;
    struct staging_snapshot_action_array actions; /* in the order of its records */
    uint32_t capacity;
    UT_hash_handle hh;
};

/* Finds the action of a half message in its open transaction. */
struct open_half {
    uint64_t offset;
    struct staged_transaction *transaction;
    uint32_t action;
    UT_hash_handle hh;
};

/* The kind of an action that follows a commit's, and has the offset of the commit's own record. */
enum { ACTION_COMMIT_RECORD = DIRECTIVE_CANCEL + 1 };

/* An array of actions doubles. */
enum { ACTION_BYTES = 2 * sizeof(struct staging_snapshot_action) };
static_assert(STAGING_RECORD_BYTES >= ACTION_BYTES + sizeof(struct open_half), "an upper bound");
static_assert(STAGING_RECORD_BYTES >= 2 * ACTION_BYTES, "also for a commit");

/* The timers that one entry starts. They are merged into the queues together. */
struct new_timers {
    struct staging_timer *at[QUEUE_KINDS];
    size_t n[QUEUE_KINDS], capacity;
};

static void new_timers_add(struct new_timers *timers, enum queue_kind queue, struct staging_timer t)
{
    ASSERT(timers->n[queue] < timers->capacity);
    if (timers->at[queue] == NULL) timers->at[queue] = calloc(timers->capacity, sizeof t);
    ASSERT(timers->at[queue] != NULL);
    timers->at[queue][timers->n[queue]++] = t;
}

static void new_timers_finish(struct new_timers *timers, struct staging_state *s)
{
    for (size_t queue = 0; queue < QUEUE_KINDS; queue++) {
        timer_queue_add(&s->queues[queue], timers->at[queue], timers->n[queue]);
        free(timers->at[queue]);
    }
}

static int64_t time_after(int64_t time_ms, int64_t duration_ms)
{
    int64_t sum;
    return __builtin_add_overflow(time_ms, duration_ms, &sum) ? INT64_MAX : sum;
}

static bool is_duration(int64_t ms)
{
    return ms >= 0 && ms <= STAGING_TIME_MAX_MS;
}

/* ---- open transactions ---- */

static struct staged_transaction *transaction_find(const struct staging_state *s,
                                                   int64_t producer_id)
{
    struct staged_transaction *t;
    HASH_FIND(hh, s->transactions, &producer_id, sizeof producer_id, t);
    return t;
}

static struct open_half *open_half_find(const struct staging_state *s, uint64_t offset)
{
    struct open_half *half;
    HASH_FIND(hh, s->open_halves, &offset, sizeof offset, half);
    return half;
}

static void open_half_remove(struct staging_state *s, uint64_t offset)
{
    struct open_half *half = open_half_find(s, offset);
    if (half == NULL) return;
    HASH_DEL(s->open_halves, half);
    s->transactions_bytes -= sizeof *half;
    free(half);
}

static void open_half_add(struct staging_state *s, struct staged_transaction *t, uint32_t action)
{
    struct open_half *half = malloc(sizeof *half);
    ASSERT(half != NULL);
    *half = (struct open_half){ .offset = t->actions.at[action].offset,
                                .transaction = t,
                                .action = action };
    HASH_ADD(hh, s->open_halves, offset, sizeof half->offset, half);
    s->transactions_bytes += sizeof *half;
}

static void transaction_add(struct staging_state *s, int64_t producer_id,
                            const struct staging_snapshot_action *action)
{
    struct staged_transaction *t = transaction_find(s, producer_id);
    if (t == NULL) {
        t = calloc(1, sizeof *t);
        ASSERT(t != NULL);
        t->producer_id = producer_id;
        HASH_ADD(hh, s->transactions, producer_id, sizeof producer_id, t);
        s->transactions_bytes += sizeof *t;
    }
    if (t->actions.n == t->capacity) {
        t->capacity = t->capacity > 0 ? 2 * t->capacity : 1;
        ARRAY_RESIZE(t->actions.at, t->capacity);
    }
    t->actions.at[t->actions.n++] = *action;
    s->transactions_bytes += ACTION_BYTES;
    s->open_cancellations += action->kind == DIRECTIVE_CANCEL;
    if (action->kind == DIRECTIVE_HALF) open_half_add(s, t, t->actions.n - 1);
}

static void transaction_free(struct staging_state *s, struct staged_transaction *t)
{
    for (uint32_t i = 0; i < t->actions.n; i++) {
        if (t->actions.at[i].kind == DIRECTIVE_HALF) open_half_remove(s, t->actions.at[i].offset);
        s->open_cancellations -= t->actions.at[i].kind == DIRECTIVE_CANCEL;
    }
    s->transactions_bytes -= sizeof *t + (size_t)t->actions.n * ACTION_BYTES;
    HASH_DEL(s->transactions, t);
    free(t->actions.at);
    free(t);
}

/* ---- finished messages ---- */

static void retire(struct staging_state *s, uint64_t offset, bool is_delivered)
{
    enum message_state state = message_states_get(&s->messages, offset);
    ASSERT(state != MESSAGE_FINISHED);
    message_states_set(&s->messages, offset, MESSAGE_FINISHED);
    bool is_half = state != MESSAGE_DELAYED || open_half_find(s, offset) != NULL;
    if (!is_half || s->ending_pages_max == 0) return;
    message_states_set(&s->endings, offset, is_delivered ? MESSAGE_COMMITTED : MESSAGE_HALF);
    if (s->endings.pages_n > s->ending_pages_max) message_states_drop_first_page(&s->endings);
}

static void finish(struct staging_state *s, uint64_t offset, enum staging_outcome outcome)
{
    retire(s, offset, outcome == OUTCOME_DELIVERED);
    s->finished[outcome]++;
}

bool staging_state_has_dropped(const struct staging_state *s, uint64_t offset)
{
    enum message_state ending = message_states_get(&s->endings, offset);
    return ending == MESSAGE_HALF || ending == MESSAGE_DELAYED;
}

static void notify_if_late(struct staging_state *s, uint64_t message_offset, uint64_t commit_offset,
                           int64_t time_ms, struct new_timers *timers)
{
    if (message_states_get(&s->endings, message_offset) != MESSAGE_HALF) return;
    message_states_set(&s->endings, message_offset, MESSAGE_DELAYED);
    message_states_set(&s->messages, commit_offset, MESSAGE_HALF);
    struct staging_timer t = { .due_ms = time_ms,
                               .offset = commit_offset,
                               .checks = NOTICE_CHECKS };
    new_timers_add(timers, QUEUE_CHECK, t);
}

/* A receipt that names an undecided message stands for its expiry. */
static enum status apply_receipt(struct staging_state *s, const struct record_batch *b)
{
    struct staging_receipt r;
    struct arena arena;
    arena_init(&arena, LIMIT_COMMAND_BYTES);
    bool is_valid = receipt_parse(b, &arena, &r);
    for (uint32_t i = 0; is_valid && i < r.finished.n; i++) {
        uint64_t offset = r.finished.at[i].first_offset, end = r.finished.at[i].end_offset;
        while ((offset = message_states_next_pending(&s->messages, offset, end)) < end)
            retire(s, offset, message_states_get(&s->messages, offset) != MESSAGE_HALF);
    }
    arena_close(&arena);
    return is_valid ? STATUS_OK : STATUS_MALFORMED;
}

/* ---- lifetime ---- */

void staging_state_init(struct staging_state *s)
{
    *s = (struct staging_state){ .check_after_ms = 0 };
    for (size_t queue = 0; queue < QUEUE_KINDS; queue++)
        timer_queue_init(&s->queues[queue], (enum queue_kind)queue, &s->messages);
}

void staging_state_close(struct staging_state *s)
{
    struct staged_transaction *t, *next;
    HASH_ITER(hh, s->transactions, t, next)
    transaction_free(s, t);
    for (size_t queue = 0; queue < QUEUE_KINDS; queue++) timer_queue_close(&s->queues[queue]);
    message_states_close(&s->messages);
    message_states_close(&s->endings);
}

size_t staging_state_bytes(const struct staging_state *s)
{
    return s->messages.pages_n * STATE_PAGE_BYTES + s->transactions_bytes +
           timer_queue_bytes(&s->queues[QUEUE_DELIVERY]) +
           timer_queue_bytes(&s->queues[QUEUE_CHECK]);
}

/* ---- records ---- */

/* From here on, the message's transaction treats it like a delayed message. */
static bool commit_early(struct staging_state *s, const struct staging_snapshot_action *commit)
{
    const struct open_half *half = open_half_find(s, commit->offset);
    if (half == NULL || !s->rules.keeps_early_commits) return false;
    half->transaction->actions.at[half->action] =
        (struct staging_snapshot_action){ DIRECTIVE_DELAY, commit->offset, commit->due_ms };
    open_half_remove(s, commit->offset);
    message_states_set(&s->messages, commit->offset, MESSAGE_COMMITTED);
    return true;
}

/* Returns whether the action found its message in a state that it applies to. */
static bool execute(struct staging_state *s, const struct staging_snapshot_action *action,
                    int64_t time_ms, struct new_timers *timers)
{
    enum message_state state = message_states_get(&s->messages, action->offset);
    struct staging_timer timer = { .due_ms = action->due_ms, .offset = action->offset };
    switch ((enum directive_kind)action->kind) {
    case DIRECTIVE_DELAY:
        if (state != MESSAGE_DELAYED && state != MESSAGE_COMMITTED) return false;
        new_timers_add(timers, QUEUE_DELIVERY, timer);
        return true;
    case DIRECTIVE_HALF:
        if (state != MESSAGE_DELAYED) return false;
        message_states_set(&s->messages, action->offset, MESSAGE_HALF);
        timer.due_ms = time_after(time_ms, s->check_after_ms);
        new_timers_add(timers, QUEUE_CHECK, timer);
        return true;
    case DIRECTIVE_COMMIT:
        if (state == MESSAGE_DELAYED) return commit_early(s, action);
        if (state != MESSAGE_HALF) return false;
        message_states_set(&s->messages, action->offset, MESSAGE_COMMITTED);
        new_timers_add(timers, QUEUE_DELIVERY, timer);
        return true;
    case DIRECTIVE_CANCEL:
        if (state != MESSAGE_DELAYED && state != MESSAGE_HALF) return false;
        finish(s, action->offset, OUTCOME_CANCELED);
        return true;
    }
    UNREACHABLE();
}

static void end_transaction(struct staging_state *s, struct staged_transaction *t,
                            enum txn_outcome outcome, int64_t time_ms)
{
    struct new_timers timers = { .capacity = t->actions.n };
    for (uint32_t i = 0; i < t->actions.n; i++) {
        const struct staging_snapshot_action *action = &t->actions.at[i];
        if (action->kind == ACTION_COMMIT_RECORD && outcome == TXN_COMMIT)
            notify_if_late(s, action[-1].offset, action->offset, time_ms, &timers);
        if (action->kind == ACTION_COMMIT_RECORD) continue;
        if (outcome == TXN_COMMIT)
            execute(s, action, time_ms, &timers);
        else if (!directive_is_command((enum directive_kind)action->kind) &&
                 message_states_get(&s->messages, action->offset) != MESSAGE_FINISHED)
            finish(s, action->offset, OUTCOME_ABORTED);
    }
    new_timers_finish(&timers, s);
    transaction_free(s, t);
}

static enum status apply_marker(struct staging_state *s, const struct record_batch *b)
{
    struct txn_marker marker;
    if (txn_marker_parse(b, &marker) != STATUS_OK) return STATUS_MALFORMED;
    struct staged_transaction *t = transaction_find(s, b->producer_id);
    if (t != NULL) end_transaction(s, t, marker.outcome, b->max_timestamp_ms);
    return STATUS_OK;
}

void staging_state_apply_import_end(struct staging_state *s, uint64_t end_offset, int64_t time_ms)
{
    struct staged_transaction *t, *next;
    HASH_ITER(hh, s->transactions, t, next)
    end_transaction(s, t, TXN_COMMIT, time_ms);
    /* The original may itself have skipped from this offset, so the distance varies with the time. */
    uint64_t spread =
        (uint64_t)time_ms * UINT64_C(0x9e3779b97f4a7c15) >> 34; /* a hash of 30 bits */
    s->copying.unused_offset = end_offset + STAGING_LOST_OFFSETS_MAX + spread;
}

static bool apply_record(struct staging_state *s, const struct record_batch *b,
                         const struct record *r, struct new_timers *timers)
{
    struct directive d;
    if (directive_parse(r, b->max_timestamp_ms, &d) != NULL) return false;
    struct staging_snapshot_action action = { (int8_t)d.kind, d.offset, d.due_ms };
    bool is_command = directive_is_command(d.kind);
    bool wants_notice =
        d.kind == DIRECTIVE_COMMIT && s->ending_pages_max > 0 && commit_wants_notice(r);
    if (!is_command) message_states_set(&s->messages, d.offset, MESSAGE_DELAYED);
    if (record_batch_is_transactional(b)) {
        transaction_add(s, b->producer_id, &action);
        action = (struct staging_snapshot_action){ ACTION_COMMIT_RECORD, (uint64_t)r->offset, 0 };
        if (wants_notice) transaction_add(s, b->producer_id, &action);
        return true;
    }
    enum message_state met = message_states_get(&s->messages, d.offset);
    if (d.kind == DIRECTIVE_COMMIT &&
        message_states_get(&s->endings, d.offset) == MESSAGE_COMMITTED)
        met = MESSAGE_COMMITTED;
    bool is_changed = execute(s, &action, b->max_timestamp_ms, timers);
    if (wants_notice) notify_if_late(s, d.offset, (uint64_t)r->offset, b->max_timestamp_ms, timers);
    if (is_command && s->on_command != NULL) s->on_command(s, (uint64_t)r->offset, met, is_changed);
    return true;
}

enum status staging_state_apply_batch(struct staging_state *s, const struct record_batch *b)
{
    if (batch_is_receipt(b)) return apply_receipt(s, b);
    if (record_batch_is_marker(b)) return apply_marker(s, b);
    if (record_batch_codec(b) != CODEC_NONE) return STATUS_MALFORMED;
    struct new_timers timers = { .capacity = (size_t)b->count };
    struct record_iterator it;
    bool is_valid = true;
    record_iterator_init(&it, b, b->records);
    for (struct record r; is_valid && record_next(&it, &r);)
        is_valid = apply_record(s, b, &r, &timers);
    new_timers_finish(&timers, s);
    return is_valid ? it.status : STATUS_MALFORMED;
}

/* ---- the leader's entries ---- */

static struct timer_queue *step_queue(struct staging_state *s, int8_t queue)
{
    if (queue != QUEUE_DELIVERY && queue != QUEUE_CHECK) return NULL;
    s->steps[queue]++;
    return &s->queues[queue];
}

static bool apply_decoded(struct staging_state *s, uint64_t index,
                          const struct staging_entry *entry)
{
    struct timer_queue *q;
    switch (entry->kind) {
    case STAGING_ENTRY_SETTINGS:
        s->check_after_ms = entry->settings.check_after_ms;
        return is_duration(s->check_after_ms);
    case STAGING_ENTRY_SPILL:
        q = step_queue(s, entry->spill.queue);
        return q != NULL && timer_queue_spill(q, index, &entry->spill.timers);
    case STAGING_ENTRY_SKIP:
        q = step_queue(s, entry->skip.queue);
        return q != NULL && timer_queue_advance(q, &entry->skip.progress);
    case STAGING_ENTRY_RULES: s->rules = entry->rules.in_force; return true;
    case STAGING_ENTRY_BASELINE: s->copying.has_baseline = true; return true;
    case STAGING_ENTRY_ENDINGS: s->ending_pages_max = entry->endings.pages_max; return true;
    }
    UNREACHABLE();
}

enum status staging_state_apply_entry(struct staging_state *s, uint64_t index, struct slice payload)
{
    struct staging_entry entry;
    struct reader r = reader_of(payload);
    struct arena arena;
    arena_init(&arena, LIMIT_COMMAND_BYTES);
    staging_entry_decode(&r, 0, &arena, &entry);
    enum status result = reader_done(&r);
    if (result == STATUS_OK && !apply_decoded(s, index, &entry)) result = STATUS_MALFORMED;
    arena_close(&arena);
    return result;
}

static int64_t check_interval_ms(uint32_t checks, int64_t max_ms)
{
    int64_t interval_ms = CHECK_INTERVAL_FIRST_MS;
    for (uint32_t i = 1; i < checks && interval_ms < max_ms; i++) interval_ms *= 2;
    return interval_ms < max_ms ? interval_ms : max_ms;
}

/* A command that precedes the intent in the log wins, so each item is judged again. */
static void take_items(struct staging_state *s, struct forward_intent *intent, int64_t time_ms,
                       const struct staging_intent *context)
{
    struct new_timers timers = { .capacity = intent->n };
    uint32_t kept = 0;
    for (uint32_t i = 0; i < intent->n; i++) {
        struct forward_item item = intent->items[i];
        struct staging_timer timer = { .offset = item.offset, .checks = (uint16_t)item.count };
        if (!timer_is_live(&s->queues[context->queue], &timer)) continue;
        intent->items[kept++] = item;
        if (item.kind == COPY_NOTICE) {
            message_states_set(&s->messages, item.offset, MESSAGE_FINISHED);
            continue;
        }
        if (item.kind != COPY_CHECK) {
            finish(s, item.offset, item.kind == COPY_EXPIRY ? OUTCOME_EXPIRED : OUTCOME_DELIVERED);
            continue;
        }
        timer.due_ms =
            time_after(time_ms, check_interval_ms(item.count, context->check_interval_max_ms));
        new_timers_add(&timers, QUEUE_CHECK, timer);
        s->checks++;
    }
    intent->n = kept;
    new_timers_finish(&timers, s);
}

enum status staging_state_apply_intent(struct staging_state *s, struct forward_intent *intent,
                                       int64_t time_ms)
{
    struct staging_intent context;
    struct reader r = reader_of(intent->context);
    struct arena arena;
    arena_init(&arena, LIMIT_COMMAND_BYTES);
    staging_intent_decode(&r, 0, &arena, &context);
    struct timer_queue *q = reader_done(&r) == STATUS_OK ? step_queue(s, context.queue) : NULL;
    bool is_valid = q != NULL && is_duration(context.check_interval_max_ms) &&
                    timer_queue_advance(q, &context.progress);
    if (is_valid) take_items(s, intent, time_ms, &context);
    arena_close(&arena);
    intent->context.n = 0; /* the copies do not need it */
    return is_valid ? STATUS_OK : STATUS_MALFORMED;
}

void staging_state_apply_log_start(struct staging_state *s, uint64_t offset)
{
    for (uint64_t at = 0; (at = message_states_next_pending(&s->messages, at, offset)) < offset;)
        finish(s, at, OUTCOME_PURGED);
    for (size_t queue = 0; queue < QUEUE_KINDS; queue++)
        timer_queue_forget_below(&s->queues[queue], offset);
}

/* ---- the state file ---- */

static void describe_queue(const struct timer_queue *q, struct arena *arena,
                           struct staging_snapshot_queue *out)
{
    out->buffered = (struct staging_timer_array){ .at = q->buffer, .n = (uint32_t)q->buffer_n };
    bool fits = staging_snapshot_run_array_init(&out->runs, arena, (uint32_t)q->runs_n);
    ASSERT(fits);
    for (size_t i = 0; i < q->runs_n; i++) out->runs.at[i] = q->runs[i].summary;
}

static struct staging_page_array describe_pages(const struct message_states *m, struct arena *arena)
{
    struct staging_page_array pages;
    bool fits = staging_page_array_init(&pages, arena, (uint32_t)m->pages_n);
    ASSERT(fits);
    for (size_t i = 0; i < m->pages_n; i++)
        pages.at[i] = (struct staging_page){ m->pages[i].number,
                                             slice_of(m->pages[i].bits, STATE_PAGE_BYTES) };
    return pages;
}

struct buf *staging_state_save(const struct staging_state *s)
{
    struct staging_snapshot snapshot = { .check_after_ms = s->check_after_ms };
    struct arena arena;
    arena_init(&arena, LIMIT_REQUEST_ARENA_BYTES);
    bool fits = staging_snapshot_queue_array_init(&snapshot.queues, &arena, QUEUE_KINDS) &&
                staging_snapshot_transaction_array_init(&snapshot.transactions, &arena,
                                                        HASH_COUNT(s->transactions));
    ASSERT(fits);
    snapshot.pages = describe_pages(&s->messages, &arena);
    for (size_t queue = 0; queue < QUEUE_KINDS; queue++)
        describe_queue(&s->queues[queue], &arena, &snapshot.queues.at[queue]);
    struct staging_snapshot_transaction *to = snapshot.transactions.at;
    for (const struct staged_transaction *t = s->transactions; t != NULL; t = t->hh.next)
        *to++ = (struct staging_snapshot_transaction){ t->producer_id, t->actions };
    struct writer w;
    writer_init(&w, NULL);
    staging_snapshot_encode(&w, 0, &snapshot);
    bool has_copying =
        s->copying.has_baseline || s->copying.unused_offset > 0 || s->ending_pages_max > 0;
    if (s->rules.keeps_early_commits || has_copying) staging_rules_encode(&w, 0, &s->rules);
    if (has_copying) staging_copying_encode(&w, 0, &s->copying);
    struct staging_endings endings = { s->ending_pages_max, describe_pages(&s->endings, &arena) };
    if (s->ending_pages_max > 0) staging_endings_encode(&w, 0, &endings);
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    arena_close(&arena);
    return bytes;
}

static bool load_transaction(struct staging_state *s, const struct staging_snapshot_transaction *t)
{
    for (uint32_t i = 0; i < t->actions.n; i++) {
        bool follows_commit = i > 0 && t->actions.at[i - 1].kind == DIRECTIVE_COMMIT;
        if (t->actions.at[i].kind < DIRECTIVE_DELAY ||
            t->actions.at[i].kind > (follows_commit ? ACTION_COMMIT_RECORD : DIRECTIVE_CANCEL))
            return false;
        if (t->actions.at[i].kind == DIRECTIVE_HALF &&
            open_half_find(s, t->actions.at[i].offset) != NULL)
            return false;
        transaction_add(s, t->producer_id, &t->actions.at[i]);
    }
    return true;
}

static bool load_pages(struct message_states *m, struct staging_page_array pages)
{
    for (uint32_t i = 0; i < pages.n; i++)
        if (!message_states_load_page(m, pages.at[i].number, pages.at[i].bits)) return false;
    return true;
}

static bool load_decoded(struct staging_state *s, const struct staging_snapshot *snapshot)
{
    bool is_valid = is_duration(snapshot->check_after_ms) && snapshot->queues.n == QUEUE_KINDS;
    s->check_after_ms = snapshot->check_after_ms;
    is_valid = is_valid && load_pages(&s->messages, snapshot->pages);
    for (size_t queue = 0; is_valid && queue < QUEUE_KINDS; queue++)
        is_valid = timer_queue_load(&s->queues[queue], &snapshot->queues.at[queue]);
    for (uint32_t i = 0; is_valid && i < snapshot->transactions.n; i++)
        is_valid = load_transaction(s, &snapshot->transactions.at[i]);
    return is_valid;
}

enum status staging_state_load(struct staging_state *s, struct slice bytes)
{
    struct staging_snapshot snapshot;
    struct staging_endings endings = { .pages_max = 0 };
    struct reader r = reader_of(bytes);
    struct arena arena;
    arena_init(&arena, MIB(256)); /* decoding an array takes up to four times its size */
    staging_snapshot_decode(&r, 0, &arena, &snapshot);
    if (reader_ok(&r) && reader_left(&r) > 0) staging_rules_decode(&r, 0, NULL, &s->rules);
    if (reader_ok(&r) && reader_left(&r) > 0) staging_copying_decode(&r, 0, NULL, &s->copying);
    if (reader_ok(&r) && reader_left(&r) > 0) staging_endings_decode(&r, 0, &arena, &endings);
    bool is_valid = reader_done(&r) == STATUS_OK && load_decoded(s, &snapshot);
    s->ending_pages_max = endings.pages_max;
    is_valid = is_valid && load_pages(&s->endings, endings.pages);
    arena_close(&arena);
    return is_valid ? STATUS_OK : STATUS_MALFORMED;
}
