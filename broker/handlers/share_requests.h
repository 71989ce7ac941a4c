/* What the handlers of the share group APIs have in common. */
#ifndef FLOTILLA_BROKER_HANDLERS_SHARE_REQUESTS_H
#define FLOTILLA_BROKER_HANDLERS_SHARE_REQUESTS_H

#include "broker/context/context.h"
#include "broker/group/share_group.h"
#include "common/rpc/request.h"

/* group_mirror_admit, except that a request with a consumer group's id must not take that over. */
enum kafka_error share_requests_admit(const struct broker *b, struct desk *d,
                                      struct slice group_id);
/* The error code for a result of share_group.h. */
int16_t share_requests_code(enum kafka_error result);
/* The message for such a result. It is null if the code says all. */
struct slice share_requests_message(enum kafka_error result);

#endif
