/* The limits on replica transfers that the cluster's settings put on one broker. */
#ifndef FLOTILLA_BROKER_METADATA_TRANSFER_RATE_H
#define FLOTILLA_BROKER_METADATA_TRANSFER_RATE_H

#include "broker/metadata/cluster.h"
#include "common/config/rate_setting.h"

/* What is stored for exactly this broker or for RATE_SETTING_ALL_BROKERS; NULL if nothing is. Valid
 * until the next cluster_apply. */
const char *transfer_rate_text(const struct cluster *c, enum rate_setting setting, int32_t broker);

/* The bytes per second at which the broker may send (RATE_SETTING_LEADER) or receive
 * (RATE_SETTING_FOLLOWER) a snapshot of this Raft group. 0 means no limit. */
uint64_t transfer_rate_of(const struct cluster *c, enum rate_setting side, int32_t broker,
                          uint64_t raft_group);

#endif
