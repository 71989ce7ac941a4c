#include "controller/cli/commands/queues/dead_letters.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "common/base/decimal.h"
#include "common/base/queue_names.h"
#include "common/base/utf8.h"
#include "common/config/topic.h"
#include "controller/cli/client/group_queues.h"
#include "controller/cli/client/scratch.h"
#include "controller/cli/commands/group/group_config.h"
#include "controller/cli/commands/queues/redrive_client.h"
#include "controller/cli/commands/records/topic_position.h"
#include "proto/forwarder_id.h"
#include "proto/kafka_error.h"

#define HEADER_PREFIX "__dlq.errors."
#define EARLIER_PREFIX HEADER_PREFIX "earlier."

enum { PREVIEW_BYTES = 40 };

/* A stretch of one partition, with a bit for each finished dead letter. */
struct finished_page {
    int64_t first_offset;
    struct buf *bits; /* NULL until it is loaded */
};

struct reading {
    struct cli *cli;
    struct brokers *brokers;
    const char *topic;
    struct uuid topic_id;
    struct finished_page *pages; /* by partition */
    const struct args *args;
    struct dead_letters_owner owner;
    struct message_page *listing;     /* NULL: the whole topic is read */
    const struct message_place *only; /* NULL: all letters */
    dead_letter_cb *cb;
    void *arg;
    int result;
};

const char *dead_letter_reason_name(enum dead_letter_reason reason)
{
    return reason == DEAD_LETTER_REJECTED ? "rejected" : "delivery_limit";
}

json_t *dead_letters_preview(struct slice bytes)
{
    uint8_t text[PREVIEW_BYTES + 3];
    if (bytes.n <= sizeof text) return show_text(bytes);
    size_t n = utf8_shorten(bytes, PREVIEW_BYTES).n;
    memcpy(text, bytes.at, n);
    memset(text + n, '.', 3);
    return show_text(slice_of(text, n + 3));
}

/* False for a header of the original record. If a name repeats, the last one counts. */
static bool take_header(const struct record_header *h, struct dead_letter *out, struct slice *group)
{
    if (slice_equal_text(h->key, HEADER_PREFIX "topic"))
        out->topic = h->value;
    else if (slice_equal_text(h->key, HEADER_PREFIX "partition"))
        out->partition = (int32_t)slice_decimal(h->value, INT32_MAX);
    else if (slice_equal_text(h->key, HEADER_PREFIX "offset"))
        out->offset = slice_decimal(h->value, INT64_MAX);
    else if (slice_equal_text(h->key, HEADER_PREFIX "group"))
        *group = h->value;
    else if (slice_equal_text(h->key, HEADER_PREFIX "delivery.count"))
        out->attempts = slice_decimal(h->value, INT32_MAX);
    else if (slice_equal_text(h->key, HEADER_PREFIX "message"))
        out->reason = slice_equal_text(h->value, "Offset rejected by client.")
                          ? DEAD_LETTER_REJECTED
                          : DEAD_LETTER_DELIVERY_LIMIT;
    else if (slice_equal_text(h->key, HEADER_PREFIX "moved"))
        out->is_moved = true;
    else if (slice_equal_text(h->key, HEADER_PREFIX "queue"))
        out->is_of_queue = true;
    else
        return h->key.n > strlen(EARLIER_PREFIX) &&
               memcmp(h->key.at, EARLIER_PREFIX, strlen(EARLIER_PREFIX)) == 0;
    return true;
}

static bool is_selected(const struct reading *r, const struct dead_letter *d, struct slice group)
{
    const char *reason = dead_letter_reason_name(d->reason);
    const char *queue = r->owner.queue;
    bool is_owned = slice_equal_text(group, r->owner.group) ||
                    (queue != NULL && slice_equal_text(d->topic, queue) &&
                     (d->is_of_queue || queue_name_is(group, queue, SQS_GROUP_SUFFIX)));
    /* Several queues can have one group. The name of a queue selects only its own dead letters. */
    if (queue != NULL && strcmp(args_positional(r->args, 0), r->owner.group) != 0)
        is_owned = is_owned && slice_equal_text(d->topic, queue);
    if (!is_owned || !topic_name_is_valid(d->topic) || d->partition < 0 || d->offset < 0)
        return false;
    if (!args_has_option(r->args, "until")) return true;
    const char *topic = args_text(r->args, "topic", NULL);
    return (topic == NULL || slice_equal_text(d->topic, topic)) &&
           args_number(r->args, "partition", d->partition) == d->partition &&
           args_number(r->args, "offset", d->offset) == d->offset &&
           strcmp(args_text(r->args, "reason", reason), reason) == 0;
}

static void load_page(struct reading *r, int32_t partition, int64_t offset)
{
    struct finished_page *page = &r->pages[partition];
    struct arena outer = scratch_begin(r->cli);
    struct redrive_request q = { .action = REDRIVE_ACTION_FIND_FINISHED,
                                 .name = slice_of_text(r->topic),
                                 .name_kind = REDRIVE_NAME_KIND_DEAD_LETTER_TOPIC,
                                 .destination = slice_of_text(""),
                                 .partition = partition,
                                 .from_offset = offset };
    struct redrive_response a;
    int16_t code = redrive_client_ask(r->cli, r->brokers, &q, &a);
    buf_unref(page->bits);
    *page = (struct finished_page){ offset, a.finished.n > 0 ? buf_copy(NULL, a.finished) : NULL };
    if (page->bits == NULL)
        r->result = cli_fail_with(r->cli, failure_of_kafka(code), r->topic, a.error_message);
    scratch_end(r->cli, outer);
}

/* By a deletion, a purge or a redrive. Also true after a failure, which sets the result. */
static bool is_finished(struct reading *r, int32_t partition, int64_t offset)
{
    const struct finished_page *page = &r->pages[partition];
    if (page->bits == NULL || (uint64_t)(offset - page->first_offset) / 8 >= page->bits->size_bytes)
        load_page(r, partition, offset);
    if (page->bits == NULL) return true;
    int64_t i = offset - page->first_offset;
    return (page->bits->bytes[i / 8] >> i % 8 & 1) != 0;
}

static bool on_record(void *arg, struct consume_range *range, const struct record *record)
{
    struct reading *r = arg;
    struct message_place place = { NULL, range->partition, record->offset };
    if (r->listing != NULL && !message_page_admit(r->listing, record, place)) return false;
    struct dead_letter letter = { .partition = -1, .offset = -1, .attempts = -1, .copy = *record };
    struct reader headers = reader_of(record->headers);
    struct slice group = SLICE_NULL;
    struct writer own;
    writer_init(&own, NULL);
    letter.copy_topic_id = r->topic_id;
    letter.copy_partition = range->partition;
    letter.copy.headers_n = 0;
    size_t end = 0;
    for (struct record_header h; record_header_next(&headers, &h);) {
        size_t begin = end;
        end = record->headers.n - reader_left(&headers);
        bool is_error_header = take_header(&h, &letter, &group);
        /* A staging topic forwards a client's headers too, but always puts its own last. */
        letter.is_genuine = is_error_header && producer_id_is_forwarder(range->producer_id);
        if (is_error_header) continue;
        write_raw(&own, slice_of(record->headers.at + begin, end - begin));
        letter.copy.headers_n++;
    }
    struct buf *own_headers = writer_finish_buf(&own);
    ASSERT(own_headers != NULL);
    letter.copy.headers = buf_slice(own_headers);
    if (is_selected(r, &letter, group) && !is_finished(r, range->partition, record->offset))
        r->result = r->cb(r->arg, &letter);
    buf_unref(own_headers);
    return r->result == CLI_DONE;
}

static int read_topic(struct reading *r, struct offsets *at, const struct start_at *from,
                      const struct start_at *until)
{
    uint32_t n = at->place.partitions_n;
    r->topic_id = at->place.id;
    r->pages = calloc(n + 1, sizeof *r->pages);
    ASSERT(r->pages != NULL);
    struct topic_position start, stop = { 0 };
    int failed = topic_position_find(&start, at, from, COUNT_ALL);
    if (failed == CLI_DONE) failed = topic_position_find(&stop, at, until, COUNT_ALL);
    for (int32_t i = 0; failed == CLI_DONE && r->result == CLI_DONE && i < (int32_t)n; i++) {
        if (r->listing != NULL && r->listing->is_spent) break;
        if (r->only != NULL && r->only->partition != i) continue;
        struct consume_range range = { .partition = i, .skips_trimmed = true };
        int64_t end = 0;
        int64_t first = r->listing != NULL ? message_start_in(&r->listing->start, r->topic, i) : 0;
        failed = offsets_begin_at(at, i, topic_position_in(&start, i), &range.position, &end);
        if (failed == CLI_DONE)
            failed = offsets_begin_at(at, i, topic_position_in(&stop, i), &range.end, &end);
        if (r->only != NULL) first = r->only->offset;
        if (r->only != NULL && range.end > first) range.end = first + 1;
        if (range.position < first) range.position = first;
        if (failed == CLI_DONE) failed = consume_ranges(at, &range, 1, on_record, r);
    }
    topic_position_close(&start);
    topic_position_close(&stop);
    for (uint32_t i = 0; i < n; i++) buf_unref(r->pages[i].bits);
    free(r->pages);
    return failed != CLI_DONE ? failed : r->result;
}

/* A name that the brokers do not resolve counts as a group's, so that the later steps report the cause. */
struct dead_letters_owner dead_letters_find_owner(struct cli *cli, struct brokers *b)
{
    struct dead_letters_owner owner = { .group = args_positional(cli->args, 0) };
    struct redrive_request q = { .action = REDRIVE_ACTION_LIST,
                                 .name = slice_of_text(owner.group),
                                 .name_kind = REDRIVE_NAME_KIND_GROUP_OR_QUEUE,
                                 .destination = slice_of_text("") };
    struct redrive_response a;
    (void)redrive_client_ask(cli, b, &q, &a);
    if (a.group_id.n > 0) owner.group = arena_text(&cli->arena, a.group_id);
    if (a.source.n > 0) owner.queue = arena_text(&cli->arena, a.source);
    return owner;
}

static bool is_missing(struct cli *cli, struct brokers *b, const char *topic)
{
    struct topic_place place;
    struct err err;
    return brokers_see(b, topic, loop_now_ms(&cli->loop), &cli->arena, &place, &err) &&
           place.partitions_n == 0 && !place.is_hidden;
}

void dead_letters_add_to_page(struct message_page *page, const struct dead_letter *d)
{
    char topic[LIMIT_TOPIC_NAME + 1];
    struct record original = d->copy;
    original.offset = d->offset;
    slice_to_text(d->topic, topic, sizeof topic);
    message_page_add(page, (struct message_place){ NULL, d->copy_partition, d->copy.offset }, topic,
                     d->partition, &original,
                     json_pack("{s:o, s:s, s:n}", "attempts", show_id(d->attempts), "reason",
                               dead_letter_reason_name(d->reason), "due_ms"));
}

static int read_letters(struct reading r, const char **topic_name)
{
    struct cli *cli = r.cli;
    struct brokers *b = r.brokers;
    struct dead_letters_owner owner = r.owner;
    struct start_at from = { .kind = START_AT_BEGINNING }, until = { .kind = START_AT_END };
    struct offsets at;
    if (args_has_option(cli->args, "until") &&
        (offsets_option(cli, "from", &from) != CLI_DONE ||
         (args_has(cli->args, "until") && offsets_option(cli, "until", &until) != CLI_DONE)))
        return CLI_USAGE;
    int failed = group_config_dead_letter_topic(cli, b, owner.group, topic_name);
    if (failed != CLI_DONE) return failed;
    r.topic = *topic_name;
    if (owner.queue != NULL && is_missing(cli, b, r.topic))
        return cli_fail(cli, CLI_NOT_FOUND,
                        "the dead-letter queue %s does not exist; create it with flotilla queue "
                        "create %s",
                        r.topic, r.topic);
    failed = offsets_open(&at, cli, b, *topic_name, -1);
    if (failed == CLI_DONE) failed = read_topic(&r, &at, &from, &until);
    offsets_close(&at);
    return failed;
}

int dead_letters_read(struct cli *cli, struct brokers *b, struct dead_letters_owner owner,
                      const struct message_place *only, dead_letter_cb *cb, void *arg,
                      const char **topic_name)
{
    struct reading r = { cli,          b,        .args = cli->args, .owner = owner,
                         .only = only, .cb = cb, .arg = arg };
    return read_letters(r, topic_name);
}

int dead_letters_read_page(struct cli *cli, struct brokers *b, struct dead_letters_owner owner,
                           struct message_page *page, dead_letter_cb *cb, void *arg,
                           const char **topic_name)
{
    struct reading r = { cli,      b,         .args = cli->args, .owner = owner, .listing = page,
                         .cb = cb, .arg = arg };
    return read_letters(r, topic_name);
}
