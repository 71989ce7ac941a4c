/* modern_group -- one consumer group of the protocol "consumer" (KIP-848): members say what they read,
 * the coordinator decides who reads what, and brings them there one by one, without a pause for the
 * others.
 *
 *   epoch         counts changes of members, of what they read, and of those topics' partitions
 *   target        who shall have what, made anew by an assignor for each epoch
 *   member epoch  whose target a member has reached, or is on its way to
 *
 * Each heartbeat takes its member a step: it lets go of what it shall not have; what nobody has any more
 * goes to whom it is for. So two members never have one partition.
 *
 * pure    requests and time come in; answers, records, and when to come again go out, as with
 *         classic_group. After every call marked (*) its owner does the same four things: answers, stores,
 *         comes back, and frees it when it is idle.
 * stored  whatever an answer tells is committed first. What could not be stored is stored again: the
 *         ledger follows, and is never gone back to while this lives.
 * owner   struct consumer_group; loop thread */
#ifndef FLOTILLA_BROKER_GROUP_CONSUMER_MODERN_GROUP_H
#define FLOTILLA_BROKER_GROUP_CONSUMER_MODERN_GROUP_H

#include "broker/group/classic/classic_group.h"
#include "broker/group/consumer/modern_member.h"
#include "broker/group/core/ledger.h"
#include "broker/group/core/name_counts.h"
#include "broker/group/core/stored.h"
#include "broker/metadata/cluster.h"
#include "proto/gen/consumer_group_heartbeat.h"

/* Why its epoch rose: label of the metric, word in the trace line. */
#define MODERN_REASON_LIST(X)                                                                      \
    X(MEMBER_JOINED, "member_joined")                                                              \
    X(MEMBER_LEFT, "member_left")                                                                  \
    X(MEMBER_SILENT, "member_silent")   /* no heartbeat in its session */                          \
    X(MEMBER_CHANGED, "member_changed") /* it reads something else */                              \
    X(PARTITIONS_NOT_REVOKED,                                                                      \
      "partitions_not_revoked")             /* in its rebalance timeout: the member is out */      \
    X(TOPICS_CHANGED, "topics_changed")     /* they have other partitions, or came, or went */     \
    X(SETTINGS_CHANGED, "settings_changed") /* only in streams groups, like the next */            \
    X(TASK_WARMED_UP, "task_warmed_up")

enum modern_reason {
#define X(name, word) MODERN_##name,
    MODERN_REASON_LIST(X)
#undef X
        MODERN_REASONS
};
enum {
    MODERN_COMMON_REASONS = MODERN_SETTINGS_CHANGED
}; /* those before it occur in every protocol */
const char *modern_reason_word(enum modern_reason reason);

/* What the consumer groups of one coordinator have in common. */
struct modern_groups {
    int32_t session_timeout_ms, heartbeat_interval_ms;
    uint32_t members_max;
    const struct cluster *cluster; /* the topics there are */
    struct account *account;       /* of members' bytes; full: no new ones. NULL: not counted */
    const struct classic_groups *classic; /* what members that speak the classic protocol may ask */
    const struct authorizer *authorizer;  /* NULL: a pattern may match every topic */
    struct trace *trace;
    uint64_t rebalances[MODERN_REASONS]; /* how often, for the metrics */
};

struct modern_group *modern_group_new(struct modern_groups *all, struct slice name);
/* As it was stored: members have what they had, and all of their session's time to be heard. (*) */
struct modern_group *modern_group_load(struct modern_groups *all, const struct ledger_group *stored,
                                       uint64_t now_ms);
/* All of it goes with the next store: what the ledger had may be on its way out. */
void modern_group_store_all(struct modern_group *g);
/* Whether the ledger has one of this protocol. */
bool modern_group_is_stored(const struct ledger_group *g);
/* Whether the group's protocol stores records of this kind. A streams group extends this struct. */
bool modern_group_stores(const struct modern_group *g, enum coordinator_key_kind kind);
/* Removes every member, and raises the epoch if there was one. (*) */
void modern_group_remove_all(struct modern_group *g);
/* It is led elsewhere now, or gone: whoever waits is told so. (*) */
void modern_group_end(struct modern_group *g, enum kafka_error why);
/* Nobody waits any more. */
void modern_group_free(struct modern_group *g);

/* ---- what members ask ---- */

/* Lies in the request's memory, as all that it points to, until it is answered or forgotten. */
struct modern_heartbeat {
    struct classic_wait wait;
    const struct consumer_group_heartbeat_request *q;
    struct slice client_id, client_host;
    struct modern_identity identity;
    struct arena *arena; /* of the request: the answer lies there */
    struct consumer_group_heartbeat_response a;
};
/* NONE, or why no consumer group would take it; text, in the arena, for people. */
enum kafka_error modern_heartbeat_check(const struct consumer_group_heartbeat_request *q,
                                        int16_t version, struct arena *a, const char **text);
void modern_group_heartbeat(struct modern_group *g, struct modern_heartbeat *h,
                            uint64_t now_ms); /* (*) */

/* May this member, in this epoch, commit or fetch offsets? */
enum kafka_error modern_group_check(const struct modern_group *g, struct slice member_id,
                                    int32_t epoch);
/* Has it had this partition from that epoch on? Then it may commit its offset, though its epoch has risen
 * since: it may not have heard of that yet (KIP-1251). */
bool modern_group_had(const struct modern_group *g, struct slice member_id, int32_t epoch,
                      struct topic_partition p);

/* The connection ended before the answer came. */
void modern_group_forget(struct modern_group *g, struct classic_wait *w);

/* ---- members that speak the classic protocol (modern_classic.c) ----
 *
 * While the clients of a consumer group are restarted one by one with the other protocol, both are in it. A
 * classic one is led through JoinGroup and SyncGroup to what the target says, as a follower of nobody:
 * its generation is its epoch, REBALANCE_IN_PROGRESS in a heartbeat means a next step. */

/* From what was stored of a classic one. NULL: its members are no consumers, or say what nobody can
 * read. */
struct modern_group *modern_group_adopt(struct modern_groups *all, struct slice name,
                                        const struct group_metadata_value *stored, uint64_t now_ms);
/* Who is not in the classic one any more has left since that was stored: what it had is for the others. */
void modern_group_part(struct modern_group *g, const struct classic_group *from);
/* All members speak the classic protocol, know a way to assign in common, and nobody waits for anything. */
bool modern_group_is_all_classic(const struct modern_group *g);
/* As a classic one would be stored: its generation is the last one that any of them was told, its protocol
 * one that all know. In the arena; strings are valid as long as the group is as it is. */
void modern_group_as_classic(const struct modern_group *g, struct arena *a,
                             struct group_metadata_value *out);

void modern_group_join(struct modern_group *g, struct classic_join *j, uint64_t now_ms); /* (*) */
void modern_group_sync(struct modern_group *g, struct classic_sync *s, uint64_t now_ms); /* (*) */
void modern_group_leave(struct modern_group *g, struct classic_leave *l);                /* (*) */
enum kafka_error modern_group_hear(struct modern_group *g, const struct heartbeat_request *q,
                                   uint64_t now_ms); /* (*) */

/* ---- what comes out ---- */

struct classic_wait *modern_group_next_answer(struct modern_group *g); /* NULL: none */

bool modern_group_wants_store(const struct modern_group *g);
/* What changed, as records in the arena; they point into the group, so they are encoded at once.
 * Returns the number to name in modern_group_stored, when they are committed or cannot be: each once, in
 * their order. */
uint64_t modern_group_store(struct modern_group *g, int64_t wall_ms, struct arena *a,
                            struct stored **records, uint32_t *n);
void modern_group_stored(struct modern_group *g, uint64_t number, enum kafka_error error,
                         uint64_t now_ms); /* (*) */

uint64_t modern_group_deadline_ms(const struct modern_group *g); /* UINT64_MAX: none */
void modern_group_tick(struct modern_group *g, uint64_t now_ms); /* (*) */
/* As classic_group_stood_still; who is to let go of partitions has its time for that again, too. */
void modern_group_stood_still(struct modern_group *g, uint64_t now_ms);
/* Nothing that is not stored. */
bool modern_group_is_idle(const struct modern_group *g);

/* ---- facts ---- */

struct modern_facts {
    const char *state; /* "Empty", "Assigning", "Reconciling", "Stable": as Kafka's tools show it */
    bool is_stable;    /* the last: everybody has what it shall have */
    int32_t epoch, target_epoch;
    const char *assignor;
    uint32_t members;
    const struct rebalance_causes *causes;
    const char *why; /* its epoch rose the last time: a line for people; "" = not here */
};
void modern_group_facts(const struct modern_group *g, struct modern_facts *out);
/* In the order in which they came: NULL begins and ends. */
const struct modern_member *modern_group_next_member(const struct modern_group *g,
                                                     const struct modern_member *after);
/* Adds the topics that members subscribe to by name. */
void modern_group_add_topics(const struct modern_group *g, struct name_counts *topics);
/* Whether a member's pattern matched this topic when it was last resolved, or is still unresolved. */
bool modern_group_patterns_may_match(const struct modern_group *g, struct slice topic);
/* Whether this member is subscribed with exactly this pattern already. */
bool modern_group_has_pattern(const struct modern_group *g, struct slice member_id,
                              struct slice text);

#endif
