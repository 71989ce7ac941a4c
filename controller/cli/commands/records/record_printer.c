#include "controller/cli/commands/records/record_printer.h"

#include <inttypes.h>

#include "common/base/assert.h"
#include "controller/cli/client/decoding.h"
#include "controller/cli/commands/records/decoded_tree.h"
#include "controller/cli/commands/records/record_commands.h"
#include "controller/cli/commands/records/record_search.h"
#include "controller/cli/records/record_view.h"

enum { WARNINGS_MAX = 10 };

static int read_part_options(struct record_printer *p, enum record_part part)
{
    const char *name = record_part_name(part), *format = cli_part_option(p->cli, part, "format");
    bool has_file = cli_part_option(p->cli, part, "schema-file") != NULL;
    bool is_known = format == NULL || data_format_parse(format, &p->decoding.formats[part]);
    ASSERT(is_known); /* the parser has checked the choice */
    p->is_decoding |= format != NULL || has_file;
    if (has_file && data_format_is_plain(p->decoding.formats[part]))
        return cli_fail(p->cli, CLI_USAGE, "--%s-format %s takes no schema file", name, format);
    if (!has_file && cli_part_option(p->cli, part, "type") != NULL)
        return cli_fail(
            p->cli, CLI_USAGE,
            "--%s-type needs --%s-schema-file; a record with a schema id names its own type", name,
            name);
    return CLI_DONE;
}

static int open_decoding(struct record_printer *p, bool is_searching)
{
    const struct args *args = p->cli->args;
    p->is_decoding =
        args_has(args, "decode") || args_has(args, "registry") || p->cli->opts->relay != NULL;
    if (read_part_options(p, RECORD_KEY) != CLI_DONE ||
        read_part_options(p, RECORD_VALUE) != CLI_DONE)
        return CLI_USAGE;
    if (!p->is_decoding && !is_searching) return CLI_DONE;
    p->decoding.decoder = cli_decoder(p->cli);
    if (p->decoding.decoder == NULL) return CLI_USAGE;
    return cli_decoder_use_files(p->cli, p->decoding.decoder);
}

int record_printer_open(struct record_printer *p, struct cli *cli)
{
    const char *format = record_format_option(cli);
    struct err err;
    *p = (struct record_printer){ .cli = cli, .separator = record_key_separator(cli) };
    if (format != NULL && (cli->is_json || !slice_is_null(p->separator)))
        return cli_fail(cli, CLI_USAGE, "--format cannot be combined with --key or -o json");
    if (format != NULL && !record_format_for_output(format, &cli->arena, &p->format, &err))
        return cli_fail(cli, CLI_USAGE, "invalid --format '%s': %s", format, err.text);
    return open_decoding(p, record_search_is_wanted(cli->args));
}

int record_printer_open_decoding(struct record_printer *p, struct cli *cli)
{
    *p = (struct record_printer){ .cli = cli };
    return open_decoding(p, false);
}

void record_printer_close(struct record_printer *p)
{
    if (p->undecoded_n > WARNINGS_MAX)
        cli_warn(p->cli, "%" PRId64 " more keys or values could not be decoded",
                 p->undecoded_n - WARNINGS_MAX);
    cli_decoder_free(p->cli, p->decoding.decoder);
    text_close(&p->line);
}

/* ---- JSON ---- */

static void add_name(struct text *t, enum record_part part, const char *suffix)
{
    text_put(t, part == RECORD_KEY ? ",\"key" : ",\"value");
    text_put(t, suffix);
}

static void add_member(struct text *t, enum record_part part, const char *suffix, const char *text)
{
    add_name(t, part, suffix);
    record_json_string(t, slice_of_text(text));
}

/* Decoded JSON is copied as text, because jansson cannot hold all of its numbers. */
static void add_decoded_members(struct text *t, enum record_part part, const struct decoded *d)
{
    if (d->reason != NULL) {
        add_member(t, part, "_error\":", d->reason);
    } else if (!slice_is_null(d->text)) {
        add_member(t, part, "_format\":", data_format_name(d->format));
        add_name(t, part, "_decoded\":");
        if (d->is_json)
            text_append(t, d->text.at, d->text.n);
        else
            record_json_string(t, d->text);
    }
    if (d->schema[0] != '\0') add_member(t, part, "_schema\":", d->schema);
    if (d->type != NULL) add_member(t, part, "_type\":", d->type);
}

/* Prints the line so far, the members that decoding the record adds, and `end`. */
static void finish_object(struct record_printer *p, const char *topic, const struct record *record,
                          const char *end, FILE *out)
{
    bool is_console = p->cli->opts->relay != NULL;
    for (enum record_part part = RECORD_KEY; p->is_decoding && !is_console && part <= RECORD_VALUE;
         part++) {
        struct decoded d;
        record_decode(&p->decoding, topic, record, part, &d);
        add_decoded_members(&p->line, part, &d);
    }
    text_put(&p->line, end);
    fwrite(p->line.at, 1, p->line.n, out);
    p->line.n = 0;
}

json_t *record_printer_tree(struct record_printer *p, const char *topic, int32_t partition,
                            const struct record *record)
{
    if (p->cli->opts->relay == NULL) return record_tree(topic, partition, record);
    if (p->page_until_ms == 0)
        p->page_until_ms = loop_now_ms(&p->cli->loop) + DECODED_TREE_PAGE_MS_MAX;
    struct decoded_tree_opts opts = { .decoding = &p->decoding,
                                      .loop = &p->cli->loop,
                                      .until_ms = p->page_until_ms };
    return decoded_tree(&opts, topic, partition, record);
}

static void begin_object(json_t *take_tree, FILE *out)
{
    fputc('{', out);
    json_dumpf(take_tree, out, JSON_COMPACT | JSON_EMBED);
    json_decref(take_tree);
}

void record_printer_print_tree(struct record_printer *p, json_t *take_tree, const char *topic,
                               const struct record *record, FILE *out)
{
    begin_object(take_tree, out);
    finish_object(p, topic, record, "}", out);
}

int record_printer_show(struct record_printer *p, json_t *take_tree, const char *name,
                        const char *json)
{
    if (!p->is_decoding) {
        json_object_set_new(take_tree, name,
                            json_loads(json, JSON_DECODE_ANY | JSON_ALLOW_NUL, NULL));
        return cli_show(p->cli, take_tree, NULL);
    }
    begin_object(take_tree, p->cli->opts->out);
    fprintf(p->cli->opts->out, ",\"%s\":%s}\n", name, json);
    return cli_flush(p->cli);
}

/* ---- text ---- */

static bool prints_part(const struct record_printer *p, enum record_part part)
{
    if (p->format.parts == NULL) return part == RECORD_VALUE || !slice_is_null(p->separator);
    for (const struct record_format_part *f = p->format.parts; f->field != '\0'; f++)
        if (f->field == record_part_name(part)[0]) return true;
    return false;
}

static void decode_part(struct record_printer *p, const char *topic, int32_t partition,
                        const struct record *record, enum record_part part, struct record *shown)
{
    struct decoded d;
    if (!p->is_decoding) return;
    record_decode(&p->decoding, topic, record, part, &d);
    if (!slice_is_null(d.text)) *(part == RECORD_KEY ? &shown->key : &shown->value) = d.text;
    if (d.reason != NULL && p->undecoded_n++ < WARNINGS_MAX)
        cli_warn(p->cli, "%s-%d, at offset %" PRId64 ": cannot decode the %s: %s", topic, partition,
                 record->offset, record_part_name(part), d.reason);
}

struct record record_printer_decode(struct record_printer *p, const char *topic, int32_t partition,
                                    const struct record *record)
{
    struct record shown = *record;
    decode_part(p, topic, partition, record, RECORD_KEY, &shown);
    decode_part(p, topic, partition, record, RECORD_VALUE, &shown);
    return shown;
}

static void print_plain(const struct record_printer *p, const struct record *r, FILE *out)
{
    if (!slice_is_null(p->separator)) {
        if (r->key.n > 0) fwrite(r->key.at, 1, r->key.n, out);
        fwrite(p->separator.at, 1, p->separator.n, out);
    }
    if (r->value.n > 0) fwrite(r->value.at, 1, r->value.n, out);
    fputc('\n', out);
}

void record_printer_print(struct record_printer *p, const char *topic, int32_t partition,
                          const struct record *record, FILE *out)
{
    if (p->cli->is_json) {
        record_json_open(&p->line, topic, partition, record);
        finish_object(p, topic, record, "}\n", out);
        return;
    }
    struct record shown = *record;
    for (enum record_part part = RECORD_KEY; p->is_decoding && part <= RECORD_VALUE; part++)
        if (prints_part(p, part)) decode_part(p, topic, partition, record, part, &shown);
    if (p->format.parts != NULL)
        record_format_print(&p->format, topic, partition, &shown, out);
    else
        print_plain(p, &shown, out);
}
