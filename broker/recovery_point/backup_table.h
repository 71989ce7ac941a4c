/* The offsets of one coordinator partition on their way into the bucket. Nothing here has effects.
 * A new table is all zeros, with captured_ms BARRIER_NEVER. */
#ifndef FLOTILLA_BROKER_RECOVERY_POINT_BACKUP_TABLE_H
#define FLOTILLA_BROKER_RECOVERY_POINT_BACKUP_TABLE_H

#include "broker/recovery_point/held_offsets.h"
#include "common/base/array.h"
#include "proto/gen/offsets_backup.h"

/* Deleted offsets stay in the backup, for a restore of older metadata. */
enum { DELETED_OFFSETS_MAX = 10000, DELETED_OFFSETS_DAYS = 30 };

struct backup_table {
    int64_t captured_ms, safe_ms; /* the latest and the safe offsets are complete up to then */
    int64_t as_of_wall_ms;        /* the owner sets it; see offsets_backup.schema */
    uint32_t groups_n;            /* in the last capture */
    bool is_partial;              /* the last capture lacked a start offset */
    bool is_waiting;              /* some offset is not safe */
    /* private */
    struct backed_up_group *groups[2]; /* by is_share */
    ARRAY_OF(struct uploaded_end) ends;
    int64_t forgotten_wall_ms; /* of the newest deletion that was dropped */
};

void backup_table_close(struct backup_table *t);
/* Replaces the content with an intact file, or NULL. Returns the time up to which that is complete,
 * which is `assumed_ms` unless the file says so. `boot_wall_ms` is the wall time of monotonic 0. */
int64_t backup_table_load(struct backup_table *t, const struct buf *file, int64_t assumed_ms,
                          int64_t boot_wall_ms);
struct backup_key {
    struct slice group_id;
    bool is_share;
    struct offset_key partition;
};
/* A negative offset is unknown, and only makes sure that the group has one. The metadata of a share
 * group are its finished offsets above the start offset, encoded. */
void backup_table_observe(struct backup_table *t, struct backup_key key,
                          struct barrier_observation seen);
/* Unless the capture is partial, an offset that was not observed since asked_ms has been deleted. */
void backup_table_end_capture(struct backup_table *t, int64_t asked_ms, int64_t now_ms);
/* Call it when an upload barrier begins. Later captures then cannot keep it from covering the last one. */
void backup_table_await_latest(struct backup_table *t);
/* Returns whether a safe offset has moved. With `ends`, a restore notices that a partition's newest
 * objects have vanished, which leaves no gap. */
bool backup_table_open(struct backup_table *t, int64_t uploaded_until_ms,
                       struct uploaded_end_array ends);
/* The file with the safe offsets, and at most DELETED_OFFSETS_MAX deleted ones. The table forgets the
 * older ones. */
struct buf *backup_table_encode(struct backup_table *t, int64_t wall_ms);

#endif
