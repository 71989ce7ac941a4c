/* How far each partition must reach in the bucket, according to the backups of the offsets. A listing
 * alone cannot show that the newest objects have vanished, and the groups would then skip the input
 * whose results they held.
 *
 * Read those backups before the listing, because a live cluster goes on uploading. Nothing here has
 * effects. */
#ifndef FLOTILLA_CONTROLLER_RESTORE_EXPECTED_ENDS_H
#define FLOTILLA_CONTROLLER_RESTORE_EXPECTED_ENDS_H

#include "common/remote/restore_chain.h"
#include "proto/gen/offsets_backup.h"

/* All zeros is empty. */
struct expected_ends {
    ARRAY_OF(struct uploaded_end)
    rows; /* one for each partition; `end_offset` is 0 once it is applied */
};

void expected_ends_close(struct expected_ends *e);
void expected_ends_add(struct expected_ends *e, struct uploaded_end_array ends);
/* If the partition's chain ends too early, notes a gap at its end. */
void expected_ends_apply(struct expected_ends *e, struct remote_partition p,
                         struct restore_chain *chain);

#endif
