#include "broker/partition/arrival_series.h"

#include <string.h>

#include "common/base/assert.h"

enum { FINE_MS = 3600000 }; /* older samples may be further apart, relative to their age */
enum { FLAG_FOLLOWS_GAP = 1, FLAG_LAG_ONLY = 2 };

#define WALL_MAX_MS ((INT64_C(1) << 61) - 1)

void arrival_series_close(struct arrival_series *s)
{
    ARRAY_FREE(&s->samples);
}

struct arrival_sample arrival_series_last(const struct arrival_series *s)
{
    return s->samples.n > 0 ? s->samples.at[s->samples.n - 1] : (struct arrival_sample){ 0 };
}

static void remove_sample(struct arrival_series *s, size_t i)
{
    struct arrival_sample *at = s->samples.at;
    memmove(at + i, at + i + 1, (--s->samples.n - i) * sizeof *at);
}

/* Removes the sample whose neighbours are closest together, relative to its age. */
static void thin(struct arrival_series *s, int64_t wall_ms)
{
    struct arrival_sample *at = s->samples.at;
    size_t best = 0;
    double least = 0;
    for (size_t i = 1; i + 1 < s->samples.n; i++) {
        int64_t age_ms = wall_ms - at[i].wall_ms + 1;
        double error = (double)(at[i + 1].wall_ms - at[i - 1].wall_ms) /
                       (double)(age_ms > FINE_MS ? 3 * age_ms : age_ms);
        if (best > 0 && error >= least) continue;
        best = i;
        least = error;
    }
    at[best + 1].follows_gap |= at[best].follows_gap;
    remove_sample(s, best);
}

bool arrival_series_add(struct arrival_series *s, struct arrival_sample sample)
{
    if (sample.wall_ms < 0) sample.wall_ms = 0;
    /* The clock may have been set back. */
    for (size_t i = s->samples.n; i > 0 && s->samples.at[i - 1].wall_ms > sample.wall_ms; i--)
        s->samples.at[i - 1].wall_ms = sample.wall_ms;
    if (sample.end_offset <= arrival_series_last(s).end_offset) return false;
    if (s->samples.n == ARRIVALS_SAMPLES_MAX) thin(s, sample.wall_ms);
    ARRAY_APPEND(&s->samples, sample);
    ASSERT(s->samples.n <= ARRIVALS_SAMPLES_MAX);
    return true;
}

void arrival_series_forget_below(struct arrival_series *s, uint64_t offset)
{
    while (s->samples.n > 1 && (uint64_t)s->samples.at[1].end_offset <= offset) remove_sample(s, 0);
}

const struct arrival_sample *arrival_series_find(const struct arrival_series *s, uint64_t offset)
{
    size_t i = s->samples.n;
    while (i > 0 && (uint64_t)s->samples.at[i - 1].end_offset > offset) i--;
    return i < s->samples.n ? &s->samples.at[i] : NULL;
}

uint64_t arrival_series_end_before(const struct arrival_series *s, int64_t wall_ms)
{
    size_t n = 0;
    while (n < s->samples.n && s->samples.at[n].wall_ms < wall_ms) n++;
    return n > 0 ? (uint64_t)s->samples.at[n - 1].end_offset : 0;
}

/* ---- bytes ---- */

void arrival_series_write(struct writer *w, const struct arrival_series *s)
{
    struct arrival_sample last = { 0 };
    write_uvarint(w, (uint32_t)s->samples.n);
    for (size_t i = 0; i < s->samples.n; last = s->samples.at[i++]) {
        const struct arrival_sample *x = &s->samples.at[i];
        write_varlong(w, x->end_offset - last.end_offset);
        write_varlong(w, (int64_t)x->wall_ms - (int64_t)last.wall_ms);
        write_uint8(w,
                    (x->follows_gap ? FLAG_FOLLOWS_GAP : 0) | (x->is_lag_only ? FLAG_LAG_ONLY : 0));
    }
}

struct buf *arrival_series_encode(const struct arrival_series *s)
{
    struct writer w;
    writer_init(&w, NULL);
    arrival_series_write(&w, s);
    struct buf *bytes = writer_finish_buf(&w);
    ASSERT(bytes != NULL);
    return bytes;
}

void arrival_series_read(struct reader *r, struct arrival_series *out)
{
    uint32_t n = read_uvarint(r);
    if (n > ARRIVALS_SAMPLES_MAX) reader_fail(r, STATUS_MALFORMED);
    for (; n > 0 && reader_ok(r); n--) {
        struct arrival_sample last = arrival_series_last(out);
        int64_t offsets = read_varlong(r);
        int64_t later_ms = read_varlong(r);
        uint8_t flags = read_uint8(r);
        if (offsets <= 0 || offsets > INT64_MAX - last.end_offset || later_ms < 0 ||
            later_ms > WALL_MAX_MS - last.wall_ms)
            reader_fail(r, STATUS_MALFORMED);
        if (!reader_ok(r)) return;
        ARRAY_APPEND(&out->samples,
                     (struct arrival_sample){ last.end_offset + offsets, last.wall_ms + later_ms,
                                              .follows_gap = (flags & FLAG_FOLLOWS_GAP) != 0,
                                              .is_lag_only = (flags & FLAG_LAG_ONLY) != 0 });
    }
}

enum status arrival_series_decode(struct slice bytes, struct arrival_series *out)
{
    struct reader r = reader_of(bytes);
    arrival_series_read(&r, out);
    enum status s = reader_done(&r);
    if (s != STATUS_OK) arrival_series_close(out);
    return s;
}
