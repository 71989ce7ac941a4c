#include "controller/cli/client/profiles.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "common/base/assert.h"
#include "common/env/small_file.h"
#include "controller/cli/client/command_config.h"
#include "controller/cli/files/output_file.h"

const struct profile_setting profile_settings[] = {
    { "bootstrap", "FLOTILLA_BOOTSTRAP", .is_path = false },
    { "controllers", "FLOTILLA_CONTROLLERS", .is_path = false },
    { "certs", "FLOTILLA_CERTS", .is_path = true },
    { "ca", "FLOTILLA_CA", .is_path = true },
    { "user", "FLOTILLA_USER", .is_path = false },
    { "password-file", "FLOTILLA_PASSWORD_FILE", .is_path = true },
    { "sasl-mechanism", "FLOTILLA_SASL_MECHANISM", .is_path = false },
    { "oauth-url", "FLOTILLA_OAUTH_URL", .is_path = false },
    { "oauth-scope", "FLOTILLA_OAUTH_SCOPE", .is_path = false },
    { "oauth-ca", "FLOTILLA_OAUTH_CA", .is_path = true },
    { "aws-credentials", "FLOTILLA_AWS_CREDENTIALS", .is_path = false },
    { "command-config", "FLOTILLA_COMMAND_CONFIG", .is_path = true },
    { 0 },
};

const struct profile_setting profile_registry_settings[] = {
    { "registry", .is_path = false },
    { "registry-credentials", .is_path = true },
    { "registry-ca", .is_path = true },
    { 0 },
};

/* NULL if the user has no home directory. */
static char *file_path(struct cli *cli)
{
    const char *base = cli_variable(cli, "XDG_CONFIG_HOME"), *home = cli_variable(cli, "HOME");
    if (base != NULL && base[0] == '/')
        return arena_printf(&cli->arena, "%s/flotilla/profiles.json", base);
    if (home == NULL || home[0] == '\0') return NULL;
    return arena_printf(&cli->arena, "%s/.config/flotilla/profiles.json", home);
}

static bool is_in(const struct profile_setting *settings, const char *key)
{
    for (const struct profile_setting *s = settings; s->option != NULL; s++)
        if (strcmp(s->option, key) == 0) return true;
    return false;
}

bool profile_names_cluster(const json_t *profile)
{
    return json_object_get(profile, "bootstrap") != NULL ||
           json_object_get(profile, "controllers") != NULL ||
           json_object_get(profile, "command-config") != NULL;
}

/* A misspelled address must not leave the command with the default one. */
static bool check_file(json_t *file, struct err *err)
{
    const char *name, *key;
    json_t *profile, *value, *current = json_object_get(file, "current");
    json_t *profiles = json_object_get(file, "profiles");
    err_set(err, "expected an object with \"profiles\", and with a name as \"current\"");
    if (!json_is_object(profiles)) return false;
    if (current != NULL && !json_is_null(current) && !json_is_string(current)) return false;
    json_object_foreach(profiles, name, profile)
    {
        json_object_foreach(profile, key, value)
        {
            err_set(err, "profile %s: \"%s\" is not a setting, or its value is not a string", name,
                    key);
            bool is_setting = is_in(profile_settings, key) || is_in(profile_registry_settings, key);
            if (!is_setting || !json_is_string(value)) return false;
        }
        err_set(err, "profile %s has neither \"bootstrap\" nor \"controllers\"", name);
        if (!profile_names_cluster(profile)) return false;
    }
    return true;
}

json_t *profiles_load(struct cli *cli)
{
    const char *path = file_path(cli);
    struct stat about;
    struct small_file text;
    struct err err;
    json_error_t syntax;
    /* A link to a missing file is an error, or the command would go to the default cluster. */
    if (path == NULL || lstat(path, &about) != 0)
        return json_pack("{s:n, s:{}}", "current", "profiles");
    if (small_file_read(cli->opts->env, path, SMALL_FILE_PUBLIC, &text, &err) != STATUS_OK) {
        cli_fail(cli, CLI_USAGE, "cannot read the profiles: %s", err.text);
        return NULL;
    }
    json_t *file = json_loadb(text.text, text.size_bytes, JSON_REJECT_DUPLICATES, &syntax);
    small_file_close(&text);
    if (file == NULL) err_set(&err, "line %d: %s", syntax.line, syntax.text);
    if (file != NULL && check_file(file, &err)) return file;
    json_decref(file);
    cli_fail(cli, CLI_USAGE, "%s: %s; correct or remove the file", path, err.text);
    return NULL;
}

int profiles_save(struct cli *cli, const json_t *file)
{
    char *path = file_path(cli);
    if (path == NULL || strlen(path) + sizeof ".tmp" > STORAGE_PATH_SIZE)
        return cli_fail(cli, CLI_FAILED,
                        "cannot save the profiles: set HOME or XDG_CONFIG_HOME to a directory");
    for (char *slash = path; (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        if (mkdir(path, 0700) != 0 && errno != EEXIST)
            return cli_fail(cli, CLI_FAILED, "cannot create %s: %s", path, strerror(errno));
    }
    char *text = show_json(file);
    struct err err;
    enum status s = output_file_replace(cli->opts->env, path, slice_of_text(text), &err);
    free(text);
    return s == STATUS_OK ? CLI_DONE : cli_fail(cli, CLI_FAILED, "%s", err.text);
}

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

static bool has_address(const struct cli *cli)
{
    return args_has(cli->args, "controllers") || args_has(cli->args, "bootstrap") ||
           cli_variable(cli, "FLOTILLA_CONTROLLERS") != NULL ||
           cli_variable(cli, "FLOTILLA_BOOTSTRAP") != NULL;
}

/* The profile commands and the local ones contact no cluster. */
static bool is_local(const struct args *args)
{
    const struct command *c = args->command;
    if (c->group != NULL) return strcmp(c->group, "profile") == 0;
    return strcmp(command_group_of(args->groups, c->name)->heading, "local") == 0;
}

/* In a script, an empty name comes from a variable that was not set. The command must not reach the
 * default cluster instead, nor, for --profile, one that is left in the environment. */
static int check_empty_name(struct cli *cli, bool names_cluster)
{
    const struct args *args = cli->args;
    if (args_has(args, "controllers") || args_has(args, "bootstrap") ||
        args_has(args, "command-config") || strcmp(args->command->name, "init") == 0)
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

static int select_named(struct cli *cli)
{
    const char *name = args_text(cli->args, "profile", cli_variable(cli, "FLOTILLA_PROFILE"));
    const char *path = cli_variable(cli, "FLOTILLA_COMMAND_CONFIG");
    bool has_file = args_has(cli->args, "command-config") || (path != NULL && path[0] != '\0');
    bool names_cluster = has_address(cli) || has_file;
    if (name != NULL && name[0] == '\0') return check_empty_name(cli, names_cluster);
    if (name == NULL && names_cluster) return CLI_DONE;
    json_t *file = profiles_load(cli);
    if (file == NULL) return CLI_USAGE;
    if (name == NULL) name = json_string_value(json_object_get(file, "current"));
    const json_t *profile = json_object_get(json_object_get(file, "profiles"), name);
    int result = CLI_DONE;
    cli->uses_profile = profile != NULL;
    if (profile != NULL)
        use_profile(cli, name, profile);
    else if (name != NULL)
        result =
            cli_fail(cli, CLI_USAGE, "no profile is named %s; see flotilla profile list", name);
    json_decref(file);
    return result;
}

/* The file's brokers win over inherited addresses, so that its credentials go to no other cluster.
 * Only a profile that names the file itself may pair it with other addresses. */
static int select_file_addresses(struct cli *cli)
{
    const struct client_properties *file;
    const char *path =
        args_text(cli->args, "command-config", cli_variable(cli, "FLOTILLA_COMMAND_CONFIG"));
    if (!command_config_get(cli, &file)) return CLI_USAGE;
    bool is_paired = cli->uses_profile && !args_has(cli->args, "command-config");
    if (file == NULL && args_has(cli->args, "command-config") && !has_address(cli))
        return cli_fail(cli, CLI_USAGE, "--command-config is empty; name a properties file");
    if (file == NULL || ((file->bootstrap == NULL || is_paired) && has_address(cli)))
        return CLI_DONE;
    if (file->bootstrap == NULL)
        return cli_fail(cli, CLI_USAGE, "%s has no bootstrap.servers; pass --bootstrap HOST:PORT",
                        path);
    json_t *profile = json_object();
    json_object_set_new(profile, "bootstrap", json_string_nocheck(file->bootstrap));
    json_object_set_new(profile, "command-config", json_string_nocheck(path));
    use_profile(cli, is_paired ? cli_variable(cli, "FLOTILLA_PROFILE") : "", profile);
    cli->uses_profile = true;
    json_decref(profile);
    return CLI_DONE;
}

int profiles_select_checked(struct cli *cli, bool (*may_read_files)(const struct cli *cli))
{
    int result = select_named(cli);
    if (result == CLI_DONE && !may_read_files(cli)) return CLI_FAILED;
    return result == CLI_DONE ? select_file_addresses(cli) : result;
}

int profiles_select(struct cli *cli)
{
    if (is_local(cli->args)) return CLI_DONE;
    int result = select_named(cli);
    return result == CLI_DONE ? select_file_addresses(cli) : result;
}

const char *profiles_selected_setting(struct cli *cli, const char *option)
{
    const char *name = cli->uses_profile ? cli_variable(cli, "FLOTILLA_PROFILE") : NULL;
    json_t *file = name != NULL && name[0] != '\0' ? profiles_load(cli) : NULL;
    const json_t *profile = json_object_get(json_object_get(file, "profiles"), name);
    const char *value = json_string_value(json_object_get(profile, option));
    if (value != NULL) value = arena_text(&cli->arena, slice_of_text(value));
    json_decref(file);
    return value;
}
