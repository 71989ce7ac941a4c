/* The option --kubernetes of `flotilla cert`: the host names of a release of the Helm chart, and its
 * certificates as Secrets. The names must agree with configs/helm/flotilla/templates. */
#ifndef FLOTILLA_CLI_CERT_KUBERNETES_H
#define FLOTILLA_CLI_CERT_KUBERNETES_H

#include "controller/cli/client/cli.h"
#include "controller/cli/commands/security/cert_directory.h"

enum {
    KUBERNETES_CONTROLLERS = 5, /* the most that a release can have */
    KUBERNETES_BROKERS_DEFAULT = 12,
    KUBERNETES_BROKERS_MAX = 200,
};

/* Validates the options that belong to --kubernetes, also if that is absent. Returns an enum cli_exit. */
int cert_kubernetes_check(struct cli *cli);
/* Fails if the directory has the certificates of another cluster, whose CA and administrator's key the
 * release would receive. Returns an enum cli_exit. */
int cert_kubernetes_check_directory(struct cli *cli);
/* The number of brokers that get a certificate. */
int cert_kubernetes_brokers(struct cli *cli);
/* The node as "ID=HOST,...", in the arena. `role` is "broker" or "controller". */
const char *cert_kubernetes_node(struct cli *cli, const char *role, int id);
/* Prints a Secret for each entry and one for the metrics token. Prints nothing if it fails. */
int cert_kubernetes_print(struct cli *cli, const struct cert_directory *directory,
                          const struct cert_entry *entries, size_t n);

#endif
