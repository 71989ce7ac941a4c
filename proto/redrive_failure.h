/* Explains why a redrive has failed, for the CLI and SQS. */
#ifndef FLOTILLA_PROTO_REDRIVE_FAILURE_H
#define FLOTILLA_PROTO_REDRIVE_FAILURE_H

#include "proto/gen/redrive_log.h"

enum { REDRIVE_CHOSEN_MAX = 1000 }; /* a task that chooses more dead letters is refused */

static inline const char *redrive_failure_explain(enum redrive_failure failure)
{
    static const char *const texts[] = {
        [REDRIVE_FAILURE_NONE] = "",
        [REDRIVE_FAILURE_NO_ORIGIN] =
            "A client has written some of the messages, or their group is gone. Name a destination.",
        [REDRIVE_FAILURE_NO_COPY] =
            "Some dead letters have no readable copy of their record. Their original is gone or "
            "exceeds 2 MiB, the redrive names a destination, or the upgrade is not finalized.",
        [REDRIVE_FAILURE_TARGET_REFUSES] =
            "A target is missing, compacted, or a mirror's copy. Name another destination.",
        [REDRIVE_FAILURE_DENIED] = "The user who started it lacks Read on the dead-letter queue or "
                                   "its group, or Write on a target.",
        [REDRIVE_FAILURE_TOO_MANY_LEFT] =
            "They lie behind 65,536 messages that stay. Move or delete those first.",
        [REDRIVE_FAILURE_MIRRORED] = "The dead-letter queue has become a mirror's copy.",
        [REDRIVE_FAILURE_INTERRUPTED] = "Its start did not reach every partition. Start it again.",
    };
    return texts[failure];
}

#endif
