#include "controller/cli/commands/queues/dead_letters.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/config/topic.h"
#include "controller/cli/commands/group/group_config.h"
#include "controller/cli/commands/records/topic_position.h"

#define HEADER_PREFIX "__dlq.errors."

struct reading {
    const struct args *args;
    const char *group;
    dead_letter_cb *cb;
    void *arg;
    int result;
};

const char *dead_letter_reason_name(enum dead_letter_reason reason)
{
    return reason == DEAD_LETTER_REJECTED ? "rejected" : "delivery_limit";
}

/* -1 unless the text is a decimal number of at most `max`. */
static int64_t number_of(struct slice text, int64_t max)
{
    int64_t n = 0;
    for (size_t i = 0; i < text.n; i++) {
        int digit = text.at[i] - '0';
        if (digit < 0 || digit > 9 || n > (max - digit) / 10) return -1;
        n = 10 * n + digit;
    }
    return text.n > 0 ? n : -1;
}

/* False for a header of the original record. If a name repeats, the last one counts. */
static bool take_header(const struct record_header *h, struct dead_letter *out, struct slice *group)
{
    if (slice_equal_text(h->key, HEADER_PREFIX "topic"))
        out->topic = h->value;
    else if (slice_equal_text(h->key, HEADER_PREFIX "partition"))
        out->partition = (int32_t)number_of(h->value, INT32_MAX);
    else if (slice_equal_text(h->key, HEADER_PREFIX "offset"))
        out->offset = number_of(h->value, INT64_MAX);
    else if (slice_equal_text(h->key, HEADER_PREFIX "group"))
        *group = h->value;
    else if (slice_equal_text(h->key, HEADER_PREFIX "delivery.count"))
        out->attempts = number_of(h->value, INT32_MAX);
    else if (slice_equal_text(h->key, HEADER_PREFIX "message"))
        out->reason = slice_equal_text(h->value, "Offset rejected by client.")
                          ? DEAD_LETTER_REJECTED
                          : DEAD_LETTER_DELIVERY_LIMIT;
    else if (slice_equal_text(h->key, HEADER_PREFIX "moved"))
        out->is_moved = true;
    else
        return false;
    return true;
}

static bool is_selected(const struct reading *r, const struct dead_letter *d, struct slice group)
{
    const char *topic = args_text(r->args, "topic", NULL);
    const char *reason = dead_letter_reason_name(d->reason);
    if (!slice_equal_text(group, r->group) || !topic_name_is_valid(d->topic) || d->partition < 0 ||
        d->offset < 0)
        return false;
    return (topic == NULL || slice_equal_text(d->topic, topic)) &&
           args_number(r->args, "partition", d->partition) == d->partition &&
           args_number(r->args, "offset", d->offset) == d->offset &&
           strcmp(args_text(r->args, "reason", reason), reason) == 0;
}

static bool on_record(void *arg, struct consume_range *range, const struct record *record)
{
    struct reading *r = arg;
    struct dead_letter letter = { .partition = -1, .offset = -1, .attempts = -1, .copy = *record };
    struct reader headers = reader_of(record->headers);
    struct slice group = SLICE_NULL;
    struct writer own;
    writer_init(&own, NULL);
    letter.copy.headers_n = 0;
    size_t end = 0;
    for (struct record_header h; record_header_next(&headers, &h);) {
        size_t begin = end;
        end = record->headers.n - reader_left(&headers);
        if (take_header(&h, &letter, &group)) continue;
        write_raw(&own, slice_of(record->headers.at + begin, end - begin));
        letter.copy.headers_n++;
    }
    struct buf *own_headers = writer_finish_buf(&own);
    ASSERT(own_headers != NULL);
    letter.copy.headers = buf_slice(own_headers);
    if (is_selected(r, &letter, group)) r->result = r->cb(r->arg, &letter);
    buf_unref(own_headers);
    return r->result == CLI_DONE;
}

static int read_topic(struct reading *r, struct offsets *at, const struct start_at *from,
                      const struct start_at *until)
{
    uint32_t n = at->place.partitions_n;
    struct consume_range *ranges = calloc(n + 1, sizeof *ranges);
    ASSERT(ranges != NULL);
    struct topic_position start, stop = { 0 };
    int failed = topic_position_find(&start, at, from, COUNT_ALL);
    if (failed == CLI_DONE) failed = topic_position_find(&stop, at, until, COUNT_ALL);
    for (uint32_t i = 0; failed == CLI_DONE && i < n; i++) {
        struct consume_range *range = &ranges[i];
        int64_t end;
        range->partition = (int32_t)i;
        failed = offsets_begin_at(at, range->partition, topic_position_in(&start, range->partition),
                                  &range->position, &end);
        if (failed == CLI_DONE)
            failed =
                offsets_begin_at(at, range->partition, topic_position_in(&stop, range->partition),
                                 &range->end, &end);
    }
    if (failed == CLI_DONE) failed = consume_ranges(at, ranges, n, on_record, r);
    topic_position_close(&start);
    topic_position_close(&stop);
    free(ranges);
    return failed != CLI_DONE ? failed : r->result;
}

int dead_letters_read(struct cli *cli, struct brokers *b, const char *group, dead_letter_cb *cb,
                      void *arg, const char **topic_name)
{
    struct reading r = { .args = cli->args, .group = group, .cb = cb, .arg = arg };
    struct start_at from, until = { .kind = START_AT_END };
    struct offsets at;
    if (offsets_option(cli, "from", &from) != CLI_DONE ||
        (args_has(cli->args, "until") && offsets_option(cli, "until", &until) != CLI_DONE))
        return CLI_USAGE;
    int failed = group_config_dead_letter_topic(cli, b, group, topic_name);
    if (failed != CLI_DONE) return failed;
    failed = offsets_open(&at, cli, b, *topic_name, -1);
    if (failed == CLI_DONE) failed = read_topic(&r, &at, &from, &until);
    offsets_close(&at);
    return failed;
}
