#include "controller/cli/commands/mirror/remote_read.h"

#include <inttypes.h>

#include "common/base/order.h"
#include "controller/cli/commands/mirror/inventory.h"
#include "controller/cli/commands/mirror/partition_fetch.h"
#include "proto/kafka_error.h"

enum { PARTITIONS_PER_ROUND = 1000, PAUSE_MS = 200 };

struct reading {
    struct remote *remote;
    consume_record_cb on_record;
    uint64_t progress_ms;
    bool needs_leaders;
};

static bool skip_trimmed(struct remote *r, const struct partition_fetch *f,
                         struct consume_range *range)
{
    struct partition_offset start = { .topic = f->topic, .partition = f->partition };
    inventory_offsets(r, OFFSET_START, &start, 1);
    if (start.offset <= range->position) return false;
    range->position = min_i64(start.offset, range->end);
    range->has_skipped = true;
    return true;
}

static int take_fetch(struct reading *x, const struct partition_fetch *f)
{
    struct cli *cli = x->remote->cli;
    struct remote_range *r = f->owner;
    int result = CLI_DONE;
    if (f->result == NULL || failure_is_passing(f->result->error_code)) {
        x->needs_leaders = true;
    } else if (f->result->error_code == 0) {
        result = consume_fetched(cli, r->topic, &r->range, f->result, x->on_record, r->arg);
    } else if (f->result->error_code != KAFKA_OFFSET_OUT_OF_RANGE ||
               !skip_trimmed(x->remote, f, &r->range)) {
        struct failure failure = failure_of_kafka(f->result->error_code);
        result = cli_fail(cli, failure.exit, "%s-%d on %s, at offset %" PRId64 ": %s", r->topic,
                          f->partition, x->remote->name, f->offset, failure.text);
    }
    if (r->range.position > f->offset) x->progress_ms = loop_now_ms(&cli->loop);
    return result;
}

/* The first of the ranges is unfinished. */
static int read_round(struct reading *x, struct remote_range *ranges, size_t n)
{
    struct arena arena;
    size_t fetches_n = 0;
    int result = CLI_DONE;
    arena_init(&arena, SIZE_MAX / 2);
    struct partition_fetch *fetches = arena_array(&arena, PARTITIONS_PER_ROUND, sizeof *fetches);
    for (struct remote_range *r = ranges; r < ranges + n && fetches_n < PARTITIONS_PER_ROUND; r++)
        if (r->range.position < r->range.end)
            fetches[fetches_n++] =
                (struct partition_fetch){ slice_of_text(r->topic), r->range.partition,
                                          r->range.position, FETCH_WAIT_SHORT_MS, .owner = r };
    fetch_round_wait(
        fetch_round_start(x->remote, fetches, fetches_n, LIMIT_BATCH_BYTES_DEFAULT, &arena));
    for (size_t i = 0; result == CLI_DONE && i < fetches_n; i++)
        result = take_fetch(x, &fetches[i]);
    arena_close(&arena);
    return result;
}

int remote_read_ranges(struct remote *r, struct remote_range *ranges, size_t n,
                       consume_record_cb on_record)
{
    struct loop *loop = &r->cli->loop;
    struct reading x = { r, on_record, .progress_ms = loop_now_ms(loop) };
    struct err ignored;
    for (size_t first = 0;; x.needs_leaders = false) {
        while (first < n && ranges[first].range.position >= ranges[first].range.end) first++;
        if (first == n) return CLI_DONE;
        if (loop_now_ms(loop) - x.progress_ms > r->cli->timeout_ms)
            return cli_fail(
                r->cli, CLI_TIMED_OUT,
                "%s-%d: %s has sent no records for %g s; see flotilla cluster status there",
                ranges[first].topic, ranges[first].range.partition, r->name,
                (double)r->cli->timeout_ms / 1000);
        int result = read_round(&x, ranges + first, n - first);
        if (result != CLI_DONE) return result;
        if (!x.needs_leaders) continue;
        loop_pause(loop, PAUSE_MS);
        remote_refresh(r, &ignored);
    }
}
