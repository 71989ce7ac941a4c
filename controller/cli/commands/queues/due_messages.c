/* For each partition of the queue:
 *
 * 1. Read the records behind the previewed end.
 * 2. Purge up to the first message that was sent after the preview.
 * 3. Delete the due messages behind that one, one by one.
 *
 * If those are too many, or one cannot be deleted, the partition is purged up to the last of them. */
#include "controller/cli/commands/queues/due_messages.h"

#include <inttypes.h>

#include "common/base/array.h"
#include "common/base/queue_names.h"
#include "common/config/staging_topic.h"
#include "controller/cli/client/leader_question.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/commands/queues/previewed_ends.h"
#include "controller/cli/commands/queues/queue_client.h"
#include "controller/cli/commands/records/record_commands.h"
#include "proto/forwarder_id.h"

/* Each deletion is a request and a commit, and the console gives a command one minute. */
enum { DELETIONS_MAX = 5000 };

struct due_messages {
    const json_t *ends;
    const char *staging_topic;
    int64_t leading_end;         /* of the due messages that precede all later ones */
    int64_t end;                 /* of all due messages */
    ARRAY_OF(int64_t) scattered; /* the offsets of the rest; at most DELETIONS_MAX + 1 */
    int64_t later, later_below_end;
};

/* A staging topic puts its id last. A dead letter ends with other headers, and a redriven message begins
 * with one. */
static bool was_previewed(const struct due_messages *d, const struct record *record)
{
    struct reader headers = reader_of(record->headers);
    struct record_header last = { 0 };
    for (struct record_header h; record_header_next(&headers, &h); last = h)
        if (slice_equal_text(h.key, "__dlq.errors.redriven")) return false;
    int32_t partition = 0;
    uint64_t offset = 0;
    return slice_equal_text(last.key, HEADER_ID) &&
           staged_id_parse(last.value, &partition, &offset) &&
           (int64_t)offset < previewed_end(d->ends, d->staging_topic, partition);
}

static bool on_record(void *arg, struct consume_range *range, const struct record *record)
{
    struct due_messages *d = arg;
    if (!producer_id_is_forwarder(range->producer_id) || !was_previewed(d, record)) {
        d->later++;
        return true;
    }
    d->end = record->offset + 1;
    d->later_below_end = d->later;
    if (d->later == 0)
        d->leading_end = d->end;
    else if (d->scattered.n <= DELETIONS_MAX)
        ARRAY_APPEND(&d->scattered, record->offset);
    return true;
}

/* Clears *is_exact if the message to delete is still there. */
static int ask(struct offsets *queue, int32_t partition, enum queue_action action, int64_t offset,
               bool *is_exact)
{
    struct queue_item item = { .lease.offset = offset };
    struct queue_request q = { .action = action,
                               .topic_id = queue->place.id,
                               .partition = partition,
                               .items = { &item, .n = 1 } };
    struct queue_response a = { 0 };
    struct arena outer = scratch_begin(queue->cli);
    int failed = queue_client_ask_leader(queue, &q, &a);
    if (failed == CLI_DONE && action == QUEUE_ACTION_DELETE_MESSAGE) {
        enum queue_outcome o = a.results.n == 1 ? a.results.at->outcome : QUEUE_OUTCOME_INVALID;
        *is_exact = o == QUEUE_OUTCOME_DONE || o == QUEUE_OUTCOME_WAS_MOVING ||
                    o == QUEUE_OUTCOME_NOT_IN_FLIGHT;
    }
    scratch_end(queue->cli, outer);
    return failed;
}

static int finish(struct offsets *queue, int32_t partition, const struct due_messages *d)
{
    bool is_exact = d->scattered.n <= DELETIONS_MAX;
    int failed = d->leading_end > 0
                     ? ask(queue, partition, QUEUE_ACTION_PURGE, d->leading_end, &is_exact)
                     : CLI_DONE;
    for (size_t i = 0; failed == CLI_DONE && is_exact && i < d->scattered.n; i++)
        failed = ask(queue, partition, QUEUE_ACTION_DELETE_MESSAGE, d->scattered.at[i], &is_exact);
    if (failed != CLI_DONE || is_exact) return failed;
    cli_warn(queue->cli,
             "the purge also covers up to %" PRId64 " message%s that arrived after the preview, "
             "below offset %" PRId64 " of %s-%d, because the delayed messages that became due "
             "among them could not be deleted one by one",
             d->later_below_end, d->later_below_end == 1 ? "" : "s", d->end, queue->topic,
             partition);
    return ask(queue, partition, QUEUE_ACTION_PURGE, d->end, &is_exact);
}

static bool has_records(const json_t *offsets)
{
    for (size_t i = 0; i < json_array_size(offsets); i++)
        if (json_integer_value(json_array_get(offsets, i)) > 0) return true;
    return false;
}

int due_messages_purge(struct cli *cli, struct brokers *b, const char *queue, const json_t *ends)
{
    const char *staging_topic = arena_printf(&cli->arena, "%s" SQS_STAGING_SUFFIX, queue);
    if (!has_records(json_object_get(ends, staging_topic))) return CLI_DONE;
    struct offsets topic;
    int failed = offsets_open(&topic, cli, b, queue, -1);
    for (int32_t i = 0; failed == CLI_DONE && i < (int32_t)topic.place.partitions_n; i++) {
        struct due_messages d = { .ends = ends, .staging_topic = staging_topic };
        struct consume_range range = { i, previewed_end(ends, queue, i), .skips_trimmed = true };
        failed = offsets_find(&topic, i, TIMESTAMP_LATEST, &range.end);
        if (failed == CLI_DONE) failed = consume_ranges(&topic, &range, 1, on_record, &d);
        if (failed == CLI_DONE) failed = finish(&topic, i, &d);
        ARRAY_FREE(&d.scattered);
    }
    offsets_close(&topic);
    if (failed == CLI_DONE) return CLI_DONE;
    return cli_fail(cli, (enum cli_exit)failed,
                    "queue %s was purged, but delayed messages that became due after the preview "
                    "may remain; purge it again",
                    queue);
}
