#include "broker/staging/timer_queue.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"

/* The window of the one run whose timers come before those of all others. */
enum { LEADING_WINDOW_TIMERS = 4096 };

int timer_compare(const void *a, const void *b)
{
    const struct staging_timer *x = a, *y = b;
    if (x->due_ms != y->due_ms) return x->due_ms < y->due_ms ? -1 : 1;
    return (x->offset > y->offset) - (x->offset < y->offset);
}

static bool is_ascending(const struct staging_timer_array *timers)
{
    for (uint32_t i = 1; i < timers->n; i++)
        if (timer_compare(&timers->at[i - 1], &timers->at[i]) >= 0) return false;
    return true;
}

void timer_queue_init(struct timer_queue *q, enum queue_kind kind,
                      const struct message_states *states)
{
    *q = (struct timer_queue){ .kind = kind, .states = states };
}

void timer_queue_close(struct timer_queue *q)
{
    for (size_t i = 0; i < q->runs_n; i++) free(q->runs[i].window);
    free(q->runs);
    free(q->buffer);
}

bool timer_is_live(const struct timer_queue *q, const struct staging_timer *t)
{
    enum message_state state = message_states_get(q->states, t->offset);
    if (q->kind == QUEUE_CHECK) return state == MESSAGE_HALF;
    return state == MESSAGE_DELAYED || state == MESSAGE_COMMITTED;
}

size_t timer_queue_bytes(const struct timer_queue *q)
{
    return q->buffer_n * sizeof *q->buffer + q->runs_bytes;
}

/* ---- the buffer ---- */

/* Makes room for n timers, and gives back what is far more than that. */
static void fit_buffer(struct timer_queue *q, size_t n)
{
    enum { CAPACITY_MIN = 64 };
    if (n <= q->buffer_capacity &&
        (q->buffer_capacity <= CAPACITY_MIN || n >= q->buffer_capacity / 4))
        return;
    q->buffer_capacity = n + n / 2 > CAPACITY_MIN ? n + n / 2 : CAPACITY_MIN;
    ARRAY_RESIZE(q->buffer, q->buffer_capacity);
}

/* How many of the first n timers come before t. */
static size_t count_before(const struct staging_timer *timers, size_t n,
                           const struct staging_timer *t)
{
    size_t low = 0;
    while (low < n) {
        size_t middle = low + (n - low) / 2;
        if (timer_compare(&timers[middle], t) < 0)
            low = middle + 1;
        else
            n = middle;
    }
    return low;
}

void timer_queue_add(struct timer_queue *q, struct staging_timer *timers, size_t n)
{
    if (n == 0) return;
    qsort(timers, n, sizeof *timers, timer_compare);
    fit_buffer(q, q->buffer_n + n);
    size_t unmoved = q->buffer_n;
    for (size_t left = n; left > 0; left--) {
        size_t at = count_before(q->buffer, unmoved, &timers[left - 1]);
        memmove(q->buffer + at + left, q->buffer + at, (unmoved - at) * sizeof *timers);
        q->buffer[at + left - 1] = timers[left - 1];
        unmoved = at;
    }
    q->buffer_n += n;
}

/* Removes the given timers, and the dead ones among the first `examined`, which include those. */
static void remove_buffered(struct timer_queue *q, const struct staging_timer_array *timers,
                            size_t examined)
{
    size_t kept = 0;
    uint32_t next = 0;
    if (examined == 0) return;
    for (size_t i = 0; i < examined; i++) {
        const struct staging_timer *t = &q->buffer[i];
        while (next < timers->n && timer_compare(&timers->at[next], t) < 0) next++;
        bool is_named = next < timers->n && timer_compare(&timers->at[next], t) == 0;
        if (!is_named && timer_is_live(q, t)) q->buffer[kept++] = *t;
    }
    memmove(q->buffer + kept, q->buffer + examined, (q->buffer_n - examined) * sizeof *q->buffer);
    q->buffer_n -= examined - kept;
    fit_buffer(q, q->buffer_n);
}

/* ---- runs ---- */

static size_t run_bytes(const struct staging_snapshot_run *summary)
{
    size_t window_n = summary->count < WINDOW_TIMERS ? summary->count : WINDOW_TIMERS;
    return sizeof(struct timer_run) + window_n * sizeof(struct staging_timer);
}

static bool add_run(struct timer_queue *q, const struct staging_snapshot_run *summary)
{
    if (summary->index == 0 || summary->position >= summary->count ||
        summary->count > RUN_TIMERS_MAX || timer_queue_run_from(q, summary->index) != NULL)
        return false;
    struct timer_run *runs = ARRAY_RESIZE(q->runs, q->runs_n + 1);
    runs[q->runs_n++] = (struct timer_run){ .summary = *summary };
    q->runs_bytes += run_bytes(summary);
    return true;
}

static void drop_finished_runs(struct timer_queue *q, uint64_t log_start_offset)
{
    size_t kept = 0;
    for (size_t i = 0; i < q->runs_n; i++) {
        const struct timer_run *run = &q->runs[i];
        if (run->summary.position < run->summary.count &&
            run->summary.offset_max >= log_start_offset) {
            q->runs[kept++] = *run;
            continue;
        }
        q->runs_bytes -= run_bytes(&run->summary);
        free(run->window);
    }
    q->runs_n = kept;
}

struct timer_run *timer_queue_run_from(const struct timer_queue *q, uint64_t index)
{
    size_t low = 0, high = q->runs_n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (q->runs[middle].summary.index < index)
            low = middle + 1;
        else
            high = middle;
    }
    return low < q->runs_n ? &q->runs[low] : NULL;
}

bool timer_queue_spill(struct timer_queue *q, uint64_t index,
                       const struct staging_timer_array *timers)
{
    if (!is_ascending(timers)) return false;
    remove_buffered(q, timers, q->buffer_n);
    struct staging_snapshot_run summary = { .index = index,
                                            .count = timers->n,
                                            .offset_min = UINT64_MAX };
    bool has_live = false;
    for (uint32_t i = 0; i < timers->n; i++) {
        const struct staging_timer *t = &timers->at[i];
        if (i == 0) summary.next_due_ms = t->due_ms;
        summary.last_due_ms = t->due_ms;
        if (t->offset < summary.offset_min) summary.offset_min = t->offset;
        if (t->offset > summary.offset_max) summary.offset_max = t->offset;
        has_live = has_live || timer_is_live(q, t);
    }
    return !has_live || add_run(q, &summary);
}

bool timer_queue_advance(struct timer_queue *q, const struct staging_progress *progress)
{
    const struct staging_timer_array *buffered = &progress->buffered;
    if (!is_ascending(buffered)) return false;
    if (buffered->n > 0) {
        size_t before = count_before(q->buffer, q->buffer_n, &buffered->at[buffered->n - 1]);
        remove_buffered(q, buffered, before < q->buffer_n ? before + 1 : before);
    }
    for (uint32_t i = 0; i < progress->cursors.n; i++) {
        const struct staging_progress_cursor *c = &progress->cursors.at[i];
        struct timer_run *run = timer_queue_run_from(q, c->index);
        if (run == NULL || run->summary.index != c->index) continue; /* it was purged meanwhile */
        if (c->position <= run->summary.position) return false;
        run->summary.position = c->position;
        run->summary.next_due_ms = c->next_due_ms;
    }
    drop_finished_runs(q, 0);
    return true;
}

void timer_queue_forget_below(struct timer_queue *q, uint64_t offset)
{
    drop_finished_runs(q, offset);
}

bool timer_queue_load(struct timer_queue *q, const struct staging_snapshot_queue *stored)
{
    if (!is_ascending(&stored->buffered)) return false;
    timer_queue_add(q, stored->buffered.at, stored->buffered.n);
    for (uint32_t i = 0; i < stored->runs.n; i++)
        if (!add_run(q, &stored->runs.at[i])) return false;
    return true;
}

/* ---- the leader's merge ---- */

struct staging_timer_array timer_queue_plan_spill(const struct timer_queue *q, size_t run_timers)
{
    struct staging_timer *timers = calloc(run_timers, sizeof *timers);
    ASSERT(timers != NULL);
    size_t n = 0;
    for (size_t i = q->buffer_n; i > 0 && n < run_timers; i--)
        if (timer_is_live(q, &q->buffer[i - 1])) timers[run_timers - ++n] = q->buffer[i - 1];
    memmove(timers, timers + run_timers - n, n * sizeof *timers);
    return (struct staging_timer_array){ .at = timers, .n = n > run_timers / 2 ? (uint32_t)n : 0 };
}

static const struct staging_timer *window_at(const struct timer_run *run, uint32_t position)
{
    bool is_inside =
        position >= run->window_position && position - run->window_position < run->window_n;
    return is_inside ? &run->window[position - run->window_position] : NULL;
}

/* The run's next timer, or else a value that is not behind it. */
static struct staging_timer head_of(const struct timer_run *run)
{
    const struct staging_timer *head = window_at(run, run->summary.position);
    if (head != NULL) return *head;
    return (struct staging_timer){ .due_ms = run->summary.next_due_ms,
                                   .offset = run->summary.offset_min };
}

int64_t timer_queue_next_due_ms(const struct timer_queue *q)
{
    int64_t due_ms = q->buffer_n > 0 ? q->buffer[0].due_ms : INT64_MAX;
    for (size_t i = 0; i < q->runs_n; i++) {
        int64_t run_due_ms = head_of(&q->runs[i]).due_ms;
        if (run_due_ms < due_ms) due_ms = run_due_ms;
    }
    return due_ms;
}

static void set_window(struct timer_run *run, const struct staging_timer *timers, uint32_t n)
{
    struct staging_timer *window = calloc(n, sizeof *window);
    ASSERT(window != NULL);
    memcpy(window, timers, n * sizeof *window);
    free(run->window);
    run->window = window;
    run->window_position = run->summary.position;
    run->window_n = n;
}

/* Leaves the other runs a window of ordinary size, and returns the first of their timers. */
static struct staging_timer narrow_others(struct timer_queue *q, const struct timer_run *except)
{
    struct staging_timer first = { .due_ms = INT64_MAX };
    for (size_t i = 0; i < q->runs_n; i++) {
        struct timer_run *run = &q->runs[i];
        if (run == except) continue;
        struct staging_timer head = head_of(run);
        if (timer_compare(&head, &first) < 0) first = head;
        if (run->window_n <= WINDOW_TIMERS) continue;
        const struct staging_timer *rest = window_at(run, run->summary.position);
        if (rest != NULL) {
            uint32_t left = run->window_n - (uint32_t)(rest - run->window);
            set_window(run, rest, left < WINDOW_TIMERS ? left : WINDOW_TIMERS);
        } else {
            free(run->window);
            *run = (struct timer_run){ .summary = run->summary };
        }
    }
    return first;
}

bool timer_queue_load_window(struct timer_queue *q, struct timer_run *run,
                             const struct staging_timer_array *timers)
{
    if (timers->n != run->summary.count) return false;
    struct staging_timer rival = narrow_others(q, run);
    const struct staging_timer *rest = timers->at + run->summary.position;
    size_t left = timers->n - run->summary.position, n = count_before(rest, left, &rival);
    if (n > LEADING_WINDOW_TIMERS) n = LEADING_WINDOW_TIMERS;
    if (n < WINDOW_TIMERS) n = left < WINDOW_TIMERS ? left : WINDOW_TIMERS;
    set_window(run, rest, (uint32_t)n);
    return true;
}

/* One input of the merge: a run, or the buffer. */
struct merge_input {
    struct staging_timer head;   /* if !is_loaded, a value that is not behind the next timer */
    const struct timer_run *run; /* NULL: the buffer */
    uint32_t position;
    bool is_loaded;
};

static void sift_down(struct merge_input *heap, size_t n, size_t i)
{
    for (size_t child; (child = 2 * i + 1) < n; i = child) {
        if (child + 1 < n && timer_compare(&heap[child + 1].head, &heap[child].head) < 0) child++;
        if (timer_compare(&heap[i].head, &heap[child].head) <= 0) return;
        struct merge_input parent = heap[i];
        heap[i] = heap[child];
        heap[child] = parent;
    }
}

/* Returns the number of inputs, which it arranges as a heap. */
static size_t begin_merge(const struct timer_queue *q, struct merge_input *inputs)
{
    size_t n = 0;
    if (q->buffer_n > 0)
        inputs[n++] = (struct merge_input){ .head = q->buffer[0], .is_loaded = true };
    for (size_t i = 0; i < q->runs_n; i++) {
        const struct timer_run *run = &q->runs[i];
        uint32_t position = run->summary.position;
        inputs[n++] = (struct merge_input){ .head = head_of(run),
                                            .run = run,
                                            .position = position,
                                            .is_loaded = window_at(run, position) != NULL };
    }
    for (size_t i = n / 2; i > 0; i--) sift_down(inputs, n, i - 1);
    return n;
}

/* Returns false if the input has no further timer. */
static bool step_input(const struct timer_queue *q, struct merge_input *in)
{
    if (++in->position == (in->run != NULL ? in->run->summary.count : q->buffer_n)) return false;
    const struct staging_timer *next =
        in->run != NULL ? window_at(in->run, in->position) : &q->buffer[in->position];
    in->is_loaded = next != NULL;
    if (next != NULL) in->head = *next;
    return true;
}

static void note_progress(const struct timer_queue *q, const struct merge_input *in,
                          struct staging_progress *progress)
{
    if (in->run == NULL)
        progress->buffered = (struct staging_timer_array){ .at = q->buffer, .n = in->position };
    else if (in->position > in->run->summary.position)
        progress->cursors.at[progress->cursors.n++] =
            (struct staging_progress_cursor){ .index = in->run->summary.index,
                                              .position = in->position,
                                              .next_due_ms = in->head.due_ms };
}

void timer_queue_pick(const struct timer_queue *q, int64_t now_ms, uint32_t max,
                      struct timer_pick *out)
{
    struct merge_input *heap = calloc(q->runs_n + 1, sizeof *heap);
    *out = (struct timer_pick){
        .timers = malloc(max * sizeof *out->timers),
        .progress.cursors.at = calloc(q->runs_n + 1, sizeof *out->progress.cursors.at),
    };
    ASSERT(heap != NULL && out->timers != NULL && out->progress.cursors.at != NULL);
    size_t n = begin_merge(q, heap);
    for (uint32_t used = 0; n > 0 && out->n < max && used < PICK_TIMERS_MAX; used++) {
        struct merge_input *top = heap;
        bool is_due = top->head.due_ms <= now_ms;
        if (!top->is_loaded) {
            if (is_due) out->unloaded_index = top->run->summary.index;
            out->can_extend = is_due && top->position - top->run->summary.position < WINDOW_TIMERS;
            break;
        }
        if (timer_is_live(q, &top->head)) {
            if (!is_due) break;
            out->timers[out->n++] = top->head;
        }
        if (!step_input(q, top)) {
            note_progress(q, top, &out->progress);
            *top = heap[--n];
        }
        sift_down(heap, n, 0);
    }
    out->leaves_due = n > 0 && heap->head.due_ms <= now_ms;
    for (size_t i = 0; i < n; i++) note_progress(q, &heap[i], &out->progress);
    free(heap);
}

void timer_pick_close(struct timer_pick *pick)
{
    free(pick->timers);
    free(pick->progress.cursors.at);
}
