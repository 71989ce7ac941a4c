/* Decides when a restore stops waiting for one object. An outage of the whole store never counts
 * against an object. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_TIERING_UNREADABLE_OBJECT_H
#define FLOTILLA_BROKER_TIERING_UNREADABLE_OBJECT_H

#include "broker/tiering/tiering_impl.h"

enum read_failure { READ_DAMAGED /* missing or corrupt */, READ_REJECTED, READ_UNAVAILABLE };

/* All zeros means that no read has failed. */
struct unreadable_object {
    enum read_failure failure;
    uint64_t since_ms; /* of the first read that failed in this way */
    bool follows_loss; /* objects are archived in thousands, so the wait is then shorter */
};

/* Call it after each failed read. */
bool unreadable_object_is_lost(struct unreadable_object *u, struct tiering_service *s,
                               enum read_failure failure);

#endif
