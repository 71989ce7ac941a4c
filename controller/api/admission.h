/* Decides which processes a controller accepts handshakes and requests from. It applies the rules
 * of authority.h to the caller's address and to the stored brokers and controllers.
 *
 * Both functions are callbacks of struct node_program; `owner` is the struct controller. */
#ifndef FLOTILLA_CONTROLLER_API_ADMISSION_H
#define FLOTILLA_CONTROLLER_API_ADMISSION_H

#include "common/rpc/service.h"

enum status admission_authorize(void *owner, const struct request *r, struct err *err);
/* Returns NULL to accept the handshake, or the reason to reject it. */
const char *admission_may_greet(void *owner, const struct greeting *theirs,
                                const struct caller *caller);

#endif
