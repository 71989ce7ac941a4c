/* The last N records of all partitions are found together:
 *
 * 1. Count the records in the last N offsets. Usually there are N, and that is all.
 * 2. While there are too few, count those in a window before, which doubles each time.
 * 3. If a window has too many, read it again up to the first record that is wanted. */
#include "controller/cli/commands/records/topic_position.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/cli/commands/records/fetcher.h"

struct tail {
    struct start_at result;
    enum { TAIL_FOUND, TAIL_COUNTING, TAIL_SKIPPING } state;
    int64_t log_start, log_end;
    int64_t begin;   /* the records from here on have been counted */
    int64_t missing; /* N less that count */
};

struct counting {
    struct fetcher fetcher;
    struct topic_position *positions; /* of each topic */
    enum counted_records counted;
};

static bool on_record(void *arg, struct consume_range *window, const struct record *record)
{
    const struct counting *c = arg;
    struct tail *t = &c->positions[c->fetcher.current].tails[window->partition];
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

static void next_windows(struct topic_position *p, struct fetch_source *s)
{
    s->n = 0;
    for (uint32_t i = 0; i < p->tails_n; i++) {
        s->ranges[s->n] = (struct consume_range){ .partition = (int32_t)i };
        if (next_window(&p->tails[i], &s->ranges[s->n])) s->n++;
    }
}

static int find_tails(struct topic_position *p, struct offsets *topics, size_t n,
                      enum counted_records counted)
{
    struct consume_budget budget = { .bytes = SIZE_MAX, .until_ms = UINT64_MAX };
    struct fetch_source *sources = calloc(n, sizeof *sources);
    struct counting c = {
        .fetcher = { topics, sources, n, { on_record, .arg = &c }, .budget = &budget },
        .positions = p,
        .counted = counted
    };
    ASSERT(sources != NULL);
    for (size_t i = 0; i < n; i++) {
        sources[i].plan = FETCH_PLAN_OF_COMMAND;
        ARRAY_RESIZE(sources[i].ranges, p[i].tails_n + 1);
    }
    int failed = CLI_DONE;
    for (bool has_windows = true; failed == CLI_DONE && has_windows;) {
        has_windows = false;
        for (size_t i = 0; i < n; i++) {
            next_windows(&p[i], &sources[i]);
            has_windows |= sources[i].n > 0;
        }
        failed = fetcher_run(&c.fetcher);
    }
    for (size_t i = 0; i < n; i++) free(sources[i].ranges);
    free(sources);
    if (failed != CLI_DONE)
        cli_warn(
            topics->cli,
            "the last records of %s must be read to be counted; an offset or a time needs no reading",
            topics[c.fetcher.first].topic);
    return failed;
}

static int begin_tails(struct topic_position *p, struct offsets *at)
{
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
        t->missing = p->given.number;
    }
    return CLI_DONE;
}

int topic_position_find_all(struct topic_position *p, struct offsets *topics, size_t n,
                            const struct start_at *given, enum counted_records counted)
{
    int failed = CLI_DONE;
    for (size_t i = 0; i < n; i++) p[i] = (struct topic_position){ .given = *given };
    if (given->kind != START_AT_LAST) return CLI_DONE;
    for (size_t i = 0; failed == CLI_DONE && i < n; i++) failed = begin_tails(&p[i], &topics[i]);
    return failed == CLI_DONE ? find_tails(p, topics, n, counted) : failed;
}

int topic_position_find(struct topic_position *p, struct offsets *at, const struct start_at *given,
                        enum counted_records counted)
{
    return topic_position_find_all(p, at, 1, given, counted);
}

void topic_position_close(struct topic_position *p)
{
    free(p->tails);
}

const struct start_at *topic_position_in(const struct topic_position *p, int32_t partition)
{
    return (uint32_t)partition < p->tails_n ? &p->tails[partition].result : &p->given;
}

int topic_position_limit_range(struct offsets *at, struct consume_range *r,
                               const struct start_at *until)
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
        failed =
            topic_position_limit_range(at, &ranges[i], topic_position_in(&p, ranges[i].partition));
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
