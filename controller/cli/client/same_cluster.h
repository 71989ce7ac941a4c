/* Keeps a command from reaching one cluster's controllers when the user has named another
 * cluster's brokers in FLOTILLA_BOOTSTRAP. */
#ifndef FLOTILLA_CLI_SAME_CLUSTER_H
#define FLOTILLA_CLI_SAME_CLUSTER_H

#include "controller/cli/client/cli.h"

/* If the command takes its addresses from FLOTILLA_CONTROLLERS and FLOTILLA_BOOTSTRAP, one of them
 * may be left over from work on another cluster. Returns false after reporting that they differ.
 * Brokers that are silent and unknown to the controllers also stop a command that may change the
 * controllers' cluster. So do silent controllers, if the brokers have other ones. */
bool same_cluster_check_variables(struct cli *cli);

#endif
