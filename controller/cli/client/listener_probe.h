/* Finds the brokers that clients cannot reach, which the controllers cannot see from inside.
 *
 * It sends ApiVersions to every advertised address, naming the cluster and the broker that it expects
 * there (KIP-1242). That needs no login, so no password or token is sent. */
#ifndef FLOTILLA_CLI_LISTENER_PROBE_H
#define FLOTILLA_CLI_LISTENER_PROBE_H

#include "controller/cli/client/cli.h"
#include "proto/gen/cluster_status.h"

/* Adds to s->problems, in `arena`. With `only`, that listener alone is probed and must work, and a
 * broker may lack the others. */
void listener_probe(struct cli *cli, const char *only, struct cluster_status_response *s,
                    struct arena *arena);

#endif
