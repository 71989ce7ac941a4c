#include "controller/cli/commands/mirror/mirror_change.h"

#include "controller/cli/client/confirm.h"
#include "controller/cli/commands/mirror/mirror_view.h"

const char *mirror_name_given(const struct cli *cli)
{
    return args_positional(cli->args, 0);
}

struct alter_mirror_request mirror_request_given(struct cli *cli, enum alter_mirror_action action)
{
    const struct args *args = cli->args;
    struct alter_mirror_request q = mirror_request(cli, action, mirror_name_given(cli));
    q.validate_only = args_has_option(args, "dry-run") && args_has(args, "dry-run");
    q.topics.at = arena_array(&cli->arena, args->positionals_n, sizeof *q.topics.at);
    for (size_t i = 1; i < args->positionals_n; i++)
        q.topics.at[q.topics.n++] = slice_of_text(args_positional(args, i));
    return q;
}

int mirror_change_show(struct cli *cli, const struct string_array *changed, const char *effect)
{
    json_t *tree =
        json_pack("{s:o, s:o}", "mirror", show_text(slice_of_text(mirror_name_given(cli))),
                  "topics", mirror_view_strings(changed));
    return cli_done(cli, tree, "mirror %s: %u topic%s %s\n", mirror_name_given(cli), changed->n,
                    changed->n == 1 ? "" : "s", effect);
}

int mirror_change_run(struct cli *cli, const struct alter_mirror_request *q, const char *effect)
{
    struct string_array changed;
    int result = mirror_alter(cli, q, &changed);
    return result != CLI_DONE ? result : mirror_change_show(cli, &changed, effect);
}

int mirror_change_preview(struct cli *cli, const struct alter_mirror_request *q, const char *verb,
                          json_t *take_tree)
{
    struct string_array changed;
    struct config_text names = { 0 };
    int result = mirror_alter(cli, q, &changed);
    if (result != CLI_DONE) {
        json_decref(take_tree);
        return result;
    }
    json_t *tree = take_tree != NULL ? take_tree : json_object();
    json_object_set_new(tree, "mirror", show_text(q->name));
    json_object_set_new(tree, "topics", mirror_view_strings(&changed));
    for (uint32_t i = 0; i < changed.n; i++)
        config_text_add(&names, "%s %.*s", i == 0 ? ":" : ",", (int)changed.at[i].n,
                        (const char *)changed.at[i].at);
    char *list = config_text_take(&names);
    result = dry_run_done(cli, tree, "%s %u topic%s%s", verb, changed.n, changed.n == 1 ? "" : "s",
                          list);
    free(list);
    return result;
}
