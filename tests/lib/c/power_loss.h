/* power_loss -- the power fails on a disk that lossdisk watched: what no sync covers is taken back.
 * Called when every process that used the disk is dead.
 *
 * ALL   nothing that was not synced survives.
 * DICE  of each file's unsynced bytes some 512-byte sectors survive, in their newest form, at odds
 *       that the seed draws (none, few, half, most, all); of its unsynced changes of size the first
 *       few; of the unsynced changes of names the first few, over the whole disk, as a journaling
 *       file system keeps them. Bytes that were never there come back as zeros.
 *
 * A rename between two folders is durable when either is synced: such file systems commit it whole.
 * Afterwards the journal is empty: what the disk holds now is durable. */
#ifndef FLOTILLA_TESTS_LIB_POWER_LOSS_H
#define FLOTILLA_TESTS_LIB_POWER_LOSS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum power_loss_mode { POWER_LOSS_ALL, POWER_LOSS_DICE };

struct power_loss_report {
    size_t records;              /* in the journal */
    size_t unsynced, taken_back; /* changes of bytes and sizes */
    size_t names_unsynced, names_taken_back;
    uint64_t bytes_taken_back;
};

/* `root` is the disk, `journal` what lossdisk wrote for it, without ".journal". False: `why` says
 * what cannot be. */
bool power_loss(const char *root, const char *journal, enum power_loss_mode mode, uint64_t seed,
                struct power_loss_report *out, char *why, size_t why_size);

#endif
