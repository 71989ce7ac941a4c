/* Attributes requests to their clients (common/activity/activity.h). Requests of nodes, and those of
 * a login, belong to no client. Used only on the event loop. */
#ifndef FLOTILLA_RPC_REQUEST_ACTIVITY_H
#define FLOTILLA_RPC_REQUEST_ACTIVITY_H

#include "common/activity/refusals.h"
#include "common/rpc/request.h"

struct activity *service_activity(struct service *s);
struct refusals *service_refusals(struct service *s);

/* ---- for the service ---- */

/* Sets r->client. */
void request_activity_begin(struct activity *a, struct request *r);
void request_activity_end(struct activity *a, const struct request *r, uint64_t duration_us);
void request_activity_disconnect(const struct caller *caller);

#endif
