/* What distinguishes the protocols in which the coordinator assigns: consumer (KIP-848) and streams
 * (KIP-1071).
 *
 * Both use the same epochs, timeouts and exclusive ownership (modern_group.c), admission and static
 * membership (modern_membership.c), and responses after the commit (modern_store.c). A protocol may
 * extend struct modern_group and struct modern_member, which then come first in its own structs. */
#ifndef FLOTILLA_BROKER_GROUP_CONSUMER_MODERN_PROTOCOL_H
#define FLOTILLA_BROKER_GROUP_CONSUMER_MODERN_PROTOCOL_H

#include "broker/group/consumer/modern_group.h"

/* The records of one store. */
struct modern_packing {
    struct modern_group *g;
    struct arena *a;
    struct stored *records;
    uint32_t n;
    int64_t wall_ms;
};
enum { MODERN_RECORDS_EACH = 3 }; /* at most, of the group itself and of each member */

void modern_put(struct modern_packing *p, struct coordinator_key key, const void *value);
/* A zeroed array from an arena without a limit. */
void *modern_array(struct arena *a, size_t n, size_t size);

/* A group's own settings. 0 means not set. */
struct modern_timing {
    int64_t session_timeout_ms, heartbeat_interval_ms;
};

struct modern_protocol {
    size_t group_bytes, member_bytes;
    struct modern_timing (*timing)(const struct group_config *config);
    bool (*stores)(enum coordinator_key_kind kind);
    /* These two put the records that the is_*_changed flags name. */
    void (*put_group)(struct modern_packing *p);
    void (*put_member)(struct modern_packing *p, struct modern_member *m);
    void (*put_tombstones)(struct modern_packing *p, struct slice member_id);
    /* Returns false if the value is invalid. */
    bool (*load_value)(struct modern_group *g, const struct coordinator_key *key,
                       const union stored_value *v);
    /* Replaces the response of a waiting heartbeat with an error. */
    void (*fail_heartbeat)(struct classic_wait *w, enum kafka_error error);
    /* These free what the protocol has added. */
    void (*close_member)(struct modern_group *g, struct modern_member *m);
    void (*close_group)(struct modern_group *g);
};

extern const struct modern_protocol modern_consumer_protocol;

#endif
