#include "controller/cli/commands/mirror/mirror_change.h"

#include "common/base/assert.h"
#include "controller/cli/client/confirm.h"
#include "controller/cli/commands/mirror/mirror_view.h"

const char *mirror_name_given(const struct cli *cli)
{
    return args_positional(cli->args, 0);
}

static int identify_mirror(struct cli *cli, const struct pin *pin, json_t **id)
{
    struct describe_mirrors_mirror mirror;
    int failed = mirror_describe(cli, pin->name, MIRROR_TOPICS, &cli->arena, &mirror);
    if (failed == CLI_DONE) *id = json_integer(mirror.created_ms);
    return failed;
}

const struct pin_kind mirror_pin_kind = { "mirror", "was deleted and created again",
                                          identify_mirror };

const struct pin *mirror_pin_given(struct cli *cli)
{
    struct pin *pin = arena_alloc(&cli->arena, sizeof *pin);
    ASSERT(pin != NULL);
    *pin = (struct pin){ &mirror_pin_kind, mirror_name_given(cli) };
    return pin;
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

static json_t *tree_of(const struct cli *cli, const struct string_array *changed)
{
    return json_pack("{s:o, s:o}", "mirror", show_text(slice_of_text(mirror_name_given(cli))),
                     "topics", mirror_view_strings(changed));
}

/* The pause of a whole mirror is a state of the mirror, and changes none of its topics. */
static bool is_whole_pause_or_resume(const struct alter_mirror_request *q)
{
    return q->topics.n == 0 && q->repair == ALTER_MIRROR_REPAIR_NONE &&
           (q->action == ALTER_MIRROR_ACTION_PAUSE || q->action == ALTER_MIRROR_ACTION_RESUME);
}

int mirror_change_show(struct cli *cli, const struct string_array *changed, const char *effect)
{
    return cli_done(cli, tree_of(cli, changed), "mirror %s: %u topic%s %s\n",
                    mirror_name_given(cli), changed->n, changed->n == 1 ? "" : "s", effect);
}

int mirror_change_run(struct cli *cli, const struct alter_mirror_request *q, const char *effect)
{
    struct string_array changed;
    int result = mirror_alter(cli, q, &changed);
    if (result != CLI_DONE) return result;
    if (!is_whole_pause_or_resume(q)) return mirror_change_show(cli, &changed, effect);
    return cli_done(cli, tree_of(cli, &changed), "mirror %s: %s\n", mirror_name_given(cli), effect);
}

int mirror_change_preview(struct cli *cli, const struct alter_mirror_request *q, const char *verb,
                          json_t *take_tree)
{
    struct string_array changed;
    struct text names = { 0 };
    int result = mirror_alter(cli, q, &changed);
    if (result != CLI_DONE) {
        json_decref(take_tree);
        return result;
    }
    json_t *tree = take_tree != NULL ? take_tree : json_object();
    json_object_set_new(tree, "mirror", show_text(q->name));
    json_object_set_new(tree, "topics", mirror_view_strings(&changed));
    if (changed.n == 0 && is_whole_pause_or_resume(q))
        return dry_run_done(cli, tree, "%s mirror %s", verb, mirror_name_given(cli));
    for (uint32_t i = 0; i < changed.n; i++)
        text_add(&names, "%s %.*s", i == 0 ? ":" : ",", (int)changed.at[i].n,
                 (const char *)changed.at[i].at);
    char *list = text_take(&names);
    result = dry_run_done(cli, tree, "%s %u topic%s%s", verb, changed.n, changed.n == 1 ? "" : "s",
                          list);
    free(list);
    return result;
}
