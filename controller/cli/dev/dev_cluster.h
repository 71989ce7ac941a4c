/* Runs one controller and one broker in the foreground, for flotilla dev. They are the installed
 * servers, so what works against them works against a real cluster. */
#ifndef FLOTILLA_DEV_DEV_CLUSTER_H
#define FLOTILLA_DEV_DEV_CLUSTER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

enum { DEV_KAFKA_PORT = 9092, DEV_CONTROLLER_PORT = 9190, DEV_ADDRESS_SIZE = 400 };

/* Where the running cluster is reached. */
struct dev_addresses {
    char bootstrap[DEV_ADDRESS_SIZE];
    char console[DEV_ADDRESS_SIZE]; /* a link that signs in once */
    char metrics[DEV_ADDRESS_SIZE];
    char schema_registry[DEV_ADDRESS_SIZE]; /* empty if an outside one is configured */
    char http_api[DEV_ADDRESS_SIZE];        /* empty if a broker setting turns it off */
    uint16_t controller_port;
};

struct dev_cluster_opts {
    const char *directory;
    const char *bind_host;  /* an IP address */
    uint16_t port;          /* 0 = any free port */
    uint16_t console_port;  /* 0 = the default one, or any free port */
    uint16_t registry_port; /* likewise */
    uint16_t http_port;     /* likewise */
    bool has_outside_registry;
    /* HOST:PORT for clients, or a file that will contain it. Both NULL: the bound address. */
    const char *advertised, *advertised_file;
    const char *console_hosts;          /* those of the controller's file, or NULL */
    const char *const *broker_settings; /* KEY=VALUE */
    size_t broker_settings_n;
    const char *controller_config_file; /* may be NULL */
    const char *apply_command;          /* for sh, at every start; may be NULL */
    const char *init_command;           /* for sh, before the first on_ready; may be NULL */
    const char *ready_file;             /* exists while the cluster is ready; may be NULL */
    bool is_verbose;
    char *const *environment;
    void (*on_waiting)(void *arg, const char *what);
    void (*on_init_skipped)(void *arg, const char *marker_path);
    void (*on_ready)(void *arg, const struct dev_addresses *addresses);
    void *arg;
};

/* Returns true after SIGINT, SIGTERM or SIGHUP, once both servers have stopped cleanly. Returns false
 * if a server cannot start or exits by itself, or a command fails. No child is left either way. */
bool dev_cluster_run(const struct dev_cluster_opts *opts, struct err *err);

#endif
