#include "controller/cli/client/cluster_sources.h"

#include <string.h>

#include "common/base/assert.h"
#include "controller/cli/client/command_config.h"
#include "controller/cli/client/profiles.h"

struct sources {
    struct cluster_source at[CLUSTER_FROM_DEFAULT];
    struct cluster_source *profile; /* one of `at`; NULL if no profile applies */
};

/* The environment's password file stays, for a profile that names only a user. So does its source of
 * AWS credentials, which a properties file cannot name. */
static bool is_replaced(const char *assignment)
{
    for (const struct profile_setting *s = profile_settings; s->option != NULL; s++) {
        size_t n = strlen(s->variable);
        if (strncmp(assignment, s->variable, n) == 0 && assignment[n] == '=')
            return strcmp(s->option, "password-file") != 0 &&
                   strcmp(s->option, "aws-credentials") != 0;
    }
    return false;
}

/* `name` is "" for one that is not in the file. */
static void use_profile(struct cli *cli, const char *name, const json_t *profile)
{
    char *const *inherited = cli->opts->environment;
    size_t inherited_n = 0, n = 0;
    while (inherited[inherited_n] != NULL) inherited_n++;
    char **environment =
        arena_array(&cli->arena, json_object_size(profile) + inherited_n + 2, sizeof(char *));
    struct cli_opts *opts = arena_alloc(&cli->arena, sizeof *opts);
    ASSERT(environment != NULL && opts != NULL);
    environment[n++] = arena_printf(&cli->arena, "FLOTILLA_PROFILE=%s", name);
    for (const struct profile_setting *s = profile_settings; s->option != NULL; s++) {
        const char *value = json_string_value(json_object_get(profile, s->option));
        if (value != NULL)
            environment[n++] = arena_printf(&cli->arena, "%s=%s", s->variable, value);
    }
    for (size_t i = 0; i < inherited_n; i++)
        if (!is_replaced(inherited[i])) environment[n++] = inherited[i];
    *opts = *cli->opts;
    opts->environment = environment;
    cli->opts = opts;
}

static bool has_address(const struct sources *s)
{
    return cluster_choose(s->at).origin != CLUSTER_FROM_DEFAULT;
}

static struct cluster_source source_of_variables(const struct cli *cli)
{
    struct cluster_source s = { .controllers = cli_variable(cli, "FLOTILLA_CONTROLLERS"),
                                .bootstrap = cli_variable(cli, "FLOTILLA_BOOTSTRAP") };
    if (s.bootstrap != NULL) s.label = "FLOTILLA_BOOTSTRAP";
    if (s.controllers != NULL) s.label = "FLOTILLA_CONTROLLERS";
    return s;
}

/* In a script, an empty name comes from a variable that was not set. The command must not reach the
 * default cluster instead, nor, for --profile, one that is left in the environment. */
static int check_empty_name(struct cli *cli, bool names_cluster)
{
    const struct args *args = cli->args;
    if (args_has(args, "controllers") || args_has(args, "bootstrap") ||
        args_has(args, "command-config"))
        return CLI_DONE;
    if (args_has(args, "profile"))
        return cli_fail(cli, CLI_USAGE,
                        "--profile is empty; name a profile, or pass --bootstrap or --controllers");
    if (names_cluster) return CLI_DONE;
    json_t *file = profiles_load(cli);
    if (file == NULL) return CLI_USAGE;
    bool has_profiles = json_object_size(json_object_get(file, "profiles")) > 0;
    json_decref(file);
    return has_profiles
               ? cli_fail(cli, CLI_USAGE, "FLOTILLA_PROFILE is empty; name a profile, or unset it")
               : CLI_DONE;
}

static int read_profile(struct cli *cli, struct sources *s)
{
    const char *name = args_text(cli->args, "profile", cli_variable(cli, "FLOTILLA_PROFILE"));
    bool names_cluster = has_address(s) || args_has(cli->args, "command-config") ||
                         s->at[CLUSTER_FROM_FILE_VARIABLE].label != NULL;
    if (name != NULL && name[0] == '\0') return check_empty_name(cli, names_cluster);
    if (name == NULL && names_cluster) return CLI_DONE;
    json_t *file = profiles_load(cli);
    if (file == NULL) return CLI_USAGE;
    enum cluster_origin origin = name != NULL ? CLUSTER_FROM_PROFILE : CLUSTER_FROM_CURRENT_PROFILE;
    if (name == NULL) name = json_string_value(json_object_get(file, "current"));
    const json_t *profile = json_object_get(json_object_get(file, "profiles"), name);
    int result = CLI_DONE;
    if (profile != NULL) {
        use_profile(cli, name, profile);
        s->profile = &s->at[origin];
        *s->profile = source_of_variables(cli);
        s->profile->label = arena_printf(&cli->arena, "profile %s", name);
        bool is_inherited = origin == CLUSTER_FROM_PROFILE && !args_has(cli->args, "profile");
        if (is_inherited)
            s->profile->label = arena_printf(&cli->arena, "FLOTILLA_PROFILE=%s", name);
    } else if (name != NULL) {
        result =
            cli_fail(cli, CLI_USAGE, "no profile is named %s; see flotilla profile list", name);
    }
    json_decref(file);
    return result;
}

/* A profile may pair its own properties file with other addresses. It never borrows the addresses of
 * the environment, which could send its credentials to another cluster. */
static int read_properties(struct cli *cli, struct sources *s)
{
    const struct client_properties *file;
    const char *path =
        args_text(cli->args, "command-config", cli_variable(cli, "FLOTILLA_COMMAND_CONFIG"));
    if (!command_config_get(cli, &file)) return CLI_USAGE;
    bool is_option = args_has(cli->args, "command-config"),
         is_paired = s->profile != NULL && !is_option;
    bool has_other_address = cluster_choose(s->at).origin == CLUSTER_FROM_OPTIONS ||
                             source_of_variables(cli).label != NULL;
    if (file == NULL && !has_other_address && (is_option || is_paired))
        return cli_fail(cli, CLI_USAGE, "--command-config is empty; name a properties file");
    if (file == NULL || ((file->bootstrap == NULL || is_paired) && has_other_address))
        return CLI_DONE;
    if (file->bootstrap == NULL)
        return cli_fail(cli, CLI_USAGE, "%s has no bootstrap.servers; pass --bootstrap HOST:PORT",
                        path);
    struct cluster_source *source =
        is_paired ? s->profile
                  : &s->at[is_option ? CLUSTER_FROM_FILE_OPTION : CLUSTER_FROM_FILE_VARIABLE];
    source->bootstrap = file->bootstrap;
    if (is_option) source->label = "--command-config";
    json_t *settings = json_object();
    json_object_set_new(settings, "command-config", json_string_nocheck(path));
    use_profile(cli, is_paired ? cli_variable(cli, "FLOTILLA_PROFILE") : "", settings);
    json_decref(settings);
    return CLI_DONE;
}

int cluster_sources_select(struct cli *cli, bool (*may_read_files)(const struct cli *cli))
{
    const char *path = cli_variable(cli, "FLOTILLA_COMMAND_CONFIG");
    struct sources s = { 0 };
    s.at[CLUSTER_FROM_OPTIONS] =
        (struct cluster_source){ "the command line", args_text(cli->args, "controllers", NULL),
                                 args_text(cli->args, "bootstrap", NULL) };
    s.at[CLUSTER_FROM_VARIABLES] = source_of_variables(cli);
    if (path != NULL && path[0] != '\0')
        s.at[CLUSTER_FROM_FILE_VARIABLE].label = "FLOTILLA_COMMAND_CONFIG";
    int result = read_profile(cli, &s);
    if (result == CLI_DONE && may_read_files != NULL && !may_read_files(cli)) return CLI_FAILED;
    if (result == CLI_DONE) result = read_properties(cli, &s);
    if (result != CLI_DONE) return result;
    struct cluster_choice c = cli->cluster = cluster_choose(s.at);
    if (c.overruled != NULL)
        cli_warn(cli, "using %s from %s, which takes precedence over %s",
                 c.controllers != NULL ? c.controllers : c.bootstrap, c.label, c.overruled);
    return CLI_DONE;
}
