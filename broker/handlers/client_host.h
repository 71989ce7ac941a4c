/* client_host -- where a member of a consumer group is, as Kafka shows it: "/10.0.0.7". */
#ifndef FLOTILLA_BROKER_HANDLERS_CLIENT_HOST_H
#define FLOTILLA_BROKER_HANDLERS_CLIENT_HOST_H

#include "common/rpc/request.h"

/* In the request's arena. Its caller is there. */
struct slice client_host(struct request *r);

#endif
