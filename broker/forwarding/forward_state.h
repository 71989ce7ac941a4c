/* The replicated part of forwarding: a partition's open intents, and the sequence numbers that it has
 * given out. It is pure, and equal on all replicas at the same Raft index.
 *
 * Owned by the partition's forwarding extension and used only on the event loop. */
#ifndef FLOTILLA_BROKER_FORWARDING_FORWARD_STATE_H
#define FLOTILLA_BROKER_FORWARDING_FORWARD_STATE_H

#include "broker/forwarding/forwarder.h"

/* It never changes, so a job that holds a reference may read it. */
struct open_intent {
    struct forward_intent intent; /* its slices and items belong to this struct */
    char target[LIMIT_TOPIC_NAME + 1];
    int32_t partition; /* of the target */
    int64_t producer_id;
    uint64_t first_sequence; /* item i has this number plus i */
    int64_t opened_ms;
    uint64_t offset_min;
    /* private */
    struct buf *context;
    uint32_t refs;
    struct list node;
};
struct open_intent *open_intent_ref(struct open_intent *o);
void open_intent_unref(struct open_intent *o);

struct forward_state {
    int64_t producer_id; /* 0 before the first intent */
    uint64_t next_sequence;
    uint32_t term;       /* of the newest intent */
    struct list intents; /* struct open_intent, oldest first */
};

void forward_state_init(struct forward_state *s);
void forward_state_close(struct forward_state *s);

/* Whether a decoded intent is within the limits of forwarder.h. */
bool forward_intent_is_valid(const struct forward_stored_intent *stored);
/* Adds the intent of an entry of this term, with the items that its source has taken. */
void forward_state_open(struct forward_state *s, const struct forward_stored_intent *entry,
                        uint32_t term);
void forward_state_remove(struct open_intent *o);
/* Both return NULL if there is none. `after` is NULL at first. */
struct open_intent *forward_state_find(const struct forward_state *s, struct slice target);
struct open_intent *forward_state_next(const struct forward_state *s,
                                       const struct open_intent *after);

/* NULL before the first intent. */
struct buf *forward_state_save(const struct forward_state *s);
/* Into an empty state. Returns MALFORMED for bad bytes. */
enum status forward_state_load(struct forward_state *s, struct slice bytes);

#endif
