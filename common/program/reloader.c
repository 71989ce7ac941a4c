#include "common/program/reloader.h"

#include <stdio.h>
#include <stdlib.h>

#include "common/base/assert.h"
#include "common/tls/tls.h"

static_assert((int)CONFIG_CLUSTER_TLS_REQUIRE == (int)SECURE_REQUIRE, "the same modes");
static_assert((int)CONFIG_TEXT_SIZE == (int)TLS_PATH_SIZE, "paths are copied whole");
static_assert((int)CONFIG_LISTENERS_MAX <= (int)TLS_LISTENERS_MAX, "every listener fits");

struct reloader {
    struct reloader_opts opts;
    struct tls *tls;
    struct tls_settings settings;
    struct env_job job;
    bool is_reading, is_wanted_again;
    struct config *fresh; /* the job's result, or else */
    char *error;
    uint64_t failures;
    void (*on_closed)(void *arg);
    void *on_closed_arg;
};

static void set_files(struct tls_files *files, const char *ca, const char *cert, const char *key)
{
    memcpy(files->ca, ca, sizeof files->ca);
    memcpy(files->cert, cert, sizeof files->cert);
    memcpy(files->key, key, sizeof files->key);
}

static void add_listeners(struct tls_settings *settings, const struct config_listeners *listeners)
{
    for (size_t i = 0; i < listeners->count; i++) {
        const struct config_listener *l = &listeners->item[i];
        if (!l->tls.enabled) continue;
        struct tls_listener_settings *out = &settings->listeners[settings->listeners_n++];
        snprintf(out->name, sizeof out->name, "%s", l->name);
        set_files(&out->files, l->client_ca, l->tls.cert, l->tls.key);
        snprintf(out->advertised_host, sizeof out->advertised_host, "%s", l->advertised.host);
        out->requires_certificate = l->authentication == CONFIG_AUTH_MTLS;
    }
}

static void add_http(struct tls_settings *s, const struct config_security *security,
                     const char *advertised_host)
{
    snprintf(s->http.name, sizeof s->http.name, "http");
    snprintf(s->http.advertised_host, sizeof s->http.advertised_host, "%s", advertised_host);
    memcpy(s->http_token, security->http_token_file, sizeof s->http_token);
    if (!security->http_tls.enabled) return;
    memcpy(s->http.files.cert, security->http_tls.cert, sizeof s->http.files.cert);
    memcpy(s->http.files.key, security->http_tls.key, sizeof s->http.files.key);
}

void reloader_tls_settings(enum config_program program, const struct config *config,
                           struct tls_settings *s)
{
    const struct config_security *security = config_security(config);
    const struct config_node_tls *tls = &security->tls;
    memset(s, 0, sizeof *s);
    s->mode = (enum secure_mode)tls->cluster;
    s->user_name = tls->principal == CONFIG_TLS_PRINCIPAL_DN ? TLS_USER_NAME_DN : TLS_USER_NAME_CN;
    set_files(&s->cluster, tls->ca, tls->cert, tls->key);
    memcpy(s->groups, tls->groups, sizeof s->groups);
    memcpy(s->oauth_ca, security->oauth.jwks_ca, sizeof s->oauth_ca);
    if (program == CONFIG_BROKER) {
        s->self = secure_peer_of_process(
            (struct process_id){ config_broker(config)->node_id, PROCESS_BROKER });
        add_listeners(s, &config_broker(config)->listeners);
        const struct config_broker *b = config_broker(config);
        const struct config_listener *first = b->listeners.item;
        while (first->kind != CONFIG_LISTENER_KAFKA) first++;
        if (config_address_is_set(&b->http) || config_address_is_set(&b->http_api.listen))
            add_http(s, security, first->advertised.host);
    } else {
        const struct config_controller *c = config_controller(config);
        if (config_address_is_set(&c->http) || config_address_is_set(&c->schema_registry.listen))
            add_http(s, security, c->advertised.host);
        s->self = secure_peer_of_process(
            (struct process_id){ config_controller(config)->node_id, PROCESS_CONTROLLER });
    }
}

static const struct tls_settings *current_settings(struct reloader *r)
{
    reloader_tls_settings(r->opts.program, r->opts.config, &r->settings);
    return &r->settings;
}

enum status reloader_open(const struct reloader_opts *opts, struct reloader **out, struct err *err)
{
    struct reloader *r = calloc(1, sizeof *r);
    ASSERT(r != NULL);
    r->opts = *opts;
    enum status s = tls_open(&(struct tls_opts){ .env = opts->env,
                                                 .settings = current_settings(r),
                                                 .on_reloaded = opts->on_reloaded,
                                                 .owner = opts->owner },
                             &r->tls, err);
    if (s == STATUS_OK)
        *out = r;
    else
        free(r);
    return s;
}

static void read_work(struct env_job *job)
{
    struct reloader *r = CONTAINER_OF(job, struct reloader, job);
    const struct reloader_opts *o = &r->opts;
    (void)config_start(o->program, o->argc, o->argv, o->environment, o->read_file, &r->fresh,
                       &r->error);
}

static void apply(struct reloader *r)
{
    struct trace *trace = r->opts.env->trace;
    config_reload(r->opts.config, r->fresh);
    if (r->fresh == NULL) {
        r->failures++;
        TRACE_ERROR(trace,
                    "configuration reload failed; the previous options stay in use error=\"%.*s\"",
                    (int)strcspn(r->error, "\n"), r->error);
    } else {
        trace_set_level(trace, r->opts.program == CONFIG_BROKER
                                   ? config_broker(r->fresh)->log_level
                                   : config_controller(r->fresh)->log_level);
        const char *keys = config_security(r->opts.config)->restart_options;
        if (keys[0] != '\0')
            TRACE_WARN(trace, "a changed option takes effect only after a restart key=%s", keys);
        TRACE_INFO(trace, "configuration reloaded");
    }
    tls_reload(r->tls, current_settings(r));
}

static void finish_close(struct reloader *r)
{
    tls_close(r->tls, r->on_closed, r->on_closed_arg);
    free(r);
}

static void read_done(struct env_job *job)
{
    struct reloader *r = CONTAINER_OF(job, struct reloader, job);
    r->is_reading = false;
    if (r->on_closed == NULL) apply(r);
    config_free(r->fresh);
    free(r->error);
    if (r->on_closed != NULL)
        finish_close(r);
    else if (r->is_wanted_again)
        reloader_reload(r);
}

void reloader_reload(struct reloader *r)
{
    r->is_wanted_again = r->is_reading;
    if (r->is_reading) return;
    r->is_reading = true;
    env_spawn(r->opts.env, &r->job, ENV_JOB_OTHER, read_work, read_done);
}

static void emit_failures(void *arg, struct metrics_reading *into)
{
    metrics_emit(into, NULL, (double)((const struct reloader *)arg)->failures);
}

void reloader_add_metrics(struct reloader *r, struct metrics *m)
{
    metrics_read(m, METRIC_COUNTER, "config_reload_failures_total",
                 "Reloads after SIGHUP that found the configuration invalid.", NULL, 0,
                 emit_failures, r);
    tls_add_metrics(r->tls, m);
}

void reloader_close(struct reloader *r, void (*on_closed)(void *arg), void *arg)
{
    r->on_closed = on_closed;
    r->on_closed_arg = arg;
    if (!r->is_reading) finish_close(r);
}
