#include "controller/cli/commands/records/decoded_tree.h"

struct slice decoded_tree_shorten(struct slice bytes, size_t bytes_max, bool *is_shortened)
{
    size_t n = bytes_max;
    if (bytes.n <= bytes_max) return bytes;
    while (n > bytes_max - 3 && (bytes.at[n] & 0xc0) == 0x80) n--;
    *is_shortened = true;
    return slice_of(bytes.at, n);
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
        struct slice text = decoded_tree_shorten(d.text, o->bytes_max, is_shortened);
        json_object_set_new(tree, "text", json_stringn((const char *)text.at, text.n));
    }
    if (d.schema[0] != '\0') json_object_set_new(tree, "schema", json_string(d.schema));
    if (d.reason != NULL) json_object_set_new(tree, "reason", show_text(slice_of_text(d.reason)));
    return tree;
}

json_t *decoded_tree(const struct decoded_tree_opts *opts, const char *topic,
                     const struct record *record, bool *is_shortened)
{
    json_t *key = part_tree(opts, topic, record, RECORD_KEY, is_shortened);
    return json_pack("{s:o, s:o}", "key", key, "value",
                     part_tree(opts, topic, record, RECORD_VALUE, is_shortened));
}
