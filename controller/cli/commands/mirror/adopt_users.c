#include "controller/cli/commands/mirror/adopt_users.h"

#include "controller/cli/client/confirm.h"
#include "controller/cli/commands/mirror/mirror_change.h"
#include "controller/cli/commands/mirror/mirror_view.h"

static const char *list_of(struct cli *cli, const struct string_array *users)
{
    struct text names = { 0 };
    for (uint32_t i = 0; i < users->n; i++)
        text_add(&names, "%s%s", i == 0 ? "" : ", ", arena_text(&cli->arena, users->at[i]));
    char *text = text_take(&names);
    const char *list = arena_printf(&cli->arena, "%s", text);
    free(text);
    return list;
}

int adopt_users_run(struct cli *cli)
{
    struct alter_mirror_request q = mirror_request_given(cli, ALTER_MIRROR_ACTION_ADOPT_USERS);
    struct string_array users = { 0 };
    bool is_dry_run = q.validate_only;
    q.users = mirror_option_list(cli, "adopt-user");
    if (q.users.n == 0) return cli_fail(cli, CLI_USAGE, "--adopt-user is empty");
    q.validate_only = true;
    int result = mirror_alter(cli, &q, &users);
    if (result == CLI_DONE && !is_dry_run) {
        if (!confirm_pinned(
                cli, mirror_pin_given(cli),
                "Replace the passwords and access keys of these users with the source's: %s?",
                list_of(cli, &users)))
            return CLI_FAILED;
        q.validate_only = false;
        result = mirror_alter(cli, &q, &users);
    }
    if (result != CLI_DONE) return result;
    json_t *tree =
        json_pack("{s:o, s:o}", "mirror", show_text(q.name), "users", mirror_view_strings(&users));
    if (is_dry_run)
        return dry_run_done(cli, tree, "copy these users from the source: %s",
                            list_of(cli, &users));
    return cli_done(cli, tree, "mirror %s: these users now follow the source: %s\n",
                    mirror_name_given(cli), list_of(cli, &users));
}
