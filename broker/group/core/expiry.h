/* expiry -- which committed offsets have outlived their use, by Kafka's rule: some days after their commit,
 * and after the last member has left the consumer group; where members are, only those of topics that none
 * of them reads. Also those of topics that are deleted.
 * pure    the coordinator's clock comes in; what is to be erased goes out, and becomes records */
#ifndef FLOTILLA_BROKER_GROUP_CORE_EXPIRY_H
#define FLOTILLA_BROKER_GROUP_CORE_EXPIRY_H

#include "broker/group/core/ledger.h"

struct expiry {
    int64_t now_ms, retention_ms;
    /* A consumer group without members since then; -1: nobody ever joined, or it is not known. */
    int64_t empty_since_ms;
    bool has_members;
    /* May be NULL: no topic is deleted, none is read. */
    bool (*is_deleted)(void *arg, struct uuid topic_id);
    bool (*is_read)(void *arg, struct slice topic);
    void *arg;
};

bool offset_is_expired(const struct expiry *e, struct slice topic, const struct ledger_offset *o);

#endif
