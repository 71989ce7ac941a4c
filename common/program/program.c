#include "common/program/program.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/config/http_host.h"
#include "common/config/start.h"
#include "common/env/env_uv.h"
#include "common/env/small_file.h"
#include "common/net/http.h"
#include "common/program/check_files.h"
#include "common/program/cloud_access.h"
#include "common/program/notify.h"
#include "common/program/process_metrics.h"
#include "common/program/reloader.h"

enum { EXIT_AT_ONCE = 130, DESCRIPTORS_WANTED = 65536, MEMORY_LOOK_MS = 10000 };
enum { STANDS_STILL_MS_MAX = 30000 }; /* as a sync that does not end */

struct running {
    const struct program *program;
    struct env_uv *uv;
    struct env *env;
    struct http *http;
    struct notifier *notifier;
    struct reloader_opts command_line;
    struct reloader *reloader;
    struct cloud_access cloud;
    void *self;
    struct env_timer memory_timer;
    struct process_metrics process_metrics;
    bool is_stopping;
    bool is_recovering; /* which may end at any moment */
};

static char *read_file(const char *path, size_t *size_bytes, struct err *err)
{
    struct small_file file;
    (void)small_file_read(env_uv_files(), path, SMALL_FILE_PUBLIC, &file, err);
    *size_bytes = file.size_bytes;
    return file.text;
}

static void on_stopped(void *arg)
{
    struct running *r = arg;
    TRACE_INFO(r->env->trace, "stopped");
    env_uv_stop(r->uv);
}

static void on_signal(void *arg, int signal, unsigned count)
{
    struct running *r = arg;
    if (count > 1 || r->is_recovering) {
        TRACE_WARN(r->env->trace, "exiting immediately signal=\"%s\"", strsignal(signal));
        _exit(EXIT_AT_ONCE);
    }
    if (r->self == NULL || r->is_stopping) return;
    r->is_stopping = true;
    notifier_stopping(r->notifier);
    TRACE_INFO(r->env->trace, "stopping; a second signal exits immediately signal=\"%s\"",
               strsignal(signal));
    r->program->stop(r->self, on_stopped, r);
}

static void on_hangup(void *arg)
{
    struct running *r = arg;
    if (r->self != NULL && !r->is_stopping) reloader_reload(r->reloader);
}

static void on_reloaded(void *owner)
{
    struct running *r = owner;
    if (r->self != NULL && !r->is_stopping) r->program->reload(r->self);
    if (r->http != NULL) http_reload(r->http);
}

static void on_reloader_closed(void *arg)
{
    env_uv_stop(arg);
}

static void close_reloader(struct running *r)
{
    reloader_close(r->reloader, on_reloader_closed, r->uv);
    env_uv_run(r->uv);
}

static bool is_ready(void *owner, char reason[256])
{
    struct running *r = owner;
    if (r->is_stopping) {
        snprintf(reason, 256, "stopping");
        return false;
    }
    return r->program->is_ready(r->self, reason);
}

static bool has_caught_up(void *owner, char reason[256])
{
    struct running *r = owner;
    return r->is_stopping ? is_ready(r, reason) : r->program->has_caught_up(r->self, reason);
}

static bool is_safe_host(void *owner, const char *host)
{
    const struct running *r = owner;
    const struct config *config = r->command_line.config;
    return r->program->which == CONFIG_BROKER
               ? http_host_is_safe_for_broker(config_broker(config), host)
               : http_host_is_safe_for_controller(config_controller(config), host);
}

static void on_memory_timer(struct env_timer *t)
{
    struct running *r = CONTAINER_OF(t, struct running, memory_timer);
    env_uv_memory_trim(r->uv);
    env_timer_start(r->env, t, MEMORY_LOOK_MS, on_memory_timer);
}

static enum status http_begin(struct running *r, const struct config *config, struct err *err)
{
    const struct config_address *at = r->program->which == CONFIG_BROKER
                                          ? &config_broker(config)->http
                                          : &config_controller(config)->http;
    struct metrics *m = r->program->metrics(r->self);
    bool is_broker = r->program->which == CONFIG_BROKER;
    r->process_metrics = (struct process_metrics){
        .env = r->env,
        .uv = r->uv,
        .role = is_broker ? "broker" : "controller",
        .data_folder = is_broker ? config_broker(config)->data : config_controller(config)->data,
    };
    process_metrics_open(&r->process_metrics, m);
    if (!config_address_is_set(at)) return STATUS_OK;
    struct http_opts opts = { .env = r->env,
                              .is_ready = is_ready,
                              .has_caught_up = has_caught_up,
                              .is_safe_host = config_address_is_loopback(at) ? is_safe_host : NULL,
                              .metrics = m,
                              .owner = r,
                              .at_limit = r->program->http_limit(r->self),
                              .site = r->program->site != NULL ? r->program->site(r->self) : NULL };
    snprintf(opts.at.host, sizeof opts.at.host, "%s", at->host);
    opts.at.port = at->port;
    return http_open(&opts, &r->http, err);
}

static char *configuration_text(void *arg)
{
    return config_print(((struct running *)arg)->command_line.config);
}

static char *recent_log(void *arg)
{
    return env_uv_recent_log(((struct running *)arg)->uv);
}

/* The process id stays, so no service manager is needed. Every descriptor is closed on exec. */
static void restart(void *arg)
{
    const struct reloader_opts *started = &((struct running *)arg)->command_line;
    char path[PATH_MAX] = "";
    /* The link's own name would become the name of the process. */
    if (readlink("/proc/self/exe", path, sizeof path - 1) > 0)
        execve(path, started->argv, started->environment);
    execve("/proc/self/exe", started->argv, started->environment);
}

static int run(struct running *r, const struct config *config)
{
    struct err err = { { 0 } };
    if (config_variables(config)[0] != '\0') /* a shell may have them from long ago */
        TRACE_INFO(r->env->trace,
                   "environment variables override the configuration file variables=\"%s\"",
                   config_variables(config));
    enum status s = reloader_open(&r->command_line, &r->reloader, &err);
    if (s == STATUS_OK) s = cloud_access_open(&r->cloud, &err);
    if (s == STATUS_OK) s = r->program->open(r->env, config, &r->self, &err);
    if (s == STATUS_OK) reloader_add_metrics(r->reloader, r->program->metrics(r->self));
    if (s == STATUS_OK) s = http_begin(r, config, &err);
    if (s != STATUS_OK) {
        TRACE_ERROR(
            r->env->trace, "%s cannot start: %s%s", config_program_name(r->program->which),
            err.text[0] != '\0' ? err.text : status_text(s),
            s == STATUS_DISK_FULL
                ? "; free a few MiB and a few inodes on that disk without deleting anything from the data directory, then start again"
                : "");
        _exit(1); /* nothing was answered or promised yet */
    }
    *r->program->diagnostics(r->self) =
        (struct diagnostics){ configuration_text, recent_log, restart, r };
    env_timer_start(r->env, &r->memory_timer, MEMORY_LOOK_MS, on_memory_timer);
    r->notifier = notifier_new(&(struct notifier_opts){
        .env = r->env, .socket_name = getenv("NOTIFY_SOCKET"), .is_ready = is_ready, .owner = r });
    env_uv_run(r->uv);
    notifier_free(r->notifier);
    env_timer_stop(r->env, &r->memory_timer);
    if (r->http != NULL) http_close(r->http);
    close_reloader(r);
    r->program->free(r->self);
    cloud_access_close(&r->cloud);
    return 0;
}

/* ---- --recover: work that ends ---- */

struct recovering {
    struct env_uv *uv;
    bool is_done;
};

static void on_recovered(void *arg, bool is_done, const char *text)
{
    struct recovering *x = arg;
    x->is_done = is_done;
    fputs(text, is_done ? stdout : stderr);
    env_uv_stop(x->uv);
}

static int recover(struct running *r, const struct config *config)
{
    struct arguments arguments;
    enum status parsed =
        arguments_parse(r->command_line.argc, r->command_line.argv, &arguments, NULL);
    ASSERT(parsed == STATUS_OK); /* config_start has accepted them */
    struct recovering x = { .uv = r->uv };
    struct err err;
    r->is_recovering = true;
    enum status s = reloader_open(&r->command_line, &r->reloader, &err);
    if (s == STATUS_OK && (arguments.is_backup_in_bucket || arguments.verifies_bucket ||
                           config_address_is_set(&arguments.restore_broker.address)))
        s = cloud_access_open_bucket(&r->cloud, &err);
    if (s != STATUS_OK) {
        fprintf(stderr, "%s: %s\n", config_program_name(r->program->which), err.text);
        if (r->reloader != NULL) close_reloader(r);
        cloud_access_close(&r->cloud);
        return 1;
    }
    void *recovery = r->program->recover(r->env, config, &arguments, on_recovered, &x);
    env_uv_run(r->uv);
    close_reloader(r);
    r->program->recover_free(recovery);
    cloud_access_close(&r->cloud);
    return x.is_done ? 0 : 1;
}

static unsigned io_threads_of(enum config_program which, const struct config *config)
{
    if (which != CONFIG_BROKER) return 0;
    int32_t wanted = config_broker(config)->io_threads;
    return wanted >= 0 ? (unsigned)wanted : env_uv_default_io_threads(env_uv_cores());
}

/* For --help, --version, --check-config and --print-config. The first two have no configuration. */
static int answer(const struct program *program, int argc, char *const *argv,
                  struct config *take_config, char *take_text)
{
    enum config_program which = program->which;
    struct arguments arguments;
    enum status parsed = arguments_parse(argc, argv, &arguments, NULL);
    ASSERT(parsed == STATUS_OK); /* config_start has accepted them */
    for (size_t i = 0; take_config != NULL && config_warning(take_config, i) != NULL; i++)
        fprintf(stderr, "%s: warning: %s\n", config_program_name(which),
                config_warning(take_config, i));
    bool ok = arguments.action != ARGUMENTS_CHECK_CONFIG || check_files(program, take_config);
    if (ok) fputs(take_text, stdout);
    config_free(take_config);
    free(take_text);
    return ok ? 0 : 1;
}

int program_main(const struct program *program, int argc, char *const *argv,
                 char *const *environment)
{
    struct config *config = NULL;
    char *text = NULL;
    enum config_start start =
        config_start(program->which, argc, argv, environment, read_file, &config, &text);
    switch (start) {
    case CONFIG_START_RUN:
    case CONFIG_START_RECOVER: break;
    case CONFIG_START_DONE: return answer(program, argc, argv, config, text);
    case CONFIG_START_REFUSED:
        fputs(text, stderr);
        free(text);
        return 2;
    }
    struct running r = { .program = program };
    enum trace_level level = program->which == CONFIG_BROKER ? config_broker(config)->log_level
                                                             : config_controller(config)->log_level;
    enum trace_format format = program->which == CONFIG_BROKER
                                   ? config_broker(config)->log_format
                                   : config_controller(config)->log_format;
    r.uv = env_uv_new(&(struct env_uv_opts){ .trace_level_min = level,
                                             .trace_format = format,
                                             .on_signal = on_signal,
                                             .arg = &r,
                                             .on_hangup = on_hangup,
                                             .io_threads = io_threads_of(program->which, config),
                                             .descriptors_wanted = DESCRIPTORS_WANTED,
                                             .stands_still_ms_max = STANDS_STILL_MS_MAX });
    r.env = env_uv_env(r.uv);
    r.cloud = (struct cloud_access){ .env = r.env, .config = config, .environment = environment };
    r.command_line = (struct reloader_opts){ .env = r.env,
                                             .program = program->which,
                                             .config = config,
                                             .argc = argc,
                                             .argv = argv,
                                             .environment = environment,
                                             .read_file = read_file,
                                             .on_reloaded = on_reloaded,
                                             .owner = &r };
    for (size_t i = 0; config_warning(config, i) != NULL; i++)
        TRACE_WARN(r.env->trace, "%s", config_warning(config, i));
    int result = start == CONFIG_START_RECOVER ? recover(&r, config) : run(&r, config);
    config_free(config);
    return env_uv_end(r.uv, result);
}
