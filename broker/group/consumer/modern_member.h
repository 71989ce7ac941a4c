/* modern_member -- a member of a consumer group whose partitions the coordinator assigns (KIP-848).
 *
 *   STABLE        has what it shall have
 *   UNREVOKED     is to let go of `revoking` first, and has its rebalance timeout for it
 *   UNRELEASED    waits for partitions that others still have
 *
 * What it says of itself is kept as it is stored: bytes of a consumer_member_value. So whether anything
 * changed is a comparison of bytes.
 * owner  struct modern_group, which alone changes it */
#ifndef FLOTILLA_BROKER_GROUP_CONSUMER_MODERN_MEMBER_H
#define FLOTILLA_BROKER_GROUP_CONSUMER_MODERN_MEMBER_H

#include "broker/group/core/partition_set.h"
#include "broker/group/core/rebalance_causes.h"
#include "common/base/buf.h"
#include "common/base/deadlines.h"
#include "common/base/hash_table.h"
#include "common/base/list.h"
#include "common/security/authorizer.h"
#include "proto/gen/consumer_value.h"

struct modern_group;

/* What the ACLs know a member by. */
struct modern_identity {
    struct principal principal;
    struct env_ip ip;
};

enum modern_member_state { /* as they are stored */
                           MODERN_STABLE = 0,
                           MODERN_UNREVOKED = 1,
                           MODERN_UNRELEASED = 2,
};

enum {
    MODERN_LEFT_FOR_A_WHILE = -2, /* epoch of a static member that means to come back */
    /* What a member may say of itself: ids, a pattern, topics. More would not fit into a record of the
     * ledger next to what others say: INVALID_REQUEST. */
    MODERN_SAID_BYTES_MAX = 1024 * 1024,
};

/* Something that happens to a member at a time. */
struct modern_alarm {
    struct deadline deadline;
    void (*ring)(struct modern_group *g, struct modern_alarm *a, uint64_t now_ms);
};

struct modern_member {
    struct slice id;
    struct slice instance_id; /* of a static member; null: a dynamic one */
    struct slice assignor;    /* that it would like; null: any */
    struct slice regex;       /* its subscription pattern; null: none */
    struct slice client_id, client_host;
    int32_t rebalance_timeout_ms;
    bool is_classic; /* speaks the classic protocol: JoinGroup, SyncGroup, Heartbeat */
    bool is_loaded;  /* it has joined an earlier coordinator, or in the other protocol */
    uint64_t joined_ms, heard_ms; /* its first and last heartbeat at this coordinator */
    int32_t session_timeout_ms;   /* that such a one asked for; 0: the consumer groups' own */
    /* The group's epoch that its assignment belongs to; its client says it with every heartbeat. */
    int32_t epoch, previous_epoch;
    enum modern_member_state state;
    struct partition_set assigned, revoking;
    struct partition_set target; /* what it shall have once everybody has let go */

    /* private to modern_group */
    bool is_said_changed, is_assigned_changed, is_target_changed; /* since it was stored */
    bool is_said_sent, is_assigned_sent, is_target_sent;          /* with the last store */
    struct list changed_node, sent_node; /* linked while one of those is set */
    struct modern_pattern *pattern;      /* the group's entry for `regex` */
    /* Of its latest heartbeat. It is not stored, so it is NULL after the group was loaded, and it is
     * kept only for members that have used a pattern. */
    struct modern_identity *identity;
    int32_t assignable_topics; /* how many the current target was computed with; -1: not known */
    uint32_t repeats_at_join;  /* see rebalance_causes.h */
    struct modern_alarm silence, revocation;
    struct list node;
    UT_hash_handle hh, hh_instance;
    /* private */
    struct account *account;
    size_t size_bytes;
    struct buf *id_bytes, *said;
    struct buf *shown; /* a classic one: its assignment, as it was told last */
};

static inline struct member_name modern_member_name(const struct modern_member *m)
{
    return (struct member_name){ m->id, m->client_id, m->client_host };
}

struct modern_member *modern_member_new(struct account *account, struct slice id);
/* The same at the start of a zeroed struct of that size. */
struct modern_member *modern_member_new_extended(struct account *account, struct slice id,
                                                 size_t size_bytes);
void modern_member_free(struct modern_member *m);
/* True: it says something that it had not said before. */
bool modern_member_say(struct modern_member *m, const struct consumer_member_value *said);
/* All that it said; strings are valid as long as it says nothing else, arrays lie in `a`, which has room for
 * MODERN_SAID_BYTES_MAX. */
void modern_member_said(const struct modern_member *m, struct arena *a,
                        struct consumer_member_value *out);
/* The same in an arena that may be full, as a request's: then false. */
bool modern_member_try_said(const struct modern_member *m, struct arena *a,
                            struct consumer_member_value *out);
/* Returns whether the identity is new or has changed. */
bool modern_member_identify(struct modern_member *m, const struct modern_identity *identity);
/* A static member is back in another process. */
void modern_member_rename(struct modern_member *m, struct slice id);

#endif
