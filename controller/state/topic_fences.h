/* The fences of planned switches, which may also forbid new topics (proto/mirror_fence.h). */
#ifndef FLOTILLA_CONTROLLER_STATE_TOPIC_FENCES_H
#define FLOTILLA_CONTROLLER_STATE_TOPIC_FENCES_H

#include "controller/state/store.h"
#include "proto/gen/mirror_tables.h"

struct applying;

struct fenced_selection {
    const char *owner_id;
    struct mirror_selection selection;
    const struct fenced_selection *next;
};

/* Reads the settings of all topics, so call it once for a request. False if the arena is full. */
bool topic_fences_read(struct store *s, struct arena *a, const struct fenced_selection **out);
/* NULL if the name is free. */
const struct fenced_selection *topic_fences_find(const struct fenced_selection *all,
                                                 struct slice topic);

/* The value of the topic's fence. Null if it has none, or if the arena is full. */
struct slice topic_fences_value(struct store *s, struct arena *a, struct slice topic);

/* For a cluster that begins to mirror the owner of a fence. A topic that the mirror never continues
 * stays read-only, and would otherwise forbid new topics after the return. */
void topic_fences_allow_new_topics(struct applying *a, struct slice owner_id);

#endif
