/* Lists the backlogs of the share groups in the partitions that this broker leads, for the history.
 * Used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_BACKLOGS_H
#define FLOTILLA_BROKER_SHARE_SHARE_BACKLOGS_H

#include "proto/gen/history_common.h"

struct share_service;

/* The names are valid in this event-loop iteration. */
void share_backlogs_each(const struct share_service *s,
                         void (*visit)(void *arg, struct history_group row), void *arg);

#endif
