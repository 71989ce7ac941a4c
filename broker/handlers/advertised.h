/* The address of a broker that a response names. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_HANDLERS_ADVERTISED_H
#define FLOTILLA_BROKER_HANDLERS_ADVERTISED_H

#include "broker/metadata/cluster.h"
#include "common/rpc/request.h"

/* Whether any listener of the broker that serves this request has advertised_for. */
bool advertised_depends_on_client(const struct request *r);
/* Returns the listener of broker `node_id` as the client of this request should see it. That is
 * `listener` itself, which may be NULL, unless it belongs to this broker and its advertised_for
 * names the client's network. The copy for that case lives in the request's arena. */
const struct cluster_listener *advertised_listener(struct request *r, int32_t node_id,
                                                   const struct cluster_listener *listener);

#endif
