/* Copies the objects of another topic's partition to the keys of this one, without using the disks.
 * The two topics then share nothing, so either can be deleted.
 *
 * Owned by struct restorer and used only on the event loop. */
#ifndef FLOTILLA_BROKER_TIERING_OBJECT_COPY_H
#define FLOTILLA_BROKER_TIERING_OBJECT_COPY_H

#include "broker/tiering/tiering_impl.h"

struct object_copy;

enum object_copy_state {
    OBJECT_COPY_RUNNING,
    OBJECT_COPY_INCOMPLETE, /* an object could not be read: list again, and begin another pass */
    OBJECT_COPY_COMPLETE,
};

/* `on_change` asks for a call of object_copy_step, from outside the callback. */
struct object_copy *object_copy_new(struct tiered_partition *tp, struct uuid source_topic_id,
                                    void (*on_change)(void *arg), void *arg);
/* Accepts NULL. */
void object_copy_free(struct object_copy *c);

/* Notes the objects that an earlier leader has copied. */
void object_copy_note_present(struct object_copy *c, const struct restore_listing *own);
/* Begins a pass, and returns the chain that this partition has if the pass is complete. It removes
 * the objects that earlier passes could not read from the listing. */
struct restore_chain object_copy_begin(struct object_copy *c, struct restore_listing *source,
                                       enum restore_gaps gaps);
/* Also call it now and then, because the broker's partitions share a memory budget. */
enum object_copy_state object_copy_step(struct object_copy *c);
/* NULL unless a request is failing. */
const char *object_copy_error(const struct object_copy *c);

#endif
