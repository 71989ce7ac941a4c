/* topic_checks -- what is looked at before a topic is made or changed. Answers in Kafka's codes. */
#ifndef FLOTILLA_CONTROLLER_API_TOPIC_CHECKS_H
#define FLOTILLA_CONTROLLER_API_TOPIC_CHECKS_H

#include "controller/api/admin.h"
#include "controller/state/query.h"

/* Kafka's rules for a new name; *is_deleting: a topic of that name is on its way out. */
struct admin_outcome topic_check_name(struct admin_call *c, struct slice name, bool *is_deleting);
/* Do they fit into the cluster, with `asked` before them in this request, which grows by them? Only what is
 * not created is asked: the rest is refused when it is applied. */
struct admin_outcome topic_check_room(struct admin_call *c, uint32_t more, size_t *asked);
/* An active topic by name (then `id` is zero) or by id. */
struct admin_outcome topic_find(struct admin_call *c, struct slice name, struct uuid id,
                                struct topic_row *out);

#endif
