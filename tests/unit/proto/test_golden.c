/* What Kafka's own classes wrote is read as they meant it, and written as they wrote it. */
#include "common/base/limits.h"
#include "proto/gen/api.h"
#include "proto/gen/messages.h"
#include "proto/header.h"
#include "tests/lib/c/test.h"
#include "tests/unit/proto/golden.h"

struct example {
    const struct message_type *type;
    int16_t version;
    const char *variant;
    struct slice bytes;
    const char *text;
};

static size_t each_example_in(const char *file, void (*check)(const struct example *e))
{
    size_t count = 0;
    struct golden g;
    golden_open(&g, file);
    while (golden_next(&g, true)) {
        struct example e = { message_type_find(g.words[0]), (int16_t)atoi(g.words[1] + 1),
                             g.words[2], buf_slice(g.bytes), g.text };
        assert_non_null(e.type);
        /* Kafka keeps a version in which only what we do not speak is new. */
        if (e.version < e.type->version_min || e.version > e.type->version_max) continue;
        check(&e);
        count++;
    }
    golden_close(&g);
    return count;
}

/* Every Kafka API that has a schema must have a file, named like its request without the suffix. */
static size_t each_example(void (*check)(const struct example *e))
{
    size_t count = each_example_in("coordinator_records", check);
    for (size_t i = 0; i < MESSAGE_TYPE_COUNT; i++) {
        const struct message_type *type = &message_types[i];
        const char *suffix = strrchr(type->name, '_');
        char file[64];
        if (type->api_key < 0 || type->api_key >= 1000 || strcmp(suffix, "_request") != 0) continue;
        snprintf(file, sizeof file, "%.*s", (int)(suffix - type->name), type->name);
        count += each_example_in(file, check);
    }
    return count;
}

static enum status decode(const struct example *e, struct slice bytes, struct arena *a, void **out)
{
    arena_init(a, LIMIT_REQUEST_ARENA_BYTES);
    *out = arena_alloc(a, e->type->size_bytes);
    struct reader r = reader_of(bytes);
    e->type->decode(&r, e->version, a, *out);
    return reader_done(&r);
}

static void assert_values_equal(const struct example *e)
{
    struct arena a;
    void *x;
    assert_int_equal(decode(e, e->bytes, &a, &x), STATUS_OK);
    struct dump d;
    dump_init(&d);
    d.is_bare = true;
    e->type->dump(&d, e->version, x);
    /* A dump hides secrets. The test of the bytes still covers those messages. */
    if (strstr(d.text, "<secret>") == NULL) assert_string_equal(d.text, e->text);
    dump_close_text(&d);
    arena_close(&a);
}

TEST(the_values_are_those_that_kafka_wrote)
{
    size_t n = each_example(assert_values_equal);
    assert_true(n > 300);
}

static void assert_bytes_equal(const struct example *e)
{
    struct arena a;
    void *x;
    assert_int_equal(decode(e, e->bytes, &a, &x), STATUS_OK);
    struct writer w;
    writer_init(&w, NULL);
    e->type->encode(&w, e->version, x);
    struct buf *again = writer_finish_buf(&w);
    assert_non_null(again);
    assert_int_equal(again->size_bytes, e->bytes.n);
    assert_memory_equal(again->bytes, e->bytes.at, e->bytes.n);
    buf_unref(again);
    arena_close(&a);
}

TEST(the_bytes_are_those_that_kafka_wrote)
{
    each_example(assert_bytes_equal);
}

/* Cut bytes lie at the end of an allocation, so that the sanitizer sees a read behind them. */
static void assert_cut_is_refused(const struct example *e)
{
    for (size_t n = 0; n < e->bytes.n; n++) {
        struct buf *cut = buf_copy(NULL, slice_of(e->bytes.at, n));
        struct arena a;
        void *x;
        assert_int_equal(decode(e, buf_slice(cut), &a, &x), STATUS_MALFORMED);
        arena_close(&a);
        buf_unref(cut);
    }
}

TEST(a_message_cut_at_any_byte_is_refused)
{
    each_example(assert_cut_is_refused);
}

static void assert_longer_is_refused(const struct example *e)
{
    struct buf *longer = buf_new(NULL, e->bytes.n + 1);
    memcpy(longer->bytes, e->bytes.at, e->bytes.n);
    longer->bytes[e->bytes.n] = 0;
    struct arena a;
    void *x;
    assert_int_equal(decode(e, buf_slice(longer), &a, &x), STATUS_MALFORMED);
    arena_close(&a);
    buf_unref(longer);
}

TEST(a_message_with_a_byte_too_many_is_refused)
{
    each_example(assert_longer_is_refused);
}

static void assert_unknown_tag_is_skipped(const struct example *e)
{
    const struct api *api = api_find(e->type->api_key);
    if (api == NULL || e->version < api->flexible_from || strcmp(e->variant, "empty") != 0) return;
    static const uint8_t tags[] = { 1, 99, 3, 0xff, 0xff, 0xff };
    struct buf *tagged = buf_new(NULL, e->bytes.n - 1 + sizeof tags);
    memcpy(tagged->bytes, e->bytes.at, e->bytes.n - 1);
    memcpy(tagged->bytes + e->bytes.n - 1, tags, sizeof tags);
    struct example with_tag = *e;
    with_tag.bytes = buf_slice(tagged);
    assert_values_equal(&with_tag);
    buf_unref(tagged);
}

TEST(a_tagged_field_from_the_future_is_skipped)
{
    each_example(assert_unknown_tag_is_skipped);
}

static bool seen[MESSAGE_TYPE_COUNT][32][2];

static void note(const struct example *e)
{
    seen[e->type - message_types][e->version][strcmp(e->variant, "full") == 0] = true;
}

TEST(every_kafka_message_that_is_spoken_has_examples)
{
    each_example(note);
    for (size_t i = 0; i < MESSAGE_TYPE_COUNT; i++) {
        const struct message_type *type = &message_types[i];
        if (type->api_key < 0 || type->api_key >= 1000) continue;
        for (int v = type->version_min; v <= type->version_max; v++)
            if (!seen[i][v][0] || !seen[i][v][1]) fail_msg("%s v%d has no example", type->name, v);
    }
}

TEST(request_headers_are_those_of_kafka)
{
    struct golden g;
    golden_open(&g, "header");
    size_t count = 0;
    while (golden_next(&g, false)) {
        int16_t key = (int16_t)atoi(g.words[1]), version = (int16_t)atoi(g.words[2] + 1);
        if (api_find(key) == NULL || !api_serves(api_find(key), version)) continue;
        struct reader r = reader_of(buf_slice(g.bytes));
        struct writer w;
        writer_init(&w, NULL);
        if (strcmp(g.words[0], "request_header") == 0) {
            struct request_header header;
            assert_int_equal(request_header_decode(&r, &header), STATUS_OK);
            assert_int_equal(header.api_key, key);
            assert_int_equal(header.api_version, version);
            assert_int_equal(header.correlation_id, 1000 + key);
            assert_int_equal(slice_is_null(header.client_id), version % 2);
            request_header_encode(&w, &header);
        } else {
            assert_int_equal(response_header_decode(&r, key, version), 1000 + key);
            response_header_encode(&w, key, version, 1000 + key);
        }
        assert_int_equal(reader_done(&r), STATUS_OK);
        struct buf *again = writer_finish_buf(&w);
        assert_true(slice_equal(buf_slice(again), buf_slice(g.bytes)));
        buf_unref(again);
        count++;
    }
    golden_close(&g);
    assert_true(count > 150);
}

TEST(what_real_clients_write_is_read_and_would_be_written_so)
{
    struct golden g;
    golden_open(&g, "captured");
    size_t count = 0;
    while (golden_next(&g, false)) {
        struct reader r = reader_of(buf_slice(g.bytes));
        struct request_header header;
        if (request_header_decode(&r, &header) == STATUS_UNSUPPORTED_VERSION) continue;
        struct slice body = read_rest(&r);
        struct example e = { message_type_find(g.words[0]), header.api_version, g.words[2], body,
                             NULL };
        assert_int_equal(e.type->api_key, header.api_key);
        assert_int_equal(atoi(g.words[1] + 1), header.api_version);
        assert_bytes_equal(&e);
        assert_cut_is_refused(&e);
        count++;
    }
    golden_close(&g);
    assert_true(count > 200);
}
