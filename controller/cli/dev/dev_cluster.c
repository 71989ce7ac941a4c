/* flotilla dev runs a cluster in these steps:
 *
 * 1. Choose the ports, and wait for the advertised address if a file supplies it.
 * 2. Start the controller and wait until it is ready; then do the same for the broker.
 * 3. Apply the cluster files. Then run the command of --init, unless it has already succeeded in this
 *    data directory.
 * 4. Report that the cluster is ready, and wait for a signal.
 * 5. Stop that command, the broker, and then the controller.
 *
 * A signal, the exit of a server, or a failure of the command skips to step 5. A second signal
 * kills what still runs. */
#include "controller/cli/dev/dev_cluster.h"

#include <arpa/inet.h>
#include <errno.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/assert.h"
#include "common/base/host_port.h"
#include "common/config/address.h"
#include "controller/cli/dev/client_networks.h"
#include "controller/cli/dev/server.h"

#define LOOPBACK "127.0.0.1"

enum port_use {
    PORT_KAFKA,
    PORT_CONSOLE,
    PORT_REGISTRY,
    PORT_HTTP_API,
    PORT_CONTROL,
    PORT_BROKER_HTTP,
    PORT_CONTROLLER,
    PORTS
};
enum { FILE_CHECK_MS = 20, SLOW_START_MS = 3000 };

struct dev_cluster {
    const struct dev_cluster_opts *opts;
    struct server controller, broker;
    struct server init;              /* flotilla apply, and then the command of --init */
    struct config_address bind, web; /* only their hosts are used */
    uint16_t ports[PORTS];
    /* Bound but not listening: the servers can bind the ports, and the kernel gives them to no one else. */
    int reservations[PORTS + 2]; /* see listen_on_published_port */
    size_t reservations_n;
    struct dev_addresses addresses;
    char advertised[DEV_ADDRESS_SIZE];
    char local_http_api[DEV_ADDRESS_SIZE]; /* its URL on this machine */
    int signal_fd;
    unsigned stop_signals;
};

/* Binds a port of an IP address, or any free one for 0. Returns the socket, or -1 and errno. */
static int reserve_port(const char *ip, uint16_t *port)
{
    struct sockaddr_in v4 = { .sin_family = AF_INET, .sin_port = htons(*port) };
    struct sockaddr_in6 v6 = { .sin6_family = AF_INET6, .sin6_port = htons(*port) };
    bool is_v4 = inet_pton(AF_INET, ip, &v4.sin_addr) == 1;
    bool is_v6 = inet_pton(AF_INET6, ip, &v6.sin6_addr) == 1;
    ASSERT(is_v4 || is_v6);
    struct sockaddr *address = is_v4 ? (struct sockaddr *)&v4 : (struct sockaddr *)&v6;
    socklen_t address_bytes = is_v4 ? sizeof v4 : sizeof v6;
    int on = 1;
    int fd = socket(is_v4 ? AF_INET : AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return -1;
    if (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) != 0 ||
        bind(fd, address, address_bytes) != 0 || getsockname(fd, address, &address_bytes) != 0) {
        int error = errno;
        close(fd);
        errno = error;
        return -1;
    }
    *port = ntohs(is_v4 ? v4.sin_port : v6.sin6_port);
    return fd;
}

/* The value of the last broker setting whose key ends in this text, which includes the "=". */
static const char *broker_setting(const struct dev_cluster *d, const char *key_end)
{
    for (size_t i = d->opts->broker_settings_n; i > 0; i--) {
        const char *at = strstr(d->opts->broker_settings[i - 1], key_end);
        if (at != NULL) return at + strlen(key_end);
    }
    return NULL;
}

static bool broker_has_https(const struct dev_cluster *d)
{
    const char *value = broker_setting(d, "http_tls=");
    return value != NULL && strcmp(value, "true") == 0;
}

/* The servers' ports for each other stay on loopback. So does an HTTP API that would take passwords
 * without TLS, because the broker would refuse to start. */
static const char *host_of(const struct dev_cluster *d, enum port_use use)
{
    if (use == PORT_HTTP_API && broker_setting(d, ".authentication=") != NULL &&
        !broker_has_https(d))
        return LOOPBACK;
    return use == PORT_CONTROL || use == PORT_CONTROLLER ? LOOPBACK : d->bind.host;
}

static const char *bound_address(const struct dev_cluster *d, enum port_use use,
                                 char out[LIMIT_ADDRESS])
{
    return host_port_text(host_of(d, use), d->ports[use], out);
}

static const char *option_of(enum port_use use)
{
    if (use == PORT_REGISTRY) return "--registry-port";
    if (use == PORT_HTTP_API) return "--http-port";
    return use == PORT_CONSOLE ? "--console-port" : "--port";
}

static bool is_in_broker_settings(const struct dev_cluster_opts *o, uint16_t port)
{
    for (size_t i = 0; i < o->broker_settings_n; i++) {
        const char *colon = strrchr(o->broker_settings[i], ':');
        if (colon != NULL && strtol(colon + 1, NULL, 10) == port) return true;
    }
    return false;
}

/* Only the cluster on Kafka's default port takes the other default ports, so several can run at once. */
static bool choose_ports(struct dev_cluster *d, struct err *err)
{
    static const uint16_t defaults[PORTS] = { DEV_KAFKA_PORT,     9645, 8081, 8082, 9093, 9644,
                                              DEV_CONTROLLER_PORT };
    const uint16_t given[PORTS] = { [PORT_KAFKA] = d->opts->port,
                                    [PORT_CONSOLE] = d->opts->console_port,
                                    [PORT_REGISTRY] = d->opts->registry_port,
                                    [PORT_HTTP_API] = d->opts->http_port };
    for (enum port_use i = 0; i < PORTS; i++) {
        if (i == PORT_REGISTRY && d->opts->has_outside_registry) continue;
        bool takes_default = given[i] == 0 && d->opts->port == DEV_KAFKA_PORT &&
                             defaults[i] != given[PORT_CONSOLE] &&
                             defaults[i] != given[PORT_REGISTRY] &&
                             defaults[i] != given[PORT_HTTP_API];
        if (i == PORT_HTTP_API && is_in_broker_settings(d->opts, defaults[i]))
            takes_default = false;
        d->ports[i] = takes_default ? defaults[i] : given[i];
        int fd = reserve_port(host_of(d, i), &d->ports[i]);
        if (fd < 0 && takes_default) {
            d->ports[i] = 0;
            fd = reserve_port(host_of(d, i), &d->ports[i]);
        }
        if (fd < 0 && (errno == EADDRNOTAVAIL || errno == EAFNOSUPPORT)) {
            err_set(err, "cannot listen on %s: it is not an address of this machine; check --bind",
                    host_of(d, i));
            return false;
        }
        if (fd < 0) {
            err_set(err, "cannot listen on port %u: %s; choose another port with %s", d->ports[i],
                    strerror(errno), option_of(i));
            return false;
        }
        d->reservations[d->reservations_n++] = fd;
    }
    return true;
}

/* Waits for a signal or a status message, and applies it. Returns false if the time passes first. */
static bool wait_for_event(struct dev_cluster *d, int timeout_ms)
{
    struct pollfd fds[] = { { .fd = d->signal_fd, .events = POLLIN },
                            { .fd = d->controller.notify_fd, .events = POLLIN },
                            { .fd = d->broker.notify_fd, .events = POLLIN } };
    struct signalfd_siginfo info;
    int events = poll(fds, sizeof fds / sizeof *fds, timeout_ms);
    while (read(d->signal_fd, &info, sizeof info) == sizeof info)
        if (info.ssi_signo != SIGCHLD) d->stop_signals++;
    server_read_status(&d->controller);
    server_read_status(&d->broker);
    server_reap(&d->controller);
    server_reap(&d->broker);
    server_reap(&d->init);
    return events != 0;
}

/* The newline shows that the writer has finished. */
static bool read_first_line(const char *path, char line[DEV_ADDRESS_SIZE])
{
    FILE *f = fopen(path, "re");
    if (f == NULL) return false;
    bool is_complete = fgets(line, DEV_ADDRESS_SIZE, f) != NULL && strchr(line, '\n') != NULL;
    fclose(f);
    if (is_complete) line[strcspn(line, "\r\n")] = '\0';
    return is_complete;
}

static void choose_bootstrap_address(struct dev_cluster *d)
{
    const struct dev_cluster_opts *o = d->opts;
    char *address = d->addresses.bootstrap;
    bool is_on_localhost =
        config_address_is_wildcard(&d->bind) || strcmp(d->bind.host, LOOPBACK) == 0;
    if (o->advertised != NULL) {
        snprintf(address, DEV_ADDRESS_SIZE, "%s", o->advertised);
    } else if (o->advertised_file == NULL && !is_on_localhost) {
        bound_address(d, PORT_KAFKA, address);
    } else if (o->advertised_file == NULL) {
        /* Not by name, because clients would try ::1 first and log that failure. */
        snprintf(d->advertised, DEV_ADDRESS_SIZE, "127.0.0.1:%u", d->ports[PORT_KAFKA]);
        snprintf(address, DEV_ADDRESS_SIZE, "localhost:%u", d->ports[PORT_KAFKA]);
        return;
    } else if (!read_first_line(o->advertised_file, address)) {
        o->on_waiting(o->arg, "a line with HOST:PORT in the file of --advertise-file");
        while (d->stop_signals == 0 && !read_first_line(o->advertised_file, address))
            wait_for_event(d, FILE_CHECK_MS);
    }
    memcpy(d->advertised, address, DEV_ADDRESS_SIZE);
}

/* The host under which a browser reaches the HTTP ports. The broker reports an invalid address. */
static void choose_web_host(struct dev_cluster *d)
{
    const char *why = NULL;
    if (!config_address_is_wildcard(&d->bind) ||
        !config_address_parse(slice_of_text(d->advertised), &d->web, &why))
        d->web = d->bind;
}

static void find_http_api(struct dev_cluster *d)
{
    char text[LIMIT_ADDRESS];
    const char *listen = broker_setting(d, "http_api.listen="), *why;
    struct config_address address;
    if (listen == NULL) listen = bound_address(d, PORT_HTTP_API, text);
    if (!config_address_parse(slice_of_text(listen), &address, &why)) return;
    const char *scheme = broker_has_https(d) ? "https" : "http";
    bool is_wildcard = config_address_is_wildcard(&address);
    snprintf(d->addresses.http_api, DEV_ADDRESS_SIZE, "%s://%s", scheme,
             host_port_text(is_wildcard ? d->web.host : address.host, address.port, text));
    snprintf(d->local_http_api, DEV_ADDRESS_SIZE, "%s://%s", scheme,
             host_port_text(is_wildcard ? LOOPBACK : address.host, address.port, text));
}

static void find_links(struct dev_cluster *d)
{
    char path[PATH_MAX];
    char address[LIMIT_ADDRESS];
    snprintf(path, sizeof path, "%s/controller/console-url", d->opts->directory);
    if (!read_first_line(path, d->addresses.console))
        snprintf(d->addresses.console, DEV_ADDRESS_SIZE, "http://%s/console/",
                 host_port_text(d->web.host, d->ports[PORT_CONSOLE], address));
    if (!d->opts->has_outside_registry)
        snprintf(d->addresses.schema_registry, DEV_ADDRESS_SIZE, "http://%s",
                 host_port_text(d->web.host, d->ports[PORT_REGISTRY], address));
    snprintf(d->addresses.metrics, DEV_ADDRESS_SIZE, "http://%s/metrics",
             host_port_text(d->web.host, d->ports[PORT_BROKER_HTTP], address));
}

static bool is_own_port(const struct dev_cluster *d, uint16_t port)
{
    for (enum port_use i = 0; i < PORTS; i++)
        if (d->ports[i] == port) return true;
    return is_in_broker_settings(d->opts, port);
}

/* A client on loopback is either behind a tunnel or on this machine, and both are told the published
 * address. A second listener makes that address work here too, unless a forwarder already has it. */
static void listen_on_published_port(struct dev_cluster *d, struct config_address published)
{
    static const char kafka[] = "listeners.kafka.";
    char address[LIMIT_ADDRESS];
    uint16_t free_port = 0;
    int fd = published.port == d->ports[PORT_CONTROL] ? reserve_port(LOOPBACK, &free_port) : -1;
    if (fd >= 0) {
        d->reservations[d->reservations_n++] = fd;
        d->ports[PORT_CONTROL] = free_port;
    }
    const char *ip = strcasecmp(published.host, "localhost") == 0 ? LOOPBACK : published.host;
    if (is_own_port(d, published.port) || (fd = reserve_port(ip, &published.port)) < 0) return;
    d->reservations[d->reservations_n++] = fd;
    /* It must require the same login. */
    for (size_t i = 0; i < d->opts->broker_settings_n; i++)
        if (strncmp(d->opts->broker_settings[i], kafka, strlen(kafka)) == 0)
            server_set(&d->broker, "listeners.published.%s",
                       d->opts->broker_settings[i] + strlen(kafka));
    server_set(&d->broker, "listeners.published.bind=%s",
               host_port_text(ip, published.port, address));
    server_set(&d->broker, "listeners.published.advertised=%s", d->advertised);
}

/* The address for clients may work only from outside: it is a port that a container publishes, or a
 * Service that waits for this cluster to be ready. The broker then registers the address that works
 * on this machine, and tells each client its own. Not with TLS, where the certificate has to name
 * the address. */
static void advertise(struct dev_cluster *d)
{
    struct server *b = &d->broker;
    struct config_address published;
    char address[LIMIT_ADDRESS], networks[CONFIG_TEXT_SIZE];
    const char *why = NULL;
    server_set(b, "listeners.kafka.advertised=%s", d->advertised);
    if (!config_address_parse(slice_of_text(d->advertised), &published, &why) ||
        config_address_is_wildcard(&published) || broker_setting(d, "tls.") != NULL ||
        broker_setting(d, "listeners.kafka.advertised=") != NULL)
        return;
    bool is_local = config_address_is_loopback(&published);
    if (snprintf(networks, sizeof networks, "::/0=%s", d->advertised) >= (int)sizeof networks)
        return;
    if (config_address_is_wildcard(&d->bind)) {
        if (is_local) client_networks_describe(d->ports[PORT_KAFKA], d->advertised, networks);
        server_set(b, "listeners.kafka.advertised=" LOOPBACK ":%u", d->ports[PORT_KAFKA]);
        server_set(b, "listeners.kafka.advertised_for=%s", networks);
        if (is_local) listen_on_published_port(d, published);
    } else if (is_local && config_address_is_loopback(&d->bind) &&
               published.port != d->ports[PORT_KAFKA]) {
        server_set(b, "listeners.kafka.advertised=%s", bound_address(d, PORT_KAFKA, address));
        server_set(b, "listeners.kafka.advertised_for=%s", networks);
    }
}

static void configure(struct dev_cluster *d)
{
    const struct dev_cluster_opts *o = d->opts;
    const char *log_level = o->is_verbose ? "info" : "error";
    char address[LIMIT_ADDRESS];
    struct server *c = &d->controller;
    c->config_file = o->controller_config_file;
    server_set(c, "data=%s/controller", o->directory);
    server_set(c, "listen=%s", bound_address(d, PORT_CONTROLLER, address));
    server_set(c, "http=%s", bound_address(d, PORT_CONSOLE, address));
    if (!o->has_outside_registry)
        server_set(c, "schema_registry.listen=%s", bound_address(d, PORT_REGISTRY, address));
    server_set(c, "log_level=%s", log_level);
    server_set(c, "development=true");
    if (!config_address_is_loopback(&d->bind)) {
        server_set(c, "insecure=true");
        if (o->console_hosts != NULL)
            server_set(c, "console_hosts=%s,%s", d->web.host, o->console_hosts);
        else
            server_set(c, "console_hosts=%s", d->web.host);
    }

    struct server *b = &d->broker;
    server_set(b, "data=%s/broker", o->directory);
    server_set(b, "controllers=%s", bound_address(d, PORT_CONTROLLER, address));
    server_set(b, "listeners.kafka.bind=%s", bound_address(d, PORT_KAFKA, address));
    advertise(d);
    server_set(b, "listeners.control.bind=%s", bound_address(d, PORT_CONTROL, address));
    server_set(b, "http=%s", bound_address(d, PORT_BROKER_HTTP, address));
    server_set(b, "http_api.listen=%s", bound_address(d, PORT_HTTP_API, address));
    server_set(b, "log_level=%s", log_level);
    if (strcmp(d->bind.host, LOOPBACK) != 0) server_set(b, "insecure=true");
    /* One broker has nothing to spread the coordinators over. */
    server_set(b, "offsets.topic.num.partitions=1");
    server_set(b, "transaction.state.log.num.partitions=1");
    for (size_t i = 0; i < o->broker_settings_n; i++) server_set(b, "%s", o->broker_settings[i]);
}

static bool start_until_ready(struct dev_cluster *d, struct server *s, struct err *err)
{
    bool has_reported = false;
    if (d->stop_signals > 0 || !server_start(s, d->opts->environment, err)) return false;
    while (d->stop_signals == 0 && s->pid != 0 && d->controller.pid != 0 && !server_is_ready(s)) {
        if (wait_for_event(d, SLOW_START_MS) || has_reported) continue;
        char what[sizeof s->status + 32];
        snprintf(what, sizeof what, "%s: %s", s->program,
                 s->status[0] != '\0' ? s->status : "starting");
        d->opts->on_waiting(d->opts->arg, what);
        has_reported = true;
    }
    return server_is_ready(s);
}

static bool is_serving(const struct dev_cluster *d)
{
    return d->stop_signals == 0 && d->controller.pid != 0 && d->broker.pid != 0;
}

static bool create_file(const char *path, const char *text, struct err *err)
{
    FILE *f = fopen(path, "we");
    bool is_written = f != NULL && fputs(text, f) >= 0;
    if (f != NULL && fclose(f) != 0) is_written = false;
    if (!is_written) err_set(err, "cannot create %s: %s", path, strerror(errno));
    return is_written;
}

static bool file_has_text(const char *path, const char *text)
{
    FILE *f = fopen(path, "re");
    if (f == NULL) return false;
    while (*text != '\0' && getc(f) == (unsigned char)*text) text++;
    bool is_equal = *text == '\0' && getc(f) == EOF;
    fclose(f);
    return is_equal;
}

static bool run_setup_command(struct dev_cluster *d, const char *what, const char *command,
                              const char *advice, struct err *err)
{
    const struct dev_cluster_opts *o = d->opts;
    server_set(&d->init, "FLOTILLA_CONTROLLERS=" LOOPBACK ":%u", d->ports[PORT_CONTROLLER]);
    server_set(&d->init, "AWS_ENDPOINT_URL_SQS=%s", d->local_http_api);
    d->init.program = what;
    if (!server_start_shell(&d->init, command, o->environment, err)) return false;
    for (int quiet_ms = SLOW_START_MS; is_serving(d) && d->init.pid != 0;) {
        if (wait_for_event(d, quiet_ms)) continue;
        o->on_waiting(o->arg, what);
        quiet_ms = -1;
    }
    int status = d->init.wait_status;
    if (d->init.pid == 0 && status == 0) return true;
    if (is_serving(d))
        err_set(err, "%s %s %d; %s", what,
                WIFEXITED(status) ? "exited with status" : "was ended by signal",
                WIFEXITED(status) ? WEXITSTATUS(status) : WTERMSIG(status), advice);
    return false;
}

static bool apply_files(struct dev_cluster *d, struct err *err)
{
    const char *command = d->opts->apply_command;
    return command == NULL ||
           (run_setup_command(d, "flotilla apply", command, "its message is above", err) &&
            is_serving(d));
}

/* The marker holds the command that last succeeded, so a changed command runs again. */
static bool initialize(struct dev_cluster *d, struct err *err)
{
    const struct dev_cluster_opts *o = d->opts;
    char marker[PATH_MAX];
    if (o->init_command == NULL) return true;
    snprintf(marker, sizeof marker, "%s/initialized", o->directory);
    if (file_has_text(marker, o->init_command)) {
        o->on_init_skipped(o->arg, marker);
        return true;
    }
    return run_setup_command(d, "the command of --init", o->init_command,
                             "the next start runs it again on the same data", err) &&
           create_file(marker, o->init_command, err) && is_serving(d);
}

static void remove_ready_file(const struct dev_cluster *d)
{
    if (d->opts->ready_file != NULL) unlink(d->opts->ready_file);
}

static void serve(struct dev_cluster *d, struct err *err)
{
    remove_ready_file(d);
    if (!choose_ports(d, err)) return;
    choose_bootstrap_address(d);
    choose_web_host(d);
    configure(d);
    if (!start_until_ready(d, &d->controller, err) || !start_until_ready(d, &d->broker, err))
        return;
    d->addresses.controller_port = d->ports[PORT_CONTROLLER];
    find_links(d);
    find_http_api(d);
    if (!apply_files(d, err) || !initialize(d, err)) return;
    if (d->opts->ready_file != NULL && !create_file(d->opts->ready_file, "", err)) return;
    d->opts->on_ready(d->opts->arg, &d->addresses);
    while (is_serving(d)) wait_for_event(d, -1);
    remove_ready_file(d);
}

static void stop(struct dev_cluster *d, struct server *s)
{
    server_signal(s, SIGTERM);
    while (s->pid != 0) {
        if (d->stop_signals > 1) server_signal(s, SIGKILL);
        wait_for_event(d, -1);
    }
}

/* SIGTERM itself ends a server that has not installed its signal handlers yet. */
static void report_failure(const struct server *s, struct err *err)
{
    int status = s->wait_status;
    if (err->text[0] != '\0') return;
    if (WIFEXITED(status) && WEXITSTATUS(status) != 0)
        err_set(err, "%s exited with status %d; its message is above", s->program,
                WEXITSTATUS(status));
    else if (WIFSIGNALED(status) && WTERMSIG(status) != SIGTERM)
        err_set(err, "%s was ended by a signal (%s)", s->program, strsignal(WTERMSIG(status)));
}

bool dev_cluster_run(const struct dev_cluster_opts *opts, struct err *err)
{
    struct dev_cluster d = { .opts = opts };
    sigset_t signals;
    err->text[0] = '\0';
    snprintf(d.bind.host, sizeof d.bind.host, "%s", opts->bind_host);
    sigemptyset(&signals);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGHUP);
    sigaddset(&signals, SIGCHLD);
    signal(SIGCHLD, SIG_DFL); /* if it were ignored, the exit statuses would be lost */
    sigprocmask(SIG_BLOCK, &signals, NULL);
    d.signal_fd = signalfd(-1, &signals, SFD_CLOEXEC | SFD_NONBLOCK);
    if (d.signal_fd < 0) {
        err_set(err, "cannot wait for signals: %s", strerror(errno));
        return false;
    }
    server_init(&d.controller, "flotilla-controller");
    server_init(&d.broker, "flotilla-broker");
    server_init(&d.init, "the command of --init");

    serve(&d, err);
    bool was_asked_to_stop = d.stop_signals > 0;
    stop(&d, &d.init);
    stop(&d, &d.broker);
    stop(&d, &d.controller);

    report_failure(&d.controller, err);
    report_failure(&d.broker, err);
    if (!was_asked_to_stop && err->text[0] == '\0')
        err_set(err, "the controller or the broker was stopped by another process");
    server_close(&d.controller);
    server_close(&d.broker);
    server_close(&d.init);
    close(d.signal_fd);
    for (size_t i = 0; i < d.reservations_n; i++) close(d.reservations[i]);
    return err->text[0] == '\0';
}
