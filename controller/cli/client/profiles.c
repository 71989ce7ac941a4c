#include "controller/cli/client/profiles.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "common/env/small_file.h"
#include "controller/cli/files/output_file.h"

const struct profile_setting profile_settings[] = {
    { "bootstrap", "FLOTILLA_BOOTSTRAP", .is_path = false },
    { "controllers", "FLOTILLA_CONTROLLERS", .is_path = false },
    { "certs", "FLOTILLA_CERTS", .is_path = true },
    { "ca", "FLOTILLA_CA", .is_path = true },
    { "user", "FLOTILLA_USER", .is_path = false },
    { "password-file", "FLOTILLA_PASSWORD_FILE", .is_path = true },
    { "sasl-mechanism", "FLOTILLA_SASL_MECHANISM", .is_path = false },
    { "token-file", "FLOTILLA_TOKEN_FILE", .is_path = true },
    { "token-command", "FLOTILLA_TOKEN_COMMAND", .is_path = false },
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

char *profiles_file_path(struct cli *cli, const char *name)
{
    const char *base = cli_variable(cli, "XDG_CONFIG_HOME"), *home = cli_variable(cli, "HOME");
    if (base != NULL && base[0] == '/')
        return arena_printf(&cli->arena, "%s/flotilla/%s", base, name);
    if (home == NULL || home[0] == '\0') return NULL;
    return arena_printf(&cli->arena, "%s/.config/flotilla/%s", home, name);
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
    const char *path = profiles_file_path(cli, "profiles.json");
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

bool profiles_make_directories(char *path, struct err *err)
{
    bool ok = true;
    for (char *slash = path; ok && (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        ok = mkdir(path, 0700) == 0 || errno == EEXIST;
        if (!ok) err_set(err, "cannot create %s: %s", path, strerror(errno));
    }
    return ok;
}

int profiles_save(struct cli *cli, const json_t *file)
{
    char *path = profiles_file_path(cli, "profiles.json");
    if (path == NULL || strlen(path) + sizeof ".tmp" > STORAGE_PATH_SIZE)
        return cli_fail(cli, CLI_FAILED,
                        "cannot save the profiles: set HOME or XDG_CONFIG_HOME to a directory");
    struct err err;
    if (!profiles_make_directories(path, &err)) return cli_fail(cli, CLI_FAILED, "%s", err.text);
    char *text = show_json(file);
    enum status s = output_file_replace(cli->opts->env, path, slice_of_text(text), &err);
    free(text);
    return s == STATUS_OK ? CLI_DONE : cli_fail(cli, CLI_FAILED, "%s", err.text);
}

const char *profiles_selected_setting(struct cli *cli, const char *option)
{
    const char *name = cli_variable(cli, "FLOTILLA_PROFILE");
    json_t *file = name != NULL && name[0] != '\0' ? profiles_load(cli) : NULL;
    const json_t *profile = json_object_get(json_object_get(file, "profiles"), name);
    const char *value = json_string_value(json_object_get(profile, option));
    if (value != NULL) value = arena_text(&cli->arena, slice_of_text(value));
    json_decref(file);
    return value;
}
