/* What a replica's committed log says about mirroring. Used only on the event loop. */
#ifndef FLOTILLA_BROKER_MIRROR_MIRROR_PARTITION_H
#define FLOTILLA_BROKER_MIRROR_MIRROR_PARTITION_H

#include "broker/partition/partition.h"

/* All zeros before the begin entry, and for an ordinary partition. */
struct mirror_facts {
    uint64_t since_version; /* of the mirror topic that the last begin entry belongs to */
    bool has_ended;         /* the end entry follows that begin entry */
    uint64_t end_offset;    /* with has_ended: the offset after the last mirrored one */
};

struct mirror_facts mirror_partition_facts(const struct partition *p);
/* The leader has all that the source had so long ago; -1 if that is unknown. */
int64_t mirror_partition_age_ms(const struct partition *p);

#endif
