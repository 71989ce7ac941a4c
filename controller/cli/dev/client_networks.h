/* Tells the clients that reach flotilla dev directly from those that come through a published port.
 *
 * A Kafka request does not say which address the client dialed, so the client's IP address decides.
 * Docker and Podman forward a published port from the gateway, from the container's own address, or
 * from outside its subnets. Tunnels and Podman's pasta forward it from loopback. Any other client on
 * a subnet is another container. */
#ifndef FLOTILLA_DEV_CLIENT_NETWORKS_H
#define FLOTILLA_DEV_CLIENT_NETWORKS_H

#include <stdint.h>

#include "common/config/security.h"

/* Writes the broker's advertised_for. Clients on this machine's IPv4 subnets get the address there
 * with `port`, and all others get `published`. Subnets that do not fit into the option, which takes
 * at least four, are left out. */
void client_networks_describe(uint16_t port, const char *published, char out[CONFIG_TEXT_SIZE]);

#endif
