#include "controller/cli/commands/records/decoded_tree.h"

#include "common/base/utf8.h"
#include "controller/cli/records/record_view.h"

enum {
    /* These two limit a key, a value, their decoded text, and all headers of a record. */
    SHOWN_BYTES_MAX = 32 << 10,
    WHOLE_BYTES_MAX = 16 << 20,
    HEADERS_MAX = 10000, /* each takes hundreds of bytes as a JSON object */
    SHOWN_HEADERS_MAX = 100,
};

/* Does not split a UTF-8 sequence, so that text stays text. */
static struct slice shortened(const struct decoded_tree_opts *o, struct slice bytes,
                              bool *is_shortened)
{
    size_t bytes_max = o->is_whole ? WHOLE_BYTES_MAX : SHOWN_BYTES_MAX;
    *is_shortened |= bytes.n > bytes_max;
    return utf8_shorten(bytes, bytes_max);
}

/* The page makes text, JSON and hex from the bytes, so those are not sent twice. */
static json_t *part_tree(const struct decoded_tree_opts *o, const char *topic,
                         const struct record *record, enum record_part part, bool *is_shortened)
{
    struct decoded d = { .format = FORMAT_HEX, .reason = "decoding this page took too long" };
    if (slice_is_null(part == RECORD_KEY ? record->key : record->value)) return json_null();
    if (loop_now_ms(o->loop) < o->until_ms) record_decode(o->decoding, topic, record, part, &d);
    json_t *tree = json_pack("{s:s, s:b, s:s*}", "format", data_format_name(d.format), "is_json",
                             d.is_json, "type", d.type);
    if (d.format != FORMAT_TEXT && d.format != FORMAT_JSON && d.format != FORMAT_HEX) {
        struct slice text = shortened(o, d.text, is_shortened);
        json_object_set_new(tree, "text", json_stringn((const char *)text.at, text.n));
    }
    if (d.schema[0] != '\0') json_object_set_new(tree, "schema", json_string(d.schema));
    if (d.reason != NULL) json_object_set_new(tree, "reason", show_text(slice_of_text(d.reason)));
    return tree;
}

json_t *decoded_tree(const struct decoded_tree_opts *o, const char *topic, int32_t partition,
                     const struct record *record)
{
    struct record shown = *record;
    bool is_shortened = record->headers_n > (o->is_whole ? HEADERS_MAX : SHOWN_HEADERS_MAX);
    (void)shortened(o, record->headers, &is_shortened);
    if (is_shortened) shown.headers.n = 0;
    shown.key = shortened(o, record->key, &is_shortened);
    shown.value = shortened(o, record->value, &is_shortened);
    json_t *tree = record_tree(topic, partition, &shown);
    json_t *key = part_tree(o, topic, record, RECORD_KEY, &is_shortened);
    json_t *value = part_tree(o, topic, record, RECORD_VALUE, &is_shortened);
    json_object_update_new(tree, json_pack("{s:{s:o, s:o}, s:I, s:b}", "decoded", "key", key,
                                           "value", value, "size_bytes",
                                           (json_int_t)record->key.n + (json_int_t)record->value.n,
                                           "is_shortened", is_shortened));
    return tree;
}
