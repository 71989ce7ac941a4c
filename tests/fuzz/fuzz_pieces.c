/* links: broker cli */
/* fuzz_pieces -- the small parsers that are written by hand, of what the generated codecs pass on unread,
 * and of what people type.
 * input   which (modulo their number), a number that it may use, then its bytes */
#include <stdlib.h>
#include <string.h>

#include "broker/group/core/subscription.h"
#include "broker/group/core/topic_pattern.h"
#include "broker/partition/catalog_impl.h"
#include "common/config/arguments.h"
#include "common/config/topic.h"
#include "common/net/allow.h"
#include "common/net/bad_input.h"
#include "common/net/inbox.h"
#include "common/raft/configuration.h"
#include "common/storage/compacted.h"
#include "common/storage/rlog_inside.h"
#include "controller/cli/arguments/habits.h"
#include "controller/cli/arguments/help.h"
#include "controller/cli/arguments/start_at.h"
#include "controller/cli/cli_main.h"
#include "controller/cli/client/order.h"
#include "controller/cli/commands/topic/topic_config.h"
#include "controller/cli/records/record_view.h"
#include "controller/cli/views/group_view.h"
#include "proto/bytes.h"

/* However the bytes of a stream arrive, its frames are those that were sent. */
static void stream(uint8_t at_once, struct slice bytes)
{
    struct inbox in;
    struct piece frame;
    enum inbox_found found = INBOX_MORE;
    inbox_init(&in, NULL, 1, LIMIT_FRAME_BYTES);
    for (size_t given = 0, taken = 0; given < bytes.n && found != INBOX_BAD;) {
        struct env_room room = inbox_room(&in);
        size_t n = bytes.n - given < room.n ? bytes.n - given : room.n;
        if (at_once != 0 && n > at_once) n = at_once;
        memcpy(room.at, bytes.at + given, n);
        inbox_filled(&in, n);
        given += n;
        while ((found = inbox_take(&in, &frame)) == INBOX_FRAME) {
            ASSERT(slice_equal(frame.slice,
                               slice_of(bytes.at + taken + 4, bytes_get_u32(bytes.at + taken))));
            taken += 4 + frame.slice.n;
            buf_unref(frame.buf);
        }
    }
    bad_input_looks_like(bytes);
    inbox_close(&in);
}

static void members(uint8_t unused, struct slice bytes)
{
    struct configuration first, second;
    if (configuration_decode(bytes, &first) != STATUS_OK) return;
    struct buf *again = configuration_encode(&first, NULL);
    ASSERT(configuration_decode(buf_slice(again), &second) == STATUS_OK);
    ASSERT(configuration_equal(&first, &second));
    buf_unref(again);
}

static void topic_setting(uint8_t which, struct slice value)
{
    const struct topic_option *o = topic_option(which % topic_options_count());
    struct topic_config config = topic_config_default();
    struct err err;
    struct topic_value parsed, again;
    topic_config_apply(&config, slice_of_text(o->name), value);
    topic_config_apply(&config, value, value);
    topic_value_change_list(o, o->preset, TOPIC_LIST_APPEND, value, &parsed, &err);
    topic_value_change_list(o, o->preset, TOPIC_LIST_SUBTRACT, value, &parsed, &err);
    if (topic_value_parse(o, value, &parsed, &err) != STATUS_OK) return;
    ASSERT(topic_value_parse(o, slice_of_text(parsed.text), &again, &err) == STATUS_OK);
    ASSERT(strcmp(parsed.text, again.text) == 0);
}

static void pattern(uint8_t unused, struct slice text)
{
    struct err err;
    struct topic_pattern *p = topic_pattern_new(text, &err);
    if (p == NULL) return;
    topic_pattern_matches(p, slice_of_text("orders-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa.1"));
    topic_pattern_free(p);
}

static void subscriptions(uint8_t cut, struct slice bytes)
{
    size_t n = cut < bytes.n ? cut : bytes.n;
    struct slice one = slice_of(bytes.at, n), other = slice_of(bytes.at + n, bytes.n - n);
    struct name_counts topics = { 0 };
    subscription_add_topics(other, &topics);
    name_counts_close(&topics);
    ASSERT(subscription_is_same(one, other) == subscription_is_same(other, one));
}

/* Any client writes it, and `flotilla group describe` shows it. */
static void assignment(uint8_t unused, struct slice bytes)
{
    struct describe_groups_member m = { .member_id = slice_of_text("m"),
                                        .member_assignment = bytes };
    struct describe_groups_group g = { .protocol_type = slice_of_text("consumer"),
                                       .members = { .at = &m, .n = 1 } };
    struct offset_fetch_topic_result_array none = { .n = 0 };
    struct group_facts facts;
    struct group_lines lines;
    struct arena a;
    arena_init(&a, MIB(1));
    if (group_facts_of_classic(&g, &a, &facts) && group_lines_collect(&facts, &none, &a, &lines)) {
        json_decref(group_member_rows(&facts));
        json_decref(group_line_rows(&lines));
    }
    arena_close(&a);
}

/* Any producer writes them, and `flotilla consume` shows each as one line of JSON. */
static void records(uint8_t count, struct slice bytes)
{
    struct record_batch batch = { .count = count, .last_offset_delta = count - 1 };
    struct record_iterator it;
    struct record r;
    record_iterator_init(&it, &batch, bytes);
    while (record_next(&it, &r)) {
        json_t *tree = record_tree("orders", 0, &r);
        char *line = json_dumps(tree, JSON_COMPACT);
        json_t *again = json_loads(line, JSON_ALLOW_NUL, NULL);
        ASSERT(json_equal(tree, again));
        ASSERT(strchr(line, '\n') == NULL);
        ASSERT(json_array_size(json_object_get(tree, "headers")) == r.headers_n);
        json_decref(again);
        free(line);
        json_decref(tree);
    }
}

static char *text_of(struct slice bytes)
{
    return memcpy(calloc(1, bytes.n + 1), bytes.at, bytes.n);
}

/* Of any of the three programs. A zero ends a word; the last one comes 2 * `more` times again. */
static void command_line(uint8_t more, struct slice bytes)
{
    char *line = text_of(bytes);
    char **argv = calloc(bytes.n + 2 * more + 2, sizeof *argv);
    int argc = 0;
    struct arguments server;
    struct args tool;
    struct err err;
    argv[argc++] = strdup("flotilla");
    for (size_t at = 0; at < bytes.n; at += strlen(argv[argc++]) + 1)
        argv[argc] = strdup(line + at);
    for (int i = 0; i < 2 * more; i++) argv[argc + i] = argv[argc - 1];
    arguments_parse(argc + 2 * more, argv, &server, &err);
    struct arena arena;
    arena_init(&arena, SIZE_MAX / 2);
    struct line_words words =
        habits_translate(command_groups, (struct line_words){ argv, argc + 2 * more }, &arena)
            .words;
    if (args_parse(command_groups, words.n, words.at, &tool, &err) == STATUS_OK) {
        ASSERT(tool.action != ARGS_RUN || tool.command != NULL);
        if (tool.action == ARGS_HELP) free(help_text(command_groups, tool.group, tool.command));
    }
    arena_close(&arena);
    while (argc > 0) free(argv[--argc]);
    free(argv);
    free(line);
}

/* One that a command looks into: a node or several, a partition, a setting, where to begin. */
static void word(uint8_t end, struct slice bytes)
{
    char *text = text_of(bytes), said[256];
    struct cli_opts opts = { .err = fmemopen(said, sizeof said, "w") };
    struct cli cli = { .opts = &opts };
    struct start_at start;
    struct slice topic, name, value;
    struct int32_array brokers;
    int32_t n;
    arena_init(&cli.arena, MIB(1));
    if (order_parse_brokers(&cli, "brokers", text, &brokers))
        ASSERT(brokers.n - 1 < LIMIT_REPLICATION);
    if (topic_config_split(text, &name, &value)) ASSERT(name.n + 1 + value.n == strlen(text));
    if (order_parse_id(&cli, "broker", text, &n)) ASSERT(n >= 0);
    if (order_parse_partition(&cli, text, &topic, &n)) ASSERT(n >= 0 && topic.n > 0);
    struct err err;
    if (start_at_parse(text, INT64_C(1700000000000), &start, &err))
        ASSERT(start_at_offset(&start, 0, end, 0) >= 0);
    arena_close(&cli.arena);
    fclose(opts.err);
    free(text);
}

/* Of files and folders, and of networks. */
static void names(uint8_t unused, struct slice bytes)
{
    char *name = text_of(bytes);
    struct rlog_id id;
    struct err err;
    uint64_t index;
    uint32_t generation;
    enum segment_part part;
    folder_name_parse(name, &id);
    segment_name_parse(name, &index, &part);
    compacted_name_parse(name, &index, &generation, &part);
    ASSERT(damage_mark_index(name) <= INT64_MAX);
    allow_check(name, &err);
    free(name);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const kinds[])(uint8_t number, struct slice bytes) = {
        stream,     members, topic_setting, pattern,      subscriptions,
        assignment, names,   records,       command_line, word,
    };
    if (size >= 2)
        kinds[data[0] % (sizeof kinds / sizeof *kinds)](data[1], slice_of(data + 2, size - 2));
    return 0;
}
