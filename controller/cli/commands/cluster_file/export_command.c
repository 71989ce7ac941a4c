/* flotilla export: prints what a cluster holds as a cluster file. */
#include "controller/cli/commands/cluster_file/export_schemas.h"
#include "controller/cli/commands/cluster_file/export_tree.h"
#include "controller/cli/commands/cluster_file/file_writer.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "proto/mirror_selection.h"

enum { WARNINGS_MAX = 10 };

static int read_selection(struct cli *cli, struct mirror_selection *out)
{
    const struct args *args = cli->args;
    struct string_array patterns = { .at = arena_array(&cli->arena, args->positionals_n,
                                                       sizeof *patterns.at) };
    struct err err;
    for (; patterns.n < args->positionals_n; patterns.n++)
        patterns.at[patterns.n] = slice_of_text(args_positional(args, patterns.n));
    *out = (struct mirror_selection){ patterns, patterns,
                                      .excludes = mirror_option_list(cli, "exclude") };
    if (mirror_selection_check(out, &err) == STATUS_OK) return CLI_DONE;
    return cli_fail(cli, CLI_USAGE, "invalid pattern: %s", err.text);
}

/* What could not be read is left out, with a remark. Returns whether there is any such thing. */
static bool remark_unknown(struct live_cluster *live)
{
    bool is_incomplete = false;
    const char *name;
    json_t *reason;
    for (enum declaration_kind kind = 0; kind < DECLARED_KINDS_N; kind++) {
        if (live->unlisted[kind] != NULL)
            live_cluster_remark(live, kind, "all: %s", live->unlisted[kind]);
        is_incomplete |= live->unlisted[kind] != NULL || json_object_size(live->unknown[kind]) > 0;
        json_object_foreach(live->unknown[kind], name, reason)
        {
            if (kind == DECLARED_QUEUE && json_object_get(live->unknown[DECLARED_TOPIC], name))
                continue;
            live_cluster_remark(live, kind, "%s%s%s", name, name[0] != '\0' ? ": " : "",
                                json_string_value(reason));
        }
    }
    return is_incomplete;
}

static void drop_unknown(const struct live_cluster *live, json_t *tree)
{
    const char *name;
    json_t *reason;
    for (enum declaration_kind kind = 0; kind < DECLARED_KINDS_N; kind++)
        json_object_foreach(live->unknown[kind], name, reason)
            json_object_del(json_object_get(tree, declaration_section(kind)), name);
}

/* `owns` cannot leave names out, so with --exclude the file owns only what it declares. */
static json_t *owns_of(const struct mirror_selection *selection)
{
    json_t *owns = json_array();
    for (uint32_t i = 0; selection->excludes.n == 0 && i < selection->topics.n; i++)
        json_array_append_new(owns, json_stringn((const char *)selection->topics.at[i].at,
                                                 selection->topics.at[i].n));
    return owns;
}

static int print_file(struct cli *cli, const struct live_cluster *live, json_t *tree)
{
    struct text text = { 0 };
    json_t *owns = json_object_get(tree, "owns");
    if (owns != NULL) file_writer_add(&text, "owns", owns);
    for (enum declaration_kind kind = 0; kind < DECLARED_KINDS_N; kind++) {
        const char *key = declaration_section(kind);
        json_t *section = json_object_get(tree, key), *remark;
        for (size_t i = 0; (remark = json_array_get(live->remarks[kind], i)) != NULL; i++)
            text_add(&text, "# left out of %s: %s\n", key, json_string_value(remark));
        if (json_object_size(section) + json_array_size(section) > 0)
            file_writer_add(&text, key, section);
    }
    if (text.n > 0) fwrite(text.at, 1, text.n, cli->opts->out);
    text_close(&text);
    return cli_flush(cli);
}

static void warn_of_remarks(struct cli *cli, const struct live_cluster *live)
{
    size_t n = 0;
    const json_t *remark;
    for (enum declaration_kind kind = 0; kind < DECLARED_KINDS_N; kind++)
        for (size_t i = 0; (remark = json_array_get(live->remarks[kind], i)) != NULL; i++)
            if (n++ < WARNINGS_MAX || cli->is_json)
                cli_warn(cli, "left out of %s: %s", declaration_section(kind),
                         json_string_value(remark));
    if (n > WARNINGS_MAX && !cli->is_json)
        cli_warn(cli, "the file's comments list %zu more", n - WARNINGS_MAX);
}

static int export_cluster(struct cli *cli, struct live_cluster *live,
                          const struct mirror_selection *selection)
{
    const char *directory = args_text(cli->args, "schemas", NULL);
    size_t subjects = json_object_size(live->latest_schemas);
    int result = directory != NULL ? export_schemas(cli, live, directory) : CLI_DONE;
    if (result != CLI_DONE) return result;
    if (directory == NULL && subjects > 0)
        live_cluster_remark(live, DECLARED_SCHEMA,
                            "the text of %zu subject%s, without --schemas DIR", subjects,
                            subjects == 1 ? "" : "s");
    if (selection->topics.n > 0) {
        json_object_clear(live->unknown[DECLARED_CLUSTER]);
        json_array_clear(live->remarks[DECLARED_CLUSTER]);
    }
    json_t *tree = json_object(), *owns = owns_of(selection);
    if (json_array_size(owns) > 0) json_object_set(tree, "owns", owns);
    json_object_update_new(tree, export_tree(live, cli->args->groups, selection));
    drop_unknown(live, tree);
    bool is_incomplete = remark_unknown(live);
    result = cli->is_json ? cli_show(cli, json_incref(tree), NULL) : print_file(cli, live, tree);
    json_decref(tree);
    json_decref(owns);
    warn_of_remarks(cli, live);
    if (result != CLI_DONE || !is_incomplete) return result;
    return cli_fail(cli, CLI_FAILED,
                    "the file is incomplete, because parts of the cluster could not be read");
}

int run_export(struct cli *cli, const struct args *args)
{
    struct mirror_selection selection;
    struct live_cluster live;
    const char *directory = args_text(args, "schemas", NULL);
    if (directory != NULL && (directory[0] == '\0' || cli->opts->relay != NULL))
        return cli_fail(cli, CLI_USAGE, "--schemas needs a directory on the command's own machine");
    int result = read_selection(cli, &selection);
    if (result != CLI_DONE) return result;
    live_cluster_init(&live);
    result = live_cluster_read(cli,
                               (struct live_scope){ .patterns = selection.topics,
                                                    .excludes = selection.excludes },
                               &live);
    if (result == CLI_DONE) result = export_cluster(cli, &live, &selection);
    live_cluster_close(&live);
    return result;
}
