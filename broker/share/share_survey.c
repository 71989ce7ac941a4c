/* A survey has these steps, and each may have to wait for a read:
 *
 * 1. Read on from where the last survey stopped, and note the holes.
 * 2. Read the batch of the oldest unfinished message, unless the last survey dated the same one.
 * 3. Call the watches.
 *
 * If a read fails, its step ends. Offsets that were not examined then count as messages, and the age
 * is unknown. Step 1 downloads nothing from the bucket. */
#include "broker/share/share_survey.h"

#include <stdlib.h>

#include "broker/partition/partition_gap.h"
#include "broker/share/share_impl.h"
#include "common/base/order.h"

enum { READ_BYTES = 64 << 10 };

static struct partition_facts facts_of(const struct share_delivery *d)
{
    struct partition_facts facts;
    partition_facts(d->owner->partition, &facts);
    return facts;
}

static int64_t first_unreached_offset(const struct share_delivery *d)
{
    return max_i64(d->window.end_offset, (int64_t)facts_of(d).log_start_offset);
}

/* A gap can lie beyond what a survey examines, and would count as millions of messages. */
static int64_t offsets_between(const struct share_delivery *d, int64_t from, int64_t end)
{
    return (int64_t)partition_count_offsets(d->owner->partition, (uint64_t)from, (uint64_t)end);
}

/* The messages from the window's end up to an offset that no hole lies behind. */
static int64_t messages_below(const struct share_delivery *d, int64_t end_offset)
{
    const struct share_survey *s = &d->survey;
    int64_t from = first_unreached_offset(d), n = offsets_between(d, from, end_offset);
    for (size_t i = s->holes_n; i > 0 && s->holes[i - 1].end_offset > from; i--)
        n -= offsets_between(d, max_i64(s->holes[i - 1].first_offset, from),
                             s->holes[i - 1].end_offset);
    return max_i64(n, 0);
}

int64_t share_survey_unreached(const struct share_delivery *d)
{
    return messages_below(d, (int64_t)partition_high_watermark(d->owner->partition));
}

static int64_t first_unreached_message(const struct share_delivery *d)
{
    const struct share_survey *s = &d->survey;
    int64_t offset = first_unreached_offset(d);
    for (size_t i = 0; i < s->holes_n && s->holes[i].first_offset <= offset; i++)
        offset = max_i64(offset, s->holes[i].end_offset);
    return offset;
}

int64_t share_survey_oldest_offset(const struct share_delivery *d)
{
    const struct share_record *r =
        share_window_from(&d->window, (int64_t)facts_of(d).log_start_offset);
    return r != NULL ? r->offset : first_unreached_message(d);
}

/* A lease counts as a failed delivery from its start. A record that is being written may be the one
 * that such an attempt has just finished. */
static bool is_in_first_attempt(const struct share_record *r)
{
    if (r->phase == SHARE_ACQUIRED) return r->failed_deliveries == 0;
    return (r->phase == SHARE_LEASED || r->phase == SHARE_WRITING) && r->failed_deliveries <= 1;
}

int64_t share_survey_oldest_waiting_offset(const struct share_delivery *d)
{
    const struct share_window *w = &d->window;
    for (size_t i = share_window_search(w, (int64_t)facts_of(d).log_start_offset); i < w->n; i++)
        if (w->records[i].phase != SHARE_FINISHED && !is_in_first_attempt(&w->records[i]))
            return w->records[i].offset;
    return first_unreached_message(d);
}

bool share_survey_knows(const struct share_delivery *d, int64_t offset)
{
    return offset < max_i64(d->window.end_offset, d->survey.end_offset) ||
           !share_survey_is_running(d);
}

/* A producer's clock may be ahead. */
static int64_t age_of(const struct share_delivery *d, int64_t timestamp_ms)
{
    return timestamp_ms < 0 ? -1 : max_i64(env_wall_ms(share_env(d)) - timestamp_ms, 0);
}

/* A message that has finished since the survey must not go on ageing. */
int64_t share_survey_oldest_age_ms(const struct share_delivery *d)
{
    const struct share_survey *s = &d->survey;
    return s->oldest_offset == share_survey_oldest_offset(d) ? age_of(d, s->oldest_timestamp_ms)
                                                             : s->oldest_age_ms;
}

/* ---- step 1 ---- */

static void forget_outdated_holes(struct share_delivery *d)
{
    struct share_survey *s = &d->survey;
    bool is_read_committed = share_config(d)->is_read_committed;
    int64_t from = first_unreached_offset(d);
    /* A mirror's copy can lose records that its group has not reached, and a survey has counted. */
    uint64_t erased = partition_erased_from(d->owner->partition, (uint64_t)from);
    bool has_new_holes = erased > s->erased;
    s->erased = erased;
    if (is_read_committed != s->is_read_committed || has_new_holes) {
        s->is_read_committed = is_read_committed;
        s->holes_n = 0;
        s->end_offset = 0;
    }
    size_t passed = 0;
    while (passed < s->holes_n && s->holes[passed].end_offset <= from) passed++;
    s->holes_n -= passed;
    if (passed > 0) memmove(s->holes, s->holes + passed, s->holes_n * sizeof *s->holes);
    s->end_offset = max_i64(s->end_offset, from);
}

static void add_hole(struct share_survey *s, int64_t end_offset)
{
    if (s->holes_n == 0 || s->holes[s->holes_n - 1].end_offset < s->end_offset) {
        s->holes = share_array_fit(s->holes, &s->holes_capacity, s->holes_n + 1, sizeof *s->holes);
        s->holes[s->holes_n++].first_offset = s->end_offset;
    }
    s->holes[s->holes_n - 1].end_offset = s->end_offset = end_offset;
}

/* Returns the number of messages that it has passed. */
static int64_t examine(struct share_survey *s, const struct share_chunk *c)
{
    int64_t messages = 0;
    while (s->end_offset < c->end_offset) {
        const struct share_span *span = share_chunk_span_from(c, s->end_offset);
        if (span == NULL || span->first_offset > s->end_offset) {
            add_hole(s, span != NULL ? span->first_offset : c->end_offset);
        } else {
            messages += span->end_offset - s->end_offset;
            s->end_offset = span->end_offset;
        }
    }
    for (size_t i = 0; i < c->batches_n; i++) s->bytes_left -= (int64_t)c->batches[i].slice.n;
    return messages;
}

/* Returns false while a read is running. */
static bool find_holes(struct share_delivery *d)
{
    struct share_survey *s = &d->survey;
    forget_outdated_holes(d);
    struct partition_facts facts = facts_of(d);
    uint64_t end_offset = s->is_read_committed ? facts.last_stable_offset : facts.high_watermark;
    int64_t messages = messages_below(d, s->end_offset);
    while (s->end_offset < (int64_t)end_offset && s->bytes_left > 0 &&
           messages < SHARE_SURVEY_MESSAGES_MAX) {
        const struct share_chunk *chunk;
        struct share_read read = { .offset = s->end_offset,
                                   .bytes_max = READ_BYTES,
                                   .is_read_committed = s->is_read_committed,
                                   .may_read_disk = true };
        enum status status = share_reader_get(&s->reader, read, &chunk);
        /* The window may pass the chunk while it is read, so each read has a price of its own. */
        if (status == STATUS_NOT_READY) s->bytes_left -= READ_BYTES / 4;
        if (status != STATUS_OK) return status != STATUS_NOT_READY;
        messages += examine(s, chunk);
    }
    return true;
}

/* ---- step 2 ---- */

static int64_t timestamp_at(const struct share_chunk *c, int64_t offset)
{
    const struct share_span *span = share_chunk_span_from(c, offset);
    struct record_batch b;
    if (span == NULL || record_batch_view(c->batches[span->batch].slice, &b) != STATUS_OK)
        return -1;
    return b.max_timestamp_ms;
}

/* Returns false while a read is running. */
static bool date_oldest(struct share_delivery *d)
{
    struct share_survey *s = &d->survey;
    if (s->dating_offset < 0) s->dating_offset = share_survey_oldest_offset(d);
    if (s->dating_offset >= (int64_t)partition_high_watermark(d->owner->partition)) {
        s->oldest_offset = -1;
        s->oldest_age_ms = share_window_unfinished(&d->window) > 0 ? -1 : 0;
        return true;
    }
    if (s->dating_offset != s->oldest_offset || s->oldest_timestamp_ms < 0) {
        const struct share_chunk *chunk;
        struct share_read read = { .offset = s->dating_offset,
                                   .bytes_max = 1,
                                   .is_read_committed = false,
                                   .may_read_disk = true,
                                   .may_download = true };
        enum status status = share_reader_get(&s->reader, read, &chunk);
        if (status == STATUS_NOT_READY) return false;
        s->oldest_offset = s->dating_offset;
        s->oldest_timestamp_ms = status == STATUS_OK ? timestamp_at(chunk, read.offset) : -1;
    }
    s->oldest_age_ms = age_of(d, s->oldest_timestamp_ms);
    return true;
}

/* ---- the steps together ---- */

static void call_watches(struct share_survey *s)
{
    for (struct list *node; (node = list_pop_front(&s->watches)) != NULL;) {
        struct partition_watch *w = LIST_ENTRY(node, struct partition_watch, node);
        w->cb(w);
    }
}

static bool proceed(struct share_delivery *d)
{
    struct share_survey *s = &d->survey;
    if ((s->dating_offset < 0 && !find_holes(d)) || !date_oldest(d)) return false;
    s->dating_offset = -1;
    s->bytes_left = 0;
    share_reader_drop_chunks(&s->reader);
    call_watches(s);
    return true;
}

static void on_loaded(struct share_reader *r)
{
    struct share_delivery *d = CONTAINER_OF(r, struct share_delivery, survey.reader);
    (void)proceed(d);
}

bool share_survey_start(struct share_delivery *d, int64_t bytes_max, struct partition_watch *watch)
{
    struct share_survey *s = &d->survey;
    share_delay_update(d);
    s->bytes_left = max_i64(s->bytes_left, bytes_max);
    /* A survey that is in step 2 has not seen the latest records, so it starts again. */
    if (watch != NULL) s->dating_offset = -1;
    if (!share_reader_is_loading(&s->reader) && proceed(d)) return true;
    if (watch == NULL) return false;
    list_init(&watch->node);
    list_push_back(&s->watches, &watch->node);
    return false;
}

bool share_survey_is_running(const struct share_delivery *d)
{
    return share_reader_is_loading(&d->survey.reader);
}

void share_survey_init(struct share_delivery *d)
{
    d->survey = (struct share_survey){ .reader = { .jobs = &d->owner->service->jobs,
                                                   .partition = d->owner->partition,
                                                   .group_id = d->state->group_id,
                                                   .on_loaded = on_loaded },
                                       .dating_offset = -1,
                                       .oldest_offset = -1,
                                       .oldest_age_ms = -1 };
    list_init(&d->survey.watches);
}

void share_survey_close(struct share_delivery *d)
{
    call_watches(&d->survey);
    share_reader_close(&d->survey.reader);
    free(d->survey.holes);
}
