/* Finds the queues whose messages wait while no worker takes any. Dead-letter queues are left out,
 * because their messages are meant to wait. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_UNATTENDED_H
#define FLOTILLA_BROKER_SHARE_SHARE_UNATTENDED_H

#include "common/health/problems.h"

struct share_service;

/* Call it for every heartbeat, because it also notes which queues have workers. Returns false while
 * an overdue queue has not been watched for long enough, as after a change of leader. */
bool share_unattended_add_findings(struct share_service *s, struct problems *ps);

#endif
