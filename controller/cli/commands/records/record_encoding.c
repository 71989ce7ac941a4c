#include "controller/cli/commands/records/record_encoding.h"

#include <stdlib.h>

#include "common/base/assert.h"
#include "controller/cli/commands/records/staged_options.h"
#include "controller/cli/records/partitioner.h"
#include "controller/decode/schema_framing.h"

/* ---- the decoder ---- */

static struct slice json_of(struct input_line *line, enum record_part part)
{
    const struct json_node *node = line->parts[part].decoded;
    return node != NULL ? json_tree_source(node) : *record_part_of(&line->record, part);
}

static void offer_lines(void *arg, struct look_ahead *ahead)
{
    const struct record_encoding *e = arg;
    bool is_raw = args_has(e->cli->args, "raw"), wants_more = e->lines != NULL;
    struct slice text;
    for (size_t skipped_bytes = 0; wants_more && lines_peek(e->lines, &skipped_bytes, &text);) {
        struct input_line line = { 0 };
        struct arena a;
        struct err ignored;
        arena_init(&a, SIZE_MAX / 2); /* the line bounds it */
        if (record_input_parse(e->input, is_raw ? text : line_strip(text), &a, &line, &ignored) ==
            STATUS_OK) {
            struct slice json[] = { json_of(&line, RECORD_KEY), json_of(&line, RECORD_VALUE) };
            wants_more = look_ahead_offer(ahead, &line.record, json);
        }
        arena_close(&a);
    }
}

static bool open_decoder(struct record_encoding *e)
{
    e->decoder = cli_decoder(e->cli);
    if (e->decoder != NULL) decoder_look_ahead(e->decoder, offer_lines, e);
    return e->decoder != NULL;
}

/* ---- options ---- */

static int read_options(struct record_encoding *e, enum record_part part)
{
    struct part_encoding *o = &e->parts[part];
    const char *name = record_part_name(part), *format = cli_part_option(e->cli, part, "format");
    const char *schema = cli_part_option(e->cli, part, "schema");
    bool is_known = format == NULL || data_format_parse(format, &o->format);
    ASSERT(is_known); /* the parser has checked the choice */
    o->has_file = cli_part_option(e->cli, part, "schema-file") != NULL;
    o->type = cli_part_option(e->cli, part, "type");
    o->schema = schema_choice_parse(schema != NULL ? schema : "", e->topic, part, &e->cli->arena);
    if (schema == NULL && o->type == NULL && !o->has_file) return CLI_DONE;
    if (schema != NULL && o->has_file)
        return cli_fail(e->cli, CLI_USAGE, "give only one of --%s-schema and --%s-schema-file",
                        name, name);
    if (data_format_is_plain(o->format))
        return cli_fail(
            e->cli, CLI_USAGE,
            "--%s-format %s takes no schema or type; omit it to encode JSON with the schema", name,
            format);
    if (o->format == FORMAT_AUTO) o->format = FORMAT_REGISTRY;
    return CLI_DONE;
}

int record_encoding_open(struct record_encoding *e, struct cli *cli, const struct record_input *in)
{
    *e = (struct record_encoding){ .cli = cli, .input = in, .topic = in->topic };
    if (read_options(e, RECORD_KEY) != CLI_DONE || read_options(e, RECORD_VALUE) != CLI_DONE)
        return CLI_USAGE;
    bool has_registry = args_has(cli->args, "registry");
    bool has_schema = data_format_has_schema(e->parts[RECORD_KEY].format) ||
                      data_format_has_schema(e->parts[RECORD_VALUE].format);
    /* Otherwise the option would have no effect, and the JSON would be written as text. */
    e->has_encode_option =
        args_has(cli->args, "encode") || (has_registry && !has_schema && !in->is_json);
    if (!e->has_encode_option && !has_registry && !has_schema) return CLI_DONE;
    return open_decoder(e) ? cli_decoder_use_files(cli, e->decoder) : CLI_USAGE;
}

static bool needs_topic_subject(const struct record_encoding *e, enum record_part part)
{
    const struct part_encoding *o = &e->parts[part];
    const char *schema = cli_part_option(e->cli, part, "schema");
    if (schema != NULL) return schema[0] == ':' || strcmp(schema, "latest") == 0;
    return o->format == FORMAT_AUTO ? e->has_encode_option
                                    : data_format_has_schema(o->format) && !o->has_file;
}

int record_encoding_use_target(struct record_encoding *e, struct brokers *brokers)
{
    if (!needs_topic_subject(e, RECORD_KEY) && !needs_topic_subject(e, RECORD_VALUE))
        return CLI_DONE;
    int failed = staged_find_target(e->cli, brokers, e->topic, &e->topic);
    if (failed == CLI_DONE) failed = read_options(e, RECORD_KEY);
    return failed != CLI_DONE ? failed : read_options(e, RECORD_VALUE);
}

void record_encoding_close(struct record_encoding *e)
{
    cli_decoder_free(e->cli, e->decoder);
    copied_ids_close(&e->parts[RECORD_KEY].copied_ids);
    copied_ids_close(&e->parts[RECORD_VALUE].copied_ids);
}

bool record_encoding_needs_json(const struct record_encoding *e)
{
    enum data_format format = e->parts[RECORD_VALUE].format;
    return format == FORMAT_AUTO ? e->has_encode_option : data_format_has_schema(format);
}

/* ---- one key or value ---- */

struct job {
    struct record_encoding *encoding;
    enum record_part part;
    struct part_encoding *options;
    const struct input_part *given;
    struct record *record;
    struct arena *arena;
    struct err *err;
};

/* A null slice for a null key or value. */
static struct slice text_for(const struct job *j, enum data_format format)
{
    const struct json_node *node = j->given->decoded;
    if (node == NULL) return *record_part_of(j->record, j->part);
    bool takes_json =
        format == FORMAT_JSON || format == FORMAT_MSGPACK || data_format_has_schema(format);
    return takes_json ? json_tree_source(node) : json_tree_text(node);
}

/* Explains the two usual slips: JSON over several lines, and a string without its quotes. */
static void explain_invalid_json(const struct job *j, struct slice text)
{
    struct err why;
    if (json_tree_parse(text, j->arena, &why) != NULL) return;
    err_set(
        j->err,
        "%.300s; a %s must be JSON on one line, as jq -c prints it, and a string needs its quotes",
        why.text, record_part_name(j->part));
}

static bool encode_as(const struct job *j, enum data_format format, struct schema_choice *schema)
{
    struct decoder *d = j->encoding->decoder;
    struct encode_input in = { .topic = j->encoding->topic,
                               .part = j->part,
                               .format = format,
                               .text = text_for(j, format),
                               .schema = schema->id,
                               .type = j->options->type != NULL ? j->options->type
                                                                : j->given->message };
    if (j->given->decoded != NULL && j->given->has_bytes)
        in.original = *record_part_of(j->record, j->part);
    /* consume prints a null as nothing. A tombstone deletes data, so it has to be explicit. */
    if (in.text.n == 0 && format != FORMAT_TEXT && format != FORMAT_HEX) {
        *record_part_of(j->record, j->part) = SLICE_NULL;
        err_set(j->err, "it is empty; to write a tombstone, use --input json and \"value\": null");
        return j->part == RECORD_KEY;
    }
    if (data_format_has_schema(format) && !j->options->has_file &&
        schema_choice_resolve(schema, decoder_registry(d), j->err) != STATUS_OK)
        return false;
    bool loses_id =
        j->given->schema != NULL && (!data_format_has_schema(format) || j->options->has_file);
    if (loses_id && !schema_framing_drop_header(j->record, j->part, j->arena)) {
        err_set(j->err, "the encoded record is too large");
        return false;
    }
    if (decoder_encode(d, &in, j->record, j->arena, j->err)) return true;
    if (data_format_has_schema(format)) explain_invalid_json(j, in.text);
    return false;
}

static bool says_the_same(const struct job *j, const struct decoded *d)
{
    if (slice_is_null(d->text) ||
        (j->given->schema != NULL && strcmp(j->given->schema, d->schema) != 0))
        return false;
    if (!d->is_json) return slice_equal(d->text, json_tree_text(j->given->decoded));
    if (slice_equal(d->text, json_tree_source(j->given->decoded))) return true;
    const struct json_node *tree = json_tree_parse(d->text, j->arena, NULL);
    return tree != NULL && json_tree_compare(tree, j->given->decoded) == 0;
}

/* Whether the line's bytes still decode to what it says. If not, j->err says how to go on. */
static bool is_unedited(const struct job *j)
{
    const char *name = record_part_name(j->part);
    struct decode_input in = { .topic = j->encoding->topic,
                               .record = j->record,
                               .part = j->part,
                               .format = j->given->format };
    struct decoded d;
    decoder_decode(j->encoding->decoder, &in, &d);
    if (d.reason != NULL) {
        err_set(
            j->err,
            "its bytes cannot be compared with \"%s_decoded\": %.300s; to copy only the bytes, omit --decode from the consume command",
            name, d.reason);
        return false;
    }
    if (says_the_same(j, &d)) return true;
    err_set(
        j->err,
        "\"%s_decoded\" differs from its bytes; add --encode to write that member, or remove it to write the bytes",
        name);
    return false;
}

/* For a line of consume --decode. Nothing tells which of its two forms was edited, and a tool may
 * have rounded its numbers on the way, so a difference needs --encode. */
static bool encode_as_line_says(const struct job *j)
{
    const struct input_part *given = j->given;
    if (given->has_bytes && is_unedited(j)) return true;
    if (given->has_bytes && !j->encoding->has_encode_option) return false;
    if (given->format == FORMAT_AUTO ||
        (data_format_has_schema(given->format) && given->schema == NULL)) {
        const char *name = record_part_name(j->part);
        err_set(
            j->err,
            "it must be a string or null, unless --encode, --%s-format or --%s-schema-file says how to encode it",
            name, name);
        return false;
    }
    struct schema_choice schema = schema_choice_parse(given->schema != NULL ? given->schema : "",
                                                      j->encoding->topic, j->part, j->arena);
    return encode_as(j, given->format, &schema);
}

/* For --encode. Keys, and values that name their own format, need not have a subject. */
static enum status find_subject(const struct job *j)
{
    struct part_encoding *o = j->options;
    if (j->part == RECORD_VALUE && j->given->format == FORMAT_AUTO) return STATUS_OK;
    if (o->lacks_subject) return STATUS_NOT_FOUND;
    enum status s =
        schema_choice_resolve(&o->schema, decoder_registry(j->encoding->decoder), j->err);
    o->lacks_subject = s == STATUS_NOT_FOUND;
    return s;
}

/* The schema id that the line brings from its source, or 0. A GUID means the same everywhere. */
static int32_t copied_id(const struct job *j)
{
    struct schema_frame frame;
    if (j->options->format != FORMAT_AUTO) return 0;
    if (j->given->schema != NULL)
        return strchr(j->given->schema, '-') == NULL ? (int32_t)strtol(j->given->schema, NULL, 10)
                                                     : 0;
    if (j->given->decoded != NULL) return 0;
    return schema_frame_parse(j->record, j->part, &frame) == SCHEMA_FRAME_FOUND ? frame.number : 0;
}

static bool encode_part(const struct job *j)
{
    struct record_encoding *e = j->encoding;
    struct part_encoding *o = j->options;
    const struct input_part *given = j->given;
    if (slice_is_null(text_for(j, FORMAT_JSON))) return true;
    int32_t id = copied_id(j);
    bool keeps_bytes = o->format == FORMAT_AUTO && given->decoded == NULL &&
                       (!e->has_encode_option || given->is_undecodable);
    if (keeps_bytes && id <= 0) return true;
    if (e->decoder == NULL && !open_decoder(e)) {
        err_set(j->err, "the schema registry's options are invalid");
        return false;
    }
    struct copied_id copied = { .id = id, .topic = e->topic, .part = j->part };
    if (id > 0 &&
        !copied_ids_admit(&o->copied_ids, e->cli, decoder_registry(e->decoder), copied, j->err))
        return false;
    if (keeps_bytes) return true;
    if (o->has_file && given->has_bytes && data_format_has_schema(given->format) && is_unedited(j))
        return true;
    if (o->format != FORMAT_AUTO) return encode_as(j, o->format, &o->schema);
    enum status s =
        e->has_encode_option && given->schema == NULL ? find_subject(j) : STATUS_NOT_FOUND;
    if (s != STATUS_NOT_FOUND) return s == STATUS_OK && encode_as(j, FORMAT_REGISTRY, &o->schema);
    return given->decoded == NULL || encode_as_line_says(j);
}

bool record_encoding_apply(struct record_encoding *e, struct input_line *line, struct arena *a,
                           struct err *err)
{
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        struct job j = { .encoding = e,
                         .part = part,
                         .options = &e->parts[part],
                         .given = &line->parts[part],
                         .record = &line->record,
                         .arena = a,
                         .err = err };
        if (encode_part(&j)) continue;
        err_wrap(err, "cannot encode the %s", record_part_name(part));
        return false;
    }
    return true;
}
