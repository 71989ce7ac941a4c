#include "broker/metadata/transfer_rate.h"

#include <string.h>

#include "broker/metadata/cluster_impl.h"

static const char *find(const struct config_entry_text *entries, size_t n, const char *name)
{
    for (size_t i = 0; i < n; i++)
        if (strcmp(entries[i].name, name) == 0) return entries[i].value;
    return NULL;
}

const char *transfer_rate_text(const struct cluster *c, enum rate_setting setting, int32_t broker)
{
    char key[RATE_SETTING_KEY_SIZE];
    return find(c->configs.at, c->configs.n, rate_setting_key(setting, broker, key));
}

static uint64_t rate_in_force(const struct cluster *c, enum rate_setting setting, int32_t broker)
{
    const char *own = transfer_rate_text(c, setting, broker);
    return rate_setting_value(
        own != NULL ? own : transfer_rate_text(c, setting, RATE_SETTING_ALL_BROKERS));
}

static bool is_listed(const struct cluster *c, enum rate_setting side, int32_t broker,
                      uint64_t raft_group)
{
    const struct cluster_topic *t = NULL;
    const struct cluster_partition *p = cluster_raft_group(c, raft_group, &t);
    if (p == NULL) return false;
    const char *list =
        find(t->configs, t->configs_n,
             side == RATE_SETTING_LEADER ? "leader.replication.throttled.replicas"
                                         : "follower.replication.throttled.replicas");
    return list != NULL && topic_replica_list_has(list, p->partition, broker);
}

uint64_t transfer_rate_of(const struct cluster *c, enum rate_setting side, int32_t broker,
                          uint64_t raft_group)
{
    uint64_t general = rate_in_force(c, RATE_SETTING_TRANSFER, broker);
    uint64_t listed = is_listed(c, side, broker, raft_group) ? rate_in_force(c, side, broker) : 0;
    return general == 0 || (listed != 0 && listed < general) ? listed : general;
}
