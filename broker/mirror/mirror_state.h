/* The replicated state of a mirrored partition, and how its entries change it. The fields are defined
 * in proto/schema/mirror_log.schema. Everything here is pure. */
#ifndef FLOTILLA_BROKER_MIRROR_MIRROR_STATE_H
#define FLOTILLA_BROKER_MIRROR_MIRROR_STATE_H

#include "proto/gen/mirror_log.h"
#include "proto/record_batch.h"

/* `offset` is where the log ends at the entry. */
void mirror_state_apply(struct mirror_state *s, const struct mirror_entry *e, uint64_t offset);
void mirror_state_apply_batch(struct mirror_state *s, const struct record_batch *b);

/* The log is between a begin entry and its end entry. */
static inline bool mirror_state_is_mirroring(const struct mirror_state *s)
{
    return s->since_version != 0 && !s->has_ended;
}

/* The source's leader epoch of the last offset of a log that ends at `end_offset`; -1 if unknown. */
int32_t mirror_state_last_epoch(const struct mirror_state *s, uint64_t end_offset);
struct mirror_fingerprint mirror_fingerprint_of(const struct record_batch *b);

/* Whether a reverse mirror continues this log, and has yet to find that the source has its records. */
static inline bool mirror_state_is_unproven(const struct mirror_state *s)
{
    return s->begin_offset > 0 && s->synced_ms == 0;
}

#endif
