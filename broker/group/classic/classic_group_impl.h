/* classic_group_impl -- the inside of struct classic_group, for the files of this noun alone:
 * classic_group.c (generations), classic_group_ask.c (what members ask), classic_group_store.c. */
#ifndef FLOTILLA_BROKER_GROUP_CLASSIC_CLASSIC_GROUP_IMPL_H
#define FLOTILLA_BROKER_GROUP_CLASSIC_CLASSIC_GROUP_IMPL_H

#include "broker/group/classic/classic_group.h"
#include "broker/group/classic/classic_protocol.h"
#include "common/base/assert.h"
#include "common/base/limits.h"

struct classic_group {
    struct classic_groups *all;
    struct buf *name, *protocol_type,
        *protocol; /* the last two are NULL while nothing was agreed */
    enum classic_state state;
    int32_t generation;
    struct classic_member *by_id, *by_instance; /* hash tables of members */
    struct classic_member *pending;     /* of those that got an id and are to come with it */
    struct list members;                /* in the order in which they came */
    struct classic_member *leader;      /* NULL: no members */
    struct classic_protocols protocols; /* of `members` */
    uint32_t joined_n;                  /* members with has_joined */
    /* PREPARING after EMPTY: nobody loses anything by waiting for others, but not beyond this. Else 0. */
    uint64_t quiet_end_ms;
    struct classic_alarm join_end, sync_end;
    struct deadlines alarms;
    struct list answered, leaving; /* struct classic_wait */
    bool wants_store;
    uint64_t change;            /* number of the last one that is to be stored */
    uint64_t assignment_change; /* COMPLETING: the one with the leader's assignment; 0: not yet */
    uint32_t stores_running;
    bool has_unstored_returns;  /* static members returned while a store was running */
    struct classic_alarm again; /* EMPTY, which is not stored: the ledger still has members */
    struct join_group_member_array shown;           /* in the answer to a leader */
    struct group_metadata_value_member_array saved; /* in what is stored */
    struct rebalance_causes causes;
    char why[512];
};

static inline struct slice classic_text(const struct buf *b)
{
    return b == NULL ? slice_of("", 0) : buf_slice(b);
}
static inline uint32_t classic_members_n(const struct classic_group *g)
{
    return HASH_COUNT(g->by_id);
}

/* classic_group.c: members */
struct classic_member *classic_find(struct classic_member *table, struct slice id);
struct classic_member *classic_find_instance(const struct classic_group *g, struct slice instance);
void classic_insert(struct classic_group *g, struct classic_member *m);
void classic_rename(struct classic_group *g, struct classic_member *m,
                    const struct classic_identity *who);
void classic_remove(struct classic_group *g, struct classic_member *m);
/* It has come after all, or never will: the caller takes it, or frees it. */
void classic_remove_pending(struct classic_group *g, struct classic_member *m);

/* their time */
typedef void classic_ring(struct classic_group *g, struct classic_alarm *a, uint64_t now_ms);
void classic_arm(struct classic_group *g, struct classic_alarm *a, uint64_t at_ms,
                 classic_ring *ring);
void classic_disarm(struct classic_group *g, struct classic_alarm *a);
classic_ring classic_on_silence;
/* It was heard. Its session begins anew, unless it is we who are to speak. */
void classic_expect(struct classic_group *g, struct classic_member *m, uint64_t now_ms);

/* answers */
struct classic_join *classic_take_join(struct classic_group *g, struct classic_member *m);
void classic_answer_join(struct classic_group *g, struct classic_join *j,
                         const struct classic_member *m);
void classic_answer_sync(struct classic_group *g, struct classic_sync *s,
                         const struct classic_member *m);
void classic_answer_leave(struct classic_group *g, struct classic_leave *l);
void classic_refuse_join(struct classic_group *g, struct classic_join *j, enum kafka_error why);
void classic_refuse_sync(struct classic_group *g, struct classic_sync *s, enum kafka_error why);
/* Whatever this member waits for, it gets this. */
void classic_refuse(struct classic_group *g, struct classic_member *m, enum kafka_error why);

/* generations */
void classic_enter(struct classic_group *g, enum classic_state to);
void classic_want_store(struct classic_group *g);
void classic_rebalance(struct classic_group *g, enum classic_reason reason, struct slice who,
                       struct slice said, uint64_t now_ms);
void classic_maybe_complete(struct classic_group *g, uint64_t now_ms);
/* A new consumer group: somebody came now, so others may in a moment. */
void classic_renew_quiet(struct classic_group *g, uint64_t now_ms);
/* Somebody went. */
void classic_go_on_without(struct classic_group *g, enum classic_reason reason, struct slice who,
                           struct slice said, uint64_t now_ms);

#endif
