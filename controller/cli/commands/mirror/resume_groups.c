#include "controller/cli/commands/mirror/resume_groups.h"

#include "controller/cli/client/confirm.h"
#include "controller/cli/commands/mirror/mirror_change.h"
#include "controller/cli/commands/mirror/mirror_client.h"
#include "controller/cli/commands/mirror/mirror_view.h"
#include "proto/mirror_selection.h"

enum { POLL_MS = 250 };

static int check_pattern(struct cli *cli, const struct describe_mirrors_mirror *m,
                         struct slice pattern)
{
    bool is_matched = false;
    for (uint32_t i = 0; i < m->groups.n; i++) {
        const struct mirror_group_report *g = &m->groups.at[i];
        if (!mirror_pattern_matches(pattern, g->group_id) ||
            !mirror_selects_group(&m->selection, g->group_id))
            continue;
        if (g->has_local_members)
            return cli_fail(cli, CLI_FAILED,
                            "group %s has members in this cluster; stop them first",
                            arena_text(&cli->arena, g->group_id));
        is_matched = true;
    }
    if (is_matched) return CLI_DONE;
    return cli_fail(cli, CLI_NOT_FOUND, "the mirror has no group that matches '%s'",
                    arena_text(&cli->arena, pattern));
}

static bool are_copied(const struct describe_mirrors_mirror *m, const struct string_array *patterns,
                       struct err *why)
{
    for (uint32_t i = 0; i < m->groups.n; i++) {
        const struct mirror_group_report *g = &m->groups.at[i];
        bool is_diverged = g->conflict == MIRROR_GROUP_CONFLICT_GROUP_DIVERGED;
        if ((g->state == MIRROR_GROUP_STATE_COPYING && !is_diverged) ||
            !mirror_patterns_match(patterns, g->group_id) ||
            !mirror_selects_group(&m->selection, g->group_id))
            continue;
        err_set(why, "group %.*s is %s; the source must have it, and no client may use it here",
                (int)g->group_id.n, g->group_id.n > 0 ? (const char *)g->group_id.at : "",
                is_diverged ? "diverged" : mirror_group_state_text(g->state));
        return false;
    }
    return !mirror_view_is_incomplete(m, why);
}

static int wait_until_copied(struct cli *cli, const char *mirror,
                             const struct string_array *patterns)
{
    uint64_t until_ms = loop_now_ms(&cli->loop) + cli->timeout_ms;
    for (;;) {
        struct describe_mirrors_mirror m;
        struct arena arena;
        struct err why;
        arena_init(&arena, MIRROR_ARENA_BYTES);
        int result = mirror_describe(cli, mirror, MIRROR_GROUPS, &arena, &m);
        bool is_over = result != CLI_DONE || are_copied(&m, patterns, &why);
        arena_close(&arena);
        if (is_over) return result;
        if (loop_now_ms(&cli->loop) >= until_ms)
            return cli_fail(cli, CLI_TIMED_OUT, "the offsets are not copied yet: %s", why.text);
        loop_pause(&cli->loop, POLL_MS);
    }
}

int resume_groups_run(struct cli *cli, const char *mirror)
{
    struct alter_mirror_request q = mirror_request(cli, ALTER_MIRROR_ACTION_RESUME_GROUPS, mirror);
    struct describe_mirrors_mirror m;
    q.groups = mirror_option_list(cli, "group");
    if (q.groups.n == 0) return cli_fail(cli, CLI_USAGE, "--group is empty");
    int result = mirror_describe(cli, mirror, MIRROR_GROUPS, &cli->arena, &m);
    if (result == CLI_DONE && m.is_paused)
        return cli_fail(cli, CLI_FAILED, "mirror %s is paused; resume it first", mirror);
    if (result == CLI_DONE && m.reason != MIRROR_REASON_NONE)
        return cli_fail(
            cli, CLI_FAILED,
            "the source's offsets cannot be read (%s). If the source is lost, set the group's offsets with flotilla group reset after the failover",
            mirror_reason_text(m.reason));
    for (uint32_t i = 0; i < q.groups.n && result == CLI_DONE; i++)
        result = check_pattern(cli, &m, q.groups.at[i]);
    if (result != CLI_DONE) return result;
    q.validate_only = args_has(cli->args, "dry-run");
    if (!q.validate_only &&
        !confirm_pinned(cli, mirror_pin_given(cli),
                        "Replace these groups' offsets here with those of the source?"))
        return CLI_FAILED;
    result = mirror_alter(cli, &q, NULL);
    if (result == CLI_DONE && !q.validate_only) result = wait_until_copied(cli, mirror, &q.groups);
    if (result != CLI_DONE) return result;
    json_t *tree = json_pack("{s:o, s:o}", "mirror", show_text(q.name), "groups",
                             mirror_view_strings(&q.groups));
    if (q.validate_only) return dry_run_done(cli, tree, "copy these groups again");
    return cli_done(cli, tree, "mirror %s: these groups are copied again\n", mirror);
}
