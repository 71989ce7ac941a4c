/* How it judges
 * 1 index     sent records by hash: a read finds who sent it
 * 2 walk      each run in its own order: skips, steps back, phantoms, order, doubles
 * 3 compare   all claims about one offset, by readers and by acknowledgements: forks, changes
 * 4 cover     each acknowledgement against what those saw who read to the end: losses
 * Arrays are sorted between the steps instead of hashed: a run of millions of records fits. */
#include "tests/lib/c/history_check.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"

enum { SAID_MAX = 5 /* of each kind */ };

/* What runs together know of one place. */
struct coverage {
    int64_t from;    /* the first offset that a run began with; INT64_MAX: there is no run */
    int64_t end;     /* the largest end; -1: nobody came to it */
    int64_t end_min; /* the smallest: a reader who saw more saw what is gone */
    int64_t highest; /* the last offset read */
};

/* Somebody says that `hash` stands at `offset`. */
struct claim {
    uint32_t place;
    int64_t offset;
    uint64_t hash;
    bool is_read;
    bool is_final; /* read by a run that came to the end */
};

struct judge {
    struct history *h;
    struct history_verdict *out;
    void (*say)(void *arg, enum history_fault kind, const char *text);
    void *arg;
    struct coverage *coverage; /* by place */
    uint64_t *first_seen;      /* by sent record: offset + 1 in this run, 0: not yet */
    uint32_t *seen_in;         /* by sent record: run + 1 of first_seen */
    bool *is_doubled, *is_reordered, *is_seen_at_end;
    struct claim *claims;
    size_t claims_n;
};

const char *history_fault_word(enum history_fault kind)
{
    static const char *const words[] = {
#define WORD(name, word, meaning) [HISTORY_##name] = word,
        HISTORY_FAULTS(WORD)
#undef WORD
    };
    return words[kind];
}

const char *history_fault_meaning(enum history_fault kind)
{
    static const char *const meanings[] = {
#define MEANING(name, word, meaning) [HISTORY_##name] = meaning,
        HISTORY_FAULTS(MEANING)
#undef MEANING
    };
    return meanings[kind];
}

static void *zeroed(size_t n, size_t size)
{
    void *at = calloc(n == 0 ? 1 : n, size);
    ASSERT(at != NULL);
    return at;
}

__attribute__((format(printf, 5, 6))) static void found(struct judge *j, enum history_fault kind,
                                                        uint32_t place, int64_t offset,
                                                        const char *format, ...)
{
    if (j->out->counts[kind]++ >= SAID_MAX || j->say == NULL) return;
    const struct history_place *p = &j->h->places[place];
    char text[512];
    int n = snprintf(text, sizeof text, "%.200s-%" PRId32 " at %" PRId64 ": ",
                     j->h->topics[p->topic].name, p->partition, offset);
    va_list args;
    va_start(args, format);
    vsnprintf(text + n, sizeof text - (size_t)n, format, args);
    va_end(args);
    j->say(j->arg, kind, text);
}

/* ---- 1 index ---- */

#define ORDER(a, b) (((a) > (b)) - ((a) < (b)))

static int by_hash(const void *a, const void *b)
{
    const struct history_sent *x = a, *y = b;
    return ORDER(x->hash, y->hash);
}

static struct history_sent *sent_with(const struct history *h, uint64_t hash)
{
    struct history_sent key = { .hash = hash };
    return h->sent_n == 0 ? NULL : bsearch(&key, h->sent, h->sent_n, sizeof key, by_hash);
}

static void index_sent(struct judge *j)
{
    struct history *h = j->h;
    if (h->sent_n > 0) qsort(h->sent, h->sent_n, sizeof *h->sent, by_hash);
    for (size_t i = 0; i < h->sent_n; i++) {
        const struct history_sent *sent = &h->sent[i];
        j->out->acked += sent->outcome == HISTORY_ACKED;
        j->out->unknown += sent->outcome == HISTORY_UNKNOWN;
        j->out->refused += sent->outcome == HISTORY_REFUSED;
        if (i > 0 && sent->hash == sent[-1].hash)
            found(j, HISTORY_TWICE_SENT, sent->place, sent->offset, "hash %016" PRIx64, sent->hash);
    }
}

/* ---- 2 walk ---- */

/* Producers' last records on the way of one run, forgotten at the next. */
struct progress {
    struct last {
        uint64_t n;
        uint32_t run; /* + 1; 0: none */
    } *at;
};

static void walk_steps(struct judge *j, uint32_t run, const struct history_read *r,
                       int64_t expected)
{
    uint32_t place = j->h->runs[run].place;
    if (r->offset > expected) {
        found(j, HISTORY_SKIPPED, place, expected, "led to %" PRId64, r->offset);
    } else if (r->offset < expected) {
        found(j, HISTORY_BACKWARD, place, r->offset, "%" PRId64 " was next", expected);
    }
}

static void walk_order(struct judge *j, uint32_t run, const struct history_read *r,
                       const struct history_sent *sent, struct progress *progress)
{
    if (!j->h->producers[sent->producer]) return;
    size_t i = (size_t)(sent - j->h->sent);
    if (j->seen_in[i] == run + 1 && j->first_seen[i] != (uint64_t)r->offset + 1) {
        if (!j->is_doubled[i])
            found(j, HISTORY_DOUBLED, sent->place, r->offset,
                  "record %" PRIu64 " of producer %" PRIu32 " stands at %" PRIu64 " too", sent->n,
                  sent->producer, j->first_seen[i] - 1);
        j->is_doubled[i] = true;
        return;
    }
    j->seen_in[i] = run + 1;
    j->first_seen[i] = (uint64_t)r->offset + 1;
    struct last *last = &progress->at[sent->producer];
    if (last->run == run + 1 && sent->n < last->n) {
        if (!j->is_reordered[i])
            found(j, HISTORY_REORDERED, sent->place, r->offset,
                  "record %" PRIu64 " of producer %" PRIu32 " after its %" PRIu64, sent->n,
                  sent->producer, last->n);
        j->is_reordered[i] = true;
        return;
    }
    *last = (struct last){ sent->n, run + 1 };
}

static void walk_read(struct judge *j, uint32_t run, const struct history_read *r,
                      struct progress *progress)
{
    uint32_t place = j->h->runs[run].place;
    struct history_sent *sent = sent_with(j->h, r->hash);
    if (sent == NULL || sent->place != place) {
        found(j, HISTORY_PHANTOM, place, r->offset, "%s",
              sent == NULL ? "nobody sent it" : "it was sent to another partition");
        return;
    }
    if (sent->outcome == HISTORY_REFUSED)
        found(j, HISTORY_RISEN, place, r->offset, "record %" PRIu64 " of producer %" PRIu32,
              sent->n, sent->producer);
    if (j->h->runs[run].end >= 0) j->is_seen_at_end[sent - j->h->sent] = true;
    walk_order(j, run, r, sent, progress);
}

static int by_run(const void *a, const void *b)
{
    const struct history_read *const *x = a, *const *y = b;
    if ((*x)->run != (*y)->run) return ORDER((*x)->run, (*y)->run);
    return ORDER(*x, *y); /* as they came */
}

/* Pointers, because a sort of the reads themselves would lose the order in which they came. */
static const struct history_read **reads_by_run(const struct history *h)
{
    const struct history_read **order = zeroed(h->reads_n, sizeof *order);
    for (size_t i = 0; i < h->reads_n; i++) order[i] = &h->reads[i];
    if (h->reads_n > 0) qsort(order, h->reads_n, sizeof *order, by_run);
    return order;
}

static void walk(struct judge *j)
{
    const struct history *h = j->h;
    const struct history_read **order = reads_by_run(h);
    struct progress progress = { zeroed(h->producers_n, sizeof *progress.at) };
    size_t at = 0;
    for (uint32_t run = 0; run < h->runs_n; run++) {
        int64_t expected = h->runs[run].from;
        for (; at < h->reads_n && order[at]->run == run; at++) {
            walk_steps(j, run, order[at], expected);
            walk_read(j, run, order[at], &progress);
            expected = order[at]->offset + 1;
        }
        if (h->runs[run].end > expected)
            found(j, HISTORY_SKIPPED, h->runs[run].place, expected,
                  "the log ended at %" PRId64 " and no record came", h->runs[run].end);
    }
    j->out->read = h->reads_n;
    free(progress.at);
    free(order);
}

/* ---- 3 compare ---- */

static int by_offset(const void *a, const void *b)
{
    const struct claim *x = a, *y = b;
    if (x->place != y->place) return ORDER(x->place, y->place);
    if (x->offset != y->offset) return ORDER(x->offset, y->offset);
    if (x->is_read != y->is_read) return ORDER(x->is_read, y->is_read);
    return ORDER(x->hash, y->hash);
}

static void collect_claims(struct judge *j)
{
    const struct history *h = j->h;
    j->claims = zeroed(h->sent_n + h->reads_n, sizeof *j->claims);
    for (size_t i = 0; i < h->sent_n; i++) {
        const struct history_sent *sent = &h->sent[i];
        if (sent->outcome == HISTORY_ACKED && sent->offset >= 0)
            j->claims[j->claims_n++] =
                (struct claim){ sent->place, sent->offset, sent->hash, false, false };
    }
    for (size_t i = 0; i < h->reads_n; i++) {
        const struct history_read *r = &h->reads[i];
        const struct history_run *run = &h->runs[r->run];
        j->claims[j->claims_n++] =
            (struct claim){ run->place, r->offset, r->hash, true, run->end >= 0 };
    }
    if (j->claims_n > 0) qsort(j->claims, j->claims_n, sizeof *j->claims, by_offset);
}

/* Claims [from, to) speak of one offset: first the acknowledgements, then the reads. */
static void compare_offset(struct judge *j, size_t from, size_t to)
{
    const struct claim *c = j->claims;
    bool is_forked = false, is_read = c[to - 1].is_read, is_as_acked = c[from].is_read;
    for (size_t i = from; i < to; i++) {
        if (i > from && c[i].is_read == c[i - 1].is_read && c[i].hash != c[i - 1].hash)
            is_forked = true;
        if (c[i].is_read && c[i].hash == c[from].hash) is_as_acked = true;
    }
    if (is_forked)
        found(j, HISTORY_FORKED, c[from].place, c[from].offset, "%016" PRIx64 " and %016" PRIx64,
              c[from].hash, c[to - 1].hash);
    else if (is_read && !is_as_acked)
        found(j, HISTORY_CHANGED, c[from].place, c[from].offset,
              "acknowledged %016" PRIx64 ", read %016" PRIx64, c[from].hash, c[to - 1].hash);
}

/* ---- 4 cover ---- */

static void cover_places(struct judge *j)
{
    const struct history *h = j->h;
    j->coverage = zeroed(h->places_n, sizeof *j->coverage);
    for (size_t i = 0; i < h->places_n; i++)
        j->coverage[i] = (struct coverage){ INT64_MAX, -1, INT64_MAX, -1 };
    for (size_t i = 0; i < h->runs_n; i++) {
        struct coverage *c = &j->coverage[h->runs[i].place];
        if (h->runs[i].from < c->from) c->from = h->runs[i].from;
        if (h->runs[i].end > c->end) c->end = h->runs[i].end;
        if (h->runs[i].end >= 0 && h->runs[i].end < c->end_min) c->end_min = h->runs[i].end;
    }
    for (size_t i = 0; i < h->reads_n; i++) {
        struct coverage *c = &j->coverage[h->runs[h->reads[i].run].place];
        if (h->reads[i].offset > c->highest) c->highest = h->reads[i].offset;
    }
}

/* Of one offset with an acknowledgement: did those see it who should have? */
static void cover_offset(struct judge *j, size_t from, size_t to)
{
    const struct claim *acked = &j->claims[from];
    const struct coverage *c = &j->coverage[acked->place];
    bool is_seen = false;
    for (size_t i = from; i < to; i++)
        is_seen = is_seen || (j->claims[i].is_read && (j->claims[i].is_final || c->end < 0));
    bool is_below_start = c->from != INT64_MAX && acked->offset < c->from;
    if (is_seen || is_below_start) return;
    if (c->end >= 0 && acked->offset >= c->end)
        found(j, HISTORY_LOST, acked->place, acked->offset,
              "acknowledged, and the log ends at %" PRId64, c->end);
    else if (c->end >= 0 || acked->offset < c->highest)
        found(j, HISTORY_LOST, acked->place, acked->offset,
              "acknowledged, and readers were led past it");
    else
        found(j, HISTORY_UNJUDGED, acked->place, acked->offset, "nobody read on to it");
}

static void vanish_offset(struct judge *j, size_t from, size_t to)
{
    const struct claim *last = &j->claims[to - 1];
    int64_t end = j->coverage[last->place].end_min;
    if (last->is_read && last->offset >= end)
        found(j, HISTORY_VANISHED, last->place, last->offset,
              "read; later the log ended at %" PRId64, end);
}

/* Acknowledged without an offset: it must be somewhere. */
static void cover_without_offset(struct judge *j)
{
    const struct history *h = j->h;
    for (size_t i = 0; i < h->sent_n; i++) {
        const struct history_sent *sent = &h->sent[i];
        if (sent->outcome != HISTORY_ACKED || sent->offset >= 0 || j->is_seen_at_end[i]) continue;
        bool is_judged = j->coverage[sent->place].end >= 0;
        found(j, is_judged ? HISTORY_LOST : HISTORY_UNJUDGED, sent->place, -1,
              "record %" PRIu64 " of producer %" PRIu32 ", acknowledged without an offset", sent->n,
              sent->producer);
    }
}

static void each_offset(struct judge *j)
{
    for (size_t from = 0, to; from < j->claims_n; from = to) {
        const struct claim *c = &j->claims[from];
        for (to = from + 1; to < j->claims_n && j->claims[to].place == c->place &&
                            j->claims[to].offset == c->offset;)
            to++;
        compare_offset(j, from, to);
        vanish_offset(j, from, to);
        if (!c->is_read) cover_offset(j, from, to);
    }
}

bool history_check(struct history *h, struct history_verdict *out,
                   void (*say)(void *arg, enum history_fault kind, const char *text), void *arg)
{
    *out = (struct history_verdict){ 0 };
    struct judge j = { .h = h, .out = out, .say = say, .arg = arg };
    j.first_seen = zeroed(h->sent_n, sizeof *j.first_seen);
    j.seen_in = zeroed(h->sent_n, sizeof *j.seen_in);
    j.is_doubled = zeroed(h->sent_n, sizeof *j.is_doubled);
    j.is_reordered = zeroed(h->sent_n, sizeof *j.is_reordered);
    j.is_seen_at_end = zeroed(h->sent_n, sizeof *j.is_seen_at_end);
    index_sent(&j);
    walk(&j);
    collect_claims(&j);
    cover_places(&j);
    each_offset(&j);
    cover_without_offset(&j);
    free(j.first_seen);
    free(j.seen_in);
    free(j.is_doubled);
    free(j.is_reordered);
    free(j.is_seen_at_end);
    free(j.claims);
    free(j.coverage);
    for (size_t kind = 0; kind < HISTORY_FAULT_KINDS; kind++) {
        if (out->counts[kind] > 0) return false;
    }
    return true;
}
