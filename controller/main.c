#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/config/point_in_time.h"
#include "common/program/program.h"
#include "common/storage/durable.h"
#include "controller/console/console.h"
#include "controller/controller.h"
#include "controller/notify/notify_file.h"
#include "controller/recovery/bucket_verifier.h"
#include "controller/recovery/refounder.h"
#include "controller/recovery/restorer.h"
#include "controller/registry/http/registry_server.h"

static enum status open_controller(struct env *env, const struct config *config, void **out,
                                   struct err *err)
{
    struct controller *c = NULL;
    enum status s = controller_open(env, config_controller(config), &c, err);
    if (s == STATUS_OK) c->console = console_new(c);
    if (s == STATUS_OK) s = registry_server_open(c, &c->registry_server, err);
    *out = c;
    return s;
}

static void stop_controller(void *self, void (*on_stopped)(void *arg), void *arg)
{
    console_stop(((struct controller *)self)->console);
    registry_server_stop(((struct controller *)self)->registry_server);
    controller_stop(self, on_stopped, arg);
}

static void free_controller(void *self)
{
    console_free(((struct controller *)self)->console);
    registry_server_free(((struct controller *)self)->registry_server);
    controller_free(self);
}

static void reload(void *self)
{
    registry_server_reload(((struct controller *)self)->registry_server);
    controller_reload(self);
}

static struct http_site *site_of(void *self)
{
    return console_site(((struct controller *)self)->console);
}

static bool is_ready(void *self, char reason[256])
{
    return controller_is_ready(self, reason);
}

static bool has_caught_up(void *self, char reason[256])
{
    return controller_has_caught_up(self, reason);
}

static struct diagnostics *diagnostics_of(void *self)
{
    return &((struct controller *)self)->node.diagnostics;
}

static struct listener_limit *http_limit_of(void *self)
{
    return &((struct controller *)self)->node.http_limit;
}

static struct metrics *metrics_of(void *self)
{
    return ((struct controller *)self)->node.metrics;
}

static int32_t running_level(struct env *env, const struct config *config)
{
    char path[STORAGE_PATH_SIZE];
    path_join(path, config_controller(config)->data, "metadata.db");
    return store_peek_level(path);
}

static enum status check_own_files(struct env *env, const struct config *config, struct err *err)
{
    const char *path = config_controller(config)->notify_file;
    if (path[0] == '\0') return STATUS_OK;
    struct notify_file *file = notify_file_read(env, path, err);
    if (file == NULL) return STATUS_INVALID;
    notify_file_free(file);
    return STATUS_OK;
}

/* One of these runs. */
struct recovery {
    struct refounder *refounder;
    struct restorer *restorer;
    struct bucket_verifier *verifier;
};

static void *recover(struct env *env, const struct config *config,
                     const struct arguments *arguments,
                     void (*on_done)(void *arg, bool is_done, const char *text), void *arg)
{
    struct recovery *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    int64_t backup_ms = arguments->backup_time != NULL
                            ? point_in_time_upper_bound(arguments->backup_time, env_wall_ms(env))
                            : 0;
    if (arguments->verifies_bucket)
        r->verifier = bucket_verifier_start(
            &(struct bucket_verifier_opts){ .env = env,
                                            .config = config_controller(config),
                                            .backup_ms = backup_ms,
                                            .on_done = on_done,
                                            .owner = arg });
    else if (arguments->backup_file != NULL || arguments->is_backup_in_bucket ||
             config_address_is_set(&arguments->restore_broker.address))
        r->restorer = restorer_start(
            &(struct restorer_opts){ .env = env,
                                     .config = config_controller(config),
                                     .path = arguments->backup_file,
                                     .is_backup_in_bucket = arguments->is_backup_in_bucket,
                                     .backup_ms = backup_ms,
                                     .broker = arguments->restore_broker,
                                     .is_forced = arguments->is_forced,
                                     .on_done = on_done,
                                     .owner = arg });
    else
        r->refounder =
            refounder_start(&(struct refounder_opts){ .env = env,
                                                      .config = config_controller(config),
                                                      .is_forced = arguments->is_forced,
                                                      .on_done = on_done,
                                                      .owner = arg });
    return r;
}

static void free_recovery(void *recovery)
{
    struct recovery *r = recovery;
    if (r->refounder != NULL) refounder_free(r->refounder);
    if (r->restorer != NULL) restorer_free(r->restorer);
    bucket_verifier_free(r->verifier);
    free(r);
}

int main(int argc, char **argv)
{
    static const struct program program = {
        .which = CONFIG_CONTROLLER,
        .open = open_controller,
        .stop = stop_controller,
        .free = free_controller,
        .is_ready = is_ready,
        .has_caught_up = has_caught_up,
        .site = site_of,
        .metrics = metrics_of,
        .diagnostics = diagnostics_of,
        .http_limit = http_limit_of,
        .reload = reload,
        .running_level = running_level,
        .check_own_files = check_own_files,
        .recover = recover,
        .recover_free = free_recovery,
    };
    umask(S_IRWXG | S_IRWXO); /* the metadata log and its snapshots hold SCRAM keys */
    return program_main(&program, argc, argv, environ);
}
