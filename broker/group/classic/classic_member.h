/* classic_member -- one member of a classic consumer group: who it is, in which ways it can have
 * partitions assigned, and what it was assigned. All bytes are copies, counted against an account.
 * life    classic_member_new -> pending: it has an id and must come again with it -> in the group
 *         -> classic_member_free
 * owner   struct classic_group, which alone changes it; others read the first part */
#ifndef FLOTILLA_BROKER_GROUP_CLASSIC_CLASSIC_MEMBER_H
#define FLOTILLA_BROKER_GROUP_CLASSIC_CLASSIC_MEMBER_H

#include "broker/group/core/rebalance_causes.h"
#include "common/base/buf.h"
#include "common/base/deadlines.h"
#include "common/base/hash_table.h"
#include "common/base/list.h"
#include "proto/gen/join_group.h"

struct classic_group;
struct classic_join;
struct classic_sync;

struct classic_identity {
    struct slice id;          /* made by the coordinator */
    struct slice instance_id; /* of a static member, made by its people; null: a dynamic one */
    struct slice client_id, client_host;
};

/* Something that happens to a consumer group at a time. */
struct classic_alarm {
    struct deadline deadline;
    void (*ring)(struct classic_group *g, struct classic_alarm *a, uint64_t now_ms);
};

struct classic_member {
    struct classic_identity is;
    int32_t session_timeout_ms, rebalance_timeout_ms;
    struct join_group_protocol_array protocols; /* the best first */
    struct slice assignment;                    /* empty until its generation was assigned */

    /* private to classic_group */
    struct classic_join *join; /* that waits for its answer */
    struct classic_sync *sync; /* that waits for the leader's assignment */
    bool knows_its_id;         /* else, when its connection ends, nobody will ever ask for it */
    bool has_joined;           /* this rebalance, even if `join` has lost its connection */
    bool has_synced;           /* in this generation */
    bool is_loaded;            /* it has joined an earlier coordinator, or in the other protocol */
    uint64_t joined_ms;        /* when its first session began at this coordinator */
    uint32_t repeats_at_join;  /* see rebalance_causes.h */
    struct classic_alarm silence;
    struct list node; /* in the group's order of joining */
    UT_hash_handle hh, hh_instance;
    /* private */
    struct account *account;
    struct buf *is_bytes, *protocols_bytes, *assignment_bytes;
};

static inline struct member_name classic_member_name(const struct classic_member *m)
{
    return (struct member_name){ m->is.id, m->is.client_id, m->is.client_host };
}

struct classic_member *classic_member_new(struct account *account,
                                          const struct classic_identity *who);
void classic_member_free(struct classic_member *m);
/* A static member that comes back has a new id, perhaps on another machine. */
void classic_member_rename(struct classic_member *m, const struct classic_identity *who);
void classic_member_want(struct classic_member *m, const struct join_group_protocol_array *wanted);
void classic_member_assign(struct classic_member *m, struct slice assignment);

/* Exactly what it said the last time. */
bool classic_member_wants(const struct classic_member *m,
                          const struct join_group_protocol_array *wanted);
/* What it says of itself under this protocol; null if it does not know it. */
struct slice classic_member_metadata(const struct classic_member *m, struct slice protocol);

#endif
