/* topic_checks -- what is looked at before a topic is made or changed. Answers in Kafka's codes. */
#ifndef FLOTILLA_CONTROLLER_API_TOPIC_CHECKS_H
#define FLOTILLA_CONTROLLER_API_TOPIC_CHECKS_H

#include "controller/api/admin.h"
#include "controller/plan/placement.h"
#include "controller/state/query.h"

/* Brokers as placement takes them. usable: it may be given replicas now. */
struct placement_brokers {
    struct placement_broker *at;
    size_t n;
    bool *
        is_alive; /* its session lives or begins; right after an election also those not heard of */
    bool *is_active; /* registered, neither held nor removed */
};
bool placement_brokers_now(struct controller *k, struct arena *a, struct placement_brokers *out);
/* Sets `usable` for a topic with this wish: living brokers, or, where these are too few but a majority
 * of each partition would run, all that are registered: the others follow when they are back. */
void placement_brokers_choose(struct placement_brokers *b, int wish);
/* For an assignment by hand: whatever is registered. */
void placement_brokers_any(struct placement_brokers *b);

/* Kafka's rules for a new name; *is_deleting: a topic of that name is on its way out. */
struct admin_outcome topic_check_name(struct admin_call *c, struct slice name, bool *is_deleting);
/* Do they fit into the cluster, with `asked` before them in this request, which grows by them? Only what is
 * not created is asked: the rest is refused when it is applied. */
struct admin_outcome topic_check_room(struct admin_call *c, uint32_t more, size_t *asked);
/* An active topic by name (then `id` is zero) or by id. */
struct admin_outcome topic_find(struct admin_call *c, struct slice name, struct uuid id,
                                struct topic_row *out);

#endif
