/* What an operator and the group coordinator do for share groups in a simulated cluster. Every
 * function runs the world until it has its result, and expects a cluster without faults. */
#ifndef FLOTILLA_TESTS_SIM_CLUSTER_SHARE_ADMIN_H
#define FLOTILLA_TESTS_SIM_CLUSTER_SHARE_ADMIN_H

#include "proto/gen/share_calls.h"
#include "tests/sim/cluster/flotilla_kafka_private.h"

/* `settings` are names and values in turn, with NULL at the end. They return when every living
 * broker knows the settings. */
void share_admin_configure_group(struct kafka *k, const char *group, const char *const *settings);
void share_admin_configure_topic(struct kafka *k, const char *topic, const char *const *settings);

struct uuid share_admin_topic_id(struct kafka *k, const char *topic);

/* Calls the partition's leader from a living broker. Returns the error code. `reply` may be NULL,
 * and gets no records. */
int16_t share_admin_call(struct kafka *k, const char *topic, int32_t partition,
                         const struct share_call *call, struct share_reply *reply);

/* Every sync of every broker takes so much longer, so nothing commits sooner. 0 ends that. */
void share_admin_delay_commits(struct kafka *k, uint64_t delay_ms);

/* Calls `each` for the records of a partition from offset 0 to its present end. */
struct record;
void share_admin_read(struct kafka *k, const char *topic, int32_t partition,
                      void (*each)(void *arg, const struct record *r), void *arg);
/* Begins at `offset`, where a batch must begin. Returns the offset after the last record. */
int64_t share_admin_read_from(struct kafka *k, const char *topic, int32_t partition, int64_t offset,
                              void (*each)(void *arg, const struct record *r), void *arg);
/* The value of the record's last header with that key as text; "" if it has none. */
const char *share_admin_header(const struct record *r, const char *key, char out[64]);

#endif
