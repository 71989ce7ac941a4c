/* What the handlers of streams groups do with the topics of a topology, as the request's principal. */
#ifndef FLOTILLA_BROKER_HANDLERS_STREAMS_TOPICS_H
#define FLOTILLA_BROKER_HANDLERS_STREAMS_TOPICS_H

#include "broker/group/streams/streams_group.h"
#include "common/rpc/request.h"

bool streams_topics_may_describe(const struct request *r, const struct streams_topology *topology);
/* Starts to create the group's missing internal topics, if that is due. */
void streams_topics_create(struct request *r, struct streams_group *g, struct slice group_id);

#endif
