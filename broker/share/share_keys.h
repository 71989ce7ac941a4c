/* The key hashes of a partition's unfinished records, for the groups that are ordered by key. A new
 * leader needs all of them before it delivers a record. To read them from the log would take as long
 * as to read every unfinished record, so from feature level 8 on they are replicated:
 *
 * 1. A second after the leader has linked a key, it writes the hashes of the linked records that are
 *    still unfinished. A group whose workers keep up therefore writes few.
 * 2. Every replica adds them to the group's list, and drops those of finished records.
 * 3. The next leader looks there and in the table of deduplication ids before it reads a record.
 *
 * The record at an offset never changes, so a lost or repeated entry costs only a read.
 *
 * Owned by struct share_partition and used only on the event loop. */
#ifndef FLOTILLA_BROKER_SHARE_SHARE_KEYS_H
#define FLOTILLA_BROKER_SHARE_SHARE_KEYS_H

#include "common/base/buf.h"
#include "common/env/env.h"

struct share_delivery;
struct share_partition;

/* Zeroed at first. */
struct share_keys {
    struct share_group_keys *groups; /* a hash table by group id */
    struct env_timer timer;          /* the leader's, for step 1 */
};

/* False: the record must be read for its key. */
bool share_keys_find(const struct share_delivery *d, int64_t offset, uint64_t *key_hash);
/* The leader has linked a key. */
void share_keys_note_linked(struct share_partition *sp);
/* The group was reset or deleted. */
void share_keys_forget(struct share_keys *k, struct slice group_id);
void share_keys_close(struct share_keys *k);

/* Its entries and snapshots share ENTRY_SHARE and SECTION_SHARE with share_log.schema. */
bool share_keys_has_format(struct slice bytes);
enum status share_keys_apply(struct share_partition *sp, struct slice payload);
/* Returns the rest of the section, which may be NULL, inside a snapshot of the hashes. */
struct buf *share_keys_save(const struct share_keys *k, struct buf *take_rest);
enum status share_keys_load(struct share_keys *k, struct slice bytes, struct slice *rest);

#endif
