/* Reads one page of a topic's records, merged from its partitions in the order of their timestamps.
 *
 * 1. Find each partition's range: from the cursor or `from`, to its end. For the newest records,
 *    only the last `count` offsets of a range can matter.
 * 2. Read up to `count` records of each range, and keep the `count` oldest or newest of them all.
 * 3. Return them with a cursor, which holds the next offset of every partition. The server keeps no
 *    state between pages; live tail asks for the newest records behind the cursor again and again.
 *
 * A read that reaches one of the limits below returns what it has, and says so in `is_partial`. */
#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/cli/commands/records/record_commands.h"
#include "controller/cli/format/record_view.h"
#include "controller/console/views.h"

enum {
    COUNT_MAX = 500,
    RANGES_MAX = 250,             /* partitions with records that one page reads */
    CURSOR_PARTITIONS_MAX = 2000, /* so that a cursor fits into a request */
    SCANNED_BYTES_MAX = 32 << 20,
    SHOWN_BYTES_MAX = 32 << 10, /* of a key, of a value, and of all headers of a record */
};

struct kept {
    /* The highest timestamp of its partition so far. Producers choose the timestamps, and this
     * keeps the records of one partition in the order of their offsets. */
    int64_t order_ms;
    int32_t partition;
    int64_t offset;
    json_t *tree;
};

struct partition_state {
    int64_t begin, end, order_ms;
    int64_t read_n;
};

struct page {
    struct cli *cli;
    struct offsets at;
    bool is_newest, is_partial;
    int64_t count;
    struct partition_state *partitions; /* by number */
    uint32_t partitions_n;              /* when the read began */
    struct consume_range *ranges;
    uint32_t ranges_n;
    size_t scanned_bytes;
    struct kept *kept; /* oldest first */
    int64_t kept_n;
};

/* ---- where to read ---- */

static int find_begin(struct page *p, int32_t partition, const struct start_at *from,
                      const json_t *cursor)
{
    struct partition_state *s = &p->partitions[partition];
    int64_t first = 0, at_time = 0;
    int failed = offsets_find(&p->at, partition, TIMESTAMP_LATEST, &s->end);
    if (failed == CLI_DONE) failed = offsets_find(&p->at, partition, TIMESTAMP_EARLIEST, &first);
    if (failed == CLI_DONE && cursor == NULL && from->kind == START_AT_TIME)
        failed = offsets_find(&p->at, partition, from->number, &at_time);
    if (failed != CLI_DONE) return failed;
    s->begin = cursor != NULL
                   ? json_integer_value(json_array_get(cursor, (size_t)partition))
                   : start_at_offset(from, first, s->end, at_time < 0 ? s->end : at_time);
    if (s->begin < first) s->begin = first;
    if (s->begin > s->end) s->begin = s->end;
    if (p->is_newest && s->end - s->begin > p->count) s->begin = s->end - p->count;
    return CLI_DONE;
}

static int find_ranges(struct page *p, const struct start_at *from, const json_t *cursor)
{
    for (int32_t i = 0; i < (int32_t)p->partitions_n; i++) {
        const struct partition_state *s = &p->partitions[i];
        if (p->at.only >= 0 && i != p->at.only) continue;
        int failed = find_begin(p, i, from, cursor);
        if (failed != CLI_DONE) return failed;
        if (s->begin == s->end) continue;
        if (p->ranges_n == RANGES_MAX)
            p->is_partial = true;
        else
            p->ranges[p->ranges_n++] =
                (struct consume_range){ .partition = i, .position = s->begin, .end = s->end };
    }
    return CLI_DONE;
}

/* ---- what to keep ---- */

/* Does not split a UTF-8 sequence, so that text stays text. */
static struct slice shortened(struct slice bytes)
{
    if (bytes.n <= SHOWN_BYTES_MAX) return bytes;
    size_t n = SHOWN_BYTES_MAX;
    while (n > SHOWN_BYTES_MAX - 3 && (bytes.at[n] & 0xc0) == 0x80) n--;
    return slice_of(bytes.at, n);
}

static json_t *tree_of(const struct page *p, int32_t partition, const struct record *record)
{
    struct record shown = *record;
    shown.key = shortened(record->key);
    shown.value = shortened(record->value);
    if (record->headers.n > SHOWN_BYTES_MAX) shown.headers.n = 0;
    bool is_shortened = shown.key.n < record->key.n || shown.value.n < record->value.n ||
                        shown.headers.n < record->headers.n;
    json_t *tree = record_tree(p->at.topic, partition, &shown);
    json_object_set_new(tree, "size_bytes",
                        json_integer((json_int_t)record->key.n + (json_int_t)record->value.n));
    json_object_set_new(tree, "is_shortened", json_boolean(is_shortened));
    return tree;
}

static bool is_before(const struct kept *a, const struct kept *b)
{
    if (a->order_ms != b->order_ms) return a->order_ms < b->order_ms;
    return a->partition != b->partition ? a->partition < b->partition : a->offset < b->offset;
}

/* p->kept has room for one record more than p->count. */
static void keep(struct page *p, struct kept candidate, const struct record *record)
{
    int64_t at = p->kept_n;
    while (at > 0 && is_before(&candidate, &p->kept[at - 1])) at--;
    if (p->kept_n == p->count && at == (p->is_newest ? 0 : p->kept_n)) return;
    candidate.tree = tree_of(p, candidate.partition, record);
    memmove(&p->kept[at + 1], &p->kept[at], (size_t)(p->kept_n - at) * sizeof *p->kept);
    p->kept[at] = candidate;
    if (++p->kept_n <= p->count) return;
    p->kept_n--;
    json_decref(p->kept[p->is_newest ? 0 : p->kept_n].tree);
    if (p->is_newest) memmove(&p->kept[0], &p->kept[1], (size_t)p->kept_n * sizeof *p->kept);
}

static bool on_record(void *arg, struct consume_range *range, const struct record *record)
{
    struct page *p = arg;
    struct partition_state *s = &p->partitions[range->partition];
    if (s->read_n == 0 || record->timestamp_ms > s->order_ms) s->order_ms = record->timestamp_ms;
    keep(p,
         (struct kept){
             .order_ms = s->order_ms, .partition = range->partition, .offset = record->offset },
         record);
    if (++s->read_n == p->count) range->end = record->offset + 1;
    p->scanned_bytes += record->key.n + record->value.n + record->headers.n;
    p->is_partial |= p->scanned_bytes > SCANNED_BYTES_MAX;
    return p->scanned_bytes <= SCANNED_BYTES_MAX;
}

/* ---- the result ---- */

/* Moves each partition's `begin` to where the next page starts. */
static void advance(struct page *p)
{
    bool kept_all = p->kept_n < p->count;
    for (uint32_t i = 0; i < p->ranges_n; i++) {
        const struct consume_range *range = &p->ranges[i];
        struct partition_state *s = &p->partitions[range->partition];
        if (p->is_newest || kept_all || s->read_n == 0)
            s->begin = range->position < s->end ? range->position : s->end;
    }
    for (int64_t i = 0; i < p->kept_n; i++) {
        struct partition_state *s = &p->partitions[p->kept[i].partition];
        if (s->begin <= p->kept[i].offset) s->begin = p->kept[i].offset + 1;
    }
}

static json_t *result_of(struct page *p)
{
    uint32_t n = p->partitions_n;
    uint32_t cursor_n = p->at.only >= 0 ? (uint32_t)p->at.only + 1 : n;
    bool has_cursor = p->at.only >= 0 || n <= CURSOR_PARTITIONS_MAX, has_more = false;
    json_t *records = json_array(), *cursor = has_cursor ? json_array() : json_null();
    advance(p);
    for (int64_t i = 0; i < p->kept_n; i++) json_array_append(records, p->kept[i].tree);
    for (uint32_t i = 0; i < cursor_n; i++) {
        has_more |= p->partitions[i].begin < p->partitions[i].end;
        if (has_cursor) json_array_append_new(cursor, json_integer(p->partitions[i].begin));
    }
    return json_pack("{s:o, s:o, s:b, s:b}", "records", records, "cursor", cursor, "has_more",
                     has_more, "is_partial", p->is_partial);
}

static int read_page(struct page *p, const struct start_at *from, const json_t *cursor)
{
    struct arena *a = &p->cli->arena;
    int failed = view_check_partition(p->cli, p->at.topic, p->at.only, p->at.place.partitions_n);
    if (failed != CLI_DONE) return failed;
    p->partitions_n = p->at.place.partitions_n;
    p->partitions = arena_array(a, p->partitions_n, sizeof *p->partitions);
    p->ranges = arena_array(a, RANGES_MAX, sizeof *p->ranges);
    p->kept = arena_array(a, (size_t)p->count + 1, sizeof *p->kept);
    ASSERT(p->partitions != NULL && p->ranges != NULL && p->kept != NULL);
    failed = find_ranges(p, from, cursor);
    if (failed == CLI_DONE) failed = consume_ranges(&p->at, p->ranges, p->ranges_n, on_record, p);
    if (failed == CLI_DONE) failed = view_print(p->cli, result_of(p));
    for (int64_t i = 0; i < p->kept_n; i++) json_decref(p->kept[i].tree);
    return failed;
}

int view_records(struct cli *cli, const json_t *parameters)
{
    enum cli_exit exit;
    struct start_at from;
    struct err err;
    const json_t *cursor = json_object_get(parameters, "cursor");
    const char *where = json_string_value(json_object_get(parameters, "from"));
    const char *topic = view_topic(cli, parameters);
    struct page p = { .cli = cli,
                      .is_newest = json_is_true(json_object_get(parameters, "newest")),
                      .count = view_number(parameters, "count", 50, COUNT_MAX) };
    if (topic == NULL) return CLI_USAGE;
    if (p.count == 0) return cli_fail(cli, CLI_USAGE, "the count must be at least 1");
    if (!start_at_parse(where != NULL ? where : "beginning", env_wall_ms(cli->loop.env), &from,
                        &err))
        return cli_fail(cli, CLI_USAGE, "invalid start position: %s", err.text);
    struct brokers *b = cli_brokers(cli, &exit);
    if (b == NULL) return exit;
    int32_t only = (int32_t)view_number(parameters, "partition", -1, LIMIT_PARTITIONS_PER_TOPIC);
    int failed = offsets_open(&p.at, cli, b, topic, only);
    if (failed == CLI_DONE) failed = read_page(&p, &from, json_is_array(cursor) ? cursor : NULL);
    offsets_close(&p.at);
    return failed;
}
