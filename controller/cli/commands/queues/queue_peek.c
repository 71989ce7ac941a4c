/* flotilla queue peek lists a queue's messages in one state. It only reads logs and delivery state, so
 * no message is hidden or uses up an attempt. */
#include "common/base/assert.h"
#include "common/base/queue_names.h"
#include "common/config/staging_topic.h"
#include "common/config/topic.h"
#include "controller/cli/client/leader_question.h"
#include "controller/cli/client/share_groups.h"
#include "controller/cli/commands/queues/dead_letters.h"
#include "controller/cli/commands/queues/queue_client.h"
#include "controller/cli/commands/records/record_commands.h"
#include "proto/forwarder_id.h"
#include "proto/gen/api.h"
#include "proto/gen/staged_messages.h"
#include "proto/kafka_error.h"

enum {
    COUNT_DEFAULT = 20,
    PAGE_RECORDS = 10000,
    READ_GAP_MAX = 1000, /* more records between two messages are skipped with another Fetch */
    LIST_IS_FULL = -1,   /* ends a read like a failure */
};

static const struct exchange staged_messages = EXCHANGE(API_STAGED_MESSAGES, 0);

static const struct column columns[] = {
    { "ID", "id", COLUMN_TEXT },
    { "TIME", "time", COLUMN_TEXT },
    { "DUE", "due", COLUMN_TEXT },
    { "ATTEMPTS", "attempts", COLUMN_NUMBER },
    { "KEY", "key", COLUMN_TEXT },
    { "VALUE", "value", COLUMN_TEXT },
    { 0 },
};
/* Each topic of a share group has its own ids. */
static const struct column topic_column = { "TOPIC", "topic", COLUMN_TEXT };

struct peeked {
    int64_t offset, attempts;
    int64_t due_ms; /* wall clock; -1: none */
};

struct peek {
    struct cli *cli;
    struct brokers *brokers;
    const char *group, *state;
    struct message_page page;
    /* The partition that is being read. `wanted` has room for the page and the first of the next. */
    struct offsets topic;
    struct peeked *wanted;
    size_t wanted_n, next, run_end; /* the current read ends before wanted[run_end] */
    int64_t first_offset;
    bool is_sqs, has_several_topics;
};

static bool is_full(const struct peek *p)
{
    return p->page.next != NULL;
}

static size_t room_of(const struct peek *p)
{
    return p->page.count_max - p->page.listed + 1;
}

static struct message_place place_of(const struct peek *p, int32_t partition, int64_t offset)
{
    return (struct message_place){ p->has_several_topics ? p->topic.topic : NULL, partition,
                                   offset };
}

static void list(struct peek *p, int32_t partition, const struct record *record, struct peeked m)
{
    json_t *members =
        json_pack("{s:o, s:o}", "attempts", show_id(m.attempts), "due_ms", show_id(m.due_ms));
    if (!p->cli->is_json && m.due_ms >= 0) json_object_set_new(members, "due", show_time(m.due_ms));
    message_page_add(&p->page, place_of(p, partition, m.offset), p->topic.topic, partition, record,
                     members);
}

/* ---- reading the wanted messages ---- */

/* A redriven record is only for the group in which it failed. */
static bool is_for_another_group(const struct peek *p, const struct consume_range *range,
                                 const struct record *record)
{
    struct reader headers = reader_of(record->headers);
    struct record_header h;
    if (!producer_id_is_forwarder(range->producer_id) || !record_header_next(&headers, &h) ||
        !slice_equal_text(h.key, "__dlq.errors.redriven") || h.value.n == 0 ||
        slice_equal_text(h.value, p->group))
        return false;
    return !p->is_sqs || !slice_equal_text(h.value, TOPIC_QUEUE_GROUP);
}

/* Behind the wanted messages, it lists every record as one that has had no attempt. */
static bool on_record(void *arg, struct consume_range *range, const struct record *record)
{
    struct peek *p = arg;
    struct peeked m = { record->offset, 0, -1 };
    while (p->next < p->run_end && p->wanted[p->next].offset < record->offset) p->next++;
    bool is_wanted = p->next < p->run_end;
    if (is_wanted) m = p->wanted[p->next];
    if (!message_page_admit(&p->page, record, place_of(p, range->partition, m.offset)))
        return false;
    if (is_wanted ? m.offset == record->offset : !is_for_another_group(p, range, record))
        list(p, range->partition, record, m);
    return !is_full(p);
}

static int read_range(struct peek *p, int32_t partition, int64_t first, int64_t end)
{
    struct consume_range range = { partition, first, end, .skips_trimmed = true };
    return first < end && !is_full(p) ? consume_ranges(&p->topic, &range, 1, on_record, p)
                                      : CLI_DONE;
}

static int read_wanted(struct peek *p, int32_t partition)
{
    int failed = CLI_DONE;
    for (size_t first = 0, end = 1; failed == CLI_DONE && first < p->wanted_n; first = end++) {
        while (end < p->wanted_n && p->wanted[end].offset > p->wanted[end - 1].offset &&
               p->wanted[end].offset - p->wanted[end - 1].offset <= READ_GAP_MAX)
            end++;
        p->next = first;
        p->run_end = end;
        failed = read_range(p, partition, p->wanted[first].offset, p->wanted[end - 1].offset + 1);
    }
    p->wanted_n = p->run_end = 0;
    return failed;
}

/* ---- the states ---- */

static const char *state_of(const struct share_pending_record *r, int64_t delayed_offset)
{
    enum share_record_status status = r->status;
    if (status == SHARE_RECORD_STATUS_ARCHIVING) return "failed";
    bool is_waiting =
        status == SHARE_RECORD_STATUS_AVAILABLE || status == SHARE_RECORD_STATUS_BLOCKED;
    if (is_waiting && r->delivery_count == 0 && r->offset >= delayed_offset) return "delayed";
    return is_waiting ? "waiting" : "in-flight";
}

/* Sets *unreached to the offset from which all records wait, or to -1 if the broker does not say.
 * Lowers *delayed to the offset from which a FIFO queue delays them. */
static int find_reached(struct peek *p, int32_t partition, int64_t *unreached, int64_t *delayed)
{
    struct share_records_request q = { slice_of_text(p->group), slice_of_text(p->topic.topic),
                                       partition, p->first_offset, .max_records = PAGE_RECORDS };
    struct share_reply page;
    if (share_groups_peek(p->cli, p->brokers, q.group_id, q.topic, partition, &page) ==
        KAFKA_GROUP_ID_NOT_FOUND)
        return offsets_find(&p->topic, partition, TIMESTAMP_EARLIEST, unreached);
    size_t room = room_of(p);
    while (q.from_offset >= 0 && p->wanted_n < room) {
        int failed = share_groups_records(p->cli, p->brokers, &q, &page);
        if (failed != CLI_DONE) return failed;
        int64_t now_ms = env_wall_ms(p->cli->opts->env);
        if (page.delayed_offset >= 0) *delayed = page.delayed_offset;
        for (uint32_t i = 0; i < page.records.n && p->wanted_n < room; i++) {
            const struct share_pending_record *r = &page.records.at[i];
            if (strcmp(state_of(r, *delayed), p->state) != 0) continue;
            p->wanted[p->wanted_n++] =
                (struct peeked){ r->offset, r->delivery_count,
                                 r->due_in_ms >= 0 ? now_ms + r->due_in_ms : -1 };
        }
        q.from_offset = page.next_offset > q.from_offset ? page.next_offset : -1;
        *unreached = q.from_offset < 0 ? page.unreached_offset : -1;
    }
    return CLI_DONE;
}

static int list_unfinished(struct peek *p, int32_t partition)
{
    int64_t unreached = -1, delayed = INT64_MAX, end = 0;
    bool lists_delayed = strcmp(p->state, "delayed") == 0;
    int failed = find_reached(p, partition, &unreached, &delayed);
    if (failed == CLI_DONE) failed = read_wanted(p, partition);
    if (failed != CLI_DONE || unreached < 0 || (!lists_delayed && strcmp(p->state, "waiting") != 0))
        return failed;
    failed = offsets_find(&p->topic, partition, TIMESTAMP_LATEST, &end);
    if (unreached < p->first_offset) unreached = p->first_offset;
    if (lists_delayed && unreached < delayed) unreached = delayed;
    if (!lists_delayed && end > delayed) end = delayed;
    return failed == CLI_DONE ? read_range(p, partition, unreached, end) : failed;
}

/* They are listed by their due time, so a page goes on at that of its first message. If that one has
 * left, the page repeats the partition's earliest messages rather than skip any. */
static int list_delayed(struct peek *p, int32_t partition)
{
    struct staged_messages_request q = { slice_of_text(p->topic.topic), partition,
                                         .after_due_ms = -1, .after_offset = -1,
                                         .offsets = { .at = &p->first_offset, .n = 1 } };
    struct staged_messages_response r = { 0 };
    struct leader_question question = { .partition = partition, &staged_messages, &q };
    bool has_start = args_has(p->cli->args, "start") && partition == p->page.start.partition;
    int failed = has_start ? leader_question_ask(&p->topic, &question, &r) : CLI_DONE;
    if (r.messages.n == 1 && r.messages.at->state != STAGED_MESSAGES_STAGED_STATE_FINISHED) {
        q.after_due_ms = r.messages.at->due_ms;
        q.after_offset = p->first_offset - 1;
    }
    q.offsets.n = 0;
    while (failed == CLI_DONE && !is_full(p)) {
        q.max_messages = (int32_t)(room_of(p) < STAGED_QUERY_MAX ? room_of(p) : STAGED_QUERY_MAX);
        failed = leader_question_ask(&p->topic, &question, &r);
        if (failed != CLI_DONE || r.messages.n == 0) break;
        for (uint32_t i = 0; i < r.messages.n && i < room_of(p); i++) {
            q.after_due_ms = r.messages.at[i].due_ms;
            q.after_offset = r.messages.at[i].offset;
            p->wanted[p->wanted_n++] = (struct peeked){ q.after_offset, 0, q.after_due_ms };
        }
        failed = read_wanted(p, partition);
    }
    return failed;
}

static int list_topic(struct peek *p, const char *topic,
                      int (*list_partition)(struct peek *p, int32_t partition))
{
    int failed = offsets_open(&p->topic, p->cli, p->brokers, topic, -1);
    p->topic.is_read_committed = true;
    for (uint32_t i = 0; failed == CLI_DONE && i < p->topic.place.partitions_n && !is_full(p);
         i++) {
        p->first_offset = message_start_in(&p->page.start, topic, (int32_t)i);
        if (p->first_offset < INT64_MAX) failed = list_partition(p, (int32_t)i);
    }
    offsets_close(&p->topic);
    return failed;
}

static int on_dead_letter(void *arg, const struct dead_letter *d)
{
    struct peek *p = arg;
    dead_letters_add_to_page(&p->page, d);
    return is_full(p) ? LIST_IS_FULL : CLI_DONE;
}

static int list_queue(struct peek *p, const json_t *row)
{
    const char *name = args_positional(p->cli->args, 0), *holder;
    const json_t *topics = json_object_get(row, "topics"),
                 *delayed = json_object_get(row, "delayed");
    int failed = CLI_DONE;
    p->is_sqs = queue_is_sqs(row);
    p->has_several_topics = json_array_size(topics) > 1 && !p->is_sqs;
    if (strcmp(p->state, "dead") == 0) {
        if (tree_text(row, "dead_letter_queue") == NULL &&
            json_is_integer(json_object_get(row, "dead_letters")))
            return CLI_DONE;
        struct dead_letters_owner owner = { p->group, queue_is_sqs(row) ? name : NULL };
        failed =
            dead_letters_read_page(p->cli, p->brokers, owner, &p->page, on_dead_letter, p, &holder);
        return failed == LIST_IS_FULL ? CLI_DONE : failed;
    }
    if (strcmp(p->state, "delayed") == 0 && !queue_is_fifo(row)) {
        if (json_is_integer(delayed) && json_integer_value(delayed) == 0) return CLI_DONE;
        if (!queue_is_sqs(row))
            return cli_fail(
                p->cli, CLI_FAILED,
                "the delayed messages of a share group are in the topics to which its producers write; see flotilla staged list");
        return list_topic(p, arena_printf(&p->cli->arena, "%s" SQS_STAGING_SUFFIX, name),
                          list_delayed);
    }
    for (size_t i = 0; failed == CLI_DONE && i < json_array_size(topics); i++)
        failed = list_topic(p, json_string_value(json_array_get(topics, i)), list_unfinished);
    return failed;
}

static int show(struct peek *p, const json_t *row)
{
    if (p->cli->is_json)
        return message_page_show_json(&p->page,
                                      json_pack("{s:O, s:s, s:b}", "queue",
                                                json_object_get(row, "queue"), "state", p->state,
                                                "may_have_more", is_full(p)),
                                      "messages");
    struct column all[1 + sizeof columns / sizeof *columns] = { topic_column };
    memcpy(all + 1, columns, sizeof columns);
    return message_page_show_table(&p->page, p->has_several_topics ? all : columns,
                                   arena_printf(&p->cli->arena, "%zu %s message%s", p->page.listed,
                                                p->state, p->page.listed == 1 ? "" : "s"));
}

int run_queue_peek(struct cli *cli, const struct args *args)
{
    json_t *row = NULL;
    struct peek p = { .cli = cli, .state = args_text(args, "state", "waiting") };
    int result = message_page_open(&p.page, cli, COUNT_DEFAULT);
    p.wanted = arena_array(&cli->arena, room_of(&p), sizeof *p.wanted);
    ASSERT(p.wanted != NULL);
    if (result == CLI_DONE) result = queue_client_find(cli, &p.brokers, &row);
    if (result == CLI_DONE) result = queue_client_group(cli, p.brokers, row, &p.group);
    if (result == CLI_DONE) result = list_queue(&p, row);
    if (result == CLI_DONE) result = show(&p, row);
    message_page_close(&p.page);
    json_decref(row);
    return result;
}
