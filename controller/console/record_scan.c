/* A log can only be read forwards, so a step reads windows:
 *
 * 1. Cut a window from the oldest or the newest end of a range. A search takes the ranges in turn,
 *    several at once if their windows are small. Browsing needs few records of each, and reads the
 *    windows of all ranges together.
 * 2. Read it, and keep the best `count` matches of the step.
 * 3. Take the window off its range, and size the next one by the bytes that this one had.
 * 4. After a pass over all ranges, stop if `count` records are kept. Stop at any time if the step's
 *    time or bytes are used.
 * 5. Give back to the ranges the offsets of the matches that were not kept.
 *
 * If a limit ends a window early, an oldest-first scan goes on from there. A newest-first scan has
 * missed the window's best records, so it forgets the window and tries a smaller one. */
#include "controller/console/record_scan.h"

#include <stdlib.h>

#include "common/base/array.h"
#include "common/base/assert.h"

enum {
    STEP_MS = 500,
    STEP_BYTES = 32 << 20,
    /* Responses pass through the controller's event loop, which copies each in one piece. */
    FETCH_BYTES = 1 << 20,
    BROWSING_PARTITION_BYTES_MIN = 64 << 10,
    KEPT_BYTES_MAX = 16 << 20, /* unless a single record is larger */
    WINDOW_BYTES = 8 << 20,
    WINDOW_FIRST = 1000,
    WINDOW_GROWTH_MAX = 8,
    WINDOW_MAX = 1 << 30,
    /* Windows get no more Fetch after the first limit, and are broken off at the second. */
    WINDOWS_FETCH_MS = 2000,
    WINDOWS_MS_MAX = 4000,
    WINDOWS_BYTES_MAX = 64 << 20,
    RECORD_OVERHEAD_BYTES = 16,
};

#define NO_OFFSET (-1)

/* What a step remembers about a range. */
struct progress {
    int64_t dropped;    /* the best offset among the matches that were not kept */
    int64_t order_ms;   /* of the latest match */
    int64_t ceiling_ms; /* newest first: the lowest order_ms of the windows before */
    int64_t first_ms;   /* order_ms of the current window's first match */
    int64_t window_begin, window_end;
    uint64_t window_bytes;
    uint32_t window_matches;
    bool was_read;
    size_t open_run; /* 1 + its index, or 0 after a match or at the start of a window */
};

/* Offsets of one range whose records could not be decoded. No match lies between them. */
struct undecoded_run {
    uint32_t range;
    int64_t first_offset, records_n;
};

struct step {
    struct record_scan *scan;
    struct loop *loop;
    struct progress progress[SCAN_RANGES_MAX];
    struct consume_range windows[SCAN_RANGES_MAX]; /* by range */
    struct fetch_plan plan;
    double bytes_per_offset; /* in the last windows; 0 if that is not known */
    size_t kept_bytes, fetched_bytes, windows_bytes;
    uint64_t until_ms, windows_until_ms;
    bool has_dropped;
    ARRAY_OF(struct undecoded_run) undecoded;
};

/* ---- what to keep ---- */

static size_t size_of(const struct record *r)
{
    return r->key.n + r->value.n + r->headers.n;
}

static struct slice copy_to(uint8_t **to, struct slice bytes)
{
    if (slice_is_null(bytes)) return bytes;
    memcpy(*to, bytes.at, bytes.n);
    *to += bytes.n;
    return slice_of(*to - bytes.n, bytes.n);
}

static void own_bytes(struct scan_record *r)
{
    uint8_t *to = r->bytes = malloc(size_of(&r->record) + 1);
    ASSERT(to != NULL);
    r->record.key = copy_to(&to, r->record.key);
    r->record.value = copy_to(&to, r->record.value);
    r->record.headers = copy_to(&to, r->record.headers);
}

static bool is_before(const struct scan_record *a, const struct scan_record *b)
{
    if (a->order_ms != b->order_ms) return a->order_ms < b->order_ms;
    if (a->partition != b->partition) return a->partition < b->partition;
    return a->record.offset < b->record.offset;
}

static bool is_better(const struct record_scan *s, int64_t offset, int64_t than)
{
    return than == NO_OFFSET || (s->is_newest ? offset > than : offset < than);
}

static void note_dropped(struct step *t, const struct scan_record *r)
{
    int64_t *dropped = &t->progress[r->range].dropped;
    if (is_better(t->scan, r->record.offset, *dropped)) *dropped = r->record.offset;
    t->has_dropped = true;
}

static void forget(struct step *t, uint32_t i)
{
    struct record_scan *s = t->scan;
    t->kept_bytes -= size_of(&s->records[i].record);
    free(s->records[i].bytes);
    memmove(&s->records[i], &s->records[i + 1], (--s->records_n - i) * sizeof *s->records);
}

/* s->records has room for one record more than s->count. */
static void keep(struct step *t, struct scan_record candidate)
{
    struct record_scan *s = t->scan;
    uint32_t at = s->records_n;
    while (at > 0 && is_before(&candidate, &s->records[at - 1])) at--;
    /* What lies behind a dropped record will be read again. */
    if (!is_better(s, candidate.record.offset, t->progress[candidate.range].dropped)) return;
    if (s->records_n == s->count && at == (s->is_newest ? 0 : s->records_n)) {
        note_dropped(t, &candidate);
        return;
    }
    own_bytes(&candidate);
    memmove(&s->records[at + 1], &s->records[at], (s->records_n++ - at) * sizeof *s->records);
    s->records[at] = candidate;
    t->kept_bytes += size_of(&candidate.record);
    while (s->records_n > s->count || (s->records_n > 1 && t->kept_bytes > KEPT_BYTES_MAX)) {
        uint32_t worst = s->is_newest ? 0 : s->records_n - 1;
        note_dropped(t, &s->records[worst]);
        forget(t, worst);
    }
}

static void take_match(struct step *t, struct consume_range *window, const struct record *record)
{
    struct record_scan *s = t->scan;
    uint32_t range = (uint32_t)(window - t->windows);
    struct progress *p = &t->progress[range];
    if (record->timestamp_ms > p->order_ms) p->order_ms = record->timestamp_ms;
    if (p->order_ms > p->ceiling_ms) p->order_ms = p->ceiling_ms;
    p->open_run = 0;
    if (p->window_matches++ == 0) p->first_ms = p->order_ms;
    keep(t, (struct scan_record){ .partition = window->partition,
                                  .outcome = window->outcome,
                                  .record = *record,
                                  .order_ms = p->order_ms,
                                  .range = range });
    if (!s->is_newest && (p->window_matches == s->count || p->dropped != NO_OFFSET))
        window->end = record->offset + 1;
}

static void note_undecoded(struct step *t, uint32_t range, int64_t offset)
{
    struct progress *p = &t->progress[range];
    if (p->open_run == 0) {
        ARRAY_APPEND(&t->undecoded,
                     (struct undecoded_run){ .range = range, .first_offset = offset });
        p->open_run = t->undecoded.n;
    }
    t->undecoded.at[p->open_run - 1].records_n++;
}

static bool on_record(void *arg, struct consume_range *window, const struct record *record)
{
    struct step *t = arg;
    struct record_scan *s = t->scan;
    size_t cost_bytes = size_of(record) + RECORD_OVERHEAD_BYTES;
    s->scanned_bytes += size_of(record);
    t->progress[window - t->windows].window_bytes += cost_bytes;
    t->windows_bytes += cost_bytes;
    int64_t doubts_n = record_filter_doubts(s->filter)->n;
    if (record_filter_matches(s->filter, s->at->topic, record)) {
        if (window->outcome == CONSUME_ABORTED && !s->shows_aborted)
            s->hides_aborted = true;
        else
            take_match(t, window, record);
    } else if (record_filter_doubts(s->filter)->n > doubts_n) {
        note_undecoded(t, (uint32_t)(window - t->windows), record->offset);
    }
    return t->windows_bytes < WINDOWS_BYTES_MAX && loop_now_ms(t->loop) < t->windows_until_ms;
}

/* ---- windows ---- */

static void open_window(struct step *t, uint32_t i)
{
    const struct record_scan *s = t->scan;
    struct scan_range *r = &s->ranges[i];
    struct progress *p = &t->progress[i];
    bool is_browsing = record_filter_is_empty(s->filter);
    /* Transaction markers may take every second offset. */
    if (r->window == 0) r->window = is_browsing ? 2 * s->count : WINDOW_FIRST;
    if (is_browsing && !s->is_newest) r->window = WINDOW_MAX; /* take_match ends it */
    int64_t size = r->window < r->end - r->begin ? r->window : r->end - r->begin;
    p->window_begin = s->is_newest ? r->end - size : r->begin;
    p->window_end = p->window_begin + size;
    p->window_bytes = p->window_matches = 0;
    p->open_run = 0;
    if (s->is_newest) p->order_ms = INT64_MIN;
    t->windows[i] = (struct consume_range){ .partition = r->partition,
                                            .position = p->window_begin,
                                            .end = p->window_end };
}

static int64_t next_window(const struct record_scan *s, const struct progress *p, int64_t read)
{
    double growth = (double)WINDOW_BYTES / (double)(p->window_bytes + 1);
    double growth_max = p->window_matches < s->count ? WINDOW_GROWTH_MAX : 1;
    double size = (double)read * (growth < growth_max ? growth : growth_max);
    return size < 1 ? 1 : size > WINDOW_MAX ? WINDOW_MAX : (int64_t)size;
}

static void forget_window(struct step *t, uint32_t range)
{
    const struct record_scan *s = t->scan;
    for (uint32_t i = s->records_n; i-- > 0;)
        if (s->records[i].range == range && s->records[i].record.offset < s->ranges[range].end)
            forget(t, i);
    for (size_t i = 0; i < t->undecoded.n; i++) {
        struct undecoded_run *run = &t->undecoded.at[i];
        if (run->range == range && run->first_offset < s->ranges[range].end) run->records_n = 0;
    }
}

static void close_window(struct step *t, uint32_t i)
{
    const struct record_scan *s = t->scan;
    struct scan_range *r = &s->ranges[i];
    struct progress *p = &t->progress[i];
    int64_t position = t->windows[i].position, read = position - p->window_begin;
    bool is_complete = position >= t->windows[i].end;
    p->was_read |= is_complete;
    if (read == 0) return;
    if (s->is_newest && !is_complete) {
        forget_window(t, i);
        r->window = (read + 1) / 2;
        return;
    }
    r->window = next_window(s, p, read);
    if (s->is_newest && p->window_matches > 0) p->ceiling_ms = p->first_ms;
    if (s->is_newest)
        r->end = p->window_begin;
    else
        r->begin = position;
}

/* Reads one window of each of `n` ranges. */
static int read_windows(struct step *t, uint32_t first, uint32_t n)
{
    struct record_scan *s = t->scan;
    uint64_t now_ms = loop_now_ms(t->loop);
    struct consume_budget budget = { .plan = &t->plan,
                                     .bytes = STEP_BYTES,
                                     .until_ms = now_ms + WINDOWS_FETCH_MS };
    t->windows_until_ms = now_ms + WINDOWS_MS_MAX;
    t->windows_bytes = 0;
    for (uint32_t i = first; i < first + n; i++) open_window(t, i);
    int failed = consume_step(s->at, &t->windows[first], n, &budget, on_record, t);
    int64_t offsets_n = 0;
    for (uint32_t i = first; i < first + n; i++) {
        offsets_n += t->windows[i].position - t->progress[i].window_begin;
        close_window(t, i);
    }
    if (offsets_n > 0) t->bytes_per_offset = (double)t->windows_bytes / (double)offsets_n;
    t->fetched_bytes += budget.fetched_bytes;
    s->throttle_ms = budget.throttle_ms;
    return failed;
}

/* How many of the next ranges to read at once. Small windows would each cost a round trip. */
static uint32_t ranges_together(const struct step *t)
{
    const struct record_scan *s = t->scan;
    if (record_filter_is_empty(s->filter)) return s->ranges_n;
    uint32_t n = 0;
    for (double bytes = 0; t->bytes_per_offset > 0 && s->next_range + n < s->ranges_n; n++) {
        const struct scan_range *r = &s->ranges[s->next_range + n];
        int64_t window = r->window > 0 ? r->window : WINDOW_FIRST;
        bytes +=
            t->bytes_per_offset * (double)(window < r->end - r->begin ? window : r->end - r->begin);
        if (bytes > WINDOW_BYTES) break;
    }
    return n > 0 ? n : 1;
}

static struct fetch_plan plan_of(const struct record_scan *s)
{
    int32_t bytes =
        record_filter_is_empty(s->filter) ? FETCH_BYTES / (int32_t)s->ranges_n : FETCH_BYTES;
    if (bytes < BROWSING_PARTITION_BYTES_MIN) bytes = BROWSING_PARTITION_BYTES_MIN;
    return (struct fetch_plan){ .fetch_bytes = FETCH_BYTES, .partition_bytes = bytes };
}

/* ---- the step ---- */

static bool is_over(struct step *t)
{
    const struct record_scan *s = t->scan;
    if (t->fetched_bytes >= STEP_BYTES || loop_now_ms(t->loop) >= t->until_ms) return true;
    if (s->next_range > 0) return false;
    if (t->has_dropped || s->records_n == s->count) return true;
    for (uint32_t i = 0; i < s->ranges_n; i++)
        if (s->ranges[i].begin < s->ranges[i].end) return false;
    return true;
}

static void give_back_dropped(struct step *t)
{
    struct record_scan *s = t->scan;
    for (uint32_t i = 0; i < s->ranges_n; i++) {
        struct scan_range *r = &s->ranges[i];
        int64_t dropped = t->progress[i].dropped;
        s->is_partial |= !t->progress[i].was_read;
        if (dropped == NO_OFFSET) continue;
        if (s->is_newest && dropped >= r->end) r->end = dropped + 1;
        if (!s->is_newest && dropped < r->begin) r->begin = dropped;
    }
}

static void count_undecoded(struct step *t)
{
    for (size_t i = 0; i < t->undecoded.n; i++) {
        const struct undecoded_run *run = &t->undecoded.at[i];
        const struct scan_range *left = &t->scan->ranges[run->range];
        if (run->first_offset < left->begin || run->first_offset >= left->end)
            t->scan->undecoded_n += run->records_n;
    }
}

int record_scan_step(struct record_scan *s)
{
    ASSERT(s->ranges_n <= SCAN_RANGES_MAX && s->count > 0 && s->count <= SCAN_COUNT_MAX);
    if (s->ranges_n == 0) return CLI_DONE;
    struct step *t = calloc(1, sizeof *t);
    s->records = calloc(s->count + 1, sizeof *s->records);
    ASSERT(t != NULL && s->records != NULL);
    t->scan = s;
    t->loop = &s->at->cli->loop;
    t->until_ms = loop_now_ms(t->loop) + STEP_MS;
    for (uint32_t i = 0; i < s->ranges_n; i++)
        t->progress[i] = (struct progress){ .dropped = NO_OFFSET,
                                            .order_ms = INT64_MIN,
                                            .ceiling_ms = INT64_MAX };
    t->plan = plan_of(s);
    int failed;
    do {
        uint32_t together = ranges_together(t);
        failed = read_windows(t, s->next_range, together);
        s->next_range = (s->next_range + together) % s->ranges_n;
    } while (failed == CLI_DONE && !is_over(t));
    give_back_dropped(t);
    count_undecoded(t);
    ARRAY_FREE(&t->undecoded);
    free(t);
    return failed;
}

void record_scan_close(struct record_scan *s)
{
    for (uint32_t i = 0; i < s->records_n; i++) free(s->records[i].bytes);
    free(s->records);
}
