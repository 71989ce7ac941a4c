/* A request passes these checks, in this order:
 *
 * 1. Its Host is one of ours. The static files need no more, and contain no data.
 * 2. A call of the API is a POST from our own origin, with a JSON object as its body.
 * 3. Except for `session` and `login`, it has the cookie and the CSRF token of a live session, whose
 *    user still exists and is not denied.
 * 4. A change that has run before gets its first response (outcomes.h). Another one runs only while the
 *    objects that its dialog has shown are still the same (pins.h).
 * 5. The nodes that serve the action's requests apply that user's ACLs.
 *
 * Every call is a POST, also one that only reads, so that all of them get the same checks. */
#include "controller/console/console.h"

#include <errno.h>
#include <semaphore.h>
#include <stdlib.h>
#include <time.h>

#include "common/base/assert.h"
#include "controller/console/assets.h"
#include "controller/console/origin.h"
#include "controller/console/outcomes.h"
#include "controller/console/runner.h"
#include "controller/console/sign_in.h"
#include "controller/console/view_records.h"
#include "controller/console/views.h"
#include "controller/decode/registry.h"

/* A search keeps a core busy, and is repeated at once. The other actions must still get their turn. */
enum { ACTIONS_RUNNING_MAX = 8, SEARCHES_RUNNING_MAX = 2, ACTION_WAIT_S = 10 };
/* A command may list an offset for each partition of a topic, which takes up to 25 bytes. */
enum { COMMAND_BYTES_MAX = 512 << 10 };
static_assert(LIMIT_PARTITIONS_PER_TOPIC * 25 < COMMAND_BYTES_MAX);

struct console {
    struct http_site site;
    struct controller *controller;
    struct bridge *bridge;
    struct sign_in *sign_in;
    struct outcomes outcomes;
    sem_t free_runs, free_searches;
    struct registry *registry; /* NULL if none is configured */
};

static const struct http_header protections[] = {
    { "Content-Security-Policy", "default-src 'self'; frame-ancestors 'none'; base-uri 'none'; "
                                 "form-action 'none'; require-trusted-types-for 'script'" },
    { "X-Content-Type-Options", "nosniff" },
    { "Referrer-Policy", "same-origin" },
    { "Cross-Origin-Resource-Policy", "same-origin" },
    { 0 },
};

static struct console *console_of(struct http_site *site)
{
    return CONTAINER_OF(site, struct console, site);
}

static void serve_asset(const struct http_request *request, struct http_response *response)
{
    const char *path = request->path[0] != '\0' ? request->path : "index.html";
    const struct asset *asset = console_assets;
    while (asset->path != NULL && strcmp(asset->path, path) != 0) asset++;
    if (asset->path == NULL) {
        http_respond_text(response, HTTP_NOT_FOUND, "not found\n");
    } else if (strcmp(request->method, "GET") != 0 && strcmp(request->method, "HEAD") != 0) {
        http_respond_text(response, HTTP_METHOD_NOT_ALLOWED, "only GET and HEAD are supported\n");
        http_response_add_header(response, "Allow", "GET, HEAD");
    } else {
        response->code = HTTP_OK;
        response->content_type = asset->content_type;
        response->body = slice_of(asset->bytes, asset->size_bytes);
    }
}

static bool take_turn(struct console *c, sem_t *free_turns)
{
    struct timespec until = { .tv_sec = env_wall_ms(c->controller->env) / 1000 + ACTION_WAIT_S };
    while (sem_timedwait(free_turns, &until) != 0)
        if (errno != EINTR) return false;
    return true;
}

static void run_once(struct console *c, const struct runner_opts *run,
                     struct http_response *response)
{
    const char *id = json_string_value(json_object_get(run->parameters, "change_id"));
    if (id == NULL || !run->action->is_change) {
        runner_run(run, response);
        return;
    }
    struct outcome *outcome = outcomes_begin(&c->outcomes, run->user, id, response);
    if (outcome == NULL) return;
    runner_run(run, response);
    outcomes_end(&c->outcomes, outcome,
                 runner_is_final(run->action, response->code) ? response : NULL);
}

/* Returns false if the action did not get its turn in time. */
static bool run_in_turn(struct console *c, const struct runner_opts *run,
                        struct http_response *response)
{
    bool is_search = run->action->view == view_records && view_records_is_search(run->parameters);
    if (is_search && !take_turn(c, &c->free_searches)) return false;
    bool has_turn = take_turn(c, &c->free_runs);
    if (has_turn) {
        run_once(c, run, response);
        sem_post(&c->free_runs);
    }
    if (is_search) sem_post(&c->free_searches);
    return has_turn;
}

static void serve_action(struct console *c, const char *name, const struct http_request *request,
                         const json_t *parameters, struct http_response *response)
{
    struct principal user;
    struct runner_opts run = { .controller = c->controller,
                               .bridge = c->bridge,
                               .registry = c->registry,
                               .user = &user,
                               .request = request,
                               .action = console_action_find(name),
                               .parameters = parameters };
    if (!sign_in_check(c->sign_in, request, &user, response)) return;
    if (strcmp(name, "logout") == 0) {
        sign_in_end(c->sign_in, request, response);
    } else if (run.action == NULL) {
        console_respond_error(response, HTTP_NOT_FOUND, "there is no such action");
    } else if (console_action_changes(run.action, parameters) &&
               http_request_header(request, "X-Read-Only") != NULL) {
        console_respond_error(response, HTTP_BAD_REQUEST, "a page must confirm a change first");
    } else if (!run_in_turn(c, &run, response)) {
        console_respond_error(response, HTTP_UNAVAILABLE, "the console is busy; try again");
    }
}

/* Parsing multiplies the size, so only a user who is signed in may send a large body. */
static bool accept_size(struct console *c, const char *name, const struct http_request *request,
                        struct http_response *response)
{
    const struct console_action *action = console_action_find(name);
    struct principal user;
    if (request->body.n <= HTTP_BODY_BYTES_MAX) return true;
    if (action != NULL && action->view == NULL)
        return sign_in_check(c->sign_in, request, &user, response);
    console_respond_error(
        response, HTTP_CONTENT_TOO_LARGE,
        "This is more than the 64 KiB that the console can send. Use the flotilla command.");
    return false;
}

static void serve_api(struct console *c, const char *name, const struct http_request *request,
                      struct http_response *response)
{
    if (strcmp(request->method, "POST") != 0) {
        console_respond_error(response, HTTP_METHOD_NOT_ALLOWED, "only POST is supported");
        http_response_add_header(response, "Allow", "POST");
        return;
    }
    if (origin_scheme_of(http_request_header(request, "Origin"),
                         http_request_header(request, "Host")) == ORIGIN_FOREIGN) {
        console_respond_error(response, HTTP_FORBIDDEN,
                              "the request does not come from the console: its Origin header "
                              "does not match its Host header");
        return;
    }
    if (!accept_size(c, name, request, response)) return;
    json_t *parameters = json_loadb((const char *)request->body.at, request->body.n, 0, NULL);
    if (!json_is_object(parameters))
        console_respond_error(response, HTTP_BAD_REQUEST,
                              "the body must be a JSON object whose strings contain no NUL");
    else if (strcmp(name, "session") == 0)
        sign_in_describe(c->sign_in, request, response);
    else if (strcmp(name, "login") == 0)
        sign_in_begin(c->sign_in, request, parameters, response);
    else if (http_request_is_given_up(request)) /* it could undo what its user has done since */
        console_respond_error(response, HTTP_UNAVAILABLE,
                              "the browser closed its connection before the request began");
    else
        serve_action(c, name, request, parameters, response);
    json_decref(parameters);
}

static void serve(struct http_site *site, const struct http_request *request,
                  struct http_response *response)
{
    static const char api[] = "api/";
    struct console *c = console_of(site);
    if (!origin_host_is_known(c->controller->config, http_request_header(request, "Host")))
        http_respond_text(response, HTTP_FORBIDDEN,
                          "the console is not served under this host name; add it to the "
                          "controller's option console_hosts\n");
    else if (strncmp(request->path, api, strlen(api)) == 0)
        serve_api(c, request->path + strlen(api), request, response);
    else
        serve_asset(request, response);
}

static void stop(struct http_site *site)
{
    console_stop(console_of(site));
}

/* NULL if it is safe to serve the console. */
static const char *obstacle(const struct config_controller *config)
{
    if (config_address_is_loopback(&config->http)) return NULL;
    /* The operator has accepted open ports and named the console's host. No password is sent. */
    if (config->authentication == 0 && config->insecure && config->console_hosts[0] != '\0')
        return NULL;
    if (config->authentication == 0)
        return "`http` is not a loopback address, and `authentication` is not set";
    if (!config->security.http_tls.enabled)
        return "`http` is not a loopback address, and `http_tls` is not set";
    return NULL;
}

static struct registry *open_registry(struct controller *controller)
{
    const struct config_schema_registry *config = &controller->config->schema_registry;
    if (config->url[0] == '\0') return NULL;
    struct registry *r =
        registry_new(&(struct registry_opts){ .env = controller->env,
                                              .url = config->url,
                                              .credentials_file = config->credentials_file,
                                              .ca_file = config->ca });
    if (registry_problem(r) != NULL)
        TRACE_WARN(controller->env->trace, "schema registry is unusable reason=\"%s\"",
                   registry_problem(r));
    if (registry_warning(r) != NULL)
        TRACE_WARN(controller->env->trace, "schema registry credentials are exposed reason=\"%s\"",
                   registry_warning(r));
    return r;
}

struct console *console_new(struct controller *controller)
{
    const struct config_controller *config = controller->config;
    if (!config->console || !config_address_is_set(&config->http)) return NULL;
    if (obstacle(config) != NULL) {
        TRACE_INFO(controller->env->trace, "console is not served reason=\"%s\"", obstacle(config));
        return NULL;
    }
    struct console *c = calloc(1, sizeof *c);
    ASSERT(c != NULL);
    c->site = (struct http_site){ .prefix = "/console/",
                                  .headers = protections,
                                  .body_bytes_max = COMMAND_BYTES_MAX,
                                  .serve = serve,
                                  .stop = stop };
    c->controller = controller;
    c->bridge = bridge_new(controller->env);
    c->sign_in = sign_in_new(controller, c->bridge);
    c->registry = open_registry(controller);
    outcomes_init(&c->outcomes);
    sem_init(&c->free_runs, 0, ACTIONS_RUNNING_MAX);
    sem_init(&c->free_searches, 0, SEARCHES_RUNNING_MAX);
    json_object_seed(0); /* before several threads use jansson */
    return c;
}

struct http_site *console_site(struct console *c)
{
    return c != NULL ? &c->site : NULL;
}

void console_stop(struct console *c)
{
    if (c == NULL) return;
    registry_cancel(c->registry);
    bridge_stop(c->bridge);
}

void console_free(struct console *c)
{
    if (c == NULL) return;
    outcomes_close(&c->outcomes);
    sem_destroy(&c->free_runs);
    sem_destroy(&c->free_searches);
    registry_free(c->registry);
    sign_in_free(c->sign_in);
    bridge_free(c->bridge);
    free(c);
}
