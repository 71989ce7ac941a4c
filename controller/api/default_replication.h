/* The replication factor of a topic whose request states none. It must not depend on which controller
 * leads, so it is the median of the controllers' files, as their latest greetings have stated them.
 * Of two middle values, the safer one applies.
 *
 * Used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_API_DEFAULT_REPLICATION_H
#define FLOTILLA_CONTROLLER_API_DEFAULT_REPLICATION_H

#include "controller/context/context.h"

int32_t default_replication_in_force(const struct controller *c);
/* The value in that controller's file, or 0 if it is not known. */
int32_t default_replication_stated(const struct controller *c, int32_t node_id);

#endif
