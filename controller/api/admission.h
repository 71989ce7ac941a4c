/* Decides which processes a controller accepts handshakes and requests from. It applies the rules
 * of authority.h to the caller's address and to the stored brokers and controllers.
 *
 * The functions with an `owner` are callbacks of struct node_program; it is the struct controller. */
#ifndef FLOTILLA_CONTROLLER_API_ADMISSION_H
#define FLOTILLA_CONTROLLER_API_ADMISSION_H

#include "common/rpc/service.h"

struct controller;

/* Applies the configuration, at start-up and after each reload. */
void admission_configure(struct controller *c);

enum status admission_authorize(void *owner, const struct request *r, struct err *err);
/* Both return NULL to accept the handshake, or the reason to reject it. */
const char *admission_check_address(void *owner, struct process_id process,
                                    const struct env_ip *ip);
const char *admission_check_new_broker_run(void *owner, const struct request *hello);
const char *admission_may_greet(void *owner, const struct greeting *theirs,
                                const struct caller *caller);

struct hello_testimony;
void admission_list_witnesses(void *owner);
void admission_on_check(void *owner, struct request *hello, struct hello_testimony *out);

#endif
