/* Connects one step of the return to either cluster. The command's connection options name the
 * standby. The primary's profile brings its own credentials, and its addresses use the standby's. */
#include "common/base/assert.h"
#include "controller/cli/client/cluster_sources.h"
#include "controller/cli/client/profiles.h"
#include "controller/cli/commands/mirror/return_impl.h"

struct session {
    struct args args;
    struct mirror_return *r;
    enum return_side side;
    return_step step;
};

static int run_step(struct cli *cli, const struct args *args)
{
    const struct session *s = CONTAINER_OF(args, struct session, args);
    int result = CLI_DONE;
    if (s->side == ON_STANDBY)
        cli->cluster = s->r->cli->cluster;
    else
        result = cluster_sources_select(cli, NULL);
    if (result != CLI_DONE) return result;
    bool needs_controllers = s->side == ON_STANDBY || s->r->primary != NULL;
    if (needs_controllers && cli_controllers(cli) == NULL) return CLI_USAGE;
    result = s->step(s->r, cli);
    cli_progress(cli, NULL);
    return result;
}

static void drop_option(struct args *args, const char *name)
{
    size_t kept = 0;
    for (size_t i = 0; i < args->options_n; i++)
        if (strcmp(args->options[i].option->name, name) != 0)
            args->options[kept++] = args->options[i];
    args->options_n = kept;
}

static void drop_variable(char **environment, const char *name)
{
    size_t n = strlen(name), kept = 0;
    for (size_t i = 0; environment[i] != NULL; i++)
        if (strncmp(environment[i], name, n) != 0 || environment[i][n] != '=')
            environment[kept++] = environment[i];
    environment[kept] = NULL;
}

static void aim_at_primary(struct mirror_return *r, struct args *args, struct cli_opts *opts)
{
    struct arena *a = &r->arena;
    const char *to = r->primary != NULL ? r->primary : arena_text(a, r->forward.bootstrap);
    const char *addresses = r->primary != NULL ? "controllers" : "bootstrap";
    bool is_profile = r->primary != NULL && strchr(to, ':') == NULL;
    size_t n = 0;
    while (opts->environment != NULL && opts->environment[n] != NULL) n++;
    char **environment = (char **)arena_array(a, n + 1, sizeof *environment);
    ASSERT(environment != NULL);
    for (size_t i = 0; i < n; i++) environment[i] = opts->environment[i];
    opts->environment = environment;
    drop_option(args, "to");
    drop_option(args, "primary");
    drop_option(args, "profile");
    drop_variable(environment, "FLOTILLA_PROFILE");
    for (const struct profile_setting *s = profile_settings; s->option != NULL; s++) {
        if (!is_profile && strcmp(s->option, "controllers") != 0 &&
            strcmp(s->option, "bootstrap") != 0)
            continue;
        drop_option(args, s->option);
        drop_variable(environment, s->variable);
    }
    const struct option *option =
        option_find(args->command, slice_of_text(is_profile ? "profile" : addresses));
    args->options[args->options_n++] = (struct args_option){ .option = option, .text = to };
}

int return_session(struct mirror_return *r, enum return_side side, return_step step)
{
    struct session s = { *r->cli->args, r, side, step };
    struct command command = *s.args.command;
    struct cli_opts opts = *r->cli->opts;
    command.run = run_step;
    s.args.command = &command;
    if (side == ON_PRIMARY) aim_at_primary(r, &s.args, &opts);
    return cli_run(&opts, &s.args);
}
