/* The generated codecs decode a record and dump it (proto/dump.h), and the dump is then rewritten as
 * JSON. So a field that is added to a schema appears here without further work. */
#include "controller/decode/internal_records.h"

#include "common/base/hex.h"
#include "controller/decode/limits.h"
#include "proto/gen/consumer_value.h"
#include "proto/gen/coordinator_key.h"
#include "proto/gen/coordinator_value.h"
#include "proto/gen/mirror_mark.h"
#include "proto/gen/share_group_value.h"
#include "proto/gen/start_value.h"
#include "proto/gen/streams_value.h"
#include "proto/gen/transaction_key.h"
#include "proto/gen/transaction_value.h"

/* ---- from bytes to a dump ---- */

typedef void dump_function(struct reader *r, int16_t version, struct arena *a, struct dump *d);

#define DEFINE_DUMP(type)                                                                          \
    static void dump_##type(struct reader *r, int16_t version, struct arena *a, struct dump *d)    \
    {                                                                                              \
        struct type x;                                                                             \
        type##_decode(r, version, a, &x);                                                          \
        if (reader_done(r) == STATUS_OK) type##_dump(d, version, &x);                              \
    }

DEFINE_DUMP(coordinator_key)
DEFINE_DUMP(offset_commit_value)
DEFINE_DUMP(group_metadata_value)
DEFINE_DUMP(consumer_group_value)
DEFINE_DUMP(consumer_member_value)
DEFINE_DUMP(target_assignment_value)
DEFINE_DUMP(target_member_value)
DEFINE_DUMP(current_assignment_value)
DEFINE_DUMP(share_member_value)
DEFINE_DUMP(share_group_value)
DEFINE_DUMP(share_assignment_value)
DEFINE_DUMP(share_topics_value)
DEFINE_DUMP(regular_expression_value)
DEFINE_DUMP(streams_group_value)
DEFINE_DUMP(streams_member_value)
DEFINE_DUMP(streams_tasks)
DEFINE_DUMP(streams_assignment_value)
DEFINE_DUMP(streams_topology)
DEFINE_DUMP(mirror_mark_value)
DEFINE_DUMP(group_start_value)
DEFINE_DUMP(topic_start_value)
DEFINE_DUMP(partition_start_value)
DEFINE_DUMP(transaction_key)
DEFINE_DUMP(transaction_value)

struct layout {
    dump_function *dump; /* NULL if the layout is not known */
    int16_t version_min, version_max;
};

static struct layout value_layout_of(struct slice key)
{
    struct reader r = reader_of(key);
    enum coordinator_key_kind kind = coordinator_key_kind_decode(&r);
    if (!reader_ok(&r)) return (struct layout){ 0 };
    switch (kind) {
    case COORDINATOR_KEY_OFFSET_COMMIT: return (struct layout){ dump_offset_commit_value, 0, 4 };
    case COORDINATOR_KEY_GROUP_METADATA: return (struct layout){ dump_group_metadata_value, 0, 4 };
    case COORDINATOR_KEY_CONSUMER_GROUP: return (struct layout){ dump_consumer_group_value, 0, 0 };
    case COORDINATOR_KEY_CONSUMER_MEMBER:
        return (struct layout){ dump_consumer_member_value, 0, 0 };
    case COORDINATOR_KEY_STREAMS_TARGET_EPOCH:
    case COORDINATOR_KEY_TARGET_ASSIGNMENT:
        return (struct layout){ dump_target_assignment_value, 0, 0 };
    case COORDINATOR_KEY_TARGET_MEMBER: return (struct layout){ dump_target_member_value, 0, 0 };
    case COORDINATOR_KEY_CURRENT_ASSIGNMENT:
        return (struct layout){ dump_current_assignment_value, 0, 0 };
    case COORDINATOR_KEY_SHARE_MEMBER: return (struct layout){ dump_share_member_value, 0, 0 };
    case COORDINATOR_KEY_SHARE_GROUP: return (struct layout){ dump_share_group_value, 0, 0 };
    case COORDINATOR_KEY_SHARE_ASSIGNMENT:
        return (struct layout){ dump_share_assignment_value, 0, 0 };
    case COORDINATOR_KEY_SHARE_TOPICS: return (struct layout){ dump_share_topics_value, 0, 0 };
    case COORDINATOR_KEY_REGULAR_EXPRESSION:
        return (struct layout){ dump_regular_expression_value, 0, 0 };
    case COORDINATOR_KEY_STREAMS_GROUP: return (struct layout){ dump_streams_group_value, 0, 0 };
    case COORDINATOR_KEY_STREAMS_MEMBER: return (struct layout){ dump_streams_member_value, 0, 0 };
    case COORDINATOR_KEY_STREAMS_TARGET: return (struct layout){ dump_streams_tasks, 0, 0 };
    case COORDINATOR_KEY_STREAMS_ASSIGNMENT:
        return (struct layout){ dump_streams_assignment_value, 0, 0 };
    case COORDINATOR_KEY_STREAMS_TOPOLOGY: return (struct layout){ dump_streams_topology, 0, 0 };
    case COORDINATOR_KEY_MIRROR_MARK: return (struct layout){ dump_mirror_mark_value, 0, 0 };
    case COORDINATOR_KEY_GROUP_START: return (struct layout){ dump_group_start_value, 0, 0 };
    case COORDINATOR_KEY_TOPIC_START: return (struct layout){ dump_topic_start_value, 0, 0 };
    case COORDINATOR_KEY_PARTITION_START:
        return (struct layout){ dump_partition_start_value, 0, 0 };
    }
    return (struct layout){ 0 };
}

static struct layout layout_of(enum data_format format, const struct record *record,
                               enum record_part part)
{
    if (format == FORMAT_TRANSACTION_STATE)
        return part == RECORD_KEY ? (struct layout){ dump_transaction_key, 0, 0 }
                                  : (struct layout){ dump_transaction_value, 1, 1 };
    return part == RECORD_KEY ? (struct layout){ dump_coordinator_key, 0, 0 }
                              : value_layout_of(record->key);
}

/* ---- from a dump to JSON ---- */

/* Undoes the \xNN escapes in place. Returns the position behind the closing quote. */
static char *convert_string(char *quote, struct printer *out)
{
    char *from = quote + 1, *to = quote;
    for (; *from != '"'; to++) {
        if (*from != '\\') {
            *to = *from++;
            continue;
        }
        *to = (char)hex_byte(from + 2);
        from += 4;
    }
    print_string(out, slice_of(quote, (size_t)(to - quote)));
    return from + 1;
}

/* A word is a name, a number, a literal, a UUID, hexadecimal bytes or an enum's value. */
static char *convert_word(char *word, struct printer *out)
{
    char literal[UUID_TEXT_SIZE - 1]; /* too small for a UUID, which may consist of digits */
    struct slice text = slice_of(word, strcspn(word, " =]}"));
    if (word[text.n] == '=') {
        print_name(out, text);
        return word + text.n + 1;
    }
    if (slice_to_text(text, literal, sizeof literal) &&
        (strspn(literal, "-0123456789") == text.n || strcmp(literal, "null") == 0 ||
         strcmp(literal, "true") == 0 || strcmp(literal, "false") == 0))
        print_literal(out, literal);
    else
        print_string(out, text);
    return word + text.n;
}

static void convert(char *at, struct printer *out)
{
    while (*at != '\0') {
        switch (*at) {
        case ' ': at++; break;
        case '{':
        case '[': print_open(out, *at++); break;
        case '}':
        case ']': print_char(out, *at++); break;
        case '"': at = convert_string(at, out); break;
        default: at = convert_word(at, out);
        }
    }
}

bool internal_record_to_json(enum data_format format, const struct record *record,
                             enum record_part part, struct printer *out, struct err *err)
{
    struct layout layout = layout_of(format, record, part);
    struct reader r = reader_of(part == RECORD_KEY ? record->key : record->value);
    int16_t version = 0;
    if (part == RECORD_VALUE) version = read_int16(&r);
    if (layout.dump == NULL) {
        err_set(err, "the record's key is not a known key of __consumer_offsets");
        return false;
    }
    if (version < layout.version_min || version > layout.version_max) {
        err_set(err, "the value has version %d, which is not known for %s", version,
                data_format_name(format));
        return false;
    }
    struct arena arena;
    struct dump d;
    arena_init(&arena, DECODE_TEXT_BYTES_MAX);
    dump_init(&d);
    layout.dump(&r, version, &arena, &d);
    bool is_decoded = d.text != NULL;
    if (is_decoded)
        convert(d.text, out);
    else
        err_set(err, "the bytes do not have the layout of %s", data_format_name(format));
    dump_close_text(&d);
    arena_close(&arena);
    return is_decoded && printer_check(out, err);
}
