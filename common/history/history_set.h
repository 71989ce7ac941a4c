/* A bounded set of immutable history entries. Adding an entry again changes nothing, so two sets
 * become equal by exchanging their entries in any order. Between sets, and in the file, entries
 * travel as frames with a checksum each, back to back.
 *
 * Owned by struct history and used only on the event loop. It has no effects. */
#ifndef FLOTILLA_HISTORY_HISTORY_SET_H
#define FLOTILLA_HISTORY_HISTORY_SET_H

#include "proto/gen/history_common.h"

enum {
    HISTORY_CLASSES = HISTORY_CLASS_CHECKPOINT + 1,
    HISTORY_KEPT_MS = 24 * 3600 * 1000,
    HISTORY_SAMPLE_BYTES_MAX = 32 << 20, /* beyond it, the oldest samples are dropped */
    HISTORY_EVENT_BYTES_MAX = 1 << 20,   /* the same for each class of events */
    HISTORY_CHECKPOINT_BYTES_MAX = 8 << 20,
    HISTORY_FRAME_BYTES_MAX = 128 << 10,
};

struct history_set;

struct history_set *history_set_new(void);
void history_set_free(struct history_set *set);

void history_set_add(struct history_set *set, const struct history_entry *entry);
/* Returns the number of bytes that belong to no intact frame. */
size_t history_set_add_frames(struct history_set *set, struct slice frames);
void history_set_expire(struct history_set *set, int64_t wall_ms);

/* A cursor counts the entries in the order of their arrival. This one is behind the latest. */
uint64_t history_set_end(const struct history_set *set);
/* Copies the frames behind *cursor until there are at least `enough_bytes`, and advances it. */
struct buf *history_set_frames(const struct history_set *set, uint64_t *cursor,
                               size_t enough_bytes);
/* The same, but skips all entries except checkpoints. */
struct buf *history_set_checkpoint_frames(const struct history_set *set, uint64_t *cursor,
                                          size_t enough_bytes);
/* All zeros if there is none. Its bytes are valid until the set changes. */
struct history_entry history_set_checkpoint(const struct history_set *set,
                                            int32_t coordinator_partition);
size_t history_set_bytes(const struct history_set *set);

/* In the order of time, from `from_ms` on. An entry is valid during the call, and its texts until
 * the set changes. */
void history_set_each(const struct history_set *set, enum history_class entry_class,
                      int64_t from_ms, void (*visit)(void *arg, const struct history_entry *entry),
                      void *arg);
/* The time before which a size limit may have removed events, or 0. */
int64_t history_set_dropped_before_ms(const struct history_set *set);

#endif
