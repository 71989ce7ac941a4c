/* What the handlers of the share group APIs have in common. */
#ifndef FLOTILLA_BROKER_HANDLERS_SHARE_REQUESTS_H
#define FLOTILLA_BROKER_HANDLERS_SHARE_REQUESTS_H

#include "broker/context/context.h"
#include "broker/group/share_group.h"
#include "common/rpc/request.h"

/* NONE from feature level 2. Otherwise UNSUPPORTED_VERSION, or COORDINATOR_NOT_AVAILABLE while this
 * broker does not know the level. */
enum kafka_error share_requests_check_level(const struct request *r);
/* As coordinator_desk, after that check. */
enum kafka_error share_requests_desk(const struct request *r, struct slice group_id,
                                     struct desk **out);
/* group_mirror_admit, except that a request with a consumer group's id must not take that over. */
enum kafka_error share_requests_admit(const struct broker *b, struct desk *d,
                                      struct slice group_id);
/* The error code for a result of share_group.h. */
int16_t share_requests_code(enum kafka_error result);
/* The message for such a result, in the request's arena or static. It is null if the code says all. */
struct slice share_requests_message(struct request *r, enum kafka_error result);

#endif
