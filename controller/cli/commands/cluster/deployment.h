/* A deployment is the machines of one secure cluster, and the configuration files that they need.
 * Machine i runs broker i + 1, and the first machines also run the controller with that id. Each
 * further broker of a machine adds DEPLOYMENT_SLOT_STEP to the id and to the ports.
 *
 * Plain data that points into its owner's arena. Nothing here does I/O. */
#ifndef FLOTILLA_CLI_DEPLOYMENT_H
#define FLOTILLA_CLI_DEPLOYMENT_H

#include "common/base/arena.h"
#include "common/base/err.h"
#include "common/config/address.h"
#include "controller/cli/arguments/args.h"
#include "controller/cli/commands/security/cert_directory.h"

enum { DEPLOYMENT_SLOT_STEP = 100, DEPLOYMENT_SLOTS_MAX = 32, DEPLOYMENT_NAME_SIZE = 24 };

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
    size_t slots_n;       /* brokers on each machine */
    struct config_network *allow;
    size_t allow_n;
    bool has_notify_file;
};

/* Reads the arguments of `flotilla cluster init`. If it returns false, `err` names the wrong one. */
bool deployment_parse(const struct args *args, struct arena *arena, struct deployment *out,
                      struct err *err);
/* Whether the controllers will accept every broker. */
bool deployment_check_allow(const struct deployment *d, struct err *err);
bool deployment_rack_is_valid(const char *rack);
/* Whether the texts differ in one number only, as the hosts of two machines often do. */
bool deployment_are_siblings(const char *a, const char *b);

struct deployment_node {
    bool is_broker;
    size_t machine, slot;
    int32_t node_id;
    /* Of its configuration file and directories: controller, broker or broker-ID. */
    char name[DEPLOYMENT_NAME_SIZE];
};

struct deployment_node deployment_controller(size_t machine);
struct deployment_node deployment_broker(size_t machine, size_t slot);

/* These return text from malloc. */
char *deployment_node_yaml(const struct deployment *d, const struct deployment_node *node);
/* The value of --controllers for this cluster. */
char *deployment_controller_addresses(const struct deployment *d);
/* The HTTP address of the first controller. Returns `out`. */
const char *deployment_console_address(const struct deployment *d, char out[LIMIT_ADDRESS]);

/* The text of install.sh, which the build embeds. */
extern const char deployment_install_script[];

#endif
