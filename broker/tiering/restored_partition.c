/* What a finished restore means for a partition: its losses, its marker and its leader epochs. */
#include <inttypes.h>
#include <string.h>

#include "broker/tiering/tiering_impl.h"

struct loss {
    uint64_t offsets;
    uint64_t first_offset, end_offset; /* of the first range */
};

static void add_range(struct loss *loss, uint64_t first_offset, uint64_t end_offset)
{
    if (first_offset >= end_offset) return;
    if (loss->offsets == 0) loss->first_offset = loss->end_offset = first_offset;
    if (loss->end_offset == first_offset) loss->end_offset = end_offset;
    loss->offsets += end_offset - first_offset;
}

static struct loss loss_of(const struct manifest *m)
{
    struct loss loss = { 0 };
    if (m->restore.phase != RESTORE_PHASE_DONE || m->restore.lost_end_offset == 0) return loss;
    for (size_t i = 0; i < m->chain.objects.n; i++)
        if (restore_is_hole(&m->chain.objects.at[i]))
            add_range(&loss, m->chain.objects.at[i].first_offset, chain_object_end(&m->chain, i));
    add_range(&loss, m->restore.end_offset, m->restore.lost_end_offset);
    return loss;
}

void restore_loss_update(struct tiered_partition *tp)
{
    const struct loss loss = loss_of(&tp->manifest);
    struct err text;
    free(tp->restore_loss);
    tp->restore_loss = NULL;
    tp->restore_lost_offsets = loss.offsets;
    if (loss.offsets == 0) return;
    err_set(&text,
            "the restore lost the offsets %" PRIu64 " to %" PRIu64
            "%s, because an object is missing "
            "or corrupt, or the store refuses it. What is left of them stays in the bucket; "
            "`flotilla remote purge TOPIC` deletes that last copy, and clears this message",
            loss.first_offset, loss.end_offset - 1,
            loss.offsets > loss.end_offset - loss.first_offset ? " and later ones" : "");
    tp->restore_loss = strdup(text.text);
    ASSERT(tp->restore_loss != NULL);
}

/* Until a record takes one of the lost offsets, the objects behind the gap still belong to this log,
 * and another restore may use them. */
uint64_t restored_marker_offset(const struct tiered_partition *tp)
{
    const struct manifest *m = &tp->manifest;
    bool is_unwritten = m->chain.first_offset == m->restore.end_offset &&
                        partition_high_watermark(tp->partition) == m->restore.end_offset;
    bool keeps_lost_offsets = is_unwritten && m->restore.lost_end_offset > m->restore.end_offset;
    return keeps_lost_offsets ? m->restore.lost_end_offset : m->chain.first_offset;
}

uint64_t restored_end_offset(const void *state, uint32_t epoch)
{
    const struct tiering_restore *restore =
        &((const struct tiered_partition *)state)->manifest.restore;
    return epoch < restore->term ? restore->end_offset : 0;
}
