/* Fetches the records of one topic, for flotilla consume (consume_topics.c) and the web console.
 *
 * 1. A round sends one Fetch to each leader of a range that has not reached its end.
 * 2. Each batch is checked and decompressed, and its records go to the callback.
 * 3. After a retriable error, the leaders are looked up for the next round.
 *
 * A corrupt batch or any other error is reported, and ends the read. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/assert.h"
#include "common/compress/decompress.h"
#include "controller/cli/client/offsets.h"
#include "controller/cli/commands/records/record_commands.h"
#include "proto/gen/api.h"
#include "proto/gen/fetch.h"
#include "proto/kafka_error.h"
#include "proto/record.h"
#include "proto/transaction_filter.h"
#include "proto/txn_marker.h"

enum {
    REQUEST_MS = 10000,
    WAIT_MS = 250,     /* of one Fetch; leaders are asked in turn */
    STEP_WAIT_MS = 10, /* the records exist, unless they lie beyond the last stable offset */
    PAUSE_MS = 100,
};

static const struct exchange fetch = EXCHANGE(API_FETCH, 13);

struct consuming {
    struct cli *cli;
    struct brokers *brokers;
    struct offsets *at; /* the topic, and its leaders */
    const char *topic;
    int32_t wait_ms; /* of one Fetch */
    int64_t left;    /* records still to print */
    consume_record_cb on_record;
    void *arg;
    struct fetch_plan *plan;
    struct consume_range **asked; /* by the current Fetch, in its order */
    size_t asked_n;
    uint32_t lanes_n;
    struct consume_range *lanes;
    uint64_t progress_ms;          /* when something came last, or nothing was missing */
    struct consume_budget *budget; /* NULL except in consume_step */
    uint64_t advances;             /* how often a response has moved a range */
};

static bool is_done(const struct consuming *c, const struct consume_range *l)
{
    return l->position >= l->end;
}

/* A step goes on until it has something to show for itself, so that repeating it comes to an end. */
static bool is_spent(const struct consuming *c)
{
    const struct consume_budget *b = c->budget;
    if (b == NULL || (c->advances == 0 && b->throttle_ms == 0)) return false;
    return b->fetched_bytes >= b->bytes || loop_now_ms(&c->cli->loop) >= b->until_ms;
}

/* ---- records ---- */

static enum consume_outcome outcome_of(const struct consume_range *l,
                                       const struct record_batch *batch,
                                       struct transaction_filter *filter)
{
    if (transaction_filter_is_aborted(filter, batch)) return CONSUME_ABORTED;
    return l->is_unstable && record_batch_is_transactional(batch) ? CONSUME_PENDING
                                                                  : CONSUME_COMMITTED;
}

static enum status take_records(struct consuming *c, struct consume_range *l,
                                const struct record_batch *batch, struct slice plain)
{
    struct record_iterator it;
    struct record r;
    record_iterator_init(&it, batch, plain);
    while (c->left > 0 && record_next(&it, &r)) {
        if (r.offset < l->position) continue;
        if (r.offset >= l->end) break;
        c->left = c->on_record(c->arg, l, &r) ? c->left - 1 : 0;
        l->position = r.offset < l->end ? r.offset + 1 : r.offset;
    }
    return it.status;
}

static enum status take_batch(struct consuming *c, struct consume_range *l,
                              const struct record_batch *batch, struct transaction_filter *filter)
{
    struct decompressed plain = { 0 };
    enum status s = STATUS_OK;
    if (!record_batch_crc_holds(batch)) return STATUS_CORRUPT;
    l->outcome = outcome_of(l, batch, filter);
    l->batch_offset = batch->base_offset;
    l->producer_id = batch->producer_id;
    bool is_hidden = l->outcome == CONSUME_ABORTED && c->budget == NULL;
    if (!is_hidden && (batch->attributes & BATCH_CONTROL) == 0) {
        s = decompress(record_batch_codec(batch), batch->records, DECOMPRESS_BYTES_MAX, &plain);
        if (s == STATUS_OK) s = take_records(c, l, batch, plain.bytes);
        decompressed_close(&plain);
    }
    /* Whatever the batch's last records were, it has been read. */
    int64_t end = record_batch_offset_end(batch) < l->end ? record_batch_offset_end(batch) : l->end;
    if (s == STATUS_OK && c->left > 0 && l->position < end) l->position = end;
    return s;
}

static int take(struct consuming *c, struct consume_range *l,
                const struct fetch_partition_result *p)
{
    struct slice bytes = records_piece(&p->records).slice;
    struct transaction_filter filter = transaction_filter_of(p->aborted_transactions);
    struct record_batch batch;
    int64_t before = l->position;
    enum status s = STATUS_OK;
    while (s == STATUS_OK && bytes.n > 0 && c->left > 0 && !is_done(c, l)) {
        uint32_t size_bytes;
        s = record_batch_size(bytes, &size_bytes);
        if (s == STATUS_OK && size_bytes > bytes.n) break; /* cut off: comes whole next time */
        if (s == STATUS_OK) s = record_batch_view(bytes, &batch);
        if (s != STATUS_OK) break;
        fetch_plan_note_batch(c->plan, size_bytes,
                              record_batch_offset_end(&batch) - batch.base_offset);
        s = take_batch(c, l, &batch, &filter);
        bytes = slice_of(bytes.at + size_bytes, bytes.n - size_bytes);
    }
    if (l->position > before) {
        c->progress_ms = loop_now_ms(&c->cli->loop);
        c->advances++;
        fetch_plan_end_turn(c->plan, l);
    }
    if (c->budget != NULL) {
        c->budget->fetched_bytes += records_piece(&p->records).slice.n;
        l->is_unstable |= p->last_stable_offset >= 0 && l->position >= p->last_stable_offset;
    }
    if (s == STATUS_OK) return CLI_DONE;
    return cli_fail(c->cli, CLI_FAILED, "%s-%d, at offset %" PRId64 ": %s", c->topic, l->partition,
                    l->position, status_text(s));
}

/* ---- one Fetch ---- */

/* Only a read_committed Fetch tells which transactions were aborted, and only a read_uncommitted one
 * goes beyond the last stable offset. A step therefore asks a leader for its stable ranges first. */
static bool has_stable_lane(const struct consuming *c, int32_t leader)
{
    for (const struct consume_range *l = c->lanes; l < c->lanes + c->lanes_n; l++)
        if (!is_done(c, l) && !l->is_unstable &&
            c->at->place.partitions[l->partition].leader == leader)
            return true;
    return false;
}

static void choose_lanes(struct consuming *c, int32_t leader, bool is_committed, struct arena *a)
{
    size_t n = 0;
    c->asked = (struct consume_range **)arena_array(a, c->lanes_n, sizeof(struct consume_range *));
    ASSERT(c->asked != NULL);
    for (struct consume_range *l = c->lanes; l < c->lanes + c->lanes_n; l++)
        if (!is_done(c, l) && c->at->place.partitions[l->partition].leader == leader &&
            !(is_committed && l->is_unstable))
            c->asked[n++] = l;
    c->asked_n = fetch_plan_choose(c->plan, c->asked, n);
}

static void fetch_request_fill(struct consuming *c, int32_t leader, struct arena *a,
                               struct fetch_request *q)
{
    bool is_committed = c->budget != NULL ? has_stable_lane(c, leader) : c->at->is_read_committed;
    fetch_request_init(q);
    q->max_wait_ms = c->wait_ms;
    q->min_bytes = 1;
    q->isolation_level = is_committed ? 1 : 0;
    q->max_bytes = c->plan->fetch_bytes;
    fetch_topic_array_init(&q->topics, a, 1);
    q->topics.at[0].topic_id = c->at->place.id;
    struct fetch_partition_array *partitions = &q->topics.at[0].partitions;
    choose_lanes(c, leader, is_committed, a);
    fetch_partition_array_init(partitions, a, (uint32_t)c->asked_n);
    for (size_t i = 0; i < c->asked_n; i++) {
        const struct consume_range *l = c->asked[i];
        struct fetch_partition *p = &partitions->at[i];
        p->index = l->partition;
        p->current_leader_epoch = c->at->place.partitions[l->partition].leader_epoch;
        p->fetch_offset = l->position;
        p->max_bytes = fetch_plan_max_bytes(c->plan, l);
    }
}

/* A response usually has the order of its request, so the search starts at the same index. */
static struct consume_range *lane_of(struct consuming *c, int32_t partition, size_t index)
{
    for (size_t i = 0; i < c->asked_n; i++) {
        struct consume_range *l = c->asked[(index + i) % c->asked_n];
        if (l->partition == partition) return l;
    }
    return NULL;
}

static int look_again(struct consuming *c);

/* After OFFSET_OUT_OF_RANGE. Looking again drops the cached log start offsets. */
static bool skip_trimmed(struct consuming *c, struct consume_range *l)
{
    int64_t start = -1;
    if (!l->skips_trimmed || look_again(c) != CLI_DONE ||
        offsets_find(c->at, l->partition, TIMESTAMP_EARLIEST, &start) != CLI_DONE ||
        start <= l->position)
        return false;
    l->position = start < l->end ? start : l->end;
    l->has_skipped = true;
    c->progress_ms = loop_now_ms(&c->cli->loop);
    return true;
}

/* *again: leaders may have changed. */
static int take_answer(struct consuming *c, const struct fetch_response *r, bool *again)
{
    int result = CLI_DONE;
    if (r->error_code != 0) *again = true;
    if (c->budget != NULL) c->budget->throttle_ms = r->throttle_time_ms;
    for (uint32_t t = 0; t < r->topics.n; t++) {
        for (uint32_t i = 0; i < r->topics.at[t].partitions.n && result == CLI_DONE; i++) {
            const struct fetch_partition_result *p = &r->topics.at[t].partitions.at[i];
            struct consume_range *l = lane_of(c, p->index, i);
            if (l == NULL) continue;
            if (p->error_code == 0)
                result = take(c, l, p);
            else if (failure_is_passing(p->error_code))
                *again = true;
            else if (p->error_code != KAFKA_OFFSET_OUT_OF_RANGE || !skip_trimmed(c, l))
                result = cli_fail(c->cli, failure_of_kafka(p->error_code).exit,
                                  "%s-%d, at offset %" PRId64 ": %s", c->topic, p->index,
                                  l->position, failure_of_kafka(p->error_code).text);
        }
    }
    return result;
}

static int fetch_from(struct consuming *c, int32_t leader, bool *again)
{
    struct fetch_request q;
    struct fetch_response r;
    struct arena a;
    struct err err;
    int result = CLI_DONE;
    arena_init(&a, LIMIT_FRAME_BYTES + LIMIT_REQUEST_ARENA_BYTES); /* it holds the response, too */
    uint64_t advances = c->advances;
    fetch_request_fill(c, leader, &a, &q);
    if (brokers_ask(c->brokers, leader, &fetch, &q, REQUEST_MS, &a, &r, &err) == STATUS_OK)
        result = take_answer(c, &r, again);
    else
        *again = true;
    /* Ranges that bring nothing must not keep the others from being asked. */
    for (size_t i = 0; c->advances == advances && i < c->asked_n; i++)
        fetch_plan_end_turn(c->plan, c->asked[i]);
    arena_close(&a);
    int flushed = cli_flush(c->cli);
    return result == CLI_DONE ? flushed : result;
}

static int round_of_leaders(struct consuming *c, bool *again)
{
    int32_t leaders[LIMIT_BROKERS];
    size_t n = 0;
    for (uint32_t i = 0; i < c->lanes_n && n < LIMIT_BROKERS; i++) {
        if (is_done(c, &c->lanes[i])) continue;
        int32_t leader = c->at->place.partitions[c->lanes[i].partition].leader;
        size_t known = 0;
        while (known < n && leaders[known] != leader) known++;
        if (known == n) leaders[n++] = leader;
    }
    for (size_t i = 0; i < n && c->left > 0 && !is_spent(c); i++) {
        int failed = fetch_from(c, leaders[i], again);
        if (failed != CLI_DONE) return failed;
    }
    return CLI_DONE;
}

static int look_again(struct consuming *c)
{
    struct uuid before = c->at->place.id;
    uint32_t partitions_n = c->at->place.partitions_n;
    loop_sleep(&c->cli->loop, PAUSE_MS);
    int failed = offsets_look(c->at);
    if (failed == CLI_DONE && !uuid_equal(before, c->at->place.id))
        failed =
            cli_fail(c->cli, CLI_NOT_FOUND, "topic %s was deleted and created again", c->topic);
    if (failed == CLI_DONE && c->at->place.partitions_n < partitions_n)
        failed = cli_fail(c->cli, CLI_FAILED,
                          "a broker does not know the new partitions of topic %s yet; try again",
                          c->topic);
    return failed;
}

static bool is_over(const struct consuming *c)
{
    for (uint32_t i = 0; c->left > 0 && i < c->lanes_n; i++)
        if (!is_done(c, &c->lanes[i])) return false;
    return true;
}

static int fetch_round(struct consuming *c)
{
    bool again = false;
    int result = round_of_leaders(c, &again);
    return result == CLI_DONE && again ? look_again(c) : result;
}

static struct consuming consuming_of(struct offsets *at, struct consume_range *ranges, uint32_t n,
                                     consume_record_cb on_record, void *arg)
{
    return (struct consuming){
        .cli = at->cli,
        .brokers = at->brokers,
        .at = at,
        .topic = at->topic,
        .wait_ms = WAIT_MS,
        .left = INT64_MAX,
        .on_record = on_record,
        .arg = arg,
        .lanes_n = n,
        .lanes = ranges,
        .progress_ms = loop_now_ms(&at->cli->loop),
    };
}

int consume_fail_stalled(const struct offsets *at)
{
    return cli_fail(at->cli, CLI_TIMED_OUT,
                    "%s: no records arrived for %g s, although the end was not reached; see "
                    "flotilla cluster status, and for records in a bucket flotilla remote status",
                    at->topic, (double)at->cli->timeout_ms / 1000);
}

int consume_round(struct offsets *at, struct consume_range *ranges, uint32_t n,
                  struct fetch_plan *plan, int32_t wait_ms, consume_record_cb on_record, void *arg)
{
    struct consuming c = consuming_of(at, ranges, n, on_record, arg);
    c.plan = plan;
    c.wait_ms = wait_ms;
    return fetch_round(&c);
}

static int fetch_all(struct consuming *c)
{
    int result = CLI_DONE;
    while (result == CLI_DONE && !is_over(c) && !is_spent(c)) {
        result = fetch_round(c);
        if (result == CLI_DONE && !is_over(c) &&
            loop_now_ms(&c->cli->loop) - c->progress_ms > c->cli->timeout_ms)
            result = consume_fail_stalled(c->at);
    }
    return result;
}

int consume_ranges(struct offsets *at, struct consume_range *ranges, uint32_t n,
                   consume_record_cb on_record, void *arg)
{
    struct consuming c = consuming_of(at, ranges, n, on_record, arg);
    c.plan = &FETCH_PLAN_OF_COMMAND;
    return fetch_all(&c);
}

int consume_fetched(struct cli *cli, const char *topic, struct consume_range *range,
                    const struct fetch_partition_result *fetched, consume_record_cb on_record,
                    void *arg)
{
    struct consuming c = { .cli = cli,
                           .topic = topic,
                           .left = INT64_MAX,
                           .on_record = on_record,
                           .arg = arg,
                           .plan = &FETCH_PLAN_OF_COMMAND };
    int result = take(&c, range, fetched);
    if (c.left == 0) range->end = range->position;
    return result;
}

int consume_step(struct offsets *at, struct consume_range *ranges, uint32_t n,
                 struct consume_budget *budget, consume_record_cb on_record, void *arg)
{
    struct consuming c = consuming_of(at, ranges, n, on_record, arg);
    c.budget = budget;
    c.wait_ms = STEP_WAIT_MS;
    c.plan = budget->plan;
    return fetch_all(&c);
}

/* ---- the end of a range ---- */

bool consume_is_reversed(const struct start_at *from, const struct start_at *until)
{
    if (from->kind != until->kind) return false;
    return from->kind == START_AT_LAST ? until->number > from->number
                                       : until->number < from->number;
}
