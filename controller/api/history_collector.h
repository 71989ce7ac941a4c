/* On the leader, collects the nodes' history entries, samples the brokers' traffic, and keeps a copy
 * of the whole history on at least one other node.
 *
 * Owned by struct controller and used only on the event loop. */
#ifndef FLOTILLA_CONTROLLER_API_HISTORY_COLLECTOR_H
#define FLOTILLA_CONTROLLER_API_HISTORY_COLLECTOR_H

#include "common/health/problem_table.h"
#include "controller/context/context.h"
#include "proto/gen/cluster_status.h"

struct history_collector *history_collector_new(struct controller *c);
void history_collector_lead(struct history_collector *h);
void history_collector_follow(struct history_collector *h);
/* Why that follower would not send what the leader does, or "". Valid until the loop's next turn. */
const char *history_collector_notify_failure(const struct history_collector *h, int32_t node_id);
/* Adds to a first page the open problems, and the findings that `caller` may see, whose end no node
 * has reported. `caller` may be NULL. Returns false if the arena is full. */
bool history_collector_carry(struct history_collector *h, const struct request *caller,
                             struct arena *a, struct cluster_status_response *s);
/* Whether the history has the beginning of this problem, and no end. */
bool history_collector_has_open(const struct history_collector *h, enum problem_code code,
                                const char *object);
/* Says of each problem and finding when it began, and whether it is due. */
void history_collector_date(const struct history_collector *h, struct cluster_status_response *s);
/* After the mesh has closed. */
void history_collector_free(struct history_collector *h);

void serve_exchange_history(struct request *take_r);

#endif
