/* Combines what replicas report about their partitions. Pure. */
#ifndef FLOTILLA_REMOTE_REMOTE_USAGE_H
#define FLOTILLA_REMOTE_REMOTE_USAGE_H

#include "proto/gen/remote_common.h"

/* Orders the rows by topic id and partition, and leaves one row for each partition. It has the numbers
 * of the leader with the highest term. Rows that are sums are all kept. */
void remote_usage_merge(struct remote_usage_array *rows);
/* The number of consecutive rows that have the topic of rows[0]. */
uint32_t remote_usage_topic_rows(const struct remote_usage *rows, uint32_t n);
/* `n` is at least 1, and the rows have one topic. */
struct remote_usage remote_usage_sum(const struct remote_usage *rows, uint32_t n);

#endif
