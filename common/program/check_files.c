#include "common/program/check_files.h"

#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/env/env_uv.h"
#include "common/identity/identity.h"
#include "common/oauth/oauth.h"
#include "common/program/cloud_access.h"
#include "common/program/reloader.h"
#include "common/security/backup_cipher.h"
#include "common/tls/tls.h"

static void print_warning(void *program, const char *text)
{
    fprintf(stderr, "%s: warning: %s\n", config_program_name(*(enum config_program *)program),
            text);
}

static enum status check_tls(struct env *env, enum config_program program,
                             const struct config *config, struct err *err)
{
    struct tls_settings *settings = malloc(sizeof *settings);
    ASSERT(settings != NULL);
    reloader_tls_settings(program, config, settings);
    enum status s = tls_check(env, settings, print_warning, &program, err);
    free(settings);
    return s;
}

static enum status check_data(struct env *env, const char *data, struct process_id self,
                              struct err *err)
{
    struct stat about;
    if (stat(data, &about) == 0 ? S_ISDIR(about.st_mode)
                                : errno == EACCES || (errno == ENOENT && lstat(data, &about) != 0))
        return identity_check(env, data, self, err);
    err_set(err, "data: %s is not a directory", data);
    return STATUS_INVALID;
}

/* Spells a path, which need not exist, from the root and with one slash after each component. */
static void spell_in_full(const char *path, char out[PATH_MAX])
{
    char base[PATH_MAX] = "", joined[2 * PATH_MAX], *rest = joined;
    if (path[0] != '/' && getcwd(base, sizeof base) == NULL) base[0] = '\0';
    snprintf(joined, sizeof joined, "%s/%s", base, path);
    size_t n = (size_t)snprintf(out, PATH_MAX, "/");
    for (const char *name; n < PATH_MAX && (name = strsep(&rest, "/")) != NULL;)
        if (name[0] != '\0' && strcmp(name, ".") != 0)
            n += (size_t)snprintf(out + n, PATH_MAX - n, "%s/", name);
}

/* A start creates the data directory with its parents. The systemd units create their log directory. */
static bool becomes_directory(const char *path, const char *data)
{
    char full[PATH_MAX], full_data[PATH_MAX];
    spell_in_full(path, full);
    spell_in_full(data, full_data);
    return strncmp(full, full_data, strlen(full)) == 0 || strcmp(full, "/var/log/flotilla/") == 0;
}

static const char *parent_of(const char *path, char scratch[PATH_MAX])
{
    snprintf(scratch, PATH_MAX, "%s", path);
    return dirname(scratch);
}

/* A start creates the file, but not its directory. */
static enum status check_audit_file(const char *path, const char *data, struct err *err)
{
    struct stat about;
    char scratch[PATH_MAX];
    err_set(err, "audit_file: %s must be a regular file", path);
    if (stat(path, &about) == 0)
        return S_ISREG(about.st_mode) || strcmp(path, "/dev/null") == 0 ? STATUS_OK
                                                                        : STATUS_INVALID;
    if ((errno != ENOENT && errno != EACCES) || path[strlen(path) - 1] == '/' ||
        becomes_directory(path, data))
        return STATUS_INVALID;
    const char *directory = parent_of(path, scratch);
    err_set(err, "audit_file: the directory %s/ was not found; create it", directory);
    bool is_missing =
        stat(directory, &about) != 0 && errno != EACCES && !becomes_directory(directory, data);
    return is_missing ? STATUS_NOT_FOUND : STATUS_OK;
}

/* Only a warning, because the node may run as another user. */
static void check_writable(enum config_program program, const char *path)
{
    char scratch[PATH_MAX];
    if (path[0] == '\0' || access(path, W_OK) == 0) return;
    if (errno == ENOENT && (access(parent_of(path, scratch), W_OK) == 0 || errno == ENOENT)) return;
    if (errno == EACCES || errno == EROFS)
        fprintf(stderr, "%s: warning: this user cannot write to %s\n", config_program_name(program),
                path);
}

/* Only a warning, because a configuration may be checked on another machine. The port is not tried,
 * because the node may be running. */
static void check_address(enum config_program program, const struct config_address *at)
{
    struct addrinfo hints = { .ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_STREAM }, *found;
    if (!config_address_is_set(at) || getaddrinfo(at->host, NULL, &hints, &found) != 0) return;
    int fd = socket(found->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd >= 0 && bind(fd, found->ai_addr, found->ai_addrlen) != 0 && errno == EADDRNOTAVAIL)
        fprintf(
            stderr,
            "%s: warning: this machine cannot listen on %s, which is not one of its addresses\n",
            config_program_name(program), at->host);
    if (fd >= 0) close(fd);
    freeaddrinfo(found);
}

static enum status check_machine(struct env *env, enum config_program program,
                                 const struct config *config, struct err *err)
{
    const char *data, *audit_file = config_security(config)->audit_file;
    struct process_id self;
    if (program == CONFIG_BROKER) {
        const struct config_broker *b = config_broker(config);
        data = b->data;
        self = (struct process_id){ .role = PROCESS_BROKER, .node_id = b->node_id };
        for (size_t i = 0; i < b->listeners.count; i++)
            check_address(program, &b->listeners.item[i].bind);
        check_address(program, &b->http);
        check_address(program, &b->http_api.listen);
    } else {
        const struct config_controller *c = config_controller(config);
        data = c->data;
        self = (struct process_id){ .role = PROCESS_CONTROLLER, .node_id = c->node_id };
        check_address(program, &c->listen);
        check_address(program, &c->schema_registry.listen);
        check_address(program, &c->http);
    }
    check_writable(program, data);
    check_writable(program, audit_file);
    enum status s = check_data(env, data, self, err);
    return s == STATUS_OK && audit_file[0] != '\0' ? check_audit_file(audit_file, data, err) : s;
}

/* The data of a stopped node passes at any level, because the whole cluster may have been stopped. */
static enum status check_rolling_upgrade(struct env *env, const struct program *program,
                                         const struct config *config, struct err *err)
{
    const char *data = program->which == CONFIG_BROKER ? config_broker(config)->data
                                                       : config_controller(config)->data;
    if (!identity_is_in_use(env, data)) return STATUS_OK;
    int32_t level = program->running_level(env, config);
    if (level == FEATURE_LEVEL_UNKNOWN || level >= FEATURE_LEVEL_PREVIOUS) return STATUS_OK;
    err_set(err,
            "the node that runs on %s is at feature level %d, but a rolling upgrade needs level "
            "%d. " FEATURE_LEVEL_ADVICE,
            data, level, FEATURE_LEVEL_PREVIOUS);
    return STATUS_UNSUPPORTED_VERSION;
}

bool check_files(const struct program *of, const struct config *config)
{
    enum config_program program = of->which;
    const struct config_security *security = config_security(config);
    struct env_uv *uv = env_uv_new(&(struct env_uv_opts){ .trace_level_min = TRACE_ERROR });
    struct env *env = env_uv_env(uv);
    struct err err;
    enum status s = check_tls(env, program, config, &err);
    if (s == STATUS_OK) s = check_machine(env, program, config, &err);
    if (s == STATUS_OK && security->oauth.jwks[0] != '\0')
        s = oauth_check(env, security->oauth.jwks, security->oauth.jwks_ca, &err);
    struct cloud_access cloud = { .env = env, .config = config, .environment = environ };
    if (s == STATUS_OK) s = cloud_access_check(&cloud, &err);
    const char *key_file = config_remote(config)->backup_key_file;
    if (s == STATUS_OK && program == CONFIG_CONTROLLER && key_file[0] != '\0')
        s = backup_key_check(env, key_file, &err);
    if (s == STATUS_OK && of->check_own_files != NULL) s = of->check_own_files(env, config, &err);
    if (s == STATUS_OK) s = check_rolling_upgrade(env, of, config, &err);
    env_uv_free(uv);
    if (s != STATUS_OK) fprintf(stderr, "%s: %s\n", config_program_name(program), err.text);
    return s == STATUS_OK;
}
