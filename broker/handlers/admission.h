/* Decides which processes a broker accepts handshakes and requests from.
 *
 * On the control listener, a process must first complete the Hello handshake
 * (common/node/node_checks.h), which is accepted only from these addresses:
 *
 *   a controller   a controller's address, or the `allow` list
 *   a broker       those, 127.0.0.1, ::1, or an address of the control listener that it registered
 *
 * The functions are callbacks of struct node_program and struct client_opts; `owner` is the struct
 * broker. */
#ifndef FLOTILLA_BROKER_HANDLERS_ADMISSION_H
#define FLOTILLA_BROKER_HANDLERS_ADMISSION_H

#include "common/rpc/service.h"

struct broker;

/* Applies the configuration, at start-up and after each reload. */
void broker_admission_configure(struct broker *b);

enum status broker_authorize(void *owner, const struct request *r, struct err *err);
/* Both return NULL to accept the handshake, or the reason to reject it. */
const char *broker_check_address(void *owner, struct process_id process, const struct env_ip *ip);
const char *broker_check_hello(void *owner, const struct greeting *theirs,
                               const struct caller *caller);
/* Returns the reason to reject a controller that has left the quorum, or NULL. */
const char *broker_check_controller(void *owner, const struct greeting *controller);
void broker_list_witnesses(void *owner);

#endif
