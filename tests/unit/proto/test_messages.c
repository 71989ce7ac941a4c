/* Every message of our own, at every version: whatever decodes, encodes to bytes that decode to the
 * same. Bytes are drawn with a bias to small numbers, so that counts, kinds and lengths often fit;
 * each message must succeed often enough, and each command and raft message must be among them. */
#include <stdlib.h>

#include "common/base/limits.h"
#include "common/base/rng.h"
#include "proto/gen/messages.h"
#include "proto/gen/metadata_commands.h"
#include "proto/gen/peer.h"
#include "proto/gen/produce.h"
#include "tests/lib/c/test.h"

enum { DRAWN_BYTES = 600, TRIES = 4000, SUCCESSES_MIN = 20 };

/* Mostly one value: 0 suits classic forms, 1 is an empty compact array, 2 one of one element. */
static void draw(struct rng *rng, uint8_t bytes[DRAWN_BYTES])
{
    uint8_t usual = (uint8_t)rng_below(rng, 3);
    uint64_t usual_in_100 = 40 + 15 * rng_below(rng, 4);
    for (size_t i = 0; i < DRAWN_BYTES; i++) {
        uint64_t dice = rng_below(rng, 100);
        if (dice < usual_in_100)
            bytes[i] = usual;
        else if (dice < 97)
            bytes[i] = (uint8_t)rng_below(rng, 5);
        else
            bytes[i] = (uint8_t)rng_below(rng, 64);
    }
}

struct decoded {
    struct arena arena;
    void *x;
};

static bool decode(const struct message_type *type, int16_t version, struct reader *r,
                   struct decoded *out)
{
    arena_init(&out->arena, LIMIT_REQUEST_ARENA_BYTES);
    out->x = arena_alloc(&out->arena, type->size_bytes);
    type->decode(r, version, &out->arena, out->x);
    return reader_ok(r);
}

static struct buf *encode(const struct message_type *type, int16_t version, const void *x)
{
    struct writer w;
    writer_init(&w, NULL);
    type->encode(&w, version, x);
    struct buf *b = writer_finish_buf(&w);
    assert_non_null(b);
    return b;
}

static char *text_of(const struct message_type *type, int16_t version, const void *x)
{
    struct dump d;
    dump_init(&d);
    type->dump(&d, version, x);
    return d.text;
}

static void assert_comes_back(const struct message_type *type, int16_t version, const void *x)
{
    struct buf *bytes = encode(type, version, x);
    struct reader r = reader_of(buf_slice(bytes));
    struct decoded again;
    assert_true(decode(type, version, &r, &again));
    assert_int_equal(reader_done(&r), STATUS_OK);
    char *before = text_of(type, version, x), *after = text_of(type, version, again.x);
    assert_string_equal(before, after);
    struct buf *twice = encode(type, version, again.x);
    assert_true(slice_equal(buf_slice(bytes), buf_slice(twice)));
    free(before);
    free(after);
    arena_close(&again.arena);
    buf_unref(twice);
    buf_unref(bytes);
}

static void assert_cuts_are_refused(const struct message_type *type, int16_t version, const void *x)
{
    struct buf *bytes = encode(type, version, x);
    for (size_t n = 0; n < bytes->size_bytes; n++) {
        struct buf *cut = buf_copy(NULL, slice_of(bytes->bytes, n));
        struct reader r = reader_of(buf_slice(cut));
        struct decoded part;
        assert_false(decode(type, version, &r, &part));
        arena_close(&part.arena);
        buf_unref(cut);
    }
    buf_unref(bytes);
}

/* The fixed first byte of some formats is beyond the drawn values. 0: there is none. */
static uint8_t high_first_byte(const struct message_type *type, int16_t version)
{
    void *x = calloc(1, type->size_bytes);
    type->init(x);
    struct buf *b = encode(type, version, x);
    uint8_t first = b->size_bytes > 0 && b->bytes[0] == 128 ? b->bytes[0] : 0;
    buf_unref(b);
    free(x);
    return first;
}

/* Decodes drawn bytes until enough of them were messages. */
static void try_message(const struct message_type *type, int16_t version,
                        void (*note)(const void *x))
{
    struct rng rng = { .state = 1 };
    uint8_t bytes[DRAWN_BYTES];
    uint8_t format = high_first_byte(type, version);
    int successes = 0;
    for (int i = 0; i < TRIES && successes < 10 * SUCCESSES_MIN; i++) {
        draw(&rng, bytes);
        if (format != 0) bytes[0] = format;
        struct reader r = reader_of(slice_of(bytes, sizeof bytes));
        struct decoded first;
        if (decode(type, version, &r, &first)) {
            assert_comes_back(type, version, first.x);
            if (successes < SUCCESSES_MIN) assert_cuts_are_refused(type, version, first.x);
            if (note != NULL) note(first.x);
            successes++;
        }
        arena_close(&first.arena);
    }
    if (successes < SUCCESSES_MIN)
        fail_msg("%s v%d: only %d drawn messages decoded", type->name, version, successes);
}

/* A magic cannot be drawn. */
static bool begins_with_a_magic(const struct message_type *type)
{
    void *x = calloc(1, type->size_bytes);
    type->init(x);
    struct buf *b = encode(type, type->version_min, x);
    bool is_magic = b->size_bytes >= 4 && b->bytes[0] == 'F' && b->bytes[1] == 'L';
    buf_unref(b);
    free(x);
    return is_magic;
}

TEST(every_message_comes_back_and_is_refused_when_cut)
{
    for (size_t i = 0; i < MESSAGE_TYPE_COUNT; i++) {
        const struct message_type *type = &message_types[i];
        if (begins_with_a_magic(type)) continue;
        for (int16_t v = type->version_min; v <= type->version_max; v++) try_message(type, v, NULL);
    }
}

static bool commands_seen[64], rpcs_seen[16];

static void note_command(const void *x)
{
    commands_seen[((const struct metadata_command *)x)->kind] = true;
}

static void note_rpc(const void *x)
{
    rpcs_seen[((const struct peer_rpc *)x)->kind] = true;
}

TEST(every_command_and_every_raft_message_comes_back)
{
    struct rng rng = { .state = 7 };
    uint8_t bytes[DRAWN_BYTES];
    const struct message_type *command = message_type_find("metadata_command");
    const struct message_type *rpc = message_type_find("peer_rpc");
    for (int i = 0; i < 5000; i++) {
        draw(&rng, bytes);
        bytes[0] = 0;
        bytes[1] = (uint8_t)(1 + i % METADATA_COMMAND_SET_FEATURE_LEVEL);
        struct reader r = reader_of(slice_of(bytes, sizeof bytes));
        struct decoded d;
        if (decode(command, 1, &r, &d)) {
            assert_comes_back(command, 1, d.x);
            note_command(d.x);
        }
        arena_close(&d.arena);
        bytes[0] = (uint8_t)(1 + i % PEER_RPC_WAKE);
        r = reader_of(slice_of(bytes, sizeof bytes));
        if (decode(rpc, 1, &r, &d)) {
            assert_comes_back(rpc, 1, d.x);
            note_rpc(d.x);
        }
        arena_close(&d.arena);
    }
    for (int kind = 1; kind <= METADATA_COMMAND_SET_FEATURE_LEVEL; kind++)
        if (!commands_seen[kind]) fail_msg("command %d never decoded", kind);
    for (int kind = 1; kind <= PEER_RPC_WAKE; kind++)
        if (!rpcs_seen[kind]) fail_msg("raft message %d never decoded", kind);
}

TEST(a_metadata_entry_begins_with_magic_and_version)
{
    struct metadata_entry entry;
    metadata_entry_init(&entry);
    entry.command.kind = METADATA_COMMAND_SET_FEATURE_LEVEL;
    entry.command.set_feature_level.level = 3;
    struct buf *b = encode(message_type_find("metadata_entry"), 1, &entry);
    assert_memory_equal(b->bytes, "FLMC\x00\x01\x00\x15", 8);
    static const size_t changed[] = { 0, 5, 7 }; /* magic, version, kind */
    for (int i = 0; i < 3; i++) {
        uint8_t was = b->bytes[changed[i]];
        b->bytes[changed[i]] = 0x63;
        struct reader r = reader_of(buf_slice(b));
        struct decoded d;
        assert_false(decode(message_type_find("metadata_entry"), 1, &r, &d));
        assert_int_equal(r.status, STATUS_UNSUPPORTED_VERSION);
        arena_close(&d.arena);
        b->bytes[changed[i]] = was;
    }
    buf_unref(b);
}

TEST(defaults_are_those_of_the_schema)
{
    struct arena a;
    arena_init(&a, KIB(64));
    struct produce_partition_result_array results;
    assert_true(produce_partition_result_array_init(&results, &a, 3));
    assert_int_equal(results.n, 3);
    for (int i = 0; i < 3; i++) {
        assert_int_equal(results.at[i].log_append_time_ms, -1);
        assert_int_equal(results.at[i].current_leader.leader_id, -1);
        assert_true(slice_is_null(results.at[i].error_message));
    }
    assert_false(produce_partition_result_array_init(&results, &a, 100000));
    assert_int_equal(results.n, 0);
    arena_close(&a);
}

TEST(a_value_that_the_version_cannot_say_is_not_dropped_silently)
{
    struct produce_request x;
    produce_request_init(&x);
    x.transactional_id = slice_of_text("t");
    struct writer w;
    writer_init(&w, NULL);
    produce_request_encode(&w, 3, &x);
    struct buf *b = writer_finish_buf(&w);
    assert_non_null(b);
    buf_unref(b);

    const struct message_type *fetch = message_type_find("fetch_request");
    void *request = calloc(1, fetch->size_bytes);
    fetch->init(request);
    writer_init(&w, NULL);
    fetch->encode(&w, 15, request);
    struct buf *fine = writer_finish_buf(&w);
    assert_non_null(fine);
    buf_unref(fine);
    memset(request, 0,
           fetch->size_bytes); /* replica_id 0: no consumer, and gone since version 15 */
    writer_init(&w, NULL);
    fetch->encode(&w, 15, request);
    assert_null(writer_finish_buf(&w));
    assert_int_equal(w.status, STATUS_UNSUPPORTED_VERSION);
    free(request);
}
