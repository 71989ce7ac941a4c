/* Answers one record/read:
 *
 * 1. Take the ranges from the request, or find them from its positions. Cut off what the log does
 *    not have, because retention goes on between the steps of a search.
 * 2. Scan the first of them for one step (record_scan.h).
 * 3. Decode and shorten the records that were kept, and return them with the remaining ranges.
 *
 * The page repeats the request to go on, and stops repeating it to cancel. */
#include "controller/console/view_records.h"

#include "common/base/assert.h"
#include "controller/cli/client/decoding.h"
#include "controller/cli/commands/records/decoded_tree.h"
#include "controller/cli/commands/records/topic_position.h"
#include "controller/console/record_scan.h"
#include "controller/console/views.h"

enum { CURSOR_PARTITIONS_MAX = 2000 }; /* so that a cursor fits into a request */

struct page {
    struct cli *cli;
    const json_t *parameters;
    struct offsets at;
    struct record_decoding decoding;
    struct record_scan scan;
    struct scan_range *ranges; /* the scan has the first of them */
    uint32_t ranges_n;
    int64_t offsets_n; /* in the ranges before the scan */
    int64_t *ends;     /* by partition, before the scan; NULL if the request had ranges */
    uint32_t partitions_n;
    bool is_whole;
    struct decoded_tree_opts showing;
};

static bool is_set(const struct page *p, const char *name)
{
    return json_is_true(json_object_get(p->parameters, name));
}

bool view_records_is_search(const json_t *parameters)
{
    return json_object_size(json_object_get(parameters, "filter")) > 0;
}

/* ---- what to look for ---- */

static int parse_formats(struct page *p)
{
    static const char *const names[] = { "key_format", "value_format" };
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        const char *name = json_string_value(json_object_get(p->parameters, names[part]));
        if (name != NULL && !data_format_parse(name, &p->decoding.formats[part]))
            return cli_fail(p->cli, CLI_USAGE, "there is no format '%.40s'", name);
    }
    return CLI_DONE;
}

static int parse_filter(struct page *p)
{
    const json_t *filter = json_object_get(p->parameters, "filter");
    size_t known_n = 0;
    p->scan.filter = record_filter_new(&(struct record_filter_opts){
        .decoding = p->decoding, .ignores_case = is_set(p, "ignore_case") });
    for (enum record_condition kind = 0; kind < RECORD_CONDITIONS_N; kind++) {
        const char *text = json_string_value(json_object_get(filter, record_condition_names[kind]));
        struct err err;
        if (text == NULL) continue;
        if (!record_filter_add(p->scan.filter, kind, text, &err))
            return cli_fail(p->cli, CLI_USAGE, "Cannot search for '%.80s': %s", text, err.text);
        known_n++;
    }
    if (known_n == json_object_size(filter)) return CLI_DONE;
    return cli_fail(p->cli, CLI_USAGE, "the filter has a condition that is unknown or no string");
}

static int parse_position(struct page *p, const char *name, const char *what, struct start_at *out)
{
    const char *text = json_string_value(json_object_get(p->parameters, name));
    struct err err;
    if (text == NULL || start_at_parse(text, env_wall_ms(p->cli->loop.env), out, &err))
        return CLI_DONE;
    return cli_fail(p->cli, CLI_USAGE, "invalid %s position: %s", what, err.text);
}

/* ---- where to read ---- */

static int64_t clamped(int64_t n, int64_t min, int64_t max)
{
    return n < min ? min : n > max ? max : n;
}

static int find_log(struct page *p, int32_t partition, int64_t *first, int64_t *end)
{
    int failed = offsets_find(&p->at, partition, TIMESTAMP_LATEST, end);
    return failed != CLI_DONE ? failed : offsets_find(&p->at, partition, TIMESTAMP_EARLIEST, first);
}

static int find_begin(struct page *p, struct consume_range *r, const struct start_at *from)
{
    const json_t *cursor = json_object_get(p->parameters, "cursor");
    int64_t first = 0, at_time = 0;
    int failed = find_log(p, r->partition, &first, &r->end);
    if (failed == CLI_DONE && !json_is_array(cursor) && from->kind == START_AT_TIME)
        failed = offsets_find(&p->at, r->partition, from->number, &at_time);
    if (failed != CLI_DONE) return failed;
    r->position = json_is_array(cursor)
                      ? json_integer_value(json_array_get(cursor, (size_t)r->partition))
                      : start_at_offset(from, first, r->end, at_time < 0 ? r->end : at_time);
    r->position = clamped(r->position, first, r->end);
    return CLI_DONE;
}

static int find_ranges(struct page *p, const struct start_at *from, const struct start_at *until)
{
    uint32_t n = p->at.only >= 0 ? 1 : p->partitions_n;
    struct consume_range *found = arena_array(&p->cli->arena, n, sizeof *found);
    p->ends = arena_array(&p->cli->arena, p->partitions_n, sizeof *p->ends);
    ASSERT(found != NULL && p->ends != NULL);
    enum counted_records counted = p->scan.shows_aborted ? COUNT_ALL : COUNT_UNLESS_ABORTED;
    struct topic_position start;
    int failed = topic_position_find(&start, &p->at, from, counted);
    for (uint32_t i = 0; failed == CLI_DONE && i < n; i++) {
        found[i].partition = p->at.only >= 0 ? p->at.only : (int32_t)i;
        failed = find_begin(p, &found[i], topic_position_in(&start, found[i].partition));
    }
    topic_position_close(&start);
    if (failed == CLI_DONE) failed = topic_position_limit(&p->at, found, n, until, counted);
    for (const struct consume_range *r = found; failed == CLI_DONE && r < found + n; r++) {
        p->ends[r->partition] = r->end;
        if (r->position < r->end)
            p->ranges[p->ranges_n++] = (struct scan_range){ .partition = r->partition,
                                                            .begin = r->position,
                                                            .end = r->end };
    }
    return failed;
}

static bool is_new_partition(const struct page *p, json_int_t partition)
{
    if (partition < 0 || partition >= p->partitions_n) return false;
    for (uint32_t i = 0; i < p->ranges_n; i++)
        if (p->ranges[i].partition == partition) return false;
    return p->at.only < 0 || partition == p->at.only;
}

static int take_ranges(struct page *p, const json_t *ranges)
{
    if (json_array_size(ranges) > SCAN_RANGES_MAX)
        return cli_fail(p->cli, CLI_USAGE, "a request has at most %d ranges", SCAN_RANGES_MAX);
    for (size_t i = 0; i < json_array_size(ranges); i++) {
        json_int_t partition, begin, end, window;
        int64_t first = 0, last = 0;
        if (json_unpack(json_array_get(ranges, i), "[IIII]", &partition, &begin, &end, &window) ||
            !is_new_partition(p, partition))
            return cli_fail(p->cli, CLI_USAGE, "the ranges do not fit the topic; search again");
        int failed = find_log(p, (int32_t)partition, &first, &last);
        if (failed != CLI_DONE) return failed;
        begin = clamped(begin, first, last);
        p->ranges[p->ranges_n++] = (struct scan_range){ .partition = (int32_t)partition,
                                                        .begin = begin,
                                                        .end = clamped(end, begin, last),
                                                        .window = window > 0 ? window : 0 };
    }
    return CLI_DONE;
}

/* ---- a record as JSON ---- */

static json_t *tree_of(const struct page *p, const struct scan_record *kept)
{
    json_t *tree = decoded_tree(&p->showing, p->at.topic, kept->partition, &kept->record);
    if (kept->outcome != CONSUME_COMMITTED)
        json_object_set_new(tree, "transaction",
                            json_string(kept->outcome == CONSUME_ABORTED ? "aborted" : "pending"));
    return tree;
}

/* ---- the result ---- */

static void append_ranges(json_t *to, const struct scan_range *first, const struct scan_range *end)
{
    for (const struct scan_range *r = first; r < end; r++)
        if (r->begin < r->end)
            json_array_append_new(to, json_pack("[iIII]", r->partition, (json_int_t)r->begin,
                                                (json_int_t)r->end, (json_int_t)r->window));
}

/* Those that have waited longest come first. */
static json_t *ranges_tree(const struct page *p)
{
    const struct scan_range *r = p->ranges;
    json_t *ranges = json_array();
    append_ranges(ranges, r + p->scan.ranges_n, r + p->ranges_n);
    append_ranges(ranges, r + p->scan.next_range, r + p->scan.ranges_n);
    append_ranges(ranges, r, r + p->scan.next_range);
    return ranges;
}

static json_t *cursor_tree(struct page *p)
{
    if (p->ends == NULL || (p->at.only < 0 && p->partitions_n > CURSOR_PARTITIONS_MAX))
        return json_null();
    json_t *cursor = json_array();
    for (uint32_t i = 0; !p->scan.is_newest && i < p->ranges_n; i++)
        p->ends[p->ranges[i].partition] = p->ranges[i].begin;
    for (uint32_t i = 0; i < (p->at.only >= 0 ? (uint32_t)p->at.only + 1 : p->partitions_n); i++)
        json_array_append_new(cursor, json_integer(p->ends[i]));
    return cursor;
}

static json_t *result_of(struct page *p)
{
    const struct record_scan *s = &p->scan;
    const struct record_filter_doubts *doubts = record_filter_doubts(s->filter);
    json_t *records = json_array(), *ranges = ranges_tree(p);
    p->showing = (struct decoded_tree_opts){
        .decoding = &p->decoding,
        .loop = &p->cli->loop,
        .until_ms = loop_now_ms(&p->cli->loop) + DECODED_TREE_PAGE_MS_MAX,
        .is_whole = p->is_whole,
    };
    for (uint32_t i = 0; i < s->records_n; i++)
        json_array_append_new(records, tree_of(p, &s->records[i]));
    json_t *result =
        json_pack("{s:o, s:o, s:o, s:b, s:b, s:b, s:I, s:I, s:i}", "records", records, "ranges",
                  ranges, "cursor", cursor_tree(p), "has_more", json_array_size(ranges) > 0,
                  "is_partial", s->is_partial || p->ranges_n > s->ranges_n, "hides_aborted",
                  s->hides_aborted, "offsets", (json_int_t)p->offsets_n, "scanned_bytes",
                  (json_int_t)s->scanned_bytes, "throttle_ms", s->throttle_ms);
    json_object_set_new(result, "topic_id", show_uuid(p->at.place.id));
    json_object_set_new(result, "undecoded_records", json_integer(s->undecoded_n));
    if (doubts->n > 0)
        json_object_set_new(result, "undecoded",
                            show_text(slice_of_text(doubts->first_reason.text)));
    return result;
}

static int read_page(struct page *p, const struct start_at *from, const struct start_at *until)
{
    const json_t *ranges = json_object_get(p->parameters, "ranges");
    const char *id_text = json_string_value(json_object_get(p->parameters, "topic_id"));
    struct uuid id;
    if (id_text != NULL && !(uuid_from_text(id_text, &id) && uuid_equal(id, p->at.place.id)))
        return cli_fail(p->cli, CLI_NOT_FOUND,
                        "topic %s was deleted and created again; search again", p->at.topic);
    p->partitions_n = p->at.place.partitions_n;
    int failed = view_check_partition(p->cli, p->at.topic, p->at.only, p->partitions_n);
    if (failed != CLI_DONE) return failed;
    p->ranges = arena_array(&p->cli->arena, p->partitions_n, sizeof *p->ranges);
    ASSERT(p->ranges != NULL);
    failed = json_is_array(ranges) ? take_ranges(p, ranges) : find_ranges(p, from, until);
    if (failed != CLI_DONE) return failed;
    for (uint32_t i = 0; i < p->ranges_n; i++)
        p->offsets_n += p->ranges[i].end - p->ranges[i].begin;
    p->scan.at = &p->at;
    p->scan.ranges = p->ranges;
    p->scan.ranges_n = p->ranges_n < SCAN_RANGES_MAX ? p->ranges_n : SCAN_RANGES_MAX;
    failed = record_scan_step(&p->scan);
    return failed != CLI_DONE ? failed : view_print(p->cli, result_of(p));
}

static int read_topic(struct page *p, const char *topic)
{
    enum cli_exit exit;
    struct start_at from = { .kind = START_AT_BEGINNING }, until = { .kind = START_AT_END };
    if (parse_formats(p) != CLI_DONE || parse_filter(p) != CLI_DONE ||
        parse_position(p, "from", "start", &from) != CLI_DONE ||
        parse_position(p, "until", "end", &until) != CLI_DONE)
        return CLI_USAGE;
    if (consume_is_reversed(&from, &until))
        return cli_fail(p->cli, CLI_USAGE, "The end of the range lies before its start.");
    struct brokers *b = cli_brokers(p->cli, &exit);
    if (b == NULL) return exit;
    int32_t only = (int32_t)view_number(p->parameters, "partition", -1, LIMIT_PARTITIONS_PER_TOPIC);
    int failed = offsets_open(&p->at, p->cli, b, topic, only);
    if (failed == CLI_DONE) failed = read_page(p, &from, &until);
    offsets_close(&p->at);
    return failed;
}

int view_records(struct cli *cli, const json_t *parameters)
{
    const char *topic = view_topic(cli, parameters);
    struct page p = { .cli = cli, .parameters = parameters };
    p.is_whole = is_set(&p, "whole");
    p.scan.is_newest = is_set(&p, "newest");
    p.scan.shows_aborted = is_set(&p, "aborted");
    p.scan.count = p.is_whole ? 1 : (uint32_t)view_number(parameters, "count", 50, SCAN_COUNT_MAX);
    if (topic == NULL) return CLI_USAGE;
    if (p.scan.count == 0) return cli_fail(cli, CLI_USAGE, "the count must be at least 1");
    p.decoding.decoder = cli_decoder(cli);
    int failed = p.decoding.decoder != NULL ? read_topic(&p, topic) : CLI_USAGE;
    record_scan_close(&p.scan);
    record_filter_free(p.scan.filter);
    cli_decoder_free(cli, p.decoding.decoder);
    return failed;
}
