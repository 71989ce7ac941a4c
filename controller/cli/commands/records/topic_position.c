/* The last N records of all partitions are found together:
 *
 * 1. Count the records in the last N offsets. Usually there are N, and that is all.
 * 2. While there are too few, count those in a window before, which doubles each time.
 * 3. If a window has too many, read it again up to the first record that is wanted. */
#include "controller/cli/commands/records/topic_position.h"

#include <stdlib.h>

#include "common/base/assert.h"

struct tail {
    struct start_at result;
    enum { TAIL_FOUND, TAIL_COUNTING, TAIL_SKIPPING } state;
    int64_t log_start, log_end;
    int64_t begin;   /* the records from here on have been counted */
    int64_t missing; /* N less that count */
};

struct counting {
    struct tail *tails;
    enum counted_records counted;
};

static bool on_record(void *arg, struct consume_range *window, const struct record *record)
{
    const struct counting *c = arg;
    struct tail *t = &c->tails[window->partition];
    if (window->outcome == CONSUME_ABORTED && c->counted != COUNT_ALL) return true;
    if (t->state == TAIL_COUNTING)
        t->missing--;
    else if (t->missing++ == 0)
        t->begin = window->end = record->offset;
    return true;
}

/* Returns false, and sets the result, if nothing more has to be read. */
static bool next_window(struct tail *t, struct consume_range *window)
{
    if (t->state == TAIL_FOUND) return false;
    int64_t unread = t->begin - t->log_start, read = t->log_end - t->begin;
    if (t->state == TAIL_SKIPPING || t->missing == 0) {
        t->result = (struct start_at){ .kind = START_AT_OFFSET, .number = t->begin };
        t->state = TAIL_FOUND;
    } else if (t->missing >= unread) {
        t->result = (struct start_at){ .kind = START_AT_BEGINNING };
        t->state = TAIL_FOUND;
    } else if (t->missing < 0) {
        t->state = TAIL_SKIPPING;
        window->end = t->log_end;
    } else {
        window->end = t->begin;
        t->begin -= t->missing + read < unread ? t->missing + read : unread;
    }
    window->position = t->begin;
    return t->state != TAIL_FOUND;
}

static int find_tails(struct topic_position *p, struct offsets *at, enum counted_records counted)
{
    struct counting counting = { p->tails, counted };
    struct consume_budget budget = { .plan = &FETCH_PLAN_OF_COMMAND,
                                     .bytes = SIZE_MAX,
                                     .until_ms = UINT64_MAX };
    struct consume_range *windows = calloc(p->tails_n + 1, sizeof *windows);
    ASSERT(windows != NULL);
    int failed;
    uint32_t n;
    do {
        n = 0;
        for (uint32_t i = 0; i < p->tails_n; i++) {
            windows[n] = (struct consume_range){ .partition = (int32_t)i };
            if (next_window(&p->tails[i], &windows[n])) n++;
        }
        failed = consume_step(at, windows, n, &budget, on_record, &counting);
    } while (failed == CLI_DONE && n > 0);
    free(windows);
    if (failed != CLI_DONE)
        cli_warn(
            at->cli,
            "the last records of %s must be read to be counted; an offset or a time needs no reading",
            at->topic);
    return failed;
}

int topic_position_find(struct topic_position *p, struct offsets *at, const struct start_at *given,
                        enum counted_records counted)
{
    *p = (struct topic_position){ .given = *given };
    if (given->kind != START_AT_LAST) return CLI_DONE;
    p->tails_n = at->place.partitions_n;
    p->tails = calloc(p->tails_n + 1, sizeof *p->tails);
    ASSERT(p->tails != NULL);
    for (int32_t i = 0; i < (int32_t)p->tails_n; i++) {
        struct tail *t = &p->tails[i];
        if (at->only >= 0 && i != at->only) continue;
        int failed = offsets_begin_at(at, i, &(struct start_at){ .kind = START_AT_BEGINNING },
                                      &t->log_start, &t->log_end);
        if (failed != CLI_DONE) return failed;
        t->state = TAIL_COUNTING;
        t->begin = t->log_end;
        t->missing = given->number;
    }
    return find_tails(p, at, counted);
}

void topic_position_close(struct topic_position *p)
{
    free(p->tails);
}

const struct start_at *topic_position_in(const struct topic_position *p, int32_t partition)
{
    return (uint32_t)partition < p->tails_n ? &p->tails[partition].result : &p->given;
}

static int limit_range(struct offsets *at, struct consume_range *r, const struct start_at *until)
{
    int64_t first = 0, end = 0, at_time = 0;
    int failed = offsets_find(at, r->partition, TIMESTAMP_LATEST, &end);
    if (failed == CLI_DONE) failed = offsets_find(at, r->partition, TIMESTAMP_EARLIEST, &first);
    if (failed == CLI_DONE && until->kind == START_AT_TIME)
        failed = offsets_find(at, r->partition, until->number, &at_time);
    if (failed != CLI_DONE) return failed;
    int64_t limit = start_at_offset(until, first, end, at_time < 0 ? end : at_time);
    if (limit < r->end) r->end = limit;
    return CLI_DONE;
}

int topic_position_limit(struct offsets *at, struct consume_range *ranges, uint32_t n,
                         const struct start_at *until, enum counted_records counted)
{
    struct topic_position p;
    int failed = topic_position_find(&p, at, until, counted);
    for (uint32_t i = 0; failed == CLI_DONE && i < n; i++)
        failed = limit_range(at, &ranges[i], topic_position_in(&p, ranges[i].partition));
    topic_position_close(&p);
    return failed;
}

static bool parse_listed_offset(struct slice item, int32_t *partition, int64_t *offset)
{
    char text[32], *end;
    if (!slice_to_text(item, text, sizeof text) || text[strspn(text, "0123456789=")] != '\0')
        return false;
    long long number = strtoll(text, &end, 10);
    if (end == text || *end != '=' || number > INT32_MAX) return false;
    const char *digits = end + 1;
    *partition = (int32_t)number;
    *offset = strtoll(digits, &end, 10);
    return end != digits && *end == '\0' && *offset < INT64_MAX;
}

int topic_position_parse_listed(struct offsets *at, struct slice item, int32_t *partition,
                                int64_t *offset)
{
    if (!parse_listed_offset(item, partition, offset))
        return cli_fail(at->cli, CLI_USAGE, "invalid --offsets '%.*s': expected PARTITION=OFFSET",
                        (int)item.n, (const char *)item.at);
    if ((uint32_t)*partition < at->place.partitions_n) return CLI_DONE;
    return cli_fail(at->cli, CLI_NOT_FOUND, "topic %s has no partition %d", at->topic, *partition);
}
