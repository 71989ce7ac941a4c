/* How a partition's leader learns which schemas its topic allows. broker/agent/topic_schemas.h
 * implements it.
 *
 * The directory outlives every append, and is used only on the event loop. */
#ifndef FLOTILLA_BROKER_PARTITION_SCHEMA_DIRECTORY_H
#define FLOTILLA_BROKER_PARTITION_SCHEMA_DIRECTORY_H

#include "common/base/status.h"
#include "common/base/uuid.h"

struct schema_directory {
    /* NULL if the topic is not validated. Take a reference to keep it beyond the next image. */
    struct allowed_schemas *(*find)(struct schema_directory *d, struct uuid topic_id);
    /* OK: `find` has every schema that was registered before the ticket was taken. BUSY: not yet, so
     * call again later. UNAVAILABLE: the controllers do not respond. */
    enum status (*refresh)(struct schema_directory *d, uint64_t ticket);
};

struct append_schemas {
    struct schema_directory *directory; /* NULL: the schemas are not checked */
    uint64_t ticket;                    /* taken when the batch arrived */
    /* private */
    enum { SCHEMAS_UNCONFIRMED, SCHEMAS_REFRESHING, SCHEMAS_CURRENT } state;
};

#endif
