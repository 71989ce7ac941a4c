#include "controller/cli/commands/records/record_printer.h"

#include <inttypes.h>

#include "common/base/assert.h"
#include "controller/cli/client/decoding.h"
#include "controller/cli/commands/records/record_commands.h"
#include "controller/cli/commands/records/record_search.h"
#include "controller/cli/records/record_view.h"

enum { WARNINGS_MAX = 10 };

static const char *const part_names[] = { [RECORD_KEY] = "key", [RECORD_VALUE] = "value" };

static int open_decoding(struct record_printer *p)
{
    static const char *const options[] = { "key-format", "value-format" };
    const struct args *args = p->cli->args;
    p->is_decoding = args_has(args, "decode") || args_has(args, "registry");
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        bool is_known =
            data_format_parse(args_text(args, options[part], "auto"), &p->decoding.formats[part]);
        ASSERT(is_known); /* the parser has checked the choice */
        p->is_decoding |= args_has(args, options[part]);
    }
    if (!p->is_decoding && !record_search_is_wanted(args)) return CLI_DONE;
    p->decoding.decoder = cli_decoder(p->cli);
    return p->decoding.decoder != NULL ? CLI_DONE : CLI_USAGE;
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
    return open_decoding(p);
}

void record_printer_close(struct record_printer *p)
{
    if (p->undecoded_n > WARNINGS_MAX)
        cli_warn(p->cli, "%" PRId64 " more keys or values could not be decoded",
                 p->undecoded_n - WARNINGS_MAX);
    cli_decoder_free(p->cli, p->decoding.decoder);
}

/* ---- JSON ---- */

static void print_string(struct slice text, FILE *out)
{
    json_t *string = json_stringn((const char *)text.at, text.n);
    json_dumpf(string != NULL ? string : json_null(), out, JSON_ENCODE_ANY);
    json_decref(string);
}

/* Decoded JSON is copied as text, because jansson cannot hold all of its numbers. */
static void print_decoded_members(const char *name, const struct decoded *d, FILE *out)
{
    if (d->reason != NULL) {
        fprintf(out, ",\"%s_error\":", name);
        print_string(slice_of_text(d->reason), out);
    } else if (!slice_is_null(d->text)) {
        fprintf(out, ",\"%s_format\":\"%s\",\"%s_decoded\":", name, data_format_name(d->format),
                name);
        if (d->is_json)
            fwrite(d->text.at, 1, d->text.n, out);
        else
            print_string(d->text, out);
    }
    if (d->schema[0] != '\0') fprintf(out, ",\"%s_schema\":\"%s\"", name, d->schema);
}

static void print_json(struct record_printer *p, const char *topic, int32_t partition,
                       const struct record *record)
{
    FILE *out = p->cli->opts->out;
    json_t *tree = record_tree(topic, partition, record);
    fputc('{', out);
    json_dumpf(tree, out, JSON_COMPACT | JSON_EMBED);
    json_decref(tree);
    for (enum record_part part = RECORD_KEY; p->is_decoding && part <= RECORD_VALUE; part++) {
        struct decoded d;
        record_decode(&p->decoding, topic, record, part, &d);
        print_decoded_members(part_names[part], &d, out);
    }
    fputs("}\n", out);
}

/* ---- text ---- */

static bool prints_part(const struct record_printer *p, enum record_part part)
{
    if (p->format.parts == NULL) return part == RECORD_VALUE || !slice_is_null(p->separator);
    for (const struct record_format_part *f = p->format.parts; f->field != '\0'; f++)
        if (f->field == part_names[part][0]) return true;
    return false;
}

static struct record decoded_record(struct record_printer *p, const char *topic, int32_t partition,
                                    const struct record *record)
{
    struct record shown = *record;
    for (enum record_part part = RECORD_KEY; part <= RECORD_VALUE; part++) {
        struct decoded d;
        if (!prints_part(p, part)) continue;
        record_decode(&p->decoding, topic, record, part, &d);
        if (!slice_is_null(d.text)) *(part == RECORD_KEY ? &shown.key : &shown.value) = d.text;
        if (d.reason != NULL && p->undecoded_n++ < WARNINGS_MAX)
            cli_warn(p->cli, "%s-%d, at offset %" PRId64 ": cannot decode the %s: %s", topic,
                     partition, record->offset, part_names[part], d.reason);
    }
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
                          const struct record *record)
{
    if (p->cli->is_json) {
        print_json(p, topic, partition, record);
        return;
    }
    struct record shown = p->is_decoding ? decoded_record(p, topic, partition, record) : *record;
    if (p->format.parts != NULL)
        record_format_print(&p->format, topic, partition, &shown, p->cli->opts->out);
    else
        print_plain(p, &shown, p->cli->opts->out);
}
