/* Recognizes the clients of Kafka Streams by the suffixes that it gives their ids.
 *
 * Streams discards a store that is newer than its topic only after OFFSET_OUT_OF_RANGE. It is sure to
 * await that response only if the topic's end is beyond the store's checkpoint. */
#ifndef FLOTILLA_BROKER_HANDLERS_STREAMS_CLIENTS_H
#define FLOTILLA_BROKER_HANDLERS_STREAMS_CLIENTS_H

#include "common/base/queue_names.h"

static inline bool streams_client_is_global(struct slice client_id)
{
    return queue_name_before(client_id, "-global-consumer").n > 0;
}

static inline bool streams_client_fills_stores(struct slice client_id)
{
    return streams_client_is_global(client_id) ||
           queue_name_before(client_id, "-restore-consumer").n > 0;
}

/* Other applications give an admin client such a name too. */
static inline bool streams_client_is_admin(struct slice client_id)
{
    return queue_name_before(client_id, "-admin").n > 0;
}

#endif
