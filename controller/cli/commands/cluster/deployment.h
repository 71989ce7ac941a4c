/* A deployment is the machines of one secure cluster, and the configuration files that they need.
 * Machine i runs broker i + 1, and the first machines also run the controller with that id.
 *
 * Plain data that points into its owner's arena. Nothing here does I/O. */
#ifndef FLOTILLA_CLI_DEPLOYMENT_H
#define FLOTILLA_CLI_DEPLOYMENT_H

#include "common/base/arena.h"
#include "common/base/err.h"
#include "common/config/address.h"
#include "controller/cli/commands/security/cert_directory.h"
#include "controller/cli/format/args.h"

struct deployment_machine {
    /* Nodes and clients connect to the first. The others are only in its certificates. */
    const char *hosts[CERT_HOSTS_MAX];
    size_t hosts_n;
    const char *rack; /* NULL = none */
};

struct deployment {
    struct deployment_machine *machines;
    size_t machines_n;
    size_t controllers_n; /* 1, 3 or 5, and at most machines_n */
    struct config_network *allow;
    size_t allow_n;
};

/* Reads the arguments of `flotilla cluster init`. If it returns false, `err` names the wrong one. */
bool deployment_parse(const struct args *args, struct arena *arena, struct deployment *out,
                      struct err *err);

/* These return text from malloc. */
char *deployment_controller_yaml(const struct deployment *d, size_t machine);
char *deployment_broker_yaml(const struct deployment *d, size_t machine);
/* The value of --controllers for this cluster. */
char *deployment_controller_addresses(const struct deployment *d);

/* The text of install.sh, which the build embeds. */
extern const char deployment_install_script[];

#endif
