#include "controller/cli/commands/cluster_file/file_writer.h"

#include <yaml.h>

#include "common/base/assert.h"

enum { LINE_BYTES_MAX = 100, EXACT_DIGITS_MAX = 15 };

/* Flotilla reads every scalar as text, except null and the merge key. Other tools, such as Helm,
 * also see booleans and numbers, and would write 010 back as 8. */
static bool is_misread_when_plain(const char *text)
{
    static const char *const words[] = { "",      "~",    "null",  "<<",  "=",   "y",
                                         "n",     "yes",  "no",    "on",  "off", "true",
                                         "false", ".inf", "-.inf", ".nan" };
    struct slice s = slice_of_text(text);
    if (strcmp(text, "true") == 0 || strcmp(text, "false") == 0) return false;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++)
        if (slice_equal_any_case(s, words[i])) return true;
    const char *digits = text + (text[0] == '-');
    size_t n = strspn(digits, "0123456789");
    if (digits[n] == '\0') return n > EXACT_DIGITS_MAX || (digits[0] == '0' && s.n > 1);
    return strspn(text, "0123456789+-._:eE") == s.n || slice_has_prefix(s, "0x") ||
           slice_has_prefix(s, "0o") || slice_has_prefix(s, "0b");
}

/* Only double quotes escape line breaks, so that a scalar stays on its line. */
static yaml_scalar_style_t style_of(const char *text)
{
    for (const unsigned char *c = (const unsigned char *)text; *c != '\0'; c++)
        if (*c < ' ' || *c > '~') return YAML_DOUBLE_QUOTED_SCALAR_STYLE;
    return is_misread_when_plain(text) ? YAML_SINGLE_QUOTED_SCALAR_STYLE : YAML_ANY_SCALAR_STYLE;
}

static int add_scalar(yaml_document_t *document, const char *text)
{
    int node =
        yaml_document_add_scalar(document, NULL, (const yaml_char_t *)text, -1, style_of(text));
    ASSERT(node != 0);
    return node;
}

/* The first `block_levels` levels have a line for each entry, except lists of scalars. */
static int add_node(yaml_document_t *document, json_t *value, unsigned block_levels)
{
    if (json_is_boolean(value)) return add_scalar(document, json_is_true(value) ? "true" : "false");
    if (json_is_string(value)) return add_scalar(document, json_string_value(value));
    unsigned below = block_levels > 0 ? block_levels - 1 : 0;
    const char *key;
    json_t *child;
    if (json_is_array(value)) {
        bool is_block = block_levels > 0 && json_is_object(json_array_get(value, 0));
        int list = yaml_document_add_sequence(document, NULL,
                                              is_block ? YAML_BLOCK_SEQUENCE_STYLE
                                                       : YAML_FLOW_SEQUENCE_STYLE);
        for (size_t i = 0; (child = json_array_get(value, i)) != NULL; i++)
            ASSERT(yaml_document_append_sequence_item(document, list,
                                                      add_node(document, child, below)));
        return list;
    }
    int mapping = yaml_document_add_mapping(document, NULL,
                                            block_levels > 0 ? YAML_BLOCK_MAPPING_STYLE
                                                             : YAML_FLOW_MAPPING_STYLE);
    json_object_foreach(value, key, child)
    {
        int name = add_scalar(document, key);
        ASSERT(yaml_document_append_mapping_pair(document, mapping, name,
                                                 add_node(document, child, below)));
    }
    return mapping;
}

static int append_output(void *text, unsigned char *bytes, size_t n)
{
    text_append(text, bytes, n);
    return 1;
}

static struct text emit(json_t *value, unsigned block_levels)
{
    struct text out = { 0 };
    yaml_emitter_t emitter;
    yaml_document_t document;
    ASSERT(yaml_emitter_initialize(&emitter));
    ASSERT(yaml_document_initialize(&document, NULL, NULL, NULL, 1, 1));
    yaml_emitter_set_output(&emitter, append_output, &out);
    yaml_emitter_set_unicode(&emitter, 1);
    yaml_emitter_set_width(&emitter, -1);
    add_node(&document, value, block_levels);
    ASSERT(yaml_emitter_dump(&emitter, &document)); /* it frees the document */
    yaml_emitter_delete(&emitter);
    return out;
}

/* The emitter chooses no style by the length of a line, so each entry is a document of its own. */
static void add_entry(struct text *out, const char *indent, json_t *take_entry)
{
    struct text lines = emit(take_entry, 1);
    if (strlen(indent) + lines.n - 1 > LINE_BYTES_MAX) {
        text_close(&lines);
        lines = emit(take_entry, UINT8_MAX);
    }
    for (char *rest = lines.at; rest != NULL && *rest != '\0';)
        text_add(out, "%s%s\n", indent, strsep(&rest, "\n"));
    text_close(&lines);
    json_decref(take_entry);
}

void file_writer_add(struct text *out, const char *key, json_t *value)
{
    const char *name;
    json_t *entry;
    if (json_is_string(json_array_get(value, 0))) {
        add_entry(out, "", json_pack("{s:O}", key, value));
        return;
    }
    text_add(out, "%s:\n", key);
    for (size_t i = 0; (entry = json_array_get(value, i)) != NULL; i++)
        add_entry(out, "  ", json_pack("[O]", entry));
    json_object_foreach(value, name, entry) add_entry(out, "  ", json_pack("{s:O}", name, entry));
}
