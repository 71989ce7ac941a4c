/* flotilla diff and flotilla apply:
 *
 * 1. Read the files, and then what the cluster has of their objects.
 * 2. Compare the two, which gives the plan.
 * 3. Check its steps with their dry runs, and print it.
 * 4. For apply, run the steps, unless the plan has an error or an unknown. */
#include "common/base/assert.h"
#include "controller/cli/commands/cluster_file/compare.h"
#include "controller/cli/commands/cluster_file/created_list.h"
#include "controller/cli/commands/cluster_file/file_reader.h"
#include "controller/cli/commands/cluster_file/live_passwords.h"
#include "controller/cli/commands/cluster_file/plan_outcome.h"
#include "controller/cli/commands/cluster_file/plan_run.h"
#include "controller/cli/commands/cluster_file/plan_view.h"
#include "controller/cli/commands/security/acl_commands.h"

struct session {
    struct declarations files, previous;
    struct live_cluster live;
    struct plan plan;
    json_t *created; /* as it was read; may be NULL */
};

static int read_files(struct cli *cli, struct session *s)
{
    const struct args *args = cli->args;
    const char *previous[ARGS_OPTIONS_MAX + 1];
    size_t previous_n = 0;
    struct err err;
    while ((previous[previous_n] = args_repeated(args, "previous", previous_n)) != NULL)
        previous_n++;
    if (cluster_files_read(cli, args->groups, args->positionals, args->positionals_n, &s->files,
                           &err) != STATUS_OK ||
        (previous_n > 0 && cluster_files_read(cli, args->groups, previous, previous_n, &s->previous,
                                              &err) != STATUS_OK))
        return cli_fail(cli, CLI_USAGE, "%s", err.text);
    declarations_add_dropped(&s->files, &s->previous);
    const char *created = args_text(args, "created", NULL);
    return created != NULL ? created_list_read(cli, created, &s->created) : CLI_DONE;
}

static void report(struct cli *cli, const struct plan *plan, enum remark_kind kind,
                   const char *prefix)
{
    for (size_t i = 0; i < plan->remarks[kind].n; i++) {
        const struct plan_remark *r = &plan->remarks[kind].at[i];
        if (r->place.file != NULL)
            cli_fail(cli, CLI_FAILED, "%s%s:%u: %s", prefix, r->place.file, r->place.line, r->text);
        else
            cli_fail(cli, CLI_FAILED, "%s%s", prefix, r->text);
    }
}

/* Files that turn authorization on need a step before their ACLs, if the cluster refuses those now. */
static int probe_authorizer(struct cli *cli, struct session *s)
{
    const struct declaration *cluster = declarations_find(&s->files, DECLARED_CLUSTER, "");
    bool is_disabled = false;
    if (cluster == NULL || declared_find(&cluster->settings, AUTHORIZATION) == NULL)
        return CLI_DONE;
    int failed = acl_commands_ask_if_disabled(cli, &is_disabled);
    s->live.has_authorizer &= !is_disabled;
    return failed;
}

/* A standby cannot set the password of a copy, and --created must know whether one is replaced. */
static int read_passwords(struct cli *cli, struct session *s, enum plan_purpose purpose)
{
    bool sets = purpose == PLAN_TO_APPLY && args_has(cli->args, "set-passwords");
    if (!args_has(cli->args, "created") && !(sets && s->live.mirrors.n > 0)) return CLI_DONE;
    return live_passwords_read(cli,
                               (struct live_scope){ .files = &s->files, .previous = &s->previous },
                               sets ? LIVE_PASSWORDS_COMPARED : LIVE_PASSWORDS_STAMPED, &s->live);
}

/* Steps 1 to 3, without reading the files and printing the plan. */
static int make_plan(struct cli *cli, struct session *s, enum plan_purpose purpose)
{
    enum cli_exit exit = CLI_DONE;
    json_t *schema_checks = NULL;
    /* The steps share these connections. */
    if (cli_controllers(cli) == NULL) return CLI_USAGE;
    if (cli_brokers(cli, &exit) == NULL) return (int)exit;
    int failed =
        live_cluster_read(cli, (struct live_scope){ .files = &s->files, .previous = &s->previous },
                          &s->live);
    if (failed == CLI_DONE) failed = probe_authorizer(cli, s);
    if (failed == CLI_DONE) failed = read_passwords(cli, s, purpose);
    if (failed == CLI_DONE) failed = plan_check_schemas(cli, &s->files, &s->plan, &schema_checks);
    if (failed == CLI_DONE)
        compare_cluster(&(struct compare_input){ .groups = cli->args->groups,
                                                 .files = &s->files,
                                                 .previous = &s->previous,
                                                 .live = &s->live,
                                                 .schema_checks = schema_checks,
                                                 .prunes = args_has(cli->args, "prune"),
                                                 .sets_passwords =
                                                     args_has(cli->args, "set-passwords"),
                                                 .is_review = purpose == PLAN_TO_SHOW,
                                                 .deletes_users =
                                                     args_has(cli->args, "delete-users"),
                                                 .lists_created = args_has(cli->args, "created"),
                                                 .created = s->created },
                        &s->plan);
    json_decref(schema_checks);
    if (failed != CLI_DONE) return failed;
    if (s->plan.remarks[REMARK_ERROR].n > 0) {
        report(cli, &s->plan, REMARK_ERROR, "");
        return CLI_USAGE;
    }
    /* A restoring cluster refuses every dry run. */
    failed = s->live.restore == NULL ? plan_check(cli, &s->plan, purpose) : CLI_DONE;
    if (failed == CLI_DONE && s->plan.remarks[REMARK_ERROR].n == 0)
        plan_outcome_check(cli, &s->files, &s->plan);
    plan_list_spent_accepts(&s->plan, &s->files);
    return failed;
}

/* An overlapping run can create an object between the reading and the dry runs. */
static int make_current_plan(struct cli *cli, struct session *s, enum plan_purpose purpose)
{
    enum { ATTEMPTS = 3 };
    for (int attempt = 1;; attempt++) {
        int failed = make_plan(cli, s, purpose);
        if (failed != CLI_DONE || !s->plan.may_be_outdated || attempt == ATTEMPTS) return failed;
        plan_close(&s->plan);
        live_cluster_close(&s->live);
        live_cluster_init(&s->live);
        plan_init(&s->plan);
    }
}

/* An Allow in the plan may be the one that reveals an unknown object, and the unknown blocks it. */
static void advise_on_unknowns(struct cli *cli, const struct plan *plan)
{
    bool adds_allows = false;
    for (size_t i = 0; i < plan->steps.n; i++)
        adds_allows |= plan->steps.at[i].phase == PHASE_ADD_ALLOWS;
    if (adds_allows)
        cli_fail(cli, CLI_FAILED,
                 "if the files' own ACLs grant the missing permission, apply those first, in a "
                 "file without the unknown objects");
}

static int judge(struct cli *cli, const struct plan *plan)
{
    if (plan->remarks[REMARK_ERROR].n > 0 || plan_count_blocked(plan) > 0)
        return cli_fail(cli, CLI_FAILED, "flotilla apply would refuse this plan");
    if (plan->remarks[REMARK_UNKNOWN].n > 0) {
        advise_on_unknowns(cli, plan);
        return cli_fail(cli, CLI_FAILED,
                        "the plan may be incomplete, so flotilla apply would refuse it");
    }
    if (args_has(cli->args, "check") && plan->steps.n > 0)
        return cli_fail(cli, CLI_FAILED, "the cluster differs from the files");
    return CLI_DONE;
}

static int apply_and_list(struct cli *cli, struct plan *plan)
{
    const char *path = args_text(cli->args, "created", NULL), *key;
    int failed = path != NULL ? created_list_write(cli, path, plan->created) : CLI_DONE;
    if (failed == CLI_DONE) failed = plan_apply(cli, plan);
    if (failed != CLI_DONE || path == NULL || !plan->has_begun) return failed;
    json_t *unused;
    json_object_foreach(plan->uncreated, key, unused) json_object_del(plan->created, key);
    return created_list_write(cli, path, plan->created);
}

static int apply(struct cli *cli, struct plan *plan)
{
    if (plan->remarks[REMARK_ERROR].n > 0)
        return cli_fail(cli, CLI_FAILED, "nothing was changed, because a step would fail");
    report(cli, plan, REMARK_UNKNOWN, "");
    if (plan->remarks[REMARK_UNKNOWN].n > 0) {
        advise_on_unknowns(cli, plan);
        return cli_fail(cli, CLI_FAILED, "nothing was changed, because the plan may be incomplete");
    }
    report(cli, plan, REMARK_MISMATCH, "warning: ");
    int failed = apply_and_list(cli, plan);
    size_t done_n = 0;
    for (size_t i = 0; i < plan->steps.n; i++) done_n += plan->steps.at[i].is_done;
    if (failed == CLI_DONE && (cli->is_json || done_n == 0)) return CLI_DONE;
    if (failed == CLI_DONE)
        return cli_done(cli, NULL, "Applied %zu step%s.\n", done_n, done_n == 1 ? "" : "s");
    if (!plan->has_begun) return failed;
    cli_fail(cli, CLI_FAILED,
             "stopped after %zu of %zu steps. The following ones failed or have not run, and the "
             "next flotilla apply continues with them:",
             done_n, plan->steps.n);
    char *remaining = plan_view_remaining(plan);
    fputs(remaining, cli->opts->err);
    free(remaining);
    return failed;
}

static int run(struct cli *cli, enum plan_purpose purpose)
{
    struct session s = { .created = NULL };
    declarations_init(&s.files);
    declarations_init(&s.previous);
    live_cluster_init(&s.live);
    plan_init(&s.plan);
    int result = read_files(cli, &s);
    if (result == CLI_DONE) result = make_current_plan(cli, &s, purpose);
    if (result == CLI_DONE && !cli->is_json) result = cli_print(cli, plan_view_text(&s.plan));
    if (result == CLI_DONE) {
        report(cli, &s.plan, REMARK_ERROR, "");
        result = purpose == PLAN_TO_APPLY ? apply(cli, &s.plan) : judge(cli, &s.plan);
        if (result == CLI_DONE && args_has(cli->args, "check") &&
            s.plan.remarks[REMARK_MISMATCH].n > 0)
            result = cli_fail(cli, CLI_FAILED, "the cluster differs from the files");
        int shown = cli->is_json ? cli_show(cli, plan_view_tree(&s.plan), NULL) : CLI_DONE;
        if (result == CLI_DONE) result = shown;
    }
    json_decref(s.created);
    plan_close(&s.plan);
    live_cluster_close(&s.live);
    declarations_close(&s.previous);
    declarations_close(&s.files);
    return result;
}

int run_diff(struct cli *cli, const struct args *args)
{
    return run(cli, PLAN_TO_SHOW);
}

int run_apply(struct cli *cli, const struct args *args)
{
    return run(cli, PLAN_TO_APPLY);
}
