/* status_view -- ClusterStatus as trees of values: whole, for JSON, and as rows, for tables. Pure. */
#ifndef FLOTILLA_CLI_STATUS_VIEW_H
#define FLOTILLA_CLI_STATUS_VIEW_H

#include "common/base/text.h"
#include "controller/cli/format/show.h"
#include "proto/gen/cluster_status.h"

/* ---- for JSON ---- */

json_t *status_tree(const struct cluster_status_response *s);
json_t *status_hash(const struct cluster_status_response *s);
json_t *status_controllers(const struct cluster_status_response *s);
json_t *status_brokers(const struct cluster_status_response *s);
/* [{"topic": ..., "topic_id": ..., "partitions": [...]}], by name; a topic that is being deleted and
 * its successor of the same name are two. */
json_t *status_topics(const struct cluster_status_response *s);
/* A note on the fenced topics, or with `topic_id` on that one. A fence is no problem. */
void status_add_fences(const struct cluster_status_response *s, const struct uuid *topic_id,
                       struct text *text);

/* The brokers that the partition is assigned to, the preferred one first. */
json_t *status_assignment(const struct cluster_status_partition *p);

/* ---- rows of tables ---- */

/* Adds an empty line and the table, unless there are no rows. */
void status_add_table(struct text *text, json_t *take_rows, const struct column *columns);

extern const struct column status_topic_columns[];
extern const struct column status_controller_columns[];
extern const struct column status_broker_columns[];
extern const struct column status_partition_columns[];
extern const struct column status_replica_columns[];

/* One row a topic, counts only: also `topic list -o json`. */
json_t *status_topic_rows(const struct cluster_status_response *s);
json_t *status_controller_rows(const struct cluster_status_response *s);
json_t *status_broker_rows(const struct cluster_status_response *s);

/* Topics' partitions stand together: whether the i-th of all begins one. */
bool status_is_first_of_topic(const struct cluster_status_response *s, uint32_t i);

/* The second has those that are neither healthy nor summarized by cause_view.h. */
enum status_choice { STATUS_ALL_PARTITIONS, STATUS_UNEXPLAINED_PARTITIONS };
/* topic_id NULL: of all. */
json_t *status_partition_rows(const struct cluster_status_response *s, const struct uuid *topic_id,
                              enum status_choice which);
json_t *status_replica_rows(const struct cluster_status_response *s, const struct uuid *topic_id);

/* Of every partition that is not settled: what is wanted, what is, what blocks it, and what is tried
 * next and when. Words wrapped to `width`, 0 = no terminal, not at all. */
void status_explain(const struct cluster_status_response *s, const struct uuid *topic_id,
                    size_t partitions_max, size_t width, struct text *out);

/* The fewest and the most replicas that a partition is assigned. topic_id NULL: of all. */
struct status_replication {
    int min, max;
};
struct status_replication status_replication(const struct cluster_status_response *s,
                                             const struct uuid *topic_id);

struct status_counts {
    size_t partitions, settled, working, blocked, leaderless, deleting;
    size_t degraded; /* blocked, but with a leader */
    size_t unknown;  /* their leader may not have reported to a new controller leader yet */
};
/* topic_id NULL: of all. */
struct status_counts status_count(const struct cluster_status_response *s,
                                  const struct uuid *topic_id);

#endif
