/* links: broker cli */
/* fuzz_pieces -- the small parsers that are written by hand, of what the generated codecs pass on unread.
 * input   which (modulo their number), a number that it may use, then its bytes */
#include <stdlib.h>
#include <string.h>

#include "broker/coordinator/subscription.h"
#include "broker/coordinator/topic_pattern.h"
#include "broker/partition/catalog_impl.h"
#include "common/config/topic.h"
#include "common/net/allow.h"
#include "common/net/bad_input.h"
#include "common/net/inbox.h"
#include "common/raft/configuration.h"
#include "common/storage/compacted.h"
#include "controller/cli/group_view.h"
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
    char list[64];
    topic_config_set(&config, slice_of_text(o->name), value, 3, &err);
    topic_config_set(&config, value, value, 3, &err);
    topic_config_change_list(&config, o, TOPIC_LIST_ADD, value, list);
    topic_config_change_list(&config, o, TOPIC_LIST_TAKE, value, list);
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
    subscription_may_name(other, slice_of_text("orders"));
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
        json_decref(group_member_rows(&facts, &lines));
        json_decref(group_line_rows(&lines));
    }
    arena_close(&a);
}

/* Of files and folders, and of networks. */
static void names(uint8_t unused, struct slice bytes)
{
    char *name = memcpy(calloc(1, bytes.n + 1), bytes.at, bytes.n);
    struct rlog_id id;
    struct err err;
    uint64_t index;
    uint32_t generation;
    enum segment_part part;
    folder_name_parse(name, &id);
    segment_name_parse(name, &index, &part);
    compacted_name_parse(name, &index, &generation, &part);
    allow_check(name, &err);
    free(name);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static void (*const kinds[])(uint8_t number, struct slice bytes) = {
        stream, members, topic_setting, pattern, subscriptions, assignment, names,
    };
    if (size >= 2)
        kinds[data[0] % (sizeof kinds / sizeof *kinds)](data[1], slice_of(data + 2, size - 2));
    return 0;
}
