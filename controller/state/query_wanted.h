/* query_wanted -- the tables in the form in which the planner takes them (controller/plan). */
#ifndef FLOTILLA_CONTROLLER_STATE_QUERY_WANTED_H
#define FLOTILLA_CONTROLLER_STATE_QUERY_WANTED_H

#include "common/base/arena.h"
#include "controller/plan/reconcile.h"
#include "controller/state/store.h"

/* Everything, in the caller's arena. Brokers: usable = active (the caller lowers it where a session
 * is dead); replicas and leaders counted over all partitions. */
enum status query_wanted(struct store *s, struct arena *a, struct wanted *out);
/* Sets out->partitions to at most `max` partitions of one topic, from partition `first` on. */
struct topic_row;
enum status query_wanted_topic(struct store *s, struct arena *a, const struct topic_row *topic,
                               int32_t first, size_t max, struct wanted *out);
/* Sets out->brokers to those of `rows` that are not removed. Their racks point into the rows. */
struct broker_rows;
enum status query_wanted_brokers(struct store *s, struct arena *a, const struct broker_rows *rows,
                                 struct wanted *out);
/* Sets out->tombstones to those of one Raft group, or to all if `raft_group` is 0. */
enum status query_wanted_tombstones(struct store *s, struct arena *a, uint64_t raft_group,
                                    struct wanted *out);
/* Brokers as placement takes them; usable = active. */
enum status query_placement(struct store *s, struct arena *a, struct placement_broker **out,
                            size_t *n);

#endif
