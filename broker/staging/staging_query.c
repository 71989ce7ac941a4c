/* A command is appended as the records that a client would produce. The state reports what each of
 * them met when it is applied, so the response is exact even if a delivery races with it.
 *
 * A list goes through each queue's runs in the order of their indexes, and through its buffer last.
 * Timers move only from the buffer into a newer run, so it misses none that stay pending. */
#include "broker/staging/staging_query.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "broker/forwarding/forward_state.h"
#include "broker/partition/partition_queue.h"
#include "broker/staging/staging_impl.h"
#include "common/base/assert.h"
#include "common/base/order.h"

enum { COMMAND_TIMEOUT_MS = 10000, DELIVERY_STALLED_MS = 2000 };

static_assert((int)STAGED_MESSAGES_STAGED_STATE_HALF == (int)MESSAGE_HALF &&
                  (int)STAGED_MESSAGES_STAGED_STATE_COMMITTED == (int)MESSAGE_COMMITTED,
              "one numbering");

/* NULL unless this replica leads. */
static struct staging_partition *leading(const struct partition *p)
{
    struct staging_partition *x = partition_extension(p, EXTENSION_STAGING);
    return x != NULL && x->leader != NULL ? x : NULL;
}

/* The due messages that their target has not taken, for example because it is full. Those of a younger
 * intent have usually arrived, and would be counted on both sides. */
static uint64_t count_stalled(const struct staging_partition *x)
{
    int64_t wall_ms = env_wall_ms(x->staging->opts.env);
    uint64_t n = 0, start_offset = partition_next_log_start(x->partition);
    for (const struct open_intent *o = NULL; (o = forwarder_next_open(x->partition, o)) != NULL;) {
        if (o->intent.source != EXTENSION_STAGING || o->opened_ms > wall_ms - DELIVERY_STALLED_MS)
            continue;
        for (const struct forward_item *i = o->intent.items; i < o->intent.items + o->intent.n; i++)
            n += i->kind == COPY_DELIVERY && i->offset >= start_offset;
    }
    return n;
}

static void count_pending(const struct staging_partition *x, struct staged_messages_response *out)
{
    const uint64_t *counts = x->state.messages.counts;
    out->delayed_count =
        (int64_t)(counts[MESSAGE_DELAYED] + counts[MESSAGE_COMMITTED] + count_stalled(x));
    out->half_count = (int64_t)counts[MESSAGE_HALF];
}

int64_t staged_query_count_delayed(const struct partition *p)
{
    struct staged_messages_response counts = { .delayed_count = -1 };
    if (leading(p) != NULL) count_pending(leading(p), &counts);
    return counts.delayed_count;
}

/* One message for each requested offset, in the same order. */
static bool name_requested(const struct staged_query *q)
{
    const struct int64_array *offsets = &q->request->offsets;
    if (!staged_messages_message_array_init(&q->response->messages, q->arena, offsets->n))
        return false;
    for (uint32_t i = 0; i < offsets->n; i++) q->response->messages.at[i].offset = offsets->at[i];
    return true;
}

/* ---- commands ---- */

struct command {
    struct staged_query *query;
    struct partition *partition;
    struct partition_append append;
    uint64_t base_offset; /* UINT64_MAX until it is appended */
    struct list node;     /* in staging_partition.commands, while that leads */
    struct env_deferred refusal;
};

void staged_query_note_offset(struct staging_partition *x, const struct partition_append *a,
                              uint64_t base_offset)
{
    LIST_FOR_EACH(node, &x->commands)
    {
        struct command *c = LIST_ENTRY(node, struct command, node);
        if (&c->append == a) c->base_offset = base_offset;
    }
}

void staged_query_on_command(struct staging_state *s, uint64_t command_offset,
                             enum message_state met, bool is_changed)
{
    LIST_FOR_EACH(node, &CONTAINER_OF(s, struct staging_partition, state)->commands)
    {
        const struct command *c = LIST_ENTRY(node, struct command, node);
        const struct staged_messages_message_array *messages = &c->query->response->messages;
        if (command_offset < c->base_offset || command_offset - c->base_offset >= messages->n)
            continue;
        struct staged_messages_message *m = &messages->at[command_offset - c->base_offset];
        m->state = (enum staged_messages_staged_state)met;
        m->is_changed = is_changed;
    }
}

static void finish_command(struct command *c, enum status result)
{
    struct staged_query *q = c->query;
    const struct staging_partition *x = leading(c->partition);
    if (x != NULL) count_pending(x, q->response);
    /* A replica that has resigned no longer reports what the commands met. */
    if (result == STATUS_OK && !list_is_linked(&c->node)) result = STATUS_LEADERSHIP_LOST;
    list_remove(&c->node);
    partition_release(c->partition);
    free(c);
    q->cb(q, result);
}

static void on_appended(struct partition_append *append, enum status result)
{
    struct command *c = CONTAINER_OF(append, struct command, append);
    c->query->reason = append->reason;
    c->query->was_appended = append->was_appended;
    finish_command(c, result);
}

static void on_no_memory(struct env_deferred *d)
{
    finish_command(CONTAINER_OF(d, struct command, refusal), STATUS_NO_MEMORY);
}

static struct buf *command_batch(const struct staging_partition *x,
                                 const struct staged_messages_request *request)
{
    bool is_commit = request->action == STAGED_MESSAGES_STAGED_ACTION_COMMIT;
    int32_t partition = partition_spec(x->partition)->id.partition;
    char id[STAGED_ID_SIZE], delay[STAGED_ID_SIZE];
    snprintf(delay, sizeof delay, "%" PRId64, request->delay_ms);
    struct writer records, headers;
    writer_init(&records, NULL);
    for (uint32_t i = 0; i < request->offsets.n; i++) {
        struct record r = { .headers_n = 1 + (request->delay_ms != 0) + is_commit };
        staged_id_text(partition, (uint64_t)request->offsets.at[i], id);
        writer_init(&headers, NULL);
        record_header_encode(&headers, slice_of_text(is_commit ? HEADER_COMMIT : HEADER_CANCEL),
                             slice_of_text(id));
        if (is_commit) /* the response tells the outcome, so no notice is needed */
            record_header_encode(&headers, slice_of_text(HEADER_OUTCOME), slice_of_text(""));
        if (request->delay_ms != 0)
            record_header_encode(&headers, slice_of_text(HEADER_DELAY_MS), slice_of_text(delay));
        struct buf *bytes = writer_finish_buf(&headers);
        r.headers = buf_slice(bytes);
        record_encode(&records, &r, 0, i);
        buf_unref(bytes);
    }
    struct buf *encoded = writer_finish_buf(&records);
    struct buf *batch = record_batch_around(x->staging->opts.account, buf_slice(encoded),
                                            request->offsets.n, 0, 0, RECORD_BATCH_PLAIN);
    buf_unref(encoded);
    return batch;
}

static void start_command(struct staging_partition *x, struct staged_query *q)
{
    struct command *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->query = q;
    c->partition = x->partition;
    c->base_offset = UINT64_MAX;
    list_init(&c->node);
    partition_hold(x->partition);
    if (!name_requested(q)) {
        env_defer(x->staging->opts.env, &c->refusal, on_no_memory);
        return;
    }
    struct buf *batch = command_batch(x, q->request);
    c->append = (struct partition_append){ .batch = { batch, buf_slice(batch) },
                                           .timeout_ms = COMMAND_TIMEOUT_MS,
                                           .is_acks_all = true,
                                           .cb = on_appended };
    if (x->leader != NULL) list_push_back(&x->commands, &c->node);
    partition_append_start(x->partition, &c->append);
}

/* ---- lists ---- */

struct listing {
    struct staged_query *query;
    struct partition *partition;
    int64_t *offsets; /* those of the request, sorted */
    int queue;        /* it counts down, because a commit moves a message to the delivery queue */
    uint64_t next_index;
    struct staging_timer *found; /* the first `max` so far, sorted */
    size_t found_n, max;
    struct run_read read;
    struct env_deferred begin;
};

static void continue_listing(struct listing *l);

static int compare_timer_offsets(const void *a, const void *b)
{
    const struct staging_timer *x = a, *y = b;
    return (x->offset > y->offset) - (x->offset < y->offset);
}

static bool is_wanted(const struct listing *l, const struct staging_timer *t)
{
    const struct staged_messages_request *request = l->query->request;
    int64_t offset = (int64_t)t->offset;
    if (request->offsets.n > 0)
        return bsearch(&offset, l->offsets, request->offsets.n, sizeof offset, order_i64) != NULL;
    return t->due_ms > request->after_due_ms ||
           (t->due_ms == request->after_due_ms && offset > request->after_offset);
}

static bool may_have_wanted(const struct listing *l, const struct staging_snapshot_run *run)
{
    const struct staged_messages_request *request = l->query->request;
    if (request->offsets.n > 0)
        return (uint64_t)l->offsets[0] <= run->offset_max &&
               (uint64_t)l->offsets[request->offsets.n - 1] >= run->offset_min;
    return l->max > 0 && run->last_due_ms >= request->after_due_ms &&
           (l->found_n < l->max || run->next_due_ms <= l->found[l->max - 1].due_ms);
}

/* The timers are sorted, so at most `max` of them can matter. */
static void collect(struct listing *l, const struct timer_queue *queue,
                    const struct staging_timer *timers, size_t n)
{
    size_t before = l->found_n;
    for (size_t i = 0; i < n && l->found_n - before < l->max; i++)
        if (is_wanted(l, &timers[i]) && timer_is_live(queue, &timers[i]))
            l->found[l->found_n++] = timers[i];
    qsort(l->found, l->found_n, sizeof *l->found, timer_compare);
    if (l->found_n > l->max) l->found_n = l->max;
}

static void describe(const struct staging_partition *x, const struct staging_timer *t,
                     struct staged_messages_message *m)
{
    enum message_state state = message_states_get(&x->state.messages, (uint64_t)m->offset);
    m->state = (enum staged_messages_staged_state)state;
    if (t == NULL || state == MESSAGE_FINISHED) return;
    m->due_ms = t->due_ms;
    m->checks = t->checks;
}

static bool write_listing(struct listing *l, const struct staging_partition *x)
{
    const struct staged_query *q = l->query;
    struct staged_messages_message_array *messages = &q->response->messages;
    count_pending(x, q->response);
    if (q->request->offsets.n == 0) {
        if (!staged_messages_message_array_init(messages, q->arena, (uint32_t)l->found_n))
            return false;
        for (size_t i = 0; i < l->found_n; i++) {
            messages->at[i].offset = (int64_t)l->found[i].offset;
            describe(x, &l->found[i], &messages->at[i]);
            messages->at[i].due_ms = l->found[i].due_ms; /* the next page starts behind it */
        }
        return true;
    }
    if (!name_requested(q)) return false;
    qsort(l->found, l->found_n, sizeof *l->found, compare_timer_offsets);
    for (uint32_t i = 0; i < messages->n; i++) {
        struct staging_timer key = { .offset = (uint64_t)messages->at[i].offset };
        describe(x, bsearch(&key, l->found, l->found_n, sizeof key, compare_timer_offsets),
                 &messages->at[i]);
    }
    return true;
}

static void finish_listing(struct listing *l, enum status result)
{
    struct staged_query *q = l->query;
    partition_release(l->partition);
    free(l->offsets);
    free(l->found);
    free(l);
    q->cb(q, result);
}

static void on_run_read(struct run_read *read, const struct staging_timer_array *timers)
{
    struct listing *l = CONTAINER_OF(read, struct listing, read);
    const struct staging_partition *x = leading(l->partition);
    const struct timer_queue *queue = x != NULL ? &x->state.queues[l->queue] : NULL;
    const struct timer_run *run = x != NULL ? timer_queue_run_from(queue, read->index) : NULL;
    if (run != NULL && run->summary.index == read->index) {
        if (timers == NULL || timers->n != run->summary.count) {
            finish_listing(l, STATUS_FAULTY);
            return;
        }
        uint32_t position = run->summary.position;
        collect(l, queue, timers->at + position, timers->n - position);
    }
    continue_listing(l);
}

static void continue_listing(struct listing *l)
{
    const struct staging_partition *x = leading(l->partition);
    if (x == NULL) {
        finish_listing(l, STATUS_NOT_LEADER);
        return;
    }
    for (; l->queue >= 0; l->queue--, l->next_index = 0) {
        const struct timer_queue *queue = &x->state.queues[l->queue];
        for (const struct timer_run *run;
             (run = timer_queue_run_from(queue, l->next_index)) != NULL;) {
            l->next_index = run->summary.index + 1;
            if (!may_have_wanted(l, &run->summary)) continue;
            run_read_start(&l->read, x, run->summary.index);
            return;
        }
        collect(l, queue, queue->buffer, queue->buffer_n);
    }
    finish_listing(l, write_listing(l, x) ? STATUS_OK : STATUS_NO_MEMORY);
}

static void on_begin(struct env_deferred *d)
{
    continue_listing(CONTAINER_OF(d, struct listing, begin));
}

static void start_listing(const struct staging_partition *x, struct staged_query *q)
{
    const struct int64_array *offsets = &q->request->offsets;
    struct listing *l = calloc(1, sizeof *l);
    ASSERT(l != NULL);
    l->query = q;
    l->partition = x->partition;
    l->queue = QUEUE_KINDS - 1;
    l->max = offsets->n > 0 ? QUEUE_KINDS * (size_t)offsets->n : (size_t)q->request->max_messages;
    l->found = calloc(2 * l->max + 1, sizeof *l->found);
    l->offsets = calloc(offsets->n + 1, sizeof *l->offsets);
    ASSERT(l->found != NULL && l->offsets != NULL);
    for (uint32_t i = 0; i < offsets->n; i++) l->offsets[i] = offsets->at[i];
    qsort(l->offsets, offsets->n, sizeof *l->offsets, order_i64);
    l->read.cb = on_run_read;
    partition_hold(x->partition);
    env_defer(x->staging->opts.env, &l->begin, on_begin);
}

void staged_query_start(struct partition *p, struct staged_query *q)
{
    struct staging_partition *x = partition_extension(p, EXTENSION_STAGING);
    ASSERT(x != NULL);
    if (q->request->action == STAGED_MESSAGES_STAGED_ACTION_LIST)
        start_listing(x, q);
    else
        start_command(x, q);
}
