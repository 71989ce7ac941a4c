/* What the files of broker/forwarding share. */
#ifndef FLOTILLA_BROKER_FORWARDING_FORWARDER_IMPL_H
#define FLOTILLA_BROKER_FORWARDING_FORWARDER_IMPL_H

#include "broker/forwarding/batch_map.h"
#include "broker/forwarding/forward_state.h"

/* How soon a target that is missing, full or unavailable is tried again. */
enum { FORWARD_RETRY_MS = 250 };

struct forwarder {
    struct forwarder_opts opts;
    const struct forward_source *sources[EXTENSION_KINDS];
    struct batch_map_budget map_budget;
    size_t senders_n; /* also canceled ones whose read or job still runs */
    void (*on_closed)(void *arg);
    void *on_closed_arg;
    struct env_deferred closed;
};

/* forwarder.c */
void forwarder_sender_ended(struct forwarder *f);
/* NULL if this broker has no such source. */
const struct forward_source *forwarder_source_of(const struct forwarder *f,
                                                 const struct forward_intent *intent);

/* forward_target.c */
/* Looks a target topic up. Returns NULL, and why, if records cannot go there now. */
const struct cluster_topic *forward_target_find(const struct forwarder *f,
                                                const struct forward_source *source,
                                                struct slice name, enum forward_wait *wait);
void forward_target_serve(struct forwarder *f);

/* forward_sender.c */
struct forward_sender;
#define FORWARD_ABANDONED UINT64_MAX
/* Calls back, never from inside, when the target has committed all copies, or with
 * FORWARD_ABANDONED. The sender is then gone. */
struct forward_sender *forward_sender_start(struct forwarder *f, struct partition *p,
                                            struct batch_maps *maps, struct open_intent *open,
                                            void (*on_sent)(void *arg, uint64_t target_end_offset),
                                            void *arg);
/* The callback will not run. */
void forward_sender_cancel(struct forward_sender *take_s);
bool forward_sender_is_sending_below(const struct forward_sender *s, uint64_t offset);
/* Why it has made no progress for a while; FORWARD_WAIT_NONE if it has. */
enum forward_wait forward_sender_wait(const struct forward_sender *s);

#endif
