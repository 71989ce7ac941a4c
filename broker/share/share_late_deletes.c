#include "broker/share/share_late_deletes.h"

enum {
    PERIOD_MS_MIN = 5 * 60000,
    PERIOD_DELETES_MIN = 5,
    /* A healthy queue has an occasional slow job, and an outage delays the deletions of one period. */
    LATE_MIN = 3,
    LATE_PERCENT_MIN = 10,
    BAD_PERIODS_MIN = 2,
    LISTED_MS = 6 * 3600 * 1000, /* if too few deletions follow to end another period */
};

void share_late_deletes_note(struct share_late_deletes *l, int64_t offset, int32_t attempt,
                             int32_t deliveries, uint64_t now_ms)
{
    struct share_delete_counts *c = &l->running;
    if (l->began_ms == 0) l->began_ms = now_ms;
    if (now_ms - l->began_ms >= PERIOD_MS_MIN && c->all >= PERIOD_DELETES_MIN) {
        bool is_bad = c->late >= LATE_MIN && c->late * 100 >= c->all * LATE_PERCENT_MIN;
        l->began_ms = now_ms;
        l->ended = *c;
        l->bad_periods_n = is_bad ? l->bad_periods_n + 1 : 0;
        *c = (struct share_delete_counts){ 0 };
    }
    c->all++;
    c->late += attempt < deliveries;
    if (attempt == deliveries && deliveries > 1)
        l->redelivered[l->next_redelivered++ % SHARE_REDELIVERED_MAX] =
            (struct share_redelivered){ offset, deliveries };
}

/* A deletion that a client merely repeats has the handle of the last delivery. */
void share_late_deletes_note_finished(struct share_late_deletes *l, int64_t offset, int32_t attempt)
{
    for (struct share_redelivered *r = l->redelivered; r < l->redelivered + SHARE_REDELIVERED_MAX;
         r++) {
        if (r->offset != offset || attempt >= r->deliveries) continue;
        r->deliveries = 0;
        l->running.all++;
        l->running.late++;
    }
}

struct share_delete_counts share_late_deletes_lasting(const struct share_late_deletes *l,
                                                      uint64_t now_ms)
{
    bool lasts = l->bad_periods_n >= BAD_PERIODS_MIN && now_ms - l->began_ms < LISTED_MS;
    return lasts ? l->ended : (struct share_delete_counts){ 0 };
}
