/* Group ids as text. The protocol says that they are UTF-8, but a client can send any bytes. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_GROUP_ID_H
#define FLOTILLA_BROKER_GROUP_CORE_GROUP_ID_H

#include <stdint.h>

#include "common/base/slice.h"

enum { GROUP_ID_LABEL_SIZE = 288 };
/* The id as a metric label: valid UTF-8 that differs for different ids. Control characters and
 * invalid bytes become \xNN, and so does a backslash before an "x". A label of more than 249 bytes
 * is cut, and ends in "..." and a hash of the whole id. */
void group_id_label(struct slice id, char out[GROUP_ID_LABEL_SIZE]);

#endif
