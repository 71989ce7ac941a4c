/* The name under which a standby keeps its copy of a deleted topic: __deleted.YYYYMMDD-HHMMSS.NAME.
 * The time is that of the renaming, in UTC.
 *
 * The name alone makes a topic such a copy. It decides when the copy expires, hides it from
 * subscriptions, and restricts it to administrators. */
#ifndef FLOTILLA_BASE_KEPT_NAME_H
#define FLOTILLA_BASE_KEPT_NAME_H

#include "common/base/arena.h"
#include "common/base/slice.h"

#define KEPT_NAME_PREFIX "__deleted."
/* What precedes the original name. Each 0 stands for a digit. */
#define KEPT_NAME_HEAD KEPT_NAME_PREFIX "00000000-000000."
enum { KEPT_NAME_HEAD_BYTES = sizeof KEPT_NAME_HEAD - 1 };

/* Precedes the names of the settings that made the topic a queue, until it is undeleted. */
#define KEPT_SETTING_PREFIX "_kept."

/* What follows the head. It is empty for any other topic. */
static inline struct slice kept_name_original(struct slice name)
{
    if (name.n <= KEPT_NAME_HEAD_BYTES) return SLICE_NULL;
    for (size_t i = 0; i < KEPT_NAME_HEAD_BYTES; i++) {
        uint8_t c = name.at[i] >= '0' && name.at[i] <= '9' ? '0' : name.at[i];
        if (c != (uint8_t)KEPT_NAME_HEAD[i]) return SLICE_NULL;
    }
    return slice_of(name.at + KEPT_NAME_HEAD_BYTES, name.n - KEPT_NAME_HEAD_BYTES);
}

static inline bool kept_name_matches(const char *name)
{
    return kept_name_original(slice_of_text(name)).n > 0;
}

/* What follows the head in the copies of this topic. A name that is too long for that is shortened,
 * and ends with its hash. Null if the arena is full. */
struct slice kept_name_tail(struct slice original, struct arena *a);

#endif
