/* What the owner of a replica can learn about the snapshot that the replica is receiving. */
#ifndef FLOTILLA_RAFT_INSTALL_H
#define FLOTILLA_RAFT_INSTALL_H

#include <stdbool.h>
#include <stdint.h>

struct replica;

/* The bytes received so far; 0 if no transfer is running. */
uint64_t install_received_bytes(const struct replica *r);
bool install_is_running(const struct replica *r);

#endif
