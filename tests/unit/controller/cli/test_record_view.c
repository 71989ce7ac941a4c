#include "common/base/rng.h"
#include "controller/cli/records/record_view.h"
#include "tests/lib/c/test.h"

/* Null, empty, or a mix of plain runs, escapes and characters. One in four may not be UTF-8. */
static struct slice odd_bytes(struct rng *rng, struct arena *a)
{
    static const char *const pieces[] = {
        "\"",
        "\\",
        "/",
        "\xc3\xa9",
        "\xe2\x80\xa8",
        "\xf0\x9f\x98\x80",
        "\xef\xbf\xbf",
        /* malformed: */ "\xff",
        "\xc3",
        "\xc0\x80",
        "\xed\xa0\x80",
        "\xf4\x90\x80\x80",
    };
    struct text t = { 0 };
    size_t pieces_n = rng_below(rng, 4) == 0 ? sizeof pieces / sizeof *pieces : 7;
    if (rng_below(rng, 10) == 0) return SLICE_NULL;
    text_put(&t, "");
    for (uint64_t n = rng_below(rng, 1U << rng_below(rng, 8)); n > 0; n--) {
        switch (rng_below(rng, 3)) {
        case 0: text_add(&t, "%*s", (int)rng_below(rng, 1U << rng_below(rng, 10)), "a"); break;
        case 1: text_append(&t, &(char){ (char)rng_below(rng, 0x80) }, 1); break;
        default: text_put(&t, pieces[rng_below(rng, pieces_n)]);
        }
    }
    struct slice bytes = arena_slice(a, slice_of(t.at, t.n));
    text_close(&t);
    return bytes;
}

static void add_odd_headers(struct rng *rng, struct arena *a, struct record *r)
{
    struct writer w;
    r->headers_n = (uint32_t)rng_below(rng, 4);
    if (r->headers_n == 0) return;
    writer_init(&w, NULL);
    for (uint32_t i = 0; i < r->headers_n; i++) {
        struct slice key = odd_bytes(rng, a);
        record_header_encode(&w, slice_is_null(key) ? slice_of_text("") : key, odd_bytes(rng, a));
    }
    struct buf *headers = writer_finish_buf(&w);
    r->headers = arena_slice(a, buf_slice(headers));
    buf_unref(headers);
}

TEST(json_text_of_odd_records_equals_what_jansson_prints_for_their_tree)
{
    struct rng rng = { 1 };
    for (int i = 0; i < 3000; i++) {
        struct arena a;
        struct text line = { 0 };
        struct record r = { .offset = (int64_t)(rng_next(&rng) >> (1 + i % 63)) };
        arena_init(&a, 1 << 20);
        r.timestamp_ms = i % 7 == 0 ? -1 : (int64_t)rng_next(&rng);
        r.key = odd_bytes(&rng, &a);
        r.value = odd_bytes(&rng, &a);
        add_odd_headers(&rng, &a, &r);
        json_t *tree = record_tree("orders.eu-1", i, &r);
        char *expected = json_dumps(tree, JSON_COMPACT);
        record_json_open(&line, "orders.eu-1", i, &r);
        text_put(&line, "}");
        assert_string_equal(line.at, expected);
        free(expected);
        json_decref(tree);
        text_close(&line);
        arena_close(&a);
    }
}
