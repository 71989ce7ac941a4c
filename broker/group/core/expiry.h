/* Decides what time does to a committed offset.
 *
 * An offset is dormant when Kafka would delete it: the retention has passed since its commit, and
 * since the last member left. In a group with members, that applies only to topics that none of them
 * reads. A dormant offset holds back no records and is not measured. By default it expires only when
 * the log start offset has passed it, so that a paused job finds its place again.
 *
 * These functions have no effects. */
#ifndef FLOTILLA_BROKER_GROUP_CORE_EXPIRY_H
#define FLOTILLA_BROKER_GROUP_CORE_EXPIRY_H

#include "broker/group/core/ledger.h"

struct expiry {
    int64_t now_ms, retention_ms;
    bool keeps_dormant;
    int64_t evicted_before_ms; /* unless it was last used before this time; 0: none is evicted */
    /* A consumer group without members since then; -1: nobody ever joined, or it is not known. */
    int64_t empty_since_ms;
    bool has_members;
    bool (*is_read)(void *arg, struct slice topic); /* NULL: every topic is */
    void *arg;
};

/* What has become of the partition in which an offset was committed. */
enum offset_log {
    OFFSET_LOG_PRESENT, /* also if that is unknown */
    OFFSET_LOG_PASSED,  /* it starts after the offset, or belongs to a new topic of the same name */
    OFFSET_LOG_DELETED,
};

int64_t offset_last_used_ms(const struct expiry *e, const struct ledger_offset *o);
bool offset_is_dormant(const struct expiry *e, struct slice topic, const struct ledger_offset *o);
bool offset_is_expired(const struct expiry *e, struct slice topic, const struct ledger_offset *o,
                       enum offset_log log);

#endif
