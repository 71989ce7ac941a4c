#include "broker/mirror/mirror_state.h"

int32_t mirror_state_last_epoch(const struct mirror_state *s, uint64_t end_offset)
{
    /* A leader can fail between an epoch entry and the batch that it announces. */
    return end_offset > s->epoch_offset ? s->source_epoch : s->previous_epoch;
}

static void begin_epoch(struct mirror_state *s, int32_t epoch, uint64_t offset)
{
    s->previous_epoch = mirror_state_last_epoch(s, offset);
    s->source_epoch = epoch;
    s->epoch_offset = offset;
}

/* A leader can also fail before it has filled the range, and its successor then finds it again. */
static void add_lost(struct mirror_state *s, uint64_t from_offset, uint64_t to_offset)
{
    mirror_fingerprint_init(&s->last_batch);
    if (from_offset < s->lost_to_offset)
        from_offset = s->lost_to_offset;
    else
        s->lost_from_offset = from_offset;
    if (to_offset <= from_offset) return;
    s->lost_offsets += to_offset - from_offset;
    s->lost_to_offset = to_offset;
}

static void resume(struct mirror_state *s, const struct mirror_entry_resume *e)
{
    if (s->block_reason == MIRROR_REASON_DIVERGED) {
        s->source_epoch = s->previous_epoch = -1;
        s->may_be_ahead = true;
        mirror_fingerprint_init(&s->last_batch);
    }
    s->block_reason = MIRROR_REASON_NONE;
    s->block_source_offset = -1;
    s->resume_version = e->version;
    s->synced_ms = e->wall_ms;
}

void mirror_state_apply(struct mirror_state *s, const struct mirror_entry *e, uint64_t offset)
{
    switch (e->kind) {
    case MIRROR_ENTRY_BEGIN:
        mirror_state_init(s);
        s->since_version = e->begin.since_version;
        s->begin_offset = offset;
        break;
    case MIRROR_ENTRY_EPOCH:
        begin_epoch(s, e->epoch.source_epoch, offset);
        s->may_be_ahead = false;
        break;
    case MIRROR_ENTRY_SYNCED: s->synced_ms = e->synced.wall_ms; break;
    case MIRROR_ENTRY_LOST: add_lost(s, offset, e->lost.to_offset); break;
    case MIRROR_ENTRY_BLOCK:
        s->block_reason = e->block.reason;
        s->block_source_offset = e->block.source_offset;
        break;
    case MIRROR_ENTRY_RESUME: resume(s, &e->resume); break;
    case MIRROR_ENTRY_BEHIND: s->source_end_offset = e->behind.source_end_offset; break;
    case MIRROR_ENTRY_END:
        s->has_ended = true;
        s->end_offset = offset;
        break;
    }
}

struct mirror_fingerprint mirror_fingerprint_of(const struct record_batch *b)
{
    return (struct mirror_fingerprint){ .base_offset = b->base_offset,
                                        .end_offset = record_batch_offset_end(b),
                                        .count = b->count,
                                        .attributes = b->attributes,
                                        .crc = b->crc,
                                        .max_timestamp_ms = b->max_timestamp_ms,
                                        .producer_id = b->producer_id,
                                        .base_sequence = b->base_sequence };
}

void mirror_state_apply_batch(struct mirror_state *s, const struct record_batch *b)
{
    if (mirror_state_is_mirroring(s) && b->count > 0) s->last_batch = mirror_fingerprint_of(b);
}
